"""Makes the calls of ``endure`` in a test with seeds one search, with the runs and the report of a swarm.

The run of ``endure`` has a fixed length. If a swarm would make a shorter or longer one with that seed, a copy of the
cluster makes it too. Code with side effects cannot run on a copy, so its test is repeated, and that call then
makes the long run. Its length depends on no other seed, so that ``--dl-seed`` repeats it.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from typing import NamedTuple, cast

import pytest

from ..._usercode.hidden_runs import RunLog, hidden_runs
from ...cluster import Cluster
from ...cluster.faults.watching import watching
from ...cluster.invariants import Invariants
from ...cluster.replay.repeating import repetition
from ...errors import SerializationError
from ...errors.vacuous import quietly
from ..services.doubts import Doubts
from ..services.lasting_crashes import is_tried, is_undecided
from ..services.side_effects import SideEffects, silently
from ..swarms import _lines
from ..swarms._tally import Search, Tally
from ..swarms._tried import Tried
from ..swarms.evidence import Repeats
from ..swarms.failure import Failure
from ..swarms.run import Make, Outcome, Run
from ..swarms.run_lengths import TimeScales, has_own_nodes
from ..swarms.strategies import Attempt
from ..swarms.untried import Report

__all__ = ["OtherRun", "SeededSearch"]


class OtherRun(NamedTuple):
    """A run for which a test is repeated. ``call`` counts the test's calls of ``endure`` without a plan, from 1."""

    call: int
    search: Search
    patient: Attempt | None = None  # the same faults with a later repair

    def attempt(self, cluster: Cluster) -> Attempt:
        """Return the input of the run."""
        return self.patient or self.search.attempt(cluster)


@dataclass
class _Sum:
    """The runs of the calls of ``endure`` that have the same options and classes."""

    search: Search
    total: Tally = field(default_factory=Tally)
    recovered: Cluster | None = None  # a fork with side effects, whose lasting crashes are tried after the last seed


class SeededSearch:
    """The runs of one test with all its seeds. Calls of ``endure`` with other options or classes have their own sum."""

    def __init__(self, *, can_repeat: bool) -> None:
        self._id, self._can_repeat = os.urandom(8).hex(), can_repeat
        self._sums: dict[str, _Sum] = {}
        self._repeats = Repeats()
        self.due: list[OtherRun] = []  # those of the present seed
        self.has_other_run_failed = False  # the test's own assertions are not meant for such a run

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
        objects, other = cluster._view.python_nodes().values(), log.other_run
        if other is not None and other.call != log.drawn_runs:
            yield
            return
        key = repr((search.within, search.beyond, search.scales, sorted({type(node).__name__ for node in objects})))
        search, run = replace(search, swarm_id=self._id + key), replace(search.run, healed=drawn.until_ns)
        has_copies = other is None and (has_own_nodes(cluster) or cluster._forks_by_replay)
        effects = SideEffects(cluster, run.invariants, run.eventually) if has_copies else None
        make = _copier(cluster) if has_copies else None
        cluster._driver.record_activity()
        try:
            with _lines.LineRecorder.of(search.swarm_id) as recorder:
                for node in objects:
                    recorder(node)
                yield
        except Exception as error:
            if other is not None and Outcome(run, cluster.seed, cluster, drawn.plan, {}, error).is_at_end:
                self._try_later_repair(other, cluster, drawn)
            self.has_other_run_failed = other is not None
            raise
        outcome = Outcome(run, cluster.seed, cluster, drawn.plan, {}, None, doubts=doubts)
        tally = search.tally(outcome, drawn.strategy, recorder.lines)
        is_first, own = key not in self._sums, self._sums.setdefault(key, _Sum(search))
        if (tried := tally.tried) is not None:
            if effects is not None:
                later = replace(search.calibrated(tried) or search, run=replace(search.run, make=cast("Make", make)))
                later = replace(later, runs_before=own.total.runs)
                if make is None or effects.found():
                    own.recovered = cluster.fork() if is_first and make and is_undecided(cluster) else own.recovered
                    self._repeat_test(log, cluster, later, drawn, tried)
                elif failure := _add_other_runs(cluster, later, drawn, tally):
                    _raise(log, failure)
            tried.lines = tried.lines and recorder.without_starts(tried.lines)  # the nodes have started before `endure`
        own.total.add(replace(tally, fingerprints=[]))
        if other is None:
            self._repeats.add(tally.fingerprints[0])

    def _repeat_test(self, log: RunLog, cluster: Cluster, search: Search, drawn: Attempt, tried: Tried) -> None:
        """Have the test repeated if its seed may have a long run."""
        if _may_be_long(cluster, search, drawn) and self._can_repeat:
            self.due.append(OtherRun(log.drawn_runs, search))
        elif _may_be_long(cluster, search, drawn):
            tried.outages["no long run was made, because the code has side effects (test with dl.swarm)"] = cluster.seed

    def _try_later_repair(self, other: OtherRun, cluster: Cluster, drawn: Attempt) -> None:
        """End a repeated test whose last checks may have failed for lack of time, and have it repeated with more."""
        if other.patient is None and drawn.until_ns < (patient_ns := other.search.patient_ns(cluster, drawn)):
            self.due.append(other._replace(patient=drawn._replace(adversary=None, until_ns=patient_ns)))
            pytest.skip("the run is repeated with a later repair")

    def end(self, *, has_passed: bool) -> tuple[list[str], list[str]]:
        """End the search. Return each list of what was not tried, and the reasons why it has no verdict."""
        for own in self._sums.values():
            if has_passed and own.recovered is not None and own.total.tried is not None:
                with hidden_runs(), watching():
                    own.search.try_lasting_crashes(own.recovered, own.total.tried)
        _lines.release()
        untried, doubts = [], []
        for search, total in ((own.search, own.total) for own in self._sums.values()):
            report = total.tried and Report(total.tried, search.within, search.beyond)
            untried += [report.untried()._text()] if report else []
            if vacuous := search.vacuity(total):
                doubts.append(vacuous)
            elif report:
                doubts += report.doubts(total.strategies, search.scales.is_fixed)
        if problem := self._repeats.problem:
            doubts.append(f"{problem} (pass the seed on, as in dl.Raft(5, seed=dl_seed))")
        return untried, doubts


def _copier(cluster: Cluster) -> Make | None:
    """Return a function that creates copies of a cluster as it is now, or None if that is impossible."""

    def hosts(_seed: int) -> Cluster:
        record = cluster._run_record()
        return record.before([call for call in record.deeds if call.name == "endure"][-1])

    if cluster._forks_by_replay:  # their fork would run the programs at once
        return hosts
    try:
        origin = cluster.fork()
    except SerializationError:
        return None
    return lambda _seed: origin.fork()


def _may_be_long(cluster: Cluster, search: Search, drawn: Attempt) -> bool:
    if cluster._forks_by_replay:
        return drawn.strategy == "late" and not search.scales.is_fixed
    return bool(search.scales.slow_timers)


def _add_other_runs(cluster: Cluster, search: Search, drawn: Attempt, own: Tally) -> Failure | None:
    """Make the runs that a swarm makes in place of the cluster's own on copies, and add them to its tally."""
    seed, tried = cluster.seed, cast("Tried", own.tried)
    if cluster._forks_by_replay and not _may_be_long(cluster, search, drawn):
        return None
    with hidden_runs(), watching(), silently(), quietly():
        copy, chosen = search.begin(seed)
        if chosen.length == drawn.length:
            copy._release()
            if is_tried(cluster, search.runs_before):
                search.try_lasting_crashes(cluster, tried)
            return None
        tally = search.run_and_tally(seed, copy, chosen)
    if tally.failure is not None and tally.is_unknown:
        tried.outages[f"a further run is inconclusive: {tally.failure.detail}"] = seed
    elif tally.tried is not None:
        tried.add(tally.tried)
        own.evidence += tally.evidence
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
