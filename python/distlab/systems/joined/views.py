"""Presents the nodes of a system to the player and to diagrams: in the order of the calls, and without guests."""

from __future__ import annotations

from dataclasses import replace
from functools import lru_cache, partial
from typing import TYPE_CHECKING, Any

from ...cluster.nodes.portrait import FAULT_VERBS, LogSummary, NodeSummary, Verb
from ...cluster.vocabulary import given_names
from ..load_balancer import LoadBalancer
from .graph import tiers_of

if TYPE_CHECKING:
    from .cluster import System


@lru_cache(maxsize=4)
def _tiers(callees: tuple[tuple[str, tuple[str, ...]], ...]) -> dict[str, int]:
    return tiers_of(dict(callees), ((name, callee) for name, called in callees for callee in called))


def _columns(system: System, part: Any) -> dict[str, int]:
    """Return the column of each node of a part but its clients. A tier has one for balancers, and one for servers."""
    first = 1 + 2 * _tiers(tuple(system._callees.items()))[part._part_name]
    if isinstance(part, LoadBalancer):
        return dict.fromkeys(part._relay_nodes(), first) | dict.fromkeys(part.servers, first + 1)
    clients = set(getattr(part, "clients", ()))
    return {node: first + 1 for node in part._world.names if node not in clients}


def summary_of(system: System, node: str, entries: slice | None = None, known: LogSummary | None = None) -> NodeSummary:
    """Return the summary of a node, with the names and the column that it has in the system."""
    part, name = system._locate(node)
    summary: NodeSummary = part.node_summary(name) if entries is None else part._shown_summary(name, entries, known)
    return replace(
        summary,
        votes={f"{part._part_name}.{peer}": vote for peer, vote in summary.votes.items()},
        reached={f"{part._part_name}.{peer}": index for peer, index in summary.reached.items()},
        column=_columns(system, part).get(name, 0),
    )


def verbs_of(system: System, node: str) -> dict[str, Verb]:
    """Return the player's actions on a node: the faults, and those of its part."""

    def act(verb: Verb, copy: System, target: str) -> None:
        verb.act(*copy._locate(target))

    part = node.partition(".")[0]
    verbs = system[part]._traits.verbs if part in system else FAULT_VERBS
    return {name: FAULT_VERBS.get(name) or Verb(verb.when, partial(act, verb)) for name, verb in verbs.items()}


def with_parts(system: System, timeline: dict[str, Any]) -> dict[str, Any]:
    """Add to a timeline the parts' roles, the ``hosts`` of guests, and all other nodes in the order of ``lanes``."""
    if "nodes" not in timeline:  # the constructor has not finished
        return timeline
    names, parts = system._world.names, list(system._each_part())
    hosts = {node: host for node in names if (host := system._host_of(node)) != node}
    columns = {f"{part._part_name}.{node}": at for part in parts for node, at in _columns(system, part).items()}
    shown = {role: name for part in parts for role, name in part._role_names.items()}
    return timeline | {
        "hosts": hosts,
        "given_names": given_names({part._part_name: part for part in parts}),
        "protocols": {part._part_name: part._traits.protocol for part in parts},
        "lanes": sorted((node for node in names if node not in hosts), key=lambda node: columns.get(node, 0)),
        "roles": [shown.get(role, role) for role in timeline["roles"]],
    }
