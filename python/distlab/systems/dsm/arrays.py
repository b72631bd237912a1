"""Arrays in shared memory."""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any

import numpy as np
from numpy.typing import NDArray

from ..._saved import Savable
from ...errors import ParameterError, ParameterTypeError

__all__ = ["Array", "belongs"]

_SLICES = "a row by number, or a slice without a step that is not empty"

MOST_ACCESS = 2**29
"""The most bytes of one read or write: they are copied into real memory."""


@dataclass(frozen=True)
class Array(Savable):
    """An array in shared memory, or some rows of one: what programs read and write. Create one with ``dsm.array``.

    It has no values itself. ``array[i]`` is a row, ``array[i:j]`` some rows; ``len(array)`` is the number of rows.

    Attributes
    ----------
    name : str
        The name of the whole array.
    at : int
        The address of its first byte.
    shape : tuple of int
        Its shape.
    dtype : str
        The type of its items, as numpy writes it.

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
    """Of a whole array: what is in it at first."""

    @property
    def nbytes(self) -> int:
        """How many bytes it has."""
        return math.prod(self.shape) * np.dtype(self.dtype).itemsize

    def __len__(self) -> int:
        if not self.shape:
            raise TypeError("a single item has no length")
        return self.shape[0]

    def __getitem__(self, rows: Any) -> Array:
        if not self.shape:
            raise ParameterError("rows", rows, "nothing: a single item has no rows")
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

    def _check_access(self, parameter: str = "place") -> None:
        """Refuse to hold all of a very large array in real memory."""
        if self.nbytes > MOST_ACCESS:
            raise ParameterError(parameter, self, f"at most {MOST_ACCESS:,} bytes at a time")

    def _filled(self, values: Any) -> NDArray[np.uint8]:
        """Values for it, as bytes; an error if they do not fit."""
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
    """Numbers as another type has them: floats may be rounded, and nothing else may change."""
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
    """Whether it is one of these arrays, or a part of one. Each has an address, a shape and a type."""
    whole = arrays.get(place.name)
    if whole is None or place.dtype != whole[2]:
        return False
    end = whole[0] + math.prod(whole[1]) * np.dtype(place.dtype).itemsize
    return bool(whole[0] <= place.at and place.at + place.nbytes <= end)
