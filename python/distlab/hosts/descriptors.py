"""A host's open sockets, by descriptor, with the event loops and threads that wait for them."""

from __future__ import annotations

import errno
import os
from asyncio import Handle
from typing import TYPE_CHECKING, Any

from .current import refuse
from .threads import Waiters, wake_all

if TYPE_CHECKING:
    from .life import Life
    from .loop import Loop

__all__ = ["FIRST_DESCRIPTOR", "READ_EVENTS", "WRITE_EVENTS", "OpenSocket", "Watch", "find_socket", "os_error"]

FIRST_DESCRIPTOR = 10**9
"""The lowest simulated descriptor. No real one is this high, so C code that is given one gets ``EBADF``."""

READABLE, WRITABLE, ERROR, HANG_UP = 0x1, 0x4, 0x8, 0x10
READ_EVENTS = READABLE | ERROR | HANG_UP
WRITE_EVENTS = WRITABLE | ERROR | HANG_UP


def os_error(number: int) -> OSError:
    """Return the exception for an error number."""
    return OSError(number, os.strerror(number))


class Watch:
    """The callbacks that one event loop has registered for a socket."""

    __slots__ = ("reader", "socket", "writer")

    def __init__(self, socket: OpenSocket) -> None:
        self.socket = socket
        self.reader: Handle | None = None
        self.writer: Handle | None = None


class OpenSocket:
    """A socket of the kernel, which one or more descriptors refer to."""

    def __init__(self, life: Life, handle: int, family: int, kind: int) -> None:
        self.life, self.handle, self.family, self.kind = life, handle, family, kind
        self.options: dict[tuple[int, int], int | bytes] = {}
        self.aborts = False  # whether closing resets the connection
        self.watches: dict[Loop, Watch] = {}
        self.waiters: Waiters = {}
        self._descriptors = 0
        life.sockets[handle] = self

    def new_descriptor(self) -> int:
        """Return another descriptor for this socket."""
        descriptor = FIRST_DESCRIPTOR + next(self.life.serials)
        self.life.descriptors[descriptor] = self
        self._descriptors += 1
        return descriptor

    def close(self, descriptor: int) -> None:
        """Release a descriptor. The socket is closed with its last one."""
        del self.life.descriptors[descriptor]
        self._descriptors -= 1
        if not self._descriptors:
            del self.life.sockets[self.handle]
            self.life.kernel.close(self.handle, self.aborts)
            for watch in self.watches.values():
                watch.reader = watch.writer = None
            self.notify()

    def readiness(self) -> int:
        """Return the bits that ``poll`` would report."""
        return self.life.kernel.readiness(self.handle)

    def notify(self) -> None:
        """Tell the loops and threads that wait for this socket to test it again."""
        for loop, watch in self.watches.items():
            loop.poll_soon(watch)
        if self.waiters:
            wake_all(self.waiters)


def find_socket(life: Life, file: Any) -> OpenSocket:
    """Return the socket of a descriptor, or of an object with ``fileno()``. A real descriptor is refused."""
    descriptor = file if isinstance(file, int) else file.fileno()
    if (socket := life.descriptors.get(descriptor)) is not None:
        return socket
    if 0 <= descriptor < FIRST_DESCRIPTOR:
        refuse("a real socket or descriptor", "Create sockets inside the program, not before the cluster")
    raise os_error(errno.EBADF)
