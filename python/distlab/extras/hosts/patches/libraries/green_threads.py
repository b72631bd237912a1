"""Refuses the monkey patches of gevent and eventlet, which replace the threads and sockets that hosts build on."""

from __future__ import annotations

import queue
import sys
import threading
from functools import partial
from types import FunctionType, ModuleType
from typing import NoReturn

from .....errors import NotSimulated
from ...scheduler.current import COMMAND_ADVICE, running
from ...scheduler.incarnation import Incarnation
from ..tools.after_import import after_import
from ..tools.python_functions import redirect_function

_PATCHERS = (("gevent.monkey", "patch_", "saved"), ("eventlet.patcher", "monkey_patch", "already_patched"))
"""A module, the prefix of its functions that patch, and its record of the modules that they have patched."""


def install() -> None:
    """Install the patch."""
    for module, prefix, _ in _PATCHERS:
        after_import(module, partial(_guard, prefix))


def refuse_if_active() -> None:
    """Refuse a process that has been monkey-patched."""
    advice = "Run hosts in a process without its monkey patches"
    for cls in type(running).__mro__[1], threading.local, queue.Queue, queue.SimpleQueue:
        if isinstance(cls, type) and (package := cls.__module__.partition(".")[0]) not in sys.stdlib_module_names:
            raise NotSimulated(f"{package}'s replacement of threads and queues", advice=advice)
    for module, _, record in _PATCHERS:
        if getattr(sys.modules.get(module), record, None):
            raise NotSimulated(_describe(module), advice=advice)


def _guard(prefix: str, module: ModuleType) -> None:
    def refuse(incarnation: Incarnation, /, *_: object, **__: object) -> NoReturn:
        # The usual advice for a refusal during an import, to import the module earlier, would not help.
        error = NotSimulated(
            _describe(module.__name__), incarnation.host.name, f"Use threads or asyncio. {COMMAND_ADVICE}"
        )
        incarnation.fail(error)
        raise error

    for name, function in vars(module).items():
        if name.startswith(prefix) and isinstance(function, FunctionType):
            redirect_function(function, refuse, during_imports=True)


def _describe(module: str) -> str:
    return f"monkey patching by {module.partition('.')[0]}"
