"""Where the time of requests went: cases computed by hand, in milliseconds, and queueing theory."""

import math
import pickle

import numpy as np
import pytest

import distlab as dl
from distlab.measure.breakdown import total
from distlab.systems.joined import latency
from distlab.systems.joined.spans import Spans

Pool = dl.LoadBalancer


class Proxy(dl.Node):
    def on_call(self, cx, op, call):
        cx.call("db", call, tag=op)

    def on_result(self, cx, tag, outcome, value):
        cx.reply(tag, value, outcome=outcome)


class Echo(dl.Node):
    def on_call(self, cx, op, call):
        cx.reply(op, None)


def page(request):
    yield request.sleep("3ms")
    yield [request.call("fast"), request.call("db")]
    yield request.sleep("4ms")
    return (yield request.call("fast"))


def system(**parts):
    return dl.System(parts, network=dl.Network(latency="1ms"), trace="off")


def flat(times):
    return {f"{part} {use}": round(1e3 * time, 6) for part, own in times.items() for use, time in own.items() if time}


def path(site, op):
    return flat(latency.mean_times(Spans(site), "web", np.array([op.number]), site._world.now))


def retry(**options):
    return dl.Retry("20ms", jitter=0, **options)


DB = {"db": Pool(1, work="10ms")}
UNEVEN = {"servers": 2, "work": {"s0": "100ms", "s1": "10ms"}}
IN_DB = {"db network": 4, "db work": 10}

# The options of the first pool, the other parts, the number of requests at time 0, and the path of the last of them.
CASES = {
    "queue": ({"backend": "db", "workers": 3}, DB, 3, {"web work": 2, "db waiting": 20, **IN_DB}),
    "held worker": ({"backend": "db"}, DB, 2, {"web work": 2, "web waiting": 16, **IN_DB}),
    "central queue": ({"policy": "queue"}, {}, 2, {"web work": 2, "web waiting": 4}),
    "timeout": ({**UNEVEN, "timeout": "30ms", "retry": retry()}, {}, 1, {"web retries": 50, "web work": 10}),
    "errors": ({"errors": 1.0, "timeout": "1s", "retry": retry(tries=2)}, {}, 1, {"web retries": 24}),
    "hedge wins": ({**UNEVEN, "retry": dl.Retry(hedge="15ms")}, {}, 1, {"web retries": 15, "web work": 10}),
    "hedge loses": (
        {"workers": 2, "retry": dl.Retry(hedge="1ms", tries=2), "backend": "db"},
        {"db": Pool(2, work="10ms")},
        1,
        {"web work": 2, **IN_DB},
    ),
    "fan-out": ({**UNEVEN, "fanout": 2}, {}, 1, {"web work": 100}),
    "hit": ({"backend": "db", "cache": 5, "hit_work": "3ms"}, DB, 2, {"web waiting": 16, "web work": 3}),
    "coalesced": (
        {"backend": "db", "cache": 5, "hit_work": 0, "workers": 2, "coalesce": True},
        DB,
        2,
        {"web work": 2, "web waiting": 14},
    ),
    "logic": (
        {"backend": page},
        {"fast": Pool(1, work="1ms"), **DB},
        1,
        {"web work": 2, "web waiting": 7, "fast network": 4, "fast work": 1, **IN_DB},
    ),
    "nodes": (
        {"backend": "app"},
        {"app": dl.Cluster.of([Proxy()], hardware="ideal"), **DB},
        1,
        {"web work": 2, "app network": 2, **IN_DB},
    ),
    "store": ({"backend": "db"}, {"db": dl.Chain(3, hardware="ideal")}, 1, {"web work": 2, "db inside": 4}),
    "still queued": ({"work": "5s"}, {}, 2, {"web network": 2, "web waiting": 1998}),
    "still at the balancer": ({"work": "5s", "policy": "queue"}, {}, 2, {"web network": 1, "web waiting": 1999}),
    "gave up": (
        {"backend": "db", "timeout": "50ms"},
        {"db": Pool(1, work="5s")},
        1,
        {"web network": 2, "web work": 2, "db network": 2, "db work": 44},
    ),
}


@pytest.mark.parametrize("case", CASES)
def test_the_critical_path_is_the_one_computed_by_hand(case):
    options, others, count, expected = CASES[case]
    site = system(web=Pool(**{"servers": 1, "work": "2ms", **options}), **others).run(until="1s")
    ops = [site["web"].request("x") for _ in range(count)]
    assert path(site.run(until="3s"), ops[-1]) == {"web network": 4} | expected


def test_a_crash_loses_a_try_and_a_slow_server_works_longer():
    site = system(web=Pool(2, work="2ms", backend="db", timeout="50ms"), db=Pool(2, work="10ms"))
    first, second = site.slow("web.s1", factor=3)["web"].request("x"), site["web"].request("x")
    site.at("7ms").crash("web.s0").run(until="1s")
    assert path(site, first) == {"web network": 2, "web work": 2, "db network": 2, "db work": 1, "web lost": 43}
    assert path(site, second) == {"web network": 4, "web work": 6, **IN_DB}


def test_a_lost_call_to_nodes_is_no_work():
    site = system(web=Pool(1, work=("1ms", "3ms"), backend="app"), app=dl.Cluster.of([Proxy()]), **DB).crash("app")
    op = site["web"].request("x")
    assert path(site.run(until="2s"), op)["web lost"] == pytest.approx(1000, abs=1)


@pytest.mark.parametrize("link", [("web.s0", "db"), ("db", "web.s0")])
def test_a_link_that_is_slow_in_one_direction_is_no_work(link):
    web = Pool(1, work=("9ms", "11ms"), workers=50, backend="db")
    site = system(web=web, db=dl.Cluster.of([Echo()], hardware="ideal")).degrade_link(*link, delay="50ms")
    load = site.workload(rate=20, limit=20)
    site.run()
    for times in map(flat, load.summary().breakdown().values()):
        assert times == {"web work": pytest.approx(10, abs=1), "web network": 4, "db network": 52}


def test_a_sleep_is_no_work_and_a_coalesced_miss_has_its_own():
    site = system(web=Pool(1, work=("1ms", "2ms"), backend=page), fast=Pool(1, work="1ms"), **DB)
    op = site["web"].request("x")
    assert path(site.run(), op)["web waiting"] == 7
    web = Pool(1, work="2ms", workers=2, cache=5, hit_work=0, coalesce=True, backend="db")
    site = system(web=web, **DB).slow("web.s0", factor=3)
    ops = [site["web"].request("x") for _ in range(2)]
    assert path(site.run(), ops[1]) == {"web network": 4, "web work": 6, "web waiting": 14}


@pytest.mark.thorough
def test_the_times_are_those_of_an_mm1_queue():
    web = Pool(1, work="2ms", workers=1000, backend="db")
    site = system(web=web, db=Pool(1, work=dl.Exponential("10ms")))
    load = site.workload(rate=50, limit=40_000)
    mean = flat(latency.mean_times(Spans(site.run()), "web", np.arange(0, 40_000, 8), site._world.now))
    assert mean == pytest.approx({"web network": 4, "web work": 2, "db waiting": 10, **IN_DB}, rel=0.08)
    median, tail = map(flat, load.summary().breakdown().values())
    assert median["db waiting"] + median["db work"] == pytest.approx(20 * math.log(2), rel=0.05)
    assert tail["db waiting"] + tail["db work"] == pytest.approx(20 * (1 + math.log(100)), rel=0.1)


@pytest.mark.thorough
@pytest.mark.parametrize("seed", range(4))
def test_every_path_adds_up_to_its_latency_under_faults(seed):
    web = Pool(3, workers=4, backend=page, timeout="150ms", retry=dl.Retry(hedge="40ms"), cancel_hedges=True)
    options = [
        {"fanout": 2},
        {"policy": "queue"},
        {"cache": 2, "hit_work": 0, "coalesce": True},
        {"breaker": dl.CircuitBreaker()},
    ]
    fast = Pool(3, workers=2, backend="app", errors=0.2, timeout="40ms", retry=retry(), **options[seed])
    parts = {"web": web, "fast": fast, "app": dl.Cluster.of([Proxy()]), "db": dl.Raft(3)}
    site = dl.System(parts, seed=seed, network=dl.Network(loss=0.01, duplicate=0.02), call_timeout="60ms")
    load = site.workload(rate=25, keys=4)
    site.at("1s").crash("web.s0", duration="0.3s").at("2s").pause("fast.s1", duration="0.2s").wipe("fast.s2")
    spans, columns = Spans(site.run(until="3s")), load.columns
    sums = [total(latency.mean_times(spans, "web", np.array([op]), site._world.now)) for op in range(len(load))]
    assert sums == pytest.approx(np.nan_to_num(columns["completed"], nan=3) - columns["invoked"])


def test_a_summary_is_divided_only_on_demand_and_as_of_its_time(monkeypatch):
    site = system(web=Pool(1, work="2ms", workers=99, backend="db"), **DB)
    site["db"].workload(limit=1)
    load = site["web"].workload(rate=200, arrivals="fixed")
    site.run(until="0.3s")
    with monkeypatch.context() as patch:
        patch.delattr(latency, "Spans")
        late = load.summary()
    early = pickle.loads(pickle.dumps(load.summary()))
    site.run(until="2s")
    assert late.breakdown() == early.breakdown() != load.summary().breakdown()
    assert total(early.breakdown()["median"]) == pytest.approx(early.p50)
    assert total(load.summary(end="0.1s").breakdown()["median"]) == pytest.approx(load.summary(end="0.1s").p50)
    assert "slowest 1%" in repr(early) and "in db" in early._repr_html_()
    assert load.summary(start="5s").breakdown() == {"median": {}, "tail": {}}
    with pytest.raises(dl.ParameterError, match="System"):
        Pool(1).workload(limit=1).summary().breakdown()


def stalled(fault, db=None, **options):
    """Return the path of a request at 1 s, whose web server works from 1.002 s and calls at 1.004 s."""
    parts = {"web": Pool(1, work="2ms", backend="db"), "db": db or DB["db"]}
    site = dl.System(parts, **{"network": dl.Network(latency="1ms"), "trace": "off"} | options).run(until="1s")
    site["web"].client("ann")
    fault(site)
    op = site["web"].client("ann").get("x")
    found = path(site.run(until="2s"), op)
    assert path(dl.load(site.save()), op) == found
    return found


def pause(node, start_ms, verb="pause"):
    return lambda site: getattr(site.at(1 + start_ms / 1e3), verb)(node, duration="100ms")


# A fault, and the part and the length of the wait that it causes.
STALLS = {
    "paused server": (pause("db.s0", 0.5), "db", 94.5),
    "paused during the work": (pause("db.s0", 10), "db", 94),  # the work's timer runs on
    "frozen during the work": (pause("db.s0", 10, "freeze"), "db", 100),
    "paused balancer, on the way there": (pause("db.lb0", 0.5), "db", 95.5),
    "paused balancer, on the way back": (pause("db.lb0", 10), "db", 93),
    "paused caller": (pause("web.s0", 10), "web", 92),
    "paused client": (pause("web.ann", 10), "web", 90),
    "paused for ever": (lambda site: site.pause("db.s0"), "db", 994),
    "slow balancer": (lambda site: site.slow("db.lb0", extra="30ms"), "db", 60),
    "service of a server": (lambda site: site.service("30ms", "db.s0"), "db", 30),
    "service of a balancer": (lambda site: site.service("30ms", "web.lb0"), "web", 60),
    "service that outlasts the run": (lambda site: site.service("5s", "db.s0"), "db", 994),
}


@pytest.mark.parametrize("case", STALLS)
def test_a_wait_is_blamed_on_the_part_at_which_the_request_waited(case):
    fault, part, wait = STALLS[case]
    found = stalled(fault)
    assert {use: time for use, time in found.items() if "waiting" in use} == {f"{part} waiting": wait}
    assert max(time for use, time in found.items() if "waiting" not in use) <= 10


@pytest.mark.parametrize("node", ["web.lb0", "web.s0", "db.lb0", "db.s0"])
def test_the_flight_to_a_paused_node_is_no_waiting(node):
    parts = {"web": Pool(1, work="1ms", backend="db"), "db": Pool(1, work="3ms")}
    site = dl.System(parts, network=dl.Network(latency="20ms"), trace="full")
    load = site.workload(limit=1)
    site.at("1ms").pause(node, duration="100ms").run(until="1s")
    waiting = sum(times["waiting"] for times in load.summary().breakdown()["tail"].values())
    assert waiting == pytest.approx(load.path(1).by_kind()["pause"])


@pytest.mark.parametrize("db", [dl.Chain(3), dl.Cluster.of([Echo()])], ids=["store", "nodes"])
def test_a_paused_caller_and_a_paused_callee_are_told_apart(db):
    assert stalled(pause("web.s0", 4.5), db)["web waiting"] > 95
    found = stalled(lambda site: site.pause("db", duration="100ms"), db)
    assert found.get("db inside", 0) + found.get("db waiting", 0) > 90 and "web waiting" not in found


def test_a_slow_network_is_blamed_although_the_nodes_are_busy():
    def delay(site):
        site.service("0.9ms").degrade_link(delay="20ms")["db"].workload(rate=80, arrivals="fixed")

    network = dl.Network(latency="1ms", places={"web": "eu", "db": "us"}, between="40ms")
    assert stalled(delay, network=network)["db network"] == pytest.approx(4 * 21 + 2 * 40)


def test_a_lost_request_does_not_wait_at_a_node_that_is_busy_but_keeps_up():
    site = system(web=Pool(2, work="1ms", timeout="500ms")).service("1ms", "web.lb0").crash("web.s0")
    op = site["web"].request("x")
    site.workload(rate=600, until="0.6s")
    assert path(site.run(until="1s"), op)["web lost"] > 490


def test_the_queue_of_a_request_that_is_shed_or_times_out_there_is_waiting():
    for options in ({"policy": "queue", "timeout": "100ms"}, {"codel": ("5ms", "20ms")}):
        site = system(web=Pool(1, work="60ms", **options))
        ops = [site["web"].request("x") for _ in range(5)]
        site.run(until="1s")
        paths = [path(site, op) for op in ops if op.status != "ok" and op.latency > 0.05]
        assert paths and all(times.get("web network", 0) + times.get("web lost", 0) <= 4 for times in paths)


@pytest.mark.filterwarnings("ignore:Lower bound")
def test_the_tail_says_how_many_of_its_requests_are_unanswered():
    site = system(web=Pool(1, work="1ms", workers=999, backend="db"), db=Pool(1, work="1ms"))
    load = site.workload(rate=100, arrivals="fixed", limit=200)
    assert "unanswered)" not in repr(load.summary()) + repr(dl.Load(site.fork().run(), 0).summary())
    site.at("1.5s").pause("db.s0").run(until="3s")
    assert "slowest 1% (2 unanswered)" in repr(load.summary()) and "median (" not in repr(load.summary())
    assert load.summary().breakdown()["tail"]["db"]["waiting"] == pytest.approx(load.summary().p99, rel=0.02)
