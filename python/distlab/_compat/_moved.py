"""Old names of modules that have moved. For example, ``distlab.history`` is now ``distlab.checkers.history``.

Older programs import these names, and older pickles contain them.
"""

from __future__ import annotations

import sys
from functools import cache
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from importlib.abc import Loader
else:
    Loader = object  # importing importlib.abc takes ten times as long as importing this package

__all__ = ["MOVED", "REGROUPED", "SPLIT", "install", "keep_names", "stored_module", "ungrouped_module"]

MOVED = {
    "_set_order": "_usercode.set_warnings",
    "_set_warnings": "_usercode.set_warnings",
    "_sets": "_usercode.sorted_sets",
    "_shared_lists": "_usercode.shared_lists",
    "_sorted_sets": "_usercode.sorted_sets",
    "_watchdog": "_usercode.watchdog",
    "bank": "systems.bank",
    "by_hand": "cluster.by_hand",
    "causal": "checkers.causality",
    "cli.testing.progress": "_parallel._progress",
    "cli.testing.servers.requests": "cli.testing.servers.clients",
    "cluster.payloads": "cluster.replay.repeating",
    "commitment": "systems.commitment",
    "cluster.provocation": "cluster.faults.scenarios",
    "compaction": "systems.raft.compaction",
    "counterexample": "exploring.counterexample",
    "data": "samples",
    "edn": "checkers.edn",
    "experiments.ordeal": "experiments.swarms.fault_run",
    "explore": "exploring.exploration",
    "exports": "checkers.exports",
    "faults": "cluster.faults.injection",
    "history": "checkers.history",
    "hosts.life": "hosts.scheduler.incarnation",
    "judging": "checkers",
    "live.stored_options": "systems.dynamo.stored_options",
    "membership": "systems.raft.membership",
    "mutual_exclusion": "systems.mutual_exclusion",
    "network": "cluster.network",
    "node": "cluster.nodes.node",
    "ntp": "systems.timekeeping.ntp",
    "plot._columns": "plot.common._records",
    "portrait": "cluster.nodes.portrait",
    "prefabricated": "systems.raft.prefabricated",
    "raft": "systems.raft",
    "raft_client": "systems.raft.client",
    "raft_options": "systems.raft.options",
    "raft_portrait": "systems.raft.portrait",
    "raft_session": "systems.raft.session",
    "records": "checkers.records",
    "snapshot": "cluster.snapshot",
    "spec": "exploring.specification",
    "specs": "exploring.specs",
    "three_phase_commit": "systems.commitment.three_phase_commit",
    "timekeeping": "systems.timekeeping",
    "transactions": "systems.transactions",
    "truetime": "systems.timekeeping.truetime",
    "two_phase_commit": "systems.commitment.two_phase_commit",
    "verdict": "checkers.verdict",
    "workload": "cluster.workloads.workload",
}
"""The current name of each module that has moved. The modules inside a package move with it."""

_GROUPS = {
    ("", "_compat"): "_aliases _moved _saved _setting",
    ("", "_support"): (
        "_deferred _expect _extras _hash_seed _keeper _lazy _names _printable _process _room _scanner _steady_state "
        "_tables"
    ),
    ("hosts", "hosts.scheduler"): (
        "current descriptors finalizers forced_exit generator_hooks incarnation loop modules output process resolver "
        "silence stuck tasks threads transport unwinding variations winsock working_directory"
    ),
    ("hosts", "hosts.files"): ("disk file_handles initial_files paths windows_files"),
    ("hosts", "hosts.python"): (
        "busy_waits command_line locks pipes polling project_modules script_process scripts socket_options sockets "
        "thread_objects tls transfers"
    ),
    ("hosts", "hosts.commands"): ("command_client command_client_protocol command_lookup machine mounts system_files"),
    ("hosts.patches", "hosts.patches.tools"): (
        "after_import builtin_classes host_methods outside_calls python_functions redirect"
    ),
    ("hosts.patches", "hosts.patches.filesystem"): ("file_locks file_names files memory_maps volumes windows_calls"),
    ("hosts.patches", "hosts.patches.network"): (
        "descriptor_calls name_lookup real_sockets selecting socket_class transports"
    ),
    ("hosts.patches", "hosts.patches.concurrency"): (
        "asyncio_tasks event_loops executors lock_classes real_loops simple_queues thread_class thread_locals"
    ),
    ("hosts.patches", "hosts.patches.process"): (
        "exit_handlers imports log_records loggers module_table own_process process_state processes signals "
        "standard_input standard_streams"
    ),
    ("cluster", "cluster.faults"): (
        "_durations _verbs delta_debugging event_schedule fault_effects lying plan scenarios tolerance variations "
        "watching"
    ),
    ("cluster", "cluster.workloads"): ("load_summary operation requests workload"),
    ("cluster", "cluster.nodes"): (
        "_context_use consensus inspection node node_load portrait programs remembering state_view"
    ),
    ("cluster", "cluster.replay"): ("journal patches source"),
    ("experiments", "experiments.sweeps"): ("_checkpoint _keys _rows elections sweep volumes"),
    ("experiments", "experiments.swarms"): (
        "_tally evidence failure fault_run promises random_plans recovery replay_code run scorecard shrinking "
        "storytelling strategies swarm"
    ),
    ("experiments", "experiments.stories"): (
        "host_diagnostics host_logs host_reports host_steps host_story recording story_steps"
    ),
    ("experiments", "experiments.pytest"): (
        "_alarm _plugin_cache _plugin_items _plugin_runs _plugin_seeds _plugin_session artifacts"
    ),
    ("experiments", "_parallel"): ("_executors _payload _progress _workers"),
    ("experiments", "processes"): ("_commands"),
    ("plot", "plot.common"): (
        "_arguments _bars _empty _heatmap _kind_colours _legends _named _records _sources _style _sweep _text"
    ),
    ("plot", "plot.runs"): (
        "_changes _cluster _connectivity _exploration _history _lanes _load _logs _node_columns _node_load _phases "
        "_plan _run _timeline"
    ),
    ("plot", "plot.diagrams"): ("_arrow_labels _arrows _causality _contents _overlays _spacetime"),
    ("plot", "plot.systems"): (
        "_calls _clocks _congestion _elections _failures _goroutines _hashing _jobs _layout _placement _policies "
        "_pool _queueing _replication _speed_up _systems _timetable"
    ),
    ("plot", "plot.memory"): ("_emat _memory _mmu_comparison _page_walk _paging"),
}
"""The modules that have moved into a subfolder for their job, by their old and their new package."""

REGROUPED = {
    "cluster.arrivals": "traffic",
    **{f"{old}.{name}".lstrip("."): f"{new}.{name}" for (old, new), names in _GROUPS.items() for name in names.split()},
}
"""Like ``MOVED``, for the modules whose old names saves and digests keep storing."""

_CURRENT = MOVED | REGROUPED
_STORED = {new: old for old, new in REGROUPED.items()}

SPLIT = {
    "clocks": ("lamport", "vector", "hybrid", "interval", "round_trips"),
    "cluster": ("base",),
    "cluster.faults": ("injection",),
    "hosts.commands": ("running",),
    "notebooks": ("copying",),
    "systems.commitment": ("cluster",),
    "systems.dsm": ("cluster",),
    "systems.dynamo": ("cluster",),
    "systems.gfs": ("cluster",),
    "systems.mapreduce": ("cluster",),
    "systems.raft": ("cluster",),
    "systems.replication": ("cluster",),
    "systems.rpc": ("cluster",),
    "systems.spanner": ("cluster",),
    "systems.timekeeping": ("accuracy", "cluster"),
}
"""For each package that once had code in its ``__init__.py``, the modules that contain that code now."""

_PREFIX = "distlab."


def keep_names(package: str) -> None:
    """Make a package find its former submodules, and forward other unexported names to its modules in ``SPLIT``."""
    this = sys.modules[package]
    modules = [f"{package}.{it}" for it in SPLIT.get(package.removeprefix(_PREFIX), ())]

    def find(name: str) -> Any:
        if f"{package}.{name}".removeprefix(_PREFIX) in REGROUPED:
            return import_module(f"{package}.{name}")
        is_special = name.startswith("__") and name != "__all__"
        for members in () if is_special else (vars(import_module(it)) for it in modules):
            if name in members:
                return members[name]
        raise AttributeError(f"module {package!r} has no attribute {name!r}", name=name, obj=this)

    vars(this)["__getattr__"] = find


@cache  # each load asks for all imported modules
def stored_module(module: str) -> str:
    """Return the module name that saves and digests store, which stays the same when code moves.

    Examples
    --------
    >>> stored_module("distlab.systems.raft.cluster"), stored_module("distlab.checkers.history"), stored_module("json")
    ('distlab.systems.raft', 'distlab.judging.history', 'json')
    """
    if not module.startswith(_PREFIX):
        return module
    if stored := _renamed(module, _STORED):
        return stored
    package, _, last = module.removeprefix(_PREFIX).rpartition(".")
    if last in SPLIT.get(package, ()):
        return _PREFIX + package
    return f"{_PREFIX}judging.{last}" if package == "checkers" else module


def ungrouped_module(module: str | None) -> str | None:
    """Return the name that a module had before it moved into a subfolder for its job.

    Digests store this name for a module itself, for a decorated function, and in the repr of a class.
    """
    if not isinstance(module, str):  # the __module__ of generated code
        return module
    if module.removeprefix(_PREFIX) in ("cluster.faults.injection", "hosts.commands.running"):
        return stored_module(module)
    return _renamed(module, _STORED) or module


def _renamed(module: str, names: dict[str, str]) -> str | None:
    """Return the other name of a module if ``names`` has that module or a package of it; otherwise None."""
    if not module.startswith(_PREFIX):
        return None
    parts = module.removeprefix(_PREFIX).split(".")
    for length in range(len(parts), 0, -1):
        if new := names.get(".".join(parts[:length])):
            return _PREFIX + ".".join([new, *parts[length:]])
    return None


class _Finder:
    """An import finder that resolves old module names."""

    def find_spec(self, name: str, path: Any = None, target: ModuleType | None = None) -> ModuleSpec | None:
        if (current := _renamed(name, _CURRENT)) is None:
            return None
        try:
            return ModuleSpec(name, _AliasLoader(import_module(current)))
        except ModuleNotFoundError as error:
            if error.name != current:
                raise
            return None


class _AliasLoader(Loader):
    """An import loader that returns an already imported module."""

    def __init__(self, module: ModuleType) -> None:
        self.module, self.spec = module, module.__spec__

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        return self.module

    def exec_module(self, module: ModuleType) -> None:
        module.__spec__ = self.spec  # the import system has replaced it with the spec of the old name

    def get_code(self, name: str) -> Any:
        """Return the module's code, for ``python -m`` with the old name."""
        return self.module.__loader__.get_code(self.module.__name__)  # type: ignore[union-attr]


class _Package(ModuleType):
    """The type of the top-level package. It keeps ``distlab.explore`` a function after ``import distlab.explore``."""

    def __setattr__(self, name: str, value: Any) -> None:
        if name != "explore" or not isinstance(value, ModuleType):
            super().__setattr__(name, value)

    def __reduce__(self) -> tuple[Any, ...]:
        # cloudpickle writes the modules that a function uses, but it knows only their exact type.
        return import_module, (self.__name__,)


_finder = _Finder()


def install() -> None:
    """Register the finder for old module names."""
    if _finder not in sys.meta_path:
        sys.meta_path.insert(0, _finder)
    sys.modules["distlab"].__class__ = _Package
