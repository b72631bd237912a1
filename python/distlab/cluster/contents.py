"""Byte strings that are cheap to share, slice and compare. Generated ones take almost no memory."""

from __future__ import annotations

from typing import Self

from .. import units
from .._core import Content
from ..units import Size

__all__ = ["Content", "Generated", "Zeros"]


class Generated(Content):
    """Pseudorandom bytes of a given length. Only the size and the seed are stored, so they take almost no memory.

    Parameters
    ----------
    size : int or str
        The number of bytes, or text such as ``"320GB"``.
    seed : int
        Seed of the bytes: the same seed gives the same bytes.

    Examples
    --------
    >>> import distlab as dl
    >>> everything = dl.Generated("320GB")
    >>> chunk = everything[64_000_000:128_000_000]
    >>> len(chunk), chunk == dl.Generated("320GB")[64_000_000:128_000_000], chunk == dl.Generated("64MB")
    (64000000, True, False)
    """

    def __new__(cls, size: Size, seed: int = 0) -> Self:
        return super().__new__(
            cls, Content.generated(units.size(size, "size", least=0), units.count(seed, "seed", least=0))
        )


class Zeros(Content):
    r"""Zero bytes of a given length. Only the size is stored, so they take almost no memory.

    Parameters
    ----------
    size : int or str
        The number of bytes, or text such as ``"64MiB"``.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.Zeros("64MiB")[:3] == b"\0\0\0"
    True
    """

    def __new__(cls, size: Size) -> Self:
        return super().__new__(cls, Content.zeros(units.size(size, "size", least=0)))
