"""Recording of a cluster in manual mode, where the caller chooses each event.

Manual mode has no meaningful simulated time, so the recording makes up a time axis with one ``BEAT`` per event. Event
number p (position p) happens at p - 1/2 beats, and the messages that it sends finish their animation at p beats.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from typing import TYPE_CHECKING, Any

from .. import units
from ..errors import InvariantViolation, ParameterError, ParameterTypeError
from ..plot.diagrams._causality import KINDS as ROW_KINDS
from ._recording import Message, Recording, Tables, is_in_network

if TYPE_CHECKING:
    from ..cluster import Cluster

BEAT = units.SECOND
"""The duration of one event on the artificial time axis of manual mode, in nanoseconds."""

Action = Callable[[Any], object]
Script = Action | Sequence[Action | tuple[str, Action]]

KINDS = ("step", "edit")
"""The row kinds that only manual recordings have: the start of a script step, and an edit of a node's state."""


class ManualRecording(Recording):
    """A recording of a cluster in manual mode. Every event that the caller triggers is one position.

    Parameters
    ----------
    cluster : Cluster
        A fork for the exclusive use of the recording.
    tables : Tables
        The string tables.
    start : int
        The position in the parent branch at which the recording starts.
    most : int
        The maximum number of positions.
    """

    reads_all_nodes = True
    seeks_fault = False

    def __init__(self, cluster: Cluster, tables: Tables, start: int, most: int) -> None:
        self._most = most
        self._caption = ""
        self._edits: list[int] = []
        super().__init__(cluster, tables, {}, start * BEAT)
        self._codes = dict(zip(KINDS, range(len(ROW_KINDS), 256), strict=False))
        self.begin(False)

    @property
    def now_ns(self) -> int:
        return self.start_ns + max(self.position * BEAT - BEAT // 2, 0)

    @property
    def end_ns(self) -> int:
        return self.start_ns + self.position * BEAT

    def perform(self, script: Script) -> None:
        """Execute the steps of a script, stopping at the first invariant violation."""
        for caption, act in steps_of(script):
            if self.stopped:
                return
            self._perform(caption, act)

    def _perform(self, caption: str, act: Action) -> None:
        before, self._caption = self.position, caption
        if caption and not self._excerpt:
            self.caption_rows.append((self._cursor.end, caption))
        try:
            with self.cluster._annotating_violations():
                act(self.cluster)
        except InvariantViolation as violation:
            self.stopped = str(violation).splitlines()[0]
            self._poll()
        finally:
            if self.position == before:
                self._poll(force=True)
            self._caption = ""
        if caption:
            self.captions.append((caption, self.position))

    def _on_mutation(self, what: str, arguments: Sequence[Any]) -> None:
        super()._on_mutation(what, arguments)
        if what == "edit":
            self._edits.append(self._number(next(iter(self._edited))))
        self._poll(force=what == "edit")

    def on_change(self, columns: Any, unseen: bool) -> None:
        if self.position > self._most:
            raise ParameterError("events", self._most, "at least the number of events that the script causes")
        if self._caption:
            self._add_row(self._codes["step"], -1, self._caption, "")
            self._caption = ""
        for node in self._edits:
            self._add_row(self._codes["edit"], node, "", f"the state of {self._driver.names[node]} is edited")
        self._edits.clear()
        super().on_change(columns, unseen)

    def _read_timers(self, waiting: Sequence[Any], nodes: Collection[int] | None = None) -> None:
        super()._read_timers(waiting, nodes)
        mine = [row for row in waiting if is_in_network(self.cluster, row) and row["id"] not in self._in_flight]
        for row in mine:  # a message from a node to itself has no send row
            source, target = self._number(row["src"]), self._number(row["dst"])
            self._send(row["id"], self.now_ns, source, target, row["label"], row["dst"])
            self._injected.add(row["id"])
        if mine:
            self._read_messages(self._driver.pending(payloads=True))

    def checkpoint(self) -> None:
        """Keep a fork of every position, since a manual run cannot be replayed from an earlier checkpoint."""
        self.checkpoints.append((self.position, self.cluster._checkpoint()))

    def moment(self, position: int, time_ns: int) -> tuple[Cluster, dict[int, int]]:
        return self.checkpoints[position][1].fork(), {}

    def is_shown(self, row: Any) -> bool:
        """Return whether to show a pending event at its node. In manual mode this includes more than timers."""
        return row["kind"] not in ("fault", "load") and not is_in_network(self.cluster, row)

    def _message_row(self, it: Message) -> list[int]:
        return [0, it.begin, it.fate + 1, it.state, it.source, it.target, it.label, it.text, 0, it.meaning]


def steps_of(script: Script) -> list[tuple[str, Action]]:
    """Return the steps of a script as (caption, action) pairs."""
    if callable(script):
        return [("", script)]
    allowed = "a callable, or a sequence of callables and (caption, callable)"
    if isinstance(script, str) or not isinstance(script, Sequence):
        raise ParameterTypeError("script", script, allowed)
    found: list[tuple[str, Action]] = []
    for place, it in enumerate(script):
        caption, act = it if isinstance(it, tuple) and len(it) == 2 else ("", it)
        if not isinstance(caption, str) or not callable(act):
            raise ParameterTypeError(f"script[{place}]", it, "a callable, or (caption, callable)")
        found.append((caption, act))
    return found
