"""Refuses the network and processes to a shared module that a host is the first to import.

Such a module runs outside of the simulation (see ``imports.py``). This replaces the name lookups of ``_socket`` and the
functions that start or signal a process; ``real_sockets.py`` guards the methods of sockets. Two probes that libraries
make when they are imported stay allowed: binding to any free port on loopback, and the standard library's own
subprocesses in ``ctypes.util.find_library`` and ``platform``.
"""

from __future__ import annotations

import _socket
import os
import subprocess
import sys
import traceback
from functools import wraps
from typing import Any

from ..current import refuse, running
from .redirect import redirect_builtin

__all__ = ["check_socket_call", "install"]

_LOOKUPS = ("getaddrinfo", "gethostbyaddr", "gethostbyname", "gethostbyname_ex", "getnameinfo")
_PROCESS_CALLS = (
    *("execv", "execve", "fork", "forkpty", "posix_spawn", "posix_spawnp", "startfile", "system"),
    *("_exit", "abort", "kill", "killpg"),
)
_LOCAL_SOCKET_CALLS = ("close", "detach", "setblocking", "setsockopt", "settimeout", "shutdown")
_PROBING_MODULES = ("ctypes.util", "platform")
_ADVICE = (
    "A shared module did this while it was imported: import it before the cluster runs, or list its package in "
    "`private`, so that it runs on the host"
)


def install() -> None:
    """Install the patch."""
    for module, prefix, names in (_socket, "socket", _LOOKUPS), (sys.modules[os.name], "os", _PROCESS_CALLS):
        for name in names:
            if hasattr(module, name):
                _guard_function(getattr(module, name), f"{prefix}.{name}")
    real, state = subprocess.Popen._execute_child, running  # type: ignore[attr-defined]

    @wraps(real)
    def execute_child(*arguments: Any, **options: Any) -> Any:
        if state.importer is not None:
            _check("a subprocess")
        return real(*arguments, **options)

    subprocess.Popen._execute_child = execute_child  # type: ignore[attr-defined]


def check_socket_call(method: str, arguments: tuple[Any, ...]) -> None:
    """Refuse a call of a real socket's method during an import, unless it has no effect on the network."""
    address = arguments[0] if method == "bind" and arguments else None
    is_probe = isinstance(address, tuple) and address[:2] in (("127.0.0.1", 0), ("::1", 0))
    if not is_probe and method not in _LOCAL_SOCKET_CALLS and not running.collecting:
        _check(f"{method.lstrip('_')} on a real socket")


def _guard_function(function: object, what: str) -> None:
    def guard(_: object, /, *arguments: Any, **options: Any) -> Any:
        _check(what)
        return real(*arguments, **options)

    real = redirect_builtin(function, guard, during_imports=True)


def _check(what: str) -> None:
    if any(it.f_globals.get("__name__") in _PROBING_MODULES for it, _ in traceback.walk_stack(sys._getframe())):
        return
    outer = running.life
    try:
        running.life = running.importer
        refuse(what, _ADVICE)
    finally:
        running.life = outer
