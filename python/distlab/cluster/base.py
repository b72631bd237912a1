"""The class ``Cluster``, which is the base of every system, and the function that loads a saved cluster."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import fields as dataclass_fields
from dataclasses import replace
from typing import TYPE_CHECKING, Any, ClassVar, Self, Unpack, cast

from .. import units
from .._compat._saved import refuse_later
from .._core import World, nanoseconds
from .._support._room import fits
from .._support._tables import table
from .._usercode.current_run import Run
from .._usercode.subclasses import check_subclass
from ..errors import (
    InvariantViolation,
    ParameterError,
    ParameterTypeError,
    SaveFileError,
    SerializationError,
)
from ..errors._tla import advises_on_tla
from ..errors._warn import OneCall
from ..errors.guesses import explains_options, suggests_options
from ..units import Duration
from .by_hand import ByHand
from .clients.capacity import Measured
from .clients.method import OwnWorkloads
from .faults._durations import in_nanoseconds
from .faults.disk_errors import refuse_disk_errors
from .faults.fault_effects import NEMESIS_RULES, NO_TIME, FaultEffects
from .faults.first_start import has_only_started, interrupt_first_start
from .faults.groups import FaultGroup, is_selective, nemesis_plan, whole
from .faults.handler_crashes import HandlerCrashes
from .faults.injection import Call, FaultVerbs, Hazard
from .faults.plan import Plan, to_core
from .faults.tolerance import Tolerance
from .faults.watching import planned
from .going_live import GoingLive
from .hardware import Hardware, Machine, Pace, machine_of, pace_of
from .interface import Checkpoint
from .invariants import Invariants, Monitored
from .network import Disk, Network
from .observed import Observed
from .options import (
    ClusterOptions,
    TraceLevel,
    as_data,
    expand_options,
    list_forwarded_options,
)
from .pickling import reduced
from .placement import OTHERS, NodeRegions, region_names, sites_by_name
from .replay.journal import journaled
from .replay.repeating import TRACE_LEVEL
from .running import LATER, PROGRAMS, opened, save_to, saved_bytes
from .snapshot import ALGORITHMS, Snapshot, SnapshotAlgorithm, check_channels, check_size
from .tasks import hidden_names, list_methods
from .timing import Timed, initial_attributes
from .traits import Traits
from .wiring import Wiring
from .workloads.operation import Op
from .workloads.requests import bound_request, is_named, own_protocol_errors
from .workloads.workload import Load, Workload

if TYPE_CHECKING:
    from ..exploring.exploration import Exploration

__all__ = ["Checkpoint", "Cluster", "load"]

_ZONES = "lists of names of nodes"

NODE_BYTES = 12_000
"""Upper bound on the address space per node, in bytes: about 7 kB, plus spare capacity in the list of nodes."""


@suggests_options
class Cluster(Timed, FaultVerbs, ByHand, Wiring, Observed, OwnWorkloads, Monitored, Measured, GoingLive):
    """A simulated cluster: nodes with their network, disks and clocks. The same seed gives the same run.

    Create one with a protocol's class, such as :class:`distlab.Raft`, or with :meth:`of` from your own nodes. A default
    that such a class shows as ``at_least(...)`` grows with the latency, sync time and service time that you state.

    Parameters
    ----------
    nodes : mapping of str to node
        Objects with handlers (see :class:`distlab.Node`), or built-in nodes as data (``{"echo": {}}``).
    seed : int
        Seed of all random numbers: the same seed and the same calls give the same run.
    hardware : {"lan", "datacenter", "ideal"} or Hardware, optional
        The processor, disk and network of the servers; see :meth:`distlab.Hardware.named`. Clients cost nothing. The
        default is ``"lan"`` for services and your own nodes, and ``"ideal"`` for textbook algorithms, pools and
        ``manual=True``. Unless you state it, :meth:`explore`, swarms and :func:`distlab.endure` switch to ``"ideal"``.
    network : Network, optional
        Latency, loss and bandwidth. It changes only the settings that it states.
    disk : Disk, optional
        How long a write takes to become durable. It changes only the settings that it states. Unless the sync time is
        stated, swarms and :meth:`explore` choose it for nodes in Python.
    service : Distribution, duration, pair of durations, or mapping, optional
        How long a server takes to process a message or call, one at a time. A mapping sets it by node, or by node and
        kind, with ``"*"`` for all others: ``{"n0": "50ms", "*": {"query": "5ms", "*": "20ms"}}``.
    trace : {"summary", "off", "full"}
        The trace level. ``"summary"`` records faults and notes, ``"off"`` nothing, and ``"full"`` also every message,
        timer, call, write and commit.
    check_invariants : bool, list of str, or mapping of str to callable
        The invariants to check after every step, as for :meth:`watch`: all (True), those named, or all plus further
        predicates. A violation raises :class:`InvariantViolation`, after which the cluster cannot run any further.
    manual : bool
        Whether events happen only when you trigger them (``deliver``, ``fire``, ``settle`` ...).
    limits : mapping, optional
        The maximum numbers of pending events (``pending``, default 4,000,000), events at one instant (``instant``,
        1,000,000), effects of one handler call (``effects``, 1,000,000), and trace rows (``trace_rows``, 4,000,000).

    Examples
    --------
    >>> import distlab as dl
    >>> class Pong(dl.Node):
    ...     def on_message(self, cx, sender, msg):
    ...         if msg < 3:
    ...             cx.send(sender, msg + 1)
    >>> cluster = dl.Cluster.of({"a": Pong(), "b": Pong()}, seed=1, trace="full")
    >>> cluster.inject("a", "b", 0).run_for("1s")
    <Cluster of 2 nodes at 1 s, seed 1, hardware 'lan'>
    >>> cluster.metrics["sent"]
    3
    """

    _traits: ClassVar[Traits] = Traits(
        hardware="lan", runs_live=True, everyday_names="call node inject up tolerance snapshot skew live"
    )
    _protocol: ClassVar[str] = ""  # short for _traits.protocol, for use in this folder, and on self in subclasses
    tolerance: Tolerance = Tolerance()
    """The protocol's fault model: the faults that it tolerates, and what it guarantees under them."""
    _network_loss: float | None = None  # the probability that the network was created with; None if not recorded
    _value_offset: int = 0  # added to the values that workloads write, so that those of earlier live runs do not recur
    # The attributes to save, besides those of base classes.
    _kept: ClassVar[tuple[str, ...]] = ("_loaded", "_network_loss", "_step_ns")
    _regions: NodeRegions

    def __init__(
        self,
        nodes: Mapping[str, Any],
        *,
        seed: int = 0,
        hardware: Hardware | str | None = None,
        network: Network | None = None,
        disk: Disk | None = None,
        service: Any = None,
        trace: TraceLevel = "summary",
        check_invariants: Invariants = False,
        manual: bool = False,
        limits: Mapping[str, int] | None = None,
    ) -> None:
        if not isinstance(nodes, Mapping):
            raise ParameterTypeError("nodes", nodes, "a mapping of names to nodes")
        if not nodes:
            raise ParameterError("nodes", nodes, "at least one node")
        given = {"hardware": hardware, "network": network, "disk": disk, "service": service}
        machine = self._machine_of(given | {"manual": units.flag(manual, "manual")})
        self._hardware_name, self._default_costs = machine.name, machine.default_costs
        self._limits_clients = network is not None and network.interface is not None
        network, disk, service = machine.network, machine.disk, machine.service
        settings = as_data(seed, network, disk, service, TRACE_LEVEL.get() or trace, manual, limits)
        if self._protocol:  # a built-in system has few kinds of messages, so counting them is cheap
            settings["network"]["count_kinds"] = True
        if isinstance(network.places, Mapping):
            settings["network"]["places"]["of"] = self._assign_regions(sites_by_name(network.places), nodes)
            self._regions.region_names = tuple(region_names(network.places))
        self._effects = FaultEffects.of(settings)
        self._note_service([(None, settings.get("service", NO_TIME))])
        self._network_loss, self._step_ns = settings["network"]["loss"], self._pace(given).step_ns
        self._create_world(settings, nodes)
        if isinstance(service, Mapping):
            self._serve(service)
        if check_invariants is not False:
            self.watch(check_invariants)
        if isinstance(given["disk"], Disk):
            self._effects.check_disk(self, given["disk"])
        self._effects.has_instant_disk = disk._stays_instant() and bool(self._world.python_nodes())
        if self._regions.node_regions is not None:
            self._regions.warn_of_missing_servers(self)
        self._derive_tolerance()
        self._journal.calls.clear()  # the calls so far are part of the constructor
        if type(self) is Cluster and (made := self._journal.made) is not None:  # the caller may change its nodes later
            options = {name: it for name, it in made[1].items() if name != "nodes"}
            self._journal.made = ({**nodes, **self._world.python_nodes()},), options

    def _machine_of(self, options: Mapping[str, Any]) -> Machine:
        default = self._traits.hardware
        return machine_of(options, default, is_service=default == "lan" and bool(self._protocol))

    def _pace(self, options: Mapping[str, Any], fan_in: int = 1, size: int = 0) -> Pace:
        """Return the pace that the default timeouts of a constructor follow; see :func:`pace_of`."""
        return pace_of(options, fan_in, size)

    def _derive_tolerance(self) -> None:
        """Adapt the fault model to the settings. The result is not saved, unless it comes from a model of the user."""
        initial = vars(self).get("tolerance", type(self).tolerance)
        self._fit_tolerance()
        if initial is _classes.get(self._protocol, Cluster).tolerance:
            self._derived_tolerance = vars(self).get("tolerance")

    def _fit_tolerance(self) -> None:
        """Narrow ``tolerance`` as the settings require. Loading calls it too, so it may read only saved attributes."""

    def _has_lossy_network(self) -> bool:
        return bool(self._network_loss)

    def _assign_regions(self, sites: Mapping[str, int], initial: Iterable[str]) -> list[int]:
        return self._regions.assign(sites, initial)

    def _region_members(self, name: Any, *, clients: bool) -> list[str] | None:
        regions = self._regions.region_names
        if not isinstance(name, str) or name not in regions or self._world.has_node(name) or name in self._roles:
            return None
        nodes = dict.fromkeys([*self.nodes, *(self.clients if clients else ())])
        if not (members := [node for node in nodes if self._site_of(node) == regions.index(name)]):
            raise ParameterError("node", name, f"a region with {'a node or a client' if clients else 'a server'}")
        return members

    def _region_of(self, node: str) -> str | None:
        return None if (site := self._site_of(node)) is None else self._regions.region_names[site]

    def _site_of(self, node: str) -> int | None:
        """Return the index of a node's region."""
        sites = self._regions.node_regions or {}
        return sites.get(node, sites.get(OTHERS))

    def _create_world(self, settings: dict[str, Any], nodes: Mapping[str, Any]) -> None:
        """Create the simulated world from its settings, and start the nodes."""
        fits(NODE_BYTES * len(nodes), "nodes", len(nodes))
        self._world, self._world_settings = self._new_world(settings), settings
        if self._default_costs:
            self._world.record_starts()
        self._join(nodes)

    def _new_world(self, settings: dict[str, Any]) -> World:
        return World(settings)

    def __init_subclass__(cls, **rest: Any) -> None:
        """Complete the subclass's signature, and register it so that :func:`load` finds it by its protocol."""
        super().__init_subclass__(**rest)
        expand_options(cls)
        if cls.__module__.startswith("distlab."):
            list_methods(suggests_options(cls))
        else:
            check_subclass(cls, Cluster, FaultVerbs)
        if "_traits" in vars(cls):
            cls._protocol = cls._traits.protocol
            if cls._protocol:
                _classes.setdefault(cls._protocol, cls)

    @classmethod
    def of(cls, nodes: Mapping[str, Any] | Sequence[Any], **options: Unpack[ClusterOptions]) -> Cluster:
        """Create a cluster from your own nodes.

        Parameters
        ----------
        nodes : mapping of str to node, or sequence of nodes
            Objects with handlers, or built-in nodes as data. Nodes in a sequence are named ``n0, n1, ...``.
        **options
            As for :class:`Cluster`.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.Cluster.of([{"echo": {}}, {"echo": {}}]).nodes
        ['n0', 'n1']
        """
        if isinstance(nodes, Mapping):
            return Cluster(nodes, **options)
        listed = units.listed(nodes, "nodes", "a mapping of names to nodes, or a list of nodes")
        fits(NODE_BYTES * len(listed), "nodes", len(listed))  # before the names are made
        return Cluster({f"n{i}": node for i, node in enumerate(listed)}, **options)

    @NEMESIS_RULES.document
    @explains_options({"duration": "give the time by which every fault is repaired, as in until={value}"})
    def nemesis(
        self,
        *hazards: str | Hazard,
        until: Duration,
        start: Duration | None = None,
        nodes: Sequence[str] | None = None,
        most_down: int | Mapping[Any, int] | None = None,
        zones: Sequence[Sequence[str]] = (),
        seed: int | None = None,
    ) -> Plan:
        """Schedule random faults, as a Jepsen nemesis does. Every fault is repaired by ``until``.

        Parameters
        ----------
        *hazards : str or Hazard
            The kinds of faults: names such as ``"crash", "partition", "lossy"``, or :class:`Hazard` objects.
        until : duration
            The time by which every fault is repaired.
        start : duration, optional
            The time of the earliest possible fault; now by default.
        nodes : sequence of str, optional
            The nodes that faults may hit; by default the cluster's ``nodes``, which excludes clients. If the fault
            model has parts or selectors, a hazard by default spares the nodes for which it is not listed, if it is
            listed for any.
        most_down : int or mapping, optional
            The maximum number of nodes that are crashed, wiped or paused at once; see :class:`Tolerance`. By default a
            minority, or the fault model's ``most_down`` if you have stated that, or if the model has parts or
            selectors. Faults beyond it are left out. Only a limit that you state leaves out a fault that overlaps with
            no other, or one of a hazard with ``scope="each"`` or ``"each_zone"``.
        zones : sequence of sequences of str
            Groups of nodes that fail together (racks, regions), for hazards with ``scope="zone"``.
        seed : int, optional
            Seed of the random faults; by default the cluster's.

        Returns
        -------
        Plan
            The faults and their times in seconds, in order. You can save, plot and shrink the plan, or apply it to
            another cluster. It depends only on the arguments and the seed, not on the run.

        Warns
        -----
        NoEffectWarning
            If the arguments leave no room for faults, or the faults of a hazard cannot change the run.

        Examples
        --------
        >>> import distlab as dl
        >>> raft = dl.Raft(5, seed=3, check_invariants=True)
        >>> plan = raft.nemesis("crash", "partition", "lossy", until="10s")
        >>> raft.run(until="12s").has_leader(), len(plan) > 10
        (True, True)
        """
        if not hazards:
            raise ParameterError("hazards", hazards, "at least one hazard")
        start_ns = self._world.now if start is None else nanoseconds(start, "start")
        if (until_ns := nanoseconds(until, "until")) <= start_ns:
            raise ParameterError("until", until, f"a time after the start, which is {units.seconds(start_ns):g} s")
        targets = None if nodes is None else units.members(nodes, "nodes", "a list of names of nodes")
        groups = [units.members(it, "zones", _ZONES) for it in units.listed(zones, "zones", _ZONES)]

        def draw(some: Sequence[Hazard], seed: int) -> Plan:
            return nemesis_plan(self, some, (start_ns, until_ns), targets, most_down, groups, seed)

        given = [*map(Hazard.of, hazards)]
        drawn = draw(given, self.seed if seed is None else units.seed(seed))
        self._plan_faults(plan := planned(drawn))
        self._effects.check_nemesis(self, given, drawn, draw)
        if groups:
            NEMESIS_RULES.check(given, "zones")
        return plan

    def _fault_models(self) -> list[FaultGroup]:
        model = self.tolerance
        return [whole(self)] if isinstance(model, Tolerance) and is_selective(model.hazards, model.most_down) else []

    def _check_faults(self, faults: Iterable[Any]) -> None:
        """Raise an error for the kinds of faults that this cluster refuses."""

    def _planner(self) -> World:
        """Return a world that knows all nodes that a random fault may name."""
        return self._world

    def _fault_targets(self) -> list[str]:
        """Return the nodes that a fault can hit, clients included."""
        return self._world.names

    def _nodes_named(self, group: Sequence[str]) -> list[str]:
        """Return the nodes that these names stand for."""
        return list(group)

    def _plan_fault(self, time_ns: int, fault: str | Mapping[str, Any]) -> None:
        self._plan_faults(plan := Plan([(units.seconds(time_ns), fault)]))
        self._check_plan(plan)

    @journaled
    def _plan_faults(self, plan: Plan) -> None:
        is_of_search = plan._schedule is not None or bool(plan._variations)
        if is_of_search:
            self._remove_default_clients()
        if plan._hardware == "ideal" or (
            plan._hardware is None and is_of_search and not self._needs_default_costs(plan)
        ):
            self._use_ideal_hardware()
        points = HandlerCrashes(self, plan)
        interrupt_first_start(self, plan)
        self._world.schedule_all(points.others._for(self))
        points.begin()
        self._note_faults(plan)
        plan._begin_variations(self)
        if plan.schedule is not None:
            plan.schedule._begin(self)

    def apply_fault(self, fault: str | Mapping[str, Any]) -> Self:
        if not isinstance(fault, str | Mapping):
            raise ParameterTypeError("fault", fault, "a fault as data, such as {'crash': {'node': 'n0'}}")
        with self._written("apply_fault", (fault,), {}):
            fault = in_nanoseconds(fault, "fault")
            refuse_disk_errors(() if self._has_files else [fault])
            resolved = to_core(fault, self._fault_targets() if (roles := self._named_roles) else (), roles)
            with self._annotating_violations():
                self._world.apply(resolved)
        # Outside the record, which would drop the call if a filter turned the warning into an error.
        self._note_faults([(self._now, fault)])
        self._check_plan([(self._now, fault)])
        self._effects.check_roles(self)
        return self

    def _fault(self, fault: str | Mapping[str, Any]) -> None:
        self.apply_fault(fault)

    def _faulted_cluster(self) -> Cluster:
        return self

    def _faults_after(self, duration_ns: int) -> FaultVerbs:
        return self.at(f"{self._world.now + duration_ns}ns")

    def _after_run(self) -> None:
        self._compare_logs()
        if not self._world.client_count:  # those clients are placed by name
            self._regions.verify(self._world)
        self._regions.warn_of_idle_clients(self._world)
        self._effects.check_roles(self)

    def _register_lie(self, function: Callable[[str, Any], object]) -> int:
        return self._world.add_lie(function)

    # -- requests and workloads -----------------------------------------------------------------------

    @journaled
    def call(self, node: str, call: Any) -> Op:
        """Send a request to a node's ``on_call`` handler from outside the cluster, and return the operation.

        For a built-in node, the request is a tuple of a method of the system or its client and that method's
        arguments, without the node: ``synod.call("p0", ("propose", "a"))`` is ``synod.propose("p0", "a")``.
        """
        if is_named(self, node, call):
            return bound_request(self, node, call, "call")()
        with own_protocol_errors(self._protocol):
            op = Op(self, self._world.call(node, call))
        if self.manual:  # in manual mode, calls are still delivered at once
            with self._annotating_violations():
                for row in self._world.pending(False):
                    if row["kind"] == "call":
                        self._world.deliver(row["id"])
        return op

    def _client_at(self, node: str) -> object | None:
        """Return the object whose methods send the requests of a client node, or None for another node."""
        client = getattr(self, "client", None)
        return client(node) if client and node in self.clients else None

    @journaled
    def inject(self, src: str, dst: str, message: Any) -> Self:
        """Deliver a message to ``dst`` now, as if ``src`` had sent it."""
        for end, name in (("src", src), ("dst", dst)):
            with units.called(end, "node"):
                self._world.is_up(name)
        with own_protocol_errors(self._protocol):
            number = self._world.inject(src, dst, message)
        if self.manual:
            with self._annotating_violations():
                self._world.deliver(number)
        return self

    @journaled
    def load(self, workload: Workload) -> Load:
        """Start a workload on client nodes. Returns the running workload."""
        data, line = units.instance(workload, "workload", Workload)._data(self._world.now)
        workload._require_time(self._world.now)
        earlier = self._world.op_count()
        with units.called("", "workload"):
            load = Load(self, self._world.add_load(data, workload._schedule(line), workload._value_bytes()))
        load._earlier = earlier
        self._loaded += 1
        return load

    def _arrivals_of(self, load: int) -> tuple[dict[str, Any], dict[str, Any]]:
        """Return the settings of a running workload, and its changing rate or trace, which may be empty."""
        return self._world.workload(load), self._world.workload_schedule(load) or {}

    # -- forks, snapshots and saving ------------------------------------------------------------------

    def fork(self, seed: int | None = None) -> Self:
        """Return a copy of the cluster. It continues exactly as the original does, unless it gets another ``seed``.

        Forking is cheap, because both clusters share the data that neither has changed.
        """
        copy = self._copy()
        copy._use_world(self._world.fork(None if seed is None else units.seed(seed)))
        if seed is not None:
            with copy._written("fork", (), {"seed": seed}):
                pass
        return copy

    def _fork_with_new_trace(self) -> Self:
        if not isinstance(self._world, World):  # hosts and parts have their own ways to fork
            return self.fork().set_trace("full", clear=True)
        copy = self._copy()
        copy._use_world(self._world.fork(trace=False))
        copy._clear_trace(is_gap=self._has_had_notes())
        return copy.set_trace("full", clear=True)

    def _copy(self) -> Self:
        """Return a copy of the Python side of the cluster. The caller must give it a world of its own."""
        copy = object.__new__(type(self))
        copy.__dict__.update(self.__dict__)
        copy._scheduled, copy._journal, copy._swarm = list(self._scheduled), self._journal.copy(), replace(self._swarm)
        copy._unshare()
        return copy

    def _unshare(self) -> None:
        """Copy the attributes that change in place, which a new copy still shares with its original."""
        self._regions, self._effects = replace(self._regions), replace(self._effects)

    @journaled
    def snapshot(
        self,
        initiator: str | None = None,
        *,
        algorithm: SnapshotAlgorithm = "chandy_lamport",
        unsafe: bool = False,
    ) -> Snapshot:
        """Start a global snapshot at a node now. This works for every protocol, without protocol-specific code.

        Parameters
        ----------
        initiator : str, optional
            The node that starts it; by default the first that is up. Several snapshots may be in progress at once.
        algorithm : {"chandy_lamport", "lai_yang", "naive"}
            ``"chandy_lamport"`` sends a marker on every channel, and needs reliable FIFO channels. ``"lai_yang"`` marks
            each message with whether its sender has recorded its state, and needs reliable channels in any order.
            ``"naive"`` records each node when a request reaches it, and no channels: the result may be inconsistent.
        unsafe : bool
            Whether to allow a network on which the algorithm gives wrong results or may never complete.

        Returns
        -------
        Snapshot
            Not complete yet: ``snapshot.wait()`` runs the cluster until it is.

        Raises
        ------
        ParameterError
            If the initiator is down, or the network does not meet the algorithm's assumptions and ``unsafe`` is False.
        OutOfMemory
            If the records of all n (n - 1) channels cannot fit into memory.

        Notes
        -----
        With n nodes, Chandy-Lamport sends n (n - 1) markers and n - 1 reports. Lai-Yang sends n - 1 requests, n - 1
        reports, and one more report for each message that was in flight. A node that crashes loses what it recorded.

        Examples
        --------
        >>> import distlab as dl
        >>> raft = dl.Raft(3, seed=1, network=dl.Network(fifo=True))
        >>> raft.run_until(raft.has_leader)
        >>> snapshot = raft.snapshot("n2").wait()
        >>> [status["role"] for status in map(raft.status, raft.nodes)].count("leader"), snapshot.consistent
        (1, True)
        """
        algorithm = units.choice(algorithm, "algorithm", ALGORITHMS)
        if initiator is None:
            up = [name for name in self.nodes if self.up(name)]
            if not up:
                raise ParameterError("initiator", initiator, "a node that is up, but all nodes are down")
            initiator = up[0]
        elif not self.up(self._known(initiator)):
            raise ParameterError("initiator", initiator, "a node that is up")
        elif initiator in self._world.names[self._world.node_count - self._world.client_count :]:
            raise ParameterError("initiator", initiator, "one of your nodes: their clients take no part in snapshots")
        if not units.flag(unsafe, "unsafe"):
            check_channels(self._world.channels(), algorithm)
        check_size(self._world.node_count - self._world.client_count, algorithm)
        number = self._world.begin_snapshot(initiator, algorithm)
        return Snapshot(self, initiator, number, algorithm)

    def save(self, path: str | os.PathLike[str] | None = None, *, return_bytes: bool = True) -> bytes | Any:
        """Return the whole cluster as bytes, and also write them to ``path`` if it is given.

        A file is written piece by piece, so even a run that has raised :class:`OutOfMemory` can be saved. The result
        is then its path, which :func:`load` accepts too, if the bytes would take over a third of the free memory or
        ``return_bytes`` is False.

        Raises
        ------
        ParameterError
            If Python code is scheduled with ``at(...).do(...)``, because code cannot be saved.
        OutOfMemory
            If there is no ``path``, and the bytes do not fit into memory.
        """
        if code := [it for _, it in self._scheduled if not isinstance(it, Call)]:
            raise ParameterError("at(...).do(...)", len(code), "no scheduled Python code in a saved cluster")
        if not units.flag(return_bytes, "return_bytes") and path is None:
            raise ParameterError("return_bytes", return_bytes, "True without a path")
        notes = self._notes()
        saved = self._world.save(notes) if path is None else save_to(units.path(path), self._world, notes, return_bytes)
        self._keep_code()
        return saved

    @classmethod
    def load_from(cls, source: bytes | str | os.PathLike[str], nodes: Sequence[type] = ()) -> Self:
        """Load a cluster from the bytes that :meth:`save` returned, or from a file. See :func:`distlab.load`."""
        world, notes = opened(source, nodes)
        cls._refuse_later(notes)
        if cls._protocol and notes[_SYSTEM] != cls._protocol:
            raise ParameterError("source", world.names, f"a saved {cls.__name__}")
        cluster = cls._from_world(world, notes)
        cluster._restore()
        cluster._watch_again(notes.get(_PREDICATES, ()), notes.get(_MEMORIES, {}))
        return cluster

    def __reduce_ex__(self, protocol: Any) -> tuple[Any, ...]:
        return *reduced(type(self), self.save()), self._unsaved_attributes() or None

    def _unsaved_attributes(self) -> dict[str, Any]:
        """Return the public attributes that ``save()`` leaves out."""
        is_saved = {"tolerance", *self._saved_attributes()}
        return {name: it for name, it in vars(self).items() if not name.startswith("_") and name not in is_saved}

    @classmethod
    def _saved_attributes(cls) -> list[str]:
        """Return the names of the attributes that this class and its bases save along with the world."""
        return sorted({name for it in cls.__mro__ for name in vars(it).get("_kept", ())})

    def _notes(self) -> dict[str, Any]:
        """Return the data that is saved along with the world."""
        own: dict[str, Any] = {}
        if self._monitored:
            own[_PREDICATES] = list(self._monitored)
        if memories := self._world.save_memories():
            own[_MEMORIES] = memories
        if self._scheduled:
            own[_AGENDA] = [(at, it.verb, it.arguments) for at, it in self._scheduled if isinstance(it, Call)]
        return {_SYSTEM: self._protocol, **own} | self._saved_values()

    def _saved_values(self) -> dict[str, Any]:
        """Return the saved attributes, the saved fields of the members, and the user's fault model, sorted by key."""
        values = {name: getattr(self, name) for name in self._saved_attributes()}
        values |= {key: getattr(vars(self)[member], key[1:]) for key, member in _KEPT_BY_MEMBERS.items()}
        if vars(self).get("tolerance") not in (None, self._derived_tolerance):
            values["tolerance"] = self.tolerance
        return dict(sorted(values.items()))

    def _load_values(self, notes: Mapping[str, Any]) -> None:
        """Set those of these values that a file has, and derive the fault model unless it is among them."""
        vars(self).update({name: notes[name] for name in (*self._saved_attributes(), "tolerance") if name in notes})
        for key in notes.keys() & _KEPT_BY_MEMBERS.keys():
            setattr(vars(self)[_KEPT_BY_MEMBERS[key]], key[1:], notes[key])
        if "tolerance" not in notes:
            self._derive_tolerance()

    @classmethod
    def _from_world(cls, world: World, notes: Mapping[str, Any]) -> Self:
        """Build a cluster from a loaded world and the data that was saved with it."""
        cluster = object.__new__(cls)
        vars(cluster).update(initial_attributes(), _world=world)
        for at, verb, arguments in notes.get(_AGENDA, ()):
            cluster._plan(at, Call(verb, arguments))
        cluster._load_values(notes)
        return cluster

    @classmethod
    def _refuse_later(cls, notes: Mapping[str, Any]) -> None:
        """Reject a file from a newer version if it contains data that this version does not know."""
        known = {_SYSTEM, _AGENDA, _PREDICATES, _MEMORIES, LATER, PROGRAMS, "tolerance", *cls._saved_attributes()}
        refuse_later(cls.__name__, notes.get(LATER), set(notes).difference(known, _KEPT_BY_MEMBERS))

    @classmethod
    def unpack(cls, text: str, nodes: Sequence[type] = ()) -> Cluster:
        """Load a cluster from the text in a test that :meth:`Counterexample.to_pytest` wrote."""
        from ..exploring.counterexample import unpacked

        classes = units.listed(nodes, "nodes", "a list of classes")
        return load(unpacked(text), classes)

    def _restore(self) -> None:
        """Rebuild the Python-side state that is not saved. Subclasses override this."""

    def _keep_code(self) -> None:
        """Keep the users' functions that the saved cluster names alive, so that this process can load it."""

    # -- model checking -------------------------------------------------------------------------------

    _steps: list[int]  # only in a replay: the trace length before the first step, and after each step

    def _mark_step(self, *, is_start: bool = False) -> None:
        """Add the number of rows that the trace has recorded, including dropped ones, to ``_steps``."""
        if is_start:
            self._steps = []
        trace = self._world.trace()
        self._steps.append(len(trace["kind"]) + trace["dropped"])

    def _require_explorable(self) -> None:
        """Raise an error if this kind of cluster cannot be model-checked."""

    def explore(self, depth: int | None = None, **options: Any) -> Exploration:
        """Model-check the cluster: visit every state reachable from the current one, in every order of events.

        Time is ignored: messages arrive in any order (with ``Network(fifo=True)``, in order on each link), timers
        expire in any order that their durations allow, and every outcome of a handler's random choice is tried. The
        cluster itself does not change. It must have no running workload and no scheduled faults: explore before you
        start those, and pass the clients' requests as ``calls``.

        Parameters
        ----------
        depth : int, optional
            The maximum number of states on a path, including the initial one; unlimited by default.
        faults : Budget
            The maximum number of faults of each kind. By default there are no faults, so there is no verdict if you
            have set hazards in :attr:`tolerance`. ``Budget()`` states that you want none.
        calls : mapping of str to list
            The requests for each node, as for :meth:`call`. Each is invoked at any time after the previous one in its
            list has completed, or has been interrupted by a crash while syncs take time.
        timing : {"asynchronous", "synchronous"}
            Whether a timer may expire while messages are in flight, or only when all have arrived, as with timeouts
            that are longer than any message delay.
        messages : {"bag", "set", "fifo"}, optional
            Whether equal messages in flight are kept separately (``"bag"``) or merged into one (``"set"``), or each
            link preserves order (``"fifo"``). The default follows the cluster's network.
        partial_sends : bool, optional
            Whether a crash may also lose any of the node's messages that have not arrived yet, as when a process
            crashes in the middle of a broadcast. By default only if ``timing`` is synchronous.
        lose_unsynced : bool
            Whether a crash is a power loss, as by default. If False, it ends only the process of a :class:`Node`, and
            keeps all writes that were made.
        eventual_repair : bool
            Whether crashed nodes eventually recover and partitions eventually heal. It matters only to ``eventually``.
        crashable, byzantine, partitionable : list of str, optional
            The nodes that may crash, send false messages, or be partitioned; all nodes by default.
        history : bool, optional
            Whether states include the order in which operations were invoked and completed, for properties that read
            ``view.history``. By default they do if the fault model of your nodes has ``consistent=``, which is then
            checked in every state. False leaves that check out.
        clock : {"refused", "frozen"}
            The effect of reading the clock in a handler: ``"refused"`` raises an error, because model checking ignores
            time; with ``"frozen"`` the clock always shows the same time.
        **options
            As for :func:`distlab.explore`: ``invariants, always, sometimes, eventually, max_states, symmetry, ...``.
            Predicates get a :class:`View` of the cluster.

        Returns
        -------
        Exploration
            The state counts, the result for each property, and the counterexamples, which can be replayed as clusters.

        Notes
        -----
        ``messages="set"`` models a network that loses a message while an equal one is in flight. Its counterexamples
        may need that loss, and a replay leaves such copies undelivered.

        Examples
        --------
        >>> import distlab as dl
        >>> cluster = dl.Cluster.of({"a": {"echo": {}}, "b": {"echo": {}}})
        >>> found = cluster.explore(calls={"a": [{"echo": {"ping": {"to": "b", "count": 2}}}]})
        >>> found.distinct, found.complete
        (6, True)
        """
        from ..exploring.exploration import explore

        if depth is not None:
            options["max_depth"] = units.count(depth, "depth")
        return explore(self, **options)

    def replay(
        self,
        steps: Iterable[Any],
        *,
        calls: Mapping[str, Sequence[Any]] | None = None,
        strict: bool = True,
        invariants: bool | Iterable[str] = False,
        always: Mapping[str, Callable[[Any], object]] | None = None,
        clock: str = "refused",
    ) -> Self:
        """Return a copy that has replayed the steps of a counterexample, in manual mode and with a full trace.

        Parameters
        ----------
        steps : iterable
            The steps, as data: :attr:`Counterexample.actions`.
        calls : mapping of str to list, optional
            The calls that :meth:`explore` was given.
        strict : bool
            Whether a step that is not possible is an error; otherwise the copy stops before it.
        invariants : bool or list of str
            The protocols' invariants to check after every step; none by default.
        always : mapping of str to callable
            Predicates that are called with the copy after every step, and must return True.
        clock : {"refused", "frozen"}
            The option that :meth:`explore` was given. With ``"frozen"``, no time passes during the steps.

        Raises
        ------
        InvariantViolation, PropertyViolation
            If an invariant or a predicate does not hold.
        StepImpossible
            If a step is not possible and ``strict`` is True.
        """
        from ..exploring.clusters import replay

        self._require_explorable()
        steps = units.listed(steps, "steps", "the steps of a counterexample")
        return cast("Self", replay(self, steps, calls, units.flag(strict, "strict"), invariants, always or {}, clock))

    # -- helpers --------------------------------------------------------------------------------------

    def _join(self, nodes: Mapping[str, Any]) -> None:
        """Add nodes and start them."""
        if len(nodes) > 1 and self._world.node_count:  # the constructor has checked the first ones
            fits(NODE_BYTES * len(nodes), "the number of new nodes", len(nodes))
        self._regions.spawn(self, nodes)
        self._admit(nodes)
        self._start_nodes()

    def _has_only_started(self) -> bool:
        return has_only_started(self, Plan())

    def _start_nodes(self) -> None:
        with self._annotating_violations():
            self._world.start_nodes()

    @contextmanager
    def _annotating_violations(self) -> Iterator[None]:
        try:
            with OneCall(), Run(self):  # a warning must not stop a handler
                yield
        except InvariantViolation as violation:
            if violation.trace is None:
                violation.trace = self.trace
            if violation.replay is None and self._swarm.writes_replays:
                diary = self._run_record()
                violation.plan, violation.replay = diary.plan, diary.replay
            raise

    def _violation(self, invariant: str, detail: str, time: float | None = None) -> InvariantViolation:
        record = self._run_record()
        time = record.time if time is None else time
        found = (invariant, detail, record.seed, self._world.events, time, None, self.trace)
        return InvariantViolation(*found, record.replay if self._swarm.writes_replays else None, record.plan)

    def __dir__(self) -> list[str]:
        """Offer only the everyday names to completion. ``help()`` and ``dir(type(cluster))`` have all."""
        is_manual = hasattr(self, "_world") and self.manual
        hidden = hidden_names(self._traits.rare_names, self._traits.everyday_names, is_manual=is_manual)
        if self._protocol and type(self).clients is Cluster.clients:
            hidden |= {"clients"}
        return [name for name in super().__dir__() if name not in hidden]

    def __repr__(self) -> str:
        count = len(self.nodes)
        nodes = f"{count} node{'s' if count != 1 else ''}"
        time = units.number_text(self._now)
        return f"<{type(self).__name__} of {nodes} at {time} s, seed {self.seed}{self._hardware_text}>"

    def _repr_html_(self) -> str:
        rows = [(name, "up" if self.up(name) else "down", self.status(name)) for name in self.nodes]
        head = list(dict.fromkeys(key for _, _, status in rows for key in status))
        lines = [[name, up, *(status.get(key, "") for key in head)] for name, up, status in rows]
        return table(["node", "", *head], lines, repr(self))


@advises_on_tla
def load(source: bytes | str | os.PathLike[str], nodes: Sequence[type] = ()) -> Cluster:
    """Load a cluster from the bytes that :meth:`Cluster.save` returned, or from a file.

    A saved cluster is data: reading it runs no code. If it has nodes written in Python, pass their classes as
    ``nodes``.

    Parameters
    ----------
    source : bytes or path
        The saved bytes, or the path of the file.
    nodes : sequence of type
        The classes of the nodes written in Python, and of objects in their data. A class that has moved since, for
        example from a notebook to a module, is found by its name.

    Raises
    ------
    SaveFileError
        If the data is damaged, incomplete, not a saved cluster, or from a newer version.

    Notes
    -----
    Pass the functions and classes of MapReduce jobs as ``nodes`` too. They are recognized by their source code. If
    another Python version saved the file, lambdas without source code are matched by position: pass exactly those that
    the jobs use, in the order of their first use. The same holds for all lambdas if the file lacks their source.

    Saved data has only the names of code, so a process keeps that code, and any cluster that it refers to. It keeps the
    policies, state machines, services, programs and job functions of a saved or pickled cluster until it ends. It keeps
    node classes, classes of data, and code that was passed here until other code takes the name.

    Examples
    --------
    >>> import distlab as dl
    >>> raft = dl.Raft(3, seed=4).run_for("1s")
    >>> again = dl.load(raft.save())
    >>> again.run_for("1s").fingerprint == raft.run_for("1s").fingerprint
    True
    """
    world, notes = _opened_with_systems(source, nodes)
    system = _class_of_protocol(notes[_SYSTEM])
    system._refuse_later(notes)
    cluster = system._from_world(world, notes)
    cluster._restore()
    cluster._watch_again(notes.get(_PREDICATES, ()), notes.get(_MEMORIES, {}))
    return cluster


_SYSTEM = "system"
"""Key of the saved protocol name. The name is empty for a cluster of mixed or user-defined nodes."""

_AGENDA = "agenda"
"""Key of the saved method calls that are scheduled for later."""

_PREDICATES = "predicates"
"""Key of the saved names of the watched invariants that are written in Python."""

_MEMORIES = "memories"
"""Key of the saved memories of those invariants, by name."""

_KEPT_BY_MEMBERS = {
    "_node_regions": "_regions",
    "_region_names": "_regions",
    "_reconfigurations": "_journal",
    **{f"_{field.name}": "_effects" for field in dataclass_fields(FaultEffects)},
}
"""The member that holds the value of each of these saved keys, in the field of that name without the underscore."""

_classes: dict[str, type[Cluster]] = {}
"""The cluster class of each protocol, for the systems that have been imported."""


def _opened_with_systems(source: bytes | str | os.PathLike[str], nodes: Sequence[type]) -> tuple[World, dict[str, Any]]:
    """Open a saved cluster. If it names an unknown class, which may be a system's, import all systems and try again."""
    if isinstance(source, str | os.PathLike):  # a pipe can be read only once
        source = saved_bytes(source)
    classes = units.listed(nodes, "nodes", "a list of classes")
    with suppress(SerializationError):
        return opened(source, classes)
    from ..systems import import_all

    import_all()
    return opened(source, classes)


def _class_of_protocol(protocol: str) -> type[Cluster]:
    """Return the cluster class of a protocol."""
    if protocol and protocol not in _classes:
        from ..systems import import_all

        import_all()
    if protocol and protocol not in _classes:
        raise SaveFileError(f"this is a saved cluster of {protocol}, a system that this version does not know")
    return _classes[protocol] if protocol else Cluster


def tolerance_on_loading(protocol: str, notes: Mapping[str, Any]) -> Tolerance:
    """Return the fault model that a cluster or a part gets when it is loaded with these attributes."""
    cluster = object.__new__(_class_of_protocol(protocol))
    vars(cluster).update(initial_attributes())
    cluster._load_values(notes)
    return cluster.tolerance


list_methods(Cluster)
list_forwarded_options(vars(Cluster)["of"].__func__, Cluster.__init__)
