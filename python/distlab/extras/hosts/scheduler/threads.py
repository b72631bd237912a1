"""The threads of a host, and how its code waits. The threads are real, but only one of them runs at a time."""

from __future__ import annotations

import _thread
import ctypes
import itertools
import os
import sys
import threading
from collections.abc import Callable, Iterable
from contextlib import suppress
from contextvars import Context
from typing import TYPE_CHECKING, Any
from weakref import WeakKeyDictionary, ref

from ....errors import HandlerError, NotSimulated
from ..clock import NEVER, after
from .current import Killed, current_incarnation, outside_hosts, refuse, running
from .forced_exit import force_exit

if TYPE_CHECKING:
    from threading import Thread

    from .incarnation import Incarnation

__all__ = [
    "HostThread",
    "ThreadTable",
    "Waiters",
    "let_others_run",
    "raise_in_thread",
    "sleep",
    "wait_until",
    "wake_all",
]

MAX_THREADS = 1_000
"""Number of threads that one host may have at a time."""

MAX_KILLS = 20
"""Number of times that code of an ended incarnation may catch ``Killed`` and wait again before its exit is forced."""

GRACE_SECONDS = 1.0
"""Real time that a thread of an ended incarnation gets to unwind, before it is interrupted and then left behind."""

POLL_SECONDS = 0.1
"""Real time after which the scheduler, while a thread runs, looks whether it should stop waiting for it."""

BUSY_ROUNDS, BUSY_ROUNDS_NS = 100, 1_000_000
"""While the host's own loop sleeps, threads that never rest take as much time as a loop that never rests."""

MAX_ROUNDS = 10_000
"""Number of rounds that threads may run at one instant, while the host's own loop is blocked until they are done."""

_local_attribute = vars(_thread._local)["__getattribute__"]
_forks = [0]  # the number of forks that led to this process; threads from before a fork are gone


class ThreadTable:
    """The state that a process keeps about its threads and locks, for one incarnation."""

    def __init__(self, incarnation: Incarnation) -> None:
        # Identifiers differ between hosts and incarnations, because shared modules use them as keys.
        self.idents = itertools.count(incarnation.host.serial << 40 | (incarnation.number & 0xFFFF) << 24 | 1)
        self.loop_ident = next(self.idents)  # of the host's own loop, which has no thread to itself
        self.identity = object()  # marks the objects that this incarnation has created, without keeping it alive
        self.loop_thread: Thread | None = None
        self.thread_numbers, self.executor_numbers = itertools.count(1), itertools.count()  # for default names
        self.stack_size = 0  # as the program has set it, without any effect
        self.excepthook: Any = None  # the program's threading.excepthook
        self.active: HostThread | None = None  # the thread that is running, unless the host's own loop is
        self.held: dict[Any, Any] = {}  # the state of each lock that is held
        self.getters: WeakKeyDictionary[Any, Waiters] = WeakKeyDictionary()  # the waiters of each SimpleQueue
        self.copies: dict[int, Any] = {}  # this incarnation's versions of shared objects, by the shared object's id
        self.borrowed: dict[Any, Callable[[], object]] = {}  # undo the running code's effects on shared objects
        self.has_native_locks = False  # whether C code may hold locks between its calls, so that no thread is preempted

    def give_back(self) -> None:
        """Leave shared objects as the outside expects them. The running code calls this before any other runs."""
        borrowed = self.borrowed
        while borrowed:
            key = next(iter(borrowed))
            borrowed[key]()  # before the entry goes, in case Ctrl+C comes in between
            del borrowed[key]


class HostThread:
    """A real thread that runs only between :meth:`resume` and its next wait.

    A thread that the simulator starts for a program or a job is a main thread, to itself and the threads it starts.
    """

    def __init__(self, incarnation: Incarnation, body: Callable[[], object]) -> None:
        if len(incarnation.threads) >= MAX_THREADS:
            refuse(f"running more than {MAX_THREADS:,} threads on a host", "Use a pool, or let threads end")
        self.incarnation, self.finished, self.ident = incarnation, False, next(incarnation.threading.idents)
        self.joiners: Waiters = {}
        self.wait: tuple[str, int | None] = "", None  # what it waits for, and since which time of the cluster
        self.main: HostThread | None = self  # None stands for the host's own loop
        self.public: Thread | None = None  # the object that the program knows this thread by
        self.locals: dict[int, ref[Any]] = {}  # the threading.local objects that it has used, by id
        self.real_ident: int | None = None  # the real thread starts when it first runs
        self.real_native_id: int | None = None
        self.switches = self.points_left = 0  # preemptions since its last wait, and chances of more in the user's code
        self.stalled_ns = 0  # the total time for which variations have stopped it
        self.returned_to = 0  # the id of the frame to which a function of the user has just returned
        self._body: Callable[[], object] | None = body
        self._is_queued, self._is_lost, self._kills, self._forks = False, False, 0, _forks[0]
        self._is_frozen = False
        # Python raises an interrupt only at a call or loop, so this flag always agrees with the signal sent next to it.
        self._is_running = False
        self._resumed, self._parked = _Signal(), _Signal()
        incarnation.threads.append(self)
        self.wake()

    def _run(self) -> None:
        incarnation, body, self._body = self.incarnation, self._body, None
        try:
            self.real_ident, self.real_native_id = _thread.get_ident(), _thread.get_native_id()
            running.incarnation, running.thread = incarnation, self
            if body is not None:
                if (switches := incarnation.variations.thread_switches) is not None:
                    switches.after_wait(self)
                Context().run(body)
        except (Killed, SystemExit):
            pass
        except BaseException as error:
            incarnation.report(error)
        finally:
            try:
                # Whatever is freed only with the real thread would be finalized while other code runs.
                del body
                self._free_locals()
                self.public = self.public if self.main is self else None
                incarnation.threading.give_back()
            finally:
                try:
                    self._finish()
                finally:
                    self.finished = True

    def _free_locals(self) -> None:
        while self.locals:
            if (local := self.locals.popitem()[1]()) is not None:
                _local_attribute(local, "__dict__").clear()

    def _finish(self) -> None:
        if not self.finished:
            self.finished, self._body = True, None
            wake_all(self.joiners)
            self.incarnation.threads.remove(self)

    def wake(self) -> None:
        """Make the thread runnable."""
        if not self._is_queued and not self.finished:
            self._is_queued = True
            self.incarnation.runnable.append(self)

    def freeze(self) -> None:
        """Keep the thread from ever running again, as when its process exits. Closing the cluster still unwinds it."""
        self._is_frozen = True  # it may be in the queue, of which the scheduler has counted the entries

    def resume(self) -> None:
        """Run the thread until it waits or ends. Only the scheduler calls this."""
        if self._is_frozen and not self.incarnation.ended:
            return
        self._is_queued = False
        if self.finished or self._is_lost:
            return
        table = self.incarnation.threading
        if table.borrowed:
            table.give_back()
        try:
            table.active = self
            if self._hand_over() and not self._parked.receive(True, POLL_SECONDS):
                self._await_parking()
        except BaseException as error:  # Ctrl+C, or the watchdog
            self.incarnation.halt(error)
            try:
                self._await_parking()
            except BaseException:  # Ctrl+C once more
                self._abandon()
                raise
            raise
        finally:
            table.active = None

    def _hand_over(self) -> bool:
        """Let the real thread run. Returns False if there is none."""
        incarnation = self.incarnation
        if self._body is None and self._forks == _forks[0] and not sys.is_finalizing():
            self._is_running = True
            self._resumed.send()
            return True
        if self._body is None:
            advice = "Threads do not survive os.fork. Create the cluster in the child process"
            incarnation.fail(NotSimulated("continuing a thread of the parent process", incarnation.host.name, advice))
        elif not incarnation.ended:
            outer, running.incarnation, self._forks = running.incarnation, None, _forks[0]
            try:
                self._is_running = True
                _thread.start_new_thread(_run_and_let_go, ([self],))
                return True
            except RuntimeError as error:
                self._is_running = False
                advice = f"The system says: {error}. Close clusters that are no longer needed, to free their threads"
                incarnation.fail(NotSimulated("one more thread", incarnation.host.name, advice))
            finally:
                running.incarnation = outer
        self._finish()
        return False

    def _await_parking(self) -> None:
        """Wait until the thread parks. If its incarnation has ended and it does not, interrupt and then abandon it."""
        seconds = 0.0  # since the incarnation has ended
        while self._is_running and not self._parked.receive(True, POLL_SECONDS) and self._is_running:
            seconds += POLL_SECONDS * self.incarnation.ended
            if seconds > GRACE_SECONDS * (2 if self.incarnation.halted is None else 1):
                self._abandon()
                return
            if seconds > GRACE_SECONDS or self.incarnation.halted is not None:
                raise_in_thread(self.real_ident, Killed)
        self._parked.receive(False)
        if seconds > 0:
            _reset_interrupt_flag()

    def _abandon(self) -> None:
        """Give up on a thread that is blocked in C code or catches ``Killed``. It runs no more Python code."""
        self._is_lost = True
        if self._is_running:
            raise_in_thread(self.real_ident, _Freeze)
            self._parked.receive(True, POLL_SECONDS)  # gives it time to get there
        _reset_interrupt_flag()
        for lock in self.incarnation.threading.borrowed:
            if isinstance(lock, _thread.RLock):
                lock._at_fork_reinit()  # type: ignore[attr-defined]  # no other thread may release it

    def park(self) -> None:
        """Return control to the scheduler until the thread is woken. Only the thread itself calls this."""
        incarnation = self.incarnation
        if running.collecting:
            raise Killed  # a finalizer runs at any time, so it must not let other code run
        if incarnation.ended:
            self._kills += 1
            if self._kills == MAX_KILLS:
                force_exit()
            if self._kills <= MAX_KILLS:
                raise Killed
        if incarnation.threading.borrowed:
            incarnation.threading.give_back()
        try:
            self._is_running = False
            self._parked.send()
        finally:
            self._resumed.receive()
        if incarnation.ended:
            raise Killed
        if self.points_left and (switches := incarnation.variations.thread_switches) is not None:
            switches.watch()

    def pause(self) -> None:
        """Let the host's loop and its other threads run, and then continue."""
        if not running.collecting:
            self.wake()
            self.park()


def _run_and_let_go(box: list[HostThread]) -> None:
    """Run a thread. It signals its end only when it refers to nothing, which would keep a dropped cluster alive."""
    thread = box.pop()
    send = thread._parked.send
    try:
        if (trace := threading.gettrace()) is not None:
            sys.settrace(trace)
        if (profile := threading.getprofile()) is not None:
            sys.setprofile(profile)
        thread._run()
    finally:
        running.incarnation = running.thread = None
        thread._is_running = False
        del thread
        send()


class _Signal:
    """A real lock with which one thread lets another continue."""

    __slots__ = ("receive", "send")

    def __init__(self) -> None:
        outer, running.incarnation = running.incarnation, None  # outside of hosts, a lock's methods are the real ones
        try:
            lock = _thread.allocate_lock()
            self.receive, self.send = lock.acquire, lock.release
        finally:
            running.incarnation = outer
        self.receive()


class _Freeze(BaseException):
    """Blocks the thread that it is raised in forever, before any ``except`` or ``finally`` clause runs."""

    def __init__(self) -> None:
        _Signal().receive()


def raise_in_thread(real_ident: int | None, error: type[BaseException]) -> None:
    """Raise an exception in a real thread, as soon as that executes Python code."""
    if real_ident is not None:
        ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(real_ident), ctypes.py_object(error))


def _reset_interrupt_flag() -> None:
    """Clear the interpreter's flag for :func:`raise_in_thread`, by receiving an exception in this thread.

    Up to Python 3.12 all threads share the flag. If a blocked thread leaves it set, code that is traced never advances.
    """
    with outside_hosts(), suppress(InterruptedError):
        raise_in_thread(_thread.get_ident(), InterruptedError)
        for _ in range(100):
            pass


def _after_fork() -> None:
    _forks[0] += 1


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)

Waiters = dict[HostThread, None]
"""The threads that wait for something, in the order of their arrival."""


def wake_all(waiters: Waiters) -> None:
    """Make all waiting threads runnable."""
    for thread in waiters:
        thread.wake()
    waiters.clear()


def wait_until(condition: Callable[[], object], queues: Iterable[Waiters], timeout: float | None, what: str) -> bool:
    """Block until ``condition()`` is true, and return False if ``timeout`` seconds pass first.

    The condition is tested again whenever one of ``queues`` is woken. ``what`` names the wait in an error.
    """
    if condition():
        return True
    if timeout is not None and timeout <= 0:
        return False
    incarnation, thread = current_incarnation(), running.thread
    end_ns = NEVER if timeout is None else after(incarnation.now_ns, timeout)
    if thread is not None:
        return _wait_in_thread(thread, condition, list(queues), end_ns, what)
    if not _run_threads_until(incarnation, condition, incarnation.now_ns):
        advice = "It would stop the whole host. Await it, or move it to a thread with asyncio.to_thread"
        refuse(f"{what} that blocks the event loop", advice)
    return True


def sleep(seconds: float) -> None:
    """Stop the calling thread, or the host's own loop, for a time. The host's other threads go on."""
    incarnation, thread = current_incarnation(), running.thread
    if running.collecting:
        return
    if thread is None:
        end_ns = after(incarnation.now_ns, seconds)
        if seconds > 0:
            _run_threads_until(incarnation, bool, end_ns)
            incarnation.run_ahead(max(end_ns, incarnation.now_ns))
        else:
            let_others_run(incarnation)
            incarnation.read_clock()
    elif seconds > 0:
        _wait_in_thread(thread, bool, [], after(incarnation.now_ns, seconds), "a sleep")
    else:
        thread.pause()
        if (switches := incarnation.variations.thread_switches) is not None:
            switches.after_wait(thread)


def let_others_run(incarnation: Incarnation) -> None:
    """Let the host's other threads run once, for code that spins. The count of its clock readings goes on."""
    readings = incarnation.readings
    if running.thread is not None:
        running.thread.pause()
    elif incarnation.ended and not running.collecting:
        raise Killed
    elif not running.collecting and readings >= 0:
        incarnation.wake_waiters()
        incarnation.run_threads()
    incarnation.readings = readings


def _wait_in_thread(
    thread: HostThread, condition: Callable[[], object], queues: list[Waiters], end_ns: int, what: str
) -> bool:
    incarnation = thread.incarnation
    thread.wait = what, incarnation.kernel.true_time(incarnation.now_ns)
    alarm = incarnation.at(end_ns, thread.wake) if end_ns < NEVER else None
    try:
        while incarnation.now_ns < end_ns:
            for queue in queues:
                queue[thread] = None
            thread.park()
            if (switches := incarnation.variations.thread_switches) is not None:
                switches.after_wait(thread)
            if condition():
                return True
        return False
    finally:
        thread.wait = "", None
        if alarm is not None:
            alarm.action = None
        for queue in queues:
            queue.pop(thread, None)


def _run_threads_until(incarnation: Incarnation, condition: Callable[[], object], end_ns: int) -> bool:
    """Run the threads while the host's own loop is blocked, until the condition holds or the time is ``end_ns``."""
    if incarnation.readings < 0:
        raise HandlerError(f"the status function of host {incarnation.host.name!r} must not wait or sleep")
    is_sleep = condition is bool  # any other wait goes on while threads can run, even if they spin on the clock
    delays = None if is_sleep else incarnation.variations.delays
    rounds = 0  # without rest
    while not condition():
        if incarnation.ended or running.collecting:
            raise Killed
        incarnation.wake_waiters()
        if incarnation.run_threads() or (delays is not None and delays.end_all()):
            rounds += 1
        elif (alarm_ns := incarnation.next_alarm_ns()) > end_ns or alarm_ns == NEVER:
            return False
        else:
            rounds = 0
            incarnation.run_ahead(max(alarm_ns, incarnation.now_ns))
        if rounds >= BUSY_ROUNDS and incarnation.now_ns < end_ns:
            rounds = 0
            incarnation.run_ahead(min(incarnation.now_ns + BUSY_ROUNDS_NS, end_ns))
        elif (incarnation.now_ns > end_ns or rounds >= BUSY_ROUNDS) if is_sleep else rounds >= MAX_ROUNDS:
            return bool(condition())
    return True
