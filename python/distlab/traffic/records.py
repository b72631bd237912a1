"""The interface of everything that a trace is read from: files in each format, and tables in memory."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from numpy.typing import NDArray

from ..errors import DistlabError
from .text import Text

__all__ = ["MAX_ROWS", "Batch", "Column", "FileRecords", "Records"]

MAX_ROWS = 20_000_000
"""The maximum number of requests in a trace."""

Column = Sequence[Any] | NDArray[Any]


class Batch(NamedTuple):
    """Consecutive rows: the line number or index of each, and the cells of the chosen columns by role."""

    places: Sequence[int]
    cells: dict[str, Column]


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
    cost_unit : str or None
        The unit in which this format writes the chosen cost column.
    cost_error : DistlabError or None
        The reason why the cost column cannot be used, if the format gives one.
    other_costs : sequence of str
        The unnamed columns that look like costs as much as the one that was guessed.
    skipped, first_skipped
        The number of rows so far that are no requests, and the place and text of the first.
    """

    name: str
    header: list[Any]
    positions: dict[str, int]
    is_log = False
    is_http = False
    cost_unit: str | None = None
    cost_error: DistlabError | None = None
    other_costs: Sequence[str] = ()
    skipped = 0
    first_skipped: tuple[int, str] | None = None

    def batches(self) -> Iterator[Batch]:
        """Yield all rows. This can be done once."""
        raise NotImplementedError  # pragma: no cover

    def sample(self, position: int) -> Column:
        """Return the first cells of a column. Call this after the rows were read."""
        raise NotImplementedError  # pragma: no cover

    def where(self, place: int) -> str:
        """Return the name of a row."""
        return f"row {place}"

    def bad_cell(self, role: str, place: int, cell: Any, allowed: str) -> DistlabError:
        """Return the error for a cell."""
        raise NotImplementedError  # pragma: no cover

    def skip(self, place: int, text: str) -> None:
        """Count a row that is no request."""
        self.skipped += 1
        if self.first_skipped is None or place < self.first_skipped[0]:
            self.first_skipped = place, text.strip()


class FileRecords(Records):
    """The rows of a text file."""

    def __init__(self, text: Text) -> None:
        self.text, self.name = text, text.name

    def where(self, place: int) -> str:
        return f"line {place}"

    def bad_cell(self, role: str, place: int, cell: Any, allowed: str) -> DistlabError:
        name = self.header[position := self.positions[role]]
        column = f", field {name}" if self.is_log else f", column {position + 1}" + (f" ({name})" if name else "")
        return self.text.error(place, f"expected {allowed}, got {str(cell)[:80]!r}", column, cell)
