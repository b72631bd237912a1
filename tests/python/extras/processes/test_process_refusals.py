"""Tests that ``Processes`` refuses what needs simulated nodes, and that its processes end with it."""

import copy
import gc
import pickle
import subprocess
import sys
from pathlib import Path

import pytest

import distlab as dl
from distlab.cluster.faults.injection import HAZARD_KINDS
from distlab.cluster.faults.tolerance import LOSSES
from support.processes import PROGRAMS, each_clock, is_running, response, started

FAULTS = [
    lambda it: it.crash("n0", torn=True),
    lambda it: it.crash("n0", corrupt=True),
    lambda it: it.slow("n0", factor=2),
    lambda it: it.service("1ms"),
    lambda it: it.lie("n0", slight=True),
    lambda it: it.lie("n0", print),
    lambda it: it.skew("n0", offset="1s"),
    lambda it: it.skew("n0", drift_ppm=5),
    lambda it: it.wander("n0"),
    lambda it: it.freeze("n0"),
    lambda it: it.thaw("n0"),
    lambda it: it.disk_lies("n0"),
    lambda it: it.disk_slow("n0", extra="1s"),
    lambda it: it.disk_full("n0"),
]
OTHERS = [
    *(pickle.dumps, copy.copy, copy.deepcopy, dl.explore, dl.endure, dl.player),
    *(getattr(dl.Processes, it) for it in ("fork", "save", "explore", "snapshot", "again", "step", "run", "watch")),
    lambda it: it.state("n0"),
    lambda it: it.replay([]),
    lambda it: it.deliver(),
    lambda it: it.inject("n0", "n0", {}),
    lambda it: it.load(dl.Workload(["n0"])),
    lambda it: setattr(it, "manual", True),
    lambda it: dl.Plan([(0, {"crash": {"node": "n0"}}), (1, {"clock_freeze": {"node": "n0"}})]).apply(it),
]


def test_features_of_simulated_nodes_are_refused_and_change_nothing():
    with started("echo") as cluster:
        for target, actions in ((cluster, FAULTS + OTHERS), (cluster.at(0), FAULTS)):
            for action in actions:
                with pytest.raises(dl.LiveError, match="is not available"):
                    action(target)
        for hazard in HAZARD_KINDS.keys() - {*LOSSES, "duplicates", "delay", "crash", "process_crash", "wipe", "pause"}:
            with pytest.raises(dl.LiveError, match="is not available"):
                cluster.nemesis(hazard, until="1h")
        with pytest.raises(dl.LiveError, match="no workload"):
            cluster.results()
        assert response(cluster, "n0", "echo", echo=1)["echo"] == 1


def test_faults_of_services_are_refused():
    with started("kv_proxy") as cluster:
        response(cluster, "n0", "read", key=1)
        for action in (cluster.crash, cluster.at("1h").isolate, lambda it: cluster.script_messages("n0", it, ["lost"])):
            with pytest.raises(dl.LiveError, match="never fail"):
                action("lin-kv")
        for malformed in (7, {}, {"crash": 7}, {"crash": {"node": []}}, {"partition": {"groups": 7}}):
            with pytest.raises(dl.DistlabError):
                cluster.apply_fault(malformed)


def test_a_swarm_is_refused():
    with pytest.raises(dl.LiveError, match="swarm"):
        dl.swarm(lambda seed: started("echo", seed=seed), runs=2, progress=False)


@each_clock
def test_a_closed_cluster_can_only_be_read(clock):
    with started("echo", clock=clock) as cluster:
        response(cluster, "n0", "echo", echo=1)
        cluster.workload("echo", rate=0)
        pid = cluster.pause("n0").process("n0")["pid"]
        assert is_running(pid)
    cluster.close()
    assert not is_running(pid)
    assert (cluster.process("n0")["pid"], len(cluster.history), cluster.log("n0")) == (None, 1, "")
    for action in (
        lambda: cluster.run_for(1),
        lambda: cluster.call("n0", {"type": "echo"}),
        lambda: cluster.at("1h").do(print),
        cluster.at("1h").heal,
        cluster.heal,
        cluster.workload,
        cluster.results,
    ):
        with pytest.raises(dl.LiveError, match="closed"):
            action()


def test_a_dropped_cluster_leaves_nothing_behind():
    cluster = started("echo")
    cluster.at("1h").do(lambda _, cycle=cluster: cycle)
    pid, folder = cluster.process("n0")["pid"], cluster.folder
    del cluster
    gc.collect()
    assert (is_running(pid), folder.exists()) == (False, False)


@pytest.mark.thorough
def test_an_open_cluster_leaves_nothing_behind_at_exit():
    script = """if True:
        import sys, distlab as dl
        cluster = dl.Processes([sys.executable, "-B", sys.argv[1]], 1)
        print(cluster.process("n0")["pid"], cluster.folder, end="")"""
    command = [sys.executable, "-c", script, PROGRAMS / "echo.py"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=100, check=True)
    pid, folder = done.stdout.split(maxsplit=1)
    assert (is_running(int(pid)), Path(folder).exists(), done.stderr) == (False, False, "")


@each_clock
def test_a_node_that_exits_is_reported_with_its_log(clock):
    with pytest.raises(dl.LiveError, match=r"(?s)n0 exited with status 1.*no luck"):
        dl.Processes([sys.executable, "-S", "-c", "raise SystemExit('no luck')"], 1, clock=clock)
    with started("echo", clock=clock) as cluster:
        with pytest.raises(dl.LiveError, match="on_dance"):
            response(cluster, "n0", "dance")
        assert "AttributeError" in cluster.log("n0")
