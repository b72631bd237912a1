"""The interface that a cluster must have to be explored."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import AbstractContextManager
from typing import Any, Protocol, Self, TypeGuard

from .._core import World


class Explorable(Protocol):
    """The parts of a cluster that an exploration uses."""

    _world: World
    _steps: list[int]

    def _known(self, node: Any) -> str: ...
    def _explained(self) -> AbstractContextManager[None]: ...
    def node(self, name: str) -> Any: ...
    def fork(self) -> Self: ...
    def watch(self, invariants: bool | Iterable[str]) -> Self: ...


def is_cluster(system: Any) -> TypeGuard[Explorable]:
    """Return whether this is a cluster."""
    return hasattr(system, "_world") and hasattr(system, "_explained")
