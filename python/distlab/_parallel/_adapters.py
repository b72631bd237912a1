"""Gives the interface of ``concurrent.futures`` to the executors that lack it, such as submitit and ipyparallel."""

from __future__ import annotations

import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import BrokenExecutor, CancelledError, Executor, Future, InvalidStateError
from contextlib import suppress
from functools import partial
from typing import Any

from .._support._platform import HAS_THREADS
from .._support._process import cores
from ..errors import ParameterError, ParameterTypeError
from ._workers import WorkerDied

DEFAULT_JOBS = 32
"""The number of jobs in a cluster's queue at a time. Sites limit that number for each user."""

JOB_POLL_SECONDS = 0.25
"""Interval between checks for a job's result file. submitit itself limits how often it calls ``sacct``."""

RESPONSE_SECONDS = 60.0
"""The time without a response after which the controller of ipyparallel counts as lost."""


def is_instance(value: Any, module: str, name: str) -> bool:
    """Return whether a value is an instance of a library's class, without importing that library."""
    return isinstance(value, getattr(sys.modules.get(module), name, ()))


def lost(reason: str) -> BrokenExecutor:
    """Return the error of the runs that an executor will never make."""
    return BrokenExecutor(f"the executor was lost before all runs had finished ({reason})")


def submitted(executor: Any, function: Callable[..., Any], *arguments: Any) -> Future[Any]:
    """Submit a call, and return a standard future. The executor's own needs only the method ``result``."""
    job = executor.submit(function, *arguments)
    if isinstance(job, Future):
        return job
    if not callable(getattr(job, "result", None)):
        problem = f"the submit() of {type(executor).__name__} has returned {job!a}, which has no method result()"
        raise ParameterTypeError("executor", executor, "an executor whose submit() returns a future", problem)
    return _in_thread(job.result, getattr(job, "cancel", lambda: None))


def _in_thread(result: Callable[[], Any], cancel: Callable[[], object]) -> Future[Any]:
    """Return a future of a blocking call, which a new thread makes. Cancelling the future calls ``cancel``.

    A browser has no threads, so there the call is made at once.
    """
    future: Future[Any] = Future()

    def wait() -> None:
        with suppress(InvalidStateError):  # the future was cancelled in the meantime
            try:
                value = result()
            except CancelledError:
                future.cancel()
            except BaseException as error:
                if isinstance(error, KeyboardInterrupt) and not HAS_THREADS:
                    raise  # otherwise the caller would go on to submit the remaining jobs
                future.set_exception(error)
            else:
                future.set_result(value)

    def forward_cancellation(_: object) -> None:
        if future.cancelled():
            future.set_running_or_notify_cancel()  # wakes `concurrent.futures.wait`
            cancel()

    future.add_done_callback(forward_cancellation)
    if HAS_THREADS:
        threading.Thread(target=wait, daemon=True).start()
    else:
        wait()
    return future


class Jobs(Executor):
    """An executor of submitit. Each task is a job in a queue such as SLURM's, with its own process and time limit."""

    def __init__(self, executor: Any) -> None:
        self._executor = executor
        chosen = executor._executor if is_instance(executor, "submitit", "AutoExecutor") else executor
        if (tasks := getattr(chosen, "_num_tasks", lambda: 1)()) != 1:
            problem = f"each job has {tasks} tasks, which would all make the same runs: set nodes=1, tasks_per_node=1"
            raise ParameterError("executor", executor, "jobs of one task", problem)
        self._is_debugger = is_instance(chosen, "submitit", "DebugExecutor")
        is_local = is_instance(chosen, "submitit", "LocalExecutor")
        stated = chosen.parameters
        self._max_workers = cores() if is_local else stated.get("array_parallelism", DEFAULT_JOBS)
        minutes, notice_seconds = (2, 30) if is_local else (5, 90)  # submitit's defaults
        minutes = stated.get("timeout_min", stated.get("time", minutes))
        if isinstance(minutes, str):
            raise ParameterError("executor", minutes, "a time limit in minutes, such as timeout_min=60")
        # A signal ends the job's work some time before the limit.
        self.seconds: float = max(60 * minutes - stated.get("signal_delay_s", notice_seconds), 1)
        self._polling = threading.Lock()  # otherwise all threads call `sacct` at the same moment
        self._tolerated_deaths = 0

    def submit(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        """Submit a function call as a job."""
        job = self._executor.submit(fn, *args, **kwargs)
        if self._is_debugger:  # its job runs in `result`, and a debugger needs the calling thread
            future: Future[Any] = Future()
            future.set_result(job.result())
            return future
        return _in_thread(partial(self._result, job), partial(job.cancel, check=False))

    def _result(self, job: Any) -> Any:
        """Wait for a job, and return its result."""
        while not self._is_done(job):
            time.sleep(JOB_POLL_SECONDS)
        try:
            result = job.result()
        except sys.modules["submitit.core.utils"].UncompletedJobError:
            if job.paths.result_pickle.exists():  # it has the traceback of an exception
                raise
            if job.state.startswith("CANCELLED"):
                raise CancelledError from None
            last_line = (job.stderr() or "").strip().rpartition("\n")[2] or "nothing"
            ending = f"job {job.job_id} ended without a result ({job.state})"
            raise WorkerDied(f"{ending}. {job.paths.stderr} ends with {last_line}") from None
        self._tolerated_deaths = self._max_workers
        return result

    def _is_done(self, job: Any) -> bool:
        with self._polling:
            return bool(job.done())

    def require_working(self) -> None:
        """Count a dead job. Unless others succeed, try an empty one, so that a wrong set-up cannot flood the queue."""
        self._tolerated_deaths -= 1
        if self._tolerated_deaths >= 0:
            return
        try:
            self.submit(int).result()
        except WorkerDied as error:
            problem = f"even a job that does nothing fails: {error}"
            raise ParameterError("executor", self._executor, "jobs that can start Python", problem) from None


class Engines(Executor):
    """A view of ipyparallel. Its futures stay pending for ever if the controller or the last engine has ended."""

    def __init__(self, view: Any) -> None:
        if not is_instance(view, "ipyparallel", "LoadBalancedView"):
            problem = f"a {type(view).__name__} of ipyparallel does not balance tasks over engines: pass its client"
            raise ParameterError("executor", view, "a client or a load-balanced view", problem)
        self._view = view
        self._had_engines = False
        self._ping: Future[Any] | None = None
        self._pinged_at = 0.0

    def submit(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        """Submit a function call to the next free engine."""
        future: Future[Any] = self._view.apply_async(fn, *args, **kwargs)
        return future

    def count(self) -> int:
        """Return the current number of engines, or raise ``BrokenExecutor`` if no more results can arrive."""
        client, targets = self._view.client, self._view.targets
        if client._closed:
            raise lost("its client was closed")
        if self._ping is None or self._ping.done():
            # The public `queue_status` would block for ever.
            self._ping = client._send(client._query_stream, "connection_request", content={})
            self._pinged_at = time.monotonic()
        elif time.monotonic() - self._pinged_at > RESPONSE_SECONDS:
            raise lost("its controller does not respond")
        count = len(set(client.ids) & set(targets) if isinstance(targets, list) else client.ids)
        if self._had_engines and not count:  # ipyparallel does not restart them
            raise lost("all its engines have ended")
        self._had_engines = count > 0
        return count
