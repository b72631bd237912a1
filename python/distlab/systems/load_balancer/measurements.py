"""The measurements of a pool: where requests went, and how busy its servers were."""

from __future__ import annotations

import math
from bisect import bisect_right
from collections.abc import Mapping
from itertools import accumulate
from typing import TYPE_CHECKING, Any, cast

import numpy as np
from numpy.typing import NDArray

from ... import units
from ..._core import World
from ...cluster.hardware import UNUSUAL
from ...distributions import Constant, upper_quantile_ns
from ...errors import ParameterError
from ...measure.availability import allowance_ns
from ...measure.busy_time import busy_fractions
from ...measure.caveats import NO_STEADY_STATE, Caveat, reported, scope_of
from ...measure.steady_state import MAX_FILLING
from ...traffic.polyline import Polyline
from ...traffic.rates import MAX_RATE
from ...units import Duration
from ._filling import Filling, warm_time
from .nodes import PROTOCOL, cost_scales, least_final_wait, longest_work, mean_of, mean_work
from .settings import PoolSettings, listing

if TYPE_CHECKING:
    from ...cluster import Cluster

__all__ = ["Measured"]

_TRACE_WINDOW = 100
"""The number of requests before and after the current time that define the current rate of a trace."""

_COLUMNS = {
    "visits": ("op", "arrived", "started", "time"),
    "assigned": ("event", "op", "waited", "server"),
    "forwarded": ("time", "attempt", "op", "server"),
    "lookups": ("time", "op", "is_hit", "unused"),
    "sizes": ("time", "members", "unhealthy", "ejected"),
}
"""The columns of each log of a node, as ``disk.rs`` describes them. ``time`` is when the row was added."""


class Measured:
    """Reads the counters of servers and balancers. They need no trace and survive crashes, but not ``wipe``."""

    _world: World
    _settings: PoolSettings
    _added_ns: dict[str, int]  # the time at which each later server was added
    _hop: tuple[float, float] | None  # the mean and deviation of a message's delay, if they are known
    _costs: tuple[tuple[int, float, float], ...] = ()  # the number of a workload, and its `Demands.costs`
    _is_warmed = False  # whether a workload has filled the caches
    _filling: Filling | None = None  # the progress of `warm_time` in reading the logs
    _balancer_service: float = 0.0  # the mean time in which a balancer handles a message, in seconds

    def _stats(self, node: str, *names: str) -> dict[str, Any]:
        _, disk = self._world.state(node, {"disk": {PROTOCOL: {"stats": dict.fromkeys(names, True)}}})
        return dict(disk[PROTOCOL]["stats"])

    def _warm_time(self, load: int | None = None) -> float:
        return warm_time(self)

    def _throughput_limit(self, options: Mapping[str, Any], /) -> float:
        settings = self._settings
        may_be_shorter = settings.cache or settings.backends or settings.logic or settings.growth or settings.mutant
        if may_be_shorter or options.get("cost") is not None:
            return math.inf
        if not all(isinstance(work, Constant) and mean_of(work) for work in settings.work.values()):
            return math.inf
        return sum(
            settings.own_workers.get(name, settings.workers) / mean_of(work) for name, work in settings.work.items()
        )

    def _give_up_ns(self) -> float | None:
        timeout, retry = self._settings.timeout, self._settings.retry
        if retry is None:
            return None if timeout is None else round(timeout * units.SECOND)
        *pauses, last = (wait * (1 + retry.jitter) for wait in retry.waits(retry.tries or 1))
        waiting = max(last, least_final_wait(self._settings)) if timeout is None else (len(pauses) + 1) * timeout
        return round((sum(pauses) + waiting) * units.SECOND)

    def _allowance_ns(self, clients: int) -> float:
        settings = self._settings
        mean = max([longest_work(settings), *(mean for _, _, mean in self._costs)]) * units.SECOND
        longest = [upper_quantile_ns(work.to_data(), UNUSUAL) for work in set(settings.work.values())]
        longest += [-math.log(UNUSUAL) * mean * units.SECOND for _, _, mean in self._costs]  # as if exponential
        workers = sum(map(settings._parallelism_of, settings.work))
        return allowance_ns(max(longest), mean, clients * settings._copies / workers)

    def _counter(self, name: str) -> dict[str, int]:
        return {server: self._stats(server, name)[name] for server in self._settings.work}

    def _turned_away(self, name: str) -> dict[str, int]:
        """Return a counter of the servers and, if they have a queue, of the balancers."""
        counts = {balancer: self._stats(balancer, name)[name] for balancer in self._settings.balancers}
        has_queue = self._settings._has_queue or any(counts.values())  # a policy function may have held requests
        return self._counter(name) | (counts if has_queue else {})

    def served(self) -> dict[str, int]:
        """Return the number of tries whose work each server has finished, even if their client had given up.

        Examples
        --------
        >>> import distlab as dl
        >>> pool = dl.LoadBalancer(["a", "b"], weights={"a": 3})
        >>> pool.workload(rate=50, limit=100)
        >>> pool.run().served()
        {'a': 75, 'b': 25}
        """
        return self._counter("served")

    def refused(self) -> dict[str, int]:
        """Return the number of tries that each server has refused because it was full, or because of ``red``.

        Balancers with a queue follow, with the tries that exceeded its length.
        """
        return self._turned_away("refused")

    def dropped(self) -> dict[str, int]:
        """Return the number of tries that each server has dropped because of ``drop_expired`` or ``codel``.

        Balancers with a queue follow, with the tries that expired in it.
        """
        return self._turned_away("dropped")

    def cancelled(self) -> dict[str, int]:
        """Return the number of tries that were cancelled at each server because of ``cancel_hedges``."""
        return self._counter("cancelled")

    def hit_rate(self, start: Duration | None = None, end: Duration | None = None) -> float:
        """Return the fraction of cache lookups that were hits, on all servers together; nan before the first.

        Raises
        ------
        ParameterError
            If the servers have no cache, or if a pool outside of a :class:`distlab.System` is given a time window.
        """
        if start is not None or end is not None:
            name, time = ("end", end) if start is None else ("start", start)
            problem = (
                f"{time!r} is not allowed, since a pool knows only the hit rate of its whole run. Call hit_rate() "
                "without times, or make the pool a part of a system, as in dl.System({'pool': pool})['pool']"
            )
            raise ParameterError(name, time, "None", problem)
        if self._settings.cache is None:
            problem = "a pool without caches has no hit rate. Create it with a number of keys, as in cache=1000"
            raise ParameterError("cache", None, "a number of keys", problem)
        return reported(self._hit_rate(), self._filling_caveats(), scope_of(self), "hit_rate")

    def _hit_rate(self) -> float:
        hits, misses = (sum(self._counter(it).values()) for it in ("hits", "misses"))
        return hits / (hits + misses) if hits + misses else math.nan

    def _filling_caveats(self) -> list[Caveat]:
        """Return a caveat if the caches were still filling for most of the requests, as for their latency."""
        world = self._world
        warm_ns = int(min(max(warm_time(self), 0) * units.SECOND, world.now))
        if not warm_ns or len(world.select_outcomes((0, warm_ns))["load"]) <= MAX_FILLING * world.op_count():
            return []
        text = "the caches are still filling, so the hit rate depends on the length of the run; use warm=True"
        return [Caveat(NO_STEADY_STATE, ("hit_rate",), text)]

    def utilization(self, start: Duration | None = None, end: Duration | None = None) -> dict[str, float]:
        """Return the fraction of time for which each server's workers, or its ``cores``, have been busy, from 0 to 1.

        A worker that holds a request during a pause or a call counts as busy. :meth:`offered_load` is the utilization
        that the workloads ask for, which can be above 1.

        Parameters
        ----------
        start, end : duration, optional
            A time window; by default from each server's start until now. A server that was added after ``start`` counts
            as idle before that, so the sum is the number of busy servers. The result is exact at multiples of 100 ms
            within the last 100 s (less with over 250 nodes), and at the resolution of :meth:`node_load`. Other ends
            are interpolated, so a much shorter window has the mean of the step that contains it.

        Examples
        --------
        >>> import distlab as dl
        >>> pool = dl.LoadBalancer(2, work="1s", workers=2)
        >>> pool.request()
        >>> pool.run(until="2s").utilization()
        {'s0': 0.25, 's1': 0.0}
        >>> pool.utilization("0.5s", "1s")
        {'s0': 0.5, 's1': 0.0}
        """
        now = self._world.now
        if start is not None or end is not None:
            return busy_fractions(
                self._world, {it: self._added_ns.get(it, 0) for it in self._settings.work}, start, end
            )
        busy = cast("Cluster", self).node_load(nodes=list(self._settings.work)).totals("utilization")
        lifetimes = {it: now - self._added_ns.get(it, 0) for it in self._settings.work}
        return {it: round(busy[it] * now / lifetime, 12) if lifetime else 0.0 for it, lifetime in lifetimes.items()}

    def offered_load(self) -> float:
        """Return the work that open-loop workloads ask for per second, divided by the workers that can do it.

        This is the utilization of queueing theory. Above 1, queues grow without limit. Rates that overlap in time are
        added, and the highest sum counts; a changing rate counts with its mean. Retries, faults and the growth of
        the work are left out. The servers are those that are not drained now, and caches count with their hit rate so
        far. If ``service=`` makes the balancers the bottleneck, it is their utilization. The result is nan without an
        open loop.

        In a system it includes the calls from other parts, and the time for which a worker waits for its own. Both
        count as they have been for each request so far, so the system must have run.

        Examples
        --------
        >>> import distlab as dl
        >>> pool = dl.LoadBalancer(10, work="10ms")
        >>> pool.workload(rate=1_200)
        >>> pool.offered_load()
        1.2
        """
        load = max(self._offered_loads(), default=math.nan)
        if math.isnan(load) or not self._settings.growth:
            return load
        text = (
            "offered_load() counts the work of a request that is alone in its server, so the pool can collapse below a "
            "load of 1; utilization() measures the true load"
        )
        pool = cast("Cluster", self)
        return reported(
            load, [Caveat("growing work", ("offered_load",), text)], pool, "offered_load", part=pool._part_name
        )

    def _offered_loads(self) -> list[float]:
        """Return the offered load at the start of each open-loop workload."""
        return [self._load_at(rates) for rates in overlapping_rates(self._world)]

    def _has_load_of_calls(self) -> bool:
        """Return whether calls from or to other parts occupy workers."""
        return False

    def _present_load(self) -> float:
        """Return the offered load at the current time, or nan if no open loop is running."""
        world = self._world
        workloads = enumerate(world.workloads())
        return self._load_at({number: _rate_now(world, number, workload) for number, workload in workloads})

    def _load_at(self, rates: Mapping[int, float], held: float | None = None) -> float:
        """Return the utilization that these requests per second, by workload, would cause; nan if all are 0.

        ``held`` is the mean time in seconds for which a request holds its worker, if its work does not tell that.
        """
        settings, rate = self._settings, sum(rates.values())
        if not rate:
            return math.nan
        costs = [(rates[number] * share / rate, mean) for number, share, mean in self._costs if rates.get(number)]
        own, cost = sum(share for share, _ in costs), sum(share * mean for share, mean in costs)
        hits = 0.0 if settings.hit_work is None else np.nan_to_num(self._hit_rate())
        hit_work = hits * mean_of(settings.hit_work) if hits and settings.hit_work is not None else 0.0
        scales, throughputs = cost_scales(settings), []
        hops = 4 if settings.proxy else 2  # a worker idles during these, of which two are the handshake
        round_trip = hops * self._hop[0] if self._hop else 0.0
        for name, work in mean_work(settings).items():
            miss_work = ((1 - own) * work if own < 1 else 0) + cost * scales[name]
            mean = hit_work + ((1 - hits) * miss_work if hits < 1 else 0)
            parallel, sent = settings._parallelism_of(name), settings._connections(settings._workers_of(name))
            if held is not None:  # a worker that waits needs no core
                mean = max(mean, held * parallel / settings._workers_of(name)) if settings.cores else held
            if settings._limits_connections:  # at best, further connections and balancers fill the gap
                mean = max(mean, (mean + round_trip) * parallel / (sent * len(settings.balancers)))
            throughputs += [parallel / mean if mean else math.inf] if settings.weights[name] else []
        throughput = math.fsum(throughputs)
        of_balancers = self._balancer_load(rate)
        return round(float(max(rate * settings._copies / throughput, of_balancers)), 12) if throughput else math.inf

    def _highest_rate(self) -> float:
        """Return the most requests per second that open loops send together."""
        spans = [span for span in open_loops(self._world).values() if span[0] < span[1]]
        # At one instant, the ends come first.
        changes = sorted(change for start, end, rate in spans for change in ((start, rate), (end, -rate)))
        return max(accumulate(rate for _, rate in changes), default=0.0)

    def _balancer_load(self, rate: float | None = None) -> float:
        """Return the utilization of the balancers at this rate of requests; by default at the highest."""
        rate = self._highest_rate() if rate is None else rate
        messages = 1 + self._settings._copies + bool(self._settings.proxy)
        return rate * messages * self._balancer_service / len(self._settings.balancers)

    def queue_lengths(self) -> dict[str, int]:
        """Return the number of requests in each server now, waiting or in service. A server that is down has none.

        That includes the requests that have reached a server but wait for the end of a pause, or for its processor.
        """
        world = self._world
        return {
            it: int(world.status(it)["queue"]) + self._unread(it) if world.is_up(it) else 0
            for it in self._settings.work
        }

    def _unread(self, node: str) -> int:
        """Return the number of requests that have reached a server or a balancer, and that it has not yet handled."""
        kind = "forward" if node in self._settings.work else "request"
        return self._world.waiting_messages(node, kind)

    def available(self, balancer: str | None = None) -> list[str]:
        """Return the servers that a balancer may pick now: those that are not drained, unhealthy or ejected.

        Parameters
        ----------
        balancer : str, optional
            The name of the balancer; the first by default. One that is down picks no server.
        """
        balancers = self._settings.balancers
        name = balancers[0] if balancer is None else units.text(balancer, "balancer", "the name of a balancer")
        if name not in balancers:
            raise ParameterError("balancer", balancer, f"the name of a balancer ({listing(balancers)})")
        fields = {"member": True, "healthy": True, "ejected": True}
        state, _ = self._world.state(name, {"state": {PROTOCOL: {"balancer": {"backends": fields}}}})
        backends = [] if state is None else state[PROTOCOL]["balancer"]["backends"]
        return [
            it["member"]["name"] for it in backends if it["member"]["weight"] and it["healthy"] and not it["ejected"]
        ]

    def assigned(self) -> NDArray[np.str_]:
        """Return the name of the server that each try was sent to, in order. With a fanout, a try has several entries.

        Examples
        --------
        >>> import distlab as dl
        >>> pool = dl.LoadBalancer(["a", "b", "c"], weights={"a": 5})
        >>> pool.workload(limit=7)
        >>> " ".join(pool.run().assigned())
        'a a b a c a a'
        """
        rows = np.concatenate([self._rows(it, "assigned") for it in self._settings.balancers])
        order = np.argsort(rows[:, 0], kind="stable")  # by event number
        names = [it if it in self._settings.work else "" for it in self._world.names]
        found: NDArray[np.str_] = np.array(names, dtype=np.str_)[rows[order, 3]]
        return found

    def _forwards(self) -> NDArray[np.int64] | None:
        """Return the time in nanoseconds, the try's number, the request and the server's node of each forward.

        Returns None if some of them were not recorded.
        """
        rows = np.concatenate([self._rows(it, "forwarded") for it in self._settings.balancers])
        return rows if len(rows) == sum(len(self._rows(it, "assigned")) for it in self._settings.balancers) else None

    def visits(self) -> dict[str, NDArray[Any]]:
        """Return the tries that servers have finished, in the order of their end.

        Returns
        -------
        dict of str to numpy array
            ``request`` (the number of the operation), ``server``, and the times in seconds at which the try
            ``arrived`` at the server, and its work ``started`` and ``ended``.

        Examples
        --------
        >>> import distlab as dl
        >>> pool = dl.LoadBalancer(1, work="1s", network=dl.Network(latency=0))
        >>> pool.request()
        >>> pool.request()
        >>> visits = pool.run().visits()
        >>> visits["started"] - visits["arrived"]
        array([0., 1.])
        """
        parts = {it: self._rows(it, "visits") for it in self._settings.work}
        rows = np.concatenate(list(parts.values()))
        servers = np.repeat(np.array(list(parts), dtype=np.str_), [len(it) for it in parts.values()])
        order = np.argsort(rows[:, 3], kind="stable")
        times = {name: rows[order, at] / units.SECOND for at, name in enumerate(("arrived", "started", "ended"), 1)}
        return {"request": rows[order, 0], "server": servers[order], **times}

    def _rows(self, node: str, log: str, **ranges: tuple[int, int | None]) -> NDArray[np.int64]:
        """Return the rows of a node's log. Each named column is at least a start, and below an end unless that is None.

        The cost follows the number of these rows.
        """
        wanted = [ranges.get(column, (0, None)) for column in _COLUMNS[log]]
        bounds = [(start, (end or 1 << 64) - 1) if end != 0 else (1, 0) for start, end in wanted]
        return self._world.pool_log(node, log, bounds).view(np.int64).reshape(-1, 4)


def _rate_now(world: World, number: int, workload: dict[str, Any]) -> float:
    """Return the requests per second that a workload sends at the current time; 0 for a closed loop."""
    ((kind, arrivals),) = workload["arrivals"].items()
    elapsed, limit = world.now - workload["from"], workload["limit"]
    if kind == "closed" or elapsed < 0 or world.now >= (workload["until"] or math.inf):
        return 0.0
    if limit is not None and np.count_nonzero(world.outcomes()["load"] == number) >= limit:
        return 0.0
    schedule = world.workload_schedule(number) or {}
    if "trace" in schedule:
        times = schedule["trace"]["times"]
        middle = bisect_right(times, elapsed)
        nearest = times[max(middle - _TRACE_WINDOW, 0) : middle + _TRACE_WINDOW]
        span = max(nearest, default=0) - min([elapsed, *nearest])
        return (len(nearest) - 1) * units.SECOND / span if span > 0 else 0.0
    return float(Polyline.of_data(schedule["rate"]).at(elapsed) if schedule else arrivals["rate"])


def open_loops(world: World) -> dict[int, tuple[float, float, float]]:
    """Return the start and end in nanoseconds, and the mean rate, of each open-loop workload by its number."""
    spans, loads, now, op_count = {}, world.workload_columns(), world.now, world.op_count()
    rows = zip(*(loads[name].tolist() for name in ("rate", "from", "until", "limit")), strict=True)
    for number, (rate, start, until, limit) in enumerate(rows):
        is_instant = rate == MAX_RATE and limit  # a trace with all times 0
        if not rate or is_instant:
            continue
        last = max(start + limit / rate * units.SECOND, now + 1) if limit else math.inf
        # Random arrivals reach the limit before or after the expected time.
        if 0 < limit <= op_count and len(sent := world.outcomes(load=number)["called_ns"]) >= limit:
            last = max(int(sent[-1]), start + 1)
        spans[number] = (start, min(last, until or math.inf), rate)
    return spans


def overlapping_rates(world: World) -> list[dict[int, float]]:
    """Return, for the start of each open-loop workload, the rates of those that run then, by their numbers."""
    spans = open_loops(world)
    found = (
        {number: rate for number, (start, end, rate) in spans.items() if start <= at < end}
        for at, _, _ in spans.values()
    )
    return [rates for rates in found if rates]
