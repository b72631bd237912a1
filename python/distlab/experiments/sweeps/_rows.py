"""The runs of a sweep: what a worker gets, and the rows that it returns."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple

import numpy as np

from ... import units
from ..._parallel._batches import Work
from ..._parallel._payload import is_data
from ..._parallel._workers import WorkerDied
from ...cluster.workloads.workload import Load
from ...errors._warn import KeptWarnings, Notice, issue
from ...measure.availability import COMMON_DEADLINE_NS
from ...measure.caveats import Caveat, collected
from ._marks import marks_of
from ._results import WITHOUT_FAILURES

Runs = Sequence[tuple[int, int]]


class Row(NamedTuple):
    """The result of one run, with the index of its grid point and its seed."""

    point: int
    seed: int
    result: Any
    error: str
    remark: str = ""  # on a warm-up or a plateau
    caveats: tuple[Caveat, ...] = ()  # their figures are the names of the results that they mark
    units: Mapping[str, str] = {}  # of the results that are themselves a time or a throughput of the run
    deadlines: tuple[float, float] | None = None  # of the availabilities that it has read, as in `Reading.deadline`
    warnings: Sequence[Notice] = ()


def cells_of(result: Any) -> Mapping[str, Any]:
    """Return the values of a run's result by the names of their columns."""
    return result if isinstance(result, Mapping) else {"value": result}


class _Shared(NamedTuple):
    """A placeholder for a grid value that is pickled together with the experiment, so that they share classes."""

    key: int


def error_text(error: BaseException) -> str:
    """Return the text of an exception in the column ``error``."""
    return f"{type(error).__name__}: {error}"


class PythonRows(Work):
    """The runs of a Python function, given as (point index, seed). The result of a batch is a list of rows."""

    def __init__(
        self,
        experiment: Callable[..., Any],
        points: Sequence[dict[str, Any]],
        runs: Runs,
        executor: Any,
        has_seed: bool,
        deadline: float = 0.0,
    ) -> None:
        values = {id(it): it for point in points for it in point.values()}
        is_local = isinstance(executor, ThreadPoolExecutor)
        shared = {} if is_local else {key: it for key, it in values.items() if not is_data(it)}
        super().__init__((experiment, list(shared.values())))
        self._placeholders = {key: _Shared(number) for number, key in enumerate(shared)}
        self._points, self._runs, self._has_seed, self._deadline = points, runs, has_seed, deadline

    def part(self, runs: range) -> Any:
        some = self._runs[runs.start : runs.stop]
        points = {
            at: {name: self._placeholders.get(id(it), it) for name, it in self._points[at].items()}
            for at in {at for at, _ in some}
        }
        return some, points, self._has_seed, self._deadline

    def received(self, runs: range, result: list[Row] | WorkerDied) -> list[Row]:
        return [Row(*self._runs[runs.start], None, error_text(result))] if isinstance(result, WorkerDied) else result

    @staticmethod
    def execute(shared: Any, part: Any, is_overdue: Callable[[], bool]) -> tuple[int, list[Row]]:
        """Execute a batch in a worker. An exception or ``sys.exit()`` is an error row."""
        (experiment, values), (runs, sent, has_seed, deadline) = shared, part
        points = {
            at: {name: values[it.key] if isinstance(it, _Shared) else it for name, it in point.items()}
            for at, point in sent.items()
        }
        rows = []
        for point, seed in runs:
            with KeptWarnings() as kept:
                row = _run(experiment, points[point] | ({"seed": seed} if has_seed else {}), point, seed, deadline)
            rows.append(row._replace(warnings=tuple(dict.fromkeys(kept.notices))) if kept.notices else row)
            if is_overdue():
                break
        return len(rows), rows


class BuiltInColumns(Work):
    """The runs of a built-in experiment at all points. A batch has one point, and gives values and errors."""

    def __init__(self, of_seeds: Callable[..., Any], points: Sequence[dict[str, Any]], seeds: list[int]) -> None:
        self.shared, self._points, self._seeds = of_seeds, points, seeds

    def part(self, runs: range) -> Any:
        point, first = divmod(runs.start, len(self._seeds))
        return self._points[point], self._seeds[first : first + len(runs)]

    @staticmethod
    def execute(of_seeds: Callable[..., Any], part: Any, _is_overdue: object) -> tuple[int, Any]:
        point, seeds = part
        try:
            values, error = np.asarray(of_seeds(seeds, **point)), ""
        except (ValueError, TypeError) as problem:
            values, error = np.full(len(seeds), np.nan), error_text(problem)
        return len(seeds), (values, np.array([error]).repeat(len(seeds)))


class BuiltInRows(BuiltInColumns):
    """The same for the runs that a checkpoint lacks. The result of a batch is a list of rows."""

    def __init__(self, of_seeds: Callable[..., Any], points: Sequence[dict[str, Any]], runs: Runs) -> None:
        self.shared, self._points, self._runs = of_seeds, points, runs

    def part(self, runs: range) -> Any:
        point = self._runs[runs.start][0]
        return self._points[point], [seed for at, seed in self._runs[runs.start : runs.stop] if at == point]

    def received(self, runs: range, result: Any) -> list[Row]:
        cells = zip(self._runs[runs.start : runs.stop], *(column.tolist() for column in result), strict=True)
        return [Row(point, seed, None if error else value, error) for (point, seed), value, error in cells]


def warn_of_rows(rows: Sequence[Row]) -> None:
    """Issue one warning for each kind that some of these runs have kept: that of the first, with their number."""
    by_kind: dict[tuple[type[Warning], str], dict[int, Notice]] = {}
    for number, row in enumerate(rows):
        for notice in row.warnings:
            by_kind.setdefault((notice.category, notice.kind), {}).setdefault(number, notice)
    for by_run in by_kind.values():
        first, *_ = by_run.values()
        issue(first._replace(text=f"{first.text} (in {len(by_run):,} of {len(rows):,} runs)"))


def _run(experiment: Callable[..., Any], arguments: dict[str, Any], point: int, seed: int, deadline: float) -> Row:
    """Make one run, and mark its results with the caveats of the figures that it has read."""
    token = COMMON_DEADLINE_NS.set(round(deadline * units.SECOND))
    try:
        with collected() as readings:
            returned = experiment(**arguments)
            result: Any = returned.summary() if isinstance(returned, Load) else returned
            # This reads the entries of a summary.
            plain = _cell(result._asdict() if callable(getattr(result, "_asdict", None)) else result)
        remark = result._sweep_remark if hasattr(type(result), "_sweep_remark") else ""
        if not remark and "failed" not in cells_of(plain) and any(reading.omits_refusals for reading in readings):
            remark = WITHOUT_FAILURES
        pairs = [reading.deadline for reading in readings if reading.deadline]
        deadlines = (max(own for own, _ in pairs), min(following for _, following in pairs)) if pairs else None
        return Row(point, seed, plain, "", remark, *marks_of(cells_of(plain), readings, arguments), deadlines)
    except KeyboardInterrupt:
        raise
    except BaseException as error:
        return Row(point, seed, None, error_text(error))
    finally:
        COMMON_DEADLINE_NS.reset(token)


def common_deadline(rows: Collection[Row]) -> tuple[float, list[tuple[int, int]]]:
    """Return the longest default deadline of some rows, or 0, and the runs whose availability it would change."""
    deadline = max((row.deadlines[0] for row in rows if row.deadlines), default=0.0)
    return deadline, [(row.point, row.seed) for row in rows if row.deadlines and row.deadlines[1] <= deadline]


def _cell(value: Any) -> Any:
    """Convert a value to the built-in types of JSON. No subclass remains, since other processes may not have it."""
    if isinstance(value, np.generic | np.ndarray):
        value = value.tolist()
    if value is None or type(value) in (bool, int, float, str):
        return value
    if isinstance(value, Mapping):
        return {str.__str__(str(key)): _cell(it) for key, it in value.items()}
    if isinstance(value, list | tuple):
        return [_cell(it) for it in value]
    if isinstance(value, int | float):
        return int(value) if isinstance(value, int) else float(value)
    return str.__str__(value) if isinstance(value, str) else repr(value)
