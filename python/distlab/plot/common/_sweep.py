"""Plot of a parameter sweep: means over seeds with their intervals, or a heat map over two parameters."""

from __future__ import annotations

import itertools
import math
import textwrap
from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Literal, NamedTuple
from weakref import WeakKeyDictionary

import numpy as np
from numpy.typing import NDArray

from ... import units
from ..._core import nanoseconds
from ..._support._expect import NONE, TEXT, expect, instance_of
from ..._support._rules import Rule, Rules
from ...errors import ParameterError
from ...experiments.sweeps._results import (
    Runs,
    axis_label,
    default_result,
    one_of,
    result_named,
    value_indices,
    value_texts,
)
from ...measure.caveats import BOUND_KINDS, LOWER_BOUND
from . import _arguments as given
from . import _style as style
from ._empty import nothing_to_draw
from ._fitting import NARROW
from ._heatmap import heatmap
from ._intervals import BARS, draw_intervals
from ._legends import OWN_HEIGHTS
from ._sweep_cdf import draw_cdf, scale_cdf
from ._text import literal_text

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.lines import Line2D

    from ...experiments import Sweep

SPREAD = (10, 90)
"""The percentiles of the runs that bound the shaded band."""

MIN_LOG_RATIO = 100
"""The ratio of the largest to the smallest value from which their axis may be logarithmic."""

MAX_CURVES = 10
"""The most curves that are drawn for parameters that the call does not name."""

MAX_DOTS = 100
"""The most runs that are drawn at a point without a mean."""

UNSUCCESSFUL = "share of requests failed or unanswered"

_TARGET: dict[str, Any] = {"color": style.BLACK, "linestyle": "--", "linewidth": 1.0, "gid": "target"}

_CAPTION_WIDTH, _FREE_LINES = 88, 2
"""The characters in a line of a caption, and the lines for which a new figure has room."""

_MARKERS = "sDph"
"""The shapes around points with caveats. One that is a lower bound has a triangle that points up."""


class _Drawn(NamedTuple):
    """The state that a later sweep on the same axes continues."""

    ticks: tuple[str, ...] = ()
    ylabels: tuple[str, ...] = ()
    captions: tuple[tuple[str | None, dict[str, str]], ...] = ()  # the label of each sweep, and its lines by subject
    kinds: tuple[str, ...] = ()


_DRAWN: WeakKeyDictionary[Line2D, _Drawn] = WeakKeyDictionary()
"""That state by curve, so that it ends when the axes are cleared."""


@literal_text
@Rules(
    value=Rule(lambda given: given.y not in (None, *given.found.grid), "if y= names a result"),
    by=Rule(lambda given: given.y in given.found.grid, "in a heat map"),
)
def sweep(
    found: Sweep,
    x: str | None = None,
    y: str | None = None,
    by: str | None = None,
    ax: Axes | None = None,
    *,
    kind: Literal["curve", "cdf"] = "curve",
    statistic: str = "mean",
    value: str | None = None,
    unit: str | None = None,
    target: float | str | None = None,
    label: str | None = None,
    **options: Any,
) -> Axes:
    """Plot one result of a parameter sweep against one parameter, or against two as a heat map.

    A point has no mean if one of its runs raised an exception, gave nan, or has no steady state: the mean of the
    others would hide a collapse. A cross gives the number of those runs, and dots show the others. Runs without a
    steady state keep the throughput, availability and counts of a whole summary, and all results if no run is steady.
    A latency of summaries has a ring if over 1 % of the requests failed or are unanswered.
    Each other :class:`Caveat` of the result is a mark around its points. A lower bound has no interval.

    An interval ends at 0 if no value is negative, and at 1 if the values look like fractions. The caption says so. An
    axis of throughput starts at 0. That of ``x`` is logarithmic if its values span a factor of 100, and most are small.

    Parameters
    ----------
    found : Sweep
        The result of :func:`distlab.sweep`.
    x : str, optional
        The parameter on the horizontal axis. It can be left out if only one parameter varies, besides ``y`` and ``by``.
        Each combination of the other parameters is a curve. Points are joined if ``x`` has numbers or quantities.
    y : str, optional
        The result to plot: its mean over all seeds with a 95 % confidence interval, and the middle 80 % of the runs
        shaded. By default the first result, or ``p99`` of summaries. Or a second parameter, for a heat map of the mean.
    by : str, optional
        Another parameter, which comes first in the names of the curves, and may give more than ten of them.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on; by default those of a new figure. Each further sweep on them gets the next colour.
    kind : {"curve", "cdf"}
        ``"cdf"`` draws the cumulative distribution of the result ``y`` over the runs, with a curve for each combination
        of the parameters, and takes no ``x``. A curve ends below 1 if some runs have no value, or only a bound.
    statistic : str
        A quantile over the runs to plot in place of their mean, as for :meth:`distlab.Sweep.summary`.
    value : str, optional
        The result that a heat map shows, with the same default.
    unit : str, optional
        The unit of the result, or ``""`` for none; a known unit of time is converted to it. By default that of a
        summary, a built-in experiment, or a name such as ``p99_ms``. For a name such as ``latency`` or ``p99`` with a
        median below 1 it is seconds, and the label says if that is only assumed.
    target : float or duration, optional
        A value of the result at which to draw a line, such as ``"100ms"``. In a heat map, a line separates the cells
        above it from the others.
    label : str, optional
        The name of the curve in the legend, or of a heat map's colour bar.
    **options
        Options of the heat map: see :func:`distlab.plot.heatmap`.

    Returns
    -------
    matplotlib.axes.Axes
        ``ax``, or the new one.

    Raises
    ------
    ParameterError
        If there is no such parameter or result, or the result is not a number. Also if the other parameters would give
        more than ten curves, or vary within a cell of a heat map.

    Examples
    --------
    >>> import distlab as dl
    >>> grid = {"timeout": [("50ms", "100ms"), ("150ms", "300ms")], "nodes": [3, 5]}
    >>> found = dl.sweep(dl.election_times, grid, seeds=100)
    >>> ax = found.plot(x="nodes", by="timeout")
    >>> ax = found.plot(x="timeout", y="nodes")
    >>> ax = found.plot(kind="cdf")
    """
    from ...experiments import Sweep  # only this plot needs the experiments

    expect(instance_of(Sweep), found=found)
    expect(TEXT, NONE, x=x, y=y, by=by, value=value, unit=unit, label=label)
    given.check_common(ax)
    value, by = value or default_result(found), None if by is None else one_of(by, "by", found.grid)
    if units.choice(kind, "kind", ("curve", "cdf")) == "cdf":
        if x is not None:
            raise ParameterError(
                "x", x, "None for a CDF: name its result as y=, and the parameter of its curves as by="
            )
        if options or statistic != "mean":
            raise ParameterError("kind", kind, f"'curve' beside {next(iter(options), 'statistic')}=")
        return _distributions(Runs(found, result_named(found, y or value, "y"), unit), by, target, label, ax)
    x = _only_parameter(found, (y, by)) if x is None else one_of(x, "x", found.grid)
    if y is not None and y in found.grid:
        options |= {} if label is None else {"label": label}
        result = Runs(found, result_named(found, value, "value"), unit, "value", statistic)
        return _surface(result, x, y, target, ax, options)
    if options:
        raise ParameterError("options", sorted(options), "none, unless x and y are two parameters")
    result = Runs(found, result_named(found, y or value, "y", found.grid), unit, statistic=statistic)
    return _means(result, x, by, target, label, ax)


def _distributions(result: Runs, by: str | None, target: Any, label: str | None, ax: Axes | None) -> Axes:
    """Draw the CDF of a result for each combination of the parameters."""
    result.drop_unsteady()
    found, level = result.found, None if target is None else result.level(target)
    remarks, (texts, series) = result.remarks(is_brief=_is_panel(ax)), _curves(found, None, by)
    ax = style.axes(ax)
    earlier = next((_DRAWN[line] for line in reversed(ax.lines) if line in _DRAWN), _Drawn())
    for number, text in enumerate(texts):
        draw_cdf(ax, result, series == number, (label, text), _next_colour(ax))
    captions = (*earlier.captions, (label, {"basis": f"{found.runs // len(texts):,} runs for each curve"} | remarks))
    _DRAWN[ax.lines[-1]] = earlier._replace(captions=captions)
    known = result.values[result.is_known].tolist()
    scale_cdf(ax, result, is_logarithmic=ax.get_xscale() == "log" or (bool(known) and _is_geometric(known)))
    if level is not None:
        ax.axvline(level, label=f"target: {result.text(level)}", **_TARGET)
    if not known:
        _say_that_all_are_missing(ax, result)
    _write_caption(ax, captions)
    if ax.get_legend_handles_labels()[0]:
        style.legend(ax, loc="lower right")
    return ax


def _say_that_all_are_missing(ax: Axes, result: Runs) -> None:
    advice = " ".join(result.found._exceptions()) or "Plot another result of the sweep."
    nothing_to_draw(ax, f"Every value of {result.name!r} is nan or missing. {advice}")


def _summary(result: Runs, runs: NDArray[np.bool_]) -> list[float]:
    """Return the mean, the two ends of the spread, and the two ends of the mean's confidence interval."""
    if math.isnan(mean := result.estimate(runs)) or result.rests_on_bound(runs):
        return [mean, *[math.nan] * 4]
    if result.q is not None:  # a bar cannot show an interval without an end
        return [
            mean,
            math.nan,
            math.nan,
            *(ends if np.isfinite(ends := result.interval(runs)).all() else [math.nan] * 2),
        ]
    return [mean, *np.percentile(result.values[runs], SPREAD), *result.interval(runs)]


def _means(result: Runs, x: str, by: str | None, target: Any, label: str | None, ax: Axes | None) -> Axes:
    """Draw the mean, confidence interval and spread of a result at each value of a parameter."""
    result.drop_unsteady()
    found, level = result.found, None if target is None else result.level(target)
    remarks, (texts, series) = result.remarks(is_brief=_is_panel(ax)), _curves(found, x, by)
    ax = style.axes(ax)
    earlier = next((_DRAWN[line] for line in reversed(ax.lines) if line in _DRAWN), _Drawn())
    others = {*ax.lines, *ax.collections}
    positions, ticks = _positions(found.grid[x], earlier.ticks)
    at, order = value_indices(found, x), np.argsort(positions)
    kinds, curves, limits = list(earlier.kinds), [], set()
    for number, text in enumerate(texts):
        groups = [(series == number) & (at == place) for place in order]
        summaries = np.array([_summary(result, group) for group in groups])
        mean, low, high = summaries.T[:3]
        colour, across = _next_colour(ax), np.array(positions)[order]
        if not ticks:
            ax.fill_between(across, low, high, color=colour, alpha=0.15, linewidth=0)
        else:  # side by side, and later sweeps alternately to the right and the left
            across += 0.4 * (number - (len(texts) - 1) / 2) / len(texts)
            across += 0.1 * (0, 1, -1, 2, -2, 3, -3)[len(earlier.captions) % 7] / len(texts)
            ax.vlines(across, low, high, color=colour, alpha=0.15, linewidth=9)
        name = ", ".join(filter(None, (label, text))) or None
        curves += ax.plot(across, mean, "o" if ticks else "o-", markersize=3.5, color=colour, label=name, gid="curve")
        draw_intervals(ax, across, summaries[:, 3:], colour)
        limits |= {bound for bound in result.bounds if ((bound == summaries[:, 3:].T) & (mean != bound)).any()}
        for place, group in zip(across, groups, strict=True):
            _mark_point(ax, result, group, place, colour, 0.4 if ticks else 0)
            _mark_caveats(ax, result, group, place, colour, kinds)
    targets = [np.asarray(line.get_ydata())[0] for line in ax.lines if line.get_gid() == "target"]
    if level is not None and level not in targets:
        ax.axhline(level, label=f"target: {result.text(level)}", **_TARGET)
    _put_curves_first(ax, others)
    ylabels = tuple(dict.fromkeys([*earlier.ylabels, result.titled(result.label)]))
    ax.set(xlabel=axis_label(x), ylabel=", ".join(ylabels))
    _scale_axes(ax, result, found.grid[x], ticks, curves[0])
    if not result.is_known.any():
        _say_that_all_are_missing(ax, result)
    basis = _basis(result, len(positions) * len(texts), limits)
    captions = (*earlier.captions, (label, {"basis": basis} | remarks))
    _DRAWN[curves[-1]] = _Drawn(ticks, ylabels, captions, tuple(kinds))
    _write_caption(ax, captions)
    if label or any(texts) or ax.get_legend_handles_labels()[0]:
        style.legend(ax)
    return ax


def _varied(found: Sweep, *shown: str | None) -> list[str]:
    """Return the other parameters that have several values."""
    return [name for name, values in found.grid.items() if len(values) > 1 and name not in shown]


def _curves(found: Sweep, x: str | None, by: str | None) -> tuple[list[str], NDArray[np.int64]]:
    """Return the name of each combination of the parameters other than ``x``, and the combination of each run."""
    others = _varied(found, x, by)
    names = others if by is None else [by, *others]
    count = math.prod(len(found.grid[name]) for name in names)
    if others and count > MAX_CURVES:
        call = f"plot({x!r}, by={names[0]!r}) for all of them, or plot({x!r}, {names[0]!r}) for a heat map"
        call = f"plot(kind='cdf', by={names[0]!r}) for all of them" if x is None else call
        advice = f"Sweep fewer values of {others[-1]}, or use summary()" if names[1:] else f"Use {call}"
        problem = f"the values of {' and '.join(names)} give {count:,} curves, and a plot has {MAX_CURVES}. {advice}"
        raise ParameterError("by", by, f"at most {MAX_CURVES} combinations of the other parameters", problem)
    series = np.zeros(found.runs, np.int64)
    for name in names:
        series = series * len(found.grid[name]) + value_indices(found, name)
    texts = [[f"{name} {text}" for text in value_texts(found.grid[name])] for name in names]
    return [", ".join(combination) for combination in itertools.product(*texts)], series


def _next_colour(ax: Axes) -> str:
    """Return the colour that follows those of the curves, including the user's own."""
    count = sum(line.get_gid() not in ("collapsed", "target") for line in ax.lines)
    return style.PALETTE[count % len(style.PALETTE)]


def _put_curves_first(ax: Axes, others: set[Any]) -> None:
    """Make ``ax.legend(names)``, which names artists in their order, name the curves. ``others`` were there before."""
    for artist in [*ax.lines, *ax.collections]:
        if artist.get_gid() in ("collapsed", "others", "failed", "caveat", "target"):
            artist.remove()
            ax.add_artist(artist)
        if artist not in others and artist.get_gid() != "curve" and str(artist.get_label()).startswith("_"):
            artist.set_label("_nolegend_")


def _scale_axes(ax: Axes, result: Runs, values: list[Any], ticks: tuple[str, ...], curve: Line2D) -> None:
    if ticks:
        ax.set_xticks(range(len(ticks)), ticks)
        ax.set_xlim(-0.5, len(ticks) - 0.5)
    elif times := _durations(values):
        if _is_geometric(times):
            ax.set_xscale("log")
        ax.set_xticks([], minor=True)
        ax.xaxis.set_major_formatter(lambda seconds, _: units.duration_text(seconds) if seconds >= 0 else "")
    elif sizes := _sizes(values):
        if np.diff(np.sort(sizes)).min() < np.ptp(sizes) / max(len(sizes), 8):  # their labels would collide
            ax.set_xscale("log")
        ax.set_xticks([], minor=True)
        ax.set_xticks(sizes, values)
    elif _is_geometric(values) and not (ax.dataLim.x0 <= 0):  # an earlier curve may begin at 0
        ax.set_xscale("log")
        ax.xaxis.set_major_formatter(lambda value, _: f"{value:,.10g}")
    elif all(isinstance(value, int) for value in values) and ax.get_xscale() == "linear":
        ax.locator_params(axis="x", integer=True)
    if result.is_throughput and result.bounds[0] == 0 and ax.get_yscale() == "linear":
        ax.update_datalim([(0, 0)], updatex=False)  # unlike set_ylim, it lets a later curve extend the axis
        curve.sticky_edges.y.append(0)
        ax.autoscale_view()


def _is_geometric(values: list[float]) -> bool:
    """Return whether most values would crowd at the start of a linear axis. A logarithmic one bends a linear law."""
    return bool(max(values) >= MIN_LOG_RATIO * min(values) > 0 and np.median(values) <= max(values) / 8)


def _basis(result: Runs, points: int, limits: set[float]) -> str:
    """Return the first line of a caption. ``limits`` are the values at which intervals are cut."""
    found = result.found
    if result.q is not None:
        return f"{result.statistic} of {found.runs // points:,} runs each, {BARS}, if enough runs are beyond it"
    if found.runs <= points:
        return "one run each, one seed: no intervals"
    bars = BARS if len(np.unique(found["seed"])) > 1 else "one seed: no intervals"
    bars += f" (cut at {' and '.join(f'{limit:g}' for limit in sorted(limits))})" if limits else ""
    return f"mean of {found.runs // max(points, 1):,} runs each, {bars}, shaded: p{SPREAD[0]} to p{SPREAD[1]}"


def _write_caption(ax: Axes, captions: Sequence[tuple[str | None, dict[str, str]]]) -> None:
    """Write one caption for all sweeps on the axes, with each subject once. A figure of this package grows for it."""
    lines = list(dict.fromkeys(own["basis"] for _, own in captions))
    for subject in dict.fromkeys(subject for _, own in captions for subject in own if subject != "basis"):
        (label, line), *later = ((name, own[subject]) for name, own in captions if subject in own)
        also = f" (similarly: {', '.join(name or 'another curve' for name, _ in later)})" if later else ""
        lines.append(f"{label}: " * bool(label) + line + also)
    lines, shown = _wrapped(lines, ax), _FREE_LINES
    for earlier in [text for text in ax.texts if text.get_gid() == "caption" and len(captions) > 1]:
        shown = max(shown, earlier.get_text().count("\n") + 1)
        earlier.remove()
    style.caption(ax, remarks=lines)
    if (figure := style.figure_of(ax)) in OWN_HEIGHTS and len(lines) > shown:
        OWN_HEIGHTS[figure] += style.scaled(0.14) * (len(lines) - shown)
        figure.set_figheight(OWN_HEIGHTS[figure])


def _is_panel(ax: Axes | None) -> bool:
    """Return whether the axes are too narrow for the sentences of caveats, which would leave no room for the curves."""
    return ax is not None and style.figure_of(ax) not in OWN_HEIGHTS and style.is_narrow(ax, NARROW)


def _wrapped(lines: Iterable[str], ax: Axes | None) -> list[str]:
    if _is_panel(ax):  # its caption is wrapped when the plot is finished
        return list(lines)
    return [part for line in lines for part in textwrap.wrap(line, _CAPTION_WIDTH, break_on_hyphens=False)]


def _mark_caveats(ax: Axes, result: Runs, runs: NDArray[np.bool_], x: float, colour: str, kinds: list[str]) -> None:
    """Draw a shape around a point for each kind of caveat. Name those that are not yet in ``kinds``, and add them."""
    from ._point_labels import label_point

    mean = result.estimate(runs)
    for kind in () if math.isnan(mean) else result.kinds(runs):
        is_at_least = result.is_at_least(runs) and kind in BOUND_KINDS
        if result.rests_on_bound(runs) and not is_at_least and kind == LOWER_BOUND:
            kind = "derived from a lower bound"
        if is_new := kind not in kinds:
            kinds.append(kind)
            label_point(ax, kind, (x, mean), colour)
        marker = "^" if is_at_least else _MARKERS[kinds.index(kind) % len(_MARKERS)]
        look: dict[str, Any] = {"facecolors": "none", "edgecolors": colour, "gid": "caveat"}
        ax.scatter([x], [mean], 110 if is_at_least else 70, marker=marker, label=kind if is_new else None, **look)


def _mark_point(ax: Axes, result: Runs, runs: NDArray[np.bool_], x: float, colour: str, near: float) -> None:
    """Mark a point whose runs have collapsed or whose requests have failed. Marks within ``near`` are stacked."""
    from matplotlib.transforms import offset_copy

    from ._point_labels import label_point

    def once(label: str, gid: str) -> dict[str, Any]:
        is_first = all(artist.get_gid() != gid for artist in ax.get_children())
        return {"label": label if is_first else None, "gid": gid}

    text: dict[str, Any] = {"color": colour, "path_effects": style.halo()}
    if count := result.collapsed(runs):
        below = sum(
            line.get_gid() == "collapsed" and abs(np.asarray(line.get_xdata())[0] - x) <= near for line in ax.lines
        )
        height, cross = 4 + 20 * below, once(f"runs with {result.reasons()}", "collapsed")
        above = offset_copy(ax.get_xaxis_transform(), style.figure_of(ax), y=style.scaled(height), units="points")
        ax.plot([x], [1], "x", color=colour, transform=above, clip_on=False, **cross)
        ax.update_datalim([(x, 0)], updatey=False)
        style.write(ax, count, (x, 1), (0, height + 5), ("data", "axes fraction"), ha="center", **text)
    others = np.sort(result.values[runs & result.is_known])
    if len(others) and math.isnan(result.estimate(runs)):
        shown = others[np.linspace(0, len(others) - 1, min(len(others), MAX_DOTS)).round().astype(np.int64)]
        ax.scatter([x] * len(shown), shown, 9, colour, alpha=0.4, linewidths=0, **once("the other runs", "others"))
    if share := result.unsuccessful(runs):
        ring = once(UNSUCCESSFUL, "failed")
        ax.scatter([x], [result.estimate(runs)], 90, facecolors="none", edgecolors=style.GREY, **ring)
        label_point(ax, share, (x, result.estimate(runs)), colour)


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


def _surface(result: Runs, x: str, y: str, target: Any, ax: Axes | None, options: dict[str, Any]) -> Axes:
    if x == y:
        raise ParameterError("y", y, "a parameter other than x")
    found, level = result.found, None if target is None else result.level(target)
    if others := _varied(found, x, y):
        advice = f"Sweep one value of it, or draw curves with plot({x!r}, {result.name!r})"
        problem = f"{' and '.join(others)} would vary within each cell, whose mean no run had. {advice}"
        raise ParameterError("y", y, "a result, since more than two parameters vary", problem)
    result.drop_unsteady()
    across, up = value_indices(found, x), value_indices(found, y)
    lines, kinds = result.remarks(is_brief=_is_panel(ax)).values(), dict[str, dict[str, None]]()
    surface, notes = np.full((len(found.grid[y]), len(found.grid[x])), np.nan), {}
    for row, column in np.ndindex(*surface.shape):
        runs = (across == column) & (up == row)
        surface[row, column] = result.estimate(runs)
        if count := result.collapsed(runs):
            notes[column, row] = f"\N{MULTIPLICATION SIGN} {count.replace(' of ', '/')}"
        elif share := result.unsuccessful(runs):
            notes[column, row] = f"\N{WHITE CIRCLE} {share}"
        if not math.isnan(surface[row, column]) and (own := result.kinds(runs)):
            sign = "\N{GREATER-THAN OR EQUAL TO}" if result.is_at_least(runs) else "!"
            notes[column, row] = f"{sign} {notes.get((column, row), '')}".strip()
            kinds.setdefault(sign, {}).update(dict.fromkeys(own))
    named = {"xlabel": axis_label(x), "ylabel": axis_label(y), "label": result.titled(result.label)} | options
    columns, rows = (value_texts(found.grid[name]) for name in (x, y))
    if np.isnan(surface).all() and result.is_known.any():
        ax = style.axes(ax)
        ax.set(xlabel=named["xlabel"], ylabel=named["ylabel"], xticks=[], yticks=[])
        reason = f"Every point has runs with {result.reasons()}. plot({x!r}, by={y!r}) shows the others."
        nothing_to_draw(ax, " ".join([reason, *found._exceptions()]))
        return ax
    remarks = _wrapped([*(f"{sign}: {' or '.join(own)}" for sign, own in kinds.items()), *lines], ax)
    remarks += [] if level is None else [f"red line: the border of the target, {result.text(level)}"]
    if ax is None and (notes or remarks):  # a small map has no room for its caption
        width = 1.8 + len(columns) * max(0.55, 0.1 * max(map(len, columns)))
        ax = style.axes(None, (max(width, 6.4), 1.6 + 0.45 * len(rows) + 0.15 * len(remarks)))
    ax = heatmap(columns, rows, surface, ax, **named)  # type: ignore[arg-type]
    if level is not None:
        _draw_border(ax, surface, level)
    box = {"facecolor": "white", "edgecolor": "none", "pad": 0.5}
    for (column, row), note in notes.items():
        below = 0 if np.isnan(surface[row, column]) else -8.5
        look: dict[str, Any] = {"ha": "center", "va": "center", "fontsize": style.scaled(7), "color": style.VERMILLION}
        style.write(ax, note, (column, row), (0, below), bbox=box, **look)
    crosses = f"\N{MULTIPLICATION SIGN}: runs with {result.reasons()}" if result.reasons() else None
    has_rings = any(note.endswith("%") for note in notes.values())
    style.caption(ax, crosses, f"\N{WHITE CIRCLE}: {UNSUCCESSFUL}" if has_rings else None, remarks=remarks)
    return ax


def _draw_border(ax: Axes, surface: NDArray[np.float64], level: float) -> None:
    """Draw a line between the neighbouring cells of a heat map that lie on different sides of a level."""
    side = np.sign(np.nextafter(level, math.inf) - surface)
    look: dict[str, Any] = {"color": style.VERMILLION, "linewidth": 2.5}
    rows, columns = np.nonzero(side[:, 1:] * side[:, :-1] < 0)
    ax.vlines(columns + 0.5, rows - 0.5, rows + 0.5, gid="target", **look)
    rows, columns = np.nonzero(side[1:] * side[:-1] < 0)
    ax.hlines(rows + 0.5, columns - 0.5, columns + 0.5, gid="target", **look)


def _durations(values: list[Any]) -> list[float]:
    """Return the seconds of values that are all durations with a unit, such as "5ms"; otherwise none."""
    if len(values) > 1 and all(isinstance(value, str) and value[-1:].islower() for value in values):  # "2D" is a label
        with suppress(ParameterError):
            return [units.seconds(nanoseconds(value, "value")) for value in values]
    return []


def _sizes(values: list[Any]) -> list[float]:
    """Return the bytes of values that are all sizes or bandwidths, such as "10MB/s"; otherwise none."""
    if len(values) > 1 and all(isinstance(value, str) for value in values):
        with suppress(ParameterError):
            return [units.bandwidth(value, "value") for value in values]
    return []


def _positions(values: list[Any], earlier: tuple[str, ...]) -> tuple[list[float], tuple[str, ...]]:
    """Return x positions and tick labels. Numbers are their own positions, unless the axis has ``earlier`` labels."""
    if not earlier and all(isinstance(it, int | float) and not isinstance(it, bool) for it in values):
        return [float(it) for it in values], ()
    if not earlier and (amounts := _durations(values) or _sizes(values)):
        return amounts, ()
    texts = value_texts(values)
    ticks = tuple(dict.fromkeys([*earlier, *texts]))
    return [float(ticks.index(text)) for text in texts], ticks
