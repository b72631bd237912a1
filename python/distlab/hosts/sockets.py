"""The class of the sockets that programs create on a host."""

from __future__ import annotations

import errno
import socket
from collections.abc import Callable
from typing import Any, TypeVar

from .current import current_life, running
from .descriptors import READ_EVENTS, WRITE_EVENTS, OpenSocket, find_socket, os_error
from .resolver import parse_address, show_address
from .threads import wait_until

__all__ = ["SimulatedSocket"]

_R = TypeVar("_R")


class SimulatedSocket(socket.socket):
    """A ``socket.socket`` whose system calls go to the host's simulated kernel."""

    def __init__(self, family: int = -1, type: int = -1, proto: int = -1, fileno: int | None = None) -> None:
        kind = type
        life = current_life()
        if fileno is None:
            family, kind = socket.AF_INET if family == -1 else family, socket.SOCK_STREAM if kind == -1 else kind
            if family == socket.AF_INET6:
                raise os_error(errno.EAFNOSUPPORT)
            fileno = OpenSocket(life, life.kernel.open(kind == socket.SOCK_DGRAM), family, kind).new_descriptor()
        self._open, self._descriptor = find_socket(life, fileno), fileno
        self._kernel, self._handle = life.kernel, self._open.handle
        self._timeout = socket.getdefaulttimeout()
        self._io_refs, self._closed = 0, False

    family = property(lambda self: socket.AddressFamily(self._open.family))
    type = property(lambda self: socket.SocketKind(self._open.kind))

    def __hash__(self) -> int:
        return self._handle

    def fileno(self) -> int:
        return self._descriptor

    def gettimeout(self) -> float | None:
        return self._timeout

    def settimeout(self, timeout: float | None) -> None:
        self._timeout = timeout

    def setblocking(self, flag: bool) -> None:
        self._timeout = None if flag else 0.0

    def setsockopt(self, level: int, option: int, value: Any) -> None:
        self._open.options[level, option] = value

    def getsockopt(self, level: int, option: int) -> Any:
        if (level, option) == (socket.SOL_SOCKET, socket.SO_ERROR):
            return self._kernel.take_error(self._handle)
        return self._open.options.get((level, option), 0)

    def getsockname(self) -> Any:
        return show_address(self._kernel.local(self._handle))

    def getpeername(self) -> Any:
        return show_address(self._kernel.peer(self._handle))

    def bind(self, address: Any) -> None:
        self._kernel.bind(self._handle, parse_address(address))

    def listen(self, backlog: int = 128) -> None:
        self._kernel.listen(self._handle, max(backlog, 0))

    def _accept(self) -> tuple[int, Any]:
        handle, peer = self._blocking(READ_EVENTS, "accept", self._kernel.accept)
        return OpenSocket(self._open.life, handle, self.family, self.type).new_descriptor(), show_address(peer)

    def connect(self, address: Any) -> None:
        self._blocking(WRITE_EVENTS, "connect", self._kernel.connect, parse_address(address))

    def send(self, data: Any, flags: int = 0) -> int:
        return self._blocking(WRITE_EVENTS, "send", self._kernel.send, bytes(data))

    def sendall(self, data: Any, flags: int = 0) -> None:
        while data := data[self.send(data) :]:
            pass

    def sendto(self, data: Any, address: Any) -> int:
        return self._blocking(WRITE_EVENTS, "send", self._kernel.send, bytes(data), parse_address(address))

    def recv(self, size: int, flags: int = 0) -> bytes:
        return self._blocking(READ_EVENTS, "recv", self._kernel.receive, size)

    def recv_into(self, buffer: Any, size: int = 0, flags: int = 0) -> int:
        data = self.recv(size or len(buffer))
        buffer[: len(data)] = data
        return len(data)

    def recvfrom(self, size: int, flags: int = 0) -> tuple[bytes, Any]:
        data, sender = self._blocking(READ_EVENTS, "recv", self._kernel.receive_from, size, False)
        return data, sender and show_address(sender)

    def shutdown(self, how: int) -> None:
        self._kernel.shutdown(self._handle, how != socket.SHUT_WR, how != socket.SHUT_RD)

    def _real_close(self) -> None:
        if self._descriptor >= 0 and not running.collecting:
            self._open.close(self._descriptor)
            self._descriptor, self._handle = -1, 0

    def _blocking(self, events: int, what: str, call: Callable[..., _R], *arguments: Any) -> _R:
        """Make a system call, and repeat it when the socket is ready if it would block."""
        while True:
            try:
                return call(self._handle, *arguments)
            except BlockingIOError:
                if self._timeout == 0:
                    raise
            if not wait_until(lambda: self._open.readiness() & events, [self._open.waiters], self._timeout, what):
                raise TimeoutError("timed out")
