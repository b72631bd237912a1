"""What every system promises to survive, whether it does, and what is one too many."""

from __future__ import annotations

from dataclasses import dataclass, field
from functools import partial
from os.path import splitext
from typing import Any, NamedTuple

import distlab

from .. import units
from .._aliases import with_defaults
from .._core import nanoseconds
from .._expect import FLAG, INTEGER, expect
from .._lazy import homes
from .._saved import Savable, savable
from ..checkers.records import table
from ..cluster import Cluster
from ..cluster.provocation import Limit
from ..cluster.tolerance import CLOCKS, CRASHES, DELAYS, LOSSES, Tolerance
from ..errors import ParameterTypeError
from ..errors.vacuous import warn_vacuous
from ..units import Duration
from ._progress import progress_bar
from .failure import Failure, Run
from .swarm import Swarm, search

__all__ = ["Promises", "promises"]

KINDS = {"crashes": CRASHES, "delays": DELAYS, "losses": LOSSES, "wrong clocks": CLOCKS}
"""Hazards that have a name together."""

HEAD = ["system", "survives", "holds", "one too many", "what breaks", "the fewest faults"]


@savable
class Promise(NamedTuple):
    """The promise of one system.

    Attributes
    ----------
    system : str
        The name of its class.
    survives : str
        What it promises to survive.
    holds : bool
        Whether no run failed. See also ``Promises.undecided``.
    beyond : str
        What is one too many. Empty: no fault that ends does lasting harm.
    failure : Failure or None
        The run that this broke, with the fewest faults; None if it broke none.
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
        The systems whose runs neither failed nor showed anything, each with the reason: the runs were vacuous, or a
        consistency checker gave up.
    """

    promises: list[Promise]
    undecided: dict[str, str] = field(default_factory=dict)

    @property
    def vacuous(self) -> str | None:
        """The untested systems, each with the reason; None if all were tested."""
        return "; ".join(f"{system}: {reason}" for system, reason in self.undecided.items()) or None

    @property
    def broken(self) -> list[str]:
        """The systems that do not keep their promise."""
        return [it.system for it in self.promises if not it.holds]

    def _rows(self) -> list[list[str]]:
        def holds(it: Promise) -> str:
            return "untested" if it.system in self.undecided else "yes" if it.holds else "NO"

        return [[it.system, it.survives, holds(it), it.beyond or "-", *_words(it)] for it in self.promises]

    def __repr__(self) -> str:
        rows = [HEAD, *self._rows()]
        widths = [max(len(row[place]) for row in rows) for place in range(len(HEAD))]
        lines = ("  ".join(f"{it:<{width}}" for it, width in zip(row, widths, strict=True)) for row in rows)
        return "\n".join(line.rstrip() for line in lines)

    def _repr_html_(self) -> str:
        return table(HEAD, self._rows(), f"{len(self.promises)} systems")


def _words(promise: Promise) -> tuple[str, str]:
    """What has broken, and by which faults."""
    if promise.failure is None:  # more runs may find what these have not
        return ("not found" if promise.beyond else "nothing", "")
    faults = (f"{next(iter(fault))} at {begin:.2f} s" for begin, _, fault in promise.failure.plan.strikes)
    return (promise.failure.broken, ", ".join(faults) or "none")


def promises(*systems: type[Cluster], runs: int = 10, until: Duration = "5s", progress: bool = False) -> Promises:
    """Try what systems promise to survive, and what is one too many for them.

    A swarm of random faults tries all that a system tolerates (``Dsm.tolerance``, as data), and then what it does not.
    The run that breaks is cut down to the fewest faults.

    Parameters
    ----------
    *systems : type
        The classes of clusters, such as :class:`distlab.Raft`; by default all that there are.
    runs : int
        The number of runs in which the promise must hold. What is one too many may take 20 times as many.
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
        if not isinstance(system, type) or not issubclass(system, Cluster) or system._limit is None:
            raise ParameterTypeError("systems", system, "classes of systems, such as distlab.Raft")
    count = units.count(runs, "runs")
    chosen = systems or every_system()
    found = Promises([])
    with progress_bar(progress, len(chosen), "system") as done:
        for system in chosen:
            promise, tolerated = _tried(system, system._limit or Limit(), count, nanoseconds(until, "until"))
            found.promises.append(promise)
            if reason := tolerated.vacuous or (tolerated.ok is None and "the consistency checker gave up"):
                found.undecided[promise.system] = reason
            done()
    if found.vacuous:
        warn_vacuous(f"some promises were not tested: {found.vacuous}")
    return found


def every_system() -> list[type[Cluster]]:
    """Return all systems of the package, in the order of their names."""
    stub = splitext(str(distlab.__file__))[0] + ".pyi"
    named = [getattr(distlab, name) for name, (home, _) in sorted(homes(stub).items()) if home.startswith("systems.")]
    return [it for it in named if isinstance(it, type) and issubclass(it, Cluster) and it._protocol]


def _tried(system: type[Cluster], limit: Limit, runs: int, healed: int) -> tuple[Promise, Swarm]:
    """Return the promise of a system, and the swarm of the faults that it tolerates."""
    tolerated = search(Run(partial(_make, system, False), healed, limit.check), range(runs))
    held, survives = not tolerated.failures, limit.promise or _in_words(system.tolerance)
    if not limit.beyond and not limit.weaker:
        return Promise(system.__name__, survives, held, "", None), tolerated
    run = Run(partial(_make, system, True), healed, limit.check)
    broken = search(run, range(20 * runs), limit.within, limit.beyond, enough=1).failures
    more = [f"{name}={_brief(value)}" for name, value in limit.weaker.items()]
    beyond = ", ".join([*limit.beyond, *more])
    return Promise(system.__name__, survives, held, beyond, broken[0].shrink() if broken else None), tolerated


def _make(system: Any, weaker: bool, seed: int) -> Cluster:
    limit = system._limit or Limit()
    cluster: Cluster = system(
        seed=seed, **with_defaults(system, {**limit.options, **(limit.weaker if weaker else {})}, {})
    )
    return cluster


def _brief(value: Any) -> str:
    return repr(value) if value is None or isinstance(value, int) else type(value).__name__


def _in_words(tolerance: Tolerance) -> str:
    """The faults that a protocol tolerates: kinds by their names, and what is left."""
    left, words = list(tolerance.hazards), []
    for name, kind in KINDS.items():
        if {*kind} <= {*left}:
            words.append(name)
            left = [it for it in left if it not in kind]
    return ", ".join([*words, *left, *(["liars"] if tolerance.liars else [])])
