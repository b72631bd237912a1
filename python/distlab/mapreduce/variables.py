"""The variables that the tasks of a job share because they run in one process, such as globals and closure variables.

On a real cluster each task has its own process, and with it its own variables. This module finds out which of them a
job has changed and can reset them, so that a job whose result depends on such a change can be rejected.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import _lru_cache_wrapper
from operator import is_
from types import CellType, FunctionType, ModuleType, SimpleNamespace
from typing import Any, NamedTuple

import numpy as np

from .._usercode.modules import is_library
from .._usercode.walker import (
    DEFINITIONS,
    Reached,
    Reference,
    attributes_of,
    cells_of,
    dict_of,
    in_user_code,
    items_of,
    names_in,
    slots_of,
    walk,
)

__all__ = ["Variable", "shared_variables"]

_UNSET = object()
"""The value of a variable that has not been assigned."""


class Variable(NamedTuple):
    """A mutable location that tasks share, such as a global or a list, with a snapshot of its contents.

    Attributes
    ----------
    name : str
        The name by which the user's code reaches it.
    holder : object
        A closure cell, a container, a module's globals, a class, or an object with slots.
    key : str or None
        The name of the global, class attribute or slot; None for the other holders.
    contents : list
        The objects that it held.
    """

    name: str
    holder: Any
    key: str | None
    contents: list[Any]

    def now(self) -> Variable:
        """Return the variable with its current contents."""
        return self._replace(contents=_contents(self.holder, self.key))

    def has_changed(self) -> bool:
        """Return True if the variable holds other objects now."""
        current = _contents(self.holder, self.key)
        if isinstance(self.holder, np.ndarray | bytearray):
            return current != self.contents
        return len(current) != len(self.contents) or not all(map(is_, current, self.contents))

    def restore(self) -> None:
        """Put the recorded contents back."""
        holder, key, contents = self.holder, self.key, self.contents
        if not self.has_changed():
            return
        base: Any = type(holder) if isinstance(holder, type) else object  # the slots of a frozen object are set too
        if isinstance(holder, dict) and key is not None:
            holder[key] = contents[0]
            if contents[0] is _UNSET:
                del holder[key]
        elif key is not None and contents[0] is _UNSET:
            base.__delattr__(holder, key)
        elif key is not None:
            base.__setattr__(holder, key, contents[0])
        elif isinstance(holder, np.ndarray):
            holder[...] = np.frombuffer(contents[0], holder.dtype).reshape(holder.shape)
        elif isinstance(holder, dict):
            holder.clear()
            for at in range(0, len(contents), 2):
                holder[contents[at]] = contents[at + 1]
        else:
            holder.clear()
            (holder.update if isinstance(holder, set) else holder.extend)(contents)


def _contents(holder: Any, key: str | None) -> list[Any]:
    """Return the objects that a variable or container holds. The keys and values of a dict alternate."""
    if isinstance(holder, CellType):
        with suppress(ValueError):
            return [holder.cell_contents]
        return [_UNSET]
    if key is not None:
        return [(holder if isinstance(holder, dict) else attributes_of(holder)).get(key, _UNSET)]
    if isinstance(holder, np.ndarray):
        return [holder.tobytes()]
    return list(holder) if isinstance(holder, bytearray) else items_of(holder)


def shared_variables(functions: Iterable[Any]) -> list[Variable]:
    """Return the mutable locations that functions can reach in the user's own code, with their current contents."""
    found: dict[tuple[int, str | None], Variable] = {}
    labels: dict[int, str] = {}  # by the id of an object
    for reached in walk(functions, _resettable):
        label = labels[id(reached.value)] = _label(reached, labels)
        with suppress(Exception):  # inspecting a user's object may raise any exception
            for name, holder, key in _places(label, reached):
                found.setdefault((id(holder), key), Variable(name, holder, key, _contents(holder, key)))
    return list(found.values())


def _resettable(reached: Reached) -> Iterable[Reference]:
    """Return the references of an object, unless it is a library's decorator, whose cache could not be reset."""
    value = reached.value
    is_decorator = is_library(value) if type(value) is FunctionType else type(value) is _lru_cache_wrapper
    return () if is_decorator else in_user_code(reached)


def _label(reached: Reached, labels: dict[int, str]) -> str:
    """Return the name by which the user's code reaches an object. ``labels`` has that of its holder."""
    if reached.source is None:
        return "self"
    holder = reached.source.value
    match reached.via:
        case "global" | "closure":
            return reached.name
        case "default":
            return f"a default argument of {holder.__name__}"
        case "argument":
            return "an argument of a partial"
        case "attribute" if type(holder) is FunctionType:
            return f"an attribute of {holder.__name__}"
        case "attribute" if issubclass(type(holder), DEFINITIONS):
            return f"{holder.__name__}.{reached.name}"
    return labels[id(holder)]


def _places(name: str, reached: Reached) -> Iterator[tuple[str, Any, str | None]]:
    """Yield the name, holder and key of an object's mutable locations, including globals that are not yet assigned."""
    value = reached.value
    if isinstance(value, DEFINITIONS) and is_library(value):
        return
    if isinstance(value, FunctionType):
        yield from ((variable, cell, "cell_contents") for variable, cell in cells_of(value).items())
        yield from ((it, value.__globals__, it) for it in names_in(value.__code__))
        yield f"an attribute of {value.__name__}", vars(value), None
    elif isinstance(value, ModuleType | type):
        keys = reached.names or [key for key in vars(value) if not key.startswith(("__", "_abc_"))]
        yield from ((f"{value.__name__}.{key}", value if isinstance(value, type) else vars(value), key) for key in keys)
    elif isinstance(value, np.ndarray):
        if type(value) is np.ndarray and value.flags.writeable and not value.dtype.hasobject:
            yield name, value, None
    elif isinstance(value, list | dict | set | deque | bytearray):
        yield name, value, None
    if isinstance(value, SimpleNamespace) or not (isinstance(value, DEFINITIONS) or is_library(type(value))):
        yield from ((name, value, slot) for slot in slots_of(value) if not isinstance(value, dict))
        if dict_of(value) is not None:
            yield name, vars(value), None
