"""Wraps ``io.FileIO``, and so ``open``, and the functions of ``os`` that open, write, cut, touch and sync files.

They tell the host's disk of each change to its folder before it is made, and changed files get the host's time. Their
paths have passed ``path_calls.py``. ``os.fsync`` becomes a sync of the engine for any file; no real one is made.
"""

from __future__ import annotations

import errno
import os
import stat
import sys
import weakref
from collections.abc import Callable
from contextlib import suppress
from functools import partial, wraps
from io import FileIO
from operator import index
from typing import Any, TypeVar

from ...files.disk import HostDisk, in_any_folder, is_any_hosts_file
from ...files.file_handles import inode_of, revoked, stat_or_none
from ...files.windows_files import is_text_mode, keep_write_time, read_unlocked
from ...interpreter import WINDOWS
from ...scheduler.current import outside_hosts, running
from ...scheduler.incarnation import Incarnation
from ..tools.builtin_classes import set_class_attribute
from .file_names import resolve, wrap

if sys.platform != "win32":
    import fcntl

__all__ = ["descriptor_of", "install"]

_R = TypeVar("_R")

_WRITING = os.O_WRONLY | os.O_RDWR
_SYNCHRONOUS = getattr(os, "O_SYNC", 0) | getattr(os, "O_DSYNC", 0)


def _length(data: Any) -> int:
    with memoryview(data) as view:
        return view.nbytes


def _describe_copy(source: int, target: int, flags: int, /) -> tuple[int, int | None, int]:
    return target, None, os.fstat(source).st_size


# For each function that writes: its descriptor, its offset or None for the file position, and its greatest length.
_WRITES: dict[str, Callable[..., tuple[int, int | None, int]]] = {
    "write": lambda fd, data, /: (fd, None, _length(data)),
    "pwrite": lambda fd, data, offset, /: (fd, offset, _length(data)),
    "writev": lambda fd, buffers, /: (fd, None, sum(map(_length, buffers))),
    "pwritev": lambda fd, buffers, offset, flags=0, /: (fd, offset, sum(map(_length, buffers))),
    "sendfile": lambda out_fd, in_fd, offset, count: (out_fd, None, count),
    "copy_file_range": lambda src, dst, count, offset_src=None, offset_dst=None: (dst, offset_dst, count),
    "splice": lambda src, dst, count, offset_src=None, offset_dst=None, flags=0: (dst, offset_dst, count),
}


def install() -> None:
    """Install the patch."""
    wrappers: dict[str, Callable[..., Any]] = {
        "open": _open,
        "close": _close,
        "truncate": _truncate,
        "ftruncate": _truncate,
        "posix_fallocate": _allocate,
        "statvfs": _free_space,
        "fstatvfs": _free_space,
        "utime": _set_times,
        "fsync": _fsync,
        "fdatasync": _fsync,
        "sync": lambda real, incarnation: None if incarnation.ended else incarnation.host.disk.sync(incarnation, None),
        **{name: partial(_write_descriptor, describe) for name, describe in _WRITES.items()},
    }
    for name, wrapper in wrappers.items():
        if hasattr(os, name):
            wrap(getattr(os, name), wrapper)
    if WINDOWS:
        wrap(sys.modules["nt"]._getdiskusage, _free_space)
    if sys.platform == "darwin":
        wrap(sys.modules["posix"]._fcopyfile, partial(_write_descriptor, _describe_copy))  # behind shutil.copyfile
        wrap(fcntl.fcntl, _control)
    real, state = FileIO.__init__, running  # local references outlive the module's globals at exit

    @wraps(real)
    def initialize(self: FileIO, /, *arguments: Any, **options: Any) -> None:
        incarnation = state.incarnation
        if incarnation is not None and (switches := incarnation.variations.thread_switches) is not None:
            switches.at_lock_or_file()
        if incarnation is None:
            real(self, *arguments, **options)
            return
        if len(arguments) < 4 and options.get("opener") is None:
            options["opener"] = _opener
        elif len(arguments) == 4 and arguments[3] is None:
            arguments = (*arguments[:3], _opener)
        real(self, *arguments, **options)
        _watch(incarnation, self)

    set_class_attribute(FileIO, "__init__", initialize)


def descriptor_of(file: Any) -> int:
    """Return a descriptor, given as an integer or as an object with ``fileno()``."""
    if not isinstance(file, int) and not hasattr(file, "fileno"):
        raise TypeError("argument must be an int, or have a fileno() method.")
    descriptor = index(file if isinstance(file, int) else file.fileno())
    if descriptor < 0:
        raise ValueError(f"file descriptor cannot be a negative integer ({descriptor})")
    return descriptor


# -- opening and closing ----------------------------------------------------------------------------------


def _opener(path: Any, flags: int) -> int:
    return os.open(path, flags, 0o666)


def _open(
    real: Callable[..., int],
    incarnation: Incarnation,
    /,
    path: Any,
    flags: int,
    mode: int = 0o777,
    *,
    dir_fd: int | None = None,
) -> int:
    disk, flags = incarnation.host.disk, index(flags)
    with outside_hosts():
        name = resolve(path, dir_fd, follow=True) if incarnation.ended or disk.exists else ""
    if incarnation.ended and flags & (_WRITING | os.O_CREAT | os.O_TRUNC) and in_any_folder(name):
        path, flags, dir_fd = os.devnull, os.O_RDWR, None
    if incarnation.ended or not disk.contains(name):
        descriptor = real(path, flags, mode, dir_fd=dir_fd)
        revoked.discard(descriptor)
        if flags & _WRITING and disk.exists:
            disk.on_outside_open(descriptor, is_synchronous=bool(flags & _SYNCHRONOUS))
        return descriptor
    # The contents must be saved before they are cut.
    call = partial(real, path, flags & ~os.O_TRUNC if flags & _WRITING else flags, mode, dir_fd=dir_fd)
    with outside_hosts():
        if is_new := bool(flags & os.O_CREAT) and stat_or_none(name) is None:
            descriptor = disk.change_name(incarnation, "create", name, "", call)
        elif (before := _loses_last_byte(name, flags)) is not None:
            disk.files[inode_of(before)] = name
            descriptor = disk.change(incarnation, before, before.st_size - 1, None, call)
        else:
            descriptor = call()
        status = os.fstat(descriptor)
        disk.handles.add(descriptor, inode_of(status))
        if status.st_nlink:
            disk.files[inode_of(status)] = name
        writes = flags & _WRITING and stat.S_ISREG(status.st_mode)
        if WINDOWS and writes:
            keep_write_time(descriptor)
        if is_new:
            disk.touch(incarnation, name)
        elif writes and flags & os.O_TRUNC:
            disk.change(incarnation, status, 0, None, partial(os.ftruncate, descriptor, 0))
    return descriptor


def _loses_last_byte(name: str, flags: int) -> os.stat_result | None:
    """Return the status of a file if opening it cuts off a final Ctrl+Z, as the text mode of Windows does."""
    if sys.platform == "win32" and flags & os.O_RDWR and not flags & os.O_BINARY:
        status = stat_or_none(name)
        if status is not None and stat.S_ISREG(status.st_mode) and status.st_size:
            with suppress(PermissionError):
                return status if read_unlocked(name, status.st_size - 1, status.st_size) == b"\x1a" else None
    return None


def _close(real: Callable[[int], None], incarnation: Incarnation, /, fd: int) -> None:
    if not (incarnation.ended and fd in revoked):
        incarnation.host.disk.handles.discard(fd)
        real(fd)


def _watch(incarnation: Incarnation, file: FileIO) -> None:
    """Make a file object report its changes. Buffered files look up its methods by name, so they find these."""
    disk, descriptor = incarnation.host.disk, file.fileno()
    if file.closefd:
        disk.handles.set_owner(file)
    if not file.writable() or _tracked(incarnation, descriptor) is None:
        return
    file_reference, incarnation_reference = weakref.ref(file), weakref.ref(incarnation)

    def write(data: Any, /) -> int:
        file, incarnation = file_reference(), incarnation_reference()
        if file is None or incarnation is None or incarnation.ended or running.collecting:
            return _length(data)
        call = partial(FileIO.write, file, data)
        return _write(incarnation, file.fileno(), None, _length(data), call)

    def truncate(size: int | None = None, /) -> int:
        file, incarnation = file_reference(), incarnation_reference()
        if file is None or incarnation is None or incarnation.ended or running.collecting:
            return size or 0
        size = FileIO.tell(file) if size is None else index(size)
        status, call = _tracked(incarnation, file.fileno()), partial(FileIO.truncate, file, size)
        return (
            call()
            if status is None or size < 0
            else incarnation.host.disk.change(incarnation, status, size, None, call)
        )

    for method in (write, truncate):
        if getattr(type(file), method.__name__) is getattr(FileIO, method.__name__):
            setattr(file, method.__name__, method)
        else:
            with outside_hosts():  # a subclass writes unseen
                disk.map(incarnation, inode_of(os.fstat(descriptor)))


# -- writing ----------------------------------------------------------------------------------------------


def _tracked(incarnation: Incarnation, descriptor: int) -> os.stat_result | None:
    """Return the status of an open file if it has an undo log."""
    files = incarnation.host.disk.files
    status = stat_or_none(descriptor) if files else None
    return status if status is not None and inode_of(status) in files and stat.S_ISREG(status.st_mode) else None


def _write(
    incarnation: Incarnation, descriptor: int, offset: int | None, length: int, call: Callable[[], _R], flags: int = 0
) -> _R:
    if length < 0 or (status := _tracked(incarnation, descriptor)) is None:
        return call()
    with outside_hosts():
        if sys.platform == "win32":
            # The flags cannot be read, but saving too much is harmless.
            length = 2 * length if is_text_mode(descriptor) else length
        else:
            flags |= fcntl.fcntl(descriptor, fcntl.F_GETFL)
        if flags & os.O_APPEND:
            offset = status.st_size
        elif offset is None or offset < 0:
            offset = os.lseek(descriptor, 0, os.SEEK_CUR)
    result = incarnation.host.disk.change(incarnation, status, offset, offset + length, call)
    if flags & _SYNCHRONOUS and running.incarnation is incarnation:
        incarnation.host.disk.sync(incarnation, inode_of(status), offset, offset + length)
    return result


def _is_cut_off(incarnation: Incarnation, descriptor: int) -> bool:
    """Return whether an ended incarnation, or a finalizer, is using a descriptor that it must not change."""
    if not incarnation.ended:
        return False
    status = stat_or_none(descriptor)
    return descriptor in revoked or (status is not None and is_any_hosts_file(inode_of(status)))


def _write_descriptor(
    describe: Callable[..., tuple[int, int | None, int]],
    real: Callable[..., Any],
    incarnation: Incarnation,
    /,
    *arguments: Any,
    **options: Any,
) -> Any:
    try:
        descriptor, offset, length = describe(*arguments, **options)
        descriptor, offset, length = index(descriptor), offset if offset is None else index(offset), index(length)
    except TypeError:
        return real(*arguments, **options)  # which reports the error
    if _is_cut_off(incarnation, descriptor):
        return length
    flags = _open_flags(index(arguments[3])) if describe is _WRITES["pwritev"] and len(arguments) > 3 else 0
    return _write(incarnation, descriptor, offset, length, partial(real, *arguments, **options), flags)


def _open_flags(write_flags: int) -> int:
    """Return the flags of ``open`` that have the effect of these flags of ``pwritev``."""
    syncs = write_flags & (getattr(os, "RWF_SYNC", 0) | getattr(os, "RWF_DSYNC", 0))
    return (_SYNCHRONOUS if syncs else 0) | (os.O_APPEND if write_flags & getattr(os, "RWF_APPEND", 0) else 0)


def _truncate(real: Callable[..., None], incarnation: Incarnation, /, path: Any, length: int) -> None:
    disk, length = incarnation.host.disk, index(length)
    if isinstance(path, int):
        if _is_cut_off(incarnation, path):
            return None
        status = _tracked(incarnation, path)
    else:
        with outside_hosts():
            name = resolve(path, follow=True)
            if incarnation.ended and in_any_folder(name):
                return None
            status = stat_or_none(name) if disk.contains(name) else None
            if status is not None and stat.S_ISREG(status.st_mode):
                disk.files[inode_of(status)] = name
    if status is None or length < 0:
        return real(path, length)
    return disk.change(incarnation, status, length, None, partial(real, path, length))


def _allocate(real: Callable[..., None], incarnation: Incarnation, fd: int, offset: int, length: int, /) -> None:
    if _is_cut_off(incarnation, index(fd)):
        return None
    if (end := index(offset) + index(length)) < 0 or (status := _tracked(incarnation, index(fd))) is None:
        return real(fd, offset, length)
    return incarnation.host.disk.change(incarnation, status, None, end, partial(real, fd, offset, length))


def _name_on_disk(incarnation: Incarnation, file: Any, folder: Any = None) -> str | None:
    """Return the resolved path for a path or a descriptor, if that is on the host's disk."""
    disk = incarnation.host.disk
    with outside_hosts():
        if isinstance(file, int):
            return None if (status := stat_or_none(file)) is None else disk.find(inode_of(status))
        return name if disk.exists and disk.contains(name := resolve(file, folder, follow=True)) else None


def _set_times(
    real: Callable[..., None], incarnation: Incarnation, /, path: Any, times: Any = None, **options: Any
) -> None:
    if (name := _name_on_disk(incarnation, path, options.get("dir_fd"))) is None or running.collecting:
        real(path, times, **options)
        return
    if times is None and "ns" not in options:
        options["ns"] = (incarnation.now_ns + incarnation.wall_offset_ns,) * 2
    with outside_hosts():
        incarnation.host.disk.native.check_seal(name)
        real(path, times, **options)
        incarnation.host.disk.native.seal(name)


def _free_space(real: Callable[..., Any], incarnation: Incarnation, /, path: Any) -> Any:
    found = real(path)
    if not incarnation.host.disk.native.is_full() or _name_on_disk(incarnation, path) is None:
        return found
    return (found[0], 0) if WINDOWS else type(found)((*found[:3], 0, 0, *found[5:], found.f_fsid))


def _fsync(real: Callable[..., None], incarnation: Incarnation, /, fd: Any) -> None:
    descriptor = descriptor_of(fd)
    if incarnation.ended:
        return
    if descriptor in incarnation.descriptors:
        raise OSError(errno.EINVAL, os.strerror(errno.EINVAL))
    status = os.fstat(descriptor)
    is_path_only = sys.platform == "linux" and fcntl.fcntl(descriptor, fcntl.F_GETFL) & os.O_PATH
    if is_path_only or not (stat.S_ISREG(status.st_mode) or stat.S_ISDIR(status.st_mode)):
        real(descriptor)  # which reports the error
        return
    status = _status_of_copy(disk := incarnation.host.disk, descriptor) or status
    disk.sync(incarnation, inode_of(status))
    if inode_of(status) in disk.outside:
        disk.outside[inode_of(status)] = max(status.st_size, disk.outside[inode_of(status)])


def _status_of_copy(disk: HostDisk, descriptor: int) -> os.stat_result | None:
    """Return the status of the disk's copy of an open file or folder of the working directory, if there is one."""
    copy = disk.working_copy
    if not copy.names:
        return None
    with outside_hosts():
        if not (copy.has(name := resolve(os.curdir, descriptor)) or copy.has_below(name)):
            return None
        if (status := stat_or_none(path := copy.path_on(disk, name))) is not None:
            disk.files[inode_of(status)] = path
        return status


def _control(real: Callable[..., Any], incarnation: Incarnation, fd: Any, command: int, /, *arguments: Any) -> Any:
    """Treat ``F_FULLFSYNC``, which programs on macOS use in place of ``os.fsync``, as a sync."""
    if command != getattr(fcntl, "F_FULLFSYNC", None):
        return real(fd, command, *arguments)
    _fsync(lambda descriptor: real(descriptor, command), incarnation, fd)
    return 0
