"""The functions that validate the parameters of a queueing model and return its prediction."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from numbers import Real
from typing import Any

import numpy as np
from numpy.typing import ArrayLike

from .. import units
from ..course.questions import quantities as _quantities
from ..distributions import Distribution, Exponential, distribution, moments
from ..errors import ParameterError
from ..errors.guesses import suggests_options
from ..units import Duration
from ._arrays import cases, each
from ._models import MAX_SIZE, BoundedQueue, GeneralWork, Model, RoundRobin, SharedQueue, Supermarket
from .prediction import Prediction

__all__ = ["erlang_b", "erlang_c", "mg1", "mm1", "mm1k", "mmc", "mmck", "round_robin", "supermarket"]

_MAX_RATE = 1e18  # keeps the product with any duration finite


def mm1(rate: ArrayLike, work: Duration | Exponential) -> Prediction:
    """Return the prediction for one server with exponential work and an unbounded queue (M/M/1).

    The mean latency is ``work / (1 - utilization)``.

    Parameters
    ----------
    rate : float, str or array_like
        Requests per second, 0 or more, such as ``80`` or ``"80/s"``.
    work : duration or Exponential
        The mean service time.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.queueing.mm1([50, 80, 99, 100], "10ms").latency.round(3)
    array([0.02, 0.05, 1.  ,  inf])
    """
    return _predict("M/M/1", SharedQueue, rate, _exponential(work), servers=1)


def mmc(rate: ArrayLike, work: Duration | Exponential, servers: ArrayLike) -> Prediction:
    """Return the prediction for servers with exponential work that share one unbounded queue (M/M/c).

    Parameters
    ----------
    rate : float, str or array_like
        Requests per second, for all servers together.
    work : duration or Exponential
        The mean service time.
    servers : int or array_like
        The number of servers, from 1 to 1,000,000.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.queueing.mmc(800, "10ms", servers=10)
    <Prediction M/M/10: utilization 0.8, mean latency 12.05 ms>
    """
    return _predict("M/M/{servers}", SharedQueue, rate, _exponential(work), servers=servers)


@suggests_options
def mg1(rate: ArrayLike, work: Any, discipline: str = "fifo") -> Prediction:
    """Return the prediction for one server with any distribution of work (M/G/1).

    The mean wait is ``rate * E[work^2] / (2 * (1 - utilization))``, the Pollaczek-Khinchine formula. Under processor
    sharing, the mean latency is that of :func:`mm1` for every distribution.

    Parameters
    ----------
    rate : float, str or array_like
        Requests per second.
    work : Distribution, duration, or pair of durations
        The service time, with a finite mean above 0. A duration is a constant, and a pair a uniform distribution.
    discipline : {"fifo", "lifo", "processor-sharing"}
        The order of service. ``"lifo"`` does not preempt the request in service, and has the same means as ``"fifo"``.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.queueing.mg1(80, "10ms")
    <Prediction M/D/1: utilization 0.8, mean latency 30 ms>
    >>> dl.queueing.mg1(80, dl.Pareto("5ms", shape=2))
    <Prediction M/G/1: utilization 0.8, mean latency infinite, like the variance of the work>
    >>> dl.queueing.mg1(80, dl.Pareto("5ms", shape=2), "processor-sharing")
    <Prediction M/G/1-PS: utilization 0.8, mean latency 50 ms>
    """
    discipline = units.choice(discipline, "discipline", ("fifo", "lifo", "processor-sharing"))
    work = _quantities.service_time(work)
    data = distribution(work, "work")
    mean, square = moments(work, "work")
    if not 0 < mean < 1e18:
        raise ParameterError("work", work, "a distribution with a finite mean above 0")
    letter = "M" if "exponential" in data else "D" if "constant" in data else "G"
    if letter == "M" and discipline == "fifo":
        return mm1(rate, work)
    name = f"M/{letter}/1" + {"fifo": "", "lifo": "-LIFO", "processor-sharing": "-PS"}[discipline]
    model = partial(GeneralWork, square=square, shared=discipline == "processor-sharing")
    return _predict(name, model, rate, mean, servers=1)


def mm1k(rate: ArrayLike, work: Duration | Exponential, capacity: ArrayLike) -> Prediction:
    """Return the prediction for one server with exponential work that refuses requests when it is full (M/M/1/K).

    It is stable at every rate.

    Parameters
    ----------
    rate : float, str or array_like
        Requests per second.
    work : duration or Exponential
        The mean service time.
    capacity : int or array_like
        The maximum number of requests, including the one in service; from 1 to 1,000,000.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.queueing.mm1k(80, "10ms", capacity=5)
    <Prediction M/M/1/5: offered utilization 0.8, mean latency 25.63 ms, 8.88 % refused>
    """
    return mmck(rate, work, 1, capacity)


def mmck(rate: ArrayLike, work: Duration | Exponential, servers: ArrayLike, capacity: ArrayLike) -> Prediction:
    """Return the prediction for servers with exponential work that share one bounded queue (M/M/c/K).

    Parameters
    ----------
    rate : float, str or array_like
        Requests per second, for all servers together.
    work : duration or Exponential
        The mean service time.
    servers : int or array_like
        The number of servers, from 1 to 1,000,000.
    capacity : int or array_like
        The maximum number of requests, including those in service; from ``servers`` to 1,000,000.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.queueing.mmck(500, "10ms", servers=4, capacity=8)
    <Prediction M/M/4/8: offered utilization 1.25, mean latency 15.5 ms, 25.1 % refused>
    """

    def model(**case: Any) -> Model:
        if case["capacity"] < case["servers"]:
            raise ParameterError("capacity", case["capacity"], f"at least the number of servers ({case['servers']})")
        return BoundedQueue(**case)

    return _predict("M/M/{servers}/{capacity}", model, rate, _exponential(work), servers=servers, capacity=capacity)


def round_robin(rate: ArrayLike, work: Duration | Exponential, servers: ArrayLike) -> Prediction:
    """Return the prediction for servers with exponential work that receive requests in turn (E_k/M/1).

    Each of k servers gets every k-th request of a Poisson process, so its interarrival times have an Erlang
    distribution. They vary less than with random assignment, and so the queues are shorter.

    Parameters
    ----------
    rate : float, str or array_like
        Requests per second, for all servers together.
    work : duration or Exponential
        The mean service time.
    servers : int or array_like
        The number of servers, from 1 to 1,000,000.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.queueing.round_robin(800, "10ms", servers=10)
    <Prediction E10/M/1: utilization 0.8, mean latency 29.22 ms>
    """
    return _predict("E{servers}/M/1", RoundRobin, rate, _exponential(work), servers=servers)


def supermarket(
    rate: ArrayLike, work: Duration | Exponential, *, servers: ArrayLike = 1, choices: ArrayLike = 2
) -> Prediction:
    """Return the prediction for requests that join the shortest of several random queues: the power of two choices.

    This is the limit for many servers with exponential work (Mitzenmacher 2001). With d choices, the mean latency is
    ``work`` times the sum of ``utilization ** ((d**i - d) / (d - 1))`` over i from 1 on. A finite pool is slower: at
    utilization 0.8 and with two choices, by about 7 % with 10 servers and by 1 % with 100.

    Parameters
    ----------
    rate : float, str or array_like
        Requests per second, for all servers together.
    work : duration or Exponential
        The mean service time.
    servers : int or array_like
        The number of servers that share the rate. By default, ``rate`` and the results are those of one server.
    choices : int or array_like
        The number of queues that a request compares.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.queueing.supermarket(8000, "10ms", servers=100)
    <Prediction supermarket limit, 2 choices: utilization 0.8, mean latency 19.47 ms>
    """
    name = "supermarket limit, {choices} choices"
    return _predict(name, Supermarket, rate, _exponential(work), servers=servers, choices=choices)


def erlang_b(load: ArrayLike, servers: ArrayLike) -> Any:
    """Return the fraction of requests that are refused by servers without a queue: the Erlang B formula.

    It holds for every distribution of work.

    Parameters
    ----------
    load : float or array_like
        The offered load in erlangs: the total rate times the mean service time.
    servers : int or array_like
        The number of servers, from 1 to 1,000,000.

    Returns
    -------
    float or numpy.ndarray

    Examples
    --------
    >>> import distlab as dl
    >>> round(dl.queueing.erlang_b(load=8, servers=10), 4)
    0.1217
    """
    return _erlang(load, servers, lambda load, servers: BoundedQueue(load, 1.0, servers, servers).solution.refused)


def erlang_c(load: ArrayLike, servers: ArrayLike) -> Any:
    """Return the fraction of requests that must wait in the queue of M/M/c: the Erlang C formula.

    Parameters
    ----------
    load : float or array_like
        The offered load in erlangs: the total rate times the mean service time.
    servers : int or array_like
        The number of servers, from 1 to 1,000,000.

    Returns
    -------
    float or numpy.ndarray
        It is 1 under overload, where ``load >= servers``.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.queueing.erlang_c(load=8, servers=[8, 10, 12]).round(4)
    array([1.    , 0.4092, 0.1398])
    """
    return _erlang(load, servers, lambda load, servers: SharedQueue(load, 1.0, servers).solution.wait_probability)


def _erlang(load: ArrayLike, servers: ArrayLike, formula: Callable[..., float]) -> Any:
    erlangs = partial(units.number, allowed="a finite number of erlangs, 0 or more", least=0)
    found, shape = cases(load=each(load, "load", erlangs), servers=each(servers, "servers", _size))
    values = [formula(**case) for case in found]
    return np.reshape(values, shape) if shape else values[0]


def _predict(name: str, model: Callable[..., Model], rate: ArrayLike, work: float, **sizes: ArrayLike) -> Prediction:
    """Return the prediction for each combination of the arguments. ``name`` is a template for the sizes."""
    arrays = {parameter: each(it, parameter, _size) for parameter, it in sizes.items()}
    found, shape = cases(rate=each(rate, "rate", read_rate), **arrays)
    letters = {"servers": "k" if model is RoundRobin else "c", "capacity": "K", "choices": "d"}
    shown = {parameter: letters[parameter] if np.ptp(it) else it.flat[0] for parameter, it in arrays.items()}
    return Prediction(name.format(**shown), tuple(model(work=work, **case) for case in found), shape)


def _size(value: Any, parameter: str) -> int:
    return units.count(value, parameter, most=MAX_SIZE)


def read_rate(value: Any, parameter: str) -> float:
    """Return requests per second. Unlike a workload, a formula accepts 0."""
    if not isinstance(value, Real):
        return units.rate(_quantities.rate(value), parameter)
    return units.real(value, parameter, "a number of requests per second, from 0 to 1e18", most=_MAX_RATE)


def _exponential(work: Any) -> float:
    """Return the mean of exponential work, in seconds."""
    if isinstance(work, Distribution | tuple | list) and not isinstance(work, Exponential):
        raise ParameterError("work", work, "the mean as a duration, or an Exponential; mg1 takes other distributions")
    return units.seconds(
        units.positive(work.mean if isinstance(work, Exponential) else _quantities.service_time(work), "work")
    )
