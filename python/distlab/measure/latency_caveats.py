"""Finds the caveats of latency statistics that the requests themselves show."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np
from numpy.typing import NDArray

from .. import units
from .caveats import LOWER_BOUND, Caveat
from .steady_state import MIN_CHANGE

Floats = NDArray[np.float64]
Mask = NDArray[np.bool_]

Statistics = Sequence[float | None]
"""Quantiles from 0 to 1, and None for the mean."""

OVERDUE_MEDIANS = 5
"""The number of median latencies after which an unanswered request is overdue."""

FEW = 3
"""The number of requests in flight that chance explains at any load."""

MIN_UNSUCCESSFUL = 0.01
"""The share of unsuccessful requests from which a sweep remarks on them beside a latency."""


def name_of(q: float | None) -> str:
    """Return a name such as "p99"."""
    return "mean" if q is None else f"p{100 * q:g}"


def names(statistics: Statistics, chosen: Mask) -> tuple[str, ...]:
    """Return the names of the chosen statistics."""
    return tuple(name_of(q) for q, is_chosen in zip(statistics, chosen, strict=True) if is_chosen)


def computed(statistics: Statistics, latency: Floats) -> Floats:
    """Return statistics of the responses; nan without any."""
    found, is_mean = np.full(len(statistics), np.nan), np.array([q is None for q in statistics], np.bool_)
    if len(answered := latency[~np.isnan(latency)]):
        found[is_mean] = answered.mean()
        if not is_mean.all():
            found[~is_mean] = np.quantile(answered, [q for q in statistics if q is not None])
    return found


def differ(first: Floats, second: Floats) -> Mask:
    """Return which statistics differ enough for a caveat. One that is nan does."""
    return ~(np.maximum(first, second) <= (1 + MIN_CHANGE) * np.minimum(first, second))


def drifting(statistics: Statistics, latency: Floats) -> Mask:
    """Return which statistics differ between the halves of the responses, if chance does not explain that."""
    first, second = np.array_split(latency[~np.isnan(latency)], 2)
    if len(second):
        standard_error = np.sqrt(first.var() / len(first) + second.var() / len(second))
        if abs(first.mean() - second.mean()) <= 4 * standard_error:
            return np.zeros(len(statistics), np.bool_)
    return differ(computed(statistics, first), computed(statistics, second))


def cut_by_timeouts(statistics: Statistics, exact: Floats, timeouts: Floats) -> Mask:
    """Return which statistics would be higher if the clients had waited longer."""
    if (
        not len(exact) or not len(timeouts) or not len(timeouts := timeouts[timeouts >= np.median(exact)])
    ):  # a reset ends a wait at once
        return np.full(len(statistics), bool(len(timeouts)))
    tails, known = [0.99 if q is None else q for q in statistics], np.concatenate([exact, timeouts])
    may_rise = differ(*(np.quantile(values, tails) for values in (known, np.append(exact, 1_000 * timeouts))))
    is_mean = np.array([q is None for q in statistics], np.bool_)
    return may_rise | is_mean if known.mean() > (1 + MIN_CHANGE) * exact.mean() else may_rise


def lower_bounds(statistics: Statistics, answered: Floats, waits: Floats, seconds: float) -> Mask:
    """Return which statistics unanswered requests have raised, or overdue ones may still raise, after ``seconds``."""
    if not len(answered) or not len(waits):
        return np.full(len(statistics), bool(len(waits)))
    is_plausible = waits.max() <= answered.max()
    if is_plausible and len(waits) <= FEW:  # these can move only a quantile that lies in a gap of the distribution
        return np.zeros(len(statistics), np.bool_)
    limits = (1 + MIN_CHANGE) * computed(statistics, answered)
    is_raised = computed(statistics, np.concatenate([answered, waits])) > limits
    # A healthy run also ends with requests in flight. Little's law gives the number that is usually overdue.
    overdue_after = OVERDUE_MEDIANS * np.median(answered)
    overdue = np.count_nonzero(waits > overdue_after)
    usual = np.maximum(answered - overdue_after, 0).sum() / (seconds or np.inf)
    if not overdue or (overdue <= 2 * usual + FEW and is_plausible):
        return is_raised
    tails = np.array([0.99 if q is None else q for q in statistics])
    highest = tails * (1 + overdue / len(answered))  # among the responses, if the overdue ones end last
    may_rise: Mask = (highest > 1) | differ(*np.quantile(answered, [tails, np.minimum(highest, 1)]))
    return is_raised | may_rise


def bound_caveat(figures: tuple[str, ...], unanswered: float, requests: float, timeouts: int = 0) -> Caveat:
    """Return the caveat of statistics that are lower bounds."""
    cause, advice = "are unanswered, so the latency counts only their wait so far", "run until they end, or "
    if timeouts:  # the status "info" does not say which, and no longer wait brings back a lost request
        cause = f"were lost or timed out{', or are unanswered' * bool(unanswered)}"
        cause, advice = f"{cause}, so the latency counts only their wait", ""
    text = f"{unanswered + timeouts:,} of {requests:,} requests {cause}; {advice}"
    return Caveat(LOWER_BOUND, figures, f'{text}report latency.only("ok") with the availability')


def omissions_text(early: int, begin: float, refusals: int) -> str:
    """Describe the requests that statistics leave out: those before the time ``begin``, and refusals; empty if none."""
    parts = []
    if early:
        parts.append(f"{early:,} request{'s' * (early > 1)} of the start-up (until {units.duration_text(begin)})")
    if refusals:
        parts.append(f"{refusals:,} failed request{'s' * (refusals > 1)}")
    return " and ".join(parts)
