"""Reads what a function refers to: its closure variables, its nested functions and the names that they use."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from functools import cache
from types import CellType, CodeType, FunctionType
from typing import Any

__all__ = ["cells_of", "closure_of", "names_in", "nested_code"]


def cells_of(function: FunctionType) -> dict[str, CellType]:
    """Return the cells of a function's closure variables by name, in the order of its closure."""
    return dict(zip(function.__code__.co_freevars, function.__closure__ or (), strict=True))


def closure_of(function: FunctionType) -> dict[str, Any]:
    """Return the closure variables of a function by name, except those that are not yet assigned."""
    found = {}
    for name, cell in cells_of(function).items():
        with suppress(ValueError):
            found[name] = cell.cell_contents
    return found


def nested_code(code: CodeType) -> Iterator[CodeType]:
    """Yield a code object, and those of the functions, classes and comprehensions inside it at any depth."""
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from nested_code(constant)


@cache
def names_in(code: CodeType) -> tuple[str, ...]:
    """Return the global and attribute names that a function and its nested functions use."""
    return tuple(sorted({name for inner in nested_code(code) for name in inner.co_names}))
