"""The checkpoint file of a sweep: rows are appended as they complete, and read back when the sweep resumes."""

from __future__ import annotations

import codecs
import json
import math
import os
import re
import stat
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO, Any, Self

from ... import units
from ..._compat.migrations import upgrade
from ..._core import __version__
from ..._support._platform import HAS_FILE_LOCKS, sync_file
from ..._usercode.digests import identity_of, name_of
from ...errors import ParameterError, SaveFileError, warn
from ...measure.caveats import Caveat
from ._keys import keys_of
from ._rows import Row

if sys.platform == "win32":
    import msvcrt
else:
    import fcntl

FORMAT = "distlab sweep 1"

_BEGINNING = f'{{"format": "{FORMAT}"'.encode()
"""The first bytes of every checkpoint file."""

_ALLOWED = "a new file, or a file of the same experiment"

_BEFORE: dict[str, str] = {}
"""Maps an experiment's identity after a sweep to the one before, since runs may change it (with a counter, say)."""


class Checkpoint:
    """The completed runs of a sweep, as a file of JSON lines: a header that identifies the experiment, then the runs.

    A run is identified by its seed and by ``key``, a digest of its parameters, so the grid can be extended. A failed
    run is repeated, since the cause may have been temporary, such as a full disk. So is a run whose line was truncated,
    as by a power failure. JSON has no NaN or infinity: such a result is null, and is listed in ``nonfinite`` with its
    path. Complete lines are never rewritten, and several processes may append to one file.

    An edited experiment adopts the file by appending a line with its own header, which an interruption cannot damage
    more than a row. The rows then belong to both experiments.
    """

    def __init__(
        self,
        path: str | os.PathLike[str] | None,
        experiment: Callable[..., Any],
        points: Sequence[Mapping[str, Any]],
        *,
        adopt: bool = False,
    ) -> None:
        self._may_adopt = adopt
        self.rows: dict[tuple[int, int], Row] = {}
        self._path = None if path is None else Path(path)
        self._points = [] if path is None else points
        self._keys = keys_of(self._points)
        self._labels = [_finite(units.json_like(point), [], []) for point in self._points]
        self._file: IO[bytes] | None = None
        self._is_regular = False  # a pipe or a device is only written
        self._experiment = experiment
        self._identity = "" if path is None else identity_of(experiment)
        self._head = {
            "format": FORMAT,
            "distlab": __version__,
            "experiment": name_of(experiment),
            "identity": _BEFORE.get(self._identity, self._identity),
        }

    def __enter__(self) -> Self:
        if self._path is None:
            return self
        # In this order, the result is right even if another sweep creates the file between the two tests.
        self._is_regular = not self._path.exists() or self._path.is_file()
        self._file = self._path.open("a+b", 0) if self._is_regular else self._path.open("ab", 0)
        try:
            with _locked(self._file):
                if not self._is_regular or not self._read(self._path):
                    self._append(_line(self._head))
                    _sync_folder(self._path)
        except BaseException:
            self._file.close()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        if self._file is not None:
            _BEFORE[identity_of(self._experiment)] = self._head["identity"]
            self._file.close()

    def write(self, rows: Iterable[Row]) -> None:
        """Append rows to the file, and return when they are on disk."""
        if self._file is not None and (lines := b"".join(map(self._line_of, rows))):
            with _locked(self._file):
                self._append(lines)

    def _line_of(self, row: Row) -> bytes:
        line = {"at": self._labels[row.point], "key": self._keys[row.point], "seed": row.seed}
        if row.error:
            return _line(line | {"error": row.error})
        nonfinite: list[Any] = []
        line["result"] = _finite(row.result, ["result"], nonfinite)
        caveats = [{"kind": caveat.kind, "results": caveat.figures, "text": caveat.text} for caveat in row.caveats]
        optional = {"caveat": row.remark, "caveats": caveats, "units": row.units, "nonfinite": nonfinite}
        if row.deadlines:
            line["deadlines"] = [min(seconds, sys.float_info.max) for seconds in row.deadlines]
        return _line(line | {name: value for name, value in optional.items() if value})

    def _append(self, lines: bytes) -> None:
        assert self._file is not None
        try:
            rest = memoryview((_end_last_line(self._file) if self._is_regular else b"") + lines)
            while rest:
                rest = rest[self._file.write(rest) :]
            if self._is_regular:
                sync_file(self._file.fileno())
        except OSError as error:
            raise OSError(error.errno, error.strerror, str(self._path)) from error

    def _read(self, path: Path) -> bool:
        """Read the results of this grid. Return False if the file has no complete header yet."""
        by_key: dict[str | None, list[int]] = {}
        for index, key in enumerate(self._keys):
            by_key.setdefault(key, []).append(index)
        by_key.pop(None, None)
        with path.open("rb") as file:
            lines = (line for some in file for line in some.splitlines(keepends=True))  # a line may end with CR
            first = next(lines, b"").removeprefix(codecs.BOM_UTF8)
            if _is_cut_short(first) and _BEGINNING.startswith(first.rstrip(b"\0")[: len(_BEGINNING)]):
                return False
            heads = [head := self._upgraded(_header(first, path))]
            for number, line in enumerate(lines, 2):
                # After a power failure, a block that was not written reads as zeros.
                if line.isspace() or b"\0" in line or _is_cut_short(line):
                    continue
                try:
                    row = json.loads(line.decode())
                    if "adopted_by" in row:
                        heads.append(self._upgraded(dict(row["adopted_by"])))
                        continue
                    row = upgrade("sweep row", head["distlab"], {**row, "head": head})
                    for index in () if row.get("error") else by_key.get(row["key"], ()):
                        self.rows[index, _seed(row)] = _row(index, row)
                except (LookupError, TypeError, ValueError, RecursionError) as error:
                    problem = f"{type(error).__name__}: {error}"
                    raise SaveFileError(f"{path}: damaged in line {number} ({problem}): delete that line") from error
        if all(map(self._difference, heads)):
            self._adopt(self._difference(heads[-1]))
        if self.rows and head["distlab"] != __version__:
            warn(
                RuntimeWarning,
                "other version",
                f"{path} was started by distlab {head['distlab']}, and this is {__version__}. Its rows are used, "
                "but the same seed may give another run now. Use a new file to repeat all runs",
            )
        return True

    def _adopt(self, difference: str) -> None:
        """Record that the rows of another experiment are those of this one, or refuse the file."""
        if not self._may_adopt:
            advice = "Use a new file or, if the edit changes no result, pass adopt=True once to keep the rows"
            problem = f"{self._path} is not the file of the same experiment: {difference}. {advice}"
            raise ParameterError("keep", str(self._path), _ALLOWED, problem)
        self._append(_line({"adopted_by": self._head}))

    def _upgraded(self, head: dict[str, Any]) -> dict[str, Any]:
        """Return a header of the file as this version would write it."""
        if not isinstance(version := head.get("distlab"), str) or not re.fullmatch(r"\d+\.\d+\.\d+\S*", version):
            raise ParameterError("keep", str(self._path), f"{_ALLOWED}: it names {version!r} as its version of distlab")
        sweep = {"function": self._experiment, "points": self._points, "keys": self._keys}
        return upgrade("sweep header", version, head | sweep)

    def _difference(self, head: Mapping[str, Any]) -> str:
        """Describe how the experiment in a header differs from this one; empty if they are the same."""
        if head.get("experiment") != self._head["experiment"]:
            return f"its experiment is {head.get('experiment')!r}, but this sweep has {self._head['experiment']!r}"
        is_same = head.get("identity") in (self._head["identity"], self._identity)
        return "" if is_same else "its code or a captured value has changed"


def _line(value: Any) -> bytes:
    return json.dumps(value, ensure_ascii=False, allow_nan=False).encode("utf-8", "backslashreplace") + b"\n"


def _finite(value: Any, path: list[str | int], nonfinite: list[Any]) -> Any:
    """Replace NaN and infinities by None, and add the path and the text of each to ``nonfinite``."""
    if isinstance(value, float) and not math.isfinite(value):
        nonfinite.append([path, str(value)])
        return None
    if isinstance(value, dict):
        return {name: _finite(it, [*path, name], nonfinite) for name, it in value.items()}
    if isinstance(value, list):
        return [_finite(it, [*path, index], nonfinite) for index, it in enumerate(value)]
    return value


def _row(point: int, line: dict[str, Any]) -> Row:
    caveats = tuple(
        Caveat(str(caveat["kind"]), tuple(map(str, caveat["results"])), str(caveat["text"]))
        for caveat in line.get("caveats", ())
    )
    known = {name: str(unit) for name, unit in dict(line.get("units", {})).items()}
    deadlines = (float(pair[0]), float(pair[1])) if (pair := line.get("deadlines")) else None
    return Row(point, _seed(line), _result(line), "", str(line.get("caveat", "")), caveats, known, deadlines)


def _result(row: dict[str, Any]) -> Any:
    """Return the result of a row, with its NaN and infinities put back."""
    for (*outer, last), text in row.get("nonfinite", ()):
        place = row
        for step in outer:
            place = place[step]
        place[last] = float(str(text))
    return row["result"]


def _seed(row: Mapping[str, Any]) -> int:
    if isinstance(seed := row["seed"], float) and not seed.is_integer():
        raise TypeError(f"the seed {seed!r} is not an integer")
    return int(seed)


def _header(line: bytes, path: Path) -> dict[str, Any]:
    """Parse the header line, which identifies the experiment."""
    try:
        head = json.loads(line.decode())
    except (ValueError, RecursionError) as error:
        problem = "damaged in line 1" if line.startswith(_BEGINNING) else "not the rows of a sweep, in UTF-8"
        raise SaveFileError(f"{path}: {problem}: {error}") from error
    if not isinstance(head, dict) or head.get("format") != FORMAT:
        raise SaveFileError(f"{path}: not the rows of a sweep")
    return head


def _is_cut_short(line: bytes) -> bool:
    """Return whether a line is a truncated last line. A line that lacks only its newline counts as complete."""
    if line.endswith((b"\n", b"\r")):
        return False
    try:
        json.loads(line.decode("utf-8-sig"))
    except (ValueError, RecursionError):
        return True
    return False


def _end_last_line(file: IO[bytes]) -> bytes:
    """Remove a truncated last line, even on a full disk. Return a newline if a complete last line lacks one."""
    end, size, tail = file.seek(0, os.SEEK_END), 1, b""
    while b"\n" not in tail and len(tail) < end:
        file.seek(max(0, end - size))
        tail, size = file.read(), 64 * size
    last = tail.replace(b"\r", b"\n").rpartition(b"\n")[2]
    if last and _is_cut_short(last):
        file.truncate(end - len(last))
        if file.seek(0, os.SEEK_END) == end:  # as in JupyterLite's folders
            raise SaveFileError(f"{file.name}: its last line is incomplete, and cannot be cut off here; delete it")
        return b""
    return b"\n" if last else b""


@contextmanager
def _locked(file: IO[bytes]) -> Iterator[None]:
    """Keep other sweeps from changing the file, where the file system has locks."""
    with suppress(OSError):
        _set_lock(file, held=True)
    try:
        yield
    finally:
        with suppress(OSError):
            _set_lock(file, held=False)


def _set_lock(file: IO[bytes], *, held: bool) -> None:
    """Wait for the exclusive lock of a file that is open for appending, or release it."""
    if not HAS_FILE_LOCKS:
        return
    if sys.platform != "win32":
        fcntl.flock(file, fcntl.LOCK_EX if held else fcntl.LOCK_UN)
    elif stat.S_ISREG(os.fstat(file.fileno()).st_mode):
        file.seek(1 << 40)  # a lock also blocks readers there, so it covers a byte far beyond the rows
        while True:
            try:
                msvcrt.locking(file.fileno(), msvcrt.LK_NBLCK if held else msvcrt.LK_UNLCK, 1)
                return
            except PermissionError:
                if not held:
                    raise
                time.sleep(0.01)  # the blocking mode gives up after ten seconds


def _sync_folder(path: Path) -> None:
    """Sync the folder of ``path``, so that a new file survives a crash, on systems that can open a folder."""
    with suppress(OSError):
        folder = os.open(path.resolve().parent, os.O_RDONLY)
        try:
            os.fsync(folder)
        finally:
            os.close(folder)
