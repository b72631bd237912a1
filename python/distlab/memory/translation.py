"""The result of one memory access, step by step."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from .._compat._saved import Savable
from .._support._tables import table
from . import _arguments as arguments

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["PageTableEntry", "Translation", "Victim", "WalkStep"]


@dataclass(frozen=True)
class PageTableEntry(Savable):
    """An entry of a page table.

    Attributes
    ----------
    present : bool
        Whether it points to a frame or (on upper levels) to another table.
    writable, user, executable : bool
        The access rights: writing, access by user processes, fetching instructions.
    accessed, dirty : bool
        Whether the page was used, and written to, since it was loaded into its frame.
    huge : bool
        Whether it maps a huge page, on a level above the last.
    global_ : bool
        Whether its TLB entries are valid for all processes.
    copy_on_write : bool
        Whether the first write copies the page, after a fork.
    shared : bool
        Whether the page stays shared when its process forks.
    frame, table, swap_slot : int or None
        The entry's target: the page's frame or swap slot or, on upper levels, the next table.
    """

    present: bool
    writable: bool
    user: bool
    executable: bool
    accessed: bool
    dirty: bool
    huge: bool
    global_: bool
    copy_on_write: bool
    shared: bool
    frame: int | None
    table: int | None
    swap_slot: int | None

    @property
    def flags(self) -> str:
        """The flags as letters: Present Write User eXecute Accessed Dirty Huge Global Copy-on-write Shared."""
        bits = (self.present, self.writable, self.user, self.executable, self.accessed, self.dirty)
        more = (self.huge, self.global_, self.copy_on_write, self.shared)
        return "".join(letter if bit else "-" for letter, bit in zip("PWUXADHGCS", bits + more, strict=True))

    def __str__(self) -> str:
        if self.frame is not None:
            return f"frame {self.frame:#x} [{self.flags}]"
        if self.table is not None:
            return f"table {self.table}"
        if self.swap_slot is not None:
            return f"swap slot {self.swap_slot} [{self.flags}]"
        return f"not in memory [{self.flags}]" if "W" in self.flags or self.user else "empty"


@dataclass(frozen=True)
class WalkStep(Savable):
    """One level of a page table walk.

    Attributes
    ----------
    level : int
        The level; the root is 0.
    table : int
        The number of the table.
    index : int
        The index into the table.
    entry : PageTableEntry
        The entry as it was read, before a page fault changed it.
    host_references : int
        How many entries of the host's page tables were read for it (0 unless the machine is a guest).
    """

    level: int
    table: int
    index: int
    entry: PageTableEntry
    host_references: int = 0


@dataclass(frozen=True)
class Victim(Savable):
    """A page that was evicted from its frame.

    Attributes
    ----------
    owners : tuple of (int, int)
        The processes that had the page mapped, each with its virtual address.
    frame : int
        The frame it was in.
    dirty : bool
        Whether it was written back first; a clean page is dropped.
    swap_slot : int or None
        Its slot on the swap device now.
    """

    owners: tuple[tuple[int, int], ...]
    frame: int
    dirty: bool
    swap_slot: int | None

    def __str__(self) -> str:
        owners = ", ".join(f"{address:#x} of process {process}" for process, address in self.owners)
        where = "" if self.swap_slot is None else f" (swap slot {self.swap_slot})"
        action = "written back" if self.dirty else "dropped clean"
        return f"{owners} evicted from frame {self.frame:#x}, {action}{where}"


@dataclass(frozen=True)
class Translation(Savable):
    """The record of one memory access, with every step of its address translation. It prints as a table.

    Attributes
    ----------
    virtual_address : int
        The virtual address that was accessed.
    physical_address : int or None
        The physical address; None if the access was refused.
    process : int
        The process that made the access.
    kind : {"read", "write", "fetch"}
        The kind of access.
    outcome : str
        ``"tlb-hit"``, ``"second-tlb-hit"``, ``"walk"`` (the page was present), ``"minor-fault"``,
        ``"major-fault"``, ``"protection-fault"`` or ``"unmapped-fault"``.
    denial : str or None
        Why the access was refused: see :attr:`distlab.MemoryFault.reason`.
    page : int or None
        The number of the (small) page; None if the address is not canonical.
    offset : int
        The offset of the address within its page, in bytes.
    page_size : int
        The size of the page in bytes.
    indices : tuple of int
        The index into the table of each level, the root's first, down to the level of the page's entry.
    frame : int or None
        The frame of the page. For a huge page, its first frame.
    entry : PageTableEntry or None
        The page table entry of the page, after the access.
    tlbs : tuple of (str, bool)
        The TLBs that were searched, in order, and whether each had the page. They are ``"itlb"``, ``"dtlb"``, ``"tlb"``
        (for instructions and data) and ``"second"``.
    walk_cache : tuple of (int, int) or None
        The level and the number of the table at which the walk began, if the walk cache had one.
    steps : tuple of WalkStep
        The steps of the page table walk; empty if there was none.
    references : int
        How many page table entries were read, including those of a host.
    victims : tuple of Victim
        The pages that were evicted.
    copied : bool or None
        For the first write after a fork: whether the page was copied; False if no other process shared it any more.
    guest_address : int or None
        On a guest: the guest's physical address, which the host then translates.
    time_ns, device_ns : float
        The time of the access, and how much of it was spent waiting for devices, in nanoseconds.
    geometry : str
        The layout of virtual addresses.
    """

    virtual_address: int
    physical_address: int | None
    process: int
    kind: str
    outcome: str
    denial: str | None
    page: int | None
    offset: int
    page_size: int
    indices: tuple[int, ...]
    frame: int | None
    entry: PageTableEntry | None
    tlbs: tuple[tuple[str, bool], ...]
    walk_cache: tuple[int, int] | None
    steps: tuple[WalkStep, ...]
    references: int
    victims: tuple[Victim, ...]
    copied: bool | None
    guest_address: int | None
    time_ns: float
    device_ns: float
    geometry: str

    @classmethod
    def _from_data(cls, data: dict[str, Any], geometry: str) -> Translation:
        entry, cached = data["entry"], data["walk_cache"]
        steps = tuple(
            WalkStep(it["level"], it["table"], it["index"], PageTableEntry(**it["entry"]), it["host_references"])
            for it in data["steps"]
        )
        victims = tuple(
            Victim(tuple((p, a) for p, a in it["owners"]), it["frame"], it["dirty"], it["swap_slot"])
            for it in data["victims"]
        )
        names = ("virtual_address", "physical_address", "process", "kind", "outcome", "denial", "page", "offset")
        same = ("frame", "references", "copied", "guest_address", "time_ns", "device_ns")
        return cls(
            **{name: data[name] for name in names + same},
            page_size=data["page_bytes"],
            indices=tuple(data["indices"]),
            entry=None if entry is None else PageTableEntry(**entry),
            tlbs=tuple((it["tlb"], it["hit"]) for it in data["tlbs"]),
            walk_cache=None if cached is None else (cached["level"], cached["table"]),
            steps=steps,
            victims=victims,
            geometry=geometry,
        )

    @property
    def tlb_hit(self) -> bool:
        """Whether a TLB had the page."""
        return any(hit for _, hit in self.tlbs)

    @property
    def fault(self) -> str | None:
        """The kind of fault: ``"minor"``, ``"major"``, ``"protection"`` or ``"unmapped"``; None if there was none."""
        return self.outcome.removesuffix("-fault") if self.outcome.endswith("-fault") else None

    @property
    def victim(self) -> Victim | None:
        """The page that was evicted, or None."""
        return self.victims[0] if self.victims else None

    @property
    def write_back(self) -> bool:
        """Whether an evicted page was written back."""
        return any(it.dirty for it in self.victims)

    def rows(self) -> list[tuple[str, str]]:
        """Return what happened, step by step, as text."""
        indices = ", ".join(f"{it:#x}" for it in self.indices)
        rows = [("address", f"indices {indices}; offset {self.offset:#x}")]
        rows += [(name, "hit" if hit else "miss") for name, hit in self.tlbs]
        if self.walk_cache is not None:
            level, table = self.walk_cache
            rows.append(("walk cache", f"begins at level {level}, table {table}"))
        for step in self.steps:
            host = f" (host: {arguments.counted(step.host_references, 'reference')})" if step.host_references else ""
            rows.append((f"level {step.level}", f"table {step.table}[{step.index:#x}]: {step.entry}{host}"))
        if self.fault is not None:
            rows.append(("fault", self.denial or self.fault))
        if self.copied is not None:
            rows.append(("first write", "page copied" if self.copied else "no longer shared, no copy needed"))
        rows += [("victim", str(it)) for it in self.victims]
        if self.entry is not None and self.steps:
            rows.append(("entry now", str(self.entry)))
        if self.guest_address is not None:
            rows.append(("guest", f"physical address {self.guest_address:#x} of the guest"))
        if self.physical_address is not None:
            rows.append(("physical", f"{self.physical_address:#x}"))
        rows.append(("time", f"{self.time_ns:,.10g} ns, {arguments.counted(self.references, 'reference')} to tables"))
        return rows

    def __str__(self) -> str:
        where = "refused" if self.physical_address is None else f"{self.physical_address:#x}"
        lines = [f"{self.kind} {self.virtual_address:#x} by process {self.process} -> {where} ({self.outcome})"]
        width = max(len(name) for name, _ in self.rows())
        lines += [f"  {name:<{width}}  {text}" for name, text in self.rows()]
        return "\n".join(lines)

    def __repr__(self) -> str:
        where = "refused" if self.physical_address is None else f"{self.physical_address:#x}"
        return (
            f"<Translation {self.kind} {self.virtual_address:#x} -> {where}, {self.outcome}, "
            f"{arguments.counted(self.references, 'reference')}, {self.time_ns:,.10g} ns>"
        )

    def _repr_html_(self) -> str:
        where = "refused" if self.physical_address is None else f"{self.physical_address:#x}"
        head = f"{self.kind} {self.virtual_address:#x} \N{RIGHTWARDS ARROW} {where} ({self.outcome})"
        return table((), self.rows(), head, row_names=True)

    def plot(self, ax: Axes | None = None) -> Axes:
        """Plot the page table walk: see :func:`distlab.plot.page_walk`."""
        from .. import plot

        return plot.page_walk(self, ax)

    @property
    def page_bits(self) -> int:
        """The number of bits of the page offset."""
        return self.page_size.bit_length() - 1

    @property
    def size(self) -> str:
        """The size of the page as text: ``"4 KiB"``."""
        return arguments.show_size(self.page_size)
