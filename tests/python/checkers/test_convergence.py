"""Eventual consistency of counters and sets, including the logs of Maelstrom's workloads."""

from __future__ import annotations

import random
from collections import Counter
from itertools import combinations
from typing import Any

import pytest

import distlab as dl
from distlab import Operation
from distlab.errors.vacuous import quietly
from support.tiers import scaled


def log(*steps: tuple[Any, ...]) -> dl.History:
    """Return the history of a Maelstrom log with the steps (process, f, value), or (process, f, value, type)."""
    lines = []
    for process, f, value, *outcome in steps:
        lines.append(f"{{:process {process}, :type :invoke, :f :{f}, :value {'nil' if f == 'read' else value}}}")
        lines.append(f"{{:process {process}, :type :{(*outcome, 'ok')[0]}, :f :{f}, :value {value}}}")
    return dl.History.from_edn("\n".join(lines))


@pytest.mark.parametrize("spec", [None, "counter", "g-counter", "PN_Counter"])
@pytest.mark.parametrize(("finals", "ok"), [((5, 5), True), ((5, 3), False), ((3, 3), False), ((6, 6), False)])
def test_reads_of_a_counter_may_lag_but_final_reads_show_the_sum(spec: Any, finals: tuple[int, int], ok: bool) -> None:
    steps = [(0, "add", 2), (1, "read", 0), (1, "add", 3), (0, "read", 2)]
    history = log(*steps, (0, "read", finals[0]), (1, "read", finals[1]))
    assert (history.check("eventual", spec).ok, history.check("linearizable", spec).ok) == (ok, False)
    assert history.classify(spec)["eventual"].ok is ok


@pytest.mark.parametrize("add", ["add", "broadcast"])
@pytest.mark.parametrize("model", ["linearizable", "sequential", "eventual"])
@pytest.mark.parametrize("spec", [None, "set"])
def test_a_broadcast_is_the_add_of_a_set(add: str, model: str, spec: Any) -> None:
    steps = [(0, add, 0), (1, add, 1), (1, "read", "[1 0]")]
    good, bad = log(*steps, (0, "read", "#{0 1}")), log(*steps, (0, "read", "[1]"))
    assert (good.check(model, spec).ok, bad.check(model, spec).ok, good[0].kind) == (True, False, add)


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("add(s,1) R(s,[1 7])", "C1 reads the element 7, which was never added."),
        ("add(s,1)! R(s,[1])", "C1 reads the element 1, but every add of it failed."),
        ("add(s,1) R(s,[1]) | add(s,2) R(s,[1 2])", "the final read of s by C1 lacks 2, which C2 added."),
        ("add(s,1)? | R(s,[1]) R(s,[])", "lacks 1, which C2 had read before."),
        ("add(s,1) contains(s,1)=false contains(s,2)=false", "lacks 1, which C1 added."),
        ("add(s,1) R(s,[1]) | remove(s,1) R(s,[])", "by C1 finds 1, but the final read of s by C2 does not."),
        ("add(c,2)? | add(c,4)? | decrement(c) R(c,2)", "must be -1, and no subset of the indeterminate updates (2)"),
        ("increment(c) increment(c) R(c,1)", "returns 1, but the count must be 2."),
    ],
)
def test_a_violation_names_its_cause(text: str, reason: str) -> None:
    verdict = dl.History.parse(text).check("eventual")
    assert verdict.ok is False and reason in verdict.reason
    assert verdict.counterexample.check("eventual").reason == verdict.reason


@pytest.mark.parametrize("end", [("read", "nil", "fail"), ("read", "nil", "info"), ("add", 1, "info")])
def test_the_read_before_an_operation_without_success_is_not_final(end: tuple[Any, ...]) -> None:
    assert log((0, "add", 2), (1, "read", 0), (1, *end), (0, "read", 2)).check("eventual").ok is True


def test_the_counterexample_does_not_blame_a_read_that_may_lag() -> None:
    verdict = log((0, "add", 2), (1, "read", 0), (1, "read", 2), (0, "read", 1)).check("eventual")
    assert (verdict.culprits, verdict.rows) == ((3,), (0, 3))


def test_the_initial_state_counts() -> None:
    counter, elements = dl.History.parse("add(c,2) R(c,12)"), dl.History.parse("add(s,1) R(s,[1])")
    assert (counter.check("eventual").ok, counter.check("eventual", initial=10).ok) == (False, True)
    assert "lacks 9, which is an initial element" in elements.check("eventual", initial=[9]).reason


def test_a_check_without_a_final_read_is_vacuous() -> None:
    with pytest.warns(dl.VacuousWarning, match="after its last write"):
        log((1, "read", 0), (0, "add", 2)).check("eventual")
    with pytest.warns(dl.VacuousWarning, match="only writes"):
        log((0, "broadcast", 2), (0, "read", "nil", "fail")).check("linearizable")


def test_many_indeterminate_updates_are_decided_or_reach_the_limit() -> None:
    def history(amounts: list[int], read: int) -> dl.History:
        return log(*((at, "add", it, "info") for at, it in enumerate(amounts, 1)), (0, "read", read))

    small = [2, -4, 6] * 100
    assert [history(small, it).check("eventual", shrink=False).ok for it in (-398, 7, 802)] == [True, False, False]
    assert history([3**it for it in range(1, 39)], 1).check("eventual", states=10_000).ok is None


def test_other_objects_are_refused_or_left_out_of_the_classification() -> None:
    class Largest:
        def initial(self) -> int:
            return 0

        def step(self, state: int, op: Operation) -> tuple[bool, int]:
            return (True, max(state, op.argument)) if op.kind == "add" else (op.result == state, state)

    history = dl.History.parse("add(c,2) add(c,3) R(c,3)")
    assert history.classify(Largest).strongest == ("linearizable",)
    with pytest.raises(dl.ParameterTypeError, match='"counter", "set"'):
        history.check("eventual", "queue")
    with pytest.raises(dl.HistoryError, match="must return a list"):
        history.check("eventual", "set")
    with pytest.raises(dl.HistoryError, match="must fit into 128 bits"):
        dl.History.parse(f"add(c,{2**126}) add(c,{2**126}) R(c,1)").check("eventual")


def random_operations(rng: random.Random, spec: str) -> list[Operation]:
    """Return overlapping operations on one object: updates and reads, followed by reads. Some reads lag."""
    ops, states, free = [], [0 if spec == "counter" else frozenset()], dict.fromkeys("abc", 0.0)
    for step in range(8):
        process = rng.choice(sorted(free))
        status = rng.choice(["ok"] * 6 + ["fail", "info"])
        invoked = max(free[process], step) + rng.random()
        free[process] = completed = invoked + 2 * rng.random()
        kind, argument, result, state = "read", None, None, states[-1]
        if step < 4 and rng.random() < 0.8:
            kind, argument = "remove" if spec == "set" and rng.random() < 0.2 else "add", rng.randint(-1, 3)
            if status == "ok" or rng.random() < 0.4:
                changed = {"add": frozenset.union, "remove": frozenset.difference}[kind]
                states.append(state + argument if spec == "counter" else changed(state, {argument}))
        elif status == "ok":
            state = rng.choice(states) if rng.random() < 0.2 else state
            result = state if spec == "counter" else sorted(state)
        ops.append(Operation(process, kind, "k", argument, result, status, invoked, completed))
        if status == "info":
            free[process + "'"] = free.pop(process)
    return ops


def converges(ops: list[Operation], spec: str) -> bool:
    done, unknown = ([op for op in ops if op.kind != "read" and op.status == it] for it in ("ok", "info"))
    reads = [op for op in ops if op.kind == "read" and op.status == "ok"]
    last = {op.process: op for op in ops}.values()
    finals = [op for op in last if op in reads and all(it.completed < op.invoked for it in done)]
    if spec == "counter":
        subsets = [it for count in range(len(unknown) + 1) for it in combinations(unknown, count)]
        return all(any(op.result == sum(it.argument for it in (*done, *more)) for more in subsets) for op in finals)
    added, removed = ({op.argument for op in done + unknown if op.kind == it} for it in ("add", "remove"))
    settled = removed - {op.argument for op in unknown}
    for op in finals:
        required = {it.argument for it in done}.union(*(it.result for it in reads if it.completed < op.invoked))
        if required - removed - set(op.result) or settled & (set(op.result) ^ set(finals[0].result)):
            return False
    return all(set(op.result) <= added for op in reads)


@pytest.mark.parametrize("spec", ["counter", "set"])
def test_verdicts_agree_with_the_definition_and_follow_from_linearizability(spec: str) -> None:
    found: Counter[tuple[bool | None, bool]] = Counter()
    for seed in range(scaled(200, 10_000)):
        ops = random_operations(random.Random(seed), spec)
        history, expected = dl.History.from_ops(ops), converges(ops, spec)
        with quietly():
            assert history.check("eventual", spec, shrink=False).ok is expected, seed
            found[history.check("linearizable", spec, shrink=False).ok, expected] += 1
    assert found[True, False] == 0 and min(found[True, True], found[False, True], found[False, False]) > 5, found
