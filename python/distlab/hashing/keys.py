"""Sample keys: real words, URLs, integers and UUIDs."""

from __future__ import annotations

import gzip
import uuid
from functools import lru_cache
from importlib import resources
from typing import Any, Literal, overload

import numpy as np
import numpy.typing as npt

from .._support._rules import Rules, harmless
from ..units import choice
from ._servers import whole

__all__ = ["sample_keys"]

_KINDS = ("words", "urls", "integers", "uuids")
_MAX_KEYS = 2**24


@overload
def sample_keys(
    kind: Literal["words", "urls"] = "words", n: int | None = None, seed: int = 0
) -> npt.NDArray[np.str_]: ...
@overload
def sample_keys(kind: Literal["integers"], n: int | None = None, seed: int = 0) -> npt.NDArray[np.uint64]: ...
@overload
def sample_keys(kind: Literal["uuids"], n: int | None = None, seed: int = 0) -> list[uuid.UUID]: ...


@Rules(seed=harmless('with kind="words"')).document
def sample_keys(kind: str = "words", n: int | None = None, seed: int = 0) -> Any:
    """Return distinct sample keys. The same arguments always give the same keys.

    Parameters
    ----------
    kind : {"words", "urls", "integers", "uuids"}
        ``"words"``: the 74 744 words without an apostrophe of Debian's English dictionary, in its order. ``"urls"``:
        URLs made of these words, many on few hosts. ``"integers"``: random 64-bit integers. ``"uuids"``: UUIDs of
        version 4.
    n : int, optional
        How many keys, at most 2^24. By default all words, or 100 000 keys of another kind. Fewer words are spread
        evenly over the alphabet.
    seed : int
        The seed of the keys.

    Returns
    -------
    numpy.ndarray of str or uint64, or list of uuid.UUID
        The keys, as ``lookup_many`` takes them.

    Raises
    ------
    ParameterError, ParameterTypeError
        If the kind is unknown, or ``n`` is too large.

    Notes
    -----
    The words come from SCOWL (copyright 2000-2011 by Kevin Atkinson); the notice is in ``distlab/samples``.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.hashing.sample_keys("words", 5).tolist()
    ['A', 'baskets', 'erudition', 'mean', 'scarred']
    >>> dl.hashing.sample_keys("integers", 2)
    array([11749869230777074271,  4976686463289251617], dtype=uint64)
    """
    kind = choice(kind, "kind", _KINDS)
    seed = whole(seed, "seed", 0, 2**64 - 1)
    if kind == "words":
        words = _words()
        count = len(words) if n is None else whole(n, "n", 0, len(words))
        return words[np.arange(count, dtype=np.int64) * len(words) // max(count, 1)]
    count = 100_000 if n is None else whole(n, "n", 0, _MAX_KEYS)
    if kind == "uuids":
        raw = _random(2 * count, seed).astype("<u8").tobytes()
        return [uuid.UUID(bytes=raw[i : i + 16], version=4) for i in range(0, len(raw), 16)]
    if kind == "integers":
        return _random(count, seed)
    return _urls(count, seed)


@lru_cache(maxsize=1)
def _words() -> npt.NDArray[np.str_]:
    packed = resources.files("distlab.samples").joinpath("words.txt.gz").read_bytes()
    words = np.array(gzip.decompress(packed).decode("utf-8").split())
    words.flags.writeable = False
    return words


def _random(count: int, seed: int) -> npt.NDArray[np.uint64]:
    # numpy guarantees a stable stream only for raw bit generators, not for the distributions built on them.
    return np.asarray(np.random.PCG64(seed).random_raw(count), np.uint64)


def _urls(count: int, seed: int) -> npt.NDArray[np.str_]:
    words = np.char.lower(sample_keys("words", 4096))
    bits = _random(count, seed)
    # Squaring a uniform number skews the hosts, so that a few have many pages.
    host = ((bits & np.uint64(0xFFFF)).astype(np.int64) ** 2 * len(words)) >> 32
    first = (bits >> np.uint64(16) & np.uint64(4095)).astype(np.int64)
    second = (bits >> np.uint64(28) & np.uint64(4095)).astype(np.int64)
    parts = zip(words[host].tolist(), words[first].tolist(), words[second].tolist(), range(count), strict=True)
    return np.array([f"https://www.{a}.example/{b}/{c}?id={i}" for a, b, c, i in parts], np.str_)
