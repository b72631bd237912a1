"""The queueing models, each solved for one rate. Times are in seconds.

The formulas are those of Kleinrock, "Queueing Systems", volume 1 (1975), and of Mitzenmacher, "The power of two
choices in randomized load balancing" (2001).
"""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import cached_property
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from .._compat._saved import Savable

Floats = NDArray[np.float64]
Tail = Callable[[float], float]
"""The probability that the latency of a served request exceeds a time."""

MAX_SIZE = 1_000_000
"""The maximum number of servers, and the maximum capacity. The cost of a solution grows in proportion to them."""


class Solution(NamedTuple):
    """The steady state: the mean wait of served requests, the fraction of them that waits, and the fraction refused."""

    wait: float
    wait_probability: float
    refused: float = 0.0


@dataclass(frozen=True)
class Model(Savable):
    """The base class of models. ``rate`` is the total over all servers, and ``work`` the mean service time."""

    rate: float
    work: float
    servers: int

    @property
    def utilization(self) -> float:
        """The offered load per server."""
        return self.rate * self.work / self.servers

    @property
    def stable(self) -> bool:
        """Whether there is a steady state. The margin keeps rounding from making a utilization of 1 look stable."""
        return self.utilization < 1 - 1e-15

    @cached_property
    def solution(self) -> Solution:
        """The steady state; the wait is infinite if there is none."""
        if not self.utilization:
            return Solution(0.0, 0.0)
        return self._solve() if self.stable else Solution(math.inf, 1.0)

    @property
    def service(self) -> float:
        """The mean latency of a served request without its wait."""
        return self.work

    @property
    def throughput(self) -> float:
        """The requests per second that complete."""
        return self.rate if self.stable else self.servers / self.work

    def _solve(self) -> Solution:
        raise NotImplementedError

    def tail(self) -> Tail | None:
        """Return the distribution of latency in a stable model, or None if there is no formula for it."""
        return None


@dataclass(frozen=True)
class SharedQueue(Model):
    """M/M/c."""

    def _solve(self) -> Solution:
        blocked = occupancy(self.rate * self.work, self.servers, self.servers)[-1]
        waits = float(blocked / (1 - self.utilization * (1 - blocked)))
        return Solution(waits * self.work / (self.servers * (1 - self.utilization)), waits)

    def tail(self) -> Tail:
        drain, waits = self.servers * (1 - self.utilization), self.solution.wait_probability

        def tail(time: float) -> float:
            # The sum of the work and an exponential wait, in a form that also holds where their rates are equal.
            t = time / self.work
            gap = abs(drain - 1)
            return math.exp(-t) + waits * math.exp(-min(drain, 1) * t) * (-math.expm1(-gap * t) / gap if gap else t)

        return tail


@dataclass(frozen=True)
class GeneralWork(Model):
    """M/G/1. ``square`` is the mean square of the service time."""

    square: float
    shared: bool

    def _solve(self) -> Solution:
        residual = self.work if self.shared else self.square / (2 * self.work)
        return Solution(residual * self.utilization / (1 - self.utilization), self.utilization)


@dataclass(frozen=True)
class BoundedQueue(Model):
    """M/M/c/K. ``capacity`` includes the requests in service."""

    capacity: int

    @property
    def stable(self) -> bool:
        return True

    @property
    def throughput(self) -> float:
        # Counting busy servers stays accurate where nearly all requests are refused, unlike rate * (1 - refused).
        busy = np.minimum(np.arange(self.capacity + 1), self.servers)
        return float(occupancy(self.rate * self.work, self.servers, self.capacity) @ busy) / self.work

    def _found(self) -> Floats:
        """Return the distribution of the number of requests that an admitted request finds."""
        return occupancy(self.rate * self.work, self.servers, self.capacity - 1)

    def _solve(self) -> Solution:
        queued = self._found()[self.servers :]
        wait = float(queued @ np.arange(1, len(queued) + 1)) * self.work / self.servers
        refused = occupancy(self.rate * self.work, self.servers, self.capacity)[-1]
        return Solution(wait, float(queued.sum()), float(refused))

    def tail(self) -> Tail | None:
        if self.servers > 1:
            return None
        return _phases(np.cumsum(self._found()[::-1])[::-1], self.work)


@dataclass(frozen=True)
class RoundRobin(Model):
    """E_k/M/1 at each of k servers."""

    @cached_property
    def _idle(self) -> float:
        """The probability x that a request finds its server idle: the root above 0 of 1 - x = (1 + x / load)^-k."""
        load, k = self.rate * self.work, self.servers
        return bisect(lambda x: -math.expm1(-k * math.log1p(x / load)) > x, 1.0) if load else 1.0

    def _solve(self) -> Solution:
        waits = math.exp(-self.servers * math.log1p(self._idle / (self.rate * self.work)))
        return Solution(self.work * waits / self._idle, waits)

    def tail(self) -> Tail:
        return lambda time: math.exp(-self._idle * time / self.work)


@dataclass(frozen=True)
class Supermarket(Model):
    """The shortest of ``choices`` random queues, in the limit of many servers."""

    choices: int

    def _found_at_least(self) -> Floats:
        """Return the probabilities that a request finds at least 0, 1, ... others, for 2 or more choices."""
        found = [1.0]
        while found[-1] > 1e-30:
            found.append((self.utilization * found[-1]) ** self.choices)
        return np.asarray(found)

    def _one_choice(self) -> Model:
        return SharedQueue(self.rate / self.servers, self.work, 1)

    def _solve(self) -> Solution:
        if self.choices == 1:
            return self._one_choice().solution
        found = self._found_at_least()
        return Solution(self.work * float(found[1:].sum()), float(found[1]))

    def tail(self) -> Tail | None:
        return self._one_choice().tail() if self.choices == 1 else _phases(self._found_at_least(), self.work)


@dataclass(frozen=True)
class Pool(Model):
    """Independent queues behind a network. ``servers`` counts all their workers, and ``work`` is a mean by request.

    Attributes
    ----------
    groups : tuple
        For each group of equal queues: its share of the rate, its number of queues, and the model of one of them.
    delay : float
        The mean time that a request and its response spend in the network.
    has_tail : bool
        Whether the delay is constant, and the distribution of latency in each queue is that of its model.
    """

    groups: tuple[tuple[float, int, Model], ...]
    delay: float
    has_tail: bool

    @cached_property
    def _queues(self) -> list[Model]:
        return [replace(model, rate=self.rate * share / count) for share, count, model in self.groups]

    @cached_property
    def _admitted(self) -> list[tuple[float, Model]]:
        """The share of the admitted requests that each group gets, with its model."""
        rates = [count * it.throughput for (_, count, _), it in zip(self.groups, self._queues, strict=True)]
        shares = [it / sum(rates) for it in rates] if sum(rates) else [share for share, _, _ in self.groups]
        return list(zip(shares, self._queues, strict=True))

    @property
    def stable(self) -> bool:
        return all(it.stable for it in self._queues)

    @property
    def throughput(self) -> float:
        return sum(count * it.throughput for (_, count, _), it in zip(self.groups, self._queues, strict=True))

    @property
    def service(self) -> float:
        return self.delay + sum(share * it.work for share, it in self._admitted)

    def _solve(self) -> Solution:
        return Solution(
            sum(share * it.solution.wait for share, it in self._admitted),
            sum(share * it.solution.wait_probability for share, it in self._admitted),
            sum(share * it.solution.refused for (share, _, _), it in zip(self.groups, self._queues, strict=True)),
        )

    def tail(self) -> Tail | None:
        tails = [(share, tail) for share, it in self._admitted if (tail := it.tail()) is not None]
        if not self.has_tail or len(tails) < len(self.groups):
            return None
        return lambda time: sum(share * tail(max(time - self.delay, 0.0)) for share, tail in tails)


def occupancy(load: float, servers: int, capacity: int) -> Floats:
    """Return the probabilities of 0 to ``capacity`` requests in M/M/c/K. Logarithms avoid overflow in load^n / n!."""
    with np.errstate(divide="ignore"):
        steps = np.log(load / np.minimum(np.arange(1, capacity + 1), servers))
    logs = np.concatenate([[0.0], np.cumsum(steps)])
    weights: Floats = np.exp(logs - logs.max())
    weights /= weights.sum()
    return weights


def _phases(found_at_least: Floats, work: float) -> Tail:
    """Return the distribution of latency at one server with exponential work, given the queue that a request finds.

    A request is still there after j departures if it found at least j others, and departures are a Poisson process.
    """
    counts = np.arange(len(found_at_least))
    log_factorials = np.cumsum(np.log(np.maximum(counts, 1)))

    def tail(time: float) -> float:
        t = time / work
        return float(np.exp(counts * math.log(t) - t - log_factorials) @ found_at_least) if t else 1.0

    return tail


def bisect(is_below: Callable[[float], bool], high: float) -> float:
    """Return the point between 0 and ``high`` at which ``is_below`` becomes false, to 14 digits."""
    low = 0.0
    while high - low > max(1e-14 * high, 1e-300):
        middle = (low + high) / 2
        low, high = (middle, high) if is_below(middle) else (low, middle)
    return high


def at_utilization(model: Model, utilization: float) -> Model:
    """Return the same model with the rate that gives this utilization."""
    return replace(model, rate=utilization * model.servers / model.work)
