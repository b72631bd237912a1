"""Reads the arrival times of a trace: numbers, durations, dates and times of day."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from contextlib import suppress
from datetime import UTC, date, datetime, time, timedelta
from numbers import Integral, Real
from typing import Any

import numpy as np
from numpy.typing import NDArray

from ... import units
from ..._core import nanoseconds
from ...errors import DistlabError, ParameterError

__all__ = ["UNITS", "BadCell", "Nanoseconds", "is_time", "offsets"]

Nanoseconds = NDArray[np.int64]

UNITS = {"ns": 1, "us": 10**3, "ms": 10**6, "s": 10**9, "min": 60 * 10**9, "h": 3_600 * 10**9}
"""The units of plain numbers, in nanoseconds."""

MAX_TIME = 100 * 365 * 86_400 * units.SECOND
"""The latest time of a request, in nanoseconds: 100 years."""

UNIX_TIME = 10**8 * units.SECOND
"""Numbers that are all at least this many nanoseconds (3 years) are taken to be Unix timestamps."""

_FORMS = 'a number, a duration such as "150ms", an ISO 8601 date such as "2024-05-01T12:00:00.250Z", or "12:00:00.250"'
_CLOCK = re.compile(r"(?:(\d{1,5}) days?,? )?(\d{1,6}):([0-5]\d):([0-5]\d)(?:[.,](\d{1,30}))?")
_DATE = re.compile(r"\d{4}-\d\d-\d\d")
_MICROSECOND = timedelta(microseconds=1)
_HALF_DAY = 12 * UNITS["h"]


class BadCell(Exception):
    """A cell of a column cannot be read. The caller knows the column, and where its rows come from."""

    def __init__(self, row: int, allowed: str) -> None:
        super().__init__(row, allowed)
        self.row, self.allowed = row, allowed


def offsets(cells: Sequence[Any] | NDArray[Any], unit: str | None, origin: Any) -> Nanoseconds:
    """Return the time of each request in nanoseconds after the origin. See :class:`distlab.RequestTrace`."""
    values, form = _read(cells)
    if form == "duration" and unit is not None and not isinstance(cells, np.ndarray):
        values = _durations(cells, UNITS[unit])
    scale = UNITS[unit or "s"] if form == "number" else 1
    if (bad := np.flatnonzero(~np.isfinite(values))).size:
        raise BadCell(int(bad[0]), "a finite time")
    first, last = values.min().item(), values.max().item()
    is_unix = form == "number" and first * scale >= UNIX_TIME
    if form == "number" and unit is None and first * scale > MAX_TIME:
        raise BadCell(
            int(values.argmin()), 'seconds; for Unix timestamps in another unit, pass unit="ms", "us" or "ns"'
        )
    is_far = first > max(UNITS["h"] // units.SECOND, 10 * (last - first)) and not is_unix
    if form == "number" and unit is None and origin is None and is_far and isinstance(cells[0], str):
        # These may be readings of a clock, or the day numbers in which spreadsheets store dates.
        allowed = 'seconds after the start; pass origin="first" to begin at this row, or origin=0 to wait for it'
        raise BadCell(int(values.argmin()), allowed)
    zero = _zero(origin, form, scale, first, is_unix)
    if first < zero:
        raise BadCell(int(values.argmin()), 'a time that is not before the origin; origin="first" starts at this row')
    if (last - zero) * scale > MAX_TIME:
        raise BadCell(int(values.argmax()), "a time at most 100 years after the origin")
    if values.dtype.kind == "i" and isinstance(zero, int):
        return np.asarray((values - first + (first - zero)) * scale, dtype=np.int64)
    resolution = 1_000 if is_unix else 1  # a float holds a Unix timestamp only to the microsecond
    return np.asarray(np.rint((values - float(zero)) * scale / resolution).astype(np.int64) * resolution)


def is_time(text: str) -> bool:
    """Return whether text has one of the forms of a time."""
    try:
        return bool(np.isfinite(_read([text])[0][0]))
    except BadCell:
        return False


def _zero(origin: Any, form: str, scale: int, first: float, is_unix: bool) -> float:
    """Return the recorded time at which the workload starts, in the unit of the values."""
    if origin is None:
        return first if is_unix or form not in ("number", "duration") else 0
    if isinstance(origin, str) and origin == "first":
        return first
    with suppress(BadCell):
        values, given = _read([origin])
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
        return _dates(cells)
    if isinstance(first, time) or (isinstance(first, str) and _CLOCK.fullmatch(first)):
        return _times_of_day(cells), "time of day"
    return _durations(cells, units.SECOND), "duration"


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


def _durations(cells: Sequence[Any], unit: int) -> Nanoseconds:
    def convert(cell: Any) -> int:
        if isinstance(cell, str) and cell.rstrip()[-1:].isdigit():
            return round(float(cell) * unit)
        is_number = isinstance(cell, int | float) and not isinstance(cell, bool)
        return round(cell * unit) if is_number else nanoseconds(cell, "time")

    return _each(cells, convert, 'a number or a duration such as "150ms", as in the first row')


def _moment(cell: Any) -> datetime:
    if isinstance(cell, datetime):
        return cell
    try:
        return datetime.fromisoformat(cell)
    except (ValueError, TypeError):
        return datetime.fromisoformat(str(cell).strip().replace(" UTC", "Z"))


def _dates(cells: Sequence[Any]) -> tuple[Nanoseconds, str]:
    """Convert dates to nanoseconds since 1970. Either all have a time zone, or none has."""
    has_zone = bool(_each(cells[:1], lambda it: _moment(it).tzinfo is not None, _FORMS)[0])
    epoch = datetime(1970, 1, 1, tzinfo=UTC if has_zone else None)
    allowed = f"an ISO 8601 date {'with' if has_zone else 'without'} a time zone, as in the first row"
    found = _each(cells, lambda it: (_moment(it) - epoch) // _MICROSECOND * 1_000, allowed)
    return found, "date with a time zone" if has_zone else "date"


def _times_of_day(cells: Sequence[Any]) -> Nanoseconds:
    def convert(cell: Any) -> int:
        if (match := _CLOCK.fullmatch(str(cell).strip())) is None:
            raise ValueError(cell)
        days, hours, minutes, seconds, fraction = match.groups("0")
        whole = ((int(days) * 24 + int(hours)) * 60 + int(minutes)) * 60 + int(seconds)
        return whole * units.SECOND + int(fraction[:9].ljust(9, "0"))

    found = _each(cells, convert, 'a time such as "12:00:00.250", as in the first row')
    if (back := np.flatnonzero(np.diff(found) < -_HALF_DAY)).size:
        raise BadCell(int(back[0]) + 1, "a date with the time, since the trace seems to pass midnight")
    return found
