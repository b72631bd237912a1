"""Reads what the clients of a cluster have sent, and repeats their workloads, for the liveness checks."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

import numpy as np

from ...cluster import Cluster
from ...cluster.workload_options import unused_value

__all__ = ["UNCONDITIONAL", "Rerun", "Sent", "latest_workloads", "repeat", "sent_since"]

PROBES = 5
"""Number of requests per client in one round of probing whether the cluster has recovered."""

UNCONDITIONAL = ("read", "get", "count", "scan", "write", "put", "set", "insert", "append", "add", "increment")
"""The kinds of requests that must each succeed again. Others, such as ``cas``, may rightly fail forever."""

Rerun = Callable[[Cluster, Callable[[str, int], bool]], None]
"""Runs a new cluster with the workload of a fault run, and the own requests whose node and time pass a filter."""


class Sent(NamedTuple):
    """An operation, as the liveness checks see it. ``is_own`` is whether it belongs to no workload."""

    node: str
    kind: str
    is_answered: bool
    is_ok: bool
    is_own: bool
    is_refused: bool
    is_instant: bool = False  # whether its response took no time, and so cannot report a timeout


def sent_since(cluster: Cluster, since_ns: int) -> list[Sent]:
    """Return the operations that were invoked from a time on, without the administration of a built-in system."""
    view, parts = cluster._view, (cluster, *cluster._named_parts().values())
    ops, names = view.outcomes(), view.names
    administration = {kind for part in parts for kind in part._traits.administration}
    first = int(np.count_nonzero(ops["called_ns"] < since_ns))
    raw = view.history_from(first)
    columns = (ops[name][first:].tolist() for name in ("node", "called_ns", "replied_ns", "outcome", "load"))
    return [
        Sent(names[node], raw["kinds"][kind], replied >= 0, outcome == 0, load < 0, outcome == 1, replied == called)
        for kind, node, called, replied, outcome, load in zip(raw["kind"].tolist(), *columns, strict=True)
        if raw["kinds"][kind] not in administration
    ]


def latest_workloads(cluster: Cluster, without: Iterable[str] = ()) -> list[dict[str, Any]]:
    """Return the last workload of each client, other than those in ``without``."""
    view, tested, found = cluster._view, set(without), []
    for workload in reversed(view.workloads()):
        if clients := [it for it in workload["clients"] if it not in tested]:
            found.append({**workload, "clients": clients})
            tested.update(clients)
    return found


def repeat(cluster: Cluster, workload: dict[str, Any]) -> None:
    """Start a short closed loop with the clients, keys and operations of a workload."""
    max_requests = PROBES * len(workload["clients"])
    again = workload | {
        "arrivals": {"closed": {"think": {"constant": 0}}},
        "from": cluster._view.now_ns + 1,
        "until": None,
        "limit": min(max_requests, workload["limit"] or max_requests),
        "first_value": unused_value(cluster._view.workload_columns()),
    }
    do_recorded(cluster, lambda target: target._driver.add_workload(again))


def do_recorded(cluster: Cluster, action: Callable[[Cluster], object]) -> None:
    """Execute a later step of a fault run, and record it so that a repetition of the run executes it too."""
    with cluster._journal.recording_nested_calls(), cluster._written("", (), {}, action):
        action(cluster)
