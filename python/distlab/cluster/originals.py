"""Refuses the use of a cluster that a system has copied in place of its part.

A call on such a cluster may also prepare a run of its own. So the error waits until the system runs and the cluster has
not. A cluster with a workload may still be meant to run later, and gets only a warning.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from typing import Any, NamedTuple
from weakref import ref

from ..errors import NoEffectWarning, ParameterError, warn
from ..errors.vacuous import QUIET
from .base import Cluster

_READERS = frozenset(
    {"history", "outcomes", "metrics", "trace", "timeline", "node_load", "fingerprint_of", "cuts"}
    | {"state", "status", "object", "is_up", "clocks", "pending", "past_states", "present_states", "node_log"}
)
"""The methods of ``World`` through which results are read."""

_NAMES = {"_plan_faults": "a fault", "apply_fault": "a fault", "load": "a workload"}
"""The recorded calls that users know by other names."""

_PART = "a part of the system"


@dataclass
class _Shared:
    """The facts about a copied cluster that all its systems share. It holds them as ``_original``."""

    cluster: ref[Cluster]
    tolerance: object = None  # its own fault model when it was last copied
    is_settled: bool = False  # whether it has had its warning, or is known to run alone

    def settle(self, reason: str = "") -> None:
        """End all checks, with a warning if there is a reason."""
        self.is_settled = True
        if (cluster := self.cluster()) is not None and isinstance(cluster._world, _UnusedWorld):
            cluster._world = cluster._world._inner
        warn(NoEffectWarning, "copied cluster", reason)


class Original(NamedTuple):
    """The cluster that a part was copied from. The system keeps it, since a function may return the system alone."""

    cluster: Cluster
    name: str
    shared: _Shared

    @classmethod
    def of(cls, cluster: Cluster, name: str) -> Original:
        """Begin to watch a cluster that has just been copied."""
        shared = vars(cluster).get("_original")
        if shared is None or shared.cluster() is not cluster:  # a fork has inherited it
            shared = vars(cluster)["_original"] = _Shared(ref(cluster))
        shared.tolerance = vars(cluster).get("tolerance")
        return cls(cluster, name, shared)

    @property
    def is_settled(self) -> bool:
        return self.shared.is_settled or bool(self.cluster._world.now)

    def check(self, *, has_own_faults: bool) -> None:
        """Report the calls that have missed a system which runs. Otherwise watch for reads of the results."""
        cluster, calls = self.cluster, self.cluster._journal.calls
        if self.is_settled or QUIET.get():
            return
        if has_own_faults and any(call.faults for call in calls):  # the same experiment is being set up twice
            return
        missed = [_NAMES.get(call.name, f"{call.name}()") for call in calls]
        missed += ["a scheduled call"] * bool(cluster._scheduled)
        missed += ["tolerance"] * (vars(cluster).get("tolerance") is not self.shared.tolerance)
        if missed:
            problem = (
                f"{missed[0]} on the cluster that was passed as {self.name!r} has no effect on the system, which runs "
                f"a copy. Use system[{self.name!r}]. To compare with that cluster alone, run it before the system"
            )
            if not cluster._world.workload_count():
                raise ParameterError("cluster", cluster, _PART, problem)
            self.shared.settle(problem)
        elif not isinstance(cluster._world, _UnusedWorld):
            vars(cluster)["_world"] = _UnusedWorld(cluster._world, self.name, self.shared)


class _UnusedWorld:
    """Stands in for the world of a copied cluster once its system has run, so that no reader needs a check."""

    _inner: Any
    _name: str
    _shared: _Shared

    def __init__(self, world: Any, name: str, shared: _Shared) -> None:
        vars(self).update(_inner=world, _name=name, _shared=shared)

    def __setattr__(self, member: str, value: Any) -> None:
        setattr(self._inner, member, value)

    def __getattr__(self, member: str) -> Any:
        cluster = self._shared.cluster()
        if cluster is None or self._shared.is_settled:
            pass
        elif cluster._journal.calls or self._inner.now:  # it is being set up, and the system's next run checks that
            cluster._world = self._inner
        elif member in _READERS and not (
            member == "status" and self._inner.python_nodes()
        ):  # a fault reads their roles
            return partial(self._read, member)
        return getattr(self._inner, member)

    def _read(self, method: str, *arguments: Any, **options: Any) -> Any:
        if not self._shared.is_settled and not QUIET.get():
            problem = (
                f"the cluster that was passed as {self._name!r} has not run, since the system runs a copy. Read the "
                f"results from system[{self._name!r}], or run that cluster first"
            )
            raise ParameterError("cluster", self._name, _PART, problem)
        return getattr(self._inner, method)(*arguments, **options)
