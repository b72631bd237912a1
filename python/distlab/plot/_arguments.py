"""Checks of the arguments of plotting functions."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from .. import units
from .._expect import INTEGER, NONE, Kind, expect
from ..errors import ParameterTypeError
from . import _style as style

if TYPE_CHECKING:
    from matplotlib.axes import Axes


def _is_axes(value: Any) -> bool:
    style.pyplot()  # names the extra to install if matplotlib is missing
    from matplotlib.axes import Axes

    return isinstance(value, Axes)


def check_common(ax: Any, seed: Any = None) -> None:
    """Check the axes and the seed for the caption, which most plots take, before a figure is created."""
    if ax is not None:
        expect(Kind(_is_axes, "axes of matplotlib's"), NONE, ax=ax)
    expect(INTEGER, NONE, seed=seed)
    if seed is not None:
        units.seed(seed)


def axes(ax: Any, size: tuple[float, float] = (6.4, 3.4)) -> Axes:
    """``ax``, if it is one, or the axes of a new figure."""
    if ax is not None and not _is_axes(ax):
        raise ParameterTypeError("ax", ax, "axes of matplotlib's, or None")
    return style.axes(ax, size)


def words(value: Any, parameter: str) -> str | None:
    """Text, or None."""
    return None if value is None else units.text(value, parameter, "text, or None")


def numbers(values: Any, parameter: str, allowed: str) -> NDArray[np.float64]:
    """Numbers of any shape."""
    try:
        found: NDArray[Any] = np.asarray(values)
    except ValueError:
        raise ParameterTypeError(parameter, values, allowed) from None
    if found.dtype.kind not in "iuf":
        raise ParameterTypeError(parameter, values, allowed)
    return found.astype(np.float64)


def an(expected: type[Any], value: Any, parameter: str) -> None:
    """Something of a class."""
    if not isinstance(value, expected):
        raise ParameterTypeError(parameter, value, f"a {expected.__name__}")
