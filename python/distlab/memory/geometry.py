"""The layout of virtual addresses: page table indices and a page offset."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any

from .. import _core
from .._saved import Savable
from ..errors import ParameterError, ParameterTypeError
from . import _arguments as arguments

__all__ = ["GEOMETRIES", "Geometry"]

GEOMETRIES = (
    "32-bit",
    "32-bit-two-level",
    "x86-64",
    "x86-64-5-level",
    "sv39",
    "sv48",
    "sv57",
    "arm64",
    "arm64-16k",
    "arm64-64k",
)
"""The names of known geometries. Pages have 4 KiB unless the name says otherwise."""

_BITS = "the bits of an index as an integer from 1 to 24, or one such number for each level, the root's first"


@dataclass(frozen=True)
class Geometry(Savable):
    """The layout of a virtual address: an index for each page table level, and an offset within the page.

    The offset is the lowest ``page_bits`` bits. The bits just above it index the table of the *last* level.

    Parameters
    ----------
    levels : int
        The number of page table levels, from 1 to 8.
    bits_per_level : int or sequence of int
        How many bits index a table; a sequence gives them for each level, the root's first.
    page_bits : int
        A page has ``2 ** page_bits`` bytes.
    word_bits : int
        The width of an address. The indices and the offset must use all its bits, unless it is 64. A 64-bit address is
        *canonical* if its unused upper bits are a sign extension of the highest used bit.

    Attributes
    ----------
    entry_bytes : int
        The size of a page table entry: the word size, rounded up to a power of two.
    huge_levels : tuple of int
        The levels (0 is the root) whose entries may map a huge page. For a preset, those of the processor's manual;
        otherwise up to two levels above the last, without the root unless there are only two levels.

    Raises
    ------
    ParameterError
        If the parts do not add up to an address.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.memory.Geometry.preset("x86-64").reach == 256 * 2**40
    True
    >>> dl.memory.Geometry.preset("32-bit-two-level").indices(0x00401678)
    (1, 1)
    """

    levels: int
    bits_per_level: tuple[int, ...]
    page_bits: int
    word_bits: int
    entry_bytes: int = field(init=False)
    huge_levels: tuple[int, ...] = field(init=False)

    def __init__(self, levels: int, bits_per_level: int | Sequence[int], page_bits: int, word_bits: int) -> None:
        levels = arguments.whole(levels, "levels", "an integer from 1 to 8", least=1, most=8)
        if isinstance(bits_per_level, Sequence) and not isinstance(bits_per_level, str):
            bits = tuple(arguments.whole(it, "bits_per_level", _BITS, least=1, most=24) for it in bits_per_level)
        else:
            bits = (arguments.whole(bits_per_level, "bits_per_level", _BITS, least=1, most=24),) * levels
        if len(bits) != levels:
            raise ParameterError("bits_per_level", bits_per_level, f"one number for each of {levels} levels")
        page_bits = arguments.whole(page_bits, "page_bits", "an integer from 1 to 40", least=1, most=40)
        word_bits = arguments.whole(word_bits, "word_bits", "an integer from 2 to 64", least=2, most=64)
        self._fill(_core.memory_geometry((list(bits), page_bits, word_bits)))

    def _fill(self, data: dict[str, Any]) -> None:
        object.__setattr__(self, "levels", len(data["bits"]))
        object.__setattr__(self, "bits_per_level", tuple(data["bits"]))
        object.__setattr__(self, "page_bits", data["page_bits"])
        object.__setattr__(self, "word_bits", data["word_bits"])
        object.__setattr__(self, "entry_bytes", data["entry_bytes"])
        object.__setattr__(self, "huge_levels", tuple(data["huge_levels"]))

    @classmethod
    def preset(cls, name: str) -> Geometry:
        """Return the geometry of a known architecture, by name: one of :data:`GEOMETRIES`.

        ``"32-bit"`` has one level of 20 bits, ``"32-bit-two-level"`` two of 10. ``"x86-64"`` has four levels of 9 bits
        with canonical addresses of 48 bits, ``"x86-64-5-level"`` five with 57 bits, both with huge pages of 2 MiB and 1
        GiB.

        ``"sv39"``, ``"sv48"`` and ``"sv57"`` are those of RISC-V, where an entry of any level may map a page: 2 MiB, 1
        GiB, 512 GiB. (The 256 TiB pages of sv57 are larger than the memory of an :class:`Mmu`.)

        ``"arm64"``, ``"arm64-16k"`` and ``"arm64-64k"`` are those of user processes on ARM64 (TTBR0, 48 bits), with
        pages of 4, 16 and 64 KiB. Their huge pages have 2 MiB and 1 GiB; 32 MiB; and 512 MiB.

        Examples
        --------
        >>> import distlab as dl
        >>> [size >> 20 for size in dl.memory.Geometry.preset("sv39").page_sizes[1:]]
        [2, 1024]
        """
        return cls._named(name, "name")

    @classmethod
    def _named(cls, name: Any, parameter: str) -> Geometry:
        allowed = "one of " + ", ".join(repr(it) for it in GEOMETRIES)
        if not isinstance(name, str):
            raise ParameterTypeError(parameter, name, f"a Geometry, or {allowed}")
        if name.lower() not in GEOMETRIES:
            raise ParameterError(parameter, name, allowed)
        found = cls.__new__(cls)
        found._fill(_core.memory_geometry(name.lower()))
        return found

    @classmethod
    def of(cls, given: Geometry | str, parameter: str = "given") -> Geometry:
        """Return ``given`` if it is a geometry, or else the preset with that name. Errors name ``parameter``."""
        return given if isinstance(given, Geometry) else cls._named(given, parameter)

    @property
    def page_size(self) -> int:
        """The size of a (small) page in bytes."""
        return 1 << self.page_bits

    @property
    def page_sizes(self) -> tuple[int, ...]:
        """The page sizes in bytes, the smallest first; the others are huge pages."""
        return tuple(self.span(level) for level in (self.levels - 1, *reversed(self.huge_levels)))

    @property
    def address_bits(self) -> int:
        """How many bits of an address are in use."""
        return sum(self.bits_per_level) + self.page_bits

    @property
    def reach(self) -> int:
        """The size of the virtual address space in bytes."""
        return 1 << self.address_bits

    def span(self, level: int) -> int:
        """Return the number of bytes that one entry at ``level`` covers. The root is level 0."""
        level = arguments.whole(level, "level", f"from 0 to {self.levels - 1}", most=self.levels - 1)
        return 1 << (self.page_bits + sum(self.bits_per_level[level + 1 :]))

    def table_bytes(self, level: int) -> int:
        """Return the size of one table at ``level``, in bytes."""
        level = arguments.whole(level, "level", f"from 0 to {self.levels - 1}", most=self.levels - 1)
        return self.entry_bytes << self.bits_per_level[level]

    def is_canonical(self, address: int) -> bool:
        """Return whether the unused upper bits are a sign extension (in 64-bit words) or zero (in narrower ones)."""
        above = arguments.address(address) >> (self.address_bits - (self.word_bits == 64))
        return above in (0, (1 << (65 - self.address_bits)) - 1 if self.word_bits == 64 else 0)

    def page(self, address: int) -> int:
        """Return the number of the page that contains an address.

        Raises
        ------
        ParameterError
            If the address is outside the geometry.
        """
        if not self.is_canonical(address):
            raise ParameterError("address", hex(address), "a canonical address of the geometry")
        return (address & (self.reach - 1)) >> self.page_bits

    def offset(self, address: int) -> int:
        """Return the offset of an address within its page, in bytes."""
        return arguments.address(address) & (self.page_size - 1)

    def indices(self, address: int) -> tuple[int, ...]:
        """Return the table index of an address at each level, starting with the root."""
        page, found = self.page(address), []
        for bits in reversed(self.bits_per_level):
            found.append(page & ((1 << bits) - 1))
            page >>= bits
        return tuple(reversed(found))

    def to_data(self) -> dict[str, Any]:
        """Return the geometry in the native module's format."""
        return {
            "bits": list(self.bits_per_level),
            "page_bits": self.page_bits,
            "word_bits": self.word_bits,
            "entry_bytes": self.entry_bytes,
            "huge_levels": list(self.huge_levels),
        }

    def __str__(self) -> str:
        parts = "/".join(str(it) for it in (*self.bits_per_level, self.page_bits))
        return f"{parts} of {self.word_bits} bits"
