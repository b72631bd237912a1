"""The strategies of a swarm: the ways in which a run's faults, requests and deliveries are chosen."""

from __future__ import annotations

import random
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from ... import units
from ..._usercode.shared_lists import require_unshared
from ...cluster import Cluster
from ...cluster.faults.groups import STORMS, Limits, kinds_of
from ...cluster.faults.handler_crashes import HandlerSearch
from ...cluster.faults.injection import Hazard
from ...cluster.faults.plan import Plan
from ...cluster.faults.tolerance import CLOCKS, CRASHES, LOSSES
from ...cluster.faults.variations import PARTIAL_SENDS, PARTIAL_WRITES, require_own_variations
from ...cluster.network import Exponential
from ...errors import ParameterError
from ..services.own_requests import random_requests
from .adversary_limits import adversary_limits
from .handler_search import beside_adversary, beside_plan, with_first_crash
from .random_plans import MILD, draw, hurried, known_names, random_plan, random_variations, targeted, tolerated
from .run_lengths import Length, TimeScales, has_own_nodes

__all__ = ["STRATEGIES", "Attempt", "Draft", "Freedom", "attempt", "checked_strategies"]

STRATEGIES = ("random", "dense", "late", "triggered", "untimed")

CYCLE = (
    "random",
    "untimed",
    "late",
    "triggered",
    "untimed",
    "random",
    "late",
    "untimed",
    "triggered",
    "random",
    "dense",
)
"""The strategies of consecutive seeds. Its length is a prime, since clusters often vary with ``seed % n``."""

CYCLE_OF_OWN_NODES = (
    *("untimed", "triggered", "untimed", "dense", "untimed", "late", "untimed"),
    *("triggered", "untimed", "random", "untimed", "triggered", "random"),
)
"""The same for nodes in Python. Their events are costly, and adversaries find most bugs in the fewest events."""

SUBSTITUTES = {"untimed": "triggered", "late": "triggered", "triggered": "dense", "dense": "random"}
"""The strategy that takes the place of one which the fault model or the cluster does not allow."""

MIN_LENGTH = units.SECOND // 10
"""The shortest run in which an adversary acts, in nanoseconds."""

_OF_ADVERSARY = (*CRASHES, "pause", "isolate", "partition", "delay", "duplicates")


class Attempt(NamedTuple):
    """The input of one run. If there is an adversary, the run adds its decisions to the plan."""

    strategy: str
    plan: Plan
    adversary: Mapping[str, Any] | None = None
    until_ns: int = 0
    length: Length | None = None


class Draft(NamedTuple):
    """The choices for one run that are made in the same way for all clusters. Their harness completes the attempt."""

    cluster: Cluster
    strategy: str
    length: Length
    within: Sequence[str] | None
    beyond: Sequence[str]
    names: Sequence[str]  # the tolerated hazards that are given by name
    own: Sequence[Hazard]  # the others
    variations: dict[str, Any]
    splits_handlers: bool  # whether nodes may crash within their handlers
    may_aim: bool  # whether crashes may aim at file operations, whatever the strategy is

    def faults(self) -> Plan:
        """Draw the faults of the run in advance."""
        plan = _dense_plan(self.cluster, self.length, self.names, self.own) if self.strategy == "dense" else None
        return plan or random_plan(self.cluster, self.length.until_ns, self.within, self.beyond)

    def planned(self, faults: Plan) -> Attempt:
        """Return the attempt with exactly these faults, and random requests."""
        plan = Plan(faults, random_requests(self.cluster, self.length.until_ns), self.variations)
        return Attempt(self.strategy, plan, None, self.length.until_ns, self.length)

    def at_random(self) -> Attempt:
        """Return the attempt with faults that are drawn in advance."""
        if not self.splits_handlers:
            return self.planned(self.faults())
        faults, is_lossy = self.faults()._varied(self.variations), any(name in LOSSES for name in self.names)
        faults, search = beside_plan(self.cluster, faults, self.length.until_ns, self.own, is_lossy=is_lossy)
        return self._searching(self.planned(faults), search)

    def with_adversary(self) -> Attempt:
        """Return the attempt whose faults an adversary chooses during the run."""
        cluster, until_ns = self.cluster, self.length.until_ns
        adversary = _adversary(cluster, self.strategy, until_ns, self.names, targeted(self.own))
        adversary["steps"] = self.length.steps
        drawn = Attempt(self.strategy, Plan(variations=self.variations), adversary, until_ns, self.length)
        return self._searching(drawn, beside_adversary(cluster, adversary, self.own)) if self.splits_handlers else drawn

    def _searching(self, drawn: Attempt, search: HandlerSearch) -> Attempt:
        plan = with_first_crash(self.cluster, drawn.plan, self.length.until_ns, search)
        return drawn._replace(plan=plan, adversary={**(drawn.adversary or {}), "handlers": search})


class Freedom(NamedTuple):
    """The events of a cluster that a search may control without leaving a fault model."""

    messages: bool
    lossy: bool
    delays: bool
    timers: bool

    @classmethod
    def of(cls, cluster: Cluster, hazards: Sequence[str]) -> Freedom:
        """Return the freedom that these hazards give. It covers all nodes, so all groups must tolerate them."""
        if groups := cluster._fault_models():
            limits = Limits(cluster, groups)
            hazards = [name for name in hazards if name in (*LOSSES, *CLOCKS, "delay") and limits.is_everywhere(name)]
        lossy, delays = any(name in LOSSES for name in hazards), "delay" in hazards
        lossy |= cluster._has_lossy_network()
        messages = (lossy or delays) and cluster._harness.has_adversary and cluster._driver.can_schedule_messages
        messages = messages and not cluster._uses_tcp()  # a schedule would lose them for good
        return cls(messages, lossy, delays, messages and lossy and delays and set(CLOCKS) <= set(hazards))


def has_independent_requests(cluster: Cluster) -> bool:
    """Return whether each request of the workloads is valid without the earlier ones, unlike the release of a lock."""
    return not any(load["commands"] or load["mix"]["release"] for load in cluster._view.workloads())


def has_lasting_faults(cluster: Cluster) -> bool:
    """Return whether a cluster, or one of its parts, must serve requests while some fault lasts."""
    return any(vars(part.tolerance).get("serves_despite") for part in (cluster, *cluster._named_parts().values()))


def checked_strategies(strategies: Any) -> tuple[str, ...] | None:
    """Validate the argument ``strategies``."""
    if strategies is None:
        return None
    names = units.members(strategies, "strategies", "a list of names of strategies")
    if not names:
        raise ParameterError("strategies", strategies, f"some of {', '.join(STRATEGIES)}")
    return tuple(units.choice(name, "strategies", STRATEGIES) for name in names)


def attempt(
    cluster: Cluster,
    until_ns: int,
    within: Sequence[str] | None,
    beyond: Sequence[str],
    strategies: Sequence[str] | None,
    scales: TimeScales = TimeScales(),  # noqa: B008
) -> Attempt:
    """Choose the strategy and the length of a cluster's seed, and prepare its input."""
    _require_searchable(cluster)
    names, own = tolerated(cluster, within)
    harness = cluster._harness
    obstacles = harness.obstacles(until_ns, names, known_names(beyond, "beyond"), targeted(own))
    if strategies is None:
        strategy, may_aim = _default_strategy(cluster, obstacles)
    else:
        strategy, may_aim = _one_of_given(cluster, strategies, obstacles), False
    usable = set(strategies or STRATEGIES).difference(obstacles)
    length = Length(until_ns) if usable == {"random"} else harness.length(strategy, until_ns, scales)
    until_ns = length.until_ns
    if length.timer_ns and strategy == "random" and "dense" in usable:
        strategy = "dense"  # the faults of "random" have fixed lengths

    is_lossy = has_own_nodes(cluster) and Freedom.of(cluster, names).lossy
    variations = random_variations(cluster, strategy, [*names, *own, *beyond], is_lossy=is_lossy)
    splits_handlers = variations.pop(PARTIAL_WRITES, None) is not None  # the crashes of the plan will name their points
    splits_handlers |= PARTIAL_SENDS in variations
    draft = Draft(cluster, strategy, length, within, beyond, names, own, variations, splits_handlers, may_aim)

    if has_lasting_faults(cluster) and "random" in (strategies or STRATEGIES):
        from .lasting import draw_lasting, with_lasting

        if faults := draw_lasting(cluster, within):
            lasting = with_lasting(cluster, faults, random_plan(cluster, until_ns, within, beyond), until_ns)
            return draft._replace(strategy="random").planned(lasting)
    return harness.attempt(draft)


def _require_searchable(cluster: Cluster) -> None:
    """Refuse a cluster whose search could only mislead."""
    require_own_variations(cluster)
    for owner in dict.fromkeys(map(type, cluster._view.python_nodes().values())):
        require_unshared(owner)


def _default_strategy(cluster: Cluster, obstacles: Mapping[str, str]) -> tuple[str, bool]:
    """Return the strategy of a seed or its substitute, and whether crashes of hosts may aim at file operations."""
    harness = cluster._harness
    cycle = harness.cycle()
    strategy = cycle[cluster.seed % len(cycle)]
    may_aim = strategy != "random" and "triggered" not in obstacles  # a host may create its first file later
    while strategy in obstacles or not harness.suits(strategy):
        strategy = SUBSTITUTES[strategy]
    return strategy, may_aim


def _one_of_given(cluster: Cluster, strategies: Sequence[str], obstacles: Mapping[str, str]) -> str:
    """Return the strategy of a seed among those that the caller has named, all of which must be usable."""
    if refused := [name for name in strategies if name in obstacles]:
        raise ParameterError("strategies", refused[0], f"another strategy: this one needs {obstacles[refused[0]]}")
    cycle = [name for name in CYCLE if name in strategies]
    return cycle[random.Random(f"strategy {cluster.seed}").getrandbits(32) % len(cycle)]


def general_obstacles(
    cluster: Cluster, until_ns: int, names: Sequence[str], beyond: Sequence[str], own: Sequence[Hazard]
) -> dict[str, str]:
    """Return all strategies but "random" if the fault model or the length of the run excludes them, with the reason."""
    others = STRATEGIES[1:]
    if is_prescribed(cluster, names, beyond):
        return dict.fromkeys(others, "a swarm without beyond=, Byzantine faults alone, or Tolerance(lasts=)")
    if not (names or own) or until_ns - cluster._view.now_ns < MIN_LENGTH:
        return dict.fromkeys(others, "hazards that are given by name or for some nodes, and a run of at least 0.1 s")
    return {}


def is_prescribed(cluster: Cluster, names: Sequence[str], beyond: Sequence[str]) -> bool:
    """Return whether a run must have faults, or lengths of faults, that only a random plan can give it."""
    return bool(beyond) or "lie" in names or vars(cluster.tolerance).get("lasts") is not None


def adversary_obstacles(cluster: Cluster, names: Sequence[str], own: Sequence[Hazard]) -> dict[str, str]:
    """Return the strategies whose adversary lacks the freedom to act, each with what it needs."""
    freedom, found = Freedom.of(cluster, names), {}
    can_crash = cluster.tolerance.most_down != 0
    can_cut = len(cluster.nodes) > 1 and {"isolate", "partition"} & {*names}
    if not can_cut and not (can_crash and {*CRASHES, "pause"} & {*names}) and not own:
        found["triggered"] = "one of the hazards crash, pause, isolate and partition"
    if not (freedom.messages and freedom.delays and len(cluster._link_ends()) > 1):
        found["late"] = found["untimed"] = "the hazard delay, and a network without bandwidth, degraded links or proxy="
    if not freedom.timers:
        found["untimed"] = f"the hazards delay, {', '.join(CLOCKS)}, and one that loses messages"
    if (missing := found.keys() & {"late", "untimed"}) and cluster._fault_models():
        where = "in all parts" if cluster._named_parts() else "for all nodes"
        found |= {name: f"{found[name]}, {where}" for name in missing}
    return found


def _adversary(
    cluster: Cluster, strategy: str, until_ns: int, names: Sequence[str], own: Sequence[Hazard]
) -> dict[str, Any]:
    freedom, tolerance = Freedom.of(cluster, names), cluster.tolerance
    is_steady = not {"limit", "trace"} & set(tolerance.load or ())  # otherwise the workload's own requests matter
    control = {"requests": is_steady and not cluster._loaded, "messages": freedom.messages, "lossy": freedom.lossy}
    if strategy == "triggered" and any(kinds_of(hazard) <= {*STORMS} for hazard in own):
        control["messages"] = False  # storms act only on the messages that the network delivers
    allowed = [name for name in names if name in _OF_ADVERSARY and (name != "delay" or freedom.delays)]
    control["timers"] = strategy == "untimed"
    return {
        "strategy": strategy,
        "seed": cluster.seed,
        "until": until_ns,
        "control": control,
        "nodes": cluster.nodes,
        **adversary_limits(cluster, until_ns, allowed, own, control),
    }


def _dense_plan(cluster: Cluster, length: Length, names: Sequence[str], own: Sequence[Hazard]) -> Plan:
    """Return frequent and short faults of a few kinds. Half of the kinds of crashes restart their node at once."""
    rng, until_ns = random.Random(f"dense {cluster.seed}"), length.until_ns
    scale = units.seconds(length.timer_ns) or (1.0 if cluster._has_long_faults else 0.1)
    length_ns = until_ns - cluster._view.now_ns
    hazards, shortest = hurried(own, length_ns), units.seconds(length_ns) / 100
    for name in sorted(names, key=lambda name: rng.random() - (name == "delay" or name in CRASHES) / 3)[:4]:
        every = max(shortest, scale * 3 ** rng.random())
        lasts = 0 if name in CRASHES and rng.random() < 0.5 else Exponential(every * 10 ** -rng.random())
        hazards.append(Hazard(MILD.get(name, name), Exponential(every), lasts))
    return draw(cluster, hazards, until_ns, cluster.seed)
