"""Logical clocks and clocks with error bounds, which tell the order of two events from their timestamps.

A timestamp is the state of a process's clock after an event. :meth:`tick` returns the timestamp of the next event of
the process, :meth:`receive` that of receiving a message. Timestamps are immutable: each call returns a new one.

- :class:`Lamport`: a counter and a process. A cause has a smaller timestamp than its effects;
- :class:`Vector`: a counter for each process. ``a < b`` holds exactly if ``a`` happened before ``b``;
- :class:`Hybrid`: like a Lamport timestamp, but close to physical time;
- :class:`Interval`: a time known to lie between two bounds, as in TrueTime.

:class:`RoundTrips` computes how long to wait for an answer.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Literal, NamedTuple, Self, TypeAlias, cast

from .. import units
from .._checked import checked
from .._core import (
    hybrid_next,
    lamport_next,
    lamport_relations,
    nanoseconds,
    round_trip,
    vector_merge,
    vector_next,
    vector_relation,
)
from .._room import fits
from .._saved import Savable, savable
from ..errors import ClockError, ParameterError, ParameterTypeError
from ..units import Duration, seconds

__all__ = ["Hybrid", "Interval", "Lamport", "Relation", "RoundTrips", "Vector", "possible_relations"]

Relation: TypeAlias = Literal["before", "after", "equal", "concurrent"]
"""How the first of two events is ordered relative to the second."""


class _Stamp(NamedTuple):
    counter: int
    process: str | int


@savable
class Lamport(_Stamp):
    """A Lamport timestamp: a counter and a process.

    Timestamps are tuples, totally ordered by counter and then by process. They compare with plain tuples, too.

    Parameters
    ----------
    counter : int, default 0
        The logical time; 0 for a clock that has seen no event.
    process : str or int
        The process that the clock belongs to.

    Raises
    ------
    ParameterError, ParameterTypeError
        If the counter is negative, above 2**64 - 1, or not a whole number.

    Notes
    -----
    Lamport 1978; lecture notes, Definition 3.5.

    Examples
    --------
    >>> import distlab as dl
    >>> sent = dl.clocks.Lamport(0, "P").tick()
    >>> dl.clocks.Lamport(4, "Q").receive(sent)
    Lamport(counter=5, process='Q')

    With the rule that is printed in the lecture notes, receiving a message can have the same timestamp as the event
    before:

    >>> dl.clocks.Lamport(4, "Q").receive(sent, rule="notes")
    Lamport(counter=4, process='Q')
    """

    __slots__ = ()

    @checked
    def __new__(cls, counter: int = 0, process: str | int = 0) -> Self:
        return super().__new__(cls, _count(counter, "counter"), process)

    def tick(self) -> Lamport:
        """Return the timestamp of the next event of the process. A send is an event; its message carries the timestamp.

        Raises
        ------
        ClockError
            If the counter would exceed 2**64 - 1.
        """
        return Lamport(lamport_next(self.counter, None, False), self.process)

    def receive(self, message: tuple[int, str | int], rule: Literal["standard", "notes"] = "standard") -> Lamport:
        """Return the timestamp of receiving a message.

        Parameters
        ----------
        message : Lamport
            The timestamp of its send.
        rule : {"standard", "notes"}
            "standard": one more than the larger of both timestamps. "notes": the larger one, as printed in the lecture
            notes; then "a happened before b" does not imply that a has the smaller timestamp.
        """
        units.choice(rule, "rule", ("standard", "notes"))
        counter, _ = _stamp(message, "message")
        return Lamport(lamport_next(self.counter, counter, rule == "notes"), self.process)


def possible_relations(a: tuple[int, str | int], b: tuple[int, str | int]) -> set[Relation]:
    """Return how two events may be ordered, given only their Lamport timestamps.

    Parameters
    ----------
    a, b : Lamport or tuple of (int, process)
        The timestamps, made with the standard rule.

    Returns
    -------
    set of {"before", "after", "equal", "concurrent"}
        The possible orders of ``a`` relative to ``b``. Events of one process are always ordered. For different
        processes, the event with the larger timestamp cannot have happened before the other; nothing else is known.

    Notes
    -----
    Lecture notes, Theorem 3.2 and Exercise 3.1. If the counters of two processes are equal, the events are concurrent:
    the process only serves to order them totally.

    Examples
    --------
    >>> import distlab as dl
    >>> sorted(dl.clocks.possible_relations((1, "P"), (0, "Q")))
    ['after', 'concurrent']
    >>> dl.clocks.possible_relations((0, "P"), (0, "Q"))
    {'concurrent'}
    """
    (first, p), (second, q) = _stamp(a, "a"), _stamp(b, "b")
    return cast(set[Relation], set(lamport_relations(first, second, p == q)))


class Vector(Savable):
    """A vector timestamp: a counter for each process.

    ``a < b`` holds exactly if the event with timestamp ``a`` happened before that with ``b``: every entry is at most as
    large, and at least one is smaller. For concurrent events, neither ``a < b`` nor ``b < a`` nor ``a == b`` holds.

    Parameters
    ----------
    entries : sequence of int, or mapping of str to int
        A sequence (dense) has an entry for each process ``0 .. n-1``. A mapping (sparse) has entries by name; missing
        ones count as 0.

    Raises
    ------
    ParameterError, ParameterTypeError
        If an entry is negative, above 2**64 - 1, or not a whole number.

    Notes
    -----
    Fidge 1988, Mattern 1989; lecture notes, Definition 3.6 and Theorem 3.5 (whose "smaller in every entry" would make
    ``[1, 0]`` and ``[2, 0]`` incomparable). In the lecture notes a send is not an event: to do the same, put ``clock``
    itself into the message instead of ``clock.tick(process)``. Each call takes O(processes).

    Examples
    --------
    Example 3.3 of the lecture notes, where a send is not an event:

    >>> import distlab as dl
    >>> p1 = dl.clocks.Vector([0, 0, 0])
    >>> for _ in range(3):
    ...     p1 = p1.tick(0)
    >>> p2 = dl.clocks.Vector([0, 0, 0]).receive(p1, 1)
    >>> p2
    Vector([3, 1, 0])
    >>> p1 < p2, p2.tick(1).relation(dl.clocks.Vector([4, 0, 0]))
    (True, 'concurrent')

    With names, processes need not be known in advance:

    >>> dl.clocks.Vector({"alice": 1}).receive(dl.clocks.Vector({"bob": 2}), "alice")
    Vector({'alice': 2, 'bob': 2})
    """

    __slots__ = ("_entries",)
    _entries: tuple[int, ...] | dict[str, int]

    def __init__(self, entries: Sequence[int] | Mapping[str, int]) -> None:
        if isinstance(entries, Mapping):
            named = {_process_name(name): _count(count, f"entries[{name!r}]") for name, count in entries.items()}
            self._entries = {name: named[name] for name in sorted(named) if named[name]}
        else:
            given = units.listed(entries, "entries", "a sequence of counters, or a mapping of names to counters")
            self._entries = tuple(_count(count, f"entries[{at}]") for at, count in enumerate(given))

    @classmethod
    def zero(cls, processes: int) -> Vector:
        """Return the dense timestamp of ``processes`` processes before any event: all counters are 0."""
        count = _count(processes, "processes")
        fits(32 * count, "processes", count)
        return cls([0] * count)

    def tick(self, process: int | str) -> Vector:
        """Return the timestamp of the next event of ``process``.

        Raises
        ------
        ClockError
            If a dense vector has no such entry, or a counter would exceed 2**64 - 1.
        """
        return _vector(vector_next(self._entries, _process(process), None))

    def receive(self, message: Vector, process: int | str) -> Vector:
        """Return the timestamp of receiving ``message``.

        It has the larger of each two entries, with that of ``process`` increased by 1.

        Raises
        ------
        ClockError
            If the vectors are of different processes.
        """
        return _vector(vector_next(self._entries, _process(process), _entries(message, "message")))

    def merge(self, other: Vector) -> Vector:
        """Merge two timestamps: the larger of each pair of entries. Also written ``a | b``."""
        return _vector(vector_merge(self._entries, _entries(other, "other")))

    def relation(self, other: Vector) -> Relation:
        """Return how the two events are ordered: before, after, equal or concurrent.

        Raises
        ------
        ClockError
            If the vectors are of different processes.
        """
        return cast(Relation, vector_relation(self._entries, _entries(other, "other")))

    def concurrent(self, other: Vector) -> bool:
        """Return whether the events are concurrent: neither can have caused the other."""
        return self.relation(other) == "concurrent"

    @property
    def entries(self) -> tuple[int, ...] | dict[str, int]:
        """The counters: a tuple if dense, a dict of those above 0 if sparse."""
        return self._entries if isinstance(self._entries, tuple) else dict(self._entries)

    def __getitem__(self, process: int | str) -> int:
        if isinstance(self._entries, dict):
            return self._entries.get(_process_name(process), 0)
        last = len(self._entries) - 1
        return self._entries[units.whole(process, "process", f"a number from 0 to {last}", most=last)]

    def __len__(self) -> int:
        return len(self._entries)

    def __iter__(self) -> Iterator[int | str]:
        return iter(self._entries)

    def __lt__(self, other: Vector) -> bool:
        return self.relation(other) == "before" if isinstance(other, Vector) else NotImplemented

    def __le__(self, other: Vector) -> bool:
        return self.relation(other) in ("before", "equal") if isinstance(other, Vector) else NotImplemented

    def __gt__(self, other: Vector) -> bool:
        return self.relation(other) == "after" if isinstance(other, Vector) else NotImplemented

    def __ge__(self, other: Vector) -> bool:
        return self.relation(other) in ("after", "equal") if isinstance(other, Vector) else NotImplemented

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Vector) and self._entries == other._entries

    def __hash__(self) -> int:
        return hash(self._entries if isinstance(self._entries, tuple) else tuple(self._entries.items()))

    def __or__(self, other: Vector) -> Vector:
        return self.merge(other) if isinstance(other, Vector) else NotImplemented

    def __repr__(self) -> str:
        shown = list(self._entries) if isinstance(self._entries, tuple) else self._entries
        return f"Vector({shown})"


class _HybridStamp(NamedTuple):
    physical_ns: int
    counter: int


@savable
class Hybrid(_HybridStamp):
    """A hybrid logical timestamp: the largest physical time seen so far, and a counter for events that share it.

    Timestamps are totally ordered, and a cause has a smaller timestamp than its effects. The physical part is never
    behind the process's own clock, nor ahead of the fastest clock of all processes.

    Parameters
    ----------
    physical_ns : int, default 0
        The physical time in nanoseconds.
    counter : int, default 0
        Orders events that have the same physical time.

    Notes
    -----
    Kulkarni, Demirbas, Madappa, Avva and Leone 2014, Figure 5.

    Examples
    --------
    >>> import distlab as dl
    >>> sent = dl.clocks.Hybrid().tick(now_ns=10)
    >>> dl.clocks.Hybrid().receive(sent, now_ns=7)
    Hybrid(physical_ns=10, counter=1)
    >>> dl.clocks.Hybrid().receive(sent, now_ns=7, bound_ns=2)
    Traceback (most recent call last):
    ...
    distlab.ClockError: the message is 3 ns ahead of the local clock, more than the bound of 2 ns
    """

    __slots__ = ()

    def __new__(cls, physical_ns: int = 0, counter: int = 0) -> Self:
        return super().__new__(cls, _count(physical_ns, "physical_ns"), _count(counter, "counter"))

    def tick(self, now_ns: int) -> Hybrid:
        """Return the timestamp of the next event (sends included), given the process's physical clock."""
        return Hybrid(*hybrid_next(self[:], _count(now_ns, "now_ns"), None, None))

    def receive(self, message: Hybrid, now_ns: int, bound_ns: int | None = None) -> Hybrid:
        """Return the timestamp of receiving a message.

        Parameters
        ----------
        message : Hybrid
            The timestamp of its send.
        now_ns : int
            The receiver's physical clock, in nanoseconds.
        bound_ns : int, optional
            How far the message may be ahead of ``now_ns``, in nanoseconds; by default any time.

        Raises
        ------
        ClockError
            If the message is further ahead. This keeps one broken clock from advancing all others.
        """
        if not isinstance(message, Hybrid):
            raise ParameterTypeError("message", message, "a Hybrid stamp")
        bound = None if bound_ns is None else _count(bound_ns, "bound_ns")
        return Hybrid(*hybrid_next(self[:], _count(now_ns, "now_ns"), message[:], bound))


@dataclass(frozen=True)
class Interval(Savable):
    """A time known to lie between ``earliest`` and ``latest``, both included, in any unit.

    ``a < b`` means that ``a`` was certainly before ``b``. Intervals that touch or overlap are not ordered.

    Parameters
    ----------
    earliest, latest : float or int

    Raises
    ------
    ClockError
        If ``latest`` is before ``earliest``.

    Notes
    -----
    TrueTime: Corbett et al. 2012, section 3; lecture notes, section 2.13.

    Examples
    --------
    >>> import distlab as dl
    >>> now = dl.clocks.Interval.around(100, epsilon=4)
    >>> now
    Interval(earliest=96, latest=104)
    >>> now.after(95), now.after(96), now.before(105), now.commit_wait
    (True, False, True, 8)
    >>> now < dl.clocks.Interval(105, 110), now.relation(dl.clocks.Interval(104, 110))
    (True, 'concurrent')
    """

    earliest: float
    latest: float

    def __post_init__(self) -> None:
        for name in ("earliest", "latest"):
            units.real(getattr(self, name), name, "a number", least=-math.inf)
        if self.earliest > self.latest:
            raise ClockError(f"an interval from {self.earliest} to {self.latest}: it ends before it begins")

    @classmethod
    @checked
    def around(cls, reading: float, epsilon: float) -> Interval:
        """Return the interval for a clock that shows ``reading`` and is wrong by at most ``epsilon``."""
        return cls(reading - epsilon, reading + epsilon)

    @property
    def epsilon(self) -> float:
        """Half the width of the interval: how far the time can be from its middle."""
        return (self.latest - self.earliest) / 2

    @property
    def commit_wait(self) -> float:
        """How long a commit with timestamp ``latest`` waits until it has passed on every clock: 2 epsilon."""
        return self.latest - self.earliest

    @checked
    def after(self, time: float) -> bool:
        """Return whether ``time`` has certainly passed."""
        return self.earliest > time

    @checked
    def before(self, time: float) -> bool:
        """Return whether ``time`` has certainly not come yet."""
        return self.latest < time

    def __contains__(self, time: float) -> bool:
        return self.earliest <= time <= self.latest

    def relation(self, other: Interval) -> Relation:
        """Return how this time is ordered relative to ``other``; "concurrent" if the intervals do not tell."""
        _interval(other)
        if self.latest < other.earliest:
            return "before"
        if other.latest < self.earliest:
            return "after"
        return "equal" if self == other and self.earliest == self.latest else "concurrent"

    def intersection(self, other: Interval) -> Interval | None:
        """Return the intersection, or None if the intervals do not overlap: then one of the clocks is wrong."""
        _interval(other)
        earliest, latest = max(self.earliest, other.earliest), min(self.latest, other.latest)
        return Interval(earliest, latest) if earliest <= latest else None

    def __lt__(self, other: Interval) -> bool:
        return self.relation(other) == "before" if isinstance(other, Interval) else NotImplemented

    def __gt__(self, other: Interval) -> bool:
        return self.relation(other) == "after" if isinstance(other, Interval) else NotImplemented


def _interval(other: Any) -> None:
    if not isinstance(other, Interval):
        raise ParameterTypeError("other", other, "an Interval")


def _count(value: Any, parameter: str) -> int:
    return units.whole(value, parameter, "a whole number from 0 to 2**64 - 1")


def _stamp(value: Any, parameter: str) -> tuple[int, str | int]:
    if not isinstance(value, tuple) or len(value) != 2:
        raise ParameterTypeError(parameter, value, "a stamp: a pair of a counter and a process")
    return _count(value[0], f"{parameter}[0]"), value[1]


def _process(value: Any) -> int | str:
    return _process_name(value) if isinstance(value, str) else _count(value, "process")


def _process_name(value: Any) -> str:
    if not isinstance(value, str):
        raise ParameterTypeError("process", value, "the name of a process")
    return value


def _entries(value: Any, parameter: str) -> tuple[int, ...] | dict[str, int]:
    if not isinstance(value, Vector):
        raise ParameterTypeError(parameter, value, "a Vector")
    return value._entries


def _vector(entries: Sequence[int] | Mapping[str, int]) -> Vector:
    return Vector(entries)


class RoundTrips(Savable):
    """Compute retransmission timeouts from measured round-trip times (RFC 6298).

    Immutable: :meth:`measured` returns a new object.

    Parameters
    ----------
    samples : iterable of duration
        The round-trip times so far.

    Attributes
    ----------
    smoothed, variation : float
        The smoothed round-trip time (SRTT) and its variation (RTTVAR), in seconds; 0 before the first measurement.

    Examples
    --------
    >>> import distlab as dl
    >>> trips = dl.clocks.RoundTrips(["100ms", "300ms"])
    >>> trips.smoothed, trips.variation, trips.timeout(least="200ms")
    (0.125, 0.0875, 0.475)
    """

    __slots__ = ("_known", "_timeout", "smoothed", "variation")

    @checked
    def __init__(self, samples: Iterable[Duration] = ()) -> None:
        self._known: tuple[int, int] | None = None
        self._timeout: int | None = None
        self.smoothed = self.variation = 0.0
        for place, sample in enumerate(samples):
            self._learn(sample, f"samples[{place}]")

    def _learn(self, sample: Duration, parameter: str) -> None:
        self._known, smoothed, variation, self._timeout = round_trip(self._known, nanoseconds(sample, parameter))
        self.smoothed, self.variation = seconds(smoothed), seconds(variation)

    def measured(self, sample: Duration) -> RoundTrips:
        """Return the estimate after another round-trip time."""
        after = RoundTrips()
        after._known, after._timeout = self._known, self._timeout
        after._learn(sample, "sample")
        return after

    def timeout(self, least: Duration = "1s", most: Duration = "120s") -> float:
        """Return the retransmission timeout in seconds, from ``least`` to ``most``; 1 before the first measurement."""
        lowest, highest = nanoseconds(least, "least"), nanoseconds(most, "most")
        if lowest > highest:
            raise ParameterError("least", least, f"no more than most, which is {seconds(highest):g} s")
        return 1.0 if self._timeout is None else seconds(min(max(self._timeout, lowest), highest))

    def __repr__(self) -> str:
        return f"RoundTrips(smoothed={self.smoothed:g}, variation={self.variation:g})"
