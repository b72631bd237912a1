"""The causal relation type and the counter validation that all clocks share."""

from __future__ import annotations

from typing import Any, Literal, TypeAlias

from .. import units

__all__ = ["Relation", "checked_count"]

Relation: TypeAlias = Literal["before", "after", "equal", "concurrent"]
"""The causal relation of one event to another."""


def checked_count(value: Any, parameter: str) -> int:
    """Validate a timestamp's counter, which must fit into 64 bits, and return it."""
    return units.whole(value, parameter, "an integer from 0 to 2**64 - 1")
