"""Reports the progress of a long search on standard error."""

from __future__ import annotations

import shutil
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from threading import Event, Thread

TERMINAL_SECONDS = 1.0
LOG_SECONDS = 10.0


class Progress:
    """One line that is rewritten on a terminal, and otherwise an occasional new line."""

    def __init__(self, *, rewrites: bool = True) -> None:
        self._rewrites = rewrites and sys.stderr is not None and sys.stderr.isatty()
        self._is_shown = False
        self.postpone()

    def postpone(self) -> None:
        """Start a new interval without a report."""
        self._due = time.monotonic() + (TERMINAL_SECONDS if self._rewrites else LOG_SECONDS)

    def show(self, text: str) -> None:
        """Report a state, if a report is due."""
        if time.monotonic() >= self._due:
            self.postpone()
            self._is_shown = True
            width = shutil.get_terminal_size().columns - 1
            _write(f"\r{text[:width]}\x1b[K" if self._rewrites else f"distlab: {text}\n")

    def close(self) -> None:
        """Clear the terminal's line."""
        if self._rewrites and self._is_shown:
            _write("\r\x1b[K")


@contextmanager
def reporting(show: Callable[[str], object], text: str) -> Iterator[None]:
    """Report one state for as long as a block runs."""
    ended = Event()

    def report() -> None:
        while not ended.wait(TERMINAL_SECONDS):
            show(text)

    thread = Thread(target=report, daemon=True)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()


def _write(text: str) -> None:
    with suppress(OSError):
        print(text, end="", file=sys.stderr, flush=True)
