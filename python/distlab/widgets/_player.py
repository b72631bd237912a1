"""The player: an interactive view that plays a run forwards and backwards, and branches off alternative runs."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from types import MappingProxyType
from typing import Any, Self

import numpy as np

from .. import units
from .._core import nanoseconds
from ..cluster import Cluster
from ..cluster.replay.repeating import repetition
from ..errors import ManualModeError, ParameterError, ParameterTypeError
from ..errors.guesses import suggests_options
from ..plot.common._kind_colours import colours_of
from ..plot.diagrams._causality import KINDS as ROW_KINDS
from . import _notebook
from ._actions import MESSAGE_VERBS, asked_action, offered_verbs
from ._finished import TraceRecording, has_user_code
from ._manual import BEAT, KINDS, Action, ManualRecording, Script, steps_of
from ._picture import Picture, height_of
from ._recording import LONG_TRACE, Recording, Tables
from ._rewinding import require_repeatable, rewound, rewound_manual
from ._systems import pool

EVENT_LIMIT = 200_000
"""The maximum number of events in one recording."""

CHUNK = 2_000
"""The number of additional events to record when playback reaches the end of a recording."""

REPLAYED = 20_000
"""The default number of events to record of a run that has already happened."""


class _Default(int):
    """A default value that can be told from the same number as an argument."""


_EVENTS = _Default(3_000)


@suggests_options
def player(
    cluster: Cluster,
    until: units.Duration | None = None,
    *,
    start: units.Duration | None = None,
    script: Script = (),
    events: int = _EVENTS,
    branches: Mapping[str, Action | tuple[units.Duration, Action]] | None = None,
    title: str = "",
    height: int = 640,
) -> Player:
    """Show a cluster as an interactive player: play, step forwards and backwards, and inject faults.

    The player runs a copy; ``cluster`` itself does not change. It shows the nodes in a ring, with their roles, timers
    and logs, and the messages that move between them. In a notebook with a running kernel, click a node to crash it,
    isolate it and so on; Shift-click a second node to cut the link between the two; click a message to deliver, drop or
    duplicate it. The run that follows is recorded as a new branch. :meth:`Player.to_html` writes a page with everything
    that was recorded, which opens without a server or a network.

    ``dl.player(cluster, start=0)`` repeats the run so far. Without ``start``, the player and its branches continue from
    now. If no event is left and no ``branches`` are given, its view also has the past. Your own code is not executed
    again for that: of a run with such code, it has the messages and faults of a full trace, or for a pool only the
    present. The run is repeated only when you act on an earlier time, by a click or with ``at=``.

    A pool has a slider for the rate of requests, with their latency beside it. A new rate starts a branch, in which the
    current workloads go on without end at that total rate; closed loops and recorded traces cannot be changed. Dynamo
    has its hash ring, with the first six keys that are requested. The parts of a system have neither.

    Where widgets do not run, a still image shows the first three branches: a sequence diagram of some 20 messages
    around the first fault or the start of the branch, or a pool's queues and latencies.

    A cluster in manual mode is played step by step: first the steps of ``script``, then whatever you click. Messages
    wait until you deliver them.

    Keys: space plays and pauses; left and right go one event back and forward (ten with Shift); up and down change the
    branch; Home and End go to the start and the end; n and p go to the next and previous important event; + and -
    change the speed; 1 to 9 select nodes.

    Parameters
    ----------
    cluster : Cluster
        The cluster to play.
    until : duration, optional
        The simulated time up to which to record; by default now if ``start`` is earlier, and otherwise until there are
        ``events`` events. Unless ``events`` is given, the latter goes on until after the last scheduled fault, if
        200,000 events reach it at the rate of the first ones. Must be None in manual mode.
    start : duration, optional
        The time at which the recording starts, at most now. By default it is now, or 0 if ``until`` is not after now.
        The past is repeated as by :meth:`Cluster.again`, and branches repeat the later calls too. In manual mode it can
        only be 0, which makes a step of each call in that mode.
    script : callable, or sequence of callables and (caption, callable)
        The actions to apply to a cluster in manual mode: ``lambda c: c.campaign("n0").settle()``. Each event that an
        action causes is one step, shown below the action's caption.
    events : int
        The maximum number of events to record at first: by default 3,000, or 20,000 of a run that is repeated. The
        player shows a notice if the recording ends before ``until``.
    branches : mapping of str to callable, or to (duration, callable)
        Alternative runs by name: ``{"no leader": ("0.5s", lambda c: c.crash(c.leader))}`` crashes the leader at 0.5 s.
        Without a time, the action is applied at ``start``. In manual mode the action is a script, and the time is the
        number of a step or the caption of an action, after which the branch starts.
    title : str
        The title above the view.
    height : int
        The height in CSS pixels.

    Returns
    -------
    Player

    Raises
    ------
    ParameterError
        If ``until`` or the time of a branch is not within the recording, ``events`` is above 200,000, or the past
        cannot be repeated: the cluster was loaded from a file, had over 1,000 calls, or is not deterministic.
    ParameterTypeError
        If an argument has the wrong type.

    Notes
    -----
    Recording takes 0.1 to 0.5 ms for each event. A page takes 120 kB and about 40 bytes for each event. A copy of the
    cluster is kept every 256 events. Of the players that were shown, all but the two last used are compressed until
    their next use. A player that nothing refers to is freed once 16 others were used, or by ``widget().close()``.

    Examples
    --------
    >>> import distlab as dl
    >>> raft = dl.Raft(3, seed=7)
    >>> show = dl.player(raft, until="0.5s", branches={"no leader": ("0.4s", lambda c: c.crash(c.leader))})
    >>> show.branches, raft.now
    (['as it was', 'no leader'], 0.0)
    >>> show.cluster("0.4s").has_leader(), show.cluster("0.4s", "no leader").has_leader()
    (True, False)

    The run just made:

    >>> raft.run(until="1s").crash("n0").run(until="2s")
    >>> show = dl.player(raft, start=0)
    >>> show.cluster("0.5s").up("n0"), show.cluster("1.5s").up("n0")
    (True, False)

    In manual mode:

    >>> raft = dl.Raft(3, manual=True)
    >>> election = [("n0 runs", lambda c: c.campaign("n0")), ("it wins", lambda c: c.settle())]
    >>> show = dl.player(raft, script=election, branches={"not heard": ("n0 runs", lambda c: c.drop())})
    >>> show.cluster("it wins").leader, show.cluster(3, "not heard").leader
    ('n0', None)
    """
    if not isinstance(cluster, Cluster):
        raise ParameterTypeError("cluster", cluster, "a cluster")
    cluster._require_playable()
    if units.count(events, "events") > EVENT_LIMIT:
        raise ParameterError("events", events, f"at most {EVENT_LIMIT:,}")
    past_ns, end_ns = _period(cluster, start, until)
    if not cluster.manual and steps_of(script):
        raise ParameterError("script", script, "no script, unless the cluster is in manual mode")
    if branches is not None and not isinstance(branches, Mapping):
        raise ParameterTypeError("branches", branches, "a mapping of names to callables, or to (time, callable)")
    limit = REPLAYED if past_ns is not None and events is _EVENTS else int(events)
    settings = (end_ns, limit, units.text(title, "title"), height_of(height))
    is_from_now = start is None and until is None and cluster._now > 0 and not cluster.manual
    if is_from_now and not branches and not cluster._scheduled and not cluster._view.pending():
        return _FinishedPlayer(cluster, events, *settings[2:])  # without a fork, which would repeat the run of hosts
    found = Player(cluster, *settings) if past_ns is None else _player_of_past(cluster, past_ns, settings)
    if is_from_now and not branches and _is_idle(cluster, found._branches[0].recording, limit):
        return _FinishedPlayer(cluster, events, *settings[2:])
    if end_ns is None and events is _EVENTS and not cluster.manual:
        _record_scheduled_faults(found._branches[0])
    if is_from_now:
        found._hint = _hint_at_start(cluster._now)
    if cluster.manual:
        found.perform(script)
    for name, wanted in (branches or {}).items():
        at, act = wanted if isinstance(wanted, tuple) and len(wanted) == 2 else (None, wanted)
        found.branch(name, act, at)
    return found


def _record_scheduled_faults(branch: Branch) -> None:
    """Continue a recording until after its last scheduled fault, unless that would take too many events."""
    recording = branch.recording
    if recording.stopped or (fault_ns := recording.last_fault_ns) is None:
        return
    recorded_ns, needed_ns = recording.end_ns - recording.start_ns, fault_ns - recording.start_ns
    if recording.position * needed_ns > EVENT_LIMIT * recorded_ns:
        return
    recording.run(fault_ns, EVENT_LIMIT)
    if not recording.stopped:
        recording.run(None, min(recording.position + CHUNK, EVENT_LIMIT))  # the consequences of the fault
    branch.max_events = max(branch.max_events, recording.position)


def _hint_at_start(now: float) -> str:
    return f"This continues from {units.duration_text(now)}. Pass start=0 to see the run so far."


def _is_idle(cluster: Cluster, future: Recording, limit: int) -> bool:
    """Return whether a cluster's future has no event, or only a built-in protocol's last timers and health checks."""
    if not future.position:
        return True
    has_plans = cluster._scheduled or any(event["kind"] == "fault" for event in cluster._view.pending())
    if has_plans or future.stopped or cluster._view.python_nodes() or future.position >= limit:
        return False
    has_health_checks = future.next_ns is not None  # they stay pending when a run ends
    counters = ("calls", "replies") if has_health_checks else ("calls", "replies", "sent", "delivered")
    before, after = cluster.metrics, future.cluster.metrics
    return all(before[name] == after[name] for name in counters)


def _period(cluster: Cluster, start: Any, until: Any) -> tuple[int | None, int | None]:
    """Return the start of the recording if it is in the past, and its end if it has one, in nanoseconds."""
    now_ns = cluster._view.now_ns
    start_ns = None if start is None else nanoseconds(start, "start")
    if cluster.manual:
        if until is not None:
            raise ParameterError("until", until, "None for a cluster in manual mode, which follows its script")
        if start_ns:
            raise ParameterError("start", start, "0 or None for a cluster in manual mode")
        return start_ns, None
    end_ns = None if until is None else nanoseconds(until, "until")
    if start_ns is None:
        start_ns = 0 if end_ns is not None and end_ns <= now_ns else now_ns
    if start_ns > now_ns:
        raise ParameterError("start", start, f"a time from 0 to now, {cluster._now:g} s")
    if end_ns is not None and end_ns <= start_ns:
        raise ParameterError("until", until, f"a time after the start, {units.seconds(start_ns):g} s")
    return (start_ns, end_ns or now_ns) if start_ns < now_ns else (None, end_ns)


def _player_of_past(cluster: Cluster, start_ns: int, settings: tuple[int | None, int, str, int]) -> Player:
    require_repeatable(cluster)
    copy, calls = rewound_manual(cluster) if cluster.manual else (rewound(cluster, start_ns), [])
    with repetition(lambda: copy):
        if copy.manual != cluster.manual:
            raise ParameterError("start", units.seconds(start_ns), "a time after the cluster has left manual mode")
        found = Player(copy, *settings)
    return found.perform(calls) if calls else found


@dataclass
class Branch:
    """One run in the player. It shares its parent's events up to position ``at``; a position counts recorded events."""

    name: str
    parent: int  # index of the parent branch, or -1
    at: int  # the last position that is shared with the parent
    recording: Recording
    max_events: int  # the maximum number of events to record
    wanted_ns: int | None
    rate: float | None = None  # the rate of requests that the branch has set
    _encoded: tuple[Any, dict[str, Any]] | None = field(default=None, repr=False)

    @property
    def notice(self) -> str:
        """The reason why the recording ended early, or an empty string."""
        recording = self.recording
        if recording.stopped:
            return recording.stopped
        if recording.position >= EVENT_LIMIT or (self.wanted_ns is not None and recording.end_ns < self.wanted_ns):
            return f"recorded up to event {recording.position:,}, at {units.number_text(recording.end_ns / 1e9)} s"
        return ""

    def encode(self, since_ns: int) -> dict[str, Any]:
        """Encode the branch for the browser. The columns are cached until the recording grows."""
        key = (self.recording.position, self.recording.end_ns)
        if self._encoded is None or self._encoded[0] != key:
            self._encoded = (key, self.recording.encode())
            if pool.is_pool(cluster := self.recording.cluster):
                self._encoded[1]["columns"] |= pool.encode_responses(pool.responses(cluster, since_ns))
        own = {"name": self.name, "parent": self.parent, "at": self.at, "notice": self.notice, "rate": self.rate}
        return own | self._encoded[1]


class Player(Picture):
    """An interactive player of a cluster: the result of :func:`player`.

    Attributes
    ----------
    payload : dict
        The data for the browser, as JSON with compressed columns in base64.
    height : int
        The height in CSS pixels.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.player(dl.Raft(3, seed=7), until="0.5s")
    <Player of ... events and ... messages, 1 branch>
    """

    _module = "player.js"
    _kind = "player"
    _traits = MappingProxyType({"live": ("Bool", False), "asked": ("Dict", None), "answer": ("Dict", None)})

    def __init__(self, cluster: Cluster, end_ns: int | None, events: int, title: str, height: int) -> None:
        super().__init__()
        self.height = height
        self._title = title
        self._hint = ""
        self._manual = cluster.manual
        self._present_ns = cluster._view.now_ns  # the default time of a branch
        recording = self._first_recording(cluster, end_ns, events)
        self._tables = recording.tables
        self._all_branches = [Branch("as it was", -1, 0, recording, events, end_ns)]
        self._packed: _notebook.Packed | None = None

    def _first_recording(self, cluster: Cluster, end_ns: int | None, events: int) -> Recording:
        if cluster.manual:
            return ManualRecording(cluster.fork(), Tables(), 0, events)
        return _recorded(cluster, Tables(), end_ns, events)

    def _prepare(self, time_ns: int) -> bool:
        """Make sure that the moment at a time can be restored. Return whether that has changed the positions."""
        return False

    # -- branches -------------------------------------------------------------------------------------

    @property
    def branches(self) -> list[str]:
        """The names of the branches; the first is the original run."""
        return [it.name for it in self._branches]

    def branch(self, name: str, act: Script, at: units.Duration | None = None, of: str | None = None) -> Self:
        """Add a branch: the run that follows if an action is applied at a given time. Returns the player.

        Parameters
        ----------
        name : str
            The name of the new branch.
        act : callable
            The action to apply to a copy of the cluster: ``lambda cluster: cluster.crash("n0")``. In manual mode, a
            script.
        at : duration, optional
            The time of the action; by default the player's ``start``, which without one is the cluster's present. In
            manual mode, the number of a step or the caption of an action, after which the branch starts.
        of : str, optional
            The branch to start from; the first by default.

        Raises
        ------
        ParameterError
            If the name exists already, or the time is not recorded.

        Examples
        --------
        >>> import distlab as dl
        >>> show = dl.player(dl.Raft(3, seed=7), until="0.5s").branch("split", lambda c: c.isolate("n0"), "0.1s")
        >>> show.branches
        ['as it was', 'split']
        """
        units.name(name, "branches", "the name of a branch")
        if name in self.branches:
            raise ParameterError("branches", name, "a name that no other branch has")
        if not (callable(act) or self._manual):
            raise ParameterTypeError(f"branches[{name!r}]", act, "a callable, or (time, callable)")
        with units.called("of", "branch"):
            index = self._index(of)
        time_ns = self._present_ns if at is None else self._recorded_time(at, index)
        self._prepare(time_ns)
        self._fork(name, act, index, self._position(index, time_ns), time_ns)
        self._publish()
        return self

    def cluster(self, at: units.Duration, branch: str | None = None) -> Cluster:
        """Return a copy of the cluster as it was at a given time. The copy's trace starts at that time.

        Parameters
        ----------
        at : duration
            A time within the recording. In manual mode, the number of a step or the caption of an action.
        branch : str, optional
            The branch; the first by default.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.player(dl.Raft(3, seed=7), until="0.5s").cluster("0.25s").now
        0.25
        """
        index = self._index(branch)
        time_ns = self._recorded_time(at, index)
        cluster, _ = self._moment(index, self._position(index, time_ns), time_ns)
        cluster._clear_trace(is_gap=not self._manual)
        return cluster

    def perform(self, script: Script, branch: str | None = None) -> Self:
        """Continue a branch of a cluster in manual mode with a script. Returns the player.

        Parameters
        ----------
        script : callable, or sequence of callables and (caption, callable)
            As for :func:`player`.
        branch : str, optional
            The branch to continue; the first by default.

        Raises
        ------
        ParameterError
            If the cluster is not in manual mode.

        Examples
        --------
        >>> import distlab as dl
        >>> show = dl.player(dl.Raft(3, manual=True)).perform(lambda c: c.campaign("n1"))
        >>> show.perform([("it wins", lambda c: c.settle())]).cluster("it wins").leader
        'n1'
        """
        found = self._branches[self._index(branch)]
        if not isinstance(found.recording, ManualRecording):
            raise ParameterError("script", script, "no script, unless the cluster is in manual mode")
        found.recording.perform(script)
        self._publish()
        return self

    def extend(self, duration: units.Duration, branch: str | None = None) -> Self:
        """Continue recording a branch, by default the first, for ``duration``. Returns the player.

        Raises
        ------
        ParameterError
            If the branch has 200,000 events already, or the cluster is in manual mode: see :meth:`perform`.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.player(dl.Raft(3, seed=7), until="0.5s").extend("0.5s").cluster("1s").has_leader()
        True
        """
        found = self._branches[self._index(branch)]
        if self._manual:
            raise ParameterError("duration", duration, "a cluster that is not in manual mode")
        duration_ns = units.positive(duration, "duration")
        self._prepare(self._present_ns)
        self._extend(found, duration_ns, EVENT_LIMIT)
        self._publish()
        return self

    @property
    def _start_ns(self) -> int:
        return self._branches[0].recording.start_ns

    def _index(self, name: str | None) -> int:
        if name is None:
            return 0
        if name not in self.branches:
            raise ParameterError("branch", name, f"one of {', '.join(map(repr, self.branches))}")
        return self.branches.index(name)

    def _recorded_time(self, at: units.Duration, index: int) -> int:
        if self._manual:
            return self._step(at, index) * BEAT
        time_ns = nanoseconds(at, "at")
        if self._prepare(time_ns):
            self._publish()
        end_ns = self._branches[index].recording.end_ns
        if not self._start_ns <= time_ns <= end_ns:
            bounds = f"from {units.seconds(self._start_ns):g} s to {units.seconds(end_ns):g} s"
            raise ParameterError("at", at, f"a time within the recording, {bounds}")
        return time_ns

    def _step(self, at: Any, index: int) -> int:
        """Return the position in a branch that a step number or the caption of an action refers to."""
        branch = self._branches[index]
        if isinstance(at, str):
            known: dict[str, int] = {}
            last, max_events = index, self._last(index)
            while last >= 0:
                found = self._branches[last]
                ends = ((words, found.at + place) for words, place in found.recording.captions)
                known = {words: place for words, place in ends if place <= max_events} | known
                last, max_events = found.parent, min(max_events, found.at)
            if at not in known:
                raise ParameterError("at", at, f"the caption of an action in the script: {', '.join(map(repr, known))}")
            return known[at]
        step = units.count(int(at) if isinstance(at, np.integer) else at, "at", least=0)
        if step > self._last(index):
            raise ParameterError("at", at, f"a step from 0 to {self._last(index)} of {branch.name!r}")
        return step

    def _last(self, index: int) -> int:
        """Return the last position (event number) of a branch, counted from the start of the original run."""
        return self._branches[index].at + self._branches[index].recording.position

    def _position(self, index: int, time_ns: int) -> int:
        """Return the last position of a branch that was reached at or before ``time_ns``."""
        branch = self._branches[index]
        if branch.parent >= 0 and time_ns < branch.recording.start_ns:
            return self._position(branch.parent, time_ns)
        return branch.at + branch.recording.at(time_ns)

    def _moment(self, index: int, position: int, time_ns: int) -> tuple[Cluster, dict[int, int]]:
        branch = self._branches[self._owner(index, position, time_ns)]
        return branch.recording.moment(position - branch.at, time_ns)

    def _owner(self, index: int, position: int, time_ns: int) -> int:
        """Return the index of the branch whose recording contains the position: this branch or an ancestor."""
        branch = self._branches[index]
        own = position - branch.at
        if branch.parent >= 0 and (time_ns < branch.recording.start_ns or own < branch.recording.checkpoints[0][0]):
            return self._owner(branch.parent, min(position, branch.at), time_ns)
        return index

    def _fork(self, name: str, act: Script, index: int, position: int, time_ns: int) -> None:
        cluster, sent_ns = self._moment(index, position, time_ns)
        root, parent = self._branches[0], self._owner(index, position, time_ns)
        if self._manual:
            steps = ManualRecording(cluster, self._tables, position, root.max_events)
            steps.perform(act)
            self._branches.append(Branch(name, parent, position, steps, root.max_events, None))
            return
        recording = Recording(cluster, self._tables, sent_ns)
        recording.keys = dict(self._branches[index].recording.keys)
        assert callable(act)
        with cluster._annotating_violations():
            act(cluster)
        recording.begin(True)
        span = root.recording.end_ns - (self._start_ns if time_ns < self._present_ns else self._present_ns)
        until_ns = max(root.recording.end_ns, recording.start_ns + span // 4)
        recording.run(until_ns, root.max_events)
        self._branches.append(Branch(name, parent, position, recording, root.max_events, until_ns))

    @staticmethod
    def _extend(branch: Branch, duration_ns: int, max_events: int) -> None:
        recording = branch.recording
        if recording.stopped:
            raise ParameterError("branch", branch.name, "a branch that has not stopped", recording.stopped)
        if recording.position >= EVENT_LIMIT:
            raise ParameterError(
                "branch", branch.name, f"a branch with fewer than {EVENT_LIMIT:,} events", branch.notice
            )
        until_ns = recording.end_ns + duration_ns
        limited = recording.run(until_ns, min(max_events, EVENT_LIMIT))
        branch.wanted_ns = until_ns if limited and max_events == EVENT_LIMIT else None

    # -- encoding -------------------------------------------------------------------------------------

    @property
    def payload(self) -> dict[str, Any]:  # type: ignore[override]
        original = self._branches[0].recording.cluster
        return {
            "version": 1,
            "hint": " ".join(filter(None, (self._hint, self._hint_of_later_fault()))),
            "pool": pool.encode_control(original) if pool.is_pool(original) else None,
            "title": self._title,
            "byHand": self._manual,
            "kinds": [*ROW_KINDS, *KINDS],
            "messageVerbs": list(MESSAGE_VERBS),
            "verbs": offered_verbs(self._branches[0].recording.cluster),
            "colours": self._colours(),
            "branches": [it.encode(self._start_ns) for it in self._branches],
            "tables": self._tables.encode(),
        }

    def _hint_of_later_fault(self) -> str:
        """Return a sentence if the original run's recording ends before a scheduled fault, or an empty string."""
        if self._manual or (fault_ns := self._branches[0].recording.last_fault_ns) is None:
            return ""
        return f"The recording ends before what is scheduled for {units.duration_text(units.seconds(fault_ns))}."

    def _colours(self) -> list[str]:
        """Return the colour of each label, matching the space-time diagram."""
        labels = list(self._tables.labels)
        named = colours_of(Counter(labels[it.label] for branch in self._branches for it in branch.recording._messages))
        return [named.get(label, "#8C8C8C") for label in labels]

    def widget(self) -> Any:
        new = self._widget is None
        found = super().widget()
        if new:
            found.live = True
            _notebook.connect(self, found)
        if found.comm is not None:  # it is not closed
            _notebook.release_others(self)
        return found

    @property
    def _branches(self) -> list[Branch]:
        """The branches, which are decompressed if needed."""
        if self._packed is not None:
            self._packed.unpack()
            self._packed = None
            for branch in self._all_branches:
                branch.recording.restore()
            _notebook.note_use(self)
        return self._all_branches

    def _pack(self) -> None:
        """Compress the recordings, and drop most checkpoints. A manual run needs all of them, and is short."""
        if self._packed is None and not self._manual:
            columns = [column for branch in self._all_branches for column in branch.recording.shrink()]
            self._packed = _notebook.Packed([*columns, *vars(self._tables).values()])

    def _publish(self) -> None:
        if self._widget is not None:
            self._widget.payload = self.payload

    def _on_request(self, change: Any) -> None:
        answer = self._respond(change["new"])
        self._publish()
        self._widget.answer = answer

    def _respond(self, request: Mapping[str, Any]) -> dict[str, Any]:
        """Handle a request from the view: extend a branch, or apply an action. Return the response."""
        index, problem = int(request.get("branch", 0)), ""
        try:
            if request.get("do") == "extend":
                branch = self._branches[index]
                end_ns = branch.recording.end_ns
                next_ns = branch.recording.next_ns or end_ns
                span = max((end_ns - self._start_ns) // 2, next_ns - end_ns, 1_000_000)
                self._extend(branch, span, branch.recording.position + CHUNK)
            else:
                index = self._act(request, index)
        except Exception as error:  # the widget waits for a response, so every error is reported to it
            problem = str(error) or type(error).__name__
        return {"id": request.get("id"), "branch": index, "problem": problem}

    def _act(self, request: Mapping[str, Any], index: int) -> int:
        """Apply the requested action and return its branch: a new one, except at the end of a branch in manual mode."""
        recordings = [it.recording for it in self._branches]
        name, act = asked_action(request, recordings)
        position, recording = int(request["position"]), recordings[index]
        if isinstance(recording, ManualRecording) and position == self._last(index):
            recording.perform(act)
            return index
        time_ns = position * BEAT if self._manual else round(float(request["time"]) * units.SECOND)
        if self._prepare(time_ns):
            position = self._position(index, time_ns)
        position = max(position, self._branches[0].recording.checkpoints[0][0])
        number = 1 + sum(it == name or it.startswith(f"{name} (") for it in self.branches)
        self._fork(name if number == 1 else f"{name} ({number})", act, index, position, time_ns)
        self._branches[-1].rate = request.get("rate")
        return len(self._branches) - 1

    # -- static figure --------------------------------------------------------------------------------

    def plot(self, at: units.Duration | None = None, branch: str | None = None, ax: Any = None, **options: Any) -> Any:
        """Plot one moment as a static figure: see :func:`distlab.plot.cluster_ring`.

        Parameters
        ----------
        at : duration, optional
            A time within the recording; by default the end of the branch.
        branch : str, optional
            The branch; the first by default.
        ax : matplotlib.axes.Axes, optional
            The axes to draw on; by default those of a new figure.
        **options
            As for :func:`distlab.plot.cluster_ring`.

        Examples
        --------
        >>> import distlab as dl
        >>> ax = dl.player(dl.Raft(3, seed=7), until="0.5s").plot("0.4s")
        """
        from ..plot import cluster_ring

        index = self._index(branch)
        if at is None and self._prepare(self._present_ns):
            self._publish()
        time_ns = self._branches[index].recording.end_ns if at is None else self._recorded_time(at, index)
        cluster, sent_ns = self._moment(index, self._position(index, time_ns), time_ns)
        return cluster_ring(cluster, ax, sent={id: units.seconds(it) for id, it in sent_ns.items()}, **options)

    def _sketch(self) -> Any:
        from ._still import Course, draw

        if not any(branch.recording._messages and branch.recording.position for branch in self._branches):
            from ..plot import cluster_ring

            # Not plot(), since restoring a moment executes handlers again.
            return cluster_ring(self._branches[0].recording.cluster, sent={})
        courses = []
        for index, branch in enumerate(self._branches):
            parts, last, owner = [], self._last(index), index
            while owner >= 0:
                part = self._branches[owner]
                parts.append((part.recording, last - part.at))
                last, owner = min(last, part.at), part.parent
            title = (self._title, branch.name if len(self._branches) > 1 else "", branch.recording.stopped[:100])
            courses.append(Course(": ".join(filter(None, title)), parts[::-1]))
        return draw(courses, self._hint)

    def __repr__(self) -> str:
        events, messages = self._branches[0].recording.counts()
        count = len(self._branches)
        notice = f", {self._branches[0].notice}" if self._branches[0].notice else ""
        branches = f"{count} branch{'es' if count != 1 else ''}"
        return f"<Player of {events:,} events and {messages:,} messages, {branches}{notice}>"


class _FinishedPlayer(Player):
    """The player of a finished run. Its view begins in the past, but it continues from the cluster's present."""

    def __init__(self, cluster: Cluster, events: int, title: str, height: int) -> None:
        self._present, self._is_resumed = cluster._checkpoint(), False
        super().__init__(cluster, cluster._view.now_ns, REPLAYED if events is _EVENTS else int(events), title, height)
        self._explain()

    def _first_recording(self, cluster: Cluster, end_ns: int | None, events: int) -> Recording:
        if not has_user_code(cluster):
            with suppress(ParameterError, ManualModeError):  # it was loaded from a file, or began in manual mode
                return self._repetition(cluster, Tables(), events)
        return TraceRecording(cluster if cluster._forks_by_replay else cluster.fork(), events)

    def _repetition(self, cluster: Cluster, tables: Tables, events: int) -> Recording:
        require_repeatable(cluster)
        copy = rewound(cluster, 0)
        with repetition(lambda: copy):
            if copy.manual:
                raise ParameterError("at", 0, "a time after the cluster has left manual mode")
            return _recorded(copy, tables, self._present_ns, events)

    def _prepare(self, time_ns: int) -> bool:
        root = self._branches[0]
        if time_ns < self._present_ns and isinstance(root.recording, TraceRecording):
            self._repeat_past(root)
        elif time_ns >= self._present_ns >= root.recording.end_ns and not self._is_resumed:
            self._resume(root.recording, None, root.max_events)
        else:
            return False
        self._explain()
        return True

    def _resume(self, recording: Recording, end_ns: int | None, events: int) -> None:
        self._is_resumed = True
        recording.resume(self._present.fork())
        recording.run(end_ns, recording.position + events)

    def _repeat_past(self, root: Branch) -> None:
        """Replace the view of the trace with a repetition of the run, which executes the user's code."""
        old = root.recording
        with repetition(self._present.fork) as present:
            new = self._repetition(present, self._tables, root.max_events)
        if self._is_resumed:
            self._resume(new, old.end_ns, EVENT_LIMIT)
        for branch in self._branches[1:]:
            branch.at += new.resumed_at - old.resumed_at
        root.recording, root._encoded = new, None

    def _explain(self) -> None:
        recording, self._hint = self._branches[0].recording, ""
        if recording.start_ns:
            self._hint = _hint_at_start(units.seconds(self._present_ns))
        elif isinstance(recording, TraceRecording):
            self._hint = "This shows the trace. Pass start=0 to repeat the run, with the states of nodes and links. "
        if recording.skipped_ns is not None:
            self._hint += f"The past after {units.duration_text(units.seconds(recording.skipped_ns))} is left out."


def _recorded(cluster: Cluster, tables: Tables, end_ns: int | None, events: int) -> Recording:
    """Record a fork of a cluster up to a time or a number of events."""
    is_long = len(cluster._view.trace_from(-LONG_TRACE - 1)["kind"]) > LONG_TRACE  # the recording would clear it
    copy = cluster._fork_with_new_trace() if is_long else cluster.fork()
    recording = Recording(copy, tables, _sent_ns(cluster))
    recording.begin(False)
    recording.run(end_ns, events)
    return recording


def _sent_ns(cluster: Cluster) -> dict[int, int]:
    """Return the send times of the messages in flight, by id, for those that are in the cluster's trace."""
    waiting = np.array([row["id"] for row in cluster._view.pending() if row["src"] is not None], np.uint64)
    count = LONG_TRACE
    while True:  # most of them were sent in the last rows
        columns = cluster._view.trace_from(-count)
        is_send = np.isin(columns["kind"], [columns["kinds"].index(kind) for kind in ("send", "duplicate")])
        chosen = is_send & np.isin(columns["id"], waiting)
        if len(chosen) < count or np.isin(waiting, columns["id"][chosen]).all():
            return dict(zip(columns["id"][chosen].tolist(), columns["time_ns"][chosen].tolist(), strict=True))
        count *= 8


__all__ = ["Player", "player"]
