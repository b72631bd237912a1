"""Read histories from files, JSON text and rows."""

from __future__ import annotations

import io
import json
import math
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain
from pathlib import Path
from typing import Any

import numpy as np

from .. import units
from .._support._text_files import TextFile, checked_encoding
from ..errors import HistoryError
from ._history_columns import COLUMNS, NO_PROCESS, OPTIONAL, status, value_field

__all__: list[str] = []

_FIELDS = frozenset((*COLUMNS, *OPTIONAL))

MAX_BYTES = 4 << 30
"""The maximum size of a text in bytes."""


def text(source: str | bytes | Path, beginnings: str, encoding: str | None = None) -> str:
    """Return ``source`` if it is the text itself, or else the contents of the file that it names.

    A string counts as text if it is blank, contains a line break or tab, or starts with a character in ``beginnings``.
    """
    checked_encoding(encoding)
    if isinstance(source, bytes):
        return read(io.BytesIO(source), encoding)
    if not isinstance(source, str | Path):
        raise HistoryError("source", source, "a path, or the text itself")
    if isinstance(source, str):
        bare = source.lstrip("\ufeff \t\r\n")
        if not bare or bare[0] in beginnings or "\n" in source or "\t" in source:
            return clean(source)
    path = units.path(source, "source")
    if path.stat().st_size > MAX_BYTES:
        raise HistoryError("source", str(source), f"at most {MAX_BYTES} bytes of text")
    return read(path, encoding)


def read(file: Any, encoding: str | None) -> str:
    """Return the text of a path or of an open file."""
    return TextFile(file, encoding, parameter="source", error=HistoryError).read(MAX_BYTES)


def clean(text: str) -> str:
    """Remove a byte-order mark and replace unpaired surrogates."""
    return text.removeprefix("\ufeff").encode("utf-8", "replace").decode("utf-8")


def lines(text: str) -> str:
    """Replace lone carriage returns by line feeds."""
    return re.sub("\r(?!\n)", "\n", text) if "\r" in text else text


def without_colors(text: str) -> str:
    """Remove the color codes of a terminal from a log with tabs. In EDN they can only be part of a string, and stay."""
    if "\x1b" not in text or "\t:" not in text or text.lstrip().startswith(("{", "[", "(")):
        return text
    return re.sub(r"\x1b\[[0-9;]*m", "", text)


class _Location:
    """The offset of a JSON object in a text. Its line number is computed only when needed."""

    def __init__(self, text: str, at: int) -> None:
        self.text, self.at = text, at

    def __str__(self) -> str:
        line = self.text.count("\n", 0, self.at) + 1
        return f"line {line}"


def objects(text: str) -> Iterator[tuple[_Location, Mapping[str, Any]]]:
    """Yield the JSON objects of a text with their locations. They may be concatenated or in one array."""
    decoder = json.JSONDecoder(object_pairs_hook=_unique_fields)
    at, end = _skip_whitespace(text, 0), len(text)
    in_array = text[at : at + 1] == "["
    at = _skip_whitespace(text, at + in_array)
    while at < end and not (in_array and text[at] == "]"):
        location = _Location(text, at)
        try:
            found, at = decoder.raw_decode(text, at)
        except json.JSONDecodeError as error:
            raise _json_error(text, error.pos, f"invalid JSON: {error.msg}") from None
        except ValueError as error:
            raise _json_error(text, at, str(error)) from None
        except RecursionError:
            raise _json_error(text, at, "the JSON is nested too deeply") from None
        if not isinstance(found, dict):
            raise _json_error(text, location.at, "not a JSON object")
        yield location, found
        at = _skip_whitespace(text, at)
        if in_array and text[at : at + 1] == ",":
            at = _skip_whitespace(text, at + 1)
        elif in_array and text[at : at + 1] != "]":
            raise _json_error(text, at, "invalid JSON: `,` or `]` is missing")
    if in_array and at >= end:
        raise _json_error(text, end, "invalid JSON: the array is not closed, so the file may be cut off")
    if in_array and _skip_whitespace(text, at + 1) < end:
        raise _json_error(text, _skip_whitespace(text, at + 1), "unexpected text after the end of the array")


def _unique_fields(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    """Return the fields of a JSON object. A repeated one is an error, since it may be what is left of another event."""
    fields = dict(pairs)
    if len(fields) < len(pairs):
        name = Counter(name for name, _ in pairs).most_common(1)[0][0]
        raise ValueError(f"an object has the field {name!r} twice")
    return fields


def _skip_whitespace(text: str, at: int) -> int:
    """Return the offset of the first character at or after ``at`` that is not whitespace."""
    while text[at : at + 1] in ("\n", " ", "\r", "\t", "\ufeff"):
        at += 1
    return at


def _json_error(text: str, at: int, problem: str) -> HistoryError:
    begin = text.rfind("\n", 0, at) + 1
    line = text[begin:].split("\n", 1)[0]
    location = f"line {text.count(chr(10), 0, at) + 1}, column {at - begin + 1}"
    allowed = "a JSON object with " + ", ".join(COLUMNS) + "; or an event with process, type, f, value"
    return HistoryError(location, line[:200], allowed, problem)


def columns(text: str) -> dict[str, list[Any]] | None:
    """Parse a text with one well-formed operation per line into columns. This is the fast path for long files.

    Return None for any other text. It must then be read object by object, which also reports errors.
    """
    lines = text.split("\n")
    if not lines[-1]:
        lines.pop()
    if not all(line.startswith("{") and line.rstrip("\r").endswith("}") for line in lines):
        return None
    try:
        rows = json.loads(f"[{','.join(lines)}]")
        names = set(chain.from_iterable(rows))
        if len(rows) != len(lines) or not names <= _FIELDS:
            return None
        # The decoder keeps the last of two equal fields. Counting is faster than a hook, and colons are the fastest.
        fields = sum(map(len, rows))
        if text.count(":") > fields and sum(text.count(f'"{name}"') for name in names) > fields:
            return None
        found = {name: [row.get(name) for row in rows] for name in names.union(COLUMNS)}
        found["status"] = [row.get("status", "ok") for row in rows]
        words = {word: status(word, "") for word in set(found["status"])}
    except (HistoryError, RecursionError, TypeError, ValueError):
        return None
    times = set(map(type, found["invoked"])) | set(map(type, found["completed"])) - {type(None)}
    if not times <= {int, float} or set(map(type, found["kind"])) != {str} or None in found["process"]:
        return None
    if bool in set(map(type, found["status"])):  # True would be accepted as the code 1
        return None
    found["process"] = list(map(str, found["process"]))
    found["status"] = [words[word] for word in found["status"]]
    return found


def rows(ops: Iterable[tuple[object, Any]]) -> list[dict[str, Any]]:
    """Convert ``(location, operation)`` pairs to complete rows. Operations without times run one after another."""
    found: list[dict[str, Any]] = []
    latest = 0.0
    for number, (location, op) in enumerate(ops):
        it = row(op, location)
        if it["invoked"] is None:
            if latest > number:
                raise HistoryError(f"{location}: invoked", None, "a time, because earlier rows have times")
            it.update(invoked=float(number), completed=number + 0.5, is_untimed=True)
        end = it["invoked"] if it["completed"] is None else it["completed"]
        latest = max(latest, math.inf if isinstance(end, np.datetime64) else float(end))
        found.append(it)
    return found


def row(op: Any, location: object) -> dict[str, Any]:
    """Convert an operation to a dict with all fields. The status is a code, and missing times are None.

    The dict has a text under ``doubt`` if a field is missing or unused, so that no verdict is possible.
    """
    allowed = "an Operation, a tuple, or a dict with " + ", ".join(COLUMNS)
    if isinstance(op, Mapping):
        given = dict(op)
    elif isinstance(op, Sequence) and not isinstance(op, str) and 2 <= len(op) <= len(COLUMNS):
        given = dict(zip(COLUMNS, op, strict=False))
    else:
        raise HistoryError(str(location), op, allowed)
    known = (*COLUMNS, "value", "latency", *OPTIONAL)
    if unknown := [name for name in given if name not in known]:
        raise HistoryError(str(location), unknown[0], "the fields " + ", ".join(COLUMNS))
    if "kind" not in given or not isinstance(given["kind"], str):
        raise HistoryError(f"{location}: kind", given.get("kind"), 'a string like "read"')
    doubt = NO_PROCESS if given.get("process") is None else None
    if "value" in given:
        field = value_field(given["kind"], location)
        if given.setdefault(field, given["value"]) is not given["value"] and repr(given[field]) != repr(given["value"]):
            doubt = f"value and {field} differ. Keep only one of these fields"
    if "latency" in given and "completed" not in given:
        doubt = (
            "there is a latency, but no time of the response. If it returned, give completed, and otherwise no latency"
        )
    full = {
        "process": str(given.get("process", 0)),
        "kind": given["kind"],
        "key": given.get("key"),
        "argument": given.get("argument"),
        "result": given.get("result"),
        "status": status(given.get("status", "ok"), location),
        "invoked": given.get("invoked"),
        "completed": given.get("completed"),
    }
    for name in ("invoked", "completed") if {"invoked", "completed"} & given.keys() else ():
        time = full[name]
        is_time = isinstance(time, int | float | np.number | np.datetime64) and not isinstance(time, bool)
        if not is_time and (name == "invoked" or time is not None):
            raise HistoryError(f"{location}: {name}", time, "a time as a number")
    full.update((name, given[name]) for name in OPTIONAL if given.get(name) is not None)
    if doubt:
        full["doubt"] = doubt
    return full


def is_nil_unknown(nil: Any) -> bool:
    """Validate the option ``nil``, and return whether a read of nil has an unknown result."""
    nil = units.canonical(nil, ("nothing", "unknown"))
    if nil not in ("nothing", "unknown"):
        raise HistoryError("nil", nil, '"nothing" or "unknown"')
    return bool(nil == "unknown")
