"""One call, layer by layer: figures 1.6 and 1.7 of the lecture notes."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np

from ... import units
from ..._saved import Savable, savable
from ...checkers.records import Trace, table
from ...errors import ParameterError

__all__ = ["LAYERS", "CallStack", "Layer", "traced"]

LAYERS = ("application", "stub", "library", "network")
"""The layers, from the program down to the network."""

_ROUNDING = 1e-10  # less than a nanosecond


@savable
class Layer(NamedTuple):
    """One layer that a call passes through, on one side.

    Attributes
    ----------
    side : str
        ``"client"`` or ``"server"``.
    layer : str
        ``"application"``, ``"stub"`` (converts values to bytes and back), ``"library"`` (puts these bytes into
        messages) or ``"network"``.
    start, end : float
        When the call entered and left the layer, in seconds; nan if it never got there.
    bytes : int or None
        How many bytes it passes on: of the request on the client's side, of the reply on the server's. None for the
        application, which passes on values.
    """

    side: str
    layer: str
    start: float
    end: float
    bytes: int | None


class CallStack(Savable, list[Layer]):
    """The layers that a call passed through: the client's from the program down, the server's from the network up."""

    def __init__(self, rows: Sequence[Layer], name: str) -> None:
        super().__init__(rows)
        self.name = name

    def layer(self, side: str, layer: str) -> Layer:
        """Return a layer by its side and name, such as ``"client"`` and ``"stub"``."""
        units.choice(side, "side", ("client", "server"))
        units.choice(layer, "layer", LAYERS)
        return next(it for it in self if (it.side, it.layer) == (side, layer))

    def plot(self, ax: Any = None, **options: Any) -> Any:
        """Plot the layers over time: :func:`distlab.plot.call_stack`."""
        from ... import plot

        return plot.call_stack(self, ax, **options)

    def _texts(self) -> list[list[str]]:
        def time(it: float) -> str:
            return "" if np.isnan(it) else f"{it * 1e3:g} ms"

        return [[it.side, it.layer, time(it.start), time(it.end), f"{it.bytes or ''}"] for it in self]

    def __repr__(self) -> str:
        lines = [["side", "layer", "start", "end", "bytes"], *self._texts()]
        widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
        return "\n".join("  ".join(map(str.ljust, line, widths)).rstrip() for line in lines)

    def _repr_html_(self) -> str:
        return table(["side", "layer", "start", "end", "bytes"], self._texts(), self.name)


def traced(
    trace: Trace,
    number: int,
    times: tuple[float, float],
    costs: Mapping[str, float],
    around: Callable[[int], tuple[int, int]],
    method: str,
) -> CallStack:
    """Return the stack of an operation, read from a full trace.

    ``times`` are those of the call and of its answer. ``around``, given the number of the call, returns how many bytes
    of the request, and of the reply, are neither arguments nor results.

    If the request was repeated, the server's rows are those of the execution that the answer came from; its network
    sends the reply that arrived, which may be a repeated one.
    """
    marks = _Marks(trace, number)
    asked, told = times
    # It went up through the layers since, and others may have arrived meanwhile.
    answered = marks.last("reply arrives", told - sum(costs.values()) + _ROUNDING)
    left = marks.sender(answered) if answered is not None else None
    if left is None:
        left = marks.last("reply leaves", marks.time(answered))
    ended = marks.last("method ends", marks.time(left))
    begun = marks.begun(ended)
    arrived = marks.last("request arrives", marks.time(left)) if begun is None else begun
    more = around(marks.number)
    request, reply = (marks.size(it) for it in (marks.last("request leaves", told), left))
    sizes = [None if it is None else it - other for it, other in zip((request, reply), more, strict=True)]
    rows, above = [], 0.0
    for layer in LAYERS:
        bytes_ = {"application": None, "stub": sizes[0]}.get(layer, request)
        rows.append(Layer("client", layer, asked + above, told - above, bytes_))
        above += costs.get(layer, 0.0)
    below = 0.0
    for layer in reversed(LAYERS):
        inside = layer in ("application", "stub")
        start = np.nan if inside and begun is None and ended is None else marks.time(arrived) + below
        end = marks.time(ended if inside else left) - below
        bytes_ = {"application": None, "stub": None if ended is None else sizes[1]}.get(layer, reply)
        rows.append(Layer("server", layer, start, end, bytes_))
        below += costs.get(layer, 0.0)
    return CallStack(rows, method)


class _Marks:
    """What a trace says about one call, as rows of the trace."""

    def __init__(self, trace: Trace, number: int) -> None:
        self._column = trace.columns
        column, self._kinds = self._column, list(self._column["kinds"])
        asked = np.flatnonzero((column["kind"] == self._kinds.index("call")) & (column["id"] == number))
        marks = np.flatnonzero(column["kind"] == self._kinds.index("remark"))
        causes = column["cause"][asked]
        named = [row for row in marks if column["cause"][row] in causes and self._label(row) == "call"]
        if not named and trace.dropped:
            allowed = "limits that let it keep all rows: the way of a call is read from it"
            raise ParameterError("trace", trace.level, allowed)
        name = column["id"][named[0]] if named else None  # None: the client has not begun yet
        self._own = marks[column["id"][marks] == name] if named else marks[:0]
        self.number = 0 if name is None else int(name) & 0xFF_FFFF_FFFF

    def _label(self, row: Any) -> str:
        return str(self._column["labels"][self._column["label"][row]])

    def _next(self, row: int, label: str) -> int | None:
        """The number of the mark behind one, if it has this label."""
        follows = row + 1 < len(self._column["id"]) and self._label(row + 1) == label
        return int(self._column["id"][row + 1]) if follows else None

    def time(self, row: int | None) -> float:
        return np.nan if row is None else float(self._column["time"][row])

    def size(self, row: int | None) -> int | None:
        """How many bytes the message has that leaves there."""
        return None if row is None else self._next(row, "bytes")

    def last(self, label: str, until: float) -> int | None:
        """Where something happened to the call the last time up to then; nan: at all."""
        found = [row for row in self._own if self._label(row) == label and not self._column["time"][row] > until]
        return int(found[-1]) if found else None

    def sender(self, answered: int) -> int | None:
        """Where the reply left that arrives there; None if that cannot be told, as with segments that were repeated."""
        column = self._column
        leaves = {int(column["cause"][row]): int(row) for row in self._own if self._label(row) == "reply leaves"}
        sends, cause = column["kind"] == self._kinds.index("send"), int(column["cause"][answered])
        for _ in range(3):  # a copy names the message that it is of
            sent = np.flatnonzero(sends & (column["id"] == cause))
            if not len(sent):
                return None
            cause = int(column["cause"][sent[0]])
            if cause in leaves:
                return leaves[cause]
        return None

    def begun(self, ended: int | None) -> int | None:
        """Where the request arrived whose method ends there; None: whose method still runs."""
        arrivals = [int(row) for row in self._own if self._label(row) == "request arrives"]
        methods = {row: method for row in arrivals if (method := self._next(row, "method")) is not None}
        if ended is not None:
            own = self._next(ended, "method")
            # One that went on after a crash has another number there.
            found = [row for row, method in methods.items() if row < ended and method == own] or arrivals[:1]
            return found[-1] if found else None
        column = self._column
        lives = [self._kinds.index(it) for it in ("start", "crash") if it in self._kinds]
        for row in methods:
            later = (column["node"][row:] == column["node"][row]) & np.isin(column["kind"][row:], lives)
            if not later.any():
                return row
        return None
