"""Splits a history in CSV into columns of text."""

from __future__ import annotations

import re
from collections.abc import Collection
from itertools import compress, islice
from typing import NamedTuple

from .._core import LogParser
from ..errors import HistoryError
from ._history_columns import COLUMNS, OPTIONAL, REQUIRED, heading

__all__: list[str] = []

MAX_TITLE_LINES = 50
"""The number of lines that are searched for the headings."""

_DELIMITERS = ",;\t|"
_LINE = re.compile(r"([^\r\n]*+)(?:\r\n?|\n|\Z)")
_WITH_COMMAS = re.compile(r"-?[0-9]+(?:,[0-9]+)+(?:\.[0-9]+)?")
_THOUSANDS = re.compile(r"-?[1-9][0-9]{0,2}(?:,[0-9]{3})+(?:\.[0-9]+)?")
_MAX_HEADER = 10_000


class Header(NamedTuple):
    """The headings of a table, their delimiter, their line from 1, and the offset of the text below them."""

    names: list[str]
    delimiter: str
    line: int
    end: int


def header(text: str) -> Header | None:
    """Return the first line that has the headings of a history, or None."""
    for number, line in enumerate(islice(_LINE.finditer(text, 0, MAX_TITLE_LINES * _MAX_HEADER), MAX_TITLE_LINES), 1):
        for delimiter in _DELIMITERS if len(line[1]) <= _MAX_HEADER else ():
            names = [cell.strip() for cell in LogParser.csv_cells(line[1].lstrip("#"), delimiter)]
            if set(REQUIRED) <= set(map(heading, names)):
                return Header(names, delimiter, number, line.end())
    return None


def missing_header(text: str) -> str:
    """Return the message for a table without the headings of a history."""
    first = text.lstrip()[:200].partition("\n")[0].strip()
    return (
        f"a history in CSV has a row for each operation, below the headings {', '.join(COLUMNS)} in any order. "
        f"No line has {', '.join(REQUIRED)}; the first is {first!a}"
    )


def columns(text: str, ignored: Collection[str]) -> list[tuple[str, list[str]]]:
    """Return each heading with its cells, except for the ``ignored`` headings."""
    if (found := header(text)) is None:
        raise HistoryError("columns", problem=missing_header(text))
    names, skipped = list(map(heading, found.names)), set(map(heading, ignored))
    if unknown := skipped - (set(names) - {*COLUMNS, *OPTIONAL}):
        raise HistoryError("ignore", min(unknown), f"headings that a history does not use, among {found.names}")
    cells = dict(enumerate(_cells(text, found)))
    for index, name in enumerate(names):
        if name in ("invoked", "completed", "argument", "result", "value"):
            cells[index] = _without_commas(name, cells[index], found.delimiter)
    if "status" in names and "latency" not in names:  # as in History.columns, whose codes are known
        _refuse_bits(cells[names.index("status")])
    return [(found.names[index], column) for index, column in cells.items() if names[index] not in skipped]


def _cells(text: str, found: Header) -> list[list[str]]:
    """Return the cells of each column. Files may have been joined, each with its headings."""
    names, width = list(map(heading, found.names)), len(found.names)
    least = max(index for index, name in enumerate(names) if name) + 1
    parser = LogParser.csv(
        found.delimiter, list(range(width)), (least, width), False, names.index("invoked"), False, []
    )
    cells: list[list[str]] = [[] for _ in names]
    body, line = text[found.end :] + "\n", found.line + 1
    for block in body, "":  # the empty block ends a quote that is still open
        _, parsed, _, _, bad_row, unusual = parser.parse(block, line)
        if bad_row is not None and bad_row[1] is not None:
            problem = f"expected {width} cells separated by {found.delimiter!r}, got {len(bad_row[1])}"
            raise HistoryError(f"line {bad_row[0]}", problem=f"{problem}. A cell that contains one needs quotes")
        if stray := bad_row or next(iter(unusual), None):
            raise HistoryError(
                f"line {stray[0]}", problem="this row is not valid CSV, perhaps because of a stray quote"
            )
        for column, more in zip(cells, parsed, strict=True):
            column += map(str.strip, more)
        line += LogParser.count_line_breaks(block)
    kinds = cells[names.index("kind")]
    if "kind" in map(heading, set(kinds)):
        is_data = [
            heading(kind) != "kind" or [heading(column[row]) for column in cells] != names
            for row, kind in enumerate(kinds)
        ]
        return [list(compress(column, is_data)) for column in cells]
    return cells


def _without_commas(name: str, column: list[str], delimiter: str) -> list[str]:
    """Rewrite numbers with commas, which separate thousands or, in a file with semicolons, decimals."""
    numerals = [cell for cell in column if "," in cell and _WITH_COMMAS.fullmatch(cell)]
    if not numerals or (name not in ("invoked", "completed") and delimiter != ";"):  # the value "1,2" is text
        return column
    if not all(map(_THOUSANDS.fullmatch, numerals)):
        plain = {cell: cell.replace(",", ".") for cell in numerals if cell.count(",") == 1 and "." not in cell}
    elif any("." in cell or cell.count(",") > 1 for cell in numerals):
        plain = {cell: cell.replace(",", "") for cell in numerals}
    else:
        readings = f"{numerals[0]} is {numerals[0].replace(',', '.')} or {numerals[0].replace(',', '')}"
        raise HistoryError(name, numerals[0], problem=f"{readings}. Write the numbers in one of these forms")
    return [plain.get(cell, cell) for cell in column]


def _refuse_bits(statuses: list[str]) -> None:
    """Refuse a status of 0 or 1, since programs disagree about which is a success."""
    if {"1"} <= set(statuses) <= {"0", "1"}:
        raise HistoryError("status", 1, problem="1 is a success, or the code of a failure. Write ok, fail or info")
