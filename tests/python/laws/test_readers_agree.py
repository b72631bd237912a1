"""The readers of one run agree with one another."""

from functools import partial

import numpy as np
import pytest
from matplotlib.figure import Figure

import distlab as dl
from support.catalogue import IGNORE_WARNINGS, STOP, SYSTEMS, WITH_WORKLOAD, cells, load_of, servers, start, stormy
from support.readers import statistics

pytestmark = [IGNORE_WARNINGS, pytest.mark.thorough]

MAX_DELAY = 0.0015
"""The longest delay of a message on the default network, in seconds."""


def overloaded(name):
    cluster = start(name, SYSTEMS[name](seed=1, service="1ms"), rate=150)
    cluster.at(1).slow(*servers(cluster), factor=30)
    return cluster


def outage(name, verb, duration):
    cluster = start(name, SYSTEMS[name](seed=1))
    return getattr(cluster.at(2), verb)(*(node for node in servers(cluster) if "lb" not in node), duration=duration)


RUNS = {
    "calm": lambda name: start(name, SYSTEMS[name](seed=1)),
    "stormy": stormy,
    "overloaded": overloaded,
    "lossy": lambda name: start(name, SYSTEMS[name](seed=1, network=dl.Network(loss=0.03, duplicate=0.05, fifo=True))),
} | {
    f"{verb} for {duration}": partial(outage, verb=verb, duration=duration)
    for verb in ("crash", "pause", "isolate")
    for duration in (0.5, None)
}


def of_requests(load):
    """Yield the name and the two sides of each equation about a workload."""
    summary, columns, latency, history = load.summary(), load.columns, load.latency, load.history
    windows, whole = [load.summary(second, second + 1) for second in range(int(STOP))], load.summary(0, STOP)
    yield "outcomes add up", summary.requests, summary.ok + summary.failed + summary.unknown + summary.unanswered
    yield "numbers of requests", [summary.requests] * 3, [len(columns["status"]), len(history), len(latency)]
    yield "counts", list(load.counts().values()), [history.counts()[status] for status in load.counts()]
    yield "successes", summary.ok, (columns["status"] == 0).sum()
    yield "latency of summary", [summary.mean, summary.p50, summary.p99], [latency.mean(), latency.p50, latency.p99]
    yield "availability", summary.availability, load.within(summary.deadline)
    if kinds := summary.by_kind().values():
        yield (
            "kinds add up",
            [summary.requests, summary.ok],
            [sum(kind[key] for kind in kinds) for key in ("requests", "ok")],
        )
    if not np.isnan(summary.p99):
        marks = [
            line.get_xdata()[0]
            for line in dl.plot.latency_cdf(load, Figure().add_subplot(), quantiles=[0.99]).lines
            if line.get_marker() in "o>"
        ]
        yield "latency of a plot", marks, [summary.p99]
    yield "latency of history", list(statistics(latency).values()), list(statistics(history.latency).values())
    yield "steady", [summary.steady.requests, summary.steady.p99], [len(latency.steady), latency.steady.p99]
    yield "latency of columns", columns["latency"], columns["completed"] - columns["invoked"]
    sums = [sum(window[key] for window in windows) for key in ("requests", "ok", "throughput")]
    yield "windows add up", [summary.requests, summary.ok, summary.ok], sums
    yield "a window of the whole run", [summary.p99, summary.steady.p99], [whole.p99, whole.steady.p99]
    for q in (None, 0.5, 0.9):
        low, high = latency.steady.interval(q)
        estimate = latency.steady.mean() if q is None else latency.steady.quantile(q)
        if not np.isnan(low):
            yield "an interval has its estimate", [low, estimate], [max(low, 0), np.clip(estimate, low, high)]
    if summary.steady.requests:
        late = (columns["status"][columns["invoked"] >= 1.8] != 0).sum()
        yield "steady keeps later failures", min(summary.steady.requests - summary.steady.ok, late), late


def of_nodes(cluster):
    metrics, usage = cluster.metrics, cluster.node_load(clients=True).columns
    if cluster._traits.protocol or cluster._is_joined:  # users' nodes count kinds only on request
        yield "messages by kind", sum(cluster.message_counts(all_kinds=True).values()), metrics["sent"]
    yield "messages by node", [usage["sent"].sum(), usage["received"].sum()], [metrics["sent"], metrics["delivered"]]
    yield "utilization is a fraction", usage["utilization"], np.clip(usage["utilization"], 0, 1)
    for part in map(cluster.__getitem__, cluster.parts) if isinstance(cluster, dl.System) else [cluster]:
        if isinstance(part, dl.LoadBalancer):
            usage, served = part.node_load(every=1).columns, sum(part.served().values())
            by_server = [usage["utilization"][np.asarray(usage["node"]) == server].mean() for server in part.servers]
            yield "served requests", [served] * 2, [len(part.visits()["server"]), usage["requests"].sum()]
            yield "utilization of a pool", list(part.utilization().values()), by_server


def of_breakdown(system):
    load = load_of(system)
    for group, parts in load.summary().breakdown().items():
        total = sum(seconds for times in parts.values() for seconds in times.values())
        low, high = load.latency.quantile([0.48, 0.52] if group == "median" else [0.98, 1])
        yield "the breakdown adds up", total, np.clip(total, low, high)
        for part, times in parts.items():
            # A proxy's lost message is sent again, which adds to its time in the network.
            if isinstance(system[part], dl.LoadBalancer) and not (
                system[part].settings.proxy and system.metrics["lost"]
            ):
                network = times.get("network", 0)
                most = (6 if system[part].settings.proxy else 4) * MAX_DELAY  # a proxy opens a connection first
                yield "a pool's network time is at most that of its messages", network, min(network, most)


@pytest.mark.parametrize(
    ("name", "run"), cells(WITH_WORKLOAD, RUNS, every=19, always={("web>LoadBalancer", "pause for 0.5")})
)
def test_the_readers_of_a_run_agree(name, run):
    cluster = RUNS[run](name).run(until=STOP)
    equations = [*of_requests(load_of(cluster)), *of_nodes(cluster)]
    if isinstance(cluster, dl.System) and not load_of(cluster).summary().unanswered:
        equations += of_breakdown(cluster)
    assert [it for it in equations if not np.allclose(it[1], it[2], rtol=1e-6, atol=1e-8, equal_nan=True)] == []
