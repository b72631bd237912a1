"""Conversion of Merkle tree values for the native module. Values can have any key type, or be floats."""

from __future__ import annotations

import uuid
from collections.abc import Iterable, Mapping
from typing import Any, TypeAlias

import numpy as np
import numpy.typing as npt

from ..errors import ParameterError, ParameterTypeError
from ._keys import Column, Key, Keys, column

Value: TypeAlias = int | float | str | bytes | bytearray | uuid.UUID | np.number[Any]
"""The types that a Merkle tree accepts as a value. Convert any other object to bytes first."""

Values: TypeAlias = npt.NDArray[Any] | Iterable[Value]
"""A column of values."""

Pairs: TypeAlias = Mapping[Any, Any] | Iterable[tuple[Key, Value]] | Keys
"""A mapping, an iterable of key-value pairs, or only the keys if the values are passed separately."""


def pair_columns(pairs: Any, values: Values | None) -> tuple[Column, Column]:
    """Convert pairs to a column of keys and a column of values for the native module.

    Raises
    ------
    ParameterError, ParameterTypeError
        If an element is not a pair, or a column has an unsupported type.
    """
    if values is not None:
        if isinstance(pairs, Mapping):
            raise ParameterError("values", values, "None when pairs is a mapping, which already has values")
        return column(pairs), value_column(values)
    if isinstance(pairs, Mapping):
        return ("list", list(pairs.keys()), 0), ("list", list(pairs.values()), 0)
    if isinstance(pairs, (str, bytes, bytearray, int, float, np.ndarray, np.generic)):
        raise ParameterTypeError(
            "pairs", pairs, "a mapping, pairs of a key and a value, or keys together with `values`"
        )
    keys: list[Any] = []
    found: list[Any] = []
    try:
        for pair in pairs:
            key, value = pair
            if isinstance(pair, (str, bytes, bytearray)):
                raise TypeError  # A two-character string unpacks like a pair, but is not one.
            keys.append(key)
            found.append(value)
    except (TypeError, ValueError):
        allowed = "a pair of a key and a value"
        raise ParameterTypeError(f"pairs[{len(keys)}]", pairs, allowed) from None
    return ("list", keys, 0), ("list", found, 0)


def value_column(values: Any) -> Column:
    """Convert values to the native module's column format."""
    if not isinstance(values, (np.ndarray, list)):
        to_numpy = getattr(values, "to_numpy", None)
        values = to_numpy() if callable(to_numpy) else values
    if isinstance(values, np.ndarray) and values.dtype.kind == "f" and values.dtype.itemsize <= 8:
        if values.ndim != 1:
            raise ParameterError("values", values.shape, "a one-dimensional array")
        if values.size:
            return "float", np.ascontiguousarray(values, np.float64).view(np.uint64), 0
        return "list", [], 0
    return column(values, "values")
