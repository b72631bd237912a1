"""A swarm fits its runs to the timers of a system, and aims at races that any protocol has."""

from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest

import distlab as dl

CLOCKS = ("clock_jump", "clock_drift", "clock_freeze")


class Lock(dl.Node):
    def __init__(self, lease, expires):
        self.lease, self.expires, self.holder = lease, expires, None

    def on_message(self, cx, sender, msg):
        if msg[0] == "acquire" and self.holder is None:
            self.holder = msg[1]
            cx.arm("lease", self.lease)
            cx.send(sender, ("granted", msg[1]))
        elif msg == ("release", self.holder):
            self.holder = None
            cx.disarm("lease")

    def on_timer(self, cx, name):
        self.holder = None if self.expires else self.holder


class Worker(dl.Node):
    inside = False

    def on_call(self, cx, op, call):
        cx.send("lock", ("acquire", op))
        cx.reply(op)

    def on_message(self, cx, sender, msg):
        self.inside = True
        cx.arm(("work", msg[1]), "20ms")

    def on_timer(self, cx, name):
        self.inside = False
        cx.send("lock", ("release", name[1]))

    @staticmethod
    @dl.invariant
    def mutual_exclusion(view):
        return not (view.node("a").inside and view.node("b").inside)


def lock(seed, lease="300ms", hazards=("pause",), expires=False):
    cluster = dl.Cluster.of({"lock": Lock(lease, expires), "a": Worker(), "b": Worker()}, seed=seed)
    cluster.tolerance = dl.Tolerance(hazards=hazards, load={"rate": 10})
    return cluster


def lengths(make, runs=26, **options):
    ends = []
    assert dl.swarm(make, runs, check=lambda cluster: ends.append(cluster.now), **options).ok
    assert len(ends) == runs
    return sorted(ends)


@pytest.mark.parametrize(
    ("lease", "hazards"),
    [("3s", ["pause"]), ("30s", ["pause"]), ("120s", ["pause"]), ("3600s", ["delay", "lossy", *CLOCKS])],
)
def test_a_lease_of_any_length_expires_while_its_holder_works(lease, hazards):
    (failure,) = dl.swarm(partial(lock, lease=lease, hazards=hazards, expires=True), 200, max_failures=1).failures
    with pytest.raises(dl.InvariantViolation, match="mutual_exclusion"):
        exec(failure.replay, {})
    dl.endure(lock(failure.seed, lease, hazards), failure.plan)


@pytest.mark.thorough
def test_most_runs_are_short_and_some_outlast_a_slow_timer():
    ends = lengths(lock)
    assert ends[len(ends) // 2] < 7 and ends[-1] == 11
    assert lengths(partial(lock, lease="30s"))[-1] > 90


def test_a_chosen_length_and_the_released_strategy_are_kept():
    assert set(lengths(partial(lock, lease="1.5s"), 13, until="10s")) == {11}
    assert set(lengths(lock, 5, strategies=["random"])) == {11}
    assert set(lengths(lambda seed: dl.Plan([(8, "heal")]).apply(lock(seed)), 5)) == {11}


def test_a_check_that_needs_ten_seconds_still_passes():
    assert dl.swarm(lock, 6, check=lambda cluster: cluster.now > 10).ok
    assert len(dl.swarm(lock, 6, check=lambda cluster: cluster.now > 12).failures) == 6


@pytest.mark.thorough
def test_an_executor_makes_the_same_runs_once():
    with ThreadPoolExecutor(3) as executor:
        assert lengths(partial(lock, lease="30s"), executor=executor) == lengths(partial(lock, lease="30s"))


class Asker(dl.Node):
    """Numbers its questions from 1 after each restart, and retries with an unbounded backoff."""

    def __init__(self, is_durable):
        self.is_durable = is_durable

    def on_start(self, cx):
        self.number, self.op = cx.disk or 0, None

    def on_call(self, cx, op, call):
        if self.op is not None:
            cx.reply(op, outcome="fail")
            return
        self.number, self.op, self.wait = self.number + 1, op, 0.05
        cx.write(self.number * self.is_durable)
        self.on_timer(cx, "retry")

    def on_timer(self, cx, name):
        self.wait *= 2
        cx.send("echo", ("ask", self.number, self.op))
        cx.arm("retry", self.wait)

    def on_message(self, cx, sender, msg):
        if self.op is not None and msg[1] == self.number:
            assert msg[2] == self.op, "a response from before the restart"
            cx.reply(self.op)
            cx.disarm("retry")
            self.op = None


class Echo(dl.Node):
    def on_message(self, cx, sender, msg):
        cx.send(sender, ("answer", *msg[1:]))


def asker(seed, is_durable):
    cluster = dl.Cluster.of({"asker": Asker(is_durable), "echo": Echo()}, seed=seed)
    cluster.tolerance = dl.Tolerance(hazards="all", most_down=1, load={"rate": 20})
    return cluster


@pytest.mark.parametrize("strategy", ["late", "triggered", "untimed"])
def test_a_response_arrives_after_its_receiver_has_restarted(strategy):
    assert len(dl.swarm(partial(asker, is_durable=False), 12, strategies=[strategy]).failures) >= 3
    assert dl.swarm(partial(asker, is_durable=True), 12, strategies=[strategy]).ok


class Announcer(dl.Node):
    """Announces its tenth request, and records that only a microsecond later."""

    def __init__(self, is_atomic):
        self.is_atomic = is_atomic

    def on_call(self, cx, op, call):
        cx.reply(op)
        if op >= 10 and not cx.disk:
            cx.write("announced") if self.is_atomic else cx.arm("record", "1us")
            cx.send("listener", "announced")

    def on_timer(self, cx, name):
        cx.write("announced")


class Listener(dl.Node):
    def on_message(self, cx, sender, msg):
        assert not cx.disk, "announced twice"
        cx.write("heard")


@pytest.mark.parametrize("is_atomic", [False, True])
def test_a_node_crashes_just_after_a_send(is_atomic):
    def make(seed):
        cluster = dl.Cluster.of({"announcer": Announcer(is_atomic), "listener": Listener()}, seed=seed)
        cluster.tolerance = dl.Tolerance(hazards=("crash",), most_down=1, load={"rate": 20})
        return cluster

    assert dl.swarm(make, 100, max_failures=1).ok is is_atomic


class Resender(dl.Node):
    """Answers each refusal with a batch of requests, of which its peer refuses only the first that it ever gets."""

    sent = 0

    def on_call(self, cx, op, call):
        cx.send("n1" if cx.id == "n0" else "n0", "request")
        cx.reply(op)

    def on_message(self, cx, sender, msg):
        if msg == "request" and not cx.disk:
            cx.write("refused")
            cx.send(sender, "refusal")
        for _ in range(20 * (msg == "refusal")):
            self.sent += 1
            assert self.sent < 20_000, "a storm of messages"
            cx.send(sender, "request")


def test_stale_responses_do_not_multiply():
    def make(seed):
        cluster = dl.Cluster.of([Resender(), Resender()], seed=seed)
        cluster.tolerance = dl.Tolerance(hazards=("delay", "duplicates", "crash"), most_down=1, load={"rate": 20})
        return cluster

    assert dl.swarm(make, 8, until="2s", strategies=["late"]).ok


class TidyAsker(Asker):
    def on_start(self, cx):
        super().on_start(cx)
        cx.arm("tidy up", "1h")

    def on_timer(self, cx, name):
        if name == "retry":
            super().on_timer(cx, name)


@pytest.mark.thorough
def test_one_long_timer_does_not_let_a_backoff_outgrow_the_recovery():
    def make(seed):
        cluster = dl.Cluster.of({"asker": TidyAsker(True), "echo": Echo()}, seed=seed)
        cluster.tolerance = dl.Tolerance(hazards=("delay", "lossy", *CLOCKS), load={"rate": 20})
        return cluster

    assert dl.swarm(make, 100, strategies=["untimed"]).ok
