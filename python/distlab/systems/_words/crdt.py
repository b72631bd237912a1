"""The words for CRDTs, from Shapiro et al. (2011), and Almeida, Shoker and Baquero (2018)."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from ..._support._tables import counted
from ...cluster.value_text import clock_text, value_text
from ...cluster.words import Label, Message, NodeState, Words
from .._machine_words import variant
from .._readable import pairs
from .broadcast import dependency_fields

__all__ = ["WORDS"]


def _set_text(elements: Sequence[Any]) -> str:
    text = value_text(list(elements))
    return f"{{{text[1:-1]}}}" if text.startswith("[") else counted(len(elements), "element")


def _run_text(first: int, last: int) -> str:
    """Return consecutive updates of a node: as the counter of a vector clock if they begin with its first."""
    return str(last) if first == 1 else f"#{last}" if first == last else f"#{first}-{last}"


def _timestamp_text(nanoseconds: int) -> str:
    """Return the reading of a writer's clock, to the microsecond."""
    return f"t={round(nanoseconds / 1e6, 3):,.15g} ms"


def _contents(replica: Any) -> tuple[str, ...]:
    """Return the fields for a state or a delta."""
    name, state = variant(replica["state"])
    if name == "counter":
        return (clock_text((node, up - down) for node, (up, down) in pairs(state)),)
    if name == "register":
        return value_text(state["value"]), *([_timestamp_text(state["timestamp"][0])] if state["timestamp"] else [])
    if name == "two_phase_set":
        return tuple(f"{part} {_set_text(state[part])}" for part in ("added", "removed") if state[part])
    if name == "or_set":
        # The updates that a state has seen tell a removed element from one that has not arrived.
        seen = clock_text((run["actor"]["node"], _run_text(run["first"], run["last"])) for run in replica["seen"])
        return _set_text([element for _, element in pairs(state["elements"])]), f"seen {seen}"
    tombstones = [counted(len(state["deleted"]), "tombstone")] if state["deleted"] else []
    return counted(len(state["tree"]), "character"), *tombstones


def _operation(update: Any) -> Label:
    effect = _effect(update)
    return Label(effect.name, (*effect.fields, *dependency_fields(update)), is_reply=False)


def _effect(update: Any) -> Label:
    name, effect = variant(update["effect"])
    if name == "replace":
        tags = counted(len(effect["observed"]), "tag")
        if not effect["element"]:
            return Label("remove", (tags,))
        return Label("add", (value_text(effect["element"][0]), *([f"replaces {tags}"] if effect["observed"] else [])))
    if name == "delete":
        return Label(name, (counted(len(effect), "character"),))
    if name == "assign":
        return Label(name, (value_text(effect[1]), _timestamp_text(effect[0])))
    value = effect["text"] if name == "insert" else effect
    return Label(name, (value_text(value),))


def _value(state: NodeState) -> str:
    """Return a replica's value. Of a large set or text, only the size and the number of updates are recorded."""
    number = state.integers[0]
    if not state.values:
        return value_text(number) if len(state.integers) == 1 else counted(number, "element")
    value = state.values[0]
    if isinstance(value, list | tuple) and len(value) == number:
        return _set_text(value)
    return "" if value is None else value_text(value)


WORDS = Words(
    messages={
        "state": Message("state", refine=lambda replica: Label("state", _contents(replica), is_reply=False)),
        "delta": Message("delta", refine=lambda replica: Label("delta", _contents(replica), is_reply=False)),
        "operation": Message("operation", refine=_operation),
        "probe": Message("probe", background="probes and acknowledgements", is_reply=False),
        "ack": Message("ack", background="probes and acknowledgements", is_reply=True),
    },
    timers={"round": "sync timer"},
    state=_value,
)
