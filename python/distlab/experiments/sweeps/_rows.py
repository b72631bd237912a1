"""The runs of a sweep of a Python function: what a worker gets, and the rows that it returns."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import BrokenExecutor, ThreadPoolExecutor
from typing import Any, NamedTuple

import numpy as np

from ..._parallel._payload import is_data
from ..._parallel._pool import Batches, Done
from ..._parallel._workers import WorkerDied


class Row(NamedTuple):
    """The result of one run, with the index of its grid point and its seed."""

    point: int
    seed: int
    result: Any
    error: str


class _Shared(NamedTuple):
    """A placeholder for a grid value that is pickled together with the experiment, so that they share classes."""

    key: int


def error_text(error: BaseException) -> str:
    """Return the text of an exception in the column ``error``."""
    return f"{type(error).__name__}: {error}"


def execute(
    experiment: Callable[..., Any],
    points: Sequence[dict[str, Any]],
    runs: Sequence[tuple[int, int]],
    executor: Any,
    deliver: Callable[[list[Row]], object],
) -> None:
    """Execute the runs, given as (point index, seed), and pass their rows to ``deliver`` as they complete.

    After an exception, such as Ctrl+C, the rows that are complete are still delivered, some perhaps a second time.
    """
    values = {id(it): it for point in points for it in point.values()}
    is_local = isinstance(executor, ThreadPoolExecutor)
    shared = {} if is_local else {key: it for key, it in values.items() if not is_data(it)}
    numbers = {key: number for number, key in enumerate(shared)}
    missing = set(range(len(runs)))

    def part(positions: range) -> Any:
        some = runs[positions.start : positions.stop]
        return some, {
            at: {name: _Shared(numbers[id(it)]) if id(it) in numbers else it for name, it in points[at].items()}
            for at in {at for at, _ in some}
        }

    def report(batches: Iterable[Done]) -> None:
        rows: list[Row] = []
        for positions, result in batches:
            missing.difference_update(positions)
            is_lost = isinstance(result, WorkerDied)
            rows += [Row(*runs[positions.start], None, error_text(result))] if is_lost else result
        deliver(rows)

    with Batches(_run_some, (experiment, list(shared.values())), len(runs), part, executor) as batches:
        try:
            for done in batches:
                report(done)
        except BrokenExecutor as error:  # it takes no more tasks, and cannot be replaced
            report(batches.unread())
            deliver([Row(*runs[it], None, error_text(error)) for it in sorted(missing)])
        except BaseException:
            report(batches.unread())
            raise


def _run_some(shared: Any, part: Any, is_overdue: Callable[[], bool]) -> tuple[int, list[Row]]:
    """Execute a batch in a worker. An exception or ``sys.exit()`` is an error row."""
    (experiment, values), (runs, sent) = shared, part
    points = {
        at: {name: values[it.key] if isinstance(it, _Shared) else it for name, it in point.items()}
        for at, point in sent.items()
    }
    rows = []
    for point, seed in runs:
        try:
            rows.append(Row(point, seed, _plain(experiment(**points[point], seed=seed)), ""))
        except KeyboardInterrupt:
            raise
        except BaseException as error:
            rows.append(Row(point, seed, None, error_text(error)))
        if is_overdue():
            break
    return len(rows), rows


def _plain(result: Any) -> Any:
    """Convert a result to a JSON-compatible value or dict of values."""
    return _cell(result._asdict() if callable(getattr(result, "_asdict", None)) else result)  # a named tuple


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
