"""A job with its input: what its tasks make, computed once, however often a cluster runs them."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import chain
from typing import Any

from .. import units
from .._core import Content, encode
from .inputs import Split
from .job import Job, each, summed
from .keys import Pair, copied, is_plain
from .memo import drawer
from .tasks import Chance, Emitted, Mapped, Program, Reduced, emit, map_task, place, reduce_task, tried

__all__ = ["Plan", "written"]

PATIENCE = 1_000
"""How often functions are called of a task that has worked before."""

JSON = frozenset((str, int, float, bool, type(None)))
"""Values that JSON has."""

_line = json.JSONEncoder(ensure_ascii=False).encode


def written(pairs: Sequence[Pair]) -> bytes:
    """Return pairs as the bytes of a file: a JSON list [key, value] in each line.

    What JSON does not have, such as bytes, is written as Python shows it, and a third member gives it back.
    """
    if JSON.issuperset(map(type, chain.from_iterable(pairs))):
        lines = [_line(pair) for pair in pairs]
    else:
        lines = [_line(pair if _is_json(pair) else _exact(pair)) for pair in pairs]
    return "".join(f"{it}\n" for it in lines).encode(errors="surrogatepass")


def _exact(pair: Pair) -> list[Any]:
    return [*units.json_like(pair), encode(tuple(pair)).hex()]


def _is_json(value: Any) -> bool:
    """Whether a value can be read again from JSON; tuples are lists."""
    kind = type(value)
    if kind is dict:
        return {str}.issuperset(map(type, value)) and all(map(_is_json, value.values()))
    return kind in JSON or ((kind is list or kind is tuple) and all(map(_is_json, value)))


def _weight(pairs: Sequence[Pair]) -> int:
    """How many bytes pairs have when they are sent, without a look at each."""
    try:
        return len(_line(pairs)) if pairs else 0
    except (TypeError, ValueError):
        return len(written(pairs))


@dataclass(frozen=True, eq=False)
class Done:
    """A map task that was done: both of its halves."""

    emitted: Emitted
    mapped: Mapped


def _done(program: Program, split: Split, emitted: Emitted | None) -> Done:
    """Do a map task, but not what is known of it."""
    emitted = emit(program, split) if emitted is None else emitted
    return Done(emitted, place(program, split, emitted))


class Plan:
    """What the tasks of a job make of its input.

    Attributes
    ----------
    job : Job
        The job.
    splits : list of Split
        The input of each map task.
    contents : list of Content
        What the files of its output hold.
    known : list of dict or None
        The input of the map tasks as a cluster knows it, once one has asked.
    """

    def __init__(self, job: Job, splits: list[Split], executor: Any = None, seed: int = 0) -> None:
        job._check_size(splits)
        self.job, self.splits, self.seed = job, splits, seed
        if job.deterministic:
            self._compute_once(executor)
        else:
            self._mapped = job._mapped(splits, executor, seed)
            self._reduce()
        self._others: dict[Any, Any] = {}
        self._plain: dict[int, bool] = {}  # whether the pairs of a result hold nothing that can be changed
        self.known: list[dict[str, Any]] | None = None
        self.contents = [Content(written(it.pairs)) for it in self._reduced]
        self.sizes = [[(_weight(piece), len(piece)) for piece in it.pieces] for it in self._mapped]

    def _reduce(self) -> None:
        self._reduced = [self.job._reduced(it, self._pieces(it), self.seed) for it in range(self.job.reduces)]

    def _compute_once(self, executor: Any) -> None:
        """Call functions for inputs that they were not called for before, in whatever job."""
        program, splits = self.job.program, self.splits
        functions = (program.map, program.combine, program.partition)
        with (
            drawer([program.map], ("emitted", program.skip)) as emitted,
            drawer(functions, ("mapped", program.skip, program.reduces)) as mapped,
        ):
            digests = [it.digest for it in splits]
            known = {it: found for it in digests if (found := mapped.results.get(it)) is not None}
            new = dict[bytes, Split]()
            for digest, split in zip(digests, splits, strict=True):
                if digest not in known:
                    new.setdefault(digest, split)
            tasks = [
                (it, None if (found := emitted.results.get(at)) is None else found.emitted) for at, it in new.items()
            ]
            for digest, done in zip(new, each(partial(_done, program), tasks, executor), strict=True):
                known[digest] = emitted.results[digest] = mapped.results[digest] = done
            self._done = [known[it] for it in digests]  # drawers have them as long as this has
            self._mapped = [it.mapped for it in self._done]
            self._reduce()

            def repeat(at: int) -> Mapped:
                return place(
                    program, splits[at], self._done[at].emitted if emitted.is_checked else emit(program, splits[at])
                )

            self.job._check(splits, self._mapped, self._reduced, repeat)
            emitted.is_checked |= any(it.emitted.pairs for it in self._done)

    @property
    def output(self) -> list[list[Pair]]:
        """The pairs of each partition, if no piece is lost or doubled."""
        return [it.pairs for it in self._reduced]

    def _pieces(self, partition: int) -> list[list[Pair]]:
        return [it.pieces[partition] for it in self._mapped]

    def pairs(self, summary: Mapping[str, Any]) -> list[list[Pair]]:
        """Return the output of a run, of the pieces that each reduce task has really had: a copy to change at will."""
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
        """The tasks of which attempts fail, and how many."""
        maps = [("map", at, it.failed) for at, it in enumerate(self._mapped) if it.failed]
        return maps + [("reduce", at, it.failed) for at, it in enumerate(self._reduced) if it.failed]

    def _chances(self, task: str, number: int) -> Iterator[Chance | None]:
        """The random numbers of an attempt that has worked: its functions are called until they do."""
        if not self.job.exact:
            yield None
            return
        first = Chance(self.seed, task, number)
        yield first
        yield from (first._replace(task=f"{task}, call {call}") for call in range(2, PATIENCE + 1))

    def _result(self, partition: int, number: int, had: Any) -> Reduced:
        """What an attempt of a reduce task makes; ``had`` are its pieces, None for one of every map task."""
        if had is None:
            return self._reduced[partition]
        pieces = tuple((it["task"], it["attempt"]) for it in had)
        key = (partition, number if self.job.exact else 1, pieces)
        if key not in self._others:
            given = [self._attempt(*it).pieces[partition] for it in pieces]
            run = partial(reduce_task, self.job.program, partition, given)
            self._others[key] = tried(run, self._chances(f"reduce {partition}", number))
        found: Reduced = self._others[key]
        return found

    def _attempt(self, task: int, number: int) -> Mapped:
        """What an attempt of a map task makes."""
        if not self.job.exact:
            return self._mapped[task]
        key = (task, number)
        if key not in self._others:
            run = partial(map_task, self.job.program, self.splits[task])
            self._others[key] = tried(run, self._chances(f"map {task}", number))
        found: Mapped = self._others[key]
        return found
