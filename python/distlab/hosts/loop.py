"""The asyncio event loop of a host: asyncio's own transports and servers, on simulated sockets and virtual time."""

from __future__ import annotations

import asyncio
import socket
import weakref
from asyncio import Handle, TimerHandle
from asyncio.selector_events import BaseSelectorEventLoop
from collections import deque
from collections.abc import Callable, Coroutine
from contextvars import Context
from heapq import heapify, heappop, heappush
from typing import TYPE_CHECKING, Any

from .clock import NEVER, after, due_at, monotonic_seconds
from .current import running
from .descriptors import READ_EVENTS, WRITE_EVENTS, OpenSocket, Watch, find_socket
from .tasks import Future, Task, TaskList
from .threads import Waiters, sleep, wait_until, wake_all

if TYPE_CHECKING:
    from .life import Life

__all__ = ["BUSY_NS", "BUSY_TURNS", "Loop"]

BUSY_TURNS = 100
"""Number of turns of a loop without rest that take ``BUSY_NS`` together."""

BUSY_NS = 1_000_000

_Callback = Callable[..., object]


class Loop(BaseSelectorEventLoop):
    """An event loop. The scheduler drives the host's own loop; any other one runs in a thread of the host."""

    _ready: deque[Handle]
    _stopping: bool
    _closed: bool

    def __init__(self, life: Life) -> None:
        self.life, self._is_own = life, False
        asyncio.BaseEventLoop.__init__(self)  # the direct base class would open real descriptors
        self._debug = False
        self._transports: weakref.WeakValueDictionary[int, Any] = weakref.WeakValueDictionary()
        self.tasks = TaskList()
        self.generator_hooks = (self._asyncgen_firstiter_hook, self._asyncgen_finalizer_hook)  # type: ignore[attr-defined]
        self._timers: list[tuple[int, int, TimerHandle]] = []
        self._cancelled_timers = 0
        self._maybe_ready: dict[Watch, None] = {}  # a superset of the watches whose sockets are ready
        self._idle: Waiters = {}  # the loop's thread, while it has nothing to do
        self._busy_turns = 0
        self._signal_handlers: dict[int, _Callback] = {}
        self._is_own = not life.loops  # the host's own loop is its first, and always runs
        life.loops.append(self)

    def __del__(self) -> None:
        """Do nothing, because the loop holds no real resource."""

    def close(self) -> None:
        asyncio.BaseEventLoop.close(self)
        self._timers.clear()
        self._maybe_ready.clear()

    # -- running --------------------------------------------------------------------------------------

    def run_ready(self) -> bool:
        """Run one iteration without waiting: I/O callbacks, then timers. Returns False if nothing was ready."""
        ready, timers = self._ready, self._timers
        if self._maybe_ready:
            self._poll()
        while timers and timers[0][0] <= self.life.now_ns:
            ready.append(heappop(timers)[2])
        if not ready:
            return False
        for _ in range(len(ready)):
            handle = ready.popleft()
            if not handle._cancelled:
                handle._run()
        return True

    def _poll(self) -> None:
        for watch in list(self._maybe_ready):
            events = watch.socket.readiness() if watch.reader or watch.writer else 0
            count = len(self._ready)
            if watch.reader is not None and events & READ_EVENTS:
                self._ready.append(watch.reader)
            if watch.writer is not None and events & WRITE_EVENTS:
                self._ready.append(watch.writer)
            if len(self._ready) == count:
                del self._maybe_ready[watch]

    def _run_once(self) -> None:
        """Run one iteration of a loop in a thread, or wait until there is work."""
        life = self.life
        life.readings = 0
        life.wake_waiters()
        if self.run_ready():
            self._busy_turns += 1
            if self._busy_turns % BUSY_TURNS == 0:
                sleep(BUSY_NS / 1e9)
        elif not self._stopping:
            self._busy_turns, due_ns = 0, self.next_timer_ns()
            timeout = None if due_ns >= NEVER else (due_ns - life.now_ns) / 1e9

            def has_work() -> bool:
                return bool(self._ready or self._maybe_ready or self._stopping or self.next_timer_ns() < due_ns)

            wait_until(has_work, [self._idle], timeout, "a nested event loop")

    def is_running(self) -> bool:
        return self._is_own or super().is_running()

    def _write_to_self(self) -> None:
        wake_all(self._idle)

    # -- callbacks and timers -------------------------------------------------------------------------

    def time(self) -> float:
        life = self.life
        return monotonic_seconds(life.read_clock() if running.life is life else life.now_ns)

    def call_soon(self, callback: _Callback, *args: Any, context: Context | None = None) -> Handle:  # type: ignore[override]
        handle = Handle(callback, args, self, context)
        if not running.collecting:
            if self._closed:
                raise RuntimeError("Event loop is closed")
            self._ready.append(handle)
            if self._idle:
                wake_all(self._idle)
        return handle

    call_soon_threadsafe = call_soon  # type: ignore[assignment]

    def call_later(  # type: ignore[override]
        self, delay: float, callback: _Callback, *args: Any, context: Context | None = None
    ) -> TimerHandle:
        now_ns = self.life.now_ns
        handle = TimerHandle(monotonic_seconds(now_ns) + delay, callback, args, self, context)
        return self._add_timer(after(now_ns, delay), handle)

    def call_at(  # type: ignore[override]
        self, when: float, callback: _Callback, *args: Any, context: Context | None = None
    ) -> TimerHandle:
        return self._add_timer(due_at(when), TimerHandle(when, callback, args, self, context))

    def _add_timer(self, due_ns: int, handle: TimerHandle) -> TimerHandle:
        if not running.collecting:
            if self._closed:
                raise RuntimeError("Event loop is closed")
            heappush(self._timers, (due_ns, next(self.life.serials), handle))
            if self._idle:
                wake_all(self._idle)
        return handle

    def _timer_handle_cancelled(self, handle: TimerHandle) -> None:
        self._cancelled_timers += 1

    def next_timer_ns(self) -> int:
        """Return the time of the next timer, or ``NEVER``."""
        timers = self._timers
        if self._cancelled_timers > 100 + len(timers) // 2:
            timers[:] = [it for it in timers if not it[2]._cancelled]
            heapify(timers)
            self._cancelled_timers = 0
        while timers and timers[0][2]._cancelled:
            heappop(timers)
        return timers[0][0] if timers else NEVER

    # -- tasks ----------------------------------------------------------------------------------------

    def create_future(self) -> asyncio.Future[Any]:
        return Future(loop=self)

    def create_task(self, coro: Coroutine[Any, Any, Any], *, name: object = None, **options: Any) -> Any:  # type: ignore[override]
        name = f"Task-{next(self.life.serials)}" if name is None else name
        if (factory := self.get_task_factory()) is None:
            task: Any = Task(coro, loop=self, name=name, **options)  # type: ignore[arg-type]
        else:
            task = factory(self, coro, **{key: it for key, it in options.items() if it is not None})
            task.set_name(name)
        self.tasks.add(task)
        return task

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        if not self.life.ended and not running.collecting and running.life is self.life:
            super().call_exception_handler(context)

    def default_exception_handler(self, context: dict[str, Any]) -> None:
        self.life.report(context.get("exception") or RuntimeError(context.get("message")))

    # -- sockets --------------------------------------------------------------------------------------

    def poll_soon(self, watch: Watch) -> None:
        """Test in the next iteration whether a watched socket is ready."""
        self._maybe_ready[watch] = None
        if self._idle:
            wake_all(self._idle)

    def _add_reader(self, fd: Any, callback: _Callback, *args: Any) -> Handle:
        return self._set_callback(find_socket(self.life, fd), "reader", Handle(callback, args, self, None))

    def _add_writer(self, fd: Any, callback: _Callback, *args: Any) -> Handle:
        return self._set_callback(find_socket(self.life, fd), "writer", Handle(callback, args, self, None))

    def _remove_reader(self, fd: Any) -> bool:
        return self._remove_callback(fd, "reader")

    def _remove_writer(self, fd: Any) -> bool:
        return self._remove_callback(fd, "writer")

    def _set_callback(self, socket: OpenSocket, side: str, handle: Handle) -> Handle:
        if (watch := socket.watches.get(self)) is None:
            watch = socket.watches[self] = Watch(socket)
        if (previous := getattr(watch, side)) is not None:
            previous.cancel()
        setattr(watch, side, handle)
        self.poll_soon(watch)
        return handle

    def _remove_callback(self, fd: Any, side: str) -> bool:
        socket = self.life.descriptors.get(fd if isinstance(fd, int) else fd.fileno())
        watch = None if socket is None or running.collecting else socket.watches.get(self)
        if (handle := getattr(watch, side, None)) is None:
            return False
        handle.cancel()
        setattr(watch, side, None)
        return True

    async def getaddrinfo(self, host: Any, port: Any, **options: int) -> Any:  # type: ignore[override]
        return socket.getaddrinfo(host, port, **options)

    async def getnameinfo(self, sockaddr: Any, flags: int = 0) -> Any:
        return socket.getnameinfo(sockaddr, flags)

    # -- signals --------------------------------------------------------------------------------------

    def add_signal_handler(self, sig: int, callback: _Callback, *args: Any) -> None:  # type: ignore[override]
        """Accept a handler, which is never called."""
        self._signal_handlers[sig] = callback

    def remove_signal_handler(self, sig: int) -> bool:
        return self._signal_handlers.pop(sig, None) is not None
