"""Plots and HTML show names as they are written, and leave the user's own labels and settings alone."""

import inspect
import io
from concurrent.futures import Future
from functools import cache

import matplotlib as mpl
import matplotlib.pyplot as plt
import numpy as np
import pytest
from matplotlib.text import Text

import distlab as dl
from distlab.plot.common._text import literal_text

NAME = r"_$x_$\$"
"""An invalid formula that begins with an underscore and has an escaped dollar sign."""

NAMES = [NAME, "b", "c"]


@pytest.fixture(autouse=True)
def _close():
    yield
    plt.close("all")


@cache
def raft(name=NAME):
    cluster = dl.Raft([name, "b", "c"], seed=1, trace="full")
    return cluster.at("400ms").crash(name).at("500ms").recover(name).run(until="600ms")


def history(name=NAME):
    write = {"process": name, "kind": "write", "key": name, "argument": name, "invoked": 0, "completed": 1}
    read = {"process": "b", "kind": "read", "key": name, "result": 2, "invoked": 2, "completed": 3}
    return dl.History.from_ops([write, read])


def write_skew():
    ops = [
        {"process": who, "kind": "txn", "argument": steps, "result": steps, "invoked": 0, "completed": 1}
        for who, key in ((NAME, NAME), ("b", "y"))
        for steps in [[("r", NAME, None), ("r", "y", None), ("w", key, 1)]]
    ]
    return dl.History.from_ops(ops).check("serializable")


def load():
    times = np.linspace(0.1, 1, 5)
    return {"invoked": times, "completed": 2 * times, "latency": times, "status": np.zeros(5), "kind": [NAME] * 5}


def sweep(name=NAME):
    return dl.sweep(lambda seed, **_: {name + "y": 1}, {name: [name, "b"], "z": [1, 2]}, executor=Inline())


class Inline:
    """An executor that runs everything at once."""

    def submit(self, function, *args):
        future = Future()
        future.set_result(function(*args))
        return future


def counter(name, limit):
    class Counter(dl.Spec):
        def init(self):
            return 0

        def actions(self, state):
            if state < 2:
                yield name, state + 1

        @dl.Spec.always
        def small(self, state):
            return state < limit

    return Counter()


def exploration(name=NAME, **options):
    return dl.explore(counter(name, 9), **options)


def counterexample(name=NAME):
    return dl.explore(counter(name, 2)).violation


def goroutines(name=NAME):
    def main(go):
        variable = go.var(name, 0)
        yield variable.set(1)
        yield go.print(name)

    main.__name__ = main.__qualname__ = name
    return dl.Goroutines(main)


def merkle():
    tree = dl.hashing.MerkleTree({NAME: 1}, leaves=2)
    return dl.plot.merkle_descent(tree.diff(tree.like({NAME: 2})), tree=tree)


def call_stack(name=NAME):
    rpc = dl.Rpc("arith")
    call = rpc.client("ann").call(f"ArithService.{name}", {"A": 7, "B": 8})
    rpc.run()
    return call.stack


def ring():
    return dl.hashing.HashRing(NAMES, vnodes=2)


def comparison(name=NAME):
    return dl.hashing.compare(keys=50, schemes={name: ring()}, repeats=1)


def clock_errors():
    return dl.clock_errors(dl.Ntp((1, 1), seed=1), "20s", every="5s")


WITH_NAMES = {
    "behavior": lambda: dl.plot.behavior(counterexample()),
    "bars": lambda: dl.plot.bars({NAME: 1}),
    "call_stack": lambda: dl.plot.call_stack(call_stack()),
    "chunk_layout": lambda: dl.plot.chunk_layout(dl.Gfs(3).install({f"/{NAME}": dl.Generated("1MB")})),
    "clock_error": lambda: dl.plot.clock_error({NAME: clock_errors(), "b": clock_errors()}),
    "cluster_ring": lambda: dl.plot.cluster_ring(raft()),
    "comparison": lambda: dl.plot.comparison(comparison()),
    "election_figure": lambda: dl.plot.election_figure({NAME: [0.1, 0.2]}),
    "emat_breakdown": lambda: dl.plot.emat_breakdown({NAME: dl.memory.Mmu().replay([0])}),
    "emat_surface": lambda: dl.plot.emat_surface([0, 1], [1, 2], [[1, 2], [3, 4]], xlabel=NAME),
    "exploration": lambda: dl.plot.exploration(exploration(), label=NAME),
    "goroutines": lambda: dl.plot.goroutines(goroutines().run().timeline, title=NAME),
    "heatmap": lambda: dl.plot.heatmap([NAME, "b"], [NAME], [[1, 2]], label=NAME),
    "history_intervals": lambda: dl.plot.history_intervals(history()),
    "interleaving": lambda: dl.plot.interleaving(next(iter(goroutines().explore().outcomes.values()))),
    "key_load": lambda: ring().load(range(9)).plot(),
    "key_movement": lambda: ring().moved(dl.hashing.Jump(NAMES), range(9)).plot(),
    "latency_cdf": lambda: dl.plot.latency_cdf(load(), by="kind"),
    "node_load": lambda: dl.plot.node_load(raft()),
    "latency_series": lambda: dl.plot.latency_series(load()),
    "latency_steps": lambda: dl.plot.latency_steps({NAME: [0.1]}),
    "logs": lambda: dl.plot.logs({NAME: [1, 1]}),
    "memory_layout": lambda: ((memory := dl.memory.ContiguousMemory(8)).allocate(NAME, 4), memory.plot())[1],
    "merkle_descent": merkle,
    "miss_ratio_curves": lambda: dl.plot.miss_ratio_curves(dict.fromkeys(NAMES, ([1, 2], [0.5, 0.1]))),
    "phi": lambda: dl.plot.phi(dl.Phi(8), ["1s", "1.1s"], label=NAME),
    "plan": lambda: dl.plot.plan(dl.Raft(NAMES, seed=7).nemesis("crash", until="20s")),
    "ring": lambda: dl.plot.ring(dl.hashing.HashRing(NAMES, vnodes=50)),
    "ring_change": lambda: dl.plot.ring_change(ring(), ring()),
    "spacetime": lambda: dl.plot.spacetime(raft().trace, (0.39, 0.41)),
    "state_graph": lambda: dl.plot.state_graph(exploration(graph=True).graph),
    "suspicions": lambda: dl.plot.suspicions(dl.Heartbeats(NAMES).at("1s").crash(NAME).run(until="9s").quality()),
    "sweep": lambda: dl.plot.sweep(sweep(), "z", by=NAME),
    "sweep as a heat map": lambda: dl.plot.sweep(sweep(), NAME, "z"),
    "tasks": lambda: dl.plot.tasks(dl.Threads({NAME: [("cpu", 1)]})),
    "throughput": lambda: dl.plot.throughput(load(), faults=[(0.5, 0.6, NAME)]),
    "timeline": lambda: raft().plot_timeline(),
    "timeline of a cluster": lambda: raft().fork().isolate(NAME).slow(NAME, extra="1ms").run_for("1s").plot(),
    "transaction_cycle": lambda: dl.plot.transaction_cycle(write_skew()),
    "verdict": lambda: dl.plot.verdict(history().check()),
}

IN_THE_LEGEND = {"clock_error", "election_figure", "latency_cdf", "latency_series", "latency_steps", "ring", "sweep"}


def drawn(ax):
    """Renders the figure as SVG, and returns the pieces of literal text in it."""
    out = io.StringIO()
    with mpl.rc_context({"svg.fonttype": "none"}):
        ax.figure.set_layout_engine("none")
        ax.figure.savefig(out, format="svg")
    return out.getvalue()


@pytest.mark.parametrize("name", WITH_NAMES)
@pytest.mark.thorough
def test_a_name_is_drawn_as_it_is_written(name):
    ax = WITH_NAMES[name]()
    assert NAME[:5] in drawn(ax)
    named = [it for it in ax.figure.findobj(Text) if NAME[:5] in it.get_text()]
    assert not [it for it in named if it.get_parse_math()]
    if name in IN_THE_LEGEND:
        assert any(it.get_text().startswith(NAME) for it in ax.get_legend().get_texts())


def test_every_plotting_function_draws_literal_text():
    wrapper = literal_text(print).__code__
    functions = [it for name in dl.plot.__all__ if inspect.isfunction(it := getattr(dl.plot, name))]
    assert {it.__name__ for it in functions if it.__code__ is not wrapper} == {"fault_intervals", "role_changes"}


def test_a_name_that_is_a_valid_formula_is_not_typeset():
    ax = dl.plot.sweep(sweep("$a$"), "$a$", "z")
    assert drawn(ax).count(">$a$<") == 2  # the label of the axis, and a tick


@pytest.mark.thorough
def test_the_users_own_labels_and_settings_are_left_alone():
    before = dict(mpl.rcParams)
    _, (ax, other) = plt.subplots(1, 2)
    other.set_xticks([0], [r"$\alpha$"])
    ax.set_title(r"$\beta$")
    ax.plot([1], [1], label=r"$\gamma$")
    ax.plot([1], [1], label="_hidden")
    dl.plot.latency_steps({NAME: [0.1]}, ax, quantile=None)
    dl.plot.latency_steps({"b": [0.1]}, ax, quantile=None)
    ax.set_xlabel(r"$\delta$")
    other.set_yscale("log")
    assert [it.get_text() for it in ax.get_legend().get_texts()] == [r"$\gamma$", NAME, "b"]
    assert all(letter in drawn(ax) or f"&#{ord(letter)};" in drawn(ax) for letter in "αβγδ")
    assert dict(mpl.rcParams) == before


def test_a_formula_in_a_caption_is_typeset():
    ax = dl.plot.heatmap([NAME], [1], [[1]], xlabel=r"rate $\lambda$")
    assert ax.xaxis.label.get_parse_math()
    assert NAME in drawn(ax)


TAG = "<zz>&"

PAGES = {
    "cluster": lambda: raft(TAG)._repr_html_(),
    "trace": lambda: dl.Raft([TAG], seed=1).run_for("1s").trace._repr_html_(),
    "history": lambda: history(TAG)._repr_html_(),
    "verdict": lambda: history(TAG).check()._repr_html_(),
    "plan": lambda: dl.Raft([TAG, "b", "c"], seed=7).nemesis("crash", until="20s")._repr_html_(),
    "sweep": lambda: sweep(TAG)._repr_html_(),
    "exploration": lambda: exploration(TAG)._repr_html_(),
    "counterexample": lambda: counterexample(TAG)._repr_html_(),
    "goroutines": lambda: goroutines(TAG).run()._repr_html_(),
    "call stack": lambda: call_stack(TAG)._repr_html_(),
    "comparison": lambda: comparison(TAG)._repr_html_(),
    "movement": lambda: dl.hashing.movement_plan(ring(), dl.hashing.HashRing([TAG]), bytes=1_000)._repr_html_(),
    "memory": lambda: ((memory := dl.memory.ContiguousMemory(8)).allocate(TAG, 4), memory._repr_html_())[1],
    "space-time page": lambda: dl.spacetime(raft(TAG), title=TAG).to_html(),
    "player page": lambda: dl.widgets.player(dl.Raft([TAG]), "1s", title=TAG).to_html(),
}


@pytest.mark.parametrize("name", PAGES)
def test_html_escapes_names(name):
    page = PAGES[name]()
    assert "zz" in page
    assert "<zz" not in page
