"""Lets the jobs of a saved MapReduce cluster read their input as they did, since their results are computed again."""

from __future__ import annotations

import re

from ...errors import ParameterError
from ...mapreduce.text import Text, text_of
from . import Parts, step

_UTF16 = {"utf-16-le": rb"(?:[\x01-\x7f]\0){2}", "utf-16-be": rb"(?:\0[\x01-\x7f]){2}"}
_WINDOWS_1252 = {byte: bytes([byte]).decode("cp1252", "ignore") or chr(byte) for byte in range(0x80, 0xA0)}


@step("cluster", "0.8.0")
def _keep_the_encodings_of_jobs(notes: Parts) -> None:
    if jobs := notes.get("_saved_jobs"):
        notes["_saved_jobs"] = {number: {**saved, "guesses_encoding": True} for number, saved in jobs.items()}


def guessed_text_of(path: str, stored: bytes, encoding: str | None, limit: int, *, is_output: bool) -> Text:
    """Like ``text_of``. Up to 0.8.0, UTF-16 needed no mark, and a line that was not UTF-8 was read as Latin-1."""
    try:
        return text_of(path, stored, encoding, limit, is_output=is_output)
    except ParameterError:
        if encoding is not None:
            raise
    data = text_of(path, stored, "latin-1", limit, is_output=is_output).data.decode().encode("latin-1")
    for name, start in _UTF16.items():
        if re.match(start, data):
            return text_of(path, stored, name, limit, is_output=is_output)
    if is_output:
        return Text(_decoded(data).encode(), False)
    return Text(data, data == stored, _decoded)


def _decoded(data: bytes) -> str:
    def line_of(line: bytes) -> str:
        try:
            return line.decode()
        except UnicodeDecodeError:
            return line.decode("latin-1").translate(_WINDOWS_1252)

    return "".join(map(line_of, data.splitlines(keepends=True)))
