"""A reopened folder continues its run: clocks, operation numbers and the history go on."""

import json
import pickle
import shutil
import signal
import subprocess
import sys
import tarfile
from functools import partial

import pytest

import distlab as dl
from support.live_probes import probes, request, result
from support.paths import ROOT
from support.tiers import slow

pytestmark = pytest.mark.filterwarnings("ignore:free syncs:RuntimeWarning")

DYNAMO = partial(dl.Dynamo, 3, r=3, w=3, timeout="5s", partitions=8)
SYSTEMS = {
    "raft": partial(dl.Raft, 1),
    "paxos": partial(dl.Paxos, 3),
    "chain": partial(dl.Chain, 2),
    "primary-backup": partial(dl.PrimaryBackup, 2),
    "pbft": partial(dl.Pbft, 4),
    "counter": partial(dl.Raft, 1, machine="counter"),
    "queue": partial(dl.Raft, 1, machine="queue"),
    "dotted": DYNAMO,
    "timestamp": partial(DYNAMO, versions="timestamp"),
}


class Register(dl.Node):
    """Keeps values on its disk, and tells its time and the id of a request."""

    def on_call(self, cx, op, call):
        kind, key, *value = call
        if kind == "write":
            cx.write({**(cx.disk or {}), key: value[0]})
        cx.reply(op, {"read": (cx.disk or {}).get(key), "write": None}.get(kind, (cx.now, op)))


def register():
    return dl.Cluster.of({"a": Register()})


def complete_workload(cluster, **options):
    load = cluster.workload(limit=30, **options)
    assert cluster.run_until(lambda: len(load) == 30 and not load.counts()["info"], timeout="60s"), load
    return load


def run_and_kill_owner(folder, cluster, statements):
    """Run statements on a live cluster in a process that then kills itself, and return its output."""
    program = f"""
import os, signal, sys
sys.path[:0] = {[str(ROOT / "tests/python")]!r}
import distlab as dl
from support.live_probes import probes, request, result
cluster = {cluster}.live(sys.argv[1])
{statements}
os.kill(os.getpid(), signal.SIGKILL)
"""
    # The keepers inherit the owner's standard error, so this also waits for the end of the nodes.
    owner = subprocess.run([sys.executable, "-u", "-c", program, folder], capture_output=True, timeout=120, check=False)
    assert owner.returncode == -signal.SIGKILL, owner.stderr
    return owner.stdout


def unpack_format_1(name, folder):
    with tarfile.open(ROOT / f"tests/released/71c013bc/files/live/{name}.tar.xz") as archive:
        for member in archive:
            (path := folder / member.name).parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(archive.extractfile(member).read())


# -- clocks and numbers ---------------------------------------------------------------------------------------


@pytest.mark.thorough
def test_clocks_and_operation_numbers_go_on_even_after_a_skew(tmp_path):
    with register().live(tmp_path) as cluster:
        time, number = request(cluster.skew("a", offset="1h"), "a", "stamp")
    with register().live(tmp_path) as cluster:
        op = cluster.call("a", ("stamp", None))
        later, next_number = result(cluster, op)
        assert cluster.now < 3600 < time < later
        assert next_number == op.number == number + 1


@pytest.mark.thorough
def test_clocks_go_on_although_the_clock_of_the_system_was_set_back(tmp_path):
    with register().live(tmp_path) as cluster:
        time, _ = request(cluster.run_for("0.3s"), "a", "stamp")
    boots = json.loads((tmp_path / ".boots").read_text())
    (tmp_path / ".boots").write_text(json.dumps({**boots, "unix_start": 2 * boots["unix_start"]}))
    with register().live(tmp_path) as cluster:
        assert request(cluster, "a", "stamp")[0] > time


@pytest.mark.slow
def test_clocks_go_on_after_the_owner_was_killed(tmp_path):
    time = run_and_kill_owner(tmp_path, "probes()", 'print(request(cluster.run_for("3s"), "a", "now"))')
    (tmp_path / ".history").unlink()  # as after a power failure
    with probes().live(tmp_path) as cluster:
        assert request(cluster, "a", "now") > float(time)


@pytest.mark.slow
def test_a_write_after_reopening_wins_by_its_timestamp(tmp_path):
    with SYSTEMS["timestamp"]().live(tmp_path) as store:
        result(store, store.run_for("2s").client("ann").put("x", "old"))
    with SYSTEMS["timestamp"]().live(tmp_path) as store:
        result(store, store.client("bob").put("x", "new"))
        assert result(store, store.client("bob").get("x")) == ["new"]
    assert store.history.check("linearizable").ok


# -- the history ----------------------------------------------------------------------------------------------


@pytest.mark.thorough
@pytest.mark.parametrize("system", [name if name == "raft" else slow(name) for name in SYSTEMS])
def test_the_history_of_a_correct_system_passes_over_several_runs(system, tmp_path):
    options = {"clients": 2} if system == "counter" else {"clients": 2, "keys": 3}
    for run in range(1, 4):
        with SYSTEMS[system]().live(tmp_path) as cluster:
            complete_workload(cluster, **options)
        history = cluster.history
        assert history.check("linearizable").ok
        assert [op.invoked < op.completed < 0 for op in history] == [True] * 30 * (run - 1) + [False] * 30
    written = [op.argument for op in history if op.kind in ("write", "enqueue")]
    assert len(set(written)) == len(written)
    assert dl.History.from_edn(history.to_edn()).check("linearizable", spec=history.spec).ok
    assert dl.History.from_jsonl(history.to_jsonl()).check("linearizable", spec=history.spec).ok


@pytest.mark.thorough
def test_the_workloads_of_own_nodes_write_new_values_and_alone_are_no_violation(tmp_path):
    for _ in range(2):
        with register().live(tmp_path) as cluster:
            complete_workload(cluster, keys=1, reads=0)
            reads = complete_workload(cluster, keys=1, reads=1)
    assert len({op.argument for op in cluster.history if op.kind == "write"}) == 60
    assert cluster.history.check().ok
    assert reads.history.check().ok is None


@pytest.mark.thorough
@pytest.mark.parametrize("outdated", [None, 1], ids=["lost", "stale"])
def test_a_node_that_forgets_an_acknowledged_write_of_an_earlier_run_is_caught(outdated, tmp_path):
    folder, backup = tmp_path / "folder", tmp_path / "backup"
    with register().live(folder) as cluster:
        if outdated:
            request(cluster, "a", "write", "x", outdated)
        shutil.copytree(folder / "a", backup)
        request(cluster, "a", "write", "x", 2)
    shutil.copytree(backup, folder / "a", dirs_exist_ok=True)
    with register().live(folder) as cluster:
        assert request(cluster, "a", "read", "x") == outdated
    assert cluster.history.check("linearizable").ok is False


@pytest.mark.thorough
@pytest.mark.parametrize("is_executed", [True, slow(False)])
def test_a_write_in_flight_at_the_end_may_or_may_not_have_happened(is_executed, tmp_path):
    with register().live(tmp_path) as cluster:
        if is_executed:
            cluster.disk_slow("a", extra="1h").call("a", ("write", "x", "in flight"))
            assert cluster.run_until(lambda: b"in flight" in (tmp_path / "a/log").read_bytes(), timeout="30s")
        else:
            cluster.pause("a").call("a", ("write", "x", "in flight"))
    with register().live(tmp_path) as cluster:
        assert request(cluster, "a", "read", "x") == ("in flight" if is_executed else None)
    assert [op.status for op in cluster.history] == ["info", "ok"]
    assert cluster.history.check("linearizable").ok


@pytest.mark.thorough
def test_the_history_survives_a_kill_of_the_owner(tmp_path):
    statements = """
result(cluster, cluster.client("ann").put("x", 1))
load = cluster.workload(clients=3, keys=2, think="1ms")
assert cluster.run_until(lambda: len(load) > 20, timeout="60s")
"""
    run_and_kill_owner(tmp_path, "dl.Raft(1)", statements)
    with dl.Raft(1).live(tmp_path) as raft:
        complete_workload(raft, clients=3, keys=2)
        if sys.platform != "linux":  # only Linux tells that the machine has not restarted, so a new history begins
            assert raft.history.check("linearizable").ok is not False
            return
        assert raft.history.check("linearizable").ok
        result(raft, raft.wipe("n0").recover("n0").client("ann").get("x"))
    assert raft.history.check("linearizable").ok is False


@pytest.mark.thorough
@pytest.mark.parametrize("damage", ["missing", slow("flipped"), slow("outdated"), slow("copied while open")])
def test_without_the_whole_history_the_verdict_is_unknown_and_ids_still_go_on(damage, tmp_path):
    file = tmp_path / ".history"
    with register().live(tmp_path):
        pass
    outdated = file.read_bytes()
    with register().live(tmp_path) as cluster:
        while_open = file.read_bytes()
        request(cluster, "a", "write", "x", "early")
        _, number = request(cluster, "a", "stamp")
    flipped = file.read_bytes().replace(b"early", b"eerie")
    file.rename(tmp_path / "kept")
    if damage != "missing":
        file.write_bytes({"flipped": flipped, "outdated": outdated}.get(damage, while_open))
    for _ in range(2):
        with register().live(tmp_path) as cluster:
            assert request(cluster, "a", "read", "x") == "early"
            history = cluster.history.select([0])
            assert number < (number := request(cluster, "a", "stamp")[1])
        for verdict in (history.check(), pickle.loads(pickle.dumps(history)).check()):
            assert verdict.ok is None
            with pytest.raises(dl.NoVerdict, match=r"initial state is unknown.*\.history"):
                verdict.raise_if_bad()
    assert (history.check(initial="early").ok, history.check(initial="other").ok) == (True, False)


# -- folders of format 1 --------------------------------------------------------------------------------------


@pytest.mark.thorough
def test_a_folder_of_format_1_continues_after_any_time_and_gives_no_false_violation(tmp_path):
    with register().live(tmp_path) as cluster:
        request(cluster, "a", "write", "x", 1)
    manifest = json.loads((tmp_path / ".manifest").read_text())
    del manifest["format"], manifest["options"]
    manifest["identity"]["version"] = "0.2.0"
    (tmp_path / ".manifest").write_text(json.dumps(manifest))
    (tmp_path / ".boots").write_text('{"a":1}')
    (tmp_path / ".history").unlink()
    with register().live(tmp_path) as cluster:
        assert request(cluster, "a", "read", "x") == 1
        assert cluster.history.check().ok is None
        time, number = request(cluster, "a", "stamp")
    assert (time > 365 * 86_400, number > 10**9) == (True, True)


@pytest.mark.parametrize("lost", ["n1", "n1/*", ".boots", ".manifest"])
def test_a_folder_of_format_1_that_lacks_files_is_refused(lost, tmp_path):
    unpack_format_1("raft", tmp_path)
    for path in tmp_path.glob(lost):
        shutil.rmtree(path) if path.is_dir() else path.unlink()
    with pytest.raises(dl.LiveError, match=f"{lost.removesuffix('/*')}.* is missing"):
        dl.Raft(3).live(tmp_path)


@pytest.mark.slow
def test_the_data_of_dynamo_shows_the_options_that_a_folder_has_not_recorded(tmp_path):
    with dl.Dynamo(4, n=1, timeout="5s").live(tmp_path) as store:
        complete_workload(store, reads=0, keys=100)
    manifest = json.loads((tmp_path / ".manifest").read_text())
    (tmp_path / ".manifest").write_text(json.dumps({**manifest, "options": None}))
    with pytest.raises(dl.LiveError, match="versions='dotted', not 'timestamp'"):
        dl.Dynamo(4, n=1, versions="timestamp").live(tmp_path)
    with pytest.raises(dl.LiveError, match=r"partitions.*the key"):
        dl.Dynamo(4, n=1, partitions=16).live(tmp_path)
    with pytest.raises(dl.LiveError, match="n=1, not 3"):
        dl.Dynamo(4, n=3).live(tmp_path)
    dl.Dynamo(4, n=1).live(tmp_path).close()
    with pytest.raises(dl.LiveError, match="partitions=256, not 16"):
        dl.Dynamo(4, n=1, partitions=16).live(tmp_path)
