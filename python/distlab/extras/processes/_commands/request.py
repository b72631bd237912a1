"""Validates the arguments of a run, builds its programs, and starts the search."""

from __future__ import annotations

import os
import shutil
import sys
import uuid
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from .... import _core, units
from ...._parallel._executors import checked
from ...._parallel._progress import Progress
from ....errors import ParameterError
from ....units import Duration
from .. import go_build
from ..command import Command, _interpreter, _is_file, _words
from ..go_build.nested import nested
from .claims import Scope
from .folders import private_folder
from .result import CommandRuns
from .search import BUILDING, Search
from .tracing import Job, Monitor, identity
from .variables import checked_variables, variable_flags, with_environments

SEEDS = 100
TIME_LIMIT = "1h"
CPU_LIMIT = "60s"
MAX_PAUSE = "200ms"
MAX_JOBS = 1024


@dataclass(frozen=True, kw_only=True)
class Request:
    """The arguments of :func:`distlab.run_command`."""

    command: Command
    seeds: int
    seed: int
    env: Mapping[str, str]
    time_limit: Duration
    cpu_limit: Duration
    max_failures: int | None
    yields: bool
    jobs: int | None
    cwd: str | os.PathLike[str] = "."
    executor: Any = None
    inherits: bool = True
    max_pause: Duration = MAX_PAUSE
    shrink: bool | None = None
    leaks: bool = False

    def run(self, progress: Progress, echo: Callable[[str], object] | None = None) -> CommandRuns:
        """Return the result, which is partial after Ctrl+C. ``echo`` receives the output as it is written."""
        words, cwd, given = _words(self.command), _folder(self.cwd), checked_variables(self.env)
        first = units.seed(self.seed)
        seeds = range(first, first + units.count(self.seeds, "seeds", most=min(2**64 - first, sys.maxsize)))
        limits = units.positive(self.time_limit, "time_limit"), units.positive(self.cpu_limit, "cpu_limit")
        max_failures = None if self.max_failures is None else units.count(self.max_failures, "max_failures")
        jobs = None if self.jobs is None else units.count(self.jobs, "jobs", most=MAX_JOBS)
        yields, executor = units.flag(self.yields, "yields"), checked(self.executor)
        max_pause_ns = _core.nanoseconds(self.max_pause, "max_pause")
        shrink = None if self.shrink is None else units.flag(self.shrink, "shrink")
        leaks = units.flag(self.leaks, "leaks")
        if problem := _core.Router.virtual_clock_problem():
            raise ParameterError("command", words, problem=problem)
        command = _executable(words, cwd, given.get("PATH"))
        with private_folder("build") as folder:
            progress.describe = lambda: BUILDING
            built = go_build.build(command, cwd, folder, yields=yields)
            targets = [go_build.Target("", nested(command), cwd, {})] if built is None else built
            targets, named = with_environments(targets, given, inherits=self.inherits)
            result = CommandRuns([*self._flags(), *variable_flags(named), "--", *words])
            job = Job(targets, *limits, folder / uuid.uuid4().hex, identity(folder.parent), yields, max_pause_ns)
            job = replace(job, leaks=leaks, scope=Scope.of(words, cwd, named, [target.name for target in targets]))
            job.marker.touch()
            Search(job, result, executor, jobs, Monitor(echo)).run(seeds, max_failures, progress, shrink)
        return result

    def _flags(self) -> list[str]:
        """Return the flags of ``distlab run`` on which the run of a seed depends."""
        flags = ["--no-yields"] * (not self.yields) + ["--leaks"] * bool(self.leaks)
        limits = ("--time-limit", self.time_limit, TIME_LIMIT), ("--cpu-limit", self.cpu_limit, CPU_LIMIT)
        for flag, value, default in (*limits, ("--max-pause", self.max_pause, MAX_PAUSE)):
            if (limit_ns := _core.nanoseconds(value, flag)) != _core.nanoseconds(default, flag):
                flags += [flag, value if isinstance(value, str) else f"{units.seconds(limit_ns):.15g}"]
        return flags


def _folder(value: object) -> Path:
    if not (folder := units.path(value, "cwd")).is_dir():
        raise ParameterError("cwd", value, "a folder that exists")
    return folder.absolute()


def _executable(words: list[str], cwd: Path, search_path: str | None) -> list[str]:
    """Return a command that a shell can execute. Paths stay relative, so that they are the same in a copy of cwd."""
    program, *arguments = words
    if "/" not in program and shutil.which(program, path=search_path):
        return words
    if not _is_file(str(cwd / program)):
        advice = ", with its arguments as separate words" if " " in program else ""
        raise ParameterError("command", program, f"a file that exists or a program on the PATH{advice}")
    return [*_interpreter(str(cwd / program)), program if "/" in program else f"./{program}", *arguments]
