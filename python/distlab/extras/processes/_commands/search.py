"""Records the runs of a command's seeds, confirms failures by running them again alone, and shrinks them."""

from __future__ import annotations

from concurrent.futures import Executor, Future, ThreadPoolExecutor, wait
from contextlib import closing
from dataclasses import replace
from functools import partial
from typing import Any

from ...._parallel._batches import Work
from ...._parallel._progress import Progress
from ...._parallel._runner import Runner
from ...._parallel._workers import WorkerDied
from ...._support._process import cores
from .messages import is_port_in_use
from .result import MAX_LISTED, CommandRuns, SeedRun
from .shrinking import Shrinker
from .tracing import Job, Monitor, run_seed
from .trials import run_on

BUILDING = "building; the first build also compiles Go's standard library"

CONFIRMED_PER_GROUP = 2
"""The number of failures of a group that run again. If one of them does not repeat, all failures run again."""

MAX_UNDECIDED = 3
"""The search ends if this many seeds have run and none has a verdict."""

OUTPUT_BUDGET = 100_000_000
"""The number of characters of output after which only the last ``SHORT_OUTPUT`` of each run are kept."""
SHORT_OUTPUT = 2_000


class Search(Work):
    """Fills in a result, which is consistent whenever the search is interrupted."""

    is_batched = is_queued = False

    def __init__(self, job: Job, result: CommandRuns, executor: Any, jobs: int | None, monitor: Monitor) -> None:
        super().__init__((job, monitor if executor is None else None))
        self._result, self._monitor, self._executor, self.jobs = result, monitor, executor, jobs
        self._was_parallel = False
        self._output_length = self._ended = self._failed = 0
        self._activity = self._cancelled_at = ""

    def run(self, seeds: range, max_failures: int | None, progress: Progress, shrink: bool | None) -> None:
        """Run the seeds. No run is left on this process's threads when this returns or raises."""
        result = self._result
        progress.describe = lambda: self._describe(len(seeds))
        with Runner(seeds) as runner:
            with closing(runner.in_order(self, self._executor)) as runs:
                for _, run, _ in runs:
                    self._record(run)
                    is_undecided = len(result.undecided) == result.runs == MAX_UNDECIDED
                    if runner.remaining and (len(result.failures) == max_failures or is_undecided):
                        result.stopped = "undecided" if is_undecided else "max_failures"
                        runner.early.clear()
                        break
            if seeds[1:]:
                self._confirm_failures()
            if shrink or (shrink is None and seeds[1:]):
                self._shrink_failures(progress, is_thorough=bool(shrink))
        if runner.interrupt:
            result.stopped, result._interrupt = runner.stopped, runner.interrupt
            if self._cancelled_at:
                result.notices.append(f"interrupted with {self._cancelled_at}")
            for seed in sorted(runner.early):
                self._record(runner.early[seed].result)
            if self._was_parallel and any(group[0].repeats is None for group in result.groups):
                result.notices.append("some failures were not confirmed by running their seed alone")

    @staticmethod
    def execute(shared: tuple[Job, Monitor | None], seeds: range, _is_overdue: object) -> tuple[int, SeedRun]:
        job, monitor = shared
        return 1, run_seed(job, seeds.start, monitor)

    def workers(self) -> Executor:
        return ThreadPoolExecutor(self.jobs or cores())

    def may_begin(self) -> bool:
        self._was_parallel = True
        return True

    def received(self, runs: range, result: SeedRun | WorkerDied) -> SeedRun:
        if isinstance(result, WorkerDied):
            result = SeedRun(runs.start, "unsupported", f"its worker died: {result}")
        self._ended += 1
        self._failed += result.outcome == "failed"
        return result if self._activity else self._within_budget(result)

    def cancel(self, running: dict[int, Future[Any]]) -> None:
        try:
            if self._result.stopped == "max_failures" and not self._activity:
                self._activity = "waiting for the seeds that have started"
                wait(running.values())  # a killed run could leave a lock file, which fails the next
        finally:
            self._cancelled_at, self._monitor.is_cancelled = self._position(), True
            if self._executor is None:
                wait(running.values())

    def _position(self) -> str:
        oldest = min(self._monitor.times.copy().items(), default=None)
        return f"seed {oldest[0]} at {oldest[1]:.1f} s of virtual time" if oldest else ""

    def _describe(self, total: int) -> str:
        counts = (
            self._result._counts() if self._activity else f"{self._ended} of {total} seeds done, {self._failed} failed"
        )
        parts = [counts, self._activity, self._position(), BUILDING * self._monitor.is_building]
        for seed, name in sorted(self._monitor.awaited.copy().items())[:1]:
            parts.append(f"seed {seed} waits for {name}, which another run uses")
        return "; ".join(filter(None, parts))

    def _within_budget(self, run: SeedRun) -> SeedRun:
        self._output_length += len(run.output)
        if self._output_length <= OUTPUT_BUDGET or len(run.output) <= SHORT_OUTPUT:
            return run
        return replace(run, output=f"[distlab: only the end was kept]\n{run.output[-SHORT_OUTPUT:]}")

    def _record(self, run: SeedRun) -> None:
        result = self._result
        result.notices = list(dict.fromkeys([*result.notices, *run.notices]))
        result.unexplored = tuple(sorted({*result.unexplored, *run.unexplored}))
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

    def _shrink_failures(self, progress: Progress, *, is_thorough: bool) -> None:
        """Add a cause to the run that the report shows for each group, if the group repeats."""
        result, execute = self._result, partial(run_on, self._executor)
        self._cancelled_at = ""
        groups = [group for group in result.groups[:MAX_LISTED] if all(run.repeats is not False for run in group)]
        for group in groups:
            run = next((run for run in group if run.repeats), group[0])
            shrinker = Shrinker(self.shared[0], run, execute, shares=len(groups), is_thorough=is_thorough)
            progress.describe = partial(shrinker.describe, result._counts())
            try:
                shrinker.shrink()
            except KeyboardInterrupt:
                shrinker.cause = replace(shrinker.cause, stopped="interrupted")
                raise
            finally:
                result.failures[result.failures.index(run)] = replace(run, cause=shrinker.cause)

    def _alone(self, seed: int) -> SeedRun:
        self._activity, self._monitor.is_cancelled = "confirming a failure", False
        with Runner(range(seed, seed + 1)) as runner:
            runs: list[SeedRun] = [done.result for done in runner.in_order(self, self._executor)]
        runner.raise_if_interrupted()
        return runs[0]
