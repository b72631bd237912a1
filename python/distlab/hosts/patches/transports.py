"""Replaces ``close`` and ``abort`` of asyncio's transports, so that the collector cannot close those of a host.

Finalizers such as that of ``StreamWriter`` close their transport. The loop drops the calls that this makes, but the
transport would still mark itself as closed, at a time that differs from run to run.
"""

from __future__ import annotations

from asyncio import selector_events, sslproto
from collections.abc import Callable
from functools import wraps
from typing import Any

from ..loop import Loop


def install() -> None:
    """Install the patch."""
    for cls in (vars(selector_events)["_SelectorTransport"], sslproto._SSLProtocolTransport):
        cls.close, cls.abort = _guarded(cls.close), _guarded(cls.abort)


def _guarded(real: Callable[[Any], None]) -> Callable[[Any], None]:
    loop_class = Loop

    @wraps(real)
    def guarded(transport: Any) -> None:
        loop = getattr(transport, "_loop", None)
        if not isinstance(loop, loop_class) or loop.accepts_calls():
            real(transport)

    return guarded
