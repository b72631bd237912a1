"""The ``System`` cluster."""

from __future__ import annotations

import graphlib
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from copy import copy
from dataclasses import replace
from functools import partial
from typing import Any, NoReturn, Self, Unpack, cast

import numpy as np

from ... import units
from ..._core import World
from ..._keys import by_key, resolved
from ..._support._room import fits
from ..._support._rules import Rule, Rules
from ...checkers.history import History
from ...cluster import Cluster, Traits
from ...cluster.base import NODE_BYTES, _class_of_protocol
from ...cluster.faults import watching
from ...cluster.faults.fault_effects import ALL_NODES
from ...cluster.faults.groups import FaultGroup
from ...cluster.faults.machine_use import Uses
from ...cluster.faults.plan import Plan, named, renamed
from ...cluster.faults.tolerance import Tolerance
from ...cluster.hardware import Machine, Pace, at_least, pace_of
from ...cluster.invariants import Predicate, Selection, _ClassOrInstanceMethod
from ...cluster.nodes.portrait import LogSummary, NodeSummary, Verb
from ...cluster.options import ClusterOptions
from ...cluster.originals import Original
from ...cluster.placement import OTHERS
from ...cluster.workload_options import Clients
from ...cluster.workloads.operation import Op
from ...cluster.workloads.workload import Load, Workload
from ...errors import LiveError, NoEffectWarning, ParameterError, ParameterTypeError, UnexplorableError, warn
from ...errors.vacuous import quietly
from ...measure.breakdown import Explain
from ...units import Duration
from ..load_balancer import LoadBalancer
from ..load_balancer.settings import listing
from ..load_balancer.theory import balancer_service
from ..store import StoreCluster
from . import latency, names, views
from .description import (
    MAX_GUESTS,
    PROPAGATE_RULES,
    Description,
    callees_of,
    callers_of,
    delays_of,
    describe_all,
    machine_options,
    propagated,
    services_of,
    system_machine,
)
from .fault_load import start_loads
from .fault_model import DerivedTolerance, fault_groups
from .graph import changes_around, reachable
from .initial_state import with_initial_state
from .invariants import predicates_of
from .part import Part, attributes_of, part_of
from .pool import JoinedPool
from .uncalled import warn_of_uncalled_parts

__all__ = ["System"]

CALL_TIMEOUT = at_least("1s")

_TIMEOUT_RULES = Rules(
    call_timeout=Rule(
        lambda remote: not remote,
        "as one duration if all called parts have clients",
        "Name them, as in {'db': '200ms'}",
    )
)


@PROPAGATE_RULES.document
@_TIMEOUT_RULES.document
class System(Cluster):
    """A service made of named parts that call each other, with one clock, network, seed and trace.

    Nodes and roles are named ``"db.n0"`` and ``"db.leader"``. In a fault, ``"db"`` means all servers of that part.
    ``system["db"]`` is the part, with the methods of its class; it names its own nodes ``"n0"``, and so on.
    Time, ``fingerprint``, ``heal()`` and the trace level are those of the whole system, also on a part.

    Parameters
    ----------
    parts : mapping of str to Cluster
        Clusters that have not run: pools, stores that take reads and writes, and ``Cluster.of`` nodes in Python. They
        are copied. Each keeps its ``hardware``, ``disk``, ``service``, ``check_invariants`` and ``tolerance``. The
        first one gets the system's workloads. A system has the network of its parts' hardware, as changed by its own.
    call_timeout : duration, or mapping of str to duration
        The time after which the outcome of a call is unknown, for parts that have no clients: Python nodes,
        :class:`Crdt` and :class:`Dsm`. Such calls go over the network to the part's nodes in turn, at most once.
        A mapping sets it by part, for any part: a call to :class:`Raft` otherwise waits until it is answered.
    propagate : bool, str or list of str
        The context that a pool passes on with each call: ``"deadline"``, ``"priority"``, or with True both. A deadline
        is the end of the ``timeout`` of the request that a server works on. Its calls end then, with their retries, and
        every pool drops a waiting request whose deadline has passed. Work that has started is not interrupted.
    **options
        As for :class:`distlab.Cluster`.

    Raises
    ------
    ParameterError
        If a part cannot be joined or has a ``seed`` or ``network``, a backend is unknown, or backends form a cycle.

    Warns
    -----
    NoEffectWarning
        After a run, if a part has got no request, or if a cluster in ``parts`` was used in place of ``system[name]``.

    Notes
    -----
    A swarm's load goes to the first part, with three keys for each store, and to each part that is no pool's backend. A
    part that your code may call gets only reads. Your code behind a pool gets reads and writes, or its store's own
    requests if more of those succeed in a trial on a fork. A ``mix`` in the pool's ``tolerance.load`` decides instead.
    Recovery times add up along the calls. Raft's ``"session"`` reads are not checked in a run in which a caller
    crashes, since it loses its session.

    If you set the system's ``tolerance``, changed ``hazards`` hit every part, and a number as ``most_down`` counts all
    nodes together. A mapping replaces the budgets of the parts that it covers.

    Examples
    --------
    >>> import distlab as dl
    >>> site = dl.System({"web": dl.LoadBalancer(2, work="1ms", workers=8, backend="db"), "db": dl.Raft(3)}, seed=1)
    >>> load = site.workload(rate=100, until="2s")
    >>> site.at("1s").crash("db.leader").run(until="3s")
    <System of web, db at 3 s, seed 1, hardware 'lan'>
    >>> site.history.check("linearizable").ok, len(site["db"].history) == len(load)
    (True, True)
    """

    _traits = Traits(protocol="system")
    _is_joined = True
    _kept = (
        "_callees",
        "_first_faults",
        "_hop_seconds",
        "_network_duplicates",
        "_part_faults",
        "_propagate",
        "_resharded",
        "_saved_parts",
        "_sites",
    )
    _parts: dict[str, dict[str, Any]]  # the attributes of each part
    _callees: dict[str, tuple[str, ...]]  # the parts that each part may call
    _resharded: Mapping[str, str] = {}  # the pool of each group that takes part in its moves
    _sites: Mapping[str, int] | None = None  # the regions that the network gives by name
    _hop_seconds: dict[str, float]  # the mean time of one message to each part
    _network_duplicates: bool
    _propagate: tuple[str, ...] = ()
    _part_faults: tuple[tuple[float, Any, list[Any]], ...] = ()  # time, fault that names a part, and its expansion
    _last_derived: tuple[object, Tolerance] | None = None  # the inputs of the fault model, and that model
    _originals: tuple[Original, ...] = ()  # the clusters that the parts were copied from
    _first_faults: Mapping[str, float] = {}  # the time of the first fault that names a node of each part
    _checked_requests = 0  # the number of outside requests at the last search for uncalled parts
    _is_wiring = False  # whether new nodes must wait with their start, in which they may call

    def __init__(
        self,
        parts: Mapping[str, Cluster],
        *,
        call_timeout: Duration | Mapping[str, Duration] = CALL_TIMEOUT,
        propagate: bool | str | Sequence[str] = False,
        **options: Unpack[ClusterOptions],
    ) -> None:
        described = describe_all(parts)
        self._callees, self._propagate = callees_of(described), propagated(propagate, described)
        self._parts = {name: attributes_of(described[name].kind, index, name) for index, name in enumerate(described)}
        given: dict[str, Any] = {**options}
        invariants, rules = given.pop("check_invariants", False), services_of(options)[1]
        self._machine = system_machine(options, described)
        super().__init__(described, **{name: given[name] for name in given if name not in ("disk", "service")})
        watching.unused(parts.values())
        network = self._world_settings["network"]
        self._hop_seconds, self._network_duplicates = {}, bool(network.get("duplicate"))
        self._journal.is_recording = True  # the calls on the parts belong to the constructor
        self._construct_parts(described, given, call_timeout)
        del self._machine  # only the constructor needs it, so it is not saved
        if self._sites:
            names.warn_of_unused_regions(self, self._sites)
        self._serve(by_node := {node: takes for name, takes in rules.items() for node in names.members(self, name)})
        if rules or "places" in self._world_settings["network"]:
            for pool in (part for part in self._each_part() if isinstance(part, JoinedPool)):
                pool._hop = None  # its constructor has not seen these delays
                balancers = [f"{pool._part_name}.{name}" for name in pool.balancers]
                pool._balancer_service = max(pool._balancer_service, balancer_service(by_node, balancers))
        for name, part in described.items():
            if part.options.get("check_invariants", False) is not False:
                self[name].watch(part.options["check_invariants"])
        if invariants is not False:
            self.watch(invariants)
        self._journal.is_recording = False
        for name, part in described.items():
            if part.tolerance is not None:
                self[name].tolerance = part.tolerance
        self._originals = tuple(Original.of(part, name) for name, part in parts.items() if isinstance(part, Cluster))
        if type(self) is System and (arguments := self._journal.made) is not None:
            made = {name: part._replace(tolerance=None) for name, part in described.items()}
            self._journal.made = (made,), {name: value for name, value in arguments[1].items() if name != "parts"}

    # -- construction ---------------------------------------------------------------------------------

    def _machine_of(self, options: Mapping[str, Any]) -> Machine:
        return self._machine

    def _new_world(self, settings: dict[str, Any]) -> World:
        return World(settings, list(self._parts))

    def _join(self, nodes: Mapping[str, Any]) -> None:
        """Add no nodes: the parts do that."""

    def _assign_regions(self, sites: Mapping[str, int], initial: Iterable[str]) -> list[int]:
        if unknown := [name for name in sites if name != OTHERS and name.partition(".")[0] not in self._parts]:
            raise ParameterError("network.places", unknown[0], f"parts ({listing(self.parts)}), their nodes, or '*'")
        self._sites = dict(sites)
        return list(sites.values())

    def _region_members(self, name: Any, *, clients: bool) -> list[str] | None:
        return None if name in self else super()._region_members(name, clients=clients)

    def _site_of(self, node: str) -> int | None:
        return names.site_of(self._sites or {}, *node.split(".", 1))

    def _construct_parts(
        self, described: Mapping[str, Description], options: Mapping[str, Any], call_timeout: Any
    ) -> None:
        """Run the constructor of each part in this world, connect the parts, and start the nodes."""
        unstated = dict.fromkeys(["places", "between", *self._default_costs])
        network, paces = replace(self._machine.network, **unstated), []
        for name in sorted(described, key=lambda name: not described[name].kind._traits.protocol):
            kind, arguments, own, *_ = described[name]
            self._is_wiring = not kind._traits.protocol  # the constructor of a built-in part reads its running nodes
            shared = machine_options(own, options) | {"network": network}
            outer = delays_of(name, own | shared, options, self._machine.network)
            with quietly():  # the original has issued its warnings
                self[name]._construct(arguments, own, shared, outer)
            paces.append(pace_of(own | shared | outer))
        self._is_wiring = True
        callers = {name: callers_of(self[name]) for name in described if self._callees[name]}
        if (count := sum(len(nodes) * len(self._callees[name]) for name, nodes in callers.items())) > MAX_GUESTS:
            raise ParameterError("parts", count, f"at most {MAX_GUESTS:,} pairs of a node and a part that it may call")
        fits(NODE_BYTES * count, "parts", count)
        for name, nodes in callers.items():
            self._add_guests(name, nodes)
        self._set_entries(call_timeout, max(paces))
        self._is_wiring = False
        self._start_nodes()

    def _set_entries(self, call_timeout: Any, pace: Pace) -> None:
        """Set the timeouts of calls, and the nodes that take them in the parts without clients."""
        called = dict.fromkeys(callee for callees in self._callees.values() for callee in callees)
        by_part, default = (call_timeout, CALL_TIMEOUT) if isinstance(call_timeout, Mapping) else ({}, call_timeout)
        units.positive(default, "call_timeout")
        if unknown := [name for name in by_part if name not in called]:
            raise ParameterError("call_timeout", unknown[0], f"parts that another part calls ({listing(list(called))})")
        remote = [name for name in called if not self._has_clients(self[name])]
        if default != CALL_TIMEOUT:
            _TIMEOUT_RULES.check(remote, "call_timeout")
        default = pace.fit(default, 10)
        for name, timeout in {**dict.fromkeys(remote, default), **by_part}.items():
            part, timeout_ns = self[name], units.positive(timeout, f"call_timeout[{name!r}]")
            if isinstance(part, JoinedPool) and part._settings.breaker and part._settings.timeout is None:
                problem = f"the breaker of {name!r} would not count it. Give that pool timeout={timeout!r} instead"
                raise ParameterError(f"call_timeout[{name!r}]", timeout, "no value beside a breaker", problem)
            nodes = [f"{name}.{node}" for node in part._callable_nodes() or part.nodes] if name in remote else []
            self._world.wire({"entries": {"part": part._part_index, "nodes": nodes, "timeout": timeout_ns}})

    @staticmethod
    def _has_clients(part: Cluster) -> bool:
        return bool(part._traits.protocol) and hasattr(part, "client")

    def _add_guests(self, name: str, nodes: Sequence[str]) -> None:
        """Give each of these nodes of a part a client of each part that it may call, unless it has one."""
        hosts, sites = [f"{name}.{node}" for node in nodes], self._sites
        self._sites = None  # a guest is in the region of its host
        try:
            for callee in filter(self._has_clients, map(self.__getitem__, self._callees[name])):
                new = [host for host in hosts if not self._world.has_node(f"{callee._part_name}.{host}")]
                for host in new:
                    callee.client(host)
                self._world.wire({"guests": [(host, f"{callee._part_name}.{host}") for host in new]})
        finally:
            self._sites = sites

    def _spawn(self, name: str, nodes: dict[str, Any]) -> None:
        """Add nodes to a part."""
        sites = [(f"{name}.{node}", names.site_of(self._sites, name, node)) for node in nodes] if self._sites else []
        self._world.spawn(nodes, self._parts[name]["_part_index"])
        if sites:
            self._world.wire({"sites": sites})

    # -- mistakes that only a run shows ---------------------------------------------------------------

    def _after_run(self) -> None:
        super()._after_run()
        self._check_originals()
        if not self._swarm.is_in_fault_run:  # a fault run loads every part
            warn_of_uncalled_parts(self)

    def _check_originals(self) -> None:
        self._originals = tuple(original for original in self._originals if not original.is_settled)
        for original in self._originals:
            original.check(has_own_faults=original.name in self._first_faults)

    _require_fault_runs = _check_originals

    def _note_faults(self, faults: Iterable[tuple[float, Any]]) -> None:
        super()._note_faults(faults := list(faults))
        first = dict(self._first_faults)
        for time, fault in faults:
            for name in (node.partition(".")[0] for node in named(fault)):
                first[name] = min(time, first.get(name, time))
        self._first_faults = first

    # -- parts and nodes ------------------------------------------------------------------------------

    @property
    def parts(self) -> list[str]:
        """The names of the parts."""
        return list(self._parts)

    def __getitem__(self, name: str) -> Any:
        """Return a part. Its history has the requests that it has received, and running it runs the whole system."""
        if not isinstance(name, str) or name not in self._parts:
            error = ParameterError if isinstance(name, str) else ParameterTypeError
            raise error("part", name, f"the name of a part ({listing(self.parts)})")
        return part_of(self, self._parts[name])

    def __contains__(self, name: object) -> bool:
        return isinstance(name, str) and name in self._parts

    __iter__ = None  # __getitem__ alone would make it look like a sequence

    def _each_part(self) -> Iterator[Any]:
        return map(self.__getitem__, self._parts)

    def _gathered(self, of_part: Callable[[Any], Iterable[str]]) -> list[str]:
        """Return names from all parts, each with that of its part."""
        return [f"{part._part_name}.{name}" for part in self._each_part() for name in of_part(part)]

    @property
    def _front(self) -> Any:
        return next(self._each_part())

    def _locate(self, node: Any) -> tuple[Any, str]:
        """Return the part of a node, and its name there."""
        part, _, name = self._known(names.full_name(self, node)).partition(".")
        return self[part], name

    def _is_guest(self, node: str) -> bool:
        """Return whether a node, such as ``db.web.s0``, is the client through which another calls its part."""
        part, _, host = node.partition(".")
        return part in self._callees.get(host.partition(".")[0], ()) and self._world.has_node(host)

    @property
    def nodes(self) -> list[str]:
        """The names of the nodes of all parts, without their clients."""
        return self._gathered(lambda part: part.nodes)

    @property
    def clients(self) -> list[str]:
        """The names of the clients outside of the system."""
        return [node for node in self._gathered(lambda part: getattr(part, "clients", ())) if not self._is_guest(node)]

    @property
    def _roles(self) -> tuple[str, ...]:
        return tuple(self._gathered(lambda part: part._roles))

    def _fault_targets(self) -> list[str]:
        return [node for node in self._world.names if not self._is_guest(node)]

    @property
    def _named_roles(self) -> tuple[str, ...]:
        return tuple(self._gathered(lambda part: part._named_roles))

    def _relay_nodes(self) -> Sequence[str]:
        return self._gathered(lambda part: part._relay_nodes())

    def up(self, node: str) -> bool:
        return super().up(self._known(names.full_name(self, node)))

    def status(self, node: str) -> dict[str, Any]:
        part, name = self._locate(node)
        return dict(part.status(name))

    def state(self, node: str) -> dict[str, Any]:
        part, name = self._locate(node)
        return dict(part.state(name))

    def fingerprint_of(self, nodes: Iterable[str]) -> int:
        return super().fingerprint_of(self._nodes_named(units.members(nodes, "nodes", "a list of nodes or parts")))

    def service(self, takes: Any, node: str | None = None, kind: str | None = None) -> Self:
        for member in names.members(self, node):
            super().service(takes, None if member is None else self._known(member), kind)
        return self

    def _check_service(self, takes: Any, node: str | None, kind: str | None) -> None:
        for member in names.members(self, node):
            super()._check_service(takes, None if member is None else self._known(member), kind)

    def _note_service(self, rules: Iterable[tuple[str | None, Any]]) -> None:
        super()._note_service((member, takes) for node, takes in rules for member in names.members(self, node))

    def _serves_part(self, name: str) -> bool:
        """Return whether the system has given a service time to any node of a part."""
        return any(node == ALL_NODES or node.startswith(f"{name}.") for node in self._effects.served_nodes or ())

    # -- pictures -------------------------------------------------------------------------------------

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot a row for each part over one time axis, with faults and moves shaded. Returns ``ax``, or a panel.

        Parameters
        ----------
        ax : matplotlib.axes.Axes, optional
            The axes in whose area to draw; a new figure by default.
        **options
            ``parts`` names the rows. By default more than four shards share a row, and there are at most ten.
            ``window`` is a pair of times. ``show`` names the columns: ``"requests"`` (arrivals, and successes and
            failures when they end), ``"latency"`` (at the time of the requests, as in :meth:`Load.summary`; lower
            bounds and failures are marked), ``"queue"`` (the requests that a pool holds, or that another part has not
            answered), ``"utilization"`` (of a part's servers that are not drained), ``"servers"`` (those that a pool's
            first balancer uses, has found unhealthy, and has ejected) and ``"hit_rate"``. By default, the last three
            appear if there is a pool, if its servers have changed, and if there is a cache. ``label`` names the run in
            the legend of a single panel, by default the latency of the first part, which other runs can share.

        Examples
        --------
        >>> import distlab as dl
        >>> site = dl.System({"web": dl.LoadBalancer(2, backend="db"), "db": dl.Raft(3)})
        >>> site.workload(rate=50)
        >>> site.run(until="2s").plot(show="latency", window=("1s", "2s")).get_ylabel()
        'web'
        """
        from ...plot.systems._tiers import tiers

        return tiers(self, ax, **options)

    def plot_request(
        self,
        request: Op | int | None = None,
        ax: Any = None,
        *,
        quantile: float | None = None,
        window: tuple[Duration, Duration] | None = None,
    ) -> Any:
        """Plot one request as a waterfall: a row for each call and each try, with its critical path in full colour.

        It needs no trace, and draws at most 45 rows. :meth:`LoadSummary.breakdown` defines the activities.

        Parameters
        ----------
        request : Op or int, optional
            An operation, or a row number of :attr:`history`. By default the slowest request, answered or not.
        ax : matplotlib.axes.Axes, optional
            The axes to draw on; a new figure by default.
        quantile : float, optional
            Chooses the request by its latency instead: 0.5 is the median.
        window : (duration, duration), optional
            Chooses among the requests that were sent in this time.

        Examples
        --------
        >>> import distlab as dl
        >>> site = dl.System({"web": dl.LoadBalancer(2, backend="db"), "db": dl.Raft(3)})
        >>> op = site["web"].request("x")
        >>> [label.get_text().strip() for label in site.run_for("1s").plot_request(op).get_yticklabels()]
        ['web: read x', 's0', 'db: read x']
        """
        from ...plot.systems._waterfall import waterfall

        return waterfall(self, request, ax, quantile=quantile, window=window)

    def _repr_html_(self) -> str:
        from ... import widgets

        return widgets.system_html(self)

    def _warm_time(self, load: int | None = None) -> float:
        return self._receiver(load)._warm_time()

    def _explainer(self, load: int) -> Explain:
        return partial(latency.breakdown_of, self, load)

    def node_summary(self, node: str) -> NodeSummary:
        return views.summary_of(self, node)

    def _partial_summary(self, node: str, entries: slice, known: LogSummary | None) -> NodeSummary:
        return views.summary_of(self, node, entries, known)

    def _verbs_of(self, node: str) -> Mapping[str, Verb]:
        return views.verbs_of(self, node)

    def _host_of(self, node: str) -> str:
        return node.partition(".")[2] if self._is_guest(node) else node

    def _timeline(self) -> dict[str, Any]:
        return views.with_parts(self, super()._timeline())

    # -- requests -------------------------------------------------------------------------------------

    def client(self, name: str) -> Any:
        """Return the client with this name of the first part."""
        if not hasattr(self._front, "client"):
            raise ParameterError("name", name, f"no client, since {self.parts[0]!r} has none: use call(node, request)")
        return self._front.client(self._in_front(name))

    def _in_front(self, name: Any) -> Any:
        """Return the name that a node has within the first part."""
        return name.removeprefix(f"{self.parts[0]}.") if isinstance(name, str) else name

    def workload(self, clients: Clients = None, **options: Any) -> Load:
        """Start a workload of the first part, with the options of that part's ``workload``."""
        if isinstance(clients, list | tuple):
            clients = list(map(self._in_front, clients))
        load: Load = self._front.workload(**options) if clients is None else self._front.workload(clients, **options)
        return load if self._is_store(self._front) else Load(self, self._world.workload_count() - 1)

    def load(self, workload: Workload) -> Load:
        """Start a workload on clients of one part."""
        parts, clients = zip(*map(self._locate, units.instance(workload, "workload", Workload).clients), strict=True)
        if len(set(parts)) > 1:
            raise ParameterError("workload.clients", workload.clients, "nodes of one part")
        load: Load = parts[0].load(replace(workload, clients=clients))
        return load

    @property
    def _loaded(self) -> int:  # type: ignore[override]
        return self._world.workload_count()

    def call(self, node: str, call: Any) -> Op:
        part, name = self._locate(node)
        op: Op = part.call(name, call)
        return op

    def _request_data(self, node: str, request: Any, parameter: str) -> Any:
        part, name = self._locate(node)
        return part._request_data(name, request, parameter)

    def run_until(self, condition: Op | Callable[..., object], timeout: Duration | None = None) -> bool:
        if isinstance(condition, Op) and isinstance(part := condition._cluster, Part) and part._part_name in self:
            return bool(self[part._part_name].run_until(condition, timeout))
        return super().run_until(condition, timeout)

    def _call_part(self, name: str, method: str, arguments: tuple[Any, ...]) -> None:
        """Make a call that was scheduled on a part. Saved files hold this method's name."""
        getattr(self[name], method)(*arguments)

    # -- histories ------------------------------------------------------------------------------------

    @staticmethod
    def _is_store(part: Cluster) -> bool:
        return bool(part._traits.protocol) and not isinstance(part, LoadBalancer)

    def _backends(self, name: str) -> tuple[str, ...]:
        """Return the parts to which a part passes its requests unchanged, also before and after its moves."""
        return self._callees[name] if isinstance(part := self[name], LoadBalancer) and part._settings.backends else ()

    def _reached(self, name: str) -> list[str]:
        """Return a part, and all parts that its requests reach unchanged."""
        return reachable([name], self._backends)

    def _spec_behind(self, name: str) -> str | type | None:
        """Return the state machine of the stores that a part's requests reach, if they have the same."""
        ends = (self[part] for part in self._reached(name) if not self._backends(part))
        specs = {end._spec if isinstance(end, StoreCluster) else None for end in ends}
        return specs.pop() if len(specs) == 1 else None

    def _promise(self) -> tuple[str | None, str]:
        return self._promise_behind(self.parts[0])

    def _promise_behind(self, name: str) -> tuple[str | None, str]:
        """Return the promise of the last part that a part's requests reach, unless users' code handles them there."""
        last = self[self._reached(name)[-1]]
        return (None, "") if self._callees[last._part_name] else Cluster._promise(last)

    def _stores_behind_code(self, name: str) -> list[StoreCluster]:
        """Return the stores other than of keys and values to which users' code may pass a part's requests."""
        callers = (part for part in self._reached(name) if not self._backends(part))
        callees = map(self.__getitem__, dict.fromkeys(callee for part in callers for callee in self._callees[part]))
        return [part for part in callees if isinstance(part, StoreCluster) and part._spec not in (None, "kv")]

    @property
    def _spec(self) -> str | type | None:
        return self._spec_behind(self.parts[0])

    @property
    def history(self) -> History:
        """The requests of outside clients to the first part, and to the parts that share its data by ``backend=``."""
        shared = set(self._reached(self.parts[0]))
        sharing = [name for name in self._parts if not shared.isdisjoint(self._reached(name))]
        if self._is_store(self._front) and not any(
            self._world.op_count(self[name]._part_index) for name in sharing[1:]
        ):
            history: History = self._front.history
            return history
        raw = self._raw_history()
        of_node = np.array([node.partition(".")[0] for node in raw["nodes"]])
        chosen = np.zeros(len(raw["node"]), np.bool_)
        for name in set(sharing).intersection(of_node[np.unique(raw["node"])].tolist()):
            if isinstance(part := self[name], StoreCluster) or not self._is_store(part):
                is_data = np.array([kind not in part._traits.administration for kind in raw["kinds"]])
                chosen |= (of_node == name)[raw["node"]] & is_data[raw["kind"]]
            else:
                warn(
                    NoEffectWarning,
                    "incomplete history",
                    f"history leaves out the requests sent to {name!r} directly, which have another form",
                )
        history = History._of(raw, chosen, self._spec)
        entries = sorted(set(of_node[np.unique(raw["node"][chosen])].tolist()))
        return self._with_run(with_initial_state(self, history, self.parts[0], entries))

    def _load_history(self, load: int) -> History:
        part = self._receiver(load)
        if self._is_store(part):
            return part._load_history(part._world.load_numbers().index(load))
        history = super()._load_history(load)._with_facts(spec=self._spec_behind(part._part_name))
        return with_initial_state(self, history, part._part_name, [part._part_name])

    def _change_times(self, load: int | None = None) -> tuple[float, ...] | None:
        return changes_around(self, self._receiver(load)._part_name, load)

    def _receiver(self, load: int | None) -> Part:
        """Return the part to which a workload sends its requests; without one, the first part."""
        client = self.parts[0] if load is None else self._world.workload(load)["clients"][0]
        return cast("Part", self[client.partition(".")[0]])

    # -- faults ---------------------------------------------------------------------------------------

    def apply_fault(self, fault: str | Mapping[str, Any]) -> Self:
        for one in names.expanded(self, fault):
            super().apply_fault(one)
        return self

    def _resolved_plan(self, plan: Plan) -> Plan:
        if all(map(self._world.has_node, plan.nodes)):
            return plan
        faults = ((time, one) for time, fault in plan for one in names.expanded(self, fault))
        return Plan(faults, variations=plan.variations)._with(plan._schedule)

    def _plan_faults(self, plan: Plan) -> None:
        super()._plan_faults(self._resolved_plan(plan))
        of_parts = [(time, fault) for time, fault in plan if any(name in self for name in named(fault))]
        self._part_faults += tuple((time, fault, names.expanded(self, fault)) for time, fault in of_parts)

    def _extend_part_faults(self) -> None:
        """Schedule the pending faults of whole parts for the servers that were added since."""
        pending, self._part_faults = [entry for entry in self._part_faults if entry[0] > self._now], ()
        for time, fault, before in pending:
            faults, known = names.expanded(self, fault), set(map(_nodes_of, before))
            if new := [(time, one) for one in faults if _nodes_of(one) not in known]:
                super()._plan_faults(Plan(new))
            self._part_faults += ((time, fault, faults),)

    def _plan_fault(self, time_ns: int, fault: str | Mapping[str, Any]) -> None:
        for node in Plan([(0, fault)]).nodes if self._scheduled else ():
            name, _, server = node.partition(".")
            if (
                name in self
                and isinstance(pool := self[name], LoadBalancer)
                and server in pool._planned_servers(time_ns)
            ):
                pool.at(f"{time_ns}ns").apply_fault(renamed(fault, cast("Any", pool._world)._local))
                return
        super()._plan_fault(time_ns, fault)

    def _check_plan(self, faults: Sequence[tuple[float, Any]]) -> None:
        super()._check_plan([(time, one) for time, fault in faults for one in names.expanded(self, fault)])

    def _nodes_named(self, group: Sequence[str]) -> list[str]:
        return [node for name in group for node in names.members(self, name)]

    tolerance = cast("Tolerance", DerivedTolerance())
    """The fault model, derived from those of the parts unless you assign one."""

    def _fault_models(self) -> list[FaultGroup]:
        return fault_groups(self)

    def _named_parts(self) -> dict[str, Cluster]:
        return {name: self[name] for name in self._parts}

    def _start_fault_workload(self, start: float, until: float) -> None:
        start_loads(self, start, until)

    @property
    def _declared_roles(self) -> tuple[str, ...]:
        return tuple(self._gathered(lambda part: part._roles if part._traits.protocol else part._declared_roles))

    def _callees_first(self) -> list[str]:
        """Return the parts, each after its callees. Users' code that could call in a circle calls later parts."""
        try:
            return list(graphlib.TopologicalSorter(self._callees).static_order())
        except graphlib.CycleError:
            backends = {name: self._backends(name) for name in reversed(self._parts)}
            order = graphlib.TopologicalSorter(backends).static_order()
            has_code = {name for name in backends if self._callees[name] and not backends[name]}
            return sorted(order, key=lambda name: not has_code.isdisjoint(self._reached(name)))

    def _machine_use(self, node: str | None) -> Uses:
        return Uses()  # _fault_obstacle asks the node's part

    def _fault_obstacle(
        self, kind: str, fields: Mapping[str, Any], node: str | None, uses: Uses
    ) -> tuple[str, str] | None:
        name, _, local = fields["node"].partition(".")
        for callee in self._callees[name] if kind.startswith("clock") else ():
            if kind != "clock_jump" or not self[callee]._machine_use(None).no_clock:
                return None  # its client of that part has timers, or may read the clock
        if kind == "slow" and super()._fault_obstacle(kind, fields, node, uses) is None:
            return None
        part: Cluster = self[name]
        return part._fault_obstacle(kind, fields, node and local, part._machine_use(node and local))

    # -- invariants -----------------------------------------------------------------------------------

    def _predicates(self) -> dict[str, Predicate]:
        return {name: found for part in self._each_part() for name, found in predicates_of(part)} | dict(self._added)

    @_ClassOrInstanceMethod
    def invariants(self: Any) -> list[str]:
        """Return the names of the parts' built-in invariants, and of predicates such as ``"locks.one_holder"``."""
        if isinstance(self, type):
            return sorted(World.invariants())
        protocols = {part._traits.protocol for part in self._each_part()} - {""}
        return sorted({*self._predicates(), *(name for protocol in protocols for name in World.invariants(protocol))})

    def _split_invariants(self, chosen: Selection) -> tuple[bool | list[str], dict[str, Predicate]]:
        of_parts = [name for part in self._each_part() for name in part._watched]
        if of_parts and (chosen is False or isinstance(chosen, list)):
            chosen = [*(chosen or ()), *of_parts]
        return super()._split_invariants(chosen)

    # -- forks and saves ------------------------------------------------------------------------------

    def _unshare(self) -> None:
        super()._unshare()
        self._parts = {name: copy(attributes) for name, attributes in self._parts.items()}
        for part in self._each_part():
            part._unshare()

    @property
    def _saved_parts(self) -> dict[str, tuple[str, dict[str, Any]]]:
        """The protocol and the saved attributes of each part."""
        return {part._part_name: (part._traits.protocol, part._part_notes()) for part in self._each_part()}

    def _restore(self) -> None:
        self._parts = {}
        for index, (name, (protocol, notes)) in enumerate(vars(self).pop("_saved_parts").items()):
            self._parts[name] = attributes_of(_class_of_protocol(protocol), index, name)
            self[name]._load_part_notes(notes)
        for part in self._each_part():
            part._restore()
        self._journal.calls.clear()

    def __reduce_ex__(self, protocol: Any) -> tuple[Any, ...]:
        """Add what a saved file lacks: the class of each part, and the attributes that users have set."""
        load, arguments, state = super().__reduce_ex__(protocol)
        parts = {part._part_name: part._unsaved_attributes() for part in self._each_part()}
        return by_key(_unpickled, (load, arguments, parts), state)

    def _keep_code(self) -> None:
        for part in self._each_part():
            part._keep_code()

    # -- what needs a single protocol -----------------------------------------------------------------

    def _require_explorable(self) -> None:
        raise UnexplorableError("explore() does not work on a System: model check each part alone, or use dl.swarm")

    def live(self, *_arguments: Any, **_options: Any) -> NoReturn:
        """Refuse to run as real processes."""
        raise LiveError("live() does not work on a System: only a single cluster can run as real processes")

    def snapshot(self, *_arguments: Any, **_options: Any) -> NoReturn:
        """Refuse to take a distributed snapshot. ``fork()`` and ``save()`` copy a system."""
        raise ParameterError("cluster", self, "a single cluster", "snapshot() does not work on a System: use fork()")

    def __repr__(self) -> str:
        time = units.number_text(self._now)
        return f"<{type(self).__name__} of {listing(self.parts)} at {time} s, seed {self.seed}{self._hardware_text}>"


def _nodes_of(fault: Any) -> tuple[str, ...]:
    return tuple(named(fault))


def _unpickled(load: Callable[..., System], arguments: tuple[Any, ...], parts: Mapping[str, Any]) -> System:
    """Load a system, and give its parts these attributes. Pickles hold this function's key."""
    system = load(*map(resolved, arguments))
    for name, attributes in parts.items():
        system._parts[name].update({key: resolved(value) for key, value in attributes.items()})
    return system
