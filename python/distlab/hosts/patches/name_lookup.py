"""Replaces the name lookups of the module ``socket``."""

from __future__ import annotations

import _socket
import socket
from typing import Any

from ..life import Life
from ..resolver import dotted, resolve
from .redirect import redirect_builtin

_PROTOCOLS = ((socket.SOCK_STREAM, socket.IPPROTO_TCP), (socket.SOCK_DGRAM, socket.IPPROTO_UDP))


def install() -> None:
    """Install the patch."""
    redirect_builtin(_socket.getaddrinfo, _getaddrinfo)


def _getaddrinfo(
    life: Life, host: Any, port: Any, family: int = 0, kind: int = 0, proto: int = 0, flags: int = 0
) -> Any:
    ip = dotted(resolve(host or ("" if flags & socket.AI_PASSIVE else "localhost")))
    return [(socket.AF_INET, it, number, "", (ip, int(port or 0))) for it, number in _PROTOCOLS if kind in (0, it)]
