"""The base class of all exceptions, and helpers that format and pickle their values."""

from __future__ import annotations

import io
import pickle
import re
import reprlib
from typing import Any, Self, cast

from .._keys import by_key, reduce_code

__all__ = ["DistlabError", "dumps"]

_short = reprlib.Repr()
_short.maxstring = _short.maxother = 60


class DistlabError(Exception):
    """The base class of all exceptions of this package.

    Examples
    --------
    >>> import distlab as dl
    >>> issubclass(dl.UnknownNode, dl.DistlabError)
    True
    """

    __module__ = "distlab"

    def __copy__(self) -> Self:
        return cast("Self", _rebuild(*self.__reduce__()))

    def __reduce_ex__(self, protocol: Any) -> tuple[Any, ...]:
        from .._core import save_data  # imported here, because the native module needs these exceptions

        name = type(self).__name__
        return by_key(_opened, (name, save_data(name, dumps(self.__reduce__()))))


class _Pickler(pickle.Pickler):
    reducer_override = staticmethod(reduce_code)


def dumps(value: Any) -> bytes:
    """Return a pickle in which this package's classes and functions are named by their keys."""
    _Pickler(file := io.BytesIO(), protocol=5).dump(value)
    return file.getvalue()


def _opened(name: str, saved: bytes) -> Any:
    """Unpickle an exception from the versioned format with a checksum."""
    from .._compat.migrations import upgrade, version_of
    from .._core import load_data

    error = _rebuild(*pickle.loads(load_data(name, saved)))
    vars(error).update(upgrade(name, version_of(saved), vars(error)))
    return error


def _rebuild(make: Any, arguments: Any, state: Any = None) -> Any:
    """Rebuild an exception from the result of its ``__reduce__``."""
    error = make(*arguments)
    if state is not None:
        error.__setstate__(state)
    return error


def _portable(value: Any) -> Any:
    """Return the value if it can be pickled, and otherwise its repr."""
    try:
        pickle.dumps(value)
    except Exception:
        return repr(value)
    return value


def with_none(text: str) -> str:
    """Replace the ``null`` of a checker's text or markup, outside of quotes, with Python's ``None``."""
    pattern = r'"(?:\\.|[^"\\])*"|&quot;.*?&quot;|(?<![^\s(\[>,])(null)(?![^\s)\]<,:;.])'
    return re.sub(pattern, lambda found: "None" if found[1] else found[0], text)


def _replay_suffix(code: str | None, max_lines: int = 25) -> str:
    """Format the code that reproduces a run, for the end of an error message."""
    if not code:
        return ""
    if "\n" not in code:
        return f"\nreplay: {code}"
    lines = code.count("\n")
    return f"\nreplay:\n{code}" if lines <= max_lines else f"\nreplay: {lines} lines of code, in the attribute replay"
