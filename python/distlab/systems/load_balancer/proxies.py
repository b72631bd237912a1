"""The settings of HAProxy and nginx, by the names of their directives, and their translation for the simulator."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, fields
from functools import partial, wraps
from typing import Any, ClassVar, TypeVar

import numpy as np

from ... import units
from ..._compat._setting import Setting
from ..._core import nanoseconds
from ..._support._rules import Rule, Rules, needs, not_with, refused
from ...errors import ParameterError
from ...errors.guesses import reject_unknown
from ...errors.vacuous import quietly
from ...units import Duration
from .protection import MAX_COUNT, MAX_IN_A_ROW, MAX_REDISPATCHES, SERVER_FAILURES, HealthCheck, Redispatch

__all__ = ["HAProxy", "Nginx"]

VNODES = 160
"""The virtual nodes of a server with weight 1 under consistent hashing."""

MAX_CONNECT = 131.0
"""The seconds after which the operating system gives up a connection."""

MAX_HAPROXY_MS = 2**31 - 1

_UNITS = {"d": 86_400 * 10**9, "h": 3_600 * 10**9, "m": 60 * 10**9, "s": 10**9, "ms": 10**6, "us": 10**3}
_TIME_PART = r"([0-9]{1,18})(ms|us|[dhms]|$) ?"

ERROR_STATUSES = (500, 502, 503, 504)
"""The statuses with which a server's errors can be answered. The first is the default."""

_BALANCE = {"roundrobin": "round-robin", "leastconn": "least-connections", "random": "two-choices"}
_BALANCE |= {"uri": "hash", "uri whole": "hash"}

# A word stands for failures of the simulator, and for statuses, which depend on the pool. No server sends a bad header.
_RETRY_ON: Mapping[str, Sequence[str | int]] = {
    "none": (),
    "conn-failure": ("refused",),
    "empty-response": ("reset",),
    "response-timeout": ("timeout",),
    **{str(status): (status,) for status in ERROR_STATUSES},
    "all-retryable-errors": SERVER_FAILURES,
}
_NEXT_UPSTREAM: Mapping[str, Sequence[str | int]] = {
    "off": (),
    "error": ("refused", "reset"),
    "timeout": ("timeout",),
    "invalid_header": (),
    **{f"http_{status}": (status,) for status in ERROR_STATUSES},
    "non_idempotent": (),
}
_SEVERAL_PROCESSES = (
    "each process counts connections and failures alone, as each balancer of a pool does: give the pool balancers="
)

_Preset = TypeVar("_Preset", bound=type["Proxy"])


def _time(value: Any, name: str, bare_unit: str = "s") -> str:
    """Return a time as text with a unit. It may have the syntax of a configuration file, such as ``"1m30s"``."""
    given = value
    if isinstance(value, str) and re.fullmatch(f"(?:{_TIME_PART})+", value):
        parts = re.findall(_TIME_PART, value)
        total_ns = sum(int(number) * _UNITS[unit or bare_unit] for number, unit in parts)
        if bare_unit == "ms" and len(parts) > 1:
            allowed = "a time with one unit, such as " + repr(_time(f"{total_ns}ns", name, bare_unit))
            raise ParameterError(name, value, f"{allowed}: HAProxy reads only {''.join(parts[0])}")
        value = f"{total_ns}ns"
    elif bare_unit == "ms" and re.fullmatch(r"[\d.\se+-]+", str(value)) and value != 0:
        allowed = f'a time with its unit, such as "{value}ms": HAProxy counts milliseconds, and distlab seconds'
        raise ParameterError(name, value, allowed)
    time_ns = nanoseconds(value, name)
    if bare_unit == "ms" and time_ns > MAX_HAPROXY_MS * _UNITS["ms"]:
        raise ParameterError(name, given, f"at most {MAX_HAPROXY_MS}ms (24.8 days), the longest time of HAProxy")
    if bare_unit == "s" and 0 < time_ns < _UNITS["ms"]:
        raise ParameterError(name, given, "at least 1ms, the smallest unit of nginx")
    unit = next((unit for unit in ("s", "ms", "us") if time_ns % _UNITS[unit] == 0), "ns")
    return f"{time_ns // _UNITS.get(unit, 1)}{unit}"


def _timeout(value: Any, name: str) -> str | None:
    """Read a timeout of HAProxy, for which 0 means none."""
    return None if value is None or (time := _time(value, name, "ms")) == "0s" else time


def _ns(time: Duration | None, name: str = "timeout") -> int | None:
    return None if time is None else units.positive(time, name)


def _keywords(known: Mapping[str, object], value: Any, name: str) -> str:
    """Return a directive's keywords as one text. The first of the ``known`` ones excludes all others."""
    given = value if isinstance(value, list | tuple) else str(value).split()
    words = dict.fromkeys(units.choice(str(word), name, list(known)) for word in given)
    nothing, *others = known
    if not words or (nothing in words and len(words) > 1):
        raise ParameterError(name, value, f"{nothing!r} alone, or some of {', '.join(others)}")
    return " ".join(words)


def _matching(pattern: str, allowed: str, value: Any, name: str) -> str:
    if not re.fullmatch(pattern, text := " ".join(units.text(value, name, allowed).split())):
        raise ParameterError(name, value, allowed)
    return text


def _hashed_variable(value: Any, name: str) -> str | None:
    allowed = (
        '"$request_uri" or "$uri", with or without "consistent". Only the key of a request is hashed: '
        "for another variable, give its values as the workload's keys"
    )
    return None if value is None else _matching(r"\$(request_)?uri( consistent)?", allowed, value, name)


def _flag_or(read: Callable[[Any, str], Any], enabled: Any = True) -> Callable[[Any, str], Any]:
    """Return the reader of a directive whose arguments are optional. Without them, its value is ``enabled``."""
    return lambda value, name: (bool(value) and enabled) if isinstance(value, bool | np.bool_) else read(value, name)


def _refusing_others(preset: _Preset) -> _Preset:
    """Make a preset refuse other directives, without suggesting one that has a similar name and another meaning."""
    create, known = preset.__init__, [own.name for own in fields(preset)]

    @wraps(create)
    def checked(*arguments: Any, **options: Any) -> None:
        advice = dict.fromkeys(options, f"no directive of this name is modelled; it takes {', '.join(known)}")
        advice |= {"weight": "give the pool weights=", "worker_processes": _SEVERAL_PROCESSES}
        reject_unknown(preset.__name__, options, known, advice)
        create(*arguments, **options)

    preset.__init__ = checked  # type: ignore[method-assign]
    return preset


@dataclass(frozen=True, repr=False)
class Proxy(Setting):
    """The base class of the presets."""

    _readers: ClassVar[Mapping[str, Callable[[Any, str], Any]]]
    """For each directive, the function that validates it and returns its canonical form."""
    _max_weight: ClassVar[int]
    _retry_directive: ClassVar[tuple[str, Mapping[str, Sequence[str | int]]]]
    """The directive that lists the failures which are retried, and the meaning of its words."""

    def __post_init__(self) -> None:
        for name, read in self._readers.items():
            object.__setattr__(self, name, read(getattr(self, name), name))
        super().__post_init__()

    def __repr__(self) -> str:
        changed = [own.name for own in fields(self) if getattr(self, own.name) != own.default]
        return f"{type(self).__name__}({', '.join(f'{name}={getattr(self, name)!r}' for name in changed)})"

    def _check_weight(self, weight: float, parameter: str) -> None:
        if weight % 1 or weight > self._max_weight:
            allowed = f"an integer from 0 to {self._max_weight:,}, as {type(self).__name__} needs"
            raise ParameterError(parameter, weight, allowed)

    def _listed(self) -> list[str | int]:
        name, meanings = self._retry_directive
        return [failure for word in getattr(self, name).split() for failure in meanings[word]]

    def _retried(self, error_status: int | None) -> list[str]:
        """Return the failures that are retried. A request that a server drops from its queue gets a 503."""
        failures: list[str] = []
        for listed in self._listed():
            failures += [listed] if isinstance(listed, str) else []
            failures += ["error"] if listed == (error_status or ERROR_STATUSES[0]) else []
            failures += ["expired"] if listed == 503 else []
        return failures

    def _doubt_about_errors(self) -> str | None:
        """Return why errors without a given status may not be the ones that the directives mean, or None."""
        statuses = [str(own) for own in self._listed() if isinstance(own, int)]
        if not statuses or "error" in self._retried(None):
            return None
        return (
            f"the servers' errors have the status 500, and {self._retry_directive[0]} retries only "
            f"{', '.join(statuses)}. Give the pool error_status={statuses[0]}, or confirm with error_status=500"
        )


@quietly()
def _redispatch(retries: int, on: list[str], timeout: Duration | None, aborts: bool) -> Redispatch | None:
    on = [failure for failure in on if timeout or failure != "timeout"]
    retries = min(retries, MAX_REDISPATCHES) if on else 0
    return Redispatch(retries, on, timeout, aborts) if retries or timeout or aborts else None


_CHECKED = needs("check")


@_refusing_others
@Rules(
    hash_type=Rule(lambda given: _BALANCE.get(given.self.balance) != "hash", 'without balance="uri"'),
    retries=Rule(lambda given: given.retries and given.self.retry_on == "none", 'with retry_on="none"'),
    retry_on=Rule(lambda given: not given.retries and given.self.retry_on != "none", "with retries=0"),
    option_redispatch=Rule(
        lambda given: (not given.retries or given.self.retry_on == "none") and not given.maxconn,
        "if no request is retried or queued",
    ),
    timeout_queue=needs("maxconn"),
    **dict.fromkeys(("inter", "fall", "rise", "option_httpchk", "timeout_check"), _CHECKED),
    deep_check=[_CHECKED, needs("option_httpchk")],
)
@dataclass(frozen=True, kw_only=True, repr=False)
class HAProxy(Proxy):
    """The settings of an HTTP backend of HAProxy 2.6, for ``LoadBalancer(proxy=...)``.

    Parameters have the names and the defaults of its directives. Times are text, as in ``"5s"``, ``"1m"`` or ``"5000"``
    for milliseconds. Numbers are refused, since they mean seconds elsewhere. Weights are the pool's ``weights``.

    Parameters
    ----------
    balance : str
        ``"roundrobin"``, ``"leastconn"``, ``"uri"`` (by the request's key up to a ``?``), ``"uri whole"``, or
        ``"random"``: the less loaded of two independent draws, or of N with ``"random(N)"``.
    retries : int
        The most retries of a request. They go to the same server, and after a refusal first wait for 1 s, or for
        ``timeout_connect`` if that is shorter. They continue after the client has left.
    timeout_server : duration, optional
        The longest wait for a response; unlimited by default. The proxy sends no keep-alive probes, so it does not
        notice that a machine has lost a request which it had acknowledged, even after a reboot.
    maxconn : int
        The most connections to each server, as on its ``server`` line; 0 for no limit. A hashed request then waits for
        its own server, and any other in a common queue.
    check : bool
        Whether servers are checked. A check only connects, so a paused process passes it until requests have filled its
        listen queue. A server that fails its first check is down at once.

    Other Parameters
    ----------------
    hash_type : {"map-based", "consistent"}
        The kind of hashing. On the ring, or with weights, keys have other owners than in the real program.
    retry_on : str or list of str
        The failures that are retried, also for writes: ``"none"``, ``"all-retryable-errors"``, or some of
        ``"conn-failure"`` (also a server at its ``capacity``), ``"empty-response"``, ``"response-timeout"``, and the
        statuses 500, 502, 503 and 504. Errors have the pool's ``error_status``, and a drop from a server's queue 503.
    option_redispatch : bool or int
        Whether a retry is balanced again, at once. Under ``"uri"``, only every N-th retry is, or one whose server is
        down. A negative N counts from the end, and True means -1, the last retry.
    option_abortonclose : bool
        Whether a request is abandoned when its client gives up. Otherwise it keeps its connection or its place.
    timeout_connect : duration, optional
        The longest wait for a connection; by default Linux's 131 s. It detects a lost machine, and a paused process
        only once its listen queue is full.
    timeout_queue : duration, optional
        The longest wait in a queue; ``timeout_connect`` by default.
    inter : duration
        The time from the end of a check to the next, and the timeout of a check.
    fall, rise : int
        The numbers of consecutive checks that take a server down, and bring it up.
    option_httpchk : bool or str
        Whether a check requests a page, as in ``"GET /health"``. That waits for a worker, and takes no time.
    timeout_check : duration, optional
        The longest wait for that page. A check must then connect within ``timeout_connect`` and ``inter``. The real
        program notices a timeout below that limit late, so the model waits at least as long for the page.
    deep_check : bool
        Whether that page does the work of a request, and can fail like one. This is no directive.

    Examples
    --------
    >>> import distlab as dl
    >>> for page in (False, "GET /health"):
    ...     pool = dl.LoadBalancer(3, proxy=dl.HAProxy(check=True, inter="500ms", option_httpchk=page))
    ...     print(pool.pause("s0").run_for("5s").available())
    ['s0', 's1', 's2']
    ['s1', 's2']
    """

    balance: str = "roundrobin"
    hash_type: str = "map-based"
    retries: int = 3
    retry_on: str | Sequence[str] = "conn-failure"
    option_redispatch: bool | int = False
    option_abortonclose: bool = False
    timeout_connect: Duration | None = None
    timeout_server: Duration | None = None
    timeout_queue: Duration | None = None
    maxconn: int = 0
    check: bool = False
    inter: Duration = "2s"
    fall: int = 3
    rise: int = 2
    option_httpchk: bool | str = False
    timeout_check: Duration | None = None
    deep_check: bool = False

    _max_weight = 256
    _retry_directive = ("retry_on", _RETRY_ON)
    _readers = {  # noqa: RUF012
        "balance": lambda value, name: (
            value if re.fullmatch(r"random\([1-9][0-9]?\)", str(value)) else units.choice(value, name, list(_BALANCE))
        ),
        "hash_type": partial(units.choice, allowed=("map-based", "consistent")),
        "retries": partial(units.count, least=0, most=MAX_REDISPATCHES),
        "retry_on": partial(_keywords, _RETRY_ON),
        "option_redispatch": _flag_or(partial(units.count, least=-MAX_REDISPATCHES, most=MAX_REDISPATCHES), -1),
        "option_httpchk": _flag_or(partial(_matching, r"(\w+ )?/.*", 'True, or a page such as "GET /health"')),
        "maxconn": partial(units.count, least=0, most=MAX_COUNT),
        "inter": partial(_time, bare_unit="ms"),
        **dict.fromkeys(("fall", "rise"), partial(units.count, most=MAX_IN_A_ROW)),
        **dict.fromkeys(("option_abortonclose", "check", "deep_check"), units.flag),
        **dict.fromkeys(("timeout_connect", "timeout_server", "timeout_queue", "timeout_check"), _timeout),
    }

    def to_data(self) -> dict[str, Any]:
        """Return the settings as data for the simulator."""
        units.positive(self.inter, "inter")
        every = self.option_redispatch
        if every < (first := -max(self.retries, 1)):
            raise ParameterError("option_redispatch", every, f"at least {first} with retries={self.retries}")
        own = {
            "queue_timeout": _ns(self.timeout_queue or self.timeout_connect),
            "redispatch_every": max(self.retries + 1 + every, 1) if every < 0 else every or None,
            "hashes_path": self.balance == "uri",
        }
        return {
            "program": {"haproxy": own},
            "connections": self.maxconn or None,
            "connect_timeout": _ns(self.timeout_connect),
            "is_consistent": self.hash_type == "consistent",
        }

    def _pool_settings(self, servers: int, error_status: int | None, *, has_waiting: bool) -> dict[str, Any]:
        """Return the fields of ``PoolSettings`` that this decides. ``has_waiting``: whether servers have queues."""
        balance, _, draws = self.balance.rstrip(")").partition("(")
        is_deep = bool(self.option_httpchk) and self.deep_check
        is_queued = bool(self.option_httpchk) and has_waiting and not is_deep
        limits = [self.inter, self.timeout_connect] if self.timeout_check and self.timeout_connect else [self.inter]
        timeout = min(limits, key=lambda time: nanoseconds(time, "inter"))
        check = HealthCheck(self.inter, self.fall, self.rise, is_queued, timeout, deep=is_deep)
        on = self._retried(error_status)
        return {
            "policy": _BALANCE[balance],
            "choices": int(draws or 2) if balance == "random" else None,
            "vnodes": VNODES if _BALANCE[balance] == "hash" and self.hash_type == "consistent" else None,
            "redispatch": _redispatch(self.retries, on, self.timeout_server, self.option_abortonclose),
            "health_check": check if self.check else None,
        }

    def _repeats_writes(self, error_status: int | None) -> bool:
        """Return whether a write may be executed twice. An error response may hide an unknown outcome."""
        return self.retries > 0 and not {"reset", "timeout", "error"}.isdisjoint(self._retried(error_status))


@_refusing_others
@Rules(
    random=refused(not_with("least_conn")),
    hash=refused(not_with("least_conn", "random")),
    fail_timeout=not_with(max_fails=0),
    proxy_next_upstream_tries=not_with(proxy_next_upstream="off"),
)
@dataclass(frozen=True, kw_only=True, repr=False)
class Nginx(Proxy):
    """The settings of an upstream of nginx 1.22 with one worker process, for ``LoadBalancer(proxy=...)``.

    Parameters have the names and the defaults of its directives. Times are seconds, or text such as ``"1m30s"``.
    Weights are the pool's ``weights``. nginx abandons a request when its client gives up. It has no queue: if every
    server is full, suspended or already tried, the request fails ("no live upstreams").

    Parameters
    ----------
    least_conn : bool
        Whether the server with the fewest connections for its weight is picked. The default is round robin.
    random : bool or "two"
        Whether a random server is picked, or the less loaded of two distinct ones.
    hash : str, optional
        ``"$request_uri"``, the request's whole key, or ``"$uri"``, its normalized path without the query.
        ``"$uri consistent"`` uses a ring, but not that of the real program.
    max_conns : int
        The most connections to each server; 0 for no limit. A full server is skipped, also under hashing.
    max_fails : int
        The number of failures that suspends a server; 0 for never. They add up until ``fail_timeout`` passes without
        one. Error responses count only if they are retried. A pool's only server is never suspended.
    fail_timeout : duration
        Also the length of a suspension, after which one request tests the server. nginx counts whole seconds, so it
        lasts up to one more.
    proxy_connect_timeout : duration
        The longest wait for a connection. It detects a lost machine, and a paused process only once its listen queue
        is full.
    proxy_read_timeout : duration
        The longest wait for a response, also from a machine that is lost and reboots.
    proxy_next_upstream : str or list of str
        The failures after which the next server is tried: ``"off"``, or some of ``"error"`` (refused or reset),
        ``"timeout"``, ``"invalid_header"``, ``"http_500"``, ``"http_502"``, ``"http_503"`` and ``"http_504"``. Errors
        have the pool's ``error_status``, and a drop from a server's queue 503. A POST, PATCH or LOCK that was sent also
        needs ``"non_idempotent"``. The kinds of a trace give the methods. Other requests are GETs, except that a
        :class:`distlab.System` sends all but reads and scans as POSTs.
    proxy_next_upstream_tries : int
        The most servers that a request tries; 0 for all.

    Examples
    --------
    >>> import distlab as dl
    >>> pool = dl.LoadBalancer(3, proxy=dl.Nginx(proxy_read_timeout="1s"))
    >>> request = pool.pause("s0").request()
    >>> pool.run_until(request), request.server, pool.available()
    (True, 's1', ['s1', 's2'])
    """

    least_conn: bool = False
    random: bool | str = False
    hash: str | None = None
    max_conns: int = 0
    max_fails: int = 1
    fail_timeout: Duration = "10s"
    proxy_connect_timeout: Duration = "60s"
    proxy_read_timeout: Duration = "60s"
    proxy_next_upstream: str | Sequence[str] = "error timeout"
    proxy_next_upstream_tries: int = 0

    _max_weight = 1_000_000
    _retry_directive = ("proxy_next_upstream", _NEXT_UPSTREAM)
    _readers = {  # noqa: RUF012
        "least_conn": units.flag,
        "random": _flag_or(partial(_matching, "two( least_conn)?", 'True, False or "two"')),
        "hash": _hashed_variable,
        "proxy_next_upstream": partial(_keywords, _NEXT_UPSTREAM),
        **dict.fromkeys(
            ("max_conns", "max_fails", "proxy_next_upstream_tries"), partial(units.count, least=0, most=MAX_COUNT)
        ),
        **dict.fromkeys(("fail_timeout", "proxy_connect_timeout", "proxy_read_timeout"), _time),
    }

    def to_data(self) -> dict[str, Any]:
        """Return the settings as data for the simulator."""
        units.positive(self.proxy_read_timeout, "proxy_read_timeout")
        if (window_ns := nanoseconds(self.fail_timeout, "fail_timeout")) % units.SECOND:
            raise ParameterError("fail_timeout", self.fail_timeout, "whole seconds, as nginx needs")
        own = {
            "max_fails": self.max_fails,
            "fail_timeout": window_ns,
            "tries": self.proxy_next_upstream_tries or None,
            "non_idempotent": self._repeats_writes(None),
            "hashes_path": (self.hash or "").startswith("$uri"),
        }
        return {
            "program": {"nginx": own},
            "connections": self.max_conns or None,
            "connect_timeout": _ns(self.proxy_connect_timeout, "proxy_connect_timeout"),
            "is_consistent": (self.hash or "").endswith(" consistent"),
        }

    def _pool_settings(self, servers: int, error_status: int | None, *, has_waiting: bool) -> dict[str, Any]:
        """Return the fields of ``PoolSettings`` that this decides."""
        policy = "hash" if self.hash else "least-connections" if self.least_conn else "round-robin"
        if self.random:
            policy = "random" if self.random is True else "two-choices"
        retries = min(self.proxy_next_upstream_tries or servers, servers) - 1
        on = self._retried(error_status)
        return {
            "policy": policy,
            "choices": 2 if policy == "two-choices" else None,
            "vnodes": VNODES if self.to_data()["is_consistent"] else None,
            "redispatch": _redispatch(retries, on, self.proxy_read_timeout, aborts=True),
        }

    def _repeats_writes(self, error_status: int | None) -> bool:
        return "non_idempotent" in self.proxy_next_upstream
