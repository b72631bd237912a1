"""Replaces ``uuid.getnode`` and the functions that make a UUID from the time: ``uuid1``, ``uuid6`` and ``uuid7``.

They keep their last timestamp in globals of the module. On a host, their code runs with the life's own copy of those.
"""

from __future__ import annotations

import uuid
from types import FunctionType
from typing import TYPE_CHECKING, Any
from weakref import WeakKeyDictionary

from .python_functions import redirect_function

if TYPE_CHECKING:
    from ..life import Life

_LOCAL_ADDRESS = 0x02 << 40  # marks a hardware address as locally administered

_globals: WeakKeyDictionary[Life, dict[str, Any]] = WeakKeyDictionary()


def install() -> None:
    """Install the patch."""
    if _is_original(uuid.getnode):
        redirect_function(uuid.getnode, lambda life: _LOCAL_ADDRESS | life.host.ip)
    for name in ("uuid1", "uuid6", "uuid7"):
        if _is_original(function := getattr(uuid, name, None)):
            _redirect(function)


def _is_original(function: object) -> bool:
    return isinstance(function, FunctionType) and function.__globals__ is vars(uuid)


def _redirect(function: Any) -> None:
    def make(life: Life, /, *arguments: Any, **options: Any) -> Any:
        if (own := _globals.get(life)) is None:
            own = _globals[life] = {key: None if key.startswith("_last_") else it for key, it in vars(uuid).items()}
            own["_generate_time_safe"] = None  # the system's generator reads the real clock
        return FunctionType(real.__code__, own, real.__name__, real.__defaults__)(*arguments, **options)

    redirect_function(function, make)
    real = function.__wrapped__
