"""The interface that a cluster must have to be explored."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from contextlib import AbstractContextManager
from typing import Any, Protocol, Self, TypeGuard

from .._core import World


class Explorable(Protocol):
    """The parts of a cluster that an exploration uses."""

    _world: World
    _steps: list[int]

    def _known(self, node: Any) -> str: ...
    def _annotating_violations(self) -> AbstractContextManager[None]: ...
    def node(self, name: str) -> Any: ...
    @property
    def _is_all_python(self) -> bool: ...
    def _split_invariants(self, chosen: Any) -> tuple[bool | list[str], dict[str, Callable[[Any], object]]]: ...
    def _check_each_step(self, predicates: Mapping[str, Callable[[Any], object]]) -> None: ...
    def _check_now(self) -> None: ...
    def fork(self) -> Self: ...
    def watch(self, invariants: bool | Iterable[str]) -> Self: ...


def is_cluster(system: Any) -> TypeGuard[Explorable]:
    """Return whether ``system`` is a cluster, as opposed to a specification."""
    return hasattr(system, "_world") and hasattr(system, "_annotating_violations")
