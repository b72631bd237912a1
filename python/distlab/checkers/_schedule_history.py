"""Converts a typed schedule for the checkers of isolation levels."""

from __future__ import annotations

from typing import Any

from ._schedule_rules import Findings
from ._schedule_text import Action, read_schedule


def _findings(text: str) -> Findings:
    return Findings(read_schedule(text, "history", is_accepted=True)).without_locks()


def rows(steps: list[Action]) -> list[tuple[Any, ...]]:
    """Return a row of a history for each transaction. A write stores its position, from 1."""
    schedule, found = Findings(steps).without_locks(), []
    actions = schedule.actions
    writes = {op: index if op.kind == "w" else schedule.native.last_write(index) for index, op in enumerate(actions)}
    values = {op: 0 if write is None else actions[write].at + 1 for op, write in writes.items()}
    for name in dict.fromkeys(action.transaction for action in actions):
        own = [action for action in actions if action.transaction == name]
        accesses = [(op.kind, op.item, values[op]) for op in own if op.item]
        end = own[-1].at if own[-1].kind in "ca" else actions[-1].at + 1
        found.append((name, "txn", None, accesses, None, "fail" if own[-1].kind == "a" else "ok", own[0].at, end))
    return found


def versions(text: str) -> dict[str, list[int]]:
    """Return the values of each item in order: the last write of each transaction that does not abort."""
    last = {(op.transaction, op.item): op for op in _findings(text).without_aborted().actions if op.kind == "w"}
    found: dict[str, list[int]] = {}
    for write in sorted(last.values()):
        found.setdefault(write.item, []).append(write.at + 1)
    return found


def contrary_fact(text: str, model: str, *, holds: bool) -> str | None:
    """Return the property of a schedule for which textbooks give another verdict than Adya's definition, or None."""
    schedule = _findings(text)
    kept = schedule.without_aborted()
    if model == "serializable":
        names = list(dict.fromkeys(action.transaction for action in kept.actions))
        if not kept.cycle():
            return None if holds else "is conflict serializable without its aborted transactions"
        if holds:
            return "is not conflict serializable"
        return "is view serializable" if kept.view_orders(names) else None
    if not holds or model not in ("read-uncommitted", "read-committed", "repeatable-read", "snapshot-isolation"):
        return None
    if model != "read-uncommitted" and schedule.dirty("r"):
        return "has a dirty read"
    if model != "snapshot-isolation":
        return "has a dirty write" if schedule.dirty("w") else None
    if found := kept.native.access_beyond_snapshot():
        write, access = (kept.actions[index] for index in found)
        return f"has {access} after {write} of a concurrent transaction"
    return None
