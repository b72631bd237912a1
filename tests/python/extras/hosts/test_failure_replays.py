"""The replay of a failure of hosts raises the same exception in a new process and in another folder."""

import math
import subprocess
import sys
import time

import pytest

import distlab as dl
from support.scripts import run_script

SERVICE = """
import functools, pathlib, threading, xml.dom.minidom
import distlab as dl

LIMIT = 1

def node(number, peers):
    def program():
        xml.dom.minidom.Document()
        if dl.here().incarnation > LIMIT and number == 2:
            raise LookupError(f"node {number} of {len(peers)}")
    return program

def tolerant(hosts):
    hosts.tolerance = dl.Tolerance(hazards=("crash",), most_down=1)
    return hosts

def make(seed, size=3):
    peers = [f"n{number}" for number in range(size)]
    return tolerant(dl.Hosts({name: node(number, peers) for number, name in enumerate(peers)}, seed=seed))
"""

SCRIPT = "import distlab as dl\nif dl.here().incarnation > 1:\n    raise LookupError('node 2 of 3')"


def search(make):
    return f"open('replay.txt', 'w').write(dl.swarm({make}, until='3s', max_failures=1).failures[0].replay)"


def replay_of(folder, *parts):
    (folder / "service.py").write_text(SERVICE)
    run_script(folder, *parts)
    code = (folder / "replay.txt").read_text()
    (folder / "elsewhere").mkdir()
    result = subprocess.run(
        [sys.executable, "-c", code], cwd=folder / "elsewhere", capture_output=True, text=True, timeout=100
    )
    assert "\nLookupError: node 2 of 3" in result.stderr, code + result.stderr
    return code


@pytest.mark.thorough
@pytest.mark.parametrize("make", ["make", "functools.partial(make, size=3)", "lambda seed: make(seed, 3)"])
@pytest.mark.parametrize("is_imported", [True, False])
def test_a_replay_calls_make(tmp_path, make, is_imported):
    code = replay_of(tmp_path, "from service import *" if is_imported else SERVICE, search(make))
    assert ("from service import make" in code) == is_imported != ("def make" in code)


@pytest.mark.thorough
def test_a_replay_has_the_make_of_a_notebook(tmp_path):
    pytest.importorskip("IPython")
    shell = "from IPython import InteractiveShell\nshell = InteractiveShell.instance(ipython_dir='.')"
    assert "def make" in replay_of(
        tmp_path, shell, *(f"shell.run_cell({cell!r}).raise_error()" for cell in (SERVICE, search("make")))
    )


@pytest.mark.thorough
def test_a_script_that_cannot_be_written_out_is_imported_only_if_that_starts_no_swarm(tmp_path):
    service = SERVICE.replace("xml.dom.minidom.Document()", "LOCK.locked()") + "LOCK = threading.Lock()"
    assert "from script import make" in replay_of(tmp_path, service, f"if __name__ == '__main__': {search('make')}")
    run_script(tmp_path, service, search("make"))
    assert "this replay is incomplete" in (tmp_path / "replay.txt").read_text()


@pytest.mark.thorough
@pytest.mark.parametrize(
    "arguments",
    [
        "{'a': 'project/main.py'}",
        "{'a': pathlib.Path('project/main.py')}",
        "{'a': 'python -m project.main'}",
        "{'a': 'main.py 0'}, files=FOLDER",
    ],
)
def test_a_replay_finds_scripts_and_files_by_relative_paths(tmp_path, arguments):
    (tmp_path / "project").mkdir()
    (tmp_path / "project/main.py").write_text(SCRIPT)
    replay_of(
        tmp_path,
        SERVICE,
        "FOLDER = pathlib.Path('project')",
        search(f"lambda seed: tolerant(dl.Hosts({arguments}, seed=seed))"),
    )


@pytest.mark.thorough
def test_a_replay_repeats_the_patches_of_a_programs_module(tmp_path):
    (tmp_path / "app.py").write_text(
        "import time\nBUG = False\ndef main():\n    time.sleep(1)\n    if BUG: raise LookupError('node 2 of 3')"
    )
    replay_of(
        tmp_path,
        SERVICE,
        "import app; app.BUG = True",
        search("lambda seed: tolerant(dl.Hosts({'a': app.main}, seed=seed))"),
    )


@pytest.mark.thorough
def test_without_make_the_closures_of_one_factory_keep_their_own_variables(tmp_path):
    run = """
    hosts = make(1)
    try:
        dl.endure(hosts, [(1, {"crash": {"node": "n2"}})], until=2)
    except LookupError:
        open("replay.txt", "w").write(hosts._run_record().replay)
    """
    assert replay_of(tmp_path, SERVICE, run).count("['n0', 'n1', 'n2']") == 1


def test_a_replay_repeats_the_calls_of_make_once_and_then_the_check():
    def make(seed):
        hosts = dl.Hosts({"a": lambda: time.sleep(0.2)}, seed=seed).run_for("0.1s").crash("a").recover("a")
        hosts.at("0.5s").do(lambda hosts: hosts.crash("a").recover("a"))
        return hosts

    failure, scope = dl.swarm(make, 1, until="1s", within=[], check=lambda hosts: False).failures[0], {}
    with pytest.raises(AssertionError):
        exec(failure.replay, scope)
    assert "make(0)" in failure.replay and scope["cluster"].fingerprint == failure.cluster().fingerprint


def test_the_code_of_a_plan_with_infinite_numbers_runs():
    call = ("write", 'it\'s "inf", nan', [math.inf, {"inf": -math.inf}])
    plan = dl.Plan(schedule=dl.EventSchedule([(0.1, {"call": {"node": "a", "call": call}})], 1.0))
    assert eval(plan.to_code(), {"dl": dl}) == plan
