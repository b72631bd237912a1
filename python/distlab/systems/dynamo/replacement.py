"""Completes a Dynamo history with the writes that each write replaces although they are not in its context.

The rules are in `src/components/versions/replaced.rs`. This module collects the versions that the replies show.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any

from ... import _core
from ...measure.statuses import OK, STATUS

__all__ = ["with_replaced"]

ReplyOf = Callable[[int], tuple[str, Mapping[str, Any]]]
"""Returns the kind and the fields of the reply to the operation in a row."""

_FAIL = STATUS.index("fail")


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
            for row, replaced in _replacements(raw, _versions(raw, rows, kinds, reply_of), nodes):
                results[row] = _extended(results[row] or [], replaced)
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
    writes = [row for row in rows if kinds[row] != "read"]
    return [writes[index] for index in _core.writes_after_reaping(raw["called_ns"][writes].tolist(), deleted, grace)]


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


def _replacements(
    raw: Mapping[str, Any], versions: Iterable[tuple[int, Mapping[str, Any], int]], nodes: Mapping[str, int]
) -> Iterator[tuple[int, list[Any]]]:
    """Yield the row of each write with the values that it replaces directly, and not through another write."""

    def dot(entry: Mapping[str, Any]) -> tuple[int, int, int, int]:
        return nodes[entry["actor"]["node"]], entry["actor"]["disk"], entry["actor"]["turn"], entry["count"]

    sightings = []
    values: dict[int, Any] = {}
    for row, version, reply in versions:
        stamp = version["stamp"]
        if not isinstance(stamp, Mapping):  # the write was superseded before it was acknowledged
            continue
        values.setdefault(row, version["value"])
        invoked, seen = int(raw["called_index"][row]), int(raw["replied_index"][reply])
        clock = [dot(entry) for entry in stamp.get("clock", ())]
        sightings.append((row, invoked, seen, dot(version["dot"]), stamp.get("time"), clock))
    for row, replaced in _core.replaced_writes(sightings):
        yield row, [values[other] for other in replaced]
