"""Refuses a host the use of real sockets: those created outside of hosts, and those of the class ``_socket.socket``.

Replaces the methods of ``_socket.socket`` and ``ssl.SSLSocket`` that make a system call, ``syslog``, ``open`` and
the functions of ``os`` that take a descriptor. The check comes first, so audit hooks do not see a call that is refused.

A shared module that is imported for a host runs outside of the simulation (see ``imports.py``). It is refused the
resolver and the network too, but may bind to any free port on loopback, with which libraries probe for IPv6.
"""

from __future__ import annotations

import _io
import _socket
import contextlib
import errno
import importlib
import os
import socket
import stat
import sys
from collections.abc import Callable
from functools import partial, wraps
from types import BuiltinMethodType, ModuleType
from typing import Any, NoReturn

from ...interpreter import WINDOWS
from ...python.sockets import SimulatedSocket
from ...scheduler.current import callers, in_finalizer, refuse, running
from ...scheduler.descriptors import socket_error
from ...scheduler.finalizers import finalizers
from ..process.standard_input import refuse_input
from ..tools.builtin_classes import set_class_attribute
from ..tools.redirect import builtin_functions, redirect_attribute, redirect_builtin

_TRANSFERS = (
    *("_accept", "bind", "connect", "connect_ex", "listen"),
    *("recv", "recv_into", "recvfrom", "recvfrom_into", "recvmsg", "recvmsg_into"),
    *("send", "sendall", "sendmsg", "sendmsg_afalg", "sendto", "share"),
)
_ADDRESSING = ("bind", "connect", "connect_ex", "sendmsg", "sendto")
_RELEASES = ("close", "detach", "shutdown")
_SETTINGS = ("ioctl", "setblocking", "setsockopt", "settimeout")
_LOOKUPS = ("getaddrinfo", "gethostbyaddr", "gethostbyname", "gethostbyname_ex", "getnameinfo")
_TLS_TRANSFERS = ("do_handshake", "read", "send", "unwrap", "verify_client_post_handshake", "write")

_DESCRIPTOR_FUNCTIONS = {
    "read": ("fd",),
    "readinto": ("fd",),
    "readv": ("fd",),
    "write": ("fd",),
    "writev": ("fd",),
    "sendfile": ("out_fd", "in_fd"),
    "splice": ("src", "dst"),
    "close": ("fd",),
}
"""The functions of ``os`` that work on a socket, with the names of their leading parameters that are descriptors."""

_LOOPBACK_PAIRS = {
    ("socket", "socketpair"),
    ("socket", "_fallback_socketpair"),
    ("twisted.internet._signals", "_SocketWaker.__init__"),
}
"""The functions that connect two sockets of their own on Windows, which has no system call for that."""

_LAST_STANDARD_STREAM = 2  # a service manager may connect these to sockets

_SYSTEM = sys.modules[os.name]  # defines the functions of `os`, which other tools may have wrapped there
_real_fileno = _socket.socket.fileno
_real_fstat = os.fstat


def install() -> None:
    """Install the patch."""
    guards = {
        name: _guard_method(getattr(_socket.socket, name), releases=name in _RELEASES)
        for name in (*_TRANSFERS, *_SETTINGS, *_RELEASES)
        if hasattr(_socket.socket, name)
    }
    for name, guard in guards.items():
        set_class_attribute(_socket.socket, name, guard)
    set_class_attribute(_socket.socket, "__init__", _guard_creation(_socket.socket.__init__))
    _guard_bound_methods(guards)
    for name in ("close", "detach"):
        _guard_release(name)
    with contextlib.suppress(ImportError):  # Python may be built without OpenSSL
        import ssl

        for name in _TLS_TRANSFERS:
            setattr(ssl.SSLSocket, name, _guard_tls_method(getattr(ssl.SSLSocket, name)))
    for name, parameters in _DESCRIPTOR_FUNCTIONS.items():
        if hasattr(_SYSTEM, name):
            _guard_function(_SYSTEM, name, parameters)
    for name in ("close", "dup"):
        _guard_function(_socket, name, ("integer",))
    _guard_open()
    for name in _LOOKUPS:  # on a host, name_lookup.py takes these calls first
        refused, check = partial(_refuse_lookup, name), partial(finalizers.check_address, name)
        redirect_builtin(getattr(_socket, name), refused, during_imports=True, check_outside=check)
    with contextlib.suppress(ImportError):  # Windows has none
        redirect_builtin(importlib.import_module("syslog").syslog, _refuse_system_log, during_imports=True)


def _refuse_system_log(*_: Any) -> NoReturn:
    refuse("syslog, which uses a real socket,", "Log to a stream or a file")


def _refuse_socket(call: str) -> NoReturn:
    refuse(f"{call} on a real socket", "Create sockets, clients and connection pools inside the program")


def _refuse_lookup(name: str, /, *_: Any, **__: Any) -> NoReturn:
    refuse(f"socket.{name} with the real resolver")


def _stays_local(method: str, arguments: tuple[Any, ...]) -> bool:
    """Return whether a call of a socket's method has no effect on the network."""
    address = arguments[0] if method == "bind" and arguments else None
    is_probe = isinstance(address, tuple) and address[:2] in (("127.0.0.1", 0), ("::1", 0))
    functions = ((frame.f_globals.get("__name__"), frame.f_code.co_qualname) for frame in callers())
    is_pair = WINDOWS and not _LOOPBACK_PAIRS.isdisjoint(functions)
    return is_probe or is_pair or method in _SETTINGS or method in _RELEASES


def _guard_creation(real: Callable[..., None]) -> Callable[..., None]:
    state = running  # a local reference outlives the module's globals when the interpreter exits

    @wraps(real)
    def guard(self: Any, /, *arguments: Any, **options: Any) -> None:
        if state.incarnation is not None:
            refuse("creating a real socket", "Use socket.socket, not _socket.socket")
        real(self, *arguments, **options)

    return guard


def _guard_method(real: Callable[..., Any], *, releases: bool) -> Callable[..., Any]:
    """Wrap a method of a socket. One that ``releases`` the socket stays available to finalizers."""
    state, check_address = running, finalizers.check_address if real.__name__ in _ADDRESSING else None

    @wraps(real)
    def guard(self: Any, /, *arguments: Any, **options: Any) -> Any:
        if state.incarnation is not None:
            if isinstance(self, SimulatedSocket):  # called through the class, as in `socket.socket.send(self, data)`
                return getattr(SimulatedSocket, real.__name__)(self, *arguments, **options)
            is_open = _real_fileno(self) >= 0
            if is_open and not (releases and in_finalizer()):
                _refuse_socket(real.__name__.lstrip("_"))
            if not is_open and not releases:  # connect and sendto would ask the resolver before they notice
                raise socket_error(errno.EBADF)
        elif state.importer is not None and not state.collecting and not _stays_local(real.__name__, arguments):
            _refuse_socket(real.__name__.lstrip("_"))
        elif check_address is not None:
            check_address(real.__name__)
        return real(self, *arguments, **options)

    return guard


def _guard_tls_method(real: Callable[..., Any]) -> Callable[..., Any]:
    """Wrap a method of ``ssl.SSLSocket``. On a simulated socket, the original reaches a simulated connection."""
    guarded, simulated_class = _guard_method(real, releases=False), SimulatedSocket

    @wraps(real)
    def guard(self: Any, /, *arguments: Any, **options: Any) -> Any:
        return (real if isinstance(self, simulated_class) else guarded)(self, *arguments, **options)

    return guard


def _guard_release(name: str) -> None:
    """Guard a method of ``socket.socket`` that would mark the socket as closed before its base class refuses."""

    def guard(_: object, sock: socket.socket, /) -> Any:
        if _real_fileno(sock) >= 0 and not in_finalizer():
            _refuse_socket(name)
        return real(sock)

    real = redirect_attribute(socket.socket, name, guard)


def _guard_bound_methods(guards: dict[str, Callable[..., Any]]) -> None:
    """Guard the methods that were bound before the class was changed, as in ``send = sock.send``."""
    for it in builtin_functions():
        if type(it) is BuiltinMethodType and issubclass(type(it.__self__), _socket.socket) and it.__name__ in guards:
            bound = guards[it.__name__].__get__(it.__self__)
            redirect_builtin(it, lambda _, *arguments, bound=bound: bound(*arguments), during_imports=True)


def _guard_function(module: ModuleType, name: str, parameters: tuple[str, ...]) -> None:
    def guard(_: object, /, *arguments: Any, **options: Any) -> Any:
        descriptors = (*arguments[: len(parameters)], *map(options.get, parameters))
        if name.startswith("read") and descriptors[0] == 0:
            refuse_input()
        takes_handle = WINDOWS and module is _socket  # there, a socket is not a descriptor
        if (takes_handle or any(map(_is_real_socket, descriptors))) and not (
            name == "close" and (running.incarnation is None or in_finalizer())
        ):
            _refuse_socket(f"os.{name}" if module is _SYSTEM else name)
        return real(*arguments, **options)

    real = redirect_builtin(getattr(module, name), guard, during_imports=True)


def _guard_open() -> None:
    def guard(_: object, /, *arguments: Any, **options: Any) -> Any:
        if _is_real_socket(arguments[0] if arguments else options.get("file")):
            _refuse_socket("open")
        return real(*arguments, **options)

    real = redirect_builtin(_io.open, guard, during_imports=True)


def _is_real_socket(descriptor: object) -> bool:
    if not isinstance(descriptor, int) or descriptor <= _LAST_STANDARD_STREAM:
        return False
    try:
        return stat.S_ISSOCK(_real_fstat(descriptor).st_mode)
    except (OSError, OverflowError):
        return False
