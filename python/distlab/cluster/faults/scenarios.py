"""Test scenarios of a protocol: those that expose its mutants, and the faults just beyond its fault model."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from ...errors.vacuous import quietly
from .plan import Plan

__all__ = ["Limit", "MutantScenario"]


@dataclass(frozen=True)
class MutantScenario:
    """The scenario that exposes a mutant, which is a protocol with one rule deliberately broken.

    Most rules matter only in particular situations, which random faults rarely produce. The correct protocol must pass
    the same scenario, which :func:`distlab.scorecard` checks.

    Parameters
    ----------
    options : mapping
        The options with which the cluster is created.
    faults : Plan
        The faults in each run, in addition to random ones.
    begin : callable, optional
        Called with the new cluster, to schedule anything that is not a fault, such as a workload or a membership
        change.
    within : sequence of str, optional
        The hazards from which random faults are drawn: none for an empty sequence, all that the protocol tolerates for
        None.
    invariants : bool or list of str
        The invariants to check: all (True), none (False), or those named.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.Raft._traits.mutant_scenarios["no_dedup"].options
    {'machine': 'list'}
    """

    options: Mapping[str, Any] = field(default_factory=dict)
    faults: Plan = field(default_factory=Plan)
    begin: Callable[[Any], object] | None = None
    within: Sequence[str] | None = None
    invariants: bool | Iterable[str] = True

    def prepare(self, cluster: Any) -> None:
        """Apply the faults to a new cluster, and call ``begin`` with it."""
        with quietly():  # the user did not choose these faults
            if self.faults:
                self.faults.apply(cluster)
            if self.begin is not None:
                self.begin(cluster)


@dataclass(frozen=True)
class Limit:
    """The smallest step beyond a protocol's fault model that breaks a guarantee. :func:`distlab.promises` tests it.

    Parameters
    ----------
    beyond : tuple of str
        Hazards that the protocol does not tolerate. Empty if no temporary fault does lasting harm, or none applies.
    within : tuple of str
        Tolerated hazards that must also occur for the guarantee to break.
    options : mapping
        The options with which the cluster is created, both within and beyond the fault model.
    weaker : mapping
        Further options for the runs beyond the fault model, without which the guarantee would hold.
    check : callable, optional
        Called with each cluster after its run. Raises an exception on a violation that no invariant detects.
    promise : str
        A description of the tolerated faults, if the protocol's ``tolerance`` does not express them.
    """

    beyond: tuple[str, ...] = ()
    within: tuple[str, ...] = ()
    options: Mapping[str, Any] = field(default_factory=dict)
    weaker: Mapping[str, Any] = field(default_factory=dict)
    check: Callable[[Any], object] | None = None
    promise: str = ""
