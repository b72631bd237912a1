"""Mutation testing: finds out which deliberate bugs a swarm detects, and after how many runs."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

from ... import units
from ..._compat._saved import Savable, savable
from ..._core import nanoseconds
from ..._parallel._progress import progress_bar
from ..._support._expect import FLAG, INTEGER, LIST, NONE, expect
from ..._support._tables import table
from ...cluster import Cluster
from ...cluster.faults.scenarios import MutantScenario
from ...errors import NoVerdict, ParameterError, ParameterTypeError, PropertyViolation
from ...errors._warn import one_call
from ...errors.runs import property_title
from ...units import Duration
from .failure import Failure, Run
from .fault_run import violated
from .swarm import search

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["Scorecard", "scorecard"]


@savable
class Score(NamedTuple):
    """The result for one mutant.

    Attributes
    ----------
    mutant : str
        The name of the mutant, which is the rule that it breaks.
    found : str or None
        The check that found it: an invariant, a consistency model, ...; None if it was not found.
    runs : int
        The number of seeds that were tried.
    failure : Failure or None
        The run that failed.
    """

    mutant: str
    found: str | None
    runs: int
    failure: Failure | None


@dataclass
class Scorecard(Savable):
    """The result of :func:`scorecard`.

    Attributes
    ----------
    name : str
        The name of the protocol.
    scores : list of Score
        The result for each mutant.
    vacuous : str or None
        The reason why the result is vacuous: no mutant was tried, or the runs for a missed mutant tested nothing.
    """

    name: str
    scores: list[Score]
    vacuous: str | None = None

    @property
    def missed(self) -> list[str]:
        """The mutants that were not found."""
        return [it.mutant for it in self.scores if it.found is None]

    @property
    def ok(self) -> bool | None:
        """Whether every mutant was found; None if the result is vacuous."""
        return None if self.vacuous else not self.missed

    def __bool__(self) -> bool:
        return self.ok is True

    def raise_if_bad(self) -> Scorecard:
        """Return the scorecard if it is ok. Otherwise raise :class:`PropertyViolation` or :class:`NoVerdict`."""
        if self.vacuous:
            raise NoVerdict(self.vacuous)
        if self.missed:
            raise PropertyViolation(f"a run fails with the mutant {self.missed[0]}")
        return self

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot the number of runs that were tried for each mutant: see :func:`distlab.plot.bars`.

        Examples
        --------
        >>> import distlab as dl
        >>> card = dl.scorecard(dl.Raft, mutants=["vote_twice"], runs=1, until="1s")
        >>> card.plot().get_xlabel()
        'runs until found'
        """
        from ... import plot

        runs = {it.mutant + ("" if it.found else " (not found)"): it.runs for it in self.scores}
        defaults: dict[str, Any] = {"xlabel": "runs until found", "title": self.name}
        return plot.bars(runs or {"no mutant": 0}, ax, **(defaults | options))

    def __repr__(self) -> str:
        width = max((len(it.mutant) for it in self.scores), default=0)
        head = f"{self.name}: {len(self.scores) - len(self.missed)} of {len(self.scores)} mutants found"
        head += f" (no verdict: {self.vacuous})" if self.vacuous else ""
        return "\n".join([head, *(f"  {it.mutant:<{width}}  {_outcome(it)}" for it in self.scores)])

    def _repr_html_(self) -> str:
        rows = [[it.mutant, property_title(it.found or "not found"), str(it.runs)] for it in self.scores]
        return table(["mutant", "found by", "seeds"], rows, repr(self).split("\n")[0])


def _outcome(score: Score) -> str:
    seeds = f"{score.runs} seed{'s' if score.runs != 1 else ''}"
    return f"not found in {seeds}" if score.found is None else f"{property_title(score.found)}, after {seeds}"


@one_call
def scorecard(
    protocol: type[Cluster] | Callable[..., Cluster],
    *,
    runs: int = 200,
    mutants: Iterable[str] | None = None,
    until: Duration = "10s",
    progress: bool = False,
    **options: Any,
) -> Scorecard:
    """Run mutation tests: report which check finds each deliberate bug (mutant), and after how many seeds.

    Many bugs show only in particular situations. For each of its mutants, the protocol defines a scenario of options,
    workloads and faults that exposes it. A mutant counts as found if a run fails with it but not without it.

    Parameters
    ----------
    protocol : type or callable
        The class of a cluster with mutants, such as :class:`distlab.Raft`. For your own nodes, a function that is
        called as ``protocol(seed=seed, mutant=name)``, and returns the correct cluster for ``mutant=None``.
    runs : int
        The maximum number of seeds to try for each mutant.
    mutants : iterable of str, optional
        The names of the mutants to test; all by default. Required if ``protocol`` is a function.
    until, progress
        As for :func:`distlab.swarm`.
    **options
        Further arguments of ``protocol``.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.scorecard(dl.Raft, mutants=["vote_twice"], runs=20)
    Raft: 1 of 1 mutants found
      vote_twice  VoteOnce, after 2 seeds
    """
    expect(INTEGER, runs=runs)
    expect(LIST, NONE, mutants=mutants)
    expect(FLAG, progress=progress)
    chosen, max_runs = _chosen(protocol, mutants), units.count(runs, "runs", most=sys.maxsize)
    healed = nanoseconds(until, "until")
    card = Scorecard(getattr(protocol, "__name__", "protocol"), [], None if chosen else "no mutant was tried")
    with progress_bar(progress, len(chosen), "mutant") as done:
        for mutant in chosen:
            score, vacuous = _score(protocol, mutant, max_runs, healed, options)
            card.scores.append(score)
            card.vacuous = card.vacuous or vacuous
            done()
    return card


def _chosen(protocol: Callable[..., Cluster], mutants: Iterable[str] | None) -> list[str]:
    """Return the names of the mutants to test."""
    is_class = isinstance(protocol, type)
    if not callable(protocol) or (isinstance(protocol, type) and not issubclass(protocol, Cluster)):
        allowed = (
            "the class of a cluster, such as distlab.Raft, or a function of seed and mutant that returns a cluster"
        )
        raise ParameterTypeError("protocol", protocol, allowed)
    known: tuple[str, ...] = tuple(getattr(protocol, "mutants", ()))
    if is_class and not known:
        raise ParameterError("protocol", protocol.__name__, "a protocol with mutants")
    names = units.members(known or None if mutants is None else mutants, "mutants", "a list of names of mutants")
    return [units.choice(it, "mutants", known) if known else units.name(it, "mutants") for it in names]


def _scenario(protocol: Callable[..., Cluster], mutant: str) -> MutantScenario:
    kind = protocol if isinstance(protocol, type) and issubclass(protocol, Cluster) else Cluster
    return kind._traits.mutant_scenarios.get(mutant, MutantScenario())


def _make(
    protocol: Callable[..., Cluster], options: Mapping[str, Any], mutant: str, broken: bool, seed: int
) -> Cluster:
    """Return a cluster in the scenario that exposes a mutant, with or without the mutant."""
    scenario = _scenario(protocol, mutant)
    cluster = protocol(seed=seed, **{**scenario.options, **options, "mutant": mutant if broken else None})
    scenario.prepare(cluster)
    return cluster


def _score(
    protocol: Callable[..., Cluster], mutant: str, runs: int, healed: int, options: Mapping[str, Any]
) -> tuple[Score, str | None]:
    """Try seeds until a run exposes the mutant. Return its score and, if the runs were vacuous, the reason.

    A failure that also occurs without the mutant is not caused by it, and is skipped.
    """
    scenario = _scenario(protocol, mutant)
    run = Run(partial(_make, protocol, options, mutant, True), healed, None, scenario.invariants)
    correct = replace(run, make=partial(_make, protocol, options, mutant, False))
    done = skipped = 0
    while done < runs:
        found = search(run, range(done, runs), scenario.within, max_failures=1)
        if not found.failures:
            return Score(mutant, None, runs, None), None if done else found.vacuous
        failure = found.failures[0]
        done, skipped = failure.seed + 1, skipped + 1
        error = correct(failure.seed, correct.make(failure.seed), failure.plan).error
        if error is None or violated(error) != failure.broken:
            return Score(mutant, failure.broken, done, failure), None
        if failure._stopped is not None:
            raise error
    always = f"every run fails without the mutant too ({failure.broken})" if skipped == runs else None
    return Score(mutant, None, runs, None), always
