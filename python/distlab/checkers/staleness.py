"""Stale reads of multi-value stores: the writes that each read missed, and their age."""

from __future__ import annotations

from typing import NamedTuple

from .._compat._saved import savable
from .history import History, Operation

__all__ = ["StaleRead", "stale_reads"]


@savable
class StaleRead(NamedTuple):
    """A read that missed writes which had completed before it began.

    Attributes
    ----------
    read : Operation
        The read.
    missed : tuple of Operation
        The writes whose values, or replacements of them, it should have returned, in order of completion.
    since : float
        The time from the completion of the first missed write to the start of the read, in seconds.
    """

    read: Operation
    missed: tuple[Operation, ...]
    since: float


def stale_reads(history: History) -> list[StaleRead]:
    """Return the stale reads of a history, in its order. See :meth:`distlab.History.staleness`."""
    history._require_one_reading()
    found = []
    for row, missed in history.native.stale():
        read, writes = history[row], sorted((history[it] for it in missed), key=lambda it: it.completed)
        found.append(StaleRead(read, tuple(writes), read.invoked - writes[0].completed))
    return found
