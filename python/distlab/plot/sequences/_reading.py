"""Reads rows of a full trace into steps and messages, with their causes.

The simulator records each call of a handler (``sim/recorders/steps.rs``), which makes the causes exact. Rows without
such a record, as in live runs, join the step that their ``cause`` names, or their node's last one.
"""

from __future__ import annotations

from collections import Counter, defaultdict, deque
from collections.abc import Iterable
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from ... import units
from ..._support._tables import counted
from ...cluster.steps import INTERRUPTED, ROLLED_BACK, Creators, Record, Wait, records_of
from ..runs._connectivity import listed
from ._run import Run
from ._scene import DELIVERS, Arrow, Call, Step

MAX_EARLIER = 10
"""The maximum number of operations that are drawn although they began before the rows."""

_INPUTS = ("deliver", "timer", "call", "start", "notice")
_OUTAGES = ("crash", "pause", "resume")


class Row(NamedTuple):
    """A row of the trace. Its ``number`` counts dropped rows too."""

    number: int
    time: int
    kind: str
    node: str
    peer: str
    id: int
    cause: int
    label: str


def read_steps(run: Run, indices: NDArray[np.int64], since: int = 0) -> tuple[list[Step], list[int]]:
    """Return the steps of the rows with these ascending indices, and the number of rows before each step.

    An operation that began before the rows is added if it ends at the time ``since`` or later.
    """
    reader, dropped = _Reader(run, since), run.trace.dropped
    # A row that stands alone is an outage between two stretches of rows.
    stretches = [part for part in np.split(indices, np.flatnonzero(np.diff(indices) > 1) + 1) if len(part)]
    for stretch in stretches:
        first, last = int(stretch[0]) + dropped, int(stretch[-1]) + dropped
        records = deque(records_of(run.steps(first, last + 1)) if len(stretch) > 1 else ())
        while records and records[0].time < run.time_of(first):  # an earlier handler without rows
            records.popleft()
        for row in _rows(run, stretch):
            while records and records[0].rows[0] <= row.number:
                reader.add_record(records.popleft())
            reader.add_row(row)
        for record in records:  # the handler of the last input may have no row
            if not record.rows[1]:
                reader.add_record(record)
    earlier = sorted(reader.earlier, key=lambda step: step.time)
    return earlier + reader.steps, [-1] * len(earlier) + reader.positions


def note_losses(run: Run, step: Step, record: Record, waits: Iterable[Wait]) -> None:
    """Add the note of those effects of a handler that still waited for the disk when its node stopped."""
    if not (lost := [wait for wait in waits if wait.is_lost]):
        return
    counts, receivers = Counter(wait.kind for wait in lost), defaultdict[str, list[str]](list)
    for wait in (wait for wait in lost if wait.kind == "send"):
        receivers[wait.label].append(receiver := run.lane_of(run.names[wait.target]))
        step.missed.append(receiver)
    node = run.names[record.node]
    unsent = [f"{run.vocabulary.message(node, kind, None).name} to {listed(to)}" for kind, to in receivers.items()]
    unsent += [counted(counts["reply"], "response")] if counts["reply"] else []
    texts = [f"{counted(counts['write'], 'write')} never synced"] if counts["write"] else []
    step.losses.append(", ".join([*texts, *([f"{' and '.join(unsent)} never sent"] if unsent else [])]))
    step.notes.append(step.losses[-1])
    step.is_needed = True


def _rows(run: Run, indices: NDArray[np.int64]) -> list[Row]:
    columns = run.trace.columns
    names = dict(enumerate(run.names))
    times = np.round(np.asarray(columns["time"])[indices] * units.SECOND).astype(np.int64).tolist()
    picked = (np.asarray(columns[name])[indices].tolist() for name in ("kind", "node", "peer", "id", "cause", "label"))
    kinds, labels = columns["kinds"], columns["labels"]
    return [
        Row(number, time, kinds[kind], names.get(node, ""), names.get(peer, ""), id, cause, labels[label])
        for number, time, kind, node, peer, id, cause, label in zip(
            (indices + run.trace.dropped).tolist(), times, *picked, strict=True
        )
    ]


class _Reader:
    """Builds the steps from rows and records, in the order of the trace."""

    def __init__(self, run: Run, since: int) -> None:
        self.run, self._since = run, since
        self.steps: list[Step] = []
        self.positions: list[int] = []
        self.earlier: list[Step] = []
        self._position, self._last_send = 0, (0, 0)
        self._last: dict[str, Step] = {}  # by lifeline
        self._arrows: dict[int, Arrow] = {}
        self._inputs: dict[int, Step] = {}  # the step at which each input has arrived, by the id of its event
        self._calls: dict[tuple[str, int], Call] = {}
        self._noted: set[tuple[int, str]] = set()
        self._interrupted = "", 0  # the node and the time of the latest crash within a handler
        self._recorded: dict[int, Step] = {}
        self._creators = Creators[Step]()
        self._open: tuple[int, Step] | None = None  # the end of the rows of the latest record, and its step

    def _new(self, time: int, node: str, kind: str, label: str = "", cause: Step | None = None) -> Step:
        step = Step(time, node, self.run.lane_of(node), kind, label, cause=cause)
        self.steps.append(step)
        self.positions.append(self._position)
        if kind != "drop":
            self._last[step.lane] = step
        return step

    def _continued(self, cause: Step | None, time: int, node: str, kind: str = "handle") -> Step:
        """Return the step that goes on from ``cause``: that one itself, unless it has had to wait."""
        if cause is not None and cause.time == time and self._last.get(self.run.lane_of(node)) is cause:
            return cause
        return self._new(time, node, kind, cause=cause)

    def add_record(self, record: Record) -> None:
        """Begin the step of a handler's call, or find it."""
        self._position = record.rows[0]
        step = self._step_of(record, self.run.names[record.node])
        known = step.changes or (0, 0)
        if step.node == self.run.names[record.node]:  # a guest's state is not its host's
            step.changes = (known[0] + record.changes[0], known[1] + record.changes[1])
        self._recorded[record.number], self._open = step, (sum(record.rows), step)
        self._creators.add(record, step)
        step.has_events |= bool(record.events[1])
        step.is_unsynced |= any(wait.kind in ("send", "reply") for wait in record.waits)
        step.records.append(record)
        note_losses(self.run, step, record, record.waits)

    def _step_of(self, record: Record, node: str) -> Step:
        time, origin = record.time, -1 if record.input is None else record.input
        last = self._last.get(self.run.lane_of(node))
        if record.trigger == "timer":
            step = self._new(time, node, "timer", cause=self._creators.get(record.input))
            step.text = record.timer_text
            step.is_expiry = not record.events[1] and self.run.vocabulary.words_of(node) is None
            return step
        if record.trigger == "start":
            return self._continued(last, time, node)
        if record.trigger == "call":
            call = self._calls.get(("", origin))
            return self._continued(call.begin if call else None, time, node)
        if record.trigger == "release":
            holder = self._recorded.get(origin)
            if holder is not None:
                holder.is_unsynced = False
            if last is not None and (last.kind, last.time, last.cause) == ("release", time, holder):
                return last
            return self._continued(holder, time, node, "release")
        if (arrival := self._inputs.get(origin)) is not None:
            return self._continued(arrival, time, node)
        sender = self._creators.get(record.input)
        if record.own_message is None or sender is None:  # from a guest or its host, or sent before these rows
            return self._continued(sender, time, node)
        if sender.time < time and record.own_message == "result":  # a call to another part has timed out
            return self._new(time, node, "timer", "timeout", sender)
        step = self._new(time, node, "deliver", record.own_message, sender)
        step.received = Arrow(origin, record.own_message, sender, step.lane, node, target=step)
        sender.sent.append(step.received)
        return step

    def add_row(self, row: Row) -> None:
        """Add a row to its step."""
        self._position = row.number
        handler = self._open[1] if self._open is not None and row.number < self._open[0] else None
        if row.kind == "drop":
            self._drop(row)
        elif row.kind == "duplicate":
            self._duplicate(row)
        elif row.kind == "timer" and handler is not None:
            handler.label = row.label
        elif row.kind == "write" and handler is not None:
            handler.writes = True
        elif row.kind in _INPUTS:
            self._arrive(row)
        elif row.kind in _OUTAGES or (row.kind == "fault" and not self.run.has_faults):
            if self.run.lane_of(row.node) == row.node and row.label != "recover":
                self._new(row.time, row.node, row.kind, row.label).text = row.label.replace("_", " ")
        elif row.kind == "remark" and row.label.startswith(("unsynced writes ", INTERRUPTED, ROLLED_BACK)):
            self._note_crash(row, handler)
        elif row.kind in ("send", "reply", "note", "remark"):
            self._output(row, handler or self._guessed_handler(row))

    def _note_crash(self, row: Row, handler: Step | None) -> None:
        """Mark an interrupted handler with its kept writes, or another crash with the number of its lost ones."""
        if row.label == INTERRUPTED and handler is not None:
            handler.notes[:0] = [f"{counted(row.id, 'write')} kept"] if row.id else []
            handler.is_needed, self._interrupted = True, (row.node, row.time)
        elif row.label.endswith("lost") and self._interrupted != (row.node, row.time):
            self._guessed_handler(row).notes.append(f"loses {counted(row.id, 'unsynced write')}")

    def _guessed_handler(self, row: Row) -> Step:
        missed = self.steps[-1] if self.steps else None
        if missed and (missed.kind, missed.label, missed.node, missed.time) == ("drop", "down", row.node, row.time):
            step = self._new(row.time, row.node, "handle", cause=missed)
            step.notes += ["its operating system responds"] if row.kind == "send" else []
            return step
        last, named = self._last.get(self.run.lane_of(row.node)), self._inputs.get(row.cause)
        if named is not None and named.node == row.node and (last is None or last.cause is not named):
            return named if named.time == row.time else self._new(row.time, row.node, "handle", cause=named)
        is_handler = last is not None and last.kind not in ("fault", *_OUTAGES)
        return self._continued(last if is_handler else None, row.time, row.node)

    def _arrive(self, row: Row) -> None:
        if row.kind == "start" and self.run.lane_of(row.node) != row.node:
            return
        arrow = self._arrows.get(row.id) if row.kind == "deliver" else None
        if row.kind == "deliver" and arrow is None and not self.run.was_sent(row.id):
            source = self._new(row.time, row.peer, "inject")
            source.sent.append(arrow := Arrow(row.id, row.label, source, self.run.lane_of(row.node), row.peer))
        guess = self._last.get(self.run.lane_of(row.node)) if row.kind == "timer" else None
        step = self._new(row.time, row.node, row.kind, row.label, arrow.source if arrow else guess)
        self._inputs[row.id if row.kind == "deliver" else row.cause] = step
        if arrow is not None:
            step.received, arrow.target = arrow, step
        elif row.kind == "call":
            self._begin(step, "", row.id)
        elif row.kind == "notice":
            step.notes.append(f"learns that {row.peer} has crashed")

    def _begin(self, step: Step, part: str, number: int) -> None:
        op = self.run.operation(part, number) or {"node": step.node, "kind": step.label, "called_ns": step.time}
        step.begins.append(self._calls.setdefault((part, number), Call(part, number, op, step)))

    def _begin_earlier(self, reply: Row) -> None:
        """Add the request of an operation that began before the rows, so that its bar and its result appear."""
        op = self.run.operation("", reply.id)
        if op is not None and op["replied_ns"] == reply.time >= self._since and len(self.earlier) < MAX_EARLIER:
            self.earlier.append(Step(op["called_ns"], reply.node, self.run.lane_of(reply.node), "earlier call"))
            self._begin(self.earlier[-1], "", reply.id)

    def _output(self, row: Row, step: Step) -> None:
        part = row.node.partition(".")[0] if row.kind == "remark" and row.peer else ""
        if row.kind == "send":
            self._arrows[row.id] = Arrow(row.id, row.label, step, self.run.lane_of(row.peer), row.node)
            step.sent.append(self._arrows[row.id])
            self._last_send = row.number, row.id
        elif part and row.label == "lie":
            step.notes.append("falsifies a message")
        elif part and row.label == "called":
            if part == self.run.part:
                self._begin(step, part, row.id)
        elif row.kind == "reply" or part:
            if not part and (part, row.id) not in self._calls:
                self._begin_earlier(row)
            if (call := self._calls.get((part, row.id))) is not None and call.end is None:
                call.end = step
                step.completes.append(call)
        elif text := self.run.vocabulary.note(row.node, row.label, row.id):
            words = self.run.vocabulary.words_of(row.node)
            step.snapshots += [row.id] if row.label == "snapshot" else []
            if words and row.label == DELIVERS:
                step.deliveries[row.number] = row.id
            elif not (words and row.label in words.first_notes and (id(words), text) in self._noted):
                step.notes.append(text)
                step.note_rows.setdefault(text, []).append(row.number)
            self._noted.add((id(words), text))

    def _drop(self, row: Row) -> None:
        if (arrow := self._arrows.get(row.id)) is None:
            return
        arrow.loss = row.label
        if self._last_send != (row.number - 1, row.id) or row.label == "down":  # it was in flight for some time
            arrow.target = self._new(row.time, row.node, "drop", row.label, arrow.source)
            arrow.target.received = arrow

    def _duplicate(self, row: Row) -> None:
        """Add the copy of a message. By hand, the row names the original; the network copies the latest one."""
        route = (row.node, self.run.lane_of(row.peer), row.label)
        for original in (self._arrows.get(row.cause), next(reversed(self._arrows.values()), None)):
            if original is not None and (original.sender, original.to, original.kind) == route:
                self._arrows[row.id] = Arrow(
                    row.id, row.label, original.source, original.to, row.node, original=original
                )
                original.source.sent.append(self._arrows[row.id])
                return
