"""Columns that convert to pandas and polars data frames, with one value per row and one type per column."""

from __future__ import annotations

import json
import sys
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar, Self

import numpy as np
from numpy.typing import NDArray

from . import units
from ._compat._saved import Savable
from ._support._exports import reserving
from ._support._extras import optional
from ._support._tables import explanation, html_of

__all__ = ["Columns", "alike"]

TABLES = ("kinds", "labels", "names")
"""The entries of a trace's columns that are lookup tables, and not one value per row."""

_CELL_BYTES = 48
"""The memory for each cell of a data frame, with the copies that pandas makes while it builds one."""

_TEXT_BYTES = 200
"""The most text that a row is assumed to have. One long word says little about the others."""


@dataclass(frozen=True)
class Coded:
    """A dictionary-encoded column: ``codes`` are indexes into the distinct ``words``. One out of range means null."""

    codes: NDArray[Any]
    words: Sequence[Any]


def alike(values: Iterable[Any]) -> list[Any]:
    """Return a column in which all values have the same type, or are None.

    Values stay as they are if all of them are bools, 64-bit integers, numbers (integers among floats become floats), or
    text. Any other column, with lists or mixed types, becomes text: each value is written as JSON, so that ``1`` and
    ``"1"`` differ.

    Examples
    --------
    >>> from distlab.frames import alike
    >>> alike([1, None, 2]), alike([1, 2.5]), alike([1, [2, 3], None, "x"])
    ([1, None, 2], [1.0, 2.5], ['1', '[2, 3]', None, '"x"'])
    """
    cells = list(values)
    kinds = set(map(type, cells)) - {type(None)}
    if any(issubclass(it, np.generic) for it in kinds):
        cells = [it.item() if isinstance(it, np.generic) else it for it in cells]
        kinds = set(map(type, cells)) - {type(None)}
    if kinds <= {str} or kinds in ({bool}, {float}):
        return cells
    if kinds == {int} and whole_type(cells) is not None:
        return cells
    if kinds == {int, float} and all(type(it) is not int or _is_exact(it) for it in cells):
        return [None if it is None else float(it) for it in cells]
    written = json.JSONEncoder(ensure_ascii=False).encode
    return [None if it is None else written(units.json_like(it)) for it in cells]


def whole_type(cells: list[int | None]) -> type[np.int64 | np.uint64] | None:
    """Return the 64-bit integer type into which all these numbers fit, or None."""
    known = [it for it in cells if it is not None]
    low, high = min(known), max(known)
    if low >= -(2**63) and high < 2**63:
        return np.int64
    return np.uint64 if low >= 0 and high < 2**64 else None


def wide_array(values: Sequence[Any]) -> NDArray[Any]:
    """Return ``np.array(values)``, but with 64-bit signed integers even where numpy's default integer has 32 bits."""
    found = np.array(values)
    return found.astype(np.int64, copy=False) if found.dtype.kind == "i" else found


def data_frame(columns: Mapping[str, Any], rows: int, task: str) -> Any:
    """Return a pandas data frame of arrays, lists and ``Coded`` columns. It shares no array with them."""
    pandas = optional("pandas", "lab")

    def series(column: Coded) -> Any:
        words = pandas.Series([*map(str, column.words), None]).array
        return words.take(np.minimum(column.codes.astype(np.int64), len(column.words)))

    coded = [column for column in columns.values() if isinstance(column, Coded)]
    longest = sum(max(map(len, column.words), default=0) for column in coded)
    with reserving(rows * (_CELL_BYTES * len(columns) + min(longest, _TEXT_BYTES)), task):
        table = {name: series(column) if isinstance(column, Coded) else column for name, column in columns.items()}
        return pandas.DataFrame(table)


def _is_exact(number: int) -> bool:
    return abs(number) < 2**1023 and float(number) == number


class Columns(Savable, dict[str, Any]):
    """A dict of named columns that pandas and polars can convert to a data frame.

    A data frame needs one value per row in every column, and polars also needs one type per column. So when pandas or
    polars iterates over the dict, the lookup tables (``kinds``, ``labels``, ``names``) are left out, and for polars
    mixed columns are converted by :func:`alike`. For all other callers it is an ordinary dict.

    Examples
    --------
    >>> from distlab.frames import Columns
    >>> columns = Columns(time=[0.5, 1.5], kind=[0, 0], kinds=["send"])
    >>> list(columns)
    ['time', 'kind', 'kinds']
    >>> import pandas as pd
    >>> pd.DataFrame(columns).shape
    (2, 2)
    """

    _tables: ClassVar[tuple[str, ...]] = TABLES

    def _rows(self) -> dict[str, Any]:
        return {name: column for name, column in super().items() if name not in self._tables}

    def __iter__(self) -> Iterator[str]:
        return iter(self._rows()) if _called_from("pandas", "polars") else super().__iter__()

    def keys(self) -> Any:
        return self._rows().keys() if _called_from("pandas", "polars") else super().keys()

    def values(self) -> Any:
        return self._rows().values() if _called_from("pandas", "polars") else super().values()

    def items(self) -> Any:
        if _called_from("polars"):
            return {name: alike(it) if isinstance(it, list) else it for name, it in self._rows().items()}.items()
        return self._rows().items() if _called_from("pandas") else super().items()

    def copy(self) -> Columns:
        return Columns(self)


class Table(Columns):
    """A dict of columns that prints as a table, with units and remarks. pandas and polars get its numbers."""

    _tables = ()
    _cells: Sequence[Sequence[str]] = ()
    _remarks: Sequence[str] = ()

    @classmethod
    def of(cls, columns: Mapping[str, Any], cells: Sequence[Sequence[str]], remarks: Sequence[str]) -> Self:
        """Return a table that prints these rows of cells, the headings first, and then these lines."""
        table = cls(columns)
        table._cells, table._remarks = cells, remarks
        return table

    def __repr__(self) -> str:
        return str(explanation(self._cells, *self._remarks))

    def _repr_html_(self) -> str:
        return html_of(explanation(self._cells, *self._remarks))

    def _repr_pretty_(self, printer: Any, _cycle: bool) -> None:  # IPython would print a dict
        printer.text(repr(self))


def _called_from(*packages: str) -> bool:
    """Return whether the calling method was called from one of ``packages``. They offer no hook to detect this."""
    caller = sys._getframe(2).f_globals.get("__name__", "")
    return caller.partition(".")[0] in packages
