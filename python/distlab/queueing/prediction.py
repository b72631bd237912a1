"""The result of a queueing formula."""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import ArrayLike

from .. import units
from .._compat._saved import Savable
from .._core import nanoseconds
from ..errors import ParameterError
from ..units import Duration
from ._arrays import each
from ._models import Model, Tail, bisect

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["Prediction"]


@dataclass(frozen=True, repr=False)
class Prediction(Savable):
    """The steady state of a queueing model.

    Each number is a float, or an array if the formula was given one. Times are in seconds.

    Attributes
    ----------
    model : str
        The name of the model, such as ``"M/M/1"``.
    rate : float
        The requests per second that arrive at all servers together.
    servers : int
        The number of servers.
    work : float
        The mean service time.
    utilization : float
        The offered load per server, ``rate * work / servers``. It exceeds 1 under overload.
    stable : bool
        Whether there is a steady state. If not, the queue grows without bound, and latency and lengths are infinite.
    latency : float
        The mean time from the arrival of a request to its completion. Refused requests do not count.
    wait : float
        The part of the mean latency that other requests cause.
    wait_probability : float
        The fraction of the admitted requests that find no idle server.
    refused : float
        The fraction of requests that find the queue full.
    throughput : float
        The requests per second that complete.
    in_system, in_queue : float
        The mean number of requests at all servers together, with and without those in service (Little's law).

    Examples
    --------
    >>> import distlab as dl
    >>> found = dl.queueing.mm1(rate=80, work="10ms")
    >>> round(found.latency, 6), round(found.wait, 6), round(found.in_system, 6)
    (0.05, 0.04, 4.0)
    >>> dl.queueing.mm1(rate=120, work="10ms")
    <Prediction M/M/1: utilization 1.2, overloaded: the queue grows without bound>
    """

    model: str
    _models: tuple[Model, ...]
    _shape: tuple[int, ...] = ()

    def _each(self, value: Callable[[Any], Any]) -> Any:
        found = [value(it) for it in self._models]
        return np.reshape(found, self._shape) if self._shape else found[0]

    @property
    def rate(self) -> Any:
        return self._each(lambda it: it.rate)

    @property
    def servers(self) -> Any:
        return self._each(lambda it: it.servers)

    @property
    def work(self) -> float:
        return self._models[0].work

    @property
    def utilization(self) -> Any:
        return self._each(lambda it: it.utilization)

    @property
    def stable(self) -> Any:
        return self._each(lambda it: it.stable)

    @property
    def latency(self) -> Any:
        return self._each(lambda it: it.solution.wait + it.service)

    @property
    def wait(self) -> Any:
        return self._each(lambda it: it.solution.wait)

    @property
    def wait_probability(self) -> Any:
        return self._each(lambda it: it.solution.wait_probability)

    @property
    def refused(self) -> Any:
        return self._each(lambda it: it.solution.refused)

    @property
    def throughput(self) -> Any:
        return self._each(lambda it: it.throughput)

    @property
    def in_system(self) -> Any:
        return self.throughput * self.latency

    @property
    def in_queue(self) -> Any:
        return self.throughput * self.wait

    def quantile(self, q: ArrayLike) -> Any:
        """Return quantiles of the latency of served requests, in seconds.

        Parameters
        ----------
        q : float or array_like
            From 0 to 1; 0.99 gives the p99.

        Returns
        -------
        float or numpy.ndarray
            With the axes of ``q`` first, and then those of the prediction.

        Raises
        ------
        ParameterError
            If the model predicts only means: :func:`mg1`, unless its work is exponential and served in arrival order,
            :func:`mmck` with several servers, and a pool whose network latency is not constant.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.queueing.mm1(rate=80, work="10ms").quantile([0.5, 0.99]).round(4)
        array([0.0347, 0.2303])
        """
        wanted = each(q, "q", units.probability)
        tails = [(self._tail(it), it.service) for it in self._models]
        found = [_quantile(tail, float(share), scale) for share in wanted.flat for tail, scale in tails]
        return np.reshape(found, wanted.shape + self._shape) if wanted.shape or self._shape else found[0]

    def within(self, duration: Duration) -> Any:
        """Return the fraction of all requests that are served within a deadline, like :meth:`distlab.Load.within`.

        It exists for the same models as :meth:`quantile`.

        Examples
        --------
        >>> import distlab as dl
        >>> round(dl.queueing.mm1(rate=80, work="10ms").within("100ms"), 4)
        0.8647
        """
        time = units.seconds(nanoseconds(duration, "duration"))
        return self._each(lambda it: (1 - it.solution.refused) * max(1 - self._tail(it)(time), 0.0))

    def _tail(self, model: Model) -> Tail:
        tail = model.tail() if model.stable else lambda _: 1.0
        if tail is None:
            allowed = "a model with quantiles: exponential work, FIFO, constant network latency, one server if bounded"
            raise ParameterError("model", self.model, allowed)
        return tail

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot the mean latency against the utilization: :func:`distlab.plot.prediction`.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.queueing.mm1(rate=80, work="10ms").plot().get_ylabel()
        'mean latency'
        """
        from .. import plot

        return plot.prediction(self, ax, **options)

    def __repr__(self) -> str:
        if self._shape:
            overloaded = sum(not it.stable for it in self._models)
            text = f"utilization {self.utilization.min():.3g} to {self.utilization.max():.3g}"
            text = f"{len(self._models):,} cases, {text}" + (f", {overloaded:,} overloaded" if overloaded else "")
        elif not self.stable:
            state = "but a server is overloaded" if self.utilization < 0.9995 else "overloaded"
            text = f"utilization {self.utilization:.3g}, {state}: the queue grows without bound"
        else:
            latency = (
                f"{units.number_text(self.latency, 4)} s"
                if self.latency >= 1
                else f"{units.number_text(self.latency * 1e3, 4)} ms"
            )
            latency = "infinite, like the variance of the work" if math.isinf(self.latency) else latency
            text = f"{'offered ' if self.refused else ''}utilization {self.utilization:.4g}, mean latency {latency}"
            text += f", {100 * self.refused:.3g} % refused" if self.refused else ""
        return f"<Prediction {self.model}: {text}>"


def _quantile(tail: Tail, share: float, scale: float) -> float:
    """Return the time by which ``share`` of the requests have completed; ``scale`` is a first guess."""
    if share in (0, 1):
        return math.inf if share else 0.0
    while math.isfinite(scale) and tail(scale) > 1 - share:
        scale *= 16
    return bisect(lambda time: tail(time) > 1 - share, scale) if math.isfinite(scale) else math.inf
