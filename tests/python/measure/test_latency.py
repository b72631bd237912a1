"""A latency's statistics, `repr` and plots all cover the same operations, which can be selected by status."""

import math
import pickle
from concurrent.futures import ThreadPoolExecutor

import matplotlib.pyplot as plt
import numpy as np
import pytest

import distlab as dl

COLUMNS = {
    "invoked": np.arange(6.0),
    "completed": np.arange(6.0) + np.array([0.1, 0.2, 0.3, 0.5, 0.9, np.nan]),
    "latency": np.array([0.1, 0.2, 0.3, 0.5, 0.9, np.nan]),
    "status": np.array([0, 0, 0, 1, 2, 2], np.uint8),
}


@pytest.fixture(autouse=True)
def _close():
    yield
    plt.close("all")


@pytest.fixture(scope="module")
def load():
    """Return a workload of transactions on two keys, many of which abort."""
    bank = dl.Transactions(2, seed=1)
    found = bank.workload(clients=16, keys=2, until="300ms")
    bank.run(until="1s")
    assert found.counts()["fail"] > 10
    return found


def p99_of_each_plot(source):
    def dot(ax):
        return next(it for it in ax.lines if it.get_marker() == "o").get_xdata()[0]

    series = dl.plot.latency_series(source, draw="quantiles", bins=1)
    return [
        dot(dl.plot.latency_cdf(source, quantiles=[0.99])),
        dot(dl.plot.latency_steps({"a": source}, quantile=0.99)),
        next(it for it in series.lines if it.get_label() == "p99").get_ydata()[0],
    ]


@pytest.mark.parametrize("statuses", [None, ("ok",), ("fail", "info")], ids=str)
def test_numbers_and_plots_agree(load, statuses):
    latency = load.latency if statuses is None else load.latency.only(*statuses)
    p99 = latency.quantile(0.99)
    assert p99_of_each_plot(latency) == [p99] * 3
    assert np.percentile(latency, 99) == pytest.approx(p99)
    assert f"p99 {1e3 * p99:.3g} ms" in repr(latency)
    assert f"p99  {1e3 * p99:.3g} ms" in [it.get_text() for it in latency.plot().texts]


def test_a_load_and_its_history_have_the_same_numbers(load):
    assert p99_of_each_plot(load) == [load.latency.quantile(0.99)] * 3
    assert repr(load.history.latency) == repr(load.latency)
    assert repr(load.history.latency.only("ok")) == repr(load.latency.only("ok"))
    assert load.latency.p99 == load.latency.only("ok").p99 < load.latency.only("ok", "fail").p99


def test_operations_are_chosen_by_status():
    latency = dl.Latency(COLUMNS["latency"], COLUMNS)
    assert repr(latency) == (
        "<Latency of 5 responses (1 lost or timed out) to 6 requests, 1 unanswered: p50 250 ms, p99 >= 882 ms; "
        "without 1 failed request>"
    )
    assert repr(latency.only("ok")) == "<Latency of 3 responses to 3 requests: p50 200 ms, p99 298 ms>"
    assert latency.only("ok", "fail").mean() == pytest.approx(0.275)
    assert pickle.loads(pickle.dumps(latency)).only("fail").tolist() == [0.5]
    assert dl.Latency(np.array([0.1, np.nan])).only("ok").tolist() == [0.1]


@pytest.mark.parametrize("statuses", [(), ("failed",), (0,)])
def test_an_unknown_status_is_refused(statuses):
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError), match=r"statuses.*'ok'"):
        dl.Latency(np.array([0.1])).only(*statuses)


def outage(down=2, seed=1):
    """Return a workload of 100 requests per second from 1 s to 5 s, at 7 s. At 2 s, servers have crashed."""
    raft = dl.Raft(3, seed=seed)
    load = raft.workload(rate=100, arrivals="fixed", start="1s", until="5s")
    for node in raft.nodes[:down]:
        raft.at("2s").crash(node)
    raft.run(until="7s")
    return load


@pytest.mark.filterwarnings("ignore:Lower bound")
def test_statistics_count_the_waits_of_unanswered_requests():
    load = outage()
    latency, waited = load.latency, np.fmin(load.columns["latency"], 7 - load.columns["invoked"])
    assert latency.unanswered == 300 and np.isnan(latency.values).sum() == 300
    found = [latency.p50, latency.p90, latency.p95, latency.p99, latency.p999]
    assert found == pytest.approx(np.percentile(waited, [50, 90, 95, 99, 99.9]))
    assert [np.median(latency), np.percentile(latency, 99)] == pytest.approx([latency.p50, latency.p99])
    assert [latency.mean(), np.mean(latency), latency.max(), np.max(latency)] == pytest.approx(
        [waited.mean()] * 2 + [5] * 2
    )
    assert repr(latency) == "<Latency of 100 responses to 400 requests, 300 unanswered: p50 >= 3 s, p99 >= 4.96 s>"
    assert repr(load.history.latency) == repr(pickle.loads(pickle.dumps(latency))) == repr(latency)
    assert latency.only("ok").p99 < 0.01 and latency.only("info").p50 > 3


def test_requests_that_were_just_sent_lower_no_statistic():
    raft = dl.Raft(3, seed=1)
    load = raft.workload(rate=2_000, start="1s")
    latency = raft.run(until="1.05s") and load.latency
    assert latency.unanswered > 3 and ">=" not in repr(latency)
    assert (latency.p50, latency.mean()) == (latency.only("ok").p50, latency.only("ok").mean())


def test_a_cluster_that_never_answered_has_a_lower_bound():
    raft = dl.Raft(3).crash("n0", "n1")
    load = raft.workload(limit=1)
    assert repr(load.latency) == "<Latency of 0 responses to 0 requests>" and math.isnan(load.latency.p99)
    raft.run(until="2s")
    assert repr(load.latency) == "<Latency of 0 responses to 1 requests, 1 unanswered: p50 >= 2 s, p99 >= 2 s>"


def summary_of_outage(down, seed):
    return outage(down, seed).summary()


@pytest.mark.filterwarnings("ignore:Lower bound")
def test_a_sweep_shows_the_dead_cluster():
    columns = dl.sweep(summary_of_outage, {"down": [0, 2]}, executor=ThreadPoolExecutor(1)).columns
    assert (list(columns["availability"]), list(columns["unanswered"])) == ([1, 0.25], [0, 300])
    assert list(columns["throughput"]) == pytest.approx([100, 25]) and columns["p99"][0] < 0.01 < 4 < columns["p99"][1]


@pytest.mark.parametrize(
    ("seconds", "text"),
    [(9.514, "9.51 s"), (0.9996, "1 s"), (2e-5, "20 us"), (3e-9, "3 ns"), (7_200, "7,200 s"), (0, "0 s")],
)
def test_a_latency_is_shown_in_a_fitting_unit(seconds, text):
    assert repr(dl.Latency(np.array([seconds]))).endswith(f"p50 {text}, p99 {text}>")


def test_a_summary_agrees_with_the_load(load):
    summary, latency = load.summary(), load.latency
    assert (summary.requests, summary.ok, summary.failed) == (len(load), load.counts()["ok"], load.counts()["fail"])
    assert (summary.mean, summary.p50, summary.p99) == (latency.mean(), latency.p50, latency.p99)
    assert summary.availability == load.within("1h") < 1 and summary.throughput == load.throughput
    assert type(again := pickle.loads(pickle.dumps(summary))) is dl.LoadSummary and again == summary


def test_a_summary_covers_a_window():
    load = outage()
    before, during = load.summary(end="2s"), load.summary("2s", "4s")
    assert (before.requests, before.throughput, before.availability, before.unanswered) == (100, 100, 1, 0)
    assert (during.requests, during.throughput, during.availability, during.unanswered) == (200, 0, 0, 200)
    assert math.isnan(load.summary(start="8s").throughput) and "nan" in repr(load.summary(start="8s"))
    with pytest.raises(dl.ParameterError, match="^end: expected a time after the start, 3 s"):
        load.summary("3s", "2s")


@pytest.mark.parametrize("end", [{"until": "1s"}, {"limit": 200}], ids=str)
def test_the_throughput_of_an_overloaded_server_is_its_capacity(end):
    pool = dl.LoadBalancer(1, work="10ms", network=dl.Network(latency=0))
    load = pool.workload(rate=200, arrivals="fixed", **end)
    pool.run(until="60s")
    assert load.throughput == pytest.approx(100) and load.summary(deadline="2s").availability == 1
