"""Settings that keep requests away from failing servers: health checks, outlier ejection and circuit breakers."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from ... import units
from ..._compat._setting import Setting
from ...units import Duration

__all__ = ["CircuitBreaker", "HealthCheck", "OutlierEjection"]

MAX_IN_A_ROW = 1_000_000
"""The maximum threshold of consecutive failures or successes."""


@dataclass(frozen=True)
class HealthCheck(Setting):
    """Active health checks, as in HAProxy: each balancer probes every server, and avoids those that do not respond.

    Parameters
    ----------
    every : duration
        The interval between probes. A probe fails if it has no response when the next one is due.
    fall : int
        The number of consecutive failed probes after which a server is unhealthy.
    rise : int
        The number of consecutive successful probes after which it is healthy again.
    queued : bool
        Whether a probe waits for a worker as a request does, so that an overloaded server fails its checks. Otherwise
        a running server responds at once.

    Examples
    --------
    >>> import distlab as dl
    >>> pool = dl.LoadBalancer(3, health_check=dl.HealthCheck("100ms", fall=2))
    >>> pool.crash("s1").run_for("1s").available()
    ['s0', 's2']
    """

    every: Duration = "1s"
    fall: int = 3
    rise: int = 2
    queued: bool = False

    def to_data(self) -> dict[str, int]:
        """Return the settings as data for the simulator."""
        units.flag(self.queued, "health_check.queued")
        return {
            "every": units.positive(self.every, "health_check.every"),
            "fall": units.count(self.fall, "health_check.fall", most=MAX_IN_A_ROW),
            "rise": units.count(self.rise, "health_check.rise", most=MAX_IN_A_ROW),
        }


@dataclass(frozen=True)
class OutlierEjection(Setting):
    """Passive health checks, as in Envoy: a balancer stops using a server whose requests keep failing.

    Parameters
    ----------
    failures : int
        The number of consecutive failures (refusals, errors, timeouts and lost requests) that eject a server.
    duration : duration
        The length of a server's first ejection. The n-th lasts n times as long, up to ten times.
    share : float
        The largest fraction of the servers that is ejected at once. One server may always be ejected, unless it is the
        last available one.

    Examples
    --------
    >>> import distlab as dl
    >>> pool = dl.LoadBalancer(3, errors={"s1": 1.0}, ejection=dl.OutlierEjection(failures=2))
    >>> load = pool.workload(rate=50, limit=100)
    >>> pool.run_for("5s").available(), load.counts()["fail"]
    (['s0', 's2'], 2)
    """

    failures: int = 5
    duration: Duration = "30s"
    share: float = 0.5

    def to_data(self) -> dict[str, int]:
        """Return the settings as data for the simulator."""
        return {
            "failures": units.count(self.failures, "ejection.failures", most=MAX_IN_A_ROW),
            "duration": units.positive(self.duration, "ejection.duration"),
            "share": round(units.probability(self.share, "ejection.share") * 1_000),
        }


@dataclass(frozen=True)
class CircuitBreaker(Setting):
    """A circuit breaker in each client: after too many failures, requests fail without being sent.

    Parameters
    ----------
    failures : int
        The number of failed tries that open the breaker: consecutive ones, or those within ``window``.
    duration : duration
        The time for which it stays open. Then one trial request is sent, and closes the breaker if it succeeds.
    window : int, optional
        The number of latest tries among which failures are counted. With ``failures=20, window=100``, the breaker
        opens at a failure rate of 20 %.
    only_retries : bool
        Whether an open breaker stops only retries and hedges, and lets the first try of each request pass.

    Examples
    --------
    >>> import distlab as dl
    >>> pool = dl.LoadBalancer(1, errors=1.0, breaker=dl.CircuitBreaker(failures=3))
    >>> load = pool.workload(rate=10, arrivals="fixed", limit=20)
    >>> len(pool.run().assigned()), load.counts()["fail"]
    (3, 20)
    """

    failures: int = 5
    duration: Duration = "5s"
    window: int | None = None
    only_retries: bool = False

    def to_data(self) -> dict[str, int]:
        """Return the settings as data for the simulator."""
        failures = units.count(self.failures, "breaker.failures", most=MAX_IN_A_ROW)
        data = {"failures": failures, "duration": units.positive(self.duration, "breaker.duration")}
        if self.window is not None:
            data["window"] = units.count(self.window, "breaker.window", least=failures, most=MAX_IN_A_ROW)
        return data | ({"only_retries": True} if units.flag(self.only_retries, "breaker.only_retries") else {})


def data_of(setting: Setting | None) -> Any:
    """Return an optional setting as data for the simulator."""
    return None if setting is None else setting.to_data()
