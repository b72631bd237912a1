"""Shows the global snapshots of a run: their cuts, and the states and messages that they have recorded."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ..._support._tables import counted
from ...cluster.snapshot import Snapshot
from ...cluster.value_text import MAX_ITEMS, plain_message, value_text
from ...cluster.vocabulary import SNAPSHOT_MESSAGES
from ._run import Run
from ._scene import Arrow, Scene, Step


def add_snapshots(run: Run, scene: Scene, payloads: Mapping[int, Any]) -> None:
    """Add the cuts and the notes of the snapshots whose control messages a scene has."""
    controls: dict[tuple[str, int, str], list[Arrow]] = {}
    for arrow in (arrow for arrow in scene.arrows if arrow.kind in SNAPSHOT_MESSAGES):
        data = payloads.get(arrow.id)
        data = data.get(arrow.kind, data) if isinstance(data, dict) else None
        if isinstance(data, dict) and data.keys() == {"initiator", "number", "algorithm"}:
            controls.setdefault((data["initiator"], data["number"], data["algorithm"]), []).append(arrow)
            arrow.request = None  # a report answers no message of the application
    for (initiator, number, algorithm), arrows in controls.items():
        cut = [step for step in scene.steps if number in step.snapshots]
        scene.snapshots.append(cut)
        snapshot = None if run.cluster is None else Snapshot(run.cluster, initiator, number, algorithm)
        states, channels = ({}, {}) if snapshot is None else (snapshot.states, snapshot.channels)
        for step in cut:
            usual = run.vocabulary.note(step.node, "snapshot", number)
            step.notes = [note for note in step.notes if note != usual]
            step.notes.append(f"records {_state_text(run, scene, step, states.get(step.node)) or 'its state'}")
            _hide_loops(step)
        for (sender, receiver), messages in channels.items():
            # A marker ends the recording of its channel.
            ends = [arrow.target for arrow in arrows if (arrow.kind, arrow.sender) == ("marker", sender)]
            if end := next((step for step in (*ends, *cut) if step and step.node == receiver), None):
                end.notes.append(f"records from {sender}: {_messages_text(run, sender, messages)}")


def _hide_loops(step: Step) -> None:
    """Remove the control messages that a recording node has sent to itself."""
    for arrow in filter(None, (step.trigger, *step.sent)):
        if arrow.kind in SNAPSHOT_MESSAGES and arrow.to == arrow.source.lane and arrow in arrow.source.sent:
            arrow.source.sent.remove(arrow)
            if arrow.target is not None:
                arrow.target.received, arrow.target.cause, arrow.target.kind = None, None, "change"


def _state_text(run: Run, scene: Scene, step: Step, state: Any) -> str:
    """Return a user's recorded state, or the band that a built-in node had before the step."""
    if run.vocabulary.words_of(step.node) is None:
        return "" if state is None else ", ".join(plain_message("state", state)[1])
    earlier = (other.state for other in reversed(scene.steps[: scene.steps.index(step)]) if other.lane == step.lane)
    return next(filter(None, earlier), scene.lifelines[step.lane].state).text


def _messages_text(run: Run, sender: str, messages: list[Any]) -> str:
    if len(messages) > MAX_ITEMS:
        return counted(len(messages), "message")
    if run.vocabulary.words_of(sender) is None:
        return ", ".join(map(value_text, messages))
    kinds = (next(iter(message)) if isinstance(message, dict) else str(message) for message in messages)
    return ", ".join(run.vocabulary.message(sender, *pair).text for pair in zip(kinds, messages, strict=True))
