"""Reads numbers with a comma, which may separate thousands or the fraction."""

from __future__ import annotations

import re

import numpy as np

from .._core import Cells
from .records import Column

__all__ = ["Separators"]

_GROUPED = re.compile(r"\s*[1-9]\d{0,2}(,\d{3})+(\.\d+)?\s*")
_DECIMAL_COMMA = re.compile(r"\s*\d+,\d+\s*[a-zµμ]*\s*")
_UNGROUPED = re.compile(r"\s*\d{4}")
_NUMBER = re.compile(r"[\s\d.,-]*[a-zµμ]*\s*")


class Separators:
    """Turns the cells of one column into plain numbers. ``decimal`` is the option of :meth:`RequestTrace.read`."""

    def __init__(self, decimal: str | None) -> None:
        self._decimal, self._example = decimal, ""
        self._rows = self._grouped = 0
        self._is_certain, self._is_uneven = decimal is not None, False

    def removed(self, column: Column) -> Column:
        """Return the cells without separators of thousands, and with decimal points."""
        self._rows += len(column)
        if not _has_numbers_with_commas(column):
            return column
        if self._decimal == ",":
            return [
                cell.replace(",", ".") if isinstance(cell, str) and _DECIMAL_COMMA.fullmatch(cell) else cell
                for cell in column
            ]
        return [self._ungrouped(cell) if isinstance(cell, str) else cell for cell in column]

    def _ungrouped(self, cell: str) -> str:
        self._is_certain = self._is_certain or "." in cell
        if "," not in cell or not _GROUPED.fullmatch(cell):
            self._is_uneven = self._is_uneven or _UNGROUPED.match(cell) is not None
            return cell
        self._is_certain = self._is_certain or cell.count(",") > 1
        self._example, self._grouped = self._example or cell.strip(), self._grouped + 1
        return cell.replace(",", "")

    def doubt(self) -> str | None:
        """Return both readings of a cell such as ``1,250``, unless the other cells tell which one is meant."""
        # If the commas began fractions of three digits, nearly all numbers would have one.
        is_rare = 2 * self._grouped <= self._rows and not self._is_uneven
        if not self._grouped or self._is_certain or is_rare:
            return None
        whole, fraction = self._example.replace(",", ""), self._example.replace(",", ".")
        return f"{self._example!a} may be {whole} or {fraction}; pass decimal='.' or decimal=','"


def _has_numbers_with_commas(column: Column) -> bool:
    """Return whether a cell has a comma. Dates and times of day, whose commas stay, are not searched."""
    if isinstance(column, np.ndarray) and column.dtype.kind not in "OU":
        return False
    if not isinstance(first := column[0], str) or not _NUMBER.fullmatch(first):
        return False
    if isinstance(column, Cells):
        return column.has_comma()
    return any(isinstance(cell, str) and "," in cell for cell in column)
