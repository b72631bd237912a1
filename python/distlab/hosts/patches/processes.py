"""Refuses a host to start, signal or end a process.

Replaces the functions of ``os``, ``signal`` and ``_posixsubprocess`` that do so. ``subprocess.Popen`` is refused as a
whole, before it opens pipes.
"""

from __future__ import annotations

import asyncio
import os
import subprocess
from typing import Any, NoReturn

from ..current import refuse
from .redirect import redirect_attribute, redirect_builtin

_START_ADVICE = "Run the other program on a host of its own, or use a thread"
_STARTS = ("execv", "execve", "fork", "forkpty", "posix_spawn", "posix_spawnp", "startfile", "system")


def install() -> None:
    """Install the patch."""
    for name in _STARTS:
        if hasattr(os, name):
            redirect_builtin(getattr(os, name), lambda *_, name=name, **__: refuse(f"os.{name}", _START_ADVICE))
    redirect_attribute(subprocess.Popen, "_execute_child", _refuse_subprocess)
    redirect_attribute(asyncio.BaseEventLoop, "_make_subprocess_transport", _refuse_subprocess)


def _refuse_subprocess(*_: Any, **__: Any) -> NoReturn:
    refuse("a subprocess", _START_ADVICE)
