"""Escapes the control characters in users' text, for terminals and pages."""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterable


def printable(text: str) -> str:
    r"""Escape all unprintable characters except newlines and tabs.

    Examples
    --------
    >>> print(printable("\x1b[2Jcafé\r"))
    \x1b[2Jcafé\r
    """
    if text.replace("\n", "").isprintable():
        return text
    return text.translate({ord(it): ascii(it)[1:-1] for it in set(text) if not it.isprintable() and it not in "\n\t"})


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
