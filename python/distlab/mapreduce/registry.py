"""The functions of jobs, by the names under which saved clusters refer to them."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Any

from .._usercode.digests import FROM_SOURCE, bytecode_name, saved_name
from .._usercode.registry import Registry

__all__ = ["find_function", "functions_by_name", "keep_functions", "remember", "with_given_functions"]

functions_by_name = Registry()
"""The functions, classes and objects that jobs of this process have used, or that were passed to ``load``."""


def remember(function: Any, *, given: bool = False) -> str:
    """Register a function so that saved clusters can find it, and return its name. It is found even after an edit.

    With ``given``, the user has passed the function for a saved cluster, so it may have moved to another module.
    """
    name = saved_name(function)
    aliases = [name, bytecode_name(function)]  # the process that saved it may have lacked its source code
    if "<lambda>" not in getattr(function, "__qualname__", "<lambda>"):
        plain = name.partition("#")[0]
        aliases += [plain, plain.partition(":")[2]] if given else [plain]
    for alias in aliases:
        functions_by_name.add(alias, function)
        if given:
            functions_by_name.keep(alias)
    return name


def _registered_name(name: str) -> str:
    """Return the name under which the function of a saved name is registered, if it is."""
    plain = name.partition("#")[0]
    choices = () if " of " in name else (name, plain, plain.partition(":")[2])
    return next((choice for choice in choices if functions_by_name.get(choice) is not None), name)


def find_function(name: str) -> Any:
    """Return the function that a saved cluster refers to or, failing that, one with the same name; else None."""
    return functions_by_name.get(_registered_name(name))


def keep_functions(names: Iterable[str | None]) -> None:
    """Keep the functions that a saved cluster refers to alive."""
    for name in filter(None, names):
        functions_by_name.keep(_registered_name(name))


def with_given_functions(jobs: Mapping[int, Any], given: Iterable[Any]) -> dict[int, Any]:
    """Return saved jobs in which names that depend on another Python's bytecode are replaced by those of ``given``.

    Such a name belongs to a function that was saved without source code, as at Python's prompt. Functions that have the
    same name apart from the checksum, as lambdas do, are matched in order, if equally many are saved and given.
    """
    saved = dict.fromkeys(name for it in jobs.values() for name in it["job"]["functions"] if name is not None)
    names = dict.fromkeys((saved_name(it), bytecode_name(it)) for it in given)
    unused = [name for name, other in names if name not in saved and other not in saved]
    unknown = [it for it in saved if functions_by_name.get(it) is None]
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
