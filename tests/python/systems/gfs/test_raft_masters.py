"""GFS masters whose operation log is replicated with Raft."""

import pytest

import distlab as dl
from support.tiers import scaled

HURRIED = {
    "chunk_size": 64,
    "record_limit": 32,
    "block_size": 16,
    "lease": "3s",
    "heartbeat": "0.2s",
    "timeout": "0.1s",
}


def elected(**options):
    return dl.Gfs(**{"shadows": 2, "log": "raft", "seed": 1} | options)


def done(gfs, op):
    assert gfs.run_until(op), op
    assert op.status == "ok", (op, op.reason)
    return op


def test_another_master_is_elected_and_nothing_is_lost() -> None:
    gfs = elected()
    ann, bob = gfs.client("ann"), gfs.client("bob")
    done(gfs, ann.create("/log"))
    assert gfs.master == "master"
    for text in (b"one", b"two", b"three"):
        done(gfs, ann.append("/log", text))
        lost = gfs.master
        gfs.crash(lost)
        assert done(gfs, bob.create(f"/{text.decode()}")).latency < 10
        assert gfs.master not in (None, lost)
        gfs.recover(lost).run_for("3s")
    assert done(gfs, bob.read("/log", 0, 100)).result == b"onetwothree"
    assert gfs.files == ["/log", "/one", "/three", "/two"]


def test_inspection_before_an_election_says_to_wait() -> None:
    gfs = elected().install({"/a": b"text"}).run_for("1s")
    gfs.crash(gfs.master)
    for asks in (lambda: gfs.files, lambda: gfs.chunks("/a"), lambda: gfs.install({"/b": b""})):
        with pytest.raises(dl.ParameterError, match="let it run until its shadows have elected one"):
            asks()
    assert gfs.run_for("5s").files == ["/a"]


def test_without_a_majority_of_masters_nothing_changes() -> None:
    gfs = elected().install({"/a": b"text"})
    gfs.run_for("1s").crash("shadow0").crash("shadow1")
    ann = gfs.client("ann")
    late = ann.create("/late")
    assert not gfs.run_until(late, timeout="60s")
    assert gfs.master is None
    with pytest.raises(dl.ParameterError, match="one that has a master"):
        gfs.promote("shadow0")
    gfs.recover("shadow0")
    assert gfs.run_until(late)


def test_promote_transfers_the_leadership() -> None:
    gfs = elected().install({"/a": b"text"})
    assert gfs.promote("shadow1").run_for("50ms").master == "shadow1"
    assert gfs.promote("shadow1").run_for("50ms").master == "shadow1"
    assert gfs.again().fingerprint == gfs.fingerprint
    gfs.crash("master")
    with pytest.raises(dl.ParameterError, match="shadow: expected a shadow that is up"):
        gfs.promote("master")
    done(gfs, gfs.client("ann").append("/a", b"!"))
    with pytest.raises(dl.UnknownNode):
        gfs.promote("c0")


@pytest.mark.thorough
def test_raft_masters_survive_random_faults() -> None:
    found = dl.swarm(lambda seed: elected(**HURRIED | {"seed": seed}), runs=scaled(8, 30))
    assert found.runs == scaled(8, 30) and not found.failures, found


def test_a_saved_cluster_keeps_the_state_of_its_masters(tmp_path) -> None:
    gfs = elected(**HURRIED).install({"/a": b"text"})
    gfs.run_for("1s").save(tmp_path / "gfs.dl")
    again = dl.load(tmp_path / "gfs.dl")
    assert again.fingerprint == gfs.fingerprint
    for it in (gfs, again):
        it.crash(it.master)
        done(it, it.client("ann").append("/a", b"!"))
    assert again.fingerprint == gfs.fingerprint and again.master == gfs.master != "master"


def words(at, line):
    for word in line.split():
        yield word, 1


def total(word, ones):
    return sum(ones)


def test_a_job_continues_after_a_master_failover() -> None:
    text, job = "to be or not to be\n" * 2_000, dl.Job(words, total, reduces=2)
    cluster = dl.MapReduce(4, shadows=2, log="raft", chunk_size="1KiB", seed=1).install({"/in": text})
    run = cluster.submit(job, "/in", "/out")
    cluster.run_for("0.3s").crash("master")
    assert cluster.run_until(run, timeout="10min")
    assert cluster.master != "master" and run.output == job.local({"/in": text}).output


def test_an_unknown_log_is_refused() -> None:
    with pytest.raises(dl.ParameterError, match="log: expected"):
        dl.Gfs(log="paxos")


@pytest.mark.parametrize("log", ["shipped", "raft"])
def test_installed_files_are_not_lost_with_the_master(log) -> None:
    gfs = elected(log=log).install({"/in": dl.Generated("1GB")}).crash("master")
    if log == "shipped":
        gfs.promote("shadow0")
    assert gfs.run_for("1min").files == ["/in"]
    assert sum(gfs.status(name)["replicas"] for name in gfs.chunkservers) == 45


@pytest.mark.parametrize("seed", range(4))
def test_a_shadow_never_contradicts_an_acknowledged_change(seed) -> None:
    gfs = elected(seed=seed)
    ann = gfs.client("ann")
    done(gfs, ann.create("/x"))
    assert done(gfs, gfs.crash("master").client("ann").stat("/x")).result["size"] == 0
