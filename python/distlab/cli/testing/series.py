"""The tests of ``--test-count`` as work for the runner of seeds: their folders, and how they are cancelled."""

from __future__ import annotations

import shutil
import signal
import sys
import traceback
from collections.abc import Generator
from concurrent.futures import Future, wait
from importlib import import_module
from pathlib import Path
from typing import Any

from ..._parallel._batches import Work
from ..._parallel._runner import HERE, Runner
from ..._parallel._workers import WorkerDied, Workers
from .. import store
from ..status import STOP_SIGNALS, Status
from ..terminal import show_error
from .run import Outcome, run_test
from .settings import Settings

_CLEANUP_SECONDS = 3
"""The time that a cancelled worker has to stop its nodes, before it is killed with them."""

_REPORT_SECONDS = 60
"""The time that an interrupted worker has to write its report."""


def run_tests(settings: Settings) -> Generator[Outcome, None, None]:
    """Yield the outcomes of the tests in the order of their seeds.

    Closing the generator cancels the later tests and removes their folders, so the store does not depend on ``--jobs``.
    """
    series = _Series(settings)
    try:
        with Runner(settings.seeds) as runner:
            for _, outcome, _ in runner.in_order(series, None if _uses_workers(settings) else HERE):
                yield outcome
                del series.folders[outcome.seed]
                series.awaited += 1
                if series.awaited in series.folders:
                    store.link_latest(series.folders[series.awaited])
    finally:
        kept = series.folders.pop(series.awaited, None)
        for folder in series.folders.values():
            shutil.rmtree(folder, ignore_errors=True)
    if kept is not None and (kept / store.REPORT).exists():
        show_error(f"report          {kept / store.REPORT}")
    runner.raise_if_interrupted()


def _uses_workers(settings: Settings) -> bool:
    """Return whether each test gets a new process. A Python client could otherwise keep state from an earlier test."""
    return settings.jobs > 1 or (settings.servers is not None and len(settings.seeds) > 1)


class _Series(Work):
    """Runs each test in a new folder. Workers are forked, which saves the imports; the virtual clock implies Linux."""

    is_batched = False

    def __init__(self, settings: Settings) -> None:
        super().__init__(settings)
        self.folders: dict[int, Path] = {}  # by seed, from the awaited one on
        self.awaited = settings.seeds.start
        self._is_valid = True

    def workers(self) -> Workers:
        import_module("distlab.cli.report")  # once, instead of in each worker
        self._workers = Workers(self.shared.jobs, _stop_on_first_signal, inherited=self.shared, reuses=False)
        return self._workers

    def may_begin(self) -> bool:
        return self._is_valid

    def part(self, runs: range) -> tuple[int, Path]:
        folder = self.folders[runs.start] = store.new_folder(self.shared.store, self.shared.workload)
        if runs.start == self.awaited:
            store.link_latest(folder)  # now, so that an interrupted test does not leave the link at an earlier verdict
        return runs.start, folder

    @staticmethod
    def execute(settings: Settings, part: tuple[int, Path], _is_overdue: object) -> tuple[int, Outcome | str]:
        try:
            return 1, run_test(settings, *part)
        except BaseException as error:  # a Rust panic is no Exception
            if not _uses_workers(settings) or isinstance(error, KeyboardInterrupt | SystemExit):
                raise
            return 1, f"{traceback.format_exc()}distlab: internal error; there is no verdict"

    def received(self, runs: range, result: Outcome | WorkerDied | str) -> Outcome:
        if not isinstance(result, Outcome):
            reason = result if isinstance(result, str) else "The process that ran this test was killed."
            result = Outcome(runs.start, self.folders[runs.start], Status.ERROR, {"reason": reason}, {})
        self._is_valid &= result.status == Status.VALID
        return result

    def cancel(self, running: dict[int, Future[Any]]) -> None:
        """Let the tests stop their nodes. The awaited one also writes its report."""
        for seed, task in running.items():
            self._workers.send_signal(task, signal.SIGTERM if seed == self.awaited else signal.SIGUSR1)
        wait(running.values(), _CLEANUP_SECONDS)
        if self.awaited in running:
            wait([running[self.awaited]], _REPORT_SECONDS)


def _stop_on_first_signal() -> None:
    """Let a stop signal interrupt the test only once, since the terminal and the parent both send one.

    SIGUSR1 cancels the test, which then writes no report.
    """
    received: list[int] = []

    def interrupt(number: int, _frame: object) -> None:
        received.append(number)
        if len(received) == 1:
            raise KeyboardInterrupt

    signal.signal(signal.SIGUSR1, lambda *_: sys.exit())
    for number in STOP_SIGNALS:
        if number == signal.SIGTERM or signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, interrupt)
