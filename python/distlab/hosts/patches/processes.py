"""Refuses a host to start, signal or end a process.

Replaces the functions of ``os`` and ``signal`` that do so. ``subprocess``, ``asyncio``, ``multiprocessing`` and
``ProcessPoolExecutor`` are refused earlier, before they open pipes or queue work.
"""

from __future__ import annotations

import asyncio
import subprocess
import sys
from collections.abc import Callable
from types import BuiltinFunctionType, ModuleType
from typing import Any, NoReturn

from ..current import refuse
from .after_import import after_import
from .redirect import redirect_attribute, redirect_builtin

_START = "Run the other program on a host of its own, or use a thread"
_SIGNAL = "Hosts share one real process. To stop a host, call crash() on the cluster"
_EXIT = "It would end the process that runs the cluster. Return from the program, or call crash() on the cluster"

_FUNCTIONS = (
    ("os", "execv execve fork forkpty posix_spawn posix_spawnp spawnv spawnve startfile system", _START),
    ("_posixsubprocess", "fork_exec", _START),
    ("os", "kill killpg", _SIGNAL),
    ("signal", "pidfd_send_signal pthread_kill raise_signal", _SIGNAL),
    ("_thread", "interrupt_main", _SIGNAL),
    ("os", "_exit abort", _EXIT),
)
"""A module, its functions (not all exist on every system), and the advice."""


def install() -> None:
    """Install the patch."""
    # The functions are taken from the modules that define them, since tools such as coverage wrap those of `os`.
    defined_in = {"os": "nt" if sys.platform == "win32" else "posix", "signal": "_signal"}
    for module, names, advice in _FUNCTIONS:
        for name in names.split():
            function = getattr(sys.modules.get(defined_in.get(module, module)), name, None)
            if isinstance(function, BuiltinFunctionType):
                redirect_builtin(function, _refusal(f"{module}.{name}", advice))
    redirect_attribute(subprocess.Popen, "_get_handles", _refusal("a subprocess"))
    redirect_attribute(asyncio.BaseEventLoop, "_make_subprocess_transport", _refusal("a subprocess"))
    after_import("multiprocessing.process", _guard_process)
    after_import("concurrent.futures.process", _guard_executor)


def _refusal(what: str, advice: str = _START) -> Callable[..., NoReturn]:
    def refusal(*_: Any, **__: Any) -> NoReturn:
        refuse(what, advice)

    return refusal


def _guard_process(module: ModuleType) -> None:
    redirect_attribute(module.BaseProcess, "start", _refusal("a subprocess of multiprocessing"))


def _guard_executor(module: ModuleType) -> None:
    advice = "Use a ThreadPoolExecutor"
    redirect_attribute(module.ProcessPoolExecutor, "submit", _refusal("a subprocess of ProcessPoolExecutor", advice))
