"""Runs the tests of ``--test-count``, one after another or in parallel."""

from __future__ import annotations

import multiprocessing
import os
import shutil
import signal
import sys
import threading
import traceback
from collections import deque
from collections.abc import Collection, Generator
from importlib import import_module
from itertools import islice
from multiprocessing.connection import Connection, wait
from pathlib import Path

from .. import store
from ..status import STOP_SIGNALS, Status
from ..terminal import show_error
from .run import Outcome, run_test
from .settings import Settings

_CLEANUP_SECONDS = 3
"""The time that a cancelled worker has to stop its nodes, before it is killed with them."""

_REPORT_SECONDS = 60
"""The time that an interrupted worker has to write its report."""


def in_sequence(settings: Settings) -> Generator[Outcome, None, None]:
    """Run the tests in this process, and yield their outcomes."""
    for seed in settings.seeds:
        folder = store.new_folder(settings.store, settings.workload)
        store.link_latest(folder)  # now, so that an interrupted test does not leave the link at an earlier verdict
        try:
            yield run_test(settings, seed, folder)
        except KeyboardInterrupt:
            _show_report(folder)
            raise


def in_parallel(settings: Settings) -> Generator[Outcome, None, None]:
    """Run each test in a process of its own, and yield the outcomes in the order of the seeds.

    Closing the generator cancels the later tests and removes their folders, so the store ends up as after
    :func:`in_sequence`.
    """
    import_module("distlab.cli.report")  # once, instead of in each worker
    seeds = iter(settings.seeds)
    workers: deque[_Worker] = deque()
    linked = None
    try:
        while True:
            for seed in islice(seeds, settings.jobs - sum(it.outcome is None for it in workers)):
                workers.append(_Worker(settings, seed))
            if not workers:
                return
            if linked is not workers[0]:
                linked = workers[0]
                store.link_latest(linked.folder)
            if (outcome := workers[0].outcome) is not None:
                workers.popleft()
                yield outcome
                continue
            ready = wait([it.pipe for it in workers if it.outcome is None])
            for worker in workers:
                if worker.pipe in ready and worker.collect().status != Status.VALID:
                    seeds = iter(())
    finally:
        _stop(workers, linked)


def _stop(workers: Collection[_Worker], kept: _Worker | None) -> None:
    """End the workers. The one that is kept writes its report, and the folders of the others are removed."""
    try:
        for worker in workers:
            worker.send(signal.SIGTERM if worker is kept else signal.SIGUSR1)
        for worker in workers:
            if worker is not kept:
                worker.join()
                shutil.rmtree(worker.folder, ignore_errors=True)
        if kept is not None and kept in workers:
            kept.join(_REPORT_SECONDS)
            _show_report(kept.folder)
    finally:  # a second Ctrl+C does not wait
        for worker in workers:
            worker.process.kill()


def _show_report(folder: Path) -> None:
    if (report := folder / store.REPORT).exists():
        show_error(f"report          {report}")


class _Worker:
    """A process that runs one test. It is forked, which saves the imports; the virtual clock implies Linux."""

    def __init__(self, settings: Settings, seed: int) -> None:
        self.seed = seed
        self.folder = store.new_folder(settings.store, settings.workload)
        self.outcome: Outcome | None = None
        context = multiprocessing.get_context("fork")
        self.pipe, sender = context.Pipe(duplex=False)
        self.process = context.Process(target=self._work, args=(settings, sender), daemon=True)
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS)  # until the child can handle them quietly
        try:
            self.process.start()
        finally:
            sender.close()
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)

    def _work(self, settings: Settings, sender: Connection) -> None:
        """Run the test in the child, and send its outcome to the parent."""
        try:
            threading.Thread(target=_exit_with_parent, daemon=True).start()
            _stop_on_first_signal()
            signal.pthread_sigmask(signal.SIG_UNBLOCK, STOP_SIGNALS)
            sender.send(run_test(settings, self.seed, self.folder))
        except (KeyboardInterrupt, SystemExit):
            pass
        except BaseException:
            sender.send(self._failure(f"{traceback.format_exc()}distlab: internal error; there is no verdict"))
        finally:
            os._exit(0)

    def collect(self) -> Outcome:
        """Receive and return the outcome, and wait for the end of the process."""
        try:
            outcome: Outcome = self.pipe.recv()
        except (EOFError, OSError):
            outcome = self._failure("The process that ran this test was killed.")
        self.outcome = outcome
        self.join()
        return outcome

    def send(self, number: int) -> None:
        """Send a signal to the process, unless it has ended."""
        if self.process.pid is not None and self.process.is_alive():
            os.kill(self.process.pid, number)

    def join(self, seconds: float = _CLEANUP_SECONDS) -> None:
        """Wait for the process to end, and kill it if it does not."""
        self.process.join(seconds)
        self.process.kill()
        self.process.join()
        self.pipe.close()

    def _failure(self, reason: str) -> Outcome:
        return Outcome(self.seed, self.folder, Status.ERROR, {"reason": reason}, {})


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


def _exit_with_parent() -> None:
    """End this process, and with it the nodes, when the parent is killed."""
    parent = multiprocessing.parent_process()
    assert parent is not None
    parent.join()
    os._exit(Status.ERROR)
