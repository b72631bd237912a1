"""Groups of nodes that have fault models of their own, within that of their cluster."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from typing import TYPE_CHECKING, Any, NamedTuple

from ... import units
from ...errors import ParameterError
from .disk_errors import refuse_disk_errors
from .injection import Hazard
from .plan import Plan, from_core
from .selection import OTHERS, Resolver, Selection, Target
from .tolerance import ALL, CRASHES, EVERY_HAZARD, checked_budgets

if TYPE_CHECKING:
    from ..base import Cluster

__all__ = ["Budget", "FaultGroup", "Limits", "budgets_of", "exposed", "kinds_of", "nodes_in", "whole"]

MIN_NODES = {"ring": 4, "bridge": 3}
"""The minimum cluster size for the partition shapes that need more than two nodes."""

STORMS = ("lossy", "duplicates", "corrupt", "delay")
"""The hazards that disturb messages on links that stay connected."""

MULTI_NODE = ("partition", "cut", "oneway_cut", *STORMS, "ring", "bridge")
"""The hazards that affect several nodes, and therefore cannot target a role."""

STOPS = (*CRASHES, "wipe", "pause")
"""The hazards that ``most_down`` limits."""

_OF_WEATHER = {"loss": "lossy", "duplicate": "duplicates", "corrupt": "corrupt", "delay": "delay"}


class Budget(NamedTuple):
    """The maximum number of nodes that are down at once, of those of ``scope`` that the selectors choose."""

    most: int
    scope: tuple[str, ...]
    nodes: tuple[str, ...] | None = None
    spare: tuple[str, ...] | None = None
    is_default: bool = False
    """Whether the user has not stated this budget of a nemesis. Independent hazards and single faults ignore it."""


class FaultGroup(NamedTuple):
    """Nodes that share a fault model. A cluster has no groups, or each of its ``nodes`` is in exactly one."""

    nodes: list[str]
    roles: tuple[str, ...]
    """The roles that only these nodes can have."""
    hazards: tuple[str | Hazard, ...]
    most_down: int
    """An upper bound of the nodes that are down at once. In ``present_groups`` it is the least budget."""
    liars: bool = False
    lasts: Any = None
    is_declared: bool = True
    """False if the nodes have no fault model. Swarms then spare them, and ``nemesis`` does not."""
    budgets: tuple[Budget, ...] = ()
    """The budgets in which these nodes may count. Groups can share one."""


def budgets_of(most_down: Any, nodes: Sequence[str], prefix: str = "") -> tuple[Budget, ...]:
    """Return the budgets that ``most_down`` gives to these nodes, whose selectors begin with ``prefix``."""
    if not isinstance(most_down, Mapping):
        most = max(len(nodes) - 1, 0) // 2 if most_down is None else units.count(most_down, "most_down", least=0)
        return (Budget(most, tuple(nodes)),)
    given = checked_budgets(most_down)
    found = [
        Budget(most, tuple(nodes), tuple(prefix + name for name in ([key] if isinstance(key, str) else key)))
        for key, most in given.items()
        if key != OTHERS
    ]
    named = tuple(name for budget in found for name in budget.nodes or ())
    return (*found, Budget(given[OTHERS], tuple(nodes), spare=named)) if OTHERS in given else tuple(found)


def is_selective(hazards: Iterable[str | Hazard], most_down: Any) -> bool:
    """Return whether hazards or budgets are given by selector."""
    is_budgeted = most_down is not None and isinstance(most_down, Mapping)
    return is_budgeted or any(isinstance(hazard, Hazard) and (hazard._selects or hazard._is_free) for hazard in hazards)


def whole(cluster: Cluster) -> FaultGroup:
    """Return the group of all nodes of a cluster that has no parts."""
    model, nodes = cluster.tolerance, cluster.nodes
    budgets = budgets_of(model._most_down(len(nodes)), nodes)
    return FaultGroup(nodes, (), tuple(model.hazards), len(nodes), model.liars, budgets=budgets)


def present_groups(cluster: Cluster) -> list[FaultGroup]:
    """Return the groups of nodes that now have the same hazards and budgets; none if all nodes are alike."""
    return list(Limits(cluster, models).split()) if (models := cluster._fault_models()) else []


def free_kinds(hazards: Sequence[str | Hazard]) -> list[str]:
    """Return the kinds that may hit some nodes at any moment and for any time."""
    names = [hazard for hazard in hazards if isinstance(hazard, str)]
    free = (str(hazard.strike) for hazard in hazards if isinstance(hazard, Hazard) and hazard._is_free)
    return [*names, *dict.fromkeys(kind for kind in free if kind not in names)]


def only_on_request(cluster: Cluster) -> set[str]:
    """Return the hazards of ``"all"`` that swarms inject only on request, since programs get errors from them."""
    has_all = cluster._has_files and set(EVERY_HAZARD) <= set(free_kinds(cluster.tolerance.hazards))
    return {"disk_full"} if has_all else set()


def kinds_of(hazard: str | Hazard) -> set[str]:
    """Return the names of the hazards that a fault model needs in order to allow this one."""
    strike = hazard if isinstance(hazard, str) else Hazard.of(hazard).strike
    if not isinstance(strike, Mapping):
        return {str(strike)}
    match strike:
        case {"storm": Mapping() as weather} | {"weather": Mapping() as weather}:
            return {name for effect, name in _OF_WEATHER.items() if weather.get(effect)}
        case {"crash": {"torn": torn}} if torn:
            return {"torn_crash"}
        case {"cut": {"oneway": True}}:
            return {"oneway_cut"}
    return {"disk_lies" if kind == "disk_lie" else kind for kind in strike}


def exposed(groups: Sequence[FaultGroup], hazard: Hazard) -> list[FaultGroup]:
    """Return the groups that list this very hazard, or else those that allow its kind."""
    kinds = kinds_of(hazard)
    owners = [group for group in groups if hazard in group.hazards]
    return owners or [group for group in groups if kinds <= {*free_kinds(group.hazards), *["lie"] * group.liars}]


def nodes_in(groups: Sequence[FaultGroup]) -> list[str]:
    """Return the nodes of all these groups."""
    return [node for group in groups for node in group.nodes]


def with_full_role(cluster: Cluster, hazard: Hazard) -> Hazard:
    """Return a hazard whose role has the name of its part, in a system."""
    names = [] if hazard.role is None else cluster._nodes_named([hazard.role])
    return replace(hazard, role=names[0]) if len(names) == 1 else hazard


def with_ranked_role(cluster: Cluster, hazard: Hazard) -> Hazard:
    """Return a hazard whose role has a rank, which ``draw_plan`` draws, if several nodes may have it."""
    resolver = Resolver(cluster)
    if (
        hazard.role is None
        or hazard.role == "leader"
        or not _hits_one_node(hazard)
        or not resolver.find(hazard.role)[1]
    ):
        return hazard
    return replace(hazard, role=str(Target(hazard.role, resolver.rank_format(hazard.role, by_term=True))))


def _hits_one_node(hazard: Hazard) -> bool:
    return hazard.scope == "any" and kinds_of(hazard).isdisjoint(MULTI_NODE)


class Limits:
    """The fault model of a cluster with its selectors resolved. It is valid only until the cluster runs.

    ``groups`` has one group for each part, or one for all nodes. ``budgets`` replace those of the groups. ``origin``
    precedes the names of parameters in errors.
    """

    def __init__(
        self,
        cluster: Cluster,
        groups: Sequence[FaultGroup] = (),
        budgets: Sequence[Budget] = (),
        origin: str = "tolerance.",
    ) -> None:
        self.cluster, self.resolver, self._origin = cluster, Resolver(cluster), origin
        self.groups = groups or cluster._fault_models() or [whole(cluster)]
        self._budgets = budgets or list(dict.fromkeys(budget for group in self.groups for budget in group.budgets))
        self._selections: dict[object, Selection] = {}
        self._own = [[hazard for hazard in group.hazards if isinstance(hazard, Hazard)] for group in self.groups]
        for hazard in (hazard for some in self._own for hazard in some):  # so that every run rejects unknown selectors
            self._select("hazards", vars(hazard).get("nodes"), vars(hazard).get("spare"))

    @cached_property
    def budgets(self) -> list[tuple[Selection, int]]:
        """The nodes of each budget, and the most of them that are down at once."""
        return [
            (Selection.of(scope) & self._select("most_down", nodes, spare), most)
            for most, scope, nodes, spare, _ in self._budgets
        ]

    def _select(self, parameter: str, nodes: Any, spare: Any, role: str | None = None) -> Selection:
        if (key := (nodes, spare, role)) not in self._selections:
            found = ~self.resolver.select(spare or (), self._origin + parameter)
            for names in filter(None, (nodes, role and [role])):
                found &= self.resolver.select(names, self._origin + parameter)
            self._selections[key] = found
        return self._selections[key]

    def selection(self, hazard: Hazard) -> Selection:
        """Return the nodes that a hazard selects. For faults of links, the roles count as they are now."""
        found = self._select("hazards", vars(hazard).get("nodes"), vars(hazard).get("spare"), hazard.role)
        if hazard.role or not found.roles or (hazard.scope != "third" and kinds_of(hazard).isdisjoint(MULTI_NODE)):
            return found
        held = {self.resolver.local(role) for role in self.resolver.present.values() if role}
        if vacant := sorted(role for role in found.roles if self.resolver.local(role) not in held):
            allowed = f"nodes, or a role that some have from the start, since {hazard.strike!r} hits several nodes"
            raise ParameterError(self._origin + "hazards", vacant[0], allowed)
        return Selection.of(self.selected_now(found))

    def selected_now(self, selection: Selection) -> list[str]:
        """Return the nodes that are selected in their present roles."""
        roles = self.resolver.present if selection.roles else {}
        return [node for node in nodes_in(self.groups) if selection.covers(node, roles.get(node))]

    def permitted(self, kind: str, *, with_own: bool = False) -> Selection:
        """Return the nodes that a kind may hit at any time. ``with_own`` adds hazards with their own parameters."""
        found = []
        for group, hazards in zip(self.groups, self._own, strict=True):
            if kind in group.hazards or (kind == "lie" and group.liars):
                found.append(Selection.of(group.nodes))
                continue
            some = [
                own for own in hazards if (kind in kinds_of(own) if with_own else own.strike == kind and own._is_free)
            ]
            found += [Selection.of(group.nodes) & self.selection(own) for own in some]
        return Selection.union(found)

    # -- questions ------------------------------------------------------------------------------------

    def kinds_at(self, node: str) -> set[str]:
        """Return the kinds of faults that may hit a node in its present role."""
        kinds = {"lie"}.union(*(kinds_of(hazard) for group in self.groups for hazard in group.hazards))
        kinds.difference_update(() if self.may_be_down([node]) else STOPS)
        return {kind for kind in kinds if node in self.selected_now(self.permitted(kind, with_own=True))}

    def may_be_down(self, nodes: Iterable[str]) -> bool:
        """Return whether the budgets let these nodes, in their present roles, go down together."""
        down = set(nodes)
        return all(len(down.intersection(self.selected_now(selection))) <= most for selection, most in self.budgets)

    def is_everywhere(self, kind: str) -> bool:
        """Return whether a kind may hit every node at any time, in each role that it is known to take."""
        if all(kind in group.hazards for group in self.groups):
            return True
        selection, resolver = self.permitted(kind), self.resolver
        if len(self.selected_now(selection)) < len(nodes_in(self.groups)):
            return False
        for group in self.groups if selection.roles else ():
            known = selection.roles.union(self.cluster._declared_roles)
            are_peers = len({resolver.present[node] for node in group.nodes}) == 1  # some will take other roles
            for node in group.nodes:
                if not all(
                    selection.covers(node, role)
                    for role in [*resolver.possible_roles(node, known), *[None] * are_peers]
                ):
                    return False
        return True

    def split(self) -> Iterator[FaultGroup]:
        """Yield groups whose nodes have the same hazards and budgets in their present roles."""
        budgets = [(set(self.selected_now(selection)), most) for selection, most in self.budgets]
        for group in self.groups:
            hit = {
                index: set(self.selected_now(self.selection(hazard)))
                for index, hazard in enumerate(group.hazards)
                if isinstance(hazard, Hazard) and hazard._selects
            }
            alike: dict[tuple[bool, ...], list[str]] = {}
            for node in group.nodes:
                key = tuple(node in some for some in (*hit.values(), *(some for some, _ in budgets)))
                alike.setdefault(key, []).append(node)
            for nodes in alike.values():
                hazards = [hazard for index, hazard in enumerate(group.hazards) if nodes[0] in hit.get(index, nodes)]
                own = [hazard for hazard in hazards if isinstance(hazard, Hazard) and not hazard._is_free]
                most_down = min((most for some, most in budgets if nodes[0] in some), default=len(nodes))
                yield group._replace(nodes=nodes, hazards=(*free_kinds(hazards), *own), most_down=most_down)

    # -- the targets of plans -------------------------------------------------------------------------

    def targets(
        self, selection: Selection, nodes: Iterable[str], hazard: Hazard | str, *, by_node: bool = False
    ) -> dict[Target, tuple[int, ...]]:
        """Return targets that reach the selected nodes, each with the indices of the budgets in which it counts.

        A target counts in the same budgets whichever node it hits, so that a plan keeps them when roles change.
        With ``by_node``, each can hit only one node.
        """
        budgets = [] if kinds_of(hazard).isdisjoint(STOPS) else self.budgets
        roles = selection.roles.union(*(some.roles for some, _ in budgets))
        is_independent = isinstance(hazard, Hazard) and hazard.scope == "each"
        has_room = [budget.most or (is_independent and budget.is_default) for budget in self._budgets]

        def counted(node: str, role: str | None) -> tuple[int, ...] | None:
            indices = tuple(index for index, (some, _) in enumerate(budgets) if some.covers(node, role))
            return indices if selection.covers(node, role) and all(has_room[index] for index in indices) else None

        found: dict[Target, tuple[int, ...]] = {}
        in_role: dict[tuple[str, tuple[int, ...], str], list[str]] = {}
        for node in nodes:
            usual = counted(node, None)
            special = {role: counted(node, role) for role in self.resolver.possible_roles(node, roles)}
            special = {role: indices for role, indices in special.items() if indices != usual}
            if usual is not None:
                found[Target(node, excluded=tuple(special))] = usual
            for role, indices in special.items():
                if indices is not None:
                    in_role.setdefault((role, indices, node if by_node else ""), []).append(node)
        by_term = isinstance(hazard, Hazard) and hazard.role is not None
        for (role, indices, _), some in in_role.items():
            rank = self.resolver.rank_format(role, by_term=by_term) if role in selection.roles else "{}"
            found |= dict.fromkeys(self._in_role(role, rank, some, by_node=by_node), indices)
        if roles:
            self._require_readable(found)
        return found

    def _in_role(self, role: str, rank: str, nodes: list[str], *, by_node: bool) -> list[Target]:
        """Return a target for each of the nodes that may have a role at once. ``rank`` formats its number."""
        is_all = not by_node and any(nodes == group.nodes for group in self.groups)
        among = () if is_all and (rank or role in self.cluster._roles) else tuple(nodes)
        return [Target(role, rank.format(index), among) for index in range(len(nodes))]

    def _require_readable(self, targets: Iterable[Target]) -> None:
        """Refuse targets whose text in a plan would be read as another target."""
        for target in targets:
            if any(target[1:]) and Target.parse(str(target)) != target:
                allowed = "names of nodes and roles without ', ', ' #', ' among ' and ' except '"
                raise ParameterError(self._origin + "hazards", str(target), allowed)

    def budgets_at(self, name: str) -> list[int]:
        """Return the indices of all budgets in which a target of a plan may count."""
        nodes, possible = nodes_in(self.groups), self.resolver.possible_roles
        known = {*nodes, *(node for budget in self._budgets for node in budget.scope)}
        target = Target(name) if name in known else Target.parse(name)
        cases: list[tuple[str, str | None]]
        if target.name in known:
            roles = {role for some, _ in self.budgets for role in some.roles}.difference(target.excluded)
            cases = [(target.name, role) for role in (None, *possible(target.name, roles))]
        else:
            cases = [(node, role) for node in target.among or nodes for role in possible(node, [target.name])]
        return [index for index, (some, _) in enumerate(self.budgets) if any(some.covers(*case) for case in cases)]

    def _by_budget(self, names: Iterable[str]) -> list[list[str]]:
        counted = {name: self.budgets_at(name) for name in names}
        return [[name for name in counted if index in counted[name]] for index in range(len(self.budgets))]

    def shrinking_groups(self, plan: Plan) -> list[list[str]]:
        """Return the sets of a plan's targets to which shrinking must add no kind of fault and no overlap."""
        return [*self._by_budget(plan.nodes), *([name] for name in plan.nodes)]

    def for_nemesis(self, hazard: Hazard, named: list[str] | None) -> tuple[Hazard, list[str], Selection]:
        """Return the nodes that a hazard of ``nemesis`` may hit. Nodes, roles and zones that the user names are hit."""
        nodes, selection = nodes_in(self.groups), self.selection(hazard)
        if named is not None and (hazard.role is None or not self.cluster._named_parts()):
            return hazard, named, selection
        if hazard._selects or hazard.role or hazard.scope in ("zone", "each_zone"):
            return hazard, nodes, selection
        for kind in kinds_of(hazard):
            selection &= self.permitted(kind, with_own=True)
        if not selection.roles and not self.selected_now(selection):
            return hazard, nodes, Selection.of(nodes)
        undeclared = nodes_in([group for group in self.groups if not group.is_declared])
        return hazard, nodes, Selection.union([selection, Selection.of(undeclared)])

    def plan(
        self,
        aimed: Sequence[tuple[Hazard, list[str], Selection]],
        start_ns: int,
        until_ns: int,
        zones: Sequence[Sequence[str]],
        seed: int,
        *,
        overlaps: bool = False,
    ) -> Plan:
        """Return a random plan within the budgets. Each hazard hits those of its nodes that are selected."""
        cluster, hazards, targets = self.cluster, [], []
        for hazard, nodes, selection in aimed:
            if hazard.role and not _hits_one_node(hazard):
                raise ParameterError("role", hazard.role, "a role only for faults that hit one node at a time")
            if hazard.scope in ("any", "each"):
                some = list(map(str, self.targets(selection, nodes, hazard, by_node=hazard.scope == "each")))
            else:
                some = [node for node in nodes if selection.covers(node, self.resolver.present.get(node))]
            if some:
                hazards.append(replace(hazard, role=None) if hazard.role else hazard)
                targets.append(some)
        nodes = list(dict.fromkeys([*cluster.nodes, *(node for _, some, _ in aimed for node in some)]))
        names = list(dict.fromkeys(name for some in (nodes, *targets) for name in some))
        counted = zip(self._by_budget(names), self._budgets, strict=True)
        budgets = [(some, budget.most, not budget.is_default) for some, budget in counted]
        limits = {"targets": targets, "budgets": budgets, "names": names if names != nodes else None}
        zones = list(map(cluster._nodes_named, zones))
        return draw_plan(
            cluster, hazards, start_ns, until_ns, nodes, len(names), zones, seed, overlaps=overlaps, **limits
        )


def has_selective_model(cluster: Cluster) -> bool:
    """Return whether the fault model of a cluster, or of one of its parts, has selectors."""
    models = (part.tolerance for part in (cluster, *cluster._named_parts().values()))
    return any(is_selective(model.hazards, model.most_down) for model in models)


def shrinking_groups(cluster: Cluster, plan: Plan) -> list[list[str]]:
    """Return the groups of targets that keep a shrunk plan within the cluster's fault model."""
    return Limits(cluster).shrinking_groups(plan) if has_selective_model(cluster) else []


def draw_plan(
    cluster: Cluster,
    hazards: Iterable[str | Hazard],
    start_ns: int,
    until_ns: int,
    nodes: Sequence[str],
    most_down: int | None,
    zones: Sequence[Sequence[str]],
    seed: int,
    *,
    overlaps: bool = False,
    **groups: Any,
) -> Plan:
    """Generate a random fault plan, without scheduling it.

    With ``overlaps``, each repair ends only its own fault, and independent hazards have only the stated limits.
    """
    given = [Hazard.of(hazard).to_data() for hazard in hazards]
    cluster._check_faults(hazard["strike"] for hazard in given)  # the plan may have none by chance
    refuse_disk_errors(() if cluster._has_files else (hazard["strike"] for hazard in given))
    data: dict[str, Any] = {
        "hazards": given,
        "most_down": None if most_down is None else units.count(most_down, "most_down", least=0),
        "zones": list(map(list, zones)),
        "from": start_ns,
        "until": until_ns,
    }
    with units.called("", "nemesis"):
        plan = cluster._planner().plan(data, seed, list(nodes), overlaps=overlaps, **groups)
    for _, fault in plan if any(" #{}" in hazard.get("role", "") for hazard in data["hazards"]) else ():
        if "whoever" in fault:  # the placeholder is a random node, and the same in a fault and its repair
            aimed = fault["whoever"]
            aimed["role"] = aimed["role"].replace(" #{}", f" #{nodes.index(aimed['stand_in'])}")
    return Plan((units.seconds(at_ns), from_core(fault)) for at_ns, fault in plan)


def nemesis_plan(
    cluster: Cluster,
    hazards: Sequence[Hazard],
    span_ns: tuple[int, int],
    nodes: list[str] | None,
    most_down: Any,
    zones: Sequence[Sequence[str]],
    seed: int,
) -> Plan:
    """Return the plan for the arguments of ``nemesis``."""
    groups, has_selectors = cluster._fault_models(), is_selective(hazards, most_down)
    named = None if nodes is None else cluster._nodes_named(nodes)
    scope = cluster.nodes if named is None else named
    stated = _stated_limits(cluster) if most_down is None else {}
    if not groups and not has_selectors:
        ranked = [with_ranked_role(cluster, hazard) for hazard in hazards]
        of_model = [(list(some), most, True) for some, most in stated.items()]
        return draw_plan(cluster, ranked, *span_ns, scope, most_down, zones, seed, overlaps=True, budgets=of_model)
    if most_down is not None:
        budgets = list(budgets_of(most_down, [*cluster.nodes, *scope]))
    else:
        found = dict.fromkeys(budget for group in groups for budget in group.budgets)
        budgets = [budget._replace(is_default=budget.scope not in stated) for budget in found]
        if not groups:
            budgets = [budget._replace(most=budget.most or 1, is_default=True) for budget in budgets_of(None, scope)]
            budgets += [Budget(most, some) for some, most in stated.items()]
    limits = Limits(cluster, groups or [FaultGroup(cluster.nodes, (), (), 0)], budgets, origin="")
    aimed = [limits.for_nemesis(with_full_role(cluster, hazard), named) for hazard in hazards]
    plan = limits.plan(aimed, *span_ns, zones, seed, overlaps=True)
    if has_selectors or has_selective_model(cluster):
        plan._groups = limits.shrinking_groups(plan)
    return plan


def _stated_limits(cluster: Cluster) -> dict[tuple[str, ...], Any]:
    """Return the ``most_down`` that the user has given to the fault model of a cluster or of a part, by its nodes."""
    parts = [(cluster._nodes_named([name]), part) for name, part in cluster._named_parts().items()]
    models = ((nodes, vars(owner).get("tolerance")) for nodes, owner in [(cluster.nodes, cluster), *parts])
    return {tuple(nodes): own.most_down for nodes, own in models if own and own.most_down not in (None, ALL)}
