"""Ends code of an ended incarnation that catches every exception and retries, by raising one on each of its lines."""

from __future__ import annotations

import itertools
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from types import FrameType

from .current import Killed, callers

__all__ = ["bounded", "force_exit"]

MAX_CALLS = 50_000
"""Number of function calls after which a task that is being unwound counts as stuck in a loop of retries."""

_OWN_MODULES = "distlab.extras.hosts."


@contextmanager
def bounded() -> Iterator[None]:
    """Force the exit of the program's code in a block, if it makes too many calls."""
    outer_trace, calls = sys.gettrace(), itertools.count(1)

    def count_call(frame: FrameType, event: str, argument: object) -> None:
        if next(calls) == MAX_CALLS:
            force_exit()

    try:
        sys.settrace(count_call)
        yield
    finally:
        sys.settrace(outer_trace)


def force_exit() -> None:
    """Make the program's functions on this thread's stack raise ``Killed``, even in their exception handlers.

    This replaces the thread's trace function, which the caller restores if the thread goes on.
    """
    for frame in callers():
        if not frame.f_globals.get("__name__", "").startswith(_OWN_MODULES):
            _arm(frame)


def _arm(frame: FrameType) -> None:
    frame.f_trace = _Trap()
    sys.settrace(_trace_nothing)


def _trace_nothing(frame: FrameType, event: str, argument: object) -> None:
    """Enable the trace functions of frames, without giving one to new frames."""


class _Trap:
    """A frame's trace function. When it raises, Python stops tracing and frees it, so it then sets a new one."""

    def __init__(self) -> None:
        self._frame: FrameType | None = None  # set only while it raises, so that it forms no lasting cycle

    def __call__(self, frame: FrameType, event: str, argument: object) -> None:
        if event == "line":
            self._frame = frame
            del self  # the traceback must not keep it
            raise Killed

    def __del__(self) -> None:
        if self._frame is not None:
            _arm(self._frame)
