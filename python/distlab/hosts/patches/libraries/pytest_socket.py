"""Refuses hosts while pytest-socket has disabled sockets, since it blocks simulated ones too."""

from __future__ import annotations

import _socket
import socket
from typing import Any

from ....errors import NotSimulated
from ...current import refuse
from ..after_import import after_import
from ..redirect import redirect_attribute

_WHAT = "pytest-socket's replacement of socket.socket"
_ADVICE = "Mark the test with @pytest.mark.enable_socket, or use --allow-hosts, which does not affect simulated sockets"


def install() -> None:
    """Install the patch."""
    after_import("pytest_socket", _adapt)


def refuse_if_active() -> None:
    """Refuse a process in which sockets are disabled."""
    if getattr(socket.socket, "__module__", None) == "pytest_socket":
        raise NotSimulated(_WHAT, advice=_ADVICE)


def _adapt(plugin: Any) -> None:
    # For a cluster that was created before sockets were disabled, such as a fixture of a module.
    redirect_attribute(plugin.SocketBlockedError, "__init__", lambda *_, **__: refuse(_WHAT, _ADVICE))
    # After each test, the plugin restores the method that it has saved, which lacks the guard against real sockets.
    if vars(socket.socket).get("connect") is plugin._true_connect:
        del socket.socket.connect
    plugin._true_connect = _socket.socket.connect
