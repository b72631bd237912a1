"""Plot of a cluster at one moment: nodes in a ring or in columns, messages in flight, queues and logs."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Mapping
from itertools import cycle
from typing import TYPE_CHECKING, Any, cast

from ... import units
from ..._support._expect import FLAG, MAPPING, NONE, expect, instance_of
from ...cluster import Cluster
from ...cluster.nodes.portrait import TAIL, LogSummary, NodeSummary
from ..common import _arguments as given
from ..common import _style as style
from ..common._fitting import NARROW
from ..common._kind_colours import colours_of
from ..common._text import literal_text
from . import _node_columns
from ._logs import draw_boxes

if TYPE_CHECKING:
    from matplotlib.axes import Axes

#: Fill colour of a node by `NodeSummary.tone`. Roles without a tone take a colour from `ROLES`.
TONES = {"leading": style.BLUE, "running": style.ORANGE, "good": style.GREEN, "bad": style.PURPLE, "calm": "#F6F7F9"}
ROLES = (style.GREEN, style.PURPLE, style.SKY, style.GREY)

RADIUS = 0.17
"""Radius of a node, relative to a ring of radius 1."""

TAILS = [(marker, fill) for marker in "osD*P" for fill in ("full", "none")]
"""The marker and its fill at the tail of each kind of message, which tell the kinds apart without colour."""

MAX_NODES = 60
"""Above this number of nodes, they are drawn as dots."""


@literal_text
def cluster_ring(
    cluster: Cluster, ax: Axes | None = None, *, sent: Mapping[int, units.Duration] | None = None, logs: bool = True
) -> Axes:
    """Plot the current state of a cluster: nodes in a ring with roles and timers, messages in flight, cut links.

    Nodes whose :class:`distlab.NodeSummary` has a column, such as those of a pool, are drawn in columns, with their
    queues. More than 60 nodes are drawn as dots, coloured by role. Narrow axes have no timers, and show fewer log
    entries.

    Parameters
    ----------
    cluster : Cluster
        The cluster to draw. Its simulation does not advance.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on; by default those of a new figure.
    sent : mapping of int to duration, optional
        The send time of each message in flight, by message id. By default it is read from the cluster's
        trace. A message with an unknown send time is drawn halfway.
    logs : bool
        Whether to draw the nodes' replicated logs below the ring.

    Returns
    -------
    matplotlib.axes.Axes
        ``ax``, or the new one.

    Examples
    --------
    >>> import distlab as dl
    >>> raft = dl.Raft(5, seed=7)
    >>> raft.run_until(raft.has_leader)
    >>> ax = dl.plot.cluster_ring(raft)
    """
    expect(instance_of(Cluster), cluster=cluster)
    expect(MAPPING, NONE, sent=sent)
    expect(FLAG, logs=logs)
    given.check_common(ax)
    names = [name for name in cluster._view.names if cluster._host_of(name) == name]
    summaries = {name: cluster._shown_summary(name, TAIL) for name in names}
    with_logs = [name for name in cluster.nodes if summaries[name].log is not None] if logs else []
    columns = _node_columns.columns_of(summaries)
    wider = _node_columns.extra_width(columns)
    ax = given.axes(ax, (6.4 + 1.2 * wider, 4.4 + 0.28 * len(with_logs)))
    ax.set(
        xticks=[], yticks=[], aspect="equal", xlim=((-2.1 if len(names) == len(cluster.nodes) else -2.75) - wider, 2.1)
    )
    ax.spines[:].set_visible(False)
    positions = _node_columns.positions(columns) if columns else _positions(cluster)
    positions |= {name: positions[cluster._host_of(name)] for name in cluster._view.names}
    _draw_cuts(ax, cluster, positions)
    times = _send_times(cluster) if sent is None else {id: style.seconds(it, "sent") for id, it in sent.items()}
    _draw_messages(ax, cluster, positions, times)
    if columns:
        roles = _role_colours(summaries)
        colours = {name: TONES.get(it.tone) or roles.get(it.role, TONES["calm"]) for name, it in summaries.items()}
        _node_columns.draw(ax, columns, summaries, {name: it for name, it in colours.items() if cluster.up(name)})
    elif len(names) > MAX_NODES:
        _draw_dots(ax, cluster, summaries, positions)
    for name in names if len(names) <= MAX_NODES and not columns else ():
        _draw_node(ax, cluster, name, summaries[name], positions[name], _role_colours(summaries))
    ax.set_ylim(-1.45, 1.6)
    if columns and with_logs and style.is_narrow(ax, NARROW):
        reach = max(y for _, y in positions.values())
        ax.set_ylim(-reach - 0.35, reach + 0.45)
    if with_logs:
        shown = {name: summaries[name].log for name in with_logs}
        _draw_logs(ax, shown, has_columns=bool(columns), is_joined=cluster._is_joined)
    omitted = "timers are left out" if style.is_narrow(ax, NARROW) and not columns else None
    style.caption(ax, omitted, f"at {units.number_text(cluster._now)} s", style.seed_text(cluster.seed))
    return ax


def _positions(cluster: Cluster) -> dict[str, tuple[float, float]]:
    """Return the position of each node: servers on a ring, and clients and other nodes in a column to its left."""
    n, found = len(cluster.nodes), {}
    for i, name in enumerate(cluster.nodes):
        angle = math.pi / 2 - 2 * math.pi * i / n
        found[name] = (math.cos(angle), math.sin(angle)) if n > 1 else (0.0, 0.0)
    others = [name for name in cluster._view.names if name not in found]
    apart = min(0.7, 2.4 / max(len(others), 1))
    for i, name in enumerate(others):
        found[name] = (-2.45, ((len(others) - 1) / 2 - i) * apart)
    return found


def _role_colours(summaries: Mapping[str, NodeSummary]) -> dict[str, str]:
    """Return a colour for each role that has no ``NodeSummary.tone``, and so no fixed colour."""
    roles = dict.fromkeys(it.role for it in summaries.values() if it.role and not it.tone)
    return {role: ROLES[i % len(ROLES)] for i, role in enumerate(roles)}


def _send_times(cluster: Cluster) -> dict[int, float]:
    """Return the send time of each message in the cluster's trace, by message id."""
    columns = cluster.trace.columns
    leaves = columns["kind"] == list(columns["kinds"]).index("send")
    return dict(zip(columns["id"][leaves].tolist(), columns["time"][leaves].tolist(), strict=True))


def _draw_dots(
    ax: Axes, cluster: Cluster, summaries: Mapping[str, NodeSummary], positions: Mapping[str, tuple[float, float]]
) -> None:
    """Draw the nodes as dots, with the number of nodes in each role in the legend."""
    roles, groups = _role_colours(summaries), dict[tuple[str, str], list[str]]()
    for name, summary in summaries.items():
        up = cluster.up(name)
        colour = (TONES.get(summary.tone) or roles.get(summary.role, style.GREY)) if up else style.VERMILLION
        groups.setdefault(("down" if not up else summary.role or "up", colour), []).append(name)
    for (role, colour), named in groups.items():
        x, y = zip(*(positions[name] for name in named), strict=True)
        look: dict[str, Any] = {"marker": "x" if role == "down" else "o", "zorder": 4}
        look["color"] = style.GREY if colour == TONES["calm"] else colour
        ax.scatter(x, y, s=12, label=f"{len(named):,} {role}", **look)
    style.legend(ax, loc="center")


def _draw_node(
    ax: Axes, cluster: Cluster, name: str, summary: NodeSummary, position: tuple[float, float], roles: Mapping[str, str]
) -> None:
    from matplotlib.patches import Circle

    (x, y), up, paused = position, cluster.up(name), cluster._view.is_paused(name)
    is_narrow = style.is_narrow(ax, NARROW)
    radius = RADIUS * (0.6 if name not in cluster.nodes else 1.35 if is_narrow else 1)
    colour = TONES.get(summary.tone) or roles.get(summary.role, TONES["calm"]) if up else "white"
    edge = style.GREY if colour == TONES["calm"] else colour
    outline = {"edgecolor": edge, "linewidth": 1.4} if up else {"edgecolor": style.VERMILLION, "linestyle": "--"}
    ax.add_patch(Circle((x, y), radius, facecolor=colour, zorder=4, **cast("dict[str, Any]", outline)))
    ink = style.ink_on(colour)
    bold: dict[str, Any] = {"ha": "center", "va": "center", "fontsize": style.scaled(8), "weight": "bold", "zorder": 6}
    if not up:
        ax.plot([x], [y], "x", color=style.VERMILLION, markersize=14, zorder=5)
    elif name in cluster.nodes:
        ax.text(x, y, summary.badge or name, color=ink, **bold)
    if paused:
        ax.text(x + 0.16, y - 0.16, "II", color=style.BROWN, **bold)
    _label_node(ax, cluster, name, summary, position, radius)


def _label_node(
    ax: Axes, cluster: Cluster, name: str, summary: NodeSummary, position: tuple[float, float], radius: float
) -> None:
    """Write a node's role and next timer beside its circle, and its name unless that stands in the circle."""
    (x, y), up, paused = position, cluster.up(name), cluster._view.is_paused(name)
    is_narrow = style.is_narrow(ax, NARROW)
    role = "down" if not up else "paused" if paused else summary.role
    timer = _timer_text(cluster, name, summary) if up and not paused and name in cluster.nodes else None
    inside = up and name in cluster.nodes and not summary.badge
    words = "\n".join(filter(None, (None if inside else name, role, None if is_narrow else timer)))
    side = 0 if abs(x) < 0.3 or name not in cluster.nodes else math.copysign(1, x)
    dx, dy = (side * 0.28, 0.0) if side else (0.0, radius + 0.1 if y > 0 and name in cluster.nodes else -radius - 0.06)
    align = {0: "center", 1: "left", -1: "right"}[int(side)]
    vertical = "center" if side else "bottom" if dy > 0 else "top"
    ax.text(x + dx, y + dy, words, ha=align, va=vertical, fontsize=style.scaled(8), zorder=6, path_effects=style.halo())


def _timer_text(cluster: Cluster, name: str, summary: NodeSummary) -> str | None:
    """Return the name and remaining time of the timer that the portrait names, or else the next one; or ``None``."""
    armed = [row for row in cluster._view.pending() if row["kind"] == "timer" and row["dst"] == name]
    chosen = [row for row in armed if row["label"] == summary.timer] if summary.timer else armed
    if not chosen:
        return None
    first = min(chosen, key=lambda row: row["at_ns"])
    if first["at_ns"] >= 2**62:  # a schedule controls it, or the clock is frozen
        return f"{first['label']} pending"
    return f"{first['label']} in {style.duration(max(units.seconds(first['at_ns']) - cluster._now, 0.0))}"


def _draw_cuts(ax: Axes, cluster: Cluster, positions: Mapping[str, tuple[float, float]]) -> None:
    """Draw each cut link as a dashed line with a cross in the middle."""
    for a, b in sorted({(min(it), max(it)) for it in cluster.cuts}):
        if a in positions and b in positions:
            (x0, y0), (x1, y1) = positions[a], positions[b]
            ax.plot([x0, x1], [y0, y1], "--", color=style.VERMILLION, linewidth=0.8, alpha=0.6, zorder=1)
            ax.plot([(x0 + x1) / 2], [(y0 + y1) / 2], "x", color=style.VERMILLION, markersize=6, zorder=1)


def _draw_messages(
    ax: Axes, cluster: Cluster, positions: Mapping[str, tuple[float, float]], sent: Mapping[int, float]
) -> None:
    waiting: list[Any] = cluster._view.pending()
    in_flight = [row for row in waiting if row["kind"] == "message" and positions[row["src"]] != positions[row["dst"]]]
    colours = colours_of(Counter(row["label"] for row in in_flight))
    tails: dict[str, list[tuple[float, float]]] = {}
    shaft = 0.3 if style.is_narrow(ax, NARROW) else 0.2
    for row in in_flight:
        (x0, y0), (x1, y1) = positions[row["src"]], positions[row["dst"]]
        begin, end = sent.get(row["id"]), units.seconds(row["at_ns"])
        share = 0.5 if begin is None or end <= begin else min(max((cluster._now - begin) / (end - begin), 0.0), 1.0)
        length = math.hypot(x1 - x0, y1 - y0)
        ux, uy = (x1 - x0) / length, (y1 - y0) / length
        # The tail starts outside the sender, which would hide its marker.
        first = min(RADIUS + 1.3 * shaft, length - RADIUS)
        along, bend = first + share * (length - RADIUS - first), 0.28 * share * (1 - share) * length
        colour = colours.get(row["label"], style.GREY)
        tail, head = ((x0 + ux * at + uy * bend, y0 + uy * at - ux * bend) for at in (along - shaft, along))
        style.arrow(ax, tail, head, colour)
        tails.setdefault(row["label"], []).append(tail)
    for label, (marker, fill) in zip(sorted(tails), cycle(TAILS)):
        look: dict[str, Any] = {"color": colours.get(label, style.GREY), "fillstyle": fill, "markersize": 4.5}
        ax.plot(*zip(*tails[label], strict=True), marker, label=label, **look)
    style.legend(ax, loc="upper right", bbox_to_anchor=(1.0, 1.02))


def _draw_logs(ax: Axes, logs: Mapping[str, LogSummary | None], *, has_columns: bool, is_joined: bool) -> None:
    """Draw the last entries of each log as a row of boxes, and extend the axes to them.

    Each part of a system has indexes of its own, and so its own window. An empty row holds its numbers.
    """
    rows = len(logs) + len(groups := _logs_by_part(logs, is_joined=is_joined)) - 1
    if (is_narrow := style.is_narrow(ax, NARROW)) and has_columns:  # they need the whole width
        size, columns, left, top = 0.24, 10, -1.2, ax.get_ylim()[0] - 0.15
        ax.set_ylim(bottom=top - 0.05 - (size + 0.05) * rows)
    elif is_narrow:
        size, columns, left, top = 0.27, 4, 2.6 + 0.12 * max(map(len, logs)), 0.16 * rows
        ax.set(xlim=(ax.get_xlim()[0], left + columns * size + 0.1), ylim=(min(-1.3, -top - 0.05), max(1.8, top + 0.3)))
    else:
        size, columns, left, top = 0.19, 18, -1.55, -1.6
        ax.set_ylim(bottom=top - 0.05 - 0.24 * rows)
    for group in groups:
        _draw_window(ax, group, (left, top), size, columns, is_narrow=is_narrow)
        top -= (size + 0.05) * (len(group) + 1)


def _logs_by_part(logs: Mapping[str, LogSummary | None], *, is_joined: bool) -> list[dict[str, LogSummary]]:
    parts: dict[str, dict[str, LogSummary]] = {}
    for name, log in logs.items():
        assert log is not None
        parts.setdefault(name.partition(".")[0] if is_joined else "", {})[name] = log
    return list(parts.values())


def _draw_window(
    ax: Axes, logs: Mapping[str, LogSummary], corner: tuple[float, float], size: float, columns: int, *, is_narrow: bool
) -> None:
    """Draw the same last indexes of some logs below their numbers, from an upper left corner."""
    (left, top), last = corner, max(log.last for log in logs.values())
    first = max(1, last - columns + 1)
    small: dict[str, Any] = {"ha": "center", "va": "bottom", "fontsize": style.scaled(7), "color": style.GREY}
    for index in range(first, last + 1):
        if index % len(str(last)) == 0 or (last < 100 and not is_narrow):  # longer numbers are wider than a box
            ax.text(left + (index - first + 0.5) * size, top + 0.02, str(index), **small)
    for i, (name, log) in enumerate(logs.items()):
        y = top - (size + 0.05) * (i + 1)
        ax.text(left - 0.1, y + size / 2, name, ha="right", va="center", fontsize=style.scaled(8))
        draw_boxes(ax, log, y, size, (first, last), lambda index: left + (index - first) * size)
