"""The asyncio event loops of a host: asyncio's own transports and servers, on simulated sockets and virtual time.

An iteration has asyncio's order: the callbacks that were ready, then those of sockets, then those of timers.
"""

from __future__ import annotations

import asyncio
import inspect
import itertools
import selectors
import signal
import socket
import weakref
from asyncio import BaseEventLoop, Handle, TimerHandle
from asyncio.log import logger
from collections import deque
from collections.abc import AsyncGenerator, Callable
from contextvars import Context, copy_context
from heapq import heapify, heappop, heappush
from typing import TYPE_CHECKING, Any, NoReturn

from ..clock import BOOT_SECONDS, NEVER, after, due_at, monotonic_seconds
from .current import current_incarnation, in_finalizer, refuse, running
from .descriptors import READ_EVENTS, WRITE_EVENTS, Watch, find_socket
from .resolver import host_text
from .tasks import GeneratorList, TaskList, is_failed_assertion, watch_assertions
from .threads import Waiters, sleep, wait_until, wake_all
from .transport import SocketTransport

if TYPE_CHECKING:
    from .incarnation import Incarnation

__all__ = ["BUSY_NS", "BUSY_TURNS", "Loop", "OwnLoop"]

BUSY_TURNS = 100
"""Number of turns of a loop without rest that take ``BUSY_NS`` together."""

BUSY_NS = 1_000_000

_Callback = Callable[..., object]
_Base: Any = asyncio.SelectorEventLoop  # untyped, because a subclass needs its private methods
_allocate = object.__new__


class Loop(_Base):  # type: ignore[misc]
    """An event loop that a thread of a host runs, such as that of ``asyncio.run``."""

    _ready: deque[Any]

    # Tools that make asyncio's loops reentrant replace these in the base class, with code that needs a real selector.
    run_forever = BaseEventLoop.run_forever
    run_until_complete = BaseEventLoop.run_until_complete
    _check_running = BaseEventLoop._check_running  # type: ignore[attr-defined]

    def __init__(self, selector: object = None) -> None:
        self._attach(current_incarnation())

    def _attach(self, incarnation: Incarnation) -> None:
        self.incarnation, self._variations = incarnation, incarnation.variations
        self.tasks = TaskList()
        self._timers: list[tuple[int, int, int, TimerHandle]] = []  # instant, serial number, time of firing, handle
        self._cancelled_timers = 0
        self._maybe_ready: dict[Watch, None] = {}  # a superset of the watches whose sockets are ready
        self._idle: Waiters = {}  # the loop's thread, while it has nothing to do
        self._busy_turns = 0
        BaseEventLoop.__init__(self)  # the direct base classes would open real descriptors
        self._debug = False  # whatever the environment says
        self._asyncgens = GeneratorList()
        self._selector = _Registrations(self)
        self._transports: weakref.WeakValueDictionary[int, Any] = weakref.WeakValueDictionary()
        self._signal_handlers: dict[int, _Callback] = {}
        self._unix_server_sockets: dict[object, int] = {}
        incarnation.loops.append(self)

    def __del__(self) -> None:
        """Do nothing, because the loop holds no real resource."""

    def accepts_calls(self) -> bool:
        """Return whether a call may have an effect. One from outside or from another host is refused."""
        caller = running.incarnation
        if caller is self.incarnation:
            return not running.collecting
        if (caller is None or not caller.ended) and not in_finalizer():
            advice = "Hosts share modules. Keep no loop, task or queue in a global, or list its package in `private`"
            if caller is not None and caller.host is self.incarnation.host:
                refuse("using an event loop from before the restart", advice)
            refuse(f"using the event loop of host {self.incarnation.host.name!r}", advice)
        return False

    def _check_closed(self) -> None:
        if self.accepts_calls() and self._closed:
            raise RuntimeError("Event loop is closed")

    def is_closed(self) -> bool:
        return bool(self._closed or (self.incarnation.ended and running.incarnation is not self.incarnation))

    def stop(self) -> None:
        if self.accepts_calls():
            self._stopping = True

    def close(self) -> None:
        if self._closed or not self.accepts_calls():
            return
        BaseEventLoop.close(self)
        self._timers.clear()
        self._maybe_ready.clear()
        self._signal_handlers.clear()
        for it in list(self.incarnation.sockets.values()):
            it.watches.pop(self, None)
        if not self.incarnation.ended and not self.tasks.release_finished() and not self._transports:
            self.incarnation.loops.remove(self)

    # -- running --------------------------------------------------------------------------------------

    def run_ready(self) -> bool:
        """Run one iteration without waiting. Returns False if nothing was ready."""
        if self._variations.loop_lag is not None and self._variations.loop_lag.before_iteration():
            return True
        ready, timers = self._ready, self._timers
        if watches := self._maybe_ready:
            for watch in tuple(watches):
                reader, writer = watch.reader, watch.writer
                events = watch.readiness() if reader or writer else 0
                if reader is not None and events & READ_EVENTS:
                    ready.append(reader)
                elif writer is None or not events & WRITE_EVENTS:
                    del watches[watch]
                if writer is not None and events & WRITE_EVENTS:
                    ready.append(writer)
        while timers and timers[0][2] <= self.incarnation.now_ns:
            ready.append(heappop(timers)[3])
        if not (count := len(ready)):
            return False
        while count:
            count -= 1
            handle = ready.popleft()
            if handle._cancelled:
                continue
            if self._debug:
                self._run_timed(handle)
                continue
            try:  # Handle._run, without its call
                handle._context.run(handle._callback, *handle._args)
            except (SystemExit, KeyboardInterrupt):
                raise
            except BaseException as error:
                message = f"Exception in callback {handle!r}"
                self.call_exception_handler({"message": message, "exception": error, "handle": handle})
        return True

    def _run_timed(self, handle: Handle) -> None:
        """Run a callback in debug mode, and log it if it blocks the loop for long."""
        began_ns = self.incarnation.now_ns
        self._current_handle: Handle | None = handle
        try:
            handle._run()
        finally:
            self._current_handle = None
        if (seconds := (self.incarnation.now_ns - began_ns) / 1e9) >= self.slow_callback_duration:
            task = getattr(getattr(handle, "_callback", None), "__self__", None)
            logger.warning("Executing %r took %.3f seconds", task if asyncio.isfuture(task) else handle, seconds)

    def _run_once(self) -> None:
        """Run one iteration of a loop in a thread, or wait until there is work."""
        incarnation = self.incarnation
        incarnation.readings = 0
        incarnation.wake_waiters()
        if self.run_ready():
            self._busy_turns += 1
            if self._busy_turns % BUSY_TURNS == 0:
                sleep(BUSY_NS / 1e9)
        elif not self._stopping:
            self._busy_turns, due_ns = 0, self.next_timer_ns()
            timeout = None if due_ns >= NEVER else (due_ns - incarnation.now_ns) / 1e9

            def has_work() -> bool:
                return bool(self._ready or self._maybe_ready or self._stopping or self.next_timer_ns() < due_ns)

            wait_until(has_work, [self._idle], timeout, "a nested event loop")

    def _write_to_self(self) -> None:
        wake_all(self._idle)

    # -- callbacks and timers -------------------------------------------------------------------------

    def time(self) -> float:
        incarnation = self.incarnation
        return monotonic_seconds(
            incarnation.read_clock()
            if running.incarnation is incarnation and not running.collecting
            else incarnation.now_ns
        )

    def call_soon(self, callback: _Callback, *args: Any, context: Context | None = None) -> Handle:
        if (
            self._debug
            or self._closed
            or self._idle
            or running.incarnation is not self.incarnation
            or running.collecting
        ):
            self._check_call(callback, "call_soon")
            return self._enqueue(Handle(callback, args, self, context))
        handle: Any = _allocate(Handle)  # Handle.__init__ without its two calls, on the hottest path
        handle._callback, handle._args, handle._loop = callback, args, self
        handle._context = copy_context() if context is None else context
        handle._cancelled, handle._repr, handle._source_traceback = False, None, None
        self._ready.append(handle)
        return handle  # type: ignore[no-any-return]

    def call_soon_threadsafe(self, callback: _Callback, *args: Any, context: Context | None = None) -> Handle:
        self._check_call(callback, "call_soon_threadsafe")
        return self._enqueue(Handle(callback, args, self, context))

    def _check_call(self, callback: _Callback, method: str) -> None:
        self._check_closed()
        if self._debug and self.accepts_calls():
            if method != "call_soon_threadsafe":
                self._check_thread()
            self._check_callback(callback, method)

    def _enqueue(self, handle: Any) -> Handle:
        if handle._source_traceback:
            del handle._source_traceback[-1]
        if self.accepts_calls():
            self._ready.append(handle)
            wake_all(self._idle)
        return handle  # type: ignore[no-any-return]

    def call_later(self, delay: float, callback: _Callback, *args: Any, context: Context | None = None) -> TimerHandle:
        if delay is None:
            raise TypeError("delay must not be None")
        now_ns = self.incarnation.now_ns
        when = monotonic_seconds(now_ns) + delay
        if 0 < delay < NEVER / 2e9:
            instant_ns = due_ns = after(now_ns, delay)
            when = monotonic_seconds(due_ns)
        else:
            instant_ns, due_ns = _instant_of(when), after(now_ns, delay)
        return self._add_timer(instant_ns, due_ns, TimerHandle(when, callback, args, self, context))

    def call_at(self, when: float, callback: _Callback, *args: Any, context: Context | None = None) -> TimerHandle:
        if when is None:
            raise TypeError("when cannot be None")
        return self._add_timer(_instant_of(when), due_at(when), TimerHandle(when, callback, args, self, context))

    def _add_timer(self, instant_ns: int, due_ns: int, handle: Any) -> TimerHandle:
        """Add a timer. Timers are ordered by the nearest nanosecond, but one may have to fire a nanosecond later."""
        if self._debug or self._closed:
            self._check_call(handle._callback, "call_at")
            if handle._source_traceback:
                del handle._source_traceback[-1]
        if self.accepts_calls():
            heappush(self._timers, (instant_ns, next(self.incarnation.serials), due_ns, handle))
            if self._idle:
                wake_all(self._idle)
        return handle  # type: ignore[no-any-return]

    def _timer_handle_cancelled(self, handle: TimerHandle) -> None:
        self._cancelled_timers += 1

    def next_timer_ns(self) -> int:
        """Return the time of the next timer, or ``NEVER``."""
        if not (timers := self._timers):
            return NEVER
        if self._cancelled_timers > 100 + len(timers) // 2:
            timers[:] = [it for it in timers if not it[3]._cancelled]
            heapify(timers)
            self._cancelled_timers = 0
        while timers and timers[0][3]._cancelled:
            heappop(timers)
        return timers[0][2] if timers else NEVER

    # -- tasks and errors -----------------------------------------------------------------------------

    def run_in_executor(self, executor: Any, func: _Callback, *args: Any) -> asyncio.Future[Any]:
        future: asyncio.Future[Any] = super().run_in_executor(executor, func, *args)
        self.tasks.add(future, is_task=False)
        watch_assertions(future)
        return future

    def _asyncgen_finalizer_hook(self, generator: AsyncGenerator[Any, Any]) -> None:
        if running.incarnation is self.incarnation and not running.collecting and not self.incarnation.ended:
            super()._asyncgen_finalizer_hook(generator)
        elif not self.incarnation.ended:
            self._asyncgens.keep(generator)

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        if self.incarnation.ended or running.collecting or running.incarnation is not self.incarnation:
            return
        # Whether an object is freed by the collector or by its reference count can depend on the collector's timing,
        # so a finalizer never reaches the program's handler. Nor does a failed assertion, which that could hide.
        is_freed = str(context.get("message")).endswith("exception was never retrieved")
        if not is_freed and not in_finalizer() and not is_failed_assertion(context.get("exception")):
            super().call_exception_handler(context)
        elif "exception" in context:
            self.default_exception_handler(context)

    def default_exception_handler(self, context: dict[str, Any]) -> None:
        error = context.get("exception")
        self.incarnation.report(RuntimeError(context.get("message")) if error is None else error)

    # -- sockets --------------------------------------------------------------------------------------

    def poll_soon(self, watch: Watch) -> None:
        """Test in the next iteration whether a watched socket is ready."""
        self._maybe_ready[watch] = None
        if self._idle:
            wake_all(self._idle)

    def find_watch(self, fd: Any) -> Watch | None:
        """Return this loop's callbacks for a descriptor, or for an object with ``fileno()``."""
        found = self.incarnation.descriptors.get(fd if isinstance(fd, int) else fd.fileno())
        return None if found is None else found.watches.get(self)

    def _add_reader(self, fd: Any, callback: _Callback, *args: Any, context: Context | None = None) -> Handle:
        return self._set_callback(fd, "reader", Handle(callback, args, self, context))

    def _add_writer(self, fd: Any, callback: _Callback, *args: Any, context: Context | None = None) -> Handle:
        return self._set_callback(fd, "writer", Handle(callback, args, self, context))

    def _remove_reader(self, fd: Any) -> bool:
        return self._remove_callback(fd, "reader")

    def _remove_writer(self, fd: Any) -> bool:
        return self._remove_callback(fd, "writer")

    def _set_callback(self, fd: Any, side: str, handle: Handle) -> Handle:
        if not self.accepts_calls():
            return handle
        self._check_closed()
        if (number := fd if isinstance(fd, int) else fd.fileno()) < 0:
            raise ValueError(f"Invalid file descriptor: {number}")
        watched = find_socket(self.incarnation, number)
        if (watch := watched.watches.get(self)) is None:
            watch = watched.watches[self] = Watch(watched)
        if (previous := getattr(watch, side)) is not None:
            previous.cancel()
        setattr(watch, side, handle)
        self.poll_soon(watch)
        return handle

    def _remove_callback(self, fd: Any, side: str) -> bool:
        watch = self.find_watch(fd) if self.accepts_calls() else None
        if (handle := getattr(watch, side, None)) is None:
            return False
        handle.cancel()
        setattr(watch, side, None)
        return True

    def _make_socket_transport(
        self, sock: Any, protocol: Any, waiter: Any = None, *, extra: Any = None, server: Any = None, **context: Any
    ) -> Any:
        if getattr(sock, "_fast_incarnation", None) is not self.incarnation:
            return super()._make_socket_transport(sock, protocol, waiter, extra=extra, server=server, **context)
        self._ensure_fd_no_transport(sock)
        return SocketTransport(self, sock, protocol, waiter, extra, server, *context.values())  # new in 3.15

    async def getaddrinfo(
        self,
        host: Any,
        port: Any,
        *,
        family: int = 0,
        type: int = 0,  # noqa: A002
        proto: int = 0,
        flags: int = 0,
    ) -> Any:
        lookups = self._variations.failed_lookups
        if lookups is not None and host and not flags & socket.AI_NUMERICHOST and lookups.fails(host_text(host)):
            await asyncio.sleep(lookups.failure_seconds())
            raise lookups.error()
        return socket.getaddrinfo(host, port, family, type, proto, flags)

    async def getnameinfo(self, sockaddr: Any, flags: int = 0) -> Any:
        return socket.getnameinfo(sockaddr, flags)

    async def _sock_sendfile_native(self, sock: Any, file: Any, offset: int, count: int | None) -> int:
        """Send a regular file as ``os.sendfile`` would, so that ``fallback=False`` works and no thread is needed."""
        try:
            file.fileno()
        except (AttributeError, OSError):
            raise asyncio.SendfileNotAvailableError("not a regular file") from None
        sent = 0
        file.seek(offset)
        try:
            while block := file.read(2**16 if count is None else min(2**16, count - sent)):
                await self.sock_sendall(sock, block)
                sent += len(block)
        finally:
            file.seek(offset + sent)
        return sent

    # -- signals and refusals -------------------------------------------------------------------------

    def add_signal_handler(self, sig: int, callback: _Callback, *args: Any) -> None:
        """Accept a handler, which is never called."""
        if asyncio.iscoroutine(callback) or inspect.iscoroutinefunction(callback):
            raise TypeError("coroutines cannot be used with add_signal_handler()")
        _check_signal(sig)
        self._check_closed()
        if sig in (getattr(signal, "SIGKILL", None), getattr(signal, "SIGSTOP", None)):
            raise RuntimeError(f"sig {sig:d} cannot be caught")
        self._signal_handlers[sig] = callback

    def remove_signal_handler(self, sig: int) -> bool:
        _check_signal(sig)
        return self.accepts_calls() and self._signal_handlers.pop(sig, None) is not None

    async def create_unix_server(self, protocol_factory: Any, path: Any = None, **options: Any) -> Any:
        if path is not None:  # asyncio would first delete a real socket at the path
            refuse("a Unix socket with a path", "Listen on localhost", works_in_command=True)
        return await super().create_unix_server(protocol_factory, **options)

    def _make_read_pipe_transport(self, *arguments: Any, **options: Any) -> NoReturn:
        refuse("a pipe", "Use socket.socketpair", works_in_command=True)

    _make_write_pipe_transport = _make_read_pipe_transport

    def _make_subprocess_transport(self, *arguments: Any, **options: Any) -> Any:
        return BaseEventLoop._make_subprocess_transport(self, *arguments, **options)  # type: ignore[attr-defined]


class OwnLoop(Loop):
    """The loop of a host's ``async def`` functions. The scheduler drives it, and it runs as long as the incarnation."""

    def __init__(self, incarnation: Incarnation) -> None:
        self._is_attached = False
        self._attach(incarnation)
        self._is_attached = True
        self.task_numbers = itertools.count(1)  # for the default names of the tasks of all the incarnation's loops
        self.policy: Any = None  # the incarnation's event loop policy, once it is needed

    def is_running(self) -> bool:
        return self._is_attached and not self.is_closed()

    def stop(self) -> None:
        if self.accepts_calls():
            refuse("stopping the host's own event loop", "Make the program a plain def that runs a loop of its own")

    def _check_thread(self) -> None:
        if running.thread is not None:
            raise RuntimeError("Non-thread-safe operation invoked on an event loop other than the current one")

    def _set_coroutine_origin_tracking(self, enabled: bool) -> None:
        """Do nothing, because the setting belongs to the thread that runs the cluster."""


class _Registrations:
    """The part of a selector that asyncio reads for the ``repr`` of a transport."""

    def __init__(self, loop: Loop) -> None:
        self._loop = loop

    def get_key(self, fd: int) -> selectors.SelectorKey:
        watch = self._loop.find_watch(fd)
        if watch is None or not (watch.reader or watch.writer):
            raise KeyError(f"{fd!r} is not registered")
        events = (selectors.EVENT_READ if watch.reader else 0) | (selectors.EVENT_WRITE if watch.writer else 0)
        return selectors.SelectorKey(fd, fd, events, (watch.reader, watch.writer))

    def get_map(self) -> dict[int, selectors.SelectorKey]:
        watches = {fd: self._loop.find_watch(fd) for fd in self._loop.incarnation.descriptors}
        return {fd: self.get_key(fd) for fd, it in watches.items() if it is not None and (it.reader or it.writer)}


def _instant_of(when: float) -> int:
    """Return the time that is nearest to a reading of ``loop.time``. It is negative before the host's start."""
    time_ns = (when - BOOT_SECONDS) * 1e9
    return round(time_ns) if -NEVER < time_ns < NEVER else NEVER if time_ns > 0 else -NEVER


def _check_signal(sig: object) -> None:
    if not isinstance(sig, int):
        raise TypeError(f"sig must be an int, not {sig!r}")
    if sig not in signal.valid_signals():
        raise ValueError(f"invalid signal number {sig}")
