"""Measures one closed loop on a fork: its throughput, its latency, and the utilization of each resource.

Lengths are counted in requests and events, never in seconds, so that they suit costs of any scale.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import TYPE_CHECKING, NamedTuple

import numpy as np
from numpy.typing import NDArray

from ... import units
from ..steady_state import MIN_CHANGE, has_trend, replication_interval

if TYPE_CHECKING:
    from ..._core import OutcomeColumns, World

SATURATED = 0.9
"""The utilization from which a resource counts as a limit."""

POOL_KINDS = ("workers", "cores")
"""The resources of a pool's servers."""

MIN_BATCH = 24
"""The fewest requests of a batch. As a multiple of the clients, it never splits a group that completes at once."""

WARM_UP_BATCHES = 2
"""The batches that are left out at a new load, whose clients all begin at one instant."""

MIN_AGING = 0.02
"""The share of a window by which the requests in flight must age on average, so that it is no steady state."""

SETTLING_FACTOR = 10
"""The multiple of its usual events that a measurement may take for that steady state."""

TREND_BATCHES = 10
"""The number of batches that the test for a trend needs."""

STALL_EVENTS, STALL_EVENTS_PER_NODE = 100_000, 500
"""The events without a success after which a load counts as not served. They outlast elections and leases."""

MAX_STALLS = 10
"""The multiple of that limit after which a window ends early, as when nearly all requests are refused."""

MAX_WASTE = 2
"""The multiple of the last measured events per success after which a window ends early, as in a storm of retries."""

DRAIN_STEPS = 50
"""The events for each pending request and node after which, without any response, those requests count as lost."""


class Precision(NamedTuple):
    """The settings of a measurement, which doubles its batches until it is precise enough or too long."""

    batches: int
    error: float  # the relative half-width of the confidence interval that is enough
    min_requests: int
    max_events: int


class Resource(NamedTuple):
    """A resource during a window."""

    kind: str
    nodes: tuple[str, ...]
    utilization: float
    backlog: float  # the time that its queue at the end will take, in seconds
    offered: float  # the work that has arrived, as a fraction of the window; above 1, the queue has grown


class Point(NamedTuple):
    """The measurement of one load. Rates are successes per second, and latencies are theirs in seconds."""

    clients: int
    throughput: float = 0.0
    interval: tuple[float, float] = (0.0, 0.0)
    mean: float = math.nan
    p50: float = math.nan
    p99: float = math.nan
    availability: float = 0.0
    stuck: int = 0  # the clients that have waited for a response during the whole window
    is_queueing: bool = False  # whether the requests in flight are getting older
    drift: float = 0.0  # the relative change of the throughput within the window, if it has a trend
    resources: tuple[Resource, ...] = ()

    def is_below(self, rate: float) -> bool:
        """Return whether the throughput is clearly below a rate, or has fallen below it, and is not rising."""
        if self.drift:
            return self.drift < 0 and self.throughput * (1 + self.drift / 2) < rate
        return self.interval[1] < rate


class _Mark(NamedTuple):
    """The counters at the start of a window."""

    time_ns: int
    busy: _BusyTimes
    successes: int


class ClosedLoop:
    """A workload with ``clients`` requests in flight, which has sent none yet."""

    def __init__(self, world: World, clients: int, events_per_success: float) -> None:
        self.events_per_success = events_per_success  # until it is measured, that of the previous load
        self._world, self._clients, self._first = world, clients, world.op_count()
        self._first_event = world.events
        self._batch = clients * math.ceil(MIN_BATCH / clients)
        self._stall_events = STALL_EVENTS + STALL_EVENTS_PER_NODE * max(world.node_count, clients)

    def warm_up(self, *, awaits_every_client: bool) -> bool:
        """Run the first requests. Return False if they have stopped succeeding."""
        if not self._run_successes(WARM_UP_BATCHES * self._batch):
            return False
        # A new client may first try a server that is down. Its timeout happens once, and is no part of the load.
        world, end = self._world, self._world.events + STALL_EVENTS * awaits_every_client
        while world.events < end and (world.outcomes(self._first)["replied_ns"][: self._clients] < 0).any():
            if not self._run_successes(max(self._batch, len(self._success_times()))):
                return False
        return True

    def has_success(self) -> bool:
        """Run until a request succeeds, and return whether one has."""
        self._run_successes(1)
        return len(self._success_times()) > 0

    def measure(self, precision: Precision, rival: float = 0.0) -> Point:
        """Double a window until it is precise enough, or until the throughput is clearly below that of a ``rival``.

        If the throughput drifts, the window so far becomes warm-up.
        """
        world, batches, events = self._world, precision.batches, self._world.events
        batch = self._batch * max(math.ceil(precision.min_requests / (batches * self._batch)), 1)
        begin, missing = self._mark(), batch * batches + 1
        while self._run_successes(missing):
            point = self._window(begin, batch, batches)
            is_precise = not point.interval[1] - point.throughput > precision.error * point.throughput
            # Workers report no backlog, from which the steady state could be computed, so the run must reach it.
            workers = [resource.utilization for resource in point.resources if resource.kind in POOL_KINDS]
            is_transient = bool(point.drift) or (point.is_queueing and max(workers, default=0) >= SATURATED)
            budget = precision.max_events * (SETTLING_FACTOR if is_transient and workers else 1)
            if (is_precise and not is_transient) or point.is_below(rival) or 2 * (world.events - events) > budget:
                self.events_per_success = (world.events - self._first_event) / max(len(self._success_times()), 1)
                return point
            begin, batch = self._mark() if is_transient else begin, 2 * batch
            missing = begin.successes + batch * batches + 1 - len(self._success_times())
        return Point(self._clients)

    def _mark(self) -> _Mark:
        return _Mark(self._world.now, _busy_times(self._world), len(self._success_times()))

    def _window(self, begin: _Mark, batch: int, batches: int) -> Point:
        """Measure the time of each batch of successes (the method of batch means)."""
        world, (begin_ns, busy_before, earlier) = self._world, begin
        times = np.sort(self._success_times())[earlier:]
        if len(times) <= batches:
            return Point(self._clients)
        batch = min(batch, (len(times) - 1) // batches)
        if not (gaps := np.diff(times[::batch]) / (batch * units.SECOND)).any():
            return Point(self._clients, math.inf)
        shortest, longest = replication_interval(gaps)
        ops = world.outcomes(self._first)
        has_ended = ops["replied_ns"] > begin_ns
        latencies = (ops["replied_ns"] - ops["called_ns"])[has_ended & (ops["outcome"] == 0)] / units.SECOND
        stuck = int(((ops["replied_ns"] < 0) & (ops["called_ns"] <= begin_ns)).sum())
        aging = (_total_age(ops, world.now) - _total_age(ops, begin_ns)) / (world.now - begin_ns)
        is_queueing = aging - stuck > MIN_AGING * self._clients
        # While the requests in flight get older, those that end show only a part of the wait.
        unseen = (aging if is_queueing else stuck) * units.seconds(world.now - begin_ns) / int(has_ended.sum())
        p50, p99 = np.quantile(latencies, [0.5, 0.99]).tolist()
        return Point(
            self._clients,
            throughput=1 / float(gaps.mean()),
            interval=(1 / longest, 1 / shortest if shortest > 0 else math.inf),
            mean=float(latencies.mean()) + unseen,
            p50=p50,
            p99=p99,
            availability=len(latencies) / int(has_ended.sum()),
            stuck=stuck,
            is_queueing=is_queueing,
            drift=_drift(gaps),
            resources=tuple(_resources(busy_before, _busy_times(world), world.now - begin_ns)),
        )

    def _success_times(self) -> NDArray[np.int64]:
        ops = self._world.outcomes(self._first)
        return np.asarray(ops["replied_ns"][ops["outcome"] == 0], np.int64)

    def _run_successes(self, count: int) -> bool:
        """Run until ``count`` more requests have succeeded. Return False if they have stopped succeeding."""
        if count <= 0:  # the last step has run past them, as after a stall
            return True
        world, earlier = self._world, len(self._success_times())
        begin = last_success = world.events
        done, step = 0, count
        allowed = STALL_EVENTS + MAX_WASTE * self.events_per_success * count
        end = begin + int(min(allowed, MAX_STALLS * self._stall_events))
        while done < count and (before := world.events) < end:
            world.run_events(min(step, end - before))
            if (total := len(self._success_times()) - earlier) > done:
                done, last_success = total, world.events
            elif world.events == before or world.events - last_success > self._stall_events:
                return False
            spent = world.events - begin
            expected = spent * (count - done) // max(done, 1)
            step = min(max(expected, world.events - last_success, spent // 50, 1), spent)
        return True


def _total_age(ops: OutcomeColumns, time_ns: int) -> float:
    """Return the sum of the ages of the requests that are in flight at a time, in nanoseconds."""
    is_in_flight = (ops["called_ns"] <= time_ns) & ((ops["replied_ns"] < 0) | (ops["replied_ns"] > time_ns))
    return float((time_ns - ops["called_ns"][is_in_flight]).sum(dtype=float))


def _drift(gaps: NDArray[np.float64]) -> float:
    """Return the relative change of the throughput, if the gaps between successes have a material trend."""
    if len(gaps) < TREND_BATCHES or not gaps.all() or not has_trend(gaps):
        return 0.0
    change = float(gaps[0] / gaps[-1] - 1)
    return change if abs(change) > MIN_CHANGE else 0.0


def drain(world: World) -> None:
    """Run for as long as the requests of workloads that have ended still get responses."""
    while pending := (before := world.metrics())["calls"] - before["replies"]:
        for _ in range(DRAIN_STEPS):
            world.run_events(pending + world.node_count)
            if world.metrics()["replies"] > before["replies"]:
                break
        else:
            return


_BusyTimes = dict[tuple[str, tuple[str, ...]], tuple[int, int]]


def _busy_times(world: World) -> _BusyTimes:
    return {(row["kind"], tuple(row["nodes"])): (row["busy"], row["backlog"]) for row in world.busy_times()}


def _resources(before: _BusyTimes, after: _BusyTimes, duration_ns: int) -> Iterator[Resource]:
    """Yield the resources that have worked. A disk that spends most of its time on syncs has the kind ``"syncs"``."""
    spent = {key: busy - before.get(key, (0, 0))[0] for key, (busy, _) in after.items()}
    for (kind, nodes), busy_ns in spent.items():
        if kind != "transfers" and busy_ns > 0:
            mostly_syncs = kind == "disk" and 2 * spent.get(("transfers", nodes), 0) < busy_ns
            backlog_ns = after[kind, nodes][1]
            offered = (busy_ns + backlog_ns - before.get((kind, nodes), (0, 0))[1]) / duration_ns
            yield Resource(
                "syncs" if mostly_syncs else kind,
                nodes,
                min(busy_ns / duration_ns, 1.0),
                units.seconds(backlog_ns),
                offered,
            )
