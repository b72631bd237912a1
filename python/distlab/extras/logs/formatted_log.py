"""Reads a log by its format string: the user's, or that of an AWS load balancer."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from ..._core import LogParser
from ...traffic.columns import AUTO, find_columns, matches
from ...traffic.records import Batch
from ...traffic.times import UNITS
from .file_records import FileRecords
from .format_strings import URL_NAMES, LogFormat, Variable, has_date, log_format_of
from .postgres import is_postgres_log, merged_queries, query_columns
from .text import Text

__all__ = ["FormattedLog", "aws_format"]

_AWS_LINE = re.compile(r"(\w+ )?\d{4}-\d\d-\d\dT\S+ \S+ \S+ \S+ (?:-?[\d.]+ ){3}(?:\S+ ){4}\"")
_AWS_TIMERS = ("request_processing_time", "target_processing_time", "response_processing_time")
_AWS = f'$time $elb $address $target ${" $".join(_AWS_TIMERS)} $status $target_status $bytes_received $bytes "$request"'
_ALB = (
    ' "$user_agent" $ssl_cipher $ssl_protocol $target_group_arn "$trace_id" "$domain_name" "$chosen_cert_arn"'
    " $matched_rule_priority $request_creation_time "
)
_PREFIX = re.compile(
    r"(?:<\d+>)?(?:\w{3} +\d+ [\d:]{8}|\d{4}-\S+) (?:\S+ )?\S+(: )|\d{4}-\S+ std(?:out|err)( F )|[\w.-]+ +(\| )"
)
"""Matches what syslog, Kubernetes and Docker Compose put before a line. The last group ends it."""

_SYNONYMS = {"address": "remote_addr", "bytes": "body_bytes_sent", "referer": "http_referer"}
_SYNONYMS |= {"user_agent": "http_user_agent", "url": "request_uri", "method": "request_method"}
_SYNONYMS |= {"backend_processing_time": "target_processing_time"}


class FormattedLog(FileRecords):
    """The lines that match a format. Other lines are counted as skipped."""

    is_log = is_http = True

    def __init__(self, text: Text, wanted: Mapping[str, Any], log_format: LogFormat) -> None:
        super().__init__(text)
        self._format, self.format = _with_prefix(log_format, text.head), log_format.name
        if not any(map(str.strip, text.head)):
            raise text.error(1, "the file has no requests")
        if not _count(self._format, text.head):
            raise self._mismatch()
        self._columns = _columns(self._format.variables)
        self.header, self._parts = list(self._columns), list(self._columns.values())
        variables = {name: self._format.variables[index] for name, (_, index) in self._columns.items()}
        self.units = {name: variable.unit for name, variable in variables.items() if variable.unit}
        usual = self._usual(variables)
        chosen = {role: usual.get(role, AUTO) if name == AUTO else self._own(name) for role, name in wanted.items()}
        self.positions = find_columns(self.header, chosen, f" of {self.name}", self.samples)
        time = variables[self.header[self.positions["time"]]]
        self.logged_at = time.logged_at
        self.is_postgres = is_postgres_log(self.text.head)
        if has_date(time) and not re.fullmatch(r"%s\.?(%\df)?", time.strftime or ""):
            self.date_format = time.strftime
        if set(_AWS_TIMERS) <= self.units.keys():
            self.durations = [self.header.index(name) for name in _AWS_TIMERS]

    def parser(self, positions: Sequence[int]) -> LogParser:
        return _parser(self._format, [self._parts[position] for position in positions])

    def batches(self) -> Iterator[Batch]:
        if not (further := query_columns(self._format.variables, self.text.head)):
            return super().batches()
        self._parts += [part for part in further.values() if part not in self._parts]
        roles = self.positions | {role: self._parts.index(part) for role, part in further.items()}
        return merged_queries(self, roles, self._parsed(self.text.blocks(), roles))

    def _own(self, name: Any) -> Any:
        """Return this format's name for a column that the user named."""
        if not isinstance(name, str) or name in self._columns:
            return name
        return _SYNONYMS[name] if _SYNONYMS.get(name) in self._columns else name.removeprefix("$")

    def _usual(self, variables: Mapping[str, Variable]) -> dict[str, str | None]:
        """Return the column for each role that the format settles."""
        usual: dict[str, str | None] = {"client": None}
        if times := [name for name, variable in variables.items() if has_date(variable)]:
            usual["time"] = max(
                times, key=lambda name: (variables[name].logged_at == "start", "f" in (variables[name].strftime or ""))
            )
        if urls := [name for name in URL_NAMES if name in variables]:
            usual["key"] = urls[0]
        timers = [name for name in self.units if self.samples[self.header.index(name)].are_present().any()]
        if _AWS_TIMERS[1] in timers:
            usual["cost"] = _AWS_TIMERS[1]
        elif fitting := matches(timers, "cost", AUTO):
            usual["cost"] = timers[fitting[0]]
        return usual

    def _mismatch(self) -> Exception:
        """Return an error that names the first variable at which the first lines differ from the format."""
        variables, head = self._format.variables, self.text.head
        number, line = next((number, line.strip()) for number, line in enumerate(head, 1) if line.strip())
        where = "at its end"
        for count, variable in enumerate(variables, 1):
            if not _count(self._format._replace(variables=[*variables[:count], Variable("")]), [line]):
                where = f"at {variable.name!a}"
                break
        problem = f"none of the first lines matches log_format, and this one differs {where}: {line[:200]!a}"
        return self.text.error(number, problem, value=line)


def _columns(variables: Sequence[Variable]) -> dict[str, tuple[str, int]]:
    """Return the part and the index of the variable for each column, by a unique name."""
    columns: dict[str, tuple[str, int]] = {}
    for index, variable in enumerate(variables):
        # Of durations with one name, the most exact one keeps it.
        scales = [UNITS[other.unit] for other in variables if other.unit and other.name == variable.name]
        is_coarser = variable.unit is not None and UNITS[variable.unit] > min(scales)
        if variable.shape == "request":
            columns |= {part: (part, index) for part in ("method", "url", "path")}
        elif variable.name:
            name = f"{variable.name}{index + 1}" if is_coarser or variable.name in columns else variable.name
            columns[name] = ("whole", index)
    if urls := [name for name in URL_NAMES if name in columns]:
        columns.setdefault("path", ("path", columns[urls[0]][1]))
    return columns


def _parser(log_format: LogFormat, columns: Sequence[tuple[str, int]]) -> LogParser:
    variables = [
        (variable.shape, len((variable.strftime or "%s").replace("%c", "%a %b %e %T %Y").split()), variable.literal)
        for variable in log_format.variables
    ]
    return LogParser.template(log_format.prefix, variables, columns)


def _count(log_format: LogFormat, lines: Sequence[str]) -> int:
    """Return the number of lines that match a format."""
    return len(_parser(log_format, []).parse("".join(lines), 1)[0])


def _with_prefix(log_format: LogFormat, head: Sequence[str]) -> LogFormat:
    """Return the format with a variable for the prefix that a collector of logs has added, if there is one."""
    if (match := next(filter(None, map(_PREFIX.match, head)), None)) is None:
        return log_format
    prefix = Variable("", literal=match[match.lastindex or 0] + log_format.prefix)
    longer = log_format._replace(prefix="", variables=[prefix, *log_format.variables])
    return longer if _count(longer, head) >= _count(log_format, head) else log_format


def aws_format(head: Sequence[str]) -> LogFormat | None:
    """Return the format of an AWS load balancer, if one of the first lines has it."""
    if (match := next(filter(None, map(_AWS_LINE.match, head[:10])), None)) is None:
        return None

    def translated(product: str, text: str, logged_at: str) -> LogFormat:
        times = {"time": logged_at, "request_creation_time": "start"}
        known = {name: Variable(name, "time", logged_at=moment) for name, moment in times.items()}
        known |= {name: Variable(name, "number", "s") for name in _AWS_TIMERS}
        variables = [
            known.get(variable.name, variable)._replace(literal=variable.literal)
            for variable in log_format_of(text + "$further_fields").variables  # AWS keeps adding fields at the end
        ]
        return LogFormat(f"AWS {product} Load Balancer", "", variables)

    if not match[1]:
        return translated("Classic", _AWS, "start")
    early, current = (translated("Application", f"$type {_AWS}{rest}", "end") for rest in ("", _ALB))
    return current if 2 * _count(current, head) > _count(early, head) else early
