"""The strategies of a swarm of hosts, which aim at storage and failover instead of single messages."""

from __future__ import annotations

import random
from collections.abc import Sequence

from .... import units
from ....cluster import Cluster
from ....cluster.faults.crash_points import CrashSearch
from ....cluster.faults.groups import STOPS, Limits, draw_plan
from ....cluster.faults.injection import Hazard
from ....cluster.faults.plan import Plan, _ns
from ....cluster.faults.tolerance import CRASHES
from ....experiments.swarms.random_plans import draw
from .outages import OUTAGES

__all__ = ["CYCLE_OF_HOSTS", "crash_search", "host_obstacles", "with_few_stops"]

CYCLE_OF_HOSTS = (
    *("random", "triggered", "late", "dense", "triggered", "random"),
    *("late", "triggered", "late", "random", "triggered"),
)
"""The strategies of consecutive seeds."""


def host_obstacles(cluster: Cluster, names: Sequence[str], beyond: Sequence[str]) -> dict[str, str]:
    """Return the strategies that cannot be used on hosts, each with what it needs."""
    found = {"untimed": "a cluster of nodes, not of hosts"}
    if not _hazards_by_host(cluster, CRASHES, names, beyond):
        found["triggered"] = f"one of the hazards {', '.join(CRASHES)} by name, and most_down= of at least 1"
    if not _hazards_by_host(cluster, OUTAGES, names, ()):
        found["late"] = f"one of the hazards {', '.join(OUTAGES)} by name, and a host that it may hit"
    return found


def _hazards_by_host(
    cluster: Cluster, kinds: Sequence[str], names: Sequence[str], beyond: Sequence[str]
) -> dict[str, list[str]]:
    """Return those of the kinds that may hit each host at any moment, whatever its role is."""
    limits, found = Limits(cluster), dict[str, list[str]]()
    for kind in (kind for kind in kinds if kind in names or kind in beyond):
        selection = limits.selection(Hazard(kind)) if kind in beyond else limits.permitted(kind)
        budgets = [some for some, most in limits.budgets if not most and kind in STOPS]
        roles = [None, *selection.roles.union(*(some.roles for some in budgets))]
        for node in cluster.nodes:
            is_spared = any(some.covers(node, role) for some in budgets for role in roles)
            if not is_spared and all(selection.covers(node, role) for role in roles):
                found.setdefault(node, []).append(kind)
    return found


def crash_search(cluster: Cluster, until_ns: int, names: Sequence[str], beyond: Sequence[str]) -> CrashSearch:
    """Return the settings with which a run crashes hosts at their file operations, within the fault model."""
    downtimes_ns = []
    if (lasts := vars(cluster.tolerance).get("lasts")) is not None:  # the planner is what samples distributions
        hazard = Hazard("pause", units.seconds(until_ns), lasts)
        sample = draw_plan(cluster, [hazard], 0, 20 * until_ns, cluster.nodes, 1, (), cluster.seed)
        downtimes_ns = [_ns(end - begin) for begin, end, _ in sample.episodes]
    return CrashSearch(_hazards_by_host(cluster, CRASHES, names, beyond), until_ns, downtimes_ns)


def with_few_stops(cluster: Cluster, plan: Plan, search: CrashSearch, beyond: Sequence[str]) -> Plan:
    """Replace the stops of a plan by one crash near the end, so that hosts run long enough for their rare operations.

    That crash shows what the earlier recoveries have left behind.
    """
    rng = random.Random(f"last crash {cluster.seed}")
    others = [part for part in plan._as_parts() if not any(kind in part.faults[0][1][1] for kind in STOPS)]
    kinds = [kind for some in search.hazards.values() for kind in some]
    wait = units.seconds(search.until_ns - cluster._view.now_ns) * rng.uniform(0.9, 0.99)
    lasts = vars(cluster.tolerance).get("lasts", wait / 100)
    hazard = Hazard(kinds[int(rng.random() * len(kinds))], wait, lasts)
    return plan._only(others) + draw(cluster, [hazard], search.until_ns, cluster.seed, beyond)
