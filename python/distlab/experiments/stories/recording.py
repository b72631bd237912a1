"""Converts the full trace of a run to the schedule that repeats it."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from ... import units
from ...cluster.faults.event_schedule import EventSchedule, Step
from ...cluster.run_view import RunView

__all__ = ["Row", "evicted_rows", "recorded_schedule", "rows_of"]


class Row(NamedTuple):
    """A row of a trace. ``node`` and ``peer`` are empty if it has none."""

    time_ns: int
    kind: str
    node: str
    peer: str
    label: str
    id: int
    cause: int


def rows_of(view: RunView, start: int = 0) -> Iterator[Row]:
    """Iterate over the trace from its row ``start``."""
    trace = view.trace_from(start)
    kinds, labels, nodes = trace["kinds"], trace["labels"], [*trace["nodes"], ""]
    columns = (trace[name].tolist() for name in Row._fields)  # type: ignore[literal-required]
    for time_ns, kind, node, peer, label, number, cause in zip(*columns, strict=True):
        yield Row(time_ns, kinds[kind], nodes[node], nodes[peer], labels[label], number, cause)


def evicted_rows(view: RunView) -> int:
    """Return the number of rows that the trace no longer has."""
    return view.trace_from(2**31 - 1)["dropped"]


class _Message(NamedTuple):
    sent: int
    index_at_instant: int
    original: int


def recorded_schedule(
    view: RunView, begin_ns: int, until_ns: int, controls: Sequence[str], *, lossy: bool, any_delay: bool, calls: int
) -> EventSchedule:
    """Return the events of the controlled kinds between two times, as a schedule.

    Parameters
    ----------
    any_delay : bool
        Whether messages may take longer than the slowest one in this run. None may be faster than the fastest one,
        unless the timers are controlled too.
    calls : int
        The number of requests that were made before ``begin_ns``.
    """
    steps: list[Step] = []
    messages: dict[int, _Message] = {}
    at_instant: Counter[tuple[Any, ...]] = Counter()
    latest: dict[tuple[str, str], _Message] = {}
    delivered: set[int] = set()
    delays: list[int] = []
    drawn: Counter[int] = Counter()
    for row in rows_of(view):
        if row.time_ns > until_ns:
            break
        at, key = units.seconds(row.time_ns), (row.time_ns, row.node, row.peer, row.label)
        if row.kind == "send":
            messages[row.id] = latest[row.node, row.peer] = _Message(row.time_ns, at_instant[key], row.id)
            at_instant[key] += 1
        elif row.kind == "duplicate":  # a schedule duplicates on delivery, and the network on sending
            is_late = row.cause in delivered and messages[row.cause].sent < row.time_ns and row.cause != row.id
            is_own = is_late and key not in at_instant
            messages[row.id] = (
                messages[row.cause] if is_own else latest.get((row.node, row.peer), _Message(begin_ns, 0, 0))
            )
        elif row.kind == "deliver" and "messages" in controls:
            sent, index, original = messages.setdefault(row.id, _Message(begin_ns, 0, row.id))
            fields = {"from": row.peer, "to": row.node, "kind": row.label, "sent": sent, "index": index}
            steps.append((at, {"deliver": fields | {"duplicate": original in delivered}}))
            delivered.add(original)
            delays.append(row.time_ns - sent)
        elif row.kind == "timer" and "timers" in controls:
            steps.append((at, {"fire": {"node": row.node}}))
        elif row.kind == "call" and row.id >= calls:
            op = view.operation(row.id)
            if op["load"] is None or "requests" in controls:
                steps.append((at, {"call": {"node": row.node, "call": op["call"], "load": op["load"]}}))
                drawn.update([] if op["load"] is None else [op["load"]])
    bounds = None
    if delays and "timers" not in controls:
        bounds = units.seconds(min(delays)), units.seconds(until_ns if any_delay else max(delays))
    counts = [drawn[load] for load in range(len(view.workloads()))] if "requests" in controls else []
    return EventSchedule(steps, units.seconds(until_ns), controls, lossy, bounds, counts)
