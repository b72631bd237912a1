"""Reads logs with one JSON object in each line. Nested fields have names such as ``request.uri``."""

from __future__ import annotations

import json
import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from .columns import find_columns, plain_name
from .records import Batch, Column, FileRecords
from .text import Text

__all__ = ["JsonLines", "is_json_document", "object_in"]

MAX_DEPTH = 6
"""The number of levels of objects in which fields are found."""

MAX_FIELDS = 500
"""The number of fields that can be chosen; the most frequent ones are kept."""

_DECODE = json.JSONDecoder(strict=False).raw_decode
_SCALARS = (str, int, float)
_PREFIX = re.compile(r'[^{",\[]{0,200}+(?=\{)')  # container runtimes put a timestamp and a stream before the object
_FORMAT_UNITS = (
    ({"responseflags", "upstreamservicetime", "upstreamcluster", "upstreamresponseflags"}, "ms"),  # Envoy
    ({"startutc", "originduration"}, "ns"),  # Traefik
    ({"requestremoteip", "requestremoteaddr"}, "s"),  # Caddy
)
"""The fields by which a server's log is recognized, and the unit of its durations."""

_DURATIONS = ("duration", "upstreamservicetime", "requestduration", "responseduration", "originduration")

_Path = tuple[str, ...]


def object_in(line: str) -> dict[str, Any] | None:
    """Return the JSON object of a line, or None."""
    start = 0
    if not line.startswith("{"):
        if (prefix := _PREFIX.match(line)) is None:
            return None
        start = prefix.end()
    try:
        found, end = _DECODE(line, start)
    except (ValueError, RecursionError):
        # Without escape=json, nginx writes quotes and bytes as \xHH.
        return object_in(line.replace("\\x", "\\u00")) if "\\x" in line else None
    return None if line[end:].strip(" \t\r\n,") else found


def is_json_document(head: Sequence[str]) -> bool:
    """Return whether a file starts like a JSON array of objects, or like an object that spans several lines."""
    return re.match(r'\s*+(\[\s*+\{|\{[ \t]*+[\r\n]\s*+")', "".join(it[:100] for it in head[:5])) is not None


class JsonLines(FileRecords):
    """The objects of a file. Other lines are counted as skipped."""

    is_log = True

    def __init__(self, text: Text, wanted: Mapping[str, Any]) -> None:
        super().__init__(text)
        self._first = [it for it in map(object_in, text.head) if it is not None]
        counts = Counter(path for it in self._first for path in _paths(it, ()))
        frequent = {path for path, _ in counts.most_common(MAX_FIELDS)}
        self._paths = [it for it in counts if it in frequent]
        self.header = [".".join(it) for it in self._paths]
        samples = [self.sample(it) for it in range(len(self.header))]
        self.positions = find_columns(self.header, wanted, f" of {self.name}", samples)
        if "cost" in self.positions and plain_name(self._paths[self.positions["cost"]][-1], "cost") in _DURATIONS:
            names = {plain_name(it, "key") for it in self.header}
            self.cost_unit = next((unit for marks, unit in _FORMAT_UNITS if marks & names), None)

    def batches(self) -> Iterator[Batch]:
        for numbers, lines in self.text.blocks():
            places, found = [], []
            for number, line in zip(numbers, lines, strict=True):
                if (record := object_in(line)) is not None:
                    places.append(number)
                    found.append(record)
                elif line.strip():
                    self.skip(number, line)
            yield Batch(places, {role: _cells(found, self._paths[it]) for role, it in self.positions.items()})

    def sample(self, position: int) -> Column:
        return _cells(self._first, self._paths[position])


def _paths(record: dict[str, Any], parents: _Path) -> Iterator[_Path]:
    """Yield the path of each field that is neither an object nor an array."""
    for name, value in record.items():
        if isinstance(value, dict) and len(parents) + 1 < MAX_DEPTH:
            yield from _paths(value, (*parents, name))
        elif not isinstance(value, dict | list):
            yield (*parents, name)


def _cells(records: list[Any], path: _Path) -> list[Any]:
    """Return a field of each record: text, a number, or None."""
    for name in path:
        records = [it.get(name) if type(it) is dict else None for it in records]
    return [it if type(it) in _SCALARS else None for it in records]
