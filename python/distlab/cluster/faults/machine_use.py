"""The parts of their machines that the nodes of a cluster use, and the costs of those parts."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import nullcontext
from typing import TYPE_CHECKING, Any, ClassVar, NamedTuple, cast

from ...errors import WarningScope
from ...errors.vacuous import quietly
from ..interface import ClusterInterface
from ..nodes._context_use import context_use
from .first_start import is_only_set_up
from .injection import HAZARD_KINDS, Hazard
from .plan import Fault, Plan, fault_parts
from .variations import SLOW_SYNCS, named_variations

if TYPE_CHECKING:
    from ..base import Cluster

__all__ = ["MachineUse", "Uses"]

NO_DISK = "it stores nothing on a disk"
NO_TORN_WRITES = "its writes are atomic"
NO_CHECKSUMS = "its records are always readable"

_SLOWDOWNS = ("slow", "disk_slow")

_OF_COSTS = ("_default_costs", "_effects", "_hardware_name")
"""The attributes that change when a cluster loses its default costs."""


class Uses(NamedTuple):
    """The parts of its machine that a node uses. Each text says why a part is not used, and is empty if it is."""

    no_inputs: str = ""
    no_writes: str = ""
    no_clock: str = ""
    no_timers: str = ""
    no_torn_writes: str = ""
    no_checksums: str = ""
    has_disk_work: bool = True  # whether it may queue I/O, whose duration depends on the disk's speed
    may_cache_writes: bool = True  # whether a crash can lose writes even if syncs take no time, as on a host
    times_its_work: bool = False  # whether a slowdown applies to work that needs no service time


class MachineUse(ClusterInterface, WarningScope):
    """Tells ``FaultEffects`` what the nodes use, and removes default costs for a search."""

    _kept: ClassVar[tuple[str, ...]] = ("_default_costs", "_had_costs", "_hardware_name", "_warned")

    # -- the nodes, which systems describe by overriding these ----------------------------------------

    def _machine_use(self, node: str | None) -> Uses:
        """Return the parts of its machine that a node uses; for None, those that any node uses."""
        if self._traits.protocol:
            return self._declared_use(node)
        objects = self._world.python_nodes()
        names = self._world.names[: -self._world.client_count or None] if node is None else [node]
        members: set[str] = set()
        for name in names:
            if name not in objects or (used := context_use(objects[name])) is None:
                return Uses()
            members |= used
        writes = members & {"write", "append", "truncate", "work"}
        return Uses(
            no_writes="" if writes else "it never calls cx.write(...) or cx.append(...)",
            no_clock="" if "now" in members else "it never reads cx.now",
            no_timers="" if "arm" in members else "it never calls cx.arm(...)",
            no_torn_writes="cx.write(...) is atomic, and so is cx.append(...)",
            no_checksums="what cx.write(...) or cx.append(...) has stored is always readable",
            has_disk_work="work" in members,
            may_cache_writes=False,
        )

    def _declared_use(self, node: str | None) -> Uses:
        """Return the parts that a built-in node uses. If its system declares nothing, it may use all."""
        if (parts := self._traits.machine_parts) is None:
            return Uses(times_its_work=True)
        no_writes = self._writes_only_at_start(node) if "disk at start" in parts else NO_DISK
        uses = Uses(
            no_writes="" if "disk" in parts else no_writes,
            no_clock="" if "clock" in parts else "it never reads its clock",
            no_torn_writes="" if "torn writes" in parts else NO_TORN_WRITES,
            no_checksums="" if "checksums" in parts else NO_CHECKSUMS,
            has_disk_work="disk work" in parts,
            may_cache_writes=False,
        )
        return self._configured_use(uses, node)

    def _configured_use(self, uses: Uses, node: str | None) -> Uses:
        """Adjust the declared parts to the cluster's options and the node's role. Systems override this."""
        return uses

    def _writes_only_at_start(self, node: str | None) -> str:
        """Return ``Uses.no_writes`` for a node that writes only when it starts."""
        may_restart = node is None or self._whole._effects.may_have_had("crash", "wipe")
        return "" if may_restart else "it writes to its disk only when it starts"

    def _node_setting(self, node: str | None, path: tuple[str, ...], unknown: Any) -> Any:
        """Return a part of a node's state, or ``unknown`` if the node is down or is wrapped for a snapshot."""
        state = None if node is None else self._world.state(node, {"state": True})[0]
        for name in (self._traits.protocol, *path):
            if not isinstance(state, dict) or name not in state:
                return unknown
            state = state[name]
        return state

    def _present_clients(self) -> Sequence[str]:
        return getattr(self, "clients", ())

    # -- faults and service times, which a joined system translates for its parts --------------------

    def _note_service(self, rules: Iterable[tuple[str | None, Any]]) -> None:
        self._effects.note_service(rules, self._default_costs.get("service"))

    def _note_faults(self, faults: Iterable[tuple[float, Fault]]) -> None:
        self._effects.note_faults(faults)

    def _check_plan(self, faults: Sequence[tuple[float, Fault]]) -> None:
        self._effects.check_plan(cast("Cluster", self), faults)

    def _fault_obstacle(
        self, kind: str, fields: Mapping[str, Any], node: str | None, uses: Uses
    ) -> tuple[str, str] | None:
        return self._effects.obstacle(cast("Cluster", self), kind, fields, node, uses)

    # -- costs ----------------------------------------------------------------------------------------

    def _use_ideal_hardware(self) -> None:
        whole = self._whole
        owners = [(None, whole), *enumerate(whole._named_parts().values())]
        if not (costs := [{**owner._default_costs, "part": part} for part, owner in owners if owner._default_costs]):
            return
        # Nodes have started on the default machine. Their effects are executed again, unless other steps have followed.
        from_start = is_only_set_up(whole)
        with quietly():  # this is no read of results, of which a cluster that a system has copied would warn
            has_effects = bool(whole._world.now or (metrics := whole._world.metrics())["sent"] or metrics["writes"])
        with (
            whole._written("_use_ideal_hardware", (), {}),
            whole._unwatched() if from_start and has_effects and whole._is_watched else nullcontext(),
        ):
            whole._had_costs = not whole._world.remove_costs(costs, from_start) and has_effects
        for _, owner in owners:
            owner._forget_default_costs()

    def _forget_default_costs(self) -> None:
        """Record that the costs which the user has not stated are gone."""
        if costs := self._default_costs:
            self._effects = self._effects.without(costs)
            self._default_costs, self._hardware_name = {}, "ideal"

    def _slowdowns(self, plan: Plan | None) -> Iterator[tuple[str, Mapping[str, Any]]]:
        """Yield the slowdowns of a plan and of earlier calls, and those of a stated fault model on each node."""
        earlier = (call.faults for call in self._journal.calls)
        faults = [fault for some in earlier if some is not plan for _, fault in some]
        if plan and any(fault_parts(fault)[0] in _SLOWDOWNS and not _may_be_drawn(fault) for _, fault in plan):
            plan._pairs()  # an invalid fault gets its own error, and so does an unknown node
            plan._for(self._whole)
            faults += [fault for _, fault in self._resolved_plan(plan) if not _may_be_drawn(fault)]
        yield from (parts for parts in map(fault_parts, faults) if parts[0] in _SLOWDOWNS)
        for owner in self._whole, *self._named_parts().values():
            hazards = getattr(vars(owner).get("tolerance"), "hazards", ())
            strikes = (fault_parts(hazard.strike) for hazard in hazards if isinstance(hazard, Hazard))
            prefix = f"{owner._part_name}." if owner._part_name else ""
            for kind, fields in (parts for parts in strikes if parts[0] in _SLOWDOWNS):
                yield from ((kind, {**fields, "node": prefix + node}) for node in owner.nodes)

    def _needs_default_costs(self, plan: Plan | None) -> bool:
        owners = (self, *self._named_parts().values())
        slowdowns = self._slowdowns(plan) if any(owner._default_costs for owner in owners) else ()
        if not (factors := [(kind, fields) for kind, fields in slowdowns if fields.get("factor", 1) != 1]):
            return False

        def count_idle() -> int:
            nodes = [fields["node"] if self._world.has_node(fields["node"]) else None for _, fields in factors]
            uses = {node: self._machine_use(node) for node in nodes}
            cases = zip(factors, nodes, strict=True)
            return sum(self._fault_obstacle(*fault, node, uses[node]) is not None for fault, node in cases)

        idle = count_idle()
        records = [{name: getattr(owner, name) for name in _OF_COSTS} for owner in owners]
        try:
            for owner in owners:
                owner._forget_default_costs()
            return count_idle() > idle
        finally:
            for owner, record in zip(owners, records, strict=True):
                vars(owner).update(record)

    @property
    def _hardware_text(self) -> str:
        """The end of the printed form, which names the hardware."""
        if self._is_real_time:
            return ""
        return ", own hardware" if self._hardware_name is None else f", hardware {self._hardware_name!r}"

    def _keeps_instant_syncs(self) -> bool:
        # A fault model that names slow syncs gets them anyway. They vary all nodes in Python, so one part decides
        # for its whole system. The simulator itself keeps every sync time other than zero.
        owners = (self, *self._named_parts().values())
        return SLOW_SYNCS not in named_variations(self) and any(owner._effects.has_instant_disk for owner in owners)


def _may_be_drawn(fault: Fault) -> bool:
    """Return whether a search without costs may have drawn a slowdown. Its replay must then run without them too."""
    kind, fields = fault_parts(fault)
    factor, most = fields.get("factor"), HAZARD_KINDS["disk_slow"]["disk_slow"]["factor"]
    return kind == "disk_slow" and "id" not in fields and isinstance(factor, int | float) and factor <= most
