"""Reads a history from a file or from standard input, and detects its format."""

from __future__ import annotations

import re
import sys
from pathlib import Path
from typing import Any

from ..checkers import _history_text as texts
from ..checkers.history import History, Nil
from ..errors import HistoryError, ParameterError

FORMATS = {"edn": "a Jepsen log", "json": "JSON", "text": "the textbook notation"}
"""The description of each format, by its name."""

_JSON = re.compile(r'\s*(\[\s*)?\{\s*"[^"]*"\s*:')
_EDN = re.compile(r"(\s|,|;.*)*+([\[(](\s|,|;.*)*+)?([{^\])]|#_|#[\w.:/-]+\s*\{|\Z)")
_JEPSEN_TABLE = re.compile(r"\s:(invoke|ok|fail|info)\s|\t(invoke|ok|fail|info)\t")
_SUFFIXES = {".edn": "edn", ".json": "json", ".jsonl": "json", ".ndjson": "json"}


def detect_format(text: str, suffix: str = "") -> str:
    """Return the name of a text's format. The suffix of its file decides only if the content does not.

    Examples
    --------
    >>> [detect_format(it) for it in ('[{"process": 0}]', "[{:process 0}]", "[R(x,0) W(x,1)]")]
    ['json', 'edn', 'text']
    """
    if _JSON.match(text):
        return "json"
    if _EDN.match(text) or _JEPSEN_TABLE.search(texts.without_colors(text)):
        return "edn"
    return _SUFFIXES.get(suffix.lower(), "text")


def read_history(
    path: Path | None, format_name: str | None, *, initial: Any, nil: Nil | None, keyed: bool | None
) -> History:
    """Read a history from ``path``, or from standard input if it is None. Errors name the file and the format."""
    name = "standard input" if path is None else str(path)
    try:
        text = texts.text(sys.stdin.buffer.read(texts.MAX_BYTES + 1) if path is None else path, "")
    except OSError as error:
        raise ParameterError(name, problem=f"cannot read the history: {error.strerror}") from None
    except ParameterError as error:
        raise ParameterError(name, problem=str(error).removeprefix("source: ")) from None
    chosen = format_name or detect_format(text, "" if path is None else path.suffix)
    if chosen == "text" and (nil is not None or keyed is not None):
        raise ParameterError(name, problem=f"--nil and --keyed do not apply to {FORMATS[chosen]}")
    try:
        if chosen == "text":
            return History.parse(text, initial)
        read = History.from_edn if chosen == "edn" else History.from_jsonl
        # The line break keeps the reader from taking a short text for a path.
        return read(text if "\n" in text else f"{text}\n", initial, nil=nil or "nothing", keyed=keyed)
    except HistoryError as error:
        problem = str(error).removeprefix("history: ")
        problem = problem.replace("keyed=True", "--keyed").replace("keyed=False", "--no-keyed")
        raise HistoryError(name, problem=f"{problem} (read as {FORMATS[chosen]}; see --format)") from None
