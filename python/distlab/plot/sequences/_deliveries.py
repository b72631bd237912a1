"""Names the messages that the members of a broadcast group deliver and hold back.

The trace has the position of each delivery in the log on its node's disk, and the number of held messages. Messages
that these records do not identify are only counted.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from typing import Any

import numpy as np

from ..._support._tables import counted
from ...cluster.timeline import CHANGES
from ...cluster.value_text import value_text
from ...errors import DistlabError
from ._run import Run
from ._scene import DELIVERS, Scene, Step

MAX_NAMED = 5
"""The maximum number of messages that one text names."""


def name_deliveries(run: Run, scene: Scene, payloads: Mapping[int, Any]) -> None:
    """Add the notes of deliveries, and add the held messages to the bands that count them."""
    members: dict[str, list[Step]] = {}
    for step in scene.steps:
        if (words := run.vocabulary.words_of(step.node)) and DELIVERS in words.notes:
            members.setdefault(step.node, []).append(step)
    for node, steps in members.items():
        logged = _delivered(run, node, {row: place for step in steps for row, place in step.deliveries.items()})
        for step in (step for step in steps if step.deliveries):
            messages = [logged.get(row) for row in step.deliveries]
            names = _names(messages, ", then ") if all(messages) else counted(len(messages), "message")
            step.notes.append(f"{DELIVERS} {names}")
        _name_held(steps, logged, payloads)


def _names(messages: list[Any], separator: str) -> str:
    more = [f"{len(messages) - MAX_NAMED:,} more"] if len(messages) > MAX_NAMED else []
    return separator.join([*(value_text(message["payload"]) for message in messages[:MAX_NAMED]), *more])


def _delivered(run: Run, node: str, positions: Mapping[int, int]) -> dict[int, Any]:
    """Return the message of each row of a delivery, unless a crash may have given its position to another."""
    if run.cluster is None or not positions:
        return {}
    columns, first, log = run.trace.columns, min(positions.values()), {}
    with suppress(DistlabError):
        parts = {"disk": {"broadcast": {"delivered": slice(first - 1, max(positions.values()))}}}
        log = dict(enumerate(run.cluster.excerpt(node, parts)["disk"]["broadcast"]["delivered"], first))
    rows = np.flatnonzero(columns["node"] == run.names.index(node))
    rows = rows[columns["label"][rows] == list(columns["labels"]).index(DELIVERS)]
    latest = dict(zip(columns["id"][rows].tolist(), (rows + run.trace.dropped).tolist(), strict=True))
    is_gap = np.asarray(run.timeline.get("kind", ())) == CHANGES.index("suspend")
    complete_from = np.asarray(run.timeline.get("row", ()))[is_gap].max(initial=0)
    return {
        row: log[place] for row, place in positions.items() if place in log and complete_from <= row == latest[place]
    }


def _name_held(steps: list[Step], logged: Mapping[int, Any], payloads: Mapping[int, Any]) -> None:
    """Name the held messages of one node, wherever its steps account for all of them."""
    held: list[Any] = []
    broadcasts = {step.origin: step.sent[0] for step in reversed(steps) if step.sent and step.origin.kind == "call"}
    for step in steps:
        if step.integers is None:
            continue
        before, (delivered, count) = step.integers[0] or (0, 0), step.integers[1]
        accepted = delivered + count - sum(before)
        if accepted == 1:  # the message of the packet that it handles, or its own broadcast
            arrow = step.trigger or broadcasts.get(step.origin)
            packet = payloads.get((arrow.original or arrow).id, {}) if arrow else {}
            held += [message for kind, message in packet.get("broadcast", packet).items() if kind != "raft"]
        released = [logged[row]["id"] for row in step.deliveries if row in logged]
        is_known = accepted >= 0 and len(released) == delivered - before[0]
        held = [message for message in held if is_known and message["id"] not in released]
        if step.state and 0 < count == len(held):
            step.state = step.state._replace(text=f"{step.state.text} ({_names(held, ', ')})")
