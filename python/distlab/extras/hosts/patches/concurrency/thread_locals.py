"""Replaces attribute access on ``threading.local``, so that each host's own loop has values of its own.

The loops of all hosts share the real thread that runs the cluster. When a loop touches a local, the incarnation's
values take the place of that thread's, until other code runs. The threads of hosts are real. They only record the
locals that they use, to free their values before they end.
"""

from __future__ import annotations

import _thread
import ctypes
import gc
import sys
import weakref
from types import FrameType
from typing import Any

from ...scheduler.current import running
from ...scheduler.incarnation import Incarnation
from ..tools.builtin_classes import set_class_attribute

_REAL = dict(vars(_thread._local))
_SETATTR_SLOT = 69  # Py_tp_setattro


def install() -> None:
    """Install the patch."""
    state, real_get, plain = running, _REAL["__getattribute__"], _thread._local
    # Python refuses to call the built-in __setattr__ once the class has another one, so the slot is called directly.
    get_slot = ctypes.PYFUNCTYPE(ctypes.c_void_p, ctypes.py_object, ctypes.c_int)(("PyType_GetSlot", ctypes.pythonapi))
    real_set = ctypes.PYFUNCTYPE(ctypes.c_int, *[ctypes.c_void_p] * 3)(get_slot(_thread._local, _SETATTR_SLOT))

    def get(local: Any, name: str) -> Any:
        if state.incarnation is not None:
            _use(state.incarnation, local)
        return real_get(local, name)

    def put(local: Any, name: str, value: Any) -> None:
        if state.incarnation is not None:
            _use(state.incarnation, local)
        if type(local) is plain and not name.startswith("__"):
            real_get(local, "__dict__")[name] = value  # the same, in a third of the time
        else:
            real_set(id(local), id(name), id(value))

    def delete(local: Any, name: str) -> None:
        if state.incarnation is not None:
            _use(state.incarnation, local)
        real_set(id(local), id(name), None)

    methods = {"__getattribute__": get, "__setattr__": put, "__delattr__": delete}
    for name in methods:
        setattr(type(running), name, _REAL[name])  # stays as it is, and as fast
    for name, method in methods.items():
        set_class_attribute(_thread._local, name, method)


def _use(incarnation: Incarnation, local: Any) -> None:
    if (thread := running.thread) is None:
        _swap_in(incarnation, local)
    elif (known := thread.locals.get(id(local))) is None or known() is None:
        thread.locals[id(local)] = weakref.ref(local)


def _swap_in(incarnation: Incarnation, local: Any) -> None:
    table, key = incarnation.threading, id(local)
    if key in table.borrowed or running.collecting:
        return
    values, copies = _REAL["__getattribute__"](local, "__dict__"), table.copies
    is_new = key not in copies
    if is_new:
        copies[key] = [weakref.ref(local, lambda _: copies.pop(key, None)), None]
    entry = copies[key]
    if entry[1] is None and _is_initializing(local):
        return  # the incarnation has created it, and what __init__ sets serves both the incarnation and the outside
    outer = values.copy()

    def swap_out() -> None:
        entry[1] = values.copy()
        values.clear()
        values.update(outer)

    table.borrowed[key] = lambda keep=local: swap_out()  # type: ignore[misc]  # keeps the id from being reused
    if is_new or entry[1] is not None:
        values.clear()
        values.update(entry[1] or ())
    if is_new and type(local).__init__ is not object.__init__:
        _initialize(local)


def _is_initializing(local: Any) -> bool:
    """Return whether the caller was reached from the local's ``__init__``."""
    frame: FrameType | None = sys._getframe()
    while frame is not None:
        code = frame.f_code
        if code.co_name == "__init__" and code.co_argcount and frame.f_locals.get(code.co_varnames[0]) is local:
            return True
        frame = frame.f_back
    return False


def _initialize(local: Any) -> None:
    """Call ``__init__`` with the arguments that the local has kept, as Python does in each new thread."""
    kept = gc.get_referents(local)  # ends with the arguments, the keywords if there are any, and the threads' values
    start = max(index for index, it in enumerate(kept) if type(it) is tuple)
    tables = [it for it in kept[start:] if type(it) is dict]
    type(local).__init__(local, *kept[start], **(tables[0] if len(tables) > 1 else {}))
