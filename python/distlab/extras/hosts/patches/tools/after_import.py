"""Adds a finder to ``sys.meta_path`` that patches a module when it is imported, so that no patch has to import it."""

from __future__ import annotations

import sys
from collections.abc import Callable, Sequence
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

__all__ = ["after_import"]

_Patch = Callable[[ModuleType], None]


def after_import(name: str, patch: _Patch) -> None:
    """Call ``patch`` with the module ``name``: now if it has been imported, and after each later import of it."""
    if _FINDER not in sys.meta_path:
        sys.meta_path.insert(0, _FINDER)
    _FINDER.patches.setdefault(name, []).append(patch)
    if (module := sys.modules.get(name)) is not None:
        patch(module)


class _PatchingFinder:
    """Finds a module through the other finders, and wraps its loader."""

    def __init__(self) -> None:
        self.patches: dict[str, list[_Patch]] = {}

    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> ModuleSpec | None:
        if (patches := self.patches.get(name)) is None:
            return None
        for finder in sys.meta_path[sys.meta_path.index(self) + 1 :]:
            if hasattr(finder, "find_spec") and (spec := finder.find_spec(name, path, target)) is not None:
                if hasattr(spec.loader, "exec_module"):
                    spec.loader = _PatchingLoader(spec, patches)  # type: ignore[assignment]
                return spec
        return None


class _PatchingLoader:
    """Stands in for a module's loader until the module is executed."""

    def __init__(self, spec: ModuleSpec, patches: list[_Patch]) -> None:
        self._spec, self._patches = spec, patches
        self._loader: Any = spec.loader

    def __getattr__(self, name: str) -> Any:
        return getattr(self._loader, name)

    def exec_module(self, module: ModuleType) -> None:
        self._spec.loader = module.__loader__ = self._loader
        self._loader.exec_module(module)
        for patch in self._patches:
            patch(module)


_FINDER = _PatchingFinder()
