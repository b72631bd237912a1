"""Lets a test runner observe the clusters and fault plans that a test creates, and replace the plans."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from ..base import Cluster
    from .plan import Plan

__all__ = ["Watcher", "watching"]


MAX_CLUSTERS = 3
"""Number of clusters to keep. The most recent ones are kept, because a test usually fails in one of them."""


class Watcher:
    """Records the clusters that are created while it is active, and the plans applied to them.

    Parameters
    ----------
    instead : sequence of Plan
        The plans that replace the first plan applied, the second, and so on. Further plans are applied unchanged.
    """

    def __init__(self, instead: Sequence[Plan] = ()) -> None:
        self.created: list[Cluster] = []  # the latest clusters, and those before them that parts must not displace
        self.plans: list[Plan] = []
        self.error: BaseException | None = None  # the exception with which the test failed
        self._instead = list(instead)

    @property
    def clusters(self) -> list[Cluster]:
        """The most recent clusters."""
        return self.created[-MAX_CLUSTERS:]

    def clear(self) -> None:
        """Forget all that was recorded, before the test starts again."""
        self.created.clear()
        self.plans, self.error = [], None

    def replay_remarks(self) -> list[str]:
        """Return the comments that a replay of the recorded clusters needs, each once."""
        return list(dict.fromkeys(it for cluster in self.clusters for it in cluster._replay_remarks()))

    def planned(self, plan: Plan) -> Plan:
        """Record a plan that is about to be applied, and return the one to apply instead."""
        index = len(self.plans)
        given = self._instead[index] if index < len(self._instead) else plan
        self.plans.append(given)
        return given


_active: list[Watcher] = []


@contextmanager
def watching(instead: Sequence[Plan] = ()) -> Iterator[Watcher]:
    """Record the clusters and plans that this process creates inside the ``with`` block."""
    watcher = Watcher(instead)
    _active.append(watcher)
    try:
        yield watcher
    finally:
        _active.remove(watcher)


def is_watched() -> bool:
    """Return whether a watcher is active."""
    return bool(_active)


def made(cluster: Any) -> None:
    """Report a new cluster to the active watcher, if there is one."""
    if _active:
        created = _active[-1].created
        used = [index for index, other in enumerate(created) if other._journal.calls]  # a part's original has no calls
        kept = {*used[1 - MAX_CLUSTERS :], *range(len(created))[1 - MAX_CLUSTERS :]}
        created[:] = [*(created[index] for index in sorted(kept)), cluster]


def unused(originals: Iterable[object]) -> None:
    """Tell the active watcher that these clusters only describe the parts of a system."""
    if _active:
        ids, created = set(map(id, originals)), _active[-1].created
        created[:] = [cluster for cluster in created if id(cluster) not in ids]


def planned(plan: Plan) -> Plan:
    """Return the plan, or the one that the active watcher replaces it with."""
    return _active[-1].planned(plan) if _active else plan
