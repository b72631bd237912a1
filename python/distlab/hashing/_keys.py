"""Conversion of keys for the native module. Arrays are passed as buffers, and all other inputs as lists."""

from __future__ import annotations

import uuid
from collections.abc import Iterable
from typing import Any, TypeAlias

import numpy as np
import numpy.typing as npt

from .._support._room import collected
from ..errors import ParameterError, ParameterTypeError

Key: TypeAlias = int | str | bytes | bytearray | uuid.UUID | np.integer[Any]
"""The types that can be used as a key."""

Keys: TypeAlias = npt.NDArray[Any] | Iterable[Key]
"""A column of keys: a numpy array of integers, bytes (``S``) or text (``U``), or any iterable of keys."""

Column: TypeAlias = tuple[str, Any, int]

_ALLOWED = "a one-dimensional array of integers, bytes or text, or an iterable of int, str, bytes and uuid.UUID"


def column(keys: Keys, parameter: str = "keys") -> Column:
    """Convert keys to the native module's format: ``(kind, data, field width)``.

    Raises
    ------
    ParameterTypeError
        If the keys have an unsupported type, such as float, or a single key is passed instead of a collection.
    """
    if isinstance(keys, (str, bytes, bytearray, uuid.UUID, int, float, np.generic)):
        raise ParameterTypeError(parameter, keys, _ALLOWED)
    if isinstance(keys, list):
        return "list", keys, 0
    if not isinstance(keys, np.ndarray):
        to_numpy = getattr(keys, "to_numpy", None)
        if not callable(to_numpy):
            try:
                return "list", collected(keys, parameter), 0
            except TypeError:
                raise ParameterTypeError(parameter, keys, _ALLOWED) from None
        keys = to_numpy()
    if np.ma.is_masked(keys):
        raise ParameterError(parameter, keys, f"{_ALLOWED}, without masked elements")
    return _array(np.asarray(keys), parameter)


def key_count(keys: Column) -> int:
    """Return the length of a column."""
    return len(keys[1]) // max(keys[2], 1)


def reiterable(keys: Keys, parameter: str = "keys") -> Any:
    """Return the keys in a form that can be iterated repeatedly: an array, a list or a data frame column."""
    taken = column(keys, parameter)
    return keys if isinstance(keys, np.ndarray) or callable(getattr(keys, "to_numpy", None)) else taken[1]


def _array(keys: npt.NDArray[Any], parameter: str) -> Column:
    if keys.ndim != 1:
        raise ParameterError(parameter, keys.shape, "a one-dimensional array")
    match keys.dtype.kind:
        case "u":
            return "uint", np.ascontiguousarray(keys, np.uint64), 0
        case "i":
            return "int", np.ascontiguousarray(keys, np.int64).view(np.uint64), 0
        case "S" if keys.dtype.itemsize:
            return "bytes", np.ascontiguousarray(keys).view(np.uint8), keys.dtype.itemsize
        case "U" if keys.dtype.itemsize:
            text = np.ascontiguousarray(keys, keys.dtype.newbyteorder("="))
            return "text", text.view(np.uint32), keys.dtype.itemsize // 4
        case "O" | "S" | "U" | "T":
            return "list", keys.tolist(), 0
    if not keys.size:  # numpy converts an empty list to an array of floats.
        return "list", [], 0
    raise ParameterTypeError(parameter, keys, _ALLOWED)
