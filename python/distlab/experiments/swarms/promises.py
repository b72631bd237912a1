"""Tests each system within its fault model, and with the faults just beyond it."""

from __future__ import annotations

import sys
from dataclasses import dataclass, field
from functools import partial
from os.path import splitext
from typing import Any, NamedTuple

import distlab

from ... import units
from ..._compat._saved import Savable, savable
from ..._core import nanoseconds
from ..._parallel._progress import progress_bar
from ..._support._expect import FLAG, INTEGER, expect
from ..._support._lazy import homes
from ..._support._tables import explanation, table
from ...cluster import Cluster
from ...cluster.faults.scenarios import Limit
from ...cluster.faults.tolerance import CLOCKS, CRASHES, DELAYS, LOSSES, Tolerance
from ...errors import InvariantViolation, NoVerdict, ParameterTypeError
from ...errors._warn import one_call
from ...errors.runs import property_title
from ...units import Duration
from .failure import Failure, Run
from .swarm import Swarm, search

__all__ = ["Promises", "promises"]

KINDS = {"crashes": CRASHES, "delays": DELAYS, "losses": LOSSES, "wrong clocks": CLOCKS}
"""The groups of hazards that the table shows under one name."""

HEAD = ["system", "tolerates", "holds", "breaks under", "violated property", "minimal faults"]


@savable
class Promise(NamedTuple):
    """The result of testing one system's fault model.

    Attributes
    ----------
    system : str
        The name of its class.
    survives : str
        The faults that the system tolerates, as text.
    holds : bool
        Whether no run within the fault model failed. See also ``Promises.undecided``.
    beyond : str
        The faults beyond the fault model that were tried. Empty if no temporary fault does lasting harm.
    failure : Failure or None
        The shrunk failure that those faults caused; None if no run failed.
    """

    system: str
    survives: str
    holds: bool
    beyond: str
    failure: Failure | None


@dataclass
class Promises(Savable):
    """The result of :func:`promises`.

    Attributes
    ----------
    promises : list of Promise
        The result for each system.
    undecided : dict of str to str
        The systems whose runs were inconclusive, each with the reason: the runs were vacuous, or a consistency checker
        gave up.
    """

    promises: list[Promise]
    undecided: dict[str, str] = field(default_factory=dict)

    @property
    def vacuous(self) -> str | None:
        """The untested systems, each with the reason; None if all were tested."""
        return "; ".join(f"{system}: {reason}" for system, reason in self.undecided.items()) or None

    @property
    def broken(self) -> list[str]:
        """The systems that failed within their fault model."""
        return [it.system for it in self.promises if not it.holds]

    @property
    def ok(self) -> bool | None:
        """Whether every system holds within its fault model; None if none is broken, but some are undecided."""
        return False if self.broken else None if self.undecided else True

    def __bool__(self) -> bool:
        return self.ok is True

    def raise_if_bad(self) -> Promises:
        """Return the result if it is ok. Otherwise raise :class:`InvariantViolation` or :class:`NoVerdict`."""
        if self.broken:
            raise InvariantViolation("fault model", f"runs within it have failed for {', '.join(self.broken)}")
        if self.undecided:
            raise NoVerdict(*(f"{system}: {reason}" for system, reason in self.undecided.items()))
        return self

    def _rows(self) -> list[list[str]]:
        def holds(it: Promise) -> str:
            return "no verdict" if it.system in self.undecided else "yes" if it.holds else "NO"

        return [[it.system, it.survives, holds(it), it.beyond or "-", *_failure_cells(it)] for it in self.promises]

    def __repr__(self) -> str:
        return str(explanation([HEAD, *self._rows()]))

    def _repr_html_(self) -> str:
        return table(HEAD, self._rows(), f"{len(self.promises)} systems")


def _failure_cells(promise: Promise) -> tuple[str, str]:
    """Return the violated property and the minimal faults, as table cells."""
    if promise.failure is None:  # more runs might still find a failure
        return ("not found" if promise.beyond else "nothing", "")
    faults = (f"{next(iter(fault))} at {begin:.2f} s" for begin, _, fault in promise.failure.plan.episodes)
    return (property_title(promise.failure.broken), ", ".join(faults) or "none")


@one_call
def promises(*systems: type[Cluster], runs: int = 10, until: Duration = "5s", progress: bool = False) -> Promises:
    """Test that systems tolerate the faults of their fault model, and that they break just beyond it.

    For each system, one swarm injects random faults from its fault model (such as ``Dsm.tolerance``), and a second one
    adds faults that it does not tolerate. The first failure of the second swarm is shrunk to a minimal plan.

    Parameters
    ----------
    *systems : type
        The classes of clusters, such as :class:`distlab.Raft`; by default all built-in systems.
    runs : int
        The number of runs within the fault model. The search beyond it uses up to 20 times as many.
    until, progress
        As for :func:`distlab.swarm`.

    Examples
    --------
    >>> import distlab as dl
    >>> found = dl.promises(dl.ThreePhaseCommit, dl.MutualExclusion)
    >>> found.broken, [(it.survives, it.beyond, it.failure.broken) for it in found.promises]
    ([], [('crashes', 'partition', 'Agreement'), ('delays, wrong clocks', 'crash', 'serves again')])
    """
    expect(INTEGER, runs=runs)
    expect(FLAG, progress=progress)
    for system in systems:
        if not isinstance(system, type) or not issubclass(system, Cluster) or system._traits.breaking_point is None:
            raise ParameterTypeError("systems", system, "classes of systems, such as distlab.Raft")
    count = units.count(runs, "runs", most=sys.maxsize)
    chosen = systems or every_system()
    found = Promises([])
    with progress_bar(progress, len(chosen), "system") as done:
        for system in chosen:
            promise, tolerated = _test_system(
                system, system._traits.breaking_point or Limit(), count, nanoseconds(until, "until")
            )
            found.promises.append(promise)
            if reason := tolerated.vacuous or (tolerated._ok is None and "the consistency checker gave up"):
                found.undecided[promise.system] = reason
            done()
    return found


def every_system() -> list[type[Cluster]]:
    """Return the classes of all built-in systems, sorted by name."""
    stub = splitext(str(distlab.__file__))[0] + ".pyi"
    named = [getattr(distlab, name) for name, (home, _) in sorted(homes(stub).items()) if home.startswith("systems.")]
    clusters = [kind for kind in named if isinstance(kind, type) and issubclass(kind, Cluster)]
    return [kind for kind in clusters if kind._traits.protocol and not kind._is_joined]


def _test_system(system: type[Cluster], limit: Limit, runs: int, healed: int) -> tuple[Promise, Swarm]:
    """Test one system. Return its result, and the swarm within its fault model."""
    tolerated = search(Run(partial(_make, system, False), healed, limit.check), range(runs))
    held, survives = not tolerated.failures, limit.promise or _describe(system.tolerance)
    if not limit.beyond and not limit.weaker:
        return Promise(system.__name__, survives, held, "", None), tolerated
    run = Run(partial(_make, system, True), healed, limit.check)
    broken = search(run, range(20 * runs), limit.within, limit.beyond, max_failures=1).failures
    more = [f"{name}={_brief(value)}" for name, value in limit.weaker.items()]
    beyond = ", ".join([*limit.beyond, *more])
    return Promise(
        system.__name__, survives, held, beyond, broken[0].shrink(faults_only=True) if broken else None
    ), tolerated


def _make(system: type[Cluster], weaker: bool, seed: int) -> Cluster:
    limit = system._traits.breaking_point or Limit()
    return system(seed=seed, **{**limit.options, **(limit.weaker if weaker else {})})


def _brief(value: Any) -> str:
    return repr(value) if value is None or isinstance(value, int | tuple) else type(value).__name__


def _describe(tolerance: Tolerance) -> str:
    """Describe a fault model, with complete groups of hazards under their group name."""
    left, words = [str(hazard) for hazard in tolerance.hazards], []
    for name, kind in KINDS.items():
        if {*kind} <= {*left}:
            words.append(name)
            left = [it for it in left if it not in kind]
    return ", ".join([*words, *left, *(["Byzantine nodes"] if tolerance.liars else [])])
