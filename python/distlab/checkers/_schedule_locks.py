"""The rules for the lock operations of a schedule. Each ``why_not`` function returns the first violation, or None."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ._schedule_text import LOCKS, RELEASES, Action


def _with_locks(steps: Sequence[Action]) -> Iterator[tuple[Action, list[Action], list[Action]]]:
    """Yield each operation with the locks on its item before it: those of its transaction, and those of others."""
    held: list[Action] = []
    ended = set()
    for step in steps:
        locks = [lock for lock in held if lock.item == step.item]
        own = [lock for lock in locks if lock.transaction == step.transaction]
        yield step, own, [lock for lock in locks if lock not in own and lock.transaction not in ended]
        if step.kind in LOCKS:
            held.append(step)
        elif step.kind in RELEASES:
            held = [lock for lock in held if lock not in own or lock.kind not in RELEASES[step.kind]]
        elif step.kind in ("c", "a"):
            ended.add(step.transaction)


def why_not_well_formed(steps: Sequence[Action]) -> str | None:
    """Find an access or an unlock without the lock that it needs."""
    needs = {"r": LOCKS, "w": ("xl", "l"), **RELEASES}
    for step, own, _ in _with_locks(steps):
        if step.kind in needs and not any(lock.kind in needs[step.kind] for lock in own):
            return f"{step} has only {own[0]}" if own else f"{step} has no lock"
    return None


def why_not_legal(steps: Sequence[Action]) -> str | None:
    """Find a lock that is granted while another transaction holds a conflicting one."""
    for step, _, others in _with_locks(steps):
        for lock in others if step.kind in LOCKS else ():
            if not step.kind == lock.kind == "sl":
                return f"{step} must wait for the release of {lock}"
    return None


def why_not_two_phase(steps: Sequence[Action], kept: Sequence[str]) -> str | None:
    """Find locks after an unlock, or the release of a lock of a kind in ``kept`` before its transaction ends."""
    unlocks: dict[str, Action] = {}
    late: dict[str, str] = {}  # the first lock after an unlock, for each transaction that is not two-phase
    for step in steps:
        if step.kind in RELEASES:
            unlocks.setdefault(step.transaction, step)
        elif step.kind in LOCKS and step.transaction in unlocks:
            late.setdefault(step.transaction, f"{step} follows {unlocks[step.transaction]}")
    if late:
        return ", ".join(late.values())
    ends = {step.transaction: step.at for step in steps if step.kind in ("c", "a")}
    for step, own, _ in _with_locks(steps):
        is_early = step.kind in RELEASES and step.at < ends.get(step.transaction, len(steps))
        if is_early and any(lock.kind in kept and lock.kind in RELEASES[step.kind] for lock in own):
            return f"{step} comes before {step.transaction} commits or aborts"
    return None
