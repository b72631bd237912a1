"""Clients of the Google File System, and their operations."""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache
from typing import TYPE_CHECKING, Any

from ... import units
from ..._aliases import aliases
from ..._core import Content
from ...cluster import Op
from ...errors import ParameterError, ParameterTypeError
from ...units import Size
from .records import framed, unframed

if TYPE_CHECKING:
    from .cluster import Gfs

__all__ = ["GfsClient", "GfsOp"]

ALLOWED = "an absolute path such as '/logs/web', without '.', '..' or empty parts"


class GfsOp(Op):
    """An operation on files. It may still be pending.

    Attributes
    ----------
    status : str
        ``"pending"``; ``"ok"``; ``"fail"``: it had no effect; ``"info"``: some of it may have happened.
    result : object
        Of ``read`` the bytes, of ``append`` the offset that the file system chose, of ``write`` how many bytes were
        written, of ``list`` the names, of ``stat`` a dict; None for all others, and while there is none.
    reason : str or None
        Why it did not succeed: ``"exists"``, ``"missing"``, ``"no-parent"``, ``"not-empty"``, ``"too-large"`` (a record
        above the limit), ``"gap"`` (a whole chunk would be missing before it) or ``"unavailable"``.
    """

    _cluster: Gfs

    def _ended(self) -> tuple[str, Any]:
        """How it ended, and with what."""
        reply = self.reply
        if reply is None:
            return "", None
        ended = self._cluster._unwrapped(reply)
        return (ended, None) if isinstance(ended, str) else next(iter(ended.items()))

    @property
    def result(self) -> Any:
        how, what = self._ended()
        if how == "bytes":
            return bytes(what["content"])
        if how == "file":
            return dict(what)
        if how == "folder":
            return {"names": what}
        return what if how in ("names", "written", "offset") else None

    @property
    def content(self) -> Content | None:
        """What was read, as a :class:`distlab.Content`: nothing is copied, however much it is."""
        how, what = self._ended()
        return what["content"] if how == "bytes" else None

    @property
    def reason(self) -> str | None:
        how, what = self._ended()
        return what["reason"] if how in ("refused", "unsure") else None

    @property
    def sources(self) -> list[tuple[int, int, str]]:
        """Of a read, where the bytes came from: of each chunk the handle, the version, and the chunkserver."""
        how, what = self._ended()
        return [tuple(it) for it in what["from"]] if how == "bytes" else []


class GfsRecords(GfsOp):
    """A read of all records in a file: the result is a list of them."""

    @property
    def result(self) -> Any:
        found = super().result
        return None if found is None else unframed(found)


class GfsClient:
    """A client of the Google File System: a node of its own.

    Every method returns an operation, which is pending until the cluster has run for long enough.

    Examples
    --------
    >>> import distlab as dl
    >>> gfs = dl.Gfs(seed=1)
    >>> web = gfs.client("web")
    >>> _ = gfs.run_until(web.create("/log")), gfs.run_until(web.append("/log", b"GET /"))
    >>> op = web.read("/log", 0, 100)
    >>> gfs.run_until(op), op.result
    (True, b'GET /')
    """

    def __init__(self, cluster: Gfs, name: str) -> None:
        self._cluster = cluster
        self.name = name

    def _ask(self, call: Any) -> GfsOp:
        with units.called("", ".".join(("call", *self._cluster._within))):
            return GfsOp(self._cluster, self._cluster.call(self.name, self._cluster._wrapped(call)).number)

    def _names(self, verb: str, **paths: str) -> GfsOp:
        return self._ask({"names": {verb: {name: checked_path(it, name) for name, it in paths.items()}}})

    def create(self, path: str) -> GfsOp:
        """Create an empty file."""
        return self._names("create", path=path)

    def mkdir(self, path: str) -> GfsOp:
        """Create an empty directory."""
        return self._names("mkdir", path=path)

    def delete(self, path: str) -> GfsOp:
        """Delete a file or an empty directory. For a while a file can be had back with :meth:`undelete`."""
        return self._names("delete", path=path)

    def undelete(self, path: str) -> GfsOp:
        """Restore a deleted file: the last one that had this path."""
        return self._names("undelete", path=path)

    def rename(self, path: str, to: str) -> GfsOp:
        """Rename a file, or a directory with everything in it.

        Examples
        --------
        >>> import distlab as dl
        >>> gfs = dl.Gfs(seed=1).install({"/log": b"text"})
        >>> op = gfs.client("ann").rename("/log", "/old")
        >>> gfs.run_until(op), gfs.files
        (True, ['/old'])
        """
        return self._names("rename", path=path, to=to)

    def snapshot(self, path: str, to: str) -> GfsOp:
        """Copy a file, or a directory with all that is in it, as it is now. Chunks are shared until they change.

        Examples
        --------
        >>> import distlab as dl
        >>> gfs = dl.Gfs(seed=1).install({"/log": b"text"})
        >>> op = gfs.client("ann").snapshot("/log", "/copy")
        >>> gfs.run_until(op), gfs.files
        (True, ['/copy', '/log'])
        """
        return self._names("snapshot", path=path, to=to)

    def stat(self, path: str) -> GfsOp:
        """Return the ``size`` of a file in bytes and how many ``chunks`` it has; of a directory how many ``names``."""
        return self._ask({"stat": {"path": checked_path(path)}})

    def read(self, path: str, offset: Size, length: Size, *, replica: str | None = None) -> GfsOp:
        """Read bytes of a file; at its end there are fewer, or none.

        Parameters
        ----------
        path : str
            The file.
        offset, length : int or str
            From which byte on, and how many.
        replica : str, optional
            The chunkserver to read from; by default the closest. What it has may be stale.

        Examples
        --------
        >>> import distlab as dl
        >>> gfs = dl.Gfs(seed=1).install({"/log": b"text"})
        >>> op = gfs.client("ann").read("/log", 1, 100)
        >>> gfs.run_until(op), op.result
        (True, b'ext')
        """
        call: dict[str, Any] = {
            "path": checked_path(path),
            "offset": units.size(offset, "offset", least=0),
            "length": units.size(length, "length", least=0),
        }
        if replica is not None:
            call["replica"] = self._cluster._chunkserver(replica, "replica")
        return self._ask({"read": call})

    def write(self, path: str, offset: Size, data: Any) -> GfsOp:
        """Write bytes at an offset. What is missing before them becomes zeros, but a whole chunk may not be missing.

        Writes of several clients at the same place are in one order within a chunk; across chunks, they may mingle.

        Examples
        --------
        >>> import distlab as dl
        >>> gfs = dl.Gfs(seed=1).install({"/log": b"text"})
        >>> op = gfs.client("ann").write("/log", 0, b"T")
        >>> gfs.run_until(op), op.result
        (True, 1)
        """
        content = as_content(data)
        offset = units.size(offset, "offset", least=0, most=2**62 - len(content))
        self._cluster._check_size(len(content), len(content) // self._cluster._config["chunk_size"], "data")
        return self._ask({"write": {"path": checked_path(path), "offset": offset, "data": content}})

    @aliases(attempts="tries")
    def append(self, path: str, data: Any, *, tries: int | None = None) -> GfsOp:
        """Append a record, at an offset that the file system chooses: the result.

        Parameters
        ----------
        path : str
            The file.
        data : bytes
            The record. It must not be empty, and never lies in two chunks.
        tries : int, optional
            How often to try. By default until it succeeds; then the record may be in the file more than once.
        attempts
            The old name of ``tries``.

        Examples
        --------
        >>> import distlab as dl
        >>> gfs = dl.Gfs(seed=1).install({"/log": b"text"})
        >>> op = gfs.client("ann").append("/log", b"more")
        >>> gfs.run_until(op), op.result
        (True, 4)
        """
        content = as_content(data)
        if not len(content):
            raise ParameterError("data", data, "a record of at least one byte")
        most = None if tries is None else units.count(tries, "tries", most=2**31)
        return self._ask({"append": {"path": checked_path(path), "data": content, "attempts": most}})

    def record(self, path: str, data: Any) -> GfsOp:
        """Append a record with a number and a checksum, for :meth:`records`: these take 24 bytes more."""
        path, content = checked_path(path), as_content(data)
        return self.append(path, framed(self._cluster._next_record(), bytes(content)))

    def records(self, path: str) -> GfsRecords:
        """Read all records that were appended with :meth:`record`, each exactly once.

        A record that a replica has missed is appended again, further on, so a file may have it twice, or in part.

        Examples
        --------
        >>> import distlab as dl
        >>> gfs = dl.Gfs(seed=1)
        >>> ann = gfs.client("ann")
        >>> for call in (ann.create, lambda path: ann.record(path, b"one"), lambda path: ann.record(path, b"two")):
        ...     _ = gfs.run_until(call("/log"))
        >>> op = ann.records("/log")
        >>> gfs.run_until(op), op.result
        (True, [b'one', b'two'])
        """
        return GfsRecords(self._cluster, self.read(path, 0, 2**62).number)

    # Last, since it has the name of a type.
    def list(self, path: str) -> GfsOp:
        """List the names in a directory, in alphabetical order."""
        return self._names("list", path=path)

    def __repr__(self) -> str:
        return f"<GfsClient {self.name}>"


def checked_path(path: Any, parameter: str = "path") -> str:
    """Return an absolute path."""
    found = units.text(path, parameter, ALLOWED)
    if not _is_absolute(found):
        raise ParameterError(parameter, path, ALLOWED)
    return found


@lru_cache(maxsize=4_096)
def _is_absolute(path: str) -> bool:
    first, *parts = path.split("/")
    return path == "/" or not (first or not parts or {"", ".", ".."} & set(parts))


def as_content(data: Any, parameter: str = "data") -> Content:
    """Return bytes as a content, without copying them."""
    if isinstance(data, Content):
        return data
    if isinstance(data, str | Sequence) and not isinstance(data, bytes | bytearray | memoryview):
        raise ParameterTypeError(parameter, data, "bytes, a bytes-like object, or a distlab.Content")
    with units.called(parameter, "source"):
        return Content(data)
