"""Finds the time until which the caches of a pool were filling, which latencies alone often do not show."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from ... import units
from ..._support._steady_state import MIN_SAMPLES

if TYPE_CHECKING:
    from .measurements import Measured

Mask = NDArray[np.bool_]

NEGLIGIBLE = 0.001
"""A cache counts as warm once cold misses are a smaller share of all later requests."""


def warm_time(pool: Measured) -> float:
    """Return the time in seconds at which the cold misses of a pool's first servers end; -inf without any.

    A cold miss is the first request for a key at a server whose cache has not been full yet, nor lived for its ttl.
    """
    settings = pool._settings
    if settings.cache is None or pool._is_warmed:
        return -math.inf
    now, known = pool._world.now, pool._final_warm_time
    conditions = (settings, len(pool._world.fault_log() or ()))  # a wipe deletes logs
    if known is not None and known[0] <= now and known[1] == conditions:
        return known[2]
    time, is_final = _read_warm_time(pool)
    if is_final:
        pool._final_warm_time = (now, conditions, time)
    return time


def _read_warm_time(pool: Measured) -> tuple[float, bool]:
    """Return the warm time, and whether it is final: the rest of the run cannot change it, and need not be read."""
    settings, history, is_final = pool._settings, pool._world.history(), True
    if settings.cache is None or len(history["key"]) < MIN_SAMPLES:  # model checking reads many short histories
        return -math.inf, False
    numbers: dict[Any, int] = {}
    codes = (numbers.setdefault(key, len(numbers)) if isinstance(key, str | int) else -1 for key in history["key"])
    keys = np.fromiter(codes, np.int64)
    has_backend = bool(settings.backends or settings.logic)  # without one, every request fills the cache
    is_read = np.array([kind == "read" or not has_backend for kind in history["kinds"]], np.bool_)[history["kind"]]
    times, is_cold = [np.zeros(0, np.int64)], [np.zeros(0, np.bool_)]
    for server in settings.work:
        visits = pool._rows(server, "visits")
        if pool._added_ns.get(server) or not len(visits):  # a later server is a change, whose effects are kept
            is_final &= bool(pool._added_ns.get(server))
            continue
        op, _, started, _ = visits[np.argsort(visits[:, 2], kind="stable")].T
        is_young = started - started[0] < (settings.ttl or math.inf) * units.SECOND
        times.append(started)
        misses, was_full = _cold_misses(keys[op], is_read[op] & (keys[op] >= 0), settings.cache)
        is_cold.append(misses & is_young)
        # The requests that are still in service began recently, and come after the first half.
        is_final &= bool((was_full | ~is_young)[len(op) // 2])
    order = np.argsort(time := np.concatenate(times), kind="stable")
    cold = np.flatnonzero(np.concatenate(is_cold)[order])
    if len(cold) and cold[-1] > len(order) / 2:  # rare keys would prolong the warm-up without end
        cold, is_final = cold[np.arange(len(cold), 0, -1) > NEGLIGIBLE * len(order) / 4], False
    return units.seconds(int(time[order[cold[-1]]]) + 1) if len(cold) else -math.inf, is_final


def _cold_misses(keys: NDArray[np.int64], is_read: NDArray[np.bool_], capacity: int) -> tuple[Mask, Mask]:
    """Return which requests of one server are the first for their key until its cache is full, and which come later.

    Writes invalidate.
    """
    order = np.argsort(keys, kind="stable")
    is_first, growth = np.empty(len(keys), np.bool_), np.empty(len(keys), np.int64)
    is_first[order] = np.diff(keys[order], prepend=-2) != 0
    growth[order] = is_read[order].astype(np.int64) - (np.roll(is_read[order], 1) & ~is_first[order])
    was_full = np.maximum.accumulate(np.cumsum(growth) - growth) >= capacity
    return np.asarray(is_first & is_read & ~was_full), np.asarray(was_full)
