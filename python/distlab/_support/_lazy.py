"""Lazy imports: a package's public names are imported when they are first used.

This does the same as ``lazy_loader``, but keeps numpy the only dependency, and also finds the submodules that the
stub does not list.
"""

from __future__ import annotations

import ast
import sys
from collections.abc import Callable
from importlib import import_module
from importlib.machinery import PathFinder
from os.path import splitext  # importing pathlib would take longer than this whole module
from types import ModuleType
from typing import Any, Self


def lazy(package: str, library: str | None = None) -> tuple[Callable[[str], Any], Callable[[], list[str]], list[str]]:
    """Return ``__getattr__``, ``__dir__`` and ``__all__`` for a package whose stub lists the module of each name.

    Python then uses the same list of names as type checkers and editors. The package's submodules are found as well.
    For the top-level package, ``dir`` lists only the common names, so that completion offers a short list.

    After a run was stopped for memory, a function is not imported unless the ``library`` that all of them use has room.
    Its modules would take the memory that was left for a save.

    Examples
    --------
    >>> import distlab
    >>> distlab.Raftt
    Traceback (most recent call last):
    ...
    AttributeError: module 'distlab' has no attribute 'Raftt'. Did you mean distlab.Raft?
    """
    module = sys.modules[package]
    origins = homes(_stub(package))
    if package == "distlab":
        module.__class__ = _Package
    elif any(name == home.rpartition(".")[2] for name, (home, _) in origins.items()):
        module.__class__ = _KeepsFunctions

    def find(name: str) -> Any:
        module_name, original = origins.get(name, ("", name))
        if library and module_name and name.islower():
            from ._extras import require_library

            require_library(library)
        found = _member(import_module(f".{module_name}", package) if module_name else module, original)
        if found is None:
            # Without obj=, Python adds no suggestion of its own.
            raise AttributeError(_UnknownName(package, name), name=name)
        vars(module)[name] = found
        return found

    def names() -> list[str]:
        from pkgutil import iter_modules

        from ._names import common_names

        if package == "distlab":
            special = (name for name in (*vars(module), *origins) if name.startswith("__"))
            return sorted({*common_names(_stub(package)), *special})
        modules = (it.name for it in iter_modules(module.__path__) if not it.name.startswith("__"))
        return sorted({*vars(module), *origins, *modules})

    return find, names, sorted(origins)


class _UnknownName(str):
    """The message for an unknown name. It looks for a suggestion only when printed, so ``hasattr`` stays cheap."""

    package: str
    name: str

    def __new__(cls, package: str, name: str) -> Self:
        self = super().__new__(cls, f"module {package!r} has no attribute {name!r}")
        self.package, self.name = package, name
        return self

    def __str__(self) -> str:
        from ._names import suggestions

        found = " or ".join(suggestions(self.package, self.name, homes(_stub(self.package))))
        return super().__str__() + (f". Did you mean {found}?" if found else "")

    def __reduce__(self) -> tuple[Any, ...]:
        return str, (str(self),)


class _KeepsFunctions(ModuleType):
    """The type of a package that exports a function under the name of its module, such as ``experiments.sweep``."""

    def __setattr__(self, name: str, value: Any) -> None:
        # Importing a submodule binds its name in the package, which would hide the function.
        if name not in vars(self).get("__all__", ()) or not isinstance(value, ModuleType):
            super().__setattr__(name, value)


class _Package(_KeepsFunctions):
    """The type of the top-level package. Its name is part of the digest of an experiment that captures the package."""

    def __reduce__(self) -> tuple[Any, ...]:
        # cloudpickle writes the modules that a function uses, but it knows only their exact type.
        return import_module, (self.__name__,)


def homes(stub: str) -> dict[str, tuple[str, str]]:
    """Return, for each name that a stub imports, its module and its name in that module."""
    with open(stub, encoding="utf-8") as file:
        imports = [it for it in ast.parse(file.read()).body if isinstance(it, ast.ImportFrom)]
    modules = {it: "." * (it.level - 1) + (it.module or "") for it in imports}
    return {name.asname or name.name: (module, name.name) for it, module in modules.items() for name in it.names}


def _stub(package: str) -> str:
    return splitext(str(sys.modules[package].__file__))[0] + ".pyi"


def _member(module: ModuleType, name: str) -> Any:
    """Return the attribute or submodule ``name`` of a module, or None if there is neither."""
    if name in vars(module):
        return vars(module)[name]
    if name.startswith("__") or not name.isidentifier():
        return None
    full_name = f"{module.__name__}.{name}"
    return import_module(full_name) if PathFinder.find_spec(full_name, vars(module).get("__path__", [])) else None
