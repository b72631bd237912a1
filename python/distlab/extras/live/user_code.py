"""Collects the user's classes that the nodes of a live cluster need, and pickles them as ``sweep`` does."""

from __future__ import annotations

import dataclasses
import enum
import pickle
import sys
from importlib.util import find_spec
from pathlib import Path
from typing import Any

from ..._core import known_classes, saved_body
from ..._parallel._payload import payloads
from ..._usercode.modules import is_installed, is_users
from ...cluster import Cluster
from ...errors import LiveError
from .shipping import Payload, register

__all__ = ["payload_of"]


def payload_of(cluster: Cluster) -> bytes:
    """Return the payload for the nodes of a cluster, or raise :class:`LiveError` if a class cannot be sent."""
    required = _required(cluster)
    for kind in required:
        if problem := _problem(kind):
            raise LiveError(f"the class {kind.__qualname__} cannot be sent to another process: {problem}")
    if not cluster._world.python_nodes() and not required:
        return b""
    # A later request may contain a data class of the main script that no node refers to.
    optional = [it for it in list(vars(sys.modules["__main__"]).values()) if _is_own_data(it) and not _problem(it)]
    classes = list(dict.fromkeys([*optional, *_referenced([*optional, *required]), *required]))
    register((id(it), it) for it in classes)
    names = [(id(it), it.__qualname__) for it in classes]
    return pickle.dumps(Payload(sys.version_info[:2], *_import_paths(), names, list(payloads(classes))))


def _import_paths() -> tuple[list[str], list[str]]:
    """Return the user's entries of ``sys.path`` before the standard library, and all entries after it."""
    paths = [Path(entry).absolute() for entry in sys.path]
    library = Path(pickle.__file__).parent
    split = paths.index(library) if library in paths else len(paths)
    first = [str(path) for path in paths[:split] if not is_installed(str(path))]
    return first, [str(path) for path in paths[split + 1 :]]


def _required(cluster: Cluster) -> list[type]:
    """Return the classes of the state machine, of the nodes, and of the data in their attributes."""
    own = [type(it) for it in cluster._world.python_nodes().values()]
    own += [cluster._spec] if isinstance(cluster._spec, type) else []
    body = saved_body("cluster", cluster._world.save())  # raises if an attribute is not plain data
    data = [it for name, it in known_classes().items() if _is_data(it) and name.encode() in body]
    return list(dict.fromkeys([*data, *own]))


def _referenced(classes: list[type]) -> list[type]:
    """Return the user's data classes and exceptions that the code of some classes refers to."""
    found: list[type] = []

    def visit(thing: Any) -> None:
        is_error = isinstance(thing, type) and issubclass(thing, BaseException) and is_users(thing.__module__)
        if is_error or _is_own_data(thing):
            found.append(thing)

    list(payloads(classes, visit=visit))
    return [it for it in dict.fromkeys(found) if not _problem(it)]


def _is_data(kind: type) -> bool:
    is_named_tuple = issubclass(kind, tuple) and hasattr(kind, "_fields")
    return is_named_tuple or dataclasses.is_dataclass(kind) or issubclass(kind, enum.Enum)


def _is_own_data(thing: Any) -> bool:
    return isinstance(thing, type) and _is_data(thing) and is_users(thing.__module__)


def _problem(kind: type) -> str | None:
    """Return the reason why another process cannot load a class, or None if it can."""
    is_picklable = next(payloads(kind), None) is not None
    if find_spec("cloudpickle") is None and (kind.__module__ == "__main__" or not is_picklable):
        return (
            "it is defined in a script, a notebook or a function. Run `pip install cloudpickle`, or move it to the top "
            "level of a module that you import"
        )
    if not is_picklable:
        return "it refers to an object that cannot be pickled, such as a lock, an open file or a live cluster"
    return None
