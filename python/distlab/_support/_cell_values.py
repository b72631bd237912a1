"""Converts the text in the cells of a history to the values that it stands for.

A CSV file has no types, and a data frame has one for each column. Types that are guessed by column make the 1 that was
written differ from the "1" that was read. So each cell is converted by itself, and equal texts get equal values.
"""

from __future__ import annotations

import ast
import json
import re
from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from typing import Any

import numpy as np

from ..errors import HistoryError

__all__: list[str] = []

MAX_EXACT_FLOAT = 1 << 53
"""float64 represents every integer up to this one exactly."""

NULLS = ("", "nil", "null", "none", "nan", "nat", "na", "n/a")
"""The texts of a missing value, in lower case."""

_WORDS: dict[str, Any] = {"true": True, "false": False} | dict.fromkeys(NULLS)
_WHOLE = re.compile(r"(0|-?[1-9][0-9]{0,600})(\.0+|,0)?")
_NUMERAL = re.compile(r"[-+]?[0-9.,]{1,40}(?:[eE][-+]?[0-9]{1,3})?")
_SCIENTIFIC = re.compile(r"-?[0-9](?:\.[0-9]+)?[eE][-+][0-9]{1,2}")
_YEAR_LAST = re.compile(r"\s*([0-9]{1,2})[-/.]([0-9]{1,2})[-/.]([0-9]{4})\b")
_OPENINGS = ("[", "(", "{", '"', "set()")


def is_missing(cell: Any) -> bool:
    """Return whether a cell is None or nan."""
    return cell is None or (isinstance(cell, float) and cell != cell)


def may_be_a_word(text: str) -> bool:
    """Return whether a text stands for a missing value, although no programming language writes its own that way."""
    return text.lower() in NULLS and text != "None" and text.lower() not in ("", "nil", "null")


def year_first_advice(cell: Any) -> str | None:
    """Return what is allowed in place of a date such as 01/05/2025; None for another cell."""
    if not (isinstance(cell, str) and (found := _YEAR_LAST.match(cell))):
        return None
    first, second, year = found.groups()
    dates = [f"{year}-{month:0>2}-{day:0>2}" for month, day in ((second, first), (first, second)) if int(month) <= 12]
    return f"a date with the year first, such as {' or '.join(dict.fromkeys(dates)) or '2025-05-01'}"


def is_plain_text(column: Iterable[Any]) -> bool:
    """Return whether all cells are None, or text without brackets and quotes. This is faster than converting them."""
    if isinstance(column, np.ndarray) and column.dtype.kind not in "OU":
        return False
    try:
        joined = "".join([cell for cell in column if cell is not None])
    except TypeError:
        return False
    return not any(opening in joined for opening in _OPENINGS)


def is_structured(text: str, value: Any) -> bool:
    """Return whether a text stands for a list, a mapping or a quoted string."""
    return text.startswith(_OPENINGS) and value != text


def texts_of(column: Any) -> set[str] | None:
    """Return the distinct texts of a column; None if it has none, or other values too."""
    if column is None or (hasattr(column, "dtype") and column.dtype.kind not in "OU"):
        return None
    if not isinstance(next((cell for cell in column if not is_missing(cell)), None), str):
        return None
    try:
        cells = set(column)
    except TypeError:  # a list among the texts
        return None
    texts = {cell for cell in cells if isinstance(cell, str)}
    return texts if all(map(is_missing, cells - texts)) else None


def meanings(texts: Iterable[str]) -> dict[str, Any]:
    """Return the value of each text. A numeral that no program would print, such as ``007``, stays text."""
    return {text: _value(text) for text in texts}


def _value(text: str) -> Any:
    if text[:1].isalpha() or not text:
        return set() if text == "set()" else _WORDS.get(text.lower(), text)
    if whole := _WHOLE.fullmatch(text):
        return int(whole[1])
    if text.startswith(_OPENINGS):
        for parse in json.loads, ast.literal_eval:  # polars writes our JSON, and pandas Python's repr
            with suppress(ValueError, TypeError, SyntaxError, RecursionError, MemoryError):
                return parse(text)
    elif _NUMERAL.fullmatch(text):
        with suppress(ValueError):
            number = float(text)
            return number if repr(number) == text or _SCIENTIFIC.fullmatch(text) else text
    return text


def lost_types(values: Mapping[str, Any]) -> bool:
    """Return whether a column with these :func:`meanings` is text only because its values have no common type."""
    types = set(map(type, values.values()))
    if types == {str}:
        return any(text != value for text, value in values.items())
    return not (types <= {int, float} or types == {bool})


def decoded(column: Iterable[Any], values: Mapping[str, Any]) -> list[Any]:
    """Return a column of texts with the value of each, and None for missing cells."""
    return list(map(values.get, column))


def refuse_unclear_numerals(values: Mapping[str, Any], others: Collection[Any] = ()) -> None:
    """Refuse numerals that may or may not be the same value. ``others`` are numbers from other columns."""
    spellings = {number: repr(number) for number in others}
    spellings |= {value: text for text, value in values.items() if type(value) in (int, float)}
    for text, value in values.items():
        if type(value) is float and MAX_EXACT_FLOAT <= abs(value) < 2**64:
            problem = f"{text} may be a rounded integer. Write all its digits; in pandas, use the type Int64"
            raise HistoryError("value", text, problem=problem)
        if value is not text or text[:1].isalpha() or not _NUMERAL.fullmatch(text):
            continue
        for reading in text.replace(",", "."), text.replace(",", ""):
            with suppress(ValueError):
                number = int(reading) if reading.lstrip("+-").isdigit() else float(reading)
                if number in spellings and spellings[number] != text:
                    break
        else:
            continue
        problem = (
            f"{text!a} and {spellings[number]} are equal as numbers, but differ as text. For one value, write them "
            f"alike; for two, put quotes inside the cell, as in '\"{text}\"'. In pandas, read with dtype=str"
        )
        raise HistoryError("value", text, problem=problem)
