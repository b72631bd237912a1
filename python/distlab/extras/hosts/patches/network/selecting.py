"""Replaces ``select.select``, ``select.poll`` and ``select.epoll``, and with them the classes of ``selectors``.

On a host, a selector for another system's mechanism (``kqueue``, ``/dev/poll``) uses ``poll``.
"""

from __future__ import annotations

import ctypes
import select
import selectors
from typing import Any

from ...python import polling
from ...scheduler.current import refuse, running
from ..tools.builtin_classes import set_class_attribute
from ..tools.redirect import redirect_attribute, redirect_builtin

_TP_NEW = 65  # the number of the slot in typeslots.h


def install() -> None:
    """Install the patch."""
    redirect_builtin(select.select, polling.select)
    if hasattr(select, "poll"):
        redirect_attribute(type(select.poll()), "poll", _refuse_real_poller)
        redirect_builtin(select.poll, polling.Poll)
    if hasattr(select, "epoll"):
        for name in ("modify", "poll", "register"):
            redirect_attribute(select.epoll, name, _refuse_real_poller)
        _redirect_epoll()
    for name in ("KqueueSelector", "DevpollSelector"):
        if hasattr(selectors, name):
            getattr(selectors, name).__new__ = staticmethod(_new_selector)


def _redirect_epoll() -> None:
    """Replace the constructor of the class ``epoll``, which also reaches references to the class that exist."""
    # The original `__new__` calls the slot of the class, which is about to change, so take the C function itself.
    get_slot = ctypes.PYFUNCTYPE(ctypes.c_void_p, ctypes.py_object, ctypes.c_int)(("PyType_GetSlot", ctypes.pythonapi))
    real = ctypes.PYFUNCTYPE(*[ctypes.py_object] * 4)(get_slot(select.epoll, _TP_NEW))
    state = running

    def new(cls: type, /, *arguments: Any, **options: Any) -> Any:
        if state.incarnation is None:
            return real(*map(ctypes.py_object, (cls, arguments, options)))
        return polling.Epoll(state.incarnation, *arguments, **options)

    set_class_attribute(select.epoll, "__new__", staticmethod(new))


def _new_selector(cls: type) -> Any:
    return object.__new__(cls) if running.incarnation is None else selectors.PollSelector()


def _refuse_real_poller(*_: Any, **__: Any) -> None:
    refuse("a real poll or epoll object", "Create selectors inside the program, not before the cluster")
