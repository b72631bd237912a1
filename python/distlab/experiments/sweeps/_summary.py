"""The table of a sweep: means with their intervals, differences from a baseline, and verdicts on a target."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from ...errors import ParameterError
from ...frames import Table, wide_array
from ...measure.caveats import NO_STEADY_STATE
from ...measure.steady_state import replication_interval
from ._marks import MarkedTable
from ._results import ERROR, NO_VALUE, Runs, default_result, result_named, value_texts

if TYPE_CHECKING:
    from .sweep import Sweep

Row = tuple[dict[str, Any], dict[str, str]]
"""The values of some columns for one grid point, and their cells by heading."""


def summary_of(found: Sweep, name: str | None, against: Any, target: Any, unit: str | None, statistic: str) -> Table:
    """Implement :meth:`distlab.Sweep.summary`."""
    name = default_result(found) if name is None else result_named(found, name, "result")
    result = Runs(found, name, unit, "result", statistic)
    level, baseline = None if target is None else result.level(target), _baseline(found, against)
    sizes, texts = [len(values) for values in found.grid.values()], list(map(value_texts, found.grid.values()))
    seeds = found.runs // math.prod(sizes)
    points, rows = np.arange(found.runs) // max(seeds, 1), list[Row]()
    for point, indices in enumerate(np.ndindex(*sizes)):
        runs = points == point
        named = list(zip(found.grid, texts, indices, strict=True))
        parts = [
            (
                {
                    parameter: found._raw(column)[point * seeds]
                    for parameter, column in zip(found.grid, found, strict=False)
                },
                {parameter: own[index] for parameter, own, index in named if len(own) > 1},
            ),
            _mean(result, runs),
        ]
        if baseline:
            other = [baseline.get(parameter, index) for parameter, _, index in named]
            parts.append(_difference(result, runs, points == np.ravel_multi_index(other, sizes)))
        if level is not None:
            parts.append(_verdict(result, runs, level))
        parts.append(_caveats(result, runs))
        rows.append((_joined([values for values, _ in parts]), _joined([cells for _, cells in parts])))
    headings = [heading for heading in rows[0][1] if any(cells[heading] for _, cells in rows)]
    columns = {column: wide_array([values[column] for values, _ in rows]) for column in rows[0][0]}
    remarks = [_basis(result, seeds, is_compared=bool(baseline)), *result.remarks().values()]
    lines = [headings, *([cells[heading] for heading in headings] for _, cells in rows)]
    shown = [caveat for caveat in result.caveats if (found._marked(caveat.kind, result.name) & result.is_known).any()]
    if not shown:
        return Table.of(columns, lines, remarks)
    table = MarkedTable.of(columns, lines, remarks)
    figures = [
        name for name in list(columns)[len(found.grid) :] if name.rstrip("_") in (result.statistic, "difference")
    ]
    table._mark(dict.fromkeys(figures, shown))
    return table


def _basis(result: Runs, seeds: int, *, is_compared: bool) -> str:
    """Return the sentence on what the table's figures are."""
    if result.q is not None:
        return f"{result.statistic} over {seeds:,} runs, with 95 % confidence intervals."
    basis = f"Means of {seeds:,} runs, with 95 % confidence intervals." if seeds > 1 else "One seed: no intervals."
    return basis + " Differences are paired by seed." * is_compared


def _joined(parts: list[dict[str, Any]]) -> dict[str, Any]:
    """Merge dicts. A name that a parameter has taken gets an underscore."""
    joined: dict[str, Any] = {}
    for name, value in (pair for part in parts for pair in part.items()):
        while name in joined:
            name += "_"
        joined[name] = value
    return joined


def _baseline(found: Sweep, against: Any) -> dict[str, int]:
    """Return the index of the baseline's value for each parameter that ``against`` fixes."""

    def index_of(parameter: str, value: Any) -> int | None:
        values = found.grid[parameter]
        for index, (own, text) in enumerate(zip(values, value_texts(values), strict=True)):
            if own is value or (own == value) is True or (isinstance(value, str) and text == value):
                return index
        return None

    if against is None:
        return {}
    is_named = isinstance(against, Mapping) and against and all(name in found.grid for name in against)
    wanted = against if is_named else {name: against for name, values in found.grid.items() if len(values) > 1}
    matches = {name: index for name, value in wanted.items() if (index := index_of(name, value)) is not None}
    if len(matches) != (len(wanted) if is_named else 1):
        name, values = max(found.grid.items(), key=lambda pair: isinstance(pair[1][0], str), default=("design", ["A"]))
        allowed = f"a value that exactly one parameter has, or a mapping such as {{{name!r}: {values[0]!r}}}"
        raise ParameterError("against", against, allowed)
    return matches


def _span(result: Runs, low: float, high: float) -> str:
    if math.isnan(low) or (math.isinf(low) and math.isinf(high)):
        return ""
    if math.isinf(low) or math.isinf(high):
        return f"at most {result.text(high)}" if math.isinf(low) else f"at least {result.text(low)}"
    return f"{result.text(low)} to {result.text(high)}"


def _mean(result: Runs, runs: NDArray[np.bool_]) -> Row:
    mean, (low, high) = result.estimate(runs), result.interval(runs)
    heading = result.titled(result.name if result.label.endswith("(s)") else result.label)
    cells = {
        heading: "-" if math.isnan(mean) else ">= " * result.is_at_least(runs) + result.text(mean),
        "interval": _span(result, low, high),
    }
    return {result.statistic: mean, "low": low, "high": high}, cells


def _difference(result: Runs, runs: NDArray[np.bool_], base: NDArray[np.bool_]) -> Row:
    """Compare a point with its baseline. Equal seeds give both the same arrivals, which narrows the interval."""
    mean, low, high = result.estimate(runs) - result.estimate(base), math.nan, math.nan
    if not math.isnan(mean):
        low, high = replication_interval(result.by_seed(runs) - result.by_seed(base))
    shows_no_spread = low == high and result.is_availability  # no run has shown the rare outcome
    if (shows_no_spread or result.q is not None) and not (runs == base).all():  # quantiles cannot be paired
        own, other = result.interval(runs), result.interval(base)
        low, high = own[0] - other[1], own[1] - other[0]
    sign = ""
    if result.rests_on_bound(runs) or result.rests_on_bound(base):  # at most one end of the interval holds
        if result.is_at_least(runs) and not result.rests_on_bound(base):
            sign = ">= "
        elif result.is_at_least(base) and not result.rests_on_bound(runs):
            sign = "<= "
        verdict = "lower" if sign == "<= " and high < 0 else "higher" if sign == ">= " and low > 0 else "unclear"
        low = high = math.nan
    else:
        verdict = "lower" if high < 0 else "higher" if low > 0 else "equal" if low == high == 0 else "unclear"
    cell = verdict
    if result.collapsed(runs):
        verdict, cell = "collapsed", _loss(result, runs)
    elif result.collapsed(base):
        verdict, cell = "baseline collapsed", f"baseline {_loss(result, base)}"
    values = {"difference": mean, "difference_low": low, "difference_high": high, "comparison": verdict}
    if (runs == base).all():
        return values | {"comparison": "baseline"}, {"difference": "", "its interval": "", "comparison": "baseline"}
    text = "-" if math.isnan(mean) else sign + "+" * (mean > 0) + result.text(mean)
    return values, {"difference": text, "its interval": _span(result, low, high), "comparison": cell}


def _verdict(result: Runs, runs: NDArray[np.bool_], level: float) -> Row:
    low, high = result.interval(runs)
    if result.is_at_least(runs):
        low = result.interval_of_values(runs)[0]
    verdict = "below" if high < level else "above" if low > level else "equal" if low == high else "unclear"
    if verdict == "below" and (result.is_failing(runs) or any("failures" in kind for kind in result.kinds(runs))):
        verdict = "below, but failing"
    verdict, cell = ("collapsed", _loss(result, runs)) if result.collapsed(runs) else (verdict, verdict)
    return {"target": verdict}, {f"target {result.text(level)}": cell}


def _loss(result: Runs, runs: NDArray[np.bool_]) -> str:
    """Return the printed verdict of a point with runs that do not count."""
    losses = result.losses_of(runs)
    return "raised" if losses[ERROR] else "collapsed" if losses[NO_STEADY_STATE] else "without a value"


def _caveats(result: Runs, runs: NDArray[np.bool_]) -> Row:
    count, losses = int(runs.sum()), result.losses_of(runs)
    headings = {NO_STEADY_STATE: "collapsed runs", ERROR: "runs that raised", NO_VALUE: "runs without a value"}
    cells = {heading: f"{losses[loss]:,} of {count:,}" * (losses[loss] > 0) for loss, heading in headings.items()}
    cells["failed requests"] = result.share_of(runs, "failed", "unknown")
    cells["unanswered requests"] = result.share_of(runs, "unanswered")
    kinds = result.kinds(runs).items()
    cells["caveats"] = ", ".join(kind + f" ({own:,} of {count:,})" * (own < count) for kind, own in kinds)
    values: dict[str, Any] = {"runs": count, "collapsed": result.count_collapsed(runs)}
    if any(caveat.kind != NO_STEADY_STATE for caveat in result.caveats):
        values["caveats"] = cells["caveats"]
    return values, cells
