"""Converts input files to text: decompression, encodings, and the rejection of files that are not text.

UTF-8 and UTF-16 are recognized by the package's text reader. Gzip, bzip2 and xz files are decompressed. As in mrjob, a
line that is not valid UTF-8 is read as Latin-1. A file that cannot be read is rejected here, before any function is
called, so ``skip_bad_records`` cannot hide it.
"""

from __future__ import annotations

import codecs
import re
import zlib
from importlib import import_module
from io import BytesIO
from typing import Any, NamedTuple

from .. import units
from .._core import decode_text
from ..errors import ParameterError

__all__ = ["PADDING", "Text", "checked_encoding", "decoded", "is_utf8", "text_of"]

PADDING = re.compile(rb"(?:\A|(?<=\n))\0+")
"""Matches the zeros before a line with which GFS pads a chunk when the next record does not fit."""

COMPRESSIONS = (
    ("gzip", "gzip", re.compile(rb"\x1f\x8b")),
    ("bzip2", "bz2", re.compile(rb"BZh[1-9](?:1AY&SY|\x17rE8P\x90)")),
    ("xz", "lzma", re.compile(rb"\xfd7zXZ\0")),
)
"""The supported compression formats: the name, the module that reads it, and the first bytes of a file."""

UNSUPPORTED = (
    ("compressed with zstd", re.compile(rb"\x28\xb5\x2f\xfd")),
    ("compressed with LZ4", re.compile(rb"\x04\x22\x4d\x18")),
    ("a compressed zip archive, or a document such as .xlsx", re.compile(rb"PK(?:\x03\x04|\x05\x06)")),
    ("a tar archive", re.compile(rb".{257}ustar(?:\x0000|  \0)", re.DOTALL)),
    ("a PDF document", re.compile(rb"%PDF-\d\.\d")),
)
"""Formats that are rejected by name, with the first bytes of a file."""

UTF32_MARKS = (codecs.BOM_UTF32_LE, codecs.BOM_UTF32_BE)
UTF16_MARKS = (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)
CONTROL = re.compile(rb"[\x01-\x08\x0e-\x19\x1c-\x1f]")
"""Matches the control characters that text rarely contains."""
WIDE = re.compile(rb"(?:[^\0]\0{1,3}){4}")
"""Matches four ASCII characters in UTF-16 or UTF-32."""

WINDOWS_1252 = {byte: bytes([byte]).decode("cp1252", "ignore") or chr(byte) for byte in range(0x80, 0xA0)}
"""The characters, such as the euro sign, that Windows has where Latin-1 has unused control codes."""


class Text(NamedTuple):
    """The text of an input file.

    Attributes
    ----------
    data : bytes
        The lines, each in UTF-8 or Latin-1. There may be a byte-order mark and padding.
    is_splittable : bool
        Whether these are the bytes of the file itself, so that each chunk can be read separately.
    has_latin1 : bool
        Whether some line is not valid UTF-8.
    """

    data: bytes
    is_splittable: bool
    has_latin1: bool


def checked_encoding(encoding: Any) -> str | None:
    """Return the canonical name of a text encoding; None for None."""
    if encoding is None:
        return None
    name = units.text(encoding, "encoding")
    try:
        "a".encode(name)  # fails for codecs that are not text encodings, such as "hex"
    except (LookupError, ValueError):
        raise ParameterError("encoding", encoding, 'the name of a text encoding, such as "cp1251"') from None
    return codecs.lookup(name).name


def text_of(path: str, stored: bytes, encoding: str | None, limit: int) -> Text:
    """Return the text of a file, or raise an error that names it. It may decompress to at most ``limit`` bytes."""
    data = _decompressed(path, stored, limit)
    for kind, signature in UNSUPPORTED:
        if signature.match(data):
            raise _unreadable(path, f"is {kind}: convert it to text, which may be compressed with gzip, bzip2 or xz")
    if data.startswith(UTF32_MARKS):
        encoding = "utf-32"
    elif data.startswith((codecs.BOM_UTF8, *UTF16_MARKS)) and encoding not in ("utf-8", "utf-8-sig"):
        encoding = None  # the byte-order mark determines the encoding
    text = _detected(path, data) if encoding is None else _converted(path, data, encoding)
    if text is None:
        return Text(data, data is stored, True)
    utf8 = text.encode()
    if utf8 == data.removeprefix(codecs.BOM_UTF8):
        return Text(data, data is stored, False)
    return Text(utf8, False, False)


def is_utf8(data: bytes, errors: str = "strict") -> bool:
    """Return True if bytes are valid UTF-8."""
    try:
        data.decode(errors=errors)
    except UnicodeDecodeError:
        return False
    return True


def decoded(data: bytes) -> str:
    """Decode one or more lines: each as UTF-8 if it is valid, and otherwise as Latin-1."""
    try:
        return data.decode()
    except UnicodeDecodeError:
        lines = data.splitlines(keepends=True)
        return "".join(it.decode() if is_utf8(it) else it.decode("latin-1").translate(WINDOWS_1252) for it in lines)


def _unreadable(path: str, problem: str) -> ParameterError:
    return ParameterError("data", path, "a text file", f"{path} {problem}")


def _decompressed(path: str, data: bytes, limit: int) -> bytes:
    """Return the decompressed contents of a file, or ``data`` itself if it is not compressed."""
    for name, module_name, signature in COMPRESSIONS:
        if not signature.match(data):
            continue
        module = import_module(module_name)  # some builds of Python lack bz2 or lzma
        found = BytesIO()
        try:
            with module.open(BytesIO(data)) as file:
                while found.tell() <= limit and (block := file.read(2**20)):
                    found.write(block)
        except (OSError, EOFError, zlib.error, getattr(module, "LZMAError", OSError)) as error:
            raise _unreadable(path, f"is compressed with {name}, but truncated or damaged: {error}") from None
        if found.tell() > limit:
            raise _unreadable(path, f"decompresses to more than the {limit:,} bytes that are left for the job's input")
        return found.getvalue()
    return data


def _converted(path: str, data: bytes, encoding: str) -> str:
    """Decode a file whose encoding is known."""
    try:
        text = data.decode(encoding)
        text.encode()  # some codecs let unpaired surrogates through
    except UnicodeError as error:
        raise _unreadable(path, f"is not valid {encoding.upper()}: {error}") from None
    return text.removeprefix("\ufeff")


def _detected(path: str, data: bytes) -> str | None:
    """Decode a file in UTF-8 or UTF-16. Return None if it is text with lines in Latin-1."""
    try:
        text = decode_text(data)
    except ParameterError as error:
        if data.startswith(UTF16_MARKS):
            raise _unreadable(path, f"starts as UTF-16, but is truncated or damaged: {error.problem}") from None
        if not CONTROL.search(data) and b"\0" not in PADDING.sub(b"", data):
            return None
    else:
        # UTF-16 and UTF-32 without a byte-order mark are often valid UTF-8 too, with zeros inside the lines.
        unpadded = PADDING.sub(b"", text.encode()) if "\0" in text else b""
        if b"\0" not in unpadded or not (CONTROL.search(unpadded) or WIDE.search(unpadded)):
            return text
    raise _unreadable(
        path,
        "is binary or compressed, or is UTF-16 or UTF-32 without a byte-order mark. If it is text, name its encoding, "
        'as in dl.Job(..., encoding="utf-16-le")',
    )
