"""The summaries of coordinators and participants that plots and the player show."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

from ...cluster.nodes.portrait import NodeSummary, Tone

if TYPE_CHECKING:
    from ...cluster import Cluster

MAX_NODES = 200
"""The number of nodes above which summaries omit the latest decision, because reading one reads those of all nodes."""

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


def summary_of(cluster: Cluster, node: str) -> NodeSummary:
    """Return a node's state in its open transactions, or else its latest decision."""
    status = cluster.status(node)
    if not cluster.up(node):
        return NodeSummary("down")
    if status.get("in_doubt"):
        role = "in doubt"
    elif status.get("undecided"):
        role = "deciding"
    elif status.get("working"):
        role = "executing"
    else:
        role = _latest_decision(cluster, node) or status["role"]
    counts = {name: status[key] for key, name in COUNTS.items() if status.get(key)}
    if role in ("in doubt", "deciding"):  # the role already says that there is one
        counts = {name: count for name, count in counts.items() if count > 1 or name == COUNTS["locks"]}
    return NodeSummary(role, TONES.get(role, "calm"), facts=counts)


def _latest_decision(cluster: Cluster, node: str) -> str:
    """Return ``"committed"`` or ``"aborted"``, or an empty string if the node has decided nothing."""
    states = cluster._world.present_states() if cluster._world.node_count <= MAX_NODES else []
    decision: int = next((integers[1] for _, name, _, integers, _ in states if name == node and integers), 0)
    return ("", "committed", "aborted")[decision]
