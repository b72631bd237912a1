"""The proof of serializability by the order of timestamps."""

from __future__ import annotations

from typing import Any

import pytest

import distlab as dl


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
