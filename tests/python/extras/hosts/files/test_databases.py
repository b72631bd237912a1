"""Embedded databases in their safe configurations survive torn crashes, also in their first start."""

import os
import shutil
import sqlite3
import sys
from contextlib import closing

import pytest

import distlab as dl
from support.platforms import needs
from support.tiers import slow

SQLITE = """
import sqlite3
db = sqlite3.connect("data/db", isolation_level=None)
db.executescript("pragma synchronous={}; pragma journal_mode={}; create table if not exists t(key, value)")
values = [value for (value,) in db.execute("select value from t")]
def put(key): db.execute("insert into t values (?, ?)", (key, VALUE))
"""
LMDB = """
import lmdb
db = lmdb.open("data")
with db.begin() as reading: values = [value for _, value in reading.cursor()]
def put(key):
    with db.begin(write=True) as writing: writing.put(key, VALUE)
"""
LEVELDB = """
import plyvel
db = plyvel.DB("data", create_if_missing=True)
values = [value for _, value in db]
def put(key): db.put(key, VALUE, sync=True)
"""
STORES = {
    "sqlite3 journal": SQLITE.format("extra", "delete"),
    "sqlite3 wal": SQLITE.format("full", "wal"),
    "lmdb": LMDB,
    "plyvel": LEVELDB,
}
PROGRAM = """
import os
VALUE = b"v" * 6000
os.makedirs("data", exist_ok=True)
{}
assert set(values) <= {{VALUE}}
print(len(values), flush=True)
for count in len(values) + 1, len(values) + 2:
    put(bytes([count]))
    print(count, flush=True)
db.close()
"""


def files_of(store):
    pytest.importorskip(store.split()[0])
    return {"store.py": PROGRAM.format(STORES[store])}


def counts(hosts):
    return list(map(int, hosts.log("a", times=False).split()))


@pytest.mark.parametrize("file_system", ["linux", "posix"])
@pytest.mark.parametrize("store", STORES)
def test_a_library_in_a_python_host_loses_nothing(store, file_system):
    for seed in range(4):
        with dl.Hosts({"a": "store.py"}, files=files_of(store), file_system=file_system, seed=seed) as hosts:
            assert counts(hosts.run_for("1s").crash("a", torn=True).recover("a").run_for("1s")) == [0, 1, 2, 2, 3, 4]


@pytest.mark.parametrize("store", STORES)
def test_a_library_leaves_the_real_working_directory_as_it_is(store, tmp_path, monkeypatch):
    def read_all():
        return {path: path.read_bytes() for path in tmp_path.rglob("*") if path.is_file()}

    def program():
        exec(source, {})

    source = files_of(store)["store.py"].replace('os.makedirs("data", exist_ok=True)', "")
    monkeypatch.chdir(tmp_path)
    os.mkdir("data")
    program()
    before = read_all()
    with dl.Hosts({"a": program, "b": program}) as hosts:
        assert counts(hosts.run_for("1s").crash("a").recover("a").run_for("1s")) == [2, 3, 4, 4, 5, 6]
    assert read_all() == before


def test_a_database_that_python_has_put_in_place_keeps_its_commits():
    def execute(name, statement):
        with closing(sqlite3.connect(name, isolation_level=None)) as database:
            return database.execute(statement).fetchall()

    def program():
        execute("template", "create table t as select 1 as x")
        os.mkdir("new")
        shutil.copy2("template", "new/copy")
        os.rename("new/copy", "new/db")
        os.rename("new", "data")
        execute("data/db", "update t set x = 2")
        os.utime("data/db")

    with dl.Hosts({"a": None}, files={}, seed=1) as hosts:
        for _ in range(5):
            hosts.wipe("a").recover("a").execute("a", program)
            assert hosts.crash("a", torn=True).recover("a").execute("a", execute, "data/db", "select x from t") == [
                (2,)
            ]


@needs("the tracer")
@pytest.mark.parametrize("store", list(map(slow, STORES)))
def test_a_command_survives_a_torn_crash_in_each_sync(store):
    def make(seed):
        return dl.Hosts(
            {"a": [sys.executable, "-B", "store.py"]}, files=files_of(store), disk=dl.Disk(sync="1s"), seed=seed
        )

    with make(0) as hosts:
        syncs = hosts.run_for("25s").metrics["syncs"]
    for seed in range(24):
        with make(seed) as hosts:
            if store == "plyvel":  # LevelDB 1.22 does not sync its first manifest: google/leveldb#189
                hosts.run_for("0.5s").execute("a", ["sync"])
            for seconds in seed % (syncs + 1), seed % 5:
                hosts.run_for(seconds + 0.5).crash("a", torn=True).recover("a")
            found = counts(hosts.run_for("25s"))
        assert len(found) >= 3 and found == sorted(found), seed


@pytest.mark.parametrize("is_killed_first", [False, True])
def test_a_commit_ahead_of_the_simulator_keeps_the_file_that_was_synced_before_it(is_killed_first):
    async def program():
        with closing(sqlite3.connect("db", isolation_level=None)) as database:
            if database.execute("pragma user_version").fetchone() == (1,):
                assert os.path.getsize("blob") == 1
            with open("next", "wb", buffering=0) as file:
                file.write(b"x")
                os.fsync(file)
            os.replace("next", "blob")
            database.execute("pragma user_version = 1")

    with dl.Hosts({"a": program}, files={}, disk=dl.Disk(sync="1s")) as hosts:
        hosts.run_for("0.5s").crash("a", lose_unsynced=not is_killed_first).crash("a").recover("a").run_for("2s")


def test_files_of_c_code_leave_no_verdict_unless_they_are_spared():
    def swarm(**stated):
        def make(seed):
            hosts = dl.Hosts({"a": "store.py"}, files=files_of("sqlite3 journal"), seed=seed)
            hosts.tolerance = dl.Tolerance(("crash",), most_down=1, **stated)
            return hosts

        return dl.swarm(make, 2, until="1s", check=lambda hosts: not hosts.errors)

    found = swarm()
    assert found.ok is None and "spared_files=['data/db']" in found.doubts[0]
    assert swarm(spared_files=["data/db"]).ok is True
