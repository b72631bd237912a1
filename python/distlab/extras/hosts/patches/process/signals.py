"""Replaces the handlers, timers and masks of the module ``signal``. A host's handlers are kept, and never called.

A real signal may arrive while the main thread runs a host. The handlers of the outside are therefore wrapped, so that
they run outside of that host.
"""

from __future__ import annotations

import _signal  # type: ignore[import-not-found]
import contextlib
import errno
import math
import operator
import os
import signal
from collections.abc import Callable, Iterable
from types import FrameType
from typing import Any

from ...interpreter import WINDOWS
from ...scheduler.current import running
from ...scheduler.descriptors import os_error
from ...scheduler.incarnation import Incarnation
from ...scheduler.threads import wait_until
from ..tools.redirect import redirect_attribute, redirect_builtin

_UNCATCHABLE = {getattr(signal, name) for name in ("SIGKILL", "SIGSTOP") if hasattr(signal, name)}


def install() -> None:
    """Install the patch."""
    _wrap_outside_handlers()
    redirect_attribute(_signal, "signal", _set_handler, during_imports=True)  # signal.signal looks it up for each call
    redirect_attribute(_signal, "getsignal", _get_handler, during_imports=True)
    simulated: dict[str, Callable[..., Any]] = {
        "alarm": _alarm,
        "getitimer": _get_timer,
        "pause": lambda incarnation: wait_until(bool, [], None, "signal.pause"),
        "pthread_sigmask": _set_mask,
        "set_wakeup_fd": _set_wakeup_descriptor,
        "setitimer": _set_timer,
        "siginterrupt": _set_interrupt,
        "sigtimedwait": _wait_with_timeout,
        "sigwait": lambda incarnation, numbers: wait_until(bool, [], None, "signal.sigwait"),
        "sigwaitinfo": lambda incarnation, numbers: wait_until(bool, [], None, "signal.sigwaitinfo"),
    }
    for name, function in simulated.items():
        if hasattr(_signal, name):
            redirect_builtin(getattr(_signal, name), function, during_imports=True)


# -- outside of hosts ---------------------------------------------------------------------------------


class _OutsideHandler:
    """Calls a signal handler outside of the host that the signal has interrupted."""

    def __init__(self, handler: Callable[..., object]) -> None:
        self.handler, self._state = handler, running

    def __call__(self, number: int, frame: FrameType | None) -> None:
        state = self._state
        incarnation, importer = state.incarnation, state.importer
        try:
            state.incarnation = state.importer = None
            self.handler(number, frame)
        finally:
            state.incarnation, state.importer = incarnation, importer


def _wrap_outside_handlers() -> None:
    real_set, real_get = _signal.signal, _signal.getsignal

    def wrap(handler: Any) -> Any:
        return _OutsideHandler(handler) if callable(handler) and handler is not signal.default_int_handler else handler

    def unwrap(handler: Any) -> Any:
        return handler.handler if type(handler) is _OutsideHandler else handler

    _signal.signal = lambda number, handler, /: unwrap(real_set(number, wrap(handler)))
    _signal.getsignal = lambda number, /: unwrap(real_get(number))
    for number in signal.valid_signals():
        if (wrapped := wrap(real_get(number))) is not real_get(number):
            with contextlib.suppress(ValueError):  # only the main thread may set a handler
                real_set(number, wrapped)


# -- on a host ----------------------------------------------------------------------------------------


def _checked(number: Any) -> int:
    if not 1 <= operator.index(number) < signal.NSIG:
        raise ValueError("signal number out of range")
    return operator.index(number)


def _swap(incarnation: Incarnation, key: tuple[str, int], value: Any, default: Any) -> Any:
    previous = incarnation.signals.get(key, default)
    incarnation.signals[key] = value
    return previous


def _get_handler(incarnation: Incarnation, number: int, /) -> Any:
    # Not default_int_handler for SIGINT: a host gets no Ctrl+C, so asyncio.run need not set a handler for it.
    return incarnation.signals.get(("handler", _checked(number)), _signal.SIG_DFL)


def _set_handler(incarnation: Incarnation, number: int, handler: Any, /) -> Any:
    if WINDOWS and operator.index(number) not in signal.valid_signals():
        raise ValueError("invalid signal value")
    key = ("handler", _checked(number))
    if not callable(handler) and handler not in (_signal.SIG_DFL, _signal.SIG_IGN):
        raise TypeError("signal handler must be signal.SIG_IGN, signal.SIG_DFL, or a callable object")
    if number in _UNCATCHABLE:
        raise os_error(errno.EINVAL)
    return _swap(incarnation, key, handler, _signal.SIG_DFL)


def _set_interrupt(incarnation: Incarnation, number: int, flag: bool, /) -> None:
    _checked(number)


def _set_wakeup_descriptor(incarnation: Incarnation, descriptor: int, /, *, warn_on_full_buffer: bool = True) -> Any:
    return _swap(incarnation, ("wakeup", 0), operator.index(descriptor), -1)


def _set_mask(incarnation: Incarnation, how: int, numbers: Iterable[int], /) -> set[int]:
    given, blocked = set(map(_checked, numbers)), incarnation.signals.get(("mask", 0), set())
    masks = {_signal.SIG_BLOCK: blocked | given, _signal.SIG_UNBLOCK: blocked - given, _signal.SIG_SETMASK: given}
    if how not in masks:
        raise os_error(errno.EINVAL)
    incarnation.signals["mask", 0] = masks[how] - _UNCATCHABLE
    return set(blocked)


def _wait_with_timeout(incarnation: Incarnation, numbers: Iterable[int], timeout: float, /) -> None:
    if timeout < 0:
        raise ValueError("timeout must be non-negative")
    wait_until(bool, [], timeout, "signal.sigtimedwait")


def _get_timer(incarnation: Incarnation, which: int, /) -> tuple[float, float]:
    """Return the seconds until a timer would fire, and its interval."""
    if operator.index(which) not in (signal.ITIMER_REAL, signal.ITIMER_VIRTUAL, signal.ITIMER_PROF):
        raise signal.ItimerError(errno.EINVAL, os.strerror(errno.EINVAL))
    due_ns, interval_ns = incarnation.signals.get(("timer", which), (0, 0))
    left_ns = due_ns - incarnation.now_ns
    if left_ns <= 0:
        left_ns = left_ns % interval_ns if interval_ns else 0
    return left_ns / 1e9, interval_ns / 1e9


def _set_timer(incarnation: Incarnation, which: int, seconds: float, interval: float = 0.0, /) -> tuple[float, float]:
    previous = _get_timer(incarnation, which)
    if seconds < 0 or interval < 0:
        raise signal.ItimerError(errno.EINVAL, os.strerror(errno.EINVAL))
    incarnation.signals["timer", which] = (
        (incarnation.now_ns + round(seconds * 1e9), round(interval * 1e9)) if seconds else (0, 0)
    )
    return previous


def _alarm(incarnation: Incarnation, seconds: int, /) -> int:
    return math.ceil(_set_timer(incarnation, signal.ITIMER_REAL, max(operator.index(seconds), 0))[0])
