"""The cost of a path or a breakdown follows the requests that it shows, and not the rest of the run."""

import sys
import tracemalloc

import pytest

import distlab as dl
from distlab.measure.causes import Periods, causes_during
from distlab.systems.joined.spans import Spans
from support import catalogue
from support.catalogue import IGNORE_WARNINGS
from support.system import ctrl_c_after

pytestmark = IGNORE_WARNINGS

OPTIONS = {"seed": 1, "hardware": "datacenter", "trace": "full"}


class Batcher(dl.Node):
    def on_start(self, cx):
        self.batch = []

    def on_call(self, cx, op, call):
        self.batch.append(op)
        if len(self.batch) == 1:
            cx.arm("flush", "1s")

    def on_timer(self, cx, timer):
        cx.serving(self.batch, "batch")
        cx.write(len(self.batch))
        while self.batch:
            cx.reply(self.batch.pop())


def python_calls(read):
    """Return the number of calls that the second use of a reader makes from Python. The first one imports modules."""
    read()
    events = []
    sys.setprofile(lambda frame, event, argument: events.append(event))
    try:
        read()
    finally:
        sys.setprofile(None)
    return events.count("call") + events.count("c_call")


def batch_of(size):
    log = dl.Cluster.of([Batcher()], hardware="ideal", disk=dl.Disk(sync="2ms"), trace="full")
    load = log.workload(rate=size + 10, arrivals="fixed", limit=size)
    return log.run(), load


def outage(rate):
    raft = dl.Raft(3, **OPTIONS).run_for("1s")
    load = raft.workload(rate=rate, until="5s")
    return raft.at("1.3s").crash("n0", "n1", duration="3s").run(until="6s"), load


def test_a_breakdown_makes_fewer_python_calls_than_its_run_has_steps():
    raft = dl.Raft(5, **OPTIONS)
    load = raft.workload(64, start="1s", limit=4_000)
    raft.at("1.2s").crash("leader", duration="0.5s").run(until="4s")
    summary = load.summary(start=0)
    assert python_calls(lambda: load.summary(start=0).breakdown()) < raft._view.event_count / 2
    assert summary.breakdown()["tail"]


def test_the_path_through_an_outage_does_not_convert_the_other_requests():
    calls = [python_calls(lambda load=load: load.path(0.99)) for _, load in map(outage, (30, 600))]
    assert calls[1] < 4 * calls[0]


def test_the_path_in_a_batch_costs_as_much_as_the_batch():
    work = []
    for log, load in map(batch_of, (200, 1_600)):
        assert load.path(0.99).by_kind().keys() == {"batch", "disk", "network"}
        work.append(causes_during(log, 0, log._view.now_ns, "paths").work)
    assert work[1] < 9 * work[0]


class Staggered(Batcher):
    """Responds to each operation of a batch after a timer of its own, which serves all that have no response yet."""

    def on_timer(self, cx, timer):
        if timer != "flush":
            cx.reply(self.batch[timer])
            return
        cx.serving(self.batch, "batch")
        for index in range(len(self.batch)):
            cx.arm(index, 0.001 * (index + 1))


def staggered(size):
    log = dl.Cluster.of([Staggered()], hardware="ideal", trace="full")
    load = log.workload(["n0"], rate=size + 10, arrivals="fixed", limit=size)
    return log.run(), load


def test_a_batch_with_a_timer_for_each_operation_costs_as_much_as_the_batch():
    small, large = (causes_during(log, 0, log._view.now_ns, "paths").work for log, _ in map(staggered, (200, 1_600)))
    assert large < 9 * small


@pytest.mark.parametrize("size", [40, 200], ids=["copied", "shared"])
def test_the_timer_of_a_batch_serves_the_operations_without_a_response(size):
    log, _ = staggered(size)
    causes = causes_during(log, 0, log._view.now_ns, "paths")
    for number in range(size):
        assert causes.last_of(("", number)).owners == {("", later) for later in range(number, size)}
    assert dl.Op(log, size - 2).path().by_kind()["timer"] == pytest.approx(0.001 * (size - 1))


class Forwarder(Batcher):
    """Calls a store for each operation of a batch. Each call serves the whole batch."""

    def on_timer(self, cx, timer):
        cx.serving(self.batch, "batch")
        for op in self.batch:
            cx.call("db", ("write", "k", 1), tag=op)

    def on_result(self, cx, tag, outcome, value):
        cx.reply(tag)


STORES = {"raft": lambda: dl.Raft(3), "chain": lambda: dl.Chain(3), "dynamo": lambda: dl.Dynamo(3)}


def forwarded(store, size):
    site = dl.System({"front": dl.Cluster.of([Forwarder()]), "db": STORES[store]()}, **OPTIONS)
    site.run_for("1s")
    load = site.workload(["front.n0"], rate=size + 10, arrivals="fixed", limit=size)
    site.run_for("3s")
    return site, load


@pytest.mark.parametrize("store", STORES)
def test_a_batch_with_a_call_for_each_operation_costs_as_much_as_the_batch(store):
    sites = (forwarded(store, size)[0] for size in (100, 800))
    small, large = (causes_during(site, 0, site._view.now_ns, "paths").work for site in sites)
    assert large < 9 * small


@pytest.mark.parametrize("store", STORES)
@pytest.mark.parametrize("size", [40, 200], ids=["copied", "shared"])
def test_each_call_of_a_batch_serves_all_its_operations(store, size):
    site, _ = forwarded(store, size)
    causes = causes_during(site, 0, site._view.now_ns, "paths")
    for number in (0, size // 2, size - 1):
        assert sorted(causes.calls_for(("", number))) == [("db", call) for call in range(size)]
        assert causes.last_of(("", number)).owners == {("", other) for other in range(size)}
        op = dl.Op(site, number)
        kinds = op.path().by_kind()
        assert "unattributed" not in kinds and kinds["network"] > 0 and kinds["disk"] > 0
        assert sum(kinds.values()) == pytest.approx(op.latency)


def test_an_operation_of_a_large_batch_without_a_response_was_last_served_by_the_last_release():
    class Forgetful(Batcher):
        def on_timer(self, cx, timer):
            cx.serving(self.batch, "batch")
            cx.write(len(self.batch))
            for op in self.batch[1:-1]:
                cx.reply(op)
            cx.write(0)
            cx.reply(self.batch[-1])

    log = dl.Cluster.of([Forgetful()], hardware="ideal", disk=dl.Disk(sync="2ms"), trace="full")
    forgotten, *_, last = (log.call("n0", "append") for _ in range(50))
    log.run(until="2s")
    causes = causes_during(log, 0, log._view.now_ns, "paths")
    assert causes.last_of(("", forgotten.number)) == causes.last_of(("", last.number))
    assert [part.kind for part in forgotten.path().parts] == ["batch", "disk", "unanswered"]


def test_a_short_path_costs_the_same_after_a_long_run(monkeypatch):
    work, peaks, read = [], [], Periods.causes
    monkeypatch.setattr(Periods, "causes", lambda *arguments: work.append((found := read(*arguments)).work) or found)
    for requests in (2_000, 10_000):
        raft = dl.Raft(3, **OPTIONS).run_for("1s")
        raft.workload(8, limit=requests)
        raft.run_until(write := raft.run(until="8s").client("ann").put("x", 1))
        write.path()
        tracemalloc.start()
        write.path()
        peaks.append(tracemalloc.get_traced_memory()[1])
        tracemalloc.stop()
    assert max(work) < 500 and peaks[1] < 2 * peaks[0] < 200_000


@pytest.mark.parametrize("name", ["Raft", "Paxos", "Spanner", "LoadBalancer"])
def test_a_path_equals_that_from_all_earlier_rows(name, monkeypatch):
    cluster = catalogue.SYSTEMS[name](**OPTIONS).run_for("1s")
    catalogue.start(name, cluster, rate=2_000, limit=150)
    cluster.at("1.04s").pause(cluster.nodes[-1], duration="5ms").run(until="3s")
    ops = [dl.Op(cluster, number) for number in range(0, cluster._view.operation_count(), 3)]
    paths = [op.path() for op in ops]
    monkeypatch.setattr(Periods, "around", lambda periods, *_: periods.causes(0, cluster._view.now_ns))
    assert paths == [op.path() for op in ops]


def test_the_breakdown_of_users_nodes_reads_the_log_of_its_own_requests():
    class Relay(dl.Node):
        def on_call(self, cx, op, call):
            cx.call("db", call, tag=op)

        def on_result(self, cx, op, outcome, value):
            cx.reply(op)

    site = dl.System({"web": dl.Cluster.of([Relay()]), "db": dl.LoadBalancer(2, work="1ms")}, **OPTIONS)
    site.workload(rate=500, limit=500)
    spans = Spans(site.run(until="5s"))
    assert len(spans.of("web", 400).children) == 1 and spans.causes is not None
    assert len(spans.log._rows) < 10


def test_ctrl_c_stops_the_reading_of_a_period():
    raft, _ = outage(2_000)
    periods, finished = Periods(raft, 0, "paths"), []
    with pytest.raises(KeyboardInterrupt), ctrl_c_after(0.001):
        finished.extend(map(periods._reader.of_period, [0] * 20, [raft._view.now_ns] * 20, [0] * 20))  # runs no Python
    assert len(finished) < 20
    assert periods.causes(0, raft._view.now_ns).work
