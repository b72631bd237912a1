"""Gives the simulator the crashes that fall within handlers: those that a plan names, and those of a search."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from itertools import pairwise
from operator import itemgetter
from typing import TYPE_CHECKING, Any, NamedTuple

from ... import units
from ...errors import ParameterError
from .crash_points import FIRST_START, HANDLER_FIELDS, is_in_first_start, is_in_handler, is_outage, without_point
from .plan import Plan, _as_is, _ns
from .variations import PARTIAL_SENDS

if TYPE_CHECKING:
    from ..base import Cluster

NEVER = 2**64 - 1
"""A time after all others, in nanoseconds."""


class Window(NamedTuple):
    """A crash that may fall within a handler between two times. Unless it names its point, a search chooses that."""

    fault: Mapping[str, Any]
    begin_ns: int
    end_ns: int
    downtime_ns: int | None
    most_down: int | None = None
    """If given, the crash may happen many times, while fewer nodes than this are down."""


class HandlerSearch(NamedTuple):
    """The settings of a run that chooses its crash points as it goes: see ``sim/faults/crash_points.rs``."""

    windows: Sequence[Window] = ()
    rates: tuple[float, float] = (0.0, 0.0)
    most_crashes: int = 0


class HandlerCrashes:
    """The crash points of one run, none of which comes after ``until_ns``. ``others`` is the rest of its plan."""

    def __init__(
        self, cluster: Cluster, plan: Plan, until_ns: int = NEVER, search: HandlerSearch | None = None
    ) -> None:
        self._cluster, self._search, self._first = cluster, search or HandlerSearch(), 0
        self.others, self._windows = plan, list(self._search.windows)
        self._healed_ns, self._has_first, self._splits_sends = until_ns, False, PARTIAL_SENDS in plan._variations
        if any(is_in_handler(fault) for _, fault in plan):
            self._take_points(cluster._resolved_plan(plan), until_ns)
        crashes = _as_is((0.0, without_point(window.fault)) for window in self._windows)
        self._crashes = crashes._for(cluster) if crashes else []

    def _take_points(self, plan: Plan, until_ns: int) -> None:
        world, kept = self._cluster._world, []
        own = () if self._cluster._forks_by_replay else world.python_nodes()
        for part in plan._as_parts():
            if part.step or not is_in_handler(fault := part.faults[0][1][1]):
                kept.append(part)
                continue
            if not own or (world.has_node(node := fault["crash"]["node"]) and node not in own):
                allowed = "a dl.Node, since only its handlers can be interrupted. Hosts have the field 'before'"
                raise ParameterError("crash.node", fault["crash"]["node"], allowed)
            begin_ns, *restart = (_ns(at) for _, (at, _) in part.faults)
            if not is_in_first_start(fault):
                self._windows.append(Window(fault, begin_ns, until_ns, restart[0] - begin_ns if restart else None))
            elif begin_ns or self._has_first:
                raise ParameterError("crash.handler", FIRST_START, "this handler in one crash of a plan, at time 0")
            else:
                self._has_first = True  # see first_start.py
        self.others = plan._only(kept)

    def begin(self) -> None:
        """Let the crash points wait for their handlers."""
        if self._windows:
            self._first = self._cluster._world.add_crash_points(self.to_data())

    def to_data(self, *, only_now: bool = False) -> dict[str, Any]:
        """Return the crash points for the simulator. With ``only_now``, none waits beyond its own instant."""
        points = [
            {"fault": crash, "times": (window.begin_ns, window.begin_ns if only_now else window.end_ns)}
            | {"downtime": window.downtime_ns}
            | {"place": _place(window.fault), "most_down": window.most_down, "healed": self._healed_ns}
            for window, (_, crash) in zip(self._windows, self._crashes, strict=True)
        ]
        stops = [
            (_ns(begin), _ns(end) if end < NEVER else NEVER)
            for begin, end, fault in (self.others.episodes if self.others else ())
            if is_outage(fault)
        ]
        # The crashes of a search are not in the plan, and so overlap none of its outages.
        outages = [((NEVER, NEVER) if self._search.windows else stop, stop) for stop in stops]
        search = {"seed": self._cluster.seed, "rates": self._search.rates, "left": self._search.most_crashes}
        return {"points": points, "outages": outages, "search": search, "splits_sends": self._splits_sends}

    def reached(self) -> Plan:
        """Return the crashes so far, each with its point and its restart."""
        return self.plan_of(self._cluster._world.reached_crash_points() if self._windows else ())

    def plan_of(self, reached: Sequence[tuple[int, tuple[int, int], Mapping[str, Any]]]) -> Plan:
        """Convert the crash points that the simulator reports as reached."""
        entries: list[tuple[float, Any]] = []
        for index, (time_ns, restart_ns), place in reached:
            if 0 <= index - self._first < len(self._windows):
                window = self._windows[index - self._first]
                point = {name: value for name, value in place.items() if value != HANDLER_FIELDS[name]}
                entries.append((units.seconds(time_ns), {"crash": {**window.fault["crash"], **point}}))
                if window.downtime_ns is not None:
                    restart = {"recover": {"node": window.fault["crash"]["node"]}}
                    entries.append((units.seconds(restart_ns), restart))
        return _as_is(entries)

    def count(self) -> int:
        """Return the number of the cluster's crashes within handlers, including one within a first start."""
        reached = self._cluster._world.reached_crash_points() if self._windows or self._has_first else ()
        return sum(index >= self._first or self._has_first for index, *_ in reached)


def add_reached(plan: Plan, reached: Plan) -> None:
    """Add crash points to the plan of their run. One that lies within another outage of its target names its restart.

    The node may be running during such an outage: the role was vacant, or another fault's repair has restarted it.
    """
    crash_of = {id(restart): crash for (_, crash), (_, restart) in pairwise(reached) if "recover" in restart}
    stops, restarts = Counter[str](), Counter[str]()
    earlier: dict[int, tuple[int, int]] = {}  # the numbers of the target's stops and restarts before each stop
    for _, fault in sorted([*plan, *reached], key=itemgetter(0)):
        if "crash" in fault or "wipe" in fault:
            node = (fault.get("crash") or fault["wipe"])["node"]
            earlier[id(fault)] = stops[node], restarts[node]
            stops[node] += 1
        elif "recover" in fault:
            restarts[node := fault["recover"]["node"]] += 1
            if crash := crash_of.get(id(fault)):
                begun, ended = earlier[id(crash)]
                if restarts[node] != begun + 1:
                    crash["crash"]["restart"] = restarts[node] - ended
    plan._add(reached)


def may_write(cluster: Cluster) -> bool:
    """Return False if no node of a cluster ever writes to its disk."""
    return not cluster._machine_use(None).no_writes


def _place(fault: Mapping[str, Any]) -> dict[str, Any] | None:
    if not is_in_handler(fault):
        return None
    return {name: fault["crash"].get(name, default) for name, default in HANDLER_FIELDS.items()}
