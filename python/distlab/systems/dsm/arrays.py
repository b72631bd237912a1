"""Arrays in shared memory."""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any

import numpy as np
from numpy.typing import NDArray

from ..._compat._saved import Savable
from ...errors import ParameterError, ParameterTypeError

__all__ = ["Array", "belongs"]

_SLICES = "a row by number, or a slice without a step that is not empty"

MAX_ACCESS_BYTES = 2**29
"""The maximum size of one read or write in bytes, because its data is copied into real memory."""


@dataclass(frozen=True)
class Array(Savable):
    """A reference to an array in shared memory, or to some of its rows. Create one with ``dsm.array``.

    It holds no values; programs pass it to ``read`` and ``write``. ``array[i]`` is a row, ``array[i:j]`` is a range of
    rows, and ``len(array)`` is the number of rows.

    Attributes
    ----------
    name : str
        The name of the whole array.
    at : int
        The address of its first byte.
    shape : tuple of int
        Its shape.
    dtype : str
        The type of its items, as a numpy type string.

    Examples
    --------
    >>> import distlab as dl
    >>> grid = dl.Dsm(2).array("grid", (8, 4), "f4")
    >>> grid[2:5]
    <Array grid of (3, 4) float32 at byte 32>
    """

    name: str
    at: int
    shape: tuple[int, ...]
    dtype: str
    values: Any = field(default=None, repr=False, compare=False)
    """The initial values of a whole array."""

    @property
    def nbytes(self) -> int:
        """The size in bytes."""
        return math.prod(self.shape) * np.dtype(self.dtype).itemsize

    def __len__(self) -> int:
        if not self.shape:
            raise TypeError("a single item has no length")
        return self.shape[0]

    def __getitem__(self, rows: Any) -> Array:
        if not self.shape:
            raise ParameterError("rows", rows, "no index: a single item has no rows")
        size, row = self.shape[0], self.nbytes // max(self.shape[0], 1)
        if isinstance(rows, range):
            rows = slice(rows.start, rows.stop, rows.step)
        if isinstance(rows, slice):
            first, end, step = rows.indices(size)
            # m.share gives a machine slice(3, 3) if there are fewer rows than machines.
            is_empty = rows.start is not None and rows.start == rows.stop and 0 <= rows.start <= size
            if step != 1 or (end <= first and not is_empty):
                raise ParameterError("rows", rows, f"{_SLICES}: there are {size} rows")
            return replace(self, at=self.at + first * row, shape=(end - first, *self.shape[1:]), values=None)
        try:
            index = rows.__index__()
        except AttributeError:
            raise ParameterTypeError("rows", rows, _SLICES) from None
        if not -size <= index < size:
            raise ParameterError("rows", index, f"{_SLICES}: there are {size} rows")
        return replace(self, at=self.at + index % size * row, shape=self.shape[1:], values=None)

    def _check_among(self, arrays: Mapping[str, Any]) -> None:
        if not belongs(self, arrays):
            raise ParameterError("place", self, "an array of this memory")

    def _check_access(self, parameter: str = "place") -> None:
        """Raise an error if the array is too large to copy into real memory."""
        if self.nbytes > MAX_ACCESS_BYTES:
            raise ParameterError(parameter, self, f"at most {MAX_ACCESS_BYTES:,} bytes at a time")

    def _to_bytes(self, values: Any) -> NDArray[np.uint8]:
        """Convert values to the bytes of this array. Raise an error if their shape or type does not fit."""
        try:
            found = np.asarray(values)
        except ValueError:
            raise ParameterTypeError("value", values, "an array") from None
        if found.shape != self.shape:
            raise ParameterError("value", found.shape, f"an array of shape {self.shape} for {self.name}")
        self._check_access("value")
        return np.ascontiguousarray(_cast(found, np.dtype(self.dtype))).reshape(-1).view(np.uint8)

    def _of_bytes(self, content: bytes) -> NDArray[Any]:
        return np.frombuffer(content, self.dtype).reshape(self.shape).copy()

    def _as_data(self) -> dict[str, Any]:
        return {"name": self.name, "at": self.at, "shape": list(self.shape), "dtype": self.dtype}

    @classmethod
    def _from_data(cls, data: Mapping[str, Any]) -> Array:
        return cls(data["name"], data["at"], tuple(data["shape"]), data["dtype"])

    def __repr__(self) -> str:
        return f"<Array {self.name} of {self.shape} {np.dtype(self.dtype)} at byte {self.at}>"


def _cast(found: NDArray[Any], kind: np.dtype[Any]) -> NDArray[Any]:
    """Cast numbers to another type. Floats may be rounded; any other change of a value is an error."""
    if np.can_cast(found.dtype, kind, "safe"):
        return found.astype(kind, copy=False)
    if found.dtype.kind not in "biufc" or (found.dtype.kind == "c" and kind.kind != "c"):
        raise ParameterTypeError("value", found.dtype, f"an array that fits {kind}")
    with np.errstate(all="ignore"):
        cast = found.astype(kind)
        same = np.isfinite(cast) | ~np.isfinite(found) if kind.kind in "fc" else cast == found
    if not same.all():
        wrong = found[~same].reshape(-1)[0].item()
        if found.dtype.kind == "f" and kind.kind in "biu":
            raise ParameterTypeError("value", found.dtype, f"an array that fits {kind}")
        raise ParameterError("value", wrong, f"numbers that fit {kind}")
    return cast


def belongs(place: Array, arrays: Mapping[str, Any]) -> bool:
    """Return True if ``place`` lies within one of ``arrays``, each given as address, shape and type."""
    whole = arrays.get(place.name)
    if whole is None or place.dtype != whole[2]:
        return False
    end = whole[0] + math.prod(whole[1]) * np.dtype(place.dtype).itemsize
    return bool(whole[0] <= place.at and place.at + place.nbytes <= end)
