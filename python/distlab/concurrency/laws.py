"""Speedup with several workers: the laws of Amdahl and Gustafson."""

from __future__ import annotations

from ..units import count, probability

__all__ = ["amdahl", "gustafson"]


def amdahl(parallel: float, workers: int) -> float:
    """Return the speedup of a task of fixed size on several workers: Amdahl's law.

    Parameters
    ----------
    parallel : float
        The fraction of the task that can run in parallel, from 0 to 1, measured as time on one worker.
    workers : int
        The number of workers.

    Returns
    -------
    float
        1 / ((1 - parallel) + parallel / workers). With any number of workers it stays below 1 / (1 - parallel).

    Notes
    -----
    Amdahl 1967; lecture notes 1.2.10.

    Examples
    --------
    >>> import distlab as dl
    >>> round(dl.amdahl(parallel=0.95, workers=8), 2), round(dl.amdahl(parallel=0.95, workers=1_000_000), 2)
    (5.93, 20.0)
    """
    part = probability(parallel, "parallel")
    return 1 / ((1 - part) + part / count(workers, "workers"))


def gustafson(parallel: float, workers: int) -> float:
    """Return the scaled speedup, the factor by which the work done in a fixed time grows: Gustafson's law.

    Parameters
    ----------
    parallel : float
        The fraction of the time during which all workers are busy, from 0 to 1.
    workers : int
        The number of workers.

    Returns
    -------
    float
        (1 - parallel) + parallel * workers. It has no upper bound, because the task grows with the workers.

    Notes
    -----
    Gustafson 1988.

    Examples
    --------
    >>> import distlab as dl
    >>> round(dl.gustafson(parallel=0.95, workers=8), 2)
    7.65
    """
    part = probability(parallel, "parallel")
    return (1 - part) + part * count(workers, "workers")
