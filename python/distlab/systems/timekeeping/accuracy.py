"""Measures of clock accuracy: drifting clocks, samples of clock errors, offsets and resynchronization periods."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from ... import units
from ..._compat._saved import Savable, savable
from ..._core import drift_period, drift_reading, exchange_offset, nanoseconds
from ..._support._expect import FLAG, LIST, NONE, expect, instance_of
from ...cluster import Cluster
from ...course.questions import quantities as _quantities
from ...errors import ParameterError, ParameterTypeError, UnknownNode
from ...errors.guesses import suggests_options
from ...units import Duration
from .estimates import is_time_of_day, readings_ns

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = [
    "ClockErrors",
    "ClockOffset",
    "ClockReading",
    "DriftingClock",
    "clock_errors",
    "clock_offset",
    "delta_synchronized",
    "resync_period",
]

Floats = NDArray[np.float64]

MAX_SAMPLES = 5_000_000
"""The maximum number of clock readings (clocks times samples). More would not fit into the memory of small machines."""


@savable
class ClockReading(NamedTuple):
    """A node's clock at one time, in seconds.

    Attributes
    ----------
    hardware : float
        The time of its hardware clock.
    time : float
        The node's own estimate of true time.
    bound : float
        The error bound that the node reports for that estimate, or nan if it has none.
    error : float
        The estimate minus the true time.
    """

    hardware: float
    time: float
    bound: float
    error: float


@dataclass(frozen=True)
class DriftingClock(Savable):
    """A clock that is ahead by ``offset`` at time 0 and runs fast by ``drift_ppm`` parts per million.

    Parameters
    ----------
    offset : duration
        The clock's offset from true time at time 0. It may be negative.
    drift_ppm : float
        The drift rate rho, in parts per million: dC/dt = 1 + rho. Above -1e6: a clock does not run backwards.

    Raises
    ------
    ParameterError, ParameterTypeError
        If the clock would stand still or run backwards, or an argument is not a number.

    Notes
    -----
    Lecture notes, Theorem 3.1.

    Examples
    --------
    >>> import distlab as dl
    >>> clock = dl.DriftingClock(drift_ppm=100)
    >>> clock(50)
    50.005
    """

    offset: Duration = 0.0
    drift_ppm: float = 0.0

    def __post_init__(self) -> None:
        units.offset(self.offset, "offset")
        units.number(self.drift_ppm, "drift_ppm", "a finite number above -1e6", above=-1e6)

    def __call__(self, t: Duration) -> float:
        """Return the time that the clock shows at true time ``t``, in seconds."""
        time = units.seconds(nanoseconds(t, "t"))
        return drift_reading(time, units.seconds(units.offset(self.offset, "offset")), self.drift_ppm)


@dataclass(frozen=True, eq=False)
class ClockErrors(Savable):
    """Samples of a cluster's clocks, returned by :func:`clock_errors`. All times are in seconds.

    Attributes
    ----------
    nodes : list of str
        The node of each column.
    time : array of float, shape (samples,)
        True time of each sample.
    error : array of float, shape (samples, nodes)
        The node's estimate of the time minus the true time.
    hardware : array of float, shape (samples, nodes)
        The node's hardware clock minus the true time: the error without synchronization.
    bound : array of float, shape (samples, nodes)
        The error bound that the node reports, or nan if it has none.
    up : array of bool, shape (samples, nodes)
        Whether the node was up.

    Examples
    --------
    >>> import distlab as dl
    >>> cluster = dl.Ntp((1, 2), seed=1, drift_ppm={"s1n0": 10, "s1n1": -10})
    >>> errors = dl.clock_errors(cluster, "1h", every="30s")
    >>> errors
    <ClockErrors of 3 clocks, 121 samples from 0 s to 3600 s>
    >>> bool(errors.spread(hardware=True)[-1] > 10 * errors.spread()[-1]), errors.within_bound()
    (True, True)
    """

    nodes: list[str]
    time: Floats
    error: Floats
    hardware: Floats
    bound: Floats
    up: NDArray[np.bool_]

    def of(self, node: str) -> dict[str, Any]:
        """Return the columns of one node: ``time, error, hardware, bound, up``."""
        if node not in self.nodes:
            raise UnknownNode(node, tuple(self.nodes))
        at = self.nodes.index(node)
        columns = {name: getattr(self, name)[:, at] for name in ("error", "hardware", "bound", "up")}
        return {"time": self.time, **columns}

    def spread(self, *, hardware: bool = False) -> Floats:
        """Return for each sample the largest difference ``|Ci - Cj|`` between nodes that are up; nan if none is."""
        expect(FLAG, hardware=hardware)
        clocks = np.where(self.up, self.hardware if hardware else self.error, np.nan)
        known = self.up.any(axis=1)
        spread = np.full(len(self.time), np.nan)
        spread[known] = np.nanmax(clocks[known], axis=1) - np.nanmin(clocks[known], axis=1)
        return spread

    def within_bound(self) -> bool:
        """Return whether no error was above the node's own error bound, to the nanosecond."""
        return not bool((np.abs(self.error) > self.bound + 5e-10).any())

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot the error of each clock over time: see :func:`distlab.plot.clock_error`.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.clock_errors(dl.Ntp((1, 1), seed=1), "20s", every="5s").plot().has_data()
        True
        """
        from ... import plot

        return plot.clock_error(self, ax, **options)

    def __repr__(self) -> str:
        span = f"from {units.number_text(self.time[0])} s to {units.number_text(self.time[-1])} s"
        return f"<ClockErrors of {len(self.nodes)} clocks, {len(self.time)} samples {span}>"


@suggests_options
def clock_errors(
    cluster: Cluster, duration: Duration, every: Duration, nodes: Sequence[str] | None = None
) -> ClockErrors:
    """Run a cluster for some time, and sample its clocks.

    Parameters
    ----------
    cluster : Cluster
        A cluster of any protocol. Nodes that do not synchronize their clocks use their hardware clocks.
    duration : duration
        The simulated time to run for.
    every : duration
        The time from one sample to the next; the first is taken now.
    nodes : sequence of str, optional
        The nodes whose clocks are sampled; all by default.

    Returns
    -------
    ClockErrors

    Raises
    ------
    ParameterError
        If there would be more than 5 million readings, or ``every`` is 0.
    UnknownNode
        If there is no such node.

    Notes
    -----
    True time is that of the simulator, which nodes cannot read. Takes O(samples x nodes) in addition to the run.

    Examples
    --------
    >>> import distlab as dl
    >>> cluster = dl.Raft(3, seed=1).skew("n0", drift_ppm=50)
    >>> dl.clock_errors(cluster, "100s", every="50s").error[:, 0].tolist()
    [0.0, 0.0025, 0.005]
    """
    expect(instance_of(Cluster), cluster=cluster)
    expect(LIST, NONE, nodes=nodes)
    step, length = units.positive(every, "every"), nanoseconds(duration, "duration")
    chosen = cluster._world.names if nodes is None else [cluster._known(node) for node in nodes]
    if not chosen:
        raise ParameterError("nodes", nodes, "at least one")
    count = length // step + 1
    if count * len(chosen) > MAX_SAMPLES:
        raise ParameterError("every", every, f"an interval with at most {MAX_SAMPLES:,} readings in total")
    at = np.array([cluster._world.names.index(node) for node in chosen])
    start = cluster._world.now
    time = start + step * np.arange(count, dtype=np.int64)
    columns = {name: np.empty((count, len(chosen)), np.int64) for name in ("hardware_ns", "time_ns", "within_ns")}
    up = np.empty((count, len(chosen)), np.bool_)
    for i, time_ns in enumerate(time.tolist()):
        cluster._run(time_ns, False)
        seen = cluster._world.clocks()
        up[i] = seen["up"][at]
        for name, column in columns.items():
            column[i] = seen[name][at]
    cluster._run(start + length, False)
    within = columns["within_ns"]
    return ClockErrors(
        nodes=list(chosen),
        time=time / units.SECOND,
        error=(columns["time_ns"] - time[:, None]) / units.SECOND,
        hardware=(columns["hardware_ns"] - time[:, None]) / units.SECOND,
        bound=np.where(within < 0, np.nan, within / units.SECOND),
        up=up,
    )


def delta_synchronized(
    clocks: ClockErrors | Sequence[Callable[[Any], float]] | Mapping[str, Callable[[Any], float]],
    t: Duration | None,
    delta: Duration,
) -> bool:
    """Return whether any two clocks differ by at most ``delta`` at time ``t``: ``|Ci(t) - Cj(t)| <= delta``.

    Parameters
    ----------
    clocks : ClockErrors, or sequence or mapping of callables
        Samples of a cluster's clocks; or clocks as functions of true time in seconds.
    t : duration or None
        The true time; of samples, the last one up to then is used. None means at all samples.
    delta : duration
        The largest difference allowed.

    Raises
    ------
    ParameterError
        If ``t`` is before the first sample or after the last, or None without samples; if there are no clocks.
    ParameterTypeError
        If ``clocks`` are neither samples nor callables.

    Notes
    -----
    Lecture notes, Definition 3.1. A difference of exactly ``delta`` passes, with a tolerance of half a nanosecond.

    Examples
    --------
    >>> import distlab as dl
    >>> clocks = [dl.DriftingClock(drift_ppm=100), dl.DriftingClock(drift_ppm=-100)]
    >>> dl.delta_synchronized(clocks, "50s", "10ms"), dl.delta_synchronized(clocks, "51s", "10ms")
    (True, False)
    """
    limit = units.seconds(nanoseconds(delta, "delta")) + 5e-10
    if isinstance(clocks, ClockErrors):
        spread = clocks.spread()
        if t is None:
            return not bool((spread > limit).any())
        time = units.seconds(nanoseconds(t, "t"))
        if not clocks.time[0] <= time <= clocks.time[-1]:
            raise ParameterError("t", t, f"a time from {clocks.time[0]:g} s to {clocks.time[-1]:g} s, or None")
        return not bool(spread[np.searchsorted(clocks.time, time, "right") - 1] > limit)
    each = list(clocks.values()) if isinstance(clocks, Mapping) else clocks
    allowed = "samples from clock_errors, or functions of time"
    if isinstance(each, str) or not isinstance(each, Sequence) or not all(callable(it) for it in each):
        raise ParameterTypeError("clocks", clocks, allowed)
    if not each:
        raise ParameterError("clocks", clocks, "at least one clock")
    if t is None:
        raise ParameterError("t", t, "a time, because None is allowed only with samples from clock_errors")
    shown = [it(units.seconds(nanoseconds(t, "t"))) for it in each]
    return bool(max(shown) - min(shown) <= limit)


def resync_period(delta: Duration, drift_ppm: float | str) -> float:
    """Return the longest time between synchronizations that keeps clocks within ``delta``: delta / (2 rho), in seconds.

    Parameters
    ----------
    delta : duration
        The largest difference allowed between two clocks.
    drift_ppm : float or str
        The largest drift rate rho of a clock, fast or slow, in parts per million, or as in ``"2 ms per minute"``.

    Notes
    -----
    Two clocks drift apart by up to 2 rho per second. Synchronization is assumed to be exact and to take no time.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.resync_period("10ms", drift_ppm=100)
    50.0
    """
    rho = units.number(
        _quantities.parts_per_million(drift_ppm), "drift_ppm", "parts per million, a finite number above 0"
    )
    return drift_period(units.positive(delta, "delta"), rho)


@savable
class ClockOffset(NamedTuple):
    """The offset of another clock and the round-trip delay to it, in the unit of the timestamps.

    Attributes
    ----------
    offset : float, or array of float
        The amount by which the other clock is ahead (theta).
    delay : float, or array of float
        The round-trip time, excluding the server's processing time (delta).
    """

    offset: Any
    delay: Any

    @property
    def bound(self) -> Any:
        """The largest possible error of the offset: half the delay, as if one of the two messages took no time."""
        return self.delay / 2


def clock_offset(t1: Any, t2: Any, t3: Any, t4: Any) -> ClockOffset:
    """Compute the offset of another clock and the round-trip delay to it from the four timestamps of NTP.

    offset = ((T2 - T1) + (T3 - T4)) / 2, delay = (T4 - T1) - (T3 - T2).

    Parameters
    ----------
    t1 : number, or array of them
        The time at which the request was sent, on the client's clock.
    t2, t3 : number, or array of them
        The times at which the request arrived and the response was sent, on the server's clock.
    t4 : number, or array of them
        The time at which the response arrived, on the client's clock. All four are in the same unit. Integers, such as
        nanoseconds since 1970, are subtracted exactly. Four times of day, such as ``"16:34:13.430"`` or
        ``"4:34 pm"``, give seconds. So do four times with units.

    Returns
    -------
    ClockOffset
        ``offset`` and ``delay``, in the same unit; also ``bound``, the largest possible error of the offset.

    Raises
    ------
    ParameterTypeError
        If a timestamp is not a number.
    ParameterError
        If arrays have different shapes, a number is not finite, or a clock runs backwards: ``t4`` before ``t1``, or
        ``t3`` before ``t2``.

    Notes
    -----
    RFC 5905, section 8; lecture notes, 1.3.1. The error of the offset is half the difference between the two one-way
    delays.

    Examples
    --------
    A request sent at 13.430 s arrives at 23.480 s. The response is sent at 25.700 s and arrives at 15.725 s:

    >>> import distlab as dl
    >>> offset, delay = dl.clock_offset(13.430, 23.480, 25.700, 15.725)
    >>> round(offset, 4), round(delay, 4)
    (10.0125, 0.075)
    >>> dl.clock_offset([0, 0], [130, 25], [135, 30], [45, 55]).offset
    array([110.,   0.])
    """
    times = [t1, t2, t3, t4]
    if all(is_time_of_day(time) or _quantities.amount(time, _quantities.NANOSECONDS) is not None for time in times):
        readings, _ = readings_ns(times, "t1, t2, t3, t4")
        if readings[3] < readings[0] or readings[2] < readings[1]:
            raise ParameterError("t1, t2, t3, t4", times, "t4 no earlier than t1, and t3 no earlier than t2")
        return ClockOffset(*(time_ns / 1e9 for time_ns in clock_offset(*readings)))
    stamps = {name: _stamps(it, name) for name, it in (("t1", t1), ("t2", t2), ("t3", t3), ("t4", t4))}
    try:
        one, two, three, four = np.broadcast_arrays(*stamps.values())
    except ValueError:
        shapes = ", ".join(f"{name}: {it.shape}" for name, it in stamps.items())
        raise ParameterError("t1, t2, t3, t4", shapes, "arrays of one shape, or numbers") from None
    whole = [it for it in stamps.values() if it.dtype.kind == "i" and it.size]
    if whole and max(int(it.max()) for it in whole) - min(int(it.min()) for it in whole) >= 2**62:
        raise ParameterError("t1, t2, t3, t4", [it.tolist() for it in stamps.values()], "integers less than 2^62 apart")
    for name, late, early, before in (("t4", four, one, "t1"), ("t3", three, two, "t2")):
        if (wrong := late < early).any():
            at = int(np.argmax(wrong.ravel()))
            value, least = late.ravel()[at].item(), early.ravel()[at].item()
            place = f"{name}[{at}]" if wrong.ndim else name
            raise ParameterError(
                place, value, f"no earlier than {before}, which is {least}, because both are readings of the same clock"
            )
    offset, delay = exchange_offset(one, two, three, four)
    return ClockOffset(offset, delay) if np.ndim(offset) else ClockOffset(float(offset), delay.item())


def _stamps(given: Any, parameter: str) -> NDArray[Any]:
    """Validate timestamps, and convert them to an array of signed integers or floats."""
    allowed = "a number, or an array of numbers; or four times of day, such as '16:34:13.430'"
    try:
        found = np.asarray(given)
    except (TypeError, ValueError):
        raise ParameterTypeError(parameter, given, allowed) from None
    large = found.dtype.kind == "O" and all(type(it) is int for it in found.flat)
    if large or (found.dtype.kind == "u" and found.size and found.max() >= 2**63):
        raise ParameterError(parameter, given, "integers below 2^63")
    if found.dtype.kind not in "iuf":
        raise ParameterTypeError(parameter, given, allowed)
    if found.dtype.kind == "f" and not np.isfinite(found).all():
        raise ParameterError(parameter, given, "finite numbers")
    return found.astype(np.float64 if found.dtype.kind == "f" else np.int64)
