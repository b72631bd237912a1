"""The interface of everything that a trace is read from: files in each format, and tables in memory."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import compress
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from .._core import Cells
from ..errors import DistlabError

__all__ = ["MAX_ROWS", "Batch", "Column", "Records", "as_cells"]

MAX_ROWS = 20_000_000
"""The maximum number of requests in a trace."""

_PARTS: dict[str, tuple[str, ...]] = {role: (f"{role}s",) for role in ("key", "kind", "client", "cost")}
_PARTS |= {"status": ("outcomes",), "latency": ("latencies",), "duration": ("times", "latencies")}
"""The parts of a trace that depend on the column with each role. Other roles decide the times."""

Column = Sequence[Any] | NDArray[Any] | Cells


class Batch(NamedTuple):
    """Consecutive rows: the line number or index of each, and the cells of the chosen columns by role."""

    places: Column
    cells: dict[str, Column]

    def filtered(self, keep: NDArray[np.bool_]) -> Batch:
        """Return the rows for which ``keep`` is true."""
        if keep.all():
            return self
        return Batch(
            np.asarray(self.places)[keep], {role: _filtered(cells, keep) for role, cells in self.cells.items()}
        )


def _filtered(column: Column, keep: NDArray[np.bool_]) -> Column:
    if isinstance(column, Cells):
        return column.filtered(keep)
    return column[keep] if isinstance(column, np.ndarray) else list(compress(column, keep))


def as_cells(column: Column) -> Cells:
    """Return a column as text."""
    if isinstance(column, Cells):
        return column
    return Cells(str(cell).encode(errors="backslashreplace").decode() for cell in column)


class Records:
    """Rows with named columns, of which some are chosen for the roles time, date, key, kind, client and cost.

    Attributes
    ----------
    name : str
        The name of the source, for messages.
    header : list
        The names of all columns.
    positions : dict of str to int
        The position of the column for each role.
    is_log : bool
        Whether a server wrote the rows, so that some may lack fields or be no requests.
    is_http : bool
        Whether all kinds are HTTP methods.
    format : str
        The name of the format.
    units : mapping of str to str
        The units in which this format writes its durations, by column.
    date_format : str or None
        The ``strftime`` format of the times, if it is configured.
    logged_at : {"start", "end", None}
        The moment of a request at which this format reads the clock, if that is known.
    is_server_guessed : bool
        Whether only the form of the durations tells ``logged_at``.
    durations : sequence of int
        The columns that add up to the duration of a request, if their names do not tell that.
    cost_error : DistlabError or None
        The reason why the cost column cannot be used, if the format gives one.
    other_costs : sequence of str
        The unnamed columns that look like costs as much as the one that was guessed.
    doubts : mapping of str to str
        For each part of the trace that has two readings, the message with which its use is refused.
    swallowed : str or None
        A description of the rows that seem to contain further rows.
    no_requests : str
        The reason why a source without requests has none, if no row was skipped.
    skipped, first_skipped
        The number of rows so far that are no requests, and the place and text of the first.
    skipped_requests : int
        The number of those that may be requests in another form.
    merged : int
        The number of rows that are part of another row's request.
    known_columns : int or None
        The number of columns that the first rows have, if later rows may add more.
    awaited : str or None
        The name of a column that the user has chosen, but that the first rows lack.
    on_new_column : callable
        Receives the position of each column that is added while the rows are read. It may extend ``positions``.
    """

    name: str
    header: list[Any]
    positions: dict[str, int]
    is_file = False
    is_log = False
    is_http = False
    format = "table"
    units: Mapping[str, str] = {}
    date_format: str | None = None
    logged_at: str | None = None
    is_postgres = False
    is_server_guessed = False
    durations: Sequence[int] = ()
    cost_error: DistlabError | None = None
    other_costs: Sequence[str] = ()
    doubts: Mapping[str, str] = {}
    swallowed: str | None = None
    no_requests = "it has only other rows"
    skipped = skipped_requests = merged = 0
    known_columns: int | None = None
    awaited: str | None = None
    on_new_column: Callable[[int], None]
    first_skipped: tuple[int, str] | None = None

    def batches(self) -> Iterator[Batch]:
        """Yield all rows. This can be done once."""
        raise NotImplementedError  # pragma: no cover

    def sample(self, position: int) -> Column:
        """Return the first cells of a column."""
        raise NotImplementedError  # pragma: no cover

    def is_complete(self, position: int) -> bool:
        """Return whether a column has a cell for each row."""
        return True

    def is_blank(self, position: int) -> bool:
        """Return whether a field of a log has no value in the first lines. A server may never fill it in."""
        return self.is_log and all(cell in (None, "", "-") for cell in self.sample(position))

    def unused(self) -> list[int]:
        """Return the positions of the columns that have no role."""
        return sorted(set(range(len(self.header))) - set(self.positions.values()))

    def label(self, position: int) -> str:
        """Return the name of a column in quotes, or its position if it has none."""
        return ascii(self.header[position] or position)

    def where(self, place: int) -> str:
        """Return the name of a row."""
        return f"row {place}"

    def bad_cell(self, role: str, place: int, cell: Any, allowed: str) -> DistlabError:
        """Return the error for a cell."""
        raise NotImplementedError  # pragma: no cover

    def doubt(self, part: str, problem: str) -> None:
        """Refuse any use of the times, keys, kinds, clients, costs, latencies or outcomes. The first reason stays."""
        self.doubts = {part: f"{self.name}: {problem}", **self.doubts}

    def doubt_column(self, role: str, problem: str) -> None:
        """Refuse the use of all that depends on the column with this role."""
        for part in _PARTS.get(role.rstrip("0123456789"), ("times",)):
            self.doubt(part, problem)

    def skip(self, place: int, text: str, count: int = 1, requests: int = 0) -> None:
        """Count rows that are not read, given the first of them, and how many of them may be requests."""
        self.skipped_requests += requests
        self.skipped += count
        if self.first_skipped is None or place < self.first_skipped[0]:
            self.first_skipped = place, text.strip()
