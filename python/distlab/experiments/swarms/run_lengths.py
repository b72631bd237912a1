"""The lengths of a swarm's runs: many short ones, and some that outlast the timers which the nodes set.

Only clusters with nodes in Python get them. The events of built-in nodes are too cheap for short runs to pay. The
timers of hosts are unknown, so their long runs are made for the usual timeouts of servers.
"""

from __future__ import annotations

import random
from typing import NamedTuple

from ... import units
from ...cluster import Cluster
from .random_plans import has_free_rate

__all__ = ["CALIBRATION_RUNS", "STANDARD", "Length", "TimeScales", "draw_length", "has_own_nodes"]

STANDARD = 10 * units.SECOND
"""The time of the repair in a run that is neither short nor long."""

CALIBRATION_RUNS = 8
"""The number of a swarm's first runs whose timers determine the lengths of the others."""

SLOW_TIMER = units.SECOND
"""The longest timer for which the short runs and the usual faults are long enough."""

MIN_TIMEOUTS, MAX_TIMEOUTS = 3, 12
"""The range of the length of a long run, as a multiple of a timer."""

MAX_EVENTS, MAX_LENGTH = 100_000, 86_400 * units.SECOND
"""The limits of a long run. Its events are estimated from the busiest of the first runs."""

EVENTS_PER_RUN = 3_000
"""The number of events that the long runs may add to the mean run, unless fewer than ``MIN_LONG_SHARE`` were long."""

MIN_LONG_SHARE, MAX_LONG_SHARE = 0.05, 0.5

STANDARD_SHARE = 0.1
"""The share of the other runs that are not short."""

MIN_REQUESTS = 20
"""The number of requests for which a short run leaves time."""

SHORT_SECONDS = {"random": (1.5, 3), "dense": (1, 2), "late": (2, 6), "triggered": (2, 6)}
"""The range of the lengths of short runs. An adversary sends fewer requests than the workload, so its time is cheap."""

SHORT_STEPS = (400, 1_400)
"""The same for ``"untimed"``, whose cost does not depend on the time."""


class TimeScales(NamedTuple):
    """The swarm's knowledge of its system. It has no timers until the first runs have shown some slow ones."""

    is_fixed: bool = True  # whether the caller has chosen the length of the runs
    slow_timers: tuple[int, ...] = ()  # in nanoseconds
    events_per_second: float = 0.0


class Length(NamedTuple):
    """The time of a run's repair, the timer that its faults must outlast, and the number of its untimed steps."""

    until_ns: int
    timer_ns: int = 0
    steps: int | None = None


def has_own_nodes(cluster: Cluster) -> bool:
    """Return whether a cluster has instances of ``dl.Node``."""
    return not cluster._forks_by_replay and bool(cluster._view.python_nodes())


def draw_length(cluster: Cluster, strategy: str, until_ns: int, scales: TimeScales) -> Length:
    """Return the length of the run of a cluster's seed."""
    if (scales.is_fixed and not scales.slow_timers) or not has_own_nodes(cluster):
        return Length(until_ns)
    rng = random.Random(f"length {cluster.seed}")
    if scales.slow_timers and strategy != "untimed" and (long := _long(rng, until_ns, scales)):
        return long
    if scales.is_fixed or rng.random() < STANDARD_SHARE or _has_own_timeline(cluster):
        return Length(until_ns)
    if strategy == "untimed":
        return Length(until_ns, steps=int(rng.uniform(*SHORT_STEPS)))
    rate = (cluster.tolerance.load or {}).get("rate") or MIN_REQUESTS
    seconds = max(rng.uniform(*SHORT_SECONDS[strategy]), MIN_REQUESTS / rate)
    return Length(min(round(10 * seconds) * units.SECOND // 10, until_ns))


def _long(rng: random.Random, until_ns: int, scales: TimeScales) -> Length | None:
    """Return a length that fits one of the slow timers. The more such a run costs, the more often return None."""
    events_per_ns = max(scales.events_per_second, 1.0) / units.SECOND
    longest = until_ns if scales.is_fixed else max(min(int(MAX_EVENTS / events_per_ns), MAX_LENGTH), until_ns)
    if not (timers := [timer for timer in scales.slow_timers if MIN_TIMEOUTS * timer <= longest]):
        return None
    timer = timers[int(rng.random() * len(timers))]
    length = min(max(timer * round(rng.uniform(MIN_TIMEOUTS, MAX_TIMEOUTS)), until_ns), longest)
    share = EVENTS_PER_RUN / max((length - until_ns) * events_per_ns, 1.0)
    return Length(length, timer) if rng.random() < min(max(share, MIN_LONG_SHARE), MAX_LONG_SHARE) else None


def _has_own_timeline(cluster: Cluster) -> bool:
    """Return whether the user has chosen the times of requests, calls or faults, which a short run would miss."""
    load = cluster.tolerance.load or {}
    if load.keys() & {"limit", "trace", "think"} or not isinstance(load.get("rate"), int | float | None):
        return True
    has_own_rates = any(not (isinstance(hazard, str) or has_free_rate(hazard)) for hazard in cluster.tolerance.hazards)
    return bool(has_own_events(cluster) or cluster._view.now_ns or has_own_rates)


def has_own_events(cluster: Cluster) -> bool:
    """Return whether the user has started a workload, or has scheduled calls or faults."""
    return bool(cluster._loaded or cluster._scheduled or any(call.faults for call in cluster._journal.calls))
