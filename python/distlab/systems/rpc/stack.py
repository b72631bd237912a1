"""The path of one call through the layers of client and server (lecture notes, figures 1.6 and 1.7)."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np

from ... import units
from ..._compat._saved import Savable, savable
from ..._support._tables import explanation, table
from ...checkers._trace_gaps import Gap
from ...checkers.records import Trace

__all__ = ["LAYERS", "CallStack", "Layer", "traced"]

LAYERS = ("application", "stub", "library", "network")
"""The layers, from the application down to the network."""

_ROUNDING = 1e-10  # less than a nanosecond


@savable
class Layer(NamedTuple):
    """One layer that a call passes through, on one side.

    Attributes
    ----------
    side : str
        ``"client"`` or ``"server"``.
    layer : str
        ``"application"``, ``"stub"`` (marshals values to bytes and back), ``"library"`` (frames those bytes as
        messages) or ``"network"``.
    start, end : float
        The times at which the call entered and left the layer, in seconds; nan if it never reached the layer.
    bytes : int or None
        The size at this layer: of the request on the client, and of the reply on the server. None for the application,
        which handles values.
    """

    side: str
    layer: str
    start: float
    end: float
    bytes: int | None


class CallStack(Savable, list[Layer]):
    """The layers that a call passed through: first the client's from the top, then the server's from the bottom."""

    def __init__(self, rows: Sequence[Layer], name: str) -> None:
        super().__init__(rows)
        self.name = name

    def layer(self, side: str, layer: str) -> Layer:
        """Return a layer by its side and name, such as ``"client"`` and ``"stub"``."""
        side = units.choice(side, "side", ("client", "server"))
        layer = units.choice(layer, "layer", LAYERS)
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
        return str(explanation([Layer._fields, *self._texts()]))

    def _repr_html_(self) -> str:
        return table(Layer._fields, self._texts(), self.name)


def traced(
    trace: Trace,
    number: int,
    times: tuple[float, float],
    costs: Mapping[str, float],
    around: Callable[[int], tuple[int, int]],
    method: str,
) -> CallStack:
    """Return the call stack of the operation ``number``, read from a full trace.

    ``times`` holds the call's invocation and completion times. ``around`` maps the call number to the framing overhead
    in bytes of the request and of the reply.

    If the request was retried, the server's rows describe the execution that produced the result. The server's network
    row describes the reply that arrived, which may be a resent one.
    """
    call_rows = _CallRows(trace, number)
    invoked, completed = times
    # Subtract the time in the client's layers, during which other replies may have arrived.
    answered = call_rows.last("reply arrives", completed - sum(costs.values()) + _ROUNDING)
    left = call_rows.sender(answered) if answered is not None else None
    if left is None:
        left = call_rows.last("reply leaves", call_rows.time(answered))
    ended = call_rows.last("method ends", call_rows.time(left))
    begun = call_rows.begun(ended)
    arrived = call_rows.last("request arrives", call_rows.time(left)) if begun is None else begun
    more = around(call_rows.number)
    request, reply = (call_rows.size(it) for it in (call_rows.last("request leaves", completed), left))
    sizes = [None if it is None else it - other for it, other in zip((request, reply), more, strict=True)]
    rows, above = [], 0.0
    for layer in LAYERS:
        bytes_ = {"application": None, "stub": sizes[0]}.get(layer, request)
        rows.append(Layer("client", layer, invoked + above, completed - above, bytes_))
        above += costs.get(layer, 0.0)
    below = 0.0
    for layer in reversed(LAYERS):
        inside = layer in ("application", "stub")
        start = np.nan if inside and begun is None and ended is None else call_rows.time(arrived) + below
        end = call_rows.time(ended if inside else left) - below
        bytes_ = {"application": None, "stub": None if ended is None else sizes[1]}.get(layer, reply)
        rows.append(Layer("server", layer, start, end, bytes_))
        below += costs.get(layer, 0.0)
    return CallStack(rows, method)


class _CallRows:
    """The trace rows that belong to one call. Methods take and return row indices."""

    def __init__(self, trace: Trace, number: int) -> None:
        self._column = trace.columns
        column, self._kinds = self._column, list(self._column["kinds"])
        invoked = np.flatnonzero((column["kind"] == self._kinds.index("call")) & (column["id"] == number))
        remarks = np.flatnonzero(column["kind"] == self._kinds.index("remark"))
        causes = column["cause"][invoked]
        named = [row for row in remarks if column["cause"][row] in causes and self._label(row) == "call"]
        if len(invoked):  # the rows before the call do not matter
            trace._checked("layers", "full", accept=Gap.DROPPED, since=column["time"][invoked[0]])
        else:
            trace._checked("layers", "full", refuse=Gap.DROPPED, accept=Gap.NONE)
        name = column["id"][named[0]] if named else None  # None: the client has not started the call yet
        names: list[Any] = [name] if named else []
        if named and "call renumbered" in (labels := list(column["labels"])):  # a retry after an error of the method
            for row in remarks[column["label"][remarks] == labels.index("call renumbered")]:
                if column["id"][row] == name:
                    names.append(name := column["id"][row + 1])
        self._own = remarks[np.isin(column["id"][remarks], names)]
        self.number = 0 if name is None else int(name) & 0xFF_FFFF_FFFF

    def _label(self, row: Any) -> str:
        return str(self._column["labels"][self._column["label"][row]])

    def _next(self, row: int, label: str) -> int | None:
        """Return the id of the row after ``row`` if it has this label, and None otherwise."""
        follows = row + 1 < len(self._column["id"]) and self._label(row + 1) == label
        return int(self._column["id"][row + 1]) if follows else None

    def time(self, row: int | None) -> float:
        return np.nan if row is None else float(self._column["time"][row])

    def size(self, row: int | None) -> int | None:
        """Return the size in bytes of the message that is sent at ``row``."""
        return None if row is None else self._next(row, "bytes")

    def last(self, label: str, until: float) -> int | None:
        """Return the call's last row with this label up to the time ``until``, or at any time if that is nan."""
        found = [row for row in self._own if self._label(row) == label and not self._column["time"][row] > until]
        return int(found[-1]) if found else None

    def sender(self, answered: int) -> int | None:
        """Return the row that sent the reply received at ``answered``; None if unknown, as after a retransmission."""
        column = self._column
        leaves = {int(column["cause"][row]): int(row) for row in self._own if self._label(row) == "reply leaves"}
        sends, cause = column["kind"] == self._kinds.index("send"), int(column["cause"][answered])
        for _ in range(3):  # a duplicate names its original as the cause
            sent = np.flatnonzero(sends & (column["id"] == cause))
            if not len(sent):
                return None
            cause = int(column["cause"][sent[0]])
            if cause in leaves:
                return leaves[cause]
        return None

    def begun(self, ended: int | None) -> int | None:
        """Return the arrival of the request whose method ends at row ``ended``, or is still running if that is None."""
        arrivals = [int(row) for row in self._own if self._label(row) == "request arrives"]
        methods = {row: method for row in arrivals if (method := self._next(row, "method")) is not None}
        if ended is not None:
            own = self._next(ended, "method")
            # A method that resumed after a crash has a different id.
            found = [row for row, method in methods.items() if row < ended and method == own] or arrivals[:1]
            return found[-1] if found else None
        column = self._column
        restarts = [self._kinds.index(it) for it in ("start", "crash") if it in self._kinds]
        for row in methods:
            later = (column["node"][row:] == column["node"][row]) & np.isin(column["kind"][row:], restarts)
            if not later.any():
                return row
        return None
