"""Terminal output in which text from nodes and files stays text."""

from __future__ import annotations

import errno
import os
import sys
from typing import TextIO

from .._support._printable import printable, shell_command

__all__ = ["shell_command", "show", "show_error"]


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
        is_closed_pipe = isinstance(error, BrokenPipeError) or (os.name == "nt" and error.errno == errno.EINVAL)
        if stream is sys.stdout and not is_closed_pipe:
            raise
