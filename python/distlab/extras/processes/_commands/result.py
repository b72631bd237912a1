"""The results of a command's seeds, and their report."""

from __future__ import annotations

import textwrap
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Literal, Self

from ...._keys import PickledByKey
from ...._support._printable import printable, shell_command
from ....errors import NoVerdict
from .causes.cause import Cause
from .failed_tests import rate_table
from .messages import MAX_LENGTH, normalized

Outcome = Literal["passed", "failed", "unsupported", "no tests", "unconfirmed"]

MAX_LISTED = 10
"""The number of groups in a report, and of seeds, threads and lines of output in a group."""

DELAYED = "only with delayed connections: "
"""The start of the message of a failure that did not repeat when polling was slowed less."""

SLOWED = "only on a much slower processor: "
"""The same for a failure that did not repeat when threads worked at full speed."""

_DELAYED_ADVICE = (
    "This is a race, or a deadline that the delays have broken. Sleep in the busy loop, or add --max-pause 0."
)
_ADVICE = {
    "unsupported": "This says nothing about the program's correctness.",
    "no tests": "Check the folder, and the pattern that selects the tests.",
    "unconfirmed": "These seeds did not fail alone, or found a port in use. Seeds share files and ports: "
    "use $TMPDIR and port 0, or --jobs 1.",
}


@dataclass(frozen=True)
class SeedRun:
    """The run of one seed. :class:`CommandRuns` describes the fields."""

    seed: int
    outcome: Outcome
    message: str = ""
    time: float = 0.0
    output: str = field(default="", repr=False)
    threads: tuple[str, ...] = field(default=(), repr=False)
    notices: tuple[str, ...] = field(default=(), repr=False)
    repeats: bool | None = None
    unexplored: tuple[str, ...] = field(default=(), repr=False)
    paused_ns: int = field(default=0, repr=False)
    cause: Cause | None = field(default=None, repr=False)
    failed_tests: tuple[str, ...] = field(default=(), repr=False)
    changes_files: bool = field(default=False, repr=False)

    @property
    def key(self) -> tuple[Outcome, str]:
        """The value that the runs of a group share."""
        return self.outcome, normalized(self.message)


def grouped(runs: Iterable[SeedRun]) -> list[list[SeedRun]]:
    """Group runs by their outcome and normalized message. The largest group is first."""
    groups: dict[tuple[Outcome, str], list[SeedRun]] = {}
    for run in runs:
        groups.setdefault(run.key, []).append(run)
    return sorted(groups.values(), key=len, reverse=True)


@dataclass(repr=False)
class CommandRuns(PickledByKey):
    """The result of :func:`distlab.run_command`. Printing it gives the report of ``distlab run``.

    Attributes
    ----------
    runs, passed : int
        The number of seeds that ended, and of those that passed.
    failures : list
        The failed runs, in the order of their seeds. Each has ``seed``, ``outcome``, ``message``, ``output``, ``time``
        (virtual seconds), ``threads`` (their state in a deadlock or at the time limit) and ``repeats`` (whether it
        failed alike when it ran again, or None if it ran once). A run that was shrunk has a ``cause``, with the numbers
        of remaining ``switches`` (None if unknown) and ``pauses``, their descriptions ``steps``, the ``output`` with
        only those, the number of ``runs``, and the reason why shrinking ``stopped`` early, or None.
    groups : list of list
        The failures, grouped by their message without its numbers. The largest group is first.
    failed_tests : dict
        The failing seeds of each test that the output of a failure names, such as ``{"TestElection": [3, 17]}``.
    undecided : list
        The runs without a verdict. Their ``outcome`` is ``"unsupported"`` (by virtual time), ``"no tests"``, or
        ``"unconfirmed"`` (it failed beside other seeds but not alone, or only with slowed polling, or it found
        a port in use).
    notices : list of str
        The reasons why a run may not repeat.
    unexplored : tuple of str
        The kinds of schedules that no seed explores in this program. The report of a pass names them.
    stopped : str or None
        ``"interrupted"``, ``"max_failures"``, or ``"undecided"`` if none of the first seeds gave a verdict.
    ok : bool or None
        True if all requested seeds ran and passed, False if one failed, and otherwise None: there is no verdict.
        The result is true only in the first case.

    Notes
    -----
    The message of a failure is a failed test, panic, data race, assertion, sanitizer report or exception, and otherwise
    the exit status with the last line of output. The report shows the ten largest groups, and the failure rate of each
    test of Go, Rust, pytest, unittest, JUnit, GoogleTest, Node.js and TAP. The command that repeats a seed omits the
    values of variables that look like secrets.

    Two failures of each group shown run again alone, and all do if one ends differently. If seeds ran in parallel, the
    second message counts, and a pass gives no verdict: use ``TMPDIR`` and port 0, or one job. With one job, it remains
    a failure, which is marked as not repeating.

    A cause shows its last eight steps. Source lines of C, C++ and Rust need debug information (``-g``) and
    ``addr2line``. Python, Java and Node.js get none.

    In a deadlock and at the time limit, the output ends with the stacks of Go or Java, and with those of Python if core
    files are off (``ulimit -c 0``). A runtime with periodic timers, such as Java's, is never in a deadlock.

    An output keeps its first 100,000 and last 900,000 characters, and after 100 million in all only its last 2,000. A
    seed that prints more than a billion has no verdict.
    """

    _arguments: list[str]
    passed: int = 0
    failures: list[SeedRun] = field(default_factory=list)
    undecided: list[SeedRun] = field(default_factory=list)
    notices: list[str] = field(default_factory=list)
    stopped: str | None = None
    _interrupt: KeyboardInterrupt | None = None
    unexplored: tuple[str, ...] = ()

    @property
    def runs(self) -> int:
        return self.passed + len(self.failures) + len(self.undecided)

    @property
    def groups(self) -> list[list[SeedRun]]:
        return grouped(self.failures)

    @property
    def failed_tests(self) -> dict[str, list[int]]:
        seeds: dict[str, list[int]] = {}
        for run in self.failures:
            for name in run.failed_tests:
                seeds.setdefault(name, []).append(run.seed)
        return seeds

    @property
    def ok(self) -> bool | None:
        if self.failures:
            return False
        return True if self.passed and not self.undecided and self.stopped is None else None

    def __bool__(self) -> bool:
        return self.ok is True

    def raise_if_bad(self) -> Self:
        """Return the result if it is a pass. Raise ``AssertionError`` with the report, or :class:`NoVerdict`."""
        if self.ok is None:
            raise NoVerdict(repr(self))
        if not self.ok:
            raise AssertionError(repr(self))
        return self

    def command(self, seed: int) -> str:
        """Return the shell command that repeats a seed, in the command's folder or a copy of it."""
        return shell_command(["distlab", "run", "--seed", str(seed), *self._arguments])

    def __repr__(self) -> str:
        return self._report(MAX_LISTED)

    def _report(self, output_lines: int) -> str:
        parts = []
        for groups in (self.groups, grouped(self.undecided)):
            parts += [self._describe(group, output_lines) for group in groups[:MAX_LISTED]]
            if others := sorted(run.seed for group in groups[MAX_LISTED:] for run in group):
                parts.append(f"Other messages, {_seeds(others)}")
        if (tests := self.failed_tests) and (self.runs > 1 or len(tests) > 1):
            unnamed = [run.seed for run in self.failures if not run.failed_tests]
            parts.append(rate_table(tests, unnamed, self.passed + len(self.failures)))
        parts += [f"Note: {notice}" for notice in self.notices]
        if self.unexplored and self.passed and not self.failures:
            parts.append(f"Not explored: {'; '.join(self.unexplored)}")
        ending = {
            None: "",
            "interrupted": " (interrupted)" if self.failures else " (interrupted, so there is no verdict)",
            "max_failures": " (stopped at the limit of failures)",
            "undecided": " (the other seeds were not run)",
        }[self.stopped]
        return printable("\n\n".join([*parts, self._counts() + ending]))

    def _counts(self) -> str:
        text = f"{self.runs} seed{'s' * (self.runs != 1)}: {self.passed} passed, {len(self.failures)} failed"
        return text + (f", {len(self.undecided)} without a verdict" if self.undecided else "")

    def _describe(self, group: list[SeedRun], output_lines: int) -> str:
        run = next((run for run in group if run.repeats), group[0])
        lines = [_seeds([run.seed for run in group]), f"seed {run.seed} ended after {run.time:.3f} s of virtual time"]
        lines += [f"  | {line[:MAX_LENGTH]}" for line in _excerpt(run, output_lines)]
        lines += [f"  {thread}" for thread in run.threads[:MAX_LISTED]]
        if len(run.threads) > MAX_LISTED:
            lines.append(f"  and {len(run.threads) - MAX_LISTED} more threads")
        if run.outcome != "failed":
            lines.append(_DELAYED_ADVICE if run.message.startswith((DELAYED, SLOWED)) else _ADVICE[run.outcome])
        elif unstable := [run.seed for run in group if run.repeats is False]:
            lines.append(f"A second run ended differently for {_seeds(unstable)}")
            lines.append("The program has an input that the seed does not control, such as a file of an earlier run.")
        lines += run.cause.lines() if run.cause else []
        if run.paused_ns and run.outcome == "failed" and not run.cause:
            paused = f"This seed paused threads for {run.paused_ns / 1e6:.1f} ms, as a loaded machine does."
            lines.append(f"{paused} --shrink tells whether the failure needs that.")
        lines.append(f"repeat: {self.command(run.seed)}")
        title = "FAILED" if run.outcome == "failed" else "NO VERDICT"
        return f"{title}: {run.message}\n" + textwrap.indent("\n".join(lines), "  ")


def _seeds(seeds: list[int]) -> str:
    listed = ", ".join(map(str, seeds[:MAX_LISTED])) + ", ..." * (len(seeds) > MAX_LISTED)
    return f"{len(seeds)} seed{'s' * (len(seeds) != 1)}: {listed}"


def _excerpt(run: SeedRun, count: int) -> list[str]:
    """Return the lines of the output around the failure's message, or else the last ones before any stack dump."""
    lines = [line for line in run.output.partition("\n[distlab: stacks")[0].splitlines() if line.strip()]
    wanted = "DATA RACE" if run.message.startswith("DATA RACE") else run.message.split(": ", 1)[-1]
    found = next((index for index, line in enumerate(lines) if wanted in line), len(lines))
    return lines[max(0, min(found - 3, len(lines) - count)) :][:count]
