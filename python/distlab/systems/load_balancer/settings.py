"""The arguments of a load balancer: their validation, and the form in which a cluster keeps them."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, TypeVar

import numpy as np

from ... import units
from ..._compat._saved import Savable
from ..._core import nanoseconds
from ...distributions import Distribution, in_seconds
from ...errors import ParameterError, ParameterTypeError
from ..rpc.retry import DEFAULT_TRIES, Retry
from ..sizes import MAX_PEERS, limited_names
from .backends import backend_options, placement_options
from .protection import CircuitBreaker, HealthCheck, OutlierEjection
from .unused_options import CUSTOM, POLICIES, options_in_use, unused_among

__all__ = ["PoolSettings"]

T = TypeVar("T")

DISCIPLINES = ("fifo", "lifo", "processor-sharing")

OPERATOR = "operator"
"""The name of the client that sends configuration changes to the balancers."""

MAX_SERVERS = MAX_PEERS
MAX_BALANCERS = 1_000

MAX_PAIRS = 1_000_000
"""The maximum of balancers times servers, since each balancer has an entry for each server."""

MAX_COUNT = 10**9
"""The maximum of a capacity, a backlog and the size of a cache."""

MAX_WORKERS = 1_000_000

CODEL = (0.005, 0.1)
"""The default target and interval of CoDel, in seconds."""

MAX_WEIGHT = 1_000_000
"""The largest weight, both as an argument and as the integer to which the simulator rounds it."""

VNODES = 64
"""The virtual nodes of a server with weight 1 under the policy ``"hash"``: the default of ``HashRing``."""

MAX_POINTS = 2**22
"""The maximum number of virtual nodes on the rings of all balancers together."""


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
    placement, shards : bytes or None
        The serialized placements of keys on the servers, and on the backends.

    Examples
    --------
    >>> import distlab as dl
    >>> settings = dl.LoadBalancer(2, work="5ms", policy="two-choices").settings
    >>> settings.work["s1"], settings.choices
    (Constant(value=0.005), 2)
    """

    work: dict[str, Distribution] = field(default_factory=dict)
    weights: dict[str, float] = field(default_factory=dict)
    errors: dict[str, float] = field(default_factory=dict)
    default_work: Distribution | None = None
    default_errors: float = 0.0
    workers: int = 1
    discipline: str = "fifo"
    capacity: int | None = None
    policy: str = "round-robin"
    choices: int | None = None
    decay: float | None = None
    bound: float | None = None
    backlog: int | None = None
    balancers: tuple[str, ...] = ()
    report_every: float | None = None
    timeout: float | None = None
    retry: Retry | None = None
    fanout: int = 1
    cache: int | None = None
    hit_work: Distribution | None = None
    health_check: HealthCheck | None = None
    ejection: OutlierEjection | None = None
    breaker: CircuitBreaker | None = None
    slow_start: float | None = None
    drop_expired: float | None = None
    mutant: str | None = None
    own_workers: dict[str, int] = field(default_factory=dict)
    own_capacity: dict[str, int | None] = field(default_factory=dict)
    codel: tuple[float, float] | None = None
    red: tuple[int, int] | None = None
    cancel_hedges: bool | None = None
    random_start: bool | None = None
    vnodes: int | None = None
    placement: bytes | None = field(default=None, repr=False)
    backends: tuple[str, ...] = ()
    shards: bytes | None = field(default=None, repr=False)
    logic: tuple[str, int] | None = None
    ttl: float | None = None
    coalesce: bool = False

    def _workers_of(self, server: str) -> int:
        return self.own_workers.get(server, self.workers)


def validated(servers: list[str], given: Mapping[str, Any]) -> PoolSettings:
    """Validate the constructor's arguments, which are given by name."""
    balancers = limited_names(given["balancers"], "balancers", "lb", min(MAX_BALANCERS, MAX_PAIRS // len(servers)))
    if OPERATOR in balancers:
        raise ParameterError("balancers", balancers, f"names other than {OPERATOR!r}, which is reserved")
    if taken := sorted({OPERATOR, *balancers}.intersection(servers)):
        raise ParameterError("servers", taken[0], f"names other than those of balancers and {OPERATOR!r}")
    given = {**given, **{name: units.flag(given[name], name) or None for name in ("cancel_hedges", "random_start")}}
    policy = _policy(given)
    for_balancers = _balancer_options(servers, policy, given)
    settings = PoolSettings(
        balancers=tuple(balancers),
        policy=policy,
        mutant=given["mutant"],
        cancel_hedges=given["cancel_hedges"],
        random_start=given["random_start"],
        codel=_codel(given["codel"]),
        red=_red(given["red"]),
        **_server_options(servers, given),
        **for_balancers,
        **backend_options(given),
        **placement_options(servers, given),
        **_client_options(sum(it > 0 for it in for_balancers["weights"].values()), given),
    )
    unused_among(settings, options_in_use(settings, given))  # for its errors; the cluster warns once it exists
    if settings.timeout is not None and (settings.drop_expired or 0) >= settings.timeout:
        allowed = f"True, or a duration below the timeout ({settings.timeout:g} s)"
        raise ParameterError("drop_expired", given["drop_expired"], allowed)
    if policy == "hash":
        cause = next((name for name in ("vnodes", "weights") if given[name] is not None), "balancers")
        check_ring(settings, cause, given[cause])
    return settings


def _policy(given: Mapping[str, Any]) -> str:
    """Return the name of the policy."""
    policy = given["policy"]
    if callable(policy):
        policy = CUSTOM
    elif not isinstance(policy, str) or policy not in POLICIES:
        error = ParameterError if isinstance(policy, str) else ParameterTypeError
        raise error("policy", policy, f"one of {', '.join(map(repr, POLICIES))}, or a function of (request, servers)")
    return str(policy)


def _server_options(servers: list[str], given: Mapping[str, Any]) -> dict[str, Any]:
    cache, hit_work, errors, drop = given["cache"], given["hit_work"], given["errors"], given["drop_expired"]
    if cache is None and hit_work is not None:
        raise ParameterError("hit_work", hit_work, "None, unless cache gives the number of keys in a server's cache")
    if isinstance(drop, bool | np.bool_):
        drop = 0.0 if drop else None
    work, default_work = _by_server(given["work"], "work", servers, in_seconds, None)
    errors, default_errors = _by_server(0.0 if errors is None else errors, "errors", servers, units.probability, 0.0)
    workers, own_workers = _with_exceptions(given["workers"], "workers", servers, _workers, 1)
    capacity, own_capacity = _with_exceptions(given["capacity"], "capacity", servers, _optional_count, None)
    return {
        "work": work,
        "errors": errors,
        "default_work": default_work,
        "default_errors": default_errors,
        "workers": workers,
        "own_workers": own_workers,
        "discipline": units.choice(given["discipline"], "discipline", DISCIPLINES),
        "capacity": capacity,
        "own_capacity": own_capacity,
        "cache": _optional_count(cache, "cache"),
        "hit_work": None if cache is None else in_seconds(0 if hit_work is None else hit_work, "hit_work"),
        "drop_expired": None if drop is None else units.seconds(nanoseconds(drop, "drop_expired")),
    }


def _balancer_options(servers: list[str], policy: str, given: Mapping[str, Any]) -> dict[str, Any]:
    choices, decay, bound, backlog = (given[it] for it in ("choices", "decay", "bound", "backlog"))
    if choices is not None:
        choices = _at_most_servers(choices, "choices", len(servers))
    if bound is not None:
        allowed = "a number from 1 to 1,000: the highest load of a server, as a multiple of the mean"
        bound = units.real(bound, "bound", allowed, least=1.0, most=1_000.0)
    health_check, ejection = _health_check(given["health_check"]), given["ejection"]
    if ejection is not None:
        ejection = units.instance(ejection, "ejection", OutlierEjection)
        data = ejection.to_data()
        ejection = OutlierEjection(data["failures"], units.seconds(data["duration"]), float(ejection.share))
    return {
        "weights": _weights(given["weights"], servers),
        "choices": 2 if policy == "two-choices" and choices is None else choices,
        "decay": 10.0 if policy == "peak-ewma" and decay is None else _optional_seconds(decay, "decay"),
        "bound": bound,
        "backlog": None if backlog is None else units.count(backlog, "backlog", least=0, most=MAX_COUNT),
        "report_every": _optional_seconds(given["report_every"], "report_every"),
        "slow_start": _optional_seconds(given["slow_start"], "slow_start"),
        "health_check": health_check,
        "ejection": ejection,
    }


def _client_options(usable: int, given: Mapping[str, Any]) -> dict[str, Any]:
    """Validate the options of clients. ``usable`` is the number of servers with a weight above 0."""
    breaker = given["breaker"]
    if breaker is not None:
        data = units.instance(breaker, "breaker", CircuitBreaker).to_data()
        breaker = CircuitBreaker(**data | {"duration": units.seconds(data["duration"])})  # type: ignore[arg-type]
    return {
        "timeout": _optional_seconds(given["timeout"], "timeout"),
        "retry": None if given["retry"] is None else _retry(units.instance(given["retry"], "retry", Retry)),
        "fanout": _at_most_servers(given["fanout"], "fanout", usable),
        "breaker": breaker,
    }


def _by_server(
    value: Any, parameter: str, servers: Sequence[str], read: Callable[[Any, str], T], default: T | None
) -> tuple[dict[str, T], T | None]:
    """Return the value of each server, and the default, given one for all, or a mapping with an optional ``"*"``."""
    if not isinstance(value, Mapping):
        common = read(value, parameter)
        return dict.fromkeys(servers, common), common
    _check_servers(value, parameter, servers)
    found = {name: read(it, f"{parameter}[{name!r}]") for name, it in value.items()}
    others = found.get("*", default)
    if others is not None:
        return {name: found.get(name, others) for name in servers}, others
    if missing := [name for name in servers if name not in found]:
        allowed = f"an entry for every server, or '*' for all others (missing: {listing(missing)})"
        raise ParameterError(parameter, value, allowed)
    return {name: found[name] for name in servers}, None


def _with_exceptions(
    value: Any, parameter: str, servers: Sequence[str], read: Callable[[Any, str], T], default: T
) -> tuple[T, dict[str, T]]:
    """Return the value of most servers, and those of the servers that differ."""
    if not isinstance(value, Mapping):
        return read(value, parameter), {}
    _check_servers(value, parameter, servers)
    found = {name: read(it, f"{parameter}[{name!r}]") for name, it in value.items()}
    common = found.pop("*", default)
    return common, {name: it for name, it in found.items() if it != common}


def _check_servers(names: Iterable[Any], parameter: str, servers: Sequence[str]) -> None:
    known = {*servers, "*"}
    for name in names:
        if name not in known:
            raise ParameterError(parameter, name, f"names of servers as keys ({listing(servers)})")


def listing(names: Sequence[str]) -> str:
    """Format names for an error message; a long list is shortened."""
    return ", ".join(names if len(names) <= 8 else [*names[:4], "...", names[-1]])


def read_weight(value: Any, parameter: str) -> float:
    """Validate and return the weight of one server."""
    return units.real(value, parameter, f"a number from 0 to {MAX_WEIGHT:,}", most=MAX_WEIGHT)


def _weights(value: Any, servers: list[str]) -> dict[str, float]:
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
    if len(settings.balancers) * sum(points_of(weight, vnodes) for weight in settings.weights.values()) > MAX_POINTS:
        allowed = f"a sum of weights times balancers of at most {MAX_POINTS // vnodes:,} under the policy 'hash'"
        raise ParameterError(parameter, value, allowed)


def _codel(value: Any) -> tuple[float, float] | None:
    if value is None or isinstance(value, bool | np.bool_):
        return CODEL if value else None
    if not isinstance(value, tuple | list):
        target = units.seconds(units.positive(value, "codel"))
        return target, max(CODEL[1], 2 * target)
    if len(value) != 2:
        raise ParameterError("codel", value, "True, a target delay, or a pair of the target and the interval")
    return units.seconds(units.positive(value[0], "codel")), units.seconds(units.positive(value[1], "codel"))


def _red(value: Any) -> tuple[int, int] | None:
    if value is None:
        return None
    allowed = "two increasing numbers of waiting requests, such as (5, 20)"
    lengths = [units.whole(it, "red", allowed, least=0, most=MAX_COUNT) for it in units.listed(value, "red", allowed)]
    if len(lengths) != 2 or lengths[0] >= lengths[1]:
        raise ParameterError("red", value, allowed)
    return lengths[0], lengths[1]


def _workers(value: Any, parameter: str) -> int:
    return units.count(value, parameter, most=MAX_WORKERS)


def _health_check(value: Any) -> HealthCheck | None:
    if value is None:
        return None
    if not isinstance(value, HealthCheck):
        return HealthCheck(units.seconds(units.positive(value, "health_check")))
    data = value.to_data()
    return HealthCheck(units.seconds(data["every"]), data["fall"], data["rise"], bool(value.queued))


def _retry(retry: Retry) -> Retry:
    """Return an equal policy that has a limit of tries, and only plain numbers as its fields."""
    data, options = retry.to_data(), retry._options()
    if options["retry_on"]:
        raise ParameterError("retry.on", retry.on, "no errors, since a LoadBalancer's clients retry every failure")
    hedges = None if data["hedge"] is None else options["more_hedges"] + 1
    tries = data["tries"] or max(DEFAULT_TRIES, (hedges or 0) + 1)
    budget = data["budget"]
    first, most, hedge = (None if data[it] is None else units.seconds(data[it]) for it in ("first", "most", "hedge"))
    return Retry(
        first,
        most=most,
        hedge=hedge,
        factor=float(retry.factor),
        jitter=float(retry.jitter),
        tries=tries,
        hedges=hedges if tries > 1 else None,
        budget=None if budget is None else (max(budget["full"], 1) / 1_000, budget["gain"] / 1_000),
    )


def _at_most_servers(value: Any, parameter: str, servers: int) -> int:
    return units.whole(
        value, parameter, f"an integer from 1 to {servers}, the number of servers", least=1, most=servers
    )


def _optional_count(value: Any, parameter: str) -> int | None:
    return None if value is None else units.count(value, parameter, most=MAX_COUNT)


def _optional_seconds(value: Any, parameter: str) -> float | None:
    return None if value is None else units.seconds(units.positive(value, parameter))
