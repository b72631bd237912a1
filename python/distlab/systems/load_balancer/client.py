"""The clients of a load balancer, and their requests."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from ... import units
from ...cluster import Op
from .nodes import PROTOCOL

if TYPE_CHECKING:
    from ...cluster import Cluster

__all__ = ["LoadBalancerClient", "PoolRequest"]


class PoolRequest(Op):
    """A request to a pool of servers. It may still be pending.

    Attributes
    ----------
    status : str
        ``"pending"``; ``"ok"``; ``"fail"`` if no server has done the work; or ``"info"`` if one may have done it.
    server : str or None
        The server that responded; with a fanout, the last one. None unless the request has succeeded.
    tries : int or None
        The number of tries, including hedged ones; None while the request is pending.
    error : str or None
        The reason why the last try failed: ``"refused"`` (a queue was full), ``"error"``, ``"expired"``,
        ``"no server"``, ``"circuit open"``, ``"timeout"``, or ``"reset"`` (a crash or the network lost it).

    Examples
    --------
    >>> import distlab as dl
    >>> pool = dl.LoadBalancer(2, errors={"s0": 1.0}, retry=dl.Retry("1s", tries=2))
    >>> request = pool.request()
    >>> pool.run_until(request), request.status, request.server, request.tries
    (True, 'ok', 's1', 2)
    """

    def _reply_fields(self) -> dict[str, Any]:
        return {} if self.reply is None else dict(next(iter(self.reply[PROTOCOL].values())))

    @property
    def server(self) -> str | None:
        return self._reply_fields().get("server")

    @property
    def tries(self) -> int | None:
        return self._reply_fields().get("tries")

    @property
    def error(self) -> str | None:
        error = self._reply_fields().get("error")
        return None if error is None else str(error).replace("_", " ")


class LoadBalancerClient:
    """A client that sends requests to the balancers. It has its own retry budget and circuit breaker."""

    def __init__(self, cluster: Cluster, name: str) -> None:
        self._cluster = cluster
        self.name = name

    def request(self, key: str | None = None) -> PoolRequest:
        """Send one request. This returns at once; the request proceeds while the cluster runs.

        Parameters
        ----------
        key : str, optional
            The key that the policy ``"hash"``, the caches and a policy function see.

        Examples
        --------
        >>> import distlab as dl
        >>> pool = dl.LoadBalancer(3, work="10ms", network=dl.Network(latency="1ms"))
        >>> request = pool.client("ann").request()
        >>> pool.run_until(request), request.server, request.latency
        (True, 's0', 0.014)
        """
        call = {PROTOCOL: {"request": {"key": None if key is None else units.text(key, "key")}}}
        return PoolRequest(self._cluster, self._cluster.call(self.name, call).number)

    def __repr__(self) -> str:
        return f"<LoadBalancerClient {self.name}>"
