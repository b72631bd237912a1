"""Replaces importlib's loading of a module, and its choice of a module's lock.

A private module is the program's code, and runs on the host. A shared module belongs to the process. If a host is the
first to import it, it runs as code outside of hosts does, so the run is the same as if it had been imported before.
It still must not reach the network or start a process: see ``real_sockets.py`` and ``processes.py``.
"""

from __future__ import annotations

import contextvars
import sys
from asyncio.events import _get_running_loop, _set_running_loop
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from ....._usercode.watchdog import frames_of
from ...scheduler.current import outside_hosts, running
from ...scheduler.threads import HostThread
from ..tools.redirect import switch

if TYPE_CHECKING:
    from ...scheduler.incarnation import Incarnation

_bootstrap: Any = sys.modules["_frozen_importlib"]


def install() -> None:
    """Install the patch."""
    real_load, real_lock, state = _bootstrap._find_and_load, _bootstrap._get_module_lock, running

    def load(incarnation: Incarnation, name: str, import_parent: Any) -> Any:
        if name in incarnation.modules:
            return real_load(name, import_parent)
        return _import_shared(incarnation, real_load, name, import_parent)

    def lock_of(name: str) -> Any:
        incarnation = state.incarnation
        if incarnation is not None and name in incarnation.modules:
            return incarnation.modules.lock(name)
        lock, incarnation = real_lock(name), incarnation or state.importer
        if incarnation is not None and _waits_for(lock.owner, incarnation):
            return _bootstrap._DummyModuleLock(name)  # as in a circular import, the module is used as it is so far
        return lock

    _bootstrap._find_and_load, _bootstrap._get_module_lock = switch(real_load, load), lock_of


def _import_shared(incarnation: Incarnation, load: Callable[..., Any], *arguments: Any) -> Any:
    incarnation.threading.give_back()
    importer, loop = running.importer, _get_running_loop()
    try:
        running.importer = incarnation
        _set_running_loop(None)
        with outside_hosts(), incarnation.process.suspended():
            return contextvars.Context().run(load, *arguments)
    finally:
        running.importer = importer
        _set_running_loop(loop)


def _waits_for(real_thread: int | None, incarnation: Incarnation) -> bool:
    """Return whether a real thread runs the incarnation's cluster, and so waits for its running thread."""
    with outside_hosts():  # a host sees only the frames of its own threads
        return real_thread is not None and any(
            frame.f_code is HostThread.resume.__code__ and frame.f_locals["self"].incarnation is incarnation
            for frame in frames_of(real_thread)
        )
