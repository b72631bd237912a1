"""In virtual time, correct nodes of each language are valid and repeat elsewhere, and races of threads are found."""

import os
import random
import shutil
import subprocess
import sys

import pytest

import distlab as dl
from support import real_go
from support.node_programs import call, program
from support.paths import CASE_FILES, ROOT
from support.processes import needs_virtual_clock
from support.tiers import slow

pytestmark = needs_virtual_clock

SOURCES = CASE_FILES / "runtimes"

PROJECT = """<Project Sdk="Microsoft.NET.Sdk"><PropertyGroup><OutputType>Exe</OutputType>
<TargetFramework>net$(BundledNETCoreAppTargetFrameworkVersion)</TargetFramework><ImplicitUsings>enable</ImplicitUsings>
<UseAppHost>false</UseAppHost><InvariantGlobalization>true</InvariantGlobalization></PropertyGroup></Project>"""

COUNTER = """
import contextlib, threading
count, lock = 0, contextlib.nullcontext() if os.environ["BUG"] else threading.Lock()

def generate(request):
    global count
    with lock, open("count", "w") as file:
        mine = count + 1
        print(mine, file=file, flush=True)
        os.fsync(file.fileno())
        count = mine
    reply(request, id=mine)

def on_generate(request):
    threading.Thread(target=generate, args=[request]).start()
"""


def tool(name):
    return shutil.which(name) or pytest.skip(f"needs {name}")


def build_go(source, folder, **options):
    return real_go.build(real_go.find_go(), {"node": source.read_text()}, folder, **options)["node"]


def build_dotnet(folder):
    (folder / "node.csproj").write_text(PROJECT)
    (folder / "nuget.config").write_text("<configuration><packageSources><clear/></packageSources></configuration>")
    variables = {
        "DOTNET_CLI_HOME": str(folder),
        "DOTNET_CLI_TELEMETRY_OPTOUT": "1",
        "DOTNET_CLI_WORKLOAD_UPDATE_NOTIFY_DISABLE": "true",
        "DOTNET_GENERATE_ASPNET_CERTIFICATE": "false",
        "DOTNET_SYSTEM_GLOBALIZATION_INVARIANT": "1",
    }
    command = [tool("dotnet"), "build", "-o", "out", "--disable-build-servers", "-p:NuGetAudit=false"]
    subprocess.run(command, cwd=folder, env=os.environ | variables, check=True)


def broadcast_node(language, folder):
    """Build a node in a new folder, and return its command there."""
    shutil.copytree(SOURCES, folder, ignore=shutil.ignore_patterns("*.go"))
    if language == "go":
        return [build_go(ROOT / "examples/nodes/broadcast.go", folder).relative_to(folder)]
    if language == "java":
        subprocess.run([tool("javac"), "Broadcast.java"], cwd=folder, check=True)
        return ["java", "-cp", "./", "Broadcast"]
    if language == "dotnet":
        build_dotnet(folder)
        return ["dotnet", "out/node.dll"]
    return [sys.executable, "broadcast.py"] if language == "python" else [tool("node"), "broadcast.js"]


def change_account(monkeypatch):
    variables = {"HOME": "/people/somebody-else", "PATH": f"/a/bin:/b/bin:{os.environ['PATH']}"}
    variables |= dict.fromkeys(["TERM", "LANG", "LOGNAME", "CI", "DEBUG", "GOPATH", "GOROOT"], "another")
    for name, value in (variables | {f"UNRELATED_{i}": "x" * 40 * i for i in range(20)}).items():
        monkeypatch.setenv(name, value)


def results(command, nodes, seed, workload, folder=None, **flags):
    with dl.Processes(command, nodes, clock="virtual", seed=seed, folder=folder) as cluster:
        cluster.workload(workload, **flags)
        return cluster.results()


def task(node, name, seed=1):
    with dl.Processes([node], 1, clock="virtual", seed=seed) as cluster:
        return call(cluster, name)["id"]


@pytest.fixture(scope="module")
def go_node(tmp_path_factory):
    return build_go(SOURCES / "tasks.go", tmp_path_factory.mktemp("go"))


@pytest.mark.parametrize("language", ["python", *map(slow, ["go", "javascript", "java", "dotnet"])])
@pytest.mark.thorough
def test_a_threaded_node_is_valid_and_repeats_in_another_account(language, tmp_path, monkeypatch):
    command = broadcast_node(language, tmp_path / "a")
    flags = {"rate": 30, "time_limit": 4, "recovery": 3, "nemesis": "partition", "nemesis_interval": 1}
    monkeypatch.chdir(tmp_path / "a")
    first = results(command, 3, 1, "broadcast", **flags)
    assert first["valid"] is True
    change_account(monkeypatch)
    monkeypatch.chdir(shutil.copytree(tmp_path / "a", tmp_path / "a-folder/with/a-much-longer-path"))
    assert results(command, 3, 1, "broadcast", folder="store", **flags)["fingerprint"] == first["fingerprint"]


@pytest.mark.slow
def test_a_dotnet_echo_node_is_valid(tmp_path, monkeypatch):
    command = broadcast_node("dotnet", tmp_path / "a")
    monkeypatch.chdir(tmp_path / "a")
    assert results(command, 1, 1, "echo", time_limit=2)["valid"] is True


@pytest.mark.parametrize("language", ["python", slow("go")])
@pytest.mark.thorough
def test_a_system_call_outside_the_lock_gives_duplicate_ids(language, request, monkeypatch):
    command = program(COUNTER) if language == "python" else [request.getfixturevalue("go_node")]

    def verdicts(bug):
        monkeypatch.setenv("BUG", bug)
        flags = {"concurrency": 10, "rate": 2000, "time_limit": 0.1}
        return {results(command, 1, seed, "unique-ids", **flags)["valid"] for seed in range(1, 6)}

    assert False in verdicts("1")
    assert verdicts("") == {True}


@pytest.mark.slow
def test_scheduling_goroutines_takes_little_virtual_time(go_node):
    assert 0 < task(go_node, "calls") < 0.5


@pytest.mark.slow
def test_a_go_race_build_collects_garbage(tmp_path):
    node = build_go(SOURCES / "tasks.go", tmp_path, race=True)
    assert [task(node, "allocate", seed) for seed in (1, 2)] == ["done", "done"]


@pytest.mark.slow
def test_the_order_of_goroutines_depends_only_on_the_seed(go_node, tmp_path, monkeypatch):
    first = task(go_node, "contend")
    change_account(monkeypatch)
    moved = shutil.copy(go_node, tmp_path / ("long" * 30))
    assert task(moved, "contend") == first != task(moved, "contend", seed=2)


@pytest.mark.slow
def test_variables_do_not_change_the_heap_of_a_go_node(go_node, monkeypatch):
    monkeypatch.setattr(os, "environ", {})
    first = task(go_node, "heap")
    for seed in range(20):
        rng = random.Random(seed)
        lengths = [*rng.choices(range(100), k=rng.randrange(100)), *rng.choices(range(1000), k=3), rng.randrange(4000)]
        monkeypatch.setattr(os, "environ", {f"V{number}": "x" * length for number, length in enumerate(lengths)})
        assert task(go_node, "heap") == first, f"seed {seed}"


@pytest.mark.slow
def test_a_go_node_gets_the_variables_that_it_reads(go_node, monkeypatch):
    for number, name in enumerate(["N", "ELECTION_TIMEOUT", "WAY", "Q", "RAFT_Q", "USER"]):
        monkeypatch.setenv(name, str(number))
    assert task(go_node, "variables") == "012345"
