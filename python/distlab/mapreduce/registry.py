"""The functions of jobs, by the names under which saved clusters refer to them."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Any

from .._usercode.digests import FROM_SOURCE, bytecode_name, saved_name

__all__ = ["find_function", "functions_by_name", "remember", "with_given_functions"]

functions_by_name: dict[str, Any] = {}
"""The functions, classes and objects that jobs of this process have used, or that were passed to ``load``."""


def remember(function: Any, *, given: bool = False) -> str:
    """Register a function so that saved clusters can find it, and return its name. It is found even after an edit.

    With ``given``, the user has passed the function for a saved cluster, so it may have moved to another module.
    """
    name = saved_name(function)
    functions_by_name[name] = functions_by_name[bytecode_name(function)] = function
    if "<lambda>" not in getattr(function, "__qualname__", "<lambda>"):
        plain = name.partition("#")[0]
        functions_by_name[plain] = function
        if given:
            functions_by_name[plain.partition(":")[2]] = function
    return name


def find_function(name: str) -> Any:
    """Return the function that a saved cluster refers to or, failing that, one with the same name; else None."""
    if name in functions_by_name or " of " in name:
        return functions_by_name.get(name)
    plain = name.partition("#")[0]
    return functions_by_name.get(plain, functions_by_name.get(plain.partition(":")[2]))


def with_given_functions(jobs: Mapping[int, Any], given: Iterable[Any]) -> dict[int, Any]:
    """Return saved jobs in which names that depend on another Python's bytecode are replaced by those of ``given``.

    Such a name was saved by version 0.2.0 or earlier, or belongs to a function without source code. Functions that have
    the same name apart from the checksum, as lambdas do, are matched in order, if equally many are saved and given.
    """
    saved = dict.fromkeys(name for it in jobs.values() for name in it["job"]["functions"] if name is not None)
    names = dict.fromkeys((saved_name(it), bytecode_name(it)) for it in given)
    unused = [name for name, old in names if name not in saved and old not in saved]
    unknown = [it for it in saved if it not in functions_by_name]
    matched: dict[str, str] = {}
    for kind in dict.fromkeys(map(_without_checksum, unknown)):
        wanted, offered = ([it for it in group if _without_checksum(it) == kind] for group in (unknown, unused))
        if len(wanted) == len(offered):
            # Checksums of source code are the same on every Python: if two differ, so do the functions.
            pairs = zip(wanted, offered, strict=True)
            matched |= {old: new for old, new in pairs if FROM_SOURCE not in old or FROM_SOURCE not in new}

    def renamed(job: Mapping[str, Any]) -> dict[str, Any]:
        return {**job, "functions": [matched.get(it, it) for it in job["functions"]]}

    return {number: {**it, "job": renamed(it["job"])} for number, it in jobs.items()}


def _without_checksum(name: str) -> str:
    """Return a saved name without the module and the checksum of the function. That of a partial's arguments stays."""
    return re.sub(r"#\S+", "", name.partition(":")[2])
