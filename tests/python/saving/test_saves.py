"""Tests that a saved object loads unchanged or raises an error, and never loads as a different value."""

import copy
import pickle
import subprocess
import sys
import types

import pytest

import distlab as dl
from support.pickles import body


def raft():
    return dl.Raft(3, seed=1).run_for("1s")


SAVED = {
    "ring": lambda: dl.hashing.HashRing(list("ABC"), vnodes=4),
    "bounded ring": lambda: dl.hashing.BoundedLoadRing(list("ABC"), vnodes=4),
    "ranges": lambda: dl.hashing.AlphabeticalRanges(["A-M", "N-Z"]),
    "partitions": lambda: dl.hashing.EqualPartitions(list("ABC"), 12),
    "tree": lambda: dl.hashing.MerkleTree({f"k{i}": i for i in range(9)}, leaves=4),
    "contiguous memory": lambda: dl.memory.ContiguousMemory(8),
    "paged memory": lambda: dl.memory.PagedMemory(8, 2),
}


@pytest.mark.parametrize("make", SAVED.values(), ids=SAVED)
def test_a_pickle_with_a_flipped_bit_is_rejected(make):
    value = make()
    whole = pickle.dumps(value)
    assert pickle.loads(whole) == value
    inside = body(value)
    start = whole.index(inside)
    for place in range(start, start + len(inside)):
        flipped = bytearray(whole)
        flipped[place] ^= 1 << place % 8
        with pytest.raises(dl.DistlabError):
            pickle.loads(bytes(flipped))


def test_a_loaded_cluster_continues_identically(tmp_path):
    cluster = raft()
    cluster.client("ann").put("x", ["a", 1, None, True])
    cluster.save(tmp_path / "raft.distlab")
    loaded = dl.load(tmp_path / "raft.distlab")
    assert loaded.fingerprint == cluster.fingerprint
    assert loaded.run_for("1s").fingerprint == cluster.run_for("1s").fingerprint
    assert loaded.history == cluster.history


@pytest.mark.parametrize("cut", [0, 1, 12, 40, -1])
def test_a_corrupt_cluster_is_reported(cut):
    saved = raft().save()
    with pytest.raises(dl.SaveFileError):
        dl.load(saved[:cut])


def test_calling_load_on_the_class_names_the_right_function():
    with pytest.raises(
        dl.ParameterTypeError, match=r"cluster\.load\(\.\.\.\); use dl\.load\(\.\.\.\) to open a saved cluster"
    ):
        dl.Raft.load(b"saved")


def test_other_kinds_and_newer_formats_are_reported():
    with pytest.raises(dl.SaveFileError, match="a saved placement, not a saved cluster"):
        dl.load(body(SAVED["ring"]()))
    with pytest.raises(dl.SaveFileError, match="not a saved cluster"):
        dl.load(b"PK\x03\x04")


VALUES = {
    "network": lambda: dl.Network(latency=dl.LogNormal("1ms", sigma=0.5), loss=0.1),
    "disk": lambda: dl.Disk(sync="2ms"),
    "keys": lambda: dl.Zipf(100),
    "verdict": lambda: dl.History.parse("C1: W(x,1)@[0,1] | C2: R(x,0)@[2,3]").check("linearizable"),
    "history": lambda: raft().history,
    "trace": lambda: dl.Raft(3, seed=1, trace="full").run_for("100ms").trace,
    "vector": lambda: dl.clocks.Vector([1, 2, 3]),
    "load": lambda: SAVED["ring"]().load(range(100)),
    "simulation": lambda: dl.memory.paging.simulate([1, 2, 3, 1], frames=2),
    "geometry": lambda: dl.memory.Geometry.preset("x86-64"),
    "budget": lambda: dl.Budget(crashes=2),
}


@pytest.mark.parametrize("make", VALUES.values(), ids=VALUES)
def test_no_flipped_bit_of_a_value_loads(make):
    value = make()
    whole = pickle.dumps(value)
    assert repr(pickle.loads(whole)) == repr(value) == repr(copy.copy(value)) == repr(copy.deepcopy(value))
    inside = body(value)
    start = whole.index(inside)
    for place in range(start, start + len(inside), max(1, len(inside) // 500)):
        flipped = bytearray(whole)
        flipped[place] ^= 1 << place % 8
        with pytest.raises(dl.DistlabError):
            pickle.loads(bytes(flipped))


def test_a_value_that_was_saved_without_a_field_has_its_default():
    network = dl.Network(loss=0.25, duplicate=0.5)
    parts = network._parts()
    del parts["duplicate"]
    assert dl.Network._made_of(parts) == dl.Network(loss=0.25)


def test_clients_added_after_loading_use_the_clusters_read_mode():
    cluster = dl.load(dl.Raft(3, seed=1, read_mode="read_index").save())
    cluster.run_until(cluster.has_leader)
    cluster.client("late").get("x")
    assert cluster._world.state("late")[0]["raft"]["client"]["config"]["read_mode"] == "read_index"


def test_a_restored_cluster_keeps_its_own_history():
    cluster = dl.Raft(3, seed=1, network=dl.Network(fifo=True))
    cluster.run_until(cluster.has_leader)
    cluster.run_until(cluster.client("ann").put("x", 1))
    restored = cluster.snapshot().wait().restore()
    restored.run_until(restored.client("bob").put("y", 2))
    assert len(restored.history) == 1
    assert dl.load(restored.save()).history == restored.history


NODE = """
import distlab as dl

class Counter(dl.Node):
    def __init__(self):
        self.seen = 0

    def on_call(self, cx, op, call):
        self.seen += 1
        cx.reply(op, self.seen)
"""


@pytest.mark.thorough
def test_a_node_class_that_moved_is_found_by_its_name(tmp_path):
    """The class moves from a notebook to a module, and the loading process has never seen it in its old place."""
    (tmp_path / "notebook.py").write_text(
        f"{NODE}\ncluster = dl.Cluster.of({{'n': Counter()}}, seed=1)\n"
        "cluster.run_until(cluster.call('n', 'count'))\ncluster.save('saved')\n"
    )
    (tmp_path / "counters.py").write_text(NODE)
    (tmp_path / "later.py").write_text(
        "import distlab as dl, counters\ncluster = dl.load('saved', nodes=[counters.Counter])\n"
        "op = cluster.call('n', 'count')\ncluster.run_until(op)\nprint(op.result)\n"
    )
    for script in ("notebook.py", "later.py"):
        ran = subprocess.run([sys.executable, script], cwd=tmp_path, capture_output=True, text=True, check=False)
        assert ran.returncode == 0, ran.stderr
    assert ran.stdout == "2\n"


def test_a_corrupt_counterexample_is_reported(tmp_path):
    bank = dl.TwoPhaseCommit(nodes=2)
    always = {"db0 stays up": lambda view: view.up("db0")}
    found = bank.explore(faults=dl.Budget(crashes=1), crashable=["db0"], always=always)
    path = found.violation.save(tmp_path / "found.distlab")
    whole = path.read_bytes()
    assert repr(dl.Counterexample.load(path)) == repr(found.violation)
    for place in range(0, len(whole), max(1, len(whole) // 200)):
        path.write_bytes(whole[:place] + bytes([whole[place] ^ 1]) + whole[place + 1 :])
        with pytest.raises(dl.DistlabError):
            dl.Counterexample.load(path)


SERVER = "import distlab as dl\nclass Server(dl.Node):\n  def on_call(self, cx, op, call): cx.reply(op, {!r})\n"


def server(monkeypatch, module, answer):
    """Return a class `Server` that is defined in a new module."""
    home = types.ModuleType(module)
    monkeypatch.setitem(sys.modules, module, home)
    exec(SERVER.format(answer), vars(home))
    return home.Server


def test_a_given_class_takes_precedence_over_registered_ones(monkeypatch):
    def asked(cluster):
        op = cluster.call("n0", "who?")
        cluster.run_until(op)
        return op.result

    saved = dl.Cluster.of([server(monkeypatch, "notebook", "old")()]).save()
    assert asked(dl.load(saved)) == "old"
    for module, answer in [("app", "first"), ("app", "corrected"), ("one", "one"), ("two", "two"), ("one", "again")]:
        assert asked(dl.load(saved, nodes=[server(monkeypatch, module, answer)])) == answer
    assert asked(dl.load(saved)) == "old"


def by_a_later_version(saved, **names):
    """Return the file as a newer version would write it, with some names replaced."""
    for old, new in names.items():
        assert old.encode() in saved and len(old) == len(new), old  # compression stores new words literally
        saved = saved.replace(old.encode(), new.encode())
    line, rest = saved.split(b"\n", 1)
    line = line.rsplit(b" ", 1)[0] + b" 99.0.0\n"
    checksum = dl.hashing.HashRing(["any"], hash="xxh3").position(line + rest[8:])
    return line + checksum.to_bytes(8, "little") + rest[8:]


def test_unknown_data_of_a_newer_version_names_that_version():
    saved = dl.Raft(3, seed=1).script_messages("n0", "n1", ["lost"]).save()
    assert dl.load(by_a_later_version(saved)).fingerprint == dl.load(saved).fingerprint
    for names in ({"voters": "electo"}, {"told": "tald"}):
        with pytest.raises(dl.SaveFileError, match=r"99\.0\.0"):
            dl.load(by_a_later_version(saved, **names))


def test_equal_contents_are_found_as_bytes_are():
    content = dl.Content(b"GET /")
    assert b"GET /" in {content} and content in {b"GET /"} and b"ET" in content and dl.Content(b"/") in content
    assert b"POST" not in content and len(dl.Zeros(0)) == len(dl.Generated(0)) == 0
    with pytest.raises(dl.SaveFileError):
        dl.Content.load(b"abc")
