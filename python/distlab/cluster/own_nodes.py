"""Workloads and roles for clusters of nodes written in Python."""

from __future__ import annotations

from numbers import Integral
from typing import TYPE_CHECKING, Unpack, cast

from .._core import World
from ..errors import ParameterError
from .nodes.inspection import takes_calls
from .replay.journal import Journal
from .workload_options import Clients, WorkloadOptions, calling_nodes, workload_method, workload_of
from .workloads.workload import Load

if TYPE_CHECKING:
    from .base import Cluster

__all__ = ["OwnNodes"]

COMMON_ROLES = ("leader", "follower", "candidate", "primary", "backup", "coordinator", "participant", "head", "tail")
"""Roles that a fault may name before any node has them, if the nodes report roles but declare none."""

VALUE_GAP = 10_000_000
"""The gap between the first values that two workloads write, which keeps written values unique."""


class OwnNodes(Journal):
    """Gives nodes written in Python the workloads and roles that built-in systems define for themselves."""

    _world: World

    @workload_method(writes_text=True)
    def workload(self, clients: Clients = None, **options: Unpack[WorkloadOptions]) -> Load:
        """Start a workload. On nodes written in Python, its requests arrive at their ``on_call``.

        Every system that takes requests has these parameters. A system without clients raises a ``ParameterError``.

        Parameters
        ----------
        clients : int or list of str, optional
            The nodes to call; by default all that define ``on_call``. A number ``n`` selects the first ``n`` of them.
            In a closed loop, each has one request in flight.
        **options
            As for :class:`distlab.Workload`.

        Examples
        --------
        >>> import distlab as dl
        >>> class Sink(dl.Node):
        ...     def on_call(self, cx, op, call):
        ...         cx.reply(op)
        >>> cluster = dl.Cluster.of([Sink(), Sink()])
        >>> load = cluster.workload(rate=100, limit=50)
        >>> cluster.run_for("10s")
        >>> load.counts()
        {'ok': 50, 'fail': 0, 'info': 0}
        """
        cluster, nodes = cast("Cluster", self), self._callable_nodes()
        if not nodes and cluster._protocol:
            problem = f"{type(self).__name__} has no clients and takes no workload: its nodes run by themselves"
            raise ParameterError("clients", clients, "a system that takes requests", problem)
        if not nodes and (clients is None or isinstance(clients, Integral)):
            raise ParameterError("clients", clients, "nodes with on_call: this cluster has none, and takes no workload")
        names = calling_nodes(cluster, clients, nodes, options)
        return cluster.load(workload_of(cluster, names, options, first_value=self._unused_value()))

    def _callable_nodes(self) -> list[str]:
        return [name for name, node in self._world.python_nodes().items() if takes_calls(node)]

    def _unused_value(self) -> int:
        """Return a first value for a new workload that earlier workloads will not reach, so that writes are unique."""
        earlier = [it["first_value"] for it in self._world.workloads()]
        return max(earlier) + VALUE_GAP if earlier else 1

    @property
    def _declared_roles(self) -> tuple[str, ...]:
        """The roles that the classes of the nodes list in ``roles``. Random faults target these."""
        declared = (getattr(type(node), "roles", ()) for node in self._world.python_nodes().values())
        listed = [it for it in declared if isinstance(it, tuple | list)]
        return tuple(dict.fromkeys(role for roles in listed for role in roles if isinstance(role, str)))

    @property
    def _roles(self) -> tuple[str, ...]:
        """The roles that a fault may name in place of a node."""
        reported = [it["role"] for it in map(self._world.status, self._world.python_nodes()) if "role" in it]
        possible = self._declared_roles or (COMMON_ROLES if reported else ())
        return tuple(dict.fromkeys([*possible, *(role for role in reported if isinstance(role, str))]))
