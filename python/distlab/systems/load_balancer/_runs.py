"""The runs of a comparison of policies: their pools, their common requests, and their execution on all cores."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import Executor, ThreadPoolExecutor
from contextlib import suppress
from threading import Event
from typing import Any, NamedTuple

import numpy as np

from ..._core import run_plain_pool
from ..._parallel._batches import Work
from ..._parallel._runner import HERE, Runner
from ..._support._process import cores
from ..._support._room import fits, free_size
from ...cluster.hardware import machine_of
from ...cluster.network import Disk
from ...cluster.workloads.workload import Load
from ...distributions import Distribution, Exponential
from ...measure.latency import Latency
from .cluster import FIRST_CLIENT, LoadBalancer
from .nodes import mean_of

MAX_REQUESTS_AT_ONCE = 4_000_000
"""Limits the number of concurrent runs, since each keeps its requests in memory."""

REQUESTS_PER_SLICE = 20_000
"""A thread gets no Ctrl+C, so it checks for cancellation after about this many requests."""

Measure = Callable[[LoadBalancer, Latency], Any]
"""Takes a pool and the latencies of its workload. A plain pool has not run, since it needs no world."""

REQUEST_BYTES = 120
"""The peak memory of a run for each request: its times, their statistics, and its place in a queue."""

ENGINE_OPTIONS = ("check_invariants", "manual", "limits")
"""The options besides costs that only the engine has. ``plain.rs`` lists those of a pool and of its network."""


class Variant(NamedTuple):
    """The options of one policy's pool, and such a pool, which is never run."""

    options: dict[str, Any]
    pool: LoadBalancer

    def has_users_code(self) -> bool:
        """Return whether a run may call the user's functions, whose side effects must keep their thread and order."""
        return bool(self.pool._code) or not isinstance(self.options.get("check_invariants", False), bool)

    def needs_engine(self) -> bool:
        """Return whether processors or disks take time, or an option of ``ENGINE_OPTIONS`` is in use."""
        machine = machine_of(self.options, self.pool._traits.hardware, is_service=False)
        has_costs = machine.service is not None or machine.disk != Disk()
        return has_costs or any(self.options.get(name) not in (None, False) for name in ENGINE_OPTIONS)


class Point(NamedTuple):
    """A variant, the options of its workload, and the approximate time of the last arrival in seconds."""

    variant: Variant
    workload: dict[str, Any]
    seconds: float


def run_all(points: Sequence[Point], seeds: Sequence[int], requests: int, measure: Measure) -> list[list[Any]]:
    """Return the measurements of each point, one for each seed. Without seeds, a pool runs once with its own."""
    each = len(seeds) or 1
    total = each * len(points)
    fits(8 * min(requests, REQUESTS_PER_SLICE) * total, "seeds", each)
    fits(REQUEST_BYTES * requests, "requests", requests)
    with suppress(MemoryError):
        np.empty(16 << 20, np.uint8)  # once it is freed, glibc reuses the pages of smaller arrays, which saves a fifth
    work = _Runs(points, seeds, requests, measure)
    work.jobs = min(cores(), total, MAX_REQUESTS_AT_ONCE // requests)
    work.jobs = min(work.jobs, free_size(threads=work.jobs) // (REQUEST_BYTES * requests))
    is_serial = work.jobs < 2 or any(point.variant.has_users_code() for point in points)
    with Runner(range(total)) as runner:
        found = [done.result for done in runner.in_order(work, HERE if is_serial else None)]
    runner.raise_if_interrupted()
    return [found[first : first + each] for first in range(0, total, each)]


class _Runs(Work):
    """Runs on threads, since the simulator releases the GIL. The caller starts the workloads, and so gets warnings."""

    is_batched = is_queued = False

    def __init__(self, points: Sequence[Point], seeds: Sequence[int], requests: int, measure: Measure) -> None:
        self._points, self._seeds, self._cancelled = points, seeds, Event()
        super().__init__((measure, requests // REQUESTS_PER_SLICE, self._cancelled))

    def workers(self) -> Executor:
        return ThreadPoolExecutor(self.jobs)

    def part(self, runs: range) -> tuple[LoadBalancer, Load, float, bool]:
        point, replication = divmod(runs.start, len(self._seeds) or 1)
        variant, workload, seconds = self._points[point]
        if self._seeds:
            options: dict[str, Any] = {**variant.options, "seed": self._seeds[replication]}
            pool = LoadBalancer(**options)
            workload = workload | {"clients": [FIRST_CLIENT], "cost": _cost(pool, workload)}
        else:
            pool = variant.pool.fork()
        return pool, pool.workload(**workload), seconds, variant.needs_engine() or "trace" in workload

    @staticmethod
    def execute(shared: Any, part: Any, _is_overdue: object) -> tuple[int, Any]:
        (measure, slices, cancelled), (pool, load, seconds, needs_engine) = shared, part
        if not needs_engine and (times := run_plain_pool(pool._world, cancelled.is_set)):
            return 1, measure(pool, load._latency_of_successes(*times))
        for until in np.linspace(0, seconds, slices, endpoint=False)[1:].tolist():
            pool.run(until)
            if cancelled.is_set():
                return 1, None
        return 1, measure(pool.run(), load.latency)

    def cancel(self, _running: object) -> None:
        self._cancelled.set()


def _cost(pool: LoadBalancer, workload: Mapping[str, Any]) -> Any:
    """Return the ``cost`` of a workload: the one that the user gave, or else the pool's work where that is possible."""
    if (trace := workload.get("trace")) is None:
        return _work_as_cost(pool)
    is_free = workload["cost"] is None and workload["keys"] is None and not trace._has_costs
    return _work_as_cost(pool) if is_free else workload["cost"]


def _work_as_cost(pool: LoadBalancer) -> Distribution | None:
    """Return the work for the client to draw, so that no policy affects it; None if that would change the model."""
    settings = pool.settings
    if (
        settings._copies > 1 or settings.retry or settings.redispatch
    ):  # the copies of a request have independent service times
        return None
    works = list(settings.work.values())
    normal = min(works, key=mean_of) if settings.default_work is None else settings.default_work
    is_scaled = all(isinstance(work, Exponential) for work in (normal, *works))
    return normal if is_scaled or all(work == normal for work in works) else None
