"""Tests of the common cluster interface on ``Processes``: time, faults, requests, results and plots."""

import sys

import matplotlib as mpl
import pytest

import distlab as dl
from support.processes import PROGRAMS, each_clock, needs_virtual_clock, response, started

mpl.use("Agg")

import matplotlib.pyplot as plt


def test_relative_paths_work_and_a_given_folder_is_kept(tmp_path, monkeypatch):
    monkeypatch.chdir(PROGRAMS)
    with dl.Processes([sys.executable, "-B", "ids.py"], ["ann"], folder=tmp_path, log_net_send=True) as cluster:
        assert response(cluster, "ann", "generate")["id"] == ["ann", 0, 0]
        assert cluster.nodes == ["ann"]
    assert (cluster.process("ann")["folder"] / "lives").read_text() == "0"
    assert "generate_ok" in (tmp_path / "net.log").read_text()
    with pytest.raises(dl.UnknownNode):
        cluster.log("bob")
    with pytest.raises(dl.ParameterError, match="earlier run"):
        started("ids", folder=tmp_path)


@each_clock
def test_files_survive_a_crash_but_not_a_wipe(clock):
    with started("ids", clock=clock) as cluster:
        assert (cluster.crash("n0").up("n0"), cluster.process("n0")["pid"]) == (False, None)
        assert response(cluster.recover("n0"), "n0", "generate")["id"] == ["n0", 1, 0]
        assert response(cluster.wipe("n0").recover("n0"), "n0", "generate")["id"] == ["n0", 0, 0]


@each_clock
def test_a_paused_node_responds_when_it_resumes(clock):
    with started("ids", clock=clock) as cluster:
        short, long = (cluster.pause("n0").call("n0", {"type": "generate"}, timeout=it) for it in ("50ms", "50s"))
        assert cluster.run_until(short)
        assert (short.status, long.status) == ("info", "pending")
        assert cluster.resume("n0").run_until(long)
        assert long.status == "ok"


def test_a_past_time_means_now_on_the_real_clock():
    with started("echo") as cluster:
        called = []
        cluster.run_for("10ms").at(0).crash("n0").do(called.append).run(until=0)
        assert called == [cluster]
        assert cluster.run_until(lambda: not cluster.up("n0"))
        assert dl.Plan([(0, {"recover": {"node": "n0"}})]).apply(cluster).run_until(lambda: cluster.up("n0"))


@needs_virtual_clock
def test_a_past_time_is_an_error_on_the_virtual_clock_except_at_the_start():
    with started("broadcast", clock="virtual") as cluster:
        cluster.workload("broadcast")
        assert cluster.at(0).crash("n0").run(until="1s").now == 1
        assert not cluster.up("n0")
        assert cluster.step()
        with pytest.raises(dl.ParameterError, match="past"):
            cluster.at("0.5s")


@each_clock
def test_results_without_a_time_limit_end_the_workload(clock):
    with started("echo", clock=clock, seed=4) as cluster:
        load = cluster.workload("echo", rate=200, timeout="50s", nemesis="partition")
        assert cluster.run_until(lambda: len(load) >= 5)
        results = cluster.results()
        with pytest.raises(dl.LiveError, match="already"):
            cluster.workload("echo")
    assert (results["valid"], results["seed"], results["stats"]["ok-count"]) == ("unknown", 4, len(load))
    assert cluster.history_edn().count(":invoke") == len(load) < 10_000
    assert (results.ok, bool(results), bool(results["valid"]), results["warnings"]) == (None, False, False, [])
    with pytest.raises(dl.NoVerdict, match="No partition"):
        results.raise_if_bad()
    assert cluster.results() == results


@needs_virtual_clock
@pytest.mark.parametrize(
    ("program", "name", "valid"), [("g_set", "g-set", True), ("broadcast_once", "broadcast", False)]
)
def test_final_reads_follow_the_repair_of_all_faults(program, name, valid):
    with started(program, 2, clock="virtual") as cluster:
        cluster.workload(name, rate=20, until="2s", recovery="1s")
        cluster.partition(["n0"], ["n1"]).at("2.5s").crash("n0").do(lambda it: it.crash("n1"))
        assert cluster.results()["valid"] is valid
        assert (cluster.cuts, cluster.up("n0"), cluster.up("n1")) == ([], True, True)
        assert 3 < cluster.now < 3.1
        assert cluster.metrics["cut"] > 0


@needs_virtual_clock
def test_the_network_model_applies_between_nodes():
    with started("broadcast_once", 2, clock="virtual", network=dl.Network(latency="300ms")) as cluster:
        cluster.workload("broadcast", rate=0)
        cluster.script_messages("n0", "n1", ["lost"])
        for message in (1, 2):
            response(cluster, "n0", "broadcast", message=message)
        assert [response(cluster.run_for("200ms"), "n1", "read")["messages"] for _ in range(2)] == [[], [2]]


@pytest.mark.thorough
@needs_virtual_clock
def test_the_printed_code_repeats_a_violation():
    with started("kv_proxy", 2, "lww-kv", clock="virtual", seed=3) as cluster:
        cluster.workload("lin-kv", rate=100, time_limit="3s", nemesis="pause", nemesis_interval="1s")
        cluster.run_for("1s").nemesis("partition", "lossy", until="3s")
        assert cluster.results()["valid"] is False
    with pytest.raises(dl.ConsistencyViolation) as violation:
        cluster.history.check("linearizable").raise_if_bad()
    assert any("pause" in fault for _, fault in violation.value.plan)
    names = {}
    with pytest.raises(dl.ConsistencyViolation):
        exec(violation.value.replay, names)
    with names["cluster"] as again:
        assert again.results() == cluster.results()


@pytest.mark.thorough
def test_the_load_of_nodes_can_be_read_while_time_goes_on():
    with started("echo") as cluster:
        cluster.workload("echo", rate=1_000, concurrency=500)
        ends = [cluster.node_load(clients=True).edges[-1] for _ in range(20)]
        assert ends == sorted(ends)
        assert 0 < ends[-1] <= cluster.now


@pytest.mark.thorough
def test_a_closed_cluster_has_its_measurements_and_plots():
    with started("kv_proxy", 2) as cluster:
        load = cluster.workload("lin-kv", rate=300, timeout="50s")
        assert cluster.partition(["n0"], ["n1"]).run_until(lambda: load.counts()["ok"] > 20)
        cluster.results()
    assert load.history.check("linearizable").ok
    assert set(load.offered()[1]) == {300}
    assert cluster.metrics["calls"] == len(load)
    assert cluster.message_counts()["read"] > 0
    assert cluster.node_load().busiest("requests") in cluster.nodes
    assert [it.get_text() for it in cluster.plot().get_yticklabels()] == cluster.nodes
    assert "n1" in cluster._repr_html_()
    assert "lin-kv" in [it.get_text() for it in dl.spacetime(cluster).plot().get_yticklabels()]
    for ax in (load.plot(), dl.plot.latency_cdf(load), dl.plot.latency_series(cluster), cluster.plot_ring()):
        assert ax.has_data()
    plt.close("all")


@pytest.mark.parametrize("latency", [40, "40ms"])
def test_a_workload_sets_the_latency_as_the_flag_does(latency):
    with started("kv_proxy", 1) as cluster:
        cluster.workload("lin-kv", rate=0, latency=latency)
        op = cluster.call("n0", {"type": "write", "key": 1, "value": 2})
        assert cluster.run_until(op) and op.status == "ok"
        assert op.latency >= 0.08, "the network delays the message to the service and its response"
