"""Replaces ``get`` and ``put`` of ``queue.SimpleQueue``, which has a lock of its own in C."""

from __future__ import annotations

import queue
from typing import Any

from ...python.locks import poll_failed, wait_for_change
from ...scheduler.incarnation import Incarnation
from ..tools.host_methods import redirect_method

_get_nowait, _put_nowait = queue.SimpleQueue.get_nowait, queue.SimpleQueue.put_nowait


class PrivateQueue(queue.SimpleQueue[Any]):
    """A queue that only one incarnation uses, so that its waiters need not poll it."""


def install() -> None:
    """Install the patch."""
    redirect_method(queue.SimpleQueue, "get", _get)
    redirect_method(queue.SimpleQueue, "get_nowait", lambda incarnation, items: _get(incarnation, items, False))
    redirect_method(queue.SimpleQueue, "put", _put)
    redirect_method(queue.SimpleQueue, "put_nowait", lambda incarnation, items, item: _put(incarnation, items, item))


def _put(incarnation: Incarnation, items: Any, /, item: Any, block: Any = True, timeout: Any = None) -> None:
    _put_nowait(items, item)
    if waiters := incarnation.threading.getters.get(items):
        thread = next(iter(waiters))
        del waiters[thread]
        thread.wake()
    if (switches := incarnation.variations.thread_switches) is not None:
        switches.at_lock_or_file()


def _get(incarnation: Incarnation, items: Any, /, block: Any = True, timeout: Any = None) -> Any:
    if block and timeout is not None and timeout < 0:
        raise ValueError("'timeout' must be a non-negative number")
    if (switches := incarnation.variations.thread_switches) is not None:
        switches.at_lock_or_file()
    if queue.SimpleQueue.empty(items):
        if not block or timeout == 0:
            poll_failed(incarnation)
        else:
            _wait(incarnation, items, timeout)
    return _get_nowait(items)


def _wait(incarnation: Incarnation, items: Any, timeout: float | None) -> None:
    waiters = incarnation.threading.getters.setdefault(items, {})
    is_shared = type(items) is not PrivateQueue  # the creator of a SimpleQueue is not known
    wait_for_change(incarnation, lambda: not queue.SimpleQueue.empty(items), waiters, timeout, is_shared)
