"""Shrinks the failures that show only at the end of a run: those of the recovery, and of the caller's check.

Such a check may also fail for lack of requests or of time, which says nothing about the bug. So a run without requests
is tried first, and every candidate must also fail under the whole load after the repair. That load stays if a candidate
passes only because of it, or if it might cure the violation in a correct system.
"""

from __future__ import annotations

import random
from bisect import bisect_left
from contextlib import suppress
from dataclasses import replace
from itertools import pairwise

from ... import units
from ..._usercode.quitting import raise_if_quit
from ...cluster import Cluster
from ...cluster.faults.event_schedule import EventSchedule
from ...cluster.faults.plan import Plan, _ns
from ...cluster.faults.tolerance import Tolerance
from ...cluster.replay.repeating import repetition
from ...errors.vacuous import quietly
from ..stories.recording import rows_of
from .random_plans import tolerated
from .run import RECOVERY_CHECKS, Outcome, Run, raise_if_failed
from .shrinking import GAP, MAX_SCHEDULE, Shrinker, _retimed

__all__ = ["EndShrinker"]

RESOLUTION = units.SECOND // 200
"""The precision with which the earliest time of the last repair is searched, in nanoseconds."""

SAMPLES = 16
"""The number of times at which the caller's check is tried on a run without faults."""

SLACK = units.SECOND // 20
"""The time by which a check may fail later, since messages get other delays when a request is removed."""

LOADS, LOAD_STRIDE = 12, 101
"""The number of loads that are tried after a schedule, and the number of requests between their first ones."""

LONG_GAP = 10 * units.SECOND
"""The length above which an idle period is also shortened before the violation of an invariant."""

ROUND_TIME = units.SECOND // 10
"""A time of which the periods of most timers are a multiple or a divisor."""

SHORT_HEALS = 2 * units.SECOND
"""The time to recover with which a failure of a recovery check is shrunk first."""

MAX_GAPS = 12
"""The number of the longest idle periods that are shortened one by one."""


class EndShrinker(Shrinker):
    """A :class:`Shrinker` that also moves the last repair, and shortens the load after it."""

    evident_ns: int | None = None
    """The time from which the caller's check fails, if no candidate has passed it after failing it."""

    _ends_with_plan = False  # whether the last repair of a candidate is at the end of its schedule
    _checks_early = False  # whether the caller's check is also called on runs that are stopped early
    _needs_load = False  # whether some run has failed only for lack of the load after the repair

    def shrink(self, *, faults_only: bool, is_random: bool) -> None:
        options = {"faults_only": faults_only, "is_random": is_random}
        with suppress(KeyboardInterrupt):
            if self._broken not in RECOVERY_CHECKS or not self._shrink_impatiently(**options):
                self._shrink_once(**options)

    def _shrink_impatiently(self, *, faults_only: bool, is_random: bool) -> bool:
        """Shrink with a short ``heals``, which each failing candidate waits out. Return whether that is done."""
        make = self.run.make
        if not _shorten_heals(fresh := self.run.make(self._seed)):
            fresh._release()
            return False

        def impatient(seed: int) -> Cluster:
            _shorten_heals(cluster := make(seed))
            return cluster

        run = replace(self.run, make=impatient)
        quick = EndShrinker(run, self._seed, self.plan, self._broken, self._deadline, self._done)
        quick._shrink_once(faults_only=faults_only, is_random=is_random)
        if quick.plan == self.plan and quick.is_complete:  # it may not fail at all in so short a time
            return False
        whole_run, whole = self.run, self.plan
        self.run, self.plan = replace(quick.run, make=make), quick.plan  # Ctrl+C may interrupt the long runs below
        for own in (self.run, whole_run) if quick.is_complete else (self.run,):
            with repetition(lambda: make(self._seed), traced=False) as cluster:
                if not self._is_same(own(self._seed, cluster, quick.plan).error):
                    self.run, self.plan = whole_run, whole
                    return not quick.is_complete
        self.is_complete = quick.is_complete
        return True

    def _shrink_once(self, *, faults_only: bool, is_random: bool) -> None:
        self._whole_run, self._whole_load = self.run, self.plan._after_repair_ns
        super().shrink(faults_only=faults_only, is_random=is_random)
        self.run = self._run_of(self.plan)
        if self._needs_load:
            self.plan = self.plan.copy()._followed_by(*self._whole_load)

    def _shrink_run(self, first: Outcome, *, faults_only: bool, is_random: bool) -> None:
        cluster = first.cluster
        self._has_free_times = not tolerated(cluster, None)[1] and "lasts" not in vars(cluster.tolerance)
        if self._is_early or faults_only or cluster._forks_by_replay:
            return super()._shrink_run(first, faults_only=faults_only, is_random=is_random)
        if self._broken not in RECOVERY_CHECKS and self._fails_when_idle():
            self._needs_load = True
            if self._fails(self.plan[:0]._with(None), None, replace(self.run, healed=self._begin_ns + 1)):
                return self._shrink_only_faults(has_load=bool(cluster._loaded))
        self._may_retime_faults = self._has_free_times
        self._ends_with_plan, whole = True, self.plan
        self._repair_earlier()
        self._shrink_plan(is_random=is_random)
        if first.unchecked is not None and first.unchecked.now_ns == cluster._view.now_ns:  # the check runs nothing
            self._checks_early = self._is_early = not self._is_transient() and self._find_evident_time() is not None
            self._time_ns += 0 if self._freedom.messages else SLACK
            self._is_early = self._is_early and self._can_convert and self._events < MAX_SCHEDULE and self._convert()
        if not self._is_early and self._can_convert and self._events < MAX_SCHEDULE:
            self._schedule_load()
        self._shrink_events()
        if not self._fit_whole_run():
            self.run, self.plan, self._kept = self._whole_run, whole, []
            self._ends_with_plan = self._checks_early = False
            super()._shrink_run(first, faults_only=False, is_random=is_random)
        if not self._needs_load and cluster.tolerance.load is not None and not cluster._traits.min_load_after_repair_ns:
            self._shrink_load()
        self.evident_ns = self._find_evident_time() if self._checks_early else None
        return None

    def _shrink_events(self) -> None:
        self._shrink_schedule(faults_only=False)
        if self._may_retime_faults or not self._kept:
            self._shorten_gaps()
        self._repair_earlier()
        self._is_early = False

    def _fit_whole_run(self) -> bool:
        """Make the plan fail with the swarm's ``until`` too, as callers expect. Return whether that succeeded."""
        if self._fails(self.plan, None, self._whole_run):
            return True
        if (schedule := self.plan.schedule) is None or _ns(schedule.until) > self._whole_run.healed:
            return False
        return self._try(self.plan.copy()._with(schedule._with(until=units.seconds(self._whole_run.healed))))

    # -- running candidates ---------------------------------------------------------------------------

    def _run_of(self, plan: Plan) -> Run:
        if not self._ends_with_plan or plan.schedule is None:
            return self.run
        return replace(self.run, healed=max(_ns(plan._end), self._begin_ns + 1))

    def _fails(
        self, plan: Plan, stop_ns: int | None, run: Run | None = None, *, traced: bool = False
    ) -> Outcome | None:
        run = run or self._run_of(plan)
        if self._checks_early and stop_ns is not None:
            return self._fails_for_good(plan, stop_ns, run, traced=traced)
        time_ns = self._time_ns
        outcome = super()._fails(plan, stop_ns, run, traced=traced)
        if self._checks_early:
            self._time_ns = time_ns
        # The checks of the recovery send further requests themselves.
        if outcome is None or plan._after_repair_ns == self._whole_load or self._broken in RECOVERY_CHECKS:
            return outcome
        error = self._outcome(plan.copy()._followed_by(*self._whole_load), None, run).error
        self._needs_load |= error is None
        return outcome if self._is_same(error) else None

    def _fails_at(self, plan: Plan, stop_ns: int, run: Run, *, traced: bool = False) -> Outcome | None:
        """Stop a run early, and return its outcome if the caller's check already has the same failure."""
        outcome = self._outcome(plan, stop_ns, run, traced=traced)
        try:
            if outcome.error is None and run.check is not None:
                with quietly():
                    raise_if_failed(run.check(outcome.cluster))
        except Exception as error:
            raise_if_quit(error)
            return outcome if self._is_same(error) else None
        return None

    def _fails_for_good(self, plan: Plan, stop_ns: int, run: Run, *, traced: bool = False) -> Outcome | None:
        """Like ``_fails_at``, but the whole run must fail too. If it passes, no later run is checked early."""
        if (outcome := self._fails_at(plan, stop_ns, run, traced=traced)) is None:
            return None
        if (error := self._outcome(plan, None, run).error) is None:
            self._checks_early = self._is_early = False
        if not self._is_same(error):
            return None
        self._time_ns = stop_ns - 1
        return outcome

    def _event_times(self, outcome: Outcome) -> list[int]:
        return sorted({row.time_ns for row in rows_of(outcome.cluster._view) if row.time_ns >= self._begin_ns})

    def _is_transient(self) -> bool:
        """Return whether a run without faults fails the caller's check on its way to a pass, as when replicas lag."""
        plan, run = self._without_faults(), self._run_of(self.plan)
        outcome = self._outcome(plan, None, run, traced=True)
        times = self._event_times(outcome)[: SAMPLES**2] if outcome.error is None else []
        samples = random.Random(self._seed).sample(times, min(len(times), SAMPLES))
        return any(self._fails_at(plan, time_ns, run) for time_ns in samples)

    def _without_faults(self) -> Plan:
        """Return the plan with only the fault model's own requests."""
        steps = () if self.plan.schedule is None else self.plan.schedule.steps
        own = [step for step in steps if "call" in step[1] and "load" not in step[1]["call"]]
        return self.plan[:0]._with(EventSchedule(own, own[-1][0]) if own else None)

    def _find_evident_time(self) -> int | None:
        """Find an event before which the caller's check passes, and after which it fails. Return its time."""
        plan, run = self.plan, self._run_of(self.plan)
        times = self._event_times(self._outcome(plan, None, run, traced=True))
        index = bisect_left(times, True, key=lambda time_ns: self._fails_at(plan, time_ns, run) is not None)
        if not 0 < index < len(times):
            return None
        self._time_ns = times[index]
        return self._time_ns

    # -- checks that need requests or time ------------------------------------------------------------

    def _fails_when_idle(self) -> bool:
        """Return whether a short run without faults and requests has the same failure."""
        end_ns = self._begin_ns + max(self._whole_load[1], 1)
        idle = Plan(schedule=EventSchedule([], units.seconds(end_ns), ["requests"]), after_repair=0)
        return self._is_same(self._outcome(idle, None, replace(self.run, healed=end_ns)).error)

    def _shrink_only_faults(self, *, has_load: bool) -> None:
        """Keep the run's length and requests. With a workload, whose throughput may count, also keep its messages."""
        self._can_convert, plain = False, self.plan.copy()._with(self._without_faults().schedule)
        self.plan = plain if self._fails(plain, None) else self.plan
        self._shrink_plan(is_random=True)
        self._shrink_schedule(faults_only=has_load)

    # -- time -----------------------------------------------------------------------------------------

    def _repair_earlier(self) -> None:
        """Search for the earliest time at which the plan can end, by bisection."""

        def try_end(end_ns: int) -> bool:
            plan, run = _ended_at(self.plan, end_ns), replace(self.run, healed=end_ns)
            if outcome := self._fails(plan, end_ns if self._is_early else None, run):
                self.plan, self.run, self._events = plan, run, outcome.cluster._view.event_count
            return outcome is not None

        low, high = self._begin_ns, self._run_of(self.plan).healed
        while high - low > RESOLUTION:
            middle = (low + high) // 2
            low, high = (low, middle) if try_end(middle) else (middle, high)

    def _shorten_recovery(self) -> None:
        if self._is_early and self._has_free_times and self._can_convert:
            self._shorten_gaps(LONG_GAP)
        super()._shorten_recovery()

    def _shorten_gaps(self, least_ns: int = 0) -> None:
        """Shorten the longest periods without a step, in which periodic timers would fire."""
        if (schedule := self.plan.schedule) is None or "timers" in schedule.controls:
            return
        times = sorted({self._begin_ns, *(_ns(at) for at, _ in (*self.plan, *schedule.steps))})
        gaps = [(begin, end) for begin, end in pairwise(times) if end - begin > least_ns]
        longest = sorted(gaps, key=lambda gap: gap[0] - gap[1])[:MAX_GAPS]
        for begin, end in sorted(longest, reverse=True):
            for left in _shorter_gaps(end - begin):
                if self._try(_retimed(self.plan._as_parts(), self.plan, [(begin + left, end)])):
                    break

    # -- the load after the repair --------------------------------------------------------------------

    def _schedule_load(self) -> None:
        """Move the load into the schedule if the failure needs its requests, or the delays of its messages."""
        plan, (load_ns, least_ns) = self.plan, self._whole_load
        if not self._has_free_requests:
            return
        controls = {"requests", *(["messages"] if self._freedom.messages else [])}
        controls.update(() if plan.schedule is None else plan.schedule.controls)
        run = self._run_of(plan)
        outcome = self._outcome(plan, None, run, traced=True)
        until_repair = self._recorded(outcome, plan, sorted(controls), run.healed)
        loads = [load_ns] if self._broken == "serves again" else [load_ns, 0]
        if all(self._fails(until_repair.copy()._followed_by(length, least_ns), None) for length in loads):
            return
        plan = self._recorded(outcome, plan, sorted(controls), run.healed + load_ns + GAP)
        assert plan.schedule is not None
        for skipped in range(0, LOADS * LOAD_STRIDE, LOAD_STRIDE):  # the next requests may overwrite the damage
            drawn = tuple(count + skipped for count in plan.schedule.drawn)
            if self._try(plan.copy()._with(plan.schedule._with(drawn=drawn))):
                return

    def _shrink_load(self) -> None:
        """Shorten the load, move what is left of it into the schedule, and remove those requests one by one."""
        requests = self._shorten_load()
        run, plan = self._run_of(self.plan), self.plan
        if not (self._checks_early or self._broken in RECOVERY_CHECKS or plan._after_repair_ns[0]):
            self._needs_load = True  # it does not cause the violation, and a correct system may catch up only by it
            return
        if requests is None or self._checks_early or not self._can_convert or not self._ends_with_plan:
            return
        load_ns, least_ns = plan._after_repair_ns
        if load_ns and self._has_free_requests and self._convert(run.healed + load_ns + GAP):
            unloaded = self.plan.copy()._followed_by(0, least_ns)
            self.plan = unloaded if self._fails(unloaded, None) else self.plan
        self._shrink_events()
        fewer = self._shorten_load()
        if self._needs_load or fewer is None or fewer > requests:
            self.run, self.plan = run, plan

    def _shorten_load(self) -> int | None:
        """End the load after as few requests as possible. Return the number of all requests, if the run still fails."""
        run, (load_ns, least_ns) = self._run_of(self.plan), self._whole_load
        whole = self.plan.copy()._followed_by(load_ns, least_ns)
        called = self._outcome(whole, None, run).cluster._view.outcomes()["called_ns"] - run.healed
        ends = [0, *sorted({time_ns + 1 for time_ns in called.tolist() if 0 <= time_ns < load_ns})]
        counts = sorted({0, *(min(int(1.5**power), len(ends) - 1) for power in range(40))})
        found: list[tuple[int, int, Plan]] = []
        for count in counts:
            plan = whole.copy()._followed_by(ends[count], least_ns)
            if (outcome := self._fails(plan, None)) and self._fails(plan, None, self._whole_run):
                found.append((outcome.cluster._view.operation_count(), count, plan))
                if count or found[0][0] <= (called < 0).sum():  # otherwise the recovery check has sent its own
                    break
        if not found:
            return None
        requests, _, self.plan = min(found)
        return requests


def _shorten_heals(cluster: Cluster) -> bool:
    """Give a cluster of nodes in Python a short time to recover. Return False if it keeps its own."""
    is_own = cluster._view.python_nodes() and not (cluster._forks_by_replay or cluster._named_parts())
    if not is_own or units.positive(cluster.tolerance.heals, "heals") <= 2 * SHORT_HEALS:
        return False
    options = cluster.tolerance._options()
    options["heals"] = units.seconds(SHORT_HEALS)
    cluster.tolerance = Tolerance(**options)
    return True


def _shorter_gaps(gap_ns: int) -> list[int]:
    """Return the lengths to try for a gap. Some are shorter by a round time, so that timers keep their phase."""
    in_phase = range(gap_ns % ROUND_TIME or ROUND_TIME, units.SECOND + 1, ROUND_TIME)
    return sorted(left for left in {*in_phase, *(GAP * 3**power for power in range(20))} if left < gap_ns)


def _ended_at(plan: Plan, end_ns: int) -> Plan:
    """Return the part of a plan before a time, at which its remaining faults are repaired."""
    end = units.seconds(end_ns)
    parts = [
        part._replace(faults=tuple((index, (min(at, end), fault)) for index, (at, fault) in part.faults))
        for part in plan._as_parts()
        if part.time < end
    ]
    plan = plan._only(parts)
    return plan if plan.schedule is None else plan._with(plan.schedule._with(until=min(plan.schedule.until, end)))
