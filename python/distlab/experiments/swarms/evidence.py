"""Counts what fault runs have exercised, to distinguish a real pass from a vacuous one."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import numpy as np

from ..._compat._saved import Savable
from ...cluster import Cluster

__all__ = ["Evidence", "Repeats"]

MIN_REQUESTS = 10
"""Minimum number of requests of a kind before it is suspicious that all fail. Fewer may all fail by chance."""

MUST_SUCCEED = "a node in Python must answer with cx.reply(op), and a client must wait long enough"

MAX_FINGERPRINTS = 10_000
"""Number of runs whose fingerprints are kept. Each later run is compared with these."""


class Expectations(NamedTuple):
    """The properties of a cluster that determine what its runs must have exercised in order not to be vacuous."""

    for_faults: str  # the remedy if no fault was injected
    takes_requests: bool
    has_property: bool
    is_all_python: bool

    @classmethod
    def of(cls, cluster: Cluster) -> Expectations:
        """Return the expectations of a cluster after its run."""
        tolerance, is_all_python = cluster.tolerance, bool(cluster._is_all_python)
        front = next(iter(cluster._named_parts().values()), cluster)
        has_load = tolerance.load is not None or front.tolerance.load is not None
        takes_requests = has_load or bool(tolerance.consistent or cluster._callable_nodes())
        has_property = bool(cluster._monitored or tolerance.alike or tolerance.idle) or not is_all_python
        if not (has_property or takes_requests):
            has_property = cluster._harness.has_assertions()
        for_faults = "set cluster.tolerance = dl.Tolerance(hazards=...)"
        if tolerance.hazards:
            is_barred = tolerance.most_down == 0
            for_faults = "allow one with most_down=" if is_barred else "name a hazard that can strike these nodes"
        return cls(for_faults, takes_requests, has_property, is_all_python)


@dataclass(frozen=True)
class Evidence(Savable):
    """Counts of the faults and requests of one or more runs.

    Attributes
    ----------
    faults : int
        The number of injected faults, without their repairs.
    requests, successes : int
        The number of client requests, and of those that completed with ``"ok"``. If there are workloads, only their
        requests count.
    events : int
        The number of messages, timers and disk writes.
    requested, succeeded : Counter
        For nodes written in Python: the same as ``requests`` and ``successes``, by kind of operation.
    """

    faults: int = 0
    requests: int = 0
    successes: int = 0
    events: int = 0
    requested: Counter[str] = field(default_factory=Counter, repr=False)
    succeeded: Counter[str] = field(default_factory=Counter, repr=False)

    @classmethod
    def of(cls, cluster: Cluster) -> Evidence:
        """Return the evidence of a cluster's run so far."""
        return cls._of(cluster, cluster.metrics, cluster._fault_count())

    @classmethod
    def _of(cls, cluster: Cluster, metrics: Mapping[str, Any], faults: int) -> Evidence:
        ops = cluster._view.outcomes()
        is_load = ops["load"] >= 0
        outcomes = ops["outcome"][is_load if is_load.any() else _requests_in(cluster)]  # skip a system's setup calls
        events = metrics["sent"] + metrics["timers"] + metrics["writes"]
        found = cls(faults, len(outcomes), int(np.count_nonzero(outcomes == 0)), events)
        if cluster._view.python_nodes() and cluster.tolerance.consistent:
            for kind, requests, successes in cluster._view.counts_by_kind():
                found.requested[kind] = requests
                if successes:
                    found.succeeded[kind] = successes
        return found

    def __add__(self, other: Evidence) -> Evidence:
        return Evidence(**{name: it + getattr(other, name) for name, it in vars(self).items()})

    def gaps(self, cluster: Cluster, *, expects_faults: bool, has_check: bool) -> str | None:
        """Return the reason why these runs are vacuous, or None if they tested something.

        Parameters
        ----------
        expects_faults : bool
            False if the caller has asked for runs without faults.
        has_check : bool
            Whether the caller checks a property of its own.
        """
        return self._gaps(Expectations.of(cluster), expects_faults=expects_faults, has_check=has_check)

    def _gaps(self, expected: Expectations, *, expects_faults: bool, has_check: bool) -> str | None:
        reasons = []
        if expects_faults and not self.faults:
            reasons.append(f"no fault was injected ({expected.for_faults}; for runs without faults, pass within=[])")
        if self.requests and not self.successes:
            reasons.append(f"none of {self.requests:,} requests succeeded ({MUST_SUCCEED})")
        elif never := [
            kind for kind, count in self.requested.items() if count >= MIN_REQUESTS and not self.succeeded[kind]
        ]:
            count, remedy = self.requested[never[0]], "serve it, or leave it out of Tolerance(load=...)"
            reasons.append(f"none of {count:,} requests of the kind {never[0]!r} succeeded ({remedy})")
        elif self.succeeded.keys() == {"write"}:
            reasons.append("only writes succeeded, so no history could be inconsistent (add 'reads': 0.5 to load=)")
        elif not self.requests and expected.takes_requests:
            reasons.append("no request was sent (set Tolerance(load={'rate': 20}), or requests=[...] for your own)")
        elif not self.requests and not has_check and not expected.has_property:
            reasons.append(
                "no property was checked (declare an invariant, set Tolerance(alike=...), or pass eventually=)"
            )
        elif not self.requests and not self.events and expected.is_all_python:
            reasons.append("the nodes sent no message, had no timer and wrote nothing (give them work to do)")
        return "; ".join(reasons) or None


def _requests_in(cluster: Cluster) -> slice | list[int]:
    """Select the operations of a cluster without workloads. Those that administer a part test nothing."""
    if not (parts := cluster._named_parts()):
        return slice(None)
    view = cluster._view
    raw, owners = view.history_from(0), [parts[name.partition(".")[0]] for name in view.names]
    ops = enumerate(zip(raw["kind"].tolist(), view.outcomes()["node"].tolist(), strict=True))
    return [row for row, (kind, node) in ops if raw["kinds"][kind] not in owners[node]._traits.administration]


class Repeats:
    """Counts the runs that are identical to an earlier one, as when ``make`` ignores its seed."""

    def __init__(self) -> None:
        self._known: set[tuple[int, int]] = set()
        self.runs = self.distinct = 0

    def add(self, seed_and_fingerprint: tuple[int, int]) -> None:
        """Include a run."""
        self.runs += 1
        self.distinct += seed_and_fingerprint not in self._known
        if len(self._known) < MAX_FINGERPRINTS:
            self._known.add(seed_and_fingerprint)

    @property
    def problem(self) -> str | None:
        """The reason why the number of runs misleads; None unless all are equal, or most are repeats."""
        if self.distinct == 1 < self.runs or 2 * self.distinct < self.runs:
            return f"{self.runs - self.distinct} of {self.runs} runs are identical to an earlier one"
        return None
