"""The calls between the parts of a system, and the order and groups in which pictures show the parts."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import TYPE_CHECKING

import numpy as np

from ...cluster.faults.plan import named
from ...cluster.workloads._changes import change_times

if TYPE_CHECKING:
    from .cluster import System

OUTSIDE = ""
"""The caller of requests that come from no part."""

MAX_SEPARATE = 4
"""The most shards that pictures show one by one."""

Calls = Mapping[tuple[str, str], int | None]
"""The number of calls so far by caller and callee; None where users' code may call, and has made no call yet."""


def calls_of(system: System, window: tuple[int, int] | None = None) -> Calls:
    """Return the declared calls, and those that users' code has made: ever, or in a window of nanoseconds."""
    part_of = [*(node.partition(".")[0] for node in system._world.names), OUTSIDE]
    counts = Counter({(OUTSIDE, system.parts[0]): 0})
    for name in system.parts:
        counts.update({(name, backend): 0 for backend in system._backends(name)})
        world = system[name]._world
        callers = (world.origins() if window is None else world.select_outcomes(window))["caller"]
        for caller, count in zip(*np.unique(callers, return_counts=True), strict=True):
            counts[part_of[caller], name] += int(count)
    known = {caller for caller, _ in counts}
    possible = [(name, callee) for name in system.parts if name not in known for callee in system._callees[name]]
    return {**dict.fromkeys(call for call in possible if call[1] != system.parts[0]), **counts}


def reachable(sources: Iterable[str], neighbors: Callable[[str], Iterable[str]]) -> list[str]:
    """Return the sources, and the parts that they lead to, in breadth-first order."""
    found = list(sources)
    for name in found:
        found += [other for other in neighbors(name) if other not in found]
    return found


def connected(callees: Mapping[str, Collection[str]], part: str) -> list[str]:
    """Return a part, and the parts that can affect it, because calls in either direction connect them."""
    return reachable([part], lambda name: [it for it in callees if it in callees[name] or name in callees[it]])


def changes_around(system: System, part: str, load: int | None) -> tuple[float, ...] | None:
    """Return the times in seconds of the faults and other changes that can affect a part; None if unknown."""
    if (log := system._world.fault_log()) is None:
        return None
    parts, faults = connected(system._callees, part), log[:0]
    for time_ns, fault in log:
        hit = {node.partition(".")[0] for node in named(fault)}
        # A fault that names no node hits all of them, but the repair of all links matters only after a fault.
        if bool(faults) if fault == "heal" else not hit or not hit.isdisjoint(parts):
            faults.append((time_ns, fault))
    return change_times(system, load, faults, parts)


def tiers_of(parts: Iterable[str], calls: Iterable[tuple[str, str]]) -> dict[str, int]:
    """Return the length of the longest chain of calls to each part. A cycle is broken at its first part."""
    callers: dict[str, set[str]] = {name: set() for name in parts}
    for caller, callee in calls:
        if caller in callers and caller != callee:
            callers[callee].add(caller)
    tiers: dict[str, int] = {}
    while callers:
        ready = [name for name, own in callers.items() if own <= tiers.keys()]
        for name in ready or [next(name for name in callers if any(name in own for own in callers.values()))]:
            tiers[name] = 1 + max((tiers.get(caller, -1) for caller in callers.pop(name)), default=-1)
    return tiers


def groups_of(system: System, calls: Calls) -> dict[str, list[str]]:
    """Return the parts by label, callers first. Many shards, or numbered parts of one tier, form one group."""
    tiers = tiers_of(system.parts, calls)
    shards = {shard: names for names in map(system._backends, system.parts) if len(names) > 1 for shard in names}
    alike: dict[object, list[str]] = {}
    for name in sorted(system.parts, key=tiers.__getitem__):
        family = shards.get(name) or re.sub(r"\d+", "", name)
        alike.setdefault((tiers[name], system[name]._part_class, family), []).append(name)
    groups: dict[str, list[str]] = {}
    for names in alike.values():
        is_merged = len(names) > MAX_SEPARATE
        groups |= {f"{names[0]}..{names[-1]}": names} if is_merged else {name: [name] for name in names}
    return groups
