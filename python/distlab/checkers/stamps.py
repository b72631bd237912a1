"""Prove that transactions are serializable by the order of their timestamps."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ._history_columns import NO_STAMP

if TYPE_CHECKING:
    from .history import History

__all__ = ["SERIAL", "in_order"]

SERIAL = (
    "serializable",
    "repeatable-read",
    "snapshot-isolation",
    "prefix",
    "causal-cerone",
    "read-atomic",
    "monotonic-atomic-view",
    "read-committed",
    "read-uncommitted",
)
"""The models that every serial order satisfies, regardless of the processes and times of the transactions."""


def in_order(history: History) -> tuple[int, ...] | None:
    """Return the committed rows in timestamp order if that is a valid serial order, and otherwise None.

    Takes O(n log n), while a search for an order can take exponential time if values repeat, as balances do.
    """
    if history._stamps is None:
        return None
    stamps = [None if it == NO_STAMP else it for it in history._stamps.tolist()]
    order = history._for_spec(None).native.serial_order(stamps)
    return None if order is None else tuple(order)
