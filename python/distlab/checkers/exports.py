"""Export traces to other viewers: ShiViz and Perfetto."""

from __future__ import annotations

import json
import re
from collections import defaultdict
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np

from .._compat._saved import written
from .causality import Causality

if TYPE_CHECKING:
    from .records import Trace

__all__ = ["perfetto", "shiviz"]

SHIVIZ_PARSER = r"(?<time>\S+) (?<kind>\S+) (?<event>.*)\n(?<host>\S+) (?<clock>{.*})"
"""The regular expression with which ShiViz parses an event. It is the first line of the log."""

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
    order = Causality._unchecked(trace._checked("the exported events", "full"))
    hosts = _hosts(order.nodes)
    rows = np.flatnonzero(order.position)
    columns, lines = trace.columns, [SHIVIZ_PARSER, ""]
    # Work in batches, because the vector clocks of a long trace with many nodes would need too much memory.
    for batch in np.array_split(rows, max(1, len(rows) * len(hosts) // 2**22)):
        for row, vector in zip(batch.tolist(), order.vector_clocks(batch).tolist(), strict=True):
            kind, label = columns["kinds"][columns["kind"][row]], columns["labels"][columns["label"][row]]
            clock = {host: count for host, count in zip(hosts, vector, strict=True) if count}
            lines.append(f"{columns['time'][row]:.9f} {kind} {_BREAKS.sub(_escaped, label)}")
            lines.append(f"{hosts[order.node[row]]} {json.dumps(clock)}")
    return written("\n".join(lines) + "\n", path)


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
    trace._checked("the exported events", "full")
    events = [*_tracks(trace), *_rows(trace), *_spans(trace)]
    return written(json.dumps({"traceEvents": events, "displayTimeUnit": "ns"}), path)


def _tracks(trace: Trace) -> Iterator[dict[str, Any]]:
    for node, name in enumerate(trace.columns["names"]):
        yield {"ph": "M", "name": "process_name", "pid": node + 1, "tid": 1, "args": {"name": str(name)}}
        yield {"ph": "M", "name": "process_sort_index", "pid": node + 1, "tid": 1, "args": {"sort_index": node}}


def _rows(trace: Trace) -> Iterator[dict[str, Any]]:
    """Yield a trace event for each row that belongs to a node, then the message arrows that start or end there.

    Perfetto attaches an arrow to the most recent slice of its track. So sends and deliveries get a nonzero duration,
    and the ends of their arrows follow them immediately.
    """
    columns, names, arrows = trace.columns, trace.columns["names"], _arrows(trace)
    for row in range(len(trace)):
        node, kind = int(columns["node"][row]), columns["kinds"][columns["kind"][row]]
        if node >= len(names) or kind in ("drop", "duplicate"):
            continue
        name, location = columns["labels"][columns["label"][row]], _location(trace, row)
        peer = int(columns["peer"][row])
        arguments = {"row": row, "kind": kind} | ({"peer": str(names[peer])} if peer < len(names) else {})
        shape = {"ph": "X", "dur": 0.001} if kind in ("send", "deliver") else {"ph": "i", "s": "t"}
        yield {"name": name, "cat": kind, **location, **shape, "args": arguments}
        for end in arrows.get(row, ()):
            yield {"name": name, "cat": "message", **location, **end}


def _arrows(trace: Trace) -> Mapping[int, list[dict[str, Any]]]:
    """Return the arrow starts and ends at each row. The send of a duplicated message has several."""
    sends, ends = Causality._unchecked(trace).send, defaultdict(list)
    for number, row in enumerate(np.flatnonzero(sends >= 0).tolist()):
        ends[int(sends[row])].append({"ph": "s", "id": number})
        ends[row].append({"ph": "f", "bp": "e", "id": number})
    return ends


def _spans(trace: Trace) -> Iterator[dict[str, Any]]:
    """Yield the spans of operations (call to reply) and of downtime (crash to start)."""
    columns = trace.columns
    wanted = [code for code, name in enumerate(columns["kinds"]) if name in ("call", "reply", "crash", "start")]
    open_spans: dict[tuple[str, int], dict[str, Any]] = {}
    for row in np.flatnonzero(np.isin(columns["kind"], wanted)).tolist():
        kind, node = columns["kinds"][columns["kind"][row]], int(columns["node"][row])
        if node >= len(columns["names"]):
            continue
        category, number = ("operation", int(columns["id"][row])) if kind in ("call", "reply") else ("down", node)
        key = (category, number)
        if kind in ("call", "crash") and key not in open_spans:
            name = columns["labels"][columns["label"][row]] if kind == "call" else "down"
            span = {"name": name, "cat": category, "id": f"{category} {number}"}
            open_spans[key] = span
            yield span | {"ph": "b"} | _location(trace, row)
        elif kind in ("reply", "start") and key in open_spans:
            yield open_spans.pop(key) | {"ph": "e"} | _location(trace, row)


def _location(trace: Trace, row: int) -> dict[str, Any]:
    columns = trace.columns
    return {"ts": round(float(columns["time"][row]) * 1e6, 3), "pid": int(columns["node"][row]) + 1, "tid": 1}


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
