"""The state that a real process has to itself: arguments, environment, streams and the working directory.

The interpreter has one of each, so an incarnation's take their place for each of its turns. A lock lets only one host
of the whole process have a turn at a time, also if clusters run in several threads.
"""

from __future__ import annotations

import os
import sys
from _thread import RLock
from collections.abc import Iterator, MutableMapping
from contextlib import contextmanager
from typing import Any

from .current import running
from .output import CALLER, STDERR, STDOUT
from .working_directory import WorkingDirectory

__all__ = ["Process", "between_turns"]

_LOCK_SECONDS = 30
"""The real time for which code outside of hosts waits for the end of a turn in another thread."""

_SYS = vars(sys)  # faster than the module's attributes

_lock = RLock()
_acquire, _release = _lock.acquire, _lock.release  # bound outside of hosts, so they stay real


def _after_fork() -> None:
    if _acquire(False):
        _release()
    else:
        _lock._at_fork_reinit()  # type: ignore[attr-defined]


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)


def _is_in_turn() -> bool:
    """Return whether this thread may be part of the turn that holds the lock, and so must not wait for it."""
    return running.thread is not None or running.importer is not None or running.collecting


@contextmanager
def between_turns(*, restores: bool = False) -> Iterator[None]:
    """Run a block while no other thread runs a host. ``restores`` undoes its changes of arguments and streams."""
    is_locked = _acquire(True, 0 if _is_in_turn() else _LOCK_SECONDS)
    outer = sys.argv, sys.stdout, sys.stderr
    try:
        yield
    finally:
        if is_locked:
            if restores:
                sys.argv, sys.stdout, sys.stderr = outer
            _release()


class Process:
    """The state of a program that is a function. It starts as a copy of the caller's."""

    loggers: dict[tuple[object, str], Any] | None = None
    """The attributes of loggers that the program has to itself, or None if it shares them with the caller."""

    tick_ns = 0
    """The least difference between two readings of a clock."""

    def __init__(self, directory: str | None) -> None:
        self.working_directory = WorkingDirectory(directory)
        self.last_reading_ns = -self.tick_ns
        self.starts_on_disk = directory is not None
        self.environment: MutableMapping[Any, Any] | None = None  # the data of os.environ, once it has its own
        self.default_timeout: tuple[float | None] | None = None  # of sockets, once it differs from the caller's
        self.remains: list[object] = []  # the state of the scripts that have exited
        self._own: tuple[Any, Any, list[str]] | None = None  # stdout, stderr and argv, between turns
        self._outer: tuple[Any, ...] | None = None  # the caller's, during a turn
        self._is_locked = False

    def enter(self) -> None:
        """Put this state in place of the caller's."""
        self._is_locked = _acquire(False) or (not _is_in_turn() and _acquire())
        names = _SYS
        self._outer = outer = sys.stdout, sys.stderr, sys.argv
        if CALLER[0] is None:
            CALLER[0] = outer
        names["stdout"], names["stderr"], names["argv"] = self._own or (STDOUT, STDERR, list(sys.argv))
        if self.working_directory.path is not None:
            self.working_directory.__enter__()

    def leave(self) -> None:
        """Restore the caller's state, as far as :meth:`enter` has replaced it."""
        try:
            if (outer := self._outer) is not None:
                names, self._outer = _SYS, None
                self._own = sys.stdout, sys.stderr, sys.argv
                names["stdout"], names["stderr"], names["argv"] = outer
                if CALLER[0] is outer:
                    CALLER[0] = None
            if self.working_directory.path is not None:
                self.working_directory.__exit__()
        finally:
            if self._is_locked:
                self._is_locked = False
                _release()

    @contextmanager
    def suspended(self) -> Iterator[None]:
        """Let a block find modules where the caller does, whose ``sys.path`` may name its working directory."""
        if not self.starts_on_disk or self._outer is None:
            yield
            return
        try:
            self.working_directory.__exit__()
            yield
        finally:
            self.working_directory.__enter__()

    def release(self) -> None:
        """Drop the references to objects of the program, whose incarnation has ended."""
        self._own, self.remains = None, []
