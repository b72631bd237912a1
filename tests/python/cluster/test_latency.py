"""A latency's statistics, `repr` and plots all cover the same operations, which can be selected by status."""

import pickle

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
    assert load.within("1h") == len(load.latency.only("ok")) / len(load)


def test_operations_are_chosen_by_status():
    latency = dl.Latency(COLUMNS["latency"], COLUMNS)
    assert repr(latency) == "<Latency of 5 responses (2 not ok) to 6 requests: p50 300 ms, p99 884 ms>"
    assert repr(latency.only("ok")) == "<Latency of 3 responses to 3 requests: p50 200 ms, p99 298 ms>"
    assert latency.only("ok", "fail").mean() == pytest.approx(0.275)
    assert pickle.loads(pickle.dumps(latency)).only("fail").tolist() == [0.5]
    assert dl.Latency(np.array([0.1, np.nan])).only("ok").tolist() == [0.1]


@pytest.mark.parametrize("statuses", [(), ("failed",), (0,)])
def test_an_unknown_status_is_refused(statuses):
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError), match=r"statuses.*'ok'"):
        dl.Latency(np.array([0.1])).only(*statuses)
