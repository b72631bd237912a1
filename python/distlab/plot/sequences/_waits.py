"""Turns the recorded waits into the bars of a diagram: in a queue, in service, for a lock, for the disk."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator

from ..._core import Causes, Scope
from ...cluster.value_text import duration_text, value_text
from ...measure.causes import (
    DISK,
    LOCK,
    PROCESSOR,
    QUEUE,
    RETRY,
    TIMER,
    UNATTRIBUTED,
    Leg,
    Owner,
    waits_of,
    with_outages,
)
from ._run import Run
from ._scene import PAUSED, Arrow, Call, Scene, Span, Step

NEGLIGIBLE_SHARE = 0.02
"""The share of an operation's latency below which a wait is not drawn."""

_TEXTS = {
    QUEUE: "in the queue",
    PROCESSOR: "in service",
    DISK: "waits for the disk",
    LOCK: "waits for a lock",
    RETRY: "waits to retry",
    "election": "waits for a leader",
    "reconfiguration": "waits for a new configuration",
    "replication": "waits for replication",
    "safe time": "waits for the safe time",
    "order": "waits for earlier work",
    "batch": "waits for its batch",
    "transfer": "waits for a transfer",
    "coalescing": "waits for an equal request",
}
"""The words for the usual reasons. Any other stands for itself."""

_WITHOUT_HOLDER = (QUEUE, PROCESSOR, DISK, RETRY, "batch", "transfer", UNATTRIBUTED)
_HALTS = {"pause": "paused", "freeze": "frozen"}
_TIMEOUTS = (RETRY, TIMER, "timeout", "hedging delay")


def matters(span: Span, call: Call) -> bool:
    """Return whether a wait explains an operation's latency, or a timer of its work."""
    if span.end is not None and span.end.kind == "crash":
        return True
    if call.end is None or span.end is None or (span.is_work and span.end.kind != "handle"):
        return True
    if span.end.kind == "wait" and span.end.cause is span.begin:  # the timer has no other text
        return True
    if span.begin.time > call.end.time and span.begin.trigger and span.begin.trigger.label.is_reply:
        return False
    is_long = span.end.time - span.begin.time >= NEGLIGIBLE_SHARE * (call.end.time - call.begin.time)
    return is_long and span.end.time > call.begin.time


def mark_backoffs(steps: Collection[Step]) -> None:
    """Turn the timers that end a backoff into waits, if their arming is recorded."""
    for step in steps:
        if step.text == "backoff ends" and step.cause is not None and step.changes is not None:
            # A pool without a timeout arms this timer with each attempt, and gives up at its last firing.
            is_pending = any(arrow.owners & step.owners and arrow.kind == "request" for arrow in step.cause.sent)
            step.kind, step.text = ("timer", "retry timer") if is_pending or not step.sent else ("wait", "backoff")


class Waits:
    """The waits among all steps that were read."""

    def __init__(self, run: Run, scene: Scene, causes: Causes) -> None:
        self._run, self._scene, self._causes = run, scene, causes
        self._steps = {record.number: step for step in scene.steps for record in step.records}
        self._handlers = {step.cause: step for step in scene.steps if step.kind == "handle"}
        self._by_lane = defaultdict[str, list[Step]](list)
        self._outages = defaultdict[str, list[Step]](list)
        self._served_before: dict[Step, Step | None] = {}
        self._senders = defaultdict[Step, set[Owner]](set)  # the operations for which each input sends something
        served: dict[str, Step] = {}
        for step in scene.steps:
            self._by_lane[step.lane].append(step)
            scopes = (arrow.scope for arrow in step.sent if arrow.scope and arrow.to != step.lane)
            self._senders[step.origin].update(*(scope.owners for scope in scopes))
            if step.kind in ("crash", "resume"):
                self._outages[step.lane].append(step)
            elif step.kind == "handle":
                self._served_before[step], served[step.node] = served.get(step.node), step

    def _span(
        self, begin: Step, end: Step, reason: str, *, is_work: bool = False, ending: str = "", leg: Leg | None = None
    ) -> Iterator[Span]:
        halts = Counter[str]()
        for part in with_outages(self._causes, leg) if leg else ():
            if part.kind in _HALTS:
                halts[_HALTS[part.kind]] += part.end - part.start
        is_unknown = is_work and not _is_recorded(end) and self._has("resume", begin, end)
        if is_unknown or halts.total() == end.time - begin.time:
            reason, is_work, halts = "held", False, Counter()
        if begin.time < end.time and not self._has("crash", begin, end):
            others = "".join(f", and {word} for {duration_text(time)}" for word, time in halts.items())
            length = duration_text(end.time - begin.time - halts.total()) + others if self._scene.is_timed else ""
            separator = " " if reason == "waits" else ", "
            yield Span(begin, end, separator.join(filter(None, (reason, length, ending))), is_work and not halts)

    def _has(self, outage: str, begin: Step, end: Step) -> bool:
        return any(step.kind == outage and begin.time < step.time <= end.time for step in self._outages[begin.lane])

    def before(self, step: Step, shown: Collection[Arrow] | None) -> Iterator[Span]:
        """Yield the waits between a step and its cause: for the processor, the disk, or a timer of work.

        If ``shown`` is given, the waits of other messages are left out, and recorded timers to :meth:`of_call`.
        """
        cause = step.cause
        if cause is None or cause.lane != step.lane:
            return
        if step.kind == "wait" and (shown is None or all(record.marks is None for record in step.records)):
            yield from self._timer_span(cause, step)
        elif step.kind == "release" and self._scene.is_timed:
            yield from self._span(cause, step, _TEXTS[DISK])
        elif step.kind == "handle" and self._scene.is_timed:
            yield from self._at_processor(cause, step, shown)

    def _timer_span(self, armed: Step, step: Step) -> Iterator[Span]:
        is_work = "wait" not in step.text and step.text != "backoff"
        leg = Leg(armed.time, step.time, step.lane, TIMER, None, step.scopes[0] if step.scopes else None)
        return self._span(armed, step, step.text, is_work=is_work, leg=leg)

    def _through_pause(self, arrival: Step, step: Step) -> Iterator[Span]:
        """Yield one bar for the queue, the service and the pause of an input, since no step lies between them."""
        start = ready = arrival.time
        if _is_recorded(step):
            scope = step.scopes[0]
            ready = step.time if scope.ready is None else scope.ready
            start = ready if scope.service_start is None else scope.service_start
        parts = [(_TEXTS[QUEUE], start - arrival.time), (_TEXTS[PROCESSOR], ready - start)]
        if not (texts := [f"{text}, {duration_text(length)}" for text, length in parts if length]):
            yield from self._span(arrival, step, "held")
        else:
            paused = f", and paused for {duration_text(step.time - ready)}" if ready < step.time else ""
            yield Span(arrival, step, "; ".join(texts) + paused)

    def _at_processor(self, arrival: Step, step: Step, shown: Collection[Arrow] | None) -> Iterator[Span]:
        if shown is not None and arrival.kind == "deliver" and arrival.received not in shown:
            return
        if self._has("resume", arrival, step):
            if shown is not None and arrival.received and not arrival.received.label.background:
                yield from self._through_pause(arrival, step)
        elif step.changes is None:  # without a record, the processor and the disk look the same
            yield from self._span(arrival, step, "waits")
        else:  # a processor serves its inputs in order, so it starts on this one when it has finished the last
            last = self._served_before[step]
            start = last if last is not None and last.time > arrival.time else arrival
            yield from self._span(arrival, start, _TEXTS[QUEUE])
            yield from self._span(start, step, _TEXTS[PROCESSOR], is_work=True)

    def of_call(self, call: Call, shown: Collection[Arrow], kept: Collection[Step]) -> Iterator[Span]:
        """Yield the waits of an operation: those of its path, and those of its other branches that block it there."""
        if not call.is_recorded:
            return
        owner, steps = call.owner, [step for step in self._scene.steps if call in step.owners]
        last = self._causes.last_of(owner)
        path = set(waits_of(self._causes, owner, [last] if last else []))
        effects = [arrow.scope for step in steps for arrow in step.sent if arrow in shown and arrow.scope]
        # Work that ends without a message, such as an abandoned attempt or a withdrawn request for a lock, counts too.
        silent = (step for step in steps if step in kept or step.kind == "wait" or step.is_expiry)
        effects += [scope for step in silent for scope in step.scopes if _is_effect(scope, step)]
        for leg in waits_of(self._causes, owner, [*([last] if last else []), *effects]):
            yield from self._of_leg(leg, owner, is_on_path=leg in path)
        for scope in (scope for step in steps if step.trigger in shown for scope in step.scopes):
            left = scope.since(owner)
            if scope.reason in (LOCK, QUEUE, PROCESSOR) and left and owner in scope.outermost.owners:
                leg = Leg(left.time, scope.time, left.lane, scope.reason, left, scope, is_wait=True)
                yield from self._of_leg(leg, owner, is_on_path=False)

    def _ends(self, leg: Leg) -> tuple[Step, Step] | None:
        """Return the steps of a leg, if both are in the scene. Only an abort may end a wait from another node."""
        begin, end = (self._steps.get(scope.step) if scope else None for scope in (leg.before, leg.after))
        return (begin, end) if begin and end and (begin.lane == end.lane or leg.kind == LOCK) else None

    def _of_leg(self, leg: Leg, owner: Owner, *, is_on_path: bool) -> Iterator[Span]:
        if (ends := self._ends(leg)) is None or ends[1].time > self._scene.steps[-1].time:
            return
        begin, end = ends
        is_blocked = owner not in self._senders[begin.origin]
        if end.kind == "wait" and not leg.is_wait:
            yield from self._timer_span(begin, end)
        elif leg.kind in _TIMEOUTS and end.origin.kind == "timer":
            # The mark of a timeout, or the band that a timer ends, explains itself.
            is_marked = self._run.vocabulary.words_of(end.node) is not None and bool(end.text or end.state)
            if (is_blocked or (is_on_path and leg.kind == TIMER)) and not is_marked:
                text = _TEXTS.get(leg.kind, f"waits for the {end.text or TIMER}")
                yield from self._span(begin, end, text, leg=leg)
        elif is_blocked or is_on_path or not leg.is_wait:
            text, ending = _TEXTS.get(leg.kind) or value_text(leg.kind), self._ending(leg, owner)
            yield from self._span(begin, end, text, is_work=leg.kind == PROCESSOR, ending=ending, leg=leg)

    def _ending(self, leg: Leg, owner: Owner) -> str:
        """Name the other operation that has ended a wait. In a queue, that is merely the one before."""
        if not leg.is_wait or leg.after is None or leg.kind in _WITHOUT_HOLDER or owner in leg.after.enders:
            return ""
        if not (others := [number for part, number in leg.after.enders if not part]):
            return ""
        own = self._run.operation(*owner) if leg.kind == LOCK else None
        verb = "held" if own is not None and own["outcome"] != "ok" else "released"  # an abort also ends the wait
        if len(others) > 1 or (op := self._run.operation("", others[0])) is None:
            return f"{verb} by other operations"
        return f"{verb} by op {others[0]} of {op['node']}"

    def of_requests(self, shown: Collection[Arrow], *, is_followed: bool = False) -> list[Span]:
        """Return the waits of those messages that a node holds back, so that it does not look idle."""
        spans, scopes = list[Span](), defaultdict[Owner, list[Scope]](list)
        for scope in (arrow.scope for arrow in self._scene.arrows if arrow in shown and arrow.scope):
            for owner in scope.owners:
                scopes[owner].append(scope)
        for owner, effects in scopes.items():
            for leg in waits_of(self._causes, owner, effects):
                if leg.kind in (LOCK, QUEUE, PROCESSOR, DISK) and self._holds_request(leg, owner, shown):
                    spans += self._of_leg(leg, owner, is_on_path=False)
        return [*spans, *self.unfinished(shown, spans, is_followed=is_followed)]

    def _holds_request(self, leg: Leg, owner: Owner, shown: Collection[Arrow]) -> bool:
        """Return whether a leg lasts from the arrival of a request until it goes on, without a band or timer."""
        if (ends := self._ends(leg)) is None or (request := ends[0].trigger) not in shown or request is None:
            return False
        words = self._run.vocabulary.words_of(ends[0].node)
        is_shown = ends[1].kind == "wait" and (not leg.is_wait or leg.kind == QUEUE)
        is_shown |= words is not None and words.state is not None
        return not (is_shown or request.label.is_reply) and owner in self._senders[ends[1].origin]

    def unfinished(self, shown: Collection[Arrow], spans: Iterable[Span], *, is_followed: bool) -> list[Span]:
        """Return a wait for each message that a node holds until a crash or the last step. No reason is recorded."""
        steps, begins, found = self._scene.steps, {span.begin for span in spans}, list[Span]()
        if not self._scene.is_timed or all(step.changes is None for step in steps):
            return []
        for arrival in steps:
            if arrival.kind != "deliver" or (arrow := arrival.received) is None or arrow not in shown:
                continue
            handler = self._handlers.get(arrival, arrival)
            if handler.changes is None:
                if not handler.sent:  # otherwise the operating system has responded
                    found += self._until(arrival, "held" if self._is_paused(arrival) else "queued or in service")
            elif handler.is_unsynced:
                found += self._until(handler, _TEXTS[DISK])
            elif handler not in begins and (reason := self._reason_held(arrow, handler, is_followed=is_followed)):
                found += self._until(handler, reason, arrow)
        return found

    def _is_paused(self, arrival: Step) -> bool:
        """Return whether a node is paused from before an arrival until the last step."""
        changes = [step for step in self._by_lane[arrival.lane] if step.kind in ("pause", "resume", "crash")]
        if changes:
            return changes[-1].kind == "pause" and changes[-1].time <= arrival.time
        return arrival.lane in self._scene.lifelines and self._scene.lifelines[arrival.lane].outage == PAUSED

    def _reason_held(self, request: Arrow, handler: Step, *, is_followed: bool) -> str:
        """Return the text for a request that its handler has put aside, or "" if nothing shows that it has."""
        if request.request or request.label.is_reply or request.original or handler.time > self._scene.steps[-1].time:
            return ""
        if (words := self._run.vocabulary.words_of(handler.node)) and request.kind in words.holds:
            return words.holds[request.kind]
        is_parked = any(mark[0] == "parks" for record in handler.records for mark in record.marks or ())
        is_awaited = any(call.end is None and call.begin.lane == request.source.lane for call in request.owners)
        return "held" if is_followed and is_awaited and (is_parked or handler.has_events) else ""

    def _until(self, begin: Step, reason: str, request: Arrow | None = None) -> Iterator[Span]:
        """Yield the wait until the next crash of a step's node, or until a request goes on without a timer of work."""
        steps = self._by_lane[begin.lane]
        later = steps[steps.index(begin) :]
        end = next((step for step in later if step.kind == "crash" or (request and _goes_on(request, step))), None)
        end = end.cause if end is not None and end.kind == "release" else end
        if end is None or end.time > self._scene.steps[-1].time:
            yield Span(begin, None, reason)
        elif begin.time < end.time and end.kind != "wait":
            yield Span(begin, end, f"{reason}, {duration_text(end.time - begin.time)}")


def _is_recorded(step: Step) -> bool:
    return bool(step.records) and step.records[0].marks is not None


def _is_effect(scope: Scope, step: Step) -> bool:
    """Return whether a scope of a step without messages is one of a timer, and not a mere mention of some work."""
    return step.origin.kind in ("timer", "wait") and (scope.reason is not None or len(step.scopes) == 1)


def _goes_on(request: Arrow, step: Step) -> bool:
    """Return whether a step at the receiver of a request answers it, or passes its operation on."""
    for arrow in step.sent:
        if request.exchange and arrow.exchange and arrow.label.is_reply:  # an operation may have several attempts
            if arrow.exchange == request.exchange:
                return True
        elif arrow.owners & request.owners if request.owners else arrow.request is request:
            return True
    return not request.owners.isdisjoint(step.completes)
