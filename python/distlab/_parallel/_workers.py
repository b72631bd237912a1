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
from contextlib import suppress
from typing import IO, Any

BOOTSTRAP = """
import os, pickle, sys
tasks, results = open(os.dup(0), "rb"), open(os.dup(1), "wb")
os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
os.dup2(2, 1)
sys.path[:] = pickle.load(tasks)
from {} import serve
serve(tasks, results)
"""
"""The program of a worker. It moves its pipes away from stdin and stdout, which runs may read and print to."""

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
        self._is_stopping = False

    def submit(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        """Schedule a function call in a worker process."""
        return self._threads.submit(self._call, pickle.dumps((fn, args, kwargs)))

    def _call(self, work: bytes) -> Any:
        process = self._idle_worker() or self._spawn()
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
        self._idle.put(process)
        if error is not None:
            raise error
        return found

    def _idle_worker(self) -> subprocess.Popen[bytes] | None:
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
        process.stdin.write(pickle.dumps(sys.path))
        return process

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Stop the workers, after their current tasks if ``wait`` is true and immediately otherwise."""
        if not wait:
            self._is_stopping = True
            for process in self._all:
                process.kill()
        self._threads.shutdown(wait=True, cancel_futures=cancel_futures)
        for process in self._all:
            _close(process)


def _close(process: subprocess.Popen[bytes]) -> None:
    """Kill a worker if it is still running, and close its pipes."""
    process.kill()
    process.wait()
    for pipe in filter(None, (process.stdin, process.stdout)):
        with suppress(OSError):
            pipe.close()


def _exit_reason(process: subprocess.Popen[bytes]) -> str:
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


def serve(tasks: IO[bytes], results: IO[bytes]) -> None:
    """Run a worker's main loop: execute the calls that arrive in ``tasks``, until that pipe is closed."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # the parent process stops the workers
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
        with suppress(OSError, ValueError):
            sys.stdout.flush()  # the worker is killed at shutdown, so it cannot flush on exit
        pickle.dump((found, problem), results)
        results.flush()
