"""The faults that give errors to the file operations of hosts, and their form in the simulator.

The simulator's released types have no variant for ``disk_error``. It is an omission there: see
``sim/machine/file_system.rs``.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from ... import units
from ...errors import ParameterError

__all__ = ["as_omission", "from_omission", "refuse_disk_errors", "with_disk_errors", "with_stand_in"]

_KIND = "<disk error>"


def _is_disk_error(fault: Any) -> bool:
    return isinstance(fault, (dict, Mapping)) and "disk_error" in fault and len(fault) == 1


def _rates(fields: Any, *required: str) -> dict[str, float]:
    names = (*required, "write", "sync")
    if not isinstance(fields, Mapping) or not set(required) <= fields.keys() <= set(names):
        raise ParameterError("disk_error", fields, f"a mapping with the fields {', '.join(names)}")
    return {name: units.probability(fields.get(name, 0.0), f"disk_error.{name}") for name in ("write", "sync")}


def as_omission(fault: Any) -> Any:
    """Return a disk error in the simulator's form, and any other fault unchanged."""
    if not _is_disk_error(fault):
        return fault
    rates = _rates(fields := fault["disk_error"], "node")
    return {"omit": {"node": fields["node"], "send": rates["write"], "receive": rates["sync"], "kind": _KIND}}


def from_omission(fault: Any) -> Any:
    """Undo :func:`as_omission`."""
    if not isinstance(fault, dict) or (fields := fault.get("omit", {})).get("kind") != _KIND:
        return fault
    return {"disk_error": {"node": fields["node"], "write": fields["send"], "sync": fields["receive"]}}


def refuse_disk_errors(faults: Iterable[Any]) -> None:
    """Raise an error if one of the faults or hazards of a cluster without files is a disk error."""
    if any(map(_is_disk_error, faults)):
        problem = "disk_error needs dl.Hosts, since only their programs get errors from files. Use disk_full or crash"
        raise ParameterError("fault", "disk_error", "a fault that these nodes can notice", problem)


def with_stand_in(index: int, hazard: dict[str, Any]) -> dict[str, Any]:
    """Return the data of a hazard for the nemesis, which draws a disk error as a numbered lie. Hosts have no lies."""
    if not _is_disk_error(hazard["strike"]):
        return hazard
    _rates(hazard["strike"]["disk_error"])
    return hazard | {"strike": {"lie": {"how": {"own": index}, "rate": 1.0}}}


def with_disk_errors(fault: Any, hazards: Sequence[Mapping[str, Any]]) -> Any:
    """Undo :func:`with_stand_in` for a fault that was drawn from these hazards."""
    if isinstance(fault, str) or "lie" not in fault:
        return fault
    node, how = fault["lie"]["node"], fault["lie"]["how"]
    rates = {} if how == "truth" else hazards[how["own"]]["strike"]["disk_error"]
    return {"disk_error": {"node": node, **_rates(rates)}}
