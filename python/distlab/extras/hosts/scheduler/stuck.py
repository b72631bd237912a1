"""Stops a host that never returns control to the simulator, and reports where it was.

The watchdog thread calls :func:`watch` while a turn runs. A turn that ends in time is not affected.
"""

from __future__ import annotations

import ctypes
import signal
import sys
import threading
import time
import traceback
from asyncio.events import _get_running_loop, _set_running_loop
from dataclasses import dataclass, field
from pathlib import Path
from types import FrameType
from typing import Any

from ...._usercode import watchdog
from ....errors import LivelockError
from .current import Killed, running
from .incarnation import Incarnation
from .threads import raise_in_thread

__all__ = ["install"]

IMPORT_FACTOR = 20
"""Importing modules may take this many times the limit."""

TRACED_FACTOR = 4
"""A thread may take this many times the limit under the variation ``thread_switches``, which slows its calls."""

_SHOWN_FRAMES = 12
_OWN_FOLDER = str(Path(__file__).parents[1])
_outer_traces: dict[Incarnation, Any] = {}  # the trace functions that _KilledAgain has replaced


@dataclass
class _Turn:
    """The time that a turn has used, as far as the watchdog has seen."""

    cpu_seconds: float = 0.0
    real_seconds: float = 0.0
    readings: dict[int, float] = field(default_factory=dict)  # the last CPU time of each real thread
    attempts: int = 0  # to interrupt the host's own loop


def install() -> None:
    """Make the watchdog treat the turns of hosts as this module does."""
    watchdog.WATCHERS[Incarnation] = watchdog.Watcher(_Turn, watch, explain)


def watch(incarnation: Incarnation, cluster_thread: int, turn: _Turn) -> None:
    """Halt an incarnation whose turn has exceeded its limit, and interrupt its own loop until the turn ends."""
    active = incarnation.threading.active
    if incarnation.halted is not None:
        if active is None:  # otherwise the scheduler interrupts the thread that it waits for
            _interrupt(incarnation, cluster_thread, turn)
        return
    thread = cluster_thread if active is None else active.real_ident
    if thread is None or (limit := incarnation.host.site.time_limit) is None:
        return
    reading = watchdog.cpu_seconds(thread, None if active is None else active.real_native_id)
    used, turn.readings[thread] = max(reading - turn.readings.get(thread, reading), 0), reading
    files = watchdog.frame_attributes(thread, "f_code.co_filename")
    if not files or watchdog.is_debugged(thread):
        return
    is_importing = any("importlib._bootstrap" in file for file in files)
    weight = 1 / IMPORT_FACTOR if is_importing else 1
    is_traced = active is not None and incarnation.variations.thread_switches is not None
    turn.cpu_seconds += used * weight / (TRACED_FACTOR if is_traced else 1)
    turn.real_seconds += watchdog.POLL_SECONDS * weight
    if turn.cpu_seconds > limit or turn.real_seconds > watchdog.BLOCKING_FACTOR * max(limit, 0.25):
        name = "its event loop" if active is None else f"thread {getattr(active.public, 'name', 'MainThread')!r}"
        if frames := watchdog.frames_of(thread):
            incarnation.halt(_report(incarnation, name, frames, turn, limit))


def _report(incarnation: Incarnation, where: str, frames: list[FrameType], turn: _Turn, limit: float) -> LivelockError:
    stack = list(traceback.StackSummary.extract((frame, frame.f_lineno) for frame in reversed(frames)))
    own = [index for index, it in enumerate(stack) if it.filename.startswith(_OWN_FOLDER)]
    stack = [it for it in stack[own[0] if own else 0 :] if not it.filename.startswith(_OWN_FOLDER)] or stack
    if turn.cpu_seconds > turn.real_seconds / 50:
        what = f"ran for more than {limit:g} s of real time without waiting for anything that is simulated"
        cause = "No packet arrives and no other code of the host runs until it waits"
    else:
        what = f"was blocked for {turn.real_seconds:.3g} s of real time by something that is not simulated"
        cause = "That may be a lock, queue or descriptor in C code, or a lock's method that was bound outside of hosts"
    detail = (
        f"host {incarnation.host.name!r} is stuck: {where} {what}. {cause}. If it only needs longer, pass a larger "
        "handler_time_limit to Hosts, or None. It was stopped here (most recent call last):\n"
        + "".join(traceback.format_list(stack[-_SHOWN_FRAMES:])).rstrip()
    )
    error = LivelockError(incarnation.host.name, where, detail, stack[-1].lineno)
    error._is_from_watchdog = True
    return error


def explain(incarnation: Incarnation, error: BaseException) -> BaseException:
    """Return the exception to report for one that has ended a turn. The simulator then crashes the host."""
    if running.incarnation is incarnation:  # the exception has hit the code that leaves the host
        running.incarnation = None
    if _get_running_loop() is incarnation.loop:
        _set_running_loop(None)
    if incarnation in _outer_traces:
        sys.settrace(_outer_traces.pop(incarnation))
    incarnation.threading.give_back()
    if isinstance(error, KeyboardInterrupt):
        incarnation.halt(error)
    if isinstance(incarnation.halted, KeyboardInterrupt):
        incarnation.halted.add_note(
            f"host {incarnation.host.name!r} was interrupted in the middle of its code, and has crashed"
        )
        incarnation.host.report(incarnation.halted)
    return incarnation.halted or error


class _Interruption:
    """Raises ``Killed`` when its truth is tested, if a halted incarnation is running. A C function can do that test."""

    def __bool__(self) -> bool:
        if running.incarnation is not None and running.incarnation.halted is not None:
            raise Killed
        return False


_INTERRUPTION = _Interruption()


class _KilledAgain(Killed):
    """For a program that catches ``Killed`` and goes on: a trace function raises it again in the ``except`` clause."""

    def __init__(self) -> None:
        if (incarnation := running.incarnation) is None or incarnation.halted is None:
            return
        _outer_traces.setdefault(incarnation, sys.gettrace())
        for frame, _ in traceback.walk_stack(sys._getframe(1)):
            if frame.f_code is Incarnation.turn.__code__:
                break
            if not frame.f_code.co_filename.startswith(_OWN_FOLDER):
                frame.f_trace = _raise_in_next_line
        sys.settrace(lambda *_: None)


def _raise_in_next_line(frame: FrameType, event: str, argument: object) -> Any:
    if event == "line":
        raise Killed
    return _raise_in_next_line


def _interrupt(incarnation: Incarnation, thread: int, turn: _Turn) -> None:
    turn.attempts += 1
    if turn.attempts % 4 != 0:
        raise_in_thread(thread, Killed if turn.attempts < 5 else _KilledAgain)
    elif thread == threading.main_thread().ident and hasattr(signal, "SIGURG"):
        _interrupt_lock(thread)
    if turn.attempts == 30:
        print(f"distlab cannot interrupt a host: {incarnation.halted}", file=sys.stderr, flush=True)


def _interrupt_lock(main_thread: int) -> None:
    """End the main thread's wait for a real lock. A signal makes it run the interpreter's pending calls."""
    pointer, api = ctypes.c_void_p, ctypes.pythonapi
    get_handler = ctypes.PYFUNCTYPE(pointer, ctypes.c_int)(("PyOS_getsig", api))
    set_handler = ctypes.PYFUNCTYPE(pointer, ctypes.c_int, pointer)(("PyOS_setsig", api))
    if get_handler(signal.SIGURG) is not None:
        return  # the signal is in use
    add_call = ctypes.PYFUNCTYPE(ctypes.c_int, pointer, pointer)(("Py_AddPendingCall", api))
    add_call(ctypes.cast(api.PyObject_IsTrue, pointer), id(_INTERRUPTION))
    set_handler(signal.SIGURG, ctypes.cast(api.Py_IsInitialized, pointer))  # any C function without effects will do
    try:
        signal.pthread_kill(main_thread, signal.SIGURG)
        time.sleep(0.05)
    finally:
        set_handler(signal.SIGURG, None)
