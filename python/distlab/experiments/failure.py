"""One run of a swarm: how it is made and repeated, its outcome, and the shrinking of a failure."""

from __future__ import annotations

import inspect
import pickle
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from threading import Event
from typing import Any, NamedTuple

import numpy as np

from .. import units
from .._saved import Savable
from .._usercode.watchdog import was_stopped
from ..checkers.verdict import Verdict
from ..cluster import Cluster
from ..cluster.invariants import Invariants
from ..cluster.journal import Diary
from ..cluster.plan import Plan, brief
from ..errors import (
    ConsistencyViolation,
    DistlabError,
    InvariantViolation,
    ParameterError,
    ParameterTypeError,
    UnknownNode,
    VacuousWarning,
)
from ..exploring.exploration import Exploration
from .ordeal import go_through, lead, prepare, violated

__all__ = ["Failure", "Make", "Outcome", "Run"]

STAGE = units.SECOND // 4
"""Interval between the checkpoints of a run without faults, from which shrinking resumes, in nanoseconds."""

Make = Callable[[int], Cluster]
"""Makes the cluster of a seed."""


@dataclass(frozen=True)
class Failure(Savable):
    """A run that failed, with everything needed to repeat it.

    Attributes
    ----------
    seed : int
        The seed of the cluster.
    broken : str
        What does not hold: an invariant, a consistency model, ``"serves again"`` (after the repair, requests are
        answered), ``"converges"`` (after the repair, nodes agree), or the name of an exception.
    detail : str
        What is wrong, in words.
    time : float
        When it happened, in seconds of simulated time.
    plan : Plan
        The faults.
    replay : str
        Code that repeats the run in any process, and ends with the same exception. It imports or contains your classes
        and functions. If it cannot, it raises an error that names what you must define first.
    """

    seed: int
    broken: str
    detail: str
    time: float
    plan: Plan
    replay: str
    run: Run = field(repr=False)
    _stopped: Exception | None = field(default=None, repr=False, compare=False)  # if a handler did not return

    def __reduce_ex__(self, protocol: Any) -> tuple[Any, ...]:
        return Savable.__reduce_ex__(replace(self, run=self.run.picklable()), protocol)

    def shrink(self) -> Failure:
        """Find the fewest, shortest and weakest faults that cause the same failure. Seed and workload stay the same.

        Examples
        --------
        >>> import distlab as dl
        >>> found = dl.swarm(lambda seed: dl.Raft(5, seed=seed, mutant="minority_quorum"), runs=20)
        >>> first = found.failures[0]
        >>> len(first.shrink().plan) <= len(first.plan), first.shrink().broken == first.broken
        (True, True)
        """
        if self._stopped is not None:
            return self  # each attempt would take the handler's whole time limit
        return self._least(Undisturbed(self.run, self.seed)) or self._least(None) or self

    def _least(self, undisturbed: Undisturbed | None) -> Failure | None:
        """The least plan, by runs that share their beginning or by whole ones; None: as a whole it does not fail."""
        time = self.time

        def fails(plan: Plan) -> bool:
            nonlocal time
            soon = round((time + 1) * units.SECOND)  # what fails amid the faults needs not go on for long
            most = soon if soon < self.run.healed else None
            if undisturbed is not None:
                error, now = undisturbed.go_through(plan, most)
            else:
                found = self.run(self.seed, self.run.make(self.seed), plan, most)
                error, now = found.error, found.cluster.now
            if error is None or violated(error) != self.broken:
                return False
            time = now
            return True

        if not fails(self.plan):
            return None
        least = self._again(self.plan.shrink(fails, weaken=True))
        while least is not None:
            # The shrunk plan may fail earlier than the original. Faults after that time have no effect.
            earlier = self._again(least.plan["0s" : f"{least.time + 1e-9:.9f}s"])
            if earlier is None or len(earlier.plan) >= len(least.plan):
                break
            least = earlier
        return least

    def _again(self, plan: Plan) -> Failure | None:
        """The same failure under another plan, if there is one."""
        found = self.run(self.seed, self.run.make(self.seed), plan)
        return found.failure() if found.error is not None and violated(found.error) == self.broken else None

    def _shrunk_exception(self) -> Exception:
        """Return the exception of the shrunk run, with its replay code in the message or in a note."""
        least, error = self, self._stopped
        repeats = error is None and self.run.make is not _not_pickled
        if repeats:
            least = self.shrink()
            error = self.run(self.seed, self.run.make(self.seed), least.plan).error
        if error is None:
            error = InvariantViolation(self.broken, self.detail, self.seed, time=self.time, plan=self.plan)
            if repeats:
                error.add_note("it did not fail again with the same seed: the code under test is not deterministic")
        if isinstance(error, InvariantViolation | ConsistencyViolation):
            error.replay = least.replay
        else:
            error.add_note(f"seed {self.seed}, replay:\n{least.replay}")
        return error

    def cluster(self, trace: str | None = None) -> Cluster:
        """Run the cluster again up to the failure, and return it. ``trace="full"`` records every message."""
        cluster = self.run.make(self.seed)
        if trace is not None:
            with units.called("trace", "level"):
                cluster.set_trace(trace, clear=True)  # type: ignore[arg-type]
        return self.run(self.seed, cluster, self.plan).cluster

    def __str__(self) -> str:
        faults = "\n".join(f"  {begin:g} s to {end:g} s: {brief(fault)}" for begin, end, fault in self.plan.strikes)
        what = f"{self.broken}: {self.detail} (seed {self.seed}, t = {self.time:.9g} s)"
        return f"{what}\n{faults}\nreplay:\n{self.replay}"

    __repr__ = __str__


@dataclass(frozen=True)
class Run:
    """The settings that all runs of a swarm share."""

    make: Make
    healed: int
    check: Callable[[Cluster], object] | None = None
    invariants: Invariants = True

    def __call__(
        self, seed: int, cluster: Cluster, plan: Plan, most: int | None = None, cancelled: Event | None = None
    ) -> Outcome:
        """Run the cluster of a seed through a plan, or only up to the time ``most``. A wrong set-up is raised."""
        seen: list[dict[str, int]] = []  # empty until the faults are planned
        said: object = None
        unchecked: Diary | None = None
        try:
            lead(cluster, plan, self.healed, self.invariants, seen.append, most, cancelled)
            if self.check is not None and most is None:
                unchecked = cluster._diary()
                said = self.check(cluster)
                heed(said)
        except Exception as error:
            is_argument = isinstance(error, ParameterError | TypeError | UnknownNode)
            is_set_up = not seen or str(getattr(error, "parameter", "")).startswith(
                ("tolerance.", "invariants[", "check()")
            )
            if (is_argument and is_set_up) or isinstance(error, VacuousWarning):
                raise
            return Outcome(self, seed, cluster, plan, seen[0] if seen else {}, error, said, unchecked)
        return Outcome(self, seed, cluster, plan, seen[0], None)

    def picklable(self) -> Run:
        """Return this run, or one that refuses to be repeated if its functions cannot be pickled."""
        try:
            pickle.dumps(self)
        except (pickle.PicklingError, AttributeError, TypeError, DistlabError):
            return Run(_not_pickled, self.healed)
        return self


def _not_pickled(seed: int) -> Cluster:
    allowed = "functions defined at the top of a module, to shrink or repeat a failure after pickling"
    problem = "a lambda or local function was left out of the pickle. Run the code in Failure.replay instead"
    raise ParameterError("make, check and invariants", seed, allowed, problem)


def heed(said: object) -> None:
    """Raise what is wrong with a run if its check has returned that."""
    if isinstance(said, list | tuple) and any(isinstance(it, Verdict | bool) and not it for it in said):
        raise ParameterTypeError("check()", said, "one result, such as all(...) of these")
    if inspect.iscoroutine(said) or inspect.isgenerator(said):
        said.close()
        raise ParameterTypeError("check()", said, "a result: an async def or a generator would never run")
    if isinstance(said, Verdict) or (isinstance(said, Exploration) and said.ok is False):
        said.raise_if_bad()
    if isinstance(said, bool | np.bool_) and not said:
        raise AssertionError("the check returned False")


class Undisturbed:
    """Copies of a run without faults at several times, to simulate only once what happens before the first fault."""

    def __init__(self, run: Run, seed: int) -> None:
        cluster = run.make(seed)
        self._run = run
        self._terms = prepare(cluster, run.healed, run.invariants)
        self._stages = [cluster]
        self._end: tuple[Exception, float] | None = None  # what broke without any fault, and when

    def go_through(self, plan: Plan, most: int | None) -> tuple[Exception | None, float]:
        """Run a plan, to its end or up to a time. Return the exception, if there was one, and when."""
        first = min((round(at * units.SECOND) for at, _ in plan), default=self._run.healed)
        cluster = self._before(first if most is None else min(first, most))
        if cluster is None:
            assert self._end is not None
            return self._end
        try:
            go_through(cluster, plan, self._terms, most=most)
            if self._run.check is not None and most is None:
                heed(self._run.check(cluster))
        except Exception as error:
            return error, cluster.now
        return None, cluster.now

    def _before(self, time_ns: int) -> Cluster | None:
        """The cluster at some time before, or just before, this one; None: it has broken by then."""
        latest = next((it for it in reversed(self._stages) if it._world.now < time_ns), self._stages[0])
        aim = time_ns - time_ns % STAGE - 1
        if aim - latest._world.now < STAGE:
            return latest.fork()
        if self._end is not None:
            return None
        stage = latest.fork()
        try:
            stage._run(aim, False)
        except Exception as error:
            self._end = error, stage.now
            return None
        self._stages.append(stage)
        self._stages.sort(key=lambda it: it._world.now)
        return stage.fork()


class Outcome(NamedTuple):
    """The outcome of a run."""

    run: Run
    seed: int
    cluster: Cluster
    plan: Plan
    seen: dict[str, int]
    error: Exception | None
    said: object = None
    """The result of the caller's check."""
    unchecked: Diary | None = None
    """The run before the caller's check, if it is that check that failed."""

    def failure(self) -> Failure:
        """Return the failure, with everything needed to repeat it."""
        error = self.error
        assert error is not None
        detail = getattr(error, "detail", None)
        words = detail if isinstance(detail, str) and detail else str(error).split("\n")[0]
        words = "; ".join([words, *getattr(error, "__notes__", ())])
        if self.unchecked is None:
            replay = self.cluster._diary().replay
        else:
            is_flag = isinstance(self.said, bool | np.bool_)
            line = "assert {}(cluster)" if is_flag else "{}(cluster)" + ("" if self.said is None else ".raise_if_bad()")
            replay = self.unchecked.replay_then(line, self.run.check)
        stopped = error if was_stopped(error) else None
        return Failure(self.seed, violated(error), words, self.cluster.now, self.plan, replay, self.run, stopped)
