"""Repeats a failed run, and collects the steps that lead to its violation."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING, NamedTuple

from ... import units
from ..._usercode.quitting import raise_if_quit
from ..._usercode.tracebacks import node_notes
from ...checkers._trace_gaps import Gap
from ...checkers.story import Story, with_none
from ...cluster.faults.plan import _ns
from ...cluster.replay.repeating import repetition
from ...cluster.timeline import timed_faults
from ...errors import ConsistencyViolation, DistlabError
from ...errors.vacuous import quietly
from ..excerpt import Excerpt, excerpt_of
from ..stories.ending import ending, unserved_ops
from ..stories.ignored_messages import ignored_causes
from ..stories.node_steps import NodeSteps
from ..stories.recording import rows_of
from ..stories.selection import Clues, carry_clock_jumps, last_steps, needed_steps, select, thread_of
from ..stories.step_values import StepValues
from ..stories.story_steps import Step, fault_step, numbered
from ..stories.suspects import suspect_ops
from ..stories.system_steps import call_steps, failed_part, is_system, part_of, stuck_part
from .fault_run import repair_time, violated
from .run import RECOVERY_CHECKS, Outcome, raise_if_failed
from .shrinking import _origin_of

if TYPE_CHECKING:
    from ...cluster import Cluster
    from .failure import Failure

__all__ = ["story_of"]

MAX_STEPS = {True: 80, False: 15}
"""The number of steps in the story of a shrunk failure, and in that of another."""

INPUTS_PER_STEP = 80
"""The number of inputs before a violation that are examined for each step that the story may have."""

SHRUNK_INPUTS = 25_000
"""The number of earlier inputs that are also examined in a shrunk run, which may have to outlast a long timer."""

CALL_STEPS = 40
"""The least default length of a story that follows the offending requests through a system."""

MAX_FAULT_STEPS = 8
"""The most faults and repairs in such a story. More would bury the requests."""


def story_of(failure: Failure, cluster: Cluster, limit: int | None, remark: str) -> tuple[Story, Excerpt | None]:
    """Repeat a failed run twice: first to find the inputs that may matter, and then to keep their values.

    Return the story, and the excerpt of the first repetition, which uses the new ``cluster``.
    """
    max_steps, is_default = MAX_STEPS[failure.is_shrunk] if limit is None else limit, limit is None
    first = failure.run(failure.seed, cluster, failure.plan)
    if first.error is None or violated(first.error) != failure.broken:
        return Story(failure._headline, (), (), remark=failure._not_repeated()), None
    view, verdict = cluster._view, first.error.verdict if isinstance(first.error, ConsistencyViolation) else None
    has_culprit = first.is_single_step or failure._evident_ns is not None
    end_ns = _ns(first.time) if failure._evident_ns is None else failure._evident_ns
    calls, detailed = _system_steps(first, end_ns) if cluster._named_parts() else ([], set(view.names))
    is_whole = failure.is_shrunk and is_default
    window = _window(first, detailed, end_ns, INPUTS_PER_STEP * max_steps, has_culprit=has_culprit, is_whole=is_whole)
    steps, responder = _steps(first, window, calls, detailed)
    if failure._evident_ns is not None:
        steps = _until_check_fails(first, steps, end_ns)
    is_of_results = verdict is not None or first.unchecked is not None
    culprit = _culprit(steps, responder, end_ns, is_of_results=is_of_results) if has_culprit else None
    healed = repair_time(failure.plan, failure.run.healed)
    unserved = [] if has_culprit else unserved_ops(view, healed, end_ns)
    stuck = thread_of(steps, unserved)
    needed, ignored = _needed(failure, first, steps, culprit, stuck)
    remark += "".join(f" {sentence}" for sentence in _unobserved(cluster, detailed))
    note = " ".join(_notes(failure, has_culprit=has_culprit, has_idle_steps=len(steps) > 2 * len(needed)))
    if not detailed and verdict is not None:
        max_steps, note = max(max_steps, CALL_STEPS) if is_default else max_steps, "Nor are the other requests."
        if len(needed) - len(calls) > MAX_FAULT_STEPS:
            needed, note = calls, "Nor are the other requests and the faults; shrink() finds the faults that matter."
    if has_culprit and not is_whole:
        shown = last_steps(needed, max_steps)
    else:
        schedule = failure.plan.schedule if failure.is_shrunk else None
        suspects = [] if verdict is None else suspect_ops(view, verdict, end_ns)
        clues = Clues(culprit, stuck, suspects, failure.detail, healed, schedule, list(ignored))
        shown = select(needed, clues, max_steps, is_brief=is_default)
    carry_clock_jumps(steps, shown)
    note += "".join(
        f" Step {number} changes nothing. {ignored[step]}" for number, step in enumerate(shown, 1) if step in ignored
    )
    story = replace(
        numbered(view.names, shown, culprit),
        title=_title(failure, has_verdict=verdict is not None),
        earlier=window.earlier + (needed.index(shown[0]) if shown else 0),
        verdict=verdict,
        remark=f"{remark} {note}".strip(),
    )
    excerpt = excerpt_of(cluster, first.error, story.title).of_story(story, units.seconds(end_ns))
    if has_culprit:
        return story, excerpt
    later = window.later + (len(needed) - 1 - needed.index(shown[-1]) if shown else 0)
    return replace(story, ending=tuple(ending(view, shown, stuck, unserved, later, healed, end_ns))), excerpt


def _culprit(steps: list[Step], responder: Step | None, end_ns: int, *, is_of_results: bool) -> Step | None:
    """Return the step that violates the property: the last one, or for a check of results the last that responds."""
    if not steps:
        return None
    culprit = steps[-1]
    if is_of_results:
        ended = [step for step in steps if step.replies and step.time_ns == end_ns]
        culprit = ended[-1] if ended else responder if responder is not None and responder in steps else culprit
    # Its messages had no time to arrive.
    culprit.lost_messages = [message for message in culprit.lost_messages if message.fate != "undelivered"]
    return culprit


def _needed(
    failure: Failure, first: Outcome, steps: list[Step], culprit: Step | None, stuck: list[Step]
) -> tuple[list[Step], dict[Step, str]]:
    """Return the steps that may matter, and those of them that change nothing, each with the reason why it matters."""
    needed = needed_steps(steps, culprit, stuck)
    ignored = ignored_causes(failure, first, steps, needed) if failure.is_shrunk else {}
    return needed_steps(steps, culprit, [*stuck, *ignored]) if ignored else needed, ignored


def _unobserved(cluster: Cluster, detailed: set[str]) -> Iterator[str]:
    """Yield the sentences that say which steps were not observed at all."""
    if hidden := [name for name in cluster._named_parts() if name not in set(map(part_of, detailed))]:
        yield f"The messages within {', '.join(hidden)} are not shown."
    if problem := cluster._recorded("steps", accept=Gap.ANY)._lacks(among=Gap.DROPPED):
        yield f"Steps may be missing. {problem}"


def _title(failure: Failure, *, has_verdict: bool) -> str:
    """Return the headline of a failure. That of a built-in checker gets Python's spelling of ``None``."""
    is_of_checker = has_verdict or failure.broken in RECOVERY_CHECKS
    return with_none(failure._headline) if is_of_checker else failure._headline


def _notes(failure: Failure, *, has_culprit: bool, has_idle_steps: bool) -> Iterator[str]:
    """Yield the sentences that say which steps are left out."""
    schedule = failure.plan.schedule
    if failure.broken == "serves again" and " within " in failure.detail:
        yield "The run ends with the first round of these requests; a fork of it got all rounds."
    if not failure.is_shrunk:
        yield f"These are {'the last' if has_culprit else 'some of the'} steps; shrink() finds the few that matter."
        return
    if failure._evident_ns is not None:
        yield "The check already fails after these steps."
    if has_culprit and schedule is not None and "messages" in schedule.controls:
        yield f"Other messages are {'lost' if schedule.lossy else 'delayed'}, or change nothing."
    elif has_idle_steps:
        yield "Steps that change nothing, or only restart a timer, are left out."


class _Window(NamedTuple):
    """The part of a run that is observed, and the numbers of inputs before and after it."""

    begin_ns: int
    end_ns: int
    earlier: int
    later: int
    has_earlier_faults: bool


def _window(first: Outcome, nodes: set[str], end_ns: int, size: int, *, has_culprit: bool, is_whole: bool) -> _Window:
    """Choose ``size`` inputs: the last ones or, for a check at the end of the run, those around the last repair."""
    times = [
        row.time_ns
        for row in rows_of(first.cluster._view)
        if row.kind in ("deliver", "timer", "call") and row.time_ns <= end_ns and row.node in nodes
    ]
    repair = bisect_right(times, repair_time(first.plan, first.run.healed))
    last = len(times) if has_culprit else min(max(repair + size // 2, size), len(times))
    earlier, later = max(last - size - is_whole * SHRUNK_INPUTS, 0), len(times) - last
    return _Window(times[earlier] if earlier else 0, times[last - 1] if later else end_ns, earlier, later, is_whole)


def _steps(first: Outcome, window: _Window, calls: list[Step], nodes: set[str]) -> tuple[list[Step], Step | None]:
    """Return the faults, the calls and the inputs of some nodes, and the step whose response leaves at the end."""
    names, steps, responder = first.cluster._view.names, [], None
    for time_ns, row, fault in timed_faults(first.cluster._timeline()):
        step = replace(fault_step(time_ns, fault, names), position=row)
        steps += [step] if step.label != "recover" or step.node not in nodes or time_ns < window.begin_ns else []
    if node_notes(first.error) and steps and steps[-1].label == "crash":
        steps.pop()  # it is no cause: a node is stopped after its handler has raised an exception
    if nodes:
        with repetition(lambda: first.run.cluster_for(first.seed, first.plan), traced=True) as cluster:
            cluster._swarm.after_step = values = StepValues(cluster, window.begin_ns, window.end_ns)
            first.run(first.seed, cluster, first.plan)
            with suppress(DistlabError):
                values()  # a step that raises an exception has not been passed to it
            read = NodeSteps(cluster, values, steps)
            read.add_lost_messages(None if window.later else first.plan.schedule)
        # A handler without rows has the position of the next row, and precedes the fault of that row.
        steps, responder = [*(step for step in read.steps if step.node in nodes), *steps], read.responder
    earlier = [step for step in steps if window.has_earlier_faults and step.time_ns < window.begin_ns]
    steps = earlier + [step for step in (*steps, *calls) if window.begin_ns <= step.time_ns <= window.end_ns]
    return sorted(steps, key=lambda step: (step.time_ns, step.position)), responder if responder in steps else None


def _until_check_fails(first: Outcome, steps: list[Step], end_ns: int) -> list[Step]:
    """Leave out the steps of the last instant before which the caller's check already fails."""
    check, counts, inputs = first.run.check, list[int](), list[str]()
    last = [step for step in steps if step.time_ns == end_ns and step.kind != "fault" and not step.is_missed]
    if check is None or len(last) < 2 or first.cluster._named_parts():
        return steps

    def after_step() -> None:
        handled = cluster._driver.take_inputs()
        if cluster._view.now_ns != end_ns or counts:
            return
        inputs.extend(one["node"] for one in handled)
        try:
            with quietly():
                raise_if_failed(check(cluster))
        except Exception as error:
            raise_if_quit(error)
            if _origin_of(error) == _origin_of(first.error):
                counts.append(len(inputs))

    with repetition(lambda: first.run.cluster_for(first.seed, first.plan), traced=True) as cluster:
        cluster._swarm.after_step = after_step
        first.run(first.seed, cluster, first.plan, end_ns)
    return steps[: steps.index(last[counts[0]])] if counts and counts[0] < len(last) else steps


def _system_steps(outcome: Outcome, end_ns: int) -> tuple[list[Step], set[str]]:
    """Return the calls of a failed system, and the nodes whose every input matters: the failed part's or the user's."""
    system, error = outcome.cluster, outcome.error
    assert is_system(system)
    assert error is not None
    failed = failed_part(system, error, is_single_step=outcome.is_single_step)
    detailed = {failed} if failed else set(map(part_of, system._view.python_nodes()))
    if not failed and not outcome.is_single_step and outcome.unchecked is None:
        detailed.update(filter(None, [stuck_part(system, repair_time(outcome.plan, outcome.run.healed))]))
    steps = [step for step in call_steps(system, end_ns, error, detailed) if failed in (None, part_of(step.node))]
    return steps, {node for node in system._view.names if part_of(node) in detailed}
