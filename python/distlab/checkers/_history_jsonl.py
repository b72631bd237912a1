"""Convert between the operations of a history and JSON objects, one for each operation."""

from __future__ import annotations

import json
import math
from collections.abc import Iterable, Mapping
from typing import Any

from .. import _core
from .._support._exports import json_lines, json_scalars
from . import _history_text as texts


def lines(cells: Mapping[str, list[Any]]) -> str:
    """Return a line of JSON for each operation, given the values of each field."""
    return json_lines({name: _json_texts(values) for name, values in cells.items()})


def _json_texts(values: list[Any]) -> list[str]:
    """Return the JSON of each value."""
    types = set(map(type, values))
    if not types <= {type(None), bool, int, float, str}:
        return list(map(json.JSONEncoder(ensure_ascii=False).encode, map(_json, values)))
    if float in types:
        values = [_json(value) if type(value) is float and not math.isfinite(value) else value for value in values]
    return json_scalars(values, ensure_ascii=False)


def columns(text: str) -> dict[str, list[Any]] | None:
    """Return the columns of text that :func:`lines` wrote; None if it must be read row by row."""
    found = texts.columns(text)
    if found is not None:
        found["argument"] = list(map(_argument, found["kind"], found["argument"]))
    return found


def rows(objects: Iterable[tuple[object, Any]], *, nil_is_unknown: bool) -> list[dict[str, Any]]:
    """Return a row for each ``(location, JSON object)`` pair. The location is used in error messages.

    With ``nil_is_unknown``, a read of null gets the status ``fail``, so that checkers ignore it.
    """
    found = texts.rows(objects)
    for row in found:
        row["argument"] = _argument(row["kind"], row["argument"])
        is_read = row["kind"] in ("read", "r", "R", "get")
        if nil_is_unknown and is_read and row["result"] is None and row["status"] == 0:
            row["status"] = 1
    return found


def _json(value: Any) -> Any:
    """Return a value of a history in a form that JSON can represent."""
    if isinstance(value, Mapping) and all(isinstance(key, str) for key in value):
        return {key: _json(it) for key, it in value.items()}
    simple = value is None or isinstance(value, bool | int | str) or (isinstance(value, float) and math.isfinite(value))
    return value if simple else _core.History.plain(value)


def _argument(kind: Any, argument: Any) -> Any:
    """Return the argument of an operation, with the accesses of a transaction converted from lists to tuples."""
    if kind != "txn" or not isinstance(argument, list):
        return argument
    return [tuple(it) if isinstance(it, list) and len(it) == 3 and isinstance(it[0], str) else it for it in argument]
