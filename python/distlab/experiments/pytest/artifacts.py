"""The artifacts of a failed test: its fault plan, and each cluster's trace, history, pictures and replay code."""

from __future__ import annotations

import hashlib
import os
import re
import tempfile
import warnings
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

from ..._compat._saved import write_whole, written
from ..._usercode.hidden_runs import without_output
from ..._usercode.watchdog import was_stopped
from ...checkers._trace_gaps import Gap
from ...cluster.faults.watching import watching
from ...cluster.real_time import RealTime
from ...cluster.replay.repeating import TRACE_LEVEL, repetition
from ...cluster.replay.source import refusal
from ...errors import PropertyViolation
from ..excerpt import Excerpt, excerpt_of

if TYPE_CHECKING:
    from ...cluster import Cluster
    from ...cluster.faults.plan import Plan
    from ...cluster.faults.watching import Watcher
    from ...exploring.counterexample import Counterexample

MAX_EVENTS = 2_500
"""Number of events, counted from the end of the run, that the saved player shows."""

MAX_NAME_BYTES = 100
"""Maximum length of the readable part of a folder's name. File systems limit names, and Windows limits whole paths."""

_HANDLER_ERRORS = (Exception, SystemExit, pytest.fail.Exception, pytest.skip.Exception)


def save_artifacts(config: Any, test: str, watcher: Watcher, lines: list[str], replay: str | None = None) -> list[str]:
    """Write the artifacts into a folder for this test, and return the report lines that point to them.

    ``lines`` and the code of the plans go into ``failure.txt``. ``replay`` is the code of the failure, if it is known.
    A file that cannot be written is reported in these lines, because an error here would hide the test's failure.
    """
    if not watcher.clusters and not watcher.plans:
        return []
    folder, problems = _empty_folder(config, _folder_name(test))
    if folder is None:
        return problems
    plans = [_with_hardware(plan, watcher.created) for plan in watcher.plans]
    text = "\n".join([*lines, *(plan.to_code() for plan in plans), ""])
    files: dict[str, Callable[[Path], object]] = {"failure.txt": partial(written, text)}
    files |= {f"plan{number or ''}.json": plan.save for number, plan in enumerate(plans)}
    for number, cluster in enumerate(watcher.clusters):
        prefix = "" if len(watcher.clusters) == 1 else f"{number}-"
        files[prefix + "trace.jsonl"] = partial(_trace, cluster, problems)
        files[prefix + "history.jsonl"] = partial(_history, cluster)
        files[prefix + "replay.py"] = partial(_replay, cluster, error=watcher.error, command=lines[0])
        files[prefix + "sequence.png"] = partial(_sequence, cluster, watcher.error)
        if not isinstance(cluster, RealTime):  # a player needs forks
            files[prefix + "player.html"] = partial(_view, cluster)
    if replay is not None:
        files["replay.py"] = lambda path: write_whole(path, replay.encode())
    steps = watcher.error.counterexample if isinstance(watcher.error, PropertyViolation) else None
    if steps is not None and steps._is_cluster:
        from ...plot._failure_sequence import counterexample_excerpt

        files["counterexample.html"] = partial(_diagram, steps)
        files["sequence.png"] = lambda path: _write_png(counterexample_excerpt(steps), path)
    saved = []
    # The pictures repeat the run, and with it the output and the warnings of the user's handlers.
    with without_output(), warnings.catch_warnings(action="ignore"):
        for name, write in files.items():
            try:
                write(folder / name)
                saved += [name] if (folder / name).exists() else []
            except _HANDLER_ERRORS as error:
                problems.append(f"no {name}: {_summary(error)}")
    here = config.invocation_params.dir
    shown = folder.relative_to(here) if folder.is_relative_to(here) else folder
    return [f"artifacts kept in {shown}: {', '.join(sorted(saved))}", *problems]


def _with_hardware(plan: Plan, clusters: list[Cluster]) -> Plan:
    """Return a plan that names the hardware of the cluster to which it was applied, if that is among these."""
    for record in (cluster._run_record() for cluster in reversed(clusters)):
        if any(argument is plan for call in record.deeds for argument in call.arguments):
            named = plan.copy()
            named._hardware = record.hardware
            return named
    return plan


def _folder_name(test: str) -> str:
    """Return a readable folder name. A hash keeps apart tests that differ only in punctuation, case or a cut prefix."""
    readable = re.sub(r"[^\w.-]+", "-", test).encode()[-MAX_NAME_BYTES:].decode(errors="ignore").strip("-.")
    return f"{readable}-{hashlib.sha256(test.encode(errors='backslashreplace')).hexdigest()[:8]}"


def _empty_folder(config: Any, name: str) -> tuple[Path | None, list[str]]:
    """Return an empty folder in the first place that is writable, and a report line for each place that is not."""
    places: dict[str, Callable[[], Path]] = {}
    if given := config.getoption("dl_artifacts"):
        places[f"--dl-artifacts={given}"] = lambda: config.invocation_params.dir / os.path.expanduser(given)
    elif (cache := getattr(config, "cache", None)) is not None:
        places["pytest's cache"] = lambda: cache.mkdir("distlab")
    # A fixed name in the temporary folder could belong to another user.
    places["the temporary folder"] = lambda: Path(tempfile.mkdtemp(prefix="distlab-"))
    problems: list[str] = []
    for description, place in places.items():
        try:
            folder = place() / name
            folder.mkdir(parents=True, exist_ok=True)
            for old in folder.iterdir():
                if old.is_file():
                    old.unlink()
            return folder, problems
        except (OSError, Warning) as error:  # pytest warns about its cache, and a filter may make that an error
            problems.append(f"cannot save artifacts in {description}: {_summary(error)}")
    return None, problems


def _summary(error: BaseException) -> str:
    return f"{type(error).__name__}: {error}".split("\n")[0]


def _trace(cluster: Cluster, problems: list[str], path: Path) -> None:
    trace = cluster._recorded("the rows", accept=Gap.ANY)
    trace.to_jsonl(path)
    if problem := trace._lacks():
        problems.append(f"{path.name} is incomplete. {problem}")


def _history(cluster: Cluster, path: Path) -> None:
    cluster.history.to_jsonl(path)


def _replay(cluster: Cluster, path: Path, error: BaseException | None, command: str) -> None:
    """Write code that fails as the test did. If the test's own code failed, it ends with an error that says so."""
    code = getattr(error, "replay", None)
    if not isinstance(code, str) or getattr(error, "seed", None) != cluster.seed:
        lacks = f"it has repeated the run, but not the code of the test that raised {type(error).__name__}; {command}"
        code = cluster._run_record().replay + refusal(lacks) + "\n"
    write_whole(path, code.encode())


def _diagram(counterexample: Counterexample, path: Path) -> None:
    """Write a space-time diagram of a counterexample, whose steps are not part of the explored cluster's own run."""
    from ... import widgets

    title = f"Counterexample to {counterexample.property}; each second stands for one step"
    widgets.spacetime(counterexample._trace_by_steps(), title=title).to_html(path)


def _sequence(cluster: Cluster, error: BaseException | None, path: Path) -> None:
    """Write the sequence diagram of a run's end. A run without a full trace is repeated with one, if that is safe."""
    from ...plot._failure_sequence import can_draw

    if not can_draw():
        return
    title = "" if error is None else _summary(error)
    if cluster._recorded("the messages", accept=Gap.ANY).level == "full":
        _write_png(excerpt_of(cluster, error, title), path)
        return
    record = cluster._run_record()
    if isinstance(cluster, RealTime) or not record.is_complete or (error is not None and was_stopped(error)):
        return
    token = TRACE_LEVEL.set("full")
    try:
        with watching() as repeated, suppress(*_HANDLER_ERRORS):  # it may end with the test's error
            record.again(cluster._view.event_count + 1)._release()
    finally:
        TRACE_LEVEL.reset(token)
    # Users' code may create other clusters meanwhile, and a run that depends on the test's state may differ.
    for again in repeated.created:
        if again.fingerprint == cluster.fingerprint:
            _write_png(excerpt_of(again, error, title), path)
            return


def _write_png(excerpt: Excerpt, path: Path) -> None:
    from ...plot._failure_sequence import png_of

    if (png := png_of(excerpt)) is not None:
        write_whole(path, png)


def _view(cluster: Cluster, path: Path) -> None:
    """Write a player. If that fails for Python nodes, as when a handler raises, write a space-time diagram."""
    from ... import widgets

    try:
        (_manual_page if cluster.manual else _page)(cluster, path)
    except _HANDLER_ERRORS as error:
        record = cluster._run_record()
        if not record.is_complete or not cluster._is_all_python or was_stopped(error):
            raise
        with watching() as repeated, suppress(*_HANDLER_ERRORS):
            record.again(cluster._view.event_count + 1, trace="full")
        widgets.spacetime(repeated.clusters[0], title=path.parent.name).to_html(path)


def _manual_page(cluster: Cluster, path: Path) -> None:
    """Write an HTML player with a step for each call since the cluster entered manual mode."""
    from ... import widgets

    widgets.player(cluster, start=0, events=MAX_EVENTS, title=path.parent.name).to_html(path)


def _page(cluster: Cluster, path: Path) -> None:
    """Write an HTML player of the last events, by repeating the run up to that point and recording the rest."""
    from ... import widgets

    with repetition(lambda: cluster._run_record().again(cluster._view.event_count - MAX_EVENTS)) as again:
        again.watch(False)
        until, title = max(cluster._now, again._now), path.parent.name
        widgets.player(again, until, events=MAX_EVENTS + 100, title=title).to_html(path)
