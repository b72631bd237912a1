"""Records the changes that each event of a run causes, so that the player can restore any moment.

A *position* counts the events after which something visible changed; position 0 is the start of the recording.
"""

from __future__ import annotations

import json
from bisect import bisect_right
from collections import deque
from collections.abc import Collection, Container, Iterable, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from functools import partial
from typing import TYPE_CHECKING, Any, cast

import numpy as np

from ..cluster.nodes.portrait import LOG_TAIL, TAIL, LogSummary, NodeSummary
from ..errors import InvariantViolation
from ..plot.common._records import NO_NODE
from ..units import number_text
from . import _encode
from ._excerpt import ROWS, Excerpt, TraceCursor
from ._rewinding import Repeat, is_call_due
from ._systems import narration
from ._systems.hash_ring import MAX_KEYS, requested_key, ring_picture

if TYPE_CHECKING:
    from ..cluster import Cluster
    from ..cluster.interface import Checkpoint

CHECKPOINT = 256
"""The number of events between checkpoints, which are forks. Other moments are restored by running one forward."""

LONG_TRACE = 4 * ROWS
"""The number of rows above which the trace of a copy is cleared."""

FOREVER = 2**62
"""A time later than every event, in nanoseconds.

A frozen clock's timers, and the events that a schedule controls, are due after it: their time is not known.
"""

TEXT_LIMIT = 300
"""The maximum length of a message's text. A longer one is truncated, and ends with the number of omitted characters."""

MAX_ITEMS = 100
"""The maximum size of a mapping or a set whose items are shown. A larger one is only counted, since its text is cut."""

_truncate = partial(_encode.truncated, limit=TEXT_LIMIT)

DELIVERED, LOST, PENDING = 0, 1, 2

STORAGE = ("write", "start", "crash", "pause", "resume", "fault")
"""The kinds of trace row that can change a node's disk contents, or whether it is running."""


@dataclass(slots=True)
class Message:
    """A recorded message. ``begin`` is the position of its send; ``label`` and ``text`` index the string tables."""

    id: int
    sent_ns: int
    begin: int
    source: int
    target: int
    label: int
    fate: int = -1  # the position of its delivery or drop, or -1 while it is in flight
    state: int = PENDING
    text: int = 0
    due_ns: int = 0  # the scheduled arrival time, or 0 if it is unknown
    meaning: int = 0  # the text that explains its label


class Words(dict[str, int]):
    """A string table that assigns consecutive numbers to distinct strings."""

    def number(self, word: str) -> int:
        """Return the number of a string, adding the string if it is new."""
        return self.setdefault(word, len(self))


@dataclass(frozen=True)
class Tables:
    """The string tables that all recordings of a player share."""

    labels: Words = field(default_factory=Words)
    texts: Words = field(default_factory=lambda: Words({"": 0}))
    states: Words = field(default_factory=Words)
    entries: Words = field(default_factory=Words)
    cuts: Words = field(default_factory=Words)

    def encode(self) -> dict[str, Any]:
        """Encode all tables for the browser."""
        return {name: _encode.words(list(getattr(self, name))) for name in self.__dataclass_fields__}


class Runner:
    """Runs a cluster one event at a time, and calls :meth:`on_change` after each."""

    def __init__(self, cluster: Cluster) -> None:
        self.position = 0
        self.stopped = ""  # the invariant violation that ended the run, if any
        self._take(cluster)

    def _take(self, cluster: Cluster) -> None:
        """Prepare a cluster to be run from now on."""
        self.cluster = cluster
        self._attach()
        self._cursor = TraceCursor(self._driver)
        # A short past stays, since it has the sends of the messages in flight.
        if not self._cursor.is_full or self._cursor.end > LONG_TRACE:
            self._restart_trace()
        self._handled, self._planned = self._driver.event_count, len(cluster._scheduled)

    def _restart_trace(self) -> None:
        self.cluster.set_trace("full", clear=True)
        self._cursor = TraceCursor(self._driver)

    def _trim_trace(self) -> None:
        """Clear the trace if it is long."""
        if self._cursor.end > LONG_TRACE:
            self._restart_trace()

    def run(self, until_ns: int | None, most: int) -> bool:
        """Run until ``until_ns`` (None for no limit) or position ``most``. Return whether that position was reached."""
        end_ns = FOREVER if until_ns is None else until_ns
        try:
            return self.cluster._run_with_callbacks(end_ns, lambda it: self._steps(it, most))
        except InvariantViolation as violation:
            self.stopped = str(violation).splitlines()[0]
            self._poll()
            return False

    def _steps(self, until_ns: int, most: int) -> bool:
        self._attach()  # a repeated fork(seed=...) replaces the world
        limit_ns = None if until_ns == FOREVER else until_ns
        self._poll()  # record the effects of scheduled callbacks
        while self.position < most:
            if is_call_due(self.cluster, self._driver) or not (self._driver.step(limit_ns) | self._poll()):
                return False
        return True

    def _attach(self) -> None:
        self._driver = self.cluster._driver

    def _poll(self, force: bool = False) -> bool:
        """Advance the position if anything has happened or ``force`` is set. Return whether it advanced."""
        columns = self._cursor.read(self._driver)
        handled, planned = self._driver.event_count, len(self.cluster._scheduled)
        # A scheduled callback can change anything, and an input that was queued for a busy CPU may add no trace row.
        unseen = force or planned != self._planned
        if not unseen and not len(columns["kind"]):
            if handled == self._handled:
                return False
            unseen = handled != self._handled + 1 or self._driver.last_node not in self._driver.names
        self._handled, self._planned = handled, planned
        self.position += 1
        self.on_change(columns, unseen)
        self._trim_trace()
        return True

    def on_change(self, columns: Any, unseen: bool) -> None:
        """Handle the trace rows of a new position. ``unseen`` means that any state may have changed without a row.

        Otherwise a position without rows is one input of the node that has handled the last event.
        """


class Recording(Runner):
    """A run of a cluster, stored as columns. Recording advances the cluster.

    Parameters
    ----------
    cluster : Cluster
        A fork for the exclusive use of the recording.
    tables : Tables
        The string tables.
    sent_ns : mapping of int to int
        The known send times of the messages in flight, by id.
    start_ns : int, optional
        The start time of the recording; by default the cluster's current time.
    """

    reads_all_nodes = False  # whether an event at one node can change the pending events of other nodes
    seeks_fault = True  # whether the still image is to show a later fault in place of the present excerpt

    def __init__(
        self, cluster: Cluster, tables: Tables, sent_ns: Mapping[int, int], start_ns: int | None = None
    ) -> None:
        super().__init__(cluster)
        self.tables = tables
        self.start_ns = self._driver.now_ns if start_ns is None else start_ns
        self.times_ns: list[int] = []
        self.captions: list[tuple[str, int]] = []  # the caption and last position of each script action
        self.checkpoints: list[tuple[int, Checkpoint]] = []
        self._rows: list[tuple[int, int, int, int, int]] = []  # position, kind, node, label, sentence
        self._messages: list[Message] = []
        self._states: list[tuple[int, int, int]] = []  # position, node, state
        self._timers: list[tuple[int, int, int, int]] = []  # position, node, label, ns left + 1 (0: cleared)
        self._logs: list[tuple[int, int, int, int, int]] = []  # position, node, first index, first new index, count
        self._entries: list[int] = []
        self._cuts: list[tuple[int, int]] = []
        self._in_flight: dict[int, Message] = {}
        self._armed: dict[int, dict[int, int]] = {}  # expiry time by node and label
        self._known_logs: dict[int, LogSummary] = {}
        self._sketches: dict[int, Any] = {}
        self._last_states: dict[int, int] = {}
        self._numbers: dict[str, int] = {}
        self._edited: set[str] = set()
        self._paused: set[int] = set()  # their timers expire without a trace row
        self.keys: dict[str, None] = {}  # the keys to mark on a hash ring
        self._ring_plans = Words()
        self._ring_of: dict[str, tuple[Any, int]] = {}  # each server's number of members, and its plan
        self.skipped_ns: int | None = None  # the time after which the past of a finished run is not shown
        self.resumed_at = 0  # the position at which resume() has replaced the cluster
        self.caption_rows: list[tuple[int, str]] = []  # the first trace row of each script action in the excerpt
        self._injected: set[int] = set()  # the ids of the messages that have appeared without a send row
        self._excerpt: Excerpt | None = None  # of the rows that were cleared
        self._read_all(sent_ns)
        # Their sends are in no row, unless the cluster has had a full trace.
        self.first_messages = [row for row in self._driver.pending(payloads=True) if row["id"] in self._in_flight]

    def excerpt(self) -> Excerpt:
        """Return the records for the still image: those around the first fault, or else the first ones."""
        if self._excerpt and not self.seeks_fault:
            return self._excerpt
        latest = Excerpt(self.cluster, self._cursor.first, self._injected, seeks_fault=self.seeks_fault)
        return latest if latest.has_fault else self._excerpt or latest

    def _trim_trace(self) -> None:
        # Clearing records each node's state again, so a large cluster does it less often.
        rows = ROWS + len(self._numbers)
        if self._cursor.end < self._cursor.kept_from + rows:
            return
        excerpt = self.excerpt()
        if excerpt is not self._excerpt and self._cursor.end < excerpt.focus + rows:
            self._cursor.kept_from = excerpt.focus
        else:
            self._excerpt, self.seeks_fault = excerpt, self.seeks_fault and not excerpt.has_fault
            self._restart_trace()

    def _attach(self) -> None:
        self._driver = self.cluster._report_changes(self._on_mutation)

    def _on_mutation(self, what: str, arguments: Sequence[Any]) -> None:
        """Note a change that was made to the world from outside, for example by a scheduled callback."""
        if what == "edit":
            node = arguments[0]
            self._edited.add(node if isinstance(node, str) else self._driver.names[node])

    @property
    def now_ns(self) -> int:
        """The time of the latest position."""
        return self._driver.now_ns

    @property
    def end_ns(self) -> int:
        """The time up to which the run is recorded."""
        return self._driver.now_ns

    @property
    def next_ns(self) -> int | None:
        """The time of the next pending event, or None if there is none."""
        waiting = [row["at_ns"] for row in self._driver.pending()[:1] if row["at_ns"] < FOREVER]
        return min(waiting + [at_ns for at_ns, _ in self.cluster._scheduled[:1]], default=None)

    @property
    def last_fault_ns(self) -> int | None:
        """The time of the last fault that is still to come, or None. The user's scheduled code may be a fault too."""
        faults = [row["at_ns"] for row in self._driver.pending() if row["kind"] == "fault" and row["at_ns"] < FOREVER]
        calls = [at_ns for at_ns, code in self.cluster._scheduled if not isinstance(code, Repeat) or code.call.faults]
        return max(faults + calls, default=None)

    def begin(self, done: bool) -> None:
        """Take the first checkpoint. If ``done`` is set, an action was just applied, and is recorded first."""
        if done:
            self.seeks_fault = False
            self._poll(force=True)
        self.checkpoints.append((self.position, self.cluster._checkpoint()))

    def resume(self, cluster: Cluster) -> None:
        """Continue with a fork of the same run at this or a later time. Its state becomes the next position."""
        if self.end_ns < cluster._view.now_ns:
            self.skipped_ns = self.end_ns
        if self._messages:
            self._excerpt, self.seeks_fault = self.excerpt(), False
        self._take(cluster)
        self._jump(self.now_ns)
        self.resumed_at = self.position
        self.begin(False)

    def _jump(self, time_ns: int) -> None:
        """Add a position with the cluster's whole state, without the events that have led to it."""
        self.position += 1
        self.times_ns.append(time_ns)
        for id in self._in_flight.keys() - {row["id"] for row in self._driver.pending()}:
            self._arrive(id, DELIVERED)
        self._edited.update(self._driver.names)
        self._read_all({})

    def checkpoint(self) -> None:
        """Keep a fork as a checkpoint every ``CHECKPOINT`` positions."""
        if self.position % CHECKPOINT == 0:
            self.checkpoints.append((self.position, self.cluster._checkpoint()))

    def shrink(self) -> list[list[Any]]:
        """Drop the checkpoints that can be reached again, and return the columns, which are then plain data."""
        self.checkpoints = self.checkpoints[:1] + [it for it in self.checkpoints[1:] if it[0] == self.resumed_at]
        self._known_logs.clear()  # the next change of a log then records its whole end
        return [self.times_ns, self._rows, self._messages, self._states, self._timers, self._logs, self._entries]

    def restore(self) -> None:
        """Link the messages again, after the columns of :meth:`shrink` have been filled with copies."""
        self._in_flight = {message.id: message for message in self._messages if message.fate < 0}

    def time_ns(self, position: int) -> int:
        """Return the time at which a position was reached."""
        return self.times_ns[position - 1] if position else self.start_ns

    def at(self, time_ns: int) -> int:
        """Return the last position that was reached at or before ``time_ns``."""
        return bisect_right(self.times_ns, time_ns)

    def moment(self, position: int, time_ns: int) -> tuple[Cluster, dict[int, int]]:
        """Return a fork at ``position``, advanced to ``time_ns``, and the send times of its messages in flight."""
        at, kept = max((it for it in self.checkpoints if it[0] <= position), key=lambda it: it[0])
        runner = Runner(kept.fork())
        runner.position = at
        runner.run(None, position)
        cluster = runner.cluster
        if position - at > CHECKPOINT and not runner.stopped:  # shrink() has dropped the nearer ones
            self.checkpoints.append((position, cluster._checkpoint()))
        later = position == self.position or time_ns < self.times_ns[position]
        if later and time_ns > cluster._view.now_ns and not runner.stopped:
            cluster._run_with_callbacks(time_ns, lambda until: bool(cluster._driver.run_until(until)) and False)
        return cluster, self._sent_before(position)

    def _sent_before(self, position: int) -> dict[int, int]:
        over = (it for it in self._messages if it.begin <= position and (it.fate < 0 or it.fate > position))
        return {it.id: it.sent_ns for it in over}

    # -- reading state --------------------------------------------------------------------------------

    def _read_all(self, sent_ns: Mapping[int, int]) -> None:
        waiting, now_ns = self._driver.pending(payloads=True), self.time_ns(self.position)
        for row in waiting:
            is_new = row["src"] is not None and row["id"] not in self._in_flight
            if is_new and (row["kind"] == "service" or is_in_network(self.cluster, row)):
                sent = min(sent_ns.get(row["id"], now_ns), now_ns)
                source, target = self._number(row["src"]), self._number(row["dst"])
                self._send(row["id"], sent, source, target, row["label"], row["dst"])
        self._read_messages(waiting)
        self._read_timers(waiting)
        self._read_cuts()
        all_nodes = range(len(self._driver.names))
        self._read_nodes(all_nodes, all_nodes)

    def on_change(self, columns: Any, unseen: bool) -> None:
        kinds, labels, now = columns["kinds"], columns["labels"], self.now_ns
        self.times_ns.append(now)
        touched, rewritten, new, everything = set(), set(), False, unseen
        rows = zip(*(columns[it].tolist() for it in ("kind", "node", "peer", "label", "id")), strict=True)
        names = self._driver.names
        if not unseen and not len(columns["kind"]):
            handler = cast("str", self._driver.last_node)
            touched = {names.index(handler), self._number(handler)}
        for code, actor, other, label, id in rows:
            kind, node = kinds[code], self._number(names[actor]) if 0 <= actor < len(names) else actor
            touched |= {actor, node}
            if kind in STORAGE:
                rewritten.add(node)
            new |= kind in ("send", "duplicate")
            everything |= kind == "fault" and node == actor
            self._read_row(code, kind, (actor, other), labels[label], id, now, names)
        # Read only the pending events of the affected nodes; in a large cluster, most others are unchanged.
        some = None if everything or self.reads_all_nodes else {it for it in touched if 0 <= it < len(names)}
        some = None if some is None else some | self._paused
        waiting = self._driver.pending(some, payloads=new)
        if new:
            self._read_messages(waiting)
        self._read_timers(waiting, some)
        if everything:
            self._read_cuts()
            touched = rewritten = set(range(len(names)))
        self._read_nodes(sorted(it for it in touched if 0 <= it < len(names)), rewritten)
        self.checkpoint()

    def _read_row(
        self, code: int, kind: str, ends: tuple[int, int], label: str, id: int, now_ns: int, names: Sequence[str]
    ) -> None:
        """Record a row of the trace as the send or the arrival of a message, or as a sentence."""
        who, whom = (names[end] if 0 <= end < len(names) else "" for end in ends)
        node, peer = (self._number(names[end]) if 0 <= end < len(names) else end for end in ends)
        if kind in ("send", "duplicate"):
            self._send(id, now_ns, node, peer, label, whom)
        elif kind in ("deliver", "drop"):
            if id not in self._in_flight and kind == "deliver":
                self._send(id, now_ns, peer, node, label, who)  # it was injected, so it has no send row
                self._injected.add(id)
            self._arrive(id, LOST if kind == "drop" else DELIVERED)
        elif kind != "write" and (node == ends[0] or kind not in STORAGE):
            self._add_row(code, node, label, narration.sentence(self.cluster, kind, who, whom, label, id))

    def _add_row(self, code: int, node: int, label: str, sentence: str) -> None:
        tables = self.tables
        self._rows.append((self.position, code, node, tables.labels.number(label), tables.texts.number(sentence)))

    def _number(self, name: str | None) -> int:
        """Return the number of the node at which a node is shown."""
        assert name is not None
        if name not in self._numbers:
            own = {node: number for number, node in enumerate(self._driver.names)}
            self._numbers = {node: own[self.cluster._host_of(node)] for node in own}
        return self._numbers[name]

    def _send(self, id: int, sent_ns: int, source: int, target: int, label: str, receiver: str | None) -> None:
        """Record a message. ``receiver`` is the node that is shown at ``target``, whose system names the message."""
        message = Message(id, sent_ns, self.position, source, target, self.tables.labels.number(label))
        if receiver:
            message.meaning = self.tables.texts.number(narration.meaning(self.cluster, receiver, label))
        self._in_flight[id] = message
        self._messages.append(message)

    def _arrive(self, id: int, state: int) -> None:
        message = self._in_flight.pop(id, None)
        if message is not None:
            message.fate, message.state = self.position, state

    def _read_messages(self, waiting: Sequence[Any]) -> None:
        """Record the text and the scheduled arrival time of each new message."""
        for row in waiting:
            message = self._in_flight.get(row["id"])
            if message is not None and not message.due_ns:
                message.text = self.tables.texts.number(message_words(row["payload"], row["label"]))
                message.due_ns = row["at_ns"]
                if len(self.keys) < MAX_KEYS and (key := requested_key(row["payload"])) is not None:
                    self.keys[key] = None

    def _read_timers(self, waiting: Sequence[Any], nodes: Collection[int] | None = None) -> None:
        """Record the timers that were set or cleared at ``nodes``, or at all nodes if it is None."""
        due: dict[int, dict[int, int]] = {}
        for row in waiting:
            if self.is_shown(row):
                timers = due.setdefault(self._number(row["dst"]), {})
                label = self.tables.labels.number(row["label"])
                timers[label] = min(row["at_ns"], timers.get(label, row["at_ns"]))
        now = self._driver.now_ns
        for node in sorted(self._armed.keys() | due.keys() if nodes is None else nodes):
            before, timers = self._armed.get(node, {}), due.get(node, {})
            new = ((label, at) for label, at in timers.items() if before.get(label) != at)
            self._timers += [(self.position, node, label, min(max(at - now, 0) + 1, FOREVER)) for label, at in new]
            self._timers += [(self.position, node, label, 0) for label in sorted(before.keys() - timers.keys())]
            self._armed[node] = timers

    def is_shown(self, row: Any) -> bool:
        """Return whether to show a pending event at its node."""
        return bool(row["kind"] == "timer" and self.cluster._host_of(row["dst"]) == row["dst"])

    def _read_cuts(self) -> None:
        cuts = [[self._number(a), self._number(b)] for a, b in self.cluster.cuts]
        self._cuts.append((self.position, self.tables.cuts.number(json.dumps(cuts, separators=(",", ":")))))

    def _read_nodes(self, nodes: Iterable[int], rewritten: Container[int]) -> None:
        """Record the summaries of ``nodes``, skipping those whose summary and disk contents are unchanged.

        Only the end of a log is read, and of that only the new entries, unless the node's state was edited.
        """
        names = self._driver.names
        for node in (node for node in nodes if self._number(names[node]) == node):
            (self._paused.add if self._driver.is_paused(names[node]) else self._paused.discard)(node)
            sketch, known = self.cluster._sketch(names[node]), self._known_logs.get(node)
            if sketch is not None and sketch == self._sketches.get(node) and node not in rewritten:
                continue
            self._sketches[node] = sketch
            summary = self.cluster._shown_summary(names[node], TAIL, None if names[node] in self._edited else known)
            state = self.tables.states.number(self._state(names[node], summary))
            if state != self._last_states.get(node):
                self._last_states[node] = state
                self._states.append((self.position, node, state))
            if summary.log is not None:
                self._read_log(node, summary.log)
        self._edited.clear()

    def _state(self, name: str, summary: NodeSummary) -> str:
        """Return the displayed state of a node, without its log entries, as JSON."""
        state: dict[str, Any] = {
            "up": self._driver.is_up(name),
            "paused": self._driver.is_paused(name),
            "role": summary.role,
            "tone": summary.tone,
            "badge": summary.badge,
            "below": summary.below,
            "facts": [[key, fact_words(it)] for key, it in summary.facts.items()],
            "timer": summary.timer,
            "votes": [[self._number(it), said] for it, said in summary.votes.items()],
            "reached": [[self._number(it), index] for it, index in summary.reached.items()],
        }
        if summary.column is not None:
            state |= {
                "column": int(summary.column),
                "waiting": int(summary.waiting),
                "serving": int(summary.in_service),
            }
        if summary.log is not None:
            state |= {"committed": summary.log.committed, "applied": summary.log.applied, "unit": summary.log.unit}
        if self.cluster._has_hash_ring and state["up"] and summary.role == "server":
            state["ring"] = self._read_ring(name, summary.facts.get("members"))
        return json.dumps(state, separators=(",", ":"))

    def _read_ring(self, server: str, members: Any) -> int:
        """Return the index of the hash ring that a server knows. It is read when the number of members changes."""
        if server not in self._ring_of or self._ring_of[server][0] != members:
            plan = cast("Any", self.cluster)._ring_view(server)["ring"]
            self._ring_of[server] = members, self._ring_plans.number(json.dumps(plan))
        return self._ring_of[server][1]

    def rings(self) -> list[dict[str, Any]]:
        """Return the hash rings that the servers have known."""
        return [ring_picture(json.loads(plan), self.keys) for plan in self._ring_plans]

    def _read_log(self, node: int, log: LogSummary) -> None:
        """Record the changes in the last ``LOG_TAIL`` entries of a log. Those that ``log`` omits are known."""
        known, start = self._known_logs.get(node), max(log.first, log.last + 1 - LOG_TAIL)
        before = list(known.entries[start - known.start :]) if known is not None and known.start <= start else []
        omitted = max(log.start - start, 0)
        read = list(log.entries[max(start - log.start, 0) :])
        same = omitted + _common_prefix(before[omitted:], read)
        new = read[same - omitted :]
        self._known_logs[node] = replace(log, entries=before[:same] + new, kept=start - log.first)
        if known is not None and (known.first, known.last) == (log.first, log.last) and not new:
            return
        self._logs.append((self.position, node, log.first, start + same, len(new)))
        self._entries += [self.tables.entries.number(f"{group}\t{_truncate(log.words(it))}") for group, it in new]

    def message(self, place: int) -> tuple[int, str]:
        """Return the id of a recorded message, and a short description of it."""
        it, names = self._messages[place], self._driver.names
        return it.id, f"{list(self.tables.labels)[it.label]} {names[it.source]} - {names[it.target]}"

    # -- encoding -------------------------------------------------------------------------------------

    def encode(self) -> dict[str, Any]:
        """Encode the recording for the browser: its time range, node names and columns."""
        ring = [self._number(it) for it in self.cluster.nodes]
        names = self._driver.names
        groups: dict[str, tuple[Sequence[Sequence[int]], str]] = {
            "row": (self._rows, "position kind node label sentence"),
            "message": (
                [self._message_row(it) for it in self._messages],
                "ago begin fate state from to label text took meaning",
            ),
            "state": (self._states, "position node state"),
            "timer": (self._timers, "position node label left"),
            "log": (self._logs, "position node first from count"),
            "cut": (self._cuts, "position cuts"),
        }
        columns = {"time": _encode.time_column(np.asarray(self.times_ns, np.float64) / 1e9)}
        for group, (rows, fields) in groups.items():
            table = np.asarray(rows, np.int64).reshape(len(rows), len(fields.split()))
            for i, name in enumerate(fields.split()):
                values = table[:, i]
                columns[f"{group}_{name}"] = _encode.column(np.where(values < 0, NO_NODE, values))
        columns["entry"] = _encode.column(np.asarray(self._entries, np.int64))
        return {
            "start": self.start_ns / 1e9,
            "end": self.end_ns / 1e9,
            "names": names,
            "ring": ring,
            "rings": self.rings(),
            "joined": self.cluster._is_joined,
            "stopped": self.stopped,
            "idle": self.next_ns is None,
            "columns": columns,
        }

    def _message_row(self, it: Message) -> list[int]:
        """Return a message's columns: its age at ``begin``, ``fate + 1`` (0: in flight), its latency, and so on."""
        ago, took = self.time_ns(it.begin) - it.sent_ns, min(max(it.due_ns - it.sent_ns, 0), FOREVER)
        return [ago, it.begin, it.fate + 1, it.state, it.source, it.target, it.label, it.text, took, it.meaning]

    def counts(self) -> tuple[int, int]:
        """Return the numbers of events and of messages."""
        return self.position, len(self._messages)


def is_in_network(cluster: Cluster, row: Any) -> bool:
    """Return whether a pending event is a message, other than one between a node of a system and its guest."""
    if row["kind"] != "message":
        return False
    return bool(row["src"] in (None, row["dst"]) or cluster._host_of(row["src"]) != cluster._host_of(row["dst"]))


def _common_prefix(a: Sequence[Any], b: Sequence[Any]) -> int:
    """Return the length of the common prefix of two sequences."""
    most = min(len(a), len(b))
    if a[:most] == b[:most]:
        return most
    return next((i for i, (x, y) in enumerate(zip(a, b, strict=False)) if x != y), most)


def fact_words(value: Any) -> str:
    """Format one value of a node's status as short text.

    Examples
    --------
    >>> fact_words(None), fact_words(0.000328093), fact_words(True)
    ('-', '0.0003281', 'yes')
    """
    return _truncate(number_text(value, 4) if isinstance(value, float) else _compact(value))


def message_words(payload: Any, label: str) -> str:
    """Format a message's payload with one line per field.

    Examples
    --------
    >>> print(message_words({"raft": {"ask": {"term": 2, "last": None, "entries": [1, 2, 3, 4]}}}, "ask"))
    term: 2
    last: -
    entries: 4 items
    """
    is_of_pool = isinstance(payload, Mapping) and "load_balancer" in payload
    while isinstance(payload, Mapping) and len(payload) == 1:
        ((key, inside),) = payload.items()
        if not isinstance(inside, Mapping) and key != label:
            break
        payload = inside
    if payload is None or payload == label or (isinstance(payload, str) and payload.endswith(label)):
        return ""
    if isinstance(payload, Mapping):
        fields = _pool_fields(payload) if is_of_pool else payload
        return _truncate("\n".join(f"{key}: {_compact(value)}" for key, value in fields.items()))
    return _truncate(_compact(payload))


def _pool_fields(message: Mapping[str, Any]) -> dict[str, Any]:
    """Return the fields of a pool's message. Its body and its details come first, as far as it has any."""
    fields = dict(message)
    details = {"body": fields.pop("body", None), **(fields.pop("details", None) or {})}
    return {name: value for name, value in details.items() if value not in (None, [])} | fields


def _compact(value: Any) -> str:
    if value is None:
        return "-"
    if isinstance(value, bool):
        return "yes" if value else "no"
    if isinstance(value, str):
        return value
    if isinstance(value, int):  # the most frequent case, before the slow tests for abstract classes
        return str(value)
    if isinstance(value, bytes):
        return f"{len(value):,} bytes"
    most = 3 if isinstance(value, list | tuple) else MAX_ITEMS
    if isinstance(value, list | tuple | Mapping | Set | deque) and len(value) > most:
        return f"{len(value):,} items"
    if isinstance(value, Mapping):
        return " ".join(f"{key}={_compact(it)}" for key, it in value.items())
    if isinstance(value, list | tuple):
        return ", ".join(map(_compact, value)) or "none"
    return str(value)
