"""Page tables of one address space, without TLBs or page faults."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from ..errors import SerializationError
from .geometry import Geometry
from .mmu import Mmu
from .translation import PageTableEntry, Translation

__all__ = ["PageTable"]


class PageTable:
    """The page tables of one address space: map pages to frames, translate addresses, measure the size of the tables.

    There are no TLBs, and only mapped pages are in memory. An :class:`Mmu` also has TLBs, page faults and several
    processes.

    Parameters
    ----------
    levels : int
        The number of page table levels.
    bits_per_level : int or sequence of int
        How many bits index a table; a sequence gives them for each level, the root's first.
    page_bits : int
        A page has ``2 ** page_bits`` bytes.
    word_bits : int
        The width of an address; see :class:`Geometry`.

    Attributes
    ----------
    geometry : Geometry
        The layout of virtual addresses.

    Examples
    --------
    The lecture notes' figures: address 104 with page 0 in frame 2, and two levels of tables.

    >>> import distlab as dl
    >>> one = dl.memory.PageTable(levels=1, bits_per_level=20, page_bits=12, word_bits=32)
    >>> one.map(0, frame=2)
    >>> one.translate(104).physical_address
    8296
    >>> two = dl.memory.PageTable.preset("32-bit-two-level")
    >>> two.map(0x00401000, frame=0x345)
    >>> print(two.translate(0x00401678))
    read 0x401678 by process 0 -> 0x345678 (walk)
      address    indices 0x1, 0x1; offset 0x678
      level 0    table 0[0x1]: table 1
      level 1    table 1[0x1]: frame 0x345 [PWUX------]
      entry now  frame 0x345 [PWUXA-----]
      physical   0x345678
      time       0 ns, 2 references to tables
    """

    def __init__(self, levels: int, bits_per_level: int | Sequence[int], page_bits: int, word_bits: int) -> None:
        self._initialize(Geometry(levels, bits_per_level, page_bits, word_bits))

    def _initialize(self, geometry: Geometry) -> None:
        self.geometry = geometry
        self._mmu = Mmu(geometry, tlb=None, demand=None, t=0, m=0, S=0)

    @classmethod
    def preset(cls, name: str) -> PageTable:
        """Create an empty page table with the geometry of a known architecture: see :meth:`Geometry.preset`."""
        found = cls.__new__(cls)
        found._initialize(Geometry.preset(name))
        return found

    @classmethod
    def of(cls, geometry: Geometry | str) -> PageTable:
        """Create an empty page table from a :class:`Geometry` or the name of a preset."""
        found = cls.__new__(cls)
        found._initialize(Geometry.of(geometry, "geometry"))
        return found

    @property
    def levels(self) -> int:
        """The number of page table levels."""
        return self.geometry.levels

    @property
    def bits_per_level(self) -> tuple[int, ...]:
        """How many bits index a table of each level, the root's first."""
        return self.geometry.bits_per_level

    @property
    def page_bits(self) -> int:
        """The number of bits of the page offset."""
        return self.geometry.page_bits

    @property
    def word_bits(self) -> int:
        """The width of an address in bits."""
        return self.geometry.word_bits

    @property
    def page_size(self) -> int:
        """The size of a page in bytes."""
        return self.geometry.page_size

    @property
    def reach(self) -> int:
        """The size of the virtual address space in bytes."""
        return self.geometry.reach

    @property
    def table_bytes(self) -> int:
        """The size of all tables in bytes."""
        return self._mmu.table_bytes

    @property
    def tables(self) -> tuple[int, ...]:
        """The number of tables on each level, the root's first."""
        return self._mmu.tables

    def indices(self, address: int) -> tuple[int, ...]:
        """Return the table index of an address at each level, starting with the root."""
        return self.geometry.indices(address)

    def offset(self, address: int) -> int:
        """Return the offset of an address within its page, in bytes."""
        return self.geometry.offset(address)

    def map(
        self,
        address: int,
        frame: int | None = None,
        *,
        length: int | str | None = None,
        page_size: int | str | None = None,
        writable: bool = True,
        user: bool = True,
        executable: bool = True,
        global_: bool = False,
    ) -> None:
        """Map pages to frames, as :meth:`Mmu.map` does."""
        self._mmu.map(
            address,
            frame,
            length=length,
            page_size=page_size,
            writable=writable,
            user=user,
            executable=executable,
            global_=global_,
        )

    def unmap(self, address: int, length: int | str | None = None) -> None:
        """Unmap pages, as :meth:`Mmu.unmap` does. Tables that become empty are freed."""
        self._mmu.unmap(address, length)

    def protect(
        self,
        address: int,
        length: int | str | None = None,
        *,
        writable: bool = True,
        user: bool = True,
        executable: bool = True,
    ) -> None:
        """Change the access rights of pages, as :meth:`Mmu.protect` does."""
        self._mmu.protect(address, length, writable=writable, user=user, executable=executable)

    def entry(self, address: int) -> PageTableEntry | None:
        """Return the page table entry for an address, or None if there is none. This is not an access."""
        return self._mmu.entry(address)

    def translate(self, address: int, kind: str = "read", *, supervisor: bool = False) -> Translation:
        """Translate the address of one access, as :meth:`Mmu.translate` does.

        Raises
        ------
        PageFault
            If nothing is mapped there.
        ProtectionFault
            If the page's access rights do not allow it, or the address is not canonical.
        """
        return self._mmu.translate(address, kind, supervisor=supervisor)

    def copy(self) -> PageTable:
        """Return an independent copy."""
        other = object.__new__(type(self))
        other.geometry, other._mmu = self.geometry, self._mmu.copy()
        return other

    def __copy__(self) -> PageTable:
        return self.copy()

    def __deepcopy__(self, memo: dict[int, Any]) -> PageTable:
        return self.copy()

    def __reduce__(self) -> tuple[Any, ...]:
        raise SerializationError("table", self, problem="cannot be pickled, because it is not serializable; use copy()")

    def __repr__(self) -> str:
        counts = "+".join(str(it) for it in self.tables)
        return f"<PageTable {self.geometry}, {counts} tables, {self.table_bytes:,} bytes>"
