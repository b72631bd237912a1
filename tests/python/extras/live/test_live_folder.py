"""The folder of a live cluster: locking, reopening, and refusing the files of others."""

import gc
import json
import os
import random
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import distlab as dl
from distlab.extras.live import folder as folders
from distlab.extras.live.cluster import _identity, _processes
from support import mock_ssh
from support.live_probes import probes, request, result
from support.processes import is_running
from support.tiers import slow


@pytest.mark.thorough
@pytest.mark.parametrize("system", [dl.Chain, slow(dl.Raft), slow(dl.Paxos), slow(dl.Pbft), slow(dl.PrimaryBackup)])
def test_a_folder_continues_although_clients_come_in_another_order(system, tmp_path):
    total = 0
    for clients in (["ann", "ann"], ["bob", "ann"]):
        with system(4 if system is dl.Pbft else 1, machine="counter").live(tmp_path) as cluster:
            for name in clients:
                result(cluster, cluster.client(name).add(1))
                assert result(cluster, cluster.client(name).read()) == (total := total + 1)
    assert (tmp_path / "n0").stat().st_mode & 0o777 == 0o700


@pytest.mark.slow
def test_a_folder_continues_with_the_servers_that_were_added(tmp_path):
    original = dl.Raft(1)
    with original.live(tmp_path) as raft:
        result(raft, raft.client("ann").put("x", 1))
        result(raft, raft.add_server("new").change_membership(["n0", "new"]))
    with original.live(tmp_path) as raft:
        assert (raft.nodes, raft.clients, original.nodes) == (["n0", "new"], ["ann"], ["n0"])
        assert result(raft, raft.client("ann").get("x")) == 1


@pytest.mark.slow
def test_dynamo_continues_its_membership_changes(tmp_path):
    def join(name):
        with dl.Dynamo(3, gossip="50ms", timeout="1s", partitions=8).live(tmp_path) as shop:
            result(shop, shop.client("ann").put(name, 1))
            assert shop.join(name).run_until(lambda: name in shop.view("n0")["members"])
            return shop.view("n0")["members"]

    assert [*join("first"), "second"] == join("second")


def test_the_folder_of_another_cluster_is_refused(tmp_path):
    with dl.Raft(1).live(tmp_path) as raft:
        raft.client("ann")
        with pytest.raises(dl.LiveError, match="locked"):
            dl.Raft(1).live(tmp_path)
    others = {"protocol": dl.Chain(1), "nodes": dl.Raft(2), "machine": dl.Raft(1, machine="lock"), "bob": dl.Raft(1)}
    others["bob"].client("bob")
    for text, other in others.items():
        with pytest.raises(dl.LiveError, match=text):
            other.live(tmp_path)
    manifest = json.loads((tmp_path / ".manifest").read_text())
    (tmp_path / ".manifest").write_text(json.dumps({**manifest, "format": folders.FORMAT + 1, "new": 1}))
    with pytest.raises(dl.LiveError, match=f"format {folders.FORMAT + 1}.*later version"):
        dl.Raft(1).live(tmp_path)


def describe_in_folder(cluster, path):
    """Write the manifest of a cluster, as its first start does."""
    folder, nodes = folders.Folder(path), _processes(cluster)
    folder.write(folders.Manifest(_identity(cluster), cluster._world.names, nodes, {}, cluster._stored_options()))
    folder.close()


INCOMPATIBLE = {
    dl.Raft: {
        "sessions": False,
        "session_limit": 5,
        "conf_effective": "apply",
        "learners": ["extra"],
        "quorums": {"n0": 2},
    },
    dl.Paxos: {"quorums": (1, 4)},
    dl.Pbft: {"quorum": 4, "checkpoint": 5},
    dl.Chain: {"arbiter": "flag", "cfg": 3},
    dl.PrimaryBackup: {"arbiter": None},
    dl.Dynamo: {"n": 2, "partitions": 16, "tokens": 2, "placement": "even", "racks": {"n0": "a"}, "versions": "vector"},
}


@pytest.mark.parametrize("system", INCOMPATIBLE)
def test_an_option_that_changes_the_meaning_of_the_data_is_refused_by_name(system, tmp_path):
    describe_in_folder(system(4), tmp_path)
    for name, value in INCOMPATIBLE[system].items():
        with pytest.raises(dl.LiveError, match=f" {name}="):
            system(4, **{name: value}).live(tmp_path)


@pytest.mark.parametrize(
    ("system", "options"),
    [
        (dl.Raft, {"heartbeat": "20ms", "compaction": 2, "read_mode": "read_index", "prevote": True, "seed": 5}),
        slow(dl.Paxos, {"timeout": "1s", "compaction": 2, "max_entries": 1}),
        slow(dl.Pbft, {"timeout": "1s", "read_only_optimization": True}),
        slow(dl.Chain, {"timeout": "1s", "replicate": "state", "reads": "any"}),
        slow(dl.PrimaryBackup, {"timeout": "1s", "replicate": "state", "detector": dl.Timeout("5s")}),
        slow(dl.Dynamo, {"timeout": "5s", "r": 1, "w": 1, "leaves": 4, "sloppy": False}),
    ],
)
def test_other_options_and_the_version_may_change(system, options, tmp_path, monkeypatch):
    for run, given in enumerate([{"timeout": "1s"}, options, {"timeout": "1s"}]):
        with system(1, **given).live(tmp_path) as cluster:
            result(cluster, cluster.client("ann").put(f"k{run}", run))
            for earlier in range(run + 1):
                assert result(cluster, cluster.client("ann").get(f"k{earlier}")) in (earlier, [earlier])
        monkeypatch.setattr(dl._core, "__version__", "99.0")


@pytest.mark.thorough
def test_missing_files_are_refused_by_name_until_their_node_is_wiped(tmp_path):
    with probes().live(tmp_path) as cluster:
        request(cluster, "a", "write", "b", 7)
    for name in (".boots", ".manifest"):
        (tmp_path / name).rename(tmp_path / "away")
        with pytest.raises(dl.LiveError, match=f"{name} is missing"):
            probes().live(tmp_path)
        (tmp_path / "away").rename(tmp_path / name)
    for _ in range(2):  # a refusal does not make the node a new one
        shutil.rmtree(tmp_path / "b")
        with pytest.raises(dl.LiveError, match=r"b/log .* missing"):
            probes().live(tmp_path)
    with probes().wipe("b").recover("b").live(tmp_path) as cluster:
        assert [request(cluster, node, "read")[0] for node in "ab"] == [7, None]


@pytest.mark.slow
@pytest.mark.parametrize("is_remote", [False, True])
def test_a_wiped_node_starts_empty_but_one_that_lost_its_folder_does_not(is_remote, tmp_path):
    folder, hosts = tmp_path / "folder", {"a": mock_ssh.host(tmp_path / "home")} if is_remote else None
    with probes().live(folder, hosts=hosts) as cluster:
        request(cluster, "a", "write", "b", 7)
        cluster.wipe("a")
    with probes().live(folder, hosts=hosts) as cluster:
        assert request(cluster, "a", "read")[0] is None
        shutil.rmtree(cluster.crash("a").process("a")["folder"])
        with pytest.raises(dl.LiveError, match=r"a/log .* missing"):
            cluster.recover("a")
        assert request(cluster.wipe("a").recover("a"), "a", "read")[0] is None


@pytest.mark.parametrize("has_manifest", [True, slow(False)])
def test_a_folder_opens_after_a_crash_during_its_creation(has_manifest, tmp_path):
    describe_in_folder(dl.Raft(1), tmp_path)
    if not has_manifest:
        (tmp_path / ".manifest").unlink()
    with dl.Raft(1).live(tmp_path) as raft:
        result(raft, raft.client("ann").put("x", 1))


@pytest.mark.slow
def test_a_damaged_log_is_refused_although_its_synced_length_is_lost(tmp_path):
    with probes().live(tmp_path) as cluster:
        for value in ("first", "second"):
            request(cluster, "a", "write", "b", value)
    (tmp_path / "a/synced").write_bytes(b"")
    (tmp_path / "a/log").write_bytes((tmp_path / "a/log").read_bytes().replace(b"first", b"worst"))
    with pytest.raises(dl.LiveError, match=r"a/log is damaged.*a/synced"):
        probes().live(tmp_path)


def test_the_parent_of_each_new_directory_is_synced(tmp_path, monkeypatch):
    synced = set()
    monkeypatch.setattr(os, "fsync", lambda descriptor: synced.add(os.fstat(descriptor).st_ino))
    folders.Folder(tmp_path / "runs" / "first").close()
    assert synced == {tmp_path.stat().st_ino, (tmp_path / "runs").stat().st_ino}


IMPORTING_PROGRAM = """
import os, sys
sys.path[1:1] = sys.argv[1:]
sys.path.append(os.getcwd())
import distlab as dl
from support import mock_ssh
from support.live_probes import probes, request
from pathlib import Path
with probes().live(hosts={"b": mock_ssh.host(Path.cwd())}) as cluster:
    request(cluster, "a", "read")
"""


@pytest.mark.thorough
def test_nodes_do_not_import_files_of_the_working_directory_that_the_owner_does_not(tmp_path):
    for module in ("types", "pickle", "ast", "select", "dataclasses"):
        (tmp_path / f"{module}.py").write_text("raise SystemExit('imported')")
    (tmp_path / "scripts").mkdir()
    (tmp_path / "scripts/main.py").write_text(IMPORTING_PROGRAM)
    command = [sys.executable, "scripts/main.py", Path(mock_ssh.__file__).parents[1]]
    subprocess.run(command, cwd=tmp_path, check=True, timeout=120)


def test_unrelated_files_are_left_alone(tmp_path):
    (tmp_path / "n0").mkdir()
    (log := tmp_path / "n0" / "log").write_bytes(b"mine")
    for path, text in ((tmp_path, "not from this cluster"), (log, "cannot be used"), (tmp_path / "\0", "null")):
        with pytest.raises(dl.LiveError, match=text):
            dl.Raft(1).live(path)
    assert log.read_bytes() == b"mine"


def test_a_damaged_manifest_gives_a_typed_error(tmp_path):
    folder, identity, rng = folders.Folder(tmp_path), {"nodes": ["a"]}, random.Random(1)
    folder.write(folders.Manifest(identity, ["a"], ["a"], {}))
    whole = (tmp_path / ".manifest").read_bytes()
    for _ in range(200):
        at = rng.randrange(len(whole))
        (tmp_path / ".manifest").write_bytes(whole[:at] + rng.choice([b"7", b"\xff", b"null"]) + whole[at + 1 :])
        with pytest.raises(dl.LiveError):
            folder.read(identity)
    folder.close()


def test_the_default_folder_is_on_a_disk_unless_tmpdir_is_set(tmp_path, monkeypatch):
    monkeypatch.setattr(folders, "_TEMPORARY_ON_DISK", tmp_path)
    monkeypatch.setattr(folders, "is_in_memory", lambda folder: folder != tmp_path)
    monkeypatch.delenv("TMPDIR", raising=False)
    (default := folders.Folder(None)).close()
    monkeypatch.setenv("TMPDIR", str(tmp_path.parent))
    (stated := folders.Folder(None)).close()
    assert default.path.parent == tmp_path != stated.path.parent


def test_a_folder_in_memory_gives_a_warning_and_a_dropped_cluster_frees_it(tmp_path, monkeypatch):
    device = tmp_path.stat().st_dev
    monkeypatch.setattr(folders, "_MOUNTS", tmp_path / "mounts")
    folders._MOUNTS.write_bytes(b"1 2 %d:%d / / rw - tmpfs none rw\n" % (os.major(device), os.minor(device)))
    with pytest.warns(RuntimeWarning, match="tmpfs"):
        pid = dl.Raft(1).live(tmp_path).process("n0")["pid"]
    gc.collect()
    assert not is_running(pid)
    folders.Folder(tmp_path).close()


@pytest.mark.thorough
@pytest.mark.parametrize("system", [dl.Raft, dl.Paxos])
def test_a_folder_reopens_with_the_same_weights_and_other_timing_rules(system, tmp_path):
    timeouts = {"n1": dl.Shifted("150ms", dl.Exponential("50ms")), "*": "1h"}
    rules = {"election_timeout": timeouts, "election_backoff": 2, "leader_waits_for_disk": True}
    with system(2, quorums={"n1": 2}, **rules).live(tmp_path) as cluster:
        result(cluster.crash("n0"), cluster.client("ann").put("x", 1))
    with system(2, quorums={"n1": 2}).live(tmp_path) as cluster:
        assert result(cluster, cluster.client("ann").get("x")) == 1


def test_a_folder_of_raft_that_records_no_quorums_had_majorities(tmp_path):
    describe_in_folder(dl.Raft(3), tmp_path)
    manifest = json.loads((tmp_path / ".manifest").read_text())
    del manifest["options"]["quorums"]
    (tmp_path / ".manifest").write_text(json.dumps(manifest))
    with pytest.raises(dl.LiveError, match="written with quorums=None"):
        dl.Raft(3, quorums=(3, 1)).live(tmp_path)
