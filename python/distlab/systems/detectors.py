"""Failure detectors, the values for ``detector=``: perfect, fixed timeout, and phi accrual (lecture notes 2.2, 2.4)."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from statistics import fmean, pstdev
from typing import Any, Literal, Protocol

from .. import units
from .._compat._setting import Setting
from .._core import nanoseconds
from .._support._rules import Rules, needs
from ..cluster.hardware import Pace, at_least, stretched
from ..errors import ParameterError, ParameterTypeError
from ..errors.vacuous import quietly
from ..units import Duration

__all__ = ["Detector", "PerfectDetector", "Phi", "Timeout"]


class Detector(Protocol):
    """The interface of every failure detector."""

    def to_data(self) -> dict[str, Any]:
        """Return the settings as data for the simulator."""


@dataclass(frozen=True)
class PerfectDetector(Setting):
    """A perfect failure detector: it reports every crash after a fixed delay, and has no false suspicions.

    Such a detector exists only in a simulator. It provides the fail-stop model, in which "failures are complete and
    detectable" (lecture notes 2.2). A server that restarts before its crash is reported is suspected until its next
    message arrives.

    Parameters
    ----------
    after : duration
        The time from a crash to its report.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.PerfectDetector("10ms").to_data()
    {'told': {'after': 10000000}}
    """

    after: Duration = "10ms"

    def to_data(self) -> dict[str, Any]:
        return {"told": {"after": nanoseconds(self.after, "detector.after")}}


@dataclass(frozen=True)
class Timeout(Setting):
    """A failure detector that suspects a node after a fixed time without heartbeats, even if it is only slow.

    Parameters
    ----------
    timeout : duration, optional
        The time without a heartbeat after which a node is suspected. By default 100 ms, or more on a slow network or
        machine, or with a longer ``heartbeat``.
    heartbeat : duration, optional
        The time between heartbeats; by default a quarter of the timeout.

    Raises
    ------
    ParameterError
        If either is 0, or the timeout is below ``heartbeat``.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.Timeout("100ms").to_data()
    {'timeout': {'every': 25000000, 'timeout': 100000000}}
    """

    timeout: Duration | None = None
    heartbeat: Duration | None = None

    def _timeout_ns(self, factor: float = 1, lease_ns: int = 0) -> int:
        """Return the timeout. The default grows by a factor, and exceeds the heartbeat interval and a lease."""
        if self.timeout is not None:
            return units.positive(self.timeout, "detector.timeout")
        timeout = units.positive(stretched(at_least("100ms"), factor), "detector.timeout")
        every = 0 if self.heartbeat is None else units.positive(self.heartbeat, "detector.heartbeat")
        return max(4 * every if every >= timeout else timeout, lease_ns * 5 // 4 if lease_ns >= timeout else 0)

    def to_data(self) -> dict[str, Any]:
        timeout = self._timeout_ns()
        every = max(timeout // 4, 1) if self.heartbeat is None else units.positive(self.heartbeat, "detector.heartbeat")
        if timeout < every:
            allowed = f"no shorter than heartbeat ({units.seconds(every):g} s)"
            raise ParameterError("detector.timeout", self.timeout, allowed)
        return {"timeout": {"every": every, "timeout": timeout}}


_PHI_RULES = Rules(min_deviation=needs(model="normal"))


@_PHI_RULES
@dataclass(frozen=True)
class Phi(Setting):
    """The phi accrual failure detector, whose timeout adapts to the intervals between past heartbeats.

    Phi is -log10 of the probability that the next heartbeat takes even longer than the current silence. At phi 8, that
    probability is one in a hundred million. It is computed from the mean and standard deviation of the recent
    intervals. As in Akka, a running detector starts with two estimated intervals, :attr:`first_intervals`, which stay
    until the window is full. They keep it from trusting the deviation of its first few intervals.

    The interval that ends a suspicion is not recorded, because one outage would otherwise delay the detection of the
    next. Two such intervals in a row mean that heartbeats have become less frequent. The detector then records the
    shorter one, and discards the older half of its window.

    Parameters
    ----------
    threshold : float
        The value of phi at which a node is suspected: above 0, at most 300.
    heartbeat : duration, optional
        The time between heartbeats; by default that of the system that uses the detector, or 1 s.
    window : int
        The number of recent intervals that are used.
    min_deviation : duration
        A lower bound on the standard deviation. Without it, very regular heartbeats would make the detector suspect a
        node at the first small delay.
    pause : duration
        The acceptable pause: a delay of a heartbeat that does not raise phi, such as the longest garbage collection.
    model : {"normal", "exponential"}
        The assumed distribution of intervals. ``"exponential"``, as in Cassandra, uses only the mean.

    Raises
    ------
    ParameterError
        If the threshold is not above 0 or is above 300, a duration is 0, ...

    Notes
    -----
    The time at which phi reaches the threshold is known when a heartbeat arrives: ``pause`` + mean + :attr:`deviations`
    times the standard deviation. So each heartbeat sets a timer, and phi is never polled. See Hayashibara et al., *The
    phi Accrual Failure Detector* (2004).

    Examples
    --------
    >>> import distlab as dl
    >>> detector, regular = dl.Phi(8), ["1s"] * 10
    >>> [round(detector.phi(silence, regular), 3) for silence in ("1s", "1.5s", "5s")]
    [0.301, 6.543, 349.437]
    >>> round(detector.timeout(regular), 3)
    1.561
    """

    threshold: float = 8.0
    heartbeat: Duration | None = None
    window: int = 1_000
    min_deviation: Duration = "100ms"
    pause: Duration = 0.0
    model: Literal["normal", "exponential"] = "normal"

    def __post_init__(self) -> None:
        object.__setattr__(self, "model", units.canonical(self.model, ("normal", "exponential")))
        super().__post_init__()

    def _threshold(self) -> float:
        allowed = "a number above 0, at most 300"
        found = units.number(self.threshold, "detector.threshold", allowed)
        if found > 300:
            raise ParameterError("detector.threshold", self.threshold, allowed)
        return found

    def _is_normal(self) -> bool:
        return units.choice(self.model, "detector.model", ("normal", "exponential")) == "normal"

    @property
    def deviations(self) -> float:
        """The number of standard deviations after the mean at which phi reaches the threshold: 5.612 for phi 8."""
        threshold, low, high = self._threshold(), -39.0, 39.0
        while (middle := (low + high) / 2) not in (low, high):
            low, high = (middle, high) if _phi_after(middle) < threshold else (low, middle)
        return middle

    @property
    def first_intervals(self) -> tuple[float, float]:
        """The two estimated intervals with which a running detector starts, in seconds: ``heartbeat`` +-25 %.

        :meth:`phi` and :meth:`timeout` use exactly the intervals that they are given, or these two if there are none.
        To get the values of a running detector, put these two first.

        Examples
        --------
        >>> import distlab as dl
        >>> detector = dl.Phi(8, heartbeat="1s")
        >>> detector.first_intervals, round(detector.timeout([*detector.first_intervals, "1s"]), 3)
        ((0.75, 1.25), 2.146)
        """
        every = self.to_data()["phi"]["every"]
        return units.seconds(every - every // 4), units.seconds(every + every // 4)

    def _summary(self, intervals: Iterable[Duration]) -> tuple[float, float]:
        """Return the mean and standard deviation of the recent intervals, in seconds."""
        given = units.listed(intervals, "intervals", "a list of durations, the oldest first")
        latest = [units.seconds(nanoseconds(it, "intervals")) for it in given][-self.window :]
        if not latest:
            every = units.seconds(self.to_data()["phi"]["every"])
            latest, spread = [every], every / 4
        else:
            spread = pstdev(latest)
        return fmean(latest), max(spread, units.seconds(nanoseconds(self.min_deviation, "detector.min_deviation")))

    def phi(self, silence: Duration, intervals: Iterable[Duration] = ()) -> float:
        """Return phi after a silence, given the intervals between earlier heartbeats, the oldest first."""
        mean, spread = self._summary(intervals)
        late = units.seconds(nanoseconds(silence, "silence") - nanoseconds(self.pause, "detector.pause"))
        if self._is_normal():
            return _phi_after((late - mean) / spread)
        return max(late, 0.0) / mean / math.log(10) if mean else math.inf

    def timeout(self, intervals: Iterable[Duration] = ()) -> float:
        """Return the silence after which a node is suspected, in seconds, given the earlier intervals."""
        mean, spread = self._summary(intervals)
        late = units.seconds(nanoseconds(self.pause, "detector.pause"))
        if self._is_normal():
            return max(late + mean + self.deviations * spread, 0.0)
        return late + mean * self._threshold() * math.log(10)

    def plot(self, intervals: Iterable[Duration] = (), ax: Any = None, **options: Any) -> Any:
        """Plot phi over the time since the last heartbeat: :func:`distlab.plot.phi`."""
        from .. import plot

        return plot.phi(self, intervals, ax, **options)

    def to_data(self) -> dict[str, Any]:
        threshold, normal = self._threshold(), self._is_normal()
        means = 1.0 if normal else threshold * math.log(10)
        return {
            "phi": {
                "every": units.positive("1s" if self.heartbeat is None else self.heartbeat, "detector.heartbeat"),
                "means": round(means * 1e9),
                "deviations": round(self.deviations * 1e9) if normal else 0,
                "least": units.positive(self.min_deviation, "detector.min_deviation"),
                "pause": nanoseconds(self.pause, "detector.pause"),
                "window": units.count(self.window, "detector.window", most=10_000),
            }
        }


def _phi_after(deviations: float) -> float:
    """Return -log10 of the probability that a normal variable exceeds its mean by this many standard deviations."""
    if deviations < 30:
        return -math.log10(math.erfc(deviations / math.sqrt(2)) / 2) + 0.0
    # The probability would underflow, so compute its logarithm from the asymptotic series of erfc.
    square = deviations * deviations
    series = 1 - 1 / square + 3 / square**2 - 15 / square**3
    return (square / 2 + math.log(deviations * math.sqrt(2 * math.pi) / series)) / math.log(10)


def detector_data(detector: Any) -> dict[str, Any]:
    """Return a detector as data for the simulator."""
    if not isinstance(detector, PerfectDetector | Timeout | Phi):
        raise ParameterTypeError("detector", detector, "a distlab.PerfectDetector, distlab.Timeout or distlab.Phi")
    return detector.to_data()


def paced(detector: Any, pace: Pace, lease_ns: int = 0) -> Any:
    """Return a detector whose defaults suit a pace. A default timeout also exceeds the lease.

    :class:`Phi` stays as it is, because it measures the variation of the delays itself.
    """
    if isinstance(detector, Timeout):
        return replace(detector, timeout=f"{detector._timeout_ns(pace.factor('100ms', 8), lease_ns)}ns")
    return detector


def detection_ns(detector: Mapping[str, Any]) -> int:
    """Return the approximate detection time after regular heartbeats in nanoseconds, for a detector as data."""
    ((kind, fields),) = detector.items()
    if kind != "phi":
        return int(fields["after" if kind == "told" else "timeout"])
    deviation = max(fields["every"] / 4, fields["least"])
    return int(fields["pause"] + round((fields["means"] * fields["every"] + fields["deviations"] * deviation) / 1e9))


def detector_and_heartbeat(detector: Any, heartbeat: Duration | None, pace: Pace) -> tuple[dict[str, Any], int]:
    """Return a detector as data, and the heartbeat interval in nanoseconds, which either argument may set."""
    detector_data(detector)
    own = getattr(detector, "heartbeat", None)
    wanted = None if heartbeat is None else units.positive(heartbeat, "heartbeat")
    if own is not None and wanted not in (None, nanoseconds(own, "detector.heartbeat")):
        raise ParameterError("heartbeat", heartbeat, f"None, or the detector's heartbeat ({own!r})")
    if wanted is None and own is None and not isinstance(detector, Timeout):
        wanted = units.positive(pace.fit(at_least("1s"), 4), "heartbeat")
    if isinstance(detector, PerfectDetector):
        return detector.to_data(), wanted or units.SECOND
    if wanted is not None and own is None:
        with quietly():  # the original has issued its warnings
            detector = replace(detector, heartbeat=units.seconds(wanted))
    data = paced(detector, pace).to_data()
    ((_, fields),) = data.items()
    return data, fields["every"]
