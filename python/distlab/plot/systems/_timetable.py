"""Plot of several processes that share one processor."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import numpy as np

from ..common import _arguments as given
from ..common import _style as style
from ..common._bars import entitle
from ..common._empty import nothing_to_draw
from ..common._text import literal_text

if TYPE_CHECKING:
    from matplotlib.axes import Axes

    from ...memory import Timetable


@literal_text
def timetable(found: Timetable, ax: Axes | None = None, *, title: str | None = None) -> Axes:
    """Plot which process runs on the processor over time, and when the processor is idle.

    Parameters
    ----------
    found : Timetable
        The result of :meth:`distlab.memory.Mmu.schedule`.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on; by default a new figure.
    title : str, optional
        The title of the axes.

    Returns
    -------
    matplotlib.axes.Axes
        The axes that were drawn on. Blue bars show a running process, and grey bars show the processor waiting for a
        page transfer. Only the turns that ``schedule`` recorded are drawn.

    Examples
    --------
    >>> import distlab as dl
    >>> jobs = {0: range(0, 1 << 14, 64), 1: range(0, 1 << 14, 64)}
    >>> ax = dl.memory.Mmu(processes=2, S="20us").schedule(jobs).plot()
    >>> [label.get_text() for label in ax.get_yticklabels()]
    ['process 0', 'process 1', 'idle']
    """
    from ...memory import Timetable

    given.instance(Timetable, found, "found")
    title = given.optional_text(title, "title")
    names: list[Any] = [*found.processes, None]
    columns = found.columns()
    unit, scale = _unit(found.total_ns)
    ax = given.axes(ax, (6.4, 1.0 + 0.34 * len(names)))
    for row, name in enumerate(names):
        in_row = columns["process"] == (-1 if name is None else name)
        for waiting, colour in ((False, style.BLUE), (True, style.PALE)):
            chosen = in_row & (columns["waiting"] == waiting)
            begin, end = columns["begin_ns"][chosen] / scale, columns["end_ns"][chosen] / scale
            bars = list(zip(begin.tolist(), (end - begin).tolist(), strict=True))
            ax.broken_barh(bars, (row - 0.36, 0.72), facecolors=colour, linewidth=0)
    style.name_rows(ax, ["idle" if it is None else f"process {it}" for it in names])
    ax.set(xlabel=f"time ({unit})", xlim=(0, max(found.total_ns / scale, 1e-9)))
    for label, colour in (("runs", style.BLUE), ("waits for a transfer", style.PALE)):
        ax.plot([], [], "s", color=colour, label=label)
    style.legend(ax, loc="center left", bbox_to_anchor=(1.0, 0.5))
    style.caption(ax, f"{found.utilisation:.0%} busy" if np.isfinite(found.utilisation) else None)
    if not found.turns:
        nothing_to_draw(ax, "No turn was recorded: schedule at least one access, with turns above 0.")
    entitle(ax, title)
    return ax


def _unit(total_ns: float) -> tuple[str, float]:
    """Return a suitable time unit for a total duration, and its length in nanoseconds."""
    for name, scale in (("s", 1e9), ("ms", 1e6), ("µs", 1e3)):
        if total_ns >= scale:
            return name, scale
    return "ns", 1.0
