"""Finds the modules, classes and functions that old pickles and replays name, and that have moved or been renamed.

Up to 0.8.0, a pickle names a class by its module. ``pickle.load`` imports that name, so only an import finder can help.
"""

from __future__ import annotations

import sys
from functools import partial
from importlib import import_module
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from types import ModuleType
from typing import Any

from ..._keys import homes, within

__all__ = ["MOVED", "RENAMED", "install", "stored_kind"]

MOVED = {
    "_set_order": "_usercode.set_warnings",
    "_set_warnings": "_usercode.set_warnings",
    "_sets": "_usercode.sorted_sets",
    "_shared_lists": "_usercode.shared_lists",
    "_sorted_sets": "_usercode.sorted_sets",
    "_support._steady_state": "measure.steady_state",
    "_watchdog": "_usercode.watchdog",
    "bank": "systems.bank",
    "by_hand": "cluster.by_hand",
    "causal": "checkers.causality",
    "checkers._settling": "measure.warm_up",
    "cli.testing.progress": "_parallel._progress",
    "cli.testing.servers.requests": "cli.testing.servers.clients",
    "cluster.nodes.node_load": "measure.node_load",
    "cluster.payloads": "cluster.replay.repeating",
    "commitment": "systems.commitment",
    "cluster.provocation": "cluster.faults.scenarios",
    "cluster.workloads.load_summary": "measure.load_summary",
    "compaction": "systems.raft.compaction",
    "counterexample": "exploring.counterexample",
    "data": "samples",
    "edn": "checkers.edn",
    "experiments.ordeal": "experiments.swarms.fault_run",
    "explore": "exploring.exploration",
    "exports": "checkers.exports",
    "faults": "cluster.faults.injection",
    "history": "checkers.history",
    "live.stored_options": "systems.dynamo.stored_options",
    "membership": "systems.raft.membership",
    "mutual_exclusion": "systems.mutual_exclusion",
    "network": "cluster.network",
    "node": "cluster.nodes.node",
    "ntp": "systems.timekeeping.ntp",
    "plot._columns": "plot.common._records",
    "plot._style": "plot.common._style",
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
"""The present name of each module that has moved, unless its old name is a key. Those in a package move with it."""

RENAMED = {
    "checkers.records": {"Latency": "distlab.measure.latency:Latency"},
    "cluster.faults": {
        "Hazard": "distlab.cluster.faults.injection:Hazard",
        "Schedule": "distlab.cluster.faults.injection:Schedule",
    },
    "cluster.nodes.portrait": {"LogPortrait": ":LogSummary", "Portrait": ":NodeSummary"},
    "experiments.swarms.swarm": {"_Coverage": "builtins:dict"},
    "exploring.counterexample": {"_restored": "distlab._compat.migrations.formats:unpickled_counterexample"},
    "mapreduce.job": {"_same": ":unchanged"},
    "systems.detectors": {"Told": ":PerfectDetector"},
}
"""For a present module, the stored names that it lacks, with the module (if it is another) and the name of each."""

_PREFIX = "distlab."


def stored_kind(name: str, saved: bytes) -> str:
    """Return the name in the header of a sealed value if its class has been renamed to ``name``, or else ``name``."""
    old_names = (old for names in RENAMED.values() for old, present in names.items() if present == f":{name}")
    return next((old for old in old_names if saved.startswith(f"distlab save 2 {old} ".encode())), name)


class _Finder:
    """An import finder for the names in old pickles."""

    def find_spec(self, name: str, path: Any = None, target: ModuleType | None = None) -> ModuleSpec | None:
        if not name.startswith(_PREFIX):
            return None
        if name.removeprefix(_PREFIX) in RENAMED and (spec := _own_spec(name, path)):
            spec.loader = _RenamingLoader(name, str(spec.origin))
            return spec
        present = within(name, MOVED) or next(homes(name), None)
        if present is None or _own_spec(name, path):
            return None
        try:
            return ModuleSpec(name, _AliasLoader(import_module(present)))  # type: ignore[arg-type]
        except ModuleNotFoundError as error:
            if error.name != present:
                raise
            return None


def _own_spec(name: str, path: Any) -> ModuleSpec | None:
    """Return the spec of the file that has this name. A file that is reached through a package's old name has not."""
    package = name.rpartition(".")[0]
    spec = PathFinder.find_spec(name, path) if import_module(package).__name__ == package else None
    return spec if spec and spec.origin else None  # a folder that an upgrade has left behind is no package


class _RenamingLoader(SourceFileLoader):
    """Loads a module, and lets it answer for its names in ``RENAMED``."""

    def exec_module(self, module: ModuleType) -> None:
        super().exec_module(module)
        vars(module)["__getattr__"] = partial(_renamed, module.__name__)


def _renamed(module: str, name: str) -> Any:
    if (present := RENAMED[module.removeprefix(_PREFIX)].get(name)) is None:
        raise AttributeError(f"module {module!r} has no attribute {name!r}", name=name, obj=sys.modules[module])
    home, _, own = present.partition(":")
    return getattr(import_module(home or module), own)


class _AliasLoader:
    """An import loader that returns an already imported module."""

    def __init__(self, module: ModuleType) -> None:
        self.module, self.spec = module, module.__spec__

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        return self.module

    def exec_module(self, module: ModuleType) -> None:
        module.__spec__ = self.spec  # the import system has replaced it with the spec of the old name


_finder = _Finder()


def install() -> None:
    """Register the finder."""
    if _finder not in sys.meta_path:
        sys.meta_path.insert(0, _finder)
