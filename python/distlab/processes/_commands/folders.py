"""Temporary folders whose paths do not change a run."""

from __future__ import annotations

import hashlib
import itertools
import os
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path


@contextmanager
def private_folder(key: object) -> Iterator[Path]:
    """Yield a new folder, and remove it afterwards.

    Programs copy and hash paths. So the path depends only on ``key`` unless it is taken, and always has one length.
    """
    parent = Path("/tmp" if os.access("/tmp", os.W_OK) else tempfile.gettempdir())
    for attempt in itertools.count():
        folder = parent / f"distlab-{hashlib.sha256(ascii((key, attempt)).encode()).hexdigest()[:12]}"
        with suppress(FileExistsError):
            folder.mkdir(mode=0o700)
            break
    try:
        yield folder
    finally:
        _make_writable(folder)
        shutil.rmtree(folder, ignore_errors=True)


def _make_writable(folder: Path) -> None:
    for parent, names, _ in os.walk(folder):
        for name in names:
            with suppress(OSError):
                if not Path(parent, name).is_symlink():
                    Path(parent, name).chmod(0o700)
