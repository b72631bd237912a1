"""The command ``distlab run``, which runs any command in virtual time with many seeds."""

from __future__ import annotations

import argparse
import os
import tempfile
import warnings
from collections.abc import Sequence
from contextlib import closing
from pathlib import Path

from .._compat._saved import write_whole
from .._parallel._progress import Progress
from ..errors import DistlabError, ParameterError, ParameterTypeError
from ..extras.processes._commands.request import CPU_LIMIT, MAX_PAUSE, SEEDS, TIME_LIMIT, Request
from ..extras.processes._commands.result import CommandRuns
from .status import Parser, Status, duration
from .terminal import show, show_error

MAX_LINE_LENGTH = 100_000
"""The number of characters after which an unfinished line of output is shown."""


def _parser() -> Parser:
    parser = Parser(
        prog="distlab run",
        usage="%(prog)s [--seeds N] [--seed S] [FLAG ...] -- COMMAND [ARGUMENT ...]",
        description="Run a command in virtual time. The seed chooses the schedule of its threads and its random "
        "numbers. A seed fails if the command's exit status is not 0, in a deadlock, and at the time limit.",
        epilog="Exit status: 0 all seeds passed, 1 a seed failed, 2 no verdict, 254 bad arguments, 255 error."
        " In Python, help(distlab.run_command) has the details of these options.",
        allow_abbrev=False,
    )
    add = parser.add_argument
    add("--seeds", type=int, metavar="N", help=f"the number of seeds (default: {SEEDS}, or 1 with --seed)")
    add("--seed", type=int, metavar="S", help="the first seed (default: 0); a single seed shows its output")
    add("-j", "--jobs", type=int, metavar="N", help="the number of seeds at a time (default: one for each core)")
    add("--max-failures", type=int, metavar="N", help="stop after this many failures")
    for flag, default, text in (
        ("--time-limit", TIME_LIMIT, "the virtual time after which a seed fails"),
        ("--cpu-limit", CPU_LIMIT, "the CPU time within one virtual second after which a seed has no verdict"),
        ("--max-pause", MAX_PAUSE, "the longest time for which a thread is held back, or 0 for no pauses"),
    ):
        add(flag, type=duration, default=default, metavar="T", help=f"{text} (default: {default})")
    add("--env", action="append", default=[], metavar="NAME[=VALUE]", help="set a variable, or pass on yours")
    add("--clean-env", action="store_true", help="take no variables from your environment but PATH and HOME")
    add("--no-yields", action="store_true", help="switch threads only at system calls, and build Go without yields")
    add("--leaks", action="store_true", help="fail a Go program whose goroutines do not end within 10 s after it")
    shrink = "search longer for the switches that cause a failure, also of a single seed; or not at all"
    add("--shrink", action=argparse.BooleanOptionalAction, help=shrink)
    add("--out", type=Path, metavar="FOLDER", help="receives seed-S.log and shrunk-S.txt (default: a new folder)")
    add("command", nargs=argparse.REMAINDER, metavar="COMMAND", help="a program and its arguments")
    return parser


def main(arguments: Sequence[str]) -> Status:
    """Run the seeds, print the report, and return the verdict."""
    flags = _parser().parse_args(arguments)
    request = _request(flags)
    if flags.out:
        _make_folder(flags.out)
    is_single = request.seeds == 1
    try:
        with (
            Progress(rewrites=not is_single) as progress,
            closing(_Echo(progress)) as echo,
            warnings.catch_warnings(),
        ):
            warnings.showwarning = lambda message, *_args, **_kwargs: show_error(f"distlab: warning: {message}")
            result = request.run(progress, echo.write if is_single else None)
    except (ParameterError, ParameterTypeError) as error:
        if error.parameter != "command" and error.parameter in flags:
            error.parameter = f"--{error.parameter.replace('_', '-')}"
        raise
    except DistlabError as error:
        show_error(f"distlab: {error}")
        return Status.ERROR
    show(result._report(output_lines=0) if is_single else str(result))
    if flags.out or not is_single:
        _save(result, flags.out)
    if result._interrupt:
        raise result._interrupt
    return Status.of(result.ok)


def _request(flags: argparse.Namespace) -> Request:
    command = flags.command[1:] if flags.command[:1] == ["--"] else flags.command
    if not command:
        _parser().error("expected a command, as in: distlab run --seeds 100 -- go test")
    return Request(
        command=command,
        seeds=flags.seeds if flags.seeds is not None else SEEDS if flags.seed is None else 1,
        seed=flags.seed or 0,
        env=dict(map(_variable, flags.env)),
        time_limit=flags.time_limit,
        cpu_limit=flags.cpu_limit,
        max_failures=flags.max_failures,
        yields=not flags.no_yields,
        max_pause=flags.max_pause,
        shrink=flags.shrink,
        leaks=flags.leaks,
        jobs=flags.jobs,
        inherits=not flags.clean_env,
    )


def _variable(text: str) -> tuple[str, str]:
    name, equals, value = text.partition("=")
    if not equals and name not in os.environ:
        raise ParameterError("--env", text, "NAME=VALUE, or the name of a variable that is set")
    return name, value if equals else os.environ[name]


def _make_folder(folder: Path) -> None:
    try:
        folder.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise ParameterError("--out", str(folder), f"a folder that can be created ({error.strerror})") from None


def _save(result: CommandRuns, folder: Path | None) -> None:
    """Write the outputs. By default they go elsewhere, since a new file changes the run of a program that lists cwd."""
    if not (runs := result.failures + result.undecided):
        return
    folder = folder or Path(tempfile.mkdtemp(prefix="distlab-run-"))
    for run in runs:
        lines = [run.output, f"[distlab: {run.message}]", *run.threads, f"repeat: {result.command(run.seed)}\n"]
        write_whole(folder / f"seed-{run.seed}.log", "\n".join(lines).encode(errors="backslashreplace"))
        if run.cause and run.cause.switches is not None:
            text = "\n".join([run.cause.output, *run.cause.lines(), ""])
            write_whole(folder / f"shrunk-{run.seed}.txt", text.encode(errors="backslashreplace"))
    show(f"Output: {folder}/seed-*.log")


class _Echo:
    """Shows a program's output in whole lines."""

    def __init__(self, progress: Progress) -> None:
        self._progress, self._rest = progress, ""

    def write(self, text: str) -> None:
        lines, newline, self._rest = (self._rest + text).rpartition("\n")
        if newline:
            self._progress.is_postponed = True
            show(lines)
        if len(self._rest) > MAX_LINE_LENGTH:
            self.close()

    def close(self) -> None:
        if self._rest:
            show(self._rest)
        self._rest = ""
