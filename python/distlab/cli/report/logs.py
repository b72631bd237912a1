"""Shows the beginning and the end of log files."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping
from pathlib import Path
from urllib.parse import quote

from ...widgets._pages.page import Html, folded, join, note, tag

MAX_BYTES_EACH, MAX_BYTES = 40_000, 300_000
"""The maximum numbers of bytes that are shown of one log, and of all logs together."""

_COLOURS = re.compile(r"\x1b\[[0-9;]*m")


def log_excerpts(logs: Mapping[str, Path], folder: Path) -> Html:
    """Return a folded excerpt of each log by its name, with a link to the file that is relative to ``folder``."""
    limit = min(MAX_BYTES_EACH, MAX_BYTES // max(len(logs), 1))
    return join(*(_excerpt(name, Path(path), folder, limit) for name, path in logs.items()))


def log_part(path: Path, offsets: range, limit: int) -> Html:
    """Return the bytes of a log at some offsets. Of more than ``limit`` bytes, the middle is left out."""
    size = len(offsets)
    try:
        with path.open("rb") as file:
            file.seek(offsets.start)
            if size <= limit:
                return _text(file.read(size))
            first = _text(file.read(limit // 4))
            file.seek(size - limit, os.SEEK_CUR)
            return join(first, note(f"{size - limit:,} bytes are left out."), _text(file.read(limit - limit // 4)))
    except OSError as error:
        return note(f"cannot read {path.name}: {error.strerror}")


def _excerpt(name: str, path: Path, folder: Path, limit: int) -> Html:
    try:
        size = path.stat().st_size
    except OSError as error:
        return tag("div", f"{name}: cannot read {path.name}: {error.strerror}", class_="note")
    if not size:
        return tag("div", f"{name}: empty", class_="note")
    relative = Path(os.path.relpath(path.resolve(), folder.resolve())).as_posix()
    link = tag("a", relative, href=quote(os.fsencode(relative)))
    return folded(f"{name}: {size:,} bytes", link, log_part(path, range(size), limit))


def _text(raw: bytes) -> Html:
    return tag("pre", _COLOURS.sub("", raw.decode("utf-8", "backslashreplace").replace("\r\n", "\n")))
