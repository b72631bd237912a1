"""Reads the arrival times of a trace: numbers, durations, dates and times of day."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from contextlib import suppress
from datetime import date, time
from numbers import Integral, Real
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from .. import units
from .._core import Cells, nanoseconds
from .._support._cell_values import year_first_advice
from ..errors import DistlabError, ParameterError
from .records import Column

__all__ = [
    *("MAX_TIME", "UNITS", "BadCell", "Nanoseconds", "TimeColumn", "clock_time", "is_earlier", "is_time"),
    *("is_timestamp", "logged_duration", "plain_number"),
]

Nanoseconds = NDArray[np.int64]

UNITS = {"ns": 1, "us": 10**3, "ms": 10**6, "s": 10**9, "min": 60 * 10**9, "h": 3_600 * 10**9}
"""The units of plain numbers, in nanoseconds."""

MAX_TIME = 100 * 365 * 86_400 * units.SECOND
"""The latest time of a request, in nanoseconds: 100 years."""

UNIX_TIME = 10**8 * units.SECOND
"""Numbers that are all at least this many nanoseconds (3 years) are taken to be Unix timestamps."""

_FORMS = (
    'a number, a duration such as "150ms", an ISO 8601 date such as "2024-05-01T12:00:00.250Z", '
    '"01/May/2024:12:00:00 +0000", or "12:00:00.250"'
)
_CLOCK = re.compile(r"(?:(\d{1,5}) days?,? )?(\d{1,6}):([0-5]\d):([0-5]\d)(?:[.,](\d{1,30}))?")
_YEAR_FIRST = re.compile(r"(\d{4})[-/.](\d\d?)[-/.](\d\d?)(?:[ T](.+))?")
_DAY_FIRST = re.compile(r"\[?(?:[A-Za-z]{3}, )?(\d\d?)[-/ ]([A-Za-z]{3})[-/ ](\d{4})(?:[: T]([^\]]+))?\]?")
_DATE = re.compile(rf"\d{{4}}-\d\d-\d\d|{_YEAR_FIRST.pattern}$|{_DAY_FIRST.pattern}$")
_HALF_DAY = 12 * UNITS["h"]


class BadCell(Exception):
    """A cell of a column cannot be read. The caller knows the column, and where its rows come from."""

    def __init__(self, row: int, allowed: str) -> None:
        super().__init__(row, allowed)
        self.row, self.allowed = row, allowed


class TimeColumn:
    """Collects arrival times, with eight bytes for each row.

    ``fail`` returns the error for the place and content of a cell, and a description of what is allowed.
    """

    def __init__(
        self, unit: str | None, fail: Callable[[int, Any, str], Exception], date_format: str | None = None
    ) -> None:
        self._unit, self._fail, self._date_format = unit, fail, date_format
        self._parts: list[_Part] = []
        self._previous: tuple[int, Any] | None = None
        self.assumes_seconds = False  # set by `finish`, for plain numbers whose unit nothing tells
        self.description = ""  # set by `finish`: the form and the unit

    def add(self, cells: Column, places: Column) -> None:
        """Append rows, or raise ``BadCell``."""
        values, form = self._read_natively(cells) or self._read_any(cells)
        self._previous = places[-1], cells[-1]
        if (bad := np.flatnonzero(~np.isfinite(values))).size:
            raise BadCell(int(bad[0]), "a finite time")
        low, high = int(values.argmin()), int(values.argmax())
        self._parts.append(_Part(values, form, (places[low], cells[low]), (places[high], cells[high])))

    def _read_natively(self, cells: Column) -> tuple[NDArray[Any], str] | None:
        """Read the cells of a file, if they are all numbers or all dates, like the rows before them."""
        if not isinstance(cells, Cells):
            return None
        if self._date_format is not None:
            return _dates(cells, self._date_format)
        values: NDArray[Any]
        try:
            if _DATE.match(str(cells[0])):
                values, form = _dates(cells)
            else:
                values, form = cells.floats() if (integers := cells.integers()) is None else integers, "number"
        except BadCell:
            return None
        return None if np.isnan(values).any() or (self._parts and self._parts[-1].form != form) else (values, form)

    def _read_any(self, cells: Column) -> tuple[NDArray[Any], str]:
        cells = list(cells) if isinstance(cells, Cells) else cells
        # The row before them is read again, so that all rows must have the same form.
        extra, both = (0, cells) if self._previous is None else (1, [self._previous[1], *cells])
        try:
            values, form = _read(both)
            if form == "duration" and self._unit is not None and not isinstance(both, np.ndarray):
                values = _durations(both, UNITS[self._unit])
        except BadCell as error:
            if self._previous is not None and error.row == 0:  # a number that is too large as a duration
                raise self._fail(*self._previous, error.allowed) from None
            raise BadCell(error.row - extra, error.allowed) from None
        return values[extra:], form

    def finish(self, origin: Any) -> tuple[Nanoseconds, int | None]:
        """Return the nanoseconds of each request after the origin, and release the collected times.

        The second result is the earliest time in nanoseconds if the times are readings of a clock, and otherwise None.
        """
        (values, form, low, high), unit = self._take_all(), self._unit
        first, last = values.min().item(), values.max().item()
        if form == "number" and unit is None and first * units.SECOND > MAX_TIME:
            unit = _unix_unit(first)
            if unit is None:
                raise self._fail(*low, 'seconds or a Unix timestamp; for another unit, pass unit="ms", "us" or "ns"')
        scale = UNITS[unit or "s"] if form == "number" else 1
        is_unix = form == "number" and first * scale >= UNIX_TIME
        self.assumes_seconds = form == "number" and unit is None and not is_unix
        self.description = form if form != "number" else f"{'Unix time in ' if is_unix else ''}{unit or 's'}"
        is_far = first > max(UNITS["h"] // units.SECOND, 10 * (last - first)) and not is_unix
        if form == "number" and unit is None and origin is None and is_far and isinstance(low[1], str):
            # These may be readings of a clock, or the day numbers in which spreadsheets store dates.
            allowed = (
                'seconds after the start; pass origin="first" to begin at this row, or origin=0 to wait for it. '
                "If these are a spreadsheet's dates, which count days, save them as in 2024-05-01 12:00:00"
            )
            raise self._fail(*low, allowed)
        zero = _zero(origin, form, scale, first, is_unix)
        if first < zero:
            raise self._fail(*low, 'a time that is not before the origin; origin="first" starts at this row')
        if (last - zero) * scale > MAX_TIME:
            raise self._fail(*high, "a time at most 100 years after the origin")
        is_clock = is_unix or form not in ("number", "duration")
        reading = int(first) * scale + round(first % 1 * scale) if is_clock else None
        return _after_origin(values, first, zero, scale, is_unix=is_unix), reading

    def _take_all(self) -> _Part:
        """Return all times in one form, and release their parts."""
        parts, self._parts = self._parts, []
        if len({it.form for it in parts}) > 1:
            parts = [self._as_durations(it) if it.form == "number" else it for it in parts]
        low, high = min(parts, key=lambda it: it.values.min()).low, max(parts, key=lambda it: it.values.max()).high
        return _Part(np.concatenate([it.values for it in parts]), parts[0].form, low, high)

    def _as_durations(self, part: _Part) -> _Part:
        """Convert plain numbers to nanoseconds, since other rows are durations."""
        scale = UNITS[self._unit or "s"]
        for cell, value in ((part.low, part.values.min()), (part.high, part.values.max())):
            if abs(value.item()) * scale > MAX_TIME:
                raise self._fail(*cell, "a time at most 100 years after the origin")
        return part._replace(values=np.rint(part.values * float(scale)).astype(np.int64), form="duration")


class _Part(NamedTuple):
    """Times of one form, and the place and cell of the lowest and the highest, for errors."""

    values: NDArray[Any]
    form: str
    low: tuple[int, Any]
    high: tuple[int, Any]


def _after_origin(values: NDArray[Any], first: float, zero: float, scale: int, *, is_unix: bool) -> Nanoseconds:
    """Return the nanoseconds from ``zero`` to each value. ``first`` is the lowest, and ``scale`` their unit."""
    if values.dtype.kind == "i" and isinstance(zero, int):
        return np.asarray((values - first + (first - zero)) * scale, dtype=np.int64)
    resolution = 1_000 if is_unix else 1  # a float holds a Unix timestamp only to the microsecond
    return np.asarray(np.rint((values - float(zero)) * scale / resolution).astype(np.int64) * resolution)


def _unix_unit(number: float) -> str | None:
    """Return the only unit in which a number is a Unix timestamp from 1973 to 2069, or None."""
    return next((it for it in ("s", "ms", "us", "ns") if UNIX_TIME <= number * UNITS[it] <= MAX_TIME), None)


def is_time(text: str) -> bool:
    """Return whether text has one of the forms of a time."""
    try:
        return bool(np.isfinite(_read([text])[0][0]))
    except BadCell:
        return False


def is_timestamp(cell: Any) -> bool:
    """Return whether a cell is a date or a Unix timestamp."""
    try:
        values, form = _read([cell])
    except BadCell:
        return False
    return form.startswith("date") or (form == "number" and _unix_unit(values[0].item()) is not None)


def is_earlier(pairs: Sequence[tuple[Any, Any]]) -> bool:
    """Return whether the first time of most pairs is before the second. Dates and Unix timestamps may be mixed."""
    found = []
    for cells in zip(*pairs, strict=True):
        try:
            values, form = _read([plain_number(cell) for cell in cells])
        except BadCell:
            return False
        unit = _unix_unit(values[0].item()) if form == "number" else None
        found.append((values * float(UNITS[unit or "ns"]), "date" if unit else form.partition(" with")[0]))
    if not found or found[0][1] != found[1][1]:
        return False
    return bool(np.count_nonzero(found[0][0] < found[1][0]) > np.count_nonzero(found[0][0] > found[1][0]))


def plain_number(cell: Any) -> Any:
    """Return a number of any type, such as ``Decimal``, as an int or a float. Other cells stay as they are."""
    if isinstance(cell, str | int | float | np.bool_ | np.timedelta64 | np.datetime64) or not hasattr(
        cell, "__float__"
    ):
        return cell
    try:
        number = float(cell)
        # A float would round a Unix timestamp in nanoseconds.
        return int(cell) if number.is_integer() and int(cell) == cell else number
    except (TypeError, ValueError, OverflowError):
        return cell


def _zero(origin: Any, form: str, scale: int, first: float, is_unix: bool) -> float:
    """Return the recorded time at which the workload starts, in the unit of the values."""
    if origin is None:
        return first if is_unix or form not in ("number", "duration") else 0
    if isinstance(origin, str) and origin == "first":
        return first
    with suppress(BadCell):
        values, given = _read([plain_number(origin)])
        found: float = values[0].item()
        if np.isfinite(found) and (given.startswith(form) or (found == 0 and form in ("duration", "time of day"))):
            return found
        if (given, form) == ("duration", "number"):
            return found / scale
        if np.isfinite(found) and (given, form) == ("number", "duration"):
            return found * units.SECOND
    raise ParameterError("origin", origin, f'"first", or a {form} like the times of the trace')


def _read(cells: Sequence[Any] | NDArray[Any]) -> tuple[NDArray[Any], str]:
    """Return plain numbers as they are and all other times in nanoseconds, with the name of their form."""
    if isinstance(cells, np.ndarray):
        if cells.dtype.kind in "mM":
            return _ticks(cells), "duration" if cells.dtype.kind == "m" else "date"
        if cells.dtype.kind in "if":
            return cells.astype(np.int64 if cells.dtype.kind == "i" else np.float64), "number"
        cells = cells.tolist()
    kinds = set(map(type, cells))
    if all(issubclass(it, str | Real) and not issubclass(it, bool | np.timedelta64) for it in kinds):
        if all(issubclass(it, str | Integral) for it in kinds):
            with suppress(ValueError, OverflowError):
                return np.fromiter(map(int, cells), np.int64, len(cells)), "number"
        with suppress(ValueError, OverflowError):
            return np.fromiter(map(float, cells), np.float64, len(cells)), "number"
    first = cells[0].strip() if isinstance(cells[0], str) else cells[0]
    if isinstance(first, date | np.datetime64) or (isinstance(first, str) and _DATE.match(first)):
        return _dates(Cells(cell.isoformat() if isinstance(cell, date) else str(cell) for cell in cells))
    if isinstance(first, time) or (isinstance(first, str) and _CLOCK.fullmatch(first)):
        return _times_of_day(cells), "time of day"
    if advice := year_first_advice(first):
        raise BadCell(0, advice)
    try:
        return _durations(cells, units.SECOND), "duration"
    except BadCell:
        _durations(cells, 0)  # blame text that is no time, and not a timestamp that is too large as a duration
        raise


def _ticks(cells: NDArray[Any]) -> Nanoseconds:
    """Convert numpy's dates or timedeltas to nanoseconds."""
    found = cells.astype(f"{cells.dtype.kind}8[ns]")
    if (bad := np.flatnonzero(found.astype(cells.dtype) != cells)).size:  # NaT, or an overflow
        raise BadCell(int(bad[0]), "a time that numpy can hold in nanoseconds")
    return found.astype(np.int64)


def _each(cells: Sequence[Any], convert: Callable[[Any], int], allowed: str) -> Nanoseconds:
    """Convert each cell to an integer, and report the first one that fails."""
    found = np.empty(len(cells), np.int64)
    row = 0
    try:
        for row, cell in enumerate(cells):
            found[row] = convert(cell)
    except (ValueError, TypeError, OverflowError, DistlabError):
        raise BadCell(row, allowed if row else _FORMS) from None
    return found


def logged_duration(cell: Any) -> int:
    """Return the nanoseconds of a duration, or raise an error. In a file, "1,500 ms" may have a decimal comma."""
    if isinstance(cell, str) and "," in cell:
        raise ValueError(cell)
    return nanoseconds(cell, "time")


def _durations(cells: Sequence[Any], unit: int) -> Nanoseconds:
    def convert(cell: Any) -> int:
        if isinstance(cell, str) and cell.rstrip()[-1:].isdigit():
            return round(float(cell) * unit)
        is_number = isinstance(cell, int | float) and not isinstance(cell, bool)
        return round(cell * unit) if is_number else logged_duration(cell)

    return _each(cells, convert, 'a number or a duration such as "150ms", as in the first row')


def _dates(cells: Cells, date_format: str | None = None) -> tuple[Nanoseconds, str]:
    """Convert dates to nanoseconds since 1970. Either all have a time zone, or none has."""
    found, has_zone = cells.dates(date_format)
    if (row := len(found)) < len(cells):
        allowed = f"a date {'with' if has_zone else 'without'} a time zone, as in the first row" if row else _FORMS
        raise BadCell(row, f"a date in the format {date_format!a}" if date_format else allowed)
    return found, "date with a time zone" if has_zone else "date"


def clock_time(cell: Any) -> int:
    """Return the nanoseconds of a time such as ``"12:00:00.250"``, or raise ``ValueError``."""
    if (match := _CLOCK.fullmatch(str(cell).strip())) is None:
        raise ValueError(cell)
    days, hours, minutes, seconds, fraction = match.groups("0")
    whole = ((int(days) * 24 + int(hours)) * 60 + int(minutes)) * 60 + int(seconds)
    return whole * units.SECOND + int(fraction[:9].ljust(9, "0"))


def _times_of_day(cells: Sequence[Any]) -> Nanoseconds:
    found = _each(cells, clock_time, 'a time such as "12:00:00.250", as in the first row')
    if (back := np.flatnonzero(np.diff(found) < -_HALF_DAY)).size:
        raise BadCell(int(back[0]) + 1, "a date with the time, since the trace seems to pass midnight")
    return found
