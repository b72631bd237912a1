"""Installs all patches, once."""

from __future__ import annotations

import threading

from ..interpreter import require_tested_python
from ..scheduler import stuck
from ..scheduler.current import refuse, running
from ..scheduler.process import between_turns
from . import clocks, collector, dates, libraries, native_packages, object_order, randomness, uuids
from .concurrency import (
    assertions,
    asyncio_tasks,
    event_loops,
    executors,
    lock_classes,
    real_loops,
    simple_queues,
    thread_class,
    thread_locals,
)
from .filesystem import databases, file_locks, file_names, files, memory_maps, path_calls, windows_calls
from .libraries import pytest_socket
from .network import descriptor_calls, name_lookup, real_sockets, selecting, socket_class, transports
from .process import (
    exit_handlers,
    imports,
    log_records,
    main_module,
    own_process,
    process_state,
    processes,
    signals,
    standard_input,
    standard_streams,
)
from .tools.redirect import frozen_objects, undone_on_error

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
    path_calls,  # after the other patches of files, which then see the real paths
    databases,
    lock_classes,
    simple_queues,
    thread_class,
    thread_locals,
    executors,
    assertions,
    imports,
    main_module,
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
        try:
            while _PATCHES:
                with undone_on_error(), pytest_socket.suspended():
                    _PATCHES[0].install()
                del _PATCHES[0]
        finally:
            frozen_objects.cache_clear()
    with between_turns():
        standard_streams.install()
