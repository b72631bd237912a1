"""Reads the text of a question piece by piece, and reports errors with their line and column."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Collection, Sequence

from ...errors import ParameterError

ARROW = r"(?:-{1,3}>|=>|[\u2192\u21d2\u27f6\u21a6]|\\to\b|\\rightarrow\b)"
"""The pattern of an arrow to the right."""

MAX_CHARACTERS = 100_000

_SYMBOL = "[mnrw]|gamma"
_SETTING = r"(?i:size|bits|copies|replicas|vnodes|weight|total|sum|votes|quorum|average|threshold|tolerance|rtt)"


def plain(text: str) -> str:
    """Replace subscripts, typeset letters, dashes and spaces by those of a keyboard, one character for each."""
    return text.translate({ord(character): _plain(character) for character in set(text)})


def _plain(character: str) -> str:
    if character in "\ufeff\u200b\t":
        return " "
    if character == "\u2212" or unicodedata.category(character) == "Pd":
        return "-"
    if unicodedata.decomposition(character).startswith("<super>"):  # an exponent is not one more digit
        return character
    normal = unicodedata.normalize("NFKC", character)
    return normal if len(normal) == 1 else character


def is_setting(name: str, names: Collection[str]) -> bool:
    """Return whether one of the names in a list is more likely a setting of the question, as in "A=2, B=1, r=2"."""
    if not re.fullmatch(_SYMBOL, name):
        return bool(re.fullmatch(_SETTING, name))
    others = [other for other in names if not re.fullmatch(_SYMBOL, other)]
    return any(others) and not any(re.fullmatch("[a-z]+", other) for other in others)


class Scanner:
    """A position in the text of the argument ``parameter``. Patterns ignore case.

    With ``is_accepted``, the text is that of an existing result, which keeps its reading even if there is another.
    """

    def __init__(self, text: str, parameter: str, *, is_accepted: bool = False) -> None:
        if len(text) > MAX_CHARACTERS:
            raise ParameterError(parameter, text, f"at most {MAX_CHARACTERS:,} characters")
        self._given, self._parameter, self._is_accepted = text, parameter, is_accepted
        self.raw = re.sub("\r\n?", "\n", text)  # at the same offsets as text, but with its tabs
        self.text = plain(self.raw).rstrip()
        self.at = 0
        self.unused: list[str] = []  # the titles and remarks that were skipped, for the result to show

    def peek(self, pattern: str) -> re.Match[str] | None:
        """Match a pattern at the position."""
        return re.compile(pattern, re.IGNORECASE).match(self.text, self.at)

    def take(self, pattern: str) -> re.Match[str] | None:
        """Match a pattern at the position, and move past it."""
        if found := self.peek(pattern):
            self.at = found.end()
        return found

    def expect(self, pattern: str, allowed: str) -> re.Match[str]:
        """Take a pattern that must follow."""
        if found := self.take(pattern):
            return found
        raise self.error(allowed)

    def has_more(self, separator: str) -> bool:
        """Skip separators and a final period, and return whether text is left."""
        self.take(rf"(?:{separator})*+(?:\.\Z)?")
        return self.at < len(self.text)

    def check_case(self, name: str, spellings: dict[str, str], at: int) -> None:
        """Refuse a name that differs only in case from one in ``spellings``, and otherwise add it."""
        if (earlier := spellings.setdefault(name.lower(), name)) != name:
            raise self.error(f"{earlier!a} as before, or a name that differs in more than case", at)

    def check_names(self, names: Sequence[re.Match[str]], kind: str) -> None:
        """Refuse a name (group 1) before a number that may be a setting, or a word as in "A=10 or 20"."""
        words = {name[1] for name in names}
        unlinked = re.compile("[a-z]{2,} +[0-9]")
        for name in names:
            is_odd = unlinked.match(self.text, name.start(1)) and not unlinked.match(self.text, names[0].start(1))
            if (is_odd and self.text[: name.start(1)].rstrip(" \u00b0")[-1:].isdigit()) or is_setting(name[1], words):
                readings = f"{name[1]!a} may be the name of a {kind}, or a word of the question"
                self.doubt(f"{readings}; rename it, or leave it out", name.start(1))

    def doubt(self, readings: str, at: int) -> None:
        """Refuse the text at an offset. ``readings`` names its two plausible readings, and how to write each."""
        if not self._is_accepted:
            raise ParameterError(self._parameter, self._given, "text with one reading", self._located(readings, at))

    def _located(self, message: str, at: int) -> str:
        line, column = self.text.count("\n", 0, at) + 1, at - self.text.rfind("\n", 0, at)
        return f"line {line}, column {column}: {message}".encode("ascii", "backslashreplace").decode()

    def error(self, allowed: str, at: int | None = None) -> ParameterError:
        """Return the error for the text at an offset, by default at the position."""
        at = self.at if at is None else at
        rest = self.text[at : at + 24].partition("\n")[0]
        problem = f"expected {allowed}, got {ascii(rest) if rest else 'nothing'}"
        return ParameterError(self._parameter, self._given, allowed, self._located(problem, at))
