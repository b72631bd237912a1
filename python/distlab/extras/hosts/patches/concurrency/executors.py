"""Replaces the parts of ``ThreadPoolExecutor`` that tie it to the process: its threads, their number and their names.

An executor in a shared module serves each incarnation with threads of that incarnation, and the outside with real ones.
"""

from __future__ import annotations

import copy
import logging
import queue
import threading
from concurrent.futures import ThreadPoolExecutor
from concurrent.futures import thread as executor_module
from functools import wraps
from typing import Any

from ...scheduler.current import running
from ...scheduler.incarnation import Incarnation
from ..tools.redirect import redirect_attribute
from .simple_queues import PrivateQueue

DEFAULT_WORKERS = 32
"""The default of ``max_workers``. Python's own depends on the machine, and is at most this."""

_CREATOR, _OUTSIDE = "_distlab_creator", "_distlab_outside"


def install() -> None:
    """Install the patch."""

    def create(
        incarnation: Incarnation,
        pool: Any,
        /,
        max_workers: Any = None,
        thread_name_prefix: str = "",
        *rest: Any,
        **options: Any,
    ) -> None:
        prefix = thread_name_prefix or f"ThreadPoolExecutor-{next(incarnation.threading.executor_numbers)}"
        real_create(pool, DEFAULT_WORKERS if max_workers is None else max_workers, prefix, *rest, **options)
        pool._work_queue = PrivateQueue()
        setattr(pool, _CREATOR, incarnation.threading.identity)

    def add_thread(incarnation: Incarnation, pool: Any) -> None:
        count = len(pool._threads)
        real_add_thread(pool)
        for thread in pool._threads if len(pool._threads) > count else ():
            executor_module._threads_queues.pop(thread, None)  # type: ignore[attr-defined]  # joined at exit

    real_create = redirect_attribute(ThreadPoolExecutor, "__init__", create)
    real_add_thread = redirect_attribute(ThreadPoolExecutor, "_adjust_thread_count", add_thread)
    logging.getLogger("concurrent.futures").addFilter(_is_not_unwinding)
    for name in ("submit", "shutdown"):
        _use_own_version(name)


def _is_not_unwinding(record: logging.LogRecord) -> bool:
    """Drop what a worker logs about the exception that unwinds it."""
    return running.incarnation is None or not running.incarnation.ended


def _use_own_version(name: str) -> None:
    real, state = getattr(ThreadPoolExecutor, name), running

    @wraps(real)
    def method(pool: Any, /, *arguments: Any, **options: Any) -> Any:
        incarnation = state.incarnation
        if getattr(pool, _CREATOR, None) is not (None if incarnation is None else incarnation.threading.identity):
            pool = _version_for(incarnation, pool)
        return real(pool, *arguments, **options)

    setattr(ThreadPoolExecutor, name, method)


def _version_for(incarnation: Incarnation | None, pool: Any) -> Any:
    """Return the copy of another creator's executor that an incarnation, or the outside, uses."""
    if incarnation is None:
        return vars(pool).get(_OUTSIDE) or vars(pool).setdefault(_OUTSIDE, _without_threads(pool, None))
    if id(pool) not in incarnation.threading.copies:
        incarnation.threading.copies[id(pool)] = pool, _without_threads(pool, incarnation)
    return incarnation.threading.copies[id(pool)][1]


def _without_threads(pool: Any, incarnation: Incarnation | None) -> Any:
    fresh = copy.copy(pool)
    fresh._work_queue = queue.SimpleQueue() if incarnation is None else PrivateQueue()
    fresh._threads, fresh._idle_semaphore, fresh._shutdown_lock = set(), threading.Semaphore(0), threading.Lock()
    if getattr(pool, _CREATOR, None) is not None:  # what one incarnation did to it does not concern the others
        fresh._shutdown = fresh._broken = False
    setattr(fresh, _CREATOR, None if incarnation is None else incarnation.threading.identity)
    return fresh
