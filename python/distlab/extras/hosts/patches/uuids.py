"""Replaces ``uuid.getnode`` and the functions that make a UUID from the time: ``uuid1``, ``uuid6`` and ``uuid7``.

They keep their last timestamp in globals of the module. On a host, their code runs with the incarnation's own copy of
those.
"""

from __future__ import annotations

import uuid
from types import FunctionType
from typing import TYPE_CHECKING, Any
from weakref import WeakKeyDictionary

from .tools.python_functions import redirect_function
from .tools.redirect import all_objects

if TYPE_CHECKING:
    from ..scheduler.incarnation import Incarnation

_LOCAL_ADDRESS = 0x02 << 40  # marks a hardware address as locally administered

_globals: WeakKeyDictionary[Incarnation, dict[str, Any]] = WeakKeyDictionary()


def install() -> None:
    """Install the patch."""
    redirect_function(_original("getnode"), lambda incarnation: _LOCAL_ADDRESS | incarnation.host.ip)
    for name in ("uuid1", "uuid6", "uuid7"):
        if hasattr(uuid, name):
            _redirect(_original(name))


def _original(name: str) -> FunctionType:
    """Return a function of the module, even while a mock has taken its place."""

    def is_original(it: Any) -> bool:
        return type(it) is FunctionType and it.__globals__ is vars(uuid) and it.__name__ == name

    function: FunctionType = getattr(uuid, name)
    return function if is_original(function) else next(filter(is_original, all_objects()))


def _redirect(function: Any) -> None:
    def make(incarnation: Incarnation, /, *arguments: Any, **options: Any) -> Any:
        if (own := _globals.get(incarnation)) is None:
            own = _globals[incarnation] = {
                key: None if key.startswith("_last_") else it for key, it in vars(uuid).items()
            }
            own["_generate_time_safe"] = None  # the system's generator reads the real clock
        return FunctionType(real.__code__, own, real.__name__, real.__defaults__)(*arguments, **options)

    redirect_function(function, make)
    real = function.__wrapped__
