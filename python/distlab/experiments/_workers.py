"""A pool of worker processes.

Unlike the workers of ``multiprocessing``, these do not import the main script again, so it needs no ``__main__`` guard.
A worker that dies loses only the task that it was running.
"""

from __future__ import annotations

import os
import pickle
import queue
import signal
import subprocess
import sys
from collections.abc import Callable
from concurrent.futures import Executor, Future, ThreadPoolExecutor
from typing import Any

BOOTSTRAP = "import pickle, sys; sys.path[:] = pickle.load(sys.stdin.buffer); from {} import serve; serve()"

EXIT_TIMEOUT_SECONDS = 5
"""Seconds to wait for a worker to exit after its pipe has closed."""


class WorkerDied(Exception):
    """A worker process exited while it was running a task."""


class Workers(Executor):
    """An executor with its own worker processes, which are started on demand."""

    def __init__(self, count: int) -> None:
        self._max_workers = count
        self._threads = ThreadPoolExecutor(count)  # each thread waits for one worker
        self._idle: queue.SimpleQueue[subprocess.Popen[bytes]] = queue.SimpleQueue()
        self._all: list[subprocess.Popen[bytes]] = []

    def submit(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        """Schedule a function call in a worker process."""
        return self._threads.submit(self._call, pickle.dumps((fn, args, kwargs)))

    def _call(self, work: bytes) -> Any:
        try:
            process = self._idle.get_nowait()
        except queue.Empty:
            process = self._spawn()
        assert process.stdin is not None
        assert process.stdout is not None
        try:
            process.stdin.write(work)
            process.stdin.flush()
            found, error = pickle.load(process.stdout)
        except (EOFError, OSError, pickle.UnpicklingError):
            raise WorkerDied(_exit_reason(process)) from None
        self._idle.put(process)
        if error is not None:
            raise error
        return found

    def _spawn(self) -> subprocess.Popen[bytes]:
        command = [sys.executable, "-c", BOOTSTRAP.format(__name__)]
        process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert process.stdin is not None
        self._all.append(process)
        process.stdin.write(pickle.dumps(sys.path))
        return process

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Stop the workers, after their current tasks if ``wait`` is true and immediately otherwise."""
        if not wait:
            for process in self._all:
                process.kill()
        self._threads.shutdown(wait=True, cancel_futures=cancel_futures)
        for process in self._all:
            process.kill()
            process.communicate()


def _exit_reason(process: subprocess.Popen[bytes]) -> str:
    """Describe how an unresponsive worker exited, and kill it if it is still running."""
    try:
        code = process.wait(timeout=EXIT_TIMEOUT_SECONDS)
    except subprocess.TimeoutExpired:
        process.kill()
        code = process.wait()
    if code >= 0:
        return f"the process ended with exit code {code}"
    return f"the process was ended by {signal.Signals(-code).name}"


def serve() -> None:
    """Run a worker's main loop: execute the calls that arrive on stdin, until it is closed."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # the parent process stops the workers
    results = os.fdopen(os.dup(1), "wb")
    os.dup2(2, 1)  # redirect stdout to stderr, so that printed text does not corrupt the results
    while True:
        try:
            function, arguments, options = pickle.load(sys.stdin.buffer)
        except EOFError:
            return
        found: Any = None
        problem: Exception | None = None
        try:
            found = function(*arguments, **options)
        except Exception as error:
            problem = error
        pickle.dump((found, problem), results)
        results.flush()
