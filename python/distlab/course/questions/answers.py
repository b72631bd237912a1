"""The forms of answers to exercises: how each is read as people type it, shown, and compared."""

from __future__ import annotations

import contextlib
import math
import re
import unicodedata
from collections.abc import Collection, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field
from decimal import Decimal
from numbers import Integral, Real
from typing import Any

import numpy as np

from ..._compat._saved import Savable
from ..._core import signed_nanoseconds
from ...errors import ParameterError, ParameterTypeError
from .quantities import NANOSECONDS, amount

MAX_LENGTH = 1_000
"""The maximum number of characters, or of items, in an answer."""

_OTHER_UNITS: dict[str, dict[str, float]] = {
    "probability": {"%": 0.01, "percent": 0.01},
    "faults": {"faults": 1, "page faults": 1},
}
_QUANTITY = re.compile(
    r"""(?: answer | add | address | adjustment | availability | em?at | faults | hit\ rate | latency | offset | pa
          | probability | theta | [hprtwx\u03b8] )?  # other words may change the meaning
        \s* (?: about | approx\.? | [~=:] )? \s*
        (?P<sign>[-+]?) \s*
        (?: (?P<grouped>[1-9]\d{0,2} (?:[ ,]\d{3})+ (?:\.\d+)?) | (?P<plain>\d+ (?:[.,]\d*)? | \.\d+) )
        (?P<exponent>e[-+]?\d{1,2})?
        (?: \s*/\s* (?P<divisor>[1-9]\d{0,17}) )?
        \s* (?P<unit>[^\d.]*) \.?""",
    re.VERBOSE | re.ASCII,
)
_MINUTES_AND_SECONDS = re.compile(
    r"([-+]?) ?(?:0?0:)?(\d{1,2})(?::| ?m(?:in|inutes?)? ?)([0-5]?\d) ?(?:s|sec|seconds)?"
)
_HEXADECIMAL = re.compile("([0-9a-f]+)h?")
_SYMBOLS = str.maketrans(
    {
        "\N{MINUS SIGN}": "-",
        "\N{EN DASH}": "-",
        "\N{RIGHTWARDS ARROW}": "->",
        "\N{ALMOST EQUAL TO}": "=",
        "\N{EMPTY SET}": "none",
        "\N{MATHEMATICAL LEFT ANGLE BRACKET}": "(",
        "\N{MATHEMATICAL RIGHT ANGLE BRACKET}": ")",
    }
)
# Ranges (a..c), inequalities and backward arrows are no separators, so an answer with one is refused.
_SEPARATORS = re.compile(r"""[-=]+>|\.(?![\d.])|[,;:=&|/()\[\]{}'"]""")
_FILLERS = frozenset({"and", "or", "only", "is", "are", "answer"})


class Form(Savable):
    """The base class of the forms that an answer can have."""

    def read(self, typed: Any) -> Any:
        """Return the value of a typed answer, or raise an error that describes the form."""
        raise NotImplementedError

    def show(self, value: Any) -> str:
        """Return a value as text that :meth:`read` accepts."""
        return ", ".join(map(str, value)) or "none"

    def matches(self, typed: Any, values: Sequence[Any]) -> list[int]:
        """Return the positions of the values for which a typed answer may stand. The first is the right value."""
        given = self.read(typed)
        return [position for position, value in enumerate(values) if given == value]

    def hint(self, typed: Any, right: Any) -> str:
        """Return a remark on a wrong answer that does not give away the right one, or an empty string."""
        return ""

    def are_distinct(self, first: Any, second: Any) -> bool:
        """Return whether no accepted way to write one value stands for the other too."""
        return bool(first != second)

    def is_slip(self, wrong: Any, right: Any) -> bool:
        """Return whether the right method gives this wrong value with one slip, such as counting 1 too many."""
        raise NotImplementedError


@dataclass(frozen=True)
class Quantity(Form):
    """One number. An ``int`` must be matched exactly, and a ``float`` may be rounded."""

    unit: str = ""
    """A unit of time, a key of ``_OTHER_UNITS``, ``"address"``, or nothing. Plain numbers are in this unit."""

    def read(self, typed: Any) -> tuple[float, float]:
        """Return the value and the size of its last digit, both in ``unit``."""
        if isinstance(typed, bool) or not isinstance(typed, str | Real | Decimal):
            raise ParameterTypeError("answer", typed, self._allowed())
        if isinstance(typed, Integral):
            return int(typed), 1
        text = _normalized(typed) if isinstance(typed, str) else str(typed).lower().removesuffix(".0")
        with contextlib.suppress(ValueError):
            return int(text.replace(" ", "") if text.startswith(("0x", "0b")) else text, 0), 1
        if self.unit == "s" and (found := _MINUTES_AND_SECONDS.fullmatch(text)):
            text = f"{found[1]}{60 * int(found[2]) + int(found[3])}"
        factors = self._factors()
        if (found := _QUANTITY.fullmatch(text)) and found["unit"] in factors:
            digits = re.sub("[ ,]", "", found["grouped"]) if found["grouped"] else found["plain"].replace(",", ".")
            number, factor = Decimal(found["sign"] + digits + (found["exponent"] or "")), factors[found["unit"]]
            if found["divisor"]:
                return float(number) * factor / int(found["divisor"]), 0
            return float(number) * factor, 10.0 ** int(number.as_tuple().exponent) * factor
        if self.unit in NANOSECONDS and isinstance(typed, str):  # any other duration, such as "2 x 10^-3 s", is exact
            with contextlib.suppress(ParameterError):
                time_ns = amount(typed, NANOSECONDS) or signed_nanoseconds(typed)  # the first keeps fractions of a ns
                return float(time_ns / NANOSECONDS[self.unit]), 0
        if self.unit == "address" and (found := _HEXADECIMAL.fullmatch(text.replace(" ", ""))):
            return int(found[1], 16), 1
        with contextlib.suppress(ValueError):
            if not math.isnan(float(text)):
                return float(text), 0
        raise ParameterError("answer", typed, self._allowed())

    def show(self, value: Any) -> str:
        if self.unit == "address":
            return hex(value)
        return f"{value:.6g}" if self.unit in ("", "probability") else f"{value:.6g} {self.unit}"

    def matches(self, typed: Any, values: Sequence[Any]) -> list[int]:
        return next(filter(None, (self._matches(*reading, values) for reading in self._readings(typed))), [])

    def _readings(self, typed: Any) -> Iterator[tuple[float, float]]:
        """Yield the usual reading of an answer, and then the others that it can have."""
        yield self.read(typed)
        text = _normalized(typed) if isinstance(typed, str) else ""
        if self.unit == "address" and (found := _HEXADECIMAL.fullmatch(text.replace(" ", ""))):
            yield int(found[1], 16), 1
            if set(found[0]) <= set("01"):
                yield int(found[0], 2), 1
        elif re.fullmatch(r"\D*\d+,\d{3}\D*", text):  # the comma may be a decimal one
            yield self.read(text.replace(",", "."))

    @staticmethod
    def _matches(given: float, last_digit: float, values: Sequence[Any]) -> list[int]:
        if isinstance(given, int) and isinstance(values[0], int):
            return [position for position, value in enumerate(values) if given == value]
        if abs(given) > 1e300:
            return []  # This also avoids an overflow for integers that are too large for a float.
        if isinstance(values[0], int):
            return [position for position, value in enumerate(values) if math.isclose(given, value, rel_tol=1e-14)]
        # The closest reading wins: 1740 is exact, or rounded to ones, or else rounded to tens.
        for step in (0, last_digit, *([10] if last_digit == 1 and given % 10 == 0 else [])):
            if found := [position for position, value in enumerate(values) if _is_rounded(given, value, step)]:
                return found
        is_cut_off = 0 < values[0] - given < min(last_digit, _third_digit(values[0])) * (1 - 1e-6)
        return [0] if is_cut_off and last_digit < 1 else []

    def hint(self, typed: Any, right: Any) -> str:
        given, last_digit = self.read(typed)
        if self.unit == "probability" and given > 1:
            return "Give a number from 0 to 1, or a percentage with its % sign."
        if isinstance(right, float) and 0 < given < 1e300:
            step = 10 if last_digit == 1 and given % 10 == 0 else last_digit
            if abs(given - right) <= min(step / 2, right / 10):
                return "If you have rounded it, give more digits."
        return ""

    def are_distinct(self, first: Any, second: Any) -> bool:
        if isinstance(first, int) and isinstance(second, int):
            return first != second
        return bool(abs(first - second) > _coarsest_step(first) + _coarsest_step(second))

    def is_slip(self, wrong: Any, right: Any) -> bool:
        return isinstance(right, int) and bool(abs(wrong - right) <= 1)

    def _factors(self) -> dict[str, float]:
        if self.unit in NANOSECONDS:
            return {"": 1} | {name: size / NANOSECONDS[self.unit] for name, size in NANOSECONDS.items()}
        return {"": 1, **_OTHER_UNITS.get(self.unit, {})}

    def _allowed(self) -> str:
        examples = {"": "12", "address": "4660 or '0x1234'", "probability": "0.125 or '12.5%'"}
        return f"a number, such as {examples.get(self.unit) or repr(f'12 {self.unit}')}"


def _third_digit(value: float) -> float:
    """Return the size of the third significant digit of a value."""
    return 10.0 ** (Decimal(float(value)).adjusted() - 2) if value else 0


def _coarsest_step(value: float) -> float:
    """Return the largest step to which a value may be rounded: its third digit, or from 1 to 100 its second."""
    return _third_digit(value) * (10 if 1 <= abs(value) < 100 else 1)


def _is_rounded(given: float, value: float, step: float) -> bool:
    noise = 2e-7 * abs(value)  # of arithmetic in single precision
    return abs(given - value) <= min(step, _coarsest_step(value)) / 2 + noise


@dataclass(frozen=True)
class Items(Form):
    """One value for each label: in the order of the labels, or each beside its label. The value is a tuple."""

    labels: Sequence[str]
    choices: Sequence[str] = ()
    """The possible values. Without any, the values are integers."""
    synonyms: Mapping[str, str] = field(default_factory=dict)
    """Other words for labels and choices, all in lower case."""
    ignored: Sequence[str] = ()
    """Words, in lower case, that do not change the meaning of this answer, such as the event in question."""

    def read(self, typed: Any) -> tuple[Any, ...]:
        """Return the values in the order of the labels. Too few or too many values stay in the typed order."""
        allowed = self._allowed()
        if isinstance(typed, Set):
            raise ParameterTypeError("answer", typed, allowed)
        labels = [label.lower() for label in self.labels]
        known, pairs = _spellings(self.choices), list(typed.items()) if isinstance(typed, Mapping) else typed
        words = _words(pairs, allowed, [*known, *self.synonyms], self.ignored)
        words = [self.synonyms.get(word, word) for word in words]
        named = list(dict.fromkeys(word for word in words if word in labels))  # "w = 3 votes" names one label twice
        values = [word for word in words if word not in labels]
        is_valid = all(word in known if self.choices else word.isdecimal() for word in values)
        if not is_valid or (named and len(named) != len(values)):
            raise ParameterError("answer", typed, allowed)
        if len(named) == len(labels):
            values = [values[named.index(label)] for label in labels]
        return tuple(known[value] if self.choices else int(value) for value in values)

    def hint(self, typed: Any, right: Any) -> str:
        count = len(self.read(typed))
        return "" if count == len(right) else f"Give {self._allowed()}; your answer has {count}."

    def is_slip(self, wrong: Any, right: Any) -> bool:
        pairs = [(given, value) for given, value in zip(wrong, right, strict=True) if given != value]
        if self.choices:
            return len(pairs) == 1
        return all(abs(given - value) == 1 for given, value in pairs)  # a miscount carries over to the later values

    def _allowed(self) -> str:
        values_are = f"of {', '.join(self.choices)}" if self.choices else "integers"
        return f"{len(self.labels)} {values_are}, in the order ({', '.join(self.labels)})"


@dataclass(frozen=True)
class Selection(Form):
    """Any number of the choices, in any order. The value is a tuple in the order of the choices."""

    choices: Sequence[str | int]
    ignored: Sequence[str] = ()
    """Words, in lower case, that do not change the meaning of this answer, such as the event in question."""

    def read(self, typed: Any) -> tuple[Any, ...]:
        allowed = f"some of {self.show(self.choices)}, or 'none'"
        known = _spellings(self.choices)
        words = _words(typed, allowed, known, self.ignored)
        if words in (["none"], ["all"]):
            return tuple(self.choices) if words == ["all"] else ()
        if not known.keys() >= set(words):
            raise ParameterError("answer", typed, allowed)
        selected = [known[word] for word in words]
        return tuple(choice for choice in self.choices if choice in selected)

    def is_slip(self, wrong: Any, right: Any) -> bool:
        return len(set(wrong) ^ set(right)) == 1


def _spellings(choices: Sequence[Any]) -> dict[str, Any]:
    """Map the spellings of the choices to them: ``T2`` may be typed as ``t2`` or as ``2``."""
    names = {str(choice).lower(): choice for choice in choices}
    return {name[1:]: choice for name, choice in names.items() if name[0].isalpha() and name[1:].isdecimal()} | names


def _normalized(text: str) -> str:
    """Return text in lower case, with single spaces, and with ASCII for mathematical symbols."""
    if len(text) > MAX_LENGTH:
        raise ParameterError("answer", text, f"at most {MAX_LENGTH:,} characters")
    if any(unicodedata.decomposition(character).startswith("<super>") for character in text):
        return text  # normalization would turn an exponent into a further digit
    return " ".join(unicodedata.normalize("NFKC", text).translate(_SYMBOLS).lower().split())


def _words(typed: Any, allowed: str, known: Collection[str], ignored: Collection[str]) -> list[str]:
    """Split an answer into names, numbers and unexpected symbols. Known letters may be joined, as in ``ABBA``."""
    if isinstance(typed, np.ndarray):
        typed = typed.tolist()
    if isinstance(typed, bool | bytes | Mapping) or not isinstance(typed, Collection | Integral):
        raise ParameterTypeError("answer", typed, allowed)
    items = [typed] if isinstance(typed, str | Integral) else typed
    if len(items) > MAX_LENGTH or any(isinstance(item, int) and abs(item) > 1e18 for item in items):
        raise ParameterError("answer", typed, allowed)
    parts = [part for item in items for part in (item if isinstance(item, tuple) else [item])]
    text = re.sub(r"\b[a-z]+\((\w+)\)(?= ?=)", r"\1", _normalized(" ".join(map(str, parts))))  # L(a) = 1
    text = re.sub(r"<([\w ,;]+)>$", r"\1", text)
    words: list[str] = []
    for word in re.findall(r"[a-z]+\d*|\d+|<-|\S", _SEPARATORS.sub(" ", text)):
        if word not in _FILLERS and word not in ignored:
            are_joined = word.isalpha() and word != "all" and all(letter in known for letter in word)
            words += word if are_joined else [word]
    return words
