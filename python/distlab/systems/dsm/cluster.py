"""The class ``Dsm``: a cluster of machines that share memory."""

from __future__ import annotations

import inspect
import itertools
import random
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from typing import Any, ClassVar, Literal, Self, Unpack

import numpy as np
from numpy.typing import ArrayLike

from ... import units
from ..._core import Content, World, nanoseconds
from ..._support._expect import CALLABLE, LIST, MAPPING, NONE, TEXT, expect
from ..._support._rules import Rules, needs, not_with, refused
from ...checkers.history import History
from ...cluster import Cluster, Traits
from ...cluster.faults.machine_use import Uses
from ...cluster.faults.scenarios import Limit, MutantScenario
from ...cluster.faults.tolerance import DELAYS, Tolerance
from ...cluster.hardware import at_least, state
from ...cluster.network import Network
from ...cluster.nodes.programs import keep, preferring, remember
from ...cluster.options import ClusterOptions
from ...cluster.replay.journal import journaled
from ...cluster.running import PROGRAMS
from ...cluster.vocabulary import given_names
from ...cluster.workload_options import Clients, WorkloadOptions, calling_nodes, workload_method, workload_of
from ...cluster.workloads.operation import Op
from ...cluster.workloads.workload import Load, Workload, think_time
from ...errors import ParameterError, ParameterTypeError
from ...exploring.exploration import Exploration
from ...units import Bandwidth, Duration, Size
from . import speed
from .arrays import Array
from .costs import TREADMARKS, Costs
from .histories import AT_ONCE, build_history
from .machine import DsmMachine, known, word
from .programs import BUILT_IN, LOCKS, ProgramMachine, encode_arguments
from .races import EVENT, events
from .run import Run
from .sections import accesses, critical_sections, in_whole_rounds
from .speed import SpeedUp
from .words import WORDS

__all__ = ["Dsm", "speed_up"]

PROTOCOLS = ("swap", "ivy", "single_writer", "treadmarks", "eager")
STARTS = ("everywhere", "divided", "first")
MAX_PAGES = 1 << 22
"""The limit on pages times machines, as each machine has an entry per page; likewise for variables and locks."""

WEAK = ("treadmarks", "eager")
"""The protocols that are lazy-release consistent; the others are linearizable."""

_LOADED_MACHINES = 8
"""The maximum number of machines that run the workload during a fault-injection run."""

_COMMANDS = 10_000
"""The number of operations after which a workload repeats its commands."""

_ALLOWED_PLACE = "a mapping of names to (page, place), such as {'x': ('P', 0)}"


MUTANTS = ("open_acquire", "only_last_holder", "no_own_diff", "late_tag", "unasked", "arrival_order")

MUTANT_SCENARIOS = {
    name: MutantScenario(
        {
            "nodes": 4,
            "variables": {f"v{it}": (f"P{it % 2}", it) for it in range(6)},
            "locks": ["L0", "L1", "L2"],
            "timeout": "20ms",
        },
        begin=lambda dsm: dsm.start(_exercise, dsm.seed),  # all machines access variables under locks
        within=(),
    )
    for name in MUTANTS
}


@Rules(
    collect_above=[needs(protocol="treadmarks"), not_with(causal=False)],
    causal=refused(needs(protocol="treadmarks")),
    mutant=refused(needs(protocol="treadmarks")),
)
class Dsm(Cluster):
    """Distributed shared memory: programs on several machines read and write one page-based address space.

    The machines are called ``m0, m1, ...``.

    Parameters
    ----------
    nodes : int
        The number of machines.
    variables : mapping of str to (str, int), optional
        For each variable, the name of its page and its slot in that page. Every variable is an 8-byte integer. For
        larger data, use :meth:`array`.
    locks : sequence of str
        The names of the locks. Lock i is managed by machine i mod n.
    protocol : {"treadmarks", "swap", "ivy", "single_writer", "eager"}
        The coherence protocol. ``"swap"``: each page has one copy, which migrates. ``"ivy"``: a page has many readers
        or one writer. ``"single_writer"``: one machine writes, and readers fetch diffs. ``"treadmarks"``: multiple
        writers with lazy release consistency; diffs are fetched on access after an acquire. ``"eager"``: multiple
        writers; a release sends diffs to all copies.
    costs : Costs, optional
        The cost model, such as :data:`distlab.dsm.TREADMARKS`. By default, only message latency takes time.
    seed
        As for :class:`distlab.Cluster`.

    Other Parameters
    ----------------
    causal : bool
        With ``"treadmarks"``, whether a lock carries all writes that its last holder had seen, or only those made under
        that lock.
    initial : mapping of str to int, optional
        The initial values of variables; 0 for all others.
    start : {"everywhere", "divided", "first"}, optional
        The initial distribution of pages: a readable copy on every machine, one block of pages per machine, or all
        pages on the first machine. The default is ``"divided"`` for ``"swap"``, and ``"everywhere"`` otherwise.
    backbone : float or str, optional
        The bandwidth that all messages share, as on an Ethernet, in bytes per second or as text (``"10Mbit/s"``). None
        means no limit.
    page_size : int or str
        The size of a page in bytes, a multiple of 8.
    timeout : duration or None
        The initial retransmission timeout of a request, which backs off with each attempt. None disables
        retransmission, which is safe if no message is lost.
    collect_above : int or str
        The size of one machine's stored diffs, in bytes, above which the next barrier garbage-collects all diffs.
    replay_limit : int or str
        The maximum number of bytes of remote changes that are recorded for a Python program. Beyond that, :meth:`fork`
        and :meth:`save` raise an error, because a running program is copied by replay.
    network : Network, optional
        Latency, loss and bandwidth. ``costs`` set the default latency, and make the default hardware ``"ideal"``.
    mutant : str, optional
        A deliberate bug, for mutation testing: one of ``Dsm.mutants``.
    **options
        As for :class:`distlab.Cluster`.

    Raises
    ------
    ParameterError
        If two variables have the same page and slot, or an option does not apply to the protocol.

    Notes
    -----
    With ``"swap"``, ``"ivy"`` and ``"single_writer"``, :attr:`history` is linearizable; with ``"treadmarks"`` and
    ``"eager"`` it is lazy-release consistent. If a machine crashes, its pages and locks are lost: operations that need
    other machines then fail.

    Examples
    --------
    >>> import distlab as dl
    >>> dsm = dl.Dsm(nodes=3, variables={"x": ("A", 0), "y": ("B", 0)}, locks=["A", "B"], seed=1)
    >>> m0, m1 = dsm.machine("m0"), dsm.machine("m1")
    >>> dsm.run_until(m0.lock("A")), dsm.run_until(m0.write("x", 7)), dsm.run_until(m0.unlock("A"))
    (True, True, True)
    >>> dsm.vector("m0"), dsm.pages("m1")
    ([1, 0, 0], {'A': 'read', 'B': 'read'})
    """

    _traits = Traits(
        protocol="shared_memory",
        hardware="lan",
        machine_parts=(),
        breaking_point=Limit(("crash",)),
        mutant_scenarios=MUTANT_SCENARIOS,
        can_be_part=True,
        words=WORDS,
        check_advice='Most protocols of shared memory promise only check("sequential"), and "treadmarks" and "eager"'
        " only under locks",
    )
    _kept = ("_arrays", "_config", "_declared", "_initial", "_locks", "_named", "_pages", "_places", "_runs")
    _programs: Mapping[str, Callable[..., Any]] = {}
    _started: Mapping[str, Callable[..., Any]] = {}  # the functions that were started, by their registered names
    """The program functions that were passed to ``start`` or ``load``, by name. Forks share this mapping."""
    mutants: ClassVar[tuple[str, ...]] = MUTANTS
    tolerance = Tolerance(
        hazards=(*DELAYS[:2], "lossy", "duplicates", "corrupt", "partition", "isolate", "omit"),
        heals="1h",
        load={"rate": 40.0, "locked": True},
    )

    def __init__(
        self,
        nodes: int = 3,
        *,
        variables: Mapping[str, tuple[str, int]] | None = None,
        locks: Sequence[str] = (),
        protocol: Literal["treadmarks", "swap", "ivy", "single_writer", "eager"] = "treadmarks",
        causal: bool = True,
        initial: Mapping[str, int] | None = None,
        start: Literal["everywhere", "divided", "first"] | None = None,
        costs: Costs | None = None,
        backbone: Bandwidth | None = None,
        page_size: Size = 4_096,
        timeout: Duration | None = at_least("1s"),
        collect_above: Size = "256MiB",
        replay_limit: Size = "256MiB",
        mutant: str | None = None,
        **options: Unpack[ClusterOptions],
    ) -> None:
        count = units.count(nodes, "nodes", most=1_024)
        kind = units.choice(protocol, "protocol", PROTOCOLS)
        begin = ("divided" if kind == "swap" else "everywhere") if start is None else start
        begin = units.choice(begin, "start", STARTS)
        if kind == "swap" and begin == "everywhere":
            raise ParameterError(
                "start", start, "'divided' or 'first' with protocol='swap', which has one copy of a page"
            )
        if mutant is not None:
            mutant = units.choice(mutant, "mutant", self.mutants)
        size = units.size(page_size, "page_size")
        if size % 8 or size > 1 << 24:
            raise ParameterError("page_size", page_size, "a multiple of 8 bytes, at most 16 MiB")
        self._pages, self._places = _layout(variables, size)
        listed = _lock_names(locks)
        for parameter, number in (("variables", len(self._places)), ("locks", len(listed))):
            if number * count > MAX_PAGES:
                raise ParameterError(parameter, number, f"at most {MAX_PAGES // count:,}, on {count} machines")
        self._declared = listed
        self._locks = [*listed, *(it for it in LOCKS if it not in listed)]
        self._arrays: dict[str, list[Any]] = {}
        self._named = {at: name for name, at in self._places.items()}
        self._runs: list[dict[str, Any]] = []
        cost_model = Costs() if costs is None else units.instance(costs, "costs", Costs)
        if costs is not None:
            if options.get("hardware") is None:  # these costs are a whole model
                options["hardware"] = "ideal"
            if getattr(options.get("network"), "latency", None) is None:
                state(options, Network(latency=cost_model.message))
        state(options, Network(backbone=backbone))
        timeout = self._pace(options, count, size).fit(timeout, 10)
        self._config: dict[str, Any] = {
            "machines": count,
            "protocol": kind,
            "start": begin,
            "page_size": size,
            "variables": list(self._places.items()),
            "locks": self._locks,
            "causal": units.flag(causal, "causal"),
            "costs": cost_model.to_data(),
            "retry": 0 if timeout is None else units.positive(timeout, "timeout"),
            "collect_above": units.size(collect_above, "collect_above"),
            "replay_limit": units.size(replay_limit, "replay_limit"),
            "mutant": mutant,
        }
        node = {"shared_memory": {"config": self._config, "initial": self._initial_content(initial)}}
        super().__init__({f"m{it}": node for it in range(count)}, **options)
        self._exempt_from_service(AT_ONCE)

    def _fit_tolerance(self) -> None:
        if not self._config["retry"]:  # a lost message is never sent again
            self.tolerance = replace(self.tolerance, hazards=(*DELAYS[:2], "duplicates"))

    def _configured_use(self, uses: Uses, node: str | None) -> Uses:
        # Requests compute nothing. Without any, the fault is for a program, which may start later.
        gets_requests = self._world.workload_count() or self._part_name
        return uses._replace(times_its_work=bool(self._runs) or not gets_requests)

    def _initial_content(self, initial: Mapping[str, int] | None) -> Content:
        self._initial = dict.fromkeys(self._places, 0)
        if initial is not None and not isinstance(initial, Mapping):
            raise ParameterTypeError("initial", initial, "a mapping of variables to integers")
        for name, value in (initial or {}).items():
            self._initial[known(name, "initial", self._places, "a variable")] = word(value)
        content = Content()
        for at, value in sorted((self._places[name], it) for name, it in self._initial.items() if it):
            content = content + Content.zeros(at - content.size) + value.to_bytes(8, "little", signed=True)
        return content + Content.zeros(len(self._pages) * self._config["page_size"] - content.size)

    # -- machines, variables and arrays ----------------------------------------------------------------------

    def machine(self, name: str) -> DsmMachine:
        """Return a handle for invoking operations on a machine."""
        return DsmMachine(self, self._known(name))

    @journaled
    def array(self, name: str, shape: int | Sequence[int], dtype: Any = "f8", values: ArrayLike | None = None) -> Array:
        """Allocate an array on new pages of the shared memory. This takes no simulated time.

        Parameters
        ----------
        name : str
            Its name.
        shape : int or sequence of int
            Its shape.
        dtype : data-type
            The type of its items: numbers or booleans.
        values : array_like, optional
            Its initial values; 0 by default.

        Examples
        --------
        >>> import distlab as dl
        >>> dsm = dl.Dsm(2)
        >>> grid = dsm.array("grid", (3, 2), "f4", [[1, 2], [3, 4], [5, 6]])
        >>> op = dsm.machine("m1").read(grid[1:])
        >>> dsm.run_until(op), op.result.tolist()
        (True, [[3.0, 4.0], [5.0, 6.0]])
        """
        units.name(name, "name")
        if name in self._taken():
            raise ParameterError("name", name, "a name that no variable, page or array has")
        try:
            # numpy's default integer has 32 bits on some platforms, which would change the layout of the pages.
            kind = np.dtype(np.int64 if dtype is int or (isinstance(dtype, str) and dtype == "int") else dtype)
        except (TypeError, UnicodeEncodeError):
            raise ParameterTypeError("dtype", dtype, "a type of numpy, such as 'f4'") from None
        if kind.kind not in "biufc":
            raise ParameterError("dtype", dtype, "a type of numbers or booleans")
        sizes = [shape] if isinstance(shape, int | np.integer) else units.listed(shape, "shape", "integers")
        dimensions = tuple(units.count(it, "shape") for it in sizes)
        size = self._config["page_size"]
        at = len(self._pages) * size
        made = Array(name, at, dimensions, kind.str, None if values is None else np.array(values))
        pages = -(-made.nbytes // size)
        if pages > (free := MAX_PAGES // len(self.nodes) - len(self._pages)):
            raise ParameterError("shape", shape, f"an array of at most {free:,} pages")
        content = Content.zeros(made.nbytes) if values is None else Content(made._to_bytes(values).tobytes())
        self._call_all({"grow": {"content": content, "item": min(kind.itemsize, 4)}})
        # Replace the containers instead of modifying them, because forks share them.
        self._pages = [*self._pages, *([name] if pages == 1 else (f"{name}/{it}" for it in range(pages)))]
        self._named = {**self._named, at: name}
        self._arrays = {**self._arrays, name: [at, list(dimensions), kind.str]}
        return made

    def _taken(self) -> set[str]:
        """Return the names that are in use by variables, pages and arrays."""
        return {*self._named.values(), *self._pages, *(it.rpartition("/")[0] for it in self._pages)}

    @classmethod
    def _from_world(cls, world: World, notes: Mapping[str, Any]) -> Self:
        dsm = super()._from_world(world, notes)
        dsm._programs = notes.get(PROGRAMS, {})
        return dsm

    def _keep_code(self) -> None:
        keep(self._started)

    @contextmanager
    def _annotating_violations(self) -> Iterator[None]:
        """Also prefer this cluster's program functions: a forked program looks up its function when it next runs."""
        with preferring(self._programs), super()._annotating_violations():
            yield

    def _timeline(self) -> dict[str, Any]:
        return super()._timeline() | {"given_names": given_names({"": self})}

    def _client_at(self, node: str) -> DsmMachine:
        return self.machine(node)

    def _call_all(self, call: Any) -> None:
        """Execute a call on all machines immediately, in no simulated time."""
        self._execute_now([(node, {"shared_memory": call}) for node in self.nodes])

    def _free_names(self, prefix: str, count: int) -> list[str]:
        """Return names that no variable, page, array or lock has."""
        taken = {*self._taken(), *self._locks}
        return list(
            itertools.islice((name for it in itertools.count() if (name := f"{prefix}{it}") not in taken), count)
        )

    def _initial_variables(self) -> Mapping[str, Any]:
        return self._initial

    def _add_variables(self) -> list[str]:
        """Add six variables on new pages, and return their names."""
        size, names = self._config["page_size"], self._free_names("load/x", 6)
        per_page = min(3, size // 8)
        pages, first = self._free_names("load/P", len(names) // per_page), len(self._pages) * size
        places = {name: first + it // per_page * size + it % per_page * 8 for it, name in enumerate(names)}
        self._call_all({"grow": {"content": Content.zeros(len(pages) * size), "item": 4}})
        self._call_all({"declare": {"variables": list(places.items()), "locks": []}})
        self._pages, self._places = [*self._pages, *pages], self._places | places
        self._named = self._named | {at: name for name, at in places.items()}
        self._initial = self._initial | dict.fromkeys(names, 0)
        return names

    def _add_locks(self, names: list[str]) -> list[str]:
        """Add locks for a workload, and return their names."""
        if names:
            self._call_all({"declare": {"variables": [], "locks": names}})
            self._locks = [*self._locks, *names]
        return names

    def _locks_of(self, variables: Sequence[str]) -> dict[str, str]:
        """Return the lock that guards each variable in all workloads, and add those that are new."""
        # With causal=False, diffs of one page that arrive with different locks can overwrite each other.
        locks = {name: f"lock/{name if self._config['causal'] else 'all'}" for name in variables}
        existing = set(self._locks)
        self._add_locks([lock for lock in dict.fromkeys(locks.values()) if lock not in existing])
        return locks

    def _variable(self, name: Any) -> str:
        return known(name, "place", self._places, "a variable, or an array of dsm.array")

    def _lock(self, name: Any) -> str:
        return known(name, "lock", self._declared, "a lock")

    # -- inspection -----------------------------------------------------------------------------------------

    def vector(self, machine: str) -> list[int]:
        """Return a machine's vector timestamp: how many intervals (synchronization epochs) of each machine it has seen.

        Only ``"treadmarks"`` has vector timestamps.
        """
        if self._config["protocol"] != "treadmarks":
            raise ParameterError("protocol", self._config["protocol"], "'treadmarks': no other protocol has vectors")
        return list(self.status(self._known(machine))["vector"])

    def pages(self, machine: str) -> dict[str, str | None]:
        """Return a machine's access rights to each page: ``"read"``, ``"write"`` (which includes reading) or None.

        An array that has several pages is listed as ``name/0, name/1, ...``.
        """
        found = self._memory(machine, {"pages": {"access": True}})["pages"]
        access = {"none": None, "read": "read", "write": "write"}
        # A machine that has crashed has lost the arrays.
        return dict.fromkeys(self._pages) | {
            name: access[it["access"]] for name, it in zip(self._pages, found, strict=False)
        }

    @property
    def versions(self) -> dict[str, int]:
        """The latest version of each page, which counts its writes. Meaningful with ``"single_writer"``."""
        every = [self._memory(name, {"pages": {"version": True}})["pages"] for name in self.nodes if self.up(name)]
        longest = (
            max((it[place]["version"] for it in every if place < len(it)), default=0)
            for place in range(len(self._pages))
        )
        return dict(zip(self._pages, longest, strict=True))

    def _memory(self, machine: str, parts: Mapping[str, Any]) -> Any:
        state, _ = self._world.state(self._known(machine), {"state": {"shared_memory": {"memory": dict(parts)}}})
        if state is None:
            raise ParameterError("machine", machine, "a machine that is up")
        return state["shared_memory"]["memory"]

    def _log(self, machine: str) -> Any:
        return events(self._memory(machine, {"log": True})["log"], machine)

    def _lengths(self) -> list[int]:
        """Return the number of events in each machine's access log."""
        logs = (self._memory(it, {"log": True})["log"][0] if self.up(it) else b"" for it in self.nodes)
        return [memoryview(it).nbytes // EVENT.itemsize for it in logs]

    def counts(self) -> dict[str, int]:
        """Return the numbers of ``messages`` sent, bytes of page data in them (``payload``), and ``diffs`` made."""
        found = [self.status(name) for name in self.nodes if self.up(name)]
        return {name: sum(it[name] for it in found) for name in ("messages", "payload", "diffs")}

    @property
    def payload(self) -> int:
        """The bytes of page data sent so far. A page counts in full, and a diff by its changed words."""
        return self.counts()["payload"]

    @property
    def diffs(self) -> int:
        """The number of diffs made so far."""
        return self.counts()["diffs"]

    @property
    def history(self) -> History:
        """The history of reads and writes of variables.

        It includes the operations of programs. With ``"treadmarks"`` and ``"eager"``, it also has the acquires and
        releases of locks, and a barrier appears as a lock that every machine acquires twice. Accesses to arrays are not
        included; :attr:`distlab.dsm.Run.races` checks them for data races.

        An operation is invoked when its machine's previous one has ended, but ``latency`` counts from its request.

        Examples
        --------
        >>> import distlab as dl
        >>> def count(m):
        ...     yield m.lock("A")
        ...     yield m.write("x", 1 + (yield m.read("x")))
        ...     yield m.unlock("A")
        >>> dsm = dl.Dsm(3, variables={"x": ("P", 0)}, locks=["A"])
        >>> dsm.run_until(dsm.start(count)), len(dsm.history), dsm.history.check("sequential").ok
        (True, 12, True)
        """
        raw = self._world.history()
        weak = self._config["protocol"] in WEAK
        done = self._program_records()
        variables = {at: name for name, at in self._places.items()}
        history = self._with_run(build_history(raw, weak, self._initial, done, variables, self._locks))
        return history._with_facts(missing_data=self._missing_operations(done))

    def _load_history(self, load: int) -> History:
        history, values = super()._load_history(load), {*self._initial.values()}
        if self._runs or len(values) > 1:
            lacking = "the writes of programs" if self._runs else "the initial values of the variables"
            return history._with_facts(unknown_start=f"only cluster.history has {lacking}")
        return history._with_facts(initial=next(iter(values), 0))

    def _program_records(self) -> dict[int, Any]:
        """Return the recorded accesses of programs, by the number of each machine that is up."""
        up = [(place, name) for place, name in enumerate(self.nodes) if self._runs and self.up(name)]
        return {place: self._memory(name, {"deeds": True})["deeds"] for place, name in up}

    def _missing_operations(self, done: Mapping[int, Any]) -> str | None:
        """Describe the operations of programs that are missing from the history; None if it is complete."""
        for place, name in enumerate(self.nodes if self._runs else []):
            if place not in done or self.status(name)["lost"] == place:
                return f"the operations of programs on {name}, which has crashed"
            if done[place][3]:
                return f"the operations of programs on {name} after the first 4,000,000"
        return None

    def _usable(self, options: Mapping[str, Any]) -> Mapping[str, Collection[str]]:
        """Return the keys and kinds of a trace that a workload with these options can replay."""
        if options.get("locked"):
            return {"keys": (), "kinds": (), "clients": ()}
        given = options.get("variables")
        names = units.members(given, "variables", "a list of variables") if isinstance(given, Collection) else ()
        return {"keys": names or self._places or self._free_names("load/x", 6), "kinds": ("read", "update")}

    @workload_method(unused=("keys", "mix", "width"), recorded=("keys", "kinds"), usable=_usable, think=None)
    def workload(  # type: ignore[override]
        self,
        clients: Clients = None,
        *,
        variables: Sequence[str] | None = None,
        locked: bool | None = None,
        **options: Unpack[WorkloadOptions],
    ) -> Load:
        """Start a workload in which machines read and write variables. For other access patterns, write a program.

        Parameters
        ----------
        clients : int or list of str, optional
            The machines that take part: their names, or a number n for the first n; all by default.
        think : Distribution, duration, or pair of durations, optional
            In a closed loop, the time that a client waits before each request. A local access takes only the service
            time, which may be 0, so the default is 1 ms, or 0 with ``limit``.
        **options
            As for :class:`distlab.Workload`.
        variables : list of str, optional
            The variables to access, each with equal probability; all by default, and six new ones if there are none.
            The keys of a ``trace`` are names of variables, and its kinds are reads and writes.
        locked : bool, optional
            By default the accesses take the locks that make them linearizable: with ``"treadmarks"`` and ``"eager"``,
            each acquires and releases a lock of its variable, within one request. With False none does, and those two
            protocols share no writes. With True, the machines run critical sections of five requests under any
            protocol: lock, read, write, read, unlock. That needs ``rate`` with ``until`` or ``limit``, or a ``trace``
            of times, which it may exceed to complete its sections. Requests then arrive at fixed intervals;
            ``arrivals``, ``think`` and ``reads`` do not apply.

        Examples
        --------
        >>> import distlab as dl
        >>> dsm = dl.Dsm(4, variables={"x": ("P", 0), "y": ("P", 1)}, protocol="ivy", seed=1)
        >>> load = dsm.workload(reads=0.9, limit=200)
        >>> dsm.run_for("10s")
        >>> load.counts()["ok"], dsm.history.check("linearizable").ok
        (200, True)
        """
        names = calling_nodes(self, clients, self.nodes, options)
        locked = None if locked is None else units.flag(locked, "locked")
        listed = self._places if variables is None else units.members(variables, "variables", "a list of variables")
        chosen = [self._variable(it) for it in listed]
        if not chosen and variables is not None:
            raise ParameterError("variables", variables, "at least one variable")
        share = units.probability(options["reads"], "reads")
        self._finalize_runs()
        if locked:
            for name, value, usual in (("think", options["think"], None), ("reads", share, Workload.reads)):
                if value != usual:
                    raise ParameterError(name, value, f"{usual}, with locked=True")
            arrivals = "fixed" if options["trace"] is None else options["arrivals"]
            return self._run_sections(workload_of(self, names, options, arrivals=arrivals, think=0.0), chosen)
        first = self._world.op_count() * _COMMANDS
        rng = random.Random(f"workload {self.seed} {first}")
        chosen = chosen or self._add_variables()
        commands, trace = accesses(options["trace"], chosen, share, _COMMANDS, first + 1, rng)
        if locked is None and self._config["protocol"] in WEAK:
            locks = self._locks_of(chosen)
            commands = [("locked", locks[variable], variable, *value) for _, variable, *value in commands]
        changes = {"think": think_time(options), "mix": {"command": 1.0}, "commands": commands, "trace": trace}
        return self.load(workload_of(self, names, options, **changes))

    def _run_sections(self, workload: Workload, variables: Sequence[str]) -> Load:
        """Start a workload of critical sections. Only its operation limit ends it, so that every lock is released."""
        workload, rounds = in_whole_rounds(workload, self._world.now)
        machines = len(workload.clients)
        variables = variables or self._add_variables()
        locks = self._add_locks(self._free_names("load/L", 2 if self._config["causal"] else 1))  # see _locks_of
        first = self._world.op_count() * _COMMANDS + 1
        rng = random.Random(f"workload {self.seed} {first}")
        commands = critical_sections(machines, min(rounds, _COMMANDS // machines), variables, locks, first, rng)
        return self.load(replace(workload, mix={"command": 1.0}, commands=list(commands)))

    def _start_fault_workload(self, start: float, until: float) -> None:
        load = dict(self.tolerance.load or {})
        if load.get("locked"):
            load.setdefault("clients", self.nodes[:: -(-len(self.nodes) // _LOADED_MACHINES)])
            if "variables" not in load and self._is_used():
                load["variables"] = self._add_variables()  # do not overwrite the user's variables
        self.workload(load.pop("clients", None), **load, start=start, until=until)

    def _is_used(self) -> bool:
        """Return True if a workload or an operation has been started, or a callback is scheduled."""
        return bool(self._loaded or self._scheduled or {*self._world.history()["kinds"]} - {*AT_ONCE})

    def _check_results(self) -> None:
        """Raise an error if a machine has lost its pages in a crash, after which no consistency model holds."""
        if lost := [name for name in self.nodes if self.status(name)["lost"] == self.nodes.index(name)]:
            raise self._violation("the memory is complete", f"the pages of {', '.join(lost)} are gone")

    def _consistency_model(self) -> str | None:
        if self.tolerance.consistent is not None:
            return self.tolerance.consistent
        if self._missing_operations(self._program_records()):
            return None
        if self._config["protocol"] not in WEAK:
            return "linearizable"
        return "lazy-release" if self._config["causal"] or self._has_only_sections() else None

    def _has_only_sections(self) -> bool:
        """Return True if all operations come from one workload with ``locked=True``, and so are guarded by one lock."""
        raw = self._world.history()
        others = {raw["kinds"][it] for it in raw["kind"][raw["load"] < 0]}
        return self._loaded == 1 and "acquire" in raw["kinds"] and others <= {*AT_ONCE}

    # -- programs -------------------------------------------------------------------------------------------

    @journaled
    def start(self, program: str | Callable[..., Any], *arguments: Any, **sizes: Any) -> Run:
        """Start a program on all machines.

        Parameters
        ----------
        program : callable or str
            A generator function, which is called on each machine with a :class:`distlab.dsm.ProgramMachine` and the
            arguments. Alternatively, one of the built-in programs ``"jacobi", "matmul", "tsp", "quicksort", "sum"``,
            which are written in Rust.
        *arguments
            Arrays of this memory, and data such as numbers and text.
        **sizes
            The problem size and CPU cost of a built-in program: ``rows, columns, rounds, alone`` (the running time on
            one machine) for ``"jacobi"``; ``size, alone`` for ``"matmul"``; ``cities, step`` for ``"tsp"``;
            ``count, least, thousand`` for ``"quicksort"``; ``count, thousand`` for ``"sum"``. ``step`` is the time for
            one search step, ``least`` the length up to which a range is sorted without partitioning, and ``thousand``
            the time for 1,000 comparisons or additions.

        Returns
        -------
        Run
            The running program. ``dsm.run_until(run)`` runs the cluster until it has ended on all machines.

        Notes
        -----
        Only one program runs at a time. It must depend only on its arguments and on the values that it reads, not on
        clocks, random numbers or globals, because a fork replays it.

        To load a saved cluster, pass the functions: ``dl.load(path, nodes=[program])``. It runs those, even if they
        have been redefined since.

        A program that spins on a flag is suspended after 100,000 identical iterations, and simulated time passes until
        another machine changes something.
        """
        self._finalize_runs()
        if self._runs and self.runs[-1]._open:
            raise ParameterError("program", program, f"none while another one runs: {self.runs[-1]}")
        before = {*self._arrays}
        if isinstance(program, str):
            program = units.choice(program, "program", tuple(BUILT_IN))
            make = BUILT_IN[program]
            if arguments:
                raise ParameterError("arguments", arguments, f"none: {program} makes its own arrays")
            allowed = list(inspect.signature(make).parameters)[1:]
            if unknown := sizes.keys() - {*allowed}:
                raise ParameterError("sizes", sorted(unknown)[0], f"some of {', '.join(allowed)}")
            name, value = program, {program: make(self, **sizes)}
            arrays = {it.partition("-")[0]: it for it in self._arrays if it not in before}
        else:
            if not callable(program) or not inspect.isgeneratorfunction(inspect.unwrap(program)):
                raise ParameterTypeError("program", program, "a generator function, or the name of a program")
            if sizes:
                raise ParameterError("sizes", sorted(sizes)[0], "no options with a function: give it arguments")
            encoded = encode_arguments(self, arguments)
            try:
                inspect.signature(program).bind(None, *arguments)
            except TypeError as error:
                raise ParameterError("arguments", arguments, f"those of {program.__name__}", str(error)) from None
            speed.last_arguments[getattr(program, "__func__", program)] = arguments
            arrays = {it.name: it.name for it in arguments if isinstance(it, Array)}
            name, kind = program.__name__, remember(program)
            self._programs = {**self._programs, program.__qualname__: program}
            self._started = {**self._started, kind: program}
            value = {"foreign": {"kind": kind, "given": encoded, "limit": self._config["replay_limit"]}}
            self._world.call_out()
        lengths, begin = self._lengths(), self.counts()
        ops = [self.call(it, {"shared_memory": {"run": {"program": value}}}).number for it in self.nodes]
        # Replace the list instead of modifying it, because forks share it.
        kept = {"name": name, "ops": ops, "begin": begin, "end": None, "first": lengths, "lengths": None}
        self._runs = [*self._runs, {**kept, "arrays": arrays, "why": None}]
        return Run(self, len(self._runs) - 1)

    @property
    def runs(self) -> list[Run]:
        """All programs that were started, in order, including those started before a fork."""
        return [Run(self, index) for index in range(len(self._runs))]

    def _finalize_runs(self) -> None:
        """Record the costs of the runs that have ended, before other operations add to the counters.

        A program that has raised an error on one machine is aborted on the others.
        """
        for place, kept in enumerate(self._runs):
            run = Run(self, place)
            if kept["end"] is not None:
                continue
            if why := run._error:
                self._stop(run, why)
            elif not run._open:
                self._end(run)

    def _stop(self, run: Run, why: str) -> None:
        """Abort a program that can never continue."""
        for number in run._open:
            stop = {"shared_memory": {"stop": {"op": number, "why": why}}}
            self._execute_now([(self._world.op(number)["node"], stop)])
        self._end(run, why)

    def _end(self, run: Run, why: str | None = None) -> None:
        """Record the costs of a program, and the reason why it was aborted, if it was."""
        ended = {**run._kept, "end": self.counts(), "lengths": self._lengths(), "why": why}
        self._runs = [*self._runs[: run._index], ended, *self._runs[run._index + 1 :]]

    def explore(self, depth: int | None = None, **options: Any) -> Exploration:
        """Model-check as :meth:`distlab.Cluster.explore` does. Needs ``timeout=None``, which disables retransmission.

        Examples
        --------
        >>> import distlab as dl
        >>> dsm = dl.Dsm(2, variables={"x": ("P", 0)}, locks=["A"], protocol="ivy", timeout=None)
        >>> calls = {name: [{"shared_memory": {"write": {"key": "x", "value": 1}}}] for name in dsm.nodes}
        >>> dsm.explore(calls=calls, invariants=["OneWriter"]).ok
        True
        """
        if self._config["retry"]:
            problem = (
                "explore() needs a memory that does not retransmit requests, since every retransmission is a new "
                "state: create it with dl.Dsm(..., timeout=None)"
            )
            raise ParameterError("timeout", units.seconds(self._config["retry"]), "None", problem)
        return super().explore(depth, **options)

    def run_until(self, condition: Op | Callable[..., object], timeout: Duration | None = None) -> bool:
        """Run until an operation completes, a program ends, or a condition holds, for at most ``timeout``.

        Like :meth:`distlab.Cluster.run_until`. A deadlocked program is aborted, and its ``reason`` describes the
        deadlock.

        Examples
        --------
        >>> import distlab as dl
        >>> dsm = dl.Dsm(2, variables={"x": ("P", 0)})
        >>> dsm.run_until(dsm.machine("m0").write("x", 1), timeout="1s")
        True
        """
        if not isinstance(condition, Run):
            return super().run_until(condition, timeout)
        run, window, timeout = condition, units.SECOND, "60s" if timeout is None else timeout
        if not self._shares_lineage(run._cluster):
            raise ParameterError("condition", run, "a program of this cluster, or of one it was forked from")
        deadline = self._world.now + nanoseconds(timeout, "timeout")
        run = Run(self, run._index)
        self._finalize_runs()
        while waiting := run._open:
            until = min(deadline, self._world.now + window)
            first = waiting[0]
            if self._run_with_callbacks(until, lambda time, op=first: self._world.run_op(op, time)):  # type: ignore[misc]
                continue
            if why := self._deadlock():
                self._stop(run, why)
            elif self._world.now >= deadline:
                return self._give_up(timeout)
            window *= 2
        self._finalize_runs()
        return True

    def _deadlock(self) -> str | None:
        """Describe the deadlock if no machine can ever continue; otherwise return None."""
        statuses = {name: self.status(name) for name in self.nodes if self.up(name)}
        held = {lock: name for name, it in statuses.items() for lock in it["holds"]}
        # Arrivals that the barrier manager holds. Other waiters have their arrival or departure in flight.
        gathered = {self.nodes[machine] for it in statuses.values() for machine in it["gathered"]}
        waits: dict[str, list[str]] = {}
        for name, it in statuses.items():
            if it["doing"] == "waits for a lock" and it["lock"] in held:
                holder = statuses[held[it["lock"]]]
                if holder["doing"] == "idle" and it["lock"] in holder["by_hand"]:
                    return None  # the user acquired the lock directly, and can still release it
                waits[name] = [held[it["lock"]]]
            elif name in gathered:
                waits[name] = [other for other in statuses if other not in gathered]
        if not waits or not all(name in waits or it["doing"] == "idle" for name, it in statuses.items()):
            return None
        if any(not others for others in waits.values()):
            return None  # all have arrived, and the departures are about to be sent
        words = []
        for name, others in waits.items():
            what = (
                f"lock {statuses[name]['lock']!r}" if statuses[name]["doing"] == "waits for a lock" else "the barrier"
            )
            blockers = ", ".join(f"{it} (has ended)" if it not in waits else it for it in others[:8])
            words.append(f"{name} waits for {what}: {blockers}")
        return "; ".join(words)

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot the pages that each machine may read and write over time.

        The options are those of :func:`distlab.plot.timeline`, which draws only roles and faults.
        """
        from ...plot.systems._systems import draw, draw_dsm

        return draw(draw_dsm, self, ax, **options)


def _lock_names(locks: Any) -> list[str]:
    listed = [units.name(it, "locks") for it in units.listed(locks, "locks", "a list of names")]
    if len({*listed}) < len(listed):
        raise ParameterError("locks", locks, "a list of distinct names")
    return listed


def _layout(variables: Any, page_size: int) -> tuple[list[str], dict[str, int]]:
    """Return the names of the pages, and the address of each variable."""
    if variables is None:
        return [], {}
    if not isinstance(variables, Mapping):
        raise ParameterTypeError("variables", variables, _ALLOWED_PLACE)
    pages: dict[str, int] = {}
    names: dict[int, str] = {}
    for name, given_place in variables.items():
        parameter = f"variables[{name!r}]"
        units.name(name, "variables")
        if not isinstance(given_place, tuple | list) or len(given_place) != 2:
            raise ParameterTypeError(parameter, given_place, "(page, place), such as ('P', 0)")
        page = units.name(given_place[0], parameter, "the name of a page")
        last = page_size // 8 - 1
        place = units.whole(given_place[1], parameter, f"a place in the page, from 0 to {last}", most=last)
        at = pages.setdefault(page, len(pages)) * page_size + place * 8
        if at in names:
            raise ParameterError(parameter, given_place, "a place that no other variable has")
        names[at] = name
    return list(pages), {name: at for at, name in names.items()}


def speed_up(
    program: str | Callable[..., Any],
    *arguments: Any,
    nodes: Iterable[int] = range(1, 9),
    costs: Costs | None = TREADMARKS,
    timeout: Duration = "1000h",
    sizes: Mapping[str, Any] | None = None,
    **options: Any,
) -> SpeedUp:
    """Measure the parallel speedup of a program on different numbers of machines.

    Parameters
    ----------
    program : callable or str
        As for :meth:`Dsm.start`.
    *arguments
        The program's arguments; arrays are recreated for each run. By default, the arguments with which the function
        was last started.
    nodes : iterable of int
        The numbers of machines to try.
    costs : Costs, optional
        The cost model.
    timeout : duration
        The limit on the simulated time of each run.
    sizes : mapping, optional
        The problem size of a built-in program, as for :meth:`Dsm.start`.
    **options
        As for :class:`distlab.Dsm`.

    Examples
    --------
    >>> import distlab as dl
    >>> found = dl.dsm.speed_up("sum", nodes=[1, 4], sizes={"count": 10_000, "thousand": "0.1s"})
    >>> 3.5 < found[4] < 4
    True
    """
    expect(TEXT, CALLABLE, program=program)
    expect(LIST, nodes=nodes)
    expect(MAPPING, NONE, sizes=sizes)
    options = {"costs": costs, **options}
    return speed.measure(Dsm, program, arguments, nodes, timeout, sizes or {}, options)


def _exercise(m: ProgramMachine, seed: int) -> Any:
    """A random program without races: variable i is guarded by lock i mod 3."""
    dice = np.random.default_rng([seed, m.index])
    for _ in range(60):
        held = sorted({int(it) for it in dice.integers(0, 3, 2)})
        for place, number in enumerate(held):
            yield m.lock(f"L{number}")
            for _ in range(int(dice.integers(1, 5))):
                variable = f"v{dice.choice([it for it in range(6) if it % 3 in held[: place + 1]])}"
                if dice.integers(2):
                    yield m.write(variable, int(dice.integers(1, 2**40)))
                else:
                    yield m.read(variable)
        for number in held:
            yield m.unlock(f"L{number}")
        yield m.work(f"{int(dice.integers(1, 9))}ms")
