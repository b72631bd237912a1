"""Runs the tests of ``--test-count``, one after another or in parallel."""

from __future__ import annotations

import multiprocessing
import os
import shutil
import signal
import threading
import traceback
from collections import deque
from collections.abc import Generator
from importlib import import_module
from itertools import islice
from multiprocessing.connection import Connection, wait

from .. import store
from ..status import STOP_SIGNALS, Status
from .run import Outcome, run_test
from .settings import Settings

_CLEANUP_SECONDS = 3
"""The time that a cancelled worker has to stop its nodes, before it is killed with them."""


def in_sequence(settings: Settings) -> Generator[Outcome, None, None]:
    """Run the tests in this process, and yield their outcomes."""
    for seed in settings.seeds:
        folder = store.new_folder(settings.store, settings.workload)
        store.link_latest(folder)  # now, so that an interrupted test does not leave the link at an earlier verdict
        yield run_test(settings, seed, folder)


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
        for worker in workers:
            worker.process.terminate()
        for worker in workers:
            worker.join()
            if worker is not linked:
                shutil.rmtree(worker.folder, ignore_errors=True)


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
            signal.pthread_sigmask(signal.SIG_UNBLOCK, STOP_SIGNALS)
            sender.send(run_test(settings, self.seed, self.folder))
        except KeyboardInterrupt:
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

    def join(self) -> None:
        """Wait for the process to end, and kill it if it does not."""
        self.process.join(_CLEANUP_SECONDS)
        self.process.kill()
        self.process.join()
        self.pipe.close()

    def _failure(self, reason: str) -> Outcome:
        return Outcome(self.seed, self.folder, Status.ERROR, {"reason": reason}, {})


def _exit_with_parent() -> None:
    """End this process, and with it the nodes, when the parent is killed."""
    parent = multiprocessing.parent_process()
    assert parent is not None
    parent.join()
    os._exit(Status.ERROR)
