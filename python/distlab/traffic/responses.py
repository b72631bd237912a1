"""Reads how each request of a log has ended: its outcome, and the time that it took in all."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable
from typing import Any

import numpy as np
from numpy.typing import NDArray

from .. import units
from ..errors import ParameterError
from .columns import AUTO, find_columns, matches
from .costs import CostColumn, fill_missing
from .records import Batch, Records
from .statuses import (
    ABSENT,
    FAILED,
    MESSAGE,
    OK,
    OUTCOMES,
    REJECTED,
    UNKNOWN,
    UNREADABLE,
    UPSTREAM,
    WORD,
    Source,
    StatusColumn,
    are_termination_states,
    is_exit_code,
    source_of,
)
from .times import UNITS, BadCell

__all__ = ["Responses"]

_OF_HTTP = re.compile(r"(?:url|uri)(?![a-z])|http", re.IGNORECASE)
_MAY_BE_STATES = re.compile(r"term|state|flags|\btsc?$|^field\d+$", re.IGNORECASE)
_VERDICTS = (Source.GRPC, Source.SUCCESS, Source.TERMINATION)
"""The columns that overrule a success: a failed assertion, gRPC call or transfer may have the status 200."""


class Responses:
    """Collects the responses of a source. It adds the columns that it needs to the source's ``positions``.

    ``total`` is the position of the column with whole durations, unless that is read for another purpose. Names choose
    the columns that may hold statuses, and all their rows decide which of them do. ``status`` and ``successes`` are
    the options of :meth:`distlab.RequestTrace.read`.

    Attributes
    ----------
    used : list of int
        The positions of the columns that gave the outcomes.
    description : str
        Those columns, or the doubtful one that was left out, for the assumptions of the trace.
    warnings : dict of str to list of str
        The cells and columns that could not be used, by kind.
    """

    def __init__(self, records: Records, total: int | None, status: Any, successes: frozenset[str] | None) -> None:
        self._status, self._successes, self.description = status, successes, ""
        self._records, self._count = records, 0
        self._statuses: dict[int, StatusColumn] = {}
        self._is_history = "invoked" in records.header
        self._durations = CostColumn() if total is not None and records.is_complete(total) else None
        self._problem = ""  # the reason why the durations cannot be used
        self.used: list[int] = []
        self.warnings = defaultdict[str, list[str]](list)  # by kind
        if total is not None and self._durations is not None:
            records.positions["latency"] = total
        self._named: int | None = None
        if status in (AUTO, None):
            return
        if records.is_log and isinstance(status, str) and not matches(records.header, "status", status):
            records.awaited = status
        else:
            self._named = self._find_named()

    def _find_named(self) -> int:
        return find_columns(self._records.header, {"status": self._status}, f" of {self._records.name}")["status"]

    def consider(self, position: int) -> None:
        """Read a column from now on, if the user has named it or its name suggests outcomes."""
        records, name = self._records, self._records.header[position]
        if self._status is None:
            return
        if records.awaited and self._named is None and matches([name], "status", self._status):
            self._named = position
        source, is_named = source_of(name), position == self._named
        if self._is_history and name == "status":
            source = Source.HISTORY
        elif name in ("%ts", "%tsc") or (
            (is_named or (_MAY_BE_STATES.search(str(name)) and position != records.positions["time"]))
            and source in (None, Source.RELATED)
            and are_termination_states(records.sample(position))
        ):
            source = Source.TERMINATION
        if is_named:
            column = StatusColumn(Source.RELATED if source is None else source, self._count, self._successes)
        elif source is None or not self._is_needed(source):
            return
        elif records.is_complete(position):
            column = StatusColumn(source, self._count)
        else:
            if source < Source.RELATED and len(records.sample(position)):
                self.warnings["unused column"].append(
                    f"{records.name}: {records.label(position)} is not used, since its length differs"
                )
            return
        self._statuses[position], records.positions[f"status{position}"] = column, position

    def _is_needed(self, source: Source) -> bool:
        """Return whether a column that the user has not named can add to those that are already read."""
        if source == Source.TERMINATION or self._status != AUTO:
            return source == Source.TERMINATION
        sources = {column.source for column in self._statuses.values()}
        if self._records.is_http and sources & {Source.HTTP, Source.STATUS}:
            return source < Source.RELATED
        is_checked = source == Source.ERROR and Source.SUCCESS not in sources
        return source < Source.RELATED or Source.HTTP not in sources or is_checked

    def add(self, batch: Batch) -> None:
        """Add the responses of a batch. Durations that cannot be read are given up, since no replay needs them."""
        self._count += len(batch.places)
        for position, column in self._statuses.items():
            column.add(batch.cells[f"status{position}"])
        try:
            if self._durations is not None:
                self._durations.add(batch.cells["latency"])
        except BadCell as error:
            cell = batch.cells["latency"][error.row]
            self._problem = str(self._records.bad_cell("latency", batch.places[error.row], cell, error.allowed))
            self._durations = None

    def outcomes(self, *, has_methods: bool = False) -> NDArray[np.uint8] | None:
        """Return for each row whether it succeeded (0), failed (1) or has an unknown outcome (2), or None."""
        records, columns = self._records, self._statuses
        if self._named is None and self._status not in (AUTO, None):
            self._find_named()  # raises the error that lists the columns
        is_http = has_methods or _suggests_http(records)
        rows = {
            position: columns[position].meanings() for position in sorted(columns, key=lambda it: columns[it].source)
        }
        sure = [position for position in rows if self._is_sure(position, is_http=is_http)]
        codes = [it for it in sure if columns[it].has("2xx", "code") and columns[it].source <= Source.STATUS]
        are_errors = bool(sure) and columns[sure[0]].source == Source.ERROR
        verdicts = [position for position in sure if are_errors or columns[position].source in _VERDICTS]
        self.used = list(dict.fromkeys((codes or sure[:1]) + verdicts))
        # A column of HTTP statuses, or another that records failures, leaves little for a doubtful one to add.
        is_settled = bool(codes) or (bool(sure) and not are_errors and rows[sure[0]].any())
        for position, meanings in rows.items():
            if position not in sure and (not is_settled or columns[position].source in _VERDICTS):
                self._doubt_unsure(position, meanings, is_http=is_http)
        if not self.used:
            return None
        self.description = f"column {' and '.join(map(records.label, self.used))}"
        if self._successes is not None:
            self.description += f" (success: {', '.join(map(ascii, sorted(self._successes)))})"
        found = self._combined(rows, verdicts)
        self._report_cells(rows, int(np.count_nonzero(found == ABSENT)))
        for position in self.used:
            self._doubt_texts(position, rows[position], found)
        for position, meanings in rows.items():
            if position != self.used[0] and position not in verdicts:
                self._doubt_conflict(position, meanings, found, is_sure=position in sure)
        return np.frombuffer(found.tobytes().translate(OUTCOMES), np.uint8)

    def _combined(self, rows: dict[int, NDArray[np.uint8]], verdicts: list[int]) -> NDArray[np.uint8]:
        """Return the meanings of the first used column. The others fill its gaps, and verdicts overrule a success."""
        found = rows[self.used[0]].copy()
        for position in self.used[1:]:
            other = rows[position]
            is_replaced = found == ABSENT
            if position in verdicts:
                is_bad = (other == FAILED) | (other == UNKNOWN) | (other >= MESSAGE)
                is_replaced |= (is_bad & ((found == OK) | (found == REJECTED))) | (found == UNREADABLE)
            if self._statuses[position].source == Source.TERMINATION:  # a response of 500 also ends normally
                is_replaced &= is_bad
            np.copyto(found, other, where=is_replaced & (other != ABSENT))
        return found

    def _is_sure(self, position: int, *, is_http: bool) -> bool:
        """Return whether a column gives outcomes. One that the user has named does, or else is refused."""
        records, column = self._records, self._statuses[position]
        name, is_named = records.header[position], position == self._named
        is_defined = records.is_http and name == "status" and column.has("zero", "minus one", "dash", "unassigned")
        is_sure = is_defined or column.is_sure(name, is_http=is_http, is_named=is_named)
        if not is_named:
            return is_sure
        values = f"{records.label(position)} ({column.examples()})"
        if self._successes is not None:
            if not column.has("declared"):
                records.doubt(
                    "outcomes",
                    f"no value of {values} is among those of success=, so either all requests have failed, or it "
                    "lacks a value; correct it, or leave it out if the meaning of the values is certain",
                )
        elif not is_sure and column.forms.keys() != {"blank"}:
            problem = f"it is not clear which values of {values} mean success; list them with success=[...]"
            raise ParameterError("success", None, "the values that mean success", problem)
        return True

    def _report_cells(self, rows: dict[int, NDArray[np.uint8]], absent: int) -> None:
        records = self._records
        for position in self.used:
            if count := np.count_nonzero(rows[position] == UNREADABLE):
                self.warnings["unknown outcomes"].append(
                    f"{records.name}: {count:,} of {self._count:,} values of {records.label(position)} are no statuses "
                    f"({self._statuses[position].examples()}); the outcome of such a request is unknown, unless "
                    "another column tells it"
                )
        if absent and not self._is_history:
            self.warnings["unknown outcomes"].append(
                f"{records.name}: {absent:,} of {self._count:,} requests have no value in "
                f"{' or '.join(map(records.label, self.used))}; their outcome is unknown"
            )

    def _doubt_texts(self, position: int, meanings: NDArray[np.uint8], found: NDArray[np.uint8]) -> None:
        """Doubt unknown text in a column of errors: a single word that decides an outcome, or that of most rows."""
        texts = np.count_nonzero(meanings >= MESSAGE)
        is_usual = texts >= 10 and 2 * texts > self._count and position != self._named
        if texts and (is_usual or ((meanings == WORD) & (found == WORD)).any()):
            label, text = self._records.label(position), self._statuses[position].example_of(WORD)
            self._records.doubt(
                "outcomes",
                f"{text} in {label} may be a failure or a success; pass status={label} with the values that mean "
                f"success, such as success=[''] or success=['', {text}]",
            )

    def _doubt_unsure(self, position: int, meanings: NDArray[np.uint8], *, is_http: bool) -> None:
        """Doubt a column that seems to hold outcomes, but whose values have no certain reading."""
        column, label = self._statuses[position], self._records.label(position)
        is_likely = column.has("2xx", "success")
        if column.source == Source.RELATED and not self.used:  # "code" or "result" may hold any numbers
            is_plain = not column.has("other", "unassigned")
            is_likely = column.has("success", "word", "grpc", "aborted") or (
                is_http and is_plain and column.has("zero")
            )
            is_likely |= column.has("2xx", "code") and (is_plain or "status" in label.lower())
            is_likely |= is_exit_code(self._records.header[position]) and not column.forms.keys() <= {"blank", "zero"}
        elif column.source == Source.ERROR or column.source in _VERDICTS:
            is_likely = column.forms.keys() != {"blank"}
        elif not self.used:
            is_likely = True
        if is_likely:
            self.description = self.description or f"none; pass status={label} with success=[...]"
            other = self._records.label(self.used[0]) if self.used else None
            self._records.doubt(
                "outcomes",
                f"the {np.count_nonzero(meanings != ABSENT):,} values of {label} ({column.examples()}) may or may not "
                f"record failures; pass status={label} with success=[...], the values that mean success, or "
                f"status={other} to ignore them",
            )

    def _doubt_conflict(
        self, position: int, meanings: NDArray[np.uint8], found: NDArray[np.uint8], *, is_sure: bool
    ) -> None:
        """Doubt a second column that has failures where the first has successes. A proxy may retry its upstream's."""
        first, second = map(self._records.label, (self.used[0], position))
        is_bad = meanings == FAILED
        if is_sure:
            is_bad |= (meanings >= MESSAGE) | (meanings == UNKNOWN)
        elif self._statuses[position].source != Source.ERROR:
            return
        if not UPSTREAM.search(second) and (count := np.count_nonzero(is_bad & (found == OK))):
            self._records.doubt(
                "outcomes",
                f"{count:,} of {self._count:,} requests are successes by {first}, but not by {second}; pass "
                f"status={first} or status={second}",
            )

    def seconds(
        self, unit_of: Callable[[Any, CostColumn, None], str | None], *, has_logged_costs: bool = False
    ) -> NDArray[np.float64] | None:
        """Return the duration of each row, with the median in place of a missing one; None if they are not known."""
        records = self._records
        if (position := records.positions.get("latency")) is None:
            return None
        if self._durations is not None:
            unit = unit_of(records.header[position], self._durations, None)
            seconds = self._durations.seconds(UNITS[unit] if unit else units.SECOND)
            if unit and not np.isnan(seconds).all() and not np.isinf(seconds).any():
                if (filled := fill_missing(seconds, records.label(position), "latency")) and not self._is_history:
                    self.warnings["filled values"].append(f"{records.name}: {filled}")
                return seconds
            self._problem = "its values are missing or above 100 years" if unit else "its name has no unit, such as _ms"
        if has_logged_costs:
            self.warnings["unused column"].append(
                f"{records.name}: the costs also serve as latencies, since {records.label(position)} cannot be used: "
                f"{self._problem}"
            )
        return None


def _suggests_http(records: Records) -> bool:
    """Return whether the format of a source, or the name of a column, shows that it has HTTP requests."""
    return records.is_http or records.is_server_guessed or any(_OF_HTTP.search(str(name)) for name in records.header)
