"""``RaftSafety`` and ``PaxosSafety`` report each planted bug, pass correct nodes, and refuse a wrong status."""

import importlib
import sys
from dataclasses import dataclass
from pathlib import Path
from types import SimpleNamespace

import pytest

import distlab as dl
from support.tiers import slow

FOLLOWER = {"role": "follower", "term": 0, "voted_for": None, "log": [], "commit_index": 0}
ACCEPTOR = {"accepted": None}
RESTART = "restart"


class Scripted(dl.Node):
    """Each request is a dict of changes to the status. A restart loses them all."""

    def __init__(self, initial):
        self.initial, self.changes = initial, {}

    def on_call(self, cx, op, changes):
        self.changes = self.changes | changes

    def status(self):
        return self.initial | self.changes


def play(safety, initial, steps):
    cluster = dl.Cluster.of([Scripted(initial) for _ in range(3)], manual=True, check_invariants=safety)
    return resume(cluster, steps)


def resume(cluster, steps):
    for number, changes in steps:
        if changes == RESTART:
            cluster.crash(f"n{number}").recover(f"n{number}")
        else:
            cluster.call(f"n{number}", changes)
    return cluster


def leads(term, **others):
    return {"role": "leader", "term": term, **others}


def holds(*log, commit=0):
    return {"term": log[-1][0], "log": list(log), "commit_index": commit}


def votes(term, candidate):
    return {"term": term, "voted_for": candidate}


def accepts(ballot, value):
    return {"accepted": (ballot, value)}


A, B, C = (1, "a"), (2, "b"), (3, "c")
COMMITS_A = (0, leads(1) | holds(A, commit=1))
CHOOSE_A = [(0, accepts(1, "a")), (1, accepts(1, "a"))]

# Each case has the check, the steps before the last one, a last step that violates it, and a similar one that does not.
RAFT = {
    "second vote": ("VoteOnce", [(0, votes(1, "n1")), (0, RESTART)], (0, votes(1, "n2")), (0, votes(2, "n2"))),
    "second leader": ("ElectionSafety", [(0, leads(1)), (0, RESTART)], (1, leads(1)), (1, leads(2))),
    "leader without a majority": (
        "ElectionSafety",
        [(1, votes(1, "n0"))],
        (0, leads(2, voted_for="n0", voters="all")),
        (0, leads(1, voted_for="n0", voters="all")),
    ),
    "other content": ("LogMatching", [(0, holds(A)), (0, RESTART)], (1, holds((1, "x"))), (1, holds(B))),
    "other predecessor": ("LogMatching", [(0, holds(A, C))], (1, holds(B, C)), (1, holds(A, C))),
    "other content after a snapshot": (
        "LogMatching",
        [(0, holds(A, B))],
        (1, holds((2, "x")) | {"first_index": 2}),
        (1, holds(B) | {"first_index": 2}),
    ),
    "leader without an entry": ("LeaderCompleteness", [COMMITS_A, (0, RESTART)], (1, leads(2)), (1, leads(2, log=[A]))),
    "electable without an entry": (
        "LeaderCompleteness",
        [(0, leads(1) | holds(A)), (1, holds(A)), (2, {"voters": "all"}), COMMITS_A],
        (1, {"log": []}),
        (2, holds(A)),
    ),
    "second commit": ("StateMachineSafety", [COMMITS_A, (0, RESTART)], (1, holds(B, commit=1)), (1, holds(B))),
    "overwritten commit": (
        "StateMachineSafety",
        [COMMITS_A, (1, holds(A, commit=1))],
        (1, holds(B, commit=1)),
        (1, holds(A, B, commit=1)),
    ),
}
PAXOS = {
    "second value": ("OneChosenValue", [*CHOOSE_A, (0, RESTART)], (2, accepts(2, "b")), (2, accepts(2, "a"))),
    "learners disagree": (
        "OneChosenValue",
        [(0, {"chosen": "a"}), (0, RESTART)],
        (1, {"chosen": "b"}),
        (1, {"chosen": "a"}),
    ),
    "learner and acceptors disagree": ("OneChosenValue", CHOOSE_A, (2, {"chosen": "b"}), (2, {"chosen": "a"})),
    "reused ballot": (
        "OneValuePerBallot",
        [(0, accepts(1, "a")), (0, RESTART)],
        (1, accepts(1, "b")),
        (1, accepts(2, "b")),
    ),
    "reused ballot of an instance": (
        "OneValuePerBallot",
        [(0, {"accepted": {7: A}})],
        (1, {"accepted": {7: (1, "b")}}),
        (1, {"accepted": {8: (1, "b")}}),
    ),
    "lower ballot": (
        "BallotsIncrease",
        [(0, accepts(9, "a")), (0, RESTART)],
        (0, accepts(8, "a")),
        (0, accepts(10, "a")),
    ),
    "lower pair": (
        "BallotsIncrease",
        [(0, accepts((2, "p"), "a"))],
        (0, accepts((1, "q"), "a")),
        (0, accepts((2, "q"), "a")),
    ),
}
CASES = [pytest.param(dl.RaftSafety, FOLLOWER, *case, id=name) for name, case in RAFT.items()]
CASES += [pytest.param(dl.PaxosSafety, ACCEPTOR, *case, id=name) for name, case in PAXOS.items()]


@pytest.mark.parametrize(("kind", "initial", "check", "steps", "bad", "good"), CASES)
def test_each_check_reports_its_bug_and_passes_a_similar_step(kind, initial, check, steps, bad, good):
    cluster = play(kind(), initial, steps)
    resume(cluster.fork(), [good])
    with pytest.raises(dl.InvariantViolation) as caught:
        resume(cluster, [bad])
    assert (caught.value.invariant, caught.value.node) == (check, f"n{bad[0]}")


@pytest.mark.parametrize(("kind", "initial", "check", "steps", "bad", "good"), CASES)
def test_checks_selects_what_is_reported(kind, initial, check, steps, bad, good):
    with pytest.raises(dl.InvariantViolation, match=check):
        play(kind(checks=[check]), initial, [*steps, bad])
    other = "VoteOnce" if kind is dl.RaftSafety else "BallotsIncrease"
    if other != check:
        play(kind(checks=[other]), initial, [*steps, bad])


@pytest.mark.parametrize(("quorum", "accepted", "fails"), [(None, 1, False), (1, 1, True), (3, 2, False), (3, 3, True)])
def test_the_quorum_decides_when_a_value_is_chosen(quorum, accepted, fails):
    cluster = play(dl.PaxosSafety(quorum=quorum), ACCEPTOR, [(it, accepts(1, "a")) for it in range(accepted)])
    if fails:
        with pytest.raises(dl.InvariantViolation, match="OneChosenValue"):
            resume(cluster, [(2, accepts(2, "b"))])
    else:
        resume(cluster, [(2, accepts(2, "b"))])


class InPlace(dl.Node):
    """Changes its log in place, and declares the properties as a class attribute."""

    safety = dl.RaftSafety(checks=["LogMatching"])

    def __init__(self):
        self.log = [(1, "a"), (1, "b"), (1, "c")]

    def on_call(self, cx, op, index):
        self.log[index] = (1, "x")

    def status(self):
        return {"term": 1, "log": self.log}


@pytest.mark.parametrize("index", [0, 1, 2])
def test_an_entry_that_is_overwritten_in_place_is_checked(index):
    cluster = dl.Cluster.of([InPlace()], manual=True, check_invariants=True)
    with pytest.raises(dl.InvariantViolation, match=f"entry {index + 1} of term 1"):
        cluster.call("n0", index)


class Nested(InPlace):
    """Changes a list inside an entry."""

    def __init__(self):
        self.log = [(1, ["a"])]

    def on_call(self, cx, op, index):
        self.log[index][1].append("x")


def test_a_change_inside_a_tuple_is_checked():
    with pytest.raises(dl.InvariantViolation, match="entry 1 of term 1"):
        dl.Cluster.of([Nested()], manual=True, check_invariants=True).call("n0", 0)


@dataclass
class Command:
    fields: dict


@pytest.mark.parametrize(
    ("one", "other"),
    [
        ({"a": 1, "b": 2}, {"b": 2, "a": 1}),
        ({"a": 1, "b": 2}, {"a": 2, "b": 1}),
        (Command({"a": 1, "b": 2}), Command({"b": 2, "a": 1})),
        (Command({"a": 1}), Command({"a": 2})),
        ({1, 2}, frozenset({2, 1})),
        (1, 1.0),
        (1.5, "1.5"),
        (2**70, 2**70 + 1),
        (b"a", "a"),
    ],
    ids=repr,
)
@pytest.mark.parametrize("kind", ["entries", "accepted", "chosen"])
def test_values_are_compared_as_python_compares_them(kind, one, other):
    safety, initial = (dl.RaftSafety(), FOLLOWER) if kind == "entries" else (dl.PaxosSafety(), ACCEPTOR)
    first = holds((1, one)) if kind == "entries" else accepts(1, one)
    last = {"entries": holds((1, other)), "accepted": accepts(1, other), "chosen": {"chosen": other}}[kind]
    cluster = play(safety, initial, [(0, first), (1, first)])
    if one == other:
        resume(cluster, [(2, last)])
    else:
        with pytest.raises(dl.InvariantViolation):
            resume(cluster, [(2, last)])


def test_chosen_needs_instances_if_accepted_has_them():
    with pytest.raises(dl.ParameterTypeError, match="a dict by instance"):
        play(dl.PaxosSafety(), ACCEPTOR, [(0, {"accepted": {0: A}}), (1, {"chosen": ["a"]})])


def test_an_entry_that_disappears_later_is_refused():
    safety = dl.RaftSafety(status=lambda node: node.changes or FOLLOWER)
    with pytest.raises(dl.ParameterError, match="'term' after every step"):
        play(safety, FOLLOWER, [(0, {"role": "leader", "log": []})])


def test_a_quorum_that_cannot_be_reached_is_refused():
    with pytest.raises(dl.ParameterError, match="number of acceptors, 3"):
        play(dl.PaxosSafety(quorum=4), ACCEPTOR, [])


def test_the_class_in_place_of_an_instance_is_refused():
    class Forgetful(Scripted):
        safety = dl.RaftSafety

    for node, invariants in ((Forgetful, True), (Scripted, dl.RaftSafety)):
        with pytest.raises(dl.ParameterTypeError, match=r"dl.RaftSafety\(\)"):
            dl.Cluster.of([node(FOLLOWER)], check_invariants=invariants)


def test_a_saved_cluster_remembers_entries():
    saved = dl.Cluster.of([InPlace()], manual=True, check_invariants=True).save()
    with pytest.raises(dl.InvariantViolation, match="LogMatching"):
        dl.load(saved, nodes=[InPlace]).call("n0", 2)


@pytest.mark.parametrize("key", FOLLOWER)
def test_a_status_without_an_entry_is_refused(key):
    with pytest.raises(dl.ParameterError, match=key):
        play(dl.RaftSafety(), {name: it for name, it in FOLLOWER.items() if name != key}, [])


@pytest.mark.parametrize("kind", [dl.RaftSafety, dl.PaxosSafety])
@pytest.mark.parametrize(
    "status", [lambda node: None, lambda node: {}, lambda node: "leader", lambda node: {"chosen": 1}]
)
def test_nodes_that_report_nothing_are_refused(kind, status):
    with pytest.raises(dl.ParameterError, match="lacks"):
        play(kind(status=status), {}, [])


@pytest.mark.parametrize("kind", [dl.RaftSafety, dl.PaxosSafety])
def test_swarms_explore_and_built_in_nodes_refuse_a_missing_status(kind):
    def make(seed):
        return dl.Cluster.of([Scripted({})], seed=seed)

    with pytest.raises(dl.ParameterError, match="lacks"):
        dl.swarm(make, runs=1, invariants=kind())
    with pytest.raises(dl.ParameterError, match="lacks"):
        make(0).explore(invariants=kind())
    with pytest.raises(dl.ParameterError, match="has its own invariants"):
        dl.Raft(3).watch(kind())


@pytest.mark.parametrize(
    "changes",
    [
        {"term": "1"},
        {"term": None},
        {"term": 1.5},
        {"voted_for": "n9"},
        {"role": 2},
        {"role": True},
        {"log": None},
        {"log": 3},
        {"log": ["a"]},
        {"log": [("a", 1)]},
        {"log": [()]},
        {"log": {1: A}},
        {"commit_index": "1"},
        {"first_index": "1"},
        {"voters": ["n9"]},
        {"voters": "some"},
        {"voters": 3},
        {"accepted": 3},
        {"accepted": (1, "a", "b")},
        {"accepted": (1.5, "a")},
        {"accepted": {0: 3}},
    ],
    ids=str,
)
def test_an_entry_of_the_wrong_type_is_refused(changes):
    (key,) = changes
    safety, initial = (dl.PaxosSafety(), ACCEPTOR) if key == "accepted" else (dl.RaftSafety(), FOLLOWER)
    with pytest.raises(dl.DistlabError, match=key) as caught:
        play(safety, initial, [(0, changes)])
    assert not isinstance(caught.value, dl.InternalError)


@pytest.mark.parametrize(
    ("kind", "options"),
    [
        (dl.RaftSafety, {"checks": []}),
        (dl.RaftSafety, {"checks": ["OneChosenValue"]}),
        (dl.RaftSafety, {"checks": 3}),
        (dl.RaftSafety, {"status": FOLLOWER}),
        (dl.PaxosSafety, {"checks": ["VoteOnce"]}),
        (dl.PaxosSafety, {"quorum": 0}),
        (dl.PaxosSafety, {"quorum": "2"}),
    ],
)
def test_bad_arguments_are_refused(kind, options):
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError), match=next(iter(options))):
        kind(**options)


@pytest.fixture(scope="module")
def bench():
    """The modules of ``benches/bugs``. Their names are common ones, so they are unloaded afterwards."""
    names = ("protocols", "harness", "bugs_given")
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(Path(__file__).parents[4] / "benches" / "bugs")
        yield SimpleNamespace(**{name: importlib.import_module(name) for name in names})
    for name in names:
        del sys.modules[name]


@pytest.mark.parametrize(
    ("name", "check"),
    [
        slow("longest_log_wins", "LeaderCompleteness"),
        ("stale_vote", "ElectionSafety"),
        ("vote_not_persisted", "VoteOnce"),
        ("figure_8", "LeaderCompleteness"),
        slow("always_truncates", "LeaderCompleteness"),
        ("commits_unverified", "StateMachineSafety"),
        slow("changes_before_commit", "LeaderCompleteness"),
        ("accept_without_promise", "BallotsIncrease"),
        ("ballot_not_persisted", "OneValuePerBallot"),
    ],
)
def test_a_directed_script_fails_only_with_the_bug(bench, name, check):
    (bug,) = (it for it in bench.bugs_given.BUGS if it.name == name)

    def checked(node):
        return type(node.__name__, (node,), {"safety": bench.harness.safety_of(node), "raft_safety": None})

    bug.script(checked(bug.correct))
    with pytest.raises(dl.InvariantViolation) as caught:
        bug.script(checked(bug.node))
    assert caught.value.invariant == check


@pytest.mark.thorough
@pytest.mark.parametrize("name", ["Raft", slow("Snapshots"), slow("Membership"), "Acceptor"])
def test_correct_nodes_pass_a_swarm_of_all_strategies(bench, name):
    node = getattr(bench.protocols, name)
    found = dl.swarm(
        lambda seed: bench.harness.for_swarm(node, seed),
        runs=11,
        until="0.5s",
        invariants=bench.harness.safety_of(node),
    )
    assert found.ok, found.failures
    assert len(found.strategies) == 5
