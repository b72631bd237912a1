"""Multi-Paxos: a replicated log with a stable leader (Lamport 2001)."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, ClassVar, Self, Unpack

from .. import units
from ..cluster.faults.scenarios import Limit, MutantScenario
from ..cluster.hardware import at_least
from ..cluster.network import Network
from ..cluster.nodes.portrait import LogSummary, NodeSummary
from ..cluster.options import ClusterOptions
from ..errors import ParameterError
from ..units import Duration
from ._limits import allow_recovery, identical, limited_names
from ._words.paxos import WORDS
from .leader import LeaderCluster
from .quorums import Quorums, QuorumSystem, quorum_sizes, quorums_of, sizes_of, system_of
from .raft.options import client_config
from .raft.portrait import TONES, VERBS, words
from .raft.promises import TOLERANCE, cut_off_leader
from .raft.timeouts import ELECTION_TIMEOUT, Backoff, ElectionTimeout, longest_timeout_ns, timing_config
from .store import contents, machine_kind

__all__ = ["Paxos"]

MAX_SERVERS = 2_000
"""The maximum number of servers. A contested election takes up to 2n^2 messages, which must fit into memory."""


def depose_leaders(paxos: Any) -> None:
    """Repeatedly partition the leader from the other servers, but not from its clients, which read and write."""
    paxos.workload(clients=6, rate=200, reads=0.8, keys=2, until="3s")
    for start in (0.5, 1.3, 2.1):
        paxos.at(start).do(cut_off_leader).at(start + 0.6).heal()


_CONTESTED = {
    "nodes": 3,
    "election_timeout": ("25ms", "60ms"),
    "heartbeat": "20ms",
    "network": Network(latency=("0.5ms", "10ms"), loss=0.1),
}
"""Options with which leaders change often, and logs have gaps."""


MUTANTS = (
    "fill_gap_without_prepare",
    "apply_out_of_order",
    "deposed_leader_reads",
    "accept_below_promise",
    "choose_without_quorum",
    "learn_any_ballot",
    "promise_without_snapshot",
    "no_dedup",
)

MUTANT_SCENARIOS = {
    **dict.fromkeys(MUTANTS, MutantScenario(_CONTESTED)),
    "deposed_leader_reads": MutantScenario({"nodes": 3}, begin=depose_leaders, within=()),
    "promise_without_snapshot": MutantScenario({**_CONTESTED, "compaction": 3}),
    "no_dedup": MutantScenario({**_CONTESTED, "machine": "list"}),
}


class Paxos(LeaderCluster):
    """A Multi-Paxos cluster: servers that decide each slot of a log with Paxos, and apply it to a state machine.

    It has the same clients, workloads, roles and plots as :class:`distlab.Raft`. Reads go through the log. The ``term``
    of a server is the round of the ballot that it has promised.

    Parameters
    ----------
    nodes : int or list of str
        The number of servers (at most 2,000), or their names.
    election_timeout : duration, (duration, duration), Distribution, or mapping
        How long a server waits for a leader before it starts phase 1. Each timeout is drawn from this range or
        distribution. A mapping gives them by server, as for :class:`distlab.Raft`.
    machine : {"kv", "counter", "lock", "queue", "list"} or class
        The replicated state machine, as for :class:`distlab.Raft`.
    seed, hardware, network
        As for :class:`distlab.Cluster`.

    Other Parameters
    ----------------
    quorums : (int, int), mapping of str to int, or QuorumSystem, optional
        The acceptors that phase 1 and phase 2 need, in place of majorities: the two sizes, the votes of servers of
        which a majority is needed, or any weights or sets. They are safe exactly if every phase 1 quorum intersects
        every phase 2 quorum. Unsafe ones are allowed, for demonstrations.
    election_backoff : float or list of float, optional
        The factor by which a server's election timeout grows with each failed election, as for :class:`distlab.Raft`.
    leader_waits_for_disk : bool
        Whether a leader's proposals and heartbeats wait until its own writes are durable. A command then takes two
        syncs in a row, and a slow disk deposes the leader. By default it sends in parallel with its writes.
    heartbeat : duration
        The time between a leader's heartbeats; below the shortest election timeout.
    compaction : int or None
        The number of applied slots after which a server replaces them by a snapshot. None keeps the whole log.
    max_entries : int
        The maximum number of slots in one catch-up message, or in one round of retransmissions.
    timeout : duration or (duration, duration)
        How long a client waits for a response before it retries. Further retries back off, with jitter.
    check_invariants : bool or list of str
        Whether to check the invariants after every step: SlotAgreement, ChosenOnQuorum, AppliedInOrder,
        AcceptedAsPromised.
    mutant : str, optional
        A deliberate bug in every server, for mutation testing: one of ``Paxos.mutants``.
    **options
        As for :class:`distlab.Cluster`.

    Raises
    ------
    ParameterError
        If a quorum is larger than the cluster, the heartbeat is not below the election timeout, ...

    Examples
    --------
    >>> import distlab as dl
    >>> paxos = dl.Paxos(nodes=5, seed=1, machine="counter")
    >>> paxos.run_until(paxos.client("ann").add(5))
    True
    >>> op = paxos.crash("leader").client("ann").add(5)
    >>> paxos.run_until(op), op.result
    (True, 10)
    """

    _traits = replace(
        LeaderCluster._traits,
        protocol="paxos",
        machine_parts=("disk",),
        breaking_point=Limit(weaker={"quorums": (1, 1)}, within=("partition",)),
        mutant_scenarios=MUTANT_SCENARIOS,
        can_be_part=True,
        runs_live=True,
        simulated_only=dict.fromkeys(("campaign", "send_heartbeats"), "their timers fire by themselves"),
        verbs={name: verb for name, verb in VERBS.items() if name != "tick"},
        words=WORDS,
        peer_roles=("follower",),
    )
    _term_name = "round"
    _kept = ("_client_config", "_server_config", "_servers")
    tolerance = TOLERANCE
    mutants: ClassVar[tuple[str, ...]] = MUTANTS

    def __init__(
        self,
        nodes: int | Sequence[str] = 5,
        *,
        quorums: Quorums = None,
        election_timeout: ElectionTimeout = ELECTION_TIMEOUT,
        election_backoff: Backoff = None,
        heartbeat: Duration = at_least("50ms"),
        leader_waits_for_disk: bool = False,
        machine: str | type = "kv",
        compaction: int | None = 1_000,
        max_entries: int = 256,
        timeout: Duration | tuple[Duration, Duration] = at_least(("100ms", "200ms")),
        mutant: str | None = None,
        **options: Unpack[ClusterOptions],
    ) -> None:
        self._servers = names = limited_names(nodes, "nodes", MAX_SERVERS)
        system = quorums_of(quorums, names)
        sizes = None if system is None else sizes_of(system)
        phase1, phase2 = quorum_sizes(sizes, len(names))
        pace = self._pace(options, len(names))
        self._server_config = {
            **timing_config(pace, names, election_timeout, heartbeat, election_backoff),
            "servers": names,
            "phase1_quorum": phase1,
            "phase2_quorum": phase2,
            "quorums": system if sizes is None else None,
            "leader_waits_for_disk": units.flag(leader_waits_for_disk, "leader_waits_for_disk"),
            "machine": machine_kind(machine),
            "compaction": None if compaction is None else units.count(compaction, "compaction"),
            "max_entries": units.count(max_entries, "max_entries"),
            "mutant": None if mutant is None else units.choice(mutant, "mutant", self.mutants),
        }
        self._client_config = client_config(names, pace.fit(timeout, 5), read_mode="log", register=False)
        super().__init__(identical(names, self._server_data()), **options)

    def _fit_tolerance(self) -> None:
        allow_recovery(self, 30 * (longest_timeout_ns(self._server_config) + self._client_config["retry"]["max"]))
        self._fit_crashes(quorums_of(self.quorums, self._servers), len(self._servers))

    def _stored_options(self) -> dict[str, Any]:
        quorums = self.quorums  # a new phase 1 quorum must intersect the old phase 2 quorums
        return {"quorums": list(quorums) if isinstance(quorums, tuple) else self._server_config["quorums"]}

    @property
    def quorums(self) -> tuple[int, int] | QuorumSystem:
        """The number of acceptors that phase 1 and phase 2 need, or the quorums if they are weights or sets."""
        if (system := self._server_config.get("quorums")) is not None:
            return system_of(system)
        return self._server_config["phase1_quorum"], self._server_config["phase2_quorum"]

    @property
    def leader(self) -> str | None:
        """The leader, or None if no leader is up. If several servers are leaders, the one with the highest ballot."""
        leaders = [name for name, status in self._running() if status["role"] == "leader"]
        return max(leaders, key=self._ballot_rank, default=None)

    def has_leader(self) -> bool:
        """Return whether there is a leader whose ballot is the highest among the servers that are up."""
        if (leader := self.leader) is None:
            return False
        ballot = self._ballot_rank(leader)
        return all(self._ballot_rank(name) <= ballot for name in self._servers if self.up(name))

    def _ballot_rank(self, node: str) -> tuple[int, int]:
        """Return the round of a server's promised ballot, and the position of its proposer."""
        ballot = self._world.state(node, {"disk": {"paxos": {"promised": True}}})[1]["paxos"]["promised"]
        return ballot["round"], self._world.names.index(ballot["proposer"])

    def campaign(self, node: str) -> Self:
        """Fire a server's election timer now, so that it starts phase 1 with a new ballot."""
        if not self.up(self._server(node)) or self.status(node)["role"] == "leader":
            raise ParameterError("node", node, "a server that is up and is not the leader")
        return self.fire(node, {"paxos": "election"})

    def state(self, node: str) -> dict[str, Any]:
        """Return the state of a node.

        Returns
        -------
        dict
            For a server: its :meth:`status` (with the role ``"down"`` after a crash), ``promised`` (a ballot, which is
            a pair of a round and a proposer, or None), ``accepted`` (the ballot and the command of each slot after the
            snapshot), ``chosen`` (the command of each recent slot that it knows to be chosen) and ``machine`` (the
            contents of the state machine). A no-op is None. For a client: ``state`` and ``disk`` as plain data.

        Examples
        --------
        >>> import distlab as dl
        >>> paxos = dl.Paxos(["a"], machine="counter")
        >>> paxos.run_until(paxos.client("ann").add(5))
        >>> paxos.state("a")["accepted"]
        {1: ((1, 'a'), {'add': {'by': 5}})}
        """
        if node not in self._servers:
            return super().state(node)
        live, disk = self._world.state(node)
        promised, accepted = disk["paxos"]["promised"], disk["paxos"]["accepted"]
        state = self.status(node) | {
            "promised": _ballot(promised),
            "accepted": {slot: (_ballot(it["ballot"]), _operation(it["command"])) for slot, it in accepted.items()},
        }
        if live is None:
            return state | {"role": "down", "chosen": {}, "machine": None}
        server = live["paxos"]["server"]
        chosen = {slot: _operation(it) for slot, it in server["chosen"].items()}
        return state | {"chosen": chosen, "machine": contents(server["replica"]["machine"])}

    def node_summary(self, node: str) -> NodeSummary:
        """Return the data that plots and widgets show for a server (role, ballot, promises and log) or a client."""
        return self._partial_summary(node, slice(None), None)

    def _partial_summary(self, node: str, entries: slice, known: LogSummary | None) -> NodeSummary:
        if node not in self._servers:
            return super().node_summary(node)
        status = self.status(node)
        slots = range(status["snapshot_index"] + 1, status["last_index"] + 1)[entries]
        if known is not None and known.start <= slots.start:
            # An applied slot keeps its command. A new leader may propose the latest ones again, in another round.
            settled = min(known.applied, status["applied"]) - _REPROPOSED
            slots = range(max(slots.start, settled + 1), slots.stop)
        live, disk = self._last_slots(node, slots.start, status["last_index"])
        ballot = disk["paxos"]["promised"]
        server: Any = {"chosen": {}} if live is None else live["paxos"]["server"]
        role = "" if live is None else status["role"]
        promises = server["role"]["candidate"]["promises"] if "candidate" in server.get("role", ()) else None
        return NodeSummary(
            role=role,
            tone=TONES.get(role, ""),
            badge=f"B{ballot['round']}",
            below=f"→ {ballot['proposer']}" if ballot["round"] else "",
            facts={"promised": _ballot(ballot), "leader": status["leader"], "applied": status["applied"]},
            timer="heartbeat" if role == "leader" else "election",
            votes={} if promises is None else {name: name in promises or None for name in self._servers},
            log=_log_portrait(status, disk["paxos"]["accepted"], server["chosen"], slots),
        )

    def _last_slots(self, node: str, start: int, last: int) -> tuple[Any, Any]:
        """Return the parts of a server's state and disk that its portrait needs, with the slots from ``start`` on."""
        count = last - start + 2
        while True:
            end = slice(-count, None)
            parts = {
                "state": {"paxos": {"server": {"role": {"candidate": {"promises": True}}, "chosen": end}}},
                "disk": {"paxos": {"promised": True, "accepted": end}},
            }
            live, disk = self._world.state(node, parts)
            chosen = {} if live is None else live["paxos"]["server"]["chosen"]
            if len(chosen) < count or min(chosen) <= start:
                return live, disk
            count *= 2  # slots after ``last`` are chosen too, and wait for an earlier one


_REPROPOSED = 8
"""The number of applied slots that the player reads again. Earlier ones keep the round in which they were chosen."""


def _log_portrait(
    status: Mapping[str, Any], accepted: Mapping[int, Any], chosen: Mapping[int, Any], slots: range
) -> LogSummary:
    """Return a server's slots, grouped by round. Gaps, and commands learned without accepting them, are in round 0."""
    first, entries = status["snapshot_index"] + 1, []
    for slot in slots:
        proposal = accepted.get(slot, {"ballot": {"round": 0}, "command": "gap"})
        command = chosen.get(slot, proposal["command"])
        entries.append((proposal["ballot"]["round"] if command == proposal["command"] else 0, command))
    applied, kept = max(status["applied"], first - 1), slots.start - first
    return LogSummary(entries, first, committed=applied, applied=applied, unit="round", words=words, kept=kept)


def _ballot(ballot: Mapping[str, Any]) -> tuple[int, str] | None:
    return (ballot["round"], ballot["proposer"]) if ballot["round"] else None


def _operation(command: Any) -> Any:
    return None if command == "noop" else command["apply"]["op"]
