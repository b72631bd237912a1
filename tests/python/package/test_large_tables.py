"""A table that an argument or an input sizes works or raises ``OutOfMemory`` under a limit, and never ends the process."""

import subprocess
import sys

import pytest

from support.platforms import about

pytestmark = [about("resource.prlimit"), pytest.mark.thorough]  # only Linux enforces these limits

PROGRAM = """
import os, pickle, resource, sys, traceback, warnings
import numpy as np, distlab as dl
from distlab import hashing, memory
from distlab.memory import paging

class First:
    def victim(self, frames):
        return next(iter(frames))

def forks(cluster, **options):
    cluster.workload(**options)
    cluster.run_for("10s")
    return [cluster.fork() for _ in range(100_000)]

def after(requests, cluster):
    cluster.workload(rate=requests, limit=requests, start="1s")
    return cluster.run(until="2.1s")

def pickled_workloads(count, keys):
    raft = dl.Raft(3)
    for _ in range(count):
        raft.workload(keys=dl.Zipf(keys))
    return pickle.dumps(raft)

def concurrent_writes():
    writes = [(f"p{n}", "write", "x", n % 20, None, "ok", 0, 1) for n in range(40)]
    return dl.History.from_ops(writes + [("r", "read", "x", None, n % 21, "ok", 0.01 * n, 0.01 * n) for n in range(21)])

def ending(code):
    # The part before an arrow runs without the limit, and makes the input of the rest.
    *setup, code = code.split(" -> ")
    given = eval(setup[0]) if setup else None
    limit = int(open("/proc/self/statm").read().split()[0]) * resource.getpagesize() + (80 << 20)
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0)), resource.setrlimit(resource.RLIMIT_AS, (limit, limit))
    try:
        eval(code)
    except dl.OutOfMemory:
        return "refused"
    return "works"

warnings.simplefilter("ignore")
pages = np.arange(4_000_000, dtype=np.uint64) * 4096
few = pages % (1000 * 4096)
dl.Raft(3).workload(), hashing.HashRing(2), memory.Mmu()
for code in sys.argv[1:]:
    if not (child := os.fork()):
        try:
            print(ending(code), flush=True)
        except Exception:
            print(traceback.format_exc().splitlines()[-1], flush=True)
        os._exit(0)
    if os.waitpid(child, 0)[1]:
        print("aborted", flush=True)
"""

REFUSED = {
    "paging": [
        "paging.simulate(pages, 4_000_000)",
        "paging.simulate(pages, 4_000_000, 'arc')",
        "paging.simulate(pages, 4_000_000, First)",
        "paging.simulate(pages, 100, 'opt')",
        "paging.simulate(pages[:9], 4_000_000, initial=pages)",
        "paging.simulate(pages, 3).pages",
        "paging.compare(pages, [100, 200], ['lru'])",
        "paging.compare(pages, 4_000_000, ['fifo', 'clock'])",
        "paging.miss_ratio_curve(pages)",
        "paging.stack_distances(pages)",
    ],
    "mmu": [
        "memory.Mmu().replay(pages)",
        "memory.Mmu().replay(pages[:100_000] << np.uint64(9))",
        "memory.compare_tlbs(pages, [16, 64])",
        "memory.Mmu().map(0, length=2**35)",
        "memory.Mmu(memory.Geometry(levels=1, page_bits=12, address_bits=36), processes=200)",
        "memory.PagedMemory(2**38, 4096)",
        "memory.PagedMemory(2**34, 4096).allocate('a', 2**34)",
        "memory.RequestTrace(pages)",
        "memory.generators.pointer_chase(100, nodes=2**25)",
        "memory.generators.working_set(100, pages=2**30, working_set=2**25, phase_length=10)",
    ],
    "hashing": [
        "hashing.HashRing(100, vnodes=20_000)",
        "hashing.HashRing(2, weights={'n0': 50_000})",
        "hashing.HashRing(2).add('x', 50_000)",
        "hashing.HashRing(2).reweight('n0', 50_000)",
        "hashing.BoundedLoadRing(100, vnodes=20_000)",
        "hashing.BoundedLoadRing(3).place_many(pages)",
        "hashing.Maglev(10, size=67_108_859)",
        "hashing.RandomTable(10, shards=2**25)",
        "hashing.EqualPartitions(10, partitions=2**25)",
        "hashing.MerkleTree(leaves=2**22)",
        "hashing.MerkleTree(pages, pages)",
        "hashing.MerkleTree().update(pages, pages)",
        "hashing.dynamo_loads(1, nodes=1000, tokens=20_000)",
        "hashing.movement_plan(hashing.HashRing(3), hashing.HashRing(4), keys=pages)",
    ],
    "pickles": [
        "pickle.dumps(hashing.Maglev(2, size=33_554_393)) -> pickle.loads(given)",
        "pickle.dumps(hashing.HashRing(100, vnodes=15_000)) -> pickle.loads(given)",
        "pickle.dumps(hashing.MerkleTree(leaves=2**23)) -> pickle.loads(given)",
        "dl.LoadBalancer(2, policy='hash', placement=hashing.Maglev(['s0', 's1'], size=33_554_393)).save() -> dl.load(given)",
        "hashing.Maglev(['s0', 's1'], size=33_554_393) -> dl.LoadBalancer(2, policy='hash', placement=given)",
        "pickled_workloads(20, 1_000_000) -> pickle.loads(given)",
    ],
    "first fork": ["after(400_000, dl.LoadBalancer(2, work='9s', hardware='ideal')) -> given.fork()"],
    "clusters": [
        "dl.Raft(3).workload(keys=dl.Zipf(10_000_000))",
        "dl.Raft(3).workload(clients=15_000)",
        "dl.Dynamo(200, tokens=6000)",
        "dl.LoadBalancer(1000, policy='hash', vnodes=4000)",
        "dl.compare_policies(['random'], requests=5_000_000)",
        "forks(dl.Raft(3), limit=10)",
        "forks(dl.Dynamo(3), keys=100_000, limit=3000)",
    ],
}

WORKING = [
    "after(150_000, dl.Chain(3, hardware='ideal')) -> given.fork()",
    "pickled_workloads(2, 1_000_000) -> pickle.loads(given)",
    "pickle.dumps((hashing.HashRing(100), hashing.Maglev(9), hashing.MerkleTree())) -> pickle.loads(given)",
    "paging.simulate(pages, 100)",
    "paging.simulate(few, 4_000_000)",
    "paging.miss_ratio_curve(few)",
    "memory.Mmu().replay(few)",
    "hashing.HashRing(100, vnodes=1000)",
    "dl.Raft(3).workload(keys=10_000_000)",
    "[raft.workload(keys=dl.Zipf(1_000_000)) for raft in [dl.Raft(3)] * 20]",
    "dl.Raft(3, hardware='datacenter', seed=1).capacity(keys=1_000_000)",
]


def endings(cases):
    done = subprocess.run([sys.executable, "-c", PROGRAM, *cases], capture_output=True, text=True, check=True)
    return dict(zip(cases, done.stdout.splitlines(), strict=True))


@pytest.mark.parametrize("area", REFUSED)
def test_a_table_that_does_not_fit_is_refused(area):
    assert endings(REFUSED[area]) == dict.fromkeys(REFUSED[area], "refused")


def test_a_large_argument_works_if_its_tables_are_small():
    assert endings(WORKING) == dict.fromkeys(WORKING, "works")


def test_a_search_of_a_checker_ends_at_the_free_memory():
    case = "print(concurrent_writes().check(time_limit=600).ok, end=' ')"
    assert endings([case]) == {case: "None works"}
