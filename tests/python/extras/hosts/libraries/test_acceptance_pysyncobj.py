"""Tests that PySyncObj (Raft in a thread, on its own sockets) survives crashes, and shows a bug of its version 0.3.17.

The package is in the extra ``test-all``. It is imported in functions, because the default tier collects this file.
"""

import gc
import os
import time
from contextlib import contextmanager

import pytest

import distlab as dl
from support.tripwire import tripwire  # noqa: F401

# PySyncObj does not close its files.
pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore:unclosed file:ResourceWarning")]

NAMES = ["n0", "n1", "n2"]


@pytest.fixture(autouse=True)
def free_replicas():
    """Free the replicas that a test has referred to, while their warnings are still ignored."""
    yield
    gc.collect()


@contextmanager
def cluster(seed, **options):
    """Yield a cluster of three replicas, and their replicated dictionaries by name."""
    from pysyncobj import SyncObj, SyncObjConf, replicated

    class Store(SyncObj):
        def __init__(self, *arguments):
            super().__init__(*arguments)
            self.data = {}

        @replicated
        def put(self, key, value):
            self.data[key] = value

    stores = {}

    def main():
        me = dl.here()
        others = [f"{name}:4321" for name in NAMES if name != me.name]
        conf = SyncObjConf(journalFile=os.path.join(me.directory, "journal"), useFork=False, **options)
        store = stores[me.name] = Store(f"{me.name}:4321", others, conf)
        me.status = lambda: {"role": "leader" if store._isLeader() else "follower", "keys": len(store.data)}
        time.sleep(1e6)

    with dl.Hosts(dict.fromkeys(NAMES, main), seed=seed) as hosts:
        yield hosts.run_for("1s"), stores


def leader(hosts, but=None):
    def leaders():
        return [name for name in NAMES if name != but and hosts.status(name).get("role") == "leader"]

    assert hosts.run_until(leaders)
    return leaders()[0]


def test_writes_survive_the_crash_of_each_leader_and_the_run_repeats():
    def run():
        with cluster(1) as (hosts, stores):
            for turn in range(3):
                name = leader(hosts.run_for("6s"))
                hosts.execute(name, lambda store, key: store.put(key, key, sync=True, timeout=5), stores[name], turn)
                hosts.crash(name, lose_unsynced=False).run_for("2s").recover(name)
            hosts.run_for("8s")
            assert all(it.data == {0: 0, 1: 1, 2: 2} for it in stores.values())
            return hosts.fingerprint

    assert run() == run()


def test_a_leader_that_was_cut_off_acknowledges_a_write_that_no_node_keeps():
    """It receives a snapshot in pieces, and applies the commit index of a piece to its own log."""
    from pysyncobj import FAIL_REASON

    def loses(seed):
        with cluster(seed, logCompactionMinEntries=20) as (hosts, stores):
            old, told = leader(hosts.run_for("2s")), []
            hosts.run_for("0.5s").isolate(old)
            hosts.execute(old, lambda: stores[old].put("lost", 1, callback=lambda _, error: told.append(error)))
            new = leader(hosts, but=old)
            hosts.execute(new, lambda: [stores[new].put(number, os.urandom(20_000)) for number in range(30)])
            hosts.run_for("1s").heal().run_for("10s")
            assert [hosts.status(name)["keys"] for name in NAMES] == [30] * 3
            return told == [FAIL_REASON.SUCCESS] and not any("lost" in it.data for it in stores.values())

    assert any(map(loses, range(8)))
