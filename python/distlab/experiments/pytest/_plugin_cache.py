"""The seeds with which each test has failed, kept in pytest's cache.

Each test has a folder with one empty file per seed, named after the seed. No update reads and rewrites a file, so
workers of pytest-xdist and concurrent sessions need no lock. I/O errors are ignored: they must not fail a test.
"""

from __future__ import annotations

import hashlib
import re
import warnings
from contextlib import suppress
from functools import cached_property
from pathlib import Path

import pytest

from ._plugin_seeds import name_from

MAX_SEEDS = 10
"""Maximum number of seeds that are remembered for one test. Those that failed least recently are evicted."""

_ENTRY_NAME = re.compile(r"[0-9a-f]{16}")


class FailedSeeds:
    """The failed seeds of all tests. It stays empty if pytest's cache is turned off or cannot be created."""

    def __init__(self, config: pytest.Config) -> None:
        self._config = config

    def load(self, item: pytest.Item) -> list[int]:
        """Return the remembered seeds of a test, starting with the one that failed last."""
        if (folder := self._folder(item)) is None:
            return []
        return [int(entry.name, 16) for entry in _newest_first(folder)[:MAX_SEEDS]]

    def remember(self, item: pytest.Item, seed: int) -> None:
        """Record that a test has failed with a seed, and evict the seeds beyond the limit."""
        if (folder := self._folder(item)) is None:
            return
        with suppress(OSError):
            folder.mkdir(parents=True, exist_ok=True)
            added = _entry(folder, seed)
            added.touch()
            others = [entry for entry in _newest_first(folder) if entry != added]  # modification times can be equal
            for entry in others[MAX_SEEDS - 1 :]:
                entry.unlink(missing_ok=True)

    def forget(self, item: pytest.Item, seed: int) -> None:
        """Remove a seed of a test. The folder stays, because another process may be about to add a seed to it."""
        if (folder := self._folder(item)) is not None:
            with suppress(OSError):
                _entry(folder, seed).unlink()

    def _folder(self, item: pytest.Item) -> Path | None:
        if self._root is None:
            return None
        name = name_from(self._config.rootpath, item)
        return self._root / hashlib.sha256(name.encode(errors="backslashreplace")).hexdigest()[:32]

    @cached_property
    def _root(self) -> Path | None:
        cache: pytest.Cache | None = getattr(self._config, "cache", None)
        if cache is None:
            return None
        with suppress(OSError), warnings.catch_warnings(action="ignore"):
            # In old versions of pytest, a cache that is created by mkdir instead of set never gets its .gitignore.
            cache.set("distlab/created", True)
            return cache.mkdir("distlab-seeds")
        return None


def _entry(folder: Path, seed: int) -> Path:
    return folder / f"{seed:016x}"


def _newest_first(folder: Path) -> list[Path]:
    """Return the valid entries in a test's folder, sorted by descending modification time."""
    modified_ns: dict[Path, int] = {}
    with suppress(OSError):
        for entry in folder.iterdir():
            with suppress(OSError):  # another process may have removed it
                if _ENTRY_NAME.fullmatch(entry.name) and entry.is_file():
                    modified_ns[entry] = entry.stat().st_mtime_ns
    return sorted(modified_ns, key=lambda entry: (modified_ns[entry], entry.name), reverse=True)
