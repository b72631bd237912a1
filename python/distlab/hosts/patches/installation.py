"""Installs all patches, once."""

from __future__ import annotations

import threading

from . import clocks, collector, event_loops, name_lookup, processes, real_sockets, socket_class

__all__ = ["install"]

_PATCHES = [
    real_sockets,  # first, so that it sees only the calls that no simulation has taken
    processes,
    clocks,
    collector,
    event_loops,
    name_lookup,
    socket_class,
]

_lock = threading.Lock()


def install() -> None:
    """Install the patches that are not installed yet."""
    with _lock:
        while _PATCHES:
            _PATCHES.pop(0).install()
