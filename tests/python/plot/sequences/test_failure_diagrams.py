"""Failures and counterexamples come with the sequence diagram of their end: in notebooks, plots and pytest."""

import pickle
import socket
import sys
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import matplotlib.pyplot as plt
import pytest

import distlab as dl
from distlab.cluster.faults.watching import watching
from distlab.experiments.pytest.artifacts import save_artifacts
from distlab.plot.sequences import _fitting

pytestmark = pytest.mark.filterwarnings("ignore::distlab.VacuousWarning")


@pytest.fixture(autouse=True)
def _close_figures():
    plt.close("all")
    yield
    plt.close("all")


@pytest.fixture
def without_matplotlib(monkeypatch):
    for name in ("matplotlib", "matplotlib.figure", "matplotlib.pyplot"):
        monkeypatch.setitem(sys.modules, name, None)


class Rally(dl.Node):
    """Returns a ball with the next number, and fails at the number ``last``."""

    def __init__(self, last):
        self.last, self.seen = last, 0

    def on_start(self, cx):
        if cx.id == "n0":
            cx.arm("serve", "1ms")

    def on_timer(self, cx, timer):
        cx.send("n1", ("ball", 1))

    def on_message(self, cx, sender, msg):
        self.seen = msg[1]
        if self.seen < self.last:
            cx.send(sender, ("ball", self.seen + 1))

    def status(self):
        return {"role": "warm" if self.seen > 2 else "cold"}

    @dl.invariant
    def short(view):  # noqa: N805
        for name in view.nodes:
            assert not view.up(name) or view.node(name).seen < view.node(name).last, '"<b>$x^$'
        return True


class Forgetful(dl.Node):
    """A store whose writes reach n1, and whose reads come from n2."""

    def on_call(self, cx, op, call):
        cx.send("n1" if call[0] == "write" else "n2", (call[0], call[1], op))

    def on_message(self, cx, sender, msg):
        if msg[0] == "done":
            cx.reply(msg[1])
        else:
            cx.send(sender, ("done", msg[2]))


def rally(last, **options):
    return dl.Cluster.of([Rally(last), Rally(last), Rally(last)], **options)


def failure_of(last):
    return dl.swarm(lambda seed: rally(last, seed=seed), runs=1, until="1s", within=[]).failures[0]


def texts(ax):
    return [" ".join(text.get_text().split()) for text in ax.texts]


def balls(ax):
    return sorted(int(text[5:-1]) for text in texts(ax) if text.startswith("ball("))


def test_a_shrunk_failure_shows_an_image_and_leaves_pyplot_alone(monkeypatch):
    failure = failure_of(3)
    assert "<img" not in failure._repr_html_()
    monkeypatch.setattr(plt, "figure", None)
    html = failure.shrink()._repr_html_()
    assert '<img alt="Sequence diagram' in html and "data:image/png;base64,iVBOR" in html and "the violation" in html
    assert "<b>" not in html and not plt.get_fignums()


def test_without_matplotlib_the_story_and_the_steps_remain(without_matplotlib):
    failure, found = failure_of(3).shrink(), rally(3).explore()
    assert failure._repr_html_() == failure.story()._repr_html_()
    assert "<img" not in found._repr_html_() and "final state" in found._repr_html_()


def test_a_failure_is_drawn_with_its_violation_and_the_nodes_of_its_story():
    failure = failure_of(3).shrink()
    ax = dl.plot.sequence(failure)
    ax.figure.canvas.draw()  # the title is no formula
    assert balls(ax) == [1, 2, 3] and "n2" not in texts(ax) and failure.story().title in texts(ax)
    assert {"n2", "mine"} <= set(texts(dl.plot.sequence(failure, nodes=["n0", "n1", "n2"], title="mine")))


@pytest.mark.thorough
def test_a_long_failure_shows_its_end():
    failure = failure_of(200).shrink(faults_only=True)
    ax = dl.plot.sequence(replace(failure, is_shrunk=True))
    assert balls(ax) == list(range(balls(ax)[0], 201)) and balls(ax)[0] > 100
    assert "only the last part" in " ".join(texts(ax)) and "warm" in texts(ax) and "cold" not in texts(ax)
    with pytest.warns(dl.AssumptionWarning, match="too small"):
        small = dl.plot.sequence(failure, ax=plt.subplots(figsize=(6, 3))[1])
    assert balls(small)[-1] == 200 and len(balls(small)) < 15
    assert balls(dl.plot.sequence(failure, window=(0, "10ms")))[0] == 1


def test_a_failed_consistency_check_shows_only_its_operations():
    def make(seed):
        cluster = dl.Cluster.of([Forgetful(), Forgetful(), Forgetful()], seed=seed)
        for time, call in (("10ms", ("write", "x", 1)), ("20ms", ("write", "other", 2)), ("30ms", ("read", "x"))):
            cluster.at(time).do(lambda cluster, call=call: cluster.call("n0", call))
        return cluster

    found = dl.swarm(make, runs=1, until="0.1s", within=[], check=lambda cluster: cluster.history.check())
    drawn = texts(dl.plot.sequence(found.failures[0]))
    assert {"write(x, 1)", "read(x)"} <= set(drawn) and "write(other, 2)" not in drawn


@pytest.mark.thorough
def test_a_counterexample_keeps_its_diagram_in_saves_and_pickles(tmp_path):
    found = dl.Raft(2).explore(always=lambda view: view.status("n0")["role"] != "leader")
    expected = texts(dl.plot.sequence(found.violation))
    assert {"RequestVote(term 1)", "leader, term 1"} <= set(expected) and "<img" in found._repr_html_()
    assert not any(text.endswith(" ms") for text in expected)
    saved = dl.Counterexample.load(found.violation.save(tmp_path / "steps"))
    for copy in (saved, pickle.loads(pickle.dumps(found.violation))):
        assert texts(dl.plot.sequence(copy)) == expected
    data = saved._data()
    (tmp_path / "older").write_bytes(dl._core.save_data("counterexample", data | {"recording": data["recording"][:3]}))
    older = texts(dl.plot.sequence(pickle.loads(pickle.dumps(dl.Counterexample.load(tmp_path / "older")))))
    assert "RequestVote(term 1)" in older and not any(text.endswith(" ms") for text in older)
    saved._recording = None
    assert texts(dl.plot.sequence(saved)) == expected


def test_a_counterexample_leaves_out_the_run_before_the_exploration():
    cluster = rally(12, trace="full")
    cluster.run_until(lambda cluster: cluster.node("n1").seen == 9)
    assert balls(dl.plot.sequence(cluster.explore().violation)) == [10, 11, 12]


def test_what_has_no_diagram_is_refused():
    with pytest.raises(dl.ParameterError, match="cannot be repeated"):
        dl.plot.sequence(pickle.loads(pickle.dumps(failure_of(3))))
    with pytest.raises(dl.ParameterError, match="window"):
        dl.plot.sequence(rally(3).explore().violation, window=(0, 1))
    with pytest.raises(dl.ParameterError, match="specification"):
        dl.plot.sequence(dl.Counterexample(dl.Spec, "low", "always", [], [], [0]))


def artifacts_of(test, folder):
    with watching() as watcher:
        try:
            test()
        except (AssertionError, dl.DistlabError) as error:
            watcher.error = error
    config = SimpleNamespace(getoption=lambda _: str(folder), invocation_params=SimpleNamespace(dir=Path(folder)))
    assert watcher.error is not None
    return "\n".join(save_artifacts(config, "test", watcher, ["pytest"]))


FAILING = {
    "default trace": lambda: rally(3, check_invariants=True).run(until="1s"),
    "full trace": lambda: rally(3, check_invariants=True, trace="full").run(until="1s"),
    "own assertion": lambda: (rally(3).run(until="1s"), dl.History.parse("C1: R(x,1)@[0,1]").check().raise_if_bad()),
    "exploration": lambda: rally(3).explore().raise_if_bad(),
}


@pytest.mark.parametrize("name", FAILING)
def test_a_failed_test_stores_the_diagram(name, tmp_path, monkeypatch):
    drawn, draw = [], _fitting._drawn
    monkeypatch.setattr(_fitting, "_drawn", lambda *given: drawn.append(draw(*given)) or drawn[-1])
    report = artifacts_of(FAILING[name], tmp_path)
    assert ", sequence.png, " in report and next(tmp_path.glob("*/sequence.png")).read_bytes().startswith(b"\x89PNG")
    assert [balls(ax) for ax in drawn] == [[1, 2, 3]]


def test_a_failed_test_without_messages_does_not_mention_the_diagram(tmp_path):
    def test():
        assert not dl.Cluster.of([Forgetful()]).run(until="1s").now

    assert "sequence" not in artifacts_of(test, tmp_path)


def test_a_failed_test_without_matplotlib_does_not_mention_the_diagram(tmp_path, without_matplotlib):
    for name in ("default trace", "exploration"):
        assert "sequence" not in artifacts_of(FAILING[name], tmp_path)


def send_datagram():
    with socket.socket(type=socket.SOCK_DGRAM) as sender:
        sender.sendto(b"hello", ("b", 53))


@pytest.mark.thorough
def test_a_failed_test_of_hosts_stores_the_diagram(tmp_path):
    def test():
        with dl.Hosts({"a": send_datagram, "b": dict}) as hosts:
            assert not hosts.run(until="1s").now

    assert ", sequence.png, " in artifacts_of(test, tmp_path)


@pytest.mark.thorough
def test_the_space_time_diagram_of_a_counterexample_has_the_words_of_its_system():
    cluster = dl.TwoPhaseCommit(2, timeout=None, seed=1, mutant="abort_after_yes")
    cluster.client("alice").transaction({name: [("put", "x", 1)] for name in cluster.participants})
    ax = cluster.explore(timing="synchronous", faults=dl.Budget(crashes=1)).violation.plot()
    ax.figure.canvas.draw()
    assert any("Prepare" in text.get_text() for text in (*ax.texts, *ax.get_legend().get_texts()))
