"""The arguments of a load balancer: their validation, and the form in which a cluster keeps them.

Each field of ``PoolSettings``, at the end of this file, names the function that validates its option, and its rules.
"""

# _option() returns a field, and not a default that instances would share.
# ruff: noqa: RUF009

from __future__ import annotations

from collections import ChainMap
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, fields, replace
from datetime import timedelta
from typing import Any, NamedTuple, TypeVar

import numpy as np

from ... import units
from ..._compat._saved import Savable
from ..._core import nanoseconds
from ..._support._room import fits
from ..._support._rules import Rule, Rules
from ...distributions import Distribution, in_seconds
from ...errors import ParameterError, ParameterTypeError
from ...errors.vacuous import quietly
from ..rpc.retry import DEFAULT_TRIES, Retry
from ..sizes import MAX_PEERS, limited_names
from . import rules
from .backends import read_backend, read_placement
from .custom_placement import CustomPlacement
from .growth import Growth, tabulated, work_at
from .protection import (
    FAILURES,
    MAX_COUNT,
    MAX_REDISPATCHES,
    Backlog,
    CircuitBreaker,
    HealthCheck,
    OutlierEjection,
    Redispatch,
    failures_named,
)
from .proxies import ERROR_STATUSES, HAProxy, Nginx
from .rules import CUSTOM, POLICIES, TIED, Argument, only_for

__all__ = ["PoolSettings"]

T = TypeVar("T")

DISCIPLINES = ("fifo", "lifo", "processor-sharing")

OPERATOR = "operator"
"""The name of the client that sends configuration changes to the balancers."""

MAX_SERVERS = MAX_PEERS
MAX_BALANCERS = 1_000

MAX_PAIRS = 1_000_000
"""The maximum of balancers times servers, since each balancer has an entry for each server."""

MAX_WORKERS = 1_000_000

LISTEN_BACKLOG = 511
"""The default backlog of a server's socket: that of nginx, Apache, Node.js and Redis."""

CODEL = (0.005, 0.1)
"""The default target and interval of CoDel, in seconds."""

MAX_WEIGHT = 1_000_000
"""The largest weight, both as an argument and as the integer to which the simulator rounds it."""

VNODES = 64
"""The virtual nodes of a server with weight 1 under the policy ``"hash"``: the default of ``HashRing``."""

POINT_BYTES = 80
"""The peak memory for each point while a hash ring is built."""

MAX_POINTS = 2**22
"""The maximum number of virtual nodes on the rings of all balancers together."""


DECIDED_BY_PROXY = (
    *("choices", "decay", "bound", "vnodes", "placement", "backlog", "redispatch", "report_every", "fanout"),
    *("health_check", "ejection", "slow_start", "cancel_hedges", "random_start"),
)
"""The options of a balancer that ``proxy=`` excludes, beside ``policy``."""


# -- the validation of single options -----------------------------------------------------------------


def _flag(argument: Argument) -> bool | None:
    return units.flag(argument.value, argument.name) or None


def _cancel_hedges(argument: Argument) -> bool | str | None:
    if isinstance(argument.value, bool | np.bool_):
        return _flag(argument)
    if not isinstance(argument.value, str) or units.canonical(argument.value, [TIED]) != TIED:
        error = ParameterError if isinstance(argument.value, str) else ParameterTypeError
        raise error(argument.name, argument.value, f"True, False or {TIED!r}")
    return TIED


def _seconds(argument: Argument) -> float | None:
    return None if argument.value is None else units.seconds(units.positive(argument.value, argument.name))


def _count(least: int, most: int) -> Callable[[Argument], int | None]:
    def read(argument: Argument) -> int | None:
        return None if argument.value is None else units.count(argument.value, argument.name, least=least, most=most)

    return read


def _work(argument: Argument) -> tuple[dict[str, Distribution], Distribution | None]:
    work = work_at(argument.value, 1) if callable(argument.value) else argument.value
    return _by_server(work, "work", argument.servers, in_seconds, None)


def _growth(argument: Argument) -> Growth:
    if not callable(argument.value):
        return ()
    return tabulated(argument.value, None if argument.others["own_capacity"] else argument.others["capacity"])


def _errors(argument: Argument) -> tuple[dict[str, float], float | None]:
    errors = 0.0 if argument.value is None else argument.value
    return _by_server(errors, "errors", argument.servers, units.probability, 0.0)


def _workers(argument: Argument) -> tuple[int, dict[str, int]]:
    return _with_exceptions(argument, lambda value, name: units.count(value, name, most=MAX_WORKERS), 1)


def _capacity(argument: Argument) -> tuple[int | None, dict[str, int | None]]:
    def read(value: Any, parameter: str) -> int | None:
        return None if value is None else units.count(value, parameter, most=MAX_COUNT)

    return _with_exceptions(argument, read, None)


def _discipline(argument: Argument) -> str:
    return str(units.choice(argument.value, "discipline", DISCIPLINES))


def _policy(argument: Argument) -> str:
    """Return the name of the policy."""
    policy = units.canonical(argument.value, POLICIES)
    if callable(policy):
        policy = CUSTOM
    elif not isinstance(policy, str) or policy not in POLICIES:
        error = ParameterError if isinstance(policy, str) else ParameterTypeError
        raise error("policy", policy, f"one of {', '.join(map(repr, POLICIES))}, or a function of (request, servers)")
    return str(policy)


def _choices(argument: Argument) -> int | None:
    if argument.value is None:
        return 2 if argument.others["policy"] == "two-choices" else None
    return _at_most_servers(argument.value, "choices", len(argument.servers))


def _decay(argument: Argument) -> float | None:
    return _seconds(argument) or (10.0 if argument.others["policy"] == "peak-ewma" else None)


def _bound(argument: Argument) -> float | None:
    allowed = "a number from 1 to 1,000: the highest load of a server, as a multiple of the mean"
    return None if argument.value is None else units.real(argument.value, "bound", allowed, least=1.0, most=1_000.0)


def _balancers(argument: Argument) -> tuple[str, ...]:
    servers = argument.servers
    balancers = limited_names(argument.value, "balancers", "lb", min(MAX_BALANCERS, MAX_PAIRS // len(servers)))
    if OPERATOR in balancers:
        raise ParameterError("balancers", balancers, f"names other than {OPERATOR!r}, which is reserved")
    if taken := sorted({OPERATOR, *balancers}.intersection(servers)):
        raise ParameterError("servers", taken[0], f"names other than those of balancers and {OPERATOR!r}")
    return tuple(balancers)


def _fanout(argument: Argument) -> tuple[int, int]:
    """Return the numbers of needed and of spare responses."""
    value, usable = argument.value, sum(weight > 0 for weight in argument.others["weights"].values())
    pair = value if isinstance(value, tuple | list) and len(value) == 2 else (value, value)
    needed, sent = (_at_most_servers(count, "fanout", usable) for count in pair)
    if needed > sent:
        raise ParameterError("fanout", value, "(k, n) with k at most n: the first k of n responses")
    return needed, sent - needed


def _backlog(argument: Argument) -> tuple[int | None, Backlog | None]:
    """Return the length of the balancers' queues, and their settings unless they are those of the policy "queue"."""
    if (value := argument.value) is None:
        return None, None
    if isinstance(value, str | timedelta | np.timedelta64):
        value = Backlog(timeout=units.seconds(units.positive(value, "backlog")))
    elif not isinstance(value, Backlog):
        allowed = f'a length from 0 to {MAX_COUNT:,}, a time with its unit such as "1s", or a dl.Backlog'
        value = Backlog(units.whole(value, "backlog", allowed, least=0, most=MAX_COUNT))
        if argument.others["policy"] == "queue":
            return value.length, None
    data = value.to_data()
    return data["limit"], Backlog(data["limit"], _in_seconds(data["timeout"]), data["connections"])


@quietly()  # the original has issued its warnings
def _redispatch(argument: Argument) -> Redispatch | None:
    if (value := argument.value) is None or isinstance(value, bool | np.bool_):
        return Redispatch() if value else None
    if not isinstance(value, Redispatch):
        allowed = f"True, a number of retries up to {MAX_REDISPATCHES:,}, or a dl.Redispatch"
        retries = units.whole(value, "redispatch", allowed, least=0, most=MAX_REDISPATCHES)
        return Redispatch(retries) if retries else None
    data = value.to_data()
    return Redispatch(data["retries"], value.on, _in_seconds(data["timeout"]), data["abort_on_close"])


def _error_status(argument: Argument) -> int | None:
    if argument.value is None:
        return None
    if (status := units.count(argument.value, argument.name)) not in ERROR_STATUSES:
        raise ParameterError(argument.name, argument.value, f"one of {', '.join(map(str, ERROR_STATUSES))}")
    return status


_WITHOUT_PROXY = Rule(lambda settings: settings.proxy is None, "without proxy=")


def _proxy(argument: Argument) -> HAProxy | Nginx | None:
    if argument.value is not None and not isinstance(argument.value, HAProxy | Nginx):
        raise ParameterTypeError("proxy", argument.value, "dl.HAProxy(...), dl.Nginx(...) or None")
    return argument.value


def _in_seconds(time_ns: int | None) -> float | None:
    return None if time_ns is None else units.seconds(time_ns)


def _hit_work(argument: Argument) -> Distribution | None:
    """Return the service time of a hit; None without a cache, or if a hit takes the work of any request."""
    if argument.value is not None:
        return in_seconds(argument.value, "hit_work")
    if argument.others["cache"] is not None and argument.others["backend"] is None:
        problem = (
            "without a backend, work= is the service time of a miss, so a cache needs that of a hit too. Pass it, as "
            'in hit_work="1ms", or hit_work=0 for hits that take no time'
        )
        raise ParameterError("hit_work", None, "the service time of a cache hit", problem)
    return None


def _ejection(argument: Argument) -> OutlierEjection | None:
    if argument.value is None:
        return None
    data = units.instance(argument.value, "ejection", OutlierEjection).to_data()
    limits = float(argument.value.share), _in_seconds(data.get("max_duration")), "ejects_last" not in data
    flags = "half_open" in data, "ignores_errors" not in data
    return OutlierEjection(data["failures"], units.seconds(data["duration"]), *limits, *flags)


def _breaker(argument: Argument) -> CircuitBreaker | None:
    if argument.value is None:
        return None
    data = units.instance(argument.value, "breaker", CircuitBreaker).to_data()
    return CircuitBreaker(**data | {"duration": units.seconds(data["duration"])})  # type: ignore[arg-type]


def _drop_expired(argument: Argument) -> float | None:
    if argument.value is None or isinstance(argument.value, bool | np.bool_):
        return 0.0 if argument.value else None
    return units.seconds(nanoseconds(argument.value, "drop_expired"))


def _by_server(
    value: Any, parameter: str, servers: Sequence[str], read: Callable[[Any, str], T], default: T | None
) -> tuple[dict[str, T], T | None]:
    """Return the value of each server, and the default, given one for all, or a mapping with an optional ``"*"``."""
    found = _entries(value, parameter, servers, read)
    others = found.get("*", default)
    if others is not None:
        return {name: found.get(name, others) for name in servers}, others
    if missing := [name for name in servers if name not in found]:
        allowed = f"an entry for every server, or '*' for all others (missing: {listing(missing)})"
        raise ParameterError(parameter, value, allowed)
    return {name: found[name] for name in servers}, None


def _with_exceptions(argument: Argument, read: Callable[[Any, str], T], default: T) -> tuple[T, dict[str, T]]:
    """Return the value of most servers, and those of the servers that differ."""
    found = _entries(argument.value, argument.name, argument.servers, read)
    common = found.pop("*", default)
    return common, {name: it for name, it in found.items() if it != common}


def _entries(value: Any, parameter: str, servers: Sequence[str], read: Callable[[Any, str], T]) -> dict[str, T]:
    """Read a mapping of servers and ``"*"`` to values. A single value is that of ``"*"``."""
    if not isinstance(value, Mapping):
        return {"*": read(value, parameter)}
    known = {*servers, "*"}
    if unknown := [name for name in value if name not in known]:
        raise ParameterError(parameter, unknown[0], f"names of servers as keys ({listing(servers)})")
    return {name: read(it, f"{parameter}[{name!r}]") for name, it in value.items()}


def listing(names: Sequence[str]) -> str:
    """Format names for an error message; a long list is shortened."""
    return ", ".join(names if len(names) <= 8 else [*names[:4], "...", names[-1]])


def read_weight(value: Any, parameter: str) -> float:
    """Validate and return the weight of one server."""
    return units.real(value, parameter, f"a number from 0 to {MAX_WEIGHT:,}", most=MAX_WEIGHT)


def _weights(argument: Argument) -> dict[str, float]:
    value, servers = argument.value, argument.servers
    if value is None:
        return dict.fromkeys(servers, 1.0)
    by_name = value
    if any(isinstance(it, str) for it in getattr(value, "keys", tuple)()):  # also a pandas Series with names
        by_name = dict(value)
    elif not isinstance(value, Mapping):
        allowed = f"a mapping of servers to weights, or a list of {len(servers)} weights"
        listed = units.listed(value, "weights", allowed)
        if len(listed) != len(servers):
            raise ParameterError("weights", value, allowed)
        by_name = dict(zip(servers, listed, strict=True))
    weights, _ = _by_server(by_name, "weights", servers, read_weight, 1.0)
    if not any(weights.values()):
        raise ParameterError("weights", value, "at least one weight above 0")
    scale = weight_scale(weights)
    for name, weight in weights.items():
        check_weight(weight, scale, f"weights[{name!r}]")
    return weights


def weight_scale(weights: Mapping[str, float]) -> float:
    """Return the power of ten by which a pool with these initial weights converts weights to integers."""
    largest, scale = max(weights.values()), 1_000.0
    while largest * scale > MAX_WEIGHT:
        scale /= 10
    while largest * scale < 1_000 and scale < 1e15:
        scale *= 10
    return scale


def check_weight(weight: float, scale: float, parameter: str) -> None:
    """Reject a weight that is too small or too large to be represented beside the others."""
    if weight and not 1 <= round(weight * scale) <= MAX_WEIGHT:
        allowed = f"0, or from {1 / scale:g} to {MAX_WEIGHT / scale:g} beside the other weights of this pool"
        raise ParameterError(parameter, weight, allowed)


def points_of(weight: float, vnodes: int | None) -> int:
    """Return the number of virtual nodes of a server."""
    return max(1, round((vnodes or VNODES) * weight)) if weight else 0


def check_ring(settings: PoolSettings, parameter: str, value: Any) -> None:
    """Reject weights whose hash rings would be too large."""
    vnodes = settings.vnodes or VNODES
    points = len(settings.balancers) * sum(points_of(weight, vnodes) for weight in settings.weights.values())
    if points > MAX_POINTS:
        allowed = f"a sum of weights times balancers of at most {MAX_POINTS // vnodes:,} under the policy 'hash'"
        raise ParameterError(parameter, value, allowed)
    fits(POINT_BYTES * points, "the number of virtual nodes", points)


def _codel(argument: Argument) -> tuple[float, float] | None:
    if (value := argument.value) is None or isinstance(value, bool | np.bool_):
        return CODEL if value else None
    if not isinstance(value, tuple | list):
        target = units.seconds(units.positive(value, "codel"))
        return target, max(CODEL[1], 2 * target)
    if len(value) != 2:
        raise ParameterError("codel", value, "True, a target delay, or a pair of the target and the interval")
    return units.seconds(units.positive(value[0], "codel")), units.seconds(units.positive(value[1], "codel"))


def _red(argument: Argument) -> tuple[int, int] | None:
    if (value := argument.value) is None:
        return None
    allowed = "two increasing numbers of waiting requests, such as (5, 20)"
    lengths = [units.whole(it, "red", allowed, least=0, most=MAX_COUNT) for it in units.listed(value, "red", allowed)]
    if len(lengths) != 2 or lengths[0] >= lengths[1]:
        raise ParameterError("red", value, allowed)
    return lengths[0], lengths[1]


@quietly()  # the original has issued its warnings
def _health_check(argument: Argument) -> HealthCheck | None:
    if (value := argument.value) is None:
        return None
    if not isinstance(value, HealthCheck):
        return HealthCheck(units.seconds(units.positive(value, "health_check")))
    data = value.to_data()
    timeout, share = _in_seconds(data.get("timeout")), None if value.share is None else float(value.share)
    beat = units.seconds(data["every"]), data["fall"], data["rise"]
    return HealthCheck(*beat, bool(value.queued), timeout, share, bool(value.deep))


@quietly()  # the original has issued its warnings
def _retry(argument: Argument) -> Retry | None:
    """Return an equal policy that has a limit of tries, and only plain numbers as its fields."""
    if argument.value is None:
        return None
    retry = units.instance(argument.value, "retry", Retry)
    data, options = retry.to_data(), retry._options()
    hedges = None if data["hedge"] is None else options["more_hedges"] + 1
    tries = data["tries"] or max(DEFAULT_TRIES, (hedges or 0) + 1)
    budget = data["budget"]
    first, most, hedge = (None if data[it] is None else units.seconds(data[it]) for it in ("first", "most", "hedge"))
    retried = failures_named(options["retry_on"], "retry.on", FAILURES)
    if hedges and not retried and retry.first is None and argument.others["timeout"] is None:
        # No backoff was asked for, so a slow request gets only its hedges.
        retried = tuple(failure for failure in FAILURES if failure != "timeout")
    return Retry(
        first,
        most=most,
        hedge=hedge if retry._hedge_quantile() is None else str(retry.hedge),
        factor=float(retry.factor),
        jitter=float(retry.jitter),
        tries=tries,
        hedges=hedges if tries > 1 else None,
        budget=None if budget is None else (max(budget["full"], 1) / 1_000, budget["gain"] / 1_000),
        on=retried,
    )


def _at_most_servers(value: Any, parameter: str, servers: int) -> int:
    return units.whole(
        value, parameter, f"an integer from 1 to {servers}, the number of servers", least=1, most=servers
    )


# -- the settings -------------------------------------------------------------------------------------


class Option(NamedTuple):
    """The validation and the rules of the constructor's parameter that sets a field."""

    read: Callable[[Argument], Any]
    """Validates the argument, and returns the value of the field."""
    rules: tuple[Rule, ...]
    """Checked if the option is in use."""
    parameter: str = ""
    """The name of the parameter, if it is not that of the field."""
    second: str = ""
    """A further field that the option sets. ``read`` then returns the values of both."""
    reads_clock: bool = False
    """Whether a value other than the default may make a node read its clock."""


def _option(default: Any, read: Callable[[Argument], Any], *its_rules: Rule, is_shown: bool = True, **rest: Any) -> Any:
    """Return a field with an :class:`Option`. The default ``dict`` stands for an empty one."""
    metadata = {"option": Option(read, its_rules, **rest)}
    if default is dict:
        return field(default_factory=dict, metadata=metadata)
    return field(default=default, repr=is_shown, metadata=metadata)


@dataclass(frozen=True)
class PoolSettings(Savable):
    """The validated arguments of a :class:`distlab.LoadBalancer`, which describes them. Durations are in seconds.

    An option that is off, or that the policy does not use, is None.

    Attributes
    ----------
    work, weights, errors : dict
        By server, including servers that were added. A drained server has weight 0.
    default_work, default_errors
        The values for servers that are added: those given for all servers, or under ``"*"``.
    workers, capacity
        The values of the servers that have no entry in ``own_workers`` and ``own_capacity``.
    policy : str
        The name of the policy, or ``"custom"`` for a Python function.
    balancers : tuple of str
        The names of the balancers.
    backends : tuple of str
        The parts that ``backend=`` names; empty if it is a function.
    logic : tuple or None
        The name and the number that identify a ``backend=`` function.
    backlog, queue
        The length of a balancer's queue, and its :class:`distlab.Backlog`; None for the plain policy ``"queue"``.
    proxy : HAProxy, Nginx or None
        With one, ``policy``, ``choices``, ``vnodes``, ``redispatch`` and ``health_check`` summarize its directives.
    fanout, spares : int
        The numbers of responses that a request needs, and of further servers to which it goes.
    growth : tuple
        If ``work`` is a function: numbers of requests in a server, each with the factor by which the work grows.
    propagate, stores : tuple of str
        In a system: the context that calls pass on, and the callees that are no pools.
    placement, shards : bytes, tuple or None
        The serialized placements of keys on the servers, and on the backends. A user's one is a tuple.
    feedback : bool
        Whether the policy is an object with ``on_response`` or ``on_failure``.

    Examples
    --------
    >>> import distlab as dl
    >>> settings = dl.LoadBalancer(2, work="5ms", policy="two-choices").settings
    >>> settings.work["s1"], settings.choices
    (Constant(value=0.005), 2)
    """

    work: dict[str, Distribution] = _option(dict, _work, second="default_work")
    weights: dict[str, float] = _option(
        dict,
        _weights,
        rules.NOT_WITH_PLACEMENT,
        rules.NOT_FOR_QUEUE,
        rules.ONE_CHOICE,
        rules.IDLE_SERVERS_TIE,
        rules.FANOUT_TO_ALL,
    )
    errors: dict[str, float] = _option(dict, _errors, second="default_errors")
    default_work: Distribution | None = None
    default_errors: float = 0.0
    workers: int = _option(1, _workers, rules.WORKERS_ABOVE_CAPACITY, second="own_workers")
    discipline: str = _option(
        "fifo", _discipline, rules.NO_WORKER_IS_SHARED, rules.NO_ROOM_BEYOND_WORKERS, reads_clock=True
    )
    capacity: int | None = _option(
        None, _capacity, rules.BALANCER_SENDS_TOO_FEW, rules.RED_BELOW_CAPACITY, second="own_capacity"
    )
    policy: str = _option("round-robin", _policy)
    choices: int | None = _option(None, _choices, only_for("two-choices", CUSTOM))
    decay: float | None = _option(None, _decay, only_for("peak-ewma"), reads_clock=True)
    bound: float | None = _option(
        None, _bound, rules.NOT_WITH_PLACEMENT, only_for("hash"), rules.BOUND_TOO_HIGH, rules.ONE_CONNECTION
    )
    backlog: int | None = _option(None, _backlog, rules.RED_BELOW_BACKLOG, second="queue")
    balancers: tuple[str, ...] = _option((), _balancers)
    report_every: float | None = _option(
        None,
        _seconds,
        only_for("least-connections", "two-choices", "peak-ewma", "hash", CUSTOM),
        rules.HASH_NEEDS_BOUND,
        rules.ONE_CHOICE,
        reads_clock=True,
    )
    timeout: float | None = _option(None, _seconds)
    retry: Retry | None = _option(None, _retry)
    fanout: int = _option(1, _fanout, second="spares")
    cache: int | None = _option(None, _count(1, MAX_COUNT))
    hit_work: Distribution | None = _option(None, _hit_work)
    health_check: HealthCheck | None = _option(None, _health_check, rules.NOT_QUEUED_WITH_SHARING)
    ejection: OutlierEjection | None = _option(None, _ejection, rules.NO_SPARE_SERVER)
    breaker: CircuitBreaker | None = _option(None, _breaker, rules.ONLY_RETRIES_NEEDS_RETRY)
    slow_start: float | None = _option(
        None, _seconds, rules.NOT_FOR_QUEUE, rules.HASH_NEEDS_BOUND, rules.ONE_CHOICE, rules.IDLE_SERVERS_TIE
    )
    drop_expired: float | None = _option(
        None,
        _drop_expired,
        rules.NOT_WITH_SHARING,
        rules.BELOW_TIMEOUT,
        rules.NO_REQUEST_WAITS,
        reads_clock=True,
    )
    # The constructor validates it, since a subclass may have other mutants.
    mutant: str | None = _option(None, lambda argument: argument.value, reads_clock=True)
    own_workers: dict[str, int] = field(default_factory=dict)
    own_capacity: dict[str, int | None] = field(default_factory=dict)
    codel: tuple[float, float] | None = _option(
        None, _codel, rules.NOT_WITH_SHARING, rules.QUEUE_STAYS_EMPTY, reads_clock=True
    )
    red: tuple[int, int] | None = _option(
        None, _red, rules.NOT_WITH_SHARING, rules.QUEUE_STAYS_EMPTY, rules.RED_ABOVE_QUEUE
    )
    cancel_hedges: bool | str | None = _option(
        None,
        _cancel_hedges,
        rules.NOT_FOR_QUEUE,
        rules.NOT_WITH_BACKLOG,
        rules.NEEDS_HEDGES,
        rules.TIES_NEED_QUEUES,
        rules.ONE_TRY,
    )
    random_start: bool | None = _option(None, _flag, only_for("round-robin"))
    vnodes: int | None = _option(None, _count(1, 100_000), rules.NOT_WITH_PLACEMENT, only_for("hash"))
    placement: bytes | CustomPlacement | None = _option(None, read_placement, only_for("hash"), is_shown=False)
    backends: tuple[str, ...] = _option((), read_backend, parameter="backend", second="shards")
    shards: bytes | CustomPlacement | None = field(default=None, repr=False)
    logic: tuple[str, int] | None = None
    ttl: float | None = _option(None, _seconds, reads_clock=True)
    coalesce: bool = _option(
        False, lambda argument: units.flag(argument.value, "coalesce"), rules.ONE_REQUEST_AT_A_TIME
    )
    queue: Backlog | None = None
    spares: int = 0
    redispatch: Redispatch | None = _option(None, _redispatch, rules.NOT_WITH_FANOUT, reads_clock=True)
    cores: int | None = _option(
        None,
        _count(1, MAX_WORKERS),
        rules.WORKERS_ARE_CORES,
        rules.A_CORE_FOR_EACH,
        rules.IDLE_CORES,
        rules.NO_CORE_IS_SHARED,
        reads_clock=True,
    )
    growth: Growth = _option((), _growth, parameter="work", is_shown=False)
    crash_when_full: float | None = _option(
        None, _seconds, rules.NEEDS_CAPACITY, rules.BALANCER_SENDS_TOO_FEW, rules.RED_BELOW_CAPACITY
    )
    propagate: tuple[str, ...] = ()
    stores: tuple[str, ...] = field(default=(), repr=False)
    proxy: HAProxy | Nginx | None = _option(None, _proxy, reads_clock=True)
    error_status: int | None = _option(None, _error_status, _WITHOUT_PROXY)
    listen_backlog: int | None = _option(None, _count(0, MAX_COUNT), _WITHOUT_PROXY)
    feedback: bool = field(default=False, repr=False)

    @property
    def _has_queue(self) -> bool:
        """Whether requests wait at the balancers."""
        return self._has_backlog or (isinstance(self.proxy, HAProxy) and self.proxy.maxconn > 0)

    @property
    def _limits_connections(self) -> bool:
        """Whether a balancer limits its outstanding requests at a server."""
        return self._has_backlog or self._proxy_connections > 0

    @property
    def _proxy_connections(self) -> int:
        """The proxy's limit of connections to a server; 0 if there is none."""
        return self.proxy.maxconn if isinstance(self.proxy, HAProxy) else self.proxy.max_conns if self.proxy else 0

    @property
    def _has_backlog(self) -> bool:
        """Whether the balancers have queues to which the discipline, priorities and shedding apply."""
        return self.policy == "queue" or self.queue is not None

    @property
    def _custom_placements(self) -> list[CustomPlacement]:
        """The user's own placements of keys on the servers and on the backends."""
        return [placement for placement in (self.placement, self.shards) if isinstance(placement, tuple)]

    @property
    def _copies(self) -> int:
        """The number of servers to which a request goes."""
        return self.fanout + self.spares

    def _connections(self, workers: int) -> int:
        """Return the most requests that a balancer with a limit has outstanding at a server with these workers."""
        return (self.queue and self.queue.connections) or self._proxy_connections or workers

    def _parallelism_of(self, server: str) -> int:
        """Return the most requests on which a server works at full speed."""
        workers = self._workers_of(server)
        sent = self._connections(workers) * len(self.balancers) if self._limits_connections else workers
        return min(workers, self.cores or workers, sent)

    def _workers_of(self, server: str) -> int:
        return self.own_workers.get(server, self.workers)

    def _differs_from_default(self, name: str) -> bool:
        return bool(getattr(self, name) != self.__dataclass_fields__[name].default)

    def _may_read_clock(self) -> bool:
        timed = (name for name, option in OPTIONS.items() if option.reads_clock)
        has_timed_checks = self.health_check is not None and self.health_check.timeout is not None
        has_timed_hedges = self.retry is not None and self.retry._hedge_quantile() is not None
        is_timed = bool(self.logic or self.propagate) or has_timed_checks or has_timed_hedges
        return is_timed or any(map(self._differs_from_default, timed))


OPTIONS: Mapping[str, Option] = {own.name: own.metadata["option"] for own in fields(PoolSettings) if own.metadata}
"""The option of each field that has one."""

RULES = Rules(**{name: list(option.rules) for name, option in OPTIONS.items() if option.rules})


def validated(servers: list[str], given: Mapping[str, Any]) -> PoolSettings:
    """Validate the constructor's arguments, which are given by name."""
    found: dict[str, Any] = {}
    others = ChainMap(found, dict(given))
    for name, option in OPTIONS.items():
        parameter = option.parameter or name
        found[name] = option.read(Argument(parameter, given[parameter], servers, others))
        if option.second:
            found[name], found[option.second] = found[name]
    settings = PoolSettings(**found)
    if (proxy := settings.proxy) is not None:
        decided = proxy._pool_settings(
            len(servers), settings.error_status, has_waiting=settings.discipline != rules.SHARING
        )
        settings = replace(settings, **decided)
        for server, weight in settings.weights.items():
            proxy._check_weight(weight, f"weights[{server!r}]")
    flags = dict.fromkeys(("drop_expired", "cancel_hedges", "random_start"), False)  # the other defaults are None
    RULES.refuse(settings, used_options(settings, given), flags)  # the cluster warns once it exists
    if settings.policy == "hash":
        cause = next((name for name in ("vnodes", "weights") if given[name] is not None), "balancers")
        check_ring(settings, cause, given[cause])
    return settings


def used_options(settings: PoolSettings, given: Mapping[str, Any]) -> dict[str, Any]:
    """Return the arguments that have rules and ask for something. ``codel=False``, for one, changes no field."""
    return {
        name: True if getattr(settings, name) is True else given[name]  # not numpy's True, in a message
        for name in RULES.rules
        if given[name] is not None and any(map(settings._differs_from_default, {name, OPTIONS[name].second or name}))
    }
