"""Old names of modules that have moved. For example, ``distlab.history`` is now ``distlab.checkers.history``.

Older programs import these names, and older pickles contain them.
"""

from __future__ import annotations

import sys
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from importlib.abc import Loader
else:
    Loader = object  # importing importlib.abc takes ten times as long as importing this package

__all__ = ["MOVED", "SPLIT", "install", "keep_names", "stored_module"]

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
    "commitment": "systems.commitment",
    "cluster.provocation": "cluster.scenarios",
    "compaction": "systems.raft.compaction",
    "counterexample": "exploring.counterexample",
    "data": "samples",
    "edn": "checkers.edn",
    "experiments.ordeal": "experiments.fault_run",
    "explore": "exploring.exploration",
    "exports": "checkers.exports",
    "faults": "cluster.faults",
    "history": "checkers.history",
    "hosts.life": "hosts.incarnation",
    "judging": "checkers",
    "membership": "systems.raft.membership",
    "mutual_exclusion": "systems.mutual_exclusion",
    "network": "cluster.network",
    "node": "cluster.node",
    "ntp": "systems.timekeeping.ntp",
    "plot._columns": "plot._records",
    "portrait": "cluster.portrait",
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
    "workload": "cluster.workload",
}
"""The current name of each module that has moved. The modules inside a package move with it."""

SPLIT = {
    "clocks": ("lamport", "vector", "hybrid", "interval", "round_trips"),
    "cluster": ("base",),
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

_PREFIX = f"{__package__}."


def keep_names(package: str) -> None:
    """Make a package in ``SPLIT`` forward lookups of unexported names, such as constants, to its submodules."""
    this = sys.modules[package]
    modules = [f"{package}.{it}" for it in SPLIT[package.removeprefix(_PREFIX)]]

    def find(name: str) -> Any:
        for members in () if name.startswith("__") else (vars(import_module(it)) for it in modules):
            if name in members:
                return members[name]
        raise AttributeError(f"module {package!r} has no attribute {name!r}", name=name, obj=this)

    vars(this)["__getattr__"] = find


def stored_module(module: str) -> str:
    """Return the module name that saves and digests store, which stays the same when code moves.

    Examples
    --------
    >>> stored_module("distlab.systems.raft.cluster"), stored_module("distlab.checkers.history"), stored_module("json")
    ('distlab.systems.raft', 'distlab.judging.history', 'json')
    """
    if not module.startswith(_PREFIX):
        return module
    package, _, last = module.removeprefix(_PREFIX).rpartition(".")
    if last in SPLIT.get(package, ()):
        return _PREFIX + package
    return f"{_PREFIX}judging.{last}" if package == "checkers" else module


def _current_name(module: str) -> str | None:
    """Return the current name of a module that has moved, alone or with its package; otherwise None."""
    if not module.startswith(_PREFIX):
        return None
    parts = module.removeprefix(_PREFIX).split(".")
    for length in range(len(parts), 0, -1):
        if new := MOVED.get(".".join(parts[:length])):
            return _PREFIX + ".".join([new, *parts[length:]])
    return None


class _Finder:
    """An import finder that resolves old module names."""

    def find_spec(self, name: str, path: Any = None, target: ModuleType | None = None) -> ModuleSpec | None:
        if (current := _current_name(name)) is None:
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
    sys.modules[__package__].__class__ = _Package
