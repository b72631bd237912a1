"""The words for Dynamo, from DeCandia et al. (2007)."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ..._support._tables import counted
from ...cluster.value_text import clock_text, value_text
from ...cluster.vocabulary import outcome_text
from ...cluster.words import Label, Message, NodeState, Words, filled
from .._machine_words import variant
from .versions import version_of

__all__ = ["WORDS"]

_MAX_SIBLING_CHARACTERS = 48


def _sibling_text(value: Any) -> str:
    return "tombstone" if value is None else value_text(value)


def _values_text(values: Sequence[Any]) -> str:
    """Return the values of a key's siblings, or their number."""
    text = " | ".join(map(_sibling_text, values))
    return counted(len(values), "sibling") if len(text) > _MAX_SIBLING_CHARACTERS else text or "not found"


def _version_text(version: Any) -> str:
    """Return a value with its timestamp or its version vector, in which ``+A:3`` is one write after a gap."""
    clock = dict(version_of(version).clock)
    dots = [(f"+{node}", count) for node, count in clock.pop("+", ())]
    stamp = filled("at {stamp.time:time}", version) or clock_text([*clock.items(), *dots])
    return f"{_sibling_text(version['value'])} {stamp}"


def _versions_text(siblings: Any) -> str:
    """Return the versions of a key, or only their values if that is too long."""
    text = " | ".join(map(_version_text, siblings))
    return (
        text if 0 < len(text) <= _MAX_SIBLING_CHARACTERS else _values_text([version["value"] for version in siblings])
    )


def _request(request: Any, prefix: str = "") -> Label:
    name, fields = variant(request["what"])
    key = value_text(request["place"])
    if name == "get" or fields["value"] is None:
        return Label(prefix + ("get" if name == "get" else "delete"), (key,), is_reply=False)
    return Label(prefix + "put", (key, value_text(fields["value"])), is_reply=False)


def _response(response: Any) -> Label:
    name, fields = variant(response["answer"])
    if name == "unavailable":
        return Label("no quorum", (f"{fields['reached']} reached",), is_reply=True, is_refusal=True)
    return Label("ok" if name == "put" else _versions_text(fields["siblings"]), is_reply=True)


def _store(request: Any) -> Label:
    packet = request["packet"]
    fields = [f"{value_text(packet['place'])}={_versions_text(packet['siblings'])}"]
    if hints := request["hints"]:
        fields.append(f"hint for {' and '.join(hints) if len(hints) <= 2 else counted(len(hints), 'node')}")
    # Read repair and anti-entropy want no acknowledgement, and so have no request number.
    return Label("write" if request["request"] else "repair", tuple(fields), is_reply=False)


def _state(state: NodeState) -> str:
    hints, _, keys = state.integers
    if hints:
        return "holds a hint" if hints == 1 else f"holds {hints:,} hints"
    return "has a copy" if keys == 1 else f"has {keys:,} keys" if keys else ""


def _operation(op: Mapping[str, Any]) -> tuple[str, str] | None:
    if op["kind"] == "change":
        change = op["call"]["dynamo"]["change"]["change"]
        return f"{'join' if change['joins'] else 'remove'}({change['member']['node']})", outcome_text(op, None)
    if op["kind"] not in ("read", "write", "delete") or op["outcome"] != "ok":
        return None
    given = ", ".join(value_text(part) for part in (op["key"], op["argument"]) if part is not None)
    # The result of a write in the history is the values that it has replaced.
    return f"{op['kind']}({given})", _values_text(op["result"]) if op["kind"] == "read" else "ok"


_HINT_REFUSED = Message("hint refused", is_refusal=True)

WORDS = Words(
    messages={
        "ask": Message("request", refine=_request),
        "told": Message("response", is_reply=True, refine=_response),
        "pass": Message("forwarded request", refine=lambda message: _request(message["ask"], "forward ")),
        "passed": Message("forwarded response", is_reply=True, refine=_response),
        "store": Message("write", refine=_store),
        "stored": Message("ack", is_reply=True, refine=lambda reply: None if reply["took"] else _HINT_REFUSED),
        "read": Message("read", "{place}", is_reply=False),
        "holds": Message(
            "versions", is_reply=True, refine=lambda reply: Label(_versions_text(reply["siblings"]), is_reply=True)
        ),
        "ping": Message("ping", background="probes"),
        "pong": Message("pong", background="probes", is_reply=True),
        "hand_off": Message("hand off", "{place}", is_reply=False),
        "took": Message("handoff ack", "{place}", is_reply=True),
        "compare": Message("Merkle hashes", background="anti-entropy", is_reply=False),
        "leaf": Message("keys of a differing leaf", is_reply=False),
        "differs": Message("differing versions", "{place}", is_reply=False),
        "bury": Message("propose purge", "{place}", is_reply=False),
        "buried": Message("agreed", is_reply=True),
        "forget": Message("purge tombstone", "{place}", is_reply=False),
        "fetch": Message("fetch key ranges", is_reply=False),
        "contents": Message(
            "key ranges",
            is_reply=True,
            refine=lambda reply: Label(counted(len(reply["packets"]), "key"), is_reply=True),
        ),
        "members": Message("new membership"),
        **dict.fromkeys(("offer", "answer", "rest", "rumours", "heard"), Message("gossip", background="gossip")),
        "gossip.ask": Message("gossip", background="gossip"),
    },
    exchanges={
        **dict.fromkeys(("ask", "told"), ("lane", "seq")),
        **dict.fromkeys(("pass", "passed", "store", "stored", "read", "holds"), ("request",)),
    },
    timers={
        **dict.fromkeys(("retry", "wait", "fetch"), "timeout"),
        "sure": "",
        "hand_off": "handoff timer",
        "window": "hint window ends",
        "compare": "anti-entropy timer",
        "grace": "grace period ends",
        "round": "gossip timer",
    },
    notes={"siblings": "{number} siblings", "reaped": "purges the tombstone", "hints dropped": "drops its hints"},
    roles={"client": ""},
    state=_state,
    tones={"holds": "waiting", "has": "good"},
    operation=_operation,
)
