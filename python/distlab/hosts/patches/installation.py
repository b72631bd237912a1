"""Installs all patches, once."""

from __future__ import annotations

import threading

from .. import stuck
from . import (
    clocks,
    collector,
    event_loops,
    executors,
    lock_classes,
    name_lookup,
    processes,
    real_sockets,
    simple_queues,
    socket_class,
    thread_class,
    thread_locals,
)

__all__ = ["install"]

_PATCHES = [
    real_sockets,  # first, so that it sees only the calls that no simulation has taken
    processes,
    clocks,
    collector,
    event_loops,
    name_lookup,
    socket_class,
    lock_classes,
    simple_queues,
    thread_class,
    thread_locals,
    executors,
    stuck,
]

_lock = threading.Lock()


def install() -> None:
    """Install the patches that are not installed yet."""
    with _lock:
        while _PATCHES:
            _PATCHES.pop(0).install()
