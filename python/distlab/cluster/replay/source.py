"""Writes values as Python code for a replay, together with the definitions that this code needs."""

from __future__ import annotations

import ast
import builtins
import dis
import inspect
import math
import pickle
import re
import sys
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import MISSING, fields, is_dataclass
from datetime import timedelta
from enum import Enum
from pathlib import Path
from typing import Any

from ..._usercode.modules import is_installed, is_users
from ..._usercode.syntax import parse
from ..._usercode.walker import closure_of
from ...exploring._definitions import Definitions
from ..nodes.inspection import attributes_of
from .patches import patches_of_class, patches_of_module

__all__ = ["Source", "is_complete", "refusal"]

_REBUILD = """
def with_attributes(cls, attributes):
    made = object.__new__(cls)
    for name, value in attributes.items():
        object.__setattr__(made, name, value)
    return made
"""

_ATTEMPT = """
def attempt(call):
    try:
        call()
    except (Exception, asyncio.CancelledError, SystemExit) as error:
        print(f"as in the original run, a call raised {error!r}")
"""

_PURE = set(vars(builtins)) - {"print", "open", "input", "next", "exec", "eval", "type", "globals", "setattr"}
"""The built-in names without side effects. A constructor that uses only these can safely be called again."""


def refusal(problem: str) -> str:
    """Return the statement with which an incomplete replay refuses to run."""
    return f"raise RuntimeError({f'this replay is incomplete: {problem}'!r})"


def is_complete(code: str) -> bool:
    """Return whether a replay has no :func:`refusal`."""
    return re.search(r"^ *raise RuntimeError\(.this replay is incomplete: ", code, re.MULTILINE) is None


class Source(Definitions):
    """Generates the code that replays calls on a cluster. There, ``dl`` is distlab and ``cluster`` the cluster.

    With ``script``, the path of the main script, its classes and functions are imported instead of written out.
    """

    def __init__(self, script: Path | None = None) -> None:
        super().__init__()
        self._script = script
        self._folders = [] if script is None else [str(script.parent)]  # for sys.path, besides those of imports
        self._indirect: list[Any] = []  # values that the code uses without naming them
        self._known["dl"] = sys.modules["distlab"]
        self._open: set[int] = set()  # ids of the objects that are being written, to detect cycles

    def program(self, statements: Iterable[str]) -> str:
        """Return a program of these statements. If a value could not be written, it raises an error that names it."""
        self._repeat_patches()
        self._import_submodules()
        head = ["import distlab as dl"]
        if folders := dict.fromkeys([*self._folders, *_import_folders(self.lines)]):
            head = ["import sys", *head, "", *(f"sys.path.insert(0, {it!r})" for it in folders)]
        if self.missing:
            needs = "; ".join(dict.fromkeys(self.missing))
            head += ["", refusal(f"it needs {needs}. Fill in each ..., and delete this line")]
        parts = ("\n".join(it).strip() for it in (head, self.lines, statements))
        return "\n\n".join(filter(None, parts)) + "\n"

    def include_search_path(self) -> None:
        """Put the user's folders on the program's ``sys.path``, for the modules that are imported while it runs."""
        folders = (Path(entry).resolve() for entry in reversed(sys.path))
        others = Path(__file__).resolve().parents[3], Path(sys.executable).parent.resolve()
        self._folders += [
            str(path) for path in folders if path.is_dir() and path not in others and not is_installed(str(path))
        ]

    def include_patches_of(self, value: Any) -> None:
        """Repeat the run-time changes to the importable code that a value refers to, without writing the value."""
        other = Source()
        with suppress(RecursionError):
            other.code(value)
        self._indirect += [thing for name, thing in other._known.items() if name not in other.written]

    def _import_submodules(self) -> None:
        """Import the submodules that the definitions reach through their package, such as ``http.client``."""
        for dotted in sorted(
            set(re.findall(r"(?<![\w.])\w+(?:\.\w+)+", "\n".join(self.lines))) if self.written else ()
        ):
            package, *parts = dotted.split(".")
            if f"import {package}" not in self.lines:
                continue
            module = package
            while parts and hasattr(sys.modules.get(module), "__path__") and f"{module}.{parts[0]}" in sys.modules:
                module += f".{parts.pop(0)}"
            if f"import {module}" not in self.lines:
                self.lines.insert(self.lines.index(f"import {package}") + 1, f"import {module}")

    def _repeat_patches(self) -> None:
        """Repeat the run-time changes to the user's classes and modules, such as those made by ``monkeypatch``."""
        things = [
            it for it in (*self._known.values(), *self._indirect) if isinstance(it, type) or inspect.isfunction(it)
        ]
        owners = [base for it in things for base in getattr(it, "__mro__", (it,)) if is_users(base.__module__)]
        for kind in dict.fromkeys(it for it in owners if isinstance(it, type)):
            for name, value in patches_of_class(kind, constants=kind not in self.written.values()):
                self.lines.append(f"{self.use(kind)}.{name} = {self.code(value)}")
        for module in dict.fromkeys(sys.modules[it.__module__] for it in owners if it not in self.written.values()):
            for name, value in patches_of_module(module):
                self.lines += [f"import {module.__name__}", f"{module.__name__}.{name} = {self.code(value)}"]

    def require(self, name: str, reason: str) -> None:
        """Make the program refuse to run unless its caller has defined a name."""
        self.lines.append(_guard(name, reason))

    def attempt(self, call: str) -> str:
        """Return an expression that makes a call which raised an exception in the original run, and goes on."""
        if _ATTEMPT not in self.lines:
            self.lines += ["import asyncio", _ATTEMPT]
        return f"attempt(lambda: {call})"

    def use(self, thing: Any, name: str = "") -> str:
        own_name = thing.__name__
        if str(thing.__module__).startswith("distlab") and getattr(self._known["dl"], own_name, None) is thing:
            return f"dl.{own_name}"
        return super().use(thing, name)

    def named(self, function: Any, name: str) -> str:
        """Return a callable as code. A lambda is defined under a name that none of the code in it can refer to."""
        if getattr(function, "__name__", "") != "<lambda>":
            return self.code(function)
        is_taken = name in function.__globals__ or name in closure_of(function)
        return self.use(function, self._free_name(f"{name}_cluster" if is_taken else name, function))

    def _callable(self, value: Any) -> str:
        if inspect.isfunction(value) and self._has_sibling(value) and value.__name__.isidentifier():
            return self.use(value, self._free_name(value.__name__, value))
        return super()._callable(value)

    def _has_sibling(self, function: Any) -> bool:
        """Return whether another function from the same ``def`` or ``lambda`` has been written out."""
        others = (other for other in self.written.values() if other is not function)
        return not hasattr(function, "__wrapped__") and any(
            getattr(other, "__code__", None) is function.__code__ for other in others
        )

    def _write_out(self, name: str, value: Any) -> None:
        is_global = value.__module__ == "__main__" and vars(sys.modules["__main__"]).get(value.__name__) is value
        if self._script is not None and is_global:
            alias = "" if name == value.__name__ else f" as {name}"
            self.lines.append(f"from {self._script.stem} import {value.__name__}{alias}")
        elif inspect.isfunction(value) and self._has_sibling(value):
            self._write_sibling(name, value)
        else:
            super()._write_out(name, value)

    def _write_sibling(self, name: str, function: Any) -> None:
        """Define a further closure of one factory in a scope of its own. The first one has defined their globals."""
        self.written[name] = function
        variables = {key: value for key, value in closure_of(function).items() if value is not function}
        factory = parse(f"def define_{name}({', '.join(variables)}): return {name}").body[0]
        try:
            factory.body[:0] = parse(self._text(name, function)).body
        except (OSError, TypeError, SyntaxError):
            self.lines.append(self._short_form(name, function))
            return
        arguments = []
        for key, value in variables.items():
            arguments.append(self._free_name(key, value))
            self._define(arguments[-1], value)
        self.lines += ["", *ast.unparse(factory).splitlines(), "", f"{name} = define_{name}({', '.join(arguments)})"]

    def code(self, value: Any) -> str:
        if type(value) in (str, int, bool) or (type(value) is float and math.isfinite(value)):
            return repr(value)
        if type(value) is dict:  # these two cases make up the thousands of steps of a schedule
            return self._mapping(value)
        if (own := getattr(type(value), "_as_code", None)) is not None:
            return str(own(value, self.arguments))
        if isinstance(value, Path):
            return f"{self.use(Path)}({str(value)!r})"
        if isinstance(value, timedelta):
            return f"{self.use(timedelta)}({value.days}, {value.seconds}, {value.microseconds})"
        if is_dataclass(value) and not isinstance(value, type) and type(value).__module__.startswith("distlab"):
            return f"{self.use(type(value))}({self.arguments((), _changed_fields(value))})"
        return self._object(value) if _is_plain_object(value) else super().code(value)

    def _object(self, value: Any) -> str:
        """Return a call of the constructor if that gives the same attributes, and otherwise code that sets them."""
        if id(value) in self._open:
            return super()._lacking(value)
        self._open.add(id(value))
        kind, state = self.use(type(value)), self._attributes(value)
        call = None
        if (options := _constructor_arguments(value)) is not None:
            with suppress(Exception):  # the guessed arguments are not valid
                if Source()._attributes(type(value)(**options)) == Source()._attributes(value):
                    call = f"{kind}({self.arguments((), options)})"
        self._open.remove(id(value))
        if call is None and _REBUILD not in self.lines:
            self.lines.append(_REBUILD)
        return call or f"with_attributes({kind}, {state})"

    def _attributes(self, value: Any) -> str:
        return self.code(attributes_of(value))

    def _lacking(self, value: Any) -> str:
        """Return code that unpickles a value with no other source form, such as an array or a random generator."""
        with suppress(Exception):  # it cannot be pickled
            if not hasattr(value, "_cluster") and b"__main__" not in (data := pickle.dumps(value)):
                return f"{self.use(pickle.loads, 'unpickle')}({data!r})"
        return super()._lacking(value)

    def _short_form(self, name: str, value: Any) -> str:
        if hasattr(value, "_field_defaults"):
            return super()._short_form(name, value)
        return _guard(name, "its source code is not available")


def _guard(name: str, reason: str) -> str:
    return f"if {name!r} not in globals():\n    {refusal(f'define {name} first ({reason})')}"


def _is_plain_object(value: Any) -> bool:
    """Return whether a value is an instance of a class written in Python whose attributes are its whole state."""
    kind = type(value)
    if isinstance(value, Enum | type) or not (hasattr(value, "__dict__") or hasattr(kind, "__slots__")):
        return False
    is_ours = kind.__module__.startswith("distlab")
    has_native_base = any(it.__module__ in sys.stdlib_module_names - {"abc", "typing"} for it in kind.__mro__[:-1])
    pickles_itself = any("__reduce_ex__" in vars(it) for it in kind.__mro__[:-1])
    return not (is_ours or has_native_base or hasattr(value, "_world") or pickles_itself)


def _constructor_arguments(value: Any) -> dict[str, Any] | None:
    """Guess an object's constructor arguments from its attributes. Return None if the call may have side effects."""
    kind, state, options = type(value), attributes_of(value), {}
    for base in kind.__mro__[:-1]:
        for name in ("__post_init__",) if "__dataclass_fields__" in vars(base) else ("__init__", "__new__"):
            if name in vars(base) and not _is_pure(getattr(base, name)):
                return None
    for name, parameter in inspect.signature(kind).parameters.items():
        attribute = name if name in state else f"_{name}"
        if attribute in state and not _same(state[attribute], parameter.default):
            options[name] = state[attribute]
    return options


def _is_pure(function: Any) -> bool:
    """Return whether a function uses no globals or closure variables, other than built-ins without side effects."""
    if not inspect.isfunction(function) or set(function.__code__.co_freevars) - {"__class__"}:
        return False
    return all(it.argval in _PURE for it in dis.get_instructions(function) if it.opname.endswith("_GLOBAL"))


def _changed_fields(value: Any) -> dict[str, Any]:
    """Return the fields of a dataclass that differ from their defaults."""
    defaults = {it.name: it.default if it.default_factory is MISSING else it.default_factory() for it in fields(value)}
    given = {it.name: getattr(value, it.name) for it in fields(value) if it.init}
    return {name: it for name, it in given.items() if not _same(it, defaults[name])}


def _same(value: Any, default: Any) -> bool:
    with suppress(Exception):  # a user-defined __eq__ may raise
        return type(value) is type(default) and bool(value == default)
    return False


def _import_folders(lines: Iterable[str]) -> list[str]:
    """Return the folders that a new process needs on its path to import the user's modules in these lines."""
    folders: dict[str, None] = {}
    for name in re.findall(r"^(?:from|import) ([\w.]+)", "\n".join(lines), re.MULTILINE):
        file = getattr(sys.modules.get(name), "__file__", None)
        if file is None or not is_users(name):
            continue
        path = Path(file).resolve()
        depth = name.count(".") + (path.stem == "__init__")
        if depth < len(path.parents):
            folders[str(path.parents[depth])] = None
    return list(folders)
