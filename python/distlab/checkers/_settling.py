"""Finds the time at which the latencies of a run are steady, without taking a fault for its warm-up."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np

from .._steady_state import MIN_SAMPLES, warm_up
from ._history_columns import STATUS

__all__ = ["Settling", "settling"]


class Settling(NamedTuple):
    """The time in seconds from which requests are steady: -inf without a warm-up, or inf, with a reason, if never."""

    start: float = -math.inf
    reason: str = ""


def settling(operations: Mapping[str, Any], changes: Sequence[float]) -> Settling:
    """Analyse operations in the order of their requests. ``changes`` has the times of faults and similar events.

    The warm-up is sought before the first change, and an overload after the last one.
    """
    invoked, latency, status = (np.asarray(operations[name]) for name in ("invoked", "latency", "status"))
    answered = ~np.isnan(latency)
    if answered.sum() < MIN_SAMPLES:
        return Settling()
    last_request = invoked.max()
    during = [time for time in changes if time <= last_request]
    is_final = answered & (invoked >= max(during, default=-math.inf))
    final = latency[is_final]
    found = warm_up(final)
    if len(final) >= MIN_SAMPLES:
        quarter = len(final) // 4
        is_rising = final[: found.count or quarter].mean() < final[-quarter:].mean()
        # Queues fill ever more slowly, so a plateau proves little unless it is much longer than the rise.
        if is_rising and (not found.is_steady or found.count > quarter):
            return Settling(math.inf, "latency rises for much of the run (overloaded, or too short)")
        if is_rising and found.count and np.mean(status[is_final][-quarter:] == STATUS.index("info")) > 0.5:
            return Settling(math.inf, "latency rose until requests timed out (overloaded)")
        if not found.is_steady and not during:
            return Settling(math.inf, "latency falls late in the run (the run is too short)")
    if changes:
        is_affected = np.logical_or.accumulate((invoked + latency)[answered] >= min(changes))
        found = warm_up(latency[answered][~is_affected])
    return Settling(float(invoked[answered][found.count])) if found.count else Settling()
