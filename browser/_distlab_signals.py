"""The Python side of Stop and of the stack guard in ``web/runtime.js``, which imports this at the start."""

import asyncio
import signal
import time
import traceback
import weakref
from functools import wraps
from types import FrameType

from pyodide_js import checkInterrupt

SLEEP_SECONDS = 0.1
"""The longest sleep between two checks for signals."""

RECURSION_FRAMES = 300
"""More frames of Python than any program has without recursion."""

_earlier_tasks: weakref.WeakSet[asyncio.Task[object]] = weakref.WeakSet()
_sleep = time.sleep


def note_tasks() -> None:
    """Remember the tasks that exist before an execution begins."""
    _earlier_tasks.update(asyncio.all_tasks())


def cancel_new_tasks() -> bool:
    """Cancel the waiting tasks of this execution, which no signal reaches. Return whether it has any."""
    waiting = [task for task in asyncio.all_tasks() if task not in _earlier_tasks and not task.get_coro().cr_running]
    for task in waiting:
        task.cancel()
    return bool(waiting)


@wraps(_sleep)
def sleep(seconds: float) -> None:
    end = time.monotonic() + seconds
    try:
        _sleep(min(seconds, SLEEP_SECONDS))
        while checkInterrupt() or (rest := end - time.monotonic()) > 0:
            _sleep(min(rest, SLEEP_SECONDS))
    except asyncio.CancelledError:  # where a browser can suspend WebAssembly, Pyodide sleeps in a task
        raise KeyboardInterrupt from None


def _interrupt(number: int, frame: FrameType | None) -> None:
    """Raise KeyboardInterrupt, or cancel the execution's tasks if only the event loop is running.

    An exception in the event loop would lose the callback that resumes a task, so the cell would never end.
    """
    modules = (caller.f_globals.get("__name__", "") for caller, _ in traceback.walk_stack(frame))
    if not (all(module.startswith(("asyncio.", "pyodide.webloop")) for module in modules) and cancel_new_tasks()):
        raise KeyboardInterrupt


def _overflow(number: int, frame: FrameType | None) -> None:
    """Raise if the stack is full. SIGUSR1 says only that it is large, which must then be due to recursion."""
    if number == signal.SIGUSR2 or sum(1 for _ in traceback.walk_stack(frame)) > RECURSION_FRAMES:
        raise RecursionError("maximum recursion depth exceeded: the browser's stack is full")


time.sleep = sleep
signal.signal(signal.SIGINT, _interrupt)
signal.signal(signal.SIGUSR1, _overflow)
signal.signal(signal.SIGUSR2, _overflow)
