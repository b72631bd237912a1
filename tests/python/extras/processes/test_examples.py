"""The programs in ``examples/nodes`` pass and fail as the guide says."""

import json
import os
import shutil
import socket
import subprocess
import sys
from contextlib import ExitStack, suppress

import pytest

from distlab import _core
from support.paths import ROOT
from support.tiers import slow

EXAMPLES = ROOT / "examples" / "nodes"
NO_VIRTUAL_CLOCK = _core.Router.virtual_clock_problem()
needs_virtual_clock = pytest.mark.skipif(NO_VIRTUAL_CLOCK is not None, reason=str(NO_VIRTUAL_CLOCK))


def run_test(store, program, flags):
    """Run ``distlab test``, and return the contents of ``results.json``."""
    command = [sys.executable, "-m", "distlab", "test", "--bin", program, "--store", store, *flags.split()]
    path = os.pathsep.join([os.path.dirname(sys.executable), os.environ["PATH"]])  # for `env python3`
    ran = subprocess.run(command, env={**os.environ, "PATH": path}, capture_output=True, text=True, timeout=300)
    assert ran.returncode in (0, 1), ran.stdout + ran.stderr
    return json.loads((store / "latest" / "results.json").read_text(encoding="utf-8"))


@pytest.fixture(scope="module")
def go_node(tmp_path_factory):
    if shutil.which("go") is None:
        pytest.skip("go is not on the PATH")
    program = tmp_path_factory.mktemp("go") / "broadcast"
    subprocess.run(["go", "build", "-o", program, EXAMPLES / "broadcast.go"], check=True, timeout=300)
    return program


@pytest.fixture(params=["python", slow("go")])
def node(request):
    return request.getfixturevalue("go_node") if request.param == "go" else EXAMPLES / "broadcast.py"


@needs_virtual_clock
@pytest.mark.parametrize(("faults", "valid"), [("partition,lossy,duplicates", True), slow("kill", False)])
def test_broadcast_tolerates_network_faults_but_not_kills(tmp_path, node, faults, valid):
    flags = "-w broadcast --node-count 3 --time-limit 8 --rate 10 --strict --clock virtual --seed 1"
    results = run_test(tmp_path, node, f"{flags} --nemesis {faults} --nemesis-interval 2")
    assert results["valid"] is valid, results["reason"]
    assert bool(results["workload"]["lost"]) is not valid


@pytest.mark.slow
@needs_virtual_clock
def test_batches_need_fewer_messages(tmp_path, go_node):
    flags = "-w broadcast --node-count 5 --time-limit 5 --rate 100 --clock virtual --seed 1"
    batched, single = (run_test(tmp_path, it, flags) for it in (go_node, EXAMPLES / "broadcast.py"))
    assert batched["valid"] is single["valid"] is True
    assert 3 * batched["net"]["servers"]["msgs-per-op"] < single["net"]["servers"]["msgs-per-op"]


def free_ports(count):
    """Return the first of ``count`` consecutive free loopback ports, below the range of outgoing connections."""
    for first in range(20_000 + os.getpid() % 1000 * count, 30_000, count):
        with suppress(OSError), ExitStack() as stack:
            for port in range(first, first + count):
                stack.enter_context(socket.socket()).bind(("127.0.0.1", port))
            return first
    raise AssertionError("no free ports")


@pytest.mark.slow
@pytest.mark.skipif(shutil.which("etcd") is None, reason="etcd is not on the PATH")
def test_etcd_is_linearizable_under_kills_and_pauses(tmp_path, monkeypatch):
    monkeypatch.setenv("ADAPTER_PORT", str(free_ports(6)))
    flags = "-w lin-kv --node-count 3 --time-limit 30 --rate 50 --nemesis kill,pause --nemesis-interval 4 --strict"
    results = run_test(tmp_path, EXAMPLES / "etcd_adapter.py", f"{flags} --seed 1")
    assert results["valid"] is True, results["reason"]
    assert results["stats"]["info-count"] > 0
