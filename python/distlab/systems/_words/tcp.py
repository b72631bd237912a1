"""The words for two hosts that run programs over TCP."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ...cluster.packet_words import SEGMENTS, TCP_NOTES, TCP_TIMERS
from ...cluster.vocabulary import outcome_text
from ...cluster.words import Words, filled
from .._machine_words import variant

__all__ = ["WORDS"]


def _operation(op: Mapping[str, Any]) -> tuple[str, str]:
    name, fields = variant(op["call"]["tcp"])
    argument = "".join(filled(template, fields) for template in ("{to}", "{bytes:size}", "{time:duration}"))
    reason = filled("{tcp.broken.why}", op["reply"]).replace("_", " ")
    return "read to the end" if name == "eof" else f"{name}({argument})", reason or outcome_text(op, None)


WORDS = Words(
    messages=SEGMENTS, timers={**TCP_TIMERS, "wait": ""}, notes=TCP_NOTES, operation=_operation, queues_operations=True
)
