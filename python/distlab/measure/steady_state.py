"""Output analysis of simulations: the end of the warm-up, and confidence intervals for correlated samples.

Every series is in time order. Callers validate their arguments. ``benches/steady_state.py`` measures the
coverage of the intervals and the rate of false remarks.
"""

from __future__ import annotations

import math
from functools import cached_property, lru_cache
from typing import NamedTuple

import numpy as np
from numpy.typing import ArrayLike, NDArray

from .. import units
from .._support._platform import sort_floats
from ..errors import ParameterError, VacuousWarning, warn
from .caveats import Caveat, reported

__all__ = [
    "Interval",
    "Samples",
    "WarmUp",
    "before_outage",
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

MAX_FILLING = 0.75
"""The largest share of a run that is left out because a cache or a memory is known to be filling."""

FEW_EVENTS = (
    "this interval may be much too narrow, since it rests on a few very slow events (a heavy tail, or rare stalls); "
    "make the run longer, or compare many seeds with dl.sweep(seeds=)"
)


class Interval(NamedTuple):
    """A confidence interval. ``doubt`` is the reason why it is nan or cannot be trusted, if any."""

    low: float = math.nan
    high: float = math.nan
    doubt: str = ""

    def reported(self) -> tuple[float, float]:
        """Return the two ends for a user, with a warning if there is a doubt."""
        if math.isnan(self.low):
            warn(VacuousWarning, "no interval", f"the interval is nan: {self.doubt}")
        elif self.doubt:
            reported(None, [Caveat("doubtful interval", ("interval",), self.doubt)])
        return self.low, self.high


class WarmUp(NamedTuple):
    """The number of leading samples to drop, and whether the series settles. If it does not, ``count`` is 0."""

    count: int  # type: ignore[assignment]  # hides tuple.count
    is_steady: bool


class Samples:
    """The finite values of a series, with what its intervals have in common. Each is computed once."""

    def __init__(self, values: ArrayLike) -> None:
        self.series = _finite(values)

    @cached_property
    def batches(self) -> int:
        """The number of batches."""
        return _batch_count(self.series)

    @cached_property
    def ordered(self) -> Floats:
        """The values in ascending order."""
        return sort_floats(self.series.copy())

    @cached_property
    def sections(self) -> list[Floats]:
        """The values of each batch in ascending order."""
        return [sort_floats(section.copy()) for section in np.array_split(self.series, self.batches)]

    @cached_property
    def rises(self) -> Floats:
        """The positive steps from one value to the next, in ascending order."""
        steps = sort_floats(np.diff(self.series))
        return steps[steps.searchsorted(0, "right") :]

    @cached_property
    def correlation(self) -> float:
        """The correlation of neighbouring values."""
        return 1 - float(np.mean(np.diff(self.series) ** 2) / (2 * self.series.var()))

    def quantile(self, q: float) -> float:
        """Return what ``np.quantile`` does."""
        return _quantile(self.ordered, q)


def _quantile(ordered: Floats, q: float) -> float:
    """Like ``np.quantile``, with the same rounding, for values in ascending order."""
    index, share = divmod((len(ordered) - 1) * q, 1)
    low, high = ordered[int(index)], ordered[min(int(index) + 1, len(ordered) - 1)]
    return float(low + (high - low) * share if share < 0.5 else high - (high - low) * (1 - share))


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
    cut, late_cut = _mser_cuts(series, half, len(series) * 9 // 10)
    is_late = late_cut > half
    if (is_late and (has_trend(series) or _has_late_step(series))) or has_trend(series[cut:], reversals=1):
        return WarmUp(0, False)
    if not cut or not _start_differs(series, cut):
        return WarmUp(0, abs(_drift(series, len(series) // 20)) < 4.5)
    early, _, late = _batch_means(series[cut:], 3)
    if cut > len(series) / 8 and series[:cut].mean() < early < 0.97 * late:  # a queue that is still filling
        return WarmUp(0, False)
    # MSER stops where a drift sinks into the noise. Less evidence is needed that it goes on than that there is one.
    if _drift(series, cut) * np.sign(series[cut:].mean() - series[:cut].mean()) > 2.5:
        return WarmUp(0, False)
    return WarmUp(int(np.flatnonzero(np.isfinite(np.asarray(values, np.float64)))[cut]), True)


def before_outage(values: Floats, failed: NDArray[np.bool_], cut: int, width: int = 10) -> int:
    """Shorten a warm-up of ``cut`` samples, so that it keeps a stall or failures that follow a healthy stretch.

    A stretch is healthy if its windows of ``width`` samples are no worse than those after the cut. Values may be nan.
    """
    if cut <= width or np.count_nonzero(np.isfinite(values[cut:])) < 2 * width:
        return cut
    level = float(np.nanmean(values[cut:]))
    means, failures = (_window_means(series, width) for series in (np.nan_to_num(values, nan=level), failed))
    median, high = np.quantile(means[cut:], [0.5, 0.9])
    spread, usual_failures = max(high - median, MIN_CHANGE * median), failures[cut:].max()
    is_healthy = (means[:cut] <= median + 2 * spread) & (failures[:cut] <= np.quantile(failures[cut:], 0.9))
    edges = np.flatnonzero(np.diff(is_healthy, prepend=False, append=False))
    # A short lull within a long warm-up does not end it.
    stretches = (pair for pair in edges.reshape(-1, 2).tolist() if pair[1] + width - pair[0] > pair[0] / 2)
    begin, end = next(stretches, (cut, cut))
    excess = means[end:cut] - level
    is_stall = excess[means[end:cut] > median + 5 * spread].sum() > max(excess.sum() / 2, 0)
    return begin if is_stall or (failures[end:cut] > usual_failures).any() else cut


def confidence_level(confidence: float) -> float:
    """Validate and return a user's ``confidence``."""
    allowed = "a number above 0 and below 1, such as 0.95"
    if (level := units.number(confidence, "confidence", allowed)) >= 1:
        raise ParameterError("confidence", confidence, allowed)
    return level


def mean_interval(values: ArrayLike | Samples, confidence: float = 0.95, *, is_batched: bool = False) -> Interval:
    """Return a confidence interval for the mean of a stationary series, by batch means; nan if it is too short.

    A run that missed the rare long queues has both a low mean and a low variance. So the side of the long tail is
    widened by the skewness correction of Willink (2005). Values that are means of batches may be half as many.
    """
    samples = values if isinstance(values, Samples) else Samples(values)
    if len(series := samples.series) < (MIN_SAMPLES // 2 if is_batched else MIN_SAMPLES):
        return Interval(doubt="there are too few samples; make the run longer")
    if series.min() == series.max():
        return Interval(float(series[0]), float(series[0]))
    mean, batches = float(series.mean()), samples.batches
    error = float(_batch_means(series, batches).std(ddof=1)) / math.sqrt(batches)
    below = above = t = _student_t(confidence, batches - 1)
    short = _batch_means(series, 20) - mean
    skew = float(np.mean((short / (short.std() or math.inf)) ** 3)) / (6 * math.sqrt(len(short)))
    if abs(skew) > 1e-6:
        below, above = (abs((math.cbrt(1 + 6 * skew * (side - skew)) - 1) / (2 * skew)) for side in (t, -t))
    low, high = max(mean - max(below, t) * error, float(series.min())), mean + max(above, t) * error
    # Means of batches hide the tail. Unlike a quantile, a mean depends on it even if the samples are independent.
    return Interval(low, high) if is_batched else _with_heavy_tail(samples, (low, mean, high), 7, least_weight=0.3)


def quantile_interval(values: ArrayLike | Samples, q: float, confidence: float = 0.95) -> Interval:
    """Return a confidence interval for a quantile of a stationary series; nan with under five samples beyond it.

    It spans two intervals, since each alone is too narrow in the tail of a queue: that of sectioning (Asmussen and
    Glynn 2007, III.5a), and that of the fraction of samples below the quantile (Woodruff 1952).

    If the tail of a correlated series comes from a few long queues, longer ones were probably missed. The upper end is
    then at least that of p90, extrapolated along an exponential tail, which a queue has in heavy traffic.
    """
    samples = values if isinstance(values, Samples) else Samples(values)
    if len(series := samples.series) < MIN_SAMPLES:
        return Interval(doubt="there are too few samples; make the run longer")
    if round(len(series) * min(q, 1 - q), 6) < 5:
        return Interval(doubt=f"fewer than five samples are beyond q={q:g}; make the run longer, or q less extreme")
    gain = 7 if q <= 0.9 else 14  # the far tail is made of the largest jobs alone
    return _with_heavy_tail(samples, _light_tailed_quantile(samples, q, confidence), gain, least_weight=0)


def _light_tailed_quantile(samples: Samples, q: float, confidence: float) -> tuple[float, float, float]:
    """Return the lower end of a quantile's interval, its estimate, and the upper end."""
    series, estimate, batches = samples.series, samples.quantile(q), samples.batches
    sections = np.array([_quantile(section, q) for section in samples.sections])
    scale = _student_t(confidence, batches - 1) / math.sqrt(batches)
    margin = scale * math.sqrt(np.sum((sections - estimate) ** 2) / (batches - 1))
    share = scale * float(_batch_means((series <= estimate).astype(np.float64), batches).std(ddof=1))
    low, high = samples.quantile(max(q - share, 0)), samples.quantile(min(q + share, 1))
    if q > 0.9 and batches < 10 and _excursions(series, estimate, samples.quantile(0.5)) < 10:
        median, anchor = float(np.median(series)), _light_tailed_quantile(samples, 0.9, confidence)[2]
        high = max(high, median + (anchor - median) * math.log(0.5 / (1 - q)) / math.log(0.5 / 0.1))
    return max(min(low, estimate - margin), float(samples.ordered[0])), estimate, max(high, estimate + margin)


def _with_heavy_tail(
    samples: Samples, light: tuple[float, float, float], gain: float, *, least_weight: float
) -> Interval:
    """Raise the upper end of an interval if the tail is heavier than exponential, and doubt it if very much so.

    A queue jumps up by about the work of a request, so the jumps show the tail of the work at any utilization. Its
    index is estimated as by Hill (1975). A run that missed the rare largest jobs still has the index, but its results
    are too low, the more so the more requests wait for one job. The factors are fitted to M/G/1 queues.
    """
    (low, estimate, high), rises = light, samples.rises
    jumps = rises[rises.searchsorted(1e-6 * abs(estimate), "right") :]  # without rounding errors
    top = max(math.isqrt(len(jumps)), 10)
    if len(jumps) < 2 * top:
        return Interval(low, high)
    index = float(np.log(jumps[-top:] / jumps[-top - 1]).mean())
    excess = index - 1 / math.log(len(jumps) / top)  # about 0 for an exponential tail
    correlation = samples.correlation
    high += (high - estimate) * gain * min(max(excess - 0.05, 0), 0.3) * max(correlation, least_weight)
    squares = (jumps / jumps[-1]) ** 2
    # The effective number of jumps behind the variance. A dot product would start threads that spin on all cores.
    events = float(squares.sum() ** 2 / (squares**2).sum())
    is_few = events < min(20 if excess > 0.33 else 5, len(jumps) / 30)
    is_affected = max(correlation, least_weight) >= 0.3 and high > 1.1 * estimate
    return Interval(low, high, FEW_EVENTS if is_few and is_affected else "")


def replication_interval(
    values: ArrayLike, confidence: float = 0.95, *, bounds: tuple[float, float] = (-math.inf, math.inf)
) -> tuple[float, float]:
    """Return Student's t interval for the mean of independent runs; nan with fewer than two finite values.

    It is limited to ``bounds``, the range of possible values, but always contains the mean.
    """
    runs = _finite(values)
    if len(runs) < 2:
        return math.nan, math.nan
    margin = _student_t(confidence, len(runs) - 1) * float(runs.std(ddof=1)) / math.sqrt(len(runs))
    mean = float(runs.mean())
    return min(max(mean - margin, bounds[0]), mean), max(min(mean + margin, bounds[1]), mean)


def order_interval(values: ArrayLike, q: float, confidence: float = 0.95) -> tuple[float, float]:
    """Return the interval of a quantile of independent runs, between two of their order statistics.

    It holds for every distribution, since the number of runs below the quantile is binomial. With too few runs beyond
    the quantile, an end is infinite.
    """
    ordered = np.concatenate([[-math.inf], np.sort(_finite(values)), [math.inf]])
    count = len(ordered) - 2
    below = np.arange(1, count + 1)
    ratios = np.log((count - below + 1) / below * q / (1 - q))
    at_most = np.cumsum(np.exp(count * math.log1p(-q) + np.append(0, np.cumsum(ratios))))
    low, high = np.searchsorted(at_most, [(1 - confidence) / 2, (1 + confidence) / 2])
    return float(ordered[low]), float(ordered[min(high + 1, count + 1)])


def _finite(values: ArrayLike) -> Floats:
    series = np.asarray(values, np.float64)
    is_finite = np.isfinite(series)
    return series if series.ndim == 1 and is_finite.all() else series[is_finite]


def _batch_means(series: Floats, batches: int) -> Floats:
    edges = np.arange(batches + 1, dtype=np.int64) * len(series) // batches
    return np.asarray(np.add.reduceat(series, edges[:-1].astype(np.intp, copy=False)) / np.diff(edges))


def _window_means(series: NDArray[np.float64 | np.bool_], width: int) -> Floats:
    sums = np.concatenate([[0.0], np.cumsum(series)])
    return np.asarray((sums[width:] - sums[:-width]) / width)


def _batch_count(series: Floats) -> int:
    """Return the number of batches: fewer and longer ones if short batches are correlated with their neighbours."""
    short = _batch_means(series, min(len(series), 160)) - series.mean()
    correlation = short[1:] @ short[:-1] / (short @ short or math.inf)
    return 4 if correlation > 0.7 else 5 if correlation > 0.3 else 10


def _excursions(series: Floats, level: float, median: float) -> int:
    """Return the number of times that a series rises from its median or below to above ``level``."""
    is_above = series[(series > level) | (series <= median)] > level
    return int(np.count_nonzero(is_above[1:] & ~is_above[:-1]))


def _mser_cuts(series: Floats, *limits: int) -> list[int]:
    """Return the best cut within each limit. Batches reveal a slow drift, and single samples a sharp edge."""
    size = max(len(series) // 200, 1)
    batches = len(series) // size
    of_batches, of_samples = _marginal_errors(_batch_means(series[: batches * size], batches)), _marginal_errors(series)
    cuts = []
    for most in limits:
        coarse, fine = size * int(of_batches[: most // size + 1].argmin()), int(of_samples[: most + 1].argmin())
        cuts.append(fine if fine and (fine > coarse - size or _is_sharp(series, fine, coarse)) else coarse)
    return cuts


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


def _drift(series: Floats, cut: int) -> float:
    """Return the t statistic of a drift from ``cut`` on that slows down, as that of a cache does; 0 if it is small."""
    batches = 20
    means = _batch_means(series[cut:], batches)
    ages = np.log(cut + (np.arange(batches) + 0.5) * (len(series) - cut) / batches)
    ages -= ages.mean()
    slope = float(ages @ means / (ages @ ages))
    fitted = means.mean() + slope * ages
    if not _is_material(fitted[0], fitted[-1]):
        return 0.0
    residuals = means - fitted
    if not (squares := float(residuals @ residuals)):
        return math.copysign(math.inf, slope)
    correlation = max(float(residuals[1:] @ residuals[:-1]) / squares, 0)
    return slope / math.sqrt(squares / (batches - 2) / float(ages @ ages) * (1 + correlation) / (1 - correlation))


def _has_late_step(series: Floats) -> bool:
    """Return whether the last tenth is at a level far from that of the first half."""
    means = _batch_means(series, 40)
    early, late = means[:20], means[-4:]
    is_far = abs(early.mean() - late.mean()) > 5 * (early.std() + late.std())
    return bool(is_far) and _is_material(early.mean(), late.mean())


def _start_differs(series: Floats, cut: int) -> bool:
    """Return whether the samples before ``cut``, or the first of them, are far outside all later windows as long."""
    level = float(series[cut:].mean())
    kept = len(series) - cut
    for width in (cut, min(cut, max(cut // 4, 10)), min(cut, max(cut // 16, 50))):
        start = float(series[:width].mean())
        if 3 * width > kept or not _is_material(start, level):
            continue
        windows = _window_means(series[cut:], width)
        extreme = float(windows.max() if start > level else windows.min())
        factor = 2 + 12 * width / (kept + 1)  # few windows show little of the spread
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
