"""Retransmission timeouts from measured round-trip times."""

from __future__ import annotations

from collections.abc import Iterable

from .._compat._saved import Savable
from .._core import nanoseconds, round_trip, round_trip_estimate, round_trip_timeout
from .._support._expect import LIST, expect
from ..errors import ParameterError
from ..units import Duration, seconds

__all__ = ["RoundTrips"]

_MAX_ESTIMATE = 13 * 24 * 3600 * 10**9
"""The largest smoothed round-trip time or variation that can be given, in nanoseconds."""


def given_estimate(**given: Duration | None) -> tuple[int, int] | None:
    """Validate a smoothed round-trip time and its variation, by parameter name, and return them in nanoseconds."""
    (name, smoothed), (variation_name, variation) = given.items()
    found = {key: nanoseconds(it, key) for key, it in given.items() if it is not None}
    for key, it in found.items():
        if it > _MAX_ESTIMATE:
            raise ParameterError(key, given[key], "a duration of at most 13 days")
    if smoothed is not None:
        return found[name], found.get(variation_name, found[name] // 2)
    if variation is not None:
        raise ParameterError(variation_name, variation, f"None, unless {name} is given too")
    return None


class RoundTrips(Savable):
    """Compute retransmission timeouts from measured round-trip times (RFC 6298).

    Each sample moves the variation by 1/4 toward its distance from the old smoothed time, and then the smoothed time by
    1/8 toward the sample. Immutable: :meth:`measured` returns a new object.

    Parameters
    ----------
    samples : iterable of duration
        The round-trip times so far.
    smoothed, variation : duration, optional
        The estimate before these samples; textbooks call the two EstimatedRTT and DevRTT. The variation is half of
        ``smoothed`` by default. Without them, the first sample sets the estimate.

    Attributes
    ----------
    smoothed, variation : float
        The smoothed round-trip time (SRTT) and its variation (RTTVAR), in seconds; 0 before the first measurement.

    Examples
    --------
    >>> import distlab as dl
    >>> trips = dl.clocks.RoundTrips(["100ms", "300ms"])
    >>> trips.smoothed, trips.variation, trips.timeout(minimum="200ms")
    (0.125, 0.0875, 0.475)
    >>> dl.clocks.RoundTrips(smoothed="350ms", variation="40ms").measured("270ms").timeout(minimum=0)
    0.54
    """

    __slots__ = ("_known", "smoothed", "variation")

    _known: tuple[int, int] | None
    smoothed: float
    variation: float

    def __init__(
        self, samples: Iterable[Duration] = (), *, smoothed: Duration | None = None, variation: Duration | None = None
    ) -> None:
        expect(LIST, samples=samples)
        estimate = given_estimate(smoothed=smoothed, variation=variation)
        self._set(*((None, 0, 0) if estimate is None else round_trip_estimate(*estimate)))
        for index, sample in enumerate(samples):
            self._set(*round_trip(self._known, nanoseconds(sample, f"samples[{index}]")))

    def _set(self, known: tuple[int, int] | None, smoothed_ns: int, variation_ns: int) -> None:
        for name, value in ("_known", known), ("smoothed", seconds(smoothed_ns)), ("variation", seconds(variation_ns)):
            object.__setattr__(self, name, value)

    def __setattr__(self, name: str, value: object) -> None:
        if name in ("smoothed", "variation"):
            raise AttributeError(f"{name} is read-only: start from an estimate with RoundTrips(smoothed=, variation=)")
        super().__setattr__(name, value)

    def measured(self, sample: Duration) -> RoundTrips:
        """Return a new estimate that includes one more round-trip sample."""
        after = RoundTrips()
        after._set(*round_trip(self._known, nanoseconds(sample, "sample")))
        return after

    def timeout(self, minimum: Duration = "1s", maximum: Duration = "120s", *, granularity: Duration = "1us") -> float:
        """Return the retransmission timeout (RTO) in seconds, or 1 before the first measurement.

        It is ``smoothed + max(granularity, 4 * variation)``. Textbooks often have no lower bound: pass ``minimum=0``.

        Parameters
        ----------
        minimum, maximum : duration
            The bounds to which the timeout is clamped.
        granularity : duration
            The granularity of the clock (G), by which the timeout at least exceeds the smoothed round-trip time.
        """
        lowest, highest = nanoseconds(minimum, "minimum"), nanoseconds(maximum, "maximum")
        if lowest > highest:
            raise ParameterError("minimum", minimum, f"no more than the maximum, which is {seconds(highest):g} s")
        margin = nanoseconds(granularity, "granularity")
        if self._known is None:
            return 1.0
        return seconds(min(max(round_trip_timeout(self._known, margin), lowest), highest))

    def __repr__(self) -> str:
        if self._known is None:
            return "RoundTrips()"
        return f"RoundTrips(smoothed={self.smoothed:g}, variation={self.variation:g})"
