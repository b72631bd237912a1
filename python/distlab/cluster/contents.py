"""Byte strings that are shared, sliced and compared cheaply; some are stored only as a description."""

from __future__ import annotations

from typing import Self

from .. import units
from .._core import Content
from ..units import Size

__all__ = ["Content", "Generated", "Zeros"]


class Generated(Content):
    """A number of pseudorandom bytes. Only their description is stored, so they take almost no memory.

    Parameters
    ----------
    size : int or str
        How many bytes, or text such as ``"320GB"``.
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
    r"""A number of zero bytes. Only their description is stored, so they take almost no memory.

    Parameters
    ----------
    size : int or str
        How many bytes, or text such as ``"64MiB"``.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.Zeros("64MiB")[:3] == b"\0\0\0"
    True
    """

    def __new__(cls, size: Size) -> Self:
        return super().__new__(cls, Content.zeros(units.size(size, "size", least=0)))
