"""Reads how each request of a log has ended: its HTTP status, and the time that it took in all."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import numpy as np
from numpy.typing import NDArray

from .. import units
from .._core import Cells
from .columns import is_missing, plain_name
from .costs import CostColumn
from .records import Batch, Column, Records
from .times import UNITS, BadCell

__all__ = ["Responses"]

_STATUS_NAMES = ("status", "statuscode", "responsecode", "httpstatus", "responsestatus", "elbstatuscode", "scstatus")

_UNKNOWN = 2

_GIVEN_UP = (408, 499, 504)
"""The statuses of a request for which the client or a proxy has stopped waiting."""


class Responses:
    """Collects the responses of a source. It adds the columns that it needs to the source's ``positions``.

    ``total`` is the position of the column with whole durations, unless that is read for another purpose.
    """

    def __init__(self, records: Records, total: int | None) -> None:
        self._records, self._outcomes = records, list[NDArray[np.uint8]]()
        self._durations = CostColumn() if total is not None and records.is_complete(total) else None
        if total is not None and self._durations is not None:
            records.positions["latency"] = total
        if (status := _status_column(records)) is not None:
            records.positions["status"] = status

    def add(self, batch: Batch) -> None:
        """Add the responses of a batch. Durations that cannot be read are given up, since no replay needs them."""
        if "status" in batch.cells:
            codes = _numbers(batch.cells["status"])
            is_unknown = ~(codes >= 100) | np.isin(codes, _GIVEN_UP)  # HAProxy and Envoy log -1 and 0 for no response
            self._outcomes.append(np.where(is_unknown, _UNKNOWN, (codes >= 500) | (codes == 429)).astype(np.uint8))
        try:
            if self._durations is not None:
                self._durations.add(batch.cells["latency"])
        except BadCell:
            self._durations = None

    def outcomes(self) -> NDArray[np.uint8] | None:
        """Return for each row whether it succeeded (0), failed (1) or has an unknown outcome (2)."""
        return np.concatenate(self._outcomes) if self._outcomes else None

    def seconds(self, unit_of: Callable[[Any, CostColumn, None], str | None]) -> NDArray[np.float64] | None:
        """Return the duration of each row, with the median in place of a missing one; None if they are not known."""
        if self._durations is None:
            return None
        unit = unit_of(self._records.header[self._records.positions["latency"]], self._durations, None)
        seconds = self._durations.seconds(UNITS[unit] if unit else units.SECOND)
        if unit is None or np.isnan(seconds).all() or np.isinf(seconds).any():
            return None
        return np.where(np.isnan(seconds), np.nanmedian(seconds), seconds)


def _status_column(records: Records) -> int | None:
    """Return the position of a column of HTTP statuses."""
    for position in records.unused():
        if plain_name(str(records.header[position]).rpartition(".")[2], "status") in _STATUS_NAMES:
            codes = _numbers([cell for cell in records.sample(position) if not is_missing(cell)])
            if 2 * np.count_nonzero((codes >= 100) & (codes < 600)) > len(codes) and records.is_complete(position):
                return position
    return None


def _numbers(column: Column) -> NDArray[np.float64]:
    """Return the cells as numbers, with nan for others."""
    if isinstance(column, np.ndarray) and column.dtype.kind in "iuf":
        return column.astype(np.float64)
    return (column if isinstance(column, Cells) else Cells(ascii(str(cell))[1:-1] for cell in column)).floats()
