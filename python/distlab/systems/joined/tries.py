"""Follows each try of a request through a pool, from the milestones that its nodes have logged."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from ...measure.breakdown import NETWORK, RETRIES, WAITING, WORK
from .milestones import Call, Milestone, Stage, add_to_calls

CALLING, HELD_WORK = "calling", "held work"
"""The activities of a request whose work is done, and of one whose work cannot end before its server resumes."""

_AT_SERVER = {Stage.ENQUEUED: WAITING, Stage.STARTED: WORK, Stage.WORKED: CALLING, Stage.ENDED: NETWORK}
"""The activity that follows each of these stages."""


class Change(NamedTuple):
    """The beginning of an activity at a node."""

    time: int
    use: str
    node: int


@dataclass(eq=False)
class Way:
    """The way of one copy of a try to a server, and back. Each server that a try is forwarded to has one."""

    attempt: int
    there: list[Change]
    """From the client until the balancer has the server's result."""
    stage: Stage
    """Its latest stage on that part of the way."""
    server: int | None = None
    back: list[Change] = field(default_factory=list)
    """From the balancer's response on."""
    answered: int | None = None
    has_expired: bool = False
    """Whether the balancer has responded without the server's result."""
    is_retried: bool = False
    """Whether the balancer has counted it as a failure, which it may retry."""
    is_hit: bool | None = None
    work: int | None = None
    """If its server shares the cores: the time that its work would take on its own."""
    calls: list[Call] = field(default_factory=list)

    def add(self, row: Milestone, use: str) -> None:
        """Begin an activity on the way there."""
        self.there.append(Change(row.time, use, row.node))
        self.stage = self.stage if row.is_wait else row.stage


class Tries:
    """The ways of a request's tries. ``ids`` has the index in the system of each node of the pool."""

    def __init__(self, rows: Sequence[Milestone], ids: Sequence[int]) -> None:
        self.ways: list[Way] = []
        self.latest_answer: Way | None = None
        self.count = 0
        """The number of tries that the client has sent."""
        self._ids = ids
        self._unforwarded: dict[int, Way] = {}  # by the try, as far as it has come before a server is chosen
        self._named: dict[int, Way] = {}  # by the name of its forward or connection
        self._responses: dict[tuple[int, int | None], Way] = {}  # by the try and the server
        self._calling: Way | None = None
        self._started: Way | None = None
        calls: dict[int, Call] = {}
        for position, row in enumerate(rows):
            if row.stage < Stage.REPLIED:
                if (call := add_to_calls(calls, row, position)) and self._calling:
                    self._calling.calls.append(call)
            elif row.is_wait:
                self._add_wait(row)
            elif row.stage == Stage.SHARES:
                if self._started:
                    self._started.work = row.name
            elif Stage.ENQUEUED <= row.stage <= Stage.ENDED or row.stage == Stage.CONNECTED:
                self._add_at_server(row)
            elif row.stage <= Stage.FORWARDED:
                self._add_on_way_there(row)
            else:
                self._add_on_way_back(row)

    def deciding(self, end: int) -> Way | None:
        """Return the way whose response has ended the request at a time, or else the one that it was waiting for."""
        if self.latest_answer is not None and self.latest_answer.answered == end:
            return self.latest_answer
        unanswered = [way for way in self.ways if way.attempt == self.count and way.answered is None]
        awaited = [
            way for way in unanswered if way.there[0].time <= end and not (way.is_retried and way.back[0].time < end)
        ]
        return max(reversed(awaited), key=lambda way: way.back[0].time if way.back else float("inf"), default=None)

    def _add_on_way_there(self, row: Milestone) -> None:
        attempt = row.number + 1
        if row.stage == Stage.SENT:
            self.count = attempt
            self._unforwarded[attempt] = Way(attempt, [], Stage.SENT)
        way = self._unforwarded[attempt]
        if way in self.ways:
            self.ways.remove(way)
        if row.stage == Stage.FORWARDED:
            way.add(row, WAITING)  # a try with a fanout may stay in the queue for further servers
            way = replace(way, there=[*way.there], back=[], calls=[])
        if row.stage in (Stage.CONNECTING, Stage.FORWARDED):
            self._named[row.name], way.server = way, row.node
        way.add(row, WAITING if row.stage == Stage.QUEUED else NETWORK)
        self.ways.append(way)

    def _add_at_server(self, row: Milestone) -> None:
        way = self._named.get(row.name)
        if way is None or way.stage == Stage.ENDED:  # a server that has restarted serves a duplicate again
            self._calling = self._started = None
        elif row.stage in (Stage.HIT, Stage.MISSED):
            way.is_hit = row.stage == Stage.HIT
        elif row.stage == Stage.CONNECTED:
            if way.stage == Stage.CONNECTING:
                way.add(row, NETWORK)
        else:
            self._started = way
            if row.stage == Stage.WORKED:
                self._calling = way
                for call in way.calls:
                    call.is_awaited &= call.ended is not None
            if not row.stage == way.stage == Stage.WORKED:
                way.add(row, _AT_SERVER[row.stage])

    def _add_on_way_back(self, row: Milestone) -> None:
        attempt = row.number + 1
        if row.stage == Stage.EXPIRED:
            self._named[row.name].has_expired = True
        elif row.stage == Stage.FINISHED:
            self._respond(self._named[row.name], row)
        elif row.stage == Stage.FAILED:
            if (connecting := self._unforwarded[attempt]).stage in (Stage.CONNECTING, Stage.CONNECTED):
                self._respond(connecting, row)
            # The latest response of this try is the failure.
            next(way for way in reversed(self._responses.values()) if way.attempt == attempt).is_retried = True
            self._unforwarded[attempt] = Way(attempt, [Change(row.time, RETRIES, row.node)], Stage.FAILED)
        elif row.stage == Stage.REFUSED:
            way = self._response(row)
            if way is None or way.back[0].time < row.time:  # the balancer itself fails the try
                if (waiting := self._unforwarded[attempt]) in self.ways:
                    self.ways.remove(waiting)
                self.ways.append(way := replace(waiting, there=[*waiting.there], server=self._server(row)))
                self._respond(way, row)
            way.is_retried = False
        elif (way := self._response(row)) is not None and way.answered is None:
            way.answered, self.latest_answer = row.time, way

    def _respond(self, way: Way, row: Milestone) -> None:
        way.back = [Change(row.time, NETWORK, row.node)]
        self._responses.pop((way.attempt, way.server), None)
        self._responses[way.attempt, way.server] = way

    def _server(self, row: Milestone) -> int | None:
        return self._ids[row.name - 1] if row.name else None

    def _response(self, row: Milestone) -> Way | None:
        return self._responses.get((row.number + 1, self._server(row)))

    def _add_wait(self, row: Milestone) -> None:
        """Begin a wait, unless its input is a duplicate of one that has been handled."""
        if row.stage == Stage.ANSWERED:
            if (way := self._response(row)) is not None and way.answered is None:
                way.back.append(Change(row.time, WAITING, row.node))
            return
        way = self._unforwarded.get(row.number + 1) if row.stage == Stage.QUEUED else self._named.get(row.name)
        if way is not None and way.stage in _STAGES_BEFORE.get(row.stage, ()):
            way.add(row, HELD_WORK if row.stage == Stage.WORKED else WAITING)


_STAGES_BEFORE = {
    Stage.QUEUED: (Stage.SENT,),
    Stage.CONNECTED: (Stage.CONNECTING,),
    Stage.FORWARDED: (Stage.CONNECTING, Stage.CONNECTED),
    Stage.ENQUEUED: (Stage.FORWARDED,),
    Stage.WORKED: (Stage.STARTED,),
    Stage.FINISHED: (Stage.CONNECTING, Stage.FORWARDED, Stage.ENDED),  # the machine of a killed server refuses
}
"""The stages in which a way awaits the input that leads to each stage."""
