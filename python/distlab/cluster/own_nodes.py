"""Workloads and roles for clusters of nodes written in Python."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from numbers import Integral
from typing import TYPE_CHECKING, Any

from .. import units
from .._core import World
from ..errors import ParameterError
from ..units import Duration
from .inspection import takes_calls
from .journal import Journal, journaled
from .workload import Keys, Load, Workload

__all__ = ["OwnNodes"]

USUAL_ROLES = ("leader", "follower", "candidate", "primary", "backup", "coordinator", "participant", "head", "tail")
"""Roles that a fault may name before any node has them, if the nodes report roles but declare none."""

VALUES_APART = 10_000_000
"""Distance between the first values that two workloads write."""


def _overridable(method: Callable[..., Load]) -> Callable[..., Load]:
    """Hide a signature from type checkers: each built-in system overrides the method with parameters of its own."""
    return method


class OwnNodes(Journal):
    """Gives nodes written in Python the workloads and roles that built-in systems define for themselves."""

    _world: World

    if TYPE_CHECKING:

        def load(self, workload: Workload) -> Load: ...

    @_overridable
    @journaled
    def workload(
        self,
        clients: int | Sequence[str] | None = None,
        *,
        rate: float | None = None,
        arrivals: str = "poisson",
        think: Any = 0.0,
        keys: Keys | int | None = None,
        reads: float = 0.5,
        mix: str | Mapping[str, float] | None = None,
        width: int | tuple[int, int] = 1,
        start: Duration | None = None,
        until: Duration | None = None,
        limit: int | None = None,
    ) -> Load:
        """Start a workload on nodes written in Python. Its requests arrive at their ``on_call``.

        Parameters
        ----------
        clients : int or list of str, optional
            The nodes to call; by default all that define ``on_call``, and for a number the first so many of them. In a
            closed loop each has one request in flight.
        rate, arrivals, think, keys, reads, mix, width, until, limit
            As for :class:`distlab.Workload`.
        start : duration, optional
            The time of the first request; now by default.

        Examples
        --------
        >>> import distlab as dl
        >>> class Sink(dl.Node):
        ...     def on_call(self, cx, op, call):
        ...         cx.reply(op)
        >>> cluster = dl.Cluster.of([Sink(), Sink()])
        >>> load = cluster.workload(rate=100, limit=50)
        >>> _ = cluster.run_for("10s")
        >>> load.counts()
        {'ok': 50, 'fail': 0, 'info': 0}
        """
        names = self._callable_nodes()
        if clients is not None and (not isinstance(clients, Integral) or isinstance(clients, bool)):
            names = units.names(clients, "clients")
        elif not names:
            raise ParameterError("clients", clients, "nodes with on_call: this cluster has none, and takes no workload")
        elif clients is not None:
            if units.count(clients, "clients") > len(names) and rate is None:
                allowed = f"at most {len(names)}, one for each node with on_call; set rate= for more requests in flight"
                raise ParameterError("clients", clients, allowed)
            names = names[: int(clients)]
        begin = units.seconds(self._world.now) if start is None else start
        first = self._unused_value()
        return self.load(Workload(names, rate, arrivals, think, keys, reads, mix, begin, until, limit, first, width))

    def _callable_nodes(self) -> list[str]:
        return [name for name, node in self._world.python_nodes().items() if takes_calls(node)]

    def _unused_value(self) -> int:
        """Return a first value for a new workload that earlier ones will not reach, so a read identifies its write."""
        earlier = [it["first_value"] for it in self._world.workloads()]
        return max(earlier) + VALUES_APART if earlier else 1

    @property
    def _declared_roles(self) -> tuple[str, ...]:
        """The roles that the classes of the nodes list in ``roles``. Random faults aim at these."""
        declared = (getattr(type(node), "roles", ()) for node in self._world.python_nodes().values())
        listed = [it for it in declared if isinstance(it, tuple | list)]
        return tuple(dict.fromkeys(role for roles in listed for role in roles if isinstance(role, str)))

    @property
    def _roles(self) -> tuple[str, ...]:
        """The roles that a fault may name in place of a node."""
        reported = [it["role"] for it in map(self._world.status, self._world.python_nodes()) if "role" in it]
        possible = self._declared_roles or (USUAL_ROLES if reported else ())
        return tuple(dict.fromkeys([*possible, *(role for role in reported if isinstance(role, str))]))
