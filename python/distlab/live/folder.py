"""The folder of a live cluster: its lock, its manifest, and a private folder for each node."""

from __future__ import annotations

import json
import os
import shutil
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import quote

from .. import units
from .._saved import write_whole
from ..errors import LiveError

__all__ = ["Folder", "Manifest"]

_MOUNTS = Path("/proc/self/mountinfo")


class Manifest(NamedTuple):
    """The description of the cluster that has written a folder."""

    identity: dict[str, Any]  # the properties that a cluster must have to open the folder
    names: list[str]  # all nodes and clients, in order: the logs refer to them by index
    processes: list[str]  # the names that are not clients
    membership: dict[str, list[Any]]  # the cluster's attributes that record membership changes


class Folder:
    """A locked folder, or a temporary one if ``path`` is None. Its own files have names that begin with a dot."""

    def __init__(self, path: str | os.PathLike[str] | None) -> None:
        import fcntl  # Windows has none

        self.path = Path(tempfile.mkdtemp(prefix="distlab-")) if path is None else units.path(path, "folder").absolute()
        self.boots_file, self._manifest_file = self.path / ".boots", self.path / ".manifest"
        self.is_temporary = path is None
        self._manifest: Manifest | None = None
        with self._reporting_errors(), ExitStack() as cleanup:
            if self.is_temporary:
                cleanup.callback(shutil.rmtree, self.path, ignore_errors=True)
            self.path.mkdir(mode=0o700, parents=True, exist_ok=True)
            self._descriptor = os.open(self.path, os.O_RDONLY)
            cleanup.callback(os.close, self._descriptor)
            try:
                fcntl.flock(self._descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                raise LiveError(f"the folder {self.path} is locked: it is in use by another live cluster") from None
            cleanup.callback(fcntl.flock, self._descriptor, fcntl.LOCK_UN)  # a fork may still have the descriptor
            self._cleanup = cleanup.pop_all()

    def close(self) -> None:
        """Unlock the folder, and remove it if it is temporary."""
        self._cleanup.close()

    def of(self, node: str) -> Path:
        """Return the folder of a node. Characters that have a meaning in paths are percent-encoded."""
        name = quote(node, safe=" :@#")
        return self.path / (f"%2E{name[1:]}" if name.startswith(".") else name)

    def is_in_memory(self) -> bool:
        """Return whether the folder is on a file system without a disk. Only Linux reports that."""
        device = self.path.stat().st_dev
        with suppress(OSError):
            for line in _MOUNTS.read_text(encoding="utf-8", errors="replace").split("\n"):
                if line.split()[2:3] == [f"{os.major(device)}:{os.minor(device)}"]:
                    return line.partition(" - ")[2].startswith(("tmpfs ", "ramfs "))
        return False

    def read(self, identity: Mapping[str, Any]) -> Manifest | None:
        """Return the manifest, or None if the folder is new. Raise :class:`LiveError` if it is another cluster's."""
        with self._reporting_errors():
            if not self._manifest_file.exists():
                return None
            text = self._manifest_file.read_bytes()
        try:
            data = json.loads(text)
            for name, own in identity.items():
                if (stored := data["identity"][name]) != own:
                    raise LiveError(f"the folder {self.path} was written with the {name} {stored!r}, not {own!r}")
            self._manifest = _validated(Manifest(**data))
        except (ValueError, TypeError, KeyError, AttributeError) as error:
            raise LiveError(f"{self._manifest_file} is damaged: {error!r}") from None
        return self._manifest

    def write(self, manifest: Manifest) -> None:
        """Create the folders of the nodes, and durably store the manifest."""
        known = () if self._manifest is None else self._manifest.processes
        with self._reporting_errors():
            for node in manifest.processes:
                path = self.of(node)
                path.mkdir(mode=0o700, exist_ok=True)
                if node not in known and any(path.iterdir()):  # wipe() would delete them
                    raise LiveError(f"{path} has files that are not from this cluster: choose another folder")
                path.chmod(0o700)
            found = [self.of(it).stat() for it in manifest.processes]
            if len({(it.st_dev, it.st_ino) for it in found}) < len(found):
                raise LiveError(f"two nodes would share a folder in {self.path}: names must differ by more than case")
            write_whole(self._manifest_file, json.dumps(manifest._asdict()).encode())
            os.fsync(self._descriptor)
        self._manifest = manifest

    @contextmanager
    def _reporting_errors(self) -> Iterator[None]:
        try:
            yield
        except (OSError, ValueError) as error:  # a path with a null byte raises ValueError
            raise LiveError(f"the folder {self.path} cannot be used: {error}") from error


def _validated(manifest: Manifest) -> Manifest:
    lists = [manifest.names, manifest.processes, *manifest.membership.values()]
    is_typed = all(isinstance(it, list) for it in lists) and all(isinstance(it, str) for it in manifest.names)
    if not is_typed or not set(manifest.identity["nodes"]) <= set(manifest.processes) <= set(manifest.names):
        raise ValueError("its lists of nodes do not agree")
    return manifest
