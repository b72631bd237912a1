"""Replaces methods of a built-in class for hosts, while code outside of hosts still gets the built-in method itself.

The choice is made when the method is looked up, not when it is called. So ``with lock:`` stays one step of the
interpreter outside of hosts, which Ctrl+C cannot interrupt halfway.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import wraps
from types import MethodType
from typing import Any

from ...scheduler.current import running
from .builtin_classes import set_class_attribute

__all__ = ["redirect_method"]


def redirect_method(cls: type, name: str, simulated: Callable[..., Any]) -> None:
    """Make a method call ``simulated`` on a host, with the incarnation, the object and the arguments of the call.

    Finalizers get the real method, because the collector runs them in whichever host happens to be running.
    """
    real, state = vars(cls)[name], running
    bind = real.__get__

    @wraps(real)
    def method(self: Any, /, *arguments: Any, **options: Any) -> Any:
        incarnation = state.incarnation
        if incarnation is None or state.collecting:
            return real(self, *arguments, **options)
        return simulated(incarnation, self, *arguments, **options)

    class Redirected:
        def __get__(self, instance: Any, owner: type | None = None) -> Any:
            if state.incarnation is None:
                return bind(instance, owner)
            return method if instance is None else MethodType(method, instance)

    set_class_attribute(cls, name, Redirected())
