"""Reads the access logs that nginx, Apache, Envoy and HAProxy write as text.

Their lines share a timestamp in brackets and a request line in quotes. What follows differs between configurations,
so its fields are found in the first lines of the file.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from .columns import AUTO, find_columns
from .records import Batch, Column, FileRecords
from .text import Text

__all__ = ["UNNAMED_INTEGER", "AccessLog", "is_access_line"]

UNNAMED_INTEGER = "last_number"
"""The name of a single integer at the end of each line. It is usually Apache's ``%D``, in microseconds."""

_TIME = r"\[(\d\d?/[A-Za-z]{3}/\d{4}[: ]\d\d:[^\]]{5,30}|\d{4}-\d\d-\d\d[T ]\d\d:[^\]]{5,30})\]"
_START = re.compile(_TIME + r'[^"]{0,300}+"')
_LINE = re.compile(_START.pattern + r'([A-Z][A-Z_-]++) ((?:[^"\\ ]++|\\.| (?!HTTP/))++)(?: HTTP/[^"]*+)?"(.*)')
"""Matches a request. The groups are the time, the method, the URL, and the rest of the line."""

_QUOTED = r'"(?:[^"\\]++|\\.)*+"'
_VALUE = rf"(?:{_QUOTED}|\[[^\]]{{0,300}}+\]|\S++(?:(?<=,) \S++| : \S++)*+)"  # nginx lists its tries with ", " or " : "
_NAME = r"[A-Za-z_][\w.-]{0,60}+"
_FIELD = re.compile(rf"\s*+(?:({_NAME})=(?=\S))?+({_VALUE})")
_SKIPPED_FIELD = rf"\s*+(?:{_NAME}=(?=\S))?+{_VALUE}"
_ENVOY = re.compile(
    rf" (?P<status>\d++) \S++(?: (?:{_QUOTED}|\S++)){{0,4}}? (?P<bytes_received>\d++) (?P<bytes>\d++)"
    r" (?P<duration>\d++|-) (?P<upstream_service_time>\d++|-)"
    r' "(?P<address>[^"]*+)"(?: "(?P<user_agent>[^"]*+)" \S++ "(?P<host>[^"]*+)")?'
)
"""Matches the rest of a line in Envoy's default format, and in Istio's, which has more fields after the flags."""

_HAPROXY = re.compile(r"\] \S++ \S++ (?:-?\d++/){3}(?P<upstream_service_time>-?\d++)/\+?(?P<duration>\d++) ")
"""Matches the timers TR/Tw/Tc/Tr/Ta of HAProxy's ``option httplog``, which follow the time, frontend and server."""

_SECONDS = re.compile(r'\d{1,5}\.\d+|"\d{1,5}\.\d{3}"')
_WITH_UNIT = re.compile(r"\d+(\.\d+)?(ns|us|µs|ms|s)")

_Getter = Callable[[Sequence[re.Match[str]]], list[str]]
"""Returns the cells of a field for the matches of some lines."""


def is_access_line(line: str) -> bool:
    """Return whether a line has the timestamp and the quote of an access log, even if it is no valid request."""
    return _START.search(line) is not None


class AccessLog(FileRecords):
    """The requests of an access log. Other lines are counted as skipped."""

    is_log = is_http = True

    def __init__(self, text: Text, wanted: Mapping[str, Any]) -> None:
        super().__init__(text)
        self._first = [it for it in map(_LINE.search, text.head) if it]
        is_envoy = 2 * sum(bool(_ENVOY.match(it[4])) and "/" not in it[1] for it in self._first) > len(self._first)
        fields = {"time": _group(1), "method": _group(2), "url": _group(3), "path": _paths}
        further = _envoy_fields() if is_envoy else _common_fields([it[4] for it in self._first])
        is_haproxy = 2 * sum(bool(_HAPROXY.match(line.string, line.end(1))) for line in self._first) > len(self._first)
        if is_haproxy:
            further = {name: _haproxy_timer(name) for name in _HAPROXY.groupindex} | further
        fields |= {name: getter for name, getter in further.items() if name not in fields}
        self.header, self._getters = list(fields), list(fields.values())
        # The fields of every such line are not up for detection, whatever key=value fields follow them.
        fixed = {role: it for role, it in (("time", 0), ("kind", 1), ("key", 2)) if wanted[role] == AUTO}
        samples = [self.sample(it) for it in range(len(fields))]
        self.positions = find_columns(self.header, {**wanted, **fixed}, f" of {self.name}", samples)
        if wanted["cost"] == AUTO and UNNAMED_INTEGER in fields:
            self.positions.setdefault("cost", self.header.index(UNNAMED_INTEGER))
        cost = self.header[self.positions["cost"]] if "cost" in self.positions else None
        self.cost_unit = "ms" if (is_envoy or is_haproxy) and cost in ("duration", "upstream_service_time") else None
        if wanted["cost"] == AUTO and cost == "request_time":
            self.other_costs = [
                name
                for name, cells in zip(self.header, samples, strict=True)
                if name.startswith("field") and 2 * sum(bool(_SECONDS.fullmatch(cell)) for cell in cells) > len(cells)
            ]

    def batches(self) -> Iterator[Batch]:
        for numbers, lines in self.text.blocks():
            every = list(map(_LINE.search, lines))
            found, places = list(filter(None, every)), list(numbers)
            if len(found) < len(every):
                places = [number for number, it in zip(numbers, every, strict=True) if it]
                for number, line, match in zip(numbers, lines, every, strict=True):
                    if not match and line.strip():
                        self.skip(number, line)
            yield Batch(places, {role: self._getters[it](found) for role, it in self.positions.items()})

    def sample(self, position: int) -> Column:
        return self._getters[position](self._first)


def _group(number: int) -> _Getter:
    return lambda found: [it[number] for it in found]


def _paths(found: Sequence[re.Match[str]]) -> list[str]:
    return [it[3].partition("?")[0] for it in found]


def _addresses(found: Sequence[re.Match[str]]) -> list[str]:
    """Return the client's address, which the identity and the user's name follow."""
    return [(it.string[: it.start()].split()[-3:] or ["-"])[0] for it in found]


def _hosts(found: Sequence[re.Match[str]]) -> list[str]:
    """Return the virtual host that precedes the address in Apache's ``vhost_combined``."""
    return [words[-4] if len(words := it.string[: it.start()].split()) > 3 else "-" for it in found]


def _in_rest(pattern: re.Pattern[str], group: int | str = 1) -> _Getter:
    """Return a getter for a group of a pattern that matches the text after the request line."""
    return lambda found: [(match[group] or "-").strip('"') if (match := pattern.match(it[4])) else "-" for it in found]


def _haproxy_timer(name: str) -> _Getter:
    return lambda found: [match[name] if (match := _HAPROXY.match(line.string, line.end(1))) else "-" for line in found]


def _envoy_fields() -> dict[str, _Getter]:
    return {name: _in_rest(_ENVOY, name) for name in _ENVOY.groupindex}


def _common_fields(rests: Sequence[str]) -> dict[str, _Getter]:
    """Return the fields of the common and combined formats, and those that these lines have in addition."""
    rows = [_FIELD.findall(it[:10_000].rstrip())[:60] for it in rests]
    fields: dict[str, _Getter] = {"address": _addresses, "host": _hosts}
    for index, name in enumerate(_positional_names(rows)):
        if name:
            fields[name] = _in_rest(re.compile(rf"(?:{_SKIPPED_FIELD}){{{index}}}+\s*+({_VALUE})"))
    for name, _ in Counter(name for row in rows for name, _ in row if name).most_common(60):
        key = re.escape(name)
        fields[name] = _in_rest(re.compile(rf"(?:(?!\s*+{key}=){_SKIPPED_FIELD})*+\s*+{key}=({_VALUE})"))
    return fields


def _positional_names(rows: Sequence[Sequence[tuple[str, str]]]) -> list[str]:
    """Return a name for each field after the request line, judged by most lines. It is empty for key=value fields."""
    width = Counter(map(len, rows)).most_common(1)[0][0] if rows else 0
    columns = list(zip(*(row for row in rows if len(row) == width), strict=True))

    def mostly(index: int, fits: Callable[[str], Any]) -> bool:
        values = [value for name, value in columns[index] if not name and value != "-"]
        return 2 * sum(bool(fits(it)) for it in values) > len(values)

    is_combined = width >= 4 and all(mostly(it, lambda value: value[0] == '"') for it in (2, 3))
    names = ["status", "bytes", "referer", "user_agent"][: min(width, 4 if is_combined else 2)]
    unnamed = [index for index in range(len(names), width) if not columns[index][0][0]]
    names += [f"field{index + 1}" if index in unnamed else "" for index in range(len(names), width)]
    for name, pattern in (("request_time", _SECONDS), ("duration", _WITH_UNIT)):
        if fitting := [it for it in unnamed if mostly(it, pattern.fullmatch)]:
            names[fitting[0]] = name
    if [it for it in unnamed if mostly(it, str.isdigit)] == [width - 1]:  # two are the sizes of Apache's combinedio
        names[-1] = UNNAMED_INTEGER
    return names
