"""Plot of a parameter sweep: means over seeds with their intervals, or a heat map over two parameters."""

from __future__ import annotations

import dataclasses
import math
import re
from collections import Counter
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from ..._support._expect import NONE, TEXT, expect, instance_of
from ..._support._steady_state import replication_interval
from ...errors import ParameterError
from . import _arguments as given
from . import _style as style
from ._empty import nothing_to_draw
from ._heatmap import heatmap
from ._intervals import BARS, draw_intervals
from ._text import literal_text

if TYPE_CHECKING:
    from matplotlib.axes import Axes

    from ...experiments import Sweep

SPREAD = (10, 90)
"""The percentiles of the runs that bound the shaded band."""

MAX_DOTS = 100
"""The most runs that are drawn at a point without a mean."""

MAX_LABEL = 24
"""The length above which the label of a dataclass is shortened."""

MIN_UNSUCCESSFUL = 0.01
"""The share of failed and unanswered requests from which a latency is marked."""

UNSUCCESSFUL = "share of requests failed or unanswered"

_SUMMARY_UNITS = {"mean": "s", "p50": "s", "p99": "s", "throughput": "1/s"}
_UNIT_SUFFIX = re.compile(r"(.+)(?<!per)_(ns|us|ms|s|seconds|bytes)")
_LATENCY = re.compile(r"((mean|median|max|tail|read|write)[_ ])?(latency|p50|p9\d+)([_ ](latency|mean|p50|p9\d+))?")


@literal_text
def sweep(
    found: Sweep,
    x: str | None = None,
    y: str | None = None,
    by: str | None = None,
    ax: Axes | None = None,
    *,
    value: str | None = None,
    unit: str | None = None,
    **options: Any,
) -> Axes:
    """Plot one result of a parameter sweep against one parameter, or against two as a heat map.

    A point has no mean if one of its runs raised an exception, gave nan, or has no steady state and returned
    ``summary().steady``: the mean of the others would hide a collapse. A cross gives the number of those runs, and
    dots show the others. A latency of summaries has a ring if over 1 % of the requests failed or are unanswered.

    An interval ends at 0 if no value is negative, and at 1 if the values look like fractions. The caption says so, and
    names the parameters that are not shown: the means are over all of their values.

    Parameters
    ----------
    found : Sweep
        The result of :func:`distlab.sweep`.
    x : str, optional
        The parameter on the horizontal axis. It can be left out if only one parameter varies, besides ``y`` and ``by``.
    y : str, optional
        The result to plot: its mean over all seeds with a 95 % confidence interval, and the middle 80 % of the runs
        shaded. By default the first result, or ``p99`` of summaries. Or a second parameter, for a heat map of the mean.
    by : str, optional
        Another parameter: draw one series for each of its values. Points are joined only if ``x`` has numbers.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on; by default those of a new figure.
    value : str, optional
        The result that a heat map shows, with the same default.
    unit : str, optional
        The unit of the result, or ``""`` for none. By default that of a built-in experiment, or of a name such as
        ``p99_ms``. For a name such as ``latency`` or ``p99`` with a median below 1, the plot says it assumes seconds.
    **options
        Options of the heat map: see :func:`distlab.plot.heatmap`.

    Returns
    -------
    matplotlib.axes.Axes
        ``ax``, or the new one.

    Raises
    ------
    ParameterError
        If there is no such parameter or result, or the result is not a number.

    Examples
    --------
    >>> import distlab as dl
    >>> grid = {"timeout": [("50ms", "100ms"), ("150ms", "300ms")], "nodes": [3, 5]}
    >>> found = dl.sweep(dl.election_times, grid, seeds=100)
    >>> ax = found.plot(x="nodes", by="timeout")
    >>> ax = found.plot(x="timeout", y="nodes")
    """
    from ...experiments import Sweep  # only this plot needs the experiments

    expect(instance_of(Sweep), found=found)
    expect(TEXT, NONE, x=x, y=y, by=by, value=value, unit=unit)
    given.check_common(ax)
    x = _only_parameter(found, (y, by)) if x is None else _one_of(x, "x", found.grid)
    value = value or ("p99" if found._has_summaries and found.results[0] == "requests" else found.results[0])
    if y is not None and y in found.grid:
        return _surface(found, x, y, _one_of(value, "value", found.results), unit, ax, options)
    if options:
        raise ParameterError("options", sorted(options), "none, unless x and y are two parameters")
    name = _one_of(y or value, "y", [*found.results, *found.grid])
    return _means(found, x, name, None if by is None else _one_of(by, "by", found.grid), unit, ax)


class _Runs:
    """The values of one result, and the reasons why some runs do not count."""

    def __init__(self, found: Sweep, name: str, unit: str | None) -> None:
        self.found, self.name, self.values = found, name, _numbers(found, name)
        self.losses, self.label = found._losses(name), _result_label(found, name, unit)
        self.is_known = self.losses == ""
        self.is_unsteady = np.array([caveat == "no steady state" for caveat in found._caveats] or [False] * found.runs)
        known = self.values[self.is_known]
        is_percent = self.label.endswith("(%)") or re.search("availab|percent|pct", name)
        most = known.max(initial=0)
        is_fraction = (
            most <= 1 and not self.label.endswith("(%)") and "(" not in self.label and not _is_amount(found, name)
        )
        highest = 1 if is_fraction else 100 if is_percent and most <= 100 else math.inf
        self.bounds = (0.0, highest) if known.min(initial=0) >= 0 else (-math.inf, math.inf)

    def mean(self, runs: NDArray[np.bool_]) -> float:
        """Return the mean of some runs; nan unless all have a value."""
        return float(self.values[runs].mean()) if runs.any() and self.is_known[runs].all() else math.nan

    def summary(self, runs: NDArray[np.bool_]) -> list[float]:
        """Return the mean, the two ends of the spread, and the two ends of the mean's confidence interval."""
        if math.isnan(mean := self.mean(runs)):
            return [math.nan] * 5
        values = self.values[runs]
        seed_index = np.unique(self.found["seed"][runs], return_inverse=True)[1]  # runs of one seed are not independent
        by_seed = np.bincount(seed_index, values) / np.bincount(seed_index)
        return [mean, *np.percentile(values, SPREAD), *replication_interval(by_seed, bounds=self.bounds)]

    def collapsed(self, runs: NDArray[np.bool_]) -> str:
        """Return a text such as "3 of 8" for the runs without a value or a steady state; empty if there is none."""
        count = np.count_nonzero((~self.is_known | self.is_unsteady)[runs])
        return f"{count:,} of {runs.sum():,}" if count else ""

    def reasons(self) -> str:
        """Return the reasons why runs have collapsed, the most frequent first."""
        counts = Counter([*self.losses[~self.is_known], *["no steady state"] * int(self.is_unsteady.sum())])
        return " or ".join(reason.replace("error", "an error") for reason, _ in counts.most_common())

    def unsuccessful(self, runs: NDArray[np.bool_]) -> str:
        """Return the share of requests that a latency says little about, as a text; empty if it is small."""
        if not self.found._has_summaries or _SUMMARY_UNITS.get(self.name) != "s" or math.isnan(self.mean(runs)):
            return ""
        share = 1 - self.found["availability"][runs].mean()
        return f"{share:.0%}" if share > MIN_UNSUCCESSFUL else ""


def _is_amount(found: Sweep, name: str) -> bool:
    """Return whether a result is known to be a count or a latency, which may exceed 1 although no run has."""
    return bool(_LATENCY.fullmatch(name)) or (
        found._has_summaries and name in ("requests", "ok", "failed", "unknown", "unanswered")
    )


def _means(found: Sweep, x: str, y: str, by: str | None, unit: str | None, ax: Axes | None) -> Axes:
    """Draw the mean, confidence interval and spread of a result at each value of a parameter."""
    result, (positions, ticks) = _Runs(found, y, unit), _positions(found.grid[x])
    ax = style.axes(ax)
    at, order = _value_indices(found, x), np.argsort(positions)
    labels: list[str | None] = [None] if by is None else [f"{by} {text}" for text in _value_texts(found.grid[by])]
    series, limits = np.zeros_like(at) if by is None else _value_indices(found, by), set()
    for number, label in enumerate(labels):
        groups = [(series == number) & (at == place) for place in order]
        summaries = np.array([result.summary(group) for group in groups])
        mean, low, high = summaries.T[:3]
        colour, across = style.PALETTE[number % len(style.PALETTE)], np.array(positions)[order]
        if ticks is None:
            ax.fill_between(across, low, high, color=colour, alpha=0.15, linewidth=0)
        else:
            across += 0.4 * (number - (len(labels) - 1) / 2) / len(labels)  # side by side
            ax.vlines(across, low, high, color=colour, alpha=0.15, linewidth=9)
        ax.plot(across, mean, "o-" if ticks is None else "o", markersize=3.5, color=colour, label=label)
        draw_intervals(ax, across, summaries[:, 3:], colour)
        limits |= {bound for bound in result.bounds if ((bound == summaries[:, 3:].T) & (mean != bound)).any()}
        for place, group in zip(across, groups, strict=True):
            _mark_point(ax, result, group, place, colour, 0 if ticks is None else 0.4)
    ax.set(xlabel=_label(x), ylabel=result.label)
    if ticks is not None:
        ax.set_xticks(positions, ticks)
        ax.set_xlim(-0.5, len(ticks) - 0.5)
    elif all(isinstance(it, int) for it in found.grid[x]) and ax.get_xscale() == "linear":
        ax.locator_params(axis="x", integer=True)
    if not result.is_known.any():
        nothing_to_draw(ax, f"Every value of {y!r} is nan or missing. Plot another result of the sweep.")
    runs = found.runs // max(len(positions) * len(labels), 1)
    bars = BARS if len(np.unique(found["seed"])) > 1 else "one seed: no intervals"
    bars += f" (cut at {' and '.join(f'{limit:g}' for limit in sorted(limits))})" if limits else ""
    spread = f"shaded: p{SPREAD[0]} to p{SPREAD[1]}"
    style.caption(ax, f"mean of {runs:,} runs each", bars, spread, remarks=_remarks(found, y, (x, by)))
    if by is not None or ax.get_legend_handles_labels()[0]:
        style.legend(ax)
    return ax


def _remarks(found: Sweep, result: str, shown: tuple[str | None, ...]) -> list[str]:
    """Return the lines below a caption: the parameters that the means mix, and the remarks on the runs."""
    mixed = [name for name, values in found.grid.items() if len(values) > 1 and name not in (*shown, result)]
    return [*([f"averaged over all values of {' and '.join(mixed)}"] if mixed else []), *found._remarks_on(result)]


def _mark_point(ax: Axes, result: _Runs, runs: NDArray[np.bool_], x: float, colour: str, near: float) -> None:
    """Mark a point whose runs have collapsed or whose requests have failed. Marks within ``near`` are stacked."""

    def once(label: str, gid: str) -> dict[str, Any]:
        is_first = all(artist.get_gid() != gid for artist in ax.get_children())
        return {"label": label if is_first else None, "gid": gid}

    text: dict[str, Any] = {"color": colour, "path_effects": style.halo()}
    if count := result.collapsed(runs):
        below = sum(
            line.get_gid() == "collapsed" and abs(np.asarray(line.get_xdata())[0] - x) <= near for line in ax.lines
        )
        height, cross = 1.025 + 0.13 * below, once(f"runs with {result.reasons()}", "collapsed")
        ax.plot([x], [height], "x", color=colour, transform=ax.get_xaxis_transform(), clip_on=False, **cross)
        ax.update_datalim([(x, 0)], updatey=False)
        style.write(ax, count, (x, height), (0, 5), ("data", "axes fraction"), ha="center", **text)
    others = np.sort(result.values[runs & result.is_known])
    if len(others) and math.isnan(result.mean(runs)):
        shown = others[np.linspace(0, len(others) - 1, min(len(others), MAX_DOTS)).round().astype(np.int64)]
        ax.scatter([x] * len(shown), shown, 9, colour, alpha=0.4, linewidths=0, **once("the other runs", "others"))
    if share := result.unsuccessful(runs):
        ring = once(UNSUCCESSFUL, "failed")
        ax.scatter([x], [result.mean(runs)], 90, facecolors="none", edgecolors=style.GREY, **ring)
        style.write(ax, share, (x, result.mean(runs)), (-6, 4), ha="right", **text)


def _label(name: str) -> str:
    """Return the label of an axis: ``sync (ms)`` for ``sync_ms``."""
    return f"{parts[1]} ({parts[2]})" if (parts := _UNIT_SUFFIX.fullmatch(name)) else name


def _result_label(found: Sweep, name: str, unit: str | None) -> str:
    """Return the name of a result with its unit. A plain number carries none, so a guess is marked as one."""
    if (unit := found._unit if unit is None else unit) is not None:
        return f"{name} ({unit})" if unit else name
    if name in _SUMMARY_UNITS and found._has_summaries:
        return f"{name} ({_SUMMARY_UNITS[name]})"
    values = _numbers(found, name)
    if _LATENCY.fullmatch(name) and np.count_nonzero((values > 0) & (values < 1)) > np.count_nonzero(values >= 1):
        return f"{name} (s), unit assumed"
    return _label(name)


def _only_parameter(found: Sweep, taken: tuple[str | None, ...]) -> str:
    """Return the one parameter that is left for the horizontal axis. Those with a single value come last."""
    free = [name for name in found.grid if name not in taken]
    varied = [name for name in free if len(found.grid[name]) > 1] or free
    if len(varied) > 1:
        example = f"plot(x={varied[0]!r}, by={varied[1]!r})"
        raise ParameterError("x", None, f"{' or '.join(map(repr, varied))}, since several parameters vary: {example}")
    if not varied:
        raise ParameterError("x", None, "a parameter of the grid, which has none besides y and by")
    return varied[0]


def _surface(
    found: Sweep, x: str, y: str, value: str, unit: str | None, ax: Axes | None, options: dict[str, Any]
) -> Axes:
    if x == y:
        raise ParameterError("y", y, "a parameter other than x")
    result, across, up = _Runs(found, value, unit), _value_indices(found, x), _value_indices(found, y)
    surface, notes = np.full((len(found.grid[y]), len(found.grid[x])), np.nan), {}
    for row, column in np.ndindex(*surface.shape):
        runs = (across == column) & (up == row)
        surface[row, column] = result.mean(runs)
        if count := result.collapsed(runs):
            notes[column, row] = f"\N{MULTIPLICATION SIGN} {count.replace(' of ', '/')}"
        elif share := result.unsuccessful(runs):
            notes[column, row] = f"\N{WHITE CIRCLE} {share}"
    named = {"xlabel": _label(x), "ylabel": _label(y), "label": result.label} | options
    columns, rows = (_value_texts(found.grid[name]) for name in (x, y))
    if np.isnan(surface).all() and result.is_known.any():
        ax = style.axes(ax)
        ax.set(xlabel=named["xlabel"], ylabel=named["ylabel"], xticks=[], yticks=[])
        nothing_to_draw(ax, f"Every point has runs with {result.reasons()}. plot({x!r}, by={y!r}) shows the others.")
        return ax
    remarks = _remarks(found, value, (x, y))
    if ax is None and (notes or remarks):  # a small map has no room for its caption
        width = 1.8 + len(columns) * max(0.55, 0.1 * max(map(len, columns)))
        ax = style.axes(None, (max(width, 6.4), 1.6 + 0.45 * len(rows) + 0.15 * len(remarks)))
    ax = heatmap(columns, rows, surface, ax, **named)  # type: ignore[arg-type]
    box = {"facecolor": "white", "edgecolor": "none", "pad": 0.5}
    for (column, row), note in notes.items():
        below = 0 if np.isnan(surface[row, column]) else -8.5
        look: dict[str, Any] = {"ha": "center", "va": "center", "fontsize": style.SMALL - 1, "color": style.VERMILLION}
        style.write(ax, note, (column, row), (0, below), bbox=box, **look)
    crosses = f"\N{MULTIPLICATION SIGN}: runs with {result.reasons()}" if result.reasons() else None
    has_rings = any(note.endswith("%") for note in notes.values())
    style.caption(ax, crosses, f"\N{WHITE CIRCLE}: {UNSUCCESSFUL}" if has_rings else None, remarks=remarks)
    return ax


def _one_of(name: str, parameter: str, known: Any) -> str:
    if name not in known:
        raise ParameterError(
            parameter, name, " or ".join(repr(it) for it in known) or "nothing, since the grid has no parameters"
        )
    return name


def _numbers(found: Sweep, name: str) -> NDArray[np.float64]:
    column = np.asarray(found[name])
    if column.dtype.kind not in "biuf":
        raise ParameterError("y", name, "a column of numbers")
    return column.astype(np.float64)


def _value_indices(found: Sweep, name: str) -> NDArray[np.int64]:
    """Return, for each run, the index of its value of the parameter ``name`` in the grid."""
    sizes = [len(values) for values in found.grid.values()]
    points = int(np.prod(sizes))
    point = np.repeat(np.arange(points), found.runs // points)
    return np.unravel_index(point, sizes)[list(found.grid).index(name)].astype(np.int64)


def _positions(values: list[Any]) -> tuple[list[float], list[str] | None]:
    """Return x positions and tick labels. Numbers are their own positions; other values are spaced evenly."""
    if all(isinstance(it, int | float) and not isinstance(it, bool) for it in values):
        return [float(it) for it in values], None
    return [float(it) for it in range(len(values))], _value_texts(values)


def _value_texts(values: list[Any]) -> list[str]:
    """Return a label for each value of a parameter. Long ones of settings such as ``Retry`` keep only what differs."""

    def text(value: Any) -> str:
        if callable(value) and hasattr(value, "__name__"):
            return str(value.__name__)
        if len(whole := _format_value(value)) <= MAX_LABEL or not dataclasses.is_dataclass(value):
            return whole
        peers = [other for other in values if type(other) is type(value)]
        names = [field.name for field in dataclasses.fields(value) if field.repr]
        varied = [name for name in names if len({repr(getattr(other, name)) for other in peers}) > 1]
        settings = ", ".join(f"{name}={getattr(value, name)}" for name in varied)
        return settings if varied and len(peers) == len(values) else f"{type(value).__name__}({settings or '…'})"

    texts = [text(value) for value in values]
    counts = Counter(texts)
    return [f"{it} #{number}" if counts[it] > 1 else it for number, it in enumerate(texts, 1)]


def _format_value(value: Any) -> str:
    if isinstance(value, tuple | list):
        return "-".join(map(_format_value, value))
    return f"{value:g}" if isinstance(value, float) else str(value)
