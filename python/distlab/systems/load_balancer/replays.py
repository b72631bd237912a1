"""Compares balancing policies on one trace of requests."""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from ... import _deferred, units
from ..._saved import Savable
from ...checkers.records import Latency, table
from ...frames import Columns
from ...traffic.trace import RequestTrace
from .cluster import LoadBalancer

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["TraceComparison", "replay"]

Floats = NDArray[np.float64]


@dataclass(frozen=True, eq=False, repr=False)
class TraceComparison(Savable):
    """The result of :func:`compare_policies` with a trace. Each dict has an entry for each policy.

    Attributes
    ----------
    times : numpy.ndarray
        The arrival time of each request, in seconds.
    latency : dict of str to numpy.ndarray
        The latency of each request in seconds; nan if it did not succeed.
    mean, p50, p99 : dict of str to float
        The statistics of these latencies; nan if no request succeeded.
    failed : dict of str to float
        The fraction of requests that did not succeed.
    tries : dict of str to float
        The mean number of tries that reached a server for each request.
    seed : int
        The seed of each run.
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

    def _statistic(self, quantile: float | None) -> dict[str, float]:
        def of(values: Floats) -> float:
            if not len(values):
                return math.nan
            return float(values.mean() if quantile is None else Latency(values).quantile(quantile))

        return {name: of(values[~np.isnan(values)]) for name, values in self.latency.items()}

    @property
    def mean(self) -> dict[str, float]:
        return self._statistic(None)

    @property
    def p50(self) -> dict[str, float]:
        return self._statistic(0.5)

    @property
    def p99(self) -> dict[str, float]:
        return self._statistic(0.99)

    @property
    def failed(self) -> dict[str, float]:
        return {name: float(np.isnan(values).mean()) for name, values in self.latency.items()}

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
        return _deferred.plot.policies(self, ax, quantity=quantity)

    def _rows(self) -> list[list[str]]:
        def duration(seconds: float) -> str:
            return "-" if math.isnan(seconds) else f"{1e3 * seconds:.3g} ms" if seconds < 0.9995 else _seconds(seconds)

        return [
            [name, *map(duration, latencies), f"{failed:.1%}", f"{tries:.2f}"]
            for name, *latencies, failed, tries in zip(*self.columns.values(), strict=True)
        ]

    def __repr__(self) -> str:
        rows = [list(self.columns), *self._rows()]
        first, *widths = (max(map(len, column)) for column in zip(*rows, strict=True))
        cells = ([name.ljust(first), *map(str.rjust, others, widths)] for name, *others in rows)
        note = "\nThe latencies are of successful requests only; failed includes timeouts."
        return "\n".join(map("  ".join, cells)) + (note if any(self.failed.values()) else "")

    def _repr_html_(self) -> str:
        caption = f"latency of the successful ones of {len(self.times):,} requests"
        return table(list(self.columns), self._rows(), caption)


def replay(pools: Mapping[str, LoadBalancer], trace: RequestTrace, options: Mapping[str, Any]) -> TraceComparison:
    """Replay a trace on each pool, with these options of its workload."""
    latency, tries = {}, {}
    for name, pool in pools.items():
        load = pool.workload(trace=trace, **options)
        pool.run()
        columns = load.columns
        latency[name] = np.where(columns["status"] == 0, np.asarray(columns["latency"]), np.nan)
        tries[name] = len(pool.assigned()) / len(trace)
    return TraceComparison(trace.times, latency, tries, units.seed(pool.seed))


def _seconds(seconds: float) -> str:
    return f"{seconds:.3g} s" if seconds < 999.5 else f"{seconds:,.0f} s"
