"""The folder of a live cluster: locking, reopening, and refusing the files of others."""

import gc
import os
import random

import pytest

import distlab as dl
from distlab.live import folder as folders
from support.live_probes import result
from support.processes import is_running
from support.tiers import slow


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


def test_the_folder_of_another_cluster_is_refused(tmp_path, monkeypatch):
    with dl.Raft(1).live(tmp_path) as raft:
        raft.client("ann")
        with pytest.raises(dl.LiveError, match="locked"):
            dl.Raft(1).live(tmp_path)
    others = {"protocol": dl.Chain(1), "nodes": dl.Raft(2), "machine": dl.Raft(1, machine="lock"), "bob": dl.Raft(1)}
    others["bob"].client("bob")
    for text, other in others.items():
        with pytest.raises(dl.LiveError, match=text):
            other.live(tmp_path)
    monkeypatch.setattr(dl._core, "__version__", "99.0")
    with pytest.raises(dl.LiveError, match="version"):
        dl.Raft(1).live(tmp_path)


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


def test_a_folder_in_memory_gives_a_warning_and_a_dropped_cluster_frees_it(tmp_path, monkeypatch):
    device = tmp_path.stat().st_dev
    monkeypatch.setattr(folders, "_MOUNTS", tmp_path / "mounts")
    folders._MOUNTS.write_bytes(b"1 2 %d:%d / / rw - tmpfs none rw\n" % (os.major(device), os.minor(device)))
    with pytest.warns(RuntimeWarning, match="tmpfs"):
        pid = dl.Raft(1).live(tmp_path).process("n0")["pid"]
    gc.collect()
    assert not is_running(pid)
    folders.Folder(tmp_path).close()
