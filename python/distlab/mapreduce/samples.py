"""Input for jobs, and jobs for clusters, where one has none at hand."""

from __future__ import annotations

import math
from itertools import accumulate, islice
from random import Random

from .. import units
from ..hashing import sample_keys
from .job import Job

__all__ = ["published_jobs", "sample_text"]

MOST_WORDS = 10**8
LINE = 12
"""How many words a line of a sample has."""

BYTES = round(3_288e12 / 29_423 / 3_351)
"""How much a map task read on average, in August 2004."""


def sample_text(words: int = 100_000, files: int = 10, vocabulary: int = 5_000, seed: int = 0) -> dict[str, str]:
    """Return files of words that are as unevenly frequent as in a language: the k-th has the weight 1/k (Zipf's law).

    Equal arguments give equal files, on every platform.

    Parameters
    ----------
    words : int
        How many words all files have together.
    files : int
        How many files there are: ``/sample/0``, ``/sample/1``, ...
    vocabulary : int
        How many different words there can be.
    seed : int
        Of the random choices.

    Returns
    -------
    dict of str to str
        The texts by path, for :meth:`distlab.Gfs.install` and :meth:`distlab.Job.local`.

    Examples
    --------
    >>> import distlab as dl
    >>> text = dl.mapreduce.sample_text(words=1_000, files=4)
    >>> counts = dl.Job("word_count").local(text).output[0]
    >>> len(text), sum(count for _, count in counts)
    (4, 1000)
    """
    count = units.count(words, "words", least=0, most=MOST_WORDS)
    parts = units.count(files, "files", most=10**6)
    known = sample_keys("words", units.count(vocabulary, "vocabulary", most=len(sample_keys())))
    chance = Random(units.count(seed, "seed", least=0, most=2**64 - 1))
    weights = list(accumulate(1 / rank for rank in range(1, len(known) + 1)))
    chosen = iter(chance.choices([str(it) for it in known], cum_weights=weights, k=count))
    found = {}
    for part in range(parts):
        left = (part + 1) * count // parts - part * count // parts
        lines = (" ".join(islice(chosen, min(LINE, left - at))) + "\n" for at in range(0, left, LINE))
        found[f"/sample/{part}"] = "".join(lines)
    return found


def published_jobs(count: int, share: float = 1.0, seed: int = 0) -> list[Job]:
    """Return jobs without data, which are on average as large as those at Google in August 2004 (the paper's table 1).

    Then 29,423 jobs had 3,351 map tasks and 55 reduce tasks each, on average, and made 0.23 bytes for each that they
    read. Only averages are published: here sizes are exponentially distributed.

    Parameters
    ----------
    count : int
        How many jobs.
    share : float
        How large the average job is, for clusters that are smaller than that one.
    seed : int
        Of the random choices.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.mapreduce.published_jobs(2, share=0.01)
    [<Job of 62 map and 1 reduce tasks, without data>, <Job of 19 map and 1 reduce tasks, without data>]
    """
    factor = units.number(share, "share", "a number above 0")
    chance = Random(units.count(seed, "seed", least=0, most=2**64 - 1))

    def size(average: float) -> int:
        # At least 1; so what is above that has an average that is 1 less.
        return 1 + math.floor(-math.log(1 - chance.random()) * max(factor * average - 0.5, 0.0))

    number = units.count(count, "count", least=0, most=10**6)
    return [Job.modelled(size(3_351), size(55), BYTES, 758 / 3_288, 193 / 758) for _ in range(number)]
