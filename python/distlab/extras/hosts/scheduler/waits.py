"""Reads the stacks at which the threads and tasks of an incarnation wait, without running any of their code."""

from __future__ import annotations

import asyncio
import gc
import traceback
from collections.abc import Iterable, Iterator
from types import FrameType
from typing import TYPE_CHECKING, Any, NamedTuple

from ...._usercode.tracebacks import Frame, outside_distlab
from ...._usercode.watchdog import frames_of
from .current import outside_hosts
from .threads import HostThread

if TYPE_CHECKING:
    from .incarnation import Incarnation

__all__ = ["Stack", "Wait", "Worker", "stack_of_error", "stack_of_request", "waits_of"]

MAX_TASKS = 8
"""The length of the longest chain of tasks, each of which awaits the next, that the stack of a request includes."""

Stack = tuple[Frame, ...]
"""Frames without their source code and without those of distlab, the innermost last."""

Worker = HostThread | asyncio.Task[Any]


class Wait(NamedTuple):
    """A blocked thread or task, or the requests that have timed out at one place."""

    kind: str  # "thread", "task", "request" or "command thread"
    name: str
    stack: Stack
    time_ns: int | None = None  # the time of the cluster at which a thread began to wait, or of the last timeout
    reason: str = ""  # the object of the wait, if it is known
    number: int = 1  # of requests
    addresses: tuple[tuple[str, int], ...] = ()  # the stack of a command's thread, the innermost first


def waits_of(incarnation: Incarnation) -> Iterator[Wait]:
    """Yield the threads and then the tasks of an incarnation, each in the order of their creation."""
    for thread in incarnation.threads:
        if stack := _stack_of_thread(thread):
            reason, since_ns = thread.wait
            yield Wait("thread", getattr(thread.public, "name", "MainThread"), stack, since_ns, reason)
    for task in (task for loop in incarnation.loops for task in loop.tasks if not task.done()):
        if stack := _stack(_awaiting(task.get_coro())):
            yield Wait("task", task.get_name(), stack)


def stack_of_request(worker: Worker) -> Stack:
    """Return the stack of a thread, or that of a task followed by those of the tasks that it awaits."""
    if isinstance(worker, HostThread):
        return _stack_of_thread(worker)
    frames: list[FrameType] = []
    task: Any = worker
    for _ in range(MAX_TASKS):
        frames += _awaiting(task.get_coro())
        if not frames or (task := _awaited_task(task, frames[-1])) is None:
            break
    return _stack(frames)


def stack_of_error(error: BaseException) -> Stack:
    """Return the stack at which a ``TimeoutError`` has ended a wait. asyncio raises it after a cancellation."""
    cause = error.__cause__.__traceback__ if isinstance(error.__cause__, asyncio.CancelledError) else None
    outer, inner = list(traceback.walk_tb(error.__traceback__)), list(traceback.walk_tb(cause))
    shared = next((index for index, (frame, _) in enumerate(outer) if inner and frame is inner[0][0]), len(outer))
    return _located(outer[:shared] + inner)


def _stack_of_thread(thread: HostThread) -> Stack:
    with outside_hosts():
        return () if thread.real_ident is None or thread.finished else _stack(frames_of(thread.real_ident)[::-1])


def _stack(frames: Iterable[FrameType]) -> Stack:
    return _located((frame, frame.f_lineno) for frame in frames)


def _located(lines: Iterable[tuple[FrameType, int | None]]) -> Stack:
    frames = (Frame(frame.f_code.co_filename, line or 0, frame.f_code.co_name) for frame, line in lines)
    return tuple(outside_distlab(frames))


def _awaiting(awaitable: object) -> Iterator[FrameType]:
    """Yield the frames of a suspended coroutine and of those that it awaits. ``Task.get_stack`` has only the first."""
    links = {
        "coroutine": ("cr_frame", "cr_await"),
        "generator": ("gi_frame", "gi_yieldfrom"),
        "async_generator": ("ag_frame", "ag_await"),
    }
    while True:
        if type(awaitable).__name__ in ("coroutine_wrapper", "async_generator_asend", "async_generator_athrow"):
            awaitable = gc.get_referents(awaitable)[0]  # these have no attribute for what they wrap
        names = links.get(type(awaitable).__name__)
        if names is None or (frame := getattr(awaitable, names[0], None)) is None:
            return
        yield frame
        awaitable = getattr(awaitable, names[1])


def _awaited_task(task: Any, frame: FrameType) -> Any:
    """Return a task that another awaits: directly, or by ``gather``, ``wait_for``, ``wait`` or a ``TaskGroup``."""
    names = frame.f_locals if frame.f_globals.get("__name__") in ("asyncio.tasks", "asyncio.taskgroups") else {}
    futures = [task._fut_waiter, *getattr(task._fut_waiter, "_children", ()), names.get("fut"), *names.get("fs", ())]
    futures += getattr(names.get("self"), "_tasks", ())
    return next((future for future in futures if isinstance(future, asyncio.Task) and not future.done()), None)
