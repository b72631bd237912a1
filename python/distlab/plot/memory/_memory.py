"""Plots of virtual memory: miss ratios, TLB reach, access times, and the pages a program accesses."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import cycle
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import ArrayLike, NDArray

from ...errors import ParameterError, ParameterTypeError
from ...memory import _arguments as arguments
from ...units import flag, text, whole
from ..common import _arguments as given
from ..common import _style as style
from ..common._bars import entitle
from ..common._empty import nothing_to_draw
from ..common._text import literal_text

if TYPE_CHECKING:
    from matplotlib.axes import Axes

    from ...memory.paging import Comparison, Curve

_Floats = NDArray[np.float64]

#: The colour and line style of each policy, which are the same in every plot.
_POLICIES = {
    "opt": (style.BLACK, "--"),
    "lru": (style.BLUE, "-"),
    "fifo": (style.VERMILLION, "-"),
    "clock": (style.ORANGE, "-"),
    "arc": (style.GREEN, "-"),
    "2q": (style.GREEN, "--"),
    "s3-fifo": (style.PURPLE, "-"),
    "sieve": (style.PURPLE, "--"),
    "lfu": (style.SKY, "-"),
    "random": (style.GREY, "-"),
    "mru": (style.GREY, ":"),
    "nru": (style.SKY, "--"),
    "enhanced-second-chance": (style.ORANGE, "--"),
    "aging": (style.BLUE, ":"),
}

#: Maximum resolution of the plot of a memory access pattern, as (columns, rows).
_CELLS = (400, 200)

_NO_RATIOS = "There are no miss ratios: simulate at least one reference."


@literal_text
def miss_ratio_curves(
    data: Comparison | Curve | Mapping[str, tuple[ArrayLike, ArrayLike]],
    ax: Axes | None = None,
    *,
    logarithmic: bool | None = None,
    title: str | None = None,
) -> Axes:
    """Plot page miss ratios against the number of frames.

    Parameters
    ----------
    data : Comparison, Curve, or mapping of str to (frames, miss ratios)
        The result of :func:`distlab.memory.paging.compare` or :func:`distlab.memory.paging.miss_ratio_curve`, or curves
        by name.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on; by default a new figure.
    logarithmic : bool, optional
        Whether the axis of frames is logarithmic; by default, if they span a factor of 100 or most of them are small.
    title : str, optional
        Written above the axes.

    Returns
    -------
    matplotlib.axes.Axes
        ``ax``, or the new one.

    Examples
    --------
    >>> import distlab as dl
    >>> refs = dl.memory.exercise("replacement", seed=1).data["refs"]
    >>> ax = dl.memory.paging.compare(refs, frames=[1, 2, 3, 4], policies=["lru", "opt"]).plot()
    >>> [line.get_label() for line in ax.lines]
    ['LRU', 'OPT']
    """
    curves = _curves(data)
    if logarithmic is None:
        counts = np.unique(np.concatenate([[], *(frames for frames, _ in curves.values())]))
        logarithmic = bool(len(counts) and counts[-1] >= min(100 * counts[0], 4 * np.median(counts)))
    logarithmic, title = flag(logarithmic, "logarithmic"), given.optional_text(title, "title")
    ax = given.axes(ax)
    taken = [_POLICIES[name][0] for name in curves if name in _POLICIES] + [drawn.get_color() for drawn in ax.lines]
    unused = [(colour, "-") for colour in style.PALETTE if colour not in taken]
    spare = cycle(unused + [(colour, "-.") for colour in style.PALETTE])
    for name, (frames, ratios) in curves.items():
        colour, line = _POLICIES.get(name) or next(spare)
        few: dict[str, Any] = {"marker": "o", "markersize": 3} if len(frames) <= 24 else {}
        step = "default" if few else "steps-post"
        ax.plot(frames, ratios, line, color=colour, label=_policy_label(name), linewidth=1.4, drawstyle=step, **few)
    if logarithmic:
        ax.set_xscale("log")
        _plain_ticks(ax)
    elif ax.get_xscale() == "linear":
        ax.locator_params(axis="x", integer=True)
    ax.set(xlabel="frames", ylabel="miss ratio")
    ax.set_ylim(bottom=0)
    entitle(ax, title)
    if not any(np.isfinite(ratios).any() for _, ratios in curves.values()):
        nothing_to_draw(ax, _NO_RATIOS)
    if len(ax.lines) > 1:
        style.legend(ax, loc="center left", bbox_to_anchor=(1.0, 0.5))
    return ax


def _curves(data: Any) -> dict[str, tuple[_Floats, _Floats]]:
    from ...memory.paging import Comparison, Curve

    if isinstance(data, Comparison):
        rows = zip(data.policies, data.miss_ratio, strict=True)
        order = np.argsort(data.frames, kind="stable")
        return {name: (data.frames[order].astype(np.float64), row[order]) for name, row in rows}
    if isinstance(data, Curve):
        return {"lru": (data.frames.astype(np.float64), data.miss_ratio)}
    if not isinstance(data, Mapping):
        raise ParameterTypeError(
            "data", data, "a Comparison (from paging.compare), a Curve, or a mapping of names to (frames, ratios)"
        )
    if not data:
        raise ParameterError("data", data, "at least one line")
    found = {}
    for name, pair in data.items():
        if not isinstance(pair, tuple | list) or len(pair) != 2:
            raise ParameterTypeError(f"data[{name!r}]", pair, "a pair of frames and miss ratios")
        frames, ratios = (given.numbers(it, f"data[{name!r}]", "sequences of numbers") for it in pair)
        if frames.shape != ratios.shape or frames.ndim != 1:
            raise ParameterError(f"data[{name!r}]", (frames.shape, ratios.shape), "two sequences of equal length")
        found[str(name)] = (frames, ratios)
    return found


def _policy_label(name: str) -> str:
    known = {"2q": "2Q", "random": "random", "aging": "aging", "enhanced-second-chance": "enhanced second chance"}
    return known.get(name, name.upper() if name in _POLICIES else name)


@literal_text
def tlb_reach(
    entries: Sequence[int] | NDArray[np.integer[Any]],
    miss_ratios: Mapping[int, ArrayLike],
    ax: Axes | None = None,
    *,
    footprint: int | None = None,
) -> Axes:
    """Plot the miss ratio of a TLB against its reach: the number of entries times the page size.

    Parameters
    ----------
    entries : sequence of int
        The sizes of the TLBs.
    miss_ratios : mapping of int to array_like
        For each page size in bytes, the miss ratio of each of these TLBs.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on; by default a new figure.
    footprint : int, optional
        How many bytes the program touches. A vertical line marks this size: a TLB with a larger reach covers all of it.

    Returns
    -------
    matplotlib.axes.Axes
        ``ax``, or the new one.

    Examples
    --------
    >>> import distlab as dl
    >>> ax = dl.plot.tlb_reach([16, 64], {4096: [0.02, 0.01], 2**21: [0.001, 0.0]}, footprint=2**20)
    >>> [line.get_label() for line in ax.lines[:2]]
    ['pages of 4 KiB', 'pages of 2 MiB']
    """
    sizes = arguments.row(entries, "entries", "a sequence of TLB sizes").astype(np.float64)
    if not sizes.size:
        raise ParameterError("entries", entries, "at least one size")
    if not isinstance(miss_ratios, Mapping):
        raise ParameterTypeError("miss_ratios", miss_ratios, "a mapping of page sizes to miss ratios")
    if not miss_ratios:
        raise ParameterError("miss_ratios", miss_ratios, "at least one page size")
    lines = {}
    for page_size, ratios in miss_ratios.items():
        parameter = f"miss_ratios[{page_size!r}]"
        count = whole(page_size, parameter, "a page size in bytes as the key", least=1)
        lines[count] = given.numbers(ratios, parameter, "a sequence of miss ratios")
        if lines[count].shape != sizes.shape:
            raise ParameterError(parameter, lines[count].shape, f"a value for each of {len(sizes)} TLBs")
    if footprint is not None:
        footprint = whole(footprint, "footprint", "a positive number of bytes, or None", least=1)
    ax = given.axes(ax)
    for number, (page_size, values) in enumerate(lines.items()):
        colour = style.PALETTE[number % len(style.PALETTE)]
        label = f"pages of {size_text(page_size)}"
        ax.plot(sizes * page_size, values, "o-", color=colour, markersize=3, linewidth=1.4, label=label)
    ax.set_xscale("log", base=2)
    ax.xaxis.set_major_formatter(lambda value, _: size_text(value))
    ax.set(xlabel="TLB reach", ylabel="TLB miss ratio")
    ax.set_ylim(bottom=0)
    if footprint is not None:
        ax.axvline(footprint, color=style.GREY, linewidth=1, linestyle=":")
        text = f"memory footprint: {size_text(footprint)}"
        style.write(ax, text, (footprint, 1), (-3, -2), ("data", "axes fraction"), ha="right", va="top", rotation=90)
    if not any(np.isfinite(it).any() for it in lines.values()):
        nothing_to_draw(ax, _NO_RATIOS)
    style.legend(ax)
    return ax


@literal_text
def emat_surface(
    x: ArrayLike,
    y: ArrayLike,
    times: ArrayLike,
    ax: Axes | None = None,
    *,
    xlabel: str = "TLB hit rate h",
    ylabel: str = "levels n",
    unit: str = "ns",
    levels: Sequence[float] | int | None = None,
) -> Axes:
    """Plot the effective memory access time over two parameters, as a contour map.

    Parameters
    ----------
    x, y : array_like
        The values of the two parameters.
    times : array_like, shape (len(y), len(x))
        The result of :func:`distlab.memory.emat` for ``x`` and ``y[:, None]``.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on; by default a new figure.
    xlabel, ylabel, unit : str
        The labels of the axes, and the unit of the times.
    levels : sequence of float or int, optional
        The times at which to draw contour lines, or about how many lines to draw.

    Returns
    -------
    matplotlib.axes.Axes
        ``ax``, or the new one.

    Examples
    --------
    >>> import numpy as np, distlab as dl
    >>> h, n = np.linspace(0.8, 1, 21), np.arange(1, 6)
    >>> ax = dl.plot.emat_surface(h, n, dl.memory.emat(h=h, n=n[:, None], t=1, m=100))
    >>> ax.get_xlabel(), ax.get_ylabel()
    ('TLB hit rate h', 'levels n')
    """
    from matplotlib.colors import LogNorm, Normalize
    from matplotlib.ticker import LogLocator, MaxNLocator

    named = {"x": x, "y": y, "times": times}
    columns, rows, surface = (given.numbers(it, name, "an array of numbers") for name, it in named.items())
    for name, it in (("xlabel", xlabel), ("ylabel", ylabel), ("unit", unit)):
        text(it, name, "text")
    if columns.ndim != 1 or rows.ndim != 1 or surface.shape != (len(rows), len(columns)):
        raise ParameterError("times", surface.shape, f"the shape ({rows.size}, {columns.size}) of y and x")
    if min(len(rows), len(columns)) < 2:
        raise ParameterError("times", surface.shape, "at least two values of each term")
    if not all(np.isfinite(it).all() for it in (columns, rows, surface)):
        raise ParameterError("times", times, "finite values for times, x and y")
    least, most = float(surface.min()), float(surface.max())
    wide = least > 0 and most / least > 10
    norm = LogNorm(least, most) if wide else Normalize(least, most)
    if levels is None or isinstance(levels, int | np.integer):
        allowed = "a number of contour lines, or their times"
        count = 8 if levels is None else whole(levels, "levels", allowed, least=1, most=99)
        finder = LogLocator(subs=(1.0, 2.0, 5.0), numticks=30) if wide else MaxNLocator(count)
        lines = [it for it in finder.tick_values(least, most) if least < it < most]
    else:
        chosen = given.numbers(levels, "levels", "a number of contour lines, or their times")
        if chosen.ndim != 1 or not np.isfinite(chosen).all():
            raise ParameterError("levels", levels, "a number of contour lines, or a sequence of finite times")
        lines = np.unique(chosen).tolist()
    ax = given.axes(ax, (5.2, 3.6))
    mesh = ax.pcolormesh(columns, rows, surface, cmap="YlGnBu", norm=norm, shading="gouraud", rasterized=True)
    drawn = ax.contour(columns, rows, surface, levels=lines, colors="black", linewidths=0.7) if lines else None
    if drawn is not None:
        for level in ax.clabel(drawn, fontsize=style.scaled(8), fmt=lambda value: arguments.show_number(value, 4)):
            level.set_path_effects(style.halo())
    style.figure_of(ax).colorbar(mesh, ax=ax, label=f"effective access time ({unit})", shrink=0.9)
    if np.array_equal(rows, rows.round()):
        ax.yaxis.set_major_locator(MaxNLocator(integer=True))
    ax.set(xlabel=xlabel, ylabel=ylabel)
    return ax


@literal_text
def reference_pattern(
    trace: Any,
    ax: Axes | None = None,
    *,
    page_bits: int = 12,
    title: str | None = None,
) -> Axes:
    """Plot which pages a program accesses over time.

    Parameters
    ----------
    trace : MemoryTrace or array_like of int
        The addresses, in order of access. For a trace, reads, writes and instruction fetches have different colours.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on; by default a new figure.
    page_bits : int
        A page has ``2 ** page_bits`` bytes.
    title : str, optional
        Written above the axes.

    Returns
    -------
    matplotlib.axes.Axes
        ``ax``, or the new one.

    Examples
    --------
    >>> import numpy as np, distlab as dl
    >>> ax = dl.plot.reference_pattern(np.arange(0, 1 << 20, 64))
    >>> ax.get_ylabel()
    'page (256 of 4 KiB)'
    """
    column = getattr(trace, "addresses", trace)
    addresses = arguments.integers(column, "trace", np.uint64, "a trace, or a sequence of addresses")
    if not len(addresses):
        raise ParameterError("trace", 0, "at least one address")
    page_bits = whole(page_bits, "page_bits", "an integer from 0 to 63", most=63)
    title = given.optional_text(title, "title")
    kinds = getattr(trace, "kinds", None)
    length, columns = len(addresses), min(_CELLS[0], len(addresses))
    column = np.arange(length, dtype=np.int64) * columns // length
    numbers = addresses >> np.uint64(page_bits)
    codes = np.zeros(length, np.uint8) if kinds is None else np.asarray(kinds)
    # Skip accesses that would draw the same marker as the one before them, which most do.
    new = np.ones(length, np.bool_)
    new[1:] = (numbers[1:] != numbers[:-1]) | (codes[1:] != codes[:-1]) | (column[1:] != column[:-1])
    pages, rows = np.unique(numbers[new], return_inverse=True)
    column, codes = column[new], codes[new]
    ax = given.axes(ax, (6.4, 3.6))
    groups = [("data", style.BLUE, codes == 0)] if kinds is None else _by_kind(codes)
    for label, colour, chosen in groups:
        cells = np.sort(column[chosen] * len(pages) + rows[chosen])
        cells = cells[np.diff(cells, prepend=-1) > 0]  # np.unique hashes integers, which takes ten times as long
        times = (cells // len(pages) + 0.5) * length / columns
        size = float(np.clip(400 / max(len(pages), columns), 0.6, 4))
        shown = label if kinds is not None else None
        ax.plot(times, cells % len(pages), "s", color=colour, markersize=size, linestyle="none", label=shown)
    for gap in np.flatnonzero(np.diff(pages.astype(np.float64)) > 1 << 16):
        ax.axhline(gap + 0.5, color=style.PALE, linewidth=0.8, zorder=0)
    ax.set(xlabel="access", ylabel=f"page ({len(pages):,} of {size_text(1 << page_bits)})")
    ax.set_xlim(0, len(addresses))
    ax.locator_params(axis="x", nbins=5)
    ax.xaxis.set_major_formatter(lambda value, _: f"{value:,.0f}")
    entitle(ax, title)
    if kinds is not None:
        style.legend(ax, loc="center left", bbox_to_anchor=(1.0, 0.5), markerscale=3)
    return ax


def _by_kind(kinds: NDArray[Any]) -> list[tuple[str, str, NDArray[np.bool_]]]:
    """Return the label, the colour and the accesses of each kind that occurs."""
    looks = [("read", style.BLUE), ("written", style.VERMILLION), ("fetched", style.GREEN)]
    return [(*look, chosen) for code, look in enumerate(looks) if (chosen := kinds == code).any()]


def size_text(count: float) -> str:
    """Format a number of bytes in the largest binary unit that fits.

    Examples
    --------
    >>> size_text(4096), size_text(3 * 2**20), size_text(100)
    ('4 KiB', '3 MiB', '100 B')
    """
    for unit, scale in (("TiB", 2**40), ("GiB", 2**30), ("MiB", 2**20), ("KiB", 2**10)):
        if count >= scale:
            return f"{count / scale:.4g} {unit}"
    return f"{count:.4g} B"


def _plain_ticks(ax: Axes) -> None:
    """Label a logarithmic x axis with plain numbers instead of powers of ten."""
    from matplotlib.ticker import LogLocator

    def minor_label(value: float, _position: float) -> str:
        """Label a minor tick only on a short axis, which has too few powers of ten."""
        least, most = ax.get_xlim()
        has_default_ticks = isinstance(ax.xaxis.get_major_locator(), LogLocator)
        span = 100 if has_default_ticks and f"{value:.0e}"[0] in "25" else 12
        return f"{value:,.0f}" if most <= span * least else ""

    ax.xaxis.set_major_locator(LogLocator(numticks=10))
    ax.xaxis.set_major_formatter(lambda value, _: f"{value:,.0f}")
    ax.xaxis.set_minor_formatter(minor_label)
