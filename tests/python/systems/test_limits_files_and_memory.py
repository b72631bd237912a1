"""Gfs, MapReduce and Dsm reject input that would exhaust memory, and their cost per event does not grow with size."""

import subprocess
import sys
import time

import pytest

import distlab as dl
from support.paths import PYTHON_TESTS
from support.system import cpu_since

TOO_LARGE = [
    ("files", 'dl.Gfs(chunk_size=16).install({"/f": dl.Generated("1GB")})'),
    ("files", 'dl.Gfs(1, replicas=1, chunk_size=1).install({"/f": dl.Generated("4MB")})'),
    ("data", 'dl.Gfs(chunk_size=16).client("a").write("/f", 0, dl.Generated("1TB"))'),
    ("nodes", "dl.Gfs(1_000_000)"),
    ("shadows", "dl.Gfs(100_000, shadows=1_000)"),
    ("clients", "dl.Gfs().workload(1_000_000)"),
    ("nodes", "dl.MapReduce(1_000_000)"),
    ("job", 'dl.MapReduce().submit(dl.Job.modelled(1_000_000, 1, "1TB"))'),
    ("input", 'dl.MapReduce().install({"/f": dl.Generated("5GB")}).submit(dl.Job("word_count"), "/f", "/out")'),
    ("data", 'dl.Job("word_count").local({"f": dl.Generated("5GB")})'),
    ("chunk_size", 'dl.Job("word_count").local({"f": bytes(10**7)}, chunk_size=1)'),
    ("reduces", 'dl.Job("identity", reduces=10**6).local([(it, it) for it in range(1_000)])'),
    ("shape", 'dl.Dsm(64).array("a", 10**9)'),
    ("variables", 'dl.Dsm(1_024, variables={f"x{it}": (f"P{it}", 0) for it in range(10_000)})'),
    ("place", '(dsm := dl.Dsm(page_size="16MiB")).machine("m0").read(dsm.array("a", 10**11))'),
    ("rows", 'dl.Dsm().start("jacobi", rows=10**6, columns=10**6)'),
    ("count", 'dl.Dsm().start("sum", count=2**28)'),
    ("nodes", 'dl.dsm.speed_up("sum", nodes=range(1, 10**12))'),
]

PROBE = """
import sys
from support.system import limit_process
limit_process(1000 << 20, cpu_seconds=30)
import distlab as dl
for code in sys.argv[1:]:
    try:
        eval(code)
    except dl.ParameterError as error:
        print(error.parameter)
"""


def test_input_that_would_exhaust_memory_is_refused_by_name():
    codes = [code for _, code in TOO_LARGE]
    ran = subprocess.run(
        [sys.executable, "-c", PROBE, *codes], cwd=PYTHON_TESTS, capture_output=True, text=True, check=False
    )
    assert (ran.stdout.split(), ran.returncode) == ([name for name, _ in TOO_LARGE], 0), ran.stderr


def many_files(size):
    paths = [f"/f{it}" for it in range(size)]
    gfs = dl.Gfs(check_invariants=True).install(dict.fromkeys(paths, b"x"))
    gfs.workload(4, limit=size, commands=[("append", it, "record") for it in paths])
    return gfs.run_for(size / 200)


def many_clients(size):
    gfs = dl.Gfs(check_invariants=True).install({"/f": b"text"})
    gfs.workload(size, limit=2 * size, commands=[("read", "/f", 0, 4)])
    return gfs.run_for("0.1s")


def many_reduce_tasks(size):
    mr = dl.MapReduce(check_invariants=True).install({"/f": "a b"})
    assert mr.run_until(mr.submit(dl.Job("word_count", reduces=size // 3), "/f", "/out"), "9h")
    return mr


def many_variables(size):
    dsm = dl.Dsm(variables={f"x{it}": (f"P{it}", 0) for it in range(4 * size)}, page_size=8, protocol="ivy")
    dsm.workload(limit=4 * size)
    return dsm.run_for("1h")


def cost_per_event(run, size):
    begin = time.process_time()
    events = run(size).metrics["events"]
    return cpu_since(begin) / events


@pytest.mark.parametrize("run", [many_files, many_clients, many_reduce_tasks, many_variables])
@pytest.mark.thorough
def test_cost_per_event_does_not_grow_with_the_size(run):
    assert cost_per_event(run, 4_000) < 5 * cost_per_event(run, 200)
