"""A live cluster loses no acknowledged write to kills, torn logs, log rotation, full disks or a restart."""

import os
import random
import re
import resource
import shutil
import signal
import subprocess
import sys
from functools import partial
from pathlib import Path

import pytest

import distlab as dl
from support.platforms import about
from support.tiers import scaled, slow

pytestmark = pytest.mark.filterwarnings("ignore:free syncs:RuntimeWarning")

SYSTEMS = {
    "raft": partial(dl.Raft, 3),
    "compacting raft": partial(dl.Raft, 3, compaction=20),
    "paxos": partial(dl.Paxos, 3, compaction=20),
    "chain": partial(dl.Chain, 3),
    "primary-backup": partial(dl.PrimaryBackup, 3),
    "dynamo": partial(dl.Dynamo, 3, r=2, w=2, sloppy=False, timeout="1s"),
    "pbft": partial(dl.Pbft, 4),
}
TIMEOUT = "60s"
FOREVER = "1h"
MB = 1_000_000


class Register(dl.Node):
    """Keeps one value on its disk."""

    def on_call(self, cx, op, call):
        if call[0] == "write":
            cx.write(call[2])
        cx.reply(op, cx.disk if call[0] == "read" else None)


def live_register(**options):
    return dl.Cluster.of({"n0": Register()}, **options).live()


def result(cluster, request, *arguments):
    """Return the result of a request. Repeat it if it fails, as Dynamo's do while a quorum is reconnecting."""
    for _ in range(50):
        op = request(*arguments)
        assert cluster.run_until(op, timeout=TIMEOUT), op
        if op.status == "ok":
            return op.result
        assert isinstance(cluster, dl.Dynamo), op
        cluster.run_for("200ms")
    raise AssertionError(op)


def write(register, value):
    result(register, register.call, "n0", ("write", "x", value))


def read(register):
    return result(register, register.call, "n0", ("read", "x"))


def put(cluster, key, value):
    result(cluster, cluster.client("ann").put, key, value)


def get(cluster, key):
    value = result(cluster, cluster.client("ann").get, key)
    if isinstance(cluster, dl.Dynamo):
        (value,) = set(value) or {None}  # a repeated put leaves equal siblings
    return value


def file_of(cluster, node, name):
    return Path(cluster.process(node)["folder"], name)


def processes(cluster):
    return [*cluster.nodes, *(["cfg"] if isinstance(cluster, dl.Chain | dl.PrimaryBackup) else [])]


def kill_at_once(cluster, nodes):
    """Send SIGKILL from outside, and wait until the cluster has noticed."""
    for pid in [cluster.process(node)["pid"] for node in nodes]:
        os.kill(pid, signal.SIGKILL)
    assert cluster.run_until(lambda: not any(map(cluster.up, nodes)), timeout=TIMEOUT)


def restart(cluster, nodes):
    for node in nodes:
        cluster.crash(node)
    for node in nodes:
        cluster.recover(node)


def kill_randomly(cluster, victims, rng):
    """Kill nodes at a random moment and in a random way, tear some of their logs, and restart them."""
    for node in victims:
        cluster.disk_slow(node, extra=rng.choice([0, 0.002, 0.02]))  # more kills fall between a write and its sync
    cluster.run_for(rng.uniform(0, 0.2))
    if rng.random() < 0.4:
        kill_at_once(cluster, victims)
    else:
        for node in victims:
            cluster.crash(node, lose_unsynced=rng.random() < 0.7)
    cluster.run_for(rng.uniform(0, 0.2))
    for node in victims:
        with file_of(cluster, node, "log").open("ab") as log:
            log.write(rng.randbytes(rng.choice([0, 5, 100])))
        cluster.disk_slow(node).recover(node)


def wait_for_progress(cluster, load):
    target = load.counts()["ok"] + 20
    assert cluster.run_until(lambda: load.counts()["ok"] >= target, timeout=TIMEOUT), load.counts()


@pytest.mark.parametrize("system", [name if name == "raft" else slow(name) for name in SYSTEMS])
@pytest.mark.thorough
def test_random_kills_under_load_lose_nothing(system):
    rng = random.Random(system)
    with SYSTEMS[system]().live() as cluster:
        nodes = processes(cluster)
        load = cluster.workload(clients=4, keys=10, reads=0.5, think=(0, "20ms"))
        kills, markers = 0, {}
        while kills < scaled(4, 60):
            wait_for_progress(cluster, load)
            markers[f"marker {kills}"] = kills  # never overwritten, so no later write can hide its loss
            put(cluster, f"marker {kills}", kills)
            victims = rng.sample(nodes, rng.choice([1, 1, 2, len(nodes)]) if kills else len(nodes))
            kill_randomly(cluster, victims, rng)
            kills += len(victims)
        wait_for_progress(cluster, load)
        assert {key: get(cluster, key) for key in markers} == markers
    cluster.history.check(cluster.tolerance.consistent).raise_if_bad()


@pytest.mark.parametrize(
    ("system", "mutant"),
    [
        ("raft", "ack_before_sync"),
        slow("raft", None),
        slow("primary-backup", "ack_before_sync"),
        slow("primary-backup", None),
    ],
)
def test_only_the_mutant_that_acknowledges_before_its_sync_is_caught(system, mutant):
    options = {"election_timeout": ("500ms", "1s")} if system == "raft" else {}
    with SYSTEMS[system](mutant=mutant, **options).live() as cluster:
        put(cluster, "x", "old")
        for _ in range(10):  # on a busy machine an election may intervene, and wait for the stalled disks
            leader = cluster.leader if system == "raft" else cluster.primary
            followers = [node for node in cluster.nodes if node != leader]
            for node in followers:
                cluster.disk_slow(node, extra=FOREVER)
            op = cluster.client("bob").put("x", "new")
            if cluster.run_until(op, timeout="2s") or not mutant:
                break
            for node in followers:
                cluster.disk_slow(node)
            assert cluster.run_until(op, timeout=TIMEOUT)
            put(cluster, "x", "old")
        assert op.status == ("ok" if mutant else "pending")
        cluster.crash(leader).run_for("100ms")
        for node in followers:
            cluster.crash(node).disk_slow(node)
        for node in followers:
            cluster.recover(node)
        get(cluster, "x")
    assert cluster.history.check("linearizable").ok == (mutant is None)


@pytest.mark.slow
def test_without_fsync_a_write_survives_a_kill_but_a_power_failure_only_after_the_periodic_sync():
    with live_register(disk=dl.Disk(fsync=False)) as register:
        synced = file_of(register, "n0", "synced")
        before = synced.read_bytes()
        write(register, 1)
        assert register.run_until(lambda: synced.read_bytes() != before, timeout=TIMEOUT)
        assert read(register.crash("n0").recover("n0")) == 1

        write(register.disk_slow("n0", extra=FOREVER), 2)
        assert read(register.crash("n0", lose_unsynced=False).recover("n0")) == 2
        assert register.history.check("linearizable").ok

        write(register, 3)
        assert read(register.crash("n0").recover("n0")) == 2
    assert not register.history.check("linearizable").ok


@pytest.mark.slow
def test_a_torn_record_is_cut_off_and_the_log_goes_on():
    with live_register() as register:
        log = file_of(register, "n0", "log")
        write(register, "synced")
        op = register.disk_slow("n0", extra=FOREVER).call("n0", ("write", "x", "half-written"))
        assert register.run_until(lambda: b"half-written" in log.read_bytes(), timeout=TIMEOUT)
        register.crash("n0", lose_unsynced=False).disk_slow("n0")
        os.truncate(log, log.read_bytes().index(b"-written"))
        assert read(register.recover("n0")) == "synced"
        assert op.status != "ok"
        write(register, "later")
        assert read(register.crash("n0").recover("n0")) == "later"


def flip(data, at):
    return data[:at] + bytes([data[at] ^ 1]) + data[at + 1 :]


def assert_recovery_is_refused(register, path, damaged):
    """Damage a file, check the refusal, and restore the file. Return the offset that the error names."""

    def files():
        return {it.name: it.read_bytes() for it in path.parent.iterdir() if it.name != "stderr"}

    intact = path.read_bytes()
    path.write_bytes(damaged)
    before = files()
    with pytest.raises(dl.LiveError, match=re.escape(f"{path} is damaged at offset ")) as raised:
        register.recover("n0")
    assert not register.up("n0")
    assert files() == before
    path.write_bytes(intact)
    return int(re.search(r"offset (\d+)", str(raised.value))[1])


@pytest.mark.thorough
def test_damage_to_synced_records_is_refused_with_file_and_offset():
    with live_register() as register:
        for value in ("first", "second", "third"):
            write(register, value)
        log = file_of(register.crash("n0"), "n0", "log")
        data = log.read_bytes()
        at = data.index(b"second")
        for damaged in (flip(data, at), data[:at]):
            assert data.index(b"first") < assert_recovery_is_refused(register, log, damaged) < at
        assert read(register.recover("n0")) == "third"


@pytest.mark.slow
def test_a_long_log_is_replaced_by_a_snapshot_whose_damage_is_refused():
    with live_register() as register:
        for index in range(20):
            write(register, f"{index:{MB}}")
        snapshot = file_of(register.crash("n0"), "n0", "snapshot")
        assert file_of(register, "n0", "log").stat().st_size < 6 * MB
        assert_recovery_is_refused(register, snapshot, flip(snapshot.read_bytes(), MB // 2))
        assert int(read(register.recover("n0"))) == 19
        assert read(register.wipe("n0").recover("n0")) is None


@pytest.mark.slow
@pytest.mark.parametrize("system", ["raft", "paxos", "chain", "primary-backup", "dynamo", "pbft"])
def test_a_snapshot_and_the_log_after_it_hold_every_write(system):
    with SYSTEMS[system]().live() as cluster:
        count = 0
        while not all(file_of(cluster, node, "snapshot").exists() for node in cluster.nodes):
            assert count < 200
            put(cluster, f"key {count}", f"{count:{MB // 4}}")
            count += 1
        put(cluster, f"key {count}", count)
        restart(cluster, processes(cluster))
        assert [int(get(cluster, f"key {index}")) for index in range(count + 1)] == list(range(count + 1))


@pytest.mark.slow
def test_a_kill_during_log_rotation_loses_nothing():
    with live_register() as register:
        log = file_of(register, "n0", "log")
        for index in range(3):
            write(register.wipe("n0").recover("n0"), f"{index:{8 * MB}}")
            write(register, f"{index + 1:{8 * MB}}")
            op = register.call("n0", ("write", "x", f"{index + 2:{8 * MB}}"))
            assert register.run_until(lambda: any(log.parent.glob("snapshot*")), timeout=TIMEOUT)
            value = int(read(register.crash("n0").recover("n0")))
            assert value == index + 2 or (value == index + 1 and op.status != "ok")


def fill_disk(cluster, node):
    """Make a node's writes fail once its log has grown a little, and wait until that has ended the node."""
    limit = file_of(cluster, node, "log").stat().st_size + 1000
    resource.prlimit(cluster.process(node)["pid"], resource.RLIMIT_FSIZE, (limit, limit))
    with pytest.raises(dl.LiveError, match=f"cannot write .*{node}/log: File too large"):
        cluster.run_for(TIMEOUT)
    assert cluster.run_until(lambda: not cluster.up(node), timeout=TIMEOUT)


@pytest.mark.slow
@about("resource.prlimit")
@pytest.mark.parametrize("nodes", [1, 3])
def test_a_full_disk_ends_the_node_and_loses_nothing(nodes):
    with dl.Raft(nodes).live() as raft:
        put(raft, "marker", 1)
        load = raft.workload(clients=4, keys=5, reads=0.5, think="2ms")
        for node in raft.nodes:
            wait_for_progress(raft, load)
            fill_disk(raft, node)
            raft.recover(node)
        wait_for_progress(raft, load)
        assert get(raft, "marker") == 1
    raft.history.check("linearizable").raise_if_bad()


FULL_FILE_SYSTEM = """
import sys
from pathlib import Path
import pytest
import distlab as dl

ballast = Path(sys.argv[1], "ballast")
ballast.write_bytes(bytes(900_000))
with dl.Raft(1).live(ballast.with_name("raft")) as raft:
    ann = raft.client("ann")
    with pytest.raises(dl.LiveError, match="n0/log: No space left on device"):
        for count in range(100):
            assert raft.run_until(ann.put(f"key {count}", "x" * 5000), timeout="60s")
    assert count > 0 and raft.run_until(lambda: not raft.up("n0"), timeout="60s")
    ballast.unlink()
    bob = raft.recover("n0").client("bob")
    for index in range(count):
        assert raft.run_until(op := bob.get(f"key {index}"), timeout="60s") and op.result == "x" * 5000
"""


@pytest.mark.slow
def test_a_node_recovers_once_its_full_file_system_has_room_again(tmp_path):
    mounted = ["unshare", "-rm", "sh", "-c", 'mount -t tmpfs -o size=1m tmpfs "$0" && exec "$@"', tmp_path]
    if not shutil.which("unshare") or subprocess.run([*mounted, "true"], check=False).returncode:
        pytest.skip("needs a mount namespace")
    subprocess.run([*mounted, sys.executable, "-c", FULL_FILE_SYSTEM, tmp_path], check=True, timeout=200)


@pytest.mark.slow
@pytest.mark.parametrize("system", SYSTEMS)
def test_a_folder_that_is_closed_under_load_reopens_with_its_data_and_takes_new_requests(system, tmp_path):
    for run in range(3):
        with SYSTEMS[system]().live(tmp_path) as cluster:
            put(cluster, f"run {run}", run)  # the client's first request in each run: it must not pass for a duplicate
            assert [get(cluster, f"run {index}") for index in range(run + 1)] == list(range(run + 1))
            wait_for_progress(cluster, cluster.workload(clients=2, think="2ms"))
            put(cluster, f"end {run}", run)
            assert run == 0 or get(cluster, f"end {run - 1}") == run - 1


@pytest.mark.slow
def test_a_synced_length_that_lags_after_a_power_failure_loses_nothing(tmp_path):
    with dl.Raft(1).live(tmp_path) as raft:
        synced = file_of(raft, "n0", "synced")
        lagging = synced.read_bytes()
        put(raft, "x", 1)
    synced.write_bytes(lagging)
    with dl.Raft(1).live(tmp_path) as raft:
        assert get(raft.crash("n0").recover("n0"), "x") == 1
