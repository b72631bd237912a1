"""Tasks and futures that hash by a number of their host, so that sets of them have the same order in every run."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from typing import Any

__all__ = ["Future", "Task", "TaskList"]


def _hash_by_serial(self: Any) -> int:
    if self._serial is None:
        self._serial = next(self._loop.life.serials)
    return self._serial  # type: ignore[no-any-return]


class Future(asyncio.Future[Any]):
    """A future of a host."""

    _serial = None
    __hash__ = _hash_by_serial


class Task(asyncio.Task[Any]):
    """A task of a host."""

    _serial = None
    __hash__ = _hash_by_serial


class TaskList:
    """Holds a loop's tasks, so that the collector never finalizes one, until they are done and their errors known."""

    def __init__(self) -> None:
        self._tasks: list[asyncio.Task[Any]] = []
        self._limit = 64

    def add(self, task: asyncio.Task[Any]) -> None:
        """Hold a task."""
        self._tasks.append(task)
        if len(self._tasks) > self._limit:
            self._tasks = [it for it in self._tasks if not it.done() or it._log_traceback]
            self._limit = 2 * len(self._tasks) + 64

    def unretrieved(self) -> list[BaseException]:
        """Return the exceptions of finished tasks that no code has asked for."""
        return [it._exception for it in self._tasks if it.done() and it._log_traceback and it._exception is not None]

    def __iter__(self) -> Iterator[asyncio.Task[Any]]:
        return iter(list(self._tasks))
