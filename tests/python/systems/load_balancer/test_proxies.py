"""Balancers as real proxies: redispatch, their own queue and timeout, and health checks with a timeout."""

import os
import pickle
import statistics

import numpy as np
import pytest

import distlab as dl
from support.drawn_options import survives
from support.drawn_proxies import drawn_proxies
from support.tiers import scaled

INSTANT = dl.Network(latency=0)
POLICIES = ["round-robin", "random", "least-connections", "two-choices", "peak-ewma", "hash", "queue"]


def pool(servers=3, **options):
    return dl.LoadBalancer(servers, **{"work": "1s", "network": INSTANT, "seed": 1, "check_invariants": True} | options)


def ended(cluster, requests):
    cluster.run_for("60s")
    return [(request.error or request.status, round(request.latency, 6)) for request in requests]


def kill(cluster, *servers):
    return cluster.crash(*servers, lose_unsynced=False)


def failed_share(fault, **options):
    cluster = pool(work="10ms", workers=4, timeout="2s", **options)
    load = cluster.workload(rate=100, until="3s")
    fault(cluster, "s0").run(until="9s")
    return round(1 - load.summary().availability, 1)


@pytest.mark.parametrize(
    "options", [{"redispatch": True}, {"retry": dl.Retry("1ms", tries=4, on="refused")}], ids=["balancer", "client"]
)
def test_retrying_refusals_masks_a_killed_server_but_not_a_frozen_one(options):
    assert (failed_share(kill, **options), failed_share(dl.LoadBalancer.pause, **options)) == (0, 0.3)
    assert failed_share(kill) == 0.3


@pytest.mark.parametrize("policy", POLICIES)
def test_a_redispatch_avoids_the_servers_that_have_refused(policy):
    cluster = kill(pool(policy=policy, work="1ms", workers=9, redispatch=2), "s0", "s1")
    load = cluster.workload(rate=100, limit=50)
    assert cluster.run().served() == {"s0": 0, "s1": 0, "s2": 50} and load.counts()["ok"] == 50


def test_redispatches_are_limited_and_a_refusal_has_had_no_effect():
    cluster = kill(pool(redispatch=4), "s0", "s1", "s2")
    request = cluster.request()
    assert ended(cluster, [request]) == [("refused", 0)] and request.status == "fail" and len(cluster.assigned()) == 5


def test_a_refusal_after_a_timeout_leaves_the_outcome_unknown():
    cluster = kill(pool(2, work="5s", redispatch=dl.Redispatch(1, on="timeout", timeout="1s")), "s1")
    request = cluster.request()
    assert ended(cluster, [request]) == [("timeout", 1)] and request.status == "info"
    assert cluster.served()["s0"] == 1


def test_a_request_that_was_reset_is_sent_again_only_if_asked():
    def outcome(on):
        cluster = pool(2, redispatch=dl.Redispatch(on=on))
        request = cluster.request()
        return ended(kill(cluster.run_for("0.5s"), "s0"), [request])

    assert (outcome("refused"), outcome(["refused", "reset"])) == ([("reset", 0.5)], [("ok", 1.5)])


def test_no_redispatch_follows_after_the_client_has_left():
    cluster = pool(timeout="1.5s", work="9s", redispatch=dl.Redispatch(9, on="timeout", timeout="1s"))
    assert ended(cluster, [cluster.request()]) == [("timeout", 1.5)] and len(cluster.assigned()) == 2


def test_a_client_without_a_timeout_does_not_resend_in_silence_if_it_retries_only_refusals():
    cluster = pool(retry=dl.Retry("1ms", on="refused"))
    assert ended(cluster, [cluster.request()]) == [("ok", 1)] and len(cluster.assigned()) == 1


@pytest.mark.parametrize("policy", POLICIES)
def test_every_policy_has_a_queue_that_is_limited_in_length_or_time(policy):
    def outcomes(backlog):
        cluster = pool(2, policy=policy, backlog=backlog)
        return sorted(ended(cluster, [cluster.request(f"k{number}") for number in range(5)]))

    assert outcomes(1) == [("ok", 1), ("ok", 1), ("ok", 2), ("refused", 0), ("refused", 0)]
    assert outcomes("1.5s") == [("expired", 1.5), ("ok", 1), ("ok", 1), ("ok", 2), ("ok", 2)]
    assert outcomes(dl.Backlog(0, connections=2)) == [("ok", 1), ("ok", 1), ("ok", 2), ("ok", 2), ("refused", 0)]


def test_a_queue_under_round_robin_is_an_m_m_c_queue():
    cluster = pool(4, work=dl.Exponential("10ms"), backlog=dl.Backlog(), check_invariants=False)
    load = cluster.workload(rate=280, limit=30_000)
    cluster.run()
    assert load.latency.mean() == pytest.approx(dl.queueing.mmc(280, "10ms", 4).latency, rel=0.05)


def test_a_killed_server_gets_its_turn_and_no_more_under_round_robin():
    cluster = kill(pool(work="100ms", workers=4, backlog="1s"), "s0")
    cluster.workload(rate=20, limit=300)
    assert np.mean(cluster.run().assigned() == "s0") == pytest.approx(1 / 3, abs=0.03)


def test_a_backlog_fails_requests_when_no_server_is_available():
    cluster = pool(1, backlog="30s", work="9s", health_check=dl.HealthCheck("1s", fall=1))
    cluster.request()
    waiting = cluster.request()
    later = cluster.run_for("0.5s").pause("s0").run(until="5s").request()
    assert ended(cluster, [waiting, later]) == [("no server", 2), ("no server", 0)]


def test_a_request_that_is_served_or_displaced_leaves_no_timer_behind():
    cluster = pool(1, backlog=dl.Backlog(1, "1h"))
    requests = [cluster.request(priority=priority) for priority in (0, 0, 1)]
    assert cluster.run().now < 10 and [request.error for request in requests] == [None, "refused", None]


def detection(fault, seed):
    cluster = pool(health_check=dl.HealthCheck("2s", queued=True, timeout="2s"), seed=seed)
    fault(cluster.run(until="10s"), "s0").run_until(lambda: "s0" not in cluster.available())
    return cluster.now - 10


def test_checks_with_a_timeout_find_a_server_when_haproxy_does():
    """With ``inter 2s fall 3``, HAProxy 2.6 took 4.7 to 5.1 s after a kill, and 9.9 to 11.7 s after SIGSTOP."""
    killed, frozen = ([detection(fault, seed) for seed in range(12)] for fault in (kill, dl.LoadBalancer.pause))
    assert 4 <= min(killed) < 4.7 < 5.1 < max(killed) <= 6
    assert min(frozen) >= 10 and max(frozen) <= 12 and statistics.mean(frozen) == pytest.approx(10.8, abs=0.5)


def test_checks_with_a_timeout_reach_added_and_recovered_servers_and_let_a_run_end():
    cluster = pool(1, health_check=dl.HealthCheck("100ms", timeout="50ms")).add_server().run()
    assert kill(cluster, "s1").run().run_for("1s").available() == ["s0"]
    assert cluster.recover("s1").run_for("1s").available() == ["s0", "s1"]


@pytest.mark.parametrize(("share", "left"), [(None, 0), (0.5, 2), (0, 3), (1, 1)])
@pytest.mark.parametrize("timeout", [None, "1s"])
def test_health_checks_remove_at_most_their_share(share, left, timeout):
    cluster = pool(4, health_check=dl.HealthCheck(share=share, timeout=timeout))
    assert len(cluster.pause(*cluster.servers).run_for("20s").available()) == left


def test_ejections_grow_up_to_their_longest_duration():
    def failures(**options):
        cluster = pool(2, work="1ms", errors={"s0": 1}, ejection=dl.OutlierEjection(1, "1s", **options))
        load = cluster.workload(rate=100, until="20.5s")
        cluster.run()
        return load.counts()["fail"]

    assert (failures(), failures(max_duration="1s")) == (6, 21)


@pytest.mark.parametrize(("keep_last", "left"), [(True, 1), (False, 0)])
def test_the_last_server_is_ejected_only_if_asked(keep_last, left):
    cluster = pool(errors=1, ejection=dl.OutlierEjection(1, "10s", 1, keep_last=keep_last))
    cluster.workload(rate=10, limit=9)
    assert len(cluster.run(until="5s").available()) == left


def test_a_fanout_ends_with_the_first_k_of_n():
    work = {"s0": "1s", "s1": "2s", "s2": "3s"}
    for needed in (1, 2, 3):
        cluster = pool(work=work, fanout=(needed, 3))
        assert ended(cluster, [cluster.request()]) == [("ok", needed)] and sum(cluster.served().values()) == 3
    cluster = pool(work=work, fanout=(2, 3), cancel_hedges=True)
    assert ended(cluster, [cluster.request()]) == [("ok", 2)] and cluster.cancelled()["s2"] == 1


def test_a_fanout_needs_only_k_servers_and_fails_without_them():
    cluster = pool(fanout=(2, 3)).drain("s0").run()
    assert ended(cluster, [cluster.request()]) == [("ok", 1)]
    assert ended(cluster.fail_fast("s1"), [cluster.request()]) == [("error", 1)]


def test_a_saved_pool_goes_on_as_the_original_does():
    options = {"backlog": "50ms", "redispatch": dl.Redispatch(2, ["refused", "timeout"], "80ms"), "cores": 1}
    check = dl.HealthCheck("300ms", timeout="100ms", share=0.5)
    cluster = pool(work=lambda held: 0.01 + held / 500, workers=3, health_check=check, **options)
    cluster.workload(rate=150, until="3s")
    copy = pickle.loads(pickle.dumps(cluster.pause("s1").run(until="1s")))
    assert copy.settings == cluster.settings and copy.run(until="4s").fingerprint == cluster.run(until="4s").fingerprint


@pytest.mark.parametrize(
    ("make", "parameter"),
    [
        (lambda: pool(backlog=1.5), "backlog"),
        (lambda: pool(backlog="soon"), "backlog"),
        (lambda: dl.Backlog(connections=0), "backlog.connections"),
        (lambda: pool(redispatch="refused"), "redispatch"),
        (lambda: pool(redispatch=True, fanout=2), "redispatch"),
        (lambda: dl.Redispatch(on="503"), "redispatch.on"),
        (lambda: dl.Redispatch(on="timeout"), "redispatch.timeout"),
        (lambda: dl.Redispatch(0), "redispatch.timeout"),
        (lambda: pool(retry=dl.Retry(on="UNAVAILABLE")), "retry.on"),
        (lambda: dl.HealthCheck(timeout=0), "health_check.timeout"),
        (lambda: dl.HealthCheck(share=50), "health_check.share"),
        (lambda: dl.OutlierEjection(max_duration="1s"), "ejection.max_duration"),
        (lambda: pool(fanout=(3, 2)), "fanout"),
        (lambda: pool(fanout=(2, 4)), "fanout"),
        (lambda: pool(cores=2, discipline="processor-sharing"), "cores"),
        (lambda: pool(work=lambda held: -held), "work(1)"),
        (lambda: pool(work=lambda held: 1 - held / 10), "work(11)"),
        (lambda: pool().flush_cache(), "cache"),
        (lambda: pool(backlog=5).prediction(1), "backlog"),
    ],
)
def test_a_bad_option_is_named(make, parameter):
    with pytest.raises((dl.ParameterError, dl.ParameterTypeError)) as raised:
        make()
    assert raised.value.parameter == parameter


@pytest.mark.thorough
@pytest.mark.filterwarnings("ignore:early retries:RuntimeWarning")
def test_proxies_with_drawn_options_raise_no_alarm():
    first = int(os.environ.get("DISTLAB_CAMPAIGN_SEED", "0"))
    found = survives(drawn_proxies, scaled(30, 2_000), seed=first, until="3s")
    assert found.evidence.faults > found.runs and found.evidence.successes > 10 * found.runs
