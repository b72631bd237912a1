"""Observes a run, and collects the steps from which a story is selected."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from ... import units
from ...checkers.story import Story, StoryStep
from ...cluster.faults.plan import _describe
from ...cluster.run_view import RunDriver
from .differences import TEXT, differences
from .fault_texts import fault_text
from .recording import Row, evicted_rows, rows_of

__all__ = ["TEXT", "Observer", "Step", "fault_step", "numbered"]


class LostMessage(NamedTuple):
    """A message that no handler got."""

    receiver: str
    content: str
    fate: str
    label: str
    name: str  # of its kind, in the words of its system


@dataclass(eq=False)
class Step:
    """A step of the run, before it is known whether the story needs it."""

    time_ns: int
    node: str
    kind: str
    label: str
    content: str
    sender: str | None = None
    sent_in: Step | None = None  # for a host's exception or timer, its likely cause
    changes: tuple[tuple[str, str, str], ...] = ()
    replies: list[str] = field(default_factory=list)
    ops: list[int] = field(default_factory=list)  # the ids of the operations that begin here, or that a host ends here
    group: object = None  # equal for the repetitions of an exception
    position: int = -1  # the index of its first row in the trace, which orders the steps of one instant
    armed_in: Step | None = None  # for a timer, the step that has set it
    is_silent: bool = False  # whether it is known to have sent nothing
    ends_timer: bool = False  # whether its node has fewer timers after it
    message: int | None = None  # the id of its message in the trace
    is_duplicate: bool = False
    clock_jump_ns: int = 0
    skipped: int = 0
    repeats: int = 0
    writes: tuple[tuple[str, str], ...] = ()
    notes: list[tuple[str, int]] = field(default_factory=list)
    lost_messages: list[LostMessage] = field(default_factory=list)
    lost_timers: dict[str, str] = field(default_factory=dict)  # the label of each, by its text


class Observer:
    """Collects the steps of a cluster between two times."""

    def __init__(
        self,
        driver: RunDriver,
        state_of: Callable[[str], Mapping[str, Any]],
        begin_ns: int,
        end_ns: int,
        protocols: Collection[str] = (),
    ) -> None:
        self.driver, self._begin_ns, self._end_ns = driver, begin_ns, end_ns
        self._state_of, self._protocols = state_of, protocols
        self.steps: list[Step] = []
        self._states: dict[str, Mapping[str, Any]] | None = None
        self._latest: dict[str, Step] = {}
        self._senders: dict[int, Step | None] = {}  # by the id of a message
        self._arrived: dict[tuple[str, str, str], list[int]] = defaultdict(list)  # messages that await their handler
        self._taken: int | None = None  # the one of those that the present input is
        self._rows = 0
        self()

    def __call__(self) -> None:
        """Add the step that has just happened, if any."""
        if not self._begin_ns <= self.driver.now_ns <= self._end_ns:
            return
        if self._states is None:
            self._begin()
        evicted = evicted_rows(self.driver)
        rows = list(rows_of(self.driver, max(self._rows - evicted, 0)))
        self._rows = max(self._rows, evicted) + len(rows)
        self._observe(rows)

    def _begin(self) -> None:
        self._states = {name: self._state(name) or {} for name in self.driver.names}
        self._rows = evicted_rows(self.driver) + len(self.driver.trace_from(0)["kind"])
        self.driver.take_inputs()

    def _observe(self, rows: list[Row]) -> None:
        for row in rows:
            if row.kind == "deliver":
                self._arrived[row.node, row.peer, row.label].append(row.id)
            elif (
                row.kind == "duplicate"
                and row.cause in self._senders
                and not any(it.kind == "send" for it in rows[: rows.index(row)])
            ):
                self._senders[row.id] = self._senders[row.cause]
        for handled in self.driver.take_inputs():
            self._add(handled)
            self.steps[-1].position = self._rows - len(rows)
        for row in rows:
            self._attribute(row)

    def _state(self, node: str) -> Mapping[str, Any] | None:
        return self._state_of(node) if self.driver.is_up(node) else None

    def _text(self, content: Any) -> str:
        """Format an input, without the name of the built-in protocol around it."""
        is_wrapped = isinstance(content, dict) and len(content) == 1 and next(iter(content)) in self._protocols
        return TEXT.repr(next(iter(content.values())) if is_wrapped else content)

    def _describe(self, handled: Mapping[str, Any]) -> tuple[str, str, str]:
        """Return the kind, the label and the text of an input."""
        texts = {"start": "", "notice": f"{handled['sender']} has crashed"}
        return handled["kind"], handled["label"], texts.get(handled["kind"], self._text(handled["content"]))

    def _add(self, handled: Mapping[str, Any]) -> None:
        node, sender = handled["node"], handled["sender"]
        kind, label, content = self._describe(handled)
        step = Step(self.driver.now_ns, node, kind, label, content, sender if kind == "message" else None)
        self._taken = None
        step.sent_in = self._origin(handled)
        step.message = self._taken
        assert self._states is not None
        if (state := self._state(node)) is not None:
            step.changes = tuple(differences(self._states.get(node, {}), state))
            self._states[node] = state
        self.steps.append(step)
        self._latest[node] = step

    def _origin(self, handled: Mapping[str, Any]) -> Step | None:
        """Return the step that has sent an input. One that waited for its node has a new id, but keeps its order."""
        if not (waiting := self._arrived[handled["node"], handled["sender"], handled["label"]]):
            return None
        self._taken = number = handled["id"] if handled["id"] in waiting else waiting[0]
        waiting.remove(number)
        return self._senders.get(number)

    def _attribute(self, row: Row) -> None:
        """Attribute a message or response to the latest step of its node."""
        step = self._latest.get(row.node)
        if row.kind in ("send", "duplicate"):
            self._senders.setdefault(row.id, step)
        elif row.kind == "reply" and step is not None:
            step.replies.append(self._response(self.driver.operation(row.id)))

    def _response(self, op: Mapping[str, Any]) -> str:
        result = "" if op["result"] is None and op["kind"] != "read" else f" {TEXT.repr(op['result'])}"
        return f"{op['outcome']}{result} to {self._request(op)}"

    def _request(self, op: Mapping[str, Any]) -> str:
        return self._text(op["call"])


def fault_step(time_ns: int, fault: Any, names: list[str]) -> Step:
    """Return the step of a fault or a repair."""
    kind, targets = _describe(fault)
    return Step(time_ns, targets if targets in names else "", "fault", kind, fault_text(fault))


def numbered(names: list[str], shown: list[Step], culprit: Step | None) -> Story:
    """Return a story of these steps, without a title."""
    numbers: dict[Step | None, int] = {step: number for number, step in enumerate(shown, 1)}
    told = tuple(
        StoryStep(
            numbers[it],
            units.seconds(it.time_ns),
            it.node,
            it.kind,
            it.label,
            it.content,
            it.sender,
            numbers.get(it.sent_in) if it.kind in ("message", "event") else None,
            it.changes,
            tuple(it.replies),
            it.skipped,
            it.repeats,
            units.seconds(it.clock_jump_ns),
            it.writes,
            tuple(it.notes),
            tuple(message[:3] for message in it.lost_messages),
            tuple(it.lost_timers),
            it.is_duplicate,
        )
        for it in shown
    )
    nodes = tuple(name for name in names if any(name in (step.node, step.sender) for step in shown))
    return Story("", nodes, told, numbers.get(culprit))
