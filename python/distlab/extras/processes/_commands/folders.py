"""Temporary folders whose paths do not change a run, and locks on files."""

from __future__ import annotations

import hashlib
import itertools
import os
import shutil
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

POLL_SECONDS = 0.005
"""The real time between two attempts of a run that waits for another."""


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
        try:
            folder.rmdir()
        except OSError:
            remove(folder)


def remove(path: Path) -> None:
    """Remove a file, a link or a whole folder, as far as that is possible."""
    with suppress(OSError):
        if path.is_symlink() or not path.is_dir():
            path.unlink()
        else:
            _make_writable(path)
            shutil.rmtree(path, ignore_errors=True)


@contextmanager
def locked(path: Path, check: Callable[[], object] | None = None) -> Iterator[None]:
    """Lock a file against other threads and processes. ``check`` may end the wait with an exception."""
    import fcntl  # only on Unix

    with path.open("ab", buffering=0) as file:
        while check:
            with suppress(BlockingIOError):
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
                break
            check()
            time.sleep(POLL_SECONDS)
        fcntl.flock(file, fcntl.LOCK_EX)
        try:
            yield
        finally:
            fcntl.flock(file, fcntl.LOCK_UN)  # a forked process may share the descriptor


def _make_writable(folder: Path) -> None:
    for parent, names, _ in os.walk(folder):
        for name in names:
            with suppress(OSError):
                if not Path(parent, name).is_symlink():
                    Path(parent, name).chmod(0o700)
