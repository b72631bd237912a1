"""Names the resource that limits a load, from the measured utilizations and queues."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence

from ... import units
from .loads import POOL_KINDS, SATURATED, Point, Resource

NONE_BUSY, BOUND = "no machine is busy", "the bound on the latency"
"""The bottleneck if no resource is saturated: where a higher load serves no more, and where it does."""

BATCHING = "Requests share its work"
"""The start of the note on a capacity that rests on batching."""

MIN_BATCHING = 1.5
"""The factor by which the cost of a request must fall with the load, so that the result mentions it."""

_NAMES = {
    "processor": "{}'s processor",
    "workers": "{}'s workers",
    "cores": "{}'s cores",
    "disk": "{}'s disk",
    "syncs": "{}'s disk",
    "uplink": "{}'s outgoing network interface",
    "downlink": "{}'s incoming network interface",
    "link": "the link from {} to {}",
    "backbone": "the backbone",
}


def name_of(resource: Resource) -> str:
    """Return a name such as "n0's processor"."""
    return _NAMES[resource.kind].format(*resource.nodes)


def candidates(point: Point) -> list[Resource]:
    """Return the resources that can limit a load, the busiest first, and among equals that with the longest queue.

    Syncs cannot: any number of writes share one, so a disk is busy with them at almost any load. Nor can workers that
    only wait for saturated cores.
    """
    found = [resource for resource in point.resources if resource.kind != "syncs" and not _lags(resource, point)]
    cores = {resource.nodes for resource in found if resource.kind == "cores" and resource.utilization >= SATURATED}
    found = [resource for resource in found if resource.kind != "workers" or resource.nodes not in cores]
    return sorted(found, key=lambda resource: (-round(resource.utilization, 2), -resource.backlog))


def saturated(point: Point) -> list[Resource]:
    """Return the resources that limit a load, the bottleneck first."""
    return [resource for resource in candidates(point) if resource.utilization >= SATURATED]


def _lags(resource: Resource, point: Point) -> bool:
    """Return whether its queue is longer than requests take, so that they cannot be waiting for it."""
    return resource.backlog > 2 * point.p99


def remarks(point: Point, is_cut_off: bool) -> Iterator[str]:
    """Yield the sentences that qualify the bottleneck. A load ``is_cut_off`` if one beyond the bound serves more."""
    limits, busy = saturated(point), [resource for resource in point.resources if resource.utilization >= SATURATED]
    if limits[1:]:
        yield f"Also saturated: {_listed(limits[1:])}."
    if lagging := [resource for resource in busy if resource.kind != "syncs" and _lags(resource, point)]:
        yield f"Overloaded, but requests do not wait for it: {_listed(lagging)}."
    if limits or is_cut_off:
        return
    busiest = "".join(f" The busiest is {name_of(top)}, at {top.utilization:.0%}." for top in candidates(point)[:1])
    yield f"Requests wait for something else, such as a lock, a timer or a limit on those in progress.{busiest}"
    if syncing := [resource for resource in busy if resource.kind == "syncs"]:
        yield f"Nearly always in a sync, which more writes could share: {_listed(syncing)}."


def batching(points: Sequence[Point], best: Point) -> Iterator[str]:
    """Yield a sentence if a request takes much less of the bottleneck's time at the capacity than at a light load."""
    for limit in [resource for resource in saturated(best)[:1] if resource.kind not in POOL_KINDS]:
        light = _light_demand(limit, *points[:2])
        if light > MIN_BATCHING * (heavy := limit.utilization / best.throughput):
            times = [units.duration_text(float(f"{seconds:.2g}")) for seconds in (heavy, light)]
            yield f"{BATCHING}: each takes {times[0]} of it at that load, and {times[1]} at a light one."


def _light_demand(limit: Resource, first: Point, second: Point) -> float:
    """Return the time that a request takes of a resource at the two lightest loads, without heartbeats and the like."""
    low, high = (sum(it.utilization for it in point.resources if it[:2] == limit[:2]) for point in (first, second))
    average, gain = low / (first.throughput or math.inf), second.throughput - first.throughput
    return min(average, (high - low) / gain) if gain > first.throughput / 10 else average


def _listed(resources: list[Resource]) -> str:
    return ", ".join(map(name_of, resources[:3])) + f" and {len(resources) - 3} more" * (len(resources) > 3)
