"""A single run of a swarm: its execution, its outcome, and the shrinking of a failure."""

from __future__ import annotations

import inspect
import pickle
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from threading import Event
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from .. import _deferred, units
from .._saved import Savable
from .._usercode.watchdog import was_stopped
from ..checkers.broadcast import BroadcastReport, BroadcastVerdict
from ..checkers.verdict import Verdict
from ..cluster import Cluster
from ..cluster.invariants import Invariants
from ..cluster.journal import RunRecord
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
from ..errors.runs import property_title
from ..exploring.exploration import Exploration
from .fault_run import prepare, run_and_check, run_plan, violated

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["Failure", "Make", "Outcome", "Run"]

CHECKPOINT_INTERVAL = units.SECOND // 4
"""Interval between the checkpoints of a run without faults, from which shrinking resumes, in nanoseconds."""

Make = Callable[[int], Cluster]
"""A function that creates the cluster for a seed."""


@dataclass(frozen=True)
class Failure(Savable):
    """A run that failed, with everything needed to repeat it.

    Attributes
    ----------
    seed : int
        The seed of the cluster.
    broken : str
        The violated property: the name of an invariant, a consistency model or an exception, or one of the recovery
        checks. These are ``"serves again"`` (liveness: requests complete after the last repair), ``"converges"`` (the
        nodes end up in the same state), and ``"comes to rest"`` (quiescence: no work stays pending). It is
        ``"WorkerDied"`` if the run ended its worker process; then ``time`` is 0 and ``plan`` is empty.
    detail : str
        A description of the violation.
    time : float
        The simulated time of the violation, in seconds. For a consistency model, it is when the offending operation
        completed. For a recovery check or a failed assertion after the run, it is the end of the run.
    plan : Plan
        The fault plan of the run.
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
    _stopped: Exception | None = field(default=None, repr=False, compare=False)  # set if it hung or ended its worker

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
            return self  # each attempt would take the handler's whole time limit, or end this process
        cluster = self.run.make(self.seed)
        if cluster._forks_by_replay:  # a checkpoint would save nothing
            cluster._release()
            return self._shrink(None) or self
        return self._shrink(Checkpoints(self.run, cluster)) or self._shrink(None) or self

    def _shrink(self, checkpoints: Checkpoints | None) -> Failure | None:
        """Shrink the plan, resuming from ``checkpoints`` if given. Return None if no full run confirms the failure."""
        time = units.seconds(self.run.healed)  # when the last run noticed the failure; self.time may be earlier

        def fails(plan: Plan) -> bool:
            nonlocal time
            soon = round((time + 1) * units.SECOND)  # a failure during the faults needs only a short run
            stop_ns = soon if soon < self.run.healed else None
            if checkpoints is not None:
                error, now = checkpoints.run_plan(plan, stop_ns)
            else:
                found = self.run(self.seed, self.run.make(self.seed), plan, stop_ns)
                error, now = found.error, found.cluster.now
                found.cluster._release()
            if error is None or violated(error) != self.broken:
                return False
            time = now
            return True

        if not fails(self.plan):
            return None
        shrunk = self._rerun(self.plan.shrink(fails, weaken=True))
        while shrunk is not None:
            # The shrunk plan may fail earlier than the original. Faults after that time have no effect.
            earlier = self._rerun(shrunk.plan["0s" : f"{shrunk.time + 1e-9:.9f}s"])
            if earlier is None or len(earlier.plan) >= len(shrunk.plan):
                break
            shrunk = earlier
        return shrunk

    def _rerun(self, plan: Plan) -> Failure | None:
        """Run another plan, and return its failure if it violates the same property."""
        found = self.run(self.seed, self.run.make(self.seed), plan)
        try:
            return found.failure() if found.error is not None and violated(found.error) == self.broken else None
        finally:
            found.cluster._release()

    def _shrunk_exception(self) -> Exception:
        """Return the exception of the shrunk run, with its replay code in the message or in a note."""
        shrunk, error = self, self._stopped
        repeats = error is None and self.run.make is not _not_pickled
        if repeats:
            shrunk = self.shrink()
            found = self.run(self.seed, self.run.make(self.seed), shrunk.plan)
            found.cluster._release()
            error = found.error
        if error is None:
            error = InvariantViolation(self.broken, self.detail, self.seed, time=self.time, plan=self.plan)
            if repeats:
                error.add_note("it did not fail again with the same seed: the code under test is not deterministic")
        if isinstance(error, InvariantViolation | ConsistencyViolation):
            error.replay = shrunk.replay
        else:
            error.add_note(f"seed {self.seed}, replay:\n{shrunk.replay}")
        return error

    def cluster(self, trace: str | None = None) -> Cluster:
        """Repeat the run until the failure is found, and return the cluster. ``trace="full"`` records every message."""
        cluster = self.run.make(self.seed)
        if trace is not None:
            with units.called("trace", "level"):
                cluster.set_trace(trace, clear=True)  # type: ignore[arg-type]
        return self.run(self.seed, cluster, self.plan).cluster

    def __str__(self) -> str:
        faults = "\n".join(f"  {begin:g} s to {end:g} s: {brief(fault)}" for begin, end, fault in self.plan.episodes)
        headline = f"{property_title(self.broken)}: {self.detail} (seed {self.seed}, t = {self.time:.9g} s)"
        return f"{headline}\n{faults}\nreplay:\n{self.replay}"

    __repr__ = __str__

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot the fault plan and the time of the violation: see :func:`distlab.plot.failure`.

        Examples
        --------
        >>> import distlab as dl
        >>> found = dl.swarm(lambda seed: dl.Raft(5, seed=seed, mutant="minority_quorum"), runs=5)
        >>> found.failures[0].plot().get_xlabel()
        'time (s)'
        """
        return _deferred.plot.failure(self, ax, **options)


@dataclass(frozen=True)
class Run:
    """The settings that all runs of a swarm share. ``healed`` is the time of the final repair, in nanoseconds."""

    make: Make
    healed: int
    check: Callable[[Cluster], object] | None = None
    invariants: Invariants = True

    def __call__(
        self, seed: int, cluster: Cluster, plan: Plan, stop_ns: int | None = None, cancelled: Event | None = None
    ) -> Outcome:
        """Run a cluster through a plan, optionally stopping at ``stop_ns``. An invalid setup raises its error."""
        seen: list[dict[str, int]] = []  # empty until the faults are scheduled
        result: object = None
        unchecked: RunRecord | None = None
        try:
            run_and_check(cluster, plan, self.healed, self.invariants, seen.append, stop_ns, cancelled)
            if self.check is not None and stop_ns is None:
                unchecked = cluster._run_record()
                result = self.check(cluster)
                raise_if_failed(result)
        except Exception as error:
            is_argument = isinstance(error, ParameterError | TypeError | UnknownNode)
            is_set_up = not seen or str(getattr(error, "parameter", "")).startswith(
                ("tolerance.", "invariants[", "check()")
            )
            is_set_up |= getattr(error, "parameter", "") == "client"  # a client of hosts lacks a method
            if (is_argument and is_set_up) or isinstance(error, VacuousWarning):
                raise
            return Outcome(self, seed, cluster, plan, seen[0] if seen else {}, error, result, unchecked)
        return Outcome(self, seed, cluster, plan, seen[0], None)

    def picklable(self) -> Run:
        """Return this run or, if its functions cannot be pickled, a stub that raises an error when it is repeated."""
        try:
            pickle.dumps(self)
        except (pickle.PicklingError, AttributeError, TypeError, DistlabError):
            return self.without_functions()
        return self

    def without_functions(self) -> Run:
        """Return a stub that raises an error when it is repeated."""
        return Run(_not_pickled, self.healed)


def _not_pickled(seed: int) -> Cluster:
    allowed = "functions defined at the top of a module, to shrink or repeat a failure after pickling"
    problem = "a lambda or local function was left out of the pickle. Run the code in Failure.replay instead"
    raise ParameterError("make, check and invariants", seed, allowed, problem)


def raise_if_failed(result: object) -> None:
    """Raise an error if the result of the caller's check indicates a failure."""
    verdicts = (Verdict, BroadcastReport, BroadcastVerdict, bool)
    if isinstance(result, list | tuple) and any(isinstance(it, verdicts) and not it for it in result):
        raise ParameterTypeError("check()", result, "a single result: combine several with all(...)")
    if inspect.iscoroutine(result) or inspect.isgenerator(result):
        result.close()
        raise ParameterTypeError(
            "check()", result, "a plain function's result: a coroutine or generator would never run"
        )
    if isinstance(result, Verdict | BroadcastReport) or (isinstance(result, Exploration) and result.ok is False):
        result.raise_if_bad()
    if isinstance(result, BroadcastVerdict) and not result:
        raise AssertionError(result.explanation)
    if isinstance(result, bool | np.bool_) and not result:
        raise AssertionError("the check returned False")


class Checkpoints:
    """Checkpoints of a run without faults, so that shrinking simulates the time before the first fault only once."""

    def __init__(self, run: Run, cluster: Cluster) -> None:
        self._run = run
        self._criteria = prepare(cluster, run.healed, run.invariants)
        self._checkpoints = [cluster]
        self._end: tuple[Exception, float] | None = None  # the error without any fault, and its time

    def run_plan(self, plan: Plan, stop_ns: int | None) -> tuple[Exception | None, float]:
        """Run a plan to its end or to ``stop_ns``. Return the exception, if any, and the time reached."""
        first = min((round(at * units.SECOND) for at, _ in plan), default=self._run.healed)
        cluster = self._before(first if stop_ns is None else min(first, stop_ns))
        if cluster is None:
            assert self._end is not None
            return self._end
        try:
            run_plan(cluster, plan, self._criteria, stop_ns=stop_ns)
            if self._run.check is not None and stop_ns is None:
                raise_if_failed(self._run.check(cluster))
        except Exception as error:
            return error, cluster.now
        return None, cluster.now

    def _before(self, time_ns: int) -> Cluster | None:
        """Return a fork from shortly before ``time_ns``, or None if the run fails by then without any fault."""
        latest = next((it for it in reversed(self._checkpoints) if it._world.now < time_ns), self._checkpoints[0])
        target = time_ns - time_ns % CHECKPOINT_INTERVAL - 1
        if target - latest._world.now < CHECKPOINT_INTERVAL:
            return latest.fork()
        if self._end is not None:
            return None
        checkpoint = latest.fork()
        try:
            checkpoint._run(target, False)
        except Exception as error:
            self._end = error, checkpoint.now
            return None
        self._checkpoints.append(checkpoint)
        self._checkpoints.sort(key=lambda it: it._world.now)
        return checkpoint.fork()


class Outcome(NamedTuple):
    """The outcome of a run. ``error`` is None if it passed, and ``seen`` holds its coverage counts."""

    run: Run
    seed: int
    cluster: Cluster
    plan: Plan
    seen: dict[str, int]
    error: Exception | None
    result: object = None
    """The result of the caller's check."""
    unchecked: RunRecord | None = None
    """The record of the run before the caller's check, if that check failed."""

    def failure(self) -> Failure:
        """Return the failure, with everything needed to repeat it."""
        error = self.error
        assert error is not None
        detail = getattr(error, "detail", None)
        message = detail if isinstance(detail, str) and detail else str(error).split("\n")[0]
        message = "; ".join([message, *getattr(error, "__notes__", ())])
        if self.unchecked is None:
            replay = self.cluster._run_record().replay
        else:
            is_flag = isinstance(self.result, bool | np.bool_)
            line = (
                "assert {}(cluster)" if is_flag else "{}(cluster)" + ("" if self.result is None else ".raise_if_bad()")
            )
            replay = self.unchecked.replay_then(line, self.run.check)
        stopped = error if was_stopped(error) else None
        time = self.cluster.now
        if isinstance(error, ConsistencyViolation):
            time = error.verdict._time(time)
        elif isinstance(error, InvariantViolation) and error.seed == self.cluster.seed and error.step:
            time = min(error.time, time)  # one that the caller's code raises may have no time
        return Failure(self.seed, violated(error), message, time, self.plan, replay, self.run, stopped)
