"""Fault runs with `dl.endure` give Dsm and MapReduce a default workload, and check its results."""

import pytest

import distlab as dl
from support.tiers import scaled

PROTOCOLS = ("swap", "ivy", "single_writer", "treadmarks", "eager")


@pytest.mark.parametrize("protocol", PROTOCOLS)
@pytest.mark.parametrize("variables", [None, {"x": ("P", 0)}])
def test_a_memory_is_read_and_written_during_and_after_the_faults(protocol, variables):
    dsm = dl.endure(dl.Dsm(3, variables=variables, protocol=protocol, seed=1), until="3s")
    reads = [it for it in dsm.history if it.kind == "read" and it.status == "ok" and it.result]
    assert dsm.payload > 0
    assert min(it.invoked for it in reads) < 3 < max(it.invoked for it in reads)
    dsm.run_for("1min")
    assert not any(dsm.status(name)["holds"] for name in dsm.nodes)
    assert dl.load(dsm.save()).history.check(dsm._consistency_model()).ok


def test_the_history_of_a_memory_is_checked():
    found = dl.swarm(lambda seed: dl.Dsm(4, mutant="only_last_holder", seed=seed), 3, until="3s", invariants=False)
    assert "lazy-release" in {it.broken for it in found.failures}


def test_the_default_workload_leaves_the_variables_of_a_program_alone():
    def count(m):
        yield m.lock("A")
        yield m.write("x", 1 + (yield m.read("x")))
        yield m.unlock("A")

    dsm = dl.Dsm(3, variables={"x": ("P", 0)}, locks=["A"], protocol="ivy", seed=1)
    dsm.start(count)
    read = dl.endure(dsm, until="2s").machine("m0").read("x")
    assert dsm.run_until(read) and read.result == 3


def test_a_memory_without_retries_is_not_given_message_loss():
    assert set(dl.Dsm(timeout=None).tolerance.hazards) == {"pause", "slow", "duplicates"}
    assert dl.swarm(lambda seed: dl.Dsm(timeout=None, seed=seed), runs=5, until="3s").ok


@pytest.mark.parametrize(
    ("options", "parameter"),
    [({"until": "1s"}, "rate"), ({"rate": 10}, "until"), ({"rate": 10, "limit": 5, "think": "1ms"}, "think")],
)
@pytest.mark.filterwarnings("ignore:idle option. think=")
def test_critical_sections_need_a_rate_and_an_end(options, parameter):
    with pytest.raises(dl.ParameterError) as refused:
        dl.Dsm().workload(locked=True, **options)
    assert refused.value.parameter == parameter


@pytest.mark.thorough
def test_single_writer_survives_reordered_messages():
    def make(seed):
        network = dl.Network(latency=dl.LogNormal("2ms", sigma=1.2), duplicate=0.2)
        variables = {"x": ("P", 0), "y": ("P", 1), "z": ("Q", 0)}
        dsm = dl.Dsm(6, variables=variables, protocol="single_writer", timeout="20ms", network=network, seed=seed)
        dsm.workload(rate=300, until="2s")
        return dsm

    assert dl.swarm(make, runs=scaled(6, 30), until="2s").ok


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_a_crash_is_reported_as_lost_pages(protocol):
    found = dl.swarm(lambda seed: dl.Dsm(protocol=protocol, seed=seed), runs=12, until="3s", beyond=["crash"])
    assert {it.broken for it in found.failures} == {"the memory is complete"}
    assert all(len(it.cluster().history) for it in found.failures[:3])


def test_a_restarted_machine_serves_no_pages():
    dsm = dl.Dsm(2, protocol="ivy", start="first")
    array = dsm.array("a", 4)
    read = dsm.crash("m0").recover("m0").machine("m1").read(array)
    assert dsm.run_until(read) and read.reason == "lost"


def test_explore_error_names_the_option_that_it_needs():
    with pytest.raises(dl.ParameterError, match=r"create it with dl\.Dsm\(\.\.\., timeout=None\)"):
        dl.Dsm(2).explore()


def test_jobs_run_during_and_after_the_faults():
    mr = dl.endure(dl.MapReduce(4, checkpoint="1s", seed=1))
    done = [job for job in mr.jobs if job.status == "ok"]
    assert done[0].invoked < 10 < done[-1].invoked
    assert all(("to", 5) in job.output[0] + job.output[1] for job in dl.load(mr.save()).jobs if job.status == "ok")


@pytest.mark.thorough
def test_wrong_output_fails_a_run_and_its_replay():
    options = {"mutant": "count_pieces", "heartbeat": "0.2s", "record": "0.3s"}
    found = dl.swarm(lambda seed: dl.MapReduce(3, seed=seed, **options), 300, invariants=False, max_failures=1)
    (failure,) = found.failures
    assert failure.broken == "correct output"
    with pytest.raises(dl.InvariantViolation, match="correct output"):
        exec(failure.replay, {})


def test_a_wrong_output_file_fails_a_run():
    mr = dl.MapReduce(3, seed=1)
    mr.at("8s").do(lambda it: it.client("ann").write("/load-0.0/part-00000", 0, b"#"))
    with pytest.raises(dl.InvariantViolation, match="part-00000 contains b'#"):
        dl.endure(mr, [], until="10s")


def test_a_job_that_fails_without_cause_fails_a_run():
    mr = dl.MapReduce(3, seed=1)
    mr.at("0.5s").do(lambda it: it.client("ann").delete("/load-0/0"))
    with pytest.raises(dl.InvariantViolation, match="has not succeeded: missing"):
        dl.endure(mr, [], until="1s")


def test_a_job_does_not_fail_because_a_shadow_lags():
    mr = dl.MapReduce(3, shadows=1, seed=1).run_for("1s")
    mr.crash("shadow0").cut("master", "shadow0")
    job = mr.submit(dl.Job.modelled(1, 1, 10))  # does not change the namespace, so it does not wait for the shadow
    mr.recover("shadow0").at("20s").heal()
    assert mr.run_until(job, "10min") and job.status == "ok"


def test_long_timeouts_get_the_time_to_recover():
    mr = dl.endure(dl.MapReduce(2, launch="100s", heartbeat="10s", seed=1), until="1s")
    assert mr.jobs[-1].status == "ok" and mr.now > 200
