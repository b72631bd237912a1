"""Selects the messages in a time window and draws them as the arrows of a space-time diagram."""

from __future__ import annotations

import math
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from ..common import _style as style
from ..common._kind_colours import COLOURS
from ..common._records import Floats, Trace

if TYPE_CHECKING:
    from matplotlib.axes import Axes

#: The arrow of an undelivered message ends at this fraction of the distance to the receiver.
LOST_AT = 0.6

#: Above this number of messages, they are drawn as thin lines without arrowheads.
DENSE = 400

#: Dash patterns of messages in flight, and of duplicates.
PENDING, COPY = (0, (5, 3)), (0, (1.5, 1.5))

#: The symbol on the arrows of each colour, which tells their kind in grey too.
SYMBOLS = dict(zip(COLOURS, "osDP*d^vXp", strict=True))

#: The maximum number of symbols in a diagram of thin lines.
MAX_SYMBOLS = 150

#: Opacity of the messages outside the causal past and future of the selected event.
FAINT = 0.16

#: The advice of a caption that counts the labels that were left out.
ADVICE = "see dl.plot.sequence"


@dataclass(frozen=True)
class Messages:
    """The messages of a time window, as one array for each attribute.

    ``row`` is the trace row of the send. ``fate`` is the row of the delivery or drop, or -1 if there is none yet.
    """

    sent: NDArray[np.float64]
    arrived: NDArray[np.float64]
    source: NDArray[np.int64]
    target: NDArray[np.int64]
    label: NDArray[np.str_]
    lost: NDArray[np.bool_]
    copy: NDArray[np.bool_]
    row: NDArray[np.int64]
    fate: NDArray[np.int64]

    def pick(self, chosen: NDArray[np.bool_]) -> Messages:
        """Return the messages that the mask ``chosen`` selects."""
        return Messages(*(getattr(self, name)[chosen] for name in self.__dataclass_fields__))


@dataclass(frozen=True)
class Lines:
    """The start and end points of the message arrows, in data coordinates."""

    x0: NDArray[np.float64]
    y0: NDArray[np.float64]
    x1: NDArray[np.float64]
    y1: NDArray[np.float64]


def messages_of(rows: Trace, begin: float, end: float, lanes: list[int], labels: Collection[str] | None) -> Messages:
    """Return the messages between the nodes in ``lanes`` that are in flight at any time from ``begin`` to ``end``."""
    # Matching sends with their fates sorts them, so first leave out those that cannot touch the window.
    sends = np.flatnonzero(rows.kind.among("send", "duplicate") & (rows.time <= end))
    is_fate, is_early = rows.kind.among("deliver", "drop"), rows.time < begin
    sends = sends[~np.isin(rows.id[sends], rows.id[is_fate & is_early])]
    fates = np.flatnonzero(is_fate & ~is_early)
    fates = fates[np.isin(rows.id[fates], rows.id[sends])]
    last = float(rows.time.max(initial=0.0))
    fate = np.full(len(sends), -1, np.int64)
    if len(fates) and len(sends):
        order = fates[np.argsort(rows.id[fates], kind="stable")]
        at = np.minimum(np.searchsorted(rows.id[order], rows.id[sends]), len(order) - 1)
        fate = np.where(rows.id[order[at]] == rows.id[sends], order[at], -1)
    known = fate >= 0
    arrived = np.full(len(sends), math.inf)
    arrived[known] = rows.time[fate[known]]
    lost = known.copy()
    lost[known] = rows.kind[fate[known]] == "drop"
    found = Messages(
        sent=rows.time[sends],
        arrived=arrived,
        source=rows.node[sends],
        target=rows.peer[sends],
        label=rows.label[sends],
        lost=lost,
        copy=rows.kind[sends] == "duplicate",
        row=sends,
        fate=fate,
    )
    over = np.where(np.isfinite(arrived), arrived, last)
    chosen = (found.sent <= end) & (over >= begin)
    chosen &= np.isin(found.source, lanes) & np.isin(found.target, lanes)
    if labels is not None:
        chosen &= np.isin(found.label, list(labels))
    return found.pick(chosen)


def lines_of(messages: Messages, lanes: list[int], default_delay: float) -> Lines:
    """Return the end points of the arrows. The arrow of an undelivered message stops short of the receiver."""
    place = np.full(max(lanes, default=0) + 1, -1)
    place[lanes] = np.arange(len(lanes))
    y0, y1 = place[messages.source].astype(np.float64), place[messages.target].astype(np.float64)
    x0, x1 = messages.sent, messages.arrived.copy()
    pending = ~np.isfinite(x1)
    # A message that was dropped when it was sent, or is still in flight, has no arrival time. Use the median delay.
    stub = pending | (messages.lost & (x1 <= x0))
    x1[stub] = x0[stub] + _median_delay(messages, default_delay)
    short = messages.lost | pending
    x1, y1 = np.where(short, x0 + LOST_AT * (x1 - x0), x1), np.where(short, y0 + LOST_AT * (y1 - y0), y1)
    return Lines(x0, y0, x1, y1)


def _median_delay(messages: Messages, default: float) -> float:
    delays = (messages.arrived - messages.sent)[np.isfinite(messages.arrived) & ~messages.lost]
    return float(np.median(delays)) if len(delays) else default


def draw_messages(
    ax: Axes,
    messages: Messages,
    lines: Lines,
    faint: NDArray[np.bool_],
    colours: dict[str | None, str],
    names: Mapping[str, str],
) -> None:
    """Draw the messages, those in the mask ``faint`` translucently. More than ``DENSE`` become thin lines."""
    pending, dense = ~np.isfinite(messages.arrived), len(messages.sent) > DENSE
    whole = ~messages.lost & ~pending & ~messages.copy
    dashed, copied = (messages.lost | pending) & ~messages.copy, messages.copy
    known = [it for it in colours if it is not None]
    has_symbols = len(np.unique(messages.label)) > 1
    for rank, (name, colour) in enumerate(colours.items()):
        mine = messages.label == name if name is not None else ~np.isin(messages.label, known)
        if not mine.any():
            continue
        symbol: dict[str, Any] = {"color": colour, "markerfacecolor": "white", "markeredgewidth": 0.8}
        symbol["marker"] = SYMBOLS.get(colour, "None") if has_symbols else "None"
        symbol["markersize"] = 6 if symbol["marker"] in ("P", "*", "X") else 4  # their arms need room
        for some, alpha in ((mine & faint, FAINT), (mine & ~faint, 1.0)):
            if has_symbols and some.any():
                places = _symbol_places(lines, some, rank / len(colours))
                ax.plot(*places, linestyle="none", alpha=alpha, zorder=2.5, gid="kind", **symbol)
            if dense:
                thin = float(np.clip(600 / len(messages.sent), 0.15, 0.7)) * alpha
                segments(ax, lines, some, colour, linewidths=0.5, alpha=thin, zorder=2, rasterized=True)
                continue
            arrows(ax, lines, some & whole, colour, alpha=alpha)
            segments(ax, lines, some & dashed, colour, linewidths=0.9, linestyles=PENDING, alpha=alpha)
            segments(ax, lines, some & copied, colour, linewidths=0.9, linestyles=COPY, alpha=alpha)
            heads = some & copied & ~messages.lost & ~pending
            ax.plot(lines.x1[heads], lines.y1[heads], ">", color=colour, markersize=3.5, linestyle="none", alpha=alpha)
        ax.plot([], [], "-", label="other kinds" if name is None else names[name], **symbol)
    for some, style_of, name in ((pending & ~messages.copy, PENDING, "in flight"), (copied, COPY, "duplicate")):
        if some.any():
            ax.plot([], [], linestyle=style_of, color=style.GREY, label=name)
    if messages.lost.any():
        size, width = (3.0, 0.8) if dense else (5.0, 1.3)
        cross: dict[str, Any] = {"markersize": size, "markeredgewidth": width, "linestyle": "none", "zorder": 4}
        ax.plot(lines.x1[messages.lost], lines.y1[messages.lost], "x", color=style.VERMILLION, label="lost", **cross)


def _symbol_places(lines: Lines, chosen: NDArray[np.bool_], shift: float) -> tuple[Floats, Floats]:
    """Return a point on each chosen arrow, or on a sample of thin lines. It lies between the first two lanes.

    Each kind has its own ``shift`` from 0 to 1, so that arrows that coincide show the symbols of all their kinds.
    """
    stride = math.ceil(len(chosen) / MAX_SYMBOLS) if len(chosen) > DENSE else 1
    share = (0.2 + 0.6 * shift) / np.maximum(np.abs(lines.y1 - lines.y0), 1)
    x, y = lines.x0 + share * (lines.x1 - lines.x0), lines.y0 + share * (lines.y1 - lines.y0)
    return x[chosen][::stride], y[chosen][::stride]


def arrows(ax: Axes, lines: Lines, chosen: NDArray[np.bool_], colour: str, **options: Any) -> None:
    """Draw the chosen arrows in one colour, as a single matplotlib artist."""
    if not chosen.any():
        return
    a, b, c, d = lines.x0[chosen], lines.y0[chosen], lines.x1[chosen], lines.y1[chosen]
    shape: dict[str, Any] = {
        "width": style.scaled(0.010),
        "headwidth": 7,
        "headlength": 9,
        "headaxislength": 8,
        "minlength": 0,
        "zorder": 2,
    }
    exact: dict[str, Any] = {"angles": "xy", "scale_units": "xy", "scale": 1, "units": "inches"}
    ax.quiver(a, b, c - a, d - b, color=colour, **exact, **(shape | options))


def segments(ax: Axes, lines: Lines, chosen: NDArray[np.bool_], colour: str, **options: Any) -> None:
    """Draw the chosen lines in one colour, as a single matplotlib artist."""
    if not chosen.any():
        return
    from matplotlib.collections import LineCollection

    starts, ends = np.stack([lines.x0, lines.y0], axis=1), np.stack([lines.x1, lines.y1], axis=1)
    found = LineCollection(list(np.stack([starts, ends], axis=1)[chosen]), colors=colour, **({"zorder": 2} | options))
    ax.add_collection(found, autolim=False)
