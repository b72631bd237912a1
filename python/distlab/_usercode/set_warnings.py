"""Warn of handlers whose result depends on the order of a set that they create themselves.

Sets that a node keeps, sends or reads have a fixed order (``sorted_sets.py``). A set that a handler creates and
iterates over at once is a plain one, whose order of text differs between processes. That cannot be changed from
outside, but it can be found in the source code: ``for name in set(cx.nodes)``.
"""

from __future__ import annotations

import ast
import os
import sys
import warnings
from collections.abc import Iterator
from types import FunctionType
from typing import Any, NamedTuple

from . import shared_lists
from .shared_lists import functions_of, parsed

__all__ = ["look_at"]

_OPERATORS = (ast.BitOr, ast.BitAnd, ast.Sub, ast.BitXor)
_COMBINING = {"union", "intersection", "difference", "symmetric_difference", "copy"}
_NO_MATTER = {"sorted", "set", "frozenset", "min", "max", "sum", "len", "any", "all"}
"""What is made of a set by these is the same in whatever order it comes."""
_IN_ORDER = {
    "list",
    "tuple",
    "iter",
    "enumerate",
    "zip",
    "map",
    "filter",
    "deque",
    "fromkeys",
    "join",
    "extend",
    "choice",
}
_STILL = {"add", "discard", "get"}
"""Methods that a loop may call without its order being seen afterwards."""


class Place(NamedTuple):
    """A place in the source code that iterates over a new set."""

    file: str
    line: int
    function: str
    expression: str


_KNOWN: set[type] = set()


def look_at(owner: type) -> None:
    """Warn of every such place in the methods of a class, once for each class; and of lists that its objects share."""
    shared_lists.look_at(owner)
    if owner in _KNOWN or not _hashes_differ():
        return
    for place in places(owner):
        warnings.warn_explicit(
            f"{place.function} iterates over {place.expression}, a set that it has just made: strings in a set "
            "have another order in each process, so the same seed may give another run. Iterate over "
            "sorted(...) of it, or start Python with PYTHONHASHSEED=0",
            RuntimeWarning,
            place.file,
            place.line,
        )
    _KNOWN.add(owner)


def _hashes_differ() -> bool:
    """Whether text has other hashes in the next process."""
    fixed = not sys.flags.ignore_environment and os.environ.get("PYTHONHASHSEED", "").isdigit()
    return bool(sys.flags.hash_randomization) and not fixed


def places(owner: type) -> list[Place]:
    """Return every such place in the methods of a class, as far as their source code is available."""
    methods = {name: found for name, it in functions_of(owner).items() if (found := _Method.read(it, owner))}
    here = [place for name, method in methods.items() if name != "__init__" for place in method.places]
    for name, method in methods.items():
        # Attributes are given an order when a handler is done: those that it calls meanwhile see them as they are.
        if name != "__init__":
            for called in _reached(name, methods):
                here += [place for path, place in called.uses if path in method.made and path.startswith("self.")]
    return list(dict.fromkeys(here))


def _reached(name: str, methods: dict[str, _Method]) -> Iterator[_Method]:
    """The methods that one calls on itself, and those that these call."""
    waiting, seen = [*methods[name].calls], {name}
    while waiting:
        called = waiting.pop()
        if called in methods and called not in seen:
            seen.add(called)
            waiting += methods[called].calls
            yield methods[called]


class _Method(ast.NodeVisitor):
    """Goes through a method in the order in which it is written."""

    def __init__(self, function: FunctionType, owner: type, first_line: int) -> None:
        self.file, self.first_line = function.__code__.co_filename, first_line
        self.name = f"{owner.__name__}.{function.__name__}"
        self.places: list[Place] = []
        self.made: dict[str, None] = {}
        """Names and attributes that hold plain sets by now."""
        self.uses: list[tuple[str, Place]] = []
        """Attributes that are gone through where nobody knows what they hold."""
        self.calls: dict[str, None] = {}
        self.free: list[ast.AST] = []

    @classmethod
    def read(cls, function: FunctionType, owner: type) -> _Method | None:
        """The method, gone through; None where there is no source."""
        if (code := parsed(function)) is None:
            return None
        method = cls(function, owner, code[1])
        for it in code[0].body:
            method.visit(it)
        return method

    def is_made(self, it: ast.AST) -> bool:
        """Whether an expression is a plain set, which may have text in it."""
        match it:
            case ast.Set(elts=elements):
                return not all(isinstance(each, ast.Constant) and not isinstance(each.value, str) for each in elements)
            case ast.SetComp():
                return True
            case ast.Call(func=ast.Name(id="set" | "frozenset"), args=arguments):
                return not (arguments and _is_call_of(arguments[0], {"range"}))
            case ast.Call(func=ast.Attribute(value=value, attr=name)) if name in _COMBINING:
                return self.is_made(value)
            case ast.BinOp(left=left, op=operator, right=right) if isinstance(operator, _OPERATORS):
                return _is_call_of(left, {"keys", "items"}) or (self.is_made(left) and self.is_made(right))
            case ast.IfExp(body=body, orelse=other):
                return self.is_made(body) or self.is_made(other)
            case ast.NamedExpr(value=value):
                return self.is_made(value)
            case ast.Name() | ast.Attribute():
                return ast.unparse(it) in self.made
        return False

    def use(self, it: ast.AST, *, whole: ast.AST | None = None) -> None:
        """An expression is gone through in its order."""
        if any(free is it or free is whole for free in self.free) or (isinstance(it, ast.Set) and len(it.elts) == 1):
            return
        line = self.first_line + getattr(it, "lineno", 1) - 1
        text = ast.unparse(it)
        place = Place(self.file, line, self.name, text if len(text) <= 60 else f"{text[:57]}...")
        if self.is_made(it):
            self.places.append(place)
        elif isinstance(it, ast.Attribute):
            self.uses.append((text, place))

    def visit_For(self, it: ast.For) -> None:
        if not _is_still(it.body):
            self.use(it.iter)
        self.generic_visit(it)

    def visit_Assign(self, it: ast.Assign) -> None:
        self.visit(it.value)
        for target in it.targets:
            if isinstance(target, ast.Tuple | ast.List) and len(target.elts) > 1:
                self.use(it.value)
            self.assign(target, it.value)

    def visit_AnnAssign(self, it: ast.AnnAssign) -> None:
        if it.value is not None:
            self.visit(it.value)
            self.assign(it.target, it.value)

    def assign(self, target: ast.AST, value: ast.AST) -> None:
        """Remembers what a name holds from here on."""
        path = ast.unparse(target)
        self.made.pop(path, None)
        if self.is_made(value):
            self.made[path] = None

    def visit_Call(self, it: ast.Call) -> None:
        name = it.func.id if isinstance(it.func, ast.Name) else getattr(it.func, "attr", "")
        if isinstance(it.func, ast.Attribute):
            if isinstance(it.func.value, ast.Name) and it.func.value.id == "self":
                self.calls[name] = None
            if name == "pop" and not it.args:
                self.use(it.func.value)
        if name in _NO_MATTER and not it.keywords:
            self.free += it.args
        elif name in _IN_ORDER or name in _NO_MATTER:  # with a key, ties are left in the order in which they come
            for argument in it.args:
                self.use(argument, whole=it)
        self.generic_visit(it)

    def visit_Starred(self, it: ast.Starred) -> None:
        self.use(it.value)
        self.generic_visit(it)

    def visit_Set(self, it: ast.Set) -> None:
        self.free += [each.value for each in it.elts if isinstance(each, ast.Starred)]
        self.generic_visit(it)

    def visit_YieldFrom(self, it: ast.YieldFrom) -> None:
        self.use(it.value)
        self.generic_visit(it)

    def visit_ListComp(self, it: ast.ListComp) -> None:
        self.comprehension(it)

    def visit_GeneratorExp(self, it: ast.GeneratorExp) -> None:
        self.comprehension(it)

    def visit_DictComp(self, it: ast.DictComp) -> None:
        self.comprehension(it)

    def comprehension(self, it: ast.ListComp | ast.GeneratorExp | ast.DictComp) -> None:
        """One whose result has the order of what it goes through."""
        for part in it.generators:
            self.use(part.iter, whole=it)
        self.generic_visit(it)


def _is_call_of(it: ast.AST, names: set[str]) -> bool:
    if not isinstance(it, ast.Call):
        return False
    return (it.func.id if isinstance(it.func, ast.Name) else getattr(it.func, "attr", "")) in names


def _is_still(body: list[ast.stmt]) -> bool:
    """Whether a loop does the same in whatever order: it counts, and puts things into sets."""
    seen: tuple[Any, ...] = (ast.Return, ast.Break, ast.Yield, ast.YieldFrom, ast.Assign, ast.AnnAssign, ast.Delete)
    for it in (each for statement in body for each in ast.walk(statement)):
        if isinstance(it, seen) or (isinstance(it, ast.Call) and not _is_call_of(it, _STILL | _NO_MATTER)):
            return False
    return True
