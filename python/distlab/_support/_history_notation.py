"""Passes typed histories to the native parser, and refuses forms that have another meaning in textbooks."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from .. import _core
from ..errors import HistoryError

_VALUE = r"-?\w++"
_ARROW = r"(?:=|->|\u2192)"
_LACKS_RESULT = rf"\b(dequeue|deq|pop)\((\w++), ?({_VALUE})\)(?![?!]| *+{_ARROW} *[-\w\[])"
_RESULT_IN_TRANSACTION = rf"(?i)\[[^\[\]\n-]*?\b((?:w|write)\(\w++, ?({_VALUE})\)) *+{_ARROW} *+(?!ok\b|\2\b)"
_BEFORE_VALUE = rf"\((\w++)(?: *[,=]|\)(?: *{_ARROW})?) *"  # from "(" to the value of a read or a write
_LABEL = r"(?m)^[ \t]*+(\w[\w./-]{0,99}+) *+:"
_UNNAMED_LINE = r"\n\s*+(?=\w++\(|\[ *+\w|[RWrw]\w++(?![./-]| *+[:|]))"


def parse(text: str, initial: Any, *, was_drawn: bool = False) -> tuple[_core.History, list[int]]:
    """Return a history, and the lines that the next line continues, as it does below a heading.

    With ``was_drawn``, the text is a drawing in standard spelling whose bars have been removed.
    """
    values = initial.values() if isinstance(initial, Mapping) else [initial]
    return _core.History.parse(text, initial, any(isinstance(value, bool) for value in values), was_drawn)


def refuse_long_numbers(text: str) -> None:
    """Raise an error for a number that Python cannot convert."""
    most = sys.get_int_max_str_digits()
    if most and (number := re.search(rf"[0-9](?<![\w.][0-9])[0-9]{{{most}}}", text)):
        raise HistoryError(_position(number), f"{number[0][:20]}...", f"a number of at most {most:,} digits")


def has_numbered_accesses(text: str) -> bool:
    """Return whether text begins like ``W1(x)a R2(x)a``, which resembles a schedule, but has values."""
    return bool(re.match(r"\s*+[RWrw]_?[0-9]++\(\w++\)(?:[0-9]++|[a-z])(?:\s*+\Z|[\s,;]++[RWrw])", text))


def joined(text: str, continued: Iterable[int]) -> str:
    """Return a text in which each of the ``continued`` lines is one with the next."""
    ends = dict.fromkeys(continued, " ")
    if not ends:
        return text
    return "".join(line + ends.get(number, "\n") for number, line in enumerate(text.split("\n"))).removesuffix("\n")


def _position(found: re.Match[str], group: int = 0) -> str:
    lines = found.string[: found.start(group)].split("\n")
    return f"line {len(lines)}, column {len(lines[-1]) + 1}"


def native_initial(text: str, initial: Any) -> Any:
    """Convert initial values such as "5" and "false", which the notation never reads as strings."""
    if "append" in text.lower():  # it extends a string
        return initial
    if isinstance(initial, Mapping):
        return {key: _native_value(value) for key, value in initial.items()}
    return _native_value(initial)


def _native_value(value: Any) -> Any:
    if not isinstance(value, str):
        return value
    return int(value) if re.fullmatch("-?[0-9]{1,18}", value) else {"true": True, "false": False}.get(value, value)


def refuse(problems: Iterable[str]) -> None:
    """Raise an error for the first of some reasons why a text has two readings."""
    for problem in problems:
        raise HistoryError("history", problem=problem)


def refuse_names_in_two_cases(history: _core.History) -> None:
    """Raise an error for two processes, locks or keys whose names differ only in case."""
    for noun, names in zip(("process", "lock", "key"), history.names(), strict=True):
        spellings: dict[str, str] = {}
        for name in names:
            if (other := spellings.setdefault(name.lower(), name)) != name:
                problem = f"{other!a} and {name!a} may be one {noun} or two. Write them alike, or rename one"
                raise HistoryError("history", problem=problem)


def doubts(text: str, initial: Any) -> Iterator[str]:
    """Yield a message for each form that has another meaning in textbooks."""
    if wrapped := re.search(rf"{_LABEL}.*+{_UNNAMED_LINE}()", text):
        yield (
            f"{_position(wrapped, 2)}: a line without a name may be another client, or a part of "
            f"{wrapped[1]}. Give it a name, or join the lines"
        )
    if ("deq" in text or "pop" in text) and (call := re.search(_LACKS_RESULT, text)):
        kind, key, value = call.groups()
        advice = f"if it returns {value}, write {kind}({key})={value}, and otherwise add =nil"
        yield f"{call[0]} has the argument {value} and no result; {advice}"
    if "[" in text and (write := re.search(_RESULT_IN_TRANSACTION, text)):
        yield f"{_position(write, 1)}: the result of a write in a transaction is not used; write {write[1]}"
    if initial is None and re.search("(?i)nil|null", text):
        unset = set(re.findall(rf"(?i)\b(?:r|read){_BEFORE_VALUE}(?:nil|null)\b", text))
        if keys := unset.intersection(re.findall(rf"(?i)\b(?:w|write){_BEFORE_VALUE}0(?![\w.])", text)):
            yield (
                f"nil may or may not be the 0 that is written to {min(keys)}; to tell them apart, pass "
                "initial='unset', and otherwise initial=0 (--initial)"
            )
