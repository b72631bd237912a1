"""Gives each incarnation its own ``os.environ`` and default timeout of sockets. Both start as the caller's.

The real environment, which C code reads, does not change. In a script, ``os._exit`` ends only that script.
"""

from __future__ import annotations

import _socket
import math
import operator
import os
import sys
from typing import TYPE_CHECKING, Any, cast

from ..current import running
from ..script_process import ScriptProcess
from .redirect import redirect_builtin

if TYPE_CHECKING:
    from ..incarnation import Incarnation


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


def _separate_environments() -> None:
    state, environ = running, getattr(os, "environb", os.environ)
    shared = vars(environ)["_data"]

    def data(mapping: Any) -> Any:
        incarnation, real = state.incarnation or state.importer, vars(mapping)["_data"]
        own = None if incarnation is None or real is not shared else incarnation.process.environment
        return real if own is None else own

    def copy_before_change(
        incarnation: Incarnation, /, *_: Any
    ) -> None:  # os.environ calls this, then changes its data
        if incarnation.process.environment is None:
            incarnation.process.environment = dict(shared)

    for function in (os.putenv, os.unsetenv):
        redirect_builtin(function, copy_before_change)
    cls: Any = type(environ)
    cls._data = property(data, lambda mapping, value: vars(mapping).update(_data=value))
