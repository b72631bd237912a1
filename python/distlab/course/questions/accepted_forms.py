"""Adds the accepted form of a refused line to its error. A rewritten line is only ever shown, and never answered."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from difflib import get_close_matches
from typing import NamedTuple

from ...errors import ParameterError
from ...errors.vacuous import quietly
from .scanner import plain

_MAX_LINE = 200
_MAX_TEXT = 5_000


class LineForm(NamedTuple):
    """A sample line of a notation, its keywords, and the substitutions that bring other lines into its form."""

    sample: str
    keywords: str
    substitutions: dict[str, str]

    def rewrite(self, line: str) -> str:
        """Correct misspelt keywords, and apply the substitutions."""
        line = re.sub(r"\b[A-Za-z]{3,}", self._corrected, line)
        for pattern, replacement in self.substitutions.items():
            line = re.sub(pattern, replacement, line, flags=re.IGNORECASE)
        return line

    def _corrected(self, found: re.Match[str]) -> str:
        word = found[0].lower()
        similar = [other for other in self.keywords.split() if other[0] == word[0] and abs(len(other) - len(word)) < 2]
        return found[0] if word in similar else next(iter(get_close_matches(word, similar, 1, 0.75)), found[0])


_ACCESS = r"\b([rw])(?:eads?|rites?)?"
HISTORY = LineForm(
    "P1: W(x)1 R(y)0",
    "read write",
    {
        r"\b(?:client|process|thread|node) +(\w+) *:?": r"\1:",
        r"^( *(?!read|write|[rw]\b)[a-z]+[0-9]*) +(?=\w)": r"\1: ",
        r"^( *)(?=[rw]_?([0-9]+)\()(?!.*[rw]_?(?!\2\()[0-9]+\()": r"\1P\2: ",
        r"\b([rw])_?[0-9]+(?=\()": r"\1",
        rf"{_ACCESS}\(([0-9]+)\)": r"\1(x)\2",
        rf"{_ACCESS} ([0-9]+) (?:to|from) (\w+)": r"\1(\3)\2",
        rf"{_ACCESS}[ (\[]+(\w+)[ )\],=:]+(?!then|and)(-?\w++)(?![(\[])[)\]]?": r"\1(\2)\3",
        r"(?:[;,]| then| and)+(?= +\w+\()|[.;,]$": "",
    },
)
SCHEDULE = LineForm(
    "r1(X) w2(X) c1 a2",
    "read write commit abort lock unlock",
    {
        rf"\bT([0-9]+)[: ]+{_ACCESS}[ (]+(\w+)\)?": r"\2\1(\3)",
        r"\b([rw])(?:ead|rite)?([0-9]+)[ (]*([a-z]\w*)\)?": r"\1\2(\3)",
        r"\b(read|write) ([a-z]\w*)": r"\1(\2)",
        r" (?:then|and)\b": "",
    },
)
DIAGRAM = LineForm(
    "P1: a send(m1); P2: b=recv(m1) c; a -> c",
    "send receive recv",
    {
        r"(^ *|; *)([a-z]+[0-9]+) +(?=\w)": r"\1\2: ",
        r" (?:then|events?|message)\b(?= +\w)": "",
        r"\b(?:got|gets?|deliver(?:s|ed)?)\b": "receive",
        r"([:,] *(?!P[0-9])\w+)(?:: (?=send|rec)| (?=(?:send|receive|recv) ))": r"\1=",
        r"\b(send|receive|recv) +(?!to\b|from\b)(\w+)": r"\1(\2)",
        r"([:,] *(?:local|internal|read|write)) (\w+)(?= *(?:[,;]|$))": r"\1_\2",
    },
)
NAMED_NUMBERS = LineForm(
    "A=2, B=10", "", {r"\b(?!(?:server|node|key|and)s?\b)([a-z]\w*+)(?: [a-z]{2,}| -)*[ :=]+(?=-?[0-9])": r"\1="}
)
READINGS = LineForm("A=3:00, B=3:25", "", {r"(?<=[0-9]) +(?=[0-9]|\w+[ =][0-9])": ", ", **NAMED_NUMBERS.substitutions})
REFERENCES = LineForm(
    "7, 0, 1w, 2", "", {r"^[a-z ]{3,}[:= ] *|\b(?:then|page) ": "", r"\b([rw])[ (]?([0-9]+)\)?": r"\2\1"}
)
ENTRIES = LineForm(
    "0 -> 4, 1 -> -", "page frame valid invalid referenced modified dirty", {r" (?:is in|in|maps to|to) ": " -> "}
)
FRAMES = LineForm("3 1 2", "page frame loaded last used referenced modified", {})


@contextmanager
def showing_form(form: LineForm, text: str, read: Callable[[str], object], only: str | None = None) -> Iterator[None]:
    """Extend an error about ``text`` by its line in a form that ``read`` accepts, or else by a sample line.

    An error must name its line, or be about the parameter ``only``, if that is given.
    """
    try:
        yield
    except ParameterError as error:
        if only not in (None, error.parameter):
            raise
        lines = re.split("\r\n?|\n", plain(text[:_MAX_TEXT]).encode(errors="replace").decode())
        position = re.search(r"\bline ([0-9]+)", str(error))
        if len(text) > _MAX_TEXT or max(map(len, lines)) > _MAX_LINE or not (position or (only and len(lines) == 1)):
            raise
        index = min(int(position[1]), len(lines)) - 1 if position else 0
        line, rewritten = lines[index].strip(), list(map(form.rewrite, lines))
        if not line:
            raise
        advice = f"the line is {line!a}, and an accepted one is {form.sample!a}"
        with suppress(ParameterError), quietly():
            if rewritten[index] != lines[index]:
                read("\n".join(rewritten))
                advice = f"did you mean {rewritten[index].strip()!a}?"
        problem = error._message(without=error.parameter)
        raise type(error)(error.parameter, error.value, error.allowed, f"{problem}; {advice}") from None
