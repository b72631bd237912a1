"""Reads a history from a file or from standard input, and detects its format."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple

from ..checkers import _history_csv as csv
from ..checkers import _history_text as texts
from ..checkers.history import History, Nil
from ..errors import HistoryError, ParameterError
from ..errors._tla import ADVICE, is_tla

FORMATS = {"edn": "a Jepsen log", "json": "JSON", "csv": "CSV", "text": "the textbook notation"}
"""The description of each format, by its name."""

_JSON = re.compile(r'\s*(\[\s*)?\{\s*"[^"]*"\s*:')
_EDN = re.compile(r"(\s|,|;.*)*+([\[(](\s|,|;.*)*+)?([{^\])]|#_|#[\w.:/-]+\s*\{|\Z)")
_JEPSEN_TABLE = re.compile(r"\s:(invoke|ok|fail|info)\s|\t(invoke|ok|fail|info)\t")
_TABLE_HEADER = re.compile(r'\s*+[\w "]*+([,;\t])[\w "]++(\1[\w "]++)++\r?\n')
_OPERATION = re.compile(r"\s*+[RWrw][a-zA-Z]\d")
_SUFFIXES = {".edn": "edn", ".json": "json", ".jsonl": "json", ".ndjson": "json", ".csv": "csv", ".tsv": "csv"}


def detect_format(text: str, suffix: str = "") -> str:
    """Return the name of a text's format. The suffix of its file decides only if the content does not.

    Examples
    --------
    >>> [detect_format(it) for it in ('[{"process": 0}]', "[{:process 0}]", "[R(x,0) W(x,1)]")]
    ['json', 'edn', 'text']
    """
    if _JSON.match(text):
        return "json"
    if csv.header(text):
        return "csv"
    if _EDN.match(text) or _JEPSEN_TABLE.search(texts.without_colors(text)):
        return "edn"
    return _SUFFIXES.get(suffix.lower(), "text")


class Source(NamedTuple):
    """The text of a history, with the name of its file and of its format."""

    name: str
    text: str
    format: str

    @classmethod
    def read(cls, path: Path | None, format_name: str | None, encoding: str | None) -> Source:
        """Read ``path``, or standard input if it is None, and detect the format unless it is given."""
        name = "standard input" if path is None else str(path)
        try:
            text = texts.read(sys.stdin.buffer, encoding) if path is None else texts.text(path, "", encoding)
        except OSError as error:
            raise ParameterError(name, problem=f"cannot read the history: {error.strerror}") from None
        except ParameterError as error:
            raise ParameterError(name, problem=error._message(without="source")) from None
        return cls(name, text, format_name or detect_format(text, "" if path is None else path.suffix))

    @contextmanager
    def naming_errors(self) -> Iterator[None]:
        """Add the file and the format to the errors of a reader."""
        try:
            yield
        except HistoryError as error:
            if is_tla(self.text):
                raise HistoryError(self.name, problem=f"this is not a history; {ADVICE}") from None
            has_header = _TABLE_HEADER.match(self.text) and not _OPERATION.match(self.text)
            if self.format == "text" and has_header and not csv.header(self.text):
                raise HistoryError(self.name, problem=csv.missing_header(self.text)) from None
            problem = error._message(without="history")
            raise HistoryError(self.name, problem=f"{problem} (read as {FORMATS[self.format]}; see --format)") from None

    def history(
        self,
        *,
        initial: Any,
        nil: Nil | None,
        keyed: bool | None,
        times: Any = None,
        ignore: Sequence[str] | None = None,
    ) -> History:
        """Parse the text."""
        if self.format != "csv" and ignore is not None:
            raise ParameterError(self.name, problem=f"--ignore does not apply to {FORMATS[self.format]}")
        if self.format in ("text", "csv") and (nil is not None or keyed is not None):
            raise ParameterError(self.name, problem=f"--nil and --keyed do not apply to {FORMATS[self.format]}")
        if self.format != "text" and times is not None:
            raise ParameterError(self.name, problem=f"--times does not apply to {FORMATS[self.format]}")
        with self.naming_errors():
            if self.format == "text":
                return History.parse(self.text, initial, times=times)
            # The line break keeps the reader from taking a short text for a path.
            text = self.text if "\n" in self.text else f"{self.text}\n"
            if self.format == "csv":
                return History.from_csv(text, initial, ignore=ignore or ())
            read = History.from_edn if self.format == "edn" else History.from_jsonl
            return read(text, initial, nil=nil or "nothing", keyed=keyed)
