"""Shows what else happened during an operation of ``distlab test``: its node's log lines, and dropped messages."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

import numpy as np

from ... import units
from ...checkers.records import Trace
from ...extras.processes.log_index import LogIndex
from ...widgets._pages.operations import Operations
from ...widgets._pages.page import Html, shorten, tag
from .logs import log_part
from .messages import MAX_LABEL_LENGTH, rows_of

MAX_LOG_BYTES, MAX_DROPS = 2_000, 8
"""The maximum numbers of bytes of the log, and of dropped messages, that are shown for one operation."""

_CAUSES = {"cut": "the link was cut", "down": "the receiver was down"}


def operation_context(
    operations: Operations, trace: Trace, logs: LogIndex | None, numbers: Iterable[int]
) -> dict[int, Html]:
    """Return the log lines and the dropped messages from invocation to response, for the operations that have any."""
    columns, context = trace.columns, {}
    calls, sends, drops = (rows_of(trace, kind) for kind in ("call", "send", "drop"))
    for number in numbers:
        start, end = float(operations.invoked[number]), float(operations.completed[number])
        end = end if np.isfinite(end) else float(columns["time"].max(initial=start))
        server = _server(trace, calls[columns["id"][calls] == number], sends)
        times = columns["time"][drops]
        parts = [_log(logs, server, start, end), _drops(trace, drops[(times >= start) & (times <= end)], sends, server)]
        if any(part.markup for part in parts):
            context[number] = tag("div", *parts, class_="context")
    return context


def _server(trace: Trace, call: Any, sends: Any) -> str | None:
    """Return the node to which a client sent its request; None if the trace no longer has the row ``call``."""
    if not len(call):
        return None
    columns = trace.columns
    later = sends[np.searchsorted(sends, call[0]) :]
    own = later[columns["node"][later] == columns["node"][call[0]]]
    own = own[columns["peer"][own] != columns["node"][own]]  # hosts also send messages to themselves
    return str(columns["names"][columns["peer"][own[0]]]) if len(own) else None


def _titled(title: str, content: Html) -> Html:
    return tag("div", tag("span", title, class_="note"), content)


def _log(logs: LogIndex | None, server: str | None, start: float, end: float) -> Html:
    if logs is None or server is None or server not in logs.paths:
        return Html()
    offsets = logs.written(server, round(start * units.SECOND), round(end * units.SECOND))
    return _titled(f"Log of {server}", log_part(logs.paths[server], offsets, MAX_LOG_BYTES)) if offsets else Html()


def _drops(trace: Trace, rows: Any, sends: Any, server: str | None) -> Html:
    """List dropped messages. If they are many, those from and to ``server`` are preferred."""
    if not len(rows):
        return Html()
    columns = trace.columns
    names, labels = list(columns["names"]), columns["labels"]
    code = names.index(server) if server in names else len(names)
    is_other = (columns["node"][rows] != code) & (columns["peer"][rows] != code)
    lines = []
    for row in np.sort(rows[np.argsort(is_other, kind="stable")[:MAX_DROPS]]):
        send = sends[columns["id"][sends] == columns["id"][row]]
        kind = shorten(labels[columns["label"][send[0]]], MAX_LABEL_LENGTH) if len(send) else "a message"
        cause, route = labels[columns["label"][row]], f"{names[columns['peer'][row]]} → {names[columns['node'][row]]}"
        lines.append(f"{columns['time'][row]:.6f} s  {route}  {kind} ({_CAUSES.get(cause, cause)})")
    count = f"{len(lines)} of {len(rows):,}" if len(rows) > len(lines) else len(rows)
    return _titled(f"Dropped messages ({count})", tag("pre", "\n".join(lines)))
