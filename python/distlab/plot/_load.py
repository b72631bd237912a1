"""Plots of client operations: distributions of latency, latency over time, and throughput."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Literal

import numpy as np
from numpy.typing import NDArray

from .. import units
from .._expect import INTEGER, LIST, MAPPING, NONE, NUMBER, expect
from ..checkers.records import Latency
from ..cluster import Cluster
from ..cluster.workload import Load as RunningLoad
from ..errors import ParameterError, ParameterTypeError
from . import _arguments as given
from . import _style as style
from ._changes import fault_intervals
from ._empty import nothing_to_draw
from ._records import FAIL, INFO, OK, FaultInterval, Floats, Load
from ._sources import why_no_operations
from ._text import literal_text

if TYPE_CHECKING:
    from matplotlib.axes import Axes

Faults = Iterable[FaultInterval | tuple[float, float, str]]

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
    by: Literal["kind"] | None = None,
    quantiles: Sequence[float] = (0.5, 0.99, 0.999),
    scale: Literal["linear", "logit"] = "linear",
    seed: int | None = None,
) -> Axes:
    """Plot the cumulative distribution of latency: the fraction of operations that completed within a given time.

    Parameters
    ----------
    load : Load, Cluster, History, Latency or mapping
        The operations; of a cluster, all in its history. A mapping has the columns ``invoked, completed, latency``
        (seconds; nan while pending), ``status`` (0 ok, 1 failed, 2 unknown) and ``kind`` (text). Every operation with a
        response counts, as in :meth:`distlab.Latency.quantile`; the legend says how many of them did not succeed. Pass
        ``load.latency.only("ok")`` to leave those out. A mapping of names to any of these, such as
        ``{"measured": load, "simulated": guess}``, draws a curve for each name.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on; by default those of a new figure.
    by : "kind", optional
        Draw one curve for each kind of operation; by default one for all.
    quantiles : sequence of float
        The quantiles to mark, from 0 to 1.
    scale : {"linear", "logit"}
        "logit" stretches the tail: 0.99 and 0.999 are as far apart as 0.9 and 0.99.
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
    sources = _named_loads(load)
    loads = [(prefix, Load.of(source)) for prefix, source in sources]
    latency = np.concatenate([it.latency for _, it in loads])
    units.choice(scale, "scale", ("linear", "logit"))
    if by not in (None, "kind"):
        raise ParameterError("by", by, "'kind' or None")
    ax = given.axes(ax)
    groups = []
    for prefix, whole in loads:
        kinds = [(f"{prefix}{kind}: ", part) for kind, part in _by_kind(whole)] if by else []
        groups += kinds or [(prefix, whole)]
    for colour, (prefix, group) in zip(_cycle(), groups, strict=False):
        _cdf_curve(ax, group, prefix, colour, quantiles, alone=len(groups) == 1)
    hidden = _log_latencies(ax.xaxis, latency, sources[0][1])
    if scale == "logit":
        ax.set(yscale="logit", ylim=(0.01, 1 - 0.5 / max(100, *(len(it.latency) for _, it in loads))))
        ticks = [0.01, 0.1, 0.5, *(1 - 10.0**-i for i in range(1, 8))]
        shown = [it for it in ticks if it <= ax.get_ylim()[1]]
        ax.set_yticks(shown, [f"{it:.7g}" for it in shown])
        ax.set_yticks([], minor=True)
    else:
        ax.set(ylim=(0, 1.02))
    ax.set(xlabel="latency", ylabel="fraction of completed operations")
    ax.grid(axis="both", color="0.92")
    style.legend(ax, loc="upper left" if scale == "logit" else "lower right")
    style.caption(ax, hidden, style.seed_text(seed))
    return ax


def _is_load(source: Any) -> bool:
    """Return whether ``source`` holds whole operations, as opposed to a single column."""
    return isinstance(source, Mapping | Cluster) or isinstance(getattr(source, "columns", None), Mapping)


def _named_loads(load: Any) -> list[tuple[str, Any]]:
    """Return each load of a mapping of names with its prefix for the legend, or a single load without a prefix."""
    if not isinstance(load, Mapping):
        return [("", load)]
    if not load:
        raise ParameterError("load", load, "a mapping with at least one load, or with the columns of one")
    others = [name for name, it in load.items() if not (isinstance(it, Latency) or _is_load(it))]
    if any(name in Load.__dataclass_fields__ for name in others):
        return [("", load)]
    if others:
        allowed = "a Load, Cluster, History or Latency, or a mapping of columns"
        raise ParameterTypeError(f"load[{others[0]!r}]", load[others[0]], allowed)
    return [(f"{name}: ", it) for name, it in load.items()]


def _log_latencies(axis: Any, latency: Floats, source: Any) -> str | None:
    """Make the axis of latencies logarithmic, and say why if it can show none. Returns a caption if it hides some."""
    ax, count = axis.axes, len(latency)
    if not (latency > 0).any():
        if not getattr(ax.dataLim, f"{axis.axis_name}1") > 0:  # no earlier curve gives the axis a range
            ax.set(**{f"{axis.axis_name}lim": (1e-3, 1.0)})
        if not count:
            reason = why_no_operations(source)
        elif np.isnan(latency).all():
            reason = f"None of the {count:,} operations has a response. Run the cluster longer, or repair its faults."
        else:
            reason = (
                "Every response took 0 s, which a logarithmic axis cannot show. Give the nodes a service time, as in "
                'service="1ms", or the network a latency.'
            )
        nothing_to_draw(ax, reason)
    style.log_durations(axis)
    zeros = np.count_nonzero(latency == 0)
    return f"{zeros:,} of the latencies are 0 s, which is off the axis" if zeros else None


def _faults(source: Any, given: Faults) -> Faults:
    """Return the faults to shade: those of a cluster, unless others are given."""
    if isinstance(source, Cluster) and isinstance(given, tuple) and not given:
        return fault_intervals(source, source.now, detailed=True)
    return given


def _cdf_curve(ax: Axes, load: Load, prefix: str, colour: str, quantiles: Sequence[float], *, alone: bool) -> None:
    latency = np.sort(load.latency[load.answered])
    unanswered = len(load.latency) - len(latency)
    unsuccessful = np.count_nonzero(load.status[load.answered])
    missing = f" ({unsuccessful:,} not ok)" if unsuccessful else ""
    missing += f", {unanswered:,} without a response" if unanswered else ""
    marked = [(q, f"p{100 * q:g}", float(load.quantile(q))) for q in quantiles if len(latency)]
    values = "" if alone else "".join(f", {name} {style.duration(value)}" for _, name, value in marked)
    text = f"{prefix}{len(latency):,} operations{missing}{values}"
    if not len(latency):
        ax.plot([], [], color=colour, label=text)
        return
    shown = _thin(len(latency))
    ax.step(latency[shown], (shown + 1) / len(latency), where="post", color=colour, linewidth=1.5, label=text)
    for i, (q, name, value) in enumerate(marked):
        ax.plot([value], [q], "o", color=colour, markersize=4, zorder=3)
        if alone and value > 0:
            ax.axvline(value, color="0.75", linewidth=0.8, linestyle=(0, (2, 2)), zorder=0)
            at = (value, 0.04 + 0.24 * (i % 3))
            words = f"{name}  {style.duration(value)}"
            style.write(ax, words, at, (-2, 0), ("data", "axes fraction"), rotation=90, ha="right")


@literal_text
def latency_steps(
    groups: Mapping[str, Any],
    ax: Axes | None = None,
    *,
    quantile: float | None = 0.5,
    seed: int | None = None,
) -> Axes:
    """Plot the cumulative distributions of latency of several runs on the same axes.

    Parameters
    ----------
    groups : mapping of str to load or array_like
        For each name a load (as for :func:`latency_cdf`), a :class:`distlab.Latency`, or latencies in seconds.
        Operations without a response (nan) are counted, so a curve that has some ends below 1.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on; by default those of a new figure.
    quantile : float, optional
        The quantile of the completed operations to mark with a dot and show in the legend, or None.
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
    expect(MAPPING, groups=groups)
    expect(NUMBER, NONE, quantile=quantile)
    given.check_common(ax, seed)
    if not groups:
        raise ParameterError("groups", groups, "at least one group")
    if quantile is not None:
        units.probability(quantile, "quantile")
    found = {str(name): _latencies(it, f"groups[{name!r}]") for name, it in groups.items()}
    ax = given.axes(ax)
    for colour, (name, latency) in zip(_cycle(), found.items(), strict=False):
        answered = np.sort(latency[np.isfinite(latency)])
        missing = len(latency) - len(answered)
        details = [f"{missing:,} without a response"] if missing else []
        if quantile is not None and len(answered):
            at = float(Latency(answered).quantile(quantile))
            details.insert(0, f"p{100 * quantile:g} {style.duration(at)}")
            ax.plot([at], [np.searchsorted(answered, at, "right") / len(latency)], "o", color=colour, markersize=4)
        text, shown = f"{name}: {', '.join(details)}" if details else name, _thin(len(answered))
        share = (shown + 1) / max(len(latency), 1)
        ax.step(answered[shown], share, where="post", color=colour, linewidth=1.5, label=text)
    hidden = _log_latencies(ax.xaxis, np.concatenate(list(found.values())), next(iter(groups.values())))
    ax.set(ylim=(0, 1.02), xlabel="latency", ylabel="fraction of operations")
    ax.grid(axis="both", color="0.92")
    style.legend(ax, loc="lower right")
    style.caption(ax, hidden, style.seed_text(seed))
    return ax


def _latencies(source: Any, parameter: str) -> Floats:
    """Return the latencies in seconds, with nan for operations without a response."""
    if _is_load(source):
        return Load.of(source).latency
    found = given.numbers(source, parameter, "a load, or latencies in seconds")
    if found.ndim != 1:
        raise ParameterError(parameter, found.shape, "a one-dimensional array of latencies")
    if (found < 0).any() or np.isinf(found).any():
        raise ParameterError(parameter, source, "finite latencies of 0 or more, or nan")
    return found


def _thin(count: int) -> NDArray[np.int64]:
    """Return the indices of the sorted values to draw: evenly spaced ones, and more of them towards the tail."""
    if count <= 2_000:
        return np.arange(count)
    even = np.linspace(0, count - 1, 1_000)
    tail = count - 1 - np.geomspace(1, count - 1, 1_000)
    return np.unique(np.concatenate([even, tail, [count - 1]]).astype(np.int64))


@literal_text
def latency_series(
    load: Any,
    ax: Axes | None = None,
    *,
    faults: Faults = (),
    draw: Literal["auto", "points", "quantiles"] = "auto",
    bins: int = 100,
    seed: int | None = None,
) -> Axes:
    """Plot the latency of operations over time, with the faults of the run shaded.

    Parameters
    ----------
    load : Load, Cluster, History or mapping
        As for :func:`latency_cdf`. Operations that failed or are indeterminate are also marked at the top. If a
        :class:`distlab.Load` has a changing rate or a trace, its offered rate is drawn on a second axis.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on; by default those of a new figure.
    faults : iterable of (start, end, label)
        The faults to shade, with times in seconds; see :func:`fault_intervals`. For a cluster, by default its own.
    draw : {"auto", "points", "quantiles"}
        "points" draws one point for each operation, "quantiles" the median and the 99th percentile of each time bin.
        "auto" draws points for up to 5,000 operations.
    bins : int
        The number of time bins for the quantiles.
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
    columns = Load.of(load)
    if draw not in ("auto", "points", "quantiles"):
        raise ParameterError("draw", draw, "'auto', 'points' or 'quantiles'")
    if not 1 <= bins <= MAX_BINS:
        raise ParameterError("bins", bins, f"at least 1 and at most {MAX_BINS:,}")
    ax = given.axes(ax, (7.2, 3.4))
    good = columns.pick(columns.answered)
    if draw == "points" or (draw == "auto" and len(good.latency) <= MAX_POINTS):
        for colour, (name, group) in zip(_cycle(), _by_kind(good), strict=False):
            ax.plot(group.invoked, group.latency, ".", color=colour, markersize=2.5, alpha=0.6, label=name)
    else:
        _quantile_band(ax, good, bins)
    hidden = _log_latencies(ax.yaxis, columns.latency, load)
    _mark_unsuccessful(ax, columns)
    ax.set(xlabel="time of the request (s)", ylabel="latency")
    ax.grid(axis="y", color="0.92")
    has_second_axis = _offered_on_second_axis(ax, load)
    style.shade_faults(ax, _faults(load, faults))
    beside = offset_copy(ax.transAxes, ax.figure.figure, x=52 if has_second_axis else 0, units="points")
    style.legend(ax, loc="center left", bbox_to_anchor=(1.0, 0.5), bbox_transform=beside, markerscale=2)
    style.caption(ax, hidden, style.seed_text(seed))
    return ax


def _changing_rate(load: Any) -> tuple[Floats, Floats] | None:
    """Return the times and rates offered by a workload, or by a cluster's only one, unless the rate is constant."""
    if isinstance(load, Cluster) and load._loaded == 1:
        load = RunningLoad(load, 0)
    line = load.offered() if isinstance(load, RunningLoad) else None
    return line if line is not None and len(np.unique(line[1])) > 1 else None


def _offered_on_second_axis(ax: Axes, load: Any) -> bool:
    """Draw a changing offered rate with an axis on the right, and return whether there is one."""
    if (line := _changing_rate(load)) is None:
        return False
    times, rates = line
    top = 1.15 * rates.max()
    # The line is drawn on `ax` itself, so that it is in the legend, and pyplot's current axes stay the same.
    ax.plot(times, rates / top, transform=ax.get_xaxis_transform(), scaley=False, **_OFFERED)
    right = ax.inset_axes((1, 0, 1e-6, 1), xticks=[], ylim=(0, top))
    right.yaxis.tick_right()
    right.yaxis.set_label_position("right")
    right.set_ylabel("offered rate (requests / s)")
    return True


def _quantile_band(ax: Axes, load: Load, bins: int) -> None:
    edges = _edges(load.invoked, bins)
    middle = (edges[1:] + edges[:-1]) / 2
    which = np.clip(np.searchsorted(edges, load.invoked, side="right") - 1, 0, bins - 1)
    order = np.argsort(which, kind="stable")
    parts = np.split(load.latency[order], np.searchsorted(which[order], np.arange(1, bins)))
    rows = [Latency(part).quantile((0.5, 0.99)) if len(part) else (math.nan, math.nan) for part in parts]
    median, p99 = np.asarray(rows, dtype=np.float64).T
    ax.plot(middle, p99, color=style.VERMILLION, linewidth=1.2, marker=".", markersize=3, label="p99")
    ax.plot(middle, median, color=style.BLUE, linewidth=1.5, marker=".", markersize=3, label="median")
    ax.fill_between(middle, median, p99, color=style.BLUE, alpha=0.12, linewidth=0)


def _mark_unsuccessful(ax: Axes, load: Load) -> None:
    """Mark failed and indeterminate operations along the top edge."""
    marks = ((FAIL, "failed", style.BLACK, "x"), (INFO, "indeterminate", style.VERMILLION, "|"))
    for row, (code, name, colour, marker) in enumerate(marks):
        at = load.invoked[load.status == code]
        if len(at):
            height = np.full(len(at), 0.97 - 0.05 * row)
            ax.plot(
                at,
                height,
                marker,
                color=colour,
                markersize=5,
                linestyle="none",
                clip_on=False,
                transform=ax.get_xaxis_transform(),
                label=f"{name} ({len(at):,})",
            )


@literal_text
def throughput(
    load: Any,
    ax: Axes | None = None,
    *,
    bin_width: float | None = None,
    faults: Faults = (),
    seed: int | None = None,
) -> Axes:
    """Plot the rate of successful operations over time, and that of failed or indeterminate ones.

    Parameters
    ----------
    load : Load, Cluster, History or mapping
        As for :func:`latency_cdf`. If a :class:`distlab.Load` has a changing rate or a trace, its offered rate is drawn
        too.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on; by default those of a new figure.
    bin_width : float, optional
        The width of the time bins in seconds; a hundredth of the run by default.
    faults : iterable of (start, end, label)
        The faults to shade, with times in seconds; see :func:`fault_intervals`. For a cluster, by default its own.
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
    >>> dl.plot.throughput(load, bin_width=0.5).get_ylabel()
    'operations / s'
    """
    expect(NUMBER, NONE, bin_width=bin_width)
    given.check_common(ax, seed)
    columns = Load.of(load)
    if bin_width is not None and not (math.isfinite(bin_width) and bin_width > 0):
        raise ParameterError("bin_width", bin_width, "a positive number of seconds")
    ax = given.axes(ax, (7.2, 2.8))
    known = columns.completed[np.isfinite(columns.completed)]
    offered = _changing_rate(load)
    edges = _edges(np.concatenate([columns.invoked, known, offered[0] if offered else []]), 100, bin_width)
    succeeded = columns.completed[columns.answered & (columns.status == OK)]
    lost = columns.invoked[columns.status != OK]
    for times, colour, name in (
        (succeeded, style.BLUE, "succeeded"),
        (lost, style.VERMILLION, "failed or indeterminate"),
    ):
        if len(times) or colour == style.BLUE:
            rate = np.histogram(times, edges)[0] / np.diff(edges)
            ax.stairs(rate, edges, color=colour, linewidth=1.3, label=name)
    if offered is not None:
        ax.plot(*offered, **_OFFERED)
    ax.set(xlabel="time (s)", ylabel="operations / s", xlim=(edges[0], edges[-1]))
    ax.set_ylim(bottom=0)
    if not len(columns.invoked):
        nothing_to_draw(ax, why_no_operations(load))
    ax.grid(axis="y", color="0.92")
    style.shade_faults(ax, _faults(load, faults))
    style.legend(ax, loc="center left", bbox_to_anchor=(1.0, 0.5))
    style.caption(ax, style.seed_text(seed))
    return ax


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


def _by_kind(load: Load) -> Iterator[tuple[str, Load]]:
    for name in np.unique(load.kind):
        yield str(name), load.pick(load.kind == name)


def _cycle() -> Iterator[str]:
    while True:
        yield from style.PALETTE
