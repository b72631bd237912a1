"""Side effects outside of users' objects: output, log records, warnings, files, and tools that observe a process."""

from __future__ import annotations

import logging
import os
import signal
import sys
import threading
import tracemalloc
import warnings
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

from .._support._process import has_profiler
from ..cluster.faults.watching import is_watched
from ._workers import Declined, decline, this_worker

_WRITING = os.O_WRONLY | os.O_RDWR | os.O_CREAT
_SYSTEM_EVENTS = ("os.", "shutil.", "socket.", "subprocess.", "tempfile.", "_winapi.Create")
_READING_EVENTS = ("os.listdir", "os.scandir", "os.add_dll_directory")


def require_unobserved() -> None:
    """Raise :class:`Declined` if a tool would miss the runs of workers, or if the caller is itself one of several."""
    monitoring = getattr(sys, "monitoring", None)  # from Python 3.12 on
    tools = [monitoring.get_tool(number) for number in range(6)] if monitoring else []
    has_tool = any(tool and "distlab" not in tool for tool in tools) or tracemalloc.is_tracing()
    has_cpu_timer = sys.platform != "win32" and any(signal.getitimer(signal.ITIMER_PROF))
    if sys.gettrace() or has_profiler() or has_tool or has_cpu_timer:
        raise Declined("a debugger, profiler or coverage tool is active")
    if is_watched():
        raise Declined("the pytest plugin records the clusters of this test")
    is_child = "multiprocessing" in sys.modules and sys.modules["multiprocessing"].parent_process()
    if this_worker.results or is_child or threading.current_thread() != threading.main_thread():
        raise Declined("the caller is itself a worker or a thread")


def trap_effects() -> None:
    """Make this worker decline its task just before any side effect, which the caller can then have exactly once."""

    def trap(action: str) -> Callable[..., Any]:
        return lambda *_arguments, **_options: decline(f"your code {action}")

    sys.dont_write_bytecode = True
    sys.stdout = sys.stderr = SimpleNamespace(write=trap("prints"), flush=lambda: None)
    for method in ("handle", "addHandler", "removeHandler", "addFilter", "setLevel"):
        setattr(logging.Logger, method, trap("logs"))
    warnings.showwarning = trap("causes a warning")
    sys.addaudithook(_audit)


def _audit(event: str, arguments: tuple[Any, ...]) -> None:
    if event == "builtins.id":  # by far the most frequent
        return
    if event == "open":
        path, _, flags = arguments
        if flags & _WRITING or isinstance(path, int) or (os.path.exists(path) and not os.path.isfile(path)):
            decline("your code writes a file or opens a stream")
    elif event.startswith(_SYSTEM_EVENTS) and event not in _READING_EVENTS:
        decline(f"your code calls {event}")
