"""Crashes of servers, read from a trace: when each came to be known, and when all went on."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from typing import Any, NamedTuple

import numpy as np

from ... import units
from ...checkers.records import Trace

__all__ = ["JOINING", "LEFT_OUT", "SERVING", "outages"]

SERVING = ("primary", "backup", "head", "middle", "tail", "head and tail", "sequencer", "replica")
"""The roles of servers that serve."""

JOINING, LEFT_OUT = "joining", "left out"
MEMBERS = (*SERVING, JOINING)
NOTICE, SUSPICION, RETURN = "told of a crash", "suspected", "told of a return"
DECIDED, KNOWN = "configuration", "configuration known"


class Row(NamedTuple):
    """Something that happened to a node; of what the service learns, to the node that it is about."""

    place: int
    time_ns: int
    node: str
    what: str
    epoch: int


def outages(trace: Trace, servers: Collection[str], clients: Collection[str], notice_ns: int) -> dict[str, Any]:
    """Return the columns of ``outages()``. ``notice_ns`` is how long after a crash its notice comes, if one does."""
    rows = _rows(trace)
    crashes = [it for it in rows if it.what == "crash" and it.node in servers]
    told = [_told(rows, it, notice_ns) for it in crashes]
    served = [notice and _served(rows, it, notice, clients) for it, notice in zip(crashes, told, strict=True)]
    found = {"node": np.array([it.node for it in crashes], dtype=str)}
    return found | {"crash": _seconds(crashes), "told": _seconds(told), "served": _seconds(served)}


def _seconds(rows: Iterable[Row | None]) -> Any:
    return np.array([np.nan if it is None else units.seconds(it.time_ns) for it in rows], dtype=float)


def _rows(trace: Trace) -> list[Row]:
    """The rows that matter; of crashes, those of nodes that were not down already."""
    columns = trace.columns
    kind, label = (np.asarray(columns[f"{name}s"])[columns[name]] for name in ("kind", "label"))
    what = np.where(kind == "note", label, kind)
    wanted = np.isin(what, ("start", "crash", *MEMBERS, LEFT_OUT, NOTICE, SUSPICION, RETURN, DECIDED, KNOWN))
    chosen = (np.asarray(it)[wanted].tolist() for it in (columns["time"], columns["node"], what, columns["id"]))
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


def _first(rows: Iterable[Row], what: Collection[str], node: str | None = None) -> Row | None:
    return next((it for it in rows if it.what in what and node in (None, it.node)), None)


def _told(rows: Sequence[Row], crash: Row, notice_ns: int) -> Row | None:
    """The row in which the service learned of this crash, and not of another one of the same server."""
    later = rows[crash.place + 1 :]
    again = _first(later, ("crash",), crash.node)
    before_again = later if again is None else rows[crash.place + 1 : again.place]
    end_ns = np.inf if again is None else again.time_ns
    due = (it for it in later if crash.time_ns <= it.time_ns - notice_ns < end_ns)
    found = [_first(due, (NOTICE,), crash.node), _first(before_again, (SUSPICION,), crash.node)]
    # Who asks to join says that its earlier life is over. If that was known, it says so of a later one.
    back = _first(later, ("start",), crash.node)
    found.append(back and _first(rows[back.place :], (RETURN,), crash.node))
    return min(filter(None, found), default=None)


def _served(rows: Sequence[Row], crash: Row, told: Row, clients: Collection[str]) -> Row | None:
    """The row in which the configuration that followed a crash, or a later one, came to be known."""
    role, decided = _role(rows, crash), _first(rows[told.place :], (DECIDED,))
    if role is None or decided is None:
        return None
    lives = {it.node: it.what for it in rows[: decided.place] if it.what in ("start", "crash") and it.node in clients}
    concerns_clients = role not in ("backup", JOINING) and "start" in lives.values()
    later = (it for it in rows[decided.place :] if it.epoch >= decided.epoch)
    return _first(later, (KNOWN,) if concerns_clients else SERVING)


def _role(rows: Sequence[Row], crash: Row) -> str | None:
    """The role of a server when it crashed; None: it did not belong, whether it knew that or not."""
    last = _first(reversed(rows[: crash.place]), ("start", LEFT_OUT, *MEMBERS), crash.node)
    if last is None or last.what not in MEMBERS:
        return None
    suspected = _first(rows[last.place : crash.place], (SUSPICION,), crash.node)
    return None if suspected and _first(rows[suspected.place : crash.place], (DECIDED,)) else last.what
