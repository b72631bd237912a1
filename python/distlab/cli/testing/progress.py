"""Prints how far a long test has got."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from typing import Self

from ..terminal import show_error

_FIRST_SECONDS = 5.0
"""The real time before the first line. The interval then doubles, up to ``_MAX_SECONDS``."""

_MAX_SECONDS = 15.0


class Progress:
    """A block during which a thread prints the result of ``describe``, even if a node keeps time from passing.

    It prints whole lines to standard error, which suit log files, parallel tests and ``--log-stderr`` alike.
    """

    def __init__(self, label: str, describe: Callable[[], str]) -> None:
        self.describe = describe
        self._done = threading.Event()
        self._thread = threading.Thread(target=self._print, args=(label,), daemon=True)

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, *_error: object) -> None:
        self._done.set()
        self._thread.join()

    def _print(self, label: str) -> None:
        start, interval = time.monotonic(), _FIRST_SECONDS
        while not self._done.wait(interval):
            show_error(f"{label}, running for {time.monotonic() - start:.0f} s: {self.describe()}")
            interval = min(2 * interval, _MAX_SECONDS)
