"""Streams the lines of a text file in blocks."""

from __future__ import annotations

import io
from collections.abc import Iterator
from contextlib import closing, contextmanager
from itertools import chain, islice
from typing import Any

from ..._core import LogParser
from ..._support._text_files import TextFile
from ...errors import ParameterError, TraceError

__all__ = ["SAMPLE_LINES", "Text", "opened"]

SAMPLE_LINES = 1_000
"""The number of lines from which the format and the columns of a file are detected."""

MAX_LINES = 100_000_000
"""The maximum number of lines in a file, including those that are no requests."""

MAX_LINE_LENGTH = 1 << 24
"""The maximum number of characters in a line."""


class Text:
    """The lines of a file, which can be read once.

    Attributes
    ----------
    name : str
        The name of the file, for errors.
    head : list of str
        The first ``SAMPLE_LINES`` lines, with their line breaks.
    """

    def __init__(self, name: str, chunks: Iterator[str]) -> None:
        self.name, self._count = name, 0
        self._rest = self._whole_lines(chunks)
        first = []
        while self._count < SAMPLE_LINES and (block := next(self._rest, None)):
            first.append(block[1])
        self._first = "".join(first).lstrip("\ufeff")
        self.head = list(islice(io.StringIO(self._first, newline=""), SAMPLE_LINES))

    def blocks(self, start: int = 0) -> Iterator[tuple[int, str]]:
        """Yield the lines after the first ``start`` in blocks, each with its first line number. The last is empty."""
        yield start + 1, self._first[sum(map(len, self.head[:start])) :]
        yield from self._rest
        yield self._count + 1, ""

    def error(self, line: int, problem: str, column: str = "", value: Any = None) -> TraceError:
        """Return the error for a line of the file."""
        return TraceError(f"{self.name}, line {line}{column}", value, problem=problem, line=line)

    def _whole_lines(self, chunks: Iterator[str]) -> Iterator[tuple[int, str]]:
        unfinished = ""
        for chunk in chain(chunks, ["\n"]):
            text = unfinished + chunk
            end = text.rfind("\n") + 1
            end = text.rfind("\r", end, -1) + 1 or end  # a last CR may be half of a CRLF
            line, block, unfinished = self._count + 1, text[:end], text[end:]
            try:
                self._count += LogParser.count_line_breaks(block)
            except UnicodeEncodeError:  # lone surrogates, from a file that was opened as text
                block = block.encode(errors="backslashreplace").decode()
                self._count += LogParser.count_line_breaks(block)
            if len(unfinished) > MAX_LINE_LENGTH:
                raise self.error(self._count + 1, f"this line has more than {MAX_LINE_LENGTH:,} characters")
            if self._count > MAX_LINES + 1:
                raise ParameterError("path", self.name, f"a file of at most {MAX_LINES:,} lines")
            if block:
                yield line, block


@contextmanager
def opened(source: Any, encoding: str | None) -> Iterator[Text]:
    """Open a path, or use an open file, and yield its text."""
    file = TextFile(source, encoding, error=TraceError)
    with closing(file.chunks()) as chunks:
        yield Text(file.name, chunks)
