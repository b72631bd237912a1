"""Finds the trace, the history or the columns of operations in a cluster that is passed to a plot."""

from __future__ import annotations

from typing import Any

from ...cluster import Cluster
from ...cluster.workloads.workload import Load
from ...measure.latency import Latency

NO_TIME = (
    'No time has passed. If the cluster has not run yet, call cluster.run_for("1s") first. '
    "dl.plot.spacetime(cluster, axis='order') shows events that took no time, as in manual mode."
)

TRACE_OFF = 'The trace is off. Create the cluster with trace="{0}", or plot cluster.again(trace="{0}").'


def trace_of(source: Any) -> Any:
    """Return the trace of a cluster. Any other source is returned as it is."""
    return source.trace if isinstance(source, Cluster) else source


def history_of(source: Any) -> Any:
    """Return the history of a cluster or of a workload. Any other source is returned as it is."""
    return source.history if isinstance(source, Cluster | Load) else source


def latency_of(source: Any) -> Latency | None:
    """Return the latencies of a source with the facts of its run; None for plain columns and for a log."""
    latency = getattr(source.history if isinstance(source, Cluster) else source, "latency", source)
    return latency if isinstance(latency, Latency) else None


def why_no_operations(source: Any) -> str:
    """Explain why a cluster, a workload or a table has no operations, and what to do."""
    if isinstance(source, Load):
        now = source._cluster._now
        return f"The workload has sent no request until now, {now:g} s. Run the cluster beyond the workload's start."
    if not isinstance(source, Cluster):
        return "There are no operations. Send requests or start a workload, and run the cluster before you plot."
    if source._loaded:
        return f"No request has been sent until now, {source._now:g} s. Run the cluster beyond its workload's start."
    return (
        "The cluster has had no requests. If it takes any, start cluster.workload(...) and run it. "
        "dl.plot.timeline(cluster) shows its nodes and faults."
    )
