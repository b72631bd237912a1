"""Replaces the creation of ``socket.socket`` objects."""

from __future__ import annotations

import _socket
import socket
from typing import Any

from ..current import running
from ..sockets import SimulatedSocket


def install() -> None:
    """Install the patch."""
    socket.socket.__new__ = staticmethod(_new_socket)  # type: ignore[assignment,method-assign]


def _new_socket(cls: Any, *arguments: Any, **options: Any) -> Any:
    return _socket.socket.__new__(cls if running.life is None else SimulatedSocket)
