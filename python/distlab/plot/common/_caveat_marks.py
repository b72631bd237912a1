"""Draws the caveats of runs: a tag that points at each curve with a caveat, and the sentences below the axes."""

from __future__ import annotations

import re
import textwrap
from collections.abc import Sequence
from contextlib import suppress
from itertools import product
from typing import TYPE_CHECKING, Any

import numpy as np

from ...checkers.history import History
from ...cluster import Cluster
from ...cluster.workloads.workload import Load
from ...errors import ParameterError
from ...measure.caveats import LOWER_BOUND, Caveat
from ...measure.latency import Latency
from ...traffic.trace import RequestTrace
from . import _legends, _theme
from . import _style as style
from ._fitting import NARROW, room
from ._sources import latency_of

if TYPE_CHECKING:
    from matplotlib.axes import Axes

    from ._curves import Curve, Curves

INK = "0.1"

MAX_SENTENCES = 4
"""Beyond this number, only the first sentence of each kind is printed. The others differ from it in their figures."""

MIN_HEIGHT = 170
"""The height in points below which narrow axes get only the cause of each caveat."""

BOUND_MARKS = ("lower bound", "indeterminate", "unanswered")
"""The ids of the artists whose latencies are lower bounds."""

GAP = 14
"""The least distance in points from a tag to a curve, which leaves room for the arrow."""


def caveats_of(source: Any, figure: str) -> list[Caveat]:
    """Return the caveats of a source that affect a plot of its "latency" or "throughput"."""
    if figure == "latency":
        latency = source._logged_latency() if isinstance(source, RequestTrace) else latency_of(source)
        return [] if latency is None else latency.caveats
    found: Sequence[Caveat] = ()
    if isinstance(source, Cluster | Load):
        loads = source._workloads() if isinstance(source, Cluster) else [source]
        found = [caveat for load in loads for caveat in load._run_caveats()]
    elif isinstance(source, History | Latency):
        found = source._facts.caveats if isinstance(source, History) else source._run_caveats
    return [caveat for caveat in found if caveat.affects(figure)]


def caveats_of_workloads(cluster: Cluster, figure: str, window: Sequence[float] = ()) -> list[Caveat]:
    """Return the caveats of a cluster's workloads, as their summaries of a time window have them."""
    if figure != "latency" and not window:
        return caveats_of(cluster, figure)
    names = ("mean", "p50", "p99") if figure == "latency" else (figure,)
    found: list[Caveat] = []
    for load in cluster._workloads():
        with suppress(ParameterError):  # the workload starts after the window
            found += load.summary(*window).caveats
    return [caveat for caveat in found if any(map(caveat.affects, names))]


def tag(ax: Axes, runs: Sequence[Curve]) -> None:
    """Write each kind of caveat once, with an arrow to every curve that has it. Kinds of the same runs share a tag."""
    kinds: dict[tuple[Curve, ...], list[str]] = {}
    for kind in dict.fromkeys(caveat.kind for run in runs for caveat in run.caveats):
        kinds.setdefault(tuple(run for run in runs if kind in [own.kind for own in run.caveats]), []).append(kind)
    for owners, names in kinds.items():
        box = {
            "boxstyle": "round,pad=0.3",
            "facecolor": "white",
            "edgecolor": owners[0].colour if not owners[1:] else INK,
        }
        look: dict[str, Any] = {"color": INK, "weight": "bold", "bbox": box, "zorder": 8, "gid": "caveat tag"}
        text = style.centred(ax, 0.5, 0.5, "\n".join(names), transform=ax.transAxes, **look)
        points = {run: found for run in owners if len(found := _points(ax, run, is_bound=LOWER_BOUND in names))}
        centre = _free_centre(ax, text, list(points.values()))
        text.set_position(tuple(ax.transAxes.inverted().transform(centre)))
        for run, pixels in points.items():
            nearest = ax.transData.inverted().transform(pixels[np.hypot(*(pixels - centre).T).argmin()])
            shape = {"arrowstyle": "-|>", "color": run.colour, "linewidth": 0.8, "shrinkB": 1, "mutation_scale": 7}
            ax.annotate("", tuple(nearest), (0.5, 0.5), textcoords=text, arrowprops=shape, zorder=7, gid="caveat arrow")


def _points(ax: Axes, run: Curve, *, is_bound: bool) -> Any:
    """Return some visible points of a run's main line in pixels, or for a bound those of the marks that show it."""
    ax.get_xlim(), ax.get_ylim()  # applies pending autoscaling
    waits = [part for part in run.parts if is_bound and part.get_gid() in BOUND_MARKS]
    for part in (*waits, *run.main, *run.parts):
        if hasattr(part, "get_xydata"):
            points = part.get_xydata()
        elif hasattr(part, "get_data"):
            values, edges, _ = part.get_data()
            points = np.column_stack([(edges[1:] + edges[:-1]) / 2, values])
        else:
            continue
        pixels = part.get_transform().transform(points[:: len(points) // 500 + 1])
        if len(pixels := pixels[((ax.bbox.min <= pixels) & (pixels <= ax.bbox.max)).all(axis=1)]):
            return pixels
    return ()


def _free_centre(ax: Axes, text: Any, curves: list[Any]) -> Any:
    """Return the place nearest to the curves at which a tag covers nothing, or at least no text. All is in pixels."""
    from matplotlib.transforms import Bbox

    gap = style.scaled(GAP) * ax.figure.dpi / 72
    half = np.multiply(_theme.extent(text).size, _legends.SLACK / 2) + gap / 2
    low, span = ax.bbox.min + half, np.maximum(ax.bbox.size - 2 * half, 0)
    centres = [low + span * share for share in product(np.linspace(0, 1, 11), np.linspace(0, 1, 7))]
    middle = [np.median(points, axis=0) for points in curves]
    centres.sort(key=lambda centre: sum(np.hypot(*(point - centre)) for point in middle))
    boxes = [Bbox([centre - half - gap / 2, centre + half + gap / 2]) for centre in centres]
    text.set_visible(False)
    texts = [_theme.extent(other) for other in ax.texts if other is not text and other.get_text()]
    free = next((box for box in boxes if not _legends.covers(ax, box, guides=False)), None)
    text.set_visible(True)
    return (free or min(boxes, key=lambda box: box.count_overlaps(texts))).get_points().mean(axis=0)


def sentences(runs: Sequence[Curve], *, has_names: bool) -> list[str]:
    """Return the sentence of each caveat once, after the names of its runs."""
    owners: dict[str, list[Curve]] = {}
    for run in runs:
        for sentence in dict.fromkeys(map(str, run.caveats)):
            owners.setdefault(sentence, []).append(run)
    groups: dict[str, list[str]] = {}
    for sentence in owners:
        groups.setdefault(sentence.partition(":")[0] if len(owners) > MAX_SENTENCES else sentence, []).append(sentence)
    lines = []
    for first, *others in groups.values():
        names = ", ".join(run.name for run in owners[first])
        alike = ", ".join(dict.fromkeys(run.name for sentence in others for run in owners[sentence]))
        lines.append(f"[{names}] " * has_names + first + f" Likewise {alike}." * bool(alike))
    return lines


def wrapped(ax: Axes, text: str, width: float | None = None) -> str:
    """Break a small text into lines that fit below the axes, or into ``width`` points. Narrow axes do so later."""
    if width is None and style.is_narrow(ax, NARROW):
        # In a column of a paper, the consequence and the advice would leave no room for the data.
        is_low = room(ax)[1] < style.scaled(MIN_HEIGHT)
        return re.sub(r"(, so |, and |, but |; ).*", ".", text) if is_low else text
    columns = int((width or 0.78 * room(ax)[0]) / (0.52 * style.scaled(8)))
    return textwrap.fill(text, columns, break_long_words=False, break_on_hyphens=False)


def write_below(curves: Curves) -> None:
    """Write the sentences of the caveats below the caption. A figure that a plot has created grows by their height."""
    ax, figure = curves.ax, style.figure_of(curves.ax)
    lines = "\n".join(wrapped(ax, line) for line in sentences(curves.runs, has_names=not curves.is_single))
    height = 0.0
    if lines:
        above = sum(text.get_text().count("\n") + 1 for text in ax.texts if text.get_gid() == "caption")
        side = "right" if style.is_narrow(ax, NARROW) else "left"
        look = {"ha": side, "ma": "left", "va": "top", "color": INK, "gid": "caveats"}
        style.write(ax, lines, (int(side == "right"), 0), (0, -38 - 10 * above), "axes fraction", **look)
        height = style.scaled(10 * (lines.count("\n") + 1)) / 72
    if figure in _legends.OWN_HEIGHTS:
        _legends.OWN_HEIGHTS[figure] += height - curves.notes_height
        figure.set_figheight(figure.get_figheight() + height - curves.notes_height)
    curves.notes_height = height


def write_below_panels(ax: Axes, runs: Sequence[Curve], *, is_own_figure: bool) -> None:
    """Write the sentences of the caveats below a plot with several panels, in its own figure or in the area ``ax``."""
    figure, lines = style.figure_of(ax), sentences(runs, has_names=len({run.name for run in runs if run.caveats}) > 1)
    if lines and is_own_figure:
        text = "\n".join(wrapped(ax, line, 0.9 * 72 * figure.get_figwidth()) for line in lines)
        figure.supxlabel(text, x=0.02, ha="left", fontsize=style.scaled(8), color=_theme.adapted(INK, _theme.paper(ax)))
        figure.set_figheight(figure.get_figheight() + style.scaled(10 * (text.count("\n") + 1)) / 72)
    elif lines:
        look = {"ha": "right", "ma": "left", "va": "top", "color": INK, "gid": "caveats"}
        style.write(ax, "\n".join(wrapped(ax, line) for line in lines), (1, 0), (0, -48), "axes fraction", **look)
