"""Escapes the control characters in users' text, for terminals and pages."""

from __future__ import annotations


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
