"""The class ``Gfs``: a cluster of a master, chunkservers and clients."""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cache
from typing import Any, ClassVar, Literal, Unpack, cast

from ... import units
from ..._core import Content, nanoseconds
from ..._support._rules import Rules, harmless
from ...checkers._trace_gaps import Gap
from ...checkers.history import History
from ...cluster import Cluster, Traits
from ...cluster.faults.machine_use import NO_CHECKSUMS, NO_TORN_WRITES, Uses
from ...cluster.faults.scenarios import Limit, MutantScenario
from ...cluster.faults.tolerance import CRASHES, DELAYS, LOSSES, Tolerance
from ...cluster.hardware import Pace, at_least, is_default
from ...cluster.network import Disk, Network
from ...cluster.options import ClusterOptions
from ...cluster.replay.journal import journaled
from ...cluster.workload_options import Clients, WorkloadOptions, workload_method, workload_of
from ...cluster.workloads.workload import Load, Workload
from ...errors import ParameterError, ParameterTypeError, UnknownNode
from ...exploring.exploration import Exploration
from ...units import Bandwidth, Duration, Size
from .chunks import Chunk, Region, regions
from .client import GfsClient, GfsOp, as_content, checked_path
from .stale import stale_reads
from .words import WORDS

__all__ = ["Gfs"]

ADMINISTRATION = ("install", "store", "replicate", "receive", "damage", "promote", "hand_over")
"""Administrative calls to nodes. They are not operations on files, and are left out of the history."""

REQUEST_KINDS = (
    *("lookup", "located", "ask", "told", "read", "data", "push", "pushed"),
    *("commit", "apply", "applied", "done", "full"),
)
"""The kinds of messages that serve client requests."""

MAX_SERVERS = 100_000
"""The maximum number of chunkservers. Shadows times chunkservers is limited to ten times this number."""


MAX_CHUNKS, MAX_REPLICAS = 2_000_000, 5_000_000
"""The maximum numbers of chunks and replicas after files are installed. They take about 1 GB of memory."""

MAX_RECOVERY_NS = 365 * 86_400 * units.SECOND
"""The maximum time that a fault-injection run waits for recovery, in nanoseconds, however long the timeouts are."""

NO_RACK = 2**32 - 1
"""Sentinel rack number for a node that is in no rack."""


class GfsOptions(ClusterOptions, total=False):
    """The options of :class:`distlab.Gfs`, which documents them."""

    chunk_size: Size
    replicas: int
    record_limit: Size | None
    block_size: Size
    lease: Duration
    ack: Literal["all", "eager"]
    racks: int | Mapping[str, str] | None
    shadows: int
    lookups: Literal["any", "master"]
    log: Literal["shipped", "raft"]
    push: Literal["pipeline", "chain", "star"]
    trash: Duration
    cache: Duration
    timeout: Duration
    clones: int | None
    clone_rate: Bandwidth


FAST_OPTIONS: Mapping[str, Any] = {
    "chunk_size": 64,
    "record_limit": 32,
    "block_size": 16,
    "lease": "3s",
    "heartbeat": "0.2s",
    "timeout": "0.1s",
    "cache": "3s",
}
"""Options with tiny chunks and short timeouts, for the scenarios that expose mutants."""


MUTANTS = (
    *("same_version", "late_lease", "any_version", "own_offsets", "as_it_comes"),
    *("snapshot_under_lease", "unchecked_blocks", "answer_first", "former_master"),
)

MUTANT_SCENARIOS = {
    **dict.fromkeys(MUTANTS, MutantScenario(FAST_OPTIONS)),
    "late_lease": MutantScenario(
        {**FAST_OPTIONS, "timeout": "0.6s", "network": Network(latency=("20ms", "60ms"))},
        begin=lambda gfs: _pause_primary(gfs),
        within=(),
    ),
    "any_version": MutantScenario(FAST_OPTIONS, begin=lambda gfs: _overlap_writes(gfs)),
    "as_it_comes": MutantScenario(FAST_OPTIONS, begin=lambda gfs: _overlap_writes(gfs)),
    "snapshot_under_lease": MutantScenario(FAST_OPTIONS, begin=lambda gfs: _overlap_writes(gfs)),
    "unchecked_blocks": MutantScenario(FAST_OPTIONS, begin=lambda gfs: _flip_bits(gfs), within=()),
    "answer_first": MutantScenario(
        {**FAST_OPTIONS, "disk": Disk(sync=("5ms", "20ms"))},
        begin=lambda gfs: _create_during_crashes(gfs),
        within=(),
    ),
    "former_master": MutantScenario(
        {**FAST_OPTIONS, "shadows": 2, "log": "raft"}, begin=lambda gfs: _depose(gfs), within=()
    ),
}


@Rules(lookups=harmless("without shadows="))
class Gfs(Cluster):
    """The Google File System: a master, chunkservers, and clients that read and write large files.

    The nodes are called ``master``, ``c0, c1, ...`` and ``shadow0, ...``.

    Parameters
    ----------
    nodes : int
        The number of chunkservers.
    chunk_size : int or str
        The size of a chunk, in bytes or as text such as ``"1MiB"``.
    replicas : int
        The replication factor: the number of chunkservers that store each chunk.
    seed, hardware
        As for :class:`distlab.Cluster`.

    Other Parameters
    ----------------
    record_limit : int or str, optional
        The maximum size of an appended record in bytes; by default a quarter of a chunk.
    block_size : int or str
        The number of bytes that one checksum covers.
    lease : duration
        The duration of a chunk lease, during which one replica, the primary, orders the writes.
    ack : {"all", "eager"}
        Whether a write is acknowledged once all replicas have it, or once the primary has it. With ``"eager"``,
        acknowledged writes can be lost.
    racks : int or mapping of str to str, optional
        The number of racks, over which the chunkservers are distributed round robin; or the rack of each node by name,
        which may include clients. The replicas of a chunk are spread over at least two racks, and data is forwarded
        along the path that crosses the fewest racks.
    shadows : int
        The number of shadow masters.
    lookups : {"any", "master"}
        The nodes that serve the lookups of reads. ``"any"`` spreads the clients evenly over the master and its shadows,
        which offloads the master. A client then sees its own changes, but may see those of others slightly late. With
        ``"master"``, clients turn to a shadow only if the master does not respond, as the tasks of MapReduce always do.
    log : {"shipped", "raft"}
        The replication of the master's operation log. ``"shipped"``: a change is acknowledged when all shadows have it,
        so changes block while a shadow is down, and failover is manual with :meth:`promote`. ``"raft"``: a change needs
        a majority of the master and its shadows, which elect a new master after ``timeout`` without a message from the
        old one. Message latency must be far below ``timeout``.
    push : {"pipeline", "chain", "star"}
        The path of the data to the replicas: a chain in which each server forwards bytes as they arrive, a chain with
        store-and-forward, or directly from the client to each replica.
    trash : duration
        The time for which a deleted file can be restored.
    cache : duration
        The time for which a client caches the location of a chunk.
    heartbeat : duration
        The heartbeat interval of the chunkservers. A chunkserver that misses 5 heartbeats counts as failed.
    timeout : duration
        The time after which a request is retried. It is extended for large transfers, and further retries back off.
    clones : int, optional
        The maximum number of chunks that are re-replicated (cloned) at once; by default 2 for every 5 chunkservers.
    clone_rate : float or str
        The bandwidth limit of each clone, in bytes per second or as text such as ``"6.25MB/s"``.
    mutant : str, optional
        A deliberate bug, for mutation testing: one of ``Gfs.mutants``.
    **options
        As for :class:`distlab.Cluster`.

    Raises
    ------
    ParameterError
        If there are more replicas than chunkservers, the record limit is above the chunk size, ...

    Examples
    --------
    >>> import distlab as dl
    >>> gfs = dl.Gfs(nodes=5, chunk_size="1MiB", seed=1)
    >>> web = gfs.client("web")
    >>> gfs.run_until(web.create("/log"))
    True
    >>> op = web.append("/log", b"GET /")
    >>> gfs.run_until(op), op.result
    (True, 0)
    >>> chunk = gfs.chunks("/log")[0]
    >>> len(chunk.replicas), chunk.primary in chunk.replicas
    (3, True)
    """

    _traits = Traits(
        protocol="gfs",
        hardware="lan",
        administration=ADMINISTRATION,
        request_kinds=REQUEST_KINDS,
        machine_parts=("disk", "torn writes", "checksums", "disk work", "clock"),
        breaking_point=Limit(("wipe",)),
        mutant_scenarios=MUTANT_SCENARIOS,
        words=WORDS,
        peer_roles=("chunkserver",),
    )
    _within: ClassVar[tuple[str, ...]] = ("gfs",)  # the keys above the GFS data in states, calls and replies
    _prefix: ClassVar[str] = "c"  # the prefix of the chunkservers' names
    _others: ClassVar[tuple[str, ...]] = ()  # nodes other than masters, chunkservers and clients
    # The kinds of calls that take no simulated time.
    _instant: ClassVar[tuple[str, ...]] = ("allocate", "store", "replicate", "receive", "damage", "promote")
    _kept: ClassVar[tuple[str, ...]] = ("_config", "_racks", "_recorded_so_far", "_servers", "_uses_shadows")
    _recorded_so_far = 0
    _uses_shadows: bool  # whether clients send the lookups of reads to shadows too
    mutants: ClassVar[tuple[str, ...]] = MUTANTS
    tolerance = Tolerance(
        hazards=(*CRASHES, *DELAYS, *LOSSES, "duplicates"),
        heals="200s",
        idle=("lacking", "outstanding"),
        load={"clients": 3, "rate": 20.0},
    )

    def __init__(
        self,
        nodes: int = 5,
        *,
        chunk_size: Size = "64MiB",
        replicas: int = 3,
        record_limit: Size | None = None,
        block_size: Size = "64KiB",
        lease: Duration = at_least("60s"),
        ack: Literal["all", "eager"] = "all",
        racks: int | Mapping[str, str] | None = None,
        shadows: int = 0,
        lookups: Literal["any", "master"] = "any",
        log: Literal["shipped", "raft"] = "shipped",
        push: Literal["pipeline", "chain", "star"] = "pipeline",
        trash: Duration = "3d",
        cache: Duration = "60s",
        heartbeat: Duration = at_least("2s"),
        timeout: Duration = at_least("1s"),
        clones: int | None = None,
        clone_rate: Bandwidth = "6.25MB",
        mutant: str | None = None,
        **options: Unpack[ClusterOptions],
    ) -> None:
        count = units.count(nodes, "nodes", most=MAX_SERVERS)
        copies = units.count(replicas, "replicas", most=2**31)
        if copies > count:
            raise ParameterError("replicas", replicas, f"at most the number of chunkservers ({count})")
        size = units.size(chunk_size, "chunk_size")
        limit = max(size // 4, 1) if record_limit is None else units.size(record_limit, "record_limit")
        if limit > size:
            raise ParameterError("record_limit", record_limit, f"at most the chunk size ({size} bytes)")
        others = units.count(shadows, "shadows", least=0, most=min(1_000, 10 * MAX_SERVERS // count))
        masters = ["master", *(f"shadow{i}" for i in range(others))]
        self._servers = servers = [f"{self._prefix}{i}" for i in range(count)]
        self._racks = _racks(racks, servers)
        self._uses_shadows = units.choice(lookups, "lookups", ("master", "any")) == "any" and len(masters) > 1
        self._config: dict[str, Any] = {
            "masters": masters,
            "chunk_size": size,
            "record_limit": limit,
            "block_size": units.size(block_size, "block_size"),
            "replicas": copies,
            "ack": units.choice(ack, "ack", ("all", "eager")),
            "push": units.choice(push, "push", ("pipeline", "chain", "star")),
            "cache": nanoseconds(cache, "cache"),
            "trash": nanoseconds(trash, "trash"),
            "clones": max(count * 2 // 5, 1) if clones is None else units.count(clones, "clones", most=2**31),
            "clone_rate": int(units.bandwidth(clone_rate, "clone_rate")),
            "log": units.choice(log, "log", ("shipped", "raft")),
            "mutant": None if mutant is None else units.choice(mutant, "mutant", self.mutants),
        }
        self._config |= self._timers(options, lease, heartbeat, timeout)
        places = [{"node": name, "rack": self._rack(name)} for name in servers]
        role = {"config": self._config, "servers": places, "shares_lookups": self._uses_shadows}
        master = self._wrapped({"master": role})
        states = dict.fromkeys(masters[:1], master)
        by_rack = {rack: self._server_node(rack) for rack in sorted({self._rack(name) for name in servers})}
        states |= {name: by_rack[self._rack(name)] for name in servers}
        states |= dict.fromkeys(masters[1:], master) | self._other_nodes()
        super().__init__(states, **options)
        self._exempt_from_service(self._instant)

    def _timers(
        self, options: Mapping[str, Any], lease: Duration, heartbeat: Duration, timeout: Duration
    ) -> dict[str, int]:
        """Return the lease, the heartbeat interval and the timeout as data for the simulator."""
        size, copies = self._config["chunk_size"], self._config["replicas"]
        sent = size * (1 if self._config["push"] == "pipeline" else copies)
        transfer_ns = 2 * self._pace(options, copies, sent).step_ns - 1_000 * size  # clients add 1 us for each byte
        pace = Pace(max(self._pace(options, copies).step_ns, transfer_ns / 12))
        term = units.positive(pace.fit(lease, 120), "lease")
        beat = units.positive(max(pace, self._pace(options, len(self._servers))).fit(heartbeat, 4), "heartbeat")
        if is_default(heartbeat):  # heartbeats renew leases
            beat = min(beat, max(units.positive(heartbeat, "heartbeat"), term // 4))
        return {"lease": term, "beat": beat, "retry": units.positive(pace.fit(timeout, 12), "timeout")}

    def _fit_tolerance(self) -> None:
        if (heals := self._recovery_ns()) > nanoseconds(self.tolerance.heals, "heals"):
            self.tolerance = replace(self.tolerance, heals=units.seconds(min(heals, MAX_RECOVERY_NS)))

    def _configured_use(self, uses: Uses, node: str | None) -> Uses:
        if self._config.get("log") != "raft" or node in self._servers:
            uses = uses._replace(no_torn_writes=NO_TORN_WRITES, no_checksums=NO_CHECKSUMS)
        return uses._replace(has_disk_work=node not in self._config["masters"])

    def _recovery_ns(self) -> int:
        """Return the time that recovery may take: leases expire, servers report, and requests are retried."""
        return int(2 * self._config["lease"] + 20 * self._config["beat"] + 40 * self._config["retry"])

    # -- nodes ----------------------------------------------------------------------------------------

    def _wrapped(self, data: Any) -> Any:
        """Nest a GFS state or call under the keys that this cluster's nodes use."""
        for name in reversed(self._within):
            data = {name: data}
        return data

    def _setup_call(self, call: Any) -> Any:
        """Return a setup call, which takes no simulated time, in the form that this cluster's nodes use."""
        return self._wrapped(call)

    def _unwrapped(self, data: Any) -> Any:
        """Extract the GFS part from a node's state or reply."""
        for name in self._within:
            data = data[name]
        return data

    def _is_client(self, name: str, state: Any) -> bool:
        for variant in self._within:
            state = state.get(variant, {})
        return "client" in state

    def _server_node(self, _rack: int) -> Any:
        """Return the initial state of a chunkserver. All servers of a rack share one object, which is parsed once."""
        return self._wrapped({"server": {"config": self._config}})

    def _other_nodes(self) -> dict[str, Any]:
        """Return the initial states of nodes other than masters, chunkservers and clients."""
        return {}

    def _rack(self, node: str) -> int:
        return self._racks.get(node, NO_RACK)

    @property
    def nodes(self) -> list[str]:
        """The names of the master, the chunkservers and the shadows."""
        return self._world.names[: self._first_client]

    @property
    def _first_client(self) -> int:
        return len(self._servers) + len(self._config["masters"]) + len(self._others)

    @property
    def chunkservers(self) -> list[str]:
        """The names of the chunkservers."""
        return list(self._servers)

    @property
    def clients(self) -> list[str]:
        """The names of the clients."""
        return self._world.names[self._first_client :]

    @property
    def master(self) -> str | None:
        """The name of the current master, which is a former shadow after a failover; None if there is none."""
        leading = [
            (status["epoch"], name)
            for name in self._config["masters"]
            if self.up(name) and (status := self.status(name))["role"] == "master"
        ]
        return max(leading)[1] if leading else None

    def _chunkserver(self, node: Any, parameter: str) -> str:
        if not isinstance(node, str):
            raise ParameterTypeError(parameter, node, "the name of a chunkserver")
        if node not in self._servers:
            raise UnknownNode(node, tuple(self._servers))
        return node

    @journaled
    def client(self, name: str) -> GfsClient:
        """Return the client with this name. The first call with a name adds it to the cluster."""
        units.name(name, "name", "the name of a client")
        self._add_clients([name])
        return GfsClient(self, name)

    def _add_clients(self, names: Sequence[str]) -> None:
        """Add those of these clients that do not exist yet."""
        known = set(filter(self._world.has_node, names))
        if known and (taken := known.intersection([*self._servers, *self._config["masters"], *self._others])):
            raise ParameterError("name", min(taken), "a name that no server has")
        if new := {*names}.difference(known):
            added = dict.fromkeys(name for name in names if name in new)
            state = cache(self._client_node)  # equal clients share one object, which is parsed once
            choices = len(self._config["masters"]) if self._uses_shadows else 1
            first = len(self._world.names) - self._first_client if self._uses_shadows else 0
            self._join({name: state(self._rack(name), number % choices) for number, name in enumerate(added, first)})

    def _client_node(self, rack: int, reader: int) -> Any:
        """Return the initial state of a client that may send its lookups to the master or shadow with this index."""
        lookups = {"reader": reader} if self._uses_shadows else {}
        return self._wrapped({"client": {"config": self._config, "rack": rack, **lookups}})

    def _next_record(self) -> int:
        """Return a new, unique record ID."""
        self._recorded_so_far += 1
        return self._recorded_so_far

    # -- inspection -----------------------------------------------------------------------------------

    def _require_master(self) -> str:
        """Return the name of the master. Raise an error if there is none."""
        if (master := self.master) is not None:
            return master
        elected = self._config["log"] == "raft"
        needs_election = (
            "one that has a master: let it run until its shadows have elected one, for which a majority must be up"
        )
        raise ParameterError("gfs", self, needs_election if elected else "one whose master is up")

    def _master_state(self, parts: Mapping[str, Any]) -> Any:
        """Return the selected parts of the master's state."""
        master = self._require_master()
        state, _ = self._world.state(master, {"state": self._wrapped({"master": parts})})
        return self._unwrapped(state)["master"]

    @property
    def files(self) -> list[str]:
        """The paths of all files, in alphabetical order."""
        names = self._master_state({"names": {"names": True}})["names"]["names"]
        return [path for path, it in names.items() if it != "folder"]

    def _handles(self, path: str) -> list[int]:
        """Return the chunk handles of a file."""
        found = self._master_state({"names": {"names": {checked_path(path): True}}})["names"]["names"].get(path)
        if not isinstance(found, Mapping):
            raise ParameterError("path", path, "the path of a file")
        return list(found["file"]["chunks"])

    def chunks(self, path: str) -> list[Chunk]:
        """Return the chunks of a file, in order.

        Examples
        --------
        >>> import distlab as dl
        >>> gfs = dl.Gfs(4, chunk_size=100, replicas=2)
        >>> gfs.install({"/in": bytes(250)}).chunks("/in")[2]._replace(replicas=[])
        Chunk(handle=2, version=1, primary=None, lease=None, replicas=[])
        """
        handles = self._handles(path)
        if not handles:
            return []
        first, end = min(handles), max(handles) + 1
        some = slice(first, end)
        known = self._master_state({"names": {"chunks": some}, "places": some, "leases": True})
        places: list[list[str]] = [*known["places"], *([[]] * (end - first - len(known["places"])))]
        found = []
        for handle in handles:
            lease = known["leases"].get(handle)
            holder, until = (None, None) if lease is None else (lease["holder"], units.seconds(lease["until"]))
            version = known["names"]["chunks"][handle - first]["version"]
            found.append(Chunk(handle, version, holder, until, list(places[handle - first])))
        return found

    def _replicas_on(self, node: str) -> dict[int, Any]:
        """Return all replicas on a chunkserver's disk, by handle."""
        _, disk = self._world.state(node, {"disk": self._wrapped({"replicas": True})})
        return cast("dict[int, Any]", self._unwrapped(disk)["replicas"])

    def replica(self, node: str, path: str, chunk: int | None = None) -> Content | None:
        """Return the bytes of a file that are on a chunkserver's disk, whether or not the server is up.

        Parameters
        ----------
        node : str
            The chunkserver.
        path : str
            The file.
        chunk : int, optional
            The index of one chunk of the file, from 0. By default all chunks, with zeros for those that the server
            lacks.

        Returns
        -------
        Content or None
            The bytes; None if it has none of these chunks.

        Examples
        --------
        >>> import distlab as dl
        >>> gfs = dl.Gfs(3, chunk_size=4).install({"/in": b"abcdef"})
        >>> bytes(gfs.replica("c0", "/in")), bytes(gfs.replica("c0", "/in", 1))
        (b'abcdef', b'ef')
        """
        held, handles = self._replicas_on(self._chunkserver(node, "node")), self._handles(path)
        if chunk is not None:
            most = len(handles) - 1
            found = held.get(handles[units.count(chunk, "chunk", least=0, most=most)]) if handles else None
            return None if found is None else found["data"]
        if not any(it in held for it in handles):
            return None
        size, whole = self._config["chunk_size"], Content()
        for place, handle in enumerate(handles):
            data = held[handle]["data"] if handle in held else Content()
            last = place == len(handles) - 1
            whole = whole + data if last else whole + data + Content.zeros(size - data.size)
        return whole

    def regions(self, path: str) -> list[Region]:
        """Return the consistency state of each region of a file across its replicas, as in table 1 of the GFS paper.

        Examples
        --------
        >>> import distlab as dl
        >>> gfs = dl.Gfs(chunk_size=40, record_limit=20)
        >>> ann = gfs.client("ann")
        >>> gfs.run_until(ann.create("/log"))
        >>> for record in (b"A" * 16, b"B" * 16, b"C" * 16):
        ...     gfs.run_until(ann.append("/log", record))
        >>> [tuple(region) for region in gfs.regions("/log")]
        [(0, 32, 'defined'), (32, 40, 'unwritten'), (40, 56, 'defined')]
        """
        found, held = self.chunks(path), dict[str, dict[int, Any]]()
        for node in {node for chunk in found for node in chunk.replicas}:
            held[node] = self._replicas_on(node)
        replicas = [[held[it][chunk.handle] for it in chunk.replicas if chunk.handle in held[it]] for chunk in found]
        return regions(replicas, self._config["chunk_size"], self._config["block_size"])

    @staticmethod
    def locks(verb: str, *paths: str) -> list[tuple[str, str]]:
        """Return the namespace locks that the master takes for an operation, in order, as (path, ``"r"`` or ``"w"``).

        Two operations conflict if both lock the same path, and at least one takes a write lock (``"w"``).

        Examples
        --------
        >>> import distlab as dl
        >>> dl.Gfs.locks("snapshot", "/logs/web", "/save/web")
        [('/logs', 'r'), ('/save', 'r'), ('/logs/web', 'w'), ('/save/web', 'w')]
        """
        verb = units.choice(verb, "verb", (*CHANGES, *READS))
        mode, found = "w" if verb in CHANGES else "r", dict[str, str]()
        for path in paths:
            parts = checked_path(path, "paths").split("/")
            above = ("/".join(parts[:count]) for count in range(2, len(parts)))
            found |= {it: max(found.get(it, "r"), "r") for it in above}
            found[path] = max(found.get(path, mode), mode)
        return sorted(found.items(), key=lambda it: (it[0] != "/" and it[0].count("/"), it[0]))

    @property
    def _spec(self) -> str:
        return "files"

    @property
    def history(self) -> History:
        """The history of all operations on files. No consistency model describes them: see :meth:`regions`."""
        raw = self._world.history()
        return self._with_run(History._of(raw, self._data_rows(raw), self._spec))

    def plot_layout(self, ax: Any = None, **options: Any) -> Any:
        """Plot the placement of chunks on chunkservers: :func:`distlab.plot.chunk_layout`."""
        from ... import plot

        return plot.chunk_layout(self, ax, **options)

    def stale_reads(self) -> list[GfsOp]:
        """Return the reads that returned stale data.

        A read is stale if it was served by a replica with an old version, or from a chunk that was no longer part of
        the file because of a deletion, a rename, or a write after a snapshot.

        Needs a trace of level ``"summary"`` or ``"full"``.

        Examples
        --------
        >>> import distlab as dl
        >>> gfs = dl.Gfs(seed=1).install({"/in": b"text"})
        >>> gfs.run_until(gfs.client("ann").read("/in", 0, 4)), gfs.stale_reads()
        (True, [])
        """
        # A missing note would hide a stale read.
        return stale_reads(self, self._recorded("versions", refuse=~Gap.CLEARED, accept=Gap.NONE)._rows_of("note"))

    # -- setup and fault injection --------------------------------------------------------------------

    def _call_now(self, node: str, call: Any) -> Any:
        """Execute a call on a node in no simulated time, and return its reply without waiting for the disk."""
        (number,) = self._execute_now([(node, self._setup_call(call))])
        reply = self._world.op(number)["reply"]
        return "done" if reply is None else self._unwrapped(reply)  # only a successful call waits for the disk

    def _is_running(self, node: str) -> bool:
        return self.up(node) and not self._world.is_paused(node)

    def _relay(self, node: str, call: Any) -> None:
        """Execute a call now, and then the follow-up calls in its reply. Their writes are synced immediately."""
        calls = [(node, call)]
        while calls := [it for it in calls if self._is_running(it[0])]:
            numbers = self._execute_now([(name, self._setup_call(it)) for name, it in calls])
            for name in dict.fromkeys(name for name, _ in calls):
                self._world.edit(name)  # syncs its disk
            asked = (number for number, (_, it) in zip(numbers, calls, strict=True) if "store" not in it)
            replies = (self._unwrapped(self._world.op(number)["reply"]) for number in asked)
            calls = [it for reply in replies for it in reply.get("forward", ())]

    def _check_size(self, size: int, chunks: int, parameter: str, existing: int = 0) -> None:
        """Refuse data that would need too many chunks."""
        most = min(MAX_CHUNKS, MAX_REPLICAS // self._config["replicas"]) - existing
        if chunks > most:
            allowed = f"at most {max(most, 0):,} chunks"
            problem = f"{size:,} bytes in {chunks:,} chunks: use a larger chunk_size than {self._config['chunk_size']}"
            raise ParameterError(parameter, size, allowed, f"expected {allowed}, got {problem}")

    @journaled
    def install(self, files: Mapping[str, Any]) -> Gfs:
        """Preload files onto the chunkservers, in no simulated time. Returns the cluster.

        The files do not pass through the network, and are durable immediately. Chunkservers that are down or paused get
        no replicas. The clock advances only while a busy server finishes the messages in its queue.

        Parameters
        ----------
        files : mapping of str to bytes
            The contents by path. :class:`distlab.Generated` takes almost no memory. Missing directories are created.

        Raises
        ------
        ParameterError
            If a path exists, no master is running, or the cluster would have more than 2,000,000 chunks or
            5,000,000 replicas.

        Examples
        --------
        >>> import distlab as dl
        >>> gfs = dl.Gfs(100).install({"/in": dl.Generated("64GB")})
        >>> len(gfs.chunks("/in"))
        954
        """
        if not isinstance(files, Mapping):
            raise ParameterTypeError("files", files, "a mapping of paths to bytes")
        given = [(checked_path(path, "files"), as_content(it, f"files[{path!r}]")) for path, it in files.items()]
        up = [name for name in self._servers if self._is_running(name)]
        master = self._require_master()
        if not self._is_running(master):
            raise ParameterError("gfs", self, "one whose master is not paused")
        sizes = [content.size for _, content in given]
        chunks = sum(-(-size // self._config["chunk_size"]) for size in sizes)
        stored = sum(self.status(name)["replicas"] for name in self._servers) // self._config["replicas"]
        self._check_size(sum(sizes), chunks, "files", stored)
        if len(up) < self._config["replicas"]:
            raise ParameterError("gfs", self, f"one with at least {self._config['replicas']} chunkservers that are up")
        paths = {path for path, _ in given}
        above = set[str]()
        for folder in {path.rpartition("/")[0] for path in paths}:
            parts = folder.split("/")
            above |= {"/".join(parts[:end]) for end in range(2, len(parts) + 1)}
        known = self._master_state({"names": {"names": dict.fromkeys(paths | above, True)}})["names"]["names"]
        if taken := sorted(paths & {*known, "/"}):
            raise ParameterError("files", taken, "paths that do not exist yet")
        if blocked := sorted(above & (paths | {path for path, it in known.items() if it != "folder"})):
            raise ParameterError("files", blocked, "no files below other files")
        self._relay(master, {"allocate": {"files": given, "servers": up}})
        if len(self._config["masters"]) > 1:
            self._relay(master, "replicate")
            self._relay(master, "replicate")  # Raft's followers learn of the commit with the next AppendEntries
        return self

    @journaled
    def damage(self, path: str, offset: Size, node: str | None = None) -> Gfs:
        """Corrupt one replica silently, by flipping a bit on a chunkserver's disk. Returns the cluster.

        Parameters
        ----------
        path : str
            The file.
        offset : int or str
            The offset of the byte in the file.
        node : str, optional
            The chunkserver; by default the primary of the chunk, or else its first replica.

        Examples
        --------
        >>> import distlab as dl
        >>> gfs = dl.Gfs(3, seed=1).install({"/in": b"text"})
        >>> bytes(gfs.damage("/in", 0, "c0").replica("c0", "/in")) == b"text"
        False
        >>> op = gfs.client("ann").read("/in", 0, 4)  # the checksum fails, and another replica is read
        >>> gfs.run_until(op), op.result
        (True, b'text')
        """
        place, at = divmod(units.size(offset, "offset", least=0), self._config["chunk_size"])
        found = self.chunks(path)
        if place >= len(found):
            raise ParameterError("offset", offset, "the offset of a byte in the file")
        chunk = found[place]
        if node is None:
            node = chunk.primary or next(iter(chunk.replicas), None)
        name = self._chunkserver(node, "node")
        if not self._is_running(name):
            raise ParameterError("node", name, "a chunkserver that is up and not paused")
        if self._call_now(name, {"damage": {"handle": chunk.handle, "at": at}}) != "done":
            raise ParameterError("offset", offset, f"the offset of a byte that {name} stores")
        return self

    @journaled
    def promote(self, shadow: str) -> Gfs:
        """Fail over to a shadow, which becomes the master. Returns the cluster.

        Chunkservers reject messages from earlier masters, so the old master is harmless if it is still up; it becomes a
        shadow. With ``log="raft"``, this is a leadership transfer: it takes a few messages, and the master keeps its
        role if the shadow does not respond. If a Raft master is down, the shadows elect a new one by themselves.

        Raises
        ------
        ParameterError
            If the shadow is down or lacks acknowledged changes; with ``log="raft"``, also if no master is up.

        Examples
        --------
        >>> import distlab as dl
        >>> gfs = dl.Gfs(shadows=1, seed=1)
        >>> ann = gfs.client("ann")
        >>> gfs.run_until(ann.create("/log"))
        >>> gfs.crash("master").promote("shadow0")
        >>> op = ann.list("/")
        >>> gfs.run_until(op), op.result, gfs.master
        (True, ['log'], 'shadow0')
        """
        masters = self._config["masters"]
        if units.text(shadow, "shadow", "the name of a shadow") not in masters:
            raise UnknownNode(shadow, tuple(masters))
        if self._config["log"] == "raft":
            return self._hand_over(shadow)
        parts = {"disk": self._wrapped({"journal": {"epoch": True, "master": True, "shadows": True}})}
        logs = [self._unwrapped(self._world.state(name, parts)[1])["journal"] for name in masters]
        latest = max(logs, key=lambda it: it["epoch"])
        if not self.up(shadow) or shadow not in latest["shadows"]:
            raise ParameterError("shadow", shadow, "a shadow that is up and has the whole log")
        self._call_now(shadow, "promote")
        return self

    def _hand_over(self, shadow: str) -> Gfs:
        """Start a Raft leadership transfer to a shadow."""
        master = self._require_master()
        if master == shadow:
            return self
        if not self.up(shadow):
            raise ParameterError("shadow", shadow, "a shadow that is up")
        self._world.call(master, self._wrapped({"hand_over": {"to": shadow}}))
        return self

    @workload_method(unused=("keys", "mix", "width"))
    def workload(  # type: ignore[override]
        self,
        clients: Clients = 1,
        *,
        commands: Sequence[tuple[Any, ...]] | None = None,
        **options: Unpack[WorkloadOptions],
    ) -> Load:
        """Start a workload.

        Parameters
        ----------
        clients : int or list of str
            The number of clients (``user0, user1, ...``), or their names.
        **options
            As for :class:`distlab.Workload`.
        commands : sequence of tuples, optional
            The operations, which are issued in order and then repeated: ``("read", path, offset, length)``,
            ``("append", path, text)``, ``("write", path, offset, text)``, ``("snapshot", path, to)``, and so on. By
            default, the clients append to ``/load``, and read the 1,000 bytes with which it is installed. In
            :class:`distlab.MapReduce`, that is a background load for the jobs, so one must have been submitted.

        Examples
        --------
        >>> import distlab as dl
        >>> gfs = dl.Gfs(seed=1)
        >>> load = gfs.workload(clients=3, rate=100, limit=200)
        >>> gfs.run_for("10s").now, load.counts()["ok"]
        (10.0, 200)
        """
        names = units.names(1 if clients is None else clients, "clients", "user")
        if len(names) > MAX_SERVERS:
            raise ParameterError("clients", len(names), f"at most {MAX_SERVERS:,}")
        if commands is not None and options["reads"] != Workload.reads:
            raise ParameterError("reads", options["reads"], f"{Workload.reads}, since commands= has the operations")
        if commands is None:
            self._check_default_workload()
        self._add_clients(names)
        if commands is None:
            reads = units.probability(options["reads"], "reads")
            if not self._master_state({"names": {"names": {"/load": True}}})["names"]["names"]:
                # Reads of an empty file reach no chunkserver. A search, though, must expose the first append to faults.
                is_empty = reads == 0 or (reads < 1 and self._swarm.is_in_fault_run)
                self.install({"/load": b"" if is_empty else b"." * _READ_BYTES})
            commands = list(_appends_and_reads(reads))
        listed = units.listed(commands, "commands", "a list of tuples, such as ('append', path, text)")
        chosen = [_command(it, f"commands[{place}]") for place, it in enumerate(listed)]
        return self.load(workload_of(self, names, options, mix={"command": 1.0}, commands=chosen))

    def _check_default_workload(self) -> None:
        """Raise an error if a workload without commands would not exercise the system."""

    def explore(self, depth: int | None = None, **options: Any) -> Exploration:
        """Model-check as :meth:`distlab.Cluster.explore` does, with frozen clocks, so that no lease expires."""
        return super().explore(depth, **{"clock": "frozen", **options})

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot the chunks, leases and repairs of each server, and the requests of each client by outcome.

        The options are those of :func:`distlab.plot.timeline`, which draws only roles and faults.
        """
        from ...plot.systems._systems import draw, draw_gfs

        return draw(draw_gfs, self, ax, **options)


def _overlap_writes(gfs: Gfs) -> None:
    """Start clients that issue overlapping writes and snapshots."""
    gfs.install({"/file": b"text", "/load": b""})
    writes = [("write", "/file", number % 7, str(number) * 9) for number in range(20)]
    copies = [("snapshot", "/file", f"/copy{number}") for number in range(20)]
    gfs.workload(
        4, rate=60, until="9s", commands=[it for pair in zip(writes, copies, writes, strict=True) for it in pair]
    )


def _pause_primary(gfs: Gfs) -> None:
    """Pause a primary for longer than its lease, possibly while a lease extension is in flight."""
    gfs.install({"/file": b"text"})
    gfs.workload(3, rate=20, until="9s", commands=[("write", "/file", at % 7, str(at) * 9) for at in range(20)])

    def begin(cluster: Any) -> None:
        if (primary := cluster.chunks("/file")[0].primary) is not None:
            cluster.pause(primary)

    def end(cluster: Any) -> None:
        for name in cluster.chunkservers:
            cluster.resume(name)

    first = 1.5 + gfs.seed % 150 * 0.01
    gfs.at(first).do(begin).at(first + 5.5).do(end)


def _flip_bits(gfs: Gfs) -> None:
    """Repeatedly corrupt one replica of the last chunk."""
    gfs.workload(3, rate=60, until="9s")

    def damage(cluster: Any) -> None:
        chunks = cluster.chunks("/load")
        if chunks and chunks[-1].replicas and cluster.replica(chunks[-1].replicas[0], "/load", len(chunks) - 1):
            cluster.damage("/load", 64 * (len(chunks) - 1), chunks[-1].replicas[0])

    for number in range(1, 9):
        gfs.at(number).do(damage)


def _create_during_crashes(gfs: Gfs) -> None:
    """Let clients create files while the master crashes repeatedly."""
    gfs.workload(3, rate=200, until="9s", commands=[("create", f"/file{number}") for number in range(2_000)])
    for number in range(1, 9):
        gfs.at(number).crash("master").at(number + 0.1).recover("master")


def _depose(gfs: Gfs) -> None:
    """Pause the master until it is replaced, and resume it with a primary that has missed the failover."""
    gfs.install({"/file": b"text"})
    first = 1 + gfs.seed % 100 * 0.01

    def begin(cluster: Any) -> None:
        (chunk,) = cluster.chunks("/file")
        for other in cluster._config["masters"][1:]:
            cluster.cut("master", other).cut(chunk.primary, other)
        cluster.pause("master")

    def append(name: str) -> Any:
        return lambda cluster: cluster.client(name).append("/file", b"+")

    for number in range(30):
        gfs.at(first - 0.5 + number * 0.1).do(append("ann"))
        gfs.at(first + 3.6 + number * 0.1).do(append("bob"))
    gfs.at(first).do(begin).at(first + 2).resume("master")


CHANGES = ("create", "mkdir", "delete", "undelete", "rename", "snapshot")
"""The operations that take a write lock on their paths."""

READS = ("list", "stat", "read", "write", "append")
"""The operations that take a read lock on their paths, because they do not change the namespace."""


def _racks(racks: Any, servers: Sequence[str]) -> dict[str, int]:
    """Return the rack number of each node that is in a rack."""
    if racks is None:
        return {}
    if isinstance(racks, Mapping):
        names = [units.name(it, "racks", "a mapping of nodes to names of racks") for it in racks.values()]
        numbers = {name: number for number, name in enumerate(dict.fromkeys(names))}
        return {units.name(node, "racks"): numbers[name] for node, name in racks.items()}
    count = units.count(racks, "racks", most=units.MAX_NAMES)
    return {name: number % count for number, name in enumerate(servers)}


_READ_BYTES = 1_000
"""The length of the default reads of a workload."""


def _appends_and_reads(reads: float) -> Iterator[tuple[Any, ...]]:
    """Yield the default commands of a workload, with a fraction of reads that is evenly spread among them."""
    records = itertools.count()
    for place in range(80):
        is_read = int((place + 1) * reads) > int(place * reads)
        yield ("read", "/load", 0, _READ_BYTES) if is_read else ("append", "/load", f"record {next(records)};")


def _command(command: Any, parameter: str) -> tuple[Any, ...]:
    """Validate a workload command, and return it in normalized form."""
    allowed = "the name of a method of a client and its arguments, such as ('append', path, text)"
    if not isinstance(command, tuple | list) or not command:
        raise ParameterTypeError(parameter, command, allowed)
    shapes: dict[Any, tuple[type, ...]] = {"read": (int, int), "append": (str,), "write": (int, str)}
    shapes |= dict.fromkeys((*CHANGES, "list", "stat"), ()) | dict.fromkeys(("rename", "snapshot"), (str,))
    verb, *rest = command
    shape = shapes.get(verb) if isinstance(verb, str) else None
    for at, kind in enumerate(shape or (), 1):
        if kind is int and at < len(rest) and isinstance(rest[at], str):
            rest[at] = units.size(rest[at], parameter, least=0)
    if shape is None or len(rest) != len(shape) + 1 or not all(map(isinstance, rest[1:], shape)):
        raise ParameterError(parameter, command, allowed)
    if verb in ("rename", "snapshot"):
        checked_path(rest[1], parameter)
    return (verb, checked_path(rest[0], parameter), *rest[1:])
