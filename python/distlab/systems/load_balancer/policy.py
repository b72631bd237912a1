"""Policies written in Python: their arguments, and the state machine through which a balancer calls them."""

from __future__ import annotations

import inspect
import random
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property, partial
from types import MethodType
from typing import Any, NamedTuple

from ... import units
from ..._compat._saved import Savable, savable
from ..._core import encode_state, nanoseconds, state_machine
from ..._usercode.hooks import reject_misspelled
from ...errors import ParameterError, ParameterTypeError, SerializationError
from ...mapreduce.functions import has_state
from ...units import Duration
from ._code import attributes_of, function_named, has_only_attributes, register
from ._outside import outside_of
from .settings import listing

__all__ = ["PolicyFunction", "RequestView", "ResponseView", "ServerView"]

HOOKS = ("on_response", "on_failure")
"""The optional methods through which a policy object gets feedback."""

MAX_WAITS = 100_000
"""The number of waits of one try that is an error, since a run might otherwise never end."""

MAX_LABEL = 60
"""The length of a policy's label above which a number replaces its settings."""


class _Wait(NamedTuple):
    """The result of a policy that delays a request."""

    duration_ns: int
    queue: str | None


@dataclass(frozen=True)
class RequestView(Savable):
    """The request for which a policy function picks a server.

    Attributes
    ----------
    key : str or None
        The key of the request.
    attempt : int
        The number of the try, from 1.
    time : float
        The balancer's clock, in seconds.
    seed : int
        A random number from the balancer's stream, new for each call.
    cost : float or None
        The request's own service time in seconds, if it has one. A random one is None in model checking.
    priority : int
        The priority of the request; 0 by default.

    Examples
    --------
    >>> import distlab as dl
    >>> def by_initial(request, servers):
    ...     return "s0" if request.key < "n" else "s1"
    >>> pool = dl.LoadBalancer(2, policy=by_initial)
    >>> request = pool.request("zoe")
    >>> pool.run_until(request), request.server
    (True, 's1')
    """

    key: str | None
    attempt: int
    time: float
    seed: int = field(repr=False)
    cost: float | None = None
    priority: int = 0

    @cached_property
    def rng(self) -> random.Random:
        """A random number generator that depends only on the cluster's seed. It is faster than ``random``."""
        return random.Random(self.seed)

    def wait(self, duration: Duration, *, queue: str | None = None) -> Any:
        """Return the result with which a policy holds the request at the balancer, and is asked again later.

        This is backpressure. Requests wait in order of priority and arrival, and the policy is asked only for the first
        one. A request whose ``timeout`` has passed by its turn is dropped. A pool's ``backlog`` does not limit them.

        Parameters
        ----------
        duration : duration
            The time until the policy is asked again. It has no effect if the queue already has requests.
        queue : str, optional
            The name of the queue in which the request waits, such as that of its replica group. The policy is then
            still asked for each new request. Without a name, all later requests wait behind this one.

        Examples
        --------
        >>> import distlab as dl
        >>> class OnePerSecond:
        ...     free_at = 0.0
        ...     def __call__(self, request, servers):
        ...         if request.time < self.free_at:
        ...             return request.wait(self.free_at - request.time)
        ...         self.free_at = request.time + 1
        ...         return "s0"
        >>> pool = dl.LoadBalancer(1, work="10ms", policy=OnePerSecond(), network=dl.Network(latency=0))
        >>> requests = [pool.request() for _ in range(3)]
        >>> pool.run_until(requests[-1]), [request.latency for request in requests]
        (True, [0.01, 1.01, 2.01])
        """
        # A computed duration may round to 0, and the policy would then be asked forever at one instant.
        return _Wait(max(nanoseconds(duration, "duration"), 1), None if queue is None else units.text(queue, "queue"))


@savable
class ServerView(NamedTuple):
    """The facts that a balancer knows about a server, for a policy function.

    Attributes
    ----------
    outstanding : int
        The number of requests that this balancer has sent to it, and that have neither finished nor timed out.
    weight : float
        Its weight, which is reduced during slow start.
    latency : float
        The peak EWMA of its latency, in seconds, with a time constant of 10 s.
    reported : int or None
        Its queue length in its last report; None without ``report_every``.

    Examples
    --------
    >>> import distlab as dl
    >>> def first_idle(request, servers):
    ...     return min(servers, key=lambda name: servers[name].outstanding)
    >>> pool = dl.LoadBalancer(3, work="1s", policy=first_idle)
    >>> pool.workload(rate=10, limit=3)
    >>> pool.run().assigned().tolist()
    ['s0', 's1', 's2']
    """

    outstanding: int
    weight: float
    latency: float
    reported: int | None


@savable
class ResponseView(NamedTuple):
    """The outcome of a try at a server, for the methods ``on_response`` and ``on_failure`` of a policy object.

    Each try that a balancer has sent leads to one call on that balancer's copy of the policy, unless it is cancelled.

    Attributes
    ----------
    server : str
        The name of the server.
    time : float
        The balancer's clock, in seconds.
    latency : float
        The seconds since the balancer sent the try: the network, the wait in the server's queue, and the service time.
    service_time : float or None
        The seconds for which the try held a worker, including calls to a ``backend``; None for a failure.
    queue_length : int or None
        The number of requests that it left in the server, waiting or in service; None for a failure.
    error : str or None
        The reason for a failure, as in :attr:`PoolRequest.error`; None for a response.

    Examples
    --------
    >>> import distlab as dl
    >>> class Fastest:
    ...     def __init__(self):
    ...         self.service_time = {}
    ...     def __call__(self, request, servers):
    ...         return min(servers, key=lambda name: self.service_time.get(name, 0))
    ...     def on_response(self, response):
    ...         self.service_time[response.server] = response.service_time
    >>> pool = dl.LoadBalancer(3, work={"s1": "1ms", "*": "10ms"}, policy=Fastest())
    >>> pool.workload(limit=10)
    >>> pool.run().served()
    {'s0': 1, 's1': 8, 's2': 1}
    """

    server: str
    time: float
    latency: float
    service_time: float | None
    queue_length: int | None
    error: str | None


PolicyFunction = Callable[[RequestView, Mapping[str, ServerView]], Any]
"""A policy: it is given the request and the servers that may be picked, and returns the name of one, or a wait."""


@dataclass
class PolicyMachine:
    """The state machine that calls a policy. Its fields are a balancer's state, so they are forked and saved.

    Attributes
    ----------
    name : str
        The saved name of a function or, if the policy is a callable object or a bound method, of the object's class.
    number : int
        The position of the function or class among those with that name.
    method : str
        The name of the object's method; empty for a function.
    attributes : dict
        The attributes of the object.
    full_weight : float
        The integer that stands for a weight of 1.
    cancels : bool, str or None
        The pool's ``cancel_hedges``.
    """

    name: str
    number: int
    method: str
    attributes: dict[str, Any]
    full_weight: float
    cancels: bool | str | None = None

    def apply(self, command: list[Any]) -> int | list[Any] | None:
        """Call the policy. For a request, return the index of the server that it has picked, or its delay and queue."""
        instance = code = function_named(self.name, self.number)
        outside = outside_of(self.name, self.number)
        if self.method:
            instance = object.__new__(code)
            object.__setattr__(instance, "__dict__", self.attributes)
        if command[0] == "response":
            response = _response_of(*command[1:])
            hook = getattr(instance, "on_response" if response.error is None else "on_failure", None)
            if hook is not None:
                outside.call(self, code, command[2], hook, response)  # its time serves as the seed
            return None
        _, key, attempt, now_ns, seed, rows, cost_ns, priority, delays = command
        if not rows:  # no server has room, so the request waits in the backlog
            return None
        cost = None if cost_ns is None else units.seconds(cost_ns)
        servers = {
            name: ServerView(outstanding, weight / self.full_weight, units.seconds(latency), reported)
            for name, outstanding, weight, latency, reported in rows
        }
        names = list(servers)
        policy = getattr(instance, self.method) if self.method else code
        request = RequestView(key, attempt, units.seconds(now_ns), seed, cost, priority)
        picked = outside.call(self, code, seed, policy, request, servers)
        if isinstance(picked, _Wait):
            self._check_wait(delays)
            return list(picked)
        if not isinstance(picked, str) or picked not in names:
            error = ParameterError if isinstance(picked, str) else ParameterTypeError
            allowed = f"request.wait(...), or the name of one of the given servers ({listing(names)})"
            raise error("policy(request, servers)", picked, allowed)
        return names.index(picked)

    def _check_wait(self, delays: int) -> None:
        if self.cancels:
            problem = (
                "a policy cannot use request.wait(), since tries that wait are not cancelled. Leave out one of them"
            )
            raise ParameterError("cancel_hedges", self.cancels, "False with request.wait()", problem)
        if delays >= MAX_WAITS:
            problem = f"one try was told to wait {MAX_WAITS:,} times. Return a server, or give the pool a timeout="
            raise ParameterError("policy(request, servers)", "request.wait(...)", "the name of a server", problem)


def _response_of(
    server: str, now_ns: int, latency_ns: int, service_ns: int | None, queue: int | None, error: str | None
) -> ResponseView:
    service_time = None if service_ns is None else units.seconds(service_ns)
    return ResponseView(server, units.seconds(now_ns), units.seconds(latency_ns), service_time, queue, error)


def machine_of(policy: Any, scale: float, cancels: bool | str | None) -> PolicyMachine:
    """Validate a Python policy, and return the state machine that calls it. ``scale`` converts weights to integers."""
    _check_signature(policy, "policy", 2, "a function of (request, servers) that returns the name of a server")
    owner, method = _owner_and_method(policy)
    if method and not has_only_attributes(owner):
        allowed = "an object that keeps all of its state in attributes, without __slots__ or a built-in base class"
        raise ParameterTypeError("policy", policy, allowed)
    if not method and any(_hooks(code) for code in (policy, _owner_and_method(getattr(policy, "func", None))[0])):
        raise ParameterTypeError("policy", policy, "the object itself, since a function or partial gets no feedback")
    if method:
        reject_misspelled(owner, HOOKS, "policy")
    for name, hook in _hooks(owner).items():
        _check_signature(hook, f"policy.{name}", 1, f"a method {name}(self, response)")
    name, number = register(type(owner) if method else policy)
    full_weight = 10 * scale  # the simulator counts slow start in tenths
    return PolicyMachine(name, number, method, attributes_of(owner) if method else {}, full_weight, cancels)


def _owner_and_method(policy: Any) -> tuple[Any, str]:
    """Return the object that has a policy's state, and the name of its method; None and no name for a function."""
    if isinstance(policy, MethodType) and has_state(policy, "map"):
        return policy.__self__, policy.__name__
    if inspect.isfunction(inspect.getattr_static(type(policy), "__call__", None)):
        return policy, "__call__"
    return None, ""


def _hooks(owner: Any) -> dict[str, Any]:
    return {name: hook for name in HOOKS if (hook := getattr(owner, name, None)) is not None}


def takes_feedback(policy: Any) -> bool:
    """Return whether a policy is an object with a method for responses or failures."""
    return bool(_hooks(_owner_and_method(policy)[0]))


def machine_data(machine: PolicyMachine) -> tuple[str, bytes]:
    """Return the kind and the initial state of a state machine, as data for the simulator."""
    try:
        state = encode_state(vars(machine))
    except SerializationError as error:
        name = "policy" + error.parameter.partition("['attributes']")[2]
        raise SerializationError(name, error.value, error.allowed, error.problem) from None
    return state_machine(PolicyMachine, state), state


def title_of(policy: Any) -> str:
    """Return a short name of a Python policy, for reprs and plots."""
    return str(getattr(getattr(policy, "func", policy), "__name__", type(policy).__name__))


def labels_of(policies: Sequence[Any]) -> list[str]:
    """Return distinct labels for Python policies of one title: with the settings that differ, or else with numbers."""
    title, settings = title_of(policies[0]), [_settings_of(policy) for policy in policies]
    names = dict.fromkeys(name for own in settings for name in own)
    differing = [name for name in names if len({own.get(name) for own in settings}) > 1]
    labels = [f"{title}({', '.join(own[name] for name in differing if name in own)})" for own in settings]
    if len(set(labels)) == len(labels) and max(map(len, labels)) <= MAX_LABEL:
        return labels
    return [f"{title} {number}" for number in range(1, len(policies) + 1)]


def _settings_of(policy: Any) -> dict[int | str, str]:
    """Return the simple attributes of a policy object, or the arguments of a partial, each as in a call."""
    values: dict[Any, Any] = getattr(_owner_and_method(policy)[0], "__dict__", {})
    if isinstance(policy, partial):
        values = dict(enumerate(policy.args)) | policy.keywords
    return {
        name: repr(value) if isinstance(name, int) else f"{name.lstrip('_')}={value!r}"
        for name, value in values.items()
        if value is None or isinstance(value, str | int | float | tuple)
    }


def _check_signature(function: Any, parameter: str, arguments: int, allowed: str) -> None:
    is_lazy = inspect.iscoroutinefunction(function) or inspect.isgeneratorfunction(function)
    if is_lazy or isinstance(function, type):
        raise ParameterTypeError(parameter, function, allowed)
    try:
        inspect.signature(function).bind(*[None] * arguments)
    except TypeError:
        raise ParameterTypeError(parameter, function, allowed) from None
    except ValueError:  # a built-in function without a signature
        pass
