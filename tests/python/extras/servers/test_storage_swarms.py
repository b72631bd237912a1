"""Default swarms pass real storage engines in their safe configurations, and fail them in unsafe ones."""

import importlib
import os
import sys

import pytest

import distlab as dl
import etcd_cluster
from support.host_commands import printed, python
from support.server_runs import LAN
from support.servers import require
from support.tiers import scaled

pytestmark = pytest.mark.slow

CRASHES = ("crash", "torn_crash", "process_crash")
RUNS = int(os.environ.get("DISTLAB_CAMPAIGN_RUNS", scaled(5, 22)))

SQLITE = """
import sqlite3
db = sqlite3.connect("db")
db.executescript('''PRAGMA synchronous = {1}; PRAGMA journal_mode = {0}; PRAGMA wal_autocheckpoint = 50;
    CREATE TABLE IF NOT EXISTS store (key PRIMARY KEY, value)''')
assert db.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
get = dict(db.execute("SELECT * FROM store")).get
def commit(rows):
    with db:
        db.executemany("REPLACE INTO store VALUES (?, ?)", rows)
"""
LMDB = """
import lmdb
db = lmdb.open("db", sync={})
with db.begin() as transaction:
    get = dict(transaction.cursor()).get
def commit(rows):
    with db.begin(write=True) as transaction:
        transaction.cursor().putmulti(rows)
"""
LEVELDB = """
import plyvel
db = plyvel.DB("db", create_if_missing=True, write_buffer_size=65536)
get = db.get
def commit(rows):
    with db.write_batch(sync={}) as batch:
        for row in rows:
            batch.put(*row)
"""
WORKLOAD = """
import time
[value] = {get(key, b"0") for key in (b"a", b"b", b"c")}
version = int(value[:8])
assert not version or value == value[:8] * 400
print("found", version, flush=True)
while True:
    time.sleep(0.1)
    version += 1
    commit([(key, b"%08d" % version * 400) for key in (b"a", b"b", b"c")])
    print("committed", version, flush=True)
"""
ENGINES = {
    "sqlite journal": ("sqlite3", SQLITE.format("DELETE", "EXTRA"), SQLITE.format("MEMORY", "FULL")),
    "sqlite wal": ("sqlite3", SQLITE.format("WAL", "FULL"), SQLITE.format("WAL", "NORMAL")),
    "lmdb": ("lmdb", LMDB.format(True), LMDB.format(False)),
    "leveldb": ("plyvel", LEVELDB.format(True), LEVELDB.format(False)),
}
"""The module of each engine, and its safe and unsafe program."""


def keeps_commits(hosts):
    """Check that no start lost a commit. One that was found after a kill, but never acknowledged, may still be lost."""
    committed = 0
    for event, version in map(str.split, hosts.log("db").splitlines()):
        assert int(version) >= committed, f"{event} {version} after the commit of {committed}"
        committed = int(version) if event == "committed" else committed


def verify(make, is_safe, **options):
    found = dl.swarm(make, RUNS if is_safe else 30, max_failures=1, **options)
    if is_safe:
        assert found.ok, str(found.failures[0])
        assert not found.vacuous and found.untried.has_lost_data and found.coverage["host crashed at a file operation"]
    else:
        assert found.failures and found.failures[0].plan
    print(found, *(failure.detail for failure in found.failures))


@pytest.mark.parametrize("is_safe", [True, False])
@pytest.mark.parametrize("engine", ENGINES)
def test_an_embedded_engine_passes_only_if_it_is_safe(engine, is_safe, tmp_path):
    module, safe, unsafe = ENGINES[engine]
    require(modules=[module])
    opening = f"import sys; sys.path = {sys.path}\n{safe if is_safe else unsafe}"
    with dl.Hosts({"a": None}) as setup:  # LMDB does not sync the header of a new database
        printed(setup, python(opening))
        disk = setup.save_disk("a", tmp_path)

    def make(seed):
        hosts = dl.Hosts({"db": python(opening, WORKLOAD)}, files=disk, seed=seed)
        hosts.tolerance = dl.Tolerance(CRASHES, most_down=1)
        return hosts

    verify(make, is_safe, until="4s", check=keeps_commits)


def served(programs, client, seed, **options):
    hosts = dl.Hosts(programs, client=client, timeout="3s", seed=seed, network=LAN, **options)
    load = {"clients": 3, "keys": 4, "think": "200ms"}
    hosts.tolerance = dl.Tolerance(CRASHES, most_down=len(programs), consistent="linearizable", load=load)
    return hosts


@pytest.mark.parametrize("is_safe", [True, False])
def test_postgres_passes_only_with_fsync(is_safe, tmp_path):
    require("initdb", "postgres", modules=["pg8000"])
    example = importlib.import_module("postgres_cluster")
    with dl.Hosts({"n1": example.command()}) as setup:
        setup.run(until="10s").execute("n1", lambda: example.Client().read("x"))
        disk = setup.crash("n1").save_disk("n1", tmp_path)
    programs = {"n1": example.command(f"fsync={is_safe}")}
    verify(lambda seed: served(programs, example.Client, seed, files={"n1": disk}).run(until="1s"), is_safe, until="6s")


@pytest.mark.parametrize("is_safe", [True, False])
def test_etcd_passes_only_with_fsync(is_safe):
    require("etcd")
    names, flags = etcd_cluster.MEMBERS, [f"--unsafe-no-fsync={not is_safe}"]
    programs = {name: etcd_cluster.command(name, names, *flags) for name in names}
    verify(lambda seed: served(programs, etcd_cluster.Client, seed).run(until="4s"), is_safe, until="10s")
