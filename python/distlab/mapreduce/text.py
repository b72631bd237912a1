"""Converts the input files of a job to UTF-8.

A file that cannot be read is rejected here, before any function is called, so ``skip_bad_records`` cannot hide it.
"""

from __future__ import annotations

import re
from codecs import BOM_UTF8
from collections.abc import Callable
from io import BytesIO
from typing import NamedTuple

from .._support._text_files import TextFile

__all__ = ["PADDING", "Text", "text_of"]

PADDING = re.compile(rb"(?:\A|(?<=\n))\0+")
"""Matches the zeros before a line with which GFS pads a chunk when the next record does not fit."""


class Text(NamedTuple):
    """The text of an input file.

    Attributes
    ----------
    data : bytes
        The lines in UTF-8. There may be a byte-order mark and padding.
    is_splittable : bool
        Whether these are the bytes of the file itself, so that each chunk can be read separately.
    decode : function
        Turns one or more of the lines into text.
    """

    data: bytes
    is_splittable: bool
    decode: Callable[[bytes], str] = bytes.decode


def text_of(path: str, stored: bytes, encoding: str | None, limit: int, *, is_output: bool) -> Text:
    """Return the text of a file, or raise an error that names it. It may decompress to at most ``limit`` bytes.

    The output of a job may have unpaired surrogates.
    """
    file = TextFile(BytesIO(stored), encoding, parameter="data", name=path, allows_surrogates=is_output)
    data = file.read(limit).encode(errors="surrogatepass" if is_output else "backslashreplace")
    return Text(stored, True) if data == stored.removeprefix(BOM_UTF8) else Text(data, False)
