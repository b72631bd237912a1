"""Calls that set up an experiment: they bypass the network and take no simulated time."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from ..cluster import Cluster

__all__ = ["call_now", "exempt_from_service"]


def exempt_from_service(cluster: Cluster, service: Any, kinds: Iterable[str]) -> None:
    """Give calls of these kinds a service time of 0, in a cluster that was created with ``service``."""
    if service is not None:
        # The service time of a node takes precedence over that of a kind.
        nodes = ["*", *service] if isinstance(service, Mapping) else ["*"]
        cluster._serve(dict.fromkeys(nodes, dict.fromkeys(kinds, 0)))


def call_now(cluster: Cluster, calls: Sequence[tuple[str, Any]]) -> list[int]:
    """Execute ``(node, call)`` pairs before all other events, and return their operation numbers.

    The clock advances only if a node's processor is still busy with earlier inputs.
    """
    if not calls:
        return []
    world = cluster._world
    numbers = [world.call(node, call) for node, call in calls]
    ids = sorted(it["id"] for it in world.pending(False) if it["kind"] == "call")[-len(calls) :]
    with cluster._annotating_violations():
        for event in ids:
            world.deliver(event)
        for waiting in world.pending(False):
            if waiting["kind"] == "service" and waiting["id"] > ids[-1]:
                world.deliver(waiting["id"])
    return numbers
