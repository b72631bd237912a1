"""The execution of a job's functions on the input of one task. It needs no simulation."""

from __future__ import annotations

import random
import threading
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass
from typing import Any, NamedTuple, TypeVar

from .. import units
from ..errors import ParameterError, ParameterTypeError, SerializationError
from .builtin import is_trusted
from .inputs import Split
from .keys import ATOMS, Pair, fresh, grouped, order, partitioner, plain_copy, sort_by_key

__all__ = [
    "Emitted",
    "Mapped",
    "Program",
    "Reduced",
    "combine_and_partition",
    "count",
    "emit",
    "map_task",
    "reduce_task",
    "run_with_retries",
]

COUNTERS = (
    *("map_input_records", "map_output_records", "combine_input_records", "combine_output_records"),
    *("reduce_input_groups", "reduce_input_records", "reduce_output_records", "skipped_records"),
)
"""The built-in counters of every job."""

PAIRS = "a function that yields pairs (key, value)"
PAIRS_OR_VALUE = f"{PAIRS}, or returns the value of its key"

_task = threading.local()
_random_lock = threading.RLock()
"""Protects the global random generator, which all threads share."""


def count(name: str, by: int = 1) -> None:
    """Add to a counter of the job, from its ``map``, ``combine`` or ``reduce`` function.

    Each task is counted once, however often it is executed. Outside of a job, the call has no effect.

    Parameters
    ----------
    name : str
        The name of the counter in :attr:`LocalRun.counters`.
    by : int
        The amount to add.

    Examples
    --------
    >>> import distlab as dl
    >>> def words(at, line):
    ...     for word in line.split():
    ...         dl.mapreduce.count("letters", len(word))
    ...         yield word, 1
    >>> dl.Job(words, lambda word, ones: sum(ones)).local({"a": "to be"}).counters["letters"]
    4
    """
    if units.name(name, "name", "the name of a counter") in COUNTERS:
        raise ParameterError("name", name, "a name other than those of the built-in counters")
    amount = units.whole(by, "by", "an integer", least=-(2**63), most=2**63 - 1)
    counters = getattr(_task, "counters", None)
    if counters is not None:
        counters[name] += amount


T = TypeVar("T", "Mapped", "Reduced")


class AttemptSeed(NamedTuple):
    """The random seed of one attempt: the seed of the run, the task, and the number of the attempt."""

    seed: int
    task: str
    attempt: int


@dataclass(frozen=True)
class Program:
    """The functions of a job, and the options that tasks need."""

    map: Callable[[Any, Any], Any]
    reduce: Callable[[Any, list[Any]], Any]
    combine: Callable[[Any, list[Any]], Any] | None
    partition: Any
    reduces: int
    sort_values: bool
    skip: bool


class Emitted(NamedTuple):
    """The output of the map function on one split, in order, and the counters."""

    pairs: list[Pair]
    counters: dict[str, int]


class Mapped(NamedTuple):
    """The result of a map task: one sorted piece per partition, the counters, and the number of failed attempts."""

    pieces: list[list[Pair]]
    counters: dict[str, int]
    failed: int = 0


class Reduced(NamedTuple):
    """The result of a reduce task: its pairs, the counters, and the number of failed attempts."""

    pairs: list[Pair]
    counters: dict[str, int]
    failed: int = 0


@contextmanager
def _counting(seed: AttemptSeed | None) -> Iterator[Counter[str]]:
    """Collect the counters of the user's functions and, if a seed is given, seed their random numbers."""
    before, counters = getattr(_task, "counters", None), Counter[str]()
    _task.counters = counters
    try:
        with nullcontext() if seed is None else _seeded(seed):
            yield counters
    finally:
        _task.counters = before


@contextmanager
def _seeded(seed: AttemptSeed) -> Iterator[None]:
    """Seed the global random generator for an attempt, and keep other tasks from using it meanwhile."""
    with _random_lock:
        state = random.getstate()
        random.seed(repr(tuple(seed)))
        try:
            yield
        finally:
            random.setstate(state)


@contextmanager
def _located(where: str) -> Iterator[None]:
    """Add a note with the task or record to any exception that is raised."""
    try:
        yield
    except Exception as error:
        error.add_note(f"in {where}")
        raise


def run_with_retries(run: Callable[[AttemptSeed | None], T], seeds: Iterable[AttemptSeed | None]) -> T:
    """Run a task with each seed in turn until it succeeds. If all attempts fail, raise the last exception."""
    failures = list[Exception]()
    for seed in seeds:
        try:
            return run(seed)._replace(failed=len(failures))
        except (ParameterError, ParameterTypeError, SerializationError):
            raise  # a usage error, which a retry cannot fix
        except Exception as error:
            failures.append(error)  # retry with the next seed
    raise failures[-1]


def map_task(program: Program, split: Split, seed: AttemptSeed | None = None) -> Mapped:
    """Run the map function on the records of a split, and then the combiner."""
    with _counting(seed) as counters:
        return _partitioned(program, split, _emitted(program, split, counters), counters)


def emit(program: Program, split: Split) -> Emitted:
    """Run the first half of a map task: call the map function."""
    with _counting(None) as counters:
        return Emitted(_emitted(program, split, counters), counters)


def combine_and_partition(program: Program, split: Split, emitted: Emitted) -> Mapped:
    """Run the second half of a map task: combine and partition the output of the map function."""
    with _counting(None) as counters:
        counters.update(emitted.counters)
        return _partitioned(program, split, list(emitted.pairs), counters)


def _emitted(program: Program, split: Split, counters: Counter[str]) -> list[Pair]:
    """Return the output of the map function for the records of a split."""
    emitted: list[Pair] = []
    for key, given in split.records:
        with _located(f"{split.where}, record {key!r}: {_short(given)}"):
            found = _call(program, "map", counters, fresh(key), given, 1, split.read)
            if found is None:
                continue
            emitted += found
        counters["map_input_records"] += 1
    counters["map_output_records"] += len(emitted)
    return emitted


def _partitioned(program: Program, split: Split, emitted: list[Pair], counters: Counter[str]) -> Mapped:
    """Apply the combiner to the output of the map function, and partition the result."""
    with _located(split.where):
        if program.combine is not None:
            counters["combine_input_records"] += len(emitted)
            emitted = _folded(program, "combine", sort_by_key(emitted), counters)
            counters["combine_output_records"] += len(emitted)
        # Partition after combining, because the combiner may change keys.
        partition_of = partitioner(program.partition, program.reduces, program.skip)
        pieces: list[list[Pair]] = [[] for _ in range(program.reduces + 1)]
        for pair in emitted:
            pieces[partition_of(pair[0])].append(pair)
        counters["skipped_records"] += len(pieces.pop())
    for piece in pieces:
        if len(piece) > 1:
            sort_by_key(piece)
    return Mapped(pieces, {name: it for name, it in counters.items() if it})


def reduce_task(
    program: Program, partition: int, pieces: Iterable[Sequence[Pair]], seed: AttemptSeed | None = None
) -> Reduced:
    """Run the reduce function on each key of a partition, given the pieces of the map tasks in order."""
    pairs = sort_by_key([pair for piece in pieces for pair in piece])
    with _counting(seed) as counters, _located(f"reduce task {partition}"):
        found = _folded(program, "reduce", pairs, counters)
        counters["reduce_output_records"] += len(found)
    return Reduced(found, {name: it for name, it in counters.items() if it})


def _folded(program: Program, name: str, pairs: list[Pair], counters: Counter[str]) -> list[Pair]:
    """Call the reduce function or the combiner on each key of sorted pairs, with its values."""
    folded: list[Pair] = []
    for key, values in grouped(pairs):
        records = len(values)
        if not ATOMS.issuperset(map(type, values)):
            values = [fresh(it) for it in values]  # the function may modify its values, which are shared with the cache
        with _located(f"key {key!r}"):
            if name == "reduce" and program.sort_values:
                with units.called("sort_values", "key"):
                    values.sort(key=order)
            found = _call(program, name, counters, fresh(key), values, records)
            if found is None:
                continue
            folded += found
        if name == "reduce":
            counters["reduce_input_groups"] += 1
            counters["reduce_input_records"] += records
    return folded


class _UsageError(Exception):
    """Wraps a usage error of a function, so that it is not mistaken for a bad record and skipped."""

    def __init__(self, error: Exception) -> None:
        super().__init__(error)
        self.error = error


def _call(
    program: Program,
    name: str,
    counters: Counter[str],
    key: Any,
    given: Any,
    records: int,
    read: Callable[[Any], Any] | None = None,
) -> list[Pair] | None:
    """Call a function on one record or key, and return its pairs; None if it fails and bad records are skipped."""
    before, function = counters.copy() if program.skip else None, getattr(program, name)
    try:
        result = function(key, given if read is None else read(given))
        if is_trusted(function):
            trusted: list[Pair] = result
            return trusted
        if name == "map" and isinstance(result, set | frozenset):
            result = sorted(result, key=repr)  # the same order in every process
        if isinstance(result, Iterator) or (name == "map" and _has_members(result)):
            return [
                _checked_pair(pair, name) for pair in result
            ]  # copy each pair at once: a generator may modify it later
        if result is None or name == "map":
            raise _UsageError(ParameterTypeError(name, result, PAIRS if name == "map" else PAIRS_OR_VALUE))
        return [_checked_pair((key, result), name)]
    except _UsageError as usage_error:
        raise usage_error.error from None
    except Exception:
        if before is None:
            raise
    counters.clear()
    counters.update(before)
    counters["skipped_records"] += records
    return None


def _has_members(result: Any) -> bool:
    """Return True if a result is a collection that may contain pairs, such as a list or the items of a dict."""
    return isinstance(result, Iterable) and not isinstance(result, str | bytes | bytearray | Mapping)


def _checked_pair(pair: Any, name: str) -> Pair:
    """Validate a pair that a function has produced, and return a copy."""
    if not isinstance(pair, tuple | list) or len(pair) != 2:
        raise _UsageError(ParameterTypeError(name, pair, PAIRS))
    key, value = pair
    if type(key) is str and type(value) in ATOMS:
        return key, value
    try:
        key = plain_copy(key, f"key of {name}")
        with units.called(name, "key"):
            order(key)
        return key, plain_copy(value, f"value of {name}")
    except (ParameterError, SerializationError) as error:
        raise _UsageError(error) from None


def _short(value: Any) -> str:
    text = repr(value)
    return text if len(text) <= 80 else f"{text[:77]}..."
