"""Tests that deletes do not make the many concurrent requests after an outage too costly to check."""

import random

import pytest

import distlab as dl
from support.tiers import scaled

BACKLOG = [
    *(("write", value, None, 0, 0, 1 + value / 100) for value in range(10, 40)),
    *(("cas", [value, -value], True, 0, 0, 2) for value in range(10, 40)),
    ("delete", None, None, 0, 3, 4),
]


def check(rows):
    names = ("kind", "argument", "result", "status", "invoked", "completed")
    columns = {name: [row[index] for row in rows] for index, name in enumerate(names)}
    columns |= {"process": list(range(len(rows))), "key": ["k"] * len(rows)}
    columns["status"] = [("ok", "fail", "info")[code] for code in columns["status"]]
    return dl.History.from_columns(columns).check("linearizable", "kv", states=200_000, shrink=False)


@pytest.mark.thorough
def test_a_backlog_does_not_change_the_verdict_on_the_requests_before_it():
    verdicts = set()
    for seed in range(scaled(30, 200)):
        rng, rows = random.Random(seed), [("write", 1, None, 0, 1, 2), ("read", None, 1, 0, 1, 2)]
        for value in range(2, 7):
            old, begin, status = rng.randrange(1, value), rng.uniform(1, 3), rng.choice([0, 0, 2])
            cas = ("cas", [old, value], None if status else rng.random() < 0.7)
            operation = rng.choice([cas, cas, ("write", value, None), ("read", None, old), ("delete", None, None)])
            rows.append((*operation, status, begin, float("nan") if status else begin + rng.random()))
        verdicts.add(expected := check(rows).ok)
        assert check([*rows, *((*row[:4], row[4] + 9, row[5] + 9) for row in BACKLOG)]).ok is expected, seed
    assert verdicts == {True, False}


def test_a_value_that_is_written_once_may_come_back_by_an_addition():
    rows = [("write", 2, None), ("write", 1, None), ("increment", 1, None), ("read", None, 2)]
    earlier = [(*row, 0, 2 * step, 2 * step + 1) for step, row in enumerate(rows)]
    earlier.append(("write", 5, None, 0, 2, 3))  # so that the search has a choice
    assert check(earlier).ok
    assert check([*earlier, *((*row[:4], row[4] + 9, row[5] + 9) for row in BACKLOG)]).ok is not False


def test_a_read_of_a_deleted_value_is_blamed_after_a_backlog():
    rows = [row for row in BACKLOG if row[0] == "delete" or (row[1] if row[0] == "write" else row[1][0]) < 22]
    verdict = check([*rows, ("read", None, -10, 0, 5, 6)])
    assert verdict.ok is False
    assert len(rows) in verdict.culprits


def test_an_explanation_shows_a_float_that_a_cas_wrote():
    rows = [("write", 1, None, 0, 0, 1), ("cas", [1, 2.5], True, 0, 2, 3), ("cas", [2.5, 3], False, 0, 4, 5)]
    assert "\\0" not in check(rows).reason


@pytest.mark.thorough
def test_the_timestamps_of_spanner_tell_which_delete_a_read_saw():
    store = dl.Spanner(seed=1)
    store.workload(3, rate=60, keys=4, mix={"read": 2, "update": 1, "delete": 1}, until="5s")
    store.at("1s").pause(*store.nodes, duration="3s").run(until="20s")
    assert store.history.check("strict-serializable", states=2_000_000).ok


@pytest.mark.parametrize(("last", "ok"), [(None, True), (1, False)])
@pytest.mark.parametrize("stamps", [[1, 2, 3], [1, 3, 2]])
def test_timestamps_do_not_change_the_verdict_on_a_delete(last, ok, stamps):
    accesses = [[("w", "k", 1)], [("w", "k", None)], [("r", "k", last)]]
    columns = {"process": [0, 1, 2], "kind": ["txn"] * 3, "invoked": [0, 2, 4], "completed": [1, 3, 5]}
    assert (
        dl.History.from_columns(columns | {"argument": accesses, "stamp": stamps}).check("strict-serializable").ok is ok
    )
