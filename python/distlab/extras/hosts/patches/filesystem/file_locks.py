"""Wraps ``fcntl.flock`` and ``msvcrt.locking``, so that a wait takes simulated time, and a crash releases the locks.

``fcntl.lockf`` stays as it is: its locks belong to the process, so they never make a host wait for another.
"""

from __future__ import annotations

import errno
import os
import sys
from collections.abc import Callable
from operator import index
from typing import Any

from ...scheduler.descriptors import os_error
from ...scheduler.incarnation import Incarnation
from ...scheduler.threads import sleep, wait_until
from .file_names import wrap
from .files import descriptor_of

if sys.platform == "win32":
    import msvcrt
else:
    import fcntl

__all__ = ["install"]

RETRY_SECONDS = 0.01
"""The time after which a waiting thread tries again. Closing a descriptor releases a lock without notice."""

_UNLOCK, _NON_BLOCKING, _BLOCKING = 0, 2, (1, 3)  # LK_UNLCK, LK_NBLCK, and LK_LOCK with LK_RLCK
_ATTEMPTS = 10  # of msvcrt.locking, one second apart


def install() -> None:
    """Install the patch."""
    if sys.platform == "win32":
        wrap(msvcrt.locking, _lock_range)
    else:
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


def _lock_range(real: Callable[..., None], incarnation: Incarnation, descriptor: int, mode: int, size: int, /) -> None:
    if incarnation.ended:
        return
    waits = index(mode) in _BLOCKING
    for attempt in range(_ATTEMPTS):
        if attempt:
            sleep(1)
        try:
            real(descriptor, _NON_BLOCKING if waits else mode, size)
        except PermissionError:
            if waits:
                continue
            raise
        if mode != _UNLOCK:
            incarnation.host.disk.handles.add_lock(descriptor, (os.lseek(descriptor, 0, os.SEEK_CUR), size))
        return
    raise os_error(errno.EDEADLK)
