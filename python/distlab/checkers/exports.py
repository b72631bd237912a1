"""Export traces to other viewers: ShiViz and Perfetto."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from itertools import chain
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from .._support._exports import batches, exported, json_scalars, reserve
from .causality import Causality

if TYPE_CHECKING:
    from .records import Trace

__all__ = ["perfetto", "shiviz"]

SHIVIZ_PARSER = r"(?<time>\S+) (?<kind>\S+) (?<event>.*)\n(?<host>\S+) (?<clock>{.*})"
"""The regular expression with which ShiViz parses an event. It is the first line of the log."""

_TASK = "exporting the trace"

_ORDER_BYTES = 150
"""The memory for each row of a trace while its causal order is computed."""

_CLOCK_BYTES = 64
"""The memory for each entry of a vector clock, as a number and as text."""

_BREAKS = re.compile("[\n\r\u2028\u2029]")
"""The line terminators of JavaScript's regular expressions."""

_SPACES = re.compile(r"[\s\ufeff]+")
"""The whitespace of JavaScript's regular expressions."""

_INHERITED_PROPERTIES = frozenset(
    {
        "__proto__",
        "constructor",
        "hasOwnProperty",
        "isPrototypeOf",
        "propertyIsEnumerable",
        "toLocaleString",
        "toString",
    }
    | {"valueOf", "__defineGetter__", "__defineSetter__", "__lookupGetter__", "__lookupSetter__"}
)
"""Properties that every JavaScript object inherits. ShiViz uses host names as keys, so these names break it."""


def shiviz(trace: Trace, path: str | Path | None = None) -> str | None:
    r"""Write a log for ShiViz: every event with its vector clock, after the regular expression that parses them.

    Parameters
    ----------
    trace : Trace
        Recorded at level ``"full"``.
    path : path, optional
        The file to write. By default nothing is written, and the text is returned.

    Returns
    -------
    str or None
        The text; None if it was written to a file.

    Notes
    -----
    The first line is the regular expression that parses time, kind, event, host and clock; the second, empty here,
    would separate several executions. ShiViz's default expression can parse the log, too. ShiViz expects an event on
    one line and a host in one word, so line breaks in messages are written as ``\n``, and spaces in names of nodes as
    underscores.

    Examples
    --------
    >>> import distlab as dl
    >>> raft = dl.Raft(3, seed=7, trace="full")
    >>> raft.run_until(raft.has_leader)
    >>> print("\n".join(raft.trace.to_shiviz().splitlines()[2:4]))
    0.000000000 start start
    n0 {"n0": 1}
    """
    return exported(_shiviz_lines(trace, _order_of(trace)), path, _TASK)


def _order_of(trace: Trace) -> Causality:
    """Check a trace for an export, and return its causal order."""
    reserve(_ORDER_BYTES * len(trace), _TASK)
    return Causality._unchecked(trace._checked("the exported events", "full"))


def _shiviz_lines(trace: Trace, order: Causality) -> Iterator[str]:
    """Yield the lines of a log for ShiViz, many at a time."""
    yield f"{SHIVIZ_PARSER}\n\n"
    columns, hosts = trace.columns, _hosts(order.nodes)
    kinds, labels = columns["kinds"], [_BREAKS.sub(_escaped, label) for label in columns["labels"]]
    keys, rows = json_scalars(hosts), np.flatnonzero(order.position)
    # Each call for vector clocks passes over the earlier rows, so it gets as many as fit into a bounded memory.
    for chunk in np.array_split(rows, max(1, len(rows) * len(hosts) // 2**22)):
        reserve(16 * len(chunk) * len(hosts), _TASK)
        clocks = order.vector_clocks(chunk)
        for part in batches(len(chunk), _TASK):
            reserve(_CLOCK_BYTES * clocks[part].size, _TASK)
            cells = (np.asarray(columns[name])[chunk[part]].tolist() for name in ("time", "kind", "label", "node"))
            lines = []
            for time, kind, label, node, vector in zip(*cells, clocks[part].tolist(), strict=True):
                clock = ", ".join([f"{key}: {count}" for key, count in zip(keys, vector, strict=True) if count])
                lines.append(f"{time:.9f} {kinds[kind]} {labels[label]}\n{hosts[node]} {{{clock}}}\n")
            yield "".join(lines)


def perfetto(trace: Trace, path: str | Path | None = None) -> str | None:
    """Write a trace for Perfetto (ui.perfetto.dev) or chrome://tracing, as trace events in JSON.

    Each node is a track with its events. Messages are arrows from send to delivery; operations, and the times during
    which a node is down, are spans. Times are in microseconds.

    Parameters
    ----------
    trace : Trace
        Recorded at level ``"full"``; at ``"summary"`` it has no messages, which causes a warning.
    path : path, optional
        The file to write. By default nothing is written, and the text is returned.

    Returns
    -------
    str or None
        The text; None if it was written to a file.

    Examples
    --------
    >>> import json, distlab as dl
    >>> raft = dl.Raft(3, seed=7, trace="full")
    >>> raft.run_until(raft.has_leader)
    >>> events = json.loads(raft.trace.to_perfetto())["traceEvents"]
    >>> sum(it["ph"] == "s" for it in events) == sum(it["ph"] == "f" for it in events) > 0
    True
    """
    return exported(_perfetto_text(trace, _order_of(trace)), path, _TASK)


def _perfetto_text(trace: Trace, order: Causality) -> Iterator[str]:
    """Yield the JSON of a trace in pieces. Its events are formatted directly, since a call of json for each is slow."""
    yield '{"traceEvents": [' + ", ".join(_tracks(trace))
    for events in chain(_rows(trace, order), _spans(trace)):
        yield ", ".join(["", *events])  # without a node there is no track, but no event either
    yield '], "displayTimeUnit": "ns"}'


def _tracks(trace: Trace) -> Iterator[str]:
    for node, name in enumerate(trace.columns["names"]):
        for field, arguments in ("process_name", {"name": str(name)}), ("process_sort_index", {"sort_index": node}):
            yield json.dumps({"ph": "M", "name": field, "pid": node + 1, "tid": 1, "args": arguments})


def _rows(trace: Trace, order: Causality) -> Iterator[list[str]]:
    """Yield, in batches, an event for each row that belongs to a node, then the arrows that start or end there.

    Perfetto attaches an arrow to the most recent slice of its track. So sends and deliveries get a nonzero duration,
    and the ends of their arrows follow them immediately.
    """
    kinds = list(trace.columns["kinds"])
    categories, labels, names = (_texts(trace, table) for table in ("kinds", "labels", "names"))
    shapes = ['"ph": "X", "dur": 0.001' if kind in ("send", "deliver") else '"ph": "i", "s": "t"' for kind in kinds]
    arrows = _arrows(order)
    arrow_row, arrow = next(arrows)
    for part in batches(len(trace), _TASK):
        rows, events = np.arange(part.start, part.stop), []
        for row, kind, node, peer, label, location in _cells(trace, rows, "kind", "node", "peer", "label"):
            if node >= len(names) or kinds[kind] in ("drop", "duplicate"):
                continue
            name, category = labels[label], categories[kind]
            other = f', "peer": {names[peer]}' if peer < len(names) else ""
            arguments = f'{{"row": {row}, "kind": {category}{other}}}'
            events.append(f'{{"name": {name}, "cat": {category}, {location}, {shapes[kind]}, "args": {arguments}}}')
            while arrow_row <= row:
                if arrow_row == row:
                    events.append(f'{{"name": {name}, "cat": "message", {location}, {arrow}}}')
                arrow_row, arrow = next(arrows)
        yield events


def _arrows(order: Causality) -> Iterator[tuple[int, str]]:
    """Yield the row and the fields of each start and end of an arrow, by row, and then a row beyond the trace.

    The send of a duplicated message has several.
    """
    deliveries = np.flatnonzero(order.send >= 0)
    rows = np.column_stack([order.send[deliveries], deliveries]).ravel()
    by_row = np.argsort(rows, kind="stable")
    for part in batches(len(rows), _TASK):
        for row, place in zip(rows[by_row[part]].tolist(), by_row[part].tolist(), strict=True):
            number, is_end = divmod(place, 2)
            yield row, f'"ph": "f", "bp": "e", "id": {number}' if is_end else f'"ph": "s", "id": {number}'
    yield len(order), ""


def _spans(trace: Trace) -> Iterator[list[str]]:
    """Yield, in batches, the spans of operations (call to reply) and of downtime (crash to start)."""
    kinds, labels, node_count = list(trace.columns["kinds"]), _texts(trace, "labels"), len(trace.columns["names"])
    wanted = [code for code, name in enumerate(kinds) if name in ("call", "reply", "crash", "start")]
    rows = np.flatnonzero(np.isin(trace.columns["kind"], wanted) & (np.asarray(trace.columns["node"]) < node_count))
    open_spans: dict[tuple[str, int], str] = {}
    for part in batches(len(rows), _TASK):
        events = []
        for _, code, node, id, label, location in _cells(trace, rows[part], "kind", "node", "id", "label"):
            kind = kinds[code]
            key = category, number = ("operation", id) if kind in ("call", "reply") else ("down", node)
            if kind in ("call", "crash") and key not in open_spans:
                name = labels[label] if kind == "call" else '"down"'
                open_spans[key] = f'"name": {name}, "cat": "{category}", "id": "{category} {number}"'
                events.append(f'{{{open_spans[key]}, "ph": "b", {location}}}')
            elif kind in ("reply", "start") and key in open_spans:
                events.append(f'{{{open_spans.pop(key)}, "ph": "e", {location}}}')
        yield events


def _texts(trace: Trace, table: str) -> list[str]:
    """Return the JSON of each word in a table of a trace."""
    return json_scalars(list(map(str, trace.columns[table])))


def _cells(trace: Trace, rows: NDArray[np.intp], *names: str) -> Iterator[tuple[Any, ...]]:
    """Return for each of some rows its number, its values in some columns, and the fields of its time and track."""
    cells = {name: np.asarray(trace.columns[name])[rows].tolist() for name in {"time", "node", *names}}
    times = json_scalars([round(time * 1e6, 3) for time in cells["time"]])
    locations = [f'"ts": {time}, "pid": {node + 1}, "tid": 1' for time, node in zip(times, cells["node"], strict=True)]
    return zip(rows.tolist(), *(cells[name] for name in names), locations, strict=True)


def _hosts(names: list[str]) -> list[str]:
    """Return a unique host name without whitespace for each node."""
    taken, hosts = {*_INHERITED_PROPERTIES, *map(str, names)}, []
    for name in map(str, names):
        host = _SPACES.sub("_", name) or "_"
        while host in taken and (host != name or host in _INHERITED_PROPERTIES):
            host += "_"
        taken.add(host)
        hosts.append(host)
    return hosts


def _escaped(line_break: re.Match[str]) -> str:
    return json.dumps(line_break[0])[1:-1]
