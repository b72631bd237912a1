"""Properties of this process: the cores that it may use, and locks that stay usable after a fork."""

from __future__ import annotations

import os
import sys
import threading

from .. import _core

__all__ = ["ProcessLock", "cores", "has_profiler"]


def cores() -> int:
    """Return the number of cores that this process may use, given its CPU affinity and its container's CPU quota."""
    configured = getattr(os, "process_cpu_count", os.cpu_count)()  # from Python 3.13 on, PYTHON_CPU_COUNT sets it
    available = _core.available_cores()
    return min(available, configured or available)


def has_profiler() -> bool:
    """Return whether this thread has a profile function. ``sys.getprofile`` misses that of yappi, which is in C."""
    return sys.getprofile() is not None or ("yappi" in sys.modules and sys.modules["yappi"].is_running())


class ProcessLock:
    """A reentrant lock for a module's global state. In a forked child it is free if another thread held it."""

    def __init__(self) -> None:
        self._lock = threading.RLock()
        if hasattr(os, "register_at_fork"):
            os.register_at_fork(after_in_child=self._after_fork)

    def __enter__(self) -> None:
        self._lock.acquire()

    def __exit__(self, *_: object) -> None:
        self._lock.release()

    def _after_fork(self) -> None:
        if self._lock.acquire(blocking=False):
            self._lock.release()
        else:
            self._lock = threading.RLock()
