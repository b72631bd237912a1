"""Sample input for jobs, and sample jobs for clusters."""

from __future__ import annotations

import math
from itertools import accumulate, islice
from random import Random

from .. import units
from ..hashing import sample_keys
from .job import Job

__all__ = ["published_jobs", "sample_text"]

MAX_WORDS = 10**8
WORDS_PER_LINE = 12
"""The number of words on a line of sample text."""

MAP_INPUT_BYTES = round(3_288e12 / 29_423 / 3_351)
"""The mean input size of a map task at Google in August 2004, in bytes."""


def sample_text(words: int = 100_000, files: int = 10, vocabulary: int = 5_000, seed: int = 0) -> dict[str, str]:
    """Return text files whose word frequencies follow Zipf's law: the k-th most frequent word has weight 1/k.

    Equal arguments give equal files, on every platform.

    Parameters
    ----------
    words : int
        The total number of words in all files.
    files : int
        The number of files: ``/sample/0``, ``/sample/1``, ...
    vocabulary : int
        The number of distinct words to draw from.
    seed : int
        The random seed.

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
    count = units.count(words, "words", least=0, most=MAX_WORDS)
    parts = units.count(files, "files", most=10**6)
    vocabulary_words = sample_keys("words", units.count(vocabulary, "vocabulary", most=len(sample_keys())))
    rng = Random(units.count(seed, "seed", least=0, most=2**64 - 1))
    weights = list(accumulate(1 / rank for rank in range(1, len(vocabulary_words) + 1)))
    chosen = iter(rng.choices([str(it) for it in vocabulary_words], cum_weights=weights, k=count))
    found = {}
    for part in range(parts):
        left = (part + 1) * count // parts - part * count // parts
        lines = (
            " ".join(islice(chosen, min(WORDS_PER_LINE, left - at))) + "\n" for at in range(0, left, WORDS_PER_LINE)
        )
        found[f"/sample/{part}"] = "".join(lines)
    return found


def published_jobs(count: int, share: float = 1.0, seed: int = 0) -> list[Job]:
    """Return jobs without data, with the mean size of Google's jobs in August 2004 (MapReduce paper, table 1).

    The 29,423 jobs of that month had on average 3,351 map tasks and 55 reduce tasks, and produced 0.23 bytes of
    intermediate data per input byte. The paper gives only averages; here the sizes are exponentially distributed.

    Parameters
    ----------
    count : int
        The number of jobs.
    share : float
        A factor on the mean job size, for smaller clusters.
    seed : int
        The random seed.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.mapreduce.published_jobs(2, share=0.01)
    [<Job of 62 map and 1 reduce tasks, without data>, <Job of 19 map and 1 reduce tasks, without data>]
    """
    factor = units.number(share, "share", "a number above 0")
    rng = Random(units.count(seed, "seed", least=0, most=2**64 - 1))

    def size(average: float) -> int:
        # Adding 1 and rounding down raises the mean by about 0.5, so subtract that first.
        return 1 + math.floor(-math.log(1 - rng.random()) * max(factor * average - 0.5, 0.0))

    number = units.count(count, "count", least=0, most=10**6)
    return [Job.modelled(size(3_351), size(55), MAP_INPUT_BYTES, 758 / 3_288, 193 / 758) for _ in range(number)]
