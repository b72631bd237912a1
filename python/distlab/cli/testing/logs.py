"""Prints log files while a test writes them."""

from __future__ import annotations

import threading
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

from ..terminal import show

_POLL_SECONDS = 0.05
_CHUNK_BYTES = 1 << 20
"""The number of bytes that are read at a time. A longer line is printed in pieces."""


class _Tail:
    """A position in a growing file, which may not exist yet."""

    def __init__(self, path: Path, label: str) -> None:
        self._path, self._label, self._offset = path, label, 0

    def show_more(self, *, is_complete: bool) -> bool:
        """Print the next lines, and return True if there were any. A partial line waits until the file is complete."""
        try:
            with self._path.open("rb") as file:
                file.seek(self._offset)
                chunk = file.read(_CHUNK_BYTES)
        except FileNotFoundError:
            return False
        end = chunk.rfind(b"\n") + 1 or (len(chunk) if is_complete or len(chunk) == _CHUNK_BYTES else 0)
        if end:
            self._offset += end
            lines = chunk[:end].decode(errors="backslashreplace").removesuffix("\n").split("\n")
            show("\n".join(f"{self._label} | {line}" for line in lines))
        return end > 0


@contextmanager
def following(labels: Mapping[Path, str]) -> Iterator[None]:
    """Print each new line of the files during the block, after the file's label."""
    tails = [_Tail(path, label) for path, label in labels.items()]
    done = threading.Event()

    def follow() -> None:
        while tails and not done.wait(_POLL_SECONDS):
            for tail in tails:
                tail.show_more(is_complete=False)

    thread = threading.Thread(target=follow, daemon=True)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()
    for tail in tails:
        while tail.show_more(is_complete=True):
            pass
