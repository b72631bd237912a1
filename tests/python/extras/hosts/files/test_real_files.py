"""A host reads the working directory, and writes only to its own disk."""

import contextlib
import dbm
import logging
import mmap
import os
import shutil
import sqlite3
import tempfile
import time
from pathlib import Path

import pytest

import distlab as dl
from support.platforms import about
from support.scripts import run_script


@pytest.fixture(autouse=True)
def _in_project(tmp_path, monkeypatch):
    """Give the user a project, and check that a test leaves all of it as it was."""
    monkeypatch.chdir(make_project(tmp_path / "project"))
    make_project(tmp_path / "other")
    before = real_state(tmp_path)
    yield
    assert real_state(tmp_path) == before


def make_project(folder):
    (folder / "data/inner").mkdir(parents=True)
    (folder / "empty").mkdir()
    for name in ("config.json", "state", "data/a", "data/inner/b"):
        (folder / name).write_text(f"real {name}")
    query(folder / "db", "CREATE TABLE numbers AS SELECT 1")
    return folder


def real_state(folder):
    paths = [path for path in folder.rglob("*") if path.relative_to(folder).parts[0] in ("project", "other")]
    return {
        path: (path.stat().st_mode, path.stat().st_mtime_ns, path.is_file() and path.read_bytes()) for path in paths
    }


def query(database, statement, connect=None, **options):
    with contextlib.closing((connect or sqlite3.connect)(database, **options)) as connection, connection:
        return connection.execute(statement).fetchall()


def contents(folder):
    """Return what a program sees below a folder."""
    names = [path.relative_to(folder).as_posix() for path in Path(folder).rglob("*")]
    walked = [name for _, folders, files in os.walk(folder) for name in folders + files]
    texts = {name: Path(folder, name).read_bytes() for name in names if Path(folder, name).is_file()}
    return sorted(names), sorted(walked), sorted(os.listdir(folder)), texts


def write(path, mode):
    with open(path, mode) as file:
        file.write("own")


def write_by_descriptor(path, flags):
    os.write(descriptor := os.open(path, flags), b"own")
    os.close(descriptor)


def write_by_mapping(path):
    with open(path, "r+b") as file, mmap.mmap(file.fileno(), 0) as memory:
        memory[:3] = b"own"


def log(path):
    with contextlib.closing(logging.FileHandler(path)) as handler:
        handler.emit(logging.makeLogRecord({"msg": "own"}))


def replace_by_temporary(folder, parent):
    with tempfile.NamedTemporaryFile("w", dir=parent, delete=False) as file:
        file.write("own")
    shutil.move(file.name, folder / "state")


def link_and_write(link, folder):
    link(os.path.abspath(folder / "state"), folder / "link")
    write(folder / "link", "a")


def remove_in_open_folder(folder):
    os.unlink("a", dir_fd=(descriptor := os.open(folder / "data", os.O_RDONLY)))
    os.close(descriptor)


CHANGES = {
    **{f"open {mode}": lambda folder, mode=mode: write(folder / "state", mode) for mode in ("w", "a", "r+", "w+")},
    "open x": lambda folder: write(folder / "data/new", "x"),
    "bytes": lambda folder: write(os.fsencode(folder / "state"), "a"),
    "os.open": lambda folder: write_by_descriptor(folder / "state", os.O_WRONLY),
    "mmap": lambda folder: write_by_mapping(folder / "state"),
    "truncate": lambda folder: os.truncate(folder / "state", 2),
    "replace": lambda folder: os.replace(folder / "state", dst=folder / "config.json"),
    "rename a folder": lambda folder: (write(folder / "data/a", "a"), os.rename(folder / "data", folder / "moved")),
    "remove": lambda folder: (folder / "data/a").unlink(),
    "makedirs": lambda folder: os.makedirs(folder / "data/inner/new/deep"),
    "rmdir": lambda folder: (folder / "empty").rmdir(),
    "chmod": lambda folder: (folder / "state").chmod(0o600),
    "touch": lambda folder: (folder / "state").touch(),
    "link": lambda folder: link_and_write(os.link, folder),
    "copy": lambda folder: shutil.copy2(folder / "config.json", folder / "state"),
    "copytree": lambda folder: shutil.copytree(folder / "data", folder / "empty", dirs_exist_ok=True),
    "rmtree": lambda folder: shutil.rmtree(folder / "data"),
    "tempfile": lambda folder: replace_by_temporary(folder, None),
    "tempfile beside": lambda folder: replace_by_temporary(folder, folder),
    "logging": lambda folder: log(folder / "state"),
    "sqlite": lambda folder: query(folder / "db", "INSERT INTO numbers VALUES (2)"),
    "sqlite class": lambda folder: query(folder / "db", "DROP TABLE numbers", sqlite3.Connection),
    "sqlite uri": lambda folder: query(f"file:{folder.as_posix()}/db?mode=rw", "DROP TABLE numbers", uri=True),
    "dbm": lambda folder: dbm.open(str(folder / "shelf"), "c").close(),
}
if os.name == "posix":
    CHANGES |= {"symlink": lambda folder: link_and_write(os.symlink, folder), "dir_fd": remove_in_open_folder}


def test_each_change_acts_as_on_real_files_but_only_for_its_host(tmp_path, monkeypatch):
    untouched = contents(".")
    for name, change in CHANGES.items():
        change(expected := make_project(tmp_path / name.replace("+", "plus")))
        for folder in (Path(), Path.cwd()):
            with dl.Hosts({"a": None, "b": None}) as hosts:
                hosts.execute("a", change, folder)
                assert hosts.execute("a", contents, folder) == contents(expected), name
                assert hosts.execute("b", contents, folder) == untouched, name
                assert hosts.wipe("a").recover("a").execute("a", contents, folder) == untouched, name


@pytest.mark.parametrize("options", [{}, {"files": {}}])
def test_each_change_of_another_folder_is_refused_with_a_line_that_settles_it(options, tmp_path):
    for name, change in CHANGES.items():
        with dl.Hosts({"a": None}, **options) as hosts, pytest.raises(dl.NotSimulated, match="other.*volumes="):
            hosts.execute("a", change, tmp_path / "other")
            pytest.fail(name)
    with dl.Hosts({"a": None}, volumes=[tmp_path / "other"]) as hosts:
        hosts.execute("a", write, tmp_path / "other/state", "w")
        assert hosts.execute("a", (tmp_path / "other/state").read_text) == "own"


def test_calls_that_change_nothing_are_not_refused(tmp_path):
    def program(folder):
        os.makedirs(folder / "data", exist_ok=True)
        (folder / "absent").unlink(missing_ok=True)
        write(os.devnull, "w")
        query(":memory:", "CREATE TABLE numbers AS SELECT 1")
        return query(f"{(folder / 'db').as_uri()}?mode=ro", "SELECT * FROM numbers", uri=True)

    with dl.Hosts({"a": None}) as hosts:
        assert hosts.execute("a", program, tmp_path / "other") == [(1,)]


@about("os.O_DIRECTORY")
def test_a_link_or_a_descriptor_does_not_lead_out_of_the_disk(tmp_path):
    def through_link():
        os.symlink(tmp_path / "other/state", "link")
        write("link", "w")

    def through_descriptor():
        with open("state") as file:
            os.fchmod(file.fileno(), 0o600)

    for program in (through_link, through_descriptor):
        with dl.Hosts({"a": None}) as hosts, pytest.raises(dl.NotSimulated, match="changing the real file"):
            hosts.execute("a", program)


def test_the_cleanup_of_a_closed_host_changes_nothing(tmp_path):
    def program():
        try:
            time.sleep(9)
        finally:
            os.remove("state")
            write("config.json", "w")
            shutil.rmtree(tmp_path / "other")

    dl.Hosts({"a": program}).run_for("1s").close()


@pytest.mark.thorough
def test_the_finalizers_of_a_host_do_not_run_when_the_interpreter_exits(tmp_path):
    script = f"""
        import os, weakref
        import distlab as dl

        os.chdir({os.getcwd()!r})
        weakref.finalize(dl, print, "own finalizer")
        with dl.Hosts({{"a": None}}) as hosts:
            hosts.execute("a", weakref.finalize, dl, os.remove, "state")
    """
    assert run_script(tmp_path, script) == "own finalizer\n"


def test_a_crash_takes_a_copy_back_to_the_real_contents():
    with dl.Hosts({"a": None}) as hosts:
        hosts.execute("a", write, "state", "a")
        assert hosts.crash("a").recover("a").execute("a", Path("state").read_text) == "real state"


@about("os.O_DIRECTORY")
@pytest.mark.parametrize(("syncs_folder", "expected"), [(False, {"real state", "own"}), (True, {"own"})])
def test_a_rename_needs_a_sync_of_the_working_directory(syncs_folder, expected):
    def save():
        folder = os.open(".", os.O_DIRECTORY)
        with open("next", "w") as file:
            print("own", end="", file=file, flush=True)
            os.fsync(file)
        os.replace("next", "state")
        if syncs_folder:
            os.fsync(folder)
        os.close(folder)

    def after_crash(seed):
        with dl.Hosts({"a": None}, seed=seed) as hosts:
            hosts.execute("a", save)
            return hosts.crash("a", torn=True).recover("a").execute("a", Path("state").read_text)

    assert set(map(after_crash, range(12))) == expected


@pytest.mark.parametrize("syncs", [False, True])
def test_a_swarm_finds_a_missing_sync(syncs):
    def counter():
        assert Path("config.json").read_text() == "real config.json"
        assert Path("state").read_text(), "the state is empty after a crash"
        while True:
            time.sleep(0.5)
            with open("next", "w") as file:
                print("own", file=file, flush=True)
                if syncs:
                    os.fsync(file)
            os.replace("next", "state")

    def make(seed):
        hosts = dl.Hosts({"db": counter}, seed=seed)
        hosts.tolerance = dl.Tolerance(("crash",), most_down=1)
        return hosts

    assert dl.swarm(make, runs=10, max_failures=1).ok is syncs


@pytest.mark.parametrize("statement", ["attach 'other.db' as other", "attach ? as other", "vacuum into 'other.db'"])
def test_sqlite_attaches_files_only_on_the_disk(statement, tmp_path, monkeypatch):
    def program():
        with contextlib.closing(sqlite3.connect("own.db", isolation_level=None)) as database:
            database.executescript("create table t(x); vacuum; attach ':memory:' as scratch")
            database.execute(statement, ["other.db"] * statement.count("?"))

    (folder := tmp_path / "attaching").mkdir()
    monkeypatch.chdir(folder)
    with pytest.raises(dl.NotSimulated, match=r"attaching.*files=\{\}"), dl.Hosts({"db": program}) as hosts:
        hosts.run_for("1s")
    with dl.Hosts({"db": program}, files={}) as hosts:
        hosts.run_for("1s")
    assert not list(folder.iterdir())
