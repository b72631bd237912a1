"""A pool of worker processes.

Unlike the workers of ``multiprocessing``, these do not import the main script again, so it needs no ``__main__`` guard.
A worker that dies loses only the task that it was running.
"""

from __future__ import annotations

import gc
import math
import os
import pickle
import queue
import signal
import subprocess
import sys
import threading
import time
import warnings
from collections.abc import Callable
from concurrent.futures import Executor, Future, ThreadPoolExecutor
from contextlib import suppress
from types import SimpleNamespace
from typing import IO, Any, NoReturn, TypeAlias

BOOTSTRAP = """
import os, pickle, signal, sys
tasks, results = open(os.dup(0), "rb"), open(os.dup(1), "wb")
os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
os.dup2(2, 1)
sys.path[:] = pickle.load(tasks)
signal.signal(signal.SIGINT, signal.SIG_IGN)  # the parent process stops the workers
from {} import serve
serve(tasks, results, pickle.load(tasks))
"""
"""The program of a worker. It moves its pipes away from stdin and stdout, which runs may read and print to."""

EXIT_TIMEOUT_SECONDS = 5
"""Seconds to wait for a worker to exit after its pipe has closed."""

CAN_FORK = sys.platform == "linux"
"""Whether workers may be forked. The system libraries of macOS do not survive that."""

this_worker = SimpleNamespace(results=None, inherited=None)
"""In a worker: the pipe for its results, and the object that it has inherited if it was forked."""


class Declined(Exception):
    """Runs must be made in the calling process. The message completes "because ..."."""


class WorkerDied(Exception):
    """A worker process exited while it was running a task."""


class Workers(Executor):
    """An executor with its own worker processes, which are started on demand and first call ``set_up``.

    With an ``inherited`` object they are forked, which needs neither imports nor a pickle of that object. There is then
    no queue: the caller submits no more tasks at a time than there are workers.
    """

    def __init__(
        self, count: int, set_up: Callable[[], None] | None = None, inherited: Any = None, *, reuses: bool = True
    ) -> None:
        self._max_workers, self._set_up, self.inherited = count, set_up, inherited
        self._threads = ThreadPoolExecutor(count)  # each thread waits for one worker
        self._idle: queue.SimpleQueue[_Process] = queue.SimpleQueue()
        self._all: list[_Process] = []
        self._latest: dict[_Process, Future[Any]] = {}  # the latest task of each forked worker
        self._reuses = reuses  # whether a process runs more than one task
        self._is_stopping = False

    def submit(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        """Schedule a function call in a worker process."""
        work = pickle.dumps((fn, args, kwargs))
        if self.inherited is None:
            return self._threads.submit(lambda: self._call(self._idle_worker() or self._spawn(), work))
        process = self._idle_worker() or self._fork()  # on this thread, whose context the worker needs
        self._latest = {other: task for other, task in self._latest.items() if not task.done()}
        self._latest[process] = self._threads.submit(self._call, process, work)
        return self._latest[process]

    def send_signal(self, task: Future[Any], number: int) -> None:
        """Send a signal to the forked worker that is running a task."""
        for process, latest in self._latest.items():
            if latest is task and not task.done():
                process.send_signal(number)

    def _call(self, process: _Process, work: bytes) -> Any:
        assert process.stdin is not None
        assert process.stdout is not None
        try:
            process.stdin.write(work)
            process.stdin.flush()
            found, error = pickle.load(process.stdout)
        except (EOFError, OSError, pickle.UnpicklingError):
            reason = _exit_reason(process)
            _close(process)
            raise WorkerDied(reason) from None
        if self._reuses and not isinstance(error, Declined):
            self._idle.put(process)
        else:
            _close(process)
        if error is not None:
            raise error
        return found

    def _idle_worker(self) -> _Process | None:
        with suppress(queue.Empty):
            while (process := self._idle.get_nowait()).poll() is not None:
                pass  # it was killed between two tasks, which is not the fault of the next one
            return process
        return None

    def _spawn(self) -> subprocess.Popen[bytes]:
        command = [sys.executable, "-P", "-c", BOOTSTRAP.format(__name__)]
        process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert process.stdin is not None
        self._all.append(process)
        if self._is_stopping:
            process.kill()
        process.stdin.write(pickle.dumps(sys.path) + pickle.dumps(self._set_up))
        return process

    def _fork(self) -> _Process:
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())  # until the child has its handlers

        def set_up() -> None:
            this_worker.inherited = self.inherited
            signal.set_wakeup_fd(-1)
            for number in signal.valid_signals():
                if callable(signal.getsignal(number)):
                    signal.signal(number, lambda *_: None)  # the caller's handlers run only in the caller
            if self._set_up is not None:
                self._set_up()
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)

        try:
            self._all.append(_Forked(set_up))
        finally:
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)
        return self._all[-1]

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Stop the workers, after their current tasks if ``wait`` is true and immediately otherwise."""
        if not wait:
            self._is_stopping = True
            for process in self._all:
                process.kill()
        self._threads.shutdown(wait=True, cancel_futures=cancel_futures)
        for process in self._all:
            _close(process)


class _Forked:
    """A forked worker, with the interface of ``subprocess.Popen``."""

    def __init__(self, set_up: Callable[[], None]) -> None:
        (tasks, self.stdin), (self.stdout, results), parent = _pipe(), _pipe(), os.getpid()
        self._code: int | None = None
        self._lock = threading.Lock()
        _flush()
        with tasks, results:
            # Python warns of a fork beside threads, such as the watchdog, whose objects the child does not use.
            # catch_warnings() would make the caller's earlier warnings appear again.
            filters, warnings.filters = warnings.filters, [("ignore", None, DeprecationWarning, None, 0)]
            try:
                self._pid = os.fork()
            finally:
                warnings.filters = filters
            if self._pid == 0:
                try:
                    gc.freeze()  # the finalizers of the caller's garbage run only in the caller
                    threading.Thread(target=_exit_with, args=(parent,), daemon=True).start()
                    serve(tasks, results, set_up)
                finally:
                    os._exit(1)

    def poll(self) -> int | None:
        with self._lock:
            try:
                if self._code is None and (ended := os.waitpid(self._pid, os.WNOHANG))[0]:
                    self._code = os.waitstatus_to_exitcode(ended[1])
            except ChildProcessError:  # the program ignores SIGCHLD
                self._code = 0
        return self._code

    def wait(self, timeout: float = math.inf) -> int:
        deadline = time.monotonic() + timeout
        while (code := self.poll()) is None:
            if time.monotonic() > deadline:
                raise subprocess.TimeoutExpired("worker", timeout)
            time.sleep(0.001)
        return code

    def send_signal(self, number: int) -> None:
        if self.poll() is None:
            with suppress(ProcessLookupError):
                os.kill(self._pid, number)

    def kill(self) -> None:
        self.send_signal(signal.SIGKILL)


_Process: TypeAlias = "subprocess.Popen[bytes] | _Forked"


def _pipe() -> tuple[IO[bytes], IO[bytes]]:
    reading, writing = os.pipe()
    return os.fdopen(reading, "rb"), os.fdopen(writing, "wb")


def _flush() -> None:
    for stream in (sys.stdout, sys.stderr):
        with suppress(AttributeError, OSError, ValueError):
            stream.flush()


def _close(process: _Process) -> None:
    """Kill a worker if it is still running, and close its pipes."""
    process.kill()
    process.wait()
    for pipe in filter(None, (process.stdin, process.stdout)):
        with suppress(OSError):
            pipe.close()


def _exit_reason(process: _Process) -> str:
    """Describe how an unresponsive worker exited, and kill it if it is still running."""
    try:
        code = process.wait(timeout=EXIT_TIMEOUT_SECONDS)
    except subprocess.TimeoutExpired:
        process.kill()
        code = process.wait()
    if code >= 0:
        return f"the process ended with exit code {code}"
    name = next((it.name for it in signal.Signals if it == -code), f"signal {-code}")
    return f"the process was ended by {name}"


def _detach(*pipes: IO[bytes]) -> None:
    """Close the pipes in a child that a run has forked. Its open copies would hide the worker's death."""
    null = os.open(os.devnull, os.O_RDWR)
    for pipe in pipes:
        os.dup2(null, pipe.fileno(), inheritable=False)
    os.close(null)


def decline(reason: str) -> NoReturn:
    """Fail this worker's task with :class:`Declined`, and exit at once, so that no ``except`` or ``finally`` runs."""
    pickle.dump((None, Declined(reason)), this_worker.results)
    this_worker.results.flush()
    os._exit(0)


def _exit_with(parent: int) -> None:
    """End this process when its parent is killed, even during a run."""
    while os.getppid() == parent:
        time.sleep(0.2)
    os._exit(1)


def serve(tasks: IO[bytes], results: IO[bytes], set_up: Callable[[], None] | None) -> None:
    """Run a worker's main loop: execute the calls that arrive in ``tasks``, until that pipe is closed."""
    this_worker.results = results
    if set_up is not None:
        set_up()
    if hasattr(os, "register_at_fork"):
        os.register_at_fork(after_in_child=lambda: _detach(tasks, results))
    while True:
        try:
            function, arguments, options = pickle.load(tasks)
        except EOFError:
            return
        found: Any = None
        problem: Exception | None = None
        try:
            found = function(*arguments, **options)
        except Exception as error:
            problem = error
        _flush()  # the worker is killed at shutdown, so it cannot flush on exit
        pickle.dump((found, problem), results)
        results.flush()
