"""The operations that a report shows, and their tables."""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from ...checkers.history import History
from ...measure.statuses import STATUS
from ...plot.common._style import duration
from .page import Html, join, note, row, shorten, table, tag, wide_row

MAX_LISTED, MAX_BLAMED = 1_000, 40
"""The maximum numbers of rows in the table of the history, and in that of the blamed operations."""

MAX_CELL = 300
"""The maximum length of a request or response in a table, in characters."""

MAX_DESCRIBED = 1_000_000
"""The total length of requests and responses after which a table ends. It bounds the time to format large values."""


class Entry(NamedTuple):
    """An operation as text. ``name`` is as in explanations, and ``label`` is its short form, for charts."""

    name: str
    process: str
    request: str
    response: str
    label: str


@dataclass(frozen=True)
class Operations:
    """The times and outcomes of all operations, and a function that describes one by its number.

    Times are in seconds, or positions in the order of events if ``has_times`` is False. ``completed`` is nan without a
    response. ``status`` is 0 for ok, 1 for fail and 2 for info. ``order`` has the positions of the invocations and
    of the responses among all events, if the times do not determine them.
    """

    invoked: NDArray[np.float64]
    completed: NDArray[np.float64]
    status: NDArray[np.uint8]
    describe: Callable[[int], Entry]
    has_times: bool = True
    order: tuple[NDArray[np.int64], NDArray[np.int64]] | None = None

    def __len__(self) -> int:
        return len(self.invoked)

    def entries(self, numbers: Iterable[int]) -> dict[int, Entry]:
        """Describe operations until ``MAX_DESCRIBED`` is reached, and return them in the order of invocation."""
        found, length = {}, 0
        for number in numbers:
            entry = self.describe(number)
            found[number] = Entry(*(shorten(it, MAX_CELL) for it in entry))
            length += len(entry.request) + len(entry.response)
            if length > MAX_DESCRIBED:
                break
        return {it: found[it] for it in sorted(found, key=lambda it: (self.invoked[it], it))}

    def around(self, focus: int | None) -> dict[int, Entry]:
        """Describe the operations that were invoked next to ``focus``, or the first ones if it is None."""
        order = np.argsort(self.invoked, kind="stable")
        middle = 0 if focus is None else int(np.argmax(order == focus))
        near = range(max(middle - MAX_LISTED, 0), min(middle + MAX_LISTED, len(self)))
        return self.entries(int(order[it]) for it in sorted(near, key=lambda it: abs(it - middle))[:MAX_LISTED])


def operations_of(history: History) -> Operations:
    """Return the operations of a history. Times that are negative or dates are counted from the first invocation."""

    def describe(number: int) -> Entry:
        op = history[number]
        given = ", ".join(repr(it) for it in (op.key, op.argument) if it is not None)
        has_result = op.result is not None or (op.kind == "read" and op.status == "ok")
        name, response = str(history.native.name(number)), repr(op.result) if has_result else ""
        return Entry(name, op.process, f"{op.kind}({given})", response, history.describe(number))

    columns = history.columns
    invoked, completed = (np.asarray(columns[it], np.float64) for it in ("invoked", "completed"))
    first = float(invoked.min()) if len(history) else 0.0
    origin = 0.0 if 0 <= first < 1e6 else first
    times = np.concatenate([invoked, completed[np.isfinite(completed)]])
    # Without times in the file, the readers number the events. Integer times have no known unit either.
    has_times = bool((times != np.rint(times)).any())
    order = (columns["invoked_index"], columns["completed_index"]) if "invoked_index" in columns else None
    return Operations(invoked - origin, completed - origin, columns["status"], describe, has_times, order)


def operation_table(
    operations: Operations,
    entries: Mapping[int, Entry],
    blamed: Collection[int] = (),
    *,
    has_anchors: bool = False,
    context: Mapping[int, Html] | None = None,
) -> Html:
    """Return a table of some operations. The blamed ones are highlighted, and may have the anchors ``op-NUMBER``.

    ``context`` has the content of a second row for some of the operations.
    """
    rows = []
    for number, entry in entries.items():
        start, end = float(operations.invoked[number]), float(operations.completed[number])
        first, second = (f"{start:.6f}", duration(end - start)) if operations.has_times else (int(start), f"{end:.0f}")
        status = STATUS[operations.status[number]]
        cells = (entry.name, entry.process, first, tag("time", "" if math.isnan(end) else second))
        texts = (tag("span", status, class_=status), tag("code", entry.request), tag("code", entry.response))
        anchor = f"op-{number}" if has_anchors else None
        rows.append(row(cells + texts, "blamed", anchor) if number in blamed else row(cells + texts))
        if context and number in context:
            rows.append(wide_row(len(cells + texts), context[number]))
    times = ("invoked (s)", "latency") if operations.has_times else ("invoked", "completed")
    head = ("operation", "process", *times, "status", "request", "response")
    return table(head, rows, "table whole" if context else "table")


def history_table(operations: Operations, entries: Mapping[int, Entry], blamed: Sequence[int], source: str) -> Html:
    """Return the table of a history. If it is incomplete, a note refers to the file ``source``."""
    if not len(operations):
        return note("There are no operations.")
    text = "ok: took effect; fail: did not take effect; info: may have taken effect."
    if len(entries) < len(operations):
        text += f" Only {len(entries):,} consecutive operations of {len(operations):,} are listed; {source} has all."
    marked = entries.keys() & blamed
    links = [join(" ", tag("a", entries[it].name, href=f"#op-{it}")) for it in sorted(marked)[:MAX_BLAMED]]
    return join(
        note(text),
        tag("p", "Go to a blamed operation:", *links) if links else Html(),
        operation_table(operations, entries, marked, has_anchors=True),
    )
