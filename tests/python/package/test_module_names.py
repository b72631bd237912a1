"""Tests that module names, and the names stored in files, stay valid when code moves."""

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
from distlab._compat._moved import REGROUPED, stored_module
from distlab._core import encode
from distlab._usercode.digests import identity_of, name_of, saved_name
from support.paths import RELEASES, ROOT

PUBLIC = {
    "bank": "Bank",
    "by_hand": "ByHand KINDS",
    "causal": "BUDGET_BYTES Causality Cut causality",
    "clocks": "Hybrid Interval Lamport Relation Vector possible_relations",
    "cluster": "Cluster Op TraceLevel load",
    "commitment": "AtomicCommit CommitClient CommitOp FIELDS UNCOUNTED chance",
    "compaction": "Compaction LogSnapshot MOST contents",
    "counterexample": "Counterexample unpacked",
    "edn": "edn log",
    "explore": "Budget Exploration PropertyResult StateGraph explore",
    "exploring": "replay setup",
    "exports": "SHIVIZ_PARSER perfetto shiviz",
    "faults": "FaultVerbs Hazard STRIKES Schedule",
    "history": "COLUMNS History Operation STATUS",
    "membership": "CHANGES Member Membership committed_index vote_result",
    "mutual_exclusion": "EntryOp MutualExclusion",
    "network": "Constant Disk Distribution Empirical Exponential LogNormal Mixture Network Normal Pareto Shifted Uniform Weibull distribution",
    "node": "Node",
    "ntp": "Berkeley Cristian Ntp",
    "portrait": "FAULT_VERBS LogPortrait Portrait Tone Verb plain_portrait",
    "prefabricated": "Entry edit_disk follower",
    "raft": "ADMINISTRATION MEMBERSHIP Raft",
    "raft_client": "Client operation",
    "raft_options": "MACHINES MUTANTS READ_MODES client_config known_sessions lease_bound listed machine_kind machine_spec members timing",
    "raft_portrait": "PARTS TONES VERBS portrait words",
    "raft_session": "MARK SERIAL_BITS Session retried",
    "records": "Latency Trace table",
    "snapshot": "ALGORITHMS Snapshot SnapshotAlgorithm check_channels",
    "spec": "Spec parts",
    "specs": "AlternatingBit BuiltIn ChangRoberts DiningPhilosophers EWD840 Paxos Peterson Pings PrimaryBackup TwoPhase",
    "three_phase_commit": "ThreePhaseCommit",
    "timekeeping": "ClockCluster ClockErrors ClockReading DriftingClock Floats MOST_SAMPLES clock_errors delta_synchronized discipline interval resync_period tolerance",
    "transactions": "CONTROLS DEADLOCKS MUTANTS POLICIES Transaction TransactionClient Transactions VICTIMS Validation contention validate",
    "truetime": "TrueTime WaitOp",
    "two_phase_commit": "TwoPhaseCommit",
    "verdict": "Classification Edge MODELS Verdict check classify",
    "workload": "Commands Hotspot KINDS Keys Latest Load MACHINES MOST_COMMANDS Sequential UniformKeys Workload YCSB Zipf for_machine",
}


@pytest.mark.parametrize("name", PUBLIC)
def test_old_module_names_export_their_old_members(name):
    module = import_module(f"distlab.{name}")
    assert getattr(dl, name) is (dl.explore if name == "explore" else module)
    assert not [it for it in PUBLIC[name].split() if not hasattr(module, it)]


@pytest.mark.thorough
@pytest.mark.parametrize("name", ["explore", "raft_session", "records", "spec", "timekeeping"])
def test_an_old_name_works_as_the_first_import(name):
    """The old name must work even if the new module has not been imported."""
    names = ", ".join(PUBLIC[name].split())
    script = f"""
import distlab as dl
import distlab.{name}
from distlab.{name} import {names}
assert dl.explore(dl.specs.Peterson()).ok"""
    subprocess.run([sys.executable, "-c", script], check=True, timeout=100)


def test_pickles_open_by_old_names():
    """The pickles of version 3a7d38f are tested in tests/released."""
    for name, thing in (
        ("network", dl.Network),
        ("raft", dl.Raft),
        ("explore", dl.explore),
        ("portrait", dl.NodeSummary),
    ):
        assert pickle.loads(f"cdistlab.{name}\n{thing.__name__}\n.".encode()) is thing


def test_the_source_of_a_class_can_be_inspected():
    for it in (dl.Raft, dl.Snapshot, dl.Cluster, dl.explore):
        assert ast.parse(inspect.getsource(it)).body[0].name == it.__name__


@pytest.mark.parametrize("name", ["causality", "history", "records", "staleness", "verdict"])
def test_the_checkers_are_found_in_judging(name):
    assert import_module(f"distlab.judging.{name}") is import_module(f"distlab.checkers.{name}")
    assert getattr(dl.judging, name) is getattr(dl.checkers, name)


def test_modules_in_subfolders_keep_their_old_paths_and_stored_names():
    for old, new in REGROUPED.items():
        if not new.startswith("hosts.patches."):  # some of those are only for one platform
            assert import_module(f"distlab.{old}") is import_module(f"distlab.{new}")
        assert find_spec(f"distlab.{new}") and stored_module(f"distlab.{new}") == f"distlab.{old}"


@pytest.mark.thorough
def test_modules_in_subfolders_are_attributes_of_their_old_packages():
    script = """
import distlab as dl
assert dl.cluster.plan.Plan is dl.Plan and dl.hosts.disk.HostDisk and dl.experiments.failure.Failure is dl.Failure
from distlab.cluster.faults import *
from distlab.cluster.arrivals.rates import *
from distlab.experiments.swarm import Swarm
assert Hazard is dl.Hazard and dl.experiments.swarm is dl.swarm"""
    subprocess.run([sys.executable, "-c", script], check=True, timeout=100)


def test_an_unknown_module_is_reported_by_the_name_that_was_imported():
    with pytest.raises(ModuleNotFoundError, match="'distlab.judging.nothing'"):
        import_module("distlab.judging.nothing")


def test_a_package_resolves_the_names_that_its_init_file_had():
    from distlab.systems.gfs import MOST_SERVERS, cluster

    assert MOST_SERVERS == cluster.MOST_SERVERS
    with pytest.raises(AttributeError, match="module 'distlab.systems.gfs' has no attribute 'nothing'"):
        dl.systems.gfs.nothing  # noqa: B018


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
    load = "dl.clocks; assert [*map(type, dl.load('saved', [Keeper]).node('n0').kept)] == [dl.clocks.Lamport, dl.Operation]"
    for script in (save, load):
        subprocess.run([sys.executable, "-c", node + script], cwd=tmp_path, check=True, timeout=100)


def test_the_version_is_the_newest_of_the_changelog_and_no_released_one():
    assert re.findall(r"^## (\S+)", (ROOT / "CHANGELOG.md").read_text("utf-8"), re.MULTILINE)[0] == dl.__version__
    written = {json.loads(path.read_bytes())["version"] for path in RELEASES.glob("*/manifest.json")}
    assert written and dl.__version__ not in written
