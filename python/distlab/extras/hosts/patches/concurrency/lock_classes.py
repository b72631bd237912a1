"""Replaces the methods of ``threading.Lock`` and ``RLock``, and ``Condition.wait``.

``Event``, ``Semaphore``, ``Barrier``, ``queue.Queue`` and the futures of ``concurrent.futures`` are built on these.
"""

from __future__ import annotations

import _thread
import sys
import threading
from types import BuiltinMethodType
from typing import Any

from ...python.locks import METHODS, wait_for_notification
from ...scheduler.current import running
from ...scheduler.incarnation import Incarnation
from ..tools.after_import import after_import
from ..tools.host_methods import redirect_method
from ..tools.redirect import redirect_attribute, redirect_builtin

_CREATOR = "_distlab_creator"


def install() -> None:
    """Install the patch."""
    for cls in (_thread.LockType, _thread.RLock):
        for name in METHODS.keys() & vars(cls).keys():
            redirect_method(cls, name, METHODS[name])
    for name in ("acquire", "release", "locked", "_release_save", "_acquire_restore", "_is_owned"):
        if name != "locked" or hasattr(_thread.RLock, name):
            setattr(threading.Condition, name, _LockMethod(name))

    def create(incarnation: Incarnation, condition: Any, *arguments: Any, **options: Any) -> None:
        real_create(condition, *arguments, **options)
        vars(condition)[_CREATOR] = incarnation.threading.identity

    def wait(incarnation: Incarnation, condition: Any, timeout: float | None = None) -> bool:
        is_shared = vars(condition).get(_CREATOR) is not incarnation.threading.identity
        return wait_for_notification(incarnation, condition, is_shared, timeout)

    real_create = redirect_attribute(threading.Condition, "__init__", create)
    redirect_attribute(threading.Condition, "wait", wait)
    for name in ("acquire", "release"):
        _keep_real(sys.modules["_frozen_importlib"]._ModuleLock, name)
    after_import("_sqlite3", _notice_connections)


def _notice_connections(sqlite: Any) -> None:
    """Record that a host uses SQLite. A thread would wait in real time for the transaction of a preempted one."""

    def connect(incarnation: Incarnation, /, *arguments: Any, **options: Any) -> Any:
        incarnation.threading.has_native_locks = True
        return real(*arguments, **options)

    real = redirect_builtin(sqlite.connect, connect)


def _keep_real(cls: type, name: str) -> None:
    """Make a method run as it does outside of hosts. The locks of imports belong to the process, as modules do."""

    def outside(incarnation: Incarnation, *arguments: Any) -> Any:
        try:
            running.incarnation = None
            return real(*arguments)
        finally:
            running.incarnation = incarnation

    real = redirect_attribute(cls, name, outside)


class _LockMethod:
    """A method that a condition variable has copied from its lock. A host looks a real one up again."""

    def __init__(self, name: str) -> None:
        self._name, self._default, self._running = name, vars(threading.Condition).get(name), running

    def __get__(self, condition: Any, owner: type | None = None) -> Any:
        method = None if condition is None else condition.__dict__.get(self._name)
        if method is None:
            if self._default is None:
                raise AttributeError(self._name)
            return self._default.__get__(condition, owner)
        if self._running.incarnation is not None and isinstance(method, BuiltinMethodType):
            return getattr(method.__self__, method.__name__)
        return method

    def __set__(self, condition: Any, method: Any) -> None:
        condition.__dict__[self._name] = method

    def __delete__(self, condition: Any) -> None:
        del condition.__dict__[self._name]
