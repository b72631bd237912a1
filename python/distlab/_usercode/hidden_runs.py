"""Tells a test runner which runs belong to a search, so that it shows the output and breakpoints of only one run.

Without a runner, nothing here has an effect. The pytest plugin always loads this module, so it imports neither
numpy nor the core.
"""

from __future__ import annotations

import os
import sys
import threading
from collections.abc import Iterator
from contextlib import (
    AbstractContextManager,
    ExitStack,
    contextmanager,
    nullcontext,
    redirect_stderr,
    redirect_stdout,
    suppress,
)
from enum import Enum, auto
from io import StringIO
from typing import Any

from ..errors._warn import is_in_call

__all__ = ["RunLog", "Skip", "current_log", "hidden_runs", "logging_runs", "shown_run", "without_output"]


class Skip(Enum):
    """The reason why breakpoints are skipped."""

    NONE = auto()
    CANDIDATE = auto()  # the run may be repeated later as the one that is shown
    SEARCH = auto()  # the run is one of many
    RERUN = auto()  # the whole test is repeated for shrinking, so its own breakpoints are skipped too


class RunLog:
    """The facts about the runs of one test. Clusters, failures and stories belong to higher layers."""

    def __init__(self) -> None:
        self.owner = os.getpid(), threading.get_ident()
        self.skip, self.skipped = Skip.NONE, set[Skip]()
        self.is_debugged = False  # whether the test is repeated in order to stop in its runs
        self.outputs: list[tuple[str, str]] = []  # the stream and the text of what hidden runs wrote
        self.endured: tuple[Exception | None, Any, str] | None = None  # the error, cluster and strategy of `endure`
        self.is_on_copy = False  # whether that run was not the one of the test's own cluster
        self.search: Any = None  # the `SeededSearch` of a test with seeds
        self.drawn_runs = 0  # the number of calls of `endure` without a plan
        self.other_run: Any = None  # the `OtherRun` for which the test is repeated
        self.doubts: list[str] | None = None  # those of `endure`, if the test judges its seeds together
        self.told: tuple[Exception, Any, Any] | None = None  # the error, shrunk failure and story of `raise_if_bad`
        self.not_ok: tuple[str, int, Any] | None = None  # the file and line that read `Swarm.ok`, and its cause
        self.explanation: Any = None  # the runner's own state
        self._is_marking = False

    @contextmanager
    def skipping(self, skip: Skip) -> Iterator[None]:
        """Skip the breakpoints of the code that clusters call in the block, unless ``skip`` is ``NONE``."""
        with ExitStack() as restore:
            restore.callback(setattr, self, "skip", self.skip)
            self.skip = self.skip if self.skip is Skip.RERUN else skip
            for name, attribute in ("sys", "breakpointhook"), ("pdb", "set_trace"), ("pytest", "set_trace"):
                if (hook := getattr(sys.modules.get(name), attribute, None)) is not None:
                    restore.callback(setattr, sys.modules[name], attribute, hook)
                    setattr(sys.modules[name], attribute, _Breakpoint(self, hook))
            yield

    @contextmanager
    def marking_output(self) -> Iterator[None]:
        """Remember the captured output of the block. It is left in place, since the test may read it, or pass."""
        starts, was_marking = [], self._is_marking
        handlers = sys.modules["logging"].root.handlers if "logging" in sys.modules else []
        logs: list[tuple[str, Any]] = [("log", getattr(handler, "stream", None)) for handler in handlers]
        for name, stream in [] if was_marking else [("stdout", sys.stdout), ("stderr", sys.stderr), *logs]:
            with suppress(Exception):  # it may be any object
                starts += [(name, stream, stream.tell())] if stream.readable() else []
        self._is_marking = True
        try:
            yield
        finally:
            self._is_marking, written = was_marking, set()  # pytest has two handlers with the same records
            for name, stream, start in starts:
                with suppress(Exception):
                    if stream.tell() > start:
                        stream.seek(start)
                        written.add((name, stream.read()))
            self.outputs += written


class _Breakpoint:
    """Stands in for a function that enters a debugger."""

    def __init__(self, log: RunLog, hook: Any) -> None:
        self._log, self._hook = log, hook

    @property
    def __call__(self) -> Any:  # a method would put its frame between the hook and its caller, and pdb would stop there
        skip = self._log.skip
        if skip is Skip.NONE or not (is_in_call() or skip in (Skip.SEARCH, Skip.RERUN)):
            return self._hook
        self._log.skipped.add(skip)
        return lambda *_arguments, **_options: None


_logs: list[RunLog] = []


@contextmanager
def logging_runs() -> Iterator[None]:
    """Keep a new log for the test that runs in the block."""
    _logs.append(RunLog())
    try:
        yield
    finally:
        _logs.pop()


def current_log() -> RunLog | None:
    """Return the log of the test that this thread runs, if there is one."""
    return _logs[-1] if _logs and _logs[-1].owner == (os.getpid(), threading.get_ident()) else None


@contextmanager
def hidden_runs(cluster: Any = None, strategy: str = "") -> Iterator[None]:
    """Mark the runs of a search or, given its cluster, the run of ``endure``, for which a shrunk one may be shown."""
    if (log := current_log()) is None:
        yield
        return
    is_search = cluster is None or log.skip is Skip.SEARCH
    skip = Skip.SEARCH if is_search else Skip.NONE if log.is_debugged else Skip.CANDIDATE
    try:
        with log.skipping(skip), log.marking_output():
            yield
    except Exception as error:
        log.endured = log.endured if is_search else (error, cluster, strategy)
        raise
    if not is_search and Skip.CANDIDATE in log.skipped:
        log.endured = None, cluster, strategy


def shown_run() -> AbstractContextManager[None]:
    """Mark the run that a failure shows, in which breakpoints stop."""
    return nullcontext() if (log := current_log()) is None else log.skipping(Skip.NONE)


@contextmanager
def without_output() -> Iterator[None]:
    """Discard the output of a repeated run, which the original has already shown."""
    with redirect_stdout(StringIO()), redirect_stderr(StringIO()):
        yield
