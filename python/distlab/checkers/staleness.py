"""Stale reads: what each read of a store that returns siblings has missed, and since when."""

from __future__ import annotations

from typing import NamedTuple

from .._saved import savable
from .history import History, Operation

__all__ = ["StaleRead", "stale_reads"]


@savable
class StaleRead(NamedTuple):
    """A read that missed writes which had been answered before it began.

    Attributes
    ----------
    read : Operation
        The read.
    missed : tuple of Operation
        The writes that it should have returned, or values that replaced them; the earliest answered first.
    since : float
        How long before the read the first of them had been answered, in seconds.
    """

    read: Operation
    missed: tuple[Operation, ...]
    since: float


def stale_reads(history: History) -> list[StaleRead]:
    """Return the stale reads of a history, in its order. See :meth:`distlab.History.staleness`."""
    found = []
    for row, missed in history.native.stale():
        read, writes = history[row], sorted((history[it] for it in missed), key=lambda it: it.completed)
        found.append(StaleRead(read, tuple(writes), read.invoked - writes[0].completed))
    return found
