"""With the virtual clock, programs wait in simulated time, and a seed repeats their run."""

import shutil
import subprocess

import pytest

import distlab as dl
from support.node_programs import call, program
from support.paths import ROOT
from support.processes import needs_virtual_clock

pytestmark = needs_virtual_clock

WAITING = """
import asyncio, multiprocessing, select, subprocess, threading

def in_process(seconds):
    context = multiprocessing.get_context("fork")
    done = context.Event()
    context.Process(target=lambda: (time.sleep(seconds), done.set())).start()
    done.wait()

def on_wait(request):
    start = time.time()
    eval(request["body"]["code"])
    reply(request, seconds=time.time() - start)
"""

RACING = """
import random, threading

def on_draw(request):
    order = []
    threads = [threading.Timer(random.random(), order.append, [i]) for i in range(12)]
    for method in (threading.Thread.start, threading.Thread.join):
        list(map(method, threads))
    reply(request, values=[order, os.urandom(8).hex(), hash("text"), os.getpid(), time.time_ns()])
"""

JAVASCRIPT = """
require("readline").createInterface({ input: process.stdin }).on("line", (line) => {
  const { src, dest, body } = JSON.parse(line);
  const values = [Math.random(), require("crypto").randomUUID(), Date.now()];
  const response = { type: body.type + "_ok", in_reply_to: body.msg_id, ...(body.type == "draw" && { values }) };
  setTimeout(() => console.log(JSON.stringify({ src: dest, dest: src, body: response })), 1000 * Math.random());
});
"""


def needs(tool):
    return pytest.mark.skipif(shutil.which(tool) is None, reason=f"needs {tool}")


def test_every_way_to_wait_takes_simulated_time():
    with dl.Processes(program(WAITING), 1, clock="virtual", seed=1) as cluster:
        for code in [
            "time.sleep(3600)",
            "select.select([0], [], [], 3600)",
            "threading.Event().wait(3600)",
            "asyncio.run(asyncio.sleep(3600))",
            "asyncio.run(asyncio.to_thread(time.sleep, 3600))",
            "subprocess.run('sleep 3600 | cat', shell=True, capture_output=True)",
            "subprocess.run(['timeout', '3600', 'sleep', '9999'])",
            "in_process(3600)",
        ]:
            op = cluster.call("n0", {"type": "wait", "code": code}, timeout="4000s")
            assert cluster.run_until(op, timeout="3601s"), code
            assert 3600 <= op.reply["seconds"] < 3600.1, code


@pytest.mark.parametrize(
    "command",
    [
        pytest.param(program(RACING), id="python"),
        pytest.param(["node", "-e", JAVASCRIPT], id="javascript", marks=[pytest.mark.slow, needs("node")]),
    ],
)
def test_random_values_follow_the_seed_and_change_after_a_restart(command):
    def draw(seed):
        with dl.Processes(command, 1, clock="virtual", seed=seed) as cluster:
            return [call(cluster, "draw")["values"], call(cluster.crash("n0").recover("n0"), "draw")["values"]]

    first = draw(1)
    assert draw(1) == first
    for values in zip(*first, *draw(2), strict=True):
        assert len(set(map(str, values))) == 4


@pytest.mark.slow
@needs("go")
def test_a_go_program_repeats_under_faults(tmp_path):
    subprocess.run(["go", "build", "-o", tmp_path / "node", ROOT / "examples/nodes/broadcast.go"], check=True)

    def fingerprint(seed):
        with dl.Processes([tmp_path / "node"], 5, clock="virtual", seed=seed) as cluster:
            cluster.workload("broadcast", rate=20, time_limit=10, nemesis="partition,pause", nemesis_interval=2)
            results = cluster.results()
        assert results["valid"] is True
        return results["fingerprint"]

    assert fingerprint(1) == fingerprint(1) != fingerprint(2)
