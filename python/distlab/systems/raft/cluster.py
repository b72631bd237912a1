"""The class ``Raft``: a cluster of Raft servers."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, Self, Unpack

import numpy as np

from ... import units
from ..._support._rules import Rules, needs, not_with, refused
from ...checkers.history import History
from ...cluster import Op
from ...cluster.faults.machine_use import Uses
from ...cluster.faults.scenarios import Limit
from ...cluster.hardware import at_least, state, stated
from ...cluster.network import Disk
from ...cluster.nodes.portrait import LogSummary, NodeSummary
from ...cluster.options import ClusterOptions
from ...cluster.replay.journal import journaled
from ...errors import ParameterError
from ...units import Duration
from .._limits import allow_recovery, identical, narrow
from ..leader import LeaderCluster
from ..quorums import Quorums, quorums_of
from ..store import contents, machine_kind, operation
from .client import Client
from .compaction import Compaction, LogSnapshot
from .membership import Membership
from .options import (
    MUTANTS,
    READ_MODES,
    checked_session_limit,
    client_config,
    lease_bound,
    listed,
    members,
    timing,
)
from .portrait import VERBS, portrait
from .prefabricated import Entry, edit_disk, follower
from .promises import CLOSED_LOOP, CONSISTENCY, PROVOKED, SMALL_BATCH, TOLERANCE
from .session import MARK, retried
from .timeouts import ELECTION_TIMEOUT, Backoff, ElectionTimeout, longest_timeout_ns, range_of_server, timing_config
from .words import WORDS

__all__ = ["Raft"]

MEMBERSHIP = {"state": {"raft": {"server": {"config": True, "members": True, "applied": True}}}}
"""The parts of a server's state that contain the membership."""

SIMULATED_ONLY = {
    **dict.fromkeys(("tick", "send_heartbeats"), "their timers fire by themselves"),
    **dict.fromkeys(("set_state", "set_timing"), "the state of a running process cannot be edited"),
    "campaign": "their timers fire by themselves. Choose a leader with transfer()",
    "durable_index": "it crashes a copy of the server, and a running process cannot be copied",
}
"""The methods that a live cluster refuses, with the reasons."""

ADMINISTRATION = ("transfer", "forget_leader", "change_membership", "compact", "reshard")


@Rules(
    session_limit=refused(not_with(sessions=False)),
    lease_drift=refused(needs(leader_liveness=True)),
    quorums=refused(not_with(mutant=("minority_quorum", "learners_count"))),
    leader_waits_for_disk=not_with(unsafe_skip_sync=True),
)
class Raft(LeaderCluster):
    """A Raft cluster: servers that elect a leader and replicate a state machine through its log.

    Parameters
    ----------
    nodes : int or list of str
        How many servers, or their names.
    election_timeout : duration, (duration, duration), Distribution, or mapping
        How long a server waits for a leader before it starts an election. Each timeout is drawn from this range or
        distribution. With one duration for all, servers keep splitting the vote. A mapping gives them by server, with
        ``"*"`` for the others, which otherwise keep the default. The *shortest election timeout* is that of any server.
        For a distribution without a lower bound, it is the 0.1st percentile, and shorter timeouts are raised to it.
    heartbeat : duration
        The time between a leader's heartbeats; below the shortest election timeout.
    machine : {"kv", "counter", "lock", "queue", "list"} or class
        The replicated state machine: a key-value store, a counter, locks, queues, or lists that only grow; or your own
        class with ``apply(command)`` and optionally ``query(question)``, ``snapshot()`` and ``restore(state)`` (without
        these two, its attributes are its state). It must be deterministic, and ``query`` must not change it. An
        exception in it stops the cluster. A static method ``commands(rng)`` generates the commands of workloads.
    seed, hardware, network
        As for :class:`distlab.Cluster`.

    Other Parameters
    ----------------
    quorums : (int, int), mapping of str to int, or QuorumSystem, optional
        The servers that elect a leader and that commit an entry, in place of majorities: the two sizes, the votes of
        servers of which a majority is needed, or any weights or sets. They are safe exactly if every election quorum
        intersects every quorum of both kinds. Unsafe ones are allowed, for demonstrations. The members cannot change.
    election_backoff : float or list of float, optional
        The factor by which a server's election timeout grows with each of its first five failed elections in a row,
        or the whole factors after 1, 2, ... failures, of which the last one stays. A leader or a restart resets it.
    leader_waits_for_disk : bool
        Whether a leader's entries and heartbeats wait until its own writes are durable. A write then takes two syncs in
        a row, and a slow disk deposes the leader. By default it sends in parallel with its writes.
    noop : bool
        Whether a leader begins its term with an empty entry (a no-op), so that it can commit earlier entries at once.
        With False, it appends one only when a client retries a read that waits for such an entry.
    compaction : Compaction or int, optional
        When a server replaces the beginning of its log by a snapshot. A number means after that many entries; None
        means only when ``compact`` is called.
    max_entries : int
        The maximum number of entries in one AppendEntries message.
    max_inflight : int
        The maximum number of non-empty AppendEntries messages in flight to one server. Entries that wait for room are
        sent as a batch, so a small value raises the throughput of a busy leader.
    sessions : bool
        Whether servers detect duplicate commands, and return the cached result instead of executing them again. Without
        sessions every retry is a new log entry: with a short ``timeout`` and a small ``max_entries``, retries can
        overload the leader permanently. The default workload of a swarm is therefore a closed loop if there are no
        sessions and ``max_entries`` is below 16.
    session_limit : int, optional
        The maximum number of sessions, beyond which the least recently used is evicted; by default unlimited. A client
        uses one session for each of its concurrent operations. A command of an evicted session ends with status "info"
        and is not executed again.
    read_mode : {"log", "read_index", "local", "lease", "follower", "session"}
        How clients read. ``"log"``: through the log. ``"read_index"``: at the leader, after a majority has confirmed
        its leadership. ``"local"``: from the state of a random server, which may be stale; a client avoids those that
        have not responded. ``"lease"``: at the leader, immediately while it holds a lease (see ``lease_drift``).
        ``"follower"``: at any server, once it has applied the leader's commit index. ``"session"``: at any server, once
        it has applied the last index that this client has seen; sequentially consistent, unless the client crashes.
    timeout : duration or (duration, duration)
        How long a client waits for a response before it retries. Further retries back off, with jitter. For servers see
        ``election_timeout``.
    prevote : bool
        Whether a server starts a new term only after a majority has indicated that it would vote for it.
    check_quorum : bool
        Whether a leader steps down if no majority has replied within the shortest election timeout.
    leader_liveness : bool
        Leader stickiness: whether a server ignores candidates for the shortest election timeout after a message from
        the leader, so that removed servers do not disrupt the cluster.
    learners : list of str
        Additional servers that receive the log but do not vote.
    conf_effective : {"append", "apply"}
        When a server adopts a configuration from the log: when it appends it, or when it applies it (as in etcd; unsafe
        here, since a server loses its commit index when it restarts).
    catch_up_rounds : int
        The maximum number of rounds in which a new server must catch up before it becomes a voter; 0 skips catch-up.
    lease_drift : float, optional
        The largest error of any clock's rate, as a fraction. If it is given, leaders have leases of
        ``(1 - lease_drift) / (1 + lease_drift)`` of the shortest election timeout. Needs ``leader_liveness``, and is
        unsafe if clocks drift by more, or jump.
    unsafe_skip_sync : bool
        Whether servers reply before their writes are durable (``Disk(fsync=False)``), to demonstrate the resulting data
        loss.
    check_invariants : bool or list of str
        Whether to check the invariants after every step: ElectionSafety, LeaderAppendOnly, LogMatching,
        LeaderCompleteness, StateMachineSafety, CommittedOnQuorum, Monotonic, VoteOnce, StateOrdering,
        MaxOneReconfigurationAtATime, ConfigurationInLog, SnapshotSafety.
    mutant : str, optional
        A deliberate bug in every server, for mutation testing: one of ``Raft.mutants``.
    **options
        As for :class:`distlab.Cluster`.

    Raises
    ------
    ParameterError
        If there are no nodes, the heartbeat is not below the election timeout, a range is empty, ...

    Examples
    --------
    >>> import distlab as dl
    >>> raft = dl.Raft(5, seed=7)
    >>> raft.run_until(raft.has_leader)
    True
    >>> op = raft.client("alice").put("x", 1)
    >>> raft.run_until(op), op.status
    (True, 'ok')
    """

    _traits = replace(
        LeaderCluster._traits,
        protocol="raft",
        words=WORDS,
        administration=ADMINISTRATION,
        machine_parts=("disk", "torn writes", "checksums", "clock"),
        breaking_point=Limit(("disk_lies",), within=("crash",)),
        mutant_scenarios=PROVOKED,
        can_be_part=True,
        runs_live=True,
        simulated_only=SIMULATED_ONLY,
        verbs=VERBS,
        peer_roles=("follower", "candidate"),
        rare_names="compact config durable_index forget_leader leave_joint propose read send_heartbeats set_state "
        "set_timing tick",
    )
    _shows_note_numbers = True
    mutants = MUTANTS
    tolerance = TOLERANCE
    _kept = ("_client_config", "_server_config", "_ticks")
    _ticks: dict[str, tuple[float, dict[int, float]]]  # each server's clock for tick(), and its timers' deadlines on it

    def __init__(
        self,
        nodes: int | Sequence[str] = 5,
        *,
        election_timeout: ElectionTimeout = ELECTION_TIMEOUT,
        heartbeat: Duration = at_least("50ms"),
        quorums: Quorums = None,
        election_backoff: Backoff = None,
        leader_waits_for_disk: bool = False,
        noop: bool = True,
        machine: str | type = "kv",
        compaction: Compaction | int | None = None,
        max_entries: int = 256,
        max_inflight: int = 256,
        sessions: bool = True,
        session_limit: int | None = None,
        read_mode: str = "log",
        timeout: Duration | tuple[Duration, Duration] = at_least(("100ms", "200ms")),
        prevote: bool = False,
        check_quorum: bool = False,
        leader_liveness: bool = False,
        learners: Sequence[str] = (),
        conf_effective: str = "append",
        catch_up_rounds: int = 10,
        lease_drift: float | None = None,
        unsafe_skip_sync: bool = False,
        mutant: str | None = None,
        **options: Unpack[ClusterOptions],
    ) -> None:
        read_mode = units.choice(read_mode, "read_mode", READ_MODES)
        voters, learner_names = members(nodes, learners)
        if units.flag(unsafe_skip_sync, "unsafe_skip_sync"):
            state(options, Disk(sync=stated(options, "disk", Disk(sync="100ms")).sync, fsync=False))
        pace = self._pace(options, len(voters) + len(learner_names))
        timers = timing_config(pace, voters, election_timeout, heartbeat, election_backoff)
        timeout = pace.fit(timeout, 7 if read_mode == "follower" else 5)
        flags = {"noop": noop, "sessions": sessions, "prevote": prevote, "check_quorum": check_quorum}
        flags |= {"leader_liveness": leader_liveness, "leader_waits_for_disk": leader_waits_for_disk}
        config: dict[str, Any] = {
            **{name: units.flag(flag, name) for name, flag in flags.items()},
            **timers,
            "voters": voters,
            "quorums": quorums_of(quorums, voters),
            "machine": machine_kind(machine),
            "compaction": Compaction.of(compaction).to_data(),
            "max_entries": units.count(max_entries, "max_entries"),
            "max_inflight": units.count(max_inflight, "max_inflight"),
            "session_limit": checked_session_limit(session_limit, sessions),
            "tell_index": read_mode == "session",
            "mutant": None if mutant is None else units.choice(mutant, "mutant", MUTANTS),
            "learners": learner_names,
            "conf_effective": units.choice(conf_effective, "conf_effective", ("append", "apply")),
            "catch_up_rounds": units.count(catch_up_rounds, "catch_up_rounds", least=0),
            "lease_drift_ppm": lease_bound(lease_drift, read_mode),
        }
        self._servers, self._ticks = (servers := voters + learner_names), {}
        self._server_config: dict[str, Any] = config
        self._client_config = client_config(servers, timeout, read_mode, session_limit is not None)
        super().__init__(identical(servers, self._server_data()), **options)

    def _fit_tolerance(self) -> None:
        config = self._server_config
        allow_recovery(self, 30 * (longest_timeout_ns(config) + self._client_config["retry"]["max"]))
        self._fit_crashes(config.get("quorums"), len(config["voters"]) + len(config["learners"]))
        if not config["sessions"] and config["max_entries"] < SMALL_BATCH:
            # Without a no-op, reads wait for the first write of a term, which a closed loop would never send.
            narrow(self, load=CLOSED_LOOP if config["noop"] else {**CLOSED_LOOP, "reads": 0.0})

    def _stored_options(self) -> dict[str, Any]:
        # They decide which quorums have committed the log, and which of its entries a replay executes.
        names = ("learners", "conf_effective", "sessions", "session_limit", "quorums")
        return {name: self._server_config.get(name) for name in names}

    def _require_majorities(self, parameter: str, value: Any) -> None:
        """Refuse a change of members if the quorums are stated."""
        if self._server_config.get("quorums") is not None:
            problem = "quorums= applies only to the initial voters. To change the members, leave it out"
            raise ParameterError(parameter, value, "a cluster with majorities as quorums", problem)

    def _configured_use(self, uses: Uses, node: str | None) -> Uses:
        has_leases = self._server_config.get("lease_drift_ppm") is not None
        return uses if has_leases else uses._replace(no_clock='it reads its clock only with read_mode="lease"')

    # -- servers --------------------------------------------------------------------------------------

    def has_leader(self) -> bool:
        """Return whether there is a leader whose term is the latest among the servers that are up.

        Later terms of servers that are not voters in the leader's configuration are ignored.
        """
        live = dict(self._running())
        leading = [(status["term"], name) for name, status in live.items() if status["role"] == "leader"]
        if not leading:
            return False
        term, leader = max(leading)
        later = {name for name, status in live.items() if status["term"] > term}
        return not later or later.isdisjoint(_voters(self.membership(leader)))

    def _restore(self) -> None:
        self._servers = [name for name in self._world.names if "voted_for" in self._world.status(name)]
        self._client_config = {**self._client_config, "servers": self._servers}

    def _unshare(self) -> None:
        super()._unshare()
        self._servers = list(self._servers)
        self._ticks = {name: (at, dict(ticks)) for name, (at, ticks) in self._ticks.items()}
        self._client_config = {**self._client_config, "servers": self._servers}

    def state(self, node: str) -> dict[str, Any]:
        """Return the whole state of a server.

        Returns
        -------
        dict
            ``role`` ("follower", "pre_candidate", "candidate", "leader", "down"), ``term, voted_for, leader``, ``log``
            (a list of :class:`Entry`), ``log_first`` (the index of the first entry), ``commit, applied``,
            ``next_index``, ``match_index`` and ``progress`` (a leader's values for each server), ``config``,
            ``membership`` (the :class:`Membership` that it uses), ``machine`` (the contents of the state machine),
            ``snapshot`` (the :class:`LogSnapshot` that replaces the beginning of the log, or None), ``incoming``
            (``index`` and ``bytes`` of a partly received snapshot, or None), ``sessions`` (the number of client
            sessions). For the part of the log that is durable, see :meth:`durable_index`.

        Examples
        --------
        >>> import distlab as dl
        >>> raft = dl.Raft(["a"], seed=1)
        >>> raft.run_for("1s")
        >>> raft.state("a")["role"], raft.state("a")["log"]
        ('leader', [Entry(index=1, term=1, command=None)])
        """
        live, disk = self._world.state(self._server(node))
        disk = disk["raft"]
        first = disk["log"]["first"]
        log = [
            Entry(first + i, entry["term"], *_command(entry["command"]))
            for i, entry in enumerate(disk["log"]["entries"])
        ]
        durable = {"term": disk["term"], "voted_for": disk["voted_for"], "log": log, "log_first": first}
        durable["snapshot"] = LogSnapshot.of(disk["snapshot"])
        if live is None:
            return {"role": "down", "leader": None, "commit": 0, "applied": 0, **durable}
        server = live["raft"]["server"]
        role = server["role"]
        peers = role["leader"]["peers"] if isinstance(role, dict) else []
        incoming = server["incoming"]
        return {
            "role": "leader" if isinstance(role, dict) else role,
            "leader": server["leader"],
            "commit": server["commit"],
            "applied": server["applied"],
            **durable,
            "next_index": {peer["id"]: peer["next_index"] for peer in peers},
            "match_index": {peer["id"]: peer["match_index"] for peer in peers},
            "progress": {peer["id"]: _progress(peer["progress"]) for peer in peers},
            "config": server["config"],
            "membership": _membership(server),
            "machine": contents(server["replica"]["machine"]),
            "incoming": incoming and {"index": incoming["last_included_index"], "bytes": len(incoming["data"])},
            "sessions": len(server["replica"]["sessions"]),
        }

    def durable_index(self, node: str) -> int:
        """Return the index of the last log entry that would survive a power failure now.

        This forks the cluster, and crashes the server in the fork.

        Examples
        --------
        >>> import distlab as dl
        >>> raft = dl.Raft(["a"], disk=dl.Disk(sync="10ms"), manual=True).campaign("a")
        >>> raft.settle()
        4
        >>> raft.propose("a", ("put", "x", 1))
        >>> raft.deliver(kind="call")
        0
        >>> raft.state("a")["log"][-1].index, raft.durable_index("a")
        (2, 1)
        >>> raft.complete_write("a").durable_index("a")
        2
        """
        fork = self.fork()
        fork.watch(False)
        fork._world.apply({"crash": {"node": self._server(node)}})
        log = fork._world.state(node)[1]["raft"]["log"]
        return int(log["first"]) + len(log["entries"]) - 1

    def node_summary(self, node: str) -> NodeSummary:
        """Return the data that plots and widgets show for a server (role, term, votes and log) or a client.

        Examples
        --------
        >>> import distlab as dl
        >>> raft = dl.Raft(3, manual=True).campaign("n0")
        >>> raft.node_summary("n0").votes
        {'n0': True, 'n1': None, 'n2': None}
        """
        return portrait(self, node, slice(None))

    def _partial_summary(self, node: str, entries: slice, known: LogSummary | None) -> NodeSummary:
        return portrait(self, node, entries, known)

    def _sketch(self, node: str) -> Any:
        facts = self._world.status(node)
        # In other roles, votes and progress can change while the status stays the same.
        is_follower = facts.get("role") == "follower"
        return (self._world.is_up(node), *facts.items()) if is_follower else None

    def config(self) -> dict[str, Any]:
        """Return the members: ``voters`` and ``learners``, and in a joint configuration the ``outgoing`` voters."""
        members = self.membership()
        outgoing = {"outgoing": list(members.outgoing)} if members.is_joint else {}
        return {"voters": list(members.voters), "learners": list(members.learners), **outgoing}

    def membership(self, node: str | None = None) -> Membership:
        """Return the membership configuration that a server uses.

        Parameters
        ----------
        node : str, optional
            The server; by default the leader or, if there is none, the server with the latest term that is up.

        Raises
        ------
        ParameterError
            If the server is down.

        Examples
        --------
        >>> import distlab as dl
        >>> print(dl.Raft(["a", "b"], learners=["c"]).membership("c"))
        voters=(a b) learners=(c)
        """
        if node is None:
            latest = [(status["term"], name) for name, status in self._running()]
            node = self.leader or (max(latest)[1] if latest else self._servers[0])
        live, _ = self._world.state(self._server(node), MEMBERSHIP)
        if live is None:
            if not self._running():
                return Membership(self._server_config["voters"], (), self._server_config["learners"])
            raise ParameterError("node", node, "a server that is up")
        return _membership(live["raft"]["server"])

    # -- clients --------------------------------------------------------------------------------------

    @journaled
    def client(self, name: str) -> Client:
        """Return the client with this name. The first call with a name adds it to the cluster."""
        return Client(self, self._client_node(name))

    def _open_session(self, client: str) -> str:
        """Add a node for a new session of a client, and return its name."""
        number = 1
        while self._world.has_node(name := f"{client}{MARK}{number}"):
            number += 1
        self._join({name: {"raft": {"client": {"config": {**self._client_config, "max_lanes": 1}}}}})
        return name

    @Rules(query=refused(not_with("key")))
    def read(self, node: str, mode: str = "log", key: str | None = None, *, query: Any = None) -> Op:
        """Read from a server directly, without a client: a key, the counter, or a query of another state machine.

        Parameters
        ----------
        node : str
            The server to read from.
        mode : {"log", "read_index", "local", "lease", "follower", "session"}
            The read mode, as for ``Raft(read_mode=...)``. Without a client there is no session, so ``"session"`` is the
            same as ``"local"``.
        key : str, optional
            The key to read, from a key-value store.
        query : tuple, optional
            The query, for other state machines, as for :meth:`Client.query`: ``("holder", "a lock")``.

        Raises
        ------
        ParameterError
            If both a key and a query are given, or the mode is unknown.
        """
        op = operation(query) if query is not None else "read" if key is None else {"get": {"key": key}}
        mode = units.choice(mode, "mode", READ_MODES)
        with units.called("query" if key is None else "", f"call.raft.read.op{'' if key is None else '.get'}"):
            return self.call(self._server(node), {"raft": {"read": {"op": op, "mode": mode}}})

    @property
    def history(self) -> History:
        """The history of all operations on the state machine. Changes of leader and members are left out."""
        raw = self._raw_history()
        chosen = self._data_rows(raw)
        sessions = [number for number, name in enumerate(raw["nodes"]) if MARK in name and name not in self._servers]
        for row in np.flatnonzero(np.isin(raw["node"], sessions)).tolist():
            chosen[row] = not retried(self._world.op(row)["call"])
        return self._with_run(History._of(raw, chosen, self._spec))

    def _consistency_model(self) -> str | None:
        return CONSISTENCY.get(self._client_config["read_mode"]) if self._server_config.get("sessions") else None

    # -- leadership and membership --------------------------------------------------------------------

    @journaled
    def transfer(self, to: str, node: str | None = None) -> Op:
        """Transfer leadership to another server (Ongaro's thesis, section 3.10).

        Parameters
        ----------
        to : str
            The server that is to become leader.
        node : str, optional
            The server that receives the request; by default the leader.

        Returns
        -------
        Op
            Its status is "ok" once the old leader receives a message from the new one. It is "fail", with
            ``reply["raft"]["refused"]["reason"]``, if the transfer is impossible or takes longer than the shortest
            election timeout.

        Examples
        --------
        >>> import distlab as dl
        >>> raft = dl.Raft(3, seed=1)
        >>> raft.run_for("2s")
        >>> to = next(name for name in raft.nodes if name != raft.leader)
        >>> op = raft.transfer(to)
        >>> raft.run_until(op), op.status, raft.leader == to
        (True, 'ok', True)
        """
        return self.call(self._target(node), {"raft": {"transfer": {"to": self._server(to)}}})

    def forget_leader(self, node: str) -> Op:
        """Make a follower forget its leader, as if the leader had timed out.

        It can then vote for another candidate immediately. That violates the assumption behind leases: with
        ``read_mode="lease"``, later reads may be stale.
        """
        return self.call(self._server(node), {"raft": "forget_leader"})

    @journaled
    def add_server(self, name: str) -> Self:
        """Start a new server with an empty disk. It becomes a member by :meth:`change_membership`."""
        if units.name(name, "name", "the name of a server") in self._world.names:
            raise ParameterError("name", name, "a name that is not taken")
        self._require_majorities("name", name)
        if not self._server_config:
            problem = "the servers' settings are unknown, because none was up when the cluster was saved"
            raise ParameterError("name", name, "a cluster that was saved with at least one server up", problem)
        self._join({name: self._server_data()})
        self._servers.append(name)
        return self

    @Rules(auto_leave=not_with(mode="simple"))
    @journaled
    def change_membership(
        self,
        voters: Sequence[str],
        learners: Sequence[str] = (),
        *,
        mode: str = "joint",
        auto_leave: bool = True,
        node: str | None = None,
    ) -> Op:
        """Change the members of the cluster to any voters and learners (Ongaro's thesis, chapter 4).

        New voters receive the log first, in up to ``catch_up_rounds`` rounds.

        Parameters
        ----------
        voters : list of str
            The new voters.
        learners : list of str
            Servers that receive the log but do not vote.
        mode : {"joint", "simple"}
            Whether to use joint consensus, in which decisions need majorities of both the old and the new voters; or a
            single-server change, which can add or remove only one voter.
        auto_leave : bool
            Whether the joint configuration is left as soon as it is committed; otherwise call :meth:`leave_joint`.
        node : str, optional
            The server that receives the request; by default the leader.

        Returns
        -------
        Op
            Its status is "ok" once the last configuration is committed; "fail" with
            ``reply["raft"]["refused"]["reason"]`` if another change is in progress, new servers do not catch up, ...

        Raises
        ------
        UnknownNode
            If a server does not exist: see :meth:`add_server`.
        ParameterError
            If the cluster has ``quorums``.

        Examples
        --------
        >>> import distlab as dl
        >>> raft = dl.Raft(["a", "b", "c"], seed=1).add_server("d").add_server("e")
        >>> raft.run_for("1s")
        >>> op = raft.change_membership(["c", "d", "e"])
        >>> raft.run_until(op), op.status, str(raft.membership("d"))
        (True, 'ok', 'voters=(c d e)')
        """
        self._require_majorities("voters", voters)
        mode = units.choice(mode, "mode", ("joint", "simple"))
        way = "simple" if mode == "simple" else "auto" if units.flag(auto_leave, "auto_leave") else "joint"
        members = {
            "voters": [self._server(it) for it in listed(voters, "voters")],
            "learners": [self._server(it) for it in listed(learners, "learners")],
        }
        return self.call(self._target(node), {"raft": {"change_membership": {**members, "way": way}}})

    def leave_joint(self, node: str | None = None) -> Op:
        """Complete a membership change that was begun with ``auto_leave=False``."""
        return self.call(self._target(node), {"raft": "leave_joint"})

    def _target(self, node: str | None) -> str:
        """Return the server for a request: ``node``, else the leader, else any server (which will refuse it)."""
        if node is not None:
            return self._server(node)
        live = [name for name, _ in self._running()]
        return self.leader or (live or self._servers)[0]

    def compact(self, node: str, index: int | None = None) -> Op:
        """Make a server replace the applied part of its log with a snapshot.

        Parameters
        ----------
        node : str
            The server.
        index : int, optional
            Instead of taking a snapshot, discard the entries up to this index. They must be covered by the current
            snapshot, like those that ``Compaction(keep=...)`` retains.

        Returns
        -------
        Op
            Completes once the snapshot is durable, with its last index and term in ``reply["raft"]["done"]``. Its
            status is "fail", with ``reply["raft"]["refused"]["reason"]``, if no new entry has been applied, or no
            snapshot covers these entries.

        Examples
        --------
        >>> import distlab as dl
        >>> raft = dl.Raft(["a"], seed=1)
        >>> op = raft.client("alice").put("x", 1)
        >>> raft.run_until(op), raft.run_until(raft.compact("a"))
        (True, True)
        >>> raft.state("a")["snapshot"]
        LogSnapshot(index=2, term=1, state={'x': 1}, membership=None)
        """
        call = "snapshot" if index is None else {"compact": {"index": units.count(index, "index")}}
        return self.call(self._server(node), {"raft": call})

    # -- manual control -------------------------------------------------------------------------------

    def campaign(self, node: str) -> Self:
        """Fire a server's election timer now, so that it starts an election."""
        if not self.up(self._server(node)) or self.status(node)["role"] == "leader":
            raise ParameterError("node", node, "a server that is up and is not the leader")
        if node not in _voters(members := self.membership(node)):
            raise ParameterError("node", node, f"a server that is a voter in its own configuration, {members}")
        return self.fire(self._server(node), {"raft": "election"})

    def tick(self, node: str, count: int = 1) -> Self:
        """Advance one server's timers by ``count`` heartbeat intervals, in manual mode.

        Examples
        --------
        >>> import distlab as dl
        >>> raft = dl.Raft(3, manual=True)
        >>> raft.tick("n1", 6).state("n1")["role"]  # at most 300 ms
        'candidate'
        """
        if not self.manual:
            raise ParameterError("node", node, "a server of a cluster in manual mode (manual=True)")
        if not self.up(self._server(node)):
            raise ParameterError("node", node, "a server that is up")
        live, _ = self._world.state(node)
        beat = units.seconds(live["raft"]["server"]["config"]["heartbeat"])
        for _ in range(units.count(count, "count")):
            self._record_timers()
            clock, due = self._ticks[node]
            clock += beat
            self._ticks[node] = clock, due
            for number in sorted((it for it in due if due[it] <= clock + 1e-9), key=due.__getitem__):
                for timer in self.pending(kind="timer", dst=node):
                    if timer["armed"] == number:  # unless an earlier timer has canceled it
                        self.deliver(timer["id"])
                self._record_timers()  # record new timers of all servers before the world's time advances again
        return self

    def _record_timers(self) -> None:
        """Record the deadlines of new timers on each server's own clock, which only :meth:`tick` advances.

        That clock is needed because the simulated time jumps to each timer that fires.
        """
        waiting = self.pending(kind="timer")
        for node in self._servers:
            clock, due = self._ticks.setdefault(node, (0.0, {}))
            left = {it["armed"]: it["at"] - self._now for it in waiting if it["dst"] == node}
            self._ticks[node] = clock, {armed: due.get(armed, clock + after) for armed, after in left.items()}

    def set_timing(
        self,
        node: str,
        *,
        election_timeout: Duration | tuple[Duration, Duration] | None = None,
        heartbeat: Duration | None = None,
    ) -> Self:
        """Change the timeouts of one server until it restarts.

        A running election timer restarts with a timeout from the new range. A leader's next heartbeat is still sent at
        its old time.

        Examples
        --------
        >>> import distlab as dl
        >>> raft = dl.Raft(["a", "b", "c"], seed=1).set_timing("b", election_timeout="100ms", heartbeat="20ms")
        >>> raft.run_for("0.2s").leader
        'b'
        """
        live, _ = self._world.state(self._server(node))
        if live is None or (election_timeout is None and heartbeat is None):
            allowed = "a server that is up, and an election_timeout or a heartbeat"
            raise ParameterError("node", node, allowed)
        config = live["raft"]["server"]["config"]
        own = config["election_timeout"]
        timeout = (own["min"] / 1e9, own["max"] / 1e9) if election_timeout is None else election_timeout
        beat = config["heartbeat"] / 1e9 if heartbeat is None else heartbeat
        config["election_timeout"], config["heartbeat"] = timing(timeout, beat)
        if election_timeout is not None and config["timeout_rule"] is not None:
            config["timeout_rule"] |= {"by_server": [], "others": None}
        self.edit(node, state=live)
        if election_timeout is not None and self.pending(kind="timer", dst=node, label="election"):
            self.arm(node, {"raft": "election"}, timeout)
        return self

    @journaled
    def set_state(
        self,
        node: str,
        *,
        term: int | None = None,
        voted_for: Any = ...,
        log: Sequence[Any] | None = None,
        commit: int | None = None,
        leader: Any = ...,
        snapshot: LogSnapshot | None = None,
    ) -> Self:
        """Set the state of a server. Parts that are not given stay unchanged.

        Parameters
        ----------
        node : str
            The server. It becomes a follower.
        term : int
            Its current term. By default it stays the same, or becomes that of the last entry if that is later.
        voted_for, leader : str or None
            The server that it voted for in that term, and the leader that it knows.
        log : sequence of int or Entry
            The terms of its entries, or the entries.
        commit : int
            Its commit index. The committed entries are applied again.
        snapshot : LogSnapshot
            The snapshot that replaces the beginning of its log; ``log`` then begins at the index after it. Without
            ``log``, later entries stay if the log contains the last entry of the snapshot, as in InstallSnapshot.

        Raises
        ------
        ParameterError
            If such a state is impossible: terms that decrease, entries with a wrong index, entries with a later term
            than the server's, a commit index beyond the log.

        Examples
        --------
        >>> import distlab as dl
        >>> raft = dl.Raft(3, manual=True)
        >>> raft.set_state("n0", term=8, log=[1, 1, 1, 4, 4, 5, 5, 6, 6, 6]).state("n0")["term"]
        8
        """
        live, disk = self._world.state(self._server(node))
        if live is None:
            raise ParameterError("node", node, "a server that is up")
        server = live["raft"]["server"]
        if voted_for not in (None, ...):
            voted_for = self._server(voted_for)
        edit_disk(disk["raft"], server["config"]["machine"], term, voted_for, log, snapshot)
        fresh = follower(server, disk["raft"], commit, leader)
        if fresh["members"]:
            self._require_majorities(*(("log", log) if snapshot is None else ("snapshot", snapshot)))
        with self._annotating_violations():
            self._world.edit(node, {"raft": {"server": fresh}}, disk)
        if isinstance(server["role"], dict):  # a former leader needs an election timer
            self.disarm(node, {"raft": "heartbeat"})
            self.arm(node, {"raft": "election"}, range_of_server(server["config"], node))
        return self


def _command(command: Any) -> tuple[Any, dict[str, Any] | None]:
    """Return an entry's operation (None for a no-op) and the client session that identifies it."""
    if command == "noop":
        return None, None
    if "register" in command:
        return command, command["register"]["session"]
    if "configure" in command:
        return Membership(**command["configure"]["membership"]), None
    return command["apply"]["op"], command["apply"]["session"]


def _voters(membership: Membership) -> set[str]:
    """Return all voters, including the outgoing ones of a joint configuration."""
    return {*membership.voters, *membership.outgoing}


def _progress(progress: Any) -> Any:
    """Return a follower's progress, with the bytes of a snapshot in transfer replaced by their number."""
    if "snapshot" not in progress:
        return progress
    sent = progress["snapshot"]
    return {"snapshot": {**sent, "data": len(sent["data"])}}


def _membership(server: Mapping[str, Any]) -> Membership:
    """Return the membership configuration that a server uses."""
    config = server["config"]
    applied = config["conf_effective"] == "append" or server["applied"]
    for entry in reversed(server["members"]):
        if applied is True or entry["index"] <= applied:
            return Membership(**entry["membership"])
    return Membership(config["voters"], (), config["learners"])
