"""The name of a test, the seeds that are derived from it, and the command that runs it with one of them."""

from __future__ import annotations

import hashlib
import itertools
import os
from collections.abc import Iterator, Sequence
from numbers import Integral
from pathlib import Path

import pytest

from ..._support._printable import shell_command

PROJECT_FILES = (
    "pytest.toml",
    ".pytest.toml",
    "pytest.ini",
    ".pytest.ini",
    "pyproject.toml",
    "tox.ini",
    "setup.cfg",
    "setup.py",
)
"""Files that mark the top folder of a project."""


def is_seeded(item: pytest.Item) -> bool:
    """Return whether a test has the marker ``distlab`` or depends on the fixture ``dl_seed``."""
    return "dl_seed" in getattr(item, "fixturenames", ()) or item.get_closest_marker("distlab") is not None


def marker_error(item: pytest.Item) -> str | None:
    """Return the message for a test whose marker ``distlab`` is invalid, and None for any other test."""
    if (marker := item.get_closest_marker("distlab")) is None:
        return None
    if unknown := [*map(repr, marker.args), *(f"{k}={v!r}" for k, v in marker.kwargs.items() if k != "runs")]:
        return f"the marker distlab takes only the keyword runs=, got {', '.join(unknown)}"
    runs = marker.kwargs.get("runs", 1)
    if isinstance(runs, bool) or not isinstance(runs, Integral) or runs < 1:
        return f"the marker distlab has runs={runs!r}, expected an integer of at least 1"
    return None


def run_count(item: pytest.Item) -> int:
    """Return the number of seeds of a test, without the remembered ones."""
    config, marker = item.config, item.get_closest_marker("distlab")
    if _runs_once(config):
        return 1
    return int(config.getoption("dl_runs") or (marker.kwargs.get("runs", 1) if marker else 1))


def _runs_once(config: pytest.Config) -> bool:
    return config.getoption("dl_seed") is not None or bool(config.getoption("setuponly", False))


def seeds(item: pytest.Item, count: int) -> Iterator[int]:
    """Return the first ``count`` seeds of a test, or only the one given with ``--dl-seed``."""
    if (given := item.config.getoption("dl_seed")) is not None:
        return iter([given])
    name, base = _stable_name(item), item.config.getoption("dl_base")
    return (seed_of(name, run, base) for run in range(count))


def seeds_in_order(item: pytest.Item, remembered: Sequence[int]) -> Iterator[int]:
    """Yield each seed of a test once: the remembered ones, unless an option asks for one run, and then the others."""
    seen: set[int] = set()
    for seed in itertools.chain(() if _runs_once(item.config) else remembered, seeds(item, run_count(item))):
        if seed not in seen:
            seen.add(seed)
            yield seed


def seed_of(name: str, run: int, base: int = 0) -> int:
    """Return the seed of one run of a test: 32 bits, short enough to type."""
    digest = hashlib.sha256(f"{name}\n{run}\n{base}".encode(errors="backslashreplace")).digest()
    return int.from_bytes(digest[:4], "big")


def name_from(folder: Path, item: pytest.Item) -> str:
    """Return the argument that selects a test when pytest is started in ``folder``.

    A node id will not do: it is relative to the rootdir, and pytest-xdist may append the name of a group to it.
    """
    chain, file = item.listchain(), item.getparent(pytest.File)  # type: ignore[type-abstract]
    names = [it.name for it in chain[chain.index(file) + 1 :]] if file is not None else [item.name]
    path = os.path.relpath(item.path, folder) if item.path.anchor == folder.anchor else str(item.path)
    return "::".join([path.replace(os.sep, "/"), *names])


def _stable_name(item: pytest.Item) -> str:
    """Return a test's name within its project, which depends neither on the working folder nor on any option."""
    projects = (it for it in item.path.parents if any(os.path.isfile(it / name) for name in PROJECT_FILES))
    return name_from(next(projects, item.path.parent), item)


def command(item: pytest.Item, seed: int) -> str:
    """Return the report line with the command that runs a test with this seed."""
    name = name_from(item.config.invocation_params.dir, item)
    return "reproduce: " + shell_command(["pytest", name, f"--dl-seed={seed:#x}"])
