"""The command ``distlab sheets``, which writes an exercise sheet for each student, and a key."""

from __future__ import annotations

import csv
import io
import secrets
import unicodedata
from collections.abc import Sequence
from importlib.util import find_spec
from pathlib import Path

from .. import units
from .._compat._saved import written
from .._support._text_files import ENCODING_HELP
from ..course.practice import sheets
from ..course.practice.exercises import Exercise
from ..errors import ParameterError
from .report.grades import as_text
from .roster import MAX_STUDENTS, read_students
from .status import Parser
from .terminal import show

MAX_PROBLEMS = 50


def _parser() -> Parser:
    parser = Parser(prog="distlab sheets", description="Write a sheet of exercises for each student, and a key.")
    parser.add_argument("folder", type=Path, metavar="DIR", help="a new or empty folder")
    parser.add_argument(
        "--students",
        default="1",
        metavar="N|FILE",
        help=f"their number (default 1, at most {MAX_STUDENTS:,}), a text file with one name on each line, or a table",
    )
    parser.add_argument(
        "--column",
        nargs="+",
        action="extend",
        default=[],
        help="the heading of the names in a CSV or TSV table, or their column's number if it has no headings; "
        "several columns are joined, and 0 takes whole lines",
    )
    parser.add_argument("--encoding", metavar="NAME", help=ENCODING_HELP)
    parser.add_argument(
        "--kinds",
        nargs="+",
        action="extend",
        metavar="KIND",
        help=f"the problems of a sheet, at most {MAX_PROBLEMS}; a kind may be repeated "
        f"(default: {' '.join(Exercise.kinds)}). Where a kind has several tasks, name a variant to give all "
        f"students the same one: {' '.join(Exercise.variants)}",
    )
    parser.add_argument(
        "--seed",
        default="random",
        metavar="N|random",
        help="by default a secret one, which only the key shows; pass that to write the same sheets again, or more",
    )
    parser.add_argument("--format", choices=("html", "notebook"), default="html", help="default: html, for printing")
    parser.add_argument("--check", action="store_true", help="let notebooks check answers, which reveals solutions")
    parser.add_argument("--no-figures", action="store_true", help="leave out the diagrams; the text is sufficient")
    return parser


def _seed(given: str) -> int:
    if given.lower() == "random":
        return secrets.randbits(128)
    try:
        return int(given)
    except ValueError:
        raise ParameterError("--seed", given, "an integer, or 'random'") from None


def _file_stem(number: int, student: str) -> str:
    """Return a name that is valid on every platform, of the letters, marks and digits in a student's name."""
    kept = "".join(character if unicodedata.category(character)[0] in "LMN" else " " for character in student)
    return "-".join([f"{number:03}", *kept.split()])[:50]


def _seed_table(drawn: Sequence[sheets.Sheet]) -> str:
    text = io.StringIO()
    writer = csv.writer(text, quoting=csv.QUOTE_NONNUMERIC)
    writer.writerow(["name", "problem", "kind", "seed"])
    for sheet in drawn:
        for number, problem in enumerate(sheet.problems, 1):
            writer.writerow([as_text(sheet.student), number, problem.kind, problem.seed])
    return text.getvalue()


def main(arguments: Sequence[str]) -> int:
    """Run ``distlab sheets``."""
    parser = _parser()
    options = parser.parse_args(arguments)
    folder, seed = options.folder, _seed(options.seed)
    students = read_students(options.students, options.column, options.encoding)
    words = " ".join(options.kinds or Exercise.kinds).replace(",", " ").split()
    kinds = [units.choice(word, "--kinds", Exercise.kinds + Exercise.variants) for word in words]
    units.whole(len(kinds), "--kinds", f"1 to {MAX_PROBLEMS} problems", least=1, most=MAX_PROBLEMS)
    if options.check and options.format != "notebook":
        parser.error("--check needs --format notebook")
    if folder.exists() and (not folder.is_dir() or any(folder.iterdir())):
        raise ParameterError("DIR", str(folder), "a new or empty folder, so that no earlier key is lost")
    figures = not options.no_figures
    if figures and not find_spec("matplotlib"):
        figures = False
        show('the sheets have no diagrams, which need matplotlib: pip install "distlab[plot]"')

    (folder / "students").mkdir(parents=True)
    drawn, articles = [sheets.draw_sheet(student, kinds, seed) for student in students], []
    written(sheets.page("Key", [sheets.key_cover(kinds, seed), *map(sheets.key, drawn)]), folder / "key.html")
    written(_seed_table(drawn), folder / "seeds.csv")
    for number, sheet in enumerate(drawn, 1):
        stem = _file_stem(number, sheet.student)
        if options.format == "notebook":
            written(sheets.notebook(sheet, figures=figures, checks=options.check), folder / f"students/{stem}.ipynb")
        else:
            articles.append(sheets.questions(sheet, figures=figures))
            written(sheets.page(sheet.student, articles[-1:]), folder / f"students/{stem}.html")
    show(f"hand out the files in {folder / 'students'}")
    if articles:
        written(sheets.page("Exercises", articles), folder / "all.html")
        show(f"or print them together from {folder / 'all.html'}")
    show(f"keep {folder / 'key.html'} and {folder / 'seeds.csv'} to yourself")
    return 0
