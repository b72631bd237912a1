"""Histories from text and rows: files as people save them, JSON as tools write it."""

from __future__ import annotations

import json
import math
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain
from pathlib import Path
from typing import Any

import numpy as np

from .. import _core, units
from ..errors import HistoryError
from ._history_columns import COLUMNS, MORE, field, status

__all__: list[str] = []

_FIELDS = frozenset((*COLUMNS, *MORE))

LONGEST = 4 << 30
"""How many bytes a text may have."""


def text(source: str | bytes | Path, beginnings: str) -> str:
    """The text itself, or what is in the file of that name."""
    if isinstance(source, bytes):
        return _decoded(source)
    if not isinstance(source, str | Path):
        raise HistoryError("source", source, "a path, or the text itself")
    if isinstance(source, str):
        bare = source.lstrip("\ufeff \t\r\n")
        if not bare or bare[0] in beginnings or "\n" in source or "\t" in source:
            return clean(source)
    path = units.path(source, "source")
    if path.stat().st_size > LONGEST:
        raise HistoryError("source", str(source), f"at most {LONGEST} bytes of text")
    return _decoded(path.read_bytes())


def clean(text: str) -> str:
    """The text without a byte-order mark, and with no halves of characters."""
    return text.removeprefix("\ufeff").encode("utf-8", "replace").decode("utf-8")


def lines(text: str) -> str:
    """The text with a line feed where a carriage return alone ended a line."""
    return re.sub("\r(?!\n)", "\n", text) if "\r" in text else text


def _decoded(raw: bytes) -> str:
    if len(raw) > LONGEST:
        raise HistoryError("source", f"{len(raw)} bytes", f"at most {LONGEST} bytes of text")
    return _core.decode_text(raw, "source")


class _Place:
    """Where an object begins in a text, worked out if somebody asks."""

    def __init__(self, text: str, at: int) -> None:
        self.text, self.at = text, at

    @property
    def line(self) -> int:
        return self.text.count("\n", 0, self.at) + 1

    def __str__(self) -> str:
        return f"line {self.line}"


def objects(text: str) -> Iterator[tuple[_Place, Mapping[str, Any]]]:
    """The JSON objects of a text: one after the other, on a line each or not, or all in one array."""
    decoder = json.JSONDecoder()
    at, end = _blank(text, 0), len(text)
    in_array = text[at : at + 1] == "["
    at = _blank(text, at + in_array)
    while at < end and not (in_array and text[at] == "]"):
        place = _Place(text, at)
        try:
            found, at = decoder.raw_decode(text, at)
        except json.JSONDecodeError as error:
            raise _no_json(text, error.pos, f"no JSON: {error.msg}") from None
        except RecursionError:
            raise _no_json(text, at, "no history: nested too deeply") from None
        if not isinstance(found, dict):
            raise _no_json(text, place.at, "no JSON object")
        yield place, found
        at = _blank(text, at)
        if in_array and text[at : at + 1] == ",":
            at = _blank(text, at + 1)
        elif in_array and text[at : at + 1] != "]":
            raise _no_json(text, at, "no JSON: `,` or `]` is missing")
    if in_array and _blank(text, at + 1) < end:
        raise _no_json(text, _blank(text, at + 1), "something after the end of the array")


def _blank(text: str, at: int) -> int:
    """Where the next thing begins."""
    while text[at : at + 1] in ("\n", " ", "\r", "\t", "\ufeff"):
        at += 1
    return at


def _no_json(text: str, at: int, problem: str) -> HistoryError:
    begin = text.rfind("\n", 0, at) + 1
    line = text[begin:].split("\n", 1)[0]
    place = f"line {text.count(chr(10), 0, at) + 1}, column {at - begin + 1}"
    allowed = "a JSON object with " + ", ".join(COLUMNS) + "; or an event with process, type, f, value"
    return HistoryError(place, line[:200], allowed, problem)


def columns(text: str) -> dict[str, list[Any]] | None:
    """The columns of a text with an ordinary operation a line, as most long ones have it.

    None: read it object by object, which also says what is wrong with it.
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
        found = {name: [row.get(name) for row in rows] for name in names.union(COLUMNS)}
        found["status"] = [row.get("status", "ok") for row in rows]
        words = {word: status(word, "") for word in set(found["status"])}
    except (HistoryError, RecursionError, TypeError, ValueError):
        return None
    times = set(map(type, found["invoked"])) | set(map(type, found["completed"])) - {type(None)}
    if not times <= {int, float} or set(map(type, found["kind"])) != {str} or None in found["process"]:
        return None
    if bool in set(map(type, found["status"])):  # true would pass for the code 1
        return None
    found["process"] = list(map(str, found["process"]))
    found["status"] = [words[word] for word in found["status"]]
    return found


def rows(ops: Iterable[tuple[object, Any]]) -> list[dict[str, Any]]:
    """Operations, each with its place in words, as dicts with every field; those without times follow one another."""
    found: list[dict[str, Any]] = []
    latest = 0.0
    for number, (place, op) in enumerate(ops):
        it = row(op, place)
        if it["invoked"] is None:
            if latest > number:
                raise HistoryError(f"{place}: invoked", None, "a time, as rows before it have")
            it.update(invoked=float(number), completed=number + 0.5)
        end = it["invoked"] if it["completed"] is None else it["completed"]
        latest = max(latest, math.inf if isinstance(end, np.datetime64) else float(end))
        found.append(it)
    return found


def row(op: Any, place: object) -> dict[str, Any]:
    """An operation as a dict with every field, the status as its code; without times, they are None."""
    allowed = "an Operation, a tuple, or a dict with " + ", ".join(COLUMNS)
    if isinstance(op, Mapping):
        given = dict(op)
    elif isinstance(op, Sequence) and not isinstance(op, str) and 2 <= len(op) <= len(COLUMNS):
        given = dict(zip(COLUMNS, op, strict=False))
    else:
        raise HistoryError(str(place), op, allowed)
    known = (*COLUMNS, "value", "latency", *MORE)
    if unknown := [name for name in given if name not in known]:
        raise HistoryError(str(place), unknown[0], "the fields " + ", ".join(COLUMNS))
    if "kind" not in given or not isinstance(given["kind"], str):
        raise HistoryError(f"{place}: kind", given.get("kind"), 'a string like "read"')
    if "value" in given:
        given.setdefault(field(given["kind"], place), given["value"])
    full = {
        "process": str(given.get("process", 0)),
        "kind": given["kind"],
        "key": given.get("key"),
        "argument": given.get("argument"),
        "result": given.get("result"),
        "status": status(given.get("status", "ok"), place),
        "invoked": given.get("invoked"),
        "completed": given.get("completed"),
    }
    for name in ("invoked", "completed") if {"invoked", "completed"} & given.keys() else ():
        time = full[name]
        is_time = isinstance(time, int | float | np.number | np.datetime64) and not isinstance(time, bool)
        if not is_time and (name == "invoked" or time is not None):
            raise HistoryError(f"{place}: {name}", time, "a time as a number")
    full.update((name, given[name]) for name in MORE if given.get(name) is not None)
    return full
