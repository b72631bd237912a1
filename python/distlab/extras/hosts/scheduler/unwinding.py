"""Frees the remains of an incarnation, by unwinding its threads, tasks and asynchronous generators."""

from __future__ import annotations

import sys
import traceback
from asyncio.events import _get_running_loop, _set_running_loop
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from types import FunctionType, TracebackType
from typing import Any

from .current import Killed, running
from .forced_exit import bounded
from .generator_hooks import GENERATOR_HOOKS
from .incarnation import Incarnation
from .tasks import swap_current_task
from .threads import MAX_KILLS

__all__ = ["release_locals", "unwind"]

MAX_PASSES = 3
"""Maximum number of passes over the threads and tasks of an incarnation, since unwinding one may start others."""


def unwind(incarnation: Incarnation) -> None:
    """End an incarnation, run its ``finally`` blocks, and release its objects. None of that has an effect."""
    incarnation.ended = True
    outer_incarnation, outer_thread = running.incarnation, running.thread
    outer_loop, outer_hooks = _get_running_loop(), sys.get_asyncgen_hooks()
    outer_task = None if outer_loop is None else swap_current_task(outer_loop, None)
    try:
        running.incarnation, running.thread = incarnation, None
        _set_running_loop(incarnation.loop)
        sys.set_asyncgen_hooks(*GENERATOR_HOOKS)
        with incarnation.working_directory:
            _unwind_code(incarnation)
            _release_objects(incarnation)
    finally:
        incarnation.threading.give_back()
        running.incarnation, running.thread = outer_incarnation, outer_thread
        _set_running_loop(outer_loop)
        if outer_task is not None:
            swap_current_task(outer_loop, outer_task)
        sys.set_asyncgen_hooks(*outer_hooks)


def _unwind_code(incarnation: Incarnation) -> None:
    seen: dict[int, object] = {}  # holds the generators, which the unwinding of their tasks would drop

    def is_new(it: object) -> bool:
        return id(it) not in seen and seen.setdefault(id(it), it) is it

    for _ in range(MAX_PASSES):
        count = len(seen)
        generators = [it for loop in incarnation.loops for it in list(loop._asyncgens) if is_new(it)]
        for thread in filter(is_new, list(incarnation.threads)):
            thread.resume()
        for task in [it for loop in incarnation.loops for it in loop.tasks if is_new(it)]:
            task._log_destroy_pending = task._log_traceback = False  # type: ignore[attr-defined]
            if not task.done() and (coroutine := task.get_coro()) is not None:
                _repeat_until_quiet(partial(_in_context, task, coroutine.close))
        for generator in generators:
            _repeat_until_quiet(partial(_close_generator, generator))
        if len(seen) == count:
            return


def _in_context(task: Any, function: Callable[[], object]) -> None:
    """Call a function with the task's context variables, so that the caller's stay as they are."""
    context = task.get_context() if hasattr(task, "get_context") else task.get_loop().incarnation.context
    context.copy().run(function)


def _close_generator(generator: Any) -> None:
    closing = generator.aclose()
    with suppress(StopIteration):
        closing.send(None)
        for _ in range(MAX_KILLS):
            closing.throw(Killed())


def _repeat_until_quiet(close: Callable[[], object]) -> None:
    """Call ``close`` until it raises nothing, for code that catches the exception and waits again."""
    with bounded():
        for _ in range(MAX_KILLS):
            try:
                close()
                return
            except KeyboardInterrupt:
                raise
            except BaseException:
                continue


def release_locals(error: BaseException) -> None:
    """Give an exception a traceback with the same lines, whose frames keep no object of the program alive."""
    errors: list[BaseException | None] = [error]
    seen: set[int] = set()
    while errors:
        if (error_now := errors.pop()) is None or id(error_now) in seen:
            continue
        seen.add(id(error_now))
        errors += [error_now.__cause__, error_now.__context__]
        if isinstance(error_now, BaseExceptionGroup):
            errors += error_now.exceptions
        copy = None
        for frame, line in reversed(list(traceback.walk_tb(error_now.__traceback__))):
            code = frame.f_code
            place = _no_variables.__code__.replace(co_filename=code.co_filename, co_name=code.co_name)
            copy = TracebackType(copy, FunctionType(place, frame.f_globals)().gi_frame, -1, line or 0)
        error_now.__traceback__ = copy


def _no_variables() -> Iterator[None]:
    """Provide a frame that has neither variables nor a caller."""
    yield


def _release_objects(incarnation: Incarnation) -> None:
    """Drop the incarnation's references to its program. A recorded exception may keep the incarnation alive."""
    for loop in incarnation.loops:
        for transport in list(loop._transports.values()):
            transport._sock, transport._closing = None, True  # one that a global holds warns of nothing later
        _clear_containers(loop.tasks)
        _clear_containers(loop)
    incarnation.client = incarnation.status = None
    loops, threads = list(incarnation.loops), list(incarnation.threads)
    _clear_containers(incarnation)
    incarnation.loops += loops
    incarnation.threads += threads


def _clear_containers(owner: object) -> None:
    for value in list(vars(owner).values()):
        if isinstance(value, list | dict | deque | set):
            value.clear()
