"""Collects the input of the stale-read checker from a run of the file system."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Any

import numpy as np

from ... import _core, units
from ...measure.statuses import OK
from .client import GfsOp

if TYPE_CHECKING:
    from .cluster import Gfs

__all__ = ["stale_reads"]


def stale_reads(gfs: Gfs, notes: Iterable[Mapping[str, Any]]) -> list[GfsOp]:
    """Return the reads that got an old version of a chunk, or a chunk that was no longer part of the file."""
    changes: dict[str, list[tuple[int, int, float]]] = {"version": [], "copied": []}
    for row in notes:
        if row["label"] in changes:
            # The id packs a chunk handle with its version, or with the handle that it replaces.
            changes[row["label"]].append((row["id"] >> 32, row["id"] & 0xFFFFFFFF, row["time"]))
    raw = gfs._world.history()
    ops, reads, moves = [], [], []
    for number in np.flatnonzero(raw["outcome"] == OK).tolist():
        op, kind, path = GfsOp(gfs, number), raw["kinds"][raw["kind"][number]], raw["key"][number]
        if kind == "read":
            ops.append(op)
            chunks = [(chunk, version) for chunk, version, _ in op.sources]
            reads.append((path, units.seconds(int(raw["called_ns"][number])), chunks))
        elif kind in ("rename", "delete"):
            moves.append((path, raw["argument"][number] if kind == "rename" else None, op.completed))
    stale = _core.stale_chunk_reads(changes["version"], changes["copied"], moves, reads, partial(_files, gfs))
    return [ops[index] for index in stale]


def _files(gfs: Gfs, paths: list[str]) -> list[tuple[str, float, list[int]]]:
    """Return the path, the time of deletion and the chunks of the files at these paths, and of those in the trash."""
    names = gfs._master_state({"names": {"names": dict.fromkeys(paths, True), "trash": True}})["names"]
    files = [(path, math.inf, it["file"]["chunks"]) for path, it in names["names"].items() if isinstance(it, Mapping)]
    return files + [(it["path"], units.seconds(it["at"]), it["file"]["chunks"]) for it in names["trash"]]
