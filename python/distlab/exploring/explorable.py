"""The interface that a cluster must have to be explored."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import AbstractContextManager, suppress
from typing import Any, Protocol, Self, TypeGuard

from .._core import World
from ..errors import ParameterError


class Explorable(Protocol):
    """The parts of a cluster that an exploration uses."""

    _world: World
    _steps: list[int]

    def _known(self, node: Any) -> str: ...
    def _explained(self) -> AbstractContextManager[None]: ...
    def node(self, name: str) -> Any: ...
    def recover(self, node: str) -> Self: ...
    def fork(self) -> Self: ...
    def watch(self, invariants: bool | Iterable[str]) -> Self: ...


def is_cluster(system: Any) -> TypeGuard[Explorable]:
    """Return whether this is a cluster."""
    return hasattr(system, "_world") and hasattr(system, "_explained")


def python_nodes(cluster: Explorable) -> dict[str, Any]:
    """Return the nodes that are written in Python, by name. One that is down is given as it would restart."""
    found = {}
    for name in cluster._world.names:
        with suppress(ParameterError):  # a built-in node
            node = cluster.node(name)
            found[name] = node if node is not None else cluster.fork().recover(name).node(name)
    return found
