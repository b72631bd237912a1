"""The cluster, clients and operations that two-phase and three-phase commit share."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from contextlib import ExitStack
from typing import Any, ClassVar, Unpack

import numpy as np

from ... import units
from ..._core import nanoseconds
from ..._support._expect import INTEGER, LIST, expect
from ...checkers._trace_gaps import Gap
from ...cluster import Cluster, Op, Traits
from ...cluster.faults.scenarios import MutantScenario
from ...cluster.faults.tolerance import ALL, CRASHES, Amid, Tolerance
from ...cluster.hardware import stretched
from ...cluster.network import Disk, Network
from ...cluster.nodes.portrait import NodeSummary
from ...cluster.options import ClusterOptions
from ...cluster.replay.journal import journaled
from ...cluster.workload_options import Clients, WorkloadOptions, workload_method, workload_of
from ...cluster.workloads.workload import Load
from ...errors import ParameterError, ParameterTypeError, UnknownNode
from ...units import Duration
from .._clients import NodeHandle
from .._limits import positive_span
from .._past import columns_of
from ..sizes import MAX_CLIENTS, client_names, limited_names, new_clients
from ..transactions import name_of, without_retries
from .doubts import DECIDED, doubts
from .portrait import summary_of

__all__ = ["AtomicCommit", "CommitClient", "CommitOp"]

FIELDS: Mapping[str, tuple[str, ...]] = {
    "get": ("key",),
    "put": ("key", "value"),
    "append": ("key", "value"),
    "add": ("key", "by", "least"),
    "refuse": (),
}
"""The argument names of each transaction operation. ``least``, the lower bound of an ``add``, is optional."""

CLIENT_MESSAGES = ("work", "start", "result")
"""Messages to and from clients, which are not part of the commit protocol."""

MAX_SHOWN_DECISIONS = 50
"""The number of transactions above which a node's summary omits its decision, which takes a read of its whole log."""

DAY = 86_400.0
"""Maximum simulated time to wait for an in-doubt transaction, in seconds."""


class CommitOp(Op):
    """A transaction that a client has submitted for atomic commit, and its outcome. It may still be running.

    Attributes
    ----------
    status : str
        ``"pending"``, ``"ok"`` (it committed), ``"fail"`` (it was aborted).
    result : str or None
        ``"committed"`` or ``"aborted"``; None while it is running.
    answers : list or None
        If it committed, the values that its ``get`` and ``add`` read, in order.
    txn : str or None
        The name of the transaction in the records of the nodes, such as ``"alice.1"``; None before it has begun.
    """

    _cluster: AtomicCommit

    def _parsed_reply(self) -> tuple[str, Any]:
        """Return the kind of the reply, such as ``"committed"``, and its fields; empty while there is no reply."""
        if self.reply is None:
            return "", {}
        ((word, fields),) = self.reply[self._cluster._traits.protocol].items()
        return str(word), fields

    @property
    def result(self) -> str | None:
        word, _ = self._parsed_reply()
        return word or None

    @property
    def answers(self) -> list[Any] | None:
        word, fields = self._parsed_reply()
        return list(fields["answers"]) if word == "committed" else None

    @property
    def txn(self) -> str | None:
        _, fields = self._parsed_reply()
        if "txn" in fields:
            return name_of(fields["txn"])
        client = self._row["node"]
        state = self._cluster._live(client)
        for txn, asking in ({} if state is None else state["asking"]).items():
            if asking["op"] == self.number:
                return name_of(txn)
        return None


class CommitClient(NodeHandle["AtomicCommit"]):
    """A client that runs transactions. It runs on its own node."""

    def transaction(self, work: Mapping[str, Iterable[Any]]) -> CommitOp:
        """Run a transaction on several participants. Either all of its operations take effect, or none.

        Parameters
        ----------
        work : mapping of str to iterable of tuple
            For each participant involved, its operations in order: ``("get", key)``, ``("put", key, value)``,
            ``("append", key, item)`` (to a list), ``("add", key, amount)`` and ``("add", key, amount, least)`` (the
            participant votes NO if the sum would be below ``least``), and ``("refuse",)`` (it votes NO).

        Returns
        -------
        CommitOp

        Raises
        ------
        ParameterError
            If there is no participant, or an item is not one of these operations.
        UnknownNode
            If a name is not that of a participant.

        Examples
        --------
        >>> import distlab as dl
        >>> bank = dl.TwoPhaseCommit(nodes=2, seed=1)
        >>> alice = bank.client("alice")
        >>> pay = alice.transaction({"db0": [("add", "alice", -30, 0)], "db1": [("add", "bob", 30)]})
        >>> bank.run_until(pay), pay.result
        (True, 'aborted')
        >>> bank.run_until(alice.transaction({"db0": [("put", "alice", 100)]}))
        >>> pay = alice.transaction({"db0": [("add", "alice", -30, 0)], "db1": [("add", "bob", 30)]})
        >>> bank.run_for("1s")
        >>> pay.result, pay.answers, bank.values("db0"), bank.values("db1")
        ('committed', [100, None], {'alice': 70}, {'bob': 30})
        """
        if not isinstance(work, Mapping):
            raise ParameterTypeError("work", work, "a mapping of participants to lists of operations")
        if not work:
            raise ParameterError("work", work, "at least one participant")
        parts = []
        for node, ops in work.items():
            self._cluster._participant(node)
            listed = units.listed(ops, f"work[{node!r}]", "a list of operations")
            parts.append({"node": node, "ops": [_operation(op, f"work[{node!r}][{i}]") for i, op in enumerate(listed)]})
        protocol = self._cluster._traits.protocol
        with ExitStack() as names:
            for at, node in enumerate(work):
                names.enter_context(units.called(f"work[{node!r}]", f"call.{protocol}.transact.parts[{at}].ops"))
            call = self._cluster.call(self.name, {protocol: {"transact": {"parts": parts}}})
        return CommitOp(self._cluster, call.number)

    def transfer(self, source: str, target: str, key: str, amount: int, least: int | None = 0) -> CommitOp:
        """Move an amount of ``key`` from one participant to another; aborts if less than ``least`` would remain.

        A negative amount is moved from ``target`` to ``source``.
        """
        units.whole(amount, "amount", "an integer", least=1 - 2**63, most=2**63 - 1)
        work: dict[str, list[Any]] = {self._cluster._participant(node): [] for node in (source, target)}
        payer, payee = (source, target) if amount >= 0 else (target, source)
        work[payer].append(("add", key, -abs(amount), least))
        work[payee].append(("add", key, abs(amount)))
        return self.transaction(work)


MUTANT_SCENARIOS = {
    name: MutantScenario({"disk": Disk(sync=("0ms", "8ms"))}) for name in ("vote_before_sync", "decide_before_sync")
} | {"guess_abort": MutantScenario({"cooperative": True})}


class AtomicCommit(Cluster):
    """The base of :class:`distlab.TwoPhaseCommit` and :class:`distlab.ThreePhaseCommit`."""

    _traits = Traits(
        hardware="lan",
        counts_from_trace=True,
        timeout_notes=("vote timeout", "gave up"),
        mutant_scenarios=MUTANT_SCENARIOS,
        can_be_part=True,
        peer_roles=("participant",),
    )
    _timeout_advice = "a longer vote_timeout=, and raise its other timeouts by the same factor"
    mutants: ClassVar[tuple[str, ...]] = ()
    tolerance = Tolerance(
        hazards=CRASHES,
        most_down=ALL,
        idle=("undecided", "in_doubt", "locks"),
        consistent="strict-serializable",
        load={"clients": 3, "rate": 40.0, "keys": 10, "mix": {"read": 0.3, "update": 0.3, "read_modify_write": 0.4}},
        amid={"in doubt": Amid("in_doubt"), "before it had decided": Amid("undecided")},
    )
    _roles = ("coordinator",)

    def _timeouts(self, config: Mapping[str, Any], factor: float) -> dict[str, dict[str, int]]:
        """Return the servers' timeouts as data for the simulator, with the defaults among them times a factor."""
        names = [name for name in config if name.endswith("_timeout")]
        return {name: positive_span(stretched(config[name], factor), name) for name in names}

    def _set_up(
        self,
        nodes: int | Sequence[str],
        config: Mapping[str, Any],
        timeout: Duration | tuple[Duration, Duration] | None,
        **options: Unpack[ClusterOptions],
    ) -> None:
        """Create the world, with a coordinator and participants that share ``config``."""
        names = limited_names(nodes, "nodes", "db", MAX_CLIENTS)
        if "tc" in names:
            raise ParameterError("nodes", names, "names other than tc, which is the coordinator's")
        if config["mutant"] is not None:
            config = {**config, "mutant": units.choice(config["mutant"], "mutant", self.mutants)}
        factor = self._pace(options, len(names)).factor("100ms", 4)
        timeout, config = stretched(timeout, factor), {**config, **self._timeouts(config, factor)}
        self._participants = names
        self._client_config: dict[str, Any] = {
            "coordinator": "tc",
            "participants": names,
            "retry": None if timeout is None else units.span(timeout, "timeout"),
        }
        coordinator = {"tc": {self._protocol: {"coordinator": {"config": dict(config)}}}}
        others = {name: {self._protocol: {"participant": {"config": dict(config)}}} for name in names}
        super().__init__({**coordinator, **others}, **options)

    def _fit_tolerance(self) -> None:
        if type(self) is not AtomicCommit and self._client_config["retry"] is None:  # the base class has no clients
            self.tolerance = without_retries(self.tolerance)

    def _start_fault_workload(self, start: float, until: float) -> None:
        if self.tolerance.load is not None:
            load = {"width": min(2, len(self._participants)), **self.tolerance.load}
            self.workload(**load, start=start, until=until)

    # -- nodes ----------------------------------------------------------------------------------------

    @property
    def nodes(self) -> list[str]:
        """The names of the coordinator, ``tc``, and of the participants."""
        return ["tc", *self._participants]

    @property
    def participants(self) -> list[str]:
        """The names of the participants."""
        return list(self._participants)

    @property
    def clients(self) -> list[str]:
        """The names of the clients."""
        others = set(self.nodes)
        return [name for name in self._world.names if name not in others]

    def node_summary(self, node: str) -> NodeSummary:
        """Return the summary of a node for plots and the player. Its role is its state in the protocol.

        Examples
        --------
        >>> import distlab as dl
        >>> cluster = dl.TwoPhaseCommit(nodes=2, network=dl.Network(latency="5ms"))
        >>> cluster.client("c0").transaction({"db0": [("put", "x", 1)]})
        >>> [cluster.run(until="12ms").node_summary(name).role for name in cluster.nodes]
        ['deciding', 'in doubt', 'participant']
        """
        if not self.up(node):
            return NodeSummary("down")
        count = self._world.op_count()
        is_shown = 0 < count <= MAX_SHOWN_DECISIONS and node in self.nodes
        return summary_of(self.status(node), self.decision(node, CommitOp(self, count - 1)) if is_shown else None)

    def _participant(self, node: Any) -> str:
        if node not in self._participants:
            raise UnknownNode(node, tuple(self._participants))
        return str(node)

    def _live(self, node: str) -> dict[str, Any] | None:
        """Return the volatile state of a node of any role, or None while it is down."""
        state, _ = self._world.state(node)
        if state is None:
            return None
        (found,) = state[self._protocol].values()
        return dict(found)

    def _disk(self, node: str) -> dict[str, Any]:
        _, disk = self._world.state(node)
        return dict(disk[self._protocol])

    _kept = ("_client_config",)

    def _restore(self) -> None:
        self._participants = self._client_config["participants"]

    # -- clients --------------------------------------------------------------------------------------

    @journaled
    def client(self, name: str) -> CommitClient:
        """Return the client with this name. The first call with a name adds it to the cluster."""
        self._add_clients([units.name(name, "name", "the name of a client")], 2)
        return CommitClient(self, name)

    def _add_clients(self, names: Sequence[str], width: int) -> None:
        """Add the named clients that do not exist yet."""
        client = {self._protocol: {"client": {"config": {**self._client_config, "width": width}}}}
        if new := new_clients(names, self.nodes, self._world):
            self._join(dict.fromkeys(new, client))

    @workload_method(unused=("reads",), width=2)
    def workload(self, clients: Clients = 1, **options: Unpack[WorkloadOptions]) -> Load:  # type: ignore[override]
        """Start a workload: transactions that use one key at several participants.

        Reads get the key from each of them, updates write it at each, and ``read_modify_write`` is a transfer: it
        subtracts from the first participant what it adds at the others, so that the sum over all of them stays zero.

        Parameters
        ----------
        clients : int or list of str
            How many clients (``c0, c1, ...``), or their names.
        **options
            As for :class:`distlab.Workload`.
        mix : str or mapping, optional
            As for :class:`distlab.Workload`; by default only transfers.
        width : int
            How many participants a transaction involves. Clients that exist already keep their earlier value.

        Examples
        --------
        >>> import distlab as dl
        >>> bank = dl.TwoPhaseCommit(nodes=4, seed=2)
        >>> load = bank.workload(clients=3, rate=100, keys=1_000, limit=200)
        >>> bank.run_for("5s")
        >>> sum(load.counts().values()), load.counts()["ok"] > 180
        (200, True)
        >>> sum(sum(bank.values(name).values()) for name in bank.participants)
        0
        """
        if (width := units.count(options["width"], "width")) > len(self._participants):
            raise ParameterError("width", width, f"at most the number of participants ({len(self._participants)})")
        names = client_names(clients, len(self._participants))
        self._add_clients(names, width)
        earlier = self._world.op_count()
        mix = {"read_modify_write": 1.0} if options["mix"] is None else options["mix"]
        return self.load(workload_of(self, names, options, mix=mix, width=1, first_value=earlier + 1))

    # -- transaction state ----------------------------------------------------------------------------

    def transactions(self, node: str) -> dict[str, str]:
        """Return the state of each transaction on a node's disk.

        Returns
        -------
        dict of str to str
            By name (``"alice.1"`` is the first of the client ``alice``): ``"collecting"`` (the coordinator waits for
            votes), ``"prepared"`` or ``"precommitted"`` (the participant is in doubt), ``"committed"``, ``"aborted"``.

        Examples
        --------
        >>> import distlab as dl
        >>> cluster = dl.TwoPhaseCommit(nodes=2, network=dl.Network(latency="5ms"))
        >>> cluster.client("c0").transaction({"db0": [("put", "x", 1)], "db1": [("put", "x", 1)]})
        >>> cluster.run_for("12ms")
        >>> [cluster.transactions(name) for name in cluster.nodes]
        [{'c0.1': 'collecting'}, {'c0.1': 'prepared'}, {'c0.1': 'prepared'}]
        """
        disk = self._disk(self._known(node))
        found = {name_of(txn): next(iter(it)) if isinstance(it, dict) else it for txn, it in disk["settled"].items()}
        for txn, it in disk["open"].items():
            ((state, fields),) = it.items()
            if state != "announcing":
                found[name_of(txn)] = "precommitted" if fields.get("precommitted") else state
        return found

    def decision(self, node: str, txn: str | CommitOp) -> str | None:
        """Return a node's decision about a transaction: ``"commit"``, ``"abort"``, or None if it knows none yet.

        Parameters
        ----------
        node : str
            The node: ``"tc"`` or a participant.
        txn : str or CommitOp
            The transaction's name, such as ``"alice.1"``, or the operation that ``transaction`` returned.
        """
        name = self._name_of(txn) if isinstance(txn, CommitOp) else txn
        if name is not None and not isinstance(name, str):
            raise ParameterTypeError("txn", txn, "the name of a transaction, or an operation of a client")
        words = {"committed": "commit", "aborted": "abort"}
        return words.get(self.transactions(node).get(name, "")) if name else None

    def _name_of(self, op: CommitOp) -> str | None:
        """Return the name of an operation's transaction. If it began only after a fork, look it up in this cluster."""
        if op.txn is not None or not self._shares_lineage(op._cluster):
            return op.txn
        here = CommitOp(self, op.number)
        known = op.number < self._world.op_count()
        return here.txn if known and here.invoked == op.invoked else None

    def decisions(self, txn: str | CommitOp) -> dict[str, str | None]:
        """Return the decision of each node about a transaction: ``"commit"``, ``"abort"`` or None."""
        return {node: self.decision(node, txn) for node in self.nodes}

    def values(self, node: str) -> dict[str, Any]:
        """Return the data on a participant's disk."""
        return dict(self._disk(self._participant(node))["values"])

    def in_doubt(self) -> dict[str, list[str]]:
        """Return each participant's in-doubt transactions: those it has voted YES on without knowing the decision."""
        doubts = ("prepared", "precommitted")
        return {
            node: [txn for txn, state in self.transactions(node).items() if state in doubts]
            for node in self._participants
        }

    def locks_held(self) -> dict[str, dict[str, str]]:
        """Return for each participant the transaction that holds the lock on each key. A node that is down has none."""
        held = {}
        for node in self._participants:
            state = self._live(node)
            held[node] = {} if state is None else {key: name_of(txn) for key, txn in state["locks"].items()}
        return held

    # -- blocking and message costs -------------------------------------------------------------------

    def in_doubt_intervals(self) -> dict[str, Any]:
        """Return the intervals in which participants were in doubt, from a YES vote until the decision.

        Returns
        -------
        dict of str to numpy array
            ``node`` (names), ``txn`` (a number that identifies the transaction), ``start, end`` (seconds; ``end`` is
            nan while the participant is still in doubt), ``outcome`` (``"committed"``, ``"aborted"`` or ``""``). A
            crash that loses the vote ends the interval without an outcome, and a crash that loses the decision starts a
            new one. If a wipe hides what an earlier crash lost, that crash is assumed to have lost nothing.

        Examples
        --------
        >>> import distlab as dl
        >>> cluster = dl.TwoPhaseCommit(nodes=3, hardware="ideal", network=dl.Network(latency="5ms"))
        >>> work = {name: [("put", "x", 1)] for name in cluster.participants}
        >>> cluster.client("c0").transaction(work)
        >>> doubts = cluster.run_for("1s").in_doubt_intervals()
        >>> doubts["node"].tolist(), (doubts["end"] - doubts["start"]).round(6).tolist()
        (['db0', 'db1', 'db2'], [0.01, 0.01, 0.01])
        """
        rows = self._recorded("doubts", refuse=Gap.LEVEL)._rows_of("note", "crash")
        found = doubts(rows, self._in_doubt_on_disk())
        return columns_of({"node": np.str_, "txn": np.uint64, "start": float, "end": float, "outcome": np.str_}, found)

    def _in_doubt_on_disk(self) -> set[tuple[str, int]]:
        """Return (participant, transaction id as in the trace) for each transaction that is in doubt on disk."""
        positions = {name: position for position, name in enumerate(self._world.names)}
        return {
            (node, positions[client] << 48 | seq & (1 << 48) - 1)
            for node in self._participants
            for (client, seq), it in self._disk(node)["open"].items()
            if "prepared" in it
        }

    def messages_per_transaction(self) -> float:
        """Return the average number of messages that the protocol sent per finished transaction.

        Messages to and from clients (``work``, ``start`` and ``result``) are not counted. The result is nan if no
        transaction has finished.

        Examples
        --------
        >>> import distlab as dl
        >>> cluster = dl.TwoPhaseCommit(nodes=3)
        >>> op = cluster.client("c0").transaction({name: [] for name in cluster.participants})
        >>> cluster.run_for("1s").message_counts()
        {'work': 3, 'start': 1, 'prepare': 3, 'vote': 3, 'commit': 3, 'result': 1}
        >>> cluster.messages_per_transaction()
        9.0
        """
        counts = self.message_counts()
        ended = sum(self._world.outcomes()["replied_ns"] >= 0)
        protocol = sum(count for kind, count in counts.items() if kind not in CLIENT_MESSAGES)
        return float(protocol / ended) if ended else float("nan")

    @classmethod
    def blocking_windows(
        cls,
        down: Iterable[Duration],
        *,
        nodes: int = 3,
        latency: Duration = "5ms",
        **options: Any,
    ) -> dict[str, Any]:
        """Measure how long participants are blocked, and hold their locks, while the coordinator is down.

        For each duration in ``down``, a new cluster runs one transaction. The coordinator crashes while the last votes
        are in flight, and restarts after that duration.

        Parameters
        ----------
        down : iterable of duration
            How long the coordinator is down.
        nodes : int
            How many participants there are.
        latency : duration
            How long every message takes.
        **options
            As for the class, except ``network``. The default ``hardware`` is ``"ideal"``: only messages take time.

        Returns
        -------
        dict of str to numpy array
            ``down`` and ``window`` (the longest time that a participant was in doubt), in seconds, and ``outcome``
            (``"committed"``, ``"aborted"``). The window is 0 if all vote NO, and nan if a participant is still in doubt
            a day after the restart.

        Examples
        --------
        >>> import distlab as dl
        >>> two = dl.TwoPhaseCommit.blocking_windows(["1s", "5s", "20s"])
        >>> (two["window"] - two["down"]).round(3).tolist()
        [0.016, 0.016, 0.016]
        >>> dl.ThreePhaseCommit.blocking_windows(["1s", "5s", "20s"])["window"].round(3).tolist()
        [0.405, 0.405, 0.405]
        """
        expect(LIST, down=down)
        expect(INTEGER, nodes=nodes)
        times = [nanoseconds(it, "down") for it in down]
        delay = units.seconds(units.positive(latency, "latency"))
        facade: Any = cls
        if options.get("hardware") is None:
            options["hardware"] = "ideal"
        found = [facade(nodes, network=Network(latency=delay), **options)._measure_blocking(it, delay) for it in times]
        if None in found:
            allowed = (
                "a latency at which the vote request arrives before the timeouts, including disk and service times"
            )
            raise ParameterError("latency", latency, allowed)
        return {
            "down": np.array(times, np.float64) / units.SECOND,
            "window": np.array([window for window, _ in found], np.float64),
            "outcome": np.array([outcome for _, outcome in found], np.str_),
        }

    def _measure_blocking(self, down_ns: int, delay: float) -> tuple[float, str] | None:
        """Crash the coordinator during a transaction; return the longest blocking time and the outcome.

        Return None if no participant voted.
        """
        self.client("c0").transaction({name: [("put", "x", 1)] for name in self._participants})
        self.run_until(lambda: all(map(self.transactions, self._participants)), timeout=DAY)
        # Read the trace now, because a long wait can evict these rows from it.
        trace = self._recorded("doubts", refuse=Gap.LEVEL)
        starts = {row["node"]: row["time"] for row in trace._rows_of("note", label="in doubt")}
        if not starts:
            return (0.0, "aborted") if trace._rows_of("note", label="voted no") else None
        self.run_for(0.2 * delay).crash("tc")
        back_ns = self._world.now + down_ns
        self.at(units.seconds(back_ns)).recover("tc")
        step = delay
        while any(self.in_doubt().values()):
            left = units.seconds(back_ns - self._world.now) + DAY
            if left <= 0:
                return np.nan, ""
            self.run_for(min(step := 2 * step, left))
        trace = self._recorded("doubts", accept=Gap.DROPPED)
        ends = [row for row in trace._rows_of("note") if row["label"] in DECIDED and row["node"] in starts]
        if len(ends) < len(starts):
            trace._checked("doubts", refuse=Gap.NONE if ends else Gap.DROPPED)
        return max((row["time"] - starts[row["node"]], row["label"]) for row in ends)

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot when each participant is in doubt, and otherwise the latest decision that each node has made.

        The options are those of :func:`distlab.plot.timeline`, which draws only roles and faults.
        """
        from ...plot.systems._systems import draw, draw_commitment

        return draw(draw_commitment, self, ax, **options)


def parts_per_million(value: float, parameter: str) -> int:
    """Convert a probability to parts per million."""
    return round(units.probability(value, parameter) * 1_000_000)


def _operation(op: Any, parameter: str) -> Any:
    """Convert an operation to data: ``("put", "x", 5)`` becomes ``{"put": {"key": "x", "value": 5}}``."""
    allowed = (
        "('get', key), ('put', key, value), ('append', key, item), ('add', key, amount), "
        "('add', key, amount, least) or ('refuse',)"
    )
    if not isinstance(op, tuple | list) or not op:
        raise ParameterTypeError(parameter, op, allowed)
    kind, *given = op
    fields = FIELDS.get(kind) if isinstance(kind, str) else None
    if fields is None or len(given) not in (len(fields), len(fields) - (kind == "add")):
        raise ParameterError(parameter, op, allowed)
    return {kind: dict(zip(fields, given, strict=False))} if fields else kind
