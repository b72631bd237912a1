"""The only way for a module to call one that it may not import: one in a higher layer, or one that imports it.

``_deferred.pyi`` lists these modules. Write ``_deferred.plot.timeline(...)`` inside a function: the module is imported
when that line runs, and type checkers see its real signatures.
"""

from __future__ import annotations

from functools import cache
from importlib import import_module
from os.path import splitext
from types import ModuleType

from ._lazy import homes


@cache
def _full_names() -> dict[str, str]:
    listed = homes(splitext(__file__)[0] + ".pyi")
    return {name: ".".join(filter(None, ("distlab", *home))) for name, home in listed.items()}


def __getattr__(name: str) -> ModuleType:
    if name.startswith("_") or name not in _full_names():
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return import_module(_full_names()[name])
