"""Coarse clocks: operations that touch are concurrent, unless they belong to the same process."""

import math
import random

import pytest

import distlab as dl

BACK_TO_BACK = "A: {0}@[0,4] {1}@[4,9] | B: {2}@[0,4] {3}@[4,9]"
"""Two processes each complete an operation and invoke the next at the same instant, which is no interval order."""


def test_back_to_back_operations_stay_concurrent_with_other_processes():
    assert dl.History.parse("C1: W(x,1)@[0,4] W(x,2)@[4,7] | C2: R(x,2)@[0,4]").check().ok
    transactions = dl.History.parse("C1: [W(x,1)]@[0,4] [W(x,2)]@[4,7] | C2: [R(x,2)]@[0,4]")
    assert transactions.check("strict-serializable").ok


@pytest.mark.parametrize(
    ("operations", "ok"),
    [
        (("W(x,1)", "R(y,2)", "W(y,2)", "R(x,1)"), True),
        (("W(x,1)", "R(y,0)", "W(y,2)", "R(x,0)"), False),  # each key is linearizable on its own
        (("W(x,1)", "W(x,2)", "R(x,2)", "R(x,2)"), True),
        (("R(x,2)", "W(x,1)", "R(x,1)", "W(x,2)"), False),
    ],
)
def test_two_back_to_back_pairs_at_one_instant(operations, ok):
    plain = dl.History.parse(BACK_TO_BACK.format(*operations))
    transactions = dl.History.parse(BACK_TO_BACK.format(*(f"[{it}]" for it in operations)))
    assert plain.check("linearizable").ok is ok
    assert transactions.check("strict-serializable").ok is ok
    for round_trip in (lambda it: it.select(range(4)), by_json, by_edn):
        assert round_trip(plain).check("linearizable").ok is ok
        assert round_trip(transactions).check("strict-serializable").ok is ok


def by_json(history):
    return dl.History.from_jsonl(history.to_jsonl())


def by_edn(history):
    return dl.History.from_edn(history.to_edn())


def locked(seed, clients, keys, operations, stale_read=False):
    """Return the history of clients of a lock-protected dict, with times truncated to integers."""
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
        values = (number + 1, None) if writes else (None, store.get(key))
        rows.append(
            (f"c{client}", "write" if writes else "read", key, *values, "ok", math.floor(begin), math.floor(end))
        )
    if stale_read:
        rows.append(("stale", "read", rows[0][2], None, None, "ok", 10**6, 10**6 + 1))
    return dl.History.from_ops(rows)


@pytest.mark.parametrize("seed", range(5))
def test_correct_histories_pass_and_a_stale_read_fails(seed):
    for clients, keys in ((4, 1), (8, 5)):
        assert locked(seed, clients, keys, 60).check(time_limit="20s").ok
        assert locked(seed, clients, keys, 60, stale_read=True).check(time_limit="20s", shrink=False).ok is False


def test_only_certainly_missed_writes_make_a_read_stale():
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


def test_a_raft_history_with_a_coarse_clock_is_linearizable():
    raft = dl.Raft(3, seed=1)
    raft.workload(clients=5, keys=3, until="1s")
    columns = raft.run(until="2s").history.columns
    coarse = {name: columns[name] for name in ("process", "kind", "key", "argument", "result", "status")}
    coarse |= {name: columns[name] // 0.01 for name in ("invoked", "completed")}
    assert dl.History.from_columns(coarse).check(time_limit="20s").ok
