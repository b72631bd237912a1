"""Executes many runs on any executor, in batches, and identifies the runs that kill their worker process."""

from __future__ import annotations

import pickle
import queue
import time
import uuid
import warnings
from collections import deque
from collections.abc import Callable, Iterator
from concurrent.futures import BrokenExecutor, Executor, Future, InvalidStateError, ThreadPoolExecutor
from contextlib import suppress
from typing import Any, NamedTuple, Self

from .. import _hash_seed
from .._process import cores
from ..errors import ParameterError
from . import _executors
from ._payload import NotLoaded, has_cluster, loaded, payloads, unpickled
from ._workers import WorkerDied, Workers

MAX_BATCH = 4_096

OVERRUN = 5
"""A batch that has taken this many times its target duration returns, and its remaining runs are submitted again."""

POLL_SECONDS = 0.5
"""Interval between counts of the workers. It also bounds each wait, which Ctrl+C does not interrupt on some systems."""


class Pace(NamedTuple):
    """The target duration of a batch in seconds, and the number of batches in flight for each worker."""

    seconds: float
    depth: int


LOCAL = Pace(0.1, 2)
"""A batch is long compared with sending it to a process, and short compared with the whole experiment."""

ELASTIC = Pace(1.0, 8)
"""A Dask scheduler takes about 1,000 tasks per second, and ``adapt()`` adds workers only for a backlog above 5 s."""

Work = Callable[[Any, Any, Callable[[], bool]], tuple[int, Any]]
"""Executes a batch in a worker: ``work(shared, part, is_overdue)`` returns the number of runs made, and their result.

It makes the runs in order and at least one of them, and stops early when ``is_overdue()``.
"""


class Done(NamedTuple):
    """The positions of consecutive runs, and their result. It is a :class:`WorkerDied` if a run killed its worker."""

    runs: range
    result: Any


class OtherHashSeed(Exception):
    """A worker has run hosts, but its hash seed is not that of the process that started the experiment."""


class _Task:
    """A batch as an executor gets it. Dask looks for task keys inside lists and dicts, but not inside an object."""

    def __init__(self, work: Work, shared: Any, part: Any, limit_seconds: float) -> None:
        self.work, self.shared, self.part, self.limit_seconds = work, shared, part, limit_seconds
        self.token = uuid.uuid4().hex  # otherwise Dask answers a repeated batch from its cache, even with an error
        self.hash_key = _hash_seed.key()


def run_batch(task: _Task) -> tuple[int, Any, float]:
    """Execute a batch. Return the number of runs made, their result, and their duration in seconds."""
    is_pickled = isinstance(task.shared, bytes)
    shared, part = (loaded(task.shared), unpickled(task.part)) if is_pickled else (task.shared, task.part)
    began, uses = time.perf_counter(), _hash_seed.uses()
    count, result = task.work(shared, part, lambda: time.perf_counter() - began > task.limit_seconds)
    if _hash_seed.uses() != uses and _hash_seed.key() != task.hash_key:
        raise OtherHashSeed
    return count, result, time.perf_counter() - began


class Batches:
    """The runs of an experiment on an executor. Iteration yields lists of the batches that have completed.

    Parameters
    ----------
    work : callable
        The function that executes a batch. Workers import it.
    shared : object
        The user's code, which every batch needs.
    count : int
        The number of runs.
    part : callable
        Returns the data that a worker needs for the runs at a range of positions.
    executor : Executor or None
        None stands for worker processes, or for threads if they cannot get ``shared``.
    """

    def __init__(self, work: Work, shared: Any, count: int, part: Callable[[range], Any], executor: Any) -> None:
        self._work, self._shared, self._part = work, shared, part
        self._executor, self._is_default = executor, executor is None
        self._own: list[Executor] = []  # the executors that were started here
        self._waiting = deque([range(count)] if count else [])
        self._left = count  # the number of runs in `_waiting`
        self._singles: deque[range] = deque()  # runs of a batch whose worker died, to be submitted one by one
        self._suspects: deque[range] = deque()  # runs that were lost together with others, to be submitted alone
        self._alone: Future[Any] | None = None
        self._in_flight: dict[Future[Any], tuple[range, Any, Any]] = {}  # the runs, the executor and the payload
        self._ready: queue.SimpleQueue[Future[Any]] = queue.SimpleQueue()
        self._size, self._workers, self._counted_at = 1, 1, 0.0
        self._pace = ELASTIC if _executors.is_elastic(executor) else LOCAL
        self._payloads = payloads(shared, is_prepared=_executors.is_prepared(executor))
        is_local = isinstance(executor, ThreadPoolExecutor) or not count
        self._sent = shared if is_local else next(self._payloads, shared)
        if executor is None:
            # The node classes of a cluster may exist only in this process.
            is_portable = self._sent is not shared and not has_cluster(self._sent)
            self._sent = self._sent if is_portable else shared
            self._start((Workers if is_portable else ThreadPoolExecutor)(max(1, min(cores(), count))))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        for future in self._in_flight:
            future.cancel()
        for executor in self._own:
            executor.shutdown(wait=kind is None and not self._in_flight, cancel_futures=True)

    def __iter__(self) -> Iterator[list[Done]]:
        while self._waiting or self._singles or self._suspects or self._in_flight:
            self._fill()
            try:
                futures = [self._ready.get(timeout=POLL_SECONDS)]
            except queue.Empty:
                self._fail_forgotten()
                continue
            futures += [self._ready.get() for _ in range(self._ready.qsize())]
            if done := [it for it in map(self._settle, futures) if it is not None]:
                yield done
            for future in futures:
                del self._in_flight[future]  # only now, so that `unread` has them if the caller is interrupted

    def unread(self) -> list[Done]:
        """Return the batches that have completed but may not have been processed, after an exception."""
        return [
            Done(runs[: future.result()[0]], future.result()[1])
            for future, (runs, _, _) in self._in_flight.items()
            if future.done() and not future.cancelled() and future.exception() is None
        ]

    def _fail_forgotten(self) -> None:
        """Fail the tasks of a broken pool. Before Python 3.12, a submit while it breaks can leave some pending."""
        for future, (_, executor, _) in self._in_flight.items():
            if _executors.is_broken(executor):
                with suppress(InvalidStateError):
                    future.set_exception(BrokenExecutor("the pool is broken"))

    def _start(self, executor: Executor) -> None:
        self._own.append(executor)
        self._executor = executor

    def _fill(self) -> None:
        """Submit batches until all workers are busy. A run suspected of killing a worker is submitted alone."""
        if not self._in_flight or time.monotonic() - self._counted_at > POLL_SECONDS:
            self._workers, self._counted_at = _executors.worker_count(self._executor), time.monotonic()
        if self._suspects and not self._in_flight:
            self._alone = self._submit(self._suspects.popleft())
        if self._suspects or self._alone in self._in_flight:
            return
        while (self._singles or self._waiting) and len(self._in_flight) < self._capacity():
            self._submit(self._singles.popleft() if self._singles else self._next_batch())

    def _capacity(self) -> int:
        return self._workers * (1 if isinstance(self._executor, _executors.SeparatePools) else self._pace.depth)

    def _next_batch(self) -> range:
        size = max(1, min(self._size, self._left // self._capacity()))  # smaller at the end, to balance the load
        runs = self._waiting.popleft()
        if runs[size:]:
            self._waiting.appendleft(runs[size:])
        self._left -= len(runs[:size])
        return runs[:size]

    def _put_back(self, runs: range) -> None:
        if runs:
            self._waiting.appendleft(runs)
            self._left += len(runs)

    def _submit(self, runs: range) -> Future[Any]:
        part = self._part(runs) if self._sent is self._shared else pickle.dumps(self._part(runs))
        task = _Task(self._work, self._sent, part, OVERRUN * self._pace.seconds)
        try:
            future: Future[Any] = self._executor.submit(run_batch, task)
        except Exception as error:
            if not (isinstance(error, BrokenExecutor) or _executors.is_broken(self._executor)) or not self._replace():
                raise
            future = self._executor.submit(run_batch, task)
        self._in_flight[future] = runs, self._executor, self._sent
        future.add_done_callback(self._ready.put)
        return future

    def _replace(self) -> bool:
        """Continue in new processes, since a dead worker breaks a pool for good. Return whether that is possible."""
        pools = _executors.replacement(self._executor)
        if pools is not None:
            self._start(pools)
            pools.submit(int).result()  # raises if no worker can start, as with an initializer that fails
        return pools is not None

    def _settle(self, future: Future[Any]) -> Done | None:
        """Return the result of a completed batch, and queue those of its runs that must be submitted again."""
        runs, executor, sent = self._in_flight[future]
        try:
            count, result, seconds = future.result()
        except NotLoaded as error:
            if sent is self._sent:
                self._change_payload(error)
            self._put_back(runs)
            return None
        except OtherHashSeed:
            if sent is self._sent:
                self._stay_in_process()
            self._put_back(runs)
            return None
        except Exception as error:
            if not _executors.is_death(error):
                raise
            if len(runs) == 1 and (executor in self._own or future is self._alone):
                text = str(error) if isinstance(error, WorkerDied) else f"{type(error).__name__}: {error}"
                return Done(runs, WorkerDied(text))
            if executor is self._executor and isinstance(error, BrokenExecutor):
                self._replace()
            is_suspect = len(runs) == 1 and self._executor not in self._own
            (self._suspects if is_suspect else self._singles).extend(range(it, it + 1) for it in runs)
            return None
        self._put_back(runs[count:])
        fitting = int(count * self._pace.seconds / max(seconds, 1e-6))
        self._size = max(1, min(fitting, 4 * self._size, MAX_BATCH))
        return Done(runs[:count], result)

    def _stay_in_process(self) -> None:
        """Continue in this process, since runs of hosts with another hash seed may not repeat here."""
        if not self._is_default:
            text = (
                "the executor is not used: runs of dl.Hosts depend on the hash seed, and its workers have another one "
                "than this process. Start both with the same PYTHONHASHSEED"
            )
            warnings.warn(text, RuntimeWarning, stacklevel=2)
        self._sent = self._shared
        self._start(ThreadPoolExecutor(1))

    def _change_payload(self, error: NotLoaded) -> None:
        """Switch to the next pickle of the user's code, since a worker could not load the current one."""
        self._sent = next(self._payloads, self._shared)
        if self._sent is not self._shared:
            return
        if not self._is_default:
            allowed = "an executor whose workers can load your code"
            problem = (
                f"a worker could not load your code or data ({error}): install it there, or install cloudpickle on both"
            )
            raise ParameterError("executor", self._executor, allowed, problem) from None
        self._start(ThreadPoolExecutor(self._workers))
