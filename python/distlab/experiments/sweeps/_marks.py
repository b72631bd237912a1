"""Assigns the caveats of the figures that a run has read to the columns of its result, and warns their reader."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from ...errors import WarningScope
from ...frames import Columns, Table
from ...measure.caveats import Caveat, Reading, RunResult, is_latency, reported


def marks_of(
    cells: Mapping[str, Any], readings: Sequence[Reading], arguments: Mapping[str, Any]
) -> tuple[tuple[Caveat, ...], dict[str, str]]:
    """Return the caveats of a run, whose ``figures`` are its columns, and the units of columns that are figures.

    A column that is one of the figures has only that figure's caveats. Any other may be derived from all of them.
    """
    columns: dict[tuple[str, str], dict[str, None]] = {}
    units = {}
    of_run = [caveat for reading in readings if not reading.figure for caveat in reading.caveats]
    of_all = [caveat for reading in readings for caveat in reading.caveats]
    for name, value in cells.items() if readings else ():
        caveats = of_all
        if sources := _sources(name, value, readings):
            caveats = [caveat for source in sources for caveat in source.caveats]
            caveats += [caveat for caveat in of_run if caveat.affects(sources[0].figure)]
            if unit := _unit_of(sources[0].figure):
                units[name] = unit
        elif isinstance(value, int | float | str) and (arguments.get(name) == value) is True:
            continue  # it repeats a parameter
        first = {caveat.kind: caveat.text for caveat in reversed(caveats)}
        for kind in dict.fromkeys(caveat.kind for caveat in caveats):
            columns.setdefault((kind, first[kind]), {})[name] = None
    return tuple(Caveat(kind, tuple(names), text) for (kind, text), names in columns.items()), units


def _sources(name: str, value: Any, readings: Sequence[Reading]) -> list[Reading]:
    """Return the readings whose figure is the value of a column."""
    if type(value) not in (int, float):
        return []
    equal = [
        reading
        for reading in readings
        if isinstance(reading.value, int | float | np.number)
        and (reading.value == value or (reading.value != reading.value and value != value))
    ]
    named = [reading for reading in equal if reading.figure == name]
    same = [reading for reading in equal if reading.value is value and type(value) is float]
    # A derived integer, 0.0 or 1.0 easily equals a count or an availability by chance.
    others = [reading for reading in equal if isinstance(reading.value, type(value)) and value not in (0, 1)]
    return named or same or others


def _unit_of(figure: str) -> str:
    is_time = figure == "now" or is_latency(figure)
    return "s" if is_time else "1/s" if figure == "throughput" else ""


class MarkedColumns(RunResult, Columns):
    """Columns that warn about their caveats when they are read, once for each kind."""

    _column_caveats: Mapping[str, Sequence[Caveat]] = {}

    def _mark(self, caveats: Mapping[str, Sequence[Caveat]]) -> None:
        """Set the caveats of each column."""
        if any(caveats.values()):
            self._column_caveats, self._scope = caveats, WarningScope()

    def _raw(self, name: str) -> Any:
        """Return a column without a warning."""
        return super().__getitem__(name)

    def _report(self, *names: str) -> None:
        for name in names:
            reported(None, self._column_caveats.get(name, ()), self._scope, name)

    def __getitem__(self, name: str) -> Any:
        column = self._raw(name)
        self._report(name)
        return column

    def get(self, name: str, default: Any = None, /) -> Any:
        """Return a column, or the default if there is none."""
        return self[name] if name in self else default

    def items(self) -> Any:
        """Return the names and the columns."""
        self._report(*self)
        return super().items()

    def values(self) -> Any:
        """Return the columns."""
        self._report(*self)
        return super().values()


class MarkedTable(MarkedColumns, Table):
    """The table of a sweep whose means have caveats."""
