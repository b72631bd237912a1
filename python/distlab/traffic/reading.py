"""Turns the rows of a file or a table into the sorted, compact columns of a trace, one batch at a time."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Mapping
from functools import partial
from itertools import islice
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from .. import units
from ..errors import AssumptionWarning, DistlabError, ParameterError, TraceError, warn
from ..errors._warn import one_call
from .columns import AUTO, UNNAMED_INTEGER, is_guess, is_missing, is_usual, plain_name, unit_in, usual_role
from .costs import CostColumn, checked_cost_unit, fill_missing
from .end_times import ORDER_ROWS, EndTimes
from .labels import LabelColumn, folded, kind_names, renamed
from .measurements import request_filter
from .records import MAX_ROWS, Batch, Column, Records, as_cells
from .responses import Responses
from .separators import Separators
from .spreading import grid_of, spread_out, tick_of
from .statuses import success_values
from .times import MAX_TIME, UNITS, BadCell, Nanoseconds, TimeColumn, is_timestamp

__all__ = ["Options", "fields_of"]

_TIME_OF_DAY = re.compile(r"\s*\d\d?:\d\d")
_WORK_NAMES = ("cost", "costs", "work", "servicetime")
_NUMERIC_ROLES = ("time", "cost", "duration", "latency")

_LOST_LINES, _LOST_SHARE = 2, 0.05
"""A file is refused if more lines than both of these look like requests, but cannot be read. Its ends may be cut."""


class Options(NamedTuple):
    """The validated options that all ways of making a trace share. Durations are in nanoseconds."""

    unit: str | None
    origin: Any
    speed: float
    kinds: dict[str, str]
    cost_unit: int | None
    spread: int | bool | None
    logged_at: str | None = None
    status: str | int | None = AUTO
    successes: frozenset[str] | None = None
    decimal: str | None = None
    skips_malformed: bool = False

    @classmethod
    def of(
        cls,
        unit: Any = None,
        origin: Any = None,
        speed: Any = 1.0,
        rename: Any = None,
        cost_unit: Any = None,
        spread: Any = None,
        logged_at: Any = None,
        status: Any = AUTO,
        success: Any = None,
        decimal: Any = None,
        malformed: Any = None,
    ) -> Options:
        """Validate the arguments of :class:`distlab.RequestTrace`."""
        if spread is not None:
            spread = bool(spread) if isinstance(spread, bool | np.bool_) else units.positive(spread, "spread")
            if spread > 24 * UNITS["h"]:
                raise ParameterError("spread", units.seconds(spread), "True, False, or a duration of at most 24 h")
        if not isinstance(status, str | None):
            status = units.whole(status, "status", "the name of a column, or its position from 0")
        return cls(
            None if unit is None else units.choice(unit, "unit", tuple(UNITS)),
            units.canonical(origin, ("first",)),
            units.number(speed, "speed", "a finite number above 0"),
            kind_names(rename),
            checked_cost_unit(units.canonical(cost_unit, UNITS)),
            spread,
            None if logged_at is None else units.choice(logged_at, "logged_at", ("start", "end")),
            status,
            None if success is None else success_values(success),
            None if decimal is None else units.exact_choice(decimal, "decimal", (".", ",")),
            malformed is not None and units.choice(malformed, "malformed", ("skip",)) == "skip",
        )


@one_call
def fields_of(records: Records, wanted: Mapping[str, Any] | None, options: Options) -> dict[str, Any]:
    """Read all rows, and return the fields of a trace. ``wanted`` is the choice of columns, or None for arrays."""
    reader = _Reader(records, wanted, options)
    for batch in records.batches():
        reader.add(batch)
    fields = reader.finish()
    for kind, texts in reader.warnings.items():
        warn(RuntimeWarning, kind, *texts)
    for kind, texts in reader.ends.warnings.items():
        warn(AssumptionWarning, kind, *texts)
    return fields


def _is_date(cell: Any) -> bool:
    return is_timestamp(cell if isinstance(cell, str) else str(cell)[:10])


class _Reader:
    """Collects the batches of one source. Its warnings wait until the end, since an error would make them noise."""

    def __init__(self, records: Records, wanted: Mapping[str, Any] | None, options: Options) -> None:
        self.records, self.options, self.is_arrays = records, options, wanted is None
        self.request_filter = None if wanted is None else request_filter(records, wanted, options.status)
        self.separators: dict[int, Separators] = {}  # by position
        self.names = {role: records.header[it] for role, it in records.positions.items()}
        self.auto = {role for role, it in (wanted or {}).items() if isinstance(it, str) and it == AUTO}
        self.guessed = {
            role for role in self.auto & self.names.keys() if records.is_log or is_guess(self.names[role], role)
        } - {"time"}
        self.times = TimeColumn(
            options.unit or unit_in(self.names["time"]), partial(records.bad_cell, "time"), records.date_format
        )
        self.ends = EndTimes(records, options.logged_at, is_time_named="time" not in self.auto)
        self.responses = Responses(records, self.ends.total, options.status, options.successes)
        self.cost_unit = ""
        self.labels: dict[str, LabelColumn] = {}
        self.unreadable: set[str] = set()
        self.costs = CostColumn() if "cost" in self.names else None
        self.has_request_lines: bool | None = None
        self.count = 0
        self.warnings = defaultdict[str, list[str]](list)  # by kind
        self.late: dict[int, tuple[str, int]] = {}  # by position: the role that a column could have, and its values
        records.on_new_column = self._consider
        for position in () if self.is_arrays else range(len(records.header)):
            self._consider(position)
        if self.costs is None and options.cost_unit is not None:
            problem = (
                f"there are no costs to apply it to; {'pass costs=' if self.is_arrays else 'name a column with cost='}"
            )
            raise ParameterError("cost_unit", units.seconds(options.cost_unit), "None", problem)

    def _consider(self, position: int) -> None:
        """Read a column if it may hold statuses, or may have been passed over because the first rows lack it."""
        records, name = self.records, self.records.header[position]
        self.responses.consider(position)
        if position < (records.known_columns or len(records.header)) and not records.is_blank(position):
            return
        role = "cost" if name == UNNAMED_INTEGER else usual_role(name)
        if role and role in self.auto - self.names.keys() and position not in records.positions.values():
            self.late[position] = role, 0
            records.positions[f"unread{position}"] = position

    def add(self, batch: Batch) -> None:
        """Append the requests of a batch."""
        for position, (role, count) in self.late.items():
            self.late[position] = role, count + sum(not is_missing(it) for it in batch.cells[f"unread{position}"])
        places, cells = self._requests(self.request_filter(batch) if self.request_filter else batch)
        if not len(places):
            return
        if not (self.is_arrays or self.records.is_http):
            self._remove_separators(cells)
        self.count += len(places)
        if self.count > MAX_ROWS:
            raise ParameterError("path", self.records.name, f"a file of at most {MAX_ROWS:,} requests")
        if (dates := cells.pop("date", None)) is not None:
            cells["time"] = self._with_dates(dates, cells["time"])
        for role, column in cells.items():
            try:
                if role == "time":
                    self.times.add(column, places)
                elif role in ("key", "kind", "client") and role not in self.unreadable:
                    self._label_column(role).add(column)
                elif role == "cost" and self.costs is not None:
                    self.costs.add(column)
            except BadCell as error:
                failure = self.records.bad_cell(role, places[error.row], column[error.row], error.allowed)
                if role == "time" and dates is not None and not _is_date(date := dates[error.row]):
                    failure = self.records.bad_cell("date", places[error.row], date, 'a date such as "2024-05-01"')
                if role == "cost":
                    has_digits = self.count > len(places) or any(re.search(r"\d", str(cell)) for cell in column)
                    self._give_up_costs(failure, has_costs=has_digits)
                elif role in self.guessed:
                    self.unreadable.add(role)
                    del self.labels[role]
                    self.warnings["unused column"].append(
                        f"the column {self.names[role]!r} is not used ({role}=None says so): {failure}"
                    )
                else:
                    raise failure from None
        self.ends.add(Batch(places, cells), self.costs)
        self.responses.add(Batch(places, cells))

    def finish(self) -> dict[str, Any]:
        """Return the fields of the trace."""
        self._report_skipped()
        self._doubt_separators()
        times, first_reading = self.times.finish(self.options.origin)
        costs = self._seconds()
        durations = self.ends.durations(self.options.cost_unit, has_costs=costs is not None)
        if costs is not None and first_reading is not None and "cost" in self.auto:
            self.ends.check_order(times, costs if durations is None else durations[:ORDER_ROWS] / units.SECOND)
        order = np.argsort(times, kind="stable")
        times = times[order]
        self._doubt_seconds(times)
        interval = self._interval(times, first_reading)
        if interval and "time" in self.auto and "msec" in map(self.records.header.__getitem__, self.records.unused()):
            self.warnings["rounded times"].append(
                f"{self.records.name}: the times are rounded, but the field 'msec' has exact ones; pass time='msec'"
            )
        if durations is not None:
            times, order = self._arrivals(times, durations[order], order, interval, first_reading is not None)
        elif interval:
            times = spread_out(times, interval)
        if int(times[-1]) / (speed := self.options.speed) > MAX_TIME:
            raise ParameterError("speed", speed, "a factor with which the trace lasts at most 100 years")
        times = times if speed == 1 else np.rint(times / speed)
        fields: dict[str, Any] = {"_times": times.astype("<i8", copy=False).tobytes(), "_spread": interval}
        fields |= self._latency_fields(costs, durations, order)
        del times, durations
        fields |= self._label_fields(order)
        if costs is not None:
            fields["_costs"] = costs[order].astype("<f8", copy=False).tobytes()
        recorded = fields.get("_recorded_kinds", fields["_kinds"])
        has_methods = recorded is not None and not {"GET", "POST", "PUT"}.isdisjoint(recorded[0])
        if (outcomes := self.responses.outcomes(has_methods=has_methods)) is not None:
            fields["_outcomes"] = outcomes[order].tobytes()
        self._report_columns(fields)
        return fields | self._reading_fields(fields)

    def _label_fields(self, order: NDArray[np.intp]) -> dict[str, Any]:
        """Return the keys, kinds and clients, and also the kinds as recorded if any is translated."""
        fields: dict[str, Any] = {}
        for role in ("key", "kind", "client"):
            fields[f"_{role}s"] = self.labels.pop(role).finish(order) if role in self.labels else None
        if (recorded := fields["_kinds"]) is not None:
            is_http = self.records.is_http or self.has_request_lines  # an unknown method is not known to be safe
            kinds = tuple(self.options.kinds.get(folded(it), "update" if is_http else it) for it in recorded[0])
            if kinds != recorded[0]:
                fields |= {"_kinds": renamed(recorded, kinds), "_recorded_kinds": recorded}
        return fields

    def _report_columns(self, fields: dict[str, Any]) -> None:
        """Add the warnings about columns that were not used, or only in part."""
        if fields.keys() & {"_costs", "_latencies"}:  # without durations, nothing depends on the outcomes
            for kind, texts in self.responses.warnings.items():
                self.warnings[kind] += texts
        self._doubt_late(fields)

    def _reading_fields(self, fields: Mapping[str, Any]) -> dict[str, Any]:
        """Return the fields that tell how the source was read: what is certain, assumed or guessed."""
        found: dict[str, Any] = {"_is_log": self.records.is_log}
        found["_meant"] = tuple(f"{role}s" for role in ("key", "kind") if self._is_meant(role, fields))
        if doubts := self._doubts():
            found["_doubts"] = doubts
        if not self.is_arrays:
            found["_assumed"] = self._assumptions(fields)
        is_found = "_costs" in fields and "cost" in self.auto and not self.records.is_log
        if is_found and self.options.cost_unit is None and plain_name(self.names["cost"], "cost") not in _WORK_NAMES:
            found["_doubtful_costs"] = str(self.names["cost"])
        return found | {"_guessed": tuple(sorted(f"{it}s" for it in self.guessed if fields.get(f"_{it}s")))}

    def _doubts(self) -> dict[str, str]:
        """Return the doubts, except those about the columns that the user has left out."""
        declined = ("outcomes",) if self.options.status is None else ()
        return {part: problem for part, problem in self.records.doubts.items() if part not in declined}

    def _latency_fields(
        self, costs: NDArray[np.float64] | None, durations: Nanoseconds | None, order: NDArray[np.intp]
    ) -> dict[str, Any]:
        """Return the fields that tell when each request was in progress, as far as the source has that."""
        name, fields = self.names.get("cost"), dict[str, Any]()
        is_duration = is_usual(name, "cost") and plain_name(name, "cost") not in _WORK_NAMES
        is_duration |= self.records.positions.get("cost") in self.records.durations
        if costs is not None and not self.is_arrays and (is_duration or self.records.is_http):
            fields["_has_logged_costs"] = True
        if self.options.speed != 1:
            fields["_speed"] = self.options.speed
        if self.records.is_postgres and durations is None and self.options.logged_at is None:
            fields["_has_end_times"] = True  # in Apache's notation, its format claims the start
        if durations is None:
            latencies = self.responses.seconds(self.ends.unit_of, has_logged_costs=bool(fields))
        else:
            latencies = durations / units.SECOND
        if latencies is not None:
            fields["_latencies"] = latencies[order].astype("<f8", copy=False).tobytes()
        return fields

    def _is_meant(self, role: str, fields: Mapping[str, Any]) -> bool:
        """Return whether a column has a name such as "key" or "op", and is not one of HTTP methods."""
        if role not in self.names or self.records.is_http or is_guess(self.names[role], role):
            return False
        is_method = role == "kind" and plain_name(self.names[role], role) in ("method", "verb")
        return not (is_method and {*(fields["_kinds"] or [()])[0]} <= {"read", "update"})

    def _arrivals(
        self, ends: Nanoseconds, durations: Nanoseconds, order: NDArray[np.intp], interval: int, is_clock: bool
    ) -> tuple[Nanoseconds, NDArray[np.intp]]:
        """Return the sorted arrivals for sorted end times, and the row of each. It is the ends that were rounded."""
        origin = self.options.origin
        if is_clock if origin is None else isinstance(origin, str) and origin == "first":
            ends -= (ends - durations).min()
        times = spread_out(ends, interval) if interval else ends
        times -= durations
        resorted = np.argsort(times, kind="stable")
        times = times[resorted]
        if early := int(np.searchsorted(times, 0)):
            times[:early] = 0
            self.warnings["early requests"].append(
                f"{self.records.name}: {early:,} of {len(times):,} requests began before the origin, and arrive at it; "
                "pass origin='first' to start with the earliest"
            )
        return times, order[resorted]

    def _assumptions(self, fields: Mapping[str, Any]) -> dict[str, str]:
        """Return the format, the column of each role, and the ignored columns."""
        records = self.records
        unused = ("status", "unread", *["cost"] * ("_costs" not in fields), *["latency"] * ("_latencies" not in fields))
        used = {role: position for role, position in records.positions.items() if not role.startswith(unused)}
        time = " and ".join(records.label(used[role]) for role in ("date", "time") if role in used)
        assumed = {"format": records.format, "time": f"column {time} ({self.times.description})"}
        assumed["logged_at"] = self.ends.description
        for role in ("key", "kind", "client", "cost"):
            if fields.get(f"_{role}s") is not None:  # a request line gives both key and kind
                assumed[role] = f"column {records.label(used[role if role in used else 'key'])}"
        if "cost" in assumed:
            assumed["cost"] += f" ({self.cost_unit})"
        if self.responses.description:
            assumed["status"] = self.responses.description
        if fields.keys() & {"_latencies", "_costs"}:
            roles = ("latency", "duration") if "_latencies" in fields else "cost"
            labels = [records.label(position) for role, position in used.items() if role.startswith(roles)]
            assumed["latency"] = f"column {' + '.join(labels)}"
        if ignored := sorted(set(range(len(records.header))) - {*used.values(), *self.responses.used}):
            assumed["ignored"] = ", ".join(map(records.label, ignored))
        return assumed

    # -- rows ---------------------------------------------------------------------------------------------

    def _requests(self, batch: Batch) -> Batch:
        """Return the rows that are requests, with request lines such as ``GET / HTTP/1.1`` split into kind and key."""
        places, cells = batch
        is_open = self.has_request_lines is None and "key" in self.guessed and not self.records.is_http
        if is_open and (first := [it for it in islice(cells["key"], 1_000) if not is_missing(it)]):
            self.has_request_lines = bool(2 * as_cells(first).split_requests()[0].are_present().sum() >= len(first))
        keep, shown = np.ones(len(places), bool), dict(cells)
        if self.has_request_lines:
            methods, cells["key"] = as_cells(cells["key"]).split_requests()
            keep = methods.are_present()
            if "kind" in self.auto and "kind" not in self.names:
                cells["kind"] = methods
                self.guessed.add("kind")
        if self.records.is_log and not self.records.is_http:
            # Servers also log events that are no requests. Those have a time, but neither a key nor a kind.
            for roles in filter(None, ({"time"}, cells.keys() & {"key", "kind"})):
                keep &= np.any([as_cells(cells[role]).are_present() for role in roles], axis=0)
        if keep.all():
            return batch
        row = int(keep.argmin())
        fields = {self.names[role]: it[row] for role, it in shown.items() if role in ("time", "key", "kind")}
        text = ", ".join(f"{name}={it or '-'}" for name, it in fields.items())
        is_lost = ~keep & ~as_cells(cells["time"]).are_present()
        is_lost &= np.any([as_cells(cells[role]).are_present() for role in cells.keys() & {"key", "kind"}], axis=0)
        self.records.skip(places[row], text, len(keep) - int(keep.sum()), int(is_lost.sum()))
        return batch.filtered(keep)

    def _remove_separators(self, cells: dict[str, Column]) -> None:
        """Turn numbers such as ``1,250.75`` into plain ones. A column with two roles stays one object."""
        plain: dict[int, Column] = {}
        for role in [role for role in cells if role.startswith(_NUMERIC_ROLES)]:
            if (position := self.records.positions[role]) not in plain:
                separators = self.separators.setdefault(position, Separators(self.options.decimal))
                plain[position] = separators.removed(cells[role])
            cells[role] = plain[position]

    def _doubt_separators(self) -> None:
        for role, position in self.records.positions.items():
            separators = self.separators.get(position) if role.startswith(_NUMERIC_ROLES) else None
            if separators is not None and (problem := separators.doubt()):
                self.records.doubt_column(role, f"in {self.records.label(position)}, {problem}")

    def _with_dates(self, dates: Column, times: Column) -> Column:
        """Join a column of dates and one of times of day."""
        if _TIME_OF_DAY.match(str(times[0])) or (self.count > len(times) and not is_timestamp(times[0])):
            days = (it.strip() if isinstance(it, str) else str(it)[:10] for it in dates)
            return [f"{day} {str(time).strip()}" for day, time in zip(days, times, strict=True)]
        if "time" in self.auto and is_timestamp(times[0]):
            return times
        names = f"{self.names['date']!r} and {self.names['time']!r}"
        problem = (
            f"both {names} could be this column, and {str(times[0])[:40]!r} is no time of day; choose one with time="
        )
        raise ParameterError("time", times[0], "one column", problem)

    def _label_column(self, role: str) -> LabelColumn:
        if role not in self.labels:
            is_optional = self.records.is_log or role in self.guessed
            self.labels[role] = LabelColumn(strip=self.records.is_file, optional=is_optional)
        return self.labels[role]

    def _report_skipped(self) -> None:
        """Warn of the rows that are no requests, and refuse a file that seems to have requests that are not read."""
        records, advice = self.records, "or pass malformed='skip' to leave those lines out"
        if records.swallowed and not self.options.skips_malformed:
            raise TraceError(
                "path", records.name, problem=f"{records.name}: {records.swallowed}; correct the quotes, {advice}"
            )
        if records.first_skipped is None:
            if not self.count:
                raise TraceError("path", records.name, problem=f"{records.name} has no requests: {records.no_requests}")
            return
        place, text = records.first_skipped
        text = text if len(text) <= 120 else f"{text[:117]}..."
        example = f"the first is {records.where(place)}: {text!r}"
        if not self.count:
            raise TraceError("path", records.name, problem=f"no line of {records.name} is a request; {example}")
        rows = "lines" if records.is_file else "rows"
        counts = f"{records.skipped:,} of {records.skipped + records.merged + self.count:,} {rows}"
        lost = 0 if records.is_postgres else records.skipped_requests  # DELETE is also a word of SQL
        if lost > max(_LOST_LINES, _LOST_SHARE * (lost + self.count)) and not self.options.skips_malformed:
            problem = (
                f"{records.name}: {counts} cannot be read, and {lost:,} of those may be requests in another format; "
                f"{example}. Read each format by itself, {advice}"
            )
            raise TraceError("path", records.name, problem=problem, line=int(place))
        self.warnings["skipped lines"].append(f"{records.name}: skipped {counts} that are no requests; {example}")

    def _doubt_late(self, fields: Mapping[str, Any]) -> None:
        for position, (role, count) in self.late.items():
            if count and fields.get(f"_{role}s") is None:
                self.records.doubt_column(
                    role,
                    f"{count:,} values of {self.records.label(position)} may be {role}s, but the first rows have none; "
                    f"move a row with one to the top to read them, or pass {role}=None",
                )

    def _doubt_seconds(self, times: Nanoseconds) -> None:
        """Doubt sorted times without a unit that span more than a day, since they are often milliseconds."""
        days = int(times[-1] - times[0]) / (24 * UNITS["h"])
        if self.times.assumes_seconds and days > 1 and not self.is_arrays and self.names["time"] != "seconds":
            self.records.doubt(
                "times",
                f"the trace spans {days:,.1f} days if {self.names['time'] or 'time'!r} is in seconds, and "
                f"{days * 86.4:,.0f} s if it is in milliseconds; pass unit='s', unit='ms' or another unit",
            )

    # -- coarse times -------------------------------------------------------------------------------------

    def _interval(self, times: Nanoseconds, first_reading: int | None) -> int:
        """Return the nanoseconds within which the sorted times are spread out; 0 if they are exact."""
        if (spread := self.options.spread) is not None and spread is not True:
            return int(spread)
        grid, is_clock = grid_of(times), first_reading is not None
        tick = tick_of(times, first_reading or 0) if is_clock or spread else None
        interval = grid.interval if grid else tick or 0
        if self.records.is_http:  # these formats never round to more than seconds
            interval = min(interval, units.SECOND)
        if spread or (is_clock and not self.is_arrays):
            return interval
        # Other times may be bursts that were written on purpose, so they need more evidence.
        if grid and self.records.is_file and (grid.is_uneven or interval == units.SECOND):
            if not grid.is_uneven:
                self.warnings["rounded times"].append(
                    f"{self.records.name} has equal bursts at whole seconds, which are taken as rounded times and "
                    "spread out; pass spread=True to confirm that, or spread=False to keep the bursts"
                )
            return interval
        if grid and grid.is_uneven:
            self.warnings["rounded times"].append(
                f"the times of {self.records.name} look rounded to {units.seconds(interval):g} s, so its requests "
                "arrive in bursts. Pass spread=True to RequestTrace to spread them out, or spread=False if the times "
                "are exact"
            )
        return 0

    # -- costs --------------------------------------------------------------------------------------------

    def _give_up_costs(self, error: DistlabError, *, has_costs: bool = True) -> None:
        """Raise an error about the costs. If the column was found by its name, that waits until they are used."""
        if "cost" not in self.auto or self.options.cost_unit is not None:
            raise error from None
        self.costs = None
        problem = f"the column {self.names['cost']!r} is not used as costs (cost=None says so): {error}"
        if has_costs:
            self.records.doubt("costs", problem)
        else:
            self.warnings["unused column"].append(problem)

    def _seconds(self) -> NDArray[np.float64] | None:
        """Return the cost of each row, with the median in place of missing ones."""
        if self.costs is not None and self.records.cost_error is not None:
            self._give_up_costs(self.records.cost_error)
        unit = None if self.costs is None else self._cost_unit(self.costs)
        if self.costs is None or unit is None:
            return None
        costs, name = self.costs.seconds(unit), self.names["cost"]
        known = next((word for word, length in UNITS.items() if length == unit), f"{units.seconds(unit):g} s each")
        self.cost_unit = known if self.costs.has_plain_numbers() else "durations"
        if others := self.records.other_costs:
            self.records.doubt(
                "costs",
                f"each line has several unnamed decimals that may be its cost; pass cost={name!r} for the first, "
                f"a later one ({', '.join(map(repr, others))}), or log_format=",
            )
        missing = np.isnan(costs)
        is_found = "cost" in self.auto and self.options.cost_unit is None
        if missing.all() and is_found and self.records.is_blank(self.records.positions["cost"]):
            return None
        if missing.all() or np.isinf(costs).any():
            problem = "all its values are missing" if missing.all() else "a cost is above 100 years; check cost_unit="
            error = ParameterError("costs" if self.is_arrays else "cost", name, "costs", problem)
            self._give_up_costs(error, has_costs=not missing.all())
            return None
        if filled := fill_missing(costs, repr(name), "cost"):
            self.warnings["filled values"].append(f"{self.records.name}: {filled}")
        return costs

    def _cost_unit(self, costs: CostColumn) -> int | None:
        """Return the nanoseconds of one unit: as given, from the column's name, from the format, or from the values."""
        name = self.names["cost"]
        if self.options.cost_unit is not None:
            return self.options.cost_unit
        of_format = self.records.units.get(name)
        if of_format == "s" and not self.records.is_http and not unit_in(name) and not costs.look_like_seconds(name):
            self.records.doubt(
                "costs",
                f"{name!r} is usually in seconds, but its numbers are whole or large; pass cost_unit='s', or another "
                "unit, such as cost_unit='ms' or 'ns'",
            )
        if of_format == "s" and self.records.is_http and name == "duration" and "cost" in self.auto:  # Apache's %T
            self.records.doubt(
                "costs",
                "'duration' is rounded down to whole seconds, so shorter requests would cost nothing; pass "
                "cost='duration' to accept that, or cost=None",
            )
        if unit := "s" if self.is_arrays else unit_in(name) or of_format:
            return UNITS[unit]
        if name == UNNAMED_INTEGER and self.records.is_http:
            self.records.doubt(
                "costs",
                "the number at the end of each line may be a duration in microseconds, as Apache's %D is, or have "
                "another unit or meaning; pass cost_unit='us', another unit, or cost=None",
            )
            return UNITS["us"]
        if costs.look_like_seconds(name):
            return units.SECOND
        problem = f'the unit of {name!r} is not known; pass the duration of one unit, such as cost_unit="1ms"'
        self._give_up_costs(ParameterError("cost_unit", None, "a duration", problem))
        return None
