"""Replaces ``datetime.now``, ``datetime.utcnow`` and ``date.today``. The classes stay the same objects."""

from __future__ import annotations

import datetime as dt  # noqa: F401  (creates the classes)
import sys
import warnings
from typing import TYPE_CHECKING, Any

from .clocks import wall_ns
from .tools.redirect import redirect_class_method

if TYPE_CHECKING:
    from ..scheduler.incarnation import Incarnation

_IMMUTABLE = 1 << 8  # Py_TPFLAGS_IMMUTABLETYPE, which the module's fallback classes in Python lack
_UTCNOW_WARNING = (
    "datetime.datetime.utcnow() is deprecated and scheduled for removal in a future version. "
    "Use timezone-aware objects to represent datetimes in UTC: datetime.datetime.now(datetime.UTC)."
)


def install() -> None:
    """Install the patch."""
    date_class = _builtin_subclass(object, "date")
    datetime_class = _builtin_subclass(date_class, "datetime")
    from_timestamp = vars(datetime_class)["fromtimestamp"]  # the real now() does not call a subclass's either
    utc = _builtin_subclass(_builtin_subclass(object, "tzinfo"), "timezone").utc

    def now(incarnation: Incarnation, cls: type, /, tz: Any = None) -> Any:
        return from_timestamp(cls, _timestamp(incarnation), tz)

    def utcnow(incarnation: Incarnation, cls: type, /) -> Any:
        if sys.version_info >= (3, 12):
            warnings.warn(_UTCNOW_WARNING, DeprecationWarning, stacklevel=2)
        it = now(incarnation, datetime_class, utc)
        return cls(it.year, it.month, it.day, it.hour, it.minute, it.second, it.microsecond, None)

    redirect_class_method(datetime_class, "now", now)
    redirect_class_method(datetime_class, "utcnow", utcnow)
    redirect_class_method(date_class, "today", lambda incarnation, cls: cls.fromtimestamp(_timestamp(incarnation)))


def _timestamp(incarnation: Incarnation) -> float:
    """Return the Unix time, rounded down to microseconds."""
    return wall_ns(incarnation) // 1000 / 1e6


def _builtin_subclass(base: type, name: str) -> Any:
    """Return a class of the module ``datetime``, even while a tool that freezes time has replaced it there."""
    classes: list[type] = type.__subclasses__(base)
    return next(
        it for it in classes if (it.__module__, it.__name__) == ("datetime", name) and it.__flags__ & _IMMUTABLE
    )
