"""The table of the options that a pool does not use under some policies, disciplines and other options."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

from ...errors import ParameterError
from ...errors.no_effect import warn_no_effect

if TYPE_CHECKING:
    from .settings import PoolSettings

POLICIES = ("random", "round-robin", "least-connections", "two-choices", "peak-ewma", "hash", "queue")

CUSTOM = "custom"
"""The value of ``PoolSettings.policy`` for a Python function."""

SHARING = "processor-sharing"


class Unused(NamedTuple):
    """A row of the table: options that are unused under a condition on the pool's settings."""

    options: tuple[str, ...]
    holds: Callable[[PoolSettings], object]
    reason: str
    """The explanation, in which ``{policy}`` stands for the pool's policy."""
    allowed: str = ""
    """The value that an error asks for. Without one, the option is accepted with a warning."""


def _only_for(options: tuple[str, ...], *policies: str) -> Unused:
    listed = ", ".join("a function" if policy == CUSTOM else repr(policy) for policy in policies)
    reason = f"{{policy}} does not use it (used by: {listed})"
    return Unused(options, lambda pool: pool.policy not in policies, reason, "None")


def _limits(pool: PoolSettings) -> set[tuple[int, float]]:
    """Return the distinct pairs of workers and capacity, also of the servers that may be added."""
    servers = ("*", *pool.own_workers, *pool.own_capacity)
    return {(pool._workers_of(name), pool.own_capacity.get(name, pool.capacity) or math.inf) for name in servers}


def _most_sent(pool: PoolSettings, workers: int) -> float:
    """Return the most requests that the balancers have outstanding at a server."""
    return workers * len(pool.balancers) if pool.policy == "queue" else math.inf


def _most_beyond_workers(pool: PoolSettings) -> float:
    """Return the most requests that a server holds beyond its workers. They wait, or share the workers."""
    return max(max(min(capacity, _most_sent(pool, workers)) - workers, 0) for workers, capacity in _limits(pool))


def _longest_queue(pool: PoolSettings) -> float:
    """Return the most requests in the queue that ``codel`` and ``red`` manage."""
    if pool.policy == "queue":
        return math.inf if pool.backlog is None else pool.backlog
    return _most_beyond_workers(pool)


def _never_waits(pool: PoolSettings) -> bool:
    return not _longest_queue(pool) and (pool.discipline == SHARING or not _most_beyond_workers(pool))


def _never_fills(pool: PoolSettings, most_held: Callable[[int], float]) -> bool:
    """Return whether no server refuses anything for its capacity, if it holds at most ``most_held(workers)``."""
    probe = bool(pool.health_check and pool.health_check.queued)  # a full server ignores a queued probe too
    limited = [(workers, capacity) for workers, capacity in _limits(pool) if capacity < math.inf]
    return bool(limited) and all(capacity >= most_held(workers) + probe for workers, capacity in limited)


def _red_limit(pool: PoolSettings) -> float:
    """Return a length that ``red`` keeps its queue below."""
    return math.inf if pool.red is None else pool.red[1] + 1


def _serves_one_at_a_time(pool: PoolSettings) -> bool:
    if pool.discipline == SHARING:
        return all(min(capacity, _most_sent(pool, workers)) == 1 for workers, capacity in _limits(pool))
    return all(min(limits) == 1 for limits in _limits(pool))


def _is_bound_too_high(pool: PoolSettings) -> bool:
    weights = [weight for weight in pool.weights.values() if weight]
    return pool.bound is not None and pool.slow_start is None and pool.bound >= sum(weights) / min(weights)


def _needs_all_servers(pool: PoolSettings) -> bool:
    return pool.fanout == len(pool.weights)


_NOT_QUEUE = (*POLICIES[:-1], CUSTOM)
_OF_A_QUEUE = ("codel", "red", "drop_expired", "priority")

UNUSED = (
    _only_for(("weights", "slow_start", "cancel_hedges"), *_NOT_QUEUE),
    _only_for(("choices",), "two-choices"),
    _only_for(("decay",), "peak-ewma"),
    _only_for(("bound", "vnodes", "placement"), "hash"),
    _only_for(("backlog",), "queue"),
    _only_for(("random_start",), "round-robin"),
    _only_for(("report_every",), "least-connections", "two-choices", "peak-ewma", "hash", CUSTOM),
    Unused(
        ("report_every", "slow_start"),
        lambda pool: pool.policy == "hash" and pool.bound is None,
        "the policy 'hash' uses it only together with bound",
        "None",
    ),
    Unused(("drop_expired",), lambda pool: pool.timeout is None, "no request expires without a timeout", "False"),
    Unused(
        _OF_A_QUEUE,
        lambda pool: pool.discipline == SHARING and pool.policy != "queue",
        "no request waits under processor sharing",
        "no value",
    ),
    Unused(
        ("health_check.queued",),
        lambda pool: pool.discipline == SHARING,
        "nothing waits under processor sharing",
        "False",
    ),
    Unused(
        ("cancel_hedges",),
        lambda pool: pool.retry is None or (pool.retry.hedge is None and pool.timeout is not None),
        "no request is hedged without retry=dl.Retry(hedge=...)",
        "False",
    ),
    Unused(("breaker.only_retries",), lambda pool: pool.retry is None, "there is no retry=", "False"),
    Unused(
        ("capacity",),
        lambda pool: _never_fills(pool, partial(_most_sent, pool)),
        "under the policy 'queue' a balancer sends a server no more requests than it has workers, unless it has lost "
        "count of them in a fault. Limit the balancer's queue with backlog=",
    ),
    Unused(
        ("capacity",),
        lambda pool: pool.policy != "queue" and _never_fills(pool, lambda workers: workers + _red_limit(pool)),
        "red= refuses every request before a server is full. Lower capacity=, or leave it out",
    ),
    Unused(
        ("backlog",),
        lambda pool: _red_limit(pool) <= (pool.backlog or 0),
        "red= refuses every request before the queue is full. Lower backlog=, or leave it out",
    ),
    Unused(
        ("workers",),
        lambda pool: pool.policy != "queue" and all(workers > capacity for workers, capacity in _limits(pool)),
        "capacity= also counts the requests in service, so the workers beyond it stay idle and no request waits. Set "
        "capacity= to the workers plus the length of the queue",
    ),
    Unused(
        ("discipline",),
        lambda pool: pool.discipline == SHARING and pool.policy == "queue" and len(pool.balancers) == 1,
        "under the policy 'queue' each request gets a worker to itself, so none is shared. Choose another policy=",
    ),
    Unused(
        ("discipline",),
        lambda pool: not _most_beyond_workers(pool) and (pool.discipline == SHARING or not _longest_queue(pool)),
        "a request that finds no free worker is refused. Set capacity= above workers=, or under 'queue' a backlog=",
    ),
    Unused(
        ("codel", "red"),
        lambda pool: not _longest_queue(pool),
        "no request waits in its queue. Set capacity= above workers=, or under 'queue' a backlog= above 0",
    ),
    Unused(
        ("drop_expired", "priority"),
        _never_waits,
        "no request waits. Set capacity= above workers=, or under 'queue' a backlog= above 0",
    ),
    Unused(
        ("red",),
        lambda pool: pool.red is not None and _longest_queue(pool) <= pool.red[0] + 1,
        "the queue is full before it refuses any request. Lower it, or raise capacity= or under 'queue' backlog=",
    ),
    Unused(
        ("coalesce",),
        _serves_one_at_a_time,
        "a server works on one request at a time, also during its call, so no two misses meet. Raise workers=",
    ),
    Unused(
        ("weights", "slow_start", "report_every"),
        lambda pool: pool.choices == 1,
        "with choices=1 a server is picked uniformly at random. Raise choices=",
    ),
    Unused(("bound",), _is_bound_too_high, "none of these servers can have that multiple of its share. Lower it"),
    Unused(
        ("weights",),
        lambda pool: _needs_all_servers(pool) and pool.fanout > 1 and pool.retry is None,
        "every request goes to all of these servers. Lower fanout=",
    ),
    Unused(
        ("ejection",),
        _needs_all_servers,
        "a server is ejected only if enough others remain for a request. Add servers, or use breaker=",
    ),
    Unused(
        ("cancel_hedges",),
        lambda pool: pool.retry is not None and pool.retry.tries == 1,
        "a request has only one try. Raise retry.tries",
    ),
)
"""The first row that holds for an option counts. ``priority`` is an option of workloads."""


def options_in_use(pool: PoolSettings, given: Mapping[str, Any]) -> dict[str, Any]:
    """Return the arguments of a pool that ask for something, by the names that the table uses."""
    is_off = {
        "discipline": pool.discipline == "fifo",
        "codel": pool.codel is None,
        "drop_expired": pool.drop_expired is None,
        **{name: not getattr(pool, name) for name in ("coalesce", "cancel_hedges", "random_start")},
    }
    found = {name: value for name, value in given.items() if value is not None and not is_off.get(name)}
    flags = {
        "health_check.queued": pool.health_check and pool.health_check.queued,
        "breaker.only_retries": pool.breaker and pool.breaker.only_retries,
    }
    return found | {name: True for name, is_set in flags.items() if is_set}


def unused_among(pool: PoolSettings, options: Mapping[str, Any]) -> dict[str, str]:
    """Return the warning for each of these options that the pool does not use, or raise the error of one."""
    policy = "a policy function" if pool.policy == CUSTOM else f"the policy {pool.policy!r}"
    found: dict[str, str] = {}
    for row in UNUSED:
        names = [name for name in row.options if name in options]
        for name in names if names and row.holds(pool) else ():
            reason = row.reason.format(policy=policy)
            if row.allowed:
                raise ParameterError(name, options[name], f"{row.allowed}, since {reason}")
            subject = "workers= above capacity=" if name == "workers" else f"{name}="
            found.setdefault(name, f"{subject} has no effect on any request: {reason}")
    if pool.policy == CUSTOM:
        found.pop("priority", None)  # the function sees it
    return found


def warn_of_unused(pool: PoolSettings, given: Mapping[str, Any]) -> None:
    """Warn about each argument of a pool that it does not use."""
    for message in unused_among(pool, options_in_use(pool, given)).values():
        warn_no_effect(message)
