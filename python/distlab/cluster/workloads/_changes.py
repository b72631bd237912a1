"""Finds the times at which a run was disturbed, so that their effects are not taken for its warm-up."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from ... import units
from ...traffic.polyline import Polyline

if TYPE_CHECKING:
    from ..base import Cluster
    from ..replay.journal import RunRecord

_START, _FAULT = 0, 2
"""Kinds of entries in the simulator's timeline. Those above ``_FAULT`` mark a gap."""

_LONG_TRACE = 10_000
"""A workload with fixed arrivals and a higher limit is taken for a request trace, which would be slow to copy."""


class Changes(NamedTuple):
    """The recorded calls of a run, and the times of the changes that its world shows; None if some are missing."""

    run: RunRecord
    observed_ns: list[float] | None
    warm: float = -math.inf  # the time in seconds until which caches were filling

    def times(self) -> tuple[float, ...] | None:
        """Return the times in seconds of faults, reconfigurations and changes of load; None if unknown."""
        if self.observed_ns is None:
            return None
        return (*self.run.change_times, *(time / units.SECOND for time in self.observed_ns))


def changes_of(cluster: Cluster, load: int | None = None) -> Changes:
    """Return the changes that affect the requests of one workload, or all requests."""
    run, workloads = cluster._run_record(), cluster._world.workloads()
    own = workloads if load is None else workloads[load : load + 1]  # empty if the load runs outside the world
    begin, end = min((data["from"] for data in own), default=0), max(map(_end_ns, own), default=math.inf)
    edges = [edge for data in workloads for edge in (data["from"], _end_ns(data))]
    times: list[float] = []
    for number, data in enumerate(workloads):
        if _end_ns(data) > begin:
            times += _first_change_ns(cluster, number, data)
    if not run.is_complete or cluster._is_in_fault_run:
        timeline = cluster._world.timeline()
        if timeline["dropped"] or not len(timeline["kind"]) or timeline["kind"].max() > _FAULT:
            return Changes(run, None)
        times += timeline["time_ns"][timeline["kind"] == _FAULT].tolist()
        edges += timeline["time_ns"][timeline["kind"] == _START].tolist()
    return Changes(run, times + [edge for edge in edges if begin < edge < end])


def _end_ns(data: Mapping[str, Any]) -> float:
    """Return the expected time of a workload's last request; inf if unknown."""
    (arrivals,) = data["arrivals"].values()
    seconds = data["limit"] / arrivals["rate"] if data["limit"] and arrivals.get("rate") else math.inf
    return float(min(data["until"] or math.inf, data["from"] + seconds * units.SECOND))


def _first_change_ns(cluster: Cluster, number: int, data: Mapping[str, Any]) -> list[float]:
    """Return the time, if any, at which a workload's load stops being constant.

    A load that varies from its start has none: ``settling`` compares its first arrivals with the later ones.
    """
    is_long_trace = "fixed" in data["arrivals"] and (data["limit"] or 0) > _LONG_TRACE
    schedule = {} if is_long_trace else cluster._world.workload_schedule(number) or {}
    if is_long_trace or "trace" in schedule:
        # Arrivals do not show a burst of costs, which the requests of a load balancer may have.
        return [data["from"]] if getattr(cluster, "_costs", ()) else []
    if "rate" not in schedule:
        return []
    line = Polyline.of_data(schedule["rate"])
    first = np.flatnonzero(np.diff(line.rates))[:1]
    return [data["from"] + int(line.times[index]) for index in first if line.times[index] and line.rates[index]]
