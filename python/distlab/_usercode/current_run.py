"""The call that is running a cluster, for users' code that is watched from its beginning to its end."""

from __future__ import annotations

from collections.abc import Callable
from contextvars import ContextVar

_current: ContextVar[Run | None] = ContextVar("run", default=None)


def current_run() -> Run | None:
    """Return the innermost call that is running a cluster in this thread."""
    return _current.get()


class Run:
    """One call that runs a cluster, as a context manager."""

    def __init__(self, cluster: object) -> None:
        self.cluster = cluster
        self.at_end: dict[object, Callable[[], None]] = {}  # by watcher

    def __enter__(self) -> Run:
        self._token = _current.set(self)
        return self

    def __exit__(self, *_: object) -> None:
        _current.reset(self._token)
        for finish in self.at_end.values():
            finish()
