"""The cluster and client that primary-backup, chain and active replication share."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, ClassVar, Self, Unpack, cast

from ... import units
from ...checkers._trace_gaps import Gap
from ...checkers.history import History
from ...cluster import Cluster, Op
from ...cluster.faults.machine_use import Uses
from ...cluster.hardware import Pace, at_least, stretched
from ...cluster.options import ClusterOptions
from ...cluster.replay.journal import journaled
from ...errors import ParameterError
from ...units import Duration
from .._limits import allow_recovery, identical, limited_names, positive_span
from ..detectors import Detector, PerfectDetector, Timeout, detection_ns, detector_data, paced
from ..store import StoreClient, StoreCluster, contents, machine_kind, operation
from .outages import JOINING, LEFT_OUT, SERVING, outages
from .promises import LIMIT, PROVOKED, TOLERANCE, WITHOUT_JUMPS
from .words import WORDS

__all__ = ["ReplicaClient", "ReplicatedCluster"]

SERVICE = "cfg"
"""The name of the configuration service."""

MAX_SERVERS = 4_000
"""Maximum number of servers. It bounds memory, since every server stores the whole configuration."""

MAX_SERVICES = 1_000

ADMINISTRATION = ("suspect", "test_and_set")
"""Calls to nodes that are not operations on the replicated state machine."""

SERVICE_MUTANTS = ("first_leads", "blank_returns", "outsider_returns", "lease_ignored", "unreachable_joins")
"""The mutants of the configuration service. All others are mutants of the servers."""

COMMON_MUTANTS = (
    *("no_dedup", "no_fencing", "join_at_once", "ack_before_sync"),
    *("blank_returns", "outsider_returns", "unreachable_joins"),
)
"""The mutants that apply to all replication schemes."""

REQUEST_MESSAGES = (
    *("request", "query", "forward", "ack", "answer", "blank", "state"),
    *("version", "version_is", "confirm", "confirmed"),
)
"""The kinds of messages that process requests. All others concern the configuration."""


class ReplicaClient(StoreClient):
    """A client of replicated servers. On a timeout it retries, and requests the current configuration."""

    def execute_at(self, server: str, op: Any) -> Op:
        """Execute an operation, sending it to ``server`` first, whatever that server's role.

        Examples
        --------
        >>> import distlab as dl
        >>> chain = dl.Chain(3, reads="weak", network=dl.Network(latency="1ms"))
        >>> ann = chain.client("ann")
        >>> write, read = ann.put("x", 1), ann.execute_at("n0", ("get", "x"))
        >>> chain.run_until(write)
        >>> chain.run_until(read)
        >>> read.result  # None: the write is not acknowledged yet
        """
        cluster, protocol = cast("ReplicatedCluster", self._cluster), self._cluster._traits.protocol
        with units.called("op", f"call.{protocol}.execute.op"):
            call = {"op": operation(op), "server": cluster._server(server)}
            return cluster.call(self.name, {protocol: {"execute": call}})


class ReplicatedCluster(StoreCluster):
    """The base of :class:`distlab.PrimaryBackup`, :class:`distlab.Chain` and :class:`distlab.ActiveReplication`.

    The servers are called ``n0, n1, ...``. The configuration service ``cfg`` decides which of them serve.
    """

    _traits = replace(
        StoreCluster._traits,
        administration=ADMINISTRATION,
        request_kinds=frozenset(REQUEST_MESSAGES),
        breaking_point=LIMIT,
        mutant_scenarios=PROVOKED,
        can_be_part=True,
        words=WORDS,
    )
    _roles_taken = (LEFT_OUT, JOINING, *SERVING)  # the first is a server's initial role
    _role_names: ClassVar[Mapping[str, str]] = {"outside": LEFT_OUT}
    _scheme: ClassVar[str]
    _kept = ("_client_config", "_servers")
    tolerance = TOLERANCE
    mutants: ClassVar[tuple[str, ...]] = COMMON_MUTANTS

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
        """Create the world, with servers that share ``config`` and their configuration service."""
        names = limited_names(nodes, "nodes", MAX_SERVERS)
        count = units.count(cfg, "cfg", most=MAX_SERVICES)
        service = [SERVICE] if count == 1 else [f"{SERVICE}{number}" for number in range(count)]
        if arbiter is not None:
            arbiter = units.choice(arbiter, "arbiter", ("epoch", "flag"))
        if count > 1 and arbiter != "epoch":
            raise ParameterError("cfg", cfg, f'1 with arbiter={arbiter!r}: only arbiter="epoch" runs on Raft')
        if taken := set(names) & set(service):
            allowed = f"names other than {min(taken)}, which is the configuration service's"
            raise ParameterError("nodes", names, allowed)
        mutant = None if mutant is None else units.choice(mutant, "mutant", self.mutants)
        is_fail_stop = isinstance(detector, PerfectDetector) or (detector is None and options.get("manual"))
        if detector is None:
            detector = PerfectDetector() if arbiter is not None else Timeout()
        may_remove_live = arbiter == "epoch" and not is_fail_stop
        if config.get("authority", "") is None:
            config = {**config, "authority": "confirm" if may_remove_live else "trust"}
        is_chain = self._scheme == "chain"
        pace = self._pace(options, 3 if is_chain else len(names))
        wait = positive_span(pace.fit(timeout, max(8, len(names) + 3) if is_chain else 8), "timeout")
        factor, lease_ns = pace.factor("100ms", 8), 0 if lease is None else units.positive(lease, "lease")
        detector_config = detector_data(paced(detector, pace, lease_ns))
        shared: dict[str, Any] = {
            "servers": names,
            "scheme": self._scheme,
            "arbiter": arbiter or "nobody",
            "detector": detector_config,
            "lease": _lease(lease, detector_config, config.get("authority") == "lease", factor),
            "retry": wait,
        }
        if may_remove_live and not options.get("manual"):
            shared["heartbeat"] = _heartbeat_ns(detector_config, pace, len(names))
        service = service if arbiter is not None else []
        own = {**shared, **config, "service": service, "machine": machine_kind(machine)}
        own["mutant"] = mutant if mutant not in SERVICE_MUTANTS else None
        shared["mutant"] = mutant if mutant in SERVICE_MUTANTS else None
        shared["peers"] = service if count > 1 else []
        self._servers, self._client_config = list(names), own
        servers = identical(names, {self._protocol: {"server": {"config": own}}})
        services = {name: {self._protocol: {"service": {"config": shared}}} for name in service}
        Cluster.__init__(self, {**servers, **services}, **options)

    def _fit_tolerance(self) -> None:
        config = self._client_config
        if config["lease"] is not None:
            self.tolerance = WITHOUT_JUMPS
        takeover_ns = detection_ns(config["detector"]) + (config["lease"] or 0)
        allow_recovery(self, 50 * config["retry"]["max"] + 5 * takeover_ns)

    def _stored_options(self) -> dict[str, Any]:
        arbiter, service = self._client_config["arbiter"], self._client_config["service"]
        return {"arbiter": None if arbiter == "nobody" else arbiter, "cfg": len(service) or 1}

    def _configured_use(self, uses: Uses, node: str | None) -> Uses:
        if uses.no_clock or self._client_config.get("lease") is not None:
            return uses
        return uses._replace(no_clock='it reads its clock only with reads="lease"')

    # -- nodes ----------------------------------------------------------------------------------------

    def _non_clients(self) -> Sequence[str]:
        return [*self._servers, *self._client_config["service"]]

    @journaled
    def client(self, name: str) -> ReplicaClient:
        """Return the client with this name. The first call with a name adds it to the cluster."""
        return ReplicaClient(self, self._client_node(name))

    def config(self) -> dict[str, Any]:
        """Return the latest configuration that the configuration service has decided.

        Returns
        -------
        dict
            ``epoch``, the number of the configuration; ``serving``, the names of the servers that have the full state,
            in order; ``joining``, those that are still receiving it. Without a service, this is the configuration of
            the primary with the latest epoch.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.Chain(3).config()
        {'epoch': 1, 'serving': ['n0', 'n1', 'n2'], 'joining': []}
        """
        parts = {"disk": {self._protocol: {"service": {"register": {"decided": True}}}}}
        services: list[Any] = [self._world.state(name, parts)[1] for name in self._client_config["service"]]
        configs = [disk[self._protocol]["service"]["register"]["decided"] for disk in services]
        if not services:
            role_states = [it for name in self._servers if (it := self._role_state(name)) is not None]
            configs = [it["told"]["config"] for it in role_states if it["at"] == 0]
        empty: dict[str, Any] = {"epoch": 0, "serving": [], "joining": []}
        found = max(configs, key=lambda it: it["epoch"], default=empty)
        serving, joining = ([it["node"] for it in found[key]] for key in ("serving", "joining"))
        return {"epoch": found["epoch"], "serving": serving, "joining": joining}

    def _role_state(self, node: str) -> Any:
        """Return a server's role state in its current configuration, or None if it is down or not a member."""
        state, _ = self._world.state(node, {"state": {self._protocol: {"server": {"office": True}}}})
        return None if state is None else state[self._protocol]["server"]["office"]

    def _end(self, first: bool) -> str | None:
        """Of the servers that are up and see themselves as first (or last), return the one with the latest epoch."""
        found = [
            (it["told"]["config"]["epoch"], name)
            for name in self._servers
            if (it := self._role_state(name)) and it["at"] == (0 if first else len(it["told"]["config"]["serving"]) - 1)
        ]
        return max(found)[1] if found else None

    def sent(self, node: str) -> list[Any]:
        """Return a server's Sent list: the forwarded requests that are not acknowledged yet, oldest first.

        Examples
        --------
        >>> import distlab as dl
        >>> chain = dl.Chain(3, hardware="ideal", network=dl.Network(latency="1ms"))
        >>> chain.client("ann").put("x", 1)
        >>> chain.run(until="3.5ms").sent("n0")
        [{'put': {'key': 'x', 'value': 1}}]
        >>> chain.run(until="6ms").sent("n0")
        []
        """
        role_state = self._role_state(self._server(node))
        below = [] if role_state is None else [it["acked"] for it in role_state["below"] if not it["joins"]]
        if not below:
            return []
        skipped = max(min(below) - self._log(node, {"before": True})["before"], 0)
        effects = [it["effect"] for it in self._log(node, {"entries": slice(skipped, None)})["entries"]]
        return [it.get("op", it) for it in effects]

    def _log(self, node: str, parts: Mapping[str, Any]) -> Any:
        """Return the selected parts of a server's log."""
        _, disk = self._world.state(node, {"disk": {self._protocol: {"own": {"log": parts}}}})
        return disk[self._protocol]["own"]["log"]

    def state(self, node: str) -> dict[str, Any]:
        """Return the whole state of a node.

        Returns
        -------
        dict
            For a server: ``role`` (also "outside" and "down"), ``epoch``, ``applied`` (the number of applied
            operations), ``machine`` (the contents of its state machine), ``log`` (its operations, from index
            ``log_first`` on), ``above`` and ``below`` (its upstream server, and the list of its downstream servers).
            For other nodes, ``state`` and ``disk`` as data.
        """
        if node not in self._servers:
            return super().state(node)
        state, disk = self._world.state(node)
        log = disk[self._protocol]["own"]["log"]
        entries = [it["effect"].get("op", it["effect"]) for it in log["entries"]]
        durable = {"log": entries, "log_first": log["before"] + 1}
        if state is None:
            return {"role": "down", "epoch": None, "applied": 0, "machine": None, "above": None, "below": [], **durable}
        server = state[self._protocol]["server"]
        role_state = server["office"] or {"above": None, "below": []}
        facts = self.status(node)
        return {
            "role": facts["role"],
            "epoch": facts["epoch"],
            "applied": server["applied"],
            "machine": contents(server["replica"]["machine"]),
            "above": role_state["above"],
            "below": [it["member"]["node"] for it in role_state["below"]],
            **durable,
        }

    # -- manual control -------------------------------------------------------------------------------

    @journaled
    def suspect(self, node: str) -> Self:
        """Make the configuration service suspect a server, whether it has crashed or not.

        The service removes the server from the configuration. If it is up, it asks to join again. The last server is
        never removed.

        Raises
        ------
        ParameterError
            Without ``arbiter="epoch"``, since no service monitors the servers then.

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

        With ``arbiter="flag"`` the winner becomes primary. With epochs it starts a new epoch, for which the service
        chooses as after a crash: the first server with the longest log or, in a chain, the next server. So the winner
        need not become primary, and no write is lost. If the primary itself wins, it stays primary. With ``cfg=3``, a
        call gets no response while the service has no Raft leader.

        Parameters
        ----------
        node : str
            The server that sends the request.
        value : int
            The epoch that the server expects to be current; with ``arbiter="flag"``, the new value of the flag.

        Returns
        -------
        Op
            Its status is "ok" if the server won, and "fail" if another was first. ``reply`` has the resulting epoch or
            flag.

        Examples
        --------
        >>> import distlab as dl
        >>> pair = dl.PrimaryBackup(3, network=dl.Network(latency="1ms"))
        >>> one, two = pair.test_and_set("n1", 1), pair.test_and_set("n2", 1)
        >>> pair.run(until="10ms")
        >>> one.status, two.status, two.reply
        ('ok', 'fail', {'primary_backup': {'tested': {'won': False, 'value': 2}}})
        """
        self._needs_arbiter("test_and_set", "epoch", "flag")
        call = {
            "test_and_set": {"value": units.count(value, "value", least=0, most=2**32 - 2)}
        }  # leaves room for the next epoch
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
            If the name is taken (servers that crashed or were removed rejoin automatically), or without
            ``arbiter="epoch"``, since no service admits servers then.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.Chain(2).join("n2").run(until="1s").tail
        'n2'
        """
        if units.name(name, "name", "the name of a server") in self._world.names:
            raise ParameterError("name", name, "a name that is not taken; existing servers rejoin automatically")
        self._needs_arbiter("join", "epoch")
        self._join({name: self._server_data()})
        self._servers = [*self._servers, name]  # forks share the list
        return self

    # -- results --------------------------------------------------------------------------------------

    @property
    def history(self) -> History:
        """The history of all operations on the replicated state machine. Changes of configuration are left out."""
        raw = self._raw_history()
        return self._with_run(History._of(raw, self._data_rows(raw), self._spec))

    def _consistency_model(self) -> str | None:
        """Return the guaranteed consistency model. ``reads="trust"`` is linearizable only with a perfect detector."""
        config = self._client_config
        unsafe = config.get("readers") == "weak" or config.get("acks") == "early" or not config.get("ordered", True)
        may_remove_live = "told" not in config["detector"] or "heartbeat" in config
        unchecked = may_remove_live and config.get("authority") == "trust"
        return None if unsafe or unchecked or config["arbiter"] != "epoch" else "linearizable"

    def outages(self) -> dict[str, Any]:
        """Return every crash of a server, with the times at which it was detected and the failover was complete.

        Returns
        -------
        dict of str to numpy array
            ``node``, and three times in seconds: ``crash``; ``told``, when the configuration service learned of the
            crash from its detector or from the server's request to rejoin; and ``served``, when a client received the
            new configuration or, if clients are not affected, when another server did. An event that has not happened
            is nan. ``served`` is also nan for a server that was not a member when it crashed. Both are nan without
            ``arbiter="epoch"``, since no service monitors the servers then.

        Examples
        --------
        >>> import distlab as dl
        >>> delay = dl.Network(latency="1ms")
        >>> pair = dl.PrimaryBackup(3, hardware="ideal", network=delay, detector=dl.PerfectDetector("10ms"))
        >>> ann = pair.client("ann")
        >>> pair.at("1.5ms").crash("n0").run(until="1s")
        >>> {name: column.tolist() for name, column in pair.outages().items()}
        {'node': ['n0'], 'crash': [0.0015], 'told': [0.0115], 'served': [0.0165]}
        """
        notice_ns = self._client_config["detector"].get("told", {}).get("after", 0)
        trace = self._recorded("crashes", refuse=Gap.LEVEL | Gap.DROPPED)
        return outages(trace, self._servers, self.clients, notice_ns)


def _heartbeat_ns(detector: Mapping[str, Any], pace: Pace, servers: int) -> int:
    """Return the interval of the heartbeats by which the service finds unreachable servers, after eight are missed."""
    usual_ns = units.positive(pace.fit(at_least("25ms"), 1), "heartbeat") * max(servers // 100, 1)
    # A stated detector must notice a silent server first.
    return usual_ns if "told" in detector else max(usual_ns, detection_ns(detector) // 4)


def _lease(lease: Duration | None, detector: Mapping[str, Any], needed: bool, factor: float) -> int | None:
    """Return the lease duration in nanoseconds, which must be below the detector's timeout; None without leases."""
    if not needed:
        if lease is not None:
            raise ParameterError("lease", lease, 'None without reads="lease"')
        return None
    timeout = detector["timeout"]["timeout"] if "timeout" in detector else None
    if lease is None:
        usual = units.positive(stretched(at_least("50ms"), factor), "lease")
        return usual if timeout is None else max(timeout * 4 // 5, 1)
    found = units.positive(lease, "lease")
    if timeout is not None and found >= timeout:
        raise ParameterError("lease", lease, f"shorter than the detector's timeout ({units.seconds(timeout):g} s)")
    return found
