"""Recognizes the access logs of nginx, ingress-nginx, Apache, Envoy and HAProxy, and names their fields.

Their lines share a timestamp in brackets and a request line in quotes. What follows differs between configurations,
so its fields are found in the first lines of the file.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from itertools import islice
from typing import Any

import numpy as np

from ..._core import Cells, LogParser
from ...traffic.columns import AUTO, UNNAMED_INTEGER, find_columns, is_usual
from ...traffic.statuses import STATE
from .file_records import FileRecords
from .text import Text

__all__ = ["AccessLog", "is_access_line"]

_Fields = dict[str, tuple[str, int]]
"""The place of each field in a line, by its name; see ``LogParser.access``."""

_ENVOY: _Fields = {"status": ("after", 0)} | {
    name: ("envoy", index)
    for index, name in enumerate(
        ("bytes_received", "bytes", "duration", "upstream_service_time", "address", "user_agent", "", "host")
    )
    if name
}
_HAPROXY: _Fields = {"upstream_service_time": ("timer", 3), "duration": ("timer", 4), "address": ("before", 0)}
_HAPROXY |= {"host": ("before", 3), "status": ("between", 3), "bytes": ("between", 4), "server": ("between", 1)}
_INGRESS = ("request_length", "request_time", "proxy_upstream_name", "proxy_alternative_upstream_name")
_UPSTREAM = ("upstream_addr", "upstream_response_length", "upstream_response_time", "upstream_status")

_SECONDS = re.compile(r'\d{1,5}\.\d+|"\d{1,5}\.\d{3}"')
_NGINX_SECONDS = re.compile(r"(?:(?:\d+\.\d{3}|-)(?:, | : |$))+")
_WITH_UNIT = re.compile(r"\d+(\.\d+)?(ns|us|µs|ms|s)")


def is_access_line(line: str) -> bool:
    """Return whether a line has the timestamp and the quote of an access log, even if it is no valid request."""
    return LogParser.is_access_line(line)


class AccessLog(FileRecords):
    """The requests of an access log. Other lines are counted as skipped."""

    is_log = is_http = True

    def __init__(self, text: Text, wanted: Mapping[str, Any]) -> None:
        super().__init__(text)
        self._fields: _Fields = {name: (name, 0) for name in ("time", "method", "url", "path")}
        self._recognize()
        self.header, self.known_columns = list(self._fields), len(self._fields)
        # The fields of every such line are not up for detection, whatever key=value fields follow them.
        fixed = {role: it for role, it in (("time", 0), ("kind", 1), ("key", 2)) if wanted[role] == AUTO}
        # A field whose name is known can still be chosen by its number.
        numbers = {f"field{index + 1}": name for name, (place, index) in self._fields.items() if place == "after"}
        chosen = {role: name if name in self._fields else numbers.get(name, name) for role, name in wanted.items()}
        self.positions = find_columns(self.header, chosen | fixed, f" of {self.name}", self.samples)
        if wanted["cost"] == AUTO and UNNAMED_INTEGER in self._fields:
            self.positions.setdefault("cost", self.header.index(UNNAMED_INTEGER))
        if self.logged_at is None:
            self._guess_server(wanted["cost"])

    def parser(self, positions: Sequence[int]) -> LogParser:
        return LogParser.access([self._fields[self.header[position]] for position in positions])

    def inspect(self, line: int, text: str) -> None:
        for name, place in () if "cost" in self.positions else _common_fields([text]).items():
            if name in self._fields or not (is_usual(name, "cost") or name == UNNAMED_INTEGER):
                continue
            if all(self.is_blank(position) for position, it in enumerate(self._fields.values()) if it == place):
                self._fields[name] = place
                self.header.append(name)

    def _cells(self, place: str, index: int = 0) -> Cells:
        return LogParser.access([(place, index)]).parse("".join(self.text.head), 1)[1][0]

    def _recognize(self) -> None:
        """Add the fields of the server's format."""
        self.format, further = "common log format", _common_fields(self.text.head)
        if _mostly(self._cells("timer", 4), str.isdigit):
            self.format, further = "HAProxy", _HAPROXY | further | _HAPROXY
        elif _mostly(self._cells("envoy"), str.isdigit) and _mostly(self._cells("time"), lambda time: "/" not in time):
            self.format, further = "Envoy", _ENVOY
        elif names := self._ingress_names(further):
            self.format, self.logged_at = "ingress-nginx", "end"
            self.units = dict.fromkeys(("request_time", "upstream_response_time"), "s")
            further = {names.get(place, name): place for name, place in further.items()}
        elif "user_agent" in further:
            self.format = "combined log format"
        if self.format in ("Envoy", "HAProxy"):
            self.logged_at, self.units = "start", dict.fromkeys(("duration", "upstream_service_time"), "ms")
        self._fields |= {name: place for name, place in further.items() if name not in self._fields}
        for index in (7, 5, 6) if self.format == "HAProxy" else ():  # a format may leave out the captured cookies
            if _mostly(islice(self._cells("between", index), 100), STATE.fullmatch):
                self._fields["termination_state"] = ("between", index)
                break

    def _ingress_names(self, fields: _Fields) -> dict[tuple[str, int], str]:
        """Return the names of ingress-nginx's fields by their places; none for another log."""
        if fields.get("request_time") != ("after", 5):
            return {}
        # Early versions have no alternative upstream.
        first, second = (_mostly(self._cells("after", index), lambda cell: cell[:1] == "[") for index in (6, 7))
        names = (*_INGRESS[: 3 + second], *_UPSTREAM)
        is_ingress = first and _mostly(self._cells("after", 2 + len(names)), _NGINX_SECONDS.fullmatch)
        return {("after", index): name for index, name in enumerate(names, 4) if is_ingress}

    def _guess_server(self, wanted_cost: Any) -> None:
        """Tell nginx from Apache and Traefik, which log the start of a request, by the form of their durations."""
        decimals = [
            position
            for position, (name, (place, _)) in enumerate(self._fields.items())
            if place == "after"
            and (
                name == "request_time"
                or (name.startswith("field") and _mostly(self.sample(position), _SECONDS.fullmatch))
            )
        ]
        cost = self.positions.get("cost")
        if wanted_cost == AUTO and cost is not None and self.header[cost] == "request_time":
            self.other_costs = [self.header[position] for position in decimals if position != cost]
        timers = [position for position in decimals if _mostly(self.sample(position), _NGINX_SECONDS.fullmatch)]
        if timers and "rt" not in self._fields:  # $request_time includes the times of the upstream
            longest = max(timers, key=lambda position: float(np.nansum(self.samples[position].floats())))
            self.logged_at, self.durations, self.units = "end", [longest], {self.header[longest]: "s"}
            self.is_server_guessed = True
        elif decimals and "rt" not in self._fields:  # nginx always writes three decimal places
            self.logged_at, self.is_server_guessed = "start", True


def _mostly(cells: Iterable[str], fits: Callable[[str], Any]) -> bool:
    fitting = [bool(fits(cell)) for cell in cells]
    return 2 * sum(fitting) > len(fitting)


def _common_fields(lines: Sequence[str]) -> _Fields:
    """Return the fields of the common and combined formats, and those that these lines have in addition."""
    rows = [row[:60] for row in map(LogParser.values_after_request, lines) if row is not None]
    fields = {"address": ("address", 0), "host": ("before", 3)}  # Apache's vhost_combined starts with the host
    fields |= {name: ("after", index) for index, name in enumerate(_positional_names(rows)) if name}
    named = Counter(name for row in rows for name, _ in row if name)
    return fields | {name: (f"{name}=", 0) for name, _ in named.most_common(60)}


def _positional_names(rows: Sequence[Sequence[tuple[str, str]]]) -> list[str]:
    """Return a name for each field after the request line. It is empty for key=value fields.

    If lines differ in their number of fields, the most frequent form with a duration counts, or else the most frequent.
    """
    widths = [width for width, _ in Counter(map(len, rows)).most_common()]
    forms = [_names_of([row for row in rows if len(row) == width]) for width in widths] or [[]]
    has_named = any(is_usual(name, "cost") for name in {name for row in rows for name, _ in row})
    longer = (names for names in forms if len(names) >= len(forms[0]))  # a shorter line may be truncated
    timed = (names for names in longer if {"request_time", "duration", UNNAMED_INTEGER} & {*names})
    return forms[0] if has_named else next(timed, forms[0])


def _names_of(rows: Sequence[Sequence[tuple[str, str]]]) -> list[str]:
    """Return a name for each field of rows that have the same number of them."""
    columns, width = list(zip(*rows, strict=True)), len(rows[0])

    def mostly(index: int, fits: Callable[[str], Any]) -> bool:
        return _mostly((value for name, value in columns[index] if not name and value != "-"), fits)

    is_combined = width >= 4 and all(mostly(it, lambda value: value[0] == '"') for it in (2, 3))
    names = ["status", "bytes", "referer", "user_agent"][: min(width, 4 if is_combined else 2)]
    names = ["" if columns[index][0][0] else name for index, name in enumerate(names)]
    unnamed = [index for index in range(len(names), width) if not columns[index][0][0]]
    names += [f"field{index + 1}" if index in unnamed else "" for index in range(len(names), width)]
    for name, pattern in (("request_time", _SECONDS), ("duration", _WITH_UNIT)):
        if fitting := [it for it in unnamed if mostly(it, pattern.fullmatch)]:
            names[fitting[0]] = name
    if [it for it in unnamed if mostly(it, str.isdigit)] == [width - 1]:  # two are the sizes of Apache's combinedio
        names[-1] = UNNAMED_INTEGER
    return names
