"""The summaries of coordinators and participants that plots and the player show."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ...cluster.nodes.portrait import NodeSummary, Tone

TONES: Mapping[str, Tone] = {
    "deciding": "leading",
    "in doubt": "running",
    "committed": "good",
    "aborted": "bad",
}

COUNTS = {
    "undecided": "undecided",
    "in_doubt": "transactions in doubt",
    "unacknowledged": "unacknowledged",
    "locks": "locks held",
    "open": "open transactions",
}
"""The names under which the counts in a node's status are shown."""


def summary_of(status: Mapping[str, Any], decision: str | None) -> NodeSummary:
    """Return the state of a node in its open transactions, or else its ``decision`` on the latest transaction."""
    if status.get("in_doubt"):
        role = "in doubt"
    elif status.get("undecided"):
        role = "deciding"
    elif status.get("working"):
        role = "executing"
    else:
        role = {"commit": "committed", "abort": "aborted"}.get(decision or "", status["role"])
    counts = {name: status[key] for key, name in COUNTS.items() if status.get(key)}
    if role in ("in doubt", "deciding"):  # the role already says that there is one
        counts = {name: count for name, count in counts.items() if count > 1 or name == COUNTS["locks"]}
    return NodeSummary(role, TONES.get(role, "calm"), facts=counts)
