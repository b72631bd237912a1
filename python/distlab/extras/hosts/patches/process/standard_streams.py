"""Replaces ``write`` and ``flush`` of ``sys.stdout`` and ``sys.stderr`` where those are written in Python.

A notebook's streams pass their text on with real threads, locks and sockets. They belong to the outside, so they run
as outside code also when a program reaches them through a reference from outside, such as a logging handler.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from functools import wraps
from types import FunctionType, MethodType
from typing import Any

from ...scheduler.current import outside_hosts, running
from ...scheduler.output import STDERR, STDOUT, EchoedStream


def install() -> None:
    """Patch the caller's streams. IPython changes them for each cell, so this is called again and again."""
    for stream in (STDOUT.outer(), STDERR.outer()):
        for name in ("write", "flush"):
            method = getattr(stream, name, None)
            is_own = isinstance(stream, EchoedStream) or getattr(method, "__globals__", None) is globals()
            if isinstance(method, MethodType | FunctionType) and not is_own:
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
