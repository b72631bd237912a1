"""Replaces ``get`` and ``put`` of ``queue.SimpleQueue``, which has a lock of its own in C."""

from __future__ import annotations

import queue
from typing import Any

from ..life import Life
from ..locks import poll_failed, wait_for_change
from .host_methods import redirect_method

_get_nowait, _put_nowait = queue.SimpleQueue.get_nowait, queue.SimpleQueue.put_nowait


class PrivateQueue(queue.SimpleQueue[Any]):
    """A queue that only one life uses, so that its waiters need not poll it."""


def install() -> None:
    """Install the patch."""
    redirect_method(queue.SimpleQueue, "get", _get)
    redirect_method(queue.SimpleQueue, "get_nowait", lambda life, items: _get(life, items, False))
    redirect_method(queue.SimpleQueue, "put", _put)
    redirect_method(queue.SimpleQueue, "put_nowait", lambda life, items, item: _put(life, items, item))


def _put(life: Life, items: Any, /, item: Any, block: Any = True, timeout: Any = None) -> None:
    _put_nowait(items, item)
    if waiters := life.threading.getters.get(items):
        thread = next(iter(waiters))
        del waiters[thread]
        thread.wake()


def _get(life: Life, items: Any, /, block: Any = True, timeout: Any = None) -> Any:
    if block and timeout is not None and timeout < 0:
        raise ValueError("'timeout' must be a non-negative number")
    if queue.SimpleQueue.empty(items):
        if not block or timeout == 0:
            poll_failed(life)
        else:
            _wait(life, items, timeout)
    return _get_nowait(items)


def _wait(life: Life, items: Any, timeout: float | None) -> None:
    waiters = life.threading.getters.setdefault(items, {})
    is_shared = type(items) is not PrivateQueue  # the creator of a SimpleQueue is not known
    wait_for_change(life, lambda: not queue.SimpleQueue.empty(items), waiters, timeout, is_shared)
