"""Makes the recorded runs of shrinking one at a time, since they share files and ports."""

from __future__ import annotations

from concurrent.futures import Executor, Future, ThreadPoolExecutor, wait
from typing import Any

from ...._parallel._batches import Work
from ...._parallel._runner import Runner
from ...._parallel._workers import WorkerDied
from .causes.switches import Recording, Trial
from .result import SeedRun
from .tracing import Job, Monitor, run_trial


def run_on(executor: Any, job: Job, seed: int, trial: Trial) -> tuple[SeedRun, Recording]:
    """Make a run where the seeds have run, and do not show its output."""
    work = _TrialWork((job, trial, Monitor() if executor is None else None))
    with Runner(range(seed, seed + 1)) as runner:
        results: list[tuple[SeedRun, Recording]] = [done.result for done in runner.in_order(work, executor)]
    runner.raise_if_interrupted()
    return results[0]


class _TrialWork(Work):
    is_batched = is_queued = False
    jobs = 1

    @staticmethod
    def execute(shared: tuple[Job, Trial, Monitor | None], seeds: range, _is_overdue: object) -> tuple[int, Any]:
        job, trial, monitor = shared
        return 1, run_trial(job, seeds.start, trial, monitor or Monitor())

    def workers(self) -> Executor:
        return ThreadPoolExecutor(1)

    def received(self, runs: range, result: Any) -> Any:
        if isinstance(result, WorkerDied):
            return SeedRun(runs.start, "unsupported"), Recording(None, [], 0.0)
        return result

    def cancel(self, running: dict[int, Future[Any]]) -> None:
        if monitor := self.shared[-1]:
            monitor.is_cancelled = True
            wait(running.values())
