"""Gives each incarnation its own ``os.environ`` and default timeout of sockets. Both start as the caller's.

A function follows the caller's changes of each variable until it changes that variable. A script has a copy.
The real environment, which C code reads, does not change. In a script, ``os._exit`` ends only that script.
"""

from __future__ import annotations

import _socket
import math
import operator
import os
import sys
from collections.abc import Iterator, MutableMapping
from typing import TYPE_CHECKING, Any, cast

from ...python.script_process import ScriptProcess
from ...scheduler.current import running
from ..tools.redirect import redirect_builtin

if TYPE_CHECKING:
    from ...scheduler.incarnation import Incarnation


def install() -> None:
    """Install the patch."""
    _separate_environments()

    def default_timeout(incarnation: Incarnation) -> Any:
        own = incarnation.process.default_timeout
        return real() if own is None else own[0]

    def exit_at_once(incarnation: Incarnation, /, status: int) -> None:
        is_script = isinstance(process := incarnation.process, ScriptProcess) and running.thread is not None
        (cast(ScriptProcess, process).exit_at_once if is_script else refuse_exit)(operator.index(status))

    refuse_exit = redirect_builtin(sys.modules[os.name]._exit, exit_at_once)
    real = redirect_builtin(_socket.getdefaulttimeout, default_timeout)
    redirect_builtin(_socket.setdefaulttimeout, _set_default_timeout)


def _set_default_timeout(incarnation: Incarnation, timeout: Any, /) -> None:
    if timeout is not None and (not math.isfinite(timeout) or timeout < 0):
        raise ValueError("Timeout value out of range")
    incarnation.process.default_timeout = (None if timeout is None else float(timeout),)


class _ChangedEnvironment(MutableMapping[Any, Any]):
    """The caller's current variables, with the changes of an incarnation on top."""

    def __init__(self, shared: dict[Any, Any]) -> None:
        self._shared = shared
        self._changes: dict[Any, Any] = {}  # None for a variable that is deleted

    def __getitem__(self, name: Any) -> Any:
        if (value := self._changes.get(name, self._shared.get(name))) is None:
            raise KeyError(name)
        return value

    def __setitem__(self, name: Any, value: Any) -> None:
        if running.incarnation is not None:
            self._changes[name] = value
            return
        self._changes.pop(name, None)  # a shared module is being imported, once for all hosts
        if value is None:
            self._shared.pop(name, None)
        else:
            self._shared[name] = value

    def __delitem__(self, name: Any) -> None:
        if name not in self:
            raise KeyError(name)
        self[name] = None

    def __iter__(self) -> Iterator[Any]:
        return iter(self.copy())

    def __len__(self) -> int:
        return len(self.copy())

    def copy(self) -> dict[Any, Any]:
        """Return the current variables."""
        return {name: value for name, value in (self._shared | self._changes).items() if value is not None}


def _separate_environments() -> None:
    state, environ = running, getattr(os, "environb", os.environ)
    shared = vars(environ)["_data"]

    def data(mapping: Any) -> Any:
        incarnation, real = state.incarnation or state.importer, vars(mapping)["_data"]
        own = None if incarnation is None or real is not shared else incarnation.process.environment
        return real if own is None else own

    def before_change(incarnation: Incarnation, /, *_: Any) -> None:  # os.environ calls this, then changes its data
        if incarnation.process.environment is None:
            incarnation.process.environment = _ChangedEnvironment(shared)

    for function in (os.putenv, os.unsetenv):
        redirect_builtin(function, before_change)
    cls: Any = type(environ)
    cls._data = property(data, lambda mapping, value: vars(mapping).update(_data=value))
