"""The variables that the tasks of a job share because they run in one process, such as globals and closure variables.

On a real cluster each task has its own process, and with it its own variables. This module finds out which of them a
job has changed and can reset them, so that a job whose result depends on such a change can be rejected.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import partial
from itertools import chain
from operator import is_
from types import CellType, FunctionType, MethodType, ModuleType, SimpleNamespace
from typing import Any, NamedTuple

import numpy as np

from .._usercode.walker import cells_of, names_in
from .keys import ATOMS
from .memo import is_installed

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
        A closure cell, a container, or a module's globals or a class.
    key : str or None
        The name of the global or class attribute; None for the other holders.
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
        if isinstance(holder, dict) and key is not None:
            holder[key] = contents[0]
            if contents[0] is _UNSET:
                del holder[key]
        elif key is not None and contents[0] is _UNSET:
            delattr(holder, key)
        elif key is not None:
            setattr(holder, key, contents[0])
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
        return [(holder if isinstance(holder, dict) else vars(holder)).get(key, _UNSET)]
    if isinstance(holder, np.ndarray):
        return [holder.tobytes()]
    if isinstance(holder, dict):
        return list(chain.from_iterable(holder.items()))
    return list(holder)


def shared_variables(functions: Iterable[Any]) -> list[Variable]:
    """Return the mutable locations that functions can reach in the user's own code, with their current contents."""
    found: dict[tuple[int, str | None], Variable] = {}
    seen: dict[int, Any] = {}  # holds each object, so that its id is not reused
    todo: deque[tuple[str, Any, tuple[str, ...]]] = deque(("self", it, ()) for it in functions)
    while todo:
        name, value, used = todo.popleft()
        if id(value) in seen and type(value) is not ModuleType:
            continue
        seen[id(value)] = value
        inner: list[tuple[str, Any]] = []
        with suppress(Exception):  # inspecting a user's object may raise any exception
            inner += _constants(name, value)
            for label, holder, key in _places(name, value, used):
                if (id(holder), key) not in found:
                    variable = found[id(holder), key] = Variable(label, holder, key, _contents(holder, key))
                    if not ATOMS.issuperset(map(type, variable.contents)):
                        inner += [(label, it) for it in variable.contents]
        used = names_in(value.__code__) if type(value) is FunctionType else used
        todo += [(label, it, used) for label, it in inner if type(it) not in ATOMS]
    return list(found.values())


def _places(name: str, value: Any, used: tuple[str, ...]) -> Iterator[tuple[str, Any, str | None]]:
    """Yield the name, holder and key of an object's mutable locations; for a module, only the names in ``used``."""
    if isinstance(value, FunctionType | type | ModuleType) and is_installed(value):
        return
    if isinstance(value, FunctionType):
        yield from ((variable, cell, "cell_contents") for variable, cell in cells_of(value).items())
        yield from ((it, value.__globals__, it) for it in names_in(value.__code__))
        yield f"an attribute of {value.__name__}", vars(value), None
    elif isinstance(value, ModuleType):
        yield from ((f"{value.__name__}.{it}", vars(value), it) for it in used)
    elif isinstance(value, type):
        yield from ((f"{value.__name__}.{it}", value, it) for it in vars(value) if not it.startswith(("__", "_abc_")))
    elif isinstance(value, np.ndarray):
        if type(value) is np.ndarray and value.flags.writeable and not value.dtype.hasobject:
            yield name, value, None
    elif isinstance(value, list | dict | set | deque | bytearray):
        yield name, value, None
    elif hasattr(value, "__dict__") and (isinstance(value, SimpleNamespace) or not is_installed(type(value))):
        yield name, vars(value), None


def _constants(name: str, value: Any) -> Iterator[tuple[str, Any]]:
    """Yield the objects that ``value`` refers to immutably, such as tuple items and defaults, with a name for each."""
    if isinstance(value, FunctionType):
        if not is_installed(value):
            defaults = (*(value.__defaults__ or ()), *(value.__kwdefaults__ or {}).values())
            yield from ((f"a default argument of {value.__name__}", it) for it in defaults)
    elif isinstance(value, partial):
        yield name, value.func
        yield from (("an argument of a partial", it) for it in (*value.args, *value.keywords.values()))
    elif isinstance(value, MethodType):
        yield from ((name, value.__func__), (name, value.__self__))
    elif isinstance(value, staticmethod | classmethod):
        yield name, value.__func__
    elif isinstance(value, tuple):
        yield from ((name, it) for it in value)
    elif isinstance(value, type):
        if not is_installed(value):
            methods = (it for it in vars(value).values() if isinstance(it, FunctionType))
            yield from ((name, it) for it in (*value.__bases__, *methods))
    else:
        yield name, type(value)
