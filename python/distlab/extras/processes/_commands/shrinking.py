"""Removes switches and pauses from a failed run, as long as it fails in the same way."""

from __future__ import annotations

from collections.abc import Callable, Hashable
from contextlib import suppress
from dataclasses import replace

from .... import units
from ....cluster.faults.delta_debugging import minimize
from .causes.cause import Cause, Stop
from .causes.switches import Recording, Switch, Trial
from .result import SeedRun
from .tracing import Job

MAX_RUNS = 300
"""The number of runs after which the search for one cause ends."""

MAX_WORK = 20.0
"""The estimated CPU seconds for all causes of a report. Real time would give another result each time."""

THOROUGH_FACTOR = 20
"""The factor by which ``shrink=True`` raises both limits."""


class _Stopped(Exception):
    """Shrinking ends early."""


class Shrinker:
    """Shrinks one of ``shares`` failures. ``cause`` holds only what runs have shown, so it survives an interrupt."""

    def __init__(
        self,
        job: Job,
        failure: SeedRun,
        execute: Callable[[Job, int, Trial], tuple[SeedRun, Recording]],
        *,
        shares: int,
        is_thorough: bool,
    ) -> None:
        if job.targets[1:]:
            target = next(target for target in job.targets if failure.message.startswith(f"{target.name}: "))
            job = replace(job, targets=[target])
            failure = replace(failure, message=failure.message.removeprefix(f"{target.name}: "))
        self._job, self._failure, self._execute = job, failure, execute
        factor = THOROUGH_FACTOR if is_thorough else 1
        self._max_runs, self._work_left = factor * MAX_RUNS, factor * MAX_WORK / shares
        self._best: list[Switch] = []
        self._rejected = {hash(())}
        self.cause = Cause(is_thorough=is_thorough)

    def shrink(self) -> None:
        """Search for the cause, and confirm it with a last run that describes its switches."""
        with suppress(_Stopped):
            if self._failure.changes_files and not self.cause.is_thorough:
                raise self._stop("changes files")
            if self._accepts(*self._run(self._job, Trial([]))):
                return
            self._record()
            self._still_fails([switch for switch in self._best if switch.is_pause])
            self._remove_last()  # until this is done, the last switches mean nothing
            with suppress(_Stopped):
                self._remove_sites()
                minimize(self._best, self._still_fails)
            expected = self._best
            if not self._accepts(*self._run(self._job, Trial(expected, describes=True))) or self._best != expected:
                self.cause = Cause(runs=self.cause.runs, stopped="not repeatable")

    def describe(self, counts: str) -> str:
        """Return the line of progress."""
        left = f", {len(self._best):,} switches left" if self._best else ""
        return f"{counts}; shrinking seed {self._failure.seed}{left} (Ctrl+C prints the report)"

    def _record(self) -> None:
        """Begin with all switches of the seed, and without pauses if it also fails then."""
        run, recording = self._run(self._job, Trial())
        if run.key != self._failure.key:
            raise self._stop("not repeatable")
        self._accepts(run, recording)
        self.cause = replace(self.cause, original=len(self._best))
        if self.cause.pauses or (recording.switches is None and self._job.max_pause_ns):
            job = replace(self._job, max_pause_ns=0)
            run, recording = self._run(job, Trial())
            if run.key != self._failure.key:
                self.cause = replace(self.cause, without_pauses=run.outcome)
            elif self._accepts(run, recording):
                self._job = job
        if self.cause.switches is None:
            raise self._stop("too many switches")

    def _remove_last(self) -> None:
        """Bisect for the last switch that is needed. This works in any program, since the run before it stays."""
        too_few = 0
        while len(self._best) - too_few > 1:
            middle = (too_few + len(self._best)) // 2
            if self._still_fails(self._best[:middle]) is None:
                too_few = middle

    def _remove_sites(self) -> None:
        """Remove all switches of a place at once. If that shifts the run, a bug may still occur at another time."""

        def sites() -> list[Hashable]:
            return list(dict.fromkeys(switch.site for switch in self._best))

        def still_fails(kept: list[Hashable]) -> list[Hashable] | None:
            wanted = set(kept)
            return sites() if self._still_fails([switch for switch in self._best if switch.site in wanted]) else None

        if not self._still_fails(self._best[-1:]) and not still_fails([switch.site for switch in self._best[-1:]]):
            minimize(sites(), still_fails)

    def _still_fails(self, switches: list[Switch]) -> list[Switch] | None:
        """Return those of the switches that were made, if a run with them fails in the same way."""
        if switches == self._best:
            return switches
        if (key := hash(tuple(switch.id for switch in switches))) in self._rejected:
            return None
        if self.cause.runs >= self._max_runs or self._work_left <= 0:
            raise self._stop("limit")
        # A run that takes much longer than the failure has probably missed it, and may hang.
        limit_ns = min(self._job.limit_ns, int((2 * self._failure.time + 1) * units.SECOND))
        run, recording = self._run(replace(self._job, limit_ns=limit_ns), Trial(switches))
        if len(recording.switches or ()) < len(self._best) and self._accepts(run, recording):
            return self._best
        self._rejected.add(key)
        return None

    def _run(self, job: Job, trial: Trial) -> tuple[SeedRun, Recording]:
        run, recording = self._execute(job, self._failure.seed, trial)
        self._work_left -= recording.work
        self.cause = replace(self.cause, runs=self.cause.runs + 1)
        return run, recording

    def _accepts(self, run: SeedRun, recording: Recording) -> bool:
        """Make a run the cause if it fails in the same way, and return whether it does."""
        if run.key != self._failure.key or recording.switches is None:
            return False
        self._best = recording.switches
        pauses = sum(switch.is_pause for switch in self._best)
        self.cause = replace(
            self.cause,
            switches=len(self._best) - pauses,
            pauses=pauses,
            steps=tuple(recording.steps),
            output=run.output,
            without_pauses=self.cause.without_pauses if pauses else "",
        )
        return True

    def _stop(self, reason: Stop) -> _Stopped:
        self.cause = replace(self.cause, stopped=reason)
        return _Stopped()
