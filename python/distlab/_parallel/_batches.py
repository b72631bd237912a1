"""Executes many runs on any executor, in batches, and identifies the runs that kill their worker process."""

from __future__ import annotations

import math
import operator
import pickle
import pkgutil
import queue
import time
import uuid
from bisect import insort
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import BrokenExecutor, Executor, Future, InvalidStateError, ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple, Self

from .._core import __version__
from .._support import _hash_seed
from .._support._process import cores
from ..errors import DistlabError, ParameterError, WarningScope, warn
from ..errors._warn import KeptWarnings, Notice, stop_if_warned
from . import _executors
from ._adapters import Engines, Jobs, lost, submitted
from ._payload import NotLoaded, has_cluster, loaded, payloads, unpickled
from ._workers import Declined, WorkerDied, Workers, this_worker

MAX_BATCH = 4_096

OVERRUN = 5
"""A batch that has taken this many times its target duration returns, and its remaining runs are submitted again."""

JOB_PIECES = 8
"""The number of parts in which the runs of a dead job are submitted again, since a job for each would flood a queue."""

POLL_SECONDS = 0.5
"""Interval between counts of the workers. It also bounds each wait, which Ctrl+C does not interrupt on some systems."""

NO_WORKERS_SECONDS = 30.0
"""The time without any worker after which the user is warned. An adaptive cluster takes time to start its first."""

NOT_SENT = "your code cannot be sent to a new process (that of a script or notebook needs cloudpickle)"

IF_SAME_VERSION = "loads(call)() if load('distlab:__version__') == version else load('distlab:__version__')"
"""The expression that runs a task in a worker. It calls no function of distlab, since another version may lack it."""


class Pace(NamedTuple):
    """The target duration of a batch in seconds, and the number of batches in flight for each worker."""

    seconds: float
    depth: int


LOCAL = Pace(0.1, 2)
"""A batch is long compared with sending it to a process, and short compared with the whole experiment."""

ELASTIC = Pace(1.0, 8)
"""A Dask scheduler takes about 1,000 tasks per second, and ``adapt()`` adds workers only for a backlog above 5 s."""


def _pace_of(executor: Any, seconds_left: float) -> Pace:
    """Return the pace for an executor. A job that overruns takes at most half of its own time, or of that left."""
    if isinstance(executor, Jobs):
        return Pace(min(executor.seconds, seconds_left) / 10, 1)
    return ELASTIC if _executors.is_elastic(executor) else LOCAL


class Work:
    """The runs of one kind of experiment. All methods but :meth:`execute` are called on the caller's thread."""

    shared: Any = None  # the user's code, or other input that every batch needs
    jobs: int | None = None  # the number of workers to use, if not all
    is_batched = True  # whether a task may have several runs
    is_queued = True  # whether tasks may be submitted before a worker is free
    is_speculative = False  # whether the caller makes the runs that workers cannot, whose result is then `Declined`

    def __init__(self, shared: Any) -> None:
        self.shared = shared

    @staticmethod
    def execute(shared: Any, part: Any, is_overdue: Callable[[], bool], /) -> tuple[int, Any]:
        """Execute a batch in a worker. Return the number of runs made, and their result.

        It makes the runs in order and at least one of them, and stops early when ``is_overdue()``.
        """
        raise NotImplementedError

    def workers(self) -> Executor | None:
        """Start the default executor. None stands for processes, or for threads if those cannot get ``shared``."""
        return None

    def may_begin(self) -> bool:
        """Return whether another batch may begin while earlier ones are running."""
        return True

    def part(self, runs: range) -> Any:
        """Return the data that a worker needs for a batch."""
        return runs

    def received(self, runs: range, result: Any) -> Any:
        """Convert the result of a batch as soon as it arrives. It is a ``WorkerDied`` if a run killed its worker."""
        return result

    def cancel(self, running: dict[int, Future[Any]]) -> None:
        """End the batches that are no longer needed, given by their first seeds, before own workers are killed."""


class Done(NamedTuple):
    """The seeds of consecutive runs, their result, and the warnings that their worker has kept."""

    runs: range
    result: Any
    warnings: Sequence[Notice] = ()


class _Flight(NamedTuple):
    """A batch that has been submitted. ``is_repeat`` says that a worker has died with these runs before."""

    runs: range
    executor: Any
    payload: Any
    is_repeat: bool


class OtherHashSeed(Exception):
    """A worker has run hosts, but its hash seed is not that of the process that started the experiment."""


class _Task:
    """A batch as an executor gets it. Dask looks for task keys inside lists and dicts, but not inside an object."""

    def __init__(self, work: Work, shared: Any, part: Any, limit_seconds: float) -> None:
        self.execute, self.shared, self.part, self.limit_seconds = work.execute, shared, part, limit_seconds
        self.token = uuid.uuid4().hex  # otherwise Dask answers a repeated batch from its cache, even with an error
        self.hash_key, self.version = _hash_seed.key(), __version__


def run_batch(task: _Task) -> tuple[int, Any, float, list[Notice]] | Exception | str:
    """Execute a batch. Return the number of runs made, their result, their duration in seconds, and their warnings.

    The package's own exceptions are returned, since submitit and ipyparallel keep only the text of a raised one.
    """
    if task.version != __version__:  # an executor has sent code that `_guarded` cannot pickle
        return __version__
    try:
        return _execute(task)
    except (NotLoaded, OtherHashSeed, DistlabError) as error:
        return error


def _execute(task: _Task) -> tuple[int, Any, float, list[Notice]]:
    with KeptWarnings() as kept:
        is_pickled = isinstance(task.shared, bytes)
        shared, part = (loaded(task.shared), unpickled(task.part)) if is_pickled else (task.shared, task.part)
        shared = this_worker.inherited if shared is ... else shared
        began, uses = time.perf_counter(), _hash_seed.uses()
        count, result = task.execute(shared, part, lambda: time.perf_counter() - began > task.limit_seconds)
    if _hash_seed.uses() != uses and _hash_seed.key() != task.hash_key:
        raise OtherHashSeed
    return count, result, time.perf_counter() - began, list(dict.fromkeys(kept.notices))


def _guarded(task: _Task) -> Callable[[], Any]:
    """Return a function that executes a task, or in a worker with another version of distlab returns that version."""
    call = pickle.dumps(partial(run_batch, task))
    names = {"call": call, "version": __version__, "load": pkgutil.resolve_name, "loads": pickle.loads}
    return partial(eval, IF_SAME_VERSION, names)


class Batches(WarningScope):
    """The runs of an experiment on an executor. Iteration yields lists of the batches that have completed."""

    def __init__(self, work: Work, seeds: range, executor: Any, seconds_left: float) -> None:
        own = work.workers() if executor is None else None
        self._executor = executor = own or executor
        self._is_default, self._is_forked = executor is None, isinstance(own, Workers) and own.inherited is not None
        shared: Any = ... if self._is_forked else work.shared  # the ellipsis stands for the inherited object
        count = len(seeds)
        self._work, self._shared = work, shared
        self._own = [own] if own else []  # the executors that were started here
        self._waiting = [seeds]  # in descending order
        self._count = count
        self._left = count  # the number of runs in `_waiting`
        self._repeats: deque[range] = deque()  # the parts of batches whose worker died
        self._suspects: deque[range] = deque()  # runs that were lost together with others, to be submitted alone
        self._alone: Future[Any] | None = None
        self._in_flight: dict[Future[Any], _Flight] = {}
        self._ready: queue.SimpleQueue[Future[Any]] = queue.SimpleQueue()
        self._size, self._workers, self._counted_at = 1, 1, 0.0
        self._staffed_at: float = time.monotonic()  # the last time with a worker
        self._pace = _pace_of(executor, seconds_left)
        self._payloads = payloads(shared, is_prepared=_executors.is_prepared(executor))
        is_local = isinstance(executor, ThreadPoolExecutor) or self._is_forked
        self._sent: Any = shared if is_local else next(self._payloads, shared)
        if executor is None:
            # The node classes of a cluster may exist only in this process.
            is_portable = self._sent is not shared and not has_cluster(self._sent)
            self._sent = self._sent if is_portable else shared
            self._start((Workers if is_portable else ThreadPoolExecutor)(max(1, min(cores(), count))))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        try:
            self._work.cancel({flight.runs.start: future for future, flight in self._in_flight.items()})
        finally:
            for future in self._in_flight:
                future.cancel()
            for executor in self._own:
                executor.shutdown(wait=kind is None and not self._in_flight, cancel_futures=True)

    def __iter__(self) -> Iterator[list[Done]]:
        while self._waiting or self._repeats or self._suspects or self._in_flight:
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

    def until_lost(self) -> Iterator[list[Done]]:
        """Iterate. If the executor ends, yield what it has still finished, and then raise ``BrokenExecutor``.

        Any other error before the first result stays as it is, since it shows a wrong set-up and loses nothing.
        """
        has_results = False
        try:
            for completed in self:
                has_results = True
                yield completed
        except Warning:  # the caller's filter has made it an error
            raise
        except Exception as error:
            self._finish_running()
            if completed := self.unread():
                yield completed
            if isinstance(error, BrokenExecutor) or not (has_results or completed):
                raise
            raise lost(f"{type(error).__name__}: {error}") from error

    def _finish_running(self) -> None:
        """Cancel the batches that have not begun, and wait for the others."""
        running = [future for future in self._in_flight if not future.cancel()]
        while not all(future.done() for future in running):
            self._fail_forgotten()
            with suppress(queue.Empty):
                self._ready.get(timeout=POLL_SECONDS)

    def unread(self) -> list[Done]:
        """Return the batches that have completed but may not have been processed, after an exception."""
        return [
            self._done(flight.runs[: future.result()[0]], future.result()[1])
            for future, flight in self._in_flight.items()
            if future.done()
            and not future.cancelled()
            and future.exception() is None
            and isinstance(future.result(), tuple)
        ]

    def _done(self, runs: range, result: Any) -> Done:
        return Done(runs, self._work.received(runs, result))

    def _fail_forgotten(self) -> None:
        """Fail the tasks of a broken pool. Before Python 3.12, a submit while it breaks can leave some pending."""
        for future, flight in self._in_flight.items():
            if _executors.is_broken(flight.executor):
                with suppress(InvalidStateError):
                    future.set_exception(BrokenExecutor("the pool is broken"))

    def _start(self, executor: Executor) -> None:
        self._own.append(executor)
        self._executor = executor

    def _fill(self) -> None:
        """Submit batches until all workers are busy. A run suspected of killing a worker is submitted alone."""
        if not self._in_flight or time.monotonic() - self._counted_at > POLL_SECONDS:
            self._count_workers()
        if self._suspects and not self._in_flight:
            self._alone = self._submit(self._suspects.popleft())
        if self._suspects or self._alone in self._in_flight:
            return
        while (self._repeats or self._waiting) and len(self._in_flight) < self._capacity():
            if self._in_flight and not self._work.may_begin():
                return
            if self._repeats:
                self._submit(self._repeats.popleft(), is_repeat=True)
            else:
                self._submit(self._next_batch())

    def _count_workers(self) -> None:
        """Count the workers. Warn once if there has long been none, since Dask keeps tasks until one joins."""
        count, self._counted_at = _executors.worker_count(self._executor), time.monotonic()
        self._workers = self._work.jobs or max(count, 1)
        if count:
            self._staffed_at = self._counted_at
        elif self._counted_at - self._staffed_at > NO_WORKERS_SECONDS:
            warn(
                RuntimeWarning,
                "no worker",
                f"the executor has had no worker for {NO_WORKERS_SECONDS:g} s, and the runs wait until one joins. Add "
                "workers, or interrupt the wait",
                once=(self, "no worker"),
            )
            stop_if_warned()

    def _capacity(self) -> int:
        has_queue = not self._is_forked and not isinstance(self._executor, _executors.SeparatePools)
        return self._workers * (self._pace.depth if has_queue and self._work.is_queued else 1)

    def _next_batch(self) -> range:
        if isinstance(self._executor, Jobs):  # each waits in a queue, so there should be few
            share = math.ceil(self._count / self._capacity())
        else:
            share = self._left // self._capacity()  # smaller at the end, to balance the load
        size = max(1, min(self._size, share))
        runs = self._waiting.pop()
        if runs[size:]:
            self._waiting.append(runs[size:])
        self._left -= len(runs[:size])
        return runs[:size]

    def _put_back(self, runs: range) -> None:
        if runs:
            insort(self._waiting, runs, key=lambda waiting: -waiting.start)
            self._left += len(runs)

    def _submit(self, runs: range, *, is_repeat: bool = False) -> Future[Any]:
        part = self._work.part(runs) if self._sent is self._shared else pickle.dumps(self._work.part(runs))
        task = _Task(self._work, self._sent, part, OVERRUN * self._pace.seconds)
        call = (operator.call, _guarded(task)) if isinstance(self._sent, bytes) else (run_batch, task)
        try:
            if self._work.is_speculative and self._sent is self._work.shared:
                raise Declined(NOT_SENT)
            future = submitted(self._executor, *call)
        except Exception as error:
            if self._work.is_speculative:
                (future := Future()).set_exception(error)
            elif (isinstance(error, BrokenExecutor) or _executors.is_broken(self._executor)) and self._replace():
                future = self._executor.submit(*call)
            else:
                raise
        self._in_flight[future] = _Flight(runs, self._executor, self._sent, is_repeat)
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
        runs, _, sent, _ = self._in_flight[future]
        if future.cancelled():
            raise lost("its tasks were cancelled")
        try:
            count, result, seconds, notices = self._result(future)
        except Declined as error:
            return self._done(runs, error)
        except NotLoaded as error:
            if sent is self._sent:
                self._change_payload(error)
            self._put_back(runs)
            return None
        except OtherHashSeed:
            if self._work.is_speculative:
                return self._done(runs, Declined("PYTHONHASHSEED has changed since this process started"))
            if sent is self._sent:
                self._stay_in_process()
            self._put_back(runs)
            return None
        except Exception as error:
            if not _executors.is_death(error):
                if self._work.is_speculative:
                    return self._done(runs, Declined(f"workers failed: {error!a}"))
                raise
            return self._settle_death(future, error)
        self._put_back(runs[count:])
        fitting = int(count * self._pace.seconds / max(seconds, 1e-6))
        grown = fitting if isinstance(self._executor, Jobs) else min(fitting, 4 * self._size)
        self._size = max(1, min(grown, MAX_BATCH)) if self._work.is_batched else 1
        return self._done(runs[:count], result)._replace(warnings=notices)

    def _settle_death(self, future: Future[Any], error: Exception) -> Done | None:
        """Blame the run of a batch whose worker has died if it must be the cause. Otherwise queue its runs again."""
        runs, executor, _, is_repeat = self._in_flight[future]
        if isinstance(executor, Jobs):
            executor.require_working()
        # A job or an engine has one task at a time, but may also end with its machine.
        is_separate = isinstance(executor, Engines | Jobs)
        if len(runs) == 1 and (executor in self._own or future is self._alone or (is_separate and is_repeat)):
            text = str(error) if isinstance(error, WorkerDied) else f"{type(error).__name__}: {error}"
            return self._done(runs, WorkerDied(text))
        if executor is self._executor and isinstance(error, BrokenExecutor):
            self._replace()
        if len(runs) == 1 and not is_separate and self._executor not in self._own:
            self._suspects.append(runs)
        else:
            size = math.ceil(len(runs) / JOB_PIECES) if isinstance(executor, Jobs) else 1
            self._repeats.extend(runs[start : start + size] for start in range(0, len(runs), size))
        return None

    def _result(self, future: Future[Any]) -> Any:
        """Return what :func:`run_batch` has returned, or raise it. Refuse a worker with another version of distlab."""
        result = future.result()
        if isinstance(result, Exception):
            raise result
        if not isinstance(result, str):
            return result
        if self._executor in self._own:
            raise _executors.other_version(result, self._executor, "restart Python")
        raise _executors.other_version(result, self._executor)

    def _stay_in_process(self) -> None:
        """Continue in this process, since runs of hosts with another hash seed may not repeat here."""
        if not self._is_default:
            text = (
                "the executor is not used: runs of dl.Hosts depend on the hash seed, and its workers have another one "
                "than this process. Start both with the same PYTHONHASHSEED"
            )
            warn(RuntimeWarning, "unused executor", text)
        self._sent, self._pace = self._shared, LOCAL
        self._start(ThreadPoolExecutor(1))

    def _change_payload(self, error: NotLoaded) -> None:
        """Switch to the next pickle of the user's code, since a worker could not load the current one."""
        self._sent = next(self._payloads, self._shared)
        if self._sent is not self._shared or self._work.is_speculative:
            return
        if not self._is_default:
            allowed = "an executor whose workers can load your code"
            problem = (
                f"a worker could not load your code or data ({error}): install it there, or install cloudpickle on both"
            )
            raise ParameterError("executor", self._executor, allowed, problem) from None
        self._start(ThreadPoolExecutor(self._workers))
