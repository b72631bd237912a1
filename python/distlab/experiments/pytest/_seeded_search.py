"""Makes the calls of ``endure`` in a test with seeds one search, with the runs and the report of a swarm.

The run of ``endure`` has a fixed length. If a swarm would make a shorter or longer one with that seed, a copy of the
cluster makes it too. Its length depends on no other seed, so that ``--dl-seed`` repeats it.
"""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from typing import cast

from ..._usercode.hidden_runs import RunLog, hidden_runs
from ...cluster import Cluster
from ...cluster.faults.watching import watching
from ...cluster.invariants import Invariants
from ...cluster.replay.repeating import repetition
from ...errors import SerializationError
from ...errors.vacuous import quietly
from ..services.doubts import Doubts
from ..services.lasting_crashes import is_tried
from ..services.side_effects import SideEffects, silently
from ..swarms import _lines
from ..swarms._tally import Search
from ..swarms._tried import Tried
from ..swarms.failure import Failure
from ..swarms.run import Make, Outcome, Run
from ..swarms.run_lengths import TimeScales, has_own_nodes
from ..swarms.strategies import Attempt
from ..swarms.untried import Report

__all__ = ["SeededSearch"]


class SeededSearch:
    """The runs of one test with all its seeds. Calls of ``endure`` with other options or classes have their own sum."""

    def __init__(self) -> None:
        self._id = os.urandom(8).hex()
        self._sums: dict[str, tuple[Search, Tried, Counter[str]]] = {}

    @staticmethod
    def like(
        healed: int,
        is_fixed: bool,
        invariants: Invariants,
        eventually: Mapping[str, Callable[..., object]] | None,
        within: Sequence[str] | None,
        beyond: Sequence[str],
        strategies: Sequence[str] | None,
    ) -> Search:
        """Return the search of a swarm with the arguments of ``endure``. It has no ``make`` yet."""
        run = Run(cast("Make", None), healed, None, invariants, eventually)
        return Search(run, within, beyond, {}, strategies, scales=TimeScales(is_fixed))

    @contextmanager
    def around(self, log: RunLog, cluster: Cluster, search: Search, drawn: Attempt, doubts: Doubts) -> Iterator[None]:
        """Record the run that the block makes. If it passes, make the other runs of its seed, and raise their error."""
        objects, run = cluster._view.python_nodes().values(), search.run
        key = repr((search.within, search.beyond, search.scales, sorted({type(node).__name__ for node in objects})))
        search = replace(search, swarm_id=self._id + key)
        is_users = has_own_nodes(cluster) or cluster._traits.forks_by_replay
        effects = SideEffects(cluster, run.invariants, run.eventually) if is_users else None
        make = _copier(cluster) if is_users else None
        cluster._driver.record_activity()
        with _lines.LineRecorder.of(search.swarm_id) as recorder:
            for node in objects:
                recorder(node)
            yield
        outcome = Outcome(run, cluster.seed, cluster, drawn.plan, {}, None, doubts=doubts.unreported())
        if (tried := search.tried(outcome, drawn.strategy, recorder.lines)) is None:
            return
        failure, search = None, search.calibrated(tried) or search
        if effects is not None:
            obstacle = effects.found() if make else "a node cannot be copied"
            search = replace(search, run=replace(search.run, make=cast("Make", make)))
            with hidden_runs(), watching(), silently(), quietly():
                failure = _add_other_runs(cluster, search, drawn, tried, obstacle)
        tried.lines = tried.lines and recorder.without_starts(tried.lines)  # the nodes have started before `endure`
        if failure is not None:
            _raise(log, failure)
        if key in self._sums:
            self._sums[key][1].add(tried)
        self._sums.setdefault(key, (search, tried, Counter()))[2][drawn.strategy] += 1

    def reports(self) -> Iterator[tuple[str, list[str]]]:
        """End the search. Yield each list of what was not tried, with the omissions that need a warning."""
        _lines.release()
        for search, tried, strategies in self._sums.values():
            report = Report(tried, search.within, search.beyond)
            yield report.untried()._text(), list(report.gaps(strategies, search.scales.is_fixed))


def _copier(cluster: Cluster) -> Make | None:
    """Return a function that creates copies of a cluster as it is now, or None if that is impossible."""

    def hosts(_seed: int) -> Cluster:
        record = cluster._run_record()
        return record.before([call for call in record.deeds if call.name == "endure"][-1])

    if cluster._traits.forks_by_replay:  # their fork would run the programs at once
        return hosts
    try:
        origin = cluster.fork()
    except SerializationError:
        return None
    return lambda _seed: origin.fork()


def _add_other_runs(cluster: Cluster, search: Search, drawn: Attempt, tried: Tried, obstacle: str) -> Failure | None:
    """Make the runs that a swarm makes in place of the cluster's own, and add them to ``tried``."""
    seed, is_hosts = cluster.seed, cluster._traits.forks_by_replay
    may_be_long = drawn.strategy == "late" and not search.scales.is_fixed if is_hosts else search.scales.slow_timers
    if is_hosts and not may_be_long:
        return None
    if obstacle:
        tried.without_copies = obstacle
        if may_be_long:
            tried.outages[f"no long run was made, because {obstacle} (test with dl.swarm)"] = seed
        return None
    copy, chosen = search.begin(seed)
    if chosen.length == drawn.length:
        copy._release()
        if is_tried(cluster):
            search.try_lasting_crashes(cluster, tried)
        return None
    tally = search.run_and_tally(seed, copy, chosen)
    if tally.failure is not None and tally.is_unknown:
        tried.outages[f"a further run is inconclusive: {tally.failure.detail}"] = seed
    elif tally.tried is not None:
        tried.add(tally.tried)
    return None if tally.is_unknown else tally.failure


def _raise(log: RunLog, failure: Failure) -> None:
    """Repeat a failure as the run of ``endure``, which the report of the test then shrinks."""
    if failure._stopped is not None:
        raise failure._stopped
    run = failure.run
    with watching(), repetition(lambda: run.make(failure.seed), keep=True) as copy, hidden_runs(copy, failure.strategy):
        log.is_on_copy = True
        error = run(failure.seed, copy, failure.plan).error
        raise error or failure._shrunk_exception(0.1)
