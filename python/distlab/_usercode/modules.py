"""Tells a user's own modules from those of distlab, the standard library and installed packages."""

from __future__ import annotations

import sys
import sysconfig
from functools import lru_cache
from pathlib import Path

__all__ = ["is_installed", "is_users"]


def is_users(module: str) -> bool:
    """Return whether the module of this name is the user's own. The main script and a notebook are."""
    file = getattr(sys.modules.get(module), "__file__", None)
    if file is None or module.partition(".")[0] == "distlab":
        return module == "__main__"
    return not is_installed(file)


@lru_cache(maxsize=1024)
def is_installed(file: str) -> bool:
    path = Path(file).resolve()
    folders = (Path(sysconfig.get_path(it)).resolve() for it in ("stdlib", "purelib", "platlib"))
    return not {"site-packages", "dist-packages"}.isdisjoint(path.parts) or any(map(path.is_relative_to, folders))
