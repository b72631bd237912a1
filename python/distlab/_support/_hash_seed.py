"""Python's hash seed, which orders sets of strings. A run of unchanged programs repeats only under the same one."""

from __future__ import annotations

import ctypes
import os
import sys

__all__ = ["fixed", "key", "record_use", "remark", "uses"]

_uses = 0


def fixed() -> str | None:
    """Return the value of ``PYTHONHASHSEED`` if it fixes the hash seed, and None if that is random."""
    if not sys.flags.hash_randomization:
        return "0"
    value = "" if sys.flags.ignore_environment else os.environ.get("PYTHONHASHSEED", "")
    return value if value.isdecimal() and _is_in_use(int(value)) else None


def _is_in_use(seed: int) -> bool:
    """Return whether Python has derived its hash secret from a seed. Dask, for one, sets the variable too late."""
    try:
        secret = (ctypes.c_ubyte * 8).in_dll(ctypes.pythonapi, "_Py_HashSecret")
    except ValueError:  # this build does not export it
        return seed != 0
    for byte in secret:
        seed = (seed * 214_013 + 2_531_011) % 2**32  # lcg_urandom of CPython
        if byte != seed >> 16 & 0xFF:
            return False
    return True


def key() -> int:
    """Return a number that is equal in processes with the same hash seed."""
    return hash("distlab")


def record_use() -> None:
    """Record that this process has started a run that depends on the hash seed."""
    global _uses
    _uses += 1


def uses() -> int:
    """Return the number of such runs so far."""
    return _uses


def remark() -> str:
    """Return a comment that tells the reader of a replay which hash seed it needs."""
    if (value := fixed()) is not None:
        return f"# Run this with PYTHONHASHSEED={value}, the hash seed of the original run."
    return "# No PYTHONHASHSEED was set, so programs that iterate over sets of strings may run differently elsewhere."
