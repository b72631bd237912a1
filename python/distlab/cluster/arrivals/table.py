"""Finds the columns of a trace by their names, and reads them from a CSV file."""

from __future__ import annotations

import codecs
import csv
import io
import os
import re
from collections.abc import Iterator, Mapping, Sequence
from itertools import islice
from typing import Any

from ... import units
from ...errors import ParameterError, ParameterTypeError, TraceError
from .times import is_time

__all__ = ["AUTO", "MAX_ROWS", "CsvFile", "find_columns", "unit_in"]

AUTO = "auto"
"""Selects a column by its usual names."""

MAX_ROWS = 20_000_000
"""The maximum number of requests in a trace."""

MAX_BYTES = 1 << 30
"""The maximum size of a CSV file."""

MAX_TITLE_LINES = 50
"""The number of lines that are searched for the header."""

NAMES = {
    "time": (
        *("time", "times", "timestamp", "timestamps", "t", "ts", "at", "date", "datetime", "seconds", "invoked"),
        *("arrival", "arrivals", "arrivaltime", "arrivaltimes"),
    ),
    "key": ("key", "keys", "object", "objectid", "objid", "item"),
    "kind": ("kind", "kinds", "op", "ops", "operation", "operations", "method", "verb"),
    "client": ("client", "clients", "clientid", "process", "user", "userid"),
}
"""The usual names of each column, in lower case and without spaces or punctuation."""

_UNIT_WORDS = {"ns": "ns", "us": "us", "μs": "us", "ms": "ms", "s": "s", "min": "min", "h": "h", "sec": "s"}
_UNIT_WORDS |= {"nanos": "ns", "micros": "us", "millis": "ms", "msec": "ms", "usec": "us", "minutes": "min"}
_UNIT_WORDS |= {"nanoseconds": "ns", "microseconds": "us", "milliseconds": "ms", "seconds": "s", "hours": "h"}
_DELIMITERS = (",", ";", "\t", "|", " ")
_COMMENT = re.compile(r"#(?!N/A|[A-Z]+(/0)?[!?])")  # not an error value of a spreadsheet, such as #DIV/0!
_DECIMAL_COMMA = re.compile(r"\s*\d+,\d+\s*[a-zµμ]*\s*")


def _words(name: Any) -> list[str]:
    return re.findall(r"[^\W_]+", re.sub(r"(?<=[a-z])(?=[A-Z])", " ", str(name)).casefold())


def unit_in(name: Any) -> str | None:
    """Return the unit at the end of a column's name, as in ``time_ms`` or ``Time (ms)``."""
    words = _words(name)
    return _UNIT_WORDS.get(words[-1]) if len(words) > 1 else None


def _is_usual(name: Any, role: str) -> bool:
    words = _words(name)
    has_suffix = role == "time" and (unit_in(name) is not None or words[1:][-1:] == ["utc"])
    return "".join(words[:-1] if has_suffix else words) in NAMES[role]


def _matches(header: Sequence[Any], role: str, wanted: str) -> list[int]:
    if wanted == AUTO:
        return [index for index, name in enumerate(header) if _is_usual(name, role)]
    exact = [index for index, name in enumerate(header) if name == wanted]
    return exact or [index for index, name in enumerate(header) if _words(name) == _words(wanted) != []]


def find_columns(header: Sequence[Any], wanted: Mapping[str, Any], place: str = "") -> dict[str, int]:
    """Return the position of each column that exists. ``wanted`` has a name, a position, "auto" or None for each."""
    found, listed = {}, f"the columns{place} are {', '.join(repr(it)[:40] for it in header[:30]) or 'none'}"
    for role, name in wanted.items():
        if name is None and role != "time":
            continue
        if not isinstance(name, str):
            allowed = f"the name of a column, or its position from 0 to {len(header) - 1}"
            found[role] = units.whole(name, role, allowed, most=len(header) - 1)
        elif len(matches := _matches(header, role, name)) == 1:
            found[role] = matches[0]
        elif matches:
            names = " and ".join(repr(header[it]) for it in matches)
            problem = f"both {names} could be this column; choose one with {role}=, by name or position: {listed}"
            raise ParameterError(role, name, "one column", problem)
        elif name != AUTO or role == "time":
            what = "of arrival times" if name == AUTO else repr(name)
            raise ParameterError(role, name, "a column", f"there is no column {what}; name one with {role}=: {listed}")
    chosen = {index for role, index in found.items() if wanted[role] != AUTO}
    return {
        role: index for role, index in found.items() if role == "time" or wanted[role] != AUTO or index not in chosen
    }


class CsvFile:
    """The chosen columns of a CSV file, as text.

    Attributes
    ----------
    name : str
        The name of the file, for errors.
    header : list of str
        The names of all columns; empty texts if the file has no header.
    positions : dict of str to int
        The position of each chosen column.
    columns : dict of str to list of str
        The cells of each chosen column.
    """

    def __init__(self, source: Any, wanted: Mapping[str, Any], delimiter: str | None, encoding: str | None) -> None:
        if delimiter is not None and (len(units.text(delimiter, "delimiter")) != 1 or delimiter in '"\r\n\0'):
            raise ParameterError("delimiter", delimiter, "one character other than a quote or a line break")
        encoding = None if encoding is None else units.text(encoding, "encoding")
        for role, name in wanted.items():
            if not isinstance(name, str | None):
                units.whole(name, role, "the name of a column, or its position from 0")
        self.name, text = _text(source, encoding)
        self._file = io.StringIO(text, newline="")
        self.header, self._skipped, self._delimiter = self._find_header(wanted["time"], delimiter)
        if not any(self.header) and len(self.header) > 1 and wanted["time"] == AUTO:
            hint = "add one such as 'time,key', or give the positions of the columns, as in time=0, key=1"
            raise self.error(self._skipped + 1, f"the file has several columns and no header; {hint}")
        wanted = {**wanted, "time": 0} if self.header == [""] and wanted["time"] == AUTO else wanted
        self.positions = find_columns(self.header, wanted, f" of {self.name}")
        self.columns = self._columns()
        times = self.columns["time"]
        if not times:
            raise self.error(self._skipped, "the file has a header, but no requests")
        if self._delimiter == ";" and any("," in it for it in times):
            self.columns["time"] = self._with_decimal_points(times)

    def error(self, line: int, problem: str, column: str = "", value: Any = None) -> TraceError:
        """Return the error for a line of the file."""
        return TraceError(f"{self.name}, line {line}{column}", value, problem=problem, line=line)

    def bad_cell(self, role: str, row: int, allowed: str) -> TraceError:
        """Return the error for a cell, with its line and column."""
        line, cells = next(islice(self._rows(), row, None))
        position = self.positions[role]
        column = f", column {position + 1}" + (f" ({self.header[position]})" if self.header[position] else "")
        return self.error(line, f"expected {allowed}, got {cells[position][:80]!r}", column, cells[position])

    def _with_decimal_points(self, times: list[str]) -> list[str]:
        """Replace the decimal commas that spreadsheets write together with semicolons."""
        if not any(map(_DECIMAL_COMMA.fullmatch, times)):
            return times
        if (row := next((row for row, it in enumerate(times) if "." in it), None)) is not None:
            raise self.bad_cell("time", row, "a number with a decimal comma as in other rows, and no other separator")
        return [it.replace(",", ".") for it in times]

    def _find_header(self, time: Any, delimiter: str | None) -> tuple[list[str], int, str]:
        """Return the header, the number of lines before the first request, and the delimiter."""
        lines = list(islice(self._file, MAX_TITLE_LINES))
        if lines and (declared := re.fullmatch(r'"?sep=([,;\t|])"?[,;\s]*', lines[0])):
            lines[0], delimiter = "", delimiter or declared[1]
        split = [(number, *_split(it.lstrip("#"), delimiter)) for number, it in enumerate(lines)]
        filled = [it for it in split if any(it[2])]
        plain = [it for it in filled if not _COMMENT.match(lines[it[0]])]
        for number, separator, cells in filled if isinstance(time, str) else ():
            below = next((_split(lines[it[0]], separator)[1] for it in plain if it[0] > number), [])
            if any(it < len(below) and is_time(below[it]) for it in _matches(cells, "time", time)):
                return cells, number + 1, separator
        if not plain:
            raise self.error(1, "the file has no requests")
        # No line names the times below it: the header has other names, or is missing, or the first request is invalid.
        for index, (number, separator, cells) in enumerate(plain):
            if any(map(is_time, cells[:1] if separator == " " else cells)):
                if not index or len(plain[index - 1][2]) < len(cells):
                    return [""] * len(cells), number, separator
                number, separator, cells = plain[index - 1]
            elif separator == " " or not isinstance(time, str) or not _matches(cells, "time", time):
                continue
            return cells, number + 1, separator
        return plain[0][2], plain[0][0] + 1, plain[0][1]

    def _reader(self) -> Any:
        """Return a reader of the lines below the header."""
        self._file.seek(0)
        lines = islice(self._file, self._skipped, None)
        return csv.reader(lines, delimiter=self._delimiter, skipinitialspace=True, strict=True)

    def _rows(self) -> Iterator[tuple[int, list[str]]]:
        """Yield the first line number and the cells of each request, without empty rows and comments."""
        reader, width, line = self._reader(), len(self.header), self._skipped + 1
        needed, has_comments = max(self.positions.values()) + 1, self.positions["time"] == 0
        try:
            for cells in reader:
                if len(cells) == width and cells[0] and cells[0][0] != "#":
                    yield line, cells
                elif any(map(str.strip, cells)) and not (
                    _COMMENT.match(cells[0]) and (has_comments or len(cells) != width)
                ):
                    if len(cells) < needed or any(map(str.strip, cells[width:])):
                        problem = f"expected {width} columns separated by {self._delimiter!r}, got {len(cells)}"
                        raise self.error(line, problem, value=self._delimiter.join(cells))
                    yield line, cells
                line = self._skipped + reader.line_num + 1
        except csv.Error as error:
            raise self.error(line, f"this row is not valid CSV, perhaps because of a stray quote: {error}") from None

    def _columns(self) -> dict[str, list[str]]:
        columns: dict[str, list[str]] = {role: [] for role in self.positions}
        rows = (cells for _, cells in self._rows())
        # Small batches keep the rows short-lived, which spares the garbage collector most of its work.
        while batch := list(islice(rows, 256)):
            for role, position in self.positions.items():
                columns[role] += [cells[position] for cells in batch]
            if len(columns["time"]) > MAX_ROWS:
                raise ParameterError("path", self.name, f"a file of at most {MAX_ROWS:,} requests")
        return columns


def _split(line: str, delimiter: str | None) -> tuple[str, list[str]]:
    """Return the delimiter of a line and its cells. A space separates only if nothing else does."""
    line = line.rstrip("\r\n")
    unquoted = re.sub(r'"[^"]*"', "", line)
    if delimiter is None:
        delimiter = max(_DELIMITERS[:-1], key=lambda it: (unquoted.count(it), it != ","))
        if delimiter not in unquoted:
            is_one_cell = " " not in unquoted.strip() or is_time(line) or _is_usual(line, "time")
            delimiter = "," if is_one_cell else " "
    try:
        cells = next(csv.reader([line], delimiter=delimiter, skipinitialspace=True), [])
    except csv.Error:  # a cell that is too long
        cells = [line]
    return delimiter, [it.strip() for it in cells]


def _text(source: Any, encoding: str | None) -> tuple[str, str]:
    """Return the name and the text of a path or an open file."""
    if isinstance(source, str | os.PathLike):
        name = os.fsdecode(source)
        if re.search("[\0\n\ud800-\udc7f\udd00-\udfff]", name):  # the other surrogates stand for bytes
            raise ParameterError("path", source, "the path of a file; pass its text as io.StringIO(text)")
        with open(name, "rb") as file:
            content: bytes | str = _content(file)
    elif hasattr(source, "read"):
        name = str(getattr(source, "name", "the file"))
        content = _content(source)
    else:
        raise ParameterTypeError("path", source, "the path of a CSV file, or an open file")
    if len(content) > MAX_BYTES:
        raise ParameterError("path", name, "a file of at most 1 GiB")
    return name, (content if isinstance(content, str) else _decoded(content, name, encoding)).lstrip("\ufeff")


def _content(file: Any) -> Any:
    """Read a file, but stop soon after the limit."""
    parts = [file.read(1 << 24)]
    while parts[-1] and sum(map(len, parts)) <= MAX_BYTES:
        parts.append(file.read(1 << 24))
    return parts[0][:0].join(parts)


def _decoded(content: bytes, name: str, encoding: str | None) -> str:
    if encoding is None:
        encoding = "utf-16" if content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)) else "utf-8"
    try:
        return content.decode(encoding)
    except UnicodeDecodeError as error:
        line = content.count(b"\n", 0, error.start) + 1
        hint = "pass gzip.open(path)" if content[:2] == b"\x1f\x8b" else 'pass its encoding, such as encoding="cp1252"'
        raise TraceError(
            f"{name}, line {line}", problem=f"the file is not {encoding} text; {hint}", line=line
        ) from None
    except (LookupError, ValueError):
        raise ParameterError("encoding", encoding, 'the name of a text encoding, such as "cp1252"') from None
