"""Serializes a user's code for worker processes, by name where they can import it and otherwise by value."""

from __future__ import annotations

import importlib
import io
import linecache
import marshal
import os
import pickle
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import lru_cache, partial
from types import CodeType, FunctionType, ModuleType
from typing import Any

from .._compat._saved import pickled_without_code
from .._keys import module_key
from .._usercode.modules import is_users
from ..cluster.pickling import reduced

_MAIN = ("__main__", "__mp_main__")
"""The names of the main script: in its own process, and in one that ``multiprocessing`` has spawned."""


class NotLoaded(Exception):
    """A worker could not unpickle a payload."""


def payloads(
    value: Any, *, is_prepared: bool = False, visit: Callable[[Any], None] = lambda _: None
) -> Iterator[bytes]:
    """Yield alternative pickles of ``value``. Each is a fallback for workers that cannot load the previous one.

    ``is_prepared`` says that the workers have the main script, and that an initializer has set up its globals. They
    must then use their own functions, classes and globals instead of copies of this process's. ``visit`` sees
    the objects that the user's code refers to, if that is pickled by value.
    """
    writers: list[Callable[[Any], bytes]]
    try:
        cloudpickle = importlib.import_module("cloudpickle")
    except ImportError:
        writers = [] if _is_importing() else [pickle.dumps]
    else:
        writers = [partial(_with_own_main, cloudpickle)] if is_prepared else []
        writers += [partial(it, cloudpickle, visit=visit) for it in (_dumps, _with_modules_by_value)]
        writers = writers[-1:] if _is_importing() else writers
    # Functions of one module share their globals in a pickle, so this one gives the worker access to the copies.
    anchor = FunctionType(_anchor.__code__, vars(sys.modules["__main__"])) if is_prepared and writers[1:] else None
    for write in writers:
        try:
            payload = write((value, anchor))
        except Exception:  # it holds an object that cannot leave this process in this form
            continue
        yield payload


def _is_importing() -> bool:
    """Return whether a module of the user is being imported. A worker that imported it would start workers again."""
    specs = (vars(module).get("__spec__") for module in list(sys.modules.values()) if type(module) is ModuleType)
    return any(spec and getattr(spec, "_initializing", False) and is_users(spec.name) for spec in specs)


def unpickled(pickled: bytes) -> Any:
    """Unpickle a part of a task, or raise ``NotLoaded``. A failure in the executor's own unpickling may hang it."""
    try:
        return pickle.loads(pickled)
    except Exception as error:
        raise NotLoaded(f"{type(error).__name__}: {error}") from None


@lru_cache(maxsize=4)
def loaded(payload: bytes) -> Any:
    """Return the value of a payload, in a worker."""
    value, anchor = unpickled(payload)
    if anchor is not None:
        copies, own = anchor.__globals__, _main_globals()
        copies.update({name: own[name] for name in copies.keys() & own.keys() if not name.startswith("__")})
    return value


def is_data(value: Any) -> bool:
    """Return whether ``value`` is picklable and has no user code, so that it can be sent apart from the experiment."""
    if type(value) in (bool, int, float, str):
        return True
    try:
        pickled, code = pickled_without_code(value)
    except Exception:
        return False
    return not code and not has_cluster(pickled)


def has_cluster(pickled: bytes) -> bool:
    """Return whether a pickle contains a cluster, which refers to the user's classes inside its saved bytes."""
    return module_key(reduced.__module__).encode() in pickled


def _anchor() -> None:
    """Do nothing. Only the globals of a function with this code are used."""


def _main_globals() -> dict[str, Any]:
    """Return the globals of the main script's functions. Under ``spawn``, the module has only a copy of them."""
    module = vars(sys.modules["__main__"])
    spaces = (it.__globals__ for it in module.values() if isinstance(it, FunctionType))
    return next((it for it in spaces if it.get("__name__") in _MAIN), module)


def _with_own_main(cloudpickle: Any, value: Any) -> bytes:
    """Pickle the main script's functions and classes by name, and only lambdas and local ones by value."""

    def is_by_name(thing: Any) -> bool:
        if not isinstance(thing, type | FunctionType) or thing.__module__ != "__main__":
            return False
        return getattr(sys.modules["__main__"], thing.__qualname__, None) is thing

    return _dumps(cloudpickle, value, is_by_name)


def _with_modules_by_value(cloudpickle: Any, value: Any, visit: Callable[[Any], None]) -> bytes:
    """Pickle the code of all the user's modules by value, for workers that do not have their files."""
    registered: list[ModuleType] = []

    def register(thing: Any) -> bool:
        is_code = isinstance(thing, type | FunctionType)
        module: Any = sys.modules.get(thing.__module__) if is_code else thing
        if _is_portable(module) and module.__name__ not in cloudpickle.list_registry_pickle_by_value():
            cloudpickle.register_pickle_by_value(module)
            registered.append(module)
        return False

    try:
        return _dumps(cloudpickle, value, register, visit)
    finally:
        for module in registered:
            with suppress(ValueError):  # another thread has removed it
                cloudpickle.unregister_pickle_by_value(module)


def _is_portable(module: Any) -> bool:
    """Return whether ``module`` is a Python module of the user: one with a source file, or one created at run time."""
    if not isinstance(module, ModuleType) or sys.modules.get(module.__name__) is not module:
        return False
    file = getattr(module, "__file__", None)
    if file is None:
        return module.__spec__ is None and module.__name__.partition(".")[0] not in sys.stdlib_module_names
    return bool(file.endswith(".py")) and is_users(module.__name__)


def _dumps(
    cloudpickle: Any,
    value: Any,
    is_by_name: Callable[[Any], bool] = lambda _: False,
    visit: Callable[[Any], None] = lambda _: None,
) -> bytes:
    """Pickle with cloudpickle. ``is_by_name`` sees each object first, and may leave it to the standard pickler."""
    sources: dict[str, list[str]] = {}
    python = None  # the interpreter whose bytecode is in the pickle

    def reducer_override(self: Any, thing: Any) -> Any:
        nonlocal python
        visit(thing)
        if isinstance(thing, CodeType):
            python = sys.implementation.cache_tag
        if isinstance(thing, CodeType) and thing.co_filename != "<string>":
            sources[thing.co_filename] = linecache.getlines(thing.co_filename)
            return marshal.loads, (marshal.dumps(thing),)  # cloudpickle may drop the name of the file
        return NotImplemented if is_by_name(thing) else cloudpickle.CloudPickler.reducer_override(self, thing)

    file = io.BytesIO()
    type("Pickler", (cloudpickle.CloudPickler,), {"reducer_override": reducer_override})(file).dump(value)
    return pickle.dumps(_WithSources(sources, file.getvalue(), python))


class _WithSources:
    """A pickle with the source text of its code, which a worker needs to derive the names of a job's functions."""

    def __init__(self, sources: dict[str, list[str]], pickled: bytes, python: str | None) -> None:
        self._parts = sources, pickled, python

    def __reduce__(self) -> tuple[Any, ...]:
        return _with_sources, self._parts


def _with_sources(sources: dict[str, list[str]], pickled: bytes, python: str | None = None) -> Any:
    if python not in (None, sys.implementation.cache_tag):  # foreign bytecode may crash, or compute something else
        raise pickle.UnpicklingError(f"it was compiled by {python}, and the worker has {sys.implementation.cache_tag}")
    for name, lines in sources.items():
        if lines and not os.path.isfile(name):  # a notebook's cell, or a file of another machine
            linecache.cache[name] = (sum(map(len, lines)), None, lines, name)
    return pickle.loads(pickled)
