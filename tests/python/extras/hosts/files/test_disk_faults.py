"""Errors of disks in plans, forks and swarms, and the programs that stop after one."""

import os
import shutil
import time
from contextlib import suppress
from pathlib import Path

import pytest

import distlab as dl
from support.host_commands import printed, sh
from support.platforms import needs


def append(data=b"x", retries=False):
    with open("log", "ab", buffering=0) as file:
        file.write(data)
        while retries:
            with suppress(OSError):
                return os.fsync(file)
        return os.fsync(file)


def outcomes():
    found = []
    for _ in range(40):
        found.append(False)
        with suppress(OSError):
            found[-1] = append() is None
    return found


def leader():
    dl.here().status = lambda: {"role": "leader"}


def test_a_saved_plan_aims_errors_at_a_role_and_a_fork_repeats_them(tmp_path):
    plan = dl.Plan().at("1s").disk_error("leader", sync=0.5, duration="1s").plan
    assert plan.episodes == [(1, 2, {"disk_error": {"node": "leader", "write": 0, "sync": 0.5, "id": 10**9}})]
    plan = dl.Plan.load(plan.save(tmp_path / "plan.json"))
    with plan.apply(dl.Hosts({"a": leader}, files={}, seed=1)).run_for("1.5s") as hosts, hosts.fork() as fork:
        found = hosts.execute("a", outcomes)
        assert 10 < sum(found) < 30 and fork.execute("a", outcomes) == found
        assert all(hosts.run_for("1s").execute("a", outcomes))
        assert "disk_error" in str(hosts._world.timeline()["faults"])


def test_the_nemesis_draws_disk_errors_and_shrinking_weakens_them():
    with dl.Hosts({"a": None}, seed=1) as hosts:
        plan = hosts.nemesis("omit", dl.Hazard({"disk_error": {"write": 1, "sync": 1}}), until="5s")
    least = plan.shrink(lambda some: any(fault.get("disk_error", {}).get("sync") for _, fault in some), weaken=True)
    ((_, end, fault),) = least.episodes
    assert end <= 5 and fault["disk_error"]["write"] == 0


@pytest.mark.parametrize(
    "inject",
    [
        lambda raft: raft.disk_error("n0"),
        lambda raft: raft.at("1s").disk_error("leader"),
        lambda raft: raft.nemesis("disk_error", until="1ms"),
        lambda raft: dl.swarm(lambda seed: dl.Raft(3, seed=seed), runs=1, beyond=["disk_error"]),
    ],
)
def test_other_clusters_refuse_disk_errors(inject):
    with pytest.raises(dl.ParameterError, match="disk_error needs dl.Hosts"):
        inject(dl.Raft(3))


@pytest.mark.parametrize(
    ("call", "parameter"),
    [
        (lambda hosts: hosts.disk_error("a", sync=2), "sync"),
        (lambda hosts: hosts.apply_fault({"disk_error": {"node": "a", "read": 1}}), "fault.disk_error"),
        (lambda hosts: dl.Hosts({"a": None}, file_system="ext4"), "file_system"),
    ],
)
def test_bad_arguments_are_named(call, parameter):
    with dl.Hosts({"a": None}) as hosts, pytest.raises(dl.ParameterError, match=f"^{parameter}: expected"):
        call(hosts)


def test_a_hazard_with_a_bad_probability_is_refused():
    with dl.Hosts({"a": None}) as hosts, pytest.raises(dl.ParameterError, match=r"disk_error\.write: .* from 0 to 1"):
        hosts.nemesis(dl.Hazard({"disk_error": {"write": -1}}), until="1ms")


def test_python_sees_that_the_disk_is_full(tmp_path):
    with dl.Hosts({"a": None}, files={}) as hosts:
        assert hosts.execute("a", shutil.disk_usage, ".").free > 0
        assert hosts.disk_full("a").execute("a", shutil.disk_usage, ".").free == 0
        assert hosts.execute("a", shutil.disk_usage, tmp_path).free > 0


@needs("the tracer")
def test_a_command_sees_that_the_disk_is_full():
    with dl.Hosts({"a": None}).disk_full("a") as hosts:
        assert [free == "0" for free in printed(hosts, "stat -f -c %a . /tmp /dev/shm").split()] == [True, True, False]


def logger():
    while True:
        time.sleep(1)
        append()


@pytest.mark.parametrize(
    "program", [logger, pytest.param(sh("set -e; while sleep 1; do echo >> log; done"), marks=needs("the tracer"))]
)
def test_a_program_that_stops_after_an_error_of_its_disk_is_restarted(program):
    with dl.Hosts({"a": program}, files={}).disk_full("a", duration="1.5s") as hosts:
        assert not hosts.run_for("1.5s").up("a") and "restarts in 1 s" in hosts.log("a")
        assert hosts.run_for("2s").execute("a", os.path.getsize, "log") == 1
        hosts.execute("a", lambda: os.remove("log") or os.mkdir("log"))
        with pytest.raises((OSError, dl.LiveError)):
            hosts.run_for("2s")


def store(hazards, retries):
    def make(seed):
        acknowledged = []

        def program():
            log = Path("log").read_bytes()
            assert all(log[offset : offset + 1] == b"x" for offset in acknowledged), "a record is lost"
            while True:
                offset = os.path.getsize("log")
                append(b"x" * 4096, retries)
                acknowledged.append(offset)
                time.sleep(0.3)

        hosts = dl.Hosts({"a": program}, files={"log": ""}, seed=seed)
        hosts.tolerance = dl.Tolerance(hazards, most_down=1)
        return hosts

    return make


@pytest.mark.thorough
def test_a_swarm_finds_a_retried_sync_and_passes_a_program_that_stops():
    hazards = ("crash", "disk_error", "disk_full")
    failure = dl.swarm(store(hazards, retries=True), runs=40, until="5s").failures[0].shrink()
    assert "a record is lost" in str(failure) and "fail with EIO" in str(failure)
    assert dl.swarm(store(hazards, retries=False), runs=20, until="5s").failures == []


@pytest.mark.parametrize(("hazards", "expected"), [("all", False), (("disk_full", "pause"), True)])
def test_all_hazards_give_no_errors_to_programs(hazards, expected):
    from distlab.experiments.swarms.random_plans import tolerated

    with store(hazards, retries=False)(1) as hosts:
        assert bool({"disk_full", "disk_error"} & set(tolerated(hosts, None)[0])) == expected
