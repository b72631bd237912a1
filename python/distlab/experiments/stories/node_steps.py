"""Collects the steps of nodes with all their effects, also those that leave after a sync or are lost.

The trace has a message or response only from when it leaves its node. So the observer follows the outputs that
wait for each disk, to know their steps. A message within a machine is not traced at all: its id tells when it was sent.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterable, Mapping
from operator import itemgetter
from typing import TYPE_CHECKING, Any, NamedTuple

from ...cluster.faults.event_schedule import EventSchedule
from ...cluster.faults.plan import _ns
from ...cluster.vocabulary import Vocabulary
from .differences import differences
from .recording import Row
from .story_steps import LostMessage, Observer, Step
from .system_steps import part_of

if TYPE_CHECKING:
    from ...cluster import Cluster

__all__ = ["NodeObserver"]

MAX_DISK = 100_000
"""The length of a disk's text, when the observation begins, above which it is not read after each step."""


class _Output(NamedTuple):
    """A message to ``receiver``, or a response to ``op``, that waits for a disk."""

    node: str
    step: Step | None
    receiver: str | None
    op: int | None
    label: str
    content: Any


class NodeObserver(Observer):
    """Collects the steps of built-in nodes and nodes in Python between two times.

    Inputs of built-in nodes have the words of their system. Those of users' nodes are shown as the code has made them.

    Parameters
    ----------
    faults : iterable of Step
        The faults of the run. Each crash gets the timers and writes that it loses.
    local_numbers : mapping of int to int
        In a system, the number that each operation has in its part.
    """

    def __init__(
        self, cluster: Cluster, begin_ns: int, end_ns: int, faults: Iterable[Step], local_numbers: Mapping[int, int]
    ) -> None:
        driver, self._parts = cluster._driver, cluster._named_parts()
        self._excerpt = cluster.excerpt
        self._own = own = driver.python_nodes()
        self.responder: Step | None = None  # the step of a response that left at the end
        self._faults, self._local_numbers = {step.position: step for step in faults}, local_numbers
        self._disks: dict[str, Any] = {}
        self._large_disks: set[str] = set()
        self._clocks: dict[str, int | None] = {}  # the reading of each clock that stands still
        self._timers: dict[str, dict[str, tuple[str, Step | None]]] = {}  # the label and the origin, by node and text
        self._held: dict[str, list[_Output]] = defaultdict(list)
        self._current: dict[str, Step] = {}  # the steps of the present event, by node
        self._released: list[_Output] = []  # the outputs that the present event has released, and that have no row yet
        self._events: list[tuple[int, dict[str, Step]]] = []  # the next id and the steps, for each event
        self._local: list[_Output] = []  # released messages within a machine that no handler has got yet
        self._sent: dict[int, Row] = {}
        self._originals: dict[int, int] = {}  # by the id of a duplicate
        self._fates: dict[int, str] = {}  # empty for a message that has arrived
        self._handled: set[int] = set()  # the originals of which a handler has got a copy
        self._answered: set[int] = set()
        self._previous = Row(0, "", "", "", "", 0, 0)

        def state_of(node: str) -> Mapping[str, Any]:
            return cluster.excerpt(node, {"state": True})["state"] if node in own else cluster.status(node)

        protocols = {name: part._traits.protocol for name, part in (self._parts or {"": cluster}).items()}
        self._vocabulary = Vocabulary(protocols, driver.names)
        super().__init__(driver, state_of, begin_ns, end_ns, set(protocols.values()) - {""})

    def _begin(self) -> None:
        super()._begin()
        self._first_ns = self.driver.now_ns
        self._answered.update((self.driver.outcomes()["replied_ns"] >= 0).nonzero()[0].tolist())
        for node in self.driver.names:
            if len(repr(self._disk(node))) > MAX_DISK:
                self._large_disks.add(node)
            self._disks[node] = self._disk(node)
            self._read_machine(node, None)

    def _observe(self, rows: list[Row]) -> None:
        driver, self._current, self._released = self.driver, {}, []
        for position, row in enumerate(rows, self._rows - len(rows)):
            if row.kind == "crash" and position in self._faults:
                self._crash(row.node, self._faults[position], rows)
            elif (row.kind == "sync" or (row.kind, row.label) == ("fault", "disk_full")) and self._held[row.node]:
                count = len(self._held[row.node]) - len(driver.machine_state(row.node)["held"])
                self._released += self._held[row.node][:count]
                del self._held[row.node][:count]
        super()._observe(rows)
        for node, step in self._current.items():
            if step.message is not None:
                original = self._originals.get(step.message, step.message)
                step.is_duplicate = original in self._handled
                self._handled.add(original)
            if any((row.kind, row.node) == ("write", node) for row in rows):
                step.writes = tuple((name, new) for name, _, new in self._disk_changes(node))
                step.writes += (("", "(too large to show)"),) if node in self._large_disks else ()
            elif node not in self._own:  # a built-in node may keep statistics there, without a write
                self._disks[node] = self._disk(node)
        may_stop_clocks = driver.now_ns == self._first_ns and not rows and not self._current  # a schedule begins
        if may_stop_clocks or any(row.kind == "fault" and row.label.startswith("clock") for row in rows):
            self._clocks = {node: driver.machine_state(node)["frozen_at_ns"] for node in driver.names}
        self._events.append((driver.next_event_id(), self._current))
        self._local += [output for output in self._released if output.receiver is not None]

    def _add(self, handled: Mapping[str, Any]) -> None:
        super()._add(handled)
        step = self._current[handled["node"]] = self.steps[-1]
        step.is_silent, step.ops = True, [] if handled["op"] is None else [handled["op"]]
        if step.sent_in is not None:
            step.sent_in.is_silent = False
        timers = self._timers.setdefault(step.node, {})
        count = len(timers)
        if step.kind == "timer":
            _, step.armed_in = timers.pop(self._text(handled["content"]), ("", None))
        self._read_machine(step.node, step)
        step.ends_timer = len(self._timers[step.node]) < count

    def _read_machine(self, node: str, step: Step | None) -> None:
        """Attribute a node's new timers and held outputs, and a jump of its clock, to a step."""
        machine, known, held = self.driver.machine_state(node), self._timers.get(node, {}), self._held[node]
        labels = {self._text(timer): label for label, timer in machine["timers"]}
        self._timers[node] = {text: known.get(text, (label, step)) for text, label in labels.items()}
        new = [_Output(node, step, *output) for output in machine["held"][len(held) :]]
        held += new
        before, now = self._clocks.get(node), machine["frozen_at_ns"]
        self._clocks[node] = now
        if step is not None:
            step.is_silent &= not new
            step.clock_jump_ns = 0 if before is None or now is None else now - before

    def _disk(self, node: str) -> Any:
        disk: Any = None if node in self._large_disks else self._excerpt(node, {"disk": True})["disk"]
        is_wrapped = isinstance(disk, dict) and len(disk) == 1 and next(iter(disk)) in self._protocols
        return next(iter(disk.values())) if is_wrapped else disk

    def _disk_changes(self, node: str, name: str = "") -> tuple[tuple[str, str, str], ...]:
        old, new = self._disks.get(node), self._disk(node)
        self._disks[node] = new
        return tuple(differences({} if old is None and new and type(new) is dict else old, new, name))

    def _crash(self, node: str, step: Step, rows: list[Row]) -> None:
        step.changes = self._disk_changes(node, "disk")
        counts = {row.label: row.id for row in rows if (row.kind, row.node) == ("remark", node)}
        if lost := counts.get("unsynced writes lost"):
            total = lost + counts.get("unsynced writes kept", 0)
            writes = "its unsynced write" if total == 1 else f"the last {lost} of its {total} unsynced writes"
            step.content += f", and loses {f'all {total} of its unsynced writes' if 1 < lost == total else writes}"
        step.lost_timers = {
            self._timer(node, label, text): label for text, (label, _) in self._timers.get(node, {}).items()
        }
        down = {name for name in self._timers if not self.driver.is_up(name)}  # with the node's guests
        for name in down:
            self._timers[name] = {}
            for output in self._held.pop(name, ()):
                if output.step is not None:
                    output.step.lost_messages.append(self._unsynced(output))
        self._local = [output for output in self._local if output.receiver not in down]
        for key in [key for key in self._arrived if key[0] in down]:
            self._fates.update(dict.fromkeys(self._arrived.pop(key), "crash"))

    def _unsynced(self, output: _Output) -> LostMessage:
        if output.receiver is None:
            return LostMessage("its client", self._text(output.content), "unsynced", output.label, output.label)
        return self._lost(output.node, output.receiver, output.label, output.content, "unsynced")

    # -- words ----------------------------------------------------------------------------------------

    def _has_words(self, node: str) -> bool:
        return node not in self._own and self._vocabulary.words_of(node) is not None

    def _describe(self, handled: Mapping[str, Any]) -> tuple[str, str, str]:
        kind, label, text = super()._describe(handled)
        node, op = handled["node"], handled["op"]
        if kind == "message" and self._has_words(handled["sender"]):
            text = self._vocabulary.message(handled["sender"], label, handled["content"]).text
        elif kind == "timer":
            text = self._timer(node, label, text)
        elif kind == "request" and self._has_words(node) and op is not None and op < self.driver.operation_count():
            text = self._request(self.driver.operation(op))
        return kind, label, text

    def _request(self, op: Mapping[str, Any]) -> str:
        return self._vocabulary.operation(op)[0] if self._has_words(op["node"]) else super()._request(op)

    def _timer(self, node: str, label: str, text: str) -> str:
        """Return the name of a timer for a sentence that says "times out" or "timer" itself."""
        if not self._has_words(node) or (words := self._vocabulary.words_of(node)) is None:
            return text
        name = words.waits.get(label) or self._vocabulary.timer(node, label)
        return name.removesuffix("timer").removesuffix("timeout").strip() or label.replace("_", " ")

    def _note(self, row: Row) -> tuple[str, int]:
        text = self._vocabulary.note(row.node, row.label, row.id) if self._has_words(row.node) else ""
        return (text, 0) if text else (row.label, row.id)

    def _lost(self, sender: str, receiver: str, kind: str, payload: Any, fate: str) -> LostMessage:
        """Describe a lost message. Its payload is None if the trace has not kept it."""
        if not self._has_words(sender):
            return LostMessage(receiver, repr(kind) if payload is None else self._text(payload), fate, kind, kind)
        label, name = self._vocabulary.message(sender, kind, payload), self._vocabulary.message(sender, kind, None).name
        return LostMessage(receiver, label.text, fate, kind, name)

    # -- messages and responses -----------------------------------------------------------------------

    def _origin(self, handled: Mapping[str, Any]) -> Step | None:
        node, sender, number = handled["node"], handled["sender"], handled["id"]
        if handled["kind"] != "message":
            return None
        if waiting := self._arrived[node, sender, handled["label"]]:
            may_be_older = self._first_ns and number not in waiting  # it may have waited since before the observation
            if may_be_older and self._text(self._payload(node, waiting[0])) != self._text(handled["content"]):
                return None
            return super()._origin(handled)
        index = bisect_right(self._events, number, key=itemgetter(0))
        if index == len(self._events):
            return None
        _, steps = self._events[index]
        step = steps.get(sender) or self._take_local(sender, node, self._text(handled["content"]))
        return step if step is None or not steps or step.time_ns == self.driver.now_ns else None  # not a call's timeout

    def _take_local(self, sender: str, receiver: str, text: str) -> Step | None:
        """Return the step of a message within a machine that has waited for a sync, and perhaps through a pause."""
        for index, output in enumerate(self._local):
            if (output.node, output.receiver) == (sender, receiver) and self._text(output.content) == text:
                return self._local.pop(index).step
        return None

    def _attribute(self, row: Row) -> None:
        step, previous, self._previous = self._current.get(row.node), self._previous, row
        if row.kind == "send":
            is_result = (previous.kind, previous.label) == ("remark", "returned")
            wanted = (None, previous.id) if is_result else (row.peer, None)
            self._senders[row.id] = step = step or _take(self._released, row.node, *wanted)
            self._sent[row.id] = row
        elif row.kind == "duplicate":
            # The network duplicates a message as it is sent, and a schedule at any later time.
            is_at_send = (previous.kind, previous.time_ns, previous.node) == ("send", row.time_ns, row.node)
            self._originals[row.id] = original = previous.id if is_at_send else row.cause
            self._senders[row.id] = self._senders.get(original)
        elif row.kind in ("deliver", "drop"):
            self._fates[row.id] = row.label if row.kind == "drop" else ""
        elif row.kind == "note" and step is not None:
            step.notes.append(self._note(row))
        elif row.kind == "reply":
            step = step or _take(self._released, row.node, None, self._local_numbers.get(row.id, row.id))
            if step is not None and row.id not in self._answered and row.id < self.driver.operation_count():
                step.replies.append(self._response(self.driver.operation(row.id)))
                self.responder = step if row.time_ns == self._end_ns else None
            self._answered.add(row.id)  # only the first response reaches the client
        if row.kind in ("send", "reply") and step is not None:
            step.is_silent = False

    def _payload(self, node: str, number: int) -> Any:
        """Return the contents of one of a node's messages, or None if the trace has not kept them."""
        names = (self._parts[part_of(node)]._view if self._parts else self.driver).names
        return self.driver.message_contents(number, names)

    def add_lost_messages(self, schedule: EventSchedule | None) -> None:
        """Give each step its messages of which no copy has reached a handler, nor is still on its way."""
        is_held = schedule is not None and "messages" in schedule.controls and self._end_ns <= _ns(schedule.until)
        copied = {original for number, original in self._originals.items() if not self._fates.get(number)}
        for number, row in self._sent.items():
            fate, step = self._fates.get(number, "undelivered" if is_held else ""), self._senders[number]
            if fate and step is not None and number not in copied:
                payload = self._payload(row.node, number)
                step.lost_messages.append(self._lost(row.node, row.peer, row.label, payload, fate))


def _take(released: list[_Output], node: str, receiver: str | None, op: int | None) -> Step | None:
    """Remove a node's first output for a receiver or an operation, and return its step."""
    for index, output in enumerate(released):
        if (output.node, output.receiver, output.op) == (node, receiver, op):
            return released.pop(index).step
    return None
