"""The folder of a host."""

from __future__ import annotations

import shutil
import tempfile

__all__ = ["HostDisk"]


class HostDisk:
    """A real temporary folder, which is created on first use."""

    def __init__(self) -> None:
        self._path: str | None = None

    @property
    def path(self) -> str:
        """The path of the folder."""
        if self._path is None:
            self._path = tempfile.mkdtemp(prefix="distlab-host-")
        return self._path

    def close(self) -> None:
        """Delete the folder."""
        if self._path is not None:
            shutil.rmtree(self._path, ignore_errors=True)
