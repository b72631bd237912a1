"""The words for failure detection by heartbeats. They are the subject here, and so no background."""

from __future__ import annotations

from ...cluster.words import Message, Words

__all__ = ["WORDS"]

_HEARTBEAT = Message("heartbeat", is_reply=False)

WORDS = Words(
    messages={"beat": _HEARTBEAT, "up": _HEARTBEAT, "heard": Message("lease granted", is_reply=True)},
    timers={"beat": "", "up": "", "silence": "timeout", "released": "lease expires"},
    notes={"suspects": "suspects {node}", "trusts": "trusts {node} again"},
)
