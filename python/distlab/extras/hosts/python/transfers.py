"""The system calls of sockets that may block, built from the kernel's calls, which never do.

Two settings decide whether a call waits, as in CPython. A positive ``timeout`` of the socket object makes it wait that
long and then raise ``TimeoutError``. Otherwise it waits if the open socket is in blocking mode.
"""

from __future__ import annotations

import contextlib
import errno
import socket
from collections.abc import Callable
from typing import Any, TypeVar

from ..clock import after
from ..interpreter import WINDOWS
from ..scheduler.current import current_incarnation, in_finalizer, running
from ..scheduler.descriptors import (
    READ_EVENTS,
    READ_HANG_UP,
    WRITE_EVENTS,
    Address,
    OpenSocket,
    refuse_foreign,
    socket_error,
)
from ..scheduler.incarnation import Incarnation
from ..scheduler.threads import wait_until

__all__ = ["MAX_WRITE", "Call", "byte_view", "connect", "is_dropped", "receive", "require_alive", "scatter", "send"]

MAX_WRITE = 256 * 1024 + 1
"""The most that the kernel takes in one write, in bytes. No more of a buffer needs to be copied."""

MAX_DROPPED_SENDS = 1_000
"""Number of sends of an ended incarnation that are dropped silently. Further ones unwind the caller."""

DONT_WAIT = getattr(socket, "MSG_DONTWAIT", 0x40)

_IN_PROGRESS = errno.EWOULDBLOCK if WINDOWS else errno.EINPROGRESS
_EXPIRED = errno.ETIMEDOUT if WINDOWS else errno.EAGAIN  # at the end of SO_RCVTIMEO or SO_SNDTIMEO

_R = TypeVar("_R")


def is_dropped(owner: Incarnation, what: str = "a socket") -> bool:
    """Return True if the caller is a finalizer or is being unwound, so that its call must have no effect.

    A call from another incarnation, or from outside of hosts, is refused.
    """
    if running.collecting or (owner.ended if running.incarnation is None else running.incarnation.ended):
        return True
    if running.incarnation is owner:
        return False
    if not in_finalizer():
        current_incarnation()
        refuse_foreign(owner, what)
    return True


def require_alive(owner: Incarnation, what: str = "a socket") -> None:
    """Fail a call that cannot be dropped because it has a result. Code that is being unwound gets ``Killed``."""
    if is_dropped(owner, what):
        if running.incarnation is not None and running.incarnation.ended and not running.collecting:
            wait_until(bool, [], None, what)
        raise socket_error(errno.EBADF)


def byte_view(data: Any) -> memoryview:
    """Return a flat view of a bytes-like object."""
    try:
        view = memoryview(data)
    except TypeError:
        raise TypeError(f"a bytes-like object is required, not {type(data).__name__!r}") from None
    if not view.c_contiguous:
        raise BufferError("memoryview: underlying buffer is not C-contiguous")
    return view.cast("B") if view.nbytes else memoryview(b"" if view.readonly else bytearray())


def scatter(data: bytes, views: list[memoryview]) -> int:
    """Copy bytes into consecutive buffers, and return the number that fit."""
    offset = 0
    for view in views:
        part = data[offset : offset + len(view)]
        view[: len(part)] = part
        offset += len(part)
    return offset


class Call:
    """One system call on a socket, with the deadline for all of its waits."""

    def __init__(self, target: OpenSocket, events: int, timeout: float | None, flags: int = 0) -> None:
        self.target, self._events, self._has_timeout = target, events, bool(timeout)
        self.blocks = target.blocking and not flags & DONT_WAIT
        seconds = timeout or target.timeouts.get(events)
        self._end_ns = None if seconds is None else after(target.incarnation.now_ns, seconds)

    def repeat(self, what: str, attempt: Callable[[], _R]) -> _R:
        """Return the result of ``attempt``, which is repeated when the socket is ready if it would block."""
        while True:
            try:
                return attempt()
            except BlockingIOError:
                if not (self.blocks or self._has_timeout):
                    self.target.incarnation.read_clock()  # lets time pass if the program polls in a loop
                    raise
            self.wait(what, lambda: self.target.readiness() & self._events)

    def wait(self, what: str, condition: Callable[[], object]) -> None:
        """Block until a condition on the socket holds, or raise the error for the end of the deadline."""
        seconds = None if self._end_ns is None else (self._end_ns - self.target.incarnation.now_ns) / 1e9
        if not wait_until(condition, [self.target.waiters], seconds, what):
            raise TimeoutError("timed out") if self._has_timeout else socket_error(_EXPIRED)


def connect(target: OpenSocket, address: Address, timeout: float | None) -> None:
    """Connect a socket, and wait for the result of the handshake unless the socket is non-blocking."""
    kernel = target.incarnation.kernel
    try:
        kernel.connect(target.handle, address)
    except BlockingIOError as error:
        if not (target.blocking or (timeout and error.errno == _IN_PROGRESS)):
            raise
    else:
        if WINDOWS and target.kind == socket.SOCK_STREAM:  # an earlier call has begun the handshake
            raise socket_error(errno.EISCONN)
        return
    try:
        Call(target, WRITE_EVENTS, timeout).wait("connect", lambda: target.readiness() & WRITE_EVENTS)
    except BlockingIOError:
        raise socket_error(errno.EINPROGRESS) from None
    if not timeout:
        kernel.connect(target.handle, address)
    elif number := kernel.take_error(target.handle):
        raise socket_error(number)


def send(
    target: OpenSocket,
    data: Any,
    timeout: float | None = None,
    flags: int = 0,
    address: Address | None = None,
    *,
    whole: bool = False,
) -> int:
    """Send bytes and return their number. A blocking socket takes all; with ``whole``, anything less is an error."""
    with byte_view(data) as view:
        if is_dropped(target.incarnation):
            target.dropped_sends += target.incarnation.ended
            if target.dropped_sends > MAX_DROPPED_SENDS:
                require_alive(target.incarnation)
            return len(view)
        if flags & socket.MSG_OOB:
            raise socket_error(errno.EOPNOTSUPP)
        if not target.is_plain and (switches := target.incarnation.variations.thread_switches) is not None:
            switches.at_system_call("socket")
        call, sent = Call(target, WRITE_EVENTS, timeout, flags), 0

        def attempt() -> int:
            return target.send(view[sent : sent + MAX_WRITE].tobytes(), address)

        while True:
            try:
                sent += call.repeat("send", attempt)
            except OSError:
                if whole or not sent:
                    raise
                return sent
            if sent == len(view) or not (whole or call.blocks):
                return sent


def receive(
    target: OpenSocket, size: int, timeout: float | None = None, flags: int = 0
) -> tuple[bytes, Address | None]:
    """Return up to ``size`` bytes, with the sender if they are a datagram."""
    require_alive(target.incarnation)
    if (switches := target.incarnation.variations.thread_switches) is not None:
        switches.at_system_call("socket")
    call, peek = Call(target, READ_EVENTS, timeout, flags), bool(flags & socket.MSG_PEEK)
    if target.kind == socket.SOCK_DGRAM:
        return call.repeat("recv", lambda: _receive_datagram(target, size, peek, call.blocks or bool(timeout)))
    if flags & socket.MSG_OOB:
        raise socket_error(errno.EINVAL)  # there is never urgent data
    data = call.repeat("recv", lambda: target.receive(size, peek))[0]
    if flags & socket.MSG_WAITALL and call.blocks and 0 < len(data) < size:
        data = _receive_rest(call, data, size, peek)
    return data, None


def _receive_datagram(target: OpenSocket, size: int, peek: bool, waits: bool) -> tuple[bytes, Address | None]:
    try:
        return target.receive(size, peek)
    except BlockingIOError:
        if waits and target.readiness() & READ_HANG_UP:
            return b"", None
        raise


def _receive_rest(call: Call, start: bytes, size: int, peek: bool) -> bytes:
    """Return ``size`` bytes that begin with ``start``, or fewer if the stream or the deadline ends first."""
    target, data = call.target, bytearray(start)

    def is_complete() -> bool:
        if peek:
            data[:] = target.receive(size, True)[0]
        elif target.unread():
            data.extend(target.receive(size - len(data), False)[0])
        return len(data) == size or bool(target.readiness() & READ_HANG_UP)

    with contextlib.suppress(BlockingIOError):
        call.wait("recv", is_complete)
    return bytes(data)
