"""Generates the definitions that a generated test needs: an import where possible, and otherwise the source code."""

from __future__ import annotations

import ast
import builtins
import inspect
import linecache
import math
import symtable
import sys
import textwrap
from collections import Counter, OrderedDict, defaultdict, deque, namedtuple
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import fields, is_dataclass
from enum import Enum
from functools import partial
from itertools import count
from types import BuiltinFunctionType, FunctionType, MethodType, ModuleType
from typing import Any

import numpy as np

from .._usercode.syntax import lambda_of, parse, source_of_class
from .._usercode.walker import closure_of, functions_of

_MAIN = ("__main__", "__mp_main__")
"""The module names of notebooks and scripts, from which a test cannot import."""


class Definitions:
    """Code that defines classes, functions and constants, each after its dependencies.

    Attributes
    ----------
    lines : list of str
        The code.
    written : dict of str to type or function
        The classes and functions whose source code is included because they cannot be imported, by name.
    missing : list of str
        Descriptions of what could not be written as code. The code has ``...`` there, and must not be run as it is.
    """

    def __init__(self) -> None:
        self.lines: list[str] = []
        self.written: dict[str, Any] = {}
        self.missing: list[str] = []
        self._known: dict[str, Any] = {}

    def use(self, thing: Any, name: str = "") -> str:
        """Define a class or function under its own name or under ``name``, and return that name."""
        name = name or str(thing.__name__)
        self._define(name, thing)
        return name

    def code(self, value: Any) -> str:
        """Return a value, such as a state of a specification, as code; define the classes that it names."""
        if isinstance(value, Enum):
            is_member = value.name in type(value).__members__  # a combination of flags is not a member
            return self.use(type(value)) + (f"[{value.name!r}]" if is_member else f"({value.value!r})")
        if is_dataclass(value) and not isinstance(value, type):
            given = (f"{it.name}={self.code(getattr(value, it.name))}" for it in fields(value) if it.init)
            return f"{self.use(type(value))}({', '.join(given)})"
        if isinstance(value, tuple) and hasattr(value, "_fields"):
            return f"{self.use(type(value))}({', '.join(map(self.code, value))})"
        if isinstance(value, tuple):
            return f"({', '.join(map(self.code, value))}{',' if len(value) == 1 else ''})"
        if isinstance(value, list):
            return f"[{', '.join(map(self.code, value))}]"
        if isinstance(value, set | frozenset):
            kind = "frozenset" if isinstance(value, frozenset) else "set"
            return f"{kind}([{', '.join(sorted(map(self.code, value)))}])"
        if isinstance(value, Mapping):
            return self._mapping(value)
        if isinstance(value, deque):
            return f"{self.use(deque)}({self.code(list(value))}, {value.maxlen})"
        if callable(value):
            return self._callable(value)
        return self._scalar(value.item() if isinstance(value, np.generic) else value)

    def arguments(self, arguments: Iterable[Any], options: Mapping[str, Any]) -> str:
        """Return the argument list of a call."""
        return ", ".join([*map(self.code, arguments), *(f"{name}={self.code(it)}" for name, it in options.items())])

    def _mapping(self, value: Mapping[Any, Any]) -> str:
        plain = f"{{{', '.join(f'{self.code(key)}: {self.code(it)}' for key, it in value.items())}}}"
        if isinstance(value, defaultdict):
            return f"{self.use(defaultdict)}({self.code(value.default_factory)}, {plain})"
        return f"{self.use(type(value))}({plain})" if isinstance(value, Counter | OrderedDict) else plain

    def _callable(self, value: Any) -> str:
        if isinstance(value, partial):
            return f"{self.use(partial)}({self.arguments((value.func, *value.args), value.keywords)})"
        if isinstance(value, MethodType):
            return f"{self.code(value.__self__)}.{value.__name__}"
        if not isinstance(value, type | FunctionType | BuiltinFunctionType):
            return self._lacking(value)
        if value.__name__.isidentifier():
            return self.use(value)
        return self.use(value, self._free_name("holds", value))

    def _free_name(self, name: str, value: Any) -> str:
        """Return a name, with a number if it already stands for another value."""
        names = (name if number == 1 else f"{name}_{number}" for number in count(1))
        return next(free for free in names if self._known.get(free, value) is value)

    def _scalar(self, value: Any) -> str:
        if isinstance(value, float) and not math.isfinite(value):
            return f"float('{value}')"
        return repr(value) if isinstance(value, range) or _is_literal(repr(value), value) else self._lacking(value)

    def _lacking(self, value: Any) -> str:
        self.missing.append(f"an object of the class {type(value).__qualname__}")
        return "..."

    def _define(self, name: str, value: Any) -> None:
        if name in self._known and not _is_same(self._known[name], value):
            self.missing.append(f"another name for one of the two different values called {name}")
        if name in self._known or getattr(builtins, name, None) is value:
            return
        self._known[name] = value  # register it before its dependencies, which may refer back to it
        if isinstance(value, ModuleType):
            self.lines.append(f"import {value.__name__}" + (f" as {name}" if name != value.__name__ else ""))
        elif (location := _import_path(name, value)) is not None:
            module, path = location
            outer = path.partition(".")[0]
            self.lines.append(f"from {module} import {outer}" + (f" as {name}" if path == outer != name else ""))
            self.lines += [f"{name} = {path}"] if path != outer else []
        elif isinstance(value, type | FunctionType):
            self._write_out(name, value)
        else:
            before = len(self.missing)
            self.lines.append(f"{name} = {self.code(value)}")
            self.missing[before:] = [f"{it}, in {name}" for it in self.missing[before:]]

    def _write_out(self, name: str, value: Any) -> None:
        self.written[name] = value
        try:
            text = self._text(name, value)
            named = set(_global_names(symtable.symtable(text, name, "exec")))
        except (OSError, TypeError, SyntaxError):
            self.lines.append(self._short_form(name, value))
            return
        visible = _visible_variables(value)
        if isinstance(value, type):
            visible |= {
                it: getattr(value, key) for key, it in _copied_names(text) if it not in visible and hasattr(value, key)
            }
        for it in sorted(named & set(visible)):
            if visible[it] is not value:
                self._define(it, visible[it])
        self.lines += [*([""] if self.lines and self.lines[-1] else []), *text.splitlines(), ""]

    def _short_form(self, name: str, value: Any) -> str:
        """Define a value without source code: a named tuple by ``namedtuple``, anything else by a placeholder."""
        if not hasattr(value, "_field_defaults"):
            self.missing.append(f"{name}, whose source code is not available")
            return f"{name} = ...  # as you have defined it"
        defaults = tuple(value._field_defaults.values())
        given = f"{value.__name__!r}, {value._fields!r}" + (f", defaults={self.code(defaults)}" if defaults else "")
        return f"{name} = {self.use(namedtuple)}({given})"

    def _text(self, name: str, value: Any) -> str:
        """Return the source code that defines a class or function under a name, with the values that it has now."""
        if value.__name__ == "<lambda>":
            found = lambda_of(value.__code__, parse("".join(inspect.findsource(value)[0])))
            self._pin_defaults(found.args, value)
            return f"{name} = {ast.unparse(found)}\n"
        own = textwrap.dedent(_text_of_class(value) if isinstance(value, type) else inspect.getsource(value))
        tree = parse(own).body[0]
        if isinstance(tree, ast.ClassDef):
            own += "".join(f"{tree.name}.{key} = {self.code(it)}\n" for key, it in _set_later(value, tree))
        elif isinstance(tree, ast.FunctionDef) and self._pin_defaults(tree.args, inspect.unwrap(value)):
            own = ast.unparse(tree) + "\n"
        return own if value.__name__ == name else f"{own}{name} = {value.__name__}\n"

    def _pin_defaults(self, arguments: ast.arguments, function: FunctionType) -> bool:
        """Replace defaults such as ``n=n`` by their current values. Return False if all were constants already."""
        if all(it is None or isinstance(it, ast.Constant) for it in (*arguments.defaults, *arguments.kw_defaults)):
            return False

        def pinned(value: Any) -> ast.expr:
            expression: ast.expr = parse(self.code(value), mode="eval").body
            return expression

        named = function.__kwdefaults__ or {}
        arguments.defaults = [pinned(it) for it in function.__defaults__ or ()]
        arguments.kw_defaults = [pinned(named[it.arg]) if it.arg in named else None for it in arguments.kwonlyargs]
        return True


def _copied_names(text: str) -> Iterator[tuple[str, str]]:
    """Yield ``(attribute, variable)`` for each statement ``attribute = variable`` in the body of a class."""
    for it in getattr(parse(text).body[0], "body", ()):
        match it:
            case ast.Assign([ast.Name(key)], ast.Name(variable)) | ast.AnnAssign(ast.Name(key), _, ast.Name(variable)):
                yield key, variable


def _set_later(kind: type, tree: ast.ClassDef) -> Iterator[tuple[str, Any]]:
    """Yield the constants of a class that were added or changed at run time, compared with its source code."""
    written: dict[str, ast.expr | None] = {}
    for it in tree.body:
        if isinstance(it, ast.Assign | ast.AnnAssign):
            targets = it.targets if isinstance(it, ast.Assign) else [it.target]
            written |= {ast.unparse(target): it.value for target in targets}
    for key, value in vars(kind).items():
        if key.startswith("_") or not isinstance(value, bool | int | float | str | None) or isinstance(value, Enum):
            continue
        node = written.get(key)
        if node is None or (isinstance(node, ast.Constant) and node.value != value):
            yield key, value


def _text_of_class(value: type) -> str:
    with suppress(OSError, TypeError):
        return source_of_class(value)
    for entry in reversed(linecache.cache.values()):
        if len(entry) != 4 or entry[1] is not None:
            continue  # a file; entries without a modification time are notebook cells, of which the latest wins
        with suppress(SyntaxError):
            for it in ast.walk(parse("".join(entry[2]))):
                if isinstance(it, ast.ClassDef) and it.name == value.__name__:
                    first = min([it.lineno, *(decorator.lineno for decorator in it.decorator_list)])
                    return "".join(entry[2][first - 1 : it.end_lineno])
    raise OSError("no source code")


def _import_path(name: str, value: Any) -> tuple[str, str] | None:
    """Return the module from which a test can import a value, and the value's qualified name in it."""
    module = str(getattr(value, "__module__", None))
    for path in (getattr(value, "__qualname__", name), name):
        found: Any = None if module in _MAIN else sys.modules.get(module)
        for part in str(path).split("."):
            found = getattr(found, part, None)
        if found is value and found is not None:
            return module, str(path)
    return None


def _global_names(scope: symtable.SymbolTable) -> Iterator[str]:
    """Yield the global names that a piece of code refers to."""
    for symbol in scope.get_symbols():
        if symbol.is_referenced() and symbol.is_global():
            yield symbol.get_name()
    for inner in scope.get_children():
        yield from _global_names(inner)


def _visible_variables(value: Any) -> dict[str, Any]:
    """Return the variables that are visible to a class or function: its module's globals and its closures."""
    found = dict(vars(sys.modules[value.__module__])) if value.__module__ in sys.modules else {}
    for function in functions_of(value).values() if isinstance(value, type) else (value,):
        found |= function.__globals__ | closure_of(function)
    return found


def _is_literal(text: str, value: Any) -> bool:
    """Return whether ``text`` is a Python literal that is equal to ``value``."""
    try:
        return _is_same(ast.literal_eval(parse(text, mode="eval")), value)
    except (SyntaxError, ValueError):
        return False


def _is_same(one: Any, other: Any) -> bool:
    return one is other or (type(one) is type(other) and (one == other) is True)
