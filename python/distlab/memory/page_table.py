"""Page tables of one address space, without TLBs or page faults."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from .. import units
from .._support._tables import explanation
from ..course.questions.accepted_forms import ENTRIES, showing_form
from ..course.questions.scanner import Scanner
from ..errors import ParameterError, SerializationError
from ..errors._overrides import bypasses
from ..errors.guesses import suggests_options
from . import _arguments as arguments
from ._question_text import number, read_entries
from .geometry import Geometry, offset_bits
from .mmu import Mmu
from .translation import PageTableEntry, Translation

__all__ = ["PageTable"]


@suggests_options
@bypasses("indices", "offset", "entry", advice="Give the layout as arguments, or override translate()")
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
    address_bits, page_size, entry_bytes : optional
        As for :class:`Geometry`. With ``entries``, page numbers have 20 bits by default.
    entries : str, mapping or sequence, optional
        The frame of each page; None or ``-`` if it is not in memory. Pages may share a frame. Text has pairs, as in
        ``"0 -> 4, 1 -> 7"``, or a line for each page. Other columns than page and frame need a line of headings, such
        as ``VPN valid dirty PFN``. Referenced and dirty bits are not kept.
    base : int, optional
        The base of the numbers in text, here and in :meth:`explain`. By default decimal, except after 0x or 0b.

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

    _base: int | None = None
    _unused: tuple[str, ...] = ()  # the parts of a typed table that no translation depends on

    def __init__(
        self,
        levels: int | None = None,
        bits_per_level: int | Sequence[int] | None = None,
        page_bits: int | None = None,
        word_bits: int | None = None,
        *,
        address_bits: int | None = None,
        page_size: int | str | None = None,
        entry_bytes: int | None = None,
        entries: str | Mapping[int, int | None] | Sequence[int | None] | None = None,
        base: int | None = None,
    ) -> None:
        if entries is not None and address_bits is None and word_bits is None and bits_per_level is None:
            address_bits = offset_bits(page_bits, page_size) + 20
        sizes: dict[str, Any] = {"address_bits": address_bits, "page_size": page_size, "entry_bytes": entry_bytes}
        self._initialize(Geometry(levels, bits_per_level, page_bits, word_bits, **sizes))
        self._base = None if base is None else units.count(base, "base", least=2, most=16)
        if entries is not None:
            self._enter(entries)

    def _enter(self, entries: Any) -> None:
        scanner = Scanner(entries, "entries") if isinstance(entries, str) else None
        if scanner:
            with showing_form(ENTRIES, entries, lambda text: read_entries(Scanner(text, "entries"), self._base)):
                rows = read_entries(scanner, self._base)
            self._unused = tuple(scanner.unused)
        else:
            allowed = "a printed table, a mapping of pages to frames, or a list of frames"
            frames = (
                entries if isinstance(entries, Mapping) else dict(enumerate(units.listed(entries, "entries", allowed)))
            )
            frames = {units.whole(page, "entries", allowed): frame for page, frame in frames.items()}
            rows = [
                (page, units.whole(frame, f"entries[{page}]", "a frame, or None"), 0)
                for page, frame in frames.items()
                if frame is not None
            ]
        owners: dict[int, int] = {}
        for page, frame, at in rows:
            try:
                address = page << self.page_bits
                if (owner := owners.setdefault(frame, address)) == address:
                    self.map(address, frame)
                else:
                    self._mmu.share(owner, to=self._mmu.current_process, at=address)
            except ParameterError as error:
                allowed = f"a page below {self.reach >> self.page_bits:,}, in a frame below 2^30"
                raise (
                    scanner.error(allowed, at) if scanner else ParameterError(f"entries[{page}]", frame, allowed)
                ) from error

    def _initialize(self, geometry: Geometry) -> None:
        self.geometry = geometry
        self._mmu = Mmu(geometry, tlb=None, demand=None, t=0, m=0, S=0)

    @classmethod
    def preset(cls, name: str) -> PageTable:
        """Create an empty page table with the geometry of a known architecture: see :meth:`Geometry.preset`."""
        return cls.of(Geometry.preset(name))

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

    def explain(self, *addresses: int | str | Sequence[int]) -> str:
        """Return the steps from virtual addresses to physical ones, or to page faults. This is not an access.

        Without addresses, return :meth:`Geometry.explain`. Access rights are not checked.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.memory.PageTable(page_size=256, entries="1 -> C, 7 -> -", base=16).explain("111, 700")
        address       page  offset  frame  physical address
        273 (0x111)   1     17      12     12 * 256 + 17 = 3089 (0xc11)
        1792 (0x700)  7     0       -      page fault
        """
        if not addresses:
            return self.geometry.explain()
        rows: list[tuple[object, ...]] = [("address", "page", "offset", "frame", "physical address")]
        scratch, form = self.copy(), "#b" if self._base == 2 else "#x"  # a translation sets the accessed bit
        for address in (address for given in addresses for address in self._addresses(given)):
            start = f"{address} ({address:{form}})", self.geometry.page(address), self.offset(address)
            if self.entry(address) is None:
                rows.append((*start, "-", "page fault"))
                continue
            physical = scratch.translate(address, supervisor=True).physical_address
            assert physical is not None
            frame, offset = divmod(physical, self.page_size)
            rows.append((*start, frame, f"{frame} * {self.page_size} + {offset} = {physical} ({physical:{form}})"))
        return explanation(rows, f"not used: {', '.join(self._unused)}" if self._unused else "")

    def _addresses(self, given: Any) -> list[int]:
        if not isinstance(given, str):
            return [
                arguments.address(one, "addresses") for one in (given if isinstance(given, list | tuple) else [given])
            ]
        scanner = Scanner(given, "addresses")
        found: list[int] = []
        while scanner.has_more(r"[\s,;]") or not found:
            cell = scanner.expect(r"\w++(?!,[0-9]{3}\b| +\w)", "addresses without gaps, separated by ', '")
            found.append(arguments.address(number(scanner, cell, self._base), "addresses"))
        return found

    def copy(self) -> PageTable:
        """Return an independent copy."""
        other = object.__new__(type(self))
        other.geometry, other._mmu = self.geometry, self._mmu.copy()
        other._base, other._unused = self._base, self._unused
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
