"""Shrinks a whole run: its variations, faults, length, clients and requests, and then single messages and timeouts.

Every candidate is run, and stays within the fault model: messages are removed only if it allows losses or delays, and
timeouts only if it allows any behaviour of clocks.
"""

from __future__ import annotations

import random
import re
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import count, pairwise, zip_longest

from ... import units
from ..._usercode.tracebacks import frames_of, wording
from ...cluster.faults.crash_points import is_in_first_start, is_in_handler
from ...cluster.faults.delta_debugging import minimize
from ...cluster.faults.event_schedule import nodes_of
from ...cluster.faults.groups import shrinking_groups
from ...cluster.faults.handler_crashes import HandlerCrashes, add_reached
from ...cluster.faults.plan import Plan, PlanPart, _ns
from ...cluster.faults.retiming import crashes_of, relaxed_points, single_points, with_times, without_crash
from ...cluster.faults.variations import ORDERED_OUTPUTS
from ...cluster.replay.repeating import repetition
from ...errors import ConsistencyViolation
from ...exploring.clusters import PREFIX_CLOSED
from ..stories.node_steps import requests_behind
from ..stories.recording import recorded_schedule, rows_of
from .fault_run import violated
from .random_plans import tolerated
from .run import RECOVERY_CHECKS, Checkpoints, Outcome, Run
from .strategies import Freedom, has_independent_requests, has_lasting_faults

__all__ = ["Shrinker"]

MAX_KEPT_FAULTS = 3
"""A random plan that shrinks to at most this many faults keeps them, since they alone cause the failure."""

MAX_FAULT_CANDIDATES = 60
"""The number of runs after which a plan that still has many faults is converted to a schedule, if that is possible.

Without a schedule, removing a fault changes the timing of the rest of the run, so a rare failure keeps most faults.
"""

MAX_SCHEDULE = 200_000
"""The maximum number of events of a run that is converted to a schedule."""

MAX_OBSERVED = 5_000
"""The maximum number of steps of a schedule whose record is read, to find the steps that each request causes."""

CUTS = 60
"""The number of attempts in a row to cut a stretch of time out of a run, after which shrinking gives that up."""

AIMS = 8
"""The number of deliveries to which shrinking tries to move the first fault."""

GAP = units.SECOND // 100
"""The longest time between two steps of a shrunk run without clocks, in nanoseconds."""

AFTER_RECOVERY = 2**62
"""A time at which to stop a run, in nanoseconds, so that it recovers but omits the probes and checks that follow."""


class _TimeIsUpError(Exception):
    """The time limit of shrinking has passed."""


class _TooManyCandidatesError(Exception):
    """Removing faults has used up its number of runs."""


class Shrinker:
    """Shrinks one failure. ``run`` and ``plan`` always hold the smallest run that is known to fail.

    Parameters
    ----------
    deadline : float
        The value of ``time.monotonic()`` after which no further candidate is run.
    done : callable
        Called after each candidate.
    """

    def __init__(
        self, run: Run, seed: int, plan: Plan, broken: str, deadline: float, done: Callable[[], object]
    ) -> None:
        self.run, self.plan, self.is_complete = run, plan, False
        self._seed, self._broken, self._deadline, self._done = seed, broken, deadline, done
        self._origin: object = None  # that of the exception of the caller's check
        self._has_requests: Callable[[Outcome], bool] | None = None  # tests for those that `eventually=` needs
        self._time_ns = run.healed  # the time of the violation in the last run that failed
        self._is_early = False  # whether the violation shows without the recovery phase
        self._stop_ns: int | None = None  # AFTER_RECOVERY, if the violation shows without the later checks
        self._kept: list[PlanPart] = []
        self._may_retime_faults = False  # whether the kept faults may move

    def shrink(self, *, faults_only: bool, is_random: bool) -> None:
        """Shrink until nothing more can be removed, the deadline has passed, or Ctrl+C is pressed."""
        with suppress(_TimeIsUpError, KeyboardInterrupt):
            if (first := self._fails(self.plan, None)) is not None:
                if self._broken in (self.run.eventually or ()):
                    from .needed_requests import request_test

                    self._has_requests = request_test(first, self._broken)
                    faults_only |= self._has_requests is None
                self._shrink(first, faults_only=faults_only, is_random=is_random)
            self.is_complete = True

    def _shrink(self, first: Outcome, *, faults_only: bool, is_random: bool) -> None:
        cluster, error = first.cluster, first.error
        self._origin = None if first.unchecked is None else _origin_of(error)
        is_prefix = not isinstance(error, ConsistencyViolation) or self._broken in PREFIX_CLOSED
        self._is_early = is_prefix and first.is_single_step
        self._is_early = self._is_early and self._fails(self.plan, self._time_ns + 1) is not None
        if self._broken in RECOVERY_CHECKS and not has_lasting_faults(cluster) and not self.run.eventually:
            self._stop_ns = AFTER_RECOVERY if self._fails(self.plan, AFTER_RECOVERY) else None
        fresh = self.run.cluster_for(self._seed, self.plan)
        self._freedom = Freedom.of(fresh, tolerated(fresh, None)[0])
        self._limited = shrinking_groups(fresh, self.plan)
        self._has_checkpoints = not fresh._forks_by_replay
        self._has_free_requests = has_independent_requests(cluster)
        self._begin_ns, self._calls = fresh._view.now_ns, fresh.metrics["calls"]
        self._can_convert = not (faults_only or fresh._forks_by_replay or fresh._scheduled)
        fresh._release()
        self._events = cluster._view.event_count
        self._shrink_run(first, faults_only=faults_only, is_random=is_random)
        self._drop_idle_order()

    def _drop_idle_order(self) -> None:
        """Remove the variation that orders outputs if it does not change the run."""
        if (variations := self.plan.variations).pop(ORDERED_OUTPUTS, None) is not None:
            plain = self.plan.copy()._varied(variations)
            before, after = self._fails(self.plan, None), self._fails(plain, None)
            if before and after and before.cluster.metrics == after.cluster.metrics:
                self.plan = plain

    def _shrink_run(self, first: Outcome, *, faults_only: bool, is_random: bool) -> None:
        self._shrink_variations()
        faults = len(self.plan)
        self._shrink_plan(is_random=is_random)
        self._shrink_schedule(faults_only=faults_only)
        if len(self.plan) < faults or (self.plan.schedule is not None and self._has_checkpoints):
            self._shrink_variations()
        if not faults_only:
            self._shorten_recovery()

    def _shrink_plan(self, *, is_random: bool) -> None:
        can_schedule = self._can_convert and self._events < MAX_SCHEDULE and self._freedom.messages
        if self.plan.schedule is None and (is_random or not can_schedule):
            self._shrink_faults(has_checkpoints=self._has_checkpoints, may_stop=can_schedule)
            self._kept = self.plan._as_parts() if len(self.plan.episodes) <= MAX_KEPT_FAULTS else []

    def _shrink_schedule(self, *, faults_only: bool) -> None:
        if self._can_convert and self._events < MAX_SCHEDULE and self._convert():
            self._shrink_steps()
        elif self.plan.schedule is not None:
            self._kept = [
                part for part in self.plan._as_parts() if part.step and (faults_only or "call" in part.step[1])
            ]
            minimize(self._removable(), self._try_parts)

    # -- running candidates ---------------------------------------------------------------------------

    def _check_time(self) -> None:
        if time.monotonic() > self._deadline:
            raise _TimeIsUpError
        self._done()

    def _is_same(self, error: Exception | None) -> bool:
        return error is not None and violated(error) == self._broken and self._origin in (None, _origin_of(error))

    def _outcome(self, plan: Plan, stop_ns: int | None, run: Run, *, traced: bool = False) -> Outcome:
        self._check_time()
        with repetition(lambda: run.cluster_for(self._seed, plan), traced=traced) as cluster:
            cluster._swarm.writes_replays = False
            return run(self._seed, cluster, plan, stop_ns)

    def _fails(
        self, plan: Plan, stop_ns: int | None, run: Run | None = None, *, traced: bool = False
    ) -> Outcome | None:
        """Run a plan, and return the outcome if it has the same failure."""
        if any(at and is_in_first_start(fault) for at, fault in plan):  # that crash cannot move
            return None
        outcome = self._outcome(plan, self._stop_ns if stop_ns is None else stop_ns, run or self.run, traced=traced)
        if not self._is_same(outcome.error):
            return None
        if self._has_requests is not None and not self._has_requests(outcome):
            return None
        self._time_ns = _ns(outcome.time)
        return outcome

    def _try(self, plan: Plan) -> bool:
        """Make a plan with a schedule the best one if it fails, without those of its steps that had no effect."""
        schedule = plan.schedule
        assert schedule is not None
        if self._is_early and schedule.controls == ("requests",) and any(is_in_handler(fault) for _, fault in plan):
            # A crash point waits, so the failure survives other delays of messages, but may come a little later.
            schedule = schedule._with(until=units.seconds(_ns(schedule.until) + GAP))
            plan = plan.copy()._with(schedule)
        outcome = self._fails(plan, _ns(schedule.until) if self._is_early else None, traced=True)
        if outcome is None:
            return False
        self.plan = plan
        if schedule.controls:
            effective = self._recorded(outcome, plan, schedule.controls)
            if effective != plan and self._fails(effective, _ns(effective._end) if self._is_early else None):
                self.plan = effective
        return True

    def _recorded(self, outcome: Outcome, plan: Plan, controls: Sequence[str], end_ns: int | None = None) -> Plan:
        """Return the plan of a traced run with a schedule of these controls, up to ``end_ns`` or the violation."""
        before = plan.schedule
        if end_ns is None:
            end_ns = self._time_ns + 1 if self._is_early else self.run.healed if before is None else _ns(before.until)
        options = {"lossy": self._freedom.lossy, "any_delay": self._freedom.delays, "calls": self._calls}
        schedule = recorded_schedule(outcome.cluster._view, self._begin_ns, end_ns, controls, **options)
        if before is not None and before.controls == schedule.controls:
            drawn = before.drawn or schedule.drawn
            if schedule.until > before.until:  # it has taken over later requests of the workloads
                drawn = tuple(map(sum, zip_longest(before.drawn, schedule.drawn, fillvalue=0)))
            schedule = schedule._with(delays=before.delays or schedule.delays, drawn=drawn)
        parts = [part for part in plan._as_parts() if not part.step and _ns(part.time) < end_ns]
        return plan._only(parts)._with(schedule)

    # -- faults ---------------------------------------------------------------------------------------

    def _shrink_variations(self) -> None:
        def fails(plan: Plan) -> bool:
            if is_same := self._fails(plan, None) is not None:
                self.plan = plan
            return is_same

        if self.plan.variations:
            self.plan._shrink_variations(fails)

    def _shrink_faults(self, *, has_checkpoints: bool, may_stop: bool) -> None:
        """Find the fewest, shortest and weakest faults. Runs resume from checkpoints, unless those mislead."""
        whole, candidates = self.plan, count()
        has_checkpoints &= not any(is_in_first_start(fault) for _, fault in whole)
        checkpoints = Checkpoints(self.run, self.run.cluster_for(self._seed, whole), whole) if has_checkpoints else None

        def fails(plan: Plan) -> bool:
            if may_stop and next(candidates) >= MAX_FAULT_CANDIDATES and len(self.plan.episodes) > 2 * MAX_KEPT_FAULTS:
                raise _TooManyCandidatesError
            soon = self._time_ns + units.SECOND  # a failure during the faults needs only a short run
            stop_ns = soon if self._is_early and soon < self.run.healed else self._stop_ns
            if checkpoints is None:
                is_same = self._fails(plan, stop_ns) is not None
            else:
                self._check_time()
                error, now = checkpoints.run_plan(plan, stop_ns)
                if is_same := self._is_same(error):
                    self._time_ns = _ns(error.verdict._time(now) if isinstance(error, ConsistencyViolation) else now)
            self.plan = plan if is_same and len(plan) <= len(self.plan) else self.plan
            return is_same

        try:
            shrunk = whole._shrink_faults(fails, weaken=True, groups=self._limited) if fails(whole) else None
        except _TooManyCandidatesError:
            shrunk = self.plan
        if shrunk is None or self._fails(shrunk, None) is None:
            self.plan = whole
            if has_checkpoints:
                self._shrink_faults(has_checkpoints=False, may_stop=may_stop)
            return
        self.plan = shrunk
        # The shrunk plan may fail earlier than the original. Faults after that time have no effect.
        while len(earlier := self.plan["0s" : f"{self._time_ns + 1}ns"]) < len(self.plan) and self._fails(
            earlier, None
        ):
            self.plan = earlier

    # -- requests, messages and timers ----------------------------------------------------------------

    def _convert(self, end_ns: int | None = None) -> bool:
        """Replace the plan with one whose schedule controls as many kinds of events as still repeat the failure."""
        present = () if self.plan.schedule is None else self.plan.schedule.controls
        is_free = {
            "requests": self._has_free_requests,
            "messages": self._freedom.messages,
            "timers": self._freedom.timers,
        }
        wanted = [name for name in is_free if is_free[name]]
        plan, outcome = self.plan, self._fails(self.plan, None, traced=True)
        time_ns = self._time_ns
        while outcome is not None and wanted and set(present) <= set(wanted):
            self._time_ns = time_ns
            recorded = self._recorded(outcome, plan, wanted, end_ns)
            # The trace lacks the messages that random omissions have dropped, so these faults must not act again.
            parts = [part for part in recorded._as_parts() if not (part.faults and "omit" in part.faults[0][1][1])]
            without_omissions = recorded._only(parts)
            if self._try(recorded) or (
                "messages" in wanted and without_omissions != recorded and self._try(without_omissions)
            ):
                return True
            wanted.pop()
        return False

    def _removable(self) -> list[PlanPart]:
        return [part for part in self.plan._as_parts() if not self._is_kept(part)]

    def _is_kept(self, part: PlanPart) -> bool:
        return any(
            part.step == kept.step and [it[1] for it in part.faults] == [it[1] for it in kept.faults]
            for kept in self._kept
        )

    def _try_parts(self, parts: list[PlanPart]) -> list[PlanPart] | None:
        kept = [part for part in self.plan._as_parts() if self._is_kept(part)] if self._kept else []
        return self._removable() if self._try(self.plan._only([*kept, *parts])) else None

    def _shrink_steps(self) -> None:
        size, may_retime = None, self._may_retime_faults or not self._kept
        minimal: Plan | None = None
        while size != (size := len(self._removable())):
            for belongs in self._groups():
                parts = self._removable()
                if len(others := [part for part in parts if not belongs(part)]) < len(parts):
                    self._try_parts(others)
            assert self.plan.schedule is not None
            if "timers" not in self.plan.schedule.controls and may_retime:
                self._cut_time()
            if self.plan.schedule.controls == ("requests",) and may_retime:
                self._aim_faults_again()
            if self.plan != minimal:
                self._remove_requests()
                minimize(self._removable(), self._try_parts)
                minimal = self.plan
                self._remove_requests()
                for index in reversed(range(len(self.plan))):
                    self._shrink_from(relaxed_points(self.plan, index))
                self._remove_crashes()
            if self._freedom.timers and "timers" not in self.plan.schedule.controls:
                self._convert()
        if self.plan.schedule and "timers" in self.plan.schedule.controls and may_retime:
            self._close_gaps()

    def _remove_requests(self) -> None:
        """Remove requests together with the deliveries and timeouts that follow from them.

        Such a step would otherwise take the message or the timer of another request, and so change the rest of the run.
        """
        whole, schedule = self.plan, self.plan.schedule
        if schedule is None or "messages" not in schedule.controls or len(schedule) > MAX_OBSERVED:
            return
        if sum("call" in step for _, step in schedule.steps) < 2:
            return
        causes = requests_behind(self._outcome(whole, _ns(schedule.until), self.run, traced=True).cluster._view)
        parts = [
            (part, part.step and causes.get((_ns(part.time), nodes_of(part.step)[-1]))) for part in whole._as_parts()
        ]
        ops = sorted({op for _, op in parts if op is not None})
        size, removed = len(ops), set[int]()
        while size > 1:
            size = (size + 1) // 2
            for start in range(0, len(ops), size):
                more = removed.union(ops[start : start + size])
                if self._try(whole._only([part for part, op in parts if op not in more])):
                    removed = more
            ops = [op for op in ops if op not in removed]

    def _shrink_from(self, candidates: Iterable[Plan]) -> None:
        """Remove parts of the first candidate that fails, and keep the result only if it is simpler than the plan."""
        before, kept, self._kept = self.plan, self._kept, []
        if any(map(self._try, candidates)):
            minimize(self._removable(), self._try_parts)
        if _size(self.plan) >= _size(before):
            self.plan, self._kept = before, kept  # there, a crash point has its true time and place
        elif any(is_in_handler(fault) for _, fault in self.plan):
            self._pin_points()

    def _pin_points(self) -> None:
        """Give the crash points the times and the numbers of writes with which the run reaches them."""
        cluster = self._outcome(self.plan, _ns(self.plan._end), self.run).cluster
        points = HandlerCrashes(cluster, self.plan)
        add_reached(pinned := points.others.copy(), points.reached())
        if len(pinned) == len(self.plan) and self._stays_in_time(pinned):
            self._try(pinned)

    def _remove_crashes(self) -> None:
        """Remove the crashes that a failure needs only because they delay a crash point's handler, or shift timers."""
        self._shrink_from(single_points(self.plan, self._begin_ns))
        if self.plan.schedule is None or "timers" in self.plan.schedule.controls:
            return
        for index in reversed(range(len(crashes_of(self.plan)))):
            if len(crashes := crashes_of(self.plan)) > max(index, 1):
                others = without_crash(self.plan, crashes[index], self._begin_ns, self._timers_under)
                if any(self._try(plan) for plan in others if self._stays_in_time(plan)):
                    self._kept = []

    def _stays_in_time(self, plan: Plan) -> bool:
        return _ns(plan._end) <= max(self.run.healed, _ns(plan.schedule.until if plan.schedule else 0))

    def _timers_under(self, plan: Plan) -> list[tuple[int, str, str]]:
        outcome = self._outcome(plan, _ns(plan._end) + units.SECOND, self.run, traced=True)
        return [(row.time_ns, row.node, row.label) for row in rows_of(outcome.cluster._view) if row.kind == "timer"]

    def _groups(self) -> Iterator[Callable[[PlanPart], bool]]:
        """Yield tests for the parts that are likely to be needless together: all of one kind, or of one node."""
        yield lambda part: part.step is None
        yield lambda part: part.step is not None and "call" in part.step[1]
        yield lambda part: part.step is not None and part.step[1].get("deliver", {}).get("duplicate", False)
        assert self.plan.schedule is not None
        for node in sorted(self.plan.schedule.nodes, reverse=True):
            yield lambda part, node=node: part.step is not None and node in nodes_of(part.step)  # type: ignore[misc]

    def _cut_time(self) -> None:
        """Cut out stretches of time between two steps of the same kind, so that periodic timers keep their phase."""
        rng, misses = random.Random(self._seed), 0
        while misses < CUTS and len(steps := self.plan.schedule.steps if self.plan.schedule else ()) > 1:
            misses += 1
            first = steps[int(rng.random() ** 2 * len(steps))]
            alike = [step[0] for step in steps if step[0] > first[0] and _kind(step) == _kind(first)]
            if alike:
                begin, end = _ns(first[0]), _ns(alike[int(rng.random() ** 0.5 * len(alike))])
                parts = [part for part in self.plan._as_parts() if not begin <= _ns(part.time) < end]
                if self._try(_retimed(parts, self.plan, [(begin, end)])):
                    misses = 0

    def _aim_faults_again(self) -> None:
        """Keep only the last requests before the first fault, and move the faults to a delivery that follows them.

        Without a schedule of messages, removing a request changes the later latencies, so that a fault misses its aim.
        """
        whole = self.plan
        faults = [part for part in whole._as_parts() if not part.step]
        calls = [part for part in whole._as_parts() if part.step]
        first_ns = min((_ns(part.time) for part in faults), default=0)
        earlier = sum(_ns(part.time) <= first_ns for part in calls)
        for kept in (calls[earlier - number :] for number in (1, 2, 4) if 2 * number < earlier):
            calm = whole._only(kept)
            end_ns = _ns(calm._end)
            outcome = self._outcome(calm, end_ns, self.run, traced=True)
            schedule = self._recorded(outcome, calm, ("requests", "messages"), end_ns).schedule
            assert schedule is not None
            times = {_ns(at) + 1 for at, step in schedule.steps if "deliver" in step and at > kept[0].time}
            for time_ns in sorted(sorted(times), key=lambda time_ns: abs(time_ns - first_ns))[:AIMS]:
                moved = [_shifted(part, time_ns - first_ns) for part in faults]
                if _ns((plan := whole._only([*kept, *moved]))._end) <= _ns(whole._end) and self._try(plan):
                    return

    def _close_gaps(self) -> None:
        """Move the steps of a run without clocks close together."""
        assert self.plan.schedule is not None
        times = sorted({self._begin_ns, *(_ns(at) for at, _ in (*self.plan, *self.plan.schedule.steps))})
        gaps = [(begin + GAP, end) for begin, end in pairwise(times) if end - begin > GAP]
        self._try(_retimed(self.plan._as_parts(), self.plan, gaps))

    def _shorten_recovery(self) -> None:
        """End the faults as early as the plan allows, if the run still fails."""
        schedule = self.plan.schedule
        times = [at for at, _ in (*self.plan, *(() if schedule is None else schedule.steps))]
        healed = _ns(self.plan._end if self._is_early else max(times, default=0.0)) + 1
        healed = max(healed, self._begin_ns + 1)
        if healed < self.run.healed and (schedule is not None or not self._is_early):
            shorter = replace(self.run, healed=healed)
            plan = (
                self.plan
                if schedule is None or self._is_early
                else self.plan.copy()._with(schedule._with(until=units.seconds(healed)))
            )
            if self._fails(plan, None, shorter) and self._fails(plan, None):
                self.run, self.plan = shorter, plan


def _origin_of(error: Exception | None) -> object:
    """Return a key that tells the failures of a caller's check apart: the line that raised, and what it reported."""
    assert error is not None
    return frames_of(error)[-1:], error.verdict.anomaly if isinstance(error, ConsistencyViolation) else _words(error)


def _words(error: Exception) -> list[str]:
    """Return the words of a message without its data, which must shrink: numbers, strings, collections and lists."""
    text, removed = re.sub(r"""(?<!\w)b?(['"]).*?\1""", "", wording(error)), 1
    while removed:
        text, removed = re.subn(r"\w*[(\[{][^()\[\]{}]*[)\]}]", "", text)
    return list(dict.fromkeys(re.findall(r"\w+", text.partition(",")[0])))


def _size(plan: Plan) -> tuple[int, int, int]:
    return len(plan), len(plan._as_parts()), sum(is_in_handler(fault) for _, fault in plan)


def _kind(step: tuple[float, object]) -> object:
    ((kind, fields),) = step[1].items()  # type: ignore[attr-defined]
    return kind, nodes_of(step), fields.get("kind")  # type: ignore[arg-type]


def _shifted(part: PlanPart, shift_ns: int) -> PlanPart:
    faults = tuple((index, (units.seconds(_ns(at) + shift_ns), fault)) for index, (at, fault) in part.faults)
    return part._replace(time=units.seconds(_ns(part.time) + shift_ns), faults=faults)


def _retimed(parts: list[PlanPart], plan: Plan, cuts: list[tuple[int, int]]) -> Plan:
    """Return a plan of these parts, from whose times the intervals ``cuts`` are taken out."""
    return with_times(
        parts, plan, lambda time: time - sum(min(time, end) - begin for begin, end in cuts if begin < time)
    )
