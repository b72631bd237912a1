"""The execution of a job's functions on the input of one task. It needs no simulation."""

from __future__ import annotations

import threading
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass
from typing import Any, NamedTuple, TypeVar, cast

from .. import units
from .._usercode.seeding import seeded
from ..errors import ParameterError, ParameterTypeError, SerializationError
from .builtin import is_trusted
from .functions import TaskFunctions, for_task, fresh_function, is_task_object
from .inputs import Split
from .keys import ATOMS, Pair, fresh, grouped, order, partitioner, plain_copy, sort_by_key
from .stable_hash import with_stable_hash

__all__ = [
    "Mapped",
    "Program",
    "Reduced",
    "count",
    "input_file",
    "map_task",
    "reduce_task",
    "run_with_retries",
    "unchanged",
]

COUNTERS = (
    *("map_input_records", "map_output_records", "combine_input_records", "combine_output_records"),
    *("reduce_input_groups", "reduce_input_records", "reduce_output_records", "skipped_records"),
)
"""The built-in counters of every job."""

PAIRS = "a function that yields pairs (key, value)"
PAIRS_OR_VALUE = f"{PAIRS}, or returns the value of its key"

_current = threading.local()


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
    task = getattr(_current, "task", None)
    if task is not None:
        task.counters[name] += amount


def input_file() -> str | None:
    """Return the path of the file that the current map task reads, for example to tell the tables of a join apart.

    It is None in a reduce task, outside of a job, and if the input is a list of pairs or another job.

    Examples
    --------
    >>> import distlab as dl
    >>> job = dl.Job(lambda at, line: [(line, dl.mapreduce.input_file())], lambda name, paths: paths)
    >>> job.local({"users.csv": "ann", "orders.csv": "ann"}).output
    [[('ann', ['orders.csv', 'users.csv'])]]
    """
    task: _Task | None = getattr(_current, "task", None)
    return None if task is None else task.path


def unchanged(key: Any, values: list[Any]) -> Iterator[Pair]:
    """The identity, which is the default reduce function."""
    return ((key, value) for value in values)


T = TypeVar("T", "Mapped", "Reduced")


class AttemptSeed(NamedTuple):
    """The random seed of one attempt: the seed of the run, the task, and the number of the attempt."""

    seed: int
    task: str
    attempt: int


@dataclass(frozen=True)
class Program:
    """The functions of a job, and the options that tasks need."""

    map: Any
    reduce: Any
    combine: Any
    partition: Any
    reduces: int
    sort_values: bool
    skip: bool

    @property
    def functions(self) -> tuple[Any, ...]:
        """The map, reduce, combine and partition functions."""
        return self.map, self.reduce, self.combine, self.partition


@dataclass
class _Task:
    """The running task: its counters and its input file."""

    counters: Counter[str]
    path: str | None


class Mapped(NamedTuple):
    """A map task's result: its sorted pairs for each partition, its counters, and the number of failed attempts."""

    pieces: list[list[Pair]]
    counters: dict[str, int]
    failed: int = 0


class Reduced(NamedTuple):
    """The result of a reduce task: its pairs, the counters, and the number of failed attempts."""

    pairs: list[Pair]
    counters: dict[str, int]
    failed: int = 0


@contextmanager
def _running(seed: AttemptSeed | None, path: str | None = None) -> Iterator[_Task]:
    """Set this thread's current task, for ``count`` and ``input_file``. With a seed, also seed ``random``."""
    before, task = getattr(_current, "task", None), _Task(Counter(), path)
    _current.task = task
    try:
        with nullcontext() if seed is None else seeded(repr(tuple(seed))):
            yield task
    finally:
        _current.task = before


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
    with _running(seed, split.path) as task:
        return _partitioned(program, split, _emitted(program, split, task.counters), task.counters)


def _emitted(program: Program, split: Split, counters: Counter[str]) -> list[Pair]:
    """Return the output of the map function and its hooks for the records of a split."""
    with _located(split.where):
        functions = for_task(program.map, "map")
        emitted = _hooks(functions.setup)
    read, text_end = split.read, len(split.records) - split.trailing
    for number, (key, given) in enumerate(split.records):
        with _located(f"{split.where}, record {key!r}: {_short(given)}"):
            is_trailing = number >= text_end  # editors leave blank lines at the end, which most parsers reject
            found = _call(functions, "map", program.skip or is_trailing, counters, fresh(key), read(given))
        if found is not None:
            emitted += found
            counters["map_input_records"] += 1
        elif program.skip:
            counters["skipped_records"] += 1
    with _located(split.where):
        emitted += _hooks(functions.cleanup)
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
        partition_of = partitioner(with_stable_hash(fresh_function(program.partition)), program.reduces, program.skip)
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
    """Run the reduce function on each key of a partition. ``pieces`` has each map task's pairs for it, in order."""
    pairs = sort_by_key([pair for piece in pieces for pair in piece])
    if not pairs and not is_task_object(program.reduce, "reduce"):
        return Reduced([], {})
    with _running(seed) as task, _located(f"reduce task {partition}"):
        found = _folded(program, "reduce", pairs, task.counters)
        task.counters["reduce_output_records"] += len(found)
    return Reduced(found, {name: it for name, it in task.counters.items() if it})


def _folded(program: Program, name: str, pairs: list[Pair], counters: Counter[str]) -> list[Pair]:
    """Call the reduce function or the combiner on each key of sorted pairs, with its values, between its hooks."""
    functions = for_task(getattr(program, name), name)
    folded = _hooks(functions.setup)
    for key, values in grouped(pairs):
        records = len(values)
        if not ATOMS.issuperset(map(type, values)):
            values = [fresh(it) for it in values]  # the function may modify its values, which other attempts read too
        with _located(f"key {key!r}"):
            if name == "reduce" and program.sort_values:
                with units.called("sort_values", "key"):
                    values.sort(key=order)
            found = _call(functions, name, program.skip, counters, fresh(key), values)
            if found is None:
                counters["skipped_records"] += records
                continue
            folded += found
        if name == "reduce":
            counters["reduce_input_groups"] += 1
            counters["reduce_input_records"] += records
    return folded + _hooks(functions.cleanup)


def _hooks(hooks: Iterable[Callable[[], Any]]) -> list[Pair]:
    """Call setup or cleanup hooks, and return their pairs. Their exceptions are never skipped as bad records."""
    pairs: list[Pair] = []
    for hook in hooks:
        name = getattr(hook, "__name__", "hook")
        try:
            with _located(f"{name}()"):
                result = hook()
                if result is not None:
                    pairs += _pairs(result, name)
        except _UsageError as usage_error:
            raise usage_error.error from None
    return pairs


class _UsageError(Exception):
    """Wraps a usage error of a function, so that it is not mistaken for a bad record and skipped."""

    def __init__(self, error: Exception) -> None:
        super().__init__(error)
        self.error = error


def _call(
    functions: TaskFunctions, name: str, skip: bool, counters: Counter[str], key: Any, given: Any
) -> list[Pair] | None:
    """Call a function on one record or key, and return its pairs. With ``skip``, return None if it fails."""
    before, function = counters.copy() if skip else None, functions.call
    try:
        result = function(key, given)
        if is_trusted(function):
            return cast("list[Pair]", result)
        if result is None and functions.is_object:  # it may keep its results until the cleanup hook
            return []
        if name == "map" or isinstance(result, Iterator):
            return _pairs(result, name)
        if result is None:
            raise _UsageError(ParameterTypeError(name, result, PAIRS_OR_VALUE))
        return [_checked_pair((key, result), name)]
    except _UsageError as usage_error:
        raise usage_error.error from None
    except Exception:
        if before is None:
            raise
    counters.clear()
    counters.update(before)
    return None


def _pairs(result: Any, name: str) -> list[Pair]:
    """Return the pairs that a function yields or returns, each copied at once: a generator may modify it later."""
    if isinstance(result, set | frozenset):
        result = sorted(result, key=repr)  # the same order in every process
    if not isinstance(result, Iterable) or isinstance(result, str | bytes | bytearray | Mapping):
        raise _UsageError(ParameterTypeError(name, result, PAIRS))
    return [_checked_pair(pair, name) for pair in result]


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
