"""Latency against throughput, with a point for each load."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import TYPE_CHECKING

from ... import units
from ...errors import ParameterTypeError
from ...measure.capacity.result import Capacity, figure_text
from ...measure.steady_state import MIN_CHANGE
from ..common import _arguments as given
from ..common import _style as style
from ..common._curves import sharing
from ..common._text import literal_text

if TYPE_CHECKING:
    from matplotlib.axes import Axes


@literal_text
def capacity(
    result: Capacity | Mapping[str, Capacity],
    ax: Axes | None = None,
    *,
    label: str | None = None,
    latency: str = "mean",
) -> Axes:
    """Plot the latency against the throughput as the load grows.

    A dashed line marks the bound on the mean latency, and a ring the highest throughput below it: the capacity.
    The other loads are measured more briefly, so on a plateau noise can put one a few percent beyond the ring.

    Parameters
    ----------
    result : Capacity or mapping
        The result of :meth:`distlab.Cluster.capacity`, or several by their labels.
    ax : matplotlib.axes.Axes, optional
        The axes on which to draw, which may have other results; by default those of a new figure.
    label : str, optional
        The name of the curve in the legend; by default its capacity and its bottleneck.
    latency : {"mean", "p50", "p99"}
        The statistic of the latency. Only the mean has the dashed line.

    Returns
    -------
    matplotlib.axes.Axes

    Examples
    --------
    >>> import distlab as dl
    >>> dl.plot.capacity(dl.Chain(3, hardware="datacenter").capacity()).get_xlabel()
    'throughput (requests / s)'
    """
    latency = units.choice(latency, "latency", ("mean", "p50", "p99"))
    label = given.label(label, result)
    named = [*result.items()] if isinstance(result, Mapping) else [(label, result)]
    if not named or not all(isinstance(one, Capacity) for _, one in named):
        raise ParameterTypeError("result", result, "the result of cluster.capacity(), or a mapping of labels to these")
    ax = given.axes(ax)
    with sharing(ax) as curves:
        for name, one in named:
            name = None if name is None else str(name)
            with curves.add(name, is_styled=True) as run:
                _draw_curve(ax, one, name, latency, run.colour)
                run.caption, run.caveats = ["each point adds clients", _explanation(one, latency)], one.caveats
        _scale_axes(ax)
        ax.set(xlabel="throughput (requests / s)", ylabel=f"{latency} latency")
        style.legend(ax)
    return ax


def _explanation(result: Capacity, latency: str) -> str:
    if result.max_latency == math.inf:
        return "ring: capacity"
    if latency == "mean":
        return "ring: highest throughput below the dashed bound, within noise"
    return f"ring: highest throughput with a mean up to {units.duration_text(result.max_latency)}, within noise"


def _scale_axes(ax: Axes) -> None:
    if not any(panel.dataLim.y1 > 0 for panel in ax.get_shared_y_axes().get_siblings(ax)):
        ax.set_ylim(1e-3, 1, auto=None)  # no request is served; a later curve still sets the scale
    style.log_durations(ax.yaxis)
    highest = max(panel.dataLim.x1 for panel in ax.get_shared_x_axes().get_siblings(ax))
    if ax.get_xscale() == "linear":
        ax.set_xlim(0, 1.05 * highest if highest > 0 else 1)
        ax.locator_params(axis="x", nbins=6)  # the default assumes shorter numbers than "120,000"
    ax.xaxis.set_major_formatter("{x:,.10g}")


def _draw_curve(ax: Axes, result: Capacity, label: str | None, latency: str, colour: str) -> None:
    columns, rate = result.columns, f"{'≥ ' * result._is_lower_bound}{figure_text(result.throughput)} / s"
    if not result.throughput or result._is_lower_bound:  # the curve alone would hide this
        label = ": ".join(filter(None, [label, rate if columns["throughput"].any() else "no request is served"]))
    label = f"{rate}, {result._limit_text}" if label is None else label
    is_best = columns["clients"] == result.clients
    if result.throughput and (failed := 1 - columns["availability"][is_best][0]) > MIN_CHANGE:
        label += f" ({failed:.0%} fail at the ring)"
    ax.plot(columns["throughput"], columns[latency], "o-", color=colour, markersize=3, label=label)
    # Annotations and the boxes of texts, unlike lines and markers, take no name from ax.legend(names).
    if latency == "mean" and (bound := result.max_latency) < math.inf:
        dashes = {"arrowstyle": "-", "linestyle": "--", "color": colour, "linewidth": 0.8, "shrinkA": 0, "shrinkB": 0}
        ax.annotate("", (0, bound), (1, bound), xycoords=("axes fraction", "data"), arrowprops=dashes)
        ax.update_datalim([(0, bound)], updatex=False)
    if result.throughput:
        at = result.throughput, columns[latency][is_best][0]
        ring = {"boxstyle": "circle,pad=0.3", "facecolor": "none", "edgecolor": colour, "linewidth": 1.2}
        style.centred(ax, *at, " ", bbox=ring, fontsize=6)
