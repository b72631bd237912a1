"""The artifacts of a failed test: its fault plan, and each cluster's trace, history, player and replay code."""

from __future__ import annotations

import re
import tempfile
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from .._saved import write_whole
from ..cluster.source import refusal

if TYPE_CHECKING:
    from ..cluster import Cluster
    from ..cluster.watching import Watcher

MAX_EVENTS = 2_500
"""Number of events, counted from the end of the run, that the saved player shows."""


def save_artifacts(config: Any, test: str, watcher: Watcher, lines: list[str]) -> list[str]:
    """Write the artifacts into a folder for this test, and return the report lines that point to them."""
    if not watcher.clusters and not watcher.plans:
        return []
    folder = _folder(config) / re.sub(r"[^\w.-]+", "-", test).strip("-")[-120:]
    folder.mkdir(parents=True, exist_ok=True)
    for old in folder.iterdir():
        if old.is_file():
            old.unlink()
    write_whole(folder / "failure.txt", ("\n".join(lines) + "\n").encode())
    for number, plan in enumerate(watcher.plans):
        plan.save(folder / f"plan{number or ''}.json")
    missing = []
    for number, cluster in enumerate(watcher.clusters):
        name = "" if len(watcher.clusters) == 1 else f"{number}-"
        for file_name, write in (
            ("trace.jsonl", _trace),
            ("history.jsonl", _history),
            ("replay.py", partial(_replay, error=watcher.error, command=lines[0])),
            ("player.html", _page),
        ):
            try:
                write(cluster, folder / (name + file_name))
            except Exception as error:  # a missing artifact must not hide the test's failure
                missing.append(f"no {name + file_name}: {type(error).__name__}: {error}".split("\n")[0])
    here = Path.cwd()
    shown = folder.relative_to(here) if folder.is_relative_to(here) else folder
    return [f"artifacts saved in {shown}: {', '.join(sorted(it.name for it in folder.iterdir()))}", *missing]


def _folder(config: Any) -> Path:
    if config.option.dl_artifacts:
        return Path(config.option.dl_artifacts).resolve()
    cache = getattr(config, "cache", None)
    return Path(cache.mkdir("distlab")) if cache is not None else Path(tempfile.gettempdir()) / "distlab"


def _trace(cluster: Cluster, path: Path) -> None:
    cluster.trace.to_jsonl(path)


def _history(cluster: Cluster, path: Path) -> None:
    cluster.history.to_jsonl(path)


def _replay(cluster: Cluster, path: Path, error: BaseException | None, command: str) -> None:
    """Write code that fails as the test did. If the test's own code failed, it ends with an error that says so."""
    code = getattr(error, "replay", None)
    if not isinstance(code, str) or getattr(error, "seed", None) != cluster.seed:
        lacks = f"it has repeated the run, but not the code of the test that raised {type(error).__name__}; {command}"
        code = cluster._run_record().replay + refusal(lacks) + "\n"
    write_whole(path, code.encode())


def _page(cluster: Cluster, path: Path) -> None:
    """Write an HTML player of the last events, by repeating the run up to that point and recording the rest."""
    from ..widgets import player

    again = cluster._run_record().again(cluster._world.events - MAX_EVENTS)
    again.watch(False)
    until, title = max(cluster.now, again.now), path.parent.name
    player(again, until, events=MAX_EVENTS + 100, title=title).to_html(path)
