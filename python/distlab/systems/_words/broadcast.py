"""The words for broadcast, from Cachin, Guerraoui and Rodrigues (2011), and Bracha (1987)."""

from __future__ import annotations

from typing import Any

from ...cluster.value_text import counted, value_text
from ...cluster.words import Label, Message, NodeState, Words
from .._readable import id_text
from ..raft.words import WORDS as RAFT
from .embedded_raft import RAFT_TIMERS, raft_messages

__all__ = ["WORDS"]


def _data(message: Any) -> Label:
    fields, after = [value_text(message["payload"])], message["after"]
    if after:
        fields.append(f"after {id_text(after[0]) if len(after) == 1 else counted(len(after), 'message')}")
    return Label("Data", tuple(fields), is_reply=False)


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
