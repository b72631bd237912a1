"""Finds the caveats that come from a cluster's timeouts."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

import numpy as np

from .. import units
from .caveats import SERVICE_FIGURES, Caveat
from .latency_caveats import FEW
from .run import MeasuredRun
from .steady_state import MIN_CHANGE

Outcomes = Mapping[str, Any]

SATURATED = 0.95
"""The utilization from which queues explain timeouts."""

FREQUENT_TIMEOUTS = 0.5
"""The timeouts per second from which they matter at any request rate, since each disturbs all requests for a while."""


def run_caveats(
    cluster: MeasuredRun, workload: Mapping[str, Any], outcomes: Outcomes, begin_ns: int, until_ns: int
) -> list[Caveat]:
    """Return the caveats of a workload in a time window, other than those that its latencies show."""
    if until_ns <= begin_ns or not len(outcomes["outcome"]):
        return []
    try:
        return list(_timeouts_without_fault(cluster, workload, outcomes, begin_ns, until_ns))
    except MemoryError:  # a run that was stopped for its size must still have a summary
        text = "the run could not be checked for misleading figures; save it, and load it where there is more memory"
        return [Caveat("short memory", ("caveats",), text)]


def of_all_workloads(cluster: MeasuredRun) -> list[Caveat]:
    """Return the caveats of a cluster's history, whose workloads count as one."""
    world = cluster._world
    if not (workloads := world.workloads()) or not may_have_caveats(cluster):
        return []
    begin_ns = min(own["from"] for own in workloads)
    until_ns = max(min(own["until"] or world.now, world.now) for own in workloads)
    return run_caveats(cluster, {"from": begin_ns, "until": until_ns}, world.outcomes(), begin_ns, until_ns)


def may_have_caveats(cluster: MeasuredRun) -> bool:
    """Return whether :func:`run_caveats` can find any, without reading the operations."""
    return _count_timeouts(cluster) > 0


def _count_timeouts(cluster: MeasuredRun) -> int:
    """Return the number of expired timeouts that the protocol has noted, beyond those that lost messages explain."""
    if not (labels := cluster._traits.timeout_notes) or cluster._is_real_time or cluster._is_built_faulty():
        return 0
    notes, lost = cluster.metrics["notes"] or {}, cluster._whole.metrics["lost"]
    return max(int(sum(notes.get(label, 0) for label in labels) - lost * len(cluster.nodes)), 0)


def _timeouts_without_fault(
    cluster: MeasuredRun, workload: Mapping[str, Any], outcomes: Outcomes, begin_ns: int, until_ns: int
) -> Iterator[Caveat]:
    """Yield a caveat if servers often give up on each other although none has failed or is overloaded."""
    if (count := _count_timeouts(cluster)) <= FEW or (faults := cluster._whole._view.known_faults()) is None:
        return
    calm_until_ns = min(workload["until"] or cluster._world.now, cluster._world.now)
    if faults:  # only the trace tells which timeouts came before the first
        calm_until_ns, trace = min(calm_until_ns, faults[0][0]), cluster._world.trace()
        labels = np.flatnonzero(np.isin(trace["labels"], cluster._traits.timeout_notes))
        count = min(count, int((np.isin(trace["label"], labels) & (trace["time_ns"] < faults[0][0])).sum()))
    rate = len(outcomes["outcome"]) / units.seconds(until_ns - begin_ns)
    seconds = units.seconds(max(calm_until_ns - workload["from"], 0))
    if not seconds or count <= max(FEW, min(MIN_CHANGE * rate, FREQUENT_TIMEOUTS) * seconds):
        return
    usage = cluster._world.node_load()
    if not usage["has_service"] or usage["busy_ns"].max() < SATURATED * usage["width_ns"]:
        yield Caveat(
            "short timeout",
            SERVICE_FIGURES,
            f"nodes timed out {count:,} times without a fault, as they do if a round trip takes longer than the "
            f"timeout, and gave up on working nodes; give the cluster {cluster._timeout_advice}",
        )
