"""Runs one seed of a command under the tracer."""

from __future__ import annotations

import codecs
import mmap
import platform
import signal
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from pathlib import Path

from .... import _core, units
from ..fixed_paths import FixedPaths, package_root
from ..go_build import Target
from ..go_build.nested import lacks_yields
from .causes.go_switches import SwitchFile
from .causes.recorder import located_threads, paused_ns, recording_of, tracer_options
from .causes.switches import Recording, Trial
from .claims import Scope
from .folders import private_folder
from .ledger import Ledger
from .messages import ran_no_tests
from .output import Output
from .result import Outcome, SeedRun
from .supervisor import Supervisor, supervised
from .variables import for_run

MAX_OUTPUT = 1_000_000_000
"""The number of characters after which a run ends, since a loop that prints takes hardly any virtual time."""

STACK_DUMP_NS = 2_000_000_000
"""The virtual time in which a runtime must print its stacks."""

_PRECEDENCE = ("failed", "unconfirmed", "unsupported", "passed", "no tests")


class Cancelled(Exception):
    """The result of a run is no longer needed."""


@dataclass(frozen=True)
class Job:
    """The inputs of a run except its seed. It can be sent to another process."""

    targets: list[Target]
    """The programs that each seed runs in turn, each with its whole environment."""
    limit_ns: int
    cpu_limit_ns: int
    marker: Path
    """A file whose removal cancels the runs, also in other processes that can see it."""
    marker_place: object
    """The :func:`identity` of the temporary folder above the marker's, by which a worker knows that it can."""
    yields: bool = True
    max_pause_ns: int = 0
    scope: Scope = field(default_factory=Scope)
    leaks: bool = False

    # Only runs use the following, so they are computed on the machine of the runs.

    @cached_property
    def sees_marker(self) -> bool:
        return identity(self.marker.parents[1]) == self.marker_place

    @cached_property
    def shared_folder(self) -> Path | None:
        """The folder of the search, unless that is on another machine."""
        return self.marker.parent if self.marker.exists() else None

    @cached_property
    def ledger(self) -> Ledger | None:
        return Ledger(self.shared_folder) if self.shared_folder else None

    @cached_property
    def programs_without_yields(self) -> list[Path]:
        """The targets that are Go programs which distlab has not built."""
        programs = [target.program() for target in self.targets if self.yields and not target.name]
        return list(filter(lacks_yields, programs))

    @cached_property
    def paths(self) -> dict[str, FixedPaths]:
        """The paths that each target sees, by its name."""
        return {
            name: FixedPaths(command, environment, cwd=cwd, root=package_root(cwd))
            for name, command, cwd, environment in self.targets
        }


def identity(folder: Path) -> object:
    """Return a value that differs if a path means another folder, as on another machine or in a container."""
    with suppress(OSError):
        return platform.node(), folder.stat().st_dev, folder.stat().st_ino
    return None


@dataclass
class Monitor:
    """The state that runs on threads share with their caller."""

    echo: Callable[[str], object] | None = None
    """Receives the output as it is written."""
    times: dict[int, float] = field(default_factory=dict)
    """The virtual time of each running seed, in seconds."""
    awaited: dict[int, str] = field(default_factory=dict)
    """The path or port that each waiting seed needs."""
    is_cancelled: bool = False
    is_building: bool = False

    def cancellation_check(self, job: Job) -> Callable[[], None]:
        """Return a function that raises :class:`Cancelled` once the job's runs are no longer needed."""

        def check() -> None:
            if self.is_cancelled or (job.sees_marker and not job.marker.exists()):
                raise Cancelled

        return check


def run_seed(job: Job, seed: int, monitor: Monitor | None = None) -> SeedRun:
    """Run all targets. The first failure is the result, with the failed tests of all."""
    monitor, runs = monitor or Monitor(), []
    for target in job.targets:
        try:
            run = supervised(job, target, seed, monitor, partial(_Trace, job, target, seed, monitor))
        finally:
            monitor.times.pop(seed, None)
        if job.targets[1:] and run.outcome in ("failed", "unsupported"):
            tests = tuple(f"{target.name}: {name}" for name in run.failed_tests)
            run = replace(run, message=f"{target.name}: {run.message}", failed_tests=tests)
        runs.append(run)
    if len(runs) == 1:
        return runs[0]
    return replace(
        min(runs, key=lambda run: _PRECEDENCE.index(run.outcome), default=SeedRun(seed, "no tests", "no tests ran")),
        notices=tuple(notice for run in runs for notice in run.notices),
        unexplored=tuple(kind for run in runs for kind in run.unexplored),
        failed_tests=tuple(name for run in runs for name in run.failed_tests),
    )


def run_trial(job: Job, seed: int, trial: Trial, monitor: Monitor) -> tuple[SeedRun, Recording]:
    """Run the only target of a job, and record its switches."""
    (target,) = job.targets
    traces: list[_Trace] = []

    def new_trace() -> _Trace:
        traces.append(_Trace(job, target, seed, monitor, trial))
        return traces[-1]

    return supervised(job, target, seed, monitor, new_trace), traces[-1].recording


class _Trace:
    """The run of one program."""

    def __init__(self, job: Job, target: Target, seed: int, monitor: Monitor, trial: Trial | None = None) -> None:
        self._job, self._target, self._seed, self._monitor = job, target, seed, monitor
        self._paths = job.paths[target.name]
        self._unfinished_path = ""
        self._check = monitor.cancellation_check(job)
        self._decoder = codecs.getincrementaldecoder("utf-8")("backslashreplace")
        self._output = Output()
        self._notices: list[str] = []
        self._now_ns = 0
        self._trial, self.recording = trial, Recording(None, [], 0.0)

    def run(self, supervisor: Supervisor) -> SeedRun:
        job, target = self._job, self._target
        with private_folder(self._seed) as folder, private_folder(("links", self._seed)) as links:
            variables = for_run(self._paths.environment, folder)
            words, mounts = self._paths.command(), self._paths.mounts(links)
            switches = SwitchFile(links, self._seed, job.max_pause_ns, self._trial, leaks=job.leaks)
            command = _core.TracedCommand(
                words,
                str(target.cwd),
                variables,
                self._seed,
                job.cpu_limit_ns,
                [*mounts, switches.mount],
                yields=job.yields,
                max_pause_ns=job.max_pause_ns,
                slows_work=supervisor.slows,
                **tracer_options(self._trial),
            )
            with supervisor.watching(command, folder, links):
                state, detail = self._advance(command, job.limit_ns)
                supervisor.has_passed = (state, detail) == ("exited", "0")
                time = units.seconds(job.limit_ns if state == "time limit" else self._now_ns)
                notices = tuple(self._notices)
                if job.leaks and not switches.was_used():
                    notices += ("--leaks checked nothing, since no Go program with yields ran",)
                if self._trial is not None:
                    self.recording = recording_of(command, switches, self._trial)
                threads = located_threads(command) if state in ("deadlock", "time limit") else ()
                if threads and (request := _stack_signal(target, threads[0])):
                    self._write(f"\n[distlab: stacks after {request.name}]\n")
                    command.signal(request)
                    self._advance(command, self._now_ns + STACK_DUMP_NS)
            switches.remove()  # an empty folder is faster to remove
        self._write(self._decoder.decode(b"", final=True), final=True)
        outcome, message = self._verdict(state, detail)
        output = "" if outcome == "passed" else self._output.text()
        tests = self._output.failed_tests() if outcome == "failed" else ()
        run = SeedRun(self._seed, outcome, message, time, output, threads, notices, failed_tests=tests)
        unexplored = tuple(command.unexplored())
        return replace(run, unexplored=unexplored, changes_files=supervisor.has_effects, paused_ns=paused_ns(command))

    def _advance(self, command: _core.TracedCommand, limit_ns: int) -> tuple[str, str]:
        while True:
            self._check()
            state, detail, self._now_ns, output, self._notices = command.advance(limit_ns, self._check)
            self._monitor.times[self._seed] = units.seconds(self._now_ns)
            self._write(self._decoder.decode(output))
            if state != "running":
                return state, detail
            if self._output.length > MAX_OUTPUT:
                return "flood", ""

    def _write(self, text: str, *, final: bool = False) -> None:
        if not (text or self._unfinished_path):
            return
        if self._paths:
            text = self._unfinished_path + text
            text, self._unfinished_path = (text, "") if final else self._paths.split_unfinished(text)
            text = self._paths.real_text(text)
        self._output.add(text)
        if text and self._monitor.echo:
            self._monitor.echo(text)

    def _verdict(self, state: str, detail: str) -> tuple[Outcome, str]:
        if state == "deadlock":
            return "failed", "deadlock: all threads wait, and none has a timeout"
        if state == "time limit":
            limit = units.duration_text(units.seconds(self._job.limit_ns))
            return "failed", f"time limit: still running after {limit} of virtual time (--time-limit)"
        if state == "flood":
            return "unsupported", f"the program printed over {MAX_OUTPUT:,} characters, perhaps in an endless loop"
        if state == "cpu limit":
            return "unsupported", f"the program {detail}; if it is no endless loop, raise --cpu-limit"
        if state == "unsupported":
            return "unsupported", f"the program {detail}; run it without distlab"
        status = int(detail)
        if ran_no_tests(self._output.text(), status):
            return "no tests", "no tests ran"
        # A test that kills its servers never gets the exit status with which Go's detector reports their races.
        has_race = "==================\nWARNING: DATA RACE\n" in self._output.text()
        if has_race and "exitcode=0" not in self._target.environment.get("GORACE", ""):
            return "failed", self._output.message(status)
        return ("failed", self._output.message(status)) if status else ("passed", "")


def _stack_signal(target: Target, first_thread: str) -> signal.Signals | None:
    """Return the signal that makes the program print its stacks without writing a core file, if one is known."""
    import resource  # only on Unix

    if "(python" in first_thread or "(pytest)" in first_thread:
        return signal.SIGABRT if resource.getrlimit(resource.RLIMIT_CORE)[0] == 0 else None
    return signal.SIGQUIT if "(java)" in first_thread or _is_go(target) else None


def _is_go(target: Target) -> bool:
    with (
        suppress(OSError, ValueError),
        target.program().open("rb") as file,
        mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as content,
    ):
        return content.find(b"\xff Go buildinf:") >= 0
    return False
