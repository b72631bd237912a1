"""Finds the times at which a run was disturbed, so that their effects are not taken for its warm-up."""

from __future__ import annotations

import math
from collections.abc import Collection, Mapping
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from ... import units
from ...traffic.polyline import Polyline

if TYPE_CHECKING:
    from ..base import Cluster

_LONG_TRACE = 10_000
"""A workload with fixed arrivals and a higher limit is taken for a request trace, which would be slow to copy."""


def change_times(
    cluster: Cluster, load: int | None, faults: list[tuple[int, Any]] | None, parts: Collection[str] | None = None
) -> tuple[float, ...] | None:
    """Return the times in seconds of these faults, and of reconfigurations and changes of load; None if unknown.

    They are those that affect one workload, or all requests. In a system, ``parts`` has the parts that matter.
    """

    def matters(name: str) -> bool:
        return parts is None or not name or name.partition(".")[0] in parts

    if faults is None:
        return None
    times: list[float] = [time_ns for time_ns, _ in faults]
    times += [time_ns for time_ns, part in cluster._journal.reconfigurations if matters(part)]
    loads = cluster._world.workload_columns()
    starts, ends = loads["from"].astype(float), expected_ends_ns(loads)
    is_relevant = np.full(len(starts), fill_value=True)
    if parts is not None:
        is_relevant = np.array(list(map(matters, cluster._world.names)), bool)[loads["client"]]
    # A workload that runs outside the world has no row.
    is_own = is_relevant if load is None else is_relevant & (np.arange(len(starts)) == load)
    begin, end = (starts[is_own].min(), ends[is_own].max()) if is_own.any() else (0, math.inf)
    edges = np.concatenate([starts[is_relevant], ends[is_relevant]])
    times += np.unique(edges[(begin < edges) & (edges < end)]).tolist()
    may_vary = loads["has_schedule"] | (loads["limit"] > _LONG_TRACE)
    for number in np.flatnonzero(is_relevant & may_vary & (ends > begin)).tolist():
        times += _first_change_ns(cluster, number, cluster._world.workload(number))
    return tuple(sorted({time / units.SECOND for time in times}))


def expected_ends_ns(loads: Mapping[str, Any]) -> NDArray[np.float64]:
    """Return the expected time of each workload's last request, given ``World.workload_columns``; inf if unknown."""
    is_known = (loads["limit"] > 0) & (loads["rate"] > 0)
    seconds = np.divide(loads["limit"], loads["rate"], out=np.full(len(is_known), math.inf), where=is_known)
    stated = np.where(loads["until"] > 0, loads["until"], math.inf)
    return np.asarray(np.minimum(stated, loads["from"] + seconds * units.SECOND), np.float64)


def _first_change_ns(cluster: Cluster, number: int, data: Mapping[str, Any]) -> list[float]:
    """Return the time, if any, at which a workload's load stops being constant.

    A load that varies from its start has none: ``settling`` compares its first arrivals with the later ones.
    """
    is_long_trace = "fixed" in data["arrivals"] and (data["limit"] or 0) > _LONG_TRACE
    schedule = {} if is_long_trace else cluster._world.workload_schedule(number) or {}
    if is_long_trace or "trace" in schedule:
        # Arrivals do not show a burst of costs, which the requests of a load balancer may have.
        receiver = cluster._named_parts().get(data["clients"][0].partition(".")[0], cluster)
        return [data["from"]] if getattr(receiver, "_costs", ()) else []
    if "rate" not in schedule:
        return []
    line = Polyline.of_data(schedule["rate"])
    first = np.flatnonzero(np.diff(line.rates))[:1]
    return [data["from"] + int(line.times[index]) for index in first if line.times[index] and line.rates[index]]
