"""Refuses a host, and a shared module that is imported for it, to start, signal or end a process.

Replaces the functions of ``os`` and ``signal`` that do so. ``subprocess``, ``asyncio``, ``multiprocessing`` and
``ProcessPoolExecutor`` are refused earlier, before they open pipes or queue work. During an import, the standard
library's own subprocesses in ``ctypes.util.find_library`` and ``platform`` stay allowed.
"""

from __future__ import annotations

import asyncio
import subprocess
import sys
from collections.abc import Callable
from functools import partial
from types import BuiltinFunctionType, ModuleType
from typing import Any

from ...scheduler.current import callers, refuse, running
from ..tools.after_import import after_import
from ..tools.redirect import redirect_attribute, redirect_builtin

_START = "Run the other program on a host of its own, or use a thread"
_SIGNAL = "Hosts share one real process. To stop a host, call crash() on the cluster"
_EXIT = "It would end the process that runs the cluster. Return from the program, or call crash() on the cluster"

_FUNCTIONS = (
    ("os", "execv execve fork forkpty posix_spawn posix_spawnp spawnv spawnve startfile system", _START),
    ("_posixsubprocess", "fork_exec", _START),
    ("_winapi", "CreateProcess", _START),
    ("os", "kill killpg", _SIGNAL),
    ("_winapi", "TerminateProcess", _SIGNAL),
    ("signal", "pidfd_send_signal pthread_kill raise_signal", _SIGNAL),
    ("_thread", "interrupt_main", _SIGNAL),
    ("os", "_exit abort", _EXIT),
    ("_winapi", "ExitProcess", _EXIT),
)
"""A module, its functions (not all exist on every system), and the advice."""

_PROBING_MODULES = ("ctypes.util", "platform")


def install() -> None:
    """Install the patch."""
    # The functions are taken from the modules that define them, since tools such as coverage wrap those of `os`.
    defined_in = {"os": "nt" if sys.platform == "win32" else "posix", "signal": "_signal"}
    for module, names, advice in _FUNCTIONS:
        for name in names.split():
            function = getattr(sys.modules.get(defined_in.get(module, module)), name, None)
            if isinstance(function, BuiltinFunctionType):
                _guard(partial(redirect_builtin, function), f"{module}.{name}", advice)
    _guard_method(subprocess.Popen, "_get_handles", "a subprocess")
    _guard_method(asyncio.BaseEventLoop, "_make_subprocess_transport", "a subprocess")
    after_import("multiprocessing.process", _guard_process)
    after_import("concurrent.futures.process", _guard_executor)


def _guard_process(module: ModuleType) -> None:
    _guard_method(module.BaseProcess, "start", "a subprocess of multiprocessing")


def _guard_executor(module: ModuleType) -> None:
    what = "a subprocess of ProcessPoolExecutor"
    _guard_method(module.ProcessPoolExecutor, "submit", what, "Use a ThreadPoolExecutor")


def _guard_method(cls: type, name: str, what: str, advice: str = _START) -> None:
    _guard(partial(redirect_attribute, cls, name), what, advice)


def _guard(redirect: Callable[..., Callable[..., Any]], what: str, advice: str) -> None:
    def guard(_: object, /, *arguments: Any, **options: Any) -> Any:
        if running.incarnation is not None or not any(
            it.f_globals.get("__name__") in _PROBING_MODULES for it in callers()
        ):
            refuse(what, advice, works_in_command=True)
        return real(*arguments, **options)

    real = redirect(guard, during_imports=True)
