"""Finds the time at which the latencies of a run are steady, without taking a fault for its warm-up."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from .caveats import NO_STEADY_STATE, Caveat
from .statuses import STATUS
from .steady_state import MAX_FILLING, MIN_CHANGE, MIN_SAMPLES, before_outage, has_trend, warm_up

__all__ = ["AMBIGUOUS", "UNKNOWN_FAULTS", "Settling", "is_steady_from", "of_plain_values", "settling", "start_up_end"]

Floats = NDArray[np.float64]

AMBIGUOUS = (
    "the latency of the first part of the run differs from the rest; .steady keeps it, because that part may show a "
    "fault or a change of load, and not a warm-up"
)

UNKNOWN_FAULTS = (
    "the latencies change during the run, but .steady keeps them all: the times of faults are unknown, so a warm-up "
    "cannot be told from an outage; select the steady requests yourself"
)

MAY_INCLUDE_WARM_UP = Caveat("unknown warm-up", ("latency",), UNKNOWN_FAULTS)

_LOST = "some requests are never answered"
_OUTAGE = f"{_LOST} (lost, or waiting for a node that is down or cut off)"
_RISES = "latency rises for much of the run (overloaded, or too short)"

MIN_WARM_UP_LATENCIES = 3
"""Queues cannot fill in fewer mean latencies than this. In a large pool, many requests arrive in that time."""

MIN_RISE = 1.5
"""The ratio of two rates of arrivals from which the load has risen."""


class Settling(NamedTuple):
    """The time in seconds from which requests are steady: -inf without a warm-up, or inf, with a reason, if never."""

    start: float = -math.inf
    reason: str = ""
    is_ambiguous: bool = False  # whether the start differs from the rest, but may be no warm-up
    lacks_faults: bool = False  # whether it is ambiguous because the times of faults are unknown


def unsteady_caveat(figures: tuple[str, ...], reason: str) -> Caveat:
    """Return the caveat of statistics that have no steady state for this reason."""
    advice = "lower the load or run longer" if "overloaded" in reason else "run longer, or plot it over time"
    advice = "give the requests a timeout" if reason.startswith(_LOST) else advice
    advice = f"end the fault, or {advice}" if reason == _OUTAGE else advice
    return Caveat(NO_STEADY_STATE, figures, f"{reason}, so the latency depends on the length of the run; {advice}")


def start_up_end(blocks: Callable[[], Iterable[Mapping[str, Any]]], changes: Sequence[float] | None) -> float:
    """Return the time at which the requests that waited for the service to start were answered; -inf if none did.

    They did if no change precedes the first success, and that took over twice as long as three quarters of the later
    ones, up to the first change. So a burst at a running service is no start-up. ``blocks`` yields the operations.
    """

    def successes() -> Iterator[list[Floats]]:
        for block in blocks():
            ended = block["invoked"] + block["latency"]
            yield _rows((block["status"] == 0) & (ended < change), block["invoked"], ended)

    if changes is None:
        return -math.inf
    change = min(changes, default=math.inf)
    if math.isinf(first := min(ended.min(initial=math.inf) for _, ended in successes())):
        return -math.inf
    wait = first - min(block["invoked"].min(initial=math.inf) for block in blocks())
    if not wait:
        return -math.inf
    # Their backlog delays the next requests, and clients that have backed off return late. Stragglers do not count.
    early = (ended[(invoked < first - 1e-10) & (ended <= first + 4 * wait)] for invoked, ended in successes())
    for last in max(ended.max(initial=first) for ended in early), first:  # a short run may end before the backlog
        end, later, faster = round(float(last) * 1e9) / 1e9, 0, 0  # a closed loop sends again in that nanosecond
        for invoked, ended in successes():
            latency = (ended - invoked)[invoked >= end]
            later, faster = later + len(latency), faster + int(np.count_nonzero(latency < wait / 2))
        if later and faster >= 0.75 * later:
            return end
    return -math.inf


def settling(operations: Mapping[str, Any], changes: Sequence[float] | None, warm: float = -math.inf) -> Settling:
    """Analyse operations in the order of their requests.

    ``changes`` has the times of faults and similar events, if they are known. Caches were filling until ``warm``.
    """
    invoked, latency, status = (np.asarray(operations[name]) for name in ("invoked", "latency", "status"))
    if len(invoked) < MIN_SAMPLES:
        return Settling()
    cold = int(np.searchsorted(invoked, warm))
    if cold > MAX_FILLING * len(invoked):
        return Settling(math.inf, "a cache is still filling (the run is too short)")
    if changes is None:
        found = _between_changes(invoked, latency, status, (-math.inf,))  # a fault may precede the first request
        has_slow_start = _waits_for_service(*_rows(~np.isnan(latency), invoked, latency))
        differs = not found.reason and (found.is_ambiguous or has_slow_start or not warm_up(latency).is_steady)
        return found._replace(is_ambiguous=differs, lacks_faults=differs)
    if not cold or min(changes, default=math.inf) < warm:
        found = _between_changes(invoked, latency, status, changes)
        keeps_cold = found.start < warm and cold > 0 and not _have_same_mean(latency, latency[cold:])
        return found._replace(is_ambiguous=found.is_ambiguous or keeps_cold)
    found = _between_changes(invoked[cold:], latency[cold:], status[cold:], changes)
    return found._replace(start=max(found.start, float(invoked[cold])))


def of_plain_values(latency: Floats) -> Settling:
    """Analyse latencies without times. Nothing is cut, since they need not be those of one undisturbed run."""
    found = warm_up(latency)
    differs = not found.is_steady or (bool(found.count) and not _have_same_mean(latency, latency[found.count :]))
    return Settling(is_ambiguous=differs, lacks_faults=differs)


def _between_changes(invoked: Floats, latency: Floats, status: NDArray[Any], changes: Sequence[float]) -> Settling:
    """Seek the warm-up before the first change, and an overload after the last one that leaves enough requests."""
    last_request = invoked.max()
    is_disturbed = any(time <= last_request for time in changes)
    if _piles_up(invoked, latency, is_disturbed=is_disturbed):
        return Settling(math.inf, _cause_of_pile_up(invoked, latency, is_disturbed=is_disturbed))
    last_tenth, answered = invoked[len(invoked) * 9 // 10], ~np.isnan(latency)
    requests = invoked, latency, (status != STATUS.index("ok")) | ~answered
    invoked, latency, status = _rows(answered, invoked, latency, status)
    ended = np.maximum.accumulate(invoked + latency) if changes else invoked
    early, late = [time for time in changes if time < last_tenth], [time for time in changes if time >= last_tenth]
    is_final = (invoked >= max(early, default=-math.inf)) & (ended < min(late, default=math.inf))
    count, reason = _undisturbed(*_rows(is_final, latency, status), may_recover=bool(early))
    is_served = is_final & (status != STATUS.index("fail"))
    if reason and MIN_SAMPLES <= np.count_nonzero(is_served) < np.count_nonzero(is_final):
        # Refusals are fast, so a period of shedding looks like a change of latency.
        count, still_unsteady = _undisturbed(latency[is_served], status[is_served], may_recover=bool(early))
        count, reason = count and int(np.flatnonzero(is_served)[count]), still_unsteady and reason
    if reason == _RISES and _stays_level(*_rows(is_final, invoked, latency)):
        count, reason = int(np.count_nonzero(is_final)) // 4, ""
    if reason == _RISES and early and _returns_to(latency[ended < min(early)], latency[is_final]):
        reason = ""
    if reason:
        return Settling(math.inf, reason)
    had_settled = True
    if early:
        count, had_settled = warm_up(latency[ended < min(early)])
    if count and not _follows_arrivals(invoked, latency, count):
        return Settling(_before_outage(*requests, float(invoked[count]), min(changes, default=math.inf)))
    if not count and (waiting := _before_first_response(invoked, latency, min(changes, default=math.inf))):
        return Settling(float(invoked[waiting]))
    if early and not count:
        count = warm_up(latency).count
    return Settling(is_ambiguous=not had_settled or (bool(count) and not _have_same_mean(latency, latency[count:])))


def _before_first_response(invoked: Floats, latency: Floats, change: float) -> int:
    """Return the number of requests that waited for the service to start, if that took far longer than any later one.

    MSER needs a longer run to tell a first election from chance.
    """
    first = (invoked + latency).min(initial=math.inf)
    count = int(np.searchsorted(invoked, first - 1e-10))
    if not 0 < count <= len(invoked) / 2 or change <= (invoked + latency)[:count].max():
        return 0
    is_long = first - invoked[0] > 3 * latency[count:].max()
    return count if is_long and not _have_same_mean(latency, latency[count:]) else 0


def _waits_for_service(invoked: Floats, latency: Floats) -> bool:
    """Return whether the first response took far longer than a typical one, and that wait changes the mean."""
    first = (invoked + latency).min(initial=math.inf)
    later = latency[invoked >= first - 1e-10]
    return len(later) > 0 and first - invoked[0] > 10 * np.median(later) and not _have_same_mean(latency, later)


def _rows(mask: NDArray[np.bool_], *columns: NDArray[Any]) -> list[NDArray[Any]]:
    """Return these rows of each column, without a copy if they are the last ones."""
    first = len(mask) - np.count_nonzero(mask)
    return [column[first:] if not mask[:first].any() else column[mask] for column in columns]


def _before_outage(invoked: Floats, latency: Floats, failed: NDArray[np.bool_], start: float, change: float) -> float:
    """Return the end of the warm-up: ``start``, or an earlier time if that would cut an outage."""
    cut, end = np.searchsorted(invoked, [start, change]).tolist()
    count = before_outage(latency[:end], failed[:end], cut)
    return float(invoked[count]) if count else -math.inf


def is_steady_from(start: float, settled: Settling, invoked: Floats, latency: Floats) -> bool:
    """Return whether a cut at a fixed time leaves the steady state of the requests that have settled in this way."""
    (kept,) = _rows((invoked >= start) & ~np.isnan(latency), latency)
    if settled.reason or not len(kept) or start < MIN_WARM_UP_LATENCIES * kept.mean():
        return False
    return _have_same_mean(kept, *_rows(invoked >= max(start, settled.start), latency))


def _have_same_mean(first: Floats, second: Floats) -> bool:
    """Return whether two sets of latencies have responses, and about the same mean."""
    (first,), (second,) = _rows(~np.isnan(first), first), _rows(~np.isnan(second), second)
    return bool(len(first) and len(second)) and math.isclose(first.mean(), second.mean(), rel_tol=MIN_CHANGE)


def _undisturbed(latency: Floats, status: NDArray[Any], *, may_recover: bool) -> tuple[int, str]:
    """Return the length of the warm-up of responses between two changes, and the reason if they never settle."""
    if len(latency) < MIN_SAMPLES:
        return 0, ""
    found, quarter = warm_up(latency), len(latency) // 4
    is_rising = latency[: found.count or quarter].mean() < latency[-quarter:].mean()
    # Queues fill ever more slowly, so a plateau proves little unless it is much longer than the rise.
    if is_rising and (not found.is_steady or found.count > quarter):
        return 0, _RISES
    if is_rising and found.count and np.mean(status[-quarter:] == STATUS.index("info")) > 0.5:
        return 0, "latency rose until requests timed out (overloaded)"
    if not found.is_steady and not may_recover:
        return 0, "latency falls late in the run (too short a run, a falling load, or a long stall)"
    return found.count, ""


def _returns_to(before: Floats, after: Floats) -> bool:
    """Return whether the latencies after a fault end at the steady level that they had before it."""
    count, is_steady = warm_up(before)
    return len(before) >= MIN_SAMPLES and is_steady and _have_same_mean(before[count:], after[-(len(after) // 4) :])


def _stays_level(invoked: Floats, latency: Floats) -> bool:
    """Return whether the requests in flight are constant after the first quarter, and their latency has no trend.

    That is a closed loop. No queue of it can still be filling, so the weaker signs of a rise are noise.
    """
    quarter = len(invoked) // 4
    in_flight = np.searchsorted(invoked, invoked, "right") - np.searchsorted(
        np.sort(invoked + latency), invoked + 1e-10
    )
    return bool(np.ptp(in_flight[quarter:]) <= 1) and not has_trend(latency[quarter:])


def _piles_up(invoked: Floats, latency: Floats, *, is_disturbed: bool) -> bool:
    """Return whether the requests in flight grow throughout the second half, which responses alone may not show."""
    half, completed = len(invoked) // 2, invoked + latency
    least = max(MIN_CHANGE * half, MIN_SAMPLES)
    if np.count_nonzero(~(completed <= invoked[-1])) < least:
        return False
    responses = np.searchsorted(np.sort(completed), invoked[half:], "right")
    if is_disturbed and responses[-1] == responses[half // 2]:
        return False  # an outage, which stays in the result
    in_flight = np.arange(half, len(invoked), dtype=np.float64) - responses
    return bool(in_flight[-1] - in_flight[0] >= least) and has_trend(in_flight, reversals=1)


def _cause_of_pile_up(invoked: Floats, latency: Floats, *, is_disturbed: bool) -> str:
    """Return the reason why the requests in flight grow: an outage, lost requests, or an overload."""
    if (is_unanswered := np.isnan(latency)).all():
        return "no request was answered (an outage, or timeouts shorter than a round trip)"
    if is_unanswered.any():
        oldest = int(is_unanswered.argmax())
        age, earlier = invoked[-1] - invoked[oldest], invoked[oldest] - invoked[0]
        has_load_risen = oldest >= MIN_SAMPLES and (len(invoked) - oldest) * earlier > MIN_RISE * oldest * age
        # In a queue that grows, the requests just ahead of the oldest have waited nearly as long as it has. Later
        # ones prove no queue after a fault, since they may have waited for the locks of those that are stuck.
        compared = latency[:oldest] if is_disturbed and not has_load_risen else latency[~is_unanswered]
        if age > 3 * compared.max(initial=0):
            return _OUTAGE if is_disturbed else f"{_LOST} (lost, or passed over by an overloaded server)"
    return "requests arrive faster than they are answered (overloaded, or too short)"


def _follows_arrivals(invoked: Floats, latency: Floats, count: int) -> bool:
    """Return whether the first ``count`` requests were slow in a burst of arrivals, or fast in a lull."""
    seconds, level = invoked[count] - invoked[0], latency[count:].mean()
    remaining, initial = invoked[-1] - invoked[count], latency[:count].mean()
    if initial < level:
        expected = seconds * (len(invoked) - count) / (remaining or math.inf)
        return bool(expected - count > 4 * math.sqrt(expected))
    # A window that is short beside the latencies would take the start of a closed loop for a burst.
    for width in np.maximum(min(seconds, remaining / 3) / np.array([1, 4, 16]), max(initial, 2 * level)):
        arrivals = np.searchsorted(invoked, invoked + width) - np.arange(len(invoked), dtype=np.int64)
        peak = max(int(arrivals[:count].max()), 0)
        if peak - np.quantile(arrivals[count:], 0.9) > 3 * math.sqrt(peak):
            return True
    return False
