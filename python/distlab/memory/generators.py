"""Synthetic reference strings, each with one access pattern that matters to replacement policies, TLBs or caches.

All functions return a numpy array of ``uint64``, with the same values on every platform. With the same seed, a longer
string begins with the shorter one. Functions that take ``pages`` return page numbers; those that take sizes return
addresses in bytes.

>>> from distlab.memory import generators
>>> generators.sequential(5, pages=2)
array([0, 1, 0, 1, 0], dtype=uint64)
"""

from __future__ import annotations

import math
from typing import Any, Literal, TypeAlias

import numpy as np
from numpy.typing import NDArray

from .. import _core
from .._support._room import fits
from ..errors import ParameterError
from ..units import Size
from . import _arguments as arguments

__all__ = ["matrix", "mixed_loop", "pointer_chase", "sequential", "strided", "uniform", "working_set", "zipf"]

_Refs: TypeAlias = NDArray[np.uint64]


def sequential(count: int, *, pages: int | None = None, start: int = 0) -> _Refs:
    """Generate pages in order, optionally as a loop. With fewer frames than looped pages, LRU misses every time.

    Parameters
    ----------
    count : int
        How many references to generate.
    pages : int, optional
        Start again after this many pages; None: never.
    start : int
        The first page.

    Examples
    --------
    >>> from distlab.memory import generators
    >>> generators.sequential(7, pages=3).tolist()
    [0, 1, 2, 0, 1, 2, 0]
    """
    length = _count(count)
    period = max(length, 1) if pages is None else _positive(pages, "pages")
    first = arguments.address(start, "start")
    if first + min(period, max(length, 1)) - 1 >= 2**64:
        raise ParameterError("start", start, "a start for which all pages are below 2^64")
    return _core.generate_steps(length, first, 1, period)


def strided(count: int, *, stride: Size, start: int = 0, span: Size | None = None) -> _Refs:
    """Generate the addresses ``start``, ``start + stride``, ``start + 2 * stride`` and so on.

    Parameters
    ----------
    count : int
        How many references to generate.
    stride : int or str
        The distance from one address to the next, in bytes (or pages); may be negative.
    start : int
        The first address.
    span : int or str, optional
        Start again before the distance from ``start`` reaches this, which need not be a multiple of the stride. None:
        never.

    Examples
    --------
    >>> from distlab.memory import generators
    >>> generators.strided(5, stride=64, span=192).tolist()
    [0, 64, 128, 0, 64]
    """
    length, first = _count(count), arguments.address(start, "start")
    step = arguments.size(stride, "stride", least=0) if isinstance(stride, str) else _integer(stride, "stride")
    if not -(2**63) <= step < 2**63:
        raise ParameterError("stride", stride, "an integer of 64 bits")
    period = max(length, 1)
    if span is not None:
        period = min(-(-arguments.size(span, "span", most=2**64 - 1) // max(abs(step), 1)), period)
    last = first + step * (min(period, max(length, 1)) - 1)
    if not 0 <= last < 2**64:
        raise ParameterError("stride", stride, "a stride for which all addresses are from 0 to 2^64 - 1")
    return _core.generate_steps(length, first, step, period)


def uniform(count: int, *, pages: int, seed: int = 0) -> _Refs:
    """Generate uniformly random pages from ``0`` to ``pages - 1``, with no locality for a policy to exploit.

    Examples
    --------
    >>> from distlab.memory import generators
    >>> generators.uniform(4, pages=1000, seed=1).tolist()
    [843, 8, 7, 337]
    """
    return _core.generate_uniform(_count(count), _positive(pages, "pages"), arguments.seed(seed))


def zipf(count: int, *, pages: int, alpha: float = 1.0, permute: bool = False, seed: int = 0) -> _Refs:
    """Generate Zipf-distributed pages: page ``k`` has a probability proportional to ``(k + 1) ** -alpha``.

    Parameters
    ----------
    count : int
        How many references to generate.
    pages : int
        How many pages there are, up to 2^64 - 1.
    alpha : float
        The skew, from 0 (all pages equally likely) to 100; caches of web pages and disk blocks show 0.6 to 1.2.
    permute : bool
        Whether to number the pages at random, so that popular pages are not neighbours.
    seed : int

    Notes
    -----
    Up to 2^20 pages are sampled from an alias table (Walker 1977; Vose 1991), with one random number per reference.
    Larger distributions use rejection-inversion (Hoermann and Derflinger 1996), which needs no table.

    Examples
    --------
    >>> from distlab.memory import generators
    >>> refs = generators.zipf(100_000, pages=1000, alpha=1.0, seed=1)
    >>> bool(abs((refs == 0).mean() - 1 / sum(1 / k for k in range(1, 1001))) < 0.005)
    True
    """
    skew = _number(alpha, "alpha")
    return _core.generate_zipf(
        _count(count), _positive(pages, "pages"), skew, arguments.flag(permute, "permute"), arguments.seed(seed)
    )


def working_set(
    count: int,
    *,
    pages: int,
    working_set: int,
    phase_length: int,
    outside: float = 0.0,
    seed: int = 0,
) -> _Refs:
    """Generate phases, each of which draws uniformly from its own random working set (Denning 1968).

    Parameters
    ----------
    count : int
        How many references to generate.
    pages : int
        How many pages there are.
    working_set : int
        How many pages each phase uses; at most 2^26.
    phase_length : int
        How many references a phase lasts.
    outside : float
        The probability that a reference goes to any of all pages instead of the working set.
    seed : int

    Examples
    --------
    >>> import numpy as np
    >>> from distlab.memory import generators
    >>> refs = generators.working_set(3000, pages=1000, working_set=8, phase_length=1000, seed=1)
    >>> [len(np.unique(phase)) for phase in refs.reshape(3, 1000)]
    [8, 8, 8]
    """
    return _core.generate_phases(
        _count(count),
        _positive(pages, "pages"),
        _table_length(working_set, "working_set", 48),
        _positive(phase_length, "phase_length"),
        _number(outside, "outside"),
        arguments.seed(seed),
    )


def matrix(
    rows: int,
    columns: int,
    *,
    order: Literal["row", "column"] = "row",
    element_size: Size = 8,
    base: int = 0,
    passes: int = 1,
) -> _Refs:
    """Generate the addresses of all elements of a row-major matrix, by rows or by columns.

    Parameters
    ----------
    rows, columns : int
    order : {"row", "column"}
        Whether to access the matrix row by row, as it is stored, or column by column, where each step skips a whole
        row.
    element_size : int or str
        The size of an element in bytes.
    base : int
        The address of the first element.
    passes : int
        How many times to go through the matrix.

    Examples
    --------
    >>> from distlab.memory import generators
    >>> generators.matrix(2, 3, order="column").tolist()
    [0, 24, 8, 32, 16, 40]
    """
    order = arguments.choice(order, "order", ("row", "column"))
    height, width = _positive(rows, "rows"), _positive(columns, "columns")
    length = _count(height * width * _positive(passes, "passes"), "rows * columns * passes")
    size = arguments.size(element_size, "element_size", most=2**64 - 1)
    return _core.generate_matrix(length, height, width, size, arguments.address(base, "base"), order == "column")


def pointer_chase(count: int, *, nodes: int, node_size: Size = 64, base: int = 0, seed: int = 0) -> _Refs:
    """Generate the addresses of a circular linked list whose nodes lie in memory in random order.

    Parameters
    ----------
    count : int
        How many references to generate.
    nodes : int
        How many nodes the list has, at most 2^26. All orders are equally likely (Sattolo 1986).
    node_size : int or str
        The distance between neighbouring nodes in memory, in bytes.
    base : int
        The lowest address of a node, where the list begins.
    seed : int

    Examples
    --------
    >>> from distlab.memory import generators
    >>> refs = generators.pointer_chase(8, nodes=4, seed=1)
    >>> sorted(refs[:4].tolist()), refs[:4].tolist() == refs[4:].tolist()
    ([0, 64, 128, 192], True)
    """
    size = arguments.size(node_size, "node_size", most=2**64 - 1)
    return _core.generate_chase(
        _count(count), _table_length(nodes, "nodes", 8), size, arguments.address(base, "base"), arguments.seed(seed)
    )


def mixed_loop(count: int, *, loop: int, pages: int, random_fraction: float = 0.1, seed: int = 0) -> _Refs:
    """Generate a loop over the pages ``0 ... loop - 1``, mixed with random references to ``loop ... pages - 1``.

    Parameters
    ----------
    count : int
        How many references to generate.
    loop : int
        How many pages the loop has.
    pages : int
        The total number of pages.
    random_fraction : float
        The probability that a reference is a random one; afterwards the loop continues where it was.
    seed : int

    Examples
    --------
    >>> from distlab.memory import generators
    >>> refs = generators.mixed_loop(1000, loop=4, pages=100, random_fraction=0.2, seed=1)
    >>> refs[refs < 4][:6].tolist()
    [0, 1, 2, 3, 0, 1]
    """
    fraction = _number(random_fraction, "random_fraction")
    return _core.generate_mixed(
        _count(count), _positive(loop, "loop"), _positive(pages, "pages"), fraction, arguments.seed(seed)
    )


def _integer(value: Any, parameter: str) -> int:
    return arguments.whole(value, parameter, "an integer", least=-math.inf, most=math.inf)


def _table_length(value: Any, parameter: str, entry_bytes: int) -> int:
    """Validate the length of a table that a generator keeps in memory."""
    if (length := _positive(value, parameter)) <= 2**26:  # the native module refuses more
        fits(entry_bytes * length, parameter, length)
    return length


def _count(value: Any, parameter: str = "count") -> int:
    count = arguments.whole(value, parameter, "an integer from 0 to 2^48", most=2**48)
    fits(8 * count, parameter, count)
    return count


def _positive(value: Any, parameter: str) -> int:
    return arguments.whole(value, parameter, "a positive integer of 64 bits", least=1)


def _number(value: Any, parameter: str) -> float:
    return arguments.real(value, parameter, "a number", least=-math.inf)
