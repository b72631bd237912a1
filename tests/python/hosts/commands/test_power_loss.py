"""A crash takes the files of commands back to their last sync, as a slow and obvious model says."""

import os
import random
import re
from pathlib import Path

import pytest

import distlab as dl
from support.host_commands import compiled, printed, python, sh
from support.processes import needs_virtual_clock
from support.tiers import scaled, slow

pytestmark = needs_virtual_clock

WRITES = ["write", "writev", "pwrite", "pwritev", "append", "o_trunc", "o_sync", "sendfile", "copy", "mmap", "msync"]
CALLS = [
    *WRITES,
    "ftruncate",
    "truncate",
    "fallocate",
    "punch",
    "fsync",
    "fdatasync",
    "sync",
    "rename",
    "link",
    "unlink",
    "idle",
]


class File:
    def __init__(self):
        self.data, self.durable = bytearray(), b""

    def change(self, call, offset, length, byte):
        data = self.data
        if call in ("mmap", "msync") and offset + length > len(data):
            return
        if call == "o_trunc":
            data.clear()
        offset = len(data) if call == "append" else offset
        if call in (*WRITES, "fallocate"):
            data[:] = data.ljust(offset + length, b"\0")
        if call in (*WRITES, "punch"):
            part = slice(offset, offset + length)
            data[part] = bytes([0 if call == "punch" else byte]) * len(data[part])
        if call.endswith("truncate"):
            data[:] = data.ljust(offset, b"\0")[:offset]
        if call.endswith("sync"):
            self.durable = bytes(data)


def apply(files, call, name, offset, length, byte):
    file, other = files.setdefault(name, File()), "abc"[offset % 3]
    file.change(call, offset, length, byte)
    if call in ("sync", "idle"):
        for file in files.values():
            file.durable = bytes(file.data)
    elif call == "rename" and files.get(other) is not file:
        files[other] = files.pop(name)
    elif call == "link":
        files.setdefault(other, file)
    elif call == "unlink":
        del files[name]


def random_step(rng):
    offset, length = (rng.choice([0, 1, 4095, 4096, rng.randrange(20_000)]) for _ in range(2))
    return rng.choice(CALLS), rng.choice("aaabc"), offset, length or 2, rng.randrange(1, 256)


def contents(hosts):
    return hosts.execute("a", lambda: {path.name: path.read_bytes() for path in Path(dl.here().directory).iterdir()})


def after_crash(hosts, **options):
    return contents(hosts.crash("a", **options).recover("a"))


@pytest.mark.parametrize("seeds", [range(4), slow(range(4, 200))])
def test_random_calls_and_crashes_agree_with_the_model(seeds, tmp_path):
    program = compiled("file_steps", tmp_path)
    for seed in seeds:
        rng, files, story = random.Random(seed), {}, []
        with dl.Hosts({"a": None}, seed=seed, disk=dl.Disk(sync=rng.choice(["0s", "1ms"]))) as hosts:
            for _ in range(6):
                steps = [random_step(rng) for _ in range(rng.randrange(12))]
                printed(hosts, [program, *(" ".join(map(str, step)) for step in steps)], timeout="1h")
                for step in steps:
                    apply(files, *step)
                for loses in (crashes := rng.choice([[True], [True], [False], [False, True]])):
                    hosts.crash("a", lose_unsynced=loses)
                for file in files.values() if any(crashes) else ():
                    file.data = bytearray(file.durable)
                story += [*steps, crashes]
                found = contents(hosts.recover("a"))
                wrong = [name for name in files if found.pop(name) != files[name].data]
                assert not wrong and not found, f"seed {seed}: {story}"


def test_a_mapping_that_stays_open_goes_back_to_its_last_sync():
    program = python("""
        import mmap, os, time
        file = os.open("file", os.O_RDWR | os.O_CREAT)
        os.ftruncate(file, 3)
        memory = mmap.mmap(file, 3)
        memory[:] = b"old"
        memory.flush()
        time.sleep(100)
        memory[:] = b"new"
        time.sleep(100)
    """)
    with dl.Hosts({"a": program}) as hosts:
        assert after_crash(hosts.run_for("101s")) == {"file": b"old"}


@pytest.mark.parametrize(
    "ending",
    [
        "os.link('first', 'file'); os.unlink('first'); memory.flush()",
        "memory.flush(); os.rename('first', 'file')",
        "file = os.open('file', os.O_RDWR | os.O_CREAT | os.O_SYNC); os.write(file, b'old'); open(f'/dev/fd/{file}', 'w')",
    ],
)
def test_synced_data_survives_under_any_name(ending):
    start = "import mmap, os; file = os.open('first', os.O_RDWR | os.O_CREAT); os.ftruncate(file, 3)"
    with dl.Hosts({"a": None}) as hosts:
        printed(hosts, python(start, "memory = mmap.mmap(file, 3); memory[:] = b'old'", ending))
        assert after_crash(hosts)["file"] == b"old"


@pytest.mark.parametrize("is_killed", [False, True])
@pytest.mark.parametrize(("seconds", "expected"), [(29, b""), (36, b"data")])
def test_old_data_is_written_back(seconds, expected, is_killed):
    with dl.Hosts({"a": None}) as hosts:
        printed(hosts.run_for("100s").crash("a").recover("a"), "printf data > file")
        if is_killed:
            hosts.crash("a", lose_unsynced=False)
        assert after_crash(hosts.run_for(seconds)) == {"file": expected}


@pytest.mark.parametrize(("seconds", "expected"), [(0.5, {"new": b""}), (1.5, {"file": b"data"})])
def test_a_sync_counts_when_it_has_ended(seconds, expected):
    with dl.Hosts({"a": sh("printf data > new; sync new; mv new file")}, disk=dl.Disk(sync="1s")) as hosts:
        assert after_crash(hosts.run_for(seconds)) == expected


def test_a_torn_crash_keeps_some_pages_and_a_prefix_of_appended_bytes():
    script = "printf %8192s | tr ' ' o > file; sync; printf %8300s | tr ' ' n 1<> file"
    with dl.Hosts({"a": None}) as hosts:
        found = [(printed(hosts, script), after_crash(hosts, torn=True)["file"])[1] for _ in range(16)]
    assert all(re.fullmatch(b"(o{4096}|n{4096}){2}n{0,108}", data) for data in found)
    assert len({data[:8192] for data in found}) > 2 and len(set(map(len, found))) > 2


def test_corruption_hits_the_last_changed_file_and_a_wipe_restores_the_first_files():
    with dl.Hosts({"a": None}, files={"first": "1"}) as hosts:
        printed(hosts, "printf 2 >> first; sync first; printf ab > b; sync b; printf lost > c")
        assert after_crash(hosts, corrupt=True) == {"first": b"12", "b": b"a\x9d", "c": b""}
        printed(hosts, "printf 3 >> first")
        assert after_crash(hosts.wipe("a").recover("a")) == {"first": b"1"}


def test_the_faults_of_disks_apply():
    with dl.Hosts({"a": None}, disk=dl.Disk(sync="1s")) as hosts:
        printed(hosts.disk_slow("a", factor=3, duration="4s"), "printf 1 > file; sync file")
        assert 3 <= hosts.now < 3.1
        printed(hosts.disk_full("a", duration="10s"), "printf 2 >> file; sync file")
        assert 13 <= hosts.now < 17
        printed(hosts.disk_lies("a"), "printf 3 >> file; sync file")
        assert after_crash(hosts) == {"file": b"12"}


def append_in_python(text, syncs):
    with open("file", "ab", buffering=0) as file:
        file.write(text.encode())
        if syncs:
            os.fsync(file)


def test_python_and_commands_keep_each_others_synced_data():
    rng = random.Random(1)
    with dl.Hosts({"a": None}, files={"file": ""}) as hosts:
        for _ in range(scaled(15, 300)):
            steps = [(rng.random() < 0.5, rng.choice(["", "x", "x"]), rng.random() < 0.4) for _ in range(4)]
            written = synced = len(contents(hosts)["file"])
            for in_python, text, syncs in [*steps, (rng.random() < 0.5, "!", False)]:
                if in_python:
                    hosts.execute("a", append_in_python, text, syncs)
                else:
                    printed(hosts, f"printf '{text}' >> file" + "; sync file" * syncs)
                written += len(text)
                synced = written if syncs else synced
                if rng.random() < 0.2:
                    assert len(after_crash(hosts, lose_unsynced=False)["file"]) == written, steps
            assert synced <= len(after_crash(hosts)["file"]) < written, steps


@pytest.mark.parametrize("mapped", [False, True])
def test_a_sync_of_a_range_saves_only_its_pages(mapped):
    start = """
        import mmap, os
        file, synced = os.open("file", os.O_RDWR), os.open("file", os.O_RDWR | os.O_DSYNC)
        def write(page, byte, syncs):
            if memory is None:
                return os.pwrite(synced if syncs else file, bytes([byte]), 4096 * page)
            memory[4096 * (page - 1)] = byte
            if syncs:
                memory.flush(4096 * (page - 1), 1)
    """
    mapping = "memory = mmap.mmap(file, 0, offset=4096)" if mapped else "memory = None"
    rng, durable = random.Random(1), bytearray(4 * 4096 + 9)
    with dl.Hosts({"a": None}, files={"file": bytes(durable)}, disk=dl.Disk(sync="1ms")) as hosts:
        for _ in range(scaled(5, 50)):
            steps = [(rng.randint(1, 4), rng.randrange(256), rng.random() < 0.4) for _ in range(8)]
            printed(hosts, python(start, mapping, *(f"write{step}" for step in steps)))
            for page, byte, syncs in steps:
                if syncs:
                    durable[4096 * page] = byte
            assert after_crash(hosts) == {"file": durable}, steps
