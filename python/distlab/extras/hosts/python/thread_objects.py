"""The ``threading.Thread`` objects of a host, and the functions that list them."""

from __future__ import annotations

import sys
import threading
from collections.abc import Callable
from contextvars import Context, copy_context
from threading import Thread
from typing import Any, cast

from ....errors import NotSimulated
from ..scheduler.current import Killed, refuse, running
from ..scheduler.incarnation import Incarnation
from ..scheduler.threads import HostThread, wait_until

__all__ = ["all_threads", "current_ident", "current_thread", "main_thread", "native_id", "start", "start_function"]

_HANDLE = {11: "_tstate_lock", 12: "_tstate_lock", 13: "_handle"}.get(sys.version_info.minor, "_os_thread_handle")
"""The attribute through which ``Thread.join`` and ``is_alive`` reach the real thread."""

_private: Any = threading  # for the module's private names


class _Handle:
    """Tells a ``Thread`` when it has ended. Acts as its lock up to Python 3.12, and as its handle in later versions."""

    def __init__(self, incarnation: Incarnation, thread: HostThread | None, ident: int) -> None:
        self._incarnation, self._thread, self.ident = incarnation, thread, ident

    def is_done(self) -> bool:
        return self._incarnation.ended or (self._thread is not None and self._thread.finished)

    def join(self, timeout: float | None = None) -> None:
        thread, name = self._thread, self._incarnation.host.name
        if self._incarnation.ended and running.incarnation is self._incarnation and thread is not None:
            wait_until(lambda: thread.finished, [], timeout, "joining a thread")  # unwinds the caller
        if self.is_done() or timeout == 0:
            return
        if running.incarnation is None:
            raise NotSimulated("joining a thread from outside", name, f"Use hosts.execute({name!r}, thread.join)")
        if running.incarnation is not self._incarnation:
            refuse(f"joining a thread of host {name!r}")
        wait_until(self.is_done, [] if thread is None else [thread.joiners], timeout, "joining a thread")

    def acquire(self, block: bool = True, timeout: float = -1) -> bool:
        if block:
            self.join(None if timeout < 0 else timeout)
        return self.is_done()

    def release(self) -> None:
        """Do nothing, because :meth:`acquire` has only waited."""

    def locked(self) -> bool:
        return False


class _MainThread(_private._MainThread):  # type: ignore[misc]
    """Created on demand, even by a status function, so it takes none of the host's numbers for its hash."""

    def __hash__(self) -> int:
        return self._hash  # type: ignore[no-any-return]


class _DummyThread(_private._DummyThread):  # type: ignore[misc]
    """A thread that ``_thread.start_new_thread`` has started."""

    __hash__ = _MainThread.__hash__


def current_ident(incarnation: Incarnation) -> int:
    """Return the identifier of the running thread, which is the same in every run."""
    return incarnation.threading.loop_ident if (thread := running.thread) is None else thread.ident


def native_id(ident: int) -> int:
    """Return the simulated id of a thread in the operating system. Linux never assigns one that large."""
    return 2**22 + (ident & 0xFF_FFFF)


def _attach(public: Any, incarnation: Incarnation, thread: HostThread | None) -> None:
    """Make a ``Thread`` stand for a thread of a host, or for its own loop."""
    ident = incarnation.threading.loop_ident if thread is None else thread.ident
    public._ident, public._native_id = ident, native_id(ident)
    setattr(public, _HANDLE, _Handle(incarnation, thread, ident))
    _private._dangling.discard(public)  # a fork would reset it like a real thread
    public._started.set()
    if thread is None:
        incarnation.threading.loop_thread = public
    else:
        thread.public = public


def _public(incarnation: Incarnation, thread: HostThread | None) -> Thread:
    """Return the ``Thread`` of a thread. One that ``Thread.start`` has not started gets it on demand."""
    public: Any = incarnation.threading.loop_thread if thread is None else thread.public
    if public is None:
        is_main = thread is None or thread.main is thread
        public = object.__new__(_MainThread if is_main else _DummyThread)
        vars(public)["_hash"] = incarnation.threading.loop_ident if thread is None else thread.ident
        Thread.__init__(public, name="MainThread" if is_main else _private._newname("Dummy-%d"), daemon=not is_main)
        _attach(public, incarnation, thread)
    return cast(Thread, public)


def current_thread(incarnation: Incarnation) -> Thread:
    """Return the running thread."""
    return _public(incarnation, running.thread)


def _current_main() -> HostThread | None:
    return None if running.thread is None else running.thread.main


def main_thread(incarnation: Incarnation) -> Thread:
    """Return the thread of the program or job that the running thread descends from, or that of the own loop."""
    return _public(incarnation, _current_main())


def all_threads(incarnation: Incarnation) -> list[Thread]:
    """Return the main thread, and the living threads that the host has started, in that order."""
    started = [it.public for it in incarnation.threads if it.public is not None and it.main is not it]
    return [main_thread(incarnation), *started]


def _start(incarnation: Incarnation, body: Callable[[], object]) -> HostThread:
    thread = HostThread(incarnation, body)
    thread.main = _current_main()
    return thread


def start_function(incarnation: Incarnation, function: Any, arguments: Any, options: Any = None, /) -> int:
    """Do what ``_thread.start_new_thread`` does."""
    if not callable(function):
        raise TypeError("first arg must be callable")
    if not isinstance(arguments, tuple):
        raise TypeError("2nd arg must be a tuple")
    if options is not None and not isinstance(options, dict):
        raise TypeError("optional 3rd arg must be a dictionary")
    ident = _start(incarnation, lambda: function(*arguments, **options or {})).ident
    _switch_after_start(incarnation)
    return ident


def start(incarnation: Incarnation, public: Any) -> None:
    """Do what ``Thread.start`` does. The new thread first runs when the caller waits or is preempted."""
    if not public._initialized:
        raise RuntimeError("thread.__init__() not called")
    if public._started.is_set():
        raise RuntimeError("threads can only be started once")
    context = getattr(public, "_context", None) if sys.version_info >= (3, 14) else None
    if context is None:
        context = copy_context() if getattr(sys.flags, "thread_inherit_context", False) else Context()
    _attach(public, incarnation, _start(incarnation, lambda: _run(incarnation, public, context)))
    _switch_after_start(incarnation)


def _switch_after_start(incarnation: Incarnation) -> None:
    if (switches := incarnation.variations.thread_switches) is not None:
        switches.at_system_call("start")


def _run(incarnation: Incarnation, public: Thread, context: Context) -> None:
    try:
        context.run(public.run)
    except Killed:
        raise
    except BaseException as error:
        if not isinstance(error, SystemExit):
            incarnation.report(error)
        if (hook := incarnation.threading.excepthook) is not None and not incarnation.ended:
            hook(threading.ExceptHookArgs((type(error), error, error.__traceback__, public)))
