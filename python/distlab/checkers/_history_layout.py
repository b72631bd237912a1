"""Reads the times of a typed history from its layout, in which time runs to the right."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import NamedTuple

__all__: list[str] = []

_GROUP = r"\[(?:[^\[\]]|\[(?:[^\[\]]|\[[^\[\]]*+\])*+\])*+\]"
_VALUE = rf"(?:{_GROUP}|-?\w++(?:[.-]\w++)*+|-(?![-|>]))"
_RESULT = rf"[ \t]*+(?:=|->|\u2192)[ \t]*+{_VALUE}"
_ACCESS = rf"(?i:r|w|read|write|get|put)\([^(),=]*+\){_VALUE}(?!\()|[RWrw][^\W\d]++\d++(?![\w(])"
_CALL = rf"\b(?:\w++\([^()]*+\){_RESULT}|{_ACCESS}|\w++\([^()]*+\))"
_TOKEN = re.compile(
    rf"\b(?P<label>\w[\w./-]{{0,99}}+) *+:"
    rf"|(?P<operation>(?:{_CALL}|(?!\[[-\u2500]){_GROUP})[?!]?)(?P<times>@[ \t]*+{_GROUP})?"
    r"|\b(?P<name>\w[\w./]{0,99}+) *+\|"
)
_DRAWING = re.compile(r"[-\u2013\u2014\u2500\u2192|<>]|\[(?=[-\u2500])|(?<=[-\u2500])\]")
_AXIS = re.compile(r"(?:[-\u2013\u2014\u2500\u2192=+|:>\s]|\b(?:time|process|client|t?\d++)\b)*+", re.IGNORECASE)
_BAR_BEFORE = re.compile(r"[|<\[]([-\u2013\u2014\u2500 ]*+)\Z")
_BAR_AFTER = re.compile(r"([-\u2013\u2014\u2500 ]*+)[|>\]]")


class Place(NamedTuple):
    """The first and the last column of an operation, and where it is in the text.

    ``process`` is the name of its row in a table, and otherwise None. ``offset`` is the index after it in its line.
    """

    first: int
    last: int
    process: str | None
    line: int
    offset: int
    has_times: bool


class Layout:
    """The places of the operations of a text, in the order in which the parser of the notation reads them."""

    def __init__(self, text: str) -> None:
        lines = [line.partition("//")[0].rstrip() for line in text.split("\n")]
        self._lines = ["" if _AXIS.fullmatch(line) else line for line in lines]
        self._tokens = {number: list(_TOKEN.finditer(line)) for number, line in enumerate(self._lines) if line}
        # If each line begins with its only name, "|" does not start the next client, but a cell or a bar.
        self.has_rows = all(
            tokens and not tokens[0]["operation"] and all(token["operation"] for token in tokens[1:])
            for tokens in self._tokens.values()
        )
        self.is_drawn = len(self._tokens) > 1
        """Whether there are several lines, whose columns can be compared."""
        self.places = list(self._places())

    def _cell_separator(self) -> str | None:
        """Return the separator if the text is a table whose cells need not be aligned."""
        rows = [self._lines[number][tokens[0].end() :] for number, tokens in self._tokens.items() if tokens]
        if self.has_rows and any(tokens[0]["name"] for tokens in self._tokens.values()):
            return "|"
        if any(re.search("   |--|\u2500", row) for row in rows):
            return None
        marks = "|\t" if self.has_rows else "\t"
        return next((mark for mark in marks if any(mark in row for row in rows)), None)

    def _first_line_shift(self) -> int:
        """Return the indentation that the first line lacks if it follows the opening quotes of a string."""
        labels = [tokens[0] for tokens in self._tokens.values() if tokens and tokens[0]["label"]]
        if not (self.is_drawn and self.has_rows and self._lines[0] and labels) or labels[0].start():
            return 0
        if len({label.end() for label in labels}) == 1:  # names that are aligned on the right
            return 0
        return min((len(label.string[: label.start()].expandtabs()) for label in labels[1:]), default=0)

    def _places(self) -> Iterator[Place]:
        separator, shift = self._cell_separator(), self._first_line_shift()
        width = max(map(len, self._lines)) + 1
        for number, tokens in self._tokens.items():
            line = self._lines[number]
            process = tokens[0]["label"] or tokens[0]["name"] if self.has_rows else None
            origin = 0 if tokens[:1] == [] or tokens[0]["operation"] else tokens[0].end()
            for token in (token for token in tokens if token["operation"]):
                start, end = token.span()
                if separator is not None:
                    *earlier, cell = line[origin:start].split(separator)
                    first = len(earlier) * width + len(cell.lstrip())
                    last = first + end - start - 1
                else:
                    before, after = _BAR_BEFORE.search(line, 0, start), _BAR_AFTER.match(line, end)
                    if self.has_rows and before and after:
                        start, end = before.start(1), after.end(1)
                    first, last = (len(line[:at].expandtabs()) + (0 if number else shift) for at in (start, end - 1))
                yield Place(first, last, process, number, token.end(), bool(token["times"]))

    def notation(self, *, with_times: bool) -> str:
        """Return the text without bars, rules and cell borders, optionally with the columns as times."""
        lines = list(self._lines)
        for number, tokens in self._tokens.items():
            cells = list(_DRAWING.sub(lambda mark: " " if self.has_rows or mark[0] != "|" else "|", lines[number]))
            for token in tokens:
                cells[token.start() : token.end()] = f"{token[0][:-1]}:" if token["name"] else token[0]
            for place in (place for place in self.places if place.line == number and with_times):
                cells[place.offset - 1] += f"@[{place.first},{place.last}] "
            lines[number] = "".join(cells)
        return "\n".join(lines)

    def times(self, given: Sequence[tuple[float, float]]) -> list[tuple[float, float]]:
        """Return the interval of each operation. One without times is placed among those whose times are ``given``."""
        timed = [(place, *times) for place, times in zip(self.places, given, strict=True) if place.has_times]
        if not timed:
            return [(place.first, place.last) for place in self.places]
        moments = sorted({moment for _, *times in timed for moment in times})
        gap = min((later - earlier for earlier, later in pairwise(moments)), default=1)
        step, found = gap / (max(place.last for place in self.places) + 2), []
        for place, times in zip(self.places, given, strict=True):
            after = max((end for other, _, end in timed if other.last < place.first), default=moments[0] - gap)
            beside = [begin for other, begin, _ in timed if other.first <= place.last and place.first <= other.last]
            own = after + step * (place.first + 1), max([after + step * (place.last + 1), *beside])
            found.append(times if place.has_times else own)
        return found
