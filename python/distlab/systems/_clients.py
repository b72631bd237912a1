"""The base class of the objects through which users send the requests of one node, and how they wait."""

from __future__ import annotations

from typing import Generic, TypeVar

from .._keys import PickledByKey
from ..cluster import Cluster
from ..cluster.workloads.operation import Op
from ..units import Duration

_Cluster = TypeVar("_Cluster", bound=Cluster)


class NodeHandle(PickledByKey, Generic[_Cluster]):
    """A node of a cluster, by its name."""

    def __init__(self, cluster: _Cluster, name: str) -> None:
        self._cluster = cluster
        self.name = name

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.name} of {self._cluster!r}>"


def awaited(op: Op, timeout: Duration = "60s") -> Op:
    """Run the cluster until ``op`` completes, unless it is in manual mode."""
    if not op._cluster.manual:
        op._cluster.run_until(op, timeout)
    return op
