"""Reads logs with one JSON object in each line. Nested fields have names such as ``request.uri``."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Any

from ..._core import LogParser
from ...traffic.columns import find_columns, plain_name, usual_role
from ...traffic.statuses import source_of
from .file_records import FileRecords
from .text import Text

__all__ = ["JsonLines", "is_json_document", "is_json_line"]

MAX_FIELDS = 500
"""The number of fields that can be chosen; the most frequent ones are kept."""

_SERVERS = {
    "Envoy": ({"responseflags", "upstreamservicetime", "upstreamcluster", "upstreamresponseflags"}, "ms"),
    "Traefik": ({"startutc", "originduration"}, "ns"),
    "Caddy": ({"requestremoteip", "requestremoteaddr"}, "s"),
}
"""The fields by which a server's log is recognized, and the unit of its durations."""

_DURATIONS = ("duration", "upstreamservicetime", "requestduration", "responseduration", "originduration")


def is_json_line(line: str) -> bool:
    """Return whether a line holds a JSON object with fields."""
    return bool(LogParser.json_paths(line))


def is_json_document(head: Sequence[str]) -> bool:
    """Return whether a file starts like a JSON array of objects, or like an object that spans several lines."""
    return re.match(r'\s*+(\[\s*+\{|\{[ \t]*+[\r\n]\s*+")', "".join(it[:100] for it in head[:5])) is not None


class JsonLines(FileRecords):
    """The objects of a file. Other lines are counted as skipped."""

    is_log = True

    def __init__(self, text: Text, wanted: Mapping[str, Any]) -> None:
        super().__init__(text)
        counts = Counter(tuple(path) for line in text.head for path in LogParser.json_paths(line) or ())
        frequent = {path for path, _ in counts.most_common(MAX_FIELDS)}
        self._paths = [it for it in counts if it in frequent]
        self.header = [".".join(it) for it in self._paths]
        self._seen, self.known_columns = set(self._paths), len(self._paths)
        self.positions = find_columns(self.header, wanted, f" of {self.name}", self.samples)
        names = {plain_name(it, "key") for it in self.header}
        server = next((server for server, (marks, _) in _SERVERS.items() if marks & names), None)
        self.format = f"JSON lines of {server}" if server else "JSON lines"
        if server:
            durations = [".".join(path) for path in self._paths if plain_name(path[-1], "cost") in _DURATIONS]
            self.units = dict.fromkeys(durations, _SERVERS[server][1])
            self.logged_at = "start" if server == "Envoy" else "end"  # unless the field's name says "start"
            self.is_server_guessed = True

    def inspect(self, line: int, text: str) -> None:
        for path in map(tuple, LogParser.json_paths(text) or ()):
            if path not in self._seen:
                self._seen.add(path)
                if source_of(name := ".".join(path)) is not None or usual_role(name) or name == self.awaited:
                    self._paths.append(path)
                    self.header.append(name)

    def parser(self, positions: Sequence[int]) -> LogParser:
        return LogParser.json([self._paths[position] for position in positions])
