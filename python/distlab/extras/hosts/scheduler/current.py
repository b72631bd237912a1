"""Records which host the current thread is running, and refuses what a host cannot do."""

from __future__ import annotations

import sys
import threading
import weakref
from collections.abc import Iterator
from contextlib import contextmanager
from types import FrameType
from typing import TYPE_CHECKING, NoReturn

from ....errors import NotSimulated

if TYPE_CHECKING:
    from .incarnation import Incarnation
    from .threads import HostThread

__all__ = [
    "COMMAND_ADVICE",
    "Killed",
    "callers",
    "current_incarnation",
    "in_finalizer",
    "outside_hosts",
    "refuse",
    "running",
]


class _Running(threading.local):
    incarnation: Incarnation | None = None
    """The incarnation whose code this thread is running, or None outside of hosts."""
    thread: HostThread | None = None
    """The host's thread that this is, or None on the thread that runs the cluster and the hosts' own loops."""
    importer: Incarnation | None = None
    """The incarnation for which this thread is importing a shared module, which runs as code outside of hosts does."""
    collecting: bool = False
    """Whether the cyclic collector is running. Finalizers may then belong to any host, and must have no effect."""


running = _Running()

_SCHEDULERS = (f"{__package__}.incarnation", f"{__package__}.unwinding")
"""The modules through which the thread that runs the cluster enters a host."""

COMMAND_ADVICE = "On Linux x86-64, the program runs unchanged if you give it as a list: [sys.executable, 'app.py', ...]"
_IMPORT_ADVICE = (
    "A shared module did this while it was imported: import it before the cluster runs, or list its package in "
    "`private`, so that it runs on the host"
)


class Killed(BaseException):
    """Unwinds a thread or task of an incarnation that has ended. Not an ``Exception``, which programs catch."""


def current_incarnation() -> Incarnation:
    """Return the incarnation that is running. An object of a host that is used outside of hosts is refused."""
    if (incarnation := running.incarnation) is None:
        raise NotSimulated("using a host's socket, event loop or thread from outside", advice="Use hosts.execute")
    return incarnation


@contextmanager
def outside_hosts() -> Iterator[None]:
    """Run a block as code outside of hosts runs: on the real clock, and without drawing from a host's streams."""
    incarnation, thread = running.incarnation, running.thread
    try:
        running.incarnation = running.thread = None
        yield
    finally:
        running.incarnation, running.thread = incarnation, thread


def callers() -> Iterator[FrameType]:
    """Yield the frames of the host's code that led to this call, the innermost first."""
    frame: FrameType | None = sys._getframe(1)
    while frame is not None and frame.f_globals.get("__name__") not in _SCHEDULERS:
        yield frame
        frame = frame.f_back


def in_finalizer() -> bool:
    """Return whether the caller was reached from a finalizer, whose object may belong to the outside."""
    finalize = weakref.finalize.__call__.__code__
    return running.collecting or any(it.f_code.co_name == "__del__" or it.f_code is finalize for it in callers())


def refuse(what: str, advice: str = "", *, works_in_command: bool = False) -> NoReturn:
    """Raise :class:`NotSimulated` in the program, and again from the call that runs the cluster."""
    incarnation = running.incarnation or running.importer or current_incarnation()
    if running.incarnation is None:
        advice = _IMPORT_ADVICE
    if works_in_command:
        advice = f"{advice}. {COMMAND_ADVICE}" if advice else COMMAND_ADVICE
    error = NotSimulated(what, incarnation.host.name, advice)
    if not running.collecting:  # the collector runs at any time, and must not decide how a run ends
        incarnation.fail(error)
    raise error
