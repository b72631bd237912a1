"""Tests of saving again: over an existing file, across versions, and with all attributes of user objects."""

import pickle
import subprocess
import sys
from dataclasses import dataclass

import pytest

import distlab as dl
from distlab._compat._saved import sealed
from support.paths import RELEASES
from support.released import code_of, module_of
from support.system import disk_full_at

RELEASED = sorted(RELEASES.glob("*/files/saves/*.distlab"))


@pytest.mark.parametrize("path", RELEASED, ids=lambda path: path.stem)
def test_clusters_of_released_versions_are_saved_again(path, monkeypatch):
    own = code_of(module_of(path.parents[2], "mine", monkeypatch))
    opened = dl.load(path, nodes=own)
    again = dl.load(opened.save(), nodes=own)
    if not opened.manual:
        for it in (opened, again):
            it.run_for("1s")
    assert again.fingerprint == opened.fingerprint


class Jobs:
    """A state machine whose state refers to one object twice."""

    def __init__(self):
        self.all, self.last = [], None

    def apply(self, command):
        if command == "new":
            self.last = {"ticks": 0}
            self.all.append(self.last)
        else:
            self.last["ticks"] += 1
        return [it["ticks"] for it in self.all]


def test_a_fork_preserves_aliasing_in_a_state_machine():
    def ticks(look):
        raft = dl.Raft(3, seed=1, machine=Jobs)
        raft.run_until(raft.client("ann").apply("new"))
        kept = look(raft)
        raft.run_until(op := raft.client("ann").apply("tick"))
        return op.result, raft.run_for("1s").fingerprint, kept

    assert ticks(lambda raft: None)[:2] == ticks(lambda raft: raft.fork())[:2]


@dataclass
class Stats:
    sent: int = 0
    lost = 0  # not a dataclass field, because it has no annotation


class Counter(dl.Node):
    def __init__(self):
        self.stats = Stats()

    def on_call(self, cx, op, call):
        self.stats.sent += 1
        self.stats.lost += 1
        cx.reply(op, [self.stats.sent, self.stats.lost])


def test_attributes_that_are_not_fields_are_saved():
    cluster = dl.Cluster.of([Counter()], seed=1)
    cluster.run_until(cluster.call("n0", "count"))
    for it in (dl.load(cluster.save(), nodes=[Counter]), cluster):
        it.run_until(op := it.call("n0", "count"))
        assert op.result == [2, 2]


def test_a_save_that_fails_leaves_the_earlier_file(tmp_path):
    path = tmp_path / "kept.distlab"
    before = dl.Raft(3, seed=1).run_for("1s").save(path)
    with pytest.raises(OSError, match=path.name), disk_full_at(2_000):
        dl.load(path).run_for("1s").save(path)
    assert path.read_bytes() == before
    assert [it.name for it in tmp_path.iterdir()] == ["kept.distlab"]


def test_a_file_in_a_read_only_folder_is_written_in_place(tmp_path, monkeypatch):
    path = tmp_path / "kept.distlab"
    dl.Raft(3, seed=1).save(path)
    monkeypatch.setattr("os.access", lambda *_: False)
    monkeypatch.setattr("pathlib.Path.replace", None)
    saved = dl.Raft(3, seed=2).save(path)
    assert path.read_bytes() == saved


def test_a_plan_round_trips_through_its_file(tmp_path):
    plan = dl.Raft(3, seed=1).nemesis("crash", until="3s")
    assert dl.Plan.load(plan.save(tmp_path / "plan.json")) == plan != dl.Plan()


@pytest.mark.thorough
def test_a_pickled_counterexample_opens_in_another_process(tmp_path):
    (tmp_path / "kept.py").write_text(
        """
from dataclasses import dataclass
import distlab as dl
@dataclass
class Stats:
    writes: int = 0
class Register(dl.Node):
    def __init__(self): self.stats = Stats()
    def on_call(self, cx, op, call): self.stats = Stats(self.stats.writes + 1)
def unwritten(view): return view.node("n0").stats.writes < 1
"""
    )
    find = """
import pickle, kept, distlab as dl
found = dl.Cluster.of([kept.Register()]).explore(calls={"n0": ["x"]}, always={"unwritten": kept.unwritten})
open("found.pickle", "wb").write(pickle.dumps(found.violation))
"""
    opens = "import pickle; assert pickle.load(open('found.pickle', 'rb')).property == 'unwritten'"
    for script in (find, opens):
        subprocess.run([sys.executable, "-c", script], cwd=tmp_path, check=True)


def test_unknown_fields_of_a_newer_version_are_not_dropped(monkeypatch):
    later = sealed("Network", dl.Network(loss=0.1)._parts() | {"jitter": "5ms"})
    open_again, (cls, _) = dl.Network().__reduce_ex__(5)
    monkeypatch.setattr("distlab._compat._saved.later_version", lambda saved: "9.0.0")
    with pytest.raises(dl.SaveFileError, match=r"distlab 9\.0\.0, and has jitter"):
        open_again(cls, later)
    assert pickle.loads(pickle.dumps(dl.Network(loss=0.1))) == dl.Network(loss=0.1)
    raft = dl.Raft(3)
    saved = raft._world.save(raft._notes() | {"rules": ["one"]})
    monkeypatch.setattr("distlab.cluster.running.later_version", lambda saved: "9.0.0")
    with pytest.raises(dl.SaveFileError, match=r"Raft was written by distlab 9\.0\.0, and has rules"):
        dl.load(saved)
    assert dl.load(raft.save()).nodes == raft.nodes
