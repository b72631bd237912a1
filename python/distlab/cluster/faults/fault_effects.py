"""Warns about faults and options that cannot change a run, and says what to set."""

from __future__ import annotations

import sys
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

import numpy as np

from ... import units
from ..._support._rules import Rule, Rules
from ...errors import NoEffectWarning, warn
from ...errors.vacuous import QUIET
from .injection import Hazard
from .plan import Fault, Plan, fault_parts, named

if TYPE_CHECKING:
    from ..base import Cluster
    from ..network import Disk
    from .machine_use import Uses

__all__ = ["FaultEffects"]

ALL_NODES, DEFAULT_TIME = "*", ""
"""Stand for all nodes among those with a service time: one that the user has stated, or the default one."""

NO_TIME = {"constant": 0}
_USUAL_DISK = {"sync": NO_TIME, "fsync": True, "speed": None}

_CLOCK_RATES = {"clock_drift": "skew(drift_ppm=...)", "clock_wander": "wander()", "clock_freeze": "freeze()"}
_DISK_FAULTS = {"disk_slow": "disk_slow()", "disk_lie": "disk_lies()", "disk_full": "disk_full()"}
_CHECKED = {"slow", "crash", "clock_jump", *_CLOCK_RATES, *_DISK_FAULTS}
"""The kinds of faults that need something of a node. Every node can be stopped, and has a network."""

_ONSETS = {"factor": 1.0, "extra": 0, "probability": 0.0, "full": False, "by": 0, "ppb": 0, "step_ppb": 0}
"""The fields that give a fault its strength, each with the value that it has in a repair."""

_STOPS = ("crash", "process_crash", "wipe", "pause")

_OTHER_SEEDS = 20
"""The number of seeds with which a hazard must yield no fault, so that its absence is not taken for chance."""

_SET_SYNC = 'Create the cluster with disk=dl.Disk(sync="1ms")'
_ADD_TIME = 'Add a time with extra="5ms"'
_NO_ROLE = ": no node is "
"""A part of the trace's label for a fault whose role no node had."""

NEMESIS_RULES = Rules(
    zones=Rule(
        lambda hazards: not any(hazard.scope in ("zone", "each_zone") for hazard in hazards),
        'unless a hazard has scope="zone" or scope="each_zone"',
    )
)


@dataclass
class FaultEffects:
    """Records what a cluster's faults can act on, and warns of those that cannot. In doubt there is no warning.

    Each cluster and each part owns one, as ``_effects``. Its fields are saved.
    """

    # The next three are None if they were not recorded.
    served_nodes: frozenset[str] | None = None  # the nodes that have been given a service time, or ALL_NODES
    disk_options: tuple[str, ...] | None = None  # the options of the disk that differ from their defaults
    fault_kinds: frozenset[str] | None = None  # the kinds of the faults that were injected or scheduled
    has_instant_disk: bool = False  # whether the user has given its nodes in Python a Disk that searches leave instant
    role_times: frozenset[int] = frozenset()  # the times in ns of the faults on roles that may still miss

    @classmethod
    def of(cls, settings: Mapping[str, Any]) -> FaultEffects:
        """Return the record of a new cluster, before its service times."""
        options = tuple(name for name, usual in _USUAL_DISK.items() if settings["disk"].get(name) != usual)
        return cls(served_nodes=frozenset(), disk_options=options, fault_kinds=frozenset())

    def note_service(self, rules: Iterable[tuple[str | None, Any]], default: Any) -> None:
        """Record the nodes that get a service time, which may be the hardware's default. None stands for all."""
        served = {
            node or (DEFAULT_TIME if takes == default else ALL_NODES) for node, takes in rules if takes != NO_TIME
        }
        if self.served_nodes is not None and not served <= self.served_nodes:
            self.served_nodes |= served

    def without(self, default_costs: Collection[str]) -> FaultEffects:
        """Return the record after the costs that the user has not stated are gone."""
        options = self.disk_options and tuple(name for name in self.disk_options if name not in default_costs)
        served = self.served_nodes and self.served_nodes - {DEFAULT_TIME}
        return replace(self, served_nodes=served, disk_options=options)

    def note_faults(self, faults: Iterable[tuple[float, Fault]]) -> None:
        """Record the kinds of valid faults."""
        if self.fault_kinds is not None:
            self.fault_kinds |= {fault_parts(fault)[0] for _, fault in faults}

    def may_have_had(self, *kinds: str) -> bool:
        """Return False if no fault of these kinds has been injected or scheduled."""
        return self.fault_kinds is None or not self.fault_kinds.isdisjoint(kinds)

    # -- options --------------------------------------------------------------------------------------

    def check_disk(self, cluster: Cluster, disk: Disk) -> None:
        """Warn about the options of a disk that the nodes cannot notice."""
        uses = cluster._machine_use(None)
        options = [name for name in self.disk_options or () if getattr(disk, name) is not None]
        if options and (uses.no_writes or ("speed" in options and not uses.has_disk_work)):
            idle_speed = 'Disk(speed=...) has no effect: no node transfers bytes to its disk. Set sync="1ms" instead'
            idle_disk = f"disk= has no effect on any node: {uses.no_writes}. Leave it out"
            warn(NoEffectWarning, "idle disk", idle_disk if uses.no_writes else idle_speed)

    # -- faults ---------------------------------------------------------------------------------------

    def check_plan(self, cluster: Cluster, faults: Sequence[tuple[float, Fault]]) -> None:
        """Warn about the faults that cannot act, once for each reason. Their roles are checked when they are due."""
        roles = set()
        for (problem, advice), nodes in self._idle_faults(cluster, faults, everywhere=False).items():
            warn(NoEffectWarning, "idle fault", f"{problem} on {_some(nodes)}: {advice}")
        for at, fault in () if QUIET.get() else faults:
            if not all(map(cluster._world.has_node, named(fault))):
                roles.add(round(at * units.SECOND))
        if roles:
            self.role_times |= roles

    def check_nemesis(self, cluster: Cluster, hazards: Sequence[Hazard], plan: Plan, draw: Callable[..., Plan]) -> None:
        """Warn about hazards of which no fault can act. ``draw`` returns the plan of some hazards and a seed."""
        idle = [
            f"{problem} on its nodes: {advice}" for problem, advice in self._idle_faults(cluster, plan, everywhere=True)
        ]
        if plan:  # most_down limits only the hazards that stop nodes
            has_stops = any(fault_parts(fault)[0] in _STOPS for _, fault in plan)
            hazards = [] if has_stops else [it for it in hazards if fault_parts(it.to_data()["strike"])[0] in _STOPS]
        if hazards and not any(draw(hazards, seed) for seed in range(_OTHER_SEEDS)):
            names = ", ".join(repr(hazard.strike) for hazard in hazards)
            idle.append(
                f"no fault is scheduled for {names}. Set a later until=, a shorter Hazard(every=...), or a higher "
                "most_down="
            )
        warn(NoEffectWarning, "idle hazard", *(f"nemesis: {reason}" for reason in idle))

    def _idle_faults(
        self, cluster: Cluster, faults: Sequence[tuple[float, Fault]], *, everywhere: bool
    ) -> dict[tuple[str, str], dict[str, None]]:
        """Return the nodes of the faults that cannot act, by problem and advice.

        With ``everywhere``, a kind of fault is left out if it can act on any of its nodes.
        """
        skips_fsync = "fsync" in (self.disk_options or ())
        found: dict[str, dict[tuple[str, str] | None, dict[str, None]]] = {}
        known: dict[str | None, Uses] = {}
        for kind, fields in () if QUIET.get() else (fault_parts(fault) for _, fault in faults):
            if kind in _CHECKED and (_is_onset(kind, fields) or (kind == "crash" and skips_fsync)):
                node = fields["node"] if cluster._world.has_node(fields["node"]) else None  # None for a role
                uses = known[node] if node in known else known.setdefault(node, cluster._machine_use(node))
                found.setdefault(kind, {}).setdefault(cluster._fault_obstacle(kind, fields, node, uses), {})[
                    fields["node"]
                ] = None
        idle = [it for it in found.values() if not (everywhere and None in it)]
        return {reason: nodes for it in idle for reason, nodes in it.items() if reason is not None}

    def obstacle(
        self, cluster: Cluster, kind: str, fields: Mapping[str, Any], node: str | None, uses: Uses
    ) -> tuple[str, str] | None:
        """Return a problem and its explanation if a fault cannot act."""
        if kind == "slow":
            return self._slow_obstacle(cluster, fields, node, uses)
        if kind == "crash":
            return self._crash_obstacle(cluster, fields, uses)
        if kind == "clock_jump" and uses.no_clock:
            instead = "" if uses.no_timers else ". Timers ignore a jump; skew(drift_ppm=...) and freeze() affect them"
            return "a clock jump has no effect", uses.no_clock + instead
        if kind in _CLOCK_RATES and uses.no_clock and uses.no_timers:
            return (
                f"{_CLOCK_RATES[kind]} has no effect",
                f"{uses.no_timers}, and {uses.no_clock}. Use pause() to stop it",
            )
        if kind in _DISK_FAULTS and uses.no_writes:
            return f"{_DISK_FAULTS[kind]} has no effect", f'{uses.no_writes}. Use slow(extra="5ms") or crash() instead'
        return (
            self._slow_disk_obstacle(cluster, node, uses) if kind == "disk_slow" and not fields.get("extra") else None
        )

    def _slow_obstacle(
        self, cluster: Cluster, fields: Mapping[str, Any], node: str | None, uses: Uses
    ) -> tuple[str, str] | None:
        """Return a problem and its explanation if a slow processor does not slow the node's work."""
        if uses.no_inputs:
            return "slow() has no effect", f"{uses.no_inputs}. Delay its messages with degrade_link(delay=...)"
        problem, served = "slow(factor=...) has no effect", self.served_nodes
        if served is None or node in served or fields.get("extra"):
            return None
        if node in cluster._present_clients():
            return problem, f"a client has no costs. {_ADD_TIME}"
        if uses.times_its_work or served & {ALL_NODES, DEFAULT_TIME} or (served and node is None):
            return None
        return problem, f"its service time is 0. {_ADD_TIME}"

    def _slow_disk_obstacle(self, cluster: Cluster, node: str | None, uses: Uses) -> tuple[str, str] | None:
        """Return a problem and its explanation if the node's disk has no time that a factor could multiply."""
        problem, options = "disk_slow(factor=...) has no effect", self.disk_options
        if node in cluster._present_clients():
            return problem, f"a client has no costs. {_ADD_TIME}"
        if options is None or "sync" in options or ("speed" in options and uses.has_disk_work):
            return None
        return problem, f"its sync time is 0. {_ADD_TIME}"

    def _crash_obstacle(self, cluster: Cluster, fields: Mapping[str, Any], uses: Uses) -> tuple[str, str] | None:
        """Return a problem and its explanation if a crash cannot damage the disk as it should."""
        plain = "This is a plain crash; wipe() erases the disk"
        if fields.get("corrupt") and (reason := uses.no_writes or uses.no_checksums):
            return "corrupt=True has no effect", f"{reason}. {plain}"
        if fields.get("torn") and (reason := uses.no_writes or uses.no_torn_writes):
            return "a torn write has no effect", f"{reason}. {plain}"
        options = self.disk_options
        if (
            options is None
            or "sync" in options
            or uses.may_cache_writes
            or cluster._whole._effects.may_have_had(*_DISK_FAULTS)
        ):
            return None
        if fields.get("torn"):
            return "a torn write has no effect", f"its writes are durable at once. {_SET_SYNC}"
        if "fsync" in options:
            return "Disk(fsync=False) has no effect", 'its writes are durable at once. Set sync="1ms" as well'
        return None

    def _check_repeats(self, cluster: Cluster, times_ns: frozenset[int]) -> None:
        """Warn if a fault at one of these times has hit a node that still had it, since that node has kept its role."""
        latest: dict[object, Fault] = {}
        for time_ns, fault in cluster._world.fault_log() or ():
            kind, fields = fault_parts(fault)
            if kind == "heal":
                latest.clear()
            elif latest.get(node := fields.get("node")) != fault:
                latest[node] = fault
            elif time_ns in times_ns and (kind in ("pause", "isolate") or (kind == "slow" and _is_onset(kind, fields))):
                message = f"{kind} has hit {node} twice, since that node has kept its role. Name the nodes instead"
                warn(NoEffectWarning, "repeated fault", message, once=(cluster, f"{kind} of {node} twice"))

    def check_roles(self, cluster: Cluster) -> None:
        """Warn about the faults that have missed because no node had their role, as the trace tells."""
        if cluster._swarm.is_in_fault_run or not self.role_times or min(self.role_times) > (now := cluster._world.now):
            return
        due, missed = self.role_times, {}
        self._check_repeats(cluster, due)
        labels = cluster._world.trace(sys.maxsize)["labels"]
        if codes := [code for code, label in enumerate(labels) if _NO_ROLE in label]:
            trace = cluster._world.trace()
            rows = np.isin(trace["label"], codes)
            found = zip(trace["time_ns"][rows].tolist(), trace["label"][rows].tolist(), strict=True)
            missed = {at: labels[code].rpartition(_NO_ROLE)[2] for at, code in found if at in due}
        self.role_times = frozenset(at for at in due if at >= now and at not in missed)
        for role in dict.fromkeys(missed.values()):
            first = units.seconds(min(at for at, it in missed.items() if it == role))
            fault, cause = f"fault on {role!r}", "no node had that role then. Inject it later, or name a node"
            if role == "on the other side":  # see roles.rs
                fault, cause = "fault between roles", "they left all its nodes on one side"
            warn(NoEffectWarning, "vacant role", f"the {fault} at {first:g} s had no effect: {cause}")


def _is_onset(kind: str, fields: Mapping[str, Any]) -> bool:
    """Return whether a fault needs a check: it is no repair, and no plain crash."""
    if kind == "crash":
        return bool(fields.get("torn") or fields.get("corrupt"))
    return kind == "clock_freeze" or any(fields.get(name, idle) != idle for name, idle in _ONSETS.items())


def _some(nodes: Iterable[str]) -> str:
    names = list(nodes)
    return ", ".join(names[:3]) + (", ..." if len(names) > 3 else "")
