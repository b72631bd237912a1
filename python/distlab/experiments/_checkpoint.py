"""The checkpoint file of a sweep: rows are appended as they complete, and read back when the sweep resumes."""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import IO, Any, Self

from .. import units
from .._core import __version__
from .._saved import write_whole, written
from .._usercode.digests import bytecode_identity, identity_of, name_of, text_of
from ..errors import ParameterError, SaveFileError
from ._pool import Row

FORMAT = "distlab sweep 1"

_BEGINNING = f'{{"format": "{FORMAT}"'
"""The first characters of every file."""

_BEFORE: dict[str, str] = {}
"""Maps an experiment's identity after a sweep to the one before, since runs may change it (with a counter, say)."""


class Checkpoint:
    """The completed runs of a sweep, as a file of JSON lines: a header that identifies the experiment, then the runs.

    A run is identified by its parameters and its seed, so the grid can be extended. A failed run is repeated, since the
    cause may have been temporary, such as a full disk. So is a run whose line was truncated, as by a power failure.
    """

    def __init__(
        self, path: str | os.PathLike[str] | None, experiment: Callable[..., Any], points: Sequence[Mapping[str, Any]]
    ) -> None:
        self.results: dict[tuple[int, int], Any] = {}
        self._path = None if path is None else Path(path)
        self._keys = [] if path is None else [_key(point) for point in points]
        self._file: IO[str] | None = None
        self._experiment = experiment
        identity = "" if path is None else identity_of(experiment)
        self._head = {
            "format": FORMAT,
            "distlab": __version__,
            "experiment": name_of(experiment),
            "identity": _BEFORE.get(identity, identity),
        }
        if self._path is not None and self._path.exists() and self._path.stat().st_size:
            self._read(self._path)

    def _read(self, path: Path) -> None:
        text = path.read_text(encoding="utf-8", errors="replace")
        *whole, cut_short = text.split("\n")  # the text after the last newline is incomplete
        if not whole and _BEGINNING.startswith(cut_short[: len(_BEGINNING)]):
            write_whole(path, b"")  # even the first line was cut short: start again
            return
        if difference := self._difference(_header(whole, path)):
            raise ParameterError("keep", str(path), f"a new file, or a file of the same experiment: {difference}")
        indices = {key: index for index, key in enumerate(self._keys)}
        try:
            for line in whole[1:]:
                row = json.loads(line)
                index = indices.get(_key(row["at"]))
                if index is not None and not row.get("error"):
                    self.results[index, int(row["seed"])] = row.get("result")
        except (KeyError, TypeError, ValueError, RecursionError) as error:
            raise SaveFileError(f"{path}: damaged: {error}") from error
        if cut_short:
            written("".join(f"{line}\n" for line in whole), path)

    def _difference(self, head: Mapping[str, Any]) -> str:
        """Describe how the experiment in a file's header differs from this one; empty if they are the same."""
        for name in ("distlab", "experiment"):
            if head.get(name) != self._head[name]:
                return f"its {name} is {head.get(name)!r}, but this sweep has {self._head[name]!r}"
        if "identity" not in head:
            return "" if head.get("code") == text_of(self._experiment) else "its code has changed"
        is_same = head["identity"] in (self._head["identity"], bytecode_identity(self._experiment))
        return "" if is_same else "its code or a captured value has changed"

    def __enter__(self) -> Self:
        if self._path is not None:
            if not self._path.exists() or not self._path.stat().st_size:
                written(_line(self._head), self._path)
            # Rows are appended in place: that cannot damage earlier ones, and a partial line is dropped when read.
            self._file = self._path.open("a", encoding="utf-8", errors="backslashreplace")
        return self

    def __exit__(self, *_: object) -> None:
        if self._file is not None:
            _BEFORE[identity_of(self._experiment)] = self._head["identity"]
            self._file.close()

    def write(self, row: Row) -> None:
        """Append the row of a run to the file."""
        if self._file is not None:
            at = json.loads(self._keys[row.point])
            self._put({"at": at, "seed": row.seed} | ({"error": row.error} if row.error else {"result": row.result}))

    def _put(self, value: Any) -> None:
        assert self._file is not None
        self._file.write(_line(value))
        self._file.flush()


def _line(value: Any) -> str:
    return json.dumps(units.json_like(value), ensure_ascii=False) + "\n"


def _key(point: Mapping[str, Any]) -> str:
    return json.dumps(units.json_like(point), sort_keys=True)


def _header(lines: Sequence[str], path: Path) -> dict[str, Any]:
    """Parse the header line, which identifies the experiment."""
    try:
        head = json.loads(lines[0]) if lines else None
    except (ValueError, RecursionError) as error:
        raise SaveFileError(f"{path}: damaged: {error}") from error
    if not isinstance(head, dict) or head.get("format") != FORMAT:
        raise SaveFileError(f"{path}: not the rows of a sweep")
    return head
