"""The view through which swarms, plots and widgets read a run, and the driver through which they change it.

Both hold only the simulator's world, which a cluster may replace. So get them from ``cluster._view`` and
``cluster._driver`` for each task. What the public members of a cluster give as cheaply is not repeated here.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from functools import partial
from operator import attrgetter
from typing import TYPE_CHECKING, Any

import numpy as np

from .nodes.state_view import StateView
from .timeline import CHANGES

if TYPE_CHECKING:
    from numpy.typing import NDArray

    from .._core import FaultRun, HistoryColumns, Operation, OutcomeColumns, Pending, TraceColumns, World

Timed = list[tuple[int, Any]]
"""Faults, or the steps of a schedule, each after its time in nanoseconds."""

Decisions = tuple[Callable[[], Timed], Callable[[], Timed]]
"""The functions that return the faults and the steps that an adversary has chosen so far."""

_FAULT_ROWS = ("crash", "pause", "resume", "fault")


def _native(name: str) -> Any:
    """Return a read-only property for a member that ``World`` documents. Unlike a method, it adds no Python call."""
    return property(attrgetter(f"_world.{name}"))


class RunView:
    """Reads a run without changing it. For a part of a system, nodes and operations are those of the part."""

    now_ns: int = _native("now")
    event_count: int = _native("events")  # of the inputs that nodes have handled

    names: list[str] = _native("names")  # of all nodes, with clients and guests; columns hold indices into it
    last_node: str | None = _native("last_node")  # the node that has handled the last event
    python_nodes: Callable[[], dict[str, Any]] = _native("python_nodes")
    is_up: Callable[[str], bool] = _native("is_up")
    is_paused: Callable[[str], bool] = _native("is_paused")

    workloads: Callable[[], list[dict[str, Any]]] = _native("workloads")
    workload_columns: Callable[[], dict[str, Any]] = _native("workload_columns")
    arrival_schedule: Callable[[int], dict[str, Any] | None] = _native("workload_schedule")  # of a workload
    operation: Callable[[int], Operation] = _native("op")
    operation_count: Callable[[], int] = _native("op_count")
    history_from: Callable[[int], HistoryColumns] = _native("history")  # from an operation's number on
    counts_by_kind: Callable[[], list[tuple[str, int, int]]] = _native("request_kinds")  # requests and successes
    origins: Callable[[], dict[str, Any]] = _native("origins")  # the caller and parent of each operation of a part

    fault_log: Callable[[], Timed | None] = _native("fault_log")  # None if it was not recorded
    trace_from: Callable[[int], TraceColumns] = _native("trace")  # from a row on, among those that are still kept
    handler_calls: Callable[[int, int], list[Any]] = _native("steps")  # those that begin between two rows

    def __init__(self, world: World) -> None:
        self._world = world

    def present(self) -> StateView:
        """Return the nodes as users' predicates see them, without a system's changes to their status."""
        return StateView(self._world)

    def known_faults(self) -> Timed | None:
        """Return the log of faults or, if it was not recorded, the kind and the node of each fault in the trace.

        Returns None if the trace may lack some of them too.
        """
        if (log := self.fault_log()) is not None:
            return log
        trace, changes = self._world.trace(), self._world.timeline()["kind"].tolist()
        was_interrupted = any(CHANGES[kind] in ("suspend", "restate") for kind in changes)
        begins_at_zero = len(trace["kind"]) > 0 and not trace["time_ns"][0] and not trace["dropped"]
        if was_interrupted or not begins_at_zero or trace["level"] == "off":
            return None
        is_fault = np.isin(trace["kind"], [trace["kinds"].index(kind) for kind in _FAULT_ROWS])
        rows = zip(*(trace[column][is_fault].tolist() for column in ("time_ns", "label", "node")), strict=True)
        names = dict(enumerate(self.names))
        return [(time_ns, {trace["labels"][label]: {"node": names.get(node)}}) for time_ns, label, node in rows]

    def pending(self, nodes: set[int] | None = None, *, payloads: bool = False) -> list[Pending]:
        """Return the pending events in order: all, or those to and from some nodes."""
        return self._world.pending(payloads, nodes)

    def outcomes(self, first: int = 0) -> OutcomeColumns:
        """Return the times and outcomes of the operations from a number on. This is cheaper than their history."""
        return self._world.outcomes(first)

    def operations(self) -> Iterator[Operation]:
        """Iterate over all operations, in the order of their invocations."""
        return map(self.operation, range(self.operation_count()))

    def sent_by_node(self) -> dict[str, int]:
        """Return the number of messages that each node has sent."""
        load, names = self._world.node_load(), self.names
        return dict(zip(names, load["sent"].reshape(len(names), load["bins"]).sum(axis=1), strict=True))

    def message_contents(self, message: int, names: list[str]) -> Any:
        """Return a traced message with these names for the node ids in it, or None if the trace has not kept it."""
        payloads = self._world.payloads()
        return None if payloads is None else payloads.read([message], names).get(message)

    def past_states(self, begin_ns: int, end_ns: int, limit: int) -> list[Any]:
        """Return each node's last state before a period and its changes in it, until there are more than ``limit``."""
        return self._world.past_states(begin_ns, end_ns, 0, limit)


class RunDriver(RunView):
    """Also changes a run, for searches and the player. It validates nothing, and writes nothing to the journal."""

    submit: Callable[[str, Any], int] = _native("call")  # a request in the simulator's form, to a node
    add_workload: Callable[[Mapping[str, Any]], int] = _native("add_load")  # in the form of ``workloads()``
    run_until: Callable[[int], int] = _native("run_until")  # without the scheduled Python code
    cancel: Callable[[], None] = _native("cancel")  # stops the run of another thread

    can_schedule_messages: bool = _native("can_schedule_messages")
    begin_fault_run: Callable[[Timed, Mapping[str, Any]], FaultRun] = _native("begin_fault_run")
    continue_fault_run: Callable[[FaultRun, int], None] = _native("endure")  # until a time in nanoseconds

    record_activity: Callable[[], None] = _native("record_activity")  # the timers and faults that a run tries
    take_activity: Callable[[], dict[str, Any] | None] = _native("take_activity")
    take_inputs: Callable[[], list[dict[str, Any]]] = _native("take_inputs")  # those handled since the last call
    take_contents: Callable[[Collection[str], bool], list[Any]] = _native("take_contents")  # the values of those steps

    def begin_adversary(
        self, run: FaultRun, settings: Mapping[str, Any], requests: Sequence[tuple[str, Any]]
    ) -> Decisions:
        """Let an adversary choose the faults and the schedule of a fault run that has no plan."""
        self._world.begin_adversary(run, settings, requests)
        return partial(self._world.adversary_faults, run), partial(self._world.adversary_steps, run)

    def step(self, until_ns: int | None) -> bool:
        """Execute the next event if it is due by ``until_ns``, or at any time. Return whether more may follow."""
        world = self._world
        if until_ns is None:
            return world.step()
        if world.now >= until_ns:  # other events may be due at the same time
            return any(row["at_ns"] <= until_ns for row in world.pending(False)) and world.step()
        turns = iter((True, False))
        world.run_while(lambda: next(turns, False), until_ns)
        return True

    def take_trace(self) -> TraceColumns:
        """Return the rows of the trace, and delete them."""
        columns = self._world.trace()
        self._world.clear_trace()
        return columns

    def times_until_note(self, label: str, seeds: Sequence[int], limit_ns: int, sent: list[Any]) -> NDArray[Any]:
        """Run a fork for each seed, with the messages ``sent``. Return the nanoseconds until a note, or -1 for none."""
        return self._world.trials(seeds, label, limit_ns, messages=sent)["took_ns"]
