"""The actions that the player offers on a node, a link, a message or a pending event."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from operator import methodcaller
from typing import TYPE_CHECKING, Any

from ..cluster.nodes.portrait import FAULT_VERBS
from ..errors import ParameterError
from ..units import number_text
from ._recording import Recording, is_in_network
from ._systems.pool import is_pool, rate_change

if TYPE_CHECKING:
    from ..cluster import Cluster

MESSAGE_VERBS = ("deliver", "drop", "duplicate")
"""The actions on a message in flight, which are methods of a cluster."""

NamedAction = tuple[str, Callable[[Any], object]]


def offered_verbs(cluster: Cluster) -> list[dict[str, Any]]:
    """Encode the actions on nodes for the browser. In a system, an action lists the nodes that ``lack`` it."""
    of_node = {node: cluster._verbs_of(node) for node in cluster.nodes}
    verbs = {name: verb for own in (cluster._traits.verbs, *of_node.values()) for name, verb in own.items()}
    lacking = {name: [node for node, own in of_node.items() if name not in own] for name in verbs}
    return [
        {"name": name, "when": verb.when, "own": name not in FAULT_VERBS}
        | ({"lack": lacking[name]} if lacking[name] else {})
        for name, verb in verbs.items()
    ]


def asked_action(request: Mapping[str, Any], recordings: Sequence[Recording]) -> NamedAction:
    """Return the action that the browser requested, and a name for the branch that it creates.

    Parameters
    ----------
    request : mapping
        The key ``verb``, and either ``node`` (with ``other`` or ``waiting`` for some verbs), ``rate``, or
        ``recording`` and ``message``.
    recordings : sequence of Recording
        The recordings of all branches of the player.

    Raises
    ------
    ParameterError
        If the verb is unknown, or the event that it refers to is no longer pending.
    """
    verb = str(request["verb"])
    if request.get("message") is not None:
        return _message_action(verb, recordings[int(request["recording"])], int(request["message"]))
    node = str(request.get("node", ""))
    if verb == "rate" and is_pool(recordings[0].cluster):
        change = rate_change(recordings[0].cluster, request.get("rate"))
        return f"{number_text(request['rate'])} requests / s", change
    if verb == "deliver all":
        return verb, lambda cluster: cluster.settle()
    if verb == "let" and request.get("waiting") is not None:
        label = str(request["waiting"])
        return f"{label} of {node}", lambda cluster: cluster.deliver(_pending_event(cluster, node, label))
    if verb == "link" and request.get("other") is not None:
        other = str(request["other"])
        return f"link {node} - {other}", lambda cluster: _toggle_link(cluster, node, other)
    known = recordings[0].cluster._verbs_of(node)
    if verb not in known:
        raise ParameterError("verb", verb, f"one of {', '.join(known)}")
    act = known[verb].act
    return (verb if known[verb].when == "cut" else f"{verb} {node}"), lambda cluster: act(cluster, node)


def _message_action(verb: str, recording: Recording, index: int) -> NamedAction:
    if verb not in MESSAGE_VERBS:
        raise ParameterError("verb", verb, f"one of {', '.join(MESSAGE_VERBS)}")
    id, words = recording.message(index)
    return f"{verb} {words}", methodcaller(verb, id)


def _pending_event(cluster: Cluster, node: str, label: str) -> int:
    """Return the id of the first pending event at ``node`` that has this label and is not a message."""
    rows = [row for row in cluster._view.pending() if row["label"] == label and not is_in_network(cluster, row)]
    found = [row["id"] for row in rows if row["dst"] and cluster._host_of(row["dst"]) == node]
    if not found:
        raise ParameterError("waiting", label, f"the label of a pending event at {node}")
    return found[0]


def _toggle_link(cluster: Cluster, a: str, b: str) -> None:
    """Cut the link between two nodes, or repair it if it is cut."""
    if {(a, b), (b, a)} & set(cluster.cuts):
        cluster.restore_link(a, b)
    else:
        cluster.cut(a, b)
