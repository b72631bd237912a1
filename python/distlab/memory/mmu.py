"""A memory management unit (MMU) with address spaces, TLBs, frames and swap, for single accesses or whole traces."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np
from numpy.typing import ArrayLike

from .. import units
from .._compat._saved import Savable
from .._support._room import fits
from .._support._rules import Rule, Rules, needs
from ..distributions import Distribution, moments, upper_quantile_ns
from ..errors import (
    MemoryFault,
    PageFault,
    ParameterError,
    ParameterTypeError,
    ProtectionFault,
    SerializationError,
)
from ..errors._overrides import bypasses
from ..errors.guesses import suggests_options
from . import _arguments as arguments
from . import _policies
from ._arguments import Time
from ._batches import batch_count, batches_of
from ._custom_policies import Policy, native_mmu
from ._pages_or_addresses import typed_addresses, warn_of_pages
from .geometry import Geometry
from .replayed import OUTCOMES, Counters, Replay, Timetable, emat_terms
from .tlb import Tlb, TlbHierarchy, WalkCache
from .translation import PageTableEntry, Translation

__all__ = ["OUTCOMES", "Counters", "Mmu", "Nested", "Replay", "Swap"]

_SPLIT = TlbHierarchy(data=Tlb(64, 4), instruction=Tlb(64, 4))
_BACKINGS = ("zero", "disk", "file")
_POLICIES = tuple(it for it in _policies.KNOWN if it != "opt")
_DISK_NS = 8_000_000.0

_BYTES_IN_A_FAULT_TIME = 1 << 20
"""The bytes that a device transfers in the time ``S``: 131 MB/s for a disk of 8 ms, 10 GB/s for an SSD of 100 us."""


@dataclass(frozen=True)
class Swap(Savable):
    """The swap device, to which dirty pages are written when they are evicted.

    Parameters
    ----------
    slots : int, optional
        How many small pages fit on the device; None: unlimited. :class:`distlab.OutOfMemory` is raised when a dirty
        page must be evicted and does not fit.
    write_back_time : float, str, timedelta or Distribution
        The time to write back a dirty page before the page that replaces it is read: a number in nanoseconds, text with
        a unit, or a distribution. 0 models a system that writes dirty pages back in the background. (The
        ``write_back`` of :func:`emat` is the same time as a multiple of ``S``.)

    Examples
    --------
    >>> import distlab as dl
    >>> dl.memory.Swap(slots=1000, write_back_time="8ms")
    Swap(slots=1000, write_back_time='8ms')
    """

    slots: int | None = None
    write_back_time: Time | Distribution = 0.0

    def __post_init__(self) -> None:
        if self.slots is not None:
            arguments.whole(self.slots, "slots", "an integer from 0 to 2^32 - 2, or None", most=2**32 - 2)
        arguments.service(self.write_back_time, "write_back_time")


@dataclass(frozen=True)
class Nested(Savable):
    """The host of a virtual machine, whose page tables translate the guest's physical addresses (nested paging).

    Without caches, a walk through the guest's ``n`` levels and the host's ``m`` levels takes ``(n + 1) * (m + 1) - 1``
    references, because the host translates the address of every guest table and of the page itself. The host has
    unlimited memory.

    Parameters
    ----------
    geometry : Geometry or str
        The host's layout of guest-physical addresses, or the name of a preset.
    tlb : Tlb, optional
        A TLB for the host's translations; None: there is none.

    Examples
    --------
    >>> import distlab as dl
    >>> guest = dl.memory.Mmu("x86-64", nested=dl.memory.Nested("x86-64"))
    >>> guest.translate(0x1234).references
    24
    """

    geometry: Geometry | str = "x86-64"
    tlb: Tlb | None = None

    def __post_init__(self) -> None:
        Geometry.of(self.geometry, "geometry")
        if self.tlb is not None and not isinstance(self.tlb, Tlb):
            raise ParameterTypeError("tlb", self.tlb, "a Tlb, or None")
        if self.tlb is not None and self.tlb.sizes is not None:
            raise ParameterError(
                "tlb", self.tlb, "a Tlb without sizes: it holds pages of the guest's memory of any size"
            )

    def _to_data(self) -> dict[str, Any]:
        tlb = None if self.tlb is None else self.tlb._shape()
        return {"geometry": Geometry.of(self.geometry).to_data(), "tlb": tlb}


@suggests_options
@bypasses(
    "translate",
    "switch",
    "invalidate",
    "entry",
    advice="To choose victims or to see each access, pass a class as policy=: see help(dl.memory.paging.simulate)",
)
@Rules(
    policy=needs("frames", advice="It replaces pages. For TLBs, give Tlb a policy"),
    swap=needs("frames"),
    t=Rule(lambda given: given.tlb is None and given.t != 0, "with tlb=None"),
    t2=Rule(lambda given: not given.self._config["tlb"].get("second"), "without a second level in tlb="),
    walk_cache_time=needs("walk_cache"),
)
class Mmu:
    """A memory management unit (MMU), with the physical memory and the operating system behind it.

    An access looks up the page in the TLBs, and walks the page tables on a miss. If the page is not in memory, it
    causes a page fault. The fault is *minor* if no device is needed (a zero page, a page that another process has in
    memory, or the copy after a fork), and *major* if the page is read from disk or swap. If no frame is free, the
    replacement policy, which sees every access, chooses a page to evict. A clean page is dropped, and a dirty one is
    written to swap first. After a page fault the walk resumes where it stopped, so each level is read once.

    Times are in **nanoseconds**, as in :func:`emat`. With one TLB level and no walk cache, an access takes:

    - ``t + m`` on a TLB hit;
    - ``t + n*m + m`` on a TLB miss, with ``n`` levels of page tables;
    - ``t + n*m + S + m`` if the page is on disk, and ``write_back_time`` more if a dirty page is evicted for it.

    Parameters
    ----------
    geometry : Geometry, PageTable or str
        The layout of virtual addresses, or the name of a :meth:`Geometry.preset`. For a :class:`PageTable`, only its
        geometry is used.
    frames : int, optional
        How many small pages fit into physical memory; None: unlimited. A huge page takes as many frames as it covers.
    page_size : int or str, optional
        One of :attr:`Geometry.page_sizes`, such as ``"2MiB"``, for all pages that are not mapped with another size. By
        default it is the smallest.
    policy : str, class or object
        The page replacement policy: any of :func:`distlab.memory.paging.simulate`, also your own, except ``"opt"``,
        which would need to know the future.
    tlb : TlbHierarchy, Tlb, str or None
        The TLBs. A single :class:`Tlb` serves instructions and data; a name is one of :meth:`TlbHierarchy.preset`.
        None: there is no TLB. By default there is one for instructions and one for data, each
        with 64 entries and 4 ways.
    t, m : float, str or timedelta
        The time of a lookup in the first-level TLB, and of a memory access.
    S : float, str, timedelta or Distribution, optional
        The time to read a small page from a device. If you give it, every page is read on its first touch. Otherwise it
        is 8 ms, and pages are read only once memory is full: see ``demand``. Numbers inside a distribution are seconds:
        ``dl.Exponential("8ms")`` is ``dl.Exponential(0.008)``.

    Other Parameters
    ----------------
    policy_options : mapping, optional
        The options of the policy, by name, as in that function. A ``tick`` counts accesses.
    walk_cache : WalkCache, Tlb, str, optional
        A cache that lets walks begin below the root; a name is one of :meth:`WalkCache.preset`. By default there is
        none.
    swap : Swap, optional
        The swap device; by default unlimited, without time for writing back.
    processes : int
        How many processes there are at first, numbered from 0. :meth:`new_process` and :meth:`fork` add more.
    demand : {"auto", "disk", "cached", "zero", None}
        Where the page of an unmapped address comes from:

        - ``"disk"``: it is part of the program, and is read from disk (a major fault);
        - ``"cached"``: the same, but as much of the program as fits is in memory at the start. So faults are minor
          until the first eviction, and major from then on;
        - ``"auto"``: ``"disk"`` if you give ``S``, and otherwise ``"cached"``;
        - ``"zero"``: it is filled with zeros (a minor fault), also after it was evicted while clean;
        - None: the access raises :class:`distlab.PageFault`.
    transfer_rate : float or str, optional
        The bytes per second of the device, such as ``"500MB/s"``. The bytes by which a huge page exceeds a small one
        take this time in addition to ``S``, and to a ``write_back_time`` above 0. By default the device transfers 1 MiB
        in the mean time ``S``, so that a page of 2 MiB takes about ``3 S``.
    t2, walk_cache_time, minor_fault, context_switch : float, str or timedelta
        The time of a lookup in the second-level TLB, of one in the walk cache, of a minor fault, and of a switch to
        another process.
    nested : Nested, Geometry or str, optional
        Make the machine a guest (virtual machine) on this host.
    seed : int
        The seed of random policies and times.

    Attributes
    ----------
    geometry : Geometry
        The layout of virtual addresses.

    Notes
    -----
    Lecture notes, section 2.7. A denied access changes only the recency order in the TLBs, and costs only its lookups.
    The walk cache is searched from the lowest level up to the root, and only the entry that hits counts as used.

    One policy orders pages of all sizes, and evicts until enough frames are free. If those are scattered, other pages
    move to make room for a huge one, which takes no time. Beside another mapping within its range, a huge page that
    would be created on demand is replaced by small ones.

    The time of your own policies counts accesses and mapped pages. A write-back that one asks for takes the
    ``write_back_time`` of the swap device, during the page fault. If one raises, the machine makes no further access.

    Examples
    --------
    The lecture notes' figure on swapping: three pages, two frames, pages 0 and 2 in memory.

    >>> import distlab as dl
    >>> mmu = dl.memory.Mmu("32-bit", frames=2)
    >>> mmu.map(0x0000, frame=1)
    >>> mmu.map(0x2000, frame=0)
    >>> found = mmu.translate(0x1000)
    >>> print(found.fault, "fault;", found.victim)
    major fault; 0x0 of process 0 evicted from frame 0x1, dropped clean
    >>> hex(found.physical_address)
    '0x1000'

    A whole trace at once:

    >>> mmu = dl.memory.Mmu("x86-64", frames=3)
    >>> mmu.replay([page << 12 for page in (1, 2, 3, 4, 1, 2, 5, 1, 2, 3, 4, 5)]).page_faults
    10

    With huge pages, the columns of a matrix no longer miss the TLB:

    >>> columns = dl.memory.generators.matrix(512, 512, order="column")
    >>> [round(dl.memory.Mmu(page_size=size).replay(columns).emat_ns) for size in ("4KiB", "2MiB")]
    [501, 101]
    """

    def __init__(
        self,
        geometry: Any = "x86-64",
        *,
        frames: int | None = None,
        page_size: int | str | None = None,
        policy: Policy = "lru",
        policy_options: Mapping[str, Any] | None = None,
        tlb: TlbHierarchy | Tlb | str | None = _SPLIT,
        walk_cache: WalkCache | Tlb | str | None = None,
        swap: Swap | None = None,
        processes: int = 1,
        demand: str | None = "auto",
        t: Time = 1.0,
        t2: Time = 7.0,
        m: Time = 100.0,
        S: Time | Distribution | None = None,  # noqa: N803
        transfer_rate: float | str | None = None,
        minor_fault: Time = 0.0,
        walk_cache_time: Time = 0.0,
        context_switch: Time = 0.0,
        nested: Nested | Geometry | str | None = None,
        seed: int = 0,
    ) -> None:
        given = {name: value for name, value in locals().items() if name not in ("self", "geometry")}
        self.geometry = Geometry.of(getattr(geometry, "geometry", geometry), "geometry")
        self._config = configuration(self.geometry, given)
        # A root table takes 4 bytes for 64 entries, in an array that doubles.
        fits(int(processes) * 2 ** self.geometry.bits_per_level[0] // 8, "processes", processes)
        self._core = native_mmu(self._config)

    # Accesses

    def translate(
        self, address: int, kind: str = "read", *, process: int | None = None, supervisor: bool = False
    ) -> Translation:
        """Make one access, and return every step of its address translation.

        Parameters
        ----------
        address : int
            The virtual address.
        kind : {"read", "write", "fetch"}
            The type of access.
        process : int, optional
            The process that makes the access; None: the current one. Another process becomes the current one (a context
            switch, whose time is not included in the translation's).
        supervisor : bool
            Whether the operating system makes the access. It may access pages that user processes may not.

        Returns
        -------
        Translation
            The physical address, and the steps that led to it.

        Raises
        ------
        ProtectionFault
            If the page's access rights do not allow it, or the address is not canonical. Carries the translation.
        PageFault
            If nothing is mapped there, and ``demand`` is None. Carries the translation.
        OutOfMemory
            If a dirty page must be evicted and the swap device is full.
        ParameterError
            If the address does not fit into the geometry's word, or there is no such process.

        Examples
        --------
        >>> import distlab as dl
        >>> mmu = dl.memory.Mmu("32-bit-two-level", frames=100, S="8ms")
        >>> mmu.translate(0x00401678)
        <Translation read 0x401678 -> 0x678, major-fault, 2 references, 8,000,301 ns>
        >>> mmu.translate(0x00401700)
        <Translation read 0x401700 -> 0x700, tlb-hit, 0 references, 101 ns>
        """
        process = self._process(process)
        code, supervisor = arguments.kind(kind), arguments.flag(supervisor, "supervisor")
        data = self._core.translate(process, arguments.address(address), code, supervisor)
        found = Translation._from_data(data, str(self.geometry))
        if found.denial is not None:
            raise fault_error(found.denial, found.virtual_address, process, kind, found, None)
        return found

    def replay(
        self,
        addresses: Any,
        kinds: ArrayLike | None = None,
        processes: ArrayLike | None = None,
        *,
        supervisor: bool = False,
        on_fault: str = "raise",
        outcomes: bool = False,
        latencies: bool = False,
    ) -> Replay:
        """Make many accesses: the same as :meth:`translate` for each, but much faster.

        Parameters
        ----------
        addresses : array_like of int, str, or a trace
            Virtual addresses. A trace (with ``addresses`` and ``kinds``) also gives the kinds. Plain numbers that look
            like page numbers give a warning. In text such as ``"4669, 0x8B3w"``, a ``w`` marks a write.
        kinds : array_like, optional
            The kind of each access: 0 or ``"read"``, 1 or ``"write"``, 2 or ``"fetch"``; or booleans that are True for
            writes. None: all are reads.
        processes : array_like of int, optional
            The process that makes each access; None: the current one makes all.
        supervisor : bool
            Whether the operating system makes the accesses.
        on_fault : {"raise", "count"}
            Whether an invalid access raises an exception or is only counted.
        outcomes : bool
            Whether to return the outcome of each access: an index into :data:`OUTCOMES`, as an array of uint8.
        latencies : bool
            Whether to return the time of each access in nanoseconds, as an array of float64.

        Returns
        -------
        Replay
            The counters, total time and mean access time of this replay, and the arrays asked for.

        Raises
        ------
        ProtectionFault, PageFault
            At the first access that is refused; ``position`` is its index. That access and those before it have taken
            effect.
        OutOfMemory
            If a dirty page must be evicted and the swap device is full.
        ParameterError, ParameterTypeError
            If an array is not valid; the error's parameter names the row.

        Notes
        -----
        Takes constant time per access, except with large TLB sets. Repeated accesses of one kind to the same page are
        fastest. Can be interrupted.

        Examples
        --------
        >>> import distlab as dl
        >>> import numpy as np
        >>> mmu = dl.memory.Mmu(frames=64, t=1, m=100, S="8ms")
        >>> replay = mmu.replay(np.arange(0, 1 << 20, 64), outcomes=True)
        >>> replay.accesses, replay.page_faults, replay.evictions
        (16384, 256, 192)
        >>> np.bincount(replay.outcomes).tolist()
        [16128, 0, 0, 0, 256]
        """
        if isinstance(addresses, str):
            addresses, kinds = typed_addresses(addresses, kinds, self.geometry.page_bits)
        if kinds is None and hasattr(addresses, "kinds"):
            kinds = addresses.kinds
        column = arguments.addresses(getattr(addresses, "addresses", addresses))
        kinds = arguments.kinds(kinds, len(column))
        owners = arguments.processes(processes, len(column))
        lenient = arguments.choice(on_fault, "on_fault", ("raise", "count")) == "count"
        outcomes, latencies = arguments.flag(outcomes, "outcomes"), arguments.flag(latencies, "latencies")
        supervisor = arguments.flag(supervisor, "supervisor")
        warn_of_pages(addresses, column, self.geometry.page_bits)
        count = batch_count(len(column), can_evict=self._config["frames"] is not None)
        data, codes, times = self._core.replay(column, kinds, owners, supervisor, lenient, outcomes, latencies, count)
        if data["stopped"] is not None:
            at, reason = data["stopped"]
            process = self.current_process if owners is None else int(owners[at])
            kind = arguments.KINDS[0 if kinds is None else int(np.asarray(kinds)[at])]
            raise fault_error(reason, int(column[at]), process, kind, None, at)
        replay = Replay(Counters(**data["counters"]), data["time_ns"], codes, times)
        return replay._with_times(self._config["times"], batches_of(data, self._config))

    def schedule(
        self,
        jobs: Mapping[int, Any],
        *,
        dma: bool = True,
        quantum: Time | None = None,
        turns: int = 10_000,
    ) -> Timetable:
        """Run several processes on one processor. While one waits for a page transfer, others can run.

        Parameters
        ----------
        jobs : mapping of int to array_like or trace
            The addresses that each process accesses, or a pair of addresses and kinds.
        dma : bool
            Whether the device transfers pages by itself (direct memory access) while another process runs; otherwise
            the processor waits for each transfer.
        quantum : float, str or timedelta, optional
            The time slice of a process. With None, a process runs until it blocks or finishes.
        turns : int
            The number of time slices to keep one by one, or 256 for each process if that is more. A longer timetable is
            summed up over equal periods: see :attr:`Timetable.resolution_ns`.

        Returns
        -------
        Timetable
            The total time, the utilisation of the processor, and the times, EMAT and TLB hit rate of each process.

        Raises
        ------
        ProtectionFault, PageFault
            At the first access that is refused; ``process`` and ``position`` say which.
        ParameterError, ParameterTypeError
            If a job is not valid; the error's parameter names the process and the row: ``jobs[0][17]``.

        Notes
        -----
        Ready processes run in FIFO order. The device makes one transfer at a time, and writes a dirty page back before
        it reads the new one. An access takes effect when its transfer begins, so another process may evict the page
        again during the transfer.

        Examples
        --------
        >>> import distlab as dl
        >>> jobs = {0: range(0, 1 << 16, 64), 1: range(0, 1 << 16, 64)}
        >>> with_dma = dl.memory.Mmu(processes=2, S="100us").schedule(jobs)
        >>> without = dl.memory.Mmu(processes=2, S="100us").schedule(jobs, dma=False)
        >>> with_dma.total_ns < without.total_ns and with_dma.utilisation > without.utilisation
        True
        """
        if not isinstance(jobs, Mapping):
            raise ParameterTypeError("jobs", jobs, "a mapping from processes to addresses")
        columns = []
        for process, job in jobs.items():
            name = f"jobs[{process!r}]"
            number = arguments.process(process, name)
            kinds = getattr(job, "kinds", None)
            addresses: Any = getattr(job, "addresses", job)
            if isinstance(job, tuple) and len(job) == 2 and not isinstance(job[0], int):
                addresses, kinds = job
            column = arguments.addresses(addresses, name)
            warn_of_pages(job, column, self.geometry.page_bits, name)
            columns.append((number, column, arguments.kinds(kinds, len(column), f"{name}.kinds")))
        length = float("inf") if quantum is None else arguments.time(quantum, "quantum")
        arguments.check_units({"quantum": quantum, "m": self._config["times"]["memory"]})
        most = arguments.whole(turns, "turns", "an integer, 0 or more", most=2**31)
        data = self._core.schedule(columns, length, arguments.flag(dma, "dma"), most)
        if data["stopped"] is not None:
            process, at, reason = data["stopped"]
            _, addresses, codes = next(it for it in columns if it[0] == process)
            kind = arguments.KINDS[0 if codes is None else int(codes[at])]
            raise fault_error(reason, int(addresses[at]), process, kind, None, at)
        return Timetable._from_data(data["timetable"], [number for number, *_ in columns])

    def emat_terms(self, replay: Replay) -> dict[str, float]:
        """Return the arguments with which :func:`emat` gives the mean access time of a replay.

        Parameters
        ----------
        replay : Replay
            A replay by this machine, in which no access was refused.

        Returns
        -------
        dict of str to float
            ``h``, ``p``, ``h2`` and ``dirty_fraction`` as measured, and the machine's times. ``n`` is the mean number
            of references of a walk, ``S`` the mean time of a page fault, and ``write_back`` the swap device's time as a
            multiple of ``S``. Minor faults count as page faults only if they take time.

        Raises
        ------
        ParameterError
            If there were no accesses, some were refused, or time was spent on something that :func:`emat` does not
            model: context switches, walk cache lookups, first writes after a fork with two levels of TLB.

        Examples
        --------
        >>> import distlab as dl
        >>> mmu = dl.memory.Mmu(frames=2, m=100, S="1us", swap=dl.memory.Swap(write_back_time="2us"))
        >>> replay = mmu.replay([0x1000, 0x2000, 0x3000, 0x3008], kinds=["write", "read", "read", "read"])
        >>> terms = mmu.emat_terms(replay)
        >>> terms["h"], round(terms["dirty_fraction"], 3), terms["write_back"]
        (0.25, 0.333, 2.0)
        >>> abs(dl.memory.emat(**terms) / replay.emat_ns - 1) < 1e-12
        True
        """
        if not isinstance(replay, Replay):
            raise ParameterTypeError("replay", replay, "a Replay")
        return emat_terms(replay.counters, replay._times or self._config["times"])

    # Address spaces

    @property
    def processes(self) -> tuple[int, ...]:
        """The numbers of all processes."""
        return tuple(self._core.processes())

    @property
    def current_process(self) -> int:
        """The number of the process that is running."""
        return self._core.current()

    def new_process(self) -> int:
        """Create a process with an empty address space. Returns its number."""
        return self._core.add_process()

    def switch(self, process: int) -> None:
        """Switch to another process. Without tagged TLBs, all but the global TLB entries are flushed."""
        self._core.switch(arguments.process(process))

    def fork(self, process: int | None = None) -> int:
        """Create a process with a copy of another one's address space. Returns its number.

        Writable pages are copied on write: both processes share them read-only until one of them writes. It then gets a
        copy (a minor fault), or the page itself if no other process shares it any more. Pages mapped as shared or
        global stay shared.

        Examples
        --------
        >>> import distlab as dl
        >>> mmu = dl.memory.Mmu("x86-64")
        >>> mmu.map(0x1000)
        >>> child = mmu.fork()
        >>> first = mmu.translate(0x1000, process=child).frame
        >>> second = mmu.translate(0x1000, kind="write", process=child).frame
        >>> first == mmu.translate(0x1000, process=0).frame != second
        True
        """
        return self._core.fork(self._process(process))

    def exit(self, process: int) -> None:
        """End a process, and free its pages, page tables and TLB entries."""
        self._core.exit(arguments.process(process))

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
        shared: bool = False,
        backing: str = "disk",
        process: int | None = None,
    ) -> None:
        """Map pages and bring them into memory at once.

        Parameters
        ----------
        address : int
            The virtual address of the first page; a multiple of the page size.
        frame : int, optional
            The frame of the first page, which must be free; the other pages use the frames after it. None: any frames;
            pages are evicted if none is free.
        length : int or str, optional
            How many bytes to map, rounded up to whole pages; None: one page.
        page_size : int or str, optional
            One of :attr:`Geometry.page_sizes`; None: that of the machine.
        writable, user, executable : bool
            Whether the pages may be written to, accessed by user processes, and executed.
        global_ : bool
            Whether TLB entries of the pages are valid for all processes.
        shared : bool
            Whether the pages stay shared when the process forks.
        backing : {"disk", "zero", "file"}
            Where a page is reloaded from after it was evicted while clean. Dirty pages go to swap, except that
            ``"file"`` pages are written back to their file.
        process : int, optional
            The process to map the pages for; None: the current one.

        Raises
        ------
        ParameterError
            If something is mapped there already, the frame is not free, or sizes do not fit. Pages before the one that
            failed stay mapped.
        """
        mapping = self._mapping(page_size, (writable, user, executable), global_, shared, backing)
        if frame is not None:
            frame = arguments.whole(frame, "frame", "the number of a free frame, from 0 to 2^30 - 1", most=2**30 - 1)
        count = mapping["page_size"] if length is None else arguments.size(length, "length")
        self._core.map(self._process(process), arguments.address(address), count, mapping, frame)

    def mmap(
        self,
        length: int | str,
        address: int | None = None,
        *,
        page_size: int | str | None = None,
        writable: bool = True,
        user: bool = True,
        executable: bool = False,
        shared: bool = False,
        backing: str = "zero",
        process: int | None = None,
    ) -> int:
        """Reserve a region of the address space. Its pages are loaded when they are first used.

        Parameters
        ----------
        length : int or str
            How many bytes to reserve, rounded up to whole pages.
        address : int, optional
            The start of the region; None: the first place where it fits, from a quarter of the address space on.
        page_size, writable, user, executable, shared, backing, process
            As for :meth:`map`. The first use of a page with ``"zero"`` backing is a minor fault.

        Returns
        -------
        int
            The virtual address at which the region begins.

        Examples
        --------
        >>> import distlab as dl
        >>> mmu = dl.memory.Mmu("x86-64", demand=None)
        >>> heap = mmu.mmap("1MiB")
        >>> mmu.translate(heap + 5000, kind="write").fault
        'minor'
        """
        mapping = self._mapping(page_size, (writable, user, executable), False, shared, backing)
        at = None if address is None else arguments.address(address)
        return self._core.reserve(self._process(process), at, arguments.size(length, "length"), mapping)

    def unmap(self, address: int, length: int | str | None = None, *, process: int | None = None) -> None:
        """Unmap pages and regions. Page tables that become empty are freed.

        Parameters
        ----------
        address : int
            The virtual address of the first page.
        length : int or str, optional
            How many bytes to unmap, rounded up to whole pages; None: the page at ``address``.
        process : int, optional
            The process to unmap the pages for; None: the current one.

        Raises
        ------
        ParameterError
            If nothing is mapped there, or only a part of a huge page would be unmapped.
        """
        self._core.unmap(self._process(process), arguments.address(address), self._length(address, length, process))

    def protect(
        self,
        address: int,
        length: int | str | None = None,
        *,
        writable: bool = True,
        user: bool = True,
        executable: bool = True,
        process: int | None = None,
    ) -> None:
        """Change the access rights of pages and regions. Parameters are as for :meth:`unmap` and :meth:`map`."""
        count = self._length(address, length, process)
        rights = _rights((writable, user, executable))
        self._core.protect(self._process(process), arguments.address(address), count, rights)

    def share(
        self,
        address: int,
        length: int | str | None = None,
        *,
        to: int,
        at: int | None = None,
        rights: tuple[bool, bool, bool] | None = None,
        process: int | None = None,
    ) -> None:
        """Map pages of one process into another one, too. Each process sees what the other writes.

        Parameters
        ----------
        address : int
            The virtual address of the first page in the process that has the pages.
        length : int or str, optional
            How many bytes to share, rounded up to whole pages; None: one page.
        to : int
            The process to share the pages with.
        at : int, optional
            The virtual address of the first page in that process; None: the same.
        rights : (writable, user, executable), optional
            The access rights of that process; None: the same.
        process : int, optional
            The process that has the pages; None: the current one.
        """
        start = arguments.address(address)
        count = self.geometry.page_size if length is None else arguments.size(length, "length")
        target_address = start if at is None else arguments.address(at, "at")
        if rights is not None and (not isinstance(rights, tuple | list) or len(rights) != 3):
            raise ParameterTypeError("rights", rights, "three booleans: writable, user, executable")
        allowed = None if rights is None else _rights(rights, names=("rights[0]", "rights[1]", "rights[2]"))
        self._core.share((self._process(process), start, count), (arguments.process(to, "to"), target_address), allowed)

    def entry(self, address: int, *, process: int | None = None) -> PageTableEntry | None:
        """Return the page table entry for an address, or None if there is none. This is not an access."""
        found = self._core.entry(self._process(process), arguments.address(address))
        return None if found is None else PageTableEntry(**found[0])

    def invalidate(self, address: int | None = None, *, process: int | None = None, keep_global: bool = False) -> int:
        """Remove entries from the TLBs and the walk cache. Returns how many TLB entries were removed.

        Parameters
        ----------
        address : int, optional
            Remove only the entries of the page there, of ``process`` or of the current process.
        process : int, optional
            Without ``address``: remove all non-global entries of this process. If neither is given, all entries are
            removed.
        keep_global : bool
            Whether to keep global entries when neither ``address`` nor ``process`` is given.
        """
        at = None if address is None else arguments.address(address)
        owner = None if process is None else arguments.process(process)
        if arguments.flag(keep_global, "keep_global") and (at is not None or owner is not None):
            raise ParameterError("keep_global", keep_global, "False, unless everything is invalidated")
        return self._core.invalidate(owner, at, arguments.flag(keep_global, "keep_global"))

    # Statistics

    @property
    def counters(self) -> Counters:
        """The counters since the beginning, or since :meth:`reset_counters`."""
        return Counters(**self._core.counters()["counters"])

    @property
    def total_ns(self) -> float:
        """The total time of the accesses that were counted, in nanoseconds."""
        found: float = self._core.counters()["time_ns"]
        return found

    def reset_counters(self) -> None:
        """Set all counters to zero, for example after a warm-up. Memory, TLBs and caches stay as they are."""
        self._core.reset_counters()

    @property
    def table_bytes(self) -> int:
        """The size of the page tables of all processes, in bytes."""
        return int(self._core.usage()["table_bytes"])

    @property
    def tables(self) -> tuple[int, ...]:
        """The number of page tables of all processes on each level, the root's first."""
        return tuple(self._core.usage()["tables"])

    def table_bytes_of(self, process: int) -> int:
        """Return the size of the page tables of one process, in bytes."""
        return self._core.tables_of(arguments.process(process))[1]

    @property
    def usage(self) -> dict[str, Any]:
        """How many page tables, frames, swap slots and TLB entries are in use, by name."""
        return dict(self._core.usage())

    def __repr__(self) -> str:
        frames, policy = self._config["frames"], self._config["policy"]
        memory = "unlimited frames" if frames is None else f"{frames:,} frames"
        if (size := self._config["page_bytes"]) > self.geometry.page_size:
            memory += f" of {arguments.show_size(self.geometry.page_size)}, pages of {arguments.show_size(size)}"
        counts = f"{len(self.processes)} processes, {self.counters.accesses:,} accesses"
        return f"<Mmu {self.geometry}, {memory}, {policy}, {counts}>"

    def copy(self) -> Mmu:
        """Return an independent copy of the machine in its present state.

        Notes
        -----
        Takes time linear in the number of page tables, frames and TLB entries.

        Examples
        --------
        >>> import distlab as dl
        >>> mmu = dl.memory.Mmu(frames=4)
        >>> mmu.translate(0x1000)
        <Translation read 0x1000 -> 0x0, minor-fault, 4 references, 501 ns>
        >>> other = mmu.copy()
        >>> other.translate(0x1008).outcome, mmu.counters.accesses, other.counters.accesses
        ('tlb-hit', 1, 2)
        """
        other = object.__new__(type(self))
        other.geometry, other._config, other._core = self.geometry, self._config, self._core.copy()
        return other

    def __copy__(self) -> Mmu:
        return self.copy()

    def __deepcopy__(self, memo: dict[int, Any]) -> Mmu:
        return self.copy()

    def __reduce__(self) -> tuple[Any, ...]:
        raise SerializationError("mmu", self, problem="cannot be pickled, because it is not serializable; use copy()")

    def _process(self, process: int | None) -> int:
        return self._core.current() if process is None else arguments.process(process)

    def _length(self, address: int, length: int | str | None, process: int | None) -> int:
        if length is not None:
            return arguments.size(length, "length")
        found = self._core.entry(self._process(process), arguments.address(address))
        return self.geometry.page_size if found is None else self.geometry.span(found[1])

    def _mapping(
        self, page_size: int | str | None, rights: Sequence[bool], global_: bool, shared: bool, backing: str
    ) -> dict[str, Any]:
        size = self._config["page_bytes"] if page_size is None else _page_bytes(page_size, self.geometry)
        writable, user, executable = _rights(rights)
        return {
            "rights": {"writable": writable, "user": user, "executable": executable},
            "global_": arguments.flag(global_, "global_"),
            "shared": arguments.flag(shared, "shared"),
            "backing": arguments.choice(backing, "backing", _BACKINGS),
            "page_size": size,
        }


def configuration(geometry: Geometry, given: Mapping[str, Any]) -> dict[str, Any]:
    """Validate the arguments of :class:`Mmu`, and return them as the native module's configuration."""
    frames, policy, demand, nested = given["frames"], given["policy"], given["demand"], given["nested"]
    swap = Swap() if given["swap"] is None else given["swap"]
    if not isinstance(swap, Swap):
        raise ParameterTypeError("swap", swap, "a Swap, or None")
    if frames is not None:
        frames = arguments.whole(frames, "frames", "from 1 to 2^28, or None", least=1, most=2**28)
    if isinstance(policy, str) and policy.lower() == "opt":
        raise ParameterError("policy", policy, f"one of {', '.join(_POLICIES)} (opt would need to know the future)")
    policy = _policies.policy(policy, known=_POLICIES)
    tlbs, cache = TlbHierarchy.of(given["tlb"]), WalkCache.of(given["walk_cache"])
    no_tlb = {"data": [], "instruction": [], "second": [], "tagged": True}
    if nested is not None and not isinstance(nested, Nested):
        nested = Nested(Geometry.of(nested, "nested"))
    page_size = geometry.page_size if given["page_size"] is None else given["page_size"]
    if demand is not None:
        demand = arguments.choice(demand, "demand", ("auto", "disk", "cached", "zero"))
    if demand == "auto":
        demand = "cached" if given["S"] is None else "disk"
    return {
        "geometry": geometry.to_data(),
        "processes": arguments.whole(given["processes"], "processes", "from 1 to 65,536", least=1, most=2**16),
        "frames": frames,
        "policy_options": _policies.options(given["policy_options"], [policy]),
        "policy": _policies.with_options(policy, given["policy_options"]),
        "tlb": no_tlb if tlbs is None else tlbs.to_data(geometry),
        "walk_cache": [] if cache is None else cache.to_data(geometry),
        "swap_slots": swap.slots,
        "demand": demand,
        "page_bytes": _page_bytes(page_size, geometry),
        "nested": None if nested is None else nested._to_data(),
        "times": _times(given, swap, geometry.page_size),
        "seed": arguments.whole(given["seed"], "seed", "an integer from 0 to 2^64 - 1"),
    }


def _times(given: Mapping[str, Any], swap: Swap, frame_bytes: int) -> dict[str, Any]:
    """Validate the times among the arguments of :class:`Mmu`, and return them in the native module's format."""
    fault = arguments.service(_DISK_NS if given["S"] is None else given["S"], "S")
    if given["transfer_rate"] is not None:
        byte_ns = units.SECOND / units.bandwidth(given["transfer_rate"], "transfer_rate")
    elif "constant" in fault:
        byte_ns = fault["constant"] / _BYTES_IN_A_FAULT_TIME
    else:
        mean_ns = moments(given["S"], "S")[0] * units.SECOND
        typical_ns = mean_ns if math.isfinite(mean_ns) else upper_quantile_ns(fault["random"], 0.5)
        byte_ns = typical_ns / _BYTES_IN_A_FAULT_TIME
    times = {
        "tlb": arguments.time(given["t"], "t"),
        "second_tlb": arguments.time(given["t2"], "t2"),
        "memory": arguments.time(given["m"], "m"),
        "fault": fault,
        "write_back": arguments.service(swap.write_back_time, "write_back_time"),
        "transfer": min(byte_ns * frame_bytes, 1e18),
        "minor_fault": arguments.time(given["minor_fault"], "minor_fault"),
        "walk_cache": arguments.time(given["walk_cache_time"], "walk_cache_time"),
        "context_switch": arguments.time(given["context_switch"], "context_switch"),
    }
    arguments.check_units({**given, "write_back_time": swap.write_back_time})
    return times


def _page_bytes(page_size: int | str, geometry: Geometry) -> int:
    """Validate a page size of a geometry."""
    size = arguments.size(page_size, "page_size")
    if size not in geometry.page_sizes:
        known = ", ".join(arguments.show_size(it) for it in geometry.page_sizes)
        raise ParameterError("page_size", page_size, f"a page size of this geometry: {known}")
    return size


def _rights(
    given: Sequence[bool], names: Sequence[str] = ("writable", "user", "executable")
) -> tuple[bool, bool, bool]:
    writable, user, executable = (arguments.flag(it, name) for it, name in zip(given, names, strict=True))
    return writable, user, executable


def fault_error(
    reason: str, address: int, process: int, kind: str, translation: Translation | None, at: int | None
) -> MemoryFault:
    """Return the exception for a denied access."""
    kind_of = PageFault if reason == "unmapped" else ProtectionFault
    return kind_of(reason, address, process, kind, translation, at)
