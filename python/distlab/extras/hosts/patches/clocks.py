"""Replaces the clocks of the module ``time``, its functions that default to the current time, and ``time.sleep``.

The clocks of CPU time, such as ``process_time`` and ``thread_time``, stay real.
"""

from __future__ import annotations

import math
import operator
import time
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from ..clock import BOOT_SECONDS, monotonic_seconds
from ..scheduler.current import refuse
from ..scheduler.threads import sleep
from .tools.redirect import redirect_builtin

if TYPE_CHECKING:
    from ..scheduler.incarnation import Incarnation

__all__ = ["install", "wall_ns"]

_LONGEST_SLEEP = 2**63 / 1e9  # seconds; CPython counts nanoseconds in 64 bits

# Linux has clocks that the module has no names for: 5 and 8 are kinds of CLOCK_REALTIME, 6 and 9 of CLOCK_MONOTONIC.
_IS_LINUX = hasattr(time, "CLOCK_BOOTTIME")
_WALL_CLOCKS = {getattr(time, it) for it in ("CLOCK_REALTIME", "CLOCK_TAI") if hasattr(time, it)}
_WALL_CLOCKS |= {5, 8} if _IS_LINUX else set()
_STEADY_NAMES = ("CLOCK_MONOTONIC", "CLOCK_BOOTTIME", "CLOCK_UPTIME", "CLOCK_HIGHRES")
_STEADY_CLOCKS = {it for name, it in vars(time).items() if name.startswith(_STEADY_NAMES)}
_STEADY_CLOCKS |= {6, 9} if _IS_LINUX else set()


def install() -> None:
    """Install the patch."""
    redirect_builtin(time.time, _wall)
    redirect_builtin(time.time_ns, wall_ns)
    redirect_builtin(time.monotonic, _steady)
    redirect_builtin(time.monotonic_ns, _steady_ns)
    redirect_builtin(time.perf_counter, _steady)
    redirect_builtin(time.perf_counter_ns, _steady_ns)
    redirect_builtin(time.sleep, _sleep)
    if hasattr(time, "clock_gettime"):
        _redirect_by_clock(time.clock_gettime, _wall, _steady)
        _redirect_by_clock(time.clock_gettime_ns, wall_ns, _steady_ns)
    for name in ("clock_settime", "clock_settime_ns"):
        if hasattr(time, name):
            redirect_builtin(getattr(time, name), lambda *_: refuse("setting the system's clock", "Use hosts.skew"))
    _redirect_calendar()


def wall_ns(incarnation: Incarnation) -> int:
    """Read the incarnation's wall clock, and return the Unix time in nanoseconds."""
    return incarnation.read_clock() + incarnation.wall_offset_ns


def _wall(incarnation: Incarnation) -> float:
    return (incarnation.read_clock() + incarnation.wall_offset_ns) / 1_000_000_000


def _steady(incarnation: Incarnation) -> float:
    return monotonic_seconds(incarnation.read_clock())


def _steady_ns(incarnation: Incarnation) -> int:
    return BOOT_SECONDS * 10**9 + incarnation.read_clock()


def _sleep(_: Incarnation, seconds: Any, /) -> None:
    if not isinstance(seconds, float):
        seconds = operator.index(seconds)
    elif math.isnan(seconds):
        raise ValueError("Invalid value NaN (not a number)")
    if abs(seconds) >= _LONGEST_SLEEP:
        raise OverflowError("timestamp out of range for platform time_t")
    if seconds < 0:
        raise ValueError("sleep length must be non-negative")
    sleep(seconds)


def _redirect_by_clock(
    function: object, wall: Callable[[Incarnation], float], steady: Callable[[Incarnation], float]
) -> None:
    def read(incarnation: Incarnation, clock: Any, /) -> Any:
        clock = operator.index(clock)
        return (
            wall(incarnation)
            if clock in _WALL_CLOCKS
            else steady(incarnation)
            if clock in _STEADY_CLOCKS
            else real(clock)
        )

    real = redirect_builtin(function, read)


def _redirect_calendar() -> None:
    def default_to_now(function: object) -> Callable[..., Any]:
        def convert(incarnation: Incarnation, seconds: Any = None, /) -> Any:
            return real(wall_ns(incarnation) // 10**9 if seconds is None else seconds)

        real = redirect_builtin(function, convert)
        return real

    def local_now(incarnation: Incarnation) -> tuple[Any]:
        return (localtime(wall_ns(incarnation) // 10**9),)

    default_to_now(time.gmtime)
    default_to_now(time.ctime)
    localtime = default_to_now(time.localtime)
    asctime = redirect_builtin(time.asctime, lambda incarnation, *when: asctime(*when or local_now(incarnation)))
    strftime = redirect_builtin(
        time.strftime, lambda incarnation, form, /, *when: strftime(form, *when or local_now(incarnation))
    )
