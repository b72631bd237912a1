"""Outages of hosts that outlast the timeouts of real servers: the plans of ``"late"``, and what runs have reached."""

from __future__ import annotations

import random
from collections.abc import Iterator, Sequence
from typing import Any

import numpy as np

from .... import units
from ....cluster import Cluster
from ....cluster.faults.groups import STOPS
from ....cluster.faults.injection import Hazard
from ....cluster.faults.plan import Plan, _ns
from ....cluster.faults.tolerance import CRASHES
from ....experiments.swarms.random_plans import draw

__all__ = ["OUTAGES", "outage_plan", "outages_of"]

OUTAGES = (*CRASHES, "pause", "isolate", "partition")
"""The hazards that can make a cluster fail over."""

MAX_BACKOFF = 10 * units.SECOND
"""The most that an outage may leave to wait after the last repair. With exponential backoff, as in TCP, the next
attempt can be as far from the end of an outage as its beginning is."""

MIN_TURN = 45 * units.SECOND
"""The least time for each of several outages in one run, which is enough for a timeout of 30 s."""

DRAWS = 12
"""The number of random faults from which the one with the best target is taken."""


def outage_plan(cluster: Cluster, until_ns: int, names: Sequence[str]) -> Plan:
    """Return up to three faults that fill most of a run, one after the other and if possible of different hosts."""
    rng, start_ns = random.Random(f"outages {cluster.seed}"), cluster._view.now_ns
    kinds, span_ns = [name for name in names if name in OUTAGES], until_ns - start_ns
    lead_ns = int(min(span_ns / 4, 8 * units.SECOND) * rng.uniform(0.5, 1))  # for a first election and some writes
    usable_ns = span_ns - lead_ns
    count = 1 + int(rng.random() * min(max((usable_ns + MAX_BACKOFF) // MIN_TURN - 1, 1), 3))
    turn_ns = min((usable_ns + MAX_BACKOFF) // (count + 1), usable_ns - 1)
    lasts = units.seconds(turn_ns if count == 1 else turn_ns * 4 // 5)
    plan, wanted = Plan(), _likely_leaders(cluster, rng)
    role = "leader" if rng.random() < 0.75 else None

    def rank(fault: Plan) -> int:
        hit = _cut_off(fault[0][1], cluster.nodes)
        return min((index for index, name in enumerate(wanted) if name in hit), default=len(wanted))

    for turn in range(count):
        wait_ns, drawn = lead_ns + turn * turn_ns, []
        for _ in range(DRAWS):
            kind = kinds[int(rng.random() * len(kinds))]
            by_role = role in wanted and kind != "partition"
            hazard = Hazard(kind, units.seconds(wait_ns), lasts, role=role if by_role else None)
            faults = draw(cluster, [hazard], start_ns + wait_ns + 1000, rng.getrandbits(32))
            drawn += [Plan([faults[0], (faults[0][0] + lasts, faults[1][1])])] if faults else []
        if drawn:
            plan += (best := min(drawn, key=rank))
            wanted.sort(key=lambda name: name != "leader" and name in _cut_off(best[0][1], cluster.nodes))
    return plan


def _likely_leaders(cluster: Cluster, rng: random.Random) -> list[str]:
    """Return targets, the best first. Commands report no role, but a leader sends the most, or is listed first."""
    if not cluster._fault_models() and any(
        cluster.status(node).get("role") in ("leader", "follower", "candidate") for node in cluster.nodes
    ):
        return ["leader", *sorted(cluster.nodes, key=lambda _: rng.random())]
    if rng.random() < 0.4:
        return sorted(cluster.nodes, key=lambda _: rng.random())
    sent = cluster._view.sent_by_node()
    return sorted(cluster.nodes, key=lambda node: -sent[node])


def _cut_off(fault: Any, nodes: Sequence[str]) -> list[str]:
    """Return the nodes or the role that a fault stops, or separates from the majority."""
    ((kind, fields),) = fault.items()
    if kind == "partition" and sum(map(len, fields["groups"])) >= len(nodes):
        return [node for group in fields["groups"] if 2 * len(group) <= len(nodes) for node in group]
    return [fields["node"].partition(" #")[0].partition(" among ")[0]] if kind in (*STOPS, "isolate") else []


def outages_of(cluster: Cluster, plan: Plan) -> Iterator[tuple[str, float, bool]]:
    """Yield the target and the length of each outage of a run, and whether updates were sent in it and all failed."""
    ops = cluster._view.outcomes()
    for begin, end, fault in plan.episodes:
        if end <= cluster._now and isinstance(fault, dict) and (targets := _cut_off(fault, cluster.nodes)):
            is_stalled = False
            for op in np.flatnonzero((ops["called_ns"] >= _ns(begin)) & (ops["called_ns"] < _ns(end))):
                if cluster._view.operation(int(op))["kind"] != "read":
                    is_stalled = bool(ops["outcome"][op] != 0 or ops["replied_ns"][op] >= _ns(end))
                    if not is_stalled:
                        break
            yield from ((target, end - begin, is_stalled) for target in targets)
