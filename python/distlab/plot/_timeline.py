"""Plot of the role of each node over time, with the terms of leaders."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from .._expect import LIST, NONE, NUMBER, expect
from ..errors import ParameterError
from . import _arguments as given
from . import _style as style
from ._records import LEADERSHIP, FaultInterval, column, columns_of, role_changes
from ._text import legend, literal_text

if TYPE_CHECKING:
    from matplotlib.axes import Axes

#: The style of each role's bars. Other roles take the next colour of the palette.
ROLE_STYLES: dict[str, dict[str, Any]] = {
    "leader": {"facecolor": style.BLUE},
    "candidate": {"facecolor": style.ORANGE},
    "pre-candidate": {"facecolor": "#F5D38A"},
    "follower": {"facecolor": style.PALE},
    "learner": {"facecolor": "#EFEFEF"},
    "joining": {"facecolor": "#F5D38A"},
    "left out": {"facecolor": style.PALE},
    "paused": {"facecolor": "white", "edgecolor": style.GREY, "hatch": "////", "linewidth": 0},
    "down": {"facecolor": "white", "edgecolor": style.VERMILLION, "hatch": "xxxx", "linewidth": 0},
}

MIN_VISIBLE_WIDTH = 1.0
"""The width in points below which a bar is not visible."""


@literal_text
def timeline(
    columns: Any,
    ax: Axes | None = None,
    *,
    faults: Iterable[FaultInterval | tuple[float, float, str]] = (),
    until: float | None = None,
    seed: int | None = None,
) -> Axes:
    """Plot the role of every node over time, and the terms of leaders.

    The legend omits roles whose bars are too short to be visible.

    Parameters
    ----------
    columns : mapping, cluster or trace
        Columns ``time`` (seconds), ``node`` (index), ``role`` (text) and ``term``, with a row for each change of a
        node's role or term, in order of time; and optionally the list ``names`` of the nodes. For a cluster or a trace,
        these columns come from :func:`role_changes`. Nodes without a row are not drawn.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on; by default those of a new figure.
    faults : iterable of (start, end, label)
        The faults to shade, with times in seconds; see :func:`fault_intervals`.
    until : float, optional
        The end of the time axis, in seconds. By default the cluster's current time, or shortly after the last row.
    seed : int, optional
        The seed of the run, for the caption.

    Returns
    -------
    matplotlib.axes.Axes
        ``ax``, or the new one.

    Examples
    --------
    >>> import distlab as dl
    >>> rows = {"time": [0.0, 0.2, 0.0], "node": [0, 0, 1], "role": ["follower", "leader", "follower"],
    ...         "term": [0, 1, 0], "names": ["n0", "n1"]}
    >>> ax = dl.plot.timeline(rows, until=1.0)
    >>> [label.get_text() for label in ax.get_yticklabels()]
    ['n0', 'n1']
    """
    expect(LIST, faults=faults)
    expect(NUMBER, NONE, until=until)
    given.check_common(ax, seed)
    now = getattr(columns, "now", None)
    columns = columns_of(_changes(columns), "columns")
    time = np.asarray(column(columns, "time"), dtype=np.float64)
    node = np.asarray(column(columns, "node"), dtype=np.int64)
    role = np.asarray(column(columns, "role"), dtype=np.str_)
    term = np.asarray(column(columns, "term"), dtype=np.int64)
    if not len(time) == len(node) == len(role) == len(term):
        raise ParameterError("columns", [len(it) for it in (time, node, role, term)], "columns of equal length")
    lanes = np.unique(node).tolist()
    known = column(columns, "names", ())
    names = [str(known[it]) if it < len(known) else f"n{it}" for it in lanes]
    last = float(time.max(initial=0.0))
    default_end = last + max(0.05 * last, 1e-3) if now is None else max(now, last + 1e-3)
    end = until if until is not None else default_end
    ax = style.axes(ax, (7.2, 0.9 + 0.36 * max(len(names), 2)))
    ax.set(xlim=(min(float(time.min(initial=0.0)), 0.0), end), ylim=(max(len(names), 1) - 0.4, -0.6))
    colours = _role_styles(role)
    seen: set[str] = set()
    for lane, it in enumerate(lanes):
        mine = np.flatnonzero(node == it)
        seen |= _lane(ax, lane, time[mine], role[mine], term[mine], end, colours)
    ax.set_yticks(range(len(names)), names)
    ax.tick_params(axis="y", length=0)
    ax.spines["left"].set_visible(False)
    ax.set(xlabel="time (s)")
    style.shade_faults(ax, faults)
    _draw_legend(ax, [name for name in colours if name in seen], colours)
    style.caption(ax, style.seed_text(seed))
    return ax


def _changes(source: Any) -> Any:
    """Return the role changes of a cluster or trace. Any other source is returned as it is."""
    rows = getattr(source, "trace", source)
    columns = rows if isinstance(rows, Mapping) else getattr(rows, "columns", None)
    is_trace = isinstance(columns, Mapping) and "kind" in columns and "role" not in columns
    return role_changes(rows, getattr(source, "_roles_taken", LEADERSHIP)) if is_trace else source


def _role_styles(role: NDArray[np.str_]) -> dict[str, dict[str, Any]]:
    """Return the style of every role in ``role``."""
    spare = (style.GREEN, style.PURPLE, style.SKY, style.BLACK, style.VERMILLION)
    others = [str(name) for name in np.unique(role) if name not in ROLE_STYLES]
    return ROLE_STYLES | {name: {"facecolor": spare[i % len(spare)]} for i, name in enumerate(others)}


def _lane(
    ax: Axes,
    lane: int,
    time: NDArray[np.float64],
    role: NDArray[np.str_],
    term: NDArray[np.int64],
    end: float,
    styles: dict[str, dict[str, Any]],
) -> set[str]:
    """Draw one node's bars, merging consecutive rows of one role (and leader term). Return the visible roles."""
    if not len(time):
        return set()
    is_leader = role == "leader"
    new = (role[1:] != role[:-1]) | (is_leader[1:] & (term[1:] != term[:-1]))
    starts = np.flatnonzero(np.concatenate([[True], new]))
    begin = time[starts]
    stop = np.minimum(np.concatenate([begin[1:], [end]]), end)
    left, right = ax.get_xlim()
    spans = list(zip(begin.tolist(), stop.tolist(), role[starts].tolist(), strict=True))
    for name in sorted({name for _, _, name in spans}):
        bars = [(a, b - a) for a, b, it in spans if it == name and b > a]
        ax.broken_barh(bars, (lane - 0.36, 0.72), **styles[name])
    for (a, b, name), number in zip(spans, term[starts].tolist(), strict=True):
        if name == "leader" and b > a:
            _write_term(ax, lane, a, b, number, right - left)
    shortest = MIN_VISIBLE_WIDTH * (right - left) / style.width(ax)
    lengths = np.maximum(stop - begin, 0.0)
    # A role is visible if its bars together are wide enough.
    return {name for name in {name for _, _, name in spans} if lengths[role[starts] == name].sum() >= shortest}


def _write_term(ax: Axes, lane: int, start: float, stop: float, term: int, width: float) -> None:
    """Label a leader's bar with its term: inside the bar if it fits, and above its start otherwise."""
    text = f"term {term}"
    room = (stop - start) / width * style.characters(ax)
    for words in (text, str(term)):
        if room > len(words) + 1:
            ax.text(
                (start + stop) / 2,
                lane,
                words,
                color="white",
                fontsize=style.SMALL,
                ha="center",
                va="center_baseline",
            )
            return
    ax.text(start, lane - 0.38, str(term), color=style.BLUE, fontsize=style.SMALL - 1, ha="left", va="bottom")


def _draw_legend(ax: Axes, roles: list[str], styles: dict[str, dict[str, Any]]) -> None:
    from matplotlib.patches import Patch

    patches = [Patch(**styles[name], label=name) for name in roles]
    if patches:
        legend(ax, handles=patches, frameon=False, fontsize=style.SMALL, loc="center left", bbox_to_anchor=(1.0, 0.5))
