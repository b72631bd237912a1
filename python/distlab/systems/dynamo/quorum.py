"""N/R/W quorums: their overlap, availability, latencies, and probabilistically bounded staleness (PBS)."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from math import comb
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, ClassVar

import numpy as np
from numpy.typing import NDArray

from ... import units
from ..._compat._saved import Savable
from ..._core import nanoseconds, quorum_trials
from ..._support._room import fits
from ..._support._rules import Rules, needs, not_with, refused
from ..._support._tables import explanation, html_of
from ...distributions import Exponential, Mixture, Pareto, Shifted, distribution
from ...errors import ParameterError
from ...errors.guesses import suggests_options
from ...measure.latency import Latency
from ...units import Duration, Rate
from .votes import MAX_LISTED_REPLICAS, Availability, availability, checked_votes, minimal_quorums, tolerated_failures

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["Quorum", "Staleness"]

MAX_REPLICAS = 1_000
MAX_TRIALS = 100_000_000

_SHOWN_QUORUMS = 10

_TRIAL_BYTES = 40
"""The memory for one trial: its three results, and two temporary copies for evaluating them."""

_SSD = Mixture((0.9122, Pareto("235us", 10)), (0.0878, Exponential(1e-3 / 1.66)))
_DISK = Mixture((0.38, Pareto("1.05ms", 1.51)), (0.62, Exponential(1e-3 / 0.183)))


@suggests_options
@dataclass(frozen=True, repr=False)
class Quorum(Savable):
    """A quorum configuration: ``n`` replicas, of which ``r`` must respond to a read and ``w`` acknowledge a write.

    If ``r + w > n``, every read reaches a replica that has the last write. Otherwise a read may be stale, and this
    class computes the probability: by formula for randomly chosen replicas, or by Monte Carlo simulation for given
    message delays.

    Parameters
    ----------
    n : int
        The number of replicas, up to 1,000.
    r, w : int
        The sizes of the read and write quorums, from 1 to ``n``. Both default to 2; :meth:`explain` gives the
        smallest size that each needs beside the other.
    votes : str, mapping or sequence, optional
        Weighted voting, in place of ``n``: ``"A=2, B=1, C=1"``, ``{"A": 2, ...}``, or ``[2, 1, 1]`` for replicas named
        n0, n1, ... Then ``r`` and ``w`` count votes, and staleness is not computed. It is kept as pairs (name, votes).

    Attributes
    ----------
    published : mapping of str to dict
        Delays that Bailis et al. (2012) fitted to production systems: ``LNKD-SSD``, ``LNKD-DISK``, ``YMMR`` and
        ``WAN``. Each is a set of arguments for :meth:`fresh` and :meth:`simulate`.

    Examples
    --------
    >>> import distlab as dl
    >>> quorum = dl.Quorum(3, r=1, w=1)
    >>> quorum
    <Quorum of 3, r=1, w=1: r + w <= n, so a read may miss the last write>
    >>> round(quorum.fresh(after="1ms", write=dl.Exponential("2ms"), other=dl.Exponential("1ms")), 2)
    0.77
    >>> round(quorum.fresh(after="10ms", **quorum.published["LNKD-DISK"]), 2)
    0.93

    References
    ----------
    P. Bailis et al., "Probabilistically Bounded Staleness for Practical Partial Quorums", VLDB 2012.
    """

    n: int = 3
    r: int = field(default=2, kw_only=True)
    w: int = field(default=2, kw_only=True)
    votes: Any = field(default=None, kw_only=True)

    published: ClassVar[Mapping[str, Mapping[str, Any]]] = MappingProxyType(
        {
            "LNKD-SSD": {"write": _SSD},
            "LNKD-DISK": {"write": _DISK, "other": _SSD},
            "YMMR": {
                "write": Mixture((0.939, Pareto("3ms", 3.5)), (0.061, Exponential(1e-3 / 0.0028))),
                "other": Mixture((0.982, Pareto("1.5ms", 3.8)), (0.018, Exponential(1e-3 / 0.0217))),
            },
            "WAN": {"write": Shifted("75ms", _DISK), "other": Shifted("75ms", _SSD), "local": (_DISK, _SSD)},
        }
    )

    def __post_init__(self) -> None:
        units.count(self.n, "n", most=MAX_REPLICAS)
        if self.votes is not None:
            votes = checked_votes(self.votes)
            if self.n not in (Quorum.n, len(votes)):
                raise ParameterError("n", self.n, f"{len(votes)}, the number of replicas in votes")
            object.__setattr__(self, "votes", votes)
            object.__setattr__(self, "n", units.count(len(votes), "len(votes)", most=MAX_REPLICAS))
        units.count(self.r, "r", most=self._total)
        units.count(self.w, "w", most=self._total)

    @property
    def _votes(self) -> dict[str, int]:
        return dict(self.votes or ((f"n{index}", 1) for index in range(self.n)))

    @property
    def _total(self) -> int:
        return sum(self._votes.values())

    def _refuse_weights(self) -> None:
        if set(self._votes.values()) != {1}:
            raise ParameterError("votes", self.votes, "one vote for each replica, to compute staleness")

    @property
    def strict(self) -> bool:
        """Whether ``r + w`` exceeds ``n``, or all votes, so that every read quorum overlaps every write quorum."""
        return self.r + self.w > self._total

    @property
    def read_quorums(self) -> list[tuple[str, ...]]:
        """The minimal sets of replicas that can read. It needs ``n <= 16``."""
        return minimal_quorums(self._votes, self.r)

    @property
    def write_quorums(self) -> list[tuple[str, ...]]:
        """The minimal sets of replicas that can write. It needs ``n <= 16``."""
        return minimal_quorums(self._votes, self.w)

    def availability(self, up: float | str | Sequence[float | str] | Mapping[str, float | str]) -> Availability:
        """Return the probabilities that a read and a write find a quorum, if replicas fail independently.

        Parameters
        ----------
        up : float, str, sequence or mapping
            The probability that a replica is up, such as 0.9 or ``"90%"``: one for all, or one for each.

        Examples
        --------
        >>> import distlab as dl
        >>> round(dl.Quorum(3, r=2, w=2).availability(up=0.9).read, 3)
        0.972
        """
        return availability(self._votes, up, self.r, self.w)

    def explain(self) -> str:
        """Return the two rules of overlap, the minimal quorums, and the failures tolerated in the worst case."""
        more_than_all = self._total + 1
        sizes = f"w = {self.w} needs r >= {more_than_all - self.w}; r = {self.r} needs w >= {more_than_all - self.r}"
        rules = [
            f"{term} = {votes} {'>' if votes > self._total else '<='} {self._total} votes: the {what} rule "
            f"{'holds' if votes > self._total else 'fails'} ({least})"
            for term, votes, what, least in (
                ("r + w", self.r + self.w, "read-write", sizes),
                ("w + w", 2 * self.w, "write-write", f"it needs w >= {self._total // 2 + 1}"),
            )
        ]
        rows: list[tuple[object, ...]] = [("operation", "votes", "failures tolerated", "minimal quorums")]
        for name, needed in (("read", self.r), ("write", self.w)):
            groups = minimal_quorums(self._votes, needed) if self.n <= MAX_LISTED_REPLICAS else []
            shown = " ".join(f"{{{', '.join(group)}}}" for group in groups[:_SHOWN_QUORUMS]) or "not listed"
            more = f" ... ({len(groups):,} in all)" if len(groups) > _SHOWN_QUORUMS else ""
            if set(self._votes.values()) == {1} and (more or not groups):
                shown, more = f"any {needed} of the {self.n} replicas", ""
            rows.append((name, needed, tolerated_failures(self._votes, needed), shown + more))
        votes = ", ".join(f"{name}={count}" for name, count in self._votes.items())
        return explanation(f"votes: {votes}" if self.votes else "", *rules, rows)

    @Rules(
        **dict.fromkeys(("after", "other", "local"), refused(needs("write"))),
        k=refused(not_with("write")),
        trials=needs("write"),
        seed=needs("write"),
    )
    def fresh(
        self,
        after: Duration = 0.0,
        *,
        k: int = 1,
        write: Any = None,
        other: Any = None,
        local: Any = None,
        trials: int = 1_000_000,
        seed: int = 0,
    ) -> float:
        """Return the probability that a read returns the last write, or one of the last ``k``.

        Without delays this is a formula: every set of ``r`` replicas is equally likely to answer, and only ``w`` have a
        write: ``1 - (C(n-w, r) / C(n, r)) ** k``. With delays it is a simulation, for ``k=1``.

        Parameters
        ----------
        after : duration
            The time from the acknowledgement of the write to the start of the read.
        k : int
            The number of most recent writes that count as fresh.
        write, other, local, trials, seed
            As for :meth:`simulate`.

        Raises
        ------
        ParameterError
            If ``after`` is given without delays, or ``k`` with them.

        Examples
        --------
        >>> import distlab as dl
        >>> [round(dl.Quorum(3, r=1, w=1).fresh(k=k), 3) for k in (1, 2, 3)]
        [0.333, 0.556, 0.704]
        """
        self._refuse_weights()
        units.count(k, "k")
        if write is None:
            return 1.0 - (comb(self.n - self.w, self.r) / comb(self.n, self.r)) ** k
        return self.simulate(write, other, local=local, trials=trials, seed=seed).fresh(after)

    def monotonic(self, writes: Rate = 1.0, reads: Rate = 1.0) -> float:
        """Return the probability of monotonic reads: that a client's read is not older than its previous one.

        Parameters
        ----------
        writes, reads : float or str
            The rate at which all clients write the key, and at which this client reads it: per second, or a string such
            as ``"30/min"``.

        Examples
        --------
        >>> import distlab as dl
        >>> round(dl.Quorum(3, r=1, w=1).monotonic(writes=1, reads=1), 3)
        0.556
        """
        self._refuse_weights()
        ratio = units.rate(writes, "writes") / units.rate(reads, "reads")
        return float(1.0 - (comb(self.n - self.w, self.r) / comb(self.n, self.r)) ** (1.0 + ratio))

    def simulate(
        self, write: Any, other: Any = None, *, local: Any = None, trials: int = 1_000_000, seed: int = 0
    ) -> Staleness:
        """Simulate many writes, each with a read after it.

        Parameters
        ----------
        write : Distribution, duration, or pair of durations
            The time for a write to reach a replica and be stored there.
        other : Distribution, duration, or pair of durations, optional
            The delay of the other messages: write acknowledgements, read requests and read responses. By default the
            same as ``write``.
        local : pair of the same, optional
            The delays ``(write, other)`` to a coordinator's own replica. The write and the read then each have a random
            replica as coordinator. With ``(0, 0)``, local accesses take no time. With None, coordinators are not
            replicas.
        trials : int
            The number of writes, up to 100,000,000. Each needs about 40 bytes of memory.
        seed : int
            The seed of the simulation.

        Examples
        --------
        >>> import distlab as dl
        >>> found = dl.Quorum(3, r=1, w=2).simulate(**dl.Quorum.published["LNKD-DISK"])
        >>> f"{found.write.quantile(0.999) * 1e3:.0f} ms for a write, fresh after {found.until(0.999) * 1e3:.0f} ms"
        '21 ms for a write, fresh after 48 ms'
        """
        self._refuse_weights()
        count = units.count(trials, "trials", most=MAX_TRIALS)
        fits(_TRIAL_BYTES * count, "trials", count)
        both = [distribution(write, "write")]
        both.append(both[0] if other is None else distribution(other, "other"))
        own = None
        if local is not None:
            if not isinstance(local, tuple | list) or len(local) != 2:
                raise ParameterError("local", local, "a pair (write, other) of distributions or durations")
            one, two = (distribution(it, f"local[{index}]") for index, it in enumerate(local))
            own = (one, two, two, two)
        shape = (self.n, self.r, self.w)
        found = quorum_trials(shape, (both[0], *3 * both[1:]), own, count, units.seed(seed))
        return Staleness(self, *found)

    def __str__(self) -> str:
        return str(self.explain()) if self.votes else repr(self)

    def _repr_html_(self) -> str | None:
        return html_of(self.explain()) if self.votes else None

    def __repr__(self) -> str:
        if self.votes:
            votes = ", ".join(f"{name}={count}" for name, count in self.votes)
            return f"<Quorum of the votes {votes}; r={self.r}, w={self.w}>"
        verdict = "> n, so a read sees the last write" if self.strict else "<= n, so a read may miss the last write"
        return f"<Quorum of {self.n}, r={self.r}, w={self.w}: r + w {verdict}>"


class Staleness(Savable):
    """The result of :meth:`Quorum.simulate`: how stale reads are, and how long reads and writes take.

    Attributes
    ----------
    quorum : Quorum
        The simulated quorum configuration.
    """

    def __init__(
        self, quorum: Quorum, fresh_after: NDArray[np.int64], written: NDArray[np.int64], read: NDArray[np.int64]
    ) -> None:
        self.quorum = quorum
        self._fresh_after, self._written, self._read = fresh_after, written, read

    @cached_property
    def write(self) -> Latency:
        """The latency of each write, in seconds."""
        return Latency(self._written / units.SECOND)

    @cached_property
    def read(self) -> Latency:
        """The latency of each read, in seconds."""
        return Latency(self._read / units.SECOND)

    def fresh(self, after: Duration = 0.0) -> float:
        """Return the probability that a read which starts ``after`` a write's acknowledgement returns that write."""
        count = np.count_nonzero(self._fresh_after <= nanoseconds(after, "after"))
        return float(count / len(self._fresh_after))

    def until(self, probability: float) -> float:
        """Return the seconds after a write's acknowledgement from which reads are fresh with this probability."""
        share = units.probability(probability, "probability")
        index = max(int(np.ceil(share * len(self._fresh_after))) - 1, 0)
        return max(float(np.partition(self._fresh_after, index)[index]) / units.SECOND, 0.0)

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot the probability of a fresh read over time: see :func:`distlab.plot.staleness`.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.Quorum(3, r=1, w=1).simulate(dl.Exponential("5ms"), trials=100).plot().get_ylabel()
        'probability of a fresh read'
        """
        from ... import plot

        return plot.staleness(self, ax, **options)

    def __repr__(self) -> str:
        return (
            f"<Staleness of {self.quorum.n} replicas, r={self.quorum.r}, w={self.quorum.w}: {self.fresh():.4g} of "
            f"reads are fresh at once, 99.9 % after {units.number_text(self.until(0.999) * 1e3, 3)} ms>"
        )
