"""The fault model of a load balancer, and the scenarios that expose its mutants."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from ... import units
from ..._core import nanoseconds
from ...cluster.faults.scenarios import MutantScenario
from ...cluster.faults.tolerance import ALL, CLOCKS, CRASHES, DELAYS, LOSSES, Amid, Tolerance
from ...cluster.network import Network
from .._limits import MAX_RECOVERY
from ..rpc.retry import Retry
from .nodes import audit_interval, least_final_wait, longest_work
from .proxies import MAX_CONNECT, HAProxy, Nginx
from .settings import PoolSettings

MAX_RATE = 40.0
"""The highest rate of a fault run's workload, in requests per second."""

TOLERANCE = Tolerance(
    hazards=(*CRASHES, *DELAYS, *LOSSES, "duplicates", *CLOCKS),
    most_down=ALL,
    heals="60s",
    idle=("queue", "outstanding", "waiting"),
    load={"rate": MAX_RATE},
    amid={"with requests in a server": Amid("queue"), "with requests outstanding": Amid("outstanding")},
)
"""The fault model of a pool with the default settings."""

_SILENT_LOSSES = ("crash", "torn_crash", "omit")
"""The hazards that can lose a request on an open connection, so that TCP notices nothing."""

_LONGEST_EJECTION = 10  # as a multiple of the first
_LONGEST_RETRANSMISSION = 120  # TCP's longest timeout, in seconds
_MAX_GROWTH = 100  # the largest growth of the work for which the load of a fault run leaves room
_QUEUE_AUDITS = 600  # the time, in audits, in which a balancer's queue drains on a lossy network


def tolerance_of(settings: PoolSettings, *, is_lossy: bool) -> Tolerance:
    """Return the fault model of a pool: a load that even its slowest server can take alone, and time to recover."""
    work, retry = longest_work(settings), settings.retry or Retry(tries=1)
    tries = retry.tries or 1
    redispatch = {} if settings.redispatch is None else settings.redispatch.to_data()
    forwards = 1 + redispatch.get("retries", 0)
    workers = min(map(settings._parallelism_of, settings.work))
    work *= peak_growth(settings)
    rate = min(MAX_RATE, workers / (2 * tries * forwards * work)) if work else MAX_RATE
    # A balancer needs three audits to find a lost request, and a queue needs time to drain.
    per_try = forwards * (4 * audit_interval(settings) + units.seconds(redispatch.get("timeout") or 0))
    if (proxy := settings.proxy) is not None:  # a lost handshake is retransmitted late, and a refusal costs a second
        per_try += forwards * (1 + (units.seconds(proxy.to_data()["connect_timeout"] or 0) or MAX_CONNECT))
    needed = tries * (per_try + (settings.timeout or 0)) + 2 * sum(retry.waits(tries - 1))
    if settings.timeout is None and settings.retry is not None:
        needed += max(least_final_wait(settings), *retry.waits(tries))
    if settings._has_queue:  # each lost message blocks a worker until the audits have found it
        needed += _QUEUE_AUDITS * audit_interval(settings)
    if settings.ejection is not None:
        ejection = settings.ejection.to_data()
        needed += units.seconds(ejection.get("max_duration", _LONGEST_EJECTION * ejection["duration"]))
    if proxy is not None:
        absence = proxy.fail_timeout if isinstance(proxy, Nginx) else proxy.timeout_check or 0
        needed += 2 * units.seconds(nanoseconds(absence, "proxy")) + _LONGEST_RETRANSMISSION
    if settings.breaker is not None:
        needed += 2 * units.seconds(settings.breaker.to_data()["duration"])
    if settings.health_check is not None:
        check = settings.health_check.to_data()
        needed += units.seconds((1 + check["rise"]) * check["every"] + check.get("timeout", 0))
    heals = TOLERANCE.heals if needed <= 30 else min(30 + needed, units.seconds(MAX_RECOVERY))
    # Without a timeout or retries, a client waits forever for a request whose message was lost.
    gives_up = settings.timeout is not None or settings.retry is not None
    idle = (*TOLERANCE.idle, "open") if gives_up else TOLERANCE.idle
    always_responds = gives_up or not is_lossy
    # A server that has restarted would pass a duplicate on to its backend, which TCP prevents in real services.
    has_backend = bool(settings.backends) or settings.logic is not None
    hazards = tuple(hazard for hazard in TOLERANCE.hazards if hazard != "duplicates" or not has_backend)
    if _may_wait_forever(settings):
        hazards = tuple(hazard for hazard in hazards if hazard not in _SILENT_LOSSES)
    return replace(
        TOLERANCE, hazards=hazards, heals=heals, idle=idle, load=load_at(rate), always_responds=always_responds
    )


def _may_wait_forever(settings: PoolSettings) -> bool:
    """Return whether a proxy keeps a connection on which no response comes, and counts it against its server."""
    proxy = settings.proxy
    if not isinstance(proxy, HAProxy):
        return False
    return proxy.timeout_server is None and not (proxy.option_abortonclose and settings.timeout is not None)


def peak_growth(settings: PoolSettings) -> float:
    """Return the factor by which a fault run expects the work to grow in a full server."""
    return min(max((factor for _, factor in settings.growth), default=1.0), _MAX_GROWTH)


def load_at(rate: float) -> dict[str, Any]:
    """Return a workload. At a low rate, Poisson arrivals might leave a short run without any request."""
    return {"rate": rate} if rate >= 5 else {"rate": rate, "arrivals": "fixed"}


def _overload(pool: Any) -> None:
    pool.workload(rate=200, until="1s")


MUTANT_SCENARIOS: Mapping[str, MutantScenario] = {
    **dict.fromkeys(
        ("serve_duplicates", "forward_duplicates"), MutantScenario({"servers": 3, "network": Network(duplicate=0.2)})
    ),
    **dict.fromkeys(
        ("evict_silently", "count_only_waiting"), MutantScenario({"servers": 1, "capacity": 3}, begin=_overload)
    ),
    "extra_worker": MutantScenario({"servers": 1}, begin=_overload),
    "assume_done": MutantScenario({"servers": 1, "capacity": 3, "timeout": "1s"}, begin=_overload),
}
