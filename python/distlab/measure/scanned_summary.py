"""The latency of a workload whose outcomes do not fit into memory, from several passes over blocks of them."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from typing import Any

import numpy as np
from numpy.typing import NDArray

from .. import units
from .availability import Window

__all__ = ["Scan", "scanned_statistics", "thinned"]

Scan = Callable[[], Iterator[Mapping[str, Any]]]
"""A function that yields the outcomes of a workload in blocks, from the first on."""

_Latencies = Callable[[], Iterator[NDArray[np.float64]]]

_SAMPLE_SIZE = 16_000
_DIGIT_BITS = 13


def thinned(scan: Scan, begin_ns: int, end_ns: int | None) -> tuple[dict[str, Any], int]:
    """Return every n-th of the requests that were sent in a time window, and n.

    If n is 1, those that were in flight at its start are included, for the throughput of a closed loop.
    """
    sent = partial(_sent, scan, begin_ns, end_ns)
    stride = sum(len(block["outcome"]) for block in sent()) // _SAMPLE_SIZE | 1  # odd, as few rotations of servers are
    columns, count = defaultdict(list), 0
    for block in sent(with_open=stride == 1):
        for name, column in block.items():
            columns[name].append(column[-count % stride :: stride].copy())
        count += len(block["outcome"])
    return {name: np.concatenate(parts) for name, parts in columns.items()}, stride


def scanned_statistics(scan: Scan, window: Window) -> list[float]:
    """Return the mean, p50 and p99 of a time window, as ``Latency`` defines them."""

    def latencies(*, with_waits: bool) -> Iterator[NDArray[np.float64]]:
        for block in _sent(scan, max(window.begin_ns, window.start_up_ns), window.end_ns):
            called, replied, status = block["called_ns"], block["replied_ns"], block["outcome"]
            seconds, waits = (replied - called) / units.SECOND, units.seconds(window.now_ns) - called / units.SECOND
            is_counted = (status != 1) | (replied < 0) if with_waits else (status == 0) & (replied >= 0)
            yield np.where(replied >= 0, seconds, np.maximum(waits, 0))[is_counted]

    exact, with_waits = (partial(latencies, with_waits=flag) for flag in (False, True))
    successes, count = sum(map(len, exact())), sum(map(len, with_waits()))
    found = _statistics(exact, successes)
    return found if count == successes else np.fmax(found, _statistics(with_waits, count)).tolist()


def _sent(scan: Scan, begin_ns: int, end_ns: int | None, *, with_open: bool = False) -> Iterator[dict[str, Any]]:
    for block in scan():
        chosen = block["called_ns"] >= begin_ns
        if with_open:
            chosen |= (block["replied_ns"] >= begin_ns) | (block["replied_ns"] < 0)
        chosen &= block["called_ns"] < (end_ns or math.inf)
        yield {name: column[chosen] for name, column in block.items()}


def _statistics(latencies: _Latencies, count: int) -> list[float]:
    """Return the mean, p50 and p99 of so many latencies."""
    if not count:
        return [math.nan] * 3
    positions = [divmod((count - 1) * q, 1) for q in (0.5, 0.99)]
    ranks = [min(int(index) + step, count - 1) for index, _ in positions for step in (0, 1)]
    neighbours = _selected(latencies, ranks).reshape(-1, 2)
    quantiles = [float(np.quantile(pair, share)) for pair, (_, share) in zip(neighbours, positions, strict=True)]
    return [math.fsum(block.sum() for block in latencies()) / count, *quantiles]


def _selected(latencies: _Latencies, ranks: list[int]) -> NDArray[np.float64]:
    """Return the values that have these positions in ascending order, by radix selection.

    The bits of non-negative floats are ordered like their values. Each pass finds the next digit of every result.
    """
    prefixes, ranks = [0] * len(ranks), list(ranks)
    for shift in range(4 * _DIGIT_BITS, -1, -_DIGIT_BITS):
        counts = {prefix: np.zeros(1 << _DIGIT_BITS, np.int64) for prefix in prefixes}
        for block in latencies():
            leading = block.view(np.int64) >> shift
            for prefix, of_digits in counts.items():
                digits = leading[leading >> _DIGIT_BITS == prefix] - (prefix << _DIGIT_BITS)
                found = np.bincount(digits.astype(np.intp, copy=False))
                of_digits[: len(found)] += found
        for index, prefix in enumerate(prefixes):
            digit = int(np.searchsorted(counts[prefix].cumsum(), ranks[index], "right"))
            ranks[index] -= int(counts[prefix][:digit].sum())
            prefixes[index] = prefix << _DIGIT_BITS | digit
    return np.array(prefixes, np.int64).view(np.float64)
