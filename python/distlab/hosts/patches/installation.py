"""Installs all patches, once."""

from __future__ import annotations

import threading

from .. import stuck
from ..current import refuse, running
from ..interpreter import require_tested_python
from ..process import between_turns
from . import (
    asyncio_tasks,
    clocks,
    collector,
    dates,
    descriptor_calls,
    event_loops,
    executors,
    exit_handlers,
    file_locks,
    file_names,
    files,
    imports,
    libraries,
    lock_classes,
    log_records,
    memory_maps,
    name_lookup,
    native_packages,
    object_order,
    own_process,
    process_state,
    processes,
    randomness,
    real_loops,
    real_sockets,
    selecting,
    signals,
    simple_queues,
    socket_class,
    standard_input,
    standard_streams,
    thread_class,
    thread_locals,
    transports,
    uuids,
    windows_calls,
)
from .libraries import pytest_socket
from .redirect import undone_on_error

__all__ = ["install"]

_PATCHES = [
    real_sockets,  # first, so that it sees only the calls that no simulation has taken
    processes,
    process_state,
    own_process,
    exit_handlers,
    native_packages,
    real_loops,
    signals,
    standard_input,
    clocks,
    dates,
    log_records,
    randomness,
    uuids,
    collector,
    event_loops,
    asyncio_tasks,
    object_order,
    transports,
    name_lookup,
    socket_class,
    selecting,
    descriptor_calls,
    files,
    file_names,
    file_locks,
    memory_maps,
    windows_calls,
    lock_classes,
    simple_queues,
    thread_class,
    thread_locals,
    executors,
    imports,
    stuck,
    libraries,
]

_lock = threading.Lock()


def install() -> None:
    """Install the patches that are not installed yet. One that fails is undone, and the next call tries it again."""
    if running.incarnation is not None:
        refuse("a cluster of hosts inside a host", "Add the programs to the outer cluster")
    require_tested_python()
    libraries.refuse_conflicts()
    with _lock:
        while _PATCHES:
            with undone_on_error(), pytest_socket.suspended():
                _PATCHES[0].install()
            del _PATCHES[0]
    with between_turns():
        standard_streams.install()
