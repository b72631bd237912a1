"""Swarm testing: many runs of a cluster, each under its own random mix of faults."""

from __future__ import annotations

import math
import os
import sys
from collections import Counter
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import BrokenExecutor
from contextlib import closing, contextmanager
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any

from ... import units
from ..._compat._saved import Savable
from ..._core import nanoseconds
from ..._parallel._executors import checked
from ..._parallel._runner import UNLIMITED, Runner
from ..._support._expect import CALLABLE, FLAG, INTEGER, LIST, MAPPING, NONE, expect
from ..._support._tables import counted, table
from ..._usercode.hidden_runs import current_log, hidden_runs
from ...cluster import Cluster
from ...cluster.faults.tolerance import canonical_hazards
from ...cluster.invariants import Invariants, selection
from ...errors import BudgetExceeded, NoVerdict, ParameterError, ParameterTypeError, PropertyViolation
from ...errors._warn import OneCall, stop_if_warned, users_place
from ...errors.guesses import suggests_options
from ...errors.vacuous import quietly
from ...units import Duration
from . import _lines
from ._placement import Placement
from ._tally import OnExecutor, Search, Tally, tallies_of
from ._tried import Tried
from .evidence import Evidence, Repeats
from .failure import Failure, Make, Run
from .fault_run import checked_eventually
from .run_lengths import CALIBRATION_RUNS, STANDARD, TimeScales
from .strategies import STRATEGIES, checked_strategies

if TYPE_CHECKING:
    from matplotlib.axes import Axes

    from .untried import Untried

__all__ = ["Failure", "Swarm", "swarm"]

ALL_CORES = "executor=concurrent.futures.ProcessPoolExecutor() uses all cores; side effects then stay in its workers."

MIN_REPEATS = 2 * CALIBRATION_RUNS
"""The number of runs from which a swarm that repeats itself is refused before its end."""


@dataclass
class Swarm(Savable):
    """The result of :func:`swarm`.

    Attributes
    ----------
    runs : int
        The number of runs.
    failures : list of Failure
        The runs that failed, in the order of their seeds.
    coverage : dict of str to int
        The number of faults that hit a node in each situation (such as those named in ``Tolerance.amid``), and the
        number of times that nodes logged each note.
    missing : list of str
        The situations in ``sometimes`` that no run reached.
    unknown : list of Failure
        The runs in which a check had no verdict, as when the consistency checker gave up.
    evidence : Evidence
        The numbers of ``faults``, ``requests`` and ``successes`` in all runs.
    vacuous : str or None
        The reason why the runs tested nothing, such as that no request was sent; None if they are not vacuous.
    doubts : list of str
        The reasons why a swarm without a failure has no verdict, ``vacuous`` included, each with its remedy.
    errors : dict of str to int
        For :class:`Hosts`: how often each exception was left unhandled, by host, type and message. Only an
        ``AssertionError`` fails a run, unless you pass ``check=lambda hosts: not hosts.errors``.
    strategies : dict of str to int
        The number of runs of each strategy.
    stopped : {"time_limit", "interrupted"} or None
        The reason why fewer runs were made than asked for, other than ``max_failures``.
    untried : Untried or None
        The ``timers`` that never fired, ``hazards`` that never struck, ``nodes`` that never failed, and ``lines`` of
        handlers that never ran. It is None (not measured) if a failure ended the swarm, as with ``max_failures``.
    """

    runs: int = 0
    failures: list[Failure] = field(default_factory=list)
    coverage: dict[str, int] = field(default_factory=dict)
    missing: list[str] = field(default_factory=list)
    unknown: list[Failure] = field(default_factory=list)
    evidence: Evidence = field(default_factory=Evidence)
    vacuous: str | None = None
    errors: dict[str, int] = field(default_factory=dict)
    strategies: dict[str, int] = field(default_factory=dict)
    stopped: str | None = None
    untried: Untried | None = None
    doubts: list[str] = field(default_factory=list)
    _remark = ""  # depends on the machine, so it is no field: it is not compared, saved or shown by repr()

    @property
    def ok(self) -> bool | None:
        """False if a run failed, or none reached a situation in ``sometimes``. Otherwise True; None for no verdict."""
        if (self.failures or self._ok is None) and (
            log := current_log()
        ) is not None:  # an assertion may be about to fail
            place = users_place()
            log.not_ok = place.file, place.line, self.failures[0] if self.failures else NoVerdict(*self._reasons())
        return self._ok

    def __bool__(self) -> bool:
        return self.ok is True

    @property
    def _ok(self) -> bool | None:
        if self.failures or (self.missing and self.stopped != "interrupted"):
            return False
        return None if self._reasons() else True

    def _reasons(self) -> list[str]:
        """Return the reasons why there is no verdict, if no run has failed."""
        unknown = [f"with seed {run.seed}, {run.detail.removeprefix('no verdict: ')}" for run in self.unknown[:1]]
        return [*self.doubts, *unknown, *["Ctrl+C has ended the swarm"] * (self.stopped == "interrupted")]

    def raise_if_bad(self) -> Swarm:
        """Return the swarm if it is ok, and raise an error otherwise.

        Raises
        ------
        InvariantViolation, ConsistencyViolation
            The error of the first failure, which is shrunk for at most a minute. Its story is in a note.
        PropertyViolation
            If no run reached a situation in ``sometimes``.
        NoVerdict
            If it has ``doubts``.
        BudgetExceeded
            If the consistency checker gave up in some run.
        KeyboardInterrupt
            If Ctrl+C ended the swarm before it found a failure.
        """
        __tracebackhide__ = True  # for pytest
        if self.failures:
            raise self.failures[0]._shrunk_exception()
        if self.stopped == "interrupted":
            raise KeyboardInterrupt
        if self.missing:
            raise PropertyViolation(self.missing[0])
        if self.unknown and self.unknown[0].broken != NoVerdict.__name__:
            raise BudgetExceeded("check", f"{self.unknown[0].detail} (seed {self.unknown[0].seed})")
        if reasons := self._reasons():
            raise NoVerdict(*reasons)
        return self

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot the number of runs that passed, and that failed by violated property: see :func:`distlab.plot.bars`.

        Examples
        --------
        >>> import distlab as dl
        >>> swarm = dl.swarm(lambda seed: dl.Raft(3, seed=seed), runs=2, until="1s")
        >>> [label.get_text() for label in swarm.plot().get_yticklabels()]
        ['passed']
        """
        from ... import plot

        counts = {"no verdict" if self.doubts else "passed": self.runs - len(self.failures) - len(self.unknown)}
        counts |= Counter(f"failed: {it.broken}" for it in self.failures)
        counts |= Counter("checker gave up" for _ in self.unknown)
        title = f"never reached: {', '.join(self.missing)}" if self.missing else None
        defaults: dict[str, Any] = {"xlabel": "runs", "title": title}
        return plot.bars(counts, ax, **(defaults | options))

    def __repr__(self) -> str:
        if self.doubts and self._ok is None:
            return f"<Swarm of {self.runs} runs: {NoVerdict(*self.doubts)}{self._errors_text()}>"
        unknown = f", {len(self.unknown)} unknown" if self.unknown else ""
        missing = f", never: {', '.join(self.missing)}" if self.missing else ""
        failures = f"{len(self.failures)} failure{'' if len(self.failures) == 1 else 's'}"
        counts = f"{failures}{unknown}, {len(self.coverage)} coverage points reached"
        stopped = {None: "", "time_limit": ", until the time limit"}.get(self.stopped, ", until Ctrl+C")
        return f"<Swarm of {self.runs} runs{stopped}: {counts}{missing}{self._errors_text()}>"

    def __str__(self) -> str:
        untried = "" if self.untried is None else self.untried._text()
        return f"{self!r}\n{untried}".rstrip() + self._remark

    def _errors_text(self) -> str:
        count = sum(self.errors.values())
        return f"; {counted(count, 'unhandled error')}, such as {next(iter(self.errors))}" if count else ""

    def _parts(self) -> dict[str, Any]:
        parts = super()._parts()
        parts.pop("_remark", None)
        return parts

    def _repr_html_(self) -> str:
        rows = [[name, str(count)] for name, count in (self.coverage | self.errors).items()]
        untried = "" if self.untried is None else self.untried._repr_html_()
        return table(["situation", "times"], rows, repr(self) + self._remark) + untried


@suggests_options
def swarm(
    make: Make,
    runs: int | None = 100,
    *,
    seed: int = 0,
    until: Duration | None = None,
    within: Sequence[str] | None = None,
    beyond: Sequence[str] = (),
    sometimes: Iterable[str] | Mapping[str, Callable[[Cluster], object]] = (),
    check: Callable[[Cluster], object] | None = None,
    invariants: Invariants = True,
    max_failures: int | None = None,
    executor: Any = None,
    progress: bool = False,
    strategies: Sequence[str] | None = None,
    time_limit: Duration | None = None,
    eventually: Any = None,
) -> Swarm:
    """Run a cluster with many seeds, each with random faults from the protocol's fault model (swarm testing).

    The seed of a run selects its strategy and its mix of faults. Then all faults are repaired, after which requests
    must complete and the nodes must converge: see :func:`distlab.endure`. Runs use all cores. After Ctrl+C, the result
    so far is returned.

    Parameters
    ----------
    make : callable
        Returns a new cluster for a seed: ``lambda seed: dl.Raft(5, seed=seed)``.
    runs : int or None
        The number of runs, or None for as many as ``time_limit`` allows. Their seeds are ``seed``, ``seed + 1``, ...
    until : duration, optional
        The simulated time at which everything is repaired; by default 10 s. Without it, nodes in Python also get many
        shorter runs, and longer ones if they set timers of more than a second. A short run that fails a check at its
        end is repeated with 10 s, and only that result counts. With the default ``heals``, a long one is likewise
        repeated with twice its length. Several :class:`Hosts` get some runs of 22 to 68 s, for a failover.
    within, beyond : sequence of str
        The kinds of faults, as for ``endure``.
    sometimes : sequence of str, or mapping of str to callable
        Situations that at least one run must reach, by their names in ``coverage``; or predicates, called with each
        cluster after its run. Otherwise the swarm is not ok.
    check : callable, optional
        Called with each cluster that has passed the other checks. The run fails if it raises an exception, or returns
        False or a result that has failed, such as a :class:`distlab.Verdict`. A check that has nothing to check holds,
        unless that is so in every run.
    invariants : bool, list of str, or mapping of str to callable
        The invariants to check after every step, as for :meth:`Cluster.watch`.
    max_failures : int, optional
        The number of failures after which to stop; by default all runs are made. A handler that never returns stops the
        swarm at once.
    executor : concurrent.futures.Executor, optional
        Makes the runs, as for :func:`distlab.sweep`: a process pool or a ``dask.distributed.Client``, say. The result
        is the same as without it, and a run that ends its worker process is a failure. By default built-in protocols
        run in threads. A long swarm of nodes in Python continues in worker processes for as long as your code has no
        side effect, such as appending to a list or printing; otherwise it uses one core, and printing the result says
        why. Runs of :class:`Hosts` depend on the hash seed, so they use only processes that have the same one. If
        ``PYTHONHASHSEED`` is set, a swarm of hosts that takes more than a few seconds starts such processes itself;
        ``make`` and ``check`` then run there.
    progress : bool
        Whether to show a progress bar (needs ``tqdm``).
    strategies : sequence of str, optional
        The strategies to mix; by default all that the fault model allows.

        - ``"random"``: a few kinds of faults at random times.
        - ``"dense"``: frequent and short faults, with instant restarts.
        - ``"late"``: messages and duplicates that outlast the protocol's timeouts. It needs the hazard ``"delay"``.
          For hosts: outages that take about half of the run or more, preferably of the leader.
        - ``"triggered"``: faults and requests right after a node has changed its role or written to its disk.
          For hosts: crashes between file operations and inside syncs, preferably at rare ones.
        - ``"untimed"``: timeouts and deliveries in any order, in rounds in which some nodes take no part. It needs
          ``"delay"``, a hazard that loses messages, and all three hazards of clocks.
    time_limit : duration, optional
        The real time after which no further run begins.
    eventually : mapping of str to callable, or callables, or callable
        Liveness properties: predicates of a :class:`View`, as for :func:`distlab.explore`. Each must hold at some
        moment after the repair, within the tolerance's ``heals``. A failure has the name of its predicate.

    Returns
    -------
    Swarm
        It is true only if it has passed. Otherwise it has ``failures``, which ``shrink()`` reduces to a few steps, or
        ``doubts``: the runs tested nothing, a hazard could never strike, or a check of liveness was inconclusive.

    Raises
    ------
    ParameterError
        If the result could only mislead: nodes share a class attribute, or ``make`` ignores its seed.

    Notes
    -----
    On Linux, the default workers are forked. On macOS and Windows they start after two seconds, need ``cloudpickle``
    for the code of a script or notebook, and are used only if they can repeat one of your runs. With an executor, a
    failed run of your own code is repeated in the calling process, to write its replay. The swarm raises an error if a
    worker has another version of distlab, or if the executor ends before all runs are made.

    With ``beyond``, ``within=["lie"]``, ``Tolerance(lasts=)`` or a run of less than 0.1 s, a swarm uses only
    ``"random"``; hosts keep ``"late"`` and ``"triggered"`` with ``beyond`` and ``lasts``. ``"late"`` and ``"untimed"``
    need a network without a bandwidth limit or degraded links.

    ``"late"``, ``"triggered"`` and ``"untimed"`` take the lengths of faults from the timers that nodes set, and
    ``"untimed"`` fires timers of up to a day. Beside a workload, a quarter of the seeds probe the liveness of listed
    requests other than reads and writes. If ``check`` fails after such probes, the run is repeated without them.

    A crash can interrupt the first ``on_start`` of a node in Python, unless ``make`` has run the cluster, loaded it
    from a file or changed its nodes, or a node makes over 1,000 writes as it starts. The first start is still executed
    only once, and the restart calls ``on_start`` as usual.

    A failure cannot be shrunk if its handler never returned, its worker died, or it was pickled and needs a lambda or
    local function. Errors in the setup are raised, and do not count as failures.

    Examples
    --------
    >>> import distlab as dl
    >>> found = dl.swarm(lambda seed: dl.Raft(3, seed=seed), runs=10, sometimes=["leader"])
    >>> found.ok, found.runs, "candidate" in found.coverage
    (True, 10, True)
    """
    expect(INTEGER, *([] if time_limit is None else [NONE]), runs=runs)
    expect(INTEGER, seed=seed)
    expect(LIST, NONE, within=within)
    expect(LIST, beyond=beyond)
    expect(LIST, MAPPING, sometimes=sometimes)
    expect(CALLABLE, NONE, check=check)
    expect(INTEGER, NONE, max_failures=max_failures)
    expect(FLAG, progress=progress)
    first, wanted = units.count(units.seed(seed), "seed", least=0), _wanted(sometimes)
    if not callable(make):
        raise ParameterTypeError("make", make, "a callable that is given a seed and returns a cluster")
    limit = None if max_failures is None else units.count(max_failures, "max_failures")
    seeds = range(first, first + (UNLIMITED if runs is None else units.count(runs, "runs", most=sys.maxsize)))
    seconds = math.inf if time_limit is None else units.seconds(units.positive(time_limit, "time_limit"))
    healed = STANDARD if until is None else nanoseconds(until, "until")
    run = Run(make, healed, check, selection(invariants, "invariants"), checked_eventually(eventually))
    within, beyond = canonical_hazards(within), canonical_hazards(beyond)
    settings = Search(run, within, beyond, wanted, checked_strategies(strategies), swarm_id=os.urandom(8).hex())
    settings = replace(settings, scales=TimeScales(until is not None), first_seed=first)
    try:
        found, tried = _search(settings, seeds, limit, progress, checked(executor), seconds)
    finally:
        _lines.release()
    if found.failures:  # only now, since the probes of lines have replaced the code of handlers
        versions = run.versions()
        found.failures = [replace(failure, _versions=versions) for failure in found.failures]
    if tried is not None:
        from .untried import Report  # a search for the first failure does not need it

        report = Report(tried, within, beyond)
        found.untried = report.untried()
        if not (found.failures or found.vacuous):
            found.doubts += report.doubts(found.strategies, is_length_fixed=until is not None)
    return found


def search(
    run: Run,
    seeds: range,
    within: Sequence[str] | None = None,
    beyond: Sequence[str] = (),
    max_failures: int | None = None,
) -> Swarm:
    """Make the runs of :func:`swarm` for another experiment, without a record of what they try. Ctrl+C is raised."""
    found, _ = _search(Search(run, within, beyond, {}), seeds, max_failures, False, None, math.inf)
    if found.stopped:
        raise KeyboardInterrupt
    return found


def _search(
    settings: Search, seeds: range, max_failures: int | None, progress: bool, executor: Any, seconds: float
) -> tuple[Swarm, Tried | None]:
    found, total, runner = Swarm(), Tally(), Runner(seeds, progress=progress, seconds=seconds)
    repeats = Repeats()
    placements: list[Placement] = []

    def tallies(search: Search) -> Generator[Tally, None, None]:
        placements.append(Placement(search, runner, may_end_early=max_failures is not None))
        return placements[-1].tallies() if executor is None else _on_executor(search, runner, executor)

    with OneCall(ignores_figures=True), hidden_runs(), runner, _keeping_failures(found):
        source = tallies(settings)
        while (tally := next(source, None)) is not None:
            stop_if_warned()
            total.add(tally)
            while total.fingerprints:
                repeats.add(total.fingerprints.pop())
            if tally.failure is not None:
                (found.unknown if tally.is_unknown else found.failures).append(tally.failure)
                if len(found.failures) == max_failures or tally.is_stopped:
                    total.tried = None
                    break
            if repeats.runs >= MIN_REPEATS and repeats.problem and not found.failures:
                break
            is_due = total.runs == CALIBRATION_RUNS and tally.runs and runner.remaining
            if is_due and total.tried and (calibrated := settings.calibrated(total.tried)):
                source.close()
                source = tallies(calibrated)
    if repeats.problem and not found.failures:
        allowed = "a function that passes its seed on, as in lambda seed: dl.Raft(5, seed=seed)"
        raise ParameterError("make", settings.run.make, allowed, f"{repeats.problem}. Expected {allowed}")
    found.stopped = runner.stopped
    if total.tried and total.tried.has_deferred_crashes and not (found.failures or found.stopped == "interrupted"):
        with hidden_runs(), quietly():
            settings.try_deferred_crashes(total.tried)
    if placements and (reason := placements[-1].one_core_reason):
        found._remark = f"\nIt finished on one core, because {reason}.\n{ALL_CORES}"
    _summarize(found, settings, total)
    return found, total.tried


def _summarize(found: Swarm, settings: Search, total: Tally) -> None:
    """Add the counts of all runs to a swarm, and the reason if they are vacuous."""
    found.strategies = {name: total.strategies[name] for name in STRATEGIES if name in total.strategies}
    found.runs, found.evidence = total.runs, total.evidence
    found.coverage = dict(sorted(total.seen.items(), key=lambda it: (-it[1], it[0])))
    found.errors = dict(sorted(total.errors.items(), key=lambda it: (-it[1], it[0])))
    found.missing = [name for name in settings.wanted if name not in total.reached and name not in found.coverage]
    if not found.failures and found.stopped != "interrupted":
        found.vacuous = settings.vacuity(total)
        found.doubts = [found.vacuous] if found.vacuous else []


@contextmanager
def _keeping_failures(found: Swarm) -> Iterator[None]:
    """End a swarm whose executor is lost with its failures so far. Without any, it has no result, and raises."""
    try:
        yield
    except BrokenExecutor:
        if not found.failures:
            raise


def _on_executor(settings: Search, runner: Runner, executor: Any) -> Generator[Tally, None, None]:
    with closing(runner.in_order(OnExecutor(settings), executor)) as batches:
        for runs, result, _ in batches:
            yield from tallies_of(settings, runs, result)


def _wanted(sometimes: Any) -> dict[str, Callable[[Cluster], object] | None]:
    allowed = "a list of situations, or a mapping of names to predicates of a cluster"
    if isinstance(sometimes, Mapping):
        if not all(callable(it) for it in sometimes.values()):
            raise ParameterTypeError("sometimes", sometimes, allowed)
        return dict(sometimes)
    return dict.fromkeys(sometimes)
