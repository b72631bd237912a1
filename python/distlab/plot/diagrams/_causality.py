"""Helpers for drawing causality: cuts, the causal past and future of an event, and causal chains."""

from __future__ import annotations

from collections.abc import Mapping, Set
from dataclasses import dataclass
from typing import Any

import numpy as np
from numpy.typing import NDArray

from ...checkers import records
from ...checkers.causality import Causality
from ...checkers.causality import Cut as CheckedCut
from ...errors import ParameterError, ParameterTypeError
from ...errors.vacuous import quietly
from ..common import _records

#: The kinds of trace rows, indexed by their codes in the native module.
KINDS = (
    *("start", "send", "deliver", "drop", "duplicate", "timer", "call", "reply"),
    *("write", "sync", "note", "crash", "pause", "resume", "fault", "remark", "notice"),
)


@dataclass(frozen=True)
class DrawnCut:
    """A cut with its consistency verdict, and the rows of each node's last event inside and first outside (or -1)."""

    name: str
    judged: CheckedCut
    inside: NDArray[np.int64]
    outside: NDArray[np.int64]
    is_snapshot: bool  # whether each node records its state at its first event outside


def ordered_trace(source: Any) -> records.Trace:
    """Convert ``source`` into a trace that uses the native module's codes for the kinds of rows."""
    if isinstance(source, records.Trace) and tuple(source.columns["kinds"]) == KINDS:
        return source
    rows = _records.Trace.of(source)
    if unknown := sorted(rows.kind.counts().keys() - set(KINDS)):
        raise ParameterError("trace", unknown, f"kinds of row out of {', '.join(KINDS)}")
    labels, label = np.unique(rows.label[:], return_inverse=True)
    codes = {kind: code for code, kind in enumerate(KINDS)}
    cause = _records.column(_records.columns_of(source, "trace"), "cause", np.zeros(len(rows.id)))
    return records.Trace(
        {
            "time": rows.time,
            "kind": np.asarray([codes[it] for it in rows.kind[:].tolist()], np.uint8),
            "node": rows.node.astype(np.uint32),
            "peer": rows.peer.astype(np.uint32),
            "id": rows.id,
            "cause": np.asarray(cause, np.uint64),
            "label": label.astype(np.uint32),
            "kinds": list(KINDS),
            "labels": [str(it) for it in labels],
            "names": list(rows.names),
        },
        getattr(source, "dropped", 0),
        getattr(source, "level", None),
    )


def order_of(source: Any) -> Causality:
    """Return the happens-before order of a trace, given in any form that the plots accept."""
    return Causality._unchecked(ordered_trace(source))


def cuts_of(order: Causality, cut: Any, parameter: str = "cut") -> list[DrawnCut]:
    """Check a cut, or a mapping of names to cuts, and prepare each for drawing.

    A cut is any argument of :meth:`Causality.cut`, or a set of rows.
    """
    if cut is None:
        return []
    if isinstance(cut, Mapping) and cut and not any(isinstance(it, int | np.integer) for it in cut.values()):
        return [_cut(order, str(name), it, f"{parameter}[{name!r}]") for name, it in cut.items()]
    return [_cut(order, "cut", cut, parameter)]


def _cut(order: Causality, name: str, cut: Any, parameter: str) -> DrawnCut:
    if isinstance(cut, Set):
        members = [event_of(order, it, parameter) for it in cut]
        cut = np.zeros(len(order), np.bool_)
        cut[members] = True
    elif isinstance(cut, str) or cut is None:
        allowed = "a count for each node, by name or in order, a mask of rows, or a set of rows"
        raise ParameterTypeError(parameter, cut, allowed)
    with quietly():
        judged = order.cut(cut)
    mask = np.asarray(cut) if not isinstance(cut, Mapping) else None
    if mask is None or mask.dtype != np.bool_:
        counts = order._frontier(cut, mask).astype(np.int64)
        mask = (order.position > 0) & (order.position <= counts[order.node])
    inside: NDArray[np.int64] = np.full(len(order.nodes), -1)
    outside = inside.copy()
    for node in range(len(order.nodes)):
        rows = np.flatnonzero((order.position > 0) & (order.node == node))
        held = np.flatnonzero(mask[rows])
        after = int(held[-1]) + 1 if len(held) else 0
        inside[node] = rows[after - 1] if after else -1
        outside[node] = rows[after] if after < len(rows) else -1
    return DrawnCut(name, judged, inside, outside, _is_snapshot(order, outside))


def _is_snapshot(order: Causality, outside: NDArray[np.int64]) -> bool:
    columns, labels = order.trace.columns, list(order.trace.columns["labels"])
    if "snapshot" not in labels or (outside < 0).any():
        return False
    is_note = (columns["kind"] == KINDS.index("note")) & (columns["label"] == labels.index("snapshot"))
    return bool(np.isin(columns["id"][outside], columns["cause"][is_note]).all())


def event_of(order: Causality, row: Any, parameter: str) -> int:
    """Validate that ``row`` is the row of an event, and return it."""
    if isinstance(row, bool) or not isinstance(row, int | np.integer):
        raise ParameterTypeError(parameter, row, "a row of the trace")
    if not 0 <= row < len(order) or not order.position[row]:
        raise ParameterError(parameter, int(row), f"a row below {len(order)} that is an event at a node")
    return int(row)


def chain_of(order: Causality, chain: Any) -> NDArray[np.int64]:
    """Return the rows of a causal chain.

    ``chain`` is ``True`` for the critical path of the last event, a row for that event's critical path, or a list of
    rows.
    """
    if chain is None or chain is False:
        return np.empty(0, np.int64)
    if chain is True:
        return order.critical_path()
    if isinstance(chain, int | np.integer):
        return order.critical_path(event_of(order, chain, "chain"))
    rows = np.asarray(chain)
    if rows.ndim != 1 or (rows.size and rows.dtype.kind not in "iu"):
        raise ParameterTypeError("chain", chain, "True, a row of the trace, or a list of rows that form a causal chain")
    rows = np.asarray([event_of(order, it, "chain") for it in rows], np.int64)
    if len(rows) > 1 and not np.all(order.happens_before(rows[:-1], rows[1:])):
        raise ParameterError("chain", rows.tolist(), "rows each of which happened before the next")
    return rows
