"""A pause delays a node, but never shows it a cancelled timer, and never shows others a node that has not started."""

import doctest

import pytest

import distlab as dl
from support.paths import ROOT
from support.tiers import scaled


class Sleeper(dl.Node):
    """Arms the timer "t" at its start, and executes the commands that it gets as messages, calls or timer names."""

    def on_start(self, cx):
        self.fired = []
        cx.arm("t", "100ms")

    def on_message(self, cx, sender, command):
        if command == "cancel":
            cx.disarm("t")
        elif command == "rearm":
            cx.arm("t", "500ms")
        elif command == "work":
            cx.work("t", disk=500)

    def on_call(self, cx, op, command):
        self.on_message(cx, None, command)

    def on_timer(self, cx, name):
        if name == "t":
            self.fired.append(round(cx.now, 1))
        self.on_message(cx, None, name)


def sleepers(**options):
    return dl.Cluster.of({"a": Sleeper(), "b": Sleeper()}, disk=dl.Disk(speed=1000), **options)


def paused_with(command, **options):
    """Return a cluster at 1 s, whose paused node has queued the command and then its expired timer."""
    return sleepers(**options).pause("a").inject("b", "a", command).run(until="1s")


def reloaded(cluster):
    return dl.load(cluster.save(), nodes=[Sleeper])


def by_hand(cluster):
    cluster.manual = True
    cluster.resume("a").settle()
    cluster.manual = False
    return cluster


RESUMES = {
    "at once": lambda cluster: cluster.resume("a"),
    "in a fork": lambda cluster: cluster.resume("a").fork(),
    "saved while paused": lambda cluster: reloaded(cluster).resume("a"),
    "saved after the resume": lambda cluster: reloaded(cluster.resume("a")),
    "paused again": lambda cluster: cluster.resume("a").pause("a").run_for(0).resume("a"),
    "in manual mode": by_hand,
}

FIRED = {"nothing": [1.0], "cancel": [], "rearm": [1.5], "work": [1.5]}
"""The times at which the timer fires, for each command that the node handles first at 1 s."""


@pytest.mark.parametrize("command", FIRED)
@pytest.mark.parametrize("resume", RESUMES)
def test_an_expired_timer_fires_only_if_it_is_not_cancelled_or_armed_again(command, resume):
    assert RESUMES[resume](paused_with(command)).run(until="3s").node("a").fired == FIRED[command]


@pytest.mark.parametrize("command", FIRED)
def test_a_call_a_timer_or_a_busy_node_cancels_an_expired_timer_too(command):
    called = sleepers().pause("a")
    called.call("a", command)
    timed = sleepers().arm("a", command, "50ms").pause("a")
    for cluster in (called.run(until="1s"), timed.run(until="1s"), paused_with(command, service="10ms")):
        assert cluster.resume("a").run(until="3s").node("a").fired == FIRED[command]


@pytest.mark.parametrize("command", FIRED)
def test_a_timer_that_expires_at_the_instant_of_the_resume_can_be_cancelled(command):
    cluster = sleepers()
    cluster.at("1s").resume("a")
    cluster.arm("a", "t", "1s").pause("a").inject("b", "a", command)
    assert cluster.run(until="3s").node("a").fired == FIRED[command]


@pytest.mark.parametrize("has_resumed", [False, True])
def test_an_expired_timer_can_be_cancelled_from_outside(has_resumed):
    cluster = paused_with("nothing").resume("a") if has_resumed else paused_with("nothing")
    assert cluster.fork().disarm("a", "t").resume("a").run(until="3s").node("a").fired == []
    assert cluster.fork().arm("a", "t", "1s").resume("a").run(until="3s").node("a").fired == [2.0]
    assert cluster.fork().fire("a", "t").resume("a").run(until="3s").node("a").fired == [1.0]


def test_only_a_timer_that_is_handled_is_counted_and_traced():
    for command, fired in FIRED.items():
        cluster = paused_with(command, trace="full").resume("a").run(until="3s")
        rows = [row for row in cluster.trace if row["kind"] == "timer" and row["node"] == "a"]
        assert [round(row["time"], 1) for row in rows] == fired
        assert cluster.metrics["timers"] == len(fired) + 1  # and that of the other node


@pytest.mark.thorough
def test_the_register_of_the_manual_survives_pauses():
    page, names = (ROOT / "docs/guide/testing-your-protocol.md").read_text(), {"dl": dl, "__name__": __name__}
    for example in doctest.DocTestParser().get_examples(page):
        if example.source.startswith(("class Register", "class Durable")):
            exec(example.source.partition("\nfound")[0], names)

    def make(seed):
        cluster = dl.Cluster.of([names["Durable"]()] * 3, seed=seed, network=dl.Network(latency=("1ms", "20ms")))
        cluster.tolerance = dl.Tolerance(hazards=("pause",), load={"rate": 30}, consistent="linearizable")
        return cluster

    assert dl.swarm(make, runs=scaled(12, 300), until="3s").ok


EARLY_CALLS = []
"""The methods that were called on a node before its ``on_start``, even if their exceptions were suppressed."""


class Server(dl.Node):
    roles = ("leader",)

    def on_start(self, cx):
        self.inbox, self.title = [], "leader" if cx.id == "n0" else "follower"

    def on_message(self, cx, sender, msg):
        self.inbox.append(msg)

    def on_call(self, cx, op, call):
        cx.reply(op)

    def status(self):
        if not hasattr(self, "title"):
            EARLY_CALLS.append("status")
        return {"role": self.title}

    @dl.invariant
    def has_started(view):  # noqa: N805
        return all(view.node(name).title and view.status(name) for name in view.nodes if view.up(name))


@pytest.fixture(autouse=True)
def no_early_calls():
    EARLY_CALLS.clear()
    yield
    assert not EARLY_CALLS


def restarted_in_a_pause(**options):
    cluster = dl.Cluster.of([Server(), Server()], check_invariants=True, **options)
    return cluster.crash("n0").pause("n0").recover("n0").inject("n1", "n0", "hello")


@pytest.mark.parametrize("manual", [False, True])
def test_a_node_that_recovers_in_a_pause_is_not_up_until_it_has_started(manual):
    cluster = restarted_in_a_pause(manual=manual)
    cluster.settle()
    for copy in (cluster, cluster.fork(), dl.load(cluster.save(), nodes=[Server])):
        assert (copy.up("n0"), copy.node("n0"), copy.status("n0")) == (False, None, {"role": "down"})
        assert copy.node_summary("n0") and copy._repr_html_()
        with pytest.warns(dl.NoEffectWarning, match="no node had that role"):
            assert copy.fork().crash("leader").up("n1")
        assert copy.resume("n0").status("n0") == {"role": "leader"}
        copy.settle()
        assert copy.node("n0").inbox == ["hello"]


def test_a_crash_before_the_delayed_start_ends_the_pause_and_loses_the_input():
    cluster = restarted_in_a_pause().run_for("1s").crash("n0")
    assert not cluster.fork().resume("n0").up("n0")
    assert cluster.recover("n0").run_for("1s").node("n0").inbox == []


def test_the_status_of_a_node_without_a_role_is_not_read_before_its_start():
    class Counter(dl.Node):
        def on_start(self, cx):
            self.count = 0

        def status(self):
            if not hasattr(self, "count"):
                EARLY_CALLS.append("status")
            return {"count": self.count}

    assert dl.Cluster.of([Counter()]).status("n0") == {"count": 0}


def servers(seed):
    cluster = dl.Cluster.of([Server() for _ in range(5)], seed=seed)
    cluster.tolerance = dl.Tolerance(hazards=("crash", "pause"), load={"rate": 5})
    return cluster


@pytest.mark.parametrize("resumes", [True, False])
def test_a_crash_of_a_role_may_overlap_with_a_pause(resumes):
    plan = dl.Plan()
    plan.at("1s").crash("leader").at("2s").pause("n0").at("3s").recover("leader")
    if resumes:
        plan.at("4s").resume("n0")
    cluster = servers(0)
    dl.endure(cluster, plan)
    assert cluster.status("n0") == {"role": "leader"}


@pytest.mark.slow
def test_correct_nodes_pass_a_swarm_of_crashes_and_pauses():
    assert dl.swarm(servers, runs=200).ok
