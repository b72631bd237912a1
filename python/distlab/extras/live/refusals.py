"""The methods and faults that a live cluster refuses, and the simulations from which none can start."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, ClassVar, NoReturn, Self

from ..._support._platform import process_refusal
from ...cluster import Cluster, Traits
from ...cluster.base import _classes
from ...cluster.real_time import RealTime, refuse_options, refused, unavailable
from ...errors import LiveError
from ...systems import import_all
from ...units import Duration

__all__ = ["FAULT_CALLS", "Refusals", "require_startable", "wiped_nodes"]

FAULT_CALLS = ("apply_fault", "_plan_faults")
"""The recorded calls on a simulation that are repeated on its live cluster."""

_SETUP_CALLS = ("client", "add_server", "join", "fork", "service", "watch", "manual")
"""The recorded calls whose effects are copied with the nodes, are checked separately, or describe simulations."""

_NOT_REPEATABLE = "their runs do not repeat"
_REAL_NETWORK = "their messages travel on real sockets, where they cannot be listed, scripted or forged"
_INTACT = "their links are authenticated, so a changed message would never arrive"
_NO_FACTOR = "real durations cannot be multiplied. Add a delay with extra=..."


def require_startable(cluster: Cluster) -> None:
    """Raise :class:`LiveError` unless a live cluster can continue everything that was done to a simulation."""
    world, calls = cluster._world, [it.name for it in cluster._journal.calls]
    if refusal := process_refusal("live clusters need"):
        raise LiveError(refusal)
    system = next(it for it in type(cluster).__mro__ if it.__module__.partition(".")[0] == "distlab")
    if not vars(system).get("_traits", Traits()).runs_live:  # an inherited record is about another class
        import_all()
        names = sorted(other.__name__ for other in _classes.values() if other._traits.runs_live)
        supported = f"{', '.join(names)} and Cluster.of"
        raise LiveError(f"{system.__name__} has not been tested as real processes: live() is for {supported}")
    refuse_options({"manual": world.manual, "check_invariants": cluster._is_watched})
    if world.now or world.events > world.node_count + calls.count("apply_fault"):
        raise LiveError("live() needs a cluster that has not run, because its nodes start from their initial state")
    if not cluster._run_record().is_complete:
        raise LiveError("live() needs a new cluster: this one was loaded, or too many calls were made on it")
    others = [f"{it}()" for it in calls if it not in (*FAULT_CALLS, *_SETUP_CALLS)]
    if others or world.metrics()["calls"]:
        what = "a workload" if world.workloads() else others[0] if others else "a request or a membership change"
        raise LiveError(f"live() cannot take over {what} from the simulation: call live() first, and use its result")


def wiped_nodes(cluster: Cluster) -> set[str]:
    """Return the nodes of a simulation that ``wipe`` was called on."""
    faults = (fault for call in cluster._journal.calls if call.name == "apply_fault" for _, fault in call.faults)
    return {node for fault in faults if isinstance(node := _field(fault, "wipe", "node"), str)}


class Refusals(RealTime):
    """Raises :class:`LiveError` for the features that need simulated nodes."""

    _refused_faults: ClassVar[Mapping[str, str]] = {
        **{
            kind: it for kind, it in RealTime._refused_faults.items() if kind not in ("slow", "disk_slow", "clock_jump")
        },
        **dict.fromkeys(
            ("clock_drift", "clock_wander", "clock_freeze", "clock_thaw"),
            "their clocks run at the real rate. Shift one with skew(offset=...)",
        ),
        "omit": "drop their messages with degrade_link(loss=...)",
        "storm.corrupt": _INTACT,
    }

    def _check_faults(self, faults: Iterable[Any]) -> None:
        faults = list(faults)
        super()._check_faults(faults)
        for fault in faults:
            if _field(fault, "weather", "weather", "corrupt"):
                raise unavailable("the fault 'corrupt'", _INTACT)
            for kind in ("slow", "disk_slow"):
                if _field(fault, kind, "factor") not in (None, 1):
                    raise unavailable(f"the fault '{kind}.factor'", _NO_FACTOR)

    def skew(self, node: str, *, offset: Duration | None = None, drift_ppm: float | None = None) -> Self:
        if drift_ppm is not None:  # before the offset is applied
            self._check_faults(["clock_drift"])
        return super().skew(node, offset=offset)

    @property
    def fingerprint(self) -> NoReturn:
        """Raise :class:`LiveError`, because live runs do not repeat."""
        raise unavailable("fingerprint", _NOT_REPEATABLE)

    fingerprint_of = refused(Cluster.fingerprint_of, _NOT_REPEATABLE)
    again = refused(Cluster.again, _NOT_REPEATABLE)
    pending = refused(Cluster.pending, _REAL_NETWORK)
    inject = refused(Cluster.inject, _REAL_NETWORK)
    script_messages = _checked_outcomes = refused(Cluster.script_messages, _REAL_NETWORK)
    service = _check_service = refused(Cluster.service, "they work at their own speed. Use slow(extra=...)")


def _field(data: Any, *path: str) -> Any:
    """Return a value in nested mappings, or None if there is none."""
    for key in path:
        data = data.get(key) if isinstance(data, Mapping) else None
    return data
