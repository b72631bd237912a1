"""Output analysis of simulations: the end of the warm-up, and confidence intervals for correlated samples.

Every series is in time order. Callers validate their arguments. ``benches/steady_state.py`` measures the
coverage of the intervals and the rate of false remarks.
"""

from __future__ import annotations

import math
from functools import lru_cache
from typing import NamedTuple

import numpy as np
from numpy.typing import ArrayLike, NDArray

from . import units
from .errors import ParameterError

__all__ = [
    "WarmUp",
    "confidence_level",
    "has_trend",
    "mean_interval",
    "quantile_interval",
    "replication_interval",
    "warm_up",
]

Floats = NDArray[np.float64]

MIN_SAMPLES = 40
"""The length of the shortest series that is analysed."""

MIN_CHANGE = 0.05
"""The smallest relative change of level that counts as a warm-up or a trend."""

_UNKNOWN = (math.nan, math.nan)


class WarmUp(NamedTuple):
    """The number of leading samples to drop, and whether the series settles. If it does not, ``count`` is 0."""

    count: int  # type: ignore[assignment]  # hides tuple.count
    is_steady: bool


def warm_up(values: ArrayLike) -> WarmUp:
    """Find the warm-up of a series by the marginal standard error rule, MSER (White 1997).

    MSER cuts a little off most stationary series too, so its cut is taken only if the start differs significantly from
    the rest. A warm-up is at most half of the series. Samples that are not finite are skipped, but count as positions.
    A series that is too short to tell counts as steady.
    """
    series = _finite(values)
    if len(series) < MIN_SAMPLES or series.min() == series.max():
        return WarmUp(0, True)
    half = len(series) // 2
    cut, is_late = _mser_cut(series, half), _mser_cut(series, len(series) * 9 // 10) > half
    if (is_late and (has_trend(series) or _has_late_step(series))) or has_trend(series[cut:], reversals=1):
        return WarmUp(0, False)
    if not cut or not _start_differs(series, cut):
        return WarmUp(0, True)
    early, _, late = _batch_means(series[cut:], 3)
    if cut > len(series) / 8 and series[:cut].mean() < early < 0.97 * late:  # a queue that is still filling
        return WarmUp(0, False)
    return WarmUp(int(np.flatnonzero(np.isfinite(np.asarray(values, np.float64)))[cut]), True)


def confidence_level(confidence: float) -> float:
    """Validate and return a user's ``confidence``."""
    allowed = "a number above 0 and below 1, such as 0.95"
    if (level := units.number(confidence, "confidence", allowed)) >= 1:
        raise ParameterError("confidence", confidence, allowed)
    return level


def mean_interval(values: ArrayLike, confidence: float = 0.95, *, is_batched: bool = False) -> tuple[float, float]:
    """Return a confidence interval for the mean of a stationary series, by batch means; nan if it is too short.

    A run that missed the rare long queues has both a low mean and a low variance. So the side of the long tail is
    widened by the skewness correction of Willink (2005). Values that are means of batches may be half as many.
    """
    series = _finite(values)
    if len(series) < (MIN_SAMPLES // 2 if is_batched else MIN_SAMPLES):
        return _UNKNOWN
    if series.min() == series.max():
        return float(series[0]), float(series[0])
    mean, batches = float(series.mean()), _batch_count(series)
    error = float(_batch_means(series, batches).std(ddof=1)) / math.sqrt(batches)
    below = above = t = _student_t(confidence, batches - 1)
    short = _batch_means(series, 20) - mean
    skew = float(np.mean((short / (short.std() or math.inf)) ** 3)) / (6 * math.sqrt(len(short)))
    if abs(skew) > 1e-6:
        below, above = (abs((math.cbrt(1 + 6 * skew * (side - skew)) - 1) / (2 * skew)) for side in (t, -t))
    return max(mean - max(below, t) * error, float(series.min())), mean + max(above, t) * error


def quantile_interval(values: ArrayLike, q: float, confidence: float = 0.95) -> tuple[float, float]:
    """Return a confidence interval for a quantile of a stationary series; nan with under five samples beyond it.

    It spans two intervals, since each alone is too narrow in the tail of a queue: that of sectioning (Asmussen and
    Glynn 2007, III.5a), and that of the fraction of samples below the quantile (Woodruff 1952).

    If the tail of a correlated series comes from a few long queues, longer ones were probably missed. The upper end is
    then at least that of p90, extrapolated along an exponential tail, which a queue has in heavy traffic.
    """
    series = _finite(values)
    if len(series) < MIN_SAMPLES or round(len(series) * min(q, 1 - q), 6) < 5:
        return _UNKNOWN
    estimate, batches = float(np.quantile(series, q)), _batch_count(series)
    sections = np.array([np.quantile(section, q) for section in np.array_split(series, batches)])
    scale = _student_t(confidence, batches - 1) / math.sqrt(batches)
    margin = scale * math.sqrt(np.sum((sections - estimate) ** 2) / (batches - 1))
    share = scale * float(_batch_means((series <= estimate).astype(np.float64), batches).std(ddof=1))
    low, high = np.quantile(series, [max(q - share, 0), min(q + share, 1)]).tolist()
    if q > 0.9 and batches < 10 and _excursions(series, estimate) < 10:
        median, anchor = float(np.median(series)), quantile_interval(series, 0.9, confidence)[1]
        high = max(high, median + (anchor - median) * math.log(0.5 / (1 - q)) / math.log(0.5 / 0.1))
    return max(min(low, estimate - margin), float(series.min())), max(high, estimate + margin)


def replication_interval(
    values: ArrayLike, confidence: float = 0.95, *, bounds: tuple[float, float] = (-math.inf, math.inf)
) -> tuple[float, float]:
    """Return Student's t interval for the mean of independent runs; nan with fewer than two finite values.

    It is limited to ``bounds``, the range of possible values, but always contains the mean.
    """
    runs = _finite(values)
    if len(runs) < 2:
        return _UNKNOWN
    margin = _student_t(confidence, len(runs) - 1) * float(runs.std(ddof=1)) / math.sqrt(len(runs))
    mean = float(runs.mean())
    return min(max(mean - margin, bounds[0]), mean), max(min(mean + margin, bounds[1]), mean)


def _finite(values: ArrayLike) -> Floats:
    series = np.asarray(values, np.float64)
    return series[np.isfinite(series)]


def _batch_means(series: Floats, batches: int) -> Floats:
    edges = np.arange(batches + 1, dtype=np.int64) * len(series) // batches
    return np.asarray(np.add.reduceat(series, edges[:-1]) / np.diff(edges))


def _batch_count(series: Floats) -> int:
    """Return the number of batches: fewer and longer ones if short batches are correlated with their neighbours."""
    short = _batch_means(series, min(len(series), 160)) - series.mean()
    correlation = short[1:] @ short[:-1] / (short @ short or math.inf)
    return 4 if correlation > 0.7 else 5 if correlation > 0.3 else 10


def _excursions(series: Floats, level: float) -> int:
    """Return the number of times that a series rises from its median or below to above ``level``."""
    is_above = series[(series > level) | (series <= np.median(series))] > level
    return int(np.count_nonzero(is_above[1:] & ~is_above[:-1]))


def _mser_cut(series: Floats, most: int) -> int:
    """Return the best cut of at most ``most`` samples. Batches reveal a slow drift, and single samples a sharp edge."""
    size = max(len(series) // 200, 1)
    batches = len(series) // size
    coarse = size * int(_marginal_errors(_batch_means(series[: batches * size], batches))[: most // size + 1].argmin())
    fine = int(_marginal_errors(series)[: most + 1].argmin())
    return fine if fine and (fine > coarse - size or _is_sharp(series, fine, coarse)) else coarse


def _is_sharp(series: Floats, fine: int, coarse: int) -> bool:
    """Return whether the samples between two cuts are near the final level, compared with those before them."""
    level = series[coarse:].mean()
    return bool(abs(series[fine:coarse].mean() - level) < 0.1 * abs(series[:fine].mean() - level))


def _marginal_errors(series: Floats) -> Floats:
    """Return the MSER statistic for each cut: the variance of the remaining samples, divided by their number."""
    backwards = series[::-1] - series[-1]  # makes the error of a constant tail exactly zero
    kept = np.arange(1.0, len(series) + 1)
    return np.asarray((np.cumsum(backwards**2) - np.cumsum(backwards) ** 2 / kept) / kept**2)[::-1]


def _is_material(first: float, second: float) -> bool:
    return not math.isclose(first, second, rel_tol=MIN_CHANGE)


def has_trend(series: Floats, reversals: int = 4) -> bool:
    """Return whether ten batch means rise or fall, but for ``reversals`` of their 45 pairs (the Mann-Kendall test)."""
    means = _batch_means(series, 10)
    score = np.triu(np.sign(means - means[:, None])).sum()
    return bool(abs(score) >= 45 - 2 * reversals) and _is_material(means[0], means[-1])


def _has_late_step(series: Floats) -> bool:
    """Return whether the last tenth is at a level far from that of the first half."""
    means = _batch_means(series, 40)
    early, late = means[:20], means[-4:]
    is_far = abs(early.mean() - late.mean()) > 5 * (early.std() + late.std())
    return bool(is_far) and _is_material(early.mean(), late.mean())


def _start_differs(series: Floats, cut: int) -> bool:
    """Return whether the samples before ``cut``, or the first of them, are far outside all later windows as long."""
    level = float(series[cut:].mean())
    sums = np.concatenate([[0], np.cumsum(series[cut:])])
    for width in (cut, min(cut, max(cut // 4, 10)), min(cut, max(cut // 16, 50))):
        start, windows = float(series[:width].mean()), (sums[width:] - sums[:-width]) / width
        if 3 * width >= len(sums) or not _is_material(start, level):
            continue
        extreme = float(windows.max() if start > level else windows.min())
        factor = 2 + 12 * width / len(sums)  # few windows show little of the spread
        if 0 < start < extreme < level:  # a filling queue is bounded by zero, so ratios are compared
            if math.log(level / start) > 0.8 * factor * math.log(level / extreme):
                return True
        elif abs(start - level) > factor * abs(extreme - level):
            return True
    return False


@lru_cache
def _student_t(confidence: float, degrees: int) -> float:
    """Return the two-sided critical value of Student's t distribution."""
    # With t = sqrt(degrees) * tan(angle), the density of the angle is proportional to cos(angle) ** (degrees - 1).
    angles = np.linspace(0, min(math.pi / 2, 10 / math.sqrt(degrees)), 10_001)
    mass = np.concatenate([[0], np.cumsum(np.cos((angles[1:] + angles[:-1]) / 2) ** (degrees - 1))])
    return math.sqrt(degrees) * math.tan(np.interp(confidence * mass[-1], mass, angles))
