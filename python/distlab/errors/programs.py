"""Exceptions for concurrent programs, clocks and memory."""

from __future__ import annotations

from typing import Any

from .base import DistlabError, _portable

__all__ = [
    "AllocationError",
    "ClockError",
    "ConcurrencyError",
    "MemoryFault",
    "OutOfMemory",
    "PageFault",
    "ProgramError",
    "ProtectionFault",
]


class ProgramError(DistlabError, ValueError):
    """A program for :class:`distlab.Goroutines` has an error, or uses something that is not supported.

    Attributes
    ----------
    problem : str
        The error message, worded like the Go compiler's where possible, and any supported alternative.
    line, column : int or None
        The position of the error, starting at 1. For a function written in Python, only the line is known.

    Examples
    --------
    >>> import distlab as dl
    >>> try:
    ...     dl.Goroutines("func main() { close(1) }")
    ... except dl.ProgramError as error:
    ...     print(error)
    line 1, column 21: invalid operation: cannot close non-channel 1 (constant of type untyped int)
    """

    __module__ = "distlab"

    def __init__(self, problem: str, line: int | None = None, column: int | None = None) -> None:
        super().__init__(problem, line, column)
        self.problem = problem
        self.line = line or None
        self.column = column or None

    def __str__(self) -> str:
        places = (f"{name} {place}" for name, place in (("line", self.line), ("column", self.column)) if place)
        return ": ".join(it for it in (", ".join(places), self.problem) if it)


class ConcurrencyError(DistlabError, AssertionError):
    """A concurrent program has a bug: a deadlock, a leak, a panic or a data race.

    Attributes
    ----------
    problem : str
        The first problem.
    how : str
        The steps that lead to it, or the state of each goroutine.
    problems : list of str
        All problems.

    Examples
    --------
    >>> import distlab as dl
    >>> try:
    ...     dl.Goroutines("func main() { c := make(chan int); c <- 1 }").explore().raise_if_bad()
    ... except dl.ConcurrencyError as error:
    ...     print(error.problem)
    deadlock (output so far: '')
    """

    __module__ = "distlab"

    def __init__(self, problem: str, how: str = "", problems: Any = ()) -> None:
        super().__init__(problem, how, list(problems))
        self.problem = problem
        self.how = how
        self.problems = list(problems)

    def __str__(self) -> str:
        more = f"\nand {len(self.problems) - 1} more" if len(self.problems) > 1 else ""
        return f"{self.problem}\n{self.how}{more}" if self.how else f"{self.problem}{more}"


class ClockError(DistlabError, ValueError):
    """Clock values cannot be combined, or a clock cannot be used."""

    __module__ = "distlab"


class AllocationError(DistlabError):
    """There is no free block of memory that is large enough.

    Attributes
    ----------
    owner : str
        The name for which memory was requested.
    size, free, largest : int
        The requested size, the total free memory, and the size of the largest free block.
    holes : int
        The number of free blocks.
    """

    __module__ = "distlab"

    def __init__(self, owner: str, size: int, free: int, largest: int, holes: int) -> None:
        super().__init__(owner, size, free, largest, holes)
        self.owner = owner
        self.size = size
        self.free = free
        self.largest = largest
        self.holes = holes

    def __str__(self) -> str:
        text = f"cannot allocate {self.size} for {self.owner!r}: {self.free} free"
        if self.size > self.free:
            return text
        return f"{text}, but at most {self.largest} in one piece ({self.holes} holes)"


class MemoryFault(DistlabError, ValueError):
    """A memory access failed: the base class of :class:`ProtectionFault` and :class:`PageFault`.

    Attributes
    ----------
    reason : str
        The reason: ``"read-only"``, ``"supervisor"``, ``"not-executable"``, ``"non-canonical"`` or ``"unmapped"``.
    address : int
        The virtual address.
    process : int
        The number of the process.
    kind : str
        The kind of access: ``"read"``, ``"write"`` or ``"fetch"``.
    translation : Translation or None
        The page table walk up to the fault; None if the access was one of an array.
    position : int or None
        The index of the access, if it was one of an array.
    """

    __module__ = "distlab"

    def __init__(
        self,
        reason: str,
        address: int = 0,
        process: int = 0,
        kind: str = "read",
        translation: Any = None,
        position: int | None = None,
    ) -> None:
        super().__init__(reason, address, process, kind)
        self.reason = reason
        self.address = address
        self.process = process
        self.kind = kind
        self.translation = translation
        self.position = position

    def __str__(self) -> str:
        why = {
            "read-only": "the page is read-only",
            "supervisor": "the page is accessible only in supervisor mode",
            "not-executable": "the page is not executable",
            "non-canonical": "the address is not canonical",
            "unmapped": "nothing is mapped there",
        }.get(self.reason, self.reason)
        at = "" if self.position is None else f"access {self.position}: "
        return f"{at}{self.kind} of {self.address:#x} by process {self.process}: {why}"

    def __reduce__(self) -> tuple[Any, ...]:
        data = (self.reason, self.address, self.process, self.kind, _portable(self.translation), self.position)
        return type(self), data


class ProtectionFault(MemoryFault):
    """The permissions of a page forbid the access, or the address is not canonical.

    Examples
    --------
    >>> import distlab as dl
    >>> table = dl.memory.PageTable.preset("32-bit")
    >>> table.map(0x1000, frame=5, writable=False)
    >>> try:
    ...     table.translate(0x1004, kind="write")
    ... except dl.ProtectionFault as fault:
    ...     print(fault)
    write of 0x1004 by process 0: the page is read-only
    """

    __module__ = "distlab"


class PageFault(MemoryFault):
    """A page fault that cannot be handled: nothing is mapped at the address, neither in memory nor on disk."""

    __module__ = "distlab"


class OutOfMemory(DistlabError, MemoryError):
    """An input or a run needs more memory than the process can have, or a simulated memory is full.

    An input is refused before anything is allocated. For a run, the message says whether the cluster can still be
    saved to a file. A simulated memory lacks a free frame, or a slot on the swap device for a page that must leave.

    Attributes
    ----------
    what : str
        The resource that ran out, such as ``"frames"``.
    """

    __module__ = "distlab"

    def __init__(self, what: str) -> None:
        super().__init__(what)
        self.what = what

    def __reduce__(self) -> tuple[Any, ...]:
        # Without this, the pickler that Dask installs would call MemoryError.__new__, which refuses this class.
        return type(self), (self.what,), vars(self)

    def __str__(self) -> str:
        return f"out of {self.what}"
