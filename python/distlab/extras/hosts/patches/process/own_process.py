"""Lets a program inspect its process and its machine.

``os.getpid`` returns a number of the incarnation, because programs use it to make names unique. In queries and in paths
under ``/proc``, that number stands for the real process. The standard library's own probes may start subprocesses.
"""

from __future__ import annotations

import _io
import os
from collections.abc import Callable
from pathlib import PurePath
from types import ModuleType
from typing import TYPE_CHECKING, Any

from ...scheduler.current import outside_hosts
from ..tools.after_import import after_import
from ..tools.outside_calls import run_outside
from ..tools.redirect import redirect_builtin

if TYPE_CHECKING:
    from ...scheduler.incarnation import Incarnation

__all__ = ["install", "real_pid", "simulated_pid"]

_FIRST_PID = 2**22  # above the numbers of all real processes
_PIDS_PER_HOST = 1000

_PID_QUERIES = ("getpgid", "getpriority", "getsid", "sched_getaffinity", "sched_getparam", "sched_getscheduler")
_PATH_QUERIES = ("listdir", "lstat", "open", "readlink", "scandir", "stat")


def install() -> None:
    """Install the patch."""
    redirect_builtin(os.getpid, simulated_pid)
    for name in _PID_QUERIES:
        if hasattr(os, name):
            _translate_pids(getattr(os, name))
    for function in (_io.open, *(getattr(os, name) for name in _PATH_QUERIES)):
        _translate_path(function)
    after_import("platform", _allow_platform_probes)
    after_import("ctypes.util", lambda module: run_outside(module, "find_library"))


def simulated_pid(incarnation: Incarnation) -> int:
    """Return the process id that an incarnation sees."""
    return _FIRST_PID + incarnation.host.serial * _PIDS_PER_HOST + incarnation.number


def real_pid(incarnation: Incarnation, pid: Any) -> Any:
    """Return the id of the real process if ``pid`` is the incarnation's, and otherwise ``pid``."""
    with outside_hosts():
        return os.getpid() if pid == simulated_pid(incarnation) else pid


def _translate_pids(function: Callable[..., Any]) -> None:
    def call(incarnation: Incarnation, /, *arguments: Any, **options: Any) -> Any:
        options = {name: real_pid(incarnation, value) for name, value in options.items()}
        return real(*(real_pid(incarnation, value) for value in arguments), **options)

    real = redirect_builtin(function, call)


def _translate_path(function: Callable[..., Any]) -> None:
    def call(incarnation: Incarnation, /, *arguments: Any, **options: Any) -> Any:
        if arguments and isinstance(arguments[0], (str, PurePath)) and (path := str(arguments[0])).startswith("/proc/"):
            pid, slash, rest = path.removeprefix("/proc/").partition("/")
            if pid == str(simulated_pid(incarnation)):
                arguments = (f"/proc/{real_pid(incarnation, int(pid))}{slash}{rest}", *arguments[1:])
        return real(*arguments, **options)

    real = redirect_builtin(function, call)


def _allow_platform_probes(module: ModuleType) -> None:
    run_outside(module, "_syscmd_file _syscmd_ver")
    run_outside(getattr(module, "_Processor", None), "from_subprocess")
