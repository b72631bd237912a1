"""Parses Python source, safely in several threads."""

from __future__ import annotations

import ast
from contextlib import suppress
from typing import Any

__all__ = ["parse"]

_RETRIES = 100


def parse(source: str, mode: str = "exec") -> Any:
    """Return the syntax tree of source code, as ``ast.parse`` does.

    Some releases of CPython 3.11 and 3.12 share one recursion counter between all threads that parse, and raise
    ``SystemError`` if two overlap. The parse is then repeated.
    """
    for _ in range(_RETRIES):
        with suppress(SystemError):
            return ast.parse(source, mode=mode)
    return ast.parse(source, mode=mode)
