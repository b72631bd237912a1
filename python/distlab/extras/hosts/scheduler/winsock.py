"""A proxy that gives the kernel's calls, which follow Linux, the errors of Windows. It sends the same packets."""

from __future__ import annotations

import errno
from collections.abc import Callable
from dataclasses import dataclass
from socket import SOCK_DGRAM
from typing import TYPE_CHECKING, Any, TypeVar

from .descriptors import HANG_UP, WRITABLE, Address, OpenSocket, error_code, socket_error

if TYPE_CHECKING:
    from ...._core import Kernel

__all__ = ["WinsockKernel"]

_R = TypeVar("_R")


@dataclass(slots=True)
class _State:
    is_connecting: bool = False  # whether a handshake is in flight, or has failed
    is_connected: bool = False  # whether one has succeeded
    is_reset: bool = False  # Linux reports a reset once, and Windows for every later call
    reads: bool = True  # until a shutdown
    writes: bool = True
    reuses_address: bool = False
    bound: Address | None = None  # by a call of bind


class WinsockKernel:
    """Has the methods of ``Kernel``, and one for ``select``. ``sockets`` are those of the incarnation, by handle."""

    def __init__(self, kernel: Kernel, sockets: dict[int, OpenSocket]) -> None:
        self._kernel, self._sockets = kernel, sockets
        self._states: dict[int, _State] = {}

    def __getattr__(self, name: str) -> Any:
        method = vars(self)[name] = getattr(self._kernel, name)
        return method

    def open(self, udp: bool) -> int:
        handle = self._kernel.open(udp)
        self._states[handle] = _State()
        # Old connections never keep a server from binding again, so programs do not set SO_REUSEADDR on Windows.
        self._kernel.set_reuse(handle, not udp, False)
        return handle

    def close(self, handle: int, abort: bool) -> None:
        self._states.pop(handle, None)
        self._kernel.close(handle, abort)

    def set_reuse(self, handle: int, address: bool, port: bool) -> None:
        self._state(handle).reuses_address = address
        self._kernel.set_reuse(handle, address or not self._is_udp(handle), port)

    def bind(self, handle: int, address: Address) -> None:
        state = self._state(handle)
        if not (state.bound or state.reuses_address or self._is_udp(handle)) and any(
            other.bound == address and not self._is_udp(key) for key, other in self._states.items()
        ):
            raise socket_error(errno.EADDRINUSE)
        self._call(self._kernel.bind, handle, address)
        state.bound = self._kernel.local(handle)

    def listen(self, handle: int, backlog: int) -> None:
        if not self._is_udp(handle):
            self._require_bound(handle)
        self._call(self._kernel.listen, handle, backlog)

    def accept(self, handle: int) -> tuple[int, Address]:
        accepted, peer = self._call(self._kernel.accept, handle)
        self._states[accepted] = _State(is_connected=True)
        return accepted, peer

    def connect(self, handle: int, address: Address) -> None:
        state = self._state(handle)
        try:
            self._call(self._kernel.connect, handle, address)
        except BlockingIOError:
            state.is_connecting = True
            self._check_handshake(handle)
            raise

    def peer(self, handle: int) -> Address:
        return self._call(self._kernel.peer, handle)

    def shutdown(self, handle: int, read: bool, write: bool) -> None:
        state = self._state(handle)
        self._call(self._kernel.shutdown, handle, read, write)
        state.reads, state.writes = state.reads and not read, state.writes and not write

    def take_error(self, handle: int) -> int:
        return self._translate(handle, self._call(self._kernel.take_error, handle))

    def send(self, handle: int, data: bytes, address: Address | None = None, /) -> int:
        return self._call(self._kernel.send, handle, data, address)

    def receive(self, handle: int, size: int) -> bytes:
        return self.receive_from(handle, size, False)[0]

    def receive_from(self, handle: int, size: int, peek: bool) -> tuple[bytes, Address | None]:
        state, is_cut = self._state(handle), False
        if self._sockets[handle].is_plain and (state.is_reset or not state.reads):
            raise socket_error(errno.ECONNRESET if state.reads else errno.ESHUTDOWN)
        if self._is_udp(handle):
            self._require_bound(handle)
            is_cut = self._kernel.unread(handle) > size
        received = self._call(self._kernel.receive_from, handle, size, peek)
        if is_cut:
            raise socket_error(errno.EMSGSIZE)
        return received

    def has_failed_to_connect(self, handle: int) -> bool:
        """Return whether the last handshake has failed, which ``select`` reports as an exceptional condition."""
        return self._state(handle).is_connecting and bool(self._kernel.readiness(handle) & HANG_UP)

    def take_changed(self) -> list[int] | None:
        changed = self._kernel.take_changed()
        for handle in changed or ():
            self._check_handshake(handle)
        return changed

    def _check_handshake(self, handle: int) -> None:
        if (state := self._states.get(handle)) is not None and state.is_connecting:
            state.is_connected = self._kernel.readiness(handle) & (WRITABLE | HANG_UP) == WRITABLE
            state.is_connecting = not state.is_connected

    def _state(self, handle: int) -> _State:
        if (state := self._states.get(handle)) is None:
            raise socket_error(errno.EBADF)
        return state

    def _is_udp(self, handle: int) -> bool:
        return handle in self._sockets and self._sockets[handle].kind == SOCK_DGRAM

    def _require_bound(self, handle: int) -> None:
        if not self._call(self._kernel.local, handle)[1]:
            raise socket_error(errno.EINVAL)

    def _call(self, method: Callable[..., _R], handle: int, *arguments: Any) -> _R:
        try:
            return method(handle, *arguments)
        except OSError as error:
            code = self._translate(handle, error_code(error))
        raise socket_error(code)

    def _translate(self, handle: int, code: int) -> int:
        """Return the error of Windows for one of the kernel, and record what it says about the connection."""
        if (state := self._states.get(handle)) is None:
            return code
        if self._is_udp(handle):
            return {errno.ECONNREFUSED: errno.ECONNRESET, errno.EDESTADDRREQ: errno.ENOTCONN}.get(code, code)
        if code == errno.ESHUTDOWN and state.writes:  # Linux has EPIPE for all of these
            code = errno.ECONNRESET if state.is_connected else errno.ENOTCONN
        state.is_reset |= code == errno.ECONNRESET
        return code
