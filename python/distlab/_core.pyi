"""The native module, written in Rust: the simulator, protocols and algorithms behind the Python classes.

Arguments and results are plain data. A Rust struct is a dict, a unit variant of an enum is its name, and a variant with
fields is ``{"variant": fields}``. A node of a built-in protocol is written like ``{"raft": {...}}``. Nodes are
identified by name or index. Times and durations are integer nanoseconds here, and seconds in the public classes.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from datetime import timedelta
from os import PathLike
from typing import IO, Any, ClassVar, Final, Literal, Self, TypeAlias, TypedDict, final, overload, type_check_only

import numpy as np
from numpy.typing import NDArray
from typing_extensions import disjoint_base

_Node: TypeAlias = str | int
_Duration: TypeAlias = float | str | timedelta | np.timedelta64
_Vector: TypeAlias = Sequence[int] | Mapping[str, int]

@type_check_only
class Operation(TypedDict):
    """A client operation at a node."""

    id: int
    node: str
    load: int | None
    call: Any
    reply: Any
    outcome: Literal["ok", "fail", "info"] | None
    kind: str
    key: Any
    argument: Any
    result: Any
    called_ns: int
    replied_ns: int | None

@type_check_only
class Pending(TypedDict):
    """A pending event."""

    id: int
    at_ns: int
    armed: int
    kind: Literal["message", "service", "timer", "sync", "start", "call", "fault", "load"]
    label: str
    src: str | None
    dst: str | None
    payload: Any

@type_check_only
class TraceColumns(TypedDict):
    """The rows of a trace; row ``i`` is row ``dropped + start + i`` of the run."""

    time_ns: NDArray[np.int64]
    kind: NDArray[np.uint8]
    node: NDArray[np.int32]
    peer: NDArray[np.int32]
    label: NDArray[np.uint32]
    id: NDArray[np.uint64]
    cause: NDArray[np.uint64]
    kinds: list[str]
    labels: list[str]
    nodes: list[str]
    dropped: int
    level: Literal["off", "summary", "full"]

@type_check_only
class WindowColumns(TraceColumns):
    """Some rows of a trace."""

    sent: list[int]  # the number of messages with each label, in the whole trace

@type_check_only
class TimelineColumns(TypedDict):
    """The starts, roles and faults of a run; ``faults`` has an entry for each change that is a fault."""

    time_ns: NDArray[np.int64]
    row: NDArray[np.int64]
    kind: NDArray[np.int64]
    node: NDArray[np.int64]
    role: NDArray[np.int64]
    term: NDArray[np.int64]
    faults: list[Any]
    roles: list[str]
    dropped: int

@type_check_only
class NodeLoadColumns(TypedDict):
    """The load of all nodes: ``bins`` rows for each node, each ``width_ns`` long, from time 0."""

    requests: NDArray[np.int64]
    received: NDArray[np.int64]
    sent: NDArray[np.int64]
    bytes_received: NDArray[np.int64]
    bytes_sent: NDArray[np.int64]
    queued_ns: NDArray[np.float64]
    busy_ns: NDArray[np.float64]
    width_ns: int
    bins: int
    since_ns: int
    has_service: bool
    has_sizes: bool
    recent_busy: dict[int, NDArray[np.float64]]  # by node: recent times, each followed by the busy time since

@type_check_only
class OutcomeColumns(TypedDict):
    """The node, workload, times and outcome of each operation, in the order of submission."""

    node: NDArray[np.int32]
    load: NDArray[np.int64]
    called_ns: NDArray[np.int64]
    replied_ns: NDArray[np.int64]
    outcome: NDArray[np.uint8]

@type_check_only
class HistoryColumns(OutcomeColumns):
    """All columns of a history, in the order in which the operations were submitted."""

    process: NDArray[np.int64]
    called_event: NDArray[np.uint64]
    replied_event: NDArray[np.uint64]
    called_index: NDArray[np.int64]
    replied_index: NDArray[np.int64]
    reads: NDArray[np.bool_]
    stamp: NDArray[np.int64]
    kind: NDArray[np.uint32]
    kinds: list[str]
    key: list[Any]
    argument: list[Any]
    result: list[Any]
    nodes: list[str]

@type_check_only
class TrialColumns(TypedDict):
    """The result of each trial; ``took_ns`` and ``node`` are -1 if the deadline came first."""

    seed: NDArray[np.uint64]
    took_ns: NDArray[np.int64]
    node: NDArray[np.int32]
    events: NDArray[np.uint64]
    sent: NDArray[np.uint64]
    fingerprint: NDArray[np.uint64]

@final
class History:
    """The validated, integer-encoded form of a history, which :class:`distlab.History` wraps."""

    @staticmethod
    def from_columns(columns: dict[str, Any], initial: object, exact_kinds: bool) -> History:
        """Create a history from columns of equal length, in O(n log n) time.

        The columns are ``process, kind, key, argument, result, status, invoked, completed`` (None means all null) and,
        for transactions, ``accesses``. With ``exact_kinds``, different kind names are never treated as synonyms.
        """
    @staticmethod
    def from_transactions(columns: dict[str, Any], initial: object) -> History:
        """Create a history from the arrays of :meth:`distlab.History.from_transactions`. Takes O(n log n)."""
    @staticmethod
    def parse(text: str, initial: object, ignores_case_of_truth: bool, was_drawn: bool) -> tuple[History, list[int]]:
        """Parse the notation of ``distlab.History.parse``. Registers start at 0 if ``initial`` is None.

        Also return the numbers of the lines, from 0, that the next line continues.
        """
    @staticmethod
    def standard_spelling(text: str) -> str:
        """Return a typed history without comments, and with each token in its standard spelling and in its columns."""
    @staticmethod
    def from_edn(text: str, initial: object, nil_is_unknown: bool, keyed: bool | None) -> tuple[History, list[str]]:
        """Parse a Jepsen, Knossos or Elle log in EDN, and return the history and the reader's warnings."""
    @staticmethod
    def from_log(
        text: str,
        events: Iterable[tuple[int, Mapping[str, Any]]],
        initial: object,
        nil_is_unknown: bool,
        keyed: bool | None,
    ) -> tuple[History, list[str]]:
        """Do the same for the parsed events of a Jepsen-style log, each with its position in ``text``."""
    @staticmethod
    def plain(value: object) -> Any:
        """Convert a key, argument or result to the types that histories hold: None, bool, numbers, str and lists."""
    @staticmethod
    def model_name(name: str) -> str:
        """Return the standard name of a consistency model, given any spelling or synonym."""
    @staticmethod
    def spec_name(name: str) -> str | None:
        """Return the standard name of a built-in specification, or None if there is no such specification."""
    @staticmethod
    def kind_name(name: str) -> str | None:
        """Return the standard name of a built-in kind of operation, or None if there is no such kind."""
    def names(self) -> list[list[str]]:
        """Return the distinct names of the processes, of the locks, and of the other keys."""
    def with_initial(self, initial: object) -> History:
        """Return the same history with another initial value."""
    def __len__(self) -> int: ...
    def columns(self) -> dict[str, Any]:
        """Return the columns, with names instead of numbers, and ``accesses`` if there are transactions."""
    def numbers(self) -> dict[str, Any]:
        """Return ``process, kind, key, status``, the times and the event positions as arrays, with the lists of names.

        If positions order events whose real order is unknown, ``instants`` maps each position to the first one at the
        same instant. Otherwise it is empty.
        """
    def describe(self, row: int) -> str | None:
        """Return a description of an operation, or None if there is no such row."""
    def name(self, row: int) -> str | None:
        """Return the name by which verdicts refer to a transaction, or None if there is no such row."""
    def evidence(self) -> tuple[bool, bool]:
        """Return whether any operation succeeded, and whether any response reveals the state of an object."""
    def select(self, rows: list[int]) -> History:
        """Return the operations in these rows as a new history."""
    def check(
        self,
        model: str,
        spec: object,
        versions: Mapping[Any, Any] | None,
        seconds: float | None,
        states: int | None,
        memory_bytes: int,
        shrink: bool,
    ) -> dict[str, Any]:
        """Check the history against a consistency model. The GIL is released unless ``spec`` is written in Python."""
    def stale(self) -> list[tuple[int, list[int]]]:
        """Return the rows of stale reads, each with the rows of the completed writes that its siblings miss."""
    def serial_order(self, stamps: Sequence[int | None]) -> list[int] | None:
        """Return the committed rows in timestamp order if each read then returns the last write. Takes O(n log n)."""
    def to_edn(self, rows: Iterable[tuple[Any, ...]], initial: object) -> str:
        """Return the history as a Jepsen log.

        Each row has the original ``process, function, kind, key, argument, result`` of an operation, and whether it is
        a transaction, is a query, and reads at a past timestamp.
        """
    @staticmethod
    def edn(value: object) -> str:
        """Return a value in EDN."""
    def ladder(self) -> tuple[list[str], dict[str, list[str]]]:
        """Return the models that apply to the history, and for every model the models that it implies."""
    @property
    def initial(self) -> Any:
        """The value of registers before the first write."""
    @property
    def questions(self) -> NDArray[np.bool_] | None:
        """A mask of the read-only queries of a state machine, or None if no operation is known to be one."""
    @property
    def past(self) -> NDArray[np.bool_] | None:
        """A mask of the operations that read at a past timestamp, or None if there are none."""
    @property
    def is_transactional(self) -> bool:
        """Whether the history contains transactions."""

@final
class RequestGenerator:
    """The generator of an open-loop workload, for a caller that sends the requests itself. Clients are indices."""

    def __new__(cls, workload: Mapping[str, Any], seed: int) -> Self: ...
    def next_arrival(self, now_ns: int) -> tuple[int, int] | None:
        """Return the time and the client of the arrival after the one at ``now_ns``, or None at the end."""

    def next_call(self) -> Any:
        """Return the next request, in the form that a host gets."""

@final
class FaultRun:
    """The state of a run through a fault plan, including the recovery checks after it."""

    def allow_unanswered(self) -> None:
        """Let requests stay without a response after the repair."""
    @property
    def over(self) -> bool:
        """Whether the run has finished."""
    @property
    def broken(self) -> tuple[str, str] | None:
        """The name and the details of the check that failed, or None if none has failed."""
    @property
    def seen(self) -> dict[str, int]:
        """Coverage counters: how often faults were injected in each situation."""

def paired_faults(plan: Sequence[tuple[int, Any]], nodes: Sequence[str]) -> list[tuple[int, int | None]]:
    """Return, for every fault of a plan, its index and the index of its repair (None if it has none)."""

def shrink_plan(
    plan: Sequence[tuple[int, Any]],
    nodes: Sequence[str],
    fails: Callable[[list[tuple[int, Any]]], object],
    weaken: bool,
    groups: Sequence[Sequence[int]],
) -> tuple[list[tuple[int, Any]], int] | None:
    """Shrink a plan while it ``fails``. Return the result and the number of calls, or None if it never fails."""

@final
class Request:
    """A request from a program to the distributed shared memory.

    ``kind`` is 0 to read and 1 to write an integer at the address ``at``, 2 to read and 3 to write the bytes of an
    array, 4 to acquire and 5 to release the lock number ``at``, 6 for the barrier, and 7 to compute for ``at``
    nanoseconds.
    """

    def __new__(
        cls, kind: int, at: int, number: int = 0, bytes: NDArray[np.uint8] | None = None, answer: Any = None
    ) -> Self: ...
    @property
    def done(self) -> bool:
        """Whether a program has yielded the request."""

_TracedState = tuple[int, str, bool, list[int], list[Any]]

@final
class Payloads:
    """The contents of the messages of a trace. ``bytes`` of it can be saved, and passed to the constructor."""

    def __new__(cls, saved: bytes) -> Payloads: ...
    def __bytes__(self) -> bytes: ...
    @property
    def last_evicted(self) -> int | None:
        """The id of the newest message that was evicted."""

    def read(self, ids: list[int], nodes: list[str]) -> dict[int, Any]:
        """Return those of the messages that are kept, as ``World.pending`` shows them. ``nodes`` are the names."""

_Owner: TypeAlias = tuple[str, int]
_Leg: TypeAlias = tuple[int, int, str, str, Scope | None, Scope | None, bool]

@final
class Scope:
    """A stretch of a recorded step whose effects serve the same operations. Those of the outermost are its input's."""

    def __eq__(self, other: object, /) -> bool: ...
    def __hash__(self) -> int: ...
    @property
    def owners(self) -> frozenset[_Owner]:
        """The operations that it serves."""

    @property
    def enders(self) -> frozenset[_Owner]:
        """The operations whose work has ended its wait: those that its handler served before, except fellow waiters."""

    @property
    def reason(self) -> str | None:
        """The reason why its operations have waited; None for the outermost."""

    @property
    def outermost(self) -> Scope:
        """The scope of its step's input."""

    @property
    def is_held(self) -> bool:
        """Whether one of its outputs still waits for the disk at the end of the steps."""

    @property
    def step(self) -> int:
        """The number of its step, which the remaining properties describe."""

    @property
    def time(self) -> int: ...
    @property
    def trigger(self) -> str: ...
    @property
    def lane(self) -> str:
        """The node at which the step is shown: the host of a guest."""

    @property
    def is_recorded(self) -> bool:
        """Whether the run has recorded the marks of the step. Otherwise it serves no operation."""

    @property
    def input_text(self) -> str:
        """The text of a user's timer, or the kind of a node's message to itself; otherwise empty."""

    @property
    def arrival(self) -> tuple[str, str | None] | None:
        """The label of the input and the lane of its sender, if it is a timer or has arrived within the rows."""

    @property
    def service_start(self) -> int | None:
        """The time at which the processor began on the input, if that has waited for the processor."""

    @property
    def ready(self) -> int | None:
        """The time at which the input was due or served, if it has then waited for a resume."""

    def since(self, owner: _Owner) -> Scope | None:
        """Return the scope in which an operation was left to wait, if this one has resumed it."""

    def attempt(self, owner: _Owner, until_ns: int, limit: int) -> list[tuple[str, str, str | None]]:
        """Return the first messages of an operation in the step: kind, receiver, and the reason of a drop by a time."""

@final
class Causes:
    """The scopes of some steps of a full trace.

    Operations that began before the steps are not known. ``cluster/workloads/causes.py`` describes owners and legs.
    """

    @property
    def work(self) -> int:
        """The cost of reading them: the number of steps, and of the operations that were updated for each."""

    def owner(self, part: str, number: int) -> _Owner:
        """Return the operation with a number in a part. That of an outside client has another in the whole system."""

    def first_of(self, owner: _Owner) -> Scope | None:
        """Return the scope in which an operation has begun."""

    def last_of(self, owner: _Owner) -> Scope | None:
        """Return the scope of an operation's response, or else the latest one that has served it."""

    def calls_for(self, owner: _Owner) -> list[_Owner]:
        """Return the calls between parts that serve an operation."""

    def of_event(self, id: int) -> Scope | None:
        """Return the scope that has sent a message or armed a timer."""

    def of_row(self, number: int) -> Scope | None:
        """Return the scope that has made a row, such as a note or a write."""

    def of_step(self, number: int) -> list[Scope]:
        """Return the scopes of a step, the outermost first."""

    def of_waits(self, number: int) -> list[Scope]:
        """Return the scope of each write and output of a step that has waited for the disk."""

    def needs_earlier_steps(self, owner: _Owner, called_ns: int, until_ns: int) -> bool:
        """Return whether earlier steps could change the path of an operation, or the details of its waits."""

    def path(self, owner: _Owner, called_ns: int, until_ns: int) -> list[_Leg]: ...
    def waits(self, owner: _Owner, scopes: list[Scope]) -> list[_Leg]: ...
    def with_outages(self, start: int, end: int, lane: str, kind: str, after: Scope | None) -> list[_Leg]: ...

@final
class CauseReader:
    """Reads the causes of the steps of one run. ``World.cause_reader`` returns one that has the run's world."""

    def __new__(cls, nodes: list[tuple[str, int, str]]) -> CauseReader:
        """Take the name of each node, the index of the node at which it is shown, and the name of its part."""

    def oldest_row(self) -> tuple[int, int] | None:
        """Return the number and the time of the oldest row that the world's trace has kept."""

    def count_rows(self, begin_ns: int, end_ns: int) -> int:
        """Return the number of the rows at and between two times."""

    def of_period(self, begin_ns: int, end_ns: int, earlier_rows: int) -> Causes | None:
        """Read the world's steps in a period and in some earlier rows; None if the period lacks steps or marks."""

    def of_records(self, records: Sequence[Any], first_row: int, columns: Mapping[str, Any]) -> Causes:
        """Read records of ``cluster/steps.py``, with the columns of a trace from a row on."""

@final
class World:
    """A deterministic simulation of nodes and their network.

    While it runs in another thread, everything except ``now``, ``events`` and ``cancel`` raises ``ClusterBusy``.
    """

    def __new__(cls, config: Mapping[str, Any] | None = None, parts: list[str] | None = None) -> World:
        """Create a world without nodes; ``config`` may have the fields of ``sim::Config``, and ``parts`` joins it."""

    # Nodes and their state.
    def spawn(self, nodes: Mapping[str, Any], part: int | None = None) -> list[int]:
        """Add nodes by name, and return their indexes. All are added, or none.

        A built-in node is a dict or string, a node written in Python an object. They may refer to each other by name.
        """

    @property
    def client_count(self) -> int:
        """The number of clients of the nodes written in Python, which are the last nodes."""

    def add_client(self, name: str) -> None:
        """Add a client of the nodes written in Python. ``wire`` gives it its settings. Only clients may follow it."""

    def round_trips(self, client: str, servers: Sequence[str]) -> list[int]:
        """Return the nanoseconds that regions add to a round trip between a client and each server."""

    def wire(self, step: Mapping[str, Any]) -> None:
        """Take a step in the construction of a world: ``equip``, ``entries``, ``guests``, ``sites`` or ``clients``."""

    def part_nodes(self, part: int) -> tuple[list[str], list[int]]:
        """Return the local names of a part's nodes, and their indices in the world."""

    def milestones(self, part: int, ops: Sequence[int], until_ns: int) -> NDArray[np.uint64] | None:
        """Return the logged rows of these operations of a part as one flat array, or None if it has no log."""

    def origins(self, part: int) -> dict[str, Any]:
        """Return two columns for a part's operations: the index of the ``caller``, and the ``parent`` in its part.

        For an outside client, ``caller`` is -1 and ``parent`` is the operation in the world's history. A call that serves
        no operation has the parent -1.
        """

    def op_count(self, part: int | None = None) -> int:
        """Return the number of operations of a part, or of the world."""

    def start_nodes(self) -> None:
        """Start all nodes that have not started yet, in the order in which they were added."""

    @property
    def seed(self) -> int:
        """The seed of all random numbers."""

    @property
    def names(self) -> list[str]:
        """The names of all nodes."""

    def has_node(self, name: Any) -> bool:
        """Return whether a node has this name, in constant time."""

    @property
    def node_count(self) -> int:
        """The number of nodes."""

    @property
    def manual(self) -> bool:
        """Whether the world is in manual mode, in which it does not run by itself."""

    @manual.setter
    def manual(self, value: bool) -> None: ...
    def is_up(self, node: _Node) -> bool:
        """Return whether a node is running. A paused one counts as running."""

    def has_started(self, node: str) -> bool:
        """Return whether a node is up and has run ``on_start``, which a live node has not while its process boots."""

    def is_paused(self, node: _Node) -> bool:
        """Return whether a node is paused."""

    def waiting_messages(self, node: _Node, kind: str) -> int:
        """Count the messages of a kind that wait at a node, because it is paused or its processor is busy."""

    def state(self, node: _Node, parts: Mapping[str, Any] | None = None) -> tuple[Any, Any]:
        """Return a node's state (None while it is down) and the content of its disk, as data.

        ``parts`` selects parts of ``state`` and ``disk``: True for everything, a mapping of fields, or a slice of a
        list. Everything else is left out, or None. For a list, fields are those of its items.
        """

    def node_log(self, node: _Node, parts: Any = None) -> Sequence[Any] | None:
        """Return the log of a node written in Python, which decodes a record when it is read; None for other nodes.

        With ``parts``, as for a list in ``state``, return those parts as a list, and refuse other nodes.
        """

    def edit(self, node: _Node, state: Any = None, disk: Any = None, log: Sequence[Any] | None = None) -> None:
        """Replace a node's state, disk or log by data in the form in which it is read; None leaves it unchanged."""

    def status(self, node: _Node) -> dict[str, Any]:
        """Return a few named values that summarize a node. If it is down, they describe its state after a restart."""

    def python_nodes(self) -> dict[str, Any]:
        """Return the nodes written in Python by name, as they were when they joined. Do not change them."""

    @property
    def last_node(self) -> str | None:
        """The name of the node that handled the last event."""

    def observe(self, observer: Callable[[], Any] | None) -> None:
        """Call a function after every event and every other change of the world. None removes it."""

    def workloads(self) -> list[dict[str, Any]]:
        """Return the workloads that were started, in the form that ``add_load`` takes."""

    def workload(self, load: int) -> dict[str, Any]:
        """Return one of the ``workloads``."""

    def workload_count(self) -> int: ...
    def workload_columns(self) -> dict[str, Any]:
        """Return arrays with a row for each workload, in which 0 stands for a setting that it lacks.

        They are ``client`` (the id of the first), ``from``, ``until``, ``limit``, ``rate``, ``first_value`` and
        ``has_schedule``.
        """

    def workload_schedule(self, load: int) -> dict[str, Any] | None:
        """Return the changing rate or the trace of a workload, in the form that ``add_load`` takes."""

    def object(self, node: _Node) -> Any:
        """Return the object of a node written in Python (None while it is down). Do not change it."""

    def cuts(self) -> list[tuple[str, str]]:
        """Return all cut links, as (from, to)."""

    def clocks(self) -> dict[str, NDArray[Any]]:
        """Return the clocks of all nodes, as columns with one value for each node.

        ``hardware_ns`` is the hardware clock, ``time_ns`` the node's estimate of the time (for a node that is down, its
        hardware clock), ``within_ns`` the node's bound on the error of this estimate (-1: unknown), and ``up`` whether
        it is running.
        """

    # Requests and messages.
    def call(self, node: _Node, call: Any) -> int:
        """Submit a request to a node now. Return the id of the operation."""

    def op(self, op: int, part: int | None = None) -> Operation:
        """Return the operation with this id."""

    def inject(self, src: _Node, dst: _Node, message: Any) -> int:
        """Deliver a message now, as if ``src`` had sent it. Return its id."""

    def post(self, src: _Node, dst: _Node, message: Any) -> None:
        """Send a message from ``src`` over the network, with its usual latency and losses."""

    def script_fates(self, src: _Node, dst: _Node, fates: Sequence[Any]) -> None:
        """Script the outcomes of the next messages on a link: ``"ok", "lost", "twice"`` or ``{"late": ns}``."""

    def add_lie(self, function: Callable[[str, Any], Any]) -> int:
        """Register a function that falsifies messages. Return its number, for ``{"lie": {"how": {"own": number}}}``."""

    def call_out(self) -> None:
        """Declare that handlers may call Python from now on, because a node runs a Python program."""
    def set_service(self, service: Mapping[str, Any], part: int | None = None) -> None:
        """Add a service-time rule with the keys ``node, kind, takes``. An omitted node or kind matches all."""

    def add_load(
        self, workload: Mapping[str, Any], schedule: Mapping[str, Any] | None = None, value_size: int | None = None
    ) -> int:
        """Start a workload of clients. Return its number, which its operations have in the history.

        ``schedule`` is a changing rate or a trace, which replaces the constant rate of an open loop.
        """

    # Time.
    @property
    def now(self) -> int:
        """The simulated time, also available while the world runs."""

    @property
    def events(self) -> int:
        """How many events nodes have handled, also available while the world runs."""

    def close(self) -> None:
        """Release the incarnations of hosts. The world can still be read, but running or changing it is an error."""
    def cancel(self) -> None:
        """Stop a run in another thread. That run returns soon, as if no events were left."""

    def step(self) -> bool:
        """Execute the next event. Return False if none is left."""

    def run_until(self, time_ns: int | None, progress: Callable[[int, int], Any] | None = None) -> int:
        """Run until ``time_ns`` or, if it is None, until no events are left. Return the number of events.

        ``progress(now_ns, events)`` is called from time to time.
        """

    def run_events(self, count: int) -> None:
        """Execute the next ``count`` events, or all if fewer are left."""

    def run_while(self, goes_on: Callable[[], Any], deadline_ns: int | None = None) -> bool:
        """Run while ``goes_on()``, called before each event, is true. Return False if time or events ran out."""

    def run_until_empty(self, pending: list[Any], deadline_ns: int | None = None) -> bool:
        """Run until a handler has emptied a list. Return False if time or events ran out. Faster than ``run_while``."""

    def run_op(self, op: int, deadline_ns: int | None = None, part: int | None = None) -> bool:
        """Run until an operation has a response. Return False if time or events ran out."""

    # Faults and invariants.
    def apply(self, fault: str | Mapping[str, Any]) -> None:
        """Inject a fault now."""

    def schedule(self, time_ns: int, fault: str | Mapping[str, Any]) -> int:
        """Schedule a fault. Return the id of the pending event."""

    def schedule_all(self, plan: Sequence[tuple[int, Any]]) -> None:
        """Schedule several faults. If one is invalid, none is scheduled."""

    def begin_fault_run(self, plan: Sequence[tuple[int, Any]], terms: Mapping[str, Any]) -> FaultRun:
        """Schedule a fault plan, followed by recovery checks. ``terms`` holds the settings of those checks."""

    def begin_schedule(self, control: Mapping[str, Any], steps: Sequence[tuple[int, Any]]) -> None:
        """Let steps decide on the kinds of events in ``control``. The last step ends the schedule."""

    @property
    def can_schedule_messages(self) -> bool:
        """Whether a schedule can take the place of the network."""

    def begin_adversary(self, run: FaultRun, settings: Mapping[str, Any], requests: Sequence[tuple[str, Any]]) -> None:
        """Let an adversary choose the faults and the schedule of a fault run that has no plan."""

    def adversary_faults(self, run: FaultRun) -> list[tuple[int, Any]]:
        """Return the faults that the adversary of a run has injected, and their repairs."""

    def adversary_steps(self, run: FaultRun) -> list[tuple[int, Any]]:
        """Return the schedule of the adversary of a run."""

    def timers(self, node: _Node) -> list[tuple[str, Any]]:
        """Return the label and the name of each timer of a node."""

    def take_contents(self, large_disks: Iterable[str], goes_on: bool) -> list[tuple[str, str, Any]]:
        """Return the values of the steps since the last call, and collect later ones if ``goes_on``.

        Each is a node, a kind and a value: see ``sim/world/recording/contents.rs``. An input is as in ``take_inputs``,
        with the number of its step as its ``id``. The disks of the given nodes are None. A log that has records
        precedes its disk, with the kind ``log``.
        """

    def take_inputs(self) -> list[dict[str, Any]]:
        """Return the inputs that nodes have handled since the last call. They are collected from the first call on."""

    def endure(self, run: FaultRun, until_ns: int | None = None) -> None:
        """Continue the run through a fault plan until ``until_ns`` or, if it is None, to its end."""

    def plan(
        self,
        nemesis: Mapping[str, Any],
        seed: int,
        nodes: Sequence[_Node],
        targets: Sequence[Sequence[_Node]] = ...,
        budgets: Sequence[tuple[Sequence[_Node], int, bool]] = ...,
        names: Sequence[str] | None = None,
        overlaps: bool = False,
    ) -> list[tuple[int, Any]]:
        """Return random faults and their repairs as (time in ns, fault). The result depends only on the arguments.

        A budget has nodes, the most of them that are down at once, and whether the user has stated that.
        """

    def watch(self, invariants: bool | Iterable[str], properties: Sequence[Mapping[str, Any]] = ...) -> None:
        """Check invariants after every step: all, those with these names, or none. ``properties`` have a memory."""

    def violations(self) -> list[tuple[str, str, str]]:
        """Return the property, the check and the description of each violation that a memory holds."""

    def compare_logs(self, each_step: bool = False) -> bool:
        """Compare the skipped entries of logs, and return whether there is a violation. With ``each_step``, later steps skip none."""

    def save_memories(self) -> dict[str, bytes]:
        """Return the serialized memory of each property."""

    def load_memories(self, properties: Sequence[Mapping[str, Any]], saved: dict[str, bytes]) -> None:
        """Check these properties. Each keeps its memory, or gets the saved or an empty one."""

    @staticmethod
    def invariants(protocol: str = "") -> list[str]:
        """Return the names of the invariants of a protocol, or of all."""

    # Manual mode.
    def pending(self, payload: bool = True, nodes: set[int] | None = None) -> list[Pending]:
        """Return all pending events, or those to and from some nodes, in the order in which they would happen."""

    def deliver(self, id: int) -> None:
        """Execute a pending event now."""

    def discard(self, id: int) -> None:
        """Remove a pending event."""

    def duplicate(self, id: int) -> int:
        """Duplicate a message in flight. Return the id of the duplicate."""

    def fire(self, node: _Node, timer: Any) -> None:
        """Fire a timer now, whether or not it is armed."""

    def arm(self, node: _Node, timer: Any, after: _Duration | tuple[_Duration, _Duration]) -> None:
        """Arm a timer of a node, to fire once after a duration on that node's clock."""

    def disarm(self, node: _Node, timer: Any) -> None:
        """Cancel a timer if it is set."""

    def complete_write(self, node: _Node) -> None:
        """Complete the current sync of a node's disk now."""

    def settle(self, most: int = 100_000) -> int:
        """Execute all pending events except timers, faults and workloads. Return the number of events."""

    # Traces, histories and metrics.
    @property
    def fingerprint(self) -> int:
        """A hash of all inputs of all nodes so far."""

    def fingerprint_of(self, nodes: Sequence[_Node]) -> int:
        """Return a hash of all inputs of these nodes so far."""

    def metrics(self, part: int | None = None) -> dict[str, Any]:
        """Return the event counters by name. Those of a part are None if they were not recorded."""

    def fault_log(self) -> list[tuple[int, Any]] | None:
        """Return the time in nanoseconds and the data of each fault and repair so far, at every trace level.

        A fault that was aimed at a role has the node that it hit. None if they were not recorded.
        """

    def set_trace(self, level: Literal["off", "summary", "full"]) -> None:
        """Set the level of detail of the trace from now on."""

    def clear_trace(self) -> None:
        """Delete the trace so far."""

    def restate_timeline(self) -> None:
        """Record the present state of the nodes and links, after the trace was off or cleared."""

    def steps(self, first_row: int, last_row: int) -> list[Any]:
        """Return the handler calls of a full trace that begin at or between two rows, which count dropped ones.

        Each is a tuple of its number, time in ns, node, trigger, input, the kind of a message to itself, its rows and its
        event ids as (first, count), whether it has changed (the state, the role), its waits, its timer's text and its
        marks. See ``cluster/steps.py``.
        """

    def cause_reader(self, nodes: list[tuple[str, int, str]]) -> CauseReader:
        """Return a reader of the operations that this world's steps have served."""

    def timeline(self) -> TimelineColumns:
        """Return the starts, roles and faults that the trace has recorded."""

    def trace(self, start: int = 0) -> TraceColumns:
        """Return the trace, from the ``start``-th row that is still kept. A negative one counts from the end."""

    def trace_window(self, begin: float, end: float) -> WindowColumns:
        """Return the rows that a space-time diagram needs for a window in seconds. They are not consecutive."""

    def payloads(self) -> Payloads | None:
        """Return the contents of the traced messages; None for hosts and real processes, which record none."""

    def past_states(self, begin_ns: int, end_ns: int, interval_ns: int, limit: int) -> list[_TracedState]:
        """Return each node's state before ``begin_ns``, and its changes until ``end_ns``.

        Unless ``interval_ns`` is 0, only a node's last change in each interval is returned. The list ends once it is
        longer than ``limit``.
        """

    def present_states(self) -> list[_TracedState]:
        """Return the present states in the form of the recorded ones."""

    def missing_states(self) -> tuple[int | None, int | None, tuple[int, int] | None]:
        """Return when recording began late, when a large state was first skipped, and the period that was thinned."""

    def node_load(self) -> NodeLoadColumns:
        """Return the load of each node over time."""

    def outcomes(
        self, start: int = 0, part: int | None = None, *, end: int | None = None, load: int | None = None
    ) -> OutcomeColumns:
        """Return the times and outcomes of the operations in a range of indices, or of one workload's among them.

        This is faster than ``history``.
        """

    def pool_routing(
        self, balancer: str, members: Sequence[dict[str, Any]], client_retries: int, keys: Sequence[str]
    ) -> list[tuple[str, bool, NDArray[np.uintp]]]:
        """Return each server's name, whether a balancer uses it in the long run, and the indices of its hashed keys."""

    def pool_log(self, node: str, log: str, bounds: Sequence[tuple[int, int]]) -> NDArray[np.uint64]:
        """Return the rows of a pool's log whose four columns are within these inclusive bounds, as one flat array."""

    def request_keys(self, numbers: Sequence[int], part: int | None = None) -> list[tuple[Any, bool]]:
        """Return the key of each of these operations, and whether it is a read."""

    def select_outcomes(
        self, window: tuple[int, int | None], nodes: Sequence[int] | None = None, part: int | None = None
    ) -> dict[str, Any]:
        """Like ``outcomes``, for the operations in progress during a window of nanoseconds, at these nodes or any.

        It adds their ``number``, and in a part the columns of ``origins``. Its cost follows the size of the window.
        """

    def request_kinds(self) -> list[tuple[str, int, int]]:
        """Return each kind of request, with the numbers of its requests and successes."""

    def vary_disks(self, sync_ns: int | None, seed: int | None, is_stepwise: bool, part: int | None = None) -> None:
        """Give the disks of nodes in Python a sync time, a seed for the writes that crashes keep, or single writes."""
    def add_crash_points(self, points: Mapping[str, Any]) -> int:
        """Add the ``CrashPoints`` of ``sim/faults/crash_points.rs`` for nodes in Python. Return the first index."""
    def search_starts(
        self, points: Mapping[str, Any], sync_ns: int | None
    ) -> list[tuple[int, tuple[int, int], dict[str, Any]]]:
        """Return the crash points that a search would reach in the first starts, if instant syncs took this time."""
    def interrupt_starts(self, points: Mapping[str, Any]) -> bool:
        """Execute the recorded effects of the first starts again. Return whether a crash point has been reached."""
    def reached_crash_points(self) -> list[tuple[int, tuple[int, int], dict[str, Any]]]:
        """Return the index, the times of the crash and the restart, and the place of each crash point that was reached."""
    def use_tcp(self, node: str, backlog: int) -> None:
        """Make the messages from and to a node use TCP. A paused peer accepts ``backlog`` of its connections."""
    def set_free(self, node: str, is_limited: bool) -> None:
        """Give a node an instant disk, and only the service times of rules that name it. Its interface may be limited."""
    def record_starts(self) -> None:
        """Record the first starts of all nodes, so that ``remove_costs`` can execute them again."""
    def remove_costs(self, costs: Sequence[Mapping[str, Any]], from_start: bool) -> bool:
        """Remove costs of machines, if possible ``from_start``. Return whether the world has then never had them."""
    def add_loops(self, count: int) -> None:
        """Give each client of the latest workload, a closed loop, this many more requests in flight."""
    def end_experiment(self) -> int:
        """End all workloads, and cancel the scheduled faults and repairs. Return the number of those."""
    def busy_times(self) -> list[dict[str, Any]]:
        """Return the ``kind``, the ``nodes``, and ``busy`` and ``backlog`` in nanoseconds, of each resource with work."""
    def record_activity(self) -> None:
        """Begin to record the kinds of timers and the faults."""

    def take_activity(self) -> dict[str, Any] | None:
        """End that record and return it, or None if there is none.

        - ``timers``: the node, its class if it is built in, the kind, three lengths in ns, and whether one fired.
          The lengths are the shortest, the longest, and the longest above a second that fired (or 0).
        - ``struck``: the name of each hazard, and for a partition the number of nodes in its groups.
        - ``failed``: the nodes that were crashed, wiped or paused.
        - ``aimed``: for each fault that was aimed at a role, its hazard, the role, and whether a node had it.
        """

    def load_columns(self, load: int) -> dict[str, Any]:
        """Return ``Load.columns`` of a workload, with ``kind`` as indices into the list ``kinds``."""

    def history(self, start: int = 0, part: int | None = None, *, load: int | None = None) -> HistoryColumns:
        """Return all columns of the operations from index ``start`` on.

        With ``load``, those outside of that workload are only the transactions, and the first of each kind on each key.
        """

    # Snapshots.
    def channels(self) -> dict[str, bool]:
        """Return whether messages can currently be reordered (``disorder``), lost or duplicated (``double``)."""

    def begin_snapshot(self, initiator: _Node, algorithm: str) -> int:
        """Start a global snapshot at a node now. Return its number. From now on all nodes take part in snapshots."""

    def is_complete(self, initiator: _Node, number: int) -> bool:
        """Return whether the initiator has all parts of a snapshot."""

    def snapshot(self, initiator: _Node, number: int) -> dict[str, Any]:
        """Return a snapshot: ``complete``, ``nodes`` (``state, disk, log, timers, channels``) and ``flaws``.

        ``flaws`` lists inconsistent channels: sender, receiver, and the counts of sent, received and recorded messages.
        """

    def restore(self, initiator: _Node, number: int) -> World:
        """Return a new world that continues from a snapshot. Its nodes have no snapshot recorders."""

    # Forking, model checking and saving.
    def fork(self, seed: int | None = None, trace: bool = True) -> World:
        """Return a copy of the world, with or without its trace. It continues identically unless it has a ``seed``."""

    def trials(
        self,
        seeds: Sequence[int],
        until_note: str,
        deadline_ns: int,
        faults: Sequence[tuple[int, str | Mapping[str, Any]]] = ...,
        messages: Sequence[tuple[_Node, _Node, Any]] = ...,
    ) -> TrialColumns:
        """Fork this world for every seed, and run each fork until a node records ``until_note``. Uses all cores.

        The deadline and the times of faults are relative to now.
        """

    def explore(
        self,
        setup: Mapping[str, Any],
        claims: Sequence[tuple[str, str, Callable[[View], Any]]],
        settings: Mapping[str, Any],
        progress: Callable[[int, int, int, int, int], Any] | None = None,
    ) -> dict[str, Any]:
        """Model-check every order of events from the current state, without changing this world.

        ``claims`` are properties as (name, claim, predicate); ``progress(distinct, generated, depth, frontier,
        memory_bytes)`` is called from time to time.
        """

    def begin_replay(self, calls: Sequence[tuple[_Node, Sequence[Any]]]) -> None:
        """Prepare to replay a counterexample: manual mode, a full trace, and these calls pending."""

    def replay(self, step: Any, index: int, clock: str | None = None) -> None:
        """Replay one step of a counterexample, at position ``index`` from 0. With ``"frozen"``, no time passes."""

    @overload
    def save(self, notes: Any = None, spool: None = None) -> bytes:
        """Return the whole world as bytes, together with ``notes``: any further data of the caller."""

    @overload
    def save(self, notes: Any, spool: IO[bytes]) -> list[bytes | int]:
        """Write most of those bytes to an empty file. Return all in order: bytes, or a count of the file's next."""

    @staticmethod
    def load(saved: bytes, nodes: Sequence[type] = ...) -> World:
        """Load a saved world; ``nodes`` are the classes of its nodes written in Python, and of their data."""

    @staticmethod
    def open(saved: bytes, nodes: Sequence[type] = ...) -> tuple[World, Any]:
        """Load a saved world, and return it with its ``notes``."""

@final
class Live:
    """Runs nodes of a world as processes, on TCP and synced files."""

    def __new__(cls, world: World, source: World, settings: Mapping[str, Any]) -> Live:
        """Copy the nodes of ``source`` into an empty world, and wait until their processes are connected.

        ``settings`` has ``python, processes, fsync, payload, boots_file, history_file``. ``processes`` maps names to
        ``folder, ip, host_command, temporary, arguments, wiped``; other nodes run in this process. Closing the world
        kills all. The world's history begins with the operations in ``history_file``, at time 0.
        """

    def earlier_runs(self) -> dict[str, Any]:
        """Return the fields of ``distlab.extras.live.earlier_runs.EarlierRuns``."""

    def declare(self, name: str, settings: Mapping[str, Any]) -> None:
        """Make a node that is yet to be spawned a process."""

    def process(self, node: str | int) -> tuple[int | None, tuple[str, int] | None]:
        """Return the process id and the address of a node. Both are None while it is down."""

    def probe(self, duration: int) -> dict[str, Any]:
        """Measure the running nodes for ``duration``. All times are in nanoseconds.

        Returns ``round_trips`` as ``(node, peer, times)``, where the owner is named ``""``, and by node the times of
        ``syncs`` and ``cpu``: the CPU time so far, with the number of inputs.
        """

def load_live_disk(world: World, node: str | int, folder: PathLike[str]) -> None:
    """Replace the disk of a node in a simulated world with that in the folder of a live node."""

def run_node(hooks: object) -> None:
    """Run this process as a node of a live cluster, and exit. ``hooks`` has ``prepare`` and ``pack_error``."""

@final
class FileSystem:
    """The crash model of one host's files. Paths are real and resolved, and ``time_ns`` is that of the incarnation.

    Under a fault of the disk, the announcement of an operation raises its ``OSError``.
    """

    def __new__(cls, is_posix: bool) -> FileSystem: ...
    def add_folder(self, real: str, shown: str) -> None:
        """Add a folder, whose files programs know with the prefix ``shown``."""
    def reset(self) -> None:
        """Forget all changes, and let the present files be the durable ones."""
    def before_change(self, time_ns: int, path: str, start: int | None, end: int | None) -> None:
        """Announce a write of a range; without an end, a new size; without a start, an allocation."""
    def seal(self, path: str) -> None:
        """Note the state in which Python leaves a file, so that later writes of C code are noticed."""
    def check_seal(self, path: str) -> None:
        """Look for such writes. They make the contents count as durable."""
    def map(self, time_ns: int, path: str) -> None:
        """Find the changes of a file by comparison from now on."""
    def before_naming(self, time_ns: int, kind: str, path: str, source: str) -> None:
        """Announce a "create", "mkdir", "import" or "remove" of a name, or a "link" or "rename" of ``source`` to it."""
    def adopt(self, time_ns: int, path: str, durable: int) -> None:
        """Follow a file that has come from outside the disk. Only its first ``durable`` bytes are synced."""
    def after_naming(self, time_ns: int) -> None:
        """Log that change, which has succeeded."""
    def sync(self, time_ns: int, path: str | None, start: int, end: int | None) -> int:
        """Start a sync of a directory, a range of a file, or with None all. Returns its number for ``Kernel.sync``."""
    def is_full(self) -> bool:
        """Return whether the disk has no free space."""
    def last_error(self) -> int | None:
        """Return the time of the cluster at which the running incarnation last got an error from a fault."""
    def kill(self, reached_ns: int) -> None:
        """Undo the operations after the time that a crashed incarnation has really reached."""
    def lose_power(self, now_ns: int, durable: int, tearing: int | None) -> list[tuple[str, str]]:
        """Then lose what the sync ``durable`` does not cover, or with a seed a part. Returns names and their losses."""
    def corrupt(self) -> tuple[str, str] | None:
        """Invert the last byte of the last changed file that has one."""
    def stop_at(self, windows: Sequence[tuple[int, int]], before: str, after: str, skip: int) -> None:
        """Stop the host at a crash point within these times. From then on, operations raise ``InterruptedError``."""

    def stop_at_random(self, windows: Sequence[tuple[int, int]], probability: float, seed: int) -> None:
        """Like ``stop_at``, for the n-th operation of a kind with an n-th of the probability."""

    def first_operation(self) -> int | None:
        """Return the time of the cluster at which the host first changed or synced a file."""

    def foreign_files(self) -> set[str]:
        """Return the names of the files that unseen code, such as ``sqlite3``, has written."""

    def watched_operations(self) -> dict[str, bool]:
        """Return the kinds of operations since the first ``stop_at``, and whether the host has stopped at each."""

@final
class Machine:
    """The commands of one host. The class exists only on Linux x86-64.

    All commands of an incarnation share one tracer, so they can signal each other. They use the sockets and the syncs
    of the incarnation's ``Kernel``. The host gets the message ``("commands",)`` when the simulator reaches an event
    that needs Python: any event but output, the standard output of an interactive command, or 1 MB of other output.
    """

    def __new__(cls, name: str, ip: int, root: str, disk: FileSystem, epoch_ns: int, cpu_limit_ns: int) -> Machine:
        """Create a machine that owns the real folder ``root``, in which the folders of ``disk`` are.

        A process may use ``cpu_limit_ns`` of CPU time within one simulated second.
        """
    @staticmethod
    def obstacle() -> str | None:
        """Return the reason why this system does not allow tracing, if there is one. This starts a process."""
    def set_mounts(self, mounts: list[tuple[str, str]]) -> None:
        """Set the absolute paths that commands see, each with its real path. The longest match applies.

        Paths that the kernel returns are translated back, by the longest real path. ``/proc/self/NAME`` also stands
        for that file of any other process or thread.
        """
    def spawn(
        self,
        kernel: Kernel,
        job: int,
        command: list[str],
        folder: str,
        environment: list[tuple[str, str]],
        seed: int,
        interactive: bool,
    ) -> None:
        """Start a command in the real ``folder`` after this turn. The first seed of an incarnation is its tracer's.

        The program is found as by the shell's ``exec``, without mounts. Its input is a pipe that stays open.
        """
    def write_input(self, job: int, data: bytes | None) -> None:
        """Append to the standard input of a command, or end it with None. Only during a turn of the host."""
    def kill(self, job: int) -> None:
        """Kill the process group of a command. Only during a turn of the host."""
    def take_events(self, until_ns: int) -> list[tuple[int, int, str, bytes]]:
        """Remove and return the events up to a time of the cluster, each as its time, job, kind and data.

        The kinds are "stdout" and "stderr"; "exit" of the job's first process, with the status or a negative signal;
        "not started", with the reason; and, with job 0 and the predicate of a sentence, "failure" (all processes have
        been killed), "refusal" (a call has failed because it is not simulated), "absence" (the same, for a feature
        that programs only probe, such as IPv6), "uncontrolled" (the run may not repeat) and "real file" (the path
        of a refused change outside of ``root``). Each of the last four occurs once for each text and incarnation.
        """
    def threads(self) -> list[tuple[str, str, str, list[tuple[str, int]]]]:
        """Return each thread's name, what it waits for, its lock function or "", and the addresses of its stack."""
    def stop(self) -> None:
        """Kill and reap all processes. Files and events stay. In a forked child, this has no effect on them."""
    def forget_files(self) -> None:
        """Drop the times of files, for a wipe."""
    def sent(self) -> tuple[int, int]:
        """Return the number of writes to sockets, and a hash of their times, addresses and bytes."""
    def transcript(self) -> list[tuple[int, str, str, bytes]]:
        """Return the writes to sockets among the first 32 MB, each as its time, source, destination and bytes."""

@final
class TracedCommand:
    """A command in virtual time, with an empty input. The class exists only on Linux x86-64."""

    def __new__(
        cls,
        command: list[str],
        folder: str,
        environment: list[tuple[str, str]],
        seed: int,
        cpu_limit_ns: int,
        mounts: list[tuple[str, str]] = ...,
        *,
        yields: bool = True,
        max_pause_ns: int = 0,
        slows_work: bool = True,
        record: bool = False,
        only: Sequence[tuple[int, int, int]] | None = None,
    ) -> TracedCommand:
        """Start a command, which may use ``cpu_limit_ns`` of CPU time within one virtual second.

        With ``yields``, threads also switch between system calls. ``record`` fills :meth:`switches`, and does not
        change the run. ``only`` has the ids of the switches to make, instead of those that the seed chooses.
        With ``slows_work``, work takes about ten times its real time while a thread sleeps.
        """
    @property
    def work_during_sleep_ns(self) -> int:
        """The virtual time so far for which threads have worked while another slept."""
    def switches(self) -> list[dict[str, Any]]:
        """Return the recorded deviations from the default order, in which a thread runs until it waits.

        Each has ``id, kind, time_ns, pause_ns, thread, to, place, frames``. The kind is "preempt", "order" (``thread``
        waited, and ``to`` ran out of turn) or "pause". The last two fields are as in :meth:`places`.
        """
    def places(self) -> list[tuple[str, list[tuple[str, int]]]]:
        """Return each thread's operation, and its frames in the program's own code as arguments for ``addr2line``."""
    def work(self) -> tuple[int, int]:
        """Return the number of system calls so far, and the virtual nanoseconds of computing between them."""
    def unexplored(self) -> list[str]:
        """Return the kinds of schedules that no seed explores in this program."""
    def advance(self, limit_ns: int, check: Callable[[], object]) -> tuple[str, str, int, bytes, list[str]]:
        """Run for about 0.1 s of real time without the GIL, and not beyond the virtual time ``limit_ns``.

        Returns the state, its detail, the virtual time, the new output and errors, and all reasons so far why the run
        may not repeat. The state is "running", "time limit", "deadlock", "exited" (with the status, or a negative
        signal), "cpu limit" or "unsupported" (both with the reason). During a long computation ``check`` is called. If
        it or a signal handler raises, the command is killed.
        """
    def threads(self) -> list[str]:
        """Return a line for each thread, with what it waits for."""
    def supervise(self, supervisor: object, claims: str, private: str, free_polls: int) -> None:
        """Make the tracer's thread call ``allows`` and ``replace_go`` of a supervisor, as ``Supervision`` describes."""
    def signal(self, number: int) -> None:
        """Send a signal to the first process."""
    def close(self) -> None:
        """Kill all processes of the command."""

@final
class Router:
    """Moves messages between a world and the processes of its nodes, which speak Maelstrom's protocol."""

    def __new__(cls, world: World, settings: Mapping[str, Any], environment: list[tuple[str, str]]) -> Router:
        """Add nodes to an empty world, and start their programs. Closing the world kills them.

        ``settings`` has ``nodes, command, folder, python, virtual_clock, log_send, log_receive``. On the virtual
        clock, programs have only the variables in ``environment``.
        """

    def is_ready(self) -> bool:
        """Return whether all running nodes have responded to ``init`` and ``topology``."""

    def prepare(self, options: Mapping[str, Any]) -> None:
        """Choose the workload, and send the topology if it has one. This is possible once."""

    def start(self, start: int, until: int) -> None:
        """Send the workload's requests between two times in ns. They are load 0 in the history."""

    def stop(self) -> None:
        """Send no further requests, except final reads."""

    def is_idle(self) -> bool:
        """Return whether no request is pending, and none is left to send in the present phase."""

    def begin_final_reads(self) -> None:
        """Make every client send its final read."""

    def set_latency(self, latency: Any) -> None:
        """Replace the latency of the network with a distribution, given as data."""

    def cancel_faults(self) -> None:
        """Drop all scheduled faults, and repair those in force."""

    def call(self, node: str, body_json: str, timeout: int) -> int:
        """Send a request with a body in JSON, and a timeout in ns. Return the id of the operation."""

    def pid(self, node: str) -> int | None:
        """Return the process id of a node, or None while it is down or starting."""

    def fault_plan(self, kinds: Sequence[str], interval: int, start: int, until: int) -> list[tuple[int, Any]]:
        """Return alternating faults and repairs as (time in ns, fault)."""

    def results(self) -> str:
        """Check the workload's history, and return the results as JSON."""

    def history_edn(self) -> str:
        """Return the workload's history in Jepsen's format."""

    @staticmethod
    def check(options: Mapping[str, Any], node_count: int) -> None:
        """Raise a ``ParameterError`` if the options of a workload are invalid."""

    @staticmethod
    def check_faults(kinds: Sequence[str], node_count: int, interval: int, duration: int) -> None:
        """Raise a ``ParameterError`` if ``fault_plan`` needs more nodes, or would return too many faults."""

    @staticmethod
    def plan_faults(
        kinds: Sequence[str], nodes: Sequence[str], interval: int, start: int, until: int, seed: int
    ) -> list[tuple[int, Any]]:
        """Return the result of ``fault_plan`` for a router with these nodes and this seed."""

    @staticmethod
    def fault_kinds() -> list[str]:
        """Return the kinds that ``fault_plan`` accepts."""

    @staticmethod
    def virtual_clock_problem() -> str | None:
        """Return the reason why this machine cannot use the virtual clock, or None if it can."""

    @staticmethod
    def check_log(options: Any, text: str, is_whole_test: bool, marks_final_reads: bool) -> str:
        """Check a Jepsen log with the checker of a workload. Return the results and the operations as JSON."""

    @staticmethod
    def to_edn(json_text: str) -> str:
        """Convert JSON to EDN."""

@disjoint_base
class Content:
    """Immutable bytes that several nodes can share. Slicing, joining and comparing them does not copy them.

    Parameters
    ----------
    source : bytes, buffer or Content, optional
        The data. A ``bytes`` object is not copied, and ``bytes(content)`` returns that same object.

    Examples
    --------
    >>> import distlab as dl
    >>> whole = dl.Content(b"hello world")
    >>> (whole[6:] + b"!") == b"world!", bytes(whole[:5])
    (True, b'hello')
    """

    def __new__(cls, source: Any = None) -> Self: ...
    @staticmethod
    def zeros(count: int) -> Content:
        """Return ``count`` zero bytes. :class:`distlab.Zeros` also takes a size as text."""

    @staticmethod
    def generated(count: int, seed: int) -> Content:
        """Return ``count`` pseudorandom bytes. :class:`distlab.Generated` also takes a size as text."""

    @staticmethod
    def load(saved: bytes) -> Content:
        """Load a content from the output of :meth:`save`."""

    def save(self) -> bytes:
        """Serialize the content. Zeros and generated bytes are stored as a short description."""

    @property
    def digest(self) -> int:
        """A hash of the bytes. Equal contents have equal digests."""

    @property
    def size(self) -> int:
        """The number of bytes. Unlike ``len()``, it also works for 2 GiB or more in a browser."""

    def __bool__(self) -> bool: ...
    def __len__(self) -> int: ...
    def __bytes__(self) -> bytes: ...
    def __array__(self, dtype: Any = None, copy: bool | None = None) -> Any: ...
    @overload
    def __getitem__(self, place: int, /) -> int: ...
    @overload
    def __getitem__(self, place: slice, /) -> Content: ...
    def __add__(self, other: Any, /) -> Content: ...
    def __radd__(self, other: Any, /) -> Content: ...
    def __eq__(self, other: object, /) -> bool: ...
    def __hash__(self) -> int: ...

@final
class Addresses:
    """The IPv4 addresses of a cluster's hosts, as numbers."""

    @staticmethod
    def chosen(ips: list[tuple[int, int]]) -> Addresses:
        """Give the hosts with these indices these addresses. The others get addresses in 127.77.0.0/16."""
    @staticmethod
    def shared(ip: int) -> Addresses:
        """Make all hosts share one address, the loopback addresses, and their ports."""
    def of(self, index: int) -> int:
        """Return the address of the host with this index."""

@final
class Kernel:
    """The network stack of one incarnation of a host. No call blocks; errors are raised as ``OSError``.

    Sockets are named by handles, which start at 1. An address is a pair of an IPv4 address as a number, and a port.
    """

    MAX_HOSTS: int
    @staticmethod
    def detached() -> Kernel:
        """Return a kernel that belongs to no node, so that its packets and syncs have no effect."""
    def sync(self, number: int, time_ns: int, blocks_loop: bool) -> int | None:
        """Request a sync of the disk at a time. Numbers must increase. Returns None if there is no need to wait.

        With ``blocks_loop``, returns the expected duration, and what the program does from the end of it waits for
        the sync. Otherwise returns 0. The host receives the message ``("synced", number)`` when the wait is over.
        """
    def restart(self, delay_ns: int) -> None:
        """Kill the processes of the host after this turn, and start it again after a time."""
    def sync_progress(self) -> tuple[int, int, int]:
        """Return the last sync that was acknowledged, the last that is durable, and the time that no crash undoes."""
    def is_isolated(self) -> bool:
        """Return whether the fault ``isolate`` cuts the host off, as of the current turn."""
    def true_time(self, time_ns: int) -> int:
        """Convert a time of the incarnation to the cluster's time, as of the current turn."""
    def set_has_status(self, has_status: bool) -> None:
        """Say whether the trace should read the host's role after each event."""
    def set_program_time(self, time_ns: int) -> None:
        """Set the time of the next system calls. Packets that they send leave no earlier."""
    def take_changed(self) -> list[int] | None:
        """Return the sockets that have become ready since the last call, or None."""
    def open(self, udp: bool) -> int:
        """Create a socket."""
    def bind(self, handle: int, address: tuple[int, int]) -> None:
        """Bind a socket to a local address. Port 0 selects a free port."""
    def listen(self, handle: int, backlog: int) -> None:
        """Make a socket accept connections."""
    def accept(self, handle: int) -> tuple[int, tuple[int, int]]:
        """Return the oldest established connection, and the address of its peer."""
    def connect(self, handle: int, address: tuple[int, int]) -> None:
        """Set the peer of a UDP socket, start a handshake, or report its result."""
    def send(self, handle: int, data: bytes, address: tuple[int, int] | None = None, /) -> int:
        """Write to a stream or send a datagram, and return the number of bytes taken."""
    def receive(self, handle: int, size: int) -> bytes:
        """Return up to ``size`` bytes of a stream, or of the next datagram."""
    def receive_from(self, handle: int, size: int, peek: bool) -> tuple[bytes, tuple[int, int] | None]:
        """Like :meth:`receive`, with the sender of a datagram. With ``peek``, the bytes stay unread."""
    def shutdown(self, handle: int, read: bool, write: bool) -> None:
        """End one or both directions of a connection."""
    def close(self, handle: int, abort: bool) -> None:
        """Close a socket. With ``abort``, its connection is reset."""
    def readiness(self, handle: int) -> int:
        """Return the bits that ``poll`` reports on Linux."""
    def take_error(self, handle: int) -> int:
        """Return the number of the pending error, or 0, and clear it."""
    def local(self, handle: int) -> tuple[int, int]:
        """Return the local address."""
    def peer(self, handle: int) -> tuple[int, int]:
        """Return the remote address."""
    def set_keep_alive(self, handle: int, settings: tuple[int, int, int] | None) -> None:
        """Set the idle time and the interval in nanoseconds and the number of probes, or disable keep-alive."""
    def set_reuse(self, handle: int, address: bool, port: bool) -> None:
        """Set ``SO_REUSEADDR`` and ``SO_REUSEPORT``."""
    def set_user_timeout(self, handle: int, timeout_ns: int | None) -> None:
        """Set the time without an acknowledgment after which the connection breaks."""
    def unread(self, handle: int) -> int:
        """Return the number of unread bytes of a stream, or the size of the next datagram."""

@final
class Context:
    """The interface of a node to the simulator. A handler can use it only while it runs."""

    @property
    def id(self) -> str:
        """The name of this node."""

    @property
    def now(self) -> float:
        """The time on this node's own clock, in seconds."""

    @property
    def nodes(self) -> tuple[str, ...]:
        """The names of all nodes, this one included."""

    def send(self, to: _Node, msg: Any, *, at_once: bool = False) -> None:
        """Send a copy of ``msg``: once everything written before is durable, or immediately with ``at_once``."""

    def relay(self, to: str, msg: Any) -> None:
        """Send ``msg`` with cut-through forwarding: it starts to leave at the first byte of the incoming message."""

    def arm(self, name: Any, span: _Duration | tuple[_Duration, _Duration]) -> None:
        """Set the timer ``name`` (any data) to fire after ``span`` on this node's clock, or reset it."""

    def work(self, name: Any, *, disk: int | str) -> None:
        """Set the timer ``name`` to fire when the disk has read or written ``disk`` bytes, after earlier requests."""

    def disarm(self, name: Any) -> None:
        """Cancel the timer ``name`` if it is set."""

    def watch(self, node: str, after: _Duration | None = None) -> None:
        """Call ``on_down`` after every crash of ``node``, with the delay ``after``: a perfect failure detector."""

    def unwatch(self, node: str) -> None:
        """Stop watching ``node`` for crashes."""

    def choose(self, n: int) -> int:
        """Return a number from 0 to ``n - 1``. The simulator draws it at random, and the model checker tries all."""

    def chance(self, p: float) -> bool:
        """Return True with probability ``p``. The model checker tries both results."""

    @property
    def disk(self) -> Any:
        """The value that this node wrote last; None if it never wrote."""

    def write(self, value: Any) -> None:
        """Replace ``disk`` by a copy of ``value``. The log stays as it is."""

    @property
    def log(self) -> Sequence[Any]:
        """The records of this node's log, as a read-only sequence. It includes those that are not yet durable.

        Its length and a single record take constant time. Each access returns a new copy of the record, and a slice
        returns a list. Use ``list(cx.log)`` or a slice in a message, a reply or an attribute.
        """

    def append(self, record: Any) -> None:
        """Append a copy of ``record`` to the log. The cost does not depend on the length of the log.

        This is one write, with the rules of ``write``: later messages and replies wait until it is durable, and a crash
        keeps the whole record or nothing of it.

        Examples
        --------
        >>> import distlab as dl
        >>> class Journal(dl.Node):
        ...     def on_call(self, cx, op, call):
        ...         cx.append(call)
        ...         cx.reply(op, len(cx.log))
        >>> cluster = dl.Cluster.of({"a": Journal()})
        >>> op = cluster.call("a", "first")
        >>> cluster.run().crash("a").state("a")["log"]
        ['first']
        """

    def truncate(self, n: int) -> None:
        """Keep the first ``n`` records of the log, and remove all others in one write.

        If the log has no more than ``n`` records, nothing is written.
        """

    @property
    def durable(self) -> bool:
        """Whether everything this node wrote so far is durable."""

    def reply(
        self, op: int, value: Any = None, *, outcome: Literal["ok", "fail", "info"] = "ok", at_once: bool = False
    ) -> None:
        """Respond to an operation once all earlier writes are durable, or immediately with ``at_once``.

        ``outcome`` says whether it took effect: ``"ok"``, ``"fail"``, or ``"info"`` if that is unknown.
        """

    def call(self, part: str, request: Sequence[Any], tag: Any = None) -> None:
        """In a ``System``, send a request such as ``("write", key, value)`` to a part, once earlier writes are durable.

        ``on_result(cx, tag, outcome, value)`` gets the result, unless this node crashes first. A state machine of your
        own takes ``("apply", command)`` and ``("query", question)``.
        """

    def note(self, label: str, number: int = 0) -> None:
        """Record a note: a labeled, protocol-defined event, which appears in traces and is counted in the metrics."""

    def serving(self, work: Any = None, reason: str | None = None, *, name: Any = None) -> None:
        """Say that the rest of this handler serves ``work``, which has waited for ``reason``, such as ``"lock"``.

        Otherwise its messages, timers and calls serve the operations of its input. So call this where a handler batches
        or resumes other work. ``work`` is a list of the ``op`` of ``on_call``, and is empty for background work. A node
        that has only a message gives its operations a name with ``cx.serving(name=key)``, and later lists that name,
        which is no integer.
        It changes nothing in the run; :meth:`Op.path`, breakdowns and sequence diagrams read it from a full trace.
        """

    def report_queue(self, length: int, *, busy: int | None = None, workers: int | None = None) -> None:
        """Report the state of a queue that this node keeps, for ``Cluster.node_load``.

        ``length`` requests are waiting or in service, and ``busy`` of its ``workers`` (1 by default) are in use. By
        default, as many are in use as possible. The values hold until the next report or a crash.
        """

    def __deepcopy__(self, _memo: Any) -> Context: ...

@final
class View:
    """A state of a cluster, as invariants and model-checking properties see it. Valid only during their call."""

    @property
    def nodes(self) -> list[str]:
        """The names of all nodes."""

    @property
    def now(self) -> float:
        """The true simulated time, in seconds. Model checking has no time, and raises ``UnexplorableError``."""

    @property
    def changed(self) -> str:
        """The node that has just taken a step. Only the view of an invariant with memory has it."""

    def _violations(self) -> list[tuple[str, str, str]]: ...
    def up(self, node: _Node) -> bool:
        """Return whether a node is running."""

    def state(self, node: _Node) -> dict[str, Any]:
        """Return a node's ``state`` (None while it is down) and ``disk``, as data.

        The attributes of a node written in Python are keys too: ``view.state("a")["decided"]``.
        """

    def log(self, node: _Node) -> Sequence[Any]:
        """Return the ``cx.log`` of a node written in Python, also while it is down. Only the records read cost time."""

    def status(self, node: _Node) -> dict[str, Any]:
        """Return a few named values that summarize a node, which is fast. If it is down, they come from its disk."""

    def node(self, node: _Node) -> Any:
        """Return the object of a node written in Python (None while it is down). It must not be changed."""

    @property
    def messages(self) -> list[dict[str, Any]]:
        """The messages in flight, as dicts with the keys ``src, dst, label, message``."""

    @property
    def ops(self) -> list[dict[str, Any]]:
        """The operations that are pending, completed or not yet invoked.

        Each is a dict with the keys ``id, node, kind, key, argument, result, asked, reply, status``.
        """

    @property
    def history(self) -> Any:
        """All operations so far, as a :class:`distlab.History` to check; needs ``history=True``."""

    @property
    def partition(self) -> tuple[list[str], list[str]] | None:
        """The two groups into which a fault has partitioned the network; None if there is no partition."""

def explore_spec(
    parts: Mapping[str, Any],
    settings: Mapping[str, Any],
    progress: Callable[[int, int, int, int, int], Any] | None = None,
) -> dict[str, Any]:
    """Model-check a specification written in Python. ``parts`` holds its initial states, actions and properties."""

def explore_named(
    named: Any, settings: Mapping[str, Any], progress: Callable[[int, int, int, int, int], Any] | None = None
) -> dict[str, Any]:
    """Model-check a built-in specification, given by its name and parameters."""

def running_handlers() -> list[tuple[int, int, Any]] | None:
    """Return the running handler calls as ``(serial, thread, object)``, or None if the watchdog thread should exit."""

def available_cores() -> int:
    """Return the number of cores that this process may use, given its CPU affinity and its cgroup's quota."""

def reset_watchdog() -> None:
    """Forget the watchdog thread and the calls of other threads, after a fork of the process."""

def nanoseconds(value: _Duration, parameter: str = "duration") -> int:
    """Convert a duration to nanoseconds: float seconds, text such as ``"150ms"``, or a ``timedelta``."""

def signed_nanoseconds(value: _Duration, parameter: str = "offset") -> int:
    """Convert a duration, which may be negative, to nanoseconds."""

def quorum_index(incoming: Sequence[int], outgoing: Sequence[int], acked: Sequence[int]) -> int | None:
    """Return the greatest log index that a quorum has acknowledged; voters are positions in ``acked``."""

def quorum_vote(incoming: Sequence[int], outgoing: Sequence[int], votes: Sequence[bool | None]) -> str:
    """Return the state of an election, with votes by position: ``"won"``, ``"lost"`` or ``"open"``."""

def votes_distribution(replicas: Sequence[tuple[int, float]]) -> list[float]:
    """Return the probability of each number of votes being up. A replica is ``(votes, probability of being up)``."""

def votes_minimal_quorums(weights: Sequence[int], needed: int) -> list[list[int]] | None:
    """Return the minimal sets of replicas with the ``needed`` votes, or None for more than 16 replicas."""

def votes_tolerated_failures(weights: Sequence[int], needed: int) -> int:
    """Return how many replicas may fail, so that the others have the ``needed`` votes."""

def replaced_writes(
    sightings: Sequence[
        tuple[int, int, int, tuple[int, int, int, int], int | None, Sequence[tuple[int, int, int, int]]]
    ],
) -> list[tuple[int, list[int]]]:
    """Return the row of each write of a key, with the rows of the writes that it replaces directly.

    A sighting is ``(row, invoked, seen, dot, time, clock)``, and a dot or entry is ``(node, disk, turn, count)``.
    """

def writes_after_reaping(invoked_ns: Sequence[int], deleted_ns: Sequence[int], grace_ns: int) -> list[int]:
    """Return the indices of the writes of a key that may follow the removal of a tombstone."""

def volumes_unavailable(
    setup: Mapping[str, Any], mean: int, deadline: int, seeds: Sequence[int]
) -> NDArray[np.float64]:
    """Return for each seed the nanoseconds until a volume had no replica left, or nan after the deadline."""

def volumes_throughput(setup: Mapping[str, Any], load: Mapping[str, Any], seed: int) -> list[NDArray[np.uint64]]:
    """Return, for each interval, the numbers of completed queries and updates, and of under-replicated volumes."""

_Parts: TypeAlias = tuple[list[int], list[int], list[int], list[int], bool]

def membership_change(config: _Parts, how: str, changes: Sequence[tuple[str, int]]) -> _Parts:
    """Apply ``changes`` to a Raft membership. ``how`` picks a simple change, or entering or leaving joint consensus."""

def find_races(
    logs: Sequence[tuple[NDArray[np.uint64], NDArray[np.uint32], NDArray[np.uint32], int, int]],
    variables: Sequence[int],
) -> list[tuple[int, list[tuple[int, str]]]]:
    """Return each data race as the index of a variable and the two machines with their accesses.

    A log consists of the columns ``at, size, kind`` and its numbers of earlier epochs and barriers. ``variables`` holds
    the first address of each variable, in ascending order.
    """

def check_deliveries(
    logs: Sequence[tuple[bool, Sequence[tuple[bool, int]]]], byzantine: Sequence[int]
) -> list[tuple[str, int, list[tuple[list[int], list[int]]]]]: ...
def stale_chunk_reads(
    versions: Sequence[tuple[int, int, float]],
    replacements: Sequence[tuple[int, int, float]],
    moves: Sequence[tuple[str, str | None, float]],
    reads: Sequence[tuple[str, float, Sequence[tuple[int, int]]]],
    files: Callable[[list[str]], Sequence[tuple[str, float, Sequence[int]]]],
) -> list[int]:
    """Return the indexes of the stale reads of a file system.

    The rows of the arguments are ``(chunk, version, time)``, ``(copy, original, time)``,
    ``(path, new path or None, completed)`` and ``(path, invoked, [(chunk, version)])``. If the chunks of files are
    needed, ``files`` is called once with their paths, and returns ``(path, deleted, chunks)`` for each.
    """

def misordered_commits(commits: Sequence[tuple[int, int, int]]) -> list[tuple[int, int]]:
    """Return the pairs of commits ``(begin, end, stamp)`` that violate external consistency, by index."""

def commits_in_timestamp_order(
    batch: Sequence[tuple[Sequence[tuple[str, int]], Sequence[tuple[str, int]]]],
) -> list[int]:
    """Return the indices of the transactions that commit. Each is ``(reads, writes)``, and the oldest comes first."""

@final
class TransactionSchedule:
    """Steps ``(kind, transaction, item)``. Results name steps by index, and transactions by number."""

    MAX_VIEW_TRANSACTIONS: ClassVar[int]
    def __new__(cls, rows: Sequence[tuple[str, int, str]]) -> TransactionSchedule: ...
    def without_locks(self) -> list[tuple[int, str | None]]:
        """Return the steps that are no locks or count as accesses, each with ``"r"``, ``"w"`` or None."""
    def without_aborted(self) -> list[int]:
        """Return the steps of the transactions that do not abort."""
    def last_write(self, at: int) -> int | None:
        """Return the last write of a step's item before it that no abort has undone by then."""
    def conflicts(self) -> list[tuple[int, int]]:
        """Return the pairs of conflicting accesses."""
    def cycle(self) -> list[int] | None:
        """Return the transactions on a cycle of conflicts."""
    def serial_orders(self, transactions: Sequence[int], limit: int) -> list[list[int]]:
        """Return the first conflict-equivalent serial orders."""
    def view_orders(self, transactions: Sequence[int]) -> list[list[int]] | None:
        """Return the view-equivalent serial orders, or None for too many transactions."""
    def is_conflict_equivalent(self, other: TransactionSchedule) -> bool:
        """Return whether ``other`` has the same accesses, and orders all conflicts in the same way."""
    def is_view_equivalent(self, other: TransactionSchedule) -> bool:
        """Return whether ``other`` has the same accesses, sources of reads, and final writes."""
    def dirty_accesses(self) -> list[tuple[int, int]]:
        """Return ``(write, access)`` for each access to another transaction's uncommitted write."""
    def unrecoverable_read(self) -> tuple[int, int] | None:
        """Return the first ``(write, read)`` whose reader commits although the writer has not."""
    def access_beyond_snapshot(self) -> tuple[int, int] | None:
        """Return the first ``(write, access)`` whose writer had not committed when the other transaction started."""
    def anomalies(self) -> list[tuple[str, list[int]]]:
        """Return the name and the first example of each anomaly."""
    def two_phase_obstacle(self, strict: bool) -> tuple[str, tuple[int, int] | None] | None:
        """Return why no locks can be placed: ``"cycle"``, ``"cycle through abort"``, or ``"held"`` with a conflict."""
    def rigorous_obstacle(self) -> tuple[int, int] | None:
        """Return the first conflict with a transaction that has not ended."""
    def missing_lock(self) -> tuple[int, int | None] | None:
        """Return the first step without the lock that it needs, and a lock that it has instead."""
    def illegal_lock(self) -> tuple[int, int] | None:
        """Return the first lock that conflicts with one that is held, and that one."""
    def late_locks(self) -> list[tuple[int, int]]:
        """Return ``(lock, earlier unlock)`` for each transaction that is not two-phase."""
    def early_unlock(self, only_exclusive: bool) -> int | None:
        """Return the first release of a lock before its transaction ends."""
    def timestamp_ordering(self, order: Sequence[int], thomas: bool) -> list[tuple[int, str, int | None, int | None]]:
        """Return each access with the decision on it, and its item's read and write timestamps as indices."""

def arrow_stream(columns: list[tuple[str, str, int, list[NDArray[np.uint8] | None]]], rows: int) -> object:
    """Return a capsule for ``__arrow_c_stream__`` with a stream of one record batch.

    Each column is given as its name, format, null count and buffers. The buffers are copied.
    """

def join_words(codes: NDArray[np.uint32], words: list[bytes]) -> NDArray[np.uint8]:
    """Concatenate ``words[code]`` for all codes into one buffer. A code that is out of range adds nothing."""

def encode(value: Any) -> bytes:
    """Return the canonical encoding of plain data, such as the messages and state of a node written in Python."""

def encode_state(value: Any) -> bytes:
    """Like :func:`encode`, but a mutable object that occurs several times is decoded as one object."""

def decode(encoding: bytes) -> Any:
    """Decode the result of ``encode``."""

def stored_value(value: Any) -> Any:
    """Validate a value for a key-value store, and return the copy that a read of it would return."""

def save_data(kind: str, value: Any) -> bytes:
    """Encode data for a file: compressed, with a header and a checksum. ``kind`` names what it is."""

def load_data(kind: str, saved: bytes, nodes: Sequence[type] = ...) -> Any:
    """Decode the result of ``save_data``; ``nodes`` are the classes that the data may contain."""

def saved_body(kind: str, saved: bytes) -> bytes:
    """Return the decompressed body of a saved file."""

def known_classes() -> dict[str, type]:
    """Return the user classes that this process has encoded or was given, keyed by their names in files."""

def later_version(saved: bytes) -> str | None:
    """Return the distlab version that wrote a file if it is newer than this version, and otherwise None."""

def count_words(text: str) -> list[tuple[str, int]]:
    """Return the pair ``(word, 1)`` for every word of a text."""

def distinct_words(text: str) -> list[str]:
    """Return the distinct words of a text in sorted order."""

def matching_lines(text: str, pattern: str) -> list[str]:
    """Return the lines of a text that contain ``pattern``."""

def in_order(values: list[Any]) -> list[Any]:
    """Sort values by their encodings."""

def audit_codec(world: World, until_ns: int) -> dict[tuple[str, str], int]:
    """Test the codec of live clusters on a fork of a world. Return the largest size in bytes of each kind of value."""

def run_plain_pool(
    world: World, is_cancelled: Callable[[], bool]
) -> tuple[NDArray[np.uint64], NDArray[np.uint64]] | None:
    """Return the times of the requests and responses that a new world would have; None unless it is a plain pool."""

def machine_class(kind: str) -> type | None:
    """Return the class of state machines to which :func:`state_machine` gave this name."""

def state_machine(class_: Any, state: bytes | None = None) -> str:
    """Register a class of state machines, and return its name. ``state`` holds the initial attributes."""

__version__: Final[str]

# --- clocks ---

def lamport_next(counter: int, message: int | None, notes: bool) -> int: ...
def lamport_advance(counter: int, received: Sequence[int], amount: int, is_rate: bool) -> int: ...
def lamport_relations(a: int, b: int, same_process: bool) -> list[str]: ...
def vector_next(clock: _Vector, process: int | str, message: _Vector | None) -> _Vector: ...
def vector_merge(a: _Vector, b: _Vector) -> _Vector: ...
def vector_relation(a: _Vector, b: _Vector) -> str: ...
def round_trip(known: tuple[int, int] | None, took: int) -> tuple[tuple[int, int], int, int]:
    """Update an RTT estimator with a sample. Return it with the smoothed RTT and its variation, in ns."""

def round_trip_estimate(smoothed: int, variation: int) -> tuple[tuple[int, int], int, int]:
    """Create an RTT estimator with given values. Return it with the smoothed RTT and its variation, in ns."""

def round_trip_timeout(known: tuple[int, int], granularity: int) -> int:
    """Return the retransmission timeout of an RTT estimator, in ns."""

def interval_around(reading: float, epsilon: float) -> tuple[float, float]: ...
def interval_width(earliest: float, latest: float) -> float: ...
def interval_locate(earliest: float, latest: float, time: float) -> tuple[bool, bool, bool]:
    """Return whether an interval is after a time, whether it contains it, and whether it is before it."""

def interval_compare(first: tuple[float, float], second: tuple[float, float]) -> tuple[str, tuple[float, float] | None]:
    """Return the relation of two intervals, and their intersection."""

def exchange_offset(t1: Any, t2: Any, t3: Any, t4: Any) -> tuple[Any, Any]:
    """Return the offset and the round-trip delay for the four timestamps of NTP, which may be arrays."""

def cristian_estimate(reading: int, round_trip: int, min_delay: int) -> tuple[int, float]:
    """Return the server's time at the end of a round trip, and its error bound, in ns."""

def berkeley_groups(readings: Sequence[int], gamma: int | None) -> list[tuple[int, int, int]]:
    """Return the earliest clock, the latest clock and the average of each of the largest groups, in ns."""

def drift_reading(time: float, offset: float, drift_ppm: float) -> float: ...
def drift_period(delta_ns: int, drift_ppm: float) -> float: ...
def hybrid_next(
    clock: tuple[int, int], now: int, message: tuple[int, int] | None, bound: int | None
) -> tuple[int, int]: ...

# --- happens-before ---

_Pairs: TypeAlias = list[tuple[int, int]]

def schedule_tasks(work: Mapping[str, Any], timing: Mapping[str, Any]) -> dict[str, Any]:
    """Schedule tasks on cores."""

@final
class GoRequest:
    """An operation that a goroutine written in Python must yield."""

@disjoint_base
class GoThing:
    """The base class of objects that goroutines share."""

    @property
    def name(self) -> str: ...

@final
class GoVariable(GoThing):
    """A variable that goroutines share."""

    def get(self) -> GoRequest: ...
    def set(self, value: Any) -> GoRequest: ...
    def add(self, by: int) -> GoRequest: ...

@final
class GoMutex(GoThing):
    """A mutex, like ``sync.Mutex``."""

    def lock(self) -> GoRequest: ...
    def unlock(self) -> GoRequest: ...
    def try_lock(self) -> GoRequest: ...

@final
class GoRwMutex(GoThing):
    """A lock for one writer or many readers, like ``sync.RWMutex``."""

    def lock(self) -> GoRequest: ...
    def unlock(self) -> GoRequest: ...
    def rlock(self) -> GoRequest: ...
    def runlock(self) -> GoRequest: ...

@final
class GoWaitGroup(GoThing):
    """A counter of goroutines to wait for, like ``sync.WaitGroup``."""

    def add(self, by: int) -> GoRequest: ...
    def done(self) -> GoRequest: ...
    def wait(self) -> GoRequest: ...

@final
class GoChannel(GoThing):
    """A channel."""

    def send(self, value: Any) -> GoRequest: ...
    def recv(self) -> GoRequest: ...
    def recv_ok(self) -> GoRequest: ...
    def close(self) -> GoRequest: ...

@final
class Go:
    """The argument of ``main`` for goroutines in Python: creates shared objects, and the operations to yield."""

    def __call__(self, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> GoRequest: ...
    def var(self, name: str, value: Any = None) -> GoVariable: ...
    def mutex(self, name: str = "mutex") -> GoMutex: ...
    def rwmutex(self, name: str = "rwmutex") -> GoRwMutex: ...
    def wait_group(self, name: str = "wait group") -> GoWaitGroup: ...
    def channel(self, capacity: int = 0, name: str = "channel") -> GoChannel: ...
    def print(self, *values: Any, sep: str = " ", end: str = "\n") -> GoRequest: ...
    def sleep(self, duration: _Duration) -> GoRequest: ...
    def work(self, duration: _Duration) -> GoRequest: ...
    def io(self, duration: _Duration) -> GoRequest: ...
    def network(self, duration: _Duration) -> GoRequest: ...
    def gosched(self) -> GoRequest: ...
    def random(self, below: int) -> GoRequest: ...
    def select(self, *cases: GoRequest, default: bool = False) -> GoRequest: ...

@final
class GoRun:
    """A run of a program with goroutines."""

    @staticmethod
    def of_text(
        text: str, minor_version: int, settings: Mapping[str, Any]
    ) -> tuple[GoRun, list[tuple[int, int, str]]]: ...
    @staticmethod
    def of_function(main: Callable[[Go], Any], settings: Mapping[str, Any]) -> GoRun: ...
    @staticmethod
    def load(bytes: bytes, main: Callable[[Go], Any] | None = None) -> GoRun: ...
    def save(self) -> bytes: ...
    def fork(self, seed: int | None = None) -> GoRun: ...
    def go_on(self, until: int | None = None, steps: int | None = None) -> None: ...
    @property
    def now(self) -> int: ...
    @property
    def fingerprint(self) -> int: ...
    @property
    def output(self) -> str: ...
    @property
    def end(self) -> tuple[str, str] | None: ...
    @property
    def blind(self) -> bool: ...
    def printed(self) -> list[tuple[int, int, int]]: ...
    def races(self) -> list[dict[str, Any]]: ...
    def deadlocks(self) -> list[dict[str, Any]]: ...
    def lock_order(self) -> list[list[dict[str, Any]]]: ...
    def leaks(self) -> list[dict[str, Any]]: ...
    def goroutines(self) -> list[dict[str, Any]]: ...
    def run_queues(self) -> dict[str, Any]: ...
    def births(self) -> list[tuple[int, str]]: ...
    def turns(self) -> tuple[list[NDArray[np.uint32]], list[NDArray[np.uint64]], list[str]]: ...
    def slices(self) -> tuple[NDArray[np.int64], NDArray[np.int64], NDArray[np.uint64], NDArray[np.uint64]]: ...
    def explore(
        self, options: Mapping[str, Any], progress: Callable[[int, int, int, int, int], object] | None = None
    ) -> dict[str, Any]: ...
    def sample(self, options: Mapping[str, Any]) -> dict[str, Any]: ...
    def simplify(self, steps: bytes, synchronous: bool) -> bytes: ...
    def after(
        self, steps: bytes, synchronous: bool, first: int | None = None
    ) -> tuple[GoRun, list[dict[str, Any]]]: ...

@final
class Causality:
    def __new__(
        cls,
        node: NDArray[np.uint32],
        kind: NDArray[np.uint8],
        id: NDArray[np.uint64],
        cause: NDArray[np.uint64],
        nodes: int,
        budget_bytes: int,
    ) -> Causality: ...
    def events(self) -> tuple[NDArray[np.uint32], NDArray[np.uint32], NDArray[np.uint32]]: ...
    @property
    def unmatched(self) -> int: ...
    def happen_before(self, a: NDArray[np.uint32], b: NDArray[np.uint32]) -> NDArray[np.bool_]: ...
    def relation(self, a: int, b: int) -> str: ...
    def stamps(self, rows: NDArray[np.uint32]) -> NDArray[np.uint32]: ...
    def past(self, row: int) -> NDArray[np.bool_]: ...
    def future(self, row: int) -> NDArray[np.bool_]: ...
    def lamport(self) -> NDArray[np.uint32]: ...
    def longest_chain(self) -> NDArray[np.int64]: ...
    def critical_path(self, row: int) -> NDArray[np.int64]: ...
    def cut_at(self, frontier: NDArray[np.uint32]) -> tuple[_Pairs, _Pairs, _Pairs]: ...
    def cut_of(self, mask: NDArray[np.bool_]) -> tuple[_Pairs, _Pairs, _Pairs]: ...

# --- hashing: placements of keys ---

_Key: TypeAlias = Any

@final
class Placement:
    """An assignment of keys to servers: a hash ring or another scheme."""

    def nodes(self) -> list[str]:
        """Return the names of the servers, indexed by number."""

    def node_count(self) -> int:
        """Return the number of servers."""

    def weights(self) -> list[float]:
        """Return the weights of the servers."""

    def racks(self) -> list[str | None]:
        """Return the racks of the servers."""

    def size_bytes(self) -> int:
        """Return the memory footprint in bytes."""

    def lookup(self, key: _Key) -> str:
        """Return the server of a key."""

    def lookup_many(self, keys: _Given) -> NDArray[np.int32]:
        """Return the numbers of the servers of many keys."""

    def count(self, keys: _Given) -> NDArray[np.int64]:
        """Return how many of these keys each server holds."""

    def preference_list(self, key: _Key, n: int, racks_apart: bool) -> list[str]:
        """Return the first ``n`` distinct servers for a key, in order of preference."""

    def preference_lists(self, keys: _Given, n: int, racks_apart: bool) -> NDArray[np.int32]:
        """Return the preference lists of many keys as server numbers, with one row per key."""

    def add(self, names: Sequence[str], weights: Sequence[float], racks: Sequence[str | None]) -> None:
        """Add servers."""

    def add_given(
        self,
        names: Sequence[str],
        weights: Sequence[float],
        racks: Sequence[str | None],
        tokens: Sequence[Sequence[int]],
    ) -> None:
        """Add servers to a ring at the given positions."""

    def remove(self, names: Sequence[str]) -> None:
        """Remove servers."""

    def reweight(self, name: str, weight: float) -> None:
        """Change the weight of a server."""

    def points(self) -> tuple[list[int], list[int]]:
        """Return all virtual nodes of a ring in order, as positions and numbers of servers."""

    def ranges(self) -> tuple[list[int], list[int], list[int]]:
        """Return the ranges of a ring, as first positions, last positions and numbers of servers."""

    def shares(self) -> NDArray[np.float64]:
        """Return the fraction of the ring that each server owns."""

    def ring_settings(self) -> tuple[int, str, int, str]:
        """Return the settings of a ring: bits, hash, virtual nodes and placement."""

    def position(self, key: _Key) -> int:
        """Return the position of a key on a ring."""

    def tokens(self, name: str) -> list[int]:
        """Return the positions of a server's virtual nodes, in the order in which they were assigned."""

    def table(self) -> NDArray[np.int32]:
        """Return the number of the server of each table entry."""

    def boundaries(self) -> tuple[list[bytes], list[int], list[int], list[int]]:
        """Return the boundaries and owners of the ranges of text keys, and those of integer keys."""

    def place(self, key: _Key) -> str:
        """Assign a key to a server of a ring with bounded loads. Return the server."""

    def place_many(self, keys: _Given) -> NDArray[np.int32]:
        """Assign many keys, all or none. Return the numbers of their servers."""

    def release(self, key: _Key) -> int:
        """Remove a key. Return how many other keys moved."""

    def bounds(self, keys: int | None) -> tuple[NDArray[np.int64], NDArray[np.int64], float]:
        """Return the load and the capacity of each server, and epsilon."""

    def copy(self) -> Placement:
        """Return an independent copy."""

    def __eq__(self, other: object, /) -> bool: ...
    def save(self) -> bytes:
        """Serialize the placement, for ``load``."""

    @staticmethod
    def load(bytes: bytes) -> Placement:
        """Load a placement from the output of ``save``."""

def hash_ring(
    names: Sequence[str],
    weights: Sequence[float],
    racks: Sequence[str | None],
    *,
    bits: int,
    hash: str,
    vnodes: int,
    placement: str,
    seed: int,
    tokens: Sequence[Sequence[int]] | None = None,
    epsilon: float | None = None,
) -> Placement:
    """Create a hash ring."""

def other_placement(
    kind: str, names: Sequence[str], weights: Sequence[float], *, hash: str, seed: int = 0, size: int = 0
) -> Placement:
    """Create a placement without a ring. Depending on ``kind``, ``size`` counts table entries, probes or shards."""

def alphabet(names: Sequence[str], weights: Sequence[float], by: str, keys: _Given) -> Placement:
    """Create a placement by ranges of sorted keys, from boundaries or a sample of keys."""

def ring_assignment(
    nodes: Sequence[tuple[int, int]], keys: Sequence[int], copies: int, clockwise: bool
) -> tuple[list[list[int]], list[tuple[int, int, int]]]:
    """Return the replicas of each key, and the start, stop and owner of each range. A node is (position, number)."""

_ChordId: TypeAlias = tuple[int, int]  # the bits from 128 on, and the lower ones

def chord_fingers(nodes: Sequence[_ChordId], bits: int, node: _ChordId) -> list[tuple[_ChordId, _ChordId]]: ...
def chord_route(nodes: Sequence[_ChordId], bits: int, node: _ChordId, key: _ChordId) -> list[_ChordId]: ...
def transfers(
    before: Placement,
    after: Placement,
    *,
    copies: int,
    racks_apart: bool,
    lost: Sequence[str],
    bytes: int = 0,
    keys: tuple[str, Any, int] | None = None,
    sizes: NDArray[np.uint64] | None = None,
) -> dict[str, Any]:
    """Return the transfers between two placements as columns. The data is a total of ``bytes``, or sized keys."""

def transfer_times(
    source: NDArray[np.int32],
    target: NDArray[np.int32],
    bytes: NDArray[np.uint64],
    survivors: NDArray[np.int32],
    order: str,
    send: Sequence[float],
    receive: Sequence[float],
) -> tuple[NDArray[np.float64], NDArray[np.float64]]:
    """Return when each transfer starts and ends, in seconds. Rates are in bytes per second, for each server."""

# --- hashing: Merkle trees ---

_Given = tuple[str, Any, int]

@final
class MerkleTree:
    """A Merkle tree. It can be changed while another thread reads it; the reader keeps the old version."""

    def like(self) -> MerkleTree:
        """Return an empty tree with the same settings."""

    def copy(self) -> MerkleTree:
        """Return an independent copy."""

    def update(self, keys: _Given, values: _Given) -> None:
        """Add or replace many pairs. If one is invalid, nothing changes."""

    def put(self, key: Any, value: Any) -> bool:
        """Add or replace a pair. Return whether the key is new."""

    def put_hash(self, key: Any, hash: bytes) -> bool:
        """Add or replace a pair, given by its hash. Return whether the key is new."""

    def delete(self, key: Any) -> None:
        """Remove a pair."""

    def pair_hash(self, key: Any) -> bytes | None:
        """Return the hash of the pair with this key; None if there is none."""

    def leaf_of(self, key: Any) -> int:
        """Return the number of the leaf of a key."""

    def __len__(self) -> int: ...
    def __eq__(self, other: object, /) -> bool: ...
    def __ne__(self, other: object, /) -> bool: ...
    __hash__: ClassVar[None]  # type: ignore[assignment]

    def node(self, level: int, index: int) -> bytes | None:
        """Return the hash of a node; None if there is none."""

    def settings(self) -> tuple[str, str, int, str, int, int]:
        """Return the settings: hash, encoding, bytes of a pair's hash, order, depth, and memory in bytes."""

    def ring(self) -> tuple[str, int, int, int] | None:
        """Return the ring that the tree covers: hash, bits, first and last position. None if ordered by key."""

    def positions(self, leaf: int) -> tuple[int, int] | None:
        """Return the first and last position of a leaf; None if it has none, or if ordered by key."""

    def bounds(self, leaf: int) -> tuple[Any, Any] | None:
        """Return the key range (start, exclusive end) of a leaf, or None if it has none or is in hash order."""

    def keys(self, first: int, end: int) -> list[Any]:
        """Return the keys of the leaves from ``first`` to ``end - 1``."""

    def diff(self, other: MerkleTree) -> dict[str, Any]:
        """Return the differences to another tree, and the cost of finding them."""

    def proof(self, key: Any) -> tuple[int, list[bytes], list[bytes], list[bytes]]:
        """Return a proof of a key: its leaf, the hashes before and after it there, and the siblings up to the root."""

    def save(self) -> bytes:
        """Serialize the tree, for ``load``."""

    @staticmethod
    def load(bytes: bytes) -> MerkleTree:
        """Load a tree from the output of ``save``."""

def merkle_hashed(
    hash: str, encoding: str, leaves: int, ring_hash: str, bits: int, first: int, last: int
) -> MerkleTree:
    """Create a tree over the positions of a ring from ``first`` to ``last``."""

def merkle_sorted(hash: str, encoding: str, splits: list[Any], width: int | None = None) -> MerkleTree:
    """Create a tree over sorted keys, with leaves divided at ``splits``. ``width`` is the size of given pair hashes."""

def merkle_splits(keys: _Given, leaves: int | None = None) -> list[Any]:
    """Return the splits that distribute these keys evenly over ``leaves``; by default one leaf for each key."""

def merkle_positions(hash: str, bits: int, keys: _Given) -> Any:
    """Return the positions of keys on a ring; an array if it has at most 64 bits."""

def merkle_verify(
    kind: tuple[str, str, int],
    leaf: int,
    before: Sequence[bytes],
    after: Sequence[bytes],
    siblings: Sequence[bytes],
    root: bytes,
    key: Any,
    value: Any = None,
    hash: bytes | None = None,
) -> bool:
    """Return whether a proof leads from a pair, or from its hash, to the root hash."""

# --- hashing: Dynamo's strategies ---

@final
class Partitions:
    """Partitions of equal size, with the same number on each node."""

    def __new__(cls, nodes: list[str], partitions: int, copies: int, hash: str, seed: int) -> Partitions: ...
    def copy(self) -> Partitions:
        """Return an independent copy."""

    def __eq__(self, other: object, /) -> bool: ...
    def __ne__(self, other: object, /) -> bool: ...
    __hash__: ClassVar[None]  # type: ignore[assignment]

    def nodes(self) -> list[str]:
        """Return the names of the nodes, indexed by number."""

    def settings(self) -> tuple[str, int]:
        """Return the name of the hash, and the number of copies of each partition."""

    def owners(self) -> NDArray[np.uint32]:
        """Return the number of the node that owns each partition."""

    def loads(self) -> NDArray[np.float64]:
        """Return the fraction of the key space that each node has copies of."""

    def holders(self, partition: int, n: int) -> list[int]:
        """Return the first ``n`` distinct owners from a partition on."""

    def weights(self) -> list[float]:
        """Return the weights of the nodes, which are all equal."""

    def size_bytes(self) -> int:
        """Return the memory footprint in bytes."""

    def partition(self, key: Any) -> int:
        """Return the partition of a key."""

    def lookup(self, key: Any) -> str:
        """Return the node of a key."""

    def partitions(self, keys: _Given) -> NDArray[np.int32]:
        """Return the partitions of many keys."""

    def lookup_many(self, keys: _Given) -> NDArray[np.int32]:
        """Return the numbers of the nodes of many keys."""

    def count(self, keys: _Given) -> NDArray[np.int64]:
        """Return how many of these keys each node has."""

    def join(self, name: str) -> tuple[list[int], list[str], list[str]]:
        """Add a node. Return the partitions that move, with their old and new nodes."""

    def leave(self, name: str) -> tuple[list[int], list[str], list[str]]:
        """Remove a node. Return the partitions that move, with their old and new nodes."""

    def save(self) -> bytes:
        """Serialize the table, for ``load``."""

    @staticmethod
    def load(bytes: bytes) -> Partitions:
        """Load a table from the output of ``save``."""

def dynamo_loads(
    strategy: int, nodes: int, copies: int, tokens: int, partitions: int, rings: int, seed: int
) -> NDArray[np.float64]:
    """Return the loads of all nodes (columns) on ``rings`` random rings (rows)."""

def quorum_trials(
    shape: tuple[int, int, int],
    delays: Sequence[Any],
    local: Sequence[Any] | None,
    trials: int,
    seed: int,
) -> list[NDArray[np.int64]]:
    """Return, for each trial, the delay after the write until reads are fresh, and the write and read latencies."""

# --- memory: paging ---

_InitialPages: TypeAlias = tuple[Sequence[int], Sequence[int], Sequence[bool | None], Sequence[bool]]

def paging_simulate(
    pages: NDArray[np.uint64],
    page_bits: int,
    writes: NDArray[np.bool_] | None,
    policy: str,
    frames: int,
    options: dict[str, Any],
    initial: _InitialPages,
    details: bool,
) -> tuple[int, int, int, int, tuple[NDArray[np.uint8], NDArray[np.uint64]] | None]: ...
def paging_simulate_custom(
    pages: NDArray[np.uint64],
    page_bits: int,
    writes: NDArray[np.bool_] | None,
    policy: Any,
    frames: int,
    initial: _InitialPages,
    details: bool,
) -> tuple[tuple[int, int, int, int, tuple[NDArray[np.uint8], NDArray[np.uint64]] | None], int]: ...
def paging_compare(
    pages: NDArray[np.uint64],
    page_bits: int,
    writes: NDArray[np.bool_] | None,
    policies: Sequence[str],
    frames: Sequence[int],
    options: dict[str, Any],
    initial: _InitialPages,
) -> list[NDArray[np.uint64]]: ...
def paging_lfu_faults(pages: Sequence[int], frames: int, keeps_counts: bool, ties_by_load_time: bool) -> int: ...
def paging_queues(pages: Sequence[int], frames: int, policy: str) -> list[list[tuple[str, list[str]]]]: ...
def paging_distances(pages: NDArray[np.uint64], page_bits: int) -> NDArray[np.uint32]: ...
def paging_misses(pages: NDArray[np.uint64], page_bits: int) -> NDArray[np.uint64]: ...
def paging_distinct(pages: NDArray[np.uint64], page_bits: int) -> int: ...

@final
class Page:
    """A page as a replacement policy sees it."""

    referenced: bool
    @property
    def number(self) -> int: ...
    @property
    def process(self) -> int: ...
    @property
    def dirty(self) -> bool: ...
    @property
    def loaded_at(self) -> int: ...
    @property
    def used_at(self) -> int: ...
    @property
    def uses(self) -> int: ...
    def __lt__(self, other: Page, /) -> bool: ...
    def __gt__(self, other: Page, /) -> bool: ...
    def __deepcopy__(self, memo: Any) -> Page: ...

@final
class Frames:
    """The resident pages, among which a policy chooses its victim."""

    @property
    def time(self) -> int: ...
    @property
    def incoming(self) -> Page | None: ...
    def __deepcopy__(self, memo: Any) -> Frames: ...
    def index(self, page: Page) -> int: ...
    def write_back(self, page: Page) -> None: ...
    def __len__(self) -> int: ...
    def __getitem__(self, index: int, /) -> Page: ...
    def __iter__(self) -> Iterator[Page]: ...

# --- memory: MMU ---

def memory_geometry(given: str | tuple[list[int], int, int]) -> dict[str, Any]:
    """Return the derived sizes of a page table geometry, given by name or as (bits per level, page bits, word bits)."""

def memory_split_address(geometry: dict[str, Any], address: int) -> tuple[int | None, list[int], int]: ...
def memory_level_sizes(geometry: dict[str, Any]) -> list[tuple[int, int]]: ...
def memory_tlb_fields(geometry: dict[str, Any], entries: int, ways: int) -> tuple[int, int, int, int] | None: ...
def memory_index_bits_in_a_page(page_bits: int, entry_bytes: int) -> int: ...
def memory_page_bits_of_full_tables(address_bits: int, levels: int, entry_bytes: int) -> tuple[int, bool]: ...
def memory_possible_levels(bits: int) -> tuple[int, int]: ...
def memory_split_page_number(bits: int, fitting: int, levels: int | None) -> list[int]: ...

@final
class Mmu:
    """A machine with virtual memory: TLBs, page tables, frames and a swap device."""

    def __new__(
        cls, config: dict[str, Any], policies: Sequence[Callable[[int], Any]], of_frames: int | None
    ) -> Mmu: ...
    def copy(self) -> Mmu:
        """Return a copy of the machine in its current state."""

    def translate(self, process: int, address: int, kind: int, supervisor: bool) -> dict[str, Any]:
        """Simulate one memory access, and return the details of its translation."""

    def replay(
        self,
        addresses: NDArray[np.uint64],
        kinds: NDArray[np.uint8] | None,
        processes: NDArray[np.uint32] | None,
        supervisor: bool,
        lenient: bool,
        outcomes: bool,
        latencies: bool,
        parts: int,
    ) -> tuple[dict[str, Any], NDArray[np.uint8] | None, NDArray[np.float64] | None]:
        """Simulate many accesses. Return the counters and, if requested, arrays of their outcomes and latencies."""

    def schedule(
        self,
        jobs: list[tuple[int, NDArray[np.uint64], NDArray[np.uint8] | None]],
        quantum_ns: float,
        dma: bool,
        most_turns: int,
    ) -> dict[str, Any]:
        """Run several processes on one processor. Return the schedule, or the access that failed."""

    def counters(self) -> dict[str, Any]:
        """Return the event counters by name."""

    def reset_counters(self) -> None: ...
    def usage(self) -> dict[str, Any]:
        """Return the size and use of each resource."""

    def tables_of(self, process: int) -> tuple[list[int], int]:
        """Return the number of page tables of a process at each level, and their size in bytes."""

    def processes(self) -> list[int]: ...
    def current(self) -> int: ...
    def switch(self, process: int) -> None: ...
    def add_process(self) -> int: ...
    def fork(self, process: int) -> int: ...
    def exit(self, process: int) -> None: ...
    def map(self, process: int, address: int, length: int, mapping: dict[str, Any], frame: int | None) -> None:
        """Map pages now."""

    def reserve(self, process: int, address: int | None, length: int, mapping: dict[str, Any]) -> int:
        """Reserve a region of addresses. Return its first address."""

    def unmap(self, process: int, address: int, length: int) -> None: ...
    def protect(self, process: int, address: int, length: int, rights: tuple[bool, bool, bool]) -> None: ...
    def share(
        self, source: tuple[int, int, int], target: tuple[int, int], rights: tuple[bool, bool, bool] | None
    ) -> None:
        """Map pages of one process into another one as well."""

    def entry(self, process: int, address: int) -> tuple[dict[str, Any], int] | None:
        """Return the page table entry of an address, and its level; None if there is none."""

    def invalidate(self, process: int | None, address: int | None, keep_global: bool) -> int:
        """Invalidate the TLB entries of a page, of a process, or (if neither is given) all. Return their number."""

# --- memory: reference strings ---

_References: TypeAlias = tuple[NDArray[np.uint64], NDArray[np.uint8], NDArray[np.uint32]]
_Requests: TypeAlias = tuple[NDArray[np.uint32], NDArray[np.uint64], NDArray[np.uint32], NDArray[np.int64]]

@final
class TraceReader:
    """Reads a trace of memory accesses from a file, in batches."""

    def __new__(cls, file: Any, given: dict[str, Any]) -> TraceReader: ...
    def next(self, limit: int) -> _References | None:
        """Return the next accesses, at most ``limit``; None at the end."""

    def report(self) -> tuple[int, list[tuple[str, str]], int | None]:
        """Return the number of skipped lines, the assumptions by topic, and the shift of page numbers."""

@final
class RequestReader:
    """Reads a trace of cache requests in libCacheSim's format, in batches."""

    def __new__(cls, path: Any) -> RequestReader: ...
    def next(self, limit: int) -> _Requests | None:
        """Return the next requests, at most ``limit``; None at the end."""

def trace_split(
    addresses: NDArray[np.uint64], kinds: NDArray[np.uint8], sizes: NDArray[np.uint32], page_bits: int
) -> _References:
    """Split accesses that cross a page boundary."""

def trace_save(
    path: str,
    packing: str,
    level: int,
    addresses: NDArray[np.uint64],
    kinds: NDArray[np.uint8],
    sizes: NDArray[np.uint32],
) -> None:
    """Write a trace in Lackey's format."""

def requests_save(
    path: str,
    packing: str,
    level: int,
    times: NDArray[np.uint32],
    objects: NDArray[np.uint64],
    sizes: NDArray[np.uint32],
    next: NDArray[np.int64],
) -> None:
    """Write a trace in libCacheSim's format."""

def requests_next(objects: NDArray[np.uint64]) -> NDArray[np.int64]:
    """Return, for each request, the index of the next request for the same object."""

def generate_steps(count: int, start: int, step: int, period: int) -> NDArray[np.uint64]:
    """Return numbers from ``start`` in steps of ``step``, starting again after ``period`` of them."""

def generate_uniform(count: int, pages: int, seed: int) -> NDArray[np.uint64]:
    """Return random pages, uniformly distributed."""

def generate_zipf(count: int, pages: int, alpha: float, permute: bool, seed: int) -> NDArray[np.uint64]:
    """Return random pages with a Zipf distribution."""

def generate_phases(
    count: int, pages: int, working_set: int, phase_length: int, outside: float, seed: int
) -> NDArray[np.uint64]:
    """Return accesses to a working set that changes after each phase."""

def generate_matrix(
    count: int, rows: int, columns: int, element_size: int, base: int, by_columns: bool
) -> NDArray[np.uint64]:
    """Return the addresses of the elements of a matrix, by rows or by columns."""

def generate_chase(count: int, nodes: int, node_size: int, base: int, seed: int) -> NDArray[np.uint64]:
    """Return the addresses of linked nodes in the order of a random cycle (pointer chasing)."""

def generate_mixed(count: int, looped: int, pages: int, random_fraction: float, seed: int) -> NDArray[np.uint64]:
    """Return a loop over some pages, interrupted by random accesses."""

def mmu_compare(
    configs: list[dict[str, Any]],
    addresses: NDArray[np.uint64],
    kinds: NDArray[np.uint8] | None,
    processes: NDArray[np.uint32] | None,
    parts: int,
) -> list[dict[str, Any]]:
    """Simulate the same accesses on one machine per configuration, and return their counters."""

# --- memory: access times and allocation ---

_EmatVariant: TypeAlias = tuple[str, bool, bool, bool]
_EmatTerms: TypeAlias = Sequence[tuple[str, NDArray[np.float64]]]

def emat_times(variant: _EmatVariant, terms: _EmatTerms, rows: int) -> NDArray[np.float64]: ...
def emat_parts(variant: _EmatVariant, terms: _EmatTerms, rows: int) -> list[NDArray[np.float64]]: ...
def emat_solve(
    variant: _EmatVariant, terms: _EmatTerms, rows: int, unknown: str, target: NDArray[np.float64]
) -> NDArray[np.float64]: ...
def emat_page_hit_rate(terms: _EmatTerms) -> float: ...
def emat_highest(terms: _EmatTerms, name: str) -> float: ...
def emat_measured(counters: dict[str, int], times: dict[str, Any], names: Sequence[str]) -> list[float]: ...
def emat_costs(counters: dict[str, int], times: dict[str, Any]) -> dict[str, float]: ...

@final
class Contiguous:
    def __new__(cls, size: int, fit: str) -> Contiguous: ...
    @staticmethod
    def from_state(state: bytes) -> Contiguous: ...
    def state(self) -> bytes: ...
    def allocate(self, owner: str, size: int) -> int: ...
    def free(self, owner: str) -> tuple[int, int]: ...
    def compact(self) -> int: ...
    def pieces(self) -> list[tuple[str, int, int]]: ...
    def holes(self) -> list[tuple[int, int]]: ...
    @property
    def size(self) -> int: ...
    @property
    def fit(self) -> str: ...

@final
class Paged:
    def __new__(cls, size: int, page_size: int) -> Paged: ...
    @staticmethod
    def from_state(state: bytes) -> Paged: ...
    def state(self) -> bytes: ...
    def allocate(self, owner: str, size: int) -> list[int]: ...
    def free(self, owner: str) -> list[int]: ...
    def pieces(self) -> list[tuple[str, list[int], int]]: ...
    @property
    def size(self) -> int: ...
    @property
    def page_size(self) -> int: ...
    @property
    def free_units(self) -> int: ...
    @property
    def wasted_units(self) -> int: ...

@final
class Cells:
    """A column of a file. Its cells are text, and in JSON also numbers, booleans or None."""

    def __new__(cls, texts: Iterable[str]) -> Cells: ...
    def __len__(self) -> int: ...
    def __getitem__(self, row: int, /) -> Any: ...
    def __iter__(self) -> Iterator[Any]: ...
    def has_floats(self) -> bool: ...
    def integers(self) -> NDArray[np.int64] | None: ...
    def floats(self) -> NDArray[np.float64]: ...
    def dates(self, format: str | None) -> tuple[NDArray[np.int64], bool]: ...
    def has_comma(self) -> bool: ...
    def are_present(self) -> NDArray[np.bool_]: ...
    def distinct(self) -> tuple[list[str], NDArray[np.uint32]]: ...
    def filtered(self, keep: NDArray[np.bool_]) -> Cells: ...
    def split_requests(self) -> tuple[Cells, Cells]: ...

@final
class LabelEncoder:
    def __new__(cls) -> LabelEncoder: ...
    def extend(self, cells: Cells, trim: bool, default: str | None) -> int | None: ...
    def reordered(self, order: NDArray[np.int64]) -> tuple[tuple[str, ...], bytes]: ...

@final
class LogParser:
    """Splits lines into columns. Places, shapes and parts are the variants in ``src/extras/logs``, in lower case."""

    @staticmethod
    def access(fields: Sequence[tuple[str, int]]) -> LogParser: ...
    @staticmethod
    def template(
        prefix: str, variables: Sequence[tuple[str, int, str]], columns: Sequence[tuple[str, int]]
    ) -> LogParser: ...
    @staticmethod
    def json(paths: Sequence[Sequence[str]]) -> LogParser: ...
    @staticmethod
    def csv(
        delimiter: str, columns: Sequence[int], widths: tuple[int, int], starts_with_time: bool, time: int, is_w3c: bool,
        header: Sequence[str],
    ) -> LogParser: ...
    def parse(
        self, text: str, first_line: int
    ) -> tuple[
        NDArray[np.int64],
        list[Cells],
        tuple[int, int],
        tuple[int, str] | None,
        tuple[int, list[str] | None] | None,
        list[tuple[int, str]],
    ]: ...
    @staticmethod
    def count_line_breaks(text: str) -> int: ...
    @staticmethod
    def is_access_line(line: str) -> bool: ...
    @staticmethod
    def values_after_request(line: str) -> list[tuple[str, str]] | None: ...
    @staticmethod
    def json_paths(line: str) -> list[list[str]] | None: ...
    @staticmethod
    def csv_cells(line: str, delimiter: str) -> Cells: ...
    @staticmethod
    def csv_rows(text: str, delimiter: str) -> tuple[list[tuple[int, Cells]], int | None]: ...
    @staticmethod
    def is_comment(line: str) -> bool: ...

@final
class Decompressor:
    def __new__(cls, format: str, file: Any) -> Decompressor: ...
    def read(self, size: int) -> bytes: ...
