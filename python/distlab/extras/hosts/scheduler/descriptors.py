"""A host's open sockets, by descriptor, with the event loops, pollers and threads that wait for them."""

from __future__ import annotations

import ctypes
import errno
import operator
import os
import sys
from asyncio import Handle
from functools import partial
from typing import TYPE_CHECKING, Any

from .current import refuse
from .threads import Waiters, wake_all

if TYPE_CHECKING:
    from ..python.polling import Poller
    from .incarnation import Incarnation
    from .loop import Loop

__all__ = [
    "ERROR",
    "FIRST_DESCRIPTOR",
    "HANG_UP",
    "READABLE",
    "READ_EVENTS",
    "READ_HANG_UP",
    "WRITABLE",
    "WRITE_EVENTS",
    "Address",
    "OpenSocket",
    "Watch",
    "descriptor_of",
    "error_code",
    "find_socket",
    "next_descriptor",
    "os_error",
    "refuse_foreign",
    "socket_error",
]

FIRST_DESCRIPTOR = 10**9
"""The lowest simulated descriptor. No real one is this high, so C code that is given one gets ``EBADF``."""

READABLE, WRITABLE, ERROR, HANG_UP, READ_HANG_UP = 0x1, 0x4, 0x8, 0x10, 0x2000
READ_EVENTS = READABLE | ERROR | HANG_UP
WRITE_EVENTS = WRITABLE | ERROR | HANG_UP

Address = tuple[int, int]
"""The kernel's form of a socket address: an IPv4 address as a number, and a port."""

_WINSOCK_BASE = 10_000  # the module errno has Winsock's numbers only for the errors that are specific to sockets
_WINSOCK_NAMES = {
    errno.EAGAIN: errno.EWOULDBLOCK,
    errno.EINPROGRESS: errno.EWOULDBLOCK,
    errno.EPIPE: errno.ESHUTDOWN,
    errno.EBADF: errno.ENOTSOCK,
}


def os_error(number: int) -> OSError:
    """Return the exception for an error number."""
    return OSError(number, os.strerror(number))


def socket_error(number: int) -> OSError:
    """Return the exception that a real socket of this platform raises for an error number."""
    if sys.platform == "win32":
        code = _WINSOCK_BASE + _WINSOCK_NAMES.get(number, number) % _WINSOCK_BASE
        text = ctypes.FormatError(code).rstrip(". \r\n")
        return OSError(0, f"Windows Error {code:#x}" if text == "<no description>" else text, None, code)
    return os_error(number)


def error_code(error: OSError) -> int:
    """Return the number of a socket's error as ``connect_ex`` does, or 0 if it has none."""
    return getattr(error, "winerror", None) or error.errno or 0


def next_descriptor(incarnation: Incarnation) -> int:
    """Return a descriptor that is new in the cluster, so that one of another incarnation never names an open socket."""
    return FIRST_DESCRIPTOR + next(incarnation.host.site.descriptor_numbers)


class Watch:
    """The callbacks that one event loop has registered for a socket."""

    __slots__ = ("reader", "readiness", "writer")

    def __init__(self, socket: OpenSocket) -> None:
        self.readiness = (
            partial(socket.incarnation.kernel.readiness, socket.handle) if socket.is_plain else socket.readiness
        )
        self.reader: Handle | None = None
        self.writer: Handle | None = None


class OpenSocket:
    """A socket of the kernel, which one or more descriptors refer to. Pipes and event counters are built on it."""

    is_plain = True
    """Whether :meth:`send` and :meth:`receive` only call the kernel, so that a fast path may skip them."""

    def __init__(self, incarnation: Incarnation, handle: int, family: int, kind: int) -> None:
        self.incarnation, self.handle, self.family, self.kind = incarnation, handle, family, kind
        self.options: dict[str, int | bytes] = {}  # by name
        self.aborts = False  # whether closing resets the connection
        self.blocking = True  # the opposite of O_NONBLOCK
        self.listening = False
        self.dropped_sends = 0  # since the end of the incarnation
        self.timeouts: dict[int, float | None] = {}  # SO_RCVTIMEO and SO_SNDTIMEO, by the events that they wait for
        self.inheritable: set[int] = set()  # the descriptors without FD_CLOEXEC
        self.watches: dict[Loop, Watch] = {}
        self.pollers: dict[tuple[Poller, int], None] = {}  # each with the descriptor that it has registered
        self.waiters: Waiters = {}
        self._descriptors = 0
        incarnation.sockets[handle] = self

    def new_descriptor(self) -> int:
        """Return another descriptor for this socket."""
        descriptor = next_descriptor(self.incarnation)
        self.incarnation.descriptors[descriptor] = self
        self._descriptors += 1
        return descriptor

    def close(self, descriptor: int) -> None:
        """Release a descriptor. The socket is closed with its last one."""
        if self.incarnation.descriptors.pop(descriptor, None) is None:
            raise socket_error(errno.EBADF)
        self._descriptors -= 1
        if not self._descriptors:
            self.release()
        self.notify()

    def release(self) -> None:
        """Close the socket of the kernel."""
        del self.incarnation.sockets[self.handle]
        self.incarnation.kernel.close(self.handle, self.aborts)
        for watch in self.watches.values():
            watch.reader = watch.writer = None

    def send(self, data: bytes, address: Address | None) -> int:
        """Send without blocking, and return the number of bytes taken."""
        return self.incarnation.kernel.send(self.handle, data, address)

    def receive(self, size: int, peek: bool) -> tuple[bytes, Address | None]:
        """Receive without blocking, and return the bytes with the sender of a datagram."""
        return self.incarnation.kernel.receive_from(self.handle, size, peek)

    def unread(self) -> int:
        """Return the number of unread bytes of a stream, or the size of the next datagram."""
        return self.incarnation.kernel.unread(self.handle)

    def take_error(self) -> int:
        """Return the number of the pending error, or 0, and clear it."""
        return self.incarnation.kernel.take_error(self.handle)

    def shutdown(self, read: bool, write: bool) -> None:
        """End one or both directions."""
        self.listening &= not read
        self.incarnation.kernel.shutdown(self.handle, read, write)

    def readiness(self) -> int:
        """Return the bits that ``poll`` would report."""
        return self.incarnation.kernel.readiness(self.handle)

    def notify(self) -> None:
        """Tell the loops, pollers and threads that wait for this socket to test it again."""
        for loop, watch in self.watches.items():
            loop.poll_soon(watch)
        if self.pollers:
            for poller, descriptor in self.pollers:
                poller.poll_soon(descriptor)
        if self.waiters:
            wake_all(self.waiters)


def refuse_foreign(owner: Incarnation, what: str) -> None:
    """Refuse the use of an object that another incarnation has created."""
    refuse(
        f"using {what} of incarnation {owner.number} of host {owner.host.name!r}",
        "Hosts share modules and their globals. Create it in the program, or list its package in `private`",
    )


def descriptor_of(incarnation: Incarnation, file: Any) -> int:
    """Return a descriptor, or that of an object with ``fileno()``. A socket of another incarnation is refused."""
    if not isinstance(file, int):
        if not hasattr(file, "fileno"):
            raise TypeError("argument must be an int, or have a fileno() method.")
        if (
            isinstance(socket := getattr(file, "_open_socket", None), OpenSocket)
            and socket.incarnation is not incarnation
        ):
            refuse_foreign(socket.incarnation, "a socket")
        file = operator.index(file.fileno())
    if file < 0:
        raise ValueError(f"file descriptor cannot be a negative integer ({file})")
    return int(file)


def find_socket(incarnation: Incarnation, file: Any) -> OpenSocket:
    """Return the socket of a descriptor, or of an object with ``fileno()``. A real descriptor is refused."""
    descriptor = file if isinstance(file, int) else descriptor_of(incarnation, file)
    if (socket := incarnation.descriptors.get(descriptor)) is not None:
        return socket
    if 0 <= descriptor < FIRST_DESCRIPTOR:
        refuse("a real socket or descriptor", "Create sockets inside the program, not before the cluster")
    raise socket_error(errno.EBADF)
