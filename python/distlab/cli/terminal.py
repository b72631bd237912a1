"""Terminal output in which text from nodes and files stays text."""

from __future__ import annotations

import os
import shlex
import sys
from collections.abc import Iterable
from typing import TextIO

from .._printable import printable


def shell_command(words: Iterable[str]) -> str:
    r"""Join words into one printable line that a shell splits into the same words.

    Examples
    --------
    >>> print(shell_command(["ls", "my node", "\n"]))
    ls 'my node' $'\x0a'
    """
    return " ".join(
        shlex.quote(word) if word.isprintable() else "$'" + "".join(rf"\x{it:02x}" for it in os.fsencode(word)) + "'"
        for word in words
    )


def show(text: str) -> None:
    """Print text to standard output, with control characters escaped."""
    _write(sys.stdout, text)


def show_error(text: str) -> None:
    """Print text to standard error, with control characters escaped."""
    _write(sys.stderr, text)


def _write(stream: TextIO | None, text: str) -> None:
    if stream is None:
        return
    encoding = stream.encoding or "utf-8"
    try:
        stream.write(printable(text).encode(encoding, "backslashreplace").decode(encoding) + "\n")
        stream.flush()
    except OSError as error:
        with open(os.devnull, "wb") as sink:  # or else the flush at exit fails too, and changes the exit status
            os.dup2(sink.fileno(), stream.fileno())
        if stream is sys.stdout and not isinstance(error, BrokenPipeError):
            raise
