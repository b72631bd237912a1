"""Heat map of a value over two parameters."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from ..._support._expect import CALLABLE, LIST, NONE, NUMBER, TEXT, expect
from ...errors import ParameterError, ParameterTypeError
from ...units import number_text, text
from . import _arguments as given
from . import _style as style
from ._text import literal_text
from ._theme import adapted, paper

if TYPE_CHECKING:
    from matplotlib.axes import Axes

#: Maximum number of cells for which the values are written into the cells.
_MAX_LABELLED_CELLS = 200


@literal_text
def heatmap(
    x: Sequence[Any],
    y: Sequence[Any],
    values: Any,
    ax: Axes | None = None,
    *,
    xlabel: str = "",
    ylabel: str = "",
    label: str = "",
    formatter: Callable[[float], str] | None = None,
    low: float | None = None,
    high: float | None = None,
    seed: int | None = None,
) -> Axes:
    """Plot a value over two parameters, such as availability over timeout and crash rate.

    All cells have the same size, whatever the steps between the settings. Values are written into the cells if there
    are at most 200. Cells without a value (nan) are hatched.

    Parameters
    ----------
    x, y : sequence
        The settings, as numbers or text; the first of ``y`` is at the bottom.
    values : array_like, shape (len(y), len(x))
        The measured values.
    ax : matplotlib.axes.Axes, optional
        The axes to draw on; by default a new figure.
    xlabel, ylabel, label : str
        Labels of the axes and of the colour scale, with their units.
    formatter : callable, optional
        Returns the text for a value. By default, a value is shown with three significant digits.
    low, high : float, optional
        The values at the ends of the colour scale; the least and the greatest value by default.
    seed : int, optional
        The seed of the run, for the caption.

    Returns
    -------
    matplotlib.axes.Axes
        ``ax``, or the new one.

    Raises
    ------
    ParameterError
        If the shape does not fit, no value is a number, or ``low`` is not below ``high``.
    ParameterTypeError
        If an argument has the wrong type.

    Examples
    --------
    >>> import distlab as dl
    >>> available = [[0.99, 0.97], [0.95, float("nan")]]
    >>> ax = dl.plot.heatmap(["1 s", "10 s"], [1, 2], available, xlabel="time between failures", ylabel="crashes")
    >>> [it.get_text() for it in ax.texts]
    ['0.99', '0.97', '0.95']
    """
    expect(LIST, x=x, y=y)
    expect(TEXT, xlabel=xlabel, ylabel=ylabel, label=label)
    expect(CALLABLE, NONE, formatter=formatter)
    expect(NUMBER, NONE, low=low, high=high)
    given.check_common(ax, seed)
    grid = given.numbers(values, "values", "an array of numbers")
    columns, rows = _settings(x, "x"), _settings(y, "y")
    for name, it in (("xlabel", xlabel), ("ylabel", ylabel), ("label", label)):
        text(it, name, "text")
    if grid.shape != (len(rows), len(columns)):
        raise ParameterError("values", grid.shape, f"the shape ({len(rows)}, {len(columns)}) of y and x")
    known = grid[np.isfinite(grid)]
    if not len(known):
        raise ParameterError("values", values, "at least one finite value")
    bounds = (_bound(low, "low", known.min()), _bound(high, "high", known.max()))
    if bounds[0] > bounds[1] or (low is not None and low == high):
        raise ParameterError("low", low, f"a number below high, {bounds[1]:g}")
    width = max(0.55, 0.1 * max(map(len, columns)))
    ax = given.axes(ax, (1.8 + width * len(columns), 1.2 + 0.38 * len(rows)))
    ax.grid(visible=False)
    ax.patch.set(hatch="////", edgecolor=adapted(style.PALE, paper(ax)))
    shown = np.ma.masked_invalid(grid)
    mesh = ax.imshow(shown, origin="lower", aspect="auto", cmap="YlGnBu", vmin=bounds[0], vmax=bounds[1])
    if grid.size <= _MAX_LABELLED_CELLS:
        _write_values(ax, grid, mesh, formatter or (lambda value: number_text(value, 3)))
    ax.set_xticks(range(len(columns)), columns)
    ax.set_yticks(range(len(rows)), rows)
    ax.tick_params(length=0)
    ax.spines[:].set_visible(False)
    ax.set(xlabel=xlabel, ylabel=ylabel)
    style.figure_of(ax).colorbar(mesh, ax=ax, label=label, shrink=0.9)
    style.caption(ax, style.seed_text(seed))
    return ax


def _settings(values: Any, parameter: str) -> list[str]:
    """Validate the settings of one axis, and return them as tick labels."""
    if isinstance(values, str | bytes) or not hasattr(values, "__len__") or not hasattr(values, "__iter__"):
        raise ParameterTypeError(parameter, values, "a sequence of numbers or strings")
    if not len(values):
        raise ParameterError(parameter, values, "at least one setting")
    return [f"{it:g}" if isinstance(it, float | np.floating) else str(it) for it in values]


def _bound(value: Any, parameter: str, otherwise: Any) -> float:
    if value is None:
        return float(otherwise)
    found = given.numbers(value, parameter, "a number, or None")
    if found.ndim or not np.isfinite(found):
        raise ParameterError(parameter, value, "a finite number, or None")
    return float(found)


def _write_values(ax: Axes, grid: NDArray[np.float64], mesh: Any, formatter: Callable[[float], str]) -> None:
    """Write the values into their cells, in black on light colours and in white on dark ones."""
    for (row, column), value in np.ndenumerate(grid):
        if np.isfinite(value):
            dark = float(np.dot(mesh.cmap(mesh.norm(value))[:3], (0.299, 0.587, 0.114))) < 0.5
            ink = "white" if dark else "black"
            style.centred(ax, column, row, formatter(float(value)), color=ink, fontsize=style.scaled(7))
