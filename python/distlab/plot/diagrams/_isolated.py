"""Calls a function that runs users' code, without letting that code print or change the caller's variables."""

from __future__ import annotations

import io
import logging
import os
import pickle
import select
import signal
import warnings
from collections.abc import Callable
from contextlib import redirect_stderr, redirect_stdout, suppress
from typing import NoReturn, TypeVar

_T = TypeVar("_T")

TIMEOUT_SECONDS = 30.0
"""The real time after which the child process is given up. It may wait for a lock of a thread that it lacks."""


def isolated(function: Callable[[], _T]) -> _T | None:
    """Return the result of ``function``, computed in a forked child process; None if the child fails.

    Where there is no ``fork``, the function runs in this process, and only its output is discarded.
    """
    if not hasattr(os, "fork"):
        return _silently(function)
    reader, writer = os.pipe()
    with open(reader, "rb") as results:
        try:
            with warnings.catch_warnings():
                warnings.simplefilter("ignore", DeprecationWarning)  # about threads, which the timeout covers
                child = os.fork()
            if not child:
                _serve(function, writer)
        except OSError:
            return None
        finally:
            os.close(writer)
        try:
            poll = select.poll()
            poll.register(results, select.POLLIN)
            found: _T | None = pickle.load(results) if poll.poll(1_000 * TIMEOUT_SECONDS) else None
        except (EOFError, pickle.UnpicklingError):
            found = None
        finally:
            with suppress(ProcessLookupError, ChildProcessError):  # the caller may reap its children automatically
                os.kill(child, signal.SIGKILL)
                os.waitpid(child, 0)
    return found


def _serve(function: Callable[[], object], writer: int) -> NoReturn:
    """Write the result to a pipe and end the child process, without the parent's exit handlers."""
    try:
        logging.disable()
        nowhere = os.open(os.devnull, os.O_WRONLY)
        for stream in {1, 2} - {writer}:
            os.dup2(nowhere, stream)
        with open(writer, "wb") as results:
            pickle.dump(_silently(function), results)
    finally:
        os._exit(0)


def _silently(function: Callable[[], _T]) -> _T:
    with warnings.catch_warnings(), redirect_stdout(io.StringIO()), redirect_stderr(io.StringIO()):
        warnings.simplefilter("ignore")
        return function()
