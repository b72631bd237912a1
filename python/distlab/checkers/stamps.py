"""Prove that transactions are serializable by the order of their timestamps."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ._history_columns import NO_STAMP

if TYPE_CHECKING:
    from .history import History

__all__ = ["SERIAL", "in_order", "in_real_time_order", "with_tombstones"]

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


def in_real_time_order(history: History) -> tuple[int, ...] | None:
    """Return a valid serial order that respects real time, and in which conflicts have the order of their timestamps.

    Each transaction takes effect as early as its invocation and its earlier conflicts allow. The result is None if that
    is after its response. Timestamps alone are not enough, since a read may have that of the last write it sees.
    """
    if (order := in_order(history)) is None:
        return None
    native = history._for_spec(None).native
    numbers, accesses = native.numbers(), native.columns().get("accesses", ())
    invoked, completed = numbers["invoked_index"].tolist(), numbers["completed_index"].tolist()
    written: dict[str, int] = {}  # by key, the position among the events at which it was last written
    accessed: dict[str, int] = {}
    positions = {}
    for row in order:
        keys = [(repr(key), kind != "r") for kind, key, *_ in accesses[row]]
        position = max([invoked[row], *((accessed if writes else written).get(key, 0) for key, writes in keys)])
        if position >= completed[row]:
            return None
        for key, writes in keys:
            accessed[key] = max(accessed.get(key, 0), position)
            if writes:
                written[key] = position
        positions[row] = position
    return tuple(sorted(order, key=positions.__getitem__))


def with_tombstones(history: History) -> History | None:
    """Return the history in which each delete writes a value of its own, or None without timestamps or deletes.

    A read of None sees the last delete in timestamp order, which spares a search over all deletes. A valid order of
    the result is valid for ``history`` too, but a violation proves nothing.
    """
    if history._stamps is None or history.initial is not None or set(history.columns["kind"]) != {"txn"}:
        return None
    columns, stamps = history._parts()["columns"], history._stamps.tolist()
    accesses = [list(accesses or ()) for accesses in columns["argument"]]
    rows = [row for row, stamp in enumerate(stamps) if stamp != NO_STAMP and columns["status"][row] == 0]
    tombstones: dict[str, str] = {}
    for row in sorted(rows, key=lambda row: (stamps[row], all(access[0] == "r" for access in accesses[row]))):
        for index, (kind, key, value) in enumerate(accesses[row]):
            if kind not in ("r", "w") or isinstance(value, list) or str(value).startswith("deleted by"):
                return None
            if value is None:
                if kind == "w":
                    tombstones[repr(key)] = f"deleted by {row}.{index}"
                accesses[row][index] = kind, key, tombstones.get(repr(key))
    return type(history)(columns | {"argument": accesses}) if tombstones else None
