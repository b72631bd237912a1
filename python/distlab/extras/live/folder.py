"""The folder of a live cluster: its lock, its manifest, and a private folder for each node."""

from __future__ import annotations

import json
import os
import shutil
import tempfile
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import quote

from ... import units
from ..._compat._saved import write_whole
from ..._compat.migrations.formats import require_unrecorded_live_files, upgraded_live_manifest
from ...errors import LiveError

__all__ = ["Folder", "Manifest", "is_in_memory"]

FORMAT = 2
"""The format of the folders that this version writes."""

_MOUNTS = Path("/proc/self/mountinfo")
_TEMPORARY_ON_DISK = Path("/var/tmp")  # survives a reboot, so it is on a disk where /tmp is not
_NO_BOOTS = b"{}"


class Manifest(NamedTuple):
    """The description of the cluster that has written a folder."""

    identity: dict[str, Any]  # the properties that a cluster must have to open the folder
    names: list[str]  # all nodes and clients, in order: the logs refer to them by index
    processes: list[str]  # the names that are not clients
    membership: dict[str, list[Any]]  # the cluster's attributes that record membership changes
    options: dict[str, Any] | None = None  # the options that give meaning to the data; None if they are not known
    format: int = FORMAT


def is_in_memory(folder: Path) -> bool:
    """Return whether a folder is on a file system without a disk. Only Linux reports that."""
    with suppress(OSError):
        device = folder.stat().st_dev
        for line in _MOUNTS.read_text(encoding="utf-8", errors="replace").split("\n"):
            if line.split()[2:3] == [f"{os.major(device)}:{os.minor(device)}"]:
                return line.partition(" - ")[2].startswith(("tmpfs ", "ramfs "))
    return False


def _temporary_folder() -> Path:
    """Create a folder where syncs have their real cost, if there is such a place and ``TMPDIR`` names no other."""
    if "TMPDIR" not in os.environ and is_in_memory(Path(tempfile.gettempdir())):
        with suppress(OSError):
            if not is_in_memory(_TEMPORARY_ON_DISK):
                return Path(tempfile.mkdtemp(prefix="distlab-", dir=_TEMPORARY_ON_DISK))
    return Path(tempfile.mkdtemp(prefix="distlab-"))


class Folder:
    """A locked folder, or a temporary one if ``path`` is None. Its own files have names that begin with a dot."""

    def __init__(self, path: str | os.PathLike[str] | None) -> None:
        import fcntl  # Windows has none

        self.path = _temporary_folder() if path is None else units.path(path, "folder").absolute()
        self.boots_file, self._manifest_file = self.path / ".boots", self.path / ".manifest"
        self.history_file = self.path / ".history"
        self.is_temporary = path is None
        self._manifest: Manifest | None = None
        with self._reporting_errors(), ExitStack() as cleanup:
            if self.is_temporary:
                cleanup.callback(shutil.rmtree, self.path, ignore_errors=True)
            _create_durably(self.path)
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

    def read(self, identity: Mapping[str, Any], options: Mapping[str, Any] | None = None) -> Manifest | None:
        """Return the manifest, or None if the folder is new. Raise :class:`LiveError` if it is another cluster's."""
        with self._reporting_errors():
            if not self._manifest_file.exists():
                if self.boots_file.exists() and self.boots_file.read_bytes() != _NO_BOOTS:
                    raise self.missing(self._manifest_file)
                return None
            text = self._manifest_file.read_bytes()
        try:
            data = upgraded_live_manifest(json.loads(text))
            if data["format"] > FORMAT:
                formats = f"has the format {data['format']}, but this version reads the formats 1 to {FORMAT}"
                raise LiveError(f"the folder {self.path} {formats}: open it with a later version of distlab")
            self._manifest = _validated(Manifest(**data))
            self.refuse(_differences(self._manifest, identity, options or {}))
        except (ValueError, TypeError, KeyError, AttributeError) as error:
            raise LiveError(f"{self._manifest_file} is damaged: {error!r}") from None
        return self._manifest

    def refuse(self, differences: Iterable[str]) -> None:
        """Raise :class:`LiveError` if there are differences from the cluster that has written the folder."""
        if listed := "; ".join(differences):
            raise LiveError(f"the folder {self.path} was written with {listed}")

    def require_files(self, stored: Manifest, local_nodes: Collection[str]) -> None:
        """Raise :class:`LiveError` if a file of earlier runs is missing. The nodes check their own files."""
        with self._reporting_errors():
            if stored.format != FORMAT:
                require_unrecorded_live_files(self, stored.processes, local_nodes)
            elif not self.boots_file.exists():
                raise self.missing(self.boots_file)

    @staticmethod
    def missing(path: Path, alternative: str = "") -> LiveError:
        """Return the error for a file of earlier runs that does not exist."""
        return LiveError(f"{path} is missing, although the cluster has run in this folder: restore it{alternative}")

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
            if not self.boots_file.exists():  # it precedes the manifest, so that a crash cannot look like its loss
                write_whole(self.boots_file, _NO_BOOTS)
                os.fsync(self._descriptor)
            write_whole(self._manifest_file, json.dumps(manifest._asdict()).encode())
            os.fsync(self._descriptor)
        self._manifest = manifest

    @contextmanager
    def _reporting_errors(self) -> Iterator[None]:
        try:
            yield
        except (OSError, ValueError) as error:  # a path with a null byte raises ValueError
            raise LiveError(f"the folder {self.path} cannot be used: {error}") from error


def _create_durably(folder: Path) -> None:
    """Create a folder and its missing parents, and sync the directories that list them."""
    missing = [path for path in (folder, *folder.parents) if not path.exists()]
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    for created in missing:
        with suppress(PermissionError):  # a directory that may be written but not read cannot be synced
            descriptor = os.open(created.parent, os.O_RDONLY)
            try:
                os.fsync(descriptor)
            finally:
                os.close(descriptor)


def _differences(stored: Manifest, identity: Mapping[str, Any], options: Mapping[str, Any]) -> Iterator[str]:
    """Yield the properties and options in which a cluster differs from the one that has written a folder."""
    for name, own in identity.items():
        if name != "version" and stored.identity[name] != own:  # the format decides which versions can read a folder
            yield f"the {name} {stored.identity[name]!r}, not {own!r}"
    if stored.options is not None and stored.identity.get("protocol") == identity.get("protocol"):
        yield from (
            f"{name}={stored.options[name]!r}, not {own!r}"
            for name, own in options.items()
            if stored.options[name] != own
        )


def _validated(manifest: Manifest) -> Manifest:
    lists = [manifest.names, manifest.processes, *manifest.membership.values()]
    is_typed = all(isinstance(it, list) for it in lists) and all(isinstance(it, str) for it in manifest.names)
    if not is_typed or not set(manifest.identity["nodes"]) <= set(manifest.processes) <= set(manifest.names):
        raise ValueError("its lists of nodes do not agree")
    return manifest
