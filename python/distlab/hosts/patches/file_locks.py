"""Wraps ``fcntl.flock``, so that a wait for a lock takes simulated time, and a crash releases the host's locks.

``fcntl.lockf`` stays as it is: its locks belong to the process, so they never make a host wait for another.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from operator import index
from typing import Any

from ..incarnation import Incarnation
from ..threads import wait_until
from .file_names import wrap
from .files import descriptor_of

if sys.platform != "win32":
    import fcntl

__all__ = ["install"]

RETRY_SECONDS = 0.01
"""The time after which a waiting thread tries again. Closing a descriptor releases a lock without notice."""


def install() -> None:
    """Install the patch."""
    if sys.platform != "win32":
        wrap(fcntl.flock, _flock)


def _flock(real: Callable[[int, int], None], incarnation: Incarnation, file: Any, operation: int, /) -> None:
    descriptor, operation = descriptor_of(file), index(operation)
    if incarnation.ended:
        return
    is_held = False

    def attempt() -> bool:
        nonlocal is_held
        try:
            real(descriptor, operation | fcntl.LOCK_NB)
            is_held = True
        except BlockingIOError:
            if operation & fcntl.LOCK_NB:
                raise
        return is_held

    while not wait_until(lambda: is_held or attempt(), [], RETRY_SECONDS, "fcntl.flock"):
        pass
    incarnation.host.disk.handles.add_lock(descriptor)
