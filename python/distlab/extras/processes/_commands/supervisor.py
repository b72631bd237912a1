"""Responds to the tracer when a run is about to use a file, a port or a program, and repeats a run that must wait."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from .... import _core
from ..go_build import Target
from ..go_build.nested import GoCommand, lacks_yields
from .claims import Claims, Collision
from .folders import locked
from .ledger import Ledger
from .result import DELAYED, SLOWED, SeedRun

if TYPE_CHECKING:
    from .tracing import Job, Monitor, _Trace

FREE_POLLS = 100
"""The number of identical requests after which a process that never sleeps is slowed."""

FREE_POLLS_AFTER_FAILURE = 10_000
"""The same without pauses, and for the second run of a seed that failed. It may be a test with a deadline."""

MIN_SLOWED_WORK_NS = 1_000_000
"""The virtual time of slowed work from which it may have broken a deadline."""

_GO_SOURCES = (".go", "/go.mod", "/go.work", ".c", ".h", ".s")
_NOT_FILES = "/proc/distlab/"


class Supervisor:
    """The supervisor of one run. Its ``check`` raises an exception if the run is cancelled.

    With ``slows``, busy loops take more virtual time than on a real machine, so that they need less real time.
    """

    def __init__(self, job: Job, target: Target, seed: int, monitor: Monitor, *, slows: bool) -> None:
        self._job, self._target, self._seed, self.slows = job, target, seed, slows
        self._free_polls = FREE_POLLS if slows else FREE_POLLS_AFTER_FAILURE
        self.work_during_sleep_ns = 0
        self._monitor, self.check = monitor, monitor.cancellation_check(job)
        self._cores = os.sched_getaffinity(0)
        self._programs: dict[str, None] = {}
        self._error: BaseException | None = None
        self._has_changed_go_files = self._shares_outputs = False
        self._outputs: dict[str, str] = {}  # the version of each program that the run's go commands have written
        self.notices: list[str] = []
        self.poller = ""  # the name of a program that was slowed
        self.has_passed = self.has_effects = False

    @contextmanager
    def watching(self, command: _core.TracedCommand, temporary: Path, scratch: Path) -> Iterator[None]:
        """Supervise a command and close it. ``temporary`` is its ``TMPDIR``; ``scratch`` is another private folder."""
        job = self._job
        self._temporary, self._scratch = temporary, scratch
        self._shared = job.shared_folder or scratch
        self.ledger = job.ledger or Ledger(scratch)
        self._claims = Claims(self.ledger, job.scope, self._seed, self.wait)
        try:
            command.supervise(self, str(self.ledger.claims), os.path.realpath(temporary), self._free_polls)
            self.notices += map(_without_yields, job.programs_without_yields)
            yield
        finally:
            command.close()
            self.work_during_sleep_ns = command.work_during_sleep_ns
            if self._shares_outputs and not self.has_passed and self._output_changers() - {self._seed}:
                self._error = self._error or Collision(self._outputs_claim, "")
            self._claims.release(failed=not self.has_passed, undo=isinstance(self._error, Collision))
        if self._error:
            raise self._error
        if self.poller:
            self.notices.append(f"{self.poller} repeats a request without sleeping, so its connections were delayed")
        self.has_effects = self._claims.has_effects
        for path in sorted(self._claims.unshared)[:1]:
            self.notices.append(
                f"each seed has its own {path}, and sees no earlier one. To share it, add --env KEEP={path}"
            )
        for path in () if self.has_passed else sorted(self._claims.obstacles):
            self.notices.append(f"a failed seed has left {path}, which another then tried to create; remove it")

    def allows(self, kind: str, path: str) -> bool:
        """Prepare an access, on the tracer's thread. Return whether the run continues."""
        with self._catching():
            if kind == "poll":
                self.poller = self.poller or Path(path).name
            elif not path.startswith(str(self._scratch)):
                self._claims.access(kind, Path(path))
            self._has_changed_go_files |= kind not in ("look", "read") and path.endswith(_GO_SOURCES)
            if kind in ("remove", "move") and path in self._outputs:
                self._change_outputs()
            if kind == "execute":
                self._note_program(Path(path))
        return self._error is None

    def replace_go(self, path: str, cwd: str, arguments: list[str], environment: list[str]) -> str | None:
        """Execute a ``go`` command outside virtual time, and return the program that the run executes instead."""
        with self._catching(), self._on_all_cores():
            seen = {name: value for name, _, value in (entry.partition("=") for entry in environment)}
            go = GoCommand([path, *arguments[1:]], Path(cwd), seen, self._target.environment, self._job.yields)
            if is_alone := go.verb == "clean" or bool(self._output_changers()):
                self._change_outputs()
            is_own = self._has_changed_go_files or str(self._temporary) in " ".join([cwd, *arguments])
            with locked(self._shared / "go.lock", self.check), self._building():
                script = go.script(self._scratch if is_own else self._shared, reuses=not is_own, keeps=is_alone)
            if any(self._outputs.get(file, version) != version for file, version in go.outputs.items()):
                self._change_outputs()
            self._outputs |= go.outputs
            self._shares_outputs |= bool(go.outputs) and not is_alone
            return str(script or path)
        return None

    def wait(self, collision: Collision) -> None:
        """Wait until the other run has ended. It may belong to a suspended search, so the progress says so."""
        self._monitor.awaited[self._seed] = str(collision.path).removeprefix(_NOT_FILES)
        try:
            self.ledger.wait_for(collision.owner, self.check)
        finally:
            del self._monitor.awaited[self._seed]

    @property
    def _outputs_claim(self) -> Path:
        return Path(f"{_NOT_FILES}the Go programs of {self._shared.name}")

    def _change_outputs(self) -> None:
        """Make the seeds take turns from now on. They share built programs until one removes or replaces some."""
        self._claims.access("bind", self._outputs_claim)
        with (self._shared / "changers").open("a", encoding="utf-8") as file:
            file.write(f"{self._seed}\n")

    def _output_changers(self) -> set[int]:
        file = self._shared / "changers"
        return set(map(int, file.read_bytes().split())) if file.exists() else set()

    def _note_program(self, path: Path) -> None:
        if self._job.yields and str(path) not in self._programs and os.access(path, os.X_OK):
            self._programs[str(path)] = None
            if not path.is_relative_to(self._shared) and lacks_yields(path):
                self.notices.append(_without_yields(path))

    @contextmanager
    def _building(self) -> Iterator[None]:
        self._monitor.is_building = True
        try:
            yield
        finally:
            self._monitor.is_building = False

    @contextmanager
    def _catching(self) -> Iterator[None]:
        """Keep an exception for the thread that started the run."""
        try:
            yield
        except BaseException as error:
            self._error = error

    @contextmanager
    def _on_all_cores(self) -> Iterator[None]:
        pinned = os.sched_getaffinity(0)
        os.sched_setaffinity(0, self._cores)
        try:
            yield
        finally:
            os.sched_setaffinity(0, pinned)


def supervised(job: Job, target: Target, seed: int, monitor: Monitor, new_trace: Callable[[], _Trace]) -> SeedRun:
    """Return the first run that no collision has ended. A failure with slowed loops must repeat at full speed."""
    turn, echo, has_turn = job.marker.with_name("turn"), monitor.echo or str, False
    doubted: tuple[SeedRun, Supervisor] | None = None
    with ExitStack() as own_turn:
        if os.access(turn, os.F_OK):
            with locked(turn, monitor.cancellation_check(job)):  # a seed that has collided goes first
                pass
        while True:
            supervisor = Supervisor(job, target, seed, monitor, slows=job.max_pause_ns > 0 and not doubted)
            try:
                run = new_trace().run(supervisor)
            except Collision as collision:
                name = str(collision.path).removeprefix(_NOT_FILES)
                echo(f"\n[distlab: another run uses {name}, so this seed waits and starts again]\n")
                if job.shared_folder and not has_turn:
                    own_turn.enter_context(locked(turn, supervisor.check))
                    has_turn = True
                supervisor.wait(collision)
                continue
            if notices := supervisor.notices + _trimpath_notices(run, target):
                run = replace(run, notices=(*run.notices, *notices))
            if doubted and run.outcome != "failed":
                return _unrepeated(*doubted, run, supervisor)
            is_certain = run.outcome != "failed" or "DATA RACE" in run.output or "\npanic: runtime" in f"\n{run.output}"
            was_busy = supervisor.poller or supervisor.work_during_sleep_ns >= MIN_SLOWED_WORK_NS
            if is_certain or not (was_busy and supervisor.slows):
                return run
            doubted = run, supervisor
            echo("\n[distlab: slowing a busy loop may have caused this failure, so the seed starts again]\n")


def _unrepeated(failure: SeedRun, slowed: Supervisor, second: SeedRun, fast: Supervisor) -> SeedRun:
    """Return the result of a seed that failed only when slowed. It passes if its work just needed the time."""
    has_finished_sooner = fast.work_during_sleep_ns < 0.9 * slowed.work_during_sleep_ns
    if second.outcome == "passed" and has_finished_sooner and not slowed.poller:
        return replace(second, notices=(*second.notices, f"a seed fails on a much slower processor: {failure.message}"))
    message = (DELAYED if slowed.poller else SLOWED) + failure.message
    return replace(failure, outcome="unconfirmed", message=message, failed_tests=())


def _without_yields(program: Path) -> str:
    return (
        f"the Go program {program.name} ran without yields, so seeds find few of its races. Let distlab build it: run "
        "the Makefile or script, as in `distlab run -- make test`, or first `distlab run --seeds 1 -- go build ...`"
    )


def _trimpath_notices(run: SeedRun, target: Target) -> list[str]:
    """Explain a missing file whose path starts like the name of the failed Go package."""
    for package in [target.name] if target.name else re.findall(r"(?m)^FAIL\t(\S+)$", run.output):
        if package[0] != "." and re.search(rf"[ \"]{re.escape(package.split('/')[0])}/\S*: no such file", run.output):
            return ["distlab builds with -trimpath. If a test finds its files with runtime.Caller, add -trimpath=false"]
    return []
