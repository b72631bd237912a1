"""Record framing, with which readers skip the duplicates and fragments that retried appends leave behind."""

from __future__ import annotations

import struct
from hashlib import blake2b

__all__ = ["framed", "unframed"]

HEAD = struct.Struct("<4sIQ8s")
"""The record header: a magic number, the length in bytes, the record ID and a checksum."""

MARK = b"\xfdrec"


def framed(number: int, data: bytes) -> bytes:
    """Return a record with its header."""
    return HEAD.pack(MARK, len(data), number, _checksum(number, data)) + data


def unframed(content: bytes) -> list[bytes]:
    """Return the records in a file, each once, in order. Padding and damaged records are skipped."""
    found: dict[int, bytes] = {}
    at = content.find(MARK)
    while 0 <= at <= len(content) - HEAD.size:
        _, size, number, checksum = HEAD.unpack_from(content, at)
        begin = at + HEAD.size
        data = content[begin : begin + size]
        whole = len(data) == size and _checksum(number, data) == checksum
        if whole:
            found.setdefault(number, data)
        at = content.find(MARK, begin + size if whole else at + 1)
    return list(found.values())


def _checksum(number: int, data: bytes) -> bytes:
    return blake2b(data, digest_size=8, key=number.to_bytes(8, "little")).digest()
