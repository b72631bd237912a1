"""The command ``distlab assignment``, which writes the files of an assignment for a student."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from ..course.assignments import catalog
from .status import Parser
from .terminal import show


def main(arguments: Sequence[str]) -> int:
    """Run ``distlab assignment``."""
    parser = Parser(
        prog="distlab assignment", description="Write a task, a skeleton and tests. No file is overwritten."
    )
    parser.add_argument("name", metavar="NAME", help=f"one of {', '.join(catalog.names())}")
    parser.add_argument("folder", type=Path, metavar="DIR", help="destination folder, which is created if needed")
    options = parser.parse_args(arguments)
    try:
        kept = catalog.hand_out(options.name, options.folder)
    except OSError as error:
        parser.error(f"cannot write to {options.folder}: {error.strerror}")
    for name in kept:
        show(f"kept {options.folder / name}, which differs from the handout; move it away to get the original")
    show(f"read {options.folder / 'README.md'}, and edit {catalog.SOLUTION}")
    show('to test it: pip install "distlab[assignments]", then run pytest in that folder')
    return 0
