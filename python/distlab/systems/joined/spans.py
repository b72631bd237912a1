"""Reconstructs a request as a tree of spans, as in distributed tracing, and finds its critical path.

A pool logs when a try passes the balancer, and when it arrives, starts and ends at a server. Two times are not logged,
and are estimated: when a client sends a further try, and when a server's own work ends if no call begins then. Both
only move the border between two adjacent segments. ``stalls`` finds the waits between the logged times. All times
are in nanoseconds.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from random import Random
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from ... import units
from ...cluster.workloads.breakdown import INSIDE, LOST, NETWORK, RETRIES, WAITING, WORK
from ...cluster.workloads.causes import Causes
from ...cluster.workloads.path import causes_during
from ...cluster.workloads.walks import legs_of
from ...distributions import Constant
from ...errors import ParameterError
from ..load_balancer import LoadBalancer
from ..load_balancer.client import reply_fields
from ..load_balancer.nodes import mean_of
from .records import ALWAYS, Integers, PoolLogs, Table, Window
from .stalls import Stall, Stalls

if TYPE_CHECKING:
    from .cluster import System

MAX_DEPTH = 100
"""The depth of calls from which a span is not divided."""

_MAX_HOPS = 5  # the longest way back of a result, as a multiple of the mean
_OUTCOMES = {"ok": "", "fail": "failed", "info": "unknown outcome", None: "no response"}


class Segment(NamedTuple):
    """A stretch of a span: an activity of a part, or the wait for a child."""

    start: int
    end: int
    part: str
    use: str | Span


@dataclass(eq=False)
class Span:
    """A request to a part, or one try of it. Its segments have no gaps."""

    part: str
    label: str
    start: int
    op: dict[str, Any] | None = None
    """The operation; None for a try."""
    node: str = ""
    """The full name of the node at which the operation was called."""
    remark: str = ""
    problem: str = ""
    is_remote: bool = False
    """Whether the call crossed the network before the span's start and after its end."""
    segments: list[Segment] = field(default_factory=list)
    children: list[Span] = field(default_factory=list)

    @property
    def end(self) -> int:
        return self.segments[-1].end if self.segments else self.start

    def extend(self, until: int, use: str | Span, part: str | None = None) -> None:
        """Add a segment, unless the span already lasts that long."""
        if until > self.end:
            self.segments.append(Segment(self.end, until, part or self.part, use))

    def critical_path(self, start: int, end: int) -> Iterator[tuple[Span, Segment]]:
        """Yield the activities that the span has waited for between two times, each with its own span."""
        for segment in self.segments:
            if (low := max(segment.start, start)) >= (high := min(segment.end, end)):
                continue
            if isinstance(segment.use, Span):
                yield from segment.use.critical_path(low, high)
            else:
                yield self, Segment(low, high, segment.part, segment.use)


@dataclass
class _Try:
    """A try at one server. A time of -1 is in the future, or was not logged because the server gave the try up."""

    number: int
    reached: int
    forwarded: int
    server: int
    balancer: int
    arrived: int = -1
    started: int = -1
    ended: int = -1
    calls: list[Span] = field(default_factory=list)

    def fit(self, call: Span) -> tuple[int, ...]:
        """Rank this try as the origin of a call, among those of its request at one server."""
        is_within = max(self.forwarded, self.started) <= call.start and not 0 <= self.ended < call.start
        follows = any(call.start in (other.start, other.end) for other in self.calls)
        is_idle = all(other.end <= call.start for other in self.calls)
        age = -self.started if self.started >= 0 else self.forwarded
        return is_within, self.ended == call.end, follows, self.started >= 0, is_idle, not self.calls, age


class Spans:
    """Builds the spans of the requests that begin and end within a window. The system must not run meanwhile."""

    def __init__(self, system: System, window: Window = ALWAYS, causes: Causes | None = None) -> None:
        self.causes, self.has_orphans = causes, False
        """The recorded steps, if they were given or needed; and whether the logs lack the parent of a node's call."""
        self.has_unknown_pauses = False
        """Whether a caller was paused during a call to a store, and the logs cannot say what that has cost."""
        self._system, self._now, self._names = system, system._world.now, system.parts
        parts = {name: system[name] for name in self._names}
        self._worlds = {name: part._world for name, part in parts.items()}
        pools = {name: part for name, part in parts.items() if isinstance(part, LoadBalancer)}
        window = _widened(window, list(pools.values()), system._world.node_load()["width_ns"])
        self._window = window
        self._pools = {name: PoolLogs(pool, window) for name, pool in pools.items()}
        self._remote = {name for name, part in parts.items() if not system._has_clients(part)}
        self._nodes = [node.split(".", 1) for node in system._world.names]
        part_of = np.array([parts[name]._part_index for name, _ in self._nodes])
        blocks, by_nodes, is_pool = [], [], np.array([name in pools for name, _ in self._nodes])
        for index, world in enumerate(self._worlds.values()):
            caller, parent, number = map(world.select_outcomes(window).get, ("caller", "parent", "number"))
            ops = np.flatnonzero((caller >= 0) & (parent >= 0))
            keys = parent[ops] * len(parts) + part_of[caller[ops]]
            blocks.append(np.column_stack([keys, np.full(len(ops), index), number[ops], caller[ops]]))
            ops = np.flatnonzero((caller >= 0) & ~is_pool[caller])
            by_nodes.append(np.column_stack([parent[ops], np.full(len(ops), index), number[ops], caller[ops]]))
        self._calls = Table([*blocks, self._recorded_calls(np.concatenate(by_nodes))])
        self._stalls = Stalls(system, self._pools)

    def _read_causes(self) -> None:
        """Read the recorded steps, if there is a full trace."""
        if self.causes is None:
            with suppress(ParameterError):
                self.causes = causes_during(self._system, self._window[0], self._window[1] or self._now, "calls")

    def _recorded_calls(self, calls: Integers) -> list[list[int]]:
        """Return the further parents of some calls by users' nodes, which only a full trace has."""
        self.has_orphans, found = bool((calls[:, 0] < 0).any()), []
        if len(calls):
            self._read_causes()
        if self.causes is None:
            return []
        numbers = {
            (name, self.causes.owner(name, number)): number
            for name in {self._nodes[caller][0] for caller in calls[:, 3].tolist()}
            for number in self._worlds[name].select_outcomes(self._window)["number"].tolist()
        }
        for logged, callee, child, caller in calls.tolist():
            part, served = self._nodes[caller][0], self.causes.callers.get((self._names[callee], child), ())
            for parent in sorted({numbers.get((part, owner), logged) for owner in served} - {logged}):
                found.append([parent * len(self._names) + self._names.index(part), callee, child, caller])
        return found

    def of(self, part: str, number: int, depth: int = 0) -> Span:
        """Return the span of a part's operation. Without a response it lasts until now."""
        world = self._worlds[part]
        op: Any = self._system._world.op(number, world._index)
        is_remote = part in self._remote
        node, problem = f"{part}.{op['node']}", _OUTCOMES[op["outcome"]]
        span = Span(part, node if is_remote else part, op["called_ns"], op, node, problem=problem, is_remote=is_remote)
        end = self._now if op["replied_ns"] is None else op["replied_ns"]
        rows = self._calls[number * len(self._names) + world._index] if depth < MAX_DEPTH else []
        calls = []
        for callee, child, caller in rows:
            calls.append((self._nodes[caller][1], self.of(self._names[callee], child, depth + 1)))
        calls.sort(key=lambda call: call[1].start)
        if part in self._pools and depth < MAX_DEPTH:
            self._add_tries(span, op, end, _tries(self._pools[part], number, calls))
        else:
            span.children = [call for _, call in calls]
            self._await(span, node, [call for call in span.children if call.end <= end], end, INSIDE)
        return span

    def _add_tries(self, span: Span, op: dict[str, Any], end: int, tries: list[_Try]) -> None:
        """Divide a request to a pool. The time before its deciding try counts as retries."""
        logs = self._pools[span.part]
        reply = reply_fields(op["reply"])
        error, count = reply.get("error", ""), reply.get("tries", tries[-1].number if tries else 1)
        span.problem = span.problem if error in ("", "reset", "error") else error.replace("_", " ")
        span.remark = f"{count} tries" if count > 1 else ""
        hop = 0
        for attempt in tries:
            server = logs.names[attempt.server] if attempt.server >= 0 else "queue"
            label = f"try {attempt.number}: {server}" if count > 1 else server
            is_first = attempt is tries[0] and attempt.number == 1
            start = span.start if is_first else max(attempt.reached - hop, span.start)
            span.children.append(child := Span(span.part, label, start))
            self._travel(child, attempt.reached, [span.node, span.node, self._node(span, attempt.balancer)])
            if is_first:  # further tries are taken to be as long on the network
                hop = sum(segment.end - segment.start for segment in child.segments if segment.use == NETWORK)
            self._divide_try(child, attempt, op["id"])
        retry = logs.settings.retry
        for child, attempt in zip(span.children, tries, strict=True):
            # Responses are not logged, but without hedging only a failure or a loss leads to another try.
            if attempt.number < count and not child.problem and retry is not None and retry.hedge is None:
                child.problem = "retried"
        deciding = _deciding(logs, tries, reply, end, hop)
        # A proxy may try to connect for long, and logs only the connections that it gets.
        waits = ("expired", "circuit_open", *(("refused", "no_server") if logs.settings.proxy else ()))
        rest = LOST if not reply or error == "timeout" else WAITING if error in waits else NETWORK
        if deciding is None or error == "circuit_open":  # of a success, only if its server's disk was wiped
            if "server" in reply or tries or count > 1:
                return span.extend(end, INSIDE if "server" in reply else RETRIES)
            balancers = [f"{span.part}.{name}" for name in logs.pool.balancers]
            return self._travel(span, end, [span.node, span.node, *balancers, span.node], rest)
        child, attempt = span.children[deciding], tries[deciding]
        balancer, server = self._node(span, attempt.balancer), self._node(span, attempt.server)
        route = [server, balancer, span.node] if attempt.arrived >= 0 else [balancer, server, balancer, span.node]
        self._travel(child, end, route, LOST if error == "reset" and attempt.ended < 0 else rest)
        child.problem = span.problem if child.problem or error == "error" else ""
        span.extend(min(child.start, end), RETRIES)
        return span.extend(end, child)

    def _node(self, span: Span, node: int) -> str:
        """Return the full name of a node of a span's pool."""
        return f"{span.part}.{self._pools[span.part].names[node]}"

    def _travel(
        self, span: Span, until: int, route: Sequence[str], use: str = NETWORK, part: str | None = None
    ) -> None:
        """Extend a span with the way of a message along a route, and with its waits at the receivers."""
        self._extend(span, until, use, self._stalls.on_the_way(span.end, until, route, arrives=use != LOST), part)

    def _extend(self, span: Span, until: int, use: str, stalls: Sequence[Stall], part: str | None = None) -> None:
        """Extend a span with an activity that is interrupted by waits."""
        for start, end, node in stalls:
            span.extend(start, use, part)
            span.extend(end, WAITING, self._stalls.part_of(node))
        span.extend(until, use, part)

    def _divide_try(self, span: Span, attempt: _Try, op: int) -> None:
        logs, calls = self._pools[span.part], attempt.calls
        span.children = calls
        span.extend(attempt.forwarded, WAITING)
        if attempt.arrived < 0:
            span.problem = "not served"
            return None
        node = self._node(span, attempt.server)
        self._travel(span, attempt.arrived, [self._node(span, attempt.balancer), node])
        span.extend(attempt.started, WAITING)
        end, server = self._now if attempt.ended < 0 else attempt.ended, logs.names[attempt.server]
        is_late = end - span.start > (logs.settings.timeout or np.inf) * units.SECOND
        span.problem = "timeout" if is_late else "unfinished" if attempt.ended < 0 else ""
        for time, is_hit, at in logs.lookups[op] if logs.settings.cache else ():
            if (time, at) == (attempt.started, attempt.server):
                span.remark = "hit" if is_hit else "miss"
        is_coalesced = span.remark == "miss" and logs.settings.coalesce and not calls
        is_lost = not (calls or is_coalesced or span.remark == "hit" or self._remote.isdisjoint(logs.settings.backends))
        if is_coalesced or is_lost:
            span.remark = "coalesced miss" if is_coalesced and attempt.ended >= 0 else span.remark
            work = mean_of(logs.settings.work[server]) * units.SECOND
        else:
            work = np.inf if span.remark == "hit" else self._fixed_work(logs, server)
        if logs.settings.logic is not None and attempt.ended >= 0:
            calls = self._without_stragglers(calls, end)
        first_call = calls[0].start if calls else end
        if calls and calls[0].is_remote and work == np.inf:  # the way there is taken to be as long as the way back
            first_call -= max(end - max(call.end for call in calls), 0)
        worked = attempt.started + round(min(work, first_call - attempt.started))
        self._extend(span, worked, WORK, self._stalls.halts(span.end, worked, [node], ("paused", "frozen")))
        return self._await(span, node, calls, end, LOST if is_lost else WAITING)

    def _without_stragglers(self, calls: list[Span], end: int) -> list[Span]:
        """Leave out the calls that outlast a try, if the result of another has ended it, as with ``request.first``."""

        def is_last(call: Span) -> bool:
            hop = self._system._hop_seconds[call.part] * units.SECOND if call.is_remote else 0
            return 0 <= end - call.end <= _MAX_HOPS * hop

        return [call for call in calls if call.end <= end] if any(map(is_last, calls)) else calls

    def _await(self, span: Span, node: str, calls: list[Span], end: int, idle: str) -> None:
        """Extend a span to ``end`` with the calls that its node waited for, and the gaps between them."""

        def bridge(until: int, remote: Span | None, route: Sequence[str]) -> None:
            if remote is None:
                self._extend(span, until, idle, self._halts(span, until, node))
            else:
                self._travel(span, until, route, NETWORK, remote.part)

        before: Span | None = None  # the previous call, if its result crosses the network
        for call in _awaited(calls, span.start, end):
            route = [*([before.node] if before else []), node, *([call.node] if call.is_remote else [])]
            bridge(call.start, call if call.is_remote else before, route)
            span.extend(min(call.end, end), call)
            before = call if call.is_remote else None
        bridge(end, before, [before.node, node] if before else [])

    def _halts(self, span: Span, until: int, node: str) -> list[Stall]:
        """Return the pauses of a span's node up to a time. A store works on while its client is paused."""
        halts = self._stalls.halts(span.end, until, [node])
        if span.op is None or all(start <= span.start for start, _, _ in halts):
            return halts
        self._read_causes()
        if self.causes is None:
            self.has_unknown_pauses |= self._system._host_of(node) != node
            return halts
        legs = legs_of(self.causes, self.causes.owner(span.part, span.op["id"]), span.end, until)
        host = self._system._host_of(node)
        return [(leg.start, leg.end, node) for leg in legs if (leg.kind, leg.lane) == ("pause", host)]

    def _fixed_work(self, logs: PoolLogs, server: str) -> float:
        """Return the time that a server's own work always takes; infinity if it varies."""
        settings, part = logs.settings, logs.pool._part_name
        is_shared = settings.discipline == "processor-sharing" or settings.cores or settings.growth
        varies = is_shared or logs.pool._costs or not self._system._callees[part]
        if varies or not isinstance(settings.work[server], Constant) or self._stalls.may_be_slowed(f"{part}.{server}"):
            return np.inf
        return mean_of(settings.work[server]) * units.SECOND


def _widened(window: Window, pools: list[LoadBalancer], width_ns: int) -> Window:
    """Extend a window to the end of the tries that outlast their requests, and to whole intervals of the node load."""
    start, end = window
    for pool in pools:  # callers come first, since such a try may call the next pool
        if end is not None:
            logs = PoolLogs(pool, (start, end))
            ended = logs.visits.rows[logs.visits.rows[:, 0] < (logs.ops[1] or np.inf), 3]
            end = None if (ended < 0).any() else max(end, int(ended.max(initial=0)) + 1)
    return start - start % width_ns, None if end is None else end + -end % width_ns


def _tries(logs: PoolLogs, op: int, calls: list[tuple[str, Span]]) -> list[_Try]:
    """Return the tries of a request, each with its visit to a server and the calls that it has made there."""
    tries = [_Try(number, reached, left, to, at) for number, reached, left, to, at in sorted(logs.forwards[op])]
    at_server: dict[int, list[_Try]] = {}
    for attempt in tries:
        at_server.setdefault(attempt.server, []).append(attempt)
    for arrived, started, ended, server in sorted(logs.visits[op], reverse=True):
        if sent := [other for other in at_server.get(server, ()) if other.arrived < 0 and other.forwarded <= arrived]:
            attempt = max(reversed(sent), key=lambda other: other.forwarded)
            attempt.arrived, attempt.started, attempt.ended = arrived, started, ended
    for caller, call in calls:
        if candidates := at_server.get(logs.ids[caller]):
            if logs.settings.logic is None:  # each try makes one call
                candidates = [other for other in candidates if not other.calls] or candidates
            max(candidates, key=lambda other: other.fit(call)).calls.append(call)
    return tries


def _deciding(logs: PoolLogs, tries: list[_Try], reply: dict[str, Any], end: int, hop: int) -> int | None:
    """Return the index of the try whose response ended a request, or else of its last; None if that is not logged."""
    ranks: dict[int, tuple[float, ...]] = {}
    timeout = (logs.settings.timeout or np.inf) * units.SECOND
    for index, attempt in enumerate(tries):
        if "server" not in reply:
            if attempt.number == reply.get("tries", tries[-1].number):
                is_missing = attempt.ended < 0 and reply.get("error") not in ("refused", "error")
                is_superseded = logs.settings.redispatch is not None and attempt is not tries[-1]
                ranks[index] = (not is_superseded, is_missing, attempt.ended)
        elif logs.names[attempt.server] == reply["server"] and 0 <= attempt.ended <= end:
            # Of several at one server, take the one whose way back is most like its way there.
            way_there = hop + attempt.arrived - attempt.forwarded
            ranks[index] = (end <= attempt.reached + timeout, -abs(end - attempt.ended - way_there))
    return max(ranks, key=ranks.__getitem__, default=None)


def _awaited(calls: list[Span], start: int, end: int) -> list[Span]:
    """Return the calls that a span waited for, in order: the last to end, the last before that, and so on."""
    chain: list[Span] = []
    if len(calls) > 1:  # so that parts whose calls time out together get equal shares of many requests
        calls = Random(start).sample(calls, len(calls))
    for call in sorted(calls, key=lambda call: (call.end, -call.start), reverse=True):
        if call.start <= end and (not chain or call.end <= chain[-1].start):
            chain.append(call)
    return chain[::-1]
