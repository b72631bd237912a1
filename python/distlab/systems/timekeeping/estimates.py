"""One round of Cristian's algorithm or of the Berkeley algorithm, computed from given clock readings."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any

from ... import units
from ..._compat._saved import Savable
from ..._core import nanoseconds
from ..._support._tables import Block, Explained
from ...errors import ParameterError

__all__ = ["BerkeleyAverage", "CristianEstimate"]

_DAY_NS = 86_400 * units.SECOND


@dataclass(frozen=True)
class CristianEstimate(Explained, Savable):
    """The result of :meth:`distlab.Cristian.estimate`.

    Attributes
    ----------
    time : str or float
        The time to set: a time of day if the server's is one, and otherwise seconds.
    bound : float
        The largest possible error in seconds.
    """

    time: str | float
    bound: float
    _rows: list[tuple[object, ...]] = field(repr=False)

    def _blocks(self) -> Iterator[Block]:
        yield [("round trip", "server time", "plus half the trip", "error bound"), *self._rows]
        yield f"the shortest round trip gives {self.time} +/- {self.bound * 1e3:.12g} ms"


@dataclass(frozen=True)
class BerkeleyAverage(Explained, Savable):
    """The result of :meth:`distlab.Berkeley.average`.

    Attributes
    ----------
    time : str or float
        The average: a time of day if the readings are, and otherwise seconds.
    adjustments : dict of str to float
        The seconds to add to each clock.
    """

    time: str | float
    adjustments: dict[str, float]
    _rows: list[tuple[object, ...]] = field(repr=False)

    def _blocks(self) -> Iterator[Block]:
        yield [("clock", "time", "ahead of the first", "averaged", "adjustment"), *self._rows]
        yield f"the average is {self.time}"


def cristian(round_trips: Any, times: Any, min_delay: Any) -> CristianEstimate:
    """Add half of each round trip to its time, and choose the shortest."""
    times = _listed(times, "times")
    readings, trips = readings_ns(times, "times"), _trips_ns(round_trips, len(times))
    least = nanoseconds(min_delay, "min_delay")
    if 2 * least > min(trips):
        raise ParameterError("min_delay", min_delay, f"at most half the shortest round trip of {_ms(min(trips))}")
    settings = [_shown(reading + trip // 2, times[0]) for reading, trip in zip(readings, trips, strict=True)]
    rows: list[tuple[object, ...]] = [
        (_ms(trip), time, setting, f"{_ms(trip / 2)} - {_ms(least)} = {_ms(trip / 2 - least)}")
        for trip, time, setting in zip(trips, times, settings, strict=True)
    ]
    return CristianEstimate(settings[trips.index(min(trips))], (min(trips) / 2 - least) / units.SECOND, rows)


def berkeley(times: Any, round_trips: Any, gamma: Any) -> BerkeleyAverage:
    """Average the largest group of clocks within ``gamma`` of each other; of several, the earliest."""
    given = _listed(list(times.values()) if isinstance(times, Mapping) else times, "times")
    if len(given) < 2:
        raise ParameterError("times", times, "at least two readings, as a list or separated by ', '")
    names = (
        list(map(str, times)) if isinstance(times, Mapping) else ["master", *(f"m{n}" for n in range(len(given) - 1))]
    )
    trips = [0] * len(given) if round_trips is None else _trips_ns(round_trips, len(given))
    clocks = [reading + trip // 2 for reading, trip in zip(readings_ns(given, "times"), trips, strict=True)]
    group = clocks
    if gamma is not None:
        width = nanoseconds(gamma, "gamma")
        group = max(([clock for clock in clocks if 0 <= clock - low <= width] for low in sorted(clocks)), key=len)
    mean = sum(group) // len(group)
    adjustments = {name: (mean - clock) / units.SECOND for name, clock in zip(names, clocks, strict=True)}
    rows: list[tuple[object, ...]] = [
        (
            name,
            _shown(clock, given[0]),
            _signed(clock - clocks[0]),
            "yes" if clock in group else "no",
            _signed(mean - clock),
        )
        for name, clock in zip(names, clocks, strict=True)
    ]
    return BerkeleyAverage(_shown(mean, given[0]), adjustments, rows)


def is_time_of_day(time: Any) -> bool:
    """Return whether a clock reading is meant as ``h:mm`` or ``h:mm:ss``."""
    return isinstance(time, str) and ":" in time


def readings_ns(times: list[Any], parameter: str) -> list[int]:
    """Convert clock readings. Times of day are taken to be within 12 hours of the first, even across midnight."""
    if not any(map(is_time_of_day, times)):
        return [units.offset(time, parameter) for time in times]
    found = []
    for time in times:
        parts = re.fullmatch(r" *([01]?[0-9]|2[0-3]):([0-5][0-9])(?::([0-5][0-9])(?:\.([0-9]{1,9}))?)? *", str(time))
        if not parts:
            raise ParameterError(parameter, time, "only times of day, such as '3:25' or '16:54:23.674'")
        hours, minutes, seconds, fraction = parts.groups("0")
        whole = 3600 * int(hours) + 60 * int(minutes) + int(seconds)
        found.append(whole * units.SECOND + int(fraction.ljust(9, "0")))
    earliest = found[0] - _DAY_NS // 2
    return [earliest + (reading - earliest) % _DAY_NS for reading in found]


def _listed(given: Any, parameter: str) -> list[Any]:
    allowed = "from 1 to 1,000 values, as a list or separated by ', '"
    if isinstance(given, str):
        given = given.split(", ")
    values = list(units.listed(given, parameter, allowed)) if hasattr(given, "__iter__") else [given]
    if not 1 <= len(values) <= 1000:
        raise ParameterError(parameter, given, allowed)
    return values


def _trips_ns(round_trips: Any, count: int) -> list[int]:
    trips = [nanoseconds(trip, "round_trips") for trip in _listed(round_trips, "round_trips")]
    if len(trips) != count:
        raise ParameterError("round_trips", round_trips, f"one duration for each of the {count} times")
    return trips


def _shown(time_ns: int, like: Any) -> str | float:
    if not is_time_of_day(like):
        return time_ns / units.SECOND
    seconds, fraction = divmod(time_ns % _DAY_NS, units.SECOND)
    decimals = f".{fraction:09}".rstrip("0").ljust(4, "0") if fraction else ""
    return f"{seconds // 3600}:{seconds // 60 % 60:02}:{seconds % 60:02}{decimals}"


def _ms(time_ns: float) -> str:
    return f"{time_ns / 1e6:.12g} ms"


def _signed(time_ns: int) -> str:
    return f"{time_ns / units.SECOND:+.12g} s"
