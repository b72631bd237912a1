"""Transactions on sharded data with optimistic concurrency control (OCC) or locking (lecture notes, 2.6.1)."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from types import MappingProxyType
from typing import Any, NamedTuple, Unpack, overload

import numpy as np
from numpy.typing import NDArray

from .. import units
from .._compat._saved import savable
from .._core import nanoseconds, stored_value
from .._support._rules import Rules, needs, not_with, refused
from ..checkers._schedule_text import looks_like_a_schedule
from ..checkers.history import History
from ..checkers.schedule import TransactionSchedule, checked_timestamps
from ..cluster import Cluster, Op, Traits
from ..cluster.faults.scenarios import Limit, MutantScenario
from ..cluster.faults.tolerance import ALL, CLOCKS, CRASHES, DELAYS, LOSSES, Amid, Tolerance
from ..cluster.hardware import at_least, stated, stretched
from ..cluster.network import Disk, Network
from ..cluster.options import ClusterOptions
from ..cluster.replay.journal import journaled
from ..cluster.workload_options import Clients, WorkloadOptions, workload_method, workload_of
from ..cluster.workloads.workload import YCSB, Load, Zipf
from ..errors import ParameterError, ParameterTypeError
from ..errors.guesses import suggests_options
from ..frames import wide_array
from ..measure.statuses import INFO, OK
from ..units import Duration
from ._clients import NodeHandle
from ._limits import allow_recovery
from ._timestamp_order import Footprint, in_timestamp_order, parts_by_server
from ._words.transactions import WORDS
from .sizes import KEY_ENTRIES, check_placement, check_width, client_names, limited_names, new_clients

__all__ = ["Transaction", "TransactionClient", "Transactions", "Validation", "contention", "validate"]

CONTROLS = ("occ", "timestamp", "2pl", "none")
POLICIES = ("all", "validator", "minimum")
DEADLOCKS = ("detect", "wound_wait", "wait_die", "timeout")
VICTIMS = ("youngest", "fewest_locks")
MUTANTS = (
    "skip_read_validation",
    "skip_graph",
    "skip_pending",
    "skip_readers",
    "unlock_early",
    "skip_upgrade",
    "ignore_wound",
    "timeout_without_abort",
    "vote_before_sync",
    "commit_on_first_vote",
)

_SYNCS = {"disk": Disk(sync=("0ms", "8ms")), "timeout": ("50ms", "100ms")}

PROVOKED: Mapping[str, MutantScenario] = {
    "skip_graph": MutantScenario({"batch": "10ms", "policy": "all"}),
    "skip_pending": MutantScenario({"control": "timestamp"}),
    "skip_readers": MutantScenario({"control": "timestamp"}),
    "unlock_early": MutantScenario({"control": "2pl"}),
    "skip_upgrade": MutantScenario({"control": "2pl"}),
    "ignore_wound": MutantScenario({"control": "2pl", "deadlock": "wound_wait"}),
    "timeout_without_abort": MutantScenario({"control": "2pl", "deadlock": "timeout"}),
    "vote_before_sync": MutantScenario({"control": "2pl", **_SYNCS}),
    "commit_on_first_vote": MutantScenario({"control": "2pl"}),
}
"""Scenarios for the mutants that the default configuration does not expose."""

MAX_CONFLICTS = 5_000_000
"""The maximum number of conflicting pairs of accesses (same key, at least one write) for :func:`validate`."""

_OPERATIONS = {"get": (), "put": ("value",), "delete": (), "add": ("by",), "take": ("by",), "append": ("value",)}


class _TransactionOp(Op):
    """An operation whose reply says that a transaction has committed or was aborted."""

    def _reply_fields(self, kind: str) -> dict[str, Any]:
        reply = self.reply[self._cluster._traits.protocol] if isinstance(self.reply, dict) else {}
        found = reply.get(kind, {}) if isinstance(reply, dict) else {}
        return found if isinstance(found, dict) else {}

    @property
    def result(self) -> list[Any] | None:
        done = self._reply_fields("committed")
        return [value for kind, _, value in done["accesses"] if kind == "r"] if done else None

    @property
    def reason(self) -> str | None:
        reason = self._reply_fields("aborted").get("reason")
        return None if reason is None else str(reason)

    @property
    def attempts(self) -> int:
        return int((self._reply_fields("committed") or self._reply_fields("aborted")).get("attempts", 0))

    @property
    def accesses(self) -> list[tuple[Any, ...]]:
        done = self._reply_fields("committed") or self._reply_fields("aborted")
        return [tuple(it) for it in done.get("accesses", ())]


class Transaction(_TransactionOp):
    """A transaction. It may still be running.

    Attributes
    ----------
    status : str
        ``"pending"``, ``"ok"`` (committed), ``"fail"`` (aborted), ``"info"`` (unknown).
    result : list or None
        If it committed, the values that its ``get``, ``add`` and ``take`` read, in order.
    reason : str or None
        If it was aborted, why: ``"stale"`` (a value that it read was overwritten), ``"cycle"`` (of dependencies),
        ``"timestamp"`` (too late for its timestamp), ``"wounded"`` or ``"died"`` (by the rules of wound-wait and
        wait-die), ``"deadlock"``, ``"timeout"`` (waiting for a lock), ``"lost"`` (a server lost its locks),
        ``"silent"`` (a server did not vote), ``"rollback"`` (``take`` of too much), ``"wrong_type"``.
    attempts : int
        The number of attempts, or 0 until the transaction has ended.
    accesses : list of (str, key, value)
        The reads and writes, once the transaction has ended:
        ``("r", key, value), ("w", key, value), ("append", key, element)``.
    """


def name_of(txn: Any) -> str:
    """Format a transaction ID as ``client.count``, or as ``client.incarnation.count`` once the client has crashed."""
    client, seq = (txn["client"], txn["seq"]) if isinstance(txn, dict) else txn
    incarnation, count = (seq >> 32) + 1, seq & 0xFFFF_FFFF
    return f"{client}.{count}" if incarnation == 1 else f"{client}.{incarnation}.{count}"


class TransactionClient(NodeHandle["Transactions"]):
    """A client node that runs transactions. :meth:`Transactions.client` creates it."""

    def transaction(self, ops: Iterable[Sequence[Any]]) -> Transaction:
        """Run operations in order, as one transaction: all of them take effect, or none.

        Parameters
        ----------
        ops : iterable of tuple
            ``("get", key)``, ``("put", key, value)``, ``("delete", key)``, ``("add", key, amount)``,
            ``("take", key, amount)`` (subtracts, and aborts the transaction if the result is below 0),
            ``("append", key, element)``. Values and elements are any data; ``add`` and ``take`` work on integers.

        Returns
        -------
        Transaction

        Raises
        ------
        ParameterError
            If an item is not one of these operations.

        Examples
        --------
        >>> import distlab as dl
        >>> bank = dl.Transactions(2, control="2pl", seed=1)
        >>> alice = bank.client("alice")
        >>> bank.run_until(alice.transaction([("put", "x", 100), ("put", "y", 0)]))
        >>> move = alice.transaction([("add", "x", -30), ("add", "y", 30), ("get", "x"), ("get", "y")])
        >>> bank.run_until(move), move.status, move.result
        (True, 'ok', [100, 0, 70, 30])
        """
        listed = [_operation(op) for op in units.listed(ops, "ops", "a list of operations")]
        with units.called("ops", "call.concurrency_control.run.ops"):
            op = self._cluster.call(self.name, {"concurrency_control": {"run": {"ops": listed}}})
        return Transaction(self._cluster, op.number)

    def get(self, *keys: str) -> Transaction:
        """Read some keys in one transaction."""
        return self.transaction([("get", units.text(key, "keys", "names of keys")) for key in keys])

    def put(self, **values: Any) -> Transaction:
        """Write some keys in one transaction: ``put(x=1, y=2)``."""
        return self.transaction([("put", key, value) for key, value in values.items()])

    def transfer(self, source: str, target: str, amount: int) -> Transaction:
        """Move an amount from one key to another, or abort if ``source`` has less. A negative amount moves back."""
        given, taken = units.text(target, "target"), units.text(source, "source")
        units.whole(amount, "amount", "an integer", least=1 - 2**63, most=2**63 - 1)
        if amount < 0:
            return self.transaction([("add", taken, -amount), ("take", given, -amount)])
        return self.transaction([("take", taken, amount), ("add", given, amount)])


@Rules(
    policy=[needs(control="occ"), needs("batch")],
    batch=needs(control="occ"),
    deadlock=needs(control="2pl"),
    victim=[needs(control="2pl"), needs(deadlock="detect")],
    lock_timeout=[needs(control="2pl"), needs(deadlock="timeout")],
    backoff=not_with(tries=1, advice="Raise tries="),
)
class Transactions(Cluster):
    """A sharded transactional store with a choice of concurrency control: data servers, a coordinator and clients.

    Parameters
    ----------
    nodes : int or list of str
        The number of data servers (at most 10,000), or their names. The coordinator is called ``tc``.
    control : {"occ", "timestamp", "2pl", "none"}
        The concurrency control. ``"occ"``: optimistic and centralized, where the coordinator looks for a serial order.
        ``"timestamp"``: optimistic and distributed, where each server validates its part in timestamp order. ``"2pl"``:
        strict two-phase locking. ``"none"``: no control. All but ``"none"`` are strict serializable.
    deadlock : {"detect", "wound_wait", "wait_die", "timeout"}
        The scheme that detects or prevents deadlocks.
    seed, hardware
        As for :class:`distlab.Cluster`.

    Other Parameters
    ----------------
    policy : {"validator", "all", "minimum"}
        The transactions to abort in a dependency cycle: the one that closes it, all of them, or as few
        as possible.
    batch : duration
        The time for which transactions are collected to be validated together. With 0, each is
        validated alone.
    victim : {"youngest", "fewest_locks"}
        The transaction in a deadlock that is aborted.
    lock_timeout : duration or (duration, duration)
        The time that a transaction waits for a lock before it aborts.
    placement : mapping of str to str, optional
        Explicit servers for some keys. All other keys are placed by their hash.
    tries : int or None
        The maximum number of attempts for each transaction. With None, a client retries until it commits.
    backoff : (duration, duration)
        The range of the random delay before a retry. Its upper end doubles with each attempt, up to 6 times. With
        ``deadlock="timeout"``, or ``policy="all"`` and a ``batch``, it doubles up to 12 times: these may abort all
        transactions in a conflict, so a backlog drains only when few of them run at the same time.
    timeout : duration, (duration, duration) or None
        The retransmission timeout. With None, messages are never retransmitted, and the fault model (``tolerance``)
        excludes crashes and message loss. A client's further retransmissions back off, with jitter.
    check_invariants : bool or list of str
        Whether to check the invariants after every step: DecidedOnce, CommitDecided, NothingDropped,
        LocksCompatible, PreparedLocked, NoDeadlock, VersionsBehind.
    mutant : str, optional
        A deliberate bug, for mutation tests: one of ``Transactions.mutants``.
    **options
        As for :class:`distlab.Cluster`.

    Raises
    ------
    ParameterError
        If an argument is invalid: for example, there are no servers, an option is unknown, or a range is empty.

    Examples
    --------
    >>> import distlab as dl
    >>> stock = dl.Transactions(2, control="occ", seed=1)
    >>> trade = [("get", "A"), ("get", "B"), ("put", "A", 1), ("put", "B", 2)]
    >>> ops = [stock.client(name).transaction(trade) for name in ("alice", "bob")]
    >>> stock.run_for("1s")
    >>> sorted((op.status, op.reason) for op in ops)
    [('fail', 'stale'), ('ok', None)]
    >>> stock.history.check("strict-serializable").ok
    True
    """

    _traits = Traits(
        protocol="concurrency_control",
        hardware="lan",
        machine_parts=("disk",),
        breaking_point=Limit(("disk_lies",), within=("crash",)),
        mutant_scenarios=PROVOKED,
        can_be_part=True,
        words=WORDS,
    )
    mutants = MUTANTS
    tolerance = Tolerance(
        hazards=(*CRASHES, *DELAYS, *LOSSES, "duplicates", *CLOCKS),
        most_down=ALL,
        idle=("prepared", "owners", "unfinished"),
        consistent="strict-serializable",
        load={"clients": 4, "rate": 60.0, "keys": 5, "mix": {"read": 0.3, "update": 0.3, "read_modify_write": 0.4}},
        amid={"with transactions prepared": Amid("prepared"), "with transactions to finish": Amid("unfinished")},
    )

    def __init__(
        self,
        nodes: int | Sequence[str] = 3,
        *,
        control: str = "occ",
        policy: str = "validator",
        batch: Duration = 0.0,
        deadlock: str = "detect",
        victim: str = "youngest",
        lock_timeout: Duration | tuple[Duration, Duration] = at_least(("50ms", "100ms")),
        placement: Mapping[str, str] | None = None,
        tries: int | None = 1,
        backoff: Duration | tuple[Duration, Duration] = at_least(("1ms", "10ms")),
        timeout: Duration | tuple[Duration, Duration] | None = at_least(("50ms", "100ms")),
        mutant: str | None = None,
        **options: Unpack[ClusterOptions],
    ) -> None:
        if isinstance(nodes, str) and looks_like_a_schedule(nodes):
            raise ParameterTypeError(
                "nodes", nodes, "a number of servers, or their names (dl.validate takes schedules)"
            )
        servers = limited_names(nodes, "nodes")
        if "tc" in servers:
            raise ParameterError("nodes", servers, "names other than tc, which is reserved for the coordinator")
        mutant = None if mutant is None else units.choice(mutant, "mutant", MUTANTS)
        if placement is not None and not isinstance(placement, Mapping):
            raise ParameterTypeError("placement", placement, "a mapping of keys to servers")
        pinned = dict(placement or {})
        check_placement(pinned, len(servers) + 1)
        for key, server in pinned.items():
            if server not in servers:
                raise ParameterError(f"placement[{key!r}]", server, "one of " + ", ".join(servers))
        factor = self._pace(options, len(servers)).factor("50ms", 8)
        timeout, backoff = stretched(timeout, factor), stretched(backoff, factor)
        locks = _deadlock(deadlock, victim, stretched(lock_timeout, factor))
        self._servers = servers
        self._config = {
            "servers": servers,
            "coordinator": "tc",
            "control": _control(control, policy, batch, locks),
            "placement": pinned,
            "attempts": None if tries is None else units.count(tries, "tries"),
            "backoff": units.span(backoff, "backoff"),
            "retry": None if timeout is None else units.span(timeout, "timeout"),
            "mutant": mutant,
        }
        super().__init__(
            {
                **{name: {"concurrency_control": {"server": {"config": self._config}}} for name in servers},
                "tc": {"concurrency_control": {"coordinator": {"config": self._config}}},
            },
            **options,
        )

    def _fit_tolerance(self) -> None:
        if self._config["retry"] is None:
            self.tolerance = without_retries(self.tolerance)
        if self._config["attempts"] != 1:
            self.tolerance = replace(self.tolerance, heals="5min")  # a backlog drains slowly, between backoffs
            allow_recovery(self, 7 * 2**12 * self._config["backoff"]["max"])  # a backoff doubles up to 12 times

    # -- nodes ----------------------------------------------------------------------------------------

    @property
    def nodes(self) -> list[str]:
        """The names of the data servers and of the coordinator."""
        return [*self._servers, "tc"]

    @property
    def clients(self) -> list[str]:
        """The names of the clients."""
        others = set(self.nodes)
        return [name for name in self._world.names if name not in others]

    _kept = ("_config",)

    def _restore(self) -> None:
        self._servers = list(self._config["servers"])

    def _consistency_model(self) -> str | None:
        return None if self._config["control"] == "nothing" else self.tolerance.consistent

    @property
    def history(self) -> History:
        """The history of all transactions."""
        raw = self._records()
        return self._with_run(History._of(raw, np.arange(len(raw["kind"])) >= self._asked_before, self._spec))

    def _records(self, load: int | None = None) -> Mapping[str, Any]:
        """Return the raw history, without the unknown writes that no committed transaction can have read yet.

        They make no difference to a checker.
        """
        raw = self._world.history()
        last_commit = raw["replied_index"][raw["outcome"] == OK].max(initial=-1)
        for row in np.flatnonzero((raw["outcome"] == INFO) & (raw["called_index"] > last_commit)).tolist():
            if raw["kinds"][raw["kind"][row]] == "txn":
                accesses, kept = iter(raw["argument"][row]), []
                for op in self._world.op(row)["call"][self._protocol]["run"]["ops"]:
                    kept.append(next(accesses))
                    if "add" in op or "take" in op:
                        next(accesses)
                raw["argument"][row] = kept
        return raw

    def value(self, key: str) -> Any:
        """Return the value of a key on the disk of its server; None if there is none."""
        units.text(key, "key", "the name of a key")
        for server in self._servers:
            item = self._disk(server)["items"].get(key)
            if item is not None:
                return item["value"]
        return None

    def _disk(self, server: str) -> Any:
        return self._world.state(server)[1]["concurrency_control"]

    def values(self) -> dict[str, Any]:
        """Return the current value of every key that has one, read from the disks of the servers."""
        found = {key: item["value"] for server in self._servers for key, item in self._disk(server)["items"].items()}
        return {key: found[key] for key in sorted(found) if found[key] is not None}

    def aborts(self) -> dict[str, int]:
        """Count the aborted attempts, by ``reason``."""
        return aborted(self.metrics["notes"])

    # -- clients --------------------------------------------------------------------------------------

    @journaled
    def client(self, name: str) -> TransactionClient:
        """Return the client with this name. The first call with a name adds it to the cluster."""
        self._add_clients([units.name(name, "name", "the name of a client")])
        return TransactionClient(self, name)

    def _add_clients(self, names: Sequence[str]) -> None:
        """Add the clients in ``names`` that do not exist yet."""
        client = {"concurrency_control": {"client": {"config": self._config}}}
        if new := new_clients(names, self.nodes, self._world):
            self._join(dict.fromkeys(new, client))

    @workload_method(width=2)
    def workload(self, clients: Clients = 1, **options: Unpack[WorkloadOptions]) -> Load:  # type: ignore[override]
        """Start a workload.

        Parameters
        ----------
        clients : int or list of str
            The number of clients (``c0, c1, ...``), or their names.
        **options
            As for :class:`distlab.Workload`.
        mix : str or mapping, optional
            ``"stock"`` (read ``width`` keys and then write them), ``"bank"`` (90 % transfers between keys, 10 % reads),
            or as for :class:`distlab.Workload`.

        Examples
        --------
        >>> import distlab as dl
        >>> bank = dl.Transactions(2, control="2pl", deadlock="wound_wait", tries=None, seed=2)
        >>> load = bank.workload(clients=4, mix="bank", keys=dl.Zipf(10), limit=200)
        >>> bank.run_for("60s")
        >>> load.counts()["ok"], sum(bank.values().values())
        (200, 0)
        """
        check_width(options["width"])
        names = client_names(clients, len(self._servers) + KEY_ENTRIES * len(self._config["placement"]))
        self._add_clients(names)
        earlier = self._world.op_count()
        mixes = {"stock": {"read_modify_write": 1.0}, "bank": {"transfer": 0.9, "read": 0.1}}
        if isinstance(mix := options["mix"], str):
            mix = mixes.get(units.choice(mix, "mix", (*mixes, *YCSB)), mix)
        return self.load(workload_of(self, names, options, mix=mix, first_value=earlier + 1))

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot the transactions of each client by outcome, and when servers are prepared or make them wait for locks.

        The options are those of :func:`distlab.plot.timeline`, which draws only roles and faults.
        """
        from ..plot.systems._systems import draw, draw_transactions

        return draw(draw_transactions, self, ax, **options)


def without_retries(tolerance: Tolerance) -> Tolerance:
    """Return the fault model that remains without retransmissions: it excludes crashes and message loss."""
    return replace(tolerance, hazards=tuple(it for it in tolerance.hazards if it not in (*CRASHES, *LOSSES)))


def aborted(notes: Mapping[str, int]) -> dict[str, int]:
    """Extract the number of aborted attempts for each reason from the counts of trace notes."""
    prefix = "abort: "
    return {it.removeprefix(prefix).replace(" ", "_"): n for it, n in notes.items() if it.startswith(prefix)}


def _control(control: str, policy: str, batch: Duration, locks: Any) -> Any:
    policy = units.choice(policy, "policy", POLICIES)
    window = nanoseconds(batch, "batch")
    match units.choice(control, "control", CONTROLS):
        case "occ":
            return {"graph": {"policy": policy, "batch": window}}
        case "timestamp":
            return "timestamp"
        case "2pl":
            return {"locking": {"deadlock": locks}}
        case _:
            return "nothing"


def _deadlock(deadlock: str, victim: str, timeout: Any) -> Any:
    victim = units.choice(victim, "victim", VICTIMS)
    after = units.span(timeout, "lock_timeout")
    match units.choice(deadlock, "deadlock", DEADLOCKS):
        case "detect":
            return {"detect": {"victim": victim}}
        case "timeout":
            return {"timeout": {"after": after}}
        case other:
            return other


def _operation(op: Any) -> dict[str, Any]:
    allowed = (
        '("get", key), ("put", key, value), ("delete", key), ("add", key, amount), ("take", key, amount) '
        'or ("append", key, element)'
    )
    if isinstance(op, str) or not isinstance(op, Sequence) or not op or not isinstance(op[0], str):
        raise ParameterTypeError("ops", op, allowed)
    if op[0] not in _OPERATIONS:
        raise ParameterError("ops", op, allowed)
    kind, *rest = op
    names = ("key", *_OPERATIONS[kind])
    if len(rest) != len(names) or not isinstance(rest[0], str):
        raise ParameterError("ops", op, allowed)
    if kind == "delete":  # a key that holds None is the same as a missing one
        return {"put": {"key": rest[0], "value": None}}
    if names[-1] == "value":
        with units.called("ops", "value"):
            rest[1] = stored_value(rest[1])  # a copy, since a replay repeats the call
    if names[-1] == "by":
        units.whole(rest[1], "ops", "an integer as the amount", least=-(2**63), most=2**63 - 1)
    return {kind: dict(zip(names, rest, strict=True))}


class _Fields(NamedTuple):
    order: list[str]
    aborted: list[str]
    cycle: list[str] | None


@savable
class Validation(_Fields):
    """The result of :func:`validate`: the serial ``order``, the ``aborted`` transactions, and a ``cycle`` or None.

    Attributes
    ----------
    servers : mapping of str to Validation
        The result of each server for the accesses to its keys, if ``servers`` was given. It is not part of the tuple.
    """

    servers: Mapping[str, Validation] = MappingProxyType({})


@overload
def validate(
    transactions: Mapping[str, str],
    policy: str = "all",
    *,
    timestamps: Mapping[str, float] | None = None,
    servers: Mapping[str, Sequence[str]] | None = None,
) -> Validation: ...
@overload
def validate(transactions: str, *, timestamps: Mapping[str, float] | None = None) -> TransactionSchedule: ...
@suggests_options
@Rules(policy=refused(not_with("timestamps", advice="the timestamps decide which transactions abort")))
def validate(
    transactions: Mapping[str, str] | str,
    policy: str = "all",
    *,
    timestamps: Mapping[str, float] | None = None,
    servers: Mapping[str, Sequence[str]] | None = None,
) -> Validation | TransactionSchedule:
    """Find a serial order of a schedule, or of transactions as optimistic concurrency control (OCC) does.

    Parameters
    ----------
    transactions : mapping of str to str, or str
        The accesses of each transaction, by name. ``"Rx0 Wx1"`` reads version 0 of x and writes version 1 (lecture
        notes, Example 6.1).

        Text is a schedule, and gives a :class:`~distlab.checkers.schedule.TransactionSchedule`. It lists up to 200
        operations of 50 transactions in the order of time: ``r1(X)``, ``W_2[x]``, ``w1(X, 5)``, ``T1:R(X)`` or
        ``read(T1, X)``; ``c1`` or ``T1:commit``; ``a1`` or ``abort(T1)``. Items have no versions. Locks are shared
        (``sl1(X)``, ``rl1(X)``, ``S1(X)``) or exclusive (``xl1(X)``, ``wl1(X)``, ``X1(X)``, ``l1(X)``), and ``u1(X)``
        unlocks. With ``timestamps``, the result also shows the steps of timestamp ordering.

        A table has the headings ``T1``, ``T2``, ..., and cells such as ``read(X)``, ``lock-S(X)`` or ``commit``.
        It may also have a row for each transaction, in which time runs to the right.
        Columns are aligned, or separated by ``|`` or tabs. Computations such as ``X := X + 1`` are skipped.
    policy : {"all", "validator", "minimum"}
        The transactions to abort in a cycle: all of them, the one that closes it, or as few as possible.
    timestamps : mapping of str to number, optional
        A different timestamp for each transaction. The serial order must then be that of the timestamps. In place of a
        ``policy``, each transaction aborts if it cannot follow the earlier ones that commit (Example 6.3).
    servers : mapping of str to list of str, optional
        The keys of each server. The result's ``servers`` then has the result of each for its own keys (Example 6.2).

    Examples
    --------
    >>> import distlab as dl
    >>> dl.validate({"T1": "Rx0 Wx1", "T2": "Rz0 Wz9", "T3": "Ry1 Rx1", "T4": "Rx0 Wy1"}).order
    ['T4', 'T1', 'T3', 'T2']
    >>> dl.validate({"T1": "Rx0 Wx1", "T2": "Rx0 Wy1", "T3": "Ry0 Rx1"})
    Validation(order=[], aborted=['T1', 'T2', 'T3'], cycle=['T2', 'T1', 'T3'])
    >>> dl.validate({"T1": "Rx0 Wx1", "T2": "Rx0"}, timestamps={"T1": 100, "T2": 110})
    Validation(order=['T1'], aborted=['T2'], cycle=None)
    """
    policy = units.choice(policy, "policy", POLICIES)
    if isinstance(transactions, str):
        for parameter, value, default in (("policy", policy, "all"), ("servers", servers, None)):
            if value != default:
                raise ParameterError(parameter, value, f"{default!r} for a schedule")
        return TransactionSchedule(transactions, timestamps)
    if not isinstance(transactions, Mapping):
        allowed = "a mapping of names to accesses such as 'Rx0 Wx1', or a schedule such as 'r1(X); w2(X)'"
        raise ParameterTypeError("transactions", transactions, allowed)
    batch = {name: _footprint(name, text) for name, text in transactions.items()}
    if timestamps is not None:
        timestamps = checked_timestamps(timestamps, list(batch))
    elif stamped := [name for name in batch if re.fullmatch(r".+@\d+", str(name))]:
        example = {name: int(str(name).rpartition("@")[2]) for name in stamped}
        raise ParameterError("timestamps", None, f"timestamps={example}, since the names of transactions set no order")
    parts = {} if servers is None else parts_by_server(servers, batch)
    result = _validated(batch, policy, timestamps)
    if servers is not None:
        result.servers = {server: _validated(part, policy, timestamps) for server, part in parts.items()}
    return result


def _validated(batch: Mapping[str, Footprint], policy: str, timestamps: Mapping[str, float] | None) -> Validation:
    """Validate by the dependency graph, or by timestamps. The cycle always comes from the graph."""
    by_graph = _by_graph(list(batch), list(batch.values()), policy)
    if timestamps is None:
        return by_graph
    order = in_timestamp_order(batch, timestamps)
    committed = set(order)
    return Validation(order, [name for name in batch if name not in committed], by_graph.cycle)


def _by_graph(names: Sequence[str], batch: Sequence[Footprint], policy: str) -> Validation:
    cluster = Transactions(1, trace="off")
    reads, writes = (Counter(key for it in batch for key, _ in it[kind]) for kind in ("reads", "writes"))
    if (conflicts := sum(count * (count + reads[key]) for key, count in writes.items())) > MAX_CONFLICTS:
        raise ParameterError("transactions", conflicts, f"at most {MAX_CONFLICTS:,} pairs of conflicting accesses")
    op = cluster.call("tc", {"concurrency_control": {"validate": {"batch": batch, "policy": policy}}})
    cluster.run_until(op)
    verdict = op.reply["concurrency_control"]["validated"]["verdict"]
    order, aborted, cycle = verdict["order"], verdict["aborted"], verdict["cycle"]
    return Validation(
        [names[it] for it in order],
        [names[it] for it in aborted],
        None if cycle is None else [names[it] for it in cycle],
    )


def _footprint(name: str, text: Any) -> dict[str, Any]:
    found: dict[str, list[tuple[str, int]]] = {"reads": [], "writes": []}
    for word in text.split() if isinstance(text, str) else [""]:
        key = word[1:].rstrip("0123456789")
        version = word[1 + len(key) :]
        if word[:1] not in ("R", "W") or not key or not version:
            raise ParameterError(f"transactions[{name!r}]", text, 'accesses such as "Rx0 Wx1"')
        if int(version) >= 2**64:
            raise ParameterError(f"transactions[{name!r}]", word, "a version below 2**64")
        found["reads" if word[0] == "R" else "writes"].append((key, int(version)))
    return found


def _checked_controls(controls: Any) -> dict[str, Mapping[str, Any]]:
    allowed = "a mapping of names to options of Transactions, such as {'occ': {'control': 'occ'}}"
    if not isinstance(controls, Mapping) or not all(isinstance(it, Mapping) for it in controls.values()):
        raise ParameterTypeError("controls", controls, allowed)
    if not controls:
        raise ParameterError("controls", controls, allowed)
    return {units.name(name, "controls", "names of controls"): options for name, options in controls.items()}


def _checked_skews(skews: Any) -> list[float]:
    allowed = "exponents of a Zipf distribution: numbers, 0 or more"
    found = [units.number(it, "skews", allowed, least=0) for it in units.listed(skews, "skews", allowed)]
    if not found:
        raise ParameterError("skews", skews, f"at least one of the {allowed}")
    return found


def contention(
    controls: Mapping[str, Mapping[str, Any]] | None = None,
    skews: Sequence[float] = (0.0, 0.5, 0.8, 1.0, 1.2, 1.5),
    *,
    clients: int = 8,
    keys: int = 1_000,
    width: int = 2,
    mix: str | Mapping[str, float] = "bank",
    nodes: int = 4,
    service: Any = "50us",
    network: Network | None = None,
    duration: Duration = "2s",
    seed: int = 0,
) -> dict[str, NDArray[Any]]:
    """Measure throughput, aborts and latency of concurrency controls under rising contention for a few popular keys.

    The workload is a closed loop: each client starts its next transaction as soon as the last one has ended, and
    retries aborted transactions until they commit.

    Parameters
    ----------
    controls : mapping of str to mapping, optional
        The configurations to compare: options of :class:`Transactions`, by name. By default ``"occ"``, ``"timestamp"``
        and ``"2pl"``. Each has the default ``hardware``, with its disks, unless its options state another.
    skews : sequence of float
        Exponents of the Zipf distribution of keys; with 0 all keys are equally likely.
    clients, keys, width, mix, nodes
        The numbers of clients, keys, and keys per transaction; the kinds of transactions, as for
        ``Transactions.workload``; the number of data servers.
    service : Distribution, duration, or pair of durations
        The time that a server takes to process each message. Other messages queue meanwhile.
    network : Network, optional
        Latency, loss and bandwidth. Unless it states a latency, a message takes 200 to 300 us.
    duration : duration
        The simulated time of each run.
    seed : int
        Seed of every run.

    Returns
    -------
    dict of str to numpy array
        One row per run: ``control, skew, throughput`` (commits per second), ``abort_rate`` (the fraction of attempts
        that were aborted), ``latency_p50, latency_p99`` (seconds), ``commits``.

    Examples
    --------
    >>> import distlab as dl
    >>> table = dl.contention({"occ": {"control": "occ"}}, (0.0, 1.5), duration="500ms", clients=8)
    >>> bool(table["abort_rate"][0] < table["abort_rate"][1])
    True
    """
    defaults = {"occ": {"control": "occ"}, "timestamp": {"control": "timestamp"}, "2pl": {"control": "2pl"}}
    units.count(nodes, "nodes")
    units.positive(duration, "duration")
    compared, exponents = _checked_controls(defaults if controls is None else controls), _checked_skews(skews)
    links = stated({"network": network}, "network", Network(latency=("200us", "300us")))
    rows = []
    for name, options in compared.items():
        for skew in exponents:
            chosen: dict[str, Any] = {"tries": None, **options}
            cluster = Transactions(nodes, **chosen, seed=seed, network=links, service=service, trace="summary")
            load = cluster.workload(clients, keys=Zipf(keys, skew), width=width, mix=mix, until=duration)
            cluster.run_for(duration)
            commits, aborts = load.counts()["ok"], sum(cluster.aborts().values())
            throughput = load.throughput
            if any(caveat.is_bound for caveat in load.latency.caveats):  # starved transactions need time to commit
                cluster.run_for(20 * cluster._now)
            p50, p99 = load.latency.quantile([0.5, 0.99])
            rate = aborts / max(commits + aborts, 1)
            rows.append((name, skew, throughput, rate, p50, p99, commits))
    labels = ("control", "skew", "throughput", "abort_rate", "latency_p50", "latency_p99", "commits")
    return {label: wide_array(column) for label, column in zip(labels, zip(*rows, strict=True), strict=True)}
