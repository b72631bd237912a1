"""The private members of a cluster that modules outside this folder may use. The mixins of ``Cluster`` derive from it.

Those modules never assign a member. ``tests/python/package/test_cluster_interface.py`` enforces both rules, and mypy
checks that ``Cluster`` implements the abstract methods. The other methods are defaults, which systems override.
Model checking lies in a lower layer, and declares the members that it uses in ``exploring/explorable.py``.
Swarms, plots and widgets may not use the world: they have the view and the driver of ``run_view.py``.
"""

from __future__ import annotations

import sys
from abc import abstractmethod
from bisect import insort
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, Protocol, Self, cast

from .. import units
from ..checkers._trace_gaps import Gap
from ..errors import InvariantViolation, UnknownNode
from .nodes.inspection import takes_calls
from .observed_world import ObservedWorld
from .run_view import RunDriver, RunView
from .workloads.requests import request_data

if TYPE_CHECKING:
    from .._core import World
    from ..checkers.history import History
    from ..checkers.records import Trace
    from ..experiments.swarms.harness import Harness
    from .base import Cluster
    from .faults.fault_effects import FaultEffects
    from .faults.groups import FaultGroup
    from .faults.plan import Plan
    from .faults.tolerance import Tolerance
    from .invariants import Invariants, Predicate, Selection
    from .nodes.portrait import LogSummary, NodeSummary, Verb
    from .options import TraceLevel
    from .replay.journal import Journal, RunRecord
    from .traits import Traits
    from .workloads.workload import Load

COMMON_ROLES = ("leader", "follower", "candidate", "primary", "backup", "coordinator", "participant", "head", "tail")
"""Roles that a fault may name before any node has them, if the nodes report roles but declare none."""


class Checkpoint(Protocol):
    """A moment of a run, from which it can be continued any number of times."""

    def fork(self) -> Cluster:
        """Return a cluster at that moment."""


@dataclass
class SwarmState:
    """The state that swarms keep with a cluster. A fork gets a copy, and it is not saved."""

    is_in_fault_run: bool = False  # whether a search injects faults too, after which any role may be vacant
    writes_replays: bool = True  # whether violations get replay code, which for a schedule costs more than the run
    after_step: Callable[[], None] | None = None  # from the next watch() on, called after each step before predicates
    origin: Cluster | None = None  # a fork from before the faults, if the cluster cannot be created again
    request_streams: tuple[Any, list[Any]] = field(default_factory=lambda: ([], []))  # functions, and their requests


class _PackageMembers:
    """The members that several modules of ``cluster/`` share, and no others may use."""

    _is_real_time: bool = False  # whether its nodes are real processes, which have their own speed
    _client_settings: Mapping[int, tuple[Any, ...]] = {}  # as ``ClientSettings``, by workload; never changed in place
    _default_costs: Mapping[str, Any] = {}  # those of its hardware that the user has not stated, as in ``Machine``

    _serves_at_once: ClassVar[bool] = False
    """Whether it needs no start-up, such as an election, so that statistics count even slow first requests."""
    _roles_taken: ClassVar[tuple[str, ...]] = ()
    """The roles that nodes announce in notes. The first is the initial one."""


class ReaderInterface(_PackageMembers):
    """The members that every module may use: plots, widgets, the command line, live clusters and helpers of systems."""

    tolerance: Tolerance
    _derived_tolerance: Tolerance | None = None  # the one that the settings give, if it is not that of the class
    _traits: ClassVar[Traits]  # the static properties of the system
    _world: World  # the simulator
    _world_settings: Mapping[str, Any] = {}  # the settings that the world was created with; empty if it was loaded
    _journal: Journal  # the arguments of the constructor, and the calls since
    _effects: FaultEffects  # what its faults can act on
    _scheduled: list[tuple[int, Callable[[Any], object]]]  # Python code with its time in ns, sorted by that time
    _hardware_name: str | None = None  # None for the user's own hardware, and for real machines
    _had_costs: bool = False  # whether it has run with default costs, which a search has then removed
    _loaded: int = 0  # the number of workloads started
    _selected: Selection = False  # the argument of the last call of watch()
    _is_watched: bool = False  # whether the last call of watch() chose any invariants
    _unsaved_invariants: tuple[str, ...] = ()  # the functions that a loaded cluster had watched, until it does again
    _part_name: str = ""  # the name of a part in its system; empty for a whole cluster

    # Only one class or family overrides each of these.
    _forks_by_replay: ClassVar[bool] = False
    """Whether a fork repeats the run, and so costs as much as the run so far."""
    _has_files: ClassVar[bool] = False
    """Whether the nodes use files, whose operations can fail."""
    _has_long_faults: ClassVar[bool] = False
    """Whether some random faults must outlast timeouts of several seconds."""
    _is_joined: ClassVar[bool] = False
    """Whether the cluster joins others, and runs no protocol of its own. ``_locate(node)`` finds a node's part."""
    _is_one_object: ClassVar[bool] = False
    """Whether the whole cluster stores a single object, so that calls from other parts need no keys."""
    _timeout_advice: ClassVar[str] = "a longer timeout="
    """The options that prevent the timeouts of ``Traits.timeout_notes`` on a slow network."""
    _role_names: ClassVar[Mapping[str, str]] = {}
    """The name in plots of each role that ``status()`` names differently."""
    _term_name: ClassVar[str] = ""
    """The player's word for the number of a new role. By default "term" for the roles of elections, else "epoch"."""
    _shows_note_numbers: ClassVar[bool] = False
    """Whether the player shows the number of every note, because none is an internal serial number."""
    _has_rate_control: ClassVar[bool] = False
    """Whether the player offers a control of the request rate, beside the latencies of the ``clients``."""
    _has_hash_ring: ClassVar[bool] = False
    """Whether the player draws the hash ring that each server has in ``_view(server)["ring"]``."""

    @property
    def _now(self) -> float:
        """The simulated time in seconds. Unlike ``now``, which is the user's figure, it never reports a caveat."""
        return units.seconds(self._world.now)

    # -- nodes and data -------------------------------------------------------------------------------

    def _known(self, node: Any) -> str:
        """Return the name of a node, or raise :class:`UnknownNode`."""
        if not self._world.has_node(node):
            raise UnknownNode(node, tuple(self._world.names))
        return cast(str, node)

    @property
    def _is_all_python(self) -> bool:
        """Whether every node but their clients is written in Python, so that no built-in invariant applies."""
        return len(self._world.python_nodes()) == len(self._world.names) - self._world.client_count

    def _callable_nodes(self) -> list[str]:
        """Return the nodes on which users' code takes requests."""
        return [name for name, node in self._world.python_nodes().items() if takes_calls(node)]

    @property
    def _declared_roles(self) -> tuple[str, ...]:
        """The roles that the classes of the nodes list in ``roles``. Random faults target these."""
        declared = (getattr(type(node), "roles", ()) for node in self._world.python_nodes().values())
        listed = [it for it in declared if isinstance(it, tuple | list)]
        return tuple(dict.fromkeys(role for roles in listed for role in roles if isinstance(role, str)))

    @property
    def _roles(self) -> tuple[str, ...]:
        """The roles that a fault may name in place of a node."""
        reported = [it["role"] for it in map(self._world.status, self._world.python_nodes()) if "role" in it]
        possible = self._declared_roles or (COMMON_ROLES if reported else ())
        return tuple(dict.fromkeys([*possible, *(role for role in reported if isinstance(role, str))]))

    @property
    def _named_roles(self) -> tuple[str, ...]:
        """The roles that a user's fault may name: also those that several nodes have, such as followers."""
        return (*self._roles, *self._traits.peer_roles)

    @abstractmethod
    def _region_members(self, name: Any, *, clients: bool) -> list[str] | None:
        """Return the nodes in the region of this name; None if there is none, or a node or a role has the name."""

    @abstractmethod
    def _region_of(self, node: str) -> str | None:
        """Return the name of a node's region, or None if the network has none."""

    @property
    def _spec(self) -> str | type | None:
        """The default sequential specification for checking the history; None to infer it from the operations."""
        return None

    def _initial_variables(self) -> Mapping[str, Any] | None:
        """Return the initial value of each key, if this is a store that has only the keys that were declared."""
        return None

    # -- records of the run ---------------------------------------------------------------------------

    @property
    def _view(self) -> RunView:
        """A view that reads the run."""
        return RunView(self._world)

    @property
    def _trace_level(self) -> TraceLevel:
        """The present level of the trace."""
        return self._world.trace(sys.maxsize)["level"]

    def _recorded(
        self, what: str, level: TraceLevel = "summary", *, refuse: Gap = Gap.NONE, accept: Gap = Gap.CLEARED
    ) -> Trace:
        """Return the trace to a reader, after :meth:`Trace._checked` has compared it with the reader's needs."""
        return cast("Cluster", self).trace._checked(what, level, refuse=refuse, accept=accept)

    @abstractmethod
    def _workloads(self) -> list[Load]:
        """Return the workloads that the simulator generates, in the order of their start."""

    @abstractmethod
    def _timeline(self) -> dict[str, Any]:
        """Return the simulator's timeline, and the facts about the cluster that a plot of it needs."""

    def _run_record(self) -> RunRecord:
        """Return an immutable record of the run so far."""
        hardware = None if self._had_costs or self._is_real_time else self._hardware_name
        return self._journal.record(self._world, type(cast("Cluster", self)), vars(self).get("tolerance"), hardware)

    @abstractmethod
    def _violation(self, invariant: str, detail: str, time: float | None = None) -> InvariantViolation:
        """Build the violation of a property of the whole run, at a time in seconds or now, with its replay code."""

    # -- pictures -------------------------------------------------------------------------------------

    @property
    def _whole(self) -> Cluster:
        """The system that this cluster is a part of, or else itself."""
        return cast("Cluster", self)

    def _host_of(self, node: str) -> str:
        """Return the node at which pictures show this one: itself, unless it is a guest in a system."""
        return node

    def _verbs_of(self, node: str) -> Mapping[str, Verb]:
        """Return the actions that the player offers for a node."""
        return self._traits.verbs

    def _sketch(self, node: str) -> Any:
        """Return a cheap value that changes whenever the summary does, ignoring the disk; None if not supported."""
        return None

    @abstractmethod
    def _shown_summary(self, node: str, entries: slice, known: LogSummary | None = None) -> NodeSummary:
        """Like :meth:`node_summary`, for a view that reads the result at once. It costs only what the view shows.

        Of the log after its snapshot, it may omit all but the slice ``entries``, and the leading entries that
        ``known`` already has.
        """

    @abstractmethod
    def _trace_window(self, begin: float, end: float) -> tuple[Trace, Counter[str] | None]:
        """Return the rows for a space-time diagram of a window. If those are not all, count the messages by label."""

    def _require_playable(self) -> None:
        """Raise an error if the player cannot run this cluster."""

    # -- running a cluster, such as the player's copy -------------------------------------------------

    @property
    def _driver(self) -> RunDriver:
        """A view that also changes the run. Plots may not use it."""
        return RunDriver(self._world)

    def _report_changes(self, report: Callable[[str, Sequence[Any]], None]) -> RunDriver:
        """Report each call that changes the world, unless that is done already. Return a driver that is exempt."""
        if not isinstance(self._world, ObservedWorld):
            self._use_world(cast("World", ObservedWorld(self._world, report)))
        return RunDriver(cast(ObservedWorld, self._world)._world)

    @abstractmethod
    def _run(self, time_ns: int, progress: bool) -> Self:
        """Run until a time in nanoseconds, which is not validated."""

    @abstractmethod
    def _run_with_callbacks(self, time_ns: int, run: Callable[[int], bool]) -> bool:
        """Run up to ``time_ns``, stopping to call scheduled Python code. Return True if ``run`` stopped early."""

    def _plan(self, time_ns: int, action: Callable[[Any], object]) -> None:
        """Schedule Python code, which is given the cluster. Code of one instant runs in the order of these calls."""
        insort(self._scheduled, (time_ns, action), key=lambda entry: entry[0])

    def _written(
        self, name: str, arguments: tuple[Any, ...], options: Mapping[str, Any], again: Any = None
    ) -> AbstractContextManager[None]:
        """Record the block as one call in the journal. The parameters are fields of :class:`RecordedCall`."""
        return self._journal.recording(self._world, name, arguments, options, again)

    @abstractmethod
    def _annotating_violations(self) -> AbstractContextManager[None]:
        """Attach the trace, the fault plan and the replay code to an invariant violation raised in the block."""

    @abstractmethod
    def _use_world(self, world: World) -> None:
        """Continue in another world, or in a proxy of the present one, with the same watched predicates."""

    @abstractmethod
    def _clear_trace(self, *, is_gap: bool) -> None:
        """Delete the rows of the trace. With ``is_gap``, its readers learn that the rows until now are missing."""

    @abstractmethod
    def _fork_with_new_trace(self) -> Self:
        """Return a fork with an empty full trace, without the time for copying a long one."""

    def _checkpoint(self) -> Checkpoint:
        """Return a checkpoint of the present moment."""
        return cast("Cluster", self).fork()

    def _release(self) -> None:
        """Free the threads and files of a cluster that this package has created for one run, and no longer runs."""

    # -- folders of live clusters ---------------------------------------------------------------------

    def _stored_options(self) -> dict[str, Any]:
        """Return the options that cannot change when a folder is reopened, as JSON values by their parameters."""
        return {}

    def _contradicted_options(self, folders: Mapping[str, Path], *, has_initial_ring: bool) -> Iterator[str]:
        """Yield the options that the data of the nodes contradicts, for an old folder that has not stored any."""
        yield from ()


class ClusterInterface(ReaderInterface):
    """Adds the members that only ``experiments/`` may use, for swarms, shrinking and stories."""

    _swarm: SwarmState  # shared by a system and its parts
    _monitored: Mapping[str, Predicate] = {}  # the predicates that are checked after every step; never changed in place

    @property
    def _harness(self) -> Harness:
        """The object that chooses the strategies of its fault runs, and tells their stories."""
        from ..experiments.swarms.harness import Harness

        return Harness(cast("Cluster", self))

    def _named_parts(self) -> dict[str, Cluster]:
        """Return the parts, whose own guarantees a fault run checks too."""
        return {}

    def _part_named(self, name: str) -> Cluster:
        """Return a part, or this cluster if the name is empty."""
        return self._named_parts().get(name, cast("Cluster", self))

    # -- drawing faults, and setting up a fault run ---------------------------------------------------

    @abstractmethod
    def _has_lossy_network(self) -> bool:
        """Return whether the network is known to have been created with a probability of loss."""

    def _uses_tcp(self) -> bool:
        """Return whether the engine retransmits some of its messages, which a search must then leave to it."""
        return any(part._uses_tcp() for part in self._named_parts().values())

    @abstractmethod
    def _use_ideal_hardware(self) -> None:
        """Remove the costs that the user has not stated, from the whole cluster."""

    @abstractmethod
    def _remove_default_clients(self) -> None:
        """Make the workloads of users' nodes call them directly, unless they have begun or need client nodes."""

    @abstractmethod
    def _needs_default_costs(self, plan: Plan | None) -> bool:
        """Return whether a fault of a plan, of the cluster or of its fault model multiplies a default cost."""

    @abstractmethod
    def _keeps_instant_syncs(self) -> bool:
        """Return whether a search must leave out slow syncs, since the user has stated a sync time of 0."""

    @abstractmethod
    def _fault_models(self) -> list[FaultGroup]:
        """Return a group for each part, or one for all nodes if the fault model has selectors, or else none."""

    def _link_ends(self) -> list[str]:
        """Return the nodes between which the random faults of a fault run cut or disturb links."""
        return cast("Cluster", self).nodes

    def _resolved_plan(self, plan: Plan) -> Plan:
        """Return a plan in which each name is that of a node or a role."""
        return plan

    def _require_fault_runs(self) -> None:
        """Raise an error if ``swarm`` and ``endure`` cannot test this kind of cluster."""

    @abstractmethod
    def _named_invariants(self, invariants: Invariants) -> Selection:
        """Validate a selection of invariants against those that this cluster has."""

    @abstractmethod
    def _plan_faults(self, plan: Plan) -> None:
        """Schedule the faults of a plan, without a warning about those that cannot act."""

    @abstractmethod
    def _start_fault_workload(self, start: float, until: float) -> None:
        """Start the workload of the fault model, which runs while faults are injected."""

    def _request_data(self, node: str, request: Any, parameter: str) -> Any:
        """Return a request in the simulator's form, without sending it. Errors name ``parameter``."""
        return request_data(cast("Cluster", self), node, request, parameter)

    @abstractmethod
    def _observe_steps(self, observer: Callable[[], None] | None) -> None:
        """Replace ``_swarm.after_step`` with immediate effect."""

    # -- checking and reporting it --------------------------------------------------------------------

    def _consistency_model(self) -> str | None:
        """Return the consistency model that this configuration guarantees, or None if there is none."""
        return self.tolerance.consistent

    def _final_history(self) -> History:
        """Return the history to check against that model after all faults are repaired."""
        return cast("Cluster", self).history

    def _check_results(self) -> None:
        """Raise an error if a result outside the history is wrong after a fault run."""

    def _unhandled_errors(self) -> list[tuple[str, BaseException]]:
        """Return the exceptions in the nodes' code that did not stop the run, each with its node."""
        return []

    def _fault_count(self) -> int:
        """Return the number of faults that were injected or planned, without their repairs. A schedule is one."""
        plan = self._run_record().plan
        return len(plan.episodes) or int(plan.schedule is not None and "messages" in plan.schedule.controls)

    @classmethod
    def _replay_remarks(cls) -> list[str]:
        """Return the comments that precede the code of a replay."""
        return []
