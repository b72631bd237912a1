"""When a request is sent again."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from ... import units
from ..._setting import Setting
from ...errors import ParameterError
from ...units import Duration

__all__ = ["Retry"]

_THOUSAND = 1_000


@dataclass(frozen=True)
class Retry(Setting):
    """When a request is sent again, and how often.

    Parameters
    ----------
    first : duration
        The time from the first request to the second, if no answer comes. Over TCP, and for calls with ``timeout=``, it
        is the time from the failure of the first request to the second.
    factor : float
        The ratio of each wait to the one before.
    most : duration, optional
        The longest wait; unlimited by default.
    tries : int, optional
        The most requests for one call, with the semantics ``"at-most-once"``; 5 by default.
    jitter : float
        By what fraction, from 0 to 1, a wait is at most lengthened or shortened at random; gRPC uses 0.2.
    hedge : duration, optional
        After this time without an answer, a second request is sent in parallel; never by default.
    budget : float or (float, float), optional
        A limit on retries: the size of a budget, and how much each answer puts back (0.1 by default). Each request that
        fails takes 1 out of it. While no more than half is left, requests that fail are not sent again.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.Retry("100ms", factor=2, most="2s", jitter=0.2).waits(6)
    [0.1, 0.2, 0.4, 0.8, 1.6, 2.0]
    """

    first: Duration
    factor: float = 1
    most: Duration | None = None
    tries: int | None = None
    jitter: float = 0.0
    hedge: Duration | None = None
    budget: float | tuple[float, float] | None = None

    def waits(self, count: int) -> list[float]:
        """Return the waits of the first ``count`` requests (at most 1,000,000), in seconds, without jitter."""
        data, waits = self.to_data(), []
        wait = data["first"]
        for _ in range(units.count(count, "count", least=0, most=10**6)):
            waits.append(units.seconds(wait))
            wait = min(wait * data["factor"] // _THOUSAND, data["most"] or 2**64)
        return waits

    def to_data(self) -> dict[str, Any]:
        """Return the settings as data for the simulator."""
        factor = units.real(self.factor, "retry.factor", "a number from 1 to 1,000", least=1.0, most=1000.0)
        allowed = "a number of requests from 1 to 1,000,000, or None"
        first = units.positive(self.first, "retry.first")
        most = None if self.most is None else units.positive(self.most, "retry.most")
        if most is not None and most < first:
            raise ParameterError("retry.most", self.most, f"no less than the first wait ({self.first})")
        return {
            "first": first,
            "factor": round(factor * _THOUSAND),
            "most": most,
            "tries": None
            if self.tries is None
            else units.whole(self.tries, "retry.tries", allowed, least=1, most=10**6),
            "jitter": round(units.real(self.jitter, "retry.jitter", "a number from 0 to 1", most=1.0) * _THOUSAND),
            "hedge": None if self.hedge is None else units.positive(self.hedge, "retry.hedge"),
            "budget": self._budget(),
        }

    def _budget(self) -> dict[str, int] | None:
        if self.budget is None:
            return None
        allowed = "how many failures, above 0 and at most 1,000,000, or a pair with what an answer gives back"
        full, gain = self.budget if isinstance(self.budget, Sequence) and len(self.budget) == 2 else (self.budget, 0.1)
        full, gain = (units.real(it, "retry.budget", allowed, most=1e6) for it in (full, gain))
        if not full:
            raise ParameterError("retry.budget", self.budget, allowed)
        return {"full": round(full * _THOUSAND), "gain": round(gain * _THOUSAND)}
