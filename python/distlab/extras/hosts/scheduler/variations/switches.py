"""The variation ``thread_switches``: a thread is preempted where CPython could release its global lock.

Code takes no simulated time, so most switches also stop the thread for a moment. Otherwise the handlers of two requests
would overlap only if these arrived in the same nanosecond.

Each kind of system call and each function has a random stream and a probability of its own. A run thus concentrates on
a few places, and a change in one function does not move the switches in others.
"""

from __future__ import annotations

from asyncio.events import _get_running_loop
from typing import TYPE_CHECKING

from ..current import running
from . import code_points
from .callers import calling_frame, is_atomic, is_users_code
from .delays import MILLISECOND, Choices, Delays, is_program_running

if TYPE_CHECKING:
    from ..incarnation import Incarnation
    from ..threads import HostThread

__all__ = ["ThreadSwitches"]

MAX_POINTS = 2_000
"""Number of points in the user's code after which a thread that has not waited is no longer preempted there."""

FREQUENT_SWITCHES = 4
"""Number of switches without a wait after which their probability has halved. It falls with the square."""

STALLED_SHARE = 4
"""The stalls of an incarnation's threads add up to at most one part in this many of the time, plus ``BURST_NS``."""

BURST_NS = 40 * MILLISECOND

WARM_UP = 4
"""Number of first uses of locks and files by a library's function that never switch: they may happen once a process."""


class _Place(Choices):
    """The random stream of one function or kind of system call."""

    def __init__(self, seed: str) -> None:
        super().__init__(seed)
        self.probability, self.visits = self.one_of(0.01, 0.05, 0.2, 0.5), 0


class ThreadSwitches:
    """Preempts the threads of an incarnation."""

    def __init__(self, incarnation: Incarnation, delays: Delays, seed: str) -> None:
        self._incarnation, self._delays, self._seed = incarnation, delays, seed
        self._longest_ns = Choices(seed).one_of(1, 5, 20) * MILLISECOND
        self._places: dict[str, _Place] = {}
        self._repaid_ns = 0  # the time from which the stalls so far are within their share

    def watch(self) -> None:
        """Make the user's code in the running thread call :meth:`in_code`."""
        code_points.watch_thread(self._incarnation.host.site)

    def after_wait(self, thread: HostThread) -> None:
        """Begin to watch a thread that has started or was woken, and let others overtake it at random."""
        if is_program_running(self._incarnation):
            if not thread.points_left:
                self.watch()
            thread.switches, thread.points_left = 0, MAX_POINTS
            self.at_system_call("wait")

    def at_system_call(self, kind: str) -> None:
        """Switch at random."""
        if self._may_switch():
            self._visit(f"<{kind}>")

    def at_lock_or_file(self) -> None:
        """Switch at random, unless the call may be one that fills a cache of the process."""
        if self._may_switch() and (frame := calling_frame(2)) is not None:
            if is_users_code(frame):
                self._visit(frame.f_code.co_name)
            else:
                self._visit(f"{frame.f_globals.get('__name__')} {frame.f_code.co_qualname}", WARM_UP)

    def in_code(self, thread: HostThread, function: str) -> None:
        """Switch at random in a function of the user. A replay may define it elsewhere, so only its name counts."""
        if is_program_running(self._incarnation) and not is_atomic():
            thread.points_left -= 1
            if self._is_safe(thread):
                self._visit(function)

    def _may_switch(self) -> bool:
        incarnation, thread = self._incarnation, running.thread
        if thread is None and not incarnation.runnable:
            return False
        return is_program_running(incarnation) and self._is_safe(thread) and not is_atomic()

    def _is_safe(self, thread: HostThread | None) -> bool:
        """Return False if a switch could block the process, or show a status function what no thread could see."""
        incarnation = self._incarnation
        if incarnation.threading.has_native_locks:
            return False
        if incarnation.status is None or thread is None:
            return True
        is_locked = any(held.owner is thread for held in incarnation.threading.held.values())
        return len(incarnation.threads) > 1 and not is_locked and _get_running_loop() is None

    def _visit(self, name: str, warm_up: int = 0) -> None:
        if (place := self._places.get(name)) is None:
            place = self._places[name] = _Place(f"{self._seed} {name}")
        place.visits += 1
        thread = running.thread
        damping = 1 if thread is None else 1 + (thread.switches / FREQUENT_SWITCHES) ** 2
        if place.visits > warm_up and place.fraction() * damping < place.probability:
            self._switch(thread, place.delay_ns(place.one_of(0, self._longest_ns, self._longest_ns)))

    def _switch(self, thread: HostThread | None, delay_ns: int) -> None:
        incarnation, readings = self._incarnation, self._incarnation.readings
        repaid_ns = max(self._repaid_ns, incarnation.now_ns) + STALLED_SHARE * delay_ns
        if thread is None:
            incarnation.run_threads()
        else:
            thread.switches += 1
            if delay_ns and repaid_ns <= incarnation.now_ns + STALLED_SHARE * BURST_NS:
                self._repaid_ns = repaid_ns
                self._delays.stall(thread, delay_ns)
            else:
                thread.pause()
        incarnation.readings = readings  # code that spins on the clock must still see it advance
