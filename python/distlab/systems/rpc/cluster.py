"""The ``Rpc`` cluster, its clients and their calls."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from numbers import Integral
from typing import Any, ClassVar, Literal, Self, Unpack

from ... import units
from ..._core import decode, encode_state, machine_class, nanoseconds, state_machine
from ..._support._rules import Rules, not_with, refused
from ...checkers._trace_gaps import Gap
from ...cluster import Cluster, Op, Traits
from ...cluster.faults.machine_use import Uses
from ...cluster.faults.plan import Plan
from ...cluster.faults.scenarios import Limit, MutantScenario
from ...cluster.faults.tolerance import ALL, CLOCKS, CRASHES, DELAYS, LOSSES, Tolerance
from ...cluster.hardware import UNUSUAL, Pace, at_least, set_by_network, state
from ...cluster.network import Disk, Network
from ...cluster.options import ClusterOptions
from ...cluster.replay.journal import journaled
from ...cluster.workload_options import KEY_OPTIONS, Clients, WorkloadOptions, workload_method, workload_of
from ...cluster.workloads.workload import Load
from ...distributions import distribution, upper_quantile_ns
from ...errors import ParameterError, ParameterTypeError, SerializationError
from ...exploring.exploration import Exploration
from ...measure.availability import allowance_ns
from ...units import Duration
from .._clients import NodeHandle
from ..sizes import KEY_ENTRIES, client_names, new_clients
from ..tcp import Segments, captured
from .exploring import ends, example, has_calls
from .retry import DEFAULT_TRIES, Retry
from .service import Service, attributes, methods, plain, refuse_async, state_of
from .stack import LAYERS, CallStack, traced
from .waiting import Waiting
from .words import WORDS

__all__ = ["Rpc", "RpcCall", "RpcClient"]

SEMANTICS = ("maybe", "at-least-once", "at-most-once", "exactly-once")

BUILT_IN: Mapping[str, tuple[str, Any]] = {"arith": ("ArithService", "arith"), "counter": ("Counter", {"counter": 0})}
"""The service name and initial state of each built-in service."""

BUILT_IN_METHODS: Mapping[str, Sequence[str]] = {
    "arith": ["ArithService.Multiply", "ArithService.Divide"],
    "counter": ["Counter.Add", "Counter.Read"],
}

USUAL: Mapping[str, list[Any]] = {
    "ArithService": ["ArithService.Multiply", {"A": 7, "B": 8}],
    "Counter": ["Counter.Add", 1],
}
"""The default call of each built-in service."""

SHAPES: Mapping[type, str] = {bool: "bool", int: "int", float: "float", str: "text", list: "list", dict: "map"}
"""The result types that ``reply=`` accepts, with their names in the native module."""

INSISTING = ("at_least_once", "exactly_once")
"""The semantics that retry until a reply arrives, by their names in the native module."""

_RANDOM_COMPUTE = ("config", "random_compute")
"""The path to the distributions of execution times in the state of a server. Clients have no copy of them."""


class RpcCall(Op):
    """A remote procedure call. It may still be pending.

    Attributes
    ----------
    status : str
        ``"pending"``; ``"ok"``; ``"fail"`` if the call had no effect and never will; or ``"info"`` if its outcome is
        unknown.
    result : object
        The method's return value; None while there is no result.
    error : str or None
        The reason for a failure or an unknown outcome: the message of the method's exception, ``"timeout"``,
        ``"deadline"``, ``"cancelled"``, ``"restarted"`` (the server restarted and lost its reply cache),
        ``"unexpected EOF"`` (the server's process was killed), ``"connection refused"``, ``"connection timed out"``,
        ``"connection reset by peer"``, and so on.
    attempts : int
        The number of requests sent so far.
    stack : CallStack
        The layers that the call passed through, with times and bytes.
    """

    _cluster: Rpc

    def _reply_fields(self) -> dict[str, Any]:
        return {} if self.reply is None else dict(next(iter(self.reply["rpc"].values())))

    @property
    def result(self) -> Any:
        return self._reply_fields().get("result")

    @property
    def error(self) -> str | None:
        return self._reply_fields().get("error")

    @property
    def attempts(self) -> int:
        ended = self._reply_fields()
        if ended:
            return int(ended["attempts"])
        state, _ = self._cluster._world.state(self._row["node"], {"state": {"rpc": {"caller": {"open": True}}}})
        calls = [] if state is None else state["rpc"]["caller"]["open"].values()
        return next((int(it["attempts"]) for it in calls if it["asker"] == {"op": self.number}), 0)

    def cancel(self) -> None:
        """Cancel the call. It ends with ``"info"``, and the server stops the method if it is still running.

        Examples
        --------
        >>> import distlab as dl
        >>> rpc = dl.Rpc("counter", nodes=["ann"], compute="1s", latency="10ms")
        >>> call = rpc.client("ann").call("Counter.Add", 1)
        >>> rpc.run_for("0.5s")
        >>> call.cancel()
        >>> rpc.run()
        >>> call.error, rpc.executions
        ('cancelled', 0)
        """
        node = self._row["node"]
        self._cluster.inject(node, node, {"rpc": {"abandon": self.number}})

    @property
    def stack(self) -> CallStack:
        call = self._row["call"]["rpc"]["call"]
        cluster, method = self._cluster, call["method"]
        return traced(
            cluster._recorded("layers", "full", refuse=Gap.LEVEL, accept=Gap.ANY),
            self.number,
            (self.invoked, self.completed),
            cluster._costs,
            lambda number: cluster._framing_bytes(number, method, self.status == "fail"),
            method,
        )


class RpcClient(NodeHandle["Rpc"]):
    """A client that calls methods of services."""

    def call(
        self,
        method: str,
        *args: Any,
        deadline: Duration | None = None,
        timeout: Duration | None = None,
        reply: type | None = None,
    ) -> RpcCall:
        """Call a method. This returns at once; the call proceeds while the cluster runs.

        Parameters
        ----------
        method : str
            ``"Service.method"``.
        *args
            Its arguments: None, bool, int, float, str, and lists and dicts with string keys of these.
        deadline : duration, optional
            The time limit for the whole call, including retries. When it expires the client stops waiting, but the
            method may still run. The deadline propagates to the method's nested calls.
        timeout : duration, optional
            The timeout of each attempt. The next attempt follows after the backoff that ``retry`` sets.
        reply : {bool, int, float, str, list, dict}, optional
            The expected type of the result. If it has another type, the call ends with ``"info"``, since the method has
            run; over TCP the client then reads nothing more from this connection, as in Go.

        Examples
        --------
        >>> import distlab as dl
        >>> rpc = dl.Rpc("arith")
        >>> call = rpc.client("ann").call("ArithService.Divide", {"A": 7, "B": 0})
        >>> rpc.run_until(call), call.status, call.error
        (True, 'fail', 'divide by zero')
        """
        request: dict[str, Any] = {
            "method": units.text(method, "method", "'Service.method'"),
            "params": [plain(it, f"args[{index}]") for index, it in enumerate(args)],
            "deadline": None if deadline is None else units.positive(deadline, "deadline"),
            "attempt": None if timeout is None else units.positive(timeout, "timeout"),
        }
        if reply is not None:
            if not isinstance(reply, type) or reply not in SHAPES:
                types = ", ".join(it.__name__ for it in SHAPES)
                raise ParameterTypeError("reply", reply, f"one of the types {types}, or None")
            request["wants"] = SHAPES[reply]
        return RpcCall(self._cluster, self._cluster.call(self.name, {"rpc": {"call": request}}).number)

    go = call

    def __repr__(self) -> str:
        return f"<RpcClient {self.name}>"


MUTANT_SCENARIOS = {
    "two_writes": MutantScenario({"disk": Disk(sync=("0ms", "30ms"))}),
    "ignore_lives": MutantScenario({"semantics": "at-most-once"}),
    **dict.fromkeys(
        ("assume_done", "assume_failed"),
        MutantScenario({"semantics": "at-most-once", "retry": Retry("50ms", tries=2)}),
    ),
    "forget_sent": MutantScenario(
        {
            "semantics": "at-most-once",
            "transport": "tcp",
            "retry": Retry("100ms", factor=2, tries=2),
            "disk": Disk(sync=("0ms", "100ms")),
        }
    ),
}


@Rules(
    latency=refused(set_by_network("latency")),
    timeout=[refused(not_with(transport="tcp", advice="use call(timeout=)")), refused(not_with("retry"))],
    tries=refused(not_with("retry")),
)
class Rpc(Cluster):
    """Remote procedure calls between clients and servers, with timeouts, retries and a choice of delivery semantics.

    Parameters
    ----------
    services : str, Service, or mapping or sequence of these
        The services: ``"arith"`` (``ArithService.Multiply`` and ``.Divide`` of the lecture notes), ``"counter"``
        (``Counter.Add`` and ``.Read``), or your own :class:`Service`. A single one runs on the node ``server``. Several
        run on one node each, named by the key of the mapping, or by the service's name in lower case.
    nodes : int or list of str
        The number of clients (``c0, c1, ...``; at most 100,000), or their names. ``client(name)`` adds more. The
        servers follow from ``services``.
    semantics : {"exactly-once", "at-most-once", "at-least-once", "maybe"}
        The delivery semantics: how often a method may execute for one call. With ``"maybe"`` a request is sent only
        once.
    timeout : duration, optional
        The timeout of the first datagram: by default 100 ms, or more on a slow network or machine. Further retries back
        off with jitter, and a client with many overdue calls retries only a few at a time. Over TCP, give each call its
        own ``timeout`` instead.
    latency : duration, optional
        The one-way delay of every message. Use ``network`` for other settings.
    seed, network
        As for :class:`distlab.Cluster`.

    Other Parameters
    ----------------
    tries : int, optional
        The maximum number of requests for one call under ``"at-most-once"``; 5 by default.
    retry : Retry, optional
        A retry policy with backoff, jitter, hedging, retryable errors and a retry budget. It replaces ``timeout`` and
        ``tries``, and applies to each call exactly as stated, even if that causes a retry storm.
    transport : {"datagrams", "tcp"}
        The transport. TCP with ``semantics="maybe"`` behaves like Go's ``net/rpc``: there are no retries and no
        timeout, and a client whose connection has broken never reconnects, so ``tolerance`` excludes crashes.
    codec : {"json", "compact"}
        The wire format: the same bytes as Go's ``net/rpc/jsonrpc``, or a compact binary format.
    compute : duration, pair of durations, Distribution, or mapping
        The execution time of methods; 0 by default. A mapping sets it by method, with ``"*"`` for all others.
    costs : mapping of str to duration
        The time that the layers ``"stub"``, ``"library"`` and ``"network"`` take in each direction; none by default.
    mutant : str, optional
        A deliberate bug, for mutation testing: one of ``Rpc.mutants``.
    trace : {"full", "summary", "off"}
        The trace level. ``RpcCall.stack`` needs a full trace.
    **options
        As for :class:`distlab.Cluster`.

    Raises
    ------
    ParameterError
        If ``retry`` contradicts ``semantics``, for example by limiting the tries of an exactly-once call.
    ParameterTypeError
        If a method of a service is defined with ``async def``.
    SerializationError
        If a service has attributes that cannot be serialized.

    Notes
    -----
    The state of a service is on disk and survives a crash, whatever the semantics.

    Over TCP, a client reconnects under all semantics but ``"maybe"``, and one that has never connected dials again for
    its next call. Under ``"at-most-once"``, a call whose last attempt cannot connect ends with ``"fail"`` only if none
    of its requests has left the client, and if it is not a nested call, which may be repeated later.

    Error messages use Go's wording. These points differ from Go's ``net/rpc``:

    - The error of a broken connection lacks the operation and the addresses that Go puts before it.
    - A result of None is a success. Go's client reports ``invalid error <nil>`` and shuts down.
    - A float between 2^53 and 2^63 is written with its exact digits, where Go pads the shortest ones with zeros.
    - Only clients send keep-alive probes, and a paused node answers none.
    - The operating system of a killed process sends each FIN once, and answers every later segment with a reset. In
      model checking, every crash is a power loss.

    Examples
    --------
    >>> import distlab as dl
    >>> rpc = dl.Rpc("arith", nodes=["ann"], retry=dl.Retry("100ms", factor=2), latency="10ms")
    >>> rpc.script_messages("server", "ann", ["lost"])
    >>> call = rpc.client("ann").call("ArithService.Multiply", {"A": 7, "B": 8})
    >>> rpc.run_until(call), call.result, call.status, call.attempts, call.latency
    (True, 56, 'ok', 2, 0.12)
    >>> rpc.executions  # the retry was answered from the reply cache
    1
    """

    _traits = Traits(
        protocol="rpc",
        default_trace="full",
        counts_from_trace=True,
        machine_parts=("disk", "torn writes", "clock"),
        breaking_point=Limit(("wipe",), within=("lossy",), options={"services": "counter", "nodes": 3}),
        mutant_scenarios=MUTANT_SCENARIOS,
        words=WORDS,
        check_advice="RPC promises how often a call runs: use the cluster's executions(), or describe the service "
        "with spec=",
    )
    _kept = ("_config", "_costs", "_usual", "_faults_until", "_longest_compute_ns")
    _longest_compute_ns = 0.0  # the longest usual execution of a method
    _faults_until = 0  # the time of the last planned fault, in nanoseconds
    _usual: list[Any] | None = None  # the default method and arguments of workloads
    tolerance = Tolerance(
        hazards=(*CRASHES, *DELAYS, *LOSSES, "duplicates", *CLOCKS),
        most_down=ALL,
        heals="20min",  # TCP may take this long to detect a dead peer
        idle=("running", "open"),
        load={"rate": 40.0},
    )
    mutants: ClassVar[tuple[str, ...]] = (
        *("forget_replies", "two_writes", "new_number", "forget_early", "ignore_lives", "assume_done"),
        *("assume_failed", "forget_sent"),
    )

    def __init__(
        self,
        services: str | Service | Mapping[str, Any] | Sequence[Any] = "arith",
        nodes: int | Sequence[str] = 1,
        *,
        semantics: Literal["exactly-once", "at-most-once", "at-least-once", "maybe"] = "exactly-once",
        timeout: Duration | None = None,
        tries: int | None = None,
        retry: Retry | None = None,
        transport: Literal["datagrams", "tcp"] = "datagrams",
        codec: Literal["json", "compact"] = "json",
        compute: Any = None,
        costs: Mapping[str, Duration] | None = None,
        latency: Duration | None = None,
        mutant: str | None = None,
        **options: Unpack[ClusterOptions],
    ) -> None:
        if latency is not None:
            state(options, Network(latency=latency))
        semantics = units.choice(semantics, "semantics", SEMANTICS)
        mutant = None if mutant is None else units.choice(mutant, "mutant", self.mutants)
        transport = units.choice(transport, "transport", ("datagrams", "tcp"))
        by_node = _services_by_node(services)
        names = client_names(nodes, KEY_ENTRIES * len(by_node), "nodes")
        if taken := [name for name in names if name in by_node]:
            raise ParameterError("nodes", names, f"names that no server has ({taken[0]} is a server)")
        if not isinstance(costs, Mapping | None):
            raise ParameterTypeError("costs", costs, "a mapping of layers to durations")
        self._costs = {
            units.exact_choice(layer, "costs", LAYERS[1:]): units.seconds(nanoseconds(it, f"costs[{layer!r}]"))
            for layer, it in (costs or {}).items()
        }
        retrying = _retry(retry, timeout, tries, semantics, self._pace(options))
        spans, distributions = _compute(compute, _method_names(services))
        times = [*({"uniform": span} for span in spans.values()), *distributions.values()]
        self._longest_compute_ns = max((upper_quantile_ns(time, UNUSUAL) for time in times), default=0.0)
        self._config: dict[str, Any] = {
            "semantics": semantics.replace("-", "_"),
            **retrying,
            "codec": units.choice(codec, "codec", ("json", "compact")),
            "transport": transport,
            "services": {name: node for node, (name, _) in by_node.items()},
            "server": next(iter(by_node)),
            "compute": spans,
            "cost": sum(nanoseconds(it, "costs") for it in (costs or {}).values()),
            "tcp": {"congestion": "reno", "least": units.SECOND // 5, "keep_alive": {}},
            "mutant": mutant,
        }
        self._usual = next((USUAL[it[0]] for it in by_node.values() if it in BUILT_IN.values()), None)
        options.setdefault("trace", self._traits.default_trace)
        server = {"config": {**self._config, "random_compute": distributions}}
        servers = {node: {"rpc": {**server, "service": entry}} for node, (_, entry) in by_node.items()}
        with _naming_compute(compute):
            super().__init__({**servers, **dict.fromkeys(names, self._client_node())}, **options)

    def _fit_tolerance(self) -> None:
        if (self._config["semantics"], self._config["transport"]) == ("maybe", "tcp"):
            hazards = tuple(it for it in self.tolerance.hazards if it not in CRASHES)
            self.tolerance = replace(self.tolerance, hazards=hazards)

    def _configured_use(self, uses: Uses, node: str | None) -> Uses:
        config = self._config
        if node not in self.servers:
            uses = uses._replace(no_writes=self._writes_only_at_start(node))
        compute = config["compute"] or self._node_setting(node, _RANDOM_COMPUTE, None)
        if config["cost"] or (compute and node in self.servers):
            uses = uses._replace(times_its_work=True)
        if config["transport"] == "tcp":
            return uses
        # A single server that responds at once makes no nested calls either.
        is_single_server = node in self.servers and len(config["services"]) <= 1
        has_times = config["cost"] or config["compute"]
        if is_single_server and not (has_times or self._node_setting(node, _RANDOM_COMPUTE, "unknown")):
            uses = uses._replace(no_timers="it has timers only with compute= or costs=")
        return uses._replace(no_clock="it reads its clock only during a call with deadline=")

    def _is_client(self, name: str, state: Any) -> bool:
        return "service" not in state["rpc"]

    def _client_node(self) -> dict[str, Any]:
        return {"rpc": {"config": self._config}}

    @property
    def servers(self) -> list[str]:
        """The names of the server nodes."""
        return list(self._config["services"].values())

    @property
    def clients(self) -> list[str]:
        """The names of the clients."""
        servers = set(self.servers)
        return [name for name in self._world.names if name not in servers]

    @journaled
    def client(self, name: str) -> RpcClient:
        """Return the client with this name. The first call with a name adds it to the cluster."""
        units.text(name, "name", "the name of a client")
        if not name or name in self.servers:
            raise ParameterError("name", name, "a non-empty name that no server has")
        if not self._world.has_node(name):
            self._join({name: self._client_node()})
        return RpcClient(self, name)

    def run(self, until: Duration | None = None, *, progress: bool = False) -> Self:
        """Run until a simulated time; with None, until only keep-alive probes on idle connections are left.

        Raises
        ------
        ParameterError
            With None, if a call would be retried forever because its server never becomes reachable again.

        Examples
        --------
        >>> import distlab as dl
        >>> rpc = dl.Rpc("counter").crash("server")
        >>> call = rpc.client("c0").call("Counter.Add", 1)
        >>> rpc.run()
        Traceback (most recent call last):
        ...
        distlab.ParameterError: c0: retries forever to reach server, which is down
        >>> rpc.recover("server").run_until(call)
        True
        """
        units.flag(progress, "progress")
        if until is None and self._config["semantics"] in INSISTING:
            self._run_scheduled_code()
            with self._annotating_violations():
                if self._faults_until > self._world.now:
                    self._world.run_until(self._faults_until)
                waiting = Waiting(self._world)
                if waiting.can_happen(self.servers):
                    self._world.run_while(waiting.goes_on, None)
                if waiting.found is not None:
                    caller, server = waiting.found
                    raise ParameterError(caller, None, "", f"retries forever to reach {server}")
        return super().run(until, progress=progress)

    def _plan_faults(self, plan: Plan) -> None:
        super()._plan_faults(plan)
        self._faults_until = max([self._faults_until, *(at_ns for at_ns, _ in plan._for(self))])

    def _give_up_ns(self) -> float | None:
        retry = self._config["retry"]
        if self._config["transport"] == "tcp" or self._config["semantics"] not in ("at_most_once", "maybe"):
            return None
        policy = Retry(
            units.seconds(retry["first"]), retry["factor"] / 1_000, retry["most"] and units.seconds(retry["most"])
        )
        jitter: float = retry["jitter"] / 1_000
        return round(sum(policy.waits(retry["tries"] or 1)) * (1 + jitter) * units.SECOND)

    def _allowance_ns(self, clients: int) -> float:
        longest_ns = self._config["cost"] + self._longest_compute_ns
        return allowance_ns(longest_ns, longest_ns, clients)

    @workload_method(unused=KEY_OPTIONS)
    def workload(  # type: ignore[override]
        self, method: str | None = None, *args: Any, clients: Clients = None, **options: Unpack[WorkloadOptions]
    ) -> Load:
        """Start a workload in which clients call a method repeatedly.

        Parameters
        ----------
        method : str, optional
            ``"Service.method"``; by default the call of the last workload, or a call of a built-in service.
        *args
            Its arguments.
        clients : int or list of str, optional
            The number of clients, or their names; by default all existing clients.
        **options
            As for :class:`distlab.Workload`.

        Examples
        --------
        >>> import distlab as dl
        >>> rpc = dl.Rpc("counter", nodes=3, network=dl.Network(latency="5ms", loss=0.2))
        >>> load = rpc.workload("Counter.Add", 1, limit=100)
        >>> rpc.run().executions, load.counts()["ok"]
        (100, 100)
        """
        if method is None:
            if self._usual is None or args:
                raise ParameterError("method", method, "'Service.method', to specify which method the workload calls")
            method, args = self._usual[0], tuple(self._usual[1:])
        command = (units.text(method, "method", "'Service.method'"), *(json.dumps(plain(it, "args")) for it in args))
        names = self.clients if clients is None else client_names(clients, KEY_ENTRIES * len(self.servers))
        if new := new_clients(names, self.servers, self._world):
            self._join(dict.fromkeys(new, self._client_node()))
        self._usual = [method, *args]
        return self.load(workload_of(self, names, options, mix={"command": 1.0}, commands=[command]))

    def _start_fault_workload(self, start: float, until: float) -> None:
        load = self.tolerance.load
        if load is None or "method" in load:
            return super()._start_fault_workload(start, until)
        if self._usual is not None:
            method, *args = self._usual
            self.workload(method, *args, **load, start=start, until=until)
        elif not self._scheduled and not len(self.history):
            raise ParameterError("workload", None, "a workload or a call, to specify which method the clients call")
        return None

    @property
    def executions(self) -> int:
        """The number of method executions on all servers, including those that raised an exception."""
        return sum(int(self.status(name)["executions"]) for name in self.servers)

    def service_state(self, server: str = "server") -> Any:
        """Return the durable state of a service: the value of a counter, or the attributes of a custom service.

        Class attributes are included if the methods may change them.
        """
        if self._known(server) not in self.servers:
            raise ParameterError("server", server, f"a node with a service: {', '.join(self.servers)}")
        _, disk = self._world.state(server, {"disk": {"rpc": {"service": True}}})
        if isinstance(service := disk["rpc"]["service"], str):
            return None
        ((kind, content),) = service.items()
        return state_of(machine_class(content["kind"]), decode(content["state"])) if kind == "custom" else content

    @property
    def segments(self) -> Segments:
        """The TCP segments of all connections."""
        return captured(self._recorded("segments", "full", refuse=Gap.LEVEL | Gap.DROPPED))

    def explore(self, depth: int | None = None, **options: Any) -> Exploration:
        """Model check the pending calls as :meth:`distlab.Cluster.explore` does, with frozen clocks.

        If no call is pending and ``calls`` is not given, the first client makes one: the call of the last
        :meth:`workload`, or else a call that changes the state, with 1 for each argument. Over TCP, no timer fires by
        default while segments are in flight: see :meth:`distlab.Tcp.explore`.

        At-least-once and exactly-once calls could be retried forever. So for these, and for a call that the exploration
        makes itself, only one timer fires, unless ``faults=dl.Budget(timeouts=...)``, ``depth``, ``max_states`` or
        ``time_limit`` is given.

        Raises
        ------
        ParameterError
            If there is no call, and no method of a custom service can be called with integer arguments.

        Examples
        --------
        >>> import distlab as dl
        >>> rpc = dl.Rpc("counter", mutant="forget_replies")
        >>> found = rpc.explore(faults=dl.Budget(crashes=1))
        >>> found.violation.property
        'RunsOnce'
        """
        timing = "synchronous" if self._config["transport"] == "tcp" else "asynchronous"
        options = {"clock": "frozen", "timing": timing, **options}
        if depth is not None:
            options["max_depth"] = units.count(depth, "depth")
        needs_example = not options.get("calls") and bool(self.clients) and not has_calls(self._world)
        if needs_example:
            method, *args = self._example()
            request = {"method": method, "params": [plain(it, "args") for it in args]}
            options["calls"] = {self.clients[0]: [{"rpc": {"call": request}}]}
        if needs_example or self._config["semantics"] in INSISTING:
            options = ends(options)
        return super().explore(**options)

    def _example(self) -> list[Any]:
        """Return a method and its arguments, for an exploration that was given no calls."""
        by_node = [self._world.state(it, {"disk": {"rpc": {"service": True}}})[1] for it in self.servers]
        own = (it["rpc"]["service"]["custom"] for it in by_node if "custom" in it["rpc"]["service"])
        found = self._usual or next(filter(None, map(example, own)), None)
        if found is None:
            raise ParameterError("calls", None, "the calls to explore, to specify which method the clients call")
        return found

    def _framing_bytes(self, number: int, method: str, failed: bool) -> tuple[int, int]:
        """Return the framing overhead of a request and of a reply: the bytes that are not arguments or results."""
        if self._config["codec"] == "compact":
            size = max(1, -(-number.bit_length() // 7))
            return size + 2 + len(method.encode()), size + failed
        reply = '{{"id":{},"result":null,"error":}}\n' if failed else '{{"id":{},"result":,"error":null}}\n'
        return len(f'{{"method":,"params":[],"id":{number}}}\n') + _json_size(method), len(reply.format(number))

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot the calls of each client by outcome, and the executions on each server.

        The options are those of :func:`distlab.plot.timeline`, which draws only roles and faults.
        """
        from ...plot.systems._systems import draw, draw_rpc

        return draw(draw_rpc, self, ax, **options)


def _json_size(text: str) -> int:
    """Return the size in bytes of a string in Go's JSON, which escapes some additional characters."""
    written = json.dumps(text, ensure_ascii=False)
    return len(written.encode()) + sum(5 * (it in "<>&") + 3 * (it in "\u2028\u2029") for it in written)


def _services_by_node(service: Any) -> dict[str, tuple[str, Any]]:
    """Return the name and initial state of each service, keyed by the name of its node."""
    if isinstance(service, Mapping):
        by_node = {node: _service_data(it, f"services[{node!r}]") for node, it in service.items()}
    elif isinstance(service, Sequence) and not isinstance(service, str):
        entries = (_service_data(it, f"services[{index}]") for index, it in enumerate(service))
        by_node = {name.lower(): (name, state) for name, state in entries}
    else:
        return {"server": _service_data(service, "services")}
    count = len(service)
    if not by_node or len({name for name, _ in by_node.values()}) != count or len(by_node) != count:
        raise ParameterError("services", service, "at least one service, and distinct service names")
    return by_node


def _service_data(service: Any, parameter: str) -> tuple[str, Any]:
    if isinstance(service, str):
        return BUILT_IN[units.choice(service, parameter, tuple(BUILT_IN))]
    if not isinstance(service, Service):
        allowed = "'arith', 'counter', or an instance of a class derived from distlab.Service"
        size = f"; the number of clients is nodes={service}" if isinstance(service, Integral) else ""
        raise ParameterTypeError(parameter, service, allowed + size)
    kind = type(service)
    refuse_async(kind, parameter)
    if not methods(kind):
        raise ParameterError(parameter, service, "a service with at least one public method")
    try:
        state = encode_state(attributes(service))
        name = state_machine(kind, state)
    except SerializationError as error:
        where = error.parameter.partition("[")
        raise SerializationError(
            f"{parameter}{where[1]}{where[2]}", error.value, error.allowed, error.problem
        ) from None
    return kind.__name__, {"custom": {"name": kind.__name__, "kind": name, "state": state}}


def _retry(retry: Any, timeout: Any, tries: Any, semantics: str, pace: Pace) -> dict[str, Any]:
    """Return the fields of the configuration for retries. Reject a policy that contradicts the semantics."""
    is_default = retry is None
    prefix = "" if is_default else "retry."
    if retry is None:
        if timeout is not None:
            units.positive(timeout, "timeout")
        most = None if tries is None else units.count(tries, "tries", most=10**6)
        retry = Retry(pace.fit(at_least("100ms"), 3) if timeout is None else timeout, factor=2, tries=most)
    elif not isinstance(retry, Retry):
        raise ParameterTypeError("retry", retry, "a distlab.Retry; timeout= takes a duration")
    if retry._hedge_quantile() is not None:
        raise ParameterError("retry.hedge", retry.hedge, "a duration, since only a LoadBalancer follows a percentile")
    data, options = retry.to_data(), retry._options()
    if semantics == "maybe" and options["retry_on"]:
        raise ParameterError("retry.on", retry.on, "no errors, since requests are never retried (maybe)")
    retries_forever = semantics in ("at-least-once", "exactly-once")
    why = "calls are retried until a reply arrives" if retries_forever else "requests are never retried"
    for name in ("tries", "budget") if retries_forever else ("hedge", "budget") if semantics == "maybe" else ():
        if data[name] is not None:
            raise ParameterError(prefix + name, getattr(retry, name), f"None, since {why} ({semantics})")
    if semantics == "maybe" and data["tries"] not in (None, 1):
        raise ParameterError(f"{prefix}tries", retry.tries, "None, since requests are never retried (maybe)")
    if semantics == "at-most-once" and data["tries"] is None:
        data["tries"] = max(DEFAULT_TRIES, options["more_hedges"] + 2)
    return {"retry": data, "default_backoff": is_default, **options}


def _method_names(services: Any) -> list[str]:
    """Return all methods that clients can call, as ``Service.method``. ``services`` must already be validated."""
    if isinstance(services, str | Service):
        services = [services]
    found: list[str] = []
    for it in services.values() if isinstance(services, Mapping) else services:
        found += (
            BUILT_IN_METHODS[it] if isinstance(it, str) else [f"{type(it).__name__}.{m}" for m in methods(type(it))]
        )
    return found


@contextmanager
def _naming_compute(compute: Any) -> Iterator[None]:
    """Report a distribution that the simulator rejects as an error of the parameter ``compute``."""
    try:
        yield
    except ParameterError as error:
        if ".rpc.config.random_compute" not in error.parameter:
            raise
        raise ParameterError("compute", compute, error.allowed, error.problem) from None


def _compute(compute: Any, known: Sequence[str]) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return the execution times by method, split into ranges and other distributions."""
    if isinstance(compute, Mapping):
        for name in compute:
            units.exact_choice(name, "compute", ("*", *known))
        given = {"" if name == "*" else name: distribution(it, f"compute[{name!r}]") for name, it in compute.items()}
    else:
        given = {} if compute is None else {"": distribution(compute, "compute")}
    spans = {name: it["uniform"] for name, it in given.items() if "uniform" in it}
    spans |= {name: {"min": it["constant"], "max": it["constant"]} for name, it in given.items() if "constant" in it}
    return spans, {name: it for name, it in given.items() if name not in spans}
