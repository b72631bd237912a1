"""Finds the time until which the caches of a pool were filling, which latencies alone often do not show."""

from __future__ import annotations

import math
from array import array
from bisect import insort
from itertools import pairwise
from typing import TYPE_CHECKING

from ... import units
from ...measure.steady_state import MIN_SAMPLES

if TYPE_CHECKING:
    from .measurements import Measured

NEGLIGIBLE = 0.001
"""A cache counts as warm once cold misses are a smaller share of all later requests."""

_BATCH = 4096
"""The number of requests whose keys are read at once. Most caches are full after a few batches."""


def warm_time(pool: Measured) -> float:
    """Return the time in seconds at which the cold misses of a pool's first servers end; -inf without any.

    A cold miss is the first request for a key at a server whose cache has not been full yet, nor lived for its ttl.
    """
    settings = pool._settings
    if settings.cache is None or pool._is_warmed or pool._world.op_count() < MIN_SAMPLES:
        return -math.inf
    faults = pool._world.fault_log()  # a wipe deletes logs, and without this record any event may have been one
    conditions = (settings, pool._world.events if faults is None else len(faults))
    # It is taken away while it changes, so that Ctrl+C leaves nothing that is half read.
    filling, pool._filling = pool._filling, None
    if filling is None or filling.conditions != conditions or filling.read_ns > pool._world.now:
        filling = Filling(pool, conditions)
    filling.read(pool)
    pool._filling = filling
    return filling.end(pool._counter("served"))


class Filling:
    """The cold misses of a pool so far. Each request is read once, so frequent summaries cost linear time."""

    def __init__(self, pool: Measured, conditions: object) -> None:
        self.conditions, self.read_ns, self._ops = conditions, 0, 0
        # A later server is a change, whose effects are kept.
        self._caches = {server: _Cache() for server in pool._settings.work if not pool._added_ns.get(server)}

    def read(self, pool: Measured) -> None:
        """Read the requests that have ended since the last call, and before the present instant."""
        # A long run is read in parts, which need less memory. Most caches are warm after the first.
        span, count = pool._world.now - self.read_ns, 64 if pool._world.op_count() - self._ops > 1 << 16 else 1
        edges, self._ops = [self.read_ns + span * index // count for index in range(count + 1)], pool._world.op_count()
        for server, cache in self._caches.items():
            for window in pairwise(edges):
                if cache.is_warm:
                    break
                visits = pool._rows(server, "visits", time=window)
                for first in range(0, len(visits), _BATCH):
                    if not cache.is_warm:
                        cache.add(pool, *visits[first : first + _BATCH, [0, 2]].T.tolist())
        self.read_ns = pool._world.now

    def end(self, served: dict[str, int]) -> float:
        """Return the time in seconds just after the last cold miss that matters; -inf without one."""
        caches, ignored = self._caches.items(), 0
        if any(cache.last_cold > served[server] / 2 for server, cache in caches):
            # Rare keys would prolong the warm-up without end.
            ignored = int(NEGLIGIBLE * sum(served[server] for server, _ in caches) / 4)
        latest = sorted(time for _, cache in caches for time in cache.cold_ns[-ignored - 1 :])
        return units.seconds(latest[-ignored - 1] + 1) if len(latest) > ignored else -math.inf


class _Cache:
    """Follows the cache of one server until it is full or has lived for its ttl."""

    def __init__(self) -> None:
        self.is_warm = False
        self.cold_ns = array("q")  # the times of the cold misses, in order
        self.last_cold = 0  # the number of requests before the last of them
        self._count = self._size = 0
        self._expiry_ns = math.inf
        self._is_cached: dict[object, bool] = {}

    def add(self, pool: Measured, ops: list[int], started_ns: list[int]) -> None:
        """Add requests in the order of their end. Writes invalidate."""
        settings = pool._settings
        has_backend = bool(settings.backends or settings.logic)  # without one, every request fills the cache
        if not self._count and settings.ttl:
            self._expiry_ns = started_ns[0] + settings.ttl * units.SECOND
        for (key, is_read), time_ns in zip(pool._world.request_keys(ops), started_ns, strict=True):
            if self._size == settings.cache or time_ns >= self._expiry_ns:
                self.is_warm, self._is_cached = True, {}
                return
            if isinstance(key, str | int):
                fills = is_read or not has_backend
                if fills and key not in self._is_cached:
                    insort(self.cold_ns, time_ns)
                    self.last_cold = self._count
                self._size += fills - self._is_cached.get(key, False)
                self._is_cached[key] = fills
            self._count += 1
