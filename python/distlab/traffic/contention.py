"""Detects the contention for cores and workers in logged durations, and removes it.

Under processor sharing, each of n requests on c cores runs at the speed min(1, c / n), whose integral is its work.
That work is independent of the number of requests in progress at its arrival, so a dependence shows contention.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping
from typing import Any

import numpy as np
from numpy.typing import NDArray

from .. import units
from ..errors import ParameterError
from .labels import indices

Seconds = NDArray[np.float64]
Mask = NDArray[np.bool_]

MATERIAL = 0.05
"""The share of the mean work above which an effect causes a warning or an error."""

MIN_GROUP, MIN_STANDARD_ERRORS = 15, 3.3
"""The size of two groups of requests, and the difference between their means, from which it is not due to chance."""

MISS_ROUNDS = 8
"""The iterations that estimate when cache misses leave the cores."""


class Overlaps:
    """The intervals, in nanoseconds, that the requests of a trace with costs have spent in their servers."""

    def __init__(self, trace: Any, by: str | None = None) -> None:
        if by is not None and not trace._distinct(by):
            raise ParameterError("by", by, f"a column of the trace; read the servers' names with {by[:-1]}=")
        self.requests = trace
        # Reading with speed= has scaled the times, but not the durations.
        self.times = np.rint(trace._nanoseconds * trace._speed).astype(np.int64)
        latencies = trace._durations_ns()
        self.ends = self.times if trace._has_end_times else self.times + latencies
        # The part of a latency beyond the cost was spent earlier, as in the queue of a proxy.
        self.starts = self.ends - np.rint(trace.costs * units.SECOND).astype(np.int64)
        server = np.zeros(len(trace), np.uint32) if by is None else indices(getattr(trace, f"_{by}"))
        order = np.lexsort((self.starts, server))
        self.servers = np.split(order, np.flatnonzero(np.diff(server[order])) + 1)  # the rows of each, by start
        self.held = np.zeros(len(trace), np.int64)  # the requests that each one finds in its server
        for rows in self.servers:
            starts, ends = self.starts[rows], np.sort(np.maximum(self.ends[rows], self.starts[rows] + 1))
            self.held[rows] = np.searchsorted(starts, starts) - np.searchsorted(ends, starts, "right")

    def excess(self, samples: Seconds, is_chosen: Mask) -> float:
        """Return the mean of the chosen requests' samples minus that of the quietest arrivals; 0 if not significant."""
        held = self.held[is_chosen]
        is_quiet = held <= np.quantile(held, 0.25)
        quiet, busy, mean = int(is_quiet.sum()), int((~is_quiet).sum()), float(samples.mean())
        if min(quiet, busy) < MIN_GROUP or not mean:
            return 0.0
        logs = np.log(samples / mean + 0.1)  # a heavy tail would hide the difference; samples may be 0
        shift = logs[is_quiet].mean() - logs.mean()
        if abs(shift) <= MIN_STANDARD_ERRORS * logs.std() * math.sqrt(busy / quiet / len(logs)):
            return 0.0
        # Outliers exaggerate the arithmetic difference, and short requests in a queue the geometric one.
        return float(np.median([0, mean - samples[is_quiet].mean(), -mean * math.expm1(shift)]))

    def cpu_times(self, cores: int, workers: int | None, is_chosen: Mask) -> tuple[Seconds, list[str]]:
        """Return the work of the chosen requests, and doubts about it. Other successful requests are cache misses."""
        starts, is_miss = self.starts.copy(), (self.requests._statuses == 0) & ~is_chosen
        for rows in self.servers if workers else ():
            waiting = rows[workers:]  # in a FIFO queue, the k-th of these gets its worker at the k-th departure
            starts[waiting] = np.clip(np.sort(self.ends[rows])[: len(waiting)], starts[waiting], self.ends[waiting])
        work = self._integrated(starts, self.ends, cores, is_miss)[is_chosen]
        self._check_resolution(cores, mean := float(work.mean()))
        doubts = []
        if abs(excess := self.excess(work, is_chosen)) > MATERIAL / 2 * mean:  # it shows about half of the error
            doubts.append(
                f"the log does not fit cores={cores}: the mean work is {units.duration_text(mean)}, but "
                f"{units.duration_text(mean - excess)} for requests that arrive at a quiet server. Give by= for "
                "several servers, workers= for a queue, and the right logged_at=. The log must have all requests, "
                "and they must not wait for a disk or a backend"
            )
        if not is_chosen.all():
            alone = self._integrated(starts, np.where(is_chosen, self.ends, starts), cores, np.zeros_like(is_miss))
            if (most := float(alone[is_chosen].mean())) > (1 + MATERIAL) * mean:
                doubts.append(
                    f"the log does not tell when {'cache misses' if is_miss.any() else 'failed requests'} used the "
                    f"cores. The mean work is estimated at {units.duration_text(mean)}, but may be up to "
                    f"{units.duration_text(most)}, and its quantiles are less certain. Use a quieter log"
                )
        return work, doubts

    def _integrated(self, starts: NDArray[np.int64], ends: NDArray[np.int64], cores: int, is_miss: Mask) -> Seconds:
        """Return the integral of each request's speed."""
        is_hit = (self.requests._statuses == 0) & ~is_miss
        left, work = np.where(is_miss, starts, ends), np.zeros(len(starts))
        for _ in range(MISS_ROUNDS if is_miss.any() else 1):
            mean = work[is_hit].mean()
            for rows in self.servers:
                events = np.concatenate((starts[rows], left[rows]))
                order = np.argsort(events, kind="stable")
                running = np.cumsum(np.where(order < len(rows), 1, -1), dtype=np.int64)[:-1]
                served = np.zeros(len(events))  # the integral up to each event
                served[order[1:]] = np.cumsum(np.diff(events[order]) * (cores / np.maximum(running, cores)))
                before, after = np.split(served, 2)
                work[rows] = after - before
                # A miss works like an average hit, and then waits for the backend without a core.
                left[rows[is_miss[rows]]] = np.interp(before[is_miss[rows]] + mean, served[order], events[order])
            left = np.maximum(left, starts)
        return work / units.SECOND

    def _check_resolution(self, cores: int, mean: float) -> None:
        """Refuse timestamps that are too coarse to tell which requests overlap."""
        gaps = (np.diff(np.sort(times)) for times in (self.times, self.ends))
        # Evenly spaced times of which none repeats are those of a load generator, and exact.
        tick = units.seconds(max([self.requests._spread, *(int(np.gcd.reduce(own)) for own in gaps if not own.all())]))
        if tick > mean:
            allowed = f"None, since times that are rounded to {units.duration_text(tick)} do not show the overlaps"
            raise ParameterError("cores", cores, f"{allowed} of shorter requests; log more exact times")


def refuse_contention(work: Any, parallelism: Iterable[int]) -> None:
    """Refuse a pool's ``work`` if it has contention that its servers, with these cores or workers, would add again."""
    fewest = min(parallelism, default=math.inf)
    for own in work.values() if isinstance(work, Mapping) else [work]:
        share, most_held = getattr(own, "_contention", (0, 0))
        if fewest <= most_held:
            problem = (
                f"it is from logged requests that overlap, and {share:.0%} or more of it is contention, which this "
                "pool would add again. Give own_work() the cores= of the logged server, use a quieter log, or confirm "
                "with dl.Empirical(work.samples)"
            )
            raise ParameterError("work", own, "service times without contention", problem)


def refuse_contended_costs(trace: Any, cores: int) -> None:
    """Refuse logged durations that have contention which a replay on servers with these cores would add again."""
    overlaps, costs = Overlaps(trace), trace.costs
    if cores <= overlaps.held.max() and overlaps.excess(costs, np.ones(len(costs), bool)) > MATERIAL * costs.mean():
        problem = (
            "the logged durations include the contention of requests that overlap, which this pool would add again. "
            "Give it work=trace.own_work(cores=...), or confirm with cost='trace'"
        )
        raise ParameterError("cost", None, "'trace', or a pool with its own work", problem)
