"""Compares balancing policies on one trace of requests."""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cached_property
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from ... import units
from ..._compat._saved import Savable
from ..._support._room import fits
from ..._support._tables import table
from ...frames import Columns
from ...traffic.trace import RequestTrace
from ._estimates import QUANTITIES, latencies, over_seeds, statistics, timeouts
from ._runs import Point, Variant, run_all
from .cluster import LoadBalancer

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["TraceComparison", "replay"]

Floats = NDArray[np.float64]


@dataclass(frozen=True, eq=False, repr=False)
class TraceComparison(Savable):
    """The result of :func:`compare_policies` with a trace. Each dict has an entry for each policy.

    Every request counts, since recorded traffic need not have a steady state.

    Attributes
    ----------
    times : numpy.ndarray
        The arrival time of each request, in seconds.
    latency : dict of str to numpy.ndarray
        The latency of each request in seconds, under the first seed; nan if it did not succeed.
    mean, p50, p99 : dict of str to float
        The statistics as :class:`Latency` defines them, averaged over the seeds; nan if every request was refused.
    failed : dict of str to float
        The fraction of requests that did not succeed.
    tries : dict of str to float
        The mean number of tries that reached a server for each request.
    seed : int
        The first seed.
    seeds : tuple of int
        The seeds that were given as ``seeds``, if any.
    intervals : dict of str to dict of str to numpy.ndarray
        The 95 % confidence intervals over the seeds: ``intervals["p99"]["random"]`` is (low, high); nan with one seed.
    columns : dict
        One row for each policy, for a data frame.

    Examples
    --------
    >>> import distlab as dl
    >>> trace = dl.RequestTrace([0.0, 0.1, 0.2, 0.3], costs=[1.0, 0.01, 0.01, 0.01])
    >>> dl.compare_policies(["round-robin", "least-connections"], trace=trace, servers=2)
    policy               mean     p50     p99  failed  tries
    round-robin        458 ms  410 ms  994 ms    0.0%   1.00
    least-connections  258 ms   10 ms  970 ms    0.0%   1.00
    """

    times: Floats
    latency: dict[str, Floats]
    tries: dict[str, float]
    seed: int
    seeds: tuple[int, ...] = ()
    _later_runs: dict[str, list[Floats]] = field(default_factory=dict)  # the latencies under the other seeds
    _timeouts: dict[str, list[Floats]] | None = None  # their waits under each seed; None if not recorded

    def _estimate(self, name: str, requests: slice = slice(None)) -> tuple[Floats, Floats]:
        """Return a policy's value and interval for each of ``QUANTITIES``, over a part of the requests."""
        runs = [run[requests] for run in (self.latency[name], *self._later_runs.get(name, ()))]
        waits = [None] * len(runs) if self._timeouts is None else [run[requests] for run in self._timeouts[name]]
        return over_seeds(list(map(statistics, runs, waits)))

    @cached_property
    def _estimates(self) -> dict[str, tuple[Floats, Floats]]:
        return {name: self._estimate(name) for name in self.latency}

    def _statistic(self, quantity: str) -> dict[str, float]:
        return {name: float(values[QUANTITIES.index(quantity)]) for name, (values, _) in self._estimates.items()}

    @property
    def intervals(self) -> dict[str, dict[str, Floats]]:
        return {
            quantity: {name: bounds[row].copy() for name, (_, bounds) in self._estimates.items()}
            for row, quantity in enumerate(QUANTITIES)
        }

    @property
    def mean(self) -> dict[str, float]:
        return self._statistic("mean")

    @property
    def p50(self) -> dict[str, float]:
        return self._statistic("p50")

    @property
    def p99(self) -> dict[str, float]:
        return self._statistic("p99")

    @property
    def failed(self) -> dict[str, float]:
        return self._statistic("failed")

    @property
    def columns(self) -> Columns:
        names = ("mean", "p50", "p99", "failed", "tries")
        return Columns(policy=list(self.latency), **{it: np.array(list(getattr(self, it).values())) for it in names})

    def plot(self, ax: Axes | None = None, *, quantity: str = "p99") -> Axes:
        """Plot the arrivals, and each policy's latency over time: :func:`distlab.plot.policies`.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.compare_policies(["random"], trace=[0.1, 0.2, 0.3]).plot().get_ylabel()
        'p99 latency'
        """
        from ... import plot

        return plot.policies(self, ax, quantity=quantity)

    def _rows(self) -> list[list[str]]:
        def duration(seconds: float) -> str:
            text = f"{1e3 * seconds:.3g} ms" if seconds < 0.9995 else units.duration_text(seconds)
            return "-" if math.isnan(seconds) else text

        def cell(name: str, quantity: str) -> str:
            low, high = self.intervals[quantity][name]
            interval = "" if math.isnan(low) else f" [{duration(low)} to {duration(high)}]"
            return duration(self._statistic(quantity)[name]) + interval

        return [
            [name, *(cell(name, quantity) for quantity in QUANTITIES[:3]), f"{failed:.1%}", f"{self.tries[name]:.2f}"]
            for name, failed in self.failed.items()
        ]

    def _interval_note(self) -> str:
        return f"\n[95 % confidence interval over {len(self.seeds):,} seeds]" if len(self.seeds) > 1 else ""

    def _failure_note(self) -> str:
        if any(not np.isnan(waits).all() for runs in (self._timeouts or {}).values() for waits in runs):
            return "Timeouts count with their wait, so the latencies are lower bounds; failed includes them."
        return "The latencies are of successful requests only."

    def __repr__(self) -> str:
        rows = [list(self.columns), *self._rows()]
        first, *widths = (max(map(len, column)) for column in zip(*rows, strict=True))
        cells = ([name.ljust(first), *map(str.rjust, others, widths)] for name, *others in rows)
        note = f"\n{self._failure_note()}"
        return "\n".join(map("  ".join, cells)) + self._interval_note() + (note if any(self.failed.values()) else "")

    def _repr_html_(self) -> str:
        caption = f"latency of {len(self.times):,} requests" + f". {self._failure_note()}" * any(self.failed.values())
        return table(list(self.columns), self._rows(), caption + self._interval_note())


def replay(pools: Mapping[str, LoadBalancer], trace: RequestTrace, options: Mapping[str, Any]) -> TraceComparison:
    """Replay a trace on each of these pools itself, with these options of its workload."""
    latency, tries, waits = {}, {}, {}
    for name, pool in pools.items():
        load = pool.workload(trace=trace, **options)
        pool.run()
        latency[name], tries[name] = latencies(load.latency), len(pool.assigned()) / len(trace)
        waits[name] = [timeouts(load.latency)]
    return TraceComparison(trace.times, latency, tries, units.seed(pool.seed), _timeouts=waits)


def replay_variants(
    variants: Mapping[str, Variant], trace: RequestTrace, options: Mapping[str, Any], seeds: tuple[int, ...]
) -> TraceComparison:
    """Replay a trace on each variant, with these options of its workload."""
    fits(16 * len(trace) * len(variants) * len(seeds), "seeds", len(seeds))
    points = [Point(variant, {"trace": trace, **options}, float(trace.times[-1])) for variant in variants.values()]
    measured = run_all(
        points, seeds, len(trace), lambda pool, latency: (latencies(latency), timeouts(latency), len(pool.assigned()))
    )
    latency, later, tries, waits = {}, {}, {}, {}
    for name, runs in zip(variants, measured, strict=True):
        series, timed_out, counts = zip(*runs, strict=True)
        waits[name] = list(timed_out)
        latency[name], later[name], tries[name] = series[0], list(series[1:]), float(np.mean(counts)) / len(trace)
    seed = seeds[0] if seeds else units.seed(points[-1].variant.pool.seed)
    return TraceComparison(trace.times, latency, tries, seed, seeds, later, waits)
