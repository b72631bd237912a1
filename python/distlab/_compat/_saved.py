"""Versioned, checksummed pickles of this package's classes, and atomic file writes."""

from __future__ import annotations

import dataclasses
import io
import itertools
import os
import pickle
import sys
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from copy import deepcopy
from functools import cached_property
from pathlib import Path
from shutil import copymode
from threading import local
from types import FunctionType
from typing import Any, NamedTuple, Self, TypeVar, cast

from .._core import later_version, load_data, save_data
from .._keys import by_key, is_own, reduce_code
from ..errors import SaveFileError
from .migrations import upgrade, version_of
from .migrations.names import stored_kind

__all__ = [
    "Savable",
    "is_pickled_by_value",
    "opening",
    "pickled_without_code",
    "refuse_later",
    "replacing",
    "savable",
    "saving_version",
    "sealed",
    "stored_fields",
    "unsealed",
    "write_whole",
    "written",
]


class Savable:
    """The base class of objects whose pickles later versions can read. Corrupt pickles are rejected.

    Examples
    --------
    >>> import pickle
    >>> import distlab as dl
    >>> pickle.loads(pickle.dumps(dl.Network(loss=0.1))) == dl.Network(loss=0.1)
    True
    """

    __slots__ = ()

    def _parts(self) -> dict[str, Any]:
        """Return the object's state as a dict of fields by name, without cached properties."""
        slots = [name for cls in type(self).__mro__ for name in _slot_names(vars(cls).get("__slots__", ()))]
        parts = {name: getattr(self, name) for name in slots if hasattr(self, name)} | getattr(self, "__dict__", {})
        parts = {
            name: it for name, it in parts.items() if not isinstance(getattr(type(self), name, None), cached_property)
        }
        items = list(self) if isinstance(self, list) else dict(dict.items(self)) if isinstance(self, dict) else None
        return parts if items is None else {_ITEMS: items, **parts}

    @classmethod
    def _made_of(cls, parts: Mapping[str, Any]) -> Self:
        """Create an instance from its fields. Fields that were added after it was saved get their defaults."""
        parts = _defaults(cls) | dict(parts)
        items = parts.pop(_ITEMS, ())
        made: Any = cls.__new__(cls) if issubclass(cls, list | dict) else object.__new__(cls)
        if isinstance(made, list):
            list.extend(made, items)
        elif isinstance(made, dict):
            dict.update(made, items)
        for name, part in parts.items():
            object.__setattr__(made, name, part)
        return cast("Self", made)

    def __copy__(self) -> Self:
        return self._made_of(self._parts())

    def __deepcopy__(self, memo: dict[int, Any]) -> Self:
        return self._made_of(deepcopy(self._parts(), memo))

    def __reduce_ex__(self, protocol: Any) -> tuple[Any, ...]:
        return _reduced(_opened, type(self), self._parts())

    def __setstate__(self, state: Any) -> None:
        """Take the fields of a pickle that has no header, and so no version."""
        attributes, slots = state if isinstance(state, tuple) else (state, {})
        for name, part in upgrade(_kind(type(self)), "", {**(attributes or {}), **slots}).items():
            if name in slots:
                object.__setattr__(self, name, part)
            else:
                vars(self)[name] = part


_ITEMS = ""
"""The key under which the items of a list or dict subclass are stored among its fields."""

_Tuple = TypeVar("_Tuple", bound=type[tuple[Any, ...]])


def savable(cls: _Tuple) -> _Tuple:
    """Decorate a named tuple, which cannot inherit from :class:`Savable`, so that it is pickled in the same format.

    Examples
    --------
    >>> import pickle
    >>> import distlab as dl
    >>> b"distlab save" in pickle.dumps(dl.clocks.Lamport(3, "a"))
    True
    """

    def reduce(self: Any, protocol: Any) -> tuple[Any, ...]:
        return _reduced(_opened_tuple, type(self), self._asdict() | getattr(self, "__dict__", {}))

    def deep_copy(self: Any, memo: dict[int, Any]) -> Any:
        copy = tuple.__new__(type(self), deepcopy(tuple(self), memo))
        if hasattr(self, "__dict__"):  # attributes that are not items of the tuple
            copy.__dict__.update(deepcopy(self.__dict__, memo))
        return copy

    methods = {"__reduce_ex__": reduce, "__copy__": lambda self: self, "__deepcopy__": deep_copy}
    for name, method in methods.items():
        setattr(cls, name, method)
    return cls


_drafts = itertools.count()


@contextmanager
def replacing(path: str | os.PathLike[str]) -> Iterator[Path]:
    """Yield a temporary path to write to, and move that file to ``path`` atomically when the block succeeds.

    Every file that this package writes goes through here. After a full disk, Ctrl+C or any other exception, an earlier
    file is unchanged and the temporary one is removed. Symbolic links are followed and permissions are kept. A target
    that cannot be replaced, such as a pipe, is yielded itself.
    """
    given = Path(path)
    if _is_written_in_place(given):
        yield given
        return
    target = given.resolve()
    draft = target.with_name(f".{os.getpid()}-{next(_drafts)}.part")
    try:
        yield draft
        with draft.open("r+b") as file:
            os.fsync(file.fileno())  # some file systems report a full disk only now
        if target.exists():
            copymode(target, draft)
        draft.replace(target)
    except BaseException as error:
        with suppress(OSError):
            draft.unlink()
        if isinstance(error, OSError) and error.errno is not None:
            raise OSError(error.errno, error.strerror, str(given)) from error
        raise


def _is_written_in_place(path: Path) -> bool:
    """Return True for devices, pipes, open descriptors, and files that the process may not replace."""
    if not path.exists():
        return False
    if not path.is_file() or path.absolute().as_posix().startswith(("/dev/std", "/dev/fd/", "/proc/")):
        return True
    # Opening a read-only file fails, as it should, but replacing it would succeed.
    return not (os.access(path, os.W_OK) and os.access(path.resolve().parent, os.W_OK))


def write_whole(path: str | os.PathLike[str], content: bytes) -> None:
    """Write ``content`` to a file atomically. See :func:`replacing`."""
    with replacing(path) as draft:
        draft.write_bytes(content)


def written(text: str, path: str | os.PathLike[str] | None) -> str | None:
    """Write text to a file atomically as UTF-8. If ``path`` is None, return the text instead."""
    if path is None:
        return text
    # A lone surrogate has no UTF-8 encoding. JSON, EDN and JavaScript all write it as a backslash escape.
    write_whole(path, text.encode("utf-8", "backslashreplace"))
    return None


def _slot_names(slots: str | Iterable[str]) -> Iterable[str]:
    return (slots,) if isinstance(slots, str) else slots


def _defaults(cls: type) -> dict[str, Any]:
    found = {}
    for field in dataclasses.fields(cls) if dataclasses.is_dataclass(cls) else ():
        if field.default is not dataclasses.MISSING:
            found[field.name] = field.default
        elif field.default_factory is not dataclasses.MISSING:
            found[field.name] = field.default_factory()
    return found


class _Nesting(local):
    """Per-thread flag: whether a value's fields are being pickled. Nested values then share its header and checksum."""

    is_nested = False


_nesting = _Nesting()

_version = ContextVar("saving_version", default="")


def saving_version() -> str:
    """Return the version that has saved the value which is being unpickled, or an empty string if it is unknown."""
    return _version.get()


@contextmanager
def opening(saved: Any) -> Iterator[None]:
    """Set :func:`saving_version` from the header of saved bytes. A nested value has that of its container."""
    saved = saved.saved if isinstance(saved, _WithCode) else saved
    token = _version.set(version_of(saved) if isinstance(saved, bytes) else _version.get())
    try:
        yield
    finally:
        _version.reset(token)


class _WithCode(NamedTuple):
    """Sealed bytes, and the user's functions and classes to which they refer by position."""

    saved: bytes
    code: list[Any]

    def __reduce_ex__(self, protocol: Any) -> tuple[Any, ...]:
        return by_key(_WithCode, tuple(self))


_code: ContextVar[Sequence[Any]] = ContextVar("code", default=())
"""The functions and classes of the value that is being unsealed."""


def _code_at(position: int) -> Any:
    """Return the function or class that a pickle refers to by its position."""
    if position >= len(_code.get()):
        raise SaveFileError(f"this pickle lacks its function or class number {position}")
    return _code.get()[position]


class _CodePickler(pickle.Pickler):
    """Collects the user's functions and classes in ``code``, and writes only their positions. Ours get keys."""

    code: list[Any]
    with_importable: bool

    def reducer_override(self, thing: Any) -> Any:
        if not isinstance(thing, type | FunctionType):
            return NotImplemented
        package = str(thing.__module__).partition(".")[0]
        is_library = package in ("distlab", "numpy") or package in sys.stdlib_module_names
        is_importable = package != "__main__" and "<" not in thing.__qualname__
        if is_importable and (is_library or not self.with_importable):
            return reduce_code(thing)
        self.code.append(thing)
        return _code_at, (len(self.code) - 1,)


def pickled_without_code(value: Any, *, with_importable: bool = True) -> tuple[bytes, list[Any]]:
    """Return a pickle of ``value``, and the user's functions and classes, which it does not contain.

    Without ``with_importable``, those at the top of a module other than the main script stay in it, by name.
    """
    file = io.BytesIO()
    pickler = _CodePickler(file, protocol=5)
    pickler.code, pickler.with_importable = [], with_importable
    was_nested, _nesting.is_nested = _nesting.is_nested, True
    try:
        pickler.dump(value)
    finally:
        _nesting.is_nested = was_nested
    return file.getvalue(), pickler.code


def sealed(name: str, parts: Any) -> Any:
    """Return ``parts`` as bytes in the versioned format or, if they are nested in another value, unchanged.

    Lambdas and the code of the main script stay outside the bytes, so that the caller's pickler decides how to write
    them, and Dask sees that it needs cloudpickle. For cloudpickle, which can send whole modules, all user code does.
    """
    if _nesting.is_nested:
        return parts
    pickled, code = pickled_without_code(parts, with_importable=is_pickled_by_value())
    return _WithCode(save_data(name, pickled), code) if code else save_data(name, pickled)


def unsealed(name: str, saved: Any) -> Any:
    """Return the parts that were passed to :func:`sealed`."""
    if not isinstance(saved, _WithCode | bytes):
        return saved
    content, code = saved if isinstance(saved, _WithCode) else (saved, [])
    token = _code.set(code)
    try:
        with opening(content):
            return pickle.loads(load_data(stored_kind(name, content), content))
    finally:
        _code.reset(token)


def is_pickled_by_value() -> bool:
    """Return whether the running ``__reduce_ex__`` was called by cloudpickle, which offers no hook to detect this."""
    frame = sys._getframe(1)
    while frame.f_back is not None and str(frame.f_globals.get("__name__")).startswith("distlab."):
        frame = frame.f_back
    return "cloudpickle" in str(frame.f_globals.get("__name__"))


def refuse_later(name: str, version: str | None, unknown: Collection[str]) -> None:
    """Raise ``SaveFileError`` if a newer ``version`` saved the value with fields that this version does not know."""
    if version is not None and unknown:
        what = f"{', '.join(sorted(unknown))}, which this version does not know"
        raise SaveFileError(f"this saved {name} was written by distlab {version}, and has {what}")


def _reduced(unpickle: Callable[..., Any], cls: type, parts: dict[str, Any]) -> tuple[Any, ...]:
    return by_key(unpickle, (cls, sealed(cls.__name__, parts)))


def _opened(cls: type[Savable], saved: Any) -> Any:
    with opening(saved):
        return _restore(cls, cls._made_of, saved)


def _opened_tuple(cls: type[Any], saved: Any) -> Any:
    """Unpickle a named tuple. Fields that were added after it was saved get their defaults."""

    def made(parts: Mapping[str, Any]) -> Any:
        fields = cls._field_defaults | parts
        opened = tuple.__new__(cls, [fields.pop(name) for name in cls._fields])
        if hasattr(opened, "__dict__"):
            opened.__dict__.update(fields)
        return opened

    with opening(saved):
        return _restore(cls, made, saved)


def _restore(cls: type, make: Callable[[Any], Any], saved: Any) -> Any:
    parts = unsealed(cls.__name__, saved)
    saved = saved.saved if isinstance(saved, _WithCode) else saved
    if isinstance(saved, bytes) and (fields := getattr(cls, "__dataclass_fields__", getattr(cls, "_fields", ()))):
        refuse_later(cls.__name__, later_version(saved), set(parts) - {*fields, *cls.__annotations__, _ITEMS})
    try:
        return make(upgrade(_kind(cls), version, parts) if (version := saving_version()) else parts)
    except (AttributeError, KeyError, TypeError) as error:
        raise SaveFileError(f"this saved {cls.__name__} has parts that this version does not know: {error}") from error


def stored_fields(cls: type, fields: dict[str, Any]) -> dict[str, Any]:
    """Return the upgraded fields of one of this package's dataclasses in a saved cluster, for the native module.

    A node's state keeps its bytes when a cluster is saved again, so fields that are incomplete have no known version.
    """
    if any(field.name not in fields for field in dataclasses.fields(cls)):
        return upgrade(_kind(cls), "", fields)
    return upgrade(_kind(cls), version, fields) if (version := saving_version()) else fields


def _kind(cls: type) -> str:
    """Return the name under which the migrations know a class. A user's subclass has that of its base."""
    return next(base.__name__ for base in (*filter(is_own, cls.__mro__), cls))
