"""The words for the Byzantine generals, from Lamport, Shostak and Pease (1982)."""

from __future__ import annotations

from typing import Any

from ...cluster.value_text import value_text
from ...cluster.words import Label, Message, Words

__all__ = ["WORDS"]


def _order(message: Any) -> Label:
    """Return the commander's order, or a relayed one with the lieutenant from whom the sender claims to have it."""
    path = message["path"]
    source = (f"from {value_text(path[-2])}",) if len(path) > 2 else ()
    return Label(("relays " if len(path) > 1 else "") + message["order"], source, is_reply=False)


WORDS = Words(
    messages={"order": Message("order", refine=_order)},
    timers={"command": "", "round": "end of the round"},
    notes={"invalid or late message": "invalid or late, ignored"},
    state=lambda state: ("", "retreats", "attacks")[state.integers[0]],
    tones={"attacks": "good", "retreats": "calm"},
)
