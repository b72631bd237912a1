"""Chooses where the runs of a swarm without an executor are made.

Built-in protocols run in threads. Nodes in Python hold the GIL, so they begin on the calling thread, and a long swarm
continues in worker processes. That is speculative: a worker declines a batch that would have a side effect, and the
calling thread then makes that batch and all later runs. So each side effect happens once, in the order of the seeds.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Generator, Iterator
from concurrent.futures import Executor, Future, ThreadPoolExecutor, wait
from contextlib import closing
from dataclasses import dataclass, replace
from functools import partial
from threading import Event
from typing import Any

from ..._parallel._batches import Work
from ..._parallel._effects import require_unobserved, trap_effects
from ..._parallel._reachable import Snapshot, require_unpatched
from ..._parallel._runner import HERE, Runner
from ..._parallel._workers import CAN_FORK, Declined, WorkerDied, Workers, decline
from ..._support import _hash_seed
from ..._support._process import cores
from ...cluster import Cluster
from ..services.doubts import Doubts
from ._tally import OnExecutor, Search, Tally, tallies_of
from .run import Outcome
from .strategies import Attempt

CANCEL_SECONDS = 1.0
"""Maximum time to wait for the runs in other threads to stop, after Ctrl+C or ``max_failures`` failures."""

WORKER_EVENTS = 10_000
"""The number of events after which workers are forked, if most runs are still to come. Unlike a time, it repeats."""

FIRST_FAILURE_FACTOR = 8
"""The factor on that number in a search for a few failures. Most end early, and workers' further runs are wasted."""

SETUP_EVENTS = 200
"""The cost of creating and checking a cluster, in events."""

WORKER_SECONDS = 2.0
"""The same threshold in real time: for slow handlers, and for workers that cannot be forked and so start slowly."""


class Placement:
    """Makes the runs of a swarm on this thread, in threads, or in worker processes."""

    def __init__(self, search: Search, runner: Runner, *, may_end_early: bool = False) -> None:
        self._search, self._runner = search, runner
        self._worker_events = WORKER_EVENTS * (FIRST_FAILURE_FACTOR if may_end_early else 1)
        self._began, self._runs, self._events = time.monotonic(), 0, 0
        self._forks_by_replay, self._cores = False, cores()
        self._reason = ""
        self._fingerprints: list[tuple[int, int]] = []  # that of the latest run on this thread

    @property
    def one_core_reason(self) -> str:
        """The reason why workers could not be used. It is empty for a swarm that is small and quick."""
        is_slow = not self._forks_by_replay and time.monotonic() - self._began > 2 * WORKER_SECONDS
        return self._reason if self._events >= WORKER_EVENTS or is_slow else ""

    def tallies(self) -> Generator[Tally, None, None]:
        """Yield the tallies of the remaining runs, in the order of their seeds."""
        try:
            yield from self._here(until=self._is_long)
            if self._runner.remaining:
                snapshot, control = self._snapshot(), self._runner.remaining.start
                yield from self._here(until=lambda: True)  # one more run shows most changes, and costs no worker
                yield from self._in_workers(snapshot, control)
        except Declined as reason:
            self._reason = str(reason)
        yield from self._here(until=lambda: False)

    def _is_long(self) -> bool:
        """Return whether the remaining runs are worth the start of worker processes."""
        now = time.monotonic()
        if len(self._runner.remaining) <= 2 * self._runs or self._runner.deadline - now < now - self._began:
            return False
        has_events = CAN_FORK and not self._forks_by_replay and self._events >= self._worker_events
        return (has_events or now - self._began > WORKER_SECONDS) and self._cores > 1

    def _here(self, until: Callable[[], bool]) -> Iterator[Tally]:
        """Make runs on this thread. From the first cluster without Python nodes on, threads make all of them."""
        search, runner = self._search, self._runner
        for runs, (cluster, chosen, tally), _ in runner.in_order(_OnThisThread(search), HERE):
            if tally is None:
                runner.put_back(runs)
                yield from _InThreads(search, runner, cluster, chosen).tallies()
                return
            self._forks_by_replay, self._fingerprints = cluster._forks_by_replay, list(tally.fingerprints)
            self._runs += 1
            self._events += SETUP_EVENTS + tally.evidence.events
            yield tally
            if until() and time.monotonic() < runner.deadline:
                return

    def _snapshot(self) -> Snapshot | None:
        """Return the state that runs must not change. Hosts use workers whenever the hash seed is fixed."""
        if self._forks_by_replay:
            if _hash_seed.fixed() is None:
                raise Declined("hosts need PYTHONHASHSEED to be set, also with an executor")
            return None
        require_unobserved()
        require_unpatched()
        return Snapshot([self._search])

    def _in_workers(self, snapshot: Snapshot | None, control: int) -> Iterator[Tally]:
        """Make the remaining runs in new processes, or raise ``Declined`` at the first that must be made here."""
        runner, is_forked = self._runner, CAN_FORK and snapshot is not None
        speculation = _Speculation(self._search, snapshot is not None)
        if snapshot is not None:
            snapshot.require_unchanged()
        if not is_forked:
            speculation.control = control, self._fingerprints, snapshot.outline() if snapshot else None
        with closing(runner.in_order(_InWorkers(speculation))) as batches:
            for number, (runs, result, _) in enumerate(batches):
                is_lost = isinstance(result, WorkerDied) and (snapshot is not None or runs.start == control + 1)
                if is_lost or isinstance(result, Declined):
                    runner.put_back(runs)
                    raise Declined(f"a worker died: {result}") if is_lost else result
                for tally in tallies_of(self._search, runs, result, has_source=is_forked):
                    self._events += SETUP_EVENTS * tally.runs + tally.evidence.events
                    yield tally
                if snapshot is not None and number % self._cores == 0:
                    snapshot.require_unchanged()  # by another thread or a signal handler


class _OnThisThread(Work):
    """Creates a cluster, and runs it if it has nodes in Python."""

    is_batched = False

    @staticmethod
    def execute(search: Search, seeds: range, _is_overdue: object) -> tuple[int, Any]:
        cluster, chosen = search.begin(seeds.start)
        tally = search.run_and_tally(seeds.start, cluster, chosen) if cluster._view.python_nodes() else None
        return 1, (cluster, chosen, tally)


class _InThreads(Work):
    """Runs clusters in threads. The calling thread creates and summarizes them, in the order of their seeds."""

    is_batched = False

    def __init__(self, search: Search, runner: Runner, first: Cluster, chosen: Attempt) -> None:
        self._search, self._runner, self._threads, self._cancelled = search, runner, cores(), Event()
        self._begun = {runner.remaining.start: (first, chosen)}
        self._has_error = False

    def tallies(self) -> Iterator[Tally]:
        for runs, outcome, _ in self._runner.in_order(self):
            if isinstance(outcome, Exception):
                raise outcome
            yield self._search.tally(outcome, self._begun.pop(runs.start)[1].strategy)

    def workers(self) -> Executor:
        return ThreadPoolExecutor(self._threads)

    def may_begin(self) -> bool:
        return len(self._begun) <= 2 * self._threads and not self._has_error  # each cluster holds memory

    def part(self, runs: range) -> Callable[[], Outcome] | Exception:
        seed = runs.start
        try:
            cluster, chosen = self._begun[seed] = self._begun.get(seed) or self._search.begin(seed)
        except Exception as error:  # the swarm may end before this seed
            self._has_error = True
            return error
        run = replace(self._search.run, healed=max(chosen.until_ns, self._search.run.healed))
        return partial(run, seed, cluster, chosen.plan, None, self._cancelled, chosen.adversary, Doubts())

    @staticmethod
    def execute(_shared: None, run: Callable[[], Outcome] | Exception, _is_overdue: object) -> tuple[int, Any]:
        try:
            return 1, run if isinstance(run, Exception) else run()
        except Exception as error:
            return 1, error

    def cancel(self, running: dict[int, Future[Any]]) -> None:
        """Cancel runs repeatedly, since one that is being set up misses the signal. Checkers are not cancelled."""
        self._cancelled.set()
        deadline = time.monotonic() + CANCEL_SECONDS
        while running and time.monotonic() < deadline:
            running = {seed: future for seed, future in running.items() if not (future.cancel() or future.done())}
            for seed in running.keys() & self._begun.keys():
                self._begun[seed][0]._driver.cancel()
            wait(running.values(), timeout=0.01)


@dataclass
class _Speculation:
    """The state of a worker. One that is not forked must first match the seed, fingerprint and outline of ``control``.

    It lacks the changes that were made to modules at run time, for example, and may have another hash seed.
    """

    search: Search
    is_guarded: bool
    control: tuple[int, list[tuple[int, int]], set[str] | None] | None = None
    snapshot: Snapshot | None = None

    def prepare(self) -> None:
        if self.control is not None:
            (seed, fingerprints, outline), self.control = self.control, None
            is_alike = self.search.tally_of_seed(seed).fingerprints == fingerprints
            if not is_alike or (outline is not None and Snapshot([self.search]).outline() != outline):
                raise Declined("your code or data differs in a new process")
        if self.is_guarded and self.snapshot is None:
            self.snapshot = Snapshot([self.search])


class _InWorkers(Work):
    """Makes runs in worker processes, which decline those that the calling process must make."""

    is_speculative = True

    def workers(self) -> Executor:
        set_up = trap_effects if self.shared.is_guarded else None
        return Workers(cores(), set_up, inherited=None if self.shared.control else self.shared)

    @staticmethod
    def execute(speculation: _Speculation, seeds: range, is_overdue: Callable[[], bool]) -> tuple[int, Any]:
        try:
            speculation.prepare()
            count, parts = OnExecutor.execute(speculation.search, seeds, is_overdue)
            if speculation.snapshot is not None:
                speculation.snapshot.require_unchanged()
                if not isinstance(parts[-1], Tally):
                    raise Declined("a run raised an exception in a worker")
        except Exception as error:  # the state of this process is no longer that of the caller
            decline(str(error) if isinstance(error, Declined) else "your code fails in a new process")
        return count, parts
