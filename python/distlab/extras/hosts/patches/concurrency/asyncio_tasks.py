"""Replaces the initialization of asyncio's tasks and of the futures of ``gather``, ``all_tasks`` and ``as_completed``.

A host's loop holds each of its tasks, however it was created, and numbers it. The two functions would otherwise
iterate over sets whose order depends on addresses, or on the tasks of other hosts.
"""

from __future__ import annotations

import asyncio
import inspect
import sys
from collections.abc import Callable, Iterator
from functools import wraps
from types import FunctionType
from typing import Any

from ...scheduler.current import running
from ...scheduler.incarnation import Incarnation
from ...scheduler.loop import Loop
from ...scheduler.tasks import watch_assertions
from ..tools.builtin_classes import set_class_attribute
from ..tools.python_functions import redirect_function
from ..tools.redirect import redirect_builtin

_tasks: Any = asyncio.tasks


def install() -> None:
    """Install the patch."""
    for cls in dict.fromkeys((sys.modules["_asyncio"].Task, _tasks._PyTask)):
        set_class_attribute(cls, "__init__", _task_initializer(cls.__init__))
    _tasks._GatheringFuture.__init__ = _gather_initializer(_tasks._GatheringFuture.__init__)
    for function in dict.fromkeys((asyncio.all_tasks, getattr(_tasks, "_py_all_tasks", asyncio.all_tasks))):
        (redirect_function if isinstance(function, FunctionType) else redirect_builtin)(function, _all_tasks)
    _redirect_as_completed()


def _task_initializer(real: Callable[..., None]) -> Callable[..., None]:
    state = running

    @wraps(real)
    def initialize(task: Any, /, *arguments: Any, **options: Any) -> None:
        incarnation = state.incarnation
        loop = None if incarnation is None else options.get("loop") or asyncio.get_event_loop()
        if isinstance(loop, Loop) and loop.accepts_calls():
            if options.get("name") is None:
                options["name"] = f"Task-{next(loop.incarnation.loop.task_numbers)}"
            loop.tasks.add(task)  # first, because an eager task starts at once
            try:
                real(task, *arguments, **options)
            except BaseException:
                loop.tasks.remove(task)
                raise
            watch_assertions(task)
        else:
            real(task, *arguments, **options)
        if task._source_traceback:  # debug mode has recorded this frame
            del task._source_traceback[-1]

    return initialize


def _gather_initializer(real: Callable[..., None]) -> Callable[..., None]:
    @wraps(real)
    def initialize(future: Any, children: Any, *, loop: Any) -> None:
        real(future, children, loop=loop)
        if future._source_traceback:
            del future._source_traceback[-2]
        if isinstance(loop, Loop) and loop.accepts_calls():
            loop.tasks.add(future, is_task=False)
            watch_assertions(future)

    return initialize


def _all_tasks(incarnation: Incarnation, loop: Any = None) -> set[asyncio.Task[Any]]:
    loop = asyncio.get_running_loop() if loop is None else loop
    return {it for it in loop.tasks if not it.done()} if isinstance(loop, Loop) else set()


def _redirect_as_completed() -> None:
    def at_once(incarnation: Incarnation, fs: Any, *, timeout: float | None = None) -> Any:
        if not asyncio.isfuture(fs) and not inspect.isawaitable(fs):  # for those, the original raises TypeError
            fs = [asyncio.ensure_future(it) for it in dict.fromkeys(fs)]
        return real(fs, timeout=timeout)

    def lazily(incarnation: Incarnation, fs: Any, *, timeout: float | None = None) -> Iterator[Any]:
        yield from at_once(incarnation, fs, timeout=timeout)

    redirect_function(asyncio.as_completed, at_once if sys.version_info >= (3, 13) else lazily)
    real = _tasks.as_completed.__wrapped__
