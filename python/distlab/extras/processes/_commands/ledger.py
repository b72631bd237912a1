"""Records which run uses a path, or has left it behind. All searches of a user on a machine share the record.

The folder ``claims`` mirrors the file system, with a file for each recorded path, so the tracer needs one ``stat`` to
know whether a path or one of its parents is recorded. No entry lies below another.
"""

from __future__ import annotations

import json
import os
import shutil
import stat
import time
import uuid
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

from .folders import POLL_SECONDS, locked

PARENTS = (Path("/var/tmp"), Path("/tmp"))
"""The places for the ledger. The first survives a reboot, as files in a working directory do."""

_PRUNE_SECONDS = 3600


class Entry(NamedTuple):
    """The record of one path."""

    owner: str
    """The name of the run that uses the path, or empty if that has ended in order."""
    command: str
    """A hash of the command and its folder."""
    seed: int
    failed: bool = False
    state: str = ""
    """A hash of the files at the end of the run. Once they differ, they are the user's."""
    aside: str = ""
    """The place to which the owner has moved an earlier run's files."""
    is_new: bool = False


class Ledger:
    """The entries. Use them only under :meth:`lock`. ``fallback`` is the folder for a user who has no other."""

    def __init__(self, fallback: Path) -> None:
        folders = (parent.resolve() / f"distlab-ledger-{os.getuid()}" for parent in PARENTS)
        self.folder = next(filter(_is_usable, folders), fallback)
        self.claims = self.folder / "claims"

    def lock(self) -> AbstractContextManager[None]:
        """Exclude all other runs from the entries."""
        return locked(self.folder / "lock")

    @contextmanager
    def new_owner(self) -> Iterator[str]:
        """Yield the name of a run. It counts as running until the block or the process ends."""
        file = self.folder / f"run-{uuid.uuid4().hex}"
        with locked(file):
            try:
                yield file.name
            finally:
                file.unlink(missing_ok=True)

    def is_running(self, owner: str) -> bool:
        """Return whether the run with this name has not ended."""
        import fcntl  # only on Unix

        try:
            with (self.folder / owner).open("rb") as file:
                fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except OSError as error:
            return isinstance(error, BlockingIOError)
        return False

    def may_wait(self, waiter: str, owner: str) -> bool:
        """Record that a run waits for another, unless that is a deadlock. This takes the lock itself."""
        with self.lock():
            awaited = owner
            while awaited != waiter and self.is_running(awaited):
                awaited = (self.folder / awaited).read_text(encoding="utf-8")
            if awaited != waiter:
                (self.folder / waiter).write_text(owner, encoding="utf-8")
            return awaited != waiter

    def wait_for(self, owner: str, check: Callable[[], None]) -> None:
        """Wait, without the lock, until a run has ended or ``check`` raises an exception."""
        while self.is_running(owner):
            check()
            time.sleep(POLL_SECONDS)

    def covering(self, path: Path) -> list[tuple[Path, Entry]]:
        """Return the entry of a path or of one of its parents, if there is one."""
        for candidate in (path, *path.parents):
            try:
                return [(candidate, Entry(*json.loads(self._file(candidate).read_bytes())))]
            except NotADirectoryError:
                continue
            except (ValueError, TypeError):  # a killed process has written a part
                self.forget(candidate)
            except OSError:
                break
        return []

    def below(self, folder: Path, pattern: str) -> list[tuple[Path, Entry]]:
        """Return the entries in a folder that match a glob pattern."""
        files = [file for file in self._file(folder).glob(pattern) if file.is_file()]
        return [found for file in files for found in self.covering("/" / file.relative_to(self.claims))]

    def write(self, path: Path, entry: Entry) -> None:
        """Record a path, in place of any entries below it."""
        file = self._file(path)
        if file.is_dir():
            shutil.rmtree(file)
        file.parent.mkdir(parents=True, exist_ok=True)
        file.unlink(missing_ok=True)  # ext4 would flush a truncated file
        file.write_text(json.dumps(entry), encoding="utf-8")

    def was_written_since(self, path: Path, time_ns: int) -> bool:
        """Return whether a path has an entry from between that time and now. The clock may have been set back."""
        file = self._file(path)
        return file.is_file() and time_ns < file.stat().st_mtime_ns <= time.time_ns()

    def forget(self, path: Path) -> None:
        """Remove the entry of a path."""
        with suppress(OSError):
            self._file(path).unlink()
            os.removedirs(self._file(path).parent)  # up to the folder with the lock

    def prune(self) -> None:
        """Remove the records of deleted files and killed runs, unless that was done recently."""
        stamp = self.folder / "lock"
        if time.time() - stamp.stat().st_mtime > _PRUNE_SECONDS:
            stamp.touch()
            for file in self.folder.glob("run-*"):
                if not self.is_running(file.name):
                    file.unlink(missing_ok=True)
            for path, entry in self.below(Path("/"), "**/*"):
                if not (entry.aside or self.is_running(entry.owner) or os.path.lexists(path)):
                    self.forget(path)

    def _file(self, path: Path) -> Path:
        return Path(f"{self.claims}{path}")


def _is_usable(folder: Path) -> bool:
    """Create a folder, and return whether only this user can change it. Entries decide which files are moved."""
    with suppress(OSError):
        folder.mkdir(mode=0o700, exist_ok=True)
        status = folder.lstat()
        is_private = status.st_uid == os.getuid() and not status.st_mode & 0o077
        return stat.S_ISDIR(status.st_mode) and is_private and os.access(folder, os.W_OK)
    return False
