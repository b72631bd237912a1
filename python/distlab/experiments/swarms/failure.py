"""A run of a swarm that has failed."""

from __future__ import annotations

import math
import os
import re
import time
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, cast

from ... import units
from ..._compat._saved import Savable
from ..._parallel._progress import progress_bar
from ..._support._expect import FLAG, expect
from ..._usercode.changes import Versions, changed_since
from ..._usercode.hidden_runs import current_log, hidden_runs, shown_run, without_output
from ..._usercode.tracebacks import clipped, frames_of
from ..._usercode.watchdog import was_stopped
from ...checkers._trace_gaps import LEVELS
from ...checkers.story import Story
from ...cluster import Cluster
from ...cluster.faults.plan import Plan, _ns, brief
from ...cluster.invariants import predicates_in, selection
from ...cluster.options import TraceLevel
from ...cluster.replay.repeating import TRACE_LEVEL, repetition
from ...errors import ConsistencyViolation, InvariantViolation
from ...errors._warn import one_call
from ...errors.runs import property_title
from ...units import Duration
from .fault_run import violated
from .replay_code import replay_of
from .run import Make, Outcome, Run, _not_pickled

if TYPE_CHECKING:
    from matplotlib.axes import Axes

    from ..excerpt import Excerpt


__all__ = ["Failure", "Make", "Outcome", "Run", "failure_of"]

MAX_REPLAY_STEPS = 60
"""The longest schedule whose replay is printed with a failure."""

SHRINK_SECONDS = 60
"""The time limit for shrinking the failure that a swarm raises."""


@dataclass(frozen=True)
class Failure(Savable):
    """A run that failed, with everything needed to repeat it.

    A notebook shows its :meth:`story` and, once it is shrunk, the diagram that :func:`distlab.plot.sequence` draws.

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
        The faults of the run and, in its ``schedule``, the requests, deliveries and timeouts that the search chose.
    replay : str
        Code that repeats the run in any process, and ends with the same exception. It imports or contains your classes
        and functions. If it cannot, it raises an error that names what you must define first. For :class:`Hosts`,
        it calls your ``make(seed)``, which needs the files of the original working directory, and the same values of
        the environment variables that it reads.
    strategy : str
        The strategy that found the failure: see :func:`swarm`.
    is_shrunk : bool
        Whether :meth:`shrink` has returned this failure, and had the time to finish.
    """

    seed: int
    broken: str
    detail: str
    time: float
    plan: Plan
    replay: str
    run: Run = field(repr=False)
    _stopped: Exception | None = field(default=None, repr=False, compare=False)  # set if it hung or ended its worker
    strategy: str = "random"
    is_shrunk: bool = field(default=False, compare=False)
    _diagnostics: tuple[tuple[str, str], ...] | None = field(default=None, repr=False, compare=False)  # only of hosts
    _evident_ns: int | None = field(default=None, repr=False, compare=False)  # from when on the caller's check fails
    _versions: Versions | None = field(default=None, repr=False, compare=False)  # of the user's code; never saved

    def _parts(self) -> dict[str, Any]:
        return {name: part for name, part in super()._parts().items() if name != "_versions"}

    def __reduce_ex__(self, protocol: Any) -> tuple[Any, ...]:
        return Savable.__reduce_ex__(replace(self, run=self.run.picklable()), protocol)

    @one_call
    def shrink(
        self, *, time_limit: Duration | None = None, progress: bool = False, faults_only: bool = False
    ) -> Failure:
        """Find a short run with the same seed that violates the same property.

        This removes faults, clients and requests, shortens the run, and then removes single messages and timeouts as
        far as the fault model allows. After the time limit or Ctrl+C, it returns the shortest run so far.

        It also shortens the load after the repair (:attr:`Plan.after_repair`), if the run fails with and without it.
        A ``check`` is also called on runs that are stopped early. One that fails without any request keeps them all.

        Parameters
        ----------
        time_limit : duration, optional
            The real time after which no further run is tried.
        progress : bool
            Whether to show a count of the runs (needs ``tqdm``).
        faults_only : bool
            Whether to find only the fewest, shortest and weakest faults, and keep the rest of the run.

        Examples
        --------
        >>> import distlab as dl
        >>> found = dl.swarm(lambda seed: dl.Raft(5, seed=seed, mutant="minority_quorum"), runs=20)
        >>> first = found.failures[0]
        >>> len(first.shrink().plan) <= len(first.plan), first.shrink().broken == first.broken
        (True, True)
        """
        from .end_shrinking import EndShrinker  # a search does not wait for this import

        expect(FLAG, progress=progress, faults_only=faults_only)
        limit = math.inf if time_limit is None else units.seconds(units.positive(time_limit, "time_limit"))
        if self._stopped is not None:
            return self  # each attempt would take the handler's whole time limit, or end this process
        with hidden_runs(), progress_bar(progress, None, "run") as done:
            shrinker = EndShrinker(self.run, self.seed, self.plan, self.broken, time.monotonic() + limit, done)
            shrinker.shrink(faults_only=faults_only, is_random=self.strategy in ("random", ""))

        def result() -> Failure:
            with hidden_runs(), repetition(lambda: self.run.make(self.seed)) as cluster:
                found = shrinker.run(self.seed, cluster, shrinker.plan)
                if found.error is None or violated(found.error) != self.broken:
                    return self
                shrunk = replace(failure_of(found, self.strategy), _versions=self._versions)
                return replace(shrunk, is_shrunk=shrinker.is_complete, _evident_ns=shrinker.evident_ns)

        try:
            return result()
        except KeyboardInterrupt:  # this run gives the result so far, so only a second Ctrl+C ends it
            return result()

    def story(self, max_steps: int | None = None) -> Story:
        """Repeat the run, and return the steps that lead to the violation. After :meth:`shrink`, they are few.

        If nodes in Python ignore messages in a shrunk run, up to four further runs decide which of them to show.

        The story of :class:`Hosts` has the faults, exceptions and offending requests of the whole run, the packets
        around them, and the last steps. Its ``diagnostics`` have the tracebacks and the hosts' last output.
        These are up to 4 unhandled and 4 logged exceptions, and 10 lines of up to 5 hosts. Payloads lack HTTP headers,
        and TLS stays encrypted. They need this second run, so a failure of :func:`endure` shows none.

        Parameters
        ----------
        max_steps : int, optional
            The number of steps to keep: the last ones, or for hosts and checks at the end of the run the most relevant
            ones. By default it is 15, or 30 for hosts. That of a shrunk failure has up to 80, without repetitive ones.

        Examples
        --------
        >>> import distlab as dl
        >>> found = dl.swarm(lambda seed: dl.Raft(3, seed=seed, mutant="minority_quorum"), max_failures=1)
        >>> story = found.failures[0].shrink().story()
        >>> story.culprit == len(story) < 40
        True
        """
        return self._told(max_steps)[0]

    @one_call
    def _told(self, max_steps: int | None = None) -> tuple[Story, Excerpt | None]:
        """Return the story, and the part of its run that a sequence diagram shows; None if it was not repeated."""
        limit = None if max_steps is None else units.count(max_steps, "max_steps")
        if self._stopped is not None or self.run.make is _not_pickled:
            remark = "The steps are not shown, since the run cannot be repeated here."
            return Story(self._headline, (), (), remark=remark, diagnostics=self._diagnostics or ()), None
        remark = f"Found by the strategy {self.strategy!r}." if self.strategy else "Found with the given plan."
        with (
            hidden_runs(),
            nullcontext() if self._diagnostics is None else without_output(),  # they have the programs' output
            repetition(lambda: self.run.cluster_for(self.seed, self.plan), traced=True) as cluster,
        ):
            story, excerpt = cluster._harness.story(self, limit, remark)
        return replace(story, diagnostics=story.diagnostics or self._diagnostics or ()), excerpt

    def _not_repeated(self, outcome: str = "did not fail again") -> str:
        """Return the remark for a repetition that had another outcome, with the likely reason."""
        if self._versions is not None and (names := changed_since(self._versions, self.run.versions())):
            listed = ", ".join(names[:3]) + (", ..." if len(names) > 3 else "")
            return f"The run {outcome}: the code has changed since it failed ({listed})."
        return f"The run {outcome}: the code under test is not deterministic, or it or its data has changed since."

    def to_html(self, path: str | os.PathLike[str]) -> Path:
        """Write the :meth:`story` as a self-contained page with a diagram, and return its path."""
        return self.story().to_html(path)

    def _repr_html_(self) -> str:
        from ... import widgets
        from ...plot._failure_sequence import image_html

        story, excerpt = self._told()
        image = image_html(excerpt) if excerpt is not None and self.is_shrunk else ""
        return widgets.story_html(story, image)

    @one_call
    def _shrunk_exception(self, seconds: float = SHRINK_SECONDS) -> Exception:
        """Return the exception of the shrunk run, with its replay code in the message or in a note."""
        shrunk, error, log = self, self._stopped, current_log()
        repeats = error is None and self.run.make is not _not_pickled
        muted: Callable[[], AbstractContextManager[None]] = nullcontext if log is None else without_output
        if repeats:
            with hidden_runs(), muted():
                shrunk = self.shrink(time_limit=seconds)
            with shown_run(), repetition(lambda: self.run.make(self.seed)) as cluster:
                error = shrunk.run(self.seed, cluster, shrunk.plan).error
        has_story = repeats and error is not None
        remark = self._not_repeated() if repeats and error is None else ""
        if error is None:
            error = InvariantViolation(self.broken, self.detail, self.seed, time=self.time, plan=self.plan)
        story = Story(self._headline, (), (), remark=remark, diagnostics=self._diagnostics or ())
        with hidden_runs(), muted():
            story = shrunk.story() if has_story else story
        if (note := "\n".join(story._lines())) and note not in getattr(error, "__notes__", ()):
            error.add_note(note)
        if log is not None:
            log.told = error, shrunk, story
        vars(error)["_distlab_has_story"] = has_story
        if isinstance(error, InvariantViolation | ConsistencyViolation):
            error.replay = shrunk.replay
        else:
            error.add_note(f"seed {self.seed}, replay:\n{shrunk.replay}")
        return error

    def cluster(self, trace: str | None = None) -> Cluster:
        """Repeat the run until the failure is found, and return the cluster. ``trace="full"`` records every message."""
        level = None if trace is None else cast(TraceLevel, units.choice(trace, "trace", LEVELS))

        def create() -> Cluster:
            token = TRACE_LEVEL.set(level)
            try:
                return self.run.make(self.seed)
            finally:
                TRACE_LEVEL.reset(token)

        with repetition(create, keep=True) as cluster:
            if level is not None and level != cluster._trace_level:  # it is a copy of an older cluster
                cluster.set_trace(level)
            return self.run(self.seed, cluster, self.plan).cluster

    @property
    def _headline(self) -> str:
        title = "" if self.detail.startswith(f"not {self.broken}:") else f"{property_title(self.broken)}: "
        detail = re.sub(rf", at t = \S+ s \(seed {self.seed}\)", "", self.detail)  # the note of a handler's exception
        return f"{title}{detail} (seed {self.seed}, t = {self.time:.9g} s)"

    @property
    def _replay_text(self) -> str:
        if self.plan.schedule is not None and len(self.plan.schedule) > MAX_REPLAY_STEPS:
            return f"The attribute replay has the code that repeats the run, with {len(self.plan.schedule):,} steps."
        return f"replay:\n{self.replay}"

    def __str__(self) -> str:
        story = self.story()
        return ("\n\n" if story.diagnostics else "\n").join([str(story), self._replay_text])

    def __repr__(self) -> str:
        episodes = self.plan.episodes
        faults = [f"  {begin:g} s to {end:g} s: {brief(fault)}" for begin, end, fault in episodes[:MAX_REPLAY_STEPS]]
        faults += [f"  ... {len(episodes) - len(faults):,} more faults"] if len(faults) < len(episodes) else []
        return "\n".join([self._headline, *faults, self._replay_text])

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot the fault plan and the time of the violation: see :func:`distlab.plot.failure`.

        Examples
        --------
        >>> import distlab as dl
        >>> found = dl.swarm(lambda seed: dl.Raft(5, seed=seed, mutant="minority_quorum"), runs=5)
        >>> found.failures[0].plot().get_xlabel()
        'time (s)'
        """
        from ... import plot

        return plot.failure(self, ax, **options)


def failure_of(outcome: Outcome, strategy: str) -> Failure:
    """Return the failure of a run, with everything needed to repeat it."""
    error = outcome.error
    assert error is not None
    detail = getattr(error, "detail", None)
    message = detail if isinstance(detail, str) and detail else str(error).split("\n")[0]
    if not message and (frames := frames_of(error)):  # such as a bare assert
        message = f"{clipped(frames[-1].code)} ({Path(frames[-1].file).name}, line {frames[-1].line})".lstrip()
    replay, harness = replay_of(outcome), outcome.cluster._harness
    outcome.plan._hardware = outcome.cluster._run_record().hardware
    sections = harness.diagnostics(outcome.plan, error, _ns(outcome.time))
    message = "; ".join([message, *harness.notes(error, message)])
    if violated(error) in (
        *predicates_in(selection(outcome.run.invariants, "invariants")),
        *(outcome.run.eventually or ()),
    ):
        outcome.plan._property = violated(error)
    stopped = error if was_stopped(error) else None
    fields = (outcome.seed, violated(error), message, outcome.time, outcome.plan, replay, outcome.run, stopped)
    return Failure(*fields, strategy=strategy, _diagnostics=sections)
