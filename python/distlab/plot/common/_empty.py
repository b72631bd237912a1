"""Reports that a plot has nothing to draw, so that no plot is silently empty."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ...errors import VacuousWarning, warn
from . import _style as style

if TYPE_CHECKING:
    from matplotlib.axes import Axes


def nothing_to_draw(ax: Axes, reason: str) -> None:
    """Write ``reason`` on the axes and issue it as a ``VacuousWarning``. It says why, and what to do."""
    style.notice(ax, reason)
    warn(VacuousWarning, "nothing to draw", reason)


def outside_window(window: tuple[float, float], first: float, last: float, what: str) -> str:
    """Return the reason for a window that contains no ``what``, all of which lie from ``first`` to ``last``."""
    return (
        f"There is no {what} in the window from {window[0]:g} to {window[1]:g}. "
        f"They lie between {first:g} and {last:g}: choose another window."
    )
