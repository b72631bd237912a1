"""Speed of page replacement and of the MMU on traces in numpy arrays.

The peer, libCacheSim, is measured if it is installed. Its hash table is sized for the trace.
"""

import shutil
import subprocess
from collections import OrderedDict
from importlib import resources

import numpy as np
import pytest

from distlab import memory
from distlab.memory import paging

REFERENCES = 1_000_000
SIZES = {"64k": (65_536, 8_192, 16), "1m": (1_000_000, 10_000, 17)}


def zipf(pages, references, seed=7):
    """Return references to sparse page numbers with Zipf-distributed popularity."""
    rng = np.random.default_rng(seed)
    below = np.cumsum(1 / np.arange(1, pages + 1))
    ranks = np.searchsorted(below, rng.random(references) * below[-1])
    return rng.permutation(pages)[ranks].astype(np.uint64) * np.uint64(0x9E3779B97F4A7C15) >> np.uint64(12)


@pytest.fixture(scope="module", params=list(SIZES))
def trace(request):
    pages, frames, hashpower = SIZES[request.param]
    return zipf(pages, REFERENCES), frames, hashpower


@pytest.mark.parametrize("policy", paging.POLICIES)
def test_replay(benchmark, trace, policy):
    """Replay the trace with a policy, and record only the totals."""
    refs, frames, _ = trace
    benchmark.extra_info["references"] = REFERENCES
    benchmark.pedantic(paging.simulate, (refs, frames, policy), rounds=5)


@pytest.mark.filterwarnings("ignore:assumed frames")
@pytest.mark.parametrize("policy", paging.POLICIES)
def test_replay_from_full_frames(benchmark, trace, policy):
    """Like ``test_replay``, with a page in every frame at the start. It should take at most 1.2 times as long."""
    refs, frames, _ = trace
    benchmark.extra_info["references"] = REFERENCES
    initial = list(dict.fromkeys(refs.tolist()))[:frames]
    benchmark.pedantic(paging.simulate, (refs, frames, policy), {"initial": initial}, rounds=5)


def test_replay_with_outcomes_and_writes(benchmark, trace):
    """Replay the trace with dirty pages, and record the outcome of each reference."""
    refs, frames, _ = trace
    writes = np.arange(REFERENCES) % 4 == 0
    benchmark.extra_info["references"] = REFERENCES
    benchmark.pedantic(paging.simulate, (refs, frames), {"outcomes": True, "kinds": writes}, rounds=5)


def test_lru_miss_ratio_curve(benchmark, trace):
    """Compute the miss ratio for every number of frames in one pass."""
    benchmark.extra_info["references"] = REFERENCES
    benchmark.pedantic(paging.miss_ratio_curve, trace[:1], rounds=5)


def test_all_policies_at_ten_sizes(benchmark):
    """Compare all policies at ten memory sizes, on all cores."""
    refs = zipf(65_536, REFERENCES // 4)
    sizes = np.geomspace(64, 32_768, 10).astype(int)
    benchmark.extra_info["references"] = len(refs) * 10 * len(paging.POLICIES)
    benchmark.pedantic(paging.compare, (refs, sizes), rounds=2)


def oracle_general(refs):
    """Convert references to libCacheSim's records: time, page, size and next reference."""
    n = len(refs)
    order = np.argsort(refs, kind="stable")
    after = np.full(n, np.iinfo(np.int64).max)
    same = refs[order][:-1] == refs[order][1:]
    after[order[:-1][same]] = order[1:][same]
    records = np.zeros(n, dtype=[("time", "<u4"), ("page", "<u8"), ("size", "<u4"), ("next", "<i8")])
    records["page"], records["size"], records["next"] = refs, 1, after
    return records


@pytest.mark.parametrize("policy", ["fifo", "lru", "clock", "lfu", "random", "opt", "arc", "2q", "s3-fifo", "sieve"])
def test_libcachesim_replays(benchmark, trace, policy, tmp_path):
    """Replay the same trace with libCacheSim, and check that the misses agree for every deterministic policy."""
    peer = pytest.importorskip("libcachesim")
    named = {"2q": "TwoQ", "s3-fifo": "S3FIFO", "opt": "Belady", "clock": "Clock", "random": "Random", "sieve": "Sieve"}
    refs, frames, hashpower = trace
    path = tmp_path / "trace.bin"
    oracle_general(refs).tofile(path)

    def setup():
        reader = peer.TraceReader(str(path), peer.TraceType.ORACLE_GENERAL_TRACE)
        return (getattr(peer, named.get(policy, policy.upper()))(frames, hashpower=hashpower), reader), {}

    benchmark.extra_info["references"] = REFERENCES
    missed, _ = benchmark.pedantic(lambda cache, reader: cache.process_trace(reader), setup=setup, rounds=3)
    if policy != "random":
        options = {"insert_referenced": False} if policy == "clock" else None
        assert round(missed * REFERENCES) == paging.simulate(refs, frames, policy, policy_options=options).faults


def test_a_plain_loop_replays(benchmark):
    """Replay LRU with 64 frames by linear search in a list, as OSTEP's paging-policy.py does."""
    refs = zipf(300, 20_000)

    def replay(pages):
        memory, faults = [], 0
        for page in pages:
            if page in memory:
                memory.remove(page)
            else:
                faults += 1
                if len(memory) == 64:
                    memory.pop(0)
            memory.append(page)
        return faults

    benchmark.extra_info["references"] = len(refs)
    faults = benchmark.pedantic(replay, (refs.tolist(),), rounds=3)
    assert faults == paging.simulate(refs, 64).faults


@pytest.mark.parametrize("outcomes", [False, True])
@pytest.mark.parametrize("case", ["sample", "64k", "1m"])
def test_mmu_replay(benchmark, case, outcomes):
    """Replay addresses from a cold start, with two TLB levels, a walk cache, four page table levels and dirty bits."""
    if case == "sample":
        trace = memory.sample_trace()
        addresses, kinds, frames = trace.addresses, trace.kinds, 200
    else:
        pages, frames, _ = SIZES[case]
        addresses = memory.generators.zipf(REFERENCES, pages=pages, seed=1) << np.uint64(12)
        kinds = (np.arange(REFERENCES) % 10 < 3).astype(np.uint8)

    def setup():
        mmu = memory.Mmu("x86-64", frames=frames, tlb="champsim", walk_cache="champsim")
        return (mmu, addresses, kinds), {"outcomes": outcomes}

    benchmark.extra_info["references"] = len(addresses)
    benchmark.pedantic(memory.Mmu.replay, setup=setup, rounds=5)


@pytest.mark.skipif(not shutil.which("zstd"), reason="needs the program zstd")
@pytest.mark.parametrize("packing", ["plain", "zstd"])
def test_traces_are_read(benchmark, packing, tmp_path):
    """Parse a few million records of Valgrind's Lackey format, plain and compressed."""
    packed = resources.files("distlab.samples") / "sample.lackey.zst"
    text = subprocess.run(["zstd", "-dc", str(packed)], capture_output=True, check=True).stdout * 5
    path = tmp_path / "trace"
    path.write_bytes(text)
    if packing == "zstd":
        subprocess.run(["zstd", "-q", "--rm", str(path), "-o", f"{path}.zst"], check=True)
        path = f"{path}.zst"
    benchmark.extra_info["records"] = text.count(b"\n")
    benchmark.pedantic(lambda: sum(len(it.addresses) for it in memory.read_trace(path, chunk=1 << 20)), rounds=3)


class PythonLru:
    def __init__(self):
        self.order = OrderedDict()

    def loaded(self, page):
        self.order[page] = None

    def used(self, page):
        self.order.move_to_end(page)

    def victim(self, frames):
        return self.order.popitem(last=False)[0]


def plain_loop(refs, frames):
    """Return the faults of ``PythonLru``, counted by a loop in Python."""
    policy, resident, faults = PythonLru(), set(), 0
    for page in refs:
        if page in resident:
            policy.used(page)
            continue
        faults += 1
        if len(resident) == frames:
            resident.remove(policy.victim(resident))
        resident.add(page)
        policy.loaded(page)
    return faults


@pytest.mark.parametrize("caller", ["simulate", "plain loop"])
def test_policy_in_python(benchmark, caller):
    """Replay with LRU written in Python. ``simulate`` should take at most 1.8 times as long as the plain loop."""
    refs, frames = zipf(65_536, 500_000), 8_192
    listed = refs.tolist()
    runs = {
        "simulate": lambda: paging.simulate(refs, frames, PythonLru).faults,
        "plain loop": lambda: plain_loop(listed, frames),
    }
    benchmark.extra_info["references"] = len(refs)
    assert benchmark.pedantic(runs[caller], rounds=7) == paging.simulate(refs, frames, "lru").faults
