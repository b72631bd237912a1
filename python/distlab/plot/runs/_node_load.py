"""Heat maps of the load of each node over time."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

import numpy as np

from ... import units
from ...cluster.base import Cluster
from ...errors import ParameterError, ParameterTypeError
from ...measure.node_load import AVERAGES, NO_SERVICE, NO_SIZES, QUANTITIES, NodeLoad
from ..common import _arguments as given
from ..common import _style as style
from ..common._bars import shortened
from ..common._curves import Curve, Curves, runs_on, sharing
from ..common._empty import nothing_to_draw
from ..common._named import named_panels
from ..common._records import Floats
from ..common._text import literal_text

if TYPE_CHECKING:
    from matplotlib.axes import Axes

MAX_ROWS = 24
"""The maximum number of nodes that all get a row of their own."""

BUSIEST, GROUPS = 10, 8
"""With more nodes: the number of those that get their own row, and the number of rows that the others share."""

BALANCED = 1.05
"""The ratio of the highest load to the mean below which no node is named or highlighted as the busiest."""

MAX_NAME = 24
"""The maximum length of a row's label, in characters."""

LABELS = {
    "requests": "requests / s",
    "messages": "messages / s",
    "received": "messages received / s",
    "sent": "messages sent / s",
    "bytes_received": "bytes received / s",
    "bytes_sent": "bytes sent / s",
    "queue_length": "queue length",
    "utilization": "utilization (%)",
}


@literal_text
def node_load(
    load: Cluster | NodeLoad | Mapping[str, Cluster | NodeLoad],
    ax: Axes | None = None,
    *,
    quantity: str | Sequence[str] | None = None,
    every: units.Duration | None = None,
    nodes: Sequence[str] | None = None,
    clients: bool = False,
    start: units.Duration | None = None,
    until: units.Duration | None = None,
    label: str | None = None,
) -> Axes:
    """Plot the load of each node over time as a heat map, with a bar for each node's mean.

    With more than 24 nodes, the rows are sorted by load. The 10 busiest nodes have a row each, and each further row
    shows the mean of a range of ranks. The load of a single node is a curve.

    Parameters
    ----------
    load : Cluster, NodeLoad or mapping
        A cluster that has run, or the result of :meth:`distlab.Cluster.node_load`. A mapping of names to these draws
        one quantity, in a panel for each name.
    ax : matplotlib.axes.Axes, optional
        The axes on which to draw one quantity; by default a new figure with a panel for each.
    quantity : str or list of str, optional
        The quantities of :class:`distlab.NodeLoad` to draw. By default those of ``"requests"``, ``"messages"``,
        ``"queue_length"`` and ``"utilization"`` that are not 0 throughout; with ``ax``, the first of them.
    every, nodes, clients, start, until : optional
        For a cluster: as for :meth:`distlab.Cluster.node_load`.
    label : str, optional
        The name of the run. It draws curves of the mean and of the busiest node in place of a heat map, so that
        several runs can share the axes.

    Returns
    -------
    matplotlib.axes.Axes
        ``ax``, or the first panel of the new figure.

    Warns
    -----
    VacuousWarning
        If a panel has nothing to show. The panel gives the reason too.

    Examples
    --------
    >>> import distlab as dl
    >>> chain = dl.Chain(3, seed=1)
    >>> chain.workload(clients=4, rate=200, reads=0, until="2s")
    >>> dl.plot.node_load(chain.run(until="2s")).get_title(loc="left")
    'requests: n0 is busiest, at 3 times the mean'
    """
    given.check_common(ax)
    label = given.label(label, load)
    options: dict[str, Any] = {"every": every, "nodes": nodes, "clients": clients, "start": start, "until": until}
    if isinstance(load, Mapping):
        loads = {name: _read(it, **options) for name, it in load.items()}
        shared = [_quantities(it, quantity, only_one=True)[0] for it in loads.values()]
        return named_panels(loads, ax, lambda it, panel: node_load(it, panel, quantity=shared[0]))[0]
    load = _read(load, **options)
    quantities = _quantities(load, quantity, only_one=ax is not None or label is not None)
    panels = [given.axes(ax)] if ax is not None else _new_panels(len(quantities), len(load.nodes))
    notes = [it for it in load.notes if it not in (NO_SERVICE, NO_SIZES)]
    if quantity is None and ax is None and not load.has_service:
        notes.append("no service time, so utilization is 0")
    caption = "\n".join([*notes[:-1], ", ".join([*notes[-1:], f"seed {load._seed}"])])
    if len(panels) == 1 and has_curves(panels[0], load, label):
        with sharing(panels[0]) as curves:
            draw_curves(curves, load, quantities[0], label).caption = [caption]
        return panels[0]
    for panel, it in zip(panels, quantities, strict=True):
        draw_heat_map(panel, load, it)
    style.caption(panels[-1], caption)
    return panels[0]


def _read(load: Any, **options: Any) -> NodeLoad:
    if isinstance(load, Cluster):
        return load.node_load(**options)
    if not isinstance(load, NodeLoad):
        raise ParameterTypeError("load", load, "a cluster, or the result of its node_load()")
    for name, it in options.items():
        if it is not (False if name == "clients" else None):
            raise ParameterError(name, it, "no value for a NodeLoad: pass it to cluster.node_load() instead")
    return load


def _quantities(load: NodeLoad, quantity: Any, *, only_one: bool) -> list[str]:
    """Return the quantities to draw, after checking that they were recorded."""
    if quantity is None:
        found = [it for it in ("requests", "messages", *AVERAGES) if load.busiest(it) is not None] or ["messages"]
        return found[:1] if only_one else found
    listed = (
        [quantity] if isinstance(quantity, str) else units.listed(quantity, "quantity", "a name, or a list of them")
    )
    found = [units.choice(it, "quantity", QUANTITIES) for it in listed]
    if not found or len(set(found)) < len(found):
        raise ParameterError("quantity", quantity, "at least one quantity, and none twice")
    if only_one and len(found) > 1:
        raise ParameterError("quantity", quantity, "a single quantity if ax, label or named loads are given")
    for it in found:
        load.totals(it)
    return found


def _new_panels(count: int, nodes: int) -> list[Axes]:
    rows = nodes if nodes <= MAX_ROWS else BUSIEST + GROUPS
    across = 2 if count >= 4 else 1
    down = -(-count // across)
    size = (7.2 if across == 1 else 12.0, 0.3 + down * max(2.1, 1.0 + 0.15 * rows))
    figure = style.figure(size)
    return [style.axes(figure.add_subplot(down, across, at + 1)) for at in range(count)]


def has_curves(ax: Axes, load: NodeLoad, label: str | None) -> bool:
    """Return whether a load is drawn as curves, which other runs can join, and not as a heat map."""
    return label is not None or len(load.nodes) == 1 or runs_on(ax) > 0


def draw_curves(curves: Curves, load: NodeLoad, quantity: str, label: str | None) -> Curve:
    """Add a run with the mean of a quantity over the nodes, and its value at the node that is busiest overall."""
    ax, busiest, is_single = curves.ax, load.busiest(quantity), label is None and not curves.runs
    with curves.add(label, main="mean of the nodes" if len(load.nodes) > 1 else "") as run:
        if is_single or load.edges[-1] <= load.edges[0]:
            draw_heat_map(ax, load, quantity)
            return run
        values = _values(load, quantity)
        ax.stairs(values.mean(axis=0), load.edges, baseline=None, color=run.colour, label=run.main_role)
        if busiest is not None and len(load.nodes) > 1:
            ax.stairs(
                values[load.nodes.index(busiest)], load.edges, baseline=None, color=run.colour, label="busiest node"
            )
    if ax.get_title(loc="left").startswith(f"{quantity.replace('_', ' ')}: "):  # it describes only the first run
        ax.set_title("", loc="left")
    if busiest is None:
        run.remark = _why_empty(load, quantity)
    ax.set(xlabel="time (s)", ylabel=LABELS[quantity], xlim=load.edges[[0, -1]], ylim=(0, None))
    curves.legend()
    return run


def _values(load: NodeLoad, quantity: str) -> Floats:
    values = load.matrix(quantity) if quantity in AVERAGES else load.rate(quantity)
    return values * (100 if quantity == "utilization" else 1)


def draw_heat_map(ax: Axes, load: NodeLoad, quantity: str) -> None:
    """Draw one quantity by node and time, with the mean of each node beside it."""
    begin, end = float(load.edges[0]), float(load.edges[-1])
    ax.set(xlabel="time (s)", ylabel="node")
    if end <= begin or load.busiest(quantity) is None:
        ax.set(xlim=(begin, end if end > begin else begin + 1), yticks=[])
        nothing_to_draw(ax, _why_empty(load, quantity))
        return
    durations, values = np.diff(load.edges), _values(load, quantity)
    means = values @ durations / durations.sum()
    if len(load.nodes) == 1:  # with no nodes to compare, a height is easier to read than a shade
        ax.stairs(values[0], load.edges, color=style.BLUE, fill=True)
        ax.set(xlim=(begin, end), ylabel=LABELS[quantity])
        title = f"{quantity.replace('_', ' ')}: {shortened(load.nodes[0], MAX_NAME)} has a mean of {_number(means[0])}"
        ax.set_title(title, loc="left", fontsize=style.scaled(9))
        return
    labels, rows = _rows(load.nodes, values, means)
    # One event in a short first or last interval is a high rate, which must not set the scale.
    highest = rows[:, durations >= durations.max() / 2].max() or rows.max()
    lines = np.arange(len(rows) + 1) - 0.5
    mesh = ax.pcolormesh(load.edges, lines, rows, cmap="Blues", vmin=0, vmax=highest, rasterized=True)
    ax.hlines(lines[1:-1], begin, end, color="white", linewidth=0.8)
    bar = style.figure_of(ax).colorbar(mesh, ax=ax, label=LABELS[quantity], pad=0.02, aspect=14)
    bar.ax.tick_params(labelsize=style.scaled(8))
    ax.set_xlim(begin, end + 0.36 * (end - begin))
    ax.set_xticks([it for it in ax.get_xticks() if begin <= it <= end + 1e-9 * (end - begin)])
    ax.spines["bottom"].set_bounds(begin, end)
    ax.set_yticks(range(len(rows)), labels, fontsize=style.scaled(8))
    ax.tick_params(axis="y", length=0)
    ax.set(ylim=(len(rows) - 0.5, -0.5), ylabel="node" if len(rows) == len(means) else "node, or ranks by load")
    compared = [at for at, node in enumerate(load.nodes) if means[at] or node not in load._relays]
    has_busiest = bool(means.max() >= BALANCED * means[compared].mean())
    _draw_means(ax, rows @ durations / durations.sum(), begin, end, has_busiest=has_busiest)
    title = quantity.replace("_", " ")
    if len(compared) > 1:
        title += f": {_imbalance([load.nodes[at] for at in compared], means[compared])}"
    ax.set_title(title, loc="left", fontsize=style.scaled(9))


def _why_empty(load: NodeLoad, quantity: str) -> str:
    if load.edges[-1] <= load.edges[0]:
        return "No time has passed since the recording of load began: run the cluster first."
    if quantity in AVERAGES and not load.has_service:
        return (
            f"The {quantity.replace('_', ' ')} is 0 because the cluster has no service time. Create it with service=..."
        )
    window = f"from {units.number_text(load.edges[0])} s to {units.number_text(load.edges[-1])} s"
    return f"The quantity {quantity!r} is 0 on these nodes {window}. Start a workload before the run."


def _rows(nodes: Sequence[str], values: Floats, means: Floats) -> tuple[list[str], Floats]:
    """Return the label and the values of each row: of every node, or of the busiest and of groups of the others."""
    names = [shortened(it, MAX_NAME) for it in nodes]
    if len(nodes) <= MAX_ROWS:
        return names, values
    order = np.argsort(-means, kind="stable")
    groups = np.array_split(np.arange(BUSIEST, len(nodes)), GROUPS)
    labels = [names[it] for it in order[:BUSIEST]]
    labels += [f"{it[0] + 1:,} to {it[-1] + 1:,}" if len(it) > 1 else names[order[it[0]]] for it in groups]
    return labels, np.vstack([values[order[:BUSIEST]], *(values[order[it]].mean(axis=0) for it in groups)])


def _draw_means(ax: Axes, means: Floats, begin: float, end: float, *, has_busiest: bool) -> None:
    """Draw the mean of each row as a bar to the right of the heat map, and highlight the busiest if there is one."""
    left, lengths = end + 0.02 * (end - begin), 0.19 * (end - begin) * means / means.max()
    colours = [style.VERMILLION if has_busiest and it == means.max() else style.GREY for it in means]
    ax.barh(range(len(means)), lengths, height=0.7, left=left, color=colours)
    for row, (mean, length) in enumerate(zip(means, lengths, strict=True)):
        style.write(ax, _number(mean), (left + length, row), (2, 0), va="center", fontsize=style.scaled(7))
    style.write(ax, "mean", (left + lengths.max() / 2, 0), (0, -3), ("data", "axes fraction"), ha="center", va="top")


def _number(value: float) -> str:
    """Format a number with about three significant digits, and a suffix if it is large."""
    for suffix, scale in (("G", 1e9), ("M", 1e6), ("k", 1e3)):
        if value >= 0.9995 * scale:
            return f"{value / scale:.3g}{suffix}"
    return f"{value:.3g}" if value >= 1 else f"{value:.2g}"


def _imbalance(nodes: Sequence[str], means: Floats) -> str:
    ratio = float(means.max() / means.mean())
    if ratio < BALANCED:
        return "no node is more than 5% above the mean"
    times = f"{ratio:.2g}" if ratio < 10 else f"{ratio:,.0f}"
    return f"{shortened(nodes[int(means.argmax())], MAX_NAME)} is busiest, at {times} times the mean"
