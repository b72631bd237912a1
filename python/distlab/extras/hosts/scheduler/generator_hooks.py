"""The hooks for asynchronous generators that the own loops of all hosts share.

The hooks belong to the thread, so a turn sets them and restores those of the outside. That is audited, and costs a
tenth of a round trip. Sharing one pair lets a run in which no code of the outside is called set them only once.
"""

from __future__ import annotations

import sys
import weakref
from collections.abc import AsyncGenerator, Callable
from typing import Any, TypeVar

from .current import running

__all__ = ["GENERATOR_HOOKS", "with_generator_hooks"]

_R = TypeVar("_R")

_owners: dict[int, Callable[[], Any]] = {}
"""A weak reference to each generator's loop, by the generator's id. The next generator at an address replaces it."""


def _on_start(generator: AsyncGenerator[Any, Any]) -> None:
    if (incarnation := running.incarnation) is None:
        _owners.pop(id(generator), None)
    else:
        _owners[id(generator)] = weakref.ref(incarnation.loop)
        incarnation.loop._asyncgen_firstiter_hook(generator)


def _on_drop(generator: AsyncGenerator[Any, Any], owners: dict[int, Callable[[], Any]] = _owners) -> None:
    if (owner := owners.pop(id(generator), None)) is not None and (loop := owner()) is not None:
        loop._asyncgen_finalizer_hook(generator)


GENERATOR_HOOKS = (_on_start, _on_drop)


def with_generator_hooks(function: Callable[..., _R], *arguments: Any) -> _R:
    """Call a function while the hooks of hosts are set."""
    outer = sys.get_asyncgen_hooks()
    try:
        sys.set_asyncgen_hooks(*GENERATOR_HOOKS)
        return function(*arguments)
    finally:
        sys.set_asyncgen_hooks(*outer)
