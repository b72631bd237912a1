"""The method ``capacity`` of clusters."""

from __future__ import annotations

import inspect
import math
from collections.abc import Mapping, Sequence
from numbers import Integral
from typing import TYPE_CHECKING, Any, cast

from ...errors import ParameterError
from .settings import names_nodes

if TYPE_CHECKING:
    from ...measure.capacity.result import Capacity
    from ...units import Duration
    from ..base import Cluster

_OWN_OPTIONS = ("rate", "arrivals", "start", "until", "limit", "trace")


class Measured:
    """Measures the capacity of a cluster."""

    def capacity(self, *arguments: Any, max_latency: Duration | None = None, **options: Any) -> Capacity:
        """Find the highest throughput of a closed loop whose mean latency is within a bound, and its bottleneck.

        An open loop at that rate has a higher latency, since its queues have no limit: for the highest ``rate=`` that
        meets a bound, use a :func:`sweep`.

        On forks, it doubles the clients of the loop until the latency is well beyond the bound, up to 32,768.
        It then measures loads in between. The cluster does not change, and is measured in its present state: present
        faults stay in force, earlier workloads end, and nothing that is scheduled happens.

        Parameters
        ----------
        *arguments
            For :class:`Rpc`, the method and its arguments.
        max_latency : duration, optional
            The bound on the mean latency of the successes. By default, it is 3 times the latency of a single client,
            or 30 times the service demand of a request if that is more. The demand is the time that it takes of all
            processors, workers, disks and links together. That bound lets queues keep a bottleneck over 95 % busy.
        **options
            Those of :meth:`workload` that describe the requests, such as ``reads=0``, ``keys=`` and ``value_size=``.
            Your own nodes get client nodes, with ``servers=``, ``timeout=`` and ``tries=``. ``clients=`` may name nodes
            to call directly instead, as it may for a system without clients.

        Raises
        ------
        ParameterError
            If the requests cost no time: create the cluster with ``hardware="datacenter"``. If only some
            are never answered, so that all clients end up waiting: give them a timeout. Also for :class:`Hosts`, whose
            programs cannot be copied.

        Warns
        -----
        AssumptionWarning
            If no request succeeds, or the throughput drifts or is only a lower bound.

        Examples
        --------
        >>> import distlab as dl
        >>> found = dl.Raft(5, hardware="datacenter").capacity(reads=0)
        >>> round(found.throughput, -2), found.bottleneck
        (4000.0, "n...'s processor")
        """
        from ...measure.capacity.search import find_capacity  # the first cluster does not wait for this import

        _validate(cluster := cast("Cluster", self), arguments, options)
        return find_capacity(cluster, arguments, options, max_latency)

    def _adds_clients(self, options: Mapping[str, Any]) -> bool:
        """Return whether a workload with these options creates its clients, and does not call the nodes directly."""
        cluster = cast("Cluster", self)
        if cluster._uses_client_nodes:
            return options.get("clients") is None
        return hasattr(next(iter(cluster._named_parts().values()), cluster), "client")

    def _throughput_limit(self, _options: Mapping[str, Any], /) -> float:
        """Return the successes per second that its settings allow a workload with these options; inf if unknown."""
        return math.inf


def _validate(cluster: Cluster, arguments: Sequence[Any], options: Mapping[str, Any]) -> None:
    if cluster._forks_by_replay:
        problem = "capacity() cannot copy running programs. Measure workload(clients=n) for several n with dl.sweep"
        raise ParameterError("cluster", cluster, "a built-in system, or nodes of dl.Node", problem)
    if arguments and next(iter(inspect.signature(cluster.workload).parameters)) == "clients":
        raise ParameterError("arguments", arguments, "only options by name, as in capacity(reads=0)")
    for name in _OWN_OPTIONS:
        if name in options:
            problem = f"capacity() chooses the load and its length: leave out {name}={options[name]!r}"
            raise ParameterError(name, options[name], "no value", problem)
    if (clients := options.get("clients")) is not None and (
        cluster._adds_clients(options)
        or isinstance(clients, Integral)
        or (cluster._uses_client_nodes and not names_nodes(cluster, clients))
    ):
        allowed = "no value" if cluster._adds_clients(options) else "the names of the nodes to call, or no value"
        raise ParameterError("clients", clients, f"{allowed}, since capacity() chooses the number of clients")
