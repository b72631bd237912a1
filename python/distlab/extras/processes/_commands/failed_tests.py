"""Finds the names of failed tests in a program's output, and tabulates how often each has failed."""

from __future__ import annotations

import re

from .messages import JUNIT_FAILURE, plain_lines

MAX_NAMES = 10_000
"""The number of failed tests that are kept of one run."""

MAX_ROWS = 50
"""The number of tests in a report."""

_MAX_LINE = 1000
_HINTS = ("FAIL", "ERROR", "not ok", "\u2716", ") ", "MethodSource")
_FORMATS = [
    r"--- FAIL: (\S+)",  # Go; the program's own output may precede it
    r"^(?:FAILED|ERROR) (\S+\.py(?:::[^\s\[]+(?:\[.*?\])?)?)(?: - |$)",  # pytest
    r"^(?:FAIL|ERROR): \w+ \((\w+\.[\w.]+)\)",  # unittest
    r"^test (\S+)(?: - should panic)? \.\.\. FAILED$|^(\S+) --- FAILED$",  # Rust
    r"^\[  FAILED  \] ([\w/]+\.[\w/]+)",  # GoogleTest
    r"^ *not ok \d+ (?:- )?(?!.*(?i:# (?:todo|skip)))(.+)",  # TAP
    r"^ *\u2716 (.+) \([\d.]+ms\)$",  # Node.js
    r"^(?:\[ERROR\] )?(\S+) +(?:-- )?Time elapsed: .*<<< (?:FAILURE|ERROR)!$",  # Maven
    JUNIT_FAILURE,
]
_RUST_SUMMARY = re.compile(r"\nfailures:\n((?:    .+\n)++)\ntest result: ")  # with --nocapture, the only list
_FAILED = re.compile("|".join(_FORMATS))


class FailedTests:
    """Collects names from an output that arrives in pieces."""

    def __init__(self) -> None:
        self._names: dict[str, None] = {}
        self._unfinished = ""

    def add(self, text: str) -> None:
        """Read the next piece."""
        whole, _, rest = (self._unfinished + text).rpartition("\n")
        self._unfinished = rest[:_MAX_LINE]
        for line in _lines_with_hints(whole):
            if len(self._names) < MAX_NAMES and (match := _FAILED.search(plain_lines(line[:_MAX_LINE])[0])):
                self._names[".".join(filter(None, match.groups()))] = None

    def names(self, kept: str) -> tuple[str, ...]:
        """End the output, of which ``kept`` was kept, and return the names in sorted order."""
        self.add("\n")
        listed = [line.strip() for lines in _RUST_SUMMARY.findall(kept) for line in lines.splitlines()]
        return tuple(sorted({*self._names, *listed})[:MAX_NAMES])


def _lines_with_hints(text: str) -> list[str]:
    """Return the lines that may name a failed test. Plain searches keep long logs cheap."""
    lines = []
    for hint in _HINTS:
        end = 0
        while (found := text.find(hint, end)) >= 0:
            start, end = text.rfind("\n", 0, found) + 1, text.find("\n", found) + 1 or len(text)
            if hint != ") " or text[start:found].isdigit():
                lines.append(text[start:end])
    return lines


def rate_table(tests: dict[str, list[int]], unnamed: list[int], total: int) -> str:
    """Tabulate the failing seeds of each test, and those that name no test, among ``total`` seeds with a verdict."""
    rows = sorted(tests.items(), key=lambda row: len(row[1]) == total)  # flaky tests are the last to be left out
    shown = sorted(rows[:MAX_ROWS], key=lambda row: -len(row[1]))
    if unnamed:
        shown.append(("(the output names no test)", unnamed))
    cells = [("seeds", "rate", "first seed", "test")]
    cells += [(f"{len(seeds)} of {total}", _percent(len(seeds), total), str(seeds[0]), name) for name, seeds in shown]
    widths = [*(max(len(row[column]) for row in cells) for column in range(3)), 0]
    lines = ["  ".join(map(str.rjust, row, widths)) for row in cells]
    if omitted := len(rows[MAX_ROWS:]):
        lines.append(f"and {omitted} more (see failed_tests of the result, or the logs)")
    return "\n  ".join(["Failure rates (a crash or a hang ends a seed before its later tests):", *lines])


def _percent(count: int, total: int) -> str:
    share = 100 * count / total
    return f"{share:.2g} %" if share < 10 else f"{share if count == total else min(share, 99):.0f} %"
