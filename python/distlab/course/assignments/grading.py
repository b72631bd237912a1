"""Grades one submission: copies its Python files beside the pristine tests, and runs these in a worker process."""

from __future__ import annotations

import errno
import json
import os
import shutil
import signal
from collections.abc import Iterator, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass
from pathlib import Path
from threading import Event

from ..._compat._saved import write_whole
from . import catalog
from .catalog import CONFIGURATION, SOLUTION, TESTS, Criterion
from .process import KeptProcess

MARKER = ".distlab-grade"
"""The file that marks a folder as the grader's own, which it may replace."""

MAX_FILES, MAX_BYTES = 1_000, 10_000_000
"""The limits on the number and total size of a submission's Python files."""

MIN_IMPORT_SECONDS = 30.0
"""The least CPU time for starting pytest and importing the solution, however short the time limit of a test is."""

REAL_TIME_FACTOR = 10
"""A test that waits uses no CPU time. It is stopped after this many times its limit in real time."""

INHERITED_VARIABLES = (
    *("PATH", "HOME", "TMPDIR", "LANG", "LC_ALL", "LC_CTYPE", "LD_LIBRARY_PATH", "DYLD_LIBRARY_PATH"),
    *("PYTHONHOME", "PYTHONPATH", "PYTHONUSERBASE", "PYTHONNOUSERSITE"),
)
"""The only environment variables of the teacher that a submission gets: those that Python needs to find distlab."""

_LOG, _LOG_BYTES = "stderr.log", 2_000
_PYTEST = (
    *("-c", CONFIGURATION, "--noconftest", "--capture=no", "--color=no"),
    "--import-mode=append",  # a submission's file cannot hide a module of the same name
    *("-p", "distlab.experiments.plugin", "-p", "no:cacheprovider", "-p", "no:faulthandler", "-p", "no:logging"),
)


@dataclass(frozen=True)
class Settings:
    """The assignment, the CPU time for each test, the address space of a worker, and the base of the seeds."""

    assignment: str
    seconds: float
    memory_bytes: int
    base: int
    real_time_factor: float = REAL_TIME_FACTOR


@dataclass(frozen=True)
class Result:
    """The outcome of one test: ``passed``, ``failed``, ``no verdict``, ``timed out``, ``crashed`` or ``not run``."""

    test: Criterion
    outcome: str
    detail: str

    @property
    def points(self) -> int:
        """The points that were earned."""
        return self.test.points if self.outcome == "passed" else 0


def grade(submission: Path, folder: Path, settings: Settings, cancel: Event) -> list[Result]:
    """Return the result of each test. ``folder`` receives a copy of the submission, and the artifacts of failures."""
    tests = catalog.criteria(settings.assignment)
    _claim(folder)
    try:
        sources = _sources(submission)
    except (OSError, ValueError) as error:
        return [Result(it, "not run", str(error)) for it in tests]
    for name, content in sources.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        write_whole(folder / name, content)
    catalog.hand_out(settings.assignment, folder)
    results: list[Result] = []
    while remaining := tests[len(results) :]:
        results += _run(remaining, folder.resolve(), settings, cancel)
    return results


def is_replaceable(folder: Path) -> bool:
    """Return whether the grader may write to a folder: it is missing, empty, or an earlier result."""
    if folder.is_symlink() or not folder.is_dir():
        return not os.path.lexists(folder)
    return (folder / MARKER).is_file() or not any(folder.iterdir())


def _claim(folder: Path) -> None:
    """Leave only the marker in a folder. If this is interrupted at any point, the folder stays replaceable."""
    if not is_replaceable(folder):
        raise FileExistsError(errno.EEXIST, "Not a folder of distlab grade", str(folder))
    folder.mkdir(parents=True, exist_ok=True)
    (folder / MARKER).touch()
    for path in [entry for entry in folder.iterdir() if entry.name != MARKER]:
        if path.is_dir() and not path.is_symlink():
            shutil.rmtree(path)
        else:
            path.unlink()
    write_whole(folder / MARKER, b"distlab grade replaces this folder when it runs again.\n")


def _sources(submission: Path) -> dict[Path, bytes]:
    """Read a submission's Python files, without those that would replace or configure the tests."""
    sources, size = dict[Path, bytes](), 0
    for path in _python_files(submission):
        name = path.relative_to(submission)
        if name.parts[0].lower() in (TESTS, Path(TESTS).stem, "conftest.py", "__init__.py", "failures"):
            continue
        size += path.stat().st_size
        if size > MAX_BYTES or len(sources) == MAX_FILES:
            raise ValueError(f"a submission may have at most {MAX_FILES:,} Python files of {MAX_BYTES:,} bytes in all")
        sources[name] = path.read_bytes()
    if Path(SOLUTION) not in sources:
        raise ValueError(f"the submission has no file {SOLUTION} (symbolic links are not followed)")
    return sources


def _python_files(folder: Path) -> Iterator[Path]:
    """Yield the files that could be imported, except for links, virtual environments and the grader's output."""
    for path in sorted(it for it in folder.iterdir() if not it.is_symlink()):
        if path.is_file() and path.suffix == ".py":
            yield path
        is_package = path.is_dir() and path.name.isidentifier()
        if is_package and not any((path / it).exists() for it in (MARKER, "pyvenv.cfg")):
            yield from _python_files(path)


def _environment() -> dict[str, str]:
    """Return the worker's environment. The teacher's other variables could be secrets, or change a score."""
    kept = {name: os.environ[name] for name in INHERITED_VARIABLES if name in os.environ}
    if paths := kept.get("PYTHONPATH"):  # a relative entry would refer to the submission
        kept["PYTHONPATH"] = os.pathsep.join(map(os.path.abspath, paths.split(os.pathsep)))
    # Each thread of BLAS and each arena of malloc reserves address space, which would depend on the number of cores.
    ones = ("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "PYTHONUTF8", "OPENBLAS_NUM_THREADS", "MALLOC_ARENA_MAX")
    return kept | dict.fromkeys(ones, "1") | {"PYTHONHASHSEED": "0"}


def _run(tests: Sequence[Criterion], folder: Path, settings: Settings, cancel: Event) -> Iterator[Result]:
    """Yield the results of one worker, up to and including that of a test in which it hangs or ends."""
    import_seconds = max(settings.seconds, MIN_IMPORT_SECONDS)
    limits = map(str, (settings.memory_bytes, import_seconds, settings.seconds))
    arguments = ["-P", "-m", "distlab.course.assignments.worker", *limits, *_PYTEST]
    arguments += [f"--dl-base={settings.base}", *(f"{TESTS}::{it.name}" for it in tests)]
    log = folder / _LOG
    log.unlink(missing_ok=True)
    with closing(KeptProcess(arguments, folder, log, _environment(), cancel)) as worker:
        outcome, detail = _receive(worker, "", import_seconds, settings.real_time_factor, log)
        if outcome != "passed":
            yield from (Result(it, "not run", f"{SOLUTION} cannot be imported\n{detail}") for it in tests)
            return
        for test in tests:
            outcome, detail = _receive(worker, test.name, settings.seconds, settings.real_time_factor, log)
            yield Result(test, outcome, detail)
            if outcome in ("timed out", "crashed"):
                return


def _receive(worker: KeptProcess, test: str, cpu_seconds: float, real_time_factor: float, log: Path) -> tuple[str, str]:
    """Wait for the outcome of a test, and return it with its explanation."""
    try:
        with suppress(ValueError):
            match json.loads(worker.read_line(cpu_seconds * real_time_factor)):
                case [name, "passed" | "failed" | "no verdict" as reported, str(text)] if name == test:
                    return reported, text
        outcome, detail = "crashed", "the process sent an invalid report"
    except TimeoutError:
        worker.terminate()
        outcome, detail = "timed out", f"no result within {cpu_seconds * real_time_factor:g} s of real time"
    except EOFError as error:
        if worker.fatal_signal == signal.SIGPROF:
            outcome, detail = "timed out", f"no result within the limit of {cpu_seconds:g} s of CPU time"
        else:
            outcome, detail = "crashed", f"{error} before it had a result"
    with suppress(OSError), log.open("rb") as file:
        detail += "\n" + file.read(_LOG_BYTES).decode(errors="replace")
    return outcome, detail.strip()
