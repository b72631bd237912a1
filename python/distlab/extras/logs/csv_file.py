"""Reads the rows of a CSV file."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain, groupby
from operator import itemgetter
from typing import Any

import numpy as np

from ..._core import Cells, LogParser
from ...traffic.columns import AUTO, find_columns, is_guess, is_usual, matches
from ...traffic.measurements import YCSB, YCSB_TITLE
from ...traffic.records import Batch, Column
from ...traffic.statuses import Source, source_of
from ...traffic.times import is_time
from .file_records import FileRecords
from .text import Text

__all__ = ["CsvFile", "named_header"]

MAX_TITLE_LINES = 50
"""The number of lines that are searched for the header."""

_DELIMITERS = (",", ";", "\t", "|", " ")
_DECIMAL_COMMA = re.compile(r"\s*\d+,\d+\s*[a-zµμ]*\s*")
_COMMENT = re.compile(r"#[^\r\n]*")

_WITHOUT_COLUMN = {role: f"{role}=None" for role in ("key", "kind", "client", "cost", "status")}
_WITHOUT_COLUMN["duration"] = "logged_at='start'"

_Header = tuple[list[str], int, str]
"""The names of the columns, the number of lines before the first request, and the delimiter."""


class CsvFile(FileRecords):
    """The rows of a CSV file. The names in ``header`` are empty if the file has none."""

    def __init__(self, text: Text, wanted: Mapping[str, Any], delimiter: str | None, decimal: str | None) -> None:
        super().__init__(text)
        found = named_header(text.head, wanted["time"], delimiter) or self._other_header(wanted["time"], delimiter)
        names, self.header_lines, self._delimiter = found
        self.header = _without_title(names)
        self._may_have_decimal_commas = self._delimiter == ";" and decimal is None
        if not any(self.header) and len(self.header) > 1 and wanted["time"] == AUTO:
            hint = "add one such as 'time,key', or give the positions of the columns, as in time=0, key=1"
            problem = "the file has several columns and no header, and is no log in a known format (see log_format=)"
            raise text.error(self.header_lines + 1, f"{problem}; {hint}")
        wanted = {**wanted, "time": 0} if self.header == [""] and wanted["time"] == AUTO else wanted
        self.positions = find_columns(self.header, wanted, f" of {self.name}")
        self._wanted, self._names = wanted, self.header  # the names of the current header, which a file may replace
        self.format = f"CSV {'with' if any(self.header) else 'without'} a header" if self.header == names else YCSB
        self._header_line = text.head[self.header_lines - 1] if self.header_lines else ""
        self._is_w3c = self._header_line.startswith("#Fields:")
        if self._is_w3c:
            self.format, self.logged_at = "W3C extended log", "end"
            if any(it.startswith("#Software: Microsoft") for it in text.head[: self.header_lines]):
                self.units = {"time-taken": "ms"}
        self._required = [
            role
            for role, position in self.positions.items()
            if role in ("time", "date")
            or (role != "cost" and (self._is_w3c or wanted[role] != AUTO or not is_guess(self.header[position], role)))
        ]
        self._roles = self.positions
        self._short_lines: list[int] = []
        self._decimal_commas: set[str] = set()
        self._first_points: dict[str, tuple[int, str]] = {}

    def parser(self, positions: Sequence[int]) -> LogParser:
        has_comments = self._is_w3c or 0 in (self._roles["time"], self._roles.get("date"))
        least_width = max(self._roles.get(role, 0) for role in self._required) + 1
        widths, time = (least_width, len(self._names)), self._roles["time"]
        header = [] if self._is_w3c else self._names
        return LogParser.csv(self._delimiter, list(positions), widths, has_comments, time, self._is_w3c, header)

    def inspect(self, line: int, text: str) -> None:
        if self._is_w3c:  # the row lacks a field, so its values may be in the wrong columns
            self._short_lines.append(line)
            self.skip(line, text, requests=1)
        elif self.swallowed is None:
            self.swallowed = (
                f"line {line} has a quoted cell with lines that may be part of its text, or further rows between stray "
                "quotes"
            )

    def batches(self) -> Iterator[Batch]:
        count = 0
        for lines, found in self._under_each_header():
            absent = {role: Cells(["-"] * len(lines)) for role in self.positions.keys() - found.keys()}
            batch = Batch(lines, found | absent)
            count += len(batch.places)
            lines, cells = (
                batch.filtered(~np.isin(np.asarray(lines), self._short_lines)) if self._short_lines else batch
            )
            self._short_lines.clear()
            for role in cells if self._may_have_decimal_commas else ():
                if role.startswith("duration") and self.positions[role] == self.positions.get("cost"):
                    cells[role] = cells["cost"]
                elif role.startswith(("time", "cost", "duration", "latency")):
                    cells[role] = self._with_decimal_points(role, lines, cells[role])
            yield Batch(lines, cells)
        if not count:
            raise self.text.error(self.header_lines, "the file has a header, but no requests")

    def _under_each_header(self) -> Iterator[Batch]:
        """Yield the rows. A joined or reconfigured log has further headers, which are comments if the first is."""
        if self._header_line.startswith("#"):
            for (line, names), blocks in groupby(self._blocks_with_headers(), itemgetter(0)):
                self._adopt(line, names)
                yield from self._rows(map(itemgetter(1), blocks))
        else:
            yield from self._rows(self.text.blocks(self.header_lines))
        self._names, self._roles = self.header, self.positions  # for the samples

    def _rows(self, blocks: Iterator[tuple[int, str]]) -> Iterator[Batch]:
        """Yield the rows of some blocks, and follow the headers among them that are no comments."""
        remaining: Iterable[tuple[int, str]] = blocks
        while header := (yield from self._parsed(remaining, self._roles)):
            self._adopt(header.line, header.names)
            remaining = chain([(header.line + 1, header.rest)], blocks)

    def _blocks_with_headers(self) -> Iterator[tuple[tuple[int, list[str]], tuple[int, str]]]:
        """Yield blocks of text, each after the line number and the names of the header that applies to it."""
        current, used = (self.header_lines, self.header), {self.header[it] for it in self.positions.values()}
        for line, block in self.text.blocks(self.header_lines):
            start = 0
            for comment in _COMMENT.finditer(block):
                if block[comment.start() - 1 : comment.start()] not in "\r\n\ufeff":
                    continue
                if self._is_w3c and comment[0].startswith("#Fields:"):
                    names = comment[0].removeprefix("#Fields:").split()
                elif self._is_w3c or not used <= {*(names := _split(comment[0].lstrip("#"), self._delimiter)[1])}:
                    continue
                if names != current[1]:
                    yield current, (line, block[start : comment.start()].removesuffix("\ufeff"))
                    yield current, (line := line + LogParser.count_line_breaks(block[start : comment.start()]), "")
                    current, start = (line, names), comment.end()
            yield current, (line, block[start:])

    def _adopt(self, line: int, names: list[str]) -> None:
        """Find the chosen columns in another header, and doubt those that only one of the headers has."""
        chosen = {role: self.header[position] for role, position in self.positions.items()}
        self._names, self._roles = names, {role: names.index(name) for role, name in chosen.items() if name in names}
        if names == self.header:  # which may repeat a name
            self._roles = self.positions
        if lacking := [name for role, name in chosen.items() if role in ("time", "date") and name not in names]:
            raise self.text.error(line, f"this header has no field {lacking[0]!a}, so its requests have no times")
        changes = {role: f"drops {name!a}" for role, name in chosen.items() if name not in names}
        absent = [role for role, name in self._wanted.items() if name == AUTO and role not in chosen]
        changes |= {role: f"adds {names[it]!a}" for role in absent for it in matches(names, role, AUTO)[:1]}
        if not any(role.startswith("status") for role in chosen):
            statuses = [name for name in names if source_of(name) not in (None, Source.RELATED)]
            changes |= {"status": f"adds {statuses[0]!a}"} if statuses else {}
        for role, change in changes.items():
            option = _WITHOUT_COLUMN.get(role.rstrip("0123456789"))
            advice = "read each part by itself" + (f", or pass {option}" if option else "")
            self.doubt_column(role, f"the header in line {line} {change}, so only some requests have it; {advice}")

    def later_header(self, line: int, cells: list[str] | None) -> list[str]:
        if cells is None:
            raise self.text.error(line, "this row is not valid CSV, perhaps because of a stray quote")
        names, time = [cell.strip() for cell in cells], self._names[self._roles["time"]]
        if time and time in names and not self._is_w3c and not any(map(is_time, names)):
            return _without_title(names)
        problem = f"expected {len(self._names)} columns separated by {self._delimiter!r}, got {len(cells)}"
        raise self.text.error(line, problem, value=self._delimiter.join(cells))

    def _with_decimal_points(self, role: str, lines: Column, cells: Column) -> Column:
        """Replace the decimal commas that spreadsheets write together with semicolons."""
        if role not in self._first_points and (points := [it for it in zip(lines, cells, strict=True) if "." in it[1]]):
            self._first_points[role] = points[0]
        if role not in self._decimal_commas and not any(map(_DECIMAL_COMMA.fullmatch, cells)):
            return cells
        self._decimal_commas.add(role)
        if role in self._first_points:
            allowed = "a number with a decimal comma as in other rows, and no other separator"
            error = self.bad_cell(role, *self._first_points[role], allowed)
            if role == "time":
                raise error
            if role != "cost":
                return cells
            self.cost_error = error
        return [it.replace(",", ".") for it in cells]

    def _other_header(self, time: Any, delimiter: str | None) -> _Header:
        """Return the header if it has unusual names, or is missing, or the first request is invalid."""
        lines, filled = _titles(self.text.head, delimiter)
        if not (plain := [it for it in filled if not LogParser.is_comment(lines[it[0]])]):
            raise self.text.error(1, "the file has no requests")
        for index, (number, separator, cells) in enumerate(plain):
            if any(map(is_time, cells[:1] if separator == " " else cells)):
                if not index or len(plain[index - 1][2]) < len(cells):
                    return [""] * len(cells), number, separator
                number, separator, cells = plain[index - 1]
            elif separator == " " or not isinstance(time, str) or not matches(cells, "time", time):
                continue
            return cells, number + 1, separator
        return plain[0][2], plain[0][0] + 1, plain[0][1]


def named_header(head: Sequence[str], time: Any, delimiter: str | None) -> _Header | None:
    """Return the first line that names the column of the times below it, or None."""
    lines, filled = _titles(head, delimiter)
    plain = [it for it in filled if not LogParser.is_comment(lines[it[0]])]
    declared = next((number for number, it in enumerate(lines) if it.startswith("#Fields:")), None)
    if declared is not None and plain and plain[0][0] > declared:  # the W3C extended log format of IIS and CloudFront
        names = lines[declared].removeprefix("#Fields:").split()
        if len(names) > 1:
            return names, declared + 1, delimiter or ("\t" if "\t" in lines[plain[0][0]] else " ")
    for number, separator, cells in filled if isinstance(time, str) else ():
        below = next((_split(lines[it[0]], separator)[1] for it in plain if it[0] > number), [])
        if any(it < len(below) and is_time(below[it]) for it in matches(cells, "time", time)):
            return cells, number + 1, separator
    return None


def _without_title(names: list[str]) -> list[str]:
    return [YCSB_TITLE.sub("", name) for name in names]


def _titles(head: Sequence[str], delimiter: str | None) -> tuple[list[str], list[tuple[int, str, list[str]]]]:
    """Return the lines that may be the header, and the index, delimiter and cells of those that are not empty."""
    lines = list(head[:MAX_TITLE_LINES])
    if lines and (declared := re.fullmatch(r'"?sep=([,;\t|])"?[,;\s]*', lines[0])):
        lines[0], delimiter = "", delimiter or declared[1]
    split = [(number, *_split(it.lstrip("#"), delimiter)) for number, it in enumerate(lines)]
    return lines, [it for it in split if any(it[2])]


def _split(line: str, delimiter: str | None) -> tuple[str, list[str]]:
    """Return the delimiter of a line and its cells. A space separates only if nothing else does."""
    line = line.rstrip("\r\n")
    unquoted = re.sub(r'"[^"]*"', "", line)
    if delimiter is None:
        delimiter = max(_DELIMITERS[:-1], key=lambda it: (unquoted.count(it), it != ","))
        if delimiter not in unquoted:
            is_one_cell = " " not in unquoted.strip() or is_time(line) or is_usual(line, "time")
            delimiter = "," if is_one_cell else " "
    return delimiter, [it.strip() for it in LogParser.csv_cells(line, delimiter)]
