"""A timer that interrupts the main thread, even while it sleeps or runs a cluster."""

from __future__ import annotations

import signal
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from types import FrameType


@contextmanager
def alarm(action: Callable[[], None], seconds: float, *, every_seconds: float) -> Iterator[None]:
    """Call ``action`` from a signal handler after ``seconds`` of real time, and then repeatedly, within the block."""
    if sys.platform == "win32":
        with _alarm_from_thread(action, seconds, every_seconds):
            yield
    else:
        handler = signal.signal(signal.SIGALRM, lambda *_: action())
        timer = signal.setitimer(signal.ITIMER_REAL, seconds, every_seconds)
        try:
            yield
        finally:
            signal.setitimer(signal.ITIMER_REAL, *timer)
            signal.signal(signal.SIGALRM, signal.SIG_DFL if handler is None else handler)


@contextmanager
def _alarm_from_thread(action: Callable[[], None], seconds: float, every_seconds: float) -> Iterator[None]:
    """Raise ``SIGINT`` from a thread. Windows has no ``SIGALRM``, and no other signal ends a sleep there."""
    ended, is_due = threading.Event(), False

    def send() -> None:
        nonlocal is_due
        delay = seconds
        while not ended.wait(delay):
            is_due, delay = True, every_seconds
            signal.raise_signal(signal.SIGINT)

    def receive(number: int, frame: FrameType | None) -> None:
        nonlocal is_due
        was_due, is_due = is_due, False
        if was_due and not ended.is_set():
            action()
        elif not was_due and callable(handler):  # a real Ctrl+C
            handler(number, frame)

    handler = signal.signal(signal.SIGINT, receive)
    sender = threading.Thread(target=send, name="distlab-alarm", daemon=True)
    sender.start()
    try:
        yield
    finally:
        ended.set()
        sender.join()
        signal.signal(signal.SIGINT, signal.SIG_DFL if handler is None else handler)
