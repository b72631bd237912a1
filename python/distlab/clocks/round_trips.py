"""Retransmission timeouts from measured round-trip times."""

from __future__ import annotations

from collections.abc import Iterable

from .._aliases import aliases
from .._core import (
    nanoseconds,
    round_trip,
)
from .._expect import LIST, expect
from .._saved import Savable
from ..errors import ParameterError
from ..units import Duration, seconds

__all__ = ["RoundTrips"]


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
    >>> trips.smoothed, trips.variation, trips.timeout(minimum="200ms")
    (0.125, 0.0875, 0.475)
    """

    __slots__ = ("_known", "_timeout", "smoothed", "variation")

    def __init__(self, samples: Iterable[Duration] = ()) -> None:
        expect(LIST, samples=samples)
        self._known: tuple[int, int] | None = None
        self._timeout: int | None = None
        self.smoothed = self.variation = 0.0
        for index, sample in enumerate(samples):
            self._add_sample(sample, f"samples[{index}]")

    def _add_sample(self, sample: Duration, parameter: str) -> None:
        self._known, smoothed, variation, self._timeout = round_trip(self._known, nanoseconds(sample, parameter))
        self.smoothed, self.variation = seconds(smoothed), seconds(variation)

    def measured(self, sample: Duration) -> RoundTrips:
        """Return a new estimate that includes one more round-trip sample."""
        after = RoundTrips()
        after._known, after._timeout = self._known, self._timeout
        after._add_sample(sample, "sample")
        return after

    @aliases(least="minimum", most="maximum")
    def timeout(self, minimum: Duration = "1s", maximum: Duration = "120s") -> float:
        """Return the retransmission timeout (RTO) in seconds, or 1 before the first measurement.

        Parameters
        ----------
        minimum, maximum : duration
            The bounds to which the timeout is clamped.
        least
            The old name of ``minimum``.
        most
            The old name of ``maximum``.
        """
        lowest, highest = nanoseconds(minimum, "minimum"), nanoseconds(maximum, "maximum")
        if lowest > highest:
            raise ParameterError("minimum", minimum, f"no more than the maximum, which is {seconds(highest):g} s")
        return 1.0 if self._timeout is None else seconds(min(max(self._timeout, lowest), highest))

    def __repr__(self) -> str:
        return f"RoundTrips(smoothed={self.smoothed:g}, variation={self.variation:g})"
