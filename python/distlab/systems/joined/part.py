"""A part of a system, as an object of its own class.

The system keeps the attributes of each part, and ``system[name]`` is a short-lived object that shares them. So no
reference cycle delays the release of a world. Time, faults, the journal and the invariants stay with the system.
"""

from __future__ import annotations

import inspect
import math
import operator
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from functools import lru_cache
from typing import TYPE_CHECKING, Any, NoReturn, Self, cast

from ... import units
from ..._core import World
from ..._keys import referred
from ...checkers._trace_gaps import Gap
from ...cluster import Cluster, Op
from ...cluster.faults.injection import Call
from ...cluster.faults.plan import Plan, named, renamed
from ...cluster.faults.selection import Target
from ...cluster.faults.tolerance import Tolerance
from ...cluster.hardware import Pace
from ...cluster.invariants import Invariants, predicates_in
from ...cluster.options import TraceLevel
from ...cluster.replay.journal import journaled
from ...cluster.timing import initial_attributes
from ...errors import ParameterError
from ..load_balancer import LoadBalancer
from ..load_balancer._filling import warm_time
from .fault_load import hop_seconds
from .graph import changes_around, connected
from .pool import JoinedPool
from .world import PartWorld

if TYPE_CHECKING:
    from ...checkers.history import History
    from .cluster import System

    _Base = Cluster
else:
    _Base = object

_OF_NETWORK = ("fifo", "interface")
"""The costs that only a whole system has."""

VALUE_GAP = 10**9
"""The distance between the values that the workloads of a system write, which keeps them unique."""


def _of_system(name: str) -> Any:
    """Return a property that is the system's attribute of this name."""
    return property(lambda part: getattr(part._system, name), lambda part, value: setattr(part._system, name, value))


def _refused(method: str) -> Any:
    def refuse(part: Part, *_arguments: Any, **_options: Any) -> NoReturn:
        problem = f"{method} needs a whole cluster, and {part._part_name!r} is a part of a System"
        raise ParameterError("cluster", part, "a whole cluster", problem)

    return refuse


class _GrowingWorld(PartWorld):
    """The world of a part whose new nodes get their regions and their clients of other parts."""

    def __init__(self, part: Part) -> None:
        super().__init__(part._system._world, part._part_index, part._part_name)
        self._system = part._system

    def spawn(self, nodes: dict[str, Any]) -> None:
        self._system._spawn(self._name, nodes)

    def node_load(self) -> dict[str, Any]:
        load = super().node_load()
        return load | {"has_service": bool(self._system[self._name]._has_service() or load["busy_ns"].any())}

    def start_nodes(self) -> None:
        if not self._system._is_wiring:
            self._whole.start_nodes()


@dataclass(frozen=True)
class _InPart:
    """Scheduled code that is given a part."""

    name: str
    action: Callable[[Any], object]

    def __call__(self, system: System) -> None:
        self.action(system[self.name])


class Part(_Base):
    """Precedes a cluster's class among the bases of a part."""

    _system: System
    _part_index: int
    _part_class: type[Cluster]
    _system_delays: Mapping[str, Any]  # during the constructor: the options with delays that only the system has
    _watched: tuple[str, ...] = ()  # the names in the system of the invariants that watch() has chosen

    _journal, _swarm, _warned, _whole = map(_of_system, ("_journal", "_swarm", "_warned", "_whole"))
    _last_deadline = _of_system("_last_deadline")
    manual, _run_record = map(_of_system, ("manual", "_run_record"))
    _after_run, _annotating_violations = map(_of_system, ("_after_run", "_annotating_violations"))
    _run_with_callbacks, _run_scheduled_code = map(_of_system, ("_run_with_callbacks", "_run_scheduled_code"))
    _trace_lapses, _trace_mark = map(_of_system, ("_trace_lapses", "_trace_mark"))
    _trace_progress = _of_system("_trace_progress")
    save, live, snapshot, explore = map(_refused, ("save()", "live()", "snapshot()", "explore()"))
    _require_explorable, _require_fault_runs = _refused("model checking"), _refused("a swarm")

    @property
    def _world(self) -> Any:  # type: ignore[override]
        return _GrowingWorld(self)

    @property
    def _value_offset(self) -> int:  # type: ignore[override]
        return VALUE_GAP * self._system._world.workload_count()

    def _construct(
        self, arguments: tuple[Any, ...], own: Mapping[str, Any], shared: Mapping[str, Any], delays: Mapping[str, Any]
    ) -> None:
        """Run the constructor of the part's class, with those of the options ``shared`` that it takes."""
        known = inspect.signature(self._part_class.__init__).parameters
        takes_all = any(parameter.kind is parameter.VAR_KEYWORD for parameter in known.values())
        options = {name: value for name, value in shared.items() if takes_all or name in known}
        own = {name: value for name, value in own.items() if name != "check_invariants"}  # not before all parts exist
        self._system_delays = delays
        self._part_class.__init__(self, *arguments, **own | options)
        del self._system_delays

    def _pace(self, options: Mapping[str, Any], fan_in: int = 1, size: int = 0) -> Pace:
        return super()._pace({**options, **self._system_delays}, fan_in, size)

    def _create_world(self, settings: dict[str, Any], nodes: Mapping[str, Any]) -> None:
        equipment = {"part": self._part_index, "disk": settings["disk"], "service": settings.get("service")}
        self._system._world.wire({"equip": equipment})
        network, self._limits_clients = self._system._world_settings["network"], self._system._limits_clients
        self._system._hop_seconds[self._part_name] = hop_seconds(network, settings, self._default_costs)
        self._default_costs = {cost: value for cost, value in self._default_costs.items() if cost not in _OF_NETWORK}
        self._join(nodes)

    def _has_service(self) -> bool:
        """Return whether any node of this part has been given a service time."""
        is_served = bool(self._effects.served_nodes) or self._system._serves_part(self._part_name)
        return is_served or isinstance(self, LoadBalancer)

    def __setattr__(self, name: str, value: Any) -> None:
        if name != "tolerance":
            return super().__setattr__(name, value)
        with self._written(name, (units.instance(value, name, Tolerance),), {}):
            return super().__setattr__(name, value)

    # -- the journal and scheduled calls --------------------------------------------------------------

    @contextmanager
    def _written(self, *call: Any, **options: Any) -> Iterator[None]:
        system, count = self._system, self._system._world.node_count
        with self._journal.recording(system._world, *call, **options, part=self._part_name):
            yield
        if system._world.node_count > count and not self._journal.is_recording:  # so that it gets the new faults
            system._extend_part_faults()

    def run_until(self, condition: Op | Callable[..., object], timeout: units.Duration | None = None) -> bool:
        if isinstance(condition, Op) and condition._cluster._part_name != self._part_name:
            return self._system.run_until(condition, timeout)
        return super().run_until(condition, timeout)

    @property
    def _replay_name(self) -> str:
        return f"cluster[{self._part_name!r}]"

    def _change_times(self, load: int | None = None) -> tuple[float, ...] | None:
        return changes_around(self._system, self._part_name, None if load is None else self._world.load_numbers()[load])

    def _plan(self, time_ns: int, action: Callable[[Any], object]) -> None:
        if isinstance(action, Call):  # as data, it can be saved
            self._system._plan(time_ns, Call("_call_part", (self._part_name, action.verb, action.arguments)))
        else:
            self._system._plan(time_ns, _InPart(self._part_name, action))

    @property
    def _scheduled(self) -> list[Any]:  # type: ignore[override]
        own = ((time_ns, action) for time_ns, action in self._system._scheduled if self._is_own_call(action))
        return [(time_ns, Call(*cast("Call", call).arguments[1:])) for time_ns, call in own]

    def _is_own_call(self, action: object) -> bool:
        return isinstance(action, Call) and action.verb == "_call_part" and action.arguments[0] == self._part_name

    # -- faults and invariants ------------------------------------------------------------------------

    def _region_members(self, name: Any, *, clients: bool) -> list[str] | None:
        if not isinstance(name, str) or self._world.has_node(name) or name in self._roles:
            return None
        if (members := self._system._region_members(name, clients=clients)) is None:
            return None
        prefix = f"{self._part_name}."
        if not (own := [node.removeprefix(prefix) for node in members if node.startswith(prefix)]):
            raise ParameterError("node", name, f"a region with a node of {self._part_name!r}")
        return own

    def _in_system(self, fault: Any) -> Any:
        """Return a fault with the names that the system uses."""

        def full_name(node: Any) -> Any:
            if isinstance(node, str) and not self._world.has_node(node) and Target.parse(node).is_valid_for(self.nodes):
                return str(Target.parse(node).in_part(self._part_name))
            is_role = isinstance(node, str) and not self._world.has_node(node) and node in self._named_roles
            return f"{self._part_name}.{node}" if is_role else self._world.full_name(node)

        fault = renamed(fault, full_name)
        if isinstance(fault, Mapping) and isinstance(link := fault.get("weather"), Mapping):
            return {"weather": {**link, "from": link.get("from") or (None if link.get("to") else self._part_name)}}
        return fault

    def apply_fault(self, fault: str | Mapping[str, Any]) -> Self:
        self._system.apply_fault(self._in_system(fault) if isinstance(fault, Mapping) else fault)
        return self

    def _plan_faults(self, plan: Plan) -> None:
        if plan.schedule is not None:
            raise ParameterError("plan", plan, "a plan without a schedule: apply this one to the whole system")
        self._system._plan_faults(Plan((time, self._in_system(fault)) for time, fault in plan))

    def _check_plan(self, faults: Any) -> None:
        self._system._check_plan([(time, self._in_system(fault)) for time, fault in faults])

    def _consistency_model(self) -> str | None:
        """Return the part's model, unless keys move, or it rests on a session that a caller has lost in a crash."""
        model, system = super()._consistency_model(), self._system
        if self._part_name in system._resharded:
            return None
        if model != "sequential" or not system._has_clients(self):
            return model
        plan = system._resolved_plan(system._run_record().plan)
        crashed = {node for _, fault in plan if "crash" in fault or "wipe" in fault for node in named(fault)}
        return None if any(self._part_name in system._callees[node.partition(".")[0]] for node in crashed) else model

    def _with_run(self, history: History, load: int | None = None) -> History:
        if (pool := self._system._resharded.get(self._part_name)) and self._system[pool]._move_ops:
            history._with_facts(unknown_start=f"keys have moved, so only the history of {pool!r} has all their writes")
        return super()._with_run(history, load)

    def _planner(self) -> Any:
        world = self._part_class._new_world(self, {})
        world.spawn(dict.fromkeys(self._world.names, _Placeholder()))
        return world

    @journaled
    def watch(self, invariants: Invariants = True) -> Self:
        chosen, protocol = self._named_invariants(invariants), self._protocol
        self._added = {**self._added, **predicates_in(chosen)}
        built_in, own = self._split_invariants(chosen)
        if isinstance(built_in, bool):
            built_in = World.invariants(protocol) if built_in and protocol else []
        self._watched = (*built_in, *(f"{self._part_name}.{name}" for name in own))
        self._system.watch(self._system._selected)
        return self

    # -- copies and records ---------------------------------------------------------------------------

    def fork(self, seed: int | None = None) -> Self:
        return cast("Self", self._system.fork(seed)[self._part_name])

    def again(self, *, trace: TraceLevel = "full") -> Self:
        return cast("Self", self._system.again(trace=trace)[self._part_name])

    def _part_notes(self) -> dict[str, Any]:
        """Return the data that is saved for this part."""
        return self._saved_values()

    def _load_part_notes(self, notes: Mapping[str, Any]) -> None:
        self._refuse_later(notes)
        self._load_values(notes)

    def _unsaved_attributes(self) -> dict[str, Any]:
        return super()._unsaved_attributes() | {"_part_class": referred(self._part_class)}

    def __reduce_ex__(self, protocol: Any) -> tuple[Any, ...]:
        return operator.getitem, (self._system, self._part_name)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Part) and vars(other) is vars(self)

    def __hash__(self) -> int:
        return id(vars(self))

    def _warm_time(self, load: int | None = None) -> float:
        parts = map(self._system.__getitem__, connected(self._system._callees, self._part_name))
        return max((warm_time(part) for part in parts if isinstance(part, LoadBalancer)), default=-math.inf)

    def _region_of(self, node: str) -> str | None:
        return self._system._region_of(f"{self._part_name}.{node}") if self._system._sites else None

    def _explainer(self, load: int) -> Any:
        return self._system._explainer(self._world.load_numbers()[load])

    _require_playable = _refused("the player")

    def _sent_by_kind(self) -> Mapping[str, int]:
        if self._system._world.metrics(self._part_index) is not None:
            return super()._sent_by_kind()
        what = "the message counts of a part that has no counters of its own"
        return self._traced_kinds(self._recorded(what, "full", refuse=Gap.LEVEL | Gap.DROPPED))

    def set_trace(self, level: TraceLevel, *, clear: bool = False) -> Self:
        self._system.set_trace(level, clear=clear)
        return self


class _Placeholder:
    """A node of a world that only draws fault plans."""

    def on_start(self, cx: Any) -> None:
        pass


@lru_cache(maxsize=64)
def _class_of(kind: type[Cluster]) -> type[Part]:
    members: dict[str, Any] = {"__slots__": ("_system",), "__module__": kind.__module__, "__doc__": kind.__doc__}
    members["load_from"] = kind.load_from  # stays bound to the class of whole clusters
    return type(kind.__name__, (Part, JoinedPool, kind) if issubclass(kind, LoadBalancer) else (Part, kind), members)


def attributes_of(kind: type[Cluster], index: int, name: str) -> dict[str, Any]:
    """Return the attributes of a part before its constructor has run."""
    return {**initial_attributes(), "_part_class": kind, "_part_index": index, "_part_name": name}


def part_of(system: System, attributes: dict[str, Any]) -> Part:
    """Return the part of a system that has these attributes."""
    part = object.__new__(_class_of(attributes["_part_class"]))
    part._system, part.__dict__ = system, attributes
    return part
