"""The retry policy of remote procedure calls."""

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
    """A retry policy: exponential backoff, jitter, hedged requests and a retry budget.

    Parameters
    ----------
    first : duration
        The initial backoff: the time from the first request to the second if no reply arrives. Over TCP, and for calls
        with ``timeout=``, it is counted from the failure of the first request.
    factor : float
        The factor by which the backoff grows after each attempt.
    most : duration, optional
        The maximum backoff; unlimited by default.
    tries : int, optional
        The maximum number of requests for one call under ``"at-most-once"``; 5 by default.
    jitter : float
        The largest fraction, from 0 to 1, by which a backoff is randomly lengthened or shortened. gRPC uses 0.2.
    hedge : duration, optional
        The delay after which a second, hedged request is sent if no reply has arrived; no hedging by default.
    budget : float or (float, float), optional
        A token bucket that throttles retries: its size, and the tokens that each reply adds (0.1 by default). Each
        failed request removes one token. No request is retried while the bucket is half full or less.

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
        """Return the first ``count`` backoff intervals (at most 1,000,000) in seconds, without jitter."""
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
            raise ParameterError("retry.most", self.most, f"at least retry.first ({self.first})")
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
        allowed = "a number of tokens above 0 and at most 1,000,000, or a pair of that and the tokens per reply"
        full, gain = self.budget if isinstance(self.budget, Sequence) and len(self.budget) == 2 else (self.budget, 0.1)
        full, gain = (units.real(it, "retry.budget", allowed, most=1e6) for it in (full, gain))
        if not full:
            raise ParameterError("retry.budget", self.budget, allowed)
        return {"full": round(full * _THOUSAND), "gain": round(gain * _THOUSAND)}
