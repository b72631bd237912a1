"""Warns of page numbers that are passed as addresses, and of the reverse. Both are guesses from a sample."""

from __future__ import annotations

from typing import Any

import numpy as np
from numpy.typing import NDArray

from ..errors.vacuous import warn_at_caller

_MIN_REFERENCES = 100
_SAMPLE = 1000
_LOWEST_USUAL_ADDRESS = 1 << 20
_GOLDEN_RATIO = (1 + 5**0.5) / 2


def _sample(column: NDArray[np.uint64]) -> list[int]:
    """Return the distinct values of a sample in ascending order; none for a string that may be written by hand."""
    if len(column) < _MIN_REFERENCES:
        return []
    if len(column) > _SAMPLE:  # Equal steps would resonate with the strides of a loop.
        column = column[(np.arange(_SAMPLE, dtype=np.int64) * _GOLDEN_RATIO % 1 * len(column)).astype(np.int64)]
    return sorted(set(column.tolist()))


def looks_like_pages(column: NDArray[np.uint64]) -> bool:
    """Return whether the values are mostly small, and both odd and even. Addresses are large or aligned."""
    values = _sample(column)
    if len(values) < 4 or values[len(values) // 2] >= _LOWEST_USUAL_ADDRESS:
        return False
    return 0.2 <= sum(value & 1 for value in values) / len(values) <= 0.8


def warn_of_pages(given: Any, column: NDArray[np.uint64], page_bits: int, parameter: str = "addresses") -> None:
    """Warn if plain numbers that are used as addresses look like pages. Toy machines do have small addresses."""
    if page_bits >= 10 and not hasattr(given, "addresses") and looks_like_pages(column):
        warn_at_caller(
            f"{parameter}: the values are read as addresses in bytes, but are small and unaligned like page numbers; "
            f"pass `values << {page_bits}` if they are pages, or dl.memory.MemoryTrace(values) if they are addresses",
            RuntimeWarning,
        )


def warn_of_addresses(column: NDArray[np.uint64]) -> None:
    """Warn if numbers that are used as pages are aligned to words far more often than by chance."""
    values = _sample(column)
    if len(values) < 8:
        return
    aligned = sum(value % 4 == 0 for value in values) / len(values)
    if aligned == 1 or (aligned > 0.38 and len(values) >= 200 and values[len(values) // 2] >= _LOWEST_USUAL_ADDRESS):
        warn_at_caller(
            "refs: the values are read as page numbers, but are aligned like addresses; pass page_bits=12 if they are "
            "addresses in pages of 4 KiB, or dl.memory.RequestTrace(values) if each is a page",
            RuntimeWarning,
        )
