"""Export results as Arrow tables, which polars, pyarrow, pandas, duckdb and nanoarrow can read directly.

This module implements the interface itself, because the tables are flat and need only a few of Arrow's types. pyarrow
would be a dependency many times the size of this package, and the Arrow crates would slow every build.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from functools import cache
from types import MappingProxyType
from typing import Any, TypeAlias

import numpy as np
from numpy.typing import NDArray

from . import _core
from .errors import ParameterError, ParameterTypeError
from .frames import Coded, alike, whole_type

__all__ = ["Coded", "stream"]

_Field: TypeAlias = tuple[str, str, int, list[NDArray[np.uint8] | None]]

_NUMBERS = "int8 uint8 int16 uint16 int32 uint32 int64 uint64 float16 float32 float64 bool"
TYPES: Mapping[str | None, str] = MappingProxyType(dict(zip("cCsSiIlLefgb", _NUMBERS.split(), strict=True)))
"""The numpy type for each numeric Arrow format string."""

FORMATS: Mapping[str, str] = MappingProxyType({name: it for it, name in TYPES.items() if it})
TEXT = ("u", "U")
"""The Arrow format strings for text with 32-bit and 64-bit offsets."""


@dataclass(frozen=True)
class _Cells:
    """The values of a column: a validity mask, and either numbers or the concatenated text with each value's size."""

    known: NDArray[np.bool_]
    numbers: NDArray[Any] | None = None
    sizes: Any = ()
    text: bytes | NDArray[np.uint8] | None = None


def stream(columns: Mapping[str, Any], rows: int, requested_schema: object = None) -> object:
    """Return a table as the capsule that ``__arrow_c_stream__`` must return: a stream of one batch.

    Values are copied once, in O(rows). So a data frame made from the stream is independent of the original columns, and
    any thread can free its memory without holding the interpreter lock.

    Parameters
    ----------
    columns : mapping of str to array, list, Coded or None
        Arrays of numbers keep their type; lists are converted by :func:`distlab.frames.alike`. None and nan are null.
    rows : int
        The number of values in each column.
    requested_schema : capsule, optional
        The types that the consumer prefers. Three kinds of request are honored: integers or floats of another width, if
        every value fits; text with 32-bit offsets; and any type for a column that is all null. Others are ignored, as
        the interface allows.

    Raises
    ------
    ParameterTypeError
        If ``requested_schema`` is not an Arrow schema.
    ParameterError
        If the columns of ``requested_schema`` differ from those of the table.

    Notes
    -----
    This implements the Arrow C stream interface and the Arrow PyCapsule interface.

    Examples
    --------
    >>> import polars as pl, distlab as dl
    >>> pl.DataFrame(dl.History.parse("C1: W(x,1) | C2: R(x,1)"))["kind"].to_list()
    ['write', 'read']
    """
    wanted = dict.fromkeys(columns) if requested_schema is None else _requested(requested_schema, list(columns))
    return _core.arrow_stream([_field(name, _cells(it, rows), wanted[name]) for name, it in columns.items()], rows)


def _field(name: str, cells: _Cells, wanted: str | None) -> _Field:
    """Return a column in the form that the native module takes: name, format, null count and buffers."""
    rows, known = len(cells.known), cells.known
    nulls = rows - int(np.count_nonzero(known))
    validity = np.packbits(known, bitorder="little") if nulls else None
    numbers, text = cells.numbers, cells.text
    if numbers is None and text is None:
        if wanted in TYPES:
            numbers = np.zeros(rows, TYPES[wanted])
        elif wanted in TEXT:
            text = b""
        else:
            return name, "n", rows, []
    if numbers is not None:
        numbers = _resized(numbers, known, TYPES.get(wanted))
        data = np.packbits(numbers, bitorder="little") if numbers.dtype == np.bool_ else _bytes(numbers)
        return name, FORMATS[numbers.dtype.name], nulls, [validity, data]
    assert text is not None
    short = wanted == "u" and len(text) < 2**31
    offsets = np.zeros(rows + 1, np.int32 if short else np.int64)
    offsets[1:] = np.cumsum(cells.sizes) if len(cells.sizes) else 0
    return name, "u" if short else "U", nulls, [validity, _bytes(offsets), np.frombuffer(text, np.uint8)]


def _cells(column: Any, rows: int) -> _Cells:
    if column is None:
        return _Cells(np.zeros(rows, np.bool_))
    if isinstance(column, Coded):
        return _words(column)
    if not isinstance(column, np.ndarray):
        return _objects(alike(column))
    if column.dtype.kind not in "biuf":
        return _objects(alike(column.tolist()))
    numbers = np.ma.getdata(column)
    if numbers.dtype.name not in FORMATS:
        numbers = numbers.astype(np.float64)
    known = ~np.ma.getmaskarray(column)
    return _Cells(known & ~np.isnan(numbers) if numbers.dtype.kind == "f" else known, numbers)


def _objects(cells: list[Any]) -> _Cells:
    """Convert a list whose values are None or all of one type."""
    known = np.array([it is not None for it in cells], np.bool_)
    first = next((it for it in cells if it is not None), None)
    if first is None:
        return _Cells(known)
    if isinstance(first, str):
        texts = ["" if it is None else it for it in cells]
        whole = "".join(texts)
        if whole.isascii():
            return _Cells(known, sizes=list(map(len, texts)), text=whole.encode())
        parts = [_encoded(it) for it in texts]
        return _Cells(known, sizes=list(map(len, parts)), text=b"".join(parts))
    kind = whole_type(cells) if type(first) is int else type(first)
    return _cells(np.ma.array([0 if it is None else it for it in cells], kind, mask=~known), len(cells))


def _words(column: Coded) -> _Cells:
    codes, words = np.asarray(column.codes), [_encoded(str(it)) for it in column.words]
    known = codes < len(words)
    codes = np.where(known, codes, len(words)).astype(np.uint32)
    sizes = np.array([*map(len, words), 0], np.int64)
    return _Cells(known, sizes=sizes[codes], text=_core.join_words(codes, words))


def _encoded(text: str) -> bytes:
    """Encode text as UTF-8, with backslash escapes for lone surrogates."""
    return text.encode("utf-8", "backslashreplace")


def _bytes(array: NDArray[Any]) -> NDArray[np.uint8]:
    return np.ascontiguousarray(array, array.dtype.newbyteorder("=")).view(np.uint8)


# --- requested schemas ------------------------------------------------------------------------------------


def _resized(numbers: NDArray[Any], known: NDArray[np.bool_], wanted: str | None) -> NDArray[Any]:
    """Convert the numbers to the ``wanted`` type if it is of the same kind and loses nothing; else keep them."""
    if wanted is None or wanted == numbers.dtype.name:
        return numbers
    kind, kept = np.dtype(wanted), numbers[known]
    if kind.kind == numbers.dtype.kind == "f":
        with np.errstate(over="ignore"):
            return numbers.astype(kind) if np.array_equal(kept.astype(kind), kept) else numbers
    if kind.kind in "iu" and numbers.dtype.kind in "iu":
        limits = np.iinfo(kind)
        if not len(kept) or (int(kept.min()) >= limits.min and int(kept.max()) <= limits.max):
            return np.where(known, numbers, 0).astype(kind)
    return numbers


def _requested(capsule: object, names: list[str]) -> Mapping[str, str | None]:
    """Return the requested Arrow format of each column."""
    try:
        import ctypes
    except ImportError:  # pragma: no cover (Python can be built without it; then no request can be read)
        return dict.fromkeys(names)
    address_in = ctypes.PYFUNCTYPE(ctypes.c_void_p, ctypes.py_object, ctypes.c_char_p)(
        ("PyCapsule_GetPointer", ctypes.pythonapi)
    )
    try:
        schema = _schema_type().from_address(address_in(capsule, b"arrow_schema"))
    except ValueError:
        raise ParameterTypeError("requested_schema", capsule, "a capsule with an Arrow schema") from None
    fields = [schema.children[i].contents for i in range(schema.n_children)]
    wanted = {(it.name or b"").decode(): it.format.decode() for it in fields}
    if list(wanted) != names:
        raise ParameterError("requested_schema", list(wanted), f"a schema of the columns {', '.join(names)}")
    return wanted


@cache
def _schema_type() -> Any:
    """Return a ctypes definition of the leading fields of ``ArrowSchema``."""
    import ctypes

    class Schema(ctypes.Structure):
        pass

    Schema._fields_ = [
        *((name, ctypes.c_char_p) for name in ("format", "name", "metadata")),
        *((name, ctypes.c_int64) for name in ("flags", "n_children")),
        ("children", ctypes.POINTER(ctypes.POINTER(Schema))),
    ]
    return Schema
