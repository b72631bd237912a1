"""Reads the names of a class from a list, or from the columns of a table that the teacher names."""

from __future__ import annotations

import re
import unicodedata
from collections import Counter
from collections.abc import Sequence
from typing import TypeAlias

from .. import units
from .._core import LogParser
from .._support._printable import printable_name
from .._support._text_files import TextFile
from ..errors import ParameterError

MAX_STUDENTS = 2_000
MAX_ROSTER_BYTES = 1_000_000

_DELIMITERS = "\t;|,"
"""The comma is last, since names and decimal numbers contain commas too."""
_HEADING = re.compile(r"(?i)(student|(first|last|full|given|family|student|user|sur)?[ _]?name|id|e-?mail|grade)s?")
"""A cell that is no name. It only ever leads to a refusal: columns are never chosen by it."""
_DATA = re.compile(r'""|\d.*|(?=.*[\d@])\S+')
"""A cell that is quoted, or a number, an ID or an address. "Jane (U7001)" is none: it may be part of a name."""
_CSV_DATA = re.compile(r",\S|,[^,(<]*\d")
"""In a CSV file, a comma that has no space after it, or a cell with a digit before any bracket."""
_SIGNED_GRADE = re.compile(r"[A-F][+-]")
_SUMMARY = re.compile(
    r"(?i)((grand|class|overall) )?(totals?|sum|average|avg|mean|median|min(imum)?|max(imum)?|count)\W*"
)
_ID_HEADING = re.compile(r"(?i)(.*[ _-])?(id|e-?mail( address)?|login|username)|(id|student) number")

_Row: TypeAlias = tuple[int, list[str]]
"""A line number, and the cells."""


def read_students(given: str, columns: Sequence[str] = (), encoding: str | None = None) -> list[str]:
    """Return numbered names, the lines of a file, or the cells of these columns of a table, joined by spaces."""
    allowed = f"a number from 1 to {MAX_STUDENTS:,}, or a file of at most 1 MB with as many names"
    if re.fullmatch(r"-?\d{1,18}", given):
        if columns:
            raise ParameterError("--students", given, "a file, since --column is given")
        count = units.whole(int(given), "--students", allowed, least=1, most=MAX_STUDENTS)
        return [f"student {number}" for number in range(1, count + 1)]
    try:
        text = TextFile(given, encoding, parameter="--students").read(MAX_ROSTER_BYTES)
        names = _names(unicodedata.normalize("NFC", text), given, list(columns))
    except ParameterError:
        raise
    except (OSError, ValueError) as error:
        raise ParameterError("--students", given, f"{allowed} ({error})") from None
    names = list(map(printable_name, names))
    if not 1 <= len(names) <= MAX_STUDENTS:
        raise ParameterError("--students", given, allowed)
    if _SUMMARY.fullmatch(names[-1]):
        raise _summary_error(given, names[-1], "looks like a summary")
    if repeated := [name for name, count in Counter(names).items() if count > 1]:
        raise ParameterError("--students", repeated[0], "each name only once, since equal names get equal problems")
    return names


def _names(text: str, path: str, columns: list[str]) -> list[str]:
    lines = [line.strip() for line in text.splitlines() if line.strip()]
    if not columns and (sample := _line_of_table(lines, path)):
        advice = (
            f"a list of names, or --column for a table, which the line {sample[:200]!r} suggests. Give the heading "
            "of the names' column, or its number if there are no headings; --column 0 takes whole lines as names"
        )
        raise ParameterError("--students", path, advice)
    if columns in ([], ["0"]):
        return [" ".join(line.split()) for line in lines]
    are_numbers = all(re.fullmatch("[0-9]{1,9}", column) for column in columns)
    rows, indices, headings = _by_numbers(text, columns) if are_numbers else _by_headings(text, columns)
    if rows and rows[0][1][0] == "Points Possible":  # Canvas has this row below the headings of a gradebook
        del rows[0]
    names, width = [], len(headings)
    for line, cells in rows:
        name = " ".join(cells[index] for index in indices if index < len(cells) and cells[index])
        # After a quote that is not closed, one cell has all that follows, with the grades of other students.
        if not name or len(name.splitlines()) > 1 or any(cells[width:]):
            raise ParameterError("--students", path, f"a name on one line, and at most {width} cells, in line {line}")
        names.append(" ".join(name.split()))
    for index, heading in enumerate(headings):
        has_cell = [any(cells[index : index + 1]) for _, cells in rows]
        if _ID_HEADING.fullmatch(heading) and len(rows) > 1 and all(has_cell[:-1]) and not has_cell[-1]:
            raise _summary_error(path, names[-1], f"alone has no {heading!r}")
    return names


def _summary_error(path: str, name: str, reason: str) -> ParameterError:
    problem = f"the last row of {path}, {name!r}, {reason}. Delete it, or move it up if it is a student"
    return ParameterError("--students", path, "only students", problem)


def _line_of_table(lines: list[str], path: str) -> str | None:
    """Return a line that shows that a file may be a table: headings, or cells where most lines have some.

    A comma and a space between words, as in "Doe, Jane", separate no cells.
    """
    is_csv = path.lower().endswith((".csv", ".tsv"))
    with_cells = []
    for number, line in enumerate(lines):
        cells = [cell.strip(' "') for cell in re.split(f"[{_DELIMITERS}]", line)]
        if (number == 0 or (number < 10 and len(cells) > 1)) and any(map(_HEADING.fullmatch, cells)):
            return line
        if any(map(_SIGNED_GRADE.fullmatch, cells[1:])):  # the grades without a sign look like initials
            return line
        unquoted = re.sub(r'"[^"]*"', '""', line)
        has_data = "," in unquoted and any(_DATA.fullmatch(cell.strip()) for cell in unquoted.split(","))
        if has_data or re.search(r"[\t;|]|,\S.*,", unquoted) or (is_csv and _CSV_DATA.search(unquoted)):
            with_cells.append(line)
    return with_cells[0] if 2 * len(with_cells) > len(lines) else None


def _rows(text: str, delimiter: str) -> list[_Row]:
    """Return the rows that are not empty."""
    rows = ((line, [cell.strip() for cell in cells]) for line, cells in LogParser.csv_rows(text, delimiter)[0])
    return [(line, cells) for line, cells in rows if any(cells)]


def _by_headings(text: str, columns: list[str]) -> tuple[list[_Row], list[int], list[str]]:
    """Return the rows below the first that has these headings, the indices of those, and all headings."""
    wanted = [" ".join(unicodedata.normalize("NFC", column).casefold().split()) for column in columns]
    found = []
    for delimiter in _DELIMITERS:
        rows = _rows(text, delimiter)
        for position, (_, cells) in enumerate(rows):
            headings = [" ".join(cell.casefold().split()) for cell in cells]
            if all(heading and headings.count(heading) == 1 for heading in wanted):
                found.append((position, rows[position + 1 :], list(map(headings.index, wanted)), cells))
                break
    if not found:
        first = text.strip().partition("\n")[0].strip()[:200]
        raise ParameterError("--column", " ".join(columns), f"headings that occur once; the file begins with {first!r}")
    return min(found, key=lambda reading: reading[0])[1:]


def _by_numbers(text: str, columns: list[str]) -> tuple[list[_Row], list[int], list[str]]:
    """Return the rows of a table without headings, the indices of these columns, and an empty heading for each."""
    for delimiter in _DELIMITERS:
        rows = _rows(text, delimiter)
        widths = {len(cells) for _, cells in rows}
        if len(widths) == 1 and (width := widths.pop()) > 1:
            break
    else:
        raise ParameterError("--column", " ".join(columns), "a heading, unless all rows have the same 2 or more cells")
    if any(map(_HEADING.fullmatch, rows[0][1])):
        raise ParameterError("--column", " ".join(columns), f"a heading, since the table has some: {rows[0][1]}")
    allowed = f"a heading, or a number from 1 to {width}"
    indices = [units.whole(int(column), "--column", allowed, least=1, most=width) - 1 for column in columns]
    return rows, indices, [""] * width
