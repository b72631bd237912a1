"""A job: the functions that it runs, and what comes of them without a cluster."""

from __future__ import annotations

import inspect
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import partial
from itertools import takewhile
from typing import Any, NamedTuple, Self, TypeVar

import numpy as np

from .. import units
from .._aliases import aliases
from .._core import Content, nanoseconds
from .._saved import Savable
from .._usercode.digests import saved_name
from ..errors import ParameterError, ParameterTypeError
from ..units import Duration, Size
from .builtin import built_in
from .inputs import FORMATS, MOST_TASKS, File, Split, check_input_size, given_pairs, splits_of
from .keys import Pair, copied, order
from .tasks import PAIRS, Chance, Mapped, Program, Reduced, map_task, reduce_task, tried

__all__ = ["Job", "LocalRun", "Model", "checked_executor", "each", "partitions", "summed"]

MOST_PIECES = 5_000_000
"""The most map tasks times reduce tasks of a job with data: each pair has a list of its own."""
MOST_BYTES = 2**62
"""As much as all tasks of a job may read, send or write."""
BACKUPS = 0.03
"""The share of the tasks that are started a second time, if nothing else is said."""


T = TypeVar("T")

functions_by_name: dict[str, Callable[..., Any]] = {}
"""Functions of jobs, as saved clusters name them."""


def remember(functions: Iterable[Any], *, given: bool = False) -> None:
    """Have saved clusters find functions again: also those that have changed, if they have a name.

    Those that were ``given`` for a saved cluster may be from another module since.
    """
    for it in functions:
        functions_by_name[saved_name(it)] = it
        if "<lambda>" not in getattr(it, "__qualname__", "<lambda>"):
            plain = saved_name(it).partition("#")[0]
            functions_by_name[plain] = it
            if given:
                functions_by_name[plain.partition(":")[2]] = it


def _found(name: str) -> Callable[..., Any] | None:
    """The function that a saved cluster means, or at least one of its name."""
    if name in functions_by_name or " of " in name:
        return functions_by_name.get(name)
    plain = name.partition("#")[0]
    return functions_by_name.get(plain) or functions_by_name.get(plain.partition(":")[2])


class Model(NamedTuple):
    """A job of which only the sizes are known: bytes of each map task, for each reduce task, and of each of these."""

    maps: int
    map_input: int
    piece: int
    result: int
    delays: list[int]


class LocalRun(Savable):
    """What a job makes of its input, without a cluster.

    Attributes
    ----------
    output : list of list of tuple
        For each partition its pairs (key, value), in order.
    counters : dict of str to int
        The counters that are not 0.
    records : list of int
        How many records each map task has read, skipped ones included.
    intermediate : list of list of list of tuple
        For each map task and partition the pairs that were sent to the reduce task.
    """

    def __init__(self, splits: list[Split], mapped: list[Mapped], reduced: list[Reduced]) -> None:
        self.output = [it.pairs for it in reduced]
        self.intermediate = [it.pieces for it in mapped]
        self.records = [len(it.records) for it in splits]
        self.counters = summed([*(it.counters for it in mapped), *(it.counters for it in reduced)])

    def __repr__(self) -> str:
        pairs = sum(map(len, self.output))
        return f"<LocalRun: {pairs} pairs in {len(self.output)} partitions, from {len(self.records)} map tasks>"


class Job(Savable):
    """A MapReduce job: two functions, and how they are used.

    Parameters
    ----------
    map : callable or str
        Called with the key and value of each record of the input. It yields pairs (key, value). Or the name of a job
        that is built in: ``"word_count"``, ``"inverted_index"`` (the files that have each word), ``"grep:text"`` (the
        lines that contain a text) or ``"identity"``.
    reduce : callable, optional
        Called with each key and the list of its values. It yields pairs, or returns the value of the key. By default
        the pairs remain as they are.
    combine : callable, optional
        As ``reduce``, but called with what one map task has made, before it is sent.
    partition : callable or mapping, optional
        The reduce task of each key, counted from 0; by default a hash of the key decides.
    reduces : int
        How many reduce tasks there are. Each makes a partition of the output.
    format : {"lines", "file", "pairs"}, optional
        What the records of files are: each line, with the byte where it begins as its key; the text of a whole file,
        with its name (and the folders that not all files are in, if several have the same); or pairs, as jobs write
        them. By default ``"pairs"`` for the output of a job, else ``"lines"``.
    sort_values : bool
        Whether the values of a key are sorted. Otherwise they come in the order of the input.
    skip_bad_records : bool
        Whether records for which a function raises an exception are left out, and counted.
    backups : bool or float
        Whether the last 3 % of the tasks are started a second time, on another machine, while they run; or another
        share than that, in thousandths: 1 for all of them.
    tries : int
        How many attempts of a task may fail, if its functions are not deterministic, before the exception that they
        raise is yours. The cluster runs the failed ones, too.
    deterministic : bool
        Whether the functions always give the same for the same input. Then each task is computed once, however often
        the cluster runs it. Otherwise it is computed for each attempt, with random numbers of its own.
    attempts
        The old name of ``tries``.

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

    @aliases(attempts="tries")
    def __init__(
        self,
        map: Callable[[Any, Any], Any] | str,  # noqa: A002
        reduce: Callable[[Any, list[Any]], Any] | None = None,
        *,
        combine: Callable[[Any, list[Any]], Any] | None = None,
        partition: Callable[[Any], int] | Mapping[Any, int] | None = None,
        reduces: int = 1,
        format: str | None = None,  # noqa: A002
        sort_values: bool = False,
        skip_bad_records: bool = False,
        backups: bool | float = True,
        tries: int = 4,
        deterministic: bool = True,
    ) -> None:
        by_name = map if isinstance(map, str) else None
        own = (None if by_name else map, reduce, combine, partition)
        self._given: tuple[str, tuple[Any, ...], dict[str, Any]] = (
            "dl.Job",
            (map,) if reduce is None else (map, reduce),
            _but_defaults(
                *(("combine", combine, None), ("partition", partition, None), ("reduces", reduces, 1)),
                *(("format", format, None), ("sort_values", sort_values, False), ("backups", backups, True)),
                *(("skip_bad_records", skip_bad_records, False), ("tries", tries, 4)),
                ("deterministic", deterministic, True),
            ),
        )
        if isinstance(map, str):
            chosen = built_in(map)
            map, reduce, format = chosen.map, reduce or chosen.reduce, format or chosen.format  # noqa: A001
        for name, function in (("map", map), ("reduce", reduce), ("combine", combine)):
            if not callable(function) and (name == "map" or function is not None):
                raise ParameterTypeError(name, function, PAIRS)
        if partition is not None and not callable(partition) and not isinstance(partition, Mapping):
            raise ParameterTypeError("partition", partition, "a function of a key, or a mapping of keys to partitions")
        count = units.count(reduces, "reduces", most=MOST_TASKS)
        self.program = Program(
            map=map,
            reduce=_same if reduce is None else reduce,
            combine=combine,
            partition=_of_key(partition, count),
            reduces=count,
            sort_values=units.flag(sort_values, "sort_values"),
            skip=units.flag(skip_bad_records, "skip_bad_records"),
        )
        self.format = None if format is None else units.choice(format, "format", FORMATS)
        if isinstance(backups, bool | np.bool_):
            share = BACKUPS if backups else 0.0
        else:
            share = units.probability(backups, "backups")
        self.backups = round(1_000 * share)
        if share and not self.backups:
            raise ParameterError("backups", backups, "0, or a share of 0.001 or more")
        self.attempts = units.count(tries, "tries", most=10_000)
        self.deterministic = units.flag(deterministic, "deterministic")
        self._saved = {
            "functions": [None if not callable(it) else saved_name(it) for it in own],
            "built_in": by_name,
            "table": dict(partition) if isinstance(partition, Mapping) else None,
            "options": {
                "reduces": count,
                "format": self.format,
                "sort_values": self.program.sort_values,
                "skip_bad_records": self.program.skip,
                "backups": self.backups / 1_000,
                "attempts": self.attempts,
                "deterministic": self.deterministic,
            },
        }
        remember(it for it in own if callable(it))

    @property
    def tries(self) -> int:
        """How many attempts of a task may fail."""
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
        """Return a job without data, for large clusters: only its sizes are known.

        Parameters
        ----------
        maps, reduces : int
            How many tasks there are.
        map_input : int or str
            The input of each map task, in bytes or as text such as ``"64MiB"``.
        map_output, reduce_output : float
            How many bytes come out of a map task, and of a reduce task, for each byte that goes in.
        backups : bool or float
            As for :class:`Job`.
        delays : sequence of durations
            How much longer tasks take: first for the first attempt of each task, then for the second, ...

        Examples
        --------
        >>> import distlab as dl
        >>> dl.Job.modelled(maps=15_000, reduces=4_000, map_input="64MiB", map_output=1.125)
        <Job of 15,000 map and 4,000 reduce tasks, without data>
        """
        job = cls("identity", reduces=reduces, backups=backups)
        count = units.count(maps, "maps", least=0, most=MOST_TASKS)
        size = units.size(map_input, "map_input")
        ratio = units.number(map_output, "map_output", "a number, 0 or more", least=0.0)
        rest = units.number(reduce_output, "reduce_output", "a number, 0 or more", least=0.0)
        sums = (
            ("map_input", map_input, 1.0),
            ("map_output", map_output, ratio),
            ("reduce_output", reduce_output, ratio * rest),
        )
        for name, value, factor in sums:
            if not count * size * factor < MOST_BYTES:
                raise ParameterError(name, value, "so much that all tasks together have less than 4 EiB")
        piece = round(size * ratio / job.reduces)
        longer = [nanoseconds(it, f"delays[{at}]") for at, it in enumerate(units.listed(delays, "delays", "durations"))]
        job.model = Model(count, size, piece, round(piece * count * rest), longer)
        given = _but_defaults(
            *(("map_output", map_output, 1.0), ("reduce_output", reduce_output, 1.0), ("backups", backups, True)),
            ("delays", longer and [f"{it}ns" for it in longer], []),
        )
        job._given = ("dl.Job.modelled", (maps, reduces, map_input), given)
        return job

    def _to_data(self) -> dict[str, Any]:
        """Return the job as data, in which functions are named."""
        return {**self._saved, "model": None if self.model is None else tuple(self.model)}

    @classmethod
    def _from_data(cls, data: Mapping[str, Any]) -> Self:
        """Return the job that was saved. Its functions must be known in this process."""
        functions = [None if it is None else _found(it) for it in data["functions"]]
        pairs = zip(data["functions"], functions, strict=True)
        if unknown := [name.partition(":")[2].partition("#")[0] for name, it in pairs if name and it is None]:
            allowed = f"the functions of saved jobs: {', '.join(unknown)}"
            raise ParameterError(
                "nodes", unknown, allowed, f"expected {allowed}; pass them to dl.load(..., nodes=[...])"
            )
        mapper: Any = data["built_in"] or functions[0]
        partition: Any = functions[3] or data["table"]
        job = cls(mapper, functions[1], combine=functions[2], partition=partition, **data["options"])
        job.model = None if data["model"] is None else Model(*data["model"])
        return job

    def _as_code(self, listed: Callable[..., str]) -> str:
        """Return Python code for the job, given what writes arguments."""
        name, arguments, options = self._given
        return f"{name}({listed(arguments, options)})"

    @property
    def reduces(self) -> int:
        """How many reduce tasks there are."""
        return self.program.reduces

    @property
    def exact(self) -> bool:
        """Whether each attempt of a task makes something else."""
        return not self.deterministic

    def local(
        self,
        data: Any,
        *,
        format: str | None = None,  # noqa: A002
        chunk_size: Size = "64MiB",
        executor: Any = None,
    ) -> LocalRun:
        r"""Run the job in this process, without a cluster: for a debugger, and to compare.

        Parameters
        ----------
        data : mapping of str to text or bytes, list of pairs, or LocalRun
            Files by name; or the records themselves, a map task for each; or what another job has made.
        format : {"lines", "file", "pairs"}, optional
            What the records of files are, if not as the job says.
        chunk_size : int or str
            The size of a chunk of a file: each has a map task of its own.
        executor : concurrent.futures.Executor, optional
            Runs the map tasks on other cores.

        Raises
        ------
        ParameterError
            If keys cannot be ordered, a partition does not exist, or a function gives another result the second time.
        SerializationError
            If what a function yields is not plain data.
        Exception
            Whatever a function raises, with a note that says in which task and at which record.

        Examples
        --------
        >>> import distlab as dl
        >>> longest = dl.Job(lambda at, line: [(len(line), line)], lambda length, lines: max(lines))
        >>> longest.local({"names": "ann\nbob\nclaire"}).output
        [[(3, 'bob'), (6, 'claire')]]
        """
        return self._run(self._splits(data, format, units.size(chunk_size, "chunk_size")), executor)

    def _run(self, splits: list[Split], executor: Any = None) -> LocalRun:
        """Run the job on the input of its map tasks, in this process."""
        self._check_size(splits)
        mapped = self._mapped(splits, executor)
        reduced = [self._reduced(it, [task.pieces[it] for task in mapped]) for it in range(self.reduces)]
        self._check(splits, mapped, reduced)
        return LocalRun(splits, mapped, reduced)

    def _check_size(self, splits: list[Split]) -> None:
        """Refuse a number of tasks whose intermediate results would exhaust memory."""
        if len(splits) * self.reduces > MOST_PIECES:
            allowed = f"at most {MOST_PIECES // len(splits):,}, with {len(splits):,} map tasks"
            raise ParameterError("reduces", self.reduces, allowed)

    def _splits(self, data: Any, form: str | None, chunk_size: int) -> list[Split]:
        """Return the input of each map task."""
        if self.model is not None:
            raise ParameterError("job", self, "a job with data: of this one only sizes are known")
        if form is not None:
            units.choice(form, "format", FORMATS if isinstance(data, Mapping) else ("pairs",))
        if isinstance(data, LocalRun):
            return partitions(data.output)
        form = form or self.format
        if isinstance(data, Mapping):
            check_input_size((it for it in data.values() if isinstance(it, Content)), "data")
            files = [File(units.text(name, "data", "names of files"), _bytes(it)) for name, it in data.items()]
            return splits_of(sorted(files, key=lambda it: it.path), form or "lines", chunk_size)
        return given_pairs(units.listed(data, "data", "a mapping of names to texts, a list of pairs, or a LocalRun"))

    def _mapped(self, splits: Iterable[Split], executor: Any = None, seed: int = 0) -> list[Mapped]:
        """Run map tasks, here or on other cores."""
        tasks = [(split, self._chances(f"map {at}", seed)) for at, split in enumerate(splits)]
        return each(partial(_attempted, self.program), tasks, executor)

    def _reduced(self, partition: int, pieces: Iterable[list[Pair]], seed: int = 0) -> Reduced:
        """Run a reduce task."""
        pieces = [it for it in pieces if it]
        if not pieces:
            return Reduced([], {})
        run = partial(reduce_task, self.program, partition, pieces)
        return tried(run, self._chances(f"reduce {partition}", seed))

    def _chances(self, task: str, seed: int) -> list[Chance | None]:
        """Where the random numbers of the attempts of a task come from; if there should be none, one is enough."""
        return [None] if self.deterministic else [Chance(seed, task, at) for at in range(1, self.attempts + 1)]

    def _check(
        self,
        splits: list[Split],
        mapped: list[Mapped],
        reduced: list[Reduced],
        repeat: Callable[[int], Mapped] | None = None,
    ) -> None:
        """Run the smallest map task that has made anything again, and refuse functions that give another result.

        Of the smallest reduce task, the first key is enough. ``repeat`` runs a map task again.
        """
        made = [at for at, it in enumerate(mapped) if any(it.pieces)]
        if not self.deterministic or not made:
            return
        chosen = min(made, key=lambda at: (splits[at].size, at))
        again = map_task(self.program, splits[chosen]) if repeat is None else repeat(chosen)
        if repr(again.pieces) != repr(mapped[chosen].pieces):
            allowed = "a function that gives the same for the same input, or deterministic=False"
            problem = f"expected {allowed}, got another result for {splits[chosen].where} the second time"
            raise ParameterError("map", self.program.map, allowed, problem)
        filled = [at for at, it in enumerate(reduced) if it.pairs]
        if not filled or self.program.reduce is _same:
            return
        chosen = min(filled, key=lambda at: len(reduced[at].pairs))
        pieces = [it.pieces[chosen] for it in mapped if it.pieces[chosen]]
        first = min(order(it[0][0]) for it in pieces)
        group = [list(takewhile(lambda pair: order(pair[0]) == first, it)) for it in pieces]
        pairs = reduce_task(self.program, chosen, group).pairs
        if repr(pairs) != repr(reduced[chosen].pairs[: len(pairs)]):
            allowed = "a function that gives the same for the same input, or deterministic=False"
            problem = f"expected {allowed}, got another result for the first key of partition {chosen} the second time"
            raise ParameterError("reduce", self.program.reduce, allowed, problem)

    def __repr__(self) -> str:
        if self.model is not None:
            return f"<Job of {self.model.maps:,} map and {self.reduces:,} reduce tasks, without data>"
        name = getattr(self.program.map, "__name__", repr(self.program.map))
        return f"<Job {name}, {self.reduces} reduce task{'s' if self.reduces != 1 else ''}>"


def each(run: Callable[..., T], tasks: Iterable[tuple[Any, ...]], executor: Any = None) -> list[T]:
    """Run tasks, here or on other cores. Whatever their functions raise is an exception, and not the end of a list."""
    if executor is None:
        return [run(*it) for it in tasks]
    submit = checked_executor(executor).submit
    futures = [submit(run, *it) for it in tasks]
    try:
        return [it.result() for it in futures]
    finally:
        for it in futures:
            it.cancel()


def checked_executor(executor: Any) -> Any:
    """Return an executor, if it is one."""
    if not callable(getattr(executor, "submit", None)):
        raise ParameterTypeError("executor", executor, "an executor of concurrent.futures")
    return executor


def _attempted(program: Program, split: Split, chances: Iterable[Chance | None]) -> Mapped:
    """Run a map task."""
    return tried(partial(map_task, program, split), chances)


def _but_defaults(*options: tuple[str, Any, Any]) -> dict[str, Any]:
    """Options by name, of which some have their default value."""
    return {name: it for name, it, usual in options if type(it) is not type(usual) or it != usual}


def _same(key: Any, values: list[Any]) -> Iterator[Pair]:
    """The reduce function of a job that has none."""
    return ((key, value) for value in values)


def _of_key(partition: Any, reduces: int) -> Any:
    """A partition function with the key as its only argument."""
    if not callable(partition):
        return None if partition is None else dict(partition)
    try:
        needed = [it for it in inspect.signature(partition).parameters.values() if it.default is it.empty]
    except (TypeError, ValueError):
        return partition
    takes_both = len([it for it in needed if it.kind in (it.POSITIONAL_ONLY, it.POSITIONAL_OR_KEYWORD)]) == 2
    return partial(_with_count, partition, reduces) if takes_both else partition


def _with_count(partition: Callable[[Any, int], int], reduces: int, key: Any) -> int:
    return partition(key, reduces)


def _bytes(data: Any) -> bytes:
    """The bytes of a file."""
    if isinstance(data, str):
        return units.text(data, "data").encode()
    if isinstance(data, bytes | bytearray | memoryview | Content):
        return bytes(data)
    raise ParameterTypeError("data", data, "text or bytes for each file")


def partitions(output: list[list[Pair]]) -> list[Split]:
    """A map task for each partition of another job."""
    return [
        Split(f"map task {at} (partition {at} of the job before)", copied(pairs), ("pairs", repr(list(pairs))))
        for at, pairs in enumerate(output)
    ]


def summed(counters: Iterable[Mapping[str, int]]) -> dict[str, int]:
    """Return the sums of counters, by name, without those that are 0."""
    total = Counter[str]()
    for it in filter(None, counters):
        total.update(it)
    return {name: total[name] for name in sorted(total) if total[name]}
