"""The record of steps that a full trace keeps (``sim/recorders/steps.rs``). Stories and diagrams both read it."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable, Sequence
from typing import Any, Generic, NamedTuple, TypeVar

_Step = TypeVar("_Step")

INTERRUPTED, ROLLED_BACK = "interrupted by a crash", "memory rolled back"
"""The remarks that a crash falls within a handler, and that invariants need not remember that handler's end."""


class Wait(NamedTuple):
    """A write, a message or a response that has waited for a sync."""

    row: int  # the number of rows before it; for a write, that is its own row
    kind: str  # "write", "send" or "reply"
    target: int  # the index of a message's receiver, or a response's operation in its part
    label: str  # the kind of a message
    end_ns: int | None  # the time of its sync or of the crash; None if it still waits
    is_lost: bool


class Mark(NamedTuple):
    """A statement of a handler about the operations that it serves (``sim/recorders/marks.rs``)."""

    kind: str  # "serves", "returns", "ends", "parks", or "held" with a time as its name
    place: tuple[int, int, int]  # the numbers of rows, events and waits that its step has made before it
    names: Sequence[int]
    reason: str


class Record(NamedTuple):
    """A call of a handler, or the release of one held output. Its ``trigger`` gives the meaning of ``input``."""

    number: int
    time: int
    node: int
    trigger: str
    input: int | None
    own_message: str | None
    rows: tuple[int, int]
    events: tuple[int, int]
    changes: tuple[bool, bool]
    waits: Sequence[Wait]
    timer_text: str  # the text of a user's timer whose label is only its type
    marks: Sequence[Sequence[Any]] | None  # the fields of each Mark; None if the run has not recorded them


def records_of(steps: Iterable[Sequence[Any]], *, with_kills: bool = False) -> list[Record]:
    """Convert the result of ``RunView.handler_calls``. A kill is a step of the operating system, not of the node."""
    records = (record for step in steps if (record := Record(*step)).trigger != "kill" or with_kills)
    return [record._replace(waits=[*map(Wait._make, record.waits)]) if record.waits else record for record in records]


class Creators(Generic[_Step]):
    """Finds the step that has armed a timer or sent a message."""

    def __init__(self) -> None:
        self._ranges: list[tuple[int, int, _Step]] = []

    def add(self, record: Record, step: _Step) -> None:
        """Attribute the events of the next record to a step."""
        if record.events[1]:
            self._ranges.append((record.events[0], sum(record.events), step))

    def get(self, event: int | None) -> _Step | None:
        """Return the step that has created the event with this id."""
        if event is None or not (index := bisect_right(self._ranges, event, key=lambda entry: entry[0])):
            return None
        _, end, step = self._ranges[index - 1]
        return step if event < end else None
