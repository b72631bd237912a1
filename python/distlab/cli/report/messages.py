"""Embeds a bounded part of a trace as an interactive space-time diagram."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from ..._support._printable import printable
from ...checkers.records import Trace
from ...plot.common._records import FaultInterval
from ...widgets import spacetime
from ...widgets._pages.operations import Entry
from ...widgets._pages.page import Html, frame, join, note

MAX_ROWS = 30_000
"""The maximum number of trace rows in the diagram. A message has two."""

ROWS_IN_VIEW = 240
"""The number of trace rows that are in view at first."""

MAX_LABELS, MAX_LABEL_LENGTH = 200, 40
"""The maximum number of distinct labels, and of characters in each. Nodes choose the types of their messages."""


def excerpt(trace: Trace, focus: float) -> Trace:
    """Return about ``MAX_ROWS`` consecutive rows, most of them before the time ``focus`` in seconds."""
    columns = trace.columns
    span = _span(trace, focus, MAX_ROWS)
    rows = np.concatenate([_outages_at(trace, span.start), np.arange(span.start, span.stop)])
    part = {name: it[rows] if isinstance(it, np.ndarray) else it for name, it in columns.items()}
    used, inverse, counts = np.unique(part["label"], return_inverse=True, return_counts=True)
    labels, codes = {"(other)": 0}, np.zeros(len(used), np.uint32)
    for index in np.argsort(-counts, kind="stable")[:MAX_LABELS]:
        label = columns["labels"][used[index]]
        label = label if len(label) <= MAX_LABEL_LENGTH else f"{label[:MAX_LABEL_LENGTH]}…"
        codes[index] = labels.setdefault(printable(label), len(labels))
    found = Trace(part | {"label": codes[inverse], "labels": list(labels)}, trace.dropped + span.start, trace.level)
    found._timeline, found._lapses = trace._timeline, trace._lapses
    return found


def _span(trace: Trace, focus: float, count: int) -> range:
    """Return up to ``count`` consecutive rows, if possible three quarters of them before the time ``focus``."""
    middle = int(np.searchsorted(trace.columns["time"], focus))
    stop = min(max(middle + count // 4, count), len(trace))
    return range(max(stop - count, 0), stop)


def rows_of(trace: Trace, *kinds: str, stop: int | None = None) -> Any:
    """Return the indices of the rows of some kinds, before the row ``stop``."""
    column, names = trace.columns["kind"][:stop], trace.columns["kinds"]
    return np.flatnonzero(np.logical_or.reduce([column == names.index(it) for it in kinds]))


def _outages_at(trace: Trace, row: int) -> Any:
    """Return the earlier rows of the crashes and pauses that are still in force at ``row``."""
    columns = trace.columns
    changes = rows_of(trace, "crash", "pause", "start", "resume", stop=row)
    last = dict(zip(columns["node"][changes].tolist(), changes.tolist(), strict=True))
    rows = [it for it in last.values() if columns["kinds"][columns["kind"][it]] in ("crash", "pause")]
    return np.array(sorted(rows), np.int64)


def message_diagram(
    part: Trace, focus: float, *, total: int, faults: Sequence[FaultInterval], entries: Mapping[int, Entry]
) -> Html:
    """Return the diagram of an :func:`excerpt`, zoomed in on the time ``focus``.

    ``total`` is the number of rows of the whole run. ``entries`` has texts for invocations and responses.
    """
    time, sends = part.columns["time"], rows_of(part, "send")
    if not len(sends):
        return note(part.gap or "No message was sent.")
    span = _span(part, focus, ROWS_IN_VIEW)
    begin, end = float(time[span[0]]), float(time[span[-1]])
    margin = (end - begin) / 50 + 1e-6
    details = {}
    for kind, field in (("call", "request"), ("reply", "response")):
        rows = rows_of(part, kind)
        numbered = zip(rows.tolist(), part.columns["id"][rows].tolist(), strict=True)
        details[field] = {row: getattr(entries[it], field) for row, it in numbered if it in entries}
    view = spacetime(part, (max(begin - margin, 0), end + margin), details=details)
    # The rows lack the network faults that began earlier, and the note below says which rows are left out.
    network = [it for it in faults if not it.label.endswith((" crashed", " paused"))]
    view.payload |= {"dropped": 0, "faults": [it for it in network if it.end >= time[0] and it.start <= time[-1]]}
    text = "Drag to pan, click and scroll to zoom, and click an event to see its causal past and future."
    if len(part) < total:
        text += (
            f" Only the {len(sends):,} messages from {time[sends[0]]:.3f} s to {time[-1]:.3f} s are included"
            f" ({len(part):,} of {total:,} events)."
        )
    if not part.columns["label"].all():
        text += " The rarest message types are combined as (other)."
    height = min(max(160 + 28 * len(part.columns["names"]), 420), 860)
    return join(note(text), frame(str(view.to_html()), "Space-time diagram", height))
