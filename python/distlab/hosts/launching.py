"""Starts functions on a host: its program, the jobs of ``execute``, and the requests of workloads."""

from __future__ import annotations

import asyncio
import inspect
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Any

from ..errors import CallFailed
from .current import Killed
from .threads import HostThread

if TYPE_CHECKING:
    from .life import Life

__all__ = ["Done", "launch", "serve"]

Done = Callable[[Any, BaseException | None], object]
"""Receives a function's result and None, or None and its exception."""


def launch(life: Life, function: Callable[..., Any], arguments: tuple[Any, ...], done: Done) -> None:
    """Start an ``async def`` on the host's loop, or a plain function in a thread. An awaitable result is awaited."""

    async def finish(start: Callable[[], Awaitable[Any]]) -> None:
        try:
            result = await start()
        except (Killed, GeneratorExit, KeyboardInterrupt):
            raise
        except BaseException as error:
            done(None, error)
        else:
            done(result, None)

    def in_thread() -> None:
        try:
            result = function(*arguments)
        except Killed:
            raise
        except BaseException as error:
            done(None, error)
        else:
            if inspect.iscoroutine(result):
                life.loop.create_task(finish(lambda: result), context=life.context.copy())
            else:
                done(result, None)

    if inspect.iscoroutinefunction(function):
        life.loop.create_task(finish(lambda: function(*arguments)), context=life.context.copy())
    else:
        HostThread(life, in_thread)


def serve(life: Life, op: int, request: Any) -> None:
    """Serve the request ``(method, *arguments)`` with the life's client object, and respond to the operation."""
    site = life.host.site

    def respond(value: Any, outcome: Any) -> None:
        life.emit(lambda cx: cx.reply(op, value, outcome=outcome))

    async def call() -> None:
        try:
            async with asyncio.timeout(site.timeout):
                if life.client is None:
                    life.client = site.client()
                respond(await getattr(life.client, request[0])(*request[1:]), "ok")
        except CallFailed as error:
            respond(None, error.status)
        except Exception as error:
            respond(None, "info")
            if not isinstance(error, OSError):
                life.report(error)

    life.loop.create_task(call(), context=life.context.copy())
