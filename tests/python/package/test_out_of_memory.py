"""A run, a load or a reader that outgrows the memory raises ``OutOfMemory``, and does not end the process."""

import json
import math
import os
import random
import subprocess
import sys
from dataclasses import dataclass

import pytest

import distlab as dl
from distlab._support import _free_memory, _room
from support import catalogue
from support.growing_runs import GROWING, NODES
from support.paths import PYTHON_TESTS
from support.platforms import about
from support.tiers import scaled, slow

pytestmark = about("resource.prlimit")  # only Linux enforces these limits


@pytest.fixture(autouse=True)
def forget_stops():
    yield
    _room._free_at_stop = None


START = """
import resource, sys, distlab as dl
def leave(megabytes):
    limit = int(open("/proc/self/statm").read().split()[0]) * resource.getpagesize() + (megabytes << 20)
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0)), resource.setrlimit(resource.RLIMIT_AS, (limit, -1))
def refused(task):
    try:
        task()
    except dl.OutOfMemory as error:
        print(error)
web = dl.LoadBalancer(4, work="1ms", workers=50, backend="db")
site = dl.System({"web": web, "db": dl.LoadBalancer(4, work="1ms")}, seed=1, trace=sys.argv[1])
load = site.workload(rate=1000)
site.run(until="1s")
load.summary()
"""


def output(code, trace="summary"):
    done = subprocess.run([sys.executable, "-c", START + code, trace], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.thorough
@pytest.mark.parametrize(("trace", "megabytes"), [("summary", 55), ("full", 55), ("full", 90), ("full", 150)])
def test_a_run_stops_under_ulimit_and_can_be_read(trace, megabytes):
    code = f"site.run(until=4); leave({megabytes})\n"  # the first run has seen much free memory
    text = output(code + "refused(site.run); print(load.summary().availability > 0.99, site.now > 2)", trace)
    first = {"summary": "the history and logs of", "full": "rows of the trace"}[trace]
    assert "ulimit -v" in text and first in text.partition("holds")[2].partition(" (")[0] and "True True" in text


@pytest.mark.thorough
def test_saving_loading_and_reading_are_refused_under_ulimit():
    code = "saved = site.run(until=40).save(); site.run(until=60); leave(8)\n"
    text = output(code + "for task in (site.save, lambda: dl.load(saved), lambda: site.history): refused(task)")
    assert all(f"{task} needs about" in text for task in ("saving", "loading this file", "reading the history"))


@pytest.mark.thorough
def test_paths_and_breakdowns_work_or_are_refused_under_ulimit():
    code = """
raft = dl.Raft(3, hardware="datacenter", seed=1, trace="full").run_for("1s")
load = raft.workload(rate=4000, until="8s")
raft.at("1.3s").crash("n0", "n1", duration="6s").run(until="9s")
load.path(0), load.summary(start=8).breakdown()  # imports their modules
for megabytes in (12, 30, 1000):
    leave(megabytes)
    for task in (lambda: load.path(0.99), lambda: load.summary(start=0).breakdown()):
        refused(lambda: task() and print("works"))
"""
    lines = output(code).splitlines()
    assert any("reading the causes of the steps needs about" in line for line in lines)
    assert lines[-2:] == ["works", "works"]


def program(*arguments):
    """Run Python with these arguments, and return the last line of its output."""
    environment = os.environ | {"PYTHONPATH": os.pathsep.join([str(PYTHON_TESTS), *sys.path]), "MPLBACKEND": "agg"}
    command = [sys.executable, *map(str, arguments)]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, (done.stdout.splitlines()[-1:], done.stderr)
    return done.stdout.splitlines()[-1]


LIMITS = [
    (
        pytest.param
        if (name, megabytes) in {("large responses", 100), ("node state", 100), ("full trace", 30)}
        else slow
    )(name, megabytes)
    for name in GROWING
    for megabytes in (30, 60, 100)
]


@pytest.mark.thorough
@pytest.mark.filterwarnings("ignore:Pending requests|Lower bound:distlab.AssumptionWarning")
@pytest.mark.parametrize(("name", "megabytes"), LIMITS)
@pytest.mark.filterwarnings("ignore:no steady state")  # these runs grow without end
def test_a_stopped_run_is_saved_and_summarized_after_every_reader_has_worked_or_refused(name, megabytes, tmp_path):
    found = json.loads(program("-m", "support.stopped_run", name, megabytes, tmp_path / "run"))
    assert {key: ending for key, ending in found["endings"].items() if ending not in ("works", "refused")} == {}
    assert found["endings"]["repr"] == found["endings"]["load.counts()"] == "works"
    loaded = dl.load(tmp_path / "run", nodes=NODES)
    assert loaded.fingerprint == found["fingerprint"] and "requests" in found["text"]
    assert found["summary"] == pytest.approx(dl.Load(loaded, 0).summary(), rel=1e-12, nan_ok=True)


def test_after_a_stop_a_plot_refuses_before_its_modules_take_memory():
    code = "leave(30); refused(site.run); refused(lambda: dl.plot.sequence(site))\n"
    code += "import sys; print('distlab.plot.sequences' in sys.modules, dl.plot.TooManyStates.__name__)"
    *_, refusal, last = output(code).splitlines()
    assert "using matplotlib needs" in refusal and last == "False TooManyStates"


FITTING = """
import sys
from support.growing_runs import GROWING
from support.stopped_run import address_space, leave
cluster = GROWING[sys.argv[1]]().run_for("10ms")
before = address_space()
if sys.argv[2:]:
    leave(1.25 * int(sys.argv[3]))
    cluster.run(until=float(sys.argv[2]))
while not sys.argv[2:] and address_space() - before < 45e6:
    cluster.run_for(max(cluster.now / 50, 0.1))
print(cluster.now, address_space() - before)
"""


@pytest.mark.thorough
@pytest.mark.parametrize("name", [name if name in ("full trace", "node state") else slow(name) for name in GROWING])
def test_a_run_that_fits_with_a_quarter_to_spare_is_not_stopped(name, monkeypatch):
    monkeypatch.setenv("DISTLAB_MEMORY_CHECK", "0")
    end, needed = program("-c", FITTING, name).split()
    monkeypatch.delenv("DISTLAB_MEMORY_CHECK")
    assert program("-c", FITTING, name, end, needed).split()[0] == end


@pytest.mark.thorough
def test_the_memory_of_a_deleted_run_is_used_again():
    code = "leave(100); refused(site.run); kept = bytearray(100_000); del site, load\n"
    code += (
        "pool = dl.LoadBalancer(2); pool.workload(rate=50); print(pool.run(until=400).history.counts()['ok'] > 15_000)"
    )
    assert output(code, "full").endswith("True\n")


# -- saves and summaries with little memory ---------------------------------------------------------------


class Hoarder(dl.Node):
    """Holds every kind of container, long enough to be saved in pieces, and refers to some of them twice."""

    def on_start(self, cx):
        shared = [str(number) * 30 for number in range(20_000)]
        self.nested = ({"first": shared, "text": "x" * 300_000}, [(number, "constant") for number in range(20_000)])
        self.table = {number: [number] for number in range(20_000)}
        self.members, self.again, self.last = frozenset(range(40_000)), shared, self.table[19_999]


def test_a_long_state_is_saved_with_its_aliases(tmp_path):
    cluster = dl.Cluster.of([Hoarder()]).run()
    saved = cluster.save(tmp_path / "run")
    assert saved == (tmp_path / "run").read_bytes() == cluster.save() == cluster.save(os.devnull)
    node = dl.load(saved, nodes=[Hoarder]).node("n0")
    assert vars(node) == vars(cluster.node("n0"))
    assert node.again is node.nested[0]["first"] and node.last is node.table[19_999]
    assert list(tmp_path.iterdir()) == [tmp_path / "run"]


CONTAINERS = {
    "set": "{str(number).ljust(200) for number in range(80_000)}",
    "frozenset": "frozenset((number, str(number).ljust(200)) for number in range(80_000))",
    "tuple": "tuple(str(number).ljust(200) for number in range(80_000))",
    "small lists": "[[number, ([],)] for number in range(120_000)]",
}


@pytest.mark.thorough
@pytest.mark.parametrize("name", [slow(name) if name == "frozenset" else name for name in CONTAINERS])
def test_a_container_is_saved_with_far_less_memory_than_it_has(name, tmp_path, monkeypatch):
    monkeypatch.setenv("MALLOC_ARENA_MAX", "1")  # the heap of another thread would have 64 MB to spare
    code = f"""
class Keeper(dl.Node):
    def on_call(self, cx, op, call):
        self.kept = {CONTAINERS[name]}
cluster, path = dl.Cluster.of([Keeper()], trace="off"), {str(tmp_path / "run")!r}
cluster.call("n0", "fill")
cluster.run_for(1), leave(8), cluster.save(path), leave(4000)
print(dl.load(path, [Keeper]).node("n0").kept == cluster.node("n0").kept)
"""
    assert output(code) == "True\n"


@dataclass(eq=False)
class Box:
    content: object


class Sharer(dl.Node):
    """Holds objects twice within long containers, directly and by way of immutable ones."""

    def on_start(self, cx):
        self.contents = [[number] for number in range(150)]
        self.boxes = set(map(Box, self.contents))
        self.frozen = [frozenset(Box(number) for number in range(150))] * 2
        self.lists = [[number] for number in range(150)] * 2
        self.pairs = [([number],) * 2 for number in range(150)]
        self.tuples = [([number],) for number in range(150)] * 2


def test_aliases_within_long_containers_are_saved():
    node = dl.load(dl.Cluster.of([Sharer()]).save(), [Sharer, Box]).node("n0")
    assert {id(box.content) for box in node.boxes} == set(map(id, node.contents))
    assert node.frozen[0] == node.frozen[1]
    assert node.lists[7] is node.lists[157] and node.tuples[7][0] is node.tuples[157][0]
    assert node.pairs[7][0] is node.pairs[7][1]


class Members(dl.Node):
    def __init__(self, members):
        self.members = set(members)

    def on_start(self, cx):
        pass


@pytest.mark.parametrize("count", [128, 144, 145, 500])
def test_equal_sets_are_saved_as_equal_bytes(count):
    members = [number * sys.hash_info.modulus for number in range(count)]  # equal hashes: the order of insertion counts
    saved = dl.Cluster.of([Members(members)]).save()
    assert saved == dl.Cluster.of([Members(reversed(members))]).save()
    assert dl.load(saved, [Members]).node("n0").members == set(members)


class Echo:
    def apply(self, command):
        return command


@pytest.mark.parametrize("options", [{}, {"machine": Echo}], ids=["built in", "in Python"])
def test_a_stop_promises_no_save_of_a_state_machine_in_python(options, tmp_path, monkeypatch):
    raft = dl.Raft(3, **options)
    monkeypatch.setattr(_free_memory, "ROOT", tmp_path)
    container(tmp_path, 2, used=490 * MB)
    with pytest.raises(dl.OutOfMemory) as stop:
        raft.run_for("10h")
    assert ("save(path) and other readers work only if they fit" in str(stop.value)) == bool(options)


def test_save_returns_the_path_if_the_bytes_are_not_wanted_or_do_not_fit(tmp_path, monkeypatch):
    cluster, path = GROWING["large responses"]().run_for("0.3s"), tmp_path / "run"
    assert cluster.save(path, return_bytes=False) == path
    with pytest.raises(dl.ParameterError, match="return_bytes"):
        cluster.save(return_bytes=False)
    monkeypatch.setattr(_free_memory, "ROOT", tmp_path)
    container(tmp_path, 2, used=490 * MB)
    assert cluster.save(path) == path
    monkeypatch.undo()
    assert dl.load(path, nodes=NODES).fingerprint == cluster.fingerprint


@pytest.mark.thorough
@catalogue.IGNORE_WARNINGS
@pytest.mark.parametrize("name", ["LoadBalancer", "Raft", "cache>Raft", "queue>Chain"])
def test_a_summary_from_blocks_equals_the_one_in_memory(name, monkeypatch):
    from distlab.cluster.workloads import workload
    from distlab.measure import scanned_summary

    for seed in range(scaled(2, 40)):
        draw = random.Random(f"{name} {seed}")
        cluster = catalogue.SYSTEMS[name](seed=seed)
        options = [{"rate": 200}, {"clients": 3, "think": "10ms"}, {"rate": 300, "limit": 500}]
        load, _ = (cluster.workload(keys=5, **draw.choice(options)) for _ in range(2))
        cluster.at(draw.uniform(0.5, 3)).crash(*catalogue.servers(cluster)[-2:], duration=draw.choice([0.3, 9]))
        cluster.run(until=3)
        for window in (), (1,), (0.5, 2.5), (5, 6):
            expected = load.summary(*window)
            with monkeypatch.context() as patch:
                patch.setattr(workload, "has_room", lambda size: False)
                patch.setattr(workload, "_BLOCK", 333)
                whole = load.summary(*window)
                patch.setattr(scanned_summary, "_SAMPLE_SIZE", 40)
                sampled = load.summary(*window)
            for found, right in (whole, expected), (whole.steady, expected.steady), (sampled, expected):
                assert found == pytest.approx(right, rel=1e-12, nan_ok=True), (seed, window)
                assert math.isnan(right.p99) or (found.p50, found.p99) == (right.p50, right.p99)
            assert ("Memory is short" in repr(sampled)) == (expected.requests >= 80)


# -- containers -------------------------------------------------------------------------------------------

MB = 10**6

STATISTICS = {
    1: "cache rss rss_huge shmem mapped_file dirty writeback swap swapcached pgpgin pgpgout pgfault pgmajfault "
    "inactive_anon active_anon inactive_file active_file unevictable",
    2: "anon file kernel kernel_stack pagetables sec_pagetables percpu sock vmalloc shmem zswap zswapped file_mapped "
    "file_dirty file_writeback swapcached anon_thp file_thp shmem_thp inactive_anon active_anon inactive_file "
    "active_file unevictable slab_reclaimable slab_unreclaimable slab workingset_refault_anon workingset_refault_file "
    "workingset_activate_anon workingset_activate_file workingset_nodereclaim pgscan pgsteal pgfault pgmajfault "
    "pgrefill pgactivate pgdeactivate pglazyfree pglazyfreed thp_fault_alloc thp_collapse_alloc",
}
"""The keys of ``memory.stat`` in each version of cgroups."""


def container(root, version, used, *, slab=0, tmpfs=0, swap=(0, 0)):
    """Write the files of a full container of 500 MB, whose limit is on the parent of the process's group.

    The memory that is not ``used`` by processes, by cached directory entries (``slab``) or by ``tmpfs`` holds cached
    files. ``swap`` has the swap space that the machine has free, and that the container may use.
    """
    limit, files = 500 * MB, 500 * MB - used - slab - tmpfs
    sizes = {"active_file": files // 3, "inactive_file": files - files // 3, "shmem": tmpfs}
    sizes |= {"active_anon": used, "inactive_anon": tmpfs}
    if version == 1:
        sizes = dict.fromkeys(STATISTICS[1].split(), 0) | sizes | {"cache": files + tmpfs, "rss": used}
        limits = {"hierarchical_memory_limit": limit, "hierarchical_memsw_limit": limit + swap[1]}
        sizes = dict.fromkeys(sizes, 0) | limits | {f"total_{name}": size for name, size in sizes.items()}
        group, mount, unlimited = "3:cpu,cpuacct:/\n4:memory:/pod/app\n0::/", "memory/pod", 2**63 - 4096
        own = {"limit_in_bytes": limit, "usage_in_bytes": limit, "kmem.usage_in_bytes": slab}
        own |= {
            "memsw.limit_in_bytes": limit + swap[1],
            "memsw.usage_in_bytes": limit,
            "kmem.limit_in_bytes": unlimited,
        }
    else:
        sizes |= {"anon": used, "file": files + tmpfs, "kernel": slab, "slab": slab, "slab_reclaimable": slab}
        sizes = dict.fromkeys(STATISTICS[2].split(), 0) | sizes
        group, mount, unlimited = "0::/pod/app", "pod", "max"
        own = {"max": limit, "current": limit, "high": "max", "low": 0, "swap.max": swap[1], "swap.current": 0}
    own["stat"] = "\n".join(f"{name} {size}" for name, size in sizes.items())
    machine = {
        "MemTotal": 8000 * MB,
        "MemFree": MB,
        "MemAvailable": 6000 * MB,
        "SwapTotal": 900 * MB,
        "SwapFree": swap[0],
    }
    contents = {
        "proc/self/cgroup": group,
        "proc/meminfo": "\n".join(f"{name}: {size // 1024:>12} kB" for name, size in machine.items()),
        **{f"sys/fs/cgroup/{mount}{app}/memory.{name}": text for name, text in own.items() for app in ("", "/app")},
        f"sys/fs/cgroup/{mount}/app/memory.{next(iter(own))}": unlimited,
    }
    for name, text in contents.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(f"{text}\n")


@pytest.mark.parametrize("version", [1, 2])
def test_a_container_counts_caches_and_its_swap_space_as_free(tmp_path, monkeypatch, version):
    def free(**sizes):
        container(tmp_path, version, used=100 * MB, **sizes)
        return round(min(_free_memory.free_memories()).size / MB)

    monkeypatch.setattr(_free_memory, "ROOT", tmp_path)
    assert (free(), free(slab=390 * MB), free(tmpfs=390 * MB)) == (400, 400, 10)
    assert [free(swap=(machine * MB, own * MB)) for machine, own in ((0, 50), (50, 0), (70, 50))] == [400, 400, 450]


@pytest.mark.parametrize("version", [1, 2])
def test_a_run_stops_in_a_full_container_and_goes_on_when_memory_is_freed(tmp_path, monkeypatch, version):
    def start():
        pool = dl.LoadBalancer(4, work="1ms", seed=1)
        pool.workload(rate=1000)
        return pool

    monkeypatch.setattr(_free_memory, "ROOT", tmp_path)
    container(tmp_path, version, used=490 * MB)
    with pytest.raises(dl.OutOfMemory, match="only 10 MB are left of the container's memory, 500 MB"):
        (pool := start()).run(until="20s")
    with pytest.raises(dl.OutOfMemory, match=r"forking needs about .* Save the cluster with save"):
        pool.fork()
    container(tmp_path, version, used=100 * MB, slab=390 * MB)
    assert pool.run(until="20s").fork().fingerprint == start().run(until="20s").fingerprint


def test_the_check_can_be_turned_off(tmp_path, monkeypatch):
    monkeypatch.setattr(_free_memory, "ROOT", tmp_path)
    container(tmp_path, 2, used=490 * MB)
    pool = dl.LoadBalancer(4, work="1ms")
    pool.workload(rate=1000)
    with pytest.raises(dl.OutOfMemory, match="DISTLAB_MEMORY_CHECK=0"):
        pool.run(until="20s")
    monkeypatch.setenv("DISTLAB_MEMORY_CHECK", "0")
    assert len(pool.run(until="40s").history) > 30_000


@pytest.mark.thorough
def test_a_run_and_its_loaded_copy_keep_under_600_bytes_for_a_request(tmp_path):
    def growth(code):
        size = 'int(open("/proc/self/statm").read().split()[1]) * resource.getpagesize()'
        return int(
            output(f"dl.load(site.save()); before = {size}; {code}; print({size} - before); site.save({file!r})")
        )

    file = str(tmp_path / "site.distlab")
    original, loaded = growth("site.run(until=100)"), growth(f"copy = dl.load({file!r})")
    assert 100 < original / 100_000 < 600 and 0.5 < loaded / original < 1.2
