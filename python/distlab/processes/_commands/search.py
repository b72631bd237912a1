"""Runs the seeds of a command in parallel, and confirms failures by running them again alone."""

from __future__ import annotations

import uuid
from collections.abc import Callable
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from contextlib import suppress
from dataclasses import replace
from itertools import islice
from typing import Any

from ..._parallel._executors import worker_count
from ..._process import cores
from .messages import is_port_in_use
from .result import MAX_LISTED, CommandRuns, SeedRun
from .tracing import Job, Monitor, run_seed

CONFIRMED_PER_GROUP = 2
"""The number of failures of a group that run again. If one of them does not repeat, all failures run again."""

MAX_UNDECIDED = 3
"""The search ends if this many seeds have run and none has a verdict."""

OUTPUT_BUDGET = 100_000_000
"""The number of characters of output after which only the last ``SHORT_OUTPUT`` of each run are kept."""
SHORT_OUTPUT = 2_000

POLL_SECONDS = 0.2


class Search:
    """Fills in a result, which is consistent whenever the search is interrupted."""

    def __init__(
        self,
        job: Job,
        result: CommandRuns,
        executor: Any,
        jobs: int | None,
        monitor: Monitor,
        progress: Callable[[str], object],
    ) -> None:
        self._job, self._result, self._monitor, self._progress = job, result, monitor, progress
        self._executor, self._jobs = executor, jobs
        self._threads = ThreadPoolExecutor(jobs or cores())
        self._running: set[Future[SeedRun]] = set()
        self._early: dict[int, SeedRun] = {}  # runs that ended before one with a lower seed
        self._was_parallel = False
        self._output_length = 0

    def run(self, seeds: range, max_failures: int | None) -> None:
        """Run the seeds. No run is left on this process's threads when this returns or raises."""
        try:
            self._run_all(seeds, max_failures)
            if seeds[1:]:
                self._confirm_failures()
        except KeyboardInterrupt as interrupt:
            self._result.stopped, self._result._interrupt = "interrupted", interrupt
            if position := self._position():
                self._result.notices.append(f"interrupted with {position}")
            for seed in sorted(self._early):
                self._record(self._early[seed])
            if self._was_parallel and any(group[0].repeats is None for group in self._result.groups):
                self._result.notices.append("some failures were not confirmed by running their seed alone")
        finally:
            self._monitor.is_cancelled = True
            for future in self._running:
                future.cancel()
            with suppress(KeyboardInterrupt):  # a second Ctrl+C must not cost the report
                self._threads.shutdown()

    def _submit(self, seed: int) -> None:
        self._was_parallel |= bool(self._running)
        if self._executor is None:
            self._running.add(self._threads.submit(run_seed, self._job, seed, self._monitor))
        else:
            # Dask would answer a second call with the same arguments from its cache.
            self._running.add(self._executor.submit(_run_task, self._job, seed, uuid.uuid4().hex))

    def _position(self) -> str:
        oldest = min(self._monitor.times.copy().items(), default=None)
        return f"seed {oldest[0]} at {oldest[1]:.1f} s of virtual time" if oldest else ""

    def _wait(self, activity: str) -> list[SeedRun]:
        """Return the next runs that end, and report progress meanwhile."""
        while True:
            self._progress("; ".join(filter(None, [activity, self._position()])))
            done, self._running = wait(self._running, POLL_SECONDS, FIRST_COMPLETED)
            if done:
                return [future.result() for future in done]

    def _run_all(self, seeds: range, max_failures: int | None) -> None:
        """Record runs in the order of their seeds, so that the result does not depend on the workers."""
        result, waiting = self._result, iter(seeds)
        for seed in seeds:
            if len(result.failures) == max_failures or len(result.undecided) == result.runs == MAX_UNDECIDED:
                result.stopped = "max_failures" if result.failures else "undecided"
                break
            while seed not in self._early:
                workers = self._jobs or (cores() if self._executor is None else worker_count(self._executor))
                for new in islice(waiting, max(0, workers - len(self._running))):
                    self._submit(new)
                failed = len(result.failures) + sum(run.outcome == "failed" for run in self._early.values())
                done = result.runs + len(self._early)
                for run in self._wait(f"{done} of {seeds.stop - seeds.start} seeds done, {failed} failed"):
                    self._early[run.seed] = self._within_budget(run)
            self._record(self._early.pop(seed))
        self._early.clear()
        while self._running and result.failures:  # a killed run could leave a lock file, which fails the next
            self._wait(f"{result._counts()}; waiting for the seeds that have started")

    def _within_budget(self, run: SeedRun) -> SeedRun:
        self._output_length += len(run.output)
        if self._output_length <= OUTPUT_BUDGET or len(run.output) <= SHORT_OUTPUT:
            return run
        return replace(run, output=f"[distlab: only the end was kept]\n{run.output[-SHORT_OUTPUT:]}")

    def _record(self, run: SeedRun) -> None:
        result = self._result
        result.notices = list(dict.fromkeys([*result.notices, *run.notices]))
        if run.outcome == "passed":
            result.passed += 1
        else:
            (result.failures if run.outcome == "failed" else result.undecided).append(run)

    def _confirm_failures(self) -> None:
        result = self._result
        sample = [run for group in result.groups[:MAX_LISTED] for run in group[:CONFIRMED_PER_GROUP]]
        if not all(self._confirm(run) for run in sample):
            for run in [run for run in result.failures if run.repeats is None]:
                self._confirm(run)

    def _confirm(self, run: SeedRun) -> bool:
        """Run a failed seed alone, update its record, and return whether it failed alike."""
        result, again = self._result, self._alone(run.seed)
        index = result.failures.index(run)
        # A closed connection keeps its port for a minute of real time, so that a seed alone still meets the others.
        port_in_use = is_port_in_use(again.message)
        repeats = again.key == run.key and not port_in_use
        if port_in_use or (self._was_parallel and again.outcome != "failed"):
            result.undecided.append(replace(result.failures.pop(index), outcome="unconfirmed", repeats=False))
            result.undecided.sort(key=lambda run: run.seed)
        elif repeats or not self._was_parallel:
            result.failures[index] = replace(run, repeats=repeats)
        else:  # another seed may have caused the first message
            result.failures[index] = replace(self._within_budget(again), repeats=self._alone(run.seed).key == again.key)
        return repeats

    def _alone(self, seed: int) -> SeedRun:
        self._submit(seed)
        return self._wait(f"{self._result._counts()}; confirming a failure")[0]


def _run_task(job: Job, seed: int, _unique: str) -> SeedRun:
    return run_seed(job, seed)
