"""The folder of a host, and Python's side of its crash model, which is native and also serves commands.

The patches in ``patches/filesystem`` report each operation before it is made.
"""

from __future__ import annotations

import os
import shutil
import stat
import sys
import tempfile
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import TYPE_CHECKING, NamedTuple, TypeVar

from ...._core import FileSystem
from ..clock import NEVER
from ..interpreter import WINDOWS
from ..scheduler.current import Killed, outside_hosts, running
from ..scheduler.threads import Waiters, sleep, wait_until, wake_all
from .file_handles import FileHandles, Inode, inode_of, stat_or_none
from .initial_files import InitialFiles
from .paths import VOLUMES, is_within
from .working_copy import WorkingCopy

if TYPE_CHECKING:
    from ..scheduler.incarnation import Incarnation

__all__ = ["Crash", "HostDisk", "empty_folder", "in_any_folder", "is_any_hosts_file", "refusal_of_change"]

_R = TypeVar("_R")

FAILED_SYNC_SECONDS = 0.001
"""The duration of a sync that fails, so that a loop of retries outlasts the fault."""

PAST_THE_CRASH_NS = 100_000_000
"""The time by which the clock moves at a crash point, so that the crash undoes whatever the program still does."""

_disks: dict[str, HostDisk] = {}  # all that have a folder, by its path


class Crash(NamedTuple):
    """A crash, as the native module reports it."""

    kind: str  # "kill", "power loss" or "wipe"
    torn: bool
    corrupt: bool
    reached_ns: int | None  # the time that the incarnation had reached, or None if the host was down
    time_ns: int  # the time of the cluster


def in_any_folder(path: str) -> bool:
    """Return whether a resolved path is in the folder of any host."""
    return any(is_within(path, it) for it in tuple(_disks))


def is_any_hosts_file(inode: Inode) -> bool:
    """Return whether any host has opened a file in its folder."""
    return any(inode in it.files for it in tuple(_disks.values()))


def refusal_of_change(path: str) -> tuple[str, str]:
    """Return what is refused if a host would change a real path, and the remedy."""
    volume = folder if os.path.basename(folder := os.path.dirname(path)) else path
    advice = f"A host writes only to its own disk: use a relative path, or pass volumes={[volume]} to dl.Hosts"
    return f"changing the real file {path!r}", advice


class HostDisk:
    """A real temporary folder, which is created on first use. Unless stated, methods are called outside of hosts."""

    def __init__(self, initial_files: InitialFiles, file_system: str = "linux") -> None:
        self.initial_files = initial_files
        self.working_copy = WorkingCopy(initial_files.working_directory)
        self.native = FileSystem(file_system == "posix")
        self.files: dict[Inode, str] = {}  # the last known names of all that the running incarnation has opened
        self.losses: list[tuple[int, list[tuple[str, str]]]] = []  # the time of each crash, with files and their losses
        self.foreign_files: set[str] = set()  # those that crashes have spared, because C code has written them
        self.outside: dict[Inode, int] = {}  # the number of synced bytes of each temporary file that it writes
        self._last_loop_sync = (0, 0)  # its number, and the incarnation's time at its end
        self._granted_sync = 0  # the last that counts as durable although the simulator has not completed it
        self.handles = FileHandles()
        self._temporary: str | None = None  # the root, or its parent
        self._root: str | None = None  # holds the folder, and the system files of commands
        self._process = os.getpid()
        self._is_closed = False
        self._waiters: Waiters = {}

    @property
    def path(self) -> str:
        """The path of the folder."""
        if self._root is None:
            with outside_hosts():
                self._root = self._temporary = os.path.realpath(tempfile.mkdtemp(prefix="distlab-host-"))
                self._process = os.getpid()
                if sys.platform == "linux" and os.geteuid() == 0:  # see admit_other_users
                    self._root = tempfile.mkdtemp(prefix="", dir=self._temporary)
                os.mkdir(self.path)
                self.initial_files.write_to(self.path)
                self.native.add_folder(self.path, "")
                self.native.add_folder(os.path.join(self.path, VOLUMES), "/")
                self.native.reset()
                _disks[self.path] = self
                if self._is_closed:
                    self.close()
        return os.path.join(self._root, "files")

    @property
    def root(self) -> str:
        """The parent of the folder, which belongs to the host too."""
        return os.path.dirname(self.path)

    @property
    def exists(self) -> bool:
        """Whether the folder has been created."""
        return self._root is not None

    @property
    def has_operations(self) -> bool:
        """Whether the host has ever changed or synced a file, other than by C code in Python."""
        return self.native.first_operation() is not None

    def contains(self, path: str) -> bool:
        """Return whether a resolved path is in the folder."""
        return self.exists and is_within(path, self.path)

    def admit_other_users(self) -> None:
        """Let commands that drop root's privileges reach the folder. Others cannot list the root's random name."""
        for path in (self.root, str(self._temporary)):
            os.chmod(path, 0o711)

    # -- operations -----------------------------------------------------------------------------------

    def find(self, inode: Inode) -> str | None:
        """Return a name of a file or directory that Python has opened on the disk, or None if it has none."""
        if (path := self.files.get(inode)) is None or ((status := stat_or_none(path)) and inode_of(status) == inode):
            return path
        del self.files[inode]
        self.files.update((inode, path) for path, status in _walk(self.path) if inode_of(status) == inode)
        return self.files.get(inode)

    def change(
        self,
        incarnation: Incarnation,
        status: os.stat_result,
        start: int | None,
        end: int | None,
        call: Callable[[], _R],
    ) -> _R:
        """Make a call that changes a file, as described for ``FileSystem.before_change``. A host may call this."""
        with outside_hosts():
            if (path := self.find(inode_of(status))) is None:
                return call()
            _announce(incarnation, self.native.before_change, path, start, end)
            try:
                return call()
            finally:
                self.touch(incarnation, path, status.st_atime_ns)

    def touch(self, incarnation: Incarnation, path: str, accessed_ns: int | None = None) -> None:
        """Give a file that Python has changed the host's time."""
        now_ns = incarnation.now_ns + incarnation.wall_offset_ns
        with suppress(PermissionError):  # Wine denies this while the file is mapped
            os.utime(path, ns=(now_ns if accessed_ns is None else accessed_ns, now_ns))
        self.native.seal(path)

    def map(self, incarnation: Incarnation, inode: Inode) -> None:
        """Prepare for writes to a file that cannot be seen, such as those through memory."""
        if (path := self.find(inode)) is not None:
            self.native.map(incarnation.now_ns, path)

    def change_name(self, incarnation: Incarnation, kind: str, path: str, source: str, call: Callable[[], _R]) -> _R:
        """Make a call that changes a name, as described for ``FileSystem.before_naming``."""
        old = stat_or_none(path) if kind in ("rename", "remove") and self.contains(path) else None
        arrives = kind in ("rename", "link") and not self.contains(source) and self.contains(path)
        arrives &= not incarnation.threading.has_native_locks  # SQLite may have synced the file unseen
        is_import = arrives and kind == "rename" and (new := stat_or_none(source)) and inode_of(new) in self.outside
        _announce(incarnation, self.native.before_naming, "import" if is_import else kind, path, source)
        result = call()
        self.native.after_naming(incarnation.now_ns)
        if arrives:
            self._adopt(incarnation, path)
        if old is not None and old.st_nlink == 1:
            self.files.pop(inode_of(old), None)
        if kind == "rename" and (moved := stat_or_none(path)) is not None and inode_of(moved) in self.files:
            self.files[inode_of(moved)] = path
        return result

    def on_outside_open(self, descriptor: int, *, is_synchronous: bool = False) -> None:
        """Record that the host has opened a file outside the folder for writing. It may move that here later."""
        if stat.S_ISREG((status := os.fstat(descriptor)).st_mode):
            synced = min(status.st_size, self.outside.get(inode_of(status), NEVER))
            self.outside[inode_of(status)] = NEVER if is_synchronous else synced

    def _adopt(self, incarnation: Incarnation, path: str) -> None:
        """Let crashes lose the unsynced bytes of a file that has come from outside, or of those in such a folder."""
        for name, status in [(path, os.lstat(path)), *(() if _is_link(path) else _walk(path))]:
            if (synced := self.outside.pop(inode_of(status), None)) is not None and stat.S_ISREG(status.st_mode):
                self.files[inode_of(status)] = name
                self.native.adopt(incarnation.now_ns, name, synced)
                self.touch(incarnation, name)

    def sync(self, incarnation: Incarnation, inode: Inode | None, start: int = 0, end: int | None = None) -> None:
        """Inside the host, sync a directory, a range of a file, or with None the whole disk, and wait for that."""
        try:
            with outside_hosts():
                path = None if inode is None else self.find(inode) or ""
                number = _announce(incarnation, self.native.sync, path, start, end)
        except OSError:
            sleep(FAILED_SYNC_SECONDS)
            raise
        if inode is None:
            self.outside = dict.fromkeys(self.outside, NEVER)
        kernel, is_loop = incarnation.kernel, running.thread is None
        duration_ns = kernel.sync(number, incarnation.now_ns, is_loop)
        if is_loop:
            self._last_loop_sync = number, incarnation.now_ns + (duration_ns or 0)
        if duration_ns is None:
            return
        if is_loop:
            end_ns = incarnation.now_ns + duration_ns
            sleep(duration_ns / 1e9)
            incarnation.run_ahead(max(end_ns, incarnation.now_ns))
        else:
            wait_until(lambda: kernel.sync_progress()[0] >= number, [self._waiters], None, "os.fsync")

    def on_synced(self) -> None:
        """Wake the threads that wait for a sync."""
        wake_all(self._waiters)

    # -- crashes --------------------------------------------------------------------------------------

    def crash(self, crash: Crash, surviving: int, draw: Callable[[], int]) -> None:
        """Apply a crash. ``surviving`` is the number of the last sync on the engine's disk; ``draw`` returns a seed."""
        self._waiters, self.files, self.outside = {}, {}, {}
        (last_sync, synced_ns), self._last_loop_sync = self._last_loop_sync, (0, 0)
        losses: list[tuple[str, str]] = []
        self.losses.append((crash.time_ns, losses))
        self.handles.release_locks()
        self.handles.cut_off()
        if not self.exists:
            return
        if crash.kind == "wipe":
            empty_folder(self.path)
            self.working_copy.names.clear()
            self.initial_files.write_to(self.path)
            self.native.reset()
            return
        reached_ns = crash.reached_ns or 0
        if foreign := self.native.foreign_files():
            # What C code wrote ahead of the simulator cannot be undone, so all that may precede it must stay too.
            self.foreign_files |= foreign
            if synced_ns > reached_ns:
                self._granted_sync = last_sync
            reached_ns = NEVER
        self.native.kill(reached_ns)
        if crash.kind != "kill":
            surviving = max(surviving, self._granted_sync)
            losses += self.native.lose_power(crash.time_ns, surviving, draw() if crash.torn else None)
        if crash.corrupt and crash.reached_ns is not None and (damage := self.native.corrupt()) is not None:
            losses.append(damage)
        os.makedirs(self.path, exist_ok=True)  # the program may have deleted it

    def cut_off(self) -> None:
        """Cut the running incarnation off from its files, before it is unwound."""
        if self._process == os.getpid():  # a forked child shares its locks with the parent
            self.handles.release_locks()
        self.handles.cut_off()

    def close(self) -> None:
        """Close the descriptors and delete the folder, unless it belongs to the parent of this process."""
        self._is_closed, self.files, self._waiters = True, {}, {}
        self.handles.close()
        if self._temporary is not None and self._process == os.getpid():
            _disks.pop(self.path, None)
            _make_writable(self._temporary)
            shutil.rmtree(self._temporary, ignore_errors=True)
            self.native.reset()


def _announce(incarnation: Incarnation, method: Callable[..., _R], *arguments: object) -> _R:
    """Announce an operation to the native disk. At a crash point, stop the whole program instead of returning."""
    try:
        return method(incarnation.now_ns, *arguments)
    except InterruptedError:
        incarnation.run_ahead(incarnation.now_ns + PAST_THE_CRASH_NS)
    for thread in incarnation.threads:
        thread.freeze()
    if incarnation.threading.active is not None:
        incarnation.threading.active.park()
    incarnation.ended = True  # the host's own loop cannot wait, so it is unwound
    for handle in incarnation.loop._ready:
        handle._cancelled = True
    raise Killed


def _walk(folder: str) -> Iterator[tuple[str, os.stat_result]]:
    """Yield the files and folders below a folder with their status, in the order of their names."""
    for parent, folders, names in os.walk(folder):
        folders[:] = sorted(name for name in folders if not _is_link(os.path.join(parent, name)))
        for path in sorted(os.path.join(parent, name) for name in names + folders):
            if (status := stat_or_none(path)) is not None:
                yield path, status


def empty_folder(folder: str) -> None:
    """Delete all that is in a folder, or create it. A link in its place is not followed."""
    if _is_link(folder) or os.path.isfile(folder):
        os.unlink(folder)
    os.makedirs(folder, exist_ok=True)
    _make_writable(folder)
    for path in [os.path.join(folder, name) for name in os.listdir(folder)]:
        (shutil.rmtree if os.path.isdir(path) and not _is_link(path) else os.unlink)(path)


def _make_writable(folder: str) -> None:
    """Allow the deletion of all that is below a folder."""
    for parent, folders, names in os.walk(folder):
        folders[:] = [name for name in folders if not _is_link(os.path.join(parent, name))]
        for path in (os.path.join(parent, name) for name in (folders + names if WINDOWS else folders)):
            if not os.path.islink(path):
                with suppress(OSError):
                    os.chmod(path, stat.S_IRWXU)


def _is_link(path: str) -> bool:
    """Return whether a path is a symbolic link, or a junction of Windows, which ``os.walk`` would follow."""
    if sys.platform == "win32" and (status := stat_or_none(path)) is not None:
        return status.st_reparse_tag in (stat.IO_REPARSE_TAG_MOUNT_POINT, stat.IO_REPARSE_TAG_SYMLINK)
    return os.path.islink(path)
