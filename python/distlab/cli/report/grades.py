"""The result of grading one submission, and its page."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import quote

from ..._core import __version__
from ..._support._printable import printable_name
from ...course.assignments.grading import Result, Settings
from ...widgets._pages.page import Html, Outcome, banner, join, note, row, table, tag, write_page

REPORT = "report.html"

NO_VERDICT = "These tests have found no mistake, but could not show their claim. They give no points."

_CONVERTED = re.compile(
    r"[\W\d]|(true|false)\s*$|(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*\W*\d[\W\d]*$", re.IGNORECASE
)
"""The beginnings of cells that a spreadsheet may read as a formula, a number, a boolean or a date."""


@dataclass(frozen=True)
class Graded:
    """A submission's name, its absolute path, its folder in the output, and the result of each test."""

    name: str
    submission: Path
    folder: Path
    results: Sequence[Result]

    @property
    def score(self) -> int:
        return sum(it.points for it in self.results)

    @property
    def maximum(self) -> int:
        return sum(it.test.points for it in self.results)

    @property
    def remark(self) -> str:
        """The reason why tests were not run, or else the numbers of those that did not pass."""
        if self.results[-1].outcome == "not run":
            return self.results[-1].detail.partition("\n")[0]
        counts = Counter(it.outcome for it in self.results if it.outcome != "passed")
        return ", ".join(f"{outcome}: {count}" for outcome, count in counts.items())


def as_text(cell: str) -> str:
    """Return a cell of a CSV file that a spreadsheet keeps as text."""
    return ("'" if _CONVERTED.match(cell) else "") + printable_name(cell)


def write_report(graded: Graded, settings: Settings) -> None:
    """Write a page with the points of each test, and each failure with links to its replay and pictures."""
    outcomes = {result.outcome for result in graded.results} - {"passed"}
    colour: Outcome = "invalid" if outcomes - {"no verdict"} else "unknown" if outcomes else "valid"
    limits = f"{settings.seconds:g} s of CPU time for each test, {settings.memory_bytes / 1e9:g} GB of memory"
    summary = join(
        banner(colour, f"{graded.score} of {graded.maximum} points", graded.remark),
        note(f"Graded by distlab {__version__} with the seeds of pytest --dl-base={settings.base}; {limits}."),
    )
    rows, failures, undecided = [], list[Html](), list[Html]()
    for result in graded.results:
        test, has_detail = result.test, result.outcome not in ("passed", "not run")
        name = tag("a", test.name, href=f"#{test.name}") if has_detail else test.name
        cells = [name, f"{result.points}/{test.points}", result.outcome, test.summary]
        rows.append(row(cells, None if result.outcome in ("passed", "no verdict") else "blamed"))
        if has_detail:
            section = undecided if result.outcome == "no verdict" else failures
            section += [tag("h3", test.name, id=test.name), _links(graded.folder, test.name), tag("pre", result.detail)]
    if graded.results[-1].outcome == "not run":
        failures.append(tag("pre", graded.results[-1].detail))
    sections = {"Tests": table(["test", "points", "outcome", "claim"], rows), "Failures": join(*failures)}
    if undecided:
        sections["No verdict"] = join(note(NO_VERDICT), *undecided)
    write_page(graded.folder / REPORT, f"{settings.assignment}: {graded.name}", summary, sections)


def _links(folder: Path, test: str) -> Html:
    files = sorted(it for it in folder.glob(f"failures/*-{test}-*/*") if it.suffix in (".html", ".py"))
    return tag("nav", *(tag("a", it.name, href=quote(bytes(it.relative_to(folder)))) for it in files))
