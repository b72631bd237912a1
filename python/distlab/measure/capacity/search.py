"""Searches the loads of a closed loop for the highest throughput whose mean latency is within a bound."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from contextlib import nullcontext
from dataclasses import dataclass, field
from itertools import pairwise, product
from typing import Any

from ... import units
from ...errors import ParameterError
from ...errors._warn import one_call
from ...errors.vacuous import quietly
from ..availability import deadline_of_costs_ns
from ..caveats import LOWER_BOUND, NO_STEADY_STATE, reported
from ..run import MeasuredRun
from . import bottleneck
from .loads import TREND_BATCHES, ClosedLoop, Point, Precision, drain
from .result import UNSERVED, Capacity, figure_text

ROUGH = Precision(batches=4, error=0.04, min_requests=0, max_events=24_000)
LIGHT = Precision(batches=TREND_BATCHES, error=0.02, min_requests=0, max_events=50_000)
FINE = Precision(batches=TREND_BATCHES, error=0.01, min_requests=2_000, max_events=400_000)
"""The precision of most loads, of the one which gives the default bound, and of the one which gives the capacity."""

LATENCIES, DEMANDS = 3, 30
"""The default bound is the larger of these multiples of the lightest load's latency and of the service demand.

The demand is the time that a request takes of all resources together. In a network of queues, a wait of 29 demands
needs a resource that is at least 29/30 busy. Locks and timers have no demand, so the latency stands in for theirs.
"""

OVERSHOOT = 1.5
"""The multiple of the bound up to which the load is raised, so that a plot shows how the curve goes on."""

NEAR_MISS = 1.15
"""The multiple of the bound up to which a brief measurement may be beyond it only because the load is new."""

MAX_NODES, MAX_CLIENTS = 1_024, 32_768
"""The most client nodes of a pool, and the highest load."""

GROWTH = 1.04
"""The least ratio of two throughputs that counts as a difference."""

MIN_STEP = 1.04
"""The ratio of two loads between which no further one is measured."""

NEARBY = 1.1
"""The ratio of two loads up to which they are taken to settle alike."""

MAX_BETWEEN = 12
"""The most loads between the doublings. On a noisy plateau, each lucky one would lead to further ones."""

COLLAPSE = 0.7
"""The share of the best throughput below which more clients only do harm."""

RESOLUTION = 0.005
"""The least relative half-width of an interval. Batches cannot show work that is rarer than the window is long."""

MATERIAL = 0.05
"""The relative difference, or the share of failures, that a result mentions."""

MIN_UNSERVED = 16
"""The least load up to which a cluster that serves none is tried, since the first clients may wait at dead nodes."""

TIMEOUT_BOUNDS = 10
"""The least timeout of the clients of users' nodes, as a multiple of the bound, where requests can be lost."""

_HORIZON_NS = 2**62
"""Half of the simulator's range of time."""

_NO_COSTS = (
    "these requests cost no machine any time, so their throughput has no limit. "
    'Create the cluster with hardware="lan", or with service="50us"'
)
_ALL_WAIT = (
    "some requests succeed, but others are never answered, so every client of a closed loop ends up waiting. Give the "
    'requests a timeout, as in dl.LoadBalancer(3, timeout="1s"), or end the fault with restart() or heal()'
)


@one_call
def find_capacity(
    cluster: MeasuredRun, arguments: Sequence[Any], options: Mapping[str, Any], max_latency: units.Duration | None
) -> Capacity:
    """Measure a fork of a cluster under the workload with these arguments."""
    bound = None if max_latency is None else units.seconds(units.positive(max_latency, "max_latency"))
    search = _Search(_in_present_state(cluster), arguments, options, bound)
    search.raise_load()
    may_be_faster = cluster._effects.may_have_had("slow")  # by a factor below 1
    best, limit = search.best(), math.inf if may_be_faster else cluster._throughput_limit(options)
    higher = (late := search.beyond(best)) and _at_most(limit, late)
    best, points = _at_most(limit, best), [_at_most(limit, point) for point in search.points]
    is_cut_off = higher is not None
    is_growing = best.throughput > 0 and points[-1].clients >= MAX_CLIENTS and not _is_flat(points)
    is_growing &= search.is_within(points[-1]) and GROWTH * best.throughput < limit
    notes = [f"{kind.capitalize()}: {text}." for kind, text in _doubts(best, points, is_growing, is_cut_off)]
    if is_growing:
        best = best._replace(interval=(best.interval[0], math.inf))
    elif best.throughput:
        # A higher load might use the time for which the bottleneck is still idle.
        busy = next((resource.utilization for resource in bottleneck.saturated(best)), 1.0)
        (low, high), margin = best.interval, RESOLUTION * best.throughput
        best = best._replace(interval=(min(low, best.throughput - margin), max(high / busy, best.throughput + margin)))
        best = _at_most(limit, best)
        notes += [*bottleneck.batching(points, best), *bottleneck.remarks(best, is_cut_off), *_remarks(best, points)]
    if higher is not None:
        rate, latency = figure_text(higher.throughput), units.duration_text(higher.mean)
        notes.append(f"Beyond the bound, it serves {rate} per second at a mean latency of {latency}.")
    found = Capacity._of(best, points, notes, cluster.seed, search.bound or math.inf, is_cut_off=is_cut_off)
    reported(found.throughput, found.caveats, figure="throughput")
    return found


def _in_present_state(cluster: MeasuredRun) -> MeasuredRun:
    """Return a fork without the workloads, checks, trace and schedule of a cluster."""
    fork = cluster.fork()
    whole = fork._whole
    whole._world.manual = False
    whole._observe_steps(None)
    whole._check_each_step({})
    whole._world.watch(False)
    whole._world.set_trace("off")
    whole._world.clear_trace()
    return _idle(fork)


def _idle(cluster: MeasuredRun) -> MeasuredRun:
    """Return a fork whose workloads have ended, after the responses that are still to come."""
    ended = cluster.fork()
    ended._whole._world.end_experiment()
    drained = ended.fork()
    drain(drained._whole._world)
    # Where nothing else happens, the backoff of a request that is never answered uses up all time.
    return drained if drained._whole._world.now < _HORIZON_NS else ended


@dataclass(eq=False)
class _Load:
    """A closed loop of ``count`` clients, or of as many at each node that takes calls."""

    count: int
    fork: MeasuredRun
    loop: ClosedLoop
    point: Point
    brief: Point = field(init=False)  # the first measurement
    is_refined: bool = False
    is_precise: bool = False

    def __post_init__(self) -> None:
        self.brief = self.point

    def refine(self, rival: float) -> None:
        """Measure it precisely. The first attempt ends as soon as it clearly serves less than ``rival`` per second."""
        rival = 0.0 if self.is_refined else rival
        point = self.loop.measure(FINE, rival)
        self.point, self.is_refined, self.is_precise = _sustained(point), True, not point.is_below(rival)


class _Search:
    """The loads so far, in ascending order. Each runs on a fork. Without a bound, the doublings set it."""

    def __init__(
        self, base: MeasuredRun, arguments: Sequence[Any], options: Mapping[str, Any], bound: float | None
    ) -> None:
        self._base, self._arguments, self._options, self.bound = base, arguments, options, bound
        self._has_default_bound = bound is None
        self._loads: list[_Load] = []
        self._has_workers = False

    @property
    def points(self) -> list[Point]:
        return [load.point for load in self._loads]

    def is_within(self, point: Point) -> bool:
        """Return whether a load is served within the bound."""
        return self.bound is not None and point.mean <= self.bound

    def raise_load(self) -> None:
        """Double the clients until no higher load can give the capacity. Raise an error if they all get stuck."""
        for _ in range(2):
            self._loads.clear()
            self._double_clients()
            if any(point.throughput for point in self.points) or not self._serves_new_clients(self._loads[-1]):
                return
            # Meanwhile a health check may have found the dead servers, at which the first clients still wait.
            self._base = _idle(self._loads[-1].fork)
        raise ParameterError("timeout", None, "a timeout, or a cluster that answers every request", _ALL_WAIT)

    def _double_clients(self) -> None:
        most_unserved = max(MIN_UNSERVED, 2 * len(self._base.nodes))
        while not (self._loads and _is_finished(self.points, self.bound or math.inf, most_unserved)):
            self._measure(2 ** len(self._loads))
            if self._has_default_bound and (served := [point for point in self.points if point.throughput]):
                self.bound = _default_bound(served)

    def _serves_new_clients(self, stalled: _Load) -> bool:
        """Return whether further clients still have a success after those of a load have stopped having any."""
        world = stalled.fork._whole._world
        if world.now >= _HORIZON_NS:
            return False
        with quietly():
            clients = _start_loop(stalled.fork, stalled.count, self._arguments, self._load_options(), is_pool=False)
        return ClosedLoop(world, clients, math.inf).has_success()

    def best(self) -> Point:
        """Measure loads near the best one within the bound, and then that one precisely, until it stays the best."""
        most = len(self._loads) + MAX_BETWEEN
        while within := [load for load in self._loads if self.is_within(load.point)]:
            if precise := [load for load in within if load.is_precise]:
                top = max(precise, key=lambda load: load.point.throughput)
                within = [load for load in within if _may_exceed(load.point, top.point)] or [top]
            best = within[_best([load.point for load in within])]
            if len(self._loads) < most and (count := next(self._untried(best), None)):
                self._measure(count)
            elif doubtful := next(self._doubtful(best), None):
                lower = (load.point for load in self._loads if load.count < doubtful.count)
                self._refine(doubtful, max((point.interval[0] for point in lower if self.is_within(point)), default=0))
            else:
                return best.point
        return Point(self._loads[0].point.clients)

    def beyond(self, best: Point) -> Point | None:
        """Return the load beyond the bound that serves most, if that is materially more than ``best`` does."""
        late = [load for load in self._loads if load.point.throughput and not self.is_within(load.point)]
        if not late:
            return None
        top = max(late, key=lambda load: _least(load.point))
        if _exceeds(top.point, best, MATERIAL) and not top.is_precise:
            self._refine(top, best.throughput)  # a new load may serve more before it settles
        return top.point if _exceeds(top.point, best, MATERIAL) and not self.is_within(top.point) else None

    def _refine(self, load: _Load, rival: float) -> None:
        load.refine(rival)
        self._correct_brief_loads()

    def _correct_brief_loads(self) -> None:
        """Reduce the brief measurements by what a longer one has lost, or each would seem the best in its turn."""
        refined = [load for load in self._loads if load.is_refined and load.point.throughput]
        brief = [load for load in self._loads if not load.is_refined and load.point.throughput]
        for load, settled in product(brief, refined):
            corrected = _slowed(load.brief, _shared_excess(load, settled))
            load.point = min(load.point, corrected, key=lambda point: point.throughput)

    def _doubtful(self, best: _Load) -> Iterator[_Load]:
        """Yield the loads that need a precise measurement: the best, and better ones that only just miss the bound."""
        limit = NEAR_MISS * (self.bound or math.inf)
        near = (load for load in self._loads if load.point.mean <= limit and _exceeds(load.point, best.point))
        return (load for load in (best, *near) if not load.is_precise)

    def _untried(self, best: _Load) -> Iterator[int]:
        """Yield the middle of each gap between two loads that may hide a higher throughput within the bound."""
        rate, gaps = best.point.throughput, list(pairwise(self._loads))
        crossings = [
            (low, high)
            for low, high in gaps
            if self.is_within(low.point)
            and not self.is_within(high.point)
            and _exceeds(high.point, best.point)
            and _exceeds(high.point, low.point)
        ]
        beside = [gap for gap in gaps if best in gap]
        # Two loads that are a doubling apart can have the same throughput on both sides of a peak.
        level = [gap for gap in beside if all(GROWTH * load.point.throughput >= rate for load in gap)]
        is_plateau = any(high.count < 2 * low.count for low, high in level)
        around = [] if is_plateau else level or sorted(beside, key=lambda gap: gap[0].count / gap[1].count)
        for low, high in crossings + around:
            if high.count > max(MIN_STEP * low.count, low.count + 1):
                yield (low.count + high.count) // 2

    def _load_options(self) -> Mapping[str, Any]:
        """Return the options of the next load's workload."""
        base, options = self._base, self._options
        if not (base._uses_client_nodes and self.bound and self._loads):
            return options
        if any(options.get(name) is not None for name in ("clients", "timeout")):
            return options
        # A request that times out in a queue would be missing from the mean latency.
        is_faulty = base._has_lossy_network() or base._effects.fault_kinds != frozenset()
        may_lose = is_faulty or options.get("tries", 1) != 1 or any(point.availability < 1 for point in self.points[:1])
        timeout = max(units.seconds(int(deadline_of_costs_ns([base]))), TIMEOUT_BOUNDS * self.bound)
        return {**options, "timeout": timeout if may_lose else math.inf}

    def _measure(self, count: int) -> None:
        """Add a load."""
        fork, lower = self._base.fork(), [load for load in self._loads if load.count < count]
        with quietly() if self._loads else nullcontext():
            clients = _start_loop(fork, count, self._arguments, self._load_options(), is_pool=self._has_workers)
        loop = ClosedLoop(fork._whole._world, clients, lower[-1].loop.events_per_success if lower else math.inf)
        # Once some clients have starved, waiting for them would only cost time.
        awaits_every_client = fork._adds_clients(self._options) and not any(own.stuck for own in self.points)
        is_served = loop.warm_up(awaits_every_client=awaits_every_client)
        point = _sustained(loop.measure(ROUGH if self.bound else LIGHT)) if is_served else Point(clients)
        self._loads.insert(len(lower), _Load(count, fork, loop, point))
        self._correct_brief_loads()
        if not point.throughput:
            return
        if not point.resources:
            raise ParameterError("hardware", None, "costs for the servers", _NO_COSTS)
        # Later loads begin after any failover. A pool keeps its caches, or their filling would pass for growth.
        self._has_workers |= any(resource.kind == "workers" for resource in point.resources)
        if len(self._loads) == 1 or (self._has_workers and point.availability == 1):
            self._base = _idle(fork)


def _default_bound(served: Sequence[Point]) -> float:
    """Return the bound in seconds, with the three digits that are printed."""
    # The least demand has the least of heartbeats, and of replicas so slow that requests do not wait for them.
    demand = min(
        sum(resource.utilization for resource in point.resources if resource.kind != "syncs") / point.throughput
        for point in served
    )
    return float(f"{max(LATENCIES * served[0].mean, DEMANDS * demand):.3g}")


def _sustained(point: Point) -> Point:
    """Return a load with the throughput that it can keep up, and the mean latency that Little's law then gives.

    While the clients still gather in one queue, the other machines serve more than they will in the end. By the
    utilization law, the excess is that of the work which arrives at this queue.
    """
    excess = _offered(point) if _is_gathering(point) else 1.0
    excess /= 1 + min(point.drift, 0) / 2  # a falling throughput counts with its level at the end
    return _slowed(point, excess)


def _offered(point: Point) -> float:
    """Return the most work that has arrived at a saturated resource, as a multiple of what it can do."""
    return max((resource.offered for resource in bottleneck.saturated(point)), default=0.0)


def _is_gathering(point: Point) -> bool:
    """Return whether the queue of a saturated resource still grows.

    It can do so before the requests get older, since a quorum does not wait for its slowest replica.
    """
    return _offered(point) > (1 if point.is_queueing else GROWTH)


def _shared_excess(load: _Load, settled: _Load) -> float:
    """Return the factor by which a brief measurement is too high, as far as a longer one of another load shows it."""
    before, after = settled.brief, settled.point
    is_new = _is_gathering(load.brief) or after.is_below(before.interval[0])
    if not is_new or NEARBY * load.count < settled.count:
        return 1.0
    if load.count < settled.count:
        return before.throughput / after.throughput
    # More clients take at least as long to settle, but may then keep the busiest resource busy all the time.
    busiest = max((resource.utilization for resource in after.resources), default=0.0)
    return max(min(before.throughput, load.brief.throughput) * busiest / after.throughput, 1.0)


def _slowed(point: Point, excess: float) -> Point:
    """Return a load with its throughput divided by a factor, and its mean latency multiplied by it."""
    low, high = point.interval
    return point._replace(
        throughput=point.throughput / excess, interval=(low / excess, high / excess), mean=point.mean * excess
    )


def _at_most(limit: float, point: Point) -> Point:
    """Return a load without the throughput beyond a known limit.

    Workers with a constant time finish in waves, and a window that begins and ends with one counts too many.
    """
    low, high = point.interval
    return point._replace(throughput=min(point.throughput, limit), interval=(min(low, limit), min(high, limit)))


def _standard_error(rough: Point) -> float:
    return (rough.throughput - rough.interval[0]) / 3  # Student's t for four batches


def _least(point: Point) -> float:
    """Return the throughput that a load has even if its measurement was somewhat lucky."""
    return (1 - FINE.error) * (point.throughput - _standard_error(point))


def _exceeds(point: Point, other: Point, margin: float = FINE.error) -> bool:
    """Return whether a load serves more than another, beyond a relative margin and the noise."""
    return _least(point) > (1 + margin) * other.throughput


def _may_exceed(point: Point, other: Point) -> bool:
    """Return whether a load serves more than another, or has seemed to by so much that a plot would show it."""
    return _exceeds(point, other) or point.throughput > GROWTH * other.throughput


def _start_loop(
    fork: MeasuredRun, count: int, arguments: Sequence[Any], options: Mapping[str, Any], *, is_pool: bool
) -> int:
    """Start ``count`` clients, or as many at each node that takes calls. Return the number of requests in flight."""
    world = fork._whole._world
    if fork._adds_clients(options):
        # The clients of a pool can have many requests in flight, which is much cheaper than a node for each.
        nodes = math.gcd(count, MAX_NODES) if is_pool and count > MAX_NODES else count
        fork.workload(*arguments, **{**options, "clients": nodes})
        world.add_loops(count // nodes - 1)
        return count
    fork.workload(*arguments, **options)
    world.add_loops(count - 1)
    return count * len(world.workload(world.workload_count() - 1)["clients"])


def _is_flat(points: Sequence[Point]) -> bool:
    """Return whether the last two doublings have brought no growth."""
    rates = [point.throughput for point in points]
    return len(rates) > 2 and max(rates[-2:]) <= GROWTH * max(rates[:-2])


def _is_finished(points: Sequence[Point], bound: float, most_unserved: int) -> bool:
    last, best = points[-1], max(point.throughput for point in points)
    if not best:
        return last.clients >= most_unserved
    has_collapsed = all(point.throughput < COLLAPSE * best for point in points[-2:])
    is_unserved = not any(point.throughput for point in points[-2:])
    # No batch grows from requests that are refused, and each further client only adds refusals.
    is_refusing = _is_flat(points) and last.availability < 0.5
    is_late = last.mean > OVERSHOOT * bound
    return len(points) > 1 and (is_late or has_collapsed or is_unserved or is_refusing or last.clients >= MAX_CLIENTS)


def _best(points: Sequence[Point]) -> int:
    """Return the index of the lowest load that has the highest throughput.

    Where the intervals cannot tell, the utilization decides, which is much less noisy near saturation.
    """
    least = max(map(_least, points))
    tied = [index for index, point in enumerate(points) if point.throughput + _standard_error(point) >= least]
    if _is_gathering(points[tied[0]]):
        return tied[0]  # its bottleneck is never idle, and the other resources are busy only until the queue has formed
    limits = set(map(bottleneck.name_of, bottleneck.saturated(points[tied[0]])))

    def score(point: Point) -> float:
        # Where requests fail, the machines are also busy with wasted work.
        busy = sum(resource.utilization for resource in point.resources if bottleneck.name_of(resource) in limits)
        return busy * point.availability if limits else point.throughput

    scores = {index: score(points[index]) for index in tied}
    return next(index for index in tied if scores[index] >= (1 - FINE.error) * max(scores.values()))


def _doubts(best: Point, points: Sequence[Point], is_growing: bool, is_cut_off: bool) -> Iterator[tuple[str, str]]:
    """Yield the kind and text of each caveat."""
    if not any(point.throughput for point in points):
        yield UNSERVED, "requests do not succeed; end the faults, or look at the errors of a workload"
    elif is_growing:
        yield LOWER_BOUND, f"the throughput still grows at {best.clients:,} clients; give the servers higher costs"
    elif best.drift:
        yield NO_STEADY_STATE, f"the throughput changes by {best.drift:+.0%} while it is measured; plot a workload"
    elif best.stuck > MATERIAL * best.clients and not (
        is_cut_off or bottleneck.saturated(best) or _is_level(best, points)
    ):
        yield LOWER_BOUND, f"{best.stuck:,} of {best.clients:,} clients wait for a response throughout; set a timeout"


def _is_level(best: Point, points: Sequence[Point]) -> bool:
    """Return whether a lower load, of which every client is served, has about the same throughput."""
    lower = (point for point in points if point.clients < best.clients and not point.stuck)
    return any(GROWTH * point.throughput >= best.throughput for point in lower)


def _remarks(best: Point, points: Sequence[Point]) -> Iterator[str]:
    if best.availability < 1 - MATERIAL:
        yield f"At that load {1 - best.availability:.0%} of the requests fail, and do not count."
    for point in [point for point in points if point.stuck > MATERIAL * point.clients][:1]:
        yield f"From {point.clients:,} clients on, some starve: the mean latency has their wait, p50 and p99 do not."
