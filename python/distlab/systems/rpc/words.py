"""The words for remote procedure calls, over datagrams and over TCP."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from typing import Any

from ..._support._tables import counted
from ...cluster.packet_words import NETWORK_STACK, SEGMENTS, TCP_TIMERS
from ...cluster.value_text import plain_message, size_text, value_text
from ...cluster.vocabulary import outcome_text
from ...cluster.words import Label, Message, Words

__all__ = ["WORDS"]

_KIND_SHIFT = 60
_KINDS = ("request", "cancel", "result", "error", "outcome unknown", "try again", "result", "error")
"""The kinds of packets, in the order of ``Kind`` in ``rpc/message.rs``. The last word of a header has the index."""

_MAX_ERROR_CHARACTERS = 40

_COMPACT_REQUEST = re.compile(rb"[\x80-\xff]*[\x00-\x7f]([\x00-\x7f])(.*)", re.DOTALL)
"""A request in the compact encoding: the call number as a varint, the length of the method's name, and the rest."""


def _json_fields(body: bytes) -> Mapping[str, Any]:
    """Return the fields of a packet in JSON; none if it has the compact encoding."""
    try:
        fields = json.loads(body)
    except (ValueError, RecursionError):
        return {}
    return fields if isinstance(fields, dict) else {}


def _call_label(method: str, params: Any) -> Label:
    texts = tuple(map(value_text, params)) if len(params) <= 2 else (counted(len(params), "argument"),)
    return Label(plain_message(method, None)[0], texts, is_reply=False)


def _request(body: bytes) -> Label:
    fields = _json_fields(body)
    if isinstance(fields.get("method"), str) and isinstance(fields.get("params"), list):
        return _call_label(fields["method"], fields["params"])
    match = _COMPACT_REQUEST.match(body)
    method = match[2][: match[1][0]].decode(errors="replace") if match else "request"
    return _call_label(method, [size_text(len(body))])


def _packet(packet: Any) -> Label:
    number, _, incarnations, _ = packet["aside"]  # the upper half is the client's, whose numbers restart with it
    return _contents(packet)._replace(exchange=(number, incarnations >> 32))


def _contents(packet: Any) -> Label:
    index, body = packet["aside"][3] >> _KIND_SHIFT, bytes(packet["bytes"])
    kind = _KINDS[index] if index < len(_KINDS) else "request"
    if kind in ("request", "cancel"):
        return _request(body) if kind == "request" else Label(kind, is_reply=False)
    fields = _json_fields(body)
    if kind == "result":
        result = f"result {value_text(fields['result'])}" if "result" in fields else f"result, {size_text(len(body))}"
        return Label(result, is_reply=True)
    error = str(fields.get("error") or "")
    is_shown = 0 < len(error) <= _MAX_ERROR_CHARACTERS and error.isprintable()
    return Label(kind, (error,) if is_shown else (), is_reply=True, is_refusal=True)


def _data(segment: Any) -> Label | None:
    """Return the label of the packet that a segment carries whole, or that of a part of one."""
    payload = segment[1]["payload"]
    if not isinstance(payload, Mapping) or "part" not in payload:
        return None
    size, packet = payload["part"]["to"] - payload["part"]["from"], payload["part"]["of"]
    return _packet(packet) if size == len(packet["bytes"]) else Label("data", (size_text(size),), is_reply=False)


def _operation(op: Mapping[str, Any]) -> tuple[str, str]:
    call = op["call"]["rpc"]["call"]
    label = _call_label(call["method"], call["params"])
    return f"{label.name}({', '.join(label.fields)})", outcome_text(op, op["result"])


WORDS = Words(
    messages={
        **SEGMENTS,
        "ack": NETWORK_STACK.messages["ack"],
        "data": Message("data", is_reply=False, refine=_data),
        "request": Message("request", is_reply=False, refine=_packet),
        "reply": Message("reply", is_reply=True, refine=_packet),
        "cancel": Message("cancel", is_reply=False),
        "abandon": Message("cancel the call", is_reply=False),
    },
    timers={**TCP_TIMERS, "again": "timeout", "deadline": "deadline", "hedge": "hedging delay", "layers": ""},
    waits={"work": "executing"},
    notes={"method ends": "method returns", "stopped": "stops the method"},
    operation=_operation,
)
