"""Carries the user's classes to the nodes of a live cluster, and their handlers' exceptions back to the owner.

Both are pickles, which arrive only over standard input or an authenticated link.
"""

from __future__ import annotations

import io
import pickle
import sys
from collections.abc import Iterable
from contextlib import suppress
from typing import Any, NamedTuple

from ... import _core
from ...errors import LiveError

__all__ = ["Payload", "pack_error", "prepare", "register", "unpack_error"]

_shipped: dict[int, type] = {}
"""The shipped classes, by their ``id`` in the owner."""


class Payload(NamedTuple):
    """The user's code, as a node receives it."""

    python: tuple[int, int]  # the owner's version of Python
    first_paths: list[str]  # the user's entries in the owner's sys.path that precede the standard library
    last_paths: list[str]  # the entries that follow it
    names: list[tuple[int, str]]  # the id and the qualified name of each class
    pickles: list[bytes]  # alternative pickles of the list of classes, in the order in which to try them


def register(classes: Iterable[tuple[int, type]]) -> None:
    """Make classes known to the decoder of states and messages, and to the unpickler of exceptions."""
    by_id = dict(classes)
    _shipped.update(by_id)
    _core.load_data("classes", _core.save_data("classes", None), list(by_id.values()))


def prepare(payload: bytes) -> None:
    """Load the user's classes, in a node. The payload is empty if there are none."""
    if not payload:
        return
    code: Payload = pickle.loads(payload)
    if code.python != sys.version_info[:2]:  # bytecode of another version could crash the interpreter
        versions = "{}.{}, but its host has {}.{}".format(*code.python, *sys.version_info[:2])
        raise LiveError(f"a node with your classes needs the owner's Python {versions}")
    sys.path[:] = dict.fromkeys([*code.first_paths, *sys.path, *code.last_paths])
    classes = _first_loadable(code.pickles)
    for (_, name), kind in zip(code.names, classes, strict=True):
        if kind.__qualname__ != name:  # a class that is pickled by value keeps only its short name
            kind.__qualname__ = name
    register(zip((number for number, _ in code.names), classes, strict=True))


def _first_loadable(pickles: list[bytes]) -> list[type]:
    from ..._parallel._payload import NotLoaded, loaded

    problem = ""
    for pickled in pickles:
        try:
            return list(loaded(pickled))
        except NotLoaded as error:
            problem = str(error)
    raise LiveError(f"a node could not load your code ({problem}): install it there, or install cloudpickle on both")


class _Pickler(pickle.Pickler):
    """Refers to a shipped class by its id, since it may have no importable name."""

    def persistent_id(self, thing: Any) -> int | None:
        return next((key for key, it in _shipped.items() if it is thing), None) if isinstance(thing, type) else None


class _Unpickler(pickle.Unpickler):
    def persistent_load(self, key: Any) -> type:
        return _shipped[key]


def pack_error(error: BaseException) -> bytes:
    """Serialize an exception with its traceback, in a node.

    Many exceptions do not survive pickling, because of their constructors or attributes, so simpler forms follow.
    """
    import traceback

    text, pickles = _message(error), []
    for form in (error, (type(error), error.args, vars(error)), (type(error), (text,), {})):
        with suppress(Exception):
            _Pickler(file := io.BytesIO()).dump(form)
            pickles.append(file.getvalue())
    return pickle.dumps((type(error).__name__, text, "".join(traceback.format_exception(error)), pickles))


def unpack_error(node: str, packed: bytes) -> BaseException:
    """Return the exception of a node, with its traceback as a note, in the owner."""
    name, text, traceback, pickles = pickle.loads(packed)
    copies: list[BaseException] = []
    for pickled in pickles:
        with suppress(Exception):
            form = _Unpickler(io.BytesIO(pickled)).load()
            copies.append(form if isinstance(form, BaseException) else _without_constructor(*form))
    error = min(copies, key=lambda it: _message(it) != text, default=LiveError(f"{name}: {text}"))
    error.add_note(f"The process of node {node!r} has ended with this exception:\n{traceback.rstrip()}")
    return error


def _without_constructor(kind: type[BaseException], args: tuple[Any, ...], attributes: dict[str, Any]) -> BaseException:
    error = kind.__new__(kind)
    error.args = args
    vars(error).update(attributes)
    return error


def _message(error: BaseException) -> str:
    try:
        return str(error)
    except Exception:
        return ""
