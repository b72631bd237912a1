"""Makes trio accept simulated sockets, schedule its tasks by the seed, and keep worker threads on their own host."""

from __future__ import annotations

import importlib
import random
import select
import socket
from types import FunctionType, MethodDescriptorType, SimpleNamespace
from typing import Any

from ...python.polling import ONE_SHOT, Epoll
from ...python.sockets import SimulatedSocket
from ...scheduler.current import current_incarnation
from ...scheduler.descriptors import READABLE, WRITABLE
from ..object_order import hash_by_number
from ..tools.after_import import after_import
from ..tools.redirect import switch
from .host_globals import HostGlobal


def install() -> None:
    """Install the patch."""
    after_import("trio._socket", _accept_simulated_sockets)
    after_import("trio._core._run", _adapt_scheduler)
    after_import("trio._core._thread_cache", _separate_worker_threads)


def _accept_simulated_sockets(module: Any) -> None:
    """Pass trio's test ``type(sock) is socket.socket``, by giving its constructor another ``type``."""

    def apparent_type(sock: object) -> type:
        return socket.socket if type(sock) is SimulatedSocket else type(sock)

    real = module._SocketType.__init__
    names = real.__globals__ | {"type": apparent_type}
    module._SocketType.__init__ = FunctionType(real.__code__, names, None, real.__defaults__, real.__closure__)
    # If trio was imported before the first cluster, its methods hold the built-in ones, which need a real descriptor.
    for method in vars(module._SocketType).values():
        for cell in getattr(method, "__closure__", None) or ():
            if isinstance(cell.cell_contents, MethodDescriptorType):
                cell.cell_contents = getattr(socket.socket, cell.cell_contents.__name__)


def _adapt_scheduler(module: Any) -> None:
    _seed_scheduler(module)
    if hasattr(select, "epoll"):
        return
    # Completion ports and kqueue need real sockets, so hosts use trio's code for Linux on all platforms.
    linux: Any = importlib.import_module("trio._core._io_epoll")
    linux.select = SimpleNamespace(
        epoll=lambda: Epoll(current_incarnation()), EPOLLIN=READABLE, EPOLLOUT=WRITABLE, EPOLLONESHOT=ONE_SHOT
    )
    module.TheIOManager = switch(module.TheIOManager, lambda _: linux.EpollIOManager())


def _seed_scheduler(module: Any) -> None:
    """Replace the generator that shuffles tasks, and the addresses that order sets and equal deadlines."""
    module._r = HostGlobal(module._r, random.Random)
    numbered = (module.Task, module.CancelScope, module.CancelStatus)
    for cls in numbered:
        hash_by_number(cls)
    module.id = switch(id, lambda _, value: hash(value) if isinstance(value, numbered) else id(value))


def _separate_worker_threads(module: Any) -> None:
    module.THREAD_CACHE = HostGlobal(module.THREAD_CACHE, module.ThreadCache)
    if getattr(module, "set_os_thread_name", None):  # the C library would use a simulated identifier as a pointer
        module.set_os_thread_name = switch(module.set_os_thread_name, lambda *_: None)
