"""``setsockopt`` and ``getsockopt``, with the defaults and ranges of Linux.

Address reuse, keep-alive, ``SO_LINGER`` with a time of 0, and the timeouts have their effect. Options that only tune
performance, such as buffer sizes and ``TCP_NODELAY``, are stored and reported. All others give ``ENOPROTOOPT``, as on
a kernel that lacks them.
"""

from __future__ import annotations

import errno
import operator
import socket
import struct
import sys
from typing import Any

from ..interpreter import WINDOWS
from ..scheduler.descriptors import READ_EVENTS, WRITE_EVENTS, OpenSocket, socket_error
from .transfers import byte_view, require_alive

__all__ = ["control", "get_option", "set_option"]

_SOCKET, _IP, _TCP = socket.SOL_SOCKET, socket.IPPROTO_IP, socket.IPPROTO_TCP
_MAX_INT = 2**31 - 1
_BUFFER_SIZE = 256 * 1024
_TIMEVAL = struct.Struct("I" if WINDOWS else "ll")  # milliseconds, or seconds and microseconds
_LINGER = struct.Struct("HH" if WINDOWS else "ii")
_SIO_KEEPALIVE_VALS, _SIO_LOOPBACK_FAST_PATH = 0x98000004, 0x98000010

_FLAGS = {
    _SOCKET: "SO_REUSEADDR SO_REUSEPORT SO_KEEPALIVE SO_BROADCAST SO_OOBINLINE SO_DONTROUTE SO_EXCLUSIVEADDRUSE",
    _IP: "IP_MULTICAST_LOOP IP_BIND_ADDRESS_NO_PORT",
    _TCP: "TCP_NODELAY TCP_CORK TCP_QUICKACK",
}
_RANGES = {
    "TCP_KEEPIDLE": (1, 32767),
    "TCP_KEEPINTVL": (1, 32767),
    "TCP_KEEPCNT": (1, 127),
    "TCP_USER_TIMEOUT": (0, _MAX_INT),
    "IP_TTL": (1, 255),
}
_DEFAULTS: dict[int, dict[str, int | bytes]] = {
    _SOCKET: {
        "SO_RCVBUF": _BUFFER_SIZE,
        "SO_SNDBUF": _BUFFER_SIZE,
        "SO_PRIORITY": 0,
        "SO_LINGER": bytes(_LINGER.size),
        "SO_RCVTIMEO": bytes(_TIMEVAL.size),
        "SO_SNDTIMEO": bytes(_TIMEVAL.size),
    },
    _IP: {"IP_TOS": 0, "IP_TTL": 64, "IP_MULTICAST_TTL": 1, "IP_MULTICAST_LOOP": 1},
    _TCP: {
        "TCP_KEEPIDLE": 7200,
        "TCP_KEEPINTVL": 75,
        "TCP_KEEPCNT": 9,
        "TCP_USER_TIMEOUT": 0,
        "TCP_QUICKACK": 1,
        "TCP_MAXSEG": 65536,
        "TCP_DEFER_ACCEPT": 0,
        "TCP_FASTOPEN": 0,
        "TCP_NOTSENT_LOWAT": 0,
    },
}
_READ_ONLY = "SO_ERROR SO_TYPE SO_DOMAIN SO_PROTOCOL SO_ACCEPTCONN"

_INITIAL = {name: 0 for names in _FLAGS.values() for name in names.split()} | {
    name: value for values in _DEFAULTS.values() for name, value in values.items()
}
_NAMES = {
    (level, getattr(socket, name)): name
    for level in _FLAGS
    for name in (*_FLAGS[level].split(), *_DEFAULTS[level], *(_READ_ONLY.split() if level == _SOCKET else ()))
    if hasattr(socket, name)
}
if sys.platform == "darwin":
    _NAMES[_TCP, socket.TCP_KEEPALIVE] = "TCP_KEEPIDLE"


def set_option(target: OpenSocket, level: int, option: int, value: Any) -> None:
    """Set an option to an integer, or to the bytes of a C structure."""
    level, option = operator.index(level), operator.index(option)
    is_int = isinstance(value, int) and -_MAX_INT - 1 <= value <= _MAX_INT
    raw = struct.pack("i", value) if is_int else byte_view(value).tobytes()
    name = _find(target, level, option, errno.ENOPROTOOPT)
    if name not in _INITIAL:
        raise socket_error(errno.ENOPROTOOPT)
    initial = _INITIAL[name]
    size = len(initial) if isinstance(initial, bytes) else 1 if level == _IP or WINDOWS else 4
    if len(raw) < size:
        raise socket_error(errno.EFAULT if WINDOWS else errno.EINVAL)
    if isinstance(initial, bytes):
        target.options[name] = _set_structure(target, name, raw[:size])
    else:
        target.options[name] = _checked(level, name, struct.unpack_from("i", raw)[0] if len(raw) >= 4 else raw[0])
        _configure_kernel(target, name)


def get_option(target: OpenSocket, level: int, option: int, size: int) -> int | bytes:
    """Return an option as an integer if ``size`` is 0, and otherwise as at most that many bytes."""
    if not 0 <= operator.index(size) <= 1024:
        raise OSError("getsockopt buflen out of range")
    name = _find(target, operator.index(level), operator.index(option), errno.EOPNOTSUPP)
    if name == "SO_ERROR":
        require_alive(target.incarnation)
        value: int | bytes = target.take_error()
    elif name in _INITIAL:
        value = target.options.get(name, _INITIAL[name])
    else:
        protocol = _TCP if target.kind == socket.SOCK_STREAM else socket.IPPROTO_UDP
        value = {
            "SO_TYPE": int(target.kind),
            "SO_DOMAIN": int(target.family),
            "SO_PROTOCOL": protocol if target.family == socket.AF_INET else 0,
            "SO_ACCEPTCONN": int(target.listening),
        }[name]
    raw = value if isinstance(value, bytes) else struct.pack("i", value)
    return raw[:size] if size else int.from_bytes(raw[:4], sys.byteorder, signed=True)


def control(target: OpenSocket, code: int, option: Any) -> None:
    """Do what ``socket.ioctl`` does on Windows."""
    if code == _SIO_KEEPALIVE_VALS:
        enabled, idle_ms, interval_ms = map(operator.index, option)
        settings = max(idle_ms, 1) * 10**6, max(interval_ms, 1) * 10**6, int(target.options.get("TCP_KEEPCNT", 10))
        target.options["SO_KEEPALIVE"] = int(enabled != 0)
        target.incarnation.kernel.set_keep_alive(target.handle, settings if enabled else None)
    elif code != _SIO_LOOPBACK_FAST_PATH:
        raise ValueError(f"invalid ioctl command {code}")


def _find(target: OpenSocket, level: int, option: int, wrong_level: int) -> str:
    """Return the name of an option. ``wrong_level`` is the error for a protocol that the socket does not use."""
    if level != _SOCKET and target.family != socket.AF_INET:
        raise socket_error(errno.EOPNOTSUPP)
    if level not in _FLAGS or (level == _TCP and target.kind != socket.SOCK_STREAM):
        raise socket_error(wrong_level)
    if (name := _NAMES.get((level, option))) is None:
        raise socket_error(errno.ENOPROTOOPT)
    return name


def _checked(level: int, name: str, value: int) -> int:
    """Return the value that the system stores for an integer option."""
    if name in _FLAGS[level].split():
        return int(value != 0)
    if name in ("SO_RCVBUF", "SO_SNDBUF"):
        return value if WINDOWS else max(2 * min(value % 2**32, _BUFFER_SIZE), 2304 if name == "SO_RCVBUF" else 4608)
    if name in _RANGES and not _RANGES[name][0] <= value <= _RANGES[name][1]:
        raise socket_error(errno.EINVAL)
    return value


def _set_structure(target: OpenSocket, name: str, raw: bytes) -> bytes:
    """Apply ``SO_LINGER`` or a timeout, and return the value to store."""
    if name == "SO_LINGER":
        enabled, seconds = _LINGER.unpack(raw)
        target.aborts = enabled != 0 and seconds == 0
        return _LINGER.pack(enabled != 0, seconds)
    seconds, microseconds = divmod(_TIMEVAL.unpack(raw)[0] * 1000, 10**6) if WINDOWS else _TIMEVAL.unpack(raw)
    if not 0 <= microseconds < 10**6:
        raise socket_error(errno.EDOM)
    target.timeouts[READ_EVENTS if name == "SO_RCVTIMEO" else WRITE_EVENTS] = seconds + microseconds / 1e6 or None
    return raw


def _configure_kernel(target: OpenSocket, changed: str) -> None:
    """Pass the group of options that contains ``changed`` to the kernel, if the kernel implements it."""
    kernel, handle = target.incarnation.kernel, target.handle

    def value(name: str) -> int:
        return int(target.options.get(name, _INITIAL[name]))

    if "KEEP" in changed:
        settings = value("TCP_KEEPIDLE") * 10**9, value("TCP_KEEPINTVL") * 10**9, value("TCP_KEEPCNT")
        kernel.set_keep_alive(handle, settings if value("SO_KEEPALIVE") else None)
    elif "REUSE" in changed:
        kernel.set_reuse(handle, bool(value("SO_REUSEADDR")), bool(value("SO_REUSEPORT")))
    elif changed == "TCP_USER_TIMEOUT":
        kernel.set_user_timeout(handle, value(changed) * 10**6 or None)
