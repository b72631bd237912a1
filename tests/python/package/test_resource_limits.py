"""Input that would exhaust memory gets a typed error, and Ctrl+C stops long calls.

On Linux, each case runs in a forked process with limits on memory and CPU time, so that a regression cannot take the
machine down.
"""

import json
import os
import subprocess
import sys

import pytest

from support.paths import PYTHON_TESTS
from support.tiers import slow

RUNNER = """
import contextlib, itertools, json, os, sys
import numpy as np
import distlab as dl
from distlab._support import _room
from distlab import clocks, hashing, memory
from support.system import ctrl_c_after, limit_process

B = 10**9
_room.MAX_YIELDED = 100_000

def go(body, before="", **options):
    return dl.Goroutines(f"{before}\\nfunc main() {{ {body} }}", **options)

def load():
    return {"invoked": [0, 1], "completed": [1, 2], "latency": [1, 1], "status": [0, 0]}

def outcome(code, interrupts):
    limit_process(2000 << 20, cpu_seconds=4 if interrupts else 30)
    *setup, call = code.split(" ;; ")
    try:
        exec("".join(setup), globals())
        with ctrl_c_after(0.1) if interrupts else contextlib.nullcontext():
            return str(eval(call))
    except BaseException as error:
        return f"{type(error).__name__}: {error}"

for code, interrupts in json.load(sys.stdin):
    if sys.platform != "linux":
        print(json.dumps(outcome(code, interrupts)), flush=True)
        continue
    if not (child := os.fork()):
        print(json.dumps(outcome(code, interrupts)), flush=True)
        os._exit(0)
    if status := os.waitpid(child, 0)[1]:
        print(json.dumps(f"killed with status {status}"), flush=True)
os._exit(0)  # after a KeyboardInterrupt in eval, Python would exit as if by Ctrl+C
"""

OVER_BUDGET = "BudgetExceeded: more than 67108864"
NO_ROOM = "OutOfMemory: out of memory"
ENDLESS = "iterator of at most"

TOO_LARGE = {
    'go("").sample(1, depth=2**31)': f"{NO_ROOM}: depth",
    'go("f()", "func f() { f() }").run().message': "stack overflow",
    'go("for { go f(1); runtime.Gosched() }", "func f(n int) { if n < 2000000 { f(n+1) }; select {} }").run()': (
        OVER_BUDGET
    ),
    'go("for { defer f() }", "func f() {}").run()': OVER_BUDGET,
    """go('s := "a"; for range 20 { s += s }; m := map[string]int{}; for { m[s] = 1; s = s[1:] }').run()""": (
        OVER_BUDGET
    ),
    'go("c := make(chan int, 2000000000); for { c <- 1 }").run()': OVER_BUDGET,
    'go("s := make([][1000000]int, 1000000); s[0][0] = 1").run()': OVER_BUDGET,
    'go("s := make([]int, 50000000); go func() {}(); s[0] = 1").run()': OVER_BUDGET,
    'go("s := make([]any, 2); s[0] = s; s[1] = s; fmt.Println(s)").run()': "BudgetExceeded: more than 250 levels",
    'go("a[0].Lock()", "var a [4000000]sync.Mutex")': "ParameterError: program",
    'go("var a any; for i := 0; i < 200000; i++ { a = N{a} }; fmt.Print(N{a} == N{a})", "type N struct { v any }")'
    ".run().output": "true",
    "memory.Mmu().replay(memory.generators.uniform(3_000_000, pages=2**35) << np.uint64(12))": "at most 750 MB",
    "memory.generators.uniform(B, pages=5)": NO_ROOM,
    "memory.paging.simulate(range(B), 3)": NO_ROOM,
    "memory.compare_tlbs([1], range(1, B))": NO_ROOM,
    "memory.emat(np.zeros((10**5, 1)), np.ones((1, 10**5)), 1, 1)": NO_ROOM,
    "hashing.HashRing(B)": NO_ROOM,
    "hashing.HashRing(map(str, itertools.count()))": ENDLESS,
    "hashing.HashRing(3).load(range(B))": NO_ROOM,
    "hashing.HashRing(3).lookup_many(itertools.count())": ENDLESS,
    "hashing.HashRing(5000, vnodes=1).preference_lists(np.arange(10**6), 5000)": NO_ROOM,
    "(ring := hashing.Modulo(30_000)).moved(ring, [1])": NO_ROOM,
    "hashing.MerkleForest(hashing.HashRing(3, vnodes=100), 'n0', leaves=2**20)": NO_ROOM,
    "hashing.compare(keys=B)": NO_ROOM,
    "clocks.Vector.zero(B)": NO_ROOM,
    "clocks.Vector(range(B))": NO_ROOM,
    "dl.Workload(['a'], commands=itertools.count()).to_data()": ENDLESS,
    "dl.Raft(10**6)": NO_ROOM,
    "dl.Cluster.of([{'echo': {}}] * 10**7)": NO_ROOM,
    "dl.Quorum().simulate('1ms', trials=10**8)": NO_ROOM,
    "dl.Bank(3000).snapshot()": NO_ROOM,
    "dl.Raft(5000).snapshot(algorithm='lai_yang').wait()": NO_ROOM,
    "dl.sweep(lambda seed: 1, seeds=B)": NO_ROOM,
    "dl.sweep(lambda seed: 1, seeds=itertools.count())": ENDLESS,
    "dl.sweep(lambda seed, a, b, c: 1, dict.fromkeys('abc', range(1000)))": NO_ROOM,
    "dl.election_times(count=B)": NO_ROOM,
    "dl.unavailability_times(count=B)": NO_ROOM,
    "dl.plot.latency_series(load(), bins=B)": "ParameterError: bins",
    "dl.plot.throughput(load(), bin_width=1e-9)": "ParameterError: bin_width",
}

LONG = [
    'go("s := make([]int, 1000000); for { copy(s, s[1:]) }").run()',
    'go("c := make(chan int); go func() { for { <-c } }(); for { c <- 1 } ").run()',
    'go("var m sync.RWMutex; for { m.RLock() }").run()',
    "ring = hashing.Rendezvous(100_000) ;; ring.load(np.arange(10**6))",
    "rings = [hashing.HashRing(300, vnodes=100, seed=it) for it in (1, 2)] ;; hashing.movement_plan(*rings, bytes=B)",
    "dl.unavailability_times(replicas=10, mtbf='1000h', count=10**5)",
]


def outcomes(codes, *, interrupts):
    """Return the value or the exception of each piece of code, as text."""
    cases = [(code, interrupts) for code in codes]
    environment = os.environ | {"OPENBLAS_NUM_THREADS": "1", "RAYON_NUM_THREADS": "2", "MPLBACKEND": "agg"}
    command = [sys.executable, "-c", RUNNER]
    ran = subprocess.run(
        command, input=json.dumps(cases), capture_output=True, text=True, cwd=PYTHON_TESTS, env=environment, check=True
    )
    return dict(zip(codes, map(json.loads, ran.stdout.splitlines()), strict=True))


AT_ONCE = [code for code, error in TOO_LARGE.items() if error in (NO_ROOM, ENDLESS)]
"""The cases that are rejected before any work starts. The others run until they reach a limit."""


@pytest.mark.thorough
@pytest.mark.parametrize("codes", [AT_ONCE, slow([it for it in TOO_LARGE if it not in AT_ONCE])], ids=["early", "late"])
def test_huge_input_gets_a_typed_error(codes):
    found = outcomes(codes, interrupts=False)
    assert {code: it for code, it in found.items() if TOO_LARGE[code] not in it} == {}


def test_a_signal_stops_a_long_call():
    assert outcomes(LONG, interrupts=True) == dict.fromkeys(LONG, "KeyboardInterrupt: ")
