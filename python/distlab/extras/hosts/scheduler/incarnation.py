"""One incarnation of a host: its clock, and the scheduler of its event loop and threads.

The simulator calls :meth:`Incarnation.turn` when the program has work to do, and the turn ends when all of it waits.
Code takes no simulated time, with three exceptions: the host's own loop sleeps, it never rests, or code spins on the
clock. The incarnation's clock then runs ahead of the simulator's. Its packets and other effects are held back until
their time, and no turn starts before the simulator has caught up.
"""

from __future__ import annotations

import contextvars
import itertools
import random
from asyncio.events import _get_running_loop, _set_running_loop
from collections import deque
from collections.abc import Callable, Mapping
from heapq import heappop, heappush
from typing import TYPE_CHECKING, Any, cast

from ...._core import Context, Kernel
from ....errors._warn import Notice, is_new, issue, users_place
from ....errors.vacuous import quietly
from ..clock import EPOCH_NS, NEVER
from ..interpreter import WINDOWS
from .current import refuse, running
from .generator_hooks import with_generator_hooks
from .loop import BUSY_NS, BUSY_TURNS, Loop, OwnLoop
from .modules import PrivateModules
from .process import Process
from .tasks import is_failed_assertion, swap_current_task
from .threads import HostThread, ThreadTable, let_others_run
from .variations import ActiveVariations
from .winsock import WinsockKernel
from .working_directory import WorkingDirectory

if TYPE_CHECKING:
    from ..host import Host
    from .descriptors import OpenSocket

__all__ = ["Alarm", "Incarnation"]

FREE_READINGS = 1_000
"""Number of readings of a clock without a wait that take no time."""

READING_NS = 10_000
"""The time that each further reading takes."""


class Alarm:
    """A function that the scheduler calls at a time, unless it is cancelled by setting ``action`` to None."""

    __slots__ = ("action",)

    def __init__(self, action: Callable[[], object] | None) -> None:
        self.action = action


class Incarnation:
    """A host from one start to its crash. Times are nanoseconds on its monotonic clock, since the start."""

    # With 30 or more attributes, CPython would look each one up in a dict, which slows down every turn.
    def __init__(self, host: Host, cx: Context, kernel: Kernel, number: int) -> None:
        self.host, self.kernel, self.number = host, kernel, number
        self.now_ns = 0
        self.wall_offset_ns = EPOCH_NS  # the Unix time minus now_ns
        self.readings = 0  # readings of a clock since the last wait
        self.random, self.entropy = (random.Random(_draw_seed(cx)) for _ in range(2))
        self.serials = itertools.count(1)  # numbers for objects that would otherwise be ordered by address
        self.modules = PrivateModules(host.site.private)
        self.context = contextvars.Context()
        self.ended = False  # whether the host has crashed, or the cluster was closed
        self.halted: BaseException | None = None  # why the incarnation has ended in the middle of a turn, if it has
        self.status: Callable[[], Mapping[str, Any]] | None = None
        self.signals: dict[tuple[str, int], Any] = {}  # the handlers, timers and mask that the program has set
        self.client: Any = None  # the object that serves this incarnation's requests
        self.sockets: dict[int, OpenSocket] = {}  # by the kernel's handle
        if WINDOWS:
            self.kernel = cast(Kernel, WinsockKernel(kernel, self.sockets))
        self.descriptors: dict[int, OpenSocket] = {}
        self.threads: list[HostThread] = []
        self.threading = ThreadTable(self)
        self.runnable: deque[HostThread] = deque()
        self.loops: list[Loop] = []
        self.process = Process(host.disk.path if host.disk.initial_files.contents else None)
        self._scheduler_context = contextvars.Context()  # keeps the variables of the outside from the program
        self._alarms: list[tuple[int, int, Alarm]] = []
        self._effects: deque[tuple[int, Callable[[Context], object]]] = deque()
        self._failure: BaseException | None = None
        self.variations = ActiveVariations()
        self.loop = OwnLoop(self)

    @property
    def working_directory(self) -> WorkingDirectory:
        """The working directory of the program."""
        return self.process.working_directory

    # -- services for the program ---------------------------------------------------------------------

    def read_clock(self) -> int:
        """Return the time for the program. Code that spins on the clock sees it advance."""
        if running.collecting:  # finalizers run at any time, and must not change the run
            return self.now_ns
        self.readings += 1
        if self.readings > FREE_READINGS:
            self.run_ahead(self.now_ns + READING_NS)
            if self.readings % BUSY_TURNS == 0:
                let_others_run(self)  # it may be waiting for another thread, or for a packet
        if self.process.tick_ns and self.readings > 0:
            self.process.last_reading_ns = reading_ns = max(
                self.now_ns, self.process.last_reading_ns + self.process.tick_ns
            )
            return reading_ns
        return self.now_ns

    def run_ahead(self, time_ns: int) -> None:
        """Move the incarnation's clock ahead of the simulator's."""
        self.now_ns = min(time_ns, NEVER)
        self.kernel.set_program_time(self.now_ns)

    def at(self, time_ns: int, action: Callable[[], object]) -> Alarm:
        """Call ``action`` from the scheduler at a time."""
        alarm = Alarm(action)
        heappush(self._alarms, (time_ns, next(self.serials), alarm))
        return alarm

    def emit(self, effect: Callable[[Context], object]) -> None:
        """Apply ``effect`` to the simulator's context, once that has reached the incarnation's current time."""
        if not self.ended:
            self._effects.append((self.now_ns, effect))

    def fail(self, error: BaseException) -> None:
        """Make the call that runs the cluster raise ``error``, unless an earlier one is pending."""
        if self._failure is None and not self.ended:
            self._failure = error

    def warn_user(self, notice: Notice) -> None:
        """Warn the user, once for each cluster and kind. That waits for the end of the turn, outside the program."""
        if is_new(self.host.site, notice.kind):
            placed = notice._replace(place=users_place())

            def effect(_: Context) -> None:
                with quietly(False):
                    issue(placed)

            self._effects.appendleft((0, effect))

    def halt(self, error: BaseException) -> None:
        """End the incarnation during a turn. The turn raises ``error``, and the simulator then crashes the host."""
        if not self.ended:
            self.halted = self._failure = error
            self.ended = True

    def report(self, error: BaseException) -> None:
        """Record an exception that no code of the program has handled. A failed assertion fails the run instead."""
        if not self.ended and not running.collecting:
            (self.fail if is_failed_assertion(error) else self.host.report)(error)
            self.host.output.write_exception(self, error)

    def report_unless_retrieved(self, error: BaseException, is_unretrieved: Callable[[], bool]) -> None:
        """Report the exception of a future, unless the program has asked for it when all of the host next waits."""
        self.emit(lambda _: self.report(error) if is_unretrieved() else None)

    # -- inputs from the simulator --------------------------------------------------------------------

    def on_call(self, cx: Context, now_ns: int, reading_ns: int, op: int, request: Any) -> int | None:
        """Start serving a request, and run a turn."""
        self.at(now_ns, lambda: self.host.serve(self, op, request))
        return self.turn(cx, now_ns, reading_ns)

    def on_message(self, cx: Context, now_ns: int, reading_ns: int, message: Any) -> int | None:
        """Handle a message that the host has sent to itself, and run a turn."""
        self.at(now_ns, lambda: self.host.on_message(self, message))
        return self.turn(cx, now_ns, reading_ns)

    def turn(self, cx: Context, now_ns: int, reading_ns: int) -> int | None:
        """Run the program until it waits. Returns the time at which it next has work to do, if there is one."""
        if self.ended:
            return None
        if running.incarnation is not None:
            refuse("running a cluster of hosts inside a host")
        if now_ns >= self.now_ns:
            self.now_ns, self.wall_offset_ns = now_ns, EPOCH_NS + reading_ns - now_ns
            self.host.site.may_have_garbage = True
            outer_loop, outer_task = _get_running_loop(), None
            try:
                if outer_loop is not None:
                    outer_task = swap_current_task(outer_loop, None)
                self.process.enter()
                running.incarnation = self
                _set_running_loop(self.loop)
                if self.host.site.has_generator_hooks:
                    self._scheduler_context.run(self._run_until_idle, now_ns)
                else:
                    with_generator_hooks(self._scheduler_context.run, self._run_until_idle, now_ns)
            finally:
                running.incarnation = None
                self.process.leave()
                if self.threading.borrowed:
                    self.threading.give_back()
                _set_running_loop(outer_loop)
                if outer_task is not None:
                    swap_current_task(outer_loop, outer_task)
        effects = self._effects
        while effects and effects[0][0] <= now_ns:
            effects.popleft()[1](cx)
        if self._failure is not None:
            failure, self._failure = self._failure, None
            raise failure
        if self.now_ns > now_ns:
            return effects[0][0] if effects else self.now_ns
        due_ns = self.loop.next_timer_ns() if self.loop._timers else NEVER
        if self._alarms:
            due_ns = min(due_ns, self.next_alarm_ns())
        return due_ns if due_ns < NEVER else None

    # -- scheduling -----------------------------------------------------------------------------------

    def _run_until_idle(self, now_ns: int) -> None:
        """Run iterations of the loop, and the threads. It tests before each call, as most have nothing to do."""
        loop, rounds = self.loop, BUSY_TURNS
        while rounds:
            rounds -= 1
            self.readings = 0
            if self._alarms:
                self.wake_waiters()
            elif changed := self.kernel.take_changed():
                for handle in changed:
                    if (socket := self.sockets.get(handle)) is not None:
                        socket.notify()
            try:
                has_work = loop._ready or loop._maybe_ready or (loop._timers and loop._timers[0][2] <= self.now_ns)
                is_busy = loop.run_ready() if has_work else False
            except SystemExit as error:  # from a callback or a task, which asyncio lets end the process
                is_busy = True
                if error.code:
                    self.fail(RuntimeError(f"the program exited with status {error.code!r}"))
            if self.runnable:
                is_busy = self.run_threads()
            if not is_busy or self.now_ns > now_ns or self._failure is not None:
                return
        self.run_ahead(now_ns + BUSY_NS)

    def wake_waiters(self) -> None:
        """Pass on the readiness of sockets, and call the alarms that are due."""
        alarms = self._alarms
        while alarms and alarms[0][0] <= self.now_ns:
            if (action := heappop(alarms)[2].action) is not None:
                action()
        for handle in self.kernel.take_changed() or ():
            if (socket := self.sockets.get(handle)) is not None:
                socket.notify()

    def run_threads(self) -> bool:
        """Run each runnable thread until it waits. Returns False if there is none."""
        runnable = self.runnable
        if not runnable:
            return False
        for _ in range(len(runnable)):
            self.readings = 0
            runnable.popleft().resume()
        return True

    def next_alarm_ns(self) -> int:
        """Return the time of the next alarm, or ``NEVER``."""
        alarms = self._alarms
        while alarms and alarms[0][2].action is None:
            heappop(alarms)
        return alarms[0][0] if alarms else NEVER


def _draw_seed(cx: Context) -> int:
    """Return a seed of 64 bits from the node's random stream."""
    return cx.choose(2**32 - 1) << 32 | cx.choose(2**32 - 1)
