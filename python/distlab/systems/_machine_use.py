"""The parts of their machines that the nodes of built-in systems use, which tells the faults that can act on them.

``tests/python/cluster/faults/test_fault_effects.py`` compares these facts with runs of every system.
"""

from __future__ import annotations

from dataclasses import fields
from typing import Any

from ..cluster.faults.fault_effects import Uses
from .load_balancer.settings import OPERATOR

__all__ = ["uses"]

_NO_DISK = ("bank", "berkeley", "cristian", "generals", "heartbeats", "ntp", "shared_memory", "tcp", "truetime")
_WRITES_AT_START = ("mutual_exclusion", "swim")
_TORN_WRITES = ("raft", "rpc", "spanner")
_CHECKSUMS = ("active_replication", "chain", "primary_backup", "raft", "spanner")
_DISK_WORK = ("gfs", "map_reduce")
_NO_CLOCK = (
    *("active_replication", "bank", "broadcast", "concurrency_control", "generals", "mutual_exclusion", "paxos"),
    *("pbft", "shared_memory", "swim", "synod", "three_phase_commit", "two_phase_commit"),
)

_UNTIMED_POOL_SETTINGS = {
    *("work", "weights", "errors", "default_work", "default_errors", "workers", "capacity", "policy", "choices"),
    *("bound", "backlog", "balancers", "timeout", "retry", "fanout", "cache", "hit_work", "health_check", "ejection"),
    *("breaker", "slow_start", "own_workers", "own_capacity", "red", "cancel_hedges", "random_start"),
}


def uses(cluster: Any, node: str | None) -> Uses:
    """Return the parts of its machine that a node uses; for None, those that any node uses."""
    protocol = cluster._protocol
    has_raft_log = protocol == "gfs" and cluster._config.get("log") == "raft" and node not in cluster._servers
    return Uses(
        no_inputs="the commander receives nothing" if protocol == "generals" and node == cluster.nodes[0] else "",
        no_writes=_no_writes(cluster, node),
        no_clock=_no_clock(cluster, node),
        no_timers=_no_timers(cluster, node),
        no_torn_writes="" if protocol in _TORN_WRITES or has_raft_log else "its writes are atomic",
        no_checksums="" if protocol in _CHECKSUMS or has_raft_log else "its records are always readable",
        has_disk_work=protocol in _DISK_WORK and node not in cluster._config["masters"],
        may_cache_writes=False,
        times_its_work=protocol == "load_balancer" and node not in cluster.balancers,
    )


def _no_writes(cluster: Any, node: str | None) -> str:
    if cluster._protocol in _NO_DISK:
        return "it stores nothing on a disk"
    if node is None:
        return ""
    if cluster._protocol == "load_balancer" and node not in cluster.balancers:
        return "it stores nothing on a disk"
    if cluster._protocol == "load_balancer" and not cluster._scheduled and not cluster._world.has_node(OPERATOR):
        return "it writes to its disk only when servers are added, drained or reweighted"
    is_caller = cluster._protocol == "rpc" and node not in cluster.servers
    if (cluster._protocol in _WRITES_AT_START or is_caller) and not cluster._may_have_had("crash", "wipe"):
        return "it writes to its disk only when it starts"
    return ""


def _no_clock(cluster: Any, node: str | None) -> str:
    match cluster._protocol:
        case protocol if protocol in _NO_CLOCK:
            return "it never reads its clock"
        case "raft" if cluster._server_config.get("lease_drift_ppm") is None:
            return 'it reads its clock only with read_mode="lease"'
        case "chain" | "primary_backup" if cluster._client_config.get("lease") is None:
            return 'it reads its clock only with reads="lease"'
        case "dynamo" if cluster._client_config["versions"] != "timestamp":
            return 'it reads its clock only with versions="timestamp"'
        case "crdt" if cluster._kind != "lww-register":
            return 'it reads its clock only for an "lww-register"'
        case "heartbeats" if "phi" not in _setting(cluster, node, ("config", "detector"), "phi"):
            return "it reads its clock only with detector=dl.Phi()"
        case "rpc" if cluster._config["transport"] != "tcp":
            return "it reads its clock only during a call with deadline="
        case "load_balancer" if cluster._function is None and _has_no_timed_policy(cluster._settings):
            return 'it reads its clock only with options such as drop_expired= or policy="peak-ewma"'
    return ""


def _setting(cluster: Any, node: str | None, path: tuple[str, ...], unknown: Any) -> Any:
    """Return a part of a node's state, or ``unknown`` if the node is down or is wrapped for a snapshot."""
    state = None if node is None else cluster._world.state(node, {"state": True})[0]
    for name in (cluster._protocol, *path):
        if not isinstance(state, dict) or name not in state:
            return unknown
        state = state[name]
    return state


def _has_no_timed_policy(settings: Any) -> bool:
    """Return whether a pool has changed no option that may depend on a clock."""
    changed = {it.name for it in fields(settings) if getattr(settings, it.name) != it.default}
    return changed <= _UNTIMED_POOL_SETTINGS


def _no_timers(cluster: Any, node: str | None) -> str:
    match cluster._protocol:
        case "synod" if node in cluster._acceptors and node not in cluster._proposers:
            return "an acceptor has no timers"
        case "bank" if _setting(cluster, node, ("every",), None) == 0:
            return "it has no timers with every=0"
        case "generals" if node == cluster.nodes[0]:
            return "the commander has no timers"
        case "rpc" if node in cluster.servers and _is_instant_server(cluster, node):
            return "it has timers only with compute= or costs="
    return ""


def _is_instant_server(cluster: Any, node: str | None) -> bool:
    """Return whether the only server of an RPC cluster responds at once, and so makes no nested calls either."""
    config = cluster._config
    if len(config["services"]) > 1 or config["transport"] == "tcp" or config["cost"] or config["compute"]:
        return False
    options = _setting(cluster, node, ("options",), {"compute": "unknown"})
    return not (options and options.get("compute"))
