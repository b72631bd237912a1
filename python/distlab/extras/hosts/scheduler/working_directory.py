"""The working directory of an incarnation. A process has only one, so it is changed for each turn, and restored."""

from __future__ import annotations

import os
from contextlib import suppress

from .current import outside_hosts

__all__ = ["WorkingDirectory"]


class WorkingDirectory:
    """The working directory of an incarnation. As a context manager, it applies during a block."""

    __slots__ = ("_outer", "path")

    def __init__(self, path: str | None) -> None:
        self.path = path  # None while it is the caller's
        self._outer: str | None = None  # the directory of the process, while the incarnation's has its place

    def change(self, path: str | int) -> None:
        """Change the directory of the running incarnation."""
        with outside_hosts():
            outer = self._outer or os.getcwd()
            os.chdir(path)
            self._outer, self.path = outer, os.getcwd()

    def __enter__(self) -> None:
        if self.path is not None and self._outer is None:
            with outside_hosts(), suppress(OSError):  # the program may have deleted it
                self._outer = os.getcwd()
                os.chdir(self.path)

    def __exit__(self, *exception: object) -> None:
        if (outer := self._outer) is not None:
            self._outer = None
            with outside_hosts():
                os.chdir(outer)
