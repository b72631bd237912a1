"""The facts of a run that its history carries, so that a copy or a selection gives the same answers."""

from __future__ import annotations

import math
from typing import Any, NamedTuple

__all__ = ["RunFacts"]


class RunFacts(NamedTuple):
    """Everything besides the operations that statistics and verdicts depend on. Pickles store the fields by name."""

    initial: Any = None  # the value of registers before the first write
    spec: str | type | None = None  # the default sequential specification
    now: float | None = None  # the time until which unanswered requests have waited, in seconds; None if unknown
    changes: tuple[float, ...] | None = None  # the times of faults and similar events, in seconds; None if unknown
    warm: float = -math.inf  # the time until which caches were filling, in seconds
    settled: tuple[Any, ...] | None = None  # for a selection: the Settling of all operations of the run
    unknown_start: str | None = None  # the reason why the initial state is not known, if it is not
    missing_data: str | None = None  # the operations that are missing, if any; the history cannot be checked then
    is_sharded: bool = False  # whether the keys are in several stores, each of which counts its own fencing tokens
