"""Memory allocation: contiguous, which suffers from external fragmentation, or in pages, which does not."""

from __future__ import annotations

import copy
import html
from typing import TYPE_CHECKING, Any, Literal, Self, TypeAlias, get_args

from .._core import Contiguous, Paged
from .._keys import PickledByKey
from .._support._room import fits
from ..errors import ParameterError
from ..errors._overrides import bypasses
from ..units import Size, canonical
from . import _arguments as arguments

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["ContiguousMemory", "PagedMemory"]

Fit: TypeAlias = Literal["first", "best", "worst", "next"]


class _Memory(PickledByKey):
    """Base class of both allocators, which makes them copyable, comparable and picklable."""

    _core: Any
    _native: type[Contiguous | Paged]  # the class of _core

    def copy(self) -> Self:
        """Return an independent copy."""
        return copy.copy(self)

    def __eq__(self, other: object) -> bool:
        return type(self) is type(other) and self.__getstate__() == other.__getstate__()

    __hash__ = None  # type: ignore[assignment]

    def __getstate__(self) -> bytes:
        state: bytes = self._core.state()
        return state

    def __setstate__(self, state: bytes) -> None:
        self._core = self._native.from_state(state)


@bypasses("holes", "fit", advice="Choose a rule by fit=, or override allocate()")
class ContiguousMemory(_Memory):
    """Contiguous memory allocation, which suffers from external fragmentation.

    Parameters
    ----------
    size : int
        The size of the memory, in any unit (bytes, pages, GiB).
    fit : {"first", "best", "worst", "next"}
        Which hole to allocate from: the lowest that is large enough, the smallest that is large enough, the largest, or
        the first large enough one after the last allocation. Ties go to the lowest address.

    Raises
    ------
    ParameterError
        If the size is below 1, or the fit is unknown.

    Notes
    -----
    Lecture notes, Definitions 7.2 and 7.6. O(holes) for an allocation, O(log holes) for freeing.

    Examples
    --------
    The lecture notes' example: two units are free, but an allocation of two fails.

    >>> import distlab as dl
    >>> memory = dl.memory.ContiguousMemory(4)
    >>> memory.allocate("A", 1), memory.allocate("B", 2)
    (0, 1)
    >>> memory.free("A")
    >>> memory
    <ContiguousMemory [0, B, B, 0] first fit, 2 of 4 free, largest hole 1>
    >>> memory.allocate("C", 2)
    Traceback (most recent call last):
    ...
    distlab.AllocationError: cannot allocate 2 for 'C': 2 free, but at most 1 in one piece (2 holes)
    """

    _native = Contiguous

    def __init__(self, size: Size, fit: Fit = "first") -> None:
        self._core: Contiguous = Contiguous(_units(size, "size"), canonical(arguments.name(fit, "fit"), get_args(Fit)))

    @property
    def size(self) -> int:
        """The size of the memory."""
        return self._core.size

    @property
    def fit(self) -> str:
        """The placement policy: ``"first"``, ``"best"``, ``"worst"`` or ``"next"``."""
        return self._core.fit

    def allocate(self, owner: str, size: Size) -> int:
        """Allocate ``size`` units for ``owner``. Returns the address of the first.

        Raises
        ------
        AllocationError
            If no hole is large enough. The message says how much is free, and how large the largest hole is.
        ParameterError
            If the owner already has memory, or the size is below 1.
        """
        return self._core.allocate(arguments.name(owner, "owner"), _units(size, "size"))

    def free(self, owner: str) -> None:
        """Free the memory of ``owner``.

        Raises
        ------
        ParameterError
            If the owner has no memory.
        """
        self._core.free(arguments.name(owner, "owner"))

    def compact(self) -> int:
        """Move all allocations together, so that one hole is left. Returns how many units were moved.

        Examples
        --------
        >>> import distlab as dl
        >>> memory = dl.memory.ContiguousMemory(4)
        >>> memory.allocate("A", 1)
        0
        >>> memory.allocate("B", 2)
        1
        >>> memory.free("A")
        >>> memory.compact(), memory.allocate("C", 2)
        (2, 2)
        """
        return self._core.compact()

    @property
    def pieces(self) -> dict[str, tuple[int, int]]:
        """The start and size of each owner's memory, in order of address."""
        rows = sorted(self._core.pieces(), key=lambda it: it[1])
        return {owner: (start, size) for owner, start, size in rows}

    @property
    def holes(self) -> list[tuple[int, int]]:
        """The start and size of each hole, in order of address."""
        return self._core.holes()

    @property
    def free_units(self) -> int:
        """How many units are free."""
        return sum(size for _, size in self.holes)

    @property
    def largest_hole(self) -> int:
        """The size of the largest hole: the largest allocation that is possible now."""
        return max((size for _, size in self.holes), default=0)

    @property
    def fragmentation(self) -> float:
        """External fragmentation: the share of free memory that is outside the largest hole; 0 if nothing is free."""
        free = self.free_units
        return 1 - self.largest_hole / free if free else 0.0

    def layout(self) -> list[str | None]:
        """Return the owner of each unit in address order, with None for free units.

        Raises
        ------
        ParameterError
            If the memory has more than a million units; use ``pieces`` and ``holes`` instead.
        """
        units = _empty(self.size)
        for owner, (start, size) in self.pieces.items():
            units[start : start + size] = [owner] * size
        return units

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot the allocations and holes: see :func:`distlab.plot.memory_layout`.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.memory.ContiguousMemory(8).plot().get_xlim() == (0, 8)
        True
        """
        from .. import plot

        return plot.memory_layout(self, ax, **options)

    def __repr__(self) -> str:
        shown = f"[{', '.join(it or '0' for it in self.layout())}] " if self.size <= 16 else ""
        largest = f"largest hole {self.largest_hole}"
        return f"<ContiguousMemory {shown}{self.fit} fit, {self.free_units} of {self.size} free, {largest}>"

    def _repr_html_(self) -> str:
        extents: list[tuple[int, int, str | None]]
        extents = [(start, size, owner) for owner, (start, size) in self.pieces.items()]
        extents += [(start, size, None) for start, size in self.holes]
        return _strip(sorted(extents, key=lambda it: it[0]), self.size, repr(self))


@bypasses("page_table", advice="Override allocate() instead")
class PagedMemory(_Memory):
    """Paged memory allocation, which has no external fragmentation.

    Parameters
    ----------
    size : int
        The size of the memory: a whole number of pages, at most 2**26 of them.
    page_size : int
        The size of a page, in the same unit.

    Raises
    ------
    ParameterError
        If ``size`` is not a multiple of ``page_size``, or a size is below 1.

    Examples
    --------
    An allocation that fails in :class:`ContiguousMemory` succeeds with pages. The price is the unused rest of the last
    page.

    >>> import distlab as dl
    >>> memory = dl.memory.PagedMemory(4, page_size=1)
    >>> memory.allocate("A", 1), memory.allocate("B", 2)
    ([0], [1, 2])
    >>> memory.free("A")
    >>> memory.allocate("C", 2)
    [0, 3]
    >>> coarse = dl.memory.PagedMemory(4096, page_size=1024)
    >>> coarse.allocate("A", 1500)
    [0, 1]
    >>> coarse.wasted_units
    548
    """

    _native = Paged

    def __init__(self, size: Size, page_size: Size) -> None:
        whole, page = _units(size, "size"), _units(page_size, "page_size")
        if page and whole // page <= 2**26:  # the native module refuses others
            fits(8 * (whole // page), "size", whole)
        self._core: Paged = Paged(whole, page)

    @property
    def size(self) -> int:
        """The size of the memory."""
        return self._core.size

    @property
    def page_size(self) -> int:
        """The size of a page."""
        return self._core.page_size

    def allocate(self, owner: str, size: Size) -> list[int]:
        """Allocate frames for ``size`` units: the lowest free ones. Returns their numbers.

        Raises
        ------
        AllocationError
            If there are not enough free frames.
        ParameterError
            If the owner already has frames, or the size is below 1.
        """
        name, wanted = arguments.name(owner, "owner"), _units(size, "size")
        if wanted <= self.size:  # otherwise it is an AllocationError
            fits(70 * (wanted // self.page_size), "size", wanted)  # each frame is listed here and in the result
        return self._core.allocate(name, wanted)

    def free(self, owner: str) -> None:
        """Free the frames of ``owner``.

        Raises
        ------
        ParameterError
            If the owner has no frames.
        """
        self._core.free(arguments.name(owner, "owner"))

    @property
    def page_table(self) -> dict[str, list[int]]:
        """The frames of each owner, in the order of its pages."""
        return {owner: frames for owner, frames, _ in self._core.pieces()}

    @property
    def free_units(self) -> int:
        """How many units are free."""
        return self._core.free_units

    @property
    def wasted_units(self) -> int:
        """Internal fragmentation: the number of allocated units that were not requested."""
        return self._core.wasted_units

    def layout(self) -> list[str | None]:
        """Return the owner of each frame in address order, with None for free frames."""
        frames = _empty(self.size // self.page_size)
        for owner, held in self.page_table.items():
            for frame in held:
                frames[frame] = owner
        return frames

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot the owner of each frame: see :func:`distlab.plot.memory_layout`.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.memory.PagedMemory(8, page_size=2).plot().get_xlim() == (0, 8)
        True
        """
        from .. import plot

        return plot.memory_layout(self, ax, **options)

    def __repr__(self) -> str:
        frames = self.size // self.page_size
        shown = f"[{', '.join(it or '0' for it in self.layout())}] " if frames <= 16 else ""
        free = f"{self.free_units} of {self.size} free, {self.wasted_units} wasted"
        return f"<PagedMemory {shown}pages of {self.page_size}, {free}>"


def _empty(units: int) -> list[str | None]:
    if units > 1_000_000:
        raise ParameterError("size", units, "at most 1,000,000 units for a layout")
    return [None] * units


def _units(value: Any, name: str) -> int:
    if isinstance(value, str):
        return arguments.size(value, name)
    return arguments.whole(value, name, "a whole number of units, from 1 to 2^63 - 1", least=1, most=2**63 - 1)


def _strip(extents: list[tuple[int, int, str | None]], size: int, title: str) -> str:
    """Return an HTML bar of the whole memory, in which each extent's width is proportional to its size."""
    cells = "".join(
        f'<div style="flex:{extent / size};min-width:1px;overflow:hidden;text-align:center;border:1px solid #8C8C8C;'
        f'background:{"#DEDEDE" if owner is None else "#56B4E9"}">{html.escape(owner or "")}</div>'
        for _, extent, owner in extents
    )
    return f'<div>{html.escape(title)}</div><div style="display:flex;max-width:40em;color:#000">{cells}</div>'
