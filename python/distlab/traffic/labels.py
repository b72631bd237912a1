"""Encodes the columns of text of a trace, and translates recorded names to kinds of operations."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from numbers import Integral, Real
from typing import Any

import numpy as np
from numpy.typing import NDArray

from .. import units
from .._core import Cells, LabelEncoder
from ..errors import ParameterTypeError
from .columns import is_missing
from .records import Column
from .times import BadCell

__all__ = ["KINDS", "LabelColumn", "Labels", "folded", "indices", "kind_names", "renamed", "values"]

KINDS: Mapping[str, str] = {
    kind: kind
    for kind in (
        *("read", "update", "insert", "scan", "read_modify_write", "transfer", "append", "add", "count"),
        *("acquire", "release", "holder", "enqueue", "dequeue", "peek", "command"),
    )
}
"""All kinds of operations, by their names in the simulator."""

SYNONYMS = dict.fromkeys(("get", "gets", "r"), "read")
SYNONYMS |= dict.fromkeys(("write", "set", "replace", "w"), "update")
SYNONYMS |= dict.fromkeys(("rmw", "readmodifywrite", "swap"), "read_modify_write")

SAFE_METHODS = ("GET", "HEAD", "OPTIONS", "TRACE", "PROPFIND", "REPORT", "SEARCH", "QUERY", "PRI")
"""The HTTP methods that only read (RFC 9110, section 9.2.1, and the registry of methods)."""

UNSAFE_METHODS = (
    *("PUT", "POST", "PATCH", "DELETE", "CONNECT", "PURGE"),
    *("PROPPATCH", "MKCOL", "COPY", "MOVE", "LOCK", "UNLOCK"),
)
"""The other HTTP methods, which update."""

SYNONYMS |= dict.fromkeys(map(str.lower, SAFE_METHODS), "read")
SYNONYMS |= dict.fromkeys(map(str.lower, UNSAFE_METHODS), "update")

_ALLOWED = "text or an integer"

Labels = tuple[tuple[str, ...], bytes]
"""A column of text: its distinct values in the order of their first use, and a 32-bit index for each row."""


class LabelColumn:
    """Collects a column of text. It keeps each distinct value once, and four bytes for each row.

    ``strip`` removes spaces around values. With ``optional``, a missing value becomes ``"-"`` instead of an error.
    """

    def __init__(self, *, strip: bool, optional: bool) -> None:
        self._strip, self._optional = strip, optional
        self._encoder = LabelEncoder()

    def add(self, column: Column) -> None:
        """Append rows, or raise ``BadCell``."""
        cells = column if isinstance(column, Cells) and not column.has_floats() else self._as_text(column)
        if (row := self._encoder.extend(cells, self._strip, "-" if self._optional else None)) is not None:
            raise BadCell(row, _ALLOWED)

    def finish(self, order: NDArray[np.intp]) -> Labels:
        """Return the labels with the rows in the given order."""
        return self._encoder.reordered(order.astype(np.int64, copy=False))

    def _as_text(self, column: Column) -> Cells:
        cells = column.tolist() if isinstance(column, np.ndarray) else list(column)
        try:
            distinct = list(dict.fromkeys(cells))
        except TypeError:  # not hashable
            distinct = cells
        texts = {}
        for cell in distinct:
            if (text := self._text(cell)) is None:
                raise BadCell(next(row for row, it in enumerate(cells) if it is cell), _ALLOWED)
            texts[cell] = text
        return Cells(map(texts.__getitem__, cells))

    def _text(self, cell: Any) -> str | None:
        """Return a cell as text, or None if it is invalid."""
        if isinstance(cell, str):
            text = cell.strip() if self._strip else str(cell)
            if not text.isascii() and text.encode(errors="replace").decode() != text:  # lone surrogates
                return text.encode(errors="backslashreplace").decode() if self._optional else None
            return text or ("-" if self._optional else None)
        if isinstance(cell, Real) and not isinstance(cell, bool) and (isinstance(cell, Integral) or cell % 1 == 0):
            return str(int(cell))  # type: ignore[call-overload]
        if self._optional and (is_missing(cell) or isinstance(cell, float)):
            return "-" if is_missing(cell) else str(cell)
        return None


def renamed(labels: Labels, names: Iterable[str]) -> Labels:
    """Return labels with a new name for each distinct value. Those with the same new name are merged."""
    distinct: dict[str, int] = {}
    merged = np.array([distinct.setdefault(name, len(distinct)) for name in names], "<u4")
    return tuple(distinct), merged[indices(labels)].tobytes()


def indices(labels: Labels | None) -> NDArray[np.uint32]:
    """Return the index of each row's value."""
    return np.frombuffer(b"" if labels is None else labels[1], "<u4")


def values(labels: Labels | None) -> list[str] | None:
    """Return the value of each row."""
    return None if labels is None else list(map(labels[0].__getitem__, indices(labels).tolist()))


def kind_names(rename: Mapping[str, str] | None) -> dict[str, str]:
    """Return the kind that each recorded name stands for, by its name in lower case."""
    names = {**KINDS, **SYNONYMS}
    if not isinstance(rename, Mapping | None):
        raise ParameterTypeError("rename", rename, 'a dict of kinds by recorded name, such as {"lookup": "read"}')
    for name, kind in (rename or {}).items():
        known = units.choice(
            SYNONYMS.get(folded(kind), kind) if isinstance(kind, str) else kind, f"rename[{name!r}]", (*KINDS,)
        )
        names[folded(str(name))] = known
    return names


def folded(name: str) -> str:
    """Return the form in which the names of kinds are compared."""
    return name.strip().casefold().replace("-", "_").replace(" ", "_")
