"""Names of a package that are imported when they are first used.

Written by hand, although ``lazy_loader`` does the same: numpy stays the only dependency, and ``import distlab`` loads
only this module and ``_moved``. It also finds submodules that the stub does not list, and their old names.
"""

from __future__ import annotations

import ast
import sys
from collections.abc import Callable
from importlib import import_module
from os.path import splitext  # pathlib costs more than all of this
from types import ModuleType
from typing import Any


def lazy(package: str) -> tuple[Callable[[str], Any], Callable[[], list[str]], list[str]]:
    """Return ``__getattr__``, ``__dir__`` and ``__all__`` for a package whose stub says where each name is defined.

    So Python uses the same list of names as type checkers and editors. The modules of the package are found as well.

    Examples
    --------
    >>> import distlab
    >>> distlab.Raftt
    Traceback (most recent call last):
    ...
    AttributeError: module 'distlab' has no attribute 'Raftt'...
    """
    this = sys.modules[package]
    found_in = homes(splitext(str(this.__file__))[0] + ".pyi")

    def find(name: str) -> Any:
        home, original = found_in.get(name, ("", name))
        found = _member(import_module(f".{home}", package) if home else this, original)
        if found is None:
            raise AttributeError(f"module {package!r} has no attribute {name!r}", name=name, obj=this)
        setattr(this, name, found)
        return found

    def names() -> list[str]:
        from pkgutil import iter_modules

        modules = (it.name for it in iter_modules(this.__path__))
        return sorted({*vars(this), *found_in, *modules})

    return find, names, sorted(found_in)


def homes(stub: str) -> dict[str, tuple[str, str]]:
    """For each name that a stub imports, from which module, and under which name."""
    with open(stub, encoding="utf-8") as file:
        imports = [it for it in ast.parse(file.read()).body if isinstance(it, ast.ImportFrom)]
    return {name.asname or name.name: (it.module or "", name.name) for it in imports for name in it.names}


def _member(home: ModuleType, name: str) -> Any:
    """What a module has of this name: something that it defines, or a module inside of it; None: nothing."""
    if name in vars(home):
        return vars(home)[name]
    if name.startswith("__") or not name.isidentifier():
        return None
    try:
        return import_module(f"{home.__name__}.{name}")
    except ModuleNotFoundError as error:
        if error.name != f"{home.__name__}.{name}":
            raise
        return None
