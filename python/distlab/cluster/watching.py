"""Lets a test runner see the clusters and fault plans that a test makes, and replace the plans."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from .base import Cluster
    from .plan import Plan

__all__ = ["Watcher", "watching"]


MOST = 3
"""How many clusters are kept: the last ones, because a test that fails does so in one of them."""


class Watcher:
    """Records the clusters that are made while it is active, and the plans applied to them.

    Parameters
    ----------
    instead : sequence of Plan
        Plans to apply instead of the first, the second, ...; further plans are applied unchanged.
    """

    def __init__(self, instead: Sequence[Plan] = ()) -> None:
        self.clusters: deque[Cluster] = deque(maxlen=MOST)
        self.plans: list[Plan] = []
        self.error: BaseException | None = None  # with which the test has failed
        self._instead = list(instead)

    def planned(self, plan: Plan) -> Plan:
        """Record a plan that is about to be applied, and return the one to apply instead."""
        place = len(self.plans)
        given = self._instead[place] if place < len(self._instead) else plan
        self.plans.append(given)
        return given


_present: list[Watcher] = []


@contextmanager
def watching(instead: Sequence[Plan] = ()) -> Iterator[Watcher]:
    """Record the clusters and plans that this process makes inside the ``with`` block."""
    watcher = Watcher(instead)
    _present.append(watcher)
    try:
        yield watcher
    finally:
        _present.remove(watcher)


def made(cluster: Any) -> None:
    """Report a new cluster to the active watcher, if there is one."""
    if _present:
        _present[-1].clusters.append(cluster)


def planned(plan: Plan) -> Plan:
    """Return the plan, or the one that the active watcher replaces it with."""
    return _present[-1].planned(plan) if _present else plan
