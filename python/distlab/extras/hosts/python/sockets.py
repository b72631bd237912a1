"""The class of the sockets that programs create on a host."""

from __future__ import annotations

import contextlib
import errno
import math
import operator
import socket
import sys
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any

from ..interpreter import WINDOWS
from ..scheduler.current import current_incarnation, refuse, running
from ..scheduler.descriptors import READ_EVENTS, Address, OpenSocket, error_code, find_socket, socket_error
from ..scheduler.incarnation import Incarnation
from ..scheduler.resolver import parse_address, show_address
from . import transfers
from .pipes import UNIX
from .socket_options import control, get_option, set_option
from .transfers import MAX_WRITE, Call, byte_view, is_dropped, require_alive

__all__ = ["NON_BLOCKING", "SimulatedSocket", "socket_kind"]

NON_BLOCKING = getattr(socket, "SOCK_NONBLOCK", 0)

_TYPE_FLAGS = NON_BLOCKING | getattr(socket, "SOCK_CLOEXEC", 0)
_PROTOCOLS: dict[int, int] = {socket.SOCK_STREAM: socket.IPPROTO_TCP, socket.SOCK_DGRAM: socket.IPPROTO_UDP}
_MAX_BACKLOG = 4096  # net.core.somaxconn
_MAX_DATAGRAM = 65536

if TYPE_CHECKING:
    _Socket = socket.socket
else:  # a tool such as pytest-socket may have replaced the class for the duration of a test
    _Socket = next(cls for cls in socket.SocketType.__subclasses__() if cls.__module__ == "socket")


def socket_kind(kind: int) -> int:
    """Return the type of a new socket without its flags. Types other than streams and datagrams are refused."""
    kind = operator.index(kind) & ~_TYPE_FLAGS
    if kind not in _PROTOCOLS:
        if kind not in list(socket.SocketKind):
            raise socket_error(errno.EINVAL)
        name = "raw" if kind == socket.SOCK_RAW else socket.SocketKind(kind).name
        refuse(f"a {name} socket", "Hosts have stream and datagram sockets")
    return kind


def _open_socket(incarnation: Incarnation, family: int, kind: int, protocol: int) -> OpenSocket:
    """Create a socket, as the system call ``socket`` does."""
    if family == UNIX:
        refuse("a Unix socket with a path", "Use TCP on localhost, or socket.socketpair", works_in_command=True)
    if family in (socket.AF_INET6, socket.AF_UNSPEC) or family not in list(socket.AddressFamily):
        raise socket_error(errno.EAFNOSUPPORT)
    kind = socket_kind(kind)
    if family != socket.AF_INET:
        refuse(f"a socket of the family {socket.AddressFamily(family).name}", "Hosts have IPv4")
    if protocol not in (0, _PROTOCOLS[kind]):
        raise socket_error(errno.EPROTONOSUPPORT)
    return OpenSocket(incarnation, incarnation.kernel.open(kind == socket.SOCK_DGRAM), family, kind)


class SimulatedSocket(_Socket):
    """A ``socket.socket`` whose system calls go to the host's simulated kernel.

    The C object underneath never gets a descriptor. The names of the attributes avoid those of common subclasses.
    """

    _open_socket: OpenSocket
    _descriptor = -1
    _wait_limit: float | None = None
    _protocol = 0
    _hash = 0
    _fast_incarnation: Incarnation | bool = False
    """The incarnation that may call the kernel directly: set while the socket is open and plain."""
    _io_refs: int
    _closed: bool

    def __init__(self, family: int = -1, type: int = -1, proto: int = -1, fileno: int | None = None) -> None:  # noqa: A002
        incarnation = current_incarnation()
        require_alive(incarnation)
        family, kind, proto = operator.index(family), operator.index(type), operator.index(proto)
        kind = socket.SOCK_STREAM if kind == -1 else kind
        if fileno is None:
            proto = 0 if proto == -1 else proto
            fileno = _open_socket(incarnation, socket.AF_INET if family == -1 else family, kind, proto).new_descriptor()
        elif operator.index(fileno) < 0:
            raise ValueError("negative file descriptor")
        target = find_socket(incarnation, fileno)
        if target.family == socket.AF_UNSPEC:
            raise socket_error(errno.ENOTSOCK)
        self._open_socket, self._descriptor, self._hash = target, fileno, next(incarnation.serials)
        self._protocol = proto if proto != -1 else 0 if target.family == UNIX else _PROTOCOLS[target.kind]
        self._fast_incarnation = target.is_plain and incarnation
        self._io_refs, self._closed = 0, False
        self._wait_limit = 0.0 if kind & NON_BLOCKING else socket.getdefaulttimeout()
        target.blocking &= self._wait_limit is None

    def __hash__(self) -> int:
        return self._hash

    def __del__(self) -> None:
        if self._descriptor >= 0 and self._is_in_own_incarnation() and self._io_refs <= 0:
            with contextlib.suppress(OSError):
                SimulatedSocket._real_close(self)

    # -- attributes -----------------------------------------------------------------------------------

    @property
    def family(self) -> socket.AddressFamily:
        return socket.AddressFamily(self._open_socket.family)

    @property
    def type(self) -> socket.SocketKind:
        return socket.SocketKind(self._open_socket.kind)

    @property
    def proto(self) -> int:
        return self._protocol

    @property
    def timeout(self) -> float | None:
        return self._wait_limit

    def fileno(self) -> int:
        return self._descriptor

    def gettimeout(self) -> float | None:
        return self._wait_limit

    def getblocking(self) -> bool:
        return self._wait_limit != 0

    def settimeout(self, timeout: float | None, /) -> None:
        if timeout is not None:
            timeout = float(timeout if isinstance(timeout, float) else operator.index(timeout))
            if math.isnan(timeout):
                raise ValueError("Invalid value NaN (not a number)")
            if abs(timeout) >= 2**63 / 1e9:
                raise OverflowError("timeout doesn't fit into C timeval")
            if timeout < 0:
                raise ValueError("Timeout value out of range")
        if not is_dropped(self._open_socket.incarnation):
            self._wait_limit = timeout
            self._target().blocking = timeout is None

    def setblocking(self, flag: bool, /) -> None:
        SimulatedSocket.settimeout(self, None if flag else 0.0)

    def get_inheritable(self) -> bool:
        return self._descriptor in self._target().inheritable

    def setsockopt(self, level: int, option: int, value: Any, size: int | None = None, /) -> None:
        if size is not None and value is not None:
            raise TypeError("setsockopt() takes 4 arguments only if the third is None")
        if not is_dropped(self._open_socket.incarnation):
            set_option(self._target(), level, option, value if size is None else b"")

    def getsockopt(self, level: int, option: int, size: int = 0, /) -> Any:
        return get_option(self._target(), level, option, size)

    def getsockname(self) -> Any:
        target = self._target()
        if WINDOWS and not target.incarnation.kernel.local(target.handle)[1]:
            raise socket_error(errno.EINVAL)
        return "" if target.family == UNIX else show_address(target.incarnation.kernel.local(target.handle))

    def getpeername(self) -> Any:
        target = self._target()
        return "" if target.family == UNIX else show_address(target.incarnation.kernel.peer(target.handle))

    if sys.platform == "win32":

        def ioctl(self, code: int, option: Any, /) -> Any:
            if not is_dropped(self._open_socket.incarnation):
                control(self._target(), code, option)
            return 0

        def share(self, process_id: int, /) -> bytes:
            refuse("sharing a socket with another process", "Use socket.dup")

    # -- connections ----------------------------------------------------------------------------------

    def bind(self, address: Any, /) -> None:
        parsed, target = self._parse(address, "bind"), self._live_target()
        target.incarnation.kernel.bind(target.handle, parsed)

    def listen(self, backlog: int = 128, /) -> None:
        backlog, target = min(max(operator.index(backlog), 0), _MAX_BACKLOG), self._live_target()
        target.incarnation.kernel.listen(target.handle, backlog)
        target.listening = True

    def _accept(self) -> tuple[int, Any]:
        target = self._live_target()
        incarnation = target.incarnation
        handle, peer = Call(target, READ_EVENTS, self._wait_limit).repeat(
            "accept", lambda: incarnation.kernel.accept(target.handle)
        )
        accepted = OpenSocket(incarnation, handle, target.family, target.kind)
        accepted.options, accepted.timeouts, accepted.aborts = (
            dict(target.options),
            dict(target.timeouts),
            target.aborts,
        )
        return accepted.new_descriptor(), show_address(peer)

    def connect(self, address: Any, /) -> None:
        parsed = self._parse(address, "connect")
        transfers.connect(self._live_target(), parsed, self._wait_limit)

    def connect_ex(self, address: Any, /) -> int:
        parsed = self._parse(address, "connect_ex")
        try:
            transfers.connect(self._live_target(), parsed, self._wait_limit)
        except OSError as error:
            return error_code(error) or errno.EWOULDBLOCK  # the end of the timeout has no number
        return 0

    def shutdown(self, how: int, /) -> None:
        how = operator.index(how)
        if not is_dropped(self._open_socket.incarnation):
            target = self._target()
            if how not in (socket.SHUT_RD, socket.SHUT_WR, socket.SHUT_RDWR):
                raise socket_error(errno.EINVAL)
            target.shutdown(how != socket.SHUT_WR, how != socket.SHUT_RD)

    def close(self) -> None:
        if self._descriptor >= 0 and self._is_in_own_incarnation():  # elsewhere the caller is usually a finalizer
            super().close()

    def _decref_socketios(self) -> None:
        if self._is_in_own_incarnation():
            super()._decref_socketios()  # type: ignore[misc]

    def _real_close(self) -> None:
        descriptor, self._descriptor, self._fast_incarnation = self._descriptor, -1, False
        if descriptor >= 0:
            self._open_socket.close(descriptor)

    def detach(self) -> int:
        descriptor = self._descriptor
        if not is_dropped(self._open_socket.incarnation):
            self._descriptor, self._fast_incarnation, self._closed = -1, False, True
        return descriptor

    # -- sending --------------------------------------------------------------------------------------

    def send(self, data: Any, flags: int = 0, /) -> int:
        target = self._open_socket
        incarnation = target.incarnation
        if running.incarnation is self._fast_incarnation and not (
            flags or target.blocking or running.collecting or incarnation.ended
        ):
            try:
                return incarnation.kernel.send(target.handle, data if type(data) is bytes else _first_bytes(data))
            except BlockingIOError:
                pass
        return transfers.send(self._target(), data, self._wait_limit, operator.index(flags))

    def sendall(self, data: Any, flags: int = 0, /) -> None:
        transfers.send(self._target(), data, self._wait_limit, operator.index(flags), whole=True)

    def sendto(self, data: Any, /, *arguments: Any) -> int:
        if len(arguments) not in (1, 2):
            raise TypeError(f"sendto() takes 2 or 3 arguments ({len(arguments) + 1} given)")
        flags = operator.index(arguments[0]) if len(arguments) == 2 else 0
        address = None if is_dropped(self._open_socket.incarnation) else self._parse(arguments[-1], "sendto")
        return transfers.send(self._target(), data, self._wait_limit, flags, address)

    def sendmsg(
        self, buffers: Iterable[Any], ancillary: Iterable[Any] = (), flags: int = 0, address: Any = None, /
    ) -> int:
        target, parts, size = self._target(), [], 0
        for buffer in buffers:
            parts.append(byte_view(buffer) if target.blocking else _first_bytes(buffer))
            size += len(parts[-1])
            if size >= MAX_WRITE and not target.blocking:
                break
        if list(ancillary) and not is_dropped(target.incarnation):
            refuse("ancillary data in sendmsg", works_in_command=True)
        if address is None:
            return SimulatedSocket.send(self, b"".join(parts), flags)
        return SimulatedSocket.sendto(self, b"".join(parts), flags, address)

    def sendfile(self, file: Any, offset: int = 0, count: int | None = None) -> int:
        return self._sendfile_use_send(file, offset, count)  # type: ignore[attr-defined,no-any-return]

    # -- receiving ------------------------------------------------------------------------------------

    def recv(self, size: int, flags: int = 0, /) -> bytes:
        target = self._open_socket
        incarnation = target.incarnation
        if (
            running.incarnation is self._fast_incarnation
            and not (flags or running.collecting or incarnation.ended)
            and size > 0
        ):
            try:
                return incarnation.kernel.receive(target.handle, size)
            except BlockingIOError:
                pass
        if _checked_size(size, "recv") == 0:
            return b""
        return transfers.receive(self._target(), size, self._wait_limit, operator.index(flags))[0]

    def recvfrom(self, size: int, flags: int = 0, /) -> tuple[bytes, Any]:
        size = _checked_size(size, "recvfrom")
        data, sender = transfers.receive(self._target(), size, self._wait_limit, operator.index(flags))
        return data, sender and show_address(sender)

    def recv_into(self, buffer: Any, nbytes: int = 0, flags: int = 0) -> int:
        with _writable_view(buffer, nbytes, "recv_into") as view:
            if flags or not view:
                return self._receive_into([view], flags)[0] if view else 0
            data = SimulatedSocket.recv(self, len(view))
            view[: len(data)] = data
        return len(data)

    def recvfrom_into(self, buffer: Any, nbytes: int = 0, flags: int = 0) -> tuple[int, Any]:
        with _writable_view(buffer, nbytes, "recvfrom_into") as view:
            count, _, _, sender = self._receive_into([view], flags)
        return count, sender

    def recvmsg(self, size: int, ancillary_size: int = 0, flags: int = 0, /) -> tuple[bytes, list[Any], int, Any]:
        buffer = bytearray(_checked_size(size, "recvmsg"))
        count, ancillary, result_flags, sender = SimulatedSocket.recvmsg_into(self, [buffer], ancillary_size, flags)
        return bytes(buffer[:count]), ancillary, result_flags, sender

    def recvmsg_into(
        self, buffers: Iterable[Any], ancillary_size: int = 0, flags: int = 0, /
    ) -> tuple[int, list[Any], int, Any]:
        if operator.index(ancillary_size) < 0:
            raise ValueError("invalid ancillary data buffer length")
        return self._receive_into([_writable_view(it, 0, "recvmsg_into") for it in buffers], flags)

    def _receive_into(self, views: list[memoryview], flags: int) -> tuple[int, list[Any], int, Any]:
        """Fill buffers in order, and return what ``recvmsg_into`` does."""
        target, room = self._target(), sum(map(len, views))
        size = _MAX_DATAGRAM if target.kind == socket.SOCK_DGRAM and not WINDOWS else room
        data, sender = transfers.receive(target, size, self._wait_limit, operator.index(flags))
        stored = transfers.scatter(data, views)
        count = len(data) if flags & socket.MSG_TRUNC else stored
        return count, [], int(socket.MSG_TRUNC) if len(data) > room else 0, sender and show_address(sender)

    # -- checks ---------------------------------------------------------------------------------------

    def _is_in_own_incarnation(self) -> bool:
        return running.incarnation is self._open_socket.incarnation and not running.collecting

    def _target(self) -> OpenSocket:
        """Return the open socket, or raise ``EBADF`` if the descriptor is closed."""
        if self._descriptor not in self._open_socket.incarnation.descriptors:
            raise socket_error(errno.EBADF)
        return self._open_socket

    def _live_target(self) -> OpenSocket:
        require_alive(self._open_socket.incarnation)
        return self._target()

    def _parse(self, address: Any, caller: str) -> Address:
        require_alive(self._open_socket.incarnation)
        if self._open_socket.family == UNIX:
            refuse("a Unix socket with a path", "Use TCP on localhost", works_in_command=True)
        return parse_address(self._open_socket.incarnation, address, caller)


if WINDOWS:  # programs test for these methods
    del SimulatedSocket.sendmsg, SimulatedSocket.recvmsg, SimulatedSocket.recvmsg_into


def _first_bytes(data: Any) -> bytes:
    """Return as much of a buffer as one write can take."""
    return byte_view(data)[:MAX_WRITE].tobytes()


def _checked_size(size: int, caller: str) -> int:
    if operator.index(size) < 0:
        raise ValueError(f"negative buffersize in {caller}")
    return size


def _writable_view(buffer: Any, size: int, caller: str) -> memoryview:
    """Return a view of the first ``size`` bytes of a buffer, or of all if that is 0."""
    view = byte_view(buffer)
    if view.readonly:
        raise TypeError(f"{caller}() argument 'buffer' must be read-write bytes-like object")
    if _checked_size(size, caller) > len(view):
        raise ValueError("buffer too small for requested bytes")
    return view[:size] if size else view
