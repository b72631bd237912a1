"""The names of the variations: behaviour of real machines that is no fault, and that plain runs of hosts leave out."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import Any

import numpy as np

from ... import units

__all__ = ["VARIATIONS", "checked_variations", "fewest_variations", "reseeded", "variation_names"]

VARIATIONS = ("split_streams", "short_writes", "loop_lag", "thread_switches", "failed_lookups")

RESEEDS = 6
"""Number of other seeds that shrinking tries, because any change to a run moves the choices of its variations."""


def variation_names(variations: Any) -> tuple[str, ...]:
    """Validate True, False or a list of names, and return the names in their standard order."""
    if isinstance(variations, bool | np.bool_):
        return VARIATIONS if variations else ()
    given = units.members(variations, "variations", f"True, False, or a list of some of {', '.join(VARIATIONS)}")
    names = {units.choice(name, "variations", VARIATIONS) for name in given}
    return tuple(name for name in VARIATIONS if name in names)


def checked_variations(variations: Any) -> dict[str, int]:
    """Validate the variations of a plan, and return the seed of each. It is 0 unless a mapping gives it."""
    if not isinstance(variations, Mapping):
        return dict.fromkeys(variation_names(variations), 0)
    return {name: units.seed(variations[name], f"variations[{name!r}]") for name in variation_names(list(variations))}


def reseeded(variations: Mapping[str, int], count: int = RESEEDS) -> Iterator[dict[str, int]]:
    """Yield the variations as they are, and then with ``count`` other seeds."""
    for offset in range(1 + count if variations else 1):
        yield {name: (seed + offset) % 2**64 for name, seed in variations.items()}


def fewest_variations(variations: dict[str, int], fails: Callable[[dict[str, int]], object]) -> dict[str, int]:
    """Remove variations for as long as ``fails`` is true of the rest."""
    if not variations or fails({}):
        return {}
    for count in 0, RESEEDS:
        for removed in list(variations):
            if rest := {name: seed for name, seed in variations.items() if name != removed}:
                variations = next(filter(fails, reseeded(rest, count)), variations)
    return variations
