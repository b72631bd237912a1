"""The closure variables and globals that a user's function or class reaches, and the changes to them.

Unlike a ``Snapshot``, this never declines: it leaves out what the modules of libraries keep for themselves, and what
has no readable state, such as an open file.
"""

from __future__ import annotations

import dis
import io
import logging
import pickle
import random
import types
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import lru_cache
from itertools import islice, pairwise
from types import CodeType, FunctionType, ModuleType
from typing import Any

import numpy as np

from .._usercode import walker
from .._usercode.walker import CONTAINERS, DEFINITIONS, WRAPPERS, Reached, Reference
from ._reachable import (
    _CACHE,
    MAX_REFERENCES,
    _followed,
    _is_numpy_function,
    _library,
    _name,
    _packed,
    first_difference,
)

_OUTPUTS = (io.IOBase, logging.Logger, logging.Handler, _CACHE)
"""The classes of libraries whose changes do not affect later results."""


class Variables:
    """The values of the variables that some code reaches. A cache, or a list that it only appends to, is left out."""

    def __init__(self, code: Any) -> None:
        self._states: list[tuple[Reached, list[Reference]]] = []
        for reached in walker.walk([code], lambda _: self._states[-1][1]):
            self._states.append((reached, _state(reached)))

    def changed(self) -> str:
        """Return the name of a variable that has changed since then, or ""."""
        for reached, state in self._states:
            if difference := first_difference(state, _state(reached)):
                is_unnamed = reached.via == "default" and not reached.name
                return "a default argument" if is_unnamed else _name(reached, difference[1])
        return ""


def _state(reached: Reached) -> list[Reference]:
    value = reached.value
    if value is random._inst or value is np.random.mtrand._rand:  # they are seeded
        return []
    if _is_data_of_a_library(value):
        with suppress(Exception):
            return [("native", "", pickle.dumps(value))]
        members = walker.attributes_of(value).items()  # a queue has a lock, which has no pickle
        return [("attribute", "", member) for name, member in members if name[0] != "_" and type(member) in CONTAINERS]
    found = _packed(value, is_limited=False) or list(_followed_in_users_code(reached))
    if type(value) is not FunctionType:
        return found
    logs = _only_appended_to(value.__code__)
    return [reference for reference in found if reference[1] not in logs or type(reference[2]) is not list]


def _is_data_of_a_library(value: Any) -> bool:
    """Return whether an object of a library's class, such as an array or a ring, may hold the user's state."""
    if issubclass(type(value), (*CONTAINERS, *DEFINITIONS, *WRAPPERS, *_OUTPUTS, types.SimpleNamespace)):
        return False
    library = _library(value)
    if library.startswith("distlab"):  # clusters and their results change as they run
        return library.startswith("distlab.hashing")
    return bool(library) and not callable(value)


@lru_cache(maxsize=4096)
def _only_appended_to(code: CodeType) -> frozenset[str]:
    """Return the variables of which a function uses nothing but the method ``append`` or ``extend``."""
    appended, used = set(), set()
    for inner in walker.nested_code(code):
        steps = (step for step in dis.get_instructions(inner) if step.opname != "EXTENDED_ARG")
        for step, following in pairwise(steps):
            if step.opname in ("LOAD_GLOBAL", "LOAD_DEREF") and following.argval in ("append", "extend"):
                appended.add(step.argval)
            elif step.opname.endswith(("_GLOBAL", "_DEREF")):
                used.add(step.argval)
    return frozenset(appended - used)


def global_generators_of(code: Any) -> set[str]:
    """Return those of "random" and "numpy" whose global generator some code may use."""
    generators = {"random": (random, getattr(random.seed, "__self__", None)), "numpy": (np.random,)}
    found = set()
    for reached in islice(walker.walk([code], _followed_in_users_code), MAX_REFERENCES):
        found |= {name for name, owners in generators.items() if any(reached.value is owner for owner in owners)}
        if _is_numpy_function(reached.value) and reached.value.__module__.startswith("numpy.random"):
            found.add("numpy")
    return found


def iterators_of(code: Any) -> Iterator[str]:
    """Yield the names of the generators and the iterators of itertools that some code reaches. Any use changes them."""
    for reached in islice(walker.walk([code], _followed_in_users_code), MAX_REFERENCES):
        if type(reached.value) is types.GeneratorType or type(reached.value).__module__ == "itertools":
            yield _name(reached)


def _followed_in_users_code(reached: Reached) -> Iterable[Reference]:
    value = reached.value
    if issubclass(type(value), (ModuleType, *CONTAINERS, *WRAPPERS, types.BuiltinFunctionType)) or not _library(value):
        return _followed(reached)
    return walker.in_user_code(reached)
