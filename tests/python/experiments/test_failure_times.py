"""A failure is dated when it happened, and not when the run ended."""

import pytest
from matplotlib.figure import Figure

import distlab as dl


class Register(dl.Node):
    """Loses its value in a crash."""

    value = None

    def on_call(self, cx, op, call):
        if call[0] == "write":
            self.value = call[2]
        cx.reply(op, self.value if call[0] == "read" else None)


def make(seed, model="linearizable"):
    cluster = dl.Cluster.of([Register()], seed=seed)
    cluster.tolerance = dl.Tolerance(hazards=("crash",), most_down=1, load={"rate": 20, "keys": 1}, consistent=model)
    return cluster


def stale_reads(cluster):
    done = [op for op in cluster.history if op.status == "ok"]
    written = min(op.completed for op in done if op.kind == "write")
    return [op.completed for op in done if op.kind == "read" and op.result is None and op.invoked > written]


@pytest.mark.parametrize("model", ["linearizable", "sequential", "causal", "read-your-writes"])
def test_a_swarm_and_its_shrunk_failure_are_dated_by_a_stale_read(model):
    failure = dl.swarm(lambda seed: make(seed, model), until="4s", max_failures=1).failures[0]
    shrunk = failure.shrink()
    assert len(shrunk.plan.episodes) == 1
    for found in failure, shrunk:
        assert found.time in stale_reads(found.cluster())
    assert shrunk.plot(Figure().add_subplot()).lines[-1].get_xdata()[0] == shrunk.time


def test_a_verdict_of_the_callers_check_dates_the_failure():
    def check(cluster):
        return cluster.history.select(range(len(cluster.history))).check()

    failure = dl.swarm(lambda seed: make(seed, None), until="4s", check=check, max_failures=1).failures[0]
    assert failure.time == min(stale_reads(failure.cluster()))


def test_endure_dates_a_violation_by_the_first_stale_read():
    failure = dl.swarm(make, until="4s", max_failures=1).failures[0]
    with pytest.raises(dl.ConsistencyViolation) as caught:
        dl.endure(cluster := make(failure.seed), failure.plan, until="4s")
    assert caught.value.time == min(stale_reads(cluster)) < cluster.now


class Repeater(dl.Node):
    """Delivers its broadcast after one second, and again after two."""

    def on_start(self, cx):
        cx.note("broadcast m")
        cx.arm("first", "1s")
        cx.arm("second", "2s")

    def on_timer(self, cx, timer):
        cx.note("deliver m")


def test_a_wrong_delivery_is_dated_when_it_happened_and_a_missing_one_at_the_end():
    cluster = dl.Cluster.of([Repeater(), Register()], trace="full").run(until="5s")
    for name, time in ("no_duplication", 2), ("validity", 5):
        with pytest.raises(dl.InvariantViolation) as caught:
            dl.check_broadcast(cluster, require=[name]).raise_if_bad()
        assert caught.value.time == pytest.approx(time)


def test_a_false_suspicion_is_dated_when_it_began():
    failure = dl.promises(dl.Heartbeats, runs=1).promises[0].failure
    cluster = failure.cluster()
    assert failure.broken == "accuracy" and failure.time in cluster.quality().suspicions["start"]
