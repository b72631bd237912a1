"""Clocks that show several events as one instant: what touches is concurrent, but a process keeps its order."""

import math
import random

import pytest

import distlab as dl

TWO_TURNS = "A: {0}@[0,4] {1}@[4,9] | B: {2}@[0,4] {3}@[4,9]"
"""Two processes that both end one operation and begin the next at one instant: no order of events is like that."""


def test_a_process_that_goes_on_at_once_holds_nobody_up():
    assert dl.History.parse("C1: W(x,1)@[0,4] W(x,2)@[4,7] | C2: R(x,2)@[0,4]").check().ok
    transactions = dl.History.parse("C1: [W(x,1)]@[0,4] [W(x,2)]@[4,7] | C2: [R(x,2)]@[0,4]")
    assert transactions.check("strict-serializable").ok


@pytest.mark.parametrize(
    ("operations", "ok"),
    [
        (("W(x,1)", "R(y,2)", "W(y,2)", "R(x,1)"), True),
        (("W(x,1)", "R(y,0)", "W(y,2)", "R(x,0)"), False),  # each is fine alone
        (("W(x,1)", "W(x,2)", "R(x,2)", "R(x,2)"), True),
        (("R(x,2)", "W(x,1)", "R(x,1)", "W(x,2)"), False),
    ],
)
def test_two_turns_at_one_instant(operations, ok):
    plain = dl.History.parse(TWO_TURNS.format(*operations))
    transactions = dl.History.parse(TWO_TURNS.format(*(f"[{it}]" for it in operations)))
    assert plain.check("linearizable").ok is ok
    assert transactions.check("strict-serializable").ok is ok
    for way in (lambda it: it.select(range(4)), by_json, by_edn):
        assert way(plain).check("linearizable").ok is ok
        assert way(transactions).check("strict-serializable").ok is ok


def by_json(history):
    return dl.History.from_jsonl(history.to_jsonl())


def by_edn(history):
    return dl.History.from_edn(history.to_edn())


def locked(seed, clients, keys, operations, lie=False):
    """What clients of a dict behind a lock log, with the time in whole milliseconds."""
    rng, rows, moments = random.Random(seed), [], []
    for client in range(clients):
        time = rng.random()
        for _ in range(operations):
            begin, effect, end = time, time + rng.random(), time + 1 + rng.random()
            moments.append((effect, client, begin, end))
            time = end + rng.random() / 10
    store = {}
    for number, (_, client, begin, end) in enumerate(sorted(moments)):
        key = f"k{rng.randrange(keys)}"
        writes = rng.random() < 0.5
        if writes:
            store[key] = number + 1
        said = (number + 1, None) if writes else (None, store.get(key))
        rows.append((f"c{client}", "write" if writes else "read", key, *said, "ok", math.floor(begin), math.floor(end)))
    if lie:
        rows.append(("liar", "read", rows[0][2], None, None, "ok", 10**6, 10**6 + 1))
    return dl.History.from_ops(rows)


@pytest.mark.parametrize("seed", range(5))
def test_what_is_right_is_called_right_and_what_is_wrong_is_not(seed):
    for clients, keys in ((4, 1), (8, 5)):
        assert locked(seed, clients, keys, 60).check(time_limit="20s").ok
        assert locked(seed, clients, keys, 60, lie=True).check(time_limit="20s", shrink=False).ok is False


def test_only_what_was_surely_missed_is_stale():
    rows = [
        ("a", "write", "x", 1, [], "ok", 0, 4),
        ("a", "write", "x", 2, [1], "ok", 4, 9),
        ("b", "read", "y", None, [], "ok", 0, 4),
        ("b", "read", "x", None, [], "ok", 4, 9),
        ("c", "read", "x", None, [2], "ok", 10, 11),
    ]
    history = dl.History.from_ops(rows)
    assert history.staleness() == [] and history.check(spec="siblings").ok is not False
    assert dl.History.from_ops([*rows, ("d", "read", "x", None, [1], "ok", 10, 11)]).check(spec="siblings").ok is False


def test_a_cluster_by_a_coarse_clock():
    raft = dl.Raft(3, seed=1)
    raft.workload(clients=5, keys=3, until="1s")
    columns = raft.run(until="2s").history.columns
    coarse = {name: columns[name] for name in ("process", "kind", "key", "argument", "result", "status")}
    coarse |= {name: columns[name] // 0.01 for name in ("invoked", "completed")}
    assert dl.History.from_columns(coarse).check(time_limit="20s").ok
