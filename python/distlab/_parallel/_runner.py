"""The loop over the seeds of an experiment: their order, progress, the time limit and Ctrl+C."""

from __future__ import annotations

import math
import sys
import time
from collections.abc import Callable, Generator, Iterable
from contextlib import ExitStack, closing
from typing import Any, Self

import numpy as np

from .. import units
from .._support._platform import cannot_run
from .._support._room import collected
from ..errors import ParameterError, ParameterTypeError
from ..errors._warn import issue
from ._batches import LOCAL, Batches, Done, Work
from ._progress import progress_bar

HERE = object()
"""In place of an executor: the calling thread makes the runs, and begins none before its result is requested."""

UNLIMITED = min(2**40, sys.maxsize)
"""The number of runs of an experiment that only its time limit ends."""

FIRST_BATCH = 256
"""The size of the first batch on the calling thread. Such a batch is one call of native code."""


def seed_list(seeds: Iterable[int] | int) -> list[int]:
    """Validate the argument ``seeds``. A number ``n`` means the seeds from 0 to ``n - 1``."""
    allowed = "distinct integers from 0 to 2**64 - 1, or the number of seeds"
    if isinstance(seeds, int | np.integer) and not isinstance(seeds, bool):
        return collected(range(units.count(int(seeds), "seeds")), "seeds")
    if isinstance(seeds, str) or not isinstance(seeds, Iterable):
        raise ParameterTypeError("seeds", seeds, allowed)
    found = [
        int(it) if isinstance(it, int | np.integer) and not isinstance(it, bool) else -1
        for it in collected(seeds, "seeds")
    ]
    if not found or len(set(found)) != len(found) or not all(0 <= it < 2**64 for it in found):
        raise ParameterError("seeds", seeds, allowed)
    return found


class Runner:
    """Makes the runs of a range of seeds; a sweep uses the numbers of its rows as seeds.

    No run outlives the ``with`` block. Ctrl+C ends the block without an exception, so that the caller can report the
    result so far. ``resumed`` is the number of earlier runs that the progress bar includes.
    """

    def __init__(self, seeds: range, *, progress: bool = False, seconds: float = math.inf, resumed: int = 0) -> None:
        self.remaining = seeds  # the seeds whose results `in_order` has not yet yielded
        self.early: dict[int, Done] = {}  # the batches that wait for earlier ones, by their first seed
        self.deadline = time.monotonic() + seconds
        self.stopped: str | None = None  # "time_limit" or "interrupted"
        self.interrupt: KeyboardInterrupt | None = None
        self._bar = progress_bar(progress, None if len(seeds) == UNLIMITED else resumed + len(seeds), "run", resumed)
        self._cleanup = ExitStack()

    def __enter__(self) -> Self:
        self._advance = self._cleanup.enter_context(self._bar)
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> bool:
        try:
            self._cleanup.close()
        except KeyboardInterrupt as interrupt:  # it ends the wait for cancelled runs, and must not cost the result
            error = error or interrupt
        if isinstance(error, KeyboardInterrupt):
            self.stopped, self.interrupt = "interrupted", error
        return self.interrupt is not None

    def raise_if_interrupted(self) -> None:
        """Raise the exception of Ctrl+C, for a caller that has no partial result."""
        if self.interrupt is not None:
            raise self.interrupt

    def in_order(self, work: Work, executor: Any = None) -> Generator[Done, None, None]:
        """Yield the remaining batches in the order of their seeds, so that no result depends on the workers.

        Closing the generator cancels the later runs. Another call then makes them, perhaps on another executor.
        """
        return self._cleanup.enter_context(closing(self._in_order(work, executor)))

    def _in_order(self, work: Work, executor: Any) -> Generator[Done, None, None]:
        self.early = {}
        with self._batches(work, executor) as batches:
            for completed in batches.until_lost() if executor is not None and isinstance(batches, Batches) else batches:
                self.early.update((done.runs.start, done) for done in completed)
                while done := self.early.pop(self.remaining.start, None):
                    self.remaining = self.remaining[len(done.runs) :]
                    self._advance(len(done.runs))
                    issue(*done.warnings)
                    yield done
                    if self.remaining and time.monotonic() > self.deadline:
                        self.stopped, self.remaining = "time_limit", range(0)
                        return

    def put_back(self, runs: range) -> None:
        """Discard the batch that was yielded last, so that the next call of :meth:`in_order` begins with its runs."""
        self.remaining = range(runs.start, self.remaining.stop)
        self._advance(-len(runs))

    def as_completed(self, work: Work, executor: Any, deliver: Callable[[list[Done]], object]) -> None:
        """Pass all batches to ``deliver`` as they complete, even after an exception; then some may arrive twice.

        It raises ``BrokenExecutor`` if the executor ends early, for whatever reason.
        """
        with self._batches(work, executor) as batches:
            try:
                for completed in batches.until_lost() if isinstance(batches, Batches) else batches:
                    deliver(completed)
                    issue(*(notice for done in completed for notice in done.warnings))
                    self._advance(sum(len(done.runs) for done in completed))
            except BaseException:
                if isinstance(batches, Batches):
                    deliver(batches.unread())
                raise

    def _batches(self, work: Work, executor: Any) -> Batches | closing[Generator[list[Done], None, None]]:
        if executor is HERE or not self.remaining or cannot_run(executor):
            # In place of workers, batches grow from one run, so that progress and checkpoints keep up with slow runs.
            return closing(_on_this_thread(work, self.remaining, FIRST_BATCH if executor is HERE else 1))
        return Batches(work, self.remaining, executor, self.deadline - time.monotonic())


def _on_this_thread(work: Work, seeds: range, first_size: int) -> Generator[list[Done], None, None]:
    size = first_size if work.is_batched else 1
    while seeds:
        began = time.perf_counter()
        count, result = work.execute(work.shared, work.part(seeds[:size]), lambda: False)
        if work.is_batched and count == size and time.perf_counter() - began < LOCAL.seconds:
            size *= 2
        yield [Done(seeds[:count], work.received(seeds[:count], result))]
        seeds = seeds[count:]
