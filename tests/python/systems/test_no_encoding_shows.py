"""Tests that no view shows how the core encodes the values of users, and that the demands of requests are fields."""

import re
from dataclasses import replace

import pytest

import distlab as dl

ENCODED = re.compile(r"(\x00|\\x00|\\u0000|\\0)(\d*,|cancel|\ufdd0|\\u\{?fdd0)|,5000000,|cancel,,")
HEDGING = {"cancel_hedges": True, "retry": dl.Retry("1s", hedge="2ms"), "trace": "full"}
LIKE_A_PREFIX = ["\0,5000000,\0a", "\0cancel,,", "\0"]


def pool(seed=1, **options):
    cluster = dl.LoadBalancer(2, seed=seed, **HEDGING | options)
    cluster.workload(rate=100, limit=3, cost="5ms", priority=2)
    trace = dl.RequestTrace([0.001, 0.03], keys=["a", "b"])
    cluster.workload(trace=trace, cost={"a": dl.Exponential("5ms"), "b": "5ms"})
    cluster.request("mine", cost="5ms", priority=-1)
    return cluster


def queue(seed=1):
    return pool(seed, policy="queue", cancel_hedges=False)


def store(seed=1):
    cluster = dl.Chain(2, seed=seed, trace="full")
    cluster.client("ann").put("mine", {"a": (1.5, b"x", {2}, 2**80)})
    cluster.client("ann").get("mine")
    return cluster


def messages(cluster):
    """Run a pool, and return its messages as pairs of a kind and fields."""
    found = {}
    while cluster.now < 0.1 and (found.update({event["id"]: event for event in cluster.messages}) or cluster.step()):
        pass
    return [(event["label"], event["message"]["load_balancer"][event["label"]]) for event in found.values()]


def views(make):
    cluster = make()
    yield "player", dl.widgets.player(make(), until="50ms").to_html()
    for _ in range(100):
        yield "pending", cluster.pending()
        yield "states", [(cluster.state(node), cluster.node_summary(node)) for node in cluster._world.names]
        cluster.step()
    yield "trace", cluster.trace.rows()
    yield "history", (list(cluster.history), cluster.history.to_edn(), cluster.history._repr_html_())
    yield "operations", [(op := dl.Op(cluster, number), op._row) for number in range(len(cluster.history))]
    yield "diagram", [text.get_text() for text in dl.plot.spacetime(make().run_for("4ms")).texts]
    yield "interactive diagram", dl.widgets.spacetime(cluster).to_html()

    def with_few_requests(seed):
        made = make(seed)
        made.tolerance = replace(made.tolerance, load=None)
        return made

    unanswered = {"unanswered": lambda view: view.history.counts()["ok"] < 2}
    failure = dl.swarm(with_few_requests, runs=1, until="1s", invariants=unanswered).failures[0].shrink()
    yield "failure", (str(failure), failure.replay, failure.plan.to_code())
    yield "story", (str(story := failure.story()), story._repr_html_())


@pytest.mark.thorough
@pytest.mark.parametrize("make", [pool, queue, store])
def test_no_view_shows_an_encoding(make):
    assert {name for name, view in views(make) if ENCODED.search(str(view))} == set()


def test_costs_and_priorities_are_fields_and_a_cancellation_is_a_message():
    sent = messages(cluster := pool())
    mine = [(kind, fields["details"]) for kind, fields in sent if fields.get("key") == "mine"]
    assert {(kind, details["cost"], details["priority"]) for kind, details in mine} == {
        ("request", 5_000_000, -1),
        ("forward", 5_000_000, -1),
    }
    assert dict(sent)["cancel"].keys() == {"id", "op", "incarnation"}
    assert "cancel" in {row["label"] for row in cluster.trace.rows()}
    assert "'a', cost 0.005 s, priority 3:" in repr(cluster.request("a", cost="5ms", priority=3))


def test_a_policy_sees_the_cost_and_the_priority():
    def policy(request, servers):
        return {("a", 0.005, 2): "s1", ("b", None, 0): "s2"}[request.key, request.cost, request.priority]

    cluster = dl.LoadBalancer(3, policy=policy)
    requests = [cluster.request("a", cost="5ms", priority=2), cluster.request("b")]
    cluster.run()
    assert [request.server for request in requests] == ["s1", "s2"]


@pytest.mark.parametrize("key", LIKE_A_PREFIX, ids=ascii)
def test_a_key_that_begins_with_nul_stays_text(key):
    cluster, trace = dl.LoadBalancer(1, work="1ms"), dl.RequestTrace([0.001], keys=[key])
    cluster.call("c0", cluster.request(key)._row["call"])
    cluster.workload(trace=trace)
    cluster.workload(trace=trace, priority=1)
    cluster.load(dl.Workload(["c0"], trace=trace))
    forwards = [fields for kind, fields in messages(cluster) if kind == "forward"]
    assert [(fields["key"], (fields["details"] or {}).get("cost")) for fields in forwards] == [(key, None)] * 5
    assert [(op.key, op.status) for op in cluster.history] == [(key, "ok")] * 5


@pytest.mark.parametrize(("drop_expired", "time_left"), [(False, None), (True, 10_000_000)])
def test_a_forward_has_the_rest_of_its_timeout_only_if_servers_use_it(drop_expired, time_left):
    cluster = dl.LoadBalancer(1, timeout="10ms", drop_expired=drop_expired)
    cluster.request()
    found = dict(messages(cluster))["forward"]["details"]
    assert (found and found["time_left"]) == time_left


def test_a_state_that_is_read_and_written_back_continues_the_same():
    edited = queue().run_for("4ms")
    for node in edited._world.names:
        edited.edit(node, state=edited.state(node)["state"])
    assert edited.run(until="1s").fingerprint == queue().run(until="1s").fingerprint


def test_a_fault_of_forwards_applies_to_cancellations_too():
    cluster = dl.LoadBalancer(2, work="10ms", **HEDGING)
    cluster.request()
    cluster.run_for("5ms").omit("s1", receive=1, kind="forward").run()
    assert (cluster.served(), cluster.cancelled()) == ({"s0": 1, "s1": 1}, {"s0": 0, "s1": 0})


def test_a_fault_can_drop_only_cancellations():
    assert sum(pool().run().cancelled().values()) > 0
    cluster = pool().omit("s0", receive=1, kind="cancel").omit("s1", receive=1, kind="cancel").run()
    assert (sum(cluster.cancelled().values()), cluster.history.counts()["ok"]) == (0, 6)
