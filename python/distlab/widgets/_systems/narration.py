"""Words the events of a run for the player.

Traces, filters and saved files depend on the labels of built-in protocols. The tables explain those labels that are not
the standard terms. Messages are explained by each system, in its ``Traits``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, cast

from ... import units

if TYPE_CHECKING:
    from ...cluster import Cluster

# fmt: off
TIMERS = {
    "again": "retry", "beat": "heartbeat", "computed": "computation", "first": "first election", "grace": "tombstone",
    "help": "probe", "inherited": "old leases", "late": "retransmission", "passed": "timestamp wait",
    "patience": "lock", "places": "lookup", "received": "processing", "released": "lease",
    "reported": "initial reports", "sure": "startup", "term": "lease", "upkeep": "maintenance", "warm": "slow start",
}
"""The standard names of built-in timers."""

NODE_NOTES = {
    **{label: f"{label} {{}}" for label in ("suspects", "trusts", "follows")},
    **{label: f"finds {{}} {label}" for label in ("reachable", "unreachable")},
    **dict.fromkeys(("falseticker", "liar"), "rejects the time of {}"),
    **dict.fromkeys(("lost", "given up", "declares dead"), "considers {} dead"),
    "suspected": "suspects {}", "no answer": "gets no response from {}", "transfer": "transfers leadership to {}",
    "told of a crash": "learns that {} has crashed", "told of a return": "learns that {} is back",
    "request lost": "finds that {} has lost a request", "learns of a leave": "learns that {} has left",
}
"""The built-in notes whose number is a node."""

NOTES = {
    "cloned": "has cloned a chunk", "version": "raises the version of a chunk", "deleted": "deletes a chunk",
    "damaged": "finds a corrupt chunk", "serves": "starts to serve its group", "chosen": "learns the chosen value",
    "ring": "learns of a membership change", "enters": "enters the critical section",
    "leaves": "leaves the critical section", "wants another view": "requests a view change",
    "is two-faced": "equivocates", "answered from memory": "resends a cached response",
    "in the log already": "has the request in its log already",
}
"""Other built-in notes that are unclear by themselves."""
# fmt: on

_ROLES = ("follower", "pre_candidate", "candidate", "leader", "head", "middle", "tail", "primary", "backup", "master")
_COUNTED = ("configuration", "configuration known", "epoch", "hints dropped", "outliers", "siblings", "view")
_GENERIC = ("call", "done", "ended", "execute", "executed", "finished", "got", "request", "run", "values")
_FAULTS = {
    "recover": "",  # the node's start follows
    "heal": "the network heals",
    "isolate": "{} is isolated",
    "partition": "the network is partitioned",
    "cut": "a link is cut",
    "mend": "a link is restored",
    "slow": "the speed of {} changes",
}
_PLAIN = {
    "start": "{who} starts",
    "sync": "{who} has synced its writes",
    "crash": "{who} crashes",
    "pause": "{who} is paused",
    "resume": "{who} resumes",
    "notice": "{who} is notified that {peer} is down",
}


def _part_of(cluster: Any, node: str) -> Cluster:
    """Return the cluster whose protocol a node runs: its part, in a system."""
    return cast("Cluster", cluster._locate(node)[0] if cluster._traits.has_parts else cluster)


def meaning(cluster: Cluster, node: str, label: str) -> str:
    """Return the meaning of a kind of message that a node sends or receives; empty if the label says it."""
    return _part_of(cluster, node)._traits.message_meanings.get(label, "")


def sentence(cluster: Cluster, kind: str, node: str, peer: str, label: str, number: int) -> str:
    """Describe a row of the trace that is not about a message; empty if it is not worth telling."""
    who = node and cluster._host_of(node)
    if kind == "fault":
        return _FAULTS[label].format(who) if label in _FAULTS else f"fault: {label}" + (who and f" at {who}")
    if kind in ("call", "reply"):
        detail = "" if cluster._traits.protocol and label in _GENERIC else f" ({label})"
        return f"{who} {'starts' if kind == 'call' else 'completes'} an operation{detail}"
    if kind not in ("timer", "note"):
        return _PLAIN.get(kind, "").format(who=who, peer=peer, label=label)
    part = _part_of(cluster, node)
    if kind == "timer":
        return f"{who}: {TIMERS.get(label, label) if part._traits.protocol else label} timer fires"
    if not part._traits.protocol:
        return f"{who}: {label} {number}" if number else f"{who}: {label}"
    return who + _built_in_note(part, label, number)


def _built_in_note(part: Cluster, label: str, number: int) -> str:
    """Describe a note, after the name of its node. Internal serial numbers are left out."""
    if (label in NODE_NOTES or label.startswith("server ")) and number < len(names := part._world.names):
        return " " + NODE_NOTES.get(label, f"marks {{}} as {label.removeprefix('server ')}").format(names[number])
    if label in NOTES:
        return f" {NOTES[label]}"
    if label in _ROLES:
        unit = part._traits.term_name or ("term" if label in _ROLES[:4] else "epoch")
        return f" becomes {label.replace('_', '-')} in {unit} {number}"
    if label in ("step", "spike", "too slow"):
        return f": {label} ({units.duration_text(units.seconds(number))})"
    return f": {label} {number}" if label in _COUNTED or (part._traits.shows_note_numbers and number) else f": {label}"
