"""The results of the tasks of one submission. Each is computed once, however often a cluster runs the task."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from itertools import chain
from typing import Any

from .. import units
from .._core import Content, encode
from .inputs import Split
from .job import Job, summed
from .keys import Pair, copied, is_plain
from .tasks import AttemptSeed, Mapped, Reduced, map_task, reduce_task, run_with_retries

__all__ = ["Plan", "encode_pairs"]

MAX_CALLS = 1_000
"""The maximum number of calls to reproduce the result of an attempt that succeeded in the simulation."""

JSON = frozenset((str, int, float, bool, type(None)))
"""The scalar types that JSON can represent."""

_line = json.JSONEncoder(ensure_ascii=False).encode


def encode_pairs(pairs: Sequence[Pair]) -> bytes:
    """Return the contents of an output file: a JSON list [key, value] on each line.

    A value that JSON cannot represent, such as bytes, is written as its repr, and a third element encodes the pair
    exactly.
    """
    if JSON.issuperset(map(type, chain.from_iterable(pairs))):
        lines = [_line(pair) for pair in pairs]
    else:
        lines = [_line(pair if _is_json(pair) else _exact(pair)) for pair in pairs]
    return "".join(f"{it}\n" for it in lines).encode(errors="surrogatepass")


def _exact(pair: Pair) -> list[Any]:
    return [*units.json_like(pair), encode(tuple(pair)).hex()]


def _is_json(value: Any) -> bool:
    """Return True if a value survives a round trip through JSON, apart from tuples becoming lists."""
    kind = type(value)
    if kind is dict:
        return {str}.issuperset(map(type, value)) and all(map(_is_json, value.values()))
    return kind in JSON or ((kind is list or kind is tuple) and all(map(_is_json, value)))


def _shuffle_size(pairs: Sequence[Pair]) -> int:
    """Return the size of pairs in the shuffle, in bytes, without encoding each pair separately."""
    try:
        return len(_line(pairs)) if pairs else 0
    except (TypeError, ValueError):
        return len(encode_pairs(pairs))


class Plan:
    """The results of a job's tasks on a given input.

    Attributes
    ----------
    job : Job
        The job.
    splits : list of Split
        The input of each map task.
    contents : list of Content
        The contents of the output files.
    known : list of dict or None
        The splits in the simulator's format; None until a cluster first needs them.
    """

    def __init__(self, job: Job, splits: list[Split], executor: Any = None, seed: int = 0) -> None:
        self.job, self.splits, self.seed = job, splits, seed
        self._mapped, self._reduced = job._task_results(splits, executor, seed)
        self._others: dict[Any, Any] = {}
        self._plain: dict[int, bool] = {}  # by the id of a result: whether its pairs are immutable
        self.known: list[dict[str, Any]] | None = None
        self.contents = [Content(encode_pairs(it.pairs)) for it in self._reduced]
        self.sizes = [[(_shuffle_size(piece), len(piece)) for piece in it.pieces] for it in self._mapped]

    @property
    def output(self) -> list[list[Pair]]:
        """The output pairs of each partition, provided that every map output is fetched exactly once."""
        return [it.pairs for it in self._reduced]

    def pairs(self, summary: Mapping[str, Any]) -> list[list[Pair]]:
        """Return a copy of a run's output, computed from the map outputs that each reduce task actually fetched."""
        found = []
        for result in self._results(summary):
            plain = self._plain.get(id(result))
            if plain is None:
                plain = self._plain[id(result)] = is_plain(result.pairs)
            found.append(list(result.pairs) if plain else copied(result.pairs))
        return found

    def counters(self, summary: Mapping[str, Any]) -> dict[str, int]:
        """Return the counters of a run."""
        mapped = self._mapped
        if summary["maps"]:
            mapped = [self._attempt(at, number) for at, number in enumerate(summary["maps"])]
        times = {(kind, task): count for kind, task, count in summary["counted"]}
        counters = [
            *(it.counters for at, it in enumerate(mapped) for _ in range(times.get(("map", at), 1))),
            *(it.counters for at, it in enumerate(self._results(summary)) for _ in range(times.get(("reduce", at), 1))),
        ]
        return summed(counters)

    def _results(self, summary: Mapping[str, Any]) -> list[Reduced]:
        return [self._result(at, *it) for at, it in enumerate(summary["results"])]

    @property
    def fails(self) -> list[tuple[str, int, int]]:
        """The tasks that have failing attempts, as (kind, task, number of failures)."""
        maps = [("map", at, it.failed) for at, it in enumerate(self._mapped) if it.failed]
        return maps + [("reduce", at, it.failed) for at, it in enumerate(self._reduced) if it.failed]

    def _seeds(self, task: str, number: int) -> Iterator[AttemptSeed | None]:
        """Yield seeds for an attempt that succeeded in the simulation, to be tried until its functions succeed."""
        if not self.job.exact:
            yield None
            return
        first = AttemptSeed(self.seed, task, number)
        yield first
        yield from (first._replace(task=f"{task}, call {call}") for call in range(2, MAX_CALLS + 1))

    def _result(self, partition: int, number: int, fetched: Any) -> Reduced:
        """Return the result of a reduce attempt, given the map attempts it ``fetched`` (None: one per map task)."""
        if fetched is None:
            return self._reduced[partition]
        pieces = tuple((it["task"], it["attempt"]) for it in fetched)
        key = (partition, number if self.job.exact else 1, pieces)
        if key not in self._others:
            given = [self._attempt(*it).pieces[partition] for it in pieces]
            run = partial(reduce_task, self.job.program, partition, given)
            self._others[key] = run_with_retries(run, self._seeds(f"reduce {partition}", number))
        found: Reduced = self._others[key]
        return found

    def _attempt(self, task: int, number: int) -> Mapped:
        """Return the result of one attempt of a map task."""
        if not self.job.exact:
            return self._mapped[task]
        key = (task, number)
        if key not in self._others:
            run = partial(map_task, self.job.program, self.splits[task])
            self._others[key] = run_with_retries(run, self._seeds(f"map {task}", number))
        found: Mapped = self._others[key]
        return found
