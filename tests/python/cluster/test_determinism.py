"""The same seed and calls give the same run: when repeated, forked, saved, in another process, and in any build."""

import asyncio
import json
import os
import random
import subprocess
import sys

import numpy as np
import pytest

import distlab as dl
from support.tiers import scaled


def stormy(seed):
    """Return a Raft cluster of five servers with a workload and many kinds of faults."""
    raft = dl.Raft(
        5,
        seed=seed,
        network=dl.Network(latency=dl.LogNormal("1ms", sigma=0.8), loss=0.01, duplicate=0.01),
        disk=dl.Disk(sync=dl.Exponential("2ms")),
        service=dl.Weibull("10us", 1.5),
        check_invariants=True,
        trace="full",
    )
    raft.workload(clients=4, rate=300, keys=dl.Hotspot(50), mix="F", until="8s")
    raft.workload(["slow"], think=dl.Pareto("20ms", 1.5), mix="A", until="8s")
    raft.nemesis("torn_crash", "pause", "partition", "lossy", "clock_drift", "disk_slow", until="9s")
    return raft


@pytest.mark.thorough
def test_a_run_is_the_same_twice_forked_and_saved():
    for seed in range(scaled(2, 5)):
        first, second = stormy(seed).run(until="4s"), stormy(seed).run(until="4s")
        loaded = dl.load(first.save())
        runs = [run.run(until="10s") for run in (first, second, first.fork(), loaded)]
        assert len({run.fingerprint for run in runs}) == 1, f"seed {seed}"
        assert len({run.history.to_jsonl() for run in runs}) == 1, f"seed {seed}"
        assert len({str(run.metrics) for run in runs}) == 1, f"seed {seed}"
        for run in runs[1:]:
            for name, column in first.trace.columns.items():
                assert np.array_equal(column, run.trace.columns[name]), f"seed {seed}: {name}"


@pytest.mark.thorough
def test_observing_does_not_change_a_run():
    plain = stormy(3)
    plain.watch(False).set_trace("off")
    looked_at = stormy(3)
    for _ in range(40):
        looked_at.run_for("0.25s")
        looked_at.fork(), looked_at.save(), looked_at.pending(), looked_at.status("n0"), looked_at.history
    assert plain.run(until="10s").fingerprint == looked_at.fingerprint


# The run of a seed must not change by accident: a change here belongs in the release notes. The numbers were recorded
# with an unoptimized build, and the tests run with an optimized one.
COMMITTED = {0: 0xFDF14D9D87718343, 1: 0xC8A53BB3C3EADAD0, 2: 0x41393E0F916049B8}


@pytest.mark.parametrize("seed", COMMITTED)
def test_committed_fingerprints(seed):
    assert hex(stormy(seed).run(until="10s").fingerprint) == hex(COMMITTED[seed])


def test_committed_fingerprint_of_a_system():
    cache = dl.LoadBalancer(3, workers=8, policy="hash", cache=20, ttl="1s", timeout="300ms", backend=["a", "b"])
    site = dl.System(
        {"web": dl.LoadBalancer(2, workers=8, backend="cache"), "cache": cache, "a": dl.Raft(3), "b": dl.Dynamo(3)}
    )
    site.workload(rate=100, keys=dl.Zipf(100), reads=0.8)
    site.nemesis("crash", "partition", "lossy", until="4s")
    assert hex(site.run(until="5s").fingerprint) == "0xe19400771ae373"


async def echoing_server():
    async def echo(reader, writer):
        while line := await reader.readline():
            await asyncio.sleep(random.random() / 100)
            writer.write(line)

    await asyncio.start_server(echo, port=7)


class EchoClient:
    """Keeps one connection, and opens another after a request without a response."""

    def __init__(self):
        self.connections, self.is_usable = [], False

    async def read(self, key):
        if not self.is_usable:
            self.connections.append(await asyncio.open_connection("server", 7))
        (reader, writer), self.is_usable = self.connections[-1], False
        writer.write(key.encode() + b"\n")
        self.is_usable = bool(await reader.readline())


def hosts_in_a_storm():
    """Return an echo server and two clients after a run with crashes, pauses and lost packets."""
    network = dl.Network(loss=0.01, duplicate=0.01)
    hosts = dl.Hosts({"server": echoing_server}, client=EchoClient, timeout="0.5s", seed=1, network=network)
    hosts.workload(clients=2, reads=1.0, think="20ms", until="5s")
    hosts.nemesis("crash", "process_crash", "pause", "isolate", "clock_drift", until="5s", most_down=1)
    return hosts.run(until="9s")


@pytest.mark.thorough
def test_committed_fingerprint_of_hosts():
    with hosts_in_a_storm() as hosts:
        assert hosts.history.counts()["ok"] > 50 and hosts.history.counts()["info"] > 0
        assert hex(hosts.fingerprint) == hex(0xEEB2BF20CCF045B1)


def files_in_a_storm(seed):
    """Return a GFS cluster whose clients append, write, read and take snapshots while servers fail."""
    hurried = {"chunk_size": 64, "record_limit": 32, "block_size": 16, "lease": "3s", "heartbeat": "0.2s"}
    gfs = dl.Gfs(5, seed=seed, shadows=1, racks=2, timeout="0.1s", check_invariants=True, **hurried)
    gfs.install({"/load": b"", "/file": bytes(150)})
    texts = [f"record {number};" for number in range(20)]
    commands = [
        it
        for number, text in enumerate(texts)
        for it in (
            ("append", "/load", text),
            ("write", "/file", 7 * number, text),
            ("read", "/load", 0, 500),
            ("snapshot", "/file", f"/copy{number}"),
        )
    ]
    gfs.workload(clients=3, rate=40, until="8s", commands=commands)
    gfs.nemesis("crash", "pause", "lossy", "duplicates", until="8s")
    return gfs


FILES = {0: 0xAC100A15CC854F37, 1: 0xB6382E387AA582FF}


@pytest.mark.parametrize("seed", FILES)
def test_committed_fingerprints_of_files(seed):
    assert hex(files_in_a_storm(seed).run(until="12s").fingerprint) == hex(FILES[seed])


def siblings_in_a_storm(seed):
    """Return a Dynamo cluster whose clients mostly write without reading, while servers crash and are partitioned."""
    shop = dl.Dynamo(4, seed=seed, anti_entropy="1s", check_invariants=True, disk=dl.Disk(sync="1ms"))
    shop.workload(clients=4, rate=300, keys=3, reads=0.0, until="4s")
    shop.workload(["reader"], rate=10, keys=3, mix="F", until="4s")
    shop.nemesis("crash", "partition", "duplicates", until="4s")
    return shop


SIBLINGS = {0: 0xCAB21CB43A797073, 1: 0xC64DF1C94A63279C}


@pytest.mark.parametrize("seed", SIBLINGS)
def test_committed_fingerprints_of_siblings_straight_forked_and_saved(seed):
    shop = siblings_in_a_storm(seed)
    for _ in range(6):
        shop = dl.load(shop.run_for("0.5s").save()).fork()
    for run in (siblings_in_a_storm(seed), shop):
        assert hex(run.run(until="6s").fingerprint) == hex(SIBLINGS[seed])


def output_of(code, hash_seed):
    """Return the output of ``code`` in a process with the given ``PYTHONHASHSEED``."""
    environment = {
        **os.environ,
        "PYTHONHASHSEED": hash_seed,
        "PYTHONPATH": os.pathsep.join([os.path.dirname(__file__), *sys.path]),
    }
    ended = subprocess.run([sys.executable, "-c", code], env=environment, capture_output=True, text=True, check=True)
    return ended.stdout.strip()


@pytest.mark.thorough
def test_runs_are_independent_of_the_hash_seed():
    code = "import test_determinism as t; print([t.stormy(s).run(until='5s').fingerprint for s in range(3)])"
    here = [stormy(seed).run(until="5s").fingerprint for seed in range(3)]
    for hash_seed in ("0", "1"):
        assert output_of(code, hash_seed) == str(here)


@pytest.mark.thorough
def test_sets_of_text_have_one_order_in_every_process():
    runs = [
        json.loads(output_of("from support import set_runs; set_runs.main()", str(hash_seed)))
        for hash_seed in range(scaled(2, 4))
    ]
    for name, first in runs[0].items():
        assert all(run[name] == first for run in runs), name
    forked, saved, straight = runs[0]["gossip"]
    assert len(straight[1]) > 100 and forked == saved == straight
    assert runs[0]["machine"] == ["ann", ["ann", "bob", "zoe"]]
    assert runs[0]["spec"] == ["take ann", "take bob", "take cid"]


def test_trials_are_forks():
    raft = dl.Raft(3, seed=1)
    assert raft.run_until(raft.has_leader)
    crash = (0, {"crash": {"node": raft.leader}})
    rows = raft._world.trials([5, 6], "leader", 10**10, faults=[crash])
    for i, seed in enumerate((5, 6)):
        fork = raft.fork(seed=seed).crash(raft.leader)
        begin = fork.now
        assert fork.run_until(fork.has_leader)
        assert fork.now - begin == pytest.approx(rows["took_ns"][i] / 1e9)


@pytest.mark.thorough
def test_chaos_under_many_seeds_breaks_nothing():
    for seed in range(int(os.environ.get("DISTLAB_SEEDS", scaled(4, 60)))):
        raft = stormy(seed).set_trace("summary", clear=True)
        raft.run(until="10s")
        assert raft.run_until(raft.has_leader), f"seed {seed}: no leader after the storm"
        settled = raft.client("judge").put("done", seed)
        assert raft.run_until(settled), f"seed {seed}: no service after the storm"
        raft.run_for("2s")
        assert raft.history.counts()["info"] == 0, f"seed {seed}: a request never got a response"
        logs = {tuple((it.term, str(it.command)) for it in raft.state(node)["log"]) for node in raft.nodes}
        assert len(logs) == 1, f"seed {seed}: logs differ after the storm"


@pytest.mark.parametrize(
    "mutant", ["vote_twice", "minority_quorum", "no_log_check", "no_truncate", "commit_beyond_match"]
)
def test_mutants_are_caught_with_a_replay(mutant):
    raft, violation = next(filter(None, (broken(seed, mutant) for seed in range(50))), (None, None))
    assert raft is not None, f"{mutant} was not caught within 50 seeds"
    assert (violation.seed, violation.time) == (raft.seed, raft.now)
    assert violation.step > 0 and len(violation.trace) > 0 and str(violation.seed) in violation.replay
    with pytest.raises(dl.InvariantViolation):
        raft.run_for("1s")
    assert raft.fork().status("n0"), "it can be looked at"
    assert raft.watch(False).run_for("1s"), "it can continue without invariants"


def broken(seed, mutant):
    """Return the cluster and its invariant violation, if this seed causes one."""
    raft = dl.Raft(5, seed=seed, mutant=mutant, check_invariants=True, trace="full")
    raft.workload(clients=3, rate=200, until="20s")
    raft.nemesis("crash", "partition", dl.Hazard("isolate", every="1s"), until="20s")
    try:
        raft.run(until="20s")
    except dl.InvariantViolation as violation:
        return raft, violation
    return None


def slots_in_a_storm(seed):
    """Return a Multi-Paxos cluster that compacts its log often, while servers crash and messages are lost."""
    paxos = dl.Paxos(5, seed=seed, compaction=20, check_invariants=True, disk=dl.Disk(sync="1ms"))
    paxos.workload(clients=4, rate=100, until="5s")
    paxos.nemesis("crash", "partition", "lossy", "duplicates", until="5s")
    return paxos


SLOTS = {0: 0xCBE317EEB8455DBC, 1: 0xF794D02AD71951F}


@pytest.mark.parametrize("seed", SLOTS)
def test_committed_fingerprints_of_multi_paxos_straight_forked_and_saved(seed):
    paxos = slots_in_a_storm(seed).run(until="3s")
    for run in (paxos, paxos.fork(), dl.load(paxos.save())):
        assert hex(run.run(until="7s").fingerprint) == hex(SLOTS[seed])
