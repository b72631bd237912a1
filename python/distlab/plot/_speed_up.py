"""Plot of how much faster a program is on more machines."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from .._expect import MAPPING, NONE, TEXT, expect
from ..errors import ParameterTypeError
from . import _arguments as given
from . import _style as style
from ._text import legend, literal_text

if TYPE_CHECKING:
    from matplotlib.axes import Axes


@literal_text
def speed_up(
    found: Any,
    ax: Axes | None = None,
    *,
    label: str | None = None,
    published: Mapping[int, float] | None = None,
    seed: int | None = None,
) -> Axes:
    """Plot the speed-up of a program over the number of machines, beside the ideal one.

    Parameters
    ----------
    found : SpeedUp
        What :func:`distlab.dsm.speed_up` returned.
    ax : matplotlib.axes.Axes, optional
        Where to draw; a new figure otherwise. Several programs can share one.
    label : str, optional
        The name of the line; by default that of the program.
    published : mapping of int to float, optional
        Published speed-ups by number of machines, drawn as crosses.
    seed : int, optional
        The seed of the runs, for the caption.

    Returns
    -------
    matplotlib.axes.Axes
        ``ax``, or the new one.

    Examples
    --------
    >>> import distlab as dl
    >>> found = dl.dsm.speed_up("sum", nodes=[1, 2], sizes={"count": 1_000, "thousand": "1s"})
    >>> dl.plot.speed_up(found).get_ylabel()
    'times as fast as on one machine'
    """
    expect(TEXT, NONE, label=label)
    expect(MAPPING, NONE, published=published)
    given.check_common(ax, seed)
    if not hasattr(found, "speed_ups"):
        raise ParameterTypeError("found", found, "what distlab.dsm.speed_up returned")
    is_new = ax is None or not ax.lines
    ax = given.axes(ax, (5.2, 3.8))
    most = max(found.machines)
    number = len([it for it in ax.lines if str(it.get_gid()) == "speed-up"])
    colour = style.PALETTE[number % len(style.PALETTE)]
    if is_new:
        ax.plot([1, most], [1, most], color=style.GREY, linestyle="--", linewidth=1, label="ideal")
    ax.plot(
        found.machines, found.speed_ups, "o-", color=colour, markersize=4, label=label or found.program, gid="speed-up"
    )
    if published:
        ax.plot([*published], [*published.values()], "x", color=colour, markersize=8, markeredgewidth=2)
    ax.set(xlabel="machines", ylabel="times as fast as on one machine", xlim=(0.8, most + 0.2), ylim=(0, most + 0.4))
    legend(ax, frameon=False, loc="upper left")
    style.caption(ax, "crosses: published" if published else None, style.seed_text(seed))
    return ax
