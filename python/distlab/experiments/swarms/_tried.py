"""The timers, hazards, nodes and lines that runs have exercised, in a form that is cheap to collect and to add up."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from ...cluster import Cluster
from ...cluster.faults.groups import only_on_request, present_groups
from ...cluster.faults.injection import Hazard
from ...cluster.faults.plan import Plan
from ...cluster.faults.tolerance import CRASHES
from ..services.blind_spots import unwatched_invariants
from ..services.doubts import Doubts, unchecked_guarantee
from ._lines import Lines, merged
from ._own_hazards import OwnHazard, own_hazards

DOWN = frozenset((*CRASHES, "wipe", "pause"))
"""The hazards that ``most_down`` limits."""

PLANNED = ("random", "dense")
"""The strategies that draw their faults in advance, from all hazards."""

TimerKind = tuple[str, str, bool]
"""The class of a node, a kind of its timers, and whether the class is the user's."""


class Tried:
    """A summary of runs, from which ``untried.py`` derives the report."""

    def __init__(self) -> None:
        self.timers: dict[TimerKind, int] = {}  # the shortest length in nanoseconds, or -1 once one has fired
        self.lengths: dict[TimerKind, int] = {}  # the shortest length of each of the user's timers
        self.longest: dict[TimerKind, int] = {}  # the longest; "untimed" does not count, as it inflates every backoff
        self.longest_fired: dict[TimerKind, int] = {}  # the longest that fired, if that was a slow timer
        self.events_per_second = 0.0  # the most of any run
        self.lines: Lines | None = {}
        self.hazards: set[str] = set()  # those that are given by name
        self.own_hazards: dict[OwnHazard, bool] = {}  # whether each has struck
        self.has_targets: dict[OwnHazard, bool] = {}  # whether each selects enough nodes
        self.checked: dict[str, bool] = {}  # as in Doubts
        self.outages: dict[str, int] = {}  # as in Doubts, each with its first seed
        self.refusals = Counter[bool]()  # as in Doubts
        self.vacuous: str | None = None  # as in Doubts, if that is so in every run
        self.struck: set[str] = set()
        self.hit_roles: set[str] = set()
        self.missed_roles: dict[str, int] = {}  # the number of faults that found no node with the role
        self.nodes: dict[str, None] = {}
        self.failed: set[str] = set()
        self.link_ends = self.longest_ns = 0  # the most of any run
        self.run_lengths = Counter[int]()  # the number of runs by the time of their repair, in nanoseconds
        self.is_users = self.of_hosts = False
        self.may_fail = False  # whether the budgets of some run let any node be down
        self.outage_seconds: dict[tuple[str, bool], float] = {}  # the longest, by host and whether it stalled updates
        self.file_operations: dict[str, bool] = {}  # whether a crash has preceded each kind
        self.has_files = self.has_written = self.has_lost = False  # of hosts; the last is by a crash
        self.foreign_files: set[str] = set()  # those that C code in a Python host has written, unless they are spared
        self.early_writers: set[str] = set()  # the hosts that changed files in the constructor
        self.file_systems: set[str] = set()
        self.has_writing_commands = False
        self.unswitched_packages: set[str] = set()
        self.excluded_variations: set[str] = set()  # those of nodes in Python
        self.may_stay_down: set[str] = set()  # the nodes in Python that crashed, without serves_despite
        self.kept_down: set[str] = set()  # those of a class of which one has stayed down on a fork
        self.has_deferred_crashes = False  # whether side effects have kept a run from trying that
        self.stopped_service = ""  # the doubt of the first such fork that did not serve

    @classmethod
    def of(
        cls, cluster: Cluster, strategy: str, metrics: Mapping[str, Any], lines: Lines | None, plan: Plan | None
    ) -> Tried | None:
        """Summarize the run of a cluster, or return None if it was not recorded."""
        if (activity := cluster._driver.take_activity()) is None:
            return None
        tried, objects, tolerance = cls(), cluster._view.python_nodes(), cluster.tolerance
        tried.lines, tried.is_users = lines, bool(objects)
        tried.nodes, tried.failed = dict.fromkeys(cluster.nodes), activity["failed"]
        tried.link_ends = len(cluster._link_ends())
        tried._add_timers(cluster, activity["timers"], strategy, objects)
        tried.events_per_second = metrics["events"] / max(cluster._now, 1.0)
        tried.hazards = {hazard for hazard in tolerance.hazards if isinstance(hazard, str)} - only_on_request(cluster)
        tried.hazards.update(["lie"] * tolerance.liars)
        for _, target, has_hit in activity["aimed"]:
            role = target.partition(" #")[0].partition(" among ")[0]  # without the choice among its nodes
            if has_hit:
                tried.hit_roles.add(role)
            else:
                tried.missed_roles[role] = tried.missed_roles.get(role, 0) + 1
        cluster._harness.add_to(tried, plan, metrics)
        tried.struck = _struck(cluster, activity["struck"], strategy, metrics)
        if any(isinstance(hazard, Hazard) for hazard in tolerance.hazards):
            for own, has_targets, has_struck in own_hazards(cluster, plan, tried.struck, activity):
                tried.own_hazards[own], tried.has_targets[own] = has_struck, has_targets
        most_down: Any = tolerance.most_down
        tried.may_fail = 0 not in (most_down.values() if isinstance(most_down, Mapping) else [most_down])
        return tried

    def _add_timers(self, cluster: Cluster, timers: Iterable[Any], strategy: str, objects: Mapping[str, Any]) -> None:
        """Record the lengths of each kind of timer, and whether one has fired."""
        parts = cluster._named_parts()
        for node, built_in, name, (length, longest, longest_fired), has_fired in timers:
            part = f"{node.partition('.')[0]}." if parts else ""
            kind = part + (built_in or type(objects[node]).__name__), name, built_in is None
            self.timers[kind] = -1 if has_fired else min(length, self.timers.get(kind, length))
            if built_in is None:
                self.lengths[kind] = min(length, self.lengths.get(kind, length))
                add_largest(self.longest, {kind: longest * (strategy != "untimed")})
                add_largest(self.longest_fired, {kind: longest_fired})

    def add_doubts(self, cluster: Cluster, seed: int, doubts: Doubts, within: Sequence[str] | None) -> None:
        """Include the inconclusive checks of a run, and the guarantees that some run should check."""
        for part, owner in {"": cluster, **cluster._named_parts()}.items():
            for kind in vars(owner.tolerance).get("serves_despite", ()):
                self.checked[unchecked_guarantee(part, kind)] = within is not None and kind not in within
        self.checked |= doubts.checked | dict.fromkeys(unwatched_invariants(cluster), False)
        self.refusals.update(doubts.refusals)
        self.outages = dict.fromkeys(doubts.outages, seed)
        self.vacuous = doubts.vacuous

    def add(self, later: Tried) -> None:
        """Include the runs that follow these."""
        for shortest, more in (self.timers, later.timers), (self.lengths, later.lengths):
            for kind, length in more.items():
                shortest[kind] = min(length, shortest.get(kind, length))
        add_largest(self.longest, later.longest)
        add_largest(self.longest_fired, later.longest_fired)
        self.may_stay_down |= later.may_stay_down
        self.kept_down |= later.kept_down
        self.has_deferred_crashes |= later.has_deferred_crashes
        self.stopped_service = self.stopped_service or later.stopped_service
        self.events_per_second = max(self.events_per_second, later.events_per_second)
        for role, count in later.missed_roles.items():
            self.missed_roles[role] = self.missed_roles.get(role, 0) + count
        self.lines = merged(self.lines, later.lines)
        self.hazards |= later.hazards
        add_largest(self.own_hazards, later.own_hazards)
        add_largest(self.has_targets, later.has_targets)
        add_largest(self.checked, later.checked)
        self.outages = later.outages | self.outages
        self.refusals.update(later.refusals)
        self.vacuous = later.vacuous and self.vacuous
        self.struck |= later.struck
        self.hit_roles |= later.hit_roles
        self.nodes |= later.nodes
        self.failed |= later.failed
        self.link_ends, self.longest_ns = max(self.link_ends, later.link_ends), max(self.longest_ns, later.longest_ns)
        self.run_lengths.update(later.run_lengths)
        self.may_fail |= later.may_fail
        self.is_users |= later.is_users
        self.excluded_variations |= later.excluded_variations
        self.of_hosts |= later.of_hosts
        if later.of_hosts:
            add_largest(self.outage_seconds, later.outage_seconds)
            add_largest(self.file_operations, later.file_operations)
            self.has_files |= later.has_files
            self.has_written |= later.has_written
            self.has_lost |= later.has_lost
            self.foreign_files |= later.foreign_files
            self.early_writers |= later.early_writers
            self.file_systems |= later.file_systems
            self.has_writing_commands |= later.has_writing_commands
            self.unswitched_packages |= later.unswitched_packages


def add_largest(largest: dict[Any, Any], later: Mapping[Any, Any]) -> None:
    """Keep the larger value for each key."""
    for key, value in later.items():
        largest[key] = max(value, largest.get(key, value))


def _struck(cluster: Cluster, faults: list[tuple[str, int]], strategy: str, metrics: Mapping[str, Any]) -> set[str]:
    """Return the hazards that struck in a run. An adversary disturbs messages and clocks without injecting a fault."""
    if strategy not in PLANNED and cluster._harness.has_adversary:
        effects = {"lossy": metrics["lost"], "duplicates": metrics["duplicated"]}
        effects["delay"] = metrics["delivered"] and cluster._driver.can_schedule_messages
        if strategy == "untimed":  # it stops the clocks, and advances one to fire a timer
            effects |= {"clock_freeze": True, "clock_jump": metrics["timers"]}
        hazards = cluster.tolerance.hazards
        return {name for name, _ in faults} | {name for name, count in effects.items() if count and name in hazards}
    struck = {name for name, size in faults if not size}
    if sizes := {size for _, size in faults if size}:  # a bridge is a partition that leaves out one node
        ends = len(cluster._link_ends())
        selects = any(isinstance(hazard, Hazard) and hazard._selects for hazard in cluster.tolerance.hazards)
        if selects:  # the size then says nothing, so both shapes count
            return struck | {"partition", "bridge"}
        groups = present_groups(cluster) if sizes - {ends, ends - 1} else []
        for name, left_out in ("partition", 0), ("bridge", 1):
            exposed = [len(group.nodes) for group in groups if name in group.hazards]
            if any(size + left_out in (*exposed, sum(exposed), ends) for size in sizes):
                struck.add(name)
        if "bridge" not in struck:
            struck.add("partition")
    return struck
