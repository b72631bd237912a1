"""Extracts from a trace the intervals in which participants were in doubt: after a YES vote, before the decision."""

from __future__ import annotations

import math
from collections.abc import Collection, Iterable, Mapping
from typing import Any

__all__ = ["DECIDED", "doubts"]

DECIDED = ("committed", "aborted")
"""The labels of the trace notes that end an in-doubt interval."""

Key = tuple[str, int]
"""A participant's name and a transaction's number."""


def doubts(rows: Iterable[Mapping[str, Any]], lasting: Collection[Key]) -> list[list[Any]]:
    """Return ``[node, transaction, start, end, outcome]`` for each in-doubt interval.

    ``rows`` are the notes and crashes of the trace, and ``lasting`` the transactions that are in doubt now. The trace
    does not record which writes a crash lost. That is inferred from whether the participant votes or decides again, or
    else from ``lasting``.
    """
    found: list[list[Any]] = []
    last: dict[Key, list[Any]] = {}
    noted: dict[str, set[Key]] = {}  # transactions with a note since the node's last crash
    crashed: dict[Key, float] = {}  # time of the first crash after the transaction's last note

    def begin(key: Key, time: float) -> None:
        last[key] = [*key, time, math.nan, ""]
        found.append(last[key])

    def revise(key: Key, in_doubt: bool) -> None:
        """Correct the last interval, now that it is known whether the crash left the transaction in doubt."""
        time = crashed.pop(key, None)
        if time is None or in_doubt == math.isnan(last[key][3]):
            return
        if in_doubt:
            begin(key, time)
        else:
            last[key][3] = time

    for row in rows:
        node, label, time = str(row["node"]), row["label"], row["time"]
        key = (node, int(row["id"]))
        if row["kind"] == "crash":
            crashed.update(dict.fromkeys(noted.pop(node, ()), time))
            for lost in (it for it in last if it[0] == node) if label == "wipe" else ():
                crashed[lost] = time
                revise(lost, False)
        elif label == "in doubt":
            revise(key, False)
            begin(key, time)
            noted.setdefault(node, set()).add(key)
        elif label in DECIDED and key in last:
            revise(key, True)
            last[key][3:] = time, label
            noted.setdefault(node, set()).add(key)
    for key in list(crashed):
        revise(key, key in lasting)
    return sorted(found, key=lambda it: it[2])
