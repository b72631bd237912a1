"""The fixed keys by which pickles, saved clusters and the files of sweeps name this package's classes and functions.

A key has the form ``module:name``, as in ``distlab.systems.raft:Raft``. Its first part is that of the module in the
tables below or, if they have no row for it, the module's own name. Keys never change: code that moves takes its key
along, by a row in a table. Pickles refer to :func:`find` by its name, so that function alone must stay where it is.
"""

from __future__ import annotations

import copyreg
from collections.abc import Iterator, Mapping
from contextlib import suppress
from functools import cache
from importlib import import_module
from operator import attrgetter
from types import FunctionType
from typing import Any

__all__ = [
    "PickledByKey",
    "by_key",
    "find",
    "homes",
    "is_own",
    "key_of",
    "module_key",
    "reduce_code",
    "referred",
    "resolved",
    "within",
]

_PREFIX = "distlab."

PACKAGES = {
    "checkers": "judging",
    "course.practice": "practice",
    "extras.hosts": "hosts",
    "extras.live": "live",
    "extras.processes": "processes",
    "extras.processes._commands": "experiments._commands",
    "measure.capacity": "cluster.capacity",
    "traffic": "cluster.arrivals",
}
"""The part of a key that stands for a package, with all modules in it."""

_FOLDERS = {
    ("_compat", ""): "_saved _setting",
    ("_parallel", "experiments"): "_executors _payload _progress _workers",
    ("_support", ""): ("_expect _extras _hash_seed _keeper _lazy _names _printable _process _room _tables"),
    ("cluster.faults", "cluster"): (
        "_durations _verbs delta_debugging event_schedule fault_effects lying plan scenarios tolerance variations "
        "watching"
    ),
    ("cluster.nodes", "cluster"): ("_context_use consensus inspection node portrait programs remembering state_view"),
    ("cluster.replay", "cluster"): "journal patches source",
    ("cluster.workloads", "cluster"): "operation requests workload",
    ("experiments.pytest", "experiments"): (
        "_alarm _plugin_cache _plugin_items _plugin_runs _plugin_seeds _plugin_session artifacts"
    ),
    ("experiments.stories", "experiments"): "recording story_steps",
    ("experiments.swarms", "experiments"): (
        "_tally evidence failure fault_run promises random_plans recovery replay_code run scorecard shrinking "
        "storytelling strategies swarm"
    ),
    ("experiments.sweeps", "experiments"): "_checkpoint _keys _rows elections sweep volumes",
    ("measure", "cluster"): "load_summary node_load",
    ("measure", "cluster.workloads"): "availability breakdown path",
    ("plot.common", "plot"): "_bars _heatmap _records _sweep",
    ("plot.diagrams", "plot"): "_spacetime",
    ("plot.memory", "plot"): "_emat _memory _mmu_comparison _page_walk _paging",
    ("plot.runs", "plot"): "_changes _cluster _exploration _history _load _logs _node_load _plan _timeline",
    ("plot.systems", "plot"): (
        "_calls _clocks _congestion _elections _failures _goroutines _hashing _jobs _layout _placement _policies "
        "_pool _queueing _replication _speed_up _timetable"
    ),
}
"""The modules whose keys have another folder: by their package, and that folder."""

_UNNAMED = (
    "clocks.hybrid clocks.interval clocks.lamport clocks.round_trips clocks.vector cluster.base "
    "cluster.faults.injection notebooks.copying systems.commitment.cluster systems.dsm.cluster systems.dynamo.cluster "
    "systems.gfs.cluster systems.mapreduce.cluster systems.raft.cluster systems.replication.cluster "
    "systems.rpc.cluster systems.spanner.cluster systems.timekeeping.accuracy systems.timekeeping.cluster"
)
"""The modules whose keys have only their package."""

MODULES = {
    **{
        f"{package}.{name}": f"{folder}.{name}".lstrip(".")
        for (package, folder), names in _FOLDERS.items()
        for name in names.split()
    },
    **{module: module.rpartition(".")[0] for module in _UNNAMED.split()},
    "course.questions.answers": "_support._answers",
    "extras.processes.run_command": "experiments.commands",
    "measure.caveats": "_support._caveats",
    "measure.latency:Latency": "judging.records",
    "measure.steady_state": "_steady_state",
    "measure.warm_up": "judging._settling",
}
"""The first part of the keys of a module, or of one class or function if the row is for ``module:name``."""


def key_of(code: Any) -> str:
    """Return the key of a class or function. That of a user's code is its module and its qualified name.

    Examples
    --------
    >>> import distlab as dl
    >>> dl.Raft.__module__, key_of(dl.Raft)
    ('distlab.systems.raft.cluster', 'distlab.systems.raft:Raft')
    """
    return f"{module_key(str(code.__module__), code.__qualname__)}:{code.__qualname__}"


def module_key(module: str, name: str = "") -> str:
    """Return the first part of the keys of a module, or of the class or function with this qualified name in it."""
    if not module.startswith(_PREFIX):
        return module
    row = module.removeprefix(_PREFIX)
    if key := MODULES.get(f"{row}:{name.partition('.')[0]}") or MODULES.get(row):
        return _PREFIX + key
    return within(module, PACKAGES) or module


def within(module: str, names: Mapping[str, str]) -> str | None:
    """Return the other name of a module if ``names`` has that module or a package of it; otherwise None."""
    parts = module.removeprefix(_PREFIX).split(".")
    for length in range(len(parts), 0, -1):
        if other := names.get(".".join(parts[:length])):
            return _PREFIX + ".".join([other, *parts[length:]])
    return None


def homes(key: str) -> Iterator[str]:
    """Yield the modules to which the tables give this first part of a key."""
    if module := within(key, {own: package for package, own in PACKAGES.items()}):
        yield module
    yield from (_PREFIX + row.partition(":")[0] for row, own in MODULES.items() if _PREFIX + own == key)


@cache
def find(key: str) -> Any:
    """Return the class or function of a key. Only the modules that may have it are imported."""
    first, _, name = key.partition(":")
    for module in (*homes(first), first):
        try:
            return attrgetter(name)(import_module(module))
        except AttributeError:
            continue
        except ModuleNotFoundError as error:
            if not f"{module}.".startswith(f"{error.name}."):  # another package, which the module needs
                raise
    raise ImportError(f"this version of distlab has no {key}: was the data written by a newer one?")


def is_own(code: Any) -> bool:
    """Return whether a class or function belongs to this package."""
    return str(code.__module__).partition(".")[0] == "distlab"


class _Reference:
    """Stands for a class or function in the result of ``__reduce_ex__``, and is unpickled as that."""

    def __init__(self, key: str) -> None:
        self.key = key

    def __reduce__(self) -> tuple[Any, ...]:
        return find, (self.key,)

    def __call__(self, *arguments: Any) -> Any:
        """Call the function, as ``copy.copy`` does without pickling."""
        return find(self.key)(*map(resolved, arguments))


_reference = cache(_Reference)  # a pickler writes each object only once


def referred(value: Any) -> Any:
    """Return what pickles one of this package's classes or functions by its key, and any other value as it is."""
    if isinstance(value, type | FunctionType) and value is not find and is_own(value):
        with suppress(ImportError):  # a local function
            if find(key := key_of(value)) is value:
                return _reference(key)
    return value


def resolved(value: Any) -> Any:
    """Undo :func:`referred`, for a value that may have been copied without pickling."""
    return find(value.key) if isinstance(value, _Reference) else value


def reduce_code(value: Any) -> Any:
    """Pickle this package's classes and functions by their keys: a ``reducer_override`` for a pickler."""
    return NotImplemented if (reference := referred(value)) is value else reference.__reduce__()


def by_key(function: Any, arguments: tuple[Any, ...], *rest: Any) -> tuple[Any, ...]:
    """Return a result for ``__reduce_ex__`` in which the function and the classes among its arguments have keys."""
    if function is copyreg.__newobj__ and is_own(arguments[0]):  # type: ignore[attr-defined]
        function = _new  # pickle wants a real class for the former
    if (reference := referred(function)) is function:
        return function, arguments, *rest
    return reference, tuple(map(referred, arguments)), *rest


def _new(cls: Any, *arguments: Any) -> Any:
    return cls.__new__(cls, *arguments)


class PickledByKey:
    """The base of classes that pickle as usual, or by their ``__reduce__``, except that they are named by key."""

    __slots__ = ()

    def __reduce_ex__(self, protocol: Any) -> Any:
        reduced: Any = object.__reduce_ex__(self, max(protocol, 2))
        if isinstance(reduced, str):  # the name of the only instance
            return find, (f"{module_key(type(self).__module__, reduced)}:{reduced}",)
        return by_key(*reduced)
