"""Plots of client operations: distributions of latency, latency over time, and throughput."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import cycle
from typing import TYPE_CHECKING, Any, Literal

import numpy as np
from numpy.typing import NDArray

from ... import units
from ..._support._expect import INTEGER, LIST, MAPPING, NONE, NUMBER, expect
from ..._support._rules import Rules, not_with
from ...checkers.history import History
from ...cluster import Cluster
from ...cluster.workloads.workload import Load as RunningLoad
from ...cluster.workloads.workload import request_kinds
from ...errors import ParameterError
from ...measure.latency import Latency
from ...measure.statuses import FAIL, INFO, OK
from ..common import _arguments as given
from ..common import _style as style
from ..common._caveat_marks import caveats_of
from ..common._curves import Curve, Curves, sharing
from ..common._empty import nothing_to_draw
from ..common._latency import draw_statistic, omissions, quantile_text
from ..common._named import is_load, named_loads
from ..common._records import Floats, Load, rate, split_at
from ..common._sources import history_of, latency_of, why_no_operations
from ..common._style import Faults
from ..common._text import literal_text
from ._run import Run, fault_starts

if TYPE_CHECKING:
    from matplotlib.axes import Axes

#: Above this number of operations, quantiles are drawn instead of points.
MAX_POINTS = 5_000

#: The maximum number of time bins in a plot.
MAX_BINS = 1_000_000

_OFFERED: dict[str, Any] = {"color": "0.25", "linewidth": 1.1, "linestyle": (0, (4, 2)), "label": "offered rate"}


@literal_text
def latency_cdf(
    load: Any,
    ax: Axes | None = None,
    *,
    by: Literal["kind", "client", "region"] | None = None,
    quantiles: Sequence[float] = (0.5, 0.99, 0.999),
    scale: Literal["linear", "logit"] = "linear",
    label: str | None = None,
    seed: int | None = None,
) -> Axes:
    """Plot the cumulative distribution of latency: the fraction of operations that completed within a given time.

    It has the operations and the quantiles of :class:`distlab.Latency`, and the legend counts those that it leaves out.
    One that has timed out or is unanswered counts for as long as it has waited (the Kaplan-Meier estimate). If that
    exceeds all latencies, the curve ends below 1, and is dotted up to the longest wait. A lower bound is a triangle.

    Parameters
    ----------
    load : Load, Cluster, History, Latency, RequestTrace or mapping
        The operations; of a cluster, all in its history. A mapping has the columns ``invoked, completed, latency``
        (seconds; nan while pending), ``status`` (0 ok, 1 failed, 2 unknown) and ``kind`` (text). A mapping of names to
        any of these, such as ``{"measured": load, "simulated": guess}``, draws a curve for each name.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on; by default those of a new figure.
    by : {"kind", "client", "region"}, optional
        Draw one curve for each kind of operation or, of a Load, for each client or region; by default one for all.
    quantiles : sequence of float
        The quantiles to mark, from 0 to 1.
    scale : {"linear", "logit"}
        "logit" stretches the tail: 0.99 and 0.999 are as far apart as 0.9 and 0.99.
    label : str, optional
        The name of the run in the legend. Runs on the same axes get a colour each, and share their annotations.
    seed : int, optional
        The seed of the run, for the caption.

    Returns
    -------
    matplotlib.axes.Axes
        ``ax``, or the new one.

    Examples
    --------
    >>> import distlab as dl, numpy as np
    >>> latency = np.random.default_rng(7).lognormal(-5, 0.5, 1_000)
    >>> load = {"invoked": np.arange(1_000) / 100, "completed": np.arange(1_000) / 100 + latency,
    ...         "latency": latency, "status": np.zeros(1_000), "kind": np.repeat("put", 1_000)}
    >>> ax = dl.plot.latency_cdf(load, seed=7)
    >>> ax.get_xlabel()
    'latency'
    """
    expect(LIST, quantiles=quantiles)
    given.check_common(ax, seed)
    sources, is_mapping = named_loads(load, label)
    by = None if by is None else units.choice(by, "by", ("kind", "client", "region"))
    if by in ("client", "region"):
        sources, is_mapping, by = _divided(sources, by), True, None
    loads = [_with_kinds(Load.of(source), source) if by else Load.of(source) for _, source in sources]
    scale = units.choice(scale, "scale", ("linear", "logit"))
    ax = given.axes(ax)
    with sharing(ax) as curves:
        for (name, source), whole in zip(sources, loads, strict=True):
            groups = [(f"{kind}: ", part) for kind, part in _by_kind(whole)] if by else []
            if is_mapping:
                for index, (kind, group) in enumerate(groups or [("", whole)]):
                    with curves.add(name, is_styled=True, in_mapping=True) as run:
                        _cdf_curve(
                            ax,
                            group,
                            f"{name}: {kind}",
                            run.colour,
                            quantiles,
                            alone=len(sources) == 1 and not groups[1:],
                        )
                        _describe_distribution(run, None if index else source, whole, seed)
                continue
            with curves.add(name, main=groups[0][0].removesuffix(": ") if groups else "") as run:
                for colour, (kind, group) in zip(cycle(style.PALETTE), groups or [("", whole)], strict=False):
                    _cdf_curve(ax, group, kind, colour, quantiles, alone=not groups[1:])
                _describe_distribution(run, source, whole, seed)
                if name is not None or len(curves.runs) > 1:  # a name takes the place of the counts in the legend
                    run.caption.insert(0, ", ".join(omissions(whole.latencies())) or None)
        if len(curves.runs) == 1 and (not by or len(np.unique(loads[0].kind)) <= 1):
            _label_quantiles(ax, loads[0].latencies(), quantiles)
        _log_latencies(ax.xaxis, loads, sources[0][1], is_distribution=True)
        _share_axis(ax, scale, max(len(whole.latency) for whole in loads))
        curves.legend(loc="upper left" if scale == "logit" else "lower right")
    return ax


def _divided(sources: Sequence[tuple[str | None, Any]], by: Any) -> list[tuple[str | None, Any]]:
    """Return the latencies of each client or region of some named workloads."""
    found: list[tuple[str | None, Any]] = []
    for name, source in sources:
        if not isinstance(source, RunningLoad):
            raise ParameterError("by", by, "'kind' or None, since only the result of workload() knows its clients")
        parts = [(f"{name}, {part}" if name else part, latency) for part, latency in source.by(by).items()]
        found += parts or [(name or "workload", source)]
    return found


def _share_axis(ax: Axes, scale: str, count: int) -> None:
    """Label the axes of a distribution of ``count`` operations, and scale that of their fraction."""
    if scale == "logit":
        earlier = ax.get_ylim()[1] if ax.get_yscale() == "logit" else 0
        ax.set(yscale="logit", ylim=(0.01, max(1 - 0.5 / max(100, count), earlier)))
        ticks = [0.01, 0.1, 0.5, *(1 - 10.0**-i for i in range(1, 8))]
        shown = [it for it in ticks if it <= ax.get_ylim()[1]]
        ax.set_yticks(shown, [f"{it:.7g}" for it in shown])
        ax.set_yticks([], minor=True)
    else:
        ax.set(ylim=(0, 1.02))
    ax.set(xlabel="latency", ylabel="fraction of operations")
    ax.grid(axis="both", color=style.grid_colour(ax))


def _describe_distribution(run: Curve, source: Any, load: Load, seed: int | None) -> None:
    """Give a run its caption and caveats, and a remark if its distribution is not that of its steady state."""
    run.caption, run.caveats = (
        [_off_axis(load.latencies()._counted().exact), style.seed_text(seed)],
        caveats_of(source, "latency"),
    )
    if (latency := latency_of(source)) is not None:
        run.remark = latency._remark()


def _off_axis(latency: Floats) -> str | None:
    zeros = np.count_nonzero(latency == 0)
    return f"{zeros:,} of the latencies are 0 s, which is off the axis" if zeros else None


def _log_latencies(axis: Any, loads: Sequence[Load], source: Any, *, is_distribution: bool = False) -> None:
    """Make the axis of latencies logarithmic, and say why if it can show none."""
    ax, latency = axis.axes, np.concatenate([load.latency for load in loads])
    count = len(latency)
    all_failed = is_distribution and sum(load.latencies()._counted().refusals for load in loads) == count
    if all_failed or not (latency > 0).any():
        if not getattr(ax.dataLim, f"{axis.axis_name}1") > 0:  # no earlier curve gives the axis a range
            ax.set(**{f"{axis.axis_name}lim": (1e-3, 1.0)})
        if not count:
            reason = why_no_operations(source)
        elif all_failed:
            reason = f'All {count:,} operations have failed. Plot latency.only("fail") for the times to failure.'
        elif np.isnan(latency).all():
            reason = f"None of the {count:,} operations has a response. Run the cluster longer, or repair its faults."
        else:
            reason = (
                "Every response took 0 s, which a logarithmic axis cannot show. Give the nodes a service time, as in "
                'service="1ms", or the network a latency.'
            )
        nothing_to_draw(ax, reason)
    style.log_durations(axis)


def _read_faults(run: Curve, source: Any, load: Load, faults: Faults) -> list[float]:
    """Give a run these faults, or else those of its cluster. Return the times that no bin may span."""
    cluster, run.end = source._cluster if isinstance(source, RunningLoad) else source, load.end
    if not isinstance(cluster, Cluster):  # a history knows when its run changed, but not how
        run.faults, latency = style.readable_faults(faults), latency_of(source)
        return [*(start for start, _, _ in run.faults), *(() if latency is None else latency._changes or ())]
    course = Run.of_faults(cluster)
    if is_default := isinstance(faults, tuple) and not faults:
        run.caption.append(course.caveat)
    run.faults = style.readable_faults(course.faults(cluster._now) if is_default else faults)
    return [*fault_starts(cluster), *(start for start, _, _ in run.faults)]


def _cdf_curve(ax: Axes, load: Load, prefix: str, colour: str, quantiles: Sequence[float], *, alone: bool) -> None:
    latency = load.latencies()
    marked = [q for q in quantiles if not np.isnan(latency.quantile(q))]
    values = "" if alone else "".join(f", {quantile_text(latency, q)}" for q in marked)
    missing = "".join(f", {text}" for text in omissions(latency))
    label = f"{len(latency._counted().exact):,} operations{missing}{values}"
    if values and not missing and style.is_narrow(ax):  # each entry would take two lines
        label = values.removeprefix(", ")
    _draw_distribution(ax, load, colour, prefix + label)
    for q in marked:
        marker, gid = (">", "lower bound") if latency._is_lower_bound(q) else ("o", None)
        ax.plot([float(latency.quantile(q))], [q], marker, color=colour, markersize=4, zorder=3, gid=gid)


def _label_quantiles(ax: Axes, latency: Latency, quantiles: Sequence[float]) -> None:
    for i, q in enumerate(quantiles):
        if (value := float(latency.quantile(q))) > 0:
            ax.axvline(value, color="0.75", linewidth=0.8, linestyle=(0, (2, 2)), zorder=0)
            at, words = (value, 0.03 + 0.3 * (i % 3)), quantile_text(latency, q, "  ")
            style.write(ax, words, at, (-2, 0), ("data", "axes fraction"), rotation=90, ha="right")


def _draw_distribution(ax: Axes, load: Load, colour: str, label: str) -> tuple[Floats, Floats]:
    """Draw the Kaplan-Meier estimate of the CDF. Returns the sorted exact latencies, and its values."""
    counted, unknown = load.latencies()._counted(), np.count_nonzero(~load.answered) if load.now is None else 0
    latency, waits = np.sort(counted.exact), np.append(np.sort(counted.waits), np.full(unknown, math.inf))
    share = np.arange(1, len(latency) + 1) / max(len(latency), 1)
    if len(waits):
        still_waiting = np.arange(len(latency), 0, -1) + len(waits) - np.searchsorted(waits, latency)
        share = 1 - np.cumprod(1 - 1 / still_waiting)
    shown = _thin(len(latency))
    ax.step(latency[shown], share[shown], where="post", color=colour, linewidth=1.5, label=label)
    if len(waits) and len(latency) and latency[-1] < waits[-1] < math.inf:
        tail = np.geomspace(latency[-1] or waits[-1], waits[-1], 9)
        ax.plot(tail, np.full(len(tail), share[-1]), ":", color=colour, linewidth=1.5, gid="unanswered")
    return latency, share


@literal_text
def latency_steps(
    groups: Any,
    ax: Axes | None = None,
    *,
    quantile: float | None = 0.5,
    label: str | None = None,
    seed: int | None = None,
) -> Axes:
    """Plot the cumulative distributions of latency of several runs on the same axes.

    Parameters
    ----------
    groups : mapping of str to load or array_like, or a single load
        For each name a load (as for :func:`latency_cdf`), a :class:`distlab.Latency`, or latencies in seconds.
        Operations without a response (nan) count as in :func:`latency_cdf`, so a curve may end below 1.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on; by default those of a new figure.
    quantile : float, optional
        The quantile to mark and to show in the legend, as :meth:`distlab.Latency.quantile` defines it; or None.
    label : str, optional
        The name of the run in the legend. Runs on the same axes get a colour each, and share their annotations.
    seed : int, optional
        The seed of the run, for the caption.

    Returns
    -------
    matplotlib.axes.Axes
        ``ax``, or the new one.

    Raises
    ------
    ParameterError
        If there is no group, a latency is negative, or ``quantile`` is not from 0 to 1.
    ParameterTypeError
        If an argument has the wrong type.

    Examples
    --------
    >>> import distlab as dl
    >>> ax = dl.plot.latency_steps({"3 servers": [0.010, 0.012, 0.011], "5 servers": [0.015, 0.012, float("nan")]})
    >>> [it.get_text() for it in ax.get_legend().get_texts()]
    ['3 servers: p50 11 ms', '5 servers: p50 13.5 ms, 1 without a response']
    """
    is_one = isinstance(groups, Latency) or (is_load(groups) and not isinstance(groups, Mapping))
    label = given.label(label, groups)
    if is_one:
        groups = {label or "all": groups}
    expect(MAPPING, groups=groups)
    expect(NUMBER, NONE, quantile=quantile)
    given.check_common(ax, seed)
    if not groups:
        raise ParameterError("groups", groups, "at least one group")
    if quantile is not None:
        units.probability(quantile, "quantile")
    found = {str(name): _load_of(it, f"groups[{name!r}]") for name, it in groups.items()}
    ax = given.axes(ax)
    with sharing(ax) as curves:
        for (name, load), source in zip(found.items(), groups.values(), strict=True):
            with curves.add(label if is_one else name, is_styled=not is_one, in_mapping=not is_one) as run:
                _step_curve(ax, load, name, style.BLUE if is_one else run.colour, quantile)
                _describe_distribution(run, source, load, seed)
        _log_latencies(ax.xaxis, list(found.values()), next(iter(groups.values())), is_distribution=True)
        _share_axis(ax, "linear", 0)
        curves.legend(loc="lower right")
    return ax


def _step_curve(ax: Axes, load: Load, name: str, colour: str, quantile: float | None) -> None:
    latency = load.latencies()
    at = math.nan if quantile is None else float(latency.quantile(quantile))
    details = [] if quantile is None or math.isnan(at) else [quantile_text(latency, quantile)]
    details += omissions(latency)
    responses, share = _draw_distribution(ax, load, colour, f"{name}: {', '.join(details)}" if details else name)
    if quantile is not None and not math.isnan(at):
        step = np.append(0, share)[[np.searchsorted(responses, at), np.searchsorted(responses, at, "right")]]
        height = np.clip(quantile, *step)  # equal latencies make one high step
        ax.plot([at], [height], ">" if latency._is_lower_bound(quantile) else "o", color=colour, markersize=4)


def _load_of(source: Any, parameter: str) -> Load:
    """Read a load, or latencies in seconds with nan for operations without a response."""
    if is_load(source) or isinstance(source, Latency):
        return Load.of(source)
    found = given.numbers(source, parameter, "a load, or latencies in seconds")
    if found.ndim != 1:
        raise ParameterError(parameter, found.shape, "a one-dimensional array of latencies")
    if (found < 0).any() or np.isinf(found).any():
        raise ParameterError(parameter, source, "finite latencies of 0 or more, or nan")
    return Load.of(Latency(found))


def _thin(count: int) -> NDArray[np.int64]:
    """Return the indices of the sorted values to draw: evenly spaced ones, and more of them towards the tail."""
    if count <= 2_000:
        return np.arange(count)
    even = np.linspace(0, count - 1, 1_000)
    tail = count - 1 - np.geomspace(1, count - 1, 1_000)
    return np.unique(np.concatenate([even, tail, [count - 1]]).astype(np.int64))


@literal_text
@Rules(bins=not_with(draw="points"))
def latency_series(
    load: Any,
    ax: Axes | None = None,
    *,
    faults: Faults = (),
    draw: Literal["auto", "points", "quantiles"] = "auto",
    bins: int = 100,
    label: str | None = None,
    seed: int | None = None,
) -> Axes:
    """Plot the latency of operations over time, with the faults of the run shaded.

    Parameters
    ----------
    load : Load, Cluster, History or mapping
        As for :func:`latency_cdf`; named loads have a colour each. Operations that failed or are indeterminate are
        marked with crosses. An overdue one is a triangle at the time that it has waited so far, which is a
        lower bound of its latency. If a :class:`distlab.Load` has a changing rate or a trace, its offered rate is drawn
        on a second axis.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on; by default those of a new figure.
    faults : iterable of (start, end, label)
        The faults to shade; see :func:`fault_intervals`. For a cluster or a workload, by default those of its run.
    draw : {"auto", "points", "quantiles"}
        "points" draws one point for each operation, "quantiles" the median and the 99th percentile of each time bin,
        as :meth:`distlab.Load.summary` has them for that time, but with the start-up. "auto" draws points for up to
        5,000 operations.
    bins : int
        The number of time bins for the quantiles. The edge that is nearest to the start of a fault moves there.
    label : str, optional
        The name of the run in the legend. Runs on the same axes get a colour each, and share their annotations.
    seed : int, optional
        The seed of the run, for the caption.

    Returns
    -------
    matplotlib.axes.Axes
        ``ax``, or the new one.

    Examples
    --------
    >>> import distlab as dl, numpy as np
    >>> t = np.linspace(0, 10, 500)
    >>> load = {"invoked": t, "completed": t + 0.002, "latency": np.full(500, 0.002),
    ...         "status": np.zeros(500), "kind": np.repeat("get", 500)}
    >>> ax = dl.plot.latency_series(load, faults=[(4.0, 6.0, "n0 crashed")])
    >>> ax.get_ylabel()
    'latency'
    """
    from matplotlib.transforms import offset_copy

    expect(INTEGER, bins=bins)
    given.check_common(ax, seed)
    sources, is_mapping = named_loads(load, label)
    loads = [Load.of(source) for _, source in sources]
    draw = units.canonical(draw, ("auto", "points", "quantiles"))
    if draw not in ("auto", "points", "quantiles"):
        raise ParameterError("draw", draw, "'auto', 'points' or 'quantiles'")
    if not 1 <= bins <= MAX_BINS:
        raise ParameterError("bins", bins, f"at least 1 and at most {MAX_BINS:,}")
    ax = given.axes(ax, (7.2, 3.4))
    faults = faults if isinstance(faults, tuple) else style.readable_faults(faults)
    with sharing(ax) as curves:
        is_few = all(it.answered.sum() <= MAX_POINTS for it in loads) and not any(run.main_role for run in curves.runs)
        has_points = draw == "points" or (draw == "auto" and is_few)
        for (name, source), columns in zip(sources, loads, strict=True):
            with curves.add(name, main="" if has_points else "median", in_mapping=is_mapping) as run:
                run.caption = [_off_axis(columns.latency)]
                cuts = _read_faults(run, source, columns, faults)
                run.caption.append(style.seed_text(seed))
                run.caveats, run.offered = caveats_of(source, "latency"), _changing_rate(source)
                if has_points:
                    shown = _with_kinds(columns, source) if curves.is_single else columns
                    run.main = _points(ax, shown.pick(shown.answered), by_kind=curves.is_single)
                else:
                    _quantile_band(ax, columns, split_at(_edges(columns.invoked, bins), cuts))
                _mark_unsuccessful(ax, columns)
        _log_latencies(ax.yaxis, loads, sources[0][1])
        ax.set(xlabel="time of the request (s)", ylabel="latency")
        ax.grid(axis="y", color=style.grid_colour(ax))
        if _offered_on_second_axis(ax, _offered(curves)):
            beside = offset_copy(ax.transAxes, ax.figure.figure, x=style.scaled(52), units="points")
            style.legend(ax, loc="center left", bbox_to_anchor=(1.0, 0.5), bbox_transform=beside, markerscale=2)
        else:
            curves.legend(loc="center left", bbox_to_anchor=(1.0, 0.5), markerscale=2)
    return ax


def _points(ax: Axes, load: Load, *, by_kind: bool) -> list[Any]:
    """Draw a point for each operation, and return the artists. A run without any has one too, for the legend."""
    groups: list[tuple[str | None, Load]] = [*_by_kind(load)] if by_kind else []
    return [
        ax.plot(group.invoked, group.latency, ".", color=colour, markersize=2.5, alpha=0.6, label=kind)[0]
        for colour, (kind, group) in zip(cycle(style.PALETTE), groups or [(None, load)], strict=False)
    ]


def _changing_rate(load: Any) -> tuple[Floats, Floats] | None:
    """Return the times and rates offered by a workload, or by a cluster's only one, unless the rate is constant."""
    if isinstance(load, Cluster) and load._loaded == 1:
        load = RunningLoad(load, 0)
    line = load.offered() if isinstance(load, RunningLoad) else None
    return line if line is not None and len(np.unique(line[1])) > 1 else None


def _offered(curves: Curves) -> list[tuple[Floats, Floats, dict[str, Any]]]:
    """Return the times, rates and style of each changing offered rate. If all are equal, they share a line."""
    runs = [run for run in curves.runs if run.offered is not None]
    if len(runs) == len(curves.runs) and all(np.array_equal(run.offered, runs[0].offered) for run in runs):
        return [(runs[0].offered[0], runs[0].offered[1], _OFFERED)]
    looks = [_OFFERED | {"color": run.colour, "label": f"{run.name}: offered rate"} for run in runs]
    return [(run.offered[0], run.offered[1], look) for run, look in zip(runs, looks, strict=True)]


def _offered_on_second_axis(ax: Axes, lines: list[tuple[Floats, Floats, dict[str, Any]]]) -> bool:
    """Draw changing offered rates with an axis on the right, and return whether there is one."""
    if not lines:
        return False
    top = 1.15 * max(rates.max() for _, rates, _ in lines)
    # The lines are drawn on `ax` itself, so that they are in the legend, and pyplot's current axes stay the same.
    for times, rates, look in lines:
        ax.plot(times, rates / top, transform=ax.get_xaxis_transform(), scaley=False, **look)
    right = ax.inset_axes((1, 0, 1e-6, 1), xticks=[], ylim=(0, top))
    right.yaxis.tick_right()
    right.yaxis.set_label_position("right")
    right.set_ylabel("offered rate (requests / s)")
    return True


def _quantile_band(ax: Axes, load: Load, edges: Floats) -> None:
    parts = load.by_bin(edges)
    p99 = draw_statistic(ax, edges, parts, "p99", color=style.VERMILLION, linewidth=1.2, markersize=3)
    median = draw_statistic(ax, edges, parts, "median", color=style.BLUE, linewidth=1.5, markersize=3)
    ax.fill_between((edges[1:] + edges[:-1]) / 2, median, p99, color=style.BLUE, alpha=0.12, linewidth=0)


def _mark_unsuccessful(ax: Axes, load: Load) -> None:
    """Mark the operations that did not succeed. One without a response is at the time that it has waited."""
    waited = np.where(load.answered, load.latency, load.end - load.invoked)
    for chosen, name, marker in (
        (load.answered & (load.status == FAIL), "failed ({:,})", "x"),
        (load.answered & (load.status == INFO), "indeterminate ({:,})", "+"),
        (load.overdue, "no response ({:,}),\nat the time waited so far", "^"),
    ):
        if count := np.count_nonzero(chosen):
            shown = np.flatnonzero(chosen)[:: math.ceil(count / MAX_POINTS)]
            look: dict[str, Any] = {"markersize": 3.5, "markeredgewidth": 0.6, "markerfacecolor": "none", "zorder": 3}
            look["gid"] = {"^": "unanswered", "+": "indeterminate"}.get(marker)
            ax.plot(load.invoked[shown], waited[shown], marker, color="0.2", label=name.format(count), **look)


@literal_text
def throughput(
    load: Any,
    ax: Axes | None = None,
    *,
    bin_width: units.Duration | None = None,
    faults: Faults = (),
    label: str | None = None,
    seed: int | None = None,
) -> Axes:
    """Plot the rate of successful responses over time, and that of the requests that have failed or are overdue.

    Parameters
    ----------
    load : Load, Cluster, History or mapping
        As for :func:`latency_cdf`; named loads have a colour each. If a :class:`distlab.Load` has a changing rate or a
        trace, its offered rate is drawn too.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on; by default those of a new figure.
    bin_width : duration, optional
        The width of the time bins; by default a hundredth of the run, rounded up to whole periods if responses are
        periodic. The edge that is nearest to the start of a fault moves there.
    faults : iterable of (start, end, label)
        The faults to shade; see :func:`fault_intervals`. For a cluster or a workload, by default those of its run.
    label : str, optional
        The name of the run in the legend. Runs on the same axes get a colour each, and share their annotations.
    seed : int, optional
        The seed of the run, for the caption.

    Returns
    -------
    matplotlib.axes.Axes
        ``ax``, or the new one.

    Examples
    --------
    >>> import distlab as dl, numpy as np
    >>> t = np.linspace(0, 10, 500)
    >>> load = {"invoked": t, "completed": t + 0.002, "latency": np.full(500, 0.002),
    ...         "status": np.zeros(500), "kind": np.repeat("get", 500)}
    >>> dl.plot.throughput(load, bin_width="500ms").get_ylabel()
    'operations / s'
    """
    given.check_common(ax, seed)
    sources, is_mapping = named_loads(load, label)
    loads = [Load.of(source) for _, source in sources]
    width = None if bin_width is None else style.seconds(bin_width, "bin_width")
    if width is not None and not (math.isfinite(width) and width > 0):
        raise ParameterError("bin_width", bin_width, "a positive number of seconds, or text such as '100ms'")
    ax = given.axes(ax, (7.2, 2.8))
    faults = faults if isinstance(faults, tuple) else style.readable_faults(faults)
    offered = [_changing_rate(source) for _, source in sources]
    times = [*(it.invoked for it in loads), *(it.completed[np.isfinite(it.completed)] for it in loads)]
    # A closed loop sends nothing while it waits, and the axis must not end where its outage begins.
    times += [np.array([it.end]) for it in loads if not it.answered.all()]
    edges = _edges(np.concatenate([*times, *(line[0] for line in offered if line)]), 100, width)
    if edges[-2] < (end := max(it.end for it in loads)) < edges[-1]:  # the rest of the last bin has not been observed
        edges[-1] = end
    with sharing(ax) as curves:
        for (name, source), columns, line in zip(sources, loads, offered, strict=True):
            with curves.add(name, main="succeeded", in_mapping=is_mapping) as run:
                own = _in_whole_periods(edges, columns) if width is None else edges
                _rates(ax, columns, split_at(own, _read_faults(run, source, columns, faults)))
                run.caption.append(style.seed_text(seed))
                run.caveats, run.offered = caveats_of(source, "throughput"), line
        for at, rates, look in _offered(curves):
            ax.plot(at, rates, **look)
        ax.set(xlabel="time (s)", ylabel="operations / s", xlim=(edges[0], edges[-1]))
        ax.set_ylim(bottom=0)
        if not any(len(it.invoked) for it in loads):
            nothing_to_draw(ax, why_no_operations(sources[0][1]))
        ax.grid(axis="y", color=style.grid_colour(ax))
        curves.legend(loc="center left", bbox_to_anchor=(1.0, 0.5))
    return ax


def _in_whole_periods(edges: Floats, load: Load) -> Floats:
    """Return bins that span whole periods if responses are periodic. Others would show a constant rate as a wave."""
    times, width = np.sort(load.completed[load.succeeded]), edges[1] - edges[0]
    # Clients that start together stay in lockstep, so each period has one response for each of them.
    clients = np.count_nonzero(load.invoked == load.invoked.min(initial=np.inf))
    if not clients or len(times) < 20 * clients:
        return edges
    cycles = times[clients:] - times[:-clients]
    regular = cycles[np.isclose(cycles, np.median(cycles), rtol=0.05, atol=0)]
    if len(regular) < 0.8 * len(cycles) or (period := regular.mean()) < width / 20:
        return edges
    inner = np.arange(times[0] - period / 2, edges[-1], period * math.ceil(width / period))
    margin = max(width, 5 * period)  # the first and the last bin end within a period, so they need several
    return np.concatenate([edges[:1], inner[(inner > edges[0] + margin) & (inner < edges[-1] - margin)], edges[-1:]])


def _rates(ax: Axes, load: Load, edges: Floats) -> None:
    ax.stairs(load.throughput(edges), edges, color=style.BLUE, linewidth=1.3, label="succeeded")
    for chosen, name, colour in (
        (load.answered & (load.status != OK), "failed or indeterminate", style.VERMILLION),
        (load.overdue, "no response", style.GREY),
    ):
        if chosen.any():
            ax.stairs(rate(load.invoked[chosen], edges), edges, color=colour, linewidth=1.3, label=name)


def _edges(times: Floats, bins: int, width: float | None = None) -> Floats:
    """Return the edges of bins that cover ``times``."""
    low, high = (float(times.min()), float(times.max())) if len(times) else (0.0, 1.0)
    if high <= low:
        high = low + 1.0
    if width is None:
        return np.linspace(low, high, bins + 1)
    if (high - low) / width > MAX_BINS:
        raise ParameterError("bin_width", width, f"a width that gives at most {MAX_BINS:,} bins")
    return np.arange(max(math.ceil((high - low) / width), 1) + 1, dtype=np.float64) * width + low


def _with_kinds(load: Load, source: Any) -> Load:
    """Return the operations of a source with the kinds that its summary has."""
    if "txn" not in load.kind:
        return load
    if isinstance(source, RunningLoad):
        return replace(load, kind=source._kinds_of())
    if isinstance(history := history_of(source), History):
        return replace(load, kind=request_kinds(load.kind, history.columns["argument"]))
    return load


def _by_kind(load: Load) -> Iterator[tuple[str, Load]]:
    for name in np.unique(load.kind):
        yield str(name), load.pick(load.kind == name)
