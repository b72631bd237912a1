"""Random fault plans from the fault model of a cluster."""

from __future__ import annotations

import random
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Any, TypeVar, cast

from ... import units
from ...cluster import Cluster
from ...cluster.faults.disk_errors import refuse_disk_errors
from ...cluster.faults.groups import (
    MIN_NODES,
    MULTI_NODE,
    STORMS,
    FaultGroup,
    Limits,
    draw_plan,
    exposed,
    free_kinds,
    kinds_of,
    nodes_in,
    only_on_request,
    with_full_role,
    with_ranked_role,
)
from ...cluster.faults.injection import NAMED_HAZARDS, Hazard
from ...cluster.faults.plan import Plan
from ...cluster.faults.selection import Selection
from ...cluster.faults.tolerance import CRASHES
from ...cluster.faults.variations import (
    OF_DISKS,
    ORDERED_OUTPUTS,
    PARTIAL_SENDS,
    SLOW_SYNCS,
    SYNC_TIMES,
    WRITE_BACK,
    allowed_variations,
    has_sync_time,
    named_variations,
    variations_of,
    write_back_parts,
)
from ...cluster.network import Exponential
from ...errors import ParameterError, ParameterTypeError

__all__ = ["draw", "known_names", "random_plan", "random_variations", "tolerated"]

_T = TypeVar("_T")

MILD = {"slow": {"slow": {"factor": 1.0, "extra": 1_000_000}}}
"""Milder parameters for some hazards. At its default, a slow node builds a backlog that takes too long to drain."""

# The shares and times below are tuned, not derived. Changing one, or the order of the draws, changes the seeds' plans.

KIND_SHARE, OWN_SHARE = 0.4, 0.5
"""The probability that a run gets a hazard that is given by name, and one that is a ``Hazard``. With more hazards in a
run, more of them coincide, but one can hide the bug that another would show."""

MEAN_GAPS, MEAN_LENGTHS = (0.3, 1.0, 3.0), (0.03, 0.3, 1.0)
"""The choices for a hazard's mean time between faults and for their mean length, in seconds. They range from faults
that overlap to faults between which the cluster can recover."""

LONG_FAULT = ("3s", "10s")
"""The range of the lengths of faults that must outlast the timeouts of real libraries."""

LONG_SHARE, LONG_MEAN_GAP = 0.4, 3.0
"""The share of such a cluster's hazards that have long faults, and the mean seconds between these. The other hazards
keep their short faults. More frequent long ones would all overlap."""

BYZANTINE_SHARE = 0.5
"""The share of runs that may have Byzantine nodes, if the fault model allows them. The rest test other faults alone."""

MEAN_HONEST_TIMES, MEAN_LYING_TIMES = (0.3, 1.0), (0.3, 1.0, 3.0)
"""The choices for the mean seconds for which a Byzantine node behaves correctly and lies, in turn."""

GROUP_SHARE, SPANNING_SHARE = 0.5, 0.5
"""The probability that a hazard hits a given group of nodes, so that groups fail both alone and together; and that a
hazard of links spans all groups instead, so that the links between groups fail too."""

REDRAWS = 8
"""Number of further draws, with more frequent faults, if a short run has by chance drawn no fault."""

REDRAWN_FAULTS = 4
"""The mean number of faults that such a draw attempts, so that it is seldom empty again."""

MIN_HURRIED_GAPS = 3
"""The number of its longest gaps between faults that fit into a run, if a search chooses the rate of a hazard."""

SLOW_SYNC_TIMES = 2
"""The number of the first ``SYNC_TIMES`` among which a run draws. The last and shortest is for ``"untimed"``."""

VARIED_SHARE = 0.75
"""The share of runs that have a given variation. One can hide a bug, as a failed lookup hides a connect that hangs."""

SENDS_SHARE, LOSSY_SENDS_SHARE = 0.4, 0.1
"""The same for ``"partial_sends"`` unless it is named, and if messages are lost anyway. Its crashes make runs slower,
and take the place of those within writes."""


def tolerated(cluster: Cluster, within: Sequence[str] | None) -> tuple[list[str], list[Hazard]]:
    """Return the hazards of the fault model that ``within`` selects: those given by name, and the others."""
    names = free_kinds(cluster.tolerance.hazards)
    if not cluster._has_files and "disk_error" in names:
        refuse_disk_errors([NAMED_HAZARDS["disk_error"]])
    own = [it for it in cluster.tolerance.hazards if isinstance(it, Hazard) and not it._is_free]
    if within is None:
        ends, spared = len(cluster._link_ends()), only_on_request(cluster)
        names = [name for name in names if name not in spared]
        return [name for name in names if name not in MULTI_NODE or ends >= MIN_NODES.get(name, 2)], own
    names += ["lie"] * cluster.tolerance.liars
    chosen = known_names(within, "within", [*names, *(it.strike for it in own if isinstance(it.strike, str))])
    return [name for name in chosen if name in names], [it for it in own if it.strike in chosen]


def random_plan(cluster: Cluster, until_ns: int, within: Sequence[str] | None, beyond: Sequence[str] = ()) -> Plan:
    """Return a random fault plan. The cluster's seed determines the kinds of faults, their rates and durations."""
    names, own = tolerated(cluster, within)
    requires_lies, names = "lie" in names, [name for name in names if name != "lie"]
    if within is None and names != ["delay"]:  # other strategies delay messages, and these plans stay as they were
        names = [name for name in names if name != "delay"]
    rng = random.Random(f"hazards {cluster.seed}")
    kinds = [name for name in names if rng.random() < KIND_SHARE] or [_one_of(names, rng)] if names else []
    hazards = [_random_hazard(cluster, name, rng) for name in [*kinds, *known_names(beyond, "beyond")]]
    hazards += [hazard for hazard in own if rng.random() < OWN_SHARE] or ([] if hazards else own)
    lies = Plan()
    if requires_lies or (cluster.tolerance.liars and within is None and rng.random() < BYZANTINE_SHARE):
        lies = _random_lies(cluster, until_ns, rng, uses_most_liars=requires_lies)
    if not hazards:
        return lies
    plan = lies + draw(cluster, hazards, until_ns, cluster.seed, beyond)
    if not plan and (names or beyond):
        plan = _redrawn(cluster, until_ns, names, beyond, rng)
    if not plan and (selecting := [hazard for hazard in own if hazard._selects]):
        plan = draw(cluster, hurried(selecting, until_ns - cluster._view.now_ns), until_ns, cluster.seed)
    return plan


def _one_of(values: Sequence[_T], rng: random.Random) -> _T:
    return values[int(rng.random() * len(values))]  # unlike choice(), stable across Python versions


def _random_hazard(cluster: Cluster, name: str, rng: random.Random) -> Hazard:
    """Draw the rate of a kind of fault, its length, and the role that it hits, if any."""
    mean_gap = _one_of(MEAN_GAPS, rng)
    length: Any = Exponential(_one_of(MEAN_LENGTHS, rng))
    roles = cluster._declared_roles if cluster._view.python_nodes() else cluster._roles
    role = None if name in MULTI_NODE else _one_of((None, *roles), rng)
    if cluster._has_long_faults and rng.random() < LONG_SHARE:
        mean_gap, length = LONG_MEAN_GAP, LONG_FAULT
    return Hazard(MILD.get(name, name), Exponential(mean_gap), _fault_length(cluster, length), role=role)


def _fault_length(cluster: Cluster, default: Any) -> Any:
    """Return the length of faults that the fault model prescribes, or else ``default``."""
    prescribed = vars(cluster.tolerance).get("lasts")
    return default if prescribed is None else prescribed


def _random_lies(cluster: Cluster, until_ns: int, rng: random.Random, *, uses_most_liars: bool) -> Plan:
    """Draw the Byzantine nodes of one group, and the times at which they lie."""
    groups = [group for group in cluster._fault_models() if group.liars]
    nodes = _one_of(groups, rng).nodes if groups else cluster.nodes
    max_count = (len(nodes) - 1) // 3  # fewer than a third
    count = max_count if uses_most_liars else int(rng.random() * (max_count + 1))
    liars = sorted(nodes, key=lambda _: rng.random())[:count]
    if not liars:
        return Plan()
    honest, lying = _one_of(MEAN_HONEST_TIMES, rng), _one_of(MEAN_LYING_TIMES, rng)
    hazard = Hazard("lie", Exponential(honest), Exponential(lying), "each")
    return draw_plan(cluster, [hazard], cluster._view.now_ns, until_ns, liars, None, (), cluster.seed)


def _redrawn(cluster: Cluster, until_ns: int, names: Sequence[str], beyond: Sequence[str], rng: random.Random) -> Plan:
    """Draw one kind of fault at a time, at a rate that suits the length of the run, until a plan has a fault."""
    gap = Exponential(units.seconds(max((until_ns - cluster._view.now_ns) // REDRAWN_FAULTS, 1)))
    for _ in range(REDRAWS):
        name = _one_of([*names, *beyond], rng)
        hazard, seed = Hazard(MILD.get(name, name), gap, _fault_length(cluster, gap)), int(rng.random() * 2**32)
        if plan := draw(cluster, [hazard], until_ns, seed, beyond):
            break
    return plan


def targeted(hazards: Sequence[Hazard]) -> list[Hazard]:
    """Return the hazards that name nodes or a role. All strategies inject these."""
    return [hazard for hazard in hazards if hazard.role or hazard._selects]


def has_free_rate(hazard: Hazard) -> bool:
    """Return whether a search may choose the times of a hazard: it names its targets, and has the default rate."""
    return bool(targeted([hazard])) and isinstance(hazard.every, tuple) and hazard.every == Hazard.every


def hurried(hazards: Sequence[Hazard], length_ns: int) -> list[Hazard]:
    """Return the hazards, with several faults in a run of this length for those whose rate is free."""
    every = 0, units.seconds(max(length_ns // MIN_HURRIED_GAPS, 2))
    return [replace(hazard, every=every) if has_free_rate(hazard) else hazard for hazard in hazards]


def random_variations(
    cluster: Cluster,
    strategy: str = "random",
    hazards: Iterable[str | Hazard] = (),
    *,
    is_lossy: bool = False,
) -> dict[str, int]:
    """Return some variations that the fault model allows, with their seeds. Switching one off changes no other."""
    allowed = variations_of(cluster)
    if allowed == OF_DISKS and all(kinds_of(hazard).isdisjoint(CRASHES) for hazard in hazards):
        return {}  # they matter only in a crash
    for owner in (cluster, *cluster._named_parts().values()):
        allowed = tuple(allowed_variations(owner.tolerance, allowed))
    if (has_instant := cluster._keeps_instant_syncs()) and not write_back_parts(cluster):
        allowed = tuple(name for name in allowed if name != SLOW_SYNCS)
    found = {name: 0 for name in allowed if random.Random(f"{name} {cluster.seed}").random() < VARIED_SHARE}
    if SLOW_SYNCS in found:  # the rounds of "untimed" wait for each sync
        rng = random.Random(f"sync time {cluster.seed}")
        shortest = SYNC_TIMES.index(min(SYNC_TIMES))
        found[SLOW_SYNCS] = shortest if strategy == "untimed" else _one_of(range(SLOW_SYNC_TIMES), rng)
    if SLOW_SYNCS in found or (not set(allowed).isdisjoint(OF_DISKS) and has_sync_time(cluster)):
        found[ORDERED_OUTPUTS] = 0
    if variations_of(cluster) == OF_DISKS and _splits_sends(cluster, is_lossy):
        found[PARTIAL_SENDS] = 0
    if has_instant and SLOW_SYNCS in found:
        found[WRITE_BACK] = found.pop(SLOW_SYNCS)
    return found


def _splits_sends(cluster: Cluster, is_lossy: bool) -> bool:
    """Return whether a crash may fall between two sends in the run of a cluster's seed."""
    owners, is_named = (cluster, *cluster._named_parts().values()), PARTIAL_SENDS in named_variations(cluster)
    if not (is_named or all(allowed_variations(owner.tolerance, [PARTIAL_SENDS]) for owner in owners)):
        return False
    share = VARIED_SHARE if is_named else LOSSY_SENDS_SHARE if is_lossy else SENDS_SHARE
    return random.Random(f"sends {cluster.seed}").random() < share


def draw(cluster: Cluster, hazards: list[Hazard], until_ns: int, seed: int, beyond: Sequence[str] = ()) -> Plan:
    """Return random faults from now until ``until_ns``."""
    start, ends = cluster._view.now_ns, cluster._link_ends()
    if groups := [group._replace(hazards=(*group.hazards, *beyond)) for group in cluster._fault_models()]:
        limits, rng = Limits(cluster, groups), random.Random(f"groups {seed}")
        return limits.plan(
            [one for hazard in hazards for one in _selected(limits, hazard, rng)], start, until_ns, (), seed
        )
    model = cluster.tolerance
    most_down = cast("int", model._most_down(len(cluster.nodes)))
    hazards = [with_ranked_role(cluster, one) if one.role and _listed(one, model.hazards) else one for one in hazards]
    if ends == cluster.nodes:
        return draw_plan(cluster, hazards, start, until_ns, ends, most_down, (), seed)
    plan = Plan()
    for of_links, nodes in (False, cluster.nodes), (True, ends):
        if some := [it for it in hazards if (it.strike in MULTI_NODE) == of_links]:
            plan += draw_plan(cluster, some, start, until_ns, nodes, most_down, (), seed ^ of_links << 63)
    return plan


def _listed(hazard: Hazard, model: Iterable[str | Hazard]) -> Hazard | None:
    """Return the entry of a fault model that is this hazard, perhaps with another rate; None for a drawn one."""
    for own in (own for own in model if isinstance(own, Hazard) and own.strike == hazard.strike):
        if own._options() | ({"every": hazard.every} if has_free_rate(own) else {}) == hazard._options():
            return own
    return None


def _selected(limits: Limits, hazard: Hazard, rng: random.Random) -> Iterator[tuple[Hazard, list[str], Selection]]:
    """Yield a hazard with nodes that it may hit, and the selection among them that the fault model permits."""
    cluster, kinds = limits.cluster, kinds_of(hazard)
    own = _listed(hazard, (entry for group in limits.groups for entry in group.hazards))
    if own and targeted([own]):
        yield hazard, nodes_in(exposed(limits.groups, own)), limits.selection(hazard)
        return
    if cluster._named_parts():
        aimed = list(_aimed(cluster, hazard, list(limits.groups), rng))
    else:
        aimed = [(hazard, cluster.nodes if kinds.isdisjoint(MULTI_NODE) else cluster._link_ends())]
    for one, nodes in aimed:
        selection, fewest = limits.selection(one), 0
        for kind in () if own else kinds:
            if not all(kind in group.hazards for group in limits.groups):
                selection &= limits.permitted(kind)
                fewest = MIN_NODES.get(kind, 2) if kind in MULTI_NODE and kind not in STORMS else 0
        if not fewest or sum(selection.covers(node, None) for node in nodes) >= fewest:
            yield one, nodes, selection


def _aimed(
    cluster: Cluster, hazard: Hazard, groups: list[FaultGroup], rng: random.Random
) -> Iterator[tuple[Hazard, list[str]]]:
    """Yield a hazard for each of some groups that tolerate it, or once for all of them and the links between them."""
    groups, kinds, hazard = exposed(groups, hazard), kinds_of(hazard), with_full_role(cluster, hazard)
    fewest = max((MIN_NODES.get(kind, 2) for kind in kinds if kind in MULTI_NODE), default=1)
    if with_role := [group for group in groups if hazard.role in group.roles]:
        chosen = with_role
    else:
        if hazard.role in cluster._roles:  # its group does not tolerate the hazard
            hazard = replace(hazard, role=None)
        large = [group for group in groups if len(group.nodes) >= (3 if hazard.scope == "third" else fewest)]
        chosen = [group for group in large if rng.random() < GROUP_SHARE]
        if any(group.lasts is not None for group in groups):
            chosen = chosen or large
        elif len(nodes := nodes_in(groups)) >= fewest and (
            not chosen or (fewest > 1 and rng.random() < SPANNING_SHARE)
        ):
            yield hazard, nodes
            return
    for group in chosen:
        has_own_length = group.lasts is None or hazard in group.hazards
        yield hazard if has_own_length else replace(hazard, lasts=group.lasts), group.nodes


def known_names(names: Sequence[str], parameter: str, known: Sequence[str] = tuple(NAMED_HAZARDS)) -> list[str]:
    """Return a list of names of hazards, all of which must be in ``known``."""
    if isinstance(names, str) or not isinstance(names, Iterable):
        raise ParameterTypeError(parameter, names, "a list of hazard names")
    names = list(names)
    for name in names:
        if name not in known:
            allowed = ", ".join(known) or "no hazard, since the protocol's fault model is empty"
            raise ParameterError(parameter, name, allowed)
    return names
