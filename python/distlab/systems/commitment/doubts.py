"""When participants were in doubt, read from a trace."""

from __future__ import annotations

import math
from collections.abc import Collection, Iterable, Mapping
from typing import Any

__all__ = ["DECIDED", "doubts"]

DECIDED = ("committed", "aborted")
"""The notes that end a doubt."""

Whose = tuple[str, int]
"""A participant, and the number of a transaction."""


def doubts(rows: Iterable[Mapping[str, Any]], lasting: Collection[Whose]) -> list[list[Any]]:
    """Return node, transaction, start, end and outcome of each doubt, from notes, crashes and the doubts of now.

    No row says what a crash has lost. That shows when a participant votes or decides again, or on its disk in the end.
    """
    found: list[list[Any]] = []
    last: dict[Whose, list[Any]] = {}
    noted: dict[str, set[Whose]] = {}  # since the node's last crash
    crashed: dict[Whose, float] = {}  # first, after the last note

    def begin(of: Whose, time: float) -> None:
        last[of] = [*of, time, math.nan, ""]
        found.append(last[of])

    def revise(of: Whose, in_doubt: bool) -> None:
        """It turns out whether it has been in doubt since its crash."""
        time = crashed.pop(of, None)
        if time is None or in_doubt == math.isnan(last[of][3]):
            return
        if in_doubt:
            begin(of, time)
        else:
            last[of][3] = time

    for row in rows:
        node, label, time = str(row["node"]), row["label"], row["time"]
        of = (node, int(row["id"]))
        if row["kind"] == "crash":
            crashed.update(dict.fromkeys(noted.pop(node, ()), time))
            for lost in (it for it in last if it[0] == node) if label == "wipe" else ():
                crashed[lost] = time
                revise(lost, False)
        elif label == "in doubt":
            revise(of, False)
            begin(of, time)
            noted.setdefault(node, set()).add(of)
        elif label in DECIDED and of in last:
            revise(of, True)
            last[of][3:] = time, label
            noted.setdefault(node, set()).add(of)
    for of in list(crashed):
        revise(of, of in lasting)
    return sorted(found, key=lambda it: it[2])
