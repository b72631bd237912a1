"""Reads the pages that are in memory at the start, and warns of what a question leaves open."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence, Sized
from typing import Any, NamedTuple

import numpy as np

from .. import _core, units
from .._support._printable import printable
from .._support._room import fits
from ..errors import AssumptionWarning, ParameterError, ParameterTypeError, warn
from ._custom_policies import CustomPolicy
from ._question_text import References, read_frames

_MAX_PAGE = 2**64 - 1
_PAGES = "pages such as [3, 1] or 'A B', or the text of a table with headings such as 'page loaded R M'"

_NEEDS = {
    "fifo": ("loaded",),
    "lifo": ("loaded",),
    "lru": ("used",),
    "mru": ("used",),
    "lfu": ("used", "uses"),
    "opt": (),
    "clock": ("loaded", "referenced"),
    "nru": ("referenced", "modified"),
    "enhanced-second-chance": ("loaded", "referenced", "modified"),
    "aging": ("loaded", "referenced", "counters"),
    "sieve": ("loaded", "referenced"),
    "random": (),
    "arc": ("used", "uses"),
    "2q": ("loaded", "uses"),
    "s3-fifo": ("loaded", "uses"),
}
"""The facts about the initial pages on which each policy depends."""


_INITIAL_PAGE_BYTES = 400
"""The memory for each initial page: its columns in Python and in the native module, and the policy's tables."""


def _needs(policy: str | CustomPolicy) -> tuple[str, ...]:
    return _NEEDS[policy] if isinstance(policy, str) else ("loaded",)


_ASSUMED = {
    "loaded": "has no column 'loaded', so the pages count as loaded in the order of the rows",
    "used": "has no column 'last used', so the pages count as last used when they were loaded",
    "uses": "has no counts, so each page counts as used once",
    "counters": "has no counters, so those of aging start at 0",
    "referenced": "has no column 'R', so the reference bits are those of newly loaded pages",
    "modified": "has no column 'M', so all pages count as clean",
}


class Start(NamedTuple):
    """The initial pages as columns in load order, and the names of all pages by number if they have any."""

    pages: Sequence[int] = ()
    frames: Sequence[int] = ()
    last_used: Sequence[int] = ()  # the rank of each page's last use; 0 is the least recent
    referenced: Sequence[bool | None] = ()  # None if the question does not say
    modified: Sequence[bool] = ()
    names: tuple[str, ...] = ()

    def native(self, frames: Sequence[int]) -> tuple[Sequence[Any], Sequence[Any], Sequence[Any], Sequence[Any]]:
        """Check that the pages fit each number of frames, and return the columns that the native module takes."""
        if (last := max(self.frames, default=0)) >= (fewest := min(frames)):
            problem = f"has a page in frame {last}, but frames are 0 to {fewest - 1}"
            raise ParameterError("initial", last, problem=problem)
        return self.pages, self.last_used, self.referenced, self.modified

    def describe(self, policy: str | CustomPolicy) -> str:
        """Return the order and the bits that a policy starts from; nothing if it needs none."""
        if not self.pages or not (needs := _needs(policy)):
            return ""
        shown = [printable(self.names[page]) for page in self.pages] if self.names else list(map(str, self.pages))
        if "referenced" in needs and self.referenced[0] is not None:
            rows = zip(shown, self.referenced, self.modified, strict=True)
            shown = [f"{name} (R={referenced:d} M={modified:d})" for name, referenced, modified in rows]
        if "used" in needs:
            shown = [shown[row] for row in _order(self.last_used)]
        return f"at the start, {'least recently used' if 'used' in needs else 'oldest'} first: {', '.join(shown)}"


def read(initial: Any, refs: Any, source: Any, policies: Sequence[str | CustomPolicy]) -> Start:
    """Validate ``initial``. ``source`` is ``refs`` after reading, if that is text."""
    if initial is None:
        return Start()
    if isinstance(initial, str) and re.fullmatch("[1-9][0-9]{1,18}", digits := initial.strip()):
        initial = digits if _has_one_digit_pages(source) else [int(digits)]
        if initial == digits and not (isinstance(refs, str) and refs.strip().isdigit()):
            raise _two_readings("initial", digits)
    if isinstance(initial, Sized) and getattr(initial, "ndim", 1) > 0:
        fits(_INITIAL_PAGE_BYTES * len(initial), "initial", f"{len(initial):,} pages", threads=1)
    columns = read_frames(initial) if isinstance(initial, str) else _listed(initial)
    if not columns["page"]:
        return Start()
    numbers, names = _numbered(columns["page"], source)
    if isinstance(refs, str) and re.fullmatch("[1-9][0-9]{1,2}", refs) and max(map(len, map(str, columns["page"]))) > 1:
        raise _two_readings("refs", refs)
    warn(AssumptionWarning, "assumed frames", *_assumptions(columns, policies))
    rows = range(len(numbers))
    times = columns.get("used", columns.get("loaded"))
    table: list[Sequence[Any]] = [
        numbers,
        columns.get("frame", rows),
        rows if times is None else _order(_order(times)),  # the order of an order gives the ranks
        columns.get("referenced", [None] * len(rows)),
        columns.get("modified", [False] * len(rows)),
    ]
    if "loaded" in columns:
        by_load = _order(columns["loaded"])
        table = [[column[row] for row in by_load] for column in table]
    pages, frames, last_used, referenced, modified = table
    return Start(pages, frames, last_used, referenced, modified, names)


def _two_readings(parameter: str, digits: str) -> ParameterError:
    advice = f"write {' '.join(digits)!r} for a page for each digit, or [{digits}] for one page"
    return ParameterError(parameter, digits, "separate digits, or a list", f"{digits!r} has two readings; {advice}")


def _order(times: Sequence[int]) -> list[int]:
    """Return the rows in the order of their times. Of two equal times, that of the earlier row comes first."""
    return sorted(range(len(times)), key=times.__getitem__)


def _has_one_digit_pages(source: Any) -> bool:
    """Return whether the references have one digit for each page, so that digits need no separator."""
    pages = source.pages if isinstance(source, References) else source
    return isinstance(pages, list | tuple) and all(len(str(page)) <= 1 for page in pages)


def _listed(initial: Any) -> dict[str, list[Any]]:
    if not isinstance(initial, list | tuple | range | np.ndarray):  # a set has no order, and a mapping has two readings
        raise ParameterTypeError("initial", initial, _PAGES)
    cells = units.listed(initial, "initial", _PAGES)
    frames = [frame for frame, page in enumerate(cells) if page is not None]
    return {"frame": frames, "page": cells if len(frames) == len(cells) else [cells[frame] for frame in frames]}


def _numbered(pages: list[Any], source: Any) -> tuple[list[int], tuple[str, ...]]:
    """Return the numbers of the initial pages, and the names of all pages. Those of the references come first."""
    # A check of each page would take longer than the simulation, so plain numbers are checked together.
    are_plain = set(map(type, pages)) == {int} and min(pages) >= 0 and max(pages) <= _MAX_PAGE
    if not are_plain:
        pages = [page if isinstance(page, str) else units.whole(page, "initial", _PAGES) for page in pages]
    has_names = not are_plain and any(isinstance(page, str) for page in pages)
    if len(set(map(str, pages) if has_names else pages)) < len(pages):
        raise ParameterError("initial", pages, "each page once")
    keys = source.pages if isinstance(source, References) else source.keys if hasattr(source, "costs") else source
    if not isinstance(next(iter(keys), None) if hasattr(keys, "__iter__") else None, str):
        if has_names:
            raise ParameterError("initial", pages, "numbers, as in refs")
        return pages, ()
    names = tuple(dict.fromkeys(map(str, [*keys, *pages])))
    differs_in_case = len({name.lower() for name in names}) < len(names)
    if differs_in_case or not (has_names or any(str(key).isdigit() for key in keys)):
        raise ParameterError("initial", pages, "names that are written as in refs")
    numbers = {name: number for number, name in enumerate(names)}
    return [numbers[str(page)] for page in pages], names


def _assumptions(columns: Mapping[str, list[Any]], policies: Sequence[str | CustomPolicy]) -> Iterator[str]:
    """Yield a warning for each fact that a policy needs, and that the question leaves open."""
    times = {"loaded", "used"}
    for fact in dict.fromkeys(fact for policy in policies for fact in _needs(policy)):
        if fact in times and not times & columns.keys():
            continue  # the pages are listed by age
        if fact not in columns:
            yield f"initial= {_ASSUMED[fact]}"
        elif fact in times and len(set(columns[fact])) < len(columns[fact]):
            yield f"initial= has pages that were {fact} at the same time, so the earlier row counts as older"


def warn_of_other_lfu_rules(pages: Sequence[int], frames: int, faults: int) -> None:
    """Warn if a typed question has another answer by the rules for LFU that other textbooks use."""
    rules = {
        (True, False): "counts outlast an eviction",
        (False, True): "ties evict the page that was loaded first",
        (True, True): "both rules hold",
    }
    counts = {rule: _core.paging_lfu_faults(pages, frames, keeps, age) for (keeps, age), rule in rules.items()}
    if set(counts.values()) != {faults}:
        others = ", ".join(f"{count} faults if {rule}" for rule, count in counts.items())
        warn(
            AssumptionWarning,
            "assumed policy",
            f"LFU counts the uses since a page was loaded, and breaks ties by LRU. There are {others}",
        )
