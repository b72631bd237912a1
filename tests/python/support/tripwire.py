"""An audit hook that stops every real connection, datagram and name lookup, except to a test's own loopback sockets.

It makes a test of hosts fail, and keeps it off the network, if a call gets past the simulation.
"""

import socket
import sys
import traceback
from contextlib import contextmanager
from functools import cache

import pytest

SENDS = {"socket.connect", "socket.sendto", "socket.sendmsg"}
LOOKUPS = {"socket.getaddrinfo", "socket.gethostbyname", "socket.gethostbyaddr", "socket.getnameinfo"}

_armed = []


def _watch(event, arguments):
    if not _armed:
        return
    own, stopped = _armed[-1]
    sends = event in SENDS and arguments[1] is not None and arguments[1] not in own
    if sends and any(frame.f_code is socket.socketpair.__code__ for frame, _ in traceback.walk_stack(sys._getframe())):
        return  # on Windows, it connects to a loopback listener of its own
    if sends or event in LOOKUPS or (event == "socket.bind" and arguments[1] != ("127.0.0.1", 0)):
        stopped.append((event, repr(arguments)))
        raise PermissionError(f"{event} was about to reach the real system")


@cache
def _add_hook():
    sys.addaudithook(_watch)  # an audit hook cannot be removed


@contextmanager
def armed():
    """Yield the set of allowed addresses, to which the caller adds its own listeners. Fail if a call was stopped."""
    _add_hook()
    own, stopped = set(), []
    _armed.append((own, stopped))
    try:
        yield own
    finally:
        _armed.pop()
    assert not stopped, f"left the simulation: {stopped}"


@pytest.fixture(autouse=True)
def tripwire():
    """Arm the hook for each test of the module that imports this fixture."""
    with armed() as own:
        yield own
