"""What a pool has only as a part of a system: reads and writes, and callees."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Unpack

import numpy as np

from ... import units
from ..._core import nanoseconds
from ...checkers.history import History
from ...cluster.workload_options import Clients, WorkloadOptions, usable_by_machine, workload_method, workload_of
from ...cluster.workloads.workload import DEFAULT_KEYS, Commands, Load, for_machine, trace_for_machine
from ...errors import ParameterError
from ...traffic.trace import RequestTrace
from ..load_balancer import LoadBalancer
from ..load_balancer.measurements import overlapping_rates
from ..load_balancer.nodes import PROTOCOL
from ..load_balancer.rules import SHARING
from ..load_balancer.theory import warn_of_busy_balancers
from ..load_balancer.warming import Popularity
from .graph import OUTSIDE, calls_of, reachable
from .initial_state import with_initial_state
from .resharding import Resharding

if TYPE_CHECKING:
    from numpy.typing import ArrayLike

    from ...queueing import Prediction
    from ..load_balancer.settings import PoolSettings
    from .cluster import System

_CALLS = -1
"""Stands for the calls from other parts among the numbers of workloads."""


def _read_mostly(pool: JoinedPool) -> dict[str, float]:
    """Return YCSB's workload B as the default if requests reach a cache, since each write costs it an entry."""
    return {"reads": 0.95} if any(settings.cache for settings in pool._settings_reached()) else {}


class JoinedPool(Resharding):
    """Precedes ``LoadBalancer`` among the bases of a part."""

    _system: System

    @property
    def _callees(self) -> dict[str, int]:  # type: ignore[override]
        return {name: self._system._parts[name]["_part_index"] for name in self._system._callees[self._part_name]}

    @property
    def _spec(self) -> str | type | None:
        return self._system._spec_behind(self._part_name)

    def _promise(self) -> tuple[str | None, str]:
        return self._system._promise_behind(self._part_name)

    def _as_part(self, settings: PoolSettings) -> PoolSettings:
        system = self._system
        stores = tuple(name for name in self._callees if not isinstance(system[name], LoadBalancer))
        return replace(settings, propagate=system._propagate, stores=stores)

    def _join(self, nodes: Mapping[str, Any]) -> None:
        is_later = bool(self._world.node_count)  # the system connects the first servers, once all parts exist
        servers = [name for name, node in nodes.items() if "server" in node[PROTOCOL]]
        if self._move_ops:
            nodes = {**nodes, **{name: self._with_committed_ring(nodes[name]) for name in servers}}
        super()._join(nodes)
        if is_later and servers:
            self._system._add_guests(self._part_name, servers)

    @workload_method(
        unused=("width",), recorded=("costs",), usable=usable_by_machine, writes_text=True, own_defaults=_read_mostly
    )
    def workload(  # type: ignore[override]
        self,
        clients: Clients = None,
        *,
        cost: Any = None,
        priority: Any = None,
        warm: bool = False,
        commands: Commands | None = None,
        **options: Unpack[WorkloadOptions],
    ) -> Load:
        """Start a workload of reads and writes, or of the requests of the backend's state machine.

        If the requests reach a cache, ``reads`` is 0.95 by default.

        Parameters
        ----------
        clients, cost, priority
            As for :meth:`distlab.LoadBalancer.workload`. Costs apply in this pool only, and so do priorities unless
            the system has ``propagate=``.
        warm : bool
            Whether the caches of this pool and of those behind it are filled at the workload's start, as for
            :meth:`distlab.LoadBalancer.workload`. The cached values are None, so no store behind them may have data
            yet, and keys that are written before the start are left out.
        commands : list or callable, optional
            The commands for a user's state machine, as for :meth:`distlab.Raft.workload`.
        **options
            As for :class:`distlab.Workload`.
        """
        system, seed = self._system, f"{self.seed} {self._value_offset}"
        keys, reads, mix, limit = options["keys"], options["reads"], options["mix"], options["limit"]
        if keys is None and options["trace"] is None and not isinstance(mix, str):
            keys = self._declared_keys()
        if (spec := self._spec) is None and commands is not None:
            stores = system._stores_behind_code(self._part_name)
            spec = next((store._spec for store in stores if isinstance(store._spec, type)), None)
        requests = for_machine(spec, keys, reads, mix, commands, limit, seed)
        kinds = workload_of(self, ["client"], options, **requests)._mix()
        if kinds.get("transfer"):
            raise ParameterError("mix", "transfer", "requests for one key, since a pool passes on no others")
        is_sharded = any(len(system._backends(name)) > 1 for name in system._reached(self._part_name))
        if is_sharded and (spanning := [kind for kind in ("scan", "count", "add", "command") if kinds.get(kind)]):
            raise ParameterError("mix", spanning[0], "requests for one key, since the backend has shards")
        return self._start_workload(clients, cost, priority, warm, options, first_value=1, **requests)

    def _declared_keys(self) -> int | None:
        """Return the number of default keys, from k0 on, that shared memories have; None if the backends take all."""
        system = self._system
        stores = [name for name in system._reached(self._part_name) if not system._backends(name)]
        declared = [system[name]._initial_variables() for name in stores]
        missing = (
            index
            for index in range(DEFAULT_KEYS)
            if all(names is not None and f"k{index}" not in names for names in declared)
        )
        if (count := next(missing, None)) == 0:
            problem = (
                f"a workload uses the keys k0, k1 and so on, but {stores[0]!r} has no variable k0. Declare them in "
                "Dsm(variables=...), or pass a trace= whose keys are its variables"
            )
            raise ParameterError("keys", None, "variables of the shared memory", problem)
        return count

    def _pools_to_warm(self, requests: Popularity) -> list[tuple[LoadBalancer, Popularity]]:
        system, found = self._system, []
        reached = [(self._part_name, requests)]
        for name, own in reached:
            part = system[name]
            if not isinstance(part, LoadBalancer):
                if system._world.op_count(part._part_index) or part._initial_variables() is not None:
                    raise ParameterError("warm", True, f"False, since {name!r} may already have data that caches lack")
                continue
            found += [(part, own)] if part._settings.cache else []
            shards = part._settings.shards
            callees = own.owned(shards) if shards else ((callee, own) for callee in system._callees[name])
            reached += [pair for pair in callees if all(pair[0] != earlier for earlier, _ in reached)]
        return found

    def _written_keys(self) -> Collection[str]:
        system = self._system
        behind = map(system.__getitem__, reachable([self._part_name], system._callees.__getitem__))
        worlds = [part._world for part in behind if not isinstance(part, LoadBalancer)]
        requests = (request for world in worlds for request in world.request_keys(list(range(world.op_count()))))
        return {key for key, is_read in requests if isinstance(key, str) and not is_read}

    def _replayed(self, given: Any, trace: RequestTrace | None) -> RequestTrace | None:
        if trace is None:
            return None
        if trace._demands and not trace._distinct("keys"):  # such requests get no generated keys
            self._check_keyless("trace", given, "a trace with keys, or no costs and priorities")
        return trace_for_machine(self._spec, trace._made_of(trace._parts() | {"_kinds": given._kinds}))

    def _check_keyless(self, parameter: str, value: Any, allowed: str) -> None:
        """Refuse requests without keys if they would reach a store of keys."""
        for name in self._system._reached(self._part_name):
            part = self._system[name]
            if self._system._is_store(part) and not part._is_one_object and part._spec in (None, "kv"):
                raise ParameterError(parameter, value, f"{allowed}, since the backend {name!r} needs keys")

    def _server(self, name: Any, planned: Collection[str] = (), parameter: str = "server") -> str:
        name = name.removeprefix(f"{self._part_name}.") if isinstance(name, str) else name
        return super()._server(name, planned, parameter)

    def hit_rate(self, start: units.Duration | None = None, end: units.Duration | None = None) -> float:
        """Return the fraction of cache lookups from ``start`` and before ``end`` that were hits; nan without any."""
        if (start is None and end is None) or self._settings.cache is None:
            return super().hit_rate()
        start_ns = 0 if start is None else nanoseconds(start, "start")
        end_ns = None if end is None else nanoseconds(end, "end")
        if end_ns is not None and end_ns <= start_ns:
            raise ParameterError("end", end, "a time after start")
        rows = np.concatenate([self._rows(server, "lookups", time=(start_ns, end_ns)) for server in self.servers])
        return float(rows[:, 2].mean()) if len(rows) else math.nan

    def _settings_reached(self) -> list[PoolSettings]:
        parts = map(self._system.__getitem__, self._system._reached(self._part_name))
        return [part._settings for part in parts if isinstance(part, LoadBalancer)]

    def _check_balancers(self) -> None:
        super()._check_balancers()
        pool, rate = self, self._highest_rate()
        while len(pool._settings.backends) == 1 and pool._settings.cache is None:  # it passes on every request
            pool, rate = self._system[pool._settings.backends[0]], rate * pool._settings._copies
            if not isinstance(pool, JoinedPool):
                return
            if (busy := pool._balancer_load(rate)) >= 1:
                warn_of_busy_balancers(f"the balancers of {pool._part_name!r}", busy, pool._hardware_name)

    def _has_load_of_calls(self) -> bool:
        holds_workers = self._callees and self._settings.discipline != SHARING
        return bool(holds_workers or (self._system[self._part_name]._world.origins()["caller"] >= 0).any())

    def _offered_loads(self) -> list[float]:
        system, name = self._system, self._part_name
        callers = [caller for caller, callees in system._callees.items() if name in callees]
        if not (callers or self._has_load_of_calls()) or not (periods := overlapping_rates(system._world)):
            return super()._offered_loads()
        outcomes = system._world.outcomes()
        if not ((outcomes["load"] >= 0) & (outcomes["replied_ns"] >= 0)).any():
            problem = f"the offered load of {name!r} depends on the calls between parts. Call system.run() first"
            raise ParameterError("system", system, "a system that has served a request", problem)
        # Users' code may give its calls a cost of their own.
        is_measured = bool(self._callees) or not all(map(system._backends, callers))
        visits = self.visits() if is_measured and self._settings.discipline != SHARING else None
        held = float(np.mean(visits["ended"] - visits["started"])) if visits and len(visits["ended"]) else None
        ratios, own, loads = _calls_per_request(system), system[name]._world.load_numbers(), []
        for rates in periods:
            by_load = {own.index(number): rate for number, rate in rates.items() if number in own}
            by_load[_CALLS] = _rates_of_calls(system, rates, ratios)[name]
            loads.append(self._load_at(by_load, held) if any(by_load.values()) else 0.0)
        return loads

    def prediction(self, rate: ArrayLike | None = None) -> Prediction:
        system = self._system
        is_callee = any(self._part_name in callees for callees in system._callees.values())
        if rate is None and is_callee and system._loaded > self._loaded:
            raise ParameterError("rate", rate, "a rate, since other parts call this pool")
        return super().prediction(rate)

    @property
    def history(self) -> History:
        """The requests that the pool has received, from outside and from other parts."""
        raw = self._raw_history()
        history = History._of(raw, self._data_rows(raw), self._spec)
        return self._with_run(with_initial_state(self._system, history, self._part_name))

    def _load_history(self, load: int) -> History:
        return with_initial_state(self._system, super()._load_history(load), self._part_name)


def _calls_per_request(system: System) -> dict[tuple[str, str], float]:
    """Return the mean number of calls that a request has led to, by caller and callee."""
    ratios = {}
    for (caller, callee), calls in calls_of(system).items():
        if calls and caller != OUTSIDE:
            part = system[caller]
            # The requests that still wait in an overloaded pool will make their calls later.
            is_pool = isinstance(part, LoadBalancer)
            handled = sum(part.served().values()) / part._settings._copies if is_pool else part._world.op_count()
            ratios[caller, callee] = calls / handled if handled else 0.0
    return ratios


def _rates_of_calls(
    system: System, workloads: Mapping[int, float], ratios: Mapping[tuple[str, str], float]
) -> Mapping[str, float]:
    """Return the calls per second that each part gets if the workloads with these numbers have these rates."""
    arriving, total = defaultdict[str, float](float), defaultdict[str, float](float)
    for number, rate in workloads.items():
        arriving[system._receiver(number)._part_name] += rate
    for _ in system.parts:  # each round follows the calls one part further
        callers, arriving = arriving, defaultdict(float)
        for (caller, callee), ratio in ratios.items():
            arriving[callee] += callers[caller] * ratio
            total[callee] += callers[caller] * ratio
    return total
