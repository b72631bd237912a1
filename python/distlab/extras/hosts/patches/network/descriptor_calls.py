"""Replaces the functions of ``os``, ``fcntl`` and ``socket`` that take a descriptor, for simulated descriptors.

Also replaces ``os.pipe``, ``os.pipe2`` and ``os.eventfd``, with which threads wake each other's pollers. Their real
descriptors could not be polled on a host, and reading one would block the process. ``open`` and ``os.dup2``
of a simulated descriptor are refused.
"""

from __future__ import annotations

import _io
import _socket
import contextlib
import errno
import importlib
import operator
import os
import stat
import struct
import sys
from collections.abc import Callable
from typing import Any

from ...python import transfers
from ...python.pipes import EventCounter, PipeEnd, open_pipe
from ...python.sockets import SimulatedSocket
from ...python.transfers import byte_view, is_dropped, require_alive
from ...scheduler.current import refuse
from ...scheduler.descriptors import FIRST_DESCRIPTOR, OpenSocket, descriptor_of, find_socket, os_error
from ...scheduler.incarnation import Incarnation
from ..tools.redirect import redirect_builtin

_NON_BLOCKING = getattr(os, "O_NONBLOCK", 0)


def install() -> None:
    """Install the patch."""
    calls: dict[str, Callable[..., Any]] = {
        "read": _read,
        "readv": _read_into_buffers,
        "readinto": lambda target, _, buffer, /: _read_into_buffers(target, _, [buffer]),
        "write": lambda target, _, data, /: transfers.send(target, data),
        "writev": lambda target, _, buffers, /: transfers.send(target, b"".join(buffers)),
        "sendfile": _send_file,
        "eventfd_read": lambda target, _: int.from_bytes(_read(target, _, 8), sys.byteorder),
        "eventfd_write": _write_count,
        "close": _close,
        "dup": _duplicate,
        "fstat": _status,
        "get_blocking": lambda target, _: target.blocking,
        "set_blocking": _set_blocking,
        "get_inheritable": lambda target, descriptor: descriptor in target.inheritable,
        "set_inheritable": _set_inheritable,
        "get_handle_inheritable": lambda target, descriptor: descriptor in target.inheritable,
        "set_handle_inheritable": _set_inheritable,
    }
    for name, simulated in calls.items():
        if hasattr(os, name):
            _redirect(getattr(os, name), simulated)
    _redirect(
        _io.open,
        lambda *_, **__: refuse("open() of a socket or pipe", "Use socket.makefile, or os.read", works_in_command=True),
    )
    _redirect(os.dup2, lambda *_, **__: refuse("os.dup2 of a socket or pipe", "Use os.dup", works_in_command=True))
    _redirect(_socket.close, _close)
    _redirect(_socket.dup, _duplicate)
    with contextlib.suppress(ImportError):
        fcntl = importlib.import_module("fcntl")
        _redirect(fcntl.fcntl, _fcntl)
        _redirect(fcntl.ioctl, _ioctl)
    if sys.platform == "win32":
        _redirect(importlib.import_module("msvcrt").setmode, lambda target, _, mode, /: os.O_BINARY)
    creators: dict[str, Callable[..., Any]] = {
        "pipe": lambda incarnation: _pipe(incarnation, 0),
        "pipe2": _pipe,
        "eventfd": _eventfd,
    }
    for name, simulated in creators.items():
        if hasattr(os, name):
            redirect_builtin(getattr(os, name), simulated)


def _redirect(function: Any, simulated: Callable[..., Any]) -> None:
    """Call ``simulated`` with the open socket and the arguments if the first of them is a simulated descriptor."""

    def dispatch(incarnation: Incarnation, *arguments: Any, **options: Any) -> Any:
        file = arguments[0] if arguments else options.get("fd")
        if not (isinstance(file, SimulatedSocket) or (isinstance(file, int) and file >= FIRST_DESCRIPTOR)):
            return real(*arguments, **options)
        if not arguments:
            del options["fd"]
        if simulated is _close and is_dropped(incarnation):
            return None  # the descriptor may be one of another host
        descriptor = descriptor_of(incarnation, file)
        if descriptor not in incarnation.descriptors and function not in (_socket.close, _socket.dup):
            raise os_error(errno.EBADF)  # on Windows, sockets have another error
        return simulated(find_socket(incarnation, descriptor), descriptor, *arguments[1:], **options)

    real = redirect_builtin(function, dispatch)


def _pipe(incarnation: Incarnation, flags: int, /) -> tuple[int, int]:
    require_alive(incarnation)
    reader, writer = open_pipe(incarnation)
    reader.blocking = writer.blocking = not operator.index(flags) & _NON_BLOCKING
    return reader.new_descriptor(), writer.new_descriptor()


def _eventfd(incarnation: Incarnation, initval: int, flags: int = 0) -> int:
    require_alive(incarnation)
    counter = EventCounter(incarnation, operator.index(initval), bool(operator.index(flags) & os.EFD_SEMAPHORE))
    counter.blocking = not flags & _NON_BLOCKING
    return counter.new_descriptor()


def _read(target: OpenSocket, _: int, size: int, /) -> bytes:
    if operator.index(size) < 0:
        raise os_error(errno.EINVAL)
    return transfers.receive(target, size)[0] if size else b""


def _read_into_buffers(target: OpenSocket, descriptor: int, buffers: Any, /) -> int:
    views = [byte_view(it) for it in buffers]
    return transfers.scatter(_read(target, descriptor, sum(map(len, views))), views)


def _write_count(target: OpenSocket, _: int, value: int) -> None:
    transfers.send(target, operator.index(value).to_bytes(8, sys.byteorder))


def _send_file(target: OpenSocket, _: int, in_fd: int, offset: int | None, count: int) -> int:
    start = os.lseek(in_fd, 0, os.SEEK_CUR) if offset is None else offset
    data = os.pread(in_fd, min(count, transfers.MAX_WRITE), start)
    sent = transfers.send(target, data) if data else 0
    if offset is None:
        os.lseek(in_fd, start + sent, os.SEEK_SET)
    return sent


def _close(target: OpenSocket, descriptor: int) -> None:
    target.close(descriptor)


def _duplicate(target: OpenSocket, _: int) -> int:
    require_alive(target.incarnation)
    return target.new_descriptor()


def _status(target: OpenSocket, _: int) -> os.stat_result:
    kind = stat.S_IFIFO if isinstance(target, PipeEnd) else 0 if isinstance(target, EventCounter) else stat.S_IFSOCK
    return os.stat_result((kind | 0o600, target.handle, 0, 1, 0, 0, 0, 0, 0, 0))


def _set_blocking(target: OpenSocket, _: int, blocking: bool, /) -> None:
    if not is_dropped(target.incarnation):
        target.blocking = bool(blocking)


def _set_inheritable(target: OpenSocket, descriptor: int, inheritable: bool, /) -> None:
    if not is_dropped(target.incarnation):
        (target.inheritable.add if inheritable else target.inheritable.discard)(descriptor)


def _fcntl(target: OpenSocket, descriptor: int, command: int, argument: int = 0, /) -> int:
    import fcntl

    if command == fcntl.F_GETFL:
        mode = os.O_RDWR if not isinstance(target, PipeEnd) else os.O_WRONLY if target.writes else os.O_RDONLY
        return mode | (0 if target.blocking else _NON_BLOCKING)
    if command == fcntl.F_GETFD:
        return 0 if descriptor in target.inheritable else fcntl.FD_CLOEXEC
    if command in (fcntl.F_DUPFD, fcntl.F_DUPFD_CLOEXEC):
        return _duplicate(target, descriptor)
    if command == fcntl.F_SETFL:
        _set_blocking(target, descriptor, not argument & _NON_BLOCKING)
    elif command == fcntl.F_SETFD:
        _set_inheritable(target, descriptor, not argument & fcntl.FD_CLOEXEC)
    else:
        refuse(f"the fcntl command {command} on a socket or pipe")
    return 0


def _ioctl(target: OpenSocket, descriptor: int, request: int, argument: Any = 0, mutate: bool = True, /) -> int | bytes:
    import termios

    if request not in (termios.FIONREAD, termios.FIONBIO):
        raise os_error(errno.ENOTTY)
    if isinstance(argument, int):
        raise os_error(errno.EFAULT)
    view = byte_view(argument.encode() if isinstance(argument, str) else argument)
    result = view.tobytes()
    if request == termios.FIONBIO:
        _set_blocking(target, descriptor, not any(result[:4]))
    else:
        result = (struct.pack("i", target.unread()) + result[4:])[: len(view)]
    if view.readonly or not mutate:
        return result
    view[:] = result
    return 0
