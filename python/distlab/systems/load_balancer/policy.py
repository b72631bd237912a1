"""Policies written in Python: their arguments, and the state machine through which a balancer calls them."""

from __future__ import annotations

import inspect
import random
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from types import MethodType
from typing import Any, NamedTuple

from ... import units
from ..._compat._saved import Savable, savable
from ..._core import encode, machine_class, state_machine
from ..._usercode.registry import Registry, numbered
from ...errors import ParameterError, ParameterTypeError, SerializationError
from ...mapreduce.functions import has_state
from ...mapreduce.registry import find_function, keep_functions, remember
from .settings import listing

__all__ = ["PolicyFunction", "RequestView", "ServerView"]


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
        """A random number generator that depends only on the cluster's seed. Use it in place of ``random``."""
        return random.Random(self.seed)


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


PolicyFunction = Callable[[RequestView, Mapping[str, ServerView]], str]
"""A policy: it is given the request and the servers that may be picked, and returns the name of one."""

_functions = Registry()
"""The policy functions and classes of this process by saved name. Closures with equal code and data share a name."""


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
    """

    name: str
    number: int
    method: str
    attributes: dict[str, Any]
    full_weight: float

    def apply(self, command: list[Any]) -> int:
        """Call the policy, and return the index of the server that it has picked."""
        key, attempt, now_ns, seed, rows, cost_ns, priority = command
        cost = None if cost_ns is None else units.seconds(cost_ns)
        servers = {
            name: ServerView(outstanding, weight / self.full_weight, units.seconds(latency), reported)
            for name, outstanding, weight, latency, reported in rows
        }
        names = list(servers)
        policy = function_named(self.name, self.number)
        if self.method:
            owner = object.__new__(policy)
            object.__setattr__(owner, "__dict__", self.attributes)
            policy = getattr(owner, self.method)
        picked = policy(RequestView(key, attempt, units.seconds(now_ns), seed, cost, priority), servers)
        if not isinstance(picked, str) or picked not in names:
            error = ParameterError if isinstance(picked, str) else ParameterTypeError
            raise error("policy(request, servers)", picked, f"the name of one of the given servers ({listing(names)})")
        return names.index(picked)


def function_named(name: str, number: int) -> Any:
    """Return the function that a balancer refers to. In another process, it must have been passed to ``load``."""
    if (found := _functions.get(numbered(name, number))) is None:
        found = find_function(name)
    if found is None and (found := machine_class(name.partition("#")[0])) is not None:
        remember(found, given=True)  # a class that was passed to load
    if found is None:
        problem = f"the pool's function {name.partition('#')[0]} is not known here: give it to load(..., nodes=[...])"
        raise ParameterError("nodes", name, "the policy function", problem)
    return found


def register(code: Any) -> tuple[str, int]:
    """Return the name and the number by which nodes know a function or class."""
    return (name := remember(code)), _functions.add_numbered(name, code)


def keep_policy(name: str, number: int) -> None:
    """Keep the function that a saved balancer refers to alive."""
    _functions.keep(numbered(name, number))
    keep_functions([name])


def machine_of(policy: Any, scale: float) -> PolicyMachine:
    """Validate a Python policy, and return the state machine that calls it. ``scale`` converts weights to integers."""
    _check_signature(policy)
    owner, method = None, ""
    if isinstance(policy, MethodType) and has_state(policy, "map"):
        owner, method = policy.__self__, policy.__name__
    elif inspect.isfunction(inspect.getattr_static(type(policy), "__call__", None)):
        owner, method = policy, "__call__"
    if method and (not hasattr(owner, "__dict__") or type(owner).__basicsize__ > PolicyMachine.__basicsize__):
        allowed = "an object that keeps all of its state in attributes, without __slots__ or a built-in base class"
        raise ParameterTypeError("policy", policy, allowed)
    code = type(owner) if method else policy
    name, number = register(code)
    full_weight = 10 * scale  # the simulator counts slow start in tenths
    return PolicyMachine(name, number, method, dict(vars(owner)) if method else {}, full_weight)


def machine_data(machine: PolicyMachine) -> tuple[str, bytes]:
    """Return the kind and the initial state of a state machine, as data for the simulator."""
    try:
        state = encode(vars(machine))
    except SerializationError as error:
        name = "policy" + error.parameter.partition("['attributes']")[2]
        raise SerializationError(name, error.value, error.allowed, error.problem) from None
    return state_machine(PolicyMachine, state), state


def title_of(policy: Any) -> str:
    """Return a short name of a Python policy, for reprs and plots."""
    return str(getattr(getattr(policy, "func", policy), "__name__", type(policy).__name__))


def _check_signature(policy: Any) -> None:
    allowed = "a function of (request, servers) that returns the name of a server"
    is_lazy = inspect.iscoroutinefunction(policy) or inspect.isgeneratorfunction(policy)
    if is_lazy or isinstance(policy, type):
        raise ParameterTypeError("policy", policy, allowed)
    try:
        inspect.signature(policy).bind(None, None)
    except TypeError:
        raise ParameterTypeError("policy", policy, allowed) from None
    except ValueError:  # a built-in function without a signature
        pass
