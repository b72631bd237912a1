"""Holds the tasks and asynchronous generators of a loop, so that their fate does not depend on the collector."""

from __future__ import annotations

import asyncio
import sys
import weakref
from collections.abc import AsyncGenerator, Callable, Iterator
from typing import Any

from .current import Killed

__all__ = [
    "GeneratorList",
    "TaskList",
    "is_failed_assertion",
    "report_assertion",
    "swap_current_task",
    "watch_assertions",
]

_LEAST_LIMIT = 64  # the length up to which a list is not searched for finished entries

_swap_task: Any = sys.modules["_asyncio"]._swap_current_task if sys.version_info >= (3, 14) else None

_Generator = AsyncGenerator[Any, Any]


def swap_current_task(loop: Any, task: asyncio.Task[Any] | None) -> asyncio.Task[Any] | None:
    """Set the current task of the running loop and return the previous one, where that is needed to run another loop.

    From Python 3.14 on, the current task belongs to the thread. Before, each loop has its own, and nothing is done.
    """
    return None if _swap_task is None else _swap_task(loop, task)


def is_failed_assertion(error: BaseException | None) -> bool:
    """Return whether an exception is an ``AssertionError``, or a group with one."""
    if isinstance(error, BaseExceptionGroup):
        return any(map(is_failed_assertion, error.exceptions))
    return isinstance(error, AssertionError)


def watch_assertions(future: asyncio.Future[Any]) -> None:
    """Fail the run if a task of a host, or a future that stands for one, ends with an assertion that nothing awaits."""
    future.add_done_callback(report_assertion)


def report_assertion(future: Any) -> None:
    """Handle the end of a watched future."""
    if future._log_traceback and is_failed_assertion(future._exception):
        future.get_loop().incarnation.report_unless_retrieved(future._exception, lambda: future._log_traceback)


class TaskList:
    """A loop's tasks in the order of their creation. A task is held until it is done and its exception is retrieved.

    The list also holds the futures that stand for tasks or threads: those of ``gather`` and ``run_in_executor``.
    """

    def __init__(self) -> None:
        self._entries: list[tuple[asyncio.Future[Any], bool]] = []  # each future, and whether it is a task
        self._limit = _LEAST_LIMIT

    def add(self, future: asyncio.Future[Any], *, is_task: bool = True) -> None:
        """Hold a task, or another future."""
        if len(self._entries) >= self._limit:
            self.release_finished()
        self._entries.append((future, is_task))

    def remove(self, future: asyncio.Future[Any]) -> None:
        """Release a task that could not be initialized."""
        self._entries = [it for it in self._entries if it[0] is not future]

    def release_finished(self) -> int:
        """Release the finished entries without a pending exception, and return how many remain."""
        self._entries = [it for it in self._entries if not it[0].done() or it[0]._log_traceback]
        self._limit = 2 * len(self._entries) + _LEAST_LIMIT
        return len(self._entries)

    def unretrieved(self) -> list[BaseException]:
        """Return the exceptions that no code has retrieved, except interrupts and exits."""
        errors = (it._exception for it, _ in self._entries if it._log_traceback)
        return [it for it in errors if it is not None and not isinstance(it, KeyboardInterrupt | SystemExit | Killed)]

    def __iter__(self) -> Iterator[asyncio.Task[Any]]:
        return iter([it for it, is_task in self._entries if is_task])  # type: ignore[misc]


class GeneratorList:
    """A loop's unfinished asynchronous generators in the order of their start. It replaces asyncio's ``WeakSet``."""

    def __init__(self) -> None:
        self._references: dict[int, Callable[[], _Generator | None]] = {}  # by the generator's id
        self._limit = _LEAST_LIMIT

    def add(self, generator: _Generator) -> None:
        """Refer weakly to a generator that has started."""
        if len(self._references) >= self._limit:
            self._references = {key: it for key, it in self._references.items() if it() is not None}
            self._limit = 2 * len(self._references) + _LEAST_LIMIT
        key = id(generator)
        self._references.pop(key, None)  # a freed generator may have had the same address
        self._references[key] = weakref.ref(generator)

    def keep(self, generator: _Generator) -> None:
        """Hold a generator that the collector has found, as if the collector had not run."""
        self._references[id(generator)] = lambda: generator

    def discard(self, generator: _Generator) -> None:
        """Forget a generator."""
        self._references.pop(id(generator), None)

    def clear(self) -> None:
        """Forget all generators."""
        self._references.clear()

    def __iter__(self) -> Iterator[_Generator]:
        generators = [it() for it in list(self._references.values())]
        return (it for it in generators if it is not None and getattr(it, "ag_frame", it) is not None)

    def __len__(self) -> int:
        return sum(1 for _ in self)
