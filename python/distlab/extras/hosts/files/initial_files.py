"""The files with which the disk of a host starts.

They are read once, so that forks start with the same ones. Only a prepared disk, which may be large, stays in its
folder.
"""

from __future__ import annotations

import os
import re
from collections.abc import Collection, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, TypeAlias

from .... import units
from ....errors import ParameterError, ParameterTypeError
from ..clock import EPOCH_NS
from ..interpreter import WINDOWS
from .paths import VOLUMES, as_seen_by, is_rooted, is_within, name_in_volumes
from .prepared_disks import copy_exactly, is_prepared

__all__ = ["EXECUTABLE_STARTS", "VOLUMES", "Files", "InitialFiles", "checked_files", "start_of"]

_Contents: TypeAlias = Mapping[str, str | bytes | os.PathLike[str]]
Files: TypeAlias = str | os.PathLike[str] | Mapping[str, str | bytes | os.PathLike[str] | _Contents]

MAX_FILES, MAX_BYTES = 10_000, 256_000_000
"""The limits for the initial files and folders of one host."""

EXECUTABLE_STARTS = (b"#!", b"\x7fELF")
"""The first bytes of the files that are created as executable."""

_SKIPPED = frozenset({".git", ".hg", ".mypy_cache", ".pytest_cache", ".ruff_cache", "__pycache__", "node_modules"})
_RESERVED = re.compile(r'.*[<>:"|?*].*|.+[. ]| |(?i:(CON|PRN|AUX|NUL|COM[1-9]|LPT[1-9])(\..*)?)')  # names on Windows
_ALLOWED = "a folder, or a mapping of relative paths to text, bytes or a pathlib.Path to copy"


class InitialFiles:
    """The contents of a new disk, by normalized relative paths."""

    def __init__(self, volumes: tuple[str, ...] = ()) -> None:
        self.volumes = volumes  # the absolute paths of the folders that are on the disk
        self.working_directory: str | None = None  # the caller's, if functions start there and not on the disk
        self.contents: dict[str, bytes | None] = {}  # None for a folder, which comes before its files
        self.origins: dict[str, str] = {}  # the real paths of copied files
        self._spellings: dict[str, str] = {}  # the keys of the contents, by their normalized case
        self._bytes = 0
        self._prepared: str | None = None  # the folder of a prepared disk, over which the contents are written
        for volume in volumes:
            self._add(name_in_volumes(volume), None)

    def __contains__(self, path: str) -> bool:
        return self._key(path) in self.contents or os.path.exists(self._prepared_path(path))

    def is_file(self, path: str) -> bool:
        """Return whether a path is that of a file."""
        return self.start_of(path) is not None

    def start_of(self, path: str) -> bytes | None:
        """Return at least the first bytes of a file, or None if there is none."""
        if (content := self.contents.get(self._key(path))) is not None:
            return content
        return start_of(real) if os.path.isfile(real := self._prepared_path(path)) else None

    def _prepared_path(self, path: str) -> str:
        """Return the real path of a file on the prepared disk, or an empty one if it cannot be there."""
        name = self._key(path)
        is_outside = is_rooted(name) or name.split(os.sep)[0] in (os.curdir, os.pardir)
        return "" if self._prepared is None or is_outside else os.path.join(self._prepared, name)

    def name_of(self, path: str) -> str:
        """Return the key in ``contents`` for a path that is relative, or in a volume."""
        name = os.path.normpath(path)
        for volume in self.volumes if is_rooted(name) else ():
            if is_within(seen := as_seen_by(volume, name), volume):
                return self._key(name_in_volumes(seen))
        return self._key(name)

    def _key(self, path: str) -> str:
        name = os.path.normpath(path)
        return self._spellings.get(os.path.normcase(name), name)

    def write_to(self, folder: str) -> None:
        """Create the files in an empty folder."""
        if self._prepared is not None:
            try:
                copy_exactly(self._prepared, folder)
            except OSError as error:
                raise ParameterError("files", problem=f"the prepared disk cannot be copied: {error}") from None
        for name, content in self.contents.items():
            path = os.path.join(folder, name)
            if self._prepared is not None and not is_within(os.path.realpath(os.path.dirname(path)), folder):
                raise ParameterError("files", name, "a path that no link of the prepared disk leads out of the disk")
            if content is None:
                os.makedirs(path, exist_ok=True)
                continue
            if os.path.islink(path) or (os.path.exists(path) and not os.access(path, os.W_OK)):
                os.unlink(path)
            with open(path, "wb") as file:
                file.write(content)
            if content.startswith(EXECUTABLE_STARTS):
                os.chmod(path, 0o755)
            os.utime(path, ns=(EPOCH_NS, EPOCH_NS))

    def extended(self, files: Mapping[Any, Any], folder: str) -> InitialFiles:
        """Return a copy with more files. Real paths are relative to ``folder``."""
        copy = InitialFiles(self.volumes)
        copy.contents, copy.origins, copy._bytes = dict(self.contents), dict(self.origins), self._bytes
        copy._spellings, copy._prepared = dict(self._spellings), self._prepared
        copy._add(os.curdir, None)
        for key, value in files.items():
            name = _checked_name(key, self)
            if is_prepared(value, folder):
                if name != os.curdir:
                    raise ParameterError("files", key, "the name of a host or '.', since its value is a prepared disk")
                copy._start_from(os.path.realpath(os.path.join(folder, os.fsdecode(value))))
            elif isinstance(value, os.PathLike):
                copy.copy(name, os.path.normpath(os.path.join(folder, os.fsdecode(value))))
            elif isinstance(value, str | bytes):
                copy._add(name, value.encode(errors="surrogatepass") if isinstance(value, str) else value)
            else:
                raise ParameterTypeError(f"files[{key!r}]", value, "text, bytes, or a pathlib.Path to copy")
        return copy

    def _start_from(self, prepared: str) -> None:
        """Add a prepared disk, whose files replace those of the same names."""
        if not self.volumes and os.path.isdir(os.path.join(prepared, VOLUMES)):
            raise ParameterError("volumes", [], f"the volumes of the host whose disk is in {prepared}")
        self._prepared = prepared
        for name in [name for name in self.contents if os.path.lexists(self._prepared_path(name))]:
            del self.contents[name]

    def copy(self, name: str, origin: str) -> None:
        """Add a real file or folder, without caches, version control, virtual environments and special files."""
        try:
            if os.path.isfile(origin):
                with open(origin, "rb") as file:
                    self._add(name, file.read(min(os.path.getsize(origin), MAX_BYTES) + 1))
                self.origins[name] = origin
                return
            entries = sorted(set(os.listdir(origin)) - _SKIPPED)
        except OSError as error:
            problem = f"expected {_ALLOWED}, but {origin} cannot be read: {error.strerror}"
            raise ParameterError("files", origin, _ALLOWED, problem) from None
        self._add(name, None)
        for entry in entries:
            path = os.path.join(origin, entry)
            if os.path.isfile(path) or (os.path.isdir(path) and not os.path.exists(os.path.join(path, "pyvenv.cfg"))):
                self.copy(os.path.normpath(os.path.join(name, entry)), path)

    def _add(self, name: str, content: bytes | None) -> None:
        if parent := os.path.dirname(name):
            self._add(parent, None)
        name = self._spellings.setdefault(os.path.normcase(name), name)
        if name in self and self.is_file(name) == (content is None):
            raise ParameterError("files", name, "paths that are not both a file and a folder")
        if name in self and content is None:
            return
        self.contents[name] = content
        self.origins.pop(name, None)
        self._bytes += len(content or b"")
        if len(self.contents) > MAX_FILES or self._bytes > MAX_BYTES:
            allowed = f"at most {MAX_FILES:,} files and {MAX_BYTES // 10**6} MB for a host"
            raise ParameterError("files", name, allowed, f"expected {allowed}, which is exceeded at {name!r}")


def checked_files(files: Any, volumes: Any, hosts: Collection[str], folder: str) -> dict[str | None, InitialFiles]:
    """Return the files of the hosts that have their own, and under None those of all other hosts."""
    common = InitialFiles(_checked_volumes(volumes))
    if files is None:
        common.working_directory = None if common.volumes else os.path.realpath(folder)
        return {None: common}
    if isinstance(files, str | os.PathLike):
        if not os.path.isdir(origin := os.path.normpath(os.path.join(folder, os.fsdecode(files)))):
            raise ParameterError("files", files, _ALLOWED, f"expected {_ALLOWED}, but {origin} is no folder")
        if is_prepared(Path(origin), folder):
            return {None: common.extended({os.curdir: Path(origin)}, folder)}
        common.copy(os.curdir, origin)
        return {None: common}
    if not isinstance(files, Mapping):
        raise ParameterTypeError("files", files, _ALLOWED)
    own = {name: value for name, value in files.items() if isinstance(value, Mapping)}
    own |= {name: {os.curdir: value} for name, value in files.items() if name in hosts and is_prepared(value, folder)}
    for name in own:
        if name not in hosts:
            raise ParameterError("files", name, "the name of a host, since its value is a mapping of files")
    common = common.extended({name: value for name, value in files.items() if name not in own}, folder)
    return {None: common, **{name: common.extended(value, folder) for name, value in own.items()}}


def start_of(path: str) -> bytes:
    """Return the first bytes of a real file, which tell the kind of a program, or none if it cannot be read."""
    with suppress(OSError), open(path, "rb") as file:
        return file.read(256)
    return b""


def _checked_volumes(volumes: Any) -> tuple[str, ...]:
    allowed = "a list of absolute paths of folders below the root, of at most 255 bytes, such as ['/data']"
    paths = []
    for volume in units.members(volumes, "volumes", allowed):
        if not isinstance(volume, str | os.PathLike):
            raise ParameterTypeError("volumes", volume, allowed)
        paths.append(path := os.path.normpath(os.fsdecode(volume)))
        if not (is_rooted(path) and os.path.basename(path) and _is_portable(path)):
            raise ParameterError("volumes", volume, allowed)
        _refuse_reserved("volumes", volume, os.path.splitdrive(path)[1])
    return tuple(paths)


def _is_portable(path: str) -> bool:
    return path.isprintable() and len(path.encode()) <= 255


def _checked_name(key: Any, files: InitialFiles) -> str:
    allowed = "relative paths of at most 255 bytes that stay within the host's folder, or paths in volumes="
    if not isinstance(key, str | os.PathLike):
        raise ParameterTypeError("files", key, allowed)
    name = files.name_of(os.fsdecode(key))
    is_outside = is_rooted(name) or name.split(os.sep)[0] == os.pardir
    if is_outside or not _is_portable(name):
        raise ParameterError("files", key, allowed)
    _refuse_reserved("files", key, name)
    return name


def _refuse_reserved(parameter: str, given: Any, path: str) -> None:
    if WINDOWS and any(map(_RESERVED.fullmatch, path.split(os.sep))):
        allowed = 'names that Windows allows: without <>:"|?* or a final dot or space, and no device such as NUL'
        raise ParameterError(parameter, given, allowed)
