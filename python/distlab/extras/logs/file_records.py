"""The base of the readers of text files."""

from __future__ import annotations

import io
from collections.abc import Generator, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from itertools import islice
from typing import Any, NamedTuple

from ..._core import Cells, LogParser
from ...errors import DistlabError
from ...traffic.records import Batch, Column, Records
from .text import Text

__all__ = ["FileRecords", "LaterHeader"]


class LaterHeader(NamedTuple):
    """The header of a file that was joined to another: its line number, its names, and the rest of its block."""

    line: int
    names: list[str]
    rest: str


class FileRecords(Records):
    """The rows of a text file."""

    is_file = True
    header_lines = 0

    def __init__(self, text: Text) -> None:
        self.text, self.name = text, text.name

    def parser(self, positions: Sequence[int]) -> LogParser:
        """Return a parser for some columns."""
        raise NotImplementedError  # pragma: no cover

    @cached_property
    def samples(self) -> list[Cells]:
        """The first cells of each column."""
        lines = self.text.head[self.header_lines :][: 1 + 1_000_000 // (1 + len(self.header))]
        return self.parser(range(len(self.header))).parse("".join(lines), 1)[1]

    def sample(self, position: int) -> Column:
        return self.samples[position] if position < len(self.samples) else []

    def batches(self) -> Iterator[Batch]:
        return self._parsed(self.text.blocks(self.header_lines), self.positions)

    def _parsed(
        self, blocks: Iterable[tuple[int, str]], roles: Mapping[str, int]
    ) -> Generator[Batch, None, LaterHeader | None]:
        """Yield the rows of some blocks, up to another header. The columns have the positions ``roles``."""
        positions = sorted(set(roles.values()))
        parser = self.parser(positions)
        for line, block in blocks:
            places, columns, skipped, first_skipped, bad_row, unusual = parser.parse(block, line)
            width = len(self.header)
            for place, text in unusual:
                self.inspect(place, text)
            for position in range(width, len(self.header)):
                self.on_new_column(position)
            if len(positions) < len({*roles.values()}):  # one of the new columns is wanted
                parser = self.parser(positions := sorted(set(roles.values())))
                columns = parser.parse(block, line)[1]
            if first_skipped is not None:
                self.skip(*first_skipped, *skipped)
            names = [] if bad_row is None else self.later_header(*bad_row)
            yield Batch(places, {role: columns[positions.index(position)] for role, position in roles.items()})
            if bad_row is not None:
                rest = islice(io.StringIO(block, newline=""), bad_row[0] + 1 - line, None)
                return LaterHeader(bad_row[0], names, "".join(rest))
        return None

    def inspect(self, line: int, text: str) -> None:
        """Take note of a row that the parser finds unusual. Its new fields are appended to ``header``."""

    def later_header(self, line: int, cells: list[str] | None) -> list[str]:
        """Return the names in a row that the parser of CSV files refuses, or raise an error if it is no header."""
        raise NotImplementedError  # pragma: no cover

    def where(self, place: int) -> str:
        return f"line {place}"

    def bad_cell(self, role: str, place: int, cell: Any, allowed: str) -> DistlabError:
        name = self.header[position := self.positions[role]]
        column = f", field {name}" if self.is_log else f", column {position + 1}" + (f" ({name})" if name else "")
        return self.text.error(int(place), f"expected {allowed}, got {str(cell)[:80]!r}", column, cell)
