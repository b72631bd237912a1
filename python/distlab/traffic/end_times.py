"""Tells whether a source has the starts or the ends of its requests, and turns ends into arrivals."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Sequence
from typing import Any

import numpy as np
from numpy.typing import NDArray

from .. import units
from ..errors import ParameterError
from .columns import AUTO, is_missing, matches, plain_name, unit_in
from .costs import AWS_NAMES, NGINX_NAMES, CostColumn, fill_missing
from .records import Batch, Records
from .times import UNITS, BadCell, Nanoseconds, is_earlier, is_time, is_timestamp

__all__ = ["ORDER_ROWS", "EndTimes"]

_STARTS = ("start", "arriv", "received", "invoked", "begin", "requesttime")
_ENDS = ("end", "finish", "complet")
_START = re.compile(
    r"(?:req|request|edge|time)?(?:start|arriv|receiv|begin|began|accept|submit)|requestcreat|requesttime"
)
_OF_END_TIMES = {"targetprocessingtime": "AWS", "timetaken": "W3C"} | dict.fromkeys(NGINX_NAMES[2:], "nginx")
"""The fields of logs that record the end of each request, and keep their names in a table."""

_NGINX_TIMES = ("msec", "timelocal", "timeiso8601")
_TOTALS = ("requesttime", "rt", "duration", "timetaken", "responsetime", "elapsed", "elapsedtime", "latency")
"""The names of the duration of a whole request, the most certain first."""

ORDER_ROWS = 10_000
"""The number of first lines whose order is checked, which bounds the time of that check."""

_EXACT_SLACK_S = 0.005  # workers write their lines slightly out of order
_ROUNDED_SLACK_S = 1  # times in whole seconds cannot show less
_MIN_MISORDERED = 5  # fewer lines may be chance
_MISORDER_RATIO = 20  # the other reading must explain nearly all of them
_START_SAMPLE_ROWS = 100  # enough to tell which of two columns is earlier
_MAX_DURATION_NS = 2.0**62  # a time minus this still fits into 64 bits


class EndTimes:
    """Collects the durations of a source with end times. It adds their columns to the source's ``positions``.

    Attributes
    ----------
    description : str
        What the times mean, for the assumptions of the trace.
    warnings : dict of str to list of str
        The warnings so far, by kind.
    total : int or None
        The position of a column with the durations of whole requests, if neither this object nor the costs use it.
    """

    def __init__(self, records: Records, logged_at: str | None, *, is_time_named: bool = False) -> None:
        self._records, self._is_given = records, logged_at is not None
        self._time = records.header[records.positions["time"]]
        self.warnings = defaultdict[str, list[str]](list)  # by kind
        name, candidates = _plain(self._time, "time"), _duration_columns(records)
        stated = logged_at or ("start" if name.startswith(_STARTS) else records.logged_at)  # None if nothing says it
        self._is_guess = not self._is_given and (stated is None or records.is_server_guessed)
        self._is_end = _looks_like_nginx(records, name, candidates) if stated is None else stated == "end"
        self.description = "end of each request" if self._is_end else "start of each request"
        if stated is None and records.is_http and not self._is_end:
            self.description = "taken as the start of each request"

        positions = self._columns_to_subtract(candidates) if self._is_end else ()
        is_settled = self._is_given or positions or name.startswith(_STARTS) or _START.match(name)
        if not is_settled:
            if not (is_time_named or records.is_http) and (start := _start_column(records)) is not None:
                self._doubt_column(start)
            elif stated is None and not self._is_end and (sign := _sign_of_ends(records, name, candidates)):
                self._doubt(sign)

        is_total_free = candidates and not positions and candidates[0] != records.positions.get("cost")
        self.total = candidates[0] if is_total_free else None
        self._columns = {f"duration{position}": CostColumn() for position in positions}
        records.positions |= dict(zip(self._columns, positions, strict=True))

    def _columns_to_subtract(self, candidates: Sequence[int]) -> Sequence[int]:
        """Return the columns whose sum is the duration of a request. Only a guessed end may lack them."""
        records = self._records
        if records.durations:  # the format names them
            return records.durations
        names = _positions_by_name(records)
        if self._is_given and names.keys() >= {*AWS_NAMES}:
            return [names[timer] for timer in AWS_NAMES]
        if candidates or not self._is_given:
            return candidates[:1]
        if "cost" not in records.positions:
            problem = "there is no column of durations to subtract from the end times; name one with cost="
            raise ParameterError("logged_at", "end", '"start"', problem)
        return [records.positions["cost"]]

    def _doubt_column(self, start: Any) -> None:
        self._is_guess = False
        self._records.doubt(
            "times",
            f"the arrival of each request may be {self._time!a}, or {start!a}, which is earlier; pass "
            f"time={self._time!a} or time={start!a}",
        )

    def add(self, batch: Batch, costs: CostColumn | None) -> None:
        """Add the durations of a batch. They are often its costs, which are then not converted twice."""
        for role in self._columns:
            cells = batch.cells[role]
            try:
                if cells is batch.cells.get("cost") and costs is not None:
                    self._columns[role] = costs
                else:
                    self._columns[role].add(cells)
            except BadCell as error:
                failure = self._records.bad_cell(role, batch.places[error.row], cells[error.row], error.allowed)
                if self._is_given:
                    raise failure from None
                self._give_up(str(failure))
                return

    def durations(self, cost_unit: int | None, *, has_costs: bool = False) -> Nanoseconds | None:
        """Return the time to subtract from each row, or None. A missing duration is the median of the others."""
        records, names, cost = self._records, [], self._records.positions.get("cost")
        seconds: Any = 0
        for role, column in self._columns.items():
            name = records.header[position := records.positions[role]]
            unit = self.unit_of(name, column, cost_unit if position == cost else None)
            if unit is None or np.isinf(part := column.seconds(UNITS[unit])).any():
                self._give_up(f"the unit of {name!a} is not known; pass cost={name!a} with cost_unit=")
                break
            seconds = seconds + part
            names.append(f"{records.label(position)} ({unit if column.has_plain_numbers() else 'durations'})")
        positions = [records.positions[role] for role in self._columns]
        label = " or ".join(map(records.label, positions))
        if self._columns and np.isnan(seconds).all():
            problem = f"no request has a value in {label}"
            if self._is_given:
                self._give_up(problem)
            elif not records.is_blank(positions[0]):  # the ends are all that the log has, so there is no choice
                self.warnings["assumed arrivals"].append(
                    f"{records.name} has end times, which are used as arrivals (logged_at='start' says so): {problem}"
                )
            self._columns = {}
        if not self._columns:
            self.description += ", used as its arrival" if self._is_end else ""
            return None
        self._columns = {}
        if (filled := fill_missing(seconds, label, "duration")) and not (has_costs and positions == [cost]):
            self.warnings["filled values"].append(
                f"{records.name}: {filled}, which is their latency and gives their arrival"
            )
        self.description += f", minus {' and '.join(names)}"
        seconds *= units.SECOND
        return np.asarray(np.rint(np.minimum(seconds, _MAX_DURATION_NS, out=seconds), out=seconds), np.int64)

    def check_order(self, times: Nanoseconds, seconds: NDArray[np.float64]) -> None:
        """Doubt a guess that the first lines contradict: a server writes them in the order in which requests end."""
        if not self._is_guess or not self._records.is_log:
            return
        logged = times[:ORDER_ROWS] / units.SECOND
        slack = _EXACT_SLACK_S if (logged % 1).any() else _ROUNDED_SLACK_S
        as_ends, as_starts = (
            np.count_nonzero(np.maximum.accumulate(ends) - ends > slack)
            for ends in (logged, logged + seconds[:ORDER_ROWS])
        )
        assumed, other = (as_ends, as_starts) if self._is_end else (as_starts, as_ends)
        if assumed >= _MIN_MISORDERED and assumed > _MISORDER_RATIO * other:
            self._doubt(f"the order of the lines suggests the {'start' if self._is_end else 'end'}")

    def unit_of(self, name: Any, column: CostColumn, cost_unit: int | None) -> str | None:
        """Return the unit of a column. A ``cost_unit`` such as "2ms" only scales the costs."""
        given = next((unit for unit, length in UNITS.items() if length == cost_unit), None)
        of_format = self._records.units.get(name)
        if of_format == "s" and not self._records.is_http and not (column.plain_numbers() % 1).any():
            of_format = None  # Caddy writes its other units as integers
        return unit_in(name) or given or of_format or ("s" if column.look_like_seconds(name) else None)

    def _give_up(self, problem: str) -> None:
        if self._is_given:
            raise ParameterError("logged_at", "end", '"start"', problem)
        self._columns = {}
        advice = "to take the ends of the requests as their arrivals, pass logged_at='start'"
        self._records.doubt("times", f"its times are ends, but no duration can be subtracted: {problem}; or {advice}")

    def _doubt(self, reason: str) -> None:
        self._is_guess = False
        self._records.doubt(
            "times",
            f"{self._time!a} may be the start or the end of each request, since {reason}; pass logged_at='end' to "
            "subtract the durations, or logged_at='start' not to",
        )


def _plain(name: Any, role: str = "cost") -> str:
    return plain_name(str(name).rpartition(".")[2], role)


def _positions_by_name(records: Records) -> dict[str, int]:
    return {_plain(column): position for position, column in enumerate(records.header)}


def _looks_like_nginx(records: Records, time_name: str, durations: Sequence[int]) -> bool:
    """Return whether the time or a duration has its name from nginx, which logs a request when it ends."""
    has_duration = records.is_log and any(_plain(records.header[column]) in NGINX_NAMES for column in durations)
    return has_duration or time_name in _NGINX_TIMES


def _sign_of_ends(records: Records, time_name: str, durations: Sequence[int]) -> str | None:
    """Return a reason to suspect that times which are taken as starts are ends, or None."""
    if durations and time_name.removeprefix("request").removeprefix("time").startswith(_ENDS):
        return "its name suggests the end"
    names = _positions_by_name(records)
    for field, server in _OF_END_TIMES.items():
        if field in names and not records.is_http:
            return f"{server} logs with {records.header[names[field]]!a} have the end"
    return None


def _start_column(records: Records) -> Any:
    """Return the name of an unused column that is called like the start of a request and has earlier times, or None."""
    for position in records.unused():
        if _START.match(_plain(name := records.header[position], "time")):
            pairs = zip(records.sample(position), records.sample(records.positions["time"]), strict=False)
            if is_earlier([pair for pair in pairs if not any(map(is_missing, pair))][:_START_SAMPLE_ROWS]):
                return name
    return None


def _duration_columns(records: Records) -> Sequence[int]:
    """Return the columns that hold durations: those of whole requests before those of an upstream server."""
    ranks, names = {}, (*_TOTALS, *NGINX_NAMES)
    for position in matches(records.header, "cost", AUTO):
        if (name := _plain(records.header[position])) in names and position != records.positions["time"]:
            cell = next((str(cell) for cell in records.sample(position) if not is_missing(cell)), "")
            if is_time(cell.partition(",")[0]) and not (name == "requesttime" and is_timestamp(cell)):
                ranks[position] = names.index(name)
            elif not cell and position == records.positions.get("cost"):  # its values may begin later
                ranks[position] = len(names)
    return sorted(ranks, key=ranks.__getitem__)
