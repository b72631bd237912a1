"""The rows of a sweep on disk: written one by one, read when it goes on."""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import IO, Any, Self

from .. import units
from .._core import __version__
from .._saved import write_whole, written
from .._usercode.digests import identity_of, name_of, text_of
from ..errors import ParameterError, SaveFileError
from ._pool import Row

FORMAT = "distlab sweep 1"

_BEGINNING = f'{{"format": "{FORMAT}"'
"""The first characters of every file."""

_BEFORE: dict[str, str] = {}
"""The identities of experiments that their own runs have changed, such as by counting them, and what they were."""


class Done:
    """What is done of a sweep, in a file of JSON lines: first which experiment it is, then a run a line.

    A run is known by its parameters and its seed, so that a grid may grow. A run that failed is made again, since the
    disk may have been full, and so is one whose line was cut short, as when the power fails.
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
        *whole, cut_short = text.split("\n")  # what stands behind the last end of a line
        if not whole and _BEGINNING.startswith(cut_short[: len(_BEGINNING)]):
            write_whole(path, b"")  # even the first line was cut short: start again
            return
        if difference := self._difference(_first(whole, path)):
            raise ParameterError("keep", str(path), f"a new file, or that of the same experiment: {difference}")
        places = {key: place for place, key in enumerate(self._keys)}
        try:
            for line in whole[1:]:
                row = json.loads(line)
                place = places.get(_key(row["at"]))
                if place is not None and not row.get("error"):
                    self.results[place, int(row["seed"])] = row.get("result")
        except (KeyError, TypeError, ValueError, RecursionError) as error:
            raise SaveFileError(f"{path}: damaged: {error}") from error
        if cut_short:
            written("".join(f"{line}\n" for line in whole), path)

    def _difference(self, head: Mapping[str, Any]) -> str:
        """What tells the experiment of a file from this one; empty if they are the same."""
        for name in ("distlab", "experiment"):
            if head.get(name) != self._head[name]:
                return f"its {name} is {head.get(name)!r}, and now {self._head[name]!r}"
        if "identity" not in head:
            return "" if head.get("code") == text_of(self._experiment) else "its code has changed"
        return "" if head["identity"] == self._head["identity"] else "its code has changed, or a value that it holds"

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
        """Keeps a run."""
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


def _first(lines: Sequence[str], path: Path) -> dict[str, Any]:
    """What the first line says of the experiment."""
    try:
        head = json.loads(lines[0]) if lines else None
    except (ValueError, RecursionError) as error:
        raise SaveFileError(f"{path}: damaged: {error}") from error
    if not isinstance(head, dict) or head.get("format") != FORMAT:
        raise SaveFileError(f"{path}: not the rows of a sweep")
    return head
