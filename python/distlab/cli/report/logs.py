"""Shows the beginning and the end of log files."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping
from pathlib import Path
from urllib.parse import quote

from .page import Html, folded, join, note, tag

MAX_BYTES_EACH, MAX_BYTES = 40_000, 300_000
"""The maximum numbers of bytes that are shown of one log, and of all logs together."""

_COLOURS = re.compile(r"\x1b\[[0-9;]*m")


def log_excerpts(logs: Mapping[str, Path], folder: Path) -> Html:
    """Return a folded excerpt of each log by its name, with a link to the file that is relative to ``folder``."""
    limit = min(MAX_BYTES_EACH, MAX_BYTES // max(len(logs), 1))
    return join(*(_excerpt(name, Path(path), folder, limit) for name, path in logs.items()))


def _excerpt(name: str, path: Path, folder: Path, limit: int) -> Html:
    try:
        size = path.stat().st_size
        if not size:
            return tag("div", f"{name}: empty", class_="note")
        with path.open("rb") as file:
            parts = [_text(file.read(limit if size <= limit else limit // 4))]
            if size > limit:
                file.seek(size - limit, os.SEEK_CUR)
                parts += [note(f"{size - limit:,} bytes are left out."), _text(file.read(limit - limit // 4))]
    except OSError as error:
        return tag("div", f"{name}: cannot read {path.name}: {error.strerror}", class_="note")
    relative = Path(os.path.relpath(path.resolve(), folder.resolve())).as_posix()
    return folded(f"{name}: {size:,} bytes", tag("a", relative, href=quote(os.fsencode(relative))), *parts)


def _text(raw: bytes) -> Html:
    return tag("pre", _COLOURS.sub("", raw.decode("utf-8", "backslashreplace").replace("\r\n", "\n")))
