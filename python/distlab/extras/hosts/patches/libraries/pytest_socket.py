"""Refuses a host's sockets while pytest-socket has disabled sockets, since it blocks simulated ones too."""

from __future__ import annotations

import _socket
import socket
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from ...scheduler.current import refuse
from ..tools.after_import import after_import
from ..tools.redirect import redirect_attribute

_WHAT = "pytest-socket's replacement of socket.socket"
_ADVICE = "Mark the test with @pytest.mark.enable_socket, or use --allow-hosts, which does not affect simulated sockets"


def install() -> None:
    """Install the patch."""
    after_import("pytest_socket", _adapt)


@contextmanager
def suspended() -> Iterator[None]:
    """Restore the class of sockets during a block, so that patches reach it and not the plugin's replacement."""
    replacement = socket.socket
    if getattr(replacement, "__module__", None) == "pytest_socket":
        vars(socket)["socket"] = sys.modules["pytest_socket"]._true_socket
    try:
        yield
    finally:
        vars(socket)["socket"] = replacement


def _adapt(plugin: Any) -> None:
    redirect_attribute(plugin.SocketBlockedError, "__init__", lambda *_, **__: refuse(_WHAT, _ADVICE))
    # After each test, the plugin restores the method that it has saved, which lacks the guard against real sockets.
    if vars(socket.socket).get("connect") is plugin._true_connect:
        del socket.socket.connect
    plugin._true_connect = _socket.socket.connect
