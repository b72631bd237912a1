"""One round of Cristian's algorithm or of the Berkeley algorithm, computed from given clock readings."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from numbers import Real
from typing import Any, Literal, TypeAlias

from ... import units
from ..._compat._saved import Savable
from ..._core import berkeley_groups, cristian_estimate, nanoseconds
from ..._support._tables import Block, Explained
from ...course.questions import quantities as _quantities
from ...course.questions.accepted_forms import READINGS, showing_form
from ...course.questions.scanner import is_setting, plain
from ...errors import AssumptionWarning, ParameterError, warn

__all__ = ["BerkeleyAverage", "CristianEstimate"]

_HOUR_NS = 3_600 * units.SECOND
_DAY_NS = 24 * _HOUR_NS
_SUFFIX = r"([AaPp])\.? ?[Mm]\.?"
_FRACTION = r"(?:\.|:(?=[0-9]{3}\b))([0-9]{1,9})"  # after a colon, "5" could be 5 ms or half a second
_TIME_OF_DAY = rf"([01]?[0-9]|2[0-3])(?::([0-5][0-9])(?::([0-5][0-9])(?:{_FRACTION})?)?)? *(?:{_SUFFIX})?"
_DOTTED_TIME = r"\A([0-9]{1,2})\.([0-9]{2})\.(?=[0-9]{2})"
_NAMED_READING = r"([^\W\d][\w ]*+)(?:=|: |(?<![0-9]):) *+(.+)"  # "A 3:00" does not name a clock "A 3"

_Notation: TypeAlias = Literal["seconds", "24-hour", "12-hour", "am/pm"]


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
    readings, notation = readings_ns(times, "times")
    round_trips = _listed(round_trips, "round_trips")
    trips = _trips_ns(round_trips, len(times))
    least = nanoseconds(min_delay, "min_delay")
    if 2 * least > min(trips):
        raise ParameterError("min_delay", min_delay, f"at most half the shortest round trip of {_ms(min(trips))}")
    lacks_unit = isinstance(min_delay, str) and all(isinstance(trip, Real) for trip in round_trips)
    if lacks_unit and least and min(trips) >= max(units.SECOND, 1000 * least):
        number = f"{min(trips) / units.SECOND:g}"
        allowed = f"times with a unit, as min_delay has: '{number} ms' or '{number} s'"
        raise ParameterError("round_trips", round_trips, allowed)
    estimates = [cristian_estimate(reading, trip, least) for reading, trip in zip(readings, trips, strict=True)]
    rows: list[tuple[object, ...]] = [
        (_ms(trip), time, _shown(setting, notation), f"{_ms(trip / 2)} - {_ms(least)} = {_ms(bound)}")
        for trip, time, (setting, bound) in zip(trips, times, estimates, strict=True)
    ]
    setting, bound = estimates[trips.index(min(trips))]
    return CristianEstimate(_shown(setting, notation), bound / units.SECOND, rows)


def berkeley(times: Any, round_trips: Any, gamma: Any) -> BerkeleyAverage:
    """Average the largest group of clocks within ``gamma`` of each other; of several, the earliest."""
    if isinstance(times, str):
        with showing_form(READINGS, times, lambda text: _average(_by_name(text), None, None), only="times"):
            return _average(_by_name(times), round_trips, gamma)
    return _average(times, round_trips, gamma)


def _average(times: Any, round_trips: Any, gamma: Any) -> BerkeleyAverage:
    given = _listed(list(times.values()) if isinstance(times, Mapping) else times, "times")
    if len(given) < 2:
        raise ParameterError("times", times, "at least two readings, as a list or separated by ', '")
    names = (
        list(map(str, times)) if isinstance(times, Mapping) else ["master", *(f"m{n}" for n in range(len(given) - 1))]
    )
    trips = [0] * len(given) if round_trips is None else _trips_ns(round_trips, len(given))
    readings, notation = readings_ns(given, "times")
    clocks = [cristian_estimate(reading, trip, 0)[0] for reading, trip in zip(readings, trips, strict=True)]
    groups = berkeley_groups(clocks, None if gamma is None else nanoseconds(gamma, "gamma"))
    if len(groups) > 1:
        means = [_shown(mean, notation) for _, _, mean in groups]
        warn(
            AssumptionWarning,
            "equal groups",
            f"gamma: {len(means)} groups of clocks are equally large. The earliest is used, and gives {means[0]}; "
            f"the latest gives {means[-1]}. To choose a group, pass only its readings",
        )
    earliest, latest, mean = groups[0]
    adjustments = {name: (mean - clock) / units.SECOND for name, clock in zip(names, clocks, strict=True)}
    rows: list[tuple[object, ...]] = [
        (
            name,
            _shown(clock, notation),
            _signed(clock - clocks[0]),
            "yes" if earliest <= clock <= latest else "no",
            _signed(mean - clock),
        )
        for name, clock in zip(names, clocks, strict=True)
    ]
    return BerkeleyAverage(_shown(mean, notation), adjustments, rows)


def is_time_of_day(time: Any) -> bool:
    """Return whether a clock reading is meant as ``h:mm`` or ``h:mm:ss``, or has am or pm."""
    return isinstance(time, str) and bool(re.search(f":|{_SUFFIX}|{_DOTTED_TIME}", time))


def readings_ns(times: list[Any], parameter: str) -> tuple[list[int], _Notation]:
    """Convert clock readings, and return their notation too. Times of day may cross noon or midnight."""
    if not any(map(is_time_of_day, times)):
        return [units.offset(time, parameter) for time in times], "seconds"
    found = [_since_midnight_ns(time, parameter) for time in times]
    by_24, by_12 = _near_the_first(found, _DAY_NS), _near_the_first(found, _DAY_NS // 2)
    if suffixes := sum(bool(re.search(_SUFFIX, plain(time))) for time in times):
        if suffixes < len(times):
            raise ParameterError(parameter, times, "am or pm on every time, or on none")
        return by_24, "am/pm"
    fits_12_hours = all(1 <= reading // _HOUR_NS <= 12 for reading in found)
    # Around six hours, both clocks give about the same distance: such a reading is an outlier on either.
    if not fits_12_hours or max(found) - min(found) < 7 * _HOUR_NS:
        return by_24, "24-hour"
    if max(by_12) - min(by_12) > _HOUR_NS:
        raise ParameterError(parameter, times, "am or pm on every time, since they fit a clock of 12 or of 24 hours")
    return by_12, "12-hour"


def _since_midnight_ns(time: Any, parameter: str) -> int:
    parts = is_time_of_day(time) and re.fullmatch(_TIME_OF_DAY, re.sub(_DOTTED_TIME, r"\1:\2:", plain(time).strip()))
    if not parts:
        raise ParameterError(parameter, time, "only times of day, such as '3:25', '3:25 pm' or '16:54:23.674'")
    hours, minutes, seconds = map(int, parts.groups("0")[:3])
    if suffix := parts[5]:
        if not 1 <= hours <= 12:
            raise ParameterError(parameter, time, "an hour from 1 to 12 before am or pm")
        hours = hours % 12 + (12 if suffix in "Pp" else 0)
    return (3600 * hours + 60 * minutes + seconds) * units.SECOND + int((parts[4] or "").ljust(9, "0"))


def _near_the_first(readings: list[int], period_ns: int) -> list[int]:
    """Shift each reading by whole periods, to within half a period of the first."""
    earliest = readings[0] - period_ns // 2
    return [earliest + (reading - earliest) % period_ns for reading in readings]


def _listed(given: Any, parameter: str) -> list[Any]:
    allowed = "from 1 to 1,000 values, as a list or separated by ', '"
    if isinstance(given, str):
        given = _quantities.items(given)
    values = list(units.listed(given, parameter, allowed)) if hasattr(given, "__iter__") else [given]
    if not 1 <= len(values) <= 1000:
        raise ParameterError(parameter, given, allowed)
    return _with_units(values, parameter)


def _with_units(values: list[Any], parameter: str) -> list[Any]:
    """Convert text without a unit to seconds, or give it the unit that follows the list, as in "22, 25, 20 ms"."""
    read = [_quantities.number(value) for value in values]
    bare = [number for value, number in zip(values, read, strict=True) if number is not value]
    if not any(bare) or not any(isinstance(value, str) and not is_time_of_day(value) for value in read):
        return read
    _, space, unit = str(values[-1]).rpartition(" ")
    if len(bare) < len(values) - 1 or not space or unit not in _quantities.NANOSECONDS:
        raise ParameterError(parameter, values, "numbers that all have a unit, or all have none")
    return [*(f"{value} {unit}" for value in values[:-1]), values[-1]]


def _by_name(text: str) -> str | dict[str, str]:
    """Convert "X=3:00, Y=3:25" or "X(3:00), Y(3:25)" to a mapping. Text without names is returned unchanged."""
    items = [re.sub(r"\A([\w ]++)\((.+)\)\Z", r"\1=\2", item) for item in _quantities.items(text)]
    found = [re.fullmatch(_NAMED_READING, item) for item in items]
    readings = {item[1].strip(): item[2] for item in found if item}
    if 0 < len(readings) < len(found):
        raise ParameterError("times", text, "a different name for each reading, or no names")
    for name in readings:
        if is_setting(name, readings) or re.search(r" (?:and|[0-9]\w*) (?!clock|time)| (?:behind|slow|minus)\b", name):
            raise ParameterError("times", text, f"readings such as 'A=3:00'; {name!a} is not the name of one clock")
    return readings or text


def _trips_ns(round_trips: Any, count: int) -> list[int]:
    trips = [nanoseconds(trip, "round_trips") for trip in _listed(round_trips, "round_trips")]
    if len(trips) != count:
        raise ParameterError("round_trips", round_trips, f"one duration for each of the {count} times")
    return trips


def _shown(time_ns: int, notation: _Notation) -> str | float:
    if notation == "seconds":
        return time_ns / units.SECOND
    seconds, fraction = divmod(time_ns % _DAY_NS, units.SECOND)
    decimals = f".{fraction:09}".rstrip("0").ljust(4, "0") if fraction else ""
    hours = seconds // 3600
    suffix = (" am" if hours < 12 else " pm") if notation == "am/pm" else ""
    if notation != "24-hour":
        hours = hours % 12 or 12
    return f"{hours}:{seconds // 60 % 60:02}:{seconds % 60:02}{decimals}{suffix}"


def _ms(time_ns: float) -> str:
    return f"{time_ns / 1e6:.12g} ms"


def _signed(time_ns: int) -> str:
    return f"{time_ns / units.SECOND:+.12g} s"
