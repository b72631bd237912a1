"""Tests on forks whether a cluster that has recovered keeps serving while some of its replicas stay down.

A fault model only promises that with ``serves_despite``, so an outage leaves no verdict. A node that is the only one of
its class has no replica, and is left to that option.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field

from ... import units
from ...cluster import Cluster
from ...cluster.faults.crash_points import CRASH_FIELDS
from ...cluster.faults.groups import Limits
from ...cluster.faults.plan import Plan
from ...errors.vacuous import quietly
from .clients import latest_workloads
from .own_requests import declared
from .probing import CONDITIONAL, Demand, Probes

__all__ = ["LastingCrashes", "is_tried", "lasting_crashes"]

FIRST_RUNS, SHARE = 6, 1 / 16
"""The number of a search's first runs that try lasting crashes, and the share of the later ones. The victim and the
time are random, so even a short search needs several tries."""


def is_tried(cluster: Cluster, earlier_runs: int) -> bool:
    """Return whether the run of a cluster's seed tries lasting crashes."""
    is_sampled = cluster.seed * 0x9E3779B9 % 2**32 < SHARE * 2**32  # follows no `seed % n`
    return (earlier_runs < FIRST_RUNS or is_sampled) and is_undecided(cluster)


def is_undecided(cluster: Cluster) -> bool:
    """Return whether a cluster has nodes in Python, and its fault model says nothing about lasting faults."""
    if cluster._forks_by_replay or not cluster._view.python_nodes():
        return False
    return all("serves_despite" not in vars(part.tolerance) for part in (cluster, *cluster._named_parts().values()))


@dataclass
class LastingCrashes:
    """The results of the lasting crashes of one run."""

    nodes: set[str] = field(default_factory=set)  # those of a class of which one has stayed down
    outage: str | None = None  # the doubt, if service has stopped without one node
    # Whether service went on without several nodes, by the doubt if it does in no run. One run is enough, since the
    # members of a cluster may change.
    minorities: dict[str, bool] = field(default_factory=dict)


def lasting_crashes(
    cluster: Cluster, within: Sequence[str] | None, copy: Callable[[], Cluster], settled: Collection[str]
) -> LastingCrashes:
    """Crash one node of each class and role for good, and then a minority unless it is ``settled``, each on a copy."""
    found, part = LastingCrashes(), next(iter(cluster._named_parts()), "")
    workloads = latest_workloads(cluster._part_named(part))
    if not (workloads or declared(cluster)):
        return found
    probes = Probes(cluster._view.now_ns + 1, lambda *_: None, part if workloads else "", workloads, "a crash")

    def lost_without(victims: Mapping[str, str]) -> set[Demand]:
        with suppress(Exception), quietly():  # an error of a fork is no failure of the run
            return (unmet := _unmet(copy(), probes, victims)) and unmet - _unmet(copy(), probes, {})
        return set()

    limits, seconds = Limits(cluster), units.seconds(units.positive(cluster.tolerance.heals, "heals"))
    for owner, replicas in _replicas(cluster):
        crashes = _crashes(limits, replicas, within)
        found.nodes.update(replicas if crashes else ())
        for role, node in {limits.resolver.present.get(node): node for node in crashes}.items():
            if lost := lost_without({node: crashes[node]}):
                found.outage = (
                    f"no request {min(lost)} for {seconds:g} s while {node}{f' (a {role})' if role else ''} stayed "
                    f"down ({_settling_lines(crashes[node], owner, 1)})"
                )
                return found
        if len(victims := _minority(limits, crashes, len(replicas))) > 1:
            lines = _settling_lines(min(victims.values()), owner, len(victims))
            if (doubt := f"service stopped whenever {len(victims)} nodes stayed down ({lines})") not in settled:
                found.minorities[doubt] = not lost_without(victims)
    return found


def _replicas(cluster: Cluster) -> list[tuple[type, list[str]]]:
    """Return each class that has several nodes in one part, with those nodes in a random order."""
    objects, rng = cluster._view.python_nodes(), random.Random(f"stays down {cluster.seed}")
    groups: dict[tuple[str, type], list[str]] = {}
    for node in sorted(objects, key=lambda _: rng.random()):
        groups.setdefault((node.rpartition(".")[0], type(objects[node])), []).append(node)
    return [(owner, nodes) for (_, owner), nodes in groups.items() if len(nodes) > 1]


def _crashes(limits: Limits, nodes: list[str], within: Sequence[str] | None) -> dict[str, str]:
    """Return a kind of crash for each node that may have one."""
    allowed = set(CRASH_FIELDS).intersection(CRASH_FIELDS if within is None else within)
    return {node: min(kinds) for node in nodes if (kinds := limits.kinds_at(node) & allowed)}


def _minority(limits: Limits, crashes: Mapping[str, str], replicas: int) -> dict[str, str]:
    """Return as many crashes as ``most_down`` allows, but spare a majority: a higher budget is about safety alone."""
    victims: dict[str, str] = {}
    for node, kind in crashes.items():
        if len(victims) < (replicas - 1) // 2 and limits.may_be_down([*victims, node]):
            victims[node] = kind
    return victims


def _settling_lines(kind: str, owner: type, down: int) -> str:
    """Return the fault models that fail and that accept an outage with this many nodes down."""
    failing, accepting = (f"{{{kind!r}: {{{owner.__name__}: {count}}}}}" for count in (down, 1))
    accepting = accepting if down > 1 else "{}"
    return f"to fail such runs, set Tolerance(serves_despite={failing}); to accept that, serves_despite={accepting}"


def _unmet(fork: Cluster, probes: Probes, victims: Mapping[str, str]) -> set[Demand]:
    """Return what no probe achieves on a fork. The victims crash while the first probes are in flight."""
    fork.watch(False)
    if victims:
        at_ns = probes.since_ns + int(random.Random(f"down from {fork.seed}").random() ** 3 * units.SECOND / 50)
        crashes = [{"crash": {"node": node, **CRASH_FIELDS[kind]}} for node, kind in victims.items()]
        fork._plan_faults(Plan([(units.seconds(at_ns), crash) for crash in crashes]))
        next(probes.paced_rounds(fork))
        fork._run(max(at_ns, fork._view.now_ns), False)
        probes = Probes(fork._view.now_ns + 1, probes.rerun, probes.part, probes.workloads, probes.lasting)
    down = {node.removeprefix(f"{probes.part}.") for node in victims}
    unmet: set[Demand] = set()
    for _ in probes.paced_rounds(fork, probes.since_ns):
        others = [op for op in probes._sent(fork) if op.node not in down]
        unmet = {demand for demand in probes._unmet(fork) if demand.probes(others) and demand.kind not in CONDITIONAL}
        if others and not unmet:
            break
    return unmet
