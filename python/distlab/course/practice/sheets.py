"""Exercise sheets for a class, as pages to print or as notebooks, and their key."""

from __future__ import annotations

import base64
import hashlib
import io
import json
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from html import escape

from ..._support._extras import optional
from ..._support._printable import printable
from ..._support._tables import html_of, table
from ...notebooks._manual import Cell, notebook_of
from .exercises import Exercise, graded_exercise

INSTRUCTIONS = (
    "Type each answer between the quotes in the cell below its problem. Give only the values, in the order of the "
    "question and separated by commas, or `none`. A number may have a unit."
)
STYLE = """
body { font: 10pt/1.3 system-ui, sans-serif; max-width: 46em; margin: 1em auto; padding: 0 1em }
h1 { font-size: 1.4em } h2 { font-size: 1.1em; margin-bottom: 0.3em } p { margin: 0.3em 0 }
table { border-collapse: collapse; margin: 0.5em 0 }
th, td { border: 1px solid #999; padding: 0.1em 0.5em; text-align: left }
img { max-width: 100%; max-height: 12em } section { break-inside: avoid } article + article { break-before: page }
.blank { margin-top: 3em; border-bottom: 1px solid } .solution { border-left: 3px solid #999; padding-left: 1em }
"""


@dataclass(frozen=True)
class Sheet:
    """The problems of one student."""

    student: str
    problems: Sequence[Exercise]

    def numbered(self) -> Iterator[tuple[str, Exercise]]:
        """Yield each problem with its heading, which names the task if its kind has several."""
        for number, problem in enumerate(self.problems, 1):
            topic = problem._topic
            task = f" ({topic.variant_of(problem.data)})" if topic.variant_of else ""
            yield f"{number}. {topic.title}{task}", problem


def draw_sheet(student: str, kinds: Sequence[str], seed: int) -> Sheet:
    """Draw different problems of these kinds. They do not depend on the other students, so the class may change."""
    problems: list[Exercise] = []
    for kind in kinds:
        # A student must get the same problems from a stored seed, so this text never changes.
        candidates = (graded_exercise(kind, drawn) for drawn in _seeds(f"{seed} {kind} {printable(student)}"))
        problems.append(next(new for new in candidates if all(new.data != earlier.data for earlier in problems)))
    return Sheet(student, problems)


def _seeds(text: str) -> Iterator[int]:
    digest = text.encode()
    while True:
        digest = hashlib.sha256(digest).digest()
        yield int.from_bytes(digest[:4])


def _call(problem: Exercise) -> str:
    return f'dl.exercise("{problem.kind}", seed={problem.seed})'


def _figure(problem: Exercise) -> str:
    """Return the figure of a question as a PNG file in Base64. Logs get none, as their table shows the same."""
    if not problem._topic.figure or "logs" in problem.data:
        return ""
    figure, file = optional("matplotlib.figure", "plot").Figure((6.4, 2.2), layout="constrained"), io.BytesIO()
    problem.plot(figure.subplots())
    figure.savefig(file, format="png", dpi=130)
    return base64.b64encode(file.getvalue()).decode()


def page(title: str, articles: Iterable[str]) -> str:
    """Return an HTML file that needs no others. In print, each article starts a new page."""
    head = f'<meta charset="utf-8"><title>{escape(title)}</title><style>{STYLE}</style>'
    body = "\n".join(f"<article>{article}</article>" for article in articles)
    return f'<!DOCTYPE html>\n<html lang="en"><head>{head}</head><body>{body}</body></html>\n'


def questions(sheet: Sheet, *, figures: bool) -> str:
    """Return the HTML of a sheet, without its answers and seeds."""
    parts = [f"<h1>Exercises for {escape(sheet.student)}</h1>"]
    for heading, problem in sheet.numbered():
        parts += [f"<section><h2>{escape(heading)}</h2>", html_of(problem.question)]
        if figures and (png := _figure(problem)):
            parts.append(f'<img alt="The question as a diagram" src="data:image/png;base64,{png}">')
        parts.append(f'<p class="blank">Answer of {escape(sheet.student)}:</p></section>')
    return "\n".join(parts)


def key_cover(kinds: Sequence[str], seed: int) -> str:
    """Return the HTML of the key's first page. It alone has the seed, so students may get their own pages."""
    flags = escape(f"--seed {seed} --kinds {' '.join(kinds)}")
    return (
        "<h1>Key</h1><p>Keep this page secret. For the same names, these flags of <code>distlab sheets</code> write "
        f"the same sheets again, and further names get sheets of their own:</p><p><code>{flags}</code></p>"
    )


def key(sheet: Sheet) -> str:
    """Return the HTML of a sheet's answers, and then of each question with its solution and its typical mistakes."""
    answers = [(heading, problem._form.show(problem.answer), _call(problem)) for heading, problem in sheet.numbered()]
    parts = [f"<h1>Key for {escape(sheet.student)}</h1>", table(("problem", "answer", "in Python"), answers)]
    for heading, problem in sheet.numbered():
        mistakes = [(problem._form.show(answer), mistake) for mistake, answer in problem.mistakes.items()]
        parts += [
            f"<section><h2>{escape(heading)}</h2>{html_of(problem.question)}",
            f'<div class="solution">{html_of(problem.solution)}',
            f"{table(('wrong answer', 'result of'), mistakes)}</div></section>",
        ]
    return "\n".join(parts)


def notebook(sheet: Sheet, *, figures: bool, checks: bool) -> str:
    """Return a sheet as a notebook file, with a cell for each answer. Only with ``checks`` does it contain seeds."""

    def code(source: str) -> Cell:
        return {"cell_type": "code", "execution_count": None, "source": source, "outputs": []}

    # In an indented block, no character of the name is markup.
    title = f"# Exercises\n\n    {sheet.student}\n\n{INSTRUCTIONS}"
    cells: list[Cell] = [{"cell_type": "markdown", "source": title}]
    if checks:
        cells.append(code("import distlab as dl"))
    for number, (heading, problem) in enumerate(sheet.numbered(), 1):
        question: Cell = {"cell_type": "markdown", "source": f"## {heading}\n\n{html_of(problem.question)}"}
        if figures and (png := _figure(problem)):
            question["source"] += f"\n\n![The question as a diagram](attachment:{number}.png)"
            question["attachments"] = {f"{number}.png": {"image/png": png}}
        check = f"\n{_call(problem)}.check(answer_{number})" if checks else ""
        cells += [question, code(f'answer_{number} = ""{check}')]
    return json.dumps(notebook_of(cells), indent=1, ensure_ascii=False) + "\n"
