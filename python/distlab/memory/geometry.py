"""The layout of virtual addresses: page table indices and a page offset."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any

from .. import _core, units
from .._compat._saved import Savable
from .._support._rules import Rules, needs, refused
from .._support._tables import explanation
from ..course.questions import quantities as _quantities
from ..errors import ParameterError, ParameterTypeError
from ..errors._overrides import bypasses
from ..errors.guesses import suggests_options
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


@suggests_options
@dataclass(frozen=True)
@bypasses(
    "page",
    "offset",
    "indices",
    "span",
    "is_canonical",
    "table_bytes",
    advice="Give the layout as arguments of Geometry",
)
class Geometry(Savable):
    """The layout of a virtual address: an index for each page table level, and an offset within the page.

    The offset is the lowest ``page_bits`` bits. The bits just above it index the table of the *last* level.

    Parameters
    ----------
    levels : int
        The number of page table levels, from 1 to 8. By default 1; but since an index has at most 24 bits, a longer
        page number gets as many levels as make each table fit into a page.
    bits_per_level : int or sequence of int
        How many bits index a table; a sequence gives them for each level, the root's first. By default the
        lower tables fill a page each, and the root takes the rest; where that fails, the bits are split evenly.
    page_bits : int
        A page has ``2 ** page_bits`` bytes.
    word_bits : int
        The width of an address. The indices and the offset must use all its bits, unless it is 64. A 64-bit address is
        *canonical* if its unused upper bits are a sign extension of the highest used bit.
    address_bits : int or str, optional
        The bits of a virtual address that are in use, as in ``32`` or ``"32 bits"``; also the default of ``word_bits``.
    page_size : int or str, optional
        The bytes of a page, in place of ``page_bits``. It is a power of two, so ``"4KB"`` is 4,096 here. Without
        either, the offset is what ``bits_per_level`` leaves of ``address_bits``. Without that too, ``levels`` and
        ``entry_bytes`` give the size at which every table fills one page.
    entry_bytes : int or str, optional
        The size of a page table entry, up to 64. By default the word size, rounded up to a power of two.

    Attributes
    ----------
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

    def __init__(
        self,
        levels: int | None = None,
        bits_per_level: int | Sequence[int] | None = None,
        page_bits: int | str | None = None,
        word_bits: int | str | None = None,
        *,
        address_bits: int | str | None = None,
        page_size: int | str | None = None,
        entry_bytes: int | str | None = None,
    ) -> None:
        address_bits, word_bits = _quantities.bits(address_bits), _quantities.bits(word_bits)
        if page_bits is None and page_size is None and address_bits is not None:
            if bits_per_level is None:
                page_bits = _page_bits_of_full_tables(address_bits, levels, entry_bytes)
            else:
                indexed = sum(_index_bits(bits_per_level, levels))
                allowed = f"from 1 to 40 bits more than the {indexed} of bits_per_level"
                used = arguments.whole(address_bits, "address_bits", allowed, least=indexed + 1, most=indexed + 40)
                page_bits = used - indexed
        page_bits = offset_bits(page_bits, page_size)
        if address_bits is not None:
            address_bits = units.count(address_bits, "address_bits", least=page_bits + 1, most=64)
        elif word_bits is None:
            raise ParameterTypeError("address_bits", problem="is missing: give the bits of an address, or word_bits")
        width = address_bits if word_bits is None else word_bits
        word_bits = arguments.whole(width, "word_bits", "an integer from 2 to 64", least=2, most=64)
        word_bytes = 1 << ((word_bits - 1) // 8).bit_length()
        entry_bytes = word_bytes if entry_bytes is None else _entry_size(entry_bytes)
        page_number_bits = max((address_bits or word_bits) - page_bits, 1)
        if bits_per_level is None:
            bits_per_level = _split(page_number_bits, _core.memory_index_bits_in_a_page(page_bits, entry_bytes), levels)
        bits = _index_bits(bits_per_level, levels)
        if address_bits is not None and sum(bits) != page_number_bits:
            raise ParameterError("bits_per_level", bits_per_level, f"{page_number_bits} bits in all: the page number")
        self._fill(_core.memory_geometry((list(bits), page_bits, word_bits)) | {"entry_bytes": entry_bytes})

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
        if (name := units.canonical(name, GEOMETRIES)) not in GEOMETRIES:
            raise ParameterError(parameter, name, allowed)
        found = cls.__new__(cls)
        found._fill(_core.memory_geometry(name))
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
        return _core.memory_level_sizes(self.to_data())[level][0]

    def table_bytes(self, level: int) -> int:
        """Return the size of one table at ``level``, in bytes."""
        level = arguments.whole(level, "level", f"from 0 to {self.levels - 1}", most=self.levels - 1)
        return _core.memory_level_sizes(self.to_data())[level][1]

    def is_canonical(self, address: int) -> bool:
        """Return whether the unused upper bits are a sign extension (in 64-bit words) or zero (in narrower ones)."""
        page, _, _ = self._fields(address)
        return page is not None

    def page(self, address: int) -> int:
        """Return the number of the page that contains an address.

        Raises
        ------
        ParameterError
            If the address is outside the geometry.
        """
        return self._canonical_fields(address)[0]

    def offset(self, address: int) -> int:
        """Return the offset of an address within its page, in bytes."""
        _, _, offset = self._fields(address)
        return offset

    def indices(self, address: int) -> tuple[int, ...]:
        """Return the table index of an address at each level, starting with the root."""
        return self._canonical_fields(address)[1]

    def _fields(self, address: int) -> tuple[int | None, list[int], int]:
        """Return the page number, which is None unless the address is canonical, the indices and the offset."""
        return _core.memory_split_address(self.to_data(), arguments.address(address))

    def _canonical_fields(self, address: int) -> tuple[int, tuple[int, ...]]:
        """Return the page number and the indices of an address, which must be canonical."""
        page, indices, _ = self._fields(address)
        if page is None:
            raise ParameterError("address", hex(address), "a canonical address of the geometry")
        return page, tuple(indices)

    @Rules(tlb_ways=refused(needs("tlb_entries")))
    def explain(
        self,
        *,
        physical_bits: int | str | None = None,
        flag_bits: int | str = 0,
        tlb_entries: int | None = None,
        tlb_ways: int | None = None,
    ) -> str:
        """Return the steps from the layout to the number of pages and the sizes of the tables.

        Parameters
        ----------
        physical_bits : int, optional
            The bits of a physical address. They give the number of frames, and the smallest possible entry.
        flag_bits : int
            The bits of an entry besides the frame number, such as valid and dirty. It needs ``physical_bits``.
        tlb_entries, tlb_ways : int, optional
            The entries of a TLB, and of each of its sets: 1 if it is direct-mapped, and by default all. They give the
            bits of its index and its tag, and its reach.

        Examples
        --------
        >>> import distlab as dl
        >>> steps = dl.memory.Geometry(address_bits=32, page_size="4KB").explain(physical_bits=26, flag_bits=2)
        >>> "16 bits, in 2 B" in steps
        True

        A table that is smaller than a page needs a longer pointer than a frame does, unless it is aligned to a page:

        >>> small = dl.memory.Geometry(address_bits=32, page_size="4KB", entry_bytes=4, bits_per_level=[2, 9, 9])
        >>> small.explain(physical_bits=36).count("25 bits")
        2
        """
        size, entry, bits = arguments.show_size, self.entry_bytes, self.address_bits - self.page_bits
        fitting = _core.memory_index_bits_in_a_page(self.page_bits, entry)
        rows = [
            ("quantity", "step", "result"),
            ("offset", f"log2({self.page_size})", f"{self.page_bits} bits"),
            ("page number", f"{self.address_bits} - {self.page_bits}", f"{bits} bits"),
            ("pages", f"2^{bits}", f"{1 << bits:,}"),
            ("single-level table", f"2^{bits} * {entry} B", size(entry << bits)),
            ("entries in a page", f"{self.page_size} / {entry}", f"{self.page_size // entry:,}"),
        ]
        if 2 * entry <= self.page_size:
            rows.append(("levels of one-page tables", f"ceil({bits} / {fitting})", str(-(-bits // fitting))))
        for level, index_bits in enumerate(self.bits_per_level if self.levels > 1 else ()):
            rows.append((f"table of level {level}", f"2^{index_bits} * {entry} B", size(self.table_bytes(level))))
        physical_bits, flag_bits = _quantities.bits(physical_bits), _quantities.bits(flag_bits)
        flags = units.count(flag_bits, "flag_bits", least=0, most=512)
        if physical_bits is not None or flags:
            frame = units.count(physical_bits, "physical_bits", least=self.page_bits, most=64) - self.page_bits
            least = -(-(frame + flags) // 8)
            rows += [
                ("frame number", f"{physical_bits} - {self.page_bits}", f"{frame} bits"),
                ("frames", f"2^{frame}", f"{1 << frame:,}"),
                ("room for flags", f"{8 * entry} - {frame}", f"{8 * entry - frame} bits"),
                ("smallest entry", f"{frame} + {flags} flags", f"{frame + flags} bits, in {least} B"),
                ("table of smallest entries", f"2^{bits} * {least} B", size(least << bits)),
            ]
            for level in range(1, self.levels):
                if (aligned := (self.table_bytes(level) - 1).bit_length()) < self.page_bits:
                    name = f"pointer to level {level}, aligned to its size"
                    rows.append((name, f"{physical_bits} - {aligned}", f"{frame + self.page_bits - aligned} bits"))
        if tlb_entries is not None:
            rows += _tlb_rows(self, tlb_entries, tlb_ways)
        return explanation(rows)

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


def offset_bits(page_bits: Any, page_size: Any) -> int:
    """Return the bits of the page offset, which exactly one of the two arguments gives."""
    if page_size is None:
        page_bits = _quantities.bits(page_bits)
        return arguments.whole(page_bits, "page_bits", "an integer from 1 to 40, or a page_size", least=1, most=40)
    if page_bits is not None:
        raise ParameterError("page_size", page_size, "either page_size or page_bits")
    count = arguments.size(_quantities.page_bytes(page_size), "page_size", least=2, most=2**40)
    if count.bit_count() != 1:
        raise ParameterError("page_size", page_size, "a power of two, such as 4096 or '4KB'")
    return count.bit_length() - 1


def _index_bits(bits_per_level: int | Sequence[int], levels: int | None) -> tuple[int, ...]:
    """Validate the bits of the indices, and return them for each level."""
    if levels is None and isinstance(bits_per_level, Sequence):
        levels = len(bits_per_level)
    levels = arguments.whole(levels, "levels", "an integer from 1 to 8", least=1, most=8)
    if isinstance(bits_per_level, Sequence) and not isinstance(bits_per_level, str):
        bits = tuple(arguments.whole(it, "bits_per_level", _BITS, least=1, most=24) for it in bits_per_level)
    else:
        bits = (arguments.whole(bits_per_level, "bits_per_level", _BITS, least=1, most=24),) * levels
    if len(bits) != levels:
        raise ParameterError("bits_per_level", bits_per_level, f"one number for each of {levels} levels")
    return bits


def _tlb_rows(geometry: Geometry, entries: Any, ways: int | None) -> list[tuple[str, str, str]]:
    """Return the steps from the size of a TLB to the bits of its tag, and to its reach."""
    entries = units.count(entries, "tlb_entries", most=geometry.reach // geometry.page_size)
    ways = entries if ways is None else units.count(ways, "tlb_ways", most=entries)
    if (fields := _core.memory_tlb_fields(geometry.to_data(), entries, ways)) is None:
        raise ParameterError("tlb_ways", ways, f"a number that divides {entries} entries into 1, 2, 4, ... sets")
    sets, index, tag, reach = fields
    page, size = sum(geometry.bits_per_level), arguments.show_size
    return [
        ("TLB sets", f"{entries} / {ways}", f"{sets:,}"),
        ("TLB index", f"log2({sets})", f"{index} bits"),
        ("TLB tag", f"{page} - {index}", f"{tag} bits"),
        ("TLB reach", f"{entries} * {size(geometry.page_size)}", size(reach)),
    ]


def _page_bits_of_full_tables(address_bits: int, levels: int | None, entry_bytes: int | str | None) -> int:
    """Return the bits of the offset with which every table fills one page."""
    if levels is None or entry_bytes is None:
        raise ParameterTypeError("page_size", problem="is missing: give it, or levels and entry_bytes to solve for it")
    address_bits = units.count(address_bits, "address_bits", least=2, most=64)
    levels = units.count(levels, "levels", least=1, most=8)
    page_bits, is_exact = _core.memory_page_bits_of_full_tables(address_bits, levels, _entry_size(entry_bytes))
    if not is_exact:
        problem = f"is missing, and no size lets every table fill one page; they fit from page_bits={page_bits} on"
        raise ParameterError("page_size", None, problem=problem)
    return page_bits


def _entry_size(entry_bytes: int | str) -> int:
    return arguments.size(_quantities.entry_bytes(entry_bytes), "entry_bytes", most=64)


def _split(bits: int, fitting: int, levels: int | None) -> list[int]:
    """Split the bits of a page number among the levels, with ``fitting`` bits below the root if possible."""
    if levels is not None:
        least, most = _core.memory_possible_levels(bits)
        allowed = (
            f"from {least} to {most} for a page number of {bits} bits, or None (explain() sizes a single level, too)"
        )
        levels = arguments.whole(levels, "levels", allowed, least=least, most=most)
    return _core.memory_split_page_number(bits, fitting, levels)
