"""Service while a fault lasts, for ``Tolerance(serves_despite=)``: the idea of TigerBeetle's liveness mode.

A lasting fault is an entry of the plan without a repair. It must hit a healthy cluster, since a correct system may
depend on one node while it starts, or after other faults: that node may be the last in-sync replica. The run itself
tests this condition, so it also holds for every plan that shrinking tries.
"""

from __future__ import annotations

import math
import random
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from ... import units
from ...cluster import Cluster
from ...cluster.faults.groups import present_groups
from ...cluster.faults.plan import Plan, _ns, named
from ...cluster.faults.selection import OTHERS, Resolver, Target
from ...errors import ParameterError
from ..services.clients import Rerun, latest_workloads, sent_since
from ..services.doubts import Doubts, unchecked_guarantee
from ..services.own_requests import declared
from ..services.probing import Probes
from ..stories.fault_texts import fault_text
from .lasting_faults import SPLITS, faults_of, kind_of, victims_of
from .recovery import require_own_service

__all__ = ["draw_lasting", "require_service_despite", "with_lasting"]

SHARE = 0.25
"""The share of a swarm's runs that have a lasting fault."""

_DOWN = ("crash", "wipe", "pause")

_STATES = {"crash": "down", "pause": "paused", "isolate": "isolated"}

_CUTS = ("isolate", "partition", "cut", "ring", "bridge")


class Budget(NamedTuple):
    """The number of nodes that may fail for good, of some nodes and of those in some roles."""

    nodes: list[str]
    roles: list[str]
    most: int


class Guarantee(NamedTuple):
    """One entry of ``serves_despite``, of a part or of the whole cluster."""

    part: str
    kind: str
    budgets: list[Budget]

    def admits(self, cluster: Cluster, resolver: Resolver, faults: Sequence[Any]) -> bool:
        """Return whether faults are within the budgets now, whichever node of a role each of them hits."""

        def members(nodes: list[str], roles: list[str]) -> set[str]:
            return {node for node, role in resolver.present.items() if node in nodes or role in roles}

        groups = [(members(nodes, roles), most) for nodes, roles, most in self.budgets]
        selected = {node for nodes, _ in groups for node in nodes}
        covered = selected.union(role for budget in self.budgets for role in budget.roles)
        if (victims := victims_of(self.kind, faults, cluster.nodes, covered)) is None:
            return False
        targets = [members(*resolver.find(victim)) for victim in victims]
        return all(target and target <= selected for target in targets) and all(
            sum(not nodes.isdisjoint(target) for target in targets) <= most for nodes, most in groups
        )

    def draw(self, cluster: Cluster, resolver: Resolver, rng: random.Random) -> list[Any]:
        """Return faults that use up the budgets. Half of the time, one is aimed at the leader if that is allowed."""

        def holders(role: str) -> set[str]:
            return {node for node, held in resolver.present.items() if held and resolver.possible_roles(node, [role])}

        def may_count(name: str, budget: Budget) -> bool:
            if name in resolver.present:
                return name in budget.nodes or any(name in holders(role) for role in budget.roles)
            return name in budget.roles or not holders(name).isdisjoint(budget.nodes)

        nodes, size = {node for budget in self.budgets for node in budget.nodes}, len(resolver.present)
        names = [*sorted(nodes), *(role for budget in self.budgets for role in budget.roles * min(budget.most, size))]
        leaders = [role for role in cluster._roles if set() < holders(role) <= nodes][: rng.random() < 0.5]
        chosen: list[str] = []
        for name in leaders + sorted(names, key=lambda _: rng.random()):
            if all(
                sum(may_count(other, budget) for other in [*chosen, name]) <= budget.most for budget in self.budgets
            ):
                chosen.append(name)
        for index, name in enumerate(chosen):
            if name not in resolver.present and self.kind in SPLITS:  # the check tests whether it has the role by then
                chosen[index] = rng.choice(sorted(holders(name)) or cluster.nodes)
            elif name not in resolver.present:
                chosen[index] = str(Target(name, resolver.rank_format(name, by_term=False).format(rng.randrange(size))))
        return faults_of(self.kind, list(dict.fromkeys(chosen)) if self.kind in SPLITS else chosen, cluster.nodes, rng)


def _guarantees(cluster: Cluster, resolver: Resolver) -> list[Guarantee]:
    def budget(part: str, selectors: Sequence[str], most: int) -> Budget:
        names = [f"{part}.{name}" if part else name for name in selectors]
        selection = resolver.select(names, "tolerance.serves_despite")
        return Budget([node for node in cluster.nodes if selection.covers(node, None)], sorted(selection.roles), most)

    found = []
    for part, owner in {"": cluster, **cluster._named_parts()}.items():
        for kind, given in vars(owner.tolerance).get("serves_despite", {}).items():
            entries = given.items() if isinstance(given, Mapping) else [(owner.nodes, given)]
            budgets = [budget(part, names, most) for names, most in entries if names != (OTHERS,)]
            if isinstance(given, Mapping) and (OTHERS,) in given:
                nodes, _, most = budget(part, owner.nodes, given[OTHERS,])
                taken = {name for other in budgets for name in (*other.nodes, *other.roles)}
                budgets.append(Budget([node for node in nodes if not taken & {node, resolver.present[node]}], [], most))
            found.append(Guarantee(part, kind, budgets))
    return found


def _target(fault: Any) -> str:
    """Return the node or the role that a fault hits."""
    return Target.parse(named(fault)[0]).name


def _condition(hazard: str, faults: Sequence[Any], names: Sequence[str]) -> str:
    """Return the lasting faults as a clause that follows "while"."""
    if hazard not in _STATES:
        return f"this lasts: {', and '.join(map(fault_text, faults))}"
    targets = [name if name in names else f"a {name}" for name in map(_target, faults)]
    return f"{' and '.join(targets)} {'stays' if len(faults) == 1 else 'stay'} {_STATES[hazard]}"


def draw_lasting(cluster: Cluster, within: Sequence[str] | None) -> list[Any]:
    """Return the lasting faults of a cluster's seed. Most seeds have none."""
    # Multiples of the golden ratio leave no long gap, and follow no `seed % n` by which a cluster may vary.
    if cluster.seed * 0x9E3779B9 % 2**32 >= SHARE * 2**32:
        return []
    resolver, rng = Resolver(cluster), random.Random(f"lasting {cluster.seed}")
    allowed = [guarantee for guarantee in _guarantees(cluster, resolver) if within is None or guarantee.kind in within]
    return rng.choice(allowed).draw(cluster, resolver, rng) if allowed else []


def with_lasting(cluster: Cluster, faults: list[Any], others: Plan, until_ns: int) -> Plan:
    """Return a plan of lasting faults, and of those later ``others`` that neither end them nor exceed ``most_down``."""
    share = 0.2 + 0.5 * random.Random(f"lasting from {cluster.seed}").random()
    begin = units.seconds(cluster._view.now_ns + int(share * (until_ns - cluster._view.now_ns)))
    victims, most_down = {named(fault)[0] for fault in faults}, cluster.tolerance._most_down(len(cluster.nodes))
    has_room = isinstance(most_down, int) and most_down > len(faults) and not present_groups(cluster)
    spare = set(cluster.nodes) - victims if has_room and victims <= set(cluster.nodes) else set()
    own = kind_of(faults[0])
    excluded, kept, busy_until = ("lie", *(_CUTS if own in _CUTS else () if own in _DOWN else [own])), [], begin
    for part in others._as_parts():
        fault, end = part.faults[0][1][1], part.faults[-1][1][0]
        if part.time <= begin or len(part.faults) == 1 or kind_of(fault) in excluded:
            continue
        if kind_of(fault) in _DOWN:
            if part.time <= busy_until or named(fault)[0] not in spare:
                continue
            busy_until = end
        kept.append(part)
    return Plan([*((begin, fault) for fault in faults), *others._only(kept)])


def require_service_despite(
    cluster: Cluster,
    plan: Plan,
    criteria: Mapping[str, Any],
    run_to: Callable[[int], object],
    rerun: Rerun,
) -> bool:
    """Run to just before the final repair, and probe the cluster if the plan has lasting faults.

    Returns False if it has none or the result is inconclusive, and raises an error if the cluster does not serve.
    """
    episodes, healed, view = cluster._resolved_plan(plan).episodes, criteria["healed"], cluster._view
    lasting = [(begin, fault) for begin, end, fault in episodes if end == math.inf]
    if not lasting or (plan.schedule is not None and {"messages", "timers"} & set(plan.schedule.controls)):
        return False
    last, faults = lasting[-1][0], [fault for _, fault in lasting]
    is_first = not any(begin <= last and end != math.inf for begin, end, _ in episodes)
    if not is_first or _ns(lasting[0][0]) <= view.now_ns or _ns(plan._end) > healed:
        return False
    if not view.workloads() and not declared(cluster):
        allowed = "a cluster with requests to serve: set Tolerance(load=...) or Tolerance(requests=...)"
        raise ParameterError("tolerance.serves_despite", cluster, allowed)
    run_to(_ns(lasting[0][0]) - 1)
    resolver, parts = Resolver(cluster), cluster._named_parts()
    guarantee = next((one for one in _guarantees(cluster, resolver) if one.admits(cluster, resolver, faults)), None)
    if guarantee is None or not any(op.is_ok for op in sent_since(parts.get(guarantee.part, cluster), 0)):
        return False
    run_to(healed - 1)
    state = _condition(guarantee.kind, faults, view.names)
    part = guarantee.part if guarantee.part and parts[guarantee.part]._view.workloads() else next(iter(parts), "")
    workloads = latest_workloads(parts.get(part, cluster))
    probes = Probes(healed + 1, rerun, part if workloads else "", workloads, state)
    begin_ns = max(criteria["quiet"], healed + 1) if workloads else healed + 1
    if not probes.require_service(cluster, begin_ns):
        return False
    # Requests for a named node may rightly fail with it.
    may_probe = workloads and not cluster._forks_by_replay
    if may_probe and all(entry[:2] == (part, None) for entry in declared(cluster)):
        require_own_service(cluster, rerun, state, begin_ns)
    Doubts.current().checked[unchecked_guarantee(guarantee.part, guarantee.kind)] = True
    return True
