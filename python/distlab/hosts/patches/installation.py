"""Installs all patches, once."""

from __future__ import annotations

import threading

from .. import stuck
from . import (
    clocks,
    collector,
    dates,
    descriptor_calls,
    event_loops,
    executors,
    lock_classes,
    log_records,
    name_lookup,
    processes,
    randomness,
    real_sockets,
    selecting,
    simple_queues,
    socket_class,
    thread_class,
    thread_locals,
    uuids,
)
from .redirect import undone_on_error

__all__ = ["install"]

_PATCHES = [
    real_sockets,  # first, so that it sees only the calls that no simulation has taken
    processes,
    clocks,
    dates,
    log_records,
    randomness,
    uuids,
    collector,
    event_loops,
    name_lookup,
    socket_class,
    selecting,
    descriptor_calls,
    lock_classes,
    simple_queues,
    thread_class,
    thread_locals,
    executors,
    stuck,
]

_lock = threading.Lock()


def install() -> None:
    """Install the patches that are not installed yet. One that fails is undone, and the next call tries it again."""
    with _lock:
        while _PATCHES:
            with undone_on_error():
                _PATCHES[0].install()
            del _PATCHES[0]
