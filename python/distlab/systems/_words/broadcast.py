"""The words for broadcast, from Cachin, Guerraoui and Rodrigues (2011), and Bracha (1987)."""

from __future__ import annotations

from typing import Any

from ..._support._tables import counted
from ...cluster.value_text import clock_text, value_text
from ...cluster.words import Label, Message, NodeState, Words
from ..raft.words import WORDS as RAFT
from .embedded_raft import RAFT_TIMERS, raft_messages

__all__ = ["WORDS", "dependency_fields"]


def dependency_fields(message: Any) -> tuple[str, ...]:
    """Return the field of a label for the vector clock that a message depends on; none if that is empty."""
    clock = [(last["origin"], last["seq"]) for last in message["after"]]
    return (f"after {clock_text(clock)}",) if clock else ()


def _data(message: Any) -> Label:
    return Label("Data", (value_text(message["payload"]), *dependency_fields(message)), is_reply=False)


def _state(state: NodeState) -> str:
    _, held_back = state.integers
    return f"holds back {counted(held_back, 'message')}" if held_back else ""


WORDS = Words(
    messages={
        **raft_messages(lambda op: value_text(op["put"]["value"][2])),  # after the origin and the sequence number
        "data": Message("Data", is_reply=False, refine=_data),
        "echo": Message("Echo", "{payload}", is_reply=False),
        "ready": Message("Ready", "{payload}", is_reply=False),
        "ack": Message("ack", background="acknowledgements", is_reply=True),
    },
    timers={**RAFT_TIMERS, "retransmit": "retransmission timeout"},
    notes={"delivers": "delivers"},
    roles=RAFT.roles,
    state=_state,
    tones={**RAFT.tones, "holds back": "waiting"},
)
