"""The crash model and the faults of disks are the same for threads, the host's own loop and commands."""

import errno
import mmap
import os
import random
import re
from pathlib import Path

import pytest

import distlab as dl
from support.disk_reference import WRITES, File, ReferenceDisk
from support.file_steps import KINDS, Runner, Step, after_crash, tree
from support.platforms import WINDOWS, about, exists
from support.tiers import scaled, slow

syncs_directories = about("os.O_DIRECTORY")


@pytest.fixture(scope="module", params=KINDS)
def run(request, tmp_path_factory):
    return Runner(request.param, tmp_path_factory.mktemp("steps"))


def host(files=(), **options):
    return dl.Hosts({"a": None}, files=dict(files), **{"seed": 1} | options)


def losses(hosts):
    return [text for _, text in hosts._site.hosts["a"].disk.losses[-1][1]]


# -- the reference ----------------------------------------------------------------------------------------


def random_step(rng, paths):
    files = [path for path, one in paths.items() if isinstance(one, File)]
    folders = [path for path in paths if path not in files]
    parent = rng.choice(["", *(f"{folder}/" for folder in folders)])
    name, folder = parent + rng.choice("ab"), parent + rng.choice("de")
    file, old = rng.choice([name, *files]), rng.choice([folder, *folders])
    offset, length = (rng.choice([0, 1, 4095, 4096, rng.randrange(20_000)]) for _ in range(2))
    change = rng.choice([*WRITES, "ftruncate", "truncate", "punch", *["fallocate"] * exists("os.posix_fallocate")])
    weights = {
        Step(change, file, offset, length or 2, rng.randrange(1, 256)): 10,
        Step(rng.choice(["fsync", "fdatasync"]), file): 2,
        Step("idle" if WINDOWS else rng.choice(["sync", "idle"])): 0.4,
        Step("dirsync", rng.choice([".", *folders])): not WINDOWS,
        Step("rename", file, other=name): 3 * (file in paths and paths[file] is not paths.get(name)),
        Step("link", file, other=name): 2 * (file in paths and name not in paths),
        Step("unlink", file): 2 * (file in paths),
        Step("mkdir", folder): folder not in paths,
        Step("rmdir", old): 3 * (old in paths and not any(path.startswith(f"{old}/") for path in paths)),
        Step("rename", old, other=folder): 3 * (old in paths and folder not in paths and not folder.startswith(old)),
    }
    return rng.choices(list(weights), list(weights.values()))[0]


@pytest.mark.thorough
@pytest.mark.parametrize("seeds", [range(4), slow(range(4, 100))])
def test_random_calls_and_crashes_agree_with_the_reference(run, seeds):
    for seed in seeds:
        rng, story, file_system = random.Random(seed), [], ["linux", "posix"][seed % 2]
        reference = ReferenceDisk(file_system)
        with host(seed=seed, file_system=file_system, disk=dl.Disk(sync=rng.choice(["0s", "1ms"]))) as hosts:
            for _ in range(6):
                steps = []
                for _ in range(rng.randrange(14)):
                    steps.append(random_step(rng, reference.paths()))
                    reference.apply(steps[-1])
                crash = rng.choice([{}, {"torn": True}, {"torn": True}, {"lose_unsynced": False}])
                run(hosts, steps)
                if rng.random() < 0.2:
                    hosts.crash("a", lose_unsynced=False)
                story, found = [*story, *map(tuple, steps), crash], after_crash(hosts, **crash)
                is_allowed = reference.allows(found, **crash)
                assert is_allowed, f"seed {seed} loses {losses(hosts)} after {story}"
                if "lose_unsynced" not in crash:
                    reference.restart(found, {path: hosts.execute("a", os.stat, path).st_ino for path in found})


# -- the states that are reached --------------------------------------------------------------------------


def shape(found):
    """Return names and contents as text, with one letter for each run of equal bytes, and 0 for zeros."""
    texts = (name + ("/" if data is None else f"={data.decode()}") for name, data in found.items())
    return re.sub(r"(.)\1+", r"\1", ",".join(texts).replace("\0", "0"))


OLD, POSIX = {"f": "o"}, {"file_system": "posix"}
REPLACE = "write g; fsync g; rename g f"
STATES = {
    "rewrite in place": (OLD, "o_trunc f", "f=o f= f=0 f=n", {}),
    "missing pages": (OLD, "append f 0 5000", "f=o f=on f=o0 f=on0 f=o0n", {}),
    "short append": ({"f": "o" * 4000}, "append f 0 200", "f=o f=on f=o0", {}),
    "short append, posix": ({"f": "o" * 4000}, "append f 0 200", "f=o f=on f=o0 f=on0 f=o0n", POSIX),
    "torn overwrite": ({"f": "o" * 1024}, "write f 0 1024", "f=o f=n f=on f=no", {}),
    "atomic sector": ({"f": "o" * 512}, "write f 0 512", "f=o f=n", {}),
    "first pages": ({}, "fsync f; write f 0 8192", "f= f=n", {}),
    "two files": ({"f": "o", "g": "o"}, "write f; write g", "f=o,g=o f=n,g=o f=o,g=n f=n,g=n", {}),
    "rename before data": ({"f": "o", "g": "x"}, "write g; rename g f", "f=o,g=x f=o,g=n f=x f=n", {}),
    "rename": (OLD, REPLACE, "f=o,g=n f=n", {}),
    "creation": (OLD, "truncate g", "f=o f=o,g=", {}),
    "synced creation": ({}, "mkdir d; write d/f; fsync d/f", "d/,d/f=n", {}),
    "link": (OLD, "link f g; unlink f", "f=o f=o,g=o g=o", {}),
    "removals": ({"f": "o", "d/g": "x"}, "unlink d/g; rmdir d", "d/,d/g=x,f=o d/,f=o f=o", {}),
    "one directory": (OLD, "mkdir d; rename f g", "f=o d/,f=o d/,g=o", {}),
    "one directory, posix": (OLD, "mkdir d; rename f g", "f=o g=o d/,f=o d/,g=o", POSIX),
    "two directories": ({"f": "o", "d/g": "x"}, "unlink f; unlink d/g", "d/,d/g=x,f=o d/,d/g=x d/,f=o d/", {}),
    "moved directory": ({"d/f": "o"}, "rename d e; rename e/f f", "d/,d/f=o e/,e/f=o e/,f=o", {}),
}
STATES_ON_UNIX = {
    "synced rename": (OLD, f"{REPLACE}; dirsync .", "f=n", {}),
    "sync of the renamed file": (OLD, f"{REPLACE}; fsync f", "f=o,g=n f=n", {}),
    "sync of the wrong directory": ({"d/f": "o"}, "unlink d/f; dirsync .", "d/ d/,d/f=o", {}),
    "sync of a moved directory": ({"d/f": "o"}, "unlink d/f; rename d e; dirsync e", "d/ e/", {}),
    "synced creation, posix": (OLD, "write g; fsync g", "f=o f=o,g=n", POSIX),
    "new directory, posix": (OLD, "mkdir d; write d/g; fsync d/g; dirsync d", "f=o d/,d/g=n,f=o", POSIX),
    "move to a new directory, posix": (OLD, "mkdir d; rename f d/f; dirsync d", "d/,d/f=o", POSIX),
    "symbolic link": (OLD, "symlink f g; dirsync .; unlink g", "f=o f=o,g=o", {}),
}


@pytest.mark.parametrize("case", [*STATES, *(pytest.param(case, marks=syncs_directories) for case in STATES_ON_UNIX)])
def test_torn_crashes_reach_exactly_the_allowed_states(run, case):
    (files, script, states, options), seen = (STATES | STATES_ON_UNIX)[case], []
    with host(files, **options) as hosts:
        while len(seen) < (scaled(6, 40) if set(states.split()) <= set(seen) else 200):
            seen.append(shape(after_crash(run(hosts.wipe("a").recover("a"), script), torn=True)))
    assert set(seen) == set(states.split())


def test_a_plain_crash_keeps_the_names_and_reports_its_losses(run):
    with host({"f": "old", "d/g": "old", "h": "x"}) as hosts:
        run(hosts, "write new 0 5; rename new f; truncate d/g; unlink h")
        assert after_crash(hosts) == {"d": None, "d/g": b"old", "f": b""}
        assert losses(hosts) == ["the truncation of d/g", "5 unsynced bytes of f, which is now empty"]


def test_a_torn_crash_reports_a_rename_if_it_loses_it_and_repeats_in_a_fork(run):
    with host(OLD) as hosts:
        for _ in range(6):
            found = after_crash(run(hosts, REPLACE), torn=True)
            assert losses(hosts) == ["the rename of g to f"] * ("g" in found)
        with run(hosts, "append f 0 60000").fork() as fork:
            assert after_crash(fork, torn=True) == after_crash(hosts, torn=True)


def test_every_operation_is_recorded(run):
    with host() as hosts:
        (disk := hosts._site.hosts["a"].disk.native).stop_at([], "", "", 0)
        run(hosts.run_for("1s"), "mkdir d; write d/f; fsync d/f; rename d/f f; link f g; truncate g; unlink g")
        expected = "mkdir d, create d/f, write d/f, sync d/f, rename f, link g, truncate g, remove g"
        assert set(disk.watched_operations()) == set(expected.split(", "))


@pytest.mark.parametrize("is_killed", [False, True])
def test_changes_are_written_back_after_30_seconds(run, is_killed):
    with host() as hosts:
        for seconds, torn, expected in (29, False, b""), (31, True, b"n"):
            run(hosts.run_for("100s").wipe("a").recover("a"), "write g; rename g f")
            if is_killed:
                hosts.crash("a", lose_unsynced=False)
            assert after_crash(hosts.run_for(seconds), torn=torn) == {"f": expected}


@pytest.mark.parametrize("calls", [("mmap", "msync"), pytest.param(("write", "o_sync"), marks=about("os.O_SYNC"))])
def test_a_sync_of_a_range_saves_only_its_pages(run, calls):
    rng, durable = random.Random(1), bytearray(3 * mmap.PAGESIZE + 9)
    with host({"f": bytes(durable)}, disk=dl.Disk(sync="1ms")) as hosts:
        for _ in range(scaled(3, 50)):
            steps = [
                Step(rng.choice(calls), "f", mmap.PAGESIZE * rng.randrange(4), 1, rng.randrange(256)) for _ in range(8)
            ]
            for step in (step for step in steps if step.call.endswith("sync")):
                durable[step.offset] = step.byte
            assert after_crash(run(hosts, steps)) == {"f": durable}, steps


def test_corruption_hits_the_last_changed_file_and_a_wipe_restores_the_first_files(run):
    with host({"z": "o"}) as hosts:
        run(hosts, "append z; fsync z; write b 0 2; fsync b; write c")
        assert after_crash(hosts, corrupt=True) == {"z": b"on", "b": b"n\x91", "c": b""}
        assert after_crash(run(hosts, "append z").wipe("a").recover("a")) == {"z": b"o"}


# -- faults and costs -------------------------------------------------------------------------------------


def error_of(run, hosts, script):
    with pytest.raises(OSError) as raised:  # noqa: PT011
        run(hosts, script)
    return errno.errorcode[raised.value.errno]


def test_a_full_disk_refuses_only_growth(run):
    with host({"f": "old", "g": "old", "d/h": ""}).disk_full("a") as hosts:
        for script in "append f", "write f 2 2", "write new", "mkdir e", "link f new", "o_trunc g":
            assert error_of(run, hosts, script) == "ENOSPC"
        assert error_of(run, hosts.crash("a").recover("a"), "append f") == "ENOSPC"
        assert error_of(run, hosts, "mkdir d") == "EEXIST"
        run(hosts, "write f 2; fsync f; truncate g 1; fsync g; unlink d/h; rmdir d; rename g h")
        assert after_crash(hosts) == {"f": b"oln", "h": b"o"}
        assert tree(run(hosts.disk_full("a", False), "append h"))["h"] == b"on"


def test_a_failed_write_changes_nothing(run):
    with host(OLD).disk_error("a", write=1, duration="1s") as hosts:
        assert error_of(run, hosts, "write f") == "EIO"
        assert tree(run(hosts, "fsync f")) == {"f": b"o"}
        assert tree(run(hosts.run_for("1s"), "write f")) == {"f": b"n"}


@pytest.mark.parametrize(
    ("retry", "expected"),
    [
        ("fsync f", "f=o0"),
        ("idle", "f=o0"),
        ("append f; fsync f", "f=o0n"),
        ("write f 0; fsync f", "f=n0"),
        ("write f 0 9000; fsync f", "f=n"),
        ("fsync f; write f 0 9000", "f=o0"),
        ("truncate f 1; append f; fsync f", "f=n"),
    ],
)
def test_after_a_failed_sync_only_the_pages_that_are_written_again_become_durable(run, retry, expected):
    with host(OLD).disk_error("a", sync=1) as hosts:
        assert error_of(run, hosts, "write f 0 9000; fsync f") == "EIO"
        assert shape(after_crash(hosts.disk_error("a", sync=0), lose_unsynced=False)) == "f=n"
        assert shape(after_crash(run(hosts, retry))) == expected
        assert ("whose sync had failed" in str(losses(hosts))) == ("0" in expected)


def test_a_sync_takes_the_time_of_its_bytes(run):
    with host(disk=dl.Disk(speed=10_000)) as hosts:
        assert run(hosts, "write f 0 20000; write g 0 50000").now < 0.1
        assert run(hosts, "fsync f; fsync f").now == pytest.approx(2, abs=0.1)
        assert run(hosts.disk_slow("a", factor=2), "fsync g").now == pytest.approx(12, abs=0.1)


def test_a_disk_that_acknowledges_falsely_loses_synced_writes(run):
    with host() as hosts:
        run(run(hosts, "append f; fsync f").disk_lies("a"), "append f; fsync f")
        assert after_crash(hosts) == {"f": b"n"}


@pytest.mark.thorough
def test_the_first_pages_of_a_renamed_file_tear_and_the_loss_is_described_truly():
    def save():
        Path("next").write_bytes(b"x" * 16384)
        os.replace("next", "f")

    seen = set()
    with host() as hosts:
        for _ in range(60):
            hosts.wipe("a").recover("a").execute("a", save)
            for data in after_crash(hosts, torn=True).values():
                seen.add(state := (0 in data, len(data) == 16384))
                assert ("zeros in their place" in "".join(losses(hosts))) == all(state)
    assert len(seen) == 4


def test_the_loss_of_a_mapping_counts_only_changed_bytes():
    def store():
        with open("f", "r+b") as file, mmap.mmap(file.fileno(), 0) as memory:
            memory[5000:5002] = b"xx"

    with host({"f": "o" * 9000}) as hosts:
        hosts.execute("a", store)
        assert after_crash(hosts) == {"f": b"o" * 9000} and losses(hosts) == ["2 unsynced bytes of f"]


@about("os.RWF_DSYNC")
def test_the_flags_of_pwritev_sync_and_append():
    def write():
        with open("f", "r+b") as file:
            os.pwritev(file.fileno(), [b"n"], 0, os.RWF_DSYNC)
            os.pwritev(file.fileno(), [b"x"], 0, os.RWF_APPEND)

    with host({"f": "oo"}) as hosts:
        hosts.execute("a", write)
        assert after_crash(hosts) == {"f": b"no"} and losses(hosts) == ["1 unsynced byte of f"]
