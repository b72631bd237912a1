"""The beginning of a run, running it in simulated time, and repeating it."""

from __future__ import annotations

import math
from abc import abstractmethod
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Self, cast

from .. import units
from .._core import nanoseconds
from ..errors import ParameterError, ParameterTypeError
from ..errors.guesses import explains_options, suggests_options
from ..measure.caveats import DEADLINE, Caveat, collect, reported, scope_of
from ..units import Duration
from .faults import watching
from .faults.fault_effects import FaultEffects
from .faults.injection import Schedule
from .interface import ClusterInterface, SwarmState
from .options import TraceLevel
from .placement import NodeRegions
from .replay.journal import Journal
from .running import EndlessRunWatch, progress_bar, without_arguments
from .workloads.operation import Op

if TYPE_CHECKING:
    from .base import Cluster

__all__ = ["Timed"]


def initial_attributes() -> dict[str, Any]:
    """Return the attributes that every cluster begins with, also one that is created without its constructor."""
    members = {"_journal": Journal(), "_effects": FaultEffects(), "_regions": NodeRegions(), "_swarm": SwarmState()}
    return {**members, "_scheduled": [], "_lineage": object()}


@suggests_options
class Timed(ClusterInterface):
    """Runs a cluster in simulated time, calls scheduled Python code when it is due, and repeats the run."""

    _warned: frozenset[str]
    # The time at which the latest run_until() gave up, if it did, and whether it had the default timeout.
    _last_deadline: tuple[int | None, bool] = (None, False)
    _step_ns = 0.0  # the longest usual step on the machine that the user has stated, as in `Pace`
    _lineage: object  # token shared by a cluster and its forks, compared by identity

    # In Cluster itself, this would hide the parameters of __init__ from inspect.signature.
    def __new__(cls, *arguments: Any, **options: Any) -> Self:
        self = super().__new__(cls)
        vars(self).update(initial_attributes())
        self._journal.made = (arguments, options)
        watching.made(self)
        return self

    @abstractmethod
    def _after_run(self) -> None:
        """Report the problems that only running can show."""

    def _shares_lineage(self, other: Cluster) -> bool:
        """Return whether another cluster is this one, or is related to it by forks."""
        return other._lineage is self._lineage

    @property
    def now(self) -> float:
        """The simulated time, in seconds. Reading it warns where :meth:`run_until` has reached its default timeout."""
        now = units.seconds(now_ns := self._world.now)
        deadline_ns, is_default = self._last_deadline
        if now_ns == deadline_ns:
            if is_default:
                return reported(now, self._deadline_caveats(), scope_of(self), "now")
            # A program that chose the timeout may expect it to pass. Only a sweep's table would hide that it did.
            collect(now, self._deadline_caveats(), "now")
        return now

    def _deadline_caveats(self) -> list[Caveat]:
        if self._world.now != self._last_deadline[0]:
            return []
        advice = "give it a longer timeout=, and check that it returns True"
        if not self._is_real_time and not self._whole._scheduled and not self._whole._world.pending(payload=False):
            advice = "no event is left, so waiting cannot help: count the runs in which it returns False"
        cause = f"run_until() gave up at {units.seconds(self._world.now):g} s, so the time is only a lower bound"
        return [Caveat(DEADLINE, ("now",), f"{cause}; {advice}")]

    def _is_built_faulty(self) -> bool:
        """Return whether an option of the constructor has made a node faulty, which the fault log does not show."""
        return False

    def _run_to_deadline(self, timeout: Duration, run: Callable[[int], bool]) -> bool:
        self._last_deadline = None, False
        return self._run_with_callbacks(self._world.now + nanoseconds(timeout, "timeout"), run) or self._give_up(
            timeout
        )

    def _give_up(self, timeout: Duration) -> bool:
        """Record that ``run_until`` has reached its timeout, and return its result, False."""
        self._last_deadline = self._world.now, isinstance(timeout, str) and timeout == "60s"
        return False

    def _give_up_ns(self) -> float | None:
        """Return the longest time for which a client awaits a response, with its retries; None if it never gives up."""
        return None

    def _allowance_ns(self, clients: int) -> float:
        """Return the time that a deadline allows for stated work, if so many clients send requests at once."""
        return 0.0

    def _known_beginning(self) -> float | None:
        """Return -inf if the cluster serves at once, or None if its requests must show the end of its start-up."""
        parts = cast("Cluster", self)._whole._named_parts().values() or [self]
        return -math.inf if all(part._serves_at_once for part in parts) else None

    def _is_too_late(self, time_ns: int) -> bool:
        """Return whether it is an error to run until this time, or to schedule something for it."""
        return time_ns < self._world.now

    def _require_runnable(self) -> None:
        """Raise an error if the cluster is only a description."""

    def _begin_own_run(self) -> None:
        """Tell the systems that have copied this cluster that it runs by itself, before its clock shows that."""
        if (original := vars(self).get("_original")) is not None:
            original.settle()

    def step(self) -> bool:
        """Process the next event. Returns False if there is none."""
        self._require_runnable()
        self._journal.is_between = True
        with self._annotating_violations():
            return self._world.step()

    def run_for(self, duration: Duration, *, progress: bool = False) -> Self:
        """Run for a certain simulated time, and return the cluster.

        Parameters
        ----------
        duration : float, str or timedelta
            Seconds, or text such as ``"150ms"``.
        progress : bool
            Whether to show a progress bar (needs ``tqdm``).
        """
        return self._run(self._world.now + nanoseconds(duration, "duration"), progress)

    @explains_options({"duration": "use run_for({value}), or give the time at which to stop as until="})
    def run(self, until: Duration | None = None, *, progress: bool = False) -> Self:
        """Run until a simulated time; with None, until no event is left. Returns the cluster.

        With None, a cluster with periodic timers never runs out of events, so it runs until you interrupt it. So
        does a workload without an end. After two seconds of real time, a warning says so.

        Raises
        ------
        ParameterError
            If the time is in the past.
        """
        if until is None:
            self._require_runnable()
            self._run_scheduled_code()
            with self._annotating_violations():
                self._world.run_until(None, EndlessRunWatch(self._world))
            self._journal.is_between = False
            self._after_run()
            return self
        time_ns = nanoseconds(until, "until")
        if self._is_too_late(time_ns):
            raise ParameterError("until", until, f"a time that is not in the past (now is {self._now:g} s)")
        return self._run(time_ns, progress)

    def run_until(self, condition: Op | Callable[..., object], timeout: Duration | None = None) -> bool:
        """Run until an operation completes or a condition holds, for at most ``timeout`` of simulated time.

        Parameters
        ----------
        condition : Op or callable
            An operation, or a callable without arguments or with the cluster as its argument, called after every event.
        timeout : float, str or timedelta, optional
            The simulated time after which to give up; by default 60 s. A MapReduce job has no such default: it is
            awaited for as long as it progresses.

        Returns
        -------
        bool
            Whether the operation has completed, or the condition holds.

        Raises
        ------
        LivelockError
            If a job without a ``timeout`` makes no progress for 10 simulated minutes, and for as long as it had.

        Examples
        --------
        >>> import distlab as dl
        >>> raft = dl.Raft(3, seed=1)
        >>> raft.run_until(raft.has_leader)
        True
        """
        wait = "60s" if timeout is None else timeout
        nanoseconds(wait, "timeout")  # is checked even if the condition already holds
        if isinstance(condition, Op):
            op = condition
            if not self._shares_lineage(op._cluster):
                raise ParameterError("condition", op, "an operation of this cluster, or of one it was forked from")
            periods = op._waiting_periods(cast("Cluster", self), wait) if timeout is None else [wait]
            return any(
                self._run_to_deadline(period, lambda until: self._world.run_op(op.number, until)) for period in periods
            )
        if not callable(condition):
            raise ParameterTypeError("condition", condition, "an operation, or a callable")
        self._begin_own_run()
        holds = without_arguments(condition, cast("Cluster", self))
        if holds():
            return True
        return self._run_to_deadline(wait, lambda until: self._world.run_while(lambda: not holds(), until))

    def again(self, *, trace: TraceLevel = "full") -> Self:
        """Repeat the run so far on a new cluster with another trace level, and return that cluster.

        Parameters
        ----------
        trace : {"full", "summary", "off"}
            The trace level of the repeated run.

        Raises
        ------
        ParameterError
            If the run cannot be repeated: the cluster was loaded from a file, or your own code behaved differently.

        Examples
        --------
        >>> import distlab as dl
        >>> raft = dl.Raft(3, seed=7).run_for("1s")
        >>> raft.trace.level, len(raft.again().trace.rows("send"))
        ('summary', 72)
        """
        diary, allowed = self._run_record(), "a deterministic cluster that was created in this process"
        if not diary.is_complete:
            raise ParameterError(
                "cluster", self, allowed, "it was loaded from a file, or too many calls were made on it"
            )
        level = units.choice(trace, "trace", ("off", "summary", "full"))
        world = self._world
        found = diary.again(world.events, trace=level)
        if not world.manual:
            found._world.run_until(world.now)
        if found._world.fingerprint != world.fingerprint:
            problem = (
                "the same calls gave a different run: some code uses random numbers or time from outside the simulator"
            )
            raise ParameterError("cluster", self, allowed, problem)
        found._warned, found._last_deadline = self._warned, self._last_deadline
        return cast("Self", found)

    def _run(self, time_ns: int, progress: bool) -> Self:
        with self._annotating_violations(), progress_bar(progress, self._world.now, time_ns) as report:
            self._run_with_callbacks(time_ns, lambda until: bool(self._world.run_until(until, report)) and False)
        return self

    def _run_scheduled_code(self) -> None:
        """Run until all scheduled Python code has been called, including code that it schedules."""
        while self._scheduled:
            self._run(max(self._scheduled[0][0], self._world.now), False)

    def _run_with_callbacks(self, time_ns: int, run: Callable[[int], bool]) -> bool:
        self._require_runnable()
        journal = self._journal
        with self._annotating_violations():
            while self._scheduled and self._scheduled[0][0] <= time_ns:
                between = journal.is_between and self._scheduled[0][0] < self._world.now  # step() has passed its time
                journal.is_between = True
                if run(self._scheduled[0][0]):
                    return True
                _, action = self._scheduled.pop(0)
                journal.is_between = between
                with journal.recording_nested_calls():
                    action(self)
            journal.is_between = True
            journal.is_between = run(time_ns)
            self._after_run()
        return journal.is_between

    def at(self, time: Duration) -> Schedule:
        """Schedule faults for a simulated time: ``raft.at("5s").crash("n0").at("8s").recover("n0")``.

        Raises
        ------
        ParameterError
            If the time is in the past.
        """
        time_ns = nanoseconds(time, "time")
        if self._is_too_late(time_ns):
            raise ParameterError("time", time, f"a time that is not in the past (now is {self._now:g} s)")
        return Schedule(cast("Cluster", self), time_ns)
