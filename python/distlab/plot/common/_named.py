"""Reads the argument of a plot that compares runs: a mapping of names to loads."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any

from ...cluster import Cluster
from ...errors import ParameterError, ParameterTypeError
from ...measure.latency import Latency
from ...traffic.trace import RequestTrace
from . import _arguments as given
from . import _style as style
from ._records import LOAD_COLUMNS

if TYPE_CHECKING:
    from matplotlib.axes import Axes

MAX_PANELS = 12


def is_load(source: Any) -> bool:
    """Return whether ``source`` holds whole operations, as opposed to a single column."""
    return isinstance(source, Mapping | Cluster | RequestTrace) or isinstance(getattr(source, "columns", None), Mapping)


def named_loads(load: Any, label: Any = None) -> tuple[list[tuple[str | None, Any]], bool]:
    """Return each load of a mapping with its name, or a single load with its label; and whether it is a mapping."""
    if not isinstance(load, Mapping):
        return [(given.label(label), load)], False
    if not load:
        raise ParameterError("load", load, "a mapping with at least one load, or with the columns of one")
    others = [name for name, it in load.items() if not (isinstance(it, Latency) or is_load(it))]
    if any(name in LOAD_COLUMNS for name in others):
        return [(given.label(label), load)], False
    if others:
        allowed = "a Load, Cluster, History or Latency, or a mapping of columns"
        raise ParameterTypeError(f"load[{others[0]!r}]", load[others[0]], allowed)
    given.label(label, load)
    return [(str(name), it) for name, it in load.items()], True


def named_panels(loads: Mapping[Any, Any], ax: Axes | None, draw: Callable[[Any, Axes], object]) -> list[Axes]:
    """Draw each load into a panel of its own, one above the other, with its name as the title."""
    if not 1 <= len(loads) <= MAX_PANELS:
        raise ParameterError("load", len(loads), f"a mapping of 1 to {MAX_PANELS} names to loads")
    if ax is not None and len(loads) > 1:
        raise ParameterError("ax", ax, "None for several named loads, since each has a panel of its own")
    if ax is None:
        size = (7.2, 0.3 + 2.3 * len(loads))
        panels = list(style.figure(size).subplots(len(loads), squeeze=False).flat)
    else:
        panels = [ax]
    for panel, (name, load) in zip(panels, loads.items(), strict=True):
        draw(load, panel)
        own = panel.get_title(loc="left")
        panel.set_title(f"{name}, {own}" if own else str(name), loc="left", fontsize=style.scaled(9))
    return panels
