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
    >>> print(shell_command(["ls", "my node", "it's\nlong"]))
    ls 'my node' $'it\'s\nlong'
    """
    return " ".join(shlex.quote(word) if word.isprintable() else f"$'{''.join(map(_escaped, word))}'" for word in words)


def _escaped(character: str) -> str:
    """Return a character as it is written within a shell's ``$'...'``."""
    if short := {"\n": r"\n", "\t": r"\t", "'": r"\'", "\\": r"\\"}.get(character):
        return short
    if character.isprintable() and character != "!":  # which could start a history expansion
        return character
    return "".join(rf"\{byte:03o}" for byte in os.fsencode(character))
