"""A failure has a view and a replay also in manual mode, in a handler, and in an assertion of a property."""

from types import SimpleNamespace

import pytest

import distlab as dl
from distlab.assignments.testing import model_check
from distlab.cluster.faults.watching import watching
from distlab.experiments.pytest.artifacts import save_artifacts


class Divider(dl.Node):
    def on_call(self, cx, op, call):
        cx.send("n1", call)
        cx.reply(op)

    def on_message(self, cx, sender, msg):
        self.quotient = 1 // msg


def is_silent(view):
    assert not view.messages, "a message is in flight"
    return True


def saved(watcher, folder):
    config = SimpleNamespace(getoption=lambda _: ".", invocation_params=SimpleNamespace(dir=folder))
    assert save_artifacts(config, "test", watcher, ["command"])[1:] == []
    return {it.name for it in folder.glob("*/*")}


@pytest.mark.parametrize("manual", [False, True])
@pytest.mark.parametrize("divisor", [0, 1])
def test_a_run_has_a_view(manual, divisor, tmp_path):
    with watching() as watcher:
        cluster = dl.Cluster.of([Divider(), Divider()], manual=manual)
        cluster.call("n0", divisor)
        try:
            cluster.settle() if manual else cluster.run_for("1s")
        except ZeroDivisionError as error:
            watcher.error = error
    assert "player.html" in saved(watcher, tmp_path)


def test_an_assertion_in_a_property_gives_a_counterexample(tmp_path):
    with watching() as watcher, pytest.raises(dl.PropertyViolation, match="a message is in flight") as raised:
        model_check(dl.Cluster.of([Divider(), Divider()]), calls={"n0": [1]}, always=is_silent)
    watcher.error = raised.value
    assert "counterexample.html" in saved(watcher, tmp_path)
