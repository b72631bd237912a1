"""The clients of a load balancer, and their requests."""

from __future__ import annotations

from copy import deepcopy
from typing import TYPE_CHECKING, Any, cast

from ... import units
from ..._core import nanoseconds
from ...cluster import Op
from ...errors import ParameterError, ParameterTypeError
from ...units import Duration
from .._clients import NodeHandle
from .nodes import PROTOCOL
from .rules import read_priority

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
        The reason why the last try failed: ``"refused"`` (a queue was full, or the process dead), ``"error"``,
        ``"expired"`` (dropped), ``"no server"``, ``"circuit open"``, ``"timeout"``, or ``"reset"`` (a crash or the
        network lost it).

    Examples
    --------
    >>> import distlab as dl
    >>> pool = dl.LoadBalancer(2, errors={"s0": 1.0}, retry=dl.Retry("1s", tries=2))
    >>> request = pool.request()
    >>> request
    <PoolRequest 0 of c0: pending>
    >>> pool.run_until(request), request
    (True, <PoolRequest 0 of c0: ok from s1, 2 tries>)
    """

    def _reply_fields(self) -> dict[str, Any]:
        return reply_fields(self.reply)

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

    def __repr__(self) -> str:
        row, tries = self._row, self.tries
        key = "" if row["key"] is None else f" for {row['key']!r}"
        given = row["call"][PROTOCOL].get("request", {}).get("demand") or {}
        key += "" if given.get("cost") is None else f", cost {units.seconds(given['cost']):g} s"
        key += "" if given.get("priority") is None else f", priority {given['priority']}"
        outcome = f"ok from {self.server}" if self.server else ", ".join(filter(None, (self.status, self.error)))
        effort = "" if tries is None else f", {tries} {'try' if tries == 1 else 'tries'}"
        return f"<PoolRequest {self.number} of {row['node']}{key}: {outcome}{effort}>"


class LoadBalancerClient(NodeHandle["Cluster"]):
    """A client that sends requests to the balancers. It has its own retry budget and circuit breaker."""

    def request(
        self, key: str | None = None, *, cost: Duration | None = None, priority: int | None = None
    ) -> PoolRequest:
        """Send one request. This returns at once; the request proceeds while the cluster runs.

        Parameters
        ----------
        key : str, optional
            The key that the policy ``"hash"``, the caches and a policy function see.
        cost : duration, optional
            The service time of this request, in place of the servers' ``work``.
        priority : int, optional
            Waiting requests of a higher priority go first; 0 by default.

        Examples
        --------
        >>> import distlab as dl
        >>> pool = dl.LoadBalancer(3, work="10ms", network=dl.Network(latency="1ms"))
        >>> request = pool.client("ann").request()
        >>> pool.run_until(request), request.server, request.latency
        (True, 's0', 0.014)
        """
        call = request_call(key, cost, priority)
        if getattr(self._cluster, "_callees", None) is not None:
            if key is None:
                cast("Any", self._cluster)._check_keyless("key", key, "a key")
            call[PROTOCOL]["request"]["body"] = ["read", key]
        return PoolRequest(self._cluster, self._cluster.call(self.name, call).number)

    def get(self, key: str) -> PoolRequest:
        """In a :class:`distlab.System`, read a key.

        Parameters
        ----------
        key : str
            The key. Its value is None until it is written.

        Examples
        --------
        >>> import distlab as dl
        >>> site = dl.System({"web": dl.LoadBalancer(2, backend="db"), "db": dl.Raft(3)})
        >>> request = site.client("ann").get("x")
        >>> site.run_until(request), request.result
        (True, None)
        """
        return self.execute(("read", key))

    def put(self, key: str, value: Any) -> PoolRequest:
        """In a :class:`distlab.System`, write a key.

        Parameters
        ----------
        key : str
            The key.
        value
            Any data that the backend can store.

        Examples
        --------
        >>> import distlab as dl
        >>> site = dl.System({"web": dl.LoadBalancer(2, backend="db"), "db": dl.Raft(3)})
        >>> request = site.client("ann").put("x", 1)
        >>> site.run_until(request), request.status
        (True, 'ok')
        """
        return self.execute(("write", key, value))

    def execute(self, request: tuple[Any, ...]) -> PoolRequest:
        """In a :class:`distlab.System`, send any request of the backend, such as ``("cas", key, expected, value)``.

        Parameters
        ----------
        request : tuple
            The kind of the request, and its arguments.

        Examples
        --------
        >>> import distlab as dl
        >>> site = dl.System({"web": dl.LoadBalancer(2, backend="db"), "db": dl.Raft(3)})
        >>> request = site.client("ann").execute(("cas", "x", None, 1))
        >>> site.run_until(request), request.result
        (True, True)
        """
        if getattr(self._cluster, "_callees", None) is None:
            raise ParameterError("request", request, "request(key), since a pool has no values outside of a dl.System")
        if not (isinstance(request, tuple | list) and request and isinstance(request[0], str)):
            raise ParameterTypeError("request", request, "a tuple such as ('read', key) or ('write', key, value)")
        key = (*request, None)[1]
        if request[0] in ("read", "write"):
            units.text(key, "key")
        call = {PROTOCOL: {"request": {"key": key if isinstance(key, str) else None, "body": deepcopy(list(request))}}}
        with units.called("request", "call"):
            return PoolRequest(self._cluster, self._cluster.call(self.name, call).number)

    def __repr__(self) -> str:
        return f"<LoadBalancerClient {self.name}>"


def request_call(key: str | None, cost: Duration | None, priority: int | None) -> dict[str, Any]:
    """Validate a request, and return it as a call for a client."""
    fields: dict[str, Any] = {"key": None if key is None else units.text(key, "key")}
    if cost is not None or priority is not None:
        fields["demand"] = {
            "cost": None if cost is None else nanoseconds(cost, "cost"),
            "priority": None if priority is None else read_priority(priority, "priority"),
        }
    return {PROTOCOL: {"request": fields}}


def reply_fields(reply: Any) -> dict[str, Any]:
    """Return the fields of a client's reply, if there is one. For the caller, a rejection is an error response."""
    fields = {} if reply is None else dict(next(iter(reply[PROTOCOL].values())))
    return fields | {"error": "error"} if fields.get("error") == "rejected" else fields
