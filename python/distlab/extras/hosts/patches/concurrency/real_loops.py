"""Refuses a host to give work to a real event loop or pool, whose threads would run it outside of the simulation.

Replaces the check that every scheduling method of asyncio's loops makes first, which costs no further call, and the
corresponding one of ``multiprocessing.pool``. ``asyncio.Runner`` refuses a loop that is not asyncio's own.
"""

from __future__ import annotations

import asyncio
import weakref
from types import ModuleType
from typing import Any

from ...scheduler.current import in_finalizer, refuse, running
from ...scheduler.incarnation import Incarnation
from ...scheduler.loop import Loop
from ..tools.after_import import after_import
from ..tools.redirect import redirect_attribute


def install() -> None:
    """Install the patch."""
    state = running  # a local reference outlives the module's globals when the interpreter exits

    def check_closed(self: Any) -> None:
        if self._closed:
            raise RuntimeError("Event loop is closed")
        if state.incarnation is not None and not isinstance(self, Loop) and not in_finalizer():
            refuse("a real event loop", "Create loops, futures and clients inside the program")

    def start_runner(_: Incarnation, runner: Any) -> None:
        real_start(runner)
        if not isinstance(runner._loop, Loop):
            refuse(f"the event loop {type(runner._loop).__module__}.{type(runner._loop).__name__}", "Use asyncio's own")

    asyncio.BaseEventLoop._check_closed = check_closed  # type: ignore[attr-defined]
    real_start = redirect_attribute(asyncio.Runner, "_lazy_init", start_runner)
    after_import("multiprocessing.pool", _guard_pools)


def _guard_pools(module: ModuleType) -> None:
    made_on_hosts: weakref.WeakSet[Any] = weakref.WeakSet()

    def create(_: Incarnation, pool: Any, *arguments: Any, **options: Any) -> None:
        made_on_hosts.add(pool)
        real_create(pool, *arguments, **options)

    def check_running(_: Incarnation, pool: Any) -> None:
        if pool not in made_on_hosts:
            refuse("a real pool of threads or subprocesses", "Create a pool of threads inside the program")
        real_check(pool)

    real_create = redirect_attribute(module.ThreadPool, "__init__", create)
    real_check = redirect_attribute(module.Pool, "_check_running", check_running)
