"""Locks and condition variables on a host.

Programs use the real lock objects, whenever those were created, but each incarnation has its own state for each of
them, as a process would. So a lock in a shared module never makes one host wait for another, and a crash leaves no lock
held.

Threads outside of hosts may use the same lock. To exclude them, the running code also holds the real lock, until it
releases the lock or waits.
"""

from __future__ import annotations

import _thread
import operator
from collections.abc import Callable
from contextlib import suppress
from types import MethodType
from typing import Any

from ....errors import DistlabError, NotSimulated
from ..scheduler.current import refuse, running
from ..scheduler.incarnation import Alarm, Incarnation
from ..scheduler.threads import HostThread, Waiters, wait_until, wake_all

__all__ = ["METHODS", "poll_failed", "wait_for_change", "wait_for_notification"]

OUTSIDE_SECONDS = 3.0
"""Real time for which a host waits for a lock that a thread outside of hosts holds."""

FAIR_AFTER_NS = 1_000_000
"""With thread switches, a lock is handed only to a thread that has waited this long, as in Python 3.13.

Otherwise one preemption would make all threads take turns at every use of a busy lock.
"""

_Lock, _RLock = _thread.LockType, _thread.RLock
_REAL = {cls: dict(vars(cls)) for cls in (_Lock, _RLock)}


class _Held:
    """The state of a lock that is held. An owner of None is the host's own loop."""

    __slots__ = ("count", "owner", "waiters")

    def __init__(self, owner: HostThread | None) -> None:
        self.owner, self.count = owner, 1
        self.waiters: dict[HostThread | None, int] = {}  # each with the time since which it waits


def _real(lock: Any) -> dict[str, Any]:
    return _REAL[_Lock if type(lock) is _Lock else _RLock]


def _seconds(blocking: Any, timeout: Any) -> float | None:
    """Return how long to wait, after the real lock has rejected bad arguments."""
    _REAL[_Lock]["acquire"](_thread.allocate_lock(), blocking, timeout)
    if not blocking:
        return 0
    seconds = timeout if isinstance(timeout, float) else operator.index(timeout)
    return None if seconds < 0 else seconds


def _acquire(incarnation: Incarnation, lock: Any, blocking: Any = True, timeout: Any = -1) -> bool:
    table, thread = incarnation.threading, running.thread
    seconds = None if blocking is True and type(timeout) is int and timeout == -1 else _seconds(blocking, timeout)
    if (switches := incarnation.variations.thread_switches) is not None and seconds != 0:
        switches.at_lock_or_file()
    held = table.held.get(lock)
    if held is None:
        if not incarnation.ended and not _borrow(incarnation, lock, seconds):
            return False
        table.held[lock] = _Held(thread)
        return True
    if (held.owner is thread and type(lock) is not _Lock) or (incarnation.readings < 0 and seconds != 0):
        # A status function gets any lock, because it must not let the holder run.
        held.count += 1
        return True
    if seconds == 0:
        return poll_failed(incarnation)
    return _wait_for(incarnation, lock, held, seconds)


def _wait_for(incarnation: Incarnation, lock: Any, held: _Held, seconds: float | None) -> bool:
    """Acquire a lock that is in use. A release hands it to the thread that has waited longest."""
    thread, since_ns = running.thread, incarnation.now_ns
    held.waiters[thread] = since_ns

    def is_acquired() -> bool:
        nonlocal held
        if not held.count and thread in held.waiters:  # it was released to the thread that comes first
            held = incarnation.threading.held.setdefault(lock, own := _Held(thread))
            if held is not own:
                held.waiters[thread] = since_ns
        return thread not in held.waiters

    try:
        if not wait_until(is_acquired, [], seconds, "a wait for a lock"):
            return False
    finally:
        held.waiters.pop(thread, None)
    return incarnation.ended or _borrow(incarnation, lock, None)


def poll_failed(incarnation: Incarnation) -> bool:
    """Count a failed attempt like a reading of the clock, so that code that spins on it lets the others run."""
    incarnation.read_clock()
    return False


def _borrow(incarnation: Incarnation, lock: Any, seconds: float | None) -> bool:
    """Take the real lock. Returns False if the outside holds it and the caller does not want to wait."""
    acquire, borrowed = _real(lock)["acquire"], incarnation.threading.borrowed
    if lock in borrowed:
        return True
    give_back = borrowed[lock] = MethodType(_give_back, lock)  # first, in case Ctrl+C comes right after the call
    if acquire(lock, False):
        return True
    del borrowed[lock]
    if seconds != 0 and acquire(lock, True, OUTSIDE_SECONDS):
        borrowed[lock] = give_back
        return True
    if seconds != 0:
        refuse("a wait for a lock that code outside of hosts holds", "Release it before the cluster runs")
    return False


def _give_back(lock: Any) -> None:
    try:
        _real(lock)["release"](lock)
    except RuntimeError:  # a method that was bound outside of hosts has released it
        return


def _release(incarnation: Incarnation, lock: Any) -> None:
    table = incarnation.threading
    held = table.held.get(lock)
    if held is None:
        if not incarnation.ended:
            _real(lock)["release"](lock)  # the outside has acquired it, or this raises the usual error
        return
    if (
        type(lock) is not _Lock
        and held.owner is not running.thread
        and not incarnation.ended
        and incarnation.readings >= 0
    ):
        raise RuntimeError("cannot release un-acquired lock")
    held.count -= 1
    if held.count > 0:
        return
    if lock in table.borrowed:
        _give_back(lock)
        del table.borrowed[lock]
    switches = incarnation.variations.thread_switches
    if not held.waiters:
        del table.held[lock]
    elif switches is None or incarnation.now_ns - next(iter(held.waiters.values())) >= FAIR_AFTER_NS:
        held.owner, held.count = next(iter(held.waiters)), 1
        del held.waiters[held.owner]
        if held.owner is not None:
            held.owner.wake()
    else:
        del table.held[lock]
        wake_all(dict.fromkeys(filter(None, held.waiters)))
    if switches is not None:
        switches.at_lock_or_file()


def _exit(incarnation: Incarnation, lock: Any, *exception: object) -> None:
    _release(incarnation, lock)


def _locked(incarnation: Incarnation, lock: Any) -> bool:
    return lock in incarnation.threading.held or bool(_real(lock)["locked"](lock))


def _recursion_count(incarnation: Incarnation, lock: Any) -> int:
    held = incarnation.threading.held.get(lock)
    return held.count if held is not None and held.owner is running.thread else 0


def _is_owned(incarnation: Incarnation, lock: Any) -> bool:
    return _recursion_count(incarnation, lock) > 0


def _release_save(incarnation: Incarnation, lock: Any) -> tuple[int, int]:
    if not (count := _recursion_count(incarnation, lock)):
        raise RuntimeError("cannot release un-acquired lock")
    incarnation.threading.held[lock].count = 1
    _release(incarnation, lock)
    return count, _thread.get_ident()


def _acquire_restore(incarnation: Incarnation, lock: Any, state: tuple[int, int]) -> None:
    _acquire(incarnation, lock)
    incarnation.threading.held[lock].count = state[0]


METHODS: dict[str, Callable[..., Any]] = {
    **dict.fromkeys(("acquire", "acquire_lock", "__enter__"), _acquire),
    **dict.fromkeys(("release", "release_lock"), _release),
    **dict.fromkeys(("locked", "locked_lock"), _locked),
    "__exit__": _exit,
    "_recursion_count": _recursion_count,
    "_is_owned": _is_owned,
    "_release_save": _release_save,
    "_acquire_restore": _acquire_restore,
}
"""The methods of ``Lock`` and ``RLock`` on a host. Each takes the incarnation, the lock and the call's arguments."""


class _Notification:
    """Stands in a condition variable's list of waiters, in place of a lock."""

    __slots__ = ("incarnation", "is_sent", "is_shared", "waiters")

    def __init__(self, incarnation: Incarnation, is_shared: bool) -> None:
        self.incarnation, self.is_shared, self.is_sent = incarnation, is_shared, False
        self.waiters: Waiters = {}

    def release(self) -> None:
        """Notify the waiter."""
        incarnation = self.incarnation
        if incarnation.ended:
            raise RuntimeError("the waiter has crashed")  # makes Condition.notify go on to the next one
        if running.collecting:
            return
        self.is_sent = True
        if running.incarnation is incarnation:
            wake_all(self.waiters)
        elif not self.is_shared:
            name = incarnation.host.name
            what = f"waking a thread of host {name!r} from elsewhere, through an event or queue that it created,"
            advice = f"Use hosts.execute({name!r}, ...), or create the object outside of hosts"
            if running.incarnation is not None:
                refuse(what, advice)
            # Condition.notify would swallow NotSimulated, which is a RuntimeError.
            raise DistlabError(str(NotSimulated(what, advice=advice)))


def wait_for_notification(incarnation: Incarnation, condition: Any, is_shared: bool, timeout: float | None) -> bool:
    """Do what ``Condition.wait`` does."""
    if not condition._is_owned():
        raise RuntimeError("cannot wait on un-acquired lock")
    seconds = None if timeout is None else _seconds(True, timeout) if timeout > 0 else 0
    waiter = _Notification(incarnation, is_shared)
    condition._waiters.append(waiter)
    state = condition._release_save()
    try:
        if seconds == 0:
            return poll_failed(incarnation) or waiter.is_sent
        return wait_for_change(incarnation, lambda: waiter.is_sent, waiter.waiters, seconds, is_shared)
    finally:
        with suppress(ValueError):
            condition._waiters.remove(waiter)
        condition._acquire_restore(state)


def wait_for_change(
    incarnation: Incarnation, condition: Callable[[], bool], waiters: Waiters, seconds: float | None, is_shared: bool
) -> bool:
    """Wait like :func:`wait_until`, and also poll the condition if other hosts or the outside may make it true.

    The simulator cannot know when they do. The interval is a sixteenth of the time waited so far, from 1 ms to 1 s.
    """
    what, thread, since_ns = "a wait for an event, queue or future", running.thread, incarnation.now_ns
    if thread is None or not is_shared:
        return wait_until(condition, [waiters], seconds, what)

    alarm: Alarm

    def poll() -> None:
        nonlocal alarm
        if condition():
            thread.wake()
        alarm = incarnation.at(incarnation.now_ns + min(max((incarnation.now_ns - since_ns) // 16, 10**6), 10**9), poll)

    alarm = incarnation.at(since_ns + 10**6, poll)
    try:
        return wait_until(condition, [waiters], seconds, what)
    finally:
        alarm.action = None
