"""Repeats and shrinks the run of a test's ``endure`` from its cluster's journal, without running the test again."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import contextmanager, nullcontext
from typing import TYPE_CHECKING, cast

from ..._usercode.hidden_runs import RunLog, Skip, hidden_runs, without_output
from ..._usercode.watchdog import was_stopped
from ...cluster.faults.plan import _ns
from ...cluster.faults.watching import Watcher
from ...cluster.replay.repeating import repetition
from ...errors import BudgetExceeded, ConsistencyViolation
from ..swarms.failure import Failure, failure_of
from ..swarms.fault_run import violated
from ..swarms.run import Outcome, Run

if TYPE_CHECKING:
    from ...checkers.story import Story
    from ...cluster import Cluster

MAX_SECONDS = 30
"""The real time for shrinking the failure of a test."""


def can_repeat(cluster: Cluster, error: BaseException) -> bool:
    """Return whether ``endure`` has begun a run, and has not ended at a limit that each repetition would reach."""
    has_run = any(call.name == "endure" for call in cluster._journal.calls)
    return has_run and not was_stopped(error) and not isinstance(error, BudgetExceeded)


def repeat(log: RunLog, *, has_stopped_at_start: bool) -> Failure | None:
    """Repeat the logged run of ``endure``, and return its failure if that is the same as before."""
    assert log.endured is not None
    error, cluster, strategy = log.endured
    record = cluster._run_record()
    call = [call for call in record.deeds if call.name == "endure"][-1]
    (plan,), options = call.arguments, call.options

    def make(_seed: int) -> Cluster:
        # The test's own cluster has shown the output of the nodes' first start.
        with log.marking_output(), log.skipping(Skip.SEARCH) if has_stopped_at_start else nullcontext():
            return cast("Cluster", record.before(call))

    run = Run(make, _ns(options["until"]), **{name: value for name, value in options.items() if name != "until"})
    with repetition(lambda: make(cluster.seed)) as copy:
        again = run(cluster.seed, copy, plan)
        if error is None or again.error is None or violated(again.error) != violated(error):
            return None
        is_same = copy.fingerprint == cluster.fingerprint
        if plan.schedule is not None and plan.schedule.controls:  # it repeats an adversary's steps, but may end earlier
            first = Outcome(run, cluster.seed, cluster, plan, {}, error)
            is_same |= isinstance(error, ConsistencyViolation) or again.time == first.time
        return failure_of(again, strategy) if is_same else None


def show(log: RunLog, failure: Failure | None, *, has_stopped_at_start: bool) -> None:
    """Shrink a failure, or else that of ``endure``, and make the shrunk run. The result is in ``log.told``."""
    with hidden_runs(), without_output():
        failure = failure or repeat(log, has_stopped_at_start=has_stopped_at_start)
    if failure is None:
        raise RuntimeError("the run does not repeat without the test, so it depends on state outside of its nodes")
    failure._shrunk_exception(MAX_SECONDS)


@contextmanager
def watcher_of(failure: Failure, error: Exception) -> Iterator[Watcher]:
    """Repeat a failure with a full trace, and present it as the only run of a test."""
    watcher = Watcher()
    with hidden_runs(), without_output():
        watcher.created, watcher.plans, watcher.error = [failure.cluster("full")], [failure.plan], error
        try:
            yield watcher
        finally:
            watcher.created[0]._release()


def stories_of(clusters: Iterable[Cluster], error: BaseException | None, *, may_repeat: bool) -> list[str]:
    """Return the stories of the clusters of a failed test, unless its exception is a swarm's and has its own."""
    if getattr(error, "_distlab_has_story", False):
        return []
    return [line for cluster in clusters for line in cluster._harness.report_lines(error, may_repeat=may_repeat)]


def steps_first(story: Story) -> list[str]:
    """Return the lines of a story for the top of a report, where long stacks would push its steps off the screen."""
    return [story.title, *story._lines(steps_first=True)]


def shares_objects(cluster: Cluster) -> bool:
    """Return whether a failure of a cluster is better shrunk by running its whole test again."""
    return cluster._harness.shares_objects
