"""Conflict-free replicated data types (Shapiro et al. 2011): counters, registers, sets and text."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from numbers import Integral
from typing import Any, ClassVar, Literal, Unpack, cast

from .. import units
from .._support._room import fits
from .._support._rules import Rules, needs, refused
from ..cluster import Op, Traits
from ..cluster.faults.machine_use import Uses
from ..cluster.faults.scenarios import Limit, MutantScenario
from ..cluster.faults.tolerance import ALL, CLOCKS, CRASHES, DELAYS, LOSSES, Amid, Tolerance
from ..cluster.hardware import at_least, state
from ..cluster.network import Disk, Network
from ..cluster.nodes.portrait import LogSummary, NodeSummary
from ..cluster.options import ClusterOptions
from ..cluster.workload_options import Clients, WorkloadOptions, calling_nodes, workload_method, workload_of
from ..cluster.workloads.workload import Load, Workload
from ..errors import ParameterError, ParameterTypeError
from ..traffic.trace import RequestTrace
from ..units import Duration
from ._crdt_text import message_text, state_facts, update_count
from ._limits import allow_recovery, identical, limited_names
from ._readable import ReadableCluster, ReadableState
from ._words.crdt import WORDS

__all__ = ["Crdt"]

MAX_REPLICAS = 200
"""Each replica sends every other one a version vector, so the bytes of a round are cubic in their number."""

MAX_POSITION = 2**32 - 1

CHARACTER_BYTES = 200
"""The memory for one character of an ``"rga"`` at one replica, with its copies on the disk and in messages."""

OPERATIONS = {
    "g-counter": ("add",),
    "pn-counter": ("add",),
    "lww-register": ("set",),
    "mv-register": ("set",),
    "g-set": ("add",),
    "2p-set": ("add", "remove"),
    "or-set": ("add", "remove"),
    "rga": ("insert", "delete"),
}


def _write_simultaneously(register: Crdt) -> None:
    for node in register.nodes:
        register.update(node, "set", node)


MUTANT_SCENARIOS = {
    "merge_by_sum": MutantScenario({"kind": "g-counter"}),
    "merge_by_union": MutantScenario(),
    "ignore_ties": MutantScenario({"kind": "lww-register", "ship": "operations"}, begin=_write_simultaneously),
    "drop_tombstones": MutantScenario({"kind": "2p-set"}),
    "apply_twice": MutantScenario({"kind": "pn-counter", "ship": "operations"}),
    "skip_causal_order": MutantScenario({"kind": "mv-register", "ship": "operations"}),
    "send_before_sync": MutantScenario({"ship": "operations", "disk": Disk(sync="20ms")}, within=("crash",)),
}


_BEYOND_SHOWN = slice(1_000, 1_001)
_GROWING = {
    "or_set": {"elements": _BEYOND_SHOWN},
    "two_phase_set": {"added": _BEYOND_SHOWN},
    "rga": {"tree": _BEYOND_SHOWN},
}
_SIZE_PARTS = {"state": {"crdt": {"replica": {"seen": True, "state": _GROWING}}}}
"""The updates that a replica has seen, and one of its elements if it has too many for a view to read its value."""


@Rules(causal=refused(needs(ship="operations")))
class Crdt(ReadableCluster):
    """Replicas of a conflict-free replicated data type (CRDT): each accepts updates on its own, and all converge.

    Parameters
    ----------
    kind : {"g-counter", "pn-counter", "lww-register", "mv-register", "g-set", "2p-set", "or-set", "rga"}
        The data type. :meth:`update` lists the operations of each.
    nodes : int or list of str
        The number of replicas (``n0, n1, ...``; at most 200), or their names.
    ship : {"state", "delta", "operations"}
        Whether replicas send their whole state, the part that changed, or each operation by causal broadcast.
        ``metrics["bytes"]`` shows the cost.
    sync_interval : duration
        The time between rounds, in which a replica sends its state or delta and repairs losses.
    causal : bool
        With ``ship="operations"``, False applies operations as they arrive. An ``"or-set"`` or ``"mv-register"`` can
        then diverge.
    check_invariants : bool or list of str
        Whether to check the invariants after every step: StrongConvergence, DurableUpdates.
    mutant : str, optional
        A deliberate bug in every node, for mutation tests: one of ``Crdt.mutants``.
    **options
        As for :class:`distlab.Cluster`.

    Examples
    --------
    >>> import distlab as dl
    >>> cart = dl.Crdt("or-set", nodes=3, seed=1)
    >>> cart.update("n0", "add", "milk")
    >>> cart.run_for("1s")
    >>> cart.value("n2")
    {'milk'}
    """

    _traits = Traits(
        protocol="crdt",
        machine_parts=("disk", "clock"),
        breaking_point=Limit(("wipe",)),
        mutant_scenarios=MUTANT_SCENARIOS,
        can_be_part=True,
        words=WORDS,
        check_advice="A CRDT promises that its replicas converge: compare the cluster's values() after the updates",
    )
    _is_one_object = True
    _kept = ("_config", "_kind")
    _characters = 0  # inserted by update(); deleted characters stay in memory as tombstones
    tolerance = Tolerance(
        hazards=(*CRASHES, *DELAYS, *LOSSES, *CLOCKS, "duplicates"),
        most_down=ALL,
        alike=("updates", "value"),
        idle=("held_back", "peers_behind"),
        load={"rate": 40.0},
        amid={"with unacknowledged updates": Amid("peers_behind")},
    )
    mutants: ClassVar[tuple[str, ...]] = tuple(MUTANT_SCENARIOS)
    kinds: ClassVar[tuple[str, ...]] = tuple(OPERATIONS)

    def __init__(
        self,
        kind: str = "or-set",
        nodes: int | Sequence[str] = 3,
        *,
        ship: Literal["state", "delta", "operations"] = "state",
        sync_interval: Duration = at_least("50ms"),
        causal: bool = True,
        mutant: str | None = None,
        **options: Unpack[ClusterOptions],
    ) -> None:
        if isinstance(kind, type) or (
            isinstance(kind, str) and kind.lower().endswith(("lww-set", "element-set", "map"))
        ):
            way = "run your own class on a dl.Node, as help(dl.check_merge) shows, and test it with dl.check_merge"
            error = ParameterError if isinstance(kind, str) else ParameterTypeError
            raise error("kind", kind, f"one of {', '.join(map(repr, self.kinds))}; for another type, {way}")
        if isinstance(kind, Integral):
            raise ParameterTypeError(
                "kind", kind, f"one of {', '.join(map(repr, self.kinds))}; the size is nodes={kind}"
            )
        self._kind = kind = units.choice(kind, "kind", self.kinds)
        names = limited_names(nodes, "nodes", MAX_REPLICAS)
        interval = units.positive(self._pace(options, 2 * len(names)).fit(sync_interval, 2), "sync_interval")
        self._config: dict[str, Any] = {
            "peers": names,
            "kind": kind.replace("g-set", "2p-set").replace("2p", "two-phase").replace("-", "_"),
            "ship": units.choice(ship, "ship", ("state", "delta", "operations")),
            "causal": units.flag(causal, "causal"),
            "interval": interval,
            "mutant": None if mutant is None else units.choice(mutant, "mutant", self.mutants),
        }
        state(options, Network(count_bytes=True))
        super().__init__(identical(names, {"crdt": {"config": self._config}}), **options)

    def _fit_tolerance(self) -> None:
        allow_recovery(self, 50 * self._config["interval"])

    def _configured_use(self, uses: Uses, node: str | None) -> Uses:
        is_timed = self._kind == "lww-register"
        return uses if is_timed else uses._replace(no_clock='it reads its clock only for an "lww-register"')

    @property
    def kind(self) -> str:
        """The data type, such as ``"or-set"``."""
        return self._kind

    def update(self, node: str, operation: str, *arguments: Any) -> Op:
        """Submit an update to a replica, which executes it when the cluster runs, without waiting for others.

        Parameters
        ----------
        node : str
            The replica.
        operation, *arguments
            - counters: ``"add", amount=1``, an integer that only a ``"pn-counter"`` allows to be negative;
            - registers: ``"set", value``;
            - sets: ``"add", element`` or, except in a ``"g-set"``, ``"remove", element``;
            - ``"rga"``: ``"insert", position, text`` or ``"delete", position, count=1``.

        Returns
        -------
        Op
            It fails if a position is beyond the replica's text, a ``"2p-set"`` has not seen the element to remove, or a
            counter could overflow 64 bits. Removing an absent element from an ``"or-set"`` changes nothing.

        Raises
        ------
        OutOfMemory
            If the text cannot fit into memory. A character takes about 200 bytes at each replica.

        Examples
        --------
        >>> import distlab as dl
        >>> text = dl.Crdt("rga")
        >>> text.update("n0", "insert", 0, "heat")
        >>> text.update("n0", "delete", 1)
        >>> text.run().value("n1")
        'hat'
        """
        operation = units.choice(operation, "operation", OPERATIONS[self.kind])
        node, argument = self._known(node), _argument(self.kind, operation, arguments)
        if operation == "insert":
            characters, replicas = self._characters + len(argument[1]), len(self.nodes)
            fits(CHARACTER_BYTES * characters * replicas, "text", f"{characters:,} characters at {replicas} replicas")
            self._characters = characters
        return self.call(node, {"crdt": {operation: argument}})

    def read(self, node: str) -> Op:
        """Read a replica's value as an operation, which appears in the history."""
        return self.call(self._known(node), {"crdt": "read"})

    def value(self, node: str) -> Any:
        """Return a replica's current value, or the value on its disk while it is down.

        It is an integer for counters, the latest value or None for an ``"lww-register"``, the set of concurrent values
        for an ``"mv-register"``, a set for sets, and a string for ``"rga"``.
        """
        return self.status(self._known(node))["value"]

    def values(self) -> dict[str, Any]:
        """Return the :meth:`value` of each replica."""
        return {node: self.value(node) for node in self.nodes}

    def state(self, node: str) -> dict[str, Any]:
        """Return the state of a replica.

        Returns
        -------
        dict
            Its ``value`` and, while it is up, the number of updates that it has ``seen`` of each replica, and the parts
            of its type: ``increments`` and ``decrements``; the ``timestamp``; ``added`` and ``removed``; the elements
            by their ``tags``, such as ``"n0#2"`` for the second update of ``n0``; or the numbers of ``characters`` and
            ``tombstones``. ``state`` and ``disk`` have the simulator's data, as for :meth:`edit`.

        Examples
        --------
        >>> import distlab as dl
        >>> counter = dl.Crdt("g-counter", nodes=2)
        >>> counter.update("n0", "add", 3)
        >>> counter.update("n1", "add", 4)
        >>> counter.run().state("n0")
        <n0: value=7, increments={'n0': 3, 'n1': 4}, seen={'n0': 1, 'n1': 1}>
        """
        data = super().state(node)
        parts = state_facts(self.kind, data["state"]["crdt"]["replica"]) if data["state"] else {}
        return ReadableState(node, data, {"value": self.value(node), **parts})

    def _content_text(self, kind: str, fields: Any) -> str:
        return message_text(self.kind, kind, fields)

    def node_summary(self, node: str) -> NodeSummary:
        """Return the summary of a replica: the number of updates that it has seen, and the start of its value."""
        plain = super().node_summary(node)
        value = plain.facts["value"]
        text = "{" + ", ".join(sorted(map(repr, value))) + "}" if isinstance(value, set) else repr(value)
        return replace(plain, facts={**plain.facts, "value": text if len(text) <= 60 else text[:57] + "..."})

    def _partial_summary(self, node: str, entries: slice, known: LogSummary | None) -> NodeSummary:
        live, _ = self._world.state(node, _SIZE_PARTS)
        replica = live and live["crdt"]["replica"]
        if not replica or not any(items for fields in replica["state"].values() for items in fields.values()):
            return self.node_summary(node)
        updates = update_count(replica)  # the status would have the whole value
        facts = {"updates": updates, "value": "too large to show"}
        return NodeSummary(badge=str(updates) if updates < 100_000 else "", facts=facts)

    def _usable(self, _options: Mapping[str, Any]) -> Mapping[str, Collection[str]]:
        """Return the columns of a trace of which this type can replay no value."""
        if self.kind == "g-set":
            return {"keys": (), "kinds": ()}
        return {} if self.kind.endswith("set") else {"keys": ()}

    @workload_method(unused=("width",), usable=_usable, reads=0.0, think="1ms")
    def workload(self, clients: Clients = None, **options: Unpack[WorkloadOptions]) -> Load:  # type: ignore[override]
        """Start a workload of updates. About a third of them decrement, remove or delete, if the type can.

        Only sets use ``keys``, as their elements; a ``"g-set"`` gets a new element in each update. A request takes no
        time, so ``think`` is 1 ms by default.

        Parameters
        ----------
        clients : int or list of str, optional
            The names of the replicas that get requests, or a number n for the first n. All by default.
        **options
            As for :class:`distlab.Workload`.

        Examples
        --------
        >>> import distlab as dl
        >>> counter = dl.Crdt("g-counter", ship="delta")
        >>> load = counter.workload(rate=100, limit=50)
        >>> counter.run().values()
        {'n0': 50, 'n1': 50, 'n2': 50}
        """
        if self.kind == "g-set":
            return self._grow(clients, options)
        if not self.kind.endswith("set"):
            if options["keys"] is not None:
                raise ParameterError("keys", options["keys"], "None: only sets use keys")
            if (trace := options["trace"]) is not None:
                cast(RequestTrace, trace)._refuse(["keys"], "only sets use them")
        return self.load(workload_of(self, calling_nodes(self, clients, self.nodes, options), options))

    def _grow(self, clients: Clients, options: WorkloadOptions) -> Load:
        """Start a workload of inserts. A G-set runs as a 2P-set, from which a workload's updates would also remove."""
        for name, given in (("keys", options["keys"]), ("mix", options["mix"])):
            if given is not None:
                raise ParameterError(name, given, "None: each update of a 'g-set' adds a new element")
        if (trace := options["trace"]) is not None:
            cast(RequestTrace, trace)._refuse(["keys", "kinds"], "each update of a 'g-set' adds a new element")
        mix = {"read": options["reads"], "insert": 1 - options["reads"]}
        nodes = calling_nodes(self, clients, self.nodes, options)
        return self.load(workload_of(self, nodes, options, mix=mix, reads=Workload.reads))

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot the value of each replica over time: a curve for a counter, and otherwise a colour for each value.

        Of a set or a text with many values, the size is drawn.

        The options are those of :func:`distlab.plot.timeline`, which draws only roles and faults.
        """
        from ..plot.systems._systems import draw, draw_crdt

        return draw(draw_crdt, self, ax, **options)


def _argument(kind: str, operation: str, arguments: tuple[Any, ...]) -> Any:
    """Check the arguments of an update, and return them as the protocol takes them."""
    match operation, arguments:
        case "insert", (position, text):
            return units.count(position, "position", least=0, most=MAX_POSITION), units.text(text, "text")
        case "delete", (position, *rest) if len(rest) <= 1:
            count = units.count(rest[0] if rest else 1, "count", most=MAX_POSITION)
            return units.count(position, "position", least=0, most=MAX_POSITION), count
        case "add", () | (_,) if kind.endswith("counter"):
            return units.count(arguments[0] if arguments else 1, "amount", least=0 if kind == "g-counter" else -(2**63))
        case "set", (value,) if kind == "lww-register":
            return value
        case "add" | "remove" | "set", (value,):
            try:
                hash(value)
            except TypeError:
                raise ParameterTypeError("value", value, "a hashable value, such as a string or a tuple") from None
            return value
    allowed = {"insert": "a position and a text", "delete": "a position, and optionally a count"}
    raise ParameterTypeError("arguments", arguments, f"{allowed.get(operation, 'one value')} for {operation!r}")
