"""A proxy that applies variations to the system calls of sockets. Plain runs call the kernel directly."""

from __future__ import annotations

import errno
from socket import SOCK_STREAM
from typing import TYPE_CHECKING, Any

from ..descriptors import ERROR, HANG_UP, READ_HANG_UP, READABLE, WRITABLE, Address, socket_error
from .delays import is_program_running
from .streams import Stream

if TYPE_CHECKING:
    from ....._core import Kernel
    from ..incarnation import Incarnation

__all__ = ["VariedKernel", "plain_kernel"]


def plain_kernel(incarnation: Incarnation) -> Kernel:
    """Return the native kernel of an incarnation, also if a proxy has replaced it."""
    kernel: object = incarnation.kernel
    return kernel._kernel if isinstance(kernel, VariedKernel) else incarnation.kernel


class VariedKernel:
    """Has the methods of ``Kernel``. Datagrams, pipes and connections within a host keep their pieces and timing."""

    def __init__(self, incarnation: Incarnation) -> None:
        self._incarnation, self._kernel, self._variations = incarnation, incarnation.kernel, incarnation.variations
        self._streams: dict[int, Stream] = {}  # the connections to other hosts, by handle
        for handle in filter(self._is_tcp, incarnation.sockets):
            try:
                self._add(handle, self._kernel.peer(handle))
            except OSError:
                if self._is_connecting(handle):  # within a host, a handshake takes no time
                    self._streams[handle] = Stream(incarnation, handle)

    def __getattr__(self, name: str) -> Any:
        method = vars(self)[name] = getattr(self._kernel, name)
        return method

    def accept(self, handle: int) -> tuple[int, Address]:
        self._switch(handle)
        accepted, peer = self._kernel.accept(handle)
        if handle in self._incarnation.sockets:  # and not the listener with which a pipe is made
            self._add(accepted, peer)
        return accepted, peer

    def connect(self, handle: int, address: Address) -> None:
        self._switch(handle)
        if self._is_tcp(handle):
            self._add(handle, address)
        self._kernel.connect(handle, address)

    def close(self, handle: int, abort: bool) -> None:
        self._streams.pop(handle, None)
        self._kernel.close(handle, abort)

    def send(self, handle: int, data: bytes, address: Address | None = None, /) -> int:
        self._switch(handle)
        writes = self._variations.short_writes
        if writes is not None and data and (stream := self._stream(handle)) is not None:
            is_writable = self._kernel.readiness(handle) & (WRITABLE | ERROR | HANG_UP) == WRITABLE
            data = data[: writes.room(stream, len(data))] if is_writable else data
        count = self._kernel.send(handle, data, address)
        self._switch(handle)
        return count

    def receive(self, handle: int, size: int) -> bytes:
        self._switch(handle)
        data = self.receive_from(handle, size, False)[0]
        self._switch(handle)
        return data

    def receive_from(self, handle: int, size: int, peek: bool) -> tuple[bytes, Address | None]:
        if (stream := self._stream(handle)) is None:
            return self._kernel.receive_from(handle, size, peek)
        if self._has_hidden_bytes(stream):
            if not stream.arrived:
                raise socket_error(errno.EAGAIN)
            size = min(size, stream.arrived)
        data, sender = self._kernel.receive_from(handle, size, peek)
        stream.arrived -= 0 if peek else min(len(data), stream.arrived)
        stream.unacknowledged = 0
        return data, sender

    def unread(self, handle: int) -> int:
        stream = self._stream(handle)
        return stream.arrived if stream is not None and self._has_hidden_bytes(stream) else self._kernel.unread(handle)

    def readiness(self, handle: int) -> int:
        events = self._kernel.readiness(handle)
        if (stream := self._stream(handle)) is None:
            return events
        if events & READABLE and self._has_hidden_bytes(stream):  # the end of the stream comes after them
            events &= ~(HANG_UP | READ_HANG_UP | (0 if stream.arrived else READABLE))
        return events & ~WRITABLE if stream.is_full else events

    def _switch(self, handle: int) -> None:
        """Let other threads run at random. Pipes make several calls that belong together, and switch before them."""
        if (switches := self._variations.thread_switches) is not None:
            socket = self._incarnation.sockets.get(handle)
            if socket is not None and socket.is_plain:
                switches.at_system_call("socket")

    def _has_hidden_bytes(self, stream: Stream) -> bool:
        """Let new bytes arrive, and return whether the kernel has some that the program must not see yet."""
        splits, handle = self._variations.split_streams, stream.handle
        count = self._kernel.unread(handle)
        if splits is None or count <= stream.arrived or self._kernel.readiness(handle) & ERROR:
            stream.arrived = count
        elif not stream.is_delayed:
            splits.admit(stream, count - stream.arrived)
        return stream.arrived < count

    def _stream(self, handle: int) -> Stream | None:
        """Return the state of a connection to another host, or None for any other socket."""
        return self._streams.get(handle) if is_program_running(self._incarnation) else None

    def _is_tcp(self, handle: int) -> bool:
        socket = self._incarnation.sockets.get(handle)
        return socket is not None and socket.is_plain and socket.kind == SOCK_STREAM

    def _is_connecting(self, handle: int) -> bool:
        return not self._incarnation.sockets[handle].listening and not self._kernel.readiness(handle)

    def _add(self, handle: int, peer: Address) -> None:
        """Vary a connection if its peer is on another host. Where hosts share an address, the port tells."""
        incarnation, host = self._incarnation, self._incarnation.host
        others = [other.ip for other in host.site.hosts.values() if other is not host]
        if host.ip in others:
            ports = (self._kernel.local(own)[1] for own in incarnation.sockets if own != handle and self._is_tcp(own))
            is_remote = peer[1] not in ports
        else:
            is_remote = peer[0] in others
        if is_remote:
            self._streams.setdefault(handle, Stream(incarnation, handle))
