"""Tells the warm-up of a replay from its steady state, by the mean times of its batches."""

from __future__ import annotations

import math
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from ..measure.caveats import NO_STEADY_STATE, Caveat
from ..measure.steady_state import MAX_FILLING, MIN_CHANGE, MIN_SAMPLES, Interval, before_outage, mean_interval, warm_up

FILLING_TLB = "the steady EMAT includes the misses of a TLB that was still filling; replay a longer trace, or twice"
FILLING_MEMORY = (
    "the steady EMAT leaves out all page faults, but memory was still filling at the end, and may become full; "
    "replay a longer trace, or use frames=None if all pages fit"
)
FIRST_PHASE = (
    "the steady EMAT leaves out a first phase of the trace whose time differs, and not because the TLB or memory was "
    "filling; replay each phase by itself, or replay the trace twice on one machine and use the second emat_ns"
)


class Batch(NamedTuple):
    """The totals of a batch. Replays store it as a plain tuple, which may lack the fields that have defaults."""

    accesses: int
    time_ns: float
    fault_ns: float
    faults: int
    evictions: int
    filling_ns: float = 0.0  # the time of the walks that filled empty entries of the TLB
    can_evict: bool = False  # and then reads pages from a device, which takes time


class Steady(NamedTuple):
    """The accesses of the warm-up, and the mean time of the others in nanoseconds; NaN without a steady state."""

    skipped: int = 0
    emat_ns: float = math.nan
    doubt: str = ""  # FILLING_TLB, FILLING_MEMORY, FIRST_PHASE or nothing
    means_ns: tuple[float, ...] = ()  # of the batches after the warm-up
    filling_ns: float = 0.0  # the part of emat_ns that filled the TLB


Batches = tuple[tuple[Any, ...], ...]

_NEGLIGIBLE = 0.01
"""The share of the steady time that may go to the filling of the TLB."""

_MAX_BATCHES = 100
_MIN_ACCESSES = 100


def batch_count(length: int, *, can_evict: bool) -> int:
    """Return the number of batches of a trace. A short trace gets few, since each takes time to analyse."""
    count = min(_MAX_BATCHES, length // _MIN_ACCESSES)
    if can_evict:  # the batches until memory is full are lost to the analysis
        return max(count, 1)
    return 1 if count < MIN_SAMPLES else min(count, max(MIN_SAMPLES, length // 2_000))


def batches_of(replayed: dict[str, Any], config: dict[str, Any]) -> Batches:
    """Return the batches of a native replay on a machine with this configuration."""
    can_evict = config["frames"] is not None and config["times"]["fault"] != {"constant": 0}
    return tuple((*totals, can_evict) for totals in replayed["parts"])


def is_memory_filling(batches: Batches) -> bool:
    """Return whether first touches still mattered at the end of a replay in a limited memory that evicted nothing."""
    last = int(MAX_FILLING * len(batches))
    late = [Batch(*batch) for batch in batches[last:]]
    fault_ns, time_ns = sum(batch.fault_ns for batch in late), sum(batch.time_ns for batch in late)
    # First touches that take no time are free only until memory is full.
    matter = fault_ns > MIN_CHANGE * (time_ns - fault_ns) if fault_ns else any(batch.faults for batch in late)
    return last > 0 and any(batch.can_evict for batch in late) and matter


def steady_caveats(doubt: str) -> list[Caveat]:
    """Return the caveat of a steady EMAT that has this doubt, if any."""
    return [Caveat(NO_STEADY_STATE, ("steady_emat_ns",), doubt)] if doubt else []


def steady_state(batches: Batches) -> Steady:
    """Find the steady state of a replay."""
    if not batches or not batches[0][0]:
        return Steady()
    columns = np.array([Batch(*batch) for batch in batches], np.float64).T
    accesses, time_ns, fault_ns, faults, evictions, filling_ns, _ = columns
    first, last, doubt = 0, int(MAX_FILLING * len(batches)), ""
    if not evictions.any():
        # First touches can be spread over the whole trace, where no truncation would remove them.
        time_ns = time_ns - fault_ns
        if is_memory_filling(batches):
            doubt = FILLING_MEMORY
    elif fault_ns.any():
        filling = np.flatnonzero((faults > evictions)[: np.flatnonzero(evictions)[0] + 1])
        first = int(filling[-1]) + 1 if len(filling) else 0
        if first > last:
            return Steady()
    full = first
    shares = np.cumsum(filling_ns[::-1])[::-1] / np.maximum(np.cumsum(time_ns[::-1])[::-1], 1e-300)
    if shares[first] > _NEGLIGIBLE and len(warm := np.flatnonzero(shares[first : last + 1] <= _NEGLIGIBLE / 10)):
        first += int(warm[0])
    means = time_ns[first:] / accesses[first:]
    found = warm_up(means)
    if found.is_steady:
        first += before_outage(means, np.zeros(len(means), np.bool_), found.count, width=2)
    elif not math.isclose(means.mean(), means[len(means) // 2 :].mean(), rel_tol=MIN_CHANGE):
        return Steady()
    if not doubt and shares[first] > MIN_CHANGE:
        doubt = FILLING_TLB
    emat_ns, means = float(time_ns[first:].sum() / accesses[first:].sum()), time_ns[first:] / accesses[first:]
    if not doubt and first > full:
        whole_ns, filled_ns = (float(it[full:].sum() / accesses[full:].sum()) for it in (time_ns, filling_ns))
        doubt = FIRST_PHASE if _is_outside(means, whole_ns - filled_ns, whole_ns) else ""
    return Steady(int(accesses[:first].sum()), emat_ns, doubt, tuple(means), emat_ns * float(shares[first]))


def _is_outside(means: NDArray[np.float64], least: float, most: float) -> bool:
    """Return whether the mean of batches is outside a range by a relevant amount, and by more than chance explains."""
    if least / (1 + MIN_CHANGE) <= means.mean() <= most * (1 + MIN_CHANGE):
        return False
    low, high, _ = mean_interval(tuple(means), 0.99, is_batched=True)
    return not (low <= most and least <= high)


def steady_interval(batches: Batches, confidence: float) -> Interval:
    """Return a confidence interval for the mean time of the steady state; NaN without one, or with few batches."""
    steady = steady_state(batches)
    if math.isnan(steady.emat_ns):
        return Interval(doubt="the replay reached no steady state; replay a longer trace")
    low, high, doubt = mean_interval(steady.means_ns, confidence, is_batched=True)
    if math.isnan(low):
        return Interval(doubt=doubt)
    # A full TLB might have had the entries that were filled. Batches differ in size, so their mean is not quite EMAT.
    return Interval(max(min(low, steady.emat_ns) - steady.filling_ns, 0), max(high, steady.emat_ns), steady.doubt)
