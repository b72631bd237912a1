"""Builds a request's tree of spans, as in distributed tracing, and finds its critical path.

Each time is that of a logged milestone or of a fault, in nanoseconds.
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cache
from typing import TYPE_CHECKING, Any, NamedTuple

from ... import units
from ...cluster.faults.fault_spans import fault_spans
from ...errors import ParameterError
from ...measure.breakdown import INSIDE, LOST, NETWORK, RETRIES, WAITING, WORK
from ...measure.causes import Owner, causes_during
from ..load_balancer import LoadBalancer
from ..load_balancer.client import reply_fields
from .milestones import NO_OPERATION, Call, RequestLog, Stage, calls_in
from .records import ALWAYS, Window
from .tries import CALLING, HELD_WORK, Change, Tries, Way

if TYPE_CHECKING:
    from ..._core import Causes
    from .cluster import System

MAX_DEPTH = 100
"""The depth of calls from which a span is not divided."""

_OUTCOMES = {"ok": "", "fail": "failed", "info": "unknown outcome", None: "no response"}


class Segment(NamedTuple):
    """A stretch of a span: an activity of a part, or the wait for a child."""

    start: int
    end: int
    part: str
    use: str | Span


class _LoggedCall(NamedTuple):
    """A call with the operation under which the log has it, and its position among the calls of that one."""

    parent: int
    position: int
    id: int
    call: Call


@dataclass(eq=False)
class Span:
    """A request to a part, or one try of it. Its segments have no gaps."""

    part: str
    label: str
    start: int
    op: dict[str, Any] | None = None
    """The operation; None for a try."""
    remark: str = ""
    problem: str = ""
    segments: list[Segment] = field(default_factory=list)
    children: list[Span] = field(default_factory=list)

    @property
    def end(self) -> int:
        return self.segments[-1].end if self.segments else self.start

    def extend(self, until: int, use: str | Span, part: str | None = None) -> None:
        """Add a segment, unless the span already lasts that long."""
        if until > self.end:
            self.segments.append(Segment(self.end, until, part or self.part, use))

    def limit_work(self, work: int) -> None:
        """Count all but this much of the span's work as the wait for a core. In truth, the two alternate."""
        segments, self.segments = self.segments, []
        for segment in segments:
            if segment.use == WORK:
                self.extend(end := min(segment.start + work, segment.end), WORK)
                self.extend(segment.end, WAITING)
                work -= end - segment.start
            else:
                self.segments.append(segment)

    def critical_path(self, start: int, end: int) -> Iterator[tuple[Span, Segment]]:
        """Yield the activities that the span has waited for between two times, each with its own span."""
        for segment in self.segments:
            if (low := max(segment.start, start)) >= (high := min(segment.end, end)):
                continue
            if isinstance(segment.use, Span):
                yield from segment.use.critical_path(low, high)
            else:
                yield self, Segment(low, high, segment.part, segment.use)


class Spans:
    """Builds the spans of the requests in a window, as they were at ``now_ns``. The system must not run meanwhile."""

    def __init__(
        self, system: System, window: Window = ALWAYS, causes: Causes | None = None, now_ns: int | None = None
    ) -> None:
        self._system, self._now = system, system._world.now if now_ns is None else now_ns
        self.log = RequestLog(system, self._now)
        self._names: list[str] = system._world.names
        self._hosts = [system._host_of(name) for name in self._names]
        self._parts = {name: system[name] for name in system.parts}
        self._pools = {
            name: system[name]._world._ids for name in system.parts if isinstance(system[name], LoadBalancer)
        }
        self._faults = defaultdict[tuple[str, str], list[tuple[int, int]]](list)  # by the kind and the node
        for fault in fault_spans(system._world.fault_log()):
            if fault.kind in ("crash", "wipe", "pause", "clock_freeze") and fault.begin <= self._now:
                periods = self._faults["crash" if fault.kind == "wipe" else fault.kind, fault.fields["node"]]
                periods.append((fault.begin, int(min(fault.end, self._now + 1))))
        self._window = window[0], window[1] or self._now + 1
        self._origins = cache(lambda part: self._parts[part]._view.origins())
        self._logged: dict[tuple[str, int], dict[Owner, _LoggedCall]] = {}
        callers = [name for name in system.parts if name not in self._pools and system._callees[name]]
        self.has_orphans = any(self._calls_by(name, NO_OPERATION) for name in callers)
        """Whether a node's call has no logged operation."""
        self.causes = causes
        """The recorded steps, if they were given or needed."""
        if (
            causes is None
            and system._trace_level == "full"
            and (self.has_orphans or any(map(self._has_calls, callers)))
        ):
            with suppress(ParameterError):
                self.causes = causes_during(system, *self._window, "calls")

    def _has_calls(self, part: str) -> bool:
        """Return whether an operation of a part has called another part in the window."""
        numbers = self._parts[part]._world.select_outcomes(self._window)["number"]
        first, count = 0, 1
        while batch := numbers[first : first + count].tolist():  # the first operation nearly always tells
            self.log.read(part, batch)
            if any(self._calls_by(part, number) for number in batch):
                return True
            first, count = first + count, 8 * count
        return False

    def _calls_by(self, part: str, number: int) -> dict[Owner, _LoggedCall]:
        """Return the calls in the window that the log has for an operation, by their callees' operations."""
        if (part, number) not in self._logged:
            calls, (start, end) = calls_in(self.log.of(part, number)), self._window
            self._logged[part, number] = {
                (self.log.parts[call.callee], -1 if call.op is None else call.op): _LoggedCall(
                    number, position, id, call
                )
                for position, (id, call) in enumerate(calls.items())
                if start <= call.made < end
            }
        return self._logged[part, number]

    def _served(self, part: str, number: int) -> dict[int, Call]:
        """Return the calls of users' nodes that serve an operation, by their ids, if there is a full trace.

        The log has only the operation of a handler's input, and none for a timer or a message.
        """
        found = []
        for callee, op in self.causes.calls_for(self.causes.owner(part, number)) if self.causes is not None else ():
            caller, parent = (int(self._origins(callee)[column][op]) for column in ("caller", "parent"))
            if self._hosts[caller].partition(".")[0] == part:
                found.append(self._calls_by(part, NO_OPERATION if parent < 0 else parent).get((callee, op)))
        return {logged.id: logged.call for logged in sorted(filter(None, found))}

    def of(self, part: str, number: int, depth: int = 0) -> Span:
        """Return the span of a part's operation. Without a response it lasts until now."""
        op: Any = self._system._world.op(number, self._parts[part]._world._index)
        if op["replied_ns"] is None or op["replied_ns"] > self._now:
            op = op | dict.fromkeys(("replied_ns", "reply", "outcome"))
        label = part if self._system._has_clients(self._parts[part]) else f"{part}.{op['node']}"
        span = Span(part, label, op["called_ns"], op, problem=_OUTCOMES[op["outcome"]])
        end = self._now if op["replied_ns"] is None else op["replied_ns"]
        if depth >= MAX_DEPTH:
            span.extend(end, INSIDE)
        elif part in self._pools:
            self._add_tries(span, op, end, depth)
        else:
            self._add_calls(span, op, end, depth)
        return span

    def _children(self, calls: Iterable[Call], depth: int) -> dict[Call, Span]:
        """Return the span of each call that has reached its callee."""
        return {call: self.of(self.log.parts[call.callee], call.op, depth + 1) for call in calls if call.op is not None}

    def _add_calls(self, span: Span, op: dict[str, Any], end: int, depth: int) -> None:
        """Divide a request to a store or to users' nodes, which log only their calls and their pauses."""
        rows, host = self.log.of(span.part, op["id"]), self._system._host_of(f"{span.part}.{op['node']}")
        calls = sorted((self._served(span.part, op["id"]) | calls_in(rows)).values(), key=lambda call: call.made)
        children = self._children(calls, depth)
        span.children = list(children.values())
        if op["replied_ns"] is None:
            paused = [begin for begin, resumed in self._faults["pause", host] if resumed > self._now]
        else:
            paused = [row.time for row in rows if row.stage == Stage.REPLIED]
            calls = [call for call in calls if call.ended is not None and call.ended <= end]
        self._await(span, calls, children, min([end, *paused]), INSIDE)
        span.extend(end, WAITING, host.partition(".")[0])

    def _add_tries(self, span: Span, op: dict[str, Any], end: int, depth: int) -> None:
        """Divide a request to a pool. The time before its deciding try counts as retries."""
        tries = Tries(self.log.of(span.part, op["id"]), self._pools[span.part])
        error = reply_fields(op["reply"]).get("error", "")
        span.problem = span.problem if error in ("", "reset", "error") else error.replace("_", " ")
        span.remark = f"{tries.count} tries" if tries.count > 1 else ""
        deciding = None if error == "circuit_open" else tries.deciding(end)
        # A first try is late if its client is paused or busy, and never sent if the circuit is open.
        host = self._system._host_of(f"{span.part}.{op['node']}")
        span.extend(min([end, *(way.there[0].time for way in tries.ways)]), WAITING, host.partition(".")[0])
        for way in tries.ways:
            server = "queue" if way.server is None else self._names[way.server].partition(".")[2]
            child = Span(span.part, f"try {way.attempt}: {server}" if tries.count > 1 else server, way.there[0].time)
            span.children.append(child)
            self._divide_way(child, way, end if way is deciding else None, depth)
            child.problem = self._problem(child, way, tries.count)
            if way is deciding:
                child.problem = span.problem if child.problem or error == "error" else ""
                span.extend(child.start, RETRIES)
                span.extend(end, child)
        span.extend(end, RETRIES)

    def _problem(self, span: Span, way: Way, count: int) -> str:
        """Return what has gone wrong on a way, which need not have mattered to its request."""
        settings = self._parts[span.part]._settings
        if way.stage <= Stage.FORWARDED:
            return "not served"
        if way.has_expired or span.end - span.start > (settings.timeout or math.inf) * units.SECOND:
            return "timeout"
        if way.stage != Stage.ENDED:
            return "unfinished"
        is_repeated = way.attempt < count and settings.retry is not None and settings.retry.hedge is None
        return "retried" if way.is_retried or is_repeated else ""

    def _divide_way(self, span: Span, way: Way, end: int | None, depth: int) -> None:
        """Fill the span of a way. That of the deciding one ends with its request, at ``end``."""
        children = self._children(way.calls, depth)
        span.children = list(children.values())
        span.remark = {True: "hit", False: "miss", None: ""}[way.is_hit]
        if way.is_hit is False and self._parts[span.part]._settings.coalesce and way.stage == Stage.ENDED:
            span.remark = "miss" if way.calls else "coalesced miss"
        there = way.there if way.back and not way.has_expired else _with_loss(way.there)
        back = way.back if way.answered is not None else _with_loss(way.back)
        if end is None and way.has_expired:  # its server works on
            back = []
        changes = [*(change for change in there if not back or change.time <= back[0].time), *back]
        if end is None:
            end = way.answered if back and way.answered is not None else self._last_time(changes[-1])
        for change, until in zip(changes, [*(change.time for change in changes[1:]), end], strict=True):
            self._add_activity(span, change, min(until, end), way.calls, children)
        if way.work is not None:
            span.limit_work(way.work)

    def _last_time(self, change: Change) -> int:
        """Return the time up to which a way is known to have gone on after its last change."""
        return change.time if change.use == LOST else self._crash(change, self._now)

    def _crash(self, change: Change, until: int) -> int:
        """Return the time of the first crash that has ended an activity at a node, or else ``until``."""
        crashes = self._faults["crash", self._hosts[change.node]] if change.use not in (NETWORK, LOST) else ()
        return min([until, *(begin for begin, _ in crashes if begin > change.time)])

    def _add_activity(
        self, span: Span, change: Change, until: int, calls: Sequence[Call], children: Mapping[Call, Span]
    ) -> None:
        """Extend a span with an activity, and with the faults that have stopped it."""
        host, end = self._hosts[change.node], self._crash(change, until)
        if change.use == CALLING:
            self._await(span, [call for call in calls if call.is_awaited], children, end, WAITING)
        elif change.use in (WORK, HELD_WORK):
            # A timer runs on in a pause, so that delays the work only once it is due.
            pauses = self._faults["pause", host] if change.use == HELD_WORK else ()
            halts = [period for period in pauses if period[0] <= change.time] + self._faults["clock_freeze", host]
            for begin, resumed in sorted(halts):
                span.extend(min(begin, end), WORK)
                span.extend(min(resumed, end), WAITING)
            span.extend(end, WORK)
        else:  # the client through which a part calls belongs to that part
            span.extend(end, change.use, host.partition(".")[0] if change.use == WAITING else None)
        span.extend(until, LOST)

    def _await(self, span: Span, calls: Sequence[Call], children: Mapping[Call, Span], end: int, idle: str) -> None:
        """Extend a span to ``end`` with the calls that its node has waited for, and the gaps between them."""
        for call in _awaited(calls):
            callee, child = self.log.parts[call.callee], children.get(call)
            ended = min(end, end if call.ended is None else call.ended)
            returned = ended if call.result_held is None else min(call.result_held, ended)
            span.extend(min(call.sent, returned), idle)
            arrived = call.held if call.held is not None else child.start if child else None
            if arrived is not None:
                span.extend(min(arrived, returned), NETWORK, callee)
                host = self._hosts[call.callee].partition(".")[0]
                span.extend(
                    min(child.start if child else self._crash(Change(arrived, WAITING, call.callee), end), returned),
                    WAITING,
                    host,
                )
            if child is not None:
                span.extend(min(child.end, returned), child)
            span.extend(returned, *((NETWORK, callee) if call.has_result else (LOST,)))
            span.extend(ended, WAITING)
        span.extend(end, idle)


def _with_loss(changes: list[Change]) -> list[Change]:
    """Return the changes of a way that has no next milestone: a message that was then in flight has not arrived."""
    return [*changes[:-1], changes[-1]._replace(use=LOST)] if changes and changes[-1].use == NETWORK else changes


def _awaited(calls: Sequence[Call]) -> list[Call]:
    """Return the calls that a node has waited for, in order: the last to end, the last before that, and so on."""
    chain: list[Call] = []
    for call in sorted(calls, key=lambda call: (math.inf if call.ended is None else call.ended, call.order))[::-1]:
        if not chain or (call.ended is not None and call.ended <= chain[-1].made):
            chain.append(call)
    return chain[::-1]
