"""Replaces the hash of tasks, futures, protocols, transports, stream writers and queues.

Those of a host hash by a number of that host, so a set of them has the same order in every run. All others keep the
hash of their address, and a subclass that defines equality keeps its own.
"""

from __future__ import annotations

import asyncio
import concurrent.futures
import queue
import sys
from typing import Any

from ..scheduler.current import running
from ..scheduler.loop import Loop
from .tools.builtin_classes import set_class_attribute

__all__ = ["hash_by_number", "install"]


def install() -> None:
    """Install the patch."""
    for cls in dict.fromkeys((sys.modules["_asyncio"].Future, vars(asyncio.futures)["_PyFuture"])):
        _hash_futures_by_number(cls)
    for cls in (asyncio.BaseProtocol, asyncio.BaseTransport, asyncio.StreamWriter, asyncio.Queue):
        hash_by_number(cls)
    hash_by_number(concurrent.futures.Future)
    hash_by_number(queue.Queue)


def _hash_futures_by_number(base: Any) -> None:
    """Number a future of a host's loop when it is first hashed. Most futures never are, so creating one stays fast."""
    state, loop_class = running, Loop

    def hash_future(future: Any) -> int:
        inherited, loop = super(base, future).__hash__, getattr(future, "_loop", None)
        if inherited is None:
            raise TypeError(f"unhashable type: {type(future).__name__!r}")
        if not issubclass(type(loop), loop_class):
            return inherited()  # type: ignore[no-any-return]
        number: int | None = getattr(future, "_host_hash", None)
        if number is None:
            owner = loop.incarnation  # type: ignore[union-attr]
            is_numbered = state.incarnation is owner and not state.collecting and _is_by_address(base, type(future))
            number = future._host_hash = next(owner.serials) if is_numbered else inherited()
        return number

    set_class_attribute(base, "__hash__", hash_future)


def hash_by_number(base: Any) -> None:
    """Make the instances of a class and its subclasses that a host creates hash by a number of that host."""
    # The numbers are stored by address, because an instance may have neither a dict nor weak references. An entry
    # stays until the next instance at that address replaces it, so the size is bounded by that of the heap.
    numbers: dict[int, int] = {}
    state, address_of = running, object.__hash__

    def create(cls: Any, /, *arguments: Any, **options: Any) -> Any:
        inherited = super(base, cls).__new__
        if inherited is not object.__new__:
            instance = inherited(cls, *arguments, **options)
        elif (arguments or options) and cls.__init__ is object.__init__:
            raise TypeError(f"{cls.__name__}() takes no arguments")
        else:
            instance = inherited(cls)
        incarnation = state.incarnation
        if incarnation is not None and not state.collecting and _is_by_address(base, cls):
            numbers[address_of(instance)] = next(incarnation.serials)
        else:
            numbers.pop(address_of(instance), None)
        return instance

    def hash_instance(instance: Any) -> int:
        if (number := numbers.get(address_of(instance))) is not None:
            return number
        if (inherited := super(base, instance).__hash__) is None:
            raise TypeError(f"unhashable type: {type(instance).__name__!r}")
        return inherited()  # type: ignore[no-any-return]

    create.__wrapped__ = vars(base).get("__init__", lambda self: None)  # type: ignore[attr-defined]  # the signature
    base.__hash__, base.__new__ = hash_instance, staticmethod(create)


def _is_by_address(base: Any, cls: Any) -> bool:
    """Return whether no class after ``base`` among the bases of ``cls`` defines a hash."""
    return super(base, cls).__hash__ is object.__hash__
