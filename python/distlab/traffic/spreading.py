"""Detects arrival times that were rounded down, and spreads them out within their intervals."""

from __future__ import annotations

from typing import NamedTuple

import numpy as np

from .times import UNITS, Nanoseconds

__all__ = ["Grid", "grid_of", "spread_out", "tick_of"]

MIN_INTERVALS = 5
"""The number of distinct times from which a regular grid is recognized."""


class Grid(NamedTuple):
    """The regular instants that many requests share: their distance in nanoseconds, and whether their counts vary."""

    interval: int
    is_uneven: bool


def grid_of(times: Nanoseconds) -> Grid | None:
    """Return the grid of sorted times, if they have two or more requests per instant, and few gaps."""
    gaps = np.diff(times)
    ends = np.flatnonzero(gaps)
    if not MIN_INTERVALS <= len(ends) + 1 <= len(times) / 2:
        return None
    gaps = gaps[ends]
    interval = int(np.gcd.reduce(gaps))
    if interval < UNITS["ms"] or 2 * np.count_nonzero(gaps == interval) < len(gaps):
        return None
    return Grid(interval, bool(np.ptp(np.diff(ends)) > 0))


def tick_of(times: Nanoseconds, first_reading: int) -> int | None:
    """Return a minute or a second if sorted readings of a clock are all whole ones, and some are equal.

    ``first_reading`` is the nanoseconds that the clock showed at the first time.
    """
    gaps = np.diff(times)
    if gaps.all():
        return None
    for tick in (UNITS["min"], UNITS["s"]) if gaps.any() else (UNITS["s"],):
        if first_reading % tick == 0 and not (gaps % tick).any():
            return tick
    return None


def spread_out(times: Nanoseconds, interval: int) -> Nanoseconds:
    """Delay each of the sorted times by less than ``interval``, and sort them again.

    Given the number of arrivals of a Poisson process in an interval, their times are independent and uniform. The
    delays come from SplitMix64 rather than from numpy's generators, whose streams may change between versions.
    """
    bits = np.arange(1, len(times) + 1, dtype=np.uint64)
    bits *= np.uint64(0x9E3779B97F4A7C15)
    for shift, factor in ((30, 0xBF58476D1CE4E5B9), (27, 0x94D049BB133111EB), (31, 1)):
        bits ^= bits >> np.uint64(shift)
        bits *= np.uint64(factor)
    bits %= np.uint64(interval)
    found = bits.view(np.int64)
    found += times
    found.sort()
    return found
