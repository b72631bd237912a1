"""Builds solutions of assignments, and runs single tests on them in this process."""

import importlib
import inspect
import sys
import tempfile
import warnings
from pathlib import Path

import pytest

from distlab.course.assignments import catalog
from distlab.errors import NoEffectWarning
from distlab.errors.no_verdict import NoVerdict, judged_together
from distlab.experiments.plugin import seed_of
from support.paths import PYTHON_TESTS

SOLUTIONS = PYTHON_TESTS / "course" / "assignments" / "solutions"


def source(name, solution="reference", *edits):
    """Return the text of a solution, after each edit ``(old, new)``."""
    text = (SOLUTIONS / name / f"{solution}.py").read_text(encoding="utf-8")
    for old, new in edits:
        assert old in text, f"{name}/{solution}.py does not contain {old!r}"
        text = text.replace(old, new)
    return text


def submit(name, text, folder):
    """Write a handout with this solution, and return its folder."""
    catalog.hand_out(name, folder)
    (folder / catalog.SOLUTION).write_text(text, encoding="utf-8")
    return folder


def failure(name, text, test, tmp_path, base=0):
    """Run one test with the grader's seeds, and return its first exception, a ``NoVerdict``, or None."""
    folder = str(submit(name, text, Path(tempfile.mkdtemp(dir=tmp_path))))
    sys.path.insert(0, folder)
    try:
        function = getattr(importlib.import_module("test_solution"), test)
        (runs,) = (it.kwargs["runs"] for it in function.pytestmark if it.name == "distlab")
        takes_seed = bool(inspect.signature(function).parameters)
        vacuous = []
        for run in range(runs):
            try:
                # A wrong solution may leave its disk unused. That warning costs a student no points.
                with judged_together() as reasons, warnings.catch_warnings(action="ignore", category=NoEffectWarning):
                    function(*[seed_of(f"{catalog.TESTS}::{test}", run, base)] * takes_seed)
            except (Exception, pytest.fail.Exception) as error:
                return error
            vacuous.append(reasons)
        return NoVerdict(*vacuous[0]) if all(vacuous) else None
    finally:
        sys.path.remove(folder)
        for module in ("solution", "test_solution"):
            sys.modules.pop(module, None)
