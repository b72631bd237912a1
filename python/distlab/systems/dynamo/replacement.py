"""Completes a Dynamo history with the writes that each write replaces although they are not in its context.

A client knows only its context. But a timestamp replaces all lower ones, and a vector clock all that it dominates. A
checker without this information would report a read of the newest value as stale.

A write counts as replaced only if it was invoked before the replacing write was acknowledged or read. One that was
invoked later and still loses, as when a clock is ahead, has vanished, and reads that miss it are stale.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np
from numpy.typing import NDArray

from ...checkers._history_columns import OK, STATUS

__all__ = ["with_replaced"]

ReplyOf = Callable[[int], tuple[str, Mapping[str, Any]]]
"""Returns the kind and the fields of the reply to the operation in a row."""

_FAIL = STATUS.index("fail")


@dataclass
class _Write:
    """A write whose timestamp or vector clock is known."""

    row: int
    value: Any
    order: tuple[int, ...]
    """A sort key, which is greater than that of every write that this one supersedes."""
    clock: dict[tuple[int, ...], int]
    """The vector clock; empty with timestamps."""
    visible: int
    """The event index of its acknowledgement, or of the first read that returned it if that is earlier."""


def with_replaced(raw: Mapping[str, Any], reply_of: ReplyOf | None, grace: int | None) -> Mapping[str, Any]:
    """Return a raw history whose writes list all values that they replaced directly.

    ``reply_of`` is None with dotted versions, which replace only their context. ``grace`` is the minimum lifetime of
    tombstones in nanoseconds.
    """
    may_reap = grace is not None and "delete" in raw["kinds"] and int(raw["called_ns"][-1]) >= grace
    if reply_of is None and not may_reap:
        return raw
    kinds = [raw["kinds"][code] for code in raw["kind"].tolist()]
    rows_of: dict[str, list[int]] = {}
    for row, kind in enumerate(kinds):
        if kind in ("read", "write", "delete") and raw["outcome"][row] != _FAIL:
            rows_of.setdefault(raw["key"][row], []).append(row)
    results, nodes = list(raw["result"]), {name: number for number, name in enumerate(raw["nodes"])}
    for rows in rows_of.values():
        if reply_of is not None:
            writes = _writes(raw, _versions(raw, rows, kinds, reply_of), nodes)
            for write, replaced in _replacements(writes, raw["called_index"]):
                results[write.row] = _extended(results[write.row] or [], [it.value for it in replaced])
        if may_reap and grace is not None:
            for row in _after_reaping(raw, rows, kinds, grace):
                results[row] = results[row] and _extended(results[row], [None])
    return {**raw, "result": results}


def _extended(values: list[Any], more: Sequence[Any]) -> list[Any]:
    """Return ``values`` followed by those of ``more`` that are new. 1 and True are different values."""
    return list({repr(it): it for it in (*values, *more)}.values())


def _after_reaping(raw: Mapping[str, Any], rows: list[int], kinds: list[str], grace: int) -> list[int]:
    """Return the writes of a key that may follow the removal of a tombstone, which so cannot be their sibling."""
    deleted = [int(raw["replied_ns"][row]) for row in rows if kinds[row] == "delete" and raw["outcome"][row] == OK]
    if not deleted:
        return []
    reaped = min(deleted) + grace
    return [row for row in rows if kinds[row] != "read" and int(raw["called_ns"][row]) >= reaped]


def _versions(
    raw: Mapping[str, Any], rows: list[int], kinds: list[str], reply_of: ReplyOf
) -> Iterator[tuple[int, Mapping[str, Any], int]]:
    """Yield each version in a reply for one key: the row of its write, the version, and the row of the reply."""
    versions = [(row, it) for row in rows for it in reply_of(row)[1].get("versions") or ()]
    writer = {repr(it["request"]): row for row, it in versions if kinds[row] != "read"}
    unanswered = [row for row in rows if kinds[row] != "read" and raw["outcome"][row] != OK]
    for row, version in versions:
        request = repr(version["request"])
        if request not in writer:
            found = next((it for it in unanswered if _may_have_written(raw, it, kinds[it], version)), None)
            if found is None:
                continue
            unanswered.remove(found)
            writer[request] = found
        yield writer[request], version, row


def _may_have_written(raw: Mapping[str, Any], row: int, kind: str, version: Mapping[str, Any]) -> bool:
    """Return whether an unacknowledged write may have created ``version``. A merge matches any value."""
    if raw["nodes"][raw["node"][row]] != version["request"]["actor"]["node"]:
        return False
    if kind == "delete" or version["value"] is None:
        return kind == "delete" and version["value"] is None
    return raw["argument"][row] is None or repr(raw["argument"][row]) == repr(version["value"])


def _writes(
    raw: Mapping[str, Any], versions: Iterable[tuple[int, Mapping[str, Any], int]], nodes: Mapping[str, int]
) -> list[_Write]:
    """Return the writes in order of invocation. A retried write with two timestamps or clocks gets the greater."""

    def actor(of: Mapping[str, Any]) -> tuple[int, ...]:
        return nodes[of["actor"]["node"]], of["actor"]["disk"], of["actor"]["turn"]

    found: dict[int, _Write] = {}
    for row, version, reply in versions:
        stamp, dot = version["stamp"], version["dot"]
        if not isinstance(stamp, Mapping):  # the write was superseded before it was acknowledged
            continue
        clock = {actor(it): it["count"] for it in stamp.get("clock", ())}
        order = (stamp.get("time", sum(clock.values())), *actor(dot), dot["count"])
        visible = int(raw["replied_index"][reply])
        write = found.setdefault(row, _Write(row, version["value"], order, clock, visible))
        write.visible = min(write.visible, visible)
        if order > write.order:
            write.order, write.clock = order, clock
    return sorted(found.values(), key=lambda it: int(raw["called_index"][it.row]))


def _replacements(writes: list[_Write], invocations: NDArray[Any]) -> Iterator[tuple[_Write, list[_Write]]]:
    """Yield each write with the writes that it replaces directly, and not through another one."""
    rank = np.empty(len(writes), dtype=np.int32)
    rank[sorted(range(len(writes)), key=lambda at: writes[at].order)] = np.arange(len(writes))
    actors = {actor for it in writes for actor in it.clock}
    counts = [np.array([it.clock.get(actor, 0) for it in writes]) for actor in actors]
    ends = np.searchsorted(invocations[[it.row for it in writes]], [it.visible for it in writes]).tolist()

    def replaced_by(at: int, end: int) -> NDArray[np.bool_]:
        """Return a mask of those of the first ``end`` writes that the write ``at`` replaces."""
        mask: NDArray[np.bool_] = rank[:end] < rank[at]
        mask[ends[at] :] = False
        for column in counts:
            mask &= column[:end] <= column[at]
        return mask

    for at, write in enumerate(writes):
        end, direct = ends[at], []
        left = replaced_by(at, end)
        while left.any():
            latest = int(((rank[:end] + 1) * left).argmax())
            direct.append(writes[latest])
            left &= ~replaced_by(latest, end)
            left[latest] = False
        yield write, direct
