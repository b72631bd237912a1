"""The proof of serializability by the order of timestamps."""

from __future__ import annotations

import random
from typing import Any

import pytest

import distlab as dl
from distlab.checkers.stamps import in_real_time_order


def stamped(*transactions: Any, column: str = "argument") -> dl.History:
    rows = range(len(transactions))
    times = {"invoked": [2 * it for it in rows], "completed": [2 * it + 1 for it in rows], "stamp": list(rows)}
    return dl.History.from_columns({"process": list(rows), "kind": ["txn"] * len(rows), column: transactions, **times})


@pytest.mark.parametrize("column", ["argument", "result"])
@pytest.mark.parametrize("read", ["r", "read", "R"])
def test_reads_are_checked_under_every_name_and_in_either_column(read: str, column: str) -> None:
    wrong, right = (stamped([("w", "x", 1)], [(read, "x", value)], column=column) for value in (7, 1))
    assert wrong.check("serializable").ok is False
    assert right.check("serializable").algorithm == "order of timestamps"


def test_keys_may_be_lists_and_a_read_may_lack_its_value() -> None:
    verdict = stamped([("w", [1, 2], 1)], [("r", [1, 2], 1), ("r", "y")]).check("serializable")
    assert (verdict.ok, verdict.algorithm) == (True, "order of timestamps")


def test_a_short_column_of_timestamps_is_refused() -> None:
    history = dl.History({**stamped([("w", "x", 1)], [("r", "x", 1)]).columns, "stamp": [1]})
    with pytest.raises(dl.HistoryError, match="stamp: expected 2 rows, as in the column process, got 1"):
        history.check("serializable")


def timed(*transactions: tuple[int, int, int, Any]) -> dl.History:
    """Return the history of transactions that are given as (invoked, completed, timestamp, accesses)."""
    columns = dict(
        zip(("invoked", "completed", "stamp", "argument"), map(list, zip(*transactions, strict=True)), strict=True)
    )
    return dl.History.from_columns(
        {"process": list(range(len(transactions))), "kind": ["txn"] * len(transactions), **columns}
    )


def test_a_read_with_an_early_timestamp_takes_its_place_in_real_time() -> None:
    history = timed((0, 1, 1, [("w", "x", 1)]), (2, 3, 2, [("w", "y", 1)]), (4, 5, 1, [("r", "x", 1)]))
    verdict = history.check("strict-serializable")
    assert (verdict.ok, verdict.algorithm, verdict.order) == (True, "order of timestamps", (0, 1, 2))


@pytest.mark.parametrize("model", ["strict-serializable", "strong-snapshot-isolation"])
def test_timestamps_do_not_excuse_a_stale_read(model: str) -> None:
    history = timed((0, 1, 1, [("w", "x", 1)]), (2, 3, 2, [("w", "x", 2)]), (4, 5, 1, [("r", "x", 1)]))
    assert (history.check("serializable").ok, history.check(model).ok) == (True, False)


@pytest.mark.parametrize("seed", range(4))
def test_a_proof_by_timestamps_agrees_with_the_search(seed: int) -> None:
    generator, proofs = random.Random(seed), 0
    for _ in range(100):
        store, transactions = {}, []
        for stamp in range(1, 6):
            accesses = []
            for key in generator.sample("xyz", generator.randint(1, 2)):
                if generator.random() < 0.5:
                    store[key] = stamp
                accesses.append(("w" if store.get(key) == stamp else "r", key, store.get(key)))
            invoked = stamp + generator.randint(0, 5)
            transactions.append((invoked, invoked + generator.randint(0, 4), stamp, accesses))
        history = timed(*transactions)
        if in_real_time_order(history) is not None:
            proofs += 1
            assert dl.History({**history.columns, "stamp": None}).check("strict-serializable").ok is not False
    assert 10 < proofs < 90


def test_an_overloaded_spanner_is_checked_without_a_search() -> None:
    spanner = dl.Spanner(4, hardware="datacenter", seed=1).run_for("1s")
    spanner.workload(rate=10_000, limit=600)
    verdict = spanner.run_for("5s").history.check(time_limit="5s")
    assert (verdict.ok, verdict.model, verdict.algorithm) == (True, "strict-serializable", "order of timestamps")
