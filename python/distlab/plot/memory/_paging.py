"""Plots of page faults over a run, of the popularity of cached objects, and of allocated memory."""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np

from ...errors import ParameterError, ParameterTypeError
from ..common import _arguments as given
from ..common import _style as style
from ..common._bars import bars, count_ticks, entitle, shortened
from ..common._text import literal_text

if TYPE_CHECKING:
    from matplotlib.axes import Axes

    from ...memory import ContiguousMemory, PagedMemory, RequestTrace
    from ...memory.paging import Simulation

_MAX_POINTS = 2_000


@literal_text
def page_faults(simulation: Simulation, ax: Axes | None = None, *, title: str | None = None) -> Axes:
    """Plot the number of page faults so far against the number of references.

    Parameters
    ----------
    simulation : Simulation
        The result of :func:`distlab.memory.paging.simulate` for one number of frames. If its outcomes were not
        recorded, its totals are drawn as bars.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on; by default a new figure.
    title : str, optional
        Written above the axes.

    Returns
    -------
    matplotlib.axes.Axes
        ``ax``, or the new one. The slope is the miss ratio, so a steep part is a change of the working set.

    Examples
    --------
    >>> import distlab as dl
    >>> ax = dl.plot.page_faults(dl.memory.paging.simulate([1, 2, 1, 3, 2], frames=2, policy="lru"))
    >>> ax.lines[0].get_ydata().tolist()
    [0, 1, 2, 2, 3, 4]
    """
    from ...memory.paging import Simulation

    if isinstance(simulation, str):
        raise ParameterTypeError("simulation", simulation, "a Simulation, from dl.memory.paging.simulate(refs, frames)")
    given.instance(Simulation, simulation, "simulation")
    title = given.optional_text(title, "title")
    if not len(simulation):
        raise ParameterError("simulation", simulation, "at least one reference")
    label = f"{simulation.policy}, {simulation.frames:,} frames"
    if simulation.outcomes is None:
        totals = {"hits": simulation.hits, "page faults": simulation.faults, "evictions": simulation.evictions}
        return bars(totals | {"write-backs": simulation.write_backs}, ax, xlabel="references", title=title or label)
    references = np.unique(np.linspace(0, len(simulation), _MAX_POINTS).round().astype(np.int64))
    faults = np.searchsorted(np.flatnonzero(simulation.outcomes), references)
    ax = given.axes(ax)
    ax.plot(references, faults, color=style.PALETTE[len(ax.lines) % len(style.PALETTE)], linewidth=1.4, label=label)
    ax.set(xlabel="references", ylabel="page faults so far")
    count_ticks(ax.xaxis)
    count_ticks(ax.yaxis)
    entitle(ax, title)
    style.legend(ax, loc="upper left")
    return ax


@literal_text
def popularity(trace: RequestTrace, ax: Axes | None = None, *, title: str | None = None) -> Axes:
    """Plot the number of requests for each object against its rank, on logarithmic axes.

    Parameters
    ----------
    trace : distlab.memory.RequestTrace
        The requests to a cache.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on; by default a new figure.
    title : str, optional
        Written above the axes.

    Returns
    -------
    matplotlib.axes.Axes
        ``ax``, or the new one. A Zipf distribution is a straight line.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.plot.popularity(dl.memory.RequestTrace([7, 3, 7, 7, 5, 3])).lines[0].get_ydata().tolist()
    [3, 2, 1]
    """
    from ...memory import RequestTrace

    if not isinstance(trace, RequestTrace):
        raise ParameterTypeError("trace", trace, "a distlab.memory.RequestTrace")
    title = given.optional_text(title, "title")
    counts = np.sort(np.unique(trace.objects, return_counts=True)[1])[::-1]
    if not len(counts):
        raise ParameterError("trace", trace, "at least one request")
    ranks = np.unique(np.geomspace(1, len(counts), _MAX_POINTS).round().astype(np.int64))
    ax = given.axes(ax)
    ax.plot(ranks, counts[ranks - 1], ".-", color=style.BLUE, markersize=3, linewidth=1)
    ax.set(xscale="log", yscale="log", xlabel="rank of the object", ylabel="requests")
    entitle(ax, title)
    style.caption(ax, f"{len(trace.objects):,} requests for {len(counts):,} objects")
    return ax


@literal_text
def memory_layout(memory: ContiguousMemory | PagedMemory, ax: Axes | None = None, *, title: str | None = None) -> Axes:
    """Plot the owner of each part of a memory, which shows its fragmentation. Free memory is hatched.

    Parameters
    ----------
    memory : ContiguousMemory or PagedMemory
        The memory in its current state.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on; by default a new figure.
    title : str, optional
        Written above the axes.

    Returns
    -------
    matplotlib.axes.Axes
        ``ax``, or the new one. Owners are named where the name fits.

    Examples
    --------
    >>> import distlab as dl
    >>> memory = dl.memory.ContiguousMemory(8)
    >>> memory.allocate("A", 3)
    0
    >>> [it.get_text() for it in dl.plot.memory_layout(memory).texts]
    ['A', '5 of 8 units free, largest hole 5']
    """
    from ...memory import ContiguousMemory, PagedMemory

    if not isinstance(memory, ContiguousMemory | PagedMemory):
        raise ParameterTypeError("memory", memory, "a ContiguousMemory or a PagedMemory")
    title = given.optional_text(title, "title")
    if isinstance(memory, ContiguousMemory):
        owned = {owner: [piece] for owner, piece in memory.pieces.items()}
        about = f"largest hole {memory.largest_hole:,}"
    else:
        owned = {owner: _extents(frames, memory.page_size) for owner, frames in memory.page_table.items()}
        about = f"{memory.wasted_units:,} wasted within pages"
    pieces = [(float(start), float(size), at, owner) for at, owner in enumerate(owned) for start, size in owned[owner]]
    ax = given.axes(ax, (6.4, 1.6))
    ax.patch.set(hatch="////", edgecolor=style.PALE)
    colours = [style.PALETTE[at % len(style.PALETTE)] for _, _, at, _ in pieces]
    edge = 0.8 if len(pieces) <= 100 else 0
    ax.broken_barh([it[:2] for it in pieces], (0, 1), facecolors=colours, edgecolor="white", linewidth=edge)
    per_unit = style.characters(ax) / memory.size
    for start, size, _, owner in pieces:
        if size * per_unit > 1.4 * len(name := shortened(owner, 20)):
            style.centred(ax, start + size / 2, 0.5, name, color="white")
    ax.set(xlim=(0, float(memory.size)), ylim=(0, 1), yticks=[], xlabel="address (units)")
    count_ticks(ax.xaxis)
    entitle(ax, title)
    style.caption(ax, f"{memory.free_units:,} of {memory.size:,} units free", about)
    return ax


def _extents(frames: list[int], page_size: int) -> list[tuple[int, int]]:
    """Return the start and size of each run of adjacent frames."""
    ordered = np.sort(frames)
    runs = np.split(ordered, np.flatnonzero(np.diff(ordered) > 1) + 1)
    return [(int(run[0]) * page_size, len(run) * page_size) for run in runs if len(run)]
