"""Channels within a host: socket pairs, pipes and event counters.

Each is made of sockets of the kernel on a loopback address, so that event loops and pollers need no special case.
"""

from __future__ import annotations

import contextlib
import errno
import socket
import sys
from collections.abc import Callable
from typing import Any, TypeVar

from ..interpreter import WINDOWS
from ..scheduler.current import refuse
from ..scheduler.descriptors import ERROR, HANG_UP, READABLE, WRITABLE, Address, OpenSocket, os_error
from ..scheduler.incarnation import Incarnation

__all__ = ["UNIX", "EventCounter", "PipeEnd", "open_pipe", "open_socket_pair"]

UNIX = getattr(socket, "AF_UNIX", 1)

_ANY_PORT = (0x7FFF_FFFE, 0)  # 127.255.255.254, where programs are unlikely to listen
_BUFFER_SIZE, _DATAGRAM_OVERHEAD = 256 * 1024, 64  # as in the kernel
_MAX_COUNT = 2**64 - 2

_R = TypeVar("_R")


class _StreamEnd(OpenSocket):
    """One end of a pair of Unix stream sockets. Unlike with TCP, a write fails as soon as the other end has gone."""

    is_plain = False
    twin: _StreamEnd
    is_reset = False  # whether the other end was closed with unread bytes, until that is reported

    def receive(self, size: int, peek: bool) -> tuple[bytes, Address | None]:
        if self.is_reset and not self.unread():
            raise os_error(self.take_error())
        return super().receive(size, peek)

    def take_error(self) -> int:
        was_reset, self.is_reset = self.is_reset, False
        return errno.ECONNRESET if was_reset else 0

    def readiness(self) -> int:
        return super().readiness() | (ERROR if self.is_reset else 0)

    def shutdown(self, read: bool, write: bool) -> None:
        for end, directions in (self, (read, write)), (self.twin, (False, read)):
            with contextlib.suppress(OSError):  # the connection may have ended already
                self.incarnation.kernel.shutdown(end.handle, *directions)

    def release(self) -> None:
        while self.unread():  # TCP would reset the connection, and lose bytes that this end has written
            self.incarnation.kernel.receive(self.handle, _BUFFER_SIZE)
            self.twin.is_reset = True
        self.aborts = False
        super().release()
        self.shutdown(True, True)


class PipeEnd(_StreamEnd):
    """One end of a pipe."""

    writes = False

    def send(self, data: bytes, address: Address | None) -> int:
        if not self.writes:
            raise os_error(errno.EBADF)
        return _as_pipe(super().send, data, None) if data else 0

    def receive(self, size: int, peek: bool) -> tuple[bytes, Address | None]:
        if self.writes:
            raise os_error(errno.EBADF)
        return _as_pipe(super().receive, size, peek)

    def readiness(self) -> int:
        events = super().readiness()
        if self.writes:
            return events & WRITABLE | (ERROR if events & HANG_UP else 0)
        return events & HANG_UP | (READABLE if self.unread() else 0)


def _as_pipe(call: Callable[..., _R], *arguments: Any) -> _R:
    """Make a call of a socket. On Windows, a pipe has the errors of the C library instead of those of Winsock."""
    try:
        return call(*arguments)
    except OSError as error:
        if not WINDOWS:
            raise
        raise os_error(errno.EAGAIN if isinstance(error, BlockingIOError) else errno.EINVAL) from None


class _DatagramEnd(OpenSocket):
    """One end of a pair of Unix datagram sockets, which must not lose a datagram."""

    is_plain = False
    twin: _DatagramEnd
    used = 0  # bytes of the receive buffer

    def send(self, data: bytes, address: Address | None) -> int:
        if self.twin.handle not in self.incarnation.sockets:
            raise os_error(errno.ECONNREFUSED)
        if self.twin.used >= _BUFFER_SIZE:
            refuse("more than 256 KB of unread datagrams in a socket pair", "Use a pair of stream sockets")
        count = super().send(data, None)
        self.twin.used += count + _DATAGRAM_OVERHEAD
        return count

    def receive(self, size: int, peek: bool) -> tuple[bytes, Address | None]:
        data = super().receive(_BUFFER_SIZE, peek)[0]
        self.used -= 0 if peek else len(data) + _DATAGRAM_OVERHEAD
        return data[:size], None


class EventCounter(OpenSocket):
    """An ``eventfd``. Its socket holds one empty datagram while the count is positive, and is then readable."""

    is_plain = False

    def __init__(self, incarnation: Incarnation, count: int, is_semaphore: bool) -> None:
        super().__init__(incarnation, incarnation.kernel.open(True), socket.AF_UNSPEC, socket.SOCK_DGRAM)
        self._count, self._is_semaphore = 0, is_semaphore
        incarnation.kernel.bind(self.handle, _ANY_PORT)
        incarnation.kernel.connect(self.handle, incarnation.kernel.local(self.handle))
        self.send(count.to_bytes(8, sys.byteorder), None)

    def send(self, data: bytes, address: Address | None) -> int:
        if len(data) != 8 or (increment := int.from_bytes(data, sys.byteorder)) > _MAX_COUNT:
            raise os_error(errno.EINVAL)
        if self._count + increment > _MAX_COUNT:
            refuse("the overflow of an eventfd")
        if increment and not self._count:
            super().send(b"", None)
        self._count += increment
        self.notify()
        return 8

    def receive(self, size: int, peek: bool) -> tuple[bytes, Address | None]:
        if size < 8 or not self._count:
            raise os_error(errno.EINVAL if size < 8 else errno.EAGAIN)
        taken = 1 if self._is_semaphore else self._count
        self._count -= taken
        if not self._count:
            super().receive(0, False)
        return taken.to_bytes(8, sys.byteorder), None


_End = TypeVar("_End", bound=_StreamEnd)


def open_socket_pair(incarnation: Incarnation, kind: int) -> tuple[OpenSocket, OpenSocket]:
    """Return two connected Unix sockets."""
    if kind == socket.SOCK_STREAM:
        return _connect_streams(incarnation, _StreamEnd, UNIX)
    kernel = incarnation.kernel
    first, second = (_DatagramEnd(incarnation, kernel.open(True), UNIX, kind) for _ in range(2))
    first.twin, second.twin = second, first
    for end in first, second:
        kernel.bind(end.handle, _ANY_PORT)
    for end in first, second:
        kernel.connect(end.handle, kernel.local(end.twin.handle))
    return first, second


def open_pipe(incarnation: Incarnation) -> tuple[PipeEnd, PipeEnd]:
    """Return the reading and the writing end of a new pipe."""
    reader, writer = _connect_streams(incarnation, PipeEnd, socket.AF_UNSPEC)
    writer.writes = True
    return reader, writer


def _connect_streams(incarnation: Incarnation, end: type[_End], family: int) -> tuple[_End, _End]:
    kernel = incarnation.kernel
    listener, client = kernel.open(False), kernel.open(False)
    kernel.bind(listener, _ANY_PORT)
    kernel.listen(listener, 0)
    with contextlib.suppress(BlockingIOError):  # a handshake within a host completes during the call
        kernel.connect(client, kernel.local(listener))
    first, second = (end(incarnation, it, family, socket.SOCK_STREAM) for it in (client, kernel.accept(listener)[0]))
    kernel.close(listener, False)
    first.twin, second.twin = second, first
    return first, second
