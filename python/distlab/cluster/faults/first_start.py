"""Crashes within the first ``on_start`` of a node, which may format its disk.

Nodes start while their cluster is created, before any plan is known. The simulator has recorded their writes and
outputs, and keeps a prefix of those without calling a handler again: see ``sim/world/faults/first_starts.rs``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from .crash_points import FIRST_START, is_in_first_start, is_outage
from .handler_crashes import NEVER, HandlerCrashes, HandlerSearch
from .plan import Plan, _as_is
from .variations import PARTIAL_SENDS, SLOW_SYNCS, sync_time

if TYPE_CHECKING:
    from ..base import Cluster
    from ..replay.journal import RecordedCall

_SETUP_CALLS = (
    "load",
    "workload",
    "call",
    "service",
    "tolerance",
    "watch",
    "script_messages",
    "client",
    "_add_client",
    "request",
    "join",
    "leave",
    "add_server",
    "change_membership",
    "_use_ideal_hardware",
)
"""The recorded calls that change no node and no message in flight."""


def draw_first_crash(cluster: Cluster, plan: Plan, until_ns: int, search: HandlerSearch) -> Plan:
    """Return the crash that a search chooses within a first start, with its restart, or else an empty plan."""
    windows = [window for window in search.windows if window.begin_ns == 0]
    windows = [window for window in windows if cluster._world.has_node(window.fault["crash"]["node"])]
    if not windows or not _can_interrupt(cluster, plan):
        return Plan()
    points = HandlerCrashes(cluster, plan, until_ns, search._replace(windows=windows, most_crashes=1))
    reached = cluster._world.search_starts(points.to_data(), sync_time(plan.variations, SLOW_SYNCS))
    return _with_handler(points.plan_of(reached), FIRST_START)


def interrupt_first_start(cluster: Cluster, plan: Plan, until_ns: int = NEVER) -> None:
    """Apply the plan's crash within a first start, if it has one and the cluster has not run yet."""
    if not any(is_in_first_start(fault) for _, fault in plan) or not _can_interrupt(cluster, plan):
        return
    crash = next(part for part in plan._as_parts() if part.faults and is_in_first_start(part.faults[0][1][1]))
    points = HandlerCrashes(cluster, _with_handler(plan._only([crash]), "on_start")._varied(plan.variations), until_ns)
    plan._begin_variations(cluster)
    with cluster._unwatched():  # no invariant may see or remember the end of the handler
        if cluster._world.interrupt_starts(points.to_data(only_now=True)):
            cluster._world.step()


def _with_handler(plan: Plan, handler: str) -> Plan:
    return _as_is(
        (at, {"crash": {**fault["crash"], "handler": handler}} if "crash" in fault else fault) for at, fault in plan
    )


def has_only_started(cluster: Cluster, plan: Plan) -> bool:
    """Return whether the only steps of a cluster were the first starts of its nodes, and a crash may split one."""
    world = cluster._world
    is_new = not (world.now or world.events > world.node_count or cluster._forks_by_replay)
    return bool(is_new and world.python_nodes() and (PARTIAL_SENDS in plan._variations or cluster.metrics["writes"]))


def _can_interrupt(cluster: Cluster, plan: Plan) -> bool:
    return has_only_started(cluster, plan) and is_only_set_up(cluster)


def is_only_set_up(cluster: Cluster) -> bool:
    """Return whether no call has changed the nodes and their messages since the first starts, except to run them."""
    journal = cluster._journal
    earlier = journal.calls[: -1 if journal.is_recording else None]
    is_known = journal.made is not None and not journal.left_out and not cluster._is_real_time
    return is_known and all(map(_is_setup, earlier))


def _is_setup(call: RecordedCall) -> bool:
    if call.name not in ("apply_fault", "_plan_faults"):
        return call.name in _SETUP_CALLS
    stops_node = is_outage if call.name == "apply_fault" else is_in_first_start
    return not any(stops_node(fault) for _, fault in call.faults)
