"""Finds the assignments in ``handouts/``, reads the points of their tests, and writes their files for students."""

from __future__ import annotations

import ast
import os
from dataclasses import dataclass
from pathlib import Path
from threading import Lock

from ... import units
from ..._compat._saved import write_whole

HANDOUTS = Path(__file__).resolve().with_name("handouts")
SOLUTION, TESTS, CONFIGURATION = "solution.py", "test_solution.py", "pytest.ini"

_PARSING = Lock()
"""The grader has several threads, and ``ast.parse`` of Python 3.11 is not thread-safe."""


@dataclass(frozen=True)
class Criterion:
    """A test of an assignment: the name of its function, its points, and the first line of its docstring."""

    name: str
    points: int
    summary: str


def names() -> list[str]:
    """Return the names of all assignments."""
    return sorted(it.parent.name for it in HANDOUTS.glob(f"*/{TESTS}"))


def criteria(name: str) -> list[Criterion]:
    """Return the tests of an assignment in order. Their file is only parsed, since importing it needs a solution."""
    with _PARSING:
        functions = [it for it in ast.parse(_read(name, TESTS)).body if isinstance(it, ast.FunctionDef)]
    return [
        Criterion(it.name, ast.literal_eval(call.args[0]), (ast.get_docstring(it) or "").partition("\n")[0])
        for it in functions
        for call in it.decorator_list
        if isinstance(call, ast.Call) and ast.unparse(call.func) == "points"
    ]


def files(name: str) -> dict[str, str]:
    """Return the text of each file that a student receives."""
    rows = "".join(f"| `{it.name}` | {it.points} | {it.summary} |\n" for it in criteria(name))
    table = f"## Points\n\n| test | points | claim |\n|---|---|---|\n{rows}"
    return {
        "README.md": "\n".join([_read(name, "README.md"), table, (HANDOUTS / "rules.md").read_text("utf-8")]),
        SOLUTION: _read(name, SOLUTION),
        TESTS: _read(name, TESTS),
        CONFIGURATION: (HANDOUTS / CONFIGURATION).read_text("utf-8"),
    }


def hand_out(name: str, folder: Path) -> list[str]:
    """Write the files that a folder lacks, and return the names of the existing ones that differ from the handout."""
    contents, kept = files(name), []
    folder.mkdir(parents=True, exist_ok=True)
    for file, text in contents.items():
        path = folder / file
        if not os.path.lexists(path):
            write_whole(path, text.encode())
        elif not path.is_file() or path.read_bytes() != text.encode():
            kept.append(file)
    return kept


def _read(name: str, file: str) -> str:
    return (HANDOUTS / units.exact_choice(name, "assignment", names()) / file).read_text("utf-8")
