"""Which reads got something old."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any

import numpy as np

from ... import units
from .client import GfsOp

if TYPE_CHECKING:
    from .cluster import Gfs

__all__ = ["stale_reads"]

_Copies = Mapping[int, tuple[int, float]]
"""By chunk: the one in whose place it is, and since when."""


def stale_reads(gfs: Gfs, notes: Iterable[Mapping[str, Any]]) -> list[GfsOp]:
    """Return the reads that got an old version of a chunk, or a chunk that was not a part of the file any more."""
    grown, copies = dict[int, list[tuple[float, int]]](), dict[int, tuple[int, float]]()
    for row in notes:
        chunk, number = row["id"] >> 32, row["id"] & 0xFFFFFFFF
        if row["label"] == "version":
            grown.setdefault(chunk, []).append((row["time"], number))
        elif row["label"] == "copied":
            copies[chunk] = (number, row["time"])
    raw = gfs._world.history()

    def done(*kinds: str) -> list[GfsOp]:
        chosen = np.array([kind in kinds for kind in raw["kinds"]], dtype=bool)[raw["kind"]]
        ops = (GfsOp(gfs, number) for number in np.flatnonzero(chosen).tolist())
        return [op for op in ops if op.status == "ok"]

    def is_old(chunk: int, version: int, time: float) -> bool:
        return version < max((it for since, it in grown.get(chunk, ()) if since < time), default=0)

    files, moves, found = _Files(gfs), done("rename", "delete"), []
    for op in done("read"):
        old = any(is_old(chunk, version, op.invoked) for chunk, version, _ in op.sources)
        if not old and (copies or moves):
            own = _chunks_since(op, moves, files, copies)
            old = own is not None and any(chunk not in own for chunk, _, _ in op.sources)
        if old:
            found.append(op)
    return found


class _Files(dict[str, list[tuple[float, list[int]]]]):
    """Files by name, deleted ones too: until when they had it, and their chunks."""

    def __init__(self, gfs: Gfs) -> None:
        super().__init__()
        self._gfs = gfs

    def __missing__(self, path: str) -> list[tuple[float, list[int]]]:
        names = self._gfs._ask_master({"names": {"names": {path: True}, "trash": True}})["names"]
        all_ = [(units.seconds(it["at"]), it["file"]["chunks"]) for it in names["trash"] if it["path"] == path]
        if isinstance(it := names["names"].get(path), Mapping):
            all_.append((float("inf"), it["file"]["chunks"]))
        self[path] = all_
        return all_


def _chunks_since(read: GfsOp, moves: Iterable[GfsOp], files: _Files, copies: _Copies) -> set[int] | None:
    """The chunks that a file had when somebody asked for it, or later; None if it is gone and nobody knows."""
    path, begin = read._row["key"], read.invoked
    was_moved = False
    for move in moves:
        row = move._row
        if not f"{path}/".startswith(f"{row['key']}/"):
            continue
        if move.completed <= begin:
            was_moved = True
        elif row["kind"] == "rename":
            path = row["argument"] + path[len(row["key"]) :]
    having = [chunks for until, chunks in files[path] if until > begin]
    if not having and not was_moved:
        return None
    found = set[int]()
    for chunk in (it for chunks in having for it in chunks):
        found.add(chunk)
        before, since = copies.get(chunk, (chunk, 0.0))
        while since > begin:
            found.add(before)
            before, since = copies.get(before, (before, 0.0))
    return found
