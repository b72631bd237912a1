"""Words the events of a run for the player.

Traces, filters and saved files depend on the labels of built-in protocols. Each system's words explain them.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, cast

from ... import units
from ...cluster.vocabulary import Vocabulary
from ...plot.diagrams._contents import ROLE_NOTES

if TYPE_CHECKING:
    from ...cluster import Cluster

# fmt: off
HIDDEN_TIMERS = {
    "beat": "heartbeat", "computed": "computation", "first": "first election", "received": "processing",
    "sure": "startup", "warm": "slow start",
}
"""The standard names of timers that the systems' words hide from diagrams, and that the player still tells."""

NODE_NOTES = {
    **{label: f"finds {{}} {label}" for label in ("reachable", "unreachable")},
    **dict.fromkeys(("lost", "given up"), "considers {} dead"),
    "suspected": "suspects {}", "no answer": "gets no response from {}", "transfer": "transfers leadership to {}",
    "told of a crash": "learns that {} has crashed", "told of a return": "learns that {} is back",
}
"""The built-in notes whose number is a node that their system's words do not name."""
# fmt: on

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
    return cast("Cluster", cluster._locate(node)[0] if cluster._is_joined else cluster)


def _vocabulary(part: Cluster) -> Vocabulary:
    return Vocabulary({"": part._traits.protocol}, part._view.names)


def meaning(cluster: Cluster, node: str, label: str) -> str:
    """Return the name of a kind of message that a node sends or receives; empty if that is its label."""
    name = _vocabulary(_part_of(cluster, node)).message(node, label, None).name
    if name == "ok":  # only the contents tell whether a response is a success
        name = "response"
    return "" if name == label else name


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
        return f"{who}: {_timer_event(_vocabulary(part), node, label)}"
    if not part._traits.protocol:
        return f"{who}: {label} {number}" if number else f"{who}: {label}"
    return who + _built_in_note(part, node, label, number)


def _timer_event(vocabulary: Vocabulary, node: str, label: str) -> str:
    words = vocabulary.words_of(node)
    if words is not None and label in words.waits:
        return f"{words.waits[label]} ends"
    return f"{vocabulary.timer(node, label) or HIDDEN_TIMERS.get(label, label) + ' timer'} fires"


def _built_in_note(part: Cluster, node: str, label: str, number: int) -> str:
    """Describe a note, after the name of its node. Internal serial numbers are left out."""
    if label in NODE_NOTES and number < len(names := part._view.names):
        return " " + NODE_NOTES[label].format(names[number])
    if label in ROLE_NOTES:
        unit = part._term_name or ("term" if label in ROLE_NOTES[:4] else "epoch")
        return f" becomes {label.replace('_', '-')} in {unit} {number}"
    if text := _vocabulary(part).note(node, label, number):
        return f": {text}"
    if label in ("step", "spike", "too slow"):
        return f": {label} ({units.duration_text(units.seconds(number))})"
    return f": {label} {number}" if label in _COUNTED or (part._shows_note_numbers and number) else f": {label}"
