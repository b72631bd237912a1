"""Reads from a trace the states and roles of each node over time, and the duration of each fault."""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass, field, replace
from itertools import chain
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from ... import units
from ...cluster.interface import COMMON_ROLES
from ...cluster.timeline import CHANGES, Timeline, timeline_of
from ..common._records import LEADERSHIP, UP, FaultInterval, TextColumn, Trace, column, columns_of
from ..common._style import duration
from ._connectivity import LINK_FAULTS, LinkFault, Split, listed, splits

if TYPE_CHECKING:
    from ...cluster import Cluster


NO_ROLE, DOWN, PAUSED = "up", "down", "paused"

SLOW, CLOCK, DISK, OMISSION, BYZANTINE = "slow", "clock fault", "disk fault", "drops messages", "Byzantine"
WEATHER, UNRECORDED = "degraded links", "other fault"

UNKNOWN_FAULTS = "faults may be missing: the trace was off or lost rows"


class Span(NamedTuple):
    """A period in which a node has one role, or is down or paused. Times are in seconds."""

    start: float
    end: float
    state: str
    term: int


class Episode(NamedTuple):
    """A fault other than a crash, a pause or a cut link. Without nodes, it affects the whole network."""

    start: float
    end: float
    nodes: tuple[str, ...]
    family: str
    words: str


class _Event(NamedTuple):
    time: float
    kind: str  # "start", "role", "suspend", "restate", or the kind of a fault
    fields: Mapping[str, Any]


@dataclass
class Run:
    """The course of a run. Whatever has not ended lasts until infinity."""

    names: list[str]
    members: list[str]
    """The nodes that always get a row: all but the clients."""
    now: float | None
    """The time at which the trace was taken, in seconds; None if it is unknown."""
    last: float
    """The time of the last event, in seconds."""
    spans: dict[str, list[Span]] = field(default_factory=dict)
    episodes: list[Episode] = field(default_factory=list)
    splits: list[Split] = field(default_factory=list)
    gaps: list[tuple[float, float]] = field(default_factory=list)
    """The periods that were not recorded."""
    caveat: str | None = None
    """A caption that says what may be missing, other than in the gaps."""

    @classmethod
    def of(cls, trace: Any) -> Run:
        """Read a trace, or a mapping of its columns."""
        columns, timeline = columns_of(trace, "trace"), timeline_of(trace)
        rows = _Rows(columns, timeline, getattr(trace, "dropped", 0))
        events = rows.events()
        last = max([float(np.max(column(columns, "time"), initial=0.0)), *(it.time for it in events[-1:])])
        members = timeline.get("nodes") or [it for it in rows.names if it in rows.noted] or rows.names
        run = cls(rows.names, list(members), timeline.get("now"), last)
        _Reader(run, rows.first_roles(), rows.is_truncated).read(events, timeline.get("hosts", ()))
        if getattr(trace, "dropped", 0) and not rows.reporting and not run.gaps:
            run.caveat = "roles may be missing: the trace has dropped rows"
        return run

    @classmethod
    def of_faults(cls, cluster: Cluster) -> Run:
        """Read the faults of a cluster, which it logs at every trace level. Nodes have no roles."""
        if (log := cluster._view.fault_log()) is None:
            return replace(cls.of(cluster.trace), caveat=UNKNOWN_FAULTS)
        names = cluster._view.names
        events = [_Event(0.0, "start", {"node": name}) for name in names]
        for time_ns, fault in log:
            kind, fields = (fault, {}) if isinstance(fault, str) else next(iter(fault.items()))
            events.append(_Event(units.seconds(time_ns), "start" if kind in UP else kind, fields))
        run = cls(names, cluster.nodes, cluster._now, cluster._now)
        _Reader(run, {}, is_truncated=False).read(events, {name for name in names if cluster._host_of(name) != name})
        return run

    def only(self, is_kept: Callable[[str], bool]) -> Run:
        """Return the run of some nodes, with the faults of the whole network."""
        episodes = [episode for episode in self.episodes if not episode.nodes or any(map(is_kept, episode.nodes))]
        spans = {node: own for node, own in self.spans.items() if is_kept(node)}
        cuts = [
            split for split in self.splits if any(map(is_kept, chain(split.isolated, split.cut_ends, *split.sides)))
        ]
        return replace(self, spans=spans, episodes=episodes, splits=cuts)

    def labelled_episodes(self) -> list[FaultInterval]:
        """Return the episodes and splits with their labels. Equal episodes of several nodes are merged."""
        merged: dict[tuple[float, float, str], list[str]] = {}
        for it in self.episodes:
            merged.setdefault((it.start, it.end, it.words), []).extend(() if it.family == WEATHER else it.nodes)
        found = []
        for (a, b, words), nodes in merged.items():
            verb = words.replace("drops", "drop") if len(nodes) > 1 else words
            found.append(FaultInterval(a, b, f"{listed(nodes)} {verb}".strip()))
        return sorted(found + [FaultInterval(it.start, it.end, it.label) for it in self.splits])

    def faults(self, until: float) -> list[FaultInterval]:
        """Return all faults. A fault without a repair ends at ``until``."""
        outages: dict[tuple[float, float, str], list[str]] = {}
        for name, spans in self.spans.items():
            for it in (it for it in spans if it.state in (DOWN, PAUSED)):
                outages.setdefault((it.start, it.end, "crashed" if it.state == DOWN else PAUSED), []).append(name)
        found = [FaultInterval(a, b, f"{listed(nodes)} {words}") for (a, b, words), nodes in outages.items()]
        return sorted(it._replace(end=until) if it.end == math.inf else it for it in found + self.labelled_episodes())

    def role_changes(self) -> dict[str, Any]:
        """Return the spans of the nodes that ever have a role, as :func:`distlab.plot.role_changes` does."""
        index, members = {name: place for place, name in enumerate(self.names)}, set(self.members)
        rows = [
            (it.start, index[name], it.state, max(it.term, 0))
            for name, spans in self.spans.items()
            if name in members and any(it.state not in (NO_ROLE, DOWN, PAUSED) for it in spans)
            for it in spans
        ]
        rows.sort(key=lambda it: it[0])
        types = {"time": np.float64, "node": np.uint32, "role": np.str_, "term": np.uint64}
        found = {name: np.array([it[at] for it in rows], kind) for at, (name, kind) in enumerate(types.items())}
        return {**found, "names": tuple(self.names)}


def fault_starts(cluster: Cluster) -> list[float]:
    """Return the start times of a cluster's faults. A part of a system also feels those of the other parts."""
    return [fault.start for fault in Run.of_faults(getattr(cluster, "_system", cluster)).faults(cluster._now)]


class _Rows:
    """Merges the simulator's timeline with the rows of the trace, which stand in where it has no entries.

    Plain columns and traces without a timeline have only rows, and some nodes announce their roles only in notes.
    """

    def __init__(self, columns: Mapping[str, Any], timeline: Timeline, dropped: int) -> None:
        self.timeline = timeline
        self.class_roles: tuple[str, ...] = tuple(timeline.get("noted_roles", ()))
        roles = {*COMMON_ROLES, *self.class_roles, *timeline.get("declared_roles", ())}
        count = len(column(columns, "time"))
        covered = timeline["row"][0] - dropped if len(timeline.get("row", ())) else count
        kinds, labels = (TextColumn.of(column(columns, it), column(columns, f"{it}s", ())) for it in ("kind", "label"))
        early = np.flatnonzero(kinds.among("crash", "pause", "resume", "fault", *UP)[: max(covered, 0)])
        notes = np.flatnonzero(kinds.among("note"))
        kept = np.union1d(early, notes[TextColumn(labels.codes[notes], labels.words).among(*roles)])
        picked = {it: np.asarray(column(columns, it))[kept] for it in ("time", "kind", "node", "peer", "id", "label")}
        names = columns.get("names")
        self.names = [str(it) for it in (Trace.of(columns).names if names is None else names)]
        self.rows = Trace.of({**columns, **picked, "names": self.names})
        self.numbers: list[int] = (kept + dropped).tolist()
        self.covered = covered + dropped
        self.is_truncated = bool(dropped) if covered > 0 or not timeline else bool(timeline["dropped"])
        self.reporting = set(timeline["node"][timeline["role"] > 0].tolist()) if timeline else set()
        self.noted: dict[str, set[str]] = {}
        for at in np.flatnonzero(self.rows.kind.among("note")).tolist():
            if self._counts(at):
                self.noted.setdefault(self.rows.name(int(self.rows.node[at])), set()).add(str(self.rows.label[at]))

    def _counts(self, at: int) -> bool:
        return self.numbers[at] < self.covered or int(self.rows.node[at]) not in self.reporting

    def first_roles(self) -> dict[str, str]:
        """Return the role in which each node starts, for the nodes whose notes imply one."""
        known = self.class_roles or LEADERSHIP
        return {name: known[0] for name, roles in self.noted.items() if roles <= set(known)}

    def events(self) -> list[_Event]:
        """Return all events in order."""
        numbered = [*self._of_timeline(), *self._of_rows()]
        return [event for _, event in sorted(numbered, key=lambda it: it[0])]

    def _of_timeline(self) -> Iterator[tuple[int, _Event]]:
        if not self.timeline:
            return
        faults, roles = iter(self.timeline["faults"]), self.timeline["roles"]
        columns = (self.timeline[it].tolist() for it in ("row", "time_ns", "kind", "node", "role", "term"))
        for row, time_ns, code, node, role, term in zip(*columns, strict=True):
            kind, fields = CHANGES[code], {"node": self.names[node], "role": roles[role], "term": term}
            if kind == "fault":
                fault = next(faults)
                kind, fields = (fault, {}) if isinstance(fault, str) else next(iter(fault.items()))
            yield row, _Event(time_ns / units.SECOND, kind, fields)

    def _of_rows(self) -> Iterator[tuple[int, _Event]]:
        rows = self.rows
        for at, number in enumerate(self.numbers):
            time, kind, label, node = float(rows.time[at]), str(rows.kind[at]), str(rows.label[at]), int(rows.node[at])
            fields: dict[str, Any] = {"node": self.names[node]} if 0 <= node < len(self.names) else {}
            if kind == "fault" and label == "heal":
                yield number, _Event(time, label, {})
            elif kind == "fault" and label == "isolate" and fields:
                yield number, _Event(time, label, fields)
            elif kind == "fault" and label != "recover":
                yield number, _Event(time, "unrecorded", fields | {"label": label})
            elif kind == "note" and fields and self._counts(at):
                yield number, _Event(time, "role", fields | {"role": label, "term": int(rows.id[at])})
            elif kind not in ("fault", "note") and fields:
                yield number, _Event(time, "start" if kind in UP else kind, fields)


@dataclass
class _Node:
    role: str = NO_ROLE
    term: int = 0
    down: bool = False
    paused: bool = False


class _Reader:
    """Applies events in order, and fills in a ``Run``."""

    def __init__(self, run: Run, first_roles: Mapping[str, str], is_truncated: bool) -> None:
        self.run = run
        self.first_roles = first_roles
        self.is_truncated = is_truncated
        self.nodes: dict[str, _Node] = {}
        self.open: dict[tuple[Any, ...], Episode] = {}
        self.links: list[LinkFault] = []

    def read(self, events: list[_Event], guests: Collection[str] = ()) -> None:
        """Apply all events, except those of a system's guests, which share the fate of their hosts."""
        run, events = self.run, [event for event in events if event.fields.get("node") not in guests]
        if events and events[0].time > 0 and (self.is_truncated or events[0].kind == "restate"):
            run.gaps.append((0.0, events[0].time))
        first: dict[str, str] = {}  # the first event of each node that tells whether it is up
        for it in events:
            if it.kind in ("start", "role", "crash", "wipe", "pause", "resume"):
                first.setdefault(it.fields["node"], it.kind)
        if events and (self.is_truncated or "start" not in first.values()):
            for name in (it for it in run.names if first.get(it) != "start"):
                self._node_event(_Event(events[0].time, "start", {"node": name}))
        for it in events:
            node = it.fields.get("node")
            if it.kind in ("start", "role", "crash", "wipe", "pause", "resume"):
                self._node_event(it)
            elif it.kind in ("suspend", "restate"):
                self._interrupt(it)
            elif it.kind in LINK_FAULTS:
                self._link_fault(it)
            elif node is None or node in self.nodes or first.get(node) != "start":  # else it is part of the setup
                self._other_fault(it)
        run.episodes = sorted([*run.episodes, *self.open.values()])
        run.splits = splits(self.links, [name for name in run.names if name not in guests], math.inf)

    def _node_event(self, event: _Event) -> None:
        time, kind, name = event.time, event.kind, event.fields["node"]
        node = self.nodes.setdefault(name, _Node())
        if kind == "start":
            node.down, node.role, node.term = False, self.first_roles.get(name, NO_ROLE), 0
        elif kind == "role":
            node.role, node.term = event.fields["role"] or NO_ROLE, event.fields["term"]
        elif kind in ("pause", "resume"):
            node.paused = kind == "pause"
        else:
            node.down, node.paused = True, node.paused and node.down
        if kind == "wipe":
            self.run.episodes.append(Episode(time, time, (name,), DISK, "wiped"))
        state = DOWN if node.down else PAUSED if node.paused else node.role
        span = Span(time, math.inf, state, node.term if state == "leader" else 0)
        spans = self.run.spans.setdefault(name, [])
        if spans and spans[-1].end == math.inf and spans[-1][2:] == span[2:]:
            return
        _end_last(spans, time)
        spans.append(span)

    def _interrupt(self, event: _Event) -> None:
        """End what a gap in the record makes unknown, or what the following events state again."""
        gaps = self.run.gaps
        if gaps and gaps[-1][1] == math.inf:
            gaps[-1] = (gaps[-1][0], event.time)
        if event.kind == "suspend":
            gaps.append((event.time, math.inf))
        for spans in self.run.spans.values():
            _end_last(spans, event.time)
        self.nodes = {name: _Node() for name in self.nodes}
        self.links.append((event.time, "heal", {}))
        for key in list(self.open):
            self._end(key, event.time)

    def _link_fault(self, event: _Event) -> None:
        self.links.append(event)
        if event.kind == "heal":
            self._end(("partition",), event.time)
            self._end(("cut",), event.time)

    def _other_fault(self, event: _Event) -> None:
        time, kind, fields = event
        nodes = tuple(fields[it] for it in ("node", "from", "to") if fields.get(it) is not None)
        if kind == "unrecorded":
            label = fields["label"]
            if label in ("partition", "cut"):
                words = f"{label} (nodes not recorded)"
                self.open.setdefault((label,), Episode(time, math.inf, (), UNRECORDED, words))
            elif label == "mend":
                self._end(("cut",), time)
            else:
                self.run.episodes.append(Episode(time, time, nodes, UNRECORDED, label.replace("_", " ")))
        elif kind == "clock_jump":
            words = f"clock {'+' if fields['by'] >= 0 else ''}{duration(fields['by'] / units.SECOND)}"
            self.run.episodes.append(Episode(time, time, nodes, CLOCK, words))
        elif kind != "recover":  # the start of the node follows
            key = (kind.replace("thaw", "freeze"), *map(fields.get, ("node", "from", "to", "peer", "kind")))
            family, words = _described(kind, fields)
            if key in self.open and self.open[key].words == words:
                return
            self._end(key, time)
            if words:
                self.open[key] = Episode(time, math.inf, tuple(dict.fromkeys(nodes)), family, words)

    def _end(self, key: tuple[Any, ...], time: float) -> None:
        if key in self.open:
            self.run.episodes.append(self.open.pop(key)._replace(end=time))


def _end_last(spans: list[Span], time: float) -> None:
    """End the last span. Drop it if it has no duration, except for a crash, which has an effect all the same."""
    if spans and spans[-1].end == math.inf:
        last = spans.pop()
        if last.start < time or last.state == DOWN:
            spans.append(last._replace(end=time))


def _described(kind: str, fields: Mapping[str, Any]) -> tuple[str, str]:
    """Return the family of a lasting fault and a few words on it. The words are empty if it is a repair."""
    if kind in ("slow", "disk_slow"):
        factor = f" \N{MULTIPLICATION SIGN}{fields['factor']:g}" if fields["factor"] != 1 else ""
        amount = factor + (f" +{duration(fields['extra'] / units.SECOND)}" if fields["extra"] else "")
        return SLOW if kind == "slow" else DISK, amount and kind.replace("_", " ") + amount
    if kind == "weather":
        weather = fields["weather"]
        parts = [f"{100 * weather[it]:.3g} % {it}" for it in ("loss", "duplicate", "corrupt") if weather[it]]
        words = ", ".join(parts + ["delay"] * (weather["delay"] is not None))
        source, target = fields["from"], fields["to"]
        links = f"{source or 'all'} → {target or 'all'}: " if source or target else ""
        return WEATHER, words and links + words
    family, is_on, words = {
        "omit": (OMISSION, fields.get("send") or fields.get("receive"), OMISSION),
        "lie": (BYZANTINE, fields.get("how") != "truth", BYZANTINE),
        "clock_drift": (CLOCK, fields.get("ppb"), f"clock drift {fields.get('ppb', 0) / 1_000:+,.6g} ppm"),
        "clock_wander": (CLOCK, fields.get("step_ppb"), "clock wanders"),
        "clock_freeze": (CLOCK, True, "clock frozen"),
        "clock_thaw": (CLOCK, False, ""),
        "disk_lie": (DISK, fields.get("probability"), "disk lies"),
        "disk_error": (DISK, fields.get("write") or fields.get("sync"), "disk errors"),
        "disk_full": (DISK, fields.get("full"), "disk full"),
    }[kind]
    return family, words if is_on else ""
