"""The base class of the objects through which users send the requests of one node."""

from __future__ import annotations

from typing import Generic, TypeVar

from ..cluster import Cluster

_Cluster = TypeVar("_Cluster", bound=Cluster)


class NodeHandle(Generic[_Cluster]):
    """A node of a cluster, by its name."""

    def __init__(self, cluster: _Cluster, name: str) -> None:
        self._cluster = cluster
        self.name = name

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.name} of {self._cluster!r}>"
