"""Clients of the Google File System, and their operations."""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache
from typing import TYPE_CHECKING, Any

from ... import units
from ..._core import Content
from ...cluster import Op
from ...errors import ParameterError, ParameterTypeError
from ...units import Size
from .._clients import NodeHandle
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
        ``"pending"``, ``"ok"``, ``"fail"`` (it had no effect) or ``"info"`` (it may have taken effect in part).
    result : object
        The bytes for ``read``, the chosen offset for ``append``, the number of bytes for ``write``, the names for
        ``list``, and a dict for ``stat``. None for other operations, and while pending.
    reason : str or None
        The cause of a failure: ``"exists"``, ``"missing"``, ``"no-parent"``, ``"not-empty"``, ``"too-large"`` (a record
        above the limit), ``"gap"`` (a write would skip a whole chunk) or ``"unavailable"``.
    """

    _cluster: Gfs

    def _ended(self) -> tuple[str, Any]:
        """Return the kind of the reply and its payload."""
        reply = self.reply
        if reply is None:
            return "", None
        ended = self._cluster._unwrapped(reply)
        return (ended, None) if isinstance(ended, str) else next(iter(ended.items()))

    @property
    def result(self) -> Any:
        kind, payload = self._ended()
        if kind == "bytes":
            return bytes(payload["content"])
        if kind == "file":
            return dict(payload)
        if kind == "folder":
            return {"names": payload}
        return payload if kind in ("names", "written", "offset") else None

    @property
    def content(self) -> Content | None:
        """The result of a read as a :class:`distlab.Content`, which avoids copying large data."""
        kind, payload = self._ended()
        return payload["content"] if kind == "bytes" else None

    @property
    def reason(self) -> str | None:
        kind, payload = self._ended()
        return payload["reason"] if kind in ("refused", "unsure") else None

    @property
    def sources(self) -> list[tuple[int, int, str]]:
        """The replicas that served a read: the handle, version and chunkserver of each chunk."""
        kind, payload = self._ended()
        return [tuple(it) for it in payload["from"]] if kind == "bytes" else []


class GfsRecords(GfsOp):
    """A read of all records in a file. Its result is the list of records."""

    @property
    def result(self) -> Any:
        found = super().result
        return None if found is None else unframed(found)


class GfsClient(NodeHandle["Gfs"]):
    """A client of the Google File System. Each client is a separate node.

    Every method returns an operation, which is pending until the cluster has run for long enough.

    Examples
    --------
    >>> import distlab as dl
    >>> gfs = dl.Gfs(seed=1)
    >>> web = gfs.client("web")
    >>> gfs.run_until(web.create("/log"))
    >>> gfs.run_until(web.append("/log", b"GET /"))
    >>> op = web.read("/log", 0, 100)
    >>> gfs.run_until(op), op.result
    (True, b'GET /')
    """

    def _request(self, call: Any) -> GfsOp:
        with units.called("", ".".join(("call", *self._cluster._within))):
            return GfsOp(self._cluster, self._cluster.call(self.name, self._cluster._wrapped(call)).number)

    def _names(self, verb: str, **paths: str) -> GfsOp:
        return self._request({"names": {verb: {name: checked_path(it, name) for name, it in paths.items()}}})

    def create(self, path: str) -> GfsOp:
        """Create an empty file."""
        return self._names("create", path=path)

    def mkdir(self, path: str) -> GfsOp:
        """Create an empty directory."""
        return self._names("mkdir", path=path)

    def delete(self, path: str) -> GfsOp:
        """Delete a file or an empty directory. Until the trash is purged, :meth:`undelete` can restore a file."""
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
        """Take a copy-on-write snapshot of a file or a directory tree. Chunks are shared until they are written.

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
        """Return the ``size`` in bytes and number of ``chunks`` of a file, or the count of a directory's ``names``."""
        return self._request({"stat": {"path": checked_path(path)}})

    def read(self, path: str, offset: Size, length: Size, *, replica: str | None = None) -> GfsOp:
        """Read a byte range of a file. The result is shorter, or empty, if the range extends past the end.

        Parameters
        ----------
        path : str
            The file.
        offset, length : int or str
            The offset of the first byte, and the number of bytes.
        replica : str, optional
            The chunkserver to read from; by default the closest. Its replica may be stale.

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
        return self._request({"read": call})

    def write(self, path: str, offset: Size, data: Any) -> GfsOp:
        """Write bytes at an offset. A gap before them is filled with zeros, but must not include a whole chunk.

        Concurrent writes are serialized within each chunk. Writes that span several chunks may be interleaved.

        Examples
        --------
        >>> import distlab as dl
        >>> gfs = dl.Gfs(seed=1).install({"/log": b"text"})
        >>> op = gfs.client("ann").write("/log", 0, b"T")
        >>> gfs.run_until(op), op.result
        (True, 1)
        """
        content = as_content(data)
        offset = units.size(offset, "offset", least=0, most=2**62 - content.size)
        self._cluster._check_size(content.size, content.size // self._cluster._config["chunk_size"], "data")
        return self._request({"write": {"path": checked_path(path), "offset": offset, "data": content}})

    def append(self, path: str, data: Any, *, tries: int | None = None) -> GfsOp:
        """Append a record atomically, at an offset that the file system chooses. The result is that offset.

        Parameters
        ----------
        path : str
            The file.
        data : bytes
            The record, which must not be empty. It never spans two chunks.
        tries : int, optional
            The maximum number of attempts; unlimited by default. After a retry, the record may be in the file more than
            once.

        Examples
        --------
        >>> import distlab as dl
        >>> gfs = dl.Gfs(seed=1).install({"/log": b"text"})
        >>> op = gfs.client("ann").append("/log", b"more")
        >>> gfs.run_until(op), op.result
        (True, 4)
        """
        content = as_content(data)
        if not content:
            raise ParameterError("data", data, "a record of at least one byte")
        attempts = None if tries is None else units.count(tries, "tries", most=2**31)
        return self._request({"append": {"path": checked_path(path), "data": content, "attempts": attempts}})

    def record(self, path: str, data: Any) -> GfsOp:
        """Append a record with a 24-byte header, whose ID and checksum let :meth:`records` deduplicate it."""
        path, content = checked_path(path), as_content(data)
        return self.append(path, framed(self._cluster._next_record(), bytes(content)))

    def records(self, path: str) -> GfsRecords:
        """Read all records that were appended with :meth:`record`, each exactly once.

        A failed append is retried at a later offset, so the file may contain duplicates and fragments of a record.
        These are filtered out.

        Examples
        --------
        >>> import distlab as dl
        >>> gfs = dl.Gfs(seed=1)
        >>> ann = gfs.client("ann")
        >>> for call in (ann.create, lambda path: ann.record(path, b"one"), lambda path: ann.record(path, b"two")):
        ...     gfs.run_until(call("/log"))
        >>> op = ann.records("/log")
        >>> gfs.run_until(op), op.result
        (True, [b'one', b'two'])
        """
        return GfsRecords(self._cluster, self.read(path, 0, 2**62).number)

    # Defined last, because it shadows the built-in type in annotations.
    def list(self, path: str) -> GfsOp:
        """List the names in a directory, in alphabetical order."""
        return self._names("list", path=path)

    def __repr__(self) -> str:
        return f"<GfsClient {self.name}>"


def checked_path(path: Any, parameter: str = "path") -> str:
    """Return ``path`` after checking that it is a valid absolute path."""
    found = units.text(path, parameter, ALLOWED)
    if not _is_absolute(found):
        raise ParameterError(parameter, path, ALLOWED)
    return found


@lru_cache(maxsize=4_096)
def _is_absolute(path: str) -> bool:
    first, *parts = path.split("/")
    return path == "/" or not (first or not parts or {"", ".", ".."} & set(parts))


def as_content(data: Any, parameter: str = "data") -> Content:
    """Return bytes as a ``Content``, without copying them."""
    if isinstance(data, Content):
        return data
    if isinstance(data, str | Sequence) and not isinstance(data, bytes | bytearray | memoryview):
        raise ParameterTypeError(parameter, data, "bytes, a bytes-like object, or a distlab.Content")
    with units.called(parameter, "source"):
        return Content(data)
