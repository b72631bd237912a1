"""Replaces the creation of ``socket.socket`` objects, also those of subclasses, and ``socket.socketpair``.

Also replaces the TLS connection that ``ssl.SSLContext.wrap_socket`` creates.
"""

from __future__ import annotations

import _socket
import contextlib
import errno
import functools
import socket
from typing import Any

from ...python.pipes import UNIX, open_socket_pair
from ...python.sockets import SimulatedSocket, socket_kind
from ...python.transfers import require_alive
from ...scheduler.current import refuse, running
from ...scheduler.descriptors import os_error
from ...scheduler.incarnation import Incarnation
from ..tools.redirect import redirect_attribute, redirect_builtin

_UNGUARDED_METHODS = "__init__ detach fileno getblocking getpeername getsockname getsockopt gettimeout"
"""The methods that ``real_sockets`` does not wrap. Its guards forward the others."""


def install() -> None:
    """Install the patch."""
    socket.socket.__new__ = staticmethod(_new_socket)  # type: ignore[method-assign]
    for name in _UNGUARDED_METHODS.split():
        _forward(name)
    if hasattr(_socket, "socketpair"):
        redirect_builtin(_socket.socketpair, _socket_pair)
    with contextlib.suppress(ImportError):  # Python may be built without OpenSSL
        _redirect_tls()


def _redirect_tls() -> None:
    import _ssl

    from ...python.tls import TlsConnection

    def wrap(_: Incarnation, context: object, sock: object, /, *arguments: Any, **options: Any) -> TlsConnection:
        if not isinstance(sock, SimulatedSocket):
            refuse("TLS on a real socket", "Create sockets inside the program")
        return TlsConnection(context, sock, *arguments, **options)

    redirect_attribute(_ssl._SSLContext, "_wrap_socket", wrap)


def _new_socket(cls: Any, *arguments: Any, **options: Any) -> Any:
    if running.incarnation is None:
        return _socket.socket.__new__(cls)
    return _socket.socket.__new__(_simulated_class(cls))


@functools.cache
def _simulated_class(cls: type) -> type:
    """Return a subclass of ``cls`` in which :class:`SimulatedSocket` comes right before ``socket.socket``."""
    if cls is socket.socket:
        return SimulatedSocket
    if issubclass(cls, SimulatedSocket):
        return cls
    return type(cls.__name__, (cls, SimulatedSocket), {"__module__": cls.__module__, "__qualname__": cls.__qualname__})


def _forward(name: str) -> None:
    """Make a call such as ``socket.socket.__init__(self)`` in a subclass reach the simulated method."""
    real, simulated = getattr(socket.socket, name), getattr(SimulatedSocket, name)

    @functools.wraps(real)
    def method(self: Any, /, *arguments: Any, **options: Any) -> Any:
        return (simulated if isinstance(self, SimulatedSocket) else real)(self, *arguments, **options)

    setattr(socket.socket, name, method)


def _socket_pair(
    incarnation: Incarnation, family: int = UNIX, kind: int = socket.SOCK_STREAM, protocol: int = 0, /
) -> Any:
    require_alive(incarnation)
    if family != UNIX:
        raise os_error(errno.EOPNOTSUPP if family == socket.AF_INET else errno.EAFNOSUPPORT)
    if protocol not in (0, UNIX):
        raise os_error(errno.EPROTONOSUPPORT)
    ends = open_socket_pair(incarnation, socket_kind(kind))
    return tuple(SimulatedSocket(family, kind, protocol, it.new_descriptor()) for it in ends)
