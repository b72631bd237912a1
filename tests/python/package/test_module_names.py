"""The import paths of the manual, and the names of modules in stored data."""

import ast
import inspect
import json
import pickle
import re
import subprocess
import sys
from functools import partial
from importlib import import_module
from importlib.util import find_spec
from operator import itemgetter

import pytest

import distlab as dl
from distlab._compat.migrations.names import MOVED, RENAMED
from distlab._core import encode
from distlab._keys import MODULES, PACKAGES
from distlab._usercode.digests import identity_of, name_of, saved_name
from support.paths import RELEASES, ROOT


def run(script, **options):
    subprocess.run([sys.executable, "-c", script], check=True, timeout=100, **options)


def unpickled(module, name):
    """Return what a pickle that names a class or function by its module gives."""
    return pickle.loads(f"cdistlab.{module}\n{name}\n.".encode())


@pytest.mark.thorough
def test_the_modules_of_the_reference_can_be_imported_under_their_names():
    run("""
from distlab.raft import Compaction, committed_index
from distlab.specs import TwoPhase
import distlab.experiments.plugin, distlab as dl
assert (Compaction, committed_index, TwoPhase) == (dl.Compaction, dl.raft.committed_index, dl.specs.TwoPhase)""")


@pytest.mark.thorough
def test_old_names_are_no_attributes():
    run("""
import distlab as dl
assert not [name for name in ("judging", "history", "network", "_saved") if hasattr(dl, name)]
assert not hasattr(dl.cluster, "plan") and not hasattr(dl.plot, "_history") and not hasattr(dl.experiments, "failure")""")


@pytest.mark.parametrize(
    ("module", "name", "present"),
    [
        ("network", "Network", dl.Network),
        ("raft", "Raft", dl.Raft),
        ("explore", "explore", dl.explore),
        ("portrait", "Portrait", dl.NodeSummary),
        ("cluster.portrait", "LogPortrait", dl.LogSummary),
        ("judging.history", "History", dl.History),
        ("checkers.records", "Latency", dl.Latency),
        ("judging.records", "Latency", dl.Latency),
        ("cluster.workloads.load_summary", "LoadSummary", dl.LoadSummary),
        ("cluster.arrivals.rates", "Ramp", dl.Ramp),
        ("cluster.faults", "Hazard", dl.Hazard),
        ("experiments.sweep", "Sweep", dl.Sweep),
        ("plot._sweep", "sweep", dl.plot.sweep),
        ("plot._style", "MissingExtra", dl.plot.MissingExtra),
    ],
)
def test_a_pickle_finds_what_it_names_by_an_old_module(module, name, present):
    assert unpickled(module, name) is present
    assert callable(dl.explore) and dl.experiments.sweep is dl.sweep


@pytest.mark.thorough
@pytest.mark.parametrize("named", ["explore\nexplore", "judging.records\nTrace", "systems.detectors\nTold"])
def test_an_old_name_works_as_the_first_import(named):
    pickled = f"cdistlab.{named}\n.".encode()
    run(f"import pickle; pickle.loads({pickled!r}); import distlab as dl; assert dl.explore(dl.specs.Peterson()).ok")


def test_each_row_of_the_tables_leads_to_a_present_module():
    for module in {*MOVED.values(), *RENAMED, *PACKAGES, *(row.partition(":")[0] for row in MODULES)}:
        assert import_module(f"distlab.{module}").__name__ == f"distlab.{module}"
    for module, names in RENAMED.items():
        assert all(callable(unpickled(module, name)) for name in names)


def test_the_old_name_of_a_module_is_the_same_module():
    for present, old in MODULES.items():
        if ":" in present:  # one class has left the module
            continue
        if not present.startswith(f"{old}.") or present.count(".") > old.count(".") + 1:
            assert import_module(f"distlab.{old}") is import_module(f"distlab.{present}")
    assert import_module("distlab.judging.history") is import_module("distlab.checkers.history")


def test_an_unknown_name_is_reported_as_it_was_asked_for():
    with pytest.raises(ModuleNotFoundError, match="'distlab.judging.nothing'"):
        import_module("distlab.judging.nothing")
    with pytest.raises(AttributeError, match="module 'distlab.systems.detectors' has no attribute 'nothing'"):
        import_module("distlab.systems.detectors").nothing  # noqa: B018
    assert find_spec("distlab.nothing") is None


def test_the_source_of_a_class_can_be_inspected():
    for it in (dl.Raft, dl.Snapshot, dl.Cluster, dl.explore, dl.Timeout):
        assert ast.parse(inspect.getsource(it)).body[0].name == it.__name__


def test_stored_digests_do_not_change_when_code_moves():
    """The expected values are those that release 7ca00897 wrote into the files of sweeps and clusters."""
    assert identity_of(partial(dl.Raft, 5)) == "86bed82d58622280"
    assert identity_of(partial(dl.check, spec=dl.History)) == "1584414de0deb6c7"
    assert name_of(dl.load) == "distlab.cluster.load"
    assert saved_name(partial(itemgetter(0), [1, "a"], key=len)) == "operator:itemgetter of 304829bb"


def test_values_are_encoded_with_the_class_names_that_they_had():
    """The encoding is part of fingerprints and of message sizes."""
    assert b"\x16distlab.clocks:Lamport" in encode(dl.clocks.Lamport(1, "a"))
    assert b"!distlab.judging.history:Operation" in encode(dl.Operation("a", "read"))


@pytest.mark.thorough
def test_a_new_process_loads_a_node_that_holds_values_of_moved_classes(tmp_path):
    node = """
import distlab as dl
class Keeper(dl.Node):
    def on_start(self, cx):
        self.kept = [dl.clocks.Lamport(1, "a"), dl.Operation("a", "read", completed=1.0)]
"""
    save = "dl.Cluster.of([Keeper()]).run_for(1).save('saved')"
    load = "assert [*map(type, dl.load('saved', [Keeper]).node('n0').kept)] == [dl.clocks.Lamport, dl.Operation]"
    for script in (save, load):
        subprocess.run([sys.executable, "-c", node + script], cwd=tmp_path, check=True, timeout=100)


def test_the_version_is_the_newest_of_the_changelog_and_no_released_one():
    assert re.findall(r"^## (\S+)", (ROOT / "CHANGELOG.md").read_text("utf-8"), re.MULTILINE)[0] == dl.__version__
    written = {json.loads(path.read_bytes())["version"] for path in RELEASES.glob("*/manifest.json")}
    assert written and dl.__version__ not in written
