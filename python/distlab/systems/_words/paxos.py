"""The words for Multi-Paxos, from Lamport's "Paxos Made Simple" (2001). A ballot reads ``round.proposer``."""

from __future__ import annotations

from typing import Any

from ..._support._tables import counted
from ...cluster.words import Label, Message, Words
from .._machine_words import batch_text
from ..raft.words import WORDS as RAFT
from ..raft.words import command_text

__all__ = ["WORDS"]


def _promise(promise: Any) -> Label:
    votes = [f"has {counted(len(promise['accepted']), 'vote')}"] if promise["accepted"] else []
    return Label("Promise", (*votes, *(["snapshot"] if promise["snapshot"] else [])), is_reply=True)


def _accept(request: Any) -> Label:
    return Label("Accept", (f"slot {request['slot']}", command_text(request["proposal"]["command"])), is_reply=False)


def _chosen(reply: Any) -> Label:
    texts = [command_text(command) for command in reply["commands"].values()]
    commands = [batch_text(texts, "command", "commands")] if texts else []
    return Label("Chosen", (*(["snapshot"] if reply["snapshot"] else []), *commands), is_reply=True)


WORDS = Words(
    messages={
        **RAFT.messages,  # the clients are those of Raft
        "prepare": Message("Prepare", "{ballot.round}.{ballot.proposer}", "from slot {first}", is_reply=False),
        "promise": Message("Promise", is_reply=True, refine=_promise),
        "accept": Message("Accept", refine=_accept),
        "accepted": Message("Accepted", "slot {slot}", is_reply=True),
        "reject": Message("Reject", "promised {promised.round}.{promised.proposer}", is_refusal=True),
        "heartbeat": Message("heartbeat", "{ballot.round}.{ballot.proposer}", background="heartbeats", is_reply=False),
        "heartbeat_reply": Message("heartbeat reply", background="heartbeats", is_reply=True),
        "catch_up": Message("CatchUp", "from slot {first}", is_reply=False),
        "chosen": Message("Chosen", is_reply=True, refine=_chosen),
    },
    exchanges=RAFT.exchanges,
    timers={"election": "election timeout", "retry": "timeout", "heartbeat": ""},
    notes={
        "chosen": "slot {number} is chosen",
        "snapshot installed": "installs the snapshot",
        "too many open slots": "too many open slots",
    },
    roles={"leader": "leader, round {term}", "candidate": "candidate, round {term}", "client": ""},
)
