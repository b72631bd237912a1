"""Reads arguments that may be single values or arrays."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import numpy as np
from numpy.typing import NDArray

from ..errors import ParameterError

MAX_CASES = 100_000
"""The maximum number of cases that one call solves."""


def each(value: Any, parameter: str, read: Callable[[Any, str], float]) -> NDArray[Any]:
    """Validate a value or each item of an array with ``read``, and return an array of the same shape."""
    allowed = f"one value, or an array of 1 to {MAX_CASES:,}"
    if isinstance(value, range) and value[MAX_CASES:]:
        raise ParameterError(parameter, value, allowed)
    try:
        items = np.asarray(value, dtype=object)
    except ValueError:
        raise ParameterError(parameter, value, allowed) from None
    if not 1 <= items.size <= MAX_CASES:
        raise ParameterError(parameter, value, allowed)
    return np.reshape([read(it, parameter) for it in items.flat], items.shape)


def cases(**arrays: NDArray[Any]) -> tuple[list[dict[str, Any]], tuple[int, ...]]:
    """Broadcast arrays against each other, and return the arguments of each case and the common shape."""
    names, shapes = " and ".join(arrays), [it.shape for it in arrays.values()]
    try:
        together = np.broadcast(*arrays.values())
    except ValueError:
        raise ParameterError(names, shapes, "arrays whose shapes can be broadcast together") from None
    if together.size > MAX_CASES:
        raise ParameterError(names, shapes, f"shapes that give at most {MAX_CASES:,} cases")
    return [{name: it.item() for name, it in zip(arrays, row, strict=True)} for row in together], together.shape
