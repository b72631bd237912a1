"""The facts of a run that its history carries, and tests of whether a selection or an export has lost some."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from ..measure.statuses import STATUS
from ._history_sources import READS

if TYPE_CHECKING:
    from ..measure.caveats import Caveat
    from .history import History

__all__ = ["RunFacts", "has_siblings", "lacks_writes"]

SAMPLE_ROWS = 100

_NAMED_OR_READ = ("write", "cas", "txn", "append", "enqueue", "query", *READS)


class RunFacts(NamedTuple):
    """Everything besides the operations that statistics and verdicts depend on. Pickles store the fields by name."""

    initial: Any = None  # the value of registers before the first write
    spec: str | type | None = None  # the default sequential specification
    now: float | None = None  # the time until which unanswered requests have waited, in seconds; None if unknown
    changes: tuple[float, ...] | None = None  # the times of faults and similar events, in seconds; None if unknown
    warm: float = -math.inf  # the time until which caches were filling, in seconds
    begin: float | None = None  # the time in seconds at which statistics begin; None if the operations show it
    settled: tuple[Any, ...] | None = None  # for a selection: the Settling of all operations of the run
    unknown_start: str | None = None  # the reason why the initial state is not known, if it is not
    lacks_writes: bool = False  # whether it is a selection without writes that its operations may have seen
    missing_data: str | None = None  # the operations that are missing, if any; the history cannot be checked then
    doubt: str | None = None  # the reason why its source has two readings, if it has; it cannot be checked then
    latency_doubt: str | None = None  # the reason why its latencies are not known, although its order is
    is_sharded: bool = False  # whether the keys are in several stores, each of which counts its own fencing tokens
    promise: str | None = None  # the consistency model of the system's fault model
    advice: str = ""  # says what to check instead, if the system does not promise linearizability
    caveats: tuple[Caveat, ...] = ()  # of its figures, other than those that the latencies show


def lacks_writes(part: Mapping[str, Any], whole: Mapping[str, Any]) -> bool:
    """Return whether some rows of a history may have seen a change that only its other rows made."""
    unexplained = _values(part, "r") - _values(part, "w")
    if unexplained and not unexplained.isdisjoint(_values(whole, "w")):
        return True
    # No result names a delete, an increment or a release, so any earlier one of the same key may have been seen.
    end, keys = np.nanmax(part["completed"], initial=-np.inf), set(map(str, part["key"]))
    return not keys.isdisjoint(_unnamed_changes(whole, end) - _unnamed_changes(part, end))


def _unnamed_changes(columns: Mapping[str, Any], end: float) -> Counter[str]:
    """Count by key the changes before ``end`` that leave no value by which a read would show them."""
    rows = zip(_rows(columns), columns["invoked"], strict=True)
    return Counter(
        str(key)
        for (status, kind, key, _, _), invoked in rows
        if kind not in _NAMED_OR_READ and status != STATUS.index("fail") and invoked <= end
    )


def _values(columns: Mapping[str, Any], access: str) -> set[tuple[str, str]]:
    """Return the keys and values that were read (``"r"``) or written (``"w"``), as text."""
    found: set[tuple[str, str]] = set()
    for status, *op in _rows(columns):
        if status != STATUS.index("fail"):
            for kind, key, value in _accesses(*op):
                if (kind == "r") == (access == "r") and value is not None:
                    # A read of siblings or of a list returns several written values.
                    items = value if kind == "r" and isinstance(value, list) else []
                    found.update((str(key), str(it)) for it in (value, *items))
    return found


def _rows(columns: Mapping[str, Any]) -> Iterator[tuple[Any, ...]]:
    return zip(*(columns[name] for name in ("status", "kind", "key", "argument", "result")), strict=True)


def _accesses(kind: str, key: Any, argument: Any, result: Any) -> list[Any]:
    """Return an operation in the form of a transaction's accesses."""
    if kind == "txn":
        return list(argument or ())
    if kind == "cas" and isinstance(argument, list | tuple) and len(argument) == 2:
        return [("r", key, argument[0]), ("w", key, argument[1])]
    if kind in ("read", "peek", "dequeue"):
        return [("r", key, result)]
    return [("w", key, argument)] if kind in ("write", "append", "enqueue") else []


def has_siblings(history: History) -> bool:
    """Return whether a history was exported from a multi-value store. Exports do not record the specification."""
    if history._facts.now is not None or history._questions is None:
        return False
    sample = history._part(list(range(min(len(history), SAMPLE_ROWS))))  # the columns of a long log are expensive
    return _returns_siblings(sample.columns) and _returns_siblings(history.columns)


def _returns_siblings(columns: Mapping[str, Any]) -> bool:
    """Return whether even the writes return lists, which are the values that they replace."""
    return STATUS.index("ok") in columns["status"] and all(
        kind in ("read", "write", "delete") and (status != STATUS.index("ok") or isinstance(result, list))
        for status, kind, _, _, result in _rows(columns)
    )
