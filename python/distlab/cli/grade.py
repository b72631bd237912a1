"""The command ``distlab grade``, which grades submissions and writes a table of scores and a report for each."""

from __future__ import annotations

import argparse
import os
import re
from collections import deque
from collections.abc import Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from importlib.util import find_spec
from pathlib import Path
from threading import Event

from .. import units
from .._core import available_cores
from .._support._extras import MissingExtra
from .._support._platform import process_refusal
from .._support._text_files import ENCODING_HELP
from ..course.assignments import catalog
from ..course.assignments.grading import REAL_TIME_FACTOR, Settings, grade, is_replaceable
from ..errors import ParameterError
from .report.grades import Graded, write_report
from .scores import SCORES, Scores, record
from .status import Parser, duration
from .terminal import show

MIN_MEMORY_BYTES = 500_000_000
"""The least memory limit. With much less, Python and its libraries cannot load, and every submission would fail."""


def main(arguments: Sequence[str]) -> int:
    """Run ``distlab grade``. The exit status is 0 whatever the scores are."""
    options = _parse(arguments)
    jobs = units.count(options.jobs, "--jobs", most=256)
    settings = Settings(
        units.exact_choice(options.name, "assignment", catalog.names()),
        units.seconds(units.positive(options.time_limit, "--time-limit")),
        units.size(options.memory, "--memory", least=MIN_MEMORY_BYTES),
        units.seed(options.seed, "--seed"),
        REAL_TIME_FACTOR * max(1, min(jobs, len(options.folders)) / available_cores()),
    )
    if options.out.exists() and not options.out.is_dir():
        raise ParameterError("--out", str(options.out), "a folder")
    scores = Scores.read(options.out, settings, options.encoding)
    submissions = _named(options.folders, scores)
    folders = _output_folders(submissions, scores)
    cancel = Event()

    def grade_one(submission: Path) -> Graded:
        folder = folders[submission]
        graded = Graded(submissions[submission], submission, folder, grade(submission, folder, settings, cancel))
        write_report(graded, settings)
        return graded

    pool, unrecorded = ThreadPoolExecutor(jobs), deque[Future[Graded]]()
    try:
        unrecorded.extend(pool.submit(grade_one, submission) for submission in submissions)
        while unrecorded:
            record(row := unrecorded[0].result(), options.out, settings, options.encoding)
            unrecorded.popleft()
            show(f"{row.score:>3}/{row.maximum}  {row.name}" + (f"  ({row.remark})" if row.remark else ""))
    finally:
        cancel.set()
        pool.shutdown(cancel_futures=True)
        for future in unrecorded:  # after Ctrl+C or an error, the finished submissions keep their scores
            if not future.cancelled() and future.exception() is None:
                record(future.result(), options.out, settings, options.encoding)
    show(f"scores and the paths of the reports: {options.out / SCORES}")
    return 0


def _parse(arguments: Sequence[str]) -> argparse.Namespace:
    about = "Run the pristine tests on submissions. This is not a sandbox: they run with your permissions."
    statuses = "Exit status: 0 whatever the scores are, 254 bad arguments, 255 the results cannot be written."
    parser = Parser(prog="distlab grade", description=about, epilog=statuses)
    add = parser.add_argument
    add("name", metavar="NAME", help=f"one of {', '.join(catalog.names())}")
    add("folders", type=Path, nargs="+", metavar="DIR", help=f"a submission: a folder with {catalog.SOLUTION}")
    add("--out", type=Path, default="grades", metavar="DIR", help="folder for scores and reports (default: grades)")
    add(
        "--time-limit",
        type=duration,
        default=120,
        metavar="SECONDS",
        help="CPU time for each test, with all its seeds and up to 30 s of shrinking (default: 120); importing the "
        f"solution may take as long, and at least 30 s. A test that only waits gets {REAL_TIME_FACTOR} times as long",
    )
    add(
        "--memory",
        default="2GB",
        metavar="SIZE",
        help="address space of a submission on Linux, from 500MB (default: 2GB)",
    )
    add("--seed", type=int, default=0, metavar="N", help="base of the seeds, as pytest's --dl-base (default: 0)")
    add("--encoding", metavar="NAME", help=ENCODING_HELP)
    cores = min(available_cores(), 8)
    add("--jobs", type=int, default=cores, metavar="N", help=f"submissions to grade at once (default: {cores})")
    options = parser.parse_intermixed_args(arguments)
    if refusal := process_refusal("grading needs"):
        parser.error(refusal)
    if find_spec("pytest") is None:
        parser.error(str(MissingExtra("pytest", "assignments")))
    return options


def _named(folders: Sequence[Path], scores: Scores) -> dict[Path, str]:
    """Name each new submission by its path below the folder that contains all of them, or by a longer one."""
    for folder in folders:
        if not folder.is_dir():
            raise ParameterError("DIR", str(folder), "an existing folder")
    paths = dict.fromkeys(Path(os.path.abspath(it)) for it in folders)
    common = os.path.commonpath([it.parent for it in paths])
    names: dict[Path, str] = {}
    for path in paths:
        names[path] = scores.name_of(path, path.relative_to(common).as_posix(), names.values())
    return names


def _output_folders(submissions: Mapping[Path, str], scores: Scores) -> dict[Path, Path]:
    """Choose a distinct folder for each submission, and refuse to replace any that is not its own earlier result."""
    folders, recorded = {}, scores.folders()
    taken = {name.casefold() for name in recorded}
    inputs = {parent for it in submissions for parent in (it.resolve(), *it.resolve().parents)}
    for submission, name in submissions.items():
        index = scores.index_of(submission, name)
        unique = recorded[index] if index is not None and recorded[index] else _unused_folder(name, taken)
        taken.add(unique.casefold())
        folders[submission] = folder = scores.out / unique
        if folder.resolve() in inputs or not is_replaceable(folder):
            raise ParameterError("--out", str(scores.out), f"another folder, because grading would replace {folder}")
    return folders


def _unused_folder(name: str, taken: set[str]) -> str:
    stem = re.sub(r"\W+", "-", name).strip("-")[:50] or "submission"
    unique, number = stem, 1
    while unique.casefold() in taken:
        number += 1
        unique = f"{stem}-{number}"
    return unique
