"""The result of ``Cluster.capacity()``."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import numpy as np

from ... import units
from ..._compat._saved import Savable
from ..._support._tables import table
from ...frames import Columns
from ..caveats import LOWER_BOUND, NO_STEADY_STATE, Caveat
from .bottleneck import BATCHING, BOUND, NONE_BUSY, name_of, saturated
from .loads import Point

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["Capacity"]

UNSERVED = "mostly failures"
"""The kind of the caveat on a cluster that serves no load."""

_CAVEAT_KINDS = (LOWER_BOUND, NO_STEADY_STATE, UNSERVED)
_COLUMNS = ("clients", "throughput", "mean", "p50", "p99", "availability")
_HEADINGS = ("clients", "requests/s", "mean (ms)", "p50 (ms)", "p99 (ms)", "ok")


@dataclass(frozen=True, repr=False)
class Capacity(Savable):
    """The highest throughput of a closed loop whose mean latency is within a bound: see :meth:`Cluster.capacity`.

    Printing it shows the latency at each load. As the result of a :func:`sweep`, it gives the columns ``throughput``,
    ``bottleneck`` and ``notes``.

    Attributes
    ----------
    throughput : float
        The successful requests per second.
    interval : tuple of float
        Its 95 % confidence interval, by batch means within one run, and at least 0.5 % to each side. Seeds can differ
        by more, so compare close results in a :func:`sweep`. For a lower bound, the upper end is infinite.
    clients : int
        The number of requests in flight at which it was measured.
    bottleneck : str
        The resource that limits it, such as ``"n0's processor"``. If none is saturated, it is
        ``"the bound on the latency"`` where a higher load serves more, and otherwise ``"no machine is busy"``.
    utilization : dict of str to float
        The busy fraction of each resource at that load, the highest first.
    notes : tuple of str
        Further findings, such as other saturated resources.
    seed : int
        The seed of the cluster.
    max_latency : float
        The bound on the mean latency, in seconds. It is infinite if no request has succeeded and none was given.

    Examples
    --------
    >>> import distlab as dl
    >>> found = dl.LoadBalancer(4, work="10ms", policy="round-robin").capacity()
    >>> round(found.throughput, -1), found.columns["clients"][:4].tolist()
    (400.0, [1, 2, 4, 8])
    """

    throughput: float
    interval: tuple[float, float]
    clients: int
    bottleneck: str
    utilization: dict[str, float]
    notes: tuple[str, ...]
    seed: int
    _loads: dict[str, list[float]]
    max_latency: float = math.inf

    @classmethod
    def _of(
        cls,
        best: Point,
        points: Sequence[Point],
        notes: Sequence[str],
        seed: int,
        bound: float,
        *,
        is_cut_off: bool = False,
    ) -> Capacity:
        resources = sorted(best.resources, key=lambda resource: -resource.utilization)
        utilization = {name_of(resource): resource.utilization for resource in resources}
        limit = next(map(name_of, saturated(best)), BOUND if is_cut_off else NONE_BUSY)
        loads = {name: [getattr(point, name) for point in points] for name in _COLUMNS}
        return cls(best.throughput, best.interval, best.clients, limit, utilization, tuple(notes), seed, loads, bound)

    @property
    def columns(self) -> dict[str, Any]:
        """A row for each load: ``clients``, ``throughput``, ``mean``, ``p50``, ``p99`` and ``availability``.

        The latencies are those of the successes, in seconds. Most loads are measured only briefly.
        """
        return Columns({name: np.array(values) for name, values in self._loads.items()})

    @property
    def caveats(self) -> list[Caveat]:
        """The reasons to doubt its throughput. Their sentences are among the ``notes``."""
        parts = [note.removesuffix(".").partition(": ") for note in self.notes]
        return [Caveat(kind.lower(), ("throughput",), text) for kind, _, text in parts if kind.lower() in _CAVEAT_KINDS]

    def plot(self, ax: Axes | None = None, *, label: str | None = None, **options: Any) -> Axes:
        """Plot the latency against the throughput: see :func:`distlab.plot.capacity`."""
        from ... import plot

        return plot.capacity(self, ax, label=label, **options)

    def _asdict(self) -> dict[str, Any]:
        return {"throughput": self.throughput, "bottleneck": self.bottleneck, "notes": " ".join(self.notes)}

    @property
    def _sweep_remark(self) -> str:
        """The remark for a row of a sweep, whose table and plot show only the throughput."""
        is_batched = any(note.startswith(BATCHING) for note in self.notes)
        return "the throughput rests on batching (see the column notes)" if is_batched else ""

    def __float__(self) -> float:
        return self.throughput

    @property
    def _is_lower_bound(self) -> bool:
        return self.interval[1] == math.inf

    @property
    def _limit_text(self) -> str:
        return self.bottleneck if self.bottleneck == NONE_BUSY else f"limited by {self.bottleneck}"

    def _rows(self) -> list[list[str]]:
        return [
            [f"{clients:,}", figure_text(rate), *(figure_text(1000 * time) for time in times), f"{share:.0%}"]
            for clients, rate, *times, share in zip(*self._loads.values(), strict=True)
        ]

    def __repr__(self) -> str:
        rate, (low, high) = f"{figure_text(self.throughput)} requests/s", map(figure_text, self.interval)
        rate = f">= {rate}" if self._is_lower_bound else f"{rate} ({low} to {high})"
        load = f"{self.clients:,} client{'s' * (self.clients != 1)}"
        bound = f" within a mean latency of {units.duration_text(self.max_latency)}" * (self.max_latency < math.inf)
        head = f"{rate}{bound}, in a closed loop of {load}; {self._limit_text}."
        head = head if self.throughput else f"0 requests/s{bound}."
        return f"<Capacity: {' '.join([head, *self.notes]).removesuffix('.')}>"

    def __str__(self) -> str:
        rows = [_HEADINGS, *self._rows()]
        widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
        return "\n".join([repr(self), *("  ".join(map(str.rjust, row, widths)) for row in rows)])

    def _repr_html_(self) -> str:
        return table(list(_HEADINGS), self._rows(), repr(self))


def figure_text(value: float) -> str:
    """Return a whole number from 100 on, and otherwise three significant digits."""
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"
