"""Error bars for confidence intervals."""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np
from numpy.typing import ArrayLike

if TYPE_CHECKING:
    from matplotlib.axes import Axes

BARS = "bars: 95 % confidence"
"""The explanation in a caption."""


def draw_intervals(ax: Axes, positions: ArrayLike, intervals: ArrayLike, colour: str) -> None:
    """Draw a bar for each finite pair (low, high). Unlike ``errorbar``, it adds nothing to ``ax.lines``."""
    bounds = np.asarray(intervals, np.float64).reshape(-1, 2)
    if (known := np.isfinite(bounds).all(axis=1)).any():
        low, high = bounds[known].T
        ax.vlines(np.asarray(positions)[known], low, high, color=colour, linewidth=1.3, gid="intervals")
