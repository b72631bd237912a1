"""The folder that keeps the results of tests: ``STORE/WORKLOAD/TIME/``, and links to the latest."""

from __future__ import annotations

import os
from contextlib import suppress
from datetime import datetime
from pathlib import Path

from ..errors import ParameterError
from .terminal import show_error

DEFAULT = "store"
LATEST = "latest"
REPORT = "index.html"


def new_folder(store: Path, workload: str) -> Path:
    """Create and return the folder of one test, named by the local time in Jepsen's format."""
    try:
        (store / workload).mkdir(parents=True, exist_ok=True)
        while True:
            now = datetime.now().astimezone()
            folder = store / workload / f"{now:%Y%m%dT%H%M%S}.{now.microsecond // 1000:03}{now:%z}"
            with suppress(FileExistsError):  # another test began in this millisecond
                folder.mkdir()
                return folder
    except OSError as error:
        raise ParameterError("--store", problem=f"cannot create a folder in {store}: {error.strerror}") from None


def link_latest(folder: Path) -> None:
    """Point ``STORE/latest`` and ``STORE/WORKLOAD/latest`` to a test's folder. The links are relative."""
    for parent in folder.parents[:2]:
        draft = parent / f".{LATEST}-{os.getpid()}"
        try:
            draft.symlink_to(folder.relative_to(parent))
            draft.replace(parent / LATEST)
        except OSError as error:
            show_error(f"warning: cannot link {parent / LATEST} to this test: {error.strerror}")
        finally:
            draft.unlink(missing_ok=True)
