"""The order relation between events, and the check of a counter, which all clocks use."""

from __future__ import annotations

from typing import Any, Literal, TypeAlias

from .. import units

__all__ = ["Relation", "checked_count"]

Relation: TypeAlias = Literal["before", "after", "equal", "concurrent"]
"""How the first of two events is ordered relative to the second."""


def checked_count(value: Any, parameter: str) -> int:
    """Return a counter of a timestamp, which must fit into 64 bits."""
    return units.whole(value, parameter, "a whole number from 0 to 2**64 - 1")
