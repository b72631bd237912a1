"""Installed files are complete and durable at once, whatever the network, the disks and the service times are."""

import pytest

import distlab as dl

FILES = {f"/in/{number}": b"the dog " * 5 for number in range(12)}
ENVIRONMENTS = {
    "default": {},
    "lossy": {"network": dl.Network(loss=0.5, duplicate=0.3)},
    "narrow": {"network": dl.Network(latency="20ms", interface=1e5)},
    "slow disk": {"disk": dl.Disk(sync="5ms")},
    "service": {"service": "20us"},
    "service by node": {"service": {"master": "1ms", "*": "20us"}},
}
MASTERS = {"one": {}, "shipped": {"shadows": 2}, "raft": {"shadows": 2, "log": "raft"}, "alone": {"log": "raft"}}


@pytest.mark.parametrize("system", [dl.Gfs, dl.MapReduce])
@pytest.mark.parametrize("masters", MASTERS)
@pytest.mark.parametrize("environment", ENVIRONMENTS)
def test_install_takes_no_time_and_survives_a_power_failure(system, masters, environment):
    gfs = system(4, chunk_size=16, seed=1, check_invariants=True, **MASTERS[masters], **ENVIRONMENTS[environment])
    gfs.install(FILES)
    assert (gfs.now, gfs.files) == (0, sorted(FILES))
    placed = {path: [(node, chunk.handle) for chunk in gfs.chunks(path) for node in chunk.replicas] for path in FILES}
    for node in gfs.nodes:
        gfs.crash(node)
    for path, replicas in placed.items():
        assert len(replicas) == 9
        assert b"".join(bytes(gfs._replicas_on(node)[handle]["data"]) for node, handle in replicas[::3]) == FILES[path]
        assert all(handle in gfs._replicas_on(node) for node, handle in replicas)
    for node in gfs.nodes:
        gfs.recover(node)
    assert gfs.run_until(lambda: gfs.master is not None, "10min")
    assert gfs.files == sorted(FILES)


def test_install_reaches_servers_and_shadows_that_are_cut_off():
    gfs = dl.Gfs(3, shadows=2).isolate("master").install({"/in": b"text"})
    assert [bytes(gfs.replica(node, "/in")) for node in gfs.chunkservers] == [b"text"] * 3
    assert gfs.crash("master").promote("shadow1").files == ["/in"]


def test_paused_nodes_get_no_files():
    gfs = dl.Gfs(4).pause("c0").install(FILES)
    assert all(chunk.replicas and "c0" not in chunk.replicas for path in FILES for chunk in gfs.chunks(path))
    with pytest.raises(dl.ParameterError, match="master is not paused"):
        gfs.pause("master").install({"/more": b""})


@pytest.mark.parametrize("options", [{"network": dl.Network(loss=0.1)}, {"service": "20us"}])
def test_a_job_runs_on_installed_files(options):
    mr = dl.MapReduce(5, seed=1, **options).install(FILES)
    job = mr.submit(dl.Job("word_count"), "/in/*", "/out")
    assert mr.run_until(job, timeout="1h")
    assert job.output == [[("dog", 60), ("the", 60)]]


@pytest.mark.parametrize("system", [dl.Gfs, dl.MapReduce])
def test_a_fault_in_the_first_microsecond_can_be_planned(system):
    cluster = system(shadows=2, log="raft", seed=1)
    dl.endure(cluster, [("1us", {"isolate": {"node": "master"}})], until="4s")
    assert "/load" in cluster.files


def test_arrays_are_created_in_no_time_with_service_times():
    dsm = dl.Dsm(3, service={"m1": "1ms", "*": "20us"})
    dsm.array("a", 4)
    assert (dsm.now, dsm.pages("m1")) == (0, {"a": "read"})
