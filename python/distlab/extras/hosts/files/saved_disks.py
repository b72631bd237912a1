"""Saves the folder of a host as a prepared disk."""

from __future__ import annotations

import os
import tempfile
from pathlib import Path

from ....errors import ParameterError
from .disk import empty_folder
from .paths import is_within
from .prepared_disks import MARKER, copy_exactly

__all__ = ["save_disk"]


def save_disk(source: str, folder: Path) -> Path:
    """Copy a host's folder, and return the absolute path. An earlier disk stays until the new one is complete."""
    target = folder.resolve()
    is_free = not target.exists() or (target.is_dir() and ((target / MARKER).exists() or not any(target.iterdir())))
    if not is_free or is_within(str(target), source) or is_within(os.getcwd(), str(target)):
        allowed = "a new or empty folder, or a prepared disk to replace, that is no working directory"
        raise ParameterError("folder", str(folder), allowed)
    target.mkdir(parents=True, exist_ok=True)
    work = Path(tempfile.mkdtemp(prefix=".distlab-", dir=target.parent))
    try:
        (new := work / "new").mkdir(target.stat().st_mode)
        copy_exactly(source, str(new))
        (new / MARKER).touch()
        target.rename(work / "old")
        new.rename(target)
    finally:
        empty_folder(str(work))
        work.rmdir()
    return target
