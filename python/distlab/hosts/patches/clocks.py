"""Replaces the clocks of the module ``time``, and ``time.sleep``. ``process_time`` and ``thread_time`` stay real."""

from __future__ import annotations

import time

from ..clock import monotonic_seconds
from ..threads import sleep
from .redirect import redirect_builtin


def install() -> None:
    """Install the patch."""
    for function in (time.monotonic, time.perf_counter):
        redirect_builtin(function, lambda life: monotonic_seconds(life.read_clock()))
    redirect_builtin(time.time, lambda life: (life.read_clock() + life.wall_offset_ns) / 1e9)
    redirect_builtin(time.sleep, lambda life, seconds: sleep(seconds))
