"""However a doubtful figure is read, of whichever system, its caveat is shown or is warned about."""

import json
import pickle
from concurrent.futures import ThreadPoolExecutor
from functools import cache

import numpy as np
import pytest

import distlab as dl
from distlab.measure import caveats as _caveats
from support.catalogue import IGNORE_WARNINGS, SYSTEMS, WITH_WORKLOAD, cells, load_of, loaded, start
from support.readers import ask
from support.tiers import slow

pytestmark = IGNORE_WARNINGS


def machines(cluster):
    """Return all nodes, except the clients that a part runs on the nodes of another."""
    return [node for node in cluster._world.names if node.count(".") < 2]


def unanswered(name="Raft"):
    cluster = start(name, SYSTEMS[name](seed=1), rate=20, start=1)
    for node in machines(cluster):  # clients too, so that no timeout ends a request
        cluster.at(2).pause(node)
    return cluster.run(until=5)


def pending():
    raft = start("Raft", dl.Raft(3, seed=1), rate=50, start=1)
    return raft.at(2).crash("n0", "n1").run(until=2.9)


def overload():
    return start("LoadBalancer", dl.LoadBalancer(1, seed=1), rate=170).run(until=20)


def short_timeout():
    pbft = dl.Pbft(seed=1, network=dl.Network(latency="300ms"), timeout="500ms", retry="250ms")
    return start("Pbft", pbft, rate=5, until=12).run(until=20)


DOUBTS = {
    "lower bound": (unanswered, "p99"),
    "pending requests": (pending, "availability"),
    "no steady state": (overload, "p99"),
    "short timeout": (short_timeout, "p99"),
}
"""For each kind of caveat, a run that has it and a figure that it affects."""


def direct(load, figure):
    if figure == "availability":
        return load.within("1s")
    return load.throughput if figure == "throughput" else getattr(load.latency, figure)


def drawn(ax):
    return " ".join(text.get_text() for text in ax.figure.findobj(lambda artist: hasattr(artist, "get_text")))


def swept(read):
    with ThreadPoolExecutor(1) as executor:
        return dl.sweep(lambda n, seed: read(), n=[1, 2], seeds=2, executor=executor)


def frame(rows):
    return pytest.importorskip("pandas").DataFrame(rows).to_string()


def readers(figure):
    """Return each way to get a figure from a load. A key starts with the member that it uses."""
    found = {
        "within, throughput": lambda load: direct(load, figure),
        "a loaded cluster": lambda load: direct(load_of(loaded(load._cluster)), figure),
        "caveats": lambda load: load.caveats,
        "summary": lambda load: load.summary(),
        "summary, as HTML": lambda load: load.summary()._repr_html_(),
        "summary, an entry": lambda load: load.summary()[figure],
        "summary, an attribute": lambda load: getattr(load.summary(), figure),
        "summary, get": lambda load: load.summary().get(figure),
        "summary, values": lambda load: list(load.summary().values()),
        "summary, unpacked": lambda load: {**load.summary()},
        "summary, merged": lambda load: {"n": 3} | load.summary(),
        "summary, as JSON": lambda load: json.dumps(load.summary()),
        "summary, pickled": lambda load: pickle.loads(pickle.dumps(load.summary()))[figure],
        "summary, in a frame": lambda load: frame([load.summary()]),
    }
    results = {
        "summaries": lambda load: swept(load.summary),
        "figures": lambda load: swept(lambda: {figure: direct(load, figure)}),
        "derived numbers": lambda load: swept(lambda: {figure: round(1_000 * direct(load, figure), 1)}),
    }
    views = {
        "table": lambda sweep: sweep.summary(figure),
        "frame": lambda sweep: frame(sweep.frame()),
        "column": lambda sweep: sweep[figure],
        "plot": lambda sweep: drawn(sweep.plot(y=figure)),
    }
    for result, sweep in results.items():
        found |= {
            f"sweep of {result}: {name}": lambda load, s=sweep, v=view: v(s(load)) for name, view in views.items()
        }
    if figure == "throughput":
        found["plot"] = lambda load: drawn(dl.plot.throughput(load))
    if q := {"p50": 0.5, "p99": 0.99}.get(figure):
        found |= {
            "history": lambda load: load.history.latency.quantile(q),
            "history, of the cluster": lambda load: load._cluster.history.latency.quantile(q),
            "latency, quantile": lambda load: load.latency.quantile([0.1, q]),
            "latency, through numpy": lambda load: np.percentile(load.latency, 100 * q),
            "steady": lambda load: load.latency.steady.quantile(q),
            "interval": lambda load: load.latency.interval(q),
            "plot, of the distribution": lambda load: drawn(load.latency.plot()),
            "plot, over time": lambda load: drawn(load.plot()),
        }
    return found


def silent_readers(cluster, kind, *, with_plots):
    silent = []
    for name, read in readers(DOUBTS[kind][1]).items():
        if ("plot" in name) == with_plots:
            answer = ask(read, load_of(cluster.fork()))
            assert answer.kind == "value", (name, answer)
            if kind not in " ".join(f"{answer.value} {answer.warnings}".lower().split()):
                silent.append(name)
    return silent


@cache
def run_with(kind):
    return DOUBTS[kind][0]()


@pytest.mark.parametrize("kind", DOUBTS)
def test_every_number_keeps_each_kind_of_caveat(kind):
    assert silent_readers(run_with(kind), kind, with_plots=False) == []


@pytest.mark.parametrize("kind", [kind if kind == "pending requests" else slow(kind) for kind in DOUBTS])
def test_every_plot_keeps_each_kind_of_caveat(kind):
    assert silent_readers(run_with(kind), kind, with_plots=True) == []


@pytest.mark.parametrize(("name", "kind"), cells(WITH_WORKLOAD, ["lower bound"], every=9))
def test_every_system_keeps_its_caveats(name, kind):
    assert silent_readers(DOUBTS[kind][0](name), kind, with_plots=False) == []


def test_every_other_member_that_gives_a_figure_warns():
    raw_data = {"columns", "counts", "offered", "status", "only", "path", "to_pandas", "unanswered"}
    covered = {word for name in readers("p99") for word in name.split(", ")}
    members = [(kind, name) for kind in (dl.Load, dl.Latency) for name in vars(kind) if not name.startswith("_")]
    others = [(kind, name) for kind, name in members if name not in raw_data | covered]
    assert len(others) >= 6
    for kind, name in others:
        load = load_of(run_with("short timeout").fork())  # this caveat affects every figure
        member = (lambda load: load.by("client")["c0"].p99) if name == "by" else vars(kind)[name]
        answer = ask(getattr(member, "fget", member), load if kind is dl.Load else load.latency)
        assert "Short timeout" in str(answer.warnings), name


def test_a_lost_warning_is_noticed(monkeypatch):
    monkeypatch.setattr(_caveats, "warn", lambda *_, once: None)
    assert "summary, an entry" in silent_readers(run_with("short timeout"), "short timeout", with_plots=False)
