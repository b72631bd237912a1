"""The states and operations of CRDTs in the terms of their papers, from the simulator's data."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from .. import units
from ._readable import id_text, pairs, short

__all__ = ["message_text", "state_facts", "update_count"]

MAX_TEXT = 120
"""The maximum length of the text of a state in a message."""


def state_facts(kind: str, replica: Mapping[str, Any]) -> dict[str, Any]:
    """Return the parts of a state or a delta, and the updates that it has ``seen``."""
    ((variant, fields),) = replica["state"].items()
    facts: dict[str, Any]
    if variant == "counter":
        facts = {"increments": {node: up for node, (up, _) in fields.items()}}
        if kind == "pn-counter":
            facts["decrements"] = {node: down for node, (_, down) in fields.items()}
    elif variant == "register":
        written = fields["timestamp"]
        facts = {"value": fields["value"], "timestamp": written and (units.seconds(written[0]), _dot(written[1]))}
    elif variant == "two_phase_set":
        facts = {"added": fields["added"]} if kind == "g-set" else dict(fields)
    elif variant == "or_set":
        facts = {"tags": {f"{actor[0]}#{count}": it for (actor, count), it in pairs(fields["elements"])}}
    else:
        facts = {"characters": len(fields["tree"]), "tombstones": len(fields["deleted"])}
    return facts | {"seen": _seen(replica["seen"])}


def update_count(replica: Mapping[str, Any]) -> int:
    """Return the number of updates that a replica has seen."""
    return sum(_seen(replica["seen"]).values())


def message_text(kind: str, variant: str, fields: Any) -> str:
    """Return the content of a message between replicas."""
    if variant == "ack":
        return f"seen={_seen(fields)}"
    if variant == "operation":
        after = f", after {' '.join(map(id_text, fields['after']))}" if fields["after"] else ""
        return f"{id_text(fields['id'])} {_effect(*next(iter(fields['effect'].items())))}{after}"
    return ", ".join(f"{name}={short(it, MAX_TEXT)}" for name, it in state_facts(kind, fields).items())


def _effect(variant: str, fields: Any) -> str:
    match variant:
        case "increment":
            return f"add {fields}"
        case "assign":
            return f"set {short(fields[1])} at {units.seconds(fields[0]):g} s"
        case "replace":
            removed = [f"remove {' '.join(map(_dot, fields['observed']))}"] if fields["observed"] else []
            return ", ".join([*(f"add {short(it)}" for it in fields["element"]), *removed]) or "remove nothing"
        case "insert":
            return f"insert {short(fields['text'])}"
        case "delete":
            return f"delete {len(fields)}"
    return f"{variant} {short(fields)}"


def _dot(data: Mapping[str, Any]) -> str:
    return f"{data['actor']['node']}#{data['count']}"


def _seen(runs: Sequence[Mapping[str, Any]]) -> dict[str, int]:
    """Count the updates of each origin. Without gaps, this is a version vector."""
    counts: dict[str, int] = {}
    for run in runs:
        counts[run["actor"]["node"]] = counts.get(run["actor"]["node"], 0) + run["last"] - run["first"] + 1
    return counts
