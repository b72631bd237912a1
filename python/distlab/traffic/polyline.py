"""The piecewise linear form in which the simulator takes every changing rate."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from itertools import pairwise
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from ..errors import ParameterError
from ..units import SECOND

__all__ = ["Floats", "Polyline", "binned", "sampled"]

Floats = NDArray[np.float64]

MAX_POINTS = 1_000_000
"""The maximum number of points of a changing rate."""

SAMPLES = (4_000, 64_000)
"""The number of equal intervals at which a function is sampled first, and again if that has missed something."""

PROBES = 1_000
"""The number of irregular times at which the samples are compared with the function."""

_GOLDEN_RATIO = 0.6180339887498949

TOLERANCE = 1e-5
"""An interval is halved while the function at its middle is off the line by more than this fraction of the peak."""

MAX_SAMPLES = 200_000
"""The maximum number of times at which a function is sampled."""


class Polyline(NamedTuple):
    """A piecewise linear rate. Two points with the same time make a step.

    Attributes
    ----------
    times : list of int
        The times of the points in nanoseconds, in ascending order from 0.
    rates : list of float
        The requests per second at each point.
    repeats : bool
        Whether the curve starts again after its last point. Otherwise the last rate stays.
    """

    times: list[int]
    rates: list[float]
    repeats: bool = False

    @classmethod
    def through(cls, points: Iterable[tuple[int, float]], *, repeats: bool = False) -> Polyline:
        """Return the line through points that are in order. The rate is 0 before the first one."""
        listed = list(points)
        if listed[0][0] > 0:
            listed = [(0, 0.0), (listed[0][0], 0.0), *listed]
        return cls([time for time, _ in listed], [rate for _, rate in listed], repeats)

    @classmethod
    def of_data(cls, data: Mapping[str, Any]) -> Polyline:
        """Return the line that the simulator describes."""
        return cls(list(data["times"]), list(data["rates"]), data["repeats"])

    def at(self, times: Any) -> Floats:
        """Return the rates at times in nanoseconds. At a step, this is the rate after it."""
        known, rates = np.array(self.times, dtype=np.float64), np.array(self.rates)
        times = np.asarray(times, dtype=np.float64) % (known[-1] if self.repeats else np.inf)
        left = np.searchsorted(known, times, side="right") - 1
        right = np.minimum(left + 1, len(known) - 1)
        share = (times - known[left]) / np.maximum(known[right] - known[left], 1)
        return np.asarray(rates[left] + share * (rates[right] - rates[left]), dtype=np.float64)

    def expected(self, times: Any) -> Floats:
        """Return the expected numbers of requests up to times in nanoseconds: the integral of the rate."""
        known, rates = np.array(self.times, dtype=np.float64), np.array(self.rates)
        sums = np.concatenate([[0.0], np.cumsum(np.diff(known) * (rates[1:] + rates[:-1]) / 2)])
        periods, times = np.divmod(np.asarray(times, dtype=np.float64), known[-1] if self.repeats else np.inf)
        left = np.searchsorted(known, times, side="right") - 1
        rest = (times - known[left]) * (rates[left] + self.at(times)) / 2
        return np.asarray((periods * sums[-1] + sums[left] + rest) / SECOND, dtype=np.float64)

    def spread(self, end: int, most: int) -> Floats:
        """Return the approximate nanoseconds of evenly spaced requests before ``end``, thinned out to ``most``."""
        grid = np.linspace(0, end, 100_001)
        sums = self.expected(grid)
        counts = np.linspace(0, sums[-1], min(int(np.ceil(sums[-1])), most), endpoint=False)
        return grid[np.searchsorted(sums, counts, side="right") - 1]

    @property
    def end(self) -> int | None:
        """The time from which the rate stays 0, or None if there is no such time."""
        if self.repeats or self.rates[-1] > 0:
            return None
        return self.times[max((index + 1 for index, rate in enumerate(self.rates) if rate > 0), default=0)]

    def cut(self, end: int) -> Polyline:
        """Return the line from 0 to ``end``, with its periods written out."""
        period = self.times[-1]
        shifts = range(0, end, period) if self.repeats else [0]
        points = [(shift + time, rate) for shift in shifts for time, rate in zip(self.times, self.rates, strict=True)]
        last = float(self.at(max(end - 1, 0)))
        return Polyline.through([*(it for it in points if it[0] < end), (end, last)])

    def drawn(self, end: int) -> tuple[Floats, Floats]:
        """Return the seconds and rates of a line to draw up to ``end``. Very many periods are averaged."""
        periods = end // self.times[-1] if self.repeats else 0
        if periods > 100 or periods * len(self.times) > MAX_POINTS:
            edges = np.linspace(0, end, 101)
            return binned(edges, np.diff(self.expected(edges)))
        line = self.cut(end)
        return np.array(line.times) / SECOND, np.array(line.rates)


def binned(edges: Floats, counts: NDArray[Any]) -> tuple[Floats, Floats]:
    """Return the seconds and rates of a line of steps, for numbers of requests between edges in nanoseconds."""
    seconds = edges / SECOND
    return np.repeat(seconds, 2)[1:-1], np.repeat(counts / np.diff(seconds), 2)


def sampled(function: Callable[[int], float], end: int) -> Polyline:
    """Approximate a function of nanoseconds from 0 to ``end``, and verify the result at unrelated times."""
    probes = [int((end - 1) * (step * _GOLDEN_RATIO % 1)) for step in range(1, PROBES + 1)]
    rates = np.array([function(time) for time in probes])
    for intervals in SAMPLES:
        line = _refined(function, sorted({(end - 1) * step // intervals for step in range(intervals + 1)}))
        if line is None:
            break
        if np.abs(line.at(probes) - rates).max() <= 100 * TOLERANCE * max(line.rates):
            return line
    problem = (
        f"the function changes too often to be followed with {MAX_SAMPLES:,} samples. It must not be random; "
        "for a periodic rate, use distlab.Sine, or distlab.Steps or distlab.Curve with period="
    )
    raise ParameterError("rate", None, "a function that is smooth between a limited number of steps", problem)


def _refined(function: Callable[[int], float], grid: list[int]) -> Polyline | None:
    """Sample a function on a grid, and locate its steps and bends by bisection. None if there are too many."""
    found = {time: function(time) for time in grid}
    tolerance, pending = TOLERANCE * max(found.values()), list(pairwise(grid))
    while pending:
        low, high = pending.pop()
        if high - low < 2:
            continue
        middle = (low + high) // 2
        rate, on_line = function(middle), found[low] + (found[high] - found[low]) * (middle - low) / (high - low)
        if abs(rate - on_line) > tolerance:
            found[middle] = rate
            pending += [(low, middle), (middle, high)]
        if len(found) > MAX_SAMPLES:
            return None
    return Polyline.through(sorted(found.items()))
