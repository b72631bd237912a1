"""Draws statistics of latency over time, and marks those that timed-out or unanswered requests make a lower bound."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any

import numpy as np

from ...measure.latency import Latency
from ...measure.steady_state import MIN_CHANGE
from . import _style as style
from ._records import Floats

if TYPE_CHECKING:
    from matplotlib.axes import Axes

STATISTICS: dict[str, Callable[[Latency], float]] = {
    "mean": Latency.mean,
    "median": lambda latency: latency.p50,
    "p99": lambda latency: latency.p99,
}

LOWER_BOUND = "lower bound: requests\nare unanswered"


def quantile_text(latency: Latency, q: float, separator: str = " ") -> str:
    """Return a text such as "p99 12 ms", or "p99 ≥ 3 s" for a lower bound."""
    bound = "≥ " if latency._is_lower_bound(q) else ""
    return f"p{100 * q:g}{separator}{bound}{style.duration(float(latency.quantile(q)))}"


def omissions(latency: Latency) -> list[str]:
    """Return a short text for each group of requests that a distribution leaves out, or knows only the waits of."""
    counted = latency._counted()
    groups = {
        "without {:,} of the start-up": counted.early,
        "without {:,} failed": counted.refusals,
        "{:,} lost or timed out": counted.timeouts,
        "{:,} without a response": latency.unanswered,
    }
    return [text.format(count) for text, count in groups.items() if count]


def draw_statistic(
    ax: Axes, edges: Floats, bins: Sequence[Latency], name: str, *, bound: str = LOWER_BOUND, **look: Any
) -> Floats:
    """Draw one of ``STATISTICS`` of each time bin as a line, and return its values.

    A lower bound gets a triangle, whose legend entry is ``bound``. The few requests that are in flight at the end of a
    healthy run change the value too little to get one.
    """
    statistic, middle = STATISTICS[name], (edges[1:] + edges[:-1]) / 2
    values = np.array([statistic(latency) for latency in bins])
    shown = np.where(values > 0, values, np.nan)  # the axis is logarithmic
    ax.plot(middle, shown, **{"marker": ".", "label": name, **look})
    raised = [
        index
        for index, latency in enumerate(bins)
        if len((counted := latency._counted()).waits)
        and not values[index] <= (1 + MIN_CHANGE) * statistic(Latency(counted.exact))
    ]
    if raised:
        label = None if any(line.get_gid() == "lower bound" for line in ax.lines) else bound
        marks: dict[str, Any] = {"markersize": 4, "markeredgewidth": 0.7, "markerfacecolor": "white", "zorder": 3}
        ax.plot(middle[raised], shown[raised], "^", color=look["color"], label=label, gid="lower bound", **marks)
    return values
