"""Converts a typed schedule for the checkers of isolation levels."""

from __future__ import annotations

import math
from typing import Any

from . import _schedule_rules as rules
from ._schedule_text import Action, last_write, read_schedule, without_locks


def _actions(text: str) -> list[Action]:
    return without_locks(read_schedule(text, "history"))


def rows(text: str) -> list[tuple[Any, ...]]:
    """Return a row of a history for each transaction. A write stores its position, from 1."""
    actions, found = _actions(text), []
    for name in dict.fromkeys(action.transaction for action in actions):
        own = [action for action in actions if action.transaction == name]
        writes = {op: op if op.kind == "w" else last_write(actions, op) for op in own if op.item}
        accesses = [(op.kind, op.item, write.at + 1 if write else 0) for op, write in writes.items()]
        end = own[-1].at if own[-1].kind in "ca" else actions[-1].at + 1
        found.append((name, "txn", None, accesses, None, "fail" if own[-1].kind == "a" else "ok", own[0].at, end))
    return found


def versions(text: str) -> dict[str, list[int]]:
    """Return the values of each item in order: the last write of each transaction that does not abort."""
    last = {(op.transaction, op.item): op for op in rules.without_aborted(_actions(text)) if op.kind == "w"}
    found: dict[str, list[int]] = {}
    for write in sorted(last.values()):
        found.setdefault(write.item, []).append(write.at + 1)
    return found


def contrary_fact(text: str, model: str, *, holds: bool) -> str | None:
    """Return the property of a schedule for which textbooks give another verdict than Adya's definition, or None."""
    actions = _actions(text)
    if model == "serializable":
        kept = rules.without_aborted(actions)
        names = list(dict.fromkeys(action.transaction for action in kept))
        if not rules.cycle(rules.conflicts(kept)):
            return None if holds else "is conflict serializable without its aborted transactions"
        if holds:
            return "is not conflict serializable"
        is_small = len(names) <= rules.MAX_VIEW_TRANSACTIONS
        return "is view serializable" if is_small and any(rules.view_orders(kept, names)) else None
    if not holds or model not in ("read-uncommitted", "read-committed", "repeatable-read", "snapshot-isolation"):
        return None
    if model != "read-uncommitted" and any(rules.dirty(actions, "r")):
        return "has a dirty read"
    if model == "snapshot-isolation":
        return _against_snapshots(actions)
    return "has a dirty write" if any(rules.dirty(actions, "w")) else None


def _against_snapshots(actions: list[Action]) -> str | None:
    """Find an access that is impossible if each transaction takes its snapshot when it starts."""
    kept = rules.without_aborted(actions)
    starts = {action.transaction: action.at for action in reversed(kept)}
    commits = {action.transaction: action.at for action in kept if action.kind == "c"}
    for access in (action for action in kept if action.item):
        write = last_write(kept, access)
        if write is None or write.transaction == access.transaction:
            continue
        if commits.get(write.transaction, math.inf) > starts[access.transaction]:
            return f"has {access} after {write} of a concurrent transaction"
    return None
