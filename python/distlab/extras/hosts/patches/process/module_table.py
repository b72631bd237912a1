"""Replaces the class of ``sys.modules`` while a cluster with private packages exists.

For the names of those packages, the table then shows a host its incarnation's own modules, and the outside the
outside's. The interpreter's import statement respects a subclass of ``dict``, so nothing is swapped when hosts take
turns, and other threads are not affected.
"""

from __future__ import annotations

import sys
import threading
import weakref
from collections.abc import Callable
from typing import Any

from ...scheduler.current import outside_hosts, running
from ..tools.builtin_classes import set_class

__all__ = ["separate_modules_for"]

_users: list[None] = []  # one item for each cluster that needs the class
_lock = threading.RLock()


def separate_modules_for(user: object) -> None:
    """Make ``sys.modules`` show each incarnation its private modules, for as long as ``user`` exists."""
    table = sys.modules
    with outside_hosts(), _lock:
        _users.append(None)
        if type(table) is dict:
            set_class(table, _ModuleTable)
        weakref.finalize(user, _restore, table)


def _restore(table: dict[str, Any]) -> None:
    with outside_hosts(), _lock:
        _users.pop()
        if not _users and type(table) is _ModuleTable:
            set_class(table, dict)


def _by_name(method: Callable[..., Any]) -> Callable[..., Any]:
    """Return a method that acts on the incarnation's own modules if its first argument is a private name."""
    state = running

    def routed(table: Any, name: object, /, *arguments: Any) -> Any:
        incarnation = state.incarnation
        return method(
            incarnation.modules.loaded if incarnation is not None and name in incarnation.modules else table,
            name,
            *arguments,
        )

    return routed


def _on_all(method: Callable[..., Any]) -> Callable[..., Any]:
    """Return a method that reads all modules which the caller can see."""
    state = running

    def combined(table: Any, /) -> Any:
        incarnation = state.incarnation
        if incarnation is None or not (incarnation.modules.packages or incarnation.modules.loaded):
            return method(table)
        shared = {name: it for name, it in list(dict.items(table)) if name not in incarnation.modules}
        return method(shared | incarnation.modules.loaded)

    return combined


class _ModuleTable(dict[str, Any]):
    """The class of ``sys.modules``."""

    __slots__ = ()

    __contains__ = _by_name(dict.__contains__)
    __delitem__ = _by_name(dict.__delitem__)
    __getitem__ = _by_name(dict.__getitem__)
    __setitem__ = _by_name(dict.__setitem__)
    get = _by_name(dict.get)
    pop = _by_name(dict.pop)
    setdefault = _by_name(dict.setdefault)

    __iter__ = _on_all(dict.__iter__)
    __len__ = _on_all(dict.__len__)
    __reversed__ = _on_all(dict.__reversed__)
    copy = _on_all(lambda table: dict(dict.items(table)))
    items = _on_all(dict.items)
    keys = _on_all(dict.keys)
    values = _on_all(dict.values)

    def update(self, *arguments: Any, **options: Any) -> None:
        for name, module in dict(*arguments, **options).items():
            self[name] = module

    def clear(self) -> None:
        for name in list(self):
            self.pop(name, None)
