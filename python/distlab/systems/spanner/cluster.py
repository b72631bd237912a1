"""The class ``Spanner``: a cluster of replica groups in several zones."""

from __future__ import annotations

import random
from collections.abc import Container, Mapping, Sequence
from typing import Any, ClassVar, Literal, NamedTuple, Unpack

import numpy as np
from numpy.typing import NDArray

from ... import units
from ..._compat._saved import savable
from ..._core import nanoseconds
from ..._support._rules import Rules, not_with, refused
from ...checkers.history import History
from ...cluster import Cluster, Op, Traits
from ...cluster.faults.scenarios import Limit
from ...cluster.faults.tolerance import CRASHES, DELAYS, LOSSES, Amid, Tolerance
from ...cluster.hardware import Pace, at_least, set_by_network, state, stated, stretched
from ...cluster.network import Network
from ...cluster.options import ClusterOptions
from ...cluster.placement import OTHERS
from ...cluster.replay.journal import journaled
from ...cluster.workload_options import Clients, WorkloadOptions, workload_method, workload_of
from ...cluster.workloads.workload import YCSB, Load
from ...errors import ParameterError, ParameterTypeError
from ...measure.availability import allowance_ns
from ...units import Duration
from .._limits import allow_recovery, positive_span
from ..sizes import (
    KEY_ENTRIES,
    MAX_CLIENTS,
    MAX_ENTRIES,
    check_placement,
    check_width,
    client_names,
    limited_names,
    new_clients,
)
from ..transactions import aborted
from .client import SpannerClient, name_of
from .clocks import masters
from .mutants import MUTANTS, PROVOKED
from .words import WORDS

__all__ = ["HeldLock", "InDoubt", "KeyVersion", "Spanner"]

SKEWED = ("clients", "all", "none")
MAX_SERVERS = 25
"""The default limit on the number of servers in a zone."""

MAX_ZONES = 1_000
"""The maximum number of zones."""

MAX_REPLICAS = 100_000
"""The maximum number of replicas of all groups together."""


@savable
class KeyVersion(NamedTuple):
    """A version of a key: the ``value`` (None for a delete) committed at the timestamp ``stamp``, in seconds."""

    stamp: float
    value: Any


@savable
class HeldLock(NamedTuple):
    """A lock: the transaction that holds it, such as ``"ann.1"``; the key; ``"S"`` (shared) or ``"X"`` (exclusive)."""

    transaction: str
    key: str
    mode: str


@savable
class InDoubt(NamedTuple):
    """A prepared transaction that is waiting for the coordinator's decision.

    Attributes
    ----------
    transaction : str
        Its name, such as ``"ann.1"``.
    group, coordinator : str
        The group in which it is prepared, and the group that coordinates it.
    seconds : float
        The time since it was prepared.
    keys : list of str
        The keys that it keeps locked.
    """

    transaction: str
    group: str
    coordinator: str
    seconds: float
    keys: list[str]


@Rules(
    epsilon=refused(not_with("truetime")),
    skewed=refused(not_with("truetime")),
    between=[set_by_network("places"), not_with(zones=1)],
)
class Spanner(Cluster):
    """A sharded, replicated database with externally consistent transactions, modeled on Google's Spanner.

    Every key belongs to a group, which is replicated by Raft across zones. A transaction uses two-phase locking,
    commits in one group or by two-phase commit across several, and gets a TrueTime timestamp. It is acknowledged only
    when that timestamp has certainly passed (commit wait). So a transaction that begins later gets a larger timestamp,
    and snapshot reads need no locks.

    Parameters
    ----------
    groups : int or list of str
        The number of groups (``g0, g1, ...``), or their names.
    replicas : int
        The number of replicas of each group. They are in different zones if there are enough.
    zones : int or list of str, optional
        The names of the zones, or their number. By default there is one zone per replica. The servers of a zone ``us``
        are called ``us.0, us.1, ...``.
    epsilon : duration, optional
        The error bound of every clock: by default 4 ms.
    between : duration
        The additional latency between zones.
    client_zones : mapping of str to str, or "spread", optional
        The zone of each client, with ``"*"`` for all others: ``{"ann": "eu", "*": "us"}``. With ``"spread"``, the i-th
        client that is created is in the zone of the i-th server. That is the default without a delay ``between`` zones,
        so that snapshot reads use all replicas. With one, clients are in ``home``, or else in the first zone. A
        ``network`` of your own keeps its ``places``, which then decide the default.
    seed, hardware
        As for :class:`distlab.Cluster`.

    Other Parameters
    ----------------
    nodes : int, optional
        The number of servers, spread evenly over the zones. By default each replica has its own server, up to 25
        servers per zone.
    home : str, optional
        The zone of all initial leaders. By default they are spread evenly over the zones.
    servers : int, optional
        An alternative to ``nodes``: the number of servers in each zone.
    truetime : mapping, optional
        An alternative to ``epsilon``: time masters in every zone, with the options ``gps, atomic, poll, timeout,
        tolerance_ppm, atomic_tolerance_ppm, epsilon`` of :class:`distlab.TrueTime`. They have names such as
        ``us.gps0``. A node polls the masters of its own zone, and a smaller number from other zones.
    skewed : {"clients", "all", "none"}, optional
        The nodes whose clocks start with a random offset of at most ``epsilon``. By default the clients.
    placement : mapping of str to str, optional
        The group of each range of keys: ``{"A": "g0", "M": "g1"}`` puts keys from A on into g0 and those from M on
        into g1. Keys before the first range belong to no group. By default keys are placed by a hash.
    lease : duration
        The duration of a leader lease, which each round of heartbeats renews. No new leader can be elected until the
        old leader's lease expires.
    heartbeat : duration, optional
        The interval between a leader's heartbeats. By default 50 ms, or more on a slow network or machine, but at most
        a quarter of the lease.
    timeout : duration or (duration, duration)
        How long a client waits before it retransmits. The backoff after an abort, and the time until a leader aborts a
        stalled transaction, are proportional to it.
    commit_wait : bool
        Whether commits and reads wait until a timestamp has certainly passed.
    keep : duration
        The time for which overwritten versions are kept for snapshot reads.
    promise : duration, optional
        The interval at which a leader advances the safe time, so that followers can serve snapshot reads even if there
        are no writes. With None, it does so only when a follower requests it.
    tries : int or None
        The maximum number of attempts for each transaction. With None, a client retries until it commits.
    check_invariants : bool or list of str
        Whether to check the invariants after every step: StampsRise, ExternalConsistency, ReadsStand, PreparedLocked,
        DecidedOnce, and those of :class:`distlab.Raft` for each group.
    mutant : str, optional
        A deliberate bug, for mutation tests: one of ``Spanner.mutants``.
    **options
        As for :class:`distlab.Cluster`.

    Raises
    ------
    ParameterError
        If there are no groups, a range is assigned to an unknown group, a zone has too few servers for the replicas of
        one group, or ``epsilon`` or ``skewed`` is combined with ``truetime``. Also if there are more than 1,000 zones,
        more than 100,000 replicas in total, or so many servers that their configurations would not fit into memory.

    Notes
    -----
    With a message delay d, a disk sync time f and equal clocks, a commit takes ``2 d + max(2 d + f, 2 epsilon)`` in one
    group. Across any number of groups it takes ``2 d + max(5 d + 2 f, 2 epsilon)``, unless they share disks.

    Examples
    --------
    >>> import distlab as dl
    >>> bank = dl.Spanner(groups=2, zones=["us", "eu", "asia"], placement={"A": "g0", "B": "g1"}, seed=1)
    >>> ann, bob = bank.client("ann"), bank.client("bob")
    >>> pay = ann.transaction([("put", "A", 2), ("put", "B", 5)])
    >>> bank.run_until(pay), pay.status, pay.groups
    (True, 'ok', ['g0', 'g1'])
    >>> txn = ann.begin()
    >>> a, b = txn.get("A"), txn.get("B")
    >>> txn.put("A", a + 1), txn.put("B", b * (a + 1)), txn.commit().status
    (None, None, 'ok')
    >>> seen, before = bob.read(["A", "B"]), bob.read(["A", "B"], at=pay.stamp)
    >>> bank.run_for("1s")
    >>> seen.result, before.result
    ([3, 15], [2, 5])
    >>> bank.history.check("strict-serializable").ok
    True
    """

    _traits = Traits(
        protocol="spanner",
        hardware="lan",
        machine_parts=("disk", "torn writes", "checksums", "clock"),
        breaking_point=Limit(("clock_jump",)),
        mutant_scenarios=PROVOKED,
        can_be_part=True,
        words=WORDS,
        peer_roles=("follower",),
        rare_names="directory prepared safe_time",
        everyday_names="skew",
    )
    mutants: ClassVar[tuple[str, ...]] = MUTANTS
    tolerance = Tolerance(
        hazards=(*CRASHES, *DELAYS, *LOSSES, "duplicates"),
        heals="60s",
        idle=("prepared", "transactions", "reads"),
        consistent="strict-serializable",
        load={"clients": 4, "rate": 40.0, "keys": 5, "mix": {"read": 0.4, "update": 0.2, "read_modify_write": 0.4}},
        amid={"with transactions prepared": Amid("prepared"), "with reads that wait": Amid("reads")},
    )
    _roles = ("leader",)
    _kept = ("_client_zones", "_clocks", "_config", "_groups", "_has_moves", "_places", "_servers", "_skewed")
    _client_zones: Mapping[str, int] | None = None  # None if the places of the network decide
    _has_moves = False

    def __init__(
        self,
        groups: int | Sequence[str] = 2,
        *,
        nodes: int | None = None,
        replicas: int = 3,
        zones: int | Sequence[str] | None = None,
        home: str | None = None,
        servers: int | None = None,
        epsilon: Duration | None = None,
        truetime: Mapping[str, Any] | None = None,
        skewed: str | None = None,
        placement: Mapping[str, str] | None = None,
        lease: Duration = at_least("10s"),
        heartbeat: Duration | None = None,
        timeout: Duration | tuple[Duration, Duration] = at_least(("50ms", "100ms")),
        commit_wait: bool = True,
        keep: Duration = "1h",
        promise: Duration | None = "8s",
        between: Duration = 0.0,
        client_zones: Mapping[str, str] | Literal["spread"] | None = None,
        tries: int | None = None,
        mutant: str | None = None,
        **options: Unpack[ClusterOptions],
    ) -> None:
        self._groups = limited_names(groups, "groups", "g", MAX_CLIENTS)
        copies = units.count(replicas, "replicas", most=1_000)
        places = limited_names(copies if zones is None else zones, "zones", "z", MAX_ZONES)
        first = None if home is None else places.index(units.exact_choice(home, "home", places))
        layout, by_zone = _layout(len(self._groups), copies, places, nodes, servers, first)
        self._servers = [name for names in by_zone.values() for name in names]
        self._config: dict[str, Any] = {
            "groups": layout,
            "ranges": self._ranges(placement),
            "zones": [(name, at) for at, names in enumerate(by_zone.values()) for name in names],
            "commit_wait": units.flag(commit_wait, "commit_wait"),
            "keep": units.positive(keep, "keep"),
            "promise": None if promise is None else units.positive(promise, "promise"),
            "attempts": None if tries is None else units.count(tries, "tries", most=2**32 - 1),
            "mutant": None if mutant is None else units.choice(mutant, "mutant", self.mutants),
        }
        bound = nanoseconds("4ms" if epsilon is None else epsilon, "epsilon")
        others: dict[str, Any] = {}
        self._clocks = [{"bounded": bound} for _ in places]
        if truetime is not None:
            others, self._clocks = masters(truetime, places)
        self._skewed = units.choice(_skewed(skewed, truetime), "skewed", SKEWED)
        self._places = [at for _, at in self._config["zones"]]
        self._places += [at for at, zone in enumerate(places) for it in others if it.rpartition(".")[0] == zone]
        delay = units.seconds(nanoseconds(between, "between"))
        sites: Any = self._places
        has_places = stated(options, "network", Network()).places is not None
        is_spread = isinstance(client_zones, str) and units.choice(client_zones, "client_zones", ("spread",))
        if not is_spread and (client_zones is not None or (delay > 0 and not has_places)):
            sites = dict(zip([*self._servers, *others], self._places, strict=True))
            self._client_zones = {OTHERS: first or 0} | _zones_of_clients(client_zones, places, sites)
            sites |= self._client_zones
        if delay > 0 and not has_places:
            delays = [[0.0 if a == b else delay for b in places] for a in places]
            state(options, Network(places=sites, between=delays))
        self._config |= _timers(self._pace(options, copies), lease, heartbeat, timeout)
        states = {
            name: {"spanner": {"server": {"config": self._config, "clock": self._clocks[at]}}}
            for name, at in self._config["zones"]
        }
        super().__init__({**states, **others}, **options)
        if named := [name for name in self._client_zones or () if name != OTHERS]:
            self._add_clients(named)  # the network expects them at the next indexes

    def _fit_tolerance(self) -> None:
        # An election takes a whole lease, and one lost message can make it fail.
        allow_recovery(self, self._config["lease"] * (30 if self._has_lossy_network() else 6))

    def _ranges(self, placement: Mapping[str, str] | None) -> dict[str, int]:
        if placement is not None and not isinstance(placement, Mapping):
            raise ParameterTypeError("placement", placement, "a mapping of keys, where ranges begin, to groups")
        check_placement(placement or {}, len(self._servers))
        found, numbers = {}, {group: number for number, group in enumerate(self._groups)}
        for key, group in (placement or {}).items():
            units.text(key, "placement", "names of keys, where ranges begin")
            if not isinstance(group, str) or group not in numbers:
                raise ParameterError(f"placement[{key!r}]", group, "one of " + ", ".join(self._groups))
            found[key] = numbers[group]
        return found

    def _join(self, nodes: Mapping[str, Any]) -> None:
        """Add nodes, and skew their hardware clocks before they start."""
        self._world.spawn(dict(nodes))
        self._admit(nodes)
        bound = self._clocks[0].get("bounded", 0)
        servers = set(self._servers)
        for name in nodes:
            if self._skewed == "all" or (self._skewed == "clients" and name not in servers):
                ahead = random.Random(f"clock {self.seed} {name}").randint(-bound, bound)
                self._world.apply({"clock_jump": {"node": name, "by": ahead}})
        with self._annotating_violations():
            self._world.start_nodes()

    # -- nodes ----------------------------------------------------------------------------------------

    @property
    def nodes(self) -> list[str]:
        """The names of the servers."""
        return list(self._servers)

    @property
    def clients(self) -> list[str]:
        """The names of the clients."""
        others = set(self._servers)
        return [name for name in self._world.names if name not in others and "kind" not in self.status(name)]

    @property
    def zones(self) -> dict[str, list[str]]:
        """The servers of each zone.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.Spanner(groups=2, zones=["us", "eu", "asia"]).zones["eu"]
        ['eu.0', 'eu.1']
        """
        found: dict[str, list[str]] = {}
        for name in self._servers:
            found.setdefault(name.rpartition(".")[0], []).append(name)
        return found

    @property
    def groups(self) -> list[str]:
        """The names of the groups."""
        return list(self._groups)

    def _group(self, name: Any, parameter: str = "group") -> int:
        """Validate the name of a group, and return its index."""
        if not isinstance(name, str) or name not in self._groups:
            raise ParameterError(parameter, name, "one of " + ", ".join(self._groups))
        return self._groups.index(name)

    def _check_key(self, key: Any, parameter: str) -> None:
        """Raise an error if ``key`` belongs to no group."""
        text = units.text(key, parameter, "the name of a key")
        ranges = self._config["ranges"]
        if ranges and text < min(ranges):
            raise ParameterError(parameter, key, f"a key that belongs to a group: from {min(ranges)!r} on")

    def replicas(self, group: str) -> list[str]:
        """Return the servers that have a replica of a group."""
        return list(self._config["groups"][self._group(group)])

    def _leaders(self) -> dict[int, tuple[int, str]]:
        """Return the term and the name of each group's serving leader, preferring the highest term."""
        found: dict[int, tuple[int, str]] = {}
        for name in self._servers:
            if self.up(name):
                for group, term in self.status(name)["leads"]:
                    found[group] = max(found.get(group, (0, "")), (term, name))
        return found

    def leader(self, group: str) -> str | None:
        """Return the server that leads a group and is ready to serve; None if there is none.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.Spanner(zones=["us", "eu", "asia"], seed=1).run_for("1s").leader("g0")
        'us.0'
        """
        _, name = self._leaders().get(self._group(group), (0, None))
        return name

    def client(self, name: str) -> SpannerClient:
        """Return the client with this name. The first call with a name adds it to the cluster.

        Its zone follows from ``client_zones``, and ``client.zone`` tells it.
        """
        if not self._world.has_node(units.name(name, "name", "the name of a client")):
            self._add_client(name)
        elif name in self._servers or "kind" in self.status(name):
            raise ParameterError("name", name, "a name that is not a server's")
        return SpannerClient(self, name)

    @journaled
    def _add_client(self, name: str) -> None:
        self._add_clients([name])

    def _add_clients(self, names: Sequence[str]) -> None:
        """Add clients that do not exist yet."""
        known = self._leaders()
        leaders = [known.get(group, (0, None)) for group in range(len(self._groups))]
        shared = {"config": self._config, "leaders": [{"node": node, "term": term} for term, node in leaders]}
        nodes = {}
        for index, name in enumerate(names, self._world.node_count):
            zone = self._zone_of(name, index)
            nodes[name] = {"spanner": {"client": {**shared, "clock": self._clocks[zone], "zone": zone}}}
        self._join(nodes)

    def _zone_of(self, client: str, index: int) -> int:
        """Return the number of the zone of a client, which is the node with this index."""
        if self._client_zones is not None:
            return self._client_zones.get(client, self._client_zones[OTHERS])
        if (region := self._site_of(client)) is not None:
            for server, zone in self._config["zones"]:
                if self._site_of(server) == region:
                    return int(zone)
        return int(self._places[index % len(self._places)])  # as in a network whose places are a list

    def _latest_at(self, node: str) -> int:
        """Return ``TT.now().latest`` at a node, in nanoseconds."""
        at = self._world.names.index(node)
        seen = self._world.clocks()
        return int(seen["time_ns"][at]) + max(int(seen["within_ns"][at]), 0)

    # -- replica state --------------------------------------------------------------------------------

    def _inspect(self, group: str, key: str | None = None, node: str | None = None) -> dict[str, Any]:
        """Return a replica's state: that of ``node``, or else the leader's, or else the most up-to-date replica's."""
        number = self._group(group)
        if node is None:
            node = self.leader(group)
        elif node not in self._config["groups"][number]:
            raise ParameterError("node", node, "one of " + ", ".join(self._config["groups"][number]))
        elif not self.up(node):
            raise ParameterError("node", node, "a server that is up")
        up = [it for it in self._config["groups"][number] if self.up(it)] if node is None else [node]
        if not up:
            raise ParameterError("group", group, "a group with a replica that is up")
        copy = self.fork()  # a call would change the run
        copy.watch(False)  # a cluster with a violated invariant would not run
        found = [copy._call_immediately(name, {"look": {"group": number, "key": key}})["looked"] for name in up]
        best: dict[str, Any] = max(found, key=lambda it: it["safe"])
        return best

    def _call_immediately(self, node: str, call: Any) -> Any:
        """Make a call that bypasses the server's queue, even if it is paused or busy. Use it only on a fork."""
        world = self.resume(node)._world
        number = world.call(node, {"spanner": call})
        while (reply := world.op(number)["reply"]) is None:
            world.deliver(
                max(it["id"] for it in world.pending(False))
            )  # deliver the call, then the event that serves it
        return reply["spanner"]

    def locks(self, group: str) -> list[HeldLock]:
        """Return the locks that the leader of a group has granted. A group without a leader has none.

        Examples
        --------
        >>> import distlab as dl
        >>> bank = dl.Spanner(groups=1, seed=1).run_for("1s")
        >>> txn = bank.client("ann").begin()
        >>> txn.get("x"), bank.locks("g0")
        (None, [HeldLock(transaction='ann.1', key='x', mode='S')])
        """
        if self.leader(group) is None:
            return []
        letters = {"shared": "S", "exclusive": "X"}
        return [HeldLock(name_of(txn), key, letters[mode]) for txn, key, mode in self._inspect(group)["locks"]]

    def versions(self, key: str) -> list[KeyVersion]:
        """Return the versions of a key that are kept, the oldest first.

        Examples
        --------
        >>> import distlab as dl
        >>> bank = dl.Spanner(seed=1)
        >>> for value in (1, 2):
        ...     bank.run_until(bank.client("ann").transaction([("put", "x", value)]))
        >>> [version.value for version in bank.versions("x")]
        [1, 2]
        """
        self._check_key(key, "key")
        found = self._inspect(self.group_of(key), key)["versions"]
        return [KeyVersion(units.seconds(it["stamp"]), it["value"]) for it in found]

    @property
    def directory(self) -> dict[str, str]:
        """The group of each key range, by the range's first key. Clients cache this map and update it after moves.

        Without ``placement`` there are no ranges.

        Examples
        --------
        >>> import distlab as dl
        >>> bank = dl.Spanner(placement={"A": "g0", "M": "g1"}, seed=1).run_for("1s")
        >>> bank.run_until(bank.split("G"))
        >>> bank.run_until(bank.move("G", to="g1"))
        >>> bank.directory
        {'A': 'g0', 'G': 'g1', 'M': 'g1'}
        """
        moves = self._moves()
        edges = {*self._config["ranges"], *(it["first"] for it in moves), *(it["end"] for it in moves)} - {None}
        return {key: self._groups[self._owner_of(key, moves)] for key in sorted(edges)}

    def _moves(self) -> list[Any]:
        """Return all moves and splits of key ranges, oldest first."""
        found: dict[tuple[int, int], Any] = {}
        for group in self._groups if self._has_moves else ():
            if any(map(self.up, self.replicas(group))):
                found.update(((it["stamp"], it["from"]), it) for it in self._inspect(group)["moves"])
        return [found[it] for it in sorted(found)]

    def _owner_of(self, key: str, moves: Sequence[Any]) -> int:
        """Return the index of the group that owns a key after ``moves``."""
        for it in reversed(moves):
            if it["first"] <= key and (it["end"] is None or key < it["end"]):
                return int(it["to"])
        ranges = self._config["ranges"]
        return int(ranges[max(it for it in ranges if it <= key)])

    def split(self, at: str) -> Op:
        """Split a key range in two. The second part begins with the key ``at``, and can be moved separately."""
        return self._give(at, "at", None)

    def move(self, key: str, to: str) -> Op:
        """Move the key range that contains ``key`` to another group, with all its versions.

        Transactions that hold locks in the range are aborted and retried, except that the move waits for prepared ones.
        The old group redirects clients to the new one.

        Parameters
        ----------
        key : str
            Any key of the range; :attr:`directory` lists them.
        to : str
            The destination group.

        Returns
        -------
        Op
            Completes when the destination has the range. If it fails because of a leader change, the next leader may
            still finish the move.
        """
        return self._give(key, "key", to)

    @journaled
    def _give(self, key: str, parameter: str, to: str | None) -> Op:
        self._check_key(key, parameter)
        if not self._config["ranges"]:
            raise ParameterError("placement", None, "ranges of keys: without them, keys are placed by a hash")
        group = self.group_of(key)
        if to is not None and self._group(to, "to") == self._group(group):
            raise ParameterError("to", to, "a group other than the key's current group")
        leader = self.leader(group)
        if leader is None:
            raise ParameterError(parameter, key, f"a key of a group with a leader: {group} has none")
        self._has_moves = True
        request = {"group": self._group(group), "key": key, "to": self._group(group if to is None else to)}
        return self.call(leader, {"spanner": {"move": request}})

    def group_of(self, key: str) -> str:
        """Return the group that a key belongs to."""
        self._check_key(key, "key")
        if self._config["ranges"]:
            return self._groups[self._owner_of(key, self._moves())]
        mixed = 0x811C9DC5
        for byte in key.encode():
            mixed = (mixed ^ byte) * 0x01000193 & 0xFFFFFFFF
        return self._groups[mixed % len(self._groups)]

    def safe_time(self, group: str, node: str | None = None) -> float:
        """Return a replica's safe time in seconds: the latest timestamp at which it can serve reads locally.

        Parameters
        ----------
        group : str
            The group.
        node : str, optional
            The server; by default the leader.

        Examples
        --------
        >>> import distlab as dl
        >>> bank = dl.Spanner(seed=1).run_for("20s")     # the leader advances it even without writes
        >>> bank.now - bank.safe_time("g0") < 8.1
        True
        """
        return units.seconds(self._inspect(group, node=node)["safe"])

    def prepared(self) -> list[InDoubt]:
        """Return the prepared transactions. Each holds locks and holds back the safe time until it is decided.

        Examples
        --------
        The coordinator crashes before it has decided:

        >>> import distlab as dl
        >>> bank = dl.Spanner(placement={"A": "g0", "B": "g1"}, network=dl.Network(latency="1ms"), seed=1).run_for("1s")
        >>> pay = bank.client("ann").transaction([("put", "A", 2), ("put", "B", 5)])
        >>> doubt = bank.run_for("3.5ms").crash(bank.leader("g1")).run_for("2s").prepared()[0]
        >>> doubt.transaction, doubt.group, doubt.coordinator, round(doubt.seconds), doubt.keys
        ('ann.1', 'g0', 'g1', 2, ['A'])
        """
        found = []
        for group in self._groups:
            if any(map(self.up, self.replicas(group))):
                for it in self._inspect(group)["prepared"]:
                    seconds, coordinator = units.seconds(it["since"]), self._groups[it["coordinator"]]
                    keys = list(dict.fromkeys(it["keys"]))  # some are both read and written
                    found.append(InDoubt(name_of(it["txn"]), group, coordinator, seconds, keys))
        return found

    @journaled
    def transfer_leadership(self, group: str, to: str) -> Op:
        """Transfer the leadership of a group to another replica, once the leader's last timestamp has passed.

        Examples
        --------
        >>> import distlab as dl
        >>> bank = dl.Spanner(zones=["us", "eu", "asia"], seed=1).run_for("1s")
        >>> bank.leader("g0"), bank.replicas("g0")
        ('us.0', ['us.0', 'eu.0', 'asia.0'])
        >>> bank.transfer_leadership("g0", to="eu.0")
        >>> bank.run_for("1s").leader("g0")
        'eu.0'
        """
        if to not in self.replicas(group):
            raise ParameterError("to", to, "one of " + ", ".join(self.replicas(group)))
        leader = self.leader(group)
        if leader is None:
            raise ParameterError("group", group, "a group with a leader")
        return self.call(leader, {"spanner": {"hand_over": {"group": self._group(group), "to": to}}})

    # -- results --------------------------------------------------------------------------------------

    @property
    def history(self) -> History:
        """The history of all transactions and reads.

        Each snapshot read has its own process (``ann.past1``). The whole history is serializable.
        ``strict-serializable`` also requires real-time order, and is therefore checked without the snapshot reads.
        """
        raw = self._raw_history()
        return self._with_run(self._transactions(raw, np.arange(len(raw["kind"])) >= self._asked_before))

    def _load_history(self, load: int) -> History:
        raw = self._raw_history()
        return self._alone(self._transactions(raw, raw["load"] == load), raw, load)

    def _transactions(self, records: Mapping[str, Any], among: NDArray[np.bool_]) -> History:
        """Return the history of some operations, with their timestamps and with a process for each snapshot read."""
        raw = dict(records)
        kinds, names = list(raw["kinds"]), list(raw["nodes"])
        of_kind = np.array([kind in ("txn", "snapshot") for kind in kinds], dtype=bool)
        is_past = np.array([kind == "snapshot" for kind in kinds], dtype=bool)
        chosen = of_kind[raw["kind"]] if len(raw["kind"]) else np.zeros(0, dtype=bool)
        chosen &= among
        past = np.flatnonzero(chosen & is_past[raw["kind"]]) if len(raw["kind"]) else np.zeros(0, dtype=int)
        nodes, counts = raw["node"].copy(), dict.fromkeys(names, 0)
        for row in past.tolist():
            name = names[nodes[row]]
            counts[name] += 1
            nodes[row] = len(names)
            names.append(f"{name}.past{counts[name]}")
        raw.update(kinds=["txn" if kind == "snapshot" else kind for kind in kinds], nodes=names, node=nodes)
        history = History._of(raw, chosen)
        history._past = is_past[raw["kind"]][chosen] if len(past) else None
        history._stamps = raw["stamp"][chosen]
        return history

    def _consistency_model(self) -> str | None:
        return self.tolerance.consistent if self._config["commit_wait"] else "serializable"

    def aborts(self) -> dict[str, int]:
        """Count the aborted attempts, by ``reason``."""
        return aborted(self.metrics["notes"])

    def _allowance_ns(self, clients: int) -> float:
        return allowance_ns(2 * self._clocks[0].get("bounded", 0))  # the commit wait

    @workload_method(width=2)
    def workload(self, clients: Clients = 1, **options: Unpack[WorkloadOptions]) -> Load:  # type: ignore[override]
        """Start a workload. Reads need no locks; everything else is a read-write transaction.

        Parameters
        ----------
        clients : int or list of str
            The number of clients (``c0, c1, ...``), or their names.
        **options
            As for :class:`distlab.Workload`.
        mix : str or mapping, optional
            ``"bank"`` (90 % transfers between keys, 10 % reads), or as for :class:`distlab.Workload`.

        Examples
        --------
        >>> import distlab as dl
        >>> bank = dl.Spanner(seed=2)
        >>> load = bank.workload(clients=4, mix="bank", keys=10, limit=200)
        >>> bank.run_for("60s")
        >>> load.counts()["ok"], bank.history.check("strict-serializable").ok
        (200, True)
        """
        check_width(options["width"])
        entries = _entries(len(self._groups), len(self._config["groups"][0]), len(self._servers))
        names = client_names(clients, entries + KEY_ENTRIES * len(self._config["ranges"]))
        servers = self._world.names[: len(self._places)]  # servers and time masters come first
        if new := new_clients(names, servers, self._world):
            self._add_clients(new)
        earlier = self._world.op_count()
        if isinstance(mix := options["mix"], str) and units.choice(mix, "mix", ("bank", *YCSB)) == "bank":
            mix = {"transfer": 0.9, "read": 0.1}
        return self.load(workload_of(self, names, options, mix=mix, first_value=earlier + 1))

    def __repr__(self) -> str:
        wait = "" if self._config["commit_wait"] else ", no commit wait"
        return f"{super().__repr__()[:-1]}, {len(self._groups)} groups{wait}>"


def _zones_of_clients(given: object, zones: Sequence[str], servers: Container[str]) -> dict[str, int]:
    """Validate ``client_zones``, and return the number of the zone for each of its keys."""
    if given is None:
        return {}
    if not isinstance(given, Mapping):
        raise ParameterTypeError("client_zones", given, "a mapping of clients to zones, such as {'*': 'us'}")
    found = {}
    for name, zone in given.items():
        if units.text(name, "client_zones", "names of clients, or '*'") in servers:
            raise ParameterError("client_zones", name, "a name that is not a server's")
        found[name] = zones.index(units.exact_choice(zone, f"client_zones[{name!r}]", zones))
    return found


def _entries(groups: int, replicas: int, servers: int) -> int:
    """Return the memory that one node's configuration needs, in units of one entry in a list of nodes."""
    return groups * (replicas + 8) + 4 * servers


def _layout(
    groups: int, replicas: int, zones: Sequence[str], nodes: int | None, servers: int | None, home: int | None
) -> tuple[list[list[str]], dict[str, list[str]]]:
    """Return the servers of each group, and of each zone."""
    per_zone = -(-replicas // len(zones))  # the most replicas that one group has in a zone
    if nodes is None:
        most = max(min(groups * per_zone, MAX_SERVERS), per_zone)
        parameter, count = "servers", most if servers is None else units.count(servers, "servers", most=100_000)
        total, least = count * len(zones), per_zone
    elif servers is None:
        parameter, count = "nodes", units.count(nodes, "nodes")
        total, least = count, per_zone * len(zones)
    else:
        raise ParameterTypeError("servers", servers, "None when nodes is given, which counts the servers of all zones")
    if count < least:
        allowed = f"at least {least}: each of {len(zones)} zones has up to {per_zone} of the replicas of a group"
        raise ParameterError(parameter, count, allowed)
    if groups * replicas > (limit := min(MAX_REPLICAS, MAX_ENTRIES // (100 * replicas))):
        raise ParameterError("groups", groups, f"at most {limit // replicas:,}, with {replicas:,} replicas each")
    if total * _entries(groups, replicas, total) > MAX_ENTRIES:
        allowed = f"fewer servers or groups: each of {total:,} servers has a list of all servers and replicas"
        raise ParameterError(parameter, count, allowed)
    each, more = divmod(total, len(zones))
    by_zone = {zone: [f"{zone}.{i}" for i in range(each + (at < more))] for at, zone in enumerate(zones)}

    def place(group: int, replica: int) -> str:
        own = by_zone[zones[((group if home is None else home) + replica) % len(zones)]]
        return own[(group * per_zone + replica // len(zones)) % len(own)]

    return [[place(group, replica) for replica in range(replicas)] for group in range(groups)], by_zone


def _skewed(given: str | None, truetime: Mapping[str, Any] | None) -> str:
    return given if given is not None else "clients" if truetime is None else "none"


def _timers(
    pace: Pace, lease: Duration, heartbeat: Duration | None, timeout: Duration | tuple[Duration, Duration]
) -> dict[str, Any]:
    """Validate the lease, the heartbeat interval and the timeout, and return all timers as data for the simulator."""
    term, usual = units.positive(pace.fit(lease, 20), "lease"), units.positive(pace.fit(at_least("50ms"), 2), "time")
    if term < 2:
        raise ParameterError("lease", lease, "2 ns or more, so that the heartbeat interval can be shorter")
    beat = min(usual, term // 4 or 1) if heartbeat is None else units.positive(heartbeat, "heartbeat")
    if beat >= term:
        raise ParameterError("heartbeat", heartbeat, f"less than the lease, which is {units.seconds(term):g} s")
    retry = positive_span(pace.fit(timeout, 5), "timeout")
    factor = retry["min"] / units.positive("50ms", "time")
    sweep = units.span(stretched(at_least(("50ms", "80ms")), factor), "timeout")
    backoff = units.span(stretched(at_least(("1ms", "10ms")), factor), "timeout")
    return {"lease": term, "heartbeat": beat, "retry": retry, "sweep": sweep, "backoff": backoff}
