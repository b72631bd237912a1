"""Run an experiment at every point of a parameter grid, with many seeds. The result has one row for each run."""

from __future__ import annotations

import copy
import importlib
import itertools
import math
import os
import reprlib
from collections.abc import Container, Iterable, Mapping, Sequence
from concurrent.futures import BrokenExecutor
from typing import Any

import numpy as np
from numpy.typing import NDArray

from ... import units
from ..._parallel._batches import Done, Work
from ..._parallel._executors import checked
from ..._parallel._runner import HERE, Runner, seed_list
from ..._support._expect import FLAG, INTEGER, LIST, MAPPING, NONE, PATH, TEXT, expect
from ..._support._room import fits
from ..._support._rules import Rules, needs, refused
from ..._support._tables import table
from ...errors import ParameterError, ParameterTypeError
from ...errors.guesses import suggests_options
from ...frames import Columns, Table, alike, wide_array
from ...measure.caveats import NO_STEADY_STATE, Caveat
from ._checkpoint import Checkpoint
from ._grid import Experiment, grid_of, reject_collisions, takes_seed
from ._marks import MarkedColumns
from ._results import ADDRESS, ERROR, NO_VALUE, value_texts
from ._rows import (
    BuiltInColumns,
    BuiltInRows,
    PythonRows,
    Row,
    Runs,
    cells_of,
    common_deadline,
    error_text,
    warn_of_rows,
)
from ._summary import summary_of

__all__ = ["Sweep", "sweep"]

RUN_BYTES = 500
"""A lower estimate of the memory in bytes per grid point, and per row of a Python experiment."""

SUMMARY_ENTRIES = (
    "requests",
    "ok",
    "failed",
    "unknown",
    "unanswered",
    "throughput",
    "availability",
    "mean",
    "p50",
    "p99",
)

MAX_NAMED_POINTS = 3

MAX_QUOTES, MAX_QUOTED = 3, 300
"""The most types of exception that a remark quotes, and the most characters of each."""


class Sweep(MarkedColumns):
    """The result of :func:`sweep`: a dict of columns, which pandas and polars accept as a data frame.

    Every column has one value per run. The columns are the parameters, ``seed``, the results, and ``error``, which
    holds the exception of a failed run and is empty otherwise. Missing numbers are nan, and a boolean column with
    missing values has 1 and 0 for True and False. A name that another column has gets an underscore: ``seed_``.

    The mean of a data frame skips nan, and so hides runs that collapsed. :meth:`summary` and :meth:`plot` count them.

    If some results have :attr:`caveats`, a last column ``caveats`` names those of each run, and reading such a result
    warns once.

    Attributes
    ----------
    grid : dict of str to list
        The values of each parameter.
    results : list of str
        The names of the result columns: the keys of the dicts that the experiment returned, or ``value``.

    Examples
    --------
    >>> import distlab as dl, pandas as pd
    >>> found = dl.sweep(dl.election_times, {"nodes": [3, 5]}, seeds=100)
    >>> list(found), found["value"].dtype.name, pd.DataFrame(found).groupby("nodes").size().to_dict()
    (['nodes', 'seed', 'value', 'error'], 'float64', {3: 100, 5: 100})
    """

    _tables = ()
    _unit: str | None = None  # of the results, if the experiment is built in
    _caveats: Sequence[str] = ()  # the `remark` of each row, if any has one
    _marks: Mapping[str, Mapping[str, Mapping[int, str]]] = {}  # the texts of caveats by result, kind and run
    _units: Mapping[str, str] = {}  # of the results that are a time or a throughput of every run
    _deadline: float | None = None  # the default one of the availabilities that the runs have read, in seconds
    _derived_from_bounds: Container[str] = ()  # the results that rest on a lower bound, but need not be one

    def __init__(
        self, grid: Mapping[str, Sequence[Any]], points: Sequence[Mapping[str, Any]], rows: Sequence[Row]
    ) -> None:
        self.grid = {name: list(values) for name, values in grid.items()}
        found = [cells_of(row.result) for row in rows]
        names = dict.fromkeys(name for row, it in zip(rows, found, strict=True) if not row.error for name in it)
        super().__init__()
        for name in self.grid:
            self[self._free_name(name, self.grid)] = _column(
                _labelled(self.grid[name], [points[row.point][name] for row in rows])
            )
        self["seed"] = np.array([row.seed for row in rows], np.uint64)
        self.results = []
        for name in list(names) or ["value"]:
            own = self._free_name(name, names)
            self[own] = _column(_with_gaps([it.get(name) for it in found]))
            self.results.append(own)
        self["error"] = np.array([row.error for row in rows], dtype=np.str_)
        if any(row.remark for row in rows):
            self._caveats = [row.remark for row in rows]
        deadline, others = common_deadline(rows)
        if deadline and not others:
            self._deadline = deadline
        self._take_caveats(rows, dict(zip(names, self.results, strict=False)))

    def _take_caveats(self, rows: Sequence[Row], columns: Mapping[str, str]) -> None:
        """Record the units and the caveats of the rows. ``columns`` has the column of each of their results."""
        for name, column in columns.items():
            if len(own := {row.units.get(name, "") for row in rows if not row.error}) == 1 and all(own):
                self._units = {**self._units, column: own.pop()}
        marks: dict[str, dict[str, dict[int, str]]] = {}
        derived, texts = set(), []
        for run, row in enumerate(rows):
            kinds: dict[str, list[str]] = {}
            for caveat, name in ((own, name) for own in row.caveats for name in own.figures if name in columns):
                marks.setdefault(columns[name], {}).setdefault(caveat.kind, {})[run] = caveat.text
                kinds.setdefault(caveat.kind, []).append(columns[name])
                if caveat.is_bound and name not in row.units:
                    derived.add(columns[name])
            is_named = len(columns) > 1
            texts.append("; ".join(kind + f" ({', '.join(names)})" * is_named for kind, names in kinds.items()))
        if marks:
            self._marks, self._derived_from_bounds = marks, sorted(derived)
            self[self._free_name("caveats", ())] = np.array(texts, np.str_)
            self._mark({name: self._caveats_of(name) for name in marks})

    def _free_name(self, name: str, others: Container[str]) -> str:
        """Return an unused column name: ``name``, or if it is taken, a variant with underscores not in ``others``."""
        own = name
        while own in self or own == "error" or (own != name and own in others):
            own += "_"
        return own

    def _with_unit_of(self, of_seeds: object) -> Sweep:
        self._unit = getattr(of_seeds, "unit", None)
        return self

    @property
    def _has_summaries(self) -> bool:
        """Whether the results include the entries of a ``LoadSummary``."""
        return all(name in self.results and self._raw(name).dtype.kind in "iuf" for name in SUMMARY_ENTRIES)

    def _losses(self, name: str) -> NDArray[np.object_]:
        """Return the reason why each run has no value of a result; empty if it has one."""
        reasons = np.full(self.runs, "", object)
        if self._raw(name).dtype.kind == "f":
            reasons[is_missing := ~np.isfinite(self._raw(name))] = NO_VALUE
            reasons[is_missing & self._marked(NO_STEADY_STATE, name)] = NO_STEADY_STATE
        if self._has_summaries and name in SUMMARY_ENTRIES:  # the counts of such a run are 0, and not nan
            reasons[(self._raw("requests") == 0) & np.isnan(self._raw("throughput"))] = NO_STEADY_STATE
        reasons[self["error"] != ""] = ERROR
        return reasons

    def _marked(self, kind: str, *names: str) -> NDArray[np.bool_]:
        """Return the runs in which one of these results has a kind of caveat."""
        is_marked = np.zeros(self.runs, np.bool_)
        is_marked[list(self._texts(kind, names))] = True
        return is_marked

    def _texts(self, kind: str, names: Sequence[str]) -> dict[int, str]:
        return {run: text for name in names for run, text in self._marks.get(name, {}).get(kind, {}).items()}

    def _unsteady(self, name: str) -> NDArray[np.bool_]:
        """Return the runs whose result has no steady state. That holds for all entries of a summary or for none."""
        names = SUMMARY_ENTRIES if self._has_summaries and name in SUMMARY_ENTRIES else (name,)
        return self._marked(NO_STEADY_STATE, *names)

    def _where(self, is_chosen: NDArray[np.bool_]) -> str:
        """Name the grid points of some runs, as in " at rate=150 and rate=180"; empty if they are at all points."""
        sizes = [len(values) for values in self.grid.values()]
        points = np.unique(np.flatnonzero(is_chosen) // max(self.runs // math.prod(sizes), 1))
        if len(points) >= math.prod(sizes):
            return ""
        if len(points) > MAX_NAMED_POINTS:
            return f" at {len(points):,} points"
        return " at " + " and ".join(
            ", ".join(
                f"{name}={reprlib.repr(_labelled(values, [values[index]])[0])}"
                for (name, values), index in zip(self.grid.items(), np.unravel_index(point, sizes), strict=True)
                if len(values) > 1
            )
            for point in points
        )

    def _share(self, is_chosen: NDArray[np.bool_]) -> str:
        return f"{is_chosen.sum():,} of {self.runs:,} runs"

    def _sentence(self, kind: str, names: Sequence[str]) -> str:
        """Return the text of the first caveat of a kind that marks these results, after a full stop; empty if none."""
        if not (texts := self._texts(kind, names)):
            return ""
        which = "the first" if len(set(texts.values())) > 1 else "each" if len(texts) > 1 else "that run"
        return f". In {which}, {texts[min(texts)]}"

    def _caveats_of(self, *names: str) -> list[Caveat]:
        """Return one caveat for each kind that marks some of these results."""
        found = []
        for kind in dict.fromkeys(kind for name in names for kind in self._marks.get(name, ())):
            own, runs = tuple(name for name in names if kind in self._marks.get(name, ())), self._marked(kind, *names)
            text = f"{', '.join(map(repr, own))} in {self._share(runs)}{self._where(runs)}{self._sentence(kind, own)}"
            found.append(Caveat(kind, own, text))
        return found

    @property
    def caveats(self) -> list[Caveat]:
        """The reasons to doubt its results, one of each kind. Their ``figures`` are the names of the columns."""
        return self._caveats_of(*self.results)

    def _remarks_on(self, *names: str, is_brief: bool = False) -> dict[str, str]:
        """Describe the runs that raised an exception, lack one of these results, or have a caveat, by that reason."""
        names = tuple(name for name in names if name in self)
        losses = [self._losses(name) for name in names]
        chosen = {reason: np.any([own == reason for own in losses], axis=0) for reason in (NO_STEADY_STATE, NO_VALUE)}
        chosen[NO_STEADY_STATE] |= np.any([self._unsteady(name) for name in names], axis=0)
        for remark in filter(None, dict.fromkeys(self._caveats)):
            chosen[remark] = np.equal(self._caveats, remark)
        for caveat in self._caveats_of(*names):
            chosen[caveat.kind] = chosen.get(caveat.kind, False) | self._marked(caveat.kind, *names)
        remarks = {
            reason: f"{self._share(runs)}: {reason}{self._where(runs)}"
            + ("" if is_brief else self._sentence(reason, names))
            for reason, runs in chosen.items()
            if runs.any()
        }
        return {remark: remark for remark in self._exceptions()} | remarks

    def _exceptions(self) -> list[str]:
        """Quote the first exception of each type, with the runs that raised that type."""
        if not ((errors := self["error"]) != "").any():
            return []
        types, quotes = np.char.partition(errors, ":")[:, 0], []
        for own in list(filter(None, dict.fromkeys(types.tolist())))[:MAX_QUOTES]:
            runs = types == own
            verb = "raised" if len(set(errors[runs])) == 1 else "raised, for example,"
            text = " ".join(errors[runs][0].split())
            text = text if len(text) <= MAX_QUOTED else f"{text[:MAX_QUOTED]}..."
            quotes.append(f"{self._share(runs)}{self._where(runs)} {verb} {text}")
        return quotes

    def __missing__(self, name: str) -> Any:
        quotes = self._exceptions() if "error" in self else []
        raise KeyError(f"{name}: no run has returned it, and {'; '.join(quotes)}" if quotes else name)

    def copy(self) -> Sweep:
        """Return a shallow copy."""
        return copy.copy(self)

    @classmethod
    def _of_batches(
        cls, grid: Mapping[str, Sequence[Any]], seeds: Sequence[int], points: Sequence[Mapping[str, Any]], batches: Any
    ) -> Sweep:
        """Build a sweep from the result arrays of a built-in experiment, without creating an object per run."""
        found = cls(grid, (), ())
        found.update({name: _column([point[name] for point in points]).repeat(len(seeds)) for name in found.grid})
        values, errors = zip(*batches, strict=True)
        found["seed"] = np.tile(np.array(seeds, np.uint64), len(points))
        found["value"] = np.concatenate(values)
        found["error"] = np.concatenate(errors)
        return found

    @property
    def columns(self) -> Columns:
        """The sweep itself, which is a dict of columns."""
        return self

    @property
    def runs(self) -> int:
        """The number of runs."""
        return len(self["seed"])

    @property
    def errors(self) -> list[str]:
        """The error messages of runs that failed."""
        return [str(it) for it in self["error"] if it]

    def frame(self, library: str = "pandas") -> Any:
        """Return the columns as a data frame of ``"pandas"`` or ``"polars"``."""
        return importlib.import_module(units.choice(library, "library", ("pandas", "polars"))).DataFrame(self)

    def summary(
        self,
        result: str | None = None,
        *,
        statistic: str = "mean",
        against: Any = None,
        target: float | str | None = None,
        unit: str | None = None,
    ) -> Table:
        """Return a table with the mean or a quantile of a result at each grid point, and its 95 % confidence interval.

        As in :meth:`plot`, a point has no mean if one of its runs has no value, and no interval if one rests on a lower
        bound. The table quotes the exceptions and the caveats of the runs.

        Parameters
        ----------
        result : str, optional
            The name of the result; by default the first, or ``p99`` of summaries.
        statistic : str
            ``"mean"``, or a quantile over the runs of a point: ``"median"``, or a percentile such as ``"p99.9"``, which
            needs 1,000 seeds. Its interval lies between two runs, and has no end if too few are beyond it.
        against : value of a parameter, or mapping of parameters to values, optional
            The baseline. Each point is compared, seed by seed, with the one that has this value and is otherwise equal.
        target : float or duration, optional
            A value of the result, such as ``"100ms"``, with which each interval is compared.
        unit : str, optional
            The unit of the result, as for :func:`distlab.plot.sweep`.

        Returns
        -------
        dict of str to numpy array
            The parameters, the statistic, ``low``, ``high``, and the numbers of ``runs`` and of ``collapsed`` ones. A
            baseline adds ``difference``, ``difference_low``, ``difference_high`` and ``comparison`` (``"lower"``,
            ``"higher"`` or ``"unclear"``). A target adds ``target`` (``"below"``, ``"above"`` or ``"unclear"``). Both
            say ``"collapsed"`` if a run has; that includes one that raised or has no value. ``caveats`` is there if a
            point has any. It prints as a table, and pandas and polars accept it.

        Examples
        --------
        >>> import distlab as dl
        >>> found = dl.sweep(dl.election_times, {"timeout": [("50ms", "100ms"), ("150ms", "300ms")]}, seeds=50)
        >>> found.summary(target="120ms")["target"].tolist()
        ['below', 'above']
        >>> bool((found.summary(statistic="p90")["p90"] > found.summary()["mean"]).all())
        True
        """
        expect(TEXT, NONE, result=result, unit=unit)
        return summary_of(self, result, against, target, unit, statistic)

    def plot(
        self, x: str | None = None, y: str | None = None, by: str | None = None, ax: Any = None, **options: Any
    ) -> Any:
        """Plot means over seeds with confidence intervals, or a heat map if ``x`` and ``y`` are both parameters.

        If only one parameter varies, it is the default of ``x``. ``kind="cdf"`` plots the distribution over the seeds.
        See :func:`distlab.plot.sweep`.
        """
        from ... import plot

        return plot.sweep(self, x, y, by, ax, **options)

    def __repr__(self) -> str:
        varied = ", ".join(f"{len(values)} {name}" for name, values in self.grid.items())
        failed = f", {len(self.errors)} failed" if self.errors else ""
        separator = "\n " if self._marks else "; "  # the remark of a caveat is a whole sentence
        remarks = "".join(separator + remark for remark in self._remarks_on(*self.results).values())
        return f"<Sweep of {self.runs:,} runs ({varied or 'one point'}): {', '.join(self.results)}{failed}{remarks}>"

    def _repr_html_(self) -> str:
        shown = range(min(self.runs, 20))
        return table(list(self), [[str(self._raw(name)[row]) for name in self] for row in shown], repr(self))


@suggests_options
@Rules(adopt=refused(needs("keep")))
def sweep(
    experiment: Experiment,
    grid: Mapping[str, Iterable[Any]] | None = None,
    seeds: Iterable[int] | int = 1,
    *,
    executor: Any = None,
    keep: str | os.PathLike[str] | None = None,
    adopt: bool = False,
    progress: bool = False,
    **parameters: Iterable[Any],
) -> Sweep:
    """Run an experiment for every combination of parameters and every seed. Each run is a row of the result.

    Parameters
    ----------
    experiment : callable
        Called with the parameters and ``seed`` as keyword arguments; returns a number, text, or a dict of these. A
        :class:`Load`, a capacity, and the result of ``Mmu.replay`` or ``paging.simulate`` give their figures. If it
        raises an exception, the row has an ``error``. A function without ``seed`` runs once at each point. Built-in
        experiments (:func:`distlab.election_times`) run in native threads on all cores.
    grid : mapping of str to sequence
        The values of each parameter; every combination is run.
    seeds : iterable of int, or int
        The seeds of the runs for each combination; a number ``n`` means the seeds from 0 to ``n - 1``.
    executor : concurrent.futures.Executor, optional
        Runs the experiment: an executor of ``concurrent.futures``, loky or submitit, a client of Dask or ipyparallel,
        or any object whose ``submit`` returns an object with ``result()``. By default a pool of processes on all
        cores, or threads if the function cannot be sent to another process (such as one defined in a notebook, if
        cloudpickle is not installed). A run that ends its worker process is a row with an ``error``. On ipyparallel it
        costs two engines, since it is tried twice.
    keep : path, optional
        A checkpoint file, to which every row is written as soon as it is ready. If the sweep is interrupted, call it
        again with the same file to resume: only new and failed runs are executed.
    adopt : bool
        Whether to keep the rows of ``keep`` although the experiment's code, name or captured values have changed. Use
        it once, after an edit that changes no result. The file records that, so later calls need no option.
    progress : bool
        Whether to show a progress bar (needs ``tqdm``).
    **parameters : sequence
        The grid as keywords: ``sweep(f, n=[3, 5])``. A parameter with the name of an option above needs ``grid``.

    Returns
    -------
    Sweep
        A dict of columns. Rows are in the order of the grid, then of the seeds.

    Raises
    ------
    ParameterError
        If ``keep`` is the file of another experiment, or the experiment's code or captured values have changed, and
        ``adopt`` is not set; or if the executor's workers cannot load the experiment, or have another version of
        distlab. If that shows only after some runs have finished, it is the error of the remaining rows.
    ParameterTypeError
        If the experiment does not take the parameters, or has no ``seed`` although there are several seeds.

    Notes
    -----
    A figure with a :class:`Caveat` does not warn inside a run, but marks its results. A result that is such a figure
    has only its caveats. Any other result may be derived, so it has those of all figures that the run has read. Other
    warnings of distlab are issued in the calling process, after the last run: one of each kind, with the text of the
    first run and the number of runs that had it. If a filter makes it an error, ``keep`` still has all rows.

    Availabilities without a stated deadline all have the longest of their defaults. A run whose availability that
    changes is executed a second time, which ``summary(deadline=)`` avoids.

    Each line of a checkpoint is standard JSON: NaN and infinities are written as ``null`` and listed under
    ``nonfinite``. Rows are synced after each batch, which takes one run or about 0.1 s (1 s on Dask, and up to a tenth
    of a job's time limit on submitit), and an incomplete last line is discarded. Several sweeps of one experiment may
    share a file. One from another version of distlab is continued with a warning, because the same seed may give
    another run there.

    A row belongs to the content of its parameters, such as the elements of an array or the code of a function. It is
    run again if that content changes or cannot be read, as for a generator.

    A function that is sent by value takes along copies of its globals, except to a ``ProcessPoolExecutor`` with an
    ``initializer``. The runs that were lost with a dead worker are repeated, in a new pool if necessary. If the
    executor ends for good, as when a Dask cluster is lost, a pool is shut down or tasks are cancelled, the finished
    rows are returned, and the others have the error ``BrokenExecutor``. Dask workers may join at any time. A forked
    process cannot use objects that another thread was using at the fork, or an open iterator over a trace file.

    Examples
    --------
    >>> import distlab as dl
    >>> found = dl.sweep(dl.election_times, {"timeout": [("50ms", "100ms"), ("150ms", "300ms")]}, seeds=200)
    >>> found
    <Sweep of 400 runs (2 timeout): value>
    >>> fast, slow = found["value"].reshape(2, 200).mean(axis=1)
    >>> bool(fast < slow)
    True
    """
    reject_collisions(experiment, grid=grid, executor=executor, keep=keep, adopt=adopt, progress=progress)
    expect(MAPPING, NONE, grid=grid)
    expect(LIST, INTEGER, seeds=seeds)
    expect(PATH, NONE, keep=keep)
    expect(FLAG, adopt=adopt, progress=progress)
    if not callable(experiment):
        raise ParameterTypeError("experiment", experiment, "a callable")
    varied, chosen = grid_of(experiment, grid or {}, parameters), seed_list(seeds)
    combinations = math.prod(len(values) for values in varied.values())
    batch = getattr(experiment, "of_seeds", None)
    if batch is not None and executor is not None:
        raise ParameterError("executor", executor, "None for a built-in experiment, which runs on all cores by itself")
    native, executor = batch if keep is None else None, checked(executor)
    total = combinations * len(chosen)
    fits(RUN_BYTES * combinations + (RUN_BYTES if native is None else 64) * total, "grid points * seeds", total)
    points = [dict(zip(varied, it, strict=True)) for it in itertools.product(*varied.values())]
    has_seed = takes_seed(experiment, points[0], chosen)
    if native is not None:
        with Runner(range(total), progress=progress) as runner:
            found = [done.result for done in runner.in_order(BuiltInColumns(native, points, chosen), HERE)]
        runner.raise_if_interrupted()
        return Sweep._of_batches(varied, chosen, points, found)._with_unit_of(batch)
    runs = [(point, seed) for point in range(len(points)) for seed in chosen]
    with Checkpoint(keep, experiment, points, adopt=adopt) as kept:
        rows = {run: kept.rows[run] for run in runs if run in kept.rows}
        left = [run for run in runs if run not in rows]
        if batch is not None:
            _execute(BuiltInRows(batch, points, left), HERE, left, rows, kept, progress)
        else:
            _execute(PythonRows(experiment, points, left, executor, has_seed), executor, left, rows, kept, progress)
            deadline, again = common_deadline(rows.values())
            if again:  # one comparison has one deadline
                rows = {run: rows[run] for run in rows.keys() - set(again)}
                work = PythonRows(experiment, points, again, executor, has_seed, deadline)
                _execute(work, executor, again, rows, kept, progress)
        warn_of_rows([rows[run] for run in left])
    return Sweep(varied, points, [rows[run] for run in runs])._with_unit_of(batch)


def _execute(
    work: Work, executor: Any, runs: Runs, rows: dict[tuple[int, int], Row], kept: Checkpoint, progress: bool
) -> None:
    """Execute some runs, and add their rows to ``rows`` and to the checkpoint."""

    def record(some: Iterable[Row]) -> None:
        fresh = [row for row in some if (row.point, row.seed) not in rows]
        kept.write(fresh)
        rows.update(((row.point, row.seed), row) for row in fresh)

    def deliver(batches: list[Done]) -> None:
        record(row for done in batches for row in done.result)

    with Runner(range(len(runs)), progress=progress, resumed=len(rows)) as runner:
        try:
            runner.as_completed(work, executor, deliver)
        except BrokenExecutor as error:  # it takes no more tasks, and cannot be replaced
            text = error_text(error)
            record(Row(*run, None, text) for run in runs)
    try:
        runner.raise_if_interrupted()
    except BaseException:
        warn_of_rows([rows[run] for run in runs if run in rows])
        raise


def _labelled(values: list[Any], cells: list[Any]) -> list[Any]:
    """Replace those of a parameter's values by their labels that would be printed with a memory address."""
    if not (unnamed := {id(value) for value in values if not isinstance(value, str) and ADDRESS.search(str(value))}):
        return cells
    labels = {id(value): text for value, text in zip(values, value_texts(values), strict=True) if id(value) in unnamed}
    return [labels.get(id(cell), cell) for cell in cells]


def _with_gaps(results: list[Any]) -> list[Any]:
    """Convert booleans to 1.0 and 0.0 if some results are missing, since only floats have a nan."""
    known = [it is not None and it == it for it in results]
    if all(known) or {type(it) for it, is_known in zip(results, known, strict=True) if is_known} != {bool}:
        return results
    return [float(it) if is_known else None for it, is_known in zip(results, known, strict=True)]


def _column(values: list[Any]) -> Any:
    """Convert values to a numpy column of numbers (with nan for missing ones), of booleans, or else of text."""
    cells = alike([list(it) if isinstance(it, tuple) else it for it in values])
    kinds = {type(it) for it in cells}
    if kinds <= {int, float, type(None)} and kinds & {int, float}:
        return wide_array([np.nan if it is None else it for it in cells])
    if kinds == {bool}:
        return np.array(cells)
    return np.array(["" if it is None else str(it) for it in cells], dtype=np.str_)
