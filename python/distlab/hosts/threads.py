"""The threads of a host, and how its code waits. The threads are real, but only one of them runs at a time."""

from __future__ import annotations

import _thread
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING

from .clock import NEVER, after
from .current import Killed, current_life, refuse, running

if TYPE_CHECKING:
    from .life import Life

__all__ = ["HostThread", "Waiters", "sleep", "wait_until", "wake_all"]

MAX_KILLS = 20
"""How often a thread of an ended life may catch ``Killed`` and wait again before it is left parked."""

_real_lock = _thread.allocate_lock
_start_real_thread = _thread.start_new_thread


class HostThread:
    """A real thread that runs only between :meth:`resume` and its next wait."""

    def __init__(self, life: Life, body: Callable[[], object]) -> None:
        self.life, self.finished = life, False
        self.joiners: Waiters = {}
        self._body: Callable[[], object] | None = body
        self._is_queued, self._kills = False, 0
        self._resumed, self._parked = _real_lock(), _real_lock()
        self._resumed.acquire()
        self._parked.acquire()
        self.ident = _start_real_thread(self._run, ())
        life.threads.append(self)
        self.wake()

    def _run(self) -> None:
        self._resumed.acquire()
        life, body, self._body = self.life, self._body, None
        running.life, running.thread = life, self
        try:
            if body is not None and not life.ended:
                body()
        except (Killed, SystemExit):
            pass
        except BaseException as error:
            life.report(error)
        finally:
            del body
            self.finished = True
            wake_all(self.joiners)
            life.threads.remove(self)
            self._parked.release()

    def wake(self) -> None:
        """Make the thread runnable."""
        if not self._is_queued and not self.finished:
            self._is_queued = True
            self.life.runnable.append(self)

    def resume(self) -> None:
        """Run the thread until it waits or ends. Only the scheduler calls this."""
        self._is_queued = False
        if not self.finished:
            self._resumed.release()
            self._parked.acquire()

    def park(self) -> None:
        """Return control to the scheduler until the thread is woken. Only the thread itself calls this."""
        if self.life.ended:
            self._kills += 1
            if self._kills < MAX_KILLS:
                raise Killed
        self._parked.release()
        self._resumed.acquire()
        if self.life.ended:
            raise Killed

    def pause(self) -> None:
        """Let the host's loop and its other threads run, and then continue."""
        self.wake()
        self.park()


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
    life, thread = current_life(), running.thread
    end_ns = NEVER if timeout is None else after(life.now_ns, timeout)
    if thread is not None:
        return _wait_in_thread(thread, condition, list(queues), end_ns)
    if not _run_threads_until(life, condition, life.now_ns):
        advice = "It would stop the whole host. Await it, or move it to a thread with asyncio.to_thread"
        refuse(f"{what} that blocks the event loop", advice)
    return True


def sleep(seconds: float) -> None:
    """Stop the calling thread, or the host's own loop, for a time. The host's other threads go on."""
    life, thread = current_life(), running.thread
    if thread is None:
        end_ns = after(life.now_ns, seconds)
        _run_threads_until(life, bool, end_ns)
        life.run_ahead(max(end_ns, life.now_ns))
    elif seconds > 0:
        _wait_in_thread(thread, bool, [], after(life.now_ns, seconds))
    else:
        thread.pause()


def _wait_in_thread(thread: HostThread, condition: Callable[[], object], queues: list[Waiters], end_ns: int) -> bool:
    life = thread.life
    alarm = life.at(end_ns, thread.wake) if end_ns < NEVER else None
    try:
        while life.now_ns < end_ns:
            for queue in queues:
                queue[thread] = None
            thread.park()
            if condition():
                return True
        return False
    finally:
        if alarm is not None:
            alarm.action = None
        for queue in queues:
            queue.pop(thread, None)


def _run_threads_until(life: Life, condition: Callable[[], object], end_ns: int) -> bool:
    """Run the threads while the host's own loop is blocked, until the condition holds or the time is ``end_ns``."""
    if life.ended:
        raise Killed
    while not condition():
        life.wake_waiters()
        if not life.run_threads():
            if (alarm_ns := life.next_alarm_ns()) > end_ns:
                return False
            life.run_ahead(max(alarm_ns, life.now_ns))
        elif life.now_ns > end_ns:
            return bool(condition())
    return True
