"""The cluster and client that primary-backup, chain and active replication share."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, ClassVar, Self, Unpack, cast

import numpy as np

from ... import units
from ..._aliases import aliases
from ...checkers.history import History
from ...cluster import Cluster, Op
from ...cluster.journal import journaled
from ...cluster.options import ClusterOptions
from ...errors import ParameterError, UnknownNode
from ...units import Duration
from .._limits import allow_recovery, identical, limited_names
from ..detectors import Detector, Timeout, Told, detection_ns, detector_data
from ..store import StoreClient, StoreCluster, contents, machine_kind, machine_spec, operation
from .outages import JOINING, LEFT_OUT, SERVING, outages
from .promises import LIMIT, PROVOKED, TOLERANCE, WITHOUT_JUMPS

__all__ = ["ReplicaClient", "ReplicatedCluster"]

SERVICE = "cfg"
"""The name of the configuration service."""

MOST_SERVERS = 4_000
"""Every server keeps the whole configuration."""

MOST_SERVICES = 1_000

ADMINISTRATION = ("suspect", "test_and_set")
"""Calls to nodes that are not operations on the replicated state machine."""

SERVICE_MUTANTS = ("first_leads", "blank_returns", "outsider_returns", "lease_ignored")
"""The rules that the configuration service breaks; all others are broken by the servers."""

COMMON_MUTANTS = ("no_dedup", "no_fencing", "join_at_once", "ack_before_sync", "blank_returns", "outsider_returns")
"""The rules that all schemes have."""

ABOUT_REQUESTS = (
    *("request", "query", "forward", "ack", "answer", "blank", "state"),
    *("version", "version_is", "confirm", "confirmed"),
)
"""The kinds of messages about requests; all others are about the configuration."""


class ReplicaClient(StoreClient):
    """A client of replicated servers. If it gets no answer, it asks the configuration service which servers serve."""

    def ask(self, server: str, op: Any) -> Op:
        """Execute an operation, and send it to this server first, whatever its role.

        Examples
        --------
        >>> import distlab as dl
        >>> chain = dl.Chain(3, reads="weak", network=dl.Network(latency="1ms"))
        >>> ann = chain.client("ann")
        >>> write, read = ann.put("x", 1), ann.ask("n0", ("get", "x"))
        >>> _ = chain.run_until(write), chain.run_until(read)
        >>> read.result  # nobody has acknowledged the write yet
        """
        cluster, protocol = cast("ReplicatedCluster", self._cluster), self._cluster._protocol
        with units.called("op", f"call.{protocol}.execute.op"):
            call = {"op": operation(op), "server": cluster._server(server)}
            return cluster.call(self.name, {protocol: {"execute": call}})


class ReplicatedCluster(StoreCluster):
    """The base of :class:`distlab.PrimaryBackup`, :class:`distlab.Chain` and :class:`distlab.ActiveReplication`.

    The servers are called ``n0, n1, ...``. The configuration service ``cfg`` decides which of them serve.
    """

    _scheme: ClassVar[str]
    _kept = ("_client_config", "_servers")
    tolerance = TOLERANCE
    _roles_taken: ClassVar[tuple[str, ...]] = (LEFT_OUT, JOINING, *SERVING)  # a server starts in the first
    _limit = LIMIT
    _request_kinds = frozenset(ABOUT_REQUESTS)
    mutants: ClassVar[tuple[str, ...]] = COMMON_MUTANTS
    _provoked = PROVOKED

    def _set_up(
        self,
        nodes: int | Sequence[str],
        *,
        machine: str | type,
        detector: Detector | None,
        lease: Duration | None,
        timeout: Duration | tuple[Duration, Duration],
        mutant: str | None,
        cfg: int,
        arbiter: str | None = "epoch",
        config: Mapping[str, Any],
        **options: Unpack[ClusterOptions],
    ) -> None:
        """Makes the world: servers that share a configuration, and their service."""
        names = limited_names(nodes, "nodes", MOST_SERVERS)
        count = units.count(cfg, "cfg", most=MOST_SERVICES)
        service = [SERVICE] if count == 1 else [f"{SERVICE}{number}" for number in range(count)]
        if arbiter is not None:
            units.choice(arbiter, "arbiter", ("epoch", "flag"))
        if count > 1 and arbiter != "epoch":
            raise ParameterError("cfg", cfg, f'1 with arbiter={arbiter!r}: only arbiter="epoch" runs on Raft')
        if taken := set(names) & set(service):
            allowed = f"names other than {min(taken)}, which is the configuration service's"
            raise ParameterError("nodes", names, allowed)
        if mutant is not None:
            units.choice(mutant, "mutant", self.mutants)
        if detector is None:
            detector = Told() if arbiter is not None else Timeout()
        wait = units.span(timeout, "timeout")
        if wait["min"] == 0:
            raise ParameterError("timeout", timeout, "durations above 0")
        noticed = detector_data(detector)
        shared: dict[str, Any] = {
            "servers": names,
            "scheme": self._scheme,
            "arbiter": arbiter or "nobody",
            "detector": noticed,
            "lease": _lease(lease, noticed, config.get("authority") == "lease"),
            "retry": wait,
        }
        service = service if arbiter is not None else []
        own = {**shared, **config, "service": service, "machine": machine_kind(machine)}
        own["mutant"] = mutant if mutant not in SERVICE_MUTANTS else None
        shared["mutant"] = mutant if mutant in SERVICE_MUTANTS else None
        shared["peers"] = service if count > 1 else []
        self._servers, self._client_config = list(names), own
        servers = identical(names, {self._protocol: {"server": {"config": own}}})
        services = {name: {self._protocol: {"service": {"config": shared}}} for name in service}
        Cluster.__init__(self, {**servers, **services}, **options)
        if shared["lease"] is not None:
            self.tolerance = WITHOUT_JUMPS
        allow_recovery(self, 50 * wait["max"] + 5 * (detection_ns(detector) + (shared["lease"] or 0)))

    # -- who there is ---------------------------------------------------------------------------------

    def _non_clients(self) -> Sequence[str]:
        return [*self._servers, *self._client_config["service"]]

    @journaled
    def client(self, name: str) -> ReplicaClient:
        """Return the client with this name. The first call with a name adds it to the cluster."""
        return ReplicaClient(self, self._client_node(name))

    def _server(self, node: Any) -> str:
        if node not in self._servers:
            raise UnknownNode(node, tuple(self._servers))
        return str(node)

    def config(self) -> dict[str, Any]:
        """Return the latest configuration that the configuration service has decided.

        Returns
        -------
        dict
            ``epoch``, the number of the configuration; ``serving``, the names of the servers that have the full state,
            in order; ``joining``, those that are still receiving it. Without a service, it is the configuration that
            the server with the latest epoch knows.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.Chain(3).config()
        {'epoch': 1, 'serving': ['n0', 'n1', 'n2'], 'joining': []}
        """
        parts = {"disk": {self._protocol: {"service": {"register": {"decided": True}}}}}
        services: list[Any] = [self._world.state(name, parts)[1] for name in self._client_config["service"]]
        told = [disk[self._protocol]["service"]["register"]["decided"] for disk in services]
        if not services:
            offices = [it for name in self._servers if (it := self._office(name)) is not None]
            told = [it["told"]["config"] for it in offices if it["at"] == 0]
        nobody: dict[str, Any] = {"epoch": 0, "serving": [], "joining": []}
        found = max(told, key=lambda it: it["epoch"], default=nobody)
        serving, joining = ([it["node"] for it in found[key]] for key in ("serving", "joining"))
        return {"epoch": found["epoch"], "serving": serving, "joining": joining}

    def _office(self, node: str) -> Any:
        """A server's place in the configuration that it knows; None: it is down, or does not belong."""
        state, _ = self._world.state(node, {"state": {self._protocol: {"server": {"office": True}}}})
        return None if state is None else state[self._protocol]["server"]["office"]

    def _end(self, first: bool) -> str | None:
        """The server that is the first, or the last, of the latest epoch, if it is up and knows."""
        found = [(it["told"]["config"]["epoch"], name) for name in self._servers if (it := self._stands(name, first))]
        return max(found)[1] if found else None

    def _stands(self, node: str, first: bool) -> Any:
        office = self._office(node)
        if office is None or office["at"] is None:
            return None
        last = len(office["told"]["config"]["serving"]) - 1
        return office if office["at"] == (0 if first else last) else None

    def sent(self, node: str) -> list[Any]:
        """Return the Sent list of a server: what it has forwarded and is not acknowledged yet, oldest first.

        Examples
        --------
        >>> import distlab as dl
        >>> chain = dl.Chain(3, network=dl.Network(latency="1ms"))
        >>> _ = chain.client("ann").put("x", 1)
        >>> chain.run(until="3.5ms").sent("n0")
        [{'put': {'key': 'x', 'value': 1}}]
        >>> chain.run(until="6ms").sent("n0")
        []
        """
        office = self._office(self._server(node))
        below = [] if office is None else [it["acked"] for it in office["below"] if not it["joins"]]
        if not below:
            return []
        skipped = max(min(below) - self._log(node, {"before": True})["before"], 0)
        effects = [it["effect"] for it in self._log(node, {"entries": slice(skipped, None)})["entries"]]
        return [it.get("op", it) for it in effects]

    def _log(self, node: str, parts: Mapping[str, Any]) -> Any:
        """Parts of what a server was told to do."""
        _, disk = self._world.state(node, {"disk": {self._protocol: {"own": {"log": parts}}}})
        return disk[self._protocol]["own"]["log"]

    def state(self, node: str) -> dict[str, Any]:
        """Return the whole state of a node.

        Returns
        -------
        dict
            For a server: ``role`` (also "outside" and "down"), ``epoch``, ``applied`` (how many operations),
            ``machine`` (the contents of its state machine), ``log`` (its operations, from index ``log_first`` on),
            ``above`` and ``below`` (the servers that forward requests to it, and to which it forwards them). For other
            nodes ``state`` and ``disk`` as data.
        """
        if node not in self._servers:
            return super().state(node)
        state, disk = self._world.state(node)
        log = disk[self._protocol]["own"]["log"]
        entries = [it["effect"].get("op", it["effect"]) for it in log["entries"]]
        found: dict[str, Any] = {
            "role": "down",
            "epoch": None,
            "applied": 0,
            "machine": None,
            "above": None,
            "below": [],
        }
        if state is not None:
            server = state[self._protocol]["server"]
            office = server["office"] or {"above": None, "below": []}
            facts = self.status(node)
            found = {
                "role": facts["role"],
                "epoch": facts["epoch"],
                "applied": server["applied"],
                "machine": contents(server["replica"]["machine"]),
                "above": office["above"],
                "below": [it["member"]["node"] for it in office["below"]],
            }
        return {**found, "log": entries, "log_first": log["before"] + 1}

    # -- by hand --------------------------------------------------------------------------------------

    @journaled
    def suspect(self, node: str) -> Self:
        """Make the configuration service suspect a server, whether it has crashed or not.

        Another server takes its place. If it is up, it asks to join again. The last server is never removed.

        Raises
        ------
        ParameterError
            Without ``arbiter="epoch"``: no service looks after servers then.

        Examples
        --------
        >>> import distlab as dl
        >>> pair = dl.PrimaryBackup(3).suspect("n0").run(until="1s")
        >>> pair.config()["serving"]
        ['n1', 'n2', 'n0']
        """
        self._needs_arbiter("suspect", "epoch")
        for service in self._client_config["service"]:
            self.call(service, {self._protocol: {"service": {"suspect": {"node": self._server(node)}}}})
        return self

    @journaled
    def test_and_set(self, node: str, value: int) -> Op:
        """Make a server ask the configuration service to replace the primary, as in figure 2.6 of the lecture notes.

        With ``arbiter="flag"`` the winner becomes primary. With epochs it wins a new epoch, in which the service
        chooses as after a crash: the first of the longest logs leads, of a chain the next server. So the winner need
        not lead, and nothing is lost. A primary that wins stays. With ``cfg=3`` a call gets no answer if it finds the
        service without a leader.

        Parameters
        ----------
        node : str
            Which server.
        value : int
            The epoch that the server knows, and wants to succeed; with ``arbiter="flag"`` the new value of the flag.

        Returns
        -------
        Op
            "ok" if it won, "fail" if another server was first; ``reply`` has the epoch, or the flag, afterwards.

        Examples
        --------
        >>> import distlab as dl
        >>> pair = dl.PrimaryBackup(3, network=dl.Network(latency="1ms"))
        >>> one, two = pair.test_and_set("n1", 1), pair.test_and_set("n2", 1)
        >>> _ = pair.run(until="2ms")
        >>> one.status, two.status, two.reply
        ('ok', 'fail', {'primary_backup': {'tested': {'won': False, 'value': 2}}})
        """
        self._needs_arbiter("test_and_set", "epoch", "flag")
        call = {"test_and_set": {"value": units.count(value, "value", least=0, most=2**32 - 2)}}  # an epoch follows
        return self.call(self._server(node), {self._protocol: call})

    def _needs_arbiter(self, method: str, *allowed: str) -> None:
        arbiter = self._client_config["arbiter"]
        if arbiter not in allowed:
            words = " or ".join(f'"{it}"' for it in allowed)
            raise ParameterError("arbiter", None if arbiter == "nobody" else arbiter, f"{words} for {method}()")

    @journaled
    def join(self, name: str) -> Self:
        """Add a new server: it asks to join, receives the state, and then serves.

        Raises
        ------
        ParameterError
            If the name is taken: servers that were down or removed join again by themselves. Without
            ``arbiter="epoch"``: no service lets servers in then.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.Chain(2).join("n2").run(until="1s").tail
        'n2'
        """
        if units.name(name, "name", "the name of a server") in self._world.names:
            raise ParameterError("name", name, "a name that nobody has: servers that are there join by themselves")
        self._needs_arbiter("join", "epoch")
        self._join({name: {self._protocol: {"server": {"config": self._client_config}}}})
        self._servers = [*self._servers, name]  # forks share the list
        return self

    # -- what came of it ------------------------------------------------------------------------------

    @property
    def _spec(self) -> str | type | None:
        return machine_spec(self._client_config["machine"])

    @property
    def history(self) -> History:
        """The history of all operations on the replicated state machine. Changes of configuration are left out."""
        raw = self._world.history()
        about = np.array([kind in ADMINISTRATION for kind in raw["kinds"]], dtype=bool)
        chosen = ~about[raw["kind"]]
        chosen[: self._asked_before] = False
        return self._told(History._of(raw, chosen, self._spec))

    def _promised(self) -> str | None:
        """Reads on trust are right as long as nobody is suspected wrongly, of which only a perfect detector is sure."""
        config = self._client_config
        careless = config.get("readers") == "weak" or config.get("acks") == "early" or not config.get("ordered", True)
        guessed = "told" not in config["detector"] and config.get("authority", "trust") == "trust"
        return None if careless or guessed or config["arbiter"] != "epoch" else "linearizable"

    message_counts = aliases(configuring="all_kinds")(StoreCluster.message_counts)

    def outages(self) -> dict[str, Any]:
        """Return every crash of a server, and when service resumed.

        Returns
        -------
        dict of str to numpy array
            ``node``, and in seconds ``crash`` (the time of the crash), ``told`` (when the configuration service
            learned of it: from its detector, or from the server's request to join again) and ``served`` (when a client
            knew the new configuration or, where clients need not know it, when another server did); nan for what has
            not happened. ``served`` is nan, too, for a server that did not belong when it crashed; and both are nan
            without ``arbiter="epoch"``, where no service looks after servers.

        Examples
        --------
        >>> import distlab as dl
        >>> pair = dl.PrimaryBackup(3, network=dl.Network(latency="1ms"), detector=dl.Told("10ms"))
        >>> _ = pair.client("ann"), pair.at("1.5ms").crash("n0").run(until="1s")
        >>> {name: column.tolist() for name, column in pair.outages().items()}
        {'node': ['n0'], 'crash': [0.0015], 'told': [0.0115], 'served': [0.0165]}
        """
        notice_ns = self._client_config["detector"].get("told", {}).get("after", 0)
        return outages(self._recorded("crashes"), self._servers, self.clients, notice_ns)


def _lease(lease: Duration | None, detector: Mapping[str, Any], needed: bool) -> int | None:
    """How long a lease is, in nanoseconds: shorter than it takes to be suspected."""
    if not needed:
        if lease is not None:
            raise ParameterError("lease", lease, 'None without reads="lease"')
        return None
    timeout = detector["timeout"]["timeout"] if "timeout" in detector else None
    if lease is None:
        return 50_000_000 if timeout is None else max(timeout * 4 // 5, 1)
    found = units.positive(lease, "lease")
    if timeout is not None and found >= timeout:
        raise ParameterError("lease", lease, f"shorter than the detector's timeout ({units.seconds(timeout):g} s)")
    return found
