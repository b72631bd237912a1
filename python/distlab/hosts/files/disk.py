"""The folder of a host: its syncs, and what a crash does to it.

The patches in ``patches/files.py`` report each change before it is made. A program whose clock has run ahead (see
``incarnation.py``) changes real files before the simulator has reached that time. A crash first undoes those changes,
names included. Otherwise a crash during the sync in "write, fsync, rename" would keep the rename and lose the sync.
"""

from __future__ import annotations

import itertools
import os
import random
import shutil
import stat
import sys
import tempfile
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, NamedTuple

from ..interpreter import WINDOWS
from ..scheduler.current import outside_hosts, running
from ..scheduler.threads import Waiters, sleep, wait_until, wake_all
from .file_handles import FileHandles, Inode, inode_of, stat_or_none
from .file_versions import HEAD_BYTES, PAST, FileVersions
from .initial_files import InitialFiles
from .paths import is_within
from .windows_files import read_unlocked

if TYPE_CHECKING:
    from ..._core import Machine
    from ..scheduler.incarnation import Incarnation

__all__ = ["Crash", "HostDisk", "delete_file", "empty_folder", "in_any_folder", "is_any_hosts_file"]

_disks: dict[str, HostDisk] = {}  # all that have a folder, by its path


class Crash(NamedTuple):
    """A crash, as the native module reports it."""

    kind: str  # "kill", "power loss" or "wipe"
    torn: bool
    corrupt: bool
    reached_ns: int | None  # the time that the incarnation had reached, or None if the host was down
    time_ns: int  # the time of the cluster


class _NameChange(NamedTuple):
    time_ns: int
    undo: Callable[[], object]
    removed: tuple[str, str] | None  # the name of a file that lost it, and a spare link to that file


def in_any_folder(path: str) -> bool:
    """Return whether a resolved path is in the folder of any host."""
    return any(is_within(path, it) for it in tuple(_disks))


def is_any_hosts_file(inode: Inode) -> bool:
    """Return whether any host has opened a file for writing in its folder."""
    return any(inode in it.files for it in tuple(_disks.values()))


class HostDisk:
    """A real temporary folder, which is created on first use. Only :meth:`sync` may be called inside a host."""

    def __init__(self, initial_files: InitialFiles) -> None:
        self.initial_files = initial_files
        self.files: dict[Inode, FileVersions] = {}
        self.handles = FileHandles()
        self._temporary: str | None = None  # the root, or its parent
        self._root: str | None = None  # holds the folder, and spare links beside it
        self._process = os.getpid()
        self._is_closed = False
        self._machine: Machine | None = None  # has the undo log of the files that commands write
        self._machine_folders: list[str] = []
        self.next_number: Callable[[], int] = itertools.count(1).__next__  # of syncs, changes and spare links
        self._name_changes: deque[_NameChange] = deque()  # those made ahead of the simulator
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

    def contains(self, path: str) -> bool:
        """Return whether a resolved path is in the folder."""
        return self.exists and is_within(path, self.path)

    # -- commands -------------------------------------------------------------------------------------

    def share_with(self, machine: Machine, folders: list[str]) -> None:
        """Let commands use the disk. A file is in the undo log of the side that has changed or synced it last."""
        self._machine, self._machine_folders, self.next_number = machine, folders, machine.next_number

    def admit_other_users(self) -> None:
        """Let commands that drop root's privileges reach the folder. Others cannot list the root's random name."""
        for path in (self.root, str(self._temporary)):
            os.chmod(path, 0o711)

    def _last_change(self, inode: Inode) -> int:
        """Return the number of the last change of a file by Python or by a command, or 0."""
        by_command = 0 if self._machine is None else self._machine.last_change(*inode)
        return by_command or (self.files[inode].last_change if inode in self.files else 0)

    def _take_over(self, inode: Inode) -> None:
        """Start a new undo log for a file that a command has changed last. Its contents count as written back."""
        if self._machine is not None and self._machine.last_change(*inode):
            self._machine.mark_durable(*inode)
            self.files.setdefault(inode, FileVersions(self.path, 0))
            if (path := self._find(inode)) is not None:
                self.track(path, os.stat(path), is_new=True)
                self.files[inode].last_change = self.next_number()

    # -- changes of contents --------------------------------------------------------------------------

    def track(self, path: str, status: os.stat_result, is_new: bool) -> None:
        """Start the undo log of a file that Python has opened for writing, unless it has one."""
        inode = inode_of(status)
        if is_new or inode not in self.files:
            file = self.files[inode] = FileVersions(path, status.st_size)
            file.head = self.read(inode, 0, HEAD_BYTES) if status.st_size else b""

    def before_change(self, incarnation: Incarnation, status: os.stat_result, start: int, end: int | None) -> None:
        """Prepare for a write to a range of a tracked file. Without an end, the file is being cut at ``start``."""
        inode = inode_of(status)
        self._take_over(inode)
        file = self.files[inode]
        _, durable, reached_ns = incarnation.kernel.sync_progress()
        file.forget_before(durable)
        file.last_change = self.next_number()
        if incarnation.now_ns > reached_ns and not file.is_mapped:
            file.begin_change(incarnation.now_ns, status.st_size)
        file.save(start, end, partial(self.read, inode))
        if end is None and start < status.st_size:
            file.mark_cut()

    def after_change(self, incarnation: Incarnation, status: os.stat_result, start: int) -> None:
        """Note the result of a change that :meth:`before_change` has announced, and give the file the host's time."""
        if (path := self._find(inode_of(status))) is not None:
            with suppress(PermissionError):  # Wine denies this while the file is mapped
                os.utime(path, ns=(status.st_atime_ns, incarnation.now_ns + incarnation.wall_offset_ns))
        if min(start, status.st_size) < HEAD_BYTES:
            self.files[inode_of(status)].head = self.read(inode_of(status), 0, HEAD_BYTES)

    def map(self, inode: Inode) -> None:
        """Prepare for writes to a tracked file through memory. They cannot be seen, so all of it is saved."""
        self._take_over(inode)
        file = self.files[inode]
        file.is_mapped, file.last_change = True, self.next_number()
        file.save(0, None, partial(self.read, inode))

    def read(self, inode: Inode, offset: int, size: int) -> bytes:
        """Read from a tracked file. The program's descriptor may not allow that."""
        if (path := self._find(inode)) is None:
            return b""
        with suppress(PermissionError), open(path, "rb") as file:
            if WINDOWS:
                return read_unlocked(file.fileno(), offset, size)
            file.seek(offset)
            return file.read(size)
        return b""

    def _find(self, inode: Inode) -> str | None:
        """Return a name of a tracked file, or None if it has none."""
        file = self.files[inode]
        if file.path is not None and ((status := stat_or_none(file.path)) is None or inode_of(status) != inode):
            file.path = next((path for path, it in _walk(self.root) if inode_of(it) == inode), None)
        return file.path

    # -- syncs ----------------------------------------------------------------------------------------

    def sync(self, incarnation: Incarnation, inodes: Iterable[Inode]) -> None:
        """Make a sync of the engine that covers some files, and wait for it."""
        number, kernel, is_loop = self.next_number(), incarnation.kernel, running.thread is None
        duration_ns = kernel.sync(number, incarnation.now_ns, is_loop)
        acknowledged, durable, _ = kernel.sync_progress()
        with outside_hosts():
            for inode in inodes:
                self._take_over(inode)
                if (file := self.files.get(inode)) is not None and (path := self._find(inode)) is not None:
                    file.forget_before(durable)
                    joins_after = acknowledged if duration_ns is None else None
                    file.add_sync(number, incarnation.now_ns, os.stat(path).st_size, joins_after)
                    if file.is_mapped:
                        self.map(inode)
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

    # -- changes of names -----------------------------------------------------------------------------

    def change_name(
        self,
        incarnation: Incarnation,
        change: Callable[[], object],
        undo: Callable[[], object],
        removes: str | None = None,
    ) -> None:
        """Call ``change``, which creates, moves or removes a name. What has the name ``removes`` loses it."""
        reached_ns, changes = incarnation.kernel.sync_progress()[2], self._name_changes
        while changes and changes[0].time_ns <= reached_ns:
            self._confirm(changes.popleft())
        status = None if removes is None else stat_or_none(removes)
        if incarnation.now_ns <= reached_ns:
            change()
            self._forget_if_last(status)
            return
        removed = None
        if removes is not None and status is not None and not stat.S_ISDIR(status.st_mode):
            removed = removes, self._spare_name()
            os.link(*removed, follow_symlinks=False)
        try:
            change()
        except BaseException:
            if removed is not None:
                _drop_spare(removed[1])
            raise
        if removes is not None and status is not None and removed is None:
            changes.append(
                _NameChange(incarnation.now_ns, partial(os.mkdir, removes, stat.S_IMODE(status.st_mode)), None)
            )
        changes.append(_NameChange(incarnation.now_ns, undo, removed))

    def _confirm(self, change: _NameChange) -> None:
        if change.removed is not None:
            self._forget_if_last(stat_or_none(change.removed[1]))
            _drop_spare(change.removed[1])

    def _forget_if_last(self, status: os.stat_result | None) -> None:
        """Forget a file that loses a name, if that was its only one."""
        if status is not None and status.st_nlink == 1:
            self.files.pop(inode_of(status), None)

    def _spare_name(self) -> str:
        return os.path.join(self.root, str(self.next_number()))

    def _undo_names_after(self, reached_ns: int) -> None:
        while self._name_changes:
            change = self._name_changes.pop()
            if change.time_ns <= reached_ns:
                self._confirm(change)
                continue
            with suppress(OSError):  # C code may have changed the same names
                change.undo()
                if change.removed is not None:
                    os.replace(change.removed[1], change.removed[0])

    # -- crashes --------------------------------------------------------------------------------------

    def crash(self, crash: Crash, surviving: int, draw: Callable[[], int]) -> None:
        """Apply a crash. ``surviving`` is the number of the last sync on the engine's disk; ``draw`` returns a seed."""
        self._waiters = {}
        self.handles.release_locks()
        self.handles.cut_off()
        if not self.exists:
            return
        reached_ns = PAST if crash.reached_ns is None else crash.reached_ns
        self._undo_names_after(reached_ns)
        os.makedirs(self.path, exist_ok=True)  # the program may have deleted it
        machine = self._machine
        if crash.kind == "wipe":
            self.files = {}
            if machine is not None:
                machine.forget_files()
            empty_folder(self.path)
            self.initial_files.write_to(self.path)
            return
        tearing = random.Random(draw()) if crash.torn else None
        changed = self._changed_files() if crash.corrupt and crash.reached_ns is not None else []
        restore = self._restore_in_place if WINDOWS else self._renew_files
        restore(reached_ns, None if crash.kind == "kill" else surviving, tearing)
        if machine is not None and crash.kind != "kill":
            machine.lose_unsynced(surviving, crash.time_ns, None if tearing is None else tearing.getrandbits(64))
        if (path := next(filter(os.path.getsize, changed), None)) is not None:
            self._corrupt(path)

    def _renew_files(self, reached_ns: int, surviving: int | None, tearing: random.Random | None) -> None:
        """Apply a crash to the files of Python. Those of commands keep their inodes, by which their log knows them."""
        if self._machine is None:
            found = list(_walk(self.path))
        else:
            own = {inode for inode in self.files if not self._machine.last_change(*inode)}
            found = [(path, status) for path, status in _walk(self.path) if inode_of(status) in own] if own else []
        old_files, self.files = self.files, {}
        renewed: dict[Inode, str] = {}
        for path, status in found:
            # New inodes free the files from the crashed incarnation's mappings, and from the locks of C code.
            inode, copy = inode_of(status), self._spare_name()
            if inode in renewed:
                os.link(renewed[inode], copy)
            else:
                os.chmod(path, status.st_mode | stat.S_IRUSR)
                shutil.copyfile(path, copy)
                if (file := old_files.get(inode)) is not None:
                    _roll_back(file, copy, reached_ns, surviving, tearing)
                    file.path, self.files[inode_of(os.stat(copy))] = path, file
                os.utime(copy, ns=(status.st_atime_ns, status.st_mtime_ns))
                os.chmod(copy, stat.S_IMODE(status.st_mode))
            os.replace(copy, path)
            renewed[inode] = path

    def _restore_in_place(self, reached_ns: int, surviving: int | None, tearing: random.Random | None) -> None:
        """Apply a crash to the files of Python on Windows, which replaces no file that any process has open."""
        found = {inode_of(status): status for _, status in _walk(self.path)}
        self.files = {inode: self.files[inode] for inode in found if inode in self.files}
        for inode, file in self.files.items():
            if (path := self._find(inode)) is not None:
                status = found[inode]
                os.chmod(path, status.st_mode | stat.S_IWUSR)
                _roll_back(file, path, reached_ns, surviving, tearing)
                os.utime(path, ns=(status.st_atime_ns, status.st_mtime_ns))
                os.chmod(path, stat.S_IMODE(status.st_mode))

    def _changed_files(self) -> list[str]:
        """Return the paths of the files that Python or a command has changed, the latest first."""
        files = (file for folder in self._machine_folders or [self.path] for file in _walk(folder))
        changes = [(self._last_change(inode_of(status)), path) for path, status in files]
        return [path for number, path in sorted(changes, reverse=True) if number]

    def _corrupt(self, path: str) -> None:
        """Invert the last byte of a file."""
        status = os.stat(path)
        os.chmod(path, status.st_mode | stat.S_IRUSR | stat.S_IWUSR)
        with open(path, "r+b") as stream:
            stream.seek(-1, os.SEEK_END)
            damaged = stream.read(1)[0] ^ 0xFF
            stream.seek(-1, os.SEEK_END)
            stream.write(bytes([damaged]))
        os.chmod(path, stat.S_IMODE(status.st_mode))
        if (inode := inode_of(status)) in self.files:
            self.files[inode].head = self.read(inode, 0, HEAD_BYTES)

    def cut_off(self) -> None:
        """Cut the running incarnation off from its files, before it is unwound."""
        if self._process == os.getpid():  # a forked child shares its locks with the parent
            self.handles.release_locks()
        self.handles.cut_off()

    def close(self) -> None:
        """Close the descriptors and delete the folder, unless it belongs to the parent of this process."""
        self._is_closed, self.files, self._waiters = True, {}, {}
        self._name_changes.clear()
        self.handles.close()
        if self._temporary is not None and self._process == os.getpid():
            _disks.pop(self.path, None)
            _make_writable(self._temporary)
            shutil.rmtree(self._temporary, ignore_errors=True)


def _roll_back(
    file: FileVersions, path: str, reached_ns: int, surviving: int | None, tearing: random.Random | None
) -> None:
    """Apply a crash to a copy of a tracked file. If ``surviving`` is None, the machine has kept its power."""
    with open(path, "r+b") as stream:
        if not file.is_mapped and stream.read(HEAD_BYTES) != file.head:
            file.reset(stream.seek(0, os.SEEK_END))  # Python has only created it, and C code writes it
        file.undo_after(reached_ns, stream)
        if surviving is not None:
            file.forget_before(surviving)
            file.lose_unsynced(stream, tearing)
        stream.seek(0)
        file.head, file.is_mapped = stream.read(HEAD_BYTES), False


def _walk(folder: str) -> Iterator[tuple[str, os.stat_result]]:
    """Yield the regular files below a folder with their status, in the order of their names."""
    for parent, folders, names in os.walk(folder):
        folders[:] = sorted(name for name in folders if not _is_link(os.path.join(parent, name)))
        for path in sorted(os.path.join(parent, it) for it in names):
            if (status := stat_or_none(path)) is not None and stat.S_ISREG(status.st_mode):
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


def delete_file(path: str) -> None:
    """Delete a file, even if it is read-only."""
    if WINDOWS:
        os.chmod(path, stat.S_IWUSR)
    os.unlink(path)


def _drop_spare(path: str) -> None:
    with suppress(PermissionError):  # on Windows, the link to an open or read-only file stays until the disk is closed
        os.unlink(path)
