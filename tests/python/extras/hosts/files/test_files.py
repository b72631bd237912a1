"""The effect of crashes on the files in a host's folder, and the time and faults of ``fsync``."""

import asyncio
import io
import logging
import mmap
import os
import shutil
import socket
import sqlite3
import tempfile
import threading
import time
from contextlib import closing
from pathlib import Path

import numpy as np
import pytest

import distlab as dl
from support.descriptors import open_descriptors
from support.platforms import WINDOWS, about


def home():
    return Path(dl.here().directory)


def contents():
    return {it.relative_to(home()).as_posix(): it.read_bytes() for it in home().rglob("*") if it.is_file()}


def put(name, data, mode="wb", sync=True):
    with open(home() / name, mode) as file:
        file.write(data)
        file.flush()
        if sync:
            os.fsync(file)


def on_loop(function):
    async def program():
        return function()

    return program


def restarted(hosts, **crash):
    return hosts.crash("a", **crash).recover("a").execute("a", contents)


def once(program):
    return lambda: program() if dl.here().incarnation == 1 else None


def after_crash(program, seed=0, **crash):
    with dl.Hosts({"a": once(program)}, seed=seed) as hosts:
        return restarted(hosts.run_for("1s"), **crash)


def lock(file):
    if WINDOWS:
        import msvcrt

        msvcrt.locking(file.fileno(), msvcrt.LK_LOCK, 1)
    else:
        import fcntl

        fcntl.flock(file, fcntl.LOCK_EX)


def half_synced():
    put("log", b"synced ")
    put("log", b"flushed", "ab", sync=False)


# -- ways to write ----------------------------------------------------------------------------------------


def with_descriptors():
    descriptor = os.open(home() / "f", os.O_CREAT | os.O_WRONLY)
    os.write(descriptor, b"old")
    os.fsync(descriptor)
    os.lseek(descriptor, 1, os.SEEK_SET)
    os.write(os.dup(descriptor), b"more")


def with_an_appending_descriptor():
    put("f", b"old")
    os.write(os.open(home() / "f", os.O_APPEND | os.O_WRONLY), b"more")


def with_a_temporary_file():
    with tempfile.TemporaryFile(dir=home()) as scratch, tempfile.NamedTemporaryFile(dir=home(), delete=False) as file:
        scratch.write(b"scratch")
        file.write(b"old")
        file.flush()
        os.fsync(file)
        file.write(b"new")
    shutil.move(file.name, home() / "f")


def with_a_copy_of_metadata():
    put("f", b"old")
    shutil.copy2(__file__, home() / "f")


def with_a_read_only_file():
    put("f", b"old")
    put("f", b"new", sync=False)
    os.chmod(home() / "f", 0o444)


def with_a_lock():
    put("f", b"old")
    with open(home() / "f", "r+b", buffering=0) as file:
        lock(file)
        file.write(b"new")
        time.sleep(100)


def with_a_full_sync():
    import fcntl

    with open(home() / "f", "wb", buffering=0) as file:
        file.write(b"old")
        fcntl.fcntl(file, fcntl.F_FULLFSYNC)
        file.write(b"new")


def with_vectors_and_offsets():
    descriptor = os.open(home() / "f", os.O_CREAT | os.O_WRONLY)
    os.writev(descriptor, [b"o", b"ld"])
    getattr(os, "fdatasync", os.fsync)(descriptor)
    os.pwrite(descriptor, b"NE", 1)
    os.write(os.dup(descriptor), b"more")


def with_a_folders_descriptor():
    folder = os.open(home(), os.O_RDONLY)
    put("g", b"old")
    os.rename("g", "f", src_dir_fd=folder, dst_dir_fd=folder)
    os.fsync(folder)
    with open("f", "w", opener=lambda path, flags: os.open(path, flags, dir_fd=folder)) as file:
        file.write("new")


def with_a_relative_path():
    put("f", b"old")
    os.chdir(home().parent)
    Path(os.path.relpath(home() / "f")).write_text("new")


def with_a_raw_file():
    put("f", b"old")
    with io.FileIO(home() / "f", "r+") as file:
        file.write(b"N")


def with_truncation():
    put("f", b"old")
    with open(home() / "f", "r+b") as file:
        file.truncate(2)
        os.ftruncate(file.fileno(), 1)
    os.truncate(home() / "f", 0)


def with_a_copy():
    put("f", b"old")
    shutil.copyfile(__file__, home() / "f")


def with_a_moved_folder():
    (home() / "sub").mkdir()
    put("sub/f", b"old")
    if WINDOWS:  # which moves no folder with an open file
        os.rename(home() / "sub", home() / "moved")
        put("moved/f", b"new", "r+b", sync=False)
    else:
        with open(home() / "sub/f", "r+b", buffering=0) as file:
            os.rename(home() / "sub", home() / "moved")
            file.write(b"new")
    os.rename(home() / "moved/f", home() / "f")


def with_a_mapping():
    put("f", b"...", sync=False)
    with open(home() / "f", "r+b") as file, mmap.mmap(file.fileno(), 0) as memory:
        memory[:] = b"old"
        memory.flush()
        memory[:] = b"new"
        os.write(file.fileno(), b"N")


def with_synchronous_writes():
    os.write(os.open(home() / "f", os.O_CREAT | os.O_WRONLY | os.O_SYNC), b"old")
    put("f", b"new", sync=False)


def with_a_sync_by_a_reader():
    put("f", b"old", sync=False)
    with open(home() / "f", "rb") as file:
        os.fsync(file)
    put("f", b"new", sync=False)


@pytest.mark.parametrize(
    "program",
    [
        with_descriptors,
        with_an_appending_descriptor,
        with_a_temporary_file,
        with_a_copy_of_metadata,
        with_a_read_only_file,
        with_a_lock,
        pytest.param(with_a_full_sync, marks=about("fcntl.F_FULLFSYNC")),
        pytest.param(with_vectors_and_offsets, marks=about("os.pwrite")),
        pytest.param(with_a_folders_descriptor, marks=about("os.O_DIRECTORY")),
        with_a_relative_path,
        with_a_raw_file,
        with_truncation,
        with_a_copy,
        with_a_moved_folder,
        with_a_mapping,
        pytest.param(with_synchronous_writes, marks=about("os.O_SYNC")),
        with_a_sync_by_a_reader,
    ],
)
def test_a_power_loss_takes_a_file_back_to_its_last_sync(program):
    assert after_crash(program) == {"f": b"old"}
    assert after_crash(program, lose_unsynced=False) != {"f": b"old"}


def test_a_power_loss_undoes_what_the_text_mode_of_a_descriptor_has_changed():
    old = bytes(9000) + b"\x1a"

    def program():
        put("f", old)
        os.write(os.open(home() / "f", os.O_RDWR), b"\n" * 3000)

    assert after_crash(program) == {"f": old}


def holding_a_duplicate(path):
    with open(path, "rb") as file:
        return os.dup(file.fileno())


def holding_a_view(path):
    with open(path, "rb") as file:
        return memoryview(mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ))


def holding_a_query(path):
    path.unlink()
    database = sqlite3.connect(path.as_uri(), uri=True)
    database.executescript("create table t(x); insert into t values ('a'), ('b'), ('c')")
    return database.execute("select x from t"), database.blobopen("t", "x", 1)


@pytest.mark.filterwarnings("ignore:unclosed database")
@pytest.mark.parametrize("hold", [open, holding_a_duplicate, holding_a_view, holding_a_query, np.memmap])
def test_a_file_that_an_ended_incarnation_holds_can_be_deleted(hold):
    def program():
        (home() / "f").unlink(missing_ok=True)
        put("f", b"old")
        _held = hold(home() / "f")
        time.sleep(100)

    with dl.Hosts({"a": program}) as hosts:
        folder = hosts.crash("a").recover("a").wipe("a").recover("a").execute("a", home)
    assert not folder.parent.exists()


def test_a_mapped_array_outlives_a_crash_and_no_longer_writes_to_its_file():
    def program():
        put("f", b"old")
        put("f", b"er", "ab", sync=False)
        return np.memmap(home() / "f")

    with dl.Hosts({"a": None}) as hosts:
        array = hosts.execute("a", program)
        hosts.crash("a")
        array[0] = ord("O")
        assert hosts.recover("a").execute("a", contents) == {"f": b"old"}
    assert bytes(array) == b"Older"


def test_a_script_deletes_a_file_that_an_earlier_one_has_left_open():
    with dl.Hosts({"a": None}) as hosts:
        hosts.execute("a", """-c 'file = open("f", "w")'""")
        hosts.execute("a", """-c 'import os; os.remove("f")'""")
        assert hosts.execute("a", contents) == {}


def test_read_only_files_are_undone_wiped_and_deleted():
    async def program():
        with_a_read_only_file()
        time.sleep(10)
        os.open(home() / "ahead", os.O_CREAT | os.O_WRONLY, 0o444)

    with dl.Hosts({"a": once(program)}) as hosts:
        assert restarted(hosts.run_for("1s")) == {"f": b"old"}
        assert hosts.wipe("a").recover("a").execute("a", contents) == {}
        hosts.execute("a", with_a_read_only_file)
        folder = hosts.execute("a", home)
    assert not folder.parent.exists()


def test_a_power_loss_reaches_a_file_that_the_caller_has_open():
    with dl.Hosts({"a": once(half_synced)}) as hosts, open(hosts.execute("a", home) / "log", "rb"):
        assert restarted(hosts) == {"log": b"synced "}


def test_files_get_the_time_of_their_host():
    def ages():
        put("written", b"")
        put("touched", b"")
        time.sleep(1)
        put("written", b"x", "ab")
        time.sleep(1)
        (home() / "touched").touch()
        put("new", b"")
        time.sleep(1)
        return [time.time() - (home() / it).stat().st_mtime for it in ("written", "touched", "new")]

    with dl.Hosts({"a": None}) as hosts:
        assert hosts.execute("a", ages) == [2, 1, 1]


def test_each_incarnation_has_a_working_directory_of_its_own():
    def program():
        os.chdir(home())
        time.sleep(1)
        Path(dl.here().name).write_text("unsynced")

    outer = os.getcwd()
    with dl.Hosts({"a": once(program), "b": program}) as hosts:
        assert restarted(hosts.run_for("2s")) == {"a": b""}
        assert hosts.execute("b", os.listdir) == ["b"]
        assert hosts.execute("a", os.getcwd) == os.getcwd() == outer


def test_hard_links_stay_one_file():
    def program():
        put("f", b"old")
        os.link(home() / "f", home() / "g")
        put("g", b"new", sync=False)

    with dl.Hosts({"a": None}) as hosts:
        hosts.execute("a", program)
        assert restarted(hosts) == {"f": b"old", "g": b"old"}
        assert hosts.execute("a", lambda: (home() / "f").samefile(home() / "g"))


# -- kinds of crashes -------------------------------------------------------------------------------------


def test_a_power_loss_after_a_kill_still_loses_the_unsynced_rest():
    with dl.Hosts({"a": once(half_synced)}) as hosts:
        assert restarted(hosts, lose_unsynced=False) == {"log": b"synced flushed"}
        assert restarted(hosts.crash("a", lose_unsynced=False)) == {"log": b"synced "}


def test_scheduled_faults_and_faults_by_role_reach_the_files():
    def program():
        dl.here().status = lambda: {"role": "leader"}
        once(half_synced)()

    with dl.Hosts({"a": program}) as hosts:
        hosts.at("1s").crash("leader")
        assert hosts.run_for("2s").recover("a").execute("a", contents) == {"log": b"synced "}
        hosts.at("3s").wipe("a")
        assert hosts.run_for("2s").recover("a").execute("a", contents) == {}


def test_a_database_loses_nothing_and_is_not_locked_by_the_crashed_incarnation():
    def program():
        (home() / "db").touch()
        database = sqlite3.connect(home() / "db", isolation_level=None)
        database.executescript("create table t(x); insert into t values (1); begin exclusive; insert into t values (2)")
        time.sleep(100)

    def add_and_read():
        with closing(sqlite3.connect(home() / "db", timeout=0, isolation_level=None)) as database:
            database.execute("insert into t values (3)")
            return database.execute("select x from t").fetchall()

    with dl.Hosts({"a": once(program)}) as hosts:
        assert hosts.crash("a").recover("a").execute("a", add_and_read) == [(1,), (3,)]


@pytest.mark.parametrize("is_shared", [False, True])
def test_a_crash_releases_a_lock_and_a_thread_waits_for_one_in_simulated_time(tmp_path, is_shared):
    (tmp_path / "lock").touch()

    def hold(seconds):
        with open(tmp_path / "lock") if is_shared else open(home() / "lock", "a") as file:
            lock(file)
            time.sleep(seconds)

    with dl.Hosts({"a": lambda: hold(100 if dl.here().incarnation == 1 else 2)}) as hosts:
        hosts.crash("a").recover("a").execute("a", hold, 0)
        assert hosts.now == pytest.approx(2, abs=0.02)


def test_a_handler_of_a_crashed_incarnation_in_a_shared_logger_writes_nowhere():
    logger = logging.Logger("shared")

    def program():
        logger.addHandler(logging.FileHandler(home() / "log"))
        logger.warning("incarnation %d", dl.here().incarnation)

    with dl.Hosts({"a": program}) as hosts:
        assert restarted(hosts, lose_unsynced=False)["log"].splitlines() == [b"incarnation 1", b"incarnation 2"]
    for handler in logger.handlers:
        handler.close()


def test_crashed_incarnations_keep_few_descriptors_open():
    def program():
        os.open(home() / "raw", os.O_CREAT | os.O_WRONLY)
        with open(home() / "buffered", "ab") as file:
            file.write(b"only in a buffer")
            time.sleep(100)

    before = open_descriptors()
    with dl.Hosts({"a": program}) as hosts:
        for _ in range(40):
            hosts.crash("a", lose_unsynced=False).recover("a")
        assert open_descriptors() < before + 25
        assert hosts.execute("a", contents) == {"raw": b"", "buffered": b""}
    assert open_descriptors() <= before


# -- syncs ------------------------------------------------------------------------------------------------

both_ways = pytest.mark.parametrize("run", [lambda it: it, on_loop], ids=["thread", "loop"])


def timed_syncs():
    start = time.monotonic()
    for _ in range(3):
        put("f", b"x", "ab")
    return time.monotonic() - start


@both_ways
def test_a_sync_takes_the_time_of_the_disk(run):
    with dl.Hosts({"a": None}, disk=dl.Disk(sync=("1ms", "9ms"))) as hosts:
        assert hosts.execute("a", run(timed_syncs)) == pytest.approx(hosts.now)
        assert 0.003 < hosts.now < 0.027
        assert hosts.metrics["syncs"] == 3
    with dl.Hosts({"a": None}) as hosts:
        assert hosts.execute("a", run(timed_syncs)) == 0
        assert hosts.disk_slow("a", extra="1s").execute("a", run(timed_syncs)) == pytest.approx(3)


@both_ways
@pytest.mark.parametrize("lose_unsynced", [True, False])
def test_a_crash_during_a_sync_loses_it_and_all_that_follows(run, lose_unsynced):
    def program():
        put("state", b"old")
        put("new", b"new")
        os.replace(home() / "new", home() / "state")
        put("state", b"er", "ab")
        (home() / "later").mkdir()
        put("later/f", b"")

    with dl.Hosts({"a": once(run(program))}, disk=dl.Disk(sync="1s")) as hosts:
        found = restarted(hosts.run_for("1.5s"), lose_unsynced=lose_unsynced)
        assert found == {"state": b"old", "new": b"" if lose_unsynced else b"new"}
        assert restarted(hosts.run_for("5s")) == found  # the system completes the sync of a killed process


def test_a_sync_ahead_of_the_simulator_is_lost():
    async def program():
        put("f", b"old")
        time.sleep(10)
        put("f", b"new")
        os.remove(home() / "f")

    assert after_crash(program) == after_crash(program, lose_unsynced=False) == {"f": b"old"}


@both_ways
def test_what_follows_a_sync_on_a_slow_disk_leaves_only_when_it_is_durable(run):
    heard = []

    def ear():
        with socket.socket(type=socket.SOCK_DGRAM) as sock:
            sock.bind(("0.0.0.0", 5))
            while True:
                heard.append(sock.recv(10))

    def write():
        with socket.socket(type=socket.SOCK_DGRAM) as sock:
            for word in (b"before", b"between"):
                sock.sendto(word, ("ear", 5))
                put("f", word)
            sock.sendto(b"after", ("ear", 5))

    with dl.Hosts({"ear": ear, "a": None}, disk=dl.Disk(sync="1s")) as hosts:
        with pytest.raises(TimeoutError):
            hosts.disk_slow("a", extra="10s").execute("a", run(write), timeout="10s")
        assert heard == [b"before"]
        hosts.run_for("1.5s")
        assert heard == [b"before", b"between"]
        hosts.run_for("11s")
        assert heard == [b"before", b"between", b"after"]


def test_the_loop_and_other_threads_go_on_while_a_thread_syncs():
    async def ask():
        threading.Thread(target=put, args=("f", b"x")).start()
        await asyncio.sleep(0.1)
        with socket.socket(type=socket.SOCK_DGRAM) as sock:
            sock.sendto(b"", ("b", 5))

    with dl.Hosts({"a": None, "b": None}, disk=dl.Disk(sync="9s")) as hosts:
        hosts.execute("a", ask)
        assert (hosts.now, hosts.metrics["sent"]) == (pytest.approx(0.1), 1)


@both_ways
def test_disks_that_acknowledge_too_early_lose_synced_writes(run):
    write = run(lambda: put("f", b"x", "ab"))
    with dl.Hosts({"a": None}) as hosts:
        hosts.execute("a", write)
        hosts.disk_lies("a").execute("a", write)
        assert restarted(hosts.run_for("1s")) == {"f": b"x"}
    with dl.Hosts({"a": None}, disk=dl.Disk(sync="1s", fsync=False)) as hosts:
        hosts.execute("a", write)
        assert hosts.now == 0
        hosts.run_for("2s").execute("a", write)
        assert restarted(hosts) == {"f": b"x"}


@pytest.mark.parametrize(
    ("call", "error"),
    [
        (lambda: os.fsync("f"), TypeError),
        (lambda: os.fsync(-1), ValueError),
        (lambda: os.fsync(999_999), OSError),
        (lambda: os.open(home() / "no/f", os.O_CREAT | os.O_WRONLY), FileNotFoundError),
        (lambda: os.rename(home() / "no", home() / "f"), FileNotFoundError),
        (lambda: os.remove(None), TypeError),
        (lambda: os.mkdir(home()), FileExistsError),
        (lambda: os.write(1, "text"), TypeError),
    ],
)
def test_bad_arguments_raise_what_the_real_functions_raise(call, error):
    with dl.Hosts({"a": None}) as hosts, pytest.raises(error):
        hosts.execute("a", call)
