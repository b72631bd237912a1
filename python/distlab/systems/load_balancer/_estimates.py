"""The statistics of one policy at one load: estimates, confidence intervals, and whether the runs were steady."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from ...measure.latency import Latency
from ...measure.steady_state import Samples, mean_interval, quantile_interval, replication_interval
from ...measure.warm_up import is_steady_from, settling

Floats = NDArray[np.float64]

QUANTITIES = ("mean", "p50", "p99", "failed")

BOUNDS = ((0.0, math.inf),) * 3 + ((0.0, 1.0),)
"""The range of each of ``QUANTITIES``."""

WARM_UP = 0.1
"""The fraction of the requests at the start of a run that is not measured, because the queues begin empty."""

MAX_SERIES = 20_000
"""The latencies of a longer run are averaged in this many bins, to find its warm-up."""

FORMULA_TOLERANCE = 0.2
"""A mean this far below the formula, with all of its interval below it, is from too short a run."""


class Estimate(NamedTuple):
    """A value and an interval for each of ``QUANTITIES``, and the latencies in the order of arrival."""

    values: Floats
    intervals: Floats
    series: Floats
    steady_share: float  # the share of the runs whose measured requests are steady by the rule of Latency.steady


def latencies(responses: Latency) -> Floats:
    """Return the latency of each request, or nan if it did not succeed."""
    return np.where(responses._operations()["status"] == 0, np.asarray(responses.values), np.nan)


def timeouts(responses: Latency) -> Floats:
    """Return the wait of each request that has timed out, and nan for the others."""
    return np.where(responses._masks()[2], np.asarray(responses.values), np.nan)


def statistics(latency: Floats, waits: Floats | None = None) -> Floats:
    """Return the value of each of ``QUANTITIES``. As in ``Latency``, the waits of timeouts count if they raise it."""
    found = _statistics(Samples(latency), np.isnan(latency).mean() if len(latency) else math.nan)
    if waits is None or np.isnan(waits).all():
        return found
    return np.fmax(found, _statistics(Samples(np.fmax(latency, waits)), math.nan))


def _statistics(succeeded: Samples, failed: float) -> Floats:
    if not len(succeeded.series):
        return np.array([math.nan, math.nan, math.nan, failed])
    return np.array([succeeded.series.mean(), succeeded.quantile(0.5), succeeded.quantile(0.99), failed])


def of_run(responses: Latency) -> Estimate:
    """Estimate from one run, whose latencies are correlated. An interval that cannot be trusted is nan."""
    latency, operations = latencies(responses), responses._operations()
    first, invoked = int(WARM_UP * len(latency)), operations["invoked"]
    counted, failures = Samples(latency[first:]), np.isnan(latency[first:])
    values = _statistics(counted, 1 - len(counted.series) / len(failures))
    if failures.any() and (raised := statistics(latency[first:], waits := timeouts(responses)[first:]))[0] != values[0]:
        counted, values = Samples(np.fmax(latency[first:], waits)), raised
    found = [mean_interval(counted), *(quantile_interval(counted, q) for q in (0.5, 0.99)), mean_interval(failures)]
    ends = [(math.nan, math.nan) if doubt else (low, high) for low, high, doubt in found]
    intervals = np.clip(ends, *np.hsplit(np.array(BOUNDS), 2))
    if np.isnan(responses.values).any():  # the run is over, so these were lost, and are no growing queue
        operations = {name: operations[name][~np.isnan(latency)] for name in ("invoked", "latency", "status")}
    settled = settling(operations, responses._changes, responses._warm)
    is_settled = is_steady_from(invoked[first], settled, invoked, latency)
    size = math.ceil(len(latency) / MAX_SERIES)
    bins = latency[: len(latency) // size * size].reshape(-1, size)
    return Estimate(values, intervals, _known_mean(bins.T), float(is_settled))


def over_seeds(values: Sequence[Floats]) -> tuple[Floats, Floats]:
    """Return the means and intervals of the statistics of independent runs."""
    rows = np.array(values)
    intervals = [replication_interval(column, bounds=bounds) for column, bounds in zip(rows.T, BOUNDS, strict=True)]
    return _known_mean(rows), np.array(intervals)


def combined(runs: Sequence[Estimate]) -> Estimate:
    """Estimate from independent runs. The average of their series shows a warm-up with less noise (Welch)."""
    if len(runs) == 1:
        return runs[0]
    series, share = _known_mean(np.array([run.series for run in runs])), np.mean([run.steady_share for run in runs])
    return Estimate(*over_seeds([run.values for run in runs]), series, float(share))


def is_steady(estimate: Estimate, predicted: float, seconds: float) -> bool:
    """Return whether runs of this duration were measured in a steady state, whose mean is ``predicted`` (or nan)."""
    mean, known = estimate.values[0], ~np.isnan(estimate.series)
    if math.isnan(mean):
        return True  # there is no latency that could mislead
    is_below_formula = mean < (1 - FORMULA_TOLERANCE) * predicted and not estimate.intervals[0, 1] >= predicted
    if is_below_formula or estimate.steady_share <= 0.5:
        return False
    invoked, series = np.linspace(0, seconds, len(known))[known], estimate.series[known]
    settled = settling({"invoked": invoked, "latency": series, "status": np.zeros(len(series))}, ())
    return is_steady_from(WARM_UP * seconds, settled, invoked, series)


def _known_mean(rows: Floats) -> Floats:
    """Return the mean of each column without its nans. Unlike ``nanmean``, it does not warn of an empty one."""
    if not np.isnan(rows).any():
        return np.asarray(sum(rows) / len(rows))
    with np.errstate(invalid="ignore"):
        return np.asarray(np.nansum(rows, axis=0) / np.count_nonzero(~np.isnan(rows), axis=0))
