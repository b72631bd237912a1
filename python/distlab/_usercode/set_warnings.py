"""Warns about handlers whose result depends on the iteration order of a set that they create.

Sets that a node stores, sends or receives have a fixed order (``sorted_sets.py``). But a set that a handler creates and
immediately iterates over is a plain one, in which the order of strings differs between processes. That cannot be
intercepted at run time, so this module finds it in the source code, as in ``for name in set(cx.nodes)``.
"""

from __future__ import annotations

import ast
import inspect
from collections.abc import Callable, Iterator
from dis import opmap
from functools import cache
from types import FunctionType
from typing import Any, NamedTuple

from .._support import _hash_seed
from ..errors import is_new, warn
from ..errors._warn import OneCall, Place
from . import shared_lists
from .shared_lists import parsed
from .walker import functions_of, nested_code

__all__ = ["look_at"]

_OPERATORS = (ast.BitOr, ast.BitAnd, ast.Sub, ast.BitXor)
_COMBINING = {"union", "intersection", "difference", "symmetric_difference", "copy"}
_ORDER_FREE = {"sorted", "set", "frozenset", "min", "max", "sum", "len", "any", "all"}
"""Functions whose result does not depend on the order of their argument."""
_ORDER_SENSITIVE = {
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
_COMMUTATIVE = {"add", "discard", "get"}
"""Methods that a loop may call without making its iteration order observable."""


class Location(NamedTuple):
    """A source location that iterates over a newly created set."""

    file: str
    line: int
    function: str
    expression: str
    module: str


def look_at(owner: type) -> None:
    """Warn about order-dependent uses of sets and about mutated class attributes in a class, once per class."""
    with OneCall():
        shared_lists.look_at(owner)
        for place in places(owner) if is_new(owner, "sets") and _hash_seed.fixed() is None else ():
            warn(
                RuntimeWarning,
                "set order",
                f"{place.function} iterates over {place.expression}, a set that it has just created. Strings in a set "
                "have a different order in each process, so the same seed may give a different run. Iterate over "
                "sorted(...) of it, with no key or one that has no ties, or start Python with PYTHONHASHSEED=0",
                at=Place(place.file, place.line, place.module),
            )


def places(owner: type) -> list[Location]:
    """Return the order-dependent uses of new sets in the methods of a class whose source code is available."""
    functions = functions_of(owner)

    @cache
    def read(name: str) -> _Method | None:
        return _Method.read(functions[name], owner) if name in functions else None

    creating = (name for name, function in functions.items() if _may_create_set(inspect.unwrap(function)))
    methods = {name: method for name in creating if name != "__init__" and (method := read(name))}
    here = [place for method in methods.values() for place in method.places]
    for name, method in methods.items():
        # Sets in attributes are sorted only after the handler returns, so the methods it calls see plain sets.
        if method.plain_sets:
            for called in _reached(name, method, read):
                here += [place for path, place in called.uses if path in method.plain_sets and path.startswith("self.")]
    return list(dict.fromkeys(here))


def _may_create_set(function: Any) -> bool:
    """Return False if the bytecode shows that a function creates no set. That is much faster than parsing it."""
    return not isinstance(function, FunctionType) or any(
        opmap["BUILD_SET"] in code.co_code[::2]
        or not {"set", "frozenset", "keys", "items"}.isdisjoint(code.co_names)
        or any(isinstance(constant, frozenset) for constant in code.co_consts)
        for code in nested_code(function.__code__)
    )


def _reached(name: str, method: _Method, read: Callable[[str], _Method | None]) -> Iterator[_Method]:
    """Yield the methods that the method ``name`` calls on ``self``, directly or indirectly."""
    waiting, seen = [*method.calls], {name}
    while waiting:
        called = waiting.pop()
        if called not in seen and (found := read(called)):
            seen.add(called)
            waiting += found.calls
            yield found


class _Method(ast.NodeVisitor):
    """Scans one method in source order for order-dependent uses of sets."""

    def __init__(self, function: FunctionType, owner: type) -> None:
        self.file, self.module = function.__code__.co_filename, function.__module__
        self.name = f"{owner.__name__}.{function.__name__}"
        self.places: list[Location] = []
        self.plain_sets: dict[str, None] = {}
        """The variables and attributes that hold built-in (unsorted) sets at the current point of the scan."""
        self.uses: list[tuple[str, Location]] = []
        """The iterations over attributes whose contents are unknown in this method."""
        self.calls: dict[str, None] = {}
        self.order_free: list[ast.AST] = []

    @classmethod
    def read(cls, function: FunctionType, owner: type) -> _Method | None:
        """Scan a method and return the result, or None if its source code is not available."""
        if (code := parsed(function)) is None:
            return None
        method = cls(function, owner)
        for it in code.body:
            method.visit(it)
        return method

    def is_plain_set(self, it: ast.AST) -> bool:
        """Return whether an expression is a built-in (unsorted) set that may contain strings."""
        match it:
            case ast.Set(elts=elements):
                return not all(isinstance(each, ast.Constant) and not isinstance(each.value, str) for each in elements)
            case ast.SetComp():
                return True
            case ast.Call(func=ast.Name(id="set" | "frozenset"), args=arguments):
                return not (arguments and _is_call_of(arguments[0], {"range"}))
            case ast.Call(func=ast.Attribute(value=value, attr=name)) if name in _COMBINING:
                return self.is_plain_set(value)
            case ast.BinOp(left=left, op=operator, right=right) if isinstance(operator, _OPERATORS):
                return _is_call_of(left, {"keys", "items"}) or (self.is_plain_set(left) and self.is_plain_set(right))
            case ast.IfExp(body=body, orelse=other):
                return self.is_plain_set(body) or self.is_plain_set(other)
            case ast.NamedExpr(value=value):
                return self.is_plain_set(value)
            case ast.Name() | ast.Attribute():
                return ast.unparse(it) in self.plain_sets
        return False

    def use(self, it: ast.AST, *, whole: ast.AST | None = None) -> None:
        """Record that an expression is iterated over in a way that depends on its order."""
        if any(order_free is it or order_free is whole for order_free in self.order_free) or (
            isinstance(it, ast.Set) and len(it.elts) == 1
        ):
            return
        line = getattr(it, "lineno", 1)
        text = ast.unparse(it)
        place = Location(self.file, line, self.name, text if len(text) <= 60 else f"{text[:57]}...", self.module)
        if self.is_plain_set(it):
            self.places.append(place)
        elif isinstance(it, ast.Attribute):
            self.uses.append((text, place))

    def visit_For(self, it: ast.For) -> None:
        if not _is_order_free(it.body):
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
        """Record whether ``target`` holds a plain set from here on."""
        path = ast.unparse(target)
        self.plain_sets.pop(path, None)
        if self.is_plain_set(value):
            self.plain_sets[path] = None

    def visit_Call(self, it: ast.Call) -> None:
        name = it.func.id if isinstance(it.func, ast.Name) else getattr(it.func, "attr", "")
        if isinstance(it.func, ast.Attribute):
            if isinstance(it.func.value, ast.Name) and it.func.value.id == "self":
                self.calls[name] = None
            if name == "pop" and not it.args:
                self.use(it.func.value)
        if name in _ORDER_FREE and not any(map(_allows_ties, it.keywords)):
            self.order_free += it.args
        elif name in _ORDER_SENSITIVE or name in _ORDER_FREE:  # with a key, ties depend on the order
            for argument in it.args:
                self.use(argument, whole=it)
        self.generic_visit(it)

    def visit_Starred(self, it: ast.Starred) -> None:
        self.use(it.value)
        self.generic_visit(it)

    def visit_Set(self, it: ast.Set) -> None:
        self.order_free += [each.value for each in it.elts if isinstance(each, ast.Starred)]
        self.generic_visit(it)

    def visit_YieldFrom(self, it: ast.YieldFrom) -> None:
        self.use(it.value)
        self.generic_visit(it)

    def comprehension(self, node: ast.ListComp | ast.GeneratorExp | ast.DictComp) -> None:
        """Record the iterations of a comprehension whose result keeps their order."""
        for part in node.generators:
            self.use(part.iter, whole=node)
        self.generic_visit(node)

    visit_ListComp = visit_GeneratorExp = visit_DictComp = comprehension  # noqa: N815


def _is_call_of(it: ast.AST, names: set[str]) -> bool:
    if not isinstance(it, ast.Call):
        return False
    return (it.func.id if isinstance(it.func, ast.Name) else getattr(it.func, "attr", "")) in names


def _allows_ties(keyword: ast.keyword) -> bool:
    """Return whether a keyword argument of ``sorted``, ``min`` or ``max`` may rank different elements equally."""
    if keyword.arg not in ("key", None):
        return False
    match keyword.value:
        case ast.Constant(value=None) | ast.Name(id="str" | "repr"):
            return False
        case ast.Lambda(args=ast.arguments(args=[element, *_]), body=body):
            parts = body.elts if isinstance(body, ast.Tuple | ast.List) else [body]
            return not any(ast.unparse(part) in (element.arg, f"-{element.arg}") for part in parts)
    return True


def _is_order_free(body: list[ast.stmt]) -> bool:
    """Return whether a loop body is independent of the iteration order: it only counts and adds to sets."""
    seen: tuple[Any, ...] = (ast.Return, ast.Break, ast.Yield, ast.YieldFrom, ast.Assign, ast.AnnAssign, ast.Delete)
    for it in (each for statement in body for each in ast.walk(statement)):
        if isinstance(it, seen) or (isinstance(it, ast.Call) and not _is_call_of(it, _COMMUTATIVE | _ORDER_FREE)):
            return False
    return True
