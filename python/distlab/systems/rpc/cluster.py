"""The class ``Rpc``: a cluster of a server and its clients, and their calls."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, ClassVar, Literal, Self, Unpack, cast

from ... import units
from ..._aliases import aliases
from ..._core import decode, encode, machine_class, nanoseconds, state_machine
from ...cluster import Cluster, Op
from ...cluster.journal import journaled
from ...cluster.network import Disk, Network
from ...cluster.options import ClusterOptions
from ...cluster.plan import Plan
from ...cluster.provocation import Limit, Provocation
from ...cluster.tolerance import ALL, CLOCKS, CRASHES, DELAYS, LOSSES, Tolerance
from ...cluster.workload import Load
from ...cluster.workload_options import KEY_OPTIONS, Clients, WorkloadOptions, workload_method, workload_of
from ...errors import ParameterError, ParameterTypeError, SerializationError
from ...exploring.exploration import Exploration
from ...units import Duration
from ..sizes import KEY_ENTRIES, client_names, new_clients
from ..tcp import Segments, captured
from .exploring import ends, example, has_calls
from .retry import Retry
from .service import Service, attributes, methods, plain, refuse_async, state_of
from .stack import LAYERS, CallStack, traced
from .waiting import Waiting

__all__ = ["Rpc", "RpcCall", "RpcClient"]

SEMANTICS = ("maybe", "at-least-once", "at-most-once", "exactly-once")

BUILT_IN: Mapping[str, tuple[str, Any]] = {"arith": ("ArithService", "arith"), "counter": ("Counter", {"counter": 0})}
"""The built-in services: their names, and their data for the simulator."""

BUILT_IN_METHODS: Mapping[str, Sequence[str]] = {
    "arith": ["ArithService.Multiply", "ArithService.Divide"],
    "counter": ["Counter.Add", "Counter.Read"],
}

USUAL: Mapping[str, list[Any]] = {
    "ArithService": ["ArithService.Multiply", {"A": 7, "B": 8}],
    "Counter": ["Counter.Add", 1],
}
"""A call of each built-in service."""

SHAPES: Mapping[type, str] = {bool: "bool", int: "int", float: "float", str: "text", list: "list", dict: "map"}
"""The types that a result can be expected to have."""

INSISTING = ("at_least_once", "exactly_once")
"""Where calls are sent until they are answered, as the core has it."""

_TRIES = 5  # as gRPC has it


class RpcCall(Op):
    """A remote procedure call. It may still be pending.

    Attributes
    ----------
    status : str
        ``"pending"``; ``"ok"``; ``"fail"``: it had no effect and will have none; ``"info"``: unknown if it had one.
    result : object
        What the method returned; None while there is no result.
    error : str or None
        Why the call failed: the message of the method's exception, ``"timeout"``, ``"deadline"``, ``"cancelled"``,
        ``"restarted"`` (the server restarted and does not know whether the method ran), ``"unexpected EOF"`` (the
        connection broke), ...
    attempts : int
        How many requests were sent so far.
    stack : CallStack
        The layers that the call passed through, with times and bytes.
    """

    _cluster: Rpc

    def _ended(self) -> dict[str, Any]:
        return {} if self.reply is None else dict(next(iter(self.reply["rpc"].values())))

    @property
    def result(self) -> Any:
        return self._ended().get("result")

    @property
    def error(self) -> str | None:
        return self._ended().get("error")

    @property
    def attempts(self) -> int:
        ended = self._ended()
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
        >>> _ = rpc.run_for("0.5s"), call.cancel(), rpc.run()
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
            cluster._recorded("layers", "full", whole=False),
            self.number,
            (self.invoked, self.completed),
            cluster._costs,
            lambda number: cluster._around(number, method, self.status == "fail"),
            method,
        )


class RpcClient:
    """A client that calls methods of services."""

    def __init__(self, cluster: Rpc, name: str) -> None:
        self._cluster = cluster
        self.name = name

    @aliases(attempt="timeout")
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
            The most time for the whole call, retries included. Then the client stops waiting, but the method may still
            run. Calls that the method itself makes must end by then, too.
        timeout : duration, optional
            How long each request waits for an answer. The next one follows after the wait that ``retry`` sets.
        reply : {bool, int, float, str, list, dict}, optional
            The expected type of the result. If it has another type, the call ends with ``"info"``, since the method has
            run; over TCP the client then reads nothing more from this connection, as in Go.
        attempt
            The old name of ``timeout``.

        Examples
        --------
        >>> import distlab as dl
        >>> rpc = dl.Rpc("arith")
        >>> call = rpc.client("ann").call("ArithService.Divide", {"A": 7, "B": 0})
        >>> rpc.run_until(call), call.status, call.error
        (True, 'fail', 'divide by zero')
        """
        wanted: dict[str, Any] = {
            "method": units.text(method, "method", "'Service.method'"),
            "params": [plain(it, f"args[{place}]") for place, it in enumerate(args)],
            "deadline": None if deadline is None else units.positive(deadline, "deadline"),
            "attempt": None if timeout is None else units.positive(timeout, "timeout"),
        }
        if reply is not None:
            wanted["wants"] = _shape(reply)
        return RpcCall(self._cluster, self._cluster.call(self.name, {"rpc": {"call": wanted}}).number)

    go = call

    def __repr__(self) -> str:
        return f"<RpcClient {self.name}>"


class Rpc(Cluster):
    """Remote procedure calls: clients, and servers with services.

    Parameters
    ----------
    services : str, Service, or mapping or sequence of these
        The services: ``"arith"`` (``ArithService.Multiply`` and ``.Divide`` of the lecture notes), ``"counter"``
        (``Counter.Add`` and ``.Read``), or your own :class:`Service`. A single one runs on the node ``server``. Several
        run on one node each, named by the key of the mapping, or by the service's name in lower case.
    nodes : int or list of str
        How many clients (``c0, c1, ...``; at most 100,000), or their names; ``client(name)`` adds more. The servers
        follow from ``services``.
    semantics : {"exactly-once", "at-most-once", "at-least-once", "maybe"}
        How often a method may run for one call. With ``"maybe"`` a request is sent only once.
    timeout : duration, optional
        How long a client waits for the response to its first datagram: by default 100 ms. Each further wait is twice as
        long. Over TCP, give each call its own ``timeout`` instead.
    tries : int, optional
        The most requests for one call, with the semantics ``"at-most-once"``; 5 by default.
    retry : Retry, optional
        Instead of ``timeout`` and ``tries``: a policy that also sets backoff, jitter, hedging and a retry budget.
    transport : {"datagrams", "tcp"}
        What carries the messages. TCP with ``semantics="maybe"`` behaves like Go's ``net/rpc``: nothing is sent again,
        there is no timeout, and a client whose connection has broken never connects again; so
        ``tolerance`` then has no crashes.
    codec : {"json", "compact"}
        The format of messages: the same bytes as Go's ``net/rpc/jsonrpc``, or a shorter one.
    compute : duration, pair of durations, or mapping
        How long methods take; by default no time. A mapping sets it by method, with ``"*"`` for all others.
    costs : mapping of str to duration
        The time that the layers ``"stub"``, ``"library"`` and ``"network"`` take in each direction; none by default.
    latency : duration, optional
        How long every message takes; for other settings use ``network``.
    mutant : str, optional
        A rule that is broken, for mutation tests: one of ``Rpc.mutants``.
    trace : {"full", "summary", "off"}
        What to record. Without a full trace, calls have no ``stack``.
    **options
        As for :class:`distlab.Cluster`.
    clients
        The old name of ``nodes``.

    Raises
    ------
    ParameterError
        If ``retry`` contradicts ``semantics``, such as a number of tries where requests are sent until answered, ...
    ParameterTypeError
        If a method of a service is defined with ``async def``.
    SerializationError
        If a service has attributes that are not data.

    Notes
    -----
    The state of a service is on disk and survives a crash, whatever the semantics.

    Examples
    --------
    >>> import distlab as dl
    >>> rpc = dl.Rpc("arith", nodes=["ann"], retry=dl.Retry("100ms", factor=2), latency="10ms")
    >>> _ = rpc.fates("server", "ann", ["lost"])
    >>> call = rpc.client("ann").call("ArithService.Multiply", {"A": 7, "B": 8})
    >>> rpc.run_until(call), call.result, call.status, call.attempts, call.latency
    (True, 56, 'ok', 2, 0.12)
    >>> rpc.executions  # the second request was answered from memory
    1
    """

    _protocol = "rpc"
    _counts_from_trace = True
    _limit = Limit(("wipe",), within=("lossy",), options={"services": "counter", "clients": 3})
    _kept = ("_config", "_costs", "_usual", "_faults_until")
    _faults_until = 0  # the time of the last one that is planned
    _usual: list[Any] | None = None  # a method and its arguments, which clients call unless something else is said
    tolerance = Tolerance(
        hazards=(*CRASHES, *DELAYS, *LOSSES, "duplicates", *CLOCKS),
        most_down=ALL,
        heals="20min",  # a connection may notice only then that nobody is there
        idle=("running", "open"),
        load={"rate": 40.0},
    )
    mutants: ClassVar[tuple[str, ...]] = (
        *("forget_replies", "two_writes", "new_number", "forget_early", "ignore_lives", "assume_done"),
        "assume_failed",
    )
    _provoked: ClassVar[Mapping[str, Provocation]] = {
        "two_writes": Provocation({"disk": Disk(sync=("0ms", "30ms"))}),
        "ignore_lives": Provocation({"semantics": "at-most-once"}),
        **dict.fromkeys(
            ("assume_done", "assume_failed"),
            Provocation({"semantics": "at-most-once", "retry": Retry("50ms", tries=2)}),
        ),
    }

    @aliases(clients="nodes")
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
            if options.get("network") is not None:
                raise ParameterError("latency", latency, "None beside a network, which says how long messages take")
            options["network"] = Network(latency=latency)
        units.choice(semantics, "semantics", SEMANTICS)
        if mutant is not None:
            units.choice(mutant, "mutant", self.mutants)
        if timeout is not None and units.choice(transport, "transport", ("datagrams", "tcp")) == "tcp":
            raise ParameterError("timeout", timeout, "None over TCP, which retransmits by itself: use call(timeout=)")
        offers = _offers(services)
        names = client_names(nodes, KEY_ENTRIES * len(offers), "nodes")
        if taken := [name for name in names if name in offers]:
            raise ParameterError("nodes", names, f"no server's name ({taken[0]})")
        if not isinstance(costs, Mapping | None):
            raise ParameterTypeError("costs", costs, "a mapping of layers to durations")
        self._costs = {
            units.choice(layer, "costs", LAYERS[1:]): units.seconds(nanoseconds(it, f"costs[{layer!r}]"))
            for layer, it in (costs or {}).items()
        }
        self._config: dict[str, Any] = {
            "semantics": semantics.replace("-", "_"),
            "retry": _retry(retry, timeout, tries, semantics),
            "codec": units.choice(codec, "codec", ("json", "compact")),
            "transport": units.choice(transport, "transport", ("datagrams", "tcp")),
            "services": {name: node for node, (name, _) in offers.items()},
            "server": next(iter(offers)),
            "compute": _compute(compute, _callable(services)),
            "cost": sum(nanoseconds(it, "costs") for it in (costs or {}).values()),
            "tcp": {"congestion": "reno", "least": units.SECOND // 5, "keep_alive": {}},
            "mutant": mutant,
        }
        self._usual = next((USUAL[it[0]] for it in offers.values() if it in BUILT_IN.values()), None)
        options.setdefault("trace", "full")
        servers = {node: {"rpc": {"config": self._config, "service": offer}} for node, (_, offer) in offers.items()}
        super().__init__({**servers, **{name: {"rpc": {"config": self._config}} for name in names}}, **options)
        if (semantics, transport) == ("maybe", "tcp"):
            hazards = tuple(it for it in self.tolerance.hazards if it not in CRASHES)
            self.tolerance = replace(self.tolerance, hazards=hazards)

    @property
    def servers(self) -> list[str]:
        """The names of the nodes that offer services."""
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
            raise ParameterError("name", name, "the name of a client, which no server has")
        if not self._world.has_node(name):
            self._join({name: {"rpc": {"config": self._config}}})
        return RpcClient(self, name)

    def run(self, until: Duration | None = None, *, progress: bool = False) -> Self:
        """Run until a simulated time; with None, until no event is left.

        Raises
        ------
        ParameterError
            With None, if calls wait for ever: they are sent until answered, to a server that nobody brings back.

        Examples
        --------
        >>> import distlab as dl
        >>> rpc = dl.Rpc("counter").crash("server")
        >>> call = rpc.client("c0").call("Counter.Add", 1)
        >>> rpc.run()
        Traceback (most recent call last):
        ...
        distlab.ParameterError: c0: waits for ever for server, which is down
        >>> rpc.recover("server").run_until(call)
        True
        """
        units.flag(progress, "progress")
        if until is None and self._config["semantics"] in INSISTING:
            with self._explained():
                if self._faults_until > self._world.now:
                    self._world.run_until(self._faults_until)
                waiting = Waiting(self._world)
                if waiting.can_happen(self.servers):
                    self._world.run_while(waiting.goes_on, None)
                if waiting.found is not None:
                    who, whom = waiting.found
                    raise ParameterError(who, None, "", f"waits for ever for {whom}")
        return super().run(until, progress=progress)

    def _plan_faults(self, plan: Plan) -> None:
        super()._plan_faults(plan)
        self._faults_until = max([self._faults_until, *(at_ns for at_ns, _ in plan._for(self))])

    @workload_method(unused=KEY_OPTIONS)
    def workload(  # type: ignore[override]
        self, method: str | None = None, *args: Any, clients: Clients = None, **options: Unpack[WorkloadOptions]
    ) -> Load:
        """Start a workload: clients call a method again and again.

        Parameters
        ----------
        method : str, optional
            ``"Service.method"``; by default the call of the last workload, or a call of a built-in service.
        *args
            Its arguments.
        clients : int or list of str, optional
            How many clients, or their names; by default all that exist.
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
                raise ParameterError("method", method, "'Service.method': which method of your service is meant?")
            method, args = self._usual[0], tuple(self._usual[1:])
        command = (units.text(method, "method", "'Service.method'"), *(json.dumps(plain(it, "args")) for it in args))
        names = self.clients if clients is None else client_names(clients, KEY_ENTRIES * len(self.servers))
        for name in new_clients(names, self.servers, self._world):
            self.client(name)
        self._usual = [method, *args]
        return self.load(workload_of(self, names, options, mix={"command": 1.0}, commands=[command]))

    def _put_clients(self, start: float, until: float) -> None:
        load = self.tolerance.load
        if load is None or "method" in load:
            return super()._put_clients(start, until)
        if self._usual is not None:
            method, *args = self._usual
            self.workload(method, *args, **load, start=start, until=until)
        elif not self._agenda and not len(self.history):
            raise ParameterError("workload", None, "a workload, or calls: which method of your service is meant?")
        return None

    @property
    def executions(self) -> int:
        """How many method executions all servers have completed, including those that raised an exception."""
        return sum(int(self.status(name)["executions"]) for name in self.servers)

    def service_state(self, server: str = "server") -> Any:
        """Return the state of a service on disk: the number of a counter, or the attributes of your own service.

        Attributes of its class are included if the methods may change them.
        """
        if self._known(server) not in self.servers:
            raise ParameterError("server", server, f"a node with a service: {', '.join(self.servers)}")
        _, disk = self._world.state(server, {"disk": {"rpc": {"service": True}}})
        return _shown(disk["rpc"]["service"])

    @property
    def segments(self) -> Segments:
        """The TCP segments of all connections."""
        return captured(self._recorded("segments", "full"))

    def explore(self, depth: int | None = None, **options: Any) -> Exploration:
        """Explore the pending calls as :meth:`distlab.Cluster.explore` does, with clocks that stand still.

        If there are none, and ``calls`` are not given, the first client makes one: the last one of :meth:`workload`, or
        one that changes something, with the argument 1. Over TCP, nothing is retransmitted by default while segments
        are under way: see :meth:`distlab.Tcp.explore`.

        Calls that are sent until they are answered could be repeated without end. So for these, and for a call that the
        exploration makes itself, only one timer expires, unless ``faults=dl.Budget(timeouts=...)``, ``depth``,
        ``max_states`` or ``time_limit`` is given.

        Raises
        ------
        ParameterError
            If there is no call, and no method of your own service can be called with whole numbers.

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
        has_none = not options.get("calls") and bool(self.clients) and not has_calls(self._world)
        if has_none:
            method, *args = self._example()
            wanted = {"method": method, "params": [plain(it, "args") for it in args]}
            options["calls"] = {self.clients[0]: [{"rpc": {"call": wanted}}]}
        if has_none or self._config["semantics"] in INSISTING:
            options = ends(options)
        return super().explore(**options)

    def _example(self) -> list[Any]:
        """A method and its arguments, for who has not said what to call."""
        offers = [self._world.state(it, {"disk": {"rpc": {"service": True}}})[1] for it in self.servers]
        own = (it["rpc"]["service"]["custom"] for it in offers if "custom" in it["rpc"]["service"])
        found = self._usual or next(filter(None, map(example, own)), None)
        if found is None:
            raise ParameterError("calls", None, "the calls to explore: which method of your service is meant?")
        return found

    def _around(self, number: int, method: str, failed: bool) -> tuple[int, int]:
        """How many bytes of a request, and of a reply, are neither arguments nor results."""
        if self._config["codec"] == "compact":
            size = max(1, -(-number.bit_length() // 7))
            return size + 2 + len(method.encode()), size + failed
        reply = '{{"id":{},"result":null,"error":}}\n' if failed else '{{"id":{},"result":,"error":null}}\n'
        return len(f'{{"method":,"params":[],"id":{number}}}\n') + _size(method), len(reply.format(number))


def _size(text: str) -> int:
    """How many bytes a text takes in Go's JSON, where some characters are written by their numbers."""
    written = json.dumps(text, ensure_ascii=False)
    return len(written.encode()) + sum(5 * (it in "<>&") + 3 * (it in "\u2028\u2029") for it in written)


def _shape(reply: Any) -> str:
    if not isinstance(reply, type) or reply not in SHAPES:
        raise ParameterTypeError("reply", reply, f"one of the types {', '.join(it.__name__ for it in SHAPES)}, or None")
    return SHAPES[reply]


def _offers(service: Any) -> dict[str, tuple[str, Any]]:
    """By node, what a service is called and what it is as data."""
    if isinstance(service, Mapping):
        offers = {node: _offer(it, f"services[{node!r}]") for node, it in service.items()}
    elif isinstance(service, Sequence) and not isinstance(service, str):
        offers = {}
        for place, it in enumerate(service):
            offer = _offer(it, f"services[{place}]")
            offers[offer[0].lower()] = offer
    else:
        return {"server": _offer(service, "services")}
    count = len(service)
    if not offers or len({name for name, _ in offers.values()}) != count or len(offers) != count:
        raise ParameterError("services", service, "services with different names, at least one")
    return offers


def _offer(service: Any, parameter: str) -> tuple[str, Any]:
    if isinstance(service, str):
        return BUILT_IN[units.choice(service, parameter, tuple(BUILT_IN))]
    if not isinstance(service, Service):
        allowed = "'arith', 'counter', or an instance of a class derived from distlab.Service"
        raise ParameterTypeError(parameter, service, allowed)
    kind = type(service)
    refuse_async(kind, parameter)
    if not methods(kind):
        raise ParameterError(parameter, service, "a service with a method that can be called")
    try:
        state = encode(attributes(service))
        name = state_machine(kind, state)
    except SerializationError as error:
        where = error.parameter.partition("[")
        raise SerializationError(
            f"{parameter}{where[1]}{where[2]}", error.value, error.allowed, error.problem
        ) from None
    return kind.__name__, {"custom": {"name": kind.__name__, "kind": name, "state": state}}


def _shown(service: Any) -> Any:
    if isinstance(service, str):
        return None
    ((kind, content),) = service.items()
    return state_of(machine_class(content["kind"]), decode(content["state"])) if kind == "custom" else content


def _retry(retry: Any, timeout: Any, tries: Any, semantics: str) -> dict[str, Any]:
    """Return the retry policy as data for the simulator; refuse one that contradicts the delivery semantics."""
    prefix = "" if retry is None else "retry."
    if retry is None:
        if timeout is not None:
            units.positive(timeout, "timeout")
        most = None if tries is None else units.count(tries, "tries", most=10**6)
        retry = Retry("100ms" if timeout is None else timeout, factor=2, tries=most)
    elif not isinstance(retry, Retry):
        raise ParameterTypeError("retry", retry, "a distlab.Retry; timeout= takes a duration")
    elif timeout is not None or tries is not None:
        name, given = ("tries", tries) if timeout is None else ("timeout", timeout)
        raise ParameterError(name, given, "None beside retry, which sets that itself")
    data = cast("dict[str, Any]", retry.to_data())
    insists = semantics in ("at-least-once", "exactly-once")
    for name in ("tries", "budget") if insists else ("hedge", "budget") if semantics == "maybe" else ():
        if data[name] is not None:
            why = (
                f"calls are sent until they are answered ({semantics})" if insists else "nothing is sent again (maybe)"
            )
            raise ParameterError(prefix + name, getattr(retry, name), f"None, since {why}")
    if semantics == "maybe" and data["tries"] not in (None, 1):
        raise ParameterError(f"{prefix}tries", retry.tries, "None, since nothing is sent again (maybe)")
    if semantics == "at-most-once" and data["tries"] is None:
        data["tries"] = _TRIES
    return data


def _callable(services: Any) -> list[str]:
    """All methods that clients can call, as ``Service.method``; the services are known to be right."""
    if isinstance(services, str | Service):
        services = [services]
    found: list[str] = []
    for it in services.values() if isinstance(services, Mapping) else services:
        found += (
            BUILT_IN_METHODS[it] if isinstance(it, str) else [f"{type(it).__name__}.{m}" for m in methods(type(it))]
        )
    return found


def _compute(compute: Any, known: Sequence[str]) -> dict[str, Any]:
    if compute is None:
        return {}
    if isinstance(compute, Mapping):
        for name in compute:
            units.choice(name, "compute", ("*", *known))
        return {"" if name == "*" else name: units.span(it, f"compute[{name!r}]") for name, it in compute.items()}
    return {"": units.span(compute, "compute")}
