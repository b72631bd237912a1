"""The table of scores, in which ``distlab grade`` adds or replaces the rows that it has graded, and keeps all else."""

from __future__ import annotations

import csv
import io
import os
import re
import sys
from collections.abc import Collection, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from .._compat._saved import write_whole
from .._compat.migrations.formats import upgraded_scores
from .._core import LogParser
from .._support._text_files import TextFile
from ..course.assignments import catalog
from ..course.assignments.grading import Settings
from ..errors import ParameterError
from .report.grades import REPORT, Graded, as_text

SCORES = "scores.csv"


@dataclass
class Scores:
    """The cells of a table, including the rows and columns that the teacher has added."""

    out: Path
    settings: Settings
    header: list[str]
    rows: list[list[str]]

    @classmethod
    def read(cls, out: Path, settings: Settings, encoding: str | None) -> Scores:
        """Return the table in a folder, or an empty one. Refuse a table of another assignment or seed."""
        tests = [test.name for test in catalog.criteria(settings.assignment)]
        columns = ["name", "score", "maximum", *tests, "remark", "report", "submission", "seed"]
        try:
            text = TextFile(out / SCORES, encoding, parameter="--out").read(sys.maxsize)
        except FileNotFoundError:
            text = ""
        found, stray = LogParser.csv_rows(text, ",")
        if stray is not None:
            raise _refusal(out, f"is not a CSV file (line {stray} has a stray quote)")
        table = [list(cells) for _, cells in found if len(cells) > 1 or any(cells)] or [columns]
        width = max(map(len, table))
        header, *rows = upgraded_scores([row + [""] * (width - len(row)) for row in table], out)
        if missing := [column for column in columns if column not in header]:
            raise _refusal(out, f"is not a table of {settings.assignment}, since it has no column {missing[0]!r}")
        scores = cls(out, settings, header, rows)
        if seeds := set(scores.column("seed")) - {"", str(settings.base)}:
            raise _refusal(out, f"has the scores of --seed {min(seeds)}, not of {settings.base}")
        return scores

    def column(self, heading: str) -> list[str]:
        """Return the cells below a heading, without the apostrophe that a spreadsheet may have removed."""
        return [_plain(row[self.header.index(heading)]) for row in self.rows]

    def index_of(self, submission: Path, name: str) -> int | None:
        """Return the index of a submission's row. Its name decides only where a row has no path."""
        paths, wanted = self.column("submission"), _plain(self._path_cell(submission))
        if wanted in paths:
            return paths.index(wanted)
        keys, key = list(zip(paths, self.column("name"), strict=True)), ("", _plain(as_text(name)))
        return keys.index(key) if key in keys else None

    def name_of(self, submission: Path, shortest: str, others: Collection[str]) -> str:
        """Return the name of a submission's row, or else an end of its path that no row and none of ``others`` has."""
        names, paths = self.column("name"), self.column("submission")
        if (wanted := _plain(self._path_cell(submission))) in paths:
            return names[paths.index(wanted)]
        # Beside "ann/hw" and "bob/hw", a late submission is "carl/hw" and not "hw".
        reported = [name for name, report in zip(names, self.column("report"), strict=True) if report]
        least = max(shortest.count("/"), min((name.count("/") for name in reported), default=0)) + 1
        taken = {name for name, path in zip(names, paths, strict=True) if path}
        ends = ("/".join(submission.parts[-count:]) for count in range(least, len(submission.parts)))
        return next((end for end in ends if _plain(as_text(end)) not in taken and end not in others), str(submission))

    def folders(self) -> list[str]:
        """Return the name of the folder with each row's report; empty if it has none."""
        matches = (re.fullmatch(rf"([\w-]+)/{REPORT}", report) for report in self.column("report"))
        return [match[1] if match else "" for match in matches]

    def put(self, graded: Graded) -> None:
        """Set the cells of a submission's row, which is added if needed."""
        if (index := self.index_of(graded.submission, graded.name)) is None:
            index = len(self.rows)
            self.rows.append([""] * len(self.header))
            self.rows[index][self.header.index("name")] = as_text(graded.name)
        cells = {
            "score": graded.score,
            "maximum": graded.maximum,
            **{result.test.name: result.points for result in graded.results},
            "remark": as_text(graded.remark),
            "report": f"{graded.folder.name}/{REPORT}",
            "submission": self._path_cell(graded.submission),
            "seed": self.settings.base,
        }
        for heading, cell in cells.items():
            self.rows[index][self.header.index(heading)] = str(cell)

    def write(self, *, is_marked: bool) -> None:
        """Replace the file. All cells but integers are quoted, so that a spreadsheet keeps them as text."""
        text = io.StringIO()
        writer = csv.writer(text, quoting=csv.QUOTE_NONNUMERIC)
        for row in (self.header, *self.rows):
            writer.writerow(int(cell) if re.fullmatch("0|[1-9][0-9]{0,19}", cell) else cell for cell in row)
        write_whole(self.out / SCORES, text.getvalue().encode("utf-8-sig" if is_marked else "utf-8"))

    def _path_cell(self, submission: Path) -> str:
        """Return a path relative to the folder around the output, so that the course's folder may move."""
        return as_text(os.path.relpath(submission, self.out.resolve().parent))


def record(graded: Graded, out: Path, settings: Settings, encoding: str | None) -> None:
    """Put a submission into the table. That is read again, since the teacher or another grader may have changed it."""
    with _locked(out):
        scores = Scores.read(out, settings, encoding)
        scores.put(graded)
        scores.write(is_marked=encoding is not None)  # a byte order mark overrules --encoding at the next reading


@contextmanager
def _locked(folder: Path) -> Iterator[None]:
    import fcntl  # Windows lacks it

    descriptor = os.open(folder, os.O_RDONLY)
    try:
        with suppress(OSError):  # some network file systems have no locks
            fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield
    finally:
        os.close(descriptor)


def _plain(cell: str) -> str:
    return cell.removeprefix("'")


def _refusal(out: Path, reason: str) -> ParameterError:
    problem = f"{out / SCORES} {reason}. It is kept as it is; to begin a new table, name another folder"
    return ParameterError("--out", str(out), "another folder", problem)
