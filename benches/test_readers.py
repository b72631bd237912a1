"""Time of views and exports after a short and a long run. That of a view should not depend on the run."""

import io
from functools import cache

import matplotlib.pyplot as plt
import numpy as np
import pandas as pd
import pytest

import distlab as dl

pytestmark = pytest.mark.parametrize("requests", [500, 50_000])


class Journal(dl.Node):
    """Appends each request to its log."""

    def on_call(self, cx, op, call):
        cx.append(call)
        cx.reply(op)


class Table(dl.Node):
    """Keeps each request in a dict, which the player's copy of the node has too."""

    def on_start(self, cx):
        self.calls = {}

    def on_call(self, cx, op, call):
        self.calls[len(self.calls)] = call[0]
        cx.reply(op)


def resharded():
    web = dl.LoadBalancer(2, work="1ms", workers=50, backend=["g0"])
    site = dl.System({"web": web, "g0": dl.Raft(3), "g1": dl.Raft(3)}, seed=3)
    site["web"].at("1.2s").reshard(["g0", "g1"])
    return site


SYSTEMS = {
    "raft": lambda: dl.Raft(5, seed=3),
    "traced raft": lambda: dl.Raft(3, seed=3, trace="full"),
    "paxos": lambda: dl.Paxos(5, seed=3),
    "chain": lambda: dl.Chain(3, seed=3),
    "dynamo": lambda: dl.Dynamo(5, seed=3),
    "python": lambda: dl.Cluster.of({"a": Journal()}, seed=3),
    "python table": lambda: dl.Cluster.of({"a": Table()}, seed=3),
    "resharded": resharded,
}


@cache
def served(system, requests):
    """Return a cluster that has had so many requests, and its workload, which goes on."""
    cluster = SYSTEMS[system]()
    load = cluster.workload(["a"] if system.startswith("python") else 8, rate=1_000, start="1s", keys=1_000)
    return cluster.run(until=1 + requests / 1_000), load


def render(ax):
    ax.figure.savefig(io.BytesIO())
    plt.close(ax.figure)


def time(benchmark, action):
    benchmark.pedantic(action, rounds=3, warmup_rounds=1)


@pytest.mark.parametrize("system", SYSTEMS)
def test_player(benchmark, system, requests):
    cluster, _ = served(system, requests)
    time(benchmark, lambda: dl.player(cluster, events=300).payload)


def test_player_of_the_past(benchmark, requests):
    cluster, _ = served("raft", requests)
    time(benchmark, lambda: dl.player(cluster, start=0, events=5_000).payload)


VIEWS = {
    "ring": lambda raft: render(raft.plot_ring()),
    "logs": lambda raft: render(dl.plot.logs(raft, first=1, last=20)),
    "plotted window": lambda raft: render(dl.plot.spacetime(raft, window=(raft.now - 0.12, raft.now - 0.1))),
    "interactive window": lambda raft: dl.spacetime(raft, window=(raft.now - 0.12, raft.now - 0.1)),
}


@pytest.mark.parametrize("view", VIEWS)
def test_view(benchmark, view, requests):
    raft, _ = served("traced raft", requests)
    time(benchmark, lambda: VIEWS[view](raft))


@pytest.mark.filterwarnings("ignore::distlab.AssumptionWarning")  # the long trace has dropped rows
@pytest.mark.parametrize(
    "export",
    [
        *(f"trace.{name}" for name in ("to_pandas", "constructor", "to_jsonl", "to_shiviz", "to_perfetto")),
        *(f"history.{name}" for name in ("to_pandas", "constructor", "to_jsonl", "to_edn")),
        *(f"load.{name}" for name in ("to_pandas", "constructor")),
    ],
)
def test_export(benchmark, rate, export, requests):
    (raft, load), (name, method) = served("traced raft", requests), export.split(".")
    table = load if name == "load" else getattr(raft, name)
    time(benchmark, (lambda: pd.DataFrame(table)) if method == "constructor" else getattr(table, method))
    rate(len(table), "rows per second")


def test_reference_pattern(benchmark, requests):
    pages = np.random.default_rng(3).zipf(1.1, 40 * requests) % 200_000
    time(benchmark, lambda: render(dl.plot.reference_pattern(pages * 4096)))
