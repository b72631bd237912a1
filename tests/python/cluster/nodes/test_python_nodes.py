"""Workloads, status, roles and invariants of nodes written in Python, and the rejection of invalid handlers."""

import functools
import gc
import random
import threading
import time
import weakref
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from enum import Enum

import pytest

import distlab as dl
from support.platforms import needs_threads


class Slow(dl.Node):
    def on_call(self, cx, op, call):
        cx.arm(("done", op), "7ms")

    def on_timer(self, cx, name):
        cx.reply(name[1])


def overlaps(load):
    """Return whether a request was sent while an earlier one, which later completed, was still pending."""
    columns = load.columns
    return any(end > start for end, start in zip(columns["completed"], columns["invoked"][1:], strict=False))


# -- workloads ----------------------------------------------------------------------------------------


def test_workload_calls_every_node_with_on_call_and_writes_distinct_values():
    class Bystander(dl.Node):
        def on_start(self, cx):
            pass

    cluster = dl.Cluster.of({"a": Slow(), "b": Bystander(), "c": Slow()}, seed=1)
    cluster.workload(reads=0, limit=20), cluster.workload(["c"], reads=0, rate=100, limit=20)
    history = cluster.run_for("5s").history
    assert cluster.node_load().totals() == {"a": 10, "b": 0, "c": 30}
    assert len({op.argument for op in history}) == 40
    assert cluster.again().fingerprint == cluster.fingerprint


def test_a_direct_workload_refuses_more_closed_loops_than_nodes():
    cluster = dl.System({"own": dl.Cluster.of([Slow(), Slow()])})["own"]
    with pytest.raises(dl.ParameterError, match="clients: expected at most 2.*rate="):
        cluster.workload(8)
    assert cluster.workload(8, rate=100, limit=5) is not None


@pytest.mark.parametrize("think", [0, "3ms", "400ms"])
@pytest.mark.parametrize("fault", ["crash", "wipe"])
def test_a_closed_loop_goes_on_after_every_restart_with_one_request_in_flight(think, fault):
    cluster = dl.Cluster.of({"a": Slow()}, seed=1)
    load = cluster.workload(think=think, until="10s")
    for start in (1.0, 1.2, 1.2015, 3.0):
        getattr(cluster.at(start), fault)("a").at(start + 0.001).recover("a")
    cluster.at("5s").crash("a").at("6s").recover("a").run(until="11s")
    assert max(load.columns["invoked"]) > 9 and not overlaps(load)
    assert 1 <= load.counts()["info"] <= 5
    assert [op.status for op in load.history].count("info") == load.counts()["info"]


def test_a_late_answer_from_disk_does_not_start_a_second_loop():
    class Remembers(Slow):
        def on_start(self, cx):
            if cx.disk is not None:
                cx.reply(cx.disk)

        def on_call(self, cx, op, call):
            cx.write(op)
            super().on_call(cx, op, call)

    cluster = dl.Cluster.of({"a": Remembers()}, seed=1)
    load = cluster.workload(until="2s")
    cluster.at("1s").crash("a").at("1.1s").recover("a").run(until="3s")
    assert load.counts()["info"] == 0 and not overlaps(load) and max(load.columns["invoked"]) > 1.9


def test_a_closed_loop_goes_on_in_a_cluster_that_was_saved_while_its_node_was_down():
    cluster = dl.Cluster.of({"a": Slow()}, seed=1)
    cluster.workload(until="2s")
    cluster.at("1s").crash("a").at("1.1s").recover("a").run(until="1.05s")
    again = dl.load(cluster.save(), nodes=[Slow]).run(until="3s")
    assert again.fingerprint == cluster.run(until="3s").fingerprint and again.history[-1].invoked > 1.9


def test_the_load_of_a_tolerance_drives_python_nodes():
    cluster = dl.Cluster.of([Slow(), Slow(), Slow()], seed=1)
    cluster.tolerance = dl.Tolerance(hazards=("lossy",), load={"clients": cluster.nodes, "rate": 50})
    assert len(dl.endure(cluster, until="2s").history) > 100


# -- status, alike and roles --------------------------------------------------------------------------


class Holds(dl.Node):
    def __init__(self, value):
        self.value = value

    def on_start(self, cx):
        cx.write("started")


class Reports(Holds):
    def status(self):
        return {"value": self.value}


@dataclass
class Point:
    x: float
    tags: dict


def endure_alike(kind, values, alike=("value",)):
    cluster = dl.Cluster.of([kind(it) for it in values])
    cluster.tolerance = dl.Tolerance(hazards=("lossy",), alike=alike, heals="1s")
    return dl.endure(cluster, until="1s")


@pytest.mark.parametrize("kind", [Holds, Reports])
@pytest.mark.parametrize(
    "values",
    [
        ({"a": 1, "b": {2, 3}}, {"b": {3, 2}, "a": 1.0}),
        (Point(1, {"a": 1, "b": 2}), Point(1.0, {"b": 2, "a": 1})),
        (2**70, 2**70),
        (0.5, 0.5),
        ("a", "b"),
        (0.25, 0.5),
        (1, "1"),
        ([1], "[1]"),
        ([1, 2], [2, 1]),
        ({"a": [1]}, {"a": [2]}),
        (Point(1, {}), Point(2, {})),
        (2**70, 2**70 + 1),
        (None, 0),
    ],
    ids=repr,
)
def test_alike_compares_as_python_does(kind, values):
    if values[0] == values[1]:
        assert endure_alike(kind, values).now >= 2
    else:
        with pytest.raises(dl.InvariantViolation, match="nodes do not agree on value: n0 .* n1 "):
            endure_alike(kind, values)


def test_a_name_that_no_node_reports_is_refused():
    with pytest.raises(dl.ParameterError, match="tolerance.alike: expected .*: value, got .'valeu'"):
        endure_alike(Reports, (1, 1), ("valeu",))

    def make(seed):
        raft = dl.Raft(3, seed=seed)
        raft.tolerance = dl.Tolerance(hazards=("crash",), idle=("backlog",))
        return raft

    with pytest.raises(dl.ParameterError, match="tolerance.idle"):
        dl.swarm(make, runs=2, until="1s")


def test_status_comes_from_a_method_without_arguments_only():
    class Other(Holds):
        def status(self, cx):
            raise AssertionError

    cluster = dl.Cluster.of([Reports({"a": 0.5}), Other(1)])
    assert (cluster.status("n0"), cluster.status("n1")) == ({"value": {"a": 0.5}}, {})
    assert cluster.crash("n0").status("n0") == {}


class Role(Enum):
    FOLLOWER = 1
    LEADER = 2


class Elected(dl.Node):
    def on_start(self, cx):
        self.leads = False
        cx.arm("elect", "100ms")

    def on_timer(self, cx, name):
        self.leads = cx.id == "n1"


class ByStatus(Elected):
    def status(self):
        return {"role": "leader" if self.leads else "follower"}


class ByPortrait(Elected):
    def node_summary(self):
        return dl.NodeSummary(role="leader" if self.leads else "follower", badge="x")


class ByAttribute(Elected):
    role = property(lambda self: Role.LEADER if self.leads else Role.FOLLOWER)


@pytest.mark.parametrize("kind", [ByStatus, ByPortrait, ByAttribute])
def test_a_fault_may_name_a_role(kind):
    cluster = dl.Cluster.of([kind(), kind(), kind()])
    cluster.at("1s").crash("leader").at("2s").recover("leader").run(until="1.5s")
    assert [cluster.status(it)["role"] for it in cluster.nodes] == ["follower", "down", "follower"]
    assert not cluster.run(until="3s").crash("leader").up("n1")
    assert cluster.node_summary("n0").role == "follower"
    with pytest.raises(dl.UnknownNode):
        cluster.crash("laeder")


@pytest.mark.thorough
def test_a_swarm_targets_declared_roles():
    class Declares(ByStatus):
        roles = ("leader",)

    def make(seed):
        cluster = dl.Cluster.of([Declares(), Declares(), Declares()], seed=seed)
        cluster.tolerance = dl.Tolerance(hazards=("crash",))
        return cluster

    found = dl.swarm(make, runs=10, until="3s", strategies=["random"], check=lambda _: False)
    assert any("leader" in it.plan.nodes for it in found.failures) and found.coverage["leader crashed"] > 0


# -- invariants ---------------------------------------------------------------------------------------


def one_holder(view):
    return sum(view.node(name).holds for name in view.nodes if view.up(name)) <= 1


class Token(dl.Node):
    """Passes a token on, but releases it only after the acknowledgement, so two nodes briefly hold it."""

    def on_start(self, cx):
        self.holds = cx.id == "n0"

    def on_call(self, cx, op, call):
        cx.send("n1", "token")
        cx.reply(op)

    def on_message(self, cx, sender, msg):
        self.holds = msg == "token"
        if self.holds:
            cx.send(sender, "ack")


class Guarded(Token):
    exclusive = dl.invariant(lambda view: one_holder(view))


def passing(kind=Guarded, **options):
    cluster = dl.Cluster.of([kind(), kind()], **options)
    cluster.tolerance = dl.Tolerance(hazards=("slow",))
    cluster.call("n0", ("pass", "x"))
    return cluster


@pytest.mark.parametrize(
    "run",
    [
        lambda it: it.run_for("1s"),
        lambda it: it.run(),
        lambda it: it.run_until(lambda: False),
        lambda it: [it.step() for _ in range(5)],
        lambda it: it.fork().run_for("1s"),
        lambda it: dl.load(it.save(), nodes=[Guarded]).run_for("1s"),
        lambda it: setattr(it, "manual", True) or it.settle(),
        lambda it: dl.endure(it, until="1s"),
    ],
)
def test_a_transient_violation_is_found_however_the_cluster_runs(run):
    with pytest.raises(dl.InvariantViolation, match="n0 {'holds': True}, n1 {'holds': True}") as caught:
        run(passing(check_invariants=True))
    assert (caught.value.invariant, caught.value.node) == ("exclusive", "n1")


def test_a_violation_stops_the_cluster_until_it_is_unwatched():
    cluster = passing(check_invariants=True)
    for _ in range(2):
        with pytest.raises(dl.InvariantViolation):
            cluster.run_for("1s")
        assert cluster.now < 0.01
    assert cluster.watch(False).run(until="1s").fingerprint == passing().run(until="1s").fingerprint


@pytest.mark.parametrize(("kind", "options"), [(Guarded, {}), (Token, {"check_invariants": {"exclusive": one_holder}})])
def test_an_invariant_stated_once_is_checked_by_name_in_swarms_and_explorations(kind, options):
    def make(seed):
        return passing(kind, seed=seed, **options)

    assert make(0).invariants() == ["exclusive"]
    for invariants in (True, ["exclusive"]):
        assert dl.swarm(make, runs=2, until="1s", invariants=invariants).failures[0].shrink().broken == "exclusive"
        cluster = dl.Cluster.of([kind(), kind()], **options)
        found = cluster.explore(calls={"n0": [("pass", "x")]}, invariants=invariants)
        assert [it.name for it in found.properties] == ["exclusive"] == [found.violation.property]
    assert dl.swarm(make, runs=2, until="1s", invariants=False).ok
    with pytest.raises(dl.ParameterError, match="some of exclusive"):
        dl.swarm(make, runs=2, invariants=["exclusiv"])


def test_predicates_may_be_given_to_a_swarm_and_to_a_built_in_system():
    found = dl.swarm(lambda seed: passing(Token, seed=seed), runs=1, until="1s", invariants=one_holder)
    assert found.failures[0].broken == "one_holder"
    raft = dl.Raft(3, check_invariants={"no leader": lambda v: all(v.status(it)["role"] != "leader" for it in v.nodes)})
    assert {"no leader", "VoteOnce"} <= set(raft.invariants()) and "no leader" not in dl.Raft.invariants()
    with pytest.raises(dl.InvariantViolation, match="no leader"):
        raft.run_for("1s")


def test_the_views_of_runs_and_explorations_have_the_same_interface():
    seen = {"run": [], "explore": []}

    def record(into):
        return lambda view: not seen[into].append((view.messages, view.ops, view.partition, view.state("n1")))

    passing(Token).watch(record("run")).run()
    dl.Cluster.of([Token(), Token()]).explore(calls={"n0": [("pass", "x")]}, always=record("explore"))
    assert all(it in seen["explore"] for it in seen["run"][-3:])
    members = {name for name in dir(dl.View) if not name.startswith("_")}
    assert passing(Token).watch(lambda view: members <= set(dir(view))).run().now > 0


def test_an_assertion_gives_the_detail_and_a_missing_return_is_no_pass():
    def asserts(view):
        assert not view.node("n0").holds, "n0 holds the token"

    with pytest.raises(dl.InvariantViolation, match="asserts: n0 holds the token"):
        passing(Token, check_invariants=asserts)
    with pytest.raises(dl.InvariantViolation, match="it returned None"):
        passing(Token, check_invariants=lambda view: None)
    with pytest.raises(dl.ParameterTypeError, match="without self"):
        dl.invariant(lambda self, view: True)


def test_loading_says_which_predicates_were_not_saved():
    saved = passing(Token, check_invariants={"exclusive": one_holder}).save()
    with pytest.warns(RuntimeWarning, match="exclusive .* not saved"):
        dl.load(saved, nodes=[Token])


def test_a_watched_cluster_is_freed():
    cluster = weakref.ref(passing(check_invariants=True))
    gc.collect()
    assert cluster() is None


def test_a_violation_of_a_built_in_invariant_names_the_nodes():
    names = ["ann", "bob", "cy", "dee", "eve"]
    found = dl.swarm(lambda seed: dl.Raft(names, seed=seed, mutant="vote_twice"), runs=20, max_failures=1)
    assert any(name in found.failures[0].detail for name in names) and "NodeId" not in found.failures[0].detail


# -- handlers -----------------------------------------------------------------------------------------


async def awaits(self, cx, *_):
    pass


def yields(self, cx, *_):
    yield


async def streams(self, cx, *_):
    yield


@pytest.mark.parametrize("handler", ["on_start", "on_message", "on_timer", "on_call", "on_down"])
@pytest.mark.parametrize("function", [awaits, yields, streams])
def test_async_and_generator_handlers_are_refused(handler, function):
    with pytest.raises(dl.ParameterTypeError, match=f"Service.{handler}.*would never run") as refused:
        dl.Cluster.of([type("Service", (dl.Node,), {handler: function})()])
    assert ("dl.Hosts" in str(refused.value)) == (function is not yields)


@pytest.mark.parametrize("function", [awaits, yields, streams])
def test_async_and_generator_handlers_behind_a_decorator_are_refused(function):
    decorated = functools.wraps(function)(lambda *arguments: function(*arguments))
    cluster = dl.Cluster.of([type("Service", (dl.Node,), {"on_call": decorated})()])
    with pytest.raises(dl.HandlerError, match="Service.on_call returned .* would never run"):
        cluster.run_until(cluster.call("n0", 1))


class Spins(dl.Node):
    handler_time_limit = "50ms"

    def on_call(self, cx, op, call):
        while True:
            try:
                op += 1
            except Exception:
                continue


def spinning(seed=0):
    cluster = dl.Cluster.of({"a": Spins()}, seed=seed)
    cluster.tolerance = dl.Tolerance(hazards=("slow",), load={"rate": 10})
    return cluster


@pytest.mark.parametrize(
    "run",
    [
        lambda: (it := spinning()).run_until(it.call("a", 1)),
        lambda: spinning().explore(calls={"a": [1]}),
        lambda: ThreadPoolExecutor(1).submit(dl.endure, spinning()).result(),
        lambda: dl.swarm(spinning, runs=10_000).raise_if_bad(),
    ],
)
@needs_threads
def test_a_handler_that_never_returns_is_stopped_and_named(run):
    with pytest.raises(
        dl.LivelockError, match=r"Spins.on_call did not return within 0.05 s.*line \d+ of .*test_python_nodes"
    ) as e:
        run()
    assert "node 'a'" in "".join(e.value.__notes__)


@needs_threads
def test_a_state_machine_that_never_returns_is_stopped():
    class Machine:
        handler_time_limit = "50ms"

        def apply(self, command):
            while True:
                pass

    raft = dl.Raft(1, machine=Machine)
    with pytest.raises(dl.LivelockError, match="Machine.apply"):
        raft.run_until(raft.client("ann").apply(1))


@pytest.mark.thorough
@needs_threads
def test_the_limit_is_for_each_call_and_the_watchdog_ends():
    class Busy(dl.Node):
        handler_time_limit = "100ms"

        def on_call(self, cx, op, call):
            cx.reply(op, sum(range(200_000)))

    cluster = dl.Cluster.of([Busy()])
    load = cluster.workload(limit=150)
    assert cluster.run() and load.counts()["ok"] == 150
    for thread in threading.enumerate():
        if thread.name == "distlab watchdog":
            thread.join(30)
            assert not thread.is_alive()
    with pytest.raises(dl.ParameterError, match="handler_time_limit"):
        dl.Cluster.of([type("Wrong", (Busy,), {"handler_time_limit": "soon"})()])


@pytest.mark.parametrize(
    "name", [("retry", 3), 7, None, 1.5, b"x", frozenset({1, 2}), Point(1, {}), Role.LEADER], ids=repr
)
def test_a_timer_name_is_any_data(name):
    class Times(dl.Node):
        def on_start(self, cx):
            self.fired = []
            for span in ("5ms", "10ms"):  # the second replaces the first
                cx.arm(name, span)
            cx.arm(("cancelled", name), "1ms")
            cx.disarm(("cancelled", name))

        def on_timer(self, cx, timer):
            self.fired.append((timer, round(cx.now, 3)))

    cluster = dl.Cluster.of([Times()], trace="full")
    assert cluster.fork().run().node("n0").fired == [(name, 0.01)]
    assert cluster.fire("n0", name).node("n0").fired == [(name, 0)]


def test_global_random_numbers_and_the_wall_clock_are_warned_of():
    class Gambles(dl.Node):
        def on_start(self, cx):
            cx.arm("t", random.uniform(0.1, 0.2))

    class Looks(dl.Node):
        def on_start(self, cx):
            self.started = time.time()

    for kind, words in ((Gambles, "calls random.uniform.*cx.choose"), (Looks, "calls time.time.*cx.now")):
        with pytest.warns(RuntimeWarning, match=words):
            dl.Cluster.of([kind()])


def test_a_request_in_the_instant_of_a_resume_does_not_overtake_those_that_waited():
    class Log(dl.Node):
        def on_start(self, cx):
            self.ops = []

        def on_call(self, cx, op, call):
            self.ops.append(op)

    cluster = dl.Cluster.of([Log()])
    cluster.at("0.15s").pause("n0").at("0.5s").resume("n0")
    cluster.workload(rate=10, arrivals="fixed", limit=8)
    assert cluster.run().node("n0").ops == list(range(8))


@dataclass(slots=True)
class Slotted(dl.Node):
    heard: tuple = ()

    def on_start(self, cx):
        if cx.id != "n0":
            cx.send("n0", None)

    def on_message(self, cx, sender, msg):
        self.heard += (sender,)


class SlotsOnly:
    __slots__ = ("heard",)
    on_start, on_message = Slotted.on_start, Slotted.on_message

    def __init__(self):
        self.heard = ()


@pytest.mark.parametrize("kind", [Slotted, SlotsOnly])
def test_slots_are_part_of_the_state(kind):
    cluster = dl.Cluster.of([kind(), kind(), kind()])
    for order in (("n1", "n2"), ("n2", "n1")):
        assert cluster.explore(always=lambda view, order=order: view.node("n0").heard != order).ok is False
    state = cluster.run().state("n0")
    assert len(state["state"]["heard"]) == 2 and dl.load(cluster.save(), nodes=[kind]).state("n0") == state


def test_no_invariant_is_lost_to_a_decorator_a_namesake_or_a_forgotten_all():
    class Static(Token):
        exclusive = staticmethod(dl.invariant(lambda view: one_holder(view)))

    with pytest.raises(dl.InvariantViolation, match="Static.exclusive"):
        passing(Static, check_invariants={"exclusive": lambda view: True}).run()
    for wrong in (
        {"invariants": lambda view: [False]},
        {"check": lambda _: [False]},
        {"check": lambda it: awaits(it, 0)},
    ):
        with pytest.raises(dl.ParameterTypeError):
            dl.swarm(lambda seed: passing(Token, seed=seed), runs=1, until="1s", **wrong)


class Tables(dl.Node):
    def on_start(self, cx):
        self.flat, self.nested, self.in_tuple = {"k": (1, "x")}, {"k": [1]}, [([1],)]
        self.alias = {"of flat": self.flat}

    def on_call(self, cx, op, call):
        self.flat[call] = call
        self.nested["k"].append(call)
        self.in_tuple[0][0].append(call)
        cx.reply(op, [len(self.alias["of flat"]), len(self.nested["k"]), len(self.in_tuple[0][0])])


def test_a_fork_has_its_own_tables_with_the_same_aliases():
    original = dl.Cluster.of([Tables()]).run()
    for key, cluster in (("a", original.fork()), ("b", original)):
        assert cluster.run_until(op := cluster.call("n0", key)) and op.result == [2, 2, 2]
