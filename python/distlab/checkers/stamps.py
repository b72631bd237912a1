"""Transactions with timestamps: an order of all of them that only needs to be tried."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import numpy as np

from ._history_columns import NO_STAMP

if TYPE_CHECKING:
    from .history import History

__all__ = ["SERIAL", "in_order"]

SERIAL = (
    "serializable",
    "snapshot-isolation",
    "prefix",
    "causal-cerone",
    "read-atomic",
    "monotonic-atomic-view",
    "read-committed",
)
"""The models of which one order of all transactions is a proof, whatever their processes and times are."""


def in_order(history: History) -> tuple[int, ...] | None:
    """Return the rows by timestamp, if every read then finds what was written last; None if not, or without stamps.

    Takes O(n log n), where a search may take for ever: values that repeat, such as balances, do not say who wrote them.
    """
    stamps, columns = history._stamps, history.columns
    if stamps is None:
        return None
    done = np.flatnonzero(columns["status"] == 0)
    accesses = columns["argument"]
    if (stamps[done] == NO_STAMP).any() or any(columns["kind"][row] != "txn" for row in done.tolist()):
        return None
    reads_only = np.array([all(it[0] == "r" for it in accesses[row]) for row in done.tolist()], np.bool_)
    # A read at some time sees what was written at that time.
    order = tuple(done[np.lexsort((reads_only, stamps[done]))].tolist())
    held: dict[Any, Any] = {}
    for row in order:
        for kind, key, value in accesses[row]:
            if kind == "r":
                found = held.get(key, history.initial)
                if not _same(found, value) and not (value is None and key not in held):
                    return None
            elif kind == "append":
                held[key] = [*(held.get(key, history.initial) or ()), value]
            else:
                held[key] = value
    return order


def _same(one: Any, other: Any) -> bool:
    """Whether two values are the same; True is not 1."""
    if isinstance(one, list | tuple) and isinstance(other, list | tuple):
        return len(one) == len(other) and all(map(_same, one, other))
    return type(one) is type(other) and bool(one == other)
