"""Scheduled changes of a pool: adding, draining and reweighting servers."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Self

from ... import units
from ...cluster.faults import Call, Schedule

if TYPE_CHECKING:
    from .cluster import LoadBalancer

__all__ = ["PoolSchedule"]


class PoolSchedule(Schedule):
    """Schedules faults and changes of a pool for one point in time. Returned by :meth:`LoadBalancer.at`.

    Examples
    --------
    >>> import distlab as dl
    >>> pool = dl.LoadBalancer(2)
    >>> pool.at("1s").add_server().at("2s").drain("s0").run(until="3s").available()
    ['s1', 's2']
    """

    _cluster: LoadBalancer

    def at(self, time: units.Duration) -> PoolSchedule:
        """Schedule the next faults and changes for another time."""
        return self._cluster.at(time)

    def add_server(self, name: str | None = None, work: Any = None, weight: float = 1.0) -> Self:
        """Schedule a call of :meth:`LoadBalancer.add_server`.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.LoadBalancer(2).at("1s").add_server("big", weight=3).run(until="2s").servers
        ['s0', 's1', 'big']
        """
        self._later("add_server", *self._cluster._new_server(name, work, weight, self._planned_servers(None)))
        return self

    def drain(self, server: str) -> Self:
        """Schedule a call of :meth:`LoadBalancer.drain`."""
        self._later("drain", self._server(server))
        return self

    def set_weight(self, server: str, weight: float) -> Self:
        """Schedule a call of :meth:`LoadBalancer.set_weight`.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.LoadBalancer(2).at("1s").set_weight("s0", 3).run(until="2s").settings.weights
        {'s0': 3.0, 's1': 1.0}
        """
        self._later("set_weight", self._server(server), self._cluster._new_weight(server, weight))
        return self

    def fail_fast(self, server: str, probability: float = 1.0) -> Self:
        """Schedule a call of :meth:`LoadBalancer.fail_fast`."""
        self._later("fail_fast", self._server(server), units.probability(probability, "probability"))
        return self

    def _server(self, name: str) -> str:
        """Validate the name of a server that exists, or will exist at this time."""
        return self._cluster._server(name, self._planned_servers(self._time_ns))

    def _planned_servers(self, until_ns: int | None) -> list[str]:
        """Return the servers that are scheduled to be added, up to a time or at any time."""
        return [
            call.arguments[0]
            for at_ns, _, call in self._cluster._scheduled
            if isinstance(call, Call) and call.verb == "add_server" and (until_ns is None or at_ns <= until_ns)
        ]
