"""Each incarnation has its own arguments, environment, default timeout, working directory, files and output."""

import asyncio
import contextlib
import io
import logging
import os
import shutil
import socket
import sqlite3
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

import distlab as dl
from distlab.extras.hosts.files import initial_files
from distlab.extras.hosts.scheduler import output


def state():
    with socket.socket() as probe:
        return list(sys.argv), os.getenv("NODE"), "PATH" in os.environ, probe.gettimeout()


def change_state():
    sys.argv.append("a")
    os.environ["NODE"] = "a"
    del getattr(os, "environb", os.environ)[b"PATH" if os.supports_bytes_environ else "PATH"]
    socket.setdefaulttimeout(5)


def test_changes_of_the_process_reach_no_other_host_or_incarnation_nor_the_caller():
    before = state()
    with dl.Hosts({"a": None, "b": None}) as hosts:
        hosts.execute("a", change_state)
        assert hosts.execute("a", state) == ([*before[0], "a"], "a", False, 5.0)
        assert hosts.execute("b", state) == hosts.crash("a").recover("a").execute("a", state) == state() == before


def shop_variables():
    assert len(os.environ) == len(os.environ.copy())
    return {name.removeprefix("SHOP_"): value for name, value in os.environ.items() if name.startswith("SHOP_")}


def test_a_function_sees_the_callers_later_changes_of_the_variables_that_it_has_not_changed(monkeypatch):
    def program():
        os.environ.setdefault("SHOP_FLAG", "default")
        os.environ.pop("SHOP_NEW", None)
        os.environ["SHOP_OWN"] = "own"
        del os.environ["SHOP_HIDDEN"]

    for name in ("FLAG", "OWN", "HIDDEN", "GONE"):
        monkeypatch.setenv(f"SHOP_{name}", "early")
    with dl.Hosts({"a": program}) as hosts:
        for name in ("FLAG", "OWN", "HIDDEN", "NEW"):
            monkeypatch.setenv(f"SHOP_{name}", "late")
        monkeypatch.delenv("SHOP_GONE")
        assert hosts.execute("a", shop_variables) == {"FLAG": "late", "OWN": "own", "NEW": "late"}
        with pytest.raises(KeyError, match="SHOP_HIDDEN"):
            hosts.execute("a", os.environ.__delitem__, "SHOP_HIDDEN")


def test_a_shared_module_sets_a_variable_for_all_hosts_also_if_its_importer_has_set_one(tmp_path, monkeypatch):
    def program():
        os.environ["SHOP_FLAG"] = "own"
        __import__("sets_a_variable")

    (tmp_path / "sets_a_variable.py").write_text("import os\nos.environ['SHOP_FLAG'] = 'imported'")
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setenv("SHOP_FLAG", "early")
    with dl.Hosts({"a": program, "b": None}) as hosts:
        assert [hosts.execute(name, shop_variables) for name in "ab"] == [{"FLAG": "imported"}] * 2
    del sys.modules["sets_a_variable"]


def test_a_redirection_of_output_stays_on_its_host(capsys):
    def silent():
        with contextlib.redirect_stdout(io.StringIO()):
            time.sleep(100)

    before = sys.stdout
    with dl.Hosts({"a": silent, "b": None}).run_for("1s") as hosts:
        hosts.execute("b", print, "shown")
    assert (sys.stdout, capsys.readouterr().out, hosts.log("b")) == (before, "shown\n", "[1.000000] shown\n")


def test_the_log_has_the_clusters_time_and_ends_at_a_crash(caplog):
    async def program():
        await asyncio.sleep(1)
        logging.getLogger("node").warning("seen")
        time.sleep(5)
        print("ahead of the crash")

    with dl.Hosts({"a": program}).skew("a", offset="1h").run_for("2s") as hosts:
        assert hosts.log("a") == hosts.crash("a").run_for("9s").log("a") == "[1.000000] WARNING:node:seen\n"
    assert caplog.messages == ["seen"]


def test_a_long_log_says_how_many_lines_it_has_dropped(monkeypatch):
    monkeypatch.setattr(output, "MAX_LINES", 2)
    with dl.Hosts({"a": "-c 'for number in range(5): print(number)'"}) as hosts:
        assert hosts.log("a", times=False) == "[3 earlier lines were dropped]\n3\n4\n"


def count_boots():
    with open("boots.log", "a+") as log:
        log.write("x")
        log.seek(0)
        print(log.read())


def test_relative_paths_are_on_a_disk_that_starts_with_the_given_files():
    files = {"boots.log": "all", "b": {"boots.log": b"own"}}
    with dl.Hosts({"a": count_boots, "b": count_boots}, files=files) as hosts:
        for name in "ab":
            hosts.run_for("1s").crash(name, lose_unsynced=False).recover(name).run_for("1s")
        hosts.crash("a").recover("a").wipe("b").recover("b").run_for("1s")
        assert hosts.log("a", times=False).split() == ["allx", "allxx", "allx"]
        assert hosts.log("b", times=False).split() == ["ownx", "ownxx", "ownx"]


def test_a_volume_is_on_each_hosts_disk(tmp_path):
    volume = tmp_path / "absent" / "data"

    def program():
        os.makedirs(volume, exist_ok=True)
        print({path.name: path.read_text() for path in sorted(volume.iterdir())})
        sqlite3.connect(volume / "db").close()
        (volume / "new").write_text("not synced")
        os.replace(volume / "new", dst=volume / dl.here().name)

    with dl.Hosts({"a": program, "b": program}, volumes=[volume], files={volume / "given": "x"}) as hosts:
        lines = hosts.run_for("1s").crash("b").recover("b").log("b", times=False).splitlines()
    assert (lines, os.listdir(tmp_path)) == ([str({"given": "x"}), str({"b": "", "db": "", "given": "x"})], [])
    with pytest.raises(dl.ParameterError, match=r"volumes.*absolute"):
        dl.Hosts({"a": None}, volumes=["data"])


def test_a_volume_without_a_drive_works_with_all_queries_of_paths():
    def program():
        given = Path("/distlab-volume/given").resolve(strict=True)
        shutil.copy2(given, "/distlab-volume/copy")
        assert os.path.isdir("/distlab-volume") and os.path.isfile(given) and os.path.exists(os.fsencode(given))
        return given.parts[1:], sorted(os.listdir(given.parent)), os.listdir(dl.here().directory)

    with dl.Hosts({"a": None}, volumes=["/distlab-volume"], files={"/distlab-volume/given": "x"}) as hosts:
        assert hosts.execute("a", program) == (("distlab-volume", "given"), ["copy", "given"], [".volumes"])
        assert hosts.crash("a").recover("a").execute("a", os.path.getsize, "/distlab-volume/copy") == 0


def test_a_fork_starts_with_the_files_as_they_were(tmp_path):
    (tmp_path / "boots.log").write_text("old")
    with dl.Hosts({"a": count_boots}, files=tmp_path) as hosts:
        (tmp_path / "boots.log").unlink()
        with hosts.fork() as fork:
            assert fork.log("a", times=False) == "oldx\n"


def test_clusters_in_threads_keep_their_own_directories():
    def program():
        os.chdir(dl.here().directory)
        while True:
            time.sleep(0.01)
            assert os.path.samefile(".", dl.here().directory)

    def run(seed):
        with dl.Hosts({"a": program, "b": program}, seed=seed) as hosts:
            return hosts.run_for("1s").now

    before = os.getcwd(), sys.stdout
    with ThreadPoolExecutor(3) as pool:
        assert list(pool.map(run, range(6))) == [1] * 6
    assert (os.getcwd(), sys.stdout) == before


@pytest.mark.parametrize(
    ("files", "expected"),
    [
        ("absent", "is no folder"),
        (["a.txt"], "a folder, or a mapping"),
        ({"/etc/node.conf": ""}, "relative paths"),
        ({"x/../../y": ""}, "relative paths"),
        ({"x": 1}, "text, bytes"),
        ({"x": Path("absent")}, "cannot be read"),
        ({"x": "", "x/y": ""}, "both a file and a folder"),
        ({"b": {}}, "name of a host"),
        (dict.fromkeys("stuvwxyz", ""), "at most 5 files"),
    ],
)
def test_wrong_files_are_explained(files, expected, monkeypatch):
    monkeypatch.setattr(initial_files, "MAX_FILES", 5)
    with pytest.raises(dl.DistlabError, match=rf"files.*{expected}"):
        dl.Hosts({"a": None}, files=files)


@pytest.mark.thorough
@pytest.mark.filterwarnings("ignore:Proactor event loop does not implement:RuntimeWarning")  # from pyzmq on Windows
def test_programs_print_and_log_in_cells_without_await():
    import nbclient
    import nbformat

    cells = [
        "import logging, distlab as dl; logging.basicConfig(); hosts = dl.Hosts({'a': lambda: print('first')})",
        "hosts.execute('a', print, 'later')",
        "hosts.execute('a', logging.error, 'logged')",
        "print(dl.Hosts({'a': '-c \"input(1)\"'}).log('a', times=False), end='')",
    ]
    notebook = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(cell) for cell in cells])
    nbclient.NotebookClient(notebook, timeout=120).execute()
    texts = ["".join(part.text for part in cell.outputs) for cell in notebook.cells]
    assert texts == ["first\n", "later\n", "ERROR:root:logged\n", "1\n"]
