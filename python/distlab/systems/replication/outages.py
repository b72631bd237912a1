"""Extract from a trace when servers crashed, when each crash was detected, and when service resumed."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from typing import Any, NamedTuple

import numpy as np

from ... import units
from ...checkers.records import Trace

__all__ = ["JOINING", "LEFT_OUT", "SERVING", "outages"]

SERVING = ("primary", "backup", "head", "middle", "tail", "head and tail", "sequencer", "replica")
"""The roles of serving members."""

JOINING, LEFT_OUT = "joining", "left out"
MEMBERS = (*SERVING, JOINING)
NOTICE, SUSPICION, RETURN = "told of a crash", "suspected", "told of a return"
DECIDED, KNOWN = "configuration", "configuration known"


class Row(NamedTuple):
    """An event of the trace. For a crash notice, suspicion or rejoin, ``node`` is the server that it concerns."""

    position: int
    time_ns: int
    node: str
    event_kind: str
    epoch: int


def outages(trace: Trace, servers: Collection[str], clients: Collection[str], notice_ns: int) -> dict[str, Any]:
    """Return the columns of ``ReplicatedCluster.outages``. ``notice_ns`` is the delay of the perfect detector."""
    rows = _rows(trace)
    crashes = [it for it in rows if it.event_kind == "crash" and it.node in servers]
    detected = [_detection(rows, it, notice_ns) for it in crashes]
    served = [notice and _served(rows, it, notice, clients) for it, notice in zip(crashes, detected, strict=True)]
    found = {"node": np.array([it.node for it in crashes], dtype=str)}
    return found | {"crash": _seconds(crashes), "told": _seconds(detected), "served": _seconds(served)}


def _seconds(rows: Iterable[Row | None]) -> Any:
    return np.array([np.nan if it is None else units.seconds(it.time_ns) for it in rows], dtype=float)


def _rows(trace: Trace) -> list[Row]:
    """Return the relevant events of the trace, without crashes of nodes that were already down."""
    columns = trace.columns
    kind, label = (np.asarray(columns[f"{name}s"])[columns[name]] for name in ("kind", "label"))
    event_kind = np.where(kind == "note", label, kind)
    wanted = np.isin(event_kind, ("start", "crash", *MEMBERS, LEFT_OUT, NOTICE, SUSPICION, RETURN, DECIDED, KNOWN))
    chosen = (np.asarray(it)[wanted].tolist() for it in (columns["time"], columns["node"], event_kind, columns["id"]))
    rows: list[Row] = []
    down: set[str] = set()
    for time, at, event, number in zip(*chosen, strict=True):
        node = columns["names"][number if event in (NOTICE, SUSPICION, RETURN) else at]
        if event == "crash":
            if node in down:
                continue
            down.add(node)
        elif event == "start":
            down.discard(node)
        rows.append(Row(len(rows), round(time * units.SECOND), node, event, number))
    return rows


def _first(rows: Iterable[Row], kinds: Collection[str], node: str | None = None) -> Row | None:
    return next((it for it in rows if it.event_kind in kinds and node in (None, it.node)), None)


def _detection(rows: Sequence[Row], crash: Row, notice_ns: int) -> Row | None:
    """Return the event in which the configuration service detected this crash, and not another of the same server."""
    later = rows[crash.position + 1 :]
    again = _first(later, ("crash",), crash.node)
    before_again = later if again is None else rows[crash.position + 1 : again.position]
    end_ns = np.inf if again is None else again.time_ns
    due = (it for it in later if crash.time_ns <= it.time_ns - notice_ns < end_ns)
    found = [_first(due, (NOTICE,), crash.node), _first(before_again, (SUSPICION,), crash.node)]
    # A join request reveals a crash only if the service has not detected it yet.
    back = _first(later, ("start",), crash.node)
    found.append(back and _first(rows[back.position :], (RETURN,), crash.node))
    return min(filter(None, found), default=None)


def _served(rows: Sequence[Row], crash: Row, detected: Row, clients: Collection[str]) -> Row | None:
    """Return the event in which the configuration after a crash, or a later one, reached a client or server."""
    role, decided = _role(rows, crash), _first(rows[detected.position :], (DECIDED,))
    if role is None or decided is None:
        return None
    last_events = {
        it.node: it.event_kind
        for it in rows[: decided.position]
        if it.event_kind in ("start", "crash") and it.node in clients
    }
    concerns_clients = role not in ("backup", JOINING) and "start" in last_events.values()
    later = (it for it in rows[decided.position :] if it.epoch >= decided.epoch)
    return _first(later, (KNOWN,) if concerns_clients else SERVING)


def _role(rows: Sequence[Row], crash: Row) -> str | None:
    """Return a server's role when it crashed, or None if it had been removed, even without its knowledge."""
    last = _first(reversed(rows[: crash.position]), ("start", LEFT_OUT, *MEMBERS), crash.node)
    if last is None or last.event_kind not in MEMBERS:
        return None
    suspected = _first(rows[last.position : crash.position], (SUSPICION,), crash.node)
    return None if suspected and _first(rows[suspected.position : crash.position], (DECIDED,)) else last.event_kind
