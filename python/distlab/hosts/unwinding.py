"""Frees what is left of a life, by unwinding its threads and tasks."""

from __future__ import annotations

from asyncio.events import _get_running_loop, _set_running_loop
from contextlib import suppress

from .current import running
from .life import Life
from .threads import MAX_KILLS

__all__ = ["unwind"]


def unwind(life: Life) -> None:
    """End a life, and run the ``finally`` blocks of its threads and tasks. Nothing that they do has an effect."""
    life.ended = True
    outer_life, outer_loop = running.life, _get_running_loop()
    try:
        running.life = life
        _set_running_loop(life.loop)
        for thread in list(life.threads):
            thread.resume()
        for loop in life.loops:
            for task in loop.tasks:
                task._log_destroy_pending = task._log_traceback = False
                for _ in range(0 if task.done() else MAX_KILLS):
                    with suppress(BaseException):
                        task.get_coro().close()
                        break
            for transport in list(loop._transports.values()):
                transport._sock, transport._closing = None, True
    finally:
        running.life = outer_life
        _set_running_loop(outer_loop)
