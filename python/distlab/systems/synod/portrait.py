"""The summaries of acceptors and proposers that plots and the player show."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ...cluster.nodes.portrait import NodeSummary, Tone
from .._readable import ballot_text, short

TONES: Mapping[str, Tone] = {
    "preparing": "running",
    "promised": "running",
    "accepting": "leading",
    "accepted": "good",
    "learned": "good",
    "backing off": "bad",
}


def summary_of(state: Mapping[str, Any]) -> NodeSummary:
    """Return the summary of a node that is up, from the result of ``Synod.state``."""
    facts = {}
    if state["role"] == "acceptor":
        promised, accepted = state["promised"], state["accepted"]
        role = "acceptor" if promised is None else "accepted" if accepted and accepted[0] == promised else "promised"
        if promised is not None:
            facts["ballot"] = ballot_text(promised)
        if accepted is not None:
            facts["value"] = f"{short(accepted[1])} from {ballot_text(accepted[0])}"
    else:
        role, value = state["role"].replace("_", " "), state["value"]
        if role == "idle":
            role, value = "proposer" if state["learned"] is None else "learned", state["learned"]
        if state["ballot"] is not None:
            facts["ballot"] = ballot_text(state["ballot"])
        if value is not None:
            facts["value"] = short(value)
    return NodeSummary(role, TONES.get(role, "calm"), facts=facts)
