"""Encodes a trace as JSON for the browser, with compressed base64 columns and string tables."""

from __future__ import annotations

import base64
import json
import math
import zlib
from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np
from numpy.typing import NDArray

from ..checkers import records
from ..checkers.causality import Causality
from ..errors import ParameterError, ParameterTypeError
from ..plot.common import _records
from ..plot.common._kind_colours import colours_of
from ..plot.diagrams._arrows import messages_of
from ..plot.diagrams._causality import DrawnCut
from ..plot.diagrams._contents import TraceWords
from ..plot.diagrams._spacetime import lane_breaks, network_faults
from ._knowledge import Lasting

ROW_LIMIT = 4_000_000
"""The maximum number of trace rows in a view, chosen to fit comfortably into a browser's memory."""

TEXT_LIMIT = 2_000
"""The maximum length of a detail text. A longer one is truncated, and ends with the number of omitted characters."""

MAX_CONTENTS = 1_000
"""The maximum number of messages whose contents a view has, and of notes whose texts it has."""

MARGIN = 20_000
"""The number of rows on each side of its window that a view has."""

_ROW_COLUMNS = ("time", "kind", "node", "peer", "id", "cause", "label")

_NANOS = 1_000_000_000


def column(values: NDArray[Any]) -> dict[str, Any]:
    """Encode a compressed column: non-negative integers in the narrowest type that holds them, floats in 64 bits."""
    values = np.ascontiguousarray(values)
    if values.dtype.kind == "f":
        kind = "f8"
    else:
        largest = int(values.max(initial=0))
        kind = "u1" if largest < 2**8 else "u2" if largest < 2**16 else "u4" if largest < 2**32 else "f8"
    data = zlib.compress(values.astype(f"<{kind}").tobytes(), 6)
    return {"type": kind, "count": len(values), "data": base64.b64encode(data).decode("ascii")}


def time_column(time: NDArray[np.float64]) -> dict[str, Any]:
    """Encode non-decreasing times in seconds, as nanosecond deltas if that is lossless."""
    nanos = np.rint(time * _NANOS)
    if not len(time) or np.abs(nanos).max() >= 2**53 or not np.array_equal(nanos / _NANOS, time):
        return column(time)
    first = int(nanos[0])
    steps = np.diff(nanos.astype(np.int64), prepend=first)
    return column(steps) | {"delta": True, "first": first, "scale": _NANOS}


def words(table: Sequence[str]) -> dict[str, Any]:
    """Encode a string table as compressed JSON."""
    data = zlib.compress(json.dumps(table, separators=(",", ":")).encode("utf-8"), 6)
    return {"type": "words", "count": len(table), "data": base64.b64encode(data).decode("ascii")}


def links(trace: records.Trace, order: Causality) -> NDArray[np.int64]:
    """Return, for each row, the distance from a send to its delivery or drop, or from a delivery back to its send.

    The distance is in rows. It is 0 if the message is in flight when the trace ends, or was sent before it begins.
    """
    kind, ids = trace.columns["kind"], np.asarray(trace.columns["id"])
    codes = {name: code for code, name in enumerate(trace.columns["kinds"])}
    found = np.zeros(len(kind), np.int64)
    leaves = np.flatnonzero(np.isin(kind, [codes["send"], codes["duplicate"]]))
    fates = np.flatnonzero(np.isin(kind, [codes["deliver"], codes["drop"]]))
    sorted_fates = fates[np.argsort(ids[fates], kind="stable")]
    if len(fates) and len(leaves):
        at = np.minimum(np.searchsorted(ids[sorted_fates], ids[leaves]), len(fates) - 1)
        fate = sorted_fates[at]
        known = (ids[fate] == ids[leaves]) & (fate > leaves)
        found[leaves[known]] = fate[known] - leaves[known]
    arrived = np.flatnonzero(order.send >= 0)
    found[arrived] = arrived - order.send[arrived]
    return found


def checked(trace: records.Trace) -> records.Trace:
    """Return the trace after checking that it is short enough to draw, and that its times are finite and sorted."""
    if len(trace) > ROW_LIMIT:
        problem = f"{len(trace):,} rows, at most {ROW_LIMIT:,} are drawn: record a shorter run"
        raise ParameterError("trace", len(trace), f"at most {ROW_LIMIT:,} rows", problem)
    time = np.asarray(trace.columns["time"], np.float64)
    if not np.isfinite(time).all():
        raise ParameterError("trace", float(time[~np.isfinite(time)][0]), "finite times")
    if len(time) and (steps := np.diff(time)).min(initial=0.0) < 0:
        row = int(np.flatnonzero(steps < 0)[0]) + 1
        raise ParameterError("trace", float(time[row]), f"times that never decrease, as at row {row}")
    return trace


def rows_around(trace: records.Trace, window: Sequence[float]) -> range:
    """Return the rows of a window with ``MARGIN`` more on each side, and both ends of the messages that cross it."""
    rows = _records.Trace.of(trace)
    messages = messages_of(rows, window[0], window[1], list(range(len(rows.names))), None)
    first = int(messages.row.min(initial=np.searchsorted(rows.time, window[0]) - MARGIN))
    end = int(messages.fate.max(initial=np.searchsorted(rows.time, window[1], "right") + MARGIN - 1)) + 1
    return range(max(first, 0), min(end, len(trace)))


def encode(trace: records.Trace, order: Causality, loaded: range) -> dict[str, Any]:
    """Return the part of the payload that holds the ``loaded`` rows of a trace. It counts rows from their first."""
    part = slice(loaded.start, loaded.stop)
    columns = trace.columns | {name: trace.columns[name][part] for name in _ROW_COLUMNS}
    kinds = list(columns["kinds"])
    numbered = np.isin(columns["kind"], [kinds.index(it) for it in ("note", "call", "reply")])
    shown = records.Trace(columns, trace.dropped + loaded.start, trace.level)
    # The browser computes Lamport timestamps, which it cannot do without the earlier rows.
    stamps = {"lamport": column(order.lamport[part])} if loaded.start else {}
    rows = _records.Trace.of(trace)
    colours, index = _colours(rows, columns["labels"])
    return {
        "version": 1,
        "names": [str(it) for it in columns["names"]],
        "labels": [str(it) for it in columns["labels"]],
        "kinds": kinds,
        "columns": {
            "time": time_column(np.asarray(columns["time"], np.float64)),
            **{name: column(columns[name]) for name in ("kind", "node", "peer", "label")},
            "link": column(links(shown, order if len(loaded) == len(trace) else Causality._unchecked(shown))),
            **stamps,
            "number": column(np.where(numbered, columns["id"], 0)),
        },
        "colours": colours,
        "colour_of": index,
        "first_row": loaded.start,
        "spans": [
            (node, max(first - loaded.start, 0), last - loaded.start if last in loaded else -1, state)
            for node, first, last, state in lane_breaks(rows, trace)
            if first < loaded.stop and not 0 <= last < loaded.start
        ],
        "faults": [
            [it.start, it.end if np.isfinite(it.end) else None, it.label] for it in network_faults(trace, math.inf)
        ],
        "dropped": int(trace.dropped),
    }


def _colours(rows: _records.Trace, labels: Sequence[str]) -> tuple[list[str], list[int]]:
    """Return the colours in use, and the index of each label's colour."""
    named = colours_of(rows.label.counts(rows.kind.among("send", "duplicate")))
    colours = list(dict.fromkeys([*named.values(), "#8C8C8C"]))
    return colours, [colours.index(named.get(str(it), "#8C8C8C")) for it in labels]


def encode_words(source: Any, trace: records.Trace, since: float | None, loaded: range) -> dict[str, Any]:
    """Encode the name of each kind of message, and the texts of the notes and messages from the time ``since`` on.

    With ``since=None``, there are only the notes from the start. ``texts`` has a line for each of the ``rows``: the
    text of a note, or the label of a message and its name with a tab between.
    """
    rows = _records.Trace.of(trace)
    wording = TraceWords(source if isinstance(source, Mapping) else trace, rows)
    sends = [] if since is None else _rows_from(rows, ["send", "duplicate"], since, loaded)
    labels, problem = wording.messages(sends)
    texts = {row: f"{label.text}\t{label.name}" for row, label in zip(sends, labels, strict=True)}
    texts |= {row: wording.note(row) for row in _rows_from(rows, ["note"], since or 0.0, loaded)}
    names = wording.kind_names()
    extent = f"Only the rows {loaded.start:,} to {loaded.stop - 1:,} of {len(trace):,} are loaded, around the window."
    notices = [problem or trace.gap, f"{extent} Pass no window to load all." if len(loaded) < len(trace) else None]
    return {
        "kind_names": [names.get(label, label) for label in map(str, trace.columns["labels"])],
        "contents": {
            "rows": column(np.asarray(list(texts), np.int64) - loaded.start),
            "texts": words(list(texts.values())),
        },
        "notice": " ".join(filter(None, notices)) or None,
    }


def _rows_from(rows: _records.Trace, kinds: list[str], since: float, loaded: range) -> list[int]:
    """Return the first ``MAX_CONTENTS`` rows of these kinds from the time ``since`` on, or else the last before it."""
    found = np.flatnonzero(rows.kind.among(*kinds)[loaded.start : loaded.stop]) + loaded.start
    first = int(np.searchsorted(rows.time[found], since)) - MAX_CONTENTS // 10  # some are in flight at that time
    return [int(row) for row in found[max(min(first, len(found) - MAX_CONTENTS), 0) :][:MAX_CONTENTS]]


def encode_cut(cut: DrawnCut) -> dict[str, Any]:
    """Encode a cut: each node's last event inside and first outside, and the deliveries that make it inconsistent."""
    return {
        "name": cut.name,
        "consistent": cut.judged.ok is not False,
        "inside": cut.inside.tolist(),
        "snapshot": cut.is_snapshot,
        "outside": cut.outside.tolist(),
        "violations": [delivery for _, delivery in cut.judged.messages],
        "problem": cut.judged.problem,
    }


def encode_details(details: Mapping[str, Any] | None, rows: int) -> list[dict[str, Any]]:
    """Encode ``details``: for each heading, a mapping from rows to texts, or a text or None for each row."""
    if details is None:
        return []
    allowed = "a mapping of headings to texts by row"
    if not isinstance(details, Mapping):
        raise ParameterTypeError("details", details, allowed)
    return [{"name": str(name), **_encode_texts(f"details[{name!r}]", it, rows)} for name, it in details.items()]


def _encode_texts(parameter: str, given: Any, rows: int) -> dict[str, Any]:
    if isinstance(given, Mapping):
        pairs = list(given.items())
    elif isinstance(given, Sequence | np.ndarray) and not isinstance(given, str | bytes):
        if len(given) != rows:
            raise ParameterError(parameter, len(given), f"a text for each of the {rows} rows")
        pairs = [(row, it) for row, it in enumerate(given) if it is not None]
    else:
        raise ParameterTypeError(parameter, given, "a mapping of rows to texts, or a text for each row")
    for row, _ in pairs:
        if isinstance(row, bool) or not isinstance(row, int | np.integer):
            raise ParameterTypeError(parameter, row, "a row of the trace")
        if not 0 <= row < rows:
            raise ParameterError(parameter, int(row), f"a row below {rows}")
    pairs.sort(key=lambda it: int(it[0]))
    table: dict[str, int] = {}
    words = [table.setdefault(truncated(str(it), TEXT_LIMIT), len(table)) for _, it in pairs]
    return {
        "rows": column(np.asarray([int(row) for row, _ in pairs], np.int64)),
        "words": column(np.asarray(words, np.int64)),
        "table": list(table),
        "lasting": isinstance(given, Lasting),
    }


def truncated(text: str, limit: int) -> str:
    """Return the first ``limit`` characters of a text, and the number of those that are left out."""
    return text if len(text) <= limit else f"{text[:limit]}… ({len(text) - limit:,} characters more)"
