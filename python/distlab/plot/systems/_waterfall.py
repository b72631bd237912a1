"""Plots of where the time of requests went: for one request of a system, and for the median and the tail."""

from __future__ import annotations

import math
import reprlib
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any

import numpy as np

from ... import units
from ...cluster.workloads.workload import Load
from ...errors import ParameterError, ParameterTypeError
from ...measure.breakdown import (
    INSIDE,
    LOST,
    NETWORK,
    RETRIES,
    WAITING,
    WORK,
    Times,
    caveats_of,
    rows_of,
    total,
    uses_of,
)
from ...measure.load_summary import LoadSummary
from ..common import _arguments as given
from ..common import _style as style
from ..common._bars import shortened
from ..common._caveat_marks import write_below_panels
from ..common._curves import Curve
from ..common._empty import nothing_to_draw
from ..common._fitting import NARROW, PAGE, room, rows_that_fit
from ..common._text import literal_text
from ..runs._run import Run
from ._tiers import NO_REQUEST, short

if TYPE_CHECKING:
    from matplotlib.axes import Axes

    from ...systems.joined import System
    from ...systems.joined.spans import Span

CALL = "call in progress"
COLOURS = {
    WAITING: style.ORANGE,
    WORK: style.BLUE,
    NETWORK: style.SKY,
    RETRIES: style.VERMILLION,
    LOST: style.PURPLE,
    INSIDE: "#00452F",  # the usual green is too like the blue of work in a grey print
    CALL: "#C9CDD2",
}
_KIND_COLOURS = {
    "queue": style.ORANGE,
    "processor": style.BLUE,
    "disk": style.GREEN,
    "retry": style.VERMILLION,
    "election": style.PURPLE,
    "lock": style.BROWN,
    "unattributed": "#C9CDD2",
}
_SPARE = ("#332288", "#DDCC77", "#882255", "#44AA99", "#999933", "#CC6677", "#666666", "#AA4499", "#117733")
"""Further colours of Paul Tol's muted scheme, for the kinds of a recorded path."""

_LEGEND = {RETRIES: "earlier tries and backoff", LOST: "lost or dropped", INSIDE: "inside a store or node"}

MAX_ROWS = 45
"""The most spans that are drawn: those on the critical path, and then the outermost."""


@literal_text
def waterfall(
    system: System, request: Any = None, ax: Axes | None = None, *, quantile: float | None = None, window: Any = None
) -> Axes:
    """Plot one request of a system as a tree of spans: :meth:`distlab.System.plot_request`."""
    from ...systems.joined.latency import request_at, request_named
    from ...systems.joined.spans import Spans

    given.check_common(ax)
    rank = 1.0 if quantile is None else units.probability(quantile, "quantile")
    times = (0, math.inf) if window is None else given.window(window)
    if request is None:
        found = request_at(system, rank, times)
        title = "The slowest request: " if rank == 1 else f"The request at p{100 * rank:g}: "
    elif quantile is not None or window is not None:
        raise ParameterError("request", request, "None together with quantile= or window=, which choose a request")
    else:
        found, title = request_named(system, request), ""
    if found is None:
        nothing_to_draw(ax := given.axes(ax), NO_REQUEST)
        return ax
    op = system[found[0]]._view.operation(found[1])
    root = Spans(system, (op["called_ns"], None if op["replied_ns"] is None else op["replied_ns"] + 1)).of(*found)
    depths = dict(_walk(root, 0))
    critical = set(_awaited(root))
    is_narrow = ax is not None and style.is_narrow(ax, PAGE)
    most = min(rows_that_fit(ax, 14, margin=85), MAX_ROWS) if ax and is_narrow else MAX_ROWS
    kept = set(sorted(depths, key=lambda span: (span not in critical, depths[span]))[:most])
    rows = [span for span in depths if span in kept]
    ax = given.axes(ax, (9.6, 1.9 + 0.27 * len(rows)))
    _draw_spans(ax, rows, 0.3 if is_narrow else 0.64)
    _name_spans(ax, {span: "  " * min(depths[span], 12) + _label(span) for span in rows})
    sent, ended = units.seconds(root.start), units.seconds(root.end)
    ax.set_title(
        f"{title}{_request_text(root)}, sent at {units.number_text(sent)} s",
        loc="right" if is_narrow else "left",  # a wide legend may push narrow axes to the right
        fontsize=style.scaled(9 if is_narrow else 11),
        pad=style.scaled(4 if style.is_narrow(ax, NARROW) else 24),
    )
    run = Run.of_faults(system)
    faults = [fault for fault in run.faults(system._now) if fault.start <= ended and fault.end >= sent]
    during = "; ".join(f"{fault.label} at {units.number_text(fault.start)} s" for fault in faults[-2:])
    omitted = f"{len(depths) - len(rows):,} more spans are left out" if len(depths) > len(rows) else None
    pale = "pale: not on the critical path" if kept - critical else None
    style.caption(ax, during, run.caveat, omitted, pale, style.seed_text(system.seed))
    return ax


def _walk(span: Span, depth: int) -> Iterator[tuple[Span, int]]:
    yield span, depth
    for child in span.children:
        yield from _walk(child, depth + 1)


def _awaited(span: Span) -> Iterator[Span]:
    yield span
    for segment in span.segments:
        if not isinstance(segment.use, str):
            yield from _awaited(segment.use)


def _request_text(span: Span) -> str:
    op = span.op or {}
    key = op["key"] if isinstance(op["key"], str) else "" if op["key"] is None else reprlib.repr(op["key"])
    return short(f"{op['kind']} {key}".strip())


def _label(span: Span) -> str:
    return f"{short(span.label)}: {_request_text(span)}" if span.op else short(span.label)


def _name_spans(ax: Axes, labels: dict[Span, str]) -> None:
    """Write the label and the duration of each span on both sides of the axes or, if they are narrow, above its bar."""
    is_narrow, width = style.is_narrow(ax, PAGE), max(map(len, labels.values()))
    ticks = [] if is_narrow else [label.ljust(width) for label in labels.values()]
    ax.set_yticks(range(len(ticks)), ticks, family="monospace", size=style.scaled(9))
    for span, tick in zip(labels, ax.get_yticklabels(), strict=False):
        tick.set_fontweight("bold" if span.op else "normal")
    for row, (span, label) in enumerate(labels.items()):
        took = "" if span.problem == "not served" else style.duration(units.seconds(span.end - span.start))
        words = ", ".join(filter(None, (took, span.remark, span.problem)))
        colour, coords = style.VERMILLION if span.problem else "0.15", ("axes fraction", "data")
        if is_narrow:
            name = shortened(label, max(int(room(ax)[0] / style.scaled(4.2)) - len(words), 8))
            look: dict[str, Any] = {"va": "bottom", "fontsize": style.scaled(7)}
            style.write(ax, name, (0, row - 0.17), (2, 0), coords, **look)
            style.write(ax, words, (1, row - 0.17), (0, 0), coords, ha="right", color=colour, **look)
        else:
            style.write(ax, words, (1, row), (5, 0), coords, va="center", color=colour)
    ax.set_ylim((len(labels) - 0.7, -0.8) if is_narrow else (len(labels) - 0.4, -0.6))


def _draw_spans(ax: Axes, rows: list[Span], thickness: float) -> None:
    """Draw a bar for each span, which takes the share ``thickness`` of its row. Spans may outlast the request."""
    root, places = rows[0], {span: row for row, span in enumerate(rows)}
    length = min(max(span.end for span in rows) - root.start, 1.5 * (root.end - root.start)) or 1e6
    unit, scale = _unit(length / units.SECOND)
    scale /= units.SECOND

    def bar(row: int, start: int, end: int, use: str, linewidth: float = 0, **look: Any) -> None:
        height, box = thickness / (3 if use == CALL else 1), ((start - root.start) * scale, (end - start) * scale)
        ax.broken_barh([box], (row - height / 2, height), color=COLOURS[use], linewidth=linewidth, **look)

    uses = set()
    for row, span in enumerate(rows):
        for segment in span.segments:
            uses.add(use := segment.use if isinstance(segment.use, str) else CALL)
            bar(row, segment.start, segment.end, use, alpha=1 if use == CALL else 0.35)
        end, colour = (span.end - root.start) * scale, style.VERMILLION if span.problem else "0.15"
        if end > length * scale:
            ax.plot([1.01 * length * scale], [row], ">", color=colour, markersize=4)
        elif span.problem or span.start == span.end:
            ax.plot([end], [row], "x" if span.problem else "|", color="0.15", markersize=5)
    for span, segment in root.critical_path(root.start, root.end):
        if span in places:
            bar(places[span], segment.start, segment.end, str(segment.use), linewidth=0.4, gid="critical")
    ax.set_xlim(0, 1.02 * length * scale)
    ax.set_xlabel(f"time since the request was sent ({unit})")
    ax.tick_params(axis="y", length=0)
    ax.grid(axis="x", color=style.grid_colour(ax))
    colours = {use: colour for use, colour in COLOURS.items() if use in uses}
    _legend(ax, colours, loc="lower left", bbox_to_anchor=(0, 1), borderpad=0, borderaxespad=0.6)


def _unit(seconds: float) -> tuple[str, float]:
    """Return the unit for an axis of this length, and the number of those in a second."""
    return ("s", 1.0) if seconds >= 2 else ("ms", 1e3) if seconds >= 1e-3 else ("µs", 1e6)


def _columns(uses: Collection[str]) -> int:
    """Return the number of columns of a legend. Divided activities have long names."""
    return 4 if any(":" in use for use in uses) else len(COLOURS)


def _legend(ax: Axes, colours: Mapping[str, str], **place: Any) -> None:
    from matplotlib.patches import Patch

    handles = [Patch(label=_LEGEND.get(use, use), **_fill(use, colour)) for use, colour in colours.items()]
    columns = _columns(colours)
    style.legend(
        ax,
        handles=handles,
        ncols=columns,
        handlelength=0.8,
        columnspacing=0.9,
        handletextpad=0.5,
        **place,
    )


@literal_text
def latency_breakdown(
    load: Load | LoadSummary | Mapping[str, Load | LoadSummary], ax: Axes | None = None, *, inside: bool = False
) -> Axes:
    """Plot where the time of the median request and of the slowest 1% went, by node or part and by activity.

    Parameters
    ----------
    load : Load, LoadSummary, or a mapping of names to them
        A workload, or its summary of a time window. A single cluster needs ``trace="full"``.
        :meth:`distlab.LoadSummary.breakdown` has the numbers and their definitions.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on; by default those of a new figure.
    inside : bool
        Whether to divide the time inside the stores of a :class:`distlab.System`, which then needs a full trace too.

    Returns
    -------
    matplotlib.axes.Axes
        ``ax``, or the new one.

    Examples
    --------
    >>> import distlab as dl
    >>> site = dl.System({"web": dl.LoadBalancer(2, backend="db"), "db": dl.LoadBalancer(1)})
    >>> load = site.workload(rate=50, until="2s")
    >>> site.run()
    >>> dl.plot.latency_breakdown(load).get_xlabel()
    'share of the latency, on the critical path (%)'
    """
    given.check_common(ax)
    groups, runs, inside = {}, [], units.flag(inside, "inside")
    for name, one in (
        load.items() if isinstance(load, Mapping) and not isinstance(load, LoadSummary) else [(None, load)]
    ):
        if not isinstance(one, Load | LoadSummary):
            raise ParameterTypeError("load", one, "a workload, or its summary()")
        summary = one.summary() if isinstance(one, Load) else one
        for title, times in rows_of(found := summary._divided(inside)).items():
            groups[title if name is None else f"{short(str(name))}, {title}"] = times
        runs.append(run := Curve(short(str(name)), style.BLACK, ""))
        run.caveats = [caveat for caveat in summary.caveats if caveat.affects("p50") or caveat.affects("p99")]
        run.caveats += caveats_of(found)
    is_own_figure, colours = ax is None, _colours(uses_of(groups.values()))
    rows, legend_rows = sum(len(times) + 1.4 for times in groups.values()), math.ceil(len(colours) / _columns(colours))
    height = 1.1 + 0.3 * rows + 0.2 * legend_rows
    ax = given.axes(ax, (7.6, height if groups else 3))
    ax.set(xlabel="share of the latency, on the critical path (%)", xlim=(0, 112), xticks=range(0, 101, 20), yticks=[])
    if not groups:
        nothing_to_draw(ax, NO_REQUEST)
        return ax
    _draw_shares(ax, groups, colours)
    _legend(ax, colours, loc="lower left", bbox_to_anchor=(0, 1))
    write_below_panels(ax, runs, is_own_figure=is_own_figure)
    return ax


def _colours(uses: Sequence[str]) -> dict[str, str]:
    """Give each activity its usual colour, or else a spare one. Those inside a store differ by their hatching."""
    usual, spare = COLOURS | _KIND_COLOURS, iter(_SPARE)
    return {use: usual.get(use.removeprefix(f"{INSIDE}: ")) or next(spare, style.BLACK) for use in uses}


def _fill(use: str, colour: str) -> dict[str, Any]:
    hatched = {"facecolor": colour, "edgecolor": "white", "linewidth": 0, "hatch": "////"}
    return hatched if use.startswith(f"{INSIDE}: ") else {"color": colour}


def _draw_shares(ax: Axes, groups: Mapping[str, Times], colours: Mapping[str, str]) -> None:
    top, ticks = 0.0, {}
    for title, times in groups.items():
        heading = f"{title}: {style.duration(total(times))}"
        style.write(ax, heading, (0, top), (4, 0), va="center", weight="bold", fontsize=style.scaled(10))
        rows, left = top + 1 + np.arange(len(times)), np.zeros(len(times))
        for use, colour in colours.items():
            if (shares := np.array([100 * own.get(use, 0) / total(times) for own in times.values()])).any():
                ax.barh(rows, shares, 0.7, left, **_fill(use, colour))
                left = left + shares
        for row, end, (label, own) in zip(rows, left, times.items(), strict=True):
            style.write(ax, style.duration(sum(own.values())), (end, row), (4, 0), va="center")
            ticks[row] = short(label)
        top += len(times) + 1.4
    ax.set_yticks(list(ticks), list(ticks.values()))
    ax.set_ylim(top - 0.7, -0.6)
    ax.tick_params(axis="y", length=0)
    ax.spines["bottom"].set_bounds(0, 100)
