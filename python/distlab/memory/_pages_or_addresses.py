"""Warns of page numbers that are passed as addresses, and of the reverse. Both are guesses from a sample."""

from __future__ import annotations

import re
from typing import Any

import numpy as np
from numpy.typing import NDArray

from ..errors import ParameterError, warn
from ._question_text import read_references

_MIN_REFERENCES = 100
_SAMPLE = 1000
_LOWEST_USUAL_ADDRESS = 1 << 20
_FIRST_PAGES_END = 1 << 13  # addresses below this touch too few pages for any experiment
_PROCESS_ADDRESSES = range(0x5500 << 32, 1 << 48)  # the heap, libraries and stack of a 64-bit Linux process
_PROCESS_PAGES = range(_PROCESS_ADDRESSES.start >> 12, _PROCESS_ADDRESSES.stop >> 12)
_GOLDEN_RATIO = (1 + 5**0.5) / 2


def typed_addresses(text: str, kinds: Any, page_bits: int) -> tuple[list[int], Any]:
    """Return the addresses in text and their kinds. Refuse what is probably a string of page numbers."""
    references = read_references(text, are_addresses=True, parameter="addresses")
    addresses = list(map(int, references.pages))
    if not max(addresses) >> page_bits:
        advice = "paging.simulate takes page numbers, with the entries of a TLB as frames"
        raise ParameterError("addresses", text, f"addresses in bytes that are not all in page 0 ({advice})")
    if references.writes is not None and kinds is not None:
        raise ParameterError("kinds", kinds, "None, because the text marks the writes")
    return addresses, references.writes or kinds


def _sample(column: NDArray[np.uint64]) -> list[int]:
    """Return the distinct values of a sample in ascending order; none for a string that may be written by hand."""
    if len(column) < _MIN_REFERENCES:
        return []
    if len(column) > _SAMPLE:  # Equal steps would resonate with the strides of a loop.
        column = column[(np.arange(_SAMPLE, dtype=np.int64) * _GOLDEN_RATIO % 1 * len(column)).astype(np.int64)]
    return sorted(set(column.tolist()))


def _looks_like_pages(column: NDArray[np.uint64]) -> bool:
    """Return whether the values are often odd, and tiny, or small and repeated, or a process's page numbers.

    Random addresses of bytes are small and odd too, but they seldom repeat.
    """
    values = _sample(column)
    if len(values) < 4 or sum(value & 1 for value in values) / len(values) < 0.2:
        return False
    are_repeated = len(values) < min(len(column), _SAMPLE) / 2
    limit = _LOWEST_USUAL_ADDRESS if are_repeated else _FIRST_PAGES_END
    return values[len(values) // 2] < limit or _within(values, _PROCESS_PAGES)


def _is_reference_string(column: NDArray[np.uint64], page_bits: int) -> bool:
    """Return whether a string that is too short for a sample has several values, some odd, and all in page 0."""
    values = set(column.tolist()) if len(column) < _MIN_REFERENCES else set()
    return len(values) >= 3 and not max(values) >> page_bits and any(value & 1 for value in values)


def _within(values: list[int], span: range) -> bool:
    """Return whether nine tenths of the sorted values are in a range, which random keys are not."""
    return values[len(values) // 10] in span and values[-1] in span


def check_page_size(trace: Any, page_bits: int) -> None:
    """Refuse to divide a trace that was read from page numbers into pages of another size."""
    read_bits = getattr(trace, "_page_bits", None)
    if read_bits is not None and read_bits != page_bits:
        problem = (
            f"the file was read as the numbers of pages of 2^{read_bits} bytes, but these pages have 2^{page_bits}; "
            f'read it with page_bits={page_bits}, and unit="pages" if it has page numbers or unit="bytes" if it has '
            "addresses"
        )
        raise ParameterError("page_bits", page_bits, f"{read_bits}, as when the trace was read", problem)


def warn_of_pages(given: Any, column: NDArray[np.uint64], page_bits: int, parameter: str = "addresses") -> None:
    """Warn if plain numbers that are used as addresses look like pages. Toy machines do have small addresses."""
    check_page_size(given, page_bits)
    if page_bits < 10 or hasattr(given, "addresses"):
        return
    if _looks_like_pages(column) or _is_reference_string(column, page_bits):
        warn(
            RuntimeWarning,
            "pages or addresses",
            f"{parameter}: the values are read as addresses in bytes, but are unaligned like page numbers; "
            f"pass `values << {page_bits}` if they are pages, or dl.memory.MemoryTrace(values) if they are addresses",
        )


def refuse_reference_bits(refs: Any) -> None:
    """Refuse text such as "0111 1011", in which a question on aging gives the bits of all pages at each tick."""
    words = re.findall(r"\w+", refs) if isinstance(refs, str) else []
    are_bits = len(words) > 1 and all(re.fullmatch("[01]{3,}", word) for word in words)
    if are_bits and any(word[0] == "0" or len(word) > 3 for word in words):  # 100, 101 and 110 are likely pages
        raise ParameterError("refs", refs, "pages, not rows of reference bits (pass a list if these are pages)")


def warn_of_addresses(column: NDArray[np.uint64]) -> None:
    """Warn if numbers that are used as pages are often aligned to words, or in the range of a process's addresses."""
    values = _sample(column)
    if len(values) < 8 or _within(values, _PROCESS_PAGES):
        return
    aligned = sum(value % 4 == 0 for value in values) / len(values)
    is_large = len(values) >= 200 and values[len(values) // 2] >= _LOWEST_USUAL_ADDRESS
    if aligned == 1 or (aligned > 0.38 and is_large) or _within(values, _PROCESS_ADDRESSES):
        warn(
            RuntimeWarning,
            "pages or addresses",
            "refs: the values are read as page numbers, but look like addresses; pass page_bits=12 if they are "
            "addresses in pages of 4 KiB, or dl.memory.RequestTrace(values) if each is a page",
        )
