"""A file that Python moves to its disk from the real temporary folder is only as durable as its syncs make it."""

import mmap
import os
import shutil
import tempfile
from pathlib import Path

import pytest

import distlab as dl
from support.platforms import about

pytestmark = about("os.O_DIRECTORY")


def link(source, target):
    os.link(source, "next")
    os.replace("next", target)


def save(move, syncs_file, syncs_folder):
    with tempfile.TemporaryDirectory() as folder:
        with tempfile.NamedTemporaryFile("w", dir=folder, delete=False) as file:
            file.write("new")
            file.flush()
            if syncs_file:
                os.fsync(file)
        move(file.name, "state")
    if syncs_folder:
        os.fsync(os.open(".", os.O_DIRECTORY))


def states(*arguments):
    def after_crash(seed):
        with dl.Hosts({"a": None}, files={"state": "old"}, seed=seed) as hosts:
            hosts.execute("a", save, *arguments)
            return hosts.crash("a", torn=seed > 0).recover("a").execute("a", Path("state").read_text)

    return set(map(after_crash, range(10)))


@pytest.mark.parametrize("move", [shutil.move, os.replace, link])
def test_a_crash_loses_what_was_not_synced(move):
    assert "" in states(move, False, True)
    assert states(move, True, False) == {"old", "new"}
    assert states(move, True, True) == {"new"}


def test_the_files_of_a_moved_folder_can_be_lost_or_synced_later():
    def install():
        folder = Path(tempfile.mkdtemp())
        for name in ("lost", "kept"):
            (folder / name).write_text("new")
        folder.rename("data")
        os.fsync(os.open("data/kept", os.O_RDONLY))

    with dl.Hosts({"a": None}, files={}) as hosts:
        hosts.execute("a", install)
        hosts.crash("a").recover("a")
        assert [hosts.execute("a", Path("data", name).read_text) for name in ("lost", "kept")] == ["", "new"]


@about("os.O_PATH")
def test_a_sync_that_linux_rejects_or_ignores_makes_nothing_durable():
    def store():
        with open("data", "r+b") as file:
            memory = mmap.mmap(file.fileno(), 0)
            memory[:3] = b"new"
            memory.flush(0, 0)
        with pytest.raises(OSError, match="Bad file descriptor"):
            os.fsync(os.open("data", os.O_PATH))

    with dl.Hosts({"a": None}, files={"data": "old"}) as hosts:
        hosts.execute("a", store)
        assert hosts.crash("a").recover("a").execute("a", Path("data").read_text) == "old"
