"""The definition of a MapReduce job, and its local execution without a cluster."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from contextlib import nullcontext
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple, Self

import numpy as np

from .. import units
from .._compat._saved import Savable
from .._core import Content, nanoseconds
from .._support._platform import cannot_run
from .._support._rules import Rules, needs, not_with
from .._support._text_files import checked_encoding
from ..errors import ParameterError, ParameterTypeError
from ..errors.vacuous import quietly
from ..units import Duration, Size
from .builtin import JOBS, built_in
from .checks import Checks
from .functions import is_task_object, required_arguments
from .inputs import FORMATS, MAX_TASKS, File, Split, check_input_size, given_pairs, splits_of
from .keys import Pair, copied
from .registry import find_function, remember
from .tasks import PAIRS, AttemptSeed, Mapped, Program, Reduced, map_task, reduce_task, run_with_retries, unchanged

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["Job", "LocalRun", "Model", "partitions", "summed"]

MAX_PIECES = 5_000_000
"""The maximum of map tasks times reduce tasks for a job with data. Each combination needs its own list."""
MAX_BYTES = 2**62
"""The limit on the bytes that all tasks of a job may read, shuffle or write."""
BACKUPS = 0.03
"""The default fraction of remaining tasks at which backup tasks start."""


class Model(NamedTuple):
    """The sizes of a job that is simulated without data.

    ``map_input``, ``piece`` and ``result`` are the bytes that one map task reads, that it sends to one reduce task, and
    that one reduce task writes. ``delays`` are extra running times of tasks, in nanoseconds.
    """

    maps: int
    map_input: int
    piece: int
    result: int
    delays: list[int]


class LocalRun(Savable):
    """The result of running a job locally, without a cluster.

    Attributes
    ----------
    output : list of list of tuple
        The (key, value) pairs of each partition, in order.
    counters : dict of str to int
        The counters that are not 0.
    records : list of int
        The number of records that each map task read, including skipped ones.
    intermediate : list of list of list of tuple
        For each map task and partition, the pairs that were sent to the reduce task.
    """

    def __init__(self, splits: list[Split], mapped: list[Mapped], reduced: list[Reduced]) -> None:
        self.output = [it.pairs for it in reduced]
        self.intermediate = [it.pieces for it in mapped]
        self.records = [len(it.records) for it in splits]
        self.counters = summed([*(it.counters for it in mapped), *(it.counters for it in reduced)])

    def plot(self, ax: Axes | None = None, **options: Any) -> Axes:
        """Plot the number of pairs that each reduce task received, which shows skew: see :func:`distlab.plot.bars`.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.Job("word_count", reduces=2).local({"a": "x y x"}).plot().get_xlabel()
        'intermediate pairs'
        """
        from .. import plot

        sizes = {
            f"reduce task {at}": sum(map(len, parts)) for at, parts in enumerate(zip(*self.intermediate, strict=True))
        }
        defaults: dict[str, Any] = {"xlabel": "intermediate pairs"}
        return plot.bars(sizes or {"no reduce task": 0}, ax, **(defaults | options))

    def __repr__(self) -> str:
        pairs = sum(map(len, self.output))
        return f"<LocalRun: {pairs} pairs in {len(self.output)} partitions, from {len(self.records)} map tasks>"


@Rules(tries=needs(deterministic=False))
class Job(Savable):
    """A MapReduce job: a map function, a reduce function, and their options.

    Parameters
    ----------
    map : callable, class, object or str
        Called with the key and value of each input record; yields (key, value) pairs. Alternatively, the name of a
        built-in job: ``"word_count"``, ``"inverted_index"`` (the files that contain each word), ``"grep:text"`` (the
        lines that contain ``text``) or ``"identity"``. For a mapper with state, see the notes.
    reduce : callable, class or object, optional
        Called with each key and the list of its values; yields pairs, or returns the result for that key. By default,
        the pairs pass through unchanged.
    combine : callable, class or object, optional
        A combiner: like ``reduce``, but applied to the output of each map task before the shuffle.
    partition : callable or mapping, optional
        Maps each key to the index of its reduce task, from 0. By default, keys are partitioned by their hash. In
        this function, ``hash(key)`` is the same in every process.
    reduces : int
        The number of reduce tasks. Each produces one partition of the output.
    format : {"lines", "file", "pairs"}, optional
        How files are divided into records. ``"lines"``: each line, keyed by its byte offset. ``"file"``: the whole
        text, keyed by the file's name (with enough of its path to be unique). ``"pairs"``: pairs in the output format
        of jobs. The default is ``"pairs"`` for the output of a job, and ``"lines"`` otherwise.
    encoding : str, optional
        The encoding of input files without a byte-order mark, such as ``"cp1251"``. By default UTF-8. Files
        compressed with gzip, bzip2, xz or zstd are decompressed.
    sort_values : bool
        Whether the values of each key are sorted (secondary sort). Otherwise they are in input order.
    skip_bad_records : bool
        Whether to skip and count the records for which a function raises an exception. A file that cannot be read is
        always an error.
    backups : bool or float
        Whether to start backup tasks (speculative execution) on other machines for the last 3 % of the tasks, or
        once all that are left have taken over twice the mean time. A number sets another fraction, rounded to
        thousandths; 1 means all tasks.
    tries : int
        For nondeterministic functions, the number of attempts of a task before their exception is raised to the caller.
        The cluster also simulates the failed attempts.
    deterministic : bool
        Whether the functions always return the same output for the same input. If so, each task is computed once per
        submission, however often the cluster runs it. Otherwise each attempt is computed separately, with its own
        random seed.

    Notes
    -----
    ``map``, ``reduce`` and ``combine`` may each be a class or an object with a method of that name. Each task gets a
    new instance of the class, or a copy of the object. Its method ``setup()`` is called before the first record, and
    ``cleanup()`` or ``teardown()`` after the last; both are optional, and may yield pairs. The names of mrjob work too:
    ``mapper``, ``mapper_init``, ``mapper_final``, and likewise for ``reducer`` and ``combiner``.

    A bound method or a callable object is also copied for each task, but has no hooks. Your own object is never
    changed, except for attributes that cannot be copied, such as open files. Globals, closure variables and class
    attributes are shared by all tasks. If a deterministic job changes them, up to 32 map tasks and 32 reduce tasks are
    run again with the original values, and the job is rejected if a result differs.

    Input files are read as follows:

    - The format ``"lines"`` has one map task per chunk, and the others one per file.
    - Lines end with LF, CR LF or CR. Blank lines are records, as in Hadoop, but those at the end of a file are ignored
      if ``map`` raises an exception for them.
    - A byte-order mark is removed. Other encodings are converted to UTF-8. Compression is recognized by content. A
      converted or decompressed file has one map task, and its keys are offsets in the UTF-8 text.
    - A file that is binary, truncated or in another format is an error that names it.

    Keys ascend within a partition of the output: None first, then numbers, strings, bytes and lists. Each line of an
    output file is a JSON list ``[key, value]``. For data that JSON cannot represent, such as bytes and sets, a third
    element holds an exact encoding. The files of a nondeterministic job only list the map attempts from which they were
    computed: its pairs are in ``job.output``, and ``after=job`` passes them on.

    Examples
    --------
    >>> import distlab as dl
    >>> def words(at, line):
    ...     for word in line.split():
    ...         yield word, 1
    >>> job = dl.Job(words, lambda word, ones: sum(ones), reduces=2)
    >>> job.local({"a": "to be or", "b": "not to be"}).output
    [[('be', 2), ('not', 1), ('or', 1), ('to', 2)], []]
    """

    model: Model | None = None
    encoding: str | None = None

    def __init__(
        self,
        map: Callable[[Any, Any], Any] | str | object,  # noqa: A002
        reduce: Callable[[Any, list[Any]], Any] | object | None = None,
        *,
        combine: Callable[[Any, list[Any]], Any] | object | None = None,
        partition: Callable[[Any], int] | Mapping[Any, int] | None = None,
        reduces: int = 1,
        format: str | None = None,  # noqa: A002
        encoding: str | None = None,
        sort_values: bool = False,
        skip_bad_records: bool = False,
        backups: bool | float = True,
        tries: int = 4,
        deterministic: bool = True,
    ) -> None:
        map, format = units.canonical(map, JOBS), units.canonical(format, FORMATS)  # noqa: A001
        by_name = map if isinstance(map, str) else None
        own = (None if by_name else map, reduce, combine, partition)
        self._given: tuple[str, tuple[Any, ...], dict[str, Any]] = (
            "dl.Job",
            (map,) if reduce is None else (map, reduce),
            _non_default(
                *(("combine", combine, None), ("partition", partition, None), ("reduces", reduces, 1)),
                *(("format", format, None), ("sort_values", sort_values, False), ("backups", backups, True)),
                *(("skip_bad_records", skip_bad_records, False), ("tries", tries, 4)),
                *(("deterministic", deterministic, True), ("encoding", encoding, None)),
            ),
        )
        if isinstance(map, str):
            chosen = built_in(map)
            map, reduce, format = chosen.map, reduce or chosen.reduce, format or chosen.format  # noqa: A001
        _check_functions(map, reduce, combine, partition)
        count = units.count(reduces, "reduces", most=MAX_TASKS)
        self.program = Program(
            map=map,
            reduce=unchanged if reduce is None else reduce,
            combine=combine,
            partition=_key_partitioner(partition, count),
            reduces=count,
            sort_values=units.flag(sort_values, "sort_values"),
            skip=units.flag(skip_bad_records, "skip_bad_records"),
        )
        self.format = None if format is None else units.choice(format, "format", FORMATS)
        self.encoding = checked_encoding(encoding)
        self.backups = _per_mille(backups)
        self.attempts = units.count(tries, "tries", most=10_000)
        self.deterministic = units.flag(deterministic, "deterministic")
        self._saved = {
            "functions": [remember(it) if callable(it) or is_task_object(it) else None for it in own],
            "built_in": by_name,
            "table": dict(partition) if isinstance(partition, Mapping) else None,
            "options": {
                "reduces": count,
                "format": self.format,
                "sort_values": self.program.sort_values,
                "skip_bad_records": self.program.skip,
                "backups": self.backups / 1_000,
                "attempts": self.attempts,  # a sweep's file identifies a job in its grid by these keys
                "deterministic": self.deterministic,
                **_non_default(("encoding", self.encoding, None)),
            },
        }

    @property
    def tries(self) -> int:
        """The maximum number of attempts of a task whose function raises an exception."""
        return self.attempts

    @classmethod
    def modelled(
        cls,
        maps: int,
        reduces: int,
        map_input: Size,
        map_output: float = 1.0,
        reduce_output: float = 1.0,
        *,
        backups: bool | float = True,
        delays: Iterable[Duration] = (),
    ) -> Self:
        """Return a job that has sizes but no data, for simulating large clusters.

        Parameters
        ----------
        maps, reduces : int
            The numbers of map and reduce tasks.
        map_input : int or str
            The input of each map task, in bytes or as text such as ``"64MiB"``.
        map_output, reduce_output : float
            The ratio of output size to input size, for a map task and for a reduce task.
        backups : bool or float
            As for :class:`Job`.
        delays : sequence of durations
            Extra running times of tasks: one for the first attempt of each task, then one for each second attempt, and
            so on. The list repeats.

        Examples
        --------
        >>> import distlab as dl
        >>> dl.Job.modelled(maps=15_000, reduces=4_000, map_input="64MiB", map_output=1.125)
        <Job of 15,000 map and 4,000 reduce tasks, without data>
        """
        job = cls("identity", reduces=reduces, backups=backups)
        count = units.count(maps, "maps", least=0, most=MAX_TASKS)
        size = units.size(map_input, "map_input")
        ratio = units.number(map_output, "map_output", "a number, 0 or more", least=0.0)
        rest = units.number(reduce_output, "reduce_output", "a number, 0 or more", least=0.0)
        sums = (
            ("map_input", map_input, 1.0),
            ("map_output", map_output, ratio),
            ("reduce_output", reduce_output, ratio * rest),
        )
        for name, value, factor in sums:
            if not count * size * factor < MAX_BYTES:
                raise ParameterError(name, value, "a value with which all tasks together process less than 4 EiB")
        piece = round(size * ratio / job.reduces)
        delays_ns = [
            nanoseconds(it, f"delays[{at}]") for at, it in enumerate(units.listed(delays, "delays", "durations"))
        ]
        job.model = Model(count, size, piece, round(piece * count * rest), delays_ns)
        given = _non_default(
            *(("map_output", map_output, 1.0), ("reduce_output", reduce_output, 1.0), ("backups", backups, True)),
            ("delays", delays_ns and [f"{it}ns" for it in delays_ns], []),
        )
        job._given = ("dl.Job.modelled", (maps, reduces, map_input), given)
        return job

    def _to_data(self) -> dict[str, Any]:
        """Return the job as plain data, with its functions replaced by their names."""
        return {**self._saved, "model": None if self.model is None else tuple(self.model)}

    @classmethod
    def _from_data(cls, data: Mapping[str, Any]) -> Self:
        """Restore a saved job. Its functions must be registered in this process."""
        functions = [None if it is None else find_function(it) for it in data["functions"]]
        pairs = zip(data["functions"], functions, strict=True)
        if unknown := [name.partition(":")[2].partition("#")[0] for name, it in pairs if name and it is None]:
            allowed = f"the functions of saved jobs: {', '.join(unknown)}"
            raise ParameterError(
                "nodes", unknown, allowed, f"expected {allowed}; pass them to dl.load(..., nodes=[...]), in this order"
            )
        mapper: Any = data["built_in"] or functions[0]
        partition: Any = functions[3] or data["table"]
        options = dict(data["options"])
        options["tries"] = options.pop("attempts")
        with quietly():  # the original has issued its warnings
            job = cls(mapper, functions[1], combine=functions[2], partition=partition, **options)
        job.model = None if data["model"] is None else Model(*data["model"])
        return job

    def _as_code(self, listed: Callable[..., str]) -> str:
        """Return Python code that creates the job. ``listed`` formats the arguments."""
        name, arguments, options = self._given
        return f"{name}({listed(arguments, options)})"

    @property
    def reduces(self) -> int:
        """The number of reduce tasks."""
        return self.program.reduces

    @property
    def exact(self) -> bool:
        """Whether the functions are nondeterministic, so that the output depends on which attempts win."""
        return not self.deterministic

    @Rules(chunk_size=not_with(format=("file", "pairs")))
    def local(
        self,
        data: Any,
        *,
        format: str | None = None,  # noqa: A002
        chunk_size: Size = "64MiB",
        executor: Any = None,
    ) -> LocalRun:
        r"""Run the job in this process, without a cluster, for debugging or as a reference result.

        Parameters
        ----------
        data : mapping of str to text or bytes, list of pairs, or LocalRun
            The files by name; or the records themselves, with one map task for each; or the output of another job.
        format : {"lines", "file", "pairs"}, optional
            Overrides the job's input format.
        chunk_size : int or str
            The chunk size. With the format ``"lines"``, each chunk of a file is one map task.
        executor : concurrent.futures.Executor, optional
            An executor that runs the map tasks in parallel.

        Raises
        ------
        ParameterError
            If keys cannot be ordered, a partition does not exist, or a function that was declared deterministic is not.
        SerializationError
            If a function yields something other than plain data.
        Exception
            Any exception that a function raises, with a note that names the task and the record.

        Examples
        --------
        >>> import distlab as dl
        >>> longest = dl.Job(lambda at, line: [(len(line), line)], lambda length, lines: max(lines))
        >>> longest.local({"names": "ann\nbob\nclaire"}).output
        [[(3, 'bob'), (6, 'claire')]]
        """
        return self._run(self._splits(data, format, units.size(chunk_size, "chunk_size")), executor)

    def _run(self, splits: list[Split], executor: Any = None) -> LocalRun:
        """Run the job on the given splits, in this process."""
        return LocalRun(splits, *self._task_results(splits, executor))

    def _task_results(self, splits: list[Split], executor: Any, seed: int = 0) -> tuple[list[Mapped], list[Reduced]]:
        """Run all map and reduce tasks, and check that a job that is declared deterministic is so."""
        self._check_size(splits)
        with Checks(self.program, splits) if self.deterministic else nullcontext() as checks:
            mapped = self._mapped(splits, executor, seed)
            reduced = [self._reduced(it, [task.pieces[it] for task in mapped], seed) for it in range(self.reduces)]
            if checks is not None:
                checks.run(mapped, reduced)
        return mapped, reduced

    def _check_size(self, splits: list[Split]) -> None:
        """Refuse a number of tasks whose intermediate results would exhaust memory."""
        if len(splits) * self.reduces > MAX_PIECES:
            allowed = f"at most {MAX_PIECES // len(splits):,}, with {len(splits):,} map tasks"
            raise ParameterError("reduces", self.reduces, allowed)

    def _splits(self, data: Any, form: str | None, chunk_size: int) -> list[Split]:
        """Return the input of each map task."""
        if self.model is not None:
            raise ParameterError("job", self, "a job with data, not one from Job.modelled")
        if form is not None:
            form = units.choice(form, "format", FORMATS if isinstance(data, Mapping) else ("pairs",))
        if isinstance(data, LocalRun):
            return partitions(data.output)
        form = form or self.format
        if isinstance(data, Mapping):
            check_input_size((it for it in data.values() if isinstance(it, Content)), "data")
            files = [File(units.text(name, "data", "names of files"), _bytes(it)) for name, it in data.items()]
            return splits_of(sorted(files, key=lambda it: it.path), form or "lines", chunk_size, self.encoding)
        return given_pairs(units.listed(data, "data", "a mapping of names to texts, a list of pairs, or a LocalRun"))

    def _mapped(self, splits: Iterable[Split], executor: Any, seed: int) -> list[Mapped]:
        """Run the map tasks, in this process or on the executor."""
        tasks = [(split, self._seeds(f"map {at}", seed)) for at, split in enumerate(splits)]
        if executor is None or cannot_run(executor):
            return [_run_map_task(self.program, *task) for task in tasks]
        from .._parallel._calls import results_of

        return results_of(partial(_run_map_task, self.program), tasks, executor)

    def _reduced(self, partition: int, pieces: Iterable[list[Pair]], seed: int) -> Reduced:
        """Run a reduce task."""
        run = partial(reduce_task, self.program, partition, [it for it in pieces if it])
        return run_with_retries(run, self._seeds(f"reduce {partition}", seed))

    def _seeds(self, task: str, seed: int) -> list[AttemptSeed | None]:
        """Return the random seed of each attempt of a task. A deterministic job has one attempt, without a seed."""
        return [None] if self.deterministic else [AttemptSeed(seed, task, at) for at in range(1, self.attempts + 1)]

    def __repr__(self) -> str:
        if self.model is not None:
            return f"<Job of {self.model.maps:,} map and {self.reduces:,} reduce tasks, without data>"
        name = getattr(self.program.map, "__name__", repr(self.program.map))
        return f"<Job {name}, {self.reduces} reduce task{'s' if self.reduces != 1 else ''}>"


def _run_map_task(program: Program, split: Split, seeds: Iterable[AttemptSeed | None]) -> Mapped:
    """Run a map task, and retry it if it fails."""
    return run_with_retries(partial(map_task, program, split), seeds)


def _check_functions(mapper: Any, reducer: Any, combiner: Any, partition: Any) -> None:
    """Check the types of a job's functions."""
    for name, given in (("map", mapper), ("reduce", reducer), ("combine", combiner)):
        if not callable(given) and not is_task_object(given, name) and (name == "map" or given is not None):
            raise ParameterTypeError(name, given, f"{PAIRS}, or a class or object with a method {name}")
    if partition is not None and not callable(partition) and not isinstance(partition, Mapping):
        raise ParameterTypeError("partition", partition, "a function of a key, or a mapping of keys to partitions")


def _per_mille(backups: bool | float) -> int:
    """Return the fraction of remaining tasks at which backup tasks start, in thousandths."""
    if isinstance(backups, bool | np.bool_):
        return round(1_000 * BACKUPS) if backups else 0
    share = units.probability(backups, "backups")
    if share and not round(1_000 * share):
        raise ParameterError("backups", backups, "0, or a share of 0.001 or more")
    return round(1_000 * share)


def _non_default(*options: tuple[str, Any, Any]) -> dict[str, Any]:
    """Return a dict of those (name, value, default) options whose value is not the default."""
    return {name: it for name, it, default in options if type(it) is not type(default) or it != default}


def _key_partitioner(partition: Any, reduces: int) -> Any:
    """Return a partition function or table that takes only the key."""
    if not callable(partition):
        return None if partition is None else dict(partition)
    return partial(_with_count, partition, reduces) if required_arguments(partition) == 2 else partition


def _with_count(partition: Callable[[Any, int], int], reduces: int, key: Any) -> int:
    return partition(key, reduces)


def _bytes(data: Any) -> bytes:
    """Return the contents of an input file as bytes."""
    if isinstance(data, str):
        return units.text(data, "data").encode()
    if isinstance(data, bytes | bytearray | memoryview | Content):
        return bytes(data)
    raise ParameterTypeError("data", data, "text or bytes for each file")


def partitions(output: list[list[Pair]]) -> list[Split]:
    """Return one split for each output partition of another job."""
    return [
        Split(f"map task {at} (partition {at} of the job before)", copied(pairs)) for at, pairs in enumerate(output)
    ]


def summed(counters: Iterable[Mapping[str, int]]) -> dict[str, int]:
    """Return the sum of each counter by name, omitting zeros."""
    total = Counter[str]()
    for it in filter(None, counters):
        total.update(it)
    return {name: total[name] for name in sorted(total) if total[name]}
