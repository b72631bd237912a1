"""Power losses after calls that only commands make. ``files/test_crash_model.py`` has the shared tests."""

from pathlib import Path

import pytest

import distlab as dl
from support.file_steps import Runner
from support.host_commands import printed, python, sh
from support.processes import needs_virtual_clock

pytestmark = needs_virtual_clock


def contents(hosts):
    return hosts.execute("a", lambda: {path.name: path.read_bytes() for path in Path(dl.here().directory).iterdir()})


def after_crash(hosts, **options):
    return contents(hosts.crash("a", **options).recover("a"))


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


@pytest.mark.parametrize(("seconds", "expected"), [(0.5, {"new": b""}), (1.5, {"file": b"data"})])
def test_a_sync_counts_when_it_has_ended(seconds, expected):
    with dl.Hosts({"a": sh("printf data > new; sync new; mv new file")}, disk=dl.Disk(sync="1s")) as hosts:
        assert after_crash(hosts.run_for(seconds)) == expected


def test_an_exchange_of_names_is_atomic(tmp_path):
    run = Runner("command", tmp_path)
    with dl.Hosts({"a": None}, files={"f": "1", "g": "2"}, seed=1) as hosts:
        found = [after_crash(run(hosts.wipe("a").recover("a"), "exchange f g"), torn=True) for _ in range(10)]
    assert {files["f"] + files["g"] for files in found} == {b"12", b"21"}


def test_losses_have_the_names_that_commands_use():
    with dl.Hosts({"a": None}, volumes=["/data"]) as hosts:
        printed(hosts, "echo > /data/f; echo > /tmp/f; echo > /dev/shm/f")
        ((_, losses),) = hosts.crash("a")._site.hosts["a"].disk.losses
    assert [name for name, _ in losses] == ["/data/f", "/tmp/f"]
