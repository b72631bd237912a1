"""Swarms, shrinking, sweeps and the pytest plugin on hosts."""

import asyncio
import os
import pickle
import subprocess
import sys
import time
from dataclasses import replace
from functools import partial

import pytest

import distlab as dl
from distlab.experiments.swarms.random_plans import random_plan

NS = 1_000_000_000


async def store():
    """Serve a register from memory, so that a crash loses it."""
    value = [b"\n"]

    async def serve(reader, writer):
        try:
            if (line := await reader.readline()).strip():
                value[0] = line
            writer.write(value[0])
        except OSError:
            pass
        finally:
            writer.close()

    await asyncio.start_server(serve, port=80)


class Client:
    async def read(self, key):
        return await self.write(key, "")

    async def write(self, key, value):
        reader, writer = await asyncio.open_connection("store", 80)
        try:
            writer.write(f"{value}\n".encode())
            line = (await reader.readuntil()).strip()
            return int(line) if line and value == "" else None
        except asyncio.IncompleteReadError:
            raise dl.CallFailed("write") from None
        finally:
            writer.close()


def make(seed, hazards=("crash",), **tolerance):
    hosts = dl.Hosts({"store": store}, client=Client, timeout="0.3s", seed=seed)
    load = {"clients": 1, "keys": 1, "think": "100ms", "reads": 0.8}
    hosts.tolerance = dl.Tolerance(hazards, **{"most_down": 1, "consistent": "linearizable", "load": load} | tolerance)
    return hosts


@pytest.mark.thorough
def test_a_swarm_finds_and_shrinks_a_lost_write_and_closes_its_clusters():
    made = []
    found = dl.swarm(lambda seed: made.append(make(seed)) or made[-1], runs=9, until="1s", max_failures=1)
    least = found.failures[0].shrink()
    assert least.broken == "linearizable" and [list(it[2]) for it in least.plan.episodes] == [["crash"]]
    assert len(made) > 3 and not any(it._close.alive for it in made)
    assert "PYTHONHASHSEED" in least.replay
    with pytest.raises(dl.ConsistencyViolation):
        exec(least.replay, {})
    assert not least.cluster(trace="full").history.check("linearizable").ok


def test_a_swarm_passes_faults_that_the_program_tolerates():
    found = dl.swarm(partial(make, hazards=("pause", "isolate")), runs=2, until="1s")
    assert found.ok and not found.vacuous and not found.errors and found.evidence.successes > 10


@pytest.mark.parametrize("hazard", ["lossy", "oneway_cut", "partition"])
def test_faults_of_links_hit_a_single_server_and_its_clients(hazard):
    hosts = dl.endure(make(1, (hazard,)), until="2s")
    assert hosts.metrics["lost"] + hosts.metrics["cut"] > 0
    assert set(random_plan(make(1, ("crash",)), 20 * NS, None).nodes) == {"store"}


def test_a_workload_that_has_ended_is_probed_without_repeating_the_run():
    starts = []
    hosts = dl.Hosts({"store": lambda: starts.append(1) or store()}, client=Client)
    load = hosts.workload(keys=1, limit=4)
    dl.endure(hosts, [(0.5, {"pause": {"node": "store"}})], until="1s")
    assert len(hosts.history) > len(load) == 4 and starts == [1]


def test_a_swarm_that_tested_nothing_says_so_and_shows_the_errors():
    class Broken:
        async def read(self, key):
            await asyncio.sleep(0.2)

        async def write(self, key, value):
            raise KeyError("typo")

    def broken(seed):
        hosts = dl.Hosts({"a": None}, client=Broken, seed=seed)
        hosts.tolerance = dl.Tolerance(("pause",), most_down=1, consistent="linearizable", load={"rate": 20})
        return hosts

    with pytest.raises(dl.NoVerdict, match="'write' succeeded"):
        (found := dl.swarm(broken, runs=1, until="1s")).raise_if_bad()
    assert found.errors["c0: KeyError: 'typo'"] >= 10 and "unhandled errors, such as c0: KeyError" in repr(found)
    assert pickle.loads(pickle.dumps(found)).errors == found.errors
    with pytest.raises(dl.NoVerdict, match="no fault.*no property"):
        dl.swarm(lambda seed: dl.Hosts({"a": None}, seed=seed), runs=1).raise_if_bad()


def test_the_status_must_converge_and_come_to_rest():
    def program():
        me = dl.here()
        me.status = lambda: {"incarnation": me.incarnation, "restarts": me.incarnation - 1, "same": 1}
        return asyncio.sleep(0.1)

    def endured(**tolerance):
        hosts = dl.Hosts({"a": program, "b": program})
        hosts.tolerance = dl.Tolerance(**tolerance)
        return dl.endure(hosts, [(1, {"crash": {"node": "a"}})])

    endured(alike=("same",))
    for name, tolerance in ("converges", {"alike": ("incarnation",)}), ("comes to rest", {"idle": ("restarts",)}):
        with pytest.raises(dl.InvariantViolation) as caught:
            endured(**tolerance)
        assert caught.value.invariant == name
    with pytest.raises(dl.ParameterError, match="tolerance.alike"):
        endured(alike=("typo",))


def lengths(cluster):
    return [end - begin for begin, end, _ in random_plan(cluster, 100 * NS, None).episodes if end < 100]


def test_some_faults_of_hosts_last_seconds_and_a_tolerance_sets_the_length():
    plans = [lengths(make(seed)) for seed in range(12)]
    long = [it for it in plans if min(it) >= 3]
    assert 0 < len(long) < len(plans) and max(map(max, long)) <= 10
    raft = dl.Raft(3)
    raft.tolerance = replace(raft.tolerance, hazards=("crash",), lasts="2s")
    for cluster in make(1, lasts="2s"), raft:
        assert {round(it, 6) for it in lengths(cluster)} == {2.0}


def test_the_length_of_faults_is_part_of_a_tolerance_only_if_it_is_set():
    plain, long = dl.Tolerance(("crash",)), dl.Tolerance(("crash",), lasts=("3s", "4s"))
    assert plain != long == replace(long) == pickle.loads(pickle.dumps(long))
    assert (plain.lasts, "lasts" in repr(plain), "lasts" in repr(long)) == (None, False, True)
    raft = dl.Raft(1)
    for tolerance in plain, long:
        raft.tolerance = tolerance
        assert dl.load(raft.save()).tolerance == tolerance
        assert (b"lasts" in pickle.dumps(tolerance)) == ("lasts" in raft._run_record().replay) == (tolerance is long)
    with pytest.raises(dl.ParameterError, match="lasts"):
        dl.Tolerance(lasts="long")


def run_script(tmp_path, text, hash_seed, *arguments):
    script = tmp_path / "test_script.py"
    script.write_text(text)
    env = {name: it for name, it in os.environ.items() if name != "PYTHONHASHSEED"}
    env |= {} if hash_seed is None else {"PYTHONHASHSEED": hash_seed}
    command = [sys.executable, *arguments, str(script)]
    return subprocess.run(command, env=env, cwd=tmp_path, capture_output=True, text=True, timeout=120, check=False)


PROCESSES = """
import asyncio, multiprocessing, os, sys, warnings
from concurrent.futures import ProcessPoolExecutor
import distlab as dl

def make(seed):
    hosts = dl.Hosts({"a": lambda: asyncio.sleep(1)}, seed=seed)
    hosts.tolerance = dl.Tolerance(("pause",), most_down=1)
    return hosts

def is_worker(hosts):
    return os.getpid() != int(os.environ["PARENT"])

def uses_workers(**options):
    with warnings.catch_warnings(record=True) as caught:
        found = dl.swarm(make, runs=8, sometimes={"worker": is_worker}, **options)
    return found.ok, len(caught), found.runs

if __name__ == "__main__":
    os.environ["PARENT"] = str(os.getpid())
    from distlab.experiments.swarms import _placement as module
    module.WORKER_SECONDS, module.cores = -1, lambda: 2
    print("default", *uses_workers())
    print("sweep", any(dl.sweep(lambda seed: {"worker": is_worker(make(seed))}, {}, seeds=2)["worker"]))
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
        print("executor", *uses_workers(executor=pool))
    print(dl.swarm(make, runs=1, check=lambda hosts: False).failures[0].replay)
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("hash_seed", "expected"),
    [
        ("7", ["default True 0 8", "sweep True", "executor True 0 8", "PYTHONHASHSEED=7"]),
        (None, ["default False 0 8", "sweep False", "executor False 1 8", "No PYTHONHASHSEED was set"]),
    ],
)
def test_processes_are_used_only_with_the_same_hash_seed(tmp_path, hash_seed, expected):
    pytest.importorskip("cloudpickle")
    done = run_script(tmp_path, PROCESSES, hash_seed)
    assert [it for it in expected if it not in done.stdout] == [], done.stdout + done.stderr


@pytest.mark.slow
@pytest.mark.parametrize("hash_seed", [None, "0"])
def test_a_hash_seed_that_is_set_after_the_start_does_not_count(tmp_path, hash_seed):
    """A local cluster of Dask sets the variable."""
    pytest.importorskip("cloudpickle")
    done = run_script(tmp_path, f"import os; os.environ['PYTHONHASHSEED'] = '6640'{PROCESSES}", hash_seed)
    assert "default False 0 8" in done.stdout and "PYTHONHASHSEED=6640" not in done.stdout, done.stdout + done.stderr
    assert done.returncode == 0, done.stderr


PLUGIN = """
import asyncio, pytest
import distlab as dl

async def program():
    incarnation = dl.here().incarnation
    dl.here().status = lambda: {"incarnation": incarnation}
    while True:
        await asyncio.sleep(0.5)

@pytest.mark.distlab(runs=3)
def test_never_restarts(dl_seed):
    with dl.Hosts({"a": program}, seed=dl_seed) as hosts:
        hosts.execute("a", asyncio.sleep, 0.1)
        hosts.nemesis("crash", "pause", until="9s", most_down=1)
        assert hosts.run(until="10s").status("a")["incarnation"] == 1
"""


@pytest.mark.slow
def test_the_pytest_plugin_shrinks_a_failure_and_keeps_all_artifacts(tmp_path):
    done = run_script(tmp_path, PLUGIN, "7", "-m", "pytest", "--dl-artifacts=kept")
    (folder,) = (tmp_path / "kept").iterdir()
    names = {"failure.txt", "history.jsonl", "plan.json", "player.html", "replay.py", "trace.jsonl"}
    assert {it.name for it in folder.iterdir()} == names, done.stdout
    assert len(dl.Plan.load(folder / "plan.json").episodes) == 1
    assert "PYTHONHASHSEED=7" in (folder / "replay.py").read_text() and "PYTHONHASHSEED=7" in done.stdout


@pytest.mark.slow
def test_a_swarm_finds_the_write_that_pysyncobj_loses():
    library = pytest.importorskip("pysyncobj")
    names = ["n0", "n1", "n2"]

    class Store(library.SyncObj):
        def __init__(self, *arguments):
            super().__init__(*arguments)
            self.data = {}

        @library.replicated
        def put(self, value, padding):
            self.data[value] = padding

    def cluster(seed):
        stores = {}

        def program():
            me, conf = dl.here(), library.SyncObjConf(useFork=False, logCompactionMinEntries=20)
            store = stores[me.name] = Store(f"{me.name}:4321", [f"{it}:4321" for it in names if it != me.name], conf)
            me.status = lambda: {"values": sorted(store.data)}
            time.sleep(1e6)  # the library's thread ends with the thread that has started it

        class Writer:
            async def write(self, key, value):
                done = asyncio.get_running_loop().create_future()
                padding = os.urandom(4_000)  # the bug needs a snapshot in several pieces
                stores[dl.here().name].put(value, padding, callback=lambda _, it: done.done() or done.set_result(it))
                if await done != library.FAIL_REASON.SUCCESS:
                    raise dl.CallFailed("write")

        hosts = dl.Hosts(dict.fromkeys(names, program), client=Writer, timeout="12s", seed=seed, trace="off")
        load = {"clients": names, "reads": 0.0, "think": "50ms"}
        hosts.tolerance = dl.Tolerance(("isolate", "partition"), alike=("values",), load=load, variations=False)
        return hosts

    def keeps_writes(hosts):
        lost = {it.argument for it in hosts.history if it.status == "ok"} - set(hosts.status("n0")["values"])
        assert not lost, "lost a write"

    (failure,) = dl.swarm(
        cluster, runs=40, until="15s", check=keeps_writes, max_failures=1, strategies=["random"]
    ).failures
    assert "lost a write" in failure.detail and max(end - begin for begin, end, _ in failure.plan.episodes) > 3
