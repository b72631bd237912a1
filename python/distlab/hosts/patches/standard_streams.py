"""Replaces ``write`` and ``flush`` of ``sys.stdout`` and ``sys.stderr`` where those are written in Python.

A notebook's streams pass their text on with real threads, locks and sockets. They belong to the outside, so they run
as outside code also when a program prints or logs.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from contextlib import suppress
from functools import wraps
from types import MethodType
from typing import Any

from ..current import outside_hosts, running


def install() -> None:
    """Patch the current streams. They can change, so this is called for each new cluster."""
    if running.incarnation is not None:
        return
    for stream in (sys.stdout, sys.stderr):
        for name in ("write", "flush"):
            if isinstance(method := getattr(stream, name, None), MethodType):
                with suppress(AttributeError):  # a class with slots
                    setattr(stream, name, _as_outside_code(method))


def _as_outside_code(real: Callable[..., Any]) -> Callable[..., Any]:
    state, outside = running, outside_hosts

    @wraps(real)
    def call(*arguments: Any, **options: Any) -> Any:
        if state.incarnation is None:
            return real(*arguments, **options)
        with outside():
            return real(*arguments, **options)

    return call
