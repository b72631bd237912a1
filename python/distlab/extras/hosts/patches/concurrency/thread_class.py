"""Replaces the start of threads, their names and identifiers, the functions that list them, and ``excepthook``."""

from __future__ import annotations

import _thread
import operator
import sys
import threading
from collections.abc import Mapping
from types import FrameType, ModuleType
from typing import Any

from ...python import thread_objects
from ...scheduler.current import refuse, running
from ...scheduler.incarnation import Incarnation
from ..object_order import hash_by_number
from ..tools.python_functions import redirect_function
from ..tools.redirect import redirect_attribute, redirect_builtin

_private: Any = threading  # for the module's private names


def install() -> None:
    """Install the patch."""
    ident = thread_objects.current_ident
    hash_by_number(threading.Thread)
    redirect_attribute(threading.Thread, "start", thread_objects.start)
    for name in ("start_new_thread", "start_new"):
        redirect_builtin(getattr(_thread, name), thread_objects.start_function)
    redirect_builtin(_thread.get_ident, ident)
    redirect_builtin(_thread.get_native_id, lambda incarnation: thread_objects.native_id(ident(incarnation)))
    redirect_function(threading.current_thread, thread_objects.current_thread)
    redirect_function(threading.main_thread, thread_objects.main_thread)
    redirect_function(threading.enumerate, thread_objects.all_threads)
    redirect_function(threading.active_count, lambda incarnation: len(thread_objects.all_threads(incarnation)))
    redirect_function(
        _private._newname, lambda incarnation, template: template % next(incarnation.threading.thread_numbers)
    )
    redirect_function(_private._register_atexit, lambda incarnation, *arguments, **options: None)  # a host never exits
    real_frames = redirect_builtin(sys._current_frames, lambda incarnation: _own_frames(incarnation, real_frames()))
    redirect_builtin(_thread.stack_size, _stack_size)
    if (start_joinable := getattr(_thread, "start_joinable_thread", None)) is not None:
        redirect_builtin(start_joinable, lambda *_, **__: refuse("_thread.start_joinable_thread", "Use threading"))
    if type(threading) is ModuleType:
        threading.__class__ = _Module


def _own_frames(incarnation: Incarnation, frames: Mapping[int | None, FrameType]) -> dict[int, FrameType]:
    """Return the current frames of the host's threads by their simulated identifiers, for sampling profilers."""
    own = {thread.ident: frames[thread.real_ident] for thread in incarnation.threads if thread.real_ident in frames}
    return own | {thread_objects.current_ident(incarnation): sys._getframe(2)}


def _stack_size(incarnation: Incarnation, size: int = 0, /) -> int:
    """Remember a size, and return the previous one. The real setting belongs to the process."""
    if operator.index(size) < 0:
        raise ValueError("size must be 0 or a positive value")
    if 0 < size < 32_768:
        raise ValueError(f"size not valid: {size} bytes")
    previous, incarnation.threading.stack_size = incarnation.threading.stack_size, size
    return previous


def _ignore(arguments: object, /) -> None:
    """Do nothing. This is a host's default ``excepthook``: the exception is already in ``Hosts.errors``."""


class _Module(ModuleType):
    """The class of the module ``threading``, which gives each incarnation an ``excepthook`` of its own."""

    @property
    def excepthook(self) -> Any:
        if (incarnation := running.incarnation) is not None:
            return incarnation.threading.excepthook or _ignore
        if "excepthook" not in vars(self):
            raise AttributeError("module 'threading' has no attribute 'excepthook'")
        return vars(self)["excepthook"]

    @excepthook.setter
    def excepthook(self, hook: Any) -> None:
        if (incarnation := running.incarnation) is None:
            vars(self)["excepthook"] = hook
        else:
            incarnation.threading.excepthook = hook

    @excepthook.deleter
    def excepthook(self) -> None:
        if (incarnation := running.incarnation) is None:
            del vars(self)["excepthook"]
        else:
            incarnation.threading.excepthook = None
