"""The ``LoadBalancer`` cluster."""

from __future__ import annotations

import inspect
from collections.abc import Mapping, Sequence
from dataclasses import replace
from numbers import Integral
from typing import Any, ClassVar, Literal, Unpack

import numpy as np
from numpy.typing import ArrayLike

from ... import units
from ..._support._rules import Rule, Rules, needs, not_with, refused
from ..._support._tables import table
from ...cluster import Cluster, Traits
from ...cluster.faults.machine_use import NO_DISK, Uses
from ...cluster.faults.scenarios import Limit
from ...cluster.faults.tolerance import require_one_argument
from ...cluster.hardware import stated
from ...cluster.nodes.portrait import NodeSummary, Tone
from ...cluster.options import ClusterOptions
from ...cluster.replay.journal import journaled
from ...cluster.workload_options import Clients, WorkloadOptions, workload_method, workload_of
from ...cluster.workloads.workload import Load, Workload
from ...distributions import Exponential, in_seconds
from ...errors import AssumptionWarning, ParameterError, UnexplorableError, warn
from ...exploring.exploration import Exploration
from ...queueing.prediction import Prediction
from ...traffic.contention import refuse_contended_costs, refuse_contention
from ...traffic.trace import RequestTrace
from ...units import Duration
from ..rpc.retry import Retry
from ..sizes import client_names, limited_names, new_clients
from ._code import function_named, keep_policy, register
from .changes import PoolChanges
from .client import LoadBalancerClient, PoolRequest, request_call
from .custom_placement import class_of
from .demands import FROM_TRACE, Demands, idempotence, of_keys, of_trace
from .fault_model import MUTANT_SCENARIOS, TOLERANCE, tolerance_of
from .measurements import Measured
from .nodes import (
    PROTOCOL,
    Callees,
    balancer_node,
    client_node,
    naming_work,
    server_nodes,
)
from .policy import PolicyFunction, machine_data, machine_of, takes_feedback, title_of
from .protection import Backlog, CircuitBreaker, HealthCheck, OutlierEjection, Redispatch
from .proxies import HAProxy, Nginx
from .rules import CUSTOM, DEADLINE_RULES, PRIORITY_RULES
from .schedule import PoolSchedule
from .settings import (
    DECIDED_BY_PROXY,
    LISTEN_BACKLOG,
    MAX_SERVERS,
    OPERATOR,
    RULES,
    PoolSettings,
    listing,
    used_options,
    validated,
    weight_scale,
)
from .theory import (
    balancer_service,
    hop_latency,
    overlap_briefly,
    predict,
    refuse_service_as_work,
    steady_load,
    warn_of_busy_balancers,
    warn_of_early_retries,
)
from .warming import Popularity, period_of, popularity_of
from .words import WORDS

__all__ = ["LoadBalancer"]

PolicyName = Literal["random", "round-robin", "least-connections", "two-choices", "peak-ewma", "hash", "queue"]

DEFAULT_SERVERS = 10
DEFAULT_WORK = Exponential("10ms")
FIRST_CLIENT = "c0"

MAX_UNSEEN = 0.1
"""The share of requests for keys beyond those of a trace, above which its hit rates are doubted."""

_CACHED_BACKEND = [refused(needs("cache")), refused(needs("backend"))]
_WARM_RULES = Rules(warm=Rule(lambda warmed: not warmed, "if the workload reaches no pool with cache="))


@DEADLINE_RULES.document
@RULES.document
@Rules(
    nodes=refused(not_with("servers")),
    hit_work=refused(needs("cache")),
    ttl=_CACHED_BACKEND,
    coalesce=_CACHED_BACKEND,
    proxy=refused(Rule(lambda given: given.was_passed("policy"), "with policy=", "its directives choose the servers")),
    **dict.fromkeys(DECIDED_BY_PROXY, refused(not_with("proxy", advice="only its directives configure the balancers"))),
)
class LoadBalancer(PoolChanges, Measured, Cluster):
    """A pool of servers with queues behind load balancers, and clients with timeouts and retries.

    Parameters
    ----------
    servers : int or list of str, optional
        The number of servers (``s0, s1, ...``; 10 by default, at most 10,000), or their names.
    work : Distribution, duration, pair of durations, mapping, or callable
        The service time of a request. A mapping sets it by server, with ``"*"`` for all others. A function
        ``work(held)`` gives it for the number of requests that a server holds when one starts, from 1; see Notes.
        ``slow(server, factor=...)`` stretches it. ``extra=`` does not: it delays the server's messages one by one.
    workers : int, or mapping of str to int
        The number of requests that a server serves at once. A mapping sets it by server, as for ``work``.
    policy : str or callable
        The rule by which a balancer picks a server: ``"round-robin"`` (nginx's smooth weighted order), ``"random"``
        (by weight), ``"least-connections"`` (fewest outstanding requests for its weight; ties at random),
        ``"two-choices"`` (the same among ``choices`` random servers), ``"peak-ewma"`` (of two servers, the lower
        product of latency and outstanding requests plus one), ``"hash"`` (by key, on a
        :class:`distlab.hashing.HashRing`), or ``"queue"`` (requests wait at the balancer until a worker is free, even
        while all servers are down, and go to the server with the fewest). Or a function ``policy(request, servers)``
        that returns a name; see Notes.
    timeout : duration, optional
        The time for which a client waits for one try; unlimited by default. The server still does the work.
    health_check : HealthCheck or duration, optional
        Active health checks, or only their interval.
    seed
        As for :class:`distlab.Cluster`.

    Other Parameters
    ----------------
    nodes : int or list of str, optional
        The same as ``servers``, under the name that every system accepts.
    cores : int, optional
        The number of cores of a server, whose ``workers`` are then its threads. Those that are working share the cores
        equally, and one that waits for the ``backend`` uses none. By default each worker has its own.
    discipline : {"fifo", "lifo", "processor-sharing"}
        The order in which waiting requests are served. Under processor sharing none waits: all share the workers,
        and a request uses none during a call to the ``backend``. So ``workers`` are then the cores of a server, and
        ``capacity`` its threads.
    capacity : int, or mapping of str to int, optional
        The maximum number of requests in a server, waiting or in service. One more is refused at once, and its try
        fails. Unlimited by default.
    crash_when_full : duration, optional
        With this, one request more than ``capacity`` kills the server's process, as a lack of memory does. It restarts
        after this time.
    proxy : HAProxy or Nginx, optional
        The real proxy that the balancers model, with its settings. Each try then opens a connection, which takes a
        round trip and counts as waiting at the balancer. A connection that times out is the error ``"no server"``.
    weights : mapping of str to float, or list of float, optional
        The weight of each server; 1 for those that are left out. A server with weight 0 gets no requests.
    choices : int, optional
        The number of distinct random servers that are compared: by default 2, or for a policy function all of them.
    decay : duration, optional
        The time constant with which a peak of latency is forgotten; 10 s by default.
    bound : float, optional
        Consistent hashing with bounded loads. A server that has this multiple of the mean number of
        outstanding requests, such as 1.25, passes further ones to the next server on the ring.
    vnodes : int, optional
        The number of virtual nodes of a server of weight 1; 64 by default.
    placement : distlab.hashing.Placement or its class, optional
        Replaces the ring, as in ``placement=dl.hashing.Modulo``. Servers that are drained, unhealthy or
        ejected are removed from it. It can be your own; see Notes.
    backlog : int, duration with a unit, or Backlog, optional
        A queue at each balancer, by its maximum length or the longest wait in it, as in ``100`` or ``"1s"``. The policy
        then picks among the servers with a free worker. ``"queue"`` has an unlimited one by default.
    redispatch : bool, int or Redispatch, optional
        Whether a balancer sends a refused request to another server, or how often; True means 3 times. A process that
        was killed with ``crash(lose_unsynced=False)`` refuses at once. A paused server or a crashed machine is silent.
    balancers : int or list of str
        The number of balancers (``lb0, lb1, ...``), or their names. Each request goes to a random one, and each
        balancer knows only the requests that it has sent itself.
    report_every : duration, optional
        The interval at which all servers report their queue length, at the same moment. The policy then uses only the
        last report, in place of the outstanding requests.
    retry : Retry, optional
        The clients' retries, with backoff, jitter, hedging and a budget; at most 5 tries by default. They follow every
        failure, or those that ``retry.on`` names as :attr:`PoolRequest.error` does, such as ``"refused"``.
        With ``timeout``, ``retry.first`` is the pause after a failed try. Without it, the next try is also sent when
        that time has passed without a response. The last try is then awaited for its backoff, but for at least 10 s and
        200 times the mean work. Without ``retry``, a request has one try. A retry avoids the servers that its
        request has tried, but to a ``proxy`` it is a new request. With ``retry.hedge``, and without ``timeout`` and
        ``retry.first``, a slow request gets only its hedges.
    fanout : int, or pair of int
        The number of distinct servers to which a request goes. It succeeds when all have responded, or with ``(k, n)``
        when the first k of n have. A retry or hedge sends one more copy for each missing response, and responses from
        any distinct servers suffice.
    cache : int, optional
        The number of keys in each server's LRU cache; no cache by default. It starts empty, unless a workload has
        ``warm=True``. See also :meth:`flush_cache`.
    hit_work : Distribution, duration, or pair of durations, optional
        The service time of a request whose key is in the cache, in place of ``work``. With a ``backend``, a hit by
        default takes the same work as a miss, and saves only the call. Without one, ``cache`` needs this option.
    backend : str, list of str, distlab.hashing.Placement, or generator function, optional
        In a :class:`distlab.System`: the part to which a server sends each request after its own work, while it holds
        the worker (but see ``discipline``). Of several parts, it is the owner of the key on a hash ring, or in the
        placement. For a function, see Notes. With ``cache``, a read that hits gets the cached value, a miss fills the
        cache, and a write invalidates that server's entry when its result arrives.
    ttl : duration, optional
        The time for which a value from the backend stays in the cache; unlimited by default.
    coalesce : bool
        Whether a miss waits for the result of an earlier miss of its key, instead of calling the backend too.
    errors : float, or mapping of str to float, optional
        The probability that a server fails a request at once, without doing its work. See also :meth:`fail_fast`.
    error_status : {500, 502, 503, 504}, optional
        The HTTP status of those errors, which decides whether a ``proxy`` retries them; 500 by default. It must be
        given if the proxy retries only other statuses.
    listen_backlog : int, optional
        The number of a ``proxy``'s connections that a paused server still accepts; 511 by default.
    ejection : OutlierEjection, optional
        The ejection of servers whose requests keep failing.
    breaker : CircuitBreaker, optional
        A circuit breaker in each client.
    slow_start : duration, optional
        The time over which the weight of a server grows from a tenth to its full value, after it was added, became
        healthy again, or returned from an ejection.
    drop_expired : bool or duration
        Whether a waiting request is dropped if its client has given up when its turn comes. With a duration, it is
        also dropped if no more than that is left of its timeout.
    codel : bool, duration, or pair of durations, optional
        CoDel, in its form for servers. If every request in an interval has waited longer than the target, those that
        have waited twice as long are dropped in the next one. Give the target, or ``(target, interval)``; True means
        ``("5ms", "100ms")``. Each priority is measured on its own.
    red : pair of int, optional
        Random early drop. An arrival is refused with a probability that grows from 0 to 1 between these two numbers of
        waiting requests. Like ``codel``, it acts on the balancers' ``backlog`` if any, or else on the servers' queues.
    cancel_hedges : bool or "start"
        Whether a balancer cancels the other tries of a request once it is served, waiting or in service. Faults and
        service times for the message ``forward`` apply to its ``cancel`` too. ``"start"`` makes *tied requests* of the
        hedges or of the copies of ``fanout=(1, 2)``: a server also tells the balancer when it starts on one. That then
        cancels those that still wait, and sends no further hedge.
    random_start : bool
        Whether each balancer starts at a random server, and not at the first.
    mutant : str, optional
        A deliberate bug, for mutation testing: one of ``LoadBalancer.mutants``.
    **options
        As for :class:`distlab.Cluster`.

    Raises
    ------
    ParameterError
        If ``choices`` or ``fanout`` exceeds the number of servers, a mapping names an unknown server, all weights are
        0, or an option is given that the policy does not use.

    Warns
    -----
    NoEffectWarning
        If other options leave one without effect, as ``policy="queue"`` does with ``capacity``.

    Notes
    -----
    A request that a crash or the network loses counts as outstanding until its timeout, or until the balancer's audit
    finds it, after about 3 s or 60 times the mean work. With a queue at the balancer, it blocks a worker until that
    audit. A worker is then also idle for one round trip between two requests, which :meth:`offered_load` includes.
    Several balancers each send a worker one request, and so fill these gaps; the offered load is then a lower bound.
    A ``proxy`` makes no audits.

    A ``work`` function is called in advance: for each number up to 128, and then in steps of 5 % up to 100,000, between
    which it is interpolated. Its distributions may differ only in their scale. Costs grow as their mean does.

    A policy function gets a :class:`RequestView`, and a dict with a :class:`ServerView` of each server that may be
    picked. It must be deterministic: take random numbers from ``request.rng``. To keep state, pass a callable object:
    each balancer gets its own copy, which is forked and saved with the cluster, and reset by a crash. To load such a
    cluster in another process, pass the function or class as ``dl.load(path, nodes=[policy])``.
    The optional methods ``on_response(response)`` and ``on_failure(response)`` of an object get a :class:`ResponseView`
    for each try. A policy applies backpressure by returning :meth:`RequestView.wait`.

    Your own ``placement`` or ``backend`` is an object with the names of its ``nodes``, and a method ``lookup(key)``
    that returns one of them for a string. It is copied, forked, saved and loaded as a policy object is. When the
    available servers change, a new copy gets ``add(name)`` for each added one, and ``remove(name)`` for each that is
    out. Without ``remove``, the keys of such a server go to the next one in ``nodes``.

    A backend function gets a request with ``kind``, ``key``, ``value``, ``time``, ``rng``, the name of its ``server``,
    that server's ``region``, and the number of requests ``held`` in it. It returns a result. It yields
    ``request.call("db")`` to pass the request on, ``request.call("db", ("write", key, value))`` for another, a list of
    calls to make them at once, ``request.first(k, calls)`` to wait for only k successes, or ``request.sleep("5ms")``;
    at most 1,000 for one request. ``request.pause("1s")`` stops the whole server for that time, and
    ``request.crash("10s")`` kills it. A call takes ``timeout=``, and to a pool ``cost=`` and ``priority=``. One that
    fails raises :class:`distlab.CallFailed` at the ``yield``; a rejected compare-and-set returns False. The function is
    run again from its start with each result, so it must be deterministic and have no side effects.

    Examples
    --------
    >>> import distlab as dl
    >>> pool = dl.LoadBalancer(servers=10, policy="two-choices", work=dl.Exponential("10ms"), seed=1)
    >>> load = pool.workload(rate=800, until="2s")
    >>> pool.slow("s3", factor=10).run(until="5s")
    <LoadBalancer of 10 servers, two-choices, at 5 s, seed 1, hardware 'ideal'>
    >>> served = pool.served()
    >>> min(served, key=served.get), sum(served.values()) == len(load)
    ('s3', True)
    """

    _traits = Traits(
        protocol=PROTOCOL,
        administration=("configure", "set_errors", "set_cache", "reshard"),
        request_kinds=("request", "forward", "cancel", "started", "withdraw", "finished", "feedback", "response"),
        machine_parts=("disk", "clock"),
        breaking_point=Limit(("lie",)),
        mutant_scenarios=MUTANT_SCENARIOS,
        can_be_part=True,
        words=WORDS,
        peer_roles=("server", "balancer"),
        rare_names="assigned available balancers cancelled clients dropped fail_fast flush_cache policy reshard "
        "settings",
        check_advice="A pool stores no data: use the summary() of its workload, or put it before a store in a "
        "dl.System",
    )
    _has_rate_control = True
    _serves_at_once = True
    _kept: ClassVar[tuple[str, ...]] = (
        *("_settings", "_scale", "_added_ns", "_policy_title", "_function", "_hop", "_costs", "_balancer_service"),
        *("_is_warmed", "_warm_loads"),
    )
    _scale: float  # converts weights to the simulator's integers
    _policy_title: str
    _function: tuple[str, int] | None  # identifies a policy function, or the class of a policy object
    _code: list[Any]  # keeps that alive, with a backend function and placements' classes, since nodes have only names
    _callees: Callees = None
    tolerance = TOLERANCE
    mutants: ClassVar[tuple[str, ...]] = tuple(MUTANT_SCENARIOS)

    def __init__(
        self,
        servers: int | Sequence[str] | None = None,
        *,
        nodes: int | Sequence[str] | None = None,
        work: Any = DEFAULT_WORK,
        workers: int | Mapping[str, int] = 1,
        cores: int | None = None,
        discipline: Literal["fifo", "lifo", "processor-sharing"] = "fifo",
        capacity: int | Mapping[str, int | None] | None = None,
        crash_when_full: Duration | None = None,
        proxy: HAProxy | Nginx | None = None,
        listen_backlog: int | None = None,
        policy: PolicyName | PolicyFunction = "round-robin",
        weights: Mapping[str, float] | Sequence[float] | None = None,
        choices: int | None = None,
        decay: Duration | None = None,
        bound: float | None = None,
        vnodes: int | None = None,
        placement: Any = None,
        backlog: int | str | Backlog | None = None,
        redispatch: bool | int | Redispatch | None = None,
        balancers: int | Sequence[str] = 1,
        report_every: Duration | None = None,
        timeout: Duration | None = None,
        retry: Retry | None = None,
        fanout: int | tuple[int, int] = 1,
        cache: int | None = None,
        hit_work: Any = None,
        backend: Any = None,
        ttl: Duration | None = None,
        coalesce: bool = False,
        errors: float | Mapping[str, float] | None = None,
        error_status: int | None = None,
        health_check: HealthCheck | Duration | None = None,
        ejection: OutlierEjection | None = None,
        breaker: CircuitBreaker | None = None,
        slow_start: Duration | None = None,
        drop_expired: bool | Duration = False,
        codel: bool | Duration | tuple[Duration, Duration] | None = None,
        red: tuple[int, int] | None = None,
        cancel_hedges: bool | Literal["start"] = False,
        random_start: bool = False,
        mutant: str | None = None,
        **options: Unpack[ClusterOptions],
    ) -> None:
        given = dict(locals())
        if mutant is not None:
            given["mutant"] = units.choice(mutant, "mutant", self.mutants)
        if work is DEFAULT_WORK and not self._part_name:
            refuse_service_as_work(options.get("service"))
        size, parameter = (servers, "servers") if nodes is None else (nodes, "nodes")
        names = limited_names(DEFAULT_SERVERS if size is None else size, parameter, "s", MAX_SERVERS)
        self._settings = settings = replace(self._as_part(validated(names, given)), feedback=takes_feedback(policy))
        if inspect.isgeneratorfunction(backend):
            require_one_argument(backend, "backend", "a generator function of one request")
            self._settings = settings = replace(settings, logic=register(backend))
        self._scale, self._added_ns = 1.0 if proxy else weight_scale(settings.weights), {}
        machine = machine_of(policy, self._scale, settings.cancel_hedges) if settings.policy == CUSTOM else None
        self._policy_title = settings.policy if machine is None else title_of(policy)
        self._function = None if machine is None else (machine.name, machine.number)
        self._find_code()
        self._create_nodes(names, None if machine is None else machine_data(machine), options)
        self._hop = hop_latency(stated(options, "network"), stated(options, "service"))
        self._balancer_service = balancer_service(stated(options, "service"), settings.balancers)
        self._check_options(given)

    def _fit_tolerance(self) -> None:
        initial = {name: work for name, work in self._settings.work.items() if name not in self._added_ns}
        tolerance = tolerance_of(replace(self._settings, work=initial), is_lossy=self._has_lossy_network())
        if tolerance != TOLERANCE:
            self.tolerance = tolerance

    def _create_nodes(self, servers: list[str], machine: tuple[str, bytes] | None, options: ClusterOptions) -> None:
        """Create the world with the servers and the balancers. Those of a proxy use TCP."""
        settings = self._settings
        balancer = balancer_node(settings, self._scale, machine, self._callees)
        with naming_work():
            members = server_nodes(settings, servers, self._callees, self._region_of)
            super().__init__(members | dict.fromkeys(settings.balancers, balancer), **options)
        for name in settings.balancers if settings.proxy else ():
            self._world.use_tcp(name, LISTEN_BACKLOG if settings.listen_backlog is None else settings.listen_backlog)

    def _uses_tcp(self) -> bool:
        return self._settings.proxy is not None

    def _check_options(self, given: Mapping[str, Any]) -> None:
        refuse_contention(given["work"], map(self._settings._parallelism_of, self._settings.work))
        if any(self._settings.errors.values()):
            self._check_error_status()
        warn_of_early_retries(self._settings, self._hop)
        RULES.check(self._settings, *used_options(self._settings, given))

    def _as_part(self, settings: PoolSettings) -> PoolSettings:
        """Return the settings with those that a system gives its pools."""
        return settings

    def _configured_use(self, uses: Uses, node: str | None) -> Uses:
        if self._function is None and not self._settings._may_read_clock():
            reason = 'it reads its clock only with options such as drop_expired= or policy="peak-ewma"'
            uses = uses._replace(no_clock=reason)
        if node not in self.balancers:
            return uses._replace(no_writes="" if node is None else NO_DISK, times_its_work=True)
        if self._scheduled or self._world.has_node(OPERATOR):
            return uses
        return uses._replace(no_writes="it writes to its disk only when servers are added, drained or reweighted")

    def _unshare(self) -> None:
        super()._unshare()
        vars(self).pop("_filling", None)

    def _restore(self) -> None:
        super()._restore()
        self._find_code()  # fails now, and not at the first request
        self._keep_code()

    def _find_code(self) -> None:
        self._code = [function_named(*function) for function in (self._function, self._settings.logic) if function]
        self._code += [class_of(name, number) for name, number, _ in self._settings._custom_placements]

    def _keep_code(self) -> None:
        for function in filter(None, (self._function, self._settings.logic)):
            keep_policy(*function)
        for name, number, _ in self._settings._custom_placements:
            keep_policy(name, number)

    def _require_runnable(self) -> None:
        settings = self._settings
        if self._callees is None and (backends := settings.backends or (settings.logic or ())[:1]):
            problem = f"a pool with the backend {listing(backends)} runs only as a part of dl.System({{...}})"
            raise ParameterError("backend", backends[0], "None outside of a system", problem)
        if self._callees is None and settings.drop_expired is not None:
            DEADLINE_RULES.check(settings, "drop_expired", once=(self, "drop_expired"))

    _require_fault_runs = _require_explorable = _require_runnable

    # -- nodes and settings ---------------------------------------------------------------------------

    @property
    def servers(self) -> list[str]:
        """The names of the servers, including drained ones."""
        return list(self._settings.work)

    @property
    def balancers(self) -> list[str]:
        """The names of the balancers."""
        return list(self._settings.balancers)

    @property
    def nodes(self) -> list[str]:
        """The names of the servers and of the balancers."""
        return [*self._settings.work, *self._settings.balancers]

    @property
    def clients(self) -> list[str]:
        """The names of the clients."""
        others = {*self.nodes, OPERATOR}
        return [name for name in self._world.names if name not in others]

    @property
    def policy(self) -> str:
        """The name of the policy, or of the policy function."""
        return self._policy_title

    @property
    def settings(self) -> PoolSettings:
        """The validated arguments, with the servers and weights as they are now."""
        it = self._settings
        own: dict[str, Any] = {"own_workers": dict(it.own_workers), "own_capacity": dict(it.own_capacity)}
        return replace(it, work=dict(it.work), weights=dict(it.weights), errors=dict(it.errors), **own)

    def _relay_nodes(self) -> Sequence[str]:
        return self.balancers

    # -- requests -------------------------------------------------------------------------------------

    @journaled
    def client(self, name: str) -> LoadBalancerClient:
        """Return the client with this name. The first call with a name adds it to the cluster."""
        name = units.name(name, "name", "the name of a client")
        if name == OPERATOR or (self._world.has_node(name) and name in self.nodes):
            raise ParameterError("name", name, f"a name other than those of servers, balancers and {OPERATOR!r}")
        if not self._world.has_node(name):
            self._join({name: client_node(self._settings, None, self._callees)})
        return LoadBalancerClient(self, name)

    @journaled
    def request(
        self, key: str | None = None, *, cost: Duration | None = None, priority: int | None = None
    ) -> PoolRequest:
        """Send one request from the client ``c0``, as :meth:`LoadBalancerClient.request` does.

        Examples
        --------
        >>> import distlab as dl
        >>> pool = dl.LoadBalancer(5, policy="hash")
        >>> request = pool.request("cart:17")
        >>> pool.run_until(request), request.server == dl.hashing.HashRing(pool.servers).lookup("cart:17")
        (True, True)
        """
        request_call(key, cost, priority)  # before the client is added
        return self.client(FIRST_CLIENT).request(key, cost=cost, priority=priority)

    @PRIORITY_RULES.document
    @_WARM_RULES.document
    @workload_method(unused=("reads", "mix", "width"), recorded=("kinds", "costs"))
    def workload(  # type: ignore[override]
        self,
        clients: Clients = None,
        *,
        cost: Any = None,
        priority: Any = None,
        warm: bool = False,
        **options: Unpack[WorkloadOptions],
    ) -> Load:
        """Start a workload of requests: an open loop with ``rate``, and a closed loop without it.

        A closed loop slows down with the pool, so its latencies hide overload (coordinated omission).

        Parameters
        ----------
        clients : int or list of str, optional
            The number of clients, or their names; one by default. Each has its own retry budget and circuit breaker.
        cost : Distribution, duration, mapping, callable or "trace", optional
            The service time of each request. It is drawn once, and its retries and hedges take as long. It replaces
            the pool's ``work``, but a server whose mean ``work`` is twice the default takes twice as long. A mapping
            gives it by key, or by a trace's kind such as ``"GET"``, with ``"*"`` for all others. A function is called
            as ``cost(key, kind)``. By default a trace's own costs apply, unless the pool was given a ``work``; then
            pass ``"trace"``.
        priority : int, mapping or callable, optional
            The priority of each request, in the same forms; 0 by default. Waiting requests of a higher priority go
            first, and an arrival that finds no room displaces the last one of a lower priority.
        warm : bool
            Whether the caches get, at the workload's start, the keys that they would hold after a long run of it and
            of the other warm workloads that are running then. Hashed keys go to the servers that the balancer uses,
            without those whose crash it will detect. So none goes to a server that is drained, unhealthy or ejected,
            or to a crashed one if the pool has health checks, ejection or retries that route around it. Of
            several balancers, the first running one decides.
        **options
            As for :class:`distlab.Workload`.

        Notes
        -----
        Costs and priorities belong to the clients of their workload, which therefore gets new ones. Messages show both
        in their ``details``, the cost in nanoseconds. A function is called once for each distinct pair of key and kind.
        A ``hit_work`` applies whatever the cost. Caches that would hold all of the default keys need ``keys``.
        In a :class:`distlab.System`, a pool takes ``reads`` and ``mix``; before a cache, 95 % are reads by default.

        Examples
        --------
        >>> import distlab as dl
        >>> pool = dl.LoadBalancer(4, work="10ms", policy="hash", cache=50, hit_work="1ms")
        >>> load = pool.workload(clients=2, rate=200, keys=dl.Zipf(100), limit=500, warm=True)
        >>> pool.run().hit_rate() > 0.8, load.within("100ms")
        (True, 1.0)
        """
        return self._start_workload(clients, cost, priority, warm, options)

    def _start_workload(
        self, clients: Clients, cost: Any, priority: Any, warm: bool, options: WorkloadOptions, **changes: Any
    ) -> Load:
        names = client_names(clients, len(self._settings.balancers))
        demands = self._demands(cost, priority, options)
        if demands.classes is not None and (clients is None or isinstance(clients, Integral)):
            names = [f"load{self._world.workload_count()}-{name}" for name in names]  # the classes belong to clients
        workload = workload_of(self, names, options, trace=self._replayed(options["trace"], demands.trace), **changes)
        with units.called("clients", "name"):
            new = new_clients(names, [*self.nodes, OPERATOR], self._world)
        if demands.classes is not None and len(new) < len(names):
            raise ParameterError("clients", names, "new names, for a workload with this cost or priority")
        self._check_keys(workload, options, warm=warm)
        warmed = self._pools_to_warm(popularity_of(workload)) if units.flag(warm, "warm") else []
        if warm:
            _WARM_RULES.check(warmed, "warm")
        if new:
            self._join(dict.fromkeys(new, client_node(self._settings, demands.classes, self._callees)))
        for pool, requests in warmed:
            pool._plan_warming(period_of(workload), requests, self._world.workload_count())
        load = super().load(workload)
        if demands.costs[0] or priority is not None:
            self._costs = (*self._costs, (self._world.workload_count() - 1, *demands.costs))
        self._check_balancers()
        return load

    def _pools_to_warm(self, requests: Popularity) -> list[tuple[LoadBalancer, Popularity]]:
        """Return the pools with caches that these requests reach, each with those that reach it."""
        return [(self, requests)] if self._settings.cache else []

    def _check_balancers(self) -> None:
        """Warn if ``service=`` makes the balancers the bottleneck of the open loops."""
        if self._balancer_service and (busy := self._balancer_load()) >= 1:
            warn_of_busy_balancers("the balancers", busy, self._hardware_name)

    def _check_keys(self, workload: Workload, options: WorkloadOptions, *, warm: bool) -> None:
        """Refuse default keys that all fit into the caches, and warn of a trace that has too few of the real ones."""
        pools, trace = self._settings_reached(), options["trace"]
        cached = max((pool.cache or 0) * (len(pool.work) if pool.policy == "hash" else 1) for pool in pools)
        if options["keys"] is None and trace is None and not isinstance(options.get("mix"), str):
            count = workload._keys().to_data()["uniform"]["n"]
            if cached >= count and not self._swarm.is_in_fault_run:  # no figure of a search is read
                problem = (
                    f"the {count} default keys all fit into the caches, so nearly every read would hit. Give the "
                    f"number or distribution of your keys, as in keys=dl.Zipf(10_000), or confirm with keys={count}"
                )
                raise ParameterError("keys", None, "a number or a distribution of keys", problem)
        elif cached and trace is not None and (warm or options["rate"] is not None):
            keys = trace._recorded("keys")
            # The keys with one request estimate the share of unseen keys (Good and Turing).
            share = 0 if keys is None else np.count_nonzero(np.bincount(keys[1].astype(np.intp)) == 1) / len(trace)
            if share > MAX_UNSEEN:
                message = (
                    f"about {share:.0%} of real requests would have a key that the trace lacks, so the caches here hit "
                    "too often. Use a longer log, or give keys= a distribution such as dl.Zipf"
                )
                warn(AssumptionWarning, "few keys", message, once=(self, "rare keys"))

    def _settings_reached(self) -> list[PoolSettings]:
        """Return the settings of the pools that this one's requests may reach, including its own."""
        return [self._settings]

    def _replayed(self, given: Any, trace: RequestTrace | None) -> RequestTrace | None:
        """Return the trace to replay for the ``given`` one. ``trace`` has its demands, but not its kinds."""
        return trace

    def _demands(self, cost: Any, priority: Any, options: WorkloadOptions) -> Demands:
        """Return the costs and priorities of a workload, and its trace in the form that a pool replays."""
        trace, settings = options["trace"], self._settings
        if priority is not None and not ("priority" in settings.propagate and (settings.backends or settings.logic)):
            PRIORITY_RULES.refuse(settings, {"priority": priority}, {})
            if settings.policy != CUSTOM:  # a policy function sees the priority
                PRIORITY_RULES.check(settings, "priority", once=(self, "priority"))
        if trace is None:
            if cost is None and priority is None:
                return Demands(None, None, (0.0, 0.0))
            return of_keys(workload_of(self, [FIRST_CLIENT], options).to_data()["keys"], cost, priority)
        uses_column = trace._has_costs
        if isinstance(cost, str) and cost == FROM_TRACE:
            if not uses_column:
                raise ParameterError("cost", cost, "another cost, since the trace has no column of costs")
            cost = None
        elif uses_column and cost is None:
            uses_column = settings.default_work == in_seconds(DEFAULT_WORK, "work")
            if uses_column:
                self._check_costs(trace)
        methods = self._methods(trace, options["keys"])
        if cost is None and priority is None and not uses_column and not methods:
            return Demands(None, trace.without("kinds", "costs"), (0.0, 0.0))
        if options["keys"] is not None:
            raise ParameterError("keys", options["keys"], "None with costs or priorities: give the trace its keys")
        return of_trace(trace, cost, priority, uses_column=uses_column, methods=methods)

    def _check_costs(self, trace: RequestTrace) -> None:
        """Refuse to take a trace's costs as service times unasked, if they may be something else."""
        trace._require("costs")
        if trace._has_logged_costs and self._callees:
            problem = (
                "the logged durations include the time of the backend, which this pool would add again. Give it "
                "work=trace.own_work(...), or confirm with cost='trace'"
            )
            raise ParameterError("cost", None, "'trace', or a pool with its own work", problem)
        if trace._has_logged_costs and self._settings.cores:
            refuse_contended_costs(trace, self._settings.cores)
        if column := trace._doubtful_costs:
            problem = (
                f"the column {column!a} may not hold the service times of the requests. Confirm with cost='trace', or "
                "read the trace with cost=None"
            )
            raise ParameterError("cost", None, "'trace', or a trace without costs", problem)

    def _methods(self, trace: RequestTrace, keys: Any) -> dict[str | None, bool]:
        """Return the idempotence of a trace's methods, where it matters."""
        settings = self._settings
        if not isinstance(settings.proxy, Nginx) or settings.proxy._repeats_writes(None):
            return {}
        methods = idempotence(trace, writes_are_posts=self._callees is not None)
        uses_keys = settings.cache or settings.policy == "hash" or self._callees
        if methods and not trace._distinct("keys") and (keys is not None or uses_keys):
            problem = (
                f"with generated keys, nginx could not tell {', '.join(map(str, methods))} from other methods when it "
                "decides on a retry. Give the trace its keys, or replay trace.without('kinds')"
            )
            raise ParameterError("trace", trace, "a trace with keys, or without methods", problem)
        return methods

    def at(self, time: Duration) -> PoolSchedule:
        """Schedule faults and changes of the pool: ``pool.at("5s").add_server().at("9s").drain("s0")``.

        Raises
        ------
        ParameterError
            If the time is in the past.
        """
        return PoolSchedule(self, super().at(time)._time_ns)

    # -- theory and plots -----------------------------------------------------------------------------

    def prediction(self, rate: ArrayLike | None = None) -> Prediction:
        """Return the steady state that queueing theory predicts for this pool without faults.

        ``"random"`` has a formula for any weights and work, ``"round-robin"`` and ``"queue"`` for equal servers with
        exponential work, and ``"two-choices"`` for at least 50 of those. The latency includes that of the network.

        Parameters
        ----------
        rate : float, str or array_like, optional
            The rate of Poisson arrivals; by default the sum of the rates of the workloads.

        Raises
        ------
        ParameterError
            If no formula applies. It names the option that is the reason. Also without ``rate``, if the workloads run
            together for less than half of the time.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.LoadBalancer(10, policy="random").prediction(rate=800)
        <Prediction M/M/1 + network: utilization 0.8, mean latency 54 ms>
        """
        if rate is None:
            rate = steady_load(self).rate
            if overlap_briefly(self):
                problem = (
                    "the workloads run together for less than half of the time. Pass the rate that you mean, such as "
                    f"rate={rate:g} for all of them"
                )
                raise ParameterError("rate", None, "a rate", problem)
        return predict(self._settings, self._hop, rate)

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot the outcomes and latency of requests, and the load of each server: :func:`distlab.plot.load_balancer`.

        Examples
        --------
        >>> import distlab as dl
        >>> pool = dl.LoadBalancer(3)
        >>> pool.workload(rate=200, until="1s")
        >>> pool.run().plot(show="latency").get_ylabel()
        'latency'
        """
        from ... import plot

        return plot.load_balancer(self, ax, **options)

    # -- model checking and display -------------------------------------------------------------------

    def explore(self, depth: int | None = None, **options: Any) -> Exploration:
        """Model check the pending requests as :meth:`distlab.Cluster.explore` does, with frozen clocks.

        If no request is pending and ``calls`` is not given, the client ``c0`` sends one.

        Raises
        ------
        UnexplorableError
            If the policy is a Python function, or the pool has ``crash_when_full``.

        Examples
        --------
        >>> import distlab as dl
        >>> pool = dl.LoadBalancer(2, work="10ms", mutant="forward_duplicates")
        >>> pool.explore(faults=dl.Budget(duplicates=1)).violation.property
        'ServedOnce'
        """
        if self._settings.policy == CUSTOM:
            raise UnexplorableError(
                "a policy in Python is given times and random numbers, which cannot be enumerated: test it by dl.swarm"
            )
        if self._settings.crash_when_full is not None:
            raise UnexplorableError("crash_when_full= needs time: leave it out, and allow crashes by faults=")
        self._begin_own_run()
        pool = self
        if not options.get("calls") and not (self._world.outcomes()["replied_ns"] < 0).any():
            pool = self.fork()
            pool.request()
        return Cluster.explore(pool, depth, **{"clock": "frozen", **options})

    def node_summary(self, node: str) -> NodeSummary:
        """Return the summary of a node for plots and the player. Its badge is the number of requests that it holds.

        Examples
        --------
        >>> import distlab as dl
        >>> pool = dl.LoadBalancer(1, work="1s")
        >>> pool.request()
        >>> pool.request()
        >>> face = pool.run_for("0.5s").node_summary("s0")
        >>> face.role, face.badge, face.in_service, face.waiting
        ('busy', '2', 1, 1)
        """
        facts = self.status(node)
        role = str(facts.pop("role", "down"))
        unread = self._unread(node)
        if role == "server":
            role = "drained" if not self._settings.weights[node] else "busy" if facts["queue"] + unread else "idle"
        held = unread + sum(facts.get(it, 0) for it in ("queue", "outstanding", "waiting", "open"))
        badge = "" if role == "down" else str(held) if held < 100_000 else f"{min(held // 1_000, 9_999)}k"
        if role in ("busy", "idle") and self._is_slow(node):
            role = "slow"
        tones: dict[str, Tone] = {"busy": "running", "idle": "calm", "slow": "bad", "client": "calm"}
        return NodeSummary(
            role,
            tones.get(role, ""),
            badge,
            below="slow" if role == "slow" else "",
            facts=facts,
            column=2 if node in self._settings.work else 1 if node in self._settings.balancers else 0,
            waiting=unread + facts.get("waiting", 0) + facts.get("queue", 0) - facts.get("busy", 0),
            in_service=facts.get("busy", 0),
        )

    def _is_slow(self, node: str) -> bool:
        """Return whether a slowdown of the node is in force."""
        for _, fault in reversed(self._world.fault_log() or []):
            if isinstance(fault, dict) and (slowdown := fault.get("slow")) and slowdown["node"] == node:
                return bool(slowdown["factor"] > 1 or slowdown["extra"])
        return False

    def __repr__(self) -> str:
        count, load = len(self._settings.work), self._present_load()
        servers = f"{count} server{'s' if count != 1 else ''}"
        overload = f", overloaded: utilization {load:.4g} is above 1" if load > 1 else ""
        if not any(self._settings.weights.values()):
            overload = ", all drained"
        time = units.number_text(self._now)
        policy = f"{type(proxy).__name__}, {self.policy}" if (proxy := self._settings.proxy) else self.policy
        end = f"{self._hardware_text}{overload}"
        return f"<{type(self).__name__} of {servers}, {policy}, at {time} s, seed {self.seed}{end}>"

    def _repr_html_(self) -> str:
        weights, busy = self._settings.weights, self.utilization()
        counts = {"queue": self.queue_lengths(), "served": self.served(), "refused": self.refused()}
        rows = [
            [it, self.node_summary(it).role, f"{weights[it]:g}", *(of[it] for of in counts.values()), f"{busy[it]:.1%}"]
            for it in self.servers
        ]
        return table(["server", "state", "weight", *counts, "utilization"], rows, repr(self))
