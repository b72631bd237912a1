"""The process that runs pytest on one submission: ``python -m distlab.course.assignments.worker LIMIT... ARGUMENT...``.

The limits are its bytes of memory, and the seconds of CPU time for the import and for each test.
It reports to the grader with one line of JSON, ``[test, outcome, detail]``, after the collection and after each test.
"""

from __future__ import annotations

import faulthandler
import json
import os
import signal
import sys
from typing import TextIO

import pytest

MAX_FILE_BYTES = 256 * 2**20
MAX_TIMER_SECONDS = 1e8
"""The longest timer that macOS accepts."""
MAX_DETAIL = 20_000
"""The maximum length of a failure's text. Of a longer one, the beginning and the end are kept."""


class _Reporter:
    """A pytest plugin that reports outcomes. A skip or an expected failure counts as a failure."""

    def __init__(self, stream: TextIO, test_seconds: float) -> None:
        self._stream, self._test_seconds = stream, test_seconds
        self._problems: list[str] = []
        self._has_failed = False  # whether one of them is more than a missing verdict

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        if not report.passed:
            self._add_problem(report)

    def pytest_collection_finish(self, session: pytest.Session) -> None:
        if session.items or self._problems:
            self._send("")

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if not report.passed:
            self._add_problem(report)
        if report.when == "teardown":
            self._send(report.nodeid.rpartition("::")[2])

    def _add_problem(self, report: pytest.CollectReport | pytest.TestReport) -> None:
        self._problems.append(report.longreprtext)
        self._has_failed |= not getattr(report, "distlab_no_verdict", False)

    def _send(self, test: str) -> None:
        _limit_cpu_time(self._test_seconds)
        detail = "\n".join(self._problems)
        if len(detail) > MAX_DETAIL:
            detail = f"{detail[: MAX_DETAIL // 2]}\n...\n{detail[-MAX_DETAIL // 2 :]}"
        outcome = "failed" if self._has_failed else "no verdict" if self._problems else "passed"
        print(json.dumps([test, outcome, detail]), file=self._stream, flush=True)
        self._problems, self._has_failed = [], False


def _limit_cpu_time(seconds: float) -> None:
    """Let SIGPROF end this process after so much further CPU time. Unlike a handler in Python, it stops native code."""
    signal.setitimer(signal.ITIMER_PROF, min(seconds, MAX_TIMER_SECONDS))


def _set_limits(memory_bytes: int) -> None:
    import resource  # Windows lacks it

    limits = {resource.RLIMIT_CORE: 0, resource.RLIMIT_FSIZE: MAX_FILE_BYTES}
    if sys.platform == "linux":
        limits[resource.RLIMIT_AS] = memory_bytes
    for kind, wanted in limits.items():
        hard = resource.getrlimit(kind)[1]
        limit = wanted if hard == resource.RLIM_INFINITY else min(wanted, hard)
        resource.setrlimit(kind, (limit, limit))


def main(memory_bytes: str, import_seconds: str, test_seconds: str, *arguments: str) -> int:
    """Run pytest within the limits, and discard what the solution prints."""
    _set_limits(int(memory_bytes))
    faulthandler.enable(2)
    for number in (signal.SIGTERM, signal.SIGPROF):
        signal.signal(number, signal.SIG_DFL)
        faulthandler.register(number, 2, all_threads=False, chain=True)  # logs the line at which a solution hangs
    _limit_cpu_time(float(import_seconds))
    with os.fdopen(os.dup(1), "w") as stream:
        null = os.open(os.devnull, os.O_RDWR)
        for descriptor in (0, 1):
            os.dup2(null, descriptor)
        sys.stderr = sys.stdout
        return pytest.main(list(arguments), plugins=[_Reporter(stream, float(test_seconds))])


if __name__ == "__main__":
    os._exit(main(*sys.argv[1:]))  # does not wait for a solution's threads
