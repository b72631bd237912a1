"""Chooses the steps and messages that a sequence diagram shows, and counts the others."""

from __future__ import annotations

from collections.abc import Callable, Collection, Hashable, Iterator
from itertools import chain

from ..._core import Causes, Scope
from ...measure.breakdown import ADVICE
from ...measure.causes import UNATTRIBUTED
from ._reading import note_losses
from ._run import Run
from ._scene import DOWN, Arrow, Band, Call, Scene, Span, Step
from ._subject import FAULTS, keep_only, outage_after
from ._waits import Waits, mark_backoffs, matters

MAX_STATES_AT_CUT = 8
"""The maximum number of changes of state that are drawn together with a snapshot."""

MAX_RESEND_NOTES = 3

LATE_WAIT = "The response does not wait for the end of a bar that outlasts it."

NO_RECORD = "The run has no record of the operations that work serves. What its causes do not prove is unattributed."


def choose(
    run: Run,
    scene: Scene,
    causes: Causes,
    followed: Collection[Call] | None,
    nodes: Collection[str] | None,
    *,
    background: bool,
) -> None:
    """Reduce a scene to the messages of some operations or to all but the background, among some nodes."""
    _hide_states_at_cut(scene)
    choice = _Choice(run, scene, causes, nodes)
    if followed is None:
        choice.take_all(background=background)
    else:
        choice.take_operations(followed, background=background)
    choice.add_conditions(nodes or ())
    _count_others(scene, choice.shown, choice.is_allowed)
    if followed is None:
        scene.left_out["sent earlier"] = sum(step.kind == "deliver" and not step.received for step in scene.steps)
    scene.steps = [step for step in scene.steps if step in choice.kept]
    keep_only(scene, choice.shown, followed)
    _mark_missed_requests(scene)


class _Choice:
    """The messages that are ``shown`` so far, the steps that are ``kept``, and their ``lanes``."""

    def __init__(self, run: Run, scene: Scene, causes: Causes, nodes: Collection[str] | None) -> None:
        self._run, self._scene, self._causes, self._waits = run, scene, causes, Waits(run, scene, causes)
        self.is_allowed = is_allowed = set(scene.lifelines if nodes is None else nodes).__contains__
        self._possible = [arrow for arrow in scene.arrows if is_allowed(arrow.source.lane) and is_allowed(arrow.to)]
        self.shown, self.kept, self.lanes = set[Arrow](), set[Step](), set[str]()

    def take_all(self, *, background: bool) -> None:
        """Choose everything but the background, unless there is nothing else."""
        scene, steps = self._scene, self._scene.steps
        subject = {arrow for arrow in self._possible if background or not arrow.label.background} or {*self._possible}
        own = [step for step in steps if step.begins or step.completes or step.notes or step.is_needed]
        if background:  # a timer that has no visible effect may still be the step that violates an invariant
            own += [step for step in (steps[-1:] if scene.is_timed else steps) if step.kind == "timer" and step.text]
        self._take(subject, [*own, *filter(_is_silent_change, steps)])
        self._add_causes(None)
        self._add_waits([*self._engine_waits(None), *self._waits.of_requests(subject)], is_followed=False)
        self._add_outages()

    def take_operations(self, followed: Collection[Call], *, background: bool) -> None:
        """Choose the work of some operations, with its causes and waits."""
        run, scene = self._run, self._scene
        scene.outages = list(_outages(scene, followed))
        _hide_foreign_notes(run, scene, self._causes, followed)
        self._possible = [arrow for arrow in self._possible if not _is_foreign(arrow, followed)]
        served = (arrow for arrow in self._possible if not arrow.owners.isdisjoint(followed))
        subject = {arrow for arrow in served if background or not arrow.label.background}
        own = _own_steps(scene, followed)
        if all(call.end for call in followed):  # nothing after the subject explains it
            _end_at(run, scene, max(step.time for step in chain(own, *map(_ends, subject))), followed)
        self._take(subject, own)
        shared = _shared_lanes(scene, followed)
        _hide_foreign_states(run, scene, followed, shared)
        self._add_causes(followed)
        spans = self._waits_of(followed, subject)
        ownerless = (step for step in scene.steps if step.lane in self.lanes and not step.owners)
        self.kept.update(filter(_is_silent_change, ownerless))
        _hide_foreign_commits(run, scene, self.shown, shared)
        _hide_foreign_texts(scene, self.kept)
        self._add_waits(spans, is_followed=True)
        _explain_resends(scene, self.shown)
        _state_unattributed(scene, followed)
        _state_late_waits(scene, followed)

    def _take(self, subject: set[Arrow], own: list[Step]) -> None:
        self.shown = set(subject)
        self.kept = {step for step in chain(own, *map(_ends, subject)) if self.is_allowed(step.lane)}
        self.lanes = {step.lane for step in self.kept} | {arrow.to for arrow in subject}

    def _add_causes(self, followed: Collection[Call] | None) -> None:
        steps = [step for step in _causes(self._scene, self.kept, self.lanes, followed) if self.is_allowed(step.lane)]
        added = set(self._possible).intersection(step.received for step in steps) - self.shown
        self.shown.update(added, _rounds(added, self._possible))
        self.kept.update(steps, *map(_ends, self.shown))
        mark_backoffs(self.kept)

    def _engine_waits(self, shown: set[Arrow] | None, more: Collection[Step] = ()) -> list[Span]:
        steps = [step for step in self._scene.steps if step in self.kept or step in more]
        return [span for step in steps for span in self._waits.before(step, shown)]

    def _waits_of(self, followed: Collection[Call], subject: set[Arrow]) -> list[Span]:
        spans = [span for call in followed for span in self._waits.of_call(call, self.shown, self.kept)]
        # Work may begin after a pause, and a request takes its service time even if its handler sends nothing.
        handlers = (step for step in self._scene.steps if step.kind == "handle" and step.trigger in subject)
        served = {step for step in handlers if step.trigger and not step.trigger.label.is_reply}
        spans += self._engine_waits(self.shown, served.union(span.begin for span in spans))
        spans += self._waits.unfinished(subject, spans, is_followed=True)
        return [span for span in spans if any(matters(span, call) for call in followed)]

    def _add_waits(self, spans: list[Span], *, is_followed: bool) -> None:
        spans = [span for span in spans if all(self.is_allowed(step.lane) for step in (span.begin, span.end) if step)]
        self._scene.waits = _labelled_once(spans, is_followed=is_followed)
        self.kept.update(step for span in spans for step in (span.begin, span.end) if step is not None)
        self.lanes.update(step.lane for step in self.kept)

    def _add_outages(self) -> None:
        scene = self._scene
        self.lanes.update(step.lane for step in scene.steps if step.kind in FAULTS and self.is_allowed(step.lane))
        scene.faulty = [lane for lane, line in scene.lifelines.items() if line.outage and self.is_allowed(lane)]

    def add_conditions(self, nodes: Collection[str]) -> None:
        """Keep the faults and changes of state of the lifelines that are drawn."""
        scene = self._scene
        missed = (lane for step in scene.steps if step in self.kept for lane in step.missed)
        scene.faulty += filter(self.is_allowed, missed)
        self.kept.update(_conditions(scene.steps, self.lanes.union(nodes, scene.faulty)))


def _own_steps(scene: Scene, followed: Collection[Call]) -> list[Step]:
    """Return the steps of some operations that are drawn even without a message."""
    served = (step for step in scene.steps if not step.owners.isdisjoint(followed))
    own = [step for step in served if step.notes or _is_silent_change(step)]
    return own + [step for call in followed for step in (call.begin, call.end) if step is not None]


def _hide_foreign_notes(run: Run, scene: Scene, causes: Causes, followed: Collection[Call]) -> None:
    """Remove the notes and the lost effects of other operations."""
    owners = {call.owner for call in followed}

    def is_foreign(scope: Scope | None) -> bool:
        return scope is not None and bool(scope.owners) and owners.isdisjoint(scope.owners)

    for step in scene.steps:
        for note, rows in step.note_rows.items():  # one step may make equal notes for several operations
            for row in rows:
                if note in step.notes and is_foreign(causes.of_row(row)) and not _is_commit(run, step, note):
                    step.notes.remove(note)
        step.notes = [note for note in step.notes if note not in step.losses]
        if step.losses:
            step.losses, step.missed, step.is_needed = [], [], bool(step.notes)
            for record in step.records:
                scopes = zip(record.waits, causes.of_waits(record.number), strict=True)
                note_losses(run, step, record, [wait for wait, scope in scopes if not is_foreign(scope)])


def _state_unattributed(scene: Scene, followed: Collection[Call]) -> None:
    """Say why some work is unattributed. Any message during such a wait may be the operation's."""
    gaps = [(span.begin.time, span.end.time) for span in scene.waits if span.end and span.text.startswith(UNATTRIBUTED)]
    for arrow in scene.arrows:
        if arrow.owners.isdisjoint(followed) and any(begin <= arrow.source.time <= end for begin, end in gaps):
            arrow.is_unattributed = True
    if not all(call.is_recorded or call.begin.kind == "earlier call" for call in followed):
        scene.remarks.append(NO_RECORD)
    elif gaps:
        scene.remarks.append(f"A wait is {UNATTRIBUTED}: {ADVICE}.")


def _state_late_waits(scene: Scene, followed: Collection[Call]) -> None:
    """Explain a wait that outlasts the responses, since it may be longer than their latency."""
    ends = [call.end.time for call in followed if call.end]
    bars = [span for span in scene.waits if span.text and not span.is_work]
    if len(ends) == len(followed) and any(bar.end and bar.begin.time < max(ends) < bar.end.time for bar in bars):
        scene.remarks.append(LATE_WAIT)


def _hide_states_at_cut(scene: Scene) -> None:
    """Remove the states if they change so often that they would hide those that a snapshot records."""
    steps = scene.steps
    if any(step.snapshots for step in steps) and sum(bool(step.state) for step in steps) > MAX_STATES_AT_CUT:
        scene.lifelines = {lane: lifeline._replace(state=Band()) for lane, lifeline in scene.lifelines.items()}
        scene.remarks.append("Only the recorded states are drawn.")
        for step in steps:
            step.state = None


def _outages(scene: Scene, followed: Collection[Call]) -> Iterator[tuple[str, str]]:
    """Yield the node and the words of each crash or pause until the last response."""
    yield from ((lane, f"is {line.outage} at the start") for lane, line in scene.lifelines.items() if line.outage)
    for step in scene.steps:
        if step.kind in ("crash", "pause") and any(not call.end or step.time <= call.end.time for call in followed):
            when = f" at {round(step.time / 1e6, 2):,.10g} ms" if scene.is_timed else ""
            yield step.lane, ("crashes" if step.kind == "crash" else "pauses") + when


def _explain_resends(scene: Scene, shown: set[Arrow]) -> None:
    """Name the cause of each repeated request that has no arrow, timer or wait before it."""
    first: dict[Hashable, Step] = {}
    released, unexplained = {span.end for span in scene.waits}, set[Step]()
    for arrow in (arrow for arrow in scene.arrows if arrow in shown and not arrow.label.is_reply):
        step = arrow.source
        if first.setdefault((step.lane, arrow.to, arrow.kind), step) is step or step in released:
            continue
        if step.kind == "timer":
            step.text = step.text or "timer"
        elif step.origin.kind == "deliver" and step.trigger not in shown:
            unexplained.add(step)
    if len(unexplained) > MAX_RESEND_NOTES:
        scene.remarks.append("A resend without a visible cause reacts to a message not drawn.")
    else:
        for step in unexplained:
            step.notes = step.notes or ["reacts to a message not drawn"]


def _end_at(run: Run, scene: Scene, last: int, followed: Collection[Call]) -> None:
    """Remove the steps after a time. Count the messages of users' timers among them that may serve the operations."""
    for step in (step for step in scene.steps if step.time > last and step.origin.kind == "timer"):
        is_armed = (armed := step.origin.cause) is not None and not armed.owners.isdisjoint(followed)
        if is_armed and run.vocabulary.words_of(step.node) is None:
            scene.left_out.update("sent later by timers" for arrow in step.sent if not arrow.owners)
    scene.steps = [step for step in scene.steps if step.time <= last]


def _ends(arrow: Arrow) -> list[Step]:
    return [arrow.source] if arrow.target is None else [arrow.source, arrow.target]


def _is_silent_change(step: Step) -> bool:
    """Return whether a step is a timer that sends nothing, but may have another effect."""
    return (
        step.kind == "timer"
        and not step.sent
        and bool(step.role or step.state or (step.text and (step.writes or step.notes or step.is_expiry)))
    )


def _is_foreign(arrow: Arrow, followed: Collection[Call]) -> bool:
    is_owned = (arrow.owners or arrow.is_specific or arrow.is_unattributed) and not arrow.label.background
    return bool(is_owned) and arrow.owners.isdisjoint(followed)


def _labelled_once(spans: list[Span], *, is_followed: bool) -> list[Span]:
    """Remove the texts that nearly every step would repeat: those of the waits for a processor or a disk.

    A followed operation keeps each different length on each lifeline, and the longest wait for each sync of a disk.
    """
    labelled, seen = [], set[Hashable]()
    for span in dict.fromkeys(spans):
        if is_followed and span.end is not None and span.end.kind == "release":
            if (sync := (span.end.lane, span.end.time)) in seen:
                continue
            seen.add(sync)
        key = (span.begin.lane, span.text) if is_followed else span.text.partition(",")[0]
        is_repeated = key in seen and span.end is not None and span.end.kind in ("handle", "release")
        labelled.append(span._replace(text="") if is_repeated else span)
        seen.add(key)
    return labelled


def _shared_lanes(scene: Scene, followed: Collection[Call]) -> set[str]:
    """Return the lifelines at which other operations are active too."""
    lanes = {step.lane for step in scene.steps if step.owners.difference(followed)}
    return lanes.union(*((arrow.source.lane, arrow.to) for arrow in scene.arrows if _is_foreign(arrow, followed)))


def _hide_foreign_states(run: Run, scene: Scene, followed: Collection[Call], shared: set[str]) -> None:
    """Remove the states that other operations may have set or kept, since "committed" would seem to be the subject's.

    States that show the holder of a lock or a page stay. The role of a user's node counts as a state if operations
    change it.
    """
    is_later = run.has_calls_before(min(call.begin.time for call in followed))
    parts = set(map(run.part_of, shared))
    parts.update(run.part_of(step.lane) for step in scene.steps if is_later and step.state and not step.owners)
    changed = {run.part_of(step.lane) for step in scene.steps if step.role and step.owners}
    stateless, roleless = set[str](), set[str]()
    for lane, lifeline in scene.lifelines.items():
        words, part = run.vocabulary.words_of(lane), run.part_of(lane)
        if words is None and part in parts and part in changed:
            scene.lifelines[lane] = lifeline._replace(role=Band())
            roleless.add(lane)
        elif words is not None and not words.states_show_holders and (is_later or part in parts):
            scene.lifelines[lane] = lifeline._replace(state=Band())
            stateless.update([lane] if part in parts else ())
    for step in scene.steps:
        step.state = None if step.lane in stateless else step.state
        step.role = None if step.lane in roleless else step.role


def _is_commit(run: Run, step: Step, note: str) -> bool:
    """Return whether a note is on the progress of a shared log."""
    words = run.vocabulary.words_of(step.node)
    return words is not None and any(note.startswith(words.notes[name].partition("{")[0]) for name in words.first_notes)


def _hide_foreign_commits(run: Run, scene: Scene, shown: set[Arrow], shared: set[str]) -> None:
    """Remove the notes on the progress of a shared log, except where that lets a node answer the subject."""
    answering = {arrow.source.origin for arrow in shown if arrow.label.is_reply and arrow.exchange}
    for step in scene.steps:
        if step.lane in shared and step.origin not in answering:
            step.notes = [note for note in step.notes if not _is_commit(run, step, note)]


def _hide_foreign_texts(scene: Scene, kept: set[Step]) -> None:
    """Remove the notes and timers from the steps that only bound a wait or change a band."""
    for step in scene.steps:
        if not (step in kept or step.is_needed or step.role):
            step.notes = []
            step.text = "" if step.kind == "timer" and not step.state else step.text


def _count_others(scene: Scene, shown: set[Arrow], is_allowed: Callable[[str], bool]) -> None:
    """Count the messages that are not drawn, and find the nodes that are not idle."""
    for arrow in scene.arrows:
        scene.active.update(() if arrow.label.background else (arrow.source.lane, arrow.to))
        if arrow not in shown and arrow.to != arrow.source.lane:
            is_hidden = not (is_allowed(arrow.source.lane) and is_allowed(arrow.to))
            other = "other operations" if arrow.owners or arrow.is_specific else "other activity"
            other = UNATTRIBUTED if arrow.is_unattributed else other
            scene.left_out[arrow.label.background or ("other nodes" if is_hidden else other)] += 1
    for step in scene.steps:
        scene.active.update(
            step.missed, [step.lane] if step.begins or (step.kind == "deliver" and not step.received) else ()
        )


def _mark_missed_requests(scene: Scene) -> None:
    """Replace the bar of each request to a node that is down by a note."""
    outages = {lane: lifeline.outage for lane, lifeline in scene.lifelines.items()}
    for step in scene.steps:
        outages[step.lane] = outage_after(step, outages.get(step.lane, ""))
        if step.kind == "call" and outages[step.lane] == DOWN:
            step.notes += [f"misses {call.request}" for call in step.begins if call.end is None]
            step.begins = [call for call in step.begins if call.end is not None]


def _causes(scene: Scene, kept: set[Step], lanes: set[str], followed: Collection[Call] | None) -> Iterator[Step]:
    """Yield the further steps without which a diagram would show an effect that has no cause."""
    effects = [step for step in scene.steps if step in kept and (step.sent or step.completes or step.notes)]
    effects += [step for step in scene.steps if step.lane in lanes and (step.role or (step.state and not followed))]
    seen: set[Step] = set()
    for effect in effects:
        step: Step | None = effect
        while step is not None and step not in seen and (step is effect or step not in kept):
            seen.add(step)
            yield step
            if step.kind == "timer":
                # A backoff has no meaning without the timeout that began it. A periodic timer needs no earlier one.
                if (armed := step.cause) and armed.kind == "timer" and armed.text not in ("", step.text):
                    yield from () if armed.sent else [armed]
                break
            if followed and (step.kind == "wait" or (step.trigger and _is_foreign(step.trigger, followed))):
                break  # a wait stands for the other operations
            step = step.cause


def _rounds(causes: set[Arrow], arrows: list[Arrow]) -> Iterator[Arrow]:
    """Yield the whole round of each answered request among ``causes``. Its last reply alone would not be a quorum."""
    rounds = {(arrow.request.source, arrow.request.kind) for arrow in causes if arrow.request is not None}
    for arrow in arrows:
        request = arrow.request or arrow
        if (request.source, request.kind) in rounds:
            yield arrow


def _conditions(steps: list[Step], lanes: Collection[str]) -> Iterator[Step]:
    """Yield the faults, restarts, lost writes and changes of state that concern some lifelines."""
    for step in steps:
        is_change = step.kind in (*FAULTS, "start") or step.role or step.state or step.is_needed
        if is_change and (step.lane in lanes or not step.lane or step.cut_off is not None):
            yield step
