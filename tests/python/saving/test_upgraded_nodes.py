"""Tests that the nodes which version 0.8.0 has stored keep their settings and their refused writes."""

import tarfile

import pytest

import distlab as dl
from support.paths import RELEASES

FILES = RELEASES / "9bf3d0a4" / "files"


def loaded(name):
    return dl.load(FILES / "saves" / f"{name}.distlab")


def disk_of(store, node="n0"):
    return store.state(node)["disk"]["dynamo"]


def done(cluster, op):
    assert cluster.run_until(op, timeout="1min")
    return op


def test_a_new_client_of_a_loaded_rpc_cluster_hedges_like_the_saved_ones():
    rpc = loaded("rpc-hedges")
    assert done(rpc, rpc.client("new").call("Counter.Add", 1)).attempts == 4


def test_refused_writes_are_not_gossiped_after_a_restart():
    store = loaded("dynamo-refused-writes")
    store.manual = False
    store.crash("n0").recover("n0").run_for("10s")
    assert [len(disk_of(store, node)["refused"]) for node in ("n0", "n1")] == [2, 0]
    assert disk_of(store, "n0")["facts"] == disk_of(store, "n1")["facts"] == {}


@pytest.mark.parametrize(("wait", "refusals"), [(0, 0), ("10ms", 1)])
def test_a_crash_undoes_a_refusal_until_its_sync_ends(wait, refusals):
    store = loaded("dynamo-refusal-in-a-sync")
    assert len(disk_of(store)["refused"]) == 1
    assert len(disk_of(store.run_for(wait).crash("n0"))["refused"]) == refusals


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:.*is in memory:RuntimeWarning")
def test_a_live_log_keeps_its_refusal_when_new_refusals_and_members_follow(tmp_path):
    with tarfile.open(FILES / "live" / "dynamo-refusals.tar.xz") as archive:
        for member in archive:
            (path := tmp_path / member.name).parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(archive.extractfile(member).read())
    cluster = dl.Dynamo(3, r=3, w=3, hints="off", partitions=8, leaves=4, tokens=4, placement="hashed", timeout=0.3)
    with cluster.live(tmp_path) as store:
        (first,) = disk_of(store)["refused"].items()
        eve = store.crash("n2").client("eve")
        # A server that has restarted refuses no write until the earlier requests have timed out.
        assert any(done(store.run_for(0.3), eve.put("a", 1, node="n0")).status == "fail" for _ in range(100))
        store.join("n3")
        assert store.run_until(lambda _: disk_of(store)["facts"], timeout="1min")
        done(store, eve.get("a", node="n0"))  # its response waits for the sync
        written = disk_of(store)["refused"]
    with cluster.live(tmp_path) as store:
        assert disk_of(store)["refused"] == written
        assert disk_of(store)["facts"]
    assert len(written) == 2
    assert first in written.items()
