"""Selects requests by the rank of their latency."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from typing import Any

import numpy as np
from numpy.typing import NDArray

from .breakdown import GROUPS

Integers = NDArray[np.int64]

MAX_SAMPLE = 2_000
"""The most requests of a group whose paths are read. A larger group is sampled evenly by rank."""


class Ranking:
    """Some of the requests in columns of outcomes, as they were at ``now_ns``. Results are rows of those columns."""

    def __init__(self, outcomes: Mapping[str, Any], is_chosen: Any, now_ns: int) -> None:
        self._is_answered = (outcomes["replied_ns"] >= 0) & (outcomes["replied_ns"] <= now_ns)
        self.ends_ns: Integers = np.where(self._is_answered, outcomes["replied_ns"], now_ns)
        self._waited = self.ends_ns - outcomes["called_ns"]
        self._is_success = self._is_answered & (outcomes["outcome"] == 0)
        if (is_counted := is_chosen & ~(self._is_answered & (outcomes["outcome"] == 1))).any():
            is_chosen = is_counted  # as in `Latency`, without the failures
        self.rows: Integers = np.flatnonzero(is_chosen)[np.argsort(self._waited[is_chosen], kind="stable")]

    @classmethod
    def of_load(cls, outcomes: Mapping[str, Any], load: int, begin_ns: int, end_ns: int | None, now_ns: int) -> Ranking:
        """Rank the requests that a workload has sent in a window."""
        called = outcomes["called_ns"]
        is_chosen = (outcomes["load"] == load) & (called >= begin_ns) & (called <= now_ns)
        return cls(outcomes, is_chosen & (end_ns is None or called < end_ns), now_ns)

    def at(self, quantile: float) -> int:
        """Return the request with a quantile of the latency. There must be one."""
        return int(self._slower(lambda rows: rows[[round(quantile * (len(rows) - 1))]])[0])

    def groups(self) -> Iterator[tuple[str, Integers, int]]:
        """Yield each of ``GROUPS``, with a sample of its requests and the number of those without a response."""
        for group in GROUPS:
            rows = self._slower(partial(_percent, group=group))
            count = min(len(rows), MAX_SAMPLE)
            sample = rows[(2 * np.arange(count, dtype=np.int64) + 1) * len(rows) // max(2 * count, 1)]
            yield group, sample, int(np.count_nonzero(~self._is_answered[rows]))

    def _slower(self, choose: Callable[[Integers], Integers]) -> Integers:
        """Choose by rank. As in ``Latency``, timeouts and unanswered requests count only if they raise the result."""
        choices = [choose(rows) for rows in (self.rows[self._is_success[self.rows]], self.rows) if len(rows)]
        return max(choices, key=lambda rows: self._waited[rows].mean(), default=self.rows)


def _percent(ranked: Integers, group: str) -> Integers:
    """Return the middle or the last 1% of the requests."""
    others = len(ranked) - math.ceil(len(ranked) / 100)
    return ranked[others:] if group == "tail" else ranked[others // 2 : len(ranked) - others // 2]
