"""``distlab serve`` prints the path of the latest report, which needs no server."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from ..errors import ParameterError
from . import store
from .status import Parser
from .terminal import show


def main(arguments: Sequence[str]) -> int:
    """Print the absolute path of the latest test's report, and return the exit status."""
    parser = Parser(prog="distlab serve", description="Print the path of the latest report, to open in a browser.")
    parser.add_argument("--store", default=store.DEFAULT, metavar="DIR", help="folder of the results (default: store)")
    for names in (("-b", "--host"), ("-p", "--port")):
        parser.add_argument(*names, help="ignored, because the report needs no server")
    report = Path(parser.parse_args(arguments).store, store.LATEST, store.REPORT)
    if not report.is_file():
        raise ParameterError("--store", problem=f"{report} does not exist; distlab test writes it when a test ends")
    show(str(report.resolve()))
    return 0
