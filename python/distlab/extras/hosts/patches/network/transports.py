"""Replaces ``close`` and ``abort`` of asyncio's transports, so that the collector cannot close those of a host.

Finalizers such as that of ``StreamWriter`` close their transport. The loop drops the calls that this makes, but the
transport would still mark itself as closed, at a time that differs from run to run.
"""

from __future__ import annotations

from asyncio import BaseTransport, selector_events, sslproto
from collections.abc import Callable
from functools import wraps
from typing import Any

from ...scheduler.loop import Loop


def install() -> None:
    """Install the patch."""
    for module in (selector_events, sslproto):
        for cls in vars(module).values():
            if isinstance(cls, type) and issubclass(cls, BaseTransport) and cls.__module__ == module.__name__:
                for name in {"close", "abort"} & set(vars(cls)):
                    setattr(cls, name, _guarded(vars(cls)[name]))


def _guarded(real: Callable[[Any], None]) -> Callable[[Any], None]:
    loop_class = Loop

    @wraps(real)
    def guarded(transport: Any) -> None:
        loop = getattr(transport, "_loop", None)
        if not isinstance(loop, loop_class) or loop.accepts_calls():
            real(transport)

    return guarded
