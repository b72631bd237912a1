"""The refusal of disk errors, which only the programs of hosts can notice."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from ...errors import ParameterError

__all__ = ["refuse_disk_errors"]


def refuse_disk_errors(faults: Iterable[Any]) -> None:
    """Raise an error if one of the faults or hazards of a cluster without files is a disk error."""
    if any(isinstance(fault, (dict, Mapping)) and "disk_error" in fault for fault in faults):
        problem = "disk_error needs dl.Hosts, since only their programs get errors from files. Use disk_full or crash"
        raise ParameterError("fault", "disk_error", "a fault that these nodes can notice", problem)
