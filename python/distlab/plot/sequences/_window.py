"""Begins a scene at a window, with the messages, waits and operations that are under way there."""

from __future__ import annotations

from collections.abc import Collection

from ..._core import Causes
from ._reading import MAX_EARLIER
from ._run import Run
from ._scene import Arrow, Call, Scene, Step
from ._subject import skip
from ._waits import Waits

MAX_UNDER_WAY = 20
"""The maximum number of messages and waits that are drawn although they began before the window."""


def open_window(
    run: Run,
    scene: Scene,
    causes: Causes,
    start: int,
    followed: Collection[Call] | None,
    lanes: Collection[str] | None,
    *,
    background: bool,
) -> None:
    """Remove what has ended before a time. Faults and changes of state remain from the first step that is kept."""
    subject = [step for step in scene.steps if _is_subject(step, followed, lanes, background=background)]
    earlier = [step for step in scene.steps if step.time < start]
    ends = [step for step in subject if step.cause and step.cause.time < start <= step.time]
    arrived = {step.received for step in subject if step.received and step.time < start}
    ends = [*ends, *_holders(Waits(run, scene, causes), start, arrived, is_followed=bool(followed))][:MAX_UNDER_WAY]
    first = min((step.cause.time for step in ends if step.cause), default=start)
    # A state that changes among these steps needs its message too.
    ends += [
        step
        for step in subject
        if step.state and not step.owners and step.cause and first <= step.cause.time <= step.time < start
    ]
    origins, in_flight = {step.cause for step in ends}, {step.received for step in ends}
    open_calls = _open_calls(earlier, ends, start, followed)
    for step in earlier:
        step.sent = [arrow for arrow in step.sent if arrow in in_flight]
        step.begins = [call for call in step.begins if call in open_calls]
        if step not in origins:
            step.notes, step.is_needed, step.is_expiry, step.writes = [], False, False, False
        if step.kind in ("deliver", "wait", "handle", "release") and step not in ends:
            step.kind, step.cause = "change", None
    skip(scene, next((index for index, step in enumerate(earlier) if step in origins), len(earlier)), open_calls)


def _is_subject(
    step: Step, followed: Collection[Call] | None, lanes: Collection[str] | None, *, background: bool
) -> bool:
    """Return whether a step ends a message or a wait that the diagram is about."""
    if step.cause is None or (lanes is not None and not (step.lane in lanes and step.cause.lane in lanes)):
        return False
    if followed is not None and (step.received or step).owners.isdisjoint(followed):
        return False
    if (arrow := step.origin.received) is not None:
        return background or not arrow.label.background
    return step.kind in ("wait", "handle", "release")


def _open_calls(earlier: list[Step], ends: list[Step], start: int, followed: Collection[Call] | None) -> list[Call]:
    """Return the operations that keep their requests although they begin before the window."""
    served = {call for step in ends for call in step.owners}
    calls = [
        call for step in earlier for call in step.begins if (call.end.time >= start if call.end else call in served)
    ]
    return calls[:MAX_EARLIER] if followed is None else [call for call in followed if not call.end or call in calls]


def _holders(waits: Waits, start: int, arrived: set[Arrow], *, is_followed: bool) -> list[Step]:
    """Return the steps at which each node has taken the oldest request of an open operation that it holds at a time."""
    pending = {arrow for arrow in arrived if any(not call.end or call.end.time >= start for call in arrow.owners)}
    oldest: dict[str, Step] = {}
    for span in waits.of_requests(pending, is_followed=is_followed):
        if span.end is None or span.end.time >= start:
            oldest.setdefault(span.begin.lane, span.begin)
    return [step for handler in oldest.values() for step in dict.fromkeys([handler.origin, handler])]
