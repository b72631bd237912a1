"""The checkers of consensus compare the end of a long log at each step, and all of it at intervals and at the end."""

import copy
import heapq
import random
from dataclasses import dataclass

import pytest

import distlab as dl
from support.tiers import scaled

LENGTH = 300
TAIL = 128


@dataclass
class Entry:
    term: int
    command: list


ENTRIES = {
    "tuple": (lambda value: (1, (value,)), lambda entry: []),
    "nested": (lambda value: (1, [value]), lambda entry: entry[1]),
    "dict": (lambda value: {"term": 1, "command": [value]}, lambda entry: entry["command"]),
    "dataclass": (lambda value: Entry(1, [value]), lambda entry: entry.command),
}
"""For each form of entry, the function that creates one and the function that returns its mutable part."""


class Scripted(dl.Node):
    """Executes the statements that it is sent."""

    def __init__(self, form="tuple", is_dict=False, length=LENGTH):
        entries = [ENTRIES[form][0](value) for value in range(length)]
        self.form, self.log, self.alias = form, dict(enumerate(entries)) if is_dict else entries, []

    def on_call(self, cx, op, statement):
        new, part = ENTRIES[self.form]
        names = {"new": new, "part": part, "copy": copy, "heapq": heapq}
        exec(statement, {"self": self, "log": self.log, "cx": cx, "op": op, **names})


def raft_safety():
    return dl.RaftSafety(status=lambda node: {"term": 1, "log": node.log}, checks=["LogMatching"])


def safety(is_dict):
    return dl.PaxosSafety(status=lambda node: {"accepted": {}, "chosen": node.log}) if is_dict else raft_safety()


def idle(cluster, steps=LENGTH // 8 + 1):
    for _ in range(steps):
        cluster.call("n0", "pass")
    return cluster


def watched(form="tuple", is_dict=False, **options):
    return dl.Cluster.of([Scripted(form, is_dict, **options)], manual=True, check_invariants=safety(is_dict))


COMMON = ["log[7] = new(-1)", "log[7] = new(7)", "del log[7]", "log.pop(7)", "self.log = log.copy()"]
LIST_WRITES = [
    *COMMON,
    *(
        "log[-99] = new(-1)",
        "log[7:8] = [new(-1)]",
        "log[9:5:-2] = new(9), new(-1)",
        "del log[130:]",
        "del log[9:5:-1]",
    ),
    *("log.insert(-99, new(-1))", "log.pop(); log.append(new(-1))", "log.remove(new(7))", "log.reverse()"),
    *("log.sort(key=repr)", "log.clear(); log += [new(-1)]", "log *= 0; log += [new(-1)]", "log += [new(len(log))]"),
]
DICT_WRITES = [
    *COMMON,
    *("log.update({7: new(-1)})", "log |= {7: new(-1)}", "del log[7]; log.setdefault(7, new(-1))", "log.popitem()"),
]
READS = ["log[7]", "log.copy()[7]", "copy.copy(log)[7]"]
LIST_READS = [*READS, "log[-99]", "log[5:9][2]", "[*log][7]", "[*reversed(log)][99]", "(log + [])[7]", "([] + log)[7]"]
LIST_READS += [
    "(log * 1)[7]",
    "(1 * log)[7]",
    "tuple(log)[7]",
    "sorted(log, key=repr)[7]",
    "(lambda *all: all[7])(*log)",
]
DICT_READS = [*READS, "log.get(7, new(7))", "log.setdefault(7, new(7))", "[*log.values()][7]", "[*log.items()][7][1]"]
DICT_READS += ["dict(log)[7]", "{**log}[7]", "(log | {})[7]", "({} | log)[7]"]


def compare_with_plain_collection(form, is_dict, statements):
    """Require a violation exactly when an entry of a plain collection first differs from an earlier one."""
    cluster, plain, first = watched(form, is_dict), Scripted(form, is_dict), {}
    for statement in ["pass", *statements]:
        try:
            plain.on_call(None, None, statement)
        except LookupError:
            continue
        entries = plain.log.items() if is_dict else enumerate(plain.log)
        if any(first.setdefault(key, repr(entry)) != repr(entry) for key, entry in entries):
            with pytest.raises(dl.InvariantViolation):
                cluster.call("n0", statement)
                cluster.settle()
                pytest.fail(f"missed {statement} in {statements}")
            return
        cluster.call("n0", statement)
        cluster.settle()


@pytest.mark.thorough
@pytest.mark.parametrize("is_dict", [False, True])
@pytest.mark.parametrize("form", ENTRIES)
def test_every_change_of_an_old_entry_is_found(form, is_dict):
    writes, reads = (DICT_WRITES, DICT_READS) if is_dict else (LIST_WRITES, LIST_READS)
    scripts = [[write] for write in writes] + [[f"part({read}).append(0)"] for read in reads]
    scripts += [["self.alias = part(log[7])", "self.alias.append(0)"], ["self.e = log[7]", "part(self.e).append(0)"]]
    for script in scripts:
        compare_with_plain_collection(form, is_dict, script)


@pytest.mark.parametrize("seed", range(scaled(16, 400)))
def test_random_changes_have_the_verdict_of_a_full_comparison(seed):
    rng, is_dict = random.Random(seed), seed % 2 == 0
    writes, reads = (DICT_WRITES, DICT_READS) if is_dict else (LIST_WRITES, LIST_READS)
    choices = [*writes, *[f"self.alias = part({read})" for read in reads] * 3, *["self.alias.append(0)"] * 8]
    compare_with_plain_collection(rng.choice(list(ENTRIES)), is_dict, rng.choices(choices, k=12))


@pytest.mark.parametrize("is_dict", [False, True])
class TestWhenAChangeIsFound:
    @pytest.mark.parametrize(("length", "position"), [(TAIL, 0), (LENGTH, LENGTH - TAIL), (LENGTH, LENGTH - 1)])
    def test_in_its_own_step_at_the_end_of_the_log(self, is_dict, length, position):
        cluster = idle(watched("dict", is_dict, length=length), 3)
        with pytest.raises(dl.InvariantViolation):
            cluster.call("n0", f"part(log[{position}]).append(0)")

    def test_within_the_interval_in_an_old_entry(self, is_dict):
        cluster = watched(is_dict=is_dict)
        cluster.call("n0", "log[7] = new(-1)")
        with pytest.raises(dl.InvariantViolation):
            idle(cluster)

    @pytest.mark.parametrize("end", ["run()", "run_for('1ms')", "run_until(lambda: False, '1ms')", "fork().run()"])
    def test_when_a_run_ends(self, is_dict, end):
        cluster = dl.Cluster.of([Scripted(is_dict=is_dict)], check_invariants=safety(is_dict))
        cluster.call("n0", "log[7] = new(-1)")
        with pytest.raises(dl.InvariantViolation):
            eval(f"cluster.{end}")

    def test_when_the_run_of_a_part_ends(self, is_dict):
        part = dl.Cluster.of([Scripted(is_dict=is_dict)], check_invariants=safety(is_dict))
        site = dl.System({"first": dl.Raft(3), "own": part})
        site["first"].workload(clients=1, rate=1)
        site["own"].call("n0", "log[7] = new(-1)")
        with pytest.raises(dl.InvariantViolation):
            site["own"].run_for("1ms")

    def test_in_a_fault_run(self, is_dict):
        cluster = dl.Cluster.of([Scripted(is_dict=is_dict)], check_invariants=safety(is_dict))
        cluster.at("0.5s").do(lambda running: running.call("n0", "log[7] = new(-1)"))
        with pytest.raises(dl.InvariantViolation, match="LogMatching|OneChosenValue"):
            dl.endure(cluster, [], until="1s")

    def test_in_its_own_step_by_the_model_checker(self, is_dict):
        found = watched(is_dict=is_dict).explore(calls={"n0": ["log[7] = new(-1)"]})
        assert not found.ok
        with pytest.raises(dl.InvariantViolation):
            watched(is_dict=is_dict).replay(
                found.violations[0].actions, calls={"n0": ["log[7] = new(-1)"]}, invariants=True
            )


def test_a_leader_may_replace_more_than_the_end_of_a_log():
    cluster = idle(watched(), 3)
    cluster.call("n0", "log[7:] = [(2, value) for value in range(len(log))]")
    with pytest.raises(dl.InvariantViolation, match="entry 8 of term 2"):
        cluster.call("n0", "log[7:] = [(2, -1 - value) for value in range(len(log))]")


def test_many_new_instances_are_checked_in_their_own_step():
    cluster = dl.Cluster.of([Scripted(is_dict=True)] * 2, manual=True, check_invariants=safety(True))
    cluster.call("n0", "log.update({key: new(key) for key in range(1000, 2000)})")
    with pytest.raises(dl.InvariantViolation, match="instance 1000"):
        cluster.call("n1", "log.update({key: new(-1) for key in range(1000, 2000)})")


@pytest.mark.parametrize("is_dict", [False, True])
def test_checking_leaves_the_collection_alone(is_dict):
    cluster = watched("dict", is_dict)
    address = id(cluster.node("n0").log)
    log = idle(cluster).node("n0").log
    assert (id(log), type(log)) == (address, dict if is_dict else list)


def test_a_change_by_native_code_is_found():
    cluster = watched()
    with pytest.raises(dl.InvariantViolation):
        cluster.call("n0", "heapq.heapreplace(log, new(-1))")
        cluster.settle()


@dataclass
class CountedEntry:
    term: int
    reads = 0

    def __getattribute__(self, name):
        CountedEntry.reads += 1
        return object.__getattribute__(self, name)


class Appender(dl.Node):
    def __init__(self):
        self.log = []

    def on_call(self, cx, op, call):
        self.log.append(CountedEntry(1))


@pytest.mark.thorough
def test_the_cost_grows_with_the_number_of_steps():
    def reads(steps):
        cluster, CountedEntry.reads = dl.Cluster.of([Appender()], manual=True, check_invariants=raft_safety()), 0
        idle(cluster, steps).settle()
        return CountedEntry.reads

    assert 3.5 < reads(2000) / reads(500) < 5


class Reporter(dl.Node):
    def __init__(self, **report):
        self.report = report

    def on_call(self, cx, op, report):
        self.report = report

    def status(self):
        return self.report


def is_violated(cluster, node, report):
    try:
        cluster.call(node, report)
    except dl.InvariantViolation:
        return True
    return False


def test_many_ballots_have_the_verdict_of_the_definition():
    for seed in range(scaled(60, 3000)):
        rng, safety = random.Random(seed), dl.PaxosSafety(checks=["OneChosenValue"])
        cluster = dl.Cluster.of([Reporter(accepted=None)] * 3, manual=True, check_invariants=safety)
        values, acceptors, expected = rng.choices("aaaab", k=12), {}, False
        while not expected and len(acceptors) < 10:
            node, ballot = rng.choice(cluster.nodes), rng.randrange(12)
            acceptors.setdefault(ballot, set()).add(node)
            chosen = [first for first, nodes in acceptors.items() if len(nodes) >= 2]
            expected = any(values[later] != values[first] for first in chosen for later in acceptors if later > first)
            assert is_violated(cluster, node, {"accepted": (ballot, values[ballot])}) == expected, seed


def test_deposed_leaders_have_the_verdict_of_the_definition():
    def report(role, term, length, commit_index):
        return {"role": role, "term": term, "log": [(1, "x")] * length, "commit_index": commit_index}

    for seed in range(scaled(60, 3000)):
        rng, safety = random.Random(seed), dl.RaftSafety(checks=["LeaderCompleteness"])
        cluster = dl.Cluster.of([Reporter(**report("follower", 1, 0, 0))] * 2, manual=True, check_invariants=safety)
        terms = rng.choices(range(1, 9), k=6)
        for index, term in enumerate(terms, 1):
            cluster.call("n0", report("follower", term, index, index))
        term, length = rng.randrange(1, 9), rng.randrange(7)
        expected = any(committed_in <= term for committed_in in terms[length:])
        assert is_violated(cluster, "n1", report("leader", term, length, 0)) == expected, seed
