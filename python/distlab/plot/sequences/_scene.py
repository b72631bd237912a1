"""The contents of a sequence diagram, before any geometry. Times are in nanoseconds."""

from __future__ import annotations

from collections import Counter
from collections.abc import Hashable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from ..._core import Scope
from ...cluster.steps import Record
from ...cluster.words import Label, Tone
from ...measure.causes import Owner

DOWN, PAUSED = "down", "paused"

DELIVERS = "delivers"
"""The label of the remark with which a member of a broadcast group records a delivery."""

IN_FORCE = "At the start:"

PARTLY_CUT = "A shaded node may have lost only some of its links."


class Band(NamedTuple):
    """A state on a lifeline. An empty text means none."""

    text: str = ""
    tone: Tone | None = None


@dataclass(eq=False)
class Call:
    """An operation. ``part`` is empty for a client's operation, and otherwise names the part that was called."""

    part: str
    number: int
    op: Mapping[str, Any]
    begin: Step
    end: Step | None = None
    request: str = ""
    result: str = ""
    owner: Owner = ("", -1)
    """Its name in the recorded causes."""
    is_recorded: bool = False
    """Whether those have all of its work."""


@dataclass(eq=False, repr=False)  # a repr would follow every path through the steps
class Step:
    """Something that happens at one node at one time: an arrival, the call of a handler, or a fault."""

    time: int
    node: str
    """The node in the trace. It is empty for a fault of the network."""
    lane: str
    """The lifeline: the node, or the host of a guest."""
    kind: str
    """The kind of the row that begins it; or "handle" or "release" after a wait for the processor or the disk."""
    label: str = ""
    """The label of that row."""
    text: str = ""
    """The words for its timer or its fault."""
    cause: Step | None = None
    received: Arrow | None = None
    sent: list[Arrow] = field(default_factory=list)
    begins: list[Call] = field(default_factory=list)
    completes: list[Call] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    note_rows: dict[str, list[int]] = field(default_factory=dict)
    """The rows of each note that a handler has made."""
    losses: list[str] = field(default_factory=list)
    """Those of its notes that tell of the writes and outputs that a crash has destroyed."""
    records: list[Record] = field(default_factory=list)
    """The calls of handlers that it stands for: those of its node and of that node's guests."""
    scopes: list[Scope] = field(default_factory=list)
    """The scopes of those."""
    changes: tuple[int, int] | None = None
    """The numbers of its changes of the recorded state and of the role; None if that was not recorded."""
    role: Band | None = None
    """The node's new role, if that has changed."""
    state: Band | None = None
    """The node's new state, if that has changed."""
    cut_off: list[list[str]] | None = None
    """The groups of nodes that are cut off from now on, if a fault has changed them."""
    owners: frozenset[Call] = frozenset()
    """The operations that it serves."""
    is_expiry: bool = False
    """Whether it is a user's timer that neither sends nor arms. It may change attributes, which are not recorded."""
    has_events: bool = False
    """Whether it sends a message, arms a timer or begins work."""
    is_needed: bool = False
    """Whether it is drawn although it sends nothing: a crash destroys its effects, or a story tells it."""
    writes: bool = False
    """Whether it writes to the disk."""
    is_unsynced: bool = False
    """Whether its messages or responses wait for the disk until a crash, or beyond the rows that were read."""
    snapshots: list[int] = field(default_factory=list)
    """The numbers of the snapshots for which it records its state."""
    missed: list[str] = field(default_factory=list)
    """The receivers of its messages that a crash has destroyed before they left."""
    spared: Sequence[str] = ()
    """The nodes that its isolation does not affect, because they are added later."""
    deliveries: dict[int, int] = field(default_factory=dict)
    """The row of each broadcast that it delivers, with the position in its node's log, from 1."""
    integers: tuple[Sequence[int], Sequence[int]] | None = None
    """The integers of the node's recorded state before and after it, if it changes that state."""
    y: float = 0.0

    @property
    def size(self) -> int:
        """Its share of a diagram: the number of its messages, or 1 for an event that is no arrival."""
        return max(len(self.sent), self.received is None and self.kind not in ("handle", "release"))

    @property
    def origin(self) -> Step:
        """The step at which its input has arrived, before any wait for the processor or the disk."""
        step = self
        while step.cause is not None and step.kind in ("handle", "release"):
            step = step.cause
        return step

    @property
    def trigger(self) -> Arrow | None:
        """The message that this step handles, also if that has waited."""
        origin = self.origin
        return None if origin.kind == "drop" else origin.received


@dataclass(eq=False)
class Arrow:
    """A message. It has no target if it was lost when it was sent, or has not arrived."""

    id: int
    kind: str
    source: Step
    to: str
    """The lifeline of the receiver."""
    sender: str = ""
    """The node in the trace, which may be a guest of the source."""
    label: Label = Label("")  # noqa: RUF009
    content: bytes = b""
    """Its data, if messages with equal labels may differ in a way that matters. They are then not drawn as equal."""
    target: Step | None = None
    loss: str = ""
    """The reason why it was dropped."""
    original: Arrow | None = None
    """The message of which the network has made this duplicate."""
    request: Arrow | None = None
    """The message that it answers."""
    scope: Scope | None = None
    """The scope that has sent it."""
    owners: frozenset[Call] = frozenset()
    exchange: Hashable = None
    """A value that only a request, its retransmissions and its replies share, if their system declares one."""
    is_specific: bool = False
    """Whether it serves particular operations even if the scene has none of them, unlike a message of an election."""
    is_unattributed: bool = False
    """Whether it may serve operations of which the run has not recorded that."""


class Fold(NamedTuple):
    """Steps that stand for several equal episodes."""

    first: Step
    last: Step
    count_: int
    periods: tuple[int, ...]
    """The times from each episode to the next."""
    end: int


class Span(NamedTuple):
    """A wait on the lifeline of its first step. It lasts beyond the diagram if its end is not drawn."""

    begin: Step
    end: Step | None
    text: str
    """Its reason and its length, such as "in the queue, 12 ms". It is empty if an equal wait has the label."""
    is_work: bool = False
    """Whether the record proves service. Otherwise the node only holds the request, and may or may not work on it."""


class Lifeline(NamedTuple):
    """The condition of a node before its first step."""

    role: Band = Band()
    state: Band = Band()
    outage: str = ""
    """``DOWN``, ``PAUSED``, or empty."""


@dataclass
class Scene:
    """Steps in their order, with the conditions before them, and the counts of what was left out."""

    steps: list[Step]
    lifelines: dict[str, Lifeline]
    """All nodes of the run that can have a lifeline, in their own order."""
    cut_off: list[list[str]] = field(default_factory=list)
    servers: frozenset[str] = frozenset()
    lanes: list[str] = field(default_factory=list)
    """The lifelines that are drawn, from left to right."""
    folds: list[Fold] = field(default_factory=list)
    waits: list[Span] = field(default_factory=list)
    snapshots: list[list[Step]] = field(default_factory=list)
    """The cut of each snapshot: the steps at which its nodes record their states."""
    left_out: Counter[str] = field(default_factory=Counter)
    """The numbers of messages that are not drawn, by the plural for them."""
    active: set[str] = field(default_factory=set)
    """The nodes that have such messages, other than background."""
    faulty: list[str] = field(default_factory=list)
    """The nodes that get a lifeline even without a step: they are down or paused at first, or miss a message."""
    outages: list[tuple[str, str]] = field(default_factory=list)
    """The node and the words of each crash or pause during the followed operations."""
    remarks: list[str] = field(default_factory=list)
    now: int = 0
    """The time at which the run ends."""
    window_start: int | None = None
    """The time at which the window begins; None if no step precedes it."""
    later_count: int = 0
    """The number of the subject's messages after its steps, if it is a first part."""
    is_timed: bool = True
    is_cut: bool = False
    """Whether later rows of the subject were not read."""

    @property
    def arrows(self) -> list[Arrow]:
        """The messages in the order of sending."""
        return [arrow for step in self.steps for arrow in step.sent]

    @property
    def message_count(self) -> int:
        """The number of messages between lifelines that the arrows stand for, with the repetitions of folds."""
        repeats = {step: fold.count_ for fold in self.folds for step in self.steps_of(fold)}
        return sum(repeats.get(arrow.source, 1) for arrow in self.arrows if arrow.to != arrow.source.lane)

    @property
    def crossing(self) -> list[str]:
        """The unshaded lifelines whose messages to or from a shaded one are sent and delivered during its fault."""
        groups, sent, found = self.cut_off, set[Arrow](), set[str]()
        for step in self.steps:
            if step.cut_off is not None:
                groups, sent = step.cut_off, set()
            sent.update(step.sent)
            if (arrow := step.received) and arrow in sent and not arrow.loss and arrow.to != arrow.source.lane:
                unshaded = {arrow.source.lane, arrow.to}.difference(*groups)
                found.update(unshaded if len(unshaded) == 1 else ())
        return sorted(found)

    def steps_of(self, fold: Fold) -> list[Step]:
        """Return the steps of a fold."""
        return self.steps[self.steps.index(fold.first) : self.steps.index(fold.last) + 1]
