"""Gives the steps, messages and notes of a scene the operations that they serve, as the run has recorded them."""

from __future__ import annotations

from collections import defaultdict
from functools import cache

from ..._core import Causes
from ...cluster.steps import records_of
from ...measure.causes import HOLDER, Owner, causes_among
from ._run import Run
from ._scene import Arrow, Call, Scene, Step

EARLIER_ROWS = 4_000
"""The rows whose steps are read before those of a scene, so that the work of earlier operations is known as theirs."""

LAST_ROWS = 200
"""The rows at the end of a trace whose steps tell whether the run records its causes."""


def attribute(run: Run, scene: Scene) -> Causes:
    """Set the scopes and owners of the contents of a scene, and return the causes of its steps."""
    records = sorted((record for step in scene.steps for record in step.records), key=lambda record: record.number)
    if records:
        first = records[0]
        earlier = records_of(run.steps(max(first.rows[0] - EARLIER_ROWS, 0), first.rows[0]))
        records[:0] = [record for record in earlier if record.number < first.number]
    if records and any(step.kind == "crash" for step in scene.steps):  # a kill is no step of the scene
        every = records_of(run.steps(records[0].rows[0], sum(records[-1].rows)), with_kills=True)
        records = sorted([*records, *(it for it in every if it.trigger == "kill")], key=lambda record: record.number)
    causes = causes_among(run.trace, records, run.cluster)
    calls = defaultdict[Owner, list[Call]](list)  # a client's request to a part is an operation of both
    for call in (call for step in scene.steps for call in step.begins):
        call.owner = causes.owner(call.part, call.number)
        calls[call.owner].append(call)
        if (begin := causes.first_of(call.owner)) is not None:
            call.is_recorded = begin.is_recorded
        else:  # without a response, it has not reached a handler
            call.is_recorded = call.end is None and _has_marks(run)

    @cache  # all steps of a batch have the same operations
    def calls_of(owners: frozenset[Owner]) -> frozenset[Call]:
        return frozenset(call for owner in owners for call in calls.get(owner, ()))

    for step in scene.steps:
        step.scopes = [scope for record in step.records for scope in causes.of_step(record.number)]
        step.scopes = [scope for scope in step.scopes if scope.reason != HOLDER]
        arrival = step.origin.received  # its handler may run later, or never
        served = [*(calls_of(scope.owners) for scope in step.scopes), *([arrival.owners] if arrival else [])]
        step.owners = _union([*served, frozenset([*step.begins, *step.completes])])
        for arrow in step.sent:
            arrow.scope = causes.of_event((arrow.original or arrow).id)
            if arrow.scope is not None:
                arrow.owners, arrow.is_specific = calls_of(arrow.scope.owners), bool(arrow.scope.owners)
    if unrecorded := {call for each in calls.values() for call in each if not call.is_recorded}:
        _add_proven(scene.steps, unrecorded)
    _find_late_replies(run, scene)
    return causes


def _union(sets: list[frozenset[Call]]) -> frozenset[Call]:
    """Return the union of some sets. If the largest has all members, it is not copied: that of a batch is large."""
    largest = max(sets, key=len)
    others = [other for other in sets if other is not largest and not other <= largest]
    return largest.union(*others) if others else largest


def _has_marks(run: Run) -> bool:
    end = run.trace.dropped + len(run.trace)
    return any(record.marks is not None for record in records_of(run.steps(max(end - LAST_ROWS, 0), end)))


def _add_proven(steps: list[Step], calls: set[Call]) -> None:
    """Attribute the work of operations without a record.

    They get the effects of their first step, the later effects while no other operation is open, and the chain of
    causes to their response.
    """
    open_calls = set[Call]()
    for step in steps:
        open_calls.update(step.begins)
        inherited = step.received.owners if step.received else step.cause.owners if step.cause else frozenset()
        alone = {call for call in calls & inherited if open_calls <= {call}} | calls.intersection(step.origin.begins)
        step.owners |= alone & open_calls if step.kind in ("timer", "wait") else alone
        for arrow in step.sent:
            if arrow.scope is None or not arrow.scope.is_recorded:
                arrow.owners = frozenset(() if arrow.label.background else alone & step.owners)
                arrow.is_unattributed = len(open_calls) > 1 and not arrow.owners
        open_calls.difference_update(step.completes)
    for call in calls:
        for step in _chain(call):
            step.owners |= {call}
            if step.received is not None:
                step.received.owners |= {call}
                step.received.is_unattributed = False


def _chain(call: Call) -> list[Step]:
    """Return the steps from a response back to its request, or only its own arrival if other work lies between."""
    step, found = call.end, []
    # Without a record, the step that has armed a timer is not known.
    while step is not None and step is not call.begin and (step.records or step.kind not in ("timer", "wait")):
        found.append(step)
        step = step.cause
    return found if step is call.begin else [call.end.origin] if call.end else []


def _find_late_replies(run: Run, scene: Scene) -> None:
    """Pair the messages of users' nodes with the requests of the same operation that they answer, also after a wait."""
    unanswered: dict[tuple[str, str, Call], Arrow] = {}
    for arrow in scene.arrows:
        if arrow.original is not None:
            arrow.request = arrow.original.request
            continue
        asked = [unanswered.pop((arrow.to, arrow.source.lane, call), None) for call in arrow.owners]
        if arrow.label.is_reply is None and run.vocabulary.words_of(arrow.sender) is None:
            if arrow.request and arrow.request.owners and arrow.owners.isdisjoint(arrow.request.owners):
                arrow.request = None  # another operation's message has only released it
            equal = (other for other in arrow.source.sent if other.content == arrow.content)
            if arrow.request is None and all(other.to == arrow.to for other in equal):  # a broadcast is no reply
                arrow.request = next((request for request in asked if request and _precedes(request, arrow)), None)
        if arrow.request is None and arrow.to != arrow.source.lane:
            unanswered.update({(arrow.source.lane, arrow.to, call): arrow for call in arrow.owners})


def _precedes(request: Arrow, reply: Arrow) -> bool:
    return request.target is not None and not request.loss and request.target.time <= reply.source.time
