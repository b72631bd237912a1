"""Collects the steps of hosts as their programs see them: payloads and connections, and not the segments of TCP."""

from __future__ import annotations

import re
import sys
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from .... import units
from ....cluster.run_view import RunDriver, RunView
from ....cluster.steps import Record, records_of
from ....experiments.stories.differences import TEXT, differences
from ....experiments.stories.recording import Row, evicted_rows, rows_of
from ....experiments.stories.story_steps import Step

if TYPE_CHECKING:
    from ..host import Site

__all__ = ["HostObserver", "recorded_steps"]

HEAD_BYTES, TAIL_BYTES = 48, 32
"""The numbers of bytes that are shown from both ends of a long payload."""

REACTION_NS = units.SECOND // 5
"""A host that wakes up within this time after an input probably reacts to it, after a sync, a sleep or a lag."""

_HTTP = re.compile(rb"([A-Z]+ \S+ HTTP/1\.[01]|HTTP/1\.[01] [^\r]*)\r\n.*?\r\n\r\n(.*)", re.DOTALL)

_SEGMENTS = {
    "fin": ("close", "the end of the stream"),
    "fin_ack": ("close", "the end of the stream"),
    "rst": ("reset", "a connection reset"),
    "rst_ack": ("refusal", "a refusal of its connection to port {source[port]}"),
    "syn": ("handshake", "a connection request for port {destination[port]}"),
    "syn_ack": ("handshake", "the acceptance of its connection to port {source[port]}"),
    "accepted": ("connection", "a connection on port {destination[port]}"),
}
"""The label and the text of each kind of segment without data. ``accepted`` is the last one of a handshake."""


class HostObserver:
    """Collects the steps of hosts up to a time, and the origin of each unhandled exception of the whole run.

    It keeps only the ``id`` of an exception: a reference would keep the program's sockets alive, and change the run.
    """

    def __init__(self, driver: RunDriver, site: Site, end_ns: int) -> None:
        self.site = site
        self.origins: dict[int, tuple[int, Step | None]] = {}  # the time and step of each exception
        self._last_input: dict[str, Step] = {}
        self._reported = len(site.errors)
        self._in_tasks = {id(error) for _, error in site.unhandled()}
        self._segments: set[tuple[object, ...]] = set()
        self._connecting: set[str] = set()  # the routes whose handshake has begun
        self.origins.update(dict.fromkeys(() if driver.now_ns else self._in_tasks, (0, None)))
        self.driver, self._end_ns, self._status = driver, end_ns, driver.present().status
        self.steps: list[Step] = []
        self._states = {name: self._status(name) if driver.is_up(name) else {} for name in driver.names}
        self._latest: dict[str, Step] = {}
        self._senders: dict[int | None, Step | None] = {}  # by the id of a packet
        self._rows = evicted_rows(driver) + len(driver.trace_from(0)["kind"])
        driver.take_inputs()
        self()

    def __call__(self) -> None:
        """Add the steps of the event that has just happened."""
        now_ns, site, inputs = self.driver.now_ns, self.site, self.driver.take_inputs()
        if now_ns <= self._end_ns:
            self._add_event(inputs)
        unhandled = site.unhandled()
        for host, error in unhandled[self._reported :]:
            if id(error) not in self._in_tasks:
                self.origins[id(error)] = now_ns, self._latest.get(host)
        self._reported = len(site.errors)
        self._in_tasks = {id(error) for _, error in unhandled[self._reported :]}

    def _add_event(self, inputs: list[dict[str, Any]]) -> None:
        evicted = evicted_rows(self.driver)
        rows = list(rows_of(self.driver, max(self._rows - evicted, 0)))
        records = records_of(self.driver.handler_calls(self._rows, sys.maxsize) if inputs else ())
        calls = [record for record in records if record.trigger != "release"]
        for handled, record in zip(inputs, calls[-len(inputs) :], strict=False):
            self._add(handled, record)
        self._rows = max(self._rows, evicted) + len(rows)
        for row in rows:
            self._attribute(row)

    def _add(self, handled: Mapping[str, Any], record: Record) -> None:
        node = handled["node"]
        step = self._latest[node] = Step(record.time, node, *self._describe(handled), position=self._rows)
        self.steps.append(step)
        if step.kind == "message":
            step.sender, step.sent_in = handled["sender"], self._senders.get(record.input)
        if self.driver.is_up(node):
            before, self._states[node] = self._states.get(node, {}), self._status(node)
            step.changes = tuple(differences(before, self._states[node]))
        if step.kind == "request" or step.label in ("data", "datagram", "reset", "refusal"):
            self._last_input[step.node] = step
        elif step.kind == "timer" and (last := self._last_input.get(step.node)) is not None:
            step.sent_in = last if step.time_ns - last.time_ns < REACTION_NS else None

    def _describe(self, handled: Mapping[str, Any]) -> tuple[str, str, str]:
        kind, content = handled["kind"], handled["content"]
        if kind == "timer" or (kind == "message" and not isinstance(content, dict)):  # execute, or the end of a sync
            return "timer", "wake", ""
        if kind != "message":
            return kind, handled["label"], "" if kind == "start" else TEXT.repr(content)
        ((protocol, packet),) = content.items()
        if protocol == "tcp":
            return kind, *self._segment(*packet)
        if protocol == "datagram":
            return kind, "datagram", _payload(packet["bytes"])
        return kind, "refusal", f"a refusal of its datagram to port {packet['route']['source']['port']}"

    def _segment(self, kind: str, route: Mapping[str, Any], segment: Mapping[str, Any]) -> tuple[str, str]:
        """Return the label and the text of a TCP segment."""
        connection = str(route)
        if kind == "syn":
            self._connecting.add(connection)
        elif connection in self._connecting:
            self._connecting.remove(connection)
            kind = "accepted" if kind == "ack" else kind
        if isinstance(segment["payload"], dict):
            part = segment["payload"]["part"]
            data = part["of"]["bytes"][part["from"] : part["to"]]
            key = connection, segment["seq"], len(data)
            label = "retransmission" if key in self._segments else "data"
            self._segments.add(key)
            return label, _payload(data)
        label, text = _SEGMENTS.get(kind, ("acknowledgement", "an acknowledgement"))
        return label, text.format_map(route)

    def _attribute(self, row: Row) -> None:
        """Attribute a packet or response to its host's latest step, or after a handshake to the one that began it."""
        if (step := self._latest.get(row.node)) is None:
            return
        if row.kind in ("send", "duplicate"):
            self._senders[row.id] = step.sent_in if step.label == "handshake" else step
        elif row.kind in ("call", "reply"):
            step.ops.append(row.id)
            step.replies += [_response(self.driver.operation(row.id))] if row.kind == "reply" else []


def _payload(data: bytes) -> str:
    """Format a payload. The headers of an HTTP message would hide its body, and are left out."""
    if (message := _HTTP.match(data)) is None:
        return _both_ends(data)
    return f"{_both_ends(message[1])} ..." + (f" {_both_ends(message[2])}" if message[2] else "")


def _both_ends(data: bytes) -> str:
    if len(data) <= HEAD_BYTES + TAIL_BYTES + 20:
        return repr(data)
    return f"{data[:HEAD_BYTES]!r} ... {data[-TAIL_BYTES:]!r} ({len(data):,} bytes)"


def _response(op: Mapping[str, Any]) -> str:
    call = TEXT.repr(op["call"])
    if op["outcome"] == "info":
        waited = units.number_text(units.seconds(op["replied_ns"] - op["called_ns"]), 3)
        return f"info (outcome unknown) to {call} after {waited} s"
    has_result = op["result"] is not None or (op["kind"], op["outcome"]) == ("read", "ok")
    return f"{op['outcome']}{' ' + TEXT.repr(op['result']) if has_result else ''} to {call}"


def recorded_steps(view: RunView, end_ns: int) -> list[Step]:
    """Return the requests and responses up to a time, which are known without observing the run."""
    steps = []
    for op in view.operations():
        node, label = op["node"], str(op["kind"])
        steps.append(Step(op["called_ns"], node, "request", label, TEXT.repr(op["call"]), ops=[op["id"]]))
        if op["replied_ns"] is not None:
            steps.append(Step(op["replied_ns"], node, "response", label, "", replies=[_response(op)], ops=[op["id"]]))
    return [step for step in steps if step.time_ns <= end_ns]
