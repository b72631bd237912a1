"""The words for TCP (RFC 9293) and UDP, which ``Tcp``, ``Rpc`` and ``Hosts`` share."""

from __future__ import annotations

from .words import Message, Words

__all__ = ["NETWORK_STACK", "SEGMENTS", "TCP_NOTES", "TCP_TIMERS"]

# A segment is a pair of its kind and its fields.
_SEQ, _ACK = "seq {1.seq}", "ack {1.ack}"
_WINDOW_CLOSED = Message("ACK", _ACK, "window 0", is_reply=True)

SEGMENTS = {
    "syn": Message("SYN", _SEQ, is_reply=False),
    "syn_ack": Message("SYN-ACK", _SEQ, _ACK, is_reply=True),
    "ack": Message("ACK", _ACK, is_reply=True, refine=lambda segment: None if segment[1]["window"] else _WINDOW_CLOSED),
    "data": Message("data", _SEQ, "{1.payload.counted.len:size}", is_reply=False),
    "fin": Message("FIN", _SEQ, is_reply=False),
    "fin_ack": Message("FIN", _SEQ, _ACK, is_reply=False),
    "rst": Message("RST", is_refusal=True),
    "rst_ack": Message("RST", is_refusal=True),
}

TCP_TIMERS = {"late": "retransmission timeout", "linger": "end of TIME-WAIT", "silence": "keep-alive timer"}

_STATES = (
    "LISTEN", "SYN-SENT", "SYN-RECEIVED", "ESTABLISHED", "FIN-WAIT-1", "FIN-WAIT-2", "CLOSING", "TIME-WAIT",
    "CLOSE-WAIT", "LAST-ACK", "CLOSED",
)  # fmt: skip

TCP_NOTES = {note: note for note in (*_STATES, "backlog full")}

NETWORK_STACK = Words(
    messages={
        **{
            kind: Message(segment.bare.name, is_reply=segment.bare.is_reply, is_refusal=segment.bare.is_refusal)
            for kind, segment in SEGMENTS.items()
        },
        "ack": Message("ACK", is_reply=True, background="TCP acknowledgments"),
        "datagram": Message("UDP datagram"),
        "port_unreachable": Message("port unreachable", is_refusal=True),
    },
    timers={**TCP_TIMERS, "wake": ""},
)
"""The words for the packets of hosts, whose contents are not recorded."""
