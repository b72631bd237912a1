"""The steps of a system's story: the requests on their way through the parts, without the parts' own messages."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Any, NamedTuple, TypeGuard

from ...checkers.verdict import Verdict
from ...cluster.faults.plan import _ns
from ...errors import ConsistencyViolation, InvariantViolation
from .recording import Row, evicted_rows, rows_of
from .story_steps import TEXT, Step

if TYPE_CHECKING:
    from ...cluster import Cluster
    from ...systems.joined import System

__all__ = ["Operations", "call_steps", "failed_part", "part_of", "stuck_part"]

_EVENTS = {
    "miss": "has a cache miss for {request}",
    "hit": "has a cache hit for {request}",
    "filled": "fills its cache with the result of {request}",
    "invalidated": "invalidates its cache entry after {request}",
    "called": "calls {part}: {request}",
    "returned": "gets {result} from {part} for {request}",
}


def is_system(cluster: Cluster) -> TypeGuard[System]:
    """Return whether a cluster joins others, without the cost of importing that class."""
    return cluster._is_joined


def part_of(node: str) -> str:
    """Return the name of a node's part."""
    return node.partition(".")[0]


def failed_part(system: System, error: Exception, *, is_single_step: bool) -> str | None:
    """Return the part that has violated a property of its own, if that is known."""
    if isinstance(error, ConsistencyViolation):
        part: str | None = vars(error).get("_part")
        return None if part is None or system._backends(part) else part
    if is_single_step:
        return part_of(system._view.last_node or "") or None
    words = re.split(r"[\s,]+", error.detail) if isinstance(error, InvariantViolation) else []
    return next((part_of(word) for word in words if word in system._view.names), None)


def stuck_part(system: System, healed: int) -> str | None:
    """Return the innermost part that got requests after the repair, and left one unanswered or served none."""
    for part in map(system._named_parts().__getitem__, system._callees_first()):
        ops = part._view.outcomes()
        later = ops["called_ns"] >= healed
        if later.any() and ((ops["replied_ns"][later] < 0).any() or ops["outcome"][later].all()):
            return part._part_name
    return None


def call_steps(system: System, end_ns: int, error: Exception, detailed: set[str]) -> Iterator[Step]:
    """Yield the requests, calls and cache accesses of a traced run. Parts in ``detailed`` tell their own inputs."""
    operations, latest, events = Operations(system), dict[object, Step](), []
    for position, row in enumerate(rows_of(system._view), evicted_rows(system._view)):
        if row.time_ns <= end_ns and (row.kind in ("call", "reply") or (row.kind == "remark" and row.label in _EVENTS)):
            place = part_of(row.node), row.id if row.kind == "remark" else operations.local_numbers[row.id]
            events.append(_Event(position, row, operations.op(*place), operations.root(*place)))
    if isinstance(error, ConsistencyViolation) and error.verdict.rows and not detailed:
        events = _behind(error.verdict, events) or events
    for event in events:
        if (step := _step(event.row, event.op, detailed)) is not None:
            step.position, step.sent_in, latest[event.root] = event.position, latest.get(event.root), step
            yield step


class _Event(NamedTuple):
    position: int
    row: Row
    op: Mapping[str, Any]
    root: tuple[str, int]


def _behind(verdict: Verdict, events: list[_Event]) -> list[_Event]:
    """Return the events of the offending requests, and of those that fetched the values which they got from caches."""
    invoked = {_ns(verdict.history[row].invoked) for row in verdict.rows}
    roots = {event.root for event in events if event.op["called_ns"] in invoked}
    fills: dict[object, tuple[str, int]] = {}
    misses: dict[object, set[tuple[str, int]]] = defaultdict(set)  # those that were coalesced
    sources, callers = [], {(event.row.peer, event.root) for event in events if event.row.label == "called"}
    for _, row, op, root in events:
        entry = row.node, repr(op["key"])
        if row.label == "miss" and (row.node, root) not in callers:
            misses[entry].add(root)
        elif row.label == "hit":
            sources.append((root, fills.get(entry, root)))
        elif row.label == "filled":
            fills[entry] = root
            sources += [(waiting, root) for waiting in misses.pop(entry, ())]
    for root, source in reversed(sources):
        roots |= {source} if root in roots else set()
    return [event for event in events if event.root in roots]


class Operations:
    """The operations of all parts, and the requests that have caused them."""

    def __init__(self, system: System) -> None:
        self._views = {name: part._view for name, part in system._named_parts().items()}
        self._names = system._view.names
        self._origins = {
            name: list(zip(*(view.origins()[column].tolist() for column in ("caller", "parent")), strict=True))
            for name, view in self._views.items()
        }
        self.local_numbers = {  # the number that each request of an outside client has in its part
            parent: number
            for origins in self._origins.values()
            for number, (caller, parent) in enumerate(origins)
            if caller < 0
        }

    def op(self, part: str, number: int) -> Any:
        return self._views[part].operation(number)

    def root(self, part: str, number: int) -> tuple[str, int]:
        """Return the first operation of the chain of calls that has led to this one."""
        while min(origin := self._origins[part][number]) >= 0:
            part, number = part_of(self._names[origin[0]]), origin[1]
        return part, number


def _step(row: Row, op: Mapping[str, Any], detailed: set[str]) -> Step | None:
    arguments = [TEXT.repr(op[name]) for name in ("key", "argument") if op[name] is not None]
    request, part = f"{op['kind']}({', '.join(arguments)})", part_of(row.node)
    has_result = op["result"] is not None or (op["kind"], op["outcome"]) == ("read", "ok")
    result = f"{op['outcome']} {TEXT.repr(op['result'])}" if has_result else op["outcome"]
    if row.kind != "remark":
        if part in detailed:
            return None
        if row.kind == "call":
            return Step(row.time_ns, row.node, "request", op["kind"], request, ops=[row.id])
        return Step(row.time_ns, row.node, "event", "response", "ends a request", replies=[f"{result} to {request}"])
    if row.label == "returned" and (part in detailed or row.node != f"{part}.{row.peer}"):  # it may get lost
        return Step(
            row.time_ns, row.node, "event", row.label, f"answers {row.peer}", replies=[f"{result} to {request}"]
        )
    if row.label == "called" and part in detailed:
        return None
    text = _EVENTS[row.label].format(request=request, result=result, part=part)
    return Step(row.time_ns, row.peer if row.label in ("called", "returned") else row.node, "event", row.label, text)
