"""The private modules of an incarnation: its part of ``sys.modules``, and the locks that guard their imports."""

from __future__ import annotations

import sys
from collections.abc import Iterable
from typing import Any

from .current import running
from .threads import HostThread, Waiters, wait_until, wake_all

__all__ = ["ImportLock", "PrivateModules"]

_bootstrap: Any = sys.modules["_frozen_importlib"]


class PrivateModules:
    """The copies of the private packages that one incarnation has imported."""

    def __init__(self, packages: Iterable[str]) -> None:
        self.packages = frozenset(packages)
        self.loaded: dict[str, Any] = {}
        self.locks: dict[str, ImportLock] = {}
        self.waiting: dict[HostThread | None, ImportLock] = {}  # None stands for the host's own loop

    def __contains__(self, name: object) -> bool:
        """Return whether ``name`` is that of a private package, of one of its modules, or one that runpy has set."""
        return isinstance(name, str) and (name.partition(".")[0] in self.packages or name in self.loaded)

    def lock(self, name: str) -> ImportLock:
        """Return the lock of a private module."""
        if name not in self.locks:
            self.locks[name] = ImportLock(name, self.waiting)
        return self.locks[name]


class ImportLock:
    """Makes a thread wait while another thread of its incarnation imports a module. It acts like importlib's lock."""

    def __init__(self, name: str, waiting: dict[HostThread | None, ImportLock]) -> None:
        self._name, self._waiting = name, waiting
        self._owner: HostThread | None = None
        self._depth = 0
        self._waiters: Waiters = {}

    def acquire(self) -> bool:
        """Take the lock. Raises importlib's error if threads would wait for each other in a cycle."""
        thread = running.thread
        while self._depth and self._owner is not thread:
            if self._leads_to(thread):
                raise _bootstrap._DeadlockError(f"deadlock detected while importing {self._name!r}")
            self._waiting[thread] = self
            try:
                wait_until(lambda: not self._depth, [self._waiters], None, f"a wait for the import of {self._name}")
            finally:
                del self._waiting[thread]
        self._owner = thread
        self._depth += 1
        return True

    def release(self) -> None:
        """Release the lock once."""
        self._depth -= 1
        if not self._depth:
            wake_all(self._waiters)

    def _leads_to(self, thread: HostThread | None) -> bool:
        """Return whether the owner waits, directly or through other threads, for a lock that ``thread`` holds."""
        lock: ImportLock | None = self
        while lock is not None and lock._depth:
            if lock._owner is thread:
                return True
            lock = self._waiting.get(lock._owner)
        return False
